package quorlite.jdbc.cluster;

import java.io.IOException;
import java.io.InputStream;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import quorlite.jdbc.http.Message;

/** A POST request, and the history of its attempts. */
public final class Request {
    /** After this many node failures, a request is not executed again, because it may be what crashes the nodes. */
    public static final int NODE_FAILURES_MAX = 2;

    /** Receives the body of a successful response while it arrives. */
    public interface BodyReader {
        /**
         * Reads the start of the body, and must close it eventually. After this method has returned, nothing is resent.
         *
         * @throws IOException to resend the request, as after a lost connection
         */
        void read(InputStream body) throws IOException;
    }

    final BodyReader reader;
    /** Whether the request can change the database permanently. */
    final boolean mayCommit;

    Route route;
    boolean hasMetGatewayError;
    /** The receipt is timed only once, so that a gateway that delays it cannot interrupt every attempt. */
    boolean hasMissedReceipt;

    private final String path;
    private final byte[] body;
    private final String key = UUID.randomUUID().toString();
    /** A log index from before any attempt that may have run. The cluster uses it to detect an expired key. */
    private String keySince;

    private int attempts;
    private int nodeFailures;
    private boolean mayHaveRun;

    private Request(String path, byte[] body, Route route, boolean mayCommit, BodyReader reader) {
        this.path = path;
        this.body = body;
        this.route = route;
        this.mayCommit = mayCommit;
        this.reader = reader;
    }

    /** Returns a request that can change the database permanently. */
    public static Request committing(String path, byte[] body, Route route) {
        return new Request(path, body, route, true, null);
    }

    /** Returns a request that cannot commit, such as a statement inside a transaction. */
    public static Request nonCommitting(String path, byte[] body, Route route) {
        return new Request(path, body, route, false, null);
    }

    /** Returns a query whose response is passed to {@code reader}. */
    public static Request streaming(String path, byte[] body, Route route, BodyReader reader) {
        return new Request(path, body, route, false, reader);
    }

    /** Returns a route to the node of the last attempt. */
    public Route route() {
        return route;
    }

    /** Returns whether any attempt may have had an effect. */
    public boolean mayHaveRun() {
        return mayHaveRun;
    }

    /** Returns the number of nodes that have failed while they were handling the request. */
    public int nodeFailures() {
        return nodeFailures;
    }

    /**
     * Counts further node failures. At {@link #NODE_FAILURES_MAX}, a resend only determines the outcome of the earlier
     * attempts, and prevents them from committing later.
     */
    public void addNodeFailures(int count) {
        nodeFailures += count;
    }

    Message startAttempt(String recentIndex) {
        String mark = nodeFailures >= NODE_FAILURES_MAX ? "resolve" : "resend";
        if (!mayHaveRun) {
            mark = "first";
            keySince = recentIndex;
        }
        // With Idempotency-Key, the server would continue a write after it is canceled.
        var headers = new HashMap<>(Map.of(
                "X-Quorlite-Proxy-Key", key,
                "X-Quorlite-Key-Since", keySince,
                "X-Quorlite-Attempt", mark,
                "X-Quorlite-Attempt-Number", Integer.toString(attempts++)));
        if (!hasMissedReceipt && route.node.receipts.areAccepted()) {
            headers.put("Expect", "100-continue");
        }
        return new Message(path, headers, body);
    }

    void recordStep(Step step) {
        mayHaveRun |= step.mayHaveRun();
        if (step.isNodeFailure()) {
            nodeFailures++;
        }
    }

    void recordResponse(Response response) {
        recordStep(response.step());
        hasMetGatewayError |= !response.isFromNode();
        if (response.step() == Step.DONE) {
            mayHaveRun = response.hasResults();
        }
    }
}
