//! Decides whether to skip or retry a log entry that prevents later entries from being applied. [`crate::apply::skip`]
//! performs the skip.
//!
//! Invariant: only an operator can skip an entry that may have been acknowledged to a client.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::entry::{Command, CommandAction, SkipEntry};
use command::request::WriteReply;
use net::BoxFuture;
use tokio::time::Instant;
use tracing::warn;

use crate::error::{Error, error_chain};
use crate::member::SkipCheck;
use crate::node::{Inner, Node};
use crate::raft::control;
use crate::raft::proposal::Proposal;

/// Timeout for skipping an overdue entry, i.e. an entry that has exceeded the time or memory limit. This is also the
/// interval between warnings while attempts to skip the entry keep failing.
const SKIP_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay between attempts to skip an overdue entry.
const SKIP_RETRY_DELAY: Duration = Duration::from_millis(500);

const ALREADY_APPLIED_REASON: &str = "has already been applied";
const MAY_ACKNOWLEDGE_REASON: &str = "may have acknowledged the entry before restarting, or may still acknowledge it";

impl Node {
    /// Skips the committed entry at `index`, even if it is being applied (leader only). The entry has no effect, and
    /// its client receives an error. Returns once this node has skipped it.
    ///
    /// A node that has already applied the entry enters quarantine and resyncs.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Unskippable`] if the entry is neither waiting nor running on this node, and
    /// [`Error::UnsafeSkip`] if `check` finds that it may have taken effect. Otherwise see [`Self::write`].
    pub fn skip_entry(
        &self,
        index: u64,
        check: SkipCheck,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            let raft_node = &self.inner.raft_node;
            raft_node.ensure_elected()?;
            let committed =
                raft_node.with_metrics(|metrics| metrics.cluster_committed.as_ref().map_or(0, |id| id.index));
            let unskippable = |what| Error::Unskippable { index, what };
            if index > committed {
                return Err(unskippable("is not committed"));
            }
            if index <= self.applied() {
                return Err(unskippable(ALREADY_APPLIED_REASON));
            }
            // Check that the skip is safe before interrupting the entry, because an interrupted entry must restart from
            // the beginning if the skip is rejected.
            self.check_skip(index, check).await?;
            let block = self
                .inner
                .skips
                .block(index)
                .ok_or(unskippable(ALREADY_APPLIED_REASON))?;
            // Propose directly instead of through `Node::propose`, whose call to `initialize_settings` would wait
            // behind the stuck entry. That call is not needed here, since the settings precede every skippable entry.
            let proposal = Proposal::new(Command::new(Some(CommandAction::Skip(SkipEntry { index }))));
            let permit = self.inner.budget.try_acquire_reserved()?;
            let enqueue_timeout = timeout.min(self.inner.config.apply_timeout);
            let raft_node = raft_node.clone();
            let proposed =
                block.release_after(async move { raft_node.propose(proposal, permit, enqueue_timeout).await });
            match tokio::time::timeout(timeout, proposed).await {
                Ok(Some(response)) => response.map(|response| response.0),
                Ok(None) => Err(Error::Stopped("the node is shutting down".to_owned())),
                Err(_) => Err(Error::ApplyTimeout),
            }
        })
    }

    /// Checks, as strictly as `check` requires, that the entry at `index` has not taken effect on any voter.
    async fn check_skip(&self, index: u64, check: SkipCheck) -> Result<(), Error> {
        if check == SkipCheck::Force {
            return Ok(());
        }
        let raft_node = &self.inner.raft_node;
        // A former leader applies an entry before acknowledging it to the client, but may have lost that applied state
        // in a power failure. The former leader's applied index alone therefore does not prove that the entry was never
        // acknowledged.
        let term = self.inner.log.position_at(index).map_or(0, |position| position.term);
        let may_have_acknowledged =
            |last_leader_term: u64| check == SkipCheck::Unacknowledged && last_leader_term >= term;
        let mut voters = Vec::new();
        for (name, report) in control::fetch_health_reports(raft_node, raft_node.other_voters()).await {
            match report {
                None => voters.push(format!("{name} is unreachable")),
                Some(report) if report.applied >= index => voters.push(format!("{name} has applied it")),
                Some(report) if may_have_acknowledged(report.last_leader_term) => {
                    voters.push(format!("{name} {MAY_ACKNOWLEDGE_REASON}"))
                }
                Some(_) => {}
            }
        }
        if may_have_acknowledged(raft_node.progress.last_leader_term.load(Ordering::Relaxed)) {
            voters.push(format!("{} {MAY_ACKNOWLEDGE_REASON}", self.inner.peer.name));
        }
        let changed_at = raft_node.with_metrics(|metrics| metrics.membership_config.log_id().map_or(0, |id| id.index));
        if check == SkipCheck::Unacknowledged && changed_at > index {
            voters.push("the membership has changed since the entry was appended".to_owned());
        }
        match voters.is_empty() {
            true => Ok(()),
            false => Err(Error::UnsafeSkip { index, voters }),
        }
    }

    /// Retries the entry at `index`, which is blocked because it crashed the process. Does not wait for the result. If
    /// the entry crashes the process again, the entry is blocked again after the restart.
    ///
    /// # Errors
    ///
    /// Returns [`Error::EntryNotBlocked`] if this node is not blocked on that entry.
    pub fn retry_blocked_entry(&self, index: u64) -> Result<(), Error> {
        let wait = &self.inner.raft_node.progress.apply_wait;
        if wait.blocked_index() != Some(index) {
            return Err(Error::EntryNotBlocked { index });
        }
        self.inner.environment.crash_guard.allow_retry(index);
        wait.retry();
        Ok(())
    }
}

/// Skips the entry at `index`, which has exceeded the time limit or the available memory.
///
/// The limit on SQLite execution steps does not bound execution time, because one step can process a 64 MiB value or
/// call a virtual table. The leader therefore decides by elapsed time and replicates its decision through the log
/// (invariant D13). An entry that may have taken effect on any voter is left running.
pub(crate) async fn skip_overdue_entry(inner: Arc<Inner>, index: u64) {
    let (node, started) = (Node { inner }, Instant::now());
    while node.inner.skips.overdue_entry() == Some(index) && node.is_active_leader() {
        let Err(error) = node.skip_entry(index, SkipCheck::Unacknowledged, SKIP_TIMEOUT).await else {
            return warn!(index, "skipped a write that exceeded the time or memory limit");
        };
        // Most failures are transient, e.g. a voter is slow to respond or this leader was just elected.
        tokio::time::sleep(SKIP_RETRY_DELAY).await;
        if started.elapsed() >= SKIP_TIMEOUT {
            return warn!(
                index,
                error = error_chain(&error),
                "could not skip a write that is blocking all other writes"
            );
        }
    }
}
