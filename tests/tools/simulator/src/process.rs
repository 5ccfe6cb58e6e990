//! Simulates process crashes, which can happen at any point, even during an fsync.
//!
//! A crash does not cancel the process's tasks. Instead, its disk and network operations fail and its responses are
//! discarded. Every simulated resource therefore checks [`SimProcess::is_alive`] first.
//!
//! For example, `crash_after(3, CrashKind::PowerLoss)` lets three more disk operations succeed and cuts the power
//! during the fourth.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use net::NodeSecrets;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::release::Release;
use crate::write_budget::DiskWriteBudget;

/// How a process terminates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// `kill -9` or a voluntary exit. All written data survives, synced or not.
    Kill,
    /// The machine loses power. Unsynced data is randomly dropped, torn or kept.
    PowerLoss,
    /// The machine is replaced by one with an empty disk.
    Wipe,
}

/// One incarnation of a node's process, from startup to crash.
pub struct SimProcess {
    /// The process's name in the trace, e.g. `n2.5` for the fifth process on machine `n2`.
    pub name: String,
    crash: watch::Sender<Option<CrashKind>>,
    scheduled_crash: Mutex<Option<(u64, CrashKind)>>,
    /// Whether a disk fault was injected. If so, the node may stop without failing the run.
    may_stop: AtomicBool,
    is_next_release: AtomicBool,
    /// Whether the process crashed during a disk operation.
    crashed_during_io: AtomicBool,
    write_budget: Arc<DiskWriteBudget>,
    secrets: NodeSecrets,
}

/// The outcome of a disk operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IoOutcome {
    /// The operation completes.
    Completed,
    /// The process crashes during the operation, which may or may not take effect.
    Interrupted,
    /// The process is already dead, so the operation has no effect.
    Dead,
}

impl SimProcess {
    /// Creates a running process.
    pub fn new(name: String, write_budget: Arc<DiskWriteBudget>) -> SimProcess {
        SimProcess {
            name,
            crash: watch::Sender::new(None),
            scheduled_crash: Mutex::new(None),
            may_stop: AtomicBool::new(false),
            is_next_release: AtomicBool::new(false),
            crashed_during_io: AtomicBool::new(false),
            write_budget,
            secrets: NodeSecrets::default(),
        }
    }

    /// Returns the process's cluster secrets, with which nodes authenticate to each other.
    pub fn secrets(&self) -> &NodeSecrets {
        &self.secrets
    }

    /// Returns whether the process is still running.
    pub fn is_alive(&self) -> bool {
        self.crash.borrow().is_none()
    }

    /// Crashes the process now. Later calls have no effect.
    pub fn crash_now(&self, crash: CrashKind) {
        self.crash.send_if_modified(|current| {
            let first = current.is_none();
            current.get_or_insert(crash);
            first
        });
    }

    /// Crashes the process during a disk operation, after `operations` more have completed.
    pub fn crash_after(&self, operations: u64, crash: CrashKind) {
        *self.scheduled_crash.lock() = Some((operations, crash));
    }

    /// Returns whether the process crashed during a disk operation.
    pub fn crashed_during_io(&self) -> bool {
        self.crashed_during_io.load(Ordering::Relaxed)
    }

    /// Resolves when the process has crashed.
    pub async fn crashed(&self) -> CrashKind {
        let mut crash = self.crash.subscribe();
        match crash.wait_for(Option::is_some).await {
            Ok(current) => current.unwrap_or(CrashKind::Kill),
            // This cannot happen, because the sender lives as long as `self`.
            Err(_) => CrashKind::Kill,
        }
    }

    /// Sets the software release that the process runs.
    pub fn set_release(&self, release: Release) {
        self.is_next_release.store(release == Release::Next, Ordering::Relaxed);
    }

    /// Returns the software release that the process runs.
    pub fn release(&self) -> Release {
        if self.is_next_release.load(Ordering::Relaxed) {
            Release::Next
        } else {
            Release::Current
        }
    }

    /// Records that a disk fault is being injected, so that the node may stop without failing the run.
    pub fn allow_stop(&self) {
        self.may_stop.store(true, Ordering::Relaxed);
    }

    /// Returns whether the node may stop without failing the run, because a disk fault was injected.
    pub fn may_stop(&self) -> bool {
        self.may_stop.load(Ordering::Relaxed)
    }

    /// Begins a disk operation that writes `bytes` bytes, and triggers a scheduled crash if one is due.
    pub fn begin_io(&self, bytes: u64) -> IoOutcome {
        if !self.is_alive() {
            return IoOutcome::Dead;
        }
        if !self.write_budget.spend(bytes) {
            self.crash_now(CrashKind::Kill);
            return IoOutcome::Dead;
        }
        let mut scheduled_crash = self.scheduled_crash.lock();
        match &mut *scheduled_crash {
            None => IoOutcome::Completed,
            Some((0, crash)) => {
                let crash = *crash;
                *scheduled_crash = None;
                drop(scheduled_crash);
                self.crashed_during_io.store(true, Ordering::Relaxed);
                self.crash_now(crash);
                IoOutcome::Interrupted
            }
            Some((left, _)) => {
                *left -= 1;
                IoOutcome::Completed
            }
        }
    }
}
