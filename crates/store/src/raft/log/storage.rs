//! Implements openraft's `RaftLogStorage` on top of `raft_log::Log`. It stores entries, the vote and the commit index, and
//! caches recent entries in decoded form ([`EntryCache`]).
//!
//! Invariants:
//!
//! * An append or a vote is reported as complete only after the fsync that covers its data (invariant D1).
//! * `purge` first makes SQLite durable through the purged index (invariant D6). This has to happen inside `purge`,
//!   because openraft also purges automatically at startup.
//! * openraft receives commands only from `limited_get_log_entries`, to replicate them. For applying, and at startup, it
//!   keeps thousands of entries in memory regardless of their size. Those entries therefore contain placeholders, which
//!   the state machine resolves with a [`PlaceholderResolver`] (invariant D12). Even a small command is replaced, because
//!   it can share its buffer with a large one.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use apply::LastApplied;
use futures_util::{Stream, StreamExt, stream};
use memory::{Reservation, Share};
use metrics::Registry;
use net::BoxFuture;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use protocol::entry::Command;
use protocol::{Position, fault};
use raft_log::{Log, LogRecord};
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use crate::executor::Executor;
use crate::member::NodeId;
use crate::raft::cluster_membership::ClusterMembership;
use crate::raft::codec;
use crate::raft::codec::VoteMessage;
use crate::raft::log::latency::WriteLatency;
use crate::raft::proposal::{
    EntryPayload, LogId, Proposal, RaftEntry, StoredMembership, TypeConfig, Vote, log_id, position,
};

/// Maximum size of the entries in one append request. It is large enough to amortize a system call, and small enough
/// not to delay the next frame.
const APPEND_BYTES_MAX: usize = 512 * 1024;

/// Maximum number of entries that are read and decoded at a time in order to apply them.
const READ_BATCH_ENTRIES: u64 = 128;

/// Maximum size of the entry cache, enough for about one second of writes at full load. On a node with little memory,
/// the cache is further limited to a quarter of the memory budget for caches ([`Share::Caches`]).
const CACHE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum number of cached entries. This is enough to serve a follower that lags by one or two batches of fsynced
/// entries.
const CACHE_ENTRIES_MAX: usize = 8_192;

/// The Raft log, its entry cache, and a handle for syncing the database before a purge.
#[derive(Clone)]
pub(crate) struct LogStorage {
    log: Log,
    entry_cache: Arc<EntryCache>,
    database: Arc<dyn DatabaseSync>,
    /// Set if some committed entries could not be applied at startup. See [`Self::withhold_commit_index`].
    is_commit_withheld: Arc<AtomicBool>,
    pub(in crate::raft) latency: Arc<WriteLatency>,
    last_vote: Arc<Mutex<Option<SavedVote>>>,
    /// Signals that entries have been appended or fsynced.
    progress: watch::Sender<()>,
    /// Fault injection: a vote that is not persisted until the next append.
    #[cfg(all(debug_assertions, feature = "mutations"))]
    late_vote: Arc<Mutex<Option<bytes::Bytes>>>,
}

/// A vote that this process has saved, and how long that took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SavedVote {
    pub vote: VoteMessage,
    pub started_at: Instant,
    /// `None` while the fsync is running.
    pub flushed_at: Option<Instant>,
}

impl LogStorage {
    pub(crate) fn new(log: Log, database: Arc<dyn DatabaseSync>, registry: &Registry) -> Self {
        Self {
            is_commit_withheld: Arc::default(),
            log,
            entry_cache: Arc::new(EntryCache::default()),
            database,
            latency: Arc::new(WriteLatency::register(registry)),
            last_vote: Arc::default(),
            progress: watch::Sender::default(),
            #[cfg(all(debug_assertions, feature = "mutations"))]
            late_vote: Arc::default(),
        }
    }

    /// Hides the commit index from openraft at startup, because the committed entries cannot be applied yet. openraft
    /// then starts without replaying them, and learns the commit index from the leader.
    pub(crate) fn withhold_commit_index(&self) {
        self.is_commit_withheld.store(true, Ordering::Release);
    }

    /// Returns the last vote that this process has saved or is saving. openraft's metrics show a vote only after its
    /// fsync, because openraft does nothing else in the meantime.
    pub(crate) fn last_vote(&self) -> Option<SavedVote> {
        *self.last_vote.lock()
    }

