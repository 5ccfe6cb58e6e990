//! An in-memory disk that can lose writes, persist them partially, or fail them. Used by this crate's tests and by the
//! simulator.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use crate::disk::{LogDisk, LogFile};

/// The unit of atomic writes. After a crash, each sector is either persisted or lost as a whole.
const SECTOR_BYTES: usize = 512;

/// An in-memory log directory with fault injection. Clones share the same directory.
///
/// It models the worst behavior of a real disk, but honors fsync unless [`MemDisk::set_ignore_syncs`] is enabled:
/// * After a crash, each 512-byte sector with unsynced writes contains any of its versions since the last fsync.
///   Sectors persist independently and in any order.
/// * After a failed fsync, the dirty pages are marked clean. They remain readable and later fsyncs skip them, so a
///   crash can still lose them.
/// * Directory changes persist in order, as on a journaling file system. After a crash, some prefix of the renames,
///   creations and deletions since the last directory fsync has taken effect.
///
/// File handles that were opened before a crash fail all later calls, because their process no longer exists.
/// [`MemDisk::restart`] keeps all written data, as the page cache does after `kill -9`.
#[derive(Debug, Clone, Default)]
pub struct MemDisk(Arc<Mutex<MemDiskState>>);

#[derive(Debug, Default)]
struct MemDiskState {
    /// The directory as the process sees it, mapping names to indexes in `files`.
    names: BTreeMap<String, usize>,
    /// The directory entries that survive any crash.
    durable_names: BTreeMap<String, usize>,
    /// Directory changes since the last directory fsync.
    changes: Vec<DirChange>,
    files: Vec<FileContent>,
    /// Incremented by each crash or restart, to invalidate open file handles.
    incarnation: u64,
    syncs: u64,
    faults: Faults,
}

#[derive(Debug, Default)]
struct Faults {
    /// Number of writes that will still succeed, or `None` for no limit. `syncs_left` and `creates_left` are the same
    /// limits for fsyncs and file creations.
    writes_left: Option<u64>,
    syncs_left: Option<u64>,
    creates_left: Option<u64>,
    /// If true, fsyncs report success without persisting anything.
    ignore_syncs: bool,
}

#[derive(Debug, Clone)]
enum DirChange {
    Create(String, usize),
    Rename(String, String),
    Delete(String),
}

#[derive(Debug, Default)]
struct FileContent {
    durable: Vec<u8>,
    current: Vec<u8>,
    /// The versions of each sector written since its last fsync, oldest first.
    unflushed: BTreeMap<usize, Vec<Vec<u8>>>,
    /// The versions of each sector that a failed fsync did not persist. Later fsyncs do not write these versions.
    abandoned: BTreeMap<usize, Vec<Vec<u8>>>,
    /// File offset of the first sector that the most recent fsync persisted. Fsyncs that had nothing to write are
    /// ignored.
    flushed_from: usize,
}

struct MemFile {
    disk: MemDisk,
    file: usize,
    incarnation: u64,
}

impl MemDisk {
    /// Creates an empty disk.
    pub fn new() -> MemDisk {
        MemDisk::default()
    }

    /// Simulates a power failure, in which each unsynced sector may or may not persist. `choose` makes the random
    /// decisions: `choose(n)` must return a number below `n`.
    pub fn crash(&self, choose: &mut dyn FnMut(u64) -> u64) {
        let mut state = self.0.lock();
        let kept = choose_index(choose, state.changes.len() + 1);
        let changes: Vec<DirChange> = state.changes.drain(..).take(kept).collect();
        for change in changes {
            change.apply(&mut state.durable_names);
        }
        state.names = state.durable_names.clone();
        for content in &mut state.files {
            content.crash(choose);
        }
        state.incarnation += 1;
        state.faults = Faults {
            ignore_syncs: state.faults.ignore_syncs,
            ..Faults::default()
        };
    }

    /// Simulates a process restart. The operating system keeps running, so no written data is lost.
    pub fn restart(&self) {
        let mut state = self.0.lock();
        state.incarnation += 1;
        state.faults = Faults {
            ignore_syncs: state.faults.ignore_syncs,
            ..Faults::default()
        };
    }

    /// Lets the next `count` writes succeed, and makes all later writes fail. A failed write still writes the first
    /// half of its data.
    pub fn fail_writes_after(&self, count: u64) {
        self.0.lock().faults.writes_left = Some(count);
    }

    /// Lets the next `count` file or directory fsyncs succeed, and makes all later fsyncs fail.
    pub fn fail_syncs_after(&self, count: u64) {
        self.0.lock().faults.syncs_left = Some(count);
    }

