//! Implements openraft's log storage: entries, votes and the committed index over `log::Log`, with a cache of the latest
//! entries in decoded form ([`EntryCache`]).
//!
//! Invariants:
//! * A callback is called, and a future returns, after the flush that covers its data (D1).
//! * `purge` first makes SQLite durable through the purged index (D6). openraft purges by itself at start.
//!
//! Source: openraft's `RaftLogStorage` contract.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use command::entry::Action;
use command::{Position, fault};
use futures_util::{Stream, StreamExt, stream};
use log::{Log, Record};
use net::BoxFuture;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::apply::Applied;
use crate::apply::skip::Skips;
use crate::apply::thread::Executor;
use crate::member::NodeId;
use crate::metrics::Metrics;
use crate::raft::codec::{self, VoteMessage};
use crate::raft::proposal::{Entry, EntryPayload, LogId, Membership, TypeConfig, Vote, log_id, position};

/// Bytes of bodies that one read for a peer collects: a frame that is worth a system call, and short enough not to delay the
/// next one.
const APPEND_BYTES_MAX: usize = 512 * 1024;

/// Number of entries that one step of the apply stream decodes.
const STREAM_ENTRIES: u64 = 128;

/// Bytes of bodies that the cache holds: a second of full load, and little beside a database's page cache.
const CACHE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Number of entries that the cache holds: enough for a follower that lags by a flush or two.
const CACHE_ENTRIES_MAX: usize = 8_192;

/// The log, its latest entries in decoded form, and the database that must be durable before a purge.
#[derive(Clone)]
pub(crate) struct LogStorage {
    log: Log,
    entry_cache: Arc<EntryCache>,
    database: Arc<dyn Durable>,
    skips: Arc<Skips>,
    /// Set while there is no room to apply what is committed.
    is_short: Arc<AtomicBool>,
    /// Index through which the entries were searched for skips.
    searched: Arc<AtomicU64>,
    metrics: Arc<Metrics>,
    /// A vote that is flushed only with the next entry.
    #[cfg(debug_assertions)]
    late_vote: Arc<Mutex<Option<bytes::Bytes>>>,
}

impl LogStorage {
    /// Creates the storage. The database holds everything through `applied`, so none of these entries can be skipped.
    pub(crate) fn new(
        log: Log,
        database: Arc<dyn Durable>,
        skips: Arc<Skips>,
        applied: u64,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            skips,
            is_short: Arc::default(),
            searched: Arc::new(AtomicU64::new(applied)),
            log,
            entry_cache: Arc::new(EntryCache::default()),
            database,
            metrics,
            #[cfg(debug_assertions)]
            late_vote: Arc::default(),
        }
    }

    /// Tells apply which entries to skip, now that everything through `through` is committed. Runs before apply reaches these
    /// entries, or while it works on one of them.
    ///
    /// # Errors
    ///
    /// When the log could not be read.
    pub(crate) fn announce_skips(&self, through: u64) -> io::Result<()> {
        let after = self.searched.fetch_max(through, Ordering::AcqRel);
        if after >= through {
            return Ok(());
        }
        if let Some(skips) = self.entry_cache.skips(after, through) {
            skips.into_iter().for_each(|index| self.skips.announce(index));
            return Ok(());
        }
        let purged = self.log.state().purged.map_or(0, |at| at.index);
        let mut next = after.max(purged) + 1;
        while next <= through {
            let part = self.entries(next, through + 1, APPEND_BYTES_MAX)?;
            let Some(last) = part.last() else { break };
            next = last.log_id.index + 1;
            part.iter()
                .filter_map(skipped_by)
                .for_each(|index| self.skips.announce(index));
        }
        Ok(())
    }

    /// Hides the committed index from openraft, since there is no room to apply what is committed. Consensus starts without it,
    /// and learns it from the leader.
    pub(crate) fn withhold_committed(&self) {
        self.is_short.store(true, Ordering::Release);
    }

    /// Returns the last committed index that openraft has saved.
    pub(crate) fn committed(&self) -> Option<u64> {
        self.log.state().committed.map(|at| at.index)
    }

    /// Returns the last membership, where `applied` is what the database holds.
    ///
    /// # Errors
    ///
    /// As [`last_membership`].
    pub(crate) fn last_membership(&self, applied: &Applied) -> io::Result<Option<Membership>> {
        last_membership(&self.log, applied)
    }

    /// Returns the entries to skip.
    pub(crate) fn skips(&self) -> &Skips {
        &self.skips
    }

    /// Returns the term of the last entry that is flushed; 0 before the first.
    pub(crate) fn flushed_term(&self) -> u64 {
        self.log.state().flushed.map_or(0, |at| at.term)
    }

    /// Returns entries of `start..end`, of about `bytes_max` together, but at least one if the log has it.
    pub(crate) fn entries(&self, start: u64, end: u64, bytes_max: usize) -> io::Result<Vec<Entry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.entry_cache.read(start, end, bytes_max) {
            return Ok(entries);
        }
        let records = self.log.read(start..end, bytes_max).map_err(io::Error::other)?;
        records
            .into_iter()
            .map(|record| codec::entry(record.position, record.bytes))
            .collect()
    }

    /// Checks that the log returned entries from `next` on if it holds any: openraft takes a stream that ends early for a
    /// complete one.
    fn whole(&self, entries: Vec<Entry>, next: u64) -> io::Result<Vec<Entry>> {
        let last = self.log.state().last.map(|at| at.index);
        if entries.is_empty() && last.is_some_and(|last| last >= next) {
            return Err(io::Error::other(format!(
                "the log does not give entry {next}, which it holds"
            )));
        }
        Ok(entries)
    }

    /// Converts `range` into a half-open range of indexes.
    fn bounds(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(start) => start + 1,
            Bound::Unbounded => self.log.state().purged.map_or(0, |at| at.index + 1),
        };
        let end = match range.end_bound() {
            Bound::Included(end) => end + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => self.log.state().last.map_or(start, |at| at.index + 1),
        };
        (start, end)
    }
}

