//! Disk failure tracking, reserved disk space for the Raft log, and incremental fsync and deletion of large files.
//!
//! SQLite's result codes do not reliably distinguish a failing disk from a failing statement. The VFS therefore records
//! each failure in a thread-local slot, which works because SQLite performs its I/O on the calling thread. The caller
//! clears the slot with [`clear_failure`], runs a statement, and then calls [`check_failure`], regardless of what
//! SQLite returned (invariant D4). Running out of disk space, memory or file descriptors is reported separately
//! ([`LocalFailure::is_resource_exhausted`]), because the node can wait and retry.
//!
//! A file whose fsync has failed is marked as *poisoned*, and the process never tries to fsync it again (invariant D5).
//!
//! The simulator injects disk faults by registering a [`FileFaults`] implementation for a directory with
//! [`install_faults`].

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

/// Fault injection hooks for the files in a directory. Each `on_` method is called before an operation and decides the
/// outcome of that operation. Each `after_` method reports an operation that has completed.
pub trait FileFaults: Send + Sync {
    /// Called before a file is opened or created.
    fn on_open(&self, _path: &Path) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before `length` bytes are read at `offset`. [`FaultAction::Pretend`] is treated as
    /// [`FaultAction::Proceed`].
    fn on_read(&self, _path: &Path, _offset: u64, _length: usize) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before `data` is written at `offset`.
    fn on_write(&self, _path: &Path, _offset: u64, _data: &[u8]) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before a file is truncated or extended to `size` bytes.
    fn on_truncate(&self, _path: &Path, _size: u64) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before a file is fsynced.
    fn on_sync(&self, _path: &Path) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before a directory is fsynced.
    fn on_sync_dir(&self, _dir: &Path) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called after a successful fsync. All earlier writes to the file are now durable.
    fn after_sync(&self, _path: &Path) {}
    /// Called before a file is deleted.
    fn on_delete(&self, _path: &Path) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called before SQLite creates a temporary file in a directory, e.g. for a sort or a statement journal.
    fn on_create_temporary_file(&self, _dir: &Path) -> FaultAction {
        FaultAction::Proceed
    }
    /// Called after a file has been hard-linked or copied to another path.
    fn after_link(&self, _path: &Path, _to: &Path) {}
}

/// The outcome that [`FileFaults`] chooses for an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultAction {
    /// Perform the operation.
    Proceed,
    /// Report success without touching the file, e.g. to simulate a disk that ignores fsync.
    Pretend,
    /// Fail with an I/O error.
    Fail,
    /// Fail with a disk-full error.
    Full,
}

/// A disk or memory failure recorded by Quorlite's VFS or allocator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalFailure {
    /// The operation, such as `write`.
    pub operation: &'static str,
    /// The affected file or directory, if there is one.
    pub path: Option<PathBuf>,
    /// A description of the failure, usually the error message from the operating system.
    pub message: String,
    /// Whether the failure is temporary: the node ran out of disk space, memory or file descriptors, or was not
    /// permitted to create a temporary file.
    pub is_resource_exhausted: bool,
}

impl fmt::Display for LocalFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.path {
            Some(path) => write!(f, "{} {}: {}", self.operation, path.display(), self.message),
            None => write!(f, "{}: {}", self.operation, self.message),
        }
    }
}

/// The value of [`LocalFailure::operation`] which indicates that applying a log entry exceeded this node's memory
/// limit.
pub(crate) const MEMORY_LIMIT_OPERATION: &str = "allocate memory";

impl LocalFailure {
    /// Converts this failure into an [`Error`]. `what` is the verb phrase that completes "could not ...".
    fn into_error(self, what: &str) -> Error {
        let (what, message) = (what.to_owned(), self.to_string());
        match self.is_resource_exhausted {
            true if self.operation == MEMORY_LIMIT_OPERATION => Error::OutOfMemory(self.message),
            true => Error::ResourceExhausted { what, message },
            false => Error::NodeFailure { what, message },
        }
    }
}

type Injectors = Vec<(PathBuf, Arc<dyn FileFaults>)>;

/// The installed fault injectors, each with its directory.
static INJECTORS: Mutex<Injectors> = Mutex::new(Vec::new());
/// Files whose fsync has failed.
static POISONED_FILES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
/// Whether any file has ever been poisoned. While this is false, [`is_poisoned`] does not need to lock
/// [`POISONED_FILES`].
static ANY_POISONED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The failure recorded on this thread since [`clear_failure`].
    static RECORDED_FAILURE: RefCell<Option<LocalFailure>> = const { RefCell::new(None) };
}

