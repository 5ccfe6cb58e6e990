package quorlite.tests.support;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/** Waits for conditions. */
public final class Wait {
    /** Is reached only if a test fails. */
    public static final Duration TIMEOUT = Duration.ofMinutes(2);

    private Wait() {}

    public static void until(String description, Callable<Boolean> condition) throws Exception {
        long deadlineNs = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.call()) {
            assertTrue(System.nanoTime() - deadlineNs < 0, "timed out waiting for this condition: " + description);
            Thread.sleep(20);
        }
    }

    /** Runs a task in a new thread. */
    public static <T> Future<T> inBackground(Callable<T> task) {
        var future = new FutureTask<>(task);
        var thread = new Thread(future);
        thread.setDaemon(true);
        thread.start();
        return future;
    }
}
