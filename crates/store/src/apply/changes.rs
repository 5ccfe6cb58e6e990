//! Keeps captured row changes on the disk: apply writes them before each commit, and readers follow.
//!
//! ```text
//!  DATA_DIR/cdc/00000000000000000812.changes     everything after entry 812
//!  ┌────────┬────────────────────────────┬────────────────────────────┬───
//!  │ header │ length │ ChangeGroup │ hash │ length │ ChangeGroup │ hash │ …
//!  └────────┴────────────────────────────┴────────────────────────────┴───
//! ```
//!
//! A batch ends with a group for its last entry, which may be empty. So a file says through which entry it is complete.
//!
//! Invariants:
//! * The changes of a batch are in the file before the batch commits in SQLite, and flushed before the database is. At a
//!   start, those after the applied index are cut off: they are captured again.
//! * Changes never stop a write. If they cannot be written, the oldest ones make room. What is missing after that shows
//!   as a gap between two files.
//! * Readers see only what has committed.
//! * A database from another node comes with the changes that this one lacks. Their files lie beside it until it is the
//!   current one: only then do they count.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use command::changes::ChangeGroup;
use command::entry::Settings;
use parking_lot::Mutex;
use prost::Message;
use sqlite::EncodedGroup;
use tokio::sync::watch;
use tracing::{info, warn};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::apply::Applier;
use crate::apply::changes::frames::Frames;

mod frames;
pub mod reader;
pub(crate) mod transfer;

/// The folder below the data directory.
pub const FOLDER: &str = "cdc";
/// The file with the last entry that change data capture has delivered.
const DELIVERED: &str = "delivered";
const EXTENSION: &str = "changes";

/// Bytes from which the next batch begins another file.
const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;
/// Number of files over which the changes are spread at least when they reach a limit: only whole files are removed.
const SEGMENTS_MIN: u32 = 8;
/// Bytes of a batch that are kept in memory before they are written.
const STAGED_BYTES: usize = 1024 * 1024;

const MAGIC: &[u8; 8] = b"QLCHANG2";
const HEADER_BYTES: usize = 48;

/// Limits after which changes are removed.
#[derive(Clone, Copy, Debug)]
pub struct ChangeLimits {
    /// Time for which changes are kept. Those that were not delivered stay longer.
    pub age_max: Duration,
    /// Bytes on the disk; 0 = unlimited.
    pub bytes_max: u64,
}

impl ChangeLimits {
    /// Returns the bytes from which the next batch begins another file.
    fn segment_bytes(&self) -> u64 {
        match self.bytes_max {
            0 => SEGMENT_BYTES,
            bytes_max => SEGMENT_BYTES.min(bytes_max / u64::from(SEGMENTS_MIN)),
        }
    }
}

/// The kept changes of a node; cheap to clone.
#[derive(Clone)]
pub struct ChangeLog(Arc<Shared>);

struct Shared {
    folder: PathBuf,
    limits: ChangeLimits,
    segments: Mutex<VecDeque<Segment>>,
    /// The last entry whose changes can be read.
    through: watch::Sender<u64>,
    /// The last entry that change data capture has delivered, as far as this node knows.
    delivered: Arc<AtomicU64>,
    /// Interval at which nodes tell each other what was delivered; `None` if changes wait for no delivery.
    mark_interval: Mutex<Option<Duration>>,
}

/// A file with changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Segment {
    /// The file is complete from the entry after this one.
    after: u64,
    /// The last entry of the file.
    through: u64,
    /// Bytes that have committed.
    bytes: u64,
    /// Number of entries with changes in all files before this one, since the first start.
    groups_before: u64,
    /// Number of entries with changes in this file.
    groups: u64,
    /// The time of the entry before the first, in microseconds since 1970 UTC.
    since_us: i64,
    /// Number of times that this process had taken over files from another node when it got this one: it may have had
    /// another file of the same name before.
    takeover: u32,
}

impl Segment {
    fn path(&self, folder: &Path) -> PathBuf {
        transfer::path_in(folder, self.after)
    }

