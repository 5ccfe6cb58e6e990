//! The change log stores captured row changes on disk for change data capture (CDC), the change feed and live queries.
//!
//! The applier appends the changes of each batch before committing the batch, and readers tail the files. Changes are
//! stored as [`ChangeGroup`]s, usually one per log entry. The change log is split into segment files so that old
//! changes can be deleted. Each file is named after the index that precedes its first entry:
//!
//! ```text
//!  DATA_DIR/cdc/00000000000000000812.changes     changes after entry 812
//!  ┌────────┬─────────────────────────────┬─────────────────────────────┬───
//!  │ header │ length │ ChangeGroup │ hash │ length │ ChangeGroup │ hash │ …
//!  └────────┴─────────────────────────────┴─────────────────────────────┴───
//! ```
//!
//! Every batch ends with a group for its last entry, even if that entry changed no rows. This distinguishes "no
//! changes" from "changes lost". For example, if one file ends at entry 900 and the next starts after entry 905,
//! readers report a gap from 901 to 905.
//!
//! Invariants:
//!
//! * A batch's changes are written before the batch commits in SQLite, and are fsynced before the database is fsynced.
//!   At startup, changes after the applied index are truncated, because reapplying those entries captures them again.
//! * A power loss can also keep a commit and lose its changes. The node then [rewinds](sqlite::rewind_wal) the database
//!   before it opens the change log. Changes that are still missing become a gap, and are reported as lost.
//! * A segment's header is fsynced before the segment is used.
//! * If the disk is full, the oldest segments are deleted. Changes that still cannot be written become a gap between two
//!   segments, and the write that caused them succeeds.
//! * A failed fsync stops the node before the database is fsynced (invariant D5). It may have lost changes that readers
//!   are already entitled to, so it cannot be turned into a gap.
//! * Readers see only published changes. A new segment starts only while no commit is pending, so all unpublished changes
//!   are at the end of the last segment.
//! * A snapshot from another node includes the segments that this node is missing, if the sender still has them. Those
//!   files are stored next to the received database, and are moved into the change log only when that database becomes
//!   current.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, io};

use parking_lot::Mutex;
use prost::Message;
use protocol::capture::CapturedTables;
use protocol::changes::ChangeGroup;
use sqlite::EncodedGroup;
use sqlite::storage::disk;
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::{info, warn};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::changes::file::{SegmentFile, SegmentSyncs};
use crate::changes::frames::FrameReader;

pub(crate) mod capture;
mod file;
mod frames;
pub mod reader;
pub mod transfer;

/// Name of the change log's directory within the data directory.
pub const CHANGES_DIR: &str = "cdc";
/// Name of the file that stores the log index of the last entry whose changes CDC has delivered.
const DELIVERED_FILE: &str = "delivered";
const SEGMENT_FILE_EXTENSION: &str = "changes";

/// Segment size threshold. Once it is reached, the next batch starts a new segment.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;
/// The number of segments into which the size limit and the age limit are divided. For example, a new segment starts
/// once the active segment reaches `bytes_max / SEGMENTS_PER_RETENTION_LIMIT` bytes. Only whole segments are deleted, so this number
/// sets the granularity of retention.
const SEGMENTS_PER_RETENTION_LIMIT: u32 = 8;
/// Size of the write buffer for a batch's changes.
const BUFFER_BYTES: usize = 1024 * 1024;

const MAGIC: &[u8; 8] = b"QLCHANG2";
const HEADER_BYTES: usize = 48;

/// Retention limits for the change log.
#[derive(Clone, Copy, Debug)]
pub struct ChangeLimits {
    /// How long changes are retained. If CDC is enabled, changes that have not been delivered yet are retained longer.
    pub age_max: Duration,
    /// Maximum size on disk in bytes, or 0 for no limit.
    pub bytes_max: u64,
    /// Whether `bytes_max` also deletes changes that CDC has not delivered.
    pub discards_undelivered: bool,
}

