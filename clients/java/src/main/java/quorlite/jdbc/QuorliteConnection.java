package quorlite.jdbc;

import java.sql.DatabaseMetaData;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.BoundStatement;
import quorlite.jdbc.session.Session;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;

/**
 * A connection, and the control of its transactions.
 *
 * <p>A transaction begins with its first statement, so an idle connection holds no lock even without autocommit. By
 * default it begins with BEGIN IMMEDIATE. Hibernate omits FOR UPDATE on SQLite, so only that lock makes a
 * read-modify-write cycle wait for other transactions.
 */
final class QuorliteConnection extends StatementFactory {
    // These fields change only while the thread has access to the session.
    private volatile boolean isAutoCommit = true;
    private volatile boolean isReadOnly;

    private final AtomicInteger lastSavepointId = new AtomicInteger();

    QuorliteConnection(SessionHandle handle) {
        super(handle);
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

    /** Selects BEGIN READONLY. It has no effect in autocommit mode. */
    @Override
    public void setReadOnly(boolean readOnly) throws SQLException {
        handle.run((session, cancellation) -> {
            if (readOnly != isReadOnly && session.isInTransaction()) {
                throw SqlState.INVALID_TRANSACTION_STATE.exception(
                        "cannot change the read-only mode during a transaction; commit or roll back first");
            }
            isReadOnly = readOnly;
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
