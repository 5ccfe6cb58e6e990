//! The catalog: everything that a storage location contains, according to the names of its objects.
//!
//! A catalog is plain data, so the planner and the retention policy are pure functions of it. It does not depend on the
//! order of a listing, on modification times or on object metadata.
//!
//! A log archive that cannot be compacted gains an object every second. The catalog therefore merges contiguous segments
//! into [`Run`]s while it reads them, and the executor lists the segments of one run at a time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use store::history::{HistoryId, Lineage, Point, Timeline, TimelineId, TimelineTree};
use store::node::backup::Revision;

use crate::error::{Rejection, RejectionReason};
use crate::names::{
    Backup, BackupKind, DATA_DIR, LOG_DIR, Location, MANIFESTS_DIR, RECORDS_DIR, Record, Segment, Trust, format_path,
    parse_stamped_name,
};
use crate::timestamp::parse_time_span;

/// Maximum number of segments in a run, which limits the memory for listing it.
const RUN_SEGMENTS_MAX: u64 = 10_000;

/// Number of segments that are added before they are merged into runs.
const UNMERGED_SEGMENTS_MAX: usize = 8192;

/// Minimum size for recognizing the file with the configured name by its size, instead of downloading it.
const DISTINCTIVE_BYTES_MIN: u64 = 16 * 1024 * 1024;

/// The size of every SQLite file is a multiple of this smallest page size.
const PAGE_BYTES_MIN: u64 = 512;

/// The paths of the objects that a restore has found to be corrupt.
pub(crate) type CorruptObjects = BTreeSet<String>;

/// The content of a storage location.
#[derive(Clone, Debug, Default)]
pub(crate) struct Catalog {
    /// The configured backup name.
    pub name: String,
    /// Describes the location in messages.
    pub location: String,
    /// The stored records, by name.
    pub records: BTreeMap<String, Record>,
    /// The timelines of the records, of the foreign files and of `database`.
    pub tree: TimelineTree,
    /// The latest retirement of each timeline.
    pub retirements: BTreeMap<TimelineId, Retirement>,
    pub backups: BTreeSet<Backup>,
    /// The backups whose file is missing or corrupt.
    pub lost: BTreeSet<Backup>,
    /// The files in `data/` that have no manifest.
    pub incomplete: Vec<Backup>,
    /// Sorted by timeline and first index.
    pub runs: Vec<Run>,
    pub export: Export,
    /// Whether the file with the configured name cannot be downloaded, because it is in an archive storage class.
    pub is_export_cold: bool,
    /// The first path that this release cannot parse.
    pub unknown: Option<String>,
    /// The database of the running node, unless it has never been written to.
    pub database: Option<DatabasePosition>,
    /// When the catalog was read, in microseconds since the Unix epoch.
    pub now_us: i64,
    /// The length of `runs` after the last merge.
    merged_count: usize,
}

/// Retires the histories that end on one timeline, at or before `index`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Retirement {
    pub index: u64,
    pub time_us: i64,
}

/// The states `first..=last`, which `timeline` has stored.
pub(crate) struct StoredStates {
    pub timeline: TimelineId,
    pub first: u64,
    pub last: u64,
}

/// The file with the configured name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Export {
    #[default]
    Absent,
    /// The file has this size, and has not been downloaded. It counts as the export of a backup.
    Unread(u64),
    /// The file has this [`Backup::hash`].
    Hashed(u128),
}

/// Where the database of a running node is.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DatabasePosition {
    /// The end of the database's history, or `None` if it has stored nothing.
    pub end: Option<Point>,
    pub index: u64,
    /// The time of the last write.
    pub clock_us: i64,
    /// A time at which the database had all committed writes, if one is known.
    pub confirmed_us: Option<i64>,
}

impl DatabasePosition {
    pub fn new(revision: &Revision, confirmed_us: Option<i64>) -> Self {
        Self {
            end: revision.lineage.head().map(Point::from),
            index: revision.index,
            clock_us: revision.clock_us,
            confirmed_us,
        }
    }
}

/// Contiguous segments of one timeline and one key, among which timestamps do not jump backward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    /// The entries, described like one segment.
    pub span: Segment,
    pub stored_bytes: u64,
    pub is_corrupt: bool,
    segment_count: u64,
    /// Within a history that branches off before the run ends, the last entry that belongs to that history.
    pub cut_after: Option<u64>,
}

impl Run {
    /// Returns the index of the state to which the first entry applies.
    pub fn start(&self) -> u64 {
        self.span.first - 1
    }

    /// Returns the index of the last entry, after any cut.
    pub fn last(&self) -> u64 {
        self.cut_after.unwrap_or(self.span.last)
    }