impl ChangeLimits {
    /// Returns the segment size threshold for these limits.
    fn segment_bytes(&self) -> u64 {
        match self.bytes_max {
            0 => SEGMENT_BYTES,
            bytes_max => SEGMENT_BYTES.min(bytes_max / u64::from(SEGMENTS_PER_RETENTION_LIMIT)),
        }
    }
}

/// A node's retained row changes. Cheap to clone.
#[derive(Clone)]
pub struct ChangeLog(Arc<Shared>);

struct Shared {
    dir: PathBuf,
    limits: ChangeLimits,
    segments: Mutex<VecDeque<Segment>>,
    /// Index of the last entry whose changes can be read.
    last_readable_index: watch::Sender<u64>,
    /// The index of the last entry whose changes have been delivered to the CDC endpoint, as far as this node knows.
    delivered: AtomicU64,
    requested_tables: Mutex<Option<CapturedTables>>,
    /// How often this node fetches the other nodes' CDC delivery index, or `None` if retention does not wait for
    /// delivery.
    delivery_poll_interval: Mutex<Option<Duration>>,
    syncs: SegmentSyncs,
    /// See [`ChangeLog::take_loss`].
    loss: Mutex<Option<String>>,
}

/// One file of the change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Segment {
    /// The log index that precedes the first entry in this file.
    after: u64,
    /// Index of the last entry in this segment. The file also contains later entries if the next segment was imported
    /// from a node that started it at an earlier index. Those entries must be read from the next segment.
    through: u64,
    /// Length of the file in bytes, excluding any changes that have not been published.
    bytes: u64,
    /// Number of entries with changes in all earlier segments, including deleted ones.
    groups_before: u64,
    /// Number of entries with changes in this file.
    groups: u64,
    /// Timestamp of the entry that precedes this file, in microseconds since the Unix epoch.
    since_us: i64,
    /// When this node noticed that `since_us` is in the future. The timestamp is not corrected, because this node's own
    /// clock may be the wrong one, and all segments would then expire when that clock is set.
    found_ahead_at: Option<Instant>,
    /// The value of [`ChangeWriter::import_count`] when this segment was added. Importing another node's segments can
    /// replace a file with a different file of the same name, and readers use this field to detect the replacement.
    import_count: u32,
    /// Whether this is the first segment only because the earlier changes were lost. The header then states that the
    /// previous segment ends at index 0.
    follows_loss: bool,
}

impl Segment {
    /// Returns the time since this segment began.
    fn age(&self, now_us: i64) -> Duration {
        let age_us = u64::try_from(now_us.saturating_sub(self.since_us)).unwrap_or(0);
        let observed_age = self.found_ahead_at.map_or(Duration::ZERO, |at| at.elapsed());
        observed_age.max(Duration::from_micros(age_us))
    }

    fn path(&self, dir: &Path) -> PathBuf {
        segment_path(dir, self.after)
    }

    /// Reads the file, and counts this segment's entries after index `after` that have changes.
    fn count_after(&self, dir: &Path, after: u64) -> io::Result<u64> {
        let mut frames = FrameReader::new(File::open(self.path(dir))?, HEADER_BYTES as u64..self.bytes);
        let mut count = 0;
        while let Some((group, has_content)) = frames.read_group_header()?
            && group.index <= self.through
        {
            count += u64::from(group.index > after && !group.has_more && has_content);
        }
        Ok(count)
    }

