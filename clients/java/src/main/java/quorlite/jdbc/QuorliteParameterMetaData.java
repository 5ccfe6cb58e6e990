package quorlite.jdbc;

import java.sql.ParameterMetaData;
import java.sql.SQLException;
import java.sql.Types;

/** Describes the parameters of a statement. In SQLite, every parameter accepts every type. */
final class QuorliteParameterMetaData extends JdbcObject implements ParameterMetaData {
    private final int count;

    QuorliteParameterMetaData(int count) {
        this.count = count;
    }

    @Override
    public int getParameterCount() {
        return count;
    }

    @Override
    public int getParameterType(int number) throws SQLException {
        checkExists(number);
        return Types.OTHER;
    }

    @Override
    public String getParameterTypeName(int number) throws SQLException {
        checkExists(number);
        return "ANY";
    }

    @Override
    public String getParameterClassName(int number) throws SQLException {
        checkExists(number);
        return Object.class.getName();
    }

    @Override
    public int getParameterMode(int number) throws SQLException {
        checkExists(number);
        return parameterModeIn;
    }

    @Override
    public int isNullable(int number) throws SQLException {
        checkExists(number);
        return parameterNullable;
    }

    @Override
    public boolean isSigned(int number) throws SQLException {
        checkExists(number);
        return true;
    }

    @Override
    public int getPrecision(int number) throws SQLException {
        checkExists(number);
        return 0;
    }

    @Override
    public int getScale(int number) throws SQLException {
        checkExists(number);
        return 0;
    }

    private void checkExists(int number) throws SQLException {
        toIndex(number, count, "parameter");
    }
}
