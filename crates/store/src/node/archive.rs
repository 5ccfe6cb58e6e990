//! Log archiving and replay, the two halves of point-in-time recovery.
//!
//! The leader exports its log in segments, which are stored outside the cluster together with occasional base backups.
//! For example, to recover the database as of entry 235, [`ArchiveReplay`] opens the base backup and applies both of
//! these segments, stopping after entry 235:
//!
//! ```text
//!  base backup at 100 ──► segment 101–230 ──► segment 231–240 ──► …
//! ```
//!
//! A segment that ends at the last applied entry also records the database's [`Revision`] at that point, so that the
//! replay can detect divergence.
//!
//! Invariants:
//!
//! * Only applied entries are exported, so every archived entry is committed.

pub mod restore;
pub mod timeline;
pub mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::staging::Loads;
use apply::{Applier, ApplierParts, DifferencePolicy, Entry, EntryBody, ReplicaDatabase};
use bytes::Bytes;
use net::BoxFuture;
use prost::Message;
use protocol::Position;
use protocol::entry::{CommandAction, LoadEntry, LoadFormat, VerifyEntry};
use raft_log::Log;
use sql_syntax::StatementKind;
use sqlite::clock::SKEW_MAX_US;
use sqlite::transfer::load;
use sqlite::undo::UndoOptions;
use sqlite::{HashedRange, JournalMode, LocalExtension, QueryCancelToken};
use tokio::sync::watch;

use crate::config::Config;
use crate::database::Databases;
use crate::environment::{Clock, Runner};
use crate::error::Error;
use crate::health::ReplicaHealth;
use crate::health::state_hash::HashKind;
use crate::health::verification::scan;
use crate::node::archive::undo::{EntryLabel, ReplayedUndo, UndoObserver};
use crate::node::backup::{self, BackupSnapshot, BackupSource, Revision};
use crate::node::components::Components;
use crate::node::writer::Writer;
use crate::raft::state_machine::{BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, decode_apply_entry};
use crate::raft::{RaftNode, codec};

/// The segment format version that this release writes, and the newest that it can read.
pub const SEGMENT_FORMAT_VERSION: u32 = 1;

/// No real log gets this long, so a higher index in a base backup is corrupt. The limit keeps indexes from overflowing.
const INDEX_MAX: u64 = u64::MAX / 2;

/// Exports the log in segments, begins [timelines](timeline), and prepares [table restores](restore).
#[derive(Clone)]
pub struct Archive {
    writer: Writer,
    backups: BackupSource,
    raft_node: Arc<RaftNode>,
    log: Log,
    databases: Arc<Databases>,
    health: Arc<ReplicaHealth>,
    clock: Arc<dyn Clock>,
    runner: Runner,
    is_enabled: bool,
    /// See [`Self::report_upload`].
    uploads: watch::Sender<Result<u64, String>>,
}

