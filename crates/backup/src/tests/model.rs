//! Generates the contents of storage locations, together with the truth about each stored state.
//!
//! Clusters write, fail over, get cloned, are recovered and restored, have wrong clocks, and crash between any two
//! uploads. A database's content is one number, and each log entry knows the content to which it applies, so a replay
//! that mixes histories is detected.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::history::{self as wire, Timeline};
use store::history::{Lineage, Origin, Point, TimelineId};
use store::node::archive::RecoveryTarget;

use crate::catalog::{Catalog, CorruptObjects, DatabasePosition, Inventory};
use crate::heads::{self, History};
use crate::log::Access;
use crate::names::{Backup, BackupKind, LOG_DIR, Location, RECORDS_DIR, Record, Segment, Trust, format_path};
use crate::planner::{Plan, Planner};
use crate::retention::{Expired, Retention, Step};
use crate::target::{AnyId, Target};

pub(super) const NAME: &str = "db.gz";
pub(super) const SECOND_US: i64 = 1_000_000;
pub(super) const DAY_US: i64 = 24 * 3600 * SECOND_US;

/// The size of every file.
const FILE_BYTES: u64 = 100;

/// The content of a backup of a corrupt database.
const CORRUPT_CONTENT: u64 = u64::MAX;

/// The generator SplitMix64.
#[derive(Clone)]
pub(super) struct Random(pub u64);

impl Random {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub fn below(&mut self, count: usize) -> usize {
        (self.next() % count as u64) as usize
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    /// Unique among all entries of all clusters.
    pub id: u64,
    /// How many restores from another cluster precede the entry in its history.
    pub log: usize,
    pub cluster: u64,
    pub index: u64,
    content_before: u64,
    pub content: u64,
    pub is_write: bool,
    /// The time of the last write at or before this entry.
    pub clock_us: i64,
}

#[derive(Clone)]
pub(super) struct Cluster {
    id: u64,
    timelines: Vec<Timeline>,
    /// The whole history, including the logs of the clusters from which this cluster was restored.
    entries: Vec<Entry>,
    clock_offset_us: i64,
}

impl Cluster {
    pub fn last(&self) -> Entry {
        *self.entries.last().unwrap()
    }

    pub fn timeline(&self) -> TimelineId {
        TimelineId(self.timelines.last().unwrap().id)
    }

    pub fn lineage(&self) -> Lineage {
        Lineage {
            timelines: self.timelines[self.timelines.len().saturating_sub(8)..].to_vec(),
            ..Lineage::default()
        }
    }
}

#[derive(Clone)]
pub(super) struct World {
    pub random: Random,
    pub now_us: i64,
    pub is_continuous: bool,
    pub is_timestamped: bool,
    pub has_wrong_clock: bool,
    pub clusters: Vec<Cluster>,
    /// The stored objects, by path. A backup's file has one entry, and a record has none.
    pub objects: BTreeMap<String, Vec<Entry>>,
    /// For each timeline, the history of its cluster when the timeline ended.
    truth: BTreeMap<TimelineId, Vec<Entry>>,
}

impl World {
    pub fn new(seed: u64) -> Self {
        let mut world = Self {
            random: Random(seed),
            now_us: 1_800_000_000 * SECOND_US,
            is_continuous: true,
            is_timestamped: false,
            has_wrong_clock: false,
            clusters: Vec::new(),
            objects: BTreeMap::new(),
            truth: BTreeMap::new(),
        };
        world.found();
        world
    }

    /// Generates a location from `seed`.
    pub fn generate(seed: u64) -> Self {
        let mut world = Self::new(seed);
        world.is_continuous = world.random.below(4) > 0;
        world.is_timestamped = world.random.below(2) > 0;
        // Half of the locations have no conflicts, so that they exercise the default history.
        let is_calm = world.random.below(2) == 0;
        for _ in 0..10 + world.random.below(30) {
            let cluster = world.random.below(world.clusters.len());
            let steps = if world.random.below(5) == 0 {
                world.random.below(3)
            } else {
                usize::MAX
            };
            match world.random.below(if is_calm { 20 } else { 24 }) {
                0..=4 => world.write(cluster),
                5..=8 => world.archive(cluster),
                9..=11 => world.back_up(cluster, BackupKind::Scheduled, steps),
                12 => world.elect(cluster),
                13 => world.compact(cluster, steps),
                14 | 15 => world.now_us += DAY_US * (1 + world.random.below(4) as i64),
                16 => world.restore(cluster),
                17 => world.store_corrupt_backup(cluster),
                18 => world.recover(cluster, usize::from(!is_calm) * 3),
                19 if seed.is_multiple_of(3) => world.shift_clock(cluster),
                19 => world.write(cluster),
                20 | 21 => world.clone_cluster(cluster),
                22 => world.found(),
                _ => world.retire_any(),
            }
        }
        world
    }

