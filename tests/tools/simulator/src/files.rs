//! The simulated disk for SQLite's files: tracks what has been synced, and what survives a power loss.
//!
//! SQLite uses real files, and VFS hooks mirror every change into an in-memory [`FileImage`]. Each process of a machine
//! gets its own directory, because the tasks of a crashed process keep running and must not interfere with the next
//! process. [`MachineFiles::move_to`] copies the surviving data to the next directory.
//!
//! ```text
//!  process 1: directory 1 ──VFS──► images (by relative path) ──crash──► directory 2 ──► process 2
//! ```
//!
//! The files in which a `/db/load` upload is staged are tracked too, although SQLite opens them only at the end of the
//! load. So are the segments of the change log. The unsynced data of each file survives or vanishes independently. Other
//! files that bypass the VFS (the node identity and the pointer to the current database) are synced by their owner
//! before use, and are copied unchanged.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::{fs, io};

use image::FileImage;
use mutation::Mutation;
use parking_lot::Mutex;
use sqlite::check;
use sqlite::check::ChecksumReport;
use sqlite::storage::disk::{FaultAction, FileFaults};
use sqlite::transfer::staging;
use xxhash_rust::xxh3::xxh3_64;

use crate::bit_rot::CorruptionKind;
use crate::corruption::Trust;
use crate::poison::PoisonTrigger;
use crate::process::{CrashKind, IoOutcome, SimProcess};
use crate::rng::SeededRng;
use crate::trace::Trace;

/// Size of the WAL header.
const WAL_HEADER_BYTES: usize = 32;

/// Size of a WAL frame: a default-sized page and the frame header.
const WAL_FRAME_BYTES: usize = 4096 + 24;

mod image;
pub mod open_corruption;

/// The in-memory models ([`FileImage`]) of one machine's SQLite files, keyed by path relative to the data directory.
#[derive(Clone, Default)]
pub struct MachineFiles(Arc<Mutex<BTreeMap<PathBuf, FileImage>>>);

/// One process's view of the machine's files, with its pending faults.
pub struct ProcessFiles {
    files: MachineFiles,
    dir: PathBuf,
    process: Arc<SimProcess>,
    trace: Trace,
    poison: PoisonTrigger,
    /// Whether the next page read crashes the process.
    crashes_on_read: AtomicBool,
    /// Number of further fsyncs that succeed before the injected failure, or `None` if no failure is scheduled.
    syncs_left: Mutex<Option<u64>>,
    /// A crash that is scheduled for the next checkpoint: the number of disk operations that still complete, and the
    /// kind of crash. The countdown starts at the next write to the WAL floor file, which marks the start of a
    /// checkpoint. That file records how many WAL frames must be present.
    checkpoint_crash: Mutex<Option<(u64, CrashKind)>>,
    /// Incremented whenever a disk-full fault starts or ends, so the value is odd while the disk is full.
    space_epoch: AtomicU64,
}

impl MachineFiles {
    /// Copies the data that survives the crash from `from` into the empty directory `to`.
    pub fn move_to(&self, from: &Path, to: &Path, crash: CrashKind, rng: &mut SeededRng) -> io::Result<()> {
        let mut images = self.0.lock();
        if crash == CrashKind::Wipe {
            images.clear();
            return Ok(());
        }
        images.retain(|path, _| from.join(path).exists());
        if crash == CrashKind::PowerLoss {
            for image in images.values_mut() {
                image.lose_power(rng);
            }
        }
        copy_dir(from, to, Path::new(""), &images)
    }

    /// Copies the data directory `from` of a running process to `to`, as a volume snapshot would.
    pub fn copy_to(&self, from: &Path, to: &Path) -> io::Result<()> {
        copy_dir(from, to, Path::new(""), &self.0.lock())
    }

    /// Returns whether the machine has any file in which a `/db/load` upload is staged.
    pub fn has_staged_loads(&self) -> bool {
        self.0.lock().keys().any(|path| is_staged_load(path))
    }

    /// Corrupts a WAL in `dir`. No process may have the WAL open. Returns false if there is no WAL or it is too short.
    pub fn corrupt_wal(&self, dir: &Path, kind: CorruptionKind, rng: &mut SeededRng) -> io::Result<bool> {
        self.corrupt_file_with_suffix(dir, kind, rng, b"-wal")
    }

    /// Like [`Self::corrupt_wal`], but corrupts the database file.
    pub fn corrupt_pages(&self, dir: &Path, kind: CorruptionKind, rng: &mut SeededRng) -> io::Result<bool> {
        self.corrupt_file_with_suffix(dir, kind, rng, b"/db.sqlite")
    }

