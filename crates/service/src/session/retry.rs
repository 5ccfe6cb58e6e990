//! The server's side of the retry contract, which `docs/internals/retries.md` describes for driver authors.
//!
//! A client that receives no response resends the same request with the same idempotency key, and marks it as a resend.
//! The earlier attempt may still be running, e.g. on a frozen node. The request's one log entry carries the key, so the
//! attempt that reaches the log first is the only one that takes effect.
//!
//! | [`PlannedEntries`] | What a resend does |
//! | --- | --- |
//! | `None` | It runs again, and appends nothing. |
//! | `Write`, `WholeRequest` | It runs again, and receives the stored reply if another attempt came first. |
//! | `Commit` | It runs its own transaction, which commits only if no other attempt came first. |
//! | `CommitOfOpenTransaction` | It repeats the COMMIT, whose key is derived from the token that all attempts share. |
//! | `Several` | It runs nothing, and reports an unknown outcome. |
//!
//! Invariants:
//!
//! * A resend that ends without appending its entry, e.g. because a statement failed, looks up the outcome. Its
//!   response therefore stays true when an earlier attempt resumes.
//! * A request never appends an entry that its plan does not contain.
//! * A temporary failure, such as a leader election, stops the request, so that the client can resend it.

use auth::Permission;
use protocol::error::{SQLITE_ABORT, SqlError};
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, ReplyOutcome, RequestKind};
use store::error::WriteOutcome;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::caller::{Caller, NonLeaderPolicy, Served, authorize};
use crate::error::{Error, FailureKind};
use crate::message::{ReadConsistency, SqlRequest};
use crate::outcome::Outcome;
use crate::read::ResultEncoder;
use crate::service::Service;
use crate::session::plan::PlannedEntries;
use crate::sql::SqlResponse;
use crate::transaction::{BeginAttempt, TransactionReply, TransactionToken};

const UNDETERMINABLE_MESSAGE: &str = "could not determine whether this request was applied: its idempotency key or stored response has expired, \
     or the key was already used for different statements; check whether the changes are in the database before you retry";
const SEVERAL_ENTRIES_MESSAGE: &str = "could not determine whether this request was applied: it can commit more than once, so it is not executed \
     when it is resent; check whether the changes are in the database, and send one write or one transaction per request";
const NOT_RESENT_MESSAGE: &str =
    "the statement had no effect and was not retried, because a node failed during each of two attempts to execute it";
const KEY_ABORTED_MESSAGE: &str =
    "the statement had no effect, because another attempt of this request has failed; retry with a new idempotency key";
const UNPLANNED_WRITE_MESSAGE: &str = "cannot write outside a transaction because the transaction of this request could not begin or was rolled \
     back; run the transaction again";

/// Specifies whether a request is being sent for the first time or is being resent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// No earlier attempt has had any effect, or ever will.
    First,
    /// An earlier attempt may have had an effect, and may still be running.
    Resend,
    /// Like [`Self::Resend`], but the request may be what crashed the nodes, so its statements are not executed.
    Resolve,
}

/// Why an attempt failed as a whole. The results of its statements must not be sent to the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttemptError {
    /// No attempt has had an effect, so the client can send the request again as a first attempt.
    NoEffect(Error),
    /// The cluster became unavailable, and an attempt may have taken effect. The client can resend the request.
    Unavailable(Error),
    /// Like [`Self::Unavailable`], but a node failed while it was handling this attempt.
    NodeFailed(Error),
    /// An attempt may have taken effect, and no resend can find out.
    Undeterminable(Error),
    /// Another attempt has committed the request's transaction. The front end must run the request again after
    /// [`KeyedRequest::skip_committed_transaction`].
    CommittedEarlier,
}

impl AttemptError {
    fn undeterminable(message: &str) -> Self {
        Self::Undeterminable(Error::new(FailureKind::Unknown, message))
    }

