package quorlite.jdbc;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import quorlite.jdbc.errors.SqlState;

/** The options of a statement. */
abstract class StatementOptions extends JdbcObject implements Statement {
    private int queryTimeoutSeconds;
    private long maxRows;
    private int fetchSize;
    private boolean isPoolable;
    private boolean isClosedOnCompletion;

    final void checkOpen() throws SQLException {
        if (isClosed()) {
            throw SqlState.MISUSE.exception("the statement is closed");
        }
    }

    @Override
    public void setQueryTimeout(int seconds) throws SQLException {
        checkNotNegative(seconds, "the timeout");
        queryTimeoutSeconds = seconds;
    }

    @Override
    public int getQueryTimeout() {
        return queryTimeoutSeconds;
    }

    @Override
    public void setLargeMaxRows(long max) throws SQLException {
        checkNotNegative(max, "the number of rows");
        maxRows = max;
    }

    @Override
    public long getLargeMaxRows() {
        return maxRows;
    }

    @Override
    public void setMaxRows(int max) throws SQLException {
        setLargeMaxRows(max);
    }

    @Override
    public int getMaxRows() {
        return (int) Math.min(maxRows, Integer.MAX_VALUE);
    }

    /** Has no effect, because a large result is always streamed. */
    @Override
    public void setFetchSize(int rows) throws SQLException {
        checkNotNegative(rows, "the fetch size");
        fetchSize = rows;
    }

    @Override
    public int getFetchSize() {
        return fetchSize;
    }

    @Override
    public void setFetchDirection(int direction) throws SQLException {
        if (direction != ResultSet.FETCH_FORWARD) {
            throw SqlState.unsupported("this fetch direction");
        }
    }

    @Override
    public int getFetchDirection() {
        return ResultSet.FETCH_FORWARD;
    }

    @Override
    public void setMaxFieldSize(int max) throws SQLException {
        if (max != 0) {
            throw SqlState.unsupported("a maximum field size");
        }
    }

    @Override
    public int getMaxFieldSize() {
        return 0;
    }

    @Override
    public void setPoolable(boolean poolable) {
        isPoolable = poolable;
    }

    @Override
    public boolean isPoolable() {
        return isPoolable;
    }

    @Override
    public void closeOnCompletion() {
        isClosedOnCompletion = true;
    }

    @Override
    public boolean isCloseOnCompletion() {
        return isClosedOnCompletion;
    }

    /** Has no effect, because the driver does not translate JDBC's escape syntax. */
    @Override
    public void setEscapeProcessing(boolean enable) {}

    @Override
    public void setCursorName(String name) throws SQLException {
        throw SqlState.unsupported("a named cursor");
    }

    @Override
    public int getResultSetType() {
        return ResultSet.TYPE_FORWARD_ONLY;
    }

    @Override
    public int getResultSetConcurrency() {
        return ResultSet.CONCUR_READ_ONLY;
    }

    @Override
    public int getResultSetHoldability() {
        return ResultSet.HOLD_CURSORS_OVER_COMMIT;
    }

    @Override
    public SQLWarning getWarnings() {
        return null;
    }

    @Override
    public void clearWarnings() {}
}