impl RaftLogReader<TypeConfig> for LogStorage {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<Entry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = self.bounds(&range);
        let mut entries = Vec::new();
        let mut next = start;
        while next < end {
            let part = self.entries(next, end, usize::MAX)?;
            let Some(last) = part.last() else { break };
            next = last.log_id.index + 1;
            entries.extend(part);
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        self.log.state().vote.map(|bytes| codec::vote(&bytes)).transpose()
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.entries(start, end, APPEND_BYTES_MAX)
    }

    async fn entries_stream<RB>(&mut self, range: RB) -> impl Stream<Item = io::Result<Entry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (start, end) = self.bounds(&range);
        let parts = stream::unfold((self.clone(), start), move |(storage, next)| async move {
            if next >= end {
                return None;
            }
            let part = storage.entries(next, end.min(next + STREAM_ENTRIES), APPEND_BYTES_MAX);
            let part = part.and_then(|entries| storage.whole(entries, next));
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
        let state = self.log.state();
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
        let (done, flushed) = completion();
        self.log
            .save_vote(codec::vote_bytes(vote), done)
            .map_err(io::Error::other)?;
        wait(flushed).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log.save_committed(committed.as_ref().map(position));
        committed.map_or(Ok(()), |id| self.announce_skips(id.index))
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        // openraft applies everything through this index before it starts.
        let is_short = self.is_short.load(Ordering::Acquire);
        Ok(self.log.state().committed.filter(|_| !is_short).map(log_id))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        fault!(LoseVote, self.flush_late_vote()?);
        let records = entries
            .iter()
            .map(|entry| Record {
                position: position(&entry.log_id),
                bytes: codec::entry_body(entry),
            })
            .collect();
        let appended = Instant::now();
        for age in entries.iter().filter_map(age) {
            self.metrics.queue.observe(age);
        }
        let index = |entry: Option<&Entry>| entry.map_or(0, |entry| entry.log_id.index);
        let (first, last) = (index(entries.first()), index(entries.last()));
        let metrics = self.metrics.clone();
        let done = Box::new(move |result: Result<(), log::Error>| {
            metrics.flushed(first, last, appended);
            callback.io_completed(result.map_err(io::Error::other));
        });
        self.log.append(records, done).map_err(io::Error::other)?;
        self.entry_cache.push(entries);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.entry_cache.truncate_after(last.as_ref().map(|id| id.index));
        let (done, flushed) = completion();
        self.log.truncate_after(last.as_ref().map(position), done);
        wait(flushed).await
    }

    async fn purge(&mut self, through: LogId) -> io::Result<()> {
        self.database.through(position(&through)).await?;
        self.entry_cache.purge(&through);
        purge(&self.log, position(&through)).await
    }
}

#[cfg(debug_assertions)]
impl LogStorage {
    /// Reports that a vote is saved, but leaves it to [`Self::flush_late_vote`].
    fn save_vote_late(&self, vote: &Vote) -> io::Result<()> {
        *self.late_vote.lock() = Some(codec::vote_bytes(vote));
        Ok(())
    }

