//! Executes the next batch of the proposal queue, on the apply thread.
//!
//! A batch is usually one SQLite transaction. It has several if a write must end its transaction, e.g. because the
//! schema has deferred foreign keys.
//!
//! An interrupt or an exhausted resource makes SQLite roll back the whole transaction, including its earlier requests,
//! and a slow request delays the proposal of the whole batch. A request is therefore allowed to be slow or to fail only
//! as the first request of a batch. For example, if the third request turns out to be slow, it is interrupted, the
//! first two are executed again and proposed, and the third starts the next batch. A slow request ends its batch, so it
//! is never executed twice.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use apply::{Applier, Batching, Entry, EntryBody, KnownKeys, LeaderTransaction};
use protocol::entry::{ClusterSettings, Command, CommandAction, SchemaPolicy};
use protocol::request::KeyOrigin;
use protocol::{Position, fault};
use sqlite::{DatabaseWriter, Interrupt, ReplicaState};
use tokio::time::Instant;

use crate::database::budget::DiskBudget;
use crate::environment::crash_guard::RequestFingerprint;
use crate::environment::{Environment, Runner};
use crate::error::{DiscardedWrite, Error, error_chain};
use crate::node::disk_space::{DiskSpace, ReclaimableSpace};
use crate::node::proposal_queue::{Phase, ProposalQueue, RunningRequest, Ticket};
use crate::raft::proposal::command_size;
use crate::raft::state_machine::BATCH_ENTRIES_MAX;

/// A batch takes no further requests after it has executed for this long.
const BATCH_TIME_MAX: Duration = Duration::from_millis(5);

/// How long a request may delay the earlier requests of its batch.
const SHARED_REQUEST_TIME_MAX: Duration = Duration::from_millis(50);

/// Maximum size of a batch of several requests. A commit is published only when all of its entries have been replicated.
const BATCH_BYTES_MAX: usize = 512 * 1024;

/// A request that is ready to be proposed.
pub(super) struct BatchItem {
    pub ticket: Ticket,
    pub command: Arc<Command>,
    pub position: Position,
    pub submitted_at: Instant,
    /// See [`WriteOptions::ignores_pause`](super::WriteOptions::ignores_pause).
    ignores_pause: bool,
}

/// The requests that form one proposal, in log order.
#[derive(Default)]
pub(super) struct Batch {
    pub items: Vec<BatchItem>,
    /// Whether the next batch can be executed before this batch and all earlier ones have been applied.
    pub allows_pipelining: bool,
    /// Whether the batch has ended although more requests were waiting.
    pub is_full: bool,
    /// Whether no request was executed, because the log must be applied first.
    pub is_postponed: bool,
    /// Whether no request was executed, because the log or queries must first release disk space.
    pub needs_disk_space: bool,
    /// Number of items that precede the open transaction.
    committed_count: usize,
}

impl Batch {
    /// Returns whether the last request is the COMMIT of an interactive transaction.
    pub(super) fn ends_with_commit(&self) -> bool {
        let last = self.items.last();
        last.is_some_and(|item| matches!(item.command.action, Some(CommandAction::Transaction(_))))
    }

    /// Adds the batch that was executed on top of this one.
    pub(super) fn append(&mut self, mut next: Self) {
        next.items.splice(..0, self.items.drain(..));
        next.committed_count = next.items.len();
        *self = next;
    }
}

/// Builds one batch.
pub(super) struct BatchBuilder {
    pub queue: Arc<ProposalQueue>,
    pub environment: Environment,
    /// The last entry in the log, which the batch will follow.
    pub base: Position,
    pub disk_space: Arc<DiskSpace>,
    pub disk_budget: Arc<DiskBudget>,
    pub log_space: Arc<dyn ReclaimableSpace>,
}

/// Why the open transaction must be rolled back.
enum BatchAbort {
    /// The last request was interrupted or needs its own transaction, and will run again.
    Preempted,
    /// The last request fails with this error.
    Failed(Error),
}

