package quorlite.jdbc.cluster;

import java.util.List;
import quorlite.jdbc.http.Address;
import quorlite.jdbc.http.HttpSettings;

/**
 * Describes how to reach a cluster.
 *
 * @param addresses the listed nodes, of which there is at least one
 * @param shouldDiscover enables following the leader, and failover to nodes that are not listed
 * @param readsLocally true at the levels none and auto; see "Local reads" in docs/internals/retries.md
 */
public record ClusterSettings(
        List<Address> addresses, HttpSettings http, boolean shouldDiscover, boolean readsLocally) {
    /** Is false behind a path prefix, because the gateway selects the node. */
    boolean allowsDiscovery() {
        return shouldDiscover && http.pathPrefix().isEmpty();
    }
}
