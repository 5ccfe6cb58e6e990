package quorlite.jdbc;

import java.io.InputStream;
import java.io.Reader;
import java.math.BigDecimal;
import java.net.URL;
import java.sql.Array;
import java.sql.Blob;
import java.sql.Clob;
import java.sql.Date;
import java.sql.NClob;
import java.sql.Ref;
import java.sql.ResultSet;
import java.sql.RowId;
import java.sql.SQLException;
import java.sql.SQLXML;
import java.sql.Time;
import java.sql.Timestamp;
import java.util.Map;
import quorlite.jdbc.errors.SqlState;

/** The methods of a result set that the driver does not implement, mainly for scrolling and updating. */
abstract class UnsupportedResultSetMethods extends JdbcObject implements ResultSet {
    @Deprecated
    @Override
    public BigDecimal getBigDecimal(int column, int scale) throws SQLException {
        throw SqlState.unsupported("ResultSet.getBigDecimal");
    }

    @Deprecated
    @Override
    public InputStream getUnicodeStream(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getUnicodeStream");
    }

    @Deprecated
    @Override
    public BigDecimal getBigDecimal(String label, int scale) throws SQLException {
        throw SqlState.unsupported("ResultSet.getBigDecimal");
    }

    @Deprecated
    @Override
    public InputStream getUnicodeStream(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getUnicodeStream");
    }

    @Override
    public String getCursorName() {
        return null;
    }

    @Override
    public void beforeFirst() throws SQLException {
        throw SqlState.unsupported("ResultSet.beforeFirst");
    }

    @Override
    public void afterLast() throws SQLException {
        throw SqlState.unsupported("ResultSet.afterLast");
    }

    @Override
    public boolean first() throws SQLException {
        throw SqlState.unsupported("ResultSet.first");
    }

    @Override
    public boolean last() throws SQLException {
        throw SqlState.unsupported("ResultSet.last");
    }

    @Override
    public boolean absolute(int row) throws SQLException {
        throw SqlState.unsupported("ResultSet.absolute");
    }

    @Override
    public boolean relative(int rows) throws SQLException {
        throw SqlState.unsupported("ResultSet.relative");
    }

    @Override
    public boolean previous() throws SQLException {
        throw SqlState.unsupported("ResultSet.previous");
    }

    @Override
    public boolean rowUpdated() {
        return false;
    }

    @Override
    public boolean rowInserted() {
        return false;
    }

    @Override
    public boolean rowDeleted() {
        return false;
    }

    @Override
    public void updateNull(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNull");
    }

    @Override
    public void updateBoolean(int column, boolean value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBoolean");
    }

    @Override
    public void updateByte(int column, byte value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateByte");
    }

    @Override
    public void updateShort(int column, short value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateShort");
    }

    @Override
    public void updateInt(int column, int value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateInt");
    }

    @Override
    public void updateLong(int column, long value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateLong");
    }

    @Override
    public void updateFloat(int column, float value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateFloat");
    }

    @Override
    public void updateDouble(int column, double value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateDouble");
    }

    @Override
    public void updateBigDecimal(int column, BigDecimal value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBigDecimal");
    }

    @Override
    public void updateString(int column, String value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateString");
    }

    @Override
    public void updateBytes(int column, byte[] value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBytes");
    }

    @Override
    public void updateDate(int column, Date value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateDate");
    }

    @Override
    public void updateTime(int column, Time value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateTime");
    }

    @Override
    public void updateTimestamp(int column, Timestamp value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateTimestamp");
    }

    @Override
    public void updateAsciiStream(int column, InputStream value, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(int column, InputStream value, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(int column, Reader value, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateObject(int column, Object value, int scaleOrLength) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateObject");
    }

    @Override
    public void updateObject(int column, Object value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateObject");
    }

    @Override
    public void updateNull(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNull");
    }

    @Override
    public void updateBoolean(String label, boolean value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBoolean");
    }

    @Override
    public void updateByte(String label, byte value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateByte");
    }

    @Override
    public void updateShort(String label, short value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateShort");
    }

    @Override
    public void updateInt(String label, int value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateInt");
    }

    @Override
    public void updateLong(String label, long value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateLong");
    }

    @Override
    public void updateFloat(String label, float value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateFloat");
    }

    @Override
    public void updateDouble(String label, double value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateDouble");
    }

    @Override
    public void updateBigDecimal(String label, BigDecimal value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBigDecimal");
    }

    @Override
    public void updateString(String label, String value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateString");
    }

    @Override
    public void updateBytes(String label, byte[] value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBytes");
    }

    @Override
    public void updateDate(String label, Date value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateDate");
    }

    @Override
    public void updateTime(String label, Time value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateTime");
    }

    @Override
    public void updateTimestamp(String label, Timestamp value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateTimestamp");
    }

    @Override
    public void updateAsciiStream(String label, InputStream value, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(String label, InputStream value, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(String label, Reader reader, int length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateObject(String label, Object value, int scaleOrLength) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateObject");
    }

    @Override
    public void updateObject(String label, Object value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateObject");
    }

    @Override
    public void insertRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.insertRow");
    }

    @Override
    public void updateRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.updateRow");
    }

    @Override
    public void deleteRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.deleteRow");
    }

    @Override
    public void refreshRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.refreshRow");
    }

