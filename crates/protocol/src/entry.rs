//! Defines and encodes [`Command`], the payload of a log entry.
//!
//! Raft also appends blank entries and membership entries; see `store::raft`.

use std::collections::BTreeMap;

use bytes::Bytes;
use common::grants::TableGrants;
use prost::Message;
use prost::encoding::{self, DecodeContext};

use crate::Position;
use crate::capture::CapturedTables;
use crate::history::{Lineage, RestoreRecord, TimelineStart};
use crate::request::{IdempotencyKey, RequestKind, RowidState, SessionCounters, Statement, WriteRequest};
use crate::time_zone::TimeZone;
use crate::version::{ClusterVersion, UnsupportedVersion};

/// A replicated command: the content of a log entry.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Command {
    /// The [`ClusterVersion`] whose rules apply to this command. A version that this release does not support is
    /// rejected with an error that reports it (invariant D11).
    #[prost(uint32, tag = "1")]
    pub version: u32,
    /// The action to apply. `None` is a no-op entry, which a `strong` read commits to confirm leadership.
    #[prost(oneof = "CommandAction", tags = "2, 4, 5, 6, 7, 8, 9, 10, 13")]
    pub action: Option<CommandAction>,
    /// The log position that the leader expected this command to get when it executed the command before proposing it.
    /// If the entry is appended at any other position, it has no effect, because the database state may differ from the
    /// state in which the leader executed it. If this field is `None`, the command takes effect at any position.
    #[prost(message, optional, tag = "11")]
    pub executed_at: Option<Position>,
    /// Whether the command or any of its statements returned an error when the leader executed it. Only listings of the
    /// log archive read this field. It has no effect on how the command is applied.
    #[prost(bool, tag = "12")]
    pub has_error: bool,
    /// What the leader decided about a [`TransactionCommit`]. `None` if an earlier entry with the same idempotency key
    /// has determined the outcome.
    #[prost(message, optional, boxed, tag = "14")]
    pub verdict: Option<Box<TransactionVerdict>>,
    /// The leader's running effect hash after this command, which replicas and restores compare with their own. A node
    /// whose hash differs does not apply the command. Only a command that the leader has executed in advance and a
    /// reset of the change feed have this hash.
    #[prost(fixed64, optional, tag = "15")]
    pub effect_hash: Option<u64>,
    /// Like [`Self::effect_hash`], for the rows that this command has changed. See docs/internals/formats.md#row-hash.
    #[prost(fixed64, optional, tag = "16")]
    pub row_hash: Option<u64>,
    /// The user who sent a write, a transaction or a load. `None` for an anonymous client or for the cluster itself. It
    /// has no effect on how the command is applied.
    #[prost(message, optional, tag = "17")]
    pub author: Option<Author>,
}

/// The user of a [`Command`], whose credentials the leader has verified.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Author {
    /// The first [`Self::NAME_BYTES_MAX`] bytes of the username.
    #[prost(string, tag = "1")]
    pub name: String,
    /// Whether the command may change the schema. Only the leader uses this field, before it proposes the entry.
    #[prost(enumeration = "SchemaPolicy", tag = "2")]
    pub schema_policy: i32,
    /// The tables to which the command is restricted, if any. Only the leader uses this field too.
    #[prost(message, optional, tag = "3")]
    pub grants: Option<TableGrants>,
}

/// Whether a user's writes may change the main database's `schema_version`, `user_version` or `application_id`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum SchemaPolicy {
    /// They may.
    AllowChanges = 0,
    /// A write that changes one of these values is discarded.
    RejectChanges = 1,
}

impl SchemaPolicy {
    /// Returns the policy for a command of `author`. Only a named user can be restricted.
    pub fn for_author(author: Option<&Author>) -> Self {
        author.map_or(Self::AllowChanges, Author::schema_policy)
    }
}

impl Author {
    /// Maximum length of [`Self::name`]. Every entry repeats the name.
    pub const NAME_BYTES_MAX: usize = 64;

    /// Creates the author with the username `name`, which is truncated at a character boundary if it is too long.
    pub fn new(name: &str, schema_policy: SchemaPolicy) -> Self {
        Self {
            name: name[..name.floor_char_boundary(Self::NAME_BYTES_MAX)].to_owned(),
            schema_policy: schema_policy.into(),
            grants: None,
        }
    }
}