    fn encode_header(&self, previous: Option<&Self>) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..8].copy_from_slice(MAGIC);
        let previous_through = previous.map_or(self.after, |previous| previous.through);
        let numbers = [
            self.after,
            if self.follows_loss { 0 } else { previous_through },
            self.groups_before,
            self.since_us as u64,
        ];
        for (i, number) in numbers.into_iter().enumerate() {
            header[8 + i * 8..][..8].copy_from_slice(&number.to_le_bytes());
        }
        let hash = xxh3_64(&header[..40]);
        header[40..].copy_from_slice(&hash.to_le_bytes());
        header
    }

    /// Reads a segment header. Returns the segment and the index of the last entry in the previous segment. The caller
    /// must fill in `through` and `groups`, which the header does not contain.
    fn read_header(path: &Path) -> io::Result<(Self, u64)> {
        let mut header = [0; HEADER_BYTES];
        let file = File::open(path)?;
        file.read_exact_at(&mut header, 0)?;
        let bytes = file.metadata()?.len();
        // A power loss can keep the size of a new file without its content.
        if bytes == HEADER_BYTES as u64 && header == [0; HEADER_BYTES] {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let number = |i: usize| {
            let mut bytes = [0; 8];
            bytes.copy_from_slice(&header[8 + i * 8..][..8]);
            u64::from_le_bytes(bytes)
        };
        if header[..8] != *MAGIC || xxh3_64(&header[..40]) != number(4) {
            let message = format!("{} is not a valid change log segment", path.display());
            return Err(io::Error::new(ErrorKind::InvalidData, message));
        }
        let segment = Self {
            after: number(0),
            through: number(0),
            bytes,
            groups_before: number(2),
            groups: 0,
            since_us: number(3) as i64,
            found_ahead_at: None,
            import_count: 0,
            follows_loss: number(1) == 0 && number(0) > 0,
        };
        Ok((segment, number(1)))
    }
}

