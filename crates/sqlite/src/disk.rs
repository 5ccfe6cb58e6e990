//! Records disk failures, keeps disk space free for the log, and flushes and deletes large files in pieces.
//!
//! SQLite is synchronous: a failed operation is recorded for the thread on which it happened, and the caller of a statement
//! finds it there afterwards, whatever result code SQLite made of it (D4). A file whose flush failed is poisoned: it is never
//! flushed again (D5). A lack of space, memory or descriptors is told apart from a defect ([`Failure::is_shortage`]), since it
//! can be waited out.
//!
//! A simulator takes the place of the disk below a folder when it [`install`]s its [`FileFaults`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::ops::{Deref, DerefMut};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, thread};

use parking_lot::Mutex;

use crate::error::Error;

#[cfg(test)]
mod tests;

/// Watches the files below a folder, with every write and flush, and decides what becomes of each operation before it is
/// carried out.
pub trait FileFaults: Send + Sync {
    /// A file is opened, or created.
    fn on_open(&self, _path: &Path) -> Action {
        Action::Proceed
    }
    /// `length` bytes are read at `offset`; [`Action::Pretend`] is taken as [`Action::Proceed`].
    fn on_read(&self, _path: &Path, _offset: u64, _length: usize) -> Action {
        Action::Proceed
    }
    /// `data` is written at `offset`.
    fn on_write(&self, _path: &Path, _offset: u64, _data: &[u8]) -> Action {
        Action::Proceed
    }
    /// The file is cut or grown to `size` bytes.
    fn on_truncate(&self, _path: &Path, _size: u64) -> Action {
        Action::Proceed
    }
    /// Called before everything written to the file so far is flushed.
    fn on_sync(&self, _path: &Path) -> Action {
        Action::Proceed
    }
    /// The names in a folder are flushed.
    fn on_sync_folder(&self, _folder: &Path) -> Action {
        Action::Proceed
    }
    /// A flush has succeeded: what was written before it is durable.
    fn synced(&self, _path: &Path) {}
    /// The file is deleted.
    fn on_delete(&self, _path: &Path) -> Action {
        Action::Proceed
    }
    /// A temporary file is created in a folder: what SQLite sorts, or needs to undo a statement.
    fn on_temporary(&self, _folder: &Path) -> Action {
        Action::Proceed
    }
    /// The file, or a copy of it, has got another name too.
    fn linked(&self, _path: &Path, _to: &Path) {}
}

/// The decision of [`FileFaults`] about an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The operation is carried out.
    Proceed,
    /// The operation is reported as done, and nothing happens to the file.
    Pretend,
    /// The operation fails as on a broken disk.
    Fail,
    /// The operation fails as on a full disk.
    Full,
}

/// A disk or memory failure that our VFS or allocator saw.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The operation, such as `write`.
    pub operation: &'static str,
    /// The file; `None` for a temporary file and for memory.
    pub path: Option<PathBuf>,
    /// Message of the operating system.
    pub message: String,
    /// Nothing is broken: there is no room, no memory or no descriptor now, or no right to a temporary file.
    pub is_shortage: bool,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.path {
            Some(path) => write!(f, "{} {}: {}", self.operation, path.display(), self.message),
            None => write!(f, "{}: {}", self.operation, self.message),
        }
    }
}

/// The operation of a [`Failure`] of an entry that takes more memory than there is for it.
pub(crate) const HOLD: &str = "hold in memory";

impl Failure {
    /// Returns the error of the operation `what`, which has failed because of this.
    fn error(self, what: &str) -> Error {
        let (what, message) = (what.to_owned(), self.to_string());
        match self.is_shortage {
            true if self.operation == HOLD => Error::NoMemory(self.message),
            true => Error::Shortage { what, message },
            false => Error::Node { what, message },
        }
    }
}

type Installed = Vec<(PathBuf, Arc<dyn FileFaults>)>;

