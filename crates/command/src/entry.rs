//! Defines the content of a log entry, a [`Command`], and encodes it.
//!
//! Consensus adds entries of its own, blank ones and memberships; see `store::raft`.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;

use crate::request::{Key, Kind, Statement, WriteRequest};

/// The version that this release writes; a newer one in a log is refused by name (D11).
pub const VERSION: u32 = 2;

/// A replicated command: the content of a log entry.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Command {
    /// Format version of the command, [`VERSION`].
    #[prost(uint32, tag = "1")]
    pub version: u32,
    /// The change to make; `None` changes nothing (the empty entry of a strong read).
    #[prost(oneof = "Action", tags = "2, 3, 4, 5, 6, 7, 8, 9, 10")]
    pub action: Option<Action>,
}

impl Command {
    /// Creates a command of this release's version.
    pub fn new(action: Option<Action>) -> Self {
        Self {
            version: VERSION,
            action,
        }
    }

    /// Returns the sum of [`Statement::overhead_bytes`] over all statements.
    pub fn overhead_bytes(&self) -> usize {
        match &self.action {
            Some(Action::Write(write)) => write.statements.iter().map(Statement::overhead_bytes).sum(),
            Some(Action::Transaction(transaction)) => {
                let statements = transaction.statements.iter().flat_map(|stamped| &stamped.statement);
                statements.map(Statement::overhead_bytes).sum()
            }
            _ => 0,
        }
    }

    /// Returns the time of the proposal, in microseconds since 1970 UTC, if the result depends on it.
    pub fn clock_us(&self) -> Option<i64> {
        match &self.action {
            Some(Action::Write(write)) => Some(write.clock_us),
            Some(Action::Load(load)) => Some(load.clock_us),
            Some(Action::Transaction(transaction)) => Some(transaction.clock_us),
            Some(
                Action::Skip(_)
                | Action::Settings(_)
                | Action::Chunk(_)
                | Action::Verify(_)
                | Action::Change(_)
                | Action::Abort(_),
            )
            | None => None,
        }
    }

    /// Sets the time that [`Self::clock_us`] returns.
    pub fn set_clock(&mut self, clock_us: i64) {
        match &mut self.action {
            Some(Action::Write(write)) => write.clock_us = clock_us,
            Some(Action::Load(load)) => load.clock_us = clock_us,
            Some(Action::Transaction(transaction)) => transaction.clock_us = clock_us,
            Some(
                Action::Skip(_)
                | Action::Settings(_)
                | Action::Chunk(_)
                | Action::Verify(_)
                | Action::Change(_)
                | Action::Abort(_),
            )
            | None => {}
        }
    }

    /// Encodes the command for the log.
    pub fn to_bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    /// Decodes the bytes of [`Self::to_bytes`], without copying blobs.
    ///
    /// # Errors
    ///
    /// [`Error::Malformed`] and [`Error::Version`].
    pub fn from_bytes(bytes: Bytes) -> Result<Self, Error> {
        let command = Self::decode(bytes)?;
        if command.version > VERSION {
            return Err(Error::Version { found: command.version });
        }
        Ok(command)
    }
}

/// An error while decoding a command.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The bytes are no protobuf message of this shape.
    #[error("decode command: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// Written by a newer release.
    #[error("command has version {found}, this release reads up to {VERSION}: upgrade this node")]
    Version {
        /// The version found.
        found: u32,
    },
}

/// An operation on the database.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Action {
    /// Run a write request.
    #[prost(message, tag = "2")]
    Write(WriteRequest),
    /// Skip the entry at this index when it is due to be applied. Operators get past an entry that blocks the nodes with this.
    #[prost(message, tag = "3")]
    Skip(Skip),
    /// Fix the cluster's settings.
    #[prost(message, tag = "4")]
    Settings(Settings),
    /// Store a piece of the data to load.
    #[prost(message, tag = "5")]
    Chunk(Chunk),
    /// Load the collected pieces, or discard them.
    #[prost(message, tag = "6")]
    Load(Load),
    /// Hash the content after this entry, for comparison with the other nodes. Changes nothing.
    #[prost(message, tag = "7")]
    Verify(Verify),
    /// Change some of the cluster's settings, from the next entry on.
    #[prost(message, tag = "8")]
    Change(SettingsChange),
    /// Run a transaction again that a client has run in a private fork, and commit it if the results are the same.
    #[prost(message, tag = "9")]
    Transaction(Transaction),
    /// Keep a transaction from committing, unless it has committed before.
    #[prost(message, tag = "10")]
    Abort(AbortTransaction),
}