/// Installs the fault injector `faults` for every file under the directory `prefix` that is opened from now on.
/// Replaces any injector with the same prefix.
///
/// Installing an injector simulates a process restart, so earlier fsync failures of files under `prefix` are forgotten.
pub fn install_faults(prefix: impl Into<PathBuf>, faults: Arc<dyn FileFaults>) {
    let prefix = prefix.into();
    remove_faults(&prefix);
    INJECTORS.lock().push((prefix, faults));
}

/// Removes the fault injector for `prefix`, and forgets earlier fsync failures of files under `prefix`. Files that are
/// already open continue to use the removed injector.
pub fn remove_faults(prefix: &Path) {
    INJECTORS.lock().retain(|(installed, _)| installed != prefix);
    POISONED_FILES.lock().retain(|path| !path.starts_with(prefix));
}

/// Returns the fault injector with the longest prefix that matches `path`.
pub(crate) fn injector_for(path: &Path) -> Option<Arc<dyn FileFaults>> {
    INJECTORS
        .lock()
        .iter()
        .filter(|(prefix, _)| path.starts_with(prefix))
        .max_by_key(|(prefix, _)| prefix.as_os_str().len())
        .map(|(_, faults)| Arc::clone(faults))
}

/// Calls `hook` on `injector` to choose the outcome of `operation`. Runs `operation` only if there is no injector or
/// the hook returns [`FaultAction::Proceed`].
pub(crate) fn with_faults(
    injector: Option<&dyn FileFaults>,
    hook: impl FnOnce(&dyn FileFaults) -> FaultAction,
    operation: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    match injector.map_or(FaultAction::Proceed, hook) {
        FaultAction::Proceed => operation(),
        FaultAction::Pretend => Ok(()),
        FaultAction::Fail => Err(io::Error::other("injected")),
        FaultAction::Full => Err(ErrorKind::StorageFull.into()),
    }
}

/// Fsyncs the parent directory of `path`, which makes the file's creation or deletion durable.
///
/// # Errors
///
/// On failure, `path` is marked with [`poison`] so that its fsync is never retried (invariant D5). The error message
/// includes the path of the parent directory.
pub(crate) fn sync_parent_dir(path: &Path, injector: Option<&dyn FileFaults>) -> io::Result<()> {
    let Some(dir) = path.parent() else {
        return Ok(());
    };
    let sync = || File::open(dir)?.sync_all();
    with_faults(injector, |faults| faults.on_sync_dir(dir), sync).map_err(|error| {
        poison(path);
        io::Error::new(
            error.kind(),
            format!("could not sync directory {}: {error}", dir.display()),
        )
    })
}

/// Appends `suffix`, such as `-wal`, to the path of `database`.
pub(crate) fn sidecar_path(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

pub(crate) fn remove_if_exists(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.map_err(Error::io(format!("remove {}", path.display()))),
    }
}

/// Opens a file, subject to fault injection. SQLite must not have the file open.
pub(crate) fn open_file(path: &Path, options: &OpenOptions) -> io::Result<File> {
    with_faults(injector_for(path).as_deref(), |faults| faults.on_open(path), || Ok(()))?;
    options.open(path)
}

/// Writes to a file from [`open_file`], subject to fault injection.
pub(crate) fn write_at(file: &File, path: &Path, offset: u64, data: &[u8]) -> io::Result<()> {
    let write = || file.write_all_at(data, offset);
    with_faults(
        injector_for(path).as_deref(),
        |faults| faults.on_write(path, offset, data),
        write,
    )
}

/// Fsyncs a file that no SQLite connection has open.
///
/// # Errors
///
/// On failure, `path` is marked with [`poison`], and the file's content must not be used (invariant D5).
pub(crate) fn sync_file(path: &Path) -> io::Result<()> {
    sync_with(path, || File::open(path)?.sync_all())
}

/// Like [`sync_file`], but calls `sync` to perform the fsync.
pub(crate) fn sync_with(path: &Path, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let injector = injector_for(path);
    with_faults(injector.as_deref(), |faults| faults.on_sync(path), sync).inspect_err(|_| poison(path))?;
    if let Some(injector) = injector {
        injector.after_sync(path);
    }
    Ok(())
}