impl Command {
    /// Creates a command of the newest version. The leader must [stamp](Self::stamp_version) it before proposing it.
    pub fn new(action: Option<CommandAction>) -> Self {
        Self {
            version: ClusterVersion::NEWEST.number(),
            action,
            executed_at: None,
            has_error: false,
            verdict: None,
            effect_hash: None,
            row_hash: None,
            author: None,
        }
    }

    /// Like [`Self::new`], for an action that a client has requested.
    pub fn with_author(action: CommandAction, author: Option<Author>) -> Self {
        Self {
            author,
            ..Self::new(Some(action))
        }
    }

    /// Removes the leader's hashes, so that replicas do not compare them.
    pub fn discard_hashes(&mut self) {
        self.effect_hash = None;
        self.row_hash = None;
    }

    /// Returns the version whose rules apply to this command. [`Self::from_bytes`] has rejected an unsupported version.
    pub fn cluster_version(&self) -> Result<ClusterVersion, UnsupportedVersion> {
        ClusterVersion::from_number(self.version)
    }

    /// Gives the command the `current` version of the cluster, unless its purpose is to raise that version.
    pub fn stamp_version(&mut self, current: ClusterVersion) {
        if !matches!(self.action, Some(CommandAction::RaiseVersion(_))) {
            self.version = current.number();
        }
    }

    /// Returns whether the command takes effect as the log entry at `position`; see [`Self::executed_at`].
    pub fn is_valid_at(&self, position: Position) -> bool {
        self.executed_at.is_none_or(|executed_at| executed_at == position)
    }

    /// Returns whether the command runs SQL or loads data.
    pub fn is_write(&self) -> bool {
        match &self.action {
            Some(CommandAction::Write(_) | CommandAction::Transaction(_) | CommandAction::Chunk(_)) => true,
            Some(CommandAction::Load(load)) => load.form() != LoadFormat::Cancel,
            Some(
                CommandAction::Settings(_)
                | CommandAction::Verify(_)
                | CommandAction::ChangeSettings(_)
                | CommandAction::Abort(_)
                | CommandAction::RaiseVersion(_),
            )
            | None => false,
        }
    }

    /// Returns the statements of a write or a transaction. Other commands have none.
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        let (plain, stamped): (&[Statement], &[TransactionStatement]) = match &self.action {
            Some(CommandAction::Write(write)) => (&write.statements, &[]),
            Some(CommandAction::Transaction(transaction)) => (&[], &transaction.statements),
            _ => (&[], &[]),
        };
        plain
            .iter()
            .chain(stamped.iter().flat_map(|stamped| &stamped.statement))
    }

    /// Returns the command's idempotency key, if it has one.
    pub fn key(&self) -> Option<&IdempotencyKey> {
        match self.action.as_ref()? {
            CommandAction::Write(write) => write.key.as_ref(),
            CommandAction::Load(load) => load.key.as_ref(),
            CommandAction::Transaction(transaction) => transaction.key.as_ref(),
            CommandAction::Abort(abort) => abort.key.as_ref(),
            _ => None,
        }
    }

    /// Returns the sum of [`Statement::overhead_bytes`] over all statements.
    pub fn overhead_bytes(&self) -> usize {
        self.statements().map(Statement::overhead_bytes).sum()
    }

    /// Returns the time at which the command was proposed, in microseconds since the Unix epoch. Returns `None` for
    /// commands that carry no timestamp, i.e. all except writes, loads, transaction commits and changes of
    /// `foreign_keys` or `time_zone`.
    pub fn clock_us(&self) -> Option<i64> {
        match &self.action {
            Some(CommandAction::Write(write)) => Some(write.clock_us),
            Some(CommandAction::Load(load)) => Some(load.clock_us),
            Some(CommandAction::Transaction(transaction)) => Some(transaction.clock_us),
            Some(CommandAction::ChangeSettings(change)) if change.clock_us != 0 => Some(change.clock_us),
            Some(
                CommandAction::Settings(_)
                | CommandAction::Chunk(_)
                | CommandAction::Verify(_)
                | CommandAction::ChangeSettings(_)
                | CommandAction::Abort(_)
                | CommandAction::RaiseVersion(_),
            )
            | None => None,
        }
    }

    /// Sets the time that [`Self::clock_us`] returns. Does nothing if the command carries no timestamp.
    pub fn set_clock_us(&mut self, clock_us: i64) {
        match &mut self.action {
            Some(CommandAction::Write(write)) => write.clock_us = clock_us,
            Some(CommandAction::Load(load)) => load.clock_us = clock_us,
            Some(CommandAction::Transaction(transaction)) => transaction.clock_us = clock_us,
            Some(CommandAction::ChangeSettings(change)) if change.clock_us != 0 => change.clock_us = clock_us,
            Some(
                CommandAction::Settings(_)
                | CommandAction::Chunk(_)
                | CommandAction::Verify(_)
                | CommandAction::ChangeSettings(_)
                | CommandAction::Abort(_)
                | CommandAction::RaiseVersion(_),
            )
            | None => {}
        }
    }

    /// Encodes the command for the log.
    pub fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// Decodes the output of [`Self::to_bytes`] without copying BLOBs.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, Error> {
        let command = Self::decode(bytes)?;
        command.cluster_version().map_err(Error::Version)?;
        Ok(command)
    }
}

