//! Submits writes and the other commands that go through the log.
//!
//! A write waits until no transaction holds the write lock, passes the admission checks, and then enters
//! the [proposal queue](super::proposal_queue). The call returns when the write has been applied on this node.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use apply::{DEFAULT_KEYS_BYTES_MAX, LastApplied};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use memory::Reservation;
use metrics::Histogram;
use net::BoxFuture;
use protocol::entry::{AbortTransaction, Author, ClusterSettings, Command, CommandAction, LoadFormat, SettingsChange};
use protocol::request::{IdempotencyKey, KeyOrigin, OutcomeKind, RequestKind, Statement, WriteReply, WriteRequest};
use tokio::sync::OnceCell;
use tokio::task::JoinError;
use tokio::time::{Instant, timeout_at};

use crate::config::Config;
use crate::environment::{Clock, Random};
use crate::error::{DiscardedWrite, Error, TransactionError};
use crate::executor::Executor;
use crate::member::{Leadership, Peer};
use crate::node::active_write::ActiveWrite;
use crate::node::admission::Admission;
use crate::node::components::Components;
use crate::node::disk_space::DiskSpace;
use crate::node::proposal_queue::{
    COMMAND_COPIES, Completion, ProposalQueue, QueuedRequest, WriteOptions, has_own_key,
};
use crate::node::write_lock::{LOCK_TIMEOUT_ERROR, WriteAccess, WriteLock, WriteLockGuard, busy_deadline};
use crate::node::write_pause::WritePause;
use crate::raft::proposal::command_size;
use crate::raft::replication::large_entries::SMALL_COMMAND_BYTES_MAX;
use crate::raft::{RaftNode, control};
use crate::state::NodeState;

/// How often a request that is past its deadline checks whether its statements are still running. The request times out
/// only while they are not running.
const RUNNING_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Approximate size of a task that waits for the write lock.
const WAITING_TASK_BYTES: usize = 2048;

/// The idempotency keys may use this much space even on a full disk, unless a write would be rejected because of them.
/// It holds almost 8,000 keys.
const LOW_DISK_KEY_BYTES: u64 = 1 << 20;

/// Submits writes and changes the cluster settings. Cloning it is cheap.
#[derive(Clone)]
pub struct Writer {
    shared: Arc<Shared>,
}

struct Shared {
    proposal_queue: Arc<ProposalQueue>,
    admission: Admission,
    write_lock: Arc<WriteLock>,
    write_pause: WritePause,
    raft_node: Arc<RaftNode>,
    executor: Executor,
    disk_space: Arc<DiskSpace>,
    state: Arc<NodeState>,
    config: Arc<Config>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    initial_settings: ClusterSettings,
    /// Set once the cluster settings are known to be initialized.
    settings_initialized: OnceCell<()>,
    is_restoring: AtomicBool,
    latency: Histogram,
}

impl Writer {
    pub(super) fn new(components: &Components, initial_settings: ClusterSettings, applied: &LastApplied) -> Self {
        let latency = components.environment.metrics.histogram_family(
            "quorlite_write_duration_seconds",
            "Time in seconds that the leader takes for a write, a COMMIT or the last step of a load, including its \
             wait for the write lock.",
        );
        let shared = Arc::new(Shared {
            proposal_queue: components.proposal_queue.clone(),
            admission: components.admission.clone(),
            write_lock: components.write_lock.clone(),
            write_pause: WritePause::new(components.consensus.node.clone()),
            raft_node: components.consensus.node.clone(),
            executor: components.executor.clone(),
            disk_space: components.disk_space.clone(),
            state: components.state.clone(),
            config: components.config.clone(),
            clock: components.environment.clock.clone(),
            random: components.environment.random.clone(),
            initial_settings,
            settings_initialized: OnceCell::new_with(applied.settings.is_some().then_some(())),
            is_restoring: AtomicBool::new(false),
            latency: latency.with_labels(&[]),
        });
        Self { shared }
    }

