package quorlite.jdbc;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import quorlite.jdbc.catalog.KeyCatalog;
import quorlite.jdbc.catalog.TableCatalog;

/** Describes the database and its schema. No method begins a transaction. SQLite has no catalogs and no schemas. */
final class QuorliteDatabaseMetaData extends DatabaseCapabilities {
    private final Connection connection;
    private final SessionHandle handle;
    private final TableCatalog tables;
    private final KeyCatalog keys;

    QuorliteDatabaseMetaData(Connection connection, SessionHandle handle) {
        this.connection = connection;
        this.handle = handle;
        this.tables = new TableCatalog(handle::query);
        this.keys = new KeyCatalog(handle::query);
    }

    @Override
    public Connection getConnection() {
        return connection;
    }

    @Override
    public String getURL() {
        return handle.connector.settings().url();
    }

    @Override
    public String getUserName() {
        String user = handle.connector.settings().user();
        return user.isEmpty() ? null : user;
    }

    @Override
    public boolean isReadOnly() throws SQLException {
        return connection.isReadOnly();
    }

    /** Returns SQLite, because frameworks choose their dialect by this name. */
    @Override
    public String getDatabaseProductName() {
        return "SQLite";
    }

    @Override
    public String getDatabaseProductVersion() throws SQLException {
        return handle.connector.sqliteVersion(handle.newCancellation(Duration.ZERO));
    }

    @Override
    public int getDatabaseMajorVersion() throws SQLException {
        return Integer.parseInt(getDatabaseProductVersion().split("\\.")[0]);
    }

    @Override
    public int getDatabaseMinorVersion() throws SQLException {
        return Integer.parseInt(getDatabaseProductVersion().split("\\.")[1]);
    }

    @Override
    public String getDriverName() {
        return "Quorlite JDBC";
    }

    @Override
    public String getDriverVersion() {
        return DriverVersion.TEXT;
    }

    @Override
    public int getDriverMajorVersion() {
        return DriverVersion.MAJOR;
    }

    @Override
    public int getDriverMinorVersion() {
        return DriverVersion.MINOR;
    }

    @Override
    public ResultSet getCatalogs() {
        return noRows("TABLE_CAT");
    }

    @Override
    public ResultSet getSchemas() {
        return noRows("TABLE_SCHEM TABLE_CATALOG");
    }

    @Override
    public ResultSet getSchemas(String catalog, String schemaPattern) {
        return getSchemas();
    }

    @Override
    public ResultSet getTableTypes() {
        return toResultSet(TableCatalog.listTableTypes());
    }

    @Override
    public ResultSet getTypeInfo() {
        return toResultSet(TableCatalog.listDataTypes());
    }

    @Override
    public ResultSet getTables(String catalog, String schemaPattern, String tablePattern, String[] types)
            throws SQLException {
        return toResultSet(tables.listTables(tablePattern, types));
    }

    @Override
    public ResultSet getColumns(String catalog, String schemaPattern, String tablePattern, String columnPattern)
            throws SQLException {
        return toResultSet(tables.listColumns(tablePattern, columnPattern));
    }

    @Override
    public ResultSet getIndexInfo(String catalog, String schema, String table, boolean unique, boolean approximate)
            throws SQLException {
        return toResultSet(unique ? keys.listUniqueIndexes(table) : keys.listIndexes(table));
    }

    @Override
    public ResultSet getPrimaryKeys(String catalog, String schema, String table) throws SQLException {
        return toResultSet(keys.listPrimaryKeys(table));
    }

    @Override
    public ResultSet getImportedKeys(String catalog, String schema, String table) throws SQLException {
        return toResultSet(keys.listForeignKeys(null, table));
    }

    @Override
    public ResultSet getExportedKeys(String catalog, String schema, String table) throws SQLException {
        return toResultSet(keys.listForeignKeys(table, null));
    }

    @Override
    public ResultSet getCrossReference(
            String parentCatalog,
            String parentSchema,
            String parentTable,
            String childCatalog,
            String childSchema,
            String childTable)
            throws SQLException {
        return toResultSet(keys.listForeignKeys(parentTable, childTable));
    }
}
