//! Tests detection of clusters that archived concurrently.

use crate::archive::names::ClusterSpan;

const MINUTE_US: i64 = 60_000_000;

/// Returns the archiving period of `cluster`. `since` and `until` are in minutes since the Unix epoch.
fn make_span(cluster: u64, since: i64, until: i64) -> ClusterSpan {
    ClusterSpan {
        cluster,
        since_us: since * MINUTE_US,
        until_us: until * MINUTE_US,
    }
}

#[test]
fn concurrent_clusters_overlap_and_successive_clusters_do_not() {
    let first = make_span(1, 0, 1000);
    for (other, overlaps) in [
        (make_span(2, 500, 900), true),
        (make_span(2, 500, 2000), true),
        (make_span(2, 1020, 2000), false),
        // The overlap is within the allowed clock skew.
        (make_span(2, 995, 2000), false),
        // The second cluster has only just started.
        (make_span(2, 999, 999), false),
        (make_span(1, 0, 900), false),
    ] {
        assert_eq!(first.overlaps(&other), overlaps, "{other:?}");
        assert_eq!(other.overlaps(&first), overlaps, "{other:?}");
    }
}
