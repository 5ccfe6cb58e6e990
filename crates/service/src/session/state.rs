//! The state of a session, and the text form in which a client carries it between requests.
//!
//! The text is not signed, because it grants nothing that the client could not request directly.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message as _;
use protocol::request::{SessionContext, SessionCounters, WriteReply};
use sql_syntax::{Control, Setting, StatementKind};

use crate::error::{Error, FailureKind};
use crate::transaction::TransactionToken;

/// Maximum encoded size of the state after a SAVEPOINT. The state must fit in an HTTP header.
const ENCODED_BYTES_MAX: usize = 16 * 1024;

/// Maximum length of the text form, which bounds the memory that decoding uses.
const TEXT_BYTES_MAX: usize = 2 * ENCODED_BYTES_MAX;

/// Everything that a session remembers between requests.
///
/// The default state belongs to a session that ends with its request, such as a plain request to `/db/execute`. As in
/// rqlite, such a session shares the cluster's counters, and its PRAGMAs last only for the request.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct SessionState {
    /// The settings and counters, or `None` if the session ends with its request.
    #[prost(message, optional, tag = "1")]
    pub(super) context: Option<SessionContext>,
    #[prost(message, optional, tag = "2")]
    pub(super) transaction: Option<TransactionToken>,
    /// The names of the open savepoints, outermost first. Tracked only if SAVEPOINT started the transaction, because
    /// releasing the outermost savepoint then commits the transaction.
    #[prost(string, repeated, tag = "3")]
    pub(super) savepoints: Vec<String>,
    /// Whether the open transaction has not received the session's settings yet.
    #[prost(bool, tag = "4")]
    pub(super) has_unsent_settings: bool,
    /// The token of the transaction whose COMMIT failed, if that COMMIT was the previous statement.
    #[prost(message, optional, tag = "5")]
    pub(super) failed_commit: Option<TransactionToken>,
    /// Whether the client has been notified that the open transaction was aborted. The node that owns the transaction
    /// may still consider it open, e.g. if the transaction was aborted through the log because that node was
    /// unreachable.
    #[prost(bool, tag = "6")]
    pub(super) is_aborted: bool,
    /// The value of `PRAGMA db_timeout` in milliseconds; 0 selects the server's default.
    #[prost(uint64, tag = "7")]
    pub(super) db_timeout_ms: u64,
    /// The value of `PRAGMA busy_timeout` in milliseconds, if the session has set it.
    #[prost(uint32, optional, tag = "21")]
    pub(super) busy_timeout_ms: Option<u32>,
    /// Whether the open transaction has a TEMP table.
    #[prost(bool, tag = "20")]
    pub(super) has_temp_table: bool,
    /// The number of times that statements were sent to the open transaction.
    #[prost(uint64, tag = "15")]
    pub(super) statement_number: u64,
    /// Whether the client may consider a transaction open, although its BEGIN has failed or a statement such as
    /// `INSERT OR ROLLBACK` has ended it. Writes are then rejected until the next BEGIN, COMMIT or ROLLBACK.
    #[prost(bool, tag = "40")]
    pub has_unseen_rollback: bool,
}

impl SessionState {
    /// Returns the state of a new session that outlasts its first request. Its counters are zero, and it uses the
    /// cluster's settings.
    pub fn new_connection() -> Self {
        Self {
            context: Some(SessionContext::default()),
            ..Self::default()
        }
    }

    /// Returns the token of the open transaction, or `None` in autocommit mode.
    pub fn transaction(&self) -> Option<TransactionToken> {
        self.transaction
    }

    /// Replaces the token of the open transaction. `None` returns the session to autocommit mode.
    pub fn set_transaction(&mut self, token: Option<TransactionToken>) {
        self.transaction = token;
        if token.is_none() {
            self.savepoints.clear();
            self.has_unsent_settings = false;
            self.is_aborted = false;
            self.has_temp_table = false;
            self.statement_number = 0;
        }
    }

    /// Records that a request with the SQL strings `scripts` could not be passed to a [`Session`](super::Session) because
    /// of `cause`, and returns the error to report.
    ///
    /// The error is `cause` itself, unless the request would end a transaction. An earlier COMMIT may have committed that
    /// transaction, so the error is then [`FailureKind::Unknown`] (invariant D9).
    pub fn reject_request(&mut self, scripts: &[&str], cause: Error) -> Error {
        let is_resolving = self.failed_commit.is_some();
        let has_token = self.transaction.is_some() || is_resolving;
        for statement in scripts.iter().copied().flat_map(sql_syntax::split_statements) {
            let StatementKind::Control(control) = sql_syntax::classify(statement) else {
                continue;
            };
            let ends_transaction = match control {
                Control::Commit | Control::Rollback => has_token,
                Control::Release(name) => is_resolving || self.is_ended_by_release(&name),
                Control::RollbackTo(_) => is_resolving,
                Control::Begin(_) | Control::Savepoint(_) => false,
            };
            if ends_transaction {
                return Error::unknown_commit(&cause);
            }
        }
        // After a failed BEGIN, the transaction's statements must not be committed individually.
        if let ([only], None) = (scripts, self.transaction)
            && let StatementKind::Control(Control::Begin(_)) = sql_syntax::classify(only)
        {
            self.has_unseen_rollback = true;
        }
        cause
    }

