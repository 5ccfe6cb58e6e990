package quorlite.jdbc.cluster;

import java.net.InetAddress;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import quorlite.jdbc.http.HttpSettings;
import quorlite.jdbc.http.Message;

/** Requests /readyz on new connections. Requests that wait for the same node share one check. */
final class HealthChecks {
    /** The time without progress before a check starts, and the time between two checks. */
    static final Duration INTERVAL = Duration.ofMillis(500);

    enum Health {
        HEALTHY,
        /** The node is running, but it is starting, stopping or has no leader. */
        NOT_READY,
        DOWN
    }

    private final HttpSettings settings;
    private final Map<Probe, CompletableFuture<Health>> recentChecks = new ConcurrentHashMap<>();

    HealthChecks(HttpSettings settings) {
        this.settings = settings;
    }

    /** Joins or starts a check, without waiting for its result. */
    CompletableFuture<Health> check(Target target, InetAddress peer) {
        var check = new Probe(target.node().address, peer, target.timeout());
        var result = new CompletableFuture<Health>();
        CompletableFuture<Health> earlier = recentChecks.putIfAbsent(check, result);
        if (earlier != null) {
            return earlier;
        }
        Background.run(() -> {
            try {
                Health health = requestReadiness(check, target.node());
                result.complete(health);
                if (health != Health.DOWN) {
                    // Share the result, so that the rate of checks does not depend on the number of requests.
                    Background.sleep(INTERVAL);
                }
            } finally {
                recentChecks.remove(check);
            }
        });
        return result;
    }

    private Health requestReadiness(Probe check, Node node) {
        Message request = Message.get("/readyz");
        // Any response shows that the node is running, even status 401.
        return check.send(settings, node.isTrusted() ? request : request.anonymous())
                .map(response -> response.status() >= 500 ? Health.NOT_READY : Health.HEALTHY)
                .orElse(Health.DOWN);
    }
}
