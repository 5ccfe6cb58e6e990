package quorlite.jdbc.cluster;

import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** The timers of one request. The retry timeout starts at the first failure. */
final class Retrier {
    /**
     * The first timeout for connecting and for health checks. It doubles each time that it expires for the same request
     * and node, so a slow network delays a request but cannot make it fail forever.
     */
    static final Duration NODE_TIMEOUT_FIRST = Duration.ofSeconds(3);

    /** Lets a healthy node pass its health checks even if little of the retry timeout is left. */
    private static final long NODE_TIMEOUT_MIN_MS = 1000;

    private static final long BACKOFF_MIN_MS = 5;
    private static final long BACKOFF_MAX_MS = 200;

    /**
     * Gives the other nodes time to notice that the leader has crashed. Until then, they would forward the resend to
     * the crashed leader, and one crash would count twice.
     */
    private static final long NODE_FAILURE_BACKOFF_MS = 100;

    private final Duration timeout;
    private final Map<Node, Long> nodeTimeoutsMs = new HashMap<>();
    private final Map<Node, String> lastFailures = new LinkedHashMap<>();
    private long backoffMs = BACKOFF_MIN_MS;
    /** Null before the first backoff. */
    private Long deadlineNs;

    Retrier(Duration timeout) {
        this.timeout = timeout;
    }

    /** Returns the timeout for connecting to a node, and for its health checks. */
    Duration nodeTimeout(Node node) {
        long timeoutMs = nodeTimeoutsMs.getOrDefault(node, NODE_TIMEOUT_FIRST.toMillis());
        if (deadlineNs != null) {
            timeoutMs = Math.min(timeoutMs, Math.max(remainingMs(), NODE_TIMEOUT_MIN_MS));
        }
        return Duration.ofMillis(timeoutMs);
    }

    void recordFailure(AttemptException failure) {
        lastFailures.put(failure.node, failure.getMessage());
        if (failure.isTimeout()) {
            nodeTimeoutsMs.put(failure.node, 2 * nodeTimeout(failure.node).toMillis());
        }
    }

    String describeFailures() {
        return String.join("; ", lastFailures.values());
    }

    /** Sleeps before the next attempt. Returns false if the retry timeout does not allow another attempt. */
    boolean backOff(Step step, Cancellation cancellation) throws RequestException {
        if (deadlineNs == null) {
            deadlineNs = System.nanoTime() + timeout.toNanos();
        }
        long delayMs = ThreadLocalRandom.current().nextLong(backoffMs / 2, backoffMs);
        if (step.isNodeFailure()) {
            delayMs = Math.max(delayMs, NODE_FAILURE_BACKOFF_MS);
        }
        backoffMs = Math.min(2 * backoffMs, BACKOFF_MAX_MS);
        if (delayMs >= remainingMs()) {
            return false;
        }
        if (!cancellation.sleep(Duration.ofMillis(delayMs))) {
            throw RequestException.canceled();
        }
        return true;
    }

    private long remainingMs() {
        return TimeUnit.NANOSECONDS.toMillis(deadlineNs - System.nanoTime());
    }
}