impl ChangeLog {
    /// Opens the change log in `dir` for a node whose applied index is `applied`. Returns the log and its writer.
    ///
    /// Unreadable files are left in place, and their changes appear as a gap.
    pub fn open(dir: PathBuf, limits: ChangeLimits, applied: u64) -> (Self, ChangeWriter) {
        // If the database has returned to before the oldest segment, retention has deleted the earlier changes.
        let files = list_segments(&dir).unwrap_or_default();
        let is_ahead = files.first().is_some_and(|(after, _)| *after > applied);
        let segments = recover_segments(&dir, applied).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                warn!(%error, "could not read the existing change log");
            }
            VecDeque::new()
        });
        let delivered = fs::read_to_string(dir.join(DELIVERED_FILE)).ok();
        let delivered = delivered.and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        let log = Self(Arc::new(Shared {
            dir,
            limits,
            last_readable_index: watch::Sender::new(segments.back().map_or(0, |last| last.through)),
            segments: Mutex::new(segments),
            delivered: AtomicU64::new(delivered),
            requested_tables: Mutex::default(),
            delivery_poll_interval: Mutex::default(),
            syncs: SegmentSyncs::default(),
            loss: Mutex::default(),
        }));
        let mut writer = ChangeWriter {
            log: log.clone(),
            file: None,
            buffer: Vec::new(),
            written: 0,
            committed: (0, 0),
            has_pending_commits: false,
            is_rotation_due: false,
            groups: 0,
            last_group_index: 0,
            has_lost_changes: false,
            capture_start: is_ahead.then_some(applied),
            import_count: 0,
        };
        writer.reopen();
        if let Some(file) = &writer.file {
            // The previous process may have been killed before its fsync. A failure is recorded, and stops the node.
            log.0.syncs.sync_new_file(file).ok();
        }
        (log, writer)
    }

    /// Returns the index after which a new consumer begins without a gap. Returns `None` if changes from before the
    /// oldest segment were lost, or if there is no segment.
    pub fn first_position(&self) -> Option<u64> {
        let first = self.0.segments.lock().front().copied()?;
        (!first.follows_loss).then_some(first.after)
    }

    /// Returns a description of the latest loss of changes since the previous call.
    pub fn take_loss(&self) -> Option<String> {
        self.0.loss.lock().take()
    }

    fn record_loss(&self, description: String) {
        *self.0.loss.lock() = Some(description);
    }

    /// Fsyncs the changes that have been written so far. Any thread can call this.
    ///
    /// # Errors
    ///
    /// See [`Self::check_sync_failure`].
    pub(crate) fn flush(&self) -> Result<(), sqlite::Error> {
        self.0.syncs.flush()
    }

    /// Returns a fatal error if any fsync of the change log has failed.
    fn check_sync_failure(&self) -> Result<(), sqlite::Error> {
        self.0.syncs.check_failure()
    }

    /// Returns the index that precedes the oldest retained entry, or 0 if the log is empty.
    pub fn starts_after(&self) -> u64 {
        self.0.segments.lock().front().map_or(0, |first| first.after)
    }

    /// Returns the index of the last entry whose changes can be read, or 0 if nothing was captured.
    pub fn last_index(&self) -> u64 {
        *self.0.last_readable_index.borrow()
    }

    /// Counts the retained entries after index `after` that have changes. Reads at most one segment file.
    pub fn count_after(&self, after: u64) -> io::Result<u64> {
        let segments: Vec<Segment> = self.0.segments.lock().iter().copied().collect();
        let i = segments.iter().rposition(|segment| segment.after <= after);
        let later = segments.get(i.map_or(0, |i| i + 1)..).unwrap_or_default();
        let mut count = later.iter().map(|segment| segment.groups).sum();
        if let Some(segment) = i.map(|i| segments[i]).filter(|segment| segment.through > after) {
            count += segment.count_after(&self.0.dir, after)?;
        }
        Ok(count)
    }

    /// Returns the directory that contains the segment files.
    pub fn dir(&self) -> &Path {
        &self.0.dir
    }

    /// Records that a consumer on this node is waiting for `tables` to be captured.
    pub fn request_capture(&self, tables: &CapturedTables) {
        self.0.requested_tables.lock().get_or_insert_default().add(tables);
    }

    /// Returns the tables of all calls of [`Self::request_capture`] that have not been fulfilled.
    pub fn requested_tables(&self) -> Option<CapturedTables> {
        self.0.requested_tables.lock().clone()
    }

    /// Ends the request for capture if `captured` fulfills it.
    pub fn fulfill_capture_request(&self, captured: &CapturedTables) {
        self.0
            .requested_tables
            .lock()
            .take_if(|tables| captured.includes(tables));
    }

    /// Retains changes regardless of their age until [`Self::set_delivered`] reports them as delivered. The size limit
    /// applies to them only with [`ChangeLimits::discards_undelivered`]. The node fetches the other nodes' delivery index
    /// every `delivery_poll_interval`.
    pub fn retain_until_delivered(&self, delivery_poll_interval: Duration) {
        *self.0.delivery_poll_interval.lock() = Some(delivery_poll_interval);
    }

    /// Returns how often this node fetches the other nodes' CDC delivery index, or `None` if retention does not wait
    /// for delivery.
    pub fn delivery_poll_interval(&self) -> Option<Duration> {
        *self.0.delivery_poll_interval.lock()
    }

    /// Returns the index of the last entry whose changes have been delivered to the CDC endpoint, as far as this node
    /// knows.
    pub fn delivered(&self) -> u64 {
        self.0.delivered.load(Ordering::Relaxed)
    }

    /// Records that all changes up to `index` have been delivered.
    pub fn set_delivered(&self, index: u64) {
        self.0.delivered.fetch_max(index, Ordering::Relaxed);
    }

    /// Saves the delivered index to a file, so that it survives a restart.
    pub fn save_delivered_index(&self) -> io::Result<()> {
        let path = self.0.dir.join(DELIVERED_FILE);
        let next = self.0.dir.join("delivered.new");
        fs::create_dir_all(&self.0.dir)?;
        fs::write(&next, format!("{}\n", self.delivered()))?;
        fs::rename(next, path)
    }

    /// Deletes the oldest segment to free disk space. Returns false, without deleting anything, if only the active
    /// segment remains.
    pub fn delete_oldest_segment(&self) -> bool {
        let mut segments = self.0.segments.lock();
        if segments.len() < 2 {
            return false;
        }
        self.remove_first_segment(&mut segments, "the disk is nearly full");
        true
    }

    /// Returns the active segment (the segment being appended to) if it has changes and is old enough to be rotated.
    fn segment_to_rotate(&self, now_us: i64) -> Option<Segment> {
        let span = self.0.limits.age_max / SEGMENTS_PER_RETENTION_LIMIT;
        let last = self.0.segments.lock().back().copied();
        last.filter(|last| last.groups > 0 && last.age(now_us) > span)
    }

    /// Returns whether [`crate::Applier::rotate_change_log_if_old`] would start a new segment.
    pub fn needs_rotation(&self, now_us: i64) -> bool {
        self.segment_to_rotate(now_us).is_some()
    }

    /// Deletes the segments that exceed the retention limits.
    pub fn trim(&self, now_us: i64) {
        let mut segments = self.0.segments.lock();
        for segment in segments.iter_mut().filter(|segment| segment.since_us > now_us) {
            segment.found_ahead_at.get_or_insert_with(Instant::now);
        }
        while let (Some(first), Some(next)) = (segments.front(), segments.get(1)) {
            // The timestamp of a segment's newest change is not stored, so approximate it with the start time of the
            // next segment.
            let is_old = next.age(now_us) > self.0.limits.age_max;
            let is_too_large = self.exceeds_size_limit(&segments);
            let reason = if self.awaits_delivery(first) {
                if !is_too_large || !self.0.limits.discards_undelivered {
                    return;
                }
                "-changes-bytes-max was reached"
            } else if is_old || is_too_large {
                ""
            } else {
                return;
            };
            self.remove_first_segment(&mut segments, reason);
        }
    }

    /// Returns whether the change log exceeds its size limit because CDC has not delivered the oldest changes.
    pub fn has_delivery_backlog(&self) -> bool {
        let segments = self.0.segments.lock();
        let is_retained =
            segments.len() > 1 && !self.0.limits.discards_undelivered && self.awaits_delivery(&segments[0]);
        is_retained && self.exceeds_size_limit(&segments)
    }

    fn awaits_delivery(&self, segment: &Segment) -> bool {
        self.delivery_poll_interval().is_some() && segment.through > self.delivered()
    }

    fn exceeds_size_limit(&self, segments: &VecDeque<Segment>) -> bool {
        let bytes_max = self.0.limits.bytes_max;
        bytes_max > 0 && segments.iter().map(|segment| segment.bytes).sum::<u64>() > bytes_max
    }

    /// Deletes the oldest segment. If `reason` is not empty, the loss of its changes is logged as a warning.
    fn remove_first_segment(&self, segments: &mut VecDeque<Segment>, reason: &str) {
        let Some(first) = segments.pop_front() else { return };
        if !reason.is_empty() {
            warn!(
                from = first.after + 1,
                to = first.through,
                "discarding row changes: {reason}"
            );
        }
        if let Err(error) = disk::remove_file(&first.path(&self.0.dir)) {
            warn!(%error, "could not delete change log segment");
        }
    }
}