    /// Returns the position of the last entry, whether or not it is durable or has been purged.
    pub(crate) fn last_position(&self) -> Option<Position> {
        let status = self.log.status();
        status.last.or(status.purged)
    }

    /// Returns the position of the entry at `index`, if it is in the log or is the last purged entry.
    pub(in crate::raft) fn position_at(&self, index: u64) -> Option<Position> {
        self.log.position_at(index)
    }

    /// Returns a receiver that is notified whenever entries have been appended or fsynced.
    pub(crate) fn subscribe(&self) -> watch::Receiver<()> {
        self.progress.subscribe()
    }

    /// Returns whether the entry at `at` is `command`.
    pub(crate) fn contains(&self, at: Position, command: &Arc<Command>) -> bool {
        let entries = self.read_entries(at.index, at.index + 1, 0).unwrap_or_default();
        entries.first().is_some_and(|entry| match &entry.payload {
            EntryPayload::Normal(proposal) if position(&entry.log_id) == at => {
                Arc::ptr_eq(proposal.command(), command) || proposal.command() == command
            }
            EntryPayload::Normal(_) | EntryPayload::Blank | EntryPayload::Membership(_) => false,
        })
    }

    /// Returns the index of the last purged entry, or 0 if no entry has been purged.
    pub(crate) fn purged_index(&self) -> u64 {
        self.log.status().purged.map_or(0, |at| at.index)
    }

    /// Returns the last commit index that openraft has saved.
    pub(crate) fn committed(&self) -> Option<u64> {
        self.log.status().committed.map(|at| at.index)
    }

    /// Returns the latest membership, given the database's `applied` state. See [`last_membership`].
    pub(crate) fn last_membership(&self, applied: &LastApplied) -> io::Result<Option<ClusterMembership>> {
        last_membership(&self.log, applied)
    }

    /// Returns the term of the last durable entry, or 0 if there is none.
    pub(crate) fn flushed_term(&self) -> u64 {
        self.log.status().flushed.map_or(0, |at| at.term)
    }

    /// Reads entries from `start..end` with a total size of up to about `bytes_max`. Returns at least one entry,
    /// regardless of its size, if the log has any in that range.
    pub(in crate::raft) fn read_entries(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<RaftEntry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.entry_cache.read(start, end, bytes_max) {
            return Ok(entries);
        }
        let records = self.log.read(start..end, bytes_max).map_err(io::Error::other)?;
        records
            .into_iter()
            .map(|record| codec::decode_entry(record.position, record.bytes))
            .collect()
    }

    /// Like [`Self::read_entries`], but replaces each command with a [placeholder](Proposal::placeholder).
    fn read_placeholders(&self, start: u64, end: u64) -> io::Result<Vec<RaftEntry>> {
        let mut entries = self.read_entries(start, end.min(start + READ_BATCH_ENTRIES), APPEND_BYTES_MAX)?;
        for entry in &mut entries {
            if let EntryPayload::Normal(proposal) = &mut entry.payload {
                *proposal = Proposal::placeholder();
            }
        }
        Ok(entries)
    }

    /// Fails if a read returned nothing even though the log contains entry `next`. openraft would mistake a stream that
    /// ends early for a complete one.
    fn reject_empty_read(&self, entries: Vec<RaftEntry>, next: u64) -> io::Result<Vec<RaftEntry>> {
        let last = self.log.status().last.map(|at| at.index);
        if entries.is_empty() && last.is_some_and(|last| last >= next) {
            return Err(io::Error::other(format!(
                "could not read entry {next}, although the log contains it"
            )));
        }
        Ok(entries)
    }

    /// Converts `range` into a half-open range of indexes.
    fn resolve_range(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => self.log.status().purged.map_or(0, |at| at.index + 1),
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => self.log.status().last.map_or(start, |at| at.index + 1),
        };
        (start, end)
    }
}

impl RaftLogReader<TypeConfig> for LogStorage {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<RaftEntry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = self.resolve_range(&range);
        let mut entries = Vec::new();
        let mut next = start;
        while next < end {
            let part = self.read_placeholders(next, end)?;
            let Some(last) = part.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(part);
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.log
            .status()
            .vote
            .map(|bytes| codec::decode_vote(&bytes))
            .transpose()
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<RaftEntry>> {
        self.read_entries(start, end, APPEND_BYTES_MAX)
    }

    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<RaftEntry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = self.resolve_range(&range);
        let parts = stream::unfold((self.clone(), start), move |(storage, next)| async move {
            if next >= end {
                return None;
            }
            let part = storage.read_placeholders(next, end);
            let part = part.and_then(|entries| storage.reject_empty_read(entries, next));
            let after = match &part {
                Ok(entries) => entries.last().map_or(end, |last| last.log_id.index + 1),
                Err(_) => end,
            };
            Some((part, (storage, after)))
        });
        Box::pin(parts.flat_map(|part| match part {
            Ok(entries) => stream::iter(entries.into_iter().map(Ok).collect::<Vec<_>>()),
            Err(error) => stream::iter(vec![Err(error)]),
        }))
    }
}