/// Records that an fsync of `path` failed. For the rest of this process, Quorlite's VFS fails every fsync of the file
/// without attempting it.
pub(crate) fn poison(path: &Path) {
    POISONED_FILES.lock().insert(path.to_owned());
    ANY_POISONED.store(true, Ordering::Release);
}

/// Returns whether an earlier fsync of `path` failed.
pub(crate) fn is_poisoned(path: &Path) -> bool {
    ANY_POISONED.load(Ordering::Acquire) && POISONED_FILES.lock().contains(path)
}

/// Returns whether `error` means that disk space, memory or file descriptors ran out.
pub(crate) fn is_resource_exhausted(error: &io::Error) -> bool {
    const EXHAUSTION_CODES: [i32; 5] = [libc::ENOSPC, libc::EDQUOT, libc::ENOMEM, libc::EMFILE, libc::ENFILE];
    let has_exhaustion_code = error
        .raw_os_error()
        .is_some_and(|code| EXHAUSTION_CODES.contains(&code));
    // An injected disk-full error has no `errno`, so check the error kind as well.
    has_exhaustion_code || error.kind() == ErrorKind::StorageFull
}

/// Records a failure on this thread, for [`check_failure`] to return. If a failure is already recorded, the earlier
/// failure is kept, except that a permanent failure replaces resource exhaustion.
pub(crate) fn record_failure(failure: LocalFailure) {
    RECORDED_FAILURE.with_borrow_mut(|recorded| {
        let should_replace = |before: &LocalFailure| before.is_resource_exhausted && !failure.is_resource_exhausted;
        if recorded.as_ref().is_none_or(should_replace) {
            *recorded = Some(failure);
        }
    });
}

/// Takes this thread's recorded failure if it is resource exhaustion. Any other failure stays recorded.
pub(crate) fn take_exhaustion() -> Option<LocalFailure> {
    RECORDED_FAILURE.with_borrow_mut(|recorded| recorded.take_if(|failure| failure.is_resource_exhausted))
}

/// Takes the resource exhaustion recorded on this thread and returns it as an [`Error`] for the operation `what`.
/// Returns `error` if no exhaustion was recorded.
pub(crate) fn take_exhaustion_error_or(what: &str, error: Error) -> Error {
    match take_exhaustion() {
        Some(exhaustion) => exhaustion.into_error(what),
        None => error,
    }
}

/// Clears this thread's recorded failure. Call this before starting an operation.
pub(crate) fn clear_failure() {
    RECORDED_FAILURE.with_borrow_mut(|recorded| *recorded = None);
}

/// Takes the failure recorded on this thread since [`clear_failure`], if any, and returns it as an error. `what` is the
/// verb phrase that completes "could not ..." in the error message.
///
/// # Errors
///
/// [`Error::NodeFailure`] for a permanent failure, and [`Error::ResourceExhausted`] or [`Error::OutOfMemory`] for a
/// retryable failure.
pub(crate) fn check_failure(what: &str) -> Result<(), Error> {
    RECORDED_FAILURE
        .take()
        .map_or(Ok(()), |failure| Err(failure.into_error(what)))
}

/// Bytes that a thread may append to files between two free space checks.
const SPACE_CHECK_INTERVAL_BYTES: u64 = 1 << 20;

/// Bytes that a write transaction may append before its first free space check.
const TRANSACTION_UNCHECKED_BYTES: u64 = 4 << 20;

/// Bytes of free space on each disk that are reserved for the Raft log. SQLite's files must not grow into this space.
static RESERVED_BYTES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// Bytes that this thread may append before its next free space check.
    static UNCHECKED_BYTES_LEFT: Cell<u64> = const { Cell::new(0) };
}

/// Reserves the last `bytes` of free space on each disk for the Raft log.
///
/// Without a reserve, a single statement could fill the disk. The next log append would then fail and stop the node.
pub fn reserve_free_space(bytes: u64) {
    RESERVED_BYTES.store(bytes, Ordering::Relaxed);
}

/// Marks the start of a write transaction on this thread.
///
/// A transaction may append [`TRANSACTION_UNCHECKED_BYTES`] before its first free space check, so a small transaction
/// can be applied as long as the disk has any space left.
pub(crate) fn begin_transaction() {
    UNCHECKED_BYTES_LEFT.set(TRANSACTION_UNCHECKED_BYTES);
}