    /// Returns the queue of the writes that this node has accepted as the leader.
    pub(super) fn proposal_queue(&self) -> &ProposalQueue {
        &self.shared.proposal_queue
    }

    /// Returns the handle that admits queued writes and write transactions on this node.
    pub fn write_pause(&self) -> &WritePause {
        &self.shared.write_pause
    }

    /// Returns the version of SQLite with which this node executes writes, e.g. `3.55.0`.
    pub fn sqlite_version(&self) -> &str {
        &self.shared.config.sqlite_version
    }

    /// Executes and proposes a write with the default execution timeout, and waits until it is applied on this node. On
    /// success, the write is durable on a quorum (invariant D1).
    ///
    /// `timeout` limits the time spent waiting for other writes and for a quorum. Dropping the future cancels the write
    /// if it has not been proposed yet and has no client idempotency key.
    ///
    /// # Errors
    ///
    /// [`Error::outcome`] reports whether a failed write may still take effect.
    pub fn write(&self, write: WriteRequest, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        let options = WriteOptions {
            execution_time_max: self.execution_time_max(&write.statements, None),
            ..WriteOptions::default()
        };
        Box::pin(async move { self.write_with_options(write, None, options, timeout).await.0 })
    }

    /// Like [`Self::write`], for one statement of the node's own. A failure of the statement is an error.
    pub(super) async fn execute_sql(&self, sql: &str, timeout: Duration) -> Result<(), Error> {
        let write = self.stamp(vec![Statement::new(sql)], RequestKind::Execute, false);
        let reply = self.write(write, timeout).await?;
        let outcome = reply.outcomes.into_iter().next().and_then(|outcome| outcome.kind);
        let message = match (reply.error, outcome) {
            (Some(failure), _) => failure.message,
            (None, Some(OutcomeKind::Error(error))) => error.message,
            (None, _) => return Ok(()),
        };
        Err(Error::Discarded(DiscardedWrite::Failed(format!(
            "{sql} failed: {message}"
        ))))
    }