    @Override
    public void cancelRowUpdates() throws SQLException {
        throw SqlState.unsupported("ResultSet.cancelRowUpdates");
    }

    @Override
    public void moveToInsertRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.moveToInsertRow");
    }

    @Override
    public void moveToCurrentRow() throws SQLException {
        throw SqlState.unsupported("ResultSet.moveToCurrentRow");
    }

    @Override
    public Object getObject(int column, Map<String, Class<?>> map) throws SQLException {
        throw SqlState.unsupported("ResultSet.getObject");
    }

    @Override
    public Ref getRef(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getRef");
    }

    @Override
    public Array getArray(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getArray");
    }

    @Override
    public Object getObject(String label, Map<String, Class<?>> map) throws SQLException {
        throw SqlState.unsupported("ResultSet.getObject");
    }

    @Override
    public Ref getRef(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getRef");
    }

    @Override
    public Array getArray(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getArray");
    }

    @Override
    public URL getURL(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getURL");
    }

    @Override
    public URL getURL(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getURL");
    }

    @Override
    public void updateRef(int column, Ref value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateRef");
    }

    @Override
    public void updateRef(String label, Ref value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateRef");
    }

    @Override
    public void updateBlob(int column, Blob value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateBlob(String label, Blob value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateClob(int column, Clob value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateClob(String label, Clob value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateArray(int column, Array value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateArray");
    }

    @Override
    public void updateArray(String label, Array value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateArray");
    }

    @Override
    public RowId getRowId(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getRowId");
    }

    @Override
    public RowId getRowId(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getRowId");
    }

    @Override
    public void updateRowId(int column, RowId value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateRowId");
    }

    @Override
    public void updateRowId(String label, RowId value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateRowId");
    }

    @Override
    public void updateNString(int column, String nString) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNString");
    }

    @Override
    public void updateNString(String label, String nString) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNString");
    }

    @Override
    public void updateNClob(int column, NClob nClob) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }

    @Override
    public void updateNClob(String label, NClob nClob) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }

    @Override
    public SQLXML getSQLXML(int column) throws SQLException {
        throw SqlState.unsupported("ResultSet.getSQLXML");
    }

    @Override
    public SQLXML getSQLXML(String label) throws SQLException {
        throw SqlState.unsupported("ResultSet.getSQLXML");
    }

    @Override
    public void updateSQLXML(int column, SQLXML xmlObject) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateSQLXML");
    }

    @Override
    public void updateSQLXML(String label, SQLXML xmlObject) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateSQLXML");
    }

    @Override
    public void updateNCharacterStream(int column, Reader value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNCharacterStream");
    }

    @Override
    public void updateNCharacterStream(String label, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNCharacterStream");
    }

    @Override
    public void updateAsciiStream(int column, InputStream value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(int column, InputStream value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(int column, Reader value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateAsciiStream(String label, InputStream value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(String label, InputStream value, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(String label, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateBlob(int column, InputStream inputStream, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateBlob(String label, InputStream inputStream, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateClob(int column, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateClob(String label, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateNClob(int column, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }

    @Override
    public void updateNClob(String label, Reader reader, long length) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }

    @Override
    public void updateNCharacterStream(int column, Reader value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNCharacterStream");
    }

    @Override
    public void updateNCharacterStream(String label, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNCharacterStream");
    }

    @Override
    public void updateAsciiStream(int column, InputStream value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(int column, InputStream value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(int column, Reader value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateAsciiStream(String label, InputStream value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateAsciiStream");
    }

    @Override
    public void updateBinaryStream(String label, InputStream value) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBinaryStream");
    }

    @Override
    public void updateCharacterStream(String label, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateCharacterStream");
    }

    @Override
    public void updateBlob(int column, InputStream inputStream) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateBlob(String label, InputStream inputStream) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateBlob");
    }

    @Override
    public void updateClob(int column, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateClob(String label, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateClob");
    }

    @Override
    public void updateNClob(int column, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }

    @Override
    public void updateNClob(String label, Reader reader) throws SQLException {
        throw SqlState.unsupported("ResultSet.updateNClob");
    }
}