/// Returns whether the change log in `dir` extends to the entry `applied`. Modifies no file.
pub fn reaches_index(dir: &Path, applied: u64) -> bool {
    let Some((after, path)) = list_segments(dir).unwrap_or_default().pop() else {
        return false;
    };
    // The earlier segments were fsynced before this one was created.
    if after >= applied {
        return true;
    }
    let find_end = || {
        let (mut segment, _) = Segment::read_header(&path)?;
        recover_segment_end(&mut segment, File::open(&path)?, applied)?;
        io::Result::Ok(segment.through)
    };
    find_end().is_ok_and(|through| through == applied)
}

/// Recovers the segments in `dir`, and truncates everything after index `applied`.
fn recover_segments(dir: &Path, applied: u64) -> io::Result<VecDeque<Segment>> {
    let mut segments = VecDeque::<Segment>::new();
    for (_, path) in list_segments(dir)? {
        let (segment, previous_through) = match Segment::read_header(&path) {
            Ok(read) => read,
            // A crash can leave a file with an incomplete header.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                disk::remove_file(&path)?;
                continue;
            }
            Err(error) => {
                warn!(%error, file = %path.display(), "could not read change log segment; the change feed will have a gap");
                continue;
            }
        };
        if segment.after > applied {
            disk::remove_file(&path)?;
            disk::sync_dir_entry(&path)?;
            continue;
        }
        // Each header records where the previous segment ended, so only the last segment has to be scanned.
        if let Some(previous) = segments.back_mut() {
            previous.through = previous_through;
            previous.groups = segment.groups_before.saturating_sub(previous.groups_before);
        }
        segments.push_back(segment);
    }
    if let Some(last) = segments.back_mut() {
        let path = last.path(dir);
        let file_bytes = last.bytes;
        recover_segment_end(last, File::open(&path)?, applied)?;
        if last.bytes < file_bytes {
            // The removed changes may belong to entries that Raft never committed, so they must not reappear.
            let file = SegmentFile::open(path)?;
            file.truncate(last.bytes)?;
            file.sync()?;
        }
    }
    Ok(segments)
}