    /// Returns the time of the last write. No name shows the time of a cut, so the start of the run then has to do.
    pub fn end_us(&self) -> i64 {
        match self.cut_after {
            None => self.span.end_us,
            Some(_) => self.span.start_us,
        }
    }

    /// Returns the part of the run up to the entry `index`.
    pub fn up_to(mut self, index: u64) -> Self {
        if index < self.last() {
            self.cut_after = Some(index);
        }
        self
    }

    /// Returns what runs must have in common to be merged.
    fn merge_group(&self) -> impl Ord + use<> {
        (self.span.timeline, self.span.key, self.is_corrupt)
    }

    /// Sorts runs by their first entry, and a compacted segment before its originals.
    fn log_order(&self) -> impl Ord + use<> {
        (self.span.first, Reverse(self.span.last), Reverse(self.span.end_us))
    }

    /// Adds `next` if this run contains its entries, or if they follow without crossing one of the `boundaries`. Returns
    /// whether `next` was added.
    fn try_merge(&mut self, next: &Self, boundaries: &BTreeSet<u64>) -> bool {
        if next.merge_group() != self.merge_group() {
            return false;
        }
        if next.span.last > self.span.last {
            let is_contiguous = next.start() == self.span.last && next.span.start_us >= self.span.end_us;
            let crosses_boundary = boundaries.range(self.span.first..next.span.last).next().is_some();
            if !is_contiguous || crosses_boundary || self.segment_count + next.segment_count > RUN_SEGMENTS_MAX {
                return false;
            }
            self.span.last = next.span.last;
            self.span.end_us = next.span.end_us;
            self.span.entry_bytes = self.span.entry_bytes.saturating_add(next.span.entry_bytes);
            self.segment_count += next.segment_count;
        }
        self.stored_bytes = self.stored_bytes.saturating_add(next.stored_bytes);
        true
    }
}

/// The objects of a location, except for the log, before they are related to each other.
#[derive(Default)]
pub(crate) struct Inventory {
    catalog: Catalog,
    /// The sizes of the timestamped files, by timestamp.
    stamped: BTreeMap<u64, u64>,
    data: BTreeMap<String, Backup>,
}

impl Inventory {
    pub fn new(name: &str, location: String, now_us: i64) -> Self {
        let mut inventory = Self::default();
        inventory.catalog.name = name.to_owned();
        inventory.catalog.location = location;
        inventory.catalog.now_us = now_us;
        inventory
    }

    /// Adds an object of the directory `dir` of the repository, or a file next to the repository if `dir` is empty.
    pub fn add_object(&mut self, dir: &str, name: &str, bytes: u64) {
        let catalog = &mut self.catalog;
        match dir {
            RECORDS_DIR => match Record::parse(name) {
                Some(record) => catalog.add_record(record),
                None => catalog.add_unknown(dir, name),
            },
            MANIFESTS_DIR => match Backup::parse_manifest_name(name) {
                Some(backup) => catalog.add_backup(backup),
                None => catalog.add_unknown(dir, name),
            },
            DATA_DIR => match Backup::parse_data_name(name) {
                Some(backup) => {
                    self.data.insert(name.to_owned(), Backup { bytes, ..backup });
                }
                None => catalog.add_unknown(dir, name),
            },
            _ if name == catalog.name => catalog.export = Export::Unread(bytes),
            _ => {
                if let Some((stamp, rest)) = parse_stamped_name(name)
                    && rest == catalog.name
                {
                    self.stamped.insert(stamp, bytes);
                }
            }
        }
    }

    /// See [`Catalog::is_export_cold`].
    pub fn mark_export_cold(&mut self) {
        self.catalog.is_export_cold = true;
    }

    /// Matches the files with the manifests. `export_hash` is the hash of the file with the configured name, if known.
    pub fn into_catalog(mut self, export_hash: Option<u128>, corrupt: &CorruptObjects) -> Catalog {
        let mut catalog = self.catalog;
        let name = catalog.name.clone();
        for backup in &catalog.backups {
            let stored_bytes = match backup.location {
                Location::Stamped(stamp) => self.stamped.remove(&stamp),
                _ => self.data.remove(&backup.file_name(&name)).map(|file| file.bytes),
            };
            if stored_bytes != Some(backup.bytes) {
                catalog.lost.insert(*backup);
            }
        }
        // The remaining files have no manifest. A timestamped file is foreign, unless an upload has claimed its name.
        for record in catalog.records.values() {
            if let Record::Claim { stamp, .. } = record {
                self.stamped.remove(stamp);
            }
        }
        for (stamp, bytes) in self.stamped {
            catalog.add_backup(Backup {
                bytes,
                ..Backup::foreign_stamped(&name, stamp)
            });
        }
        for file in self.data.into_values() {
            match file.kind {
                BackupKind::Foreign => catalog.add_backup(file),
                _ => catalog.incomplete.push(file),
            }
        }
        if let Export::Unread(bytes) = catalog.export
            && let Some(hash) = export_hash.or(catalog.find_hash_by_size(bytes))
        {
            catalog.export = Export::Hashed(hash);
            if catalog.find_exported().is_none() {
                catalog.add_backup(Backup {
                    bytes,
                    ..Backup::foreign(Location::Configured, hash)
                });
            }
        }
        if !corrupt.is_empty() {
            for backup in &catalog.backups {
                if corrupt.contains(&backup.file_path(&name)) || corrupt.contains(&backup.manifest_path(&name)) {
                    catalog.lost.insert(*backup);
                }
            }
        }
        catalog
    }
}

