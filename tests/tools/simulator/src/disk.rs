//! The simulated disk for the Raft log: a [`MemDisk`] wrapper that fails every operation once its process has crashed.
//!
//! The data is stored in the machine's [`MemDisk`], which outlives the process and tracks what has been synced. Every
//! write and every fsync is a possible crash point ([`SimProcess::begin_io`]).

use std::io;
use std::sync::Arc;

use raft_log::testing::MemDisk;
use raft_log::{LogDisk, LogFile};
use xxhash_rust::xxh3::xxh3_64;

use crate::process::{IoOutcome, SimProcess};
use crate::trace::Trace;

/// A process's view of its machine's disk.
pub struct ProcessDisk {
    disk: MemDisk,
    process: Arc<SimProcess>,
    trace: Trace,
}

struct ProcessFile {
    file: Box<dyn LogFile>,
    process: Arc<SimProcess>,
    trace: Trace,
}

impl ProcessDisk {
    /// Creates the view of `disk` for `process`.
    pub fn new(disk: MemDisk, process: Arc<SimProcess>, trace: Trace) -> ProcessDisk {
        ProcessDisk { disk, process, trace }
    }

    fn wrap_file(&self, file: Box<dyn LogFile>) -> Box<dyn LogFile> {
        Box::new(ProcessFile {
            file,
            process: self.process.clone(),
            trace: self.trace.clone(),
        })
    }
}

/// Returns a copy of `disk` on which all data is durable.
pub fn copy_disk(disk: &MemDisk) -> MemDisk {
    let copy = MemDisk::new();
    for (name, _) in disk.files() {
        copy.put_file(&name, disk.file_content(&name));
    }
    copy
}

/// Runs `operation` unless the process has already crashed. Returns an error if the process crashed before or during
/// the operation.
fn run_io<T>(process: &SimProcess, bytes: u64, operation: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    match process.begin_io(bytes) {
        IoOutcome::Completed => operation(),
        IoOutcome::Interrupted => operation().and_then(|_| Err(dead_process_error())),
        IoOutcome::Dead => Err(dead_process_error()),
    }
}

fn check_alive(process: &SimProcess) -> io::Result<()> {
    if process.is_alive() {
        Ok(())
    } else {
        Err(dead_process_error())
    }
}

/// Returns the error for I/O by a process that has crashed. Clients never see this error, because a crashed process
/// sends no responses.
pub fn dead_process_error() -> io::Error {
    io::Error::other("this process is dead")
}

impl LogDisk for ProcessDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        check_alive(&self.process)?;
        self.disk.list()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        check_alive(&self.process)?;
        self.disk.open(name).map(|file| self.wrap_file(file))
    }

    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn LogFile>> {
        self.trace.hash_event("create", &[bytes], name.as_bytes());
        run_io(&self.process, bytes, || self.disk.create(name, bytes)).map(|file| self.wrap_file(file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.trace.hash_event("rename", &[], to.as_bytes());
        run_io(&self.process, 0, || self.disk.rename(from, to))
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.trace.hash_event("delete", &[], name.as_bytes());
        run_io(&self.process, 0, || self.disk.delete(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        run_io(&self.process, 0, || self.disk.sync_dir())
    }

    fn describe(&self, name: &str) -> String {
        format!("{}/log/{name}", self.process.name)
    }
}

impl LogFile for ProcessFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        check_alive(&self.process)?;
        self.file.read_at(bytes, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.trace.hash_event("write", &[offset], &xxh3_64(bytes).to_le_bytes());
        run_io(&self.process, bytes.len() as u64, || self.file.write_at(bytes, offset))
    }

    fn sync(&self) -> io::Result<()> {
        self.trace.hash_event("flush", &[], self.process.name.as_bytes());
        match self.process.begin_io(0) {
            IoOutcome::Completed => self.file.sync(),
            // A crash during the fsync leaves the data unsynced, so a power loss can tear it. The fsync is reported as
            // failed.
            IoOutcome::Interrupted | IoOutcome::Dead => Err(dead_process_error()),
        }
    }

    fn size(&self) -> io::Result<u64> {
        check_alive(&self.process)?;
        self.file.size()
    }
}
