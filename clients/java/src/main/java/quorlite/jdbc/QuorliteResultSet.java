package quorlite.jdbc;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.Reader;
import java.io.StringReader;
import java.math.BigDecimal;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.Calendar;
import java.util.Map;
import java.util.TreeMap;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.RowSource;
import quorlite.jdbc.values.LegacyTimes;
import quorlite.jdbc.values.StoredValues;
import quorlite.jdbc.values.TypedValues;

/** A result, whose position can only move forward. */
final class QuorliteResultSet extends LabelGetters {
    private final Statement statement;
    private final RowSource source;
    private final ResultSetMetaData metadata;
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
        this.metadata = new QuorliteResultSetMetaData(source);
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

    private Object getStored(int number) throws SQLException {
        checkOpen();
        // As with xerial's sqlite-jdbc, a getter before the first next() reads the first row.
        Object[] current = rowNumber == 0 ? peek() : row;
        if (current == null) {
            throw SqlState.INVALID_CURSOR_STATE.exception("the result set is not on a row; check the result of next()");
        }
        Object stored = current[toIndex(number, current.length, "column")];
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
        return metadata;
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

    @Override
    public String getString(int column) throws SQLException {
        return StoredValues.toText(getStored(column));
    }

    @Override
    public boolean getBoolean(int column) throws SQLException {
        return StoredValues.toBoolean(getStored(column));
    }

    @Override
    public byte getByte(int column) throws SQLException {
        return (byte) StoredValues.toInteger(getStored(column), Byte.MIN_VALUE, Byte.MAX_VALUE);
    }

    @Override
    public short getShort(int column) throws SQLException {
        return (short) StoredValues.toInteger(getStored(column), Short.MIN_VALUE, Short.MAX_VALUE);
    }

    @Override
    public int getInt(int column) throws SQLException {
        return (int) StoredValues.toInteger(getStored(column), Integer.MIN_VALUE, Integer.MAX_VALUE);
    }

    @Override
    public long getLong(int column) throws SQLException {
        return StoredValues.toInteger(getStored(column), Long.MIN_VALUE, Long.MAX_VALUE);
    }

    @Override
    public float getFloat(int column) throws SQLException {
        return (float) getDouble(column);
    }

    @Override
    public double getDouble(int column) throws SQLException {
        return StoredValues.toDouble(getStored(column));
    }

    @Override
    public byte[] getBytes(int column) throws SQLException {
        return StoredValues.toBytes(getStored(column));
    }

    @Override
    public Date getDate(int column) throws SQLException {
        return getDate(column, null);
    }

    @Override
    public Time getTime(int column) throws SQLException {
        return getTime(column, null);
    }

    @Override
    public Timestamp getTimestamp(int column) throws SQLException {
        return getTimestamp(column, null);
    }

    @Override
    public InputStream getAsciiStream(int column) throws SQLException {
        Clob clob = getClob(column);
        return clob == null ? null : clob.getAsciiStream();
    }

    @Override
    public InputStream getBinaryStream(int column) throws SQLException {
        byte[] bytes = getBytes(column);
        return bytes == null ? null : new ByteArrayInputStream(bytes);
    }

    @Override
    public Object getObject(int column) throws SQLException {
        return StoredValues.toObject(getStored(column));
    }

    @Override
    public Reader getCharacterStream(int column) throws SQLException {
        String text = getString(column);
        return text == null ? null : new StringReader(text);
    }

    @Override
    public BigDecimal getBigDecimal(int column) throws SQLException {
        return StoredValues.toBigDecimal(getStored(column));
    }

    @Override
    public Blob getBlob(int column) throws SQLException {
        return getObject(column, Blob.class);
    }

    @Override
    public Clob getClob(int column) throws SQLException {
        return getObject(column, Clob.class);
    }

    @Override
    public Date getDate(int column, Calendar calendar) throws SQLException {
        return LegacyTimes.toDate(getStored(column), calendar);
    }

    @Override
    public Time getTime(int column, Calendar calendar) throws SQLException {
        return LegacyTimes.toTime(getStored(column), calendar);
    }

    @Override
    public Timestamp getTimestamp(int column, Calendar calendar) throws SQLException {
        return LegacyTimes.toTimestamp(getStored(column), calendar);
    }

    @Override
    public NClob getNClob(int column) throws SQLException {
        return getObject(column, NClob.class);
    }

    @Override
    public String getNString(int column) throws SQLException {
        return getString(column);
    }

    @Override
    public Reader getNCharacterStream(int column) throws SQLException {
        return getCharacterStream(column);
    }

    @Override
    public <T> T getObject(int column, Class<T> type) throws SQLException {
        return TypedValues.convert(getStored(column), type);
    }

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
