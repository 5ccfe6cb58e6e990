package quorlite.jdbc;

import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.session.RowSource;
import quorlite.jdbc.values.DeclaredType;
import quorlite.jdbc.values.ResultType;

/** Describes the columns of a result. */
final class QuorliteResultSetMetaData extends JdbcObject implements ResultSetMetaData {
    private final List<Column> columns;
    private final RowSource source;
    /** Null until it is needed, because most callers read only the labels. */
    private List<ResultType> types;

    QuorliteResultSetMetaData(RowSource source) {
        this.columns = source.columns();
        this.source = source;
    }

    @Override
    public int getColumnCount() {
        return columns.size();
    }

    @Override
    public String getColumnLabel(int column) throws SQLException {
        return columns.get(toIndex(column)).name();
    }

    @Override
    public String getColumnName(int column) throws SQLException {
        return getColumnLabel(column);
    }

    @Override
    public int getColumnType(int column) throws SQLException {
        return resultType(column).jdbcType().getVendorTypeNumber();
    }

    @Override
    public String getColumnTypeName(int column) throws SQLException {
        return resultType(column).name();
    }

    @Override
    public String getColumnClassName(int column) throws SQLException {
        return resultType(column).objectClass().getName();
    }

    @Override
    public int getPrecision(int column) throws SQLException {
        return declaredType(column).precision();
    }

    @Override
    public int getScale(int column) throws SQLException {
        return declaredType(column).scale();
    }

    @Override
    public boolean isSigned(int column) throws SQLException {
        return resultType(column).isNumeric();
    }

    /** Returns "", because the protocol does not report the origin of a column. */
    @Override
    public String getTableName(int column) {
        return "";
    }

    @Override
    public String getSchemaName(int column) {
        return "";
    }

    @Override
    public String getCatalogName(int column) {
        return "";
    }

    @Override
    public int getColumnDisplaySize(int column) {
        return Integer.MAX_VALUE;
    }

    @Override
    public int isNullable(int column) {
        return columnNullableUnknown;
    }

    @Override
    public boolean isAutoIncrement(int column) {
        return false;
    }

    @Override
    public boolean isCaseSensitive(int column) {
        return true;
    }

    @Override
    public boolean isSearchable(int column) {
        return true;
    }

    @Override
    public boolean isCurrency(int column) {
        return false;
    }

    @Override
    public boolean isReadOnly(int column) {
        return false;
    }

    @Override
    public boolean isWritable(int column) {
        return true;
    }

    @Override
    public boolean isDefinitelyWritable(int column) {
        return false;
    }

    private ResultType resultType(int column) throws SQLException {
        if (types == null) {
            types = inspectRows();
        }
        return types.get(toIndex(column));
    }

    private List<ResultType> inspectRows() throws SQLException {
        List<ResultType> found = columns.stream()
                .map(column -> new ResultType(column.declaredType()))
                .toList();
        RowSource buffered = source.rereadBuffer();
        for (Object[] row = buffered.next(); row != null; row = buffered.next()) {
            for (int i = 0; i < row.length; i++) {
                found.get(i).include(row[i]);
            }
        }
        if (source.exceedsBuffer()) {
            found.forEach(ResultType::includeUnseenRows);
        }
        return found;
    }

    private DeclaredType declaredType(int column) throws SQLException {
        return DeclaredType.parse(columns.get(toIndex(column)).declaredType());
    }

    private int toIndex(int column) throws SQLException {
        return toIndex(column, columns.size(), "column");
    }
}
