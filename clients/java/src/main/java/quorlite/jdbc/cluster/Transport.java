package quorlite.jdbc.cluster;

import java.io.IOException;
import quorlite.jdbc.http.ConnectionPool;
import quorlite.jdbc.http.HttpSettings;
import quorlite.jdbc.http.Message;

/** Sends one message to one node, exactly once. It is thread-safe. */
final class Transport {
    private final HttpSettings settings;
    private final NodeSet nodes;
    private final HealthChecks healthChecks;
    private final ConnectionPool pool = new ConnectionPool();
    private final Watchdog watchdog = new Watchdog();

    Transport(HttpSettings settings, NodeSet nodes) {
        this.settings = settings;
        this.nodes = nodes;
        this.healthChecks = new HealthChecks(settings);
    }

    /** Sends a check or a discovery request. Its failure does not count as an attempt of any request. */
    Response probe(Target target, Message message) throws AttemptException {
        return roundTrip(target, message, null);
    }

    /** Sends a message. If the response has results and {@code reader} is not null, the reader receives the body. */
    Response roundTrip(Target target, Message message, Request.BodyReader reader) throws AttemptException {
        var exchange = new Exchange(target, pool, healthChecks, watchdog);
        boolean isStreamed = false;
        try {
            var start = new Response(exchange.send(settings, message), new byte[0]);
            target.node().recordResponse();
            target.node().receipts.record(message, start);
            if (reader == null || !start.hasResults()) {
                return new Response(start.head(), exchange.readAllBytes());
            }
            reader.read(exchange);
            isStreamed = true;
            return start;
        } catch (IOException e) {
            throw handleFailure(target, exchange, e);
        } finally {
            if (!isStreamed) {
                exchange.close();
            }
        }
    }

    boolean hasIdleConnection(Node node) {
        return pool.hasConnection(node.address);
    }

    void close() {
        pool.close();
    }

    private AttemptException handleFailure(Target target, Exchange exchange, IOException error) {
        AttemptException failure = exchange.classify(error);
        if (target.cancellation().isCanceled()) {
            // Without this check, an application whose timeouts are shorter than a health check would never leave a
            // frozen node, because each of its requests would be canceled before the failure is detected.
            exchange.checkHealth().thenAccept(health -> {
                if (health == HealthChecks.Health.NOT_READY) {
                    nodes.failOverExceptLocalReads(target.node());
                } else if (health == HealthChecks.Health.DOWN) {
                    nodes.failOverFrom(target.node());
                }
            });
        } else if (failure.step.mayHaveRun()) {
            // Idle connections to the same machine are probably broken too, and each would count as a node failure.
            pool.closeIdleConnections();
        }
        return failure;
    }
}
