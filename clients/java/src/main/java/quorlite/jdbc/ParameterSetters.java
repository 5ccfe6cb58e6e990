package quorlite.jdbc;

import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.sql.Array;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Connection;
import java.sql.Date;
import java.sql.NClob;
import java.sql.PreparedStatement;
import java.sql.Ref;
import java.sql.RowId;
import java.sql.SQLException;
import java.sql.SQLType;
import java.sql.SQLXML;
import java.sql.Time;
import java.sql.Timestamp;
import java.sql.Types;
import java.util.Calendar;
import java.util.Set;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.values.Arguments;
import quorlite.jdbc.values.DecimalFormat;
import quorlite.jdbc.values.LegacyTimes;
import quorlite.jdbc.values.TimeFormat;

/** The setters of a prepared statement. The class of a value decides how it is stored. */
abstract class ParameterSetters extends QuorliteStatement implements PreparedStatement {
    private static final Set<Integer> TEXT_TYPES =
            Set.of(Types.CHAR, Types.VARCHAR, Types.LONGVARCHAR, Types.NCHAR, Types.NVARCHAR, Types.LONGNVARCHAR);

    private final TimeFormat timeFormat;
    private final DecimalFormat decimalFormat;

    ParameterSetters(Connection connection, SessionHandle handle) {
        super(connection, handle);
        timeFormat = handle.connector.settings().timeFormat();
        decimalFormat = handle.connector.settings().decimalFormat();
    }

    /** Sets a parameter to a stored value. */
    abstract void setStored(int number, Object stored) throws SQLException;

    @Override
    public void setNull(int number, int sqlType) throws SQLException {
        setStored(number, null);
    }

    @Override
    public void setBoolean(int number, boolean value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setByte(int number, byte value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setShort(int number, short value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setInt(int number, int value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setLong(int number, long value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setFloat(int number, float value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setDouble(int number, double value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setBigDecimal(int number, BigDecimal value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setString(int number, String value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setBytes(int number, byte[] value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setDate(int number, Date value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setTime(int number, Time value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setTimestamp(int number, Timestamp value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setAsciiStream(int number, InputStream value, int length) throws SQLException {
        setAsciiStream(number, value, (long) length);
    }

    @Override
    public void setBinaryStream(int number, InputStream value, int length) throws SQLException {
        setStored(number, Arguments.readBytes(value, length));
    }

    @Override
    public void setObject(int number, Object value, int targetSqlType) throws SQLException {
        DecimalFormat format = TEXT_TYPES.contains(targetSqlType) ? DecimalFormat.TEXT : decimalFormat;
        setStored(number, Arguments.toStored(value, timeFormat, format));
    }

    @Override
    public void setObject(int number, Object value) throws SQLException {
        setStored(number, Arguments.toStored(value, timeFormat, decimalFormat));
    }

    @Override
    public void setCharacterStream(int number, Reader reader, int length) throws SQLException {
        setStored(number, Arguments.readText(reader, length));
    }

    @Override
    public void setBlob(int number, Blob value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setClob(int number, Clob value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setDate(int number, Date value, Calendar calendar) throws SQLException {
        setStored(number, LegacyTimes.toStored(value, calendar, timeFormat));
    }

    @Override
    public void setTime(int number, Time value, Calendar calendar) throws SQLException {
        setStored(number, LegacyTimes.toStored(value, calendar, timeFormat));
    }

    @Override
    public void setTimestamp(int number, Timestamp value, Calendar calendar) throws SQLException {
        setStored(number, LegacyTimes.toStored(value, calendar, timeFormat));
    }

    @Override
    public void setNull(int number, int sqlType, String typeName) throws SQLException {
        setStored(number, null);
    }

    @Override
    public void setNString(int number, String value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setNCharacterStream(int number, Reader value, long length) throws SQLException {
        setStored(number, Arguments.readText(value, length));
    }

    @Override
    public void setNClob(int number, NClob value) throws SQLException {
        setObject(number, value);
    }

    @Override
    public void setClob(int number, Reader reader, long length) throws SQLException {
        setStored(number, Arguments.readText(reader, length));
    }

    @Override
    public void setBlob(int number, InputStream inputStream, long length) throws SQLException {
        setStored(number, Arguments.readBytes(inputStream, length));
    }

    @Override
    public void setNClob(int number, Reader reader, long length) throws SQLException {
        setStored(number, Arguments.readText(reader, length));
    }

    @Override
    public void setObject(int number, Object value, int targetSqlType, int scaleOrLength) throws SQLException {
        setObject(number, value, targetSqlType);
    }

    @Override
    public void setAsciiStream(int number, InputStream value, long length) throws SQLException {
        byte[] bytes = Arguments.readBytes(value, length);
        setStored(number, bytes == null ? null : new String(bytes, StandardCharsets.US_ASCII));
    }

    @Override
    public void setBinaryStream(int number, InputStream value, long length) throws SQLException {
        setStored(number, Arguments.readBytes(value, length));
    }

    @Override
    public void setCharacterStream(int number, Reader reader, long length) throws SQLException {
        setStored(number, Arguments.readText(reader, length));
    }

    @Override
    public void setAsciiStream(int number, InputStream value) throws SQLException {
        setAsciiStream(number, value, Arguments.UNKNOWN_LENGTH);
    }

    @Override
    public void setBinaryStream(int number, InputStream value) throws SQLException {
        setStored(number, Arguments.readBytes(value, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setCharacterStream(int number, Reader reader) throws SQLException {
        setStored(number, Arguments.readText(reader, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setNCharacterStream(int number, Reader value) throws SQLException {
        setStored(number, Arguments.readText(value, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setClob(int number, Reader reader) throws SQLException {
        setStored(number, Arguments.readText(reader, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setBlob(int number, InputStream inputStream) throws SQLException {
        setStored(number, Arguments.readBytes(inputStream, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setNClob(int number, Reader reader) throws SQLException {
        setStored(number, Arguments.readText(reader, Arguments.UNKNOWN_LENGTH));
    }

    @Override
    public void setObject(int number, Object value, SQLType targetSqlType) throws SQLException {
        setObject(number, value, targetSqlType.getVendorTypeNumber());
    }

    @Override
    public void setObject(int number, Object value, SQLType targetSqlType, int scaleOrLength) throws SQLException {
        setObject(number, value, targetSqlType);
    }

    @Deprecated
    @Override
    public void setUnicodeStream(int number, InputStream value, int length) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setUnicodeStream");
    }

    @Override
    public void setRef(int number, Ref value) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setRef");
    }

    @Override
    public void setArray(int number, Array value) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setArray");
    }

    @Override
    public void setURL(int number, URL value) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setURL");
    }

    @Override
    public void setRowId(int number, RowId value) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setRowId");
    }

    @Override
    public void setSQLXML(int number, SQLXML xmlObject) throws SQLException {
        throw SqlState.unsupported("PreparedStatement.setSQLXML");
    }
}
