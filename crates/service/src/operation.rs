//! The operations that a node can forward to the leader, and their wire format.
//!
//! To add an operation, add an [`Operation`] variant with its message type, and handle it in `Operation::run`.
//!
//! Invariants:
//!
//! * Protobuf fields may be added but are never renumbered (invariant D11).
//! * An operation that the leader may already have received is retried only if it is [`Retryability::Safe`] (invariant
//!   D9).

use std::time::Duration;

use auth::{Credentials, Permission};
use protocol::entry::{self, AbortTransaction, LoadChunk, LoadFormat, SettingsChange};
use protocol::request::{IdempotencyKey, ReadLevel, SessionContext, Statement, WriteReply};
use store::Node;
use store::member::{NodeId, RemovalPolicy};
use store::node::load::LoadRequest;
use store::node::transaction::replay_time_max;
use tracing::info;

use crate::Service;
use crate::error::{Error, FailureKind};
use crate::read::ResponseBody;
use crate::route::RouteError;
use crate::transaction::{BeginTransaction, EndTransaction, TransactionMode, TransactionReply, TransactionStatements};
use crate::transfer;

/// An operation as it is forwarded to the leader.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ForwardedRequest {
    /// The operation to run; `None` if this release does not recognize it.
    #[prost(
        oneof = "Operation",
        tags = "1, 2, 3, 4, 5, 8, 10, 11, 13, 15, 16, 17, 18, 19, 30, 40, 41"
    )]
    pub operation: Option<Operation>,
    /// The time that remains of the client's timeout, in milliseconds. Set by the forwarding node.
    #[prost(uint64, tag = "7")]
    pub timeout_ms: u64,
    /// The client's credentials, which the leader checks against its own users file. Set by the forwarding node.
    #[prost(message, optional, tag = "14")]
    pub credentials: Option<Credentials>,
}

impl ForwardedRequest {
    /// Returns whether the operation is addressed to the node that owns a transaction, instead of to the leader.
    pub fn is_for_transaction_owner(&self) -> bool {
        matches!(self.operation.as_ref().map(Operation::runs_on), Some(RunsOn::Node(_)))
    }

    /// Returns the size that counts toward memory limits: the encoded length plus [`Statement::overhead_bytes`].
    pub fn size(&self) -> usize {
        let overhead_bytes: usize = match &self.operation {
            Some(
                Operation::Execute(SqlRequest { statements, .. })
                | Operation::Query(SqlRequest { statements, .. })
                | Operation::Request(SqlRequest { statements, .. })
                | Operation::Transact(TransactionStatements { statements, .. }),
            ) => statements.iter().map(Statement::overhead_bytes).sum(),
            Some(Operation::Commit(commit)) => {
                let statements = commit.statements.iter().flat_map(|stamped| &stamped.statement);
                statements.map(Statement::overhead_bytes).sum()
            }
            _ => 0,
        };
        prost::Message::encoded_len(self) + overhead_bytes
    }
}

/// A client operation. Most operations run on the leader.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Operation {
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
}

/// Where an operation can run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunsOn {
    /// Any node may try to run the operation. If the node cannot complete the operation, e.g. because it is a follower
    /// and a statement turns out to be a write, it forwards the operation to the leader.
    AnyNode,
    /// Only the leader.
    Leader,
    /// Only the node with this ID, which owns the transaction that the operation belongs to.
    Node(NodeId),
}

/// The response to an operation.
#[derive(Debug)]
pub enum OperationResponse {
    /// Statement results, or the index of the operation's log entry.
    Reply(WriteReply),
    /// Rows or backup data, streamed as they are produced.
    Body(ResponseBody),
    /// A transaction's state and statement results.
    Transaction(TransactionReply),
}

