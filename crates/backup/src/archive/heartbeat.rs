//! Records in the archive which clusters are writing to it.
//!
//! Heartbeats serve two purposes. They let a restore detect that several clusters were running at the same time, in
//! which case there is no single latest state to restore. They also let the retention policy distinguish an idle
//! cluster from a cluster that no longer exists.

use std::time::Duration;

use crate::archive::names::ClusterSpan;
use crate::archive::objects::Archive;
use crate::archive::timestamp::format_utc;
use crate::error::Error;

/// How often the leader records in the archive that its cluster is still running.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(600);

/// Another cluster is assumed to be running for this many microseconds after its last heartbeat.
const HEARTBEAT_TIMEOUT_US: i64 = 3 * 600_000_000;

/// Records that `cluster` is archiving to this location at `now_us`. Returns a description of any other clusters that
/// are doing so concurrently.
pub(super) async fn record_heartbeat(archive: &Archive, cluster: u64, now_us: i64) -> Result<Option<String>, Error> {
    let (own, others): (Vec<_>, Vec<_>) = archive
        .list_cluster_spans()
        .await?
        .into_iter()
        .partition(|span| span.cluster == cluster);
    let since_us = own.iter().map(|span| span.since_us).min().unwrap_or(now_us);
    let span = ClusterSpan {
        cluster,
        since_us,
        until_us: now_us,
    };
    archive.put_cluster_span(&span).await?;
    for old in own.iter().filter(|old| **old != span) {
        archive.remove(&archive.span_path(old)).await?;
    }
    let mut running = others;
    running.retain(|other| other.overlaps(&span) && other.until_us > now_us - HEARTBEAT_TIMEOUT_US);
    Ok((!running.is_empty()).then(|| describe_spans(&running)))
}

/// Describes clusters and their archiving periods for messages.
pub(super) fn describe_spans(spans: &[ClusterSpan]) -> String {
    let descriptions = spans.iter().map(|span| {
        let since = format_utc(span.since_us);
        let until = format_utc(span.until_us);
        format!("{:016x} (from {since} to {until})", span.cluster)
    });
    descriptions.collect::<Vec<_>>().join(", ")
}
