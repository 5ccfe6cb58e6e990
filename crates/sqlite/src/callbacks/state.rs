//! The state that a write connection's SQL functions and hooks read and update.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicPtr};

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use parking_lot::Mutex;
use protocol::version::ClusterVersion;
use rusqlite::ffi;

use crate::callbacks::row_changes::RowChanges;
use crate::callbacks::row_hash::RowHash;
use crate::callbacks::time_zone::SharedTimeZone;

/// The current log entry's random number generator, counters and row changes.
///
/// All access happens on the writer's thread. The fields are atomic only because SQLite's callbacks must be `Send`.
pub(crate) struct CallbackState {
    /// The connection that calls the hooks. SQLite does not pass it to the update hook.
    pub(crate) connection: AtomicPtr<ffi::sqlite3>,
    random: Mutex<ChaCha8Rng>,
    /// The version whose rules the connection follows.
    pub(crate) version: Mutex<ClusterVersion>,
    pub(crate) time_zone: SharedTimeZone,
    /// What `changes()` returns instead of 0. Under version 8, this is its value at the start of the running statement,
    /// even if a trigger's statement has changed no rows since then.
    pub(crate) changes_instead_of_zero: AtomicI64,
    /// The offset to add to the connection's `total_changes()` to obtain the replicated value.
    pub(crate) total_changes_offset: AtomicI64,
    /// Set once a row has been stored with the largest possible rowid in a table without AUTOINCREMENT. Version 8 then
    /// fails the write, because it cannot pick enough later rowids in that table.
    pub(crate) max_rowid_used: AtomicBool,
    /// Set once SQLite has looked up a collation that does not exist.
    pub(crate) has_missed_collation: AtomicBool,
    /// Set while a [`WriteGuard`] exists.
    is_writing: AtomicBool,
    /// The table being dropped by the current statement.
    pub(crate) dropped_table: DroppedTable,
    /// Row changes captured from the current entry.
    pub(crate) row_changes: RowChanges,
    pub(crate) row_hash: Mutex<RowHash>,
}

impl CallbackState {
    pub(crate) fn new() -> Self {
        Self {
            connection: AtomicPtr::default(),
            random: Mutex::new(ChaCha8Rng::seed_from_u64(0)),
            version: Mutex::new(ClusterVersion::NEWEST),
            time_zone: SharedTimeZone::default(),
            changes_instead_of_zero: AtomicI64::new(0),
            total_changes_offset: AtomicI64::new(0),
            max_rowid_used: AtomicBool::new(false),
            has_missed_collation: AtomicBool::new(false),
            is_writing: AtomicBool::new(false),
            dropped_table: DroppedTable::default(),
            row_changes: RowChanges::default(),
            row_hash: Mutex::default(),
        }
    }

    /// Returns the version whose rules the connection follows.
    pub(crate) fn version(&self) -> ClusterVersion {
        *self.version.lock()
    }

    /// Returns the number from which SQLite derives a rowid, in a table that contains the largest one. Version 8 keeps
    /// the `candidate`, which depends only on the previous rowid.
    pub(crate) fn choose_random_rowid(&self, candidate: i64) -> i64 {
        if self.version() >= ClusterVersion::V9 {
            self.next_random()
        } else {
            candidate
        }
    }

    /// Records that the running statement can store its values, until the guard is dropped.
    pub(crate) fn begin_write(&self) -> WriteGuard<'_> {
        debug_assert!(!self.is_writing(), "statements of clients cannot be nested");
        self.is_writing.store(true, Relaxed);
        WriteGuard(self)
    }

    /// Returns whether the running statement must not read values that depend on the build, e.g. `sqlite_version()`.
    pub(crate) fn is_writing(&self) -> bool {
        self.is_writing.load(Relaxed)
    }

    /// Seeds the random number generator for the current log entry.
    pub(crate) fn seed_random(&self, seed: u64) {
        *self.random.lock() = ChaCha8Rng::seed_from_u64(seed);
    }

    /// Returns the next number from the entry's random number generator. Like SQLite's `random()`, this method never
    /// returns `i64::MIN`.
    pub(crate) fn next_random(&self) -> i64 {
        match self.random.lock().next_u64() as i64 {
            number if number < 0 => -(number & i64::MAX),
            number => number,
        }
    }

    /// Returns the number of words consumed from the entry's random number generator.
    pub(crate) fn random_position(&self) -> u128 {
        self.random.lock().get_word_pos()
    }

    /// Restores the position of the entry's random number generator, so that it continues where an earlier attempt to
    /// run the entry stopped.
    pub(crate) fn set_random_position(&self, position: u128) {
        self.random.lock().set_word_pos(position);
    }

    /// Fills `bytes` from the entry's random number generator.
    pub(crate) fn fill_random(&self, bytes: &mut [u8]) {
        self.random.lock().fill_bytes(bytes);
    }
}

/// See [`CallbackState::begin_write`].
pub(crate) struct WriteGuard<'a>(&'a CallbackState);

impl Drop for WriteGuard<'_> {
    fn drop(&mut self) {
        self.0.is_writing.store(false, Relaxed);
    }
}

/// Counts the rows that DROP TABLE modifies in the dropped table itself, to distinguish them from rows that foreign key
/// actions modify in other tables.
#[derive(Default)]
pub(crate) struct DroppedTable {
    name: Mutex<Vec<u8>>,
    is_counting: AtomicBool,
    rows: AtomicI64,
}

impl DroppedTable {
    /// Records which table the statement being prepared drops.
    pub(crate) fn set_table(&self, table: &str) {
        *self.name.lock() = table.as_bytes().to_vec();
    }

    pub(crate) fn start_counting(&self) {
        self.rows.store(0, Relaxed);
        self.is_counting.store(true, Relaxed);
    }

    pub(crate) fn is_counting(&self) -> bool {
        self.is_counting.load(Relaxed)
    }

    /// Counts an updated or deleted row if it belongs to the dropped table.
    pub(crate) fn count_row(&self, table: &[u8]) {
        if *self.name.lock() == table {
            self.rows.fetch_add(1, Relaxed);
        }
    }

    /// Stops counting and returns the count. The count is always 0 for a WITHOUT ROWID table, because SQLite does not
    /// call the update hook for such tables.
    pub(crate) fn finish_counting(&self) -> i64 {
        self.is_counting.store(false, Relaxed);
        self.rows.load(Relaxed)
    }
}
