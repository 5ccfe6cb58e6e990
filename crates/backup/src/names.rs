//! The names of the objects in a repository. A name contains everything that planning needs, so a few listings describe
//! the whole location, and neither a download nor a private key is needed for them.
//!
//! ```text
//!  20261220203150_main.gz                        a timestamped backup
//!  main.gz                                       the export of the latest backup
//!  main.gz.archive/timelines/TIMELINE-v1-…json   a `Record`
//!                  backups/TIMELINE-INDEX-SERIAL-v1-…json   the manifest of a `Backup`
//!                  data/TIMELINE-INDEX-SERIAL    a backup without a timestamped name
//!                  log/LAST-FIRST-TIMELINE-v1-…gz   a `Segment`
//! ```
//!
//! See docs/internals/formats.md#backup-repository for the fields. A name that this release cannot parse is never
//! skipped, because the object may contain the newest state.

use std::str::Split;

use common::utc;
use jiff::civil::DateTime;
use store::history::{ClusterId, HistoryId, Lineage, Origin, Point, Repair, Timeline, TimelineId};
use store::node::archive::release_versions;
use store::node::backup::Revision;

use crate::storage::object::Digest;

pub(crate) const RECORDS_DIR: &str = "timelines";
pub(crate) const MANIFESTS_DIR: &str = "backups";
pub(crate) const DATA_DIR: &str = "data";
pub(crate) const LOG_DIR: &str = "log";

/// The field that states the format version of a name.
const VERSION: &str = "v1";

/// The start of the name of a preserved file in [`DATA_DIR`].
const PRESERVED_PREFIX: &str = "foreign-";

const TIME_FORMAT: &str = "%Y%m%dT%H%M%S%6f";

/// The format of the prefix in a name such as `20260731235959_main.sqlite`, and its length.
const STAMP_FORMAT: &str = "%Y%m%d%H%M%S";
const STAMP_LENGTH: usize = 14;

/// Every timestamped name begins with one of these prefixes, which keep most other objects out of a listing.
pub(crate) const STAMP_PREFIXES: [&str; 2] = ["19", "2"];

/// The end of the year 9999, after which a time would need more digits.
const TIME_MAX_US: i64 = 253_402_300_799_999_999;

/// What a segment adds to an entry: the term, the index and two lengths, each with a tag and up to 10 bytes.
const ENTRY_FRAMING_BYTES_MAX: u64 = 44;

/// Maximum size of a manifest, or of a segment without its entries. A compacted segment has the most metadata: up to 16
/// hashes from each of 300 segments, which is about 100 kB.
pub(crate) const METADATA_BYTES_MAX: u64 = 1024 * 1024;

/// How a name encodes that a timeline has no parent or no source.
const ABSENT_POINT: Point = Point {
    timeline: TimelineId(0),
    index: 0,
};

const ORIGIN_NAMES: [(Origin, &str); 5] = [
    (Origin::Election, "election"),
    (Origin::Founding, "founding"),
    (Origin::Recovery, "recovery"),
    (Origin::Restore, "restore"),
    (Origin::Rewind, "rewind"),
];

/// A small immutable fact about a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Record {
    /// The timeline exists. Stored before any other object of the timeline.
    Timeline(Timeline),
    /// A node was repaired, which makes its earlier backups and hashes suspect.
    Repair(Repair),
    /// The history that ends at or before `end` is no longer a head.
    Retirement { end: Point, time_us: i64 },
    /// The timestamped file `stamp` is being uploaded or deleted, so it is not a foreign file if it has no manifest.
    Claim { point: Point, stamp: u64, time_us: i64 },
}

/// Why a backup was stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BackupKind {
    Scheduled,
    Requested,
    /// The scheduler needed the backup to keep the newest state restorable.
    Extra,
    /// A restore was about to replace this state.
    Undo,
    /// The file has no manifest, e.g. because rqlite stored it.
    Foreign,
}

/// Whether a database, or a backup of it, can be relied on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trust {
    Trusted,
    /// The database is corrupt, or differs from another replica.
    Suspect,
}

