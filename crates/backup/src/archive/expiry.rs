//! Deletes expired objects from the log archive.
//!
//! A cluster expires only the base backups and segments that it wrote itself, that are ancestors of its database, and
//! that no other history needs. For example, a clone shares the archive of its original up to the entry at which the
//! volume was copied, so neither side deletes that part. The archive of a cluster with another ID is deleted as a whole
//! once that cluster has been inactive for long enough.
//!
//! Ages are computed from the objects' modification times in storage instead of the timestamps in their names, because
//! the leaders' clocks may have been wrong.

use std::collections::BTreeMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use store::history::{History, Point, Relation};
use store::node::backup::Revision;
use tracing::info;

use crate::archive::contents::ArchiveContents;
use crate::archive::names::{BaseBackup, LogSegment, Record};
use crate::archive::objects::{Archive, Stored};
use crate::error::Error;
use crate::retention::{Retention, days_to_us};
use crate::storage::clock::ClockSource;

#[cfg(test)]
mod tests;

/// Maximum number of concurrent log segment deletions.
const CONCURRENT_DELETES_MAX: usize = 8;

/// Minimum number of days without a heartbeat or base backup before another cluster is assumed to no longer exist.
const INACTIVE_CLUSTER_DAYS_MIN: u64 = 7;

/// Deletes the expired objects of the database at `revision`, and the archives of inactive clusters.
pub(super) async fn remove_expired_objects(
    archive: &Archive,
    revision: &Revision,
    retention: Retention,
) -> Result<(), Error> {
    let Some(head) = revision.lineage.head() else {
        return Ok(());
    };
    if retention == Retention::default() {
        return Ok(());
    }
    let clock = archive.destination.clock_source();
    let policy = ArchiveRetention { retention, clock };
    let mut contents = ArchiveContents::read(archive).await?;
    contents.histories.add_lineage(&revision.lineage);
    let histories = &contents.histories;
    let log = histories.log(head);
    let is_own = |point| histories.relation(point, revision.cluster_id, &log) == Relation::Own;
    let own: Vec<&Stored<BaseBackup>> = contents.bases.iter().filter(|it| is_own(it.object.point())).collect();
    // A suspect base backup cannot stand in for an older, trusted one, so it does not count toward the policy.
    let mut trusted = own.clone();
    trusted.retain(|base| !histories.is_suspect(base.object.point()));
    let trusted_us: Vec<i64> = trusted.iter().map(|base| base.modified_us).collect();
    let expired_count = policy.count_expired_backups(&trusted_us);
    if expired_count > 0
        && let Some(first_kept) = trusted.get(expired_count)
    {
        let first_kept = first_kept.object.index;
        let others = fetch_other_logs(archive, &contents, head).await?;
        let is_shared = |point| others.iter().any(|other| other.contains(point));
        // Delete the segments before their base backups. If the deletion is interrupted, the next run still finds the
        // expired base backups and deletes the remaining segments.
        let mut segments = 0;
        for end in log.ends().iter().filter(|end| is_own(**end)) {
            let index = end.index.min(first_kept);
            let is_expired = |it: &LogSegment| {
                !is_shared(Point {
                    index: it.first,
                    ..*end
                })
            };
            segments += remove_segments(archive, Point { index, ..*end }, is_expired).await?;
        }
        let mut expired = own;
        expired.retain(|base| base.object.index < first_kept && !is_shared(base.object.point()));
        for base in &expired {
            archive.remove(&archive.base_backup_path(&base.object)).await?;
        }
        info!(
            copies = expired.len(),
            segments, "deleted expired objects from the log archive"
        );
    }
    for (cluster, seen_us) in find_last_activity(&contents) {
        if cluster != revision.cluster_id && policy.is_obsolete(&trusted_us, seen_us) {
            remove_cluster(archive, &contents, cluster).await?;
        }
    }
    Ok(())
}

/// Returns the logs of the archived histories that do not end on the timeline of `head`.
async fn fetch_other_logs(archive: &Archive, contents: &ArchiveContents, head: Point) -> Result<Vec<History>, Error> {
    let stored = contents.fetch_stored_points(archive, None).await?;
    let mut heads = contents.histories.heads(&stored);
    heads.retain(|other| other.point.timeline != head.timeline);
    Ok(heads.iter().map(|other| contents.histories.log(other.point)).collect())
}

/// Returns, for each cluster ID, when the cluster last stored a record or a base backup.
fn find_last_activity(contents: &ArchiveContents) -> BTreeMap<u64, i64> {
    let records = contents.records.iter().map(|it| (it.object.timeline(), it.modified_us));
    let bases = contents.bases.iter().map(|it| (it.object.timeline, it.modified_us));
    let mut seen_us = BTreeMap::new();
    for (timeline, modified_us) in records.chain(bases) {
        if let Some(cluster) = contents.histories.cluster_of(timeline) {
            let seen_us = seen_us.entry(cluster).or_insert(modified_us);
            *seen_us = modified_us.max(*seen_us);
        }
    }
    seen_us
}

