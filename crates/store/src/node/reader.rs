//! Read consistency levels.
//!
//! A read does not go through the log. The caller first waits until the local database satisfies the consistency level,
//! and then queries the database directly. For example, a linearizable read obtains the leader's commit index, and waits
//! until this node has applied that index (Raft dissertation, §6.4).

use std::sync::Arc;
use std::time::Duration;

use net::BoxFuture;
use protocol::entry::Command;
use protocol::fault;
use protocol::request::ReadLevel;
use protocol::time_zone::TimeZone;
use sqlite::ReaderPool;
use sqlite::statistics::StatementStatistics;
use tokio::time::{Instant, timeout_at};

use crate::database::Databases;
use crate::error::Error;
use crate::health::ReplicaHealth;
use crate::member::{LeaderState, Leadership};
use crate::node::components::Components;
use crate::node::read_metrics::ReadMetrics;
use crate::node::writer::Writer;
use crate::problems::{ProblemKind, ProblemList};
use crate::raft::RaftNode;
use crate::raft::read::index::ReadIndexes;

/// How long a read replica delays the response to a write until it has applied the write itself.
const OWN_WRITE_WAIT_MAX: Duration = Duration::from_secs(1);

/// Confirms reads, and provides the connections on which they run.
#[derive(Clone)]
pub struct Reader {
    raft_node: Arc<RaftNode>,
    reads: Arc<ReadIndexes>,
    health: Arc<ReplicaHealth>,
    databases: Arc<Databases>,
    writer: Writer,
    metrics: Arc<ReadMetrics>,
    problems: ProblemList,
    started_at: Instant,
}

impl Reader {
    pub(super) fn new(components: &Components, writer: Writer) -> Self {
        Self {
            raft_node: components.consensus.node.clone(),
            reads: components.consensus.reads.clone(),
            health: components.health.clone(),
            databases: components.databases.clone(),
            writer,
            metrics: Arc::new(ReadMetrics::register(&components.environment.metrics)),
            problems: components.problems.clone(),
            started_at: Instant::now(),
        }
    }

