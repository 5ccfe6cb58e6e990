package quorlite.jdbc;

import java.sql.Blob;
import java.sql.Clob;
import java.sql.DatabaseMetaData;
import java.sql.NClob;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Savepoint;
import java.sql.Statement;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.BoundStatement;
import quorlite.jdbc.session.Session;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;
import quorlite.jdbc.values.MemoryBlob;
import quorlite.jdbc.values.MemoryClob;

/**
 * A connection, and the control of its transactions.
 *
 * <p>A transaction begins with its first statement, so an idle connection holds no lock even without autocommit. By
 * default it begins with BEGIN IMMEDIATE. Hibernate omits FOR UPDATE on SQLite, so only that lock makes a
 * read-modify-write cycle wait for other transactions.
 */
final class QuorliteConnection extends UnsupportedConnectionMethods {
    // These fields change only while the thread has access to the session.
    private volatile boolean isAutoCommit = true;
    private volatile boolean isReadOnly;

    private final AtomicInteger lastSavepointId = new AtomicInteger();

    private final SessionHandle handle;

    QuorliteConnection(SessionHandle handle) {
        this.handle = handle;
        this.isReadOnly = handle.connector.settings().isReadOnly();
    }

    @Override
    public void setAutoCommit(boolean autoCommit) throws SQLException {
        handle.run((session, cancellation) -> {
            if (autoCommit && !isAutoCommit) {
                session.commit(cancellation);
            }
            isAutoCommit = autoCommit;
            session.setImplicitMode(selectMode());
        });
    }

    @Override
    public boolean getAutoCommit() throws SQLException {
        handle.checkOpen();
        return isAutoCommit;
    }

    /** Makes writes fail, and selects BEGIN READONLY. A connection that was opened as read-only stays so. */
    @Override
    public void setReadOnly(boolean readOnly) throws SQLException {
        handle.run((session, cancellation) -> {
            if (handle.connector.settings().isReadOnly()) {
                return;
            }
            if (readOnly != isReadOnly && session.isInTransaction()) {
                throw SqlState.INVALID_TRANSACTION_STATE.exception(
                        "cannot change the read-only mode during a transaction; commit or roll back first");
            }
            isReadOnly = readOnly;
            session.setReadOnly(readOnly);
            session.setImplicitMode(selectMode());
        });
    }

    @Override
    public boolean isReadOnly() throws SQLException {
        handle.checkOpen();
        return isReadOnly;
    }

    @Override
    public void commit() throws SQLException {
        checkNotAutoCommit("commit");
        handle.run(Session::commit);
    }

    @Override
    public void rollback() throws SQLException {
        checkNotAutoCommit("roll back");
        handle.run(Session::rollBack);
    }

    @Override
    public Savepoint setSavepoint() throws SQLException {
        return setSavepoint(null);
    }

    @Override
    public Savepoint setSavepoint(String name) throws SQLException {
        var savepoint = new QuorliteSavepoint(handle, lastSavepointId.incrementAndGet(), name);
        runOnSavepoint("SAVEPOINT", savepoint);
        return savepoint;
    }

    @Override
    public void rollback(Savepoint savepoint) throws SQLException {
        runOnSavepoint("ROLLBACK TO", savepoint);
    }

    @Override
    public void releaseSavepoint(Savepoint savepoint) throws SQLException {
        runOnSavepoint("RELEASE", savepoint);
    }

    @Override
    public DatabaseMetaData getMetaData() throws SQLException {
        handle.checkOpen();
        return new QuorliteDatabaseMetaData(this, handle);
    }

    /** Runs a query outside any transaction. A connection whose transaction is aborted is not valid. */
    @Override
    public boolean isValid(int timeoutSeconds) throws SQLException {
        checkNotNegative(timeoutSeconds, "the timeout");
        if (handle.isClosed() || handle.isAborted()) {
            return false;
        }
        try {
            handle.connector.queryValue("SELECT 1", handle.newCancellation(Duration.ofSeconds(timeoutSeconds)));
            return true;
        } catch (SQLException e) {
            return false;
        }
    }

    /** Limits each call as a query timeout does. The connection remains usable, because it is not tied to a socket. */
    @Override
    public void setNetworkTimeout(Executor executor, int milliseconds) throws SQLException {
        handle.checkOpen();
        checkNotNegative(milliseconds, "the timeout");
        handle.networkTimeout = Duration.ofMillis(milliseconds);
    }