/// Where the file of a backup is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Location {
    Data,
    /// Under a timestamped name. The number is the timestamp in seconds since the Unix epoch.
    Stamped(u64),
    /// A foreign file under the configured name.
    Configured,
    /// A foreign file that had the configured name.
    Preserved,
}

/// A copy of the whole database. Backups sort by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Backup {
    pub point: Point,
    /// When the copy began, in microseconds since the Unix epoch. Also serves as a serial number.
    pub taken_us: i64,
    /// The time of the last write in the backup.
    pub clock_us: i64,
    pub kind: BackupKind,
    pub location: Location,
    /// Whether the file has the internal tables, without which no log entries can be applied to it.
    pub is_replayable: bool,
    /// What was known about the database during the backup. The catalog also considers later repairs.
    pub trust: Trust,
    /// The ID of the encryption key, or 0 if the backup is not encrypted.
    pub key: u32,
    /// Identifies the releases of Quorlite and SQLite that took the backup.
    pub release: u32,
    /// Identifies the content and the settings, so that an unchanged database is not stored again.
    pub content: u64,
    /// The stored size.
    pub bytes: u64,
    /// The first half of the stored file's SHA-256, or 0 if it is unknown.
    pub hash: u128,
}

/// The log entries `first..=last`, among which timestamps do not jump backward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// The timeline of the leader that stored the entries. They belong to that timeline or to its ancestors.
    pub timeline: TimelineId,
    pub first: u64,
    pub last: u64,
    /// See [`Backup::key`].
    pub key: u32,
    /// The size of the entries before compression.
    pub entry_bytes: u64,
    /// The time of the last write before the segment. After a backward jump of the clock, the time of its first entry.
    pub start_us: i64,
    /// The time of the last write at or before `last`.
    pub end_us: i64,
    /// The first 64 bits of the SHA-256 of the content, before compression.
    pub hash: u64,
}

impl Record {
    /// Returns the records that describe `lineage`, in the order in which they must be stored, so that a crash between
    /// two of them creates no head.
    pub fn list_for(lineage: &Lineage) -> Vec<Self> {
        let mut records = Vec::new();
        for timeline in &lineage.timelines {
            let time_us = timeline.started_us;
            if let Some(end) = timeline.replaces.map(Point::from) {
                records.push(Self::Retirement { end, time_us });
            }
            let timeline = Timeline::from(*timeline);
            records.push(Self::Timeline(timeline));
            // Foreign files never expire, so they must stay out of the heads after the restore's record has expired.
            if !timeline.continues_log()
                && let Some(end) = timeline.parent
            {
                records.push(Self::Retirement { end, time_us });
            }
        }
        for repair in &lineage.repairs {
            records.push(Self::Repair((*repair).into()));
        }
        records
    }

    /// Returns the ID of the timeline that the record is about.
    pub fn timeline(&self) -> TimelineId {
        match self {
            Self::Timeline(timeline) => timeline.id,
            Self::Repair(Repair { after: point, .. })
            | Self::Retirement { end: point, .. }
            | Self::Claim { point, .. } => point.timeline,
        }
    }

    pub fn name(&self) -> String {
        let fields = match self {
            Self::Timeline(timeline) => {
                let origin = ORIGIN_NAMES.iter().find(|(origin, _)| *origin == timeline.origin);
                format!(
                    "{}-{}-{:016x}-{:016x}-{}-{}-{}-{}-{}",
                    origin.map_or("", |(_, name)| name),
                    timeline.history,
                    ClusterId::encode(timeline.cluster),
                    timeline.node,
                    timeline.term,
                    timeline.first_index,
                    format_optional_point(timeline.parent),
                    format_optional_point(timeline.source),
                    format_time(timeline.started_us)
                )
            }
            Self::Repair(repair) => format!("repair-{}-{:016x}-{}", repair.after.index, repair.node, repair.index),
            Self::Retirement { end, time_us } => format!("retired-{}-{}", end.index, format_time(*time_us)),
            Self::Claim { point, stamp, time_us } => format!("claim-{}-{stamp}-{}", point.index, format_time(*time_us)),
        };
        format!("{}-{VERSION}-{fields}.json", self.timeline())
    }

    pub fn path(&self, configured: &str) -> String {
        format_path(configured, RECORDS_DIR, &self.name())
    }