/// An error while decoding a command.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The bytes are not a valid protobuf encoding of a command.
    #[error("could not decode command: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// The command was written by an incompatible release.
    #[error("the command has {0}")]
    Version(UnsupportedVersion),
}

/// An operation on the database.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum CommandAction {
    /// Executes a write request.
    #[prost(message, tag = "2")]
    Write(WriteRequest),
    /// Initializes the cluster settings.
    #[prost(message, tag = "4")]
    Settings(ClusterSettings),
    /// Stores one chunk of the data uploaded for a load (a database import).
    #[prost(message, tag = "5")]
    Chunk(LoadChunk),
    /// Finishes a load: imports the stored chunks into the database, or discards them.
    #[prost(message, tag = "6")]
    Load(LoadEntry),
    /// Makes every node verify one range of its database at this log index, so that a consistency check can compare the
    /// hashes. Does not modify the database.
    #[prost(message, tag = "7")]
    Verify(VerifyEntry),
    /// Changes cluster settings, effective from the next entry.
    #[prost(message, tag = "8")]
    ChangeSettings(SettingsChange),
    /// Commits an interactive transaction, unless it conflicts with another write.
    #[prost(message, tag = "9")]
    Transaction(TransactionCommit),
    /// Prevents an interactive transaction from committing. Has no effect if the transaction has already committed.
    #[prost(message, tag = "10")]
    Abort(AbortTransaction),
    /// Raises the cluster version to [`Command::version`].
    #[prost(message, tag = "13")]
    RaiseVersion(RaiseVersion),
}

/// The first command of a new [`ClusterVersion`]. It has no timestamp, and does not count as a write.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RaiseVersion {
    /// The leader's time zone, which becomes the cluster's if the stored settings have none.
    #[prost(message, optional, tag = "1")]
    pub time_zone: Option<TimeZone>,
}

/// The COMMIT of an interactive transaction. The client has already run the statements, over several requests, in a
/// fork (a private copy-on-write view of the database) on one node.
///
/// The leader replays the statements, and commits them if every result matches the digest of the result that the client
/// received. Otherwise the transaction fails with a conflict and has no effect. The other replicas follow the leader's
/// [`TransactionVerdict`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionCommit {
    /// The statements in execution order, including failed statements.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<TransactionStatement>,
    /// Identifies the version of the database content that the fork was created from. Every write and every load
    /// produces a new version.
    #[prost(uint64, tag = "2")]
    pub base: u64,
    /// Whether the transaction may commit only if the database content is unchanged since `base`. This is set when
    /// replaying the statements cannot validate their results, either because a result could differ between nodes or
    /// because the transaction's reads took so many SQLite VM steps that repeating them would be too expensive.
    #[prost(bool, tag = "3")]
    pub requires_unchanged_base: bool,
    /// Whether foreign keys were enforced in the fork.
    #[prost(bool, tag = "4")]
    pub foreign_keys: bool,
    /// How long the leader may take to replay the statements, in microseconds: the sum of their timeouts. 0 means no
    /// limit.
    #[prost(uint64, tag = "5")]
    pub timeout_us: u64,
    /// `last_insert_rowid()` of the session at BEGIN.
    #[prost(sint64, tag = "6")]
    pub last_insert_rowid: i64,
    /// `changes()` of the session at BEGIN.
    #[prost(sint64, tag = "7")]
    pub changes: i64,
    /// `total_changes()` of the session at BEGIN.
    #[prost(sint64, tag = "8")]
    pub total_changes: i64,
    /// Time of the COMMIT, in microseconds since the Unix epoch. Each statement has its own timestamp.
    #[prost(sint64, tag = "9")]
    pub clock_us: i64,
    /// The idempotency key, which this entry shares with its retries and with any [`AbortTransaction`] for the same
    /// transaction. The first of these entries in the log determines the outcome.
    #[prost(message, optional, tag = "10")]
    pub key: Option<IdempotencyKey>,
    /// How long the COMMIT may wait for the write lock, in milliseconds, if the session has set `PRAGMA busy_timeout`.
    /// Only the leader uses this field, before it proposes the entry.
    #[prost(uint32, optional, tag = "11")]
    pub busy_timeout_ms: Option<u32>,
    /// The [`RowidState`] of the session at BEGIN.
    #[prost(enumeration = "RowidState", tag = "12")]
    pub rowid_state: i32,
    /// Whether results withhold hidden rowids, as they do in `BEGIN CONCURRENT`.
    #[prost(bool, tag = "13")]
    pub withholds_hidden_rowids: bool,
}