impl Archive {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        Self {
            writer,
            backups: BackupSource::new(components),
            raft_node: components.consensus.node.clone(),
            log: components.log.clone(),
            databases: components.databases.clone(),
            health: components.health.clone(),
            clock: components.environment.clock.clone(),
            runner: components.environment.runner,
            is_enabled: components.config.retained_log_bytes > 0,
            uploads: watch::Sender::new(Ok(0)),
        }
    }

    /// Records that the archive has stored everything through `index`, so that the node may purge those entries.
    pub fn record_stored(&self, index: u64) {
        self.raft_node.state.archived_index.fetch_max(index, Ordering::Relaxed);
    }

    /// Returns the index through which this node knows the archive to be complete.
    pub fn stored_index(&self) -> u64 {
        self.raft_node.state.archived_index.load(Ordering::Relaxed)
    }

    /// Runs `upload`, which stores a segment and may take `pause_max` on a slow link. Until it ends or exceeds that time,
    /// the nodes do not discard unarchived entries to free disk space.
    ///
    /// # Errors
    ///
    /// Returns the error of `upload`.
    pub async fn track_upload<T, E>(
        &self,
        pause_max: Duration,
        upload: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        self.raft_node.state.running_upload.track(pause_max, upload).await
    }

    /// Waits until the node is short of disk space, and needs the archive to upload without its usual delay.
    pub async fn wait_for_upload_request(&self) {
        self.raft_node.state.archive_upload.notified().await;
    }

    /// Reports the index through which nothing remains to be uploaded, or why an attempt has failed.
    pub fn report_upload(&self, outcome: Result<u64, String>) {
        self.uploads.send_modify(|latest| *latest = outcome);
    }

    /// Requests an upload, and waits until every write through the applied entry `index` is archived (leader only). Does
    /// nothing if the log is not archived.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Archive`] if an upload fails, or if archiving makes no progress.
    pub async fn flush_through(&self, index: u64) -> Result<(), Error> {
        if !self.is_enabled {
            return Ok(());
        }
        let state = &self.raft_node.state;
        let mut uploads = self.uploads.subscribe();
        loop {
            let stored_before = self.stored_index();
            state.archive_upload.notify_one();
            if tokio::time::timeout(self.raft_node.timeouts.stall, uploads.changed())
                .await
                .is_ok()
            {
                if uploads.borrow_and_update().clone().map_err(Error::Archive)? >= index {
                    return Ok(());
                }
            } else if self.stored_index() == stored_before && state.running_upload.attempt().is_none() {
                let reason = "archiving makes no progress, e.g. because it is waiting for a backup";
                return Err(Error::Archive(reason.to_owned()));
            }
        }
    }

    /// Returns the next archive segment: about `bytes_max` bytes of the applied entries after `index`. Does not block
    /// writes or apply.
    ///
    /// The archive must have stored everything through `index`. A node that is short of disk space or memory purges those
    /// entries first.
    pub fn read_segment_after(&self, index: u64, bytes_max: usize) -> BoxFuture<'_, Result<NextSegment, Error>> {
        self.record_stored(index);
        self.read_applied_after(index, bytes_max)
    }

    /// Like [`Self::read_segment_after`], for a caller that does not store the entries.
    pub fn read_applied_after(&self, index: u64, bytes_max: usize) -> BoxFuture<'_, Result<NextSegment, Error>> {
        Box::pin(async move {
            let revision = self.backups.fetch_revision().await?;
            if revision.index <= index {
                return Ok(NextSegment::UpToDate);
            }
            let log = self.log.clone();
            let range = index + 1..revision.index + 1;
            let read = self
                .runner
                .run_low_priority(move || read_entries(&log, range, bytes_max));
            let entries = read.await??;
            let Some(last) = entries.last() else {
                return Ok(NextSegment::Gap);
            };
            let is_latest = last.index == revision.index;
            let state_hashes = self.health.state_hashes.all();
            let content_hashes = state_hashes
                .iter()
                .filter(|state_hash| state_hash.kind == HashKind::Range);
            Ok(NextSegment::Segment(ArchiveSegment {
                version: SEGMENT_FORMAT_VERSION,
                timeline: revision.point().map_or(0, |point| point.timeline.0),
                clock_us: is_latest.then_some(revision.clock_us),
                revision: if is_latest { revision.id } else { String::new() },
                entries,
                content_hashes: content_hashes
                    .map(|state_hash| VerifiedContent {
                        index: state_hash.index,
                        hash: state_hash.hash,
                    })
                    .collect(),
            }))
        })
    }

    /// Returns a base backup ([`backup::BackupKind::Archive`]) of the cluster's initial state: an empty database to
    /// which only entry 0, the initial membership, has been applied. The backup is rebuilt from the log in the empty
    /// directory `scratch`, so it is available even after later writes have been applied.
    ///
    /// Returns `None` if entry 0 has been purged, or if entry 0 belongs to an earlier cluster from which this cluster
    /// was recovered.
    pub fn build_initial_backup(&self, scratch: PathBuf) -> BoxFuture<'_, Result<Option<Vec<u8>>, Error>> {
        Box::pin(async move {
            let log = self.log.clone();
            let runner = self.runner;
            let current = self.backups.fetch_revision().await?;
            let build = move || -> Result<Option<Vec<u8>>, Error> {
                let Some(first_entry) = read_entries(&log, 0..1, 0)?.pop() else {
                    return Ok(None);
                };
                let databases = Databases::open_scratch(&Config::new(scratch, String::new(), String::new()), runner)?;
                let database = ReplicaDatabase::open(&databases.path(), databases.options())?;
                let mut applier = Applier::new(database, ApplierParts::default());
                applier.apply_prefix(&[first_entry.decode_entry()?], &mut Vec::new())?;
                let initial =
                    backup::open_snapshot(&databases, &backup::BackupKind::Archive, &QueryCancelToken::new())?;
                if current.cluster_id != initial.revision.cluster_id {
                    return Ok(None);
                }
                let mut bytes = Vec::new();
                initial.write(&mut |chunk| {
                    bytes.extend_from_slice(chunk.as_ref());
                    ControlFlow::Continue(())
                })?;
                Ok(Some(bytes))
            };
            runner.run_low_priority(build).await?
        })
    }
}

