//! File operations with fault injection, and the record of failed fsyncs.
//!
//! A file whose fsync has failed is marked as *poisoned*, and the process never tries to fsync it again (invariant D5).
//!
//! The simulator injects disk faults by registering a [`FileFaults`] implementation for a directory with
//! [`install_faults`].

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use crate::error::Error;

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
    /// Called after a file has been hard-linked, copied or moved to another path.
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

type Injectors = Vec<(PathBuf, Arc<dyn FileFaults>)>;

/// The installed fault injectors, each with its directory.
static INJECTORS: Mutex<Injectors> = Mutex::new(Vec::new());
/// Files whose fsync has failed.
static POISONED_FILES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
/// Whether any file has ever been poisoned. While this is false, [`is_poisoned`] does not need to lock
/// [`POISONED_FILES`].
static ANY_POISONED: AtomicBool = AtomicBool::new(false);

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
pub fn open_file(path: &Path, options: &OpenOptions) -> io::Result<File> {
    with_faults(injector_for(path).as_deref(), |faults| faults.on_open(path), || Ok(()))?;
    options.open(path)
}

/// Writes to a file from [`open_file`], subject to fault injection.
pub fn write_at(file: &File, path: &Path, offset: u64, data: &[u8]) -> io::Result<()> {
    let write = || file.write_all_at(data, offset);
    with_faults(
        injector_for(path).as_deref(),
        |faults| faults.on_write(path, offset, data),
        write,
    )
}

/// Creates or empties a file and opens it for writing, subject to fault injection.
pub fn create_file(path: &Path) -> io::Result<File> {
    let injector = injector_for(path);
    with_faults(injector.as_deref(), |faults| faults.on_open(path), || Ok(()))?;
    with_faults(injector.as_deref(), |faults| faults.on_truncate(path, 0), || Ok(()))?;
    File::create(path)
}

/// Truncates a file from [`open_file`] to `bytes` bytes, subject to fault injection.
pub fn truncate_file(file: &File, path: &Path, bytes: u64) -> io::Result<()> {
    with_faults(
        injector_for(path).as_deref(),
        |faults| faults.on_truncate(path, bytes),
        || file.set_len(bytes),
    )
}

/// Deletes a file if it exists, subject to fault injection.
pub fn remove_file(path: &Path) -> io::Result<()> {
    let remove = || match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    };
    with_faults(injector_for(path).as_deref(), |faults| faults.on_delete(path), remove)
}

/// Renames a file, and reports its new name to the fault injector.
pub fn rename_file(path: &Path, to: &Path) -> io::Result<()> {
    fs::rename(path, to)?;
    if let Some(injector) = injector_for(path) {
        injector.after_link(path, to);
    }
    Ok(())
}

/// Makes the creation or deletion of `path` durable, subject to fault injection. A failure must not be retried
/// (invariant D5).
pub fn sync_dir_entry(path: &Path) -> io::Result<()> {
    sync_parent_dir(path, injector_for(path).as_deref())
}

/// Fsyncs a file that no SQLite connection has open.
///
/// # Errors
///
/// On failure, `path` is marked with [`poison`], and the file's content must not be used (invariant D5).
pub(crate) fn sync_file(path: &Path) -> io::Result<()> {
    sync_with(path, || File::open(path)?.sync_all())
}

/// Fsyncs the file at `path` by calling `sync`, subject to fault injection. A failure must not be retried (invariant D5).
pub fn sync_with(path: &Path, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let injector = injector_for(path);
    with_faults(injector.as_deref(), |faults| faults.on_sync(path), sync).inspect_err(|_| poison(path))?;
    if let Some(injector) = injector {
        injector.after_sync(path);
    }
    Ok(())
}

/// Marks `path` as poisoned, which records that an fsync of the file failed. Until the process exits, Quorlite's VFS
/// fails every fsync of the file without attempting it.
pub(crate) fn poison(path: &Path) {
    POISONED_FILES.lock().insert(path.to_owned());
    ANY_POISONED.store(true, Ordering::Release);
}

/// Returns whether an earlier fsync of `path` failed.
pub(crate) fn is_poisoned(path: &Path) -> bool {
    ANY_POISONED.load(Ordering::Acquire) && POISONED_FILES.lock().contains(path)
}