    /// Returns the error for an attempt that failed with `error` after the request may have taken effect.
    fn unknown(error: Error) -> Self {
        if error.is_leadership_lost {
            return Self::Unavailable(error);
        }
        if error.outcome() == WriteOutcome::Unknown {
            return Self::NodeFailed(error);
        }
        let text = format!("the request may or may not have taken effect: {error}");
        Self::Unavailable(Error::new(FailureKind::Unknown, text))
    }

    /// Returns the error to report to the client.
    pub fn into_error(self) -> Error {
        match self {
            Self::NoEffect(error)
            | Self::Unavailable(error)
            | Self::NodeFailed(error)
            | Self::Undeterminable(error) => error,
            Self::CommittedEarlier => Error::new(FailureKind::Unknown, UNDETERMINABLE_MESSAGE),
        }
    }
}

/// The progress of one attempt of a request that has an idempotency key.
#[derive(Clone, Debug)]
pub struct KeyedRequest {
    key: ClientKey,
    pub(super) attempt: Attempt,
    number: u32,
    plan: PlannedEntries,
    progress: Progress,
    pub(super) transaction: LatestTransaction,
}

/// How far an attempt has come.
///
/// ```text
///  LeaderUnconfirmed ─► KeyUnused ─┬─► KeyUsed ───────────┬─► Applied        any state ─► Stopped
///                                  └─► AppliedWithoutKey ─┘
///  SkippingTransaction ─► SkippedCommit
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
enum Progress {
    /// A resend has not used the leader yet; see [`KeyedRequest::prepare_statement`].
    LeaderUnconfirmed,
    /// The key is available, and the request is not known to have had an effect.
    KeyUnused,
    /// The key is no longer available for an entry, but the request is not known to have had an effect.
    KeyUsed,
    /// A COMMIT of this request is in the log, under the key of a transaction that an earlier request began.
    AppliedWithoutKey,
    /// A write or COMMIT of this request is in the log, and the key is no longer available.
    Applied,
    /// Transactions are skipped, because another attempt has committed.
    SkippingTransaction,
    /// Like [`Self::SkippingTransaction`], after the COMMIT was skipped.
    SkippedCommit,
    /// The remaining statements fail, and so does the attempt.
    Stopped(AttemptError),
}

impl Progress {
    fn is_key_available(&self) -> bool {
        matches!(
            self,
            Self::LeaderUnconfirmed | Self::KeyUnused | Self::AppliedWithoutKey | Self::SkippingTransaction
        )
    }

    fn has_effects(&self) -> bool {
        matches!(
            self,
            Self::AppliedWithoutKey | Self::Applied | Self::SkippingTransaction | Self::SkippedCommit
        )
    }

    fn use_key(&mut self) {
        match self {
            Self::LeaderUnconfirmed | Self::KeyUnused => *self = Self::KeyUsed,
            Self::AppliedWithoutKey => *self = Self::Applied,
            Self::SkippingTransaction => *self = Self::SkippedCommit,
            Self::KeyUsed | Self::Applied | Self::SkippedCommit | Self::Stopped(_) => {}
        }
    }

    fn record_effect(&mut self) {
        match self {
            Self::LeaderUnconfirmed | Self::KeyUnused => *self = Self::AppliedWithoutKey,
            Self::KeyUsed => *self = Self::Applied,
            Self::AppliedWithoutKey
            | Self::Applied
            | Self::SkippingTransaction
            | Self::SkippedCommit
            | Self::Stopped(_) => {}
        }
    }
}

/// The origin of the session's latest transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LatestTransaction {
    /// An earlier request began it, if there is one.
    Inherited,
    /// This attempt began it, so the client does not have its token.
    Begun,
    /// Its BEGIN has failed, or a statement has rolled it back.
    Lost,
}

impl KeyedRequest {
    /// Starts an attempt of the request whose idempotency key is `key`. `number` must be higher than in all earlier
    /// attempts. The request cannot write until [`Self::set_plan`] is called.
    pub fn new(key: ClientKey, attempt: Attempt, number: u32) -> Box<Self> {
        Box::new(Self {
            key,
            attempt,
            number: if attempt == Attempt::First { 0 } else { number.max(1) },
            plan: PlannedEntries::None,
            progress: match attempt {
                Attempt::Resend => Progress::LeaderUnconfirmed,
                Attempt::First | Attempt::Resolve => Progress::KeyUnused,
            },
            transaction: LatestTransaction::Inherited,
        })
    }

