package quorlite.jdbc.cluster;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Periodically inspects the exchanges that are in progress, because a thread in blocking I/O can do nothing else.
 *
 * <p>A timer for each request would wake another thread for each request. Here, a fast request only adds itself to a
 * set and removes itself again. The watchdog's task ends when it finds the set empty.
 */
final class Watchdog {
    /** The delay until a cancellation or a timeout takes effect. */
    private static final Duration TICK = Duration.ofMillis(25);

    /** Something that the watchdog inspects. */
    interface Watched {
        /** Is called by one thread at a time, and must not block. */
        void inspect();
    }

    private final Set<Watched> watched = ConcurrentHashMap.newKeySet();
    private final AtomicBoolean isRunning = new AtomicBoolean();

    void add(Watched item) {
        watched.add(item);
        if (isRunning.compareAndSet(false, true)) {
            Background.run(this::run);
        }
    }

    void remove(Watched item) {
        watched.remove(item);
    }

    private void run() {
        // The flag is cleared before the set is checked, so either this task or a new task handles each new item.
        do {
            try {
                Background.sleep(TICK);
                watched.forEach(Watched::inspect);
            } finally {
                isRunning.set(false);
            }
        } while (!watched.isEmpty() && isRunning.compareAndSet(false, true));
    }
}