    fn flush_late_vote(&self) -> io::Result<()> {
        let vote = self.late_vote.lock().take();
        vote.map_or(Ok(()), |vote| self.log.save_vote(vote, Box::new(|_| {})))
            .map_err(io::Error::other)
    }
}

/// Makes the database durable before the log is purged (D6).
pub(crate) trait Durable: Send + Sync + 'static {
    /// Returns once the database is durable through `at`. After an error the log is not purged.
    fn through(&self, at: Position) -> BoxFuture<'_, io::Result<()>>;
}

impl Durable for Executor {
    fn through(&self, at: Position) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.make_durable_through(at))
    }
}

/// Purges the log through `through`; durable on return. The database must be durable through there (D6).
///
/// # Errors
///
/// When the log could not be flushed.
pub(crate) async fn purge(log: &Log, through: Position) -> io::Result<()> {
    let (done, flushed) = completion();
    log.purge(through, done);
    wait(flushed).await
}

/// Appends one record to the log, before consensus starts; durable on return.
///
/// # Errors
///
/// When the record does not continue the log, or the log could not be flushed.
pub(crate) async fn append(log: &Log, record: Record) -> io::Result<()> {
    let (done, flushed) = completion();
    log.append(vec![record], done).map_err(io::Error::other)?;
    wait(flushed).await
}

/// Returns the term of the vote in the state of a log; 0 before the first.
///
/// # Errors
///
/// `InvalidData` when the vote does not decode.
pub(crate) fn voted_term(state: &log::State) -> io::Result<u64> {
    let vote = state.vote.as_ref().map(|bytes| codec::vote(bytes)).transpose()?;
    Ok(vote.map_or(0, |vote| vote.leader_id.term))
}

/// Returns the last term in which the node `id` may have led, by the vote in the state of its log. A leader votes for itself.
///
/// # Errors
///
/// `InvalidData` when the vote does not decode.
pub(crate) fn led_term(state: &log::State, id: NodeId) -> io::Result<u64> {
    let vote = state.vote.as_ref().map(|bytes| codec::vote(bytes)).transpose()?;
    Ok(vote.map_or(0, |vote| match vote.leader_id.voted_for == id.0 {
        true => vote.leader_id.term,
        false => vote.leader_id.term.saturating_sub(1),
    }))
}

/// Returns the last membership in a directory, committed or not: the last one in the log, or else the last one applied.
///
/// # Errors
///
/// When the log cannot be read, or a membership does not decode.
pub(crate) fn last_membership(log: &Log, applied: &Applied) -> io::Result<Option<Membership>> {
    let stored = applied.membership.as_ref().map(|bytes| codec::stored_membership(bytes));
    let mut found = stored.transpose()?.map(|stored| stored.membership().clone());
    let state = log.state();
    // The first entry has index 0, and is a membership.
    let after = |at: Option<Position>| at.map_or(0, |at| at.index + 1);
    let mut next = after(applied.position).max(after(state.purged));
    let end = state.last.map_or(0, |at| at.index) + 1;
    while next < end {
        let records = log.read(next..end, APPEND_BYTES_MAX).map_err(io::Error::other)?;
        let Some(last) = records.last() else { break };
        next = last.position.index + 1;
        for record in &records {
            found = codec::membership_in(record.position, &record.bytes)?.or(found);
        }
    }
    Ok(found)
}

/// Saves a vote of `term` for the node itself, without an election: it will vote for no other node in that term. Durable on
/// return.
///
/// # Errors
///
/// When the log could not be flushed.
pub(crate) async fn spend_vote(log: &Log, id: NodeId, term: u64) -> io::Result<()> {
    let vote = VoteMessage {
        term,
        node: id.0,
        committed: false,
    };
    let (done, flushed) = completion();
    log.save_vote(codec::vote_bytes(&vote.into()), done)
        .map_err(io::Error::other)?;
    wait(flushed).await
}

/// Returns how long an entry waited for the log, if it was proposed on this node.
fn age(entry: &Entry) -> Option<Duration> {
    match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.age(),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    }
}

type Flushed = oneshot::Receiver<Result<(), log::Error>>;

fn completion() -> (log::Done, Flushed) {
    let (tx, rx) = oneshot::channel();
    let done = Box::new(move |result| {
        // The receiver is gone if the task that waited was cancelled. The flush happened all the same.
        let _ = tx.send(result);
    });
    (done, rx)
}

