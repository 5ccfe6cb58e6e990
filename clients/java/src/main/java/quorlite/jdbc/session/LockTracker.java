package quorlite.jdbc.session;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import quorlite.jdbc.http.Address;
import quorlite.jdbc.sqltext.StatementKind;
import quorlite.jdbc.sqltext.TransactionMode;

/**
 * Warns when a thread is about to wait for the write lock that another of its own connections holds.
 *
 * <p>Hibernate does that to allocate IDs from a table, and Spring for REQUIRES_NEW. The server resolves the deadlock
 * after its idle timeout, so the application would only appear to be slow.
 */
final class LockTracker {
    private static final System.Logger LOGGER = System.getLogger("quorlite.jdbc");
    private static final String WARNING = "this thread is waiting for the write lock, which it holds on another "
            + "connection; it will wait until the first transaction loses the lock, after 5 seconds by default, and "
            + "that transaction may then fail; the usual causes are @GeneratedValue without "
            + "strategy = GenerationType.IDENTITY, and Propagation.REQUIRES_NEW";

    /** The sessions that hold the lock of any cluster, and the threads that have last used them. */
    private static final Map<LockTracker, Thread> HOLDERS = new ConcurrentHashMap<>();

    private final List<Address> addresses;
    /** Null outside a transaction. */
    private TransactionMode mode;

    private boolean hasWritten;

    LockTracker(List<Address> addresses) {
        this.addresses = addresses;
    }

    void beforeCall(Call call) {
        if (mode == null) {
            mode = call.beginMode();
        }
        hasWritten |= call.kind().isWrite();
        boolean commitsWrites = hasWritten && (mode == null || call.kind() == StatementKind.COMMIT);
        boolean needsLock = holdsLockWhenOpen() || commitsWrites;
        if (needsLock
                && !HOLDERS.containsKey(this)
                && HOLDERS.entrySet().stream().anyMatch(this::blocksThisThread)) {
            LOGGER.log(System.Logger.Level.WARNING, WARNING);
        }
    }

    void afterCall(HranaStream.State state) {
        if (state != HranaStream.State.OPEN) {
            mode = null;
            hasWritten = false;
            HOLDERS.remove(this);
        } else if (holdsLockWhenOpen()) {
            HOLDERS.put(this, Thread.currentThread());
        }
    }

    private boolean holdsLockWhenOpen() {
        return mode == TransactionMode.IMMEDIATE || mode == TransactionMode.DEFERRED && hasWritten;
    }

    private boolean blocksThisThread(Map.Entry<LockTracker, Thread> holder) {
        return holder.getValue() == Thread.currentThread()
                && !Collections.disjoint(addresses, holder.getKey().addresses);
    }
}