impl Catalog {
    pub fn add_record(&mut self, record: Record) {
        self.records.insert(record.name(), record);
        self.learn_record(record);
    }

    fn learn_record(&mut self, record: Record) {
        match record {
            Record::Timeline(timeline) => self.tree.add_timeline(timeline),
            Record::Repair(repair) => self.tree.add_repair(repair),
            Record::Retirement { end, time_us } => {
                let retirement = Retirement {
                    index: end.index,
                    time_us,
                };
                let latest = self.retirements.entry(end.timeline).or_insert(retirement);
                *latest = retirement.max(*latest);
            }
            Record::Claim { .. } => {}
        }
    }

    pub fn add_backup(&mut self, backup: Backup) {
        if backup.kind == BackupKind::Foreign {
            self.tree.add_timeline(Timeline::foreign(backup.point.timeline));
        }
        self.backups.insert(backup);
    }

    /// Adds the running node's database, whose latest records may not be stored yet.
    pub fn set_database(&mut self, lineage: &Lineage, position: DatabasePosition) {
        for record in Record::list_for(lineage) {
            self.learn_record(record);
        }
        self.database = Some(position);
    }

    /// Adds an object of the log. [`Self::merge_runs`] must follow the last call.
    pub fn add_log_object(&mut self, name: &str, bytes: u64, corrupt: &CorruptObjects) {
        let Some(segment) = Segment::parse(name) else {
            return self.add_unknown(LOG_DIR, name);
        };
        self.runs.push(Run {
            span: Segment { hash: 0, ..segment },
            stored_bytes: bytes,
            is_corrupt: !corrupt.is_empty() && corrupt.contains(&segment.path(&self.name)),
            segment_count: 1,
            cut_after: None,
        });
        if self.runs.len() >= self.merged_count + UNMERGED_SEGMENTS_MAX {
            self.merge_runs();
        }
    }

    fn add_unknown(&mut self, dir: &str, name: &str) {
        // File managers and network file systems leave hidden files.
        if !name.starts_with('.') {
            let path = format_path(&self.name, dir, name);
            if self.unknown.as_ref().is_none_or(|first| path < *first) {
                self.unknown = Some(path);
            }
        }
    }

    /// Merges contiguous runs. A run never extends across a backup or a branch, unless a single segment does, so that
    /// the times and sizes on both sides of those points stay known.
    pub fn merge_runs(&mut self) {
        let mut boundaries = BTreeSet::new();
        for timeline in self.tree.timelines() {
            if let Some(parent) = timeline.parent {
                boundaries.insert(parent.index);
            }
        }
        for backup in &self.backups {
            boundaries.insert(backup.point.index);
        }
        self.runs.sort_by_key(|run| (run.merge_group(), run.log_order()));
        self.runs.dedup_by(|next, run| run.try_merge(next, &boundaries));
        self.runs.sort_by_key(|run| (run.span.timeline, run.log_order()));
        self.merged_count = self.runs.len();
    }

    /// Returns the backups that the timeline of `end` has stored up to that state.
    pub fn backups_up_to(&self, end: Point) -> impl Iterator<Item = &Backup> {
        let lowest = Backup::new(Point { index: 0, ..end }, i64::MIN);
        self.backups
            .range(lowest..)
            .take_while(move |backup| backup.point <= end)
    }

    /// Returns the runs that the timeline of `end` has stored, cut after that state.
    pub fn runs_up_to(&self, end: Point) -> Vec<Run> {
        let first = self.runs.partition_point(|run| run.span.timeline < end.timeline);
        let mut runs = Vec::new();
        for run in &self.runs[first..] {
            if run.span.timeline != end.timeline || run.span.first > end.index {
                break;
            }
            runs.push(run.up_to(end.index));
        }
        runs
    }

    /// Returns the end of the history of the running node's database, unless that history has not begun.
    pub fn database_end(&self) -> Option<Point> {
        self.database?.end
    }

