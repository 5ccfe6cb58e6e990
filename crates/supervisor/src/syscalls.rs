//! Handles the application's intercepted system calls: determines which file each call modifies, and passes the change
//! to the [`Tracker`], which detects commits and stores them in the cluster.
//!
//! Calls on files outside the data directory continue immediately. Calls that are passed to the tracker are serialized,
//! so that no process writes to a database while a commit is being stored.
//!
//! A call that cannot be inspected might be a commit, so it never continues. The application is killed instead.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};

use libc::{EACCES, ELOOP, ENAMETOOLONG, ENOENT, ENOTDIR};
use rustix::fs::{AtFlags, Gid, Mode, OFlags, RenameFlags, ResolveFlags, Uid, openat2, renameat_with, unlinkat};
use rustix::io::Errno;
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

use crate::cluster::log_message;
use crate::kernel::{SeccompListener, Syscall, SyscallReply, read_memory};
use crate::manifest::STATE_DIR;
use crate::replicator::Replicator;
use crate::supervisor::SupervisorEvent;
use crate::tracker::{CallDecision, Tracker, TrackerError};

/// Longest path that the kernel accepts.
const PATH_BYTES_MAX: usize = 4096;
/// Memory page size. A path is read from the caller's memory one page at a time, because the page after the end of the
/// path may be unmapped.
const MEMORY_PAGE_BYTES: u64 = 4096;

/// Handles the application's intercepted system calls in the supervisor, which is the main `quorlite run` process.
pub struct SyscallHandler {
    /// Receives the calls from the kernel.
    pub listener: SeccompListener,
    /// Detects and stores commits.
    pub replicator: Arc<Replicator>,
    /// Reports replication failures to the supervisor.
    pub events: Sender<SupervisorEvent>,
    /// Paths of databases outside the data directory for which the "not replicated" warning has already been logged.
    pub warned_paths: Mutex<Vec<PathBuf>>,
}

/// The reply to a call, or the reason why the application must be killed.
type CallResult = Result<SyscallReply, TrackerError>;

/// A path argument: the directory descriptor of an `*at` system call, and the address of the path.
type PathArgument = (Option<u64>, u64);

impl SyscallHandler {
    /// Handles calls until this process exits. Runs on several threads.
    pub fn serve(&self) {
        let error = loop {
            let call = match self.listener.receive() {
                Ok(call) => call,
                Err(error) => break TrackerError::Unsupported(format!("could not intercept a system call: {error}")),
            };
            match self.handle_syscall(&call) {
                Ok(reply) => self.listener.reply(&call, reply),
                // The process was killed while its call was being inspected.
                Err(TrackerError::Inspection { .. }) if !self.listener.is_caller_waiting(&call) => {}
                // Leave the call blocked until the supervisor has killed the application. The application must not
                // receive an error, because the cluster may have stored the commit.
                Err(error) => break error,
            }
        };
        let _ = self.events.send(SupervisorEvent::Failed(error));
    }

    fn handle_syscall(&self, call: &Syscall) -> CallResult {
        let [first, second, third, fourth, fifth, _] = call.arguments;
        match call.number {
            libc::SYS_pwrite64 => self.handle_write(call, Some(fourth)),
            libc::SYS_write => self.handle_write(call, None),
            libc::SYS_ftruncate => self.with_tracker(call, self.resolve_descriptor_path(call)?, |tracker, path| {
                tracker.handle_truncate(&path, second)?;
                Ok(SyscallReply::Continue)
            }),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_unlink => self.handle_unlink(call, (None, first)),
            libc::SYS_unlinkat if third == 0 => self.handle_unlink(call, (Some(first), second)),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_rename => self.handle_rename(call, (None, first), (None, second), 0),
            libc::SYS_renameat => self.handle_rename(call, (Some(first), second), (Some(third), fourth), 0),
            libc::SYS_renameat2 => self.handle_rename(call, (Some(first), second), (Some(third), fourth), fifth as u32),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open => self.handle_truncating_open(call, (None, first)),
            libc::SYS_openat => self.handle_truncating_open(call, (Some(first), second)),
            _ => Ok(SyscallReply::Continue),
        }
    }

    /// Runs `work` while holding the tracker's lock. If `subject` is `None`, the call does not affect a replicated file
    /// and continues immediately.
    fn with_tracker<T>(
        &self,
        call: &Syscall,
        subject: Option<T>,
        work: impl FnOnce(&mut Tracker, T) -> CallResult,
    ) -> CallResult {
        let Some(subject) = subject else {
            return Ok(SyscallReply::Continue);
        };
        self.replicator
            .with_tracker(|tracker| match self.listener.is_caller_waiting(call) {
                true => work(tracker, subject),
                false => Ok(SyscallReply::Continue),
            })
    }

