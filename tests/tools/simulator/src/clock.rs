//! Simulated clocks and randomness: virtual time with per-machine skew and drift, and a seeded RNG per process.

use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use store::environment::{Clock, Random};

use crate::rng::SeededRng;
use crate::trace::Trace;

/// The wall-clock time at which every run starts, 2026-01-01T00:00:00Z, in microseconds since the Unix epoch.
const RUN_START_TIME_US: i64 = 1_767_225_600_000_000;

/// A machine's wall clock, with skew, drift and jumps. It also provides the simulated fsync and apply latencies.
pub struct MachineClock {
    trace: Trace,
    error_us: AtomicI64,
    /// Clock drift in parts per million.
    drift_ppm: AtomicI64,
    /// No fsync completes before this time, in virtual microseconds since the start of the run.
    stalled_until_us: AtomicU64,
    /// No committed entry is applied before this time, in the same unit.
    applies_from_us: AtomicU64,
    sync_slowdown: AtomicU32,
    sync_time: Duration,
    apply_time: Duration,
}

impl MachineClock {
    /// Creates a clock that is `error_us` microseconds ahead of the true time. `sync_time` is added to each fsync of
    /// the log, and `apply_time` is the machine's simulated apply latency.
    pub fn new(trace: Trace, error_us: i64, sync_time: Duration, apply_time: Duration) -> MachineClock {
        MachineClock {
            trace,
            error_us: AtomicI64::new(error_us),
            drift_ppm: AtomicI64::new(0),
            stalled_until_us: AtomicU64::new(0),
            applies_from_us: AtomicU64::new(0),
            sync_slowdown: AtomicU32::new(1),
            sync_time,
            apply_time,
        }
    }

    /// Multiplies the latency of later fsyncs by `slowdown`.
    pub fn set_sync_slowdown(&self, slowdown: u32) {
        self.sync_slowdown.store(slowdown, Ordering::Relaxed);
    }

    /// Sets the drift in parts per million. The offset from the true time that earlier drift has caused is kept.
    pub fn set_drift(&self, drift_ppm: i64) {
        let error = self.current_error_us();
        let elapsed = self.elapsed_us();
        self.drift_ppm.store(drift_ppm, Ordering::Relaxed);
        self.error_us
            .store(error - drift_error_us(elapsed, drift_ppm), Ordering::Relaxed);
    }

    /// Prevents any fsync from completing for the duration of `pause`.
    pub fn stall_syncs(&self, pause: Duration) {
        let pause = u64::try_from(pause.as_micros()).unwrap_or(u64::MAX);
        let until = self.trace.now_us().saturating_add(pause);
        self.stalled_until_us.fetch_max(until, Ordering::Relaxed);
    }

    /// Delays the application of committed entries for the duration of `lag`, as a slow statement does.
    pub fn delay_apply(&self, lag: Duration) {
        let lag = u64::try_from(lag.as_micros()).unwrap_or(u64::MAX);
        self.applies_from_us
            .fetch_max(self.trace.now_us().saturating_add(lag), Ordering::Relaxed);
    }

    fn elapsed_us(&self) -> i64 {
        i64::try_from(self.trace.now_us()).unwrap_or(i64::MAX)
    }

    fn current_error_us(&self) -> i64 {
        self.error_us.load(Ordering::Relaxed)
            + drift_error_us(self.elapsed_us(), self.drift_ppm.load(Ordering::Relaxed))
    }

    /// Makes the clock jump, so that it is `error_us` microseconds ahead of the true time, not counting drift.
    pub fn jump(&self, error_us: i64) {
        self.error_us.store(error_us, Ordering::Relaxed);
    }
}

impl Clock for MachineClock {
    fn now_us(&self) -> i64 {
        RUN_START_TIME_US + self.elapsed_us() + self.current_error_us()
    }

    fn simulated_flush_delay(&self, random: u64) -> Duration {
        let stall_us = self
            .stalled_until_us
            .load(Ordering::Relaxed)
            .saturating_sub(self.trace.now_us());
        let flush = Duration::from_micros(100 + random % 2_000) * self.sync_slowdown.load(Ordering::Relaxed);
        Duration::from_micros(stall_us) + self.sync_time + flush
    }

    fn simulated_apply_delay(&self) -> Duration {
        self.apply_time
    }

    fn simulated_apply_lag(&self) -> Duration {
        let applies_from_us = self.applies_from_us.load(Ordering::Relaxed);
        Duration::from_micros(applies_from_us.saturating_sub(self.trace.now_us()))
    }

    fn simulates_slow_request(&self, random: u64) -> bool {
        random.is_multiple_of(16)
    }
}

/// Returns the number of microseconds that a clock with a drift of `drift_ppm` parts per million gains in `elapsed`
/// microseconds.
fn drift_error_us(elapsed: i64, drift_ppm: i64) -> i64 {
    elapsed / 1000 * drift_ppm / 1000
}

/// A process's source of random numbers.
pub struct ProcessRandom(Mutex<SeededRng>);

impl ProcessRandom {
    /// Wraps a seeded RNG.
    pub fn new(rng: SeededRng) -> ProcessRandom {
        ProcessRandom(Mutex::new(rng))
    }
}

impl Random for ProcessRandom {
    fn next(&self) -> u64 {
        self.0.lock().next_u64()
    }
}
