//! Identifies one cluster in a log archive.
//!
//! Several clusters can archive to the same location, e.g. a lost cluster and its replacement. The archive stores the
//! objects of each cluster under its ID, which an operator can specify in an `-auto-restore` file or with `--cluster`.

/// Selects the cluster to recover when several clusters have archived to the same location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterSelector {
    /// The cluster with the most recent base backup before the target. Recovery fails if another cluster was archiving
    /// concurrently with it.
    Any,
    /// The cluster with this ID.
    Only(u64),
    /// The cluster with this ID. Falls back to [`Self::Any`] if the target precedes that cluster's first base backup.
    Prefer(u64),
}

/// Parses a hexadecimal cluster ID, as shown in `/status`.
pub(crate) fn parse_cluster_id(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}
