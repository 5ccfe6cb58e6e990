//! Limits the SQLite virtual machine (VM) steps that a write can execute and the bytes that it can store, and stops a
//! write that exceeds either limit (invariant D13).

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize};
use std::time::Duration;

use command::request::STEPS_PER_US;

use crate::limits;
use crate::write::engine::StatementFlags;
use crate::write::writer::Interrupt;

/// Number of VM steps between budget checks. One such interval is called a *tick*.
pub(crate) const STEPS_PER_TICK: i32 = 4096;
/// Ratio of the byte budget to the step budget. For example, if a write has a budget of 1,000 steps, each of its
/// statements may store 10,000 bytes (or the configured minimum, if that is larger).
const BYTES_PER_STEP: u64 = 10;
/// Cost multiplier for bytes stored in a virtual table, because full-text search indexes every word.
const VIRTUAL_TABLE_BYTE_MULTIPLIER: u64 = 16;
/// Safety factor for the time limit. A write may run this many times longer than its step budget would take at
/// [`STEPS_PER_US`].
const TIME_LIMIT_SAFETY_FACTOR: u64 = 3;
/// Minimum size, in pages, of an allocation that counts as a large value toward a statement's memory limit.
///
/// The threshold is chosen to exceed the allocations that SQLite makes for a running statement for purposes other than
/// storing values. In particular, it exceeds the 20 pages that SQLite allocates when its page cache is empty. Only some
/// replicas make that allocation, so it must not be counted.
const LARGE_VALUE_PAGES_MIN: u64 = 32;

const STEP_LIMIT_MESSAGE: &str = "statement stopped: it exceeded the limit on virtual machine steps for a write; increase db_timeout to raise \
     the limit";
/// The error for a write that exceeded the step budget derived from its `db_timeout`.
pub(super) const EXECUTE_TIMEOUT_MESSAGE: &str = "execute timeout";
const BYTE_LIMIT_MESSAGE: &str = "statement stopped: it stored more bytes than the limit for a write; split it into smaller writes, or increase \
     db_timeout";
const LARGE_VALUE_LIMIT_MESSAGE: &str = "statement stopped: its long values (text and BLOBs) exceeded the memory limit for a write; process fewer long \
     values at a time";

/// The VM steps and bytes that a write may still use. A write that exceeds its budget is stopped (invariant D13).
///
/// Exceeding the budget produces an error that becomes the statement's result, so the statement must be stopped at the
/// same point on every replica. The budget therefore measures steps instead of time. SQLite calls the progress handler
/// every [`STEPS_PER_TICK`] steps, counted from the start of each execution.
///
/// A single step can store a value of any length, so bytes are limited too. Counting bytes is slow and few statements
/// come near the limit, so a statement first runs without counting. If its WAL writes reach half the limit, the
/// statement is rolled back and retried with exact counting. WAL writes differ between replicas, but the following
/// inequality ensures that every replica retries a statement that exceeds the limit:
///
/// ```text
///  bytes of text and BLOBs added  ≤  bytes written to the WAL + the page cache
///    (same on every replica)              (differs between replicas)
/// ```
///
/// The total size of the large values that a statement keeps in memory is also limited ([`crate::limits`]). Some
/// statements are exempt from the step and memory limits; see [`StatementFlags::has_step_budget`].
#[derive(Default)]
pub(crate) struct WriteBudget {
    /// The handle through which another thread can stop the running statement, regardless of the remaining budget.
    pub(crate) interrupt: Interrupt,
    /// Set while a user statement is running.
    is_running: AtomicBool,
    /// Set if the running statement is subject to the step budget.
    has_step_limit: AtomicBool,
    ticks_left: AtomicU64,
    /// [`crate::SqlLimits::entry_time_max`] in microseconds.
    entry_us_max: AtomicU64,
    /// The step limit of the current write.
    steps: AtomicU64,
    is_out_of_steps: AtomicBool,
    /// Bytes that a statement may add to ordinary tables.
    bytes_max: AtomicU64,
    /// Bytes that the running statement may add. This is lower than `bytes_max` if the statement uses a virtual table.
    statement_bytes_max: AtomicU64,
    /// Bytes added by the running statement, if they are being counted.
    bytes: AtomicI64,
    is_over_byte_limit: AtomicBool,
    /// Minimum size of a value that counts toward `large_value_bytes_max`.
    large_value_bytes_min: AtomicUsize,
    /// Maximum total size of the large values that a statement keeps in memory.
    large_value_bytes_max: AtomicU64,
    is_over_memory_limit: AtomicBool,
}

impl WriteBudget {
    /// Sets the limit on the total size of the large values that a statement keeps in memory. `page_bytes`, the
    /// database's page size, determines which values count as large.
    pub(crate) fn set_large_value_limit(&self, page_bytes: u64, large_value_bytes_max: u64) {
        self.large_value_bytes_min
            .store((page_bytes * LARGE_VALUE_PAGES_MIN) as usize, Relaxed);
        self.large_value_bytes_max.store(large_value_bytes_max, Relaxed);
    }

    /// Sets how long an entry may run before the leader skips it. A write with a large step budget gets more time; see
    /// [`TIME_LIMIT_SAFETY_FACTOR`].
    pub(crate) fn set_time_limit(&self, time_max: Duration) {
        let us = u64::try_from(time_max.as_micros()).unwrap_or(u64::MAX);
        self.entry_us_max.store(us, Relaxed);
    }