    /// Returns the trust that the files in `dir` allow, given the injected corruption that has not been overwritten.
    pub fn trust(&self, dir: &Path) -> Trust {
        let images = self.0.lock();
        let trusts = images.iter().map(|(path, image)| (path, image.trust()));
        let corrupt = trusts.filter(|(path, trust)| *trust != Trust::Full && dir.join(path).exists());
        corrupt.map(|(_, trust)| trust).min().unwrap_or(Trust::Full)
    }

    /// Returns whether a WAL in `dir` contains injected corruption that has not been overwritten.
    pub fn has_corrupt_wal(&self, dir: &Path) -> bool {
        let images = self.0.lock();
        let mut wals = images.iter().filter(|(path, _)| path_ends_with(path, b"-wal"));
        wals.any(|(path, image)| image.trust() != Trust::Full && dir.join(path).exists())
    }

    /// Records which corrupt database files in `dir` the next process accepts, because it rebuilds their page
    /// checksums. No process may have them open.
    pub fn record_rebuilds(&self, dir: &Path) {
        for (path, image) in self.0.lock().iter_mut() {
            if path_ends_with(path, b"/db.sqlite")
                && image.trust() != Trust::Full
                && matches!(
                    check::inspect_checksums(&dir.join(path), || {}),
                    Ok(ChecksumReport::WillRebuild { .. })
                )
            {
                image.accept_corruptions();
            }
        }
    }

    fn corrupt_file_with_suffix(
        &self,
        dir: &Path,
        kind: CorruptionKind,
        rng: &mut SeededRng,
        suffix: &[u8],
    ) -> io::Result<bool> {
        let mut images = self.0.lock();
        let mut matching = images.iter_mut().filter(|(path, _)| path_ends_with(path, suffix));
        let Some((path, image)) = matching.find(|(path, image)| !image.current().is_empty() && dir.join(path).exists())
        else {
            return Ok(false);
        };
        let is_corrupted = image.corrupt(kind, rng);
        fs::write(dir.join(path), image.current())?;
        Ok(is_corrupted)
    }

    /// Truncates a WAL in `dir` at a random point within the frames that a checkpoint copies to the database file.
    /// These frames are below the *WAL floor*, the recorded number of frames that must be present. Returns false if no
    /// WAL has such frames.
    pub fn truncate_wal(&self, dir: &Path, rng: &mut SeededRng) -> io::Result<bool> {
        let mut images = self.0.lock();
        let floors: Vec<(PathBuf, usize)> = images
            .iter()
            .filter(|(path, _)| path_ends_with(path, b".floor") && dir.join(path).exists())
            .map(|(path, image)| (path.clone(), checkpointed_bytes(image.current())))
            .collect();
        for (floor, copied) in floors {
            let wal = floor.with_extension("sqlite-wal");
            let Some(image) = images.get_mut(&wal) else {
                continue;
            };
            if !dir.join(&wal).exists() {
                continue;
            }
            let end = copied.min(image.current().len());
            if end > WAL_HEADER_BYTES {
                let kept = WAL_HEADER_BYTES + rng.index(end - WAL_HEADER_BYTES);
                image.truncate_durably(kept);
                fs::write(dir.join(wal), image.current())?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Drops the images of files that were removed from `dir` without going through SQLite.
    pub fn prune_deleted_files(&self, dir: &Path) {
        self.0.lock().retain(|path, _| dir.join(path).exists());
    }
}

/// Returns whether `path` is a file in which a `/db/load` upload is staged.
fn is_staged_load(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.and_then(staging::parse_load_id).is_some()
}

/// Returns whether the disk-full fault affects the file at `path`. It spares the change log and the flush mark, so that
/// every lost change event is a bug.
fn can_run_out_of_space(path: &Path) -> bool {
    !is_staged_load(path) && !path_ends_with(path, b".changes") && !path_ends_with(path, b".flushed")
}

fn path_ends_with(path: &Path, suffix: &[u8]) -> bool {
    path.as_os_str().as_encoded_bytes().ends_with(suffix)
}

/// Returns the size in bytes of the part of the WAL that must be present according to `floor`, the content of the WAL
/// floor file (see docs/internals/formats.md). Assumes the default page size.
fn checkpointed_bytes(floor: &[u8]) -> usize {
    let frames = floor.get(24..32).and_then(|bytes| bytes.try_into().ok());
    let frames = frames.map_or(0, u64::from_le_bytes);
    WAL_HEADER_BYTES + usize::try_from(frames).unwrap_or(0) * WAL_FRAME_BYTES
}

/// Recursively copies the subdirectory `relative` of `from` to the same place in `to`. If a file has an entry in
/// `images`, the content of that image is written instead of the file's content.
pub fn copy_dir(from: &Path, to: &Path, relative: &Path, images: &BTreeMap<PathBuf, FileImage>) -> io::Result<()> {
    fs::create_dir_all(to.join(relative))?;
    for entry in fs::read_dir(from.join(relative))? {
        let entry = entry?;
        let path = relative.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(from, to, &path, images)?;
        } else if entry.file_type()?.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(entry.path())?, to.join(&path))?;
        } else if let Some(image) = images.get(&path) {
            fs::write(to.join(&path), image.current())?;
        } else if !entry.file_name().to_string_lossy().ends_with("-shm") {
            // Copy every other file except the WAL index (`-shm`), which is shared memory and is rebuilt when the
            // database is next opened.
            fs::copy(entry.path(), to.join(&path))?;
        }
    }
    Ok(())
}