/// The watchers, by the folders that they watch.
static INSTALLED: Mutex<Installed> = Mutex::new(Vec::new());
/// The files of which a flush has failed.
static POISONED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
/// Spares healthy nodes the lock of [`POISONED`].
static ANY_POISONED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The failure seen on this thread since [`forget`].
    static FAILURE: RefCell<Option<Failure>> = const { RefCell::new(None) };
}

/// Lets `faults` watch every file below `prefix` that is opened from now on.
///
/// This counts as a new process on these files: flush failures below `prefix` are forgotten. Replaces the watcher that was
/// installed under the same prefix.
pub fn install(prefix: impl Into<PathBuf>, faults: Arc<dyn FileFaults>) {
    let prefix = prefix.into();
    remove(&prefix);
    INSTALLED.lock().push((prefix, faults));
}

/// Removes the watcher of `prefix`, and forgets flush failures below it; files that are open keep their watcher.
pub fn remove(prefix: &Path) {
    INSTALLED.lock().retain(|(installed, _)| installed != prefix);
    POISONED.lock().retain(|path| !path.starts_with(prefix));
}

/// Returns the watcher of `path`: the one with the longest prefix.
pub(crate) fn watcher(path: &Path) -> Option<Arc<dyn FileFaults>> {
    INSTALLED
        .lock()
        .iter()
        .filter(|(prefix, _)| path.starts_with(prefix))
        .max_by_key(|(prefix, _)| prefix.as_os_str().len())
        .map(|(_, faults)| Arc::clone(faults))
}

/// Carries out `operation`, unless the watcher answers `question` otherwise.
pub(crate) fn act(
    watcher: Option<&dyn FileFaults>,
    question: impl FnOnce(&dyn FileFaults) -> Action,
    operation: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    match watcher.map_or(Action::Proceed, question) {
        Action::Proceed => operation(),
        Action::Pretend => Ok(()),
        Action::Fail => Err(io::Error::other("injected")),
        Action::Full => Err(ErrorKind::StorageFull.into()),
    }
}

/// Makes the name of `path`, or its deletion, durable by a flush of its folder.
///
/// # Errors
///
/// The error of the folder or the watcher, with the folder's name; `path` is poisoned then (D5).
pub(crate) fn sync_folder_of(path: &Path, watcher: Option<&dyn FileFaults>) -> io::Result<()> {
    let Some(folder) = path.parent() else {
        return Ok(());
    };
    let flush = || File::open(folder)?.sync_all();
    act(watcher, |it| it.on_sync_folder(folder), flush).map_err(|error| {
        poison(path);
        io::Error::new(error.kind(), format!("flush {}: {error}", folder.display()))
    })
}

/// Returns the path of the file that belongs to `database` and ends in `suffix`, such as `-wal`.
pub(crate) fn beside(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Removes the file at `path`, if there is one.
///
/// # Errors
///
/// [`Error::Io`].
pub(crate) fn remove_if_there(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.map_err(Error::io(format!("remove {}", path.display()))),
    }
}

/// Opens a file that SQLite does not have open.
///
/// # Errors
///
/// The error of the file or the watcher.
pub(crate) fn open(path: &Path, options: &OpenOptions) -> io::Result<File> {
    act(watcher(path).as_deref(), |it| it.on_open(path), || Ok(()))?;
    options.open(path)
}

/// Writes to a file that [`open`] has opened.
///
/// # Errors
///
/// The error of the file or the watcher.
pub(crate) fn write_at(file: &File, path: &Path, offset: u64, data: &[u8]) -> io::Result<()> {
    let write = || file.write_all_at(data, offset);
    act(watcher(path).as_deref(), |it| it.on_write(path, offset, data), write)
}

/// Flushes a file that no connection has open. After a failure its content is not used any more.
///
/// # Errors
///
/// The error of the file or the watcher; `path` is poisoned then (D5).
pub(crate) fn sync_file(path: &Path) -> io::Result<()> {
    sync_by(path, || File::open(path)?.sync_all())
}