    fn header(&self, previous: Option<&Self>) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..8].copy_from_slice(MAGIC);
        let numbers = [
            self.after,
            previous.map_or(self.after, |previous| previous.through),
            self.groups_before,
            self.since_us as u64,
        ];
        for (place, number) in numbers.into_iter().enumerate() {
            header[8 + place * 8..][..8].copy_from_slice(&number.to_le_bytes());
        }
        let hash = xxh3_64(&header[..40]);
        header[40..].copy_from_slice(&hash.to_le_bytes());
        header
    }

    /// Reads the header of a file. Returns the segment, without its end, and the last entry of the file before.
    fn read(path: &Path) -> io::Result<(Self, u64)> {
        let mut header = [0; HEADER_BYTES];
        let file = File::open(path)?;
        file.read_exact_at(&mut header, 0)?;
        let number = |place: usize| {
            let mut bytes = [0; 8];
            bytes.copy_from_slice(&header[8 + place * 8..][..8]);
            u64::from_le_bytes(bytes)
        };
        if header[..8] != *MAGIC || xxh3_64(&header[..40]) != number(4) {
            let text = format!("{} is no file of row changes", path.display());
            return Err(io::Error::new(ErrorKind::InvalidData, text));
        }
        let segment = Self {
            after: number(0),
            through: number(0),
            bytes: file.metadata()?.len(),
            groups_before: number(2),
            groups: 0,
            since_us: number(3) as i64,
            takeover: 0,
        };
        Ok((segment, number(1)))
    }
}

impl ChangeLog {
    /// Opens the changes in `folder` of a node that has applied all entries through `applied`. Returns them with the end
    /// to which apply writes.
    ///
    /// Files that cannot be read are left alone: their changes show as a gap.
    pub(crate) fn open(
        folder: PathBuf,
        limits: ChangeLimits,
        applied: u64,
        delivered: Arc<AtomicU64>,
    ) -> (Self, ChangeWriter) {
        let segments = find_segments(&folder, applied).unwrap_or_else(|error| {
            if error.kind() != ErrorKind::NotFound {
                warn!(%error, "the row changes kept so far cannot be read");
            }
            VecDeque::new()
        });
        if let Some(known) = fs::read_to_string(folder.join(DELIVERED))
            .ok()
            .and_then(|text| text.trim().parse().ok())
        {
            delivered.fetch_max(known, Ordering::Relaxed);
        }
        let log = Self(Arc::new(Shared {
            folder,
            limits,
            through: watch::Sender::new(segments.back().map_or(0, |last| last.through)),
            segments: Mutex::new(segments),
            delivered,
            mark_interval: Mutex::default(),
        }));
        let mut writer = ChangeWriter {
            log: log.clone(),
            file: None,
            staged: Vec::new(),
            written: 0,
            groups: 0,
            last_group: 0,
            is_lost: false,
            is_dirty: false,
            takeovers: 0,
        };
        writer.reopen();
        (log, writer)
    }

    /// Returns the entry after which the kept changes begin; 0 if there are none.
    pub fn begins_after(&self) -> u64 {
        self.0.segments.lock().front().map_or(0, |first| first.after)
    }

    /// Returns the last entry whose changes can be read; 0 if none were captured.
    pub fn through(&self) -> u64 {
        *self.0.through.borrow()
    }

    /// Returns the number of kept entries with changes after entry `after`. Reads one file.
    ///
    /// # Errors
    ///
    /// Those of the disk.
    pub fn count_after(&self, after: u64) -> io::Result<u64> {
        let segments: Vec<Segment> = self.0.segments.lock().iter().copied().collect();
        let place = segments.iter().rposition(|segment| segment.after <= after);
        let later = segments.get(place.map_or(0, |place| place + 1)..).unwrap_or_default();
        let mut count = later.iter().map(|segment| segment.groups).sum();
        if let Some(segment) = place
            .map(|place| segments[place])
            .filter(|segment| segment.through > after)
        {
            let file = File::open(segment.path(&self.0.folder))?;
            let mut frames = Frames::new(file, HEADER_BYTES as u64..segment.bytes);
            while let Some((group, has_content)) = frames.read_head()? {
                count += u64::from(group.index > after && !group.has_more && has_content);
            }
        }
        Ok(count)
    }

    /// Returns the folder of the files.
    pub fn folder(&self) -> &Path {
        &self.0.folder
    }

