//! Counts the steps and bytes that a write may still use, and stops it when they are used up (D13).

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize};
use std::time::Duration;

use command::request::STEPS_PER_US;

use crate::limits;
use crate::write::engine::StatementFlags;
use crate::write::writer::Interrupt;

/// Virtual-machine steps between two checks of the budget.
pub(crate) const STEPS_PER_TICK: i32 = 4096;
/// Bytes that each statement of a write may store for each step that the write may take.
const BYTES_PER_STEP: u64 = 10;
/// Cost of a byte that goes into a virtual table, in bytes of an ordinary one: full-text search indexes every word.
const VIRTUAL_BYTE_COST: u64 = 16;
/// Times that a statement may take longer than its steps say.
const SLOWNESS_MAX: u64 = 3;
/// Length, in pages, from which the values count that a statement holds. It is more than anything else that SQLite
/// allocates for a running statement: 20 pages for a cache that is still empty, which is so on some replicas only.
const LONG_VALUE_PAGES: u64 = 32;

/// Message for a write that has used up its steps.
const TOO_MANY_STEPS: &str =
    "statement stopped: it took more virtual-machine steps than a write may; a longer db_timeout allows more";
/// Message for a write that has used up the steps which its client has set by `db_timeout`.
pub(super) const EXECUTE_TIMEOUT: &str = "execute timeout";
/// Message for a write with a statement that stored too much.
const TOO_MANY_BYTES: &str = "statement stopped: it stored more bytes than a write may at once; do it in parts, or allow more by a \
                              longer db_timeout";
/// Message for a write with a statement that held too many long values at once.
const TOO_LONG_VALUES: &str =
    "statement stopped: its long values take more memory at once than those of a write may; work on fewer at a time";

/// The virtual-machine steps and the bytes that a write may still use. A write that has used them up is stopped (D13).
///
/// Steps count, and never time. Being stopped is a result, so it must happen at the same step on every replica. SQLite
/// calls the progress handler every [`STEPS_PER_TICK`] steps of a statement, counted from zero for each run.
///
/// A step may store a value of any length, so bytes count as well. Counting them takes time, and hardly any statement
/// stores so many. So a statement first runs without the count, until it has written half as many bytes to the WAL. It
/// is then undone, and runs again with its bytes counted. A statement that must be stopped is always counted, on every
/// replica:
///
/// ```text
///  bytes of text and BLOBs that it adds  ≤  bytes that it writes to the WAL + the page cache
///            the same everywhere                    differ between replicas
/// ```
///
/// The long values that a statement holds at once count, too, by their lengths ([`crate::limits`]). Some statements
/// have no budget: see [`StatementFlags::has_budget`].
#[derive(Default)]
pub(crate) struct Budget {
    /// Stops the statement from another thread, whatever is left.
    pub(crate) interrupt: Interrupt,
    /// Set while a user's statement runs.
    is_running: AtomicBool,
    /// Set when the steps of the running statement count.
    is_counted: AtomicBool,
    ticks_left: AtomicU64,
    /// See [`crate::Limits::entry_time_max`]; in microseconds.
    entry_us_max: AtomicU64,
    /// Steps that the running write was granted.
    steps: AtomicU64,
    is_exhausted: AtomicBool,
    /// Bytes that a statement may add to ordinary tables.
    bytes_max: AtomicU64,
    /// Bytes that the running statement may add.
    statement_bytes_max: AtomicU64,
    /// Bytes that the running statement has added, where they are counted.
    bytes: AtomicI64,
    is_too_large: AtomicBool,
    /// Length from which a value counts that a statement holds.
    long_value_bytes: AtomicUsize,
    /// Bytes of such values that a statement may hold at once.
    held_bytes_max: AtomicU64,
    holds_too_much: AtomicBool,
}

impl Budget {
    /// Bounds the long values that a statement holds at once, in a database with pages of `page_bytes`.
    pub(crate) fn bound_values(&self, page_bytes: u64, held_bytes_max: u64) {
        self.long_value_bytes
            .store((page_bytes * LONG_VALUE_PAGES) as usize, Relaxed);
        self.held_bytes_max.store(held_bytes_max, Relaxed);
    }

    /// Sets the least time that a statement may take on the leader.
    pub(crate) fn bound_time(&self, time_max: Duration) {
        let us = u64::try_from(time_max.as_micros()).unwrap_or(u64::MAX);
        self.entry_us_max.store(us, Relaxed);
    }

    /// Sets the budget of a write: `steps`, rounded up to whole ticks, and bytes in proportion, but at least
    /// `bytes_least`.
    pub(crate) fn grant(&self, steps: u64, bytes_least: u64) {
        self.set_left(steps.div_ceil(STEPS_PER_TICK as u64));
        self.steps.store(steps, Relaxed);
        self.bytes_max
            .store(steps.saturating_mul(BYTES_PER_STEP).max(bytes_least), Relaxed);
        self.is_exhausted.store(false, Relaxed);
    }