/// Flushes a file like [`sync_file`], by calling `flush`.
///
/// # Errors
///
/// As [`sync_file`].
pub(crate) fn sync_by(path: &Path, flush: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let watcher = watcher(path);
    act(watcher.as_deref(), |it| it.on_sync(path), flush).inspect_err(|_| poison(path))?;
    if let Some(watcher) = watcher {
        watcher.synced(path);
    }
    Ok(())
}

/// Records that a flush of `path` failed: none succeeds any more in this process.
pub(crate) fn poison(path: &Path) {
    POISONED.lock().insert(path.to_owned());
    ANY_POISONED.store(true, Ordering::Release);
}

/// Checks whether a flush of `path` failed before.
pub(crate) fn is_poisoned(path: &Path) -> bool {
    ANY_POISONED.load(Ordering::Acquire) && POISONED.lock().contains(path)
}

/// Checks whether `error` only says that there is no room, memory or descriptor now.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    const SHORTAGES: [i32; 5] = [libc::ENOSPC, libc::EDQUOT, libc::ENOMEM, libc::EMFILE, libc::ENFILE];
    let is_named = error.raw_os_error().is_some_and(|code| SHORTAGES.contains(&code));
    // A watcher's error has no number.
    is_named || error.kind() == ErrorKind::StorageFull
}

/// Records a failure for this thread. The first one stays until it is taken, but a defect replaces a shortage.
pub(crate) fn note(failure: Failure) {
    FAILURE.with_borrow_mut(|noted| {
        let is_worse = |before: &Failure| before.is_shortage && !failure.is_shortage;
        if noted.as_ref().is_none_or(is_worse) {
            *noted = Some(failure);
        }
    });
}

/// Takes the failure seen on this thread since [`forget`] if it is a shortage, and leaves any other.
pub(crate) fn take_shortage() -> Option<Failure> {
    FAILURE.with_borrow_mut(|noted| noted.take_if(|failure| failure.is_shortage))
}

/// Returns `error` of the operation `what`, or the shortage behind it, if one was seen on this thread since [`forget`].
pub(crate) fn explain(what: &str, error: Error) -> Error {
    match take_shortage() {
        Some(shortage) => shortage.error(what),
        None => error,
    }
}

/// Forgets the failure of this thread: another operation begins.
pub(crate) fn forget() {
    FAILURE.with_borrow_mut(|noted| *noted = None);
}

/// Takes the failure seen on this thread since [`forget`], and returns it as the error of the operation `what`.
///
/// # Errors
///
/// [`Error::Node`] for a defect; [`Error::Shortage`] and [`Error::NoMemory`] for failures that can be waited out.
pub(crate) fn check(what: &str) -> Result<(), Error> {
    FAILURE.take().map_or(Ok(()), |failure| Err(failure.error(what)))
}

/// Bytes that a thread may add to files between two queries of the free space.
const UNCHECKED_BYTES: u64 = 1 << 20;

/// Bytes that a transaction of the writer may add before the first query.
const TRANSACTION_UNCHECKED_BYTES: u64 = 4 << 20;

/// Bytes on each disk that SQLite's files may not take.
static KEPT_BYTES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Bytes that this thread may add before the next query.
    static UNCHECKED: Cell<u64> = const { Cell::new(0) };
}

/// Keeps the last `bytes` of each disk free of SQLite's files from now on.
///
/// They are for the log. A statement can write as much as a disk holds; then the log could not go on, and the node would stop.
pub fn keep_free_space(bytes: u64) {
    KEPT_BYTES.store(bytes, Ordering::Relaxed);
}

/// Begins a transaction of the writer on this thread.
///
/// Small transactions do not query the free space. So entries of the log can be applied as long as there is any room, also the
/// one that skips an entry which had too little.
pub(crate) fn begin_transaction() {
    UNCHECKED.set(TRANSACTION_UNCHECKED_BYTES);
}

/// Ends the transaction of this thread: what is written next belongs to none.
pub(crate) fn end_transaction() {
    UNCHECKED.set(0);
}