    pub fn parse(name: &str) -> Option<Self> {
        let mut fields = Fields::new(name, ".json")?;
        let id = TimelineId(fields.read_hex()?);
        fields.expect_version()?;
        let point = |index| Point { timeline: id, index };
        let record = match fields.0.next()? {
            "repair" => Self::Repair(Repair {
                after: point(fields.read_number()?),
                node: fields.read_hex()?,
                index: fields.read_number()?,
            }),
            "retired" => Self::Retirement {
                end: point(fields.read_number()?),
                time_us: fields.read_time()?,
            },
            "claim" => Self::Claim {
                point: point(fields.read_number()?),
                stamp: fields.read_number()?,
                time_us: fields.read_time()?,
            },
            origin => Self::Timeline(Timeline {
                id,
                origin: ORIGIN_NAMES.iter().find(|(_, name)| *name == origin)?.0,
                history: HistoryId(fields.read_hex()?),
                cluster: ClusterId::decode(fields.read_hex()?),
                node: fields.read_hex()?,
                term: fields.read_number()?,
                first_index: fields.read_number()?,
                parent: Some(fields.read_point()?).filter(|parent| parent.timeline != ABSENT_POINT.timeline),
                source: Some(fields.read_point()?).filter(|source| source.timeline != ABSENT_POINT.timeline),
                started_us: fields.read_time()?,
            }),
        };
        fields.finish(record)
    }
}

impl BackupKind {
    pub fn name(self) -> &'static str {
        match self {
            Self::Scheduled => "scheduled",
            Self::Requested => "requested",
            Self::Extra => "extra",
            Self::Undo => "undo",
            Self::Foreign => "foreign",
        }
    }

    /// Returns whether the backup is one that the user has configured or requested, and that `keep_last` counts.
    pub fn is_regular(self) -> bool {
        matches!(self, Self::Scheduled | Self::Requested)
    }
}

impl Backup {
    /// Describes a scheduled backup of which nothing else is known yet.
    pub fn new(point: Point, taken_us: i64) -> Self {
        Self {
            point,
            taken_us,
            clock_us: 0,
            kind: BackupKind::Scheduled,
            location: Location::Data,
            is_replayable: false,
            trust: Trust::Trusted,
            key: 0,
            release: 0,
            content: 0,
            bytes: 0,
            hash: 0,
        }
    }

    /// Returns whether this is the empty database before a cluster's first write.
    pub fn is_initial(&self) -> bool {
        self.point.index == 0
    }

    /// Returns the hash, unless the backup is a foreign file that has not been read.
    pub fn known_hash(&self) -> Option<u128> {
        (self.hash != 0).then_some(self.hash)
    }

    /// Returns the name of the backup's file, without its directory. `configured` is the configured backup name.
    pub fn file_name(&self, configured: &str) -> String {
        match self.location {
            Location::Data => self.serial_name(),
            Location::Stamped(stamp) => format_stamped_name(stamp, configured),
            Location::Configured => configured.to_owned(),
            Location::Preserved => format!("{PRESERVED_PREFIX}{:032x}", self.hash),
        }
    }

    /// Returns the path of the backup's file in the storage location.
    pub fn file_path(&self, configured: &str) -> String {
        let name = self.file_name(configured);
        match self.location {
            Location::Data | Location::Preserved => format_path(configured, DATA_DIR, &name),
            Location::Stamped(_) | Location::Configured => name,
        }
    }

    pub fn manifest_path(&self, configured: &str) -> String {
        format_path(configured, MANIFESTS_DIR, &self.manifest_name())
    }

    /// Returns the claim that must exist while the backup is deleted, if its name is timestamped.
    pub fn deletion_claim(&self) -> Option<Record> {
        let Location::Stamped(stamp) = self.location else {
            return None;
        };
        Some(Record::Claim {
            point: self.point,
            stamp,
            time_us: self.taken_us,
        })
    }

    fn serial_name(&self) -> String {
        let Point { timeline, index } = self.point;
        format!("{timeline}-{index:020}-{}", format_time(self.taken_us))
    }