    @Override
    public int getNetworkTimeout() throws SQLException {
        handle.checkOpen();
        return (int) handle.networkTimeout.toMillis();
    }

    @Override
    public boolean isClosed() {
        return handle.isClosed();
    }

    @Override
    public void close() {
        handle.close();
    }

    @Override
    public void abort(Executor executor) throws SQLException {
        if (executor == null) {
            throw SqlState.MISUSE.exception("the executor is null");
        }
        handle.abort(executor);
    }

    @Override
    public Statement createStatement() throws SQLException {
        handle.checkOpen();
        return new QuorliteStatement(this, handle);
    }

    @Override
    public Statement createStatement(int type, int concurrency) throws SQLException {
        checkResultSetOptions(type, concurrency);
        return createStatement();
    }

    @Override
    public Statement createStatement(int type, int concurrency, int holdability) throws SQLException {
        return createStatement(type, concurrency);
    }

    @Override
    public PreparedStatement prepareStatement(String sql) throws SQLException {
        return prepare(sql, "");
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int autoGeneratedKeys) throws SQLException {
        return prepare(sql, GeneratedKeys.toReturning(autoGeneratedKeys));
    }

    @Override
    public PreparedStatement prepareStatement(String sql, String[] keyColumns) throws SQLException {
        return prepare(sql, GeneratedKeys.toReturning(keyColumns));
    }

    /** Ignores the positions, as xerial's sqlite-jdbc does. */
    @Override
    public PreparedStatement prepareStatement(String sql, int[] keyColumns) throws SQLException {
        return prepareStatement(sql, Statement.RETURN_GENERATED_KEYS);
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int type, int concurrency) throws SQLException {
        checkResultSetOptions(type, concurrency);
        return prepareStatement(sql);
    }

    @Override
    public PreparedStatement prepareStatement(String sql, int type, int concurrency, int holdability)
            throws SQLException {
        return prepareStatement(sql, type, concurrency);
    }

    /** Returns the text unchanged, because the driver does not translate JDBC's escape syntax. */
    @Override
    public String nativeSQL(String sql) {
        return sql;
    }

    @Override
    public Blob createBlob() {
        return new MemoryBlob(new byte[0]);
    }

    @Override
    public Clob createClob() {
        return createNClob();
    }

    @Override
    public NClob createNClob() {
        return new MemoryClob("");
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

    /** Has no effect, because SQLite has no user-defined types. */
    @Override
    public void setTypeMap(Map<String, Class<?>> map) {}

    @Override
    public Map<String, Class<?>> getTypeMap() {
        return new HashMap<>();
    }

    private static void checkResultSetOptions(int type, int concurrency) throws SQLException {
        if (type != ResultSet.TYPE_FORWARD_ONLY || concurrency != ResultSet.CONCUR_READ_ONLY) {
            throw SqlState.unsupported("a scrollable or updatable result set");
        }
    }

    private PreparedStatement prepare(String sql, String returning) throws SQLException {
        handle.checkOpen();
        return new QuorlitePreparedStatement(this, handle, GeneratedKeys.parseWithReturning(sql, returning));
    }

    private TransactionMode selectMode() {
        if (isAutoCommit) {
            return null;
        }
        return isReadOnly
                ? TransactionMode.READONLY
                : handle.connector.settings().transactionMode();
    }

    private void runOnSavepoint(String verb, Savepoint savepoint) throws SQLException {
        checkNotAutoCommit("use a savepoint");
        if (!(savepoint instanceof QuorliteSavepoint own) || own.owner() != handle) {
            throw SqlState.MISUSE.exception("the savepoint does not belong to this connection");
        }
        BoundStatement statement = BoundStatement.of(verb + " " + own.sqlName());
        handle.run((session, cancellation) -> {
            // The statement would otherwise begin a transaction, and keep its lock after it has failed.
            if (statement.kind() != StatementKind.SAVEPOINT && !session.isInTransaction()) {
                throw SqlState.INVALID_TRANSACTION_STATE.exception("the savepoint's transaction has ended");
            }
            session.execute(statement, cancellation);
        });
    }

    private void checkNotAutoCommit(String action) throws SQLException {
        if (getAutoCommit()) {
            throw SqlState.INVALID_TRANSACTION_STATE.exception("cannot " + action + " in autocommit mode");
        }
    }
}