    fn handle_write(&self, call: &Syscall, offset: Option<u64>) -> CallResult {
        let Some(path) = self.resolve_descriptor_path(call)? else {
            return Ok(SyscallReply::Continue);
        };
        let mut bytes = vec![0; call.arguments[2] as usize];
        let read = read_memory(call.thread, call.arguments[1], &mut bytes);
        let at = check_argument(
            call,
            read.and_then(|()| offset.map_or_else(|| read_file_position(call), Ok)),
        )?;
        self.with_tracker(call, at, |tracker, at| {
            let decision = tracker.handle_write(&path, (&bytes, at), || reopen_descriptor(call))?;
            // `write(2)` must advance the file position, so the kernel executes the call even if the tracker has
            // already written the same bytes.
            Ok(match (decision, offset) {
                (CallDecision::Emulated, Some(_)) => SyscallReply::Return(bytes.len() as i64),
                _ => SyscallReply::Continue,
            })
        })
    }

    /// Handles an `open` or `openat` call that has the `O_TRUNC` flag.
    fn handle_truncating_open(&self, call: &Syscall, path: PathArgument) -> CallResult {
        let path = resolve_path(call, path)?.and_then(|location| self.relative_path(&location));
        self.with_tracker(call, path, |tracker, path| {
            tracker.forget_database(&path);
            Ok(SyscallReply::Continue)
        })
    }

    fn handle_unlink(&self, call: &Syscall, path: PathArgument) -> CallResult {
        let (Some(location), Some(root)) = (resolve_path(call, path)?, check_argument(call, read_caller_root(call))?)
        else {
            return Ok(SyscallReply::Continue);
        };
        self.with_tracker(call, self.relative_path(&location), |tracker, path| {
            let databases = tracker.handle_unlink(&path, &root)?;
            self.emulate_syscall(tracker, databases, || {
                let (dir, name) = open_parent(&location)?;
                run_as_caller(call, || unlinkat(dir, name, AtFlags::empty()))
            })
        })
    }

    /// Emulates a system call that moves or deletes `databases`: runs `perform`, and replicates the resulting change
    /// before the application continues. If `databases` is empty, lets the kernel execute the call instead.
    fn emulate_syscall(
        &self,
        tracker: &mut Tracker,
        mut databases: Vec<String>,
        perform: impl FnOnce() -> io::Result<()>,
    ) -> CallResult {
        if databases.is_empty() {
            return Ok(SyscallReply::Continue);
        }
        if let Err(error) = perform() {
            return Ok(SyscallReply::Fail(error.raw_os_error().unwrap_or(libc::EIO)));
        }
        databases.retain(|path| !self.replicator.dir.is_excluded(Path::new(path)));
        tracker.reconcile_databases(databases)?;
        Ok(SyscallReply::Return(0))
    }

    fn handle_rename(&self, call: &Syscall, from: PathArgument, to: PathArgument, flags: u32) -> CallResult {
        let (Some(from), Some(to)) = (resolve_path(call, from)?, resolve_path(call, to)?) else {
            return Ok(SyscallReply::Continue);
        };
        let state_dir = self.replicator.dir.root.join(STATE_DIR);
        if state_dir.starts_with(&from) || to == state_dir {
            // Reject a rename of `.quorlite`. This happens if an application tries to replace the entire contents of
            // the data directory. Such an application must keep its files in a subdirectory of the data directory
            // instead. Failing now stops the application before it has moved its other files.
            return Ok(SyscallReply::Fail(libc::EBUSY));
        }
        let paths = Some((self.relative_path(&from), self.relative_path(&to))).filter(|paths| *paths != (None, None));
        self.with_tracker(call, paths, |tracker, (source, target)| {
            let databases = tracker.databases_affected_by_rename(source.as_deref(), target.as_deref());
            self.emulate_syscall(tracker, databases, || {
                let ((from_dir, from), (to_dir, to)) = (open_parent(&from)?, open_parent(&to)?);
                let flags = RenameFlags::from_bits_retain(flags);
                run_as_caller(call, || renameat_with(from_dir, from, to_dir, to, flags))
            })
        })
    }