/// The result of [`Archive::read_segment_after`].
#[derive(Clone, Debug, PartialEq)]
pub enum NextSegment {
    /// No later entry has been applied.
    UpToDate,
    /// A segment with the next entries. Later entries may also be available.
    Segment(ArchiveSegment),
    /// The next entry was purged, or is a `/boot` import whose data is not in the log. The archive can continue only
    /// from a new base backup.
    Gap,
}

/// Reads the entries in `range`, stopping before the first `/boot` entry. Returns an empty list if the first entry has
/// been purged.
fn read_entries(log: &Log, range: Range<u64>, bytes_max: usize) -> Result<Vec<ArchivedEntry>, Error> {
    let records = log.read(range.clone(), bytes_max)?;
    if records.first().is_none_or(|first| first.position.index != range.start) {
        return Ok(Vec::new());
    }
    let mut entries = Vec::with_capacity(records.len());
    for record in records {
        let entry = ArchivedEntry {
            term: record.position.term,
            index: record.position.index,
            body: record.bytes,
        };
        if entry.is_boot()? {
            break;
        }
        entries.push(entry);
    }
    Ok(entries)
}

/// A contiguous range of log entries, as stored in the log archive.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ArchiveSegment {
    /// The format version; see [`SEGMENT_FORMAT_VERSION`].
    #[prost(uint32, tag = "1")]
    pub version: u32,
    /// The entries. Never empty.
    #[prost(message, repeated, tag = "2")]
    pub entries: Vec<ArchivedEntry>,
    /// The [`Revision::id`] after the last entry. Empty if later entries had already been applied at export time.
    #[prost(string, tag = "3")]
    pub revision: String,
    /// The hashes of recently verified ranges. Verification runs in the background and is slow, so these hashes
    /// usually refer to entries in earlier segments.
    #[prost(message, repeated, tag = "7")]
    pub content_hashes: Vec<VerifiedContent>,
    /// The ID of the timeline that was open when the segment was exported, or 0 if there was none. The entries belong
    /// to that timeline or to its ancestors.
    #[prost(fixed64, tag = "9")]
    pub timeline: u64,
    /// The [`Revision::clock_us`] after the last entry. `None` if later entries had already been applied at export time.
    #[prost(sint64, optional, tag = "12")]
    pub clock_us: Option<i64>,
}

impl ArchiveSegment {
    /// Removes the hashes that the leader recorded, so that a replay does not compare them.
    pub fn discard_hashes(&mut self) {
        self.revision.clear();
        self.content_hashes.clear();
    }

    /// Removes the entries after `index`.
    pub fn truncate_after(&mut self, index: u64) {
        if self.range().1 > index {
            self.entries.retain(|entry| entry.index <= index);
            self.revision.clear();
            self.clock_us = None;
        }
    }

    /// Encodes the segment for the archive.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    /// Decodes the output of [`Self::to_bytes`] without copying the entries.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Archive`] if the data is corrupt or was written in a newer format.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, Error> {
        let segment =
            Self::decode(bytes).map_err(|error| Error::Archive(format!("corrupt archive segment: {error}")))?;
        match segment.version {
            1..=SEGMENT_FORMAT_VERSION => Ok(segment),
            version => Err(Error::Archive(format!(
                "unsupported archive segment version {version} (this release supports up to {SEGMENT_FORMAT_VERSION}); restore \
                 with the release that wrote it"
            ))),
        }
    }

    /// Returns the indexes of the first and the last entry.
    pub fn range(&self) -> (u64, u64) {
        let index = |entry: Option<&ArchivedEntry>| entry.map_or(0, |entry| entry.index);
        (index(self.entries.first()), index(self.entries.last()))
    }

    /// Returns whether the entries are all verifications, barriers or version changes, which do not change the content.
    pub fn is_idle(&self) -> bool {
        self.entries.iter().all(|archived| {
            archived.decode_entry().is_ok_and(|entry| {
                matches!(entry.body, EntryBody::Command(_))
                    && matches!(
                        entry.action(),
                        None | Some(CommandAction::Verify(_) | CommandAction::RaiseVersion(_))
                    )
            })
        })
    }

    /// Ends the segment before the first write whose timestamp jumps backward, so that a time occurs at most once in a
    /// segment. `clock_us` is the time of the last write before the segment.
    ///
    /// Returns the times that the remaining entries span, in microseconds since the Unix epoch. They start at `clock_us`,
    /// unless the first entry is such a write.
    pub fn truncate_at_clock_regression(&mut self, clock_us: i64) -> Result<(i64, i64), Error> {
        let mut start_us = clock_us;
        let mut end_us = clock_us;
        let mut last = u64::MAX;
        for (position, entry) in self.entries.iter().enumerate() {
            let time_us = codec::decode_timestamp(&entry.body).map_err(|source| Error::Io {
                what: format!("could not read the timestamp of entry {}", entry.index),
                source,
            })?;
            let Some(time_us) = time_us else { continue };
            if end_us.saturating_sub(time_us) <= SKEW_MAX_US {
                end_us = end_us.max(time_us);
            } else if position == 0 {
                start_us = time_us;
                end_us = time_us;
            } else {
                last = entry.index - 1;
                break;
            }
        }
        self.truncate_after(last);
        // The database's clock is exact, because it ignores the entries that had no effect.
        Ok((
            start_us,
            self.clock_us.map_or(end_us, |exact_us| exact_us.max(start_us)),
        ))
    }
}

