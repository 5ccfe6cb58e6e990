//! Ends a request once its credentials no longer permit it.
//!
//! A request is authorized when it arrives, but its client can make it last for hours, e.g. with a slow upload or with
//! thousands of statements. Removing a stolen token from the users file must end such a request too. Each step of a
//! request therefore uses a [`PermissionWatch`]:
//!
//! | Step | Method | After a revocation |
//! | --- | --- | --- |
//! | any operation, before it starts | `check` | It does not start. |
//! | an upload, a read, a statement in a transaction | `guard` | Its future is dropped, which cancels it. |
//! | a streamed result | `guard_body` | The body is truncated, even if the client is not reading it. |
//! | a write | `SqlExecutor::run_write` | It is canceled, unless it has been proposed. |
//! | an idle transaction | `open_transactions` | It is aborted. |
//!
//! The HTTP server then closes the request's connection; see `http_api::logins`.
//!
//! Invariant: a write is never dropped, so its response reports its real outcome (invariant D9).

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use auth::{AccessControl, CallerIdentity, Permission};
use futures_util::{FutureExt, Stream, StreamExt, stream};
use net::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::body::{BodyChunk, BodyStream, ResponseBody, TruncatedBody};
use crate::caller::{Caller, OnRevocation};
use crate::error::{Error, FailureKind};

/// How often a waiting request is authorized again. Reloading the users file can take another second.
pub(crate) const REAUTHORIZE_INTERVAL: Duration = Duration::from_secs(1);

const REVOKED_MESSAGE: &str = "permission denied: the credentials of this request were revoked or restricted";

/// Watches whether a caller still has a permission, without any new restriction.
#[derive(Clone, Copy)]
pub struct PermissionWatch<'c> {
    access: &'c Arc<AccessControl>,
    caller: &'c Caller,
    permission: Permission,
}

impl<'c> PermissionWatch<'c> {
    /// Watches `caller`, who had `permission` at [`Caller::started_at`].
    pub fn new(access: &'c Arc<AccessControl>, caller: &'c Caller, permission: Permission) -> Self {
        Self {
            access,
            caller,
            permission,
        }
    }

    /// Returns whether a revocation can end the request.
    pub(crate) fn is_active(self) -> bool {
        self.access.is_enabled() && self.caller.on_revocation == OnRevocation::End
    }

    /// Authorizes the caller again, unless its request has just arrived.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Unauthorized`] after a revocation.
    pub fn check(self) -> impl Future<Output = Result<(), Error>> + Send + 'c {
        let is_due = self.is_active() && self.access.is_outdated(self.caller.started_at);
        let mut checking = is_due.then(|| reauthorize(self.access, &self.caller.identity, self.permission).boxed());
        poll_fn(move |context| match &mut checking {
            Some(checking) => checking.poll_unpin(context),
            None => Poll::Ready(Ok(())),
        })
    }

    /// Polls `work` until it completes or the permission is revoked. Work that never waits needs no timer.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Unauthorized`] after a revocation.
    pub fn guard<F: Future + Unpin>(self, mut work: F) -> impl Future<Output = Result<F::Output, Error>> + use<'c, F> {
        let mut revocation: Option<BoxFuture<'c, Error>> = None;
        poll_fn(move |context| {
            if let Poll::Ready(output) = work.poll_unpin(context) {
                return Poll::Ready(Ok(output));
            }
            if !self.is_active() {
                return Poll::Pending;
            }
            let wait = || wait_for_revocation(self.access, &self.caller.identity, self.permission).boxed();
            revocation.get_or_insert_with(wait).poll_unpin(context).map(Err)
        })
    }

    /// Makes a streamed `body` end with an error if the permission is revoked.
    pub fn guard_body(self, body: &mut ResponseBody) {
        let ResponseBody::Stream(chunks) = body else { return };
        if !self.is_active() {
            return;
        }
        let shared = Arc::new(Mutex::new(std::mem::replace(chunks, stream::empty().boxed())));
        let (alive, revoked) = oneshot::channel();
        let access = Arc::clone(self.access);
        let identity = self.caller.identity.clone();
        let permission = self.permission;
        let source = Arc::downgrade(&shared);
        // A body is polled only while its client reads, so a task must cancel the read of a stalled client.
        tokio::spawn(async move {
            let mut alive: oneshot::Sender<()> = alive;
            tokio::select! {
                () = alive.closed() => {}
                error = wait_for_revocation(&access, &identity, permission) => {
                    if let Some(source) = source.upgrade() {
                        *source.lock() = stream::iter([Err(TruncatedBody(error.to_string()))]).boxed();
                    }
                }
            }
        });
        *chunks = Box::pin(GuardedBody {
            chunks: shared,
            watcher: Some(revoked),
        });
    }
}

/// A body whose chunks a task replaces with an error after a revocation.
struct GuardedBody {
    chunks: Arc<Mutex<BodyStream>>,
    /// Completes when the task has ended. Dropping the receiver ends the task.
    watcher: Option<oneshot::Receiver<()>>,
}

impl Stream for GuardedBody {
    type Item = BodyChunk;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<BodyChunk>> {
        // Polling the receiver makes the end of the task wake this body.
        self.watcher.take_if(|watcher| watcher.poll_unpin(context).is_ready());
        self.chunks.lock().poll_next_unpin(context)
    }
}

/// Fails unless the credentials of `identity` still grant `permission` without any new restriction.
pub(crate) async fn reauthorize(
    access: &AccessControl,
    identity: &CallerIdentity,
    permission: Permission,
) -> Result<(), Error> {
    match access.reauthorize(identity, permission).await {
        Ok(current) if current.covers(identity, permission) => Ok(()),
        Ok(_) | Err(_) => Err(Error::new(FailureKind::Unauthorized, REVOKED_MESSAGE)),
    }
}

async fn wait_for_revocation(access: &AccessControl, identity: &CallerIdentity, permission: Permission) -> Error {
    loop {
        tokio::time::sleep(REAUTHORIZE_INTERVAL).await;
        if let Err(error) = reauthorize(access, identity, permission).await {
            return error;
        }
    }
}