    fn clock_us(&mut self, cluster: usize) -> i64 {
        self.now_us += 2 * SECOND_US + 1;
        self.now_us + self.clusters[cluster].clock_offset_us
    }

    pub fn shift_clock(&mut self, cluster: usize) {
        self.has_wrong_clock = true;
        self.clusters[cluster].clock_offset_us = [0, -DAY_US, -DAY_US / 24, 400 * DAY_US][self.random.below(4)];
    }

    /// Appends an entry, which is a write if it has a new `content`.
    fn append(&mut self, cluster: usize, content: Option<u64>) {
        let time_us = self.clock_us(cluster);
        let cluster = &mut self.clusters[cluster];
        let last = cluster.last();
        cluster.entries.push(Entry {
            id: self.random.next(),
            cluster: cluster.id,
            index: last.index + 1,
            content_before: last.content,
            content: content.unwrap_or(last.content),
            is_write: content.is_some(),
            clock_us: content.map_or(last.clock_us, |_| time_us),
            ..last
        });
        if let Some(timeline) = cluster.timelines.last() {
            self.truth.insert(TimelineId(timeline.id), cluster.entries.clone());
        }
    }

    pub fn write(&mut self, cluster: usize) {
        let content = self.random.next();
        self.append(cluster, Some(content));
    }

    /// Starts an unrelated cluster.
    pub fn found(&mut self) {
        let id = self.random.next();
        let empty = Entry {
            id,
            log: 0,
            cluster: id,
            index: 0,
            content_before: 0,
            content: 0,
            is_write: false,
            clock_us: self.now_us + 2 * SECOND_US,
        };
        self.clusters.push(Cluster {
            id,
            timelines: Vec::new(),
            entries: vec![empty],
            clock_offset_us: 0,
        });
        let cluster = self.clusters.len() - 1;
        self.write(cluster);
        self.begin_timeline(cluster, Origin::Founding, None);
    }

    /// Begins a timeline. `restored` has the timeline's ancestry and the restored content.
    fn begin_timeline(&mut self, position: usize, origin: Origin, restored: Option<(Timeline, u64)>) {
        let cluster = &mut self.clusters[position];
        let index = cluster.last().index;
        let previous = cluster.timelines.last().copied();
        let continued = Timeline {
            parent: previous.map(|it| wire::Point { timeline: it.id, index }),
            history: previous.map_or(cluster.id, |it| it.history),
            ..Timeline::default()
        };
        let ancestry = restored.map_or(continued, |(timeline, _)| timeline);
        cluster.timelines.push(Timeline {
            id: self.random.next(),
            cluster: cluster.id,
            origin: origin.into(),
            first_index: index + 1,
            parent: ancestry.parent.or(continued.parent),
            ..ancestry
        });
        self.append(position, restored.map(|(_, content)| content));
        let cluster = &mut self.clusters[position];
        cluster.timelines.last_mut().unwrap().started_us = match restored {
            Some(_) => cluster.last().clock_us,
            None => self.now_us + cluster.clock_offset_us,
        };
    }

    pub fn elect(&mut self, cluster: usize) {
        self.store_records(cluster);
        self.begin_timeline(cluster, Origin::Election, None);
    }

    pub fn clone_cluster(&mut self, cluster: usize) {
        self.clusters.push(self.clusters[cluster].clone());
        self.elect(self.clusters.len() - 1);
    }

    /// Recovers a cluster from a survivor that is missing up to `lost_max` entries.
    pub fn recover(&mut self, position: usize, lost_max: usize) {
        self.store_records(position);
        let cluster = &mut self.clusters[position];
        for _ in 0..self.random.below(lost_max + 1) {
            if cluster.last().index > cluster.timelines.last().unwrap().first_index {
                cluster.entries.pop();
            }
        }
        cluster.id = self.random.next();
        self.begin_timeline(position, Origin::Recovery, None);
    }