    /// Resolves the call's file descriptor to a path relative to the data directory. Returns `None` if the file is not
    /// replicated or has been deleted.
    fn resolve_descriptor_path(&self, call: &Syscall) -> Result<Option<String>, TrackerError> {
        let Some(location) = check_argument(call, std::fs::read_link(proc_path(call, "fd")))? else {
            return Ok(None);
        };
        if let Some(path) = self.relative_path(&location) {
            return Ok(Some(path).filter(|path| !path.ends_with(" (deleted)")));
        }
        let name = location.as_os_str().as_encoded_bytes();
        if let Some(database) = name.strip_suffix(b"-wal").or(name.strip_suffix(b"-journal")) {
            self.check_unreplicated_database(call, OsString::from_vec(database.to_vec()).into())?;
        }
        Ok(None)
    }

    /// Returns `None` if `location` is outside the data directory, is excluded, or is not valid UTF-8.
    fn relative_path(&self, location: &Path) -> Option<String> {
        let path = location.strip_prefix(&self.replicator.dir.root).ok()?;
        path.to_str()
            .filter(|_| !self.replicator.dir.is_excluded(path))
            .map(str::to_owned)
    }

    /// Handles a write to a database that is not replicated. Fails unless it is certain that the database is excluded
    /// or outside the data directory.
    fn check_unreplicated_database(&self, call: &Syscall, location: PathBuf) -> Result<(), TrackerError> {
        let (dir, name) = (&self.replicator.dir, location.display());
        let unsupported = |reason| {
            Err(TrackerError::Unsupported(format!(
                "could not replicate {name}: {reason}"
            )))
        };
        if let Ok(path) = location.strip_prefix(&dir.root) {
            return match path.to_str() {
                _ if dir.is_excluded(path) || !location.is_file() => Ok(()),
                Some(_) => unsupported("its journal or WAL is excluded; change --exclude to match the whole database"),
                None => unsupported("the path of a database must be valid UTF-8; rename the database"),
            };
        }
        let namespace = check_argument(call, std::fs::read_link(format!("/proc/{}/ns/mnt", call.thread)))?;
        if namespace.is_some() && namespace != std::fs::read_link("/proc/self/ns/mnt").ok() {
            return unsupported(
                "the application has its own mount namespace, in which this path may refer to the data directory; \
                 start `quorlite run` inside the sandbox or container",
            );
        }
        let mut warned_paths = self.warned_paths.lock().unwrap_or_else(PoisonError::into_inner);
        if !warned_paths.contains(&location) {
            let dir = dir.root.display();
            log_message(&format!(
                "database {name} is not replicated because it is outside the data directory {dir}"
            ));
            warned_paths.push(location);
        }
        Ok(())
    }
}

/// Checks the result of reading an argument of `call`. Returns `None` if the argument is invalid, e.g. a closed file
/// descriptor or an unmapped address, in which case the kernel rejects the call.
fn check_argument<T>(call: &Syscall, result: io::Result<T>) -> Result<Option<T>, TrackerError> {
    let source = match result {
        Ok(value) => return Ok(Some(value)),
        Err(error) if error.raw_os_error() == Some(libc::EFAULT) => return Ok(None),
        // `NotFound` can also mean that `/proc` hides the whole process. Treat it as an invalid argument only if the
        // process's root directory can be read.
        Err(error) if error.kind() == io::ErrorKind::NotFound && read_caller_root(call).is_ok() => return Ok(None),
        Err(error) => error,
    };
    let name = std::fs::read_to_string(format!("/proc/{}/comm", call.thread)).unwrap_or_default();
    let process = format!("{} (process {})", name.trim(), call.thread);
    Err(TrackerError::Inspection { process, source })
}

/// Opens the parent directory of `location`, and returns it with the file name. This lets `run_as_caller` operate on
/// the file without traversing the full path: after `chroot`, the caller of a system call may have no access to the
/// directories above its root.
fn open_parent(location: &Path) -> io::Result<(OwnedFd, &OsStr)> {
    let (parent, name) = location
        .parent()
        .zip(location.file_name())
        .ok_or(io::ErrorKind::InvalidInput)?;
    Ok((
        rustix::fs::open(parent, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?,
        name,
    ))
}

/// Runs `operation` with the user and groups of the calling thread. Otherwise an application that has dropped root
/// privileges could make this process replace any file.
fn run_as_caller(call: &Syscall, operation: impl FnOnce() -> rustix::io::Result<()> + Send) -> io::Result<()> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", call.thread))?;
    let ids = |field: &str| -> Vec<u32> {
        let line = status.lines().find_map(|line| line.strip_prefix(field));
        line.into_iter()
            .flat_map(str::split_whitespace)
            .flat_map(str::parse)
            .collect()
    };
    // The fourth field is the file system user or group ID, which the kernel uses to check file access.
    let (&[_, _, _, user], &[_, _, _, group]) = (&ids("Uid:")[..], &ids("Gid:")[..]) else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    let (user, group) = (Uid::from_raw(user), Gid::from_raw(group));
    if user == rustix::process::geteuid() {
        return Ok(operation()?);
    }
    let groups: Vec<Gid> = ids("Groups:").into_iter().map(Gid::from_raw).collect();
    // These calls change the credentials of only the thread that is spawned below.
    let run = || {
        set_thread_groups(&groups)?;
        set_thread_res_gid(group, group, group)?;
        set_thread_res_uid(user, user, user)?;
        operation()
    };
    Ok(std::thread::scope(|scope| scope.spawn(run).join()).unwrap_or(Err(Errno::IO))?)
}

