//! The catalog: everything that a storage location contains, according to the names of its objects.
//!
//! A catalog is plain data, so the planner and the retention policy are pure functions of it. It does not depend on the
//! order of a listing, on modification times or on object metadata.
//!
//! A log archive that cannot be compacted gains an object every second. The catalog therefore merges contiguous segments
//! into [`Run`]s while it reads them, and the executor lists the segments of one run at a time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use store::history::{Histories, Lineage, Origin, Point, Timeline};
use store::node::backup::Revision;

use crate::names::{
    Backup, BackupKind, DATA_DIR, LOG_DIR, Location, MANIFESTS_DIR, RECORDS_DIR, Record, Segment, format_path,
    parse_stamped_name,
};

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
    pub histories: Histories,
    /// The latest retirement of each timeline: the index, and the time in microseconds since the Unix epoch.
    pub retirements: BTreeMap<u64, (u64, i64)>,
    pub backups: BTreeSet<Backup>,
    /// The backups whose file is missing or corrupt.
    pub lost: BTreeSet<Backup>,
    /// The files in `data/` that have no manifest.
    pub incomplete: Vec<Backup>,
    /// Sorted by timeline and first index.
    pub runs: Vec<Run>,
    pub export: Export,
    /// The first path that this release cannot parse.
    pub unknown: Option<String>,
    /// The database of the running node, unless it has never been written to.
    pub database: Option<DatabasePosition>,
    /// When the catalog was read, in microseconds since the Unix epoch.
    pub now_us: i64,
    /// The length of `runs` after the last merge.
    merged_count: usize,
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
    pub head: Option<Point>,
    pub index: u64,
    /// The time of the last write.
    pub clock_us: i64,
    /// A time at which the database had all committed writes, or 0 if none is known.
    pub confirmed_us: i64,
}

impl DatabasePosition {
    pub fn new(revision: &Revision, confirmed_us: i64) -> Self {
        Self {
            head: revision.lineage.head(),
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
        let parsed = match dir {
            RECORDS_DIR => Record::parse(name).map(|record| catalog.add_record(record)),
            MANIFESTS_DIR => Backup::parse_manifest_name(name).map(|backup| catalog.add_backup(backup)),
            DATA_DIR => Backup::parse_data_name(name).map(|backup| {
                self.data.insert(name.to_owned(), Backup { bytes, ..backup });
            }),
            _ => {
                if name == catalog.name {
                    catalog.export = Export::Unread(bytes);
                } else if let Some((stamp, _)) = parse_stamped_name(name).filter(|(_, rest)| *rest == catalog.name) {
                    self.stamped.insert(stamp, bytes);
                }
                return;
            }
        };
        if parsed.is_none() {
            catalog.add_unknown(dir, name);
        }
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
        let is_corrupt =
            |it: &&Backup| corrupt.contains(&it.file_path(&name)) || corrupt.contains(&it.manifest_path(&name));
        catalog.lost.extend(catalog.backups.iter().filter(is_corrupt));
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
            Record::Timeline(timeline) => self.histories.add_timeline(timeline),
            Record::Repair(repair) => self.histories.add_repair(repair),
            Record::Retirement { end, time_us } => {
                let latest = self.retirements.entry(end.timeline).or_insert((end.index, time_us));
                *latest = (end.index, time_us).max(*latest);
            }
            Record::Claim { .. } => {}
        }
    }