/// A log entry in its on-disk encoding.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ArchivedEntry {
    /// The Raft term.
    #[prost(uint64, tag = "1")]
    pub term: u64,
    /// The log index.
    #[prost(uint64, tag = "2")]
    pub index: u64,
    /// The encoded entry; see docs/internals/formats.md#log-entries.
    #[prost(bytes = "bytes", tag = "3")]
    pub body: Bytes,
}

impl ArchivedEntry {
    /// Decodes the entry and returns a human-readable description.
    pub fn describe(&self) -> Result<EntryDescription, Error> {
        Ok(describe_entry(&self.decode_entry()?))
    }

    /// Checks that this entry can directly follow the entry at `index`, whose term is `term`.
    fn check_follows(&self, index: u64, term: u64) -> Result<(), Error> {
        let next = index + 1;
        let problem = if self.index > next {
            format!("entries {next} to {} are not in the archive", self.index - 1)
        } else if self.index < next || self.term < term {
            format!(
                "archived entry {} of term {} cannot follow entry {index} of term {term}",
                self.index, self.term
            )
        } else {
            return Ok(());
        };
        Err(Error::Archive(problem))
    }

    /// Decodes the entry as a node would apply it.
    pub fn decode_entry(&self) -> Result<Entry, Error> {
        let at = Position {
            term: self.term,
            index: self.index,
        };
        decode_apply_entry(at, self.body.clone()).map_err(|source| Error::Io {
            what: format!("could not decode archived entry {}", self.index),
            source,
        })
    }

    /// Returns whether the entry is a `/boot` import. A running node calls this for every entry that it archives, so
    /// the entry is decoded only as far as necessary.
    fn is_boot(&self) -> Result<bool, Error> {
        let load = codec::decode_load(&self.body).map_err(|source| Error::Io {
            what: format!("could not decode entry {} for archiving", self.index),
            source,
        })?;
        Ok(load.is_some_and(|load| load.form() == LoadFormat::Boot))
    }
}

/// A description of an entry, for operators who search the log archive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryDescription {
    /// When the entry was proposed, in microseconds since the Unix epoch. `None` unless the entry is a write, an
    /// interactive transaction or a completed load.
    pub time_us: Option<i64>,
    /// The entry's SQL statements, or a summary of a load. Empty for other kinds of entry.
    pub text: String,
    /// The name of the user who sent the entry, if the entry records one.
    pub user: Option<String>,
    /// Whether the entry replaces the database with a file that is not in the log (`/boot`).
    pub is_boot: bool,
    /// Whether the entry executes a SQL dump, whose statements are not in `text`.
    pub is_sql_dump: bool,
    /// Whether the entry or any of its statements returned an error. Other statements may still have taken effect.
    pub has_error: bool,
    /// Whether the entry is a request that contains no write. The log contains such a request if it has the level
    /// `strong`, or if a query in it could not be prepared, e.g. because of a missing table.
    pub is_read_only: bool,
}

