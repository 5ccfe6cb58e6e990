//! Applies each write of a resent request only once, even if the request contains several independent writes.
//!
//! A libSQL pipeline is a small program: its writes commit separately, and a condition can skip a write depending on an
//! earlier result. After a failover, `quorlite proxy` resends the whole pipeline with the same idempotency key, and the
//! earlier attempt may still be running, e.g. on a node that was frozen. All attempts therefore agree on one sequence
//! of writes through the log. The n-th write uses the key `KEY #n`, which is stored with the write's position in the
//! request.
//!
//! ```text
//!             KEY #0          KEY #1             KEY #2
//!  attempt 1  INSERT: runs    (node freezes)                  … wakes up, and receives the stored replies
//!  attempt 2  stored reply    UPDATE: runs       end marker
//! ```
//!
//! * A read on whose success a later write depends is logged like a write, so that all attempts take the same branch.
//! * Attempts can still take different branches, e.g. if a write times out in only one of them. An attempt that finds a
//!   key stored with another position stops, and the outcome of the request is unknown.
//! * A resent request ends by storing the next key as an end marker, so that an earlier attempt cannot later apply a
//!   write that the client saw skipped.
//! * Each attempt that runs BEGIN gets its own transaction, and claims the right to commit it by storing its token under
//!   the next key. A later attempt skips its own copy if that transaction has committed. Otherwise it rolls that
//!   transaction back and claims the following key, unless the earlier attempt has already continued without committing.
//! * The results inside a transaction are not stored, so a later attempt assumes that every statement of a committed
//!   transaction succeeded. An attempt in which one failed stores a marker before COMMIT, which stops later attempts.
//! * The owner of a transaction that an earlier request began detects a repeated statement by its
//!   [number](crate::transaction::TransactionStatements::number), and aborts the transaction.
//! * A temporary failure, such as a leader election, stops the request, so that no later statement depends on it.

use std::mem;

use auth::Permission;
use protocol::entry::AbortTransaction;
use protocol::error::SQLITE_ERROR;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, ReadLevel, RequestKind, StatementResult, WriteReply};
use protocol::rows::RowEncoder;
use store::error::WriteOutcome;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::read::ResultEncoder;
use crate::sql::{into_reply, is_aborted};
use crate::transaction::TransactionToken;
use crate::{
    Caller, Error, FailureKind, KEY_EXPIRED, KEY_REUSED, Operation, OperationResponse, ReadConsistency, Served,
    Service, SqlRequest, authorize,
};

/// The statement position that is stored with the end marker, which prevents earlier attempts of a request from
/// applying further writes.
const END_POSITION: u64 = u64::MAX;

const DIVERGED_MESSAGE: &str = "could not determine whether this request was applied: its idempotency key or stored response has expired, \
     or the key was already used for different statements; check whether the changes are in the database before you retry";
const NOT_RESENT_MESSAGE: &str =
    "the statement had no effect and was not retried, because a node failed during each of two attempts to execute it";

/// Specifies whether a request is being sent for the first time or is being resent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// No earlier attempt has had any effect, or ever will.
    First,
    /// An earlier attempt may have had an effect, and may still be running.
    Resend,
    /// Like [`Self::Resend`], but the request may be what crashed the nodes, so only stored replies are returned.
    Resolve,
}

/// Whether an attempt may commit the transaction that it has open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Claim {
    /// The transaction may commit, once any pending claim has been stored.
    Granted,
    /// An earlier attempt has committed the transaction, so its statements are skipped.
    Committed,
    /// An earlier attempt has continued without committing the transaction, so COMMIT must fail.
    Denied,
}

/// The progress of one attempt of a request that has an idempotency key.
#[derive(Debug)]
pub struct KeyedRequest {
    key: ClientKey,
    pub(super) attempt: Attempt,
    /// Identifies the next statement within the request, in the same way in every attempt.
    pub(super) position: u64,
    /// The number of derived idempotency keys (`KEY #0`, `KEY #1`, …) that this attempt has used.
    keys_used: u64,
    /// Whether a later write depends on the success of the next statement.
    pub(super) is_precondition: bool,
    /// Whether the leader must still be confirmed; see [`Self::confirm_leader`].
    must_confirm_leader: bool,
    /// The position and token of the last BEGIN, if this attempt has not stored the token yet.
    pub(super) pending_claim: Option<(u64, TransactionToken)>,
    pub(super) claim: Claim,
    /// Whether a statement of the open transaction has failed in this attempt.
    pub(super) has_failed_statement: bool,
    /// Whether a write or COMMIT of this request may have been applied.
    pub(super) has_effects: bool,
    /// The error that stopped the request.
    pub(super) stopped_by: Option<Error>,
}

