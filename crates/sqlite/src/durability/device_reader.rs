//! Reads a file from its device instead of the kernel's page cache.
//!
//! The cache can keep an intact copy of a page for weeks after a worn SD card has corrupted it, and only a reboot then
//! reveals the corruption. Direct I/O bypasses that copy without evicting it, so a checkpoint can still use it. The
//! kernel writes back the dirty pages of a range before it reads that range directly.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::ops::Range;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use crate::ffi::platform::DIRECT_IO_FLAG;

/// Direct I/O needs addresses, offsets and lengths that are multiples of the device's block size, which is at most this.
const ALIGNMENT_BYTES: usize = 64 * 1024;
const CHUNK_BYTES: usize = 4 * ALIGNMENT_BYTES;

/// Reads a file sequentially. On a file system without direct I/O, it reads from the page cache.
pub(super) struct DeviceReader {
    path: PathBuf,
    file: File,
    buffer: Vec<u8>,
    /// The part of `buffer` that has not been returned yet.
    unread: Range<usize>,
    /// The offset of the next chunk.
    offset: u64,
}

impl DeviceReader {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = match File::options().read(true).custom_flags(DIRECT_IO_FLAG).open(path) {
            Err(error) if error.kind() == ErrorKind::InvalidInput => File::open(path)?,
            opened => opened?,
        };
        Ok(Self {
            path: path.to_owned(),
            file,
            buffer: vec![0; ALIGNMENT_BYTES + CHUNK_BYTES],
            unread: 0..0,
            offset: 0,
        })
    }

    fn read_chunk(&mut self) -> io::Result<()> {
        let start = self.buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT_BYTES;
        let chunk = &mut self.buffer[start..start + CHUNK_BYTES];
        let count = match self.file.read_at(chunk, self.offset) {
            // Some file systems reject direct I/O only now. The offset is also unaligned at the end of the file.
            Err(error) if error.kind() == ErrorKind::InvalidInput => {
                self.file = File::open(&self.path)?;
                self.file.read_at(chunk, self.offset)?
            }
            read => read?,
        };
        self.unread = start..start + count;
        self.offset += count as u64;
        Ok(())
    }
}

impl Read for DeviceReader {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() {
            self.read_chunk()?;
        }
        let count = (&self.buffer[self.unread.clone()]).read(bytes)?;
        self.unread.start += count;
        Ok(count)
    }
}