/// Whether an operation can be retried when an earlier attempt may already have reached the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retryability {
    /// Running the operation twice has the same effect as running it once.
    Safe,
    /// A second run may have an additional effect.
    Unsafe,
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
    /// Whether column names are qualified with their table names.
    #[prost(bool, tag = "6")]
    pub qualify_columns: bool,
    /// Whether to report each statement's execution time.
    #[prost(bool, tag = "7")]
    pub timings: bool,
    /// Whether the statements may access the tables used by `quorlite run`.
    #[prost(bool, tag = "8")]
    pub application_tables: bool,
    /// The settings and counters, such as `last_insert_rowid()`, of the client's session. If absent, the statements use
    /// the cluster-wide settings and counters.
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
        node.execution_time_max(&self.statements, requested)
    }
}

/// The consistency requirements of a read.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ReadConsistency {
    /// The consistency level.
    #[prost(enumeration = "ReadLevel", tag = "1")]
    pub level: i32,
    /// A log index that must be applied before the read runs; 0 for none.
    #[prost(uint64, tag = "2")]
    pub min_index: u64,
    /// Timeout in microseconds for each wait before the read begins, such as the wait to confirm leadership or to reach
    /// `min_index`. 0 means that the request's timeout is used.
    #[prost(uint64, tag = "3")]
    pub wait_us: u64,
    /// The read is rejected if this node's last contact with the leader was more than this many microseconds ago; 0
    /// means no limit. Ignored on the leader.
    #[prost(uint64, tag = "4")]
    pub freshness_us: u64,
    /// If true, `freshness_us` limits not only the time since the last contact with the leader, but also how far this
    /// node's data may lag behind the leader's.
    #[prost(bool, tag = "5")]
    pub freshness_strict: bool,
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
}

/// A request to remove a node from the cluster; see [`Operation::Remove`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RemoveNodeRequest {
    /// The user-assigned ID of the node to remove. The request succeeds even if the cluster has no such node.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to remove the node even if the remaining reachable voters would not form a quorum.
    #[prost(bool, tag = "2")]
    pub force: bool,
}

/// A request to transfer leadership to another voter; see [`Operation::StepDown`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StepDownRequest {
    /// The user-assigned ID of the node that should become the leader. If empty, the most up-to-date voter is chosen.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to wait for the transfer to complete before responding.
    #[prost(bool, tag = "2")]
    pub wait: bool,
}

/// A request to run a consistency check; see [`Operation::Verify`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct VerifyRequest {}

/// A request to upload an automatic backup; see [`Operation::TakeBackup`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct TakeBackupRequest {}

/// The arguments of [`Node::expedite_writes`]; see [`Operation::Expedite`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct ExpediteRequest {
    /// The series of the idempotency keys that the node attaches to its queued writes.
    #[prost(fixed64, tag = "1")]
    pub series_id: u64,
    /// The execution timeout of such a write, in microseconds, or `None` for no limit.
    #[prost(uint64, optional, tag = "2")]
    pub execution_time_max_us: Option<u64>,
}

impl From<Operation> for ForwardedRequest {
    fn from(operation: Operation) -> Self {
        Self {
            operation: Some(operation),
            timeout_ms: 0,
            credentials: None,
        }
    }
}