    /// Restores a random state of a cluster's history, either in place or into a new cluster that replaces it.
    fn restore(&mut self, position: usize) {
        self.store_records(position);
        let catalog = self.catalog_of(position);
        let Some(planner) = Planner::for_own_history(&catalog, Access::default()) else {
            return;
        };
        let entries = self.list_entries(planner.history.end);
        let entry = entries[self.random.below(entries.len())];
        let is_head = heads::list_histories(&catalog).contains(&planner.history);
        if let (Ok(plan), true) = (planner.plan_target(&entry.to_target()), is_head) {
            let is_in_place = self.random.below(2) == 0;
            self.install(position, &plan, is_in_place);
        }
    }

    pub fn install(&mut self, position: usize, plan: &Plan, is_in_place: bool) {
        let end = plan.history.end;
        let content = self.replay(plan);
        let timeline = Timeline {
            history: self.clusters[position].timelines.last().unwrap().history,
            parent: (!is_in_place).then_some(end.into()),
            source: Some(plan.last.into()),
            ..Timeline::default()
        };
        if is_in_place {
            self.back_up(position, BackupKind::Undo, usize::MAX);
            return self.begin_timeline(position, Origin::Rewind, Some((timeline, content)));
        }
        let mut entries = self.list_entries(end);
        let last = *entries.last().unwrap();
        // The entry is only a placeholder from which the new log continues.
        entries.push(Entry {
            log: last.log + 1,
            index: 2,
            ..last
        });
        self.clusters[position] = Cluster {
            id: self.random.next(),
            timelines: Vec::new(),
            entries,
            clock_offset_us: 0,
        };
        self.begin_timeline(position, Origin::Restore, Some((timeline, content)));
        let cluster = &mut self.clusters[position];
        cluster.entries.remove(cluster.entries.len() - 2);
        self.truth.insert(cluster.timeline(), cluster.entries.clone());
    }

    fn retire_any(&mut self) {
        let ends = heads::list_histories(&self.catalog());
        if !ends.is_empty() {
            let end = ends[self.random.below(ends.len())];
            self.retire(&end);
        }
    }

    pub fn retire(&mut self, end: &History) {
        let catalog = self.catalog();
        let time_us = self.now_us;
        for end in heads::list_retirements(&catalog, &heads::list_histories(&catalog), end) {
            self.put_record(&Record::Retirement { end, time_us });
        }
    }

    fn put_record(&mut self, record: &Record) {
        self.objects
            .insert(format_path(NAME, RECORDS_DIR, &record.name()), Vec::new());
    }

    pub fn store_records(&mut self, cluster: usize) {
        for record in Record::list_for(&self.clusters[cluster].lineage()) {
            // Like the scheduler, do not store a retirement again after its timeline has expired.
            let prefix = format_path(NAME, RECORDS_DIR, &record.timeline().to_string());
            if matches!(record, Record::Timeline(_)) || self.objects.keys().any(|path| path.starts_with(&prefix)) {
                self.put_record(&record);
            }
        }
    }

    fn describe_backup(&mut self, cluster: usize, entry: Entry, kind: BackupKind) -> Backup {
        let point = Point {
            timeline: self.clusters[cluster].timeline(),
            index: entry.index,
        };
        Backup {
            clock_us: entry.clock_us,
            kind,
            is_replayable: self.is_continuous && kind != BackupKind::Undo,
            bytes: FILE_BYTES,
            hash: self.random.next().into(),
            ..Backup::new(point, self.clock_us(cluster))
        }
    }

    /// Stores a backup, and crashes after `steps` uploads.
    pub fn back_up(&mut self, cluster: usize, kind: BackupKind, steps: usize) {
        self.store_records(cluster);
        let entry = self.clusters[cluster].last();
        let mut backup = self.describe_backup(cluster, entry, kind);
        if self.is_timestamped && kind.is_regular() {
            backup.location = Location::Stamped((self.now_us / SECOND_US).unsigned_abs());
        }
        self.put_backup(&backup, entry, steps);
    }

    fn put_backup(&mut self, backup: &Backup, entry: Entry, steps: usize) {
        let claim = backup
            .deletion_claim()
            .map(|claim| format_path(NAME, RECORDS_DIR, &claim.name()));
        let paths = claim
            .iter()
            .cloned()
            .chain([backup.file_path(NAME), backup.manifest_path(NAME)]);
        for path in paths.take(steps) {
            let is_file = path == backup.file_path(NAME);
            self.objects.insert(path, Vec::from_iter(is_file.then_some(entry)));
        }
        if steps > 3
            && let Some(claim) = claim
        {
            self.objects.remove(&claim);
        }
    }

