package quorlite.jdbc.cluster;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Stops an operation after a timeout, on request of another thread, or when the operation's thread is interrupted.
 *
 * <p>This class only holds the state. The {@link Watchdog} polls it, and closes the operation's socket.
 */
public final class Cancellation {
    /** Why an operation has stopped. */
    public enum Reason {
        CANCELED,
        INTERRUPTED,
        TIMED_OUT
    }

    private final Duration timeout;
    private final AtomicReference<Reason> reason = new AtomicReference<>();
    /** A value of {@link System#nanoTime}, or null while the timer is stopped. */
    private volatile Long deadlineNs;

    private Cancellation(Duration timeout) {
        this.timeout = timeout;
    }

    /** Returns a cancellation without a timeout. */
    public static Cancellation never() {
        return new Cancellation(Duration.ZERO);
    }

    /** Returns a cancellation whose timer is running. As in JDBC, zero means that there is no timeout. */
    public static Cancellation after(Duration timeout) {
        var cancellation = new Cancellation(timeout);
        cancellation.restartTimer();
        return cancellation;
    }

    /** Starts the whole timeout again, e.g. for the next row of a result. */
    public void restartTimer() {
        if (!timeout.isZero()) {
            deadlineNs = System.nanoTime() + timeout.toNanos();
        }
    }

    /** Suspends the timeout while the application is not waiting for the driver. */
    public void stopTimer() {
        deadlineNs = null;
    }

    /** Stops the operation. Any thread can call this method. */
    public void cancel() {
        reason.compareAndSet(null, Reason.CANCELED);
    }

    /** Returns why the operation must stop, or null. Only the operation's own thread can call this method. */
    public Reason reason() {
        if (Thread.currentThread().isInterrupted()) {
            reason.compareAndSet(null, Reason.INTERRUPTED);
        }
        return isTriggered() ? reason.get() : null;
    }

    /** Returns whether the operation must stop. Only the operation's own thread can call this method. */
    public boolean isCanceled() {
        return reason() != null;
    }

    /** Is like {@link #isCanceled}, but for other threads. An interrupt closes the socket without their help. */
    boolean isTriggered() {
        Long deadline = deadlineNs;
        if (deadline != null && System.nanoTime() - deadline >= 0) {
            reason.compareAndSet(null, Reason.TIMED_OUT);
        }
        return reason.get() != null;
    }

    /** Sleeps for a short time, and returns whether the operation can continue. */
    boolean sleep(Duration duration) {
        try {
            TimeUnit.NANOSECONDS.sleep(duration.toNanos());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return !isCanceled();
    }
}
