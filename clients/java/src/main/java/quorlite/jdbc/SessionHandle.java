package quorlite.jdbc;

import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.errors.SqlState;
import quorlite.jdbc.session.BoundStatement;
import quorlite.jdbc.session.Connector;
import quorlite.jdbc.session.Session;

/** Lets the threads that use a connection access its session one at a time, until the connection is closed. */
final class SessionHandle {
    interface Task<T> {
        T run(Session session, Cancellation cancellation) throws SQLException;
    }

    interface Action {
        void run(Session session, Cancellation cancellation) throws SQLException;
    }

    final Connector connector;
    /** Limits each call that waits for the cluster. Zero means that there is no limit. */
    volatile Duration networkTimeout = Duration.ZERO;

    private final Session session;
    /** Serializes the use of the session. It is held during I/O. */
    private final ReentrantLock lock = new ReentrantLock();

    private final AtomicBoolean isClosed = new AtomicBoolean();
    private volatile Cancellation latest = Cancellation.never();
    private volatile boolean isAborted;

    SessionHandle(Connector connector, Session session) {
        this.connector = connector;
        this.session = session;
    }

    /** Returns a cancellation for the shorter of a timeout and the network timeout. Zero means no limit. */
    Cancellation newCancellation(Duration timeout) {
        Duration limit = networkTimeout;
        return Cancellation.after(
                timeout.isZero() || !limit.isZero() && limit.compareTo(timeout) < 0 ? limit : timeout);
    }

    <T> T call(Cancellation cancellation, Task<T> task) throws SQLException {
        lock.lock();
        try {
            checkOpen();
            latest = cancellation;
            return task.run(session, cancellation);
        } finally {
            isAborted = session.isAborted();
            lock.unlock();
        }
    }

    void run(Action action) throws SQLException {
        call(newCancellation(Duration.ZERO), (_, cancellation) -> {
            action.run(session, cancellation);
            return null;
        });
    }

    /** Runs a query that begins no transaction, but sees the changes of an open transaction. */
    List<Object[]> query(String sql, Object... arguments) throws SQLException {
        BoundStatement query = BoundStatement.of(sql, arguments);
        return call(newCancellation(Duration.ZERO), (_, cancellation) -> session.queryAll(query, cancellation));
    }

    /** Returns whether every statement fails until the application rolls back. */
    boolean isAborted() {
        return isAborted;
    }

    boolean isClosed() {
        return isClosed.get();
    }

    void checkOpen() throws SQLException {
        if (isClosed()) {
            throw SqlState.CONNECTION_CLOSED.exception("the connection is closed");
        }
    }

    /** Waits for any running statement, and rolls back. */
    void close() {
        if (isClosed.compareAndSet(false, true)) {
            releaseSession();
        }
    }

    /** Cancels any running statement, and rolls back without waiting. */
    void abort(Executor executor) {
        if (isClosed.compareAndSet(false, true)) {
            latest.cancel();
            executor.execute(this::releaseSession);
        }
    }

    private void releaseSession() {
        lock.lock();
        try {
            session.close(newCancellation(Duration.ZERO));
        } finally {
            lock.unlock();
            connector.release();
        }
    }
}
