//! Simulates the disk under SQLite's files on one machine: what is flushed of each, and what a power loss leaves.
//!
//! Each process of a machine works in a folder of its own on the real file system, so that the process before it, which
//! nothing kills, disturbs nobody. [`MachineFiles::move_to`] carries the survivors over.
//!
//! ```text
//!  process 1: folder i1 ──VFS──► images (by relative path) ──death──► folder i2 ──► process 2
//! ```
//!
//! Files of loads are here too, though SQLite opens them only in the end. What else is not opened through the VFS (identity, the
//! pointer to the current database) is flushed by its owner before it counts, and is carried over as it stands.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::{fs, io};

use image::Image;
use mutation::Mutation;
use parking_lot::Mutex;
use sqlite::disk::{Action, FileFaults};
use sqlite::transfer::load;
use xxhash_rust::xxh3::xxh3_64;

use crate::chance::Chance;
use crate::life::{Death, Fate, Life};
use crate::poison::Poison;
use crate::rot::Blow;
use crate::trace::Trace;

/// Before the first frame of a WAL.
const WAL_HEAD_BYTES: usize = 32;

/// A page of the default size, and what stands before it.
const WAL_FRAME_BYTES: usize = 4096 + 24;

mod image;

/// The images of one machine's files, by path below the data directory.
#[derive(Clone, Default)]
pub struct MachineFiles(Arc<Mutex<BTreeMap<PathBuf, Image>>>);

/// The files as one process sees them.
pub struct ProcessFiles {
    files: MachineFiles,
    folder: PathBuf,
    life: Arc<Life>,
    trace: Trace,
    poison: Arc<Poison>,
    /// The next read of a page ends the process.
    is_read_deadly: AtomicBool,
    /// Flushes that still succeed.
    flushes_left: Mutex<Option<u64>>,
    /// The process dies so many operations after the next floor is written, which a checkpoint begins with.
    fuse: Mutex<Option<(u64, Death)>>,
    /// Number of times that SQLite ran out of room or had some again; odd while there is none.
    room_changes: AtomicU64,
}

impl MachineFiles {
    /// Fills the empty folder `to` with what a death leaves of `from`.
    ///
    /// # Errors
    ///
    /// When the real file system refuses.
    pub fn move_to(&self, from: &Path, to: &Path, death: Death, chance: &mut Chance) -> io::Result<()> {
        let mut images = self.0.lock();
        if death == Death::Wipe {
            images.clear();
            return Ok(());
        }
        images.retain(|path, _| from.join(path).exists());
        if death == Death::PowerLoss {
            for image in images.values_mut() {
                image.lose_power(chance);
            }
        }
        copy(from, to, Path::new(""), &images)
    }

    /// Whether anything was gathered to be loaded since the process started.
    pub fn has_loads(&self) -> bool {
        self.0.lock().keys().any(|path| is_load(path))
    }

    /// Damages a WAL that stands in `folder`, which no process has open; false when there is none, or too little of it.
    ///
    /// # Errors
    ///
    /// When the real file system refuses.
    pub fn strike_wal(&self, folder: &Path, blow: Blow, chance: &mut Chance) -> io::Result<bool> {
        self.strike(folder, blow, chance, b"-wal")
    }

    /// The same in the file of a database.
    ///
    /// # Errors
    ///
    /// When the real file system refuses.
    pub fn strike_pages(&self, folder: &Path, blow: Blow, chance: &mut Chance) -> io::Result<bool> {
        self.strike(folder, blow, chance, b"/db.sqlite")
    }

    /// The file of a database in `folder` has damage that nothing was written over.
    pub fn has_scar(&self, folder: &Path) -> bool {
        let images = self.0.lock();
        let mut databases = images.iter().filter(|(path, _)| ends_with(path, b"/db.sqlite"));
        databases.any(|(path, image)| image.is_scarred() && folder.join(path).exists())
    }

    fn strike(&self, folder: &Path, blow: Blow, chance: &mut Chance, suffix: &[u8]) -> io::Result<bool> {
        let mut images = self.0.lock();
        let mut meant = images.iter_mut().filter(|(path, _)| ends_with(path, suffix));
        let Some((path, image)) = meant.find(|(path, image)| !image.current().is_empty() && folder.join(path).exists())
        else {
            return Ok(false);
        };
        let is_damaged = image.strike(blow, chance);
        fs::write(folder.join(path), image.current())?;
        Ok(is_damaged)
    }

