package quorlite.jdbc.cluster;

import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Runs tasks for which no caller waits. The threads end when they are idle, and never keep the JVM running. */
public final class Background {
    private static final Executor THREADS = new ThreadPoolExecutor(
            0, Integer.MAX_VALUE, 5, TimeUnit.SECONDS, new SynchronousQueue<>(), Background::newThread);

    private Background() {}

    /** Starts a task immediately. */
    public static void run(Runnable task) {
        THREADS.execute(task);
    }

    /** Pauses a background task. */
    static void sleep(Duration duration) {
        Cancellation.never().sleep(duration);
    }

    private static Thread newThread(Runnable worker) {
        var thread = new Thread(null, worker, "quorlite-jdbc", 0, false);
        thread.setDaemon(true);
        return thread;
    }
}
