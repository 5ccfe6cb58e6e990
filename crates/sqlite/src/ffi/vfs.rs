//! Quorlite's SQLite VFS, which wraps the unix VFS to add a deterministic clock, to verify pages and to record I/O
//! failures.
//!
//! The VFS is registered twice for each database directory. With [`VfsClock::Entry`], which the writer uses, `'now'`
//! and `CURRENT_TIMESTAMP` return the log entry's timestamp, so every replica computes the same value. With
//! [`VfsClock::Wall`], which readers use, they return the node's time. All other calls are forwarded to the unix VFS.
//! Temporary files are created in the database directory instead of `/tmp`, so that the free space checks cover them.
//!
//! `quorlited check` uses a third variant, which cannot modify the directory; see [`ensure_read_only_registered`].
//!
//! ```text
//!  SQLite ──► xOpen ──► File { methods │ state │ unix file … } ──► unix VFS
//!             xCurrentTime ──► the entry's timestamp, bound to this thread
//! ```
//!
//! The entry's timestamp is thread-local; see [`ClockGuard`].
#![allow(unsafe_code)]

use std::cell::Cell;
use std::ffi::{CStr, CString, OsStr, c_char, c_int};
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io, ptr};

use parking_lot::Mutex;
use rusqlite::ffi;

use crate::error::Error;
use crate::ffi::file::TemporaryName;
use crate::ffi::{connection, file};
use crate::storage::checksums::PageChecksums;
use crate::storage::disk;
use crate::storage::disk::{FailureCause, FaultAction, LocalFailure};

/// The Unix epoch as a Julian day number, in milliseconds. SQLite represents the current time in this form.
const UNIX_EPOCH_JULIAN_MS: i64 = 210_866_760_000_000;
const MILLISECONDS_PER_DAY: f64 = 86_400_000.0;

/// The source of the current time for a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VfsClock {
    /// The timestamp of the log entry being applied. Used by the writer.
    Entry,
    /// The node's wall clock. Used by readers.
    Wall,
}

/// Whether a VFS may modify the files of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VfsAccess {
    ReadWrite,
    ReadOnly,
}

/// The directory and settings of a registered VFS, which it stores in `sqlite3_vfs.pAppData`.
struct VfsDirectory {
    path: PathBuf,
    clock: VfsClock,
    access: VfsAccess,
}

/// A pointer to SQLite's built-in `unix` VFS, which Quorlite's VFS wraps.
struct UnixVfs(*mut ffi::sqlite3_vfs);

// SAFETY: a registered VFS lives until the process ends.
unsafe impl Send for UnixVfs {}
// SAFETY: only `pNext` changes after the registration, and this crate accesses it only under `REGISTRATION_LOCK`.
unsafe impl Sync for UnixVfs {}

static UNIX_VFS: OnceLock<Result<UnixVfs, String>> = OnceLock::new();

/// Serializes the registrations of every kind of VFS. A registration copies an existing VFS, and SQLite then changes the
/// `pNext` field of the default VFS, so two registrations would race even if their names differ.
pub(super) static REGISTRATION_LOCK: Mutex<()> = Mutex::new(());

thread_local! {
    /// The timestamp of the entry that this thread is applying, in microseconds since the Unix epoch.
    static CLOCK_US: Cell<Option<i64>> = const { Cell::new(None) };
    /// Set when SQL on this thread reads the node's wall clock.
    pub(crate) static HAS_READ_WALL_CLOCK: Cell<bool> = const { Cell::new(false) };
}

/// Makes a log entry's timestamp the current time for SQL on this thread, until the guard is dropped.
pub(crate) struct ClockGuard(());

impl ClockGuard {
    /// Sets this thread's timestamp to `clock_us`, in microseconds since the Unix epoch.
    pub(crate) fn bind(clock_us: i64) -> Self {
        CLOCK_US.set(Some(clock_us));
        Self(())
    }
}

impl Drop for ClockGuard {
    fn drop(&mut self) {
        CLOCK_US.set(None);
    }
}