impl TransactionCommit {
    /// Creates an empty transaction of a session that has `counters` at BEGIN.
    pub fn with_counters(counters: SessionCounters) -> Self {
        let SessionCounters {
            last_insert_rowid,
            changes,
            total_changes,
            rowid_state,
        } = counters;
        Self {
            last_insert_rowid,
            changes,
            total_changes,
            rowid_state,
            ..Self::default()
        }
    }

    /// Returns the session's counters at BEGIN.
    pub fn initial_counters(&self) -> SessionCounters {
        SessionCounters {
            last_insert_rowid: self.last_insert_rowid,
            changes: self.changes,
            total_changes: self.total_changes,
            rowid_state: self.rowid_state,
        }
    }
}

/// A statement of a [`TransactionCommit`], with a digest of the result that the client received.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionStatement {
    /// The statement.
    #[prost(message, optional, tag = "1")]
    pub statement: Option<Statement>,
    /// A [`RequestKind`] that selects whether the statement follows the rules of `/db/execute` or `/db/request`.
    #[prost(enumeration = "RequestKind", tag = "2")]
    pub kind: i32,
    /// The time at which the statement ran in the fork, in microseconds since the Unix epoch. Replay uses the same
    /// time, so that date and time functions return the same values.
    #[prost(sint64, tag = "3")]
    pub clock_us: i64,
    /// Seed for `random()` and `randomblob()`.
    #[prost(fixed64, tag = "4")]
    pub seed: u64,
    /// Whether the statement is a query without side effects. The leader does not replay it if it precedes the
    /// transaction's first write, and the database content is unchanged since [`TransactionCommit::base`]. A search of
    /// the log archive omits it.
    #[prost(bool, tag = "5")]
    pub can_skip: bool,
    /// A 16-byte hash of the result that the client received.
    #[prost(bytes = "bytes", tag = "6")]
    pub digest: Bytes,
    /// The rowid that the statement inserted, if its result can reveal that rowid. It only selects the [`ConflictCause`].
    #[prost(sint64, optional, tag = "7")]
    pub revealed_rowid: Option<i64>,
}

/// The leader's decision about a [`TransactionCommit`]. The default is a conflict.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionVerdict {
    /// Whether the transaction has committed.
    #[prost(bool, tag = "1")]
    pub is_committed: bool,
    /// For a commit, one record per element of [`TransactionCommit::statements`].
    #[prost(message, repeated, tag = "2")]
    pub statements: Vec<StatementRecord>,
    /// Whether the transaction ran an INSERT, UPDATE or DELETE. Only then do the next entries see its
    /// `last_insert_rowid()` and `changes()`.
    #[prost(bool, tag = "3")]
    pub has_dml: bool,
    /// For a conflict, its [`ConflictCause`].
    #[prost(enumeration = "ConflictCause", tag = "4")]
    pub conflict_cause: i32,
}

/// Why the replay of a transaction did not return the results that the client received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum ConflictCause {
    /// Another client changed data that the transaction read or wrote.
    ChangedData = 0,
    /// An insert generated a different rowid.
    GeneratedId = 1,
}

