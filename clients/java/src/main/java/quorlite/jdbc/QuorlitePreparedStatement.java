package quorlite.jdbc;

import java.sql.Connection;
import java.sql.ParameterMetaData;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.BoundStatement;
import quorlite.jdbc.sqltext.SqlStatement;

/**
 * SQL with parameters. It has no state on the server, so invalid SQL is reported when the statement runs.
 *
 * <p>If the SQL contains several statements, their parameters are numbered consecutively.
 */
final class QuorlitePreparedStatement extends ParameterSetters {
    private static final Object UNSET = new Object();

    private final List<SqlStatement> statements;
    private final Object[] arguments;

    QuorlitePreparedStatement(Connection connection, SessionHandle handle, List<SqlStatement> statements) {
        super(connection, handle);
        this.statements = statements;
        this.arguments = new Object
                [statements.stream().mapToInt(SqlStatement::parameterCount).sum()];
        clearParameters();
    }

    @Override
    void setStored(int number, Object stored) throws SQLException {
        arguments[toIndex(number, arguments.length, "parameter")] = stored;
    }

    @Override
    public void clearParameters() {
        Arrays.fill(arguments, UNSET);
    }

    @Override
    public boolean execute() throws SQLException {
        return runAny(bind());
    }

    @Override
    public ResultSet executeQuery() throws SQLException {
        return runQuery(bind());
    }

    @Override
    public long executeLargeUpdate() throws SQLException {
        return runUpdate(bind());
    }

    @Override
    public int executeUpdate() throws SQLException {
        return toInt(executeLargeUpdate());
    }

    @Override
    public void addBatch() throws SQLException {
        addToBatch(bind());
    }

    /** Returns null unless a result set is open, because the columns are not known before the statement has run. */
    @Override
    public ResultSetMetaData getMetaData() throws SQLException {
        ResultSet current = getResultSet();
        return current == null || current.isClosed() ? null : current.getMetaData();
    }

    @Override
    public ParameterMetaData getParameterMetaData() {
        return new QuorliteParameterMetaData(arguments.length);
    }

    @Override
    List<BoundStatement> parse(String sql, String returning) throws SQLException {
        throw SqlState.MISUSE.exception("a PreparedStatement cannot run other SQL; use a Statement");
    }

    /** Encodes all statements before the first is sent, so that an invalid argument has no partial effect. */
    private List<BoundStatement> bind() throws SQLException {
        int unset = Arrays.asList(arguments).indexOf(UNSET);
        if (unset >= 0) {
            throw SqlState.MISSING_PARAMETER.exception("parameter " + (unset + 1) + " has no value");
        }
        var bound = new ArrayList<BoundStatement>();
        int start = 0;
        for (SqlStatement statement : statements) {
            int end = start + statement.parameterCount();
            bound.add(BoundStatement.bind(statement, Arrays.copyOfRange(arguments, start, end)));
            start = end;
        }
        return bound;
    }
}