    /// Sets the entries that the request can append.
    pub fn set_plan(&mut self, plan: PlannedEntries) {
        self.plan = plan;
        if plan == PlannedEntries::Several && self.attempt != Attempt::First {
            self.stop(AttemptError::undeterminable(SEVERAL_ENTRIES_MESSAGE));
        }
    }

    /// Makes the request report that its transaction has committed, without executing the transaction's statements.
    pub fn skip_committed_transaction(&mut self) {
        self.progress = Progress::SkippingTransaction;
    }

    /// Returns whether transactions are skipped; see [`Self::skip_committed_transaction`].
    pub(super) fn is_committed_earlier(&self) -> bool {
        matches!(self.progress, Progress::SkippingTransaction | Progress::SkippedCommit)
    }

    pub(super) fn has_stopped(&self) -> bool {
        matches!(self.progress, Progress::Stopped(_))
    }

    /// Returns the value that lets a BEGIN of this attempt replace the transactions of earlier attempts.
    pub fn begin_attempt(&self) -> BeginAttempt {
        BeginAttempt {
            request_id: xxh3_64_with_seed(self.key.key.as_bytes(), self.key.body_hash),
            number: self.number,
        }
    }

    /// Prevents the remaining statements from running, and returns the error that they fail with.
    fn stop(&mut self, error: AttemptError) -> Error {
        if let Progress::Stopped(first) = &self.progress {
            return first.clone().into_error();
        }
        self.progress = Progress::Stopped(error.clone());
        error.into_error()
    }

    /// Stops the request, because its results could contradict the attempt that took effect.
    pub(super) fn stop_undeterminable(&mut self) -> Error {
        self.stop(AttemptError::undeterminable(UNDETERMINABLE_MESSAGE))
    }

    /// Stops the request after another attempt has turned out to have taken effect.
    fn stop_committed(&mut self) -> Error {
        match self.plan {
            PlannedEntries::Commit | PlannedEntries::CommitOfOpenTransaction if !self.is_committed_earlier() => {
                self.stop(AttemptError::CommittedEarlier)
            }
            _ => self.stop_undeterminable(),
        }
    }

    /// Stops the request if a statement's `error` does not apply to the other attempts, e.g. because it is temporary.
    pub(super) fn record_error(&mut self, error: &Error) {
        match (error.kind(), error.outcome()) {
            (FailureKind::TransactionCommitted, _) if self.plan != PlannedEntries::None => self.stop_committed(),
            (FailureKind::Conflict, _) => self.stop_undeterminable(),
            (FailureKind::DiskFull, _) | (_, WriteOutcome::Rejected) => return,
            // A resend would not be executed, so the result of each statement is more useful to the client.
            _ if self.plan == PlannedEntries::Several && self.progress.has_effects() => return,
            (_, WriteOutcome::NotAppended) if self.attempt == Attempt::First && !self.progress.has_effects() => {
                self.stop(AttemptError::NoEffect(error.clone()))
            }
            _ => self.stop(AttemptError::unknown(error.clone())),
        };
    }

    /// Fails if the request has stopped. Also confirms that the leader is alive before a resend first uses it. Clients
    /// stop executing a request after two node failures, and forwarding to the leader that has just failed would count
    /// its failure twice.
    pub(super) async fn prepare_statement(
        &mut self,
        service: &Service,
        caller: &Caller,
        may_use_leader: impl FnOnce() -> bool,
    ) -> Result<(), Error> {
        match &self.progress {
            Progress::Stopped(error) => return Err(error.clone().into_error()),
            Progress::LeaderUnconfirmed if may_use_leader() => self.progress = Progress::KeyUnused,
            _ => return Ok(()),
        }
        let read = SqlRequest {
            read: Some(ReadConsistency::linearizable()),
            ..SqlRequest::default()
        };
        let confirmed = service.confirm_local_read(caller, &read).await;
        confirmed.map_err(|error| self.stop(AttemptError::unknown(Error::new(FailureKind::Busy, error.to_string()))))
    }