    /// Sets the budget for a new write. The step limit is `steps`, rounded up to whole ticks. The byte limit is
    /// [`BYTES_PER_STEP`] times `steps`, or `bytes_min` if that is larger.
    pub(crate) fn begin_write(&self, steps: u64, bytes_min: u64) {
        self.set_ticks_left(steps.div_ceil(STEPS_PER_TICK as u64));
        self.steps.store(steps, Relaxed);
        self.bytes_max
            .store(steps.saturating_mul(BYTES_PER_STEP).max(bytes_min), Relaxed);
        self.is_out_of_steps.store(false, Relaxed);
    }

    pub(crate) fn ticks_left(&self) -> u64 {
        self.ticks_left.load(Relaxed)
    }

    pub(crate) fn set_ticks_left(&self, ticks: u64) {
        self.ticks_left.store(ticks, Relaxed);
    }

    /// Resets the per-statement counters and limits before a user statement runs.
    pub(super) fn begin_statement(&self, flags: StatementFlags) {
        self.is_out_of_steps.store(false, Relaxed);
        self.is_over_byte_limit.store(false, Relaxed);
        self.bytes.store(0, Relaxed);
        let cost = if flags.has(StatementFlags::VIRTUAL) {
            VIRTUAL_TABLE_BYTE_MULTIPLIER
        } else {
            1
        };
        self.statement_bytes_max
            .store(self.bytes_max.load(Relaxed) / cost, Relaxed);
        self.has_step_limit.store(flags.has_step_budget(), Relaxed);
        if !flags.has(StatementFlags::UNSPLITTABLE_DDL) {
            let us = (self.steps.load(Relaxed) / STEPS_PER_US).saturating_mul(TIME_LIMIT_SAFETY_FACTOR);
            self.interrupt.set_entry_us_max(us.max(self.entry_us_max.load(Relaxed)));
        }
        self.is_over_memory_limit.store(false, Relaxed);
        if flags.has_step_budget() {
            limits::begin_large_value_tracking(
                self.large_value_bytes_min.load(Relaxed),
                self.large_value_bytes_max.load(Relaxed),
            );
        }
        self.is_running.store(true, Relaxed);
    }

    /// Marks the end of the user statement.
    pub(super) fn end_statement(&self) {
        self.is_running.store(false, Relaxed);
        self.interrupt.set_entry_us_max(0);
        self.is_over_memory_limit
            .store(limits::end_large_value_tracking(), Relaxed);
    }

    /// Starts monitoring WAL writes as a cheap substitute for counting bytes. The statement is stopped once it has
    /// written half of its byte limit to the WAL.
    pub(crate) fn watch_wal(&self) {
        WAL_BYTES_LEFT.set(self.statement_bytes_max.load(Relaxed) / 2);
    }

    /// Stops monitoring the WAL. Returns whether the statement was stopped and must be retried with exact byte
    /// counting.
    pub(crate) fn stop_watching_wal(&self) -> bool {
        WAL_BYTES_LEFT.replace(u64::MAX) == 0
    }

    /// Charges `bytes` to the running statement, or refunds them if negative. Returns whether the statement must stop.
    pub(crate) fn charge_bytes(&self, bytes: i64) -> bool {
        let stored = self.bytes.fetch_add(bytes, Relaxed) + bytes;
        let is_over_byte_limit =
            u64::try_from(stored).is_ok_and(|stored| stored > self.statement_bytes_max.load(Relaxed));
        if is_over_byte_limit {
            self.is_over_byte_limit.store(true, Relaxed);
        }
        is_over_byte_limit
    }

    /// Returns an error message if the last statement exceeded its step, byte or large-value limit. `steps_max` is the
    /// limit that the client requested, or 0 for the default.
    pub(crate) fn exceeded_limit(&self, steps_max: u64) -> Option<&'static str> {
        if self.is_over_byte_limit.load(Relaxed) {
            return Some(BYTE_LIMIT_MESSAGE);
        }
        if self.is_over_memory_limit.load(Relaxed) {
            return Some(LARGE_VALUE_LIMIT_MESSAGE);
        }
        let message = match steps_max {
            0 => STEP_LIMIT_MESSAGE,
            _ => EXECUTE_TIMEOUT_MESSAGE,
        };
        self.is_out_of_steps().then_some(message)
    }

    /// Charges one tick to the running statement. Called by SQLite's progress handler. Returns whether the statement
    /// must stop.
    pub(crate) fn charge_tick(&self) -> bool {
        if !self.is_running.load(Relaxed) {
            return false;
        }
        if self.interrupt.poll() {
            return true;
        }
        if !self.has_step_limit.load(Relaxed) {
            return false;
        }
        match self.ticks_left().checked_sub(1) {
            Some(left) => self.set_ticks_left(left),
            None => self.is_out_of_steps.store(true, Relaxed),
        }
        self.is_out_of_steps()
    }

    /// Returns whether the last statement ran out of steps.
    pub(crate) fn is_out_of_steps(&self) -> bool {
        self.is_out_of_steps.load(Relaxed)
    }
}

thread_local! {
    /// Bytes that the running statement may still write to the WAL, or `u64::MAX` if the WAL is not being monitored.
    static WAL_BYTES_LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
}

/// Charges a WAL write of `bytes` bytes to the running statement. Returns false if earlier writes have already used up
/// the statement's WAL allowance. The statement must then be rolled back and retried with exact byte counting.
pub(crate) fn charge_wal_write(bytes: u64) -> bool {
    let left = WAL_BYTES_LEFT.get();
    WAL_BYTES_LEFT.set(left.saturating_sub(if left == u64::MAX { 0 } else { bytes }));
    left > 0
}
