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
import java.sql.SQLException;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.Calendar;
import quorlite.jdbc.values.LegacyTimes;
import quorlite.jdbc.values.StoredValues;
import quorlite.jdbc.values.TypedValues;

/** The getters that select a column by its number, and convert its value. */
abstract class ColumnGetters extends LabelGetters {
    /** Returns the stored value in a column of the current row. */
    abstract Object getStored(int column) throws SQLException;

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
}
