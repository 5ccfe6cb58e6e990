package quorlite.jdbc.cluster;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import quorlite.jdbc.http.Address;
import quorlite.jdbc.http.Message;
import quorlite.jdbc.json.Json;

/** Finds the voters that are not listed, the leader, and listed nodes that have recovered. It is thread-safe. */
final class Discovery {
    /** Needs no permission. Its response contains a log index and the cluster ID, and identifies a leader. */
    static final Message VERSION_REQUEST = new Message("/version", Map.of("X-Quorlite-Attempt", "first"), null);

    private static final long INTERVAL_NS = TimeUnit.SECONDS.toNanos(10);

    private final ClusterSettings settings;
    private final NodeSet nodes;
    private final Transport transport;
    private final AtomicLong nextRefreshAtNs = new AtomicLong(System.nanoTime());

    Discovery(ClusterSettings settings, NodeSet nodes, Transport transport) {
        this.settings = settings;
        this.nodes = nodes;
        this.transport = transport;
    }

    /** Refreshes the voters if that is due, and waits for the result. */
    void refreshNow(Cancellation cancellation) {
        if (claimRefresh()) {
            refreshVoters(cancellation);
        }
    }

    /** Starts the checks that are due before a request. No request waits for them. */
    void refreshInBackground() {
        nodes.claimFailback().forEach(node -> Background.run(() -> failBackIfHealthy(node)));
        if (claimRefresh()) {
            Background.run(() -> refreshVoters(Cancellation.never()));
        }
        if (settings.allowsDiscovery()) {
            nodes.claimLeaderSearch().forEach(node -> Background.run(() -> followIfLeader(node)));
        }
    }

    /** Records whether a node is the leader, given its response to a request with the header X-Quorlite-Attempt. */
    void recordRole(Node node, Response response) {
        if (settings.allowsDiscovery() && isLeader(node, response)) {
            nodes.recordLeader(node);
        } else {
            nodes.stopFollowing(node);
        }
    }

    /**
     * Fails unless the node is listed, or belongs to the same cluster as the listed nodes. An advertised address such
     * as localhost:4001 can lead to a different cluster from the client's machine, so it receives no SQL and no
     * credentials before this check.
     */
    void admit(Target target) throws AttemptException {
        Node node = target.node();
        // If the node has closed its connections, another program may have taken its address since the last check.
        if (node.isListed || node.isVerified && node.hasRespondedRecently() && transport.hasIdleConnection(node)) {
            return;
        }
        nodes.revoke(node);
        try {
            String clusterId = requestClusterId(target);
            if (!nodes.verify(node, clusterId)) {
                String problem = clusterId.isEmpty() ? "did not report a cluster ID" : "belongs to another cluster";
                throw AttemptException.notSent(node, "the discovered node " + problem);
            }
        } catch (AttemptException e) {
            if (e.isTimeout()) {
                nodes.skip(node);
            }
            throw e;
        }
    }

    private boolean claimRefresh() {
        long due = nextRefreshAtNs.get();
        long now = System.nanoTime();
        return settings.allowsDiscovery() && now - due >= 0 && nextRefreshAtNs.compareAndSet(due, now + INTERVAL_NS);
    }

    /**
     * A leader reports its own advertised URL. That is trusted only if the request was sent to the same address, which
     * rules out a gateway that may select another node for the next request.
     */
    private boolean isLeader(Node node, Response response) {
        return parseAdvertisedUrl(response.header("x-quorlite-leader")).equals(Optional.of(node.address));
    }

    private void followIfLeader(Node node) {
        Optional<Response> response = Probe.of(node).send(settings.http(), versionRequestFor(node));
        if (response.isEmpty() || !isLeader(node, response.get())) {
            return;
        }
        try {
            admit(new Target(node, Retrier.NODE_TIMEOUT_FIRST, Cancellation.never()));
            nodes.recordLeader(node);
        } catch (AttemptException e) {
            // Following the leader is only an optimization, and a later request starts another search.
        }
    }

    private void failBackIfHealthy(Node listed) {
        // Only a node's response counts. Another server at that address would reject all requests.
        Probe.of(listed)
                .send(settings.http(), Message.get("/readyz"))
                .filter(response -> response.isFromNode() && response.status() < 500)
                .ifPresent(response -> nodes.failBackTo(listed));
    }

    private void refreshVoters(Cancellation cancellation) {
        var target = new Target(nodes.choose(Route.LEADER).node, Retrier.NODE_TIMEOUT_FIRST, cancellation);
        try {
            admit(target);
            if (target.node().isListed) {
                nodes.setClusterId(requestClusterId(target));
            }
            nodes.setVoters(requestVoters(target));
        } catch (AttemptException e) {
            // Keep the known nodes. The user may not have the permission `status`.
        }
    }

    /** Returns "" if the node is starting, or is not a Quorlite node. */
    private String requestClusterId(Target target) throws AttemptException {
        return transport.probe(target, versionRequestFor(target.node())).header("x-quorlite-cluster-id");
    }

    /** A gateway at a listed address may require the credentials. */
    private static Message versionRequestFor(Node node) {
        return node.isListed ? VERSION_REQUEST : VERSION_REQUEST.anonymous();
    }

    private Map<String, Optional<Address>> requestVoters(Target target) throws AttemptException {
        List<Map<String, String>> members = requestMembers(target);
        var voters = new LinkedHashMap<String, Optional<Address>>();
        for (Map<String, String> member : members) {
            // The only node of a single-node cluster is already known.
            if (members.size() > 1 && "true".equals(member.get("voter"))) {
                voters.put(member.get("id"), parseAdvertisedUrl(member.getOrDefault("api_addr", "")));
            }
        }
        return voters;
    }

    private List<Map<String, String>> requestMembers(Target target) throws AttemptException {
        String path = "/nodes?ver=2&nonvoters&timeout=2s";
        Response response = transport.probe(target, Message.get(path));
        String problem = "unexpected response to " + path + ": ";
        if (response.status() != 200) {
            throw AttemptException.notSent(target.node(), problem + response.describe());
        }
        try (JsonParser parser = Json.parse(response.body())) {
            var members = new ArrayList<Map<String, String>>();
            Json.readFields(parser, name -> {
                if (name.equals("nodes")) {
                    Json.readElements(parser, () -> members.add(Json.readScalars(parser)));
                }
            });
            return members;
        } catch (IOException e) {
            throw AttemptException.notSent(target.node(), problem + e.getMessage());
        }
    }

    /** Ignores other schemes, so that nothing is sent in plaintext if TLS is configured. */
    private Optional<Address> parseAdvertisedUrl(String url) {
        String scheme = settings.http().scheme();
        String prefix = scheme + "://";
        return url.startsWith(prefix) ? Address.parse(scheme, url.substring(prefix.length())) : Optional.empty();
    }
}