/// Scans the last segment, and sets its end to the last complete entry at or before `applied`.
fn recover_segment_end(segment: &mut Segment, file: File, applied: u64) -> io::Result<()> {
    let mut frames = FrameReader::new(file, HEADER_BYTES as u64..segment.bytes);
    segment.bytes = frames.offset();
    while let Some((group, has_content)) = frames.read_group_header()?
        && group.index <= applied
    {
        if !group.has_more {
            segment.through = group.index;
            segment.bytes = frames.offset();
            segment.groups += u64::from(has_content);
        }
    }
    Ok(())
}

/// The changes of one commit, which have been written to the last segment but are not visible to readers yet.
pub(crate) struct PendingChanges {
    log: ChangeLog,
    through: u64,
    /// Length of the segment, including these changes.
    bytes: u64,
    groups: u64,
}

impl PendingChanges {
    /// Makes the changes visible to readers.
    pub(crate) fn publish(&self) {
        if let Some(last) = self.log.0.segments.lock().back_mut() {
            last.through = self.through;
            last.bytes = self.bytes;
            last.groups += self.groups;
        }
        self.log.0.last_readable_index.send_replace(self.through);
    }
}

/// The write side of a [`ChangeLog`], owned by the applier.
pub struct ChangeWriter {
    log: ChangeLog,
    /// The file of the active segment, i.e. the segment being appended to. `None` before the first segment is created,
    /// and after a write failure.
    file: Option<SegmentFile>,
    /// Frames (encoded groups with their length and hash) of the current transaction that have not been written to the
    /// file yet.
    buffer: Vec<u8>,
    /// Length of the file, including uncommitted frames.
    written: u64,
    /// The index of the last entry and the length of the file, as of the last commit, which may be pending.
    committed: (u64, u64),
    /// Whether the current transaction follows a pending commit.
    has_pending_commits: bool,
    /// Set if the active segment is old, but could not be rotated because of pending commits.
    is_rotation_due: bool,
    /// Number of entries with changes in the current transaction.
    groups: u64,
    /// Index of the last entry that has a complete group in the current transaction.
    last_group_index: u64,
    /// Set when changes of the current transaction could not be written.
    has_lost_changes: bool,
    /// An index at which the first segment can begin although no changes were lost, e.g. because that entry has enabled
    /// capture.
    capture_start: Option<u64>,
    /// Number of times that this process has imported segments from another node.
    import_count: u32,
}

impl ChangeWriter {
    /// Opens the last segment for appending.
    fn reopen(&mut self) {
        let last = self.log.0.segments.lock().back().copied();
        self.file = last.and_then(|last| SegmentFile::open(last.path(&self.log.0.dir)).ok());
        self.committed = last.map_or((0, 0), |last| (last.through, last.bytes));
        self.written = self.committed.1;
    }

    /// Resumes capture after index `applied`. If the change log ends before that index, starts a new segment so that
    /// readers see the gap.
    fn resume(&mut self, applied: u64, clock_us: i64) -> io::Result<()> {
        let last = self.log.0.segments.lock().back().copied();
        if last.is_none_or(|last| last.through < applied) {
            self.begin_segment(last, applied, clock_us)?;
        }
        self.log.0.last_readable_index.send_replace(applied);
        Ok(())
    }