    /// Keeps changes until [`Self::set_delivered`] names them, however old they are. Learns from the other nodes at each
    /// `mark_interval` what they have delivered.
    pub fn await_delivery(&self, mark_interval: Duration) {
        *self.0.mark_interval.lock() = Some(mark_interval);
    }

    /// Returns the interval at which nodes tell each other what was delivered; `None` if changes wait for no delivery.
    pub(crate) fn mark_interval(&self) -> Option<Duration> {
        *self.0.mark_interval.lock()
    }

    /// Returns the last entry that change data capture has delivered, as far as this node knows.
    pub fn delivered(&self) -> u64 {
        self.0.delivered.load(Ordering::Relaxed)
    }

    /// Records that everything through entry `index` was delivered.
    pub fn set_delivered(&self, index: u64) {
        self.0.delivered.fetch_max(index, Ordering::Relaxed);
    }

    /// Writes the last delivered entry to a file, for the next start.
    ///
    /// # Errors
    ///
    /// Those of the disk.
    pub fn store_delivered(&self) -> io::Result<()> {
        let (path, next) = (self.0.folder.join(DELIVERED), self.0.folder.join("delivered.new"));
        fs::create_dir_all(&self.0.folder)?;
        fs::write(&next, format!("{}\n", self.delivered()))?;
        fs::rename(next, path)
    }

    /// Removes the oldest file, so that the disk has room for writes. Returns false if only the latest one is left.
    pub(crate) fn make_room(&self) -> bool {
        let mut segments = self.0.segments.lock();
        if segments.len() < 2 {
            return false;
        }
        self.remove_first(&mut segments, "the disk is nearly full");
        true
    }

    /// Returns the last file, if it has taken changes for so long that the next ones belong into another.
    fn aged_segment(&self, now_us: i64) -> Option<Segment> {
        let span_us = i64::try_from((self.0.limits.age_max / SEGMENTS_MIN).as_micros()).unwrap_or(i64::MAX);
        let last = self.0.segments.lock().back().copied();
        last.filter(|last| last.groups > 0 && last.since_us < now_us.saturating_sub(span_us))
    }

    /// Returns whether [`Applier::end_aged_changes`] has something to do.
    pub(crate) fn has_aged(&self, now_us: i64) -> bool {
        self.aged_segment(now_us).is_some()
    }

    /// Removes files that exceed the limits.
    pub(crate) fn trim(&self, now_us: i64) {
        let ChangeLimits { age_max, bytes_max } = self.0.limits;
        let age_us = i64::try_from(age_max.as_micros()).unwrap_or(i64::MAX);
        let mut segments = self.0.segments.lock();
        while let (Some(first), Some(next)) = (segments.front(), segments.get(1)) {
            let is_delivered = self.mark_interval().is_none() || first.through <= self.delivered();
            let is_old = next.since_us < now_us.saturating_sub(age_us);
            let is_over = bytes_max > 0 && segments.iter().map(|segment| segment.bytes).sum::<u64>() > bytes_max;
            match (is_over, is_old && is_delivered) {
                (true, _) if !is_delivered => self.remove_first(&mut segments, "-changes-bytes-max is reached"),
                (true, _) | (_, true) => self.remove_first(&mut segments, ""),
                (false, false) => return,
            }
        }
    }

    fn remove_first(&self, segments: &mut VecDeque<Segment>, why: &str) {
        let Some(first) = segments.pop_front() else { return };
        if !why.is_empty() {
            warn!(
                from = first.after + 1,
                to = first.through,
                "row changes are dropped: {why}"
            );
        }
        if let Err(error) = fs::remove_file(first.path(&self.0.folder)) {
            warn!(%error, "a file of row changes was not removed");
        }
    }
}