    /// Waits until the local database satisfies the consistency level of `read`.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] if the read must be forwarded, [`Error::StaleRead`] if the freshness bound is
    /// exceeded, and [`Error::ReadTimeout`] or [`Error::NotReady`] if this node does not catch up in time. Returns
    /// [`Error::Blocked`] or [`Error::Quarantined`] if it cannot catch up.
    pub fn confirm_read(&self, read: ReadRequest) -> BoxFuture<'_, Result<ReadConfirmation, Error>> {
        Box::pin(async move {
            let started = Instant::now();
            let confirmed = self.confirm_unless_quarantined(&read).await;
            self.metrics.record(read.level, started.elapsed());
            confirmed
        })
    }

    /// Like [`Self::confirm_read`], for a read that cannot be forwarded, e.g. because it opens the fork of a transaction.
    /// Uses a stronger level if necessary, and waits for an election to finish, as a forwarded read does.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`] only if no leader can be expected, or none was elected within the timeout.
    pub fn confirm_read_on_any_node(&self, read: ReadRequest) -> BoxFuture<'_, Result<ReadConfirmation, Error>> {
        Box::pin(async move {
            let started = Instant::now();
            loop {
                let attempt = ReadRequest {
                    level: self.choose_local_level(read.level),
                    timeout: read.timeout.saturating_sub(started.elapsed()),
                    ..read
                };
                let confirmed = self.confirm_unless_quarantined(&attempt).await;
                // After a lost quorum, the client finds the new leader sooner on the other side of the partition.
                let elected = self.raft_node.wait_for_leader(&[LeaderState::Electing]);
                let should_retry = matches!(confirmed, Err(Error::NotLeader { .. }))
                    && started.elapsed() < read.timeout
                    && matches!(timeout_at(started + read.timeout, elected).await, Ok(Some(_)));
                if !should_retry {
                    self.metrics.record(attempt.level, started.elapsed());
                    return confirmed;
                }
                self.check_serves_current_data()?;
            }
        })
    }

    /// Fails if this node is quarantined or blocked, so that it cannot catch up by applying the log.
    pub(super) fn check_serves_current_data(&self) -> Result<(), Error> {
        self.health.check_quarantine()?;
        self.raft_node.state.apply_wait.check_not_blocked()
    }

    /// Returns a level that is at least as strong as `level`, and that this node can serve without forwarding the read.
    pub fn choose_local_level(&self, level: ReadLevel) -> ReadLevel {
        match self.resolve_auto_level(level) {
            ReadLevel::None => ReadLevel::None,
            ReadLevel::Weak if self.raft_node.is_leader(Leadership::Current) => ReadLevel::Weak,
            _ => ReadLevel::Linearizable,
        }
    }

    fn resolve_auto_level(&self, level: ReadLevel) -> ReadLevel {
        match level {
            ReadLevel::Auto if self.raft_node.membership().is_voter(self.raft_node.id().0) => ReadLevel::Weak,
            ReadLevel::Auto => ReadLevel::None,
            level => level,
        }
    }

    /// Waits until a backup of the local database would contain every write that was acknowledged before this call.
    /// Being the leader is not enough: the node may still be applying its log, or may have been deposed.
    ///
    /// # Errors
    ///
    /// Fails as [`Self::confirm_read`] does for a linearizable read.
    pub fn confirm_backup(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            fault!(
                BackupWithoutConfirmation,
                if self.raft_node.is_leader(Leadership::Active) {
                    return Ok(());
                }
            );
            let read = ReadRequest::new(ReadLevel::Linearizable, timeout);
            self.confirm_unless_quarantined(&read).await.map(drop)
        })
    }

    /// On a read replica, waits for up to a second until local reads see the write that the leader has committed at
    /// `index`. Call this before responding to the write, so that its client can read it back at level `none`.
    pub async fn wait_for_own_write(&self, index: u64) {
        if self.raft_node.is_read_replica() {
            // The write has succeeded, whether or not this node catches up. The future is boxed, so that it does not
            // enlarge the future of every write.
            let _ = Box::pin(self.raft_node.wait_applied(index, OWN_WRITE_WAIT_MAX)).await;
        }
    }

    async fn confirm_unless_quarantined(&self, read: &ReadRequest) -> Result<ReadConfirmation, Error> {
        if let Err(error) = self.health.check_quarantine() {
            return Err(self.redirect_to_leader(read.level, error));
        }
        if let Err(error) = self.raft_node.state.apply_wait.check_not_blocked()
            && !self.accepts_any_age(read)
        {
            return Err(self.redirect_to_leader(self.resolve_auto_level(read.level), error));
        }
        let confirmed = self.wait_for_read_level(read).await?;
        // The node may have entered quarantine while the read was waiting.
        self.health.check_quarantine()?;
        Ok(confirmed)
    }

    /// Returns whether `read` accepts this node's data no matter how old it is.
    fn accepts_any_age(&self, read: &ReadRequest) -> bool {
        self.resolve_auto_level(read.level) == ReadLevel::None && read.freshness.is_none() && read.min_index == 0
    }

    /// Returns the error for a read that this node cannot serve. If the leader can serve `level`, that error redirects
    /// the read to the leader. Otherwise it is `error`.
    fn redirect_to_leader(&self, level: ReadLevel, error: Error) -> Error {
        let me = self.raft_node.id();
        match (level, self.raft_node.leader().filter(|leader| leader.id != me)) {
            (ReadLevel::Weak | ReadLevel::Linearizable | ReadLevel::Strong, Some(leader)) => {
                Error::NotLeader { leader: Some(leader) }
            }
            (ReadLevel::None | ReadLevel::Auto, _) | (_, None) => error,
        }
    }

    /// Runs `catching_up` for a read at `level`, but does not wait for a resync if an entry blocks this node. The
    /// future is boxed, so that it does not enlarge the future of every read.
    fn wait_unless_blocked<'r>(
        &'r self,
        level: ReadLevel,
        catching_up: impl Future<Output = Result<(), Error>> + Send + 'r,
    ) -> BoxFuture<'r, Result<(), Error>> {
        Box::pin(async move {
            tokio::select! {
                biased;
                result = catching_up => result,
                index = self.raft_node.state.apply_wait.wait_until_blocked() => {
                    Err(self.redirect_to_leader(level, Error::Blocked { index }))
                }
            }
        })
    }

    async fn wait_for_read_level(&self, read: &ReadRequest) -> Result<ReadConfirmation, Error> {
        let raft_node = &self.raft_node;
        let level = self.resolve_auto_level(read.level);
        fault!(ReadWithoutIndex, let level = if level == ReadLevel::Linearizable { ReadLevel::None } else { level });
        let mut index = 0;
        match level {
            ReadLevel::None | ReadLevel::Auto => self.check_freshness(read)?,
            ReadLevel::Weak => {
                fault!(
                    ReadBeforeCurrent,
                    return raft_node
                        .require_leadership(Leadership::Active)
                        .map(|_| ReadConfirmation { index })
                );
                if !raft_node.is_leader(Leadership::Current) {
                    self.wait_unless_blocked(level, raft_node.wait_until_current(read.timeout))
                        .await?;
                }
                if !self.reads.is_recently_confirmed() {
                    self.confirm_doubtful_leadership(read.timeout).await?;
                }
            }
            ReadLevel::Linearizable => {
                let read_index = tokio::time::timeout(read.timeout, self.reads.fetch_read_index_on_any_node()).await;
                let at = read_index.map_err(|_| make_quorum_timeout_error())??;
                if *raft_node.state.applied.borrow() < at {
                    self.wait_unless_blocked(level, raft_node.wait_applied_while_connected(at, read.timeout))
                        .await?;
                }
            }
            ReadLevel::Strong => index = self.writer.propose(Command::new(None), read.timeout).await?.index,
        }
        if read.min_index > 0 && *raft_node.state.applied.borrow() < read.min_index {
            self.wait_unless_blocked(level, self.wait_for_min_index(read, level))
                .await?;
        }
        Ok(ReadConfirmation { index })
    }

    /// Returns the term in which this node is the current leader. Confirms that with a quorum first if this node may have
    /// been deposed without its knowledge, e.g. during a stall.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NotLeader`], or [`Error::LeaderUnverified`] if no quorum responds within `timeout`.
    pub(super) fn confirm_doubtful_leadership(&self, timeout: Duration) -> BoxFuture<'_, Result<u64, Error>> {
        Box::pin(async move {
            let term = self.raft_node.require_leadership(Leadership::Current)?;
            if !self.reads.is_recently_confirmed() {
                let confirmed = tokio::time::timeout(timeout, self.reads.confirm_read_index());
                term.run(confirmed).await?.map_err(|_| make_quorum_timeout_error())??;
            }
            Ok(term.number)
        })
    }

    /// Waits until this node has applied the `min_index` of `read`, whose level resolves to `level`.
    async fn wait_for_min_index(&self, read: &ReadRequest, level: ReadLevel) -> Result<(), Error> {
        let raft_node = &self.raft_node;
        let applied = raft_node.wait_applied(read.min_index, read.timeout);
        match level {
            ReadLevel::Weak => raft_node.require_leadership(Leadership::Active)?.run(applied).await?,
            // The client has not insisted on this node's copy, so let it try another node.
            _ if read.level == ReadLevel::Auto => {
                raft_node
                    .wait_applied_while_connected(read.min_index, read.timeout)
                    .await
            }
            _ => applied.await,
        }
    }

    /// Checks the freshness bound of a read at level `none`. A current leader's data is fresh, unless its machine has
    /// just resumed from suspend.
    fn check_freshness(&self, read: &ReadRequest) -> Result<(), Error> {
        let Some(freshness) = read.freshness else { return Ok(()) };
        let fresh_state = if read.freshness_strict {
            Leadership::Current
        } else {
            Leadership::Active
        };
        let suspended_within = |elapsed| self.raft_node.state.clocks.time_suspended_within(elapsed);
        if self.raft_node.is_leader(fresh_state) {
            return match self.raft_node.time_since_quorum_ack() {
                Some(elapsed) if suspended_within(elapsed) > freshness => Err(Error::StaleRead),
                Some(_) | None => Ok(()),
            };
        }
        let fresh_at = if read.freshness_strict {
            self.raft_node.data_current_at()
        } else {
            self.raft_node.last_leader_contact().request_at
        };
        let elapsed = fresh_at.ok_or(Error::StaleRead)?.elapsed();
        if elapsed + suspended_within(elapsed) > freshness {
            return Err(Error::StaleRead);
        }
        Ok(())
    }

    /// Checks that this node can keep a live query or a change feed with the consistency of `read` current. At level
    /// `none` without a freshness bound, the client accepts this node's data regardless.
    pub fn check_stream(&self, read: &ReadRequest) -> Result<(), OutdatedStream> {
        if read.level == ReadLevel::None && read.freshness.is_none() {
            return Ok(());
        }
        if self.raft_node.state.apply_wait.blocked_entry().is_some() {
            return Err(OutdatedStream::Blocked);
        }
        if self.raft_node.is_removed() {
            return Err(OutdatedStream::Removed);
        }
        if self.raft_node.leader_id().is_none() {
            // The leader does not send a follower its own removal, so the follower has to request it from the voters.
            if !self
                .problems
                .select(|kind, _| kind == ProblemKind::NodeRemoved)
                .is_empty()
            {
                return Err(OutdatedStream::Removed);
            }
            let contact = self.raft_node.last_leader_contact();
            let leaderless_since = contact.at.max(contact.last_led_at).unwrap_or(self.started_at);
            if leaderless_since.elapsed() >= self.raft_node.timeouts.stall {
                return Err(OutdatedStream::NoLeader);
            }
        }
        self.check_freshness(read).map_err(|_| OutdatedStream::Stale)
    }

    /// Returns the pool of read-only connections to the current database. Queries block, so do not run them on a Tokio
    /// worker thread.
    pub fn pool(&self) -> Arc<ReaderPool> {
        self.databases.readers()
    }

    /// Returns the statistics of the statements that this node has executed for clients.
    pub fn statement_statistics(&self) -> &StatementStatistics {
        &self.databases.options().statistics
    }

    /// Returns the time zone that reads currently use.
    pub fn time_zone(&self) -> Option<Arc<TimeZone>> {
        self.databases.options().time_zone.get()
    }
}