    /// Returns the ticks that are left.
    pub(crate) fn left(&self) -> u64 {
        self.ticks_left.load(Relaxed)
    }

    /// Sets the ticks that are left.
    pub(crate) fn set_left(&self, ticks: u64) {
        self.ticks_left.store(ticks, Relaxed);
    }

    /// Begins a user's statement, and forgets what has stopped an earlier one.
    pub(super) fn begin(&self, flags: StatementFlags) {
        self.is_exhausted.store(false, Relaxed);
        self.is_too_large.store(false, Relaxed);
        self.bytes.store(0, Relaxed);
        let cost = if flags.has(StatementFlags::VIRTUAL) {
            VIRTUAL_BYTE_COST
        } else {
            1
        };
        self.statement_bytes_max
            .store(self.bytes_max.load(Relaxed) / cost, Relaxed);
        self.is_counted.store(flags.has_budget(), Relaxed);
        if !flags.has(StatementFlags::INDIVISIBLE) {
            let us = (self.steps.load(Relaxed) / STEPS_PER_US).saturating_mul(SLOWNESS_MAX);
            self.interrupt.set_entry_us_max(us.max(self.entry_us_max.load(Relaxed)));
        }
        self.holds_too_much.store(false, Relaxed);
        if flags.has_budget() {
            limits::count_long_values(self.long_value_bytes.load(Relaxed), self.held_bytes_max.load(Relaxed));
        }
        self.is_running.store(true, Relaxed);
    }

    /// Ends the user's statement.
    pub(super) fn end(&self) {
        self.is_running.store(false, Relaxed);
        self.interrupt.set_entry_us_max(0);
        self.holds_too_much.store(limits::end_long_values(), Relaxed);
    }

    /// Begins to watch the WAL instead of counting bytes: the statement is stopped before it can have stored too much.
    pub(crate) fn watch_wal(&self) {
        WAL_LEFT.set(self.statement_bytes_max.load(Relaxed) / 2);
    }

    /// Ends what [`Self::watch_wal`] began. Returns whether the statement was stopped, and must run again with its
    /// bytes counted.
    pub(crate) fn unwatch_wal(&self) -> bool {
        WAL_LEFT.replace(u64::MAX) == 0
    }

    /// Counts `bytes` that the running statement has added, or removed if negative. Returns whether it must stop.
    pub(crate) fn store(&self, bytes: i64) -> bool {
        let stored = self.bytes.fetch_add(bytes, Relaxed) + bytes;
        let is_too_large = u64::try_from(stored).is_ok_and(|stored| stored > self.statement_bytes_max.load(Relaxed));
        if is_too_large {
            self.is_too_large.store(true, Relaxed);
        }
        is_too_large
    }

    /// Returns the message for the last statement if it exceeded its steps, its bytes or its memory for long values.
    /// `steps_max` is what the client of the write allows; 0 for the default.
    pub(crate) fn objection(&self, steps_max: u64) -> Option<&'static str> {
        if self.is_too_large.load(Relaxed) {
            return Some(TOO_MANY_BYTES);
        }
        if self.holds_too_much.load(Relaxed) {
            return Some(TOO_LONG_VALUES);
        }
        let why = match steps_max {
            0 => TOO_MANY_STEPS,
            _ => EXECUTE_TIMEOUT,
        };
        self.is_exhausted().then_some(why)
    }

    /// Answers SQLite's progress handler. Returns whether the statement must stop.
    pub(crate) fn tick(&self) -> bool {
        if !self.is_running.load(Relaxed) {
            return false;
        }
        if self.interrupt.look() {
            return true;
        }
        if !self.is_counted.load(Relaxed) {
            return false;
        }
        match self.left().checked_sub(1) {
            Some(left) => self.set_left(left),
            None => self.is_exhausted.store(true, Relaxed),
        }
        self.is_exhausted()
    }

    /// Checks whether the last statement was stopped because no steps were left.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.is_exhausted.load(Relaxed)
    }
}

thread_local! {
    /// Bytes that the running statement may still write to the WAL; the maximum when the WAL is not watched.
    static WAL_LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
}

/// Takes `bytes`, which the running statement writes to the WAL, from its allowance. Returns false when that is used
/// up: the statement must be undone, and run with its bytes counted.
pub(crate) fn write_to_wal(bytes: u64) -> bool {
    let left = WAL_LEFT.get();
    WAL_LEFT.set(left.saturating_sub(if left == u64::MAX { 0 } else { bytes }));
    left > 0
}