/// Finds the files in `folder`, and cuts off what comes after entry `applied`.
fn find_segments(folder: &Path, applied: u64) -> io::Result<VecDeque<Segment>> {
    let mut segments = VecDeque::<Segment>::new();
    for (_, path) in transfer::list(folder)? {
        let (segment, previous_through) = match Segment::read(&path) {
            Ok(read) => read,
            // A crash may have left a file without its header.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                fs::remove_file(&path)?;
                continue;
            }
            Err(error) => {
                warn!(%error, file = %path.display(), "row changes cannot be read: the stream of changes has a gap there");
                continue;
            }
        };
        if segment.after > applied {
            fs::remove_file(&path)?;
            continue;
        }
        if let Some(previous) = segments.back_mut() {
            previous.through = previous_through;
            previous.groups = segment.groups_before.saturating_sub(previous.groups_before);
        }
        segments.push_back(segment);
    }
    if let Some(last) = segments.back_mut() {
        let path = last.path(folder);
        let file = File::options().read(true).write(true).open(&path)?;
        find_end(last, file.try_clone()?, applied)?;
        file.set_len(last.bytes)?;
    }
    Ok(segments)
}

/// Finds the end of the last file: that of the last whole entry through `applied`.
fn find_end(segment: &mut Segment, file: File, applied: u64) -> io::Result<()> {
    let mut frames = Frames::new(file, HEADER_BYTES as u64..segment.bytes);
    segment.bytes = frames.place();
    while let Some((group, has_content)) = frames.read_head()?
        && group.index <= applied
    {
        if !group.has_more {
            segment.through = group.index;
            segment.bytes = frames.place();
            segment.groups += u64::from(has_content);
        }
    }
    Ok(())
}

/// The end of a [`ChangeLog`] to which apply writes.
pub(crate) struct ChangeWriter {
    log: ChangeLog,
    /// The last file; `None` before the first, and after a failure.
    file: Option<File>,
    /// Frames of the running transaction that are not written yet.
    staged: Vec<u8>,
    /// Length of the file, with what has not committed.
    written: u64,
    /// Number of entries with changes in the running transaction.
    groups: u64,
    /// The last entry with a whole group in the running transaction.
    last_group: u64,
    /// Set when changes of the running transaction could not be written.
    is_lost: bool,
    /// Set while the file has bytes that were not flushed.
    is_dirty: bool,
    /// Number of times that this process has taken over files from another node.
    takeovers: u32,
}

impl ChangeWriter {
    /// Opens the last file, to go on where it ends.
    fn reopen(&mut self) {
        let last = self.log.0.segments.lock().back().copied();
        self.file = last.and_then(|last| File::options().write(true).open(last.path(&self.log.0.folder)).ok());
        self.written = last.map_or(0, |last| last.bytes);
    }

    /// Begins another file if the changes through entry `applied` are not all there.
    fn resume(&mut self, applied: u64, clock_us: i64) -> io::Result<()> {
        let last = self.log.0.segments.lock().back().copied();
        if last.is_none_or(|last| last.through < applied) {
            self.begin_segment(last, applied, clock_us)?;
        }
        self.log.0.through.send_replace(applied);
        Ok(())
    }

    /// Adds a group of entry `index` to the transaction. `before` is the index and the time of the entry before that transaction.
    ///
    /// # Errors
    ///
    /// A failure to read `group`, or a group of over 4 GiB. A part of it may have been added: the caller must call [`Self::fail`].
    fn add(&mut self, before: (u64, i64), index: u64, mut group: EncodedGroup<'_>) -> io::Result<()> {
        if self.is_lost {
            return Ok(());
        }
        let length = u32::try_from(group.limit()).map_err(|_| io::Error::other("a row has more than 4 GiB"))?;
        self.staged.extend_from_slice(&length.to_le_bytes());
        let mut hash = Xxh3::new();
        while group.limit() > 0 {
            let start = self.staged.len();
            self.staged.resize(start + STAGED_BYTES.min(group.limit() as usize), 0);
            group.read_exact(&mut self.staged[start..])?;
            hash.update(&self.staged[start..]);
            if self.staged.len() >= STAGED_BYTES {
                self.write(before);
            }
            if self.is_lost {
                return Ok(());
            }
        }
        self.staged.extend_from_slice(&(hash.digest() as u32).to_le_bytes());
        if self.last_group != index {
            self.groups += 1;
            self.last_group = index;
        }
        Ok(())
    }

    /// Adds a group without changes, like [`Self::add`].
    fn add_head(&mut self, before: (u64, i64), group: &ChangeGroup) {
        let bytes = group.encode_to_vec();
        if let Err(error) = self.add(
            before,
            group.index,
            Read::take(&mut bytes.as_slice(), bytes.len() as u64),
        ) {
            self.fail(&error);
        }
    }

