//! Admission control: delays writes while a slow entry is being applied, then admits fast writes first. A write is
//! expected to be fast if the last write with the same [`WriteFingerprint`] was fast.
//!
//! ```text
//!                             ┌─ its fingerprint was fast before ────────────┐
//!  write ──► slow entry ends ─┤                                              ├──► write lock ──► log
//!                             └─ any other ──► the fast writes complete ─────┘
//! ```
//!
//! Once a write is in the log, it runs even if its client has timed out, and no other write can overtake it. A client
//! that sends a series of slow writes could therefore block all other clients for minutes. With admission control, a
//! fast write waits only for the slow entries that are already in the log, usually just one. Slow writes that arrive at
//! the same time are still all admitted.

use std::time::Duration;

use command::request::WriteReply;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::error::Error;
use crate::node::Node;
use crate::node::write_lock::{LOCK_TIMEOUT_ERROR, WriteLockGuard};
use crate::raft::proposal::Proposal;
use crate::shape::{FingerprintSet, WriteFingerprint};

/// New writes are delayed once an entry has been running for this long. A write that takes less time counts as fast.
const SLOW_ENTRY_THRESHOLD: Duration = Duration::from_secs(1);

/// Orders the writes that are waiting for a slow entry.
#[derive(Default)]
pub(crate) struct Admission {
    /// The fingerprints of writes that were fast when they last ran.
    fast_fingerprints: FingerprintSet,
    /// Number of fast writes that waited for a slow entry and have not completed yet.
    priority_writes: watch::Sender<usize>,
}

/// Counts a write in [`Admission::priority_writes`] until the guard is dropped.
struct PriorityGuard<'a>(&'a watch::Sender<usize>);

impl<'a> PriorityGuard<'a> {
    fn new(admission: &'a Admission) -> Self {
        admission.priority_writes.send_modify(|count| *count += 1);
        Self(&admission.priority_writes)
    }
}

impl Drop for PriorityGuard<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|count| *count -= 1);
    }
}

impl Node {
    /// Proposes a write or COMMIT once it is admitted, and waits until it is applied. The proposal first waits for the
    /// write lock to be released, unless the caller holds the lock through `lock_guard`.
    pub(super) async fn propose_write(
        &self,
        mut proposal: Proposal,
        lock_guard: Option<&WriteLockGuard>,
        timeout: Duration,
    ) -> Result<WriteReply, Error> {
        let deadline = Instant::now() + timeout;
        self.inner.check_writable()?;
        let admission = &self.inner.admission;
        let fingerprint = proposal
            .command()
            .action
            .as_ref()
            .and_then(WriteFingerprint::from_action);
        let fast_fingerprint = fingerprint.filter(|fingerprint| admission.fast_fingerprints.contains(*fingerprint));
        let mut _priority = None;
        // The COMMIT of the transaction that holds the write lock also has priority. Fast writes wait for that lock, so
        // if the COMMIT waited for the fast writes, they would block each other.
        let has_priority = fast_fingerprint.is_some() || lock_guard.is_some_and(WriteLockGuard::is_held);
        if self.must_wait_for_admission(has_priority) {
            _priority = fast_fingerprint.map(|_| PriorityGuard::new(admission));
            // Box this future, like the permit future below, so that it does not increase the size of `propose_write`'s
            // own future. Most writes never wait here.
            Box::pin(self.wait_for_admission(has_priority, deadline)).await?;
            proposal = proposal.refresh_timestamp_if_stale(self.inner.environment.clock.now_us());
            // Forget the fingerprint, so that a write that has become slow loses its priority. The fingerprint is added
            // again below if the write is still fast.
            if let Some(fingerprint) = fast_fingerprint {
                admission.fast_fingerprints.remove(fingerprint);
            }
        }
        let write_lock = &self.inner.write_lock;
        let _permit = match write_lock.try_acquire_permit() {
            None if !lock_guard.is_some_and(WriteLockGuard::is_held) && self.is_active_leader() => {
                let permit = Box::pin(write_lock.acquire_permit(deadline)).await;
                Some(permit.ok_or(LOCK_TIMEOUT_ERROR)?)
            }
            permit => permit,
        };
        let started = Instant::now();
        let remaining = deadline.saturating_duration_since(started);
        let reply = self.propose_encoded(proposal, remaining).await?;
        if let Some(fingerprint) = fingerprint.filter(|_| started.elapsed() <= SLOW_ENTRY_THRESHOLD) {
            admission.fast_fingerprints.insert(fingerprint);
        }
        Ok(reply)
    }

    /// Returns whether a write must wait before it is proposed.
    fn must_wait_for_admission(&self, has_priority: bool) -> bool {
        let running = self.inner.skips.running_entry();
        running.is_some_and(|(_, time)| time > SLOW_ENTRY_THRESHOLD)
            || !has_priority && *self.inner.admission.priority_writes.borrow() > 0
    }

    /// Waits until a write may be proposed, or fails with [`Error::EnqueueTimeout`] at `deadline`.
    async fn wait_for_admission(&self, has_priority: bool, deadline: Instant) -> Result<(), Error> {
        let mut applied = self.inner.raft_node.progress.applied.subscribe();
        let mut priority_writes = self.inner.admission.priority_writes.subscribe();
        while self.must_wait_for_admission(has_priority) && self.is_active_leader() {
            self.inner.check_writable()?;
            if Instant::now() >= deadline {
                return Err(Error::EnqueueTimeout);
            }
            tokio::select! {
                biased;
                _ = applied.changed() => {}
                _ = priority_writes.changed(), if !has_priority => {}
                () = tokio::time::sleep_until(deadline.min(Instant::now() + SLOW_ENTRY_THRESHOLD)) => {}
            }
        }
        Ok(())
    }
}
