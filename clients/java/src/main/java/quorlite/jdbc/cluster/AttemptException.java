package quorlite.jdbc.cluster;

import java.io.IOException;
import java.time.Duration;
import java.util.Objects;

/** The failure of one attempt on one node. */
final class AttemptException extends Exception {
    final Node node;
    final Step step;
    /** Whether connecting or a health check has timed out. */
    final boolean isTimeout;
    /** The status of the response that has failed the attempt, or 0. */
    final int status;

    private AttemptException(Node node, Step step, String reason, boolean isTimeout, int status) {
        super(node.address + ": " + reason, null, false, false);
        this.node = node;
        this.step = step;
        this.isTimeout = isTimeout;
        this.status = status;
    }

    /** The request was not sent, because connecting or a preceding check has failed. */
    static AttemptException notSent(Node node, String reason) {
        return new AttemptException(node, Step.RETRY, reason, false, 0);
    }

    static AttemptException connectTimeout(Node node, Duration timeout) {
        return new AttemptException(
                node, Step.RETRY, "could not connect within " + timeout.toMillis() + " ms", true, 0);
    }

    static AttemptException unresponsive(Node node) {
        return new AttemptException(node, Step.RESEND, "the node did not respond to a health check", true, 0);
    }

    static AttemptException connectionLost(Node node, IOException cause) {
        return new AttemptException(node, Step.CONNECTION_LOST, "lost the connection: " + describe(cause), false, 0);
    }

    static AttemptException withoutResults(Node node, Response response) {
        return new AttemptException(node, response.step(), response.describe(), false, response.status());
    }

    static String describe(IOException error) {
        return Objects.requireNonNullElse(error.getMessage(), error.getClass().getSimpleName());
    }
}
