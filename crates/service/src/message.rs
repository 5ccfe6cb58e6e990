//! The arguments of each operation, in the form in which a node forwards them to another node.
//!
//! Protobuf fields may be added but are never renumbered (invariant D11).

mod consistency;
pub(crate) mod transaction;
pub mod write_pause;

use std::mem;
use std::time::Duration;

use auth::Credentials;
use protocol::entry::{self, AbortTransaction, LoadChunk, LoadFormat, SettingsChange, UndoRecord};
use protocol::history::RestoreRecord;
use protocol::request::{IdempotencyKey, RequestKind, SessionContext, Statement, WriteRequest};
use sql_syntax::StatementKind;
use store::Node;
use store::node::load::LoadRequest;

pub use self::consistency::ReadConsistency;
use self::transaction::{BeginTransaction, EndTransaction, TransactionStatements};
use self::write_pause::{PauseStepRequest, WriteModeRequest};
use crate::read::run_cpu_bound;

/// An operation as it is forwarded to the leader.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ForwardedRequest {
    /// The operation to run; `None` if this release does not recognize it.
    #[prost(
        oneof = "OperationMessage",
        tags = "1, 2, 3, 4, 5, 8, 10, 11, 13, 15, 16, 17, 18, 19, 30, 40, 41, 50, 51, 60, 70"
    )]
    pub operation: Option<OperationMessage>,
    /// The time that remains of the client's timeout, in milliseconds. Set by the forwarding node.
    #[prost(uint64, tag = "7")]
    pub timeout_ms: u64,
    /// The client's credentials, which the leader checks against its own users file. Set by the forwarding node.
    #[prost(message, optional, tag = "14")]
    pub credentials: Option<Credentials>,
    /// For a batch of queued writes, how long ago the forwarding node acknowledged its first write, in milliseconds.
    #[prost(uint64, optional, tag = "42")]
    pub queued_ms: Option<u64>,
}

impl ForwardedRequest {
    /// Returns whether the operation is addressed to the leader, instead of e.g. to the node that owns a transaction.
    pub fn is_for_leader(&self) -> bool {
        !matches!(
            self.operation,
            Some(OperationMessage::Transact(_) | OperationMessage::End(_) | OperationMessage::PauseStep(_))
        )
    }

    /// Returns the size that counts toward memory limits: the encoded length plus [`Statement::overhead_bytes`].
    pub fn size(&self) -> usize {
        let overhead_bytes: usize = match &self.operation {
            Some(
                OperationMessage::Execute(SqlRequest { statements, .. })
                | OperationMessage::Query(SqlRequest { statements, .. })
                | OperationMessage::Request(SqlRequest { statements, .. })
                | OperationMessage::Transact(TransactionStatements { statements, .. }),
            ) => statements.iter().map(Statement::overhead_bytes).sum(),
            Some(OperationMessage::Commit(commit)) => {
                let statements = commit.statements.iter().flat_map(|stamped| &stamped.statement);
                statements.map(Statement::overhead_bytes).sum()
            }
            _ => 0,
        };
        prost::Message::encoded_len(self) + overhead_bytes
    }
}

/// The arguments of an operation, tagged with its type.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum OperationMessage {
    /// Runs writes.
    #[prost(message, tag = "1")]
    Execute(SqlRequest),
    /// Runs reads, on any node if the consistency level allows it.
    #[prost(message, tag = "2")]
    Query(SqlRequest),
    /// Runs a mix of reads and writes.
    #[prost(message, tag = "3")]
    Request(SqlRequest),
    /// Removes a node from the cluster.
    #[prost(message, tag = "4")]
    Remove(RemoveNodeRequest),
    /// Promotes or demotes a member.
    #[prost(message, tag = "60")]
    ChangeRole(ChangeRoleRequest),
    /// Transfers leadership.
    #[prost(message, tag = "5")]
    StepDown(StepDownRequest),
    /// Takes a backup.
    #[prost(message, tag = "8")]
    Backup(BackupRequest),
    /// Stores one chunk of the data uploaded to `/db/load`.
    #[prost(message, tag = "10")]
    LoadChunk(LoadChunk),
    /// Finishes a load: imports the stored chunks into the database, or discards them.
    #[prost(message, tag = "11")]
    Load(FinishLoadRequest),
    /// Runs a consistency check: every node hashes its database at the same log index.
    #[prost(message, tag = "13")]
    Verify(VerifyRequest),
    /// Changes cluster settings.
    #[prost(message, tag = "15")]
    ChangeSettings(SettingsChange),
    /// Begins an interactive transaction.
    #[prost(message, tag = "16")]
    Begin(BeginTransaction),
    /// Runs statements in an interactive transaction, on the node that owns the transaction.
    #[prost(message, tag = "17")]
    Transact(TransactionStatements),
    /// Commits or rolls back an interactive transaction, on the node that owns the transaction.
    #[prost(message, tag = "18")]
    End(EndTransaction),
    /// Appends a transaction's COMMIT entry to the log. The node that owns the transaction sends this operation to the
    /// leader if it is not the leader itself.
    #[prost(message, tag = "19")]
    Commit(entry::TransactionCommit),
    /// Returns the stored reply of a write or COMMIT whose outcome is unknown, or makes sure that it never takes
    /// effect.
    #[prost(message, tag = "30")]
    Resolve(AbortTransaction),
    /// Gives priority to the queued writes of a node that is shutting down.
    #[prost(message, tag = "40")]
    Expedite(ExpediteRequest),
    /// Uploads an automatic backup now.
    #[prost(message, tag = "41")]
    TakeBackup(TakeBackupRequest),
    /// Pauses or resumes all writes.
    #[prost(message, tag = "50")]
    SetWriteMode(WriteModeRequest),
    /// Runs one step of a pause. The leader sends this operation to every member.
    #[prost(message, tag = "51")]
    PauseStep(PauseStepRequest),
    /// Refreshes outdated planner statistics.
    #[prost(message, tag = "70")]
    Optimize(OptimizeRequest),
}

