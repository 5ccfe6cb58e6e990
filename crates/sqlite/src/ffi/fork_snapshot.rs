//! The snapshot of the replicated database from which the fork VFS reads pages.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use protocol::rows::CellRef;

use crate::disk::{self, LocalFailure};
use crate::ffi::statement::{CachedConnection, ControlStatement};
use crate::interrupt::Interrupt;

pub(crate) const SELECT_PAGE: &str = "SELECT data FROM sqlite_dbpage WHERE pgno=?1";

/// A read transaction on the replicated database. Its pages serve as the database file of a fork.
pub(crate) struct ForkSnapshot {
    /// The connection on which the read transaction is open, or `None` after the fork has been dropped.
    pub(crate) reader: Mutex<Option<CachedConnection>>,
    pub(crate) is_aborted: AtomicBool,
    /// Interrupts the statement that is running in the fork.
    pub(crate) interrupt: Interrupt,
    /// The index of the last log entry that had been applied when the snapshot was taken.
    pub(crate) applied_index: u64,
    /// See [`crate::ReplicaState::content_id`].
    pub(crate) content_id: u64,
    pub(crate) page_bytes: usize,
    pub(crate) page_count: u64,
}

/// The error returned when a snapshot page cannot be read. Either the snapshot has been aborted or ended, or the read
/// failed. In the second case, the failure has been recorded with `disk::record_failure`.
pub(crate) struct PageUnavailable;

impl ForkSnapshot {
    /// Returns the size of the snapshot's database file, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.page_count * self.page_bytes as u64
    }

    /// Reads from the database file at `offset` into `buffer`, and returns the number of bytes read.
    pub(crate) fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, PageUnavailable> {
        let reader = self.reader.lock();
        let Some(reader) = reader.as_ref().filter(|_| !self.is_aborted()) else {
            return Err(PageUnavailable);
        };
        let mut filled = 0;
        while filled < buffer.len() && offset + (filled as u64) < self.bytes() {
            let at = offset + filled as u64;
            let (number, page_offset) = (at / self.page_bytes as u64 + 1, (at % self.page_bytes as u64) as usize);
            let mut copied = 0;
            let read = reader.for_each_row(SELECT_PAGE, &[CellRef::Integer(number as i64)], |row| {
                if let [CellRef::Blob(page)] = row {
                    copied = page.len().saturating_sub(page_offset).min(buffer.len() - filled);
                    buffer[filled..][..copied].copy_from_slice(&page[page_offset..][..copied]);
                }
            });
            let message = match read {
                Ok(()) if copied > 0 => {
                    filled += copied;
                    continue;
                }
                Ok(()) => "the page is missing".to_owned(),
                Err(error) => error.message,
            };
            disk::record_failure(LocalFailure {
                operation: "read a snapshot page",
                path: None,
                message,
                is_resource_exhausted: false,
            });
            return Err(PageUnavailable);
        }
        Ok(filled)
    }

    /// Returns whether [`Self::abort`] was called before [`Self::end`].
    pub(crate) fn is_aborted(&self) -> bool {
        self.is_aborted.load(Ordering::Acquire)
    }

    /// Returns whether the read transaction is still open. Does not wait for a page read that is in progress.
    pub(crate) fn is_open(&self) -> bool {
        !self.is_aborted() && self.reader.try_lock().is_none_or(|reader| reader.is_some())
    }

    /// Ends the read transaction, and interrupts the fork's running statement.
    pub(crate) fn abort(&self) {
        // Keep the lock while interrupting. Otherwise this fork could be dropped in the meantime, and the interrupt
        // could hit the next fork that uses the same connection.
        let reader = self.reader.lock();
        if let Some(reader) = reader.as_ref().filter(|_| !self.is_aborted()) {
            self.is_aborted.store(true, Ordering::Release);
            if let Err(error) = reader.run_control_statement(ControlStatement::Commit) {
                tracing::warn!(%error, "could not release the snapshot of an aborted transaction");
            }
            self.interrupt.request();
        }
    }

    /// Ends the read transaction, and returns its connection for reuse. Returns `None` if the snapshot was aborted or
    /// cannot be ended.
    pub(crate) fn end(&self) -> Option<CachedConnection> {
        let reader = self.reader.lock().take()?;
        (!self.is_aborted() && reader.run_control_statement(ControlStatement::Commit).is_ok()).then_some(reader)
    }
}