/// Marks the end of this thread's write transaction, so that the next append to a file checks the free space.
pub(crate) fn end_transaction() {
    UNCHECKED_BYTES_LEFT.set(0);
}

/// Returns whether a file in `dir` may grow by `bytes` without using the space reserved for the Raft log. To keep
/// writes cheap, this calls `statvfs` only about once per MiB.
pub fn try_claim_space(dir: &Path, bytes: u64) -> bool {
    if let Some(left) = UNCHECKED_BYTES_LEFT.get().checked_sub(bytes) {
        UNCHECKED_BYTES_LEFT.set(left);
        return true;
    }
    let reserved = RESERVED_BYTES.load(Ordering::Relaxed);
    // If `statvfs` fails, allow the write. The write itself will fail if the disk is full.
    let has_space = reserved == 0
        || rustix::fs::statvfs(dir).map_or(true, |disk| {
            disk.f_bavail.saturating_mul(disk.f_frsize) >= reserved.saturating_add(bytes)
        });
    if has_space {
        UNCHECKED_BYTES_LEFT.set(SPACE_CHECK_INTERVAL_BYTES);
    }
    has_space
}

/// Number of written bytes that makes [`IncrementalSync`] fsync the file.
const SYNC_CHUNK_BYTES: usize = 2 << 20;

/// Fsyncs a large file incrementally while it is being written, to avoid stalling other fsyncs on the same disk.
///
/// An fsync writes all of a file's dirty pages, and other fsyncs on the disk wait for it: about 250 ms per gigabyte.
/// Syncing in chunks limits that stall to 10 ms and barely increases the total time
/// (docs/internals/design-decisions.md#build-network-and-file-optimizations).
#[derive(Debug, Default)]
pub struct IncrementalSync {
    unsynced_bytes: usize,
}

impl IncrementalSync {
    /// Records that `bytes` were written to `file`, and fsyncs the file once a full chunk has accumulated.
    ///
    /// # Errors
    ///
    /// If the fsync fails, the file's content must not be used.
    pub fn record_write(&mut self, file: &File, bytes: usize) -> io::Result<()> {
        self.unsynced_bytes += bytes;
        if self.unsynced_bytes < SYNC_CHUNK_BYTES {
            return Ok(());
        }
        self.unsynced_bytes = 0;
        file.sync_data()
    }
}

/// Name prefix of temporary directories, which are removed at the next startup.
pub(crate) const SCRATCH_PREFIX: &str = "scratch-";

/// Bytes truncated per step when deleting a large file. With the `discard` mount option, a disk can block for 1 ms per
/// freed MiB (docs/internals/design-decisions.md#build-network-and-file-optimizations).
const REMOVAL_CHUNK_BYTES: u64 = 4 << 20;

/// Pause between two truncation steps.
const REMOVAL_PAUSE: Duration = Duration::from_millis(50);

/// The strategy for deleting database directories.
///
/// Deleting a 1 GB file takes a second and stalls every fsync on the disk for half a second, because the file system
/// frees all blocks in its next journal commit. A running node therefore deletes large files incrementally on a
/// background thread:
///
/// ```text
///  db/7 ──rename──► db/scratch-deleting-7 ──► truncate 4 MiB every 50 ms ──► deleted
///                          └── after a crash, startup resumes ◄──┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRemover {
    /// Deletes the directory on the calling thread.
    Immediate,
    /// Renames the directory immediately, and deletes it incrementally on a background thread.
    Incremental,
}

impl FileRemover {
    /// Deletes `dir`, which must contain no open files. Failures on the background thread are only logged, because the
    /// next startup retries the deletion.
    pub(crate) fn remove(self, dir: &Path) -> io::Result<()> {
        if self == FileRemover::Immediate {
            return fs::remove_dir_all(dir);
        }
        let scratch = deletion_path(dir);
        if scratch != dir && fs::rename(dir, &scratch).is_err() {
            // The rename fails if an earlier directory with the same name is still being deleted.
            return fs::remove_dir_all(dir);
        }
        let thread = thread::Builder::new().name("removal".to_owned());
        let dir_to_remove = scratch.clone();
        match thread.spawn(move || remove_incrementally(&dir_to_remove)) {
            Ok(_) => Ok(()),
            Err(_) => fs::remove_dir_all(scratch),
        }
    }
}

