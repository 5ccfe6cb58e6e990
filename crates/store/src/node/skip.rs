//! Decides whether an entry that holds up all others is skipped or tried again. [`crate::apply::skip`] carries out a skip.
//!
//! Invariant: only an operator can skip an entry that a client may have been told is done.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use command::entry::{Action, Command, Skip};
use command::request::WriteReply;
use net::BoxFuture;
use tokio::time::Instant;
use tracing::warn;

use crate::error::{Error, chain};
use crate::member::SkipCheck;
use crate::node::{Inner, Node};
use crate::raft::control;
use crate::raft::proposal::Proposal;

/// Maximum time until an overdue entry is skipped, and interval of the warnings while it is not.
const SKIP_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause before the skip of an overdue entry is tried again.
const SKIP_PAUSE: Duration = Duration::from_millis(500);

const APPLIED: &str = "has been applied already";
const MAY_ANSWER: &str = "may have acknowledged it before its last start, or be about to";

impl Node {
    /// Skips the committed entry at `index`, even while it is being applied (leader only): it has no effect, and its
    /// sender is told so. On return this node has skipped it.
    ///
    /// A node that has run the entry before it receives the skip goes into quarantine, and is re-seeded.
    ///
    /// # Errors
    ///
    /// [`Error::Unskippable`] when the entry neither waits nor runs here; [`Error::Doubtful`] when `check` finds that
    /// it may have taken effect; otherwise see [`Self::write`].
    pub fn skip(&self, index: u64, check: SkipCheck, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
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
                return Err(unskippable(APPLIED));
            }
            // Asks before the entry is interrupted, since it must begin anew after that.
            self.check_skip(index, check).await?;
            let held = self.inner.skips.hold(index).ok_or(unskippable(APPLIED))?;
            // Does not call `fix_settings`, which would wait behind the entry. An entry waits, so settings are fixed.
            let proposal = Proposal::new(Command::new(Some(Action::Skip(Skip { index }))));
            let permit = self.inner.budget.take_reserved()?;
            let enqueue = timeout.min(self.inner.config.apply_timeout);
            let raft_node = raft_node.clone();
            let proposed = held.until(async move { raft_node.propose(proposal, permit, enqueue).await });
            match tokio::time::timeout(timeout, proposed).await {
                Ok(Some(answer)) => answer.map(|answer| answer.0),
                Ok(None) => Err(Error::Stopped("the node is closing".to_owned())),
                Err(_) => Err(Error::Unconfirmed),
            }
        })
    }

    /// Checks that the entry at `index` has not taken effect on a voter, as far as `check` demands.
    ///
    /// # Errors
    ///
    /// [`Error::Doubtful`]
    async fn check_skip(&self, index: u64, check: SkipCheck) -> Result<(), Error> {
        if check == SkipCheck::Force {
            return Ok(());
        }
        let raft_node = &self.inner.raft_node;
        // A node that has acknowledged an entry has applied it, but may have lost that in a power cut.
        let term = self.inner.log.position_at(index).map_or(0, |position| position.term);
        let may_have_answered = |led_term: u64| check == SkipCheck::Unacknowledged && led_term >= term;
        let mut voters = Vec::new();
        for (name, report) in control::ask_all(raft_node, raft_node.other_voters()).await {
            match report {
                None => voters.push(format!("{name} does not answer")),
                Some(report) if report.applied >= index => voters.push(format!("{name} has applied it")),
                Some(report) if may_have_answered(report.led_term) => voters.push(format!("{name} {MAY_ANSWER}")),
                Some(_) => {}
            }
        }
        if may_have_answered(raft_node.progress.led_term.load(Ordering::Relaxed)) {
            voters.push(format!("{} {MAY_ANSWER}", self.inner.peer.name));
        }
        let changed_at = raft_node.with_metrics(|metrics| metrics.membership_config.log_id().map_or(0, |id| id.index));
        if check == SkipCheck::Unacknowledged && changed_at > index {
            voters.push("the members have changed since".to_owned());
        }
        match voters.is_empty() {
            true => Ok(()),
            false => Err(Error::Doubtful { index, voters }),
        }
    }

    /// Tries once more to apply the entry at `index`, which this node holds. Returns before it is applied: the entry
    /// may end the process again, and the next process then holds it.
    ///
    /// # Errors
    ///
    /// [`Error::NotHeld`]
    pub fn retry(&self, index: u64) -> Result<(), Error> {
        let wait = &self.inner.raft_node.progress.apply_wait;
        if wait.held() != Some(index) {
            return Err(Error::NotHeld { index });
        }
        self.inner.environment.guard.retry(index);
        wait.retry();
        Ok(())
    }
}

/// Skips the entry at `index`, which takes too long, or more memory than there is.
///
/// The budget of steps bounds no time: a step may work on a value of 64 MiB, or on a virtual table. So the leader decides by the
/// clock, and the log carries its decision to all nodes (D13). An entry that may have taken effect runs on undisturbed.
pub(crate) async fn skip_overdue(inner: Arc<Inner>, index: u64) {
    let (node, began) = (Node { inner }, Instant::now());
    while node.inner.skips.overdue() == Some(index) && node.leads() {
        let Err(error) = node.skip(index, SkipCheck::Unacknowledged, SKIP_TIMEOUT).await else {
            return warn!(
                index,
                "a write took too long, or more memory than there is: it was skipped"
            );
        };
        // Most reasons pass soon: a voter is slow to answer, or this leader is new.
        tokio::time::sleep(SKIP_PAUSE).await;
        if began.elapsed() >= SKIP_TIMEOUT {
            return warn!(
                index,
                error = chain(&error),
                "a write holds up all others, and was not skipped"
            );
        }
    }
}