fn describe_entry(entry: &Entry) -> EntryDescription {
    let (time_us, text) = match entry.action() {
        Some(CommandAction::Write(write)) => {
            let sql: Vec<&str> = write
                .statements
                .iter()
                .map(|statement| statement.sql.as_str())
                .collect();
            (write.clock_us, sql.join("; "))
        }
        Some(CommandAction::Load(LoadEntry {
            undo: Some(undo),
            clock_us,
            ..
        })) => {
            let noun = if undo.undone_indexes.len() == 1 {
                "entry"
            } else {
                "entries"
            };
            let indexes = Vec::from_iter(undo.undone_indexes.iter().map(u64::to_string));
            (*clock_us, format!("(an undo of {noun} {})", indexes.join(", ")))
        }
        Some(CommandAction::Load(load)) => {
            let text = match load.form() {
                LoadFormat::Cancel => return EntryDescription::default(),
                _ if load.restore.is_some() => "(a backup was restored)",
                LoadFormat::File => "(a SQLite file replaced the database)",
                LoadFormat::Sql => "(a SQL dump was loaded)",
                LoadFormat::Tables => "(tables were restored)",
                LoadFormat::Boot => "(a SQLite file replaced the database through /boot)",
                LoadFormat::Restore => "(the cluster was restored from a backup)",
            };
            (load.clock_us, text.to_owned())
        }
        Some(CommandAction::Transaction(transaction)) => {
            let statements = transaction.statements.iter();
            let sql: Vec<&str> = statements
                .filter(|it| !it.can_skip)
                .filter_map(|it| Some(it.statement.as_ref()?.sql.as_str()))
                .collect();
            (transaction.clock_us, sql.join("; "))
        }
        Some(CommandAction::ChangeSettings(change)) if change.clock_us != 0 => {
            let name = change.foreign_keys.map_or("time_zone", |_| "foreign_keys");
            (change.clock_us, format!("(the {name} setting was changed)"))
        }
        Some(
            CommandAction::Settings(_)
            | CommandAction::Chunk(_)
            | CommandAction::Verify(_)
            | CommandAction::ChangeSettings(_)
            | CommandAction::Abort(_)
            | CommandAction::RaiseVersion(_),
        )
        | None => return EntryDescription::default(),
    };
    EntryDescription {
        time_us: Some(time_us),
        text,
        user: match &entry.body {
            EntryBody::Command(command) => command.author.as_ref().map(|author| author.name.clone()),
            EntryBody::Blank | EntryBody::Membership(_) => None,
        },
        is_boot: is_boot(entry),
        is_sql_dump: matches!(entry.action(), Some(CommandAction::Load(load)) if load.form() == LoadFormat::Sql),
        has_error: matches!(&entry.body, EntryBody::Command(command) if command.has_error),
        is_read_only: match entry.action() {
            Some(CommandAction::Write(write)) => !write.statements.iter().any(|statement| may_write(&statement.sql)),
            _ => false,
        },
    }
}

/// Returns whether any statement in `sql` may be a write. SQLite cannot report this, because the schema from the time of
/// the entry is not available.
fn may_write(sql: &str) -> bool {
    sql_syntax::split_statements(sql).any(|statement| match sql_syntax::classify(statement) {
        StatementKind::Query
        | StatementKind::Control(_)
        | StatementKind::Get(_)
        | StatementKind::Set(..)
        | StatementKind::Timeout(_) => false,
        StatementKind::Insert | StatementKind::UpdateOrDelete | StatementKind::CreateTemp | StatementKind::Other => {
            true
        }
    })
}

fn is_boot(entry: &Entry) -> bool {
    matches!(entry.action(), Some(CommandAction::Load(load)) if load.form() == LoadFormat::Boot)
}

/// The content hash of the database after a given entry.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct VerifiedContent {
    /// The log index.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// The hash; see docs/internals/formats.md#content-hash.
    #[prost(fixed64, tag = "2")]
    pub hash: u64,
}

/// A range of entries in which write timestamps never jump backward.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MonotonicRange {
    /// Index of the first entry.
    pub first: u64,
    /// Index after the last entry.
    pub end: u64,
}

/// Returns the Quorlite and SQLite versions of this build.
pub fn release_versions() -> String {
    format!("quorlite {}, SQLite {}", env!("CARGO_PKG_VERSION"), sqlite::version())
}

/// Performs point-in-time recovery by applying archived entries to a base backup, without Raft.
///
/// Invariants:
///
/// * Entries are applied as on a running node: in log order and exactly once.
/// * The replay stops if it diverges from the cluster. It compares the [`Revision`] after each segment that records
///   one, the hash of the range that each `Verify` entry names, and the result that the leader has recorded in each entry.
pub struct ArchiveReplay {
    databases: Arc<Databases>,
    applier: Applier,
    undo: Option<Box<UndoObserver>>,
    /// The ranges that the replay has hashed, by log index. Each is kept until a segment provides the cluster's hash for
    /// the same index or a later one.
    hashed_ranges: BTreeMap<u64, (VerifyEntry, HashedRange)>,
    /// The log indexes of the ranges that matched the cluster's, as did all earlier ranges of their pass.
    matched_ranges: BTreeSet<u64>,
    /// The last index at which the replay is known to match the cluster.
    last_valid_index: u64,
    /// The index at which the last pass began whose ranges all matched the cluster's.
    last_verified_index: u64,
    /// Number of the cluster's hashes that the replay has matched.
    matched_hashes: u64,
    /// Which differences from the cluster stop the next calls of [`Self::apply`].
    pub checks: ReplayChecks,
}