async fn wait(flushed: Flushed) -> io::Result<()> {
    match flushed.await {
        Ok(result) => result.map_err(io::Error::other),
        Err(_) => Err(io::Error::other("the log's flush loop has ended")),
    }
}

/// The latest entries of the log in decoded form, for apply and for the streams to followers.
///
/// openraft reads entries back for apply and for replication, on the leader, too. With the cache each is decoded at most once.
/// The cache is bounded by bytes and by number. Older entries, which a slow follower needs, are read from the log again.
///
/// Invariant: the entries are contiguous, and the last is the log's last, unless the cache is empty.
#[derive(Default)]
pub(crate) struct EntryCache {
    state: Mutex<CacheState>,
}

#[derive(Default)]
struct CacheState {
    entries: VecDeque<Entry>,
    bytes: usize,
}

impl EntryCache {
    /// Adds entries that were just appended to the log. A gap before them empties the cache first.
    pub(crate) fn push(&self, entries: impl IntoIterator<Item = Entry>) {
        let mut state = self.state.lock();
        for entry in entries {
            let follows = state
                .entries
                .back()
                .is_none_or(|last| last.log_id.index + 1 == entry.log_id.index);
            if !follows {
                state.entries.clear();
                state.bytes = 0;
            }
            state.bytes += cost(&entry);
            state.entries.push_back(entry);
        }
        while state.entries.len() > CACHE_ENTRIES_MAX || (state.bytes > CACHE_BYTES_MAX && state.entries.len() > 1) {
            if let Some(entry) = state.entries.pop_front() {
                state.bytes -= cost(&entry);
            }
        }
    }

    /// Drops the entries after `index`; all of them for `None`.
    pub(crate) fn truncate_after(&self, index: Option<u64>) {
        let mut state = self.state.lock();
        while state
            .entries
            .back()
            .is_some_and(|entry| Some(entry.log_id.index) > index)
        {
            if let Some(entry) = state.entries.pop_back() {
                state.bytes -= cost(&entry);
            }
        }
    }

    /// Drops the entries through `through`, or all if the cache holds another entry at that index.
    pub(crate) fn purge(&self, through: &LogId) {
        let mut state = self.state.lock();
        let mut contradicted = false;
        while state
            .entries
            .front()
            .is_some_and(|entry| contradicted || entry.log_id.index <= through.index)
        {
            if let Some(entry) = state.entries.pop_front() {
                state.bytes -= cost(&entry);
                contradicted |= entry.log_id.index == through.index && entry.log_id != *through;
            }
        }
    }

    /// Returns the entries of `start..end`, of about `bytes_max` together, but at least one. Returns `None` if the cache does
    /// not reach back to `start`.
    pub(crate) fn read(&self, start: u64, end: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        let state = self.state.lock();
        let first = state.entries.front()?.log_id.index;
        let offset = usize::try_from(start.checked_sub(first)?).ok()?;
        if offset >= state.entries.len() {
            return None;
        }
        let mut taken = Vec::new();
        let mut bytes = 0;
        for entry in state
            .entries
            .iter()
            .skip(offset)
            .take_while(|entry| entry.log_id.index < end)
        {
            if !taken.is_empty() && bytes + cost(entry) > bytes_max {
                break;
            }
            bytes += cost(entry);
            taken.push(entry.clone());
        }
        Some(taken)
    }

    /// Returns the indexes that the entries after `after` and through `through` skip; `None` if the cache does not hold all of
    /// these entries.
    fn skips(&self, after: u64, through: u64) -> Option<Vec<u64>> {
        let state = self.state.lock();
        let first = state.entries.front()?.log_id.index;
        let last = state.entries.back()?.log_id.index;
        let offset = usize::try_from((after + 1).checked_sub(first)?).ok()?;
        (last >= through).then(|| {
            let committed = state.entries.iter().skip(offset);
            let committed = committed.take_while(|entry| entry.log_id.index <= through);
            committed.filter_map(skipped_by).collect()
        })
    }
}

/// Returns the index that an entry skips, if it is a skip.
fn skipped_by(entry: &Entry) -> Option<u64> {
    let EntryPayload::Normal(proposal) = &entry.payload else {
        return None;
    };
    let Some(Action::Skip(skip)) = &proposal.command().action else {
        return None;
    };
    Some(skip.index)
}

/// Estimates the memory of an entry: its body, and as much again for its decoded form.
fn cost(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(proposal) => 128 + 2 * proposal.size(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 256,
    }
}