/// SQL statements and their execution options.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SqlRequest {
    /// The statements.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<Statement>,
    /// For writes, whether all statements succeed or fail together. For reads, whether all statements see the same
    /// snapshot.
    #[prost(bool, tag = "2")]
    pub atomic: bool,
    /// Idempotency key, which makes a write safe to retry.
    #[prost(message, optional, tag = "3")]
    pub key: Option<IdempotencyKey>,
    /// Consistency requirements for reads.
    #[prost(message, optional, tag = "4")]
    pub read: Option<ReadConsistency>,
    /// The limit on the execution time of the whole request, in microseconds. 0 means no limit for a read, and the
    /// server's default for a write.
    #[prost(uint64, tag = "5")]
    pub db_timeout_us: u64,
    /// The limit on the wait for the write lock, in milliseconds, if the session has set `PRAGMA busy_timeout`.
    #[prost(uint32, optional, tag = "21")]
    pub busy_timeout_ms: Option<u32>,
    /// Whether the statement statistics omit the reads, e.g. because the console runs them to display the schema.
    #[prost(bool, tag = "25")]
    pub skips_statistics: bool,
    /// Whether to report each statement's execution time.
    #[prost(bool, tag = "7")]
    pub timings: bool,
    /// The settings and counters, such as `last_insert_rowid()`, of the client's session. A client without one gets
    /// [`SessionContext::for_single_request`].
    #[prost(message, optional, tag = "12")]
    pub session: Option<SessionContext>,
    /// Identifies the client, so that the leader can serve clients round-robin. Set by the service.
    #[prost(fixed64, tag = "20")]
    pub client_id: u64,
}

impl SqlRequest {
    /// Returns how long the request may execute as a write on `node`.
    pub(crate) fn execution_time_max(&self, node: &Node) -> Duration {
        let requested = (self.db_timeout_us > 0).then(|| Duration::from_micros(self.db_timeout_us));
        node.writer().execution_time_max(&self.statements, requested)
    }

    /// Moves the statements, the key and the session into a write that is stamped by `node`.
    pub(crate) fn take_write(&mut self, node: &Node, kind: RequestKind) -> WriteRequest {
        let is_atomic = self.is_atomic_write();
        let mut statements = mem::take(&mut self.statements);
        // The empty result of a trailing comment would replace the result of the last statement.
        run_cpu_bound(count_sql_bytes(&statements), || {
            for statement in &mut statements {
                let end = sql_syntax::trim_after_last_statement(&statement.sql).len();
                statement.sql.truncate(end);
            }
        });
        WriteRequest {
            key: self.key.take(),
            session: self.session,
            ..node.writer().stamp(statements, kind, is_atomic)
        }
    }

    /// Returns whether the request must run in a transaction if it is a write.
    ///
    /// A single statement needs one only if it changes rows, so that `OR FAIL` and `RAISE(FAIL)` keep none of them. Any
    /// other single statement runs in autocommit mode, because e.g. `PRAGMA foreign_keys` has no effect in a
    /// transaction.
    pub fn is_atomic_write(&self) -> bool {
        match self.statements.as_slice() {
            [only] if self.atomic => matches!(
                sql_syntax::classify(&only.sql),
                StatementKind::Insert | StatementKind::UpdateOrDelete
            ),
            _ => self.atomic,
        }
    }
}

/// Returns the total size of the SQL text, without parameters.
pub(crate) fn count_sql_bytes(statements: &[Statement]) -> u64 {
    statements.iter().map(|statement| statement.sql.len() as u64).sum()
}

/// The parameters of a backup.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct BackupRequest {
    /// The backup format.
    #[prost(enumeration = "BackupFormat", tag = "1")]
    pub form: i32,
    /// The tables to include in a SQL dump; empty for all tables.
    #[prost(string, repeated, tag = "2")]
    pub tables: Vec<String>,
    /// Whether the backup is compressed with gzip.
    #[prost(bool, tag = "3")]
    pub compress: bool,
}

