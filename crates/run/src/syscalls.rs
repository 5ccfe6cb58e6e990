//! Handles the application's intercepted system calls: determines which file each call modifies, and passes the change
//! to the [`Tracker`], which detects commits and stores them in the cluster.
//!
//! Calls on files outside the data directory continue immediately. Calls that are passed to the tracker are serialized,
//! so that no process writes to a database while a commit is being stored.

use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};

use rustix::fs::{CWD, RenameFlags, renameat_with};

use crate::cluster::log_message;
use crate::kernel::{SeccompListener, Syscall, SyscallReply, read_memory};
use crate::local::{STATE_DIR, is_database};
use crate::supervisor::SupervisorEvent;
use crate::tracker::{CallDecision, Tracker, TrackerError, is_relevant_rename};

/// Longest path that the kernel accepts.
const PATH_BYTES_MAX: usize = 4096;
/// Memory page size. A path is read from the caller's memory one page at a time, because the page after the end of the
/// path may be unmapped.
const MEMORY_PAGE_BYTES: u64 = 4096;

/// Handles the application's intercepted system calls in the supervisor, which is the main `quorlite run` process.
pub struct SyscallHandler {
    /// Receives the calls from the kernel.
    pub listener: SeccompListener,
    /// The canonical path of the data directory.
    pub dir: PathBuf,
    /// Detects and stores commits.
    pub tracker: Arc<Mutex<Tracker>>,
    /// Reports replication failures to the supervisor.
    pub events: Sender<SupervisorEvent>,
    /// Paths of databases outside the data directory for which the "not replicated" warning has already been logged.
    pub warned_paths: Mutex<Vec<PathBuf>>,
}

impl SyscallHandler {
    /// Handles calls until this process exits. Runs on several threads.
    pub fn serve(&self) {
        while let Ok(call) = self.listener.receive() {
            self.listener.reply(&call, self.handle_syscall(&call));
        }
    }

    fn handle_syscall(&self, call: &Syscall) -> SyscallReply {
        let arguments = &call.arguments;
        match call.number {
            libc::SYS_pwrite64 => self.handle_write(call, Some(arguments[3])),
            libc::SYS_write => self.handle_write(call, None),
            libc::SYS_ftruncate => {
                let Some(path) = self.resolve_descriptor_path(call) else {
                    return SyscallReply::Continue;
                };
                self.with_tracker(call, |tracker| {
                    tracker.handle_truncate(&path, arguments[1])?;
                    Ok(SyscallReply::Continue)
                })
            }
            #[cfg(target_arch = "x86_64")]
            libc::SYS_unlink => self.handle_unlink(call, None, arguments[0]),
            libc::SYS_unlinkat if arguments[2] == 0 => self.handle_unlink(call, Some(arguments[0]), arguments[1]),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_rename => self.handle_rename(call, (None, arguments[0]), (None, arguments[1]), 0),
            libc::SYS_renameat => {
                let [from, from_path, to, to_path, ..] = *arguments;
                self.handle_rename(call, (Some(from), from_path), (Some(to), to_path), 0)
            }
            libc::SYS_renameat2 => {
                let [from, from_path, to, to_path, flags, _] = *arguments;
                self.handle_rename(call, (Some(from), from_path), (Some(to), to_path), flags as u32)
            }
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open => self.handle_truncating_open(call, None, arguments[0]),
            libc::SYS_openat => self.handle_truncating_open(call, Some(arguments[0]), arguments[1]),
            _ => SyscallReply::Continue,
        }
    }

    /// Runs `work` while holding the tracker's lock.
    ///
    /// If `work` fails, this thread reports the error to the supervisor, keeps the lock and never returns, so no
    /// further call that needs the tracker completes. The supervisor then kills the application. The application must
    /// not receive an error instead, because the cluster may have stored the commit.
    fn with_tracker(
        &self,
        call: &Syscall,
        work: impl FnOnce(&mut Tracker) -> Result<SyscallReply, TrackerError>,
    ) -> SyscallReply {
        let mut tracker = self.tracker.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.listener.is_caller_waiting(call) {
            return SyscallReply::Continue;
        }
        match work(&mut tracker) {
            Ok(reply) => reply,
            Err(error) => {
                let _ = self.events.send(SupervisorEvent::Failed(error));
                loop {
                    std::thread::park();
                }
            }
        }
    }

    fn handle_write(&self, call: &Syscall, offset: Option<u64>) -> SyscallReply {
        let Some(path) = self.resolve_descriptor_path(call) else {
            return SyscallReply::Continue;
        };
        let Some(at) = offset.or_else(|| read_file_position(call)) else {
            return SyscallReply::Continue;
        };
        let mut bytes = vec![0; call.arguments[2] as usize];
        if read_memory(call.thread, call.arguments[1], &mut bytes).is_err() {
            // The caller has exited, or passed an address that the kernel will reject.
            return SyscallReply::Continue;
        }
        self.with_tracker(call, |tracker| {
            let decision = tracker.handle_write(&path, (&bytes, at), || reopen_descriptor(call))?;
            Ok(match offset {
                // `write(2)` must advance the file position, so the kernel executes the call even if the tracker has
                // already written the same bytes.
                None => SyscallReply::Continue,
                Some(_) => decision_to_reply(decision, bytes.len() as i64),
            })
        })
    }