impl ConflictCause {
    /// Returns the error code in the reply to the COMMIT entry.
    pub fn code(self) -> &'static str {
        match self {
            Self::ChangedData => "transaction_conflict",
            Self::GeneratedId => "generated_id_conflict",
        }
    }

    /// Returns the cause whose [`Self::code`] is `code`, if any.
    pub fn from_code(code: &str) -> Option<Self> {
        [Self::ChangedData, Self::GeneratedId]
            .into_iter()
            .find(|cause| cause.code() == code)
    }
}

/// What a [`TransactionStatement`] did on the leader.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct StatementRecord {
    /// The effect that replicas must reproduce. `None` if they skip the statement, e.g. because it is a query.
    #[prost(message, optional, tag = "1")]
    pub effect: Option<StatementEffect>,
    /// The session's counters after the statement.
    #[prost(message, required, tag = "2")]
    pub counters: SessionCounters,
}

/// The effect of a SQL string, up to its last statement that may have changed the database or the connection. For
/// example, the effect of `DELETE FROM t; SELECT absent` is that of the DELETE. It contains no text, because the wording
/// of errors can differ between builds. The entry's row hash covers the rows and their IDs.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct StatementEffect {
    /// How many statements of the string replicas execute.
    #[prost(uint64, tag = "1")]
    pub statement_count: u64,
    /// The number of rows that those statements have inserted, updated or deleted, without triggers and cascades.
    #[prost(uint64, tag = "2")]
    pub row_count: u64,
    /// SQLite's primary result code if the last of those statements failed, as with `OR FAIL`, and otherwise 0.
    #[prost(int32, tag = "4")]
    pub error_code: i32,
}

/// Aborts a transaction whose COMMIT has an unknown outcome, unless that COMMIT is already in the log.
///
/// This entry has the same idempotency key as the [`TransactionCommit`]. Whichever of the two comes first in the log
/// determines the outcome.
#[derive(Clone, PartialEq, prost::Message)]
pub struct AbortTransaction {
    /// The idempotency key of the transaction's COMMIT.
    #[prost(message, optional, tag = "1")]
    pub key: Option<IdempotencyKey>,
}

/// The payload of [`CommandAction::Verify`], which names one range of a verification pass.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct VerifyEntry {
    /// The log index of the entry that began the pass, or 0 if this entry begins a new pass.
    #[prost(uint64, tag = "1")]
    pub pass_index: u64,
    /// The log index of the entry whose range ended at `start`, or 0 if this is the first range.
    #[prost(uint64, tag = "2")]
    pub previous_index: u64,
    /// Where the range starts, or `None` if this is the first range.
    #[prost(message, optional, tag = "3")]
    pub start: Option<RangeStart>,
    /// The range ends at the first row with which this many bytes have been hashed.
    #[prost(uint64, tag = "4")]
    pub bytes_max: u64,
}

/// The position in a database at which a range of a verification starts.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RangeStart {
    /// The name of the table. If the table no longer exists, the range starts at the next table by name.
    #[prost(string, tag = "1")]
    pub table: String,
    /// The rowid or the primary key of the last row before the range. Each value is a type byte followed by the data.
    #[prost(bytes = "bytes", repeated, tag = "2")]
    pub after_key: Vec<Bytes>,
}

/// One chunk of the data for a load (a database import). Storing the same chunk again has no effect.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct LoadChunk {
    /// The load's ID: a random number generated by the node that received the load request.
    #[prost(fixed64, tag = "1")]
    pub load_id: u64,
    /// Offset of this chunk's first byte within the uploaded data.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The chunk's data.
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
    /// Whether the load has the format [`LoadFormat::Tables`], whose chunks the leader accepts while writes are paused.
    /// It has no effect on how the chunk is applied.
    #[prost(bool, tag = "4")]
    pub is_table_script: bool,
}

