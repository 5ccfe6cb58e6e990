package quorlite.jdbc.cluster;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import quorlite.jdbc.http.Address;

/**
 * Contains the listed nodes and the discovered voters, and selects the node for each request.
 *
 * <p>Any node accepts any request, but a follower forwards most requests to the leader, which costs a further round
 * trip. New work therefore goes to the leader if its address is known.
 */
final class NodeSet {
    /** How long a discovered node is excluded from failover if there seems to be no route to it. */
    private static final long SKIP_NS = TimeUnit.SECONDS.toNanos(10);

    private static final long FAILBACK_INTERVAL_NS = TimeUnit.SECONDS.toNanos(1);

    // The time between two searches for the leader doubles, because the leader may never be reachable from here.
    private static final long SEARCH_INTERVAL_MIN_NS = TimeUnit.SECONDS.toNanos(1);
    private static final long SEARCH_INTERVAL_MAX_NS = TimeUnit.SECONDS.toNanos(10);

    private final List<Node> listed;
    private final boolean readsLocally;
    private Map<String, Node> votersById = Map.of();
    private String clusterId;
    private long failures;

    /** The first listed node, until failover selects another node. */
    private Node selected;
    /** The first listed node that serves local reads. */
    private Node local;
    /** Null unless new work follows the leader. */
    private Node leader;

    private long searchedAtNs = System.nanoTime();
    private long searchIntervalNs;
    private long nextFailbackAtNs = System.nanoTime();

    NodeSet(ClusterSettings settings) {
        listed = settings.addresses().stream().map(Node::listed).toList();
        readsLocally = settings.readsLocally();
        selected = listed.get(0);
        local = selected;
    }

    int listedCount() {
        return listed.size();
    }

    /** Returns a route whose node receives the next attempt. */
    synchronized Route choose(Route route) {
        if (route.hasUsableNode()) {
            return route;
        }
        if (route.isLocalRead || hasLocalReplica()) {
            return new Route(route.isLocalRead, local);
        }
        return new Route(route.isLocalRead, leader == null ? selected : leader);
    }

    /** Records a failure, and selects another node unless a concurrent request has already done so. */
    synchronized void failOverFrom(Node failed) {
        failOverExceptLocalReads(failed);
        if (local == failed) {
            local = findReplacement();
        }
    }

    /** Like {@link #failOverFrom}, for a node that is running but may have no leader. */
    synchronized void failOverExceptLocalReads(Node failed) {
        failed.lastFailure = ++failures;
        failed.isKnownVoter = false;
        failed.awaitsRecovery = true;
        failed.isVerified = false;
        stopFollowing(failed);
        if (selected == failed) {
            selected = findReplacement();
        }
    }

    /**
     * Returns the listed nodes whose health the caller should check now, if any.
     *
     * <p>The user has chosen the listed addresses on purpose, so failover to a discovered node is temporary. The order
     * of the list matters only for local reads, e.g. if it starts with a nearby read replica.
     */
    synchronized List<Node> claimFailback() {
        if (selected.isListed && !readsLocally || System.nanoTime() - nextFailbackAtNs < 0) {
            return List.of();
        }
        nextFailbackAtNs = System.nanoTime() + FAILBACK_INTERVAL_NS;
        return selected.isListed ? listBetterLocalNodes() : listed;
    }

    /** Selects a listed node that has passed a health check, unless a better node has been selected since. */
    synchronized void failBackTo(Node node) {
        node.awaitsRecovery = false;
        if (!selected.isListed) {
            selected = node;
        }
        if (listBetterLocalNodes().contains(node)) {
            local = node;
        }
    }

    /** Excludes a discovered node from failover for a while. */
    void skip(Node discovered) {
        discovered.skippedUntilNs = System.nanoTime() + SKIP_NS;
    }

    /** Withholds the credentials from a discovered node until {@link #verify} succeeds again. */
    void revoke(Node node) {
        node.isVerified = false;
    }

    /** Records the cluster ID that a node has reported, and returns whether it is the ID of the listed nodes. */
    synchronized boolean verify(Node node, String reportedClusterId) {
        node.isVerified = reportedClusterId.equals(clusterId);
        return node.isVerified;
    }

    /** Records the ID that a listed node has reported, if any. It changes if the cluster is replaced. */
    synchronized void setClusterId(String reported) {
        if (!reported.isEmpty() && !reported.equals(clusterId)) {
            clusterId = reported;
            all().forEach(node -> node.isVerified = false);
        }
    }

    /** Replaces the discovered nodes. An unreachable voter has no address, and keeps its last known address. */
    synchronized void setVoters(Map<String, Optional<Address>> addressesById) {
        var updated = new LinkedHashMap<String, Node>();
        addressesById.forEach((id, address) -> {
            Node node = address.map(this::findOrCreate).orElse(votersById.get(id));
            if (node != null) {
                updated.put(id, node);
            }
        });

        votersById = updated;
        if (leader != null && !mayFollow(leader)) {
            stopFollowing(leader);
        }
        if (all().noneMatch(selected::equals)) {
            selected = findReplacement();
        }
        if (all().noneMatch(local::equals)) {
            local = findReplacement();
        }
    }

    /** Returns the nodes that the caller should contact now to find the leader, if any. */
    synchronized List<Node> claimLeaderSearch() {
        if (leader != null || System.nanoTime() - searchedAtNs < searchIntervalNs) {
            return List.of();
        }
        searchedAtNs = System.nanoTime();
        searchIntervalNs = Math.clamp(2 * searchIntervalNs, SEARCH_INTERVAL_MIN_NS, SEARCH_INTERVAL_MAX_NS);
        // The selected node reports its role in its ordinary responses.
        return all().filter(node -> node != selected && !node.isSkipped() && mayFollow(node))
                .toList();
    }

    synchronized void recordLeader(Node node) {
        if (leader != node && mayFollow(node)) {
            leader = node;
        }
    }

    synchronized void stopFollowing(Node node) {
        if (leader == node) {
            leader = null;
            // The next search starts immediately, unless the last search was very recent.
            searchIntervalNs = SEARCH_INTERVAL_MIN_NS / 2;
        }
    }

    /**
     * Returns whether new work may move to a node if it is the leader. If no listed address is the advertised address
     * of a voter, the user has chosen a gateway or a read replica on purpose.
     */
    private boolean mayFollow(Node node) {
        return node.isListed
                || votersById.containsValue(node)
                        && votersById.values().stream().anyMatch(voter -> voter.isListed);
    }

    /**
     * Returns whether the local node may be a read replica that can forward writes. A replica responds to a write after
     * it has applied the write, so the next local read sees it.
     */
    private boolean hasLocalReplica() {
        return readsLocally && local.isListed && !local.isKnownVoter && !local.awaitsRecovery;
    }

    /** Returns the node whose last failure is the oldest. Listed nodes win a tie. */
    private Node findReplacement() {
        return all().filter(node -> !node.isSkipped())
                .reduce((first, second) -> second.lastFailure < first.lastFailure ? second : first)
                .orElse(listed.get(0));
    }

    /** Returns the listed nodes that precede the local node, and that node itself if it awaits recovery. */
    private List<Node> listBetterLocalNodes() {
        if (!local.isListed) {
            return listed;
        }
        int position = listed.indexOf(local);
        return listed.subList(0, local.awaitsRecovery ? position + 1 : position);
    }

    private Node findOrCreate(Address address) {
        return all().filter(node -> node.address.equals(address)).findFirst().orElseGet(() -> Node.discovered(address));
    }

    private Stream<Node> all() {
        return Stream.concat(listed.stream(), votersById.values().stream()).distinct();
    }
}