    /// Like [`Self::write`], but takes the write's `author`, and scheduling `options` such as the execution timeout.
    /// Also returns the request, so that the caller can retry it.
    pub fn write_with_options(
        &self,
        mut write: WriteRequest,
        author: Option<Author>,
        options: WriteOptions,
        timeout: Duration,
    ) -> BoxFuture<'_, (Result<WriteReply, Error>, SubmittedWrite)> {
        self.set_key_limits(write.key.as_mut());
        let command = Command::with_author(CommandAction::Write(write), author);
        Box::pin(async move {
            let started_at = Instant::now();
            let (result, command) = self.submit_write(command, options, None, timeout).await;
            self.record_latency(started_at, &result);
            (result, SubmittedWrite(command))
        })
    }

    /// Records the latency of a write, unless the write will be forwarded to another leader.
    pub(super) fn record_latency(&self, started_at: Instant, result: &Result<WriteReply, Error>) {
        if !matches!(result, Err(Error::NotLeader { .. } | Error::TransferInProgress)) {
            self.shared.latency.observe(started_at.elapsed());
        }
    }

    /// Builds a write request, stamped with this node's current time and a random seed.
    pub fn stamp(&self, statements: Vec<Statement>, kind: RequestKind, atomic: bool) -> WriteRequest {
        WriteRequest {
            statements,
            atomic,
            kind: kind.into(),
            clock_us: self.shared.clock.now_us(),
            seed: self.shared.random.next(),
            ..WriteRequest::default()
        }
    }

    /// Returns a cryptographically secure random number, e.g. for the ID of a load or a transaction.
    pub fn generate_random_id(&self) -> u64 {
        self.shared.random.next()
    }

    /// If `key` was supplied by a client, sets its retention limits (maximum age and size) from this node's
    /// configuration. The keys may use no more space than is still free, so they never take more than half of it.
    pub(super) fn set_key_limits(&self, key: Option<&mut IdempotencyKey>) {
        if let Some(KeyOrigin::Client(key)) = key.and_then(|key| key.origin.as_mut()) {
            let config = &self.shared.config;
            key.age_max_us = u64::try_from(config.key_age_max.as_micros()).unwrap_or(u64::MAX);
            key.bytes_max = config.key_bytes_max;
            let configured_bytes = if key.bytes_max == 0 {
                DEFAULT_KEYS_BYTES_MAX
            } else {
                key.bytes_max
            };
            let affordable_bytes = self.shared.disk_space.headroom_bytes().max(LOW_DISK_KEY_BYTES);
            if affordable_bytes < configured_bytes {
                key.bytes_max = affordable_bytes;
            }
        }
    }

    /// Returns how long a request with `statements` may execute, or [`Duration::MAX`] for no limit. `requested` is the
    /// client's timeout, or `None` for the default.
    pub fn execution_time_max(&self, statements: &[Statement], requested: Option<Duration>) -> Duration {
        let config = &self.shared.config;
        let zero_as_unlimited = |time: Duration| if time.is_zero() { Duration::MAX } else { time };
        let time_max = requested.unwrap_or_else(|| match statements {
            [only] if is_single_maintenance_statement(&only.sql) => Duration::MAX,
            _ => zero_as_unlimited(config.write_timeout),
        });
        time_max.min(zero_as_unlimited(config.write_timeout_max))
    }

    /// Determines the outcome of the write whose idempotency key is in `abort` (leader only). Returns the write's
    /// stored reply. If no reply is stored, ensures that the write never takes effect, and returns a reply with the
    /// outcome [`Aborted`](protocol::request::ReplyOutcome::Aborted).
    pub fn resolve_write_outcome(
        &self,
        mut abort: AbortTransaction,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<WriteReply, Error>> {
        self.set_key_limits(abort.key.as_mut());
        self.propose(Command::new(Some(CommandAction::Abort(abort))), timeout)
    }

    /// Changes the cluster settings for all subsequent writes (leader only).
    pub fn change_settings(
        &self,
        change: SettingsChange,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            let is_restorable = change.foreign_keys.is_some() || change.time_zone.is_some();
            let clock_us = if is_restorable { self.shared.clock.now_us() } else { 0 };
            let change = SettingsChange { clock_us, ..change };
            let command = Command::new(Some(CommandAction::ChangeSettings(change)));
            let reply = self.propose(command, timeout).await?;
            if self.write_pause().is_paused() {
                // The holder cannot commit, and would only delay the rejection of other writes.
                self.shared.write_lock.revoke();
            }
            Ok(reply)
        })
    }

    /// Returns the cluster settings as of this node's applied index, or `None` until the first write initializes them.
    pub fn cluster_settings(&self) -> BoxFuture<'_, Result<Option<ClusterSettings>, Error>> {
        Box::pin(async move {
            let settings = self.shared.executor.run(|applier| applier.applied().settings);
            settings.await.map_err(|error| Error::Stopped(error.to_string()))
        })
    }

    /// Returns the settings that a new cluster would get from this node's flags. They may differ from the cluster
    /// settings.
    pub fn initial_settings(&self) -> &ClusterSettings {
        &self.shared.initial_settings
    }

    /// Sets whether a restore from backup is pending. Until it is cleared, this node proposes no command that writes to
    /// the database, except for a [`LoadFormat::Restore`].
    pub fn set_restoring(&self, is_restoring: bool) {
        self.shared.is_restoring.store(is_restoring, Ordering::Release);
    }

    /// Fails with [`Error::Restoring`] if a restore from backup is pending.
    pub fn check_not_restoring(&self) -> Result<(), Error> {
        if self.shared.is_restoring.load(Ordering::Acquire) {
            Err(Error::Restoring)
        } else {
            Ok(())
        }
    }

    /// Proposes a command without an execution timeout, and waits until it is applied on this node.
    pub(super) fn propose(&self, command: Command, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        let command = Arc::new(command);
        let deadline = Instant::now() + timeout;
        Box::pin(async move {
            self.submit(command, WriteOptions::default(), deadline, WriteAccess::default())
                .await
                .0
        })
    }

    /// Submits a write or COMMIT, and waits until it is applied. The write first waits for the write lock to be
    /// released, unless the caller holds the lock through `lock_guard`.
    pub(super) async fn submit_write(
        &self,
        command: Command,
        options: WriteOptions,
        lock_guard: Option<WriteLockGuard>,
        timeout: Duration,
    ) -> Completion {
        let command = Arc::new(command);
        let deadline = Instant::now() + timeout;
        if let Err(error) = self.shared.admission.check_not_paused() {
            // A restore can itself fill the disk, so report the restore if there is one.
            return (Err(self.check_not_restoring().err().unwrap_or(error)), command);
        }
        let permit = self.shared.write_lock.try_acquire_permit();
        let access = WriteAccess { permit, lock_guard };
        if access.is_granted() {
            return self.submit(command, options, deadline, access).await;
        }
        if !has_own_key(&command) {
            // Box the future, so that it does not enlarge the future of every write.
            return Box::pin(self.submit_after_lock(command, options, deadline, None)).await;
        }
        // This write must keep waiting if its client disconnects, so it needs its own task and its own memory.
        let bytes = command_size(&command).max(WAITING_TASK_BYTES);
        let memory = match self.shared.proposal_queue.reserve(bytes) {
            Ok(memory) => Some(memory),
            Err(error) => return (Err(error), command),
        };
        let writer = self.clone();
        let task = tokio::spawn(async move { writer.submit_after_lock(command, options, deadline, memory).await });
        match task.await.map_err(JoinError::try_into_panic) {
            Ok(completion) => completion,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and is about to drop this future too.
            Err(Err(_canceled)) => std::future::pending().await,
        }
    }

    /// Waits until no transaction holds the write lock, and then submits the command. The write can be listed and
    /// canceled while it waits. `memory` is released after the wait, because the queue makes its own reservation.
    async fn submit_after_lock(
        &self,
        command: Arc<Command>,
        options: WriteOptions,
        deadline: Instant,
        memory: Option<Reservation>,
    ) -> Completion {
        let write = self.shared.proposal_queue.make_active_write(command.statements());
        let waiting = ActiveWrite {
            id: options.query_id.unwrap_or(write.id),
            client: options.client,
            is_running: false,
            ..write
        };
        // An expired busy timeout must not look like overload, because a proxy would resend the write and wait again.
        let (lock_deadline, timeout_error) = match busy_deadline(options.busy_timeout_ms, deadline) {
            Some(busy_deadline) => (busy_deadline, Error::Transaction(TransactionError::Busy)),
            None => (deadline, LOCK_TIMEOUT_ERROR),
        };
        let acquiring = async {
            let term = self.shared.raft_node.require_leadership(Leadership::Active)?;
            tokio::select! {
                biased;
                permit = term.run(self.shared.write_lock.acquire_permit(lock_deadline)) => {
                    permit?.map(Some).ok_or(timeout_error)
                }
                // At worst, this makes the transaction that holds the lock fail with a conflict.
                () = self.shared.proposal_queue.wait_until_expedited(&command) => Ok(None),
            }
        };
        let acquired = self
            .shared
            .proposal_queue
            .run_as_active_write(waiting, acquiring)
            .await
            .flatten();
        drop(memory);
        match acquired {
            Ok(permit) => {
                let access = WriteAccess {
                    permit,
                    lock_guard: None,
                };
                self.submit(command, options, deadline, access).await
            }
            Err(error) => (Err(error), command),
        }
    }

    /// Submits a command, and waits until it is applied. The time that the command spends executing does not count
    /// toward `deadline`.
    ///
    /// Dropping the future cancels the command, unless the command [has its own key](has_own_key).
    pub(super) async fn submit(
        &self,
        command: Arc<Command>,
        options: WriteOptions,
        deadline: Instant,
        access: WriteAccess,
    ) -> Completion {
        let bytes = command_size(&command);
        let memory = match self.admit(&command, bytes, deadline).await {
            Ok(memory) => memory,
            Err(error) => return (Err(error), command),
        };
        let mut request = match self
            .shared
            .proposal_queue
            .push(command, bytes, memory, options, deadline, access)
        {
            Ok(request) => request,
            Err(completion) => return completion,
        };
        let mut check_at = deadline;
        loop {
            if let Some(completion) = request.wait_until(check_at).await {
                return completion;
            }
            self.expire_unless_running(&request);
            check_at = Instant::now() + RUNNING_POLL_INTERVAL;
        }
    }

    /// Fails a request that is past its deadline, unless its statements are running or its own entry is being sent over
    /// a slow link.
    fn expire_unless_running(&self, request: &QueuedRequest<'_>) {
        // An entry that is being applied also counts as running. VACUUM, for example, runs only after it is committed.
        let applying = self.shared.state.applier.applying().map(|(index, _)| index);
        let is_paused = self.shared.state.apply_wait.reason().is_some();
        let applying = if is_paused { None } else { applying };
        let being_sent = self.shared.raft_node.entries_being_delivered();
        let is_being_sent = |index| being_sent.iter().any(|entries| entries.contains(&index));
        request.expire_unless(|index| applying == Some(index) || is_being_sent(index));
    }

    /// Checks that this node can accept `command`, and reserves memory for it.
    async fn admit(&self, command: &Command, bytes: usize, deadline: Instant) -> Result<Reservation, Error> {
        let memory = self.shared.proposal_queue.reserve(bytes)?;
        self.shared.admission.check_can_propose()?;
        // The empty entry of a strong read stores nothing.
        if command.action.is_some() {
            self.shared.admission.check_has_directory()?;
        }
        if command.is_write() {
            self.shared.admission.check_quorum_can_apply()?;
        }
        if bytes > SMALL_COMMAND_BYTES_MAX {
            // Box the future, so that it does not enlarge the future of every write.
            Box::pin(self.check_quorum_can_receive(bytes)).await?;
        }
        if conflicts_with_restore(command) {
            self.check_not_restoring()?;
        }
        let needs_settings = !matches!(
            command.action,
            Some(CommandAction::Settings(_) | CommandAction::RaiseVersion(_))
        );
        if needs_settings && !self.shared.settings_initialized.initialized() {
            // The cluster settings must precede every command that can depend on them.
            let initialized = timeout_at(deadline, self.initialize_settings()).await;
            initialized.map_err(|_| Error::EnqueueTimeout)??;
        }
        Ok(memory)
    }

    /// Asks `peer` for the size in bytes of the largest command that it has enough memory to receive. There is no need
    /// to ask for a command of up to [`SMALL_COMMAND_BYTES_MAX`] bytes.
    ///
    /// # Errors
    ///
    /// Fails if the peer does not respond.
    pub async fn fetch_command_bytes_max(&self, peer: &Peer) -> io::Result<usize> {
        let write_bytes_max = if peer.id == self.shared.raft_node.id() {
            usize::try_from(self.shared.config.limits.entry_memory_max).unwrap_or(usize::MAX)
        } else {
            control::fetch_write_memory_limit(&self.shared.raft_node.links.link_to(peer)).await?
        };
        Ok(write_bytes_max / COMMAND_COPIES)
    }

    /// Rejects a command of `bytes` bytes if it could be committed only with a voter that has too little memory for it.
    /// The command would block all later writes.
    ///
    /// The limits from [`ProposalQueue::set_voter_memory_limits`] are not enough, because they are unknown for the first
    /// seconds after an election, and they include voters that are down.
    async fn check_quorum_can_receive(&self, bytes: usize) -> Result<(), Error> {
        let members = self.shared.raft_node.membership().members();
        let voters = members.iter().filter(|member| member.is_active_voter());
        let mut limits: FuturesUnordered<_> = voters.map(|voter| self.fetch_command_bytes_max(&voter.peer)).collect();
        let mut missing_voters = limits.len() / 2 + 1;
        let mut exceeded_limit = None;
        while let Some(limit) = limits.next().await {
            match limit {
                Ok(limit) if limit < bytes => exceeded_limit = exceeded_limit.max(Some(limit)),
                Ok(_) if missing_voters == 1 => return Ok(()),
                Ok(_) => missing_voters -= 1,
                Err(_) => {}
            }
        }
        exceeded_limit.map_or(Ok(()), |limit| Err(Error::TooLarge { bytes, limit }))
    }

    /// Proposes this node's settings as the cluster settings, unless the cluster settings are already initialized.
    ///
    /// # Errors
    ///
    /// After any error, the command that the caller was about to propose has definitely not been appended.
    pub(super) async fn initialize_settings(&self) -> Result<(), Error> {
        // One caller proposes the settings while concurrent callers wait.
        let initialized = self
            .shared
            .settings_initialized
            .get_or_try_init(|| self.propose_settings());
        initialized.await.copied()
    }

    async fn propose_settings(&self) -> Result<(), Error> {
        self.shared.raft_node.require_leadership(Leadership::Elected)?;
        if self.cluster_settings().await?.is_none() {
            let command = Command::new(Some(CommandAction::Settings(self.shared.initial_settings.clone())));
            match self.propose(command, self.shared.config.apply_timeout).await {
                Ok(_) => {}
                // Whether or not the settings were committed, the caller's command was not proposed. Return
                // `NotLeader`, which indicates that a retry is safe.
                Err(Error::LeadershipLost) => {
                    return Err(Error::NotLeader {
                        leader: self.shared.raft_node.leader(),
                    });
                }
                Err(Error::ApplyTimeout) => return Err(Error::EnqueueTimeout),
                Err(error) => return Err(error),
            }
        }
        // There is no need to compare the cluster settings with this node's flags here, because the state machine
        // compares them when it applies the entry.
        Ok(())
    }
}