impl ProcessFiles {
    /// Creates the view of `files`, located in `dir`, for `process`.
    pub fn new(
        files: MachineFiles,
        dir: PathBuf,
        process: Arc<SimProcess>,
        trace: Trace,
        poison: PoisonTrigger,
    ) -> ProcessFiles {
        ProcessFiles {
            files,
            dir,
            process,
            trace,
            poison,
            crashes_on_read: AtomicBool::new(false),
            syncs_left: Mutex::new(None),
            checkpoint_crash: Mutex::new(None),
            space_epoch: AtomicU64::new(0),
        }
    }

    /// Makes every fsync fail after `count` more have succeeded.
    pub fn fail_syncs_after(&self, count: u64) {
        *self.syncs_left.lock() = Some(count);
    }

    /// Crashes the process on its next page read, regardless of which entry it is applying.
    pub fn schedule_crash_on_read(&self) {
        self.crashes_on_read.store(true, Relaxed);
    }

    /// Returns whether a `/db/load` upload is staged on the process's machine.
    pub fn has_staged_loads(&self) -> bool {
        self.files.has_staged_loads()
    }

    /// Makes SQLite's writes fail because the disk is full.
    pub fn fill_disk(&self) {
        if !self.is_full() {
            self.space_epoch.fetch_add(1, Relaxed);
        }
    }

    /// Ends the disk-full fault.
    pub fn free_disk_space(&self) {
        if self.is_full() {
            self.space_epoch.fetch_add(1, Relaxed);
        }
    }

    /// Returns whether the disk is currently full.
    pub fn is_full(&self) -> bool {
        self.space_epoch() % 2 == 1
    }

    /// Returns a token to pass to [`Self::was_full_since`].
    pub fn space_epoch(&self) -> u64 {
        self.space_epoch.load(Relaxed)
    }

    /// Returns whether the disk was full at any time since [`Self::space_epoch`] returned `space_epoch`.
    pub fn was_full_since(&self, space_epoch: u64) -> bool {
        space_epoch % 2 == 1 || self.space_epoch() != space_epoch
    }

    /// Schedules a crash during the next checkpoint, after `operations` disk operations have completed.
    pub fn schedule_crash_in_checkpoint(&self, operations: u64, crash: CrashKind) {
        *self.checkpoint_crash.lock() = Some((operations, crash));
    }

    /// Simulates one disk operation: records it in the trace, and applies `change` to the image of `path` unless the
    /// process is already dead. Returns whether the real operation should proceed or fail.
    fn update_image(
        &self,
        what: &'static str,
        bytes: usize,
        path: &Path,
        change: impl FnOnce(&mut FileImage),
    ) -> FaultAction {
        let Ok(relative) = path.strip_prefix(&self.dir) else {
            return FaultAction::Proceed;
        };
        self.trace
            .hash_event(what, &[], relative.as_os_str().as_encoded_bytes());
        let outcome = self.process.begin_io(bytes as u64);
        if outcome != IoOutcome::Dead {
            change(self.files.0.lock().entry(relative.to_owned()).or_default());
        }
        if outcome == IoOutcome::Completed {
            FaultAction::Proceed
        } else {
            FaultAction::Fail
        }
    }

    fn should_fail_sync(&self) -> bool {
        match &mut *self.syncs_left.lock() {
            None => false,
            Some(0) => true,
            Some(left) => {
                *left -= 1;
                false
            }
        }
    }

