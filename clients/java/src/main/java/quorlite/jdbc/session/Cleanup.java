package quorlite.jdbc.session;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import quorlite.jdbc.cluster.Background;
import quorlite.jdbc.cluster.Cancellation;
import quorlite.jdbc.cluster.ClusterClient;
import quorlite.jdbc.cluster.Request;
import quorlite.jdbc.cluster.RequestException;
import quorlite.jdbc.cluster.Route;
import quorlite.jdbc.hrana.PipelineResponse;
import quorlite.jdbc.hrana.PipelineResponse.TransactionState;
import quorlite.jdbc.hrana.Requests;

/** Ends transactions that the application has abandoned. If that fails, the server ends them after its timeouts. */
final class Cleanup {
    private static final Duration RETRY_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration BACKGROUND_TIMEOUT = Duration.ofSeconds(10);
    private static final List<byte[]> ROLLBACK = List.of(Requests.statement("ROLLBACK"));

    private Cleanup() {}

    /** Sends ROLLBACK. Returns the next baton, if a session can continue from it. */
    static Optional<String> rollBack(ClusterClient client, Route route, String baton, Cancellation cancellation) {
        var request = Request.nonCommitting(Requests.PIPELINE_PATH, Requests.pipeline(baton, ROLLBACK), route);
        return send(client, request, ROLLBACK.size(), cancellation)
                .filter(response -> response.state() == TransactionState.AUTOCOMMIT)
                .map(PipelineResponse::baton);
    }

    static void rollBackInBackground(ClusterClient client, Route route, String baton) {
        Background.run(() -> rollBack(client, route, baton, Cancellation.after(BACKGROUND_TIMEOUT)));
    }

    /**
     * Cleans up after a request outside a transaction that has received no response.
     *
     * <p>The request may have begun a transaction whose baton is unknown. A resend aborts that transaction. It also
     * prevents a write that has not been applied yet from being applied later.
     */
    static void resolveInBackground(ClusterClient client, Request request, int stepCount) {
        request.addNodeFailures(Request.NODE_FAILURES_MAX);
        Background.run(() -> {
            Cancellation cancellation = Cancellation.after(BACKGROUND_TIMEOUT);
            send(client, request, stepCount, cancellation)
                    .filter(response -> response.state() != TransactionState.AUTOCOMMIT)
                    .ifPresent(response -> rollBack(client, request.route(), response.baton(), cancellation));
        });
    }

    private static Optional<PipelineResponse> send(
            ClusterClient client, Request request, int stepCount, Cancellation cancellation) {
        try {
            return Optional.of(PipelineResponse.decode(client.send(request, RETRY_TIMEOUT, cancellation), stepCount));
        } catch (RequestException | IOException e) {
            return Optional.empty();
        }
    }
}
