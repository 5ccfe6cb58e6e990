//! Defines the operations that the leader runs, and their messages between nodes.
//!
//! A new operation needs a variant of [`Operation`] with its message, and a line in `Operation::run`.
//!
//! Invariants:
//! * Fields are added, never renumbered (D11).
//! * Only a [`Repeat::Harmless`] operation is sent again once it may have arrived (D9).

use std::time::Duration;

use auth::{Credentials, Permission};
use bytes::Bytes;
use command::entry::{self, AbortTransaction, Chunk, Form, SettingsChange};
use command::request::{Key, ReadLevel, Statement, WriteReply};
use store::Node;
use store::member::{Majority, NodeId, SkipCheck};
use store::node::load::Loading;
use tracing::info;

use crate::error::{Error, FailureKind};
use crate::read::Body;
use crate::route::RouteError;
use crate::session::{BeginTransaction, EndTransaction, TransactionMode, TransactionReply, TransactionStatements};
use crate::transfer;

/// An operation on its way to the leader.
#[derive(Clone, PartialEq, prost::Message)]
pub struct ForwardedRequest {
    /// The operation to run; `None` when this release does not know it.
    #[prost(
        oneof = "Operation",
        tags = "1, 2, 3, 4, 5, 8, 10, 11, 12, 13, 15, 16, 17, 18, 19, 20"
    )]
    pub operation: Option<Operation>,
    /// Milliseconds that the client still waits. Set by the forwarding node.
    #[prost(uint64, tag = "7")]
    pub timeout_ms: u64,
    /// The client's credentials, which the leader checks against its own users. Set by the forwarding node.
    #[prost(message, optional, tag = "14")]
    pub credentials: Option<Credentials>,
}

/// An operation that the leader runs.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Operation {
    /// Runs writes.
    #[prost(message, tag = "1")]
    Execute(Sql),
    /// Runs reads; on any node, if their level allows it.
    #[prost(message, tag = "2")]
    Query(Sql),
    /// Runs reads and writes together.
    #[prost(message, tag = "3")]
    Request(Sql),
    /// Removes a node from the cluster.
    #[prost(message, tag = "4")]
    Remove(Remove),
    /// Hands leadership over.
    #[prost(message, tag = "5")]
    StepDown(StepDown),
    /// Copies the database.
    #[prost(message, tag = "8")]
    Backup(Backup),
    /// Stores a piece of a load.
    #[prost(message, tag = "10")]
    Gather(LoadChunk),
    /// Loads the pieces that were stored, or discards them.
    #[prost(message, tag = "11")]
    Load(Load),
    /// Skips an entry that holds up the others.
    #[prost(message, tag = "12")]
    Skip(Skip),
    /// Requests that all nodes verify their databases.
    #[prost(message, tag = "13")]
    Verify(Verify),
    /// Changes settings of the cluster.
    #[prost(message, tag = "15")]
    Change(SettingsChange),
    /// Begins a transaction that lasts over several requests.
    #[prost(message, tag = "16")]
    Begin(BeginTransaction),
    /// Runs statements in a transaction, on the node that holds it.
    #[prost(message, tag = "17")]
    Transact(TransactionStatements),
    /// Commits a transaction or rolls it back, on the node that holds it.
    #[prost(message, tag = "18")]
    End(EndTransaction),
    /// Adds the COMMIT of another node's transaction to the log.
    #[prost(message, tag = "19")]
    Commit(entry::Transaction),
    /// Aborts a transaction, unless it was committed, and tells what became of it.
    #[prost(message, tag = "20")]
    Abort(AbortTransaction),
}

/// The node that can run an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RunsOn {
    /// Any node may be able to; it names the leader if not.
    AnyNode,
    /// The leader.
    Leader,
    /// This node alone.
    Node(NodeId),
}

/// The answer to an operation.
#[derive(Debug)]
pub enum Answer {
    /// The results of statements, or the index of the operation's entry.
    Reply(WriteReply),
    /// Rows or a backup, as they are produced.
    Body(Body),
    /// The state of a transaction, and the results of statements in it.
    Transaction(TransactionReply),
}

/// Whether an operation can be sent again after it may have arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repeat {
    /// Running it twice has the same effect as once.
    Harmless,
    /// A second run may have another effect.
    Never,
}