impl Operation {
    /// Runs an operation other than SQL statements and transactions. The caller must have checked that this node is the
    /// leader.
    ///
    /// # Errors
    ///
    /// Returns [`RouteError::NotLeader`] if another node must run the operation. In that case, the operation had no
    /// effect on this node.
    pub(crate) async fn run(
        &self,
        service: &Service,
        node: &Node,
        timeout: Duration,
    ) -> Result<OperationResponse, RouteError> {
        let reply = match self {
            Self::Execute(_) | Self::Query(_) | Self::Request(_) => {
                unreachable!("SQL operations are handled by the `sql` module and never reach Operation::run")
            }
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_) => {
                unreachable!(
                    "transaction operations are handled by the `transaction` module and never reach Operation::run"
                )
            }
            Self::Remove(remove) => {
                let policy = if remove.force {
                    RemovalPolicy::Force
                } else {
                    RemovalPolicy::PreserveQuorum
                };
                node.remove_member(&remove.name, policy)
                    .await
                    .map(|()| WriteReply::default())?
            }
            Self::StepDown(request) => step_down(node, request, timeout)
                .await
                .map(|()| WriteReply::default())?,
            Self::Backup(backup) => {
                return Ok(OperationResponse::Body(
                    transfer::start_local_backup(node, backup).await?.body,
                ));
            }
            Self::LoadChunk(chunk) => node.append_chunk(chunk.clone(), timeout).await?,
            Self::Load(load) => node.finish_load(load.into(), timeout).await?,
            Self::Resolve(abort) => node.resolve_write_outcome(abort.clone(), timeout).await?,
            Self::Verify(_) => node.verify(timeout).await?,
            Self::TakeBackup(_) => service.take_backup_as_leader(node, timeout).await?,
            Self::Expedite(request) => {
                let time_max = request
                    .execution_time_max_us
                    .map_or(Duration::MAX, Duration::from_micros);
                node.expedite_writes(request.series_id, time_max);
                WriteReply::default()
            }
            Self::ChangeSettings(change) => node.change_settings(change.clone(), timeout).await?,
        };
        Ok(OperationResponse::Reply(reply))
    }

    /// Returns the permission that the caller needs.
    pub(crate) fn required_permission(&self) -> Permission {
        match self {
            Self::Execute(_) | Self::Resolve(_) => Permission::Execute,
            Self::Query(_) => Permission::Query,
            Self::Request(_) => Permission::Request,
            Self::Remove(_) => Permission::Remove,
            Self::StepDown(_) => Permission::LeaderOps,
            Self::Backup(_) => Permission::Backup,
            Self::LoadChunk(_) | Self::Load(_) | Self::ChangeSettings(_) => Permission::Load,
            Self::Verify(_) | Self::TakeBackup(_) => Permission::Snapshot,
            // No client can start this operation, and only cluster members can forward operations.
            Self::Expedite(_) => Permission::Public,
            Self::Begin(begin) => begin.required_permission(),
            Self::Transact(statements) => statements.token.required_permission(),
            Self::End(end) => end.token.required_permission(),
            Self::Commit(_) => Permission::Request,
        }
    }

    /// Returns the audit log description, or `None` if the operation is not audited.
    pub(crate) fn audit_description(&self) -> Option<String> {
        Some(match self {
            Self::Remove(remove) => format!("remove node {}", remove.name),
            Self::StepDown(request) if request.name.is_empty() => "transfer leadership".to_owned(),
            Self::StepDown(request) => format!("transfer leadership to {}", request.name),
            Self::Load(load) if load.form() != LoadFormat::Cancel => format!("load {} bytes", load.bytes),
            Self::Verify(_) => "verify".to_owned(),
            Self::TakeBackup(_) => "take an automatic backup".to_owned(),
            Self::ChangeSettings(change) => format!("change settings: {}", format_settings_change(change)),
            Self::Execute(_)
            | Self::Query(_)
            | Self::Request(_)
            | Self::Backup(_)
            | Self::LoadChunk(_)
            | Self::Load(_)
            | Self::Begin(_)
            | Self::Transact(_)
            | Self::End(_)
            | Self::Commit(_)
            | Self::Resolve(_)
            | Self::Expedite(_) => {
                return None;
            }
        })
    }

    /// Returns the error for a forwarded request that the leader does not authorize.
    pub(crate) fn unauthorized_error(&self) -> Error {
        let name = match self {
            Self::Execute(_) | Self::Resolve(_) => "Execute",
            Self::Query(_) => "query",
            Self::Request(_) => "Request",
            Self::Remove(_) => "remove node",
            Self::StepDown(_) => "stepdown",
            Self::Backup(_) | Self::TakeBackup(_) => "backup",
            Self::LoadChunk(_) | Self::Load(_) => "load",
            Self::Verify(_) => "verify",
            Self::Expedite(_) => "expedite",
            Self::ChangeSettings(_) => "change settings",
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_) => "transaction",
        };
        Error::new(FailureKind::Unauthorized, format!("remote {name} not authorized"))
    }

    /// Returns where the operation can run. Reads at the consistency levels `none`, `auto` and `linearizable` can run
    /// on any node. A transaction that never takes the write lock can also begin on any node, but its later requests
    /// must run on the node where it began.
    pub(crate) fn runs_on(&self) -> RunsOn {
        match self {
            Self::Query(sql) | Self::Request(sql) => match sql.read.unwrap_or_default().level() {
                ReadLevel::None | ReadLevel::Auto | ReadLevel::Linearizable => RunsOn::AnyNode,
                ReadLevel::Weak | ReadLevel::Strong => RunsOn::Leader,
            },
            Self::Begin(begin) => match begin.mode() {
                TransactionMode::Read | TransactionMode::Concurrent => RunsOn::AnyNode,
                TransactionMode::Deferred | TransactionMode::Write => RunsOn::Leader,
            },
            Self::Transact(statements) => RunsOn::Node(NodeId(statements.token.node)),
            Self::End(end) => RunsOn::Node(NodeId(end.token.node)),
            Self::Execute(_)
            | Self::Remove(_)
            | Self::StepDown(_)
            | Self::Backup(_)
            | Self::LoadChunk(_)
            | Self::Load(_)
            | Self::Resolve(_)
            | Self::Verify(_)
            | Self::TakeBackup(_)
            | Self::Expedite(_)
            | Self::ChangeSettings(_)
            | Self::Commit(_) => RunsOn::Leader,
        }
    }

    /// Returns whether the operation belongs to an interactive transaction.
    pub(crate) fn is_transaction(&self) -> bool {
        matches!(
            self,
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_)
        )
    }

    /// Returns whether the operation cannot modify the database. If such an operation gets no response, it is reported
    /// as failed instead of as having an unknown outcome.
    pub(crate) fn is_read(&self) -> bool {
        matches!(
            self,
            Self::Query(_) | Self::Backup(_) | Self::TakeBackup(_) | Self::Begin(_)
        )
    }

    /// Returns how long the leader may spend executing the operation's SQL as a write. This time is added to the
    /// operation's timeout. Returns `None` for an operation that runs no such SQL.
    pub(crate) fn execution_time_max(&self, node: &Node) -> Option<Duration> {
        match self {
            Self::Execute(sql) | Self::Request(sql) => Some(sql.execution_time_max(node)),
            Self::Commit(entry) => Some(replay_time_max(entry)),
            Self::Transact(request) => Some(node.execution_time_max(&request.statements, request.execution_timeout())),
            Self::End(EndTransaction { is_commit: true, .. }) => Some(Duration::MAX),
            Self::Load(load) if load.form() == LoadFormat::Sql => Some(Duration::MAX),
            _ => None,
        }
    }

    /// Returns whether the client requested execution times.
    pub(crate) fn wants_timings(&self) -> bool {
        match self {
            Self::Execute(sql) | Self::Query(sql) | Self::Request(sql) => sql.timings,
            Self::Load(load) => load.timings,
            _ => false,
        }
    }

    /// Returns the idempotency key field, if this kind of operation has one.
    pub(crate) fn key_mut(&mut self) -> Option<&mut Option<IdempotencyKey>> {
        match self {
            Self::Execute(sql) | Self::Request(sql) => Some(&mut sql.key),
            Self::Load(load) => Some(&mut load.key),
            Self::Query(_)
            | Self::Remove(_)
            | Self::StepDown(_)
            | Self::Backup(_)
            | Self::LoadChunk(_)
            | Self::Resolve(_)
            | Self::Verify(_)
            | Self::TakeBackup(_)
            | Self::Expedite(_)
            | Self::ChangeSettings(_)
            | Self::Begin(_)
            | Self::Transact(_)
            | Self::End(_)
            | Self::Commit(_) => None,
        }
    }

    /// Returns whether the operation is safe to retry. Writes and loads are safe to retry only if they have an
    /// idempotency key. Repeating a node removal has no further effect, and a
    /// consistency check does not change the database. Repeating a leadership transfer, however, would make the new
    /// leader step down.
    pub(crate) fn retryability(&self) -> Retryability {
        let has_key = |key: &Option<IdempotencyKey>| key.as_ref().is_some_and(|key| key.origin.is_some());
        let is_safe = match self {
            Self::Execute(sql) | Self::Request(sql) => has_key(&sql.key),
            Self::Load(load) => has_key(&load.key),
            Self::StepDown(_) | Self::Transact(_) | Self::End(_) => false,
            // A duplicate BEGIN only leaves an unused transaction that times out. `Commit` carries an idempotency key.
            Self::Begin(_) | Self::Commit(_) => true,
            Self::Query(_)
            | Self::Remove(_)
            | Self::Backup(_)
            | Self::LoadChunk(_)
            | Self::Resolve(_)
            | Self::Verify(_)
            | Self::TakeBackup(_)
            | Self::Expedite(_)
            | Self::ChangeSettings(_) => true,
        };
        if is_safe {
            Retryability::Safe
        } else {
            Retryability::Unsafe
        }
    }
}