    /// Lets the next `count` file creations succeed, and makes all later creations fail, as on a full disk.
    pub fn fail_creates_after(&self, count: u64) {
        self.0.lock().faults.creates_left = Some(count);
    }

    /// Sets whether fsyncs report success without persisting anything.
    pub fn set_ignore_syncs(&self, ignore_syncs: bool) {
        self.0.lock().faults.ignore_syncs = ignore_syncs;
    }

    /// Flips one bit of the byte at `offset` in the file `name`. The change survives a crash.
    ///
    /// # Panics
    ///
    /// Panics if the file does not exist or is too short.
    pub fn flip_bit(&self, name: &str, offset: usize, bit: u8) {
        let mut state = self.0.lock();
        let file = state.names[name];
        let content = &mut state.files[file];
        content.current[offset] ^= 1 << bit;
        content.durable[offset] ^= 1 << bit;
    }

    /// Durably overwrites the bytes at `offset`.
    ///
    /// # Panics
    ///
    /// Panics if the file does not exist or is too short.
    pub fn overwrite(&self, name: &str, offset: usize, bytes: &[u8]) {
        let mut state = self.0.lock();
        let file = state.names[name];
        let content = &mut state.files[file];
        for copy in [&mut content.current, &mut content.durable] {
            copy[offset..offset + bytes.len()].copy_from_slice(bytes);
        }
    }

    /// Returns the names and sizes of all files, sorted by name.
    pub fn files(&self) -> Vec<(String, usize)> {
        let state = self.0.lock();
        state
            .names
            .iter()
            .map(|(name, file)| (name.clone(), state.files[*file].current.len()))
            .collect()
    }

    /// Returns the content of a file, including unsynced writes.
    ///
    /// # Panics
    ///
    /// Panics if the file does not exist.
    pub fn file_content(&self, name: &str) -> Vec<u8> {
        let state = self.0.lock();
        state.files[state.names[name]].current.clone()
    }

    /// Returns the offset of the first sector that the file's last fsync wrote.
    ///
    /// # Panics
    ///
    /// Panics if the file does not exist.
    pub fn last_fsync_start_offset(&self, name: &str) -> usize {
        let state = self.0.lock();
        state.files[state.names[name]].flushed_from
    }

    /// Durably creates or replaces a file.
    pub fn put_file(&self, name: &str, bytes: Vec<u8>) {
        let mut state = self.0.lock();
        let file = state.files.len();
        state.files.push(FileContent {
            durable: bytes.clone(),
            flushed_from: bytes.len(),
            current: bytes,
            ..FileContent::default()
        });
        state.names.insert(name.to_owned(), file);
        state.durable_names.insert(name.to_owned(), file);
    }

    /// Returns the number of file fsyncs so far.
    pub fn sync_count(&self) -> u64 {
        self.0.lock().syncs
    }

    fn open_handle(&self, state: &MemDiskState, file: usize) -> Box<dyn LogFile> {
        Box::new(MemFile {
            disk: self.clone(),
            file,
            incarnation: state.incarnation,
        })
    }
}

impl LogDisk for MemDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.0.lock().names.keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        let state = self.0.lock();
        let file = *state.names.get(name).ok_or(io::ErrorKind::NotFound)?;
        Ok(self.open_handle(&state, file))
    }

    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn LogFile>> {
        let mut state = self.0.lock();
        if state.names.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        consume_or_fail(&mut state.faults.creates_left, io::ErrorKind::StorageFull)?;
        let zeros = vec![0; usize::try_from(bytes).map_err(io::Error::other)?];
        let file = state.files.len();
        state.files.push(FileContent {
            durable: zeros.clone(),
            current: zeros,
            ..FileContent::default()
        });
        state.record_change(DirChange::Create(name.to_owned(), file));
        Ok(self.open_handle(&state, file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.0.lock();
        if !state.names.contains_key(from) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.record_change(DirChange::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let mut state = self.0.lock();
        if !state.names.contains_key(name) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.record_change(DirChange::Delete(name.to_owned()));
        Ok(())
    }

    fn sync_dir(&self) -> io::Result<()> {
        let mut state = self.0.lock();
        consume_or_fail(&mut state.faults.syncs_left, io::ErrorKind::Other)?;
        if !state.faults.ignore_syncs {
            state.changes.clear();
            state.durable_names = state.names.clone();
        }
        Ok(())
    }
}

impl MemFile {
    fn state(&self) -> io::Result<MutexGuard<'_, MemDiskState>> {
        let state = self.disk.0.lock();
        if state.incarnation == self.incarnation {
            Ok(state)
        } else {
            Err(io::Error::other("the file handle was opened before a crash or restart"))
        }
    }
}

impl LogFile for MemFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let state = self.state()?;
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        let stored = state.files[self.file].current.get(offset..offset + bytes.len());
        bytes.copy_from_slice(stored.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.state()?;
        let offset = usize::try_from(offset).map_err(io::Error::other)?;
        let result = consume_or_fail(&mut state.faults.writes_left, io::ErrorKind::Other);
        let bytes = if result.is_ok() {
            bytes
        } else {
            &bytes[..bytes.len() / 2]
        };
        state.files[self.file].write(bytes, offset);
        result
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.state()?;
        state.syncs += 1;
        let result = consume_or_fail(&mut state.faults.syncs_left, io::ErrorKind::Other);
        let ignore_syncs = state.faults.ignore_syncs;
        let content = &mut state.files[self.file];
        match result {
            Ok(()) if ignore_syncs => {}
            Ok(()) => content.flush(),
            Err(_) => content.abandon_unflushed(),
        }
        result
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.state()?.files[self.file].current.len() as u64)
    }
}

