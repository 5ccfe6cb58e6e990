//! Runs the operations that other nodes forward to this node.
//!
//! Invariant: this node checks the client's credentials against its own users file, even if the forwarding node has
//! already checked them.

use std::pin::pin;
use std::time::Duration;

use auth::Credentials;
use protocol::rows::RowEncoder;

use crate::caller::{Caller, OnRevocation};
use crate::error::{Error, FailureKind, RouteError};
use crate::message::{ForwardedRequest, OperationMessage, SqlRequest};
use crate::operation::{Operation, Response};
use crate::peers::Payload;
use crate::service::Service;
use crate::sql::{Execute, Query, Request};

/// Default timeout for a forwarded request that does not specify one.
const FORWARDED_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);

impl Service {
    /// Runs an operation that another node has forwarded on behalf of its client. Never forwards it again.
    pub async fn handle_forwarded(&self, forwarded: ForwardedRequest) -> Result<Payload, RouteError> {
        let Ok(_permit) = self.0.forwarded_permits.try_acquire() else {
            let other_leader = self.node().leader().filter(|leader| leader.id != self.node().peer().id);
            return Err(RouteError::NotLeader(other_leader));
        };
        let context = ForwardContext {
            service: self,
            credentials: forwarded.credentials,
            queued_for: match forwarded.operation {
                Some(OperationMessage::Execute(_) | OperationMessage::Resolve(_)) => {
                    forwarded.queued_ms.map(Duration::from_millis)
                }
                _ => None,
            },
            timeout: match forwarded.timeout_ms {
                0 => FORWARDED_TIMEOUT_DEFAULT,
                ms => Duration::from_millis(ms),
            },
        };
        let Some(message) = forwarded.operation else {
            let text = "unsupported operation; the request may have been forwarded by a node that runs a newer version";
            return Err(Error::new(FailureKind::Rejected, text).into());
        };
        // Box the less frequent operations, so that they do not enlarge the future of a write or a read.
        match message {
            OperationMessage::Execute(sql) => context.run(Execute(sql)).await,
            OperationMessage::Query(sql) => {
                let encoder = row_encoder(&sql);
                context.run(Query { sql, encoder }).await
            }
            OperationMessage::Request(sql) => {
                let encoder = row_encoder(&sql);
                context.run(Request { sql, encoder }).await
            }
            OperationMessage::Begin(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Transact(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::End(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Commit(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Resolve(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Backup(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::TakeBackup(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::LoadChunk(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Load(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::ChangeRole(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Remove(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::StepDown(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Verify(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Optimize(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::ChangeSettings(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::SetWriteMode(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::PauseStep(operation) => Box::pin(context.run(operation)).await,
            OperationMessage::Expedite(operation) => Box::pin(context.run(operation)).await,
        }
    }
}

/// The parts of a [`ForwardedRequest`] that are the same for every operation.
struct ForwardContext<'s> {
    service: &'s Service,
    credentials: Option<Credentials>,
    /// See [`ForwardedRequest::queued_ms`].
    queued_for: Option<Duration>,
    timeout: Duration,
}

impl ForwardContext<'_> {
    async fn run(self, mut operation: impl Operation) -> Result<Payload, RouteError> {
        let policy = operation.policy();
        let access = self.service.access();
        let (authorized, on_revocation) = match self.queued_for {
            Some(age) => {
                let authorizing = Box::pin(access.authorize_queued(self.credentials, policy.permission, age));
                (authorizing.await, OnRevocation::Continue)
            }
            None => {
                let authorizing = access.authorize(self.credentials, policy.permission, None);
                (authorizing.await, OnRevocation::End)
            }
        };
        let Ok(identity) = authorized else {
            // The forwarding node has already accepted these credentials.
            let text = format!(
                "remote {} not authorized; the nodes' users files may differ",
                policy.name
            );
            return Err(Error::new(FailureKind::Unauthorized, text).into());
        };
        let caller = Caller {
            identity,
            on_revocation,
            ..Caller::internal(self.timeout)
        };
        let watch = self.service.watch_permission(&caller, policy.permission);
        let mut response = policy
            .guard(watch, pin!(operation.run(self.service, &caller)))
            .await??;
        if let Some(body) = response.body_mut() {
            watch.guard_body(body);
        }
        if !policy.wants_timings {
            response.clear_timings();
        }
        Ok(response.into_payload())
    }
}

/// Returns a function that creates an encoder for sending the rows of `sql` to the forwarding node.
fn row_encoder(sql: &SqlRequest) -> impl Fn() -> RowEncoder + use<> {
    let is_timed = sql.timings;
    move || RowEncoder {
        is_timed,
        ..RowEncoder::default()
    }
}