/// Which differences from the cluster stop an [`ArchiveReplay`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayChecks {
    /// Every difference.
    All,
    /// Only a difference from the result that the leader has logged, which every node has reproduced or copied. This is
    /// for the segments of a leader that was repaired later, whose other hashes may be wrong.
    LoggedResults,
    /// None, because the operator has forced the restore.
    None,
}

impl ArchiveReplay {
    /// Starts a replay in the empty directory `dir` from a base backup ([`backup::BackupKind::Archive`]), whose file is
    /// moved into `dir`. This call blocks.
    ///
    /// `extensions` must include all of the cluster's extensions that are not built in, or the database cannot be
    /// opened. `runner` determines whether the replay may use threads.
    pub fn begin(
        dir: &Path,
        extensions: Vec<LocalExtension>,
        runner: Runner,
        base_backup: &Path,
    ) -> Result<Self, Error> {
        let mut config = Config {
            extensions,
            ..Config::new(dir.to_owned(), String::new(), String::new())
        };
        let databases = Databases::open_scratch(&config, runner)?;
        let building = databases.begin_generation()?;
        let path = building.database();
        std::fs::rename(base_backup, &path).map_err(Error::io(format!("could not write {}", path.display())))?;
        databases.switch(building)?;
        let applied = ReplicaDatabase::open(&databases.path(), databases.options())?.applied();
        drop(databases);
        // The cluster settings affect statement results, so reopen the database with them.
        if let Some(settings) = applied.settings {
            config.foreign_keys = settings.foreign_keys;
        }
        let replay = Self::open(&config, runner)?;
        if replay.applier.applied().position.is_none_or(|at| at.index > INDEX_MAX) {
            return Err(Error::Archive("base backup has no valid log position".to_owned()));
        }
        Ok(replay)
    }

    /// Like [`Self::begin`], for any SQLite file. The result can be read like a replayed database, but no entries can be
    /// applied to it.
    pub fn import(dir: &Path, extensions: Vec<LocalExtension>, runner: Runner, file: &Path) -> Result<Self, Error> {
        let config = Config {
            extensions,
            ..Config::new(dir.to_owned(), String::new(), String::new())
        };
        let databases = Databases::open_scratch(&config, runner)?;
        load::validate(file, databases.options(), || true)?;
        let empty = ReplicaDatabase::open(&databases.path(), databases.options())?;
        let building = databases.begin_generation()?;
        let path = building.database();
        std::fs::rename(file, &path).map_err(Error::io(format!("could not write {}", path.display())))?;
        load::adopt(&path, empty.writer().committed(), empty.writer())?;
        drop(empty);
        databases.switch(building)?;
        drop(databases);
        Self::open(&config, runner)
    }

    fn open(config: &Config, runner: Runner) -> Result<Self, Error> {
        let databases = Arc::new(Databases::open_scratch(config, runner)?);
        let parts = ApplierParts {
            loads: Loads::new(databases.clone()),
            ..ApplierParts::default()
        };
        let applier = Applier::new(ReplicaDatabase::open(&databases.path(), databases.options())?, parts);
        let index = applier.applied().position.map_or(0, |at| at.index);
        Ok(Self {
            databases,
            applier,
            undo: None,
            hashed_ranges: BTreeMap::new(),
            matched_ranges: BTreeSet::new(),
            last_valid_index: index,
            last_verified_index: index,
            matched_hashes: 0,
            checks: ReplayChecks::All,
        })
    }