    /// Appends a group for entry `index` to the current transaction. `before` is the index and timestamp of the entry
    /// that precedes the transaction.
    ///
    /// # Errors
    ///
    /// If `group` cannot be read or exceeds 4 GiB. Part of the group may have been appended, so the caller must call
    /// [`Self::discard_changes`].
    fn append_group(&mut self, before: EntryStamp, index: u64, mut group: EncodedGroup<'_>) -> io::Result<()> {
        if self.has_lost_changes {
            return Ok(());
        }
        let length = u32::try_from(group.limit()).map_err(|_| io::Error::other("a row change is larger than 4 GiB"))?;
        self.buffer.extend_from_slice(&length.to_le_bytes());
        let mut hash = Xxh3::new();
        // Copy in chunks, so that a large row does not need a large buffer and memory use stays bounded (invariant
        // D12).
        while group.limit() > 0 {
            let start = self.buffer.len();
            self.buffer.resize(start + BUFFER_BYTES.min(group.limit() as usize), 0);
            group.read_exact(&mut self.buffer[start..])?;
            hash.update(&self.buffer[start..]);
            if self.buffer.len() >= BUFFER_BYTES {
                self.write_buffer(before);
            }
            if self.has_lost_changes {
                return Ok(());
            }
        }
        self.buffer.extend_from_slice(&(hash.digest() as u32).to_le_bytes());
        if self.last_group_index != index {
            self.groups += 1;
            self.last_group_index = index;
        }
        Ok(())
    }

    /// Like [`Self::append_group`], but for a group that contains no row changes. Such a group marks either the end of
    /// a batch or a reset. A reset notifies readers that they must rebuild their copies of the data, e.g. because the
    /// database was replaced.
    fn append_marker(&mut self, before: EntryStamp, group: &ChangeGroup) {
        let bytes = group.encode_to_vec();
        if let Err(error) = self.append_group(
            before,
            group.index,
            Read::take(&mut bytes.as_slice(), bytes.len() as u64),
        ) {
            self.discard_changes(&error);
        }
    }

    fn append_reset(&mut self, before: EntryStamp, index: u64) {
        info!(index, "resetting the change feed");
        let reset = ChangeGroup {
            index,
            clock_us: before.clock_us,
            is_reset: true,
            ..ChangeGroup::default()
        };
        self.append_marker(before, &reset);
    }

    /// Writes the buffered frames to the file. Must be called before the SQLite transaction commits. If the
    /// transaction's last entry, `through`, has no group yet, appends an empty group to mark the file as complete up to
    /// that index.
    fn finish_batch(&mut self, before: EntryStamp, through: u64) {
        if self.last_group_index != through {
            let groups = self.groups;
            let end = ChangeGroup {
                index: through,
                ..ChangeGroup::default()
            };
            self.append_marker(before, &end);
            self.groups = groups;
        }
        self.write_buffer(before);
    }

    /// Records that the transaction has committed. Returns its changes, unless they could not be written.
    fn commit(&mut self, through: u64) -> Option<PendingChanges> {
        let groups = std::mem::take(&mut self.groups);
        if std::mem::take(&mut self.has_lost_changes) {
            return None;
        }
        self.committed = (through, self.written);
        Some(PendingChanges {
            log: self.log.clone(),
            through,
            bytes: self.written,
            groups,
        })
    }

    /// Removes everything that has not been published.
    fn discard_pending(&mut self) {
        let published_bytes = self.log.0.segments.lock().back().map_or(0, |last| last.bytes);
        if self.committed.1 > published_bytes {
            // Reopen the file, because a failed write may have closed it.
            let written = self.written;
            self.reopen();
            self.written = written;
        }
        self.has_pending_commits = false;
        self.rollback();
    }

    /// Removes everything that the current transaction has appended.
    fn rollback(&mut self) {
        self.buffer.clear();
        self.groups = 0;
        self.last_group_index = 0;
        self.has_lost_changes = false;
        let (_, committed) = self.committed;
        if let Some(file) = &self.file
            && self.written > committed
        {
            // Fsync the truncation. A different entry can later commit at the same index, so the rolled-back changes
            // must not reappear after a power loss.
            if let Err(error) = file.truncate(committed).and_then(|()| self.log.0.syncs.sync_file(file)) {
                warn!(%error, "could not truncate the row changes of a rolled-back transaction");
                self.file = None;
            }
            self.written = committed;
        }
    }