/// Statements, and the options with which they run.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Sql {
    /// The statements.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<Statement>,
    /// Whether all statements succeed or fail together, and reads see one snapshot.
    #[prost(bool, tag = "2")]
    pub atomic: bool,
    /// The key that makes a repeated write harmless.
    #[prost(message, optional, tag = "3")]
    pub key: Option<Key>,
    /// The required freshness of a read.
    #[prost(message, optional, tag = "4")]
    pub read: Option<Read>,
    /// Maximum time in SQLite, in microseconds; 0 = no limit.
    #[prost(uint64, tag = "5")]
    pub db_timeout_us: u64,
    /// Whether the names of columns include their tables.
    #[prost(bool, tag = "6")]
    pub qualify_columns: bool,
    /// Whether the client wants to know how long each statement took.
    #[prost(bool, tag = "7")]
    pub timings: bool,
    /// Whether the statements may name the tables of `quorlite run`.
    #[prost(bool, tag = "8")]
    pub application_tables: bool,
}

/// The required freshness of a read.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Read {
    /// The level.
    #[prost(enumeration = "ReadLevel", tag = "1")]
    pub level: i32,
    /// The index that must be applied first; 0 = none.
    #[prost(uint64, tag = "2")]
    pub min_index: u64,
    /// Maximum time of each wait before the read may begin, in microseconds; 0 = the request's own timeout.
    #[prost(uint64, tag = "3")]
    pub wait_us: u64,
    /// Maximum time since the leader was last heard, in microseconds; 0 = no limit. Has no effect on a leader.
    #[prost(uint64, tag = "4")]
    pub freshness_us: u64,
    /// Whether `freshness_us` also limits the age of the data.
    #[prost(bool, tag = "5")]
    pub freshness_strict: bool,
}

/// A copy of the database.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Backup {
    /// The form of the backup.
    #[prost(enumeration = "BackupForm", tag = "1")]
    pub form: i32,
    /// For text: the tables; none means all.
    #[prost(string, repeated, tag = "2")]
    pub tables: Vec<String>,
    /// Whether the backup is compressed with gzip.
    #[prost(bool, tag = "3")]
    pub compress: bool,
}

/// The forms of a backup, with their numbers in messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum BackupForm {
    /// A SQLite file in WAL mode.
    Wal = 0,
    /// A SQLite file with a rollback journal.
    Rollback = 1,
    /// A SQLite file with a rollback journal and without free pages.
    Compact = 2,
    /// SQL text.
    Text = 3,
}

/// A piece of a load. Sending it again changes nothing.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct LoadChunk {
    /// The load's number.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Position of the piece in the whole, in bytes.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The bytes.
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

/// The end of a load.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Load {
    /// The load's number.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Bytes of all pieces together.
    #[prost(uint64, tag = "2")]
    pub bytes: u64,
    /// The kind of the data, which decides how it is loaded.
    #[prost(enumeration = "Form", tag = "3")]
    pub form: i32,
    /// The key that makes a repeated load harmless.
    #[prost(message, optional, tag = "4")]
    pub key: Option<Key>,
    /// Whether the client wants to know how long the load took.
    #[prost(bool, tag = "5")]
    pub timings: bool,
}

/// See [`Operation::Remove`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Remove {
    /// The node id that the user gave. Removing an unknown one succeeds.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to remove the node even if no majority of the remaining voters answers.
    #[prost(bool, tag = "2")]
    pub force: bool,
}

/// See [`Operation::StepDown`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct StepDown {
    /// The node id of the next leader; empty = the most up-to-date voter.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether to answer only after the hand-over.
    #[prost(bool, tag = "2")]
    pub wait: bool,
}

/// See [`Operation::Skip`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Skip {
    /// The entry's index.
    #[prost(uint64, tag = "1")]
    pub index: u64,
    /// Whether to skip the entry even if it may have taken effect.
    #[prost(bool, tag = "2")]
    pub force: bool,
}