/// The COMMIT of a transaction that its client ran over several requests, in a private fork of one node.
///
/// Each replica runs the statements again, and commits them if each result equals its digest. Otherwise the transaction ends
/// in a conflict, and has no effect.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Transaction {
    /// The statements in order, those that failed included.
    #[prost(message, repeated, tag = "1")]
    pub statements: Vec<TransactionStatement>,
    /// Identity of the content from which the fork was made. Each write and each load gives the content another one.
    #[prost(uint64, tag = "2")]
    pub base: u64,
    /// Whether the transaction may only commit if no content has changed since `base`: a result may differ between nodes, or the
    /// reads took too many steps to run again.
    #[prost(bool, tag = "3")]
    pub is_once: bool,
    /// Whether foreign keys were enforced in the fork.
    #[prost(bool, tag = "4")]
    pub foreign_keys: bool,
    /// Virtual-machine steps that all statements together may take; 0 means the usual number.
    #[prost(uint64, tag = "5")]
    pub steps_max: u64,
    /// `last_insert_rowid()` of the session at BEGIN.
    #[prost(sint64, tag = "6")]
    pub last_insert_rowid: i64,
    /// `changes()` of the session at BEGIN.
    #[prost(sint64, tag = "7")]
    pub changes: i64,
    /// `total_changes()` of the session at BEGIN.
    #[prost(sint64, tag = "8")]
    pub total_changes: i64,
    /// Time of the COMMIT, in microseconds since 1970 UTC. Each statement runs at its own time.
    #[prost(sint64, tag = "9")]
    pub clock_us: i64,
    /// Decides between this entry, its repetitions and an [`AbortTransaction`].
    #[prost(message, optional, tag = "10")]
    pub key: Option<Key>,
}

/// A statement of a [`Transaction`], and what its client was shown.
#[derive(Clone, PartialEq, prost::Message)]
pub struct TransactionStatement {
    /// The statement.
    #[prost(message, optional, tag = "1")]
    pub statement: Option<Statement>,
    /// The endpoint's rules.
    #[prost(enumeration = "Kind", tag = "2")]
    pub kind: i32,
    /// Time at which the statement ran in the fork, in microseconds since 1970 UTC. It runs again at exactly this time.
    #[prost(sint64, tag = "3")]
    pub clock_us: i64,
    /// Seed of `random()` and `randomblob()`.
    #[prost(fixed64, tag = "4")]
    pub seed: u64,
    /// Whether the statement only reads, and may be left out if no content has changed since [`Transaction::base`].
    #[prost(bool, tag = "5")]
    pub can_skip: bool,
    /// Hash of the result that the client was shown, 16 bytes.
    #[prost(bytes = "bytes", tag = "6")]
    pub digest: Bytes,
}

/// The end of a transaction whose outcome is unknown to its client or its node.
///
/// Either this entry or the [`Transaction`] with the same key stands first in the log, and decides.
#[derive(Clone, PartialEq, prost::Message)]
pub struct AbortTransaction {
    /// The key of the COMMIT.
    #[prost(message, optional, tag = "1")]
    pub key: Option<Key>,
}

/// See [`Action::Verify`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Verify {}

/// A piece of the data to load. A piece that was stored before changes nothing.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Chunk {
    /// The load that the piece belongs to: a random number, drawn by the node that received the load.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Offset of the first byte within the load.
    #[prost(uint64, tag = "2")]
    pub offset: u64,
    /// The bytes.
    #[prost(bytes = "bytes", tag = "3")]
    pub bytes: Bytes,
}