/// Checks whether a file in `folder` may grow by `bytes`. Queries the free space of the disk now and then.
pub fn take_free_space(folder: &Path, bytes: u64) -> bool {
    if let Some(left) = UNCHECKED.get().checked_sub(bytes) {
        UNCHECKED.set(left);
        return true;
    }
    let kept = KEPT_BYTES.load(Ordering::Relaxed);
    // If the disk does not tell, the write fails once it is full.
    let has_room = kept == 0
        || rustix::fs::statvfs(folder).map_or(true, |disk| {
            disk.f_bavail.saturating_mul(disk.f_frsize) >= kept.saturating_add(bytes)
        });
    if has_room {
        UNCHECKED.set(UNCHECKED_BYTES);
    }
    has_room
}

/// Bytes that are flushed at a time.
const FLUSH_PIECE_BYTES: usize = 2 << 20;

/// Flushes a long file in pieces while it is written, so that other flushes on the disk do not wait.
///
/// A flush writes all that the system holds of a file at once, and every other flush on that disk waits for it: a quarter of a
/// second for a gigabyte. If it is done in pieces, others wait for ten milliseconds at most, and the whole takes hardly longer
/// (docs/internals/design-decisions.md#build-network-and-file-optimizations).
#[derive(Debug, Default)]
pub struct PacedFlush {
    unflushed_bytes: usize,
}

impl PacedFlush {
    /// Counts `bytes` that were written to `file`, and flushes it once they are a piece.
    ///
    /// # Errors
    ///
    /// The error of the flush: the content of the file is not used any more.
    pub fn wrote(&mut self, file: &File, bytes: usize) -> io::Result<()> {
        self.unflushed_bytes += bytes;
        if self.unflushed_bytes < FLUSH_PIECE_BYTES {
            return Ok(());
        }
        self.unflushed_bytes = 0;
        file.sync_data()
    }
}

/// Prefix of the names of folders that are of no use after a crash: the next start removes them.
pub(crate) const SCRATCH: &str = "scratch-";

/// Bytes that are cut off a file at a time. If the file system tells the disk which blocks are free (`discard`), a disk may take
/// a millisecond for each MiB, and do nothing else meanwhile (docs/internals/design-decisions.md#build-network-and-file-optimizations).
const REMOVAL_PIECE_BYTES: u64 = 4 << 20;

/// Pause between two cuts.
const REMOVAL_PAUSE: Duration = Duration::from_millis(50);

/// Removes the folders of databases, at once or in pieces.
///
/// To remove a file of a gigabyte takes a second, and stops every flush on its disk for half of one: the file system frees all
/// blocks in the next commit of its journal. So a running node removes large files in pieces, on a thread of its own:
///
/// ```text
///  db/7 ──rename──► db/scratch-gone-7 ──► cut by 4 MiB each 50 ms ──► removed
///                          └── a crash: the next start goes on ◄──┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRemover {
    /// Removes a folder on the caller's thread, at once.
    AtOnce,
    /// Removes a folder on a thread of its own, in pieces; its name is free at once.
    InPieces,
}

impl FileRemover {
    /// Removes `folder`, none of whose files is open. Failures of the thread are only logged: the next start tries again.
    ///
    /// # Errors
    ///
    /// The errors of the file system.
    pub(crate) fn remove(self, folder: &Path) -> io::Result<()> {
        if self == FileRemover::AtOnce {
            return fs::remove_dir_all(folder);
        }
        let scratch = scratch_path(folder);
        if scratch != folder && fs::rename(folder, &scratch).is_err() {
            // An earlier folder of this name is still being removed.
            return fs::remove_dir_all(folder);
        }
        let thread = thread::Builder::new().name("removal".to_owned());
        let moved = scratch.clone();
        match thread.spawn(move || remove_in_pieces(&moved)) {
            Ok(_) => Ok(()),
            Err(_) => fs::remove_dir_all(scratch),
        }
    }
}

/// Returns the name under which `folder` is removed. After a crash, the next start removes folders of such names.
fn scratch_path(folder: &Path) -> PathBuf {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    if name.starts_with(SCRATCH) {
        return folder.to_owned();
    }
    folder.with_file_name(format!("{SCRATCH}gone-{name}"))
}

