//! Runs each step of a pause on all members.
//!
//! Every voter must complete each step. A read replica must only drain, and is skipped if it is unreachable. At worst,
//! it later computes another result for a write, and resyncs.

use std::collections::BTreeSet;
use std::time::Duration;

use auth::Permission;
use futures_util::future::join_all;
use store::member::{ClusterMember, NodeId};
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use crate::caller::Caller;
use crate::error::{Error, FailureKind, RouteError};
use crate::message::OperationMessage;
use crate::message::write_pause::{PauseProgress, PauseStep, PauseStepRequest};
use crate::operation::{Operation, Policy, Resend, RunsOn};
use crate::service::Service;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A purge cannot report its progress, and flushes the whole WAL, so it may take this many progress timeouts.
const PURGE_TIMEOUT_FACTOR: u32 = 3;

impl Operation for PauseStepRequest {
    type Response = PauseProgress;

    fn policy(&self) -> Policy {
        Policy {
            runs_on: RunsOn::AnyNode,
            // No client can start this operation, and only cluster members can forward operations.
            ..Policy::new("pause", Permission::Public, Resend::Never)
        }
    }

    async fn run(&mut self, service: &Service, _: &Caller) -> Result<PauseProgress, RouteError> {
        let node = service.node();
        let write_pause = node.writer().write_pause();
        node.integrity().check_quarantine()?;
        let applied_index = node.applied().min(self.index);
        match self.step() {
            // Fail before any client is affected.
            PauseStep::CatchUp => node.snapshots().check_can_purge()?,
            PauseStep::Drain => {
                write_pause.extend_drain(None);
                service.queue().flush();
            }
            PauseStep::Purge if applied_index == self.index => node.snapshots().discard_through(self.index).await?,
            PauseStep::Apply | PauseStep::Purge => write_pause.extend_drain(Some(self.index)),
            PauseStep::Cancel => write_pause.cancel_drain(),
        }
        // A queued write counts as admitted until it is in the queue, so this order misses none.
        let transaction_count = write_pause.admitted_count() as u64;
        Ok(PauseProgress {
            applied_index,
            transaction_count,
            queued_count: service.queue().unfinished_count(),
            sqlite_version: node.writer().sqlite_version().to_owned(),
            blocked_index: node.monitor().blocked_entry().map(|blocked| blocked.index),
            is_copying: node.monitor().has_incoming_transfer(),
        })
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::PauseStep(*self)
    }
}

/// The leader's connections to the members, including itself.
pub(super) struct Members<'s> {
    service: &'s Service,
    progress_timeout: Duration,
    skipped_replicas: BTreeSet<NodeId>,
}

/// The response of one member.
pub(super) struct MemberResponse {
    member: ClusterMember,
    result: Result<PauseProgress, Error>,
}

/// Why a member has not completed a step.
#[derive(thiserror::Error, Debug)]
enum Obstacle {
    #[error("is unavailable ({0}), so check it with `quorlite doctor`")]
    Unavailable(Error),
    #[error("reports that {0}")]
    Rejected(Error),
    #[error("cannot apply entry {0} and is not copying the leader's database, so check it with `quorlite doctor`")]
    Blocked(u64),
    #[error("is {0} log entries behind, and makes no progress")]
    UnappliedEntries(u64),
    #[error("has {0} queued writes that are not being applied")]
    QueuedWrites(u64),
    #[error(
        "has {0} queued writes that it loses if it stops, and that are applied only while writes are on; run `quorlite \
         settings set writes=on` while all voters have the same version of SQLite, and then pause again"
    )]
    StrandedWrites(u64),
    #[error("has {0} open write transactions")]
    Transactions(u64),
}

impl MemberResponse {
    fn find_obstacle(&self, step: PauseStep, index: u64) -> Option<Obstacle> {
        let progress = match &self.result {
            Ok(progress) => progress,
            Err(_) if !self.member.voter => return None,
            Err(error) if error.kind() == FailureKind::Rejected => return Some(Obstacle::Rejected(error.clone())),
            Err(error) => return Some(Obstacle::Unavailable(error.clone())),
        };
        match step {
            // A voter that is blocked repeatedly catches up only after writes have stopped.
            PauseStep::CatchUp if progress.blocked_index.is_some() => None,
            _ if self.member.voter && progress.applied_index < index => {
                let unapplied = Obstacle::UnappliedEntries(index - progress.applied_index);
                Some(progress.blocked_index.map_or(unapplied, Obstacle::Blocked))
            }
            PauseStep::Drain if progress.queued_count > 0 => Some(Obstacle::QueuedWrites(progress.queued_count)),
            PauseStep::Apply if progress.queued_count > 0 => Some(Obstacle::StrandedWrites(progress.queued_count)),
            PauseStep::Drain if progress.transaction_count > 0 => {
                Some(Obstacle::Transactions(progress.transaction_count))
            }
            _ => None,
        }
    }

    /// Returns the index of the entry on which the member is blocked, if it is a voter.
    pub(super) fn find_blocked_entry(&self) -> Option<u64> {
        let progress = self.result.as_ref().ok().filter(|_| self.member.voter)?;
        progress.blocked_index
    }

    /// Returns whether the member is a voter that is receiving a database, because it has not applied `index`.
    fn is_copying_to_reach(&self, index: u64) -> bool {
        let is_copying = |progress: &PauseProgress| progress.is_copying && progress.applied_index < index;
        self.member.voter && self.result.as_ref().is_ok_and(is_copying)
    }