    /// Counts a request to the open transaction, and returns its number. All attempts of a request get the same number.
    pub(super) fn next_statement_number(&mut self) -> u64 {
        self.statement_number = self.statement_number.saturating_add(1);
        self.statement_number
    }

    /// Returns whether running queries is certain to leave this state unchanged.
    pub fn is_unchanged_by_queries(&self) -> bool {
        self.transaction.is_none() && self.failed_commit.is_none()
    }

    /// Returns the session's value of `setting`, or `None` if the cluster's default applies.
    pub(super) fn get(&self, setting: Setting) -> Option<bool> {
        self.context?.setting(setting.bit())
    }

    /// Overrides `setting` for the rest of the session.
    pub fn set(&mut self, setting: Setting, is_on: bool) {
        if let Some(context) = &mut self.context {
            context.set(setting.bit(), is_on);
        }
    }

    /// Returns `last_insert_rowid()` and the other counters, or `None` if the session ends with its request.
    pub fn counters(&self) -> Option<SessionCounters> {
        self.context.map(|context| context.counters)
    }

    /// Takes over the counters from the last result of `reply`, if it has any.
    pub fn record_counters(&mut self, reply: &WriteReply) {
        let summarized = || reply.error.as_ref()?.summary.as_ref()?.counters;
        let counters = reply.outcomes.last().and_then(|last| last.counters).or_else(summarized);
        if let (Some(context), Some(counters)) = (&mut self.context, counters) {
            context.counters = counters;
        }
    }

    /// Returns whether the session has turned on `PRAGMA query_only`.
    pub fn is_query_only(&self) -> bool {
        self.get(Setting::QueryOnly) == Some(true)
    }

    /// Returns a PRAGMA statement for each setting that the session has overridden, to apply them to a dump. Omits
    /// `query_only`, which a dump may not contain.
    pub fn pragmas(&self) -> Vec<String> {
        Setting::ALL
            .into_iter()
            .filter(|setting| *setting != Setting::QueryOnly)
            .filter_map(|setting| self.pragma(setting))
            .collect()
    }

    /// Like [`Self::pragmas`], for a transaction. Omits `foreign_keys`, which is sent with BEGIN. Replaying a PRAGMA at
    /// COMMIT would make every node compile all of its cached statements again.
    pub(super) fn transaction_pragmas(&self) -> Vec<String> {
        let settings = Setting::ALL
            .into_iter()
            .filter(|setting| *setting != Setting::ForeignKeys);
        settings.filter_map(|setting| self.pragma(setting)).collect()
    }

    fn pragma(&self, setting: Setting) -> Option<String> {
        Some(format!("PRAGMA {}={};", setting.name(), self.get(setting)?))
    }

    /// Returns whether `RELEASE name` commits the transaction, because `name` resolves to the savepoint that started
    /// the transaction and not to a nested savepoint with the same name.
    pub(super) fn is_ended_by_release(&self, name: &str) -> bool {
        self.find_savepoint(name) == Some(0)
    }

    pub(super) fn can_add_savepoint(&self, name: &str) -> bool {
        self.encoded_len() + name.len() <= ENCODED_BYTES_MAX
    }

    /// Updates the savepoint stack after `control` has succeeded.
    pub(super) fn track_savepoint(&mut self, control: Control) {
        let kept = match control {
            Control::Savepoint(name) if self.transaction.is_some() => return self.savepoints.push(name),
            Control::Release(name) => self.find_savepoint(&name),
            Control::RollbackTo(name) => self.find_savepoint(&name).map(|index| index + 1),
            _ => None,
        };
        self.savepoints.truncate(kept.unwrap_or(usize::MAX));
    }

    fn find_savepoint(&self, name: &str) -> Option<usize> {
        self.savepoints.iter().rposition(|open| open.eq_ignore_ascii_case(name))
    }
}

impl fmt::Display for SessionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.encode_to_vec()))
    }
}

impl FromStr for SessionState {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let bytes = if text.len() <= TEXT_BYTES_MAX {
            URL_SAFE_NO_PAD.decode(text).ok()
        } else {
            None
        };
        let state = bytes.and_then(|bytes| Self::decode(bytes.as_slice()).ok());
        let state = state.filter(|state| state.context.is_some());
        state.ok_or_else(|| Error::new(FailureKind::Rejected, "invalid session state; start a new session"))
    }
}