/// Finishes a load (a database import) by importing or discarding the [`LoadChunk`]s that earlier entries stored.
///
/// `clock_us` and `seed` have the same meaning as in [`WriteRequest`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct LoadEntry {
    /// The ID of the load to finish; see [`LoadChunk::load_id`].
    #[prost(fixed64, tag = "1")]
    pub load_id: u64,
    /// Total size of the uploaded data in bytes. The load is rejected if the stored chunks add up to a different size.
    #[prost(uint64, tag = "2")]
    pub bytes: u64,
    /// Format of the stored data, a [`LoadFormat`].
    #[prost(enumeration = "LoadFormat", tag = "3")]
    pub form: i32,
    /// Proposal time, in microseconds since the Unix epoch.
    #[prost(sint64, tag = "4")]
    pub clock_us: i64,
    /// Seed for `random()` and `randomblob()` in SQL text.
    #[prost(fixed64, tag = "5")]
    pub seed: u64,
    /// Idempotency key, which makes the load safe to retry.
    #[prost(message, optional, tag = "6")]
    pub key: Option<IdempotencyKey>,
    /// The settings and the ancestry of a file that was restored from a backup repository.
    #[prost(message, optional, boxed, tag = "7")]
    pub restore: Option<Box<RestoreRecord>>,
    /// Set if the data is the script of an undo.
    #[prost(message, optional, tag = "8")]
    pub undo: Option<UndoRecord>,
    /// The counters of the client's session, with which a script begins. Without a session, they are zero. Version 8
    /// ignores this field, and uses the counters of the previous write.
    #[prost(message, optional, tag = "9")]
    pub counters: Option<SessionCounters>,
}

/// Identifies a [`LoadFormat::Tables`] script as the undo of earlier entries.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct UndoRecord {
    /// The indexes of the entries that are undone, in ascending order.
    #[prost(uint64, repeated, packed = "false", tag = "1")]
    pub undone_indexes: Vec<u64>,
    /// The last entry that the plan takes into account. The undo fails if a load has succeeded after that entry.
    #[prost(uint64, tag = "2")]
    pub planned_index: u64,
}

/// The format of a load's data, which determines how the data is imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum LoadFormat {
    /// No data: the load is canceled.
    Cancel = 0,
    /// A SQLite file, validated by the proposer, that replaces the database.
    File = 1,
    /// SQL text, such as a dump, whose statements are all executed when this one entry is applied.
    Sql = 2,
    /// A validated SQLite file that replaces the database of a single-node cluster (`/boot`). The file is stored on
    /// that node only, and is not in the log.
    Boot = 3,
    /// A SQLite file, validated by the proposer, that replaces the database only if it has never been written to. Used
    /// to restore a new cluster from a backup.
    Restore = 4,
    /// The script of a table restore or an undo. It is executed like [`Self::Sql`], but its values are binary.
    Tables = 5,
}

/// The payload of [`CommandAction::ChangeSettings`]. A field that is `None` leaves its setting unchanged.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct SettingsChange {
    /// Whether foreign keys are enforced.
    #[prost(bool, optional, tag = "1")]
    pub foreign_keys: Option<bool>,
    /// The enabled extensions.
    #[prost(message, optional, tag = "2")]
    pub extensions: Option<ExtensionSet>,
    /// Whether the leader takes automatic backups.
    #[prost(bool, optional, tag = "3")]
    pub auto_backups: Option<bool>,
    /// Whether row changes are captured.
    #[prost(bool, optional, tag = "4")]
    pub captures_changes: Option<bool>,
    /// Whether change feed consumers must discard and rebuild their copies of the data when they reach this entry.
    /// Unlike the other fields, this field does not change a stored setting.
    #[prost(bool, tag = "5")]
    pub resets_change_feed: bool,
    /// A timeline to add to [`ClusterSettings::lineage`].
    #[prost(message, optional, tag = "6")]
    pub begins_timeline: Option<TimelineStart>,
    /// The identity of a node whose repair to add to [`ClusterSettings::lineage`].
    #[prost(fixed64, optional, tag = "7")]
    pub repaired_node: Option<u64>,
    /// When a change of `foreign_keys` or `time_zone` was proposed, in microseconds since the Unix epoch, and otherwise
    /// 0. A restore installs those settings, so a restore to a time has to order the change among the writes.
    #[prost(sint64, tag = "8")]
    pub clock_us: i64,
    /// See [`ClusterSettings::pauses_writes`].
    #[prost(bool, optional, tag = "20")]
    pub pauses_writes: Option<bool>,
    /// See [`ClusterSettings::time_zone`].
    #[prost(message, optional, tag = "21")]
    pub time_zone: Option<TimeZone>,
    /// The tables to capture if `captures_changes` is true. `None` means all tables.
    #[prost(message, optional, tag = "22")]
    pub captured_tables: Option<CapturedTables>,
    /// Whether the tables that are already captured remain so.
    #[prost(bool, tag = "23")]
    pub adds_captured_tables: bool,
}

