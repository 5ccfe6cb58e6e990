//! Implements openraft's state machine: collects committed entries into batches, has [`apply`] run them, and answers the clients
//! that wait.
//!
//! ```text
//!  openraft ──► StateMachine ──► Batch ──► apply ──► replies to clients
//!                                  ▲         │
//!                                  └─ pause ◄┘ too little room, or an entry that must not be applied yet (ApplyWait)
//! ```
//!
//! A snapshot is not a copy. Building one makes an index durable in SQLite. Its data is the database itself, which is pinned when
//! a follower needs all of it.
//!
//! Invariants:
//! * A reply leaves after the commit of the batch that holds its entry.
//! * A failure of the node is reported once, stops consensus here, and is never an answer (D4).
//! * Entries are applied in order, none twice (D2), and under the cluster's flags (D3).

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use command::Position;
use command::entry::Action;
use command::request::WriteReply;
use futures_util::{Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use sqlite::Building;
use tokio::time::Instant;

use crate::apply::thread::Executor;
use crate::apply::{self, Applied, Body};
use crate::config::Flags;
use crate::database::Databases;
use crate::environment::Runner;
use crate::error::chain;
use crate::health;
use crate::member::NodeId;
use crate::raft::log_storage::LogStorage;
use crate::raft::progress::{ApplyRetryMode, NodeProgress, Pauses};
use crate::raft::proposal::{
    Answer, Entry, LogId, Responder, SnapshotMeta, StoredMembership, TypeConfig, log_id, position,
};
use crate::raft::snapshot::{self, Snapshot, SnapshotData};
use crate::raft::{codec, membership};

/// Advice for a node whose database is damaged while no other voter can send one.
const DAMAGED_ALONE: &str = "no other node votes that could send its database, so this one may be the last copy: copy the data \
                             directory, then run `quorlited check --reindex` on it, which makes damaged indexes anew, and start the \
                             node again; if that does not do, see docs/operations/disaster-recovery.md";

/// Number of entries in one SQLite transaction. Measurements showed that more of them get slower, because of their savepoints.
pub(crate) const BATCH_ENTRIES_MAX: usize = 128;

/// Bytes of bodies in one SQLite transaction. Limits the time for which a batch holds the writer, and its memory.
pub(crate) const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;

/// openraft's state machine on this node.
pub(crate) struct StateMachine {
    executor: Executor,
    databases: Arc<Databases>,
    progress: Arc<NodeProgress>,
    flags: Flags,
    entry_source: EntrySource,
    /// Index of the last entry that consensus has handed to apply.
    last: Option<u64>,
    /// The last entry in a database that came from another node. May be ahead of `last`.
    seeded: Option<Position>,
}

/// The source of entries that were not applied when consensus handed them over.
pub(crate) struct EntrySource {
    /// This node.
    pub id: NodeId,
    /// The log of this node.
    pub log: LogStorage,
    /// The runner for operations that take long.
    pub runner: Runner,
}

impl StateMachine {
    pub(crate) fn new(
        executor: Executor,
        databases: Arc<Databases>,
        progress: Arc<NodeProgress>,
        flags: Flags,
        entry_source: EntrySource,
    ) -> Self {
        Self {
            executor,
            databases,
            progress,
            flags,
            entry_source,
            last: None,
            seeded: None,
        }
    }

    /// Applies a batch, unless it is empty.
    async fn finish(&self, batch: &mut Batch) -> io::Result<()> {
        if batch.entries.is_empty() {
            return Ok(());
        }
        self.apply_batch(std::mem::take(batch)).await
    }

    /// Stops the node before it would apply anything twice, or out of order (D2).
    fn expect(&mut self, index: u64) -> io::Result<()> {
        if self.last.is_some_and(|last| last >= index) {
            let text = format!("entry {index} follows entry {} in apply", self.last.unwrap_or(0));
            self.progress.stop(text.clone());
            return Err(io::Error::other(text));
        }
        self.fed_through(index);
        Ok(())
    }

    fn fed_through(&mut self, index: u64) {
        self.last = Some(index);
        self.progress.fed.store(index, Ordering::Release);
    }

    /// Adds an entry to `batch`, and applies the batch when it is full, or when the entry must be the last of its batch.
    async fn take(&self, batch: &mut Batch, entry: &Entry, responder: Option<Responder>) -> io::Result<()> {
        let index = entry.log_id.index;
        let is_given_up = self.progress.apply_wait.is_given_up();
        let is_seeded = self.seeded.is_some_and(|seeded| index <= seeded.index);
        if is_seeded || is_given_up || self.progress.health.quarantine.is_on() {
            // The entry is in the database that came from another node, or will be applied once such a database is here, or by the
            // next process.
            return Ok(());
        }
        batch.push(entry, responder);
        let (verifies, fixes_settings) = (requests_verification(entry), fixes_settings(entry));
        if verifies || fixes_settings || batch.is_full() {
            self.finish(batch).await?;
        }
        if fixes_settings {
            self.compare_flags().await?;
        }
        if verifies && *self.progress.applied.borrow() == index {
            health::begin(&self.databases, &self.progress.health, self.entry_source.runner, index).await;
        }
        Ok(())
    }

    /// Logs which flags of this node have no effect in its cluster.
    async fn compare_flags(&self) -> io::Result<()> {
        let fixed = self.executor.run(|applier| applier.applied().settings).await?;
        fixed.iter().for_each(|fixed| self.flags.compare(fixed));
        Ok(())
    }

    /// Applies one batch, and answers the clients that wait. Waits while this node has too little room for it.
    async fn apply_batch(&self, mut batch: Batch) -> io::Result<()> {
        let committed = Instant::now();
        for entry in &batch.entries {
            self.progress.metrics.committed(entry.position.index);
        }
        let wait = &self.progress.apply_wait;
        let mut pauses = Pauses::new();
        loop {
            let failed_batch = match self.try_batch(batch, committed).await? {
                Ok(rest) => {
                    wait.end();
                    if rest.entries.is_empty() {
                        return Ok(());
                    }
                    batch = rest;
                    continue;
                }
                Err(failed_batch) => failed_batch,
            };
            if !failed_batch.error.may_succeed_later() {
                return self.give_up(*failed_batch);
            }
            batch = failed_batch.rest;
            let next = batch.entries.first().map_or(0, |entry| entry.position.index);
            let skips = self.entry_source.log.skips();
            // If several entries were applied together, the one that ran has failed.
            let index = skips.running().map_or(next, |(index, _)| index);
            if wait.retry_mode() == ApplyRetryMode::Starting {
                wait.note(&failed_batch.error, index);
                return Err(io::Error::other(failed_batch.error));
            }
            // If no voter has the memory, nobody can wait for it.
            let lacks_memory = matches!(failed_batch.error, sqlite::Error::NoMemory(_));
            let entry_time_max = self.databases.options().limits.entry_time_max;
            skips.wait_for(index, lacks_memory.then_some(entry_time_max));
            let may_go_on = wait.pause(&mut pauses, &failed_batch.error, index, skips).await;
            if !may_go_on || self.progress.health.quarantine.is_on() {
                // The next process applies the batch, or another database replaces this one.
                return Ok(());
            }
        }
    }

    /// Applies the entries of a batch for which there is room. Returns those that are left after long replies.
    async fn try_batch(&self, batch: Batch, committed: Instant) -> io::Result<Result<Batch, Box<FailedBatch>>> {
        let progress = self.progress.clone();
        let at_once = self.executor.run_at_once(|applier| {
            let applied = applier.apply_at_once(&batch.entries);
            applied.map_err(|error| (error, applier.applied())).transpose()
        });
        if let Some(applied) = at_once.flatten() {
            let (replies, applied) = match applied {
                Ok(replies) => (replies, Ok(())),
                Err(failed) => (Vec::new(), Err(failed)),
            };
            return Ok(batch.reply_to_clients(replies, applied, &progress, committed));
        }
        let applied = self.executor.run(move |applier| {
            let mut replies = Vec::with_capacity(batch.entries.len());
            let applied = applier.apply_some(&batch.entries, &mut replies);
            let applied = applied.map_err(|error| (error, applier.applied()));
            batch.reply_to_clients(replies, applied, &progress, committed)
        });
        applied.await
    }

    /// Handles a batch that this node cannot apply, and answers the clients that wait for it.
    fn give_up(&self, failed_batch: FailedBatch) -> io::Result<()> {
        // Entries before the one that failed may be in.
        let through = failed_batch.state.position.map_or(0, |at| at.index);
        self.progress.applied.send_replace(through);
        let failed = self.failed(failed_batch.error, &failed_batch.state);
        // Dropped after the reason is set: a client whose answer is dropped reads it.
        drop(failed_batch.rest);
        failed
    }

    /// Handles an error after which this node cannot go on applying. If its database is at fault, and another voter can send one,
    /// it enters quarantine. Otherwise it stops (D4).
    fn failed(&self, error: sqlite::Error, applied: &Applied) -> io::Result<()> {
        let reason = format!("apply: {}", chain(&error));
        let is_unsound = matches!(error, sqlite::Error::Unsound { .. });
        // Uses the current membership, and not the one at the entry that failed: that may be an old entry, applied again.
        let others_vote = |last| membership::others_vote(&last, self.entry_source.id);
        if is_unsound && self.entry_source.log.last_membership(applied)?.is_some_and(others_vote) {
            let generation = self.databases.current().number();
            self.progress.health.quarantine.enter(generation, &reason);
            return Ok(());
        }
        self.progress.stop(match is_unsound {
            true => format!("{reason}; {DAMAGED_ALONE}"),
            false => reason,
        });
        Err(io::Error::other(error))
    }

    /// Replaces the database by one that the leader has sent, and that holds everything through `at`. Applies the entries that
    /// came meanwhile.
    ///
    /// # Errors
    ///
    /// The reason why the new database cannot be used. A failure of this node stops it.
    pub(crate) async fn seed(&mut self, building: Building, at: Position) -> io::Result<()> {
        let applied = self.executor.run(|applier| applier.applied()).await?.position;
        if !self.progress.health.quarantine.is_on() || applied > Some(at) {
            return Err(io::Error::other("a database came that is not wanted any more"));
        }
        // After a crash the vote must not be of an earlier term than the database: see `recovery::reconcile`.
        if self.entry_source.log.flushed_term() < at.term {
            return Err(io::Error::other(format!(
                "nothing of term {} is flushed here yet",
                at.term
            )));
        }
        self.replace(building).await?;
        self.progress.apply_wait.end();
        self.seeded = Some(at);
        self.progress.health.reseeds.fetch_add(1, Ordering::Relaxed);
        self.progress.restores.fetch_add(1, Ordering::Relaxed);
        self.progress.applied.send_replace(at.index);
        let last = self.last.unwrap_or(0);
        self.catch_up(at.index + 1, last).await.inspect_err(|error| {
            self.progress.stop(format!("apply after re-seeding: {}", chain(error)));
        })
    }

    /// Makes `building` the database, durably. This ends a quarantine.
    async fn replace(&self, building: Building) -> io::Result<()> {
        let databases = self.databases.clone();
        let replaced = self
            .executor
            .run(move |applier| {
                applier.replace(|| databases.switch(building))?;
                applier.take_over_changes();
                Ok::<_, sqlite::Error>(())
            })
            .await?;
        replaced.map_err(|error| {
            self.progress.stop(format!("install database: {}", chain(&error)));
            io::Error::other(error)
        })?;
        let replaced = self.progress.health.replaced(&self.databases.current());
        replaced.map_err(|error| {
            self.progress.stop(format!("install database: {}", chain(&error)));
            io::Error::other(error)
        })?;
        self.compare_flags().await
    }

    /// Records that a received database holds everything through `last`. Must be called before the database is acknowledged,
    /// since the log has none of these entries.
    async fn note_received(&self, last: Option<Position>) -> io::Result<()> {
        let Some(at) = last else { return Ok(()) };
        let noted = self.executor.run(move |applier| applier.note_received(at)).await?;
        noted.map_err(|error| {
            self.progress.stop(format!("install database: {}", chain(&error)));
            io::Error::other(error)
        })
    }

    /// Applies the entries that are known to be committed, as far as there is room for them. Must run before consensus starts,
    /// which would apply them first, and could not vote while it waits for room.
    ///
    /// # Errors
    ///
    /// A failure of this node.
    pub(crate) async fn replay(&mut self) -> io::Result<()> {
        let applied = self.executor.run(|applier| applier.applied()).await?.position;
        let next = applied.map_or(0, |at| at.index + 1);
        let committed = self.entry_source.log.committed();
        if let Some(last) = committed.filter(|_| !self.progress.health.quarantine.is_on()) {
            match self.catch_up(next, last).await {
                Err(_) if self.progress.apply_wait.reason().is_some() => self.entry_source.log.withhold_committed(),
                caught_up => caught_up?,
            }
        }
        self.progress.apply_wait.set_retry_mode(ApplyRetryMode::Running);
        Ok(())
    }

    /// Applies the entries of the log from `next` through `last`.
    async fn catch_up(&self, mut next: u64, last: u64) -> io::Result<()> {
        while next <= last {
            let entries = self.entry_source.log.entries(next, last + 1, BATCH_BYTES_MAX)?;
            let Some(end) = entries.last() else {
                return Err(io::Error::other(format!("entry {next} is not in the log")));
            };
            next = end.log_id.index + 1;
            let mut batch = Batch::default();
            for entry in &entries {
                self.take(&mut batch, entry, None).await?;
            }
            self.finish(&mut batch).await?;
        }
        Ok(())
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.executor.run(|applier| applier.applied()).await?;
        // openraft asks again after it has replayed the log at the start. A node in quarantine has dropped those entries,
        // and must apply them after it is re-seeded, so `last` must not go back.
        if let Some(at) = applied.position.filter(|at| Some(at.index) > self.last) {
            self.fed_through(at.index);
        }
        Ok((applied.position.map(log_id), stored(applied.membership)?))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut batch = Batch::default();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            self.expect(entry.log_id.index)?;
            self.take(&mut batch, &entry, responder).await?;
        }
        self.finish(&mut batch).await?;
        // Clients have their replies now, and consensus does not know yet that the entries are applied.
        let busy = self.progress.shown.clocks.apply_time();
        if !busy.is_zero() {
            tokio::time::sleep(busy).await;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        SnapshotBuilder {
            executor: self.executor.clone(),
            databases: self.databases.clone(),
            progress: self.progress.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let last = meta.last_log_id.as_ref().map(position);
        if let Some(at) = last {
            self.fed_through(at.index);
        }
        if self.seeded >= last {
            // The database that came by re-seeding is ahead of this one.
            return self.note_received(last).await;
        }
        let received = snapshot::installable(snapshot, &self.databases).map_err(io::Error::other)?;
        self.replace(received).await?;
        self.note_received(last).await?;
        self.progress.restores.fetch_add(1, Ordering::Relaxed);
        self.progress.note_snapshot(last);
        self.progress.applied.send_replace(last.map_or(0, |at| at.index));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        // Pinned only when it is sent: an error here would stop consensus, and one there is tried again.
        let applied = self.executor.run(|applier| applier.applied()).await?;
        let Some(last) = applied.position else { return Ok(None) };
        Ok(Some(Snapshot {
            meta: SnapshotMeta {
                last_log_id: Some(log_id(last)),
                last_membership: stored(applied.membership)?,
            },
            snapshot: SnapshotData::Here(self.databases.clone()),
        }))
    }
}

/// Builds snapshots by making the applied index durable.
pub(crate) struct SnapshotBuilder {
    executor: Executor,
    databases: Arc<Databases>,
    progress: Arc<NodeProgress>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let (durable, membership) = self.executor.make_durable().await.inspect_err(|error| {
            self.progress
                .stop(format!("make the database durable: {}", chain(error)));
        })?;
        if durable.is_some_and(|at| at.index > self.progress.fed.load(Ordering::Acquire)) {
            // The database came from another node, and is ahead of the entries that consensus knows to be applied. For consensus
            // it is no snapshot yet.
            return Ok(Snapshot {
                meta: SnapshotMeta::default(),
                snapshot: SnapshotData::Here(self.databases.clone()),
            });
        }
        self.progress.snapshots.fetch_add(1, Ordering::Relaxed);
        self.progress.note_snapshot(durable);
        let meta = SnapshotMeta {
            last_log_id: durable.map(log_id),
            last_membership: stored(membership)?,
        };
        Ok(Snapshot {
            meta,
            snapshot: SnapshotData::Here(self.databases.clone()),
        })
    }
}

/// Decodes the membership that the database stores.
fn stored(membership: Option<Bytes>) -> io::Result<StoredMembership> {
    match membership {
        Some(bytes) => codec::stored_membership(&bytes),
        None => Ok(StoredMembership::default()),
    }
}

/// Checks whether an entry sets the cluster's settings.
fn fixes_settings(entry: &Entry) -> bool {
    matches!(action(entry), Some(Action::Settings(_)))
}

/// Checks whether an entry requests a verification.
fn requests_verification(entry: &Entry) -> bool {
    matches!(action(entry), Some(Action::Verify(_)))
}

fn action(entry: &Entry) -> Option<&Action> {
    match &entry.payload {
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
        EntryPayload::Normal(proposal) => proposal.command().action.as_ref(),
    }
}

/// A batch that this node could not apply, or only in part.
struct FailedBatch {
    error: sqlite::Error,
    state: Applied,
    /// The entries without an answer, and their responders. Must be dropped only after the reason is set.
    rest: Batch,
}

/// Committed entries for one SQLite transaction, and the responder of each.
#[derive(Default)]
struct Batch {
    entries: Vec<apply::Entry>,
    responders: Vec<Option<Responder>>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, entry: &Entry, responder: Option<Responder>) {
        self.entries.push(applicable(entry));
        self.responders.push(responder);
        if let EntryPayload::Normal(proposal) = &entry.payload {
            self.bytes += proposal.size();
        }
    }

    fn is_full(&self) -> bool {
        self.entries.len() >= BATCH_ENTRIES_MAX || self.bytes >= BATCH_BYTES_MAX
    }

    /// Sends the replies of all entries that are committed, and returns the other entries.
    fn reply_to_clients(
        mut self,
        replies: Vec<WriteReply>,
        applied: Result<(), (sqlite::Error, Applied)>,
        progress: &NodeProgress,
        committed: Instant,
    ) -> Result<Self, Box<FailedBatch>> {
        let done = match &applied {
            Err((error, _)) if !error.may_succeed_later() => 0,
            Ok(()) | Err(_) => replies.len(),
        };
        if let Some(last) = self.entries.drain(..done).next_back() {
            progress.metrics.applied(done, committed);
            progress.applied.send_replace(last.position.index);
        }
        for (responder, reply) in self.responders.drain(..done).zip(replies) {
            if let Some(responder) = responder {
                responder.send(Answer(reply));
            }
        }
        match applied {
            Ok(()) => Ok(self),
            Err((error, state)) => Err(Box::new(FailedBatch {
                error,
                state,
                rest: self,
            })),
        }
    }
}

/// Converts an entry of the log into the form that apply takes.
pub(crate) fn applicable(entry: &Entry) -> apply::Entry {
    let body = match &entry.payload {
        EntryPayload::Blank => Body::Blank,
        EntryPayload::Normal(proposal) => Body::Command(proposal.command().clone()),
        EntryPayload::Membership(membership) => {
            Body::Membership(codec::stored_membership_bytes(membership, &entry.log_id))
        }
    };
    apply::Entry {
        position: position(&entry.log_id),
        body,
    }
}
