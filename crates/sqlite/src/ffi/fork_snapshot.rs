//! The snapshot of the replicated database from which the fork VFS reads pages.

use std::sync::Weak;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use protocol::rows::CellRef;
use protocol::version::ClusterVersion;

use crate::ffi::head::PendingPages;
use crate::ffi::statement::{CachedConnection, ControlStatement};
use crate::limits::interrupt::Interrupt;
use crate::storage::disk;
use crate::storage::disk::{FailureCause, LocalFailure};

pub(crate) const SELECT_PAGE: &str = "SELECT data FROM sqlite_dbpage WHERE pgno=?1";

/// A read transaction on the replicated database. Its pages serve as the database file of a fork.
pub(crate) struct ForkSnapshot {
    /// The connection on which the read transaction is open, or `None` after the fork has been dropped.
    pub(crate) reader: Mutex<Option<CachedConnection>>,
    pub(crate) is_aborted: AtomicBool,
    pub(crate) protection: Mutex<Protection>,
    /// Interrupts the statement that is running in the fork.
    pub(crate) interrupt: Interrupt,
    /// For a fork of the head, the pages that replace those of the read transaction.
    pub(crate) pending: Option<PendingPages>,
    /// The index of the last log entry that had been published when the snapshot was taken.
    pub(crate) applied_index: u64,
    /// See [`crate::ReplicaState::content_id`].
    pub(crate) content_id: u64,
    /// The cluster version as of `applied_index`.
    pub(crate) version: ClusterVersion,
    pub(crate) page_bytes: usize,
    pub(crate) page_count: u64,
}

/// Whether a fork is exempt from the limit on the size of the WAL, because its transaction holds the write lock.
pub(crate) enum Protection {
    None,
    Indefinite,
    /// The fork is exempt for as long as this value exists.
    While(Weak<()>),
}

impl Protection {
    pub(crate) fn is_active(&self) -> bool {
        match self {
            Self::None => false,
            Self::Indefinite => true,
            Self::While(grant) => grant.strong_count() > 0,
        }
    }
}

/// The error returned when a snapshot page cannot be read. Either the snapshot has been aborted or ended, or the read
/// failed. In the second case, the failure has been recorded with `disk::record_failure`.
pub(crate) struct PageUnavailable;

impl ForkSnapshot {
    /// Returns the size of the snapshot's database file, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.page_count * self.page_bytes as u64
    }

    /// Returns whether the snapshot includes a commit that has been discarded.
    pub(crate) fn is_discarded(&self) -> bool {
        self.pending.as_ref().is_some_and(|it| it.last_commit().is_discarded())
    }

    /// Returns the index of the entry that must be published before the data that has been read can be revealed, or
    /// `None` if that data is published.
    pub(crate) fn unpublished_read_index(&self) -> Option<u64> {
        let required = self.pending.as_ref()?.required_commit()?;
        (!required.is_published()).then_some(required.index)
    }

    /// Reads from the database file at `offset` into `buffer`, and returns the number of bytes read.
    pub(crate) fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<usize, PageUnavailable> {
        let reader = self.reader.lock();
        if self.is_aborted() {
            return Err(PageUnavailable);
        }
        let Some(reader) = reader.as_ref() else {
            return Err(PageUnavailable);
        };
        let mut filled = 0;
        while filled < buffer.len() && offset + (filled as u64) < self.bytes() {
            let at = offset + filled as u64;
            let number = at / self.page_bytes as u64 + 1;
            let page_offset = (at % self.page_bytes as u64) as usize;
            let length = (self.page_bytes - page_offset).min(buffer.len() - filled);
            let read = self.read_page(reader, number as u32, page_offset, &mut buffer[filled..][..length]);
            // Check after the read, because the frames of a discarded commit are overwritten or truncated.
            if self.is_discarded() {
                return Err(PageUnavailable);
            }
            if let Err(message) = read {
                if disk::describe_checksum_failure().is_some() {
                    return Err(PageUnavailable);
                }
                disk::record_failure(LocalFailure {
                    operation: "read a snapshot page",
                    path: None,
                    message,
                    cause: FailureCause::Permanent,
                });
                return Err(PageUnavailable);
            }
            filled += length;
        }
        Ok(filled)
    }

    /// Fills `buffer` from `offset` in page `number`.
    fn read_page(
        &self,
        reader: &CachedConnection,
        number: u32,
        offset: usize,
        buffer: &mut [u8],
    ) -> Result<(), String> {
        if let Some(pending) = self.pending.as_ref().filter(|pending| pending.contains(number)) {
            return pending.read(number, offset, buffer).map_err(|error| error.to_string());
        }
        let mut is_found = false;
        let read = reader.for_each_row(SELECT_PAGE, &[CellRef::Integer(number.into())], |row| {
            if let [CellRef::Blob(page)] = row
                && let Some(data) = page.get(offset..offset + buffer.len())
            {
                buffer.copy_from_slice(data);
                is_found = true;
            }
        });
        match read {
            Ok(()) if is_found => Ok(()),
            // A pending commit has extended the database by a page that it freed again, and therefore never wrote.
            Ok(()) if self.pending.is_some() => {
                buffer.fill(0);
                Ok(())
            }
            Ok(()) => Err("the page is missing".to_owned()),
            Err(error) => Err(error.message),
        }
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
        if let Some(reader) = reader.as_ref()
            && !self.is_aborted()
        {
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