/// A set of SQLite extensions. The wrapper lets [`SettingsChange`] distinguish an empty set from an unchanged setting.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ExtensionSet {
    /// The extensions, sorted by name.
    #[prost(message, repeated, tag = "1")]
    pub extensions: Vec<ExtensionId>,
}

/// Identifies a SQLite extension.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct ExtensionId {
    /// Name of a built-in extension, such as `vec`, or file name of a shared library, such as `rot13.so`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The hash of the shared library, keyed by platform; empty for a built-in extension.
    #[prost(btree_map = "string, string", tag = "2")]
    pub hashes: BTreeMap<String, String>,
}

/// Cluster-wide settings. They are replicated because they affect the results of SQL statements, and so must be
/// identical on all nodes. The first leader initializes the settings from its command-line flags, and later entries may
/// change them.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ClusterSettings {
    /// Whether foreign keys are enforced (`-fk`). This field is encoded even if it is false, so that the encoded
    /// settings are never empty. An empty encoding means that the settings have not been initialized.
    #[prost(bool, required, tag = "1")]
    pub foreign_keys: bool,
    /// The extensions that every connection loads, sorted by name.
    #[prost(message, repeated, tag = "4")]
    pub extensions: Vec<ExtensionId>,
    /// Whether automatic backups are disabled.
    #[prost(bool, tag = "5")]
    pub auto_backups_off: bool,
    /// Whether row changes are captured for CDC and the change feed. Capture disables SQLite's truncate optimization,
    /// so a `DELETE` without `WHERE` deletes row by row.
    #[prost(bool, tag = "6")]
    pub captures_changes: bool,
    /// What the database descends from, or `None` until the cluster first stores a backup.
    #[prost(message, optional, tag = "7")]
    pub lineage: Option<Lineage>,
    /// The index of the last load or undo that succeeded, or 0.
    #[prost(uint64, tag = "12")]
    pub last_load_index: u64,
    /// Whether the leader proposes no [write](Command::is_write), except for an undo or a table restore. This has no
    /// effect on how an entry is applied. False is not encoded, so a release without this field stores the same bytes
    /// while writes are on.
    #[prost(bool, tag = "20")]
    pub pauses_writes: bool,
    /// The time zone of all writes and reads. Version 8 never stores one, and its writes use UTC.
    #[prost(message, optional, tag = "21")]
    pub time_zone: Option<TimeZone>,
    /// The tables whose row changes are stored while `captures_changes` is true. `None` means all tables, and is the only
    /// value in version 8.
    #[prost(message, optional, tag = "22")]
    pub captured_tables: Option<CapturedTables>,
}

/// The tag of [`ClusterSettings::pauses_writes`].
const PAUSES_WRITES_TAG: u32 = 20;

impl ClusterSettings {
    /// Returns the tables whose row changes are stored, or `None` if change capture is off.
    pub fn find_captured_tables(&self) -> Option<CapturedTables> {
        self.captures_changes
            .then(|| self.captured_tables.clone().unwrap_or_else(CapturedTables::all))
    }

    /// Returns [`Self::pauses_writes`] of the `stored` settings. Skips the other fields, because it runs for every write.
    pub fn decode_pauses_writes(mut stored: &[u8]) -> bool {
        while !stored.is_empty()
            && let Ok((tag, wire_type)) = encoding::decode_key(&mut stored)
        {
            if tag == PAUSES_WRITES_TAG {
                return encoding::decode_varint(&mut stored).is_ok_and(|value| value != 0);
            }
            if encoding::skip_field(wire_type, tag, &mut stored, DecodeContext::default()).is_err() {
                break;
            }
        }
        false
    }

    /// Decodes the settings stored in a database. Returns `None` if they have not been initialized.
    pub fn decode_stored(bytes: &Bytes) -> Option<Self> {
        // Decoding should not fail: Quorlite wrote these bytes to a table that users cannot modify.
        (!bytes.is_empty()).then(|| Self::decode(bytes.clone()).unwrap_or_default())
    }
}
