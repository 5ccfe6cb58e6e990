//! Pauses and resumes all writes, e.g. for an upgrade of SQLite. See docs/internals/writes.md#pausing-writes.
//!
//! Two releases of SQLite can compute different results for one write, so it is not enough to propose no new writes. No
//! node may apply an earlier write after its upgrade either, whether from its own log or from another node's:
//!
//! ```text
//!  members catch up ─► archive ─► members drain ─► commit the setting ─► members apply it ─► archive ─► members purge
//! ```
//!
//! The first two steps find most failures before any client is affected. After a later failure, the leader resumes
//! writes, unless they had already been paused.
//!
//! A voter that is blocked on an entry skips those two steps. It may have to copy the leader's database again and again
//! until writes have stopped, so the pause waits for its last copy after the setting has been committed.
//!
//! An operator also pauses writes in order to undo an accident, so an undo or a table restore may run during a pause.
//! It needs all voters to have the same SQLite, and [repeats the pause](Service::repeat_pause) afterward.

mod members;
#[cfg(test)]
mod tests;

use std::time::Duration;

use auth::Permission;
use common::responses::cluster::WriteMode;
use protocol::entry::SettingsChange;
use protocol::request::ReadLevel;
use store::Node;
use store::member::Leadership;
use store::node::{LeaderTerm, ReadRequest};
use tracing::{info, warn};

use self::members::Members;
use crate::caller::{Caller, Served};
use crate::error::{Error, FailureKind, RouteError};
use crate::message::OperationMessage;
use crate::message::write_pause::{PauseStep, WriteModeRequest};
use crate::operation::{Operation, Policy, Resend};
use crate::service::Service;

impl Service {
    /// Pauses or resumes all writes, and returns the log index of the change. A pause takes as long as it makes progress,
    /// and continues if its future is dropped.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Conflict`] if a pause has failed and has left the setting as it was, and
    /// [`FailureKind::Unknown`] if writes may have been paused.
    pub async fn set_write_mode(&self, caller: &Caller, mode: WriteMode) -> Result<Served<u64>, Error> {
        let request = WriteModeRequest {
            pauses: mode == WriteMode::Paused,
            only_repeats: false,
        };
        let served = self.authorize_and_run(caller, request).await?;
        // This node rejects queued writes until it has applied the change, which has succeeded in either case.
        let timeout = self.node().membership().election_timeout();
        self.node().wait_applied(served.response, timeout).await.ok();
        Ok(served)
    }

    /// Archives and purges the log again if writes are paused, after an undo or a table restore. Otherwise a node could
    /// apply that entry with another version of SQLite. Never pauses writes that are on.
    ///
    /// # Errors
    ///
    /// Returns the cause of a failed step.
    pub async fn repeat_pause(&self, caller: &Caller) -> Result<(), Error> {
        if !self.node().writer().write_pause().is_paused() {
            return Ok(());
        }
        let request = WriteModeRequest {
            pauses: true,
            only_repeats: true,
        };
        self.authorize_and_run(&caller.for_cleanup(), request).await.map(drop)
    }

    /// Checks that every voter would apply an undo or a table restore during a pause with the leader's SQLite.
    pub(crate) async fn check_can_write_during_pause(&self) -> Result<(), Error> {
        Members::new(self).check_voters().await.map_err(|cause| {
            let text = format!(
                "while writes are paused, all voters must be up to date and run the same version of SQLite, but {cause}"
            );
            Error::new(FailureKind::Conflict, text)
        })
    }
}

impl Operation for WriteModeRequest {
    type Response = u64;