/// See [`Operation::Verify`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Verify {}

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
    /// Runs an operation without statements on this node, which leads as far as it knows.
    ///
    /// # Errors
    ///
    /// [`RouteError::NotLeader`] when another node must run it, and nothing was done here.
    pub(crate) async fn run(&self, node: &Node, timeout: Duration) -> Result<Answer, RouteError> {
        let reply = match self {
            Self::Execute(_) | Self::Query(_) | Self::Request(_) => unreachable!("statements run in `sql`"),
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_) | Self::Abort(_) => {
                unreachable!("transactions run in `session`")
            }
            Self::Remove(remove) => {
                let majority = if remove.force { Majority::Risk } else { Majority::Keep };
                node.remove(&remove.name, majority)
                    .await
                    .map(|()| WriteReply::default())?
            }
            Self::StepDown(request) => step_down(node, request, timeout)
                .await
                .map(|()| WriteReply::default())?,
            Self::Backup(backup) => return Ok(Answer::Body(transfer::make(node, backup).await?.body)),
            Self::Gather(chunk) => node.append_chunk(chunk.into(), timeout).await?,
            Self::Load(load) => node.load(load.into(), timeout).await?,
            Self::Skip(skip) => {
                let check = if skip.force {
                    SkipCheck::Force
                } else {
                    SkipCheck::AskVoters
                };
                node.skip(skip.index, check, timeout).await?
            }
            Self::Verify(_) => node.verify(timeout).await?,
            Self::Change(change) => node.change_settings(change.clone(), timeout).await?,
        };
        Ok(Answer::Reply(reply))
    }

    /// Returns the permission that the caller needs.
    pub(crate) fn permission(&self) -> Permission {
        match self {
            Self::Execute(_) => Permission::Execute,
            Self::Query(_) => Permission::Query,
            Self::Request(_) => Permission::Request,
            Self::Remove(_) => Permission::Remove,
            Self::StepDown(_) => Permission::LeaderOps,
            Self::Backup(_) => Permission::Backup,
            Self::Gather(_) | Self::Load(_) | Self::Skip(_) | Self::Change(_) => Permission::Load,
            Self::Verify(_) => Permission::Snapshot,
            Self::Begin(begin) => begin.permission(),
            Self::Transact(statements) => statements.token.permission(),
            Self::End(end) => end.token.permission(),
            Self::Commit(_) | Self::Abort(_) => Permission::Request,
        }
    }

    /// Returns the text for the audit log, if the operation belongs there.
    pub(crate) fn action(&self) -> Option<String> {
        Some(match self {
            Self::Remove(remove) => format!("remove node {}", remove.name),
            Self::StepDown(request) if request.name.is_empty() => "hand leadership over".to_owned(),
            Self::StepDown(request) => format!("hand leadership over to {}", request.name),
            Self::Load(load) if load.form() != Form::Nothing => format!("load {} bytes", load.bytes),
            Self::Skip(skip) => format!("skip entry {}", skip.index),
            Self::Verify(_) => "verify".to_owned(),
            Self::Change(change) => format!("change settings: {}", settings_text(change)),
            Self::Execute(_)
            | Self::Query(_)
            | Self::Request(_)
            | Self::Backup(_)
            | Self::Gather(_)
            | Self::Load(_)
            | Self::Begin(_)
            | Self::Transact(_)
            | Self::End(_)
            | Self::Commit(_)
            | Self::Abort(_) => {
                return None;
            }
        })
    }

    /// Returns the error for a client that the leader does not permit to run this operation.
    pub(crate) fn refusal(&self) -> Error {
        let name = match self {
            Self::Execute(_) => "Execute",
            Self::Query(_) => "query",
            Self::Request(_) => "Request",
            Self::Remove(_) => "remove node",
            Self::StepDown(_) => "stepdown",
            Self::Backup(_) => "backup",
            Self::Gather(_) | Self::Load(_) => "load",
            Self::Skip(_) => "skip",
            Self::Verify(_) => "verify",
            Self::Change(_) => "change settings",
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_) | Self::Abort(_) => "transaction",
        };
        Error::new(FailureKind::Unauthorized, format!("remote {name} not authorized"))
    }

    /// Returns the node on which the operation runs. Reads of some levels, and transactions that never wait for their turn, may
    /// run on any.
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
            | Self::Gather(_)
            | Self::Load(_)
            | Self::Skip(_)
            | Self::Verify(_)
            | Self::Change(_)
            | Self::Commit(_)
            | Self::Abort(_) => RunsOn::Leader,
        }
    }

    /// Checks whether the operation belongs to a transaction over several requests.
    pub(crate) fn is_transaction(&self) -> bool {
        matches!(
            self,
            Self::Begin(_) | Self::Transact(_) | Self::End(_) | Self::Commit(_) | Self::Abort(_)
        )
    }

    /// Checks whether the operation changes nothing, so that no failure leaves its outcome open.
    pub(crate) fn is_read(&self) -> bool {
        matches!(self, Self::Query(_) | Self::Backup(_) | Self::Begin(_))
    }

    /// Returns whether the client wants to know how long the operation took.
    pub(crate) fn is_timed(&self) -> bool {
        match self {
            Self::Execute(sql) | Self::Query(sql) | Self::Request(sql) => sql.timings,
            Self::Load(load) => load.timings,
            _ => false,
        }
    }

    /// Returns the place for the key of a write. The key makes the write harmless to repeat.
    pub(crate) fn key_mut(&mut self) -> Option<&mut Option<Key>> {
        match self {
            Self::Execute(sql) | Self::Request(sql) => Some(&mut sql.key),
            Self::Load(load) => Some(&mut load.key),
            Self::Query(_)
            | Self::Remove(_)
            | Self::StepDown(_)
            | Self::Backup(_)
            | Self::Gather(_)
            | Self::Skip(_)
            | Self::Verify(_)
            | Self::Change(_)
            | Self::Begin(_)
            | Self::Transact(_)
            | Self::End(_)
            | Self::Commit(_)
            | Self::Abort(_) => None,
        }
    }

    /// Returns whether the operation can be sent again. A second removal or skip finds nothing to do, and a second
    /// verification has the same result as the first. But a second hand-over would depose the new leader.
    pub(crate) fn repeat(&self) -> Repeat {
        let keyed = |key: &Option<Key>| key.as_ref().is_some_and(|key| key.origin.is_some());
        let is_harmless = match self {
            Self::Execute(sql) | Self::Request(sql) => keyed(&sql.key),
            Self::Load(load) => keyed(&load.key),
            Self::StepDown(_) | Self::Transact(_) | Self::End(_) => false,
            // A transaction that was begun twice ends by itself. The others have the key of a COMMIT.
            Self::Begin(_) | Self::Commit(_) | Self::Abort(_) => true,
            Self::Query(_)
            | Self::Remove(_)
            | Self::Backup(_)
            | Self::Gather(_)
            | Self::Skip(_)
            | Self::Verify(_)
            | Self::Change(_) => true,
        };
        if is_harmless { Repeat::Harmless } else { Repeat::Never }
    }
}