/// The end of a load.
///
/// `clock_us` and `seed` serve as in a [`WriteRequest`].
#[derive(Clone, PartialEq, prost::Message)]
pub struct Load {
    /// The load.
    #[prost(fixed64, tag = "1")]
    pub load: u64,
    /// Size of the whole load in bytes; a load of another size is refused.
    #[prost(uint64, tag = "2")]
    pub bytes: u64,
    /// Kind of the collected bytes, a [`Form`].
    #[prost(enumeration = "Form", tag = "3")]
    pub form: i32,
    /// Time of the proposal, in microseconds since 1970 UTC.
    #[prost(sint64, tag = "4")]
    pub clock_us: i64,
    /// Seed of `random()` and `randomblob()` in SQL text.
    #[prost(fixed64, tag = "5")]
    pub seed: u64,
    /// Makes a retry harmless.
    #[prost(message, optional, tag = "6")]
    pub key: Option<Key>,
}

/// The kind of data that a load has collected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub enum Form {
    /// No data: the load is cancelled.
    Nothing = 0,
    /// A SQLite file, validated by the proposer: it replaces the database.
    File = 1,
    /// SQL text: it runs as one unit.
    Text = 2,
    /// A SQLite file that only the one node of the cluster has, validated: it replaces the database (`/boot`).
    Boot = 3,
    /// A SQLite file, validated by the proposer: it replaces the database if nothing was ever written to that. A new cluster is
    /// restored from a backup in this way.
    Restore = 4,
}

/// See [`Action::Skip`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Skip {
    /// The log index to pass over.
    #[prost(uint64, tag = "1")]
    pub index: u64,
}

/// See [`Action::Change`]. Settings that are `None` stay as they are.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct SettingsChange {
    /// Foreign keys are enforced.
    #[prost(bool, optional, tag = "1")]
    pub foreign_keys: Option<bool>,
    /// The extensions in force.
    #[prost(message, optional, tag = "2")]
    pub extensions: Option<ExtensionSet>,
    /// Leaders make automatic backups.
    #[prost(bool, optional, tag = "3")]
    pub auto_backups: Option<bool>,
    /// Row changes are captured.
    #[prost(bool, optional, tag = "4")]
    pub captures_changes: Option<bool>,
}

/// Extensions of SQLite, sorted by name.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ExtensionSet {
    /// All of them.
    #[prost(message, repeated, tag = "1")]
    pub extensions: Vec<Extension>,
}

/// An extension of SQLite.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub struct Extension {
    /// Name of a built-in extension, such as `vec`, or file name of a shared library, such as `rot13.so`.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The hash of the library's bytes, by platform; none for one that is compiled in.
    #[prost(btree_map = "string, string", tag = "2")]
    pub hashes: BTreeMap<String, String>,
}

/// Settings that change results: cluster state. The flags of the node that leads first fix them; an entry may change them.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Settings {
    /// Foreign keys are enforced (`-fk`).
    #[prost(bool, tag = "1")]
    pub foreign_keys: bool,
    /// The SQLite version that the cluster runs.
    #[prost(string, tag = "3")]
    pub sqlite: String,
    /// The extensions that every connection loads, sorted by name.
    #[prost(message, repeated, tag = "4")]
    pub extensions: Vec<Extension>,
    /// No leader makes automatic backups.
    #[prost(bool, tag = "5")]
    pub auto_backups_off: bool,
    /// Row changes are captured: SQLite then deletes row by row where it otherwise empties a table, which takes more steps.
    #[prost(bool, tag = "6")]
    pub captures_changes: bool,
}

impl Settings {
    /// Decodes the settings that a database keeps; `None` before they are fixed.
    pub fn stored(bytes: &Bytes) -> Option<Self> {
        // Written by this program and read back from a table that users cannot write.
        (!bytes.is_empty()).then(|| Self::decode(bytes.clone()).unwrap_or_default())
    }
}