    /// Returns a number that falls as the member makes progress toward completing `step`.
    fn count_remaining_work(&self, step: PauseStep, index: u64) -> u64 {
        match &self.result {
            Ok(progress) if step == PauseStep::Drain => progress.queued_count + progress.transaction_count,
            Ok(progress) if self.member.voter => index.saturating_sub(progress.applied_index),
            Err(_) if self.member.voter => u64::MAX,
            Ok(_) | Err(_) => 0,
        }
    }
}

impl<'s> Members<'s> {
    pub fn new(service: &'s Service) -> Self {
        Self {
            service,
            progress_timeout: service.node().membership().progress_timeout(),
            skipped_replicas: BTreeSet::new(),
        }
    }

    /// Waits until every voter has applied the entries that this node has applied. If a voter is blocked, makes no
    /// progress or runs another version of SQLite, returns the cause.
    pub async fn check_voters(&mut self) -> Result<(), String> {
        let node = self.service.node();
        let own_version = node.writer().sqlite_version();
        for response in self.complete(PauseStep::CatchUp, node.applied()).await? {
            let member = &response.member;
            if let Some(index) = response.find_blocked_entry() {
                return Err(format!("node {} cannot apply entry {index}", member.peer.name));
            }
            if let Ok(progress) = &response.result
                && member.voter
                && progress.sqlite_version != own_version
            {
                return Err(format!(
                    "node {} runs SQLite {} instead of {own_version}, so finish the upgrade first",
                    member.peer.name, progress.sqlite_version
                ));
            }
        }
        Ok(())
    }

    /// Repeats `step` until all members have completed it, and returns their last responses. If they make no progress,
    /// returns the cause.
    pub async fn complete(&mut self, step: PauseStep, index: u64) -> Result<Vec<MemberResponse>, String> {
        info!(?step, index, "pausing writes");
        let mut least_work = u64::MAX;
        let mut progress_at = Instant::now();
        loop {
            let responses = self.send_to_all(step, index).await;
            let work = responses
                .iter()
                .map(|response| response.count_remaining_work(step, index));
            let work = work.fold(0, u64::saturating_add);
            if work < least_work || responses.iter().any(|response| response.is_copying_to_reach(index)) {
                least_work = least_work.min(work);
                progress_at = Instant::now();
            }
            let mut is_complete = true;
            for response in &responses {
                let name = &response.member.peer.name;
                match response.find_obstacle(step, index) {
                    None => {}
                    // An abandoned transaction must not use up the time for which the other clients retry.
                    Some(Obstacle::Transactions(count)) if progress_at.elapsed() >= self.progress_timeout / 2 => {
                        warn!(
                            node = name,
                            count, "pausing writes without waiting for the open transactions"
                        );
                    }
                    // A retry would be rejected too.
                    Some(obstacle @ Obstacle::Rejected(_)) => return Err(format!("node {name} {obstacle}")),
                    Some(obstacle) if progress_at.elapsed() >= self.progress_timeout => {
                        return Err(format!("node {name} {obstacle}"));
                    }
                    Some(_) => is_complete = false,
                }
            }
            if is_complete {
                return Ok(responses);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Keeps the members' drains from expiring.
    pub async fn keep_draining(&mut self) -> ! {
        loop {
            sleep(self.progress_timeout / 4).await;
            self.send_to_all(PauseStep::Drain, 0).await;
        }
    }

    /// Runs `step` once on each current member.
    pub async fn send_to_all(&mut self, step: PauseStep, index: u64) -> Vec<MemberResponse> {
        let request = PauseStepRequest {
            step: step.into(),
            index,
        };
        let mut members = self.service.node().membership().members();
        members.retain(|member| member.voter || !self.skipped_replicas.contains(&member.peer.id));
        let responses = join_all(members.into_iter().map(|member| self.send(member, request))).await;
        for MemberResponse { member, result } in &responses {
            if let Err(error) = result
                && !member.voter
            {
                warn!(node = member.peer.name, %error, "read replica does not take part in the pause");
                self.skipped_replicas.insert(member.peer.id);
            }
        }
        responses
    }

    async fn send(&self, member: ClusterMember, mut request: PauseStepRequest) -> MemberResponse {
        let caller = Caller::internal(match request.step() {
            PauseStep::Purge if member.voter => self.progress_timeout * PURGE_TIMEOUT_FACTOR,
            // One slow member must not let the drains of the others expire.
            _ => self.progress_timeout / 2,
        });
        let timeout_message = match request.step() {
            PauseStep::Purge => "it did not flush its database and purge its log in time",
            _ => "it did not respond in time",
        };
        let responding = async {
            if member.peer.id == self.service.node().peer().id {
                return Ok(request.run(self.service, &caller).await?);
            }
            match self.service.send_to_member(&caller, &mut request, &member.peer).await {
                Ok(served) => Ok(served?.response),
                Err(error) => Err(Error::new(FailureKind::Unknown, error.to_string())),
            }
        };
        let result = timeout(caller.timeout, responding).await;
        let result = result.unwrap_or_else(|_| Err(Error::new(FailureKind::Unknown, timeout_message)));
        MemberResponse { member, result }
    }
}