impl KeyedRequest {
    /// Starts an attempt of the request whose idempotency key is `key`.
    pub fn new(key: ClientKey, attempt: Attempt) -> Box<Self> {
        Box::new(Self {
            must_confirm_leader: attempt == Attempt::Resend && key.is_from_proxy,
            key,
            attempt,
            position: 0,
            keys_used: 0,
            is_precondition: false,
            pending_claim: None,
            claim: Claim::Granted,
            has_failed_statement: false,
            has_effects: false,
            stopped_by: None,
        })
    }

    /// Stops the request, and returns `error`.
    pub(super) fn stop(&mut self, error: Error) -> Error {
        self.stopped_by.get_or_insert_with(|| error.clone());
        error
    }

    /// Prevents this attempt's remaining statements from running if `error` is temporary, e.g. a leader change. A resend
    /// might not get the error, and the two attempts would then run different statements.
    pub(super) fn stop_if_temporary(&mut self, error: &Error) {
        if error.outcome() != WriteOutcome::Rejected && error.kind() != FailureKind::DiskFull {
            self.stop(error.clone());
        }
    }

    /// Stops the request because this attempt has diverged from another attempt, e.g. by running different statements.
    pub(super) fn stop_diverged(&mut self) -> Error {
        self.stop(Error::new(FailureKind::Conflict, DIVERGED_MESSAGE))
    }

    /// Confirms that the leader is alive before the proxy's resent request first uses it. The proxy stops executing a
    /// request after two node failures, and forwarding to the leader that has just failed would count its failure twice.
    pub(super) async fn confirm_leader(&mut self, service: &Service, caller: &Caller) -> Result<(), Error> {
        if !mem::take(&mut self.must_confirm_leader) {
            return Ok(());
        }
        let read = SqlRequest {
            read: Some(ReadConsistency {
                level: ReadLevel::Linearizable.into(),
                ..ReadConsistency::default()
            }),
            ..SqlRequest::default()
        };
        let confirmed = service.confirm_local_read(caller, &read).await;
        confirmed.map_err(|error| self.stop(Error::new(FailureKind::Busy, error.to_string())))
    }

    /// Returns the next derived idempotency key, `KEY #n`. It contains a space, so it differs from every key that a
    /// client can send.
    fn next_key(&self, position: u64) -> IdempotencyKey {
        let key = ClientKey {
            key: format!("{} #{}", self.key.key, self.keys_used),
            body_hash: xxh3_64_with_seed(&position.to_le_bytes(), self.key.body_hash),
            ..self.key
        };
        IdempotencyKey {
            origin: Some(KeyOrigin::Client(key)),
        }
    }

    /// Runs statements outside a transaction, like [`Service::run_statements`].
    pub(super) async fn run_statements<E: ResultEncoder>(
        &mut self,
        service: &Service,
        caller: &Caller,
        kind: RequestKind,
        sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        // Only readers have the `dbstat` table.
        let is_logged_read = kind == RequestKind::Query
            && self.is_precondition
            && caller.identity.has_permission(Permission::Request)
            && !sql
                .statements
                .iter()
                .any(|each| sql_syntax::contains_word(&each.sql, "DBSTAT"));
        if is_logged_read {
            let logged = SqlRequest {
                must_log: true,
                ..sql.clone()
            };
            let served = self
                .run_once(service, caller, RequestKind::Request, logged, &encoder)
                .await?;
            // Any code other than the generic one may come from a restriction that applies only to writes, e.g. on
            // `PRAGMA integrity_check` or on the size of the results. A reader then runs the statements.
            let is_restricted =
                |result: &StatementResult| result.error().is_some_and(|error| error.primary_code() != SQLITE_ERROR);
            if !matches!(&served.response, OperationResponse::Reply(reply) if reply.outcomes.iter().any(is_restricted))
            {
                return Ok(served);
            }
        }
        self.run_once(service, caller, kind, sql, encoder).await
    }

    /// Runs statements under the next key, unless they are queries.
    async fn run_once<E: ResultEncoder>(
        &mut self,
        service: &Service,
        caller: &Caller,
        kind: RequestKind,
        mut sql: SqlRequest,
        encoder: impl Fn() -> E,
    ) -> Result<Served<OperationResponse>, Error> {
        if kind != RequestKind::Query {
            // Resolving a write appends a log entry. `Service::run_statements` checks the permission in all other cases.
            if self.attempt == Attempt::Resolve {
                authorize(caller, Permission::Execute)?;
            }
            self.claim_transaction(service, caller).await?;
        }
        sql.key = (kind != RequestKind::Query).then(|| self.next_key(self.position));
        let served = if self.attempt == Attempt::Resolve {
            let not_resent = || Error::new(FailureKind::WriteDiscarded, NOT_RESENT_MESSAGE);
            let Some(reply) = service.resolve_write(caller, sql.key.ok_or_else(not_resent)?).await? else {
                self.keys_used += 1;
                return Err(not_resent());
            };
            Served {
                response: OperationResponse::Reply(reply),
                served_by: None,
            }
        } else {
            service.run_statements(caller, kind, sql, encoder).await?
        };
        match &served.response {
            OperationResponse::Reply(reply)
                if is_key_unusable(reply) || is_aborted(reply) || reply.is_outcome_lost() =>
            {
                self.stop_diverged();
            }
            // Count the key as used only if the write reached the log. Otherwise, e.g. after a timeout, the next write
            // uses the same key.
            OperationResponse::Reply(reply) if reply.index > 0 => {
                self.keys_used += 1;
                self.has_effects = true;
            }
            _ => {}
        }
        Ok(served)
    }