/// Returns the `/proc` path of the file descriptor in the call's first argument. `kind` is the subdirectory: `fd` or
/// `fdinfo`.
fn proc_path(call: &Syscall, kind: &str) -> String {
    format!("/proc/{}/{kind}/{}", call.thread, call.arguments[0] as i32)
}

/// Opens the file that the call's file descriptor refers to. The new handle has its own file position.
fn reopen_descriptor(call: &Syscall) -> io::Result<File> {
    File::options().read(true).write(true).open(proc_path(call, "fd"))
}

/// Returns the current file position of the call's file descriptor.
fn read_file_position(call: &Syscall) -> io::Result<u64> {
    let text = std::fs::read_to_string(proc_path(call, "fdinfo"))?;
    let position = text.lines().find_map(|line| line.strip_prefix("pos:"));
    position.unwrap_or_default().trim().parse().map_err(io::Error::other)
}

/// Returns the caller's root directory, which differs from `/` after `chroot`.
fn read_caller_root(call: &Syscall) -> io::Result<PathBuf> {
    std::fs::read_link(format!("/proc/{}/root", call.thread))
}

/// Reads a path from the caller's memory and makes it absolute, resolving symbolic links in its parent directory.
/// Returns `None` if that directory cannot be reached, in which case it is not in the data directory.
fn resolve_path(call: &Syscall, (dir, address): PathArgument) -> Result<Option<PathBuf>, TrackerError> {
    let Some(path) = check_argument(call, read_path(call.thread, address))? else {
        return Ok(None);
    };
    let base = match dir.map(|dir| dir as i32) {
        _ if path.is_absolute() => read_caller_root(call),
        Some(dir) if dir != libc::AT_FDCWD => std::fs::read_link(format!("/proc/{}/fd/{dir}", call.thread)),
        _ => std::fs::read_link(format!("/proc/{}/cwd", call.thread)),
    };
    let (Some(base), Some(parent), Some(name)) = (check_argument(call, base)?, path.parent(), path.file_name()) else {
        return Ok(None);
    };
    let parent = match path.is_absolute() && base != Path::new("/") {
        true => resolve_in_root(&base, parent),
        false => base.join(parent).canonicalize(),
    };
    match parent {
        Err(error)
            if matches!(
                error.raw_os_error(),
                Some(ENOENT | ENOTDIR | EACCES | ELOOP | ENAMETOOLONG)
            ) =>
        {
            Ok(None)
        }
        parent => Ok(check_argument(call, parent)?.map(|parent| parent.join(name))),
    }
}

/// Resolves `path` as a process would that has called `chroot(root)`.
fn resolve_in_root(root: &Path, path: &Path) -> io::Result<PathBuf> {
    let flags = OFlags::PATH | OFlags::CLOEXEC;
    let dir = openat2(File::open(root)?, path, flags, Mode::empty(), ResolveFlags::IN_ROOT)?;
    std::fs::read_link(format!("/proc/self/fd/{}", dir.as_raw_fd()))
}

fn read_path(thread: u32, address: u64) -> io::Result<PathBuf> {
    let mut path = Vec::new();
    while path.len() < PATH_BYTES_MAX {
        let at = address + path.len() as u64;
        let mut chunk = vec![0; (MEMORY_PAGE_BYTES - at % MEMORY_PAGE_BYTES) as usize];
        read_memory(thread, at, &mut chunk)?;
        if let Some(end) = chunk.iter().position(|byte| *byte == 0) {
            path.extend(&chunk[..end]);
            return Ok(OsString::from_vec(path).into());
        }
        path.extend(chunk);
    }
    // The path is too long. Report it as an invalid argument, so that the call is passed to the kernel, which rejects
    // it.
    Err(io::Error::from_raw_os_error(libc::EFAULT))
}