    pub fn store_corrupt_backup(&mut self, cluster: usize) {
        self.store_records(cluster);
        let mut entry = self.clusters[cluster].last();
        entry.content = CORRUPT_CONTENT;
        let mut backup = self.describe_backup(cluster, entry, BackupKind::Scheduled);
        backup.trust = Trust::Suspect;
        self.put_backup(&backup, entry, usize::MAX);
    }

    /// Uploads the entries that are missing from the cluster's history, and a backup if they could not be restored otherwise.
    pub fn archive(&mut self, cluster: usize) {
        self.store_records(cluster);
        if !self.is_continuous {
            return;
        }
        let catalog = self.catalog_of(cluster);
        let planner = Planner::for_own_history(&catalog, Access::default()).unwrap();
        let log = planner.latest_log();
        let last = self.clusters[cluster].last();
        let entries = Vec::from_iter(
            self.clusters[cluster]
                .entries
                .iter()
                .copied()
                .filter(|it| it.log == last.log),
        );
        let runs = log.runs.iter().map(|run| {
            if run.last() == run.span.last {
                run.last()
            } else {
                run.start()
            }
        });
        let after = runs.max().unwrap_or(entries[0].index);
        if log.find_base_for_archiving(after, &planner.access).is_none() {
            let entry = if after == 0 { entries[0] } else { last };
            let backup = self.describe_backup(cluster, entry, BackupKind::Extra);
            self.put_backup(&backup, entry, usize::MAX);
        }
        let start = entries.iter().position(|entry| entry.index == after).unwrap();
        let mut clock_us = entries[start].clock_us;
        for chunk in entries[start + 1..].chunk_by(|earlier, later| later.clock_us >= earlier.clock_us) {
            clock_us = self.put_segment(
                self.clusters[cluster].timeline(),
                clock_us.min(chunk[0].clock_us),
                chunk,
            );
        }
    }

    /// Stores a segment, and returns its end time.
    fn put_segment(&mut self, timeline: TimelineId, start_us: i64, entries: &[Entry]) -> i64 {
        let last = entries.last().unwrap();
        let segment = Segment {
            timeline,
            first: entries[0].index,
            last: last.index,
            start_us,
            end_us: last.clock_us,
            key: 0,
            entry_bytes: 0,
            hash: 0,
        };
        self.objects.insert(segment.path(NAME), entries.to_vec());
        last.clock_us
    }

    fn list_segments(&self) -> impl Iterator<Item = (Segment, &Vec<Entry>)> {
        let prefix = format_path(NAME, LOG_DIR, "");
        let objects = self.objects.iter();
        objects.filter_map(move |(path, entries)| Some((Segment::parse(path.strip_prefix(&prefix)?)?, entries)))
    }

    /// Merges the first contiguous segments of the cluster's timeline, and crashes after deleting `steps` originals.
    pub fn compact(&mut self, cluster: usize, steps: usize) {
        let timeline = self.clusters[cluster].timeline();
        let segments = self.list_segments().filter(|(segment, _)| segment.timeline == timeline);
        let segments = Vec::from_iter(segments.map(|(segment, entries)| (segment, entries.clone())));
        let mut groups =
            segments.chunk_by(|(one, _), (next, _)| (one.last + 1, one.end_us) == (next.first, next.start_us));
        let Some(group) = groups.find(|group| group.len() > 1) else {
            return;
        };
        let entries = Vec::from_iter(group.iter().flat_map(|(_, entries)| entries.clone()));
        self.put_segment(timeline, group[0].0.start_us, &entries);
        for (segment, _) in group.iter().take(steps) {
            self.objects.remove(&segment.path(NAME));
        }
    }

    /// Deletes what `retention` allows the leader of `cluster` to delete.
    pub fn expire(&mut self, cluster: usize, retention: Retention) {
        let catalog = self.catalog_of(cluster);
        let expired = retention.select_expired(&catalog, Duration::from_secs(3600), &self.clusters[cluster].lineage());
        for step in expired.list_steps(&catalog) {
            while !self.perform(&expired, &step) {}
        }
    }