    pub fn manifest_name(&self) -> String {
        let stamp = match self.location {
            Location::Stamped(stamp) => stamp,
            Location::Data | Location::Configured | Location::Preserved => 0,
        };
        format!(
            "{}-{VERSION}-{}-{stamp}-{}-{}-{}-{:08x}-{:08x}-{:016x}-{}-{:032x}.json",
            self.serial_name(),
            self.kind.name(),
            self.clock_us.max(0),
            u8::from(self.is_replayable),
            u8::from(self.trust == Trust::Suspect),
            self.key,
            self.release,
            self.content,
            self.bytes,
            self.hash
        )
    }

    pub fn parse_manifest_name(name: &str) -> Option<Self> {
        let mut fields = Fields::new(name, ".json")?;
        let point = fields.read_point()?;
        let taken_us = fields.read_time()?;
        fields.expect_version()?;
        let backup = Self {
            point,
            taken_us,
            kind: match fields.0.next()? {
                "scheduled" => BackupKind::Scheduled,
                "requested" => BackupKind::Requested,
                "extra" => BackupKind::Extra,
                "undo" => BackupKind::Undo,
                _ => return None,
            },
            location: match fields.read_number()? {
                0 => Location::Data,
                stamp => Location::Stamped(stamp),
            },
            clock_us: fields.read_number()?,
            is_replayable: fields.read_number::<u8>()? == 1,
            trust: match fields.read_number::<u8>()? {
                1 => Trust::Suspect,
                _ => Trust::Trusted,
            },
            key: fields.read_hex()?,
            release: fields.read_hex()?,
            content: fields.read_hex()?,
            bytes: fields.read_number()?,
            hash: fields.read_hex()?,
        };
        fields.finish(backup)
    }

    /// Parses the name of a file in [`DATA_DIR`], which provides only the fields that determine that name.
    pub fn parse_data_name(name: &str) -> Option<Self> {
        if let Some(hash) = name.strip_prefix(PRESERVED_PREFIX) {
            return Some(Self::foreign(Location::Preserved, u128::from_str_radix(hash, 16).ok()?));
        }
        let mut fields = Fields::new(name, "")?;
        let backup = Self::new(fields.read_point()?, fields.read_time()?);
        fields.finish(backup)
    }

    /// Describes a foreign file that has or had the configured name. Nothing shows how such files relate to each other,
    /// so each is a history of its own, which its `hash` identifies.
    pub fn foreign(location: Location, hash: u128) -> Self {
        let timeline = TimelineId((hash >> 64) as u64);
        Self {
            kind: BackupKind::Foreign,
            location,
            hash,
            ..Self::new(Point { timeline, index: 1 }, 0)
        }
    }

    /// Describes a foreign timestamped file. All of them form one history, in the order of their timestamps.
    pub fn foreign_stamped(configured: &str, stamp: u64) -> Self {
        let timeline = TimelineId(Digest::of(configured.as_bytes()).to_id());
        let time_us = stamp_to_us(stamp);
        Self {
            clock_us: time_us,
            kind: BackupKind::Foreign,
            location: Location::Stamped(stamp),
            ..Self::new(Point { timeline, index: stamp }, time_us)
        }
    }
}

impl Segment {
    pub fn name(&self) -> String {
        format!(
            "{:020}-{}-{}-{VERSION}-{:08x}-{:016x}-{}-{}-{}.gz",
            self.last,
            self.first,
            self.timeline,
            self.key,
            self.hash,
            self.entry_bytes,
            self.start_us.max(0),
            format_time(self.end_us)
        )
    }

    pub fn path(&self, configured: &str) -> String {
        format_path(configured, LOG_DIR, &self.name())
    }

    pub fn parse(name: &str) -> Option<Self> {
        let mut fields = Fields::new(name, ".gz")?;
        let last = fields.read_number().filter(|last| *last < u64::MAX)?;
        let first = fields.read_number().filter(|first| (1..=last).contains(first))?;
        let timeline = TimelineId(fields.read_hex()?);
        fields.expect_version()?;
        let segment = Self {
            timeline,
            first,
            last,
            key: fields.read_hex()?,
            hash: fields.read_hex()?,
            entry_bytes: fields.read_number()?,
            start_us: fields.read_number()?,
            end_us: fields.read_time()?,
        };
        fields.finish(segment)
    }

