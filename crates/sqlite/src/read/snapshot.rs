//! Long-lived read transactions for streaming, dumping and hashing a database.

use std::sync::Arc;
use std::time::Duration;

use protocol::rows::CellRef;
use rusqlite::Connection;

use crate::clock::MonotonicClock;
use crate::connection::open;
use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::ffi::connection;
use crate::ffi::statement::{CachedConnection, SqlError, StepStatus};
use crate::read::monitor::{InterruptReason, QueryCancelToken, QueryLimits, QueryMonitor};
use crate::read::reader;
use crate::storage::disk;
use crate::storage::generations::Generation;
use crate::system_tables;
use crate::system_tables::ReplicaState;

const SELECT_PAGE: &str = "SELECT data FROM sqlite_dbpage WHERE pgno=?1";

/// Reads page `number` of the database as `connection` sees it.
pub(crate) fn read_page(connection: &CachedConnection, number: u64, page: &mut Vec<u8>) -> Result<(), SqlError> {
    page.clear();
    connection.for_each_row(SELECT_PAGE, &[CellRef::Integer(number as i64)], |row| {
        if let [CellRef::Blob(bytes)] = row {
            page.extend_from_slice(bytes);
        }
    })?;
    if page.is_empty() {
        return Err(SqlError::new(format!("page {number} is missing")));
    }
    Ok(())
}

/// Size of a snapshot connection's prepared statement cache. It can be small, because very few statements are reused.
const CACHED_STATEMENTS_MAX: usize = 2;

/// Limits on how long a snapshot stays open.
#[derive(Clone, Debug)]
pub struct SnapshotLimits {
    /// The maximum age of the snapshot. With [`Duration::MAX`], the caller must limit the growth of the WAL through
    /// `cancel`.
    pub age_max: Duration,
    /// Cancels the work that uses the snapshot.
    pub cancel: QueryCancelToken,
}

/// A long-lived database snapshot for streaming, dumping or hashing while the writer continues.
///
/// The snapshot is a read transaction on a dedicated connection. It prevents the WAL from restarting, so it has a
/// maximum age (invariant D10).
///
/// Pages that are not in the WAL can be read in bulk directly from the database file ([`SnapshotGuard::read_file`]).
/// They match the snapshot despite concurrent writes and checkpoints, for these reasons:
///
/// * SQLite itself reads a page from the file if none of the WAL frames visible to the snapshot contains that page. It
///   is therefore enough to know which pages are in those frames. [`SnapshotGuard::pages_in_wal`] returns a superset of
///   those pages.
/// * A snapshot that uses the WAL locks one of the WAL index's read marks, at or before the snapshot's last frame. A
///   checkpoint copies nothing beyond the lowest locked mark (`walCheckpoint`), so it writes only pages from the
///   snapshot's own frames. The checkpoint truncates the database file only if it copies up to the last commit, which
///   must then be the snapshot's commit. Restarting the WAL requires an exclusive lock on all such marks
///   (`walRestartLog`), so the frames and their numbers remain valid.
/// * A snapshot that needs nothing from the WAL locks read mark 0 instead. A checkpoint needs an exclusive lock on that
///   mark to copy anything, so the whole file matches the snapshot. A page that is wrongly assumed to be in the WAL is
///   merely read more slowly.
/// * Frames that were checkpointed before the snapshot was taken can be ignored. This matters because they can make up
///   all of a long WAL. The number of such frames is known if the WAL index was the same before and after taking the
///   snapshot. Otherwise all frames must be considered: a later checkpoint may have skipped the page in an early frame,
///   because the database no longer has that page or because a later frame contains it.
///
/// Source: <https://sqlite.org/walformat.html#wal_locks>, and the functions in SQLite's `wal.c` named above.
pub(crate) struct SnapshotGuard {
    cached_connection: CachedConnection,
    monitor: Arc<QueryMonitor>,
    state: ReplicaState,
    age_max: Duration,
    /// Number of WAL frames that are known to have been checkpointed before the snapshot was taken.
    checkpointed_frames: u32,
    /// Prevents the database's directory from being deleted.
    generation: Generation,
}