impl RaftLogStorage<TypeConfig> for LogStorage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let state = self.log.status();
        let last_purged_log_id = state.purged.map(log_id);
        let last_log_id = state.last.map(log_id).or(last_purged_log_id);
        Ok(LogState {
            last_purged_log_id,
            last_log_id,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        fault!(LoseVote, return self.save_vote_late(vote));
        let mut saved = SavedVote {
            vote: VoteMessage::from(vote),
            started_at: Instant::now(),
            flushed_at: None,
        };
        *self.last_vote.lock() = Some(saved);
        let (done, flushed) = make_flush_callback();
        self.log
            .save_vote(codec::encode_vote(vote), done)
            .map_err(io::Error::other)?;
        wait_for_flush(flushed).await?;
        saved.flushed_at = Some(Instant::now());
        *self.last_vote.lock() = Some(saved);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log.save_committed(committed.as_ref().map(position));
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        // openraft applies all entries through the returned index during its own startup. Return `None` if those
        // entries cannot be applied yet.
        if self.is_commit_withheld.load(Ordering::Acquire) {
            return Ok(None);
        }
        Ok(self.log.status().committed.map(log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<RaftEntry> = entries.into_iter().collect();
        fault!(LoseVote, self.flush_late_vote()?);
        let records = entries
            .iter()
            .map(|entry| LogRecord {
                position: position(&entry.log_id),
                bytes: codec::encode_entry(entry),
            })
            .collect();
        let appended = Instant::now();
        for age in entries.iter().filter_map(proposal_age) {
            self.latency.queue.observe(age);
        }
        let index = |entry: Option<&RaftEntry>| entry.map_or(0, |entry| entry.log_id.index);
        let first = index(entries.first());
        let last = index(entries.last());
        let latency = self.latency.clone();
        let progress = self.progress.clone();
        let done = Box::new(move |result: Result<(), raft_log::Error>| {
            latency.record_flush(first, last, appended);
            callback.io_completed(result.map_err(io::Error::other));
            progress.send_replace(());
        });
        self.log.append(records, done).map_err(io::Error::other)?;
        self.entry_cache.push(entries);
        self.progress.send_replace(());
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.entry_cache.truncate_after(last.as_ref().map(|id| id.index));
        truncate_after(&self.log, last.as_ref().map(position)).await
    }

    async fn purge(&mut self, through: LogId) -> io::Result<()> {
        self.database.make_durable(position(&through)).await?;
        self.entry_cache.purge(&through);
        purge(&self.log, position(&through)).await
    }
}

#[cfg(all(debug_assertions, feature = "mutations"))]
impl LogStorage {
    /// Fault injection: reports the vote as saved, but defers the write to [`Self::flush_late_vote`].
    fn save_vote_late(&self, vote: &Vote) -> io::Result<()> {
        *self.late_vote.lock() = Some(codec::encode_vote(vote));
        Ok(())
    }

    fn flush_late_vote(&self) -> io::Result<()> {
        let vote = self.late_vote.lock().take();
        vote.map_or(Ok(()), |vote| self.log.save_vote(vote, Box::new(|_| {})))
            .map_err(io::Error::other)
    }
}

/// Reads the commands that placeholders stand for, during one call of the state machine.
#[derive(Default)]
pub(in crate::raft) struct PlaceholderResolver {
    /// The entries that follow the last resolved entry.
    read_ahead: std::vec::IntoIter<RaftEntry>,
}

impl PlaceholderResolver {
    /// Returns `entry` with its real command. At least `following_count` committed entries follow it.
    ///
    /// Must be called before the entry counts as delivered, because a snapshot could then cause it to be purged.
    pub(in crate::raft) fn resolve(
        &mut self,
        log: &LogStorage,
        entry: RaftEntry,
        following_count: usize,
    ) -> io::Result<RaftEntry> {
        if !matches!(&entry.payload, EntryPayload::Normal(proposal) if proposal.is_placeholder()) {
            return Ok(entry);
        }
        let is_wanted = |logged: &RaftEntry| logged.log_id == entry.log_id;
        if let Some(logged) = self.read_ahead.find(is_wanted) {
            return Ok(logged);
        }
        let index = entry.log_id.index;
        let end = index + READ_BATCH_ENTRIES.min(following_count as u64 + 1);
        self.read_ahead = log.read_entries(index, end, APPEND_BYTES_MAX)?.into_iter();
        self.read_ahead.find(is_wanted).ok_or_else(|| {
            io::Error::other(format!(
                "could not apply entry {index}: the entry is not in the Raft log"
            ))
        })
    }
}

/// Makes the database durable before the log is purged (invariant D6).
pub(crate) trait DatabaseSync: Send + Sync + 'static {
    /// Waits until the database is durable through `at`. If this fails, the log is not purged.
    fn make_durable(&self, at: Position) -> BoxFuture<'_, io::Result<()>>;
}

impl DatabaseSync for Executor {
    fn make_durable(&self, at: Position) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.make_durable_through(at))
    }
}