/// Returns the temporary path to which `dir` is renamed while it is being deleted. Its name starts with
/// [`SCRATCH_PREFIX`], so the next startup finishes an interrupted deletion.
fn deletion_path(dir: &Path) -> PathBuf {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    if name.starts_with(SCRATCH_PREFIX) {
        return dir.to_owned();
    }
    dir.with_file_name(format!("{SCRATCH_PREFIX}deleting-{name}"))
}

fn remove_incrementally(dir: &Path) {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            shrink_file(&entry?.path())?;
        }
        fs::remove_dir_all(dir)
    };
    match remove() {
        // NotFound is fine: another node in this process may have opened the same data directory and already deleted
        // `dir`.
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, dir = %dir.display(), "could not remove old database; removal will be retried at the next startup");
        }
        Ok(()) | Err(_) => {}
    }
}

/// Truncates a file in steps until at most [`REMOVAL_CHUNK_BYTES`] remain. Skips a file that has other hard links,
/// because its content is still in use under another path.
fn shrink_file(path: &Path) -> io::Result<()> {
    let metadata = fs::symlink_metadata(path)?;
    if !metadata.is_file() || metadata.nlink() > 1 || metadata.len() <= REMOVAL_CHUNK_BYTES {
        return Ok(());
    }
    truncate_incrementally(&File::options().write(true).open(path)?, metadata.len())
}

/// Truncates `file`, which is `bytes` bytes long, in steps until at most [`REMOVAL_CHUNK_BYTES`] remain. Pauses after
/// each step.
fn truncate_incrementally(file: &File, bytes: u64) -> io::Result<()> {
    let mut left = bytes;
    while left > REMOVAL_CHUNK_BYTES {
        left -= REMOVAL_CHUNK_BYTES;
        file.set_len(left)?;
        thread::sleep(REMOVAL_PAUSE);
    }
    Ok(())
}

/// A file that has been unlinked, or is about to be, so that the operating system frees its space when it is closed. On
/// drop, a large file is first truncated in steps on a background thread, as with [`FileRemover::Incremental`].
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
        let Ok(bytes) = self.0.metadata().map(|metadata| metadata.len()) else {
            return;
        };
        if bytes <= REMOVAL_CHUNK_BYTES {
            return;
        }
        // If the handle cannot be cloned or the thread cannot start, the file is deleted in one step. The only drawback
        // is that other fsyncs stall briefly.
        if let Ok(file) = self.0.try_clone() {
            let _ = thread::Builder::new()
                .name("removal".to_owned())
                .spawn(move || truncate_incrementally(&file, bytes));
        }
    }
}

/// Creates an unlinked file in `dir`. The operating system deletes it when it is closed, even if the process crashes.
pub fn create_unlinked_file(dir: &Path) -> io::Result<TemporaryFile> {
    for number in 0_u64.. {
        let path = dir.join(format!("spill-{number}"));
        match File::options().read(true).write(true).create_new(true).open(&path) {
            Ok(file) => {
                let file = TemporaryFile::new(file);
                fs::remove_file(&path)?;
                return Ok(file);
            }
            // The name is taken. Either a concurrent call has not unlinked its file yet, or a crash left the file
            // behind.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(ErrorKind::AlreadyExists.into())
}

/// A directory for temporary files. It is removed on drop, or at the next startup after a crash.
pub(crate) struct ScratchDir {
    dir: PathBuf,
}

impl ScratchDir {
    /// Creates a scratch directory inside `dir`.
    pub(crate) fn new(dir: &Path) -> Result<Self, Error> {
        for number in 0_u64.. {
            let dir = dir.join(format!("{SCRATCH_PREFIX}{number}"));
            match fs::create_dir(&dir) {
                // The name is in use, or was left behind by a crash.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                result => {
                    result.map_err(Error::io(format!("create {}", dir.display())))?;
                    return Ok(Self { dir });
                }
            }
        }
        Err(Error::io("create a scratch directory")(ErrorKind::AlreadyExists.into()))
    }

    /// Returns the path of the file `name` in this directory.
    pub(crate) fn file_path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            tracing::warn!(%error, dir = %self.dir.display(), "could not remove scratch directory");
        }
    }
}

/// Removes all scratch directories in `dir`. None of them may be in use.
pub(crate) fn remove_scratch_dirs(dir: &Path, remover: FileRemover) -> Result<(), Error> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(SCRATCH_PREFIX) {
                remover.remove(&entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(Error::io(format!("remove scratch directories in {}", dir.display())))
}