impl SnapshotGuard {
    /// Takes a snapshot. It includes every entry that was applied before this call, and none that is applied after it
    /// returns.
    pub(crate) fn take(
        generation: &Generation,
        options: &DatabaseOptions,
        clock: MonotonicClock,
        limits: SnapshotLimits,
    ) -> Result<Self, Error> {
        let mut connection = open::open_reader(&generation.database(), options)?;
        connection::use_placeholder_collations(&connection);
        let monitor = QueryMonitor::install(&mut connection, clock)?;
        let before = connection::wal_state(&connection);
        let now = monitor.now();
        monitor.set_limits(QueryLimits {
            cancel: Some(limits.cancel),
            age_limit: now.checked_add(limits.age_max),
            ..QueryLimits::default()
        });
        connection
            .execute_batch("BEGIN")
            .map_err(Error::sqlite("begin a read transaction"))?;
        // BEGIN does not take a snapshot, but this first read does. `state` therefore describes exactly the content of
        // the snapshot.
        let state = system_tables::read_state(&connection)?;
        let unchanged = before.filter(|before| Some(before) == connection::wal_state(&connection).as_ref());
        Ok(Self {
            cached_connection: CachedConnection::new(connection, CACHED_STATEMENTS_MAX),
            monitor,
            state,
            age_max: limits.age_max,
            checkpointed_frames: unchanged.map_or(0, |wal| wal.backfilled()),
            generation: generation.clone(),
        })
    }

    /// Returns the replica state stored in this snapshot.
    pub(crate) fn state(&self) -> &ReplicaState {
        &self.state
    }

    pub(crate) fn cached_connection(&self) -> &CachedConnection {
        &self.cached_connection
    }

    pub(crate) fn connection(&self) -> &Connection {
        self.cached_connection.connection()
    }

    /// Returns the pages that must not be read directly from the database file, or `None` if they are unknown. The list
    /// is unsorted, and may contain duplicates and extra pages.
    pub(crate) fn pages_in_wal(&self) -> Option<Vec<u32>> {
        let wal = connection::wal_state(self.connection())?;
        connection::pages_in_wal(self.connection(), self.checkpointed_frames..wal.frames())
    }

    /// Fills `buffer` directly from the database file. Returns `false` if the read was incomplete. The caller should
    /// then read the pages through SQLite, which returns either the data or a proper error.
    pub(crate) fn read_file(&self, offset: u64, buffer: &mut [u8]) -> bool {
        // An error inside SQLite may have ended the transaction, in which case the file may no longer match the
        // snapshot.
        !self.connection().is_autocommit() && connection::read_database_file(self.connection(), offset, buffer)
    }

    /// See [`crate::ContentSnapshot::recheck_corrupt_pages`].
    pub(crate) fn recheck_corrupt_pages(&self) -> Result<(), Error> {
        self.generation.checksums().recheck_corrupt_pages(|page| {
            disk::fail_on_corrupt_page("verify the database", || {
                // There is no row if the database has shrunk, and no longer has the page.
                let parameters = [CellRef::Integer(page.into())];
                let read = self.cached_connection.for_each_row(SELECT_PAGE, &parameters, |_| {});
                read.map_err(|error| self.convert_error(error))
            })
        })
    }

    /// Runs an internal statement with at most one parameter, and passes each row to `visit`.
    pub(crate) fn for_each_row<E: From<SqlError>>(
        &self,
        sql: &str,
        parameter: Option<&str>,
        mut visit: impl FnMut(&[CellRef<'_>]) -> Result<(), E>,
    ) -> Result<(), E> {
        let (Some(mut statement), _) = self.cached_connection.prepare(sql)? else {
            return Ok(());
        };
        statement.exclude_from_cache();
        let mut execution = statement.begin();
        if let Some(text) = parameter {
            execution.bind(1, CellRef::Text(text.as_bytes()))?;
        }
        while execution.step()? == StepStatus::Row {
            visit(execution.row()?)?;
        }
        Ok(())
    }

    /// Checks that the snapshot may still be used.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Interrupted`] if it was canceled, and [`Error::SnapshotExpired`] if it has exceeded its maximum
    /// age.
    pub(crate) fn check_limits(&self) -> Result<(), Error> {
        match self.monitor.check() {
            None => Ok(()),
            Some(InterruptReason::Cancelled) => Err(Error::Interrupted),
            Some(InterruptReason::SnapshotTooOld | InterruptReason::Deadline | InterruptReason::StepQuantum) => {
                Err(Error::SnapshotExpired { age_max: self.age_max })
            }
        }
    }

    /// Converts a SQLite `error` into an [`Error`]. Cancellation and expiry of the snapshot take precedence, since they
    /// may have caused the SQLite error.
    pub(crate) fn convert_error(&self, error: SqlError) -> Error {
        match self.check_limits() {
            Err(limit_error) => limit_error,
            Ok(()) => reader::node_failure(&error).unwrap_or_else(|| Error::NodeFailure {
                what: "read a snapshot".to_owned(),
                message: error.message,
            }),
        }
    }
}