/// The write request that a finished call to [`Writer::write_with_options`] hands back, so that the caller can retry it.
///
/// A retried write needs an idempotency key, or it may take effect twice (invariant D9).
#[derive(Clone, Debug)]
pub struct SubmittedWrite(Arc<Command>);

impl SubmittedWrite {
    /// Returns the write request. The request is cloned only if Raft still has a reference to it.
    pub fn into_write(self) -> WriteRequest {
        let command = Arc::unwrap_or_clone(self.0);
        let Some(CommandAction::Write(write)) = command.action else {
            unreachable!("a submitted write always contains a write action")
        };
        write
    }
}

/// Returns whether `command` counts as a write to the database, after which a restore from backup is skipped.
fn conflicts_with_restore(command: &Command) -> bool {
    match &command.action {
        Some(CommandAction::Write(_) | CommandAction::Transaction(_)) => true,
        Some(CommandAction::Load(load)) => !matches!(load.form(), LoadFormat::Restore | LoadFormat::Cancel),
        Some(_) | None => false,
    }
}

/// Returns whether `text` is one statement whose duration depends on the size of the database and that cannot be split
/// into smaller writes, such as CREATE INDEX. Such a statement has no default timeout.
fn is_single_maintenance_statement(text: &str) -> bool {
    let mut words = sql_syntax::tokenize(text);
    let verb = words.next().unwrap_or_default();
    let is_maintenance = if verb.eq_ignore_ascii_case("CREATE") {
        words.accept("UNIQUE");
        words.accept("INDEX")
    } else {
        sql_syntax::is_one_of(verb, &["ALTER", "DROP", "VACUUM", "REINDEX", "ANALYZE"])
    };
    is_maintenance && words.skip_while(|word| *word != ";").all(|word| word == ";")
}
