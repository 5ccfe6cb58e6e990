//! Decides whether a discovered address belongs to the cluster.
//!
//! An advertised address can lead anywhere from the client's machine. For example, production nodes may advertise
//! `localhost:4001`, where a developer runs another cluster. A discovered address therefore receives no SQL and no
//! credentials until its `/version`, which needs no authentication, reports the cluster ID of the configured nodes.

use reqwest::header::HeaderValue;

/// The header in which `/version` returns the cluster ID.
pub(crate) const CLUSTER_ID_HEADER: &str = "x-quorlite-cluster-id";

/// Why a discovered address must not be used at the moment.
#[derive(Debug, thiserror::Error)]
pub enum AdmissionError {
    /// The request for the cluster ID received no response.
    #[error("{}", crate::hint::add_connection_hint(&common::root_cause(.0)))]
    Unreachable(reqwest::Error),
    /// The address or the configured nodes have not reported a cluster ID, e.g. because they run rqlite.
    #[error(
        "could not confirm that this discovered address belongs to the cluster; to use it anyway, list it in --host"
    )]
    Unidentified,
    /// The cluster IDs differ.
    #[error("this discovered address belongs to another cluster; check the nodes' -http-adv-addr")]
    OtherCluster,
}

/// Fails unless both IDs are known and equal.
pub(crate) fn compare_cluster_ids(
    expected: Option<&HeaderValue>,
    reported: Option<&HeaderValue>,
) -> Result<(), AdmissionError> {
    match expected.zip(reported) {
        Some((expected, reported)) if expected == reported => Ok(()),
        Some(_) => Err(AdmissionError::OtherCluster),
        None => Err(AdmissionError::Unidentified),
    }
}
