//! Answers the application's system calls: finds out which file each one changes, and asks the tracker.
//!
//! Calls that concern no file in the application's folder go on at once. The others wait for each other, so that no process
//! writes to a database while a commit is being stored.

use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex, PoisonError};

use rustix::fs::{CWD, RenameFlags, renameat_with};

use crate::cluster::tell;
use crate::kernel::{Call, Listener, Reply, read_memory};
use crate::local::{OWN_FOLDER, is_database};
use crate::supervisor::Event;
use crate::tracker::{Tracker, Trouble, Verdict, is_relevant};

/// Longest path that the kernel takes.
const PATH_BYTES_MAX: usize = 4096;
/// Memory is mapped in pieces of this size: a path may end before memory that does not exist.
const MEMORY_PAGE: u64 = 4096;

/// The part of a supervisor that answers system calls.
pub struct Calls {
    /// Source of the calls.
    pub listener: Listener,
    /// The application's folder, without symbolic links.
    pub folder: PathBuf,
    /// Stores the commits.
    pub tracker: Arc<Mutex<Tracker>>,
    /// Told about the failure that ends the application.
    pub events: Sender<Event>,
    /// Databases outside of the folder that the operator was warned about.
    pub outside: Mutex<Vec<PathBuf>>,
}

impl Calls {
    /// Answers calls until this process ends. Several threads run this.
    pub fn serve(&self) {
        while let Ok(call) = self.listener.receive() {
            self.listener.reply(&call, self.answer(&call));
        }
    }

    fn answer(&self, call: &Call) -> Reply {
        let arguments = &call.arguments;
        match call.number {
            libc::SYS_pwrite64 => self.write(call, Some(arguments[3])),
            libc::SYS_write => self.write(call, None),
            libc::SYS_ftruncate => {
                let Some(path) = self.open_file(call) else {
                    return Reply::Continue;
                };
                self.judge(call, |tracker| {
                    tracker.truncate(&path, arguments[1])?;
                    Ok(Reply::Continue)
                })
            }
            #[cfg(target_arch = "x86_64")]
            libc::SYS_unlink => self.unlink(call, None, arguments[0]),
            libc::SYS_unlinkat if arguments[2] == 0 => self.unlink(call, Some(arguments[0]), arguments[1]),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_rename => self.rename(call, (None, arguments[0]), (None, arguments[1]), 0),
            libc::SYS_renameat => {
                let [from, from_path, to, to_path, ..] = *arguments;
                self.rename(call, (Some(from), from_path), (Some(to), to_path), 0)
            }
            libc::SYS_renameat2 => {
                let [from, from_path, to, to_path, flags, _] = *arguments;
                self.rename(call, (Some(from), from_path), (Some(to), to_path), flags as u32)
            }
            #[cfg(target_arch = "x86_64")]
            libc::SYS_open => self.empty(call, None, arguments[0]),
            libc::SYS_openat => self.empty(call, Some(arguments[0]), arguments[1]),
            _ => Reply::Continue,
        }
    }

    /// Judges a call while no other one is being judged. After a failure none is any more, and none is answered: the caller
    /// must never learn that its commit has failed, for the cluster may have it.
    fn judge(&self, call: &Call, work: impl FnOnce(&mut Tracker) -> Result<Reply, Trouble>) -> Reply {
        let mut tracker = self.tracker.lock().unwrap_or_else(PoisonError::into_inner);
        if !self.listener.is_waiting(call) {
            return Reply::Continue;
        }
        match work(&mut tracker) {
            Ok(reply) => reply,
            Err(trouble) => {
                let _ = self.events.send(Event::Trouble(trouble));
                loop {
                    std::thread::park();
                }
            }
        }
    }

    fn write(&self, call: &Call, offset: Option<u64>) -> Reply {
        let Some(path) = self.open_file(call) else {
            return Reply::Continue;
        };
        let Some(at) = offset.or_else(|| position(call)) else {
            return Reply::Continue;
        };
        let mut bytes = vec![0; call.arguments[2] as usize];
        if read_memory(call.thread, call.arguments[1], &mut bytes).is_err() {
            // The caller has died, or passes an address that the kernel will refuse.
            return Reply::Continue;
        }
        self.judge(call, |tracker| {
            let verdict = tracker.write(&path, (&bytes, at), || reopen(call))?;
            Ok(match offset {
                // The kernel writes the same bytes once more, and moves the position.
                None => Reply::Continue,
                Some(_) => reply(verdict, bytes.len() as i64),
            })
        })
    }

    /// Answers a call that opens a file and empties it.
    fn empty(&self, call: &Call, folder: Option<u64>, address: u64) -> Reply {
        let location = named_file(call, folder, address);
        let Some(path) = location.and_then(|location| self.inside(&location)) else {
            return Reply::Continue;
        };
        self.judge(call, |tracker| {
            tracker.empty(&path);
            Ok(Reply::Continue)
        })
    }