/// Returns the name of the VFS for the database at `path`, registering the VFS on first use.
///
/// # Errors
///
/// [`Error::NodeFailure`] if SQLite fails to initialize or has no unix VFS.
pub(crate) fn ensure_registered(path: &Path, clock: VfsClock) -> Result<CString, Error> {
    ensure_variant_registered(path, clock, VfsAccess::ReadWrite)
}

/// Like [`ensure_registered`], but the VFS opens every existing file without write access and deletes nothing.
///
/// `SQLITE_OPEN_READONLY` is not enough for that, because SQLite still writes the WAL index, and deletes the WAL of an
/// empty database file. The VFS has no file locks and no shared memory, so the database must not be in use, and reading
/// a WAL requires exclusive locking mode.
pub(crate) fn ensure_read_only_registered(path: &Path) -> Result<CString, Error> {
    ensure_variant_registered(path, VfsClock::Wall, VfsAccess::ReadOnly)
}

fn ensure_variant_registered(path: &Path, clock: VfsClock, access: VfsAccess) -> Result<CString, Error> {
    let registration_error = |message: &str| Error::NodeFailure {
        what: "register the VFS".to_owned(),
        message: message.to_owned(),
    };
    UNIX_VFS
        .get_or_init(initialize_sqlite)
        .as_ref()
        .map_err(|message| registration_error(message))?;
    let dir = path.parent().unwrap_or(Path::new(""));
    let mut name = match (access, clock) {
        (VfsAccess::ReadOnly, _) => b"quorlite-read-only:".to_vec(),
        (VfsAccess::ReadWrite, VfsClock::Entry) => b"quorlite-entry:".to_vec(),
        (VfsAccess::ReadWrite, VfsClock::Wall) => b"quorlite:".to_vec(),
    };
    name.extend(dir.as_os_str().as_bytes());
    let name = CString::new(name).map_err(|_| registration_error("path contains a NUL byte"))?;
    let _guard = REGISTRATION_LOCK.lock();
    // SAFETY: the name ends with NUL, and `initialize_sqlite` has initialized SQLite and found the unix VFS.
    unsafe {
        if ffi::sqlite3_vfs_find(name.as_ptr()).is_null() && !register_vfs(&name, dir, clock, access) {
            return Err(registration_error("SQLite rejected the VFS"));
        }
    }
    Ok(name)
}

/// Registers a VFS for `dir` under `name`, and returns whether that succeeded. Leaks a few hundred bytes, because the
/// VFS must exist for the lifetime of the process.
///
/// # Safety
///
/// SQLite must be initialized, and the caller must hold [`REGISTRATION_LOCK`].
unsafe fn register_vfs(name: &CStr, dir: &Path, clock: VfsClock, access: VfsAccess) -> bool {
    let dir = Box::leak(Box::new(VfsDirectory {
        path: dir.to_owned(),
        clock,
        access,
    }));
    // SAFETY: `unix_vfs()` returns the registered unix VFS, and the new VFS is leaked on purpose. Of the unix methods,
    // only xOpen uses `pAppData`, and xOpen is always called with the unix VFS itself.
    unsafe {
        let copy = Box::leak(Box::new(*unix_vfs()));
        copy.zName = name.to_owned().into_raw();
        copy.pAppData = (&raw mut *dir).cast();
        copy.szOsFile = (*unix_vfs()).szOsFile + file::WRAPPER_BYTES;
        copy.pNext = ptr::null_mut();
        copy.xOpen = Some(open);
        copy.xDelete = match access {
            VfsAccess::ReadWrite => Some(delete),
            VfsAccess::ReadOnly => Some(reject_deletion),
        };
        if clock == VfsClock::Entry {
            copy.xCurrentTime = Some(current_time);
            copy.xCurrentTimeInt64 = Some(current_time_ms);
        } else {
            copy.xCurrentTimeInt64 = Some(wall_time_ms);
        }
        ffi::sqlite3_vfs_register(copy, 0) == ffi::SQLITE_OK
    }
}