impl From<&FinishLoadRequest> for LoadRequest {
    fn from(load: &FinishLoadRequest) -> Self {
        Self {
            load_id: load.load_id,
            bytes: load.bytes,
            form: load.form(),
            key: load.key.clone(),
            execution_time_max: (load.db_timeout_us > 0).then(|| Duration::from_micros(load.db_timeout_us)),
        }
    }
}

/// Formats the changed settings, e.g. `foreign_keys=on`.
fn format_settings_change(change: &SettingsChange) -> String {
    let boolean_settings = [
        ("foreign_keys", change.foreign_keys),
        ("auto_backups", change.auto_backups),
        ("changes", change.captures_changes),
    ];
    let boolean_settings = boolean_settings.into_iter().filter_map(|(name, is_on)| {
        let value = if is_on? { "on" } else { "off" };
        Some(format!("{name}={value}"))
    });
    let extensions = change.extensions.as_ref().map(|set| {
        let names: Vec<&str> = set.extensions.iter().map(|extension| extension.name.as_str()).collect();
        format!("extensions={}", names.join(","))
    });
    let changes: Vec<String> = boolean_settings.chain(extensions).collect();
    changes.join(" ")
}

/// Transfers leadership. If `request.wait` is false, returns immediately and performs the transfer in the background.
async fn step_down(node: &Node, request: &StepDownRequest, timeout: Duration) -> Result<(), RouteError> {
    let target = (!request.name.is_empty()).then(|| request.name.clone());
    if let Some(target) = &target {
        check_transfer_target(node, target)?;
    }
    if !request.wait {
        let node = node.clone();
        tokio::spawn(async move {
            if let Err(error) = node.transfer_leadership(target.as_deref(), timeout).await {
                info!(%error, "could not transfer leadership");
            }
        });
        return Ok(());
    }
    match node.transfer_leadership(target.as_deref(), timeout).await {
        // Another node became the leader in the meantime, which is what the caller wanted.
        Err(store::Error::NotLeader { leader: Some(leader) }) if leader.id != node.peer().id => Ok(()),
        result => Ok(result?),
    }
}

/// Checks that the node `target` is a voter other than this node. This check runs before the transfer starts, so that
/// the error also reaches a client that does not wait for the transfer.
fn check_transfer_target(node: &Node, target: &str) -> Result<(), Error> {
    if node.peer().name == target {
        return Err(store::Error::AlreadyLeader.into());
    }
    match node.members().iter().find(|member| member.peer.name == target) {
        None => Err(store::Error::UnknownNode.into()),
        Some(member) if !member.voter => Err(Error::new(
            FailureKind::Rejected,
            format!("{target} is a read replica and cannot become the leader"),
        )),
        Some(_) => Ok(()),
    }
}