/// Durably purges the log up to and including `through`. The database must already be durable through that position
/// (invariant D6).
pub(crate) async fn purge(log: &Log, through: Position) -> io::Result<()> {
    let (done, flushed) = make_flush_callback();
    log.purge(through, done);
    wait_for_flush(flushed).await
}

/// Durably removes the entries after `last`, or all entries if `last` is `None`.
pub(crate) async fn truncate_after(log: &Log, last: Option<Position>) -> io::Result<()> {
    let (done, flushed) = make_flush_callback();
    log.truncate_after(last, done);
    wait_for_flush(flushed).await
}

/// Durably appends one record, which must directly follow the end of the log. Only for use before Raft starts.
pub(crate) async fn append(log: &Log, record: LogRecord) -> io::Result<()> {
    let (done, flushed) = make_flush_callback();
    log.append(vec![record], done).map_err(io::Error::other)?;
    wait_for_flush(flushed).await
}

/// Returns the term of the stored vote, or 0 if there is none.
pub(crate) fn voted_term(state: &raft_log::LogStatus) -> io::Result<u64> {
    state.vote.as_deref().map_or(Ok(0), codec::decode_vote_term)
}

/// Returns a node's latest membership, committed or not. This is the last membership among the unapplied log entries
/// or, if there is none, the last applied membership.
pub(crate) fn last_membership(log: &Log, applied: &LastApplied) -> io::Result<Option<ClusterMembership>> {
    let mut found = applied
        .membership
        .as_deref()
        .map(ClusterMembership::decode)
        .transpose()?;
    let state = log.status();
    // A node that has applied nothing must scan from index 0, because the log's first entry is the initial membership.
    let after = |at: Option<Position>| at.map_or(0, |at| at.index + 1);
    let mut next = after(applied.position).max(after(state.purged));
    let end = state.last.map_or(0, |at| at.index) + 1;
    while next < end {
        let records = log.read(next..end, APPEND_BYTES_MAX).map_err(io::Error::other)?;
        let Some(last) = records.last() else { break };
        next = last.position.index + 1;
        for record in &records {
            if let Some(membership) = codec::decode_if_membership(record.position, &record.bytes)? {
                let stored = StoredMembership::new(Some(log_id(record.position)), membership);
                found = Some(ClusterMembership(Arc::new(stored)));
            }
        }
    }
    Ok(found)
}

/// Durably stores a vote for node `id` in `term` without starting an election. This prevents the node from voting for
/// any other node in that term.
pub(crate) async fn vote_for_self(log: &Log, id: NodeId, term: u64) -> io::Result<()> {
    let vote = VoteMessage {
        term,
        node: id.0,
        committed: false,
    };
    let (done, flushed) = make_flush_callback();
    log.save_vote(codec::encode_vote(&vote.into()), done)
        .map_err(io::Error::other)?;
    wait_for_flush(flushed).await
}

/// Returns how long ago an entry was proposed, or `None` if it was not proposed on this node.
fn proposal_age(entry: &RaftEntry) -> Option<Duration> {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.age(),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    }
}

type FlushReceiver = oneshot::Receiver<Result<(), raft_log::Error>>;

fn make_flush_callback() -> (raft_log::CompletionCallback, FlushReceiver) {
    let (tx, rx) = oneshot::channel();
    let done = Box::new(move |result| {
        // Sending fails if the waiting task was canceled. That does not affect the log operation, so the error is
        // ignored.
        let _ = tx.send(result);
    });
    (done, rx)
}

