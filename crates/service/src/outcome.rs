//! Decides whether a write took effect (invariant D9).
//!
//! An error describes only the attempt that received it. For example, a follower forwards an INSERT and receives no
//! response. Its retry is rejected because the leader's disk is full. The retry had no effect, but the first attempt
//! may have been committed, or may still be waiting on a frozen node. `route::EarlierAttempts` remembers such
//! an attempt.
//!
//! Only the log can remove the doubt. [`Service::resolve_write`] appends an abort entry with the write's idempotency
//! key. Whichever entry uses the key first decides the [`Outcome`], and all later entries receive the same reply.
//!
//! ```text
//!  write ── abort     the abort returns the write's reply      Executed
//!  abort ── write     the write is skipped                     NoEffect
//! ```
//!
//! Invariant: after an attempt with an unknown outcome, a write is reported to have had no effect only if the log has
//! returned [`Outcome::NoEffect`].

use auth::Permission;
use protocol::entry::AbortTransaction;
use protocol::request::{IdempotencyKey, ReplyOutcome, WriteReply};
use store::node::transaction::CommitOutcome;

use crate::caller::Caller;
use crate::error::{Error, RouteError};
use crate::message::OperationMessage;
use crate::operation::{Operation, Policy, Resend};
use crate::service::Service;

#[cfg(test)]
mod tests;

/// What the log guarantees about all attempts of a write.
#[derive(Debug, PartialEq)]
pub(crate) enum Outcome {
    /// One attempt was executed, and no other attempt will be. The reply reports whether its statements succeeded.
    Executed(WriteReply),
    /// No attempt was executed, and none will be.
    NoEffect,
    /// The log cannot report the outcome, because the key or its reply has expired or belongs to a different request.
    /// Contains the reply that reports this.
    Undeterminable(WriteReply),
}

impl From<WriteReply> for Outcome {
    fn from(reply: WriteReply) -> Self {
        match reply.outcome() {
            ReplyOutcome::Complete | ReplyOutcome::Summarized => Self::Executed(reply),
            ReplyOutcome::Aborted => Self::NoEffect,
            ReplyOutcome::Evicted | ReplyOutcome::KeyExpired | ReplyOutcome::KeyReused => Self::Undeterminable(reply),
        }
    }
}

impl Operation for AbortTransaction {
    type Response = WriteReply;

    fn policy(&self) -> Policy {
        Policy::new("Execute", Permission::Execute, Resend::Always)
    }

    async fn run(&mut self, service: &Service, caller: &Caller) -> Result<WriteReply, RouteError> {
        Ok(service
            .require_leader()?
            .writer()
            .resolve_write_outcome(self.clone(), caller.timeout)
            .await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::Resolve(self.clone())
    }
}

impl Service {
    /// Determines the outcome of the write with `key` without running the write. Afterward, no attempt of the write can
    /// be executed.
    ///
    /// # Errors
    ///
    /// An error describes only the abort entry. The outcome of the write is then still unknown.
    pub(crate) async fn resolve_write(&self, caller: &Caller, key: IdempotencyKey) -> Result<Outcome, Error> {
        let served = self
            .run(&caller.for_cleanup(), &mut AbortTransaction { key: Some(key) })
            .await?;
        self.node().reader().wait_for_own_write(served.response.index).await;
        Ok(served.response.into())
    }

    /// Like [`Self::resolve_write`], for the COMMIT with `key`.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::TransactionAborted`] if the COMMIT failed, and [`FailureKind::Unknown`] if the log could
    /// not be reached.
    pub(crate) async fn resolve_commit(&self, caller: &Caller, key: IdempotencyKey) -> Result<CommitOutcome, Error> {
        match self.resolve_write(caller, key).await {
            Ok(Outcome::Executed(reply) | Outcome::Undeterminable(reply)) => Ok(CommitOutcome::from_reply(&reply)?),
            Ok(Outcome::NoEffect) => Ok(CommitOutcome::Aborted),
            Err(error) => Err(Error::unknown_commit(&error)),
        }
    }
}