    /// Returns the retirement that applies to a history that ends at `end`.
    pub fn find_retirement(&self, end: Point) -> Option<Retirement> {
        let retirement = *self.retirements.get(&end.timeline)?;
        (end.index <= retirement.index).then_some(retirement)
    }

    /// Returns the history ID in the record of `timeline`. Several branches can inherit the same ID.
    pub fn inherited_history_id(&self, timeline: TimelineId) -> HistoryId {
        match self.tree.timeline(timeline) {
            Some(timeline) => timeline.history,
            None => HistoryId::for_timeline(timeline),
        }
    }

    /// Returns whether the location contains objects of Quorlite, as opposed to only foreign files.
    pub fn has_repository(&self) -> bool {
        let has_manifest = self.backups.iter().any(|backup| backup.kind != BackupKind::Foreign);
        has_manifest || !self.records.is_empty() || !self.runs.is_empty() || self.unknown.is_some()
    }

    /// Returns whether `timeline` represents foreign files.
    pub fn is_foreign(&self, timeline: TimelineId) -> bool {
        self.tree
            .timeline(timeline)
            .is_some_and(|timeline| timeline.cluster.is_none())
    }

    /// A backup is suspect if its database was known to be wrong, or had to be repaired later.
    pub fn trust_of(&self, backup: &Backup) -> Trust {
        if self.tree.is_suspect(backup.point) {
            Trust::Suspect
        } else {
            backup.trust
        }
    }

    /// Returns the hash of the only backup that has `bytes` bytes, if another file is unlikely to have that size by
    /// chance. That holds for a large file that is compressed or encrypted, but not for a plain SQLite file. A small file
    /// is downloaded instead, if that is possible.
    fn find_hash_by_size(&self, bytes: u64) -> Option<u128> {
        if (bytes < DISTINCTIVE_BYTES_MIN && !self.is_export_cold) || bytes.is_multiple_of(PAGE_BYTES_MIN) {
            return None;
        }
        let mut same_size = self.backups.iter().filter(|backup| backup.bytes == bytes);
        let first = same_size.next()?;
        let is_unique = same_size.all(|other| other.hash == first.hash);
        if is_unique { first.known_hash() } else { None }
    }

    /// Returns whether the file with the configured name has yet to be read, and cannot be the export of a backup.
    pub fn has_unknown_export(&self) -> bool {
        !self.is_export_cold
            && matches!(self.export, Export::Unread(bytes) if !self.backups.iter().any(|backup| backup.bytes == bytes))
    }

    /// Returns the latest backup of which the file with the configured name is known to be a copy.
    pub fn find_exported(&self) -> Option<&Backup> {
        let copies = self
            .backups
            .iter()
            .filter(|backup| self.export == Export::Hashed(backup.hash));
        copies.max_by_key(|backup| backup.taken_us)
    }

    /// Returns the backup that has this file name, or this time as the listing shows it.
    pub fn find_backup(&self, name: &str) -> Result<&Backup, Rejection> {
        let found = if name == self.name {
            self.find_exported()
        } else {
            self.backups.iter().find(|backup| backup.file_name(&self.name) == name)
        };
        if let Some(backup) = found {
            return Ok(backup);
        }
        let mut matches = Vec::new();
        if let Some(span_us) = parse_time_span(name) {
            matches.extend(self.backups.iter().filter(|backup| span_us.contains(&backup.taken_us)));
        }
        match matches[..] {
            [backup] => Ok(backup),
            [] => {
                Err(RejectionReason::NoMatch.reject(format!("there is no backup called {name:?} at {}", self.location)))
            }
            _ => Err(RejectionReason::NoMatch.reject(format!(
                "several backups were taken at {name}; list the backups again to see their exact times"
            ))),
        }
    }

    /// Returns the name under which `backup` is shown to users.
    pub fn format_name(&self, backup: &Backup) -> String {
        if self.export == Export::Hashed(backup.hash) && self.find_exported() == Some(backup) {
            self.name.clone()
        } else {
            backup.file_name(&self.name)
        }
    }

    /// Returns the states of all backups, restores and runs.
    pub fn list_stored_states(&self) -> Vec<StoredStates> {
        let mut states = Vec::new();
        let mut add = |timeline, first, last| states.push(StoredStates { timeline, first, last });
        for backup in &self.backups {
            // The empty database is only the start of a replay. It is never the newest state.
            if !backup.is_initial() {
                add(backup.point.timeline, backup.point.index, backup.point.index);
            }
        }
        for timeline in self.tree.timelines() {
            if timeline.source.is_some() {
                add(timeline.id, timeline.first_index, timeline.first_index);
            }
        }
        for run in &self.runs {
            add(run.span.timeline, run.span.first, run.span.last);
        }
        states
    }
}