/// Seeds SQLite's process-wide random number generator, which produces WAL salts, for example. Used by the simulator. A
/// seed of 0 restores the default.
pub fn seed_randomness(seed: i32) {
    // SAFETY: `SQLITE_TESTCTRL_PRNG_SEED` takes an int and a connection, which may be null.
    unsafe {
        ffi::sqlite3_test_control(ffi::SQLITE_TESTCTRL_PRNG_SEED, seed, ptr::null_mut::<ffi::sqlite3>());
    }
}

fn initialize_sqlite() -> Result<UnixVfs, String> {
    connection::install_allocator();
    connection::install_stack_limit();
    // SAFETY: called once, before the first connection is opened.
    unsafe {
        if ffi::sqlite3_initialize() != ffi::SQLITE_OK {
            return Err("SQLite failed to initialize".to_owned());
        }
        let base = ffi::sqlite3_vfs_find(c"unix".as_ptr());
        if base.is_null() || (*base).iVersion < 3 {
            return Err("SQLite has no unix VFS".to_owned());
        }
        Ok(UnixVfs(base))
    }
}

/// Initializes SQLite before the tests start. Some tests open plain SQLite connections, which would otherwise initialize
/// SQLite with its own allocator, possibly while another test is replacing the allocator.
// SAFETY: the loader calls each function in this section once before `main`, and this function needs no Rust runtime.
#[cfg(all(test, target_os = "linux"))]
#[unsafe(link_section = ".init_array")]
#[used]
static INITIALIZE_BEFORE_TESTS: extern "C" fn() = {
    extern "C" fn initialize() {
        UNIX_VFS.get_or_init(initialize_sqlite);
    }
    initialize
};

fn unix_vfs() -> *mut ffi::sqlite3_vfs {
    match UNIX_VFS.get() {
        Some(Ok(base)) => base.0,
        Some(Err(_)) | None => ptr::null_mut(),
    }
}

/// Converts a file name from SQLite to a path. Returns `None` for a temporary file.
unsafe fn path_from_name(name: *const c_char) -> Option<PathBuf> {
    if name.is_null() {
        return None;
    }
    // SAFETY: SQLite's file names end with NUL.
    let bytes = unsafe { CStr::from_ptr(name) }.to_bytes();
    Some(Path::new(OsStr::from_bytes(bytes)).to_owned())
}

unsafe extern "C" fn open(
    vfs: *mut ffi::sqlite3_vfs,
    name: ffi::sqlite3_filename,
    target: *mut ffi::sqlite3_file,
    flags: c_int,
    flags_out: *mut c_int,
) -> c_int {
    // SAFETY: SQLite provides `szOsFile` writable bytes at `target`, and the unix file starts after the wrapper. `vfs`
    // was created by `register_vfs`, which set its `pAppData`. When SQLite opens a WAL, the connection has already
    // opened its database file with the same VFS.
    unsafe {
        let dir = &*(*vfs).pAppData.cast::<VfsDirectory>();
        let path = path_from_name(name);
        let temporary = path.is_none().then(|| TemporaryName::new(&dir.path));
        let injector = disk::injector_for(path.as_deref().unwrap_or(&dir.path));
        (*target).pMethods = ptr::null();
        let action = match (&injector, &path) {
            (Some(injector), Some(path)) => injector.on_open(path),
            (Some(injector), None) => injector.on_create_temporary_file(&dir.path),
            (None, _) => FaultAction::Proceed,
        };
        let inner = file::inner(target);
        let code = match action {
            FaultAction::Proceed | FaultAction::Pretend => match (&temporary, dir.access) {
                (Some(temporary), _) => open_with(unix_vfs(), temporary.as_ptr(), inner, flags, flags_out),
                (None, VfsAccess::ReadWrite) => open_with(unix_vfs(), name, inner, flags, flags_out),
                (None, VfsAccess::ReadOnly) => {
                    // The kernel grants an exclusive lock only to a descriptor that has write access.
                    let vfs_without_locks = ffi::sqlite3_vfs_find(c"unix-none".as_ptr());
                    let write_flags = ffi::SQLITE_OPEN_READWRITE | ffi::SQLITE_OPEN_CREATE;
                    let flags = flags & !write_flags | ffi::SQLITE_OPEN_READONLY;
                    open_with(vfs_without_locks, name, inner, flags, flags_out)
                }
            },
            FaultAction::Fail | FaultAction::Full => ffi::SQLITE_CANTOPEN,
        };
        if code != ffi::SQLITE_OK {
            // Without SQLITE_OPEN_CREATE, SQLite may only be probing for a file, e.g. a WAL that does not exist. A
            // failed probe is not a node failure.
            if flags & ffi::SQLITE_OPEN_CREATE != 0 {
                record_open_failure(path, dir, action);
            }
            return code;
        }
        let is_writable_database = flags & ffi::SQLITE_OPEN_MAIN_DB != 0 && dir.access == VfsAccess::ReadWrite;
        let database_path = path.as_deref().filter(|_| is_writable_database);
        let opened = file::OpenedFile {
            checksums: database_path.and_then(|path| find_checksums(&dir.path, path)),
            maintains_floor: dir.clock == VfsClock::Entry && flags & ffi::SQLITE_OPEN_MAIN_DB != 0,
            database: (flags & ffi::SQLITE_OPEN_WAL != 0).then(|| ffi::sqlite3_database_file_object(name)),
            path,
            temporary,
            dir: &dir.path,
            injector,
        };
        file::wrap_file(target, opened);
        ffi::SQLITE_OK
    }
}