    /// Writes what was added, up to entry `through`, before the transaction commits.
    fn finish(&mut self, before: (u64, i64), through: u64) {
        if self.last_group != through {
            let groups = self.groups;
            let end = ChangeGroup {
                index: through,
                ..ChangeGroup::default()
            };
            self.add_head(before, &end);
            self.groups = groups;
        }
        self.write(before);
    }

    /// Shows readers what was written, after the transaction has committed.
    fn publish(&mut self, through: u64) {
        let groups = std::mem::take(&mut self.groups);
        if std::mem::take(&mut self.is_lost) {
            return;
        }
        if let Some(last) = self.log.0.segments.lock().back_mut() {
            last.through = through;
            last.bytes = self.written;
            last.groups += groups;
        }
        self.log.0.through.send_replace(through);
    }

    /// Takes back what the transaction has added.
    fn undo(&mut self) {
        self.staged.clear();
        (self.groups, self.last_group, self.is_lost) = (0, 0, false);
        let committed = self.log.0.segments.lock().back().map_or(0, |last| last.bytes);
        if let Some(file) = &self.file
            && self.written > committed
        {
            if let Err(error) = file.set_len(committed) {
                warn!(%error, "row changes of an undone transaction stay in their file");
                self.file = None;
            }
            self.written = committed;
        }
    }

    /// Flushes the file.
    pub(super) fn flush(&mut self) {
        if std::mem::take(&mut self.is_dirty)
            && let Some(file) = &self.file
            && let Err(error) = file.sync_data()
        {
            // Never tried again (D5): the next file is another one.
            self.fail(&error);
        }
    }

    fn write(&mut self, before: (u64, i64)) {
        while !self.staged.is_empty() {
            match self.try_write(before) {
                Ok(()) => self.staged.clear(),
                Err(error) if error.kind() == ErrorKind::StorageFull && self.log.make_room() => {}
                Err(error) => self.fail(&error),
            }
        }
    }

    fn try_write(&mut self, (applied, clock_us): (u64, i64)) -> io::Result<()> {
        let last = self.log.0.segments.lock().back().copied();
        let is_begun = last.is_some_and(|last| self.written > last.bytes);
        let follows =
            last.is_some_and(|last| last.through == applied && last.bytes < self.log.0.limits.segment_bytes());
        if self.file.is_none() || !(is_begun || follows) {
            self.begin_segment(last, applied, clock_us)?;
        }
        let Some(file) = &self.file else { return Ok(()) };
        file.write_all_at(&self.staged, self.written)?;
        self.written += self.staged.len() as u64;
        self.is_dirty = true;
        Ok(())
    }

    /// Begins the file for the entries after `applied`.
    fn begin_segment(&mut self, last: Option<Segment>, applied: u64, clock_us: i64) -> io::Result<()> {
        self.flush();
        let segment = Segment {
            after: applied,
            through: applied,
            bytes: HEADER_BYTES as u64,
            groups_before: last.map_or(0, |last| last.groups_before + last.groups),
            groups: 0,
            since_us: clock_us,
            takeover: self.takeovers,
        };
        let folder = &self.log.0.folder;
        fs::create_dir_all(folder)?;
        let file = File::create(segment.path(folder))?;
        file.write_all_at(&segment.header(last.as_ref()), 0)?;
        File::open(folder)?.sync_all()?;
        self.file = Some(file);
        self.written = segment.bytes;
        {
            let mut segments = self.log.0.segments.lock();
            segments.retain(|known| known.after != applied);
            segments.push_back(segment);
        }
        self.log.trim(clock_us);
        Ok(())
    }

    /// Gives up the changes of the running transaction. Those of the next one go to another file.
    fn fail(&mut self, error: &io::Error) {
        warn!(%error, "row changes are lost: the stream of changes has a gap there");
        self.staged.clear();
        let committed = self.log.0.segments.lock().back().map_or(0, |last| last.bytes);
        if let Some(file) = self.file.take() {
            // Readers stop there in any case.
            file.set_len(committed).ok();
        }
        self.is_lost = true;
    }
}