/// What the next request of a batch runs on top of.
#[expect(clippy::large_enum_variant, reason = "a box would cost an allocation per request")]
enum BatchHead<'a> {
    /// The last commit. A transaction begins only when a request is executed, which e.g. a VACUUM never is.
    Committed(&'a mut Applier),
    Open(LeaderTransaction<'a>),
}

/// How a batch continues after a request.
enum BatchStep<'a> {
    /// The transaction can take more requests.
    Executed(BatchHead<'a>),
    /// The request must be the last one in its transaction.
    EndsTransaction(BatchHead<'a>),
    /// The request must be the last one in its batch.
    EndsBatch(BatchHead<'a>),
    /// The request must run again as the first request of a batch; see [`LeaderTransaction::execute`].
    NeedsEmptyBatch,
}

/// Why a transaction takes no more requests.
enum TransactionEnd<'a> {
    /// It must be committed, and another transaction can follow in the same batch.
    Full(BatchHead<'a>),
    /// It must be committed, and ends the batch.
    LastInBatch(BatchHead<'a>),
    Aborted(BatchAbort),
}

/// What the transactions of one attempt to fill a batch share.
struct BatchProgress {
    started_at: Instant,
    interrupt: Interrupt,
    /// The size of the requests so far.
    bytes: usize,
    count_max: usize,
}

impl BatchHead<'_> {
    fn writer(&self) -> &DatabaseWriter {
        match self {
            Self::Committed(applier) => applier.database().writer(),
            Self::Open(transaction) => transaction.writer(),
        }
    }

    /// Returns the state after the last executed entry, which Raft may not have committed yet.
    fn state(&self) -> &ReplicaState {
        match self {
            Self::Committed(applier) => applier.database().writer().committed(),
            Self::Open(transaction) => transaction.state(),
        }
    }

    /// Returns whether every executed entry has been published.
    fn is_published(&self) -> bool {
        matches!(self, Self::Committed(applier) if !applier.has_pending_commits())
    }

    /// Commits the open transaction, if there is one; see [`LeaderTransaction::commit`].
    fn commit(self) -> Result<bool, sqlite::Error> {
        match self {
            Self::Committed(_) => Ok(true),
            Self::Open(transaction) => transaction.commit(),
        }
    }

    fn rollback(self) -> Result<(), sqlite::Error> {
        match self {
            Self::Committed(_) => Ok(()),
            Self::Open(transaction) => transaction.rollback(),
        }
    }
}

impl BatchBuilder {
    /// Executes waiting requests. A request that has to be discarded, e.g. after a timeout, receives its error here and
    /// is not returned. The batch is empty if the first request was discarded or needs an empty pipeline.
    ///
    /// # Errors
    ///
    /// Returns a failure of this node, as [`Applier::apply`] does. No request has had any effect.
    pub(super) fn build(&self, applier: &mut Applier) -> Result<Batch, sqlite::Error> {
        let mut batch = Batch::default();
        if !applier.prepare_batch(self.base)? {
            batch.is_postponed = true;
            return Ok(batch);
        }
        if let Err(error) = self.fill_with_retries(applier, &mut batch) {
            self.queue
                .state
                .lock()
                .requeue(batch.items.iter().map(|item| item.ticket));
            applier.discard_statistics();
            // Ignore a rollback failure, because the original error is more informative.
            let _ = applier.discard_pending_commits();
            return Err(error);
        }
        debug_assert_eq!(batch.committed_count, batch.items.len(), "a transaction is still open");
        debug_assert!(
            !batch.needs_disk_space || batch.items.is_empty(),
            "only an empty batch waits for disk space"
        );
        Ok(batch)
    }

    fn fill_with_retries(&self, applier: &mut Applier, batch: &mut Batch) -> Result<(), sqlite::Error> {
        let mut count_max = BATCH_ENTRIES_MAX;
        loop {
            let query_mark = self.disk_budget.mark_queries();
            let filled = self.fill(applier, batch, count_max);
            self.environment.crash_guard.clear();
            applier.publish_corruption_flag();
            let Some(abort) = filled? else { return Ok(()) };
            let count = batch.items.len();
            let aborted = batch.items.split_off(batch.committed_count);
            let is_oversized_vacuum = |item: &BatchItem| self.is_oversized_vacuum(applier, &item.command);
            let can_get_space = matches!(&abort, BatchAbort::Failed(error) if self.can_get_disk_space(error))
                && !aborted.last().is_some_and(is_oversized_vacuum);
            let can_cancel_queries = matches!(&abort, BatchAbort::Failed(error) if error.is_disk_full())
                && !can_get_space
                && (self.disk_budget.had_large_queries_since(query_mark) || applier.reclaim_wal());
            let mut state = self.queue.state.lock();
            state.requeue(aborted.iter().map(|item| item.ticket));
            // Fail a request only if it was alone in its batch. Otherwise the earlier requests may have used up the
            // memory or disk space, so all requests of the transaction run again.
            let mut needs_empty_pipeline = false;
            if let (BatchAbort::Failed(error), [only], 1) = (abort, &aborted[..], count) {
                // The error may depend on data that can still be lost. If so, the request runs again later.
                needs_empty_pipeline = applier.has_pending_commits();
                batch.needs_disk_space = can_get_space;
                if can_cancel_queries && let Some(request) = state.requests.get_mut(&only.ticket) {
                    // Only once, because the write may be too large for the disk in any case.
                    batch.needs_disk_space = !std::mem::replace(&mut request.has_canceled_queries, true);
                }
                if !needs_empty_pipeline && !batch.needs_disk_space {
                    let known_keys = applier.database().known_keys();
                    let request = state.requests.get_mut(&only.ticket);
                    let can_evict_keys = matches!(error, Error::DiskFull { .. })
                        && request.is_some_and(|request| lower_key_limit(&mut request.command, known_keys));
                    if !can_evict_keys {
                        applier.publish_statistics();
                        state.complete(only.ticket, Err(error));
                    }
                }
            }
            drop(state);
            applier.discard_statistics();
            applier.undo_transaction()?;
            if needs_empty_pipeline || batch.needs_disk_space {
                batch.allows_pipelining = false;
                return Ok(());
            }
            count_max = count.saturating_sub(1);
        }
    }

    /// Returns whether `error` reports a lack of disk space that a compaction of the log may end, or has just ended.
    fn can_get_disk_space(&self, error: &Error) -> bool {
        if !error.is_disk_full() {
            return false;
        }
        if self.log_space.can_make_room() {
            return true;
        }
        self.disk_space.update();
        matches!(error, Error::DiskFull { .. }) && !self.disk_space.is_full()
    }

    /// Executes and commits requests until `batch` has `count_max` items. Stops at the first request that aborts its
    /// transaction.
    fn fill(
        &self,
        applier: &mut Applier,
        batch: &mut Batch,
        count_max: usize,
    ) -> Result<Option<BatchAbort>, sqlite::Error> {
        debug_assert_eq!(
            batch.committed_count,
            batch.items.len(),
            "the requests of an aborted transaction must have left the batch"
        );
        let mut progress = BatchProgress {
            started_at: Instant::now(),
            interrupt: applier.interrupt_handle(),
            bytes: batch.items.iter().map(|item| command_size(&item.command)).sum(),
            count_max,
        };
        batch.allows_pipelining = true;
        batch.is_full = true;
        loop {
            let (head, is_last) = match self.fill_transaction(applier, batch, &mut progress)? {
                TransactionEnd::Full(head) => (head, false),
                TransactionEnd::LastInBatch(head) => (head, true),
                TransactionEnd::Aborted(abort) => return Ok(Some(abort)),
            };
            let committed = head.commit();
            if let Err(error) = committed.and_then(|is_accepted| record_commit(applier, batch, is_accepted)) {
                return abort_unless_fatal(error.into()).map(Some);
            }
            if is_last || !batch.allows_pipelining || applier.needs_empty_pipeline() {
                return Ok(None);
            }
        }
    }

    /// Executes requests in one transaction, and adds them to `batch`.
    fn fill_transaction<'a>(
        &self,
        applier: &'a mut Applier,
        batch: &mut Batch,
        progress: &mut BatchProgress,
    ) -> Result<TransactionEnd<'a>, sqlite::Error> {
        let mut head = BatchHead::Committed(applier);
        while batch.items.len() < progress.count_max {
            let Some(mut item) = self.start_next_request(&head, batch, progress) else {
                break;
            };
            let step = self.execute(head, &mut item);
            let interrupted = self.finish_running_request(item.position);
            let ticket = item.ticket;
            batch.allows_pipelining = Batching::for_command(&item.command) == Batching::Shared;
            batch.items.push(item);
            // Check for an interrupt before looking at the result, because SQLite may report any error after an
            // interrupt.
            if let Some(abort) = interrupted {
                return Ok(TransactionEnd::Aborted(abort));
            }
            let is_late = progress.started_at.elapsed() >= BATCH_TIME_MAX;
            head = match step {
                Ok(BatchStep::Executed(head)) if !is_late => head,
                Ok(BatchStep::EndsTransaction(head)) if !is_late => return Ok(TransactionEnd::Full(head)),
                Ok(BatchStep::Executed(head) | BatchStep::EndsTransaction(head) | BatchStep::EndsBatch(head)) => {
                    return Ok(TransactionEnd::LastInBatch(head));
                }
                Ok(BatchStep::NeedsEmptyBatch) => return Ok(TransactionEnd::Aborted(BatchAbort::Preempted)),
                Err(error) => {
                    let abort = abort_unless_fatal(error).inspect_err(|fatal| self.count_as_crash(ticket, fatal))?;
                    return Ok(TransactionEnd::Aborted(abort));
                }
            };
        }
        Ok(TransactionEnd::LastInBatch(head))
    }

    /// Counts the failure that is about to stop this node as a crash of the running request, because the request might
    /// stop the next leader too. Like after a crash, the request's outcome is reported as unknown, which limits how
    /// often followers and proxies resend it.
    fn count_as_crash(&self, ticket: Ticket, fatal: &sqlite::Error) {
        fault!(QuarantineOnStatementCorruption, return);
        self.environment.crash_guard.record_crash();
        let stopped = Error::Stopped(error_chain(fatal));
        self.queue.state.lock().complete(ticket, Err(stopped));
    }

    /// Marks the next request as running, unless it cannot be added to `batch`.
    fn start_next_request(
        &self,
        head: &BatchHead<'_>,
        batch: &mut Batch,
        progress: &mut BatchProgress,
    ) -> Option<BatchItem> {
        let mut state = self.queue.state.lock();
        let Some(ticket) = state.peek_unexpired() else {
            batch.is_full = false;
            return None;
        };
        let request = state.requests.get_mut(&ticket)?;
        let is_first = batch.items.is_empty();
        let is_shared = Batching::for_command(&request.command) == Batching::Shared;
        if !is_shared && (!is_first || !head.is_published()) {
            batch.allows_pipelining = false;
            return None;
        }
        progress.bytes += request.bytes;
        if !is_first && progress.bytes > BATCH_BYTES_MAX {
            return None;
        }
        let position = Position {
            term: self.base.term,
            index: self.base.index + 1 + batch.items.len() as u64,
        };
        let command = Arc::make_mut(&mut request.command);
        command.executed_at = Some(position);
        command.stamp_version(head.state().version);
        command.set_clock_us(self.environment.clock.now_us());
        debug_assert_eq!(request.phase, Phase::Waiting, "a request would run twice (D2)");
        request.phase = Phase::Running;
        let item = BatchItem {
            ticket,
            command: request.command.clone(),
            position,
            submitted_at: request.submitted_at,
            ignores_pause: request.options.ignores_pause,
        };
        let time_max = request.options.execution_time_max.saturating_sub(request.executed_for);
        let running = RunningRequest {
            ticket,
            interrupt: progress.interrupt.clone(),
            started_at: Instant::now(),
            time_max: if is_first {
                time_max
            } else {
                time_max.min(SHARED_REQUEST_TIME_MAX)
            },
            is_preemptible: !is_first,
        };
        if self.environment.runner == Runner::Inline {
            progress.interrupt.request_after(self.simulated_polls_max(&running));
        }
        debug_assert!(state.running.is_none(), "only one request can run at a time");
        state.running = Some(running);
        state.advance_past(ticket);
        Some(item)
    }

    /// Returns the number of [`Interrupt::poll`] calls after which the simulator interrupts the request. Virtual time
    /// does not pass inside a statement, so each call counts as one millisecond of the request's timeout.
    fn simulated_polls_max(&self, running: &RunningRequest) -> u32 {
        if running.is_preemptible
            && self
                .environment
                .clock
                .simulates_slow_request(self.environment.random.next())
        {
            return 1;
        }
        u32::try_from(running.time_max.as_millis()).unwrap_or(u32::MAX).max(1)
    }

    /// Executes a request. Below the disk watermark, a client's write must not grow the database file, and must safely
    /// fit in the remaining space.
    fn execute<'a>(&self, head: BatchHead<'a>, item: &mut BatchItem) -> Result<BatchStep<'a>, Error> {
        // The head includes a pause that is not committed yet, and that this request may have been queued behind.
        let is_paused = ClusterSettings::decode_pauses_writes(&head.state().settings);
        fault!(IgnorePendingPause, let is_paused = ClusterSettings::decode_pauses_writes(&head.writer().published().settings));
        if is_paused && item.command.is_write() && !item.ignores_pause {
            return Err(Error::WritesPaused);
        }
        let is_write = matches!(
            item.command.action,
            Some(CommandAction::Write(_) | CommandAction::Transaction(_))
        );
        if !is_write || !self.disk_space.is_full() {
            return self.execute_command(head, item);
        }
        let is_vacuum = Batching::for_command(&item.command) == Batching::Unexecuted;
        let wal_bytes = head.writer().wal().bytes();
        if is_vacuum || !self.disk_space.fits_small_write(command_size(&item.command), wal_bytes) {
            return Err(self.disk_space.full_error());
        }
        let bytes_before = head.writer().file_bytes()?;
        let head = match self.execute_command(head, item)? {
            BatchStep::Executed(head) | BatchStep::EndsTransaction(head) | BatchStep::EndsBatch(head) => head,
            BatchStep::NeedsEmptyBatch => return Ok(BatchStep::NeedsEmptyBatch),
        };
        if head.writer().file_bytes()? > bytes_before {
            // The log may have released space in the meantime, which the write's own frames would hide.
            head.rollback()?;
            self.disk_space.update();
            return Err(self.disk_space.full_error());
        }
        Ok(BatchStep::EndsBatch(head))
    }

    fn execute_command<'a>(&self, head: BatchHead<'a>, item: &mut BatchItem) -> Result<BatchStep<'a>, Error> {
        let batching = Batching::for_command(&item.command);
        fault!(ProposeWithoutExecuting, let batching = Batching::Unexecuted);
        if batching == Batching::Unexecuted {
            if matches!(item.command.action, Some(CommandAction::Write(_))) {
                // VACUUM always changes the schema version, and runs only after it has been committed.
                if SchemaPolicy::for_author(item.command.author.as_ref()) == SchemaPolicy::RejectChanges {
                    return Err(Error::Discarded(DiscardedWrite::ChangesSchema));
                }
                self.check_space_for_vacuum(head.writer())?;
            }
            return Ok(BatchStep::EndsBatch(head));
        }
        debug_assert!(
            batching == Batching::Shared || head.is_published(),
            "the command needs an empty pipeline"
        );
        let guard = &self.environment.crash_guard;
        let fingerprint = RequestFingerprint::new(&item.command);
        guard.begin_request(fingerprint, || self.environment.clock.now_us())?;
        let entry = Entry {
            position: item.position,
            body: EntryBody::Command(item.command.clone()),
        };
        let interrupt = head.writer().interrupt_handle();
        let memory_bytes_max = self.queue.quorum_memory_bytes.load(Ordering::Relaxed);
        let mut transaction = match head {
            BatchHead::Committed(applier) => Some(applier.execute_ahead(entry, memory_bytes_max)?),
            BatchHead::Open(transaction) => transaction.execute(entry, memory_bytes_max)?,
        };
        if let Some(transaction) = &mut transaction {
            self.complete_command(transaction, item);
        }
        interrupt.poll();
        Ok(match transaction {
            None => BatchStep::NeedsEmptyBatch,
            Some(transaction) if batching != Batching::Shared => BatchStep::EndsBatch(BatchHead::Open(transaction)),
            Some(transaction) if transaction.is_full() => BatchStep::EndsTransaction(BatchHead::Open(transaction)),
            Some(transaction) => BatchStep::Executed(BatchHead::Open(transaction)),
        })
    }

    /// Replaces the command of `item`, which has just been executed, with the command that includes its result.
    fn complete_command(&self, transaction: &mut LeaderTransaction<'_>, item: &mut BatchItem) {
        let mut state = self.queue.state.lock();
        // Copying a large command is expensive, so the queue lends its reference, unless the applier has made a copy
        // already. Unlike a verdict or a recorded failure, the result is replaced if the request runs again.
        let mut lender = state.requests.get_mut(&item.ticket).filter(|request| {
            let executed = transaction.last_command();
            executed.is_some_and(|executed| Arc::ptr_eq(executed, &request.command))
        });
        item.command = Arc::default();
        if let Some(request) = &mut lender {
            request.command = item.command.clone();
        }
        let Some(completed) = transaction.complete_last_command() else {
            unreachable!("an executed command is the last entry of the open transaction")
        };
        if let Some(request) = lender {
            request.command = completed.clone();
        }
        item.command = completed;
    }

    /// Returns whether `command` is a VACUUM that would not fit even if the log were compacted.
    fn is_oversized_vacuum(&self, applier: &Applier, command: &Command) -> bool {
        Batching::for_command(command) == Batching::Unexecuted
            && matches!(command.action, Some(CommandAction::Write(_)))
            && estimate_vacuum_bytes(applier.database().writer())
                .is_ok_and(|needed| needed > self.log_space.headroom_after_compaction())
    }

    /// Checks that the free disk space is at least twice the size of the database. VACUUM builds a temporary copy of
    /// the database, and then writes that copy to the WAL. Unlike other writes, it cannot be executed before it is
    /// proposed, so a full disk would be detected too late.
    fn check_space_for_vacuum(&self, writer: &DatabaseWriter) -> Result<(), Error> {
        let needed = estimate_vacuum_bytes(writer)?;
        let available = self.disk_space.headroom_bytes();
        if needed <= available {
            return Ok(());
        }
        Err(Error::Discarded(DiscardedWrite::OutOfDiskSpace(format!(
            "VACUUM needs {needed} bytes of free disk space, but only {available} are available"
        ))))
    }

    /// Records that the running request has finished executing. If the request was interrupted, returns the reason for
    /// aborting the batch.
    fn finish_running_request(&self, position: Position) -> Option<BatchAbort> {
        // Interrupts are requested only under this lock and while `running` is set, so an interrupt cannot affect a
        // later request.
        let mut state = self.queue.state.lock();
        let running = state.running.take()?;
        let is_interrupted = running.interrupt.is_requested();
        running.interrupt.clear();
        if let Some(request) = state.requests.get_mut(&running.ticket) {
            let elapsed = running.started_at.elapsed();
            request.deadline += elapsed;
            request.executed_for += elapsed;
        }
        if is_interrupted {
            return Some(if running.is_preemptible {
                BatchAbort::Preempted
            } else {
                BatchAbort::Failed(Error::Discarded(DiscardedWrite::Timeout))
            });
        }
        state.requests.get_mut(&running.ticket)?.phase = Phase::Executed { index: position.index };
        None
    }
}