    /// Stores the pending claim, if there is one, and updates [`Self::claim`]. Returns the token of another attempt's
    /// transaction if that transaction has already committed. Any error stops the request.
    pub(super) async fn claim_transaction(
        &mut self,
        service: &Service,
        caller: &Caller,
    ) -> Result<Option<TransactionToken>, Error> {
        let Some((position, token)) = self.pending_claim.take() else {
            return Ok(None);
        };
        let first_key = self.keys_used;
        loop {
            let stored = self.store_marker(service, caller, position, token.to_string()).await?;
            let claimant = match stored.map(|note| note.parse::<TransactionToken>()) {
                Some(Ok(claimant)) if claimant == token => return Ok(None),
                // A first attempt that finds another attempt's token has been abandoned by its client.
                Some(Ok(claimant)) if self.attempt != Attempt::First => claimant,
                None if self.keys_used > first_key => {
                    self.claim = Claim::Denied;
                    return Ok(None);
                }
                Some(_) | None => return Err(self.stop_diverged()),
            };
            match service.rollback(caller, claimant).await {
                Ok(_) => {}
                Err(error) if error.kind() == FailureKind::TransactionAborted => {}
                Err(error) if error.kind() == FailureKind::TransactionCommitted => {
                    (self.claim, self.has_effects) = (Claim::Committed, true);
                    return Ok(Some(claimant));
                }
                Err(error) => return Err(self.stop(error)),
            }
        }
    }

    /// Stores what later attempts must find once the open transaction has committed. Any error stops the request.
    pub(super) async fn prepare_commit(&mut self, service: &Service, caller: &Caller) -> Result<(), Error> {
        // Only a first attempt can still be unclaimed here, and it never adopts another attempt's transaction.
        self.claim_transaction(service, caller).await?;
        if mem::take(&mut self.has_failed_statement) && caller.identity.has_permission(Permission::Execute) {
            let stored = self.store_marker(service, caller, self.position, String::new()).await?;
            stored.ok_or_else(|| self.stop_diverged())?;
        }
        self.has_effects = true;
        Ok(())
    }

    /// Ends the attempt. See [`super::Session::finish_keyed_request`].
    pub(super) async fn finish(&mut self, service: &Service, caller: &Caller) -> Result<(), Error> {
        let may_write = caller.identity.has_permission(Permission::Execute);
        if self.stopped_by.is_none() && self.attempt != Attempt::First && may_write {
            // An error is recorded in `stopped_by`.
            if let Ok(None) = self.store_marker(service, caller, END_POSITION, String::new()).await {
                self.stop_diverged();
            }
        }
        match self.stopped_by.take() {
            Some(error) if self.has_effects && error.outcome() == WriteOutcome::NotAppended => Err(Error::new(
                FailureKind::Failed,
                format!("the request was only partly applied: {error}"),
            )),
            Some(error) => Err(error),
            None => Ok(()),
        }
    }

    /// Stores `note` under the next key without changing any data. Returns the note that the key is stored with, which
    /// differs if another attempt came first, or `None` if that attempt used the key for another position. Any error
    /// stops the request.
    async fn store_marker(
        &mut self,
        service: &Service,
        caller: &Caller,
        position: u64,
        note: String,
    ) -> Result<Option<String>, Error> {
        let key = Some(self.next_key(position));
        let mut forwarded = Operation::Resolve(AbortTransaction { key, note }).into();
        let served = service.run(caller, &mut forwarded, RowEncoder::default).await;
        let reply = served.and_then(|served| into_reply(served.response));
        match reply.map_err(|error| self.stop(error))? {
            reply if is_aborted(&reply) => {
                self.keys_used += 1;
                Ok(reply.error.map(|failure| failure.message))
            }
            reply if reply.error.as_ref().is_some_and(|failure| failure.code == KEY_REUSED) => Ok(None),
            _ => Err(self.stop_diverged()),
        }
    }
}

/// Returns whether the write was skipped because its key has expired or belongs to a different write.
fn is_key_unusable(reply: &WriteReply) -> bool {
    let code = reply.error.as_ref().map(|failure| failure.code.as_str());
    matches!(code, Some(KEY_EXPIRED | KEY_REUSED))
}
