//! Clocks: computes the timestamps of log entries, and lets tests run plain SQLite at a given time.
//!
//! SQLite gets `'now'` and `CURRENT_TIMESTAMP` from its VFS, so a test that compares a replica with plain SQLite has to
//! inject the clock there. Rewriting `'now'` in the SQL would miss defaults, triggers and views, and would bypass
//! SQLite's rules about which expressions are deterministic.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use rusqlite::{Connection, OpenFlags};

use crate::callbacks::time_zone::SharedTimeZone;
use crate::error::Error;
use crate::ffi::integer_hook::install_time_zone;
use crate::ffi::vfs::{self, ClockGuard, VfsClock};

/// How far, in microseconds, a proposal's clock reading may be behind the previous entry's timestamp before
/// [`next_timestamp`] lets time move backward. Small differences are normal, because node clocks drift and proposals
/// can be reordered.
pub const SKEW_MAX_US: i64 = 1_000_000;

/// Returns the timestamp of an entry that was proposed at `clock_us`, given the previous entry's timestamp `last_us`.
/// All times are in microseconds since the Unix epoch.
///
/// The result is normally `clock_us`. If `clock_us` is behind `last_us` by at most [`SKEW_MAX_US`], the result is
/// `last_us + 1`, so that time keeps increasing. If `clock_us` is further behind, `last_us` is assumed to have come
/// from a clock that was set too far ahead, and time moves backward to `clock_us`. Otherwise all later entries would
/// get nearly the same timestamp until real time caught up.
pub fn next_timestamp(last_us: i64, clock_us: i64) -> i64 {
    if clock_us <= last_us && last_us.saturating_sub(clock_us) <= SKEW_MAX_US {
        last_us.saturating_add(1)
    } else {
        clock_us
    }
}

/// Opens an empty in-memory database that uses Quorlite's VFS for its clock, but none of Quorlite's authorizers,
/// functions or limits. Its time zone is UTC.
pub fn open_plain_database() -> Result<Connection, Error> {
    let memory = Path::new(":memory:");
    let vfs = vfs::ensure_registered(memory, VfsClock::Entry)?;
    let connection = Connection::open_with_flags_and_vfs(memory, OpenFlags::default(), vfs.as_c_str())
        .map_err(Error::sqlite("open an in-memory database"))?;
    install_time_zone(&connection, SharedTimeZone::default())?;
    Ok(connection)
}

/// Runs `work` with this thread's SQLite clock set to `clock_us` (microseconds since the Unix epoch).
pub fn with_sqlite_clock<T>(clock_us: i64, work: impl FnOnce() -> T) -> T {
    let _clock = ClockGuard::bind(clock_us);
    work()
}

/// Returns whether a query on this thread has read the wall clock since the previous call. SQLite reports this through
/// the VFS, so it is true for `date('now')` in a view, and false for `date(created_at)`.
pub fn take_wall_clock_use() -> bool {
    vfs::HAS_READ_WALL_CLOCK.take()
}

/// A monotonic clock, injected so that the simulator can replace it.
pub type MonotonicClock = Arc<dyn Fn() -> Instant + Send + Sync>;
