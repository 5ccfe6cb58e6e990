package quorlite.jdbc.cluster;

import java.io.IOException;
import java.time.Duration;
import java.util.Objects;

/** The failure of one attempt on one node. */
final class AttemptException extends Exception {
    /** What has timed out. */
    enum Timeout {
        NONE,
        CONNECT,
        HEALTH_CHECK,
        RECEIPT
    }

    final Node node;
    final Step step;
    final Timeout timeout;
    /** The status of the response that has failed the attempt, or 0. */
    final int status;

    private AttemptException(Node node, Step step, String reason, Timeout timeout, int status) {
        super(node.address + ": " + reason, null, false, false);
        this.node = node;
        this.step = step;
        this.timeout = timeout;
        this.status = status;
    }

    /** The request was not sent, because connecting or a preceding check has failed. */
    static AttemptException notSent(Node node, String reason) {
        return new AttemptException(node, Step.RETRY, reason, Timeout.NONE, 0);
    }

    static AttemptException connectTimeout(Node node, Duration timeout) {
        return new AttemptException(
                node, Step.RETRY, "could not connect within " + timeout.toMillis() + " ms", Timeout.CONNECT, 0);
    }

    static AttemptException unresponsive(Node node) {
        return new AttemptException(
                node, Step.RESEND, "the node did not respond to a health check", Timeout.HEALTH_CHECK, 0);
    }

    static AttemptException withoutReceipt(Node node) {
        return new AttemptException(
                node, Step.RESEND, "the node did not confirm the receipt of the request", Timeout.RECEIPT, 0);
    }

    static AttemptException connectionLost(Node node, IOException cause) {
        return new AttemptException(
                node, Step.CONNECTION_LOST, "lost the connection: " + describe(cause), Timeout.NONE, 0);
    }

    static AttemptException withoutResults(Node node, Response response) {
        return new AttemptException(node, response.step(), response.describe(), Timeout.NONE, response.status());
    }

    /** Returns whether the node itself has requested another attempt, which shows that it is running. */
    boolean isFromNode() {
        // The response of a gateway is either final, or counts as a lost connection.
        return status != 0 && !step.isFinal() && step != Step.CONNECTION_LOST;
    }

    boolean isTimeout() {
        return timeout != Timeout.NONE;
    }

    static String describe(IOException error) {
        return Objects.requireNonNullElse(error.getMessage(), error.getClass().getSimpleName());
    }
}