/// Returns the checksums of the database at `resolved_path`, which the VFS of the directory `dir` is opening.
fn find_checksums(dir: &Path, resolved_path: &Path) -> Option<Arc<PageChecksums>> {
    // SQLite resolves symbolic links, so look up the path by which the node knows the database.
    let known_path = dir.join(resolved_path.file_name()?);
    let checksums = PageChecksums::find(&known_path)?;
    // A table restore attaches a database from another directory, whose file has the same name.
    let is_other_file =
        known_path != resolved_path && known_path.canonicalize().is_ok_and(|path| path != resolved_path);
    (!is_other_file).then_some(checksums)
}

/// Opens `file` with one of SQLite's built-in VFSs.
///
/// # Safety
///
/// `vfs` must be null or a variant of the unix VFS. The other arguments must be valid for its `xOpen`.
unsafe fn open_with(
    vfs: *mut ffi::sqlite3_vfs,
    name: ffi::sqlite3_filename,
    file: *mut ffi::sqlite3_file,
    flags: c_int,
    flags_out: *mut c_int,
) -> c_int {
    // SAFETY: guaranteed by the caller.
    unsafe {
        match vfs.as_ref().and_then(|vfs| vfs.xOpen) {
            Some(open) => open(vfs, name, file, flags, flags_out),
            None => ffi::SQLITE_CANTOPEN,
        }
    }
}

extern "C" fn reject_deletion(_: *mut ffi::sqlite3_vfs, _name: *const c_char, _sync_dir: c_int) -> c_int {
    ffi::SQLITE_IOERR_DELETE
}

/// Records a failure to create a file. Running out of disk space, memory or file descriptors counts as resource
/// exhaustion, which is retryable. For a temporary file, every failure except an I/O error counts as resource
/// exhaustion, including a missing permission.
fn record_open_failure(path: Option<PathBuf>, dir: &VfsDirectory, action: FaultAction) {
    let error = match (action, &path) {
        (FaultAction::Full, _) => io::ErrorKind::StorageFull.into(),
        (FaultAction::Fail, _) => io::Error::other("injected fault"),
        (FaultAction::Proceed | FaultAction::Pretend, Some(_)) => io::Error::last_os_error(),
        // `errno` is misleading here. After failing to create the file, SQLite also tried to open it read-only, which
        // overwrote the original error.
        (FaultAction::Proceed | FaultAction::Pretend, None) => diagnose_creation_error(&dir.path),
    };
    let is_io_error = action == FaultAction::Fail || error.raw_os_error() == Some(libc::EIO);
    disk::record_failure(LocalFailure {
        operation: if path.is_some() {
            "open"
        } else {
            "create a temporary file in"
        },
        cause: match FailureCause::from_io_error(&error) {
            FailureCause::Permanent if path.is_none() && !is_io_error => FailureCause::ResourceExhausted,
            cause => cause,
        },
        path: Some(path.unwrap_or_else(|| dir.path.clone())),
        message: error.to_string(),
    });
}