fn make_quorum_timeout_error() -> Error {
    Error::LeaderUnverified("timed out waiting for a quorum".to_owned())
}

/// Why a node cannot keep a live query or a change feed current.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OutdatedStream {
    /// The node has stopped before an entry that it cannot apply.
    #[error("this node cannot apply a log entry")]
    Blocked,
    /// The node is no longer a member.
    #[error("this node was removed from the cluster")]
    Removed,
    /// The node has had no leader for the stall timeout.
    #[error("this node has no leader")]
    NoLeader,
    /// The node exceeds the freshness bound.
    #[error("stale read: this node exceeds the requested freshness")]
    Stale,
}

/// The consistency requirements of a read.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    /// The consistency level.
    pub level: ReadLevel,
    /// Maximum time since the last contact with the leader. Applies to level `none` on a follower.
    pub freshness: Option<Duration>,
    /// Whether `freshness` also limits the age of the applied data.
    pub freshness_strict: bool,
    /// A log index that must be applied before the read starts, e.g. so that a session sees its own writes. 0 means
    /// that there is no such requirement.
    pub min_index: u64,
    /// Timeout that applies separately to each step that waits, e.g. confirming the leader and then catching up.
    pub timeout: Duration,
}

impl ReadRequest {
    /// Creates a request that has no freshness limit and no minimum index.
    pub fn new(level: ReadLevel, timeout: Duration) -> Self {
        Self {
            level,
            freshness: None,
            freshness_strict: false,
            min_index: 0,
            timeout,
        }
    }
}

/// Proof that a local read may start. The read must open its snapshot after receiving this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadConfirmation {
    /// For a strong read, the index of its empty log entry. Otherwise 0.
    pub index: u64,
}
