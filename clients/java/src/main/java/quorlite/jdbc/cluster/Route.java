package quorlite.jdbc.cluster;

/** Restricts where a request is sent. It is immutable. */
public final class Route {
    /** Prefers the leader, or the read replica that serves the local reads. */
    public static final Route LEADER = new Route(false, null);

    /** Stays on the listed node, which can serve a query from its own copy of the database. */
    public static final Route LOCAL_READ = new Route(true, null);

    final boolean isLocalRead;
    /** Receives the request unless it has failed since it was chosen. It is null before the first attempt. */
    final Node node;

    private final long lastFailureWhenChosen;

    Route(boolean isLocalRead, Node node) {
        this.isLocalRead = isLocalRead;
        this.node = node;
        this.lastFailureWhenChosen = node == null ? 0 : node.lastFailure;
    }

    boolean hasUsableNode() {
        return node != null && node.lastFailure == lastFailureWhenChosen;
    }
}