    /// Returns an upper bound for the size of the segment after decompression.
    pub fn decoded_bytes_max(&self) -> u64 {
        let framing_bytes = (self.last - self.first + 1).saturating_mul(ENTRY_FRAMING_BYTES_MAX);
        self.entry_bytes
            .saturating_add(framing_bytes)
            .saturating_add(METADATA_BYTES_MAX)
    }

    /// Returns a name that sorts before exactly the segments that end at or after `index`.
    pub fn listing_offset(index: u64) -> String {
        format!("{index:020}")
    }
}

/// Returns the [`Backup::release`] of this build.
pub(crate) fn identify_release() -> u32 {
    Digest::of(release_versions().as_bytes()).to_id() as u32
}

/// Returns the [`Backup::content`] of the database at `revision`.
pub(crate) fn identify_content(revision: &Revision) -> u64 {
    let extensions = revision.extensions.join(" ");
    let changes = if revision.captures_changes { " +changes" } else { "" };
    let zone = revision
        .time_zone
        .as_ref()
        .map_or(String::new(), |zone| format!(" {}", zone.name));
    Digest::of(format!("{} {} {extensions}{changes}{zone}", revision.id, revision.foreign_keys).as_bytes()).to_id()
}

/// Returns the path of the object `name` in a directory of the repository for the backup name `configured`.
pub(crate) fn format_path(configured: &str, dir: &str, name: &str) -> String {
    format!("{configured}.archive/{dir}/{name}")
}

pub(crate) fn format_stamped_name(stamp: u64, configured: &str) -> String {
    let time = utc::from_micros(stamp_to_us(stamp));
    format!("{}_{configured}", time.strftime(STAMP_FORMAT))
}

/// Splits a name such as `20260731235959_main.sqlite` into its timestamp, in seconds since the Unix epoch, and the rest.
pub(crate) fn parse_stamped_name(name: &str) -> Option<(u64, &str)> {
    let (stamp, rest) = name.split_at_checked(STAMP_LENGTH)?;
    let time = DateTime::strptime(STAMP_FORMAT, stamp).ok()?;
    let seconds = u64::try_from(utc::to_micros(time)).ok()? / 1_000_000;
    let rest = rest.strip_prefix('_')?;
    (format_stamped_name(seconds, rest) == name).then_some((seconds, rest))
}

fn format_optional_point(point: Option<Point>) -> String {
    let Point { timeline, index } = point.unwrap_or(ABSENT_POINT);
    format!("{timeline}-{index}")
}

fn stamp_to_us(stamp: u64) -> i64 {
    i64::try_from(stamp).unwrap_or(i64::MAX).saturating_mul(1_000_000)
}

fn format_time(time_us: i64) -> String {
    let time = utc::from_micros(time_us.clamp(0, TIME_MAX_US));
    time.strftime(TIME_FORMAT).to_string()
}

/// The remaining fields of a name.
struct Fields<'n>(Split<'n, char>);

impl<'n> Fields<'n> {
    fn new(name: &'n str, suffix: &str) -> Option<Self> {
        Some(Self(name.strip_suffix(suffix)?.split('-')))
    }

    fn expect_version(&mut self) -> Option<()> {
        (self.0.next()? == VERSION).then_some(())
    }

    fn read_number<T: std::str::FromStr>(&mut self) -> Option<T> {
        self.0.next()?.parse().ok()
    }

    fn read_hex<T: TryFrom<u128>>(&mut self) -> Option<T> {
        u128::from_str_radix(self.0.next()?, 16).ok()?.try_into().ok()
    }

    fn read_point(&mut self) -> Option<Point> {
        Some(Point {
            timeline: TimelineId(self.read_hex()?),
            index: self.read_number()?,
        })
    }

    fn read_time(&mut self) -> Option<i64> {
        let text = self.0.next()?;
        let time_us = utc::to_micros(DateTime::strptime(TIME_FORMAT, text).ok()?);
        // The parser accepts any number of decimal places.
        (format_time(time_us) == text).then_some(time_us)
    }

    fn finish<T>(mut self, parsed: T) -> Option<T> {
        self.0.next().is_none().then_some(parsed)
    }
}
