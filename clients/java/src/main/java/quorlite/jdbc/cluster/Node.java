package quorlite.jdbc.cluster;

import quorlite.jdbc.http.Address;

/** One address of the cluster. Only its {@link NodeSet} changes the fields. */
final class Node {
    final Address address;
    final boolean isListed;

    /** Whether the node has proved, since its last failure, that it belongs to the cluster. */
    volatile boolean isVerified;
    /** The position of the node's last failure among the failures of all nodes, or 0. */
    volatile long lastFailure;
    /** The node is excluded from failover until this time. */
    volatile long skippedUntilNs = System.nanoTime();

    private Node(Address address, boolean isListed) {
        this.address = address;
        this.isListed = isListed;
    }

    static Node listed(Address address) {
        return new Node(address, true);
    }

    static Node discovered(Address address) {
        return new Node(address, false);
    }

    /** Returns whether the node can receive requests without a check of its cluster ID. */
    boolean isTrusted() {
        return isListed || isVerified;
    }

    boolean isSkipped() {
        return System.nanoTime() - skippedUntilNs < 0;
    }
}