    /// Fails if a SAVEPOINT that was planned inside a transaction would begin a new transaction, which RELEASE commits.
    pub(super) fn check_can_begin_savepoint(&self) -> Result<(), Error> {
        if self.transaction == LatestTransaction::Lost && self.plan != PlannedEntries::Several {
            Err(SqlError::with_code(SQLITE_ABORT, UNPLANNED_WRITE_MESSAGE).into())
        } else {
            Ok(())
        }
    }

    /// Returns the key for the request's next entry, or `None` if an earlier entry has used the key.
    fn next_key(&self, service: &Service) -> Option<ClientKey> {
        let mut key = self.progress.is_key_available().then(|| self.key.clone());
        if let Some(key) = key.as_mut()
            && self.plan == PlannedEntries::Several
        {
            // The later entries have no key. If the client resends the request without marking it, that attempt must
            // stop at its first entry.
            key.is_single_attempt = true;
            key.attempt_id = service.node().writer().generate_random_id();
        }
        key
    }

    /// Runs statements outside a transaction, like [`Service::run_statements`].
    pub(super) async fn run_statements<E: ResultEncoder>(
        &mut self,
        service: &Service,
        caller: &Caller,
        kind: RequestKind,
        mut sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<SqlResponse>, Error> {
        let may_write = match self.plan {
            _ if kind == RequestKind::Query => false,
            PlannedEntries::WholeRequest { may_write } => may_write,
            PlannedEntries::Write if self.progress.is_key_available() => true,
            PlannedEntries::Several => true,
            _ => return Err(SqlError::with_code(SQLITE_ABORT, UNPLANNED_WRITE_MESSAGE).into()),
        };
        if may_write {
            authorize(caller, Permission::Execute)?;
        }
        if kind != RequestKind::Query {
            sql.key = self.next_key(service).map(to_idempotency_key);
        }
        let mut served = match self.attempt {
            Attempt::Resolve => Err(Error::new(FailureKind::WriteDiscarded, NOT_RESENT_MESSAGE)),
            // The client cannot resend this request, so a follower must do that after a leader failure.
            _ if self.plan == PlannedEntries::Several
                && caller.non_leader_policy == NonLeaderPolicy::ForwardWithoutResend =>
            {
                let mut caller = caller.clone();
                caller.non_leader_policy = NonLeaderPolicy::Forward;
                Box::pin(service.run_statements(&caller, kind, sql, encoder)).await
            }
            Attempt::First | Attempt::Resend => service.run_statements(caller, kind, sql, encoder).await,
        };
        if may_write && self.attempt != Attempt::First && is_rejected_before_log(&served) {
            let outcome = self
                .resolve(service, caller, to_idempotency_key(self.key.clone()))
                .await?;
            let (Outcome::Executed(reply) | Outcome::Undeterminable(reply)) = outcome else {
                return served;
            };
            served = Ok(Served {
                response: SqlResponse::Reply(reply),
                served_by: None,
            });
        } else if is_rejected_before_log(&served) {
            return served;
        }
        served?.try_map(|response| self.record_response(response))
    }

    /// Records the response to statements that have run on a reader or reached the log.
    fn record_response(&mut self, response: SqlResponse) -> Result<SqlResponse, Error> {
        let SqlResponse::Reply(reply) = response else {
            return Ok(response);
        };
        self.progress.use_key();
        match Outcome::from(reply) {
            Outcome::Executed(reply) => {
                self.progress.record_effect();
                Ok(SqlResponse::Reply(reply))
            }
            Outcome::NoEffect => Err(Error::new(FailureKind::WriteDiscarded, KEY_ABORTED_MESSAGE)),
            Outcome::Undeterminable(reply) => {
                self.stop_undeterminable();
                Ok(SqlResponse::Reply(reply))
            }
        }
    }

    /// Commits the transaction of `token`, like [`Service::commit`]. `number` is the COMMIT's position among the
    /// statements of the transaction.
    pub(super) async fn commit(
        &mut self,
        service: &Service,
        caller: &Caller,
        token: TransactionToken,
        number: u64,
    ) -> Result<Served<TransactionReply>, Error> {
        let key = match self.transaction {
            LatestTransaction::Begun => self.next_key(service),
            LatestTransaction::Inherited | LatestTransaction::Lost => None,
        };
        let committed = service.commit_with_key(caller, token, key.as_ref(), number).await;
        match &committed {
            Ok(served) if served.response.has_only_read => {}
            Ok(_) => {
                self.progress.record_effect();
                if key.is_some() {
                    self.progress.use_key();
                }
            }
            // The client must not receive the token, because a COMMIT or ROLLBACK with only the token would look for
            // the outcome under another key.
            Err(error) if key.is_some() && error.outcome() == WriteOutcome::Unknown => {
                self.stop(AttemptError::unknown(error.clone()));
            }
            // The transaction is still open, so nothing was logged.
            Err(error) if matches!(error.kind(), FailureKind::Rejected | FailureKind::Unauthorized) => {}
            // The COMMIT may or may not have used the key. The request's later entries can go without a key only if the
            // key is in the log, where it stops an unmarked resend.
            Err(_) => {
                if let Some(key) = key
                    && self.plan == PlannedEntries::Several
                    && let Ok(Outcome::Undeterminable(_)) =
                        self.resolve(service, caller, token.commit_key(Some(&key))).await
                {
                    self.stop_undeterminable();
                }
            }
        }
        committed
    }

    /// Records a COMMIT that was skipped because another attempt has committed.
    pub(super) fn record_skipped_commit(&mut self) {
        self.progress.use_key();
    }

    /// Uses the log to determine the outcome of the entry with `key`. An error stops the request.
    async fn resolve(&mut self, service: &Service, caller: &Caller, key: IdempotencyKey) -> Result<Outcome, Error> {
        self.progress.use_key();
        let resolved = Box::pin(service.resolve_write(caller, key)).await;
        resolved.map_err(|error| self.stop(AttemptError::unknown(error)))
    }

    /// Ends the attempt. `transaction` is the transaction that is still open.
    pub(super) async fn finish(
        &mut self,
        service: &Service,
        caller: &Caller,
        transaction: Option<TransactionToken>,
    ) -> Result<(), AttemptError> {
        let has_skipped_entry =
            matches!(self.plan, PlannedEntries::Write | PlannedEntries::Commit) && self.progress.is_key_available();
        if self.is_committed_earlier() {
            if self.progress == Progress::SkippingTransaction || transaction.is_some() {
                self.stop_undeterminable();
            }
        } else if has_skipped_entry
            && self.attempt != Attempt::First
            && caller.identity.has_permission(Permission::Execute)
        {
            match self
                .resolve(service, caller, to_idempotency_key(self.key.clone()))
                .await
            {
                // Another attempt was rolled back as a whole, e.g. after a conflict.
                Ok(Outcome::Executed(reply)) if reply.outcome() == ReplyOutcome::Complete && reply.error.is_some() => {}
                Ok(Outcome::Executed(_)) => drop(self.stop_committed()),
                Ok(Outcome::Undeterminable(_)) => drop(self.stop_undeterminable()),
                // An error has already stopped the request.
                Ok(Outcome::NoEffect) | Err(_) => {}
            }
        }
        match &self.progress {
            Progress::Stopped(error) => Err(error.clone()),
            _ => Ok(()),
        }
    }
}

fn to_idempotency_key(key: ClientKey) -> IdempotencyKey {
    IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    }
}

/// Returns whether a write has failed without reaching the log, for a reason that does not stop its request.
fn is_rejected_before_log(served: &Result<Served<SqlResponse>, Error>) -> bool {
    match served {
        Ok(served) => matches!(&served.response, SqlResponse::Reply(reply) if reply.index == 0),
        Err(error) => error.outcome() == WriteOutcome::Rejected || error.kind() == FailureKind::DiskFull,
    }
}