impl From<&LoadChunk> for Chunk {
    fn from(chunk: &LoadChunk) -> Self {
        Self {
            load: chunk.load,
            offset: chunk.offset,
            bytes: chunk.bytes.clone(),
        }
    }
}

impl From<&Load> for Loading {
    fn from(load: &Load) -> Self {
        Self {
            load: load.load,
            bytes: load.bytes,
            form: load.form(),
            key: load.key.clone(),
        }
    }
}

/// Returns the settings that change, as `foreign_keys=on`.
fn settings_text(change: &SettingsChange) -> String {
    let switches = [
        ("foreign_keys", change.foreign_keys),
        ("auto_backups", change.auto_backups),
        ("changes", change.captures_changes),
    ];
    let switches = switches.into_iter().filter_map(|(name, is_on)| {
        let value = if is_on? { "on" } else { "off" };
        Some(format!("{name}={value}"))
    });
    let extensions = change.extensions.as_ref().map(|set| {
        let names: Vec<&str> = set.extensions.iter().map(|extension| extension.name.as_str()).collect();
        format!("extensions={}", names.join(","))
    });
    let changes: Vec<String> = switches.chain(extensions).collect();
    changes.join(" ")
}

/// Hands leadership over. Returns before that unless the caller waits for it.
async fn step_down(node: &Node, request: &StepDown, timeout: Duration) -> Result<(), RouteError> {
    let target = (!request.name.is_empty()).then(|| request.name.clone());
    if let Some(target) = &target {
        check_successor(node, target)?;
    }
    if !request.wait {
        let node = node.clone();
        tokio::spawn(async move {
            if let Err(error) = node.transfer(target.as_deref(), timeout).await {
                info!(%error, "leadership not handed over");
            }
        });
        return Ok(());
    }
    match node.transfer(target.as_deref(), timeout).await {
        // Another node has become the leader meanwhile, as requested.
        Err(store::Error::NotLeader { leader: Some(leader) }) if leader.id != node.peer().id => Ok(()),
        handed_over => Ok(handed_over?),
    }
}

/// Checks that `target` can take over leadership. Applies with and without waiting for the hand-over.
fn check_successor(node: &Node, target: &str) -> Result<(), Error> {
    if node.peer().name == target {
        return Err(store::Error::AlreadyLeader.into());
    }
    match node.members().iter().find(|member| member.peer.name == target) {
        None => Err(store::Error::UnknownNode.into()),
        Some(member) if !member.voter => Err(Error::new(
            FailureKind::Refused,
            format!("{target} is a read replica and cannot lead"),
        )),
        Some(_) => Ok(()),
    }
}