    fn policy(&self) -> Policy {
        Policy::new("change settings", Permission::Load, Resend::Always)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<u64, RouteError> {
        let node = service.require_leader()?;
        if self.pauses {
            let pausing = tokio::spawn(pause_writes(service.clone(), *self, caller.timeout));
            let join_error = |_| Error::new(FailureKind::Unknown, "the pause ended unexpectedly");
            return pausing.await.map_err(join_error)?;
        }
        service.0.resume_requested.notify_waiters();
        let _lock = service.0.write_mode_lock.lock().await;
        Ok(commit_setting(node, WriteMode::On, caller.timeout).await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::SetWriteMode(*self)
    }

    fn execution_time_max(&self, _: &Node) -> Duration {
        Duration::MAX
    }

    fn audit_description(&self) -> Option<String> {
        let value = if self.pauses { "paused" } else { "on" };
        (!self.only_repeats).then(|| format!("change settings: writes={value}"))
    }
}

async fn commit_setting(node: &Node, mode: WriteMode, timeout: Duration) -> Result<u64, store::Error> {
    let change = SettingsChange {
        pauses_writes: Some(mode == WriteMode::Paused),
        ..SettingsChange::default()
    };
    let index = node.writer().change_settings(change, timeout).await?.index;
    info!(?mode, index, "changed the cluster setting for writes");
    Ok(index)
}

/// Runs a pause on the leader. `timeout` limits each wait for a quorum.
async fn pause_writes(service: Service, request: WriteModeRequest, timeout: Duration) -> Result<u64, RouteError> {
    let node = service.node();
    let resume_requested = service.0.resume_requested.notified();
    let _lock = service.0.write_mode_lock.lock().await;
    node.reader()
        .confirm_read(ReadRequest::new(ReadLevel::Weak, timeout))
        .await?;
    let term = node
        .leader_term(Leadership::Active)
        .ok_or(RouteError::NotLeader(None))?;
    let mut pause = Pause {
        node,
        members: Members::new(&service),
        timeout,
        setting: if node.writer().write_pause().is_paused() {
            Setting::PausedEarlier
        } else {
            Setting::On
        },
    };
    if request.only_repeats && pause.setting == Setting::On {
        return Ok(node.applied());
    }
    let result = tokio::select! {
        biased;
        () = resume_requested => {
            if request.only_repeats {
                return Ok(node.applied());
            }
            Err("another request has resumed them".to_owned())
        }
        result = term.run(pause.run()) => result.unwrap_or_else(|_| Err("the leader has changed".to_owned())),
    };
    let cause = match result {
        Ok(index) => return Ok(index),
        Err(cause) if request.only_repeats => return Err(Error::new(FailureKind::Conflict, cause).into()),
        Err(cause) => cause,
    };
    let (kind, state) = match pause.roll_back(term).await {
        Setting::On => (FailureKind::Conflict, "writes are still on"),
        Setting::PausedEarlier => (FailureKind::Conflict, "writes were already paused before this request"),
        Setting::Proposed => (
            FailureKind::Unknown,
            "writes may be paused, so repeat the command, or run `quorlite settings set writes=on`",
        ),
    };
    warn!(cause, state, "could not pause writes");
    Err(Error::new(kind, format!("could not pause writes: {cause}; {state}")).into())
}

/// One attempt to pause writes.
struct Pause<'s> {
    node: &'s Node,
    members: Members<'s>,
    timeout: Duration,
    setting: Setting,
}

/// What a [`Pause`] knows about the cluster setting.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Setting {
    On,
    /// This attempt has proposed the pause.
    Proposed,
    PausedEarlier,
}

impl Pause<'_> {
    /// Returns the index of the pause, or the cause of a failure.
    async fn run(&mut self) -> Result<u64, String> {
        let applied = self.node.applied();
        let responses = self.members.complete(PauseStep::CatchUp, applied).await?;
        let index = if self.setting == Setting::On {
            if responses.iter().all(|response| response.find_blocked_entry().is_none()) {
                self.flush_archive(applied).await?;
            }
            self.drain_and_commit().await?
        } else {
            // The earlier attempt may not have finished. A new entry shows that writes are still paused.
            let committed = commit_setting(self.node, WriteMode::Paused, self.timeout).await;
            let index = committed.map_err(|error| error.to_string())?;
            // An election may have ended that attempt's drain, and let a lagging member accept queued writes.
            self.members.complete(PauseStep::Apply, index).await?;
            index
        };
        self.flush_archive(index).await?;
        self.members.complete(PauseStep::Purge, index).await?;
        Ok(index)
    }

    async fn drain_and_commit(&mut self) -> Result<u64, String> {
        self.members.complete(PauseStep::Drain, 0).await?;
        self.setting = Setting::Proposed;
        // The entry may have to wait for a long write.
        let index = tokio::select! {
            biased;
            committed = commit_setting(self.node, WriteMode::Paused, self.timeout) => {
                committed.map_err(|error| error.to_string())?
            }
            never = self.members.keep_draining() => never,
        };
        self.members.complete(PauseStep::Apply, index).await?;
        Ok(index)
    }

    async fn flush_archive(&self, index: u64) -> Result<(), String> {
        let flushed = self.node.archive().flush_through(index).await;
        flushed.map_err(|error| format!("could not upload the log to the archive: {error}"))
    }

    /// Tries to restore the previous setting, and returns the resulting state. After its `term`, a leader must change
    /// nothing, because its successor may have completed another pause.
    async fn roll_back(mut self, term: LeaderTerm<'_>) -> Setting {
        if term.has_ended() {
            return self.setting;
        }
        if self.setting == Setting::Proposed && commit_setting(self.node, WriteMode::On, self.timeout).await.is_ok() {
            self.setting = Setting::On;
        }
        if self.setting == Setting::On {
            self.members.send_to_all(PauseStep::Cancel, 0).await;
        }
        self.setting
    }
}