/// Records that the transaction of the last requests in `batch` has ended. `is_accepted` is false if SQLite has
/// rejected its commit.
fn record_commit(applier: &mut Applier, batch: &mut Batch, is_accepted: bool) -> Result<(), sqlite::Error> {
    if !is_accepted {
        applier.undo_transaction()?;
        batch.allows_pipelining = false;
        for item in &mut batch.items[batch.committed_count..] {
            Arc::make_mut(&mut item.command).discard_hashes();
        }
    }
    batch.committed_count = batch.items.len();
    applier.publish_statistics();
    Ok(())
}

/// Makes a write that did not fit on the disk evict more idempotency keys when it runs again. Returns false if it cannot.
fn lower_key_limit(command: &mut Arc<Command>, known_keys: KnownKeys) -> bool {
    if command.key().is_none() {
        return false;
    }
    let key = match &mut Arc::make_mut(command).action {
        Some(CommandAction::Write(write)) => write.key.as_mut(),
        Some(CommandAction::Transaction(transaction)) => transaction.key.as_mut(),
        Some(_) | None => None,
    };
    if let Some(KeyOrigin::Client(key)) = key.and_then(|key| key.origin.as_mut())
        && let Some(bytes_max) = known_keys.find_lower_limit(key.bytes_max)
    {
        key.bytes_max = bytes_max;
        return true;
    }
    false
}