async fn wait_for_flush(flushed: FlushReceiver) -> io::Result<()> {
    match flushed.await {
        Ok(result) => result.map_err(io::Error::other),
        Err(_) => Err(io::Error::other(
            "the thread that writes the Raft log to disk has stopped",
        )),
    }
}

/// Caches the most recent log entries in decoded form, so that they can be applied and replicated without being read
/// from disk.
///
/// openraft reads entries back from storage to apply and replicate them, even on the leader. An entry does not have to
/// be decoded again while it is cached. The cache is limited by size and by count, so a slow follower's older entries
/// are read from the log.
///
/// Invariant: the cached entries are contiguous and, unless the cache is empty, end with the last entry in the log.
#[derive(Default)]
pub(crate) struct EntryCache {
    state: Mutex<CacheState>,
}

struct CacheState {
    entries: VecDeque<RaftEntry>,
    bytes: usize,
    /// The cache's memory reservation, which is resized to `bytes` after each append.
    memory: Reservation,
}

impl Default for CacheState {
    fn default() -> Self {
        Self {
            entries: VecDeque::new(),
            bytes: 0,
            memory: Reservation::new(Share::Caches),
        }
    }
}

impl EntryCache {
    /// Adds entries that were just appended to the log. Clears the cache first if they are not contiguous with it.
    pub(in crate::raft) fn push(&self, entries: impl IntoIterator<Item = RaftEntry>) {
        let mut state = self.state.lock();
        for entry in entries {
            let is_contiguous = state
                .entries
                .back()
                .is_none_or(|last| last.log_id.index + 1 == entry.log_id.index);
            if !is_contiguous {
                state.entries.clear();
                state.bytes = 0;
            }
            state.bytes += estimate_memory_bytes(&entry);
            state.entries.push_back(entry);
        }
        let bytes_max = CACHE_BYTES_MAX.min(Share::Caches.limit() / 4);
        while state.entries.len() > CACHE_ENTRIES_MAX || (state.bytes > bytes_max && state.entries.len() > 1) {
            if let Some(entry) = state.entries.pop_front() {
                state.bytes -= estimate_memory_bytes(&entry);
            }
        }
        let bytes = state.bytes;
        state.memory.resize(bytes);
    }

    /// Removes the entries after `index`, or all entries if `index` is `None`.
    pub(crate) fn truncate_after(&self, index: Option<u64>) {
        let mut state = self.state.lock();
        while state
            .entries
            .back()
            .is_some_and(|entry| Some(entry.log_id.index) > index)
        {
            if let Some(entry) = state.entries.pop_back() {
                state.bytes -= estimate_memory_bytes(&entry);
            }
        }
    }

    /// Removes the entries up to and including `through`. Clears the whole cache if the cached entry at that index has
    /// a different term.
    pub(in crate::raft) fn purge(&self, through: &LogId) {
        let mut state = self.state.lock();
        let mut has_conflict = false;
        while state
            .entries
            .front()
            .is_some_and(|entry| has_conflict || entry.log_id.index <= through.index)
        {
            if let Some(entry) = state.entries.pop_front() {
                state.bytes -= estimate_memory_bytes(&entry);
                has_conflict |= entry.log_id.index == through.index && entry.log_id != *through;
            }
        }
    }

    /// Returns entries from `start..end` with a total size of up to about `bytes_max`, but at least one entry. Returns
    /// `None` if the entry at `start` is not cached.
    pub(in crate::raft) fn read(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<RaftEntry>> {
        let state = self.state.lock();
        let first = state.entries.front()?.log_id.index;
        let offset = usize::try_from(start.checked_sub(first)?).ok()?;
        if offset >= state.entries.len() {
            return None;
        }
        let mut entries = Vec::new();
        let mut bytes = 0;
        for entry in state
            .entries
            .iter()
            .skip(offset)
            .take_while(|entry| entry.log_id.index < end)
        {
            if !entries.is_empty() && bytes + estimate_memory_bytes(entry) > bytes_max {
                break;
            }
            bytes += estimate_memory_bytes(entry);
            entries.push(entry.clone());
        }
        Some(entries)
    }
}

/// Estimates an entry's memory use as twice its size, to cover both the encoded and the decoded form.
fn estimate_memory_bytes(entry: &RaftEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => 128 + 2 * proposal.size(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 256,
    }
}