    /// Handles an `open` or `openat` call that has the `O_TRUNC` flag.
    fn handle_truncating_open(&self, call: &Syscall, dir: Option<u64>, address: u64) -> SyscallReply {
        let location = resolve_path(call, dir, address);
        let Some(path) = location.and_then(|location| self.relative_path(&location)) else {
            return SyscallReply::Continue;
        };
        self.with_tracker(call, |tracker| {
            tracker.record_truncating_open(&path);
            Ok(SyscallReply::Continue)
        })
    }

    fn handle_unlink(&self, call: &Syscall, dir: Option<u64>, address: u64) -> SyscallReply {
        let Some(location) = resolve_path(call, dir, address) else {
            return SyscallReply::Continue;
        };
        let Some(path) = self.relative_path(&location) else {
            if let Some(database) = location.to_str().and_then(|path| path.strip_suffix("-journal"))
                && !location.starts_with(&self.dir)
                && is_database(Path::new(database))
            {
                self.warn_not_replicated(database.into());
            }
            return SyscallReply::Continue;
        };
        self.with_tracker(call, |tracker| Ok(decision_to_reply(tracker.handle_unlink(&path)?, 0)))
    }

    fn handle_rename(
        &self,
        call: &Syscall,
        (from_dir, from): (Option<u64>, u64),
        (to_dir, to): (Option<u64>, u64),
        flags: u32,
    ) -> SyscallReply {
        let (Some(from), Some(to)) = (resolve_path(call, from_dir, from), resolve_path(call, to_dir, to)) else {
            return SyscallReply::Continue;
        };
        let state_dir = self.dir.join(STATE_DIR);
        if from == state_dir || to == state_dir {
            // Reject a rename of `.quorlite`. This happens if an application tries to replace the entire contents of
            // the data directory. Such an application must keep its files in a subdirectory of the data directory
            // instead. Failing now stops the application before it has moved its other files.
            return SyscallReply::Fail(libc::EBUSY);
        }
        let (from_relative, to_relative) = (self.relative_path(&from), self.relative_path(&to));
        if from_relative.is_none() && to_relative.is_none() || !is_relevant_rename(&from) {
            return SyscallReply::Continue;
        }
        self.with_tracker(call, |tracker| {
            if let Err(error) = renameat_with(CWD, &from, CWD, &to, RenameFlags::from_bits_retain(flags)) {
                return Ok(SyscallReply::Fail(error.raw_os_error()));
            }
            tracker.record_rename(from_relative.as_deref(), to_relative.as_deref())?;
            Ok(SyscallReply::Return(0))
        })
    }

    /// Resolves the call's file descriptor to a path relative to the data directory. Returns `None` if the file is
    /// outside the data directory, is inside `.quorlite`, or has been deleted.
    fn resolve_descriptor_path(&self, call: &Syscall) -> Option<String> {
        let location = std::fs::read_link(proc_path(call, "fd")).ok()?;
        let inside = self.relative_path(&location);
        if inside.is_none()
            && let Some(database) = location.to_str().and_then(|path| path.strip_suffix("-wal"))
        {
            self.warn_not_replicated(database.into());
        }
        inside.filter(|path| !path.ends_with(" (deleted)"))
    }

    fn relative_path(&self, location: &Path) -> Option<String> {
        let path = location.strip_prefix(&self.dir).ok()?;
        let is_state_file = path.starts_with(STATE_DIR);
        path.to_str().filter(|_| !is_state_file).map(str::to_owned)
    }

    fn warn_not_replicated(&self, location: PathBuf) {
        let mut warned_paths = self.warned_paths.lock().unwrap_or_else(PoisonError::into_inner);
        if !warned_paths.contains(&location) {
            let dir = self.dir.display();
            log_message(&format!(
                "database {} is not replicated because it is outside the data directory {dir}",
                location.display()
            ));
            warned_paths.push(location);
        }
    }
}

fn decision_to_reply(decision: CallDecision, value: i64) -> SyscallReply {
    match decision {
        CallDecision::Proceed => SyscallReply::Continue,
        CallDecision::Emulated => SyscallReply::Return(value),
    }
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
fn read_file_position(call: &Syscall) -> Option<u64> {
    let text = std::fs::read_to_string(proc_path(call, "fdinfo")).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix("pos:"))?
        .trim()
        .parse()
        .ok()
}

/// Reads the path at `address` in the caller's memory and makes it absolute, resolving symbolic links in its parent
/// directory. `dir` is the directory descriptor of an `*at` system call.
fn resolve_path(call: &Syscall, dir: Option<u64>, address: u64) -> Option<PathBuf> {
    let path = read_path(call.thread, address)?;
    let base = match dir.map(|dir| dir as i32) {
        Some(dir) if dir != libc::AT_FDCWD => format!("/proc/{}/fd/{dir}", call.thread),
        _ => format!("/proc/{}/cwd", call.thread),
    };
    let location = if path.is_absolute() {
        path
    } else {
        std::fs::read_link(base).ok()?.join(path)
    };
    let parent = location.parent()?.canonicalize().ok()?;
    Some(parent.join(location.file_name()?))
}

fn read_path(thread: u32, address: u64) -> Option<PathBuf> {
    let mut path = Vec::new();
    while path.len() < PATH_BYTES_MAX {
        let at = address + path.len() as u64;
        let mut chunk = vec![0; (MEMORY_PAGE_BYTES - at % MEMORY_PAGE_BYTES) as usize];
        read_memory(thread, at, &mut chunk).ok()?;
        if let Some(end) = chunk.iter().position(|byte| *byte == 0) {
            path.extend(&chunk[..end]);
            return Some(std::ffi::OsString::from_vec(path).into());
        }
        path.extend(chunk);
    }
    None
}
