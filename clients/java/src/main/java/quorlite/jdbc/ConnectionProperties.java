package quorlite.jdbc;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;

/** The properties of a connection that have no effect on its statements. */
abstract class ConnectionProperties extends UnsupportedConnectionMethods {
    final SessionHandle handle;

    ConnectionProperties(SessionHandle handle) {
        this.handle = handle;
    }

    /** Accepts every level. JDBC allows a driver to use a stricter level than the application has requested. */
    @Override
    public void setTransactionIsolation(int level) throws SQLException {
        handle.checkOpen();
    }

    @Override
    public int getTransactionIsolation() throws SQLException {
        handle.checkOpen();
        return TRANSACTION_SERIALIZABLE;
    }

    /** Accepts both values. A result always remains readable after its transaction has ended. */
    @Override
    public void setHoldability(int holdability) throws SQLException {
        handle.checkOpen();
    }

    @Override
    public int getHoldability() throws SQLException {
        handle.checkOpen();
        return ResultSet.HOLD_CURSORS_OVER_COMMIT;
    }

    /** Has no effect, as JDBC specifies for a database without catalogs. */
    @Override
    public void setCatalog(String catalog) throws SQLException {
        handle.checkOpen();
    }

    @Override
    public String getCatalog() throws SQLException {
        handle.checkOpen();
        return null;
    }

    /** Has no effect, as JDBC specifies for a database without schemas. */
    @Override
    public void setSchema(String schema) throws SQLException {
        handle.checkOpen();
    }

    @Override
    public String getSchema() throws SQLException {
        handle.checkOpen();
        return null;
    }

    @Override
    public SQLWarning getWarnings() throws SQLException {
        handle.checkOpen();
        return null;
    }

    @Override
    public void clearWarnings() throws SQLException {
        handle.checkOpen();
    }

    /** Has no effect, because the server stores no information about clients. */
    @Override
    public void setClientInfo(String name, String value) {}

    @Override
    public void setClientInfo(Properties properties) {}

    @Override
    public String getClientInfo(String name) {
        return null;
    }

    @Override
    public Properties getClientInfo() {
        return new Properties();
    }

    @Override
    public Map<String, Class<?>> getTypeMap() {
        return new HashMap<>();
    }
}