fn estimate_vacuum_bytes(writer: &DatabaseWriter) -> Result<u64, sqlite::Error> {
    Ok(2 * writer.used_bytes()?)
}

/// Turns an error that concerns only the running request into that request's result, and returns any other error as a
/// failure of this node.
fn abort_unless_fatal(error: Error) -> Result<BatchAbort, sqlite::Error> {
    fault!(
        QuarantineOnStatementCorruption,
        if let Error::Sqlite(corrupt @ sqlite::Error::CorruptDatabase { .. }) = error {
            return Err(corrupt);
        }
    );
    let error = match error {
        Error::Sqlite(corruption) if corruption.is_corrupt_page() => {
            Error::Discarded(DiscardedWrite::CorruptPage(corruption.to_string()))
        }
        Error::Sqlite(failure @ (sqlite::Error::Unrepeatable(_) | sqlite::Error::CorruptDatabase { .. })) => {
            Error::Discarded(DiscardedWrite::Failed(failure.to_string()))
        }
        Error::Sqlite(sqlite::Error::SchemaChangeRejected) => Error::Discarded(DiscardedWrite::ChangesSchema),
        Error::Sqlite(denied @ sqlite::Error::TableAccessDenied(_)) => {
            Error::Discarded(DiscardedWrite::Denied(denied.to_string()))
        }
        Error::Sqlite(missing @ sqlite::Error::MissingExtensions { .. }) => {
            Error::ApplyPaused(format!("{missing}; restart this node with the required extensions"))
        }
        Error::Sqlite(limit @ sqlite::Error::OutOfMemory(_)) => {
            Error::Discarded(DiscardedWrite::ExceedsMemoryLimit(limit.to_string()))
        }
        Error::Sqlite(limit @ sqlite::Error::StackExhausted) => {
            Error::Discarded(DiscardedWrite::Failed(limit.to_string()))
        }
        Error::Sqlite(full) if full.is_disk_full() => {
            Error::Discarded(DiscardedWrite::OutOfDiskSpace(error_chain(&full)))
        }
        Error::Sqlite(exhausted) if exhausted.is_retryable() => {
            Error::Discarded(DiscardedWrite::OutOfResources(error_chain(&exhausted)))
        }
        Error::Sqlite(fatal) => return Err(fatal),
        error => error,
    };
    Ok(BatchAbort::Failed(error))
}
