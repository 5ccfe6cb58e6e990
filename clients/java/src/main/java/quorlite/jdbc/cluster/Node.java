package quorlite.jdbc.cluster;

import java.util.concurrent.TimeUnit;
import quorlite.jdbc.http.Address;

/** One address of the cluster. */
final class Node {
    /** An idle client does not notice that another cluster has taken over an address. */
    private static final long SILENCE_MAX_NS = TimeUnit.SECONDS.toNanos(5);

    final Address address;
    final boolean isListed;
    final Receipts receipts = new Receipts();

    /** Whether the node has proved, since its last failure, that it belongs to the cluster. */
    volatile boolean isVerified;
    /** Whether the node has responded as a voter since its last failure. */
    volatile boolean isKnownVoter;
    /** Whether the node has not passed a readiness check since its last failure. It may still serve local reads. */
    volatile boolean awaitsRecovery;
    /** The position of the node's last failure among the failures of all nodes, or 0. */
    volatile long lastFailure;
    /** The node is excluded from failover until this time. */
    volatile long skippedUntilNs = System.nanoTime();

    private volatile long respondedAtNs = System.nanoTime();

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

    void recordResponse() {
        respondedAtNs = System.nanoTime();
    }

    boolean hasRespondedRecently() {
        return System.nanoTime() - respondedAtNs < SILENCE_MAX_NS;
    }

    boolean isSkipped() {
        return System.nanoTime() - skippedUntilNs < 0;
    }
}
