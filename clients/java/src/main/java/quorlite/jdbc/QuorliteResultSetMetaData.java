package quorlite.jdbc;

import java.sql.JDBCType;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.hrana.Column;
import quorlite.jdbc.values.DeclaredType;
import quorlite.jdbc.values.StoredValues;

/** Describes the columns of a result. An expression has no declared type, so a sample row decides its type. */
final class QuorliteResultSetMetaData extends JdbcObject implements ResultSetMetaData {
    private final List<Column> columns;
    private final Object[] sample;

    /** @param sample null if the result has no further rows */
    QuorliteResultSetMetaData(List<Column> columns, Object[] sample) {
        this.columns = columns;
        this.sample = sample == null ? new Object[columns.size()] : sample;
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
        return declaredType(column).toResultType(sample[toIndex(column)]).getVendorTypeNumber();
    }

    @Override
    public String getColumnTypeName(int column) throws SQLException {
        String declared = declaredType(column).name();
        if (!declared.isEmpty()) {
            return declared;
        }
        Object value = sample[toIndex(column)];
        return value == null ? "NUMERIC" : StoredValues.storageClass(value);
    }

    @Override
    public String getColumnClassName(int column) throws SQLException {
        Object value = StoredValues.toObject(sample[toIndex(column)]);
        return (value == null ? Object.class : value.getClass()).getName();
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
        return declaredType(column).toCatalogType() != JDBCType.VARCHAR || sample[toIndex(column)] instanceof Number;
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

    private DeclaredType declaredType(int column) throws SQLException {
        return DeclaredType.parse(columns.get(toIndex(column)).declaredType());
    }

    private int toIndex(int column) throws SQLException {
        return toIndex(column, columns.size(), "column");
    }
}