fn remove_in_pieces(folder: &Path) {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(folder)? {
            shrink(&entry?.path())?;
        }
        fs::remove_dir_all(folder)
    };
    match remove() {
        // Another node of this process may have opened the same directory, and removed it.
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, folder = %folder.display(), "old database not removed; the next start tries again");
        }
        Ok(()) | Err(_) => {}
    }
}

/// Cuts a file until a piece is left. A file that has another name is still in use, and stays as it is.
fn shrink(path: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    if !found.is_file() || found.nlink() > 1 || found.len() <= REMOVAL_PIECE_BYTES {
        return Ok(());
    }
    cut(&File::options().write(true).open(path)?, found.len())
}

/// Cuts a file of `bytes` until a piece is left.
fn cut(file: &File, bytes: u64) -> io::Result<()> {
    let mut left = bytes;
    while left > REMOVAL_PIECE_BYTES {
        left -= REMOVAL_PIECE_BYTES;
        file.set_len(left)?;
        thread::sleep(REMOVAL_PAUSE);
    }
    Ok(())
}

/// A file without a name, or about to lose it, which is deleted when this is dropped. A long file is cut in pieces first, on a
/// thread of its own, as by [`FileRemover::InPieces`].
#[derive(Debug)]
pub struct TemporaryFile(File);

impl TemporaryFile {
    /// Wraps `file`, which must be open for writing.
    pub(crate) fn new(file: File) -> Self {
        Self(file)
    }
}

impl Deref for TemporaryFile {
    type Target = File;

    fn deref(&self) -> &File {
        &self.0
    }
}

impl DerefMut for TemporaryFile {
    fn deref_mut(&mut self) -> &mut File {
        &mut self.0
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        let Ok(bytes) = self.0.metadata().map(|found| found.len()) else {
            return;
        };
        if bytes <= REMOVAL_PIECE_BYTES {
            return;
        }
        // Without another handle or a thread, it is deleted at once: other flushes wait, and nothing worse happens.
        if let Ok(file) = self.0.try_clone() {
            let _ = thread::Builder::new()
                .name("removal".to_owned())
                .spawn(move || cut(&file, bytes));
        }
    }
}

/// Creates a file without a name in `folder`, which is deleted when it is closed, also by a crash of the process.
///
/// # Errors
///
/// The errors of the operating system.
pub fn nameless_file(folder: &Path) -> io::Result<TemporaryFile> {
    for number in 0_u64.. {
        let path = folder.join(format!("spill-{number}"));
        match File::options().read(true).write(true).create_new(true).open(&path) {
            Ok(file) => {
                let file = TemporaryFile::new(file);
                fs::remove_file(&path)?;
                return Ok(file);
            }
            // Another caller is about to remove this name, or a crash has left it.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(ErrorKind::AlreadyExists.into())
}

/// A folder for temporary files. It is removed when this is dropped, and after a crash by the next start.
pub(crate) struct Scratch {
    folder: PathBuf,
}

impl Scratch {
    /// Creates a folder within `folder`.
    pub(crate) fn new(folder: &Path) -> Result<Self, Error> {
        for number in 0_u64.. {
            let folder = folder.join(format!("{SCRATCH}{number}"));
            match fs::create_dir(&folder) {
                // It is in use, or a crash has left it.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                result => {
                    result.map_err(Error::io(format!("create {}", folder.display())))?;
                    return Ok(Self { folder });
                }
            }
        }
        Err(Error::io("create a scratch folder")(ErrorKind::AlreadyExists.into()))
    }

    /// Returns the path of the file `name` in this folder.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            tracing::warn!(%error, folder = %self.folder.display(), "scratch folder not removed");
        }
    }
}

/// Removes the scratch folders in `folder`, none of which may be in use.
pub(crate) fn remove_scratch(folder: &Path, removal: FileRemover) -> Result<(), Error> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(SCRATCH) {
                removal.remove(&entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(Error::io(format!("remove scratch folders of {}", folder.display())))
}