/// Tries to create a file in `dir`, in order to find out why SQLite could not.
fn diagnose_creation_error(dir: &Path) -> io::Error {
    let path = dir.join(format!("temporary-{:016x}", RandomState::new().hash_one(1)));
    match File::create_new(&path).and_then(|_| fs::remove_file(&path)) {
        Ok(()) => io::Error::other("the file could not be created for an unknown reason, but a retry succeeded"),
        Err(error) => error,
    }
}

unsafe extern "C" fn delete(_: *mut ffi::sqlite3_vfs, name: *const c_char, sync_dir: c_int) -> c_int {
    // SAFETY: `name` is NUL-terminated and is forwarded unchanged.
    unsafe {
        let path = path_from_name(name);
        let injector = path.as_deref().and_then(disk::injector_for);
        let action = match (&injector, path.as_deref()) {
            (Some(injector), Some(path)) => injector.on_delete(path),
            (Some(_) | None, _) => FaultAction::Proceed,
        };
        let code = match action {
            FaultAction::Proceed => match (*unix_vfs()).xDelete {
                Some(delete) => delete(unix_vfs(), name, sync_dir),
                None => ffi::SQLITE_IOERR_DELETE,
            },
            FaultAction::Pretend => ffi::SQLITE_OK,
            FaultAction::Fail | FaultAction::Full => ffi::SQLITE_IOERR_DELETE,
        };
        if code != ffi::SQLITE_OK && code != ffi::SQLITE_IOERR_DELETE_NOENT {
            let message = io::Error::last_os_error().to_string();
            record_delete_failure(path, message);
            return code;
        }
        // SQLite is built without directory fsyncs (see the `ffi::file` module), so sync the directory here if the file
        // was deleted and SQLite requested a sync.
        let is_durable = code != ffi::SQLITE_OK || sync_dir & 1 == 0;
        if !is_durable
            && let Some(deleted) = path.as_deref()
            && let Err(error) = disk::sync_parent_dir(deleted, injector.as_deref())
        {
            record_delete_failure(path, error.to_string());
            return ffi::SQLITE_IOERR_DIR_FSYNC;
        }
        code
    }
}

fn record_delete_failure(path: Option<PathBuf>, message: String) {
    disk::record_failure(LocalFailure {
        operation: "delete",
        path,
        message,
        cause: FailureCause::Permanent,
    });
}

unsafe extern "C" fn wall_time_ms(_: *mut ffi::sqlite3_vfs, out: *mut ffi::sqlite3_int64) -> c_int {
    HAS_READ_WALL_CLOCK.set(true);
    // SAFETY: the unix VFS's method is called with the arguments that SQLite would pass.
    unsafe {
        let unix_current_time = (*unix_vfs()).xCurrentTimeInt64;
        unix_current_time.map_or(ffi::SQLITE_ERROR, |current_time| current_time(unix_vfs(), out))
    }
}

unsafe extern "C" fn current_time_ms(_: *mut ffi::sqlite3_vfs, out: *mut ffi::sqlite3_int64) -> c_int {
    // SAFETY: `out` is writable, and the unix VFS's method is called with the arguments that SQLite would pass.
    unsafe {
        match (CLOCK_US.get(), (*unix_vfs()).xCurrentTimeInt64) {
            (Some(clock_us), _) => *out = UNIX_EPOCH_JULIAN_MS + clock_us.div_euclid(1000),
            (None, Some(unix_current_time)) => return unix_current_time(unix_vfs(), out),
            (None, None) => return ffi::SQLITE_ERROR,
        }
    }
    ffi::SQLITE_OK
}

unsafe extern "C" fn current_time(vfs: *mut ffi::sqlite3_vfs, out: *mut f64) -> c_int {
    let mut julian_ms = 0;
    // SAFETY: `out` is writable.
    unsafe {
        let code = current_time_ms(vfs, &raw mut julian_ms);
        *out = julian_ms as f64 / MILLISECONDS_PER_DAY;
        code
    }
}