    fn unlink(&self, call: &Call, folder: Option<u64>, address: u64) -> Reply {
        let Some(location) = named_file(call, folder, address) else {
            return Reply::Continue;
        };
        let Some(path) = self.inside(&location) else {
            if let Some(database) = location.to_str().and_then(|path| path.strip_suffix("-journal"))
                && !location.starts_with(&self.folder)
                && is_database(Path::new(database))
            {
                self.warn(database.into());
            }
            return Reply::Continue;
        };
        self.judge(call, |tracker| Ok(reply(tracker.unlink(&path)?, 0)))
    }

    fn rename(
        &self,
        call: &Call,
        (from_folder, from): (Option<u64>, u64),
        (to_folder, to): (Option<u64>, u64),
        flags: u32,
    ) -> Reply {
        let (Some(from), Some(to)) = (named_file(call, from_folder, from), named_file(call, to_folder, to)) else {
            return Reply::Continue;
        };
        let own = self.folder.join(OWN_FOLDER);
        if from == own || to == own {
            // An application that replaces its whole folder needs one inside this one: it must fail before it has moved the rest.
            return Reply::Fail(libc::EBUSY);
        }
        let (left, arrived) = (self.inside(&from), self.inside(&to));
        if left.is_none() && arrived.is_none() || !is_relevant(&from) {
            return Reply::Continue;
        }
        self.judge(call, |tracker| {
            if let Err(error) = renameat_with(CWD, &from, CWD, &to, RenameFlags::from_bits_retain(flags)) {
                return Ok(Reply::Fail(error.raw_os_error()));
            }
            tracker.renamed(left.as_deref(), arrived.as_deref())?;
            Ok(Reply::Return(0))
        })
    }

    /// Returns the path inside the folder of the file that the first argument names; `None` if it is elsewhere.
    fn open_file(&self, call: &Call) -> Option<String> {
        let location = std::fs::read_link(descriptor(call, "fd")).ok()?;
        let inside = self.inside(&location);
        if inside.is_none()
            && let Some(database) = location.to_str().and_then(|path| path.strip_suffix("-wal"))
        {
            self.warn(database.into());
        }
        inside.filter(|path| !path.ends_with(" (deleted)"))
    }

    fn inside(&self, location: &Path) -> Option<String> {
        let path = location.strip_prefix(&self.folder).ok()?;
        let is_own = path.starts_with(OWN_FOLDER);
        path.to_str().filter(|_| !is_own).map(str::to_owned)
    }

    fn warn(&self, location: PathBuf) {
        let mut outside = self.outside.lock().unwrap_or_else(PoisonError::into_inner);
        if !outside.contains(&location) {
            let folder = self.folder.display();
            tell(&format!(
                "{} is not in {folder}: what is written there is on this machine only",
                location.display()
            ));
            outside.push(location);
        }
    }
}

fn reply(verdict: Verdict, value: i64) -> Reply {
    match verdict {
        Verdict::Permit => Reply::Continue,
        Verdict::Done => Reply::Return(value),
    }
}

/// Returns the path in `/proc` of the descriptor that the first argument names.
fn descriptor(call: &Call, kind: &str) -> String {
    format!("/proc/{}/{kind}/{}", call.thread, call.arguments[0] as i32)
}

/// Opens the file of the first argument once more, with a position of its own.
fn reopen(call: &Call) -> io::Result<File> {
    File::options().read(true).write(true).open(descriptor(call, "fd"))
}

/// Returns the position at which `write` would write.
fn position(call: &Call) -> Option<u64> {
    let text = std::fs::read_to_string(descriptor(call, "fdinfo")).ok()?;
    text.lines()
        .find_map(|line| line.strip_prefix("pos:"))?
        .trim()
        .parse()
        .ok()
}

/// Returns the file that a path in the caller's memory names, with all links in its folder resolved.
fn named_file(call: &Call, folder: Option<u64>, address: u64) -> Option<PathBuf> {
    let path = read_path(call.thread, address)?;
    let base = match folder.map(|folder| folder as i32) {
        Some(folder) if folder != libc::AT_FDCWD => format!("/proc/{}/fd/{folder}", call.thread),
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
        let mut piece = vec![0; (MEMORY_PAGE - at % MEMORY_PAGE) as usize];
        read_memory(thread, at, &mut piece).ok()?;
        if let Some(end) = piece.iter().position(|byte| *byte == 0) {
            path.extend(&piece[..end]);
            return Some(std::ffi::OsString::from_vec(path).into());
        }
        path.extend(piece);
    }
    None
}
