package quorlite.jdbc;

import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.Map;
import java.util.TreeMap;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.RowSource;

/** The position in a result, which can only move forward. */
final class QuorliteResultSet extends ColumnGetters {
    private final Statement statement;
    private final RowSource source;
    private final long maxRows;
    private final Runnable onClose;

    /** Null before the first row and after the last row. */
    private Object[] row;
    /** The row after the current row, if it has been read in advance. */
    private Object[] peeked;

    private long rowNumber;
    private boolean isAtEnd;
    private boolean wasNull;
    private boolean isClosed;
    private int fetchSize;
    private Map<String, Integer> numbersByLabel;

    /**
     * @param statement null for the result of a catalog call
     * @param maxRows 0 if there is no limit
     */
    QuorliteResultSet(Statement statement, RowSource source, long maxRows, Runnable onClose) {
        this.statement = statement;
        this.source = source;
        this.maxRows = maxRows == 0 ? Long.MAX_VALUE : maxRows;
        this.onClose = onClose;
    }

    /** Returns false only if the result is complete. If the rest of a result cannot be received, it throws. */
    @Override
    public boolean next() throws SQLException {
        row = null;
        row = peek();
        peeked = null;
        isAtEnd = row == null;
        if (isAtEnd) {
            source.close();
        } else {
            rowNumber++;
        }
        return !isAtEnd;
    }

    @Override
    Object getStored(int number) throws SQLException {
        checkOpen();
        if (row == null) {
            throw SqlState.INVALID_CURSOR_STATE.exception("the result set is not on a row; check the result of next()");
        }
        Object stored = row[toIndex(number, row.length, "column")];
        wasNull = stored == null;
        return stored;
    }

    @Override
    public boolean wasNull() {
        return wasNull;
    }

    @Override
    public int findColumn(String label) throws SQLException {
        if (numbersByLabel == null) {
            numbersByLabel = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
            for (int i = 0; i < source.columns().size(); i++) {
                numbersByLabel.putIfAbsent(source.columns().get(i).name(), i + 1);
            }
        }
        Integer number = label == null ? null : numbersByLabel.get(label);
        if (number == null) {
            throw SqlState.INVALID_INDEX.exception("the result has no column named " + label);
        }
        return number;
    }

    @Override
    public ResultSetMetaData getMetaData() throws SQLException {
        checkOpen();
        return new QuorliteResultSetMetaData(source.columns(), row == null ? peek() : row);
    }

    @Override
    public boolean isBeforeFirst() throws SQLException {
        return rowNumber == 0 && peek() != null;
    }

    @Override
    public boolean isFirst() {
        return row != null && rowNumber == 1;
    }

    @Override
    public boolean isLast() throws SQLException {
        return row != null && peek() == null;
    }

    @Override
    public boolean isAfterLast() {
        return isAtEnd && rowNumber > 0;
    }

    @Override
    public int getRow() {
        return row == null ? 0 : (int) Math.min(rowNumber, Integer.MAX_VALUE);
    }

    @Override
    public Statement getStatement() {
        return statement;
    }

    @Override
    public boolean isClosed() throws SQLException {
        return isClosed || statement != null && statement.isClosed();
    }

    /** Does not wait for the remaining rows. The server stops a query that is still running. */
    @Override
    public void close() {
        if (!isClosed) {
            isClosed = true;
            source.close();
            onClose.run();
        }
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
        if (direction != FETCH_FORWARD) {
            throw SqlState.unsupported("this fetch direction");
        }
    }

    @Override
    public int getFetchDirection() {
        return FETCH_FORWARD;
    }

    @Override
    public int getType() {
        return TYPE_FORWARD_ONLY;
    }

    @Override
    public int getConcurrency() {
        return CONCUR_READ_ONLY;
    }

    @Override
    public int getHoldability() {
        return HOLD_CURSORS_OVER_COMMIT;
    }

    @Override
    public SQLWarning getWarnings() {
        return null;
    }

    @Override
    public void clearWarnings() {}

    private Object[] peek() throws SQLException {
        checkOpen();
        if (peeked == null && !isAtEnd && rowNumber < maxRows) {
            peeked = source.next();
        }
        return peeked;
    }

    private void checkOpen() throws SQLException {
        if (isClosed()) {
            throw SqlState.INVALID_CURSOR_STATE.exception("the result set is closed");
        }
    }
}
