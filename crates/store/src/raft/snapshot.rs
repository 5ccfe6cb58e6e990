//! Transfers whole databases between nodes.
//!
//! The leader pushes its database to a follower that needs purged log entries ([`send`]). A node that must replace its
//! own database pulls the leader's copy (a *resync*). In both cases the sender *pins* the database, i.e. opens a read
//! transaction on it, and streams this *copy* in chunks while writes continue. The receiver stores it as a new
//! *generation*, a numbered directory that contains one database:
//!
//! ```text
//!  sender:    Header(copy ID) ─►               ─► Chunk, … ─► LoadData, … ─► Changes, … ─► End(XXH3)
//!  receiver:                   ─► Start(offset)   Progress, Progress, …                     checked ─► installed ─► Done
//! ```
//!
//! The sender shares a copy between receivers, and keeps it after an interruption ([`outgoing`]). The receiver keeps
//! what it has received, even across a restart ([`incoming`]). The next attempt therefore continues at the same offset,
//! unless the header names another copy.
//!
//! Invariants:
//!
//! * The transfer includes the data of `/db/load` imports in progress, up to the length that the database records for
//!   each. It also includes the captured row changes that the receiver is missing and has room for.
//! * The position and membership in the header are read in the same transaction as the pages.
//! * A database is used only if it is complete, matches the sender's length and XXH3 hash, and passes SQLite's
//!   integrity check (invariant D7). The hash covers the bytes of all attempts.
//! * No step has a deadline. A transfer only times out if one side is silent, or if the receiver makes no progress.
//! * Both sides buffer only a few chunks, regardless of the database size (invariant D12).

mod changes_budget;
mod copy;
pub(super) mod frames;
pub(crate) mod incoming;
pub(crate) mod outgoing;
pub(crate) mod send;

use std::sync::Arc;

use sqlite::{DatabaseReceiver, PendingGeneration, StreamSummary};

use crate::database::Databases;
use crate::error::Error;
use crate::raft::proposal::TypeConfig;
use crate::raft::snapshot::frames::CHUNK_BYTES;

/// The snapshot data that openraft passes between the state machine and the network.
pub(crate) enum SnapshotData {
    /// The current database of a node in this process. No read transaction is opened on the database until it is sent
    /// or installed.
    Local(Arc<Databases>),
    /// A database that has been received and verified, but not installed yet.
    Received(PendingGeneration),
}

pub(super) type Snapshot = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// Converts snapshot data to a generation that can be installed, copying the database if it is local.
pub(crate) fn into_generation(data: SnapshotData, databases: &Databases) -> Result<PendingGeneration, Error> {
    let (copy, mut pages) = match data {
        SnapshotData::Received(pending) => return Ok(pending),
        SnapshotData::Local(source) => copy::pin(&source, 0)?,
    };
    let mut incoming = DatabaseReceiver::open(databases.begin_generation()?, copy.id, 0, &mut |_, _| true)?;
    while incoming.bytes() < copy.bytes {
        incoming.write(&pages.read(incoming.bytes(), CHUNK_BYTES)?)?;
    }
    let sent = StreamSummary {
        digest: pages.digest(),
        position: Some(copy.position),
    };
    Ok(incoming.finish(sent, databases.options(), &mut |_, _| true)?)
}
