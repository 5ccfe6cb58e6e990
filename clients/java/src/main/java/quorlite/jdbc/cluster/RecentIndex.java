package quorlite.jdbc.cluster;

import java.util.concurrent.TimeUnit;

/** The latest log index that a node has reported in X-Quorlite-Key-Since. It can decrease if a cluster is replaced. */
final class RecentIndex {
    /** How long an index is used for new writes. It is far below any practical retention of keys. */
    private static final long AGE_MAX_NS = TimeUnit.SECONDS.toNanos(5);

    private record Report(String index, long receivedAtNs) {}

    private volatile Report latest = new Report("1", System.nanoTime() - AGE_MAX_NS);

    String get() {
        return latest.index();
    }

    boolean isOutdated() {
        return System.nanoTime() - latest.receivedAtNs() >= AGE_MAX_NS;
    }

    void record(Response response) {
        String index = response.header("x-quorlite-key-since");
        if (!index.isEmpty()) {
            latest = new Report(index, System.nanoTime());
        }
    }
}