    fn write_buffer(&mut self, before: EntryStamp) {
        while !self.buffer.is_empty() {
            match self.try_write_buffer(before) {
                Ok(()) => self.buffer.clear(),
                Err(error) if error.kind() == ErrorKind::StorageFull && self.log.delete_oldest_segment() => {}
                Err(error) => self.discard_changes(&error),
            }
        }
    }

    fn try_write_buffer(&mut self, before: EntryStamp) -> io::Result<()> {
        // Start a new segment if there is no open file, e.g. after a write failure. Otherwise, start a new segment only
        // between transactions.
        let has_uncommitted = self.written > self.committed.1;
        if self.file.is_none() || (!has_uncommitted && self.needs_new_segment(before.index)) {
            if self.has_pending_commits {
                return Err(io::Error::other("an earlier write to the change log has failed"));
            }
            let last = self.log.0.segments.lock().back().copied();
            self.begin_segment(last, before.index, before.clock_us)?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        file.write_at(&self.buffer, self.written)?;
        self.written += self.buffer.len() as u64;
        self.log.0.syncs.record_write(file);
        Ok(())
    }

    /// Returns whether the changes after index `applied` cannot be appended to the active segment.
    fn needs_new_segment(&self, applied: u64) -> bool {
        let (through, bytes) = self.committed;
        self.file.is_none() || through != applied || bytes >= self.log.0.limits.segment_bytes() || self.is_rotation_due
    }

    /// Starts a new segment for the entries after index `applied`.
    fn begin_segment(&mut self, last: Option<Segment>, applied: u64, clock_us: i64) -> io::Result<()> {
        self.log.flush().map_err(io::Error::other)?;
        let follows_loss = match last {
            Some(last) => last.follows_loss && last.after == applied,
            None => self.capture_start != Some(applied),
        };
        let segment = Segment {
            after: applied,
            through: applied,
            bytes: HEADER_BYTES as u64,
            groups_before: last.map_or(0, |last| last.groups_before + last.groups),
            groups: 0,
            since_us: clock_us,
            found_ahead_at: None,
            import_count: self.import_count,
            follows_loss,
        };
        let dir = &self.log.0.dir;
        fs::create_dir_all(dir)?;
        let file = SegmentFile::create(segment.path(dir))?;
        file.write_at(&segment.encode_header(last.as_ref()), 0)?;
        self.log.0.syncs.sync_new_file(&file)?;
        self.file = Some(file);
        self.written = segment.bytes;
        self.committed = (applied, segment.bytes);
        self.is_rotation_due = false;
        {
            let mut segments = self.log.0.segments.lock();
            segments.retain(|known| known.after != applied);
            segments.push_back(segment);
        }
        self.log.trim(clock_us);
        Ok(())
    }

    /// Discards the changes of the current transaction after an error. The next transaction starts a new segment.
    fn discard_changes(&mut self, error: &io::Error) {
        warn!(%error, "could not write row changes; the change feed will have a gap");
        self.log.record_loss(format!("could not write row changes: {error}"));
        self.buffer.clear();
        let (_, committed) = self.committed;
        if let Some(file) = self.file.take() {
            // A failure to truncate is harmless, because readers never read past the committed length.
            file.truncate(committed).ok();
        }
        self.has_lost_changes = true;
    }
}

/// The index and the timestamp of a log entry.
#[derive(Clone, Copy)]
struct EntryStamp {
    index: u64,
    clock_us: i64,
}

/// Returns the path of the segment in `dir` that starts after index `after`.
fn segment_path(dir: &Path, after: u64) -> PathBuf {
    dir.join(format!("{after:020}.{SEGMENT_FILE_EXTENSION}"))
}

/// Lists the segment files in `dir` in log order. Each path is paired with the index that precedes the segment's first
/// entry.
fn list_segments(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let mut files = Vec::new();
    for found in fs::read_dir(dir)? {
        let path = found?.path();
        let is_segment = path
            .extension()
            .is_some_and(|extension| extension == SEGMENT_FILE_EXTENSION);
        let after = path.file_stem().and_then(|name| name.to_str()?.parse().ok());
        if is_segment && let Some(after) = after {
            files.push((after, path));
        }
    }
    files.sort();
    Ok(files)
}