    /// Loses the end of a WAL, from somewhere within what a checkpoint copies of it; false when there is none.
    ///
    /// # Errors
    ///
    /// When the real file system refuses.
    pub fn cut_wal(&self, folder: &Path, chance: &mut Chance) -> io::Result<bool> {
        let mut images = self.0.lock();
        let floors: Vec<(PathBuf, usize)> = images
            .iter()
            .filter(|(path, _)| ends_with(path, b"-floor") && folder.join(path).exists())
            .map(|(path, image)| (path.clone(), copied_bytes(image.current())))
            .collect();
        for (floor, copied) in floors {
            let wal = PathBuf::from(floor.to_string_lossy().replace("-floor", "-wal"));
            let Some(image) = images.get_mut(&wal).filter(|_| folder.join(&wal).exists()) else {
                continue;
            };
            let end = copied.min(image.current().len());
            if end > WAL_HEAD_BYTES {
                let kept = WAL_HEAD_BYTES + chance.index(end - WAL_HEAD_BYTES);
                image.cut(kept);
                fs::write(folder.join(wal), image.current())?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Forgets files that are not in `folder` any more: they were removed without SQLite.
    pub fn prune(&self, folder: &Path) {
        self.0.lock().retain(|path, _| folder.join(path).exists());
    }
}

/// A file that is gathered to be loaded.
fn is_load(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.and_then(load::number).is_some()
}

fn ends_with(path: &Path, suffix: &[u8]) -> bool {
    path.as_os_str().as_encoded_bytes().ends_with(suffix)
}

/// Bytes of a WAL that its floor covers (docs/internals/formats.md), with pages of the default size.
fn copied_bytes(floor: &[u8]) -> usize {
    let frames = floor.get(24..32).and_then(|bytes| bytes.try_into().ok());
    let frames = frames.map_or(0, u64::from_le_bytes);
    WAL_HEAD_BYTES + usize::try_from(frames).unwrap_or(0) * WAL_FRAME_BYTES
}

/// Copies a folder; files that have an image are written from it.
///
/// # Errors
///
/// When the real file system refuses.
pub fn copy(from: &Path, to: &Path, below: &Path, images: &BTreeMap<PathBuf, Image>) -> io::Result<()> {
    fs::create_dir_all(to.join(below))?;
    for entry in fs::read_dir(from.join(below))? {
        let entry = entry?;
        let path = below.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(from, to, &path, images)?;
        } else if let Some(image) = images.get(&path) {
            fs::write(to.join(&path), image.current())?;
        } else if !entry.file_name().to_string_lossy().ends_with("-shm") {
            // The WAL's index lives in memory and is rebuilt by the first who opens the database.
            fs::copy(entry.path(), to.join(&path))?;
        }
    }
    Ok(())
}

impl ProcessFiles {
    /// The view that `life` has of `files`, which stand in `folder`.
    pub fn new(
        files: MachineFiles,
        folder: PathBuf,
        life: Arc<Life>,
        (trace, poison): (Trace, Arc<Poison>),
    ) -> ProcessFiles {
        ProcessFiles {
            files,
            folder,
            life,
            trace,
            poison,
            is_read_deadly: AtomicBool::new(false),
            flushes_left: Mutex::new(None),
            fuse: Mutex::new(None),
            room_changes: AtomicU64::new(0),
        }
    }

    /// After `count` more flushes every flush fails.
    pub fn fail_flushes_after(&self, count: u64) {
        *self.flushes_left.lock() = Some(count);
    }

    /// Ends the process by the next read of a page, whatever it applies meanwhile.
    pub fn die_in_read(&self) {
        self.is_read_deadly.store(true, Relaxed);
    }

    /// From now on there is no room for what SQLite writes.
    pub fn fill(&self) {
        if !self.is_full() {
            self.room_changes.fetch_add(1, Relaxed);
        }
    }

    /// Now there is again.
    pub fn make_room(&self) {
        if self.is_full() {
            self.room_changes.fetch_add(1, Relaxed);
        }
    }

    /// There is no room now.
    pub fn is_full(&self) -> bool {
        self.room_changes() % 2 == 1
    }

    /// To be given to [`Self::was_full_since`] later.
    pub fn room_changes(&self) -> u64 {
        self.room_changes.load(Relaxed)
    }

    /// There was no room at some moment since [`Self::room_changes`] answered `room_changes`.
    pub fn was_full_since(&self, room_changes: u64) -> bool {
        room_changes % 2 == 1 || self.room_changes() != room_changes
    }

    /// Ends the process `operations` operations after it has begun its next checkpoint.
    pub fn die_in_checkpoint(&self, operations: u64, death: Death) {
        *self.fuse.lock() = Some((operations, death));
    }

    /// Changes the image of `path`, unless the process is dead.
    fn change(&self, what: &'static str, bytes: usize, path: &Path, change: impl FnOnce(&mut Image)) -> Action {
        let Ok(below) = path.strip_prefix(&self.folder) else {
            return Action::Proceed;
        };
        self.trace.fold(what, &[], below.as_os_str().as_encoded_bytes());
        let fate = self.life.operate(bytes as u64);
        if fate != Fate::Dead {
            change(self.files.0.lock().entry(below.to_owned()).or_default());
        }
        if fate == Fate::Done {
            Action::Proceed
        } else {
            Action::Fail
        }
    }

    fn is_flush_refused(&self) -> bool {
        match &mut *self.flushes_left.lock() {
            None => false,
            Some(0) => true,
            Some(left) => {
                *left -= 1;
                false
            }
        }
    }

    fn is_lie(&self, path: &Path) -> bool {
        mutation::is(Mutation::NoSqliteSync) && ends_with(path, b"-wal")
            || mutation::is(Mutation::NoLoadFlush) && is_load(path)
    }
}

impl FileFaults for ProcessFiles {
    fn on_open(&self, path: &Path) -> Action {
        let Ok(below) = path.strip_prefix(&self.folder) else {
            return Action::Proceed;
        };
        if !self.life.is_alive() {
            return Action::Fail;
        }
        let mut images = self.files.0.lock();
        if !images.contains_key(below) {
            // Read before SQLite has it open: to close it afterwards would drop SQLite's locks.
            let Ok(bytes) = fs::read(path) else {
                return Action::Proceed;
            };
            images.insert(below.to_owned(), Image::flushed(bytes));
        }
        Action::Proceed
    }

    fn on_read(&self, _path: &Path, _offset: u64, _length: usize) -> Action {
        if self.is_read_deadly.swap(false, Relaxed) {
            self.life.die(Death::Kill);
        }
        if self.life.is_alive() {
            Action::Proceed
        } else {
            Action::Fail
        }
    }

    fn on_temporary(&self, _folder: &Path) -> Action {
        if self.is_full() {
            return Action::Full;
        }
        Action::Proceed
    }

    fn on_write(&self, path: &Path, offset: u64, data: &[u8]) -> Action {
        if self.is_full() && self.life.is_alive() && !is_load(path) {
            self.trace.fold("no room", &[offset], &[]);
            return Action::Full;
        }
        if ends_with(path, b"-wal") && self.poison.is_in(data) {
            self.life.die(Death::Kill);
        }
        self.trace.fold("data", &[offset], &xxh3_64(data).to_le_bytes());
        let offset = usize::try_from(offset).unwrap_or(usize::MAX);
        if ends_with(path, b"-floor")
            && let Some((operations, death)) = self.fuse.lock().take()
        {
            self.life.die_after(operations, death);
        }
        self.change("write", data.len(), path, |image| image.write(offset, data))
    }

    fn on_truncate(&self, path: &Path, size: u64) -> Action {
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        self.change("resize", 0, path, |image| image.resize(size))
    }

    fn on_sync(&self, path: &Path) -> Action {
        if self.is_flush_refused() {
            self.change("failed flush", 0, path, Image::abandon);
            return Action::Fail;
        }
        if self.is_lie(path) {
            return self.change("lie", 0, path, |_| {});
        }
        // A process that dies in a flush dies before it: what was written is torn.
        let is_alive = self.life.is_alive();
        let action = self.change("flush", 0, path, |_| {});
        if is_alive && action == Action::Proceed {
            self.flush(path);
        }
        action
    }

    fn on_sync_folder(&self, _folder: &Path) -> Action {
        // Names are durable at once here: what is left to try is that the flush fails.
        if !self.is_flush_refused() {
            return Action::Pretend;
        }
        self.trace.fold("failed folder flush", &[], &[]);
        Action::Fail
    }

    fn on_delete(&self, path: &Path) -> Action {
        let action = self.change("delete", 0, path, |_| {});
        if let Ok(below) = path.strip_prefix(&self.folder)
            && action == Action::Proceed
        {
            self.files.0.lock().remove(below);
        }
        action
    }

    fn linked(&self, path: &Path, to: &Path) {
        let below = |path: &Path| path.strip_prefix(&self.folder).map(Path::to_owned);
        if let (Ok(path), Ok(to)) = (below(path), below(to)) {
            let mut images = self.files.0.lock();
            if let Some(image) = images.get(&path).cloned() {
                images.insert(to, image);
            }
        }
    }
}

impl ProcessFiles {
    fn flush(&self, path: &Path) {
        if let Ok(below) = path.strip_prefix(&self.folder)
            && let Some(image) = self.files.0.lock().get_mut(below)
        {
            image.flush();
        }
    }
}