/// Deletes all objects of `cluster`. Its timelines go last, so that the next run can finish an interrupted deletion.
async fn remove_cluster(archive: &Archive, contents: &ArchiveContents, cluster: u64) -> Result<(), Error> {
    let is_in_cluster = |timeline| contents.histories.cluster_of(timeline) == Some(cluster);
    for base in contents.bases.iter().filter(|base| is_in_cluster(base.object.timeline)) {
        archive.remove(&archive.base_backup_path(&base.object)).await?;
    }
    let mut records = Vec::from_iter(contents.records.iter().map(|record| record.object));
    records.retain(|record| is_in_cluster(record.timeline()));
    records.sort_by_key(|record| matches!(record, Record::Timeline(_)));
    for record in records {
        if let Record::Timeline(timeline) = record {
            let end = Point {
                timeline: timeline.id,
                index: u64::MAX,
            };
            remove_segments(archive, end, |_| true).await?;
        }
        archive.remove(&archive.record_path(&record)).await?;
    }
    info!(
        cluster = format!("{cluster:016x}"),
        "deleted the log archive of an inactive cluster"
    );
    Ok(())
}

/// Deletes the segments on the timeline of `end` that do not extend beyond `end` and that `is_expired` accepts. Returns
/// how many were deleted.
async fn remove_segments(
    archive: &Archive,
    end: Point,
    is_expired: impl Fn(&LogSegment) -> bool,
) -> Result<usize, Error> {
    let mut removed = 0;
    let mut after = 0;
    while after < end.index {
        let page = archive.list_segments(end.timeline, after).await?;
        let Some(last) = page.last() else { break };
        after = last.object.last;
        let mut segments = Vec::from_iter(page.iter().map(|segment| segment.object));
        segments.retain(|segment| segment.last <= end.index && is_expired(segment));
        removed += segments.len();
        let remove = |object| async move { archive.remove(&archive.segment_path(&object)).await };
        let removals = stream::iter(segments)
            .map(remove)
            .buffer_unordered(CONCURRENT_DELETES_MAX);
        removals.try_collect::<()>().await?;
    }
    Ok(removed)
}

/// The retention policy for base backups, and the clock that determines their ages.
struct ArchiveRetention {
    retention: Retention,
    clock: ClockSource,
}

impl ArchiveRetention {
    /// Returns how many of a cluster's oldest base backups have expired, given their modification times in log order.
    /// The last base backup before the retention window is kept, because restoring the oldest state in the window
    /// starts from that base backup.
    fn count_expired_backups(&self, modified_us: &[i64]) -> usize {
        let by_days = self.retention.days.map(|days| {
            let retention_us = days_to_us(days);
            let ages = self.clock.ages_us(modified_us, retention_us);
            ages.iter()
                .skip(1)
                .take_while(|age_us| **age_us >= retention_us)
                .count()
        });
        let by_last = self.retention.last.map(|last| {
            modified_us
                .len()
                .saturating_sub(usize::try_from(last).unwrap_or(usize::MAX))
        });
        // A base backup is kept if either rule retains it.
        by_days.into_iter().chain(by_last).min().unwrap_or(0)
    }

    /// Returns whether the whole archive of another cluster has expired. `seen_us` is when the other cluster last
    /// stored a base backup or heartbeat, and `own_us` lists when the current cluster stored its base backups. Two
    /// conditions must hold:
    ///
    /// * The other cluster has been inactive for the retention period, and for at least [`INACTIVE_CLUSTER_DAYS_MIN`]
    ///   days.
    /// * The current cluster's base backups alone satisfy the retention policy, e.g. they cover all of `keep_days`.
    fn is_obsolete(&self, own_us: &[i64], seen_us: i64) -> bool {
        let absent_us = days_to_us(self.retention.days.unwrap_or(0).max(INACTIVE_CLUSTER_DAYS_MIN));
        let later_us = own_us.iter().filter(|modified_us| **modified_us > seen_us);
        let since_us: Vec<i64> = std::iter::once(&seen_us).chain(later_us).copied().collect();
        let is_absent = self.clock.ages_us(&since_us, absent_us)[0] >= absent_us;
        let covers_days = self.retention.days.is_none_or(|days| {
            let ages = self.clock.ages_us(own_us, absent_us);
            ages.first().is_some_and(|first_us| *first_us >= days_to_us(days))
        });
        let covers_last = self.retention.last.is_none_or(|last| own_us.len() as u64 >= last);
        is_absent && covers_days && covers_last
    }
}