    /// Performs one step of a deletion. Deletes at most one segment, and returns whether the step is complete.
    pub fn perform(&mut self, expired: &Expired, step: &Step) -> bool {
        match step {
            Step::Claim(claim) => self.put_record(claim),
            Step::Remove(path) => drop(self.objects.remove(path)),
            Step::Release(claim) => drop(self.objects.remove(&claim.path(NAME))),
            Step::RemoveSegments => {
                let segments = self.list_segments().map(|(segment, _)| segment);
                let segments = Vec::from_iter(segments.filter(|segment| expired.contains_segment(segment)));
                if !segments.is_empty() {
                    self.objects
                        .remove(&segments[self.random.below(segments.len())].path(NAME));
                    return false;
                }
            }
        }
        true
    }

    pub fn catalog(&self) -> Catalog {
        self.build_catalog(self.objects.keys(), &CorruptObjects::new())
    }

    /// Builds the catalog from a listing of `paths`, in that order.
    pub fn build_catalog<'p>(&self, paths: impl Iterator<Item = &'p String>, corrupt: &CorruptObjects) -> Catalog {
        let split = |path: &'p String| {
            path.strip_prefix("db.gz.archive/")
                .and_then(|rest| rest.split_once('/'))
                .unwrap_or(("", path))
        };
        let (segments, others): (Vec<_>, Vec<_>) = paths.map(split).partition(|(dir, _)| *dir == LOG_DIR);
        let mut inventory = Inventory::new(NAME, "the location".to_owned(), self.now_us);
        for (dir, name) in others {
            inventory.add_object(dir, name, FILE_BYTES);
        }
        let mut catalog = inventory.into_catalog(None, corrupt);
        for (_, name) in segments {
            catalog.add_log_object(name, FILE_BYTES, corrupt);
        }
        catalog.merge_runs();
        catalog
    }

    /// Returns the catalog as the leader of `cluster` sees it.
    pub fn catalog_of(&self, cluster: usize) -> Catalog {
        let mut catalog = self.catalog();
        let lineage = self.clusters[cluster].lineage();
        let last = self.clusters[cluster].last();
        let position = DatabasePosition {
            end: lineage.head().map(Point::from),
            index: last.index,
            clock_us: last.clock_us,
            confirmed_us: Some(self.now_us),
        };
        catalog.set_database(&lineage, position);
        catalog
    }

    /// Returns the true history up to `end`.
    pub fn list_entries(&self, end: Point) -> Vec<Entry> {
        let mut entries = self.truth[&end.timeline].clone();
        let log = entries.last().unwrap().log;
        entries.retain(|entry| entry.log < log || entry.index <= end.index);
        entries
    }

    /// Executes `plan` like the executor, and returns the content. Panics if the plan cannot be executed.
    pub fn replay(&self, plan: &Plan) -> u64 {
        let mut state = self.objects[&plan.backup.file_path(NAME)][0];
        let log_dir = format_path(NAME, LOG_DIR, "");
        for run in &plan.runs {
            // Parsing the names would take most of the time of the tests.
            let infix = format!("-{}-v1-", run.span.timeline);
            let log = self.objects.range(log_dir.clone()..);
            let segments = log.take_while(|(path, _)| path.starts_with(&log_dir));
            let segments = Vec::from_iter(segments.filter(|(path, _)| path.contains(&infix)));
            while state.index < run.last().min(plan.last.index) {
                let mut entries = segments.iter().flat_map(|(_, entries)| *entries);
                let entry = *entries
                    .find(|entry| entry.index == state.index + 1)
                    .expect("a segment has the next entry");
                if matches!(plan.until, RecoveryTarget::TimeIn(time_us, range)
                    if entry.is_write && entry.index >= range.first && entry.clock_us > time_us)
                {
                    return state.content;
                }
                assert_eq!(
                    entry.content_before, state.content,
                    "entry {} is from another history",
                    entry.index
                );
                state = entry;
            }
        }
        // A file that has lost its manifest has no index.
        let is_foreign = plan.backup.kind == BackupKind::Foreign;
        assert!(is_foreign || state.index == plan.last.index, "the plan has a gap");
        state.content
    }
}

impl Entry {
    pub fn to_target(self) -> Target {
        Target::Index {
            writer: Some(AnyId(self.cluster)),
            index: self.index,
        }
    }
}