    /// Applies the entries of `segment` up to the recovery target, ignoring any that were already applied. This call
    /// blocks.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Archive`] if the segment does not continue the replayed log, and [`Error::ArchiveMismatch`] if
    /// the result diverges from the cluster.
    pub fn apply(&mut self, segment: &ArchiveSegment, target: RecoveryTarget) -> Result<ReplayStop, Error> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        let first = self.index() + 1;
        let mut term = self.applier.applied().position.map_or(0, |at| at.term);
        let remaining = segment.entries.iter().skip_while(|entry| entry.index < first);
        for (next, archived) in (first..).zip(remaining) {
            // A gap after the target does not matter.
            if matches!(target, RecoveryTarget::Index(last) if next > last) {
                self.apply_batch(&mut batch)?;
                return Ok(ReplayStop::TargetReached);
            }
            if let Err(error) = archived.check_follows(next - 1, term) {
                self.last_valid_index = self.index();
                return Err(error);
            }
            term = archived.term;
            let entry = archived.decode_entry()?;
            if target.is_before_entry(&entry) {
                self.apply_batch(&mut batch)?;
                return Ok(ReplayStop::TargetReached);
            }
            let verify = match entry.action() {
                Some(CommandAction::Verify(verify)) => Some(verify.clone()),
                _ => None,
            };
            batch.push(entry);
            bytes += archived.body.len();
            if let Some(verify) = verify {
                // The hash must cover exactly this index, so end the batch here.
                self.apply_batch(&mut batch)?;
                let range = scan::hash_range(&self.databases, &verify)?;
                self.hashed_ranges.insert(next, (verify, range));
            } else if batch.len() == BATCH_ENTRIES_MAX || bytes >= BATCH_BYTES_MAX {
                self.apply_batch(&mut batch)?;
                bytes = 0;
            }
        }
        self.apply_batch(&mut batch)?;
        if self.checks == ReplayChecks::All {
            self.check_divergence(segment)?;
        }
        Ok(ReplayStop::EndOfSegment)
    }

    fn apply_batch(&mut self, batch: &mut Vec<Entry>) -> Result<(), Error> {
        self.applier.set_difference_policy(match self.checks {
            ReplayChecks::None => DifferencePolicy::OverrideThrough(Position {
                term: u64::MAX,
                index: u64::MAX,
            }),
            // A new connection would not record the changes that the undo needs.
            ReplayChecks::All | ReplayChecks::LoggedResults if self.undo.is_some() => DifferencePolicy::Refuse,
            ReplayChecks::All | ReplayChecks::LoggedResults => DifferencePolicy::Retry,
        });
        match self.apply_entries(batch) {
            Err(sqlite::Error::DifferentResult { index }) => {
                self.last_valid_index = self.last_valid_index.max(self.applier.last_matched_index());
                Err(Error::ArchiveMismatch(index))
            }
            applied => Ok(applied?),
        }
    }

    fn apply_entries(&mut self, batch: &mut Vec<Entry>) -> Result<(), sqlite::Error> {
        if let Some(undo) = &mut self.undo {
            for entry in batch.drain(..) {
                if undo.selected.contains(&entry.position.index) {
                    let EntryDescription {
                        time_us, text, user, ..
                    } = describe_entry(&entry);
                    let sql = sql_syntax::abbreviate(&text);
                    undo.labels.push(EntryLabel { time_us, sql, user });
                }
                undo.apply_entry(&mut self.applier, &entry)?;
            }
        }
        while !batch.is_empty() {
            let mut replies = Vec::new();
            self.applier.apply_prefix(batch, &mut replies)?;
            batch.drain(..replies.len());
        }
        Ok(())
    }

    /// Compares the cluster's hash of a range with the replay's.
    fn check_range(&mut self, verified: &VerifiedContent) -> Result<(), Error> {
        let Some((entry, range)) = self.hashed_ranges.remove(&verified.index) else {
            return Ok(());
        };
        self.hashed_ranges = self.hashed_ranges.split_off(&verified.index);
        if range.hash != verified.hash {
            self.last_valid_index = self.last_verified_index;
            return Err(Error::ArchiveMismatch(verified.index));
        }
        self.matched_hashes += 1;
        if entry.pass_index == 0 {
            self.matched_ranges.clear();
        }
        if entry.previous_index == 0 || self.matched_ranges.contains(&entry.previous_index) {
            self.matched_ranges.insert(verified.index);
            // One matching range says nothing about the other rows.
            if range.next.is_none() {
                let pass_index = if entry.pass_index == 0 {
                    verified.index
                } else {
                    entry.pass_index
                };
                self.last_verified_index = self.last_verified_index.max(pass_index);
            }
        }
        Ok(())
    }

    fn check_divergence(&mut self, segment: &ArchiveSegment) -> Result<(), Error> {
        for verified in &segment.content_hashes {
            self.check_range(verified)?;
        }
        let revision = self.revision();
        // Revisions can be compared only if the replay is at the end of the segment and the leader recorded a revision
        // for the segment.
        let is_comparable = segment.range().1 == revision.index && !segment.revision.is_empty();
        if is_comparable && segment.revision != revision.id {
            return Err(Error::ArchiveMismatch(revision.index));
        }
        if is_comparable {
            self.matched_hashes += 1;
            self.last_valid_index = revision.index;
        }
        Ok(())
    }

    /// Prepares the undo of future entries. [`Self::apply`] can then fail with [`sqlite::Error::UndoRefused`].
    pub fn begin_undo(&mut self, selected: BTreeSet<u64>, options: UndoOptions) {
        debug_assert!(
            selected.first() > Some(&self.index()),
            "an entry has already been replayed"
        );
        self.undo = Some(Box::new(UndoObserver::new(selected, options)));
    }

    /// Returns the undo that [`Self::begin_undo`] has prepared.
    ///
    /// # Errors
    ///
    /// Returns [`sqlite::Error::UndoRefused`] if the replay has not reached the first entry to undo.
    pub fn undo(&mut self) -> Result<ReplayedUndo<'_>, sqlite::Error> {
        let writer = self.applier.writer_mut();
        let undo = self
            .undo
            .as_deref_mut()
            .and_then(move |observer| observer.borrow_with(writer));
        undo.ok_or_else(|| sqlite::Error::UndoRefused("the log has no such entry".to_owned()))
    }

    /// Returns the last index at which the replay is known to match the cluster. Use this index as the new recovery
    /// target after [`Self::apply`] fails.
    pub fn last_valid_index(&self) -> u64 {
        self.last_valid_index
    }

    /// Returns the index of the last applied entry.
    pub fn index(&self) -> u64 {
        self.applier.applied().position.map_or(0, |at| at.index)
    }

    /// Returns how many of the cluster's recorded hashes the replay has compared and matched.
    pub fn matched_hashes(&self) -> u64 {
        self.matched_hashes
    }

    /// Returns the revision of the current content.
    pub fn revision(&self) -> Revision {
        Revision::from_applied(&self.applier.applied())
    }

    /// Computes the content hash. Blocks while it reads the entire database.
    pub fn content_hash(&self) -> Result<u64, Error> {
        Ok(scan::hash_database(&self.databases)?)
    }

    /// Writes the replayed content to `file` as a SQLite database without Quorlite's internal tables, and returns the
    /// number of bytes written. This call blocks.
    pub fn save_database(&self, file: &mut File) -> Result<u64, Error> {
        let mut bytes = 0;
        self.stream_database(&mut |chunk| {
            bytes += chunk.len() as u64;
            file.write_all(chunk)
                .map_err(sqlite::Error::io("write the restored database"))
        })?;
        Ok(bytes)
    }

    /// Ends the replay, and returns the path of its database file, which then needs no WAL. Unlike
    /// [`Self::save_database`], this needs no space for a copy, but the file includes Quorlite's internal tables. This
    /// call blocks.
    pub fn close(self) -> Result<PathBuf, Error> {
        let index = self.index();
        let Self { databases, applier, .. } = self;
        // This waits for a checkpoint in the background, which would block the final checkpoint.
        drop(applier);
        let path = databases.path();
        let database = ReplicaDatabase::open(&path, databases.options())?;
        match database.writer().open_checkpointer()?.finish(index)? {
            Some(progress) if !progress.is_blocked_by_reader() => Ok(path),
            Some(_) | None => Err(Error::Archive("the replayed database is still in use".to_owned())),
        }
    }

    /// Opens a snapshot of the replayed database for a backup, like [`BackupSource::begin_backup`]. This call blocks.
    pub fn begin_backup(
        &self,
        kind: &backup::BackupKind,
        cancel: &QueryCancelToken,
    ) -> Result<BackupSnapshot, sqlite::Error> {
        backup::open_snapshot(&self.databases, kind, cancel)
    }

    /// Streams the content to `sink` as a SQLite database without Quorlite's internal tables.
    pub(crate) fn stream_database(
        &self,
        sink: &mut dyn FnMut(&[u8]) -> Result<(), sqlite::Error>,
    ) -> Result<(), Error> {
        let snapshot = self.begin_backup(&backup::BackupKind::File(JournalMode::Wal), &QueryCancelToken::new())?;
        let mut failure = None;
        let written = snapshot.write(&mut |chunk| match sink(chunk.as_ref()) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => {
                failure = Some(error);
                ControlFlow::Break(())
            }
        });
        match failure {
            Some(error) => Err(error.into()),
            None => Ok(written?),
        }
    }
}

/// The point at which a replay stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// Stop before the first write in this range whose timestamp is later than this time, in microseconds since the Unix
    /// epoch, or at the end of the range. Outside the range, the same time may occur again because a clock jumped.
    TimeIn(i64, MonotonicRange),
    /// Stop after the entry at this index, or at the end of the archive if that comes first.
    Index(u64),
    /// Stop at the end of the archive.
    End,
}

impl RecoveryTarget {
    /// Returns whether the recovery target is before `entry`, so that `entry` must not be applied.
    fn is_before_entry(self, entry: &Entry) -> bool {
        match self {
            Self::TimeIn(target_us, range) => {
                let index = entry.position.index;
                let is_later = || describe_entry(entry).time_us.is_some_and(|time_us| time_us > target_us);
                index >= range.end || index >= range.first && is_later()
            }
            Self::Index(index) => entry.position.index > index,
            Self::End => false,
        }
    }
}

/// Where [`ArchiveReplay::apply`] stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayStop {
    /// At the recovery target.
    TargetReached,
    /// At the end of the segment.
    EndOfSegment,
}
