//! The log's storage interface, a flat directory of files, and its implementation on a real file system.
//!
//! All log I/O goes through [`LogDisk`] and [`LogFile`], so that tests and the simulator can substitute their own disk.
//! All calls are blocking.

use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Size of each write when a new file is zero-filled: one page. Larger writes create large folios (groups of pages) in
/// the page cache, and Linux then writes back a whole folio whenever a small record is fsynced. In one measurement with
/// larger writes, each record caused 256 KiB of disk writes.
const ZERO_FILL_CHUNK_BYTES: usize = 4096;

/// A directory that contains the files of a log.
pub trait LogDisk: Send + Sync + 'static {
    /// Returns the names of all files, in any order.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>>;

    /// Creates a zero-filled file that is `bytes` bytes long and fsyncs it, so that later writes within the file need
    /// not change its size or allocate blocks. The directory entry is durable only after [`LogDisk::sync_dir`]. Fails
    /// if the file exists or the disk is full.
    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn LogFile>>;

    /// Renames a file. Open handles remain valid. The rename is durable only after [`LogDisk::sync_dir`].
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Deletes a file. Open handles remain readable. The deletion is durable only after [`LogDisk::sync_dir`].
    fn delete(&self, name: &str) -> io::Result<()>;

    /// Fsyncs the directory, which makes all earlier creations, renames and deletions durable.
    fn sync_dir(&self) -> io::Result<()>;

    /// Returns the name to show in messages, which is the file's path if it has one.
    fn describe(&self, name: &str) -> String {
        name.to_owned()
    }

    /// Returns the free space of a simulated disk in bytes, or `None` if the file system's free space applies.
    fn simulated_free_bytes(&self) -> Option<u64> {
        None
    }
}

/// An open log file. One thread writes to it while others concurrently read data that was written earlier.
pub trait LogFile: Send + Sync {
    /// Fills `bytes` with the data at `offset`. Fails if the file ends first.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`. The data is durable only after [`LogFile::sync`]. On error, part of the data
    /// may have been written.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Makes all earlier writes and the file size durable (`fdatasync`).
    ///
    /// # Errors
    ///
    /// After an error, it is unknown which writes are durable, and the file must not be used again (invariant D5).
    fn sync(&self) -> io::Result<()>;

    /// Returns the file size in bytes.
    fn size(&self) -> io::Result<u64>;
}

/// A log directory on a real file system.
///
/// Files are written with `pwrite` and synced with `fdatasync`. A new file is allocated, zero-filled and fsynced before
/// its first use. Later syncs then have no metadata to update, which halves their cost on a journaling file system.
#[derive(Debug, Clone)]
pub struct FsDisk {
    directory: PathBuf,
    /// If true, every attempt to create, write, rename or delete a file fails.
    is_read_only: bool,
}

#[derive(Debug)]
struct FsFile(fs::File);

impl FsDisk {
    /// Opens `directory`, creating it and its parents if necessary. The caller must ensure that no other process uses
    /// it.
    pub fn new(directory: impl AsRef<Path>) -> io::Result<FsDisk> {
        let directory = directory.as_ref().to_path_buf();
        if !directory.is_dir() {
            fs::create_dir_all(&directory)?;
            if let Some(parent) = directory.parent().filter(|parent| !parent.as_os_str().is_empty()) {
                fs::File::open(parent)?.sync_all()?;
            }
        }
        Ok(FsDisk {
            directory,
            is_read_only: false,
        })
    }

    /// Opens `directory` read-only. All modifications fail, and a missing directory is not created.
    pub fn read_only(directory: impl AsRef<Path>) -> FsDisk {
        FsDisk {
            directory: directory.as_ref().to_path_buf(),
            is_read_only: true,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    fn check_writable(&self) -> io::Result<()> {
        if self.is_read_only {
            return Err(io::ErrorKind::ReadOnlyFilesystem.into());
        }
        Ok(())
    }
}

impl LogDisk for FsDisk {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.directory)? {
            // The log creates only files with UTF-8 names, so a file whose name is not valid UTF-8 is not part of the
            // log.
            names.extend(entry?.file_name().into_string().ok());
        }
        Ok(names)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        Ok(Box::new(FsFile(
            fs::OpenOptions::new()
                .read(true)
                .write(!self.is_read_only)
                .open(self.path(name))?,
        )))
    }

    fn create(&self, name: &str, bytes: u64) -> io::Result<Box<dyn LogFile>> {
        self.check_writable()?;
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(self.path(name))?;
        preallocate(&file, bytes)?;
        let zeros = vec![0; ZERO_FILL_CHUNK_BYTES];
        let mut offset = 0;
        while offset < bytes {
            let count = zeros.len().min(usize::try_from(bytes - offset).unwrap_or(usize::MAX));
            file.write_all_at(&zeros[..count], offset)?;
            offset += count as u64;
        }
        file.sync_all()?;
        Ok(Box::new(FsFile(file)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.check_writable()?;
        fs::rename(self.path(from), self.path(to))
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        self.check_writable()?;
        fs::remove_file(self.path(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        self.check_writable()?;
        fs::File::open(&self.directory)?.sync_all()
    }

    fn describe(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }
}

impl LogFile for FsFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(bytes, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}

/// Allocates the file's disk space in one call, before it is zero-filled. Fails if the disk is full.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn preallocate(file: &fs::File, bytes: u64) -> io::Result<()> {
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes) {
        // Not all file systems support fallocate. Writing the zeros reserves the space anyway.
        Ok(()) | Err(rustix::io::Errno::OPNOTSUPP) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn preallocate(file: &fs::File, bytes: u64) -> io::Result<()> {
    file.set_len(bytes)
}
