//! Reads which histories a log archive contains. The names of the objects are enough, so this needs no decryption key.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use store::history::{Histories, History, Lineage, Point, StoredPoint};

use crate::archive::names::{BaseBackup, Record};
use crate::archive::objects::{Archive, Stored};
use crate::error::Error;

/// Maximum number of timelines whose segments are listed concurrently.
const CONCURRENT_LISTINGS_MAX: usize = 16;

/// The timelines, repairs and base backups of all histories in a log archive.
pub(super) struct ArchiveContents {
    pub histories: Histories,
    pub records: Vec<Stored<Record>>,
    /// The base backups, ordered by index.
    pub bases: Vec<Stored<BaseBackup>>,
}

impl ArchiveContents {
    pub async fn read(archive: &Archive) -> Result<Self, Error> {
        // A timeline is recorded before its base backups, so this order finds the timeline of every base backup.
        let mut bases = archive.list_base_backups().await?;
        bases.sort_by_key(|base| base.object.index);
        let records = archive.list_records().await?;
        Ok(Self {
            histories: collect_histories(&records),
            records,
            bases,
        })
    }

    /// Returns the base backups in `log`, ordered by index.
    pub fn base_backups_in(&self, log: &History) -> Vec<BaseBackup> {
        let bases = self.bases.iter().map(|base| base.object);
        bases.filter(|base| log.contains(base.point())).collect()
    }

    /// Returns how far each timeline has been archived, and when. A timeline is omitted if no base backup precedes it,
    /// because nothing can be restored from it. `known` is a point that is known to be archived, and saves requests.
    pub async fn fetch_stored_points(
        &self,
        archive: &Archive,
        known: Option<Point>,
    ) -> Result<Vec<StoredPoint>, Error> {
        let cluster_of = |timeline| self.histories.cluster_of(timeline);
        let with_base: BTreeSet<_> = self.bases.iter().map(|base| cluster_of(base.object.timeline)).collect();
        let mut stored = Vec::from_iter(self.bases.iter().map(|base| StoredPoint {
            point: base.object.point(),
            time_us: base.modified_us,
        }));
        // Only the segments at the end of each timeline matter, so list them from the highest index that is known.
        let mut known_points = Vec::from_iter(stored.iter().map(|base| base.point).chain(known));
        let mut known_indexes = BTreeMap::new();
        for record in &self.records {
            let Record::Timeline(timeline) = record.object else {
                continue;
            };
            let index = match timeline.parent {
                Some(parent) if timeline.continues_log() => parent.index,
                Some(_) | None => 0,
            };
            let point = Point {
                timeline: timeline.id,
                index,
            };
            if with_base.contains(&Some(timeline.cluster))
                || !self.base_backups_in(&self.histories.log(point)).is_empty()
            {
                let time_us = record.modified_us;
                stored.push(StoredPoint { point, time_us });
                known_indexes.insert(timeline.id, 0);
                known_points.extend(timeline.parent);
            }
        }
        for point in known_points {
            if let Some(index) = known_indexes.get_mut(&point.timeline) {
                *index = point.index.max(*index);
            }
        }
        let listings = stream::iter(known_indexes).map(|(timeline, index)| {
            let end = Point {
                timeline,
                index: u64::MAX,
            };
            archive.find_last_segment(end, index.saturating_sub(1))
        });
        let segments: Vec<_> = listings.buffered(CONCURRENT_LISTINGS_MAX).try_collect().await?;
        stored.extend(segments.into_iter().flatten().map(|segment| StoredPoint {
            point: segment.object.point(),
            time_us: segment.modified_us,
        }));
        Ok(stored)
    }

    /// Returns when `timeline` was recorded or last sent a heartbeat, in microseconds since the Unix epoch.
    pub fn last_seen_us(&self, timeline: u64) -> i64 {
        let own = self
            .records
            .iter()
            .filter(|record| record.object.timeline() == timeline);
        own.map(|record| record.modified_us).max().unwrap_or(0)
    }
}

/// Combines the timelines and repairs that `records` describe.
pub(super) fn collect_histories(records: &[Stored<Record>]) -> Histories {
    let mut histories = Histories::default();
    for record in records {
        match record.object {
            Record::Timeline(mut timeline) => {
                // A cluster whose clock is ahead must not supersede a cluster that archived after it had started.
                timeline.started_us = timeline.started_us.min(record.modified_us);
                histories.add_timeline(timeline);
            }
            Record::Repair(repair) => histories.add_repair(repair),
            Record::Heartbeat(_) => {}
        }
    }
    histories
}

/// Returns the timelines and repairs that `archive` records.
pub(crate) async fn read_histories(archive: &Archive) -> Result<Histories, Error> {
    Ok(collect_histories(&archive.list_records().await?))
}

/// Stores the timelines and repairs of `lineage` that are not in `stored`, and adds them to it.
pub(super) async fn store_missing_records(
    archive: &Archive,
    lineage: &Lineage,
    stored: &mut Vec<Record>,
) -> Result<(), Error> {
    let mut records = Vec::from_iter(lineage.timelines.iter().copied().map(Record::Timeline));
    records.extend(lineage.repairs.iter().copied().map(Record::Repair));
    for record in records {
        if !stored.contains(&record) {
            archive.put_record(&record).await?;
            stored.push(record);
        }
    }
    Ok(())
}

/// Ensures that `archive` records the timelines and repairs of `lineage`. Needs only the permission to write.
pub(crate) async fn record_lineage(archive: &Archive, lineage: &Lineage) -> Result<(), Error> {
    let listed = archive.list_records().await.unwrap_or_default();
    let mut stored = listed.iter().map(|record| record.object).collect();
    store_missing_records(archive, lineage, &mut stored).await
}