impl Applier {
    /// Writes captured changes to `changes` from now on.
    pub(crate) fn keep_changes(&mut self, changes: ChangeWriter) {
        self.changes = Some(changes);
    }

    /// Captures changes from the next entry on if the settings say so.
    pub(super) fn follow_capture(&mut self) {
        let writer = &mut self.as_open_mut().writer;
        let settings = Settings::stored(&writer.committed().settings);
        writer.capture_changes(settings.is_some_and(|settings| settings.captures_changes));
        self.resume_changes();
        self.publish();
    }

    /// Shows readers which changes are missing by now, if changes are captured. They would see it only after the next write
    /// otherwise.
    fn resume_changes(&mut self) {
        let (Some(changes), Some(open)) = (&mut self.changes, &self.open) else {
            return;
        };
        if open.writer.captures_changes() {
            let committed = open.writer.committed();
            let applied = committed.applied.map_or(0, |at| at.index);
            if let Err(error) = changes.resume(applied, committed.clock_us) {
                warn!(%error, "row changes cannot be written yet");
            }
        }
    }

    /// Collects the changes since the last call: those of the last entry of the running transaction, or of entry `next` if
    /// it is the first.
    pub(super) fn collect_changes(&mut self, next: u64) {
        let Some(open) = &self.open else { return };
        let Some(changes) = &mut self.changes else {
            // The past states of an archive have no readers, but take as many steps.
            open.writer.take_changes(next, |_| Ok(())).ok();
            return;
        };
        let index = |at: Option<command::Position>| at.map_or(0, |at| at.index);
        let (committed, applied) = (open.writer.committed(), index(open.writer.state().applied));
        let before = (index(committed.applied), committed.clock_us);
        let entry = if applied == before.0 { next } else { applied };
        let taken = open
            .writer
            .take_changes(entry, |group| changes.add(before, entry, group));
        if let Err(error) = taken {
            changes.fail(&error);
        }
    }

    /// Writes the changes of the running transaction, which is about to commit.
    pub(super) fn write_changes(&mut self, through: u64) {
        self.collect_changes(through);
        if let (Some(changes), Some(open)) = (&mut self.changes, &self.open)
            && open.writer.captures_changes()
        {
            let committed = open.writer.committed();
            let before = (committed.applied.map_or(0, |at| at.index), committed.clock_us);
            changes.finish(before, through);
        }
    }

    /// Shows readers the changes of the transaction that has committed.
    pub(super) fn publish_changes(&mut self, through: u64) {
        if let (Some(changes), Some(open)) = (&mut self.changes, &self.open)
            && open.writer.captures_changes()
        {
            changes.publish(through);
        }
    }

    /// Takes back the changes of the transaction that was undone.
    pub(super) fn undo_changes(&mut self) {
        if let Some(changes) = &mut self.changes {
            changes.undo();
        }
    }

    /// Begins another file if the last one is old, so that its changes can be removed even if nothing is written any more.
    pub(crate) fn end_aged_changes(&mut self, now_us: i64) {
        if let Some(changes) = &mut self.changes
            && let Some(last) = changes.log.aged_segment(now_us)
            && let Err(error) = changes.begin_segment(Some(last), last.through, now_us)
        {
            warn!(%error, "old row changes cannot be removed yet");
        }
    }

    /// Flushes the changes, before the database is.
    pub(super) fn flush_changes(&mut self) {
        if let Some(changes) = &mut self.changes {
            changes.flush();
        }
    }

    /// Tells readers that the entry at `index` has replaced the database.
    pub(super) fn reset_changes(&mut self, index: u64) {
        let (Some(changes), Some(open)) = (&mut self.changes, &self.open) else {
            return;
        };
        if !open.writer.captures_changes() {
            return;
        }
        let before = self.before.position.map_or(0, |at| at.index);
        let clock_us = open.writer.committed().clock_us;
        let reset = ChangeGroup {
            index,
            clock_us,
            is_reset: true,
            ..ChangeGroup::default()
        };
        changes.add_head((before, clock_us), &reset);
        changes.finish((before, clock_us), index);
        changes.publish(index);
        info!(index, "the stream of row changes begins anew");
    }
}