/// The format of a backup. The discriminants are part of the wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum BackupFormat {
    /// A SQLite file in WAL mode.
    Wal = 0,
    /// A SQLite file with a rollback journal.
    Rollback = 1,
    /// A vacuumed SQLite file with a rollback journal.
    Compact = 2,
    /// A SQL dump.
    Sql = 3,
}

/// A request to import the stored chunks of a load, or to discard them.
#[derive(Clone, PartialEq, prost::Message)]
pub struct FinishLoadRequest {
    /// The ID of the load, as given in each of its chunks.
    #[prost(fixed64, tag = "1")]
    pub load_id: u64,
    /// Total size of all chunks, in bytes.
    #[prost(uint64, tag = "2")]
    pub bytes: u64,
    /// The data format, which determines how the data is loaded.
    #[prost(enumeration = "LoadFormat", tag = "3")]
    pub form: i32,
    /// Idempotency key, which makes the load safe to retry.
    #[prost(message, optional, tag = "4")]
    pub key: Option<IdempotencyKey>,
    /// Whether to report the load's execution time.
    #[prost(bool, tag = "5")]
    pub timings: bool,
    /// Maximum execution time of a SQL dump in microseconds, or 0 for no limit.
    #[prost(uint64, tag = "6")]
    pub db_timeout_us: u64,
    /// The settings and the ancestry of a file that was restored from a backup repository.
    #[prost(message, optional, boxed, tag = "7")]
    pub restore: Option<Box<RestoreRecord>>,
    /// What is being restored, for the event. Empty for a client's upload.
    #[prost(string, tag = "8")]
    pub target: String,
    /// Set if the data is the script of an undo.
    #[prost(message, optional, tag = "9")]
    pub undo: Option<UndoRecord>,
    /// See [`entry::LoadEntry::counters`].
    #[prost(message, optional, tag = "10")]
    pub counters: Option<protocol::request::SessionCounters>,
}

/// A request to remove a node from the cluster; see [`OperationMessage::Remove`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RemoveNodeRequest {
    /// The user-assigned ID of the node to remove. The request succeeds even if the cluster has no such node.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to remove the node even if the remaining reachable voters would not form a quorum.
    #[prost(bool, tag = "2")]
    pub force: bool,
}

/// A request to promote or demote a member; see [`OperationMessage::ChangeRole`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ChangeRoleRequest {
    /// The user-assigned ID of the member.
    #[prost(string, tag = "1")]
    pub name: String,
    /// True for a promotion to a voter, and false for a demotion to a read replica.
    #[prost(bool, tag = "2")]
    pub voter: bool,
}

/// A request to transfer leadership to another voter; see [`OperationMessage::StepDown`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StepDownRequest {
    /// The user-assigned ID of the node that should become the leader. If empty, the most up-to-date voter is chosen.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to wait for the transfer to complete before responding.
    #[prost(bool, tag = "2")]
    pub wait: bool,
}

/// A request to run a consistency check; see [`OperationMessage::Verify`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct VerifyRequest {}

/// A request to refresh outdated planner statistics; see [`OperationMessage::Optimize`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct OptimizeRequest {}

/// A request to upload an automatic backup; see [`OperationMessage::TakeBackup`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct TakeBackupRequest {
    /// What the leader should do.
    #[prost(enumeration = "BackupPurpose", tag = "1")]
    pub purpose: i32,
    /// For [`BackupPurpose::Repair`], why the drill failed.
    #[prost(string, tag = "2")]
    pub reason: String,
}

/// The reason for a [`TakeBackupRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum BackupPurpose {
    /// A user has requested a backup.
    Requested = 0,
    /// A restore is about to replace the database.
    Undo = 1,
    /// A restore drill has failed. The leader responds at once, and then takes an extra backup.
    Repair = 2,
    /// A history was retired. The leader only reads the catalog again.
    Refresh = 3,
}

/// The arguments of [`store::node::proposal_queue::ProposalQueue::expedite_writes`]; see
/// [`OperationMessage::Expedite`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ExpediteRequest {
    /// The series of the idempotency keys that the node attaches to its queued writes.
    #[prost(fixed64, tag = "1")]
    pub series_id: u64,
    /// The execution timeout of such a write, in microseconds, or `None` for no limit.
    #[prost(uint64, optional, tag = "2")]
    pub execution_time_max_us: Option<u64>,
}

impl From<&FinishLoadRequest> for LoadRequest {
    fn from(load: &FinishLoadRequest) -> Self {
        Self {
            load_id: load.load_id,
            bytes: load.bytes,
            form: load.form(),
            key: load.key.clone(),
            execution_time_max: (load.db_timeout_us > 0).then(|| Duration::from_micros(load.db_timeout_us)),
            restore: load.restore.clone(),
            undo: load.undo.clone(),
            counters: load.counters,
            author: None,
            ignores_pause: false,
        }
    }
}