impl MemDiskState {
    fn record_change(&mut self, change: DirChange) {
        change.apply(&mut self.names);
        self.changes.push(change);
    }
}

impl DirChange {
    fn apply(&self, names: &mut BTreeMap<String, usize>) {
        match self {
            DirChange::Create(name, file) => {
                names.insert(name.clone(), *file);
            }
            DirChange::Rename(from, to) => {
                if let Some(file) = names.remove(from) {
                    names.insert(to.clone(), file);
                }
            }
            DirChange::Delete(name) => {
                names.remove(name);
            }
        }
    }
}

impl FileContent {
    fn write(&mut self, bytes: &[u8], offset: usize) {
        let end = offset + bytes.len();
        if self.current.len() < end {
            self.current.resize(end, 0);
        }
        self.current[offset..end].copy_from_slice(bytes);
        for sector in offset / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES) {
            let version = self.current[sector_byte_range(sector, self.current.len())].to_vec();
            self.unflushed.entry(sector).or_default().push(version);
        }
    }

    fn flush(&mut self) {
        self.durable.resize(self.current.len(), 0);
        if let Some(first) = self.unflushed.keys().next() {
            self.flushed_from = first * SECTOR_BYTES;
        }
        for (sector, mut versions) in std::mem::take(&mut self.unflushed) {
            // The whole sector is written, so any earlier changes to it that a failed fsync did not persist become
            // durable too.
            self.abandoned.remove(&sector);
            if let Some(version) = versions.pop() {
                self.persist(sector, &version);
            }
        }
    }

    fn abandon_unflushed(&mut self) {
        for (sector, versions) in std::mem::take(&mut self.unflushed) {
            self.abandoned.entry(sector).or_default().extend(versions);
        }
    }

    fn crash(&mut self, choose: &mut dyn FnMut(u64) -> u64) {
        self.durable.resize(self.current.len(), 0);
        let mut candidates = std::mem::take(&mut self.abandoned);
        for (sector, versions) in std::mem::take(&mut self.unflushed) {
            candidates.entry(sector).or_default().extend(versions);
        }
        for (sector, versions) in candidates {
            // Half of the time, all unsynced versions of the sector are lost.
            let chosen = if choose(2) == 0 {
                versions.len()
            } else {
                choose_index(choose, versions.len())
            };
            if let Some(version) = versions.get(chosen) {
                self.persist(sector, version);
            }
        }
        self.current = self.durable.clone();
    }

    fn persist(&mut self, sector: usize, version: &[u8]) {
        let range = sector_byte_range(sector, self.durable.len());
        self.durable[range.start..range.start + version.len()].copy_from_slice(version);
    }
}

fn sector_byte_range(sector: usize, length: usize) -> Range<usize> {
    sector * SECTOR_BYTES..length.min((sector + 1) * SECTOR_BYTES)
}

/// Decrements `left`, the number of calls that may still succeed. Returns an error of `kind` if no calls are left.
/// `None` means that there is no limit.
fn consume_or_fail(left: &mut Option<u64>, kind: io::ErrorKind) -> io::Result<()> {
    match left {
        None => Ok(()),
        Some(0) => Err(io::Error::new(kind, "injected fault")),
        Some(left) => {
            *left -= 1;
            Ok(())
        }
    }
}

/// Chooses a number below `count`.
fn choose_index(choose: &mut dyn FnMut(u64) -> u64, count: usize) -> usize {
    usize::try_from(choose(count as u64)).unwrap_or(0)
}