    pub fn add_backup(&mut self, backup: Backup) {
        if backup.kind == BackupKind::Foreign {
            let id = backup.point.timeline;
            self.histories.add_timeline(Timeline {
                id,
                history: id,
                origin: Origin::Founding.into(),
                ..Timeline::default()
            });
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
        });
        if self.runs.len() >= self.merged_count + UNMERGED_SEGMENTS_MAX {
            self.merge_runs();
        }
    }

    fn add_unknown(&mut self, dir: &str, name: &str) {
        // File managers and network file systems leave hidden files.
        if !name.starts_with('.') {
            let path = format_path(&self.name, dir, name);
            self.unknown = self.unknown.take().into_iter().chain([path]).min();
        }
    }

    /// Merges contiguous runs. A run never extends across a backup or a branch, unless a single segment does, so that
    /// the times and sizes on both sides of those points stay known.
    pub fn merge_runs(&mut self) {
        let branches = self.histories.timelines().filter_map(|timeline| timeline.parent);
        let points = branches.chain(self.backups.iter().map(|backup| backup.point));
        let boundaries: BTreeSet<u64> = points.map(|point| point.index).collect();
        let group = |run: &Run| (run.span.timeline, run.span.key, run.is_corrupt);
        let position = |run: &Run| (run.span.first, Reverse((run.span.last, run.span.end_us)));
        self.runs.sort_by_key(|run| (group(run), position(run)));
        self.runs.dedup_by(|next, run| {
            if group(next) != group(run) {
                return false;
            }
            if next.span.last > run.span.last {
                let continues = next.span.first == run.span.last + 1
                    && next.span.start_us >= run.span.end_us
                    && run.segment_count + next.segment_count <= RUN_SEGMENTS_MAX
                    && boundaries.range(run.span.first..next.span.last).next().is_none();
                if !continues {
                    return false;
                }
                run.span.last = next.span.last;
                run.span.end_us = next.span.end_us;
                run.span.entry_bytes = run.span.entry_bytes.saturating_add(next.span.entry_bytes);
                run.segment_count += next.segment_count;
            }
            run.stored_bytes = run.stored_bytes.saturating_add(next.stored_bytes);
            true
        });
        self.runs.sort_by_key(|run| (run.span.timeline, position(run)));
        self.merged_count = self.runs.len();
    }

    /// Returns whether the location contains objects of Quorlite, as opposed to only foreign files.
    pub fn has_repository(&self) -> bool {
        let has_manifest = self.backups.iter().any(|backup| backup.kind != BackupKind::Foreign);
        has_manifest || !self.records.is_empty() || !self.runs.is_empty() || self.unknown.is_some()
    }

    /// Returns whether `timeline` represents foreign files.
    pub fn is_foreign(&self, timeline: u64) -> bool {
        self.histories.cluster_of(timeline) == Some(0)
    }

    /// Returns whether `backup` may contain wrong data, because its database was corrupt or had to be repaired later.
    pub fn is_suspect(&self, backup: &Backup) -> bool {
        backup.is_suspect || self.histories.is_suspect(backup.point)
    }

    /// Returns the hash of the only backup that has `bytes` bytes, if another file is unlikely to have that size by
    /// chance. That holds for a large file that is compressed or encrypted, but not for a plain SQLite file.
    fn find_hash_by_size(&self, bytes: u64) -> Option<u128> {
        let mut hashes = self.backups.iter().filter(|it| it.bytes == bytes).map(|it| it.hash);
        let hash = hashes.next().filter(|hash| *hash != 0)?;
        let is_distinctive = bytes >= DISTINCTIVE_BYTES_MIN && !bytes.is_multiple_of(PAGE_BYTES_MIN);
        (is_distinctive && hashes.all(|other| other == hash)).then_some(hash)
    }

    /// Returns whether the file with the configured name has not been read, and cannot be the export of a backup.
    pub fn has_unknown_export(&self) -> bool {
        matches!(self.export, Export::Unread(bytes) if !self.backups.iter().any(|backup| backup.bytes == bytes))
    }

    /// Returns the latest backup of which the file with the configured name is known to be a copy.
    pub fn find_exported(&self) -> Option<&Backup> {
        let copies = self.backups.iter().filter(|it| self.export == Export::Hashed(it.hash));
        copies.max_by_key(|backup| backup.taken_us)
    }

    /// Returns the backup that users call `name`.
    pub fn find_backup(&self, name: &str) -> Option<&Backup> {
        if name == self.name {
            return self.find_exported();
        }
        self.backups.iter().find(|backup| backup.file_name(&self.name) == name)
    }

    /// Returns the name under which `backup` is shown to users.
    pub fn format_name(&self, backup: &Backup) -> String {
        if self.export == Export::Hashed(backup.hash) && self.find_exported() == Some(backup) {
            self.name.clone()
        } else {
            backup.file_name(&self.name)
        }
    }

    /// Returns the stored states, as ranges of indexes with the timeline that has stored them.
    pub fn list_stored_states(&self) -> impl Iterator<Item = (u64, RangeInclusive<u64>)> {
        let backups = self.backups.iter().map(|it| (it.point.timeline, it.point.index));
        let restores = self.histories.timelines().filter(|it| it.source.is_some());
        let states = backups.chain(restores.map(|it| (it.id, it.first_index)));
        // The empty database at entry 0 is only the start of a replay. It is never the newest state.
        let states = states.filter(|(_, index)| *index > 0);
        let spans = self.runs.iter().map(|run| run.span);
        let runs = spans.map(|span| (span.timeline, span.first..=span.last));
        states.map(|(timeline, index)| (timeline, index..=index)).chain(runs)
    }
}