    fn should_skip_sync(&self, path: &Path) -> bool {
        mutation::is_active(Mutation::NoSqliteSync) && path_ends_with(path, b"-wal")
            || mutation::is_active(Mutation::NoLoadFlush) && is_staged_load(path)
    }
}

impl FileFaults for ProcessFiles {
    fn on_open(&self, path: &Path) -> FaultAction {
        let Ok(relative) = path.strip_prefix(&self.dir) else {
            return FaultAction::Proceed;
        };
        if !self.process.is_alive() {
            return FaultAction::Fail;
        }
        let mut images = self.files.0.lock();
        if !images.contains_key(relative) {
            // Read the file before SQLite opens it. Reading it later would release SQLite's POSIX locks, because
            // closing any descriptor of a file releases all of the process's locks on that file.
            let Ok(bytes) = fs::read(path) else {
                return FaultAction::Proceed;
            };
            images.insert(relative.to_owned(), FileImage::synced(bytes));
        }
        FaultAction::Proceed
    }

    fn on_read(&self, _path: &Path, _offset: u64, _length: usize) -> FaultAction {
        if self.crashes_on_read.swap(false, Relaxed) {
            self.process.crash_now(CrashKind::Kill);
        }
        if self.process.is_alive() {
            FaultAction::Proceed
        } else {
            FaultAction::Fail
        }
    }

    fn on_create_temporary_file(&self, _dir: &Path) -> FaultAction {
        if self.is_full() {
            return FaultAction::Full;
        }
        FaultAction::Proceed
    }

    fn on_write(&self, path: &Path, offset: u64, data: &[u8]) -> FaultAction {
        if self.is_full() && self.process.is_alive() && can_run_out_of_space(path) {
            self.trace.hash_event("no room", &[offset], &[]);
            return FaultAction::Full;
        }
        if path_ends_with(path, b"-wal") && self.poison.record_crash_if_triggered(data) {
            self.process.crash_now(CrashKind::Kill);
        }
        self.trace.hash_event("data", &[offset], &xxh3_64(data).to_le_bytes());
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        if path_ends_with(path, b".floor")
            && let Some((operations, crash)) = self.checkpoint_crash.lock().take()
        {
            self.process.crash_after(operations, crash);
        }
        self.update_image("write", data.len(), path, |image| image.write(offset, data))
    }

    fn on_truncate(&self, path: &Path, size: u64) -> FaultAction {
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        self.update_image("resize", 0, path, |image| image.resize(size))
    }

    fn on_sync(&self, path: &Path) -> FaultAction {
        if self.should_fail_sync() {
            self.update_image("failed flush", 0, path, FileImage::fail_sync);
            return FaultAction::Fail;
        }
        if self.should_skip_sync(path) {
            return self.update_image("lie", 0, path, |_| {});
        }
        // A crash during an fsync happens before the data is durable, so the image is synced only if the process
        // survives.
        let is_alive = self.process.is_alive();
        let action = self.update_image("flush", 0, path, |_| {});
        if is_alive && action == FaultAction::Proceed {
            self.sync_image(path);
        }
        action
    }

    fn on_sync_dir(&self, _dir: &Path) -> FaultAction {
        // Directory entries are immediately durable in this model, so the only fault to inject is a failed fsync.
        if !self.should_fail_sync() {
            return FaultAction::Pretend;
        }
        self.trace.hash_event("failed directory fsync", &[], &[]);
        FaultAction::Fail
    }

    fn on_delete(&self, path: &Path) -> FaultAction {
        let action = self.update_image("delete", 0, path, |_| {});
        if let Ok(relative) = path.strip_prefix(&self.dir)
            && action == FaultAction::Proceed
        {
            self.files.0.lock().remove(relative);
        }
        action
    }

    fn after_link(&self, path: &Path, to: &Path) {
        let relative = |path: &Path| path.strip_prefix(&self.dir).map(Path::to_owned);
        if let (Ok(path), Ok(to)) = (relative(path), relative(to)) {
            let mut images = self.files.0.lock();
            if let Some(image) = images.get(&path).cloned() {
                images.insert(to, image);
            }
        }
    }
}

impl ProcessFiles {
    fn sync_image(&self, path: &Path) {
        if let Ok(relative) = path.strip_prefix(&self.dir)
            && let Some(image) = self.files.0.lock().get_mut(relative)
        {
            image.sync();
        }
    }
}
