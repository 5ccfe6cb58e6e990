//! Provides [`Node`], the handle through which the rest of the server uses the store.
//!
//! This file has its writes, reads, members, state and shutdown. The methods that open a node, load, back up, archive or
//! skip stand in the files of these names.

mod admission;
pub mod archive;
pub mod backup;
mod changes;
mod comparison;
pub mod extensions;
pub mod load;
mod maintenance;
mod open;
mod skip;
pub mod status;
pub mod transaction;
mod write_turns;

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use command::entry::{Action, Command, Settings, SettingsChange, Verify};
use command::fault;
use command::request::{Key, KeyOrigin, Kind, ReadLevel, Statement, WriteReply, WriteRequest, steps_in};
use net::{BoxFuture, Channel, Duplex};
use parking_lot::Mutex;
use sqlite::Readers;
use tokio::sync::{OnceCell, watch};
use tokio::time::Instant;
use tracing::warn;

use crate::apply::changes::ChangeLog;
use crate::apply::skip::Skips;
use crate::apply::thread::Executor;
use crate::config::{Config, Flags};
use crate::database::{Databases, behind, blocking};
use crate::environment::Environment;
use crate::error::Error;
use crate::member::{Joined, Majority, Member, Peer};
use crate::metrics;
use crate::node::admission::Admission;
use crate::node::load::LoadChecks;
use crate::node::maintenance::DiskSpace;
use crate::node::open::Flushing;
use crate::node::status::Status;
use crate::node::write_turns::WriteTurns;
use crate::raft::proposal::{Budget, Proposal};
use crate::raft::{Metrics, RaftNode, control, membership};
use crate::recovery::identity::DirectoryLock;

pub use crate::recovery::identity::is_data_directory;

/// Pause before a write is proposed again to a leader whose lease has expired.
const LEASE_PAUSE: Duration = Duration::from_millis(10);

/// A running node; cheap to clone.
///
/// Its methods return boxed futures, so that consensus is compiled with this crate alone, and not again with each crate
/// that awaits them.
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub config: Config,
    pub environment: Environment,
    pub peer: Peer,
    /// The member that the data directory belonged to before; `None` if this node was a member itself when it started.
    pub former: Option<Peer>,
    /// The clusters that this one was recovered from.
    pub former_clusters: Vec<u64>,
    pub raft_node: Arc<RaftNode>,
    pub executor: Executor,
    pub log: log::Log,
    pub databases: Arc<Databases>,
    pub changes: ChangeLog,
    pub flags: Flags,
    pub skips: Arc<Skips>,
    /// Set once the cluster's settings are known to be fixed.
    pub settings_fixed: OnceCell<()>,
    pub budget: Budget,
    pub admission: Admission,
    pub write_turns: Arc<WriteTurns>,
    pub load_checks: LoadChecks,
    /// Whether the node has been ready; see [`Node::is_ready`].
    pub ready: AtomicBool,
    /// Index and term that the database had applied when it was opened. They count as the snapshot until the next one.
    pub snapshot_at_start: (u64, u64),
    /// The highest index that this node knew to be committed when the process started.
    pub committed_at_start: u64,
    pub disk_space: DiskSpace,
    /// Set when shutdown begins, which ends the streams of peers.
    pub closing: watch::Sender<bool>,
    /// The flush thread, until shutdown has joined it.
    pub flushing: Mutex<Flushing>,
    /// The lock of the data directory, held until the end of shutdown.
    pub lock: Mutex<Option<DirectoryLock>>,
}

/// Writes, and other commands that go through the log.
impl Node {
    /// Proposes a write, and waits until it is applied here. On return it is flushed on a majority (D1).
    ///
    /// # Errors
    ///
    /// The variants of [`Error`] say whether the outcome is known.
    pub fn write(&self, write: WriteRequest, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move { self.write_prepared(&self.prepare(write), timeout).await })
    }

    /// Encodes `write` with the limits that this node's flags set. All replicas follow the limits in the entry.
    ///
    /// The write gets as many of the requested steps as [`Config::write_timeout_max`] allows.
    pub fn prepare(&self, mut write: WriteRequest) -> Prepared {
        write.steps_max = write.steps_max.min(steps_in(self.inner.config.write_timeout_max));
        self.limit(write.key.as_mut());
        Prepared(Proposal::new(Command::new(Some(Action::Write(write)))))
    }

    /// Proposes a write like [`Self::write`], but leaves it with the caller, who can propose it again.
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    pub fn write_prepared<'a>(
        &'a self,
        prepared: &'a Prepared,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<WriteReply, Error>> {
        Box::pin(async move { self.propose_write(prepared.0.clone(), None, timeout).await })
    }

    /// Builds a write request with the time of this node's clock and a random seed.
    pub fn stamp(&self, statements: Vec<Statement>, kind: Kind, atomic: bool) -> WriteRequest {
        WriteRequest {
            statements,
            atomic,
            kind: kind.into(),
            clock_us: self.inner.environment.clock.now_us(),
            seed: self.inner.environment.random.next(),
            ..WriteRequest::default()
        }
    }

    /// Sets how long, and in how much room, a client's key is remembered.
    pub(crate) fn limit(&self, key: Option<&mut Key>) {
        if let Some(KeyOrigin::Client(key)) = key.and_then(|key| key.origin.as_mut()) {
            let config = &self.inner.config;
            key.age_max_us = u64::try_from(config.key_age_max.as_micros()).unwrap_or(u64::MAX);
            key.bytes_max = config.key_bytes_max;
        }
    }

    /// Requests that all nodes verify their databases, each at the index that the reply names, while writes continue
    /// (leader only).
    ///
    /// On return this node has begun. Its result appears in [`Status`], and is compared with that of other nodes later.
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    pub fn verify(&self, timeout: Duration) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move {
            self.propose(Command::new(Some(Action::Verify(Verify {}))), timeout)
                .await
        })
    }

    /// Changes settings of the cluster for every later write (leader only).
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    pub fn change_settings(
        &self,
        change: SettingsChange,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<WriteReply, Error>> {
        Box::pin(async move { self.propose(Command::new(Some(Action::Change(change))), timeout).await })
    }

    /// Returns the settings of the cluster, as far as this node has applied the log; `None` before the first write has
    /// fixed them.
    ///
    /// # Errors
    ///
    /// [`Error::Stopped`]
    pub fn cluster_settings(&self) -> BoxFuture<'_, Result<Option<Settings>, Error>> {
        Box::pin(async move {
            let settings = self.inner.executor.run(|applier| applier.applied().settings);
            settings.await.map_err(|error| Error::Stopped(error.to_string()))
        })
    }

    /// Returns the settings that this node's flags give to a new cluster.
    pub fn own_settings(&self) -> Settings {
        self.inner.flags.own().clone()
    }

    /// Proposes any command, and waits until it is applied here.
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    pub(crate) fn propose(
        &self,
        command: Command,
        timeout: Duration,
    ) -> impl Future<Output = Result<WriteReply, Error>> {
        self.propose_encoded(Proposal::new(command), timeout)
    }

    /// Proposes a command that is encoded already. Proposes it again while this leader waits for a majority to renew
    /// its lease.
    ///
    /// # Errors
    ///
    /// See [`Self::write`].
    async fn propose_encoded(&self, mut proposal: Proposal, timeout: Duration) -> Result<WriteReply, Error> {
        let deadline = Instant::now() + timeout;
        fault!(is_next(&self.inner.config.dir), proposal = proposal.of_next_release());
        if self.is_in_quarantine() {
            // This node would append the entry, but not apply and answer it. Leadership is being handed over.
            self.inner.raft_node.ensure_elected()?;
            return Err(Error::Transferring);
        }
        let mut permit = self.inner.budget.take(proposal.size())?;
        if !self.inner.settings_fixed.initialized() {
            // No command is proposed before this succeeds. Boxed to keep the future of every other write small.
            Box::pin(tokio::time::timeout_at(deadline, self.fix_settings()))
                .await
                .map_err(|_| Error::Enqueue)??;
        }
        let enqueue = timeout.min(self.inner.config.apply_timeout);
        let _waiting = Arc::clone(&self.inner.raft_node.progress.proposers);
        loop {
            // Pinned here, since each future around it would copy it when it is moved.
            let proposed = pin!(self.inner.raft_node.propose(proposal.clone(), permit, enqueue));
            match tokio::time::timeout_at(deadline, proposed).await {
                // Not appended: no majority has answered within the lease. After a stall of the disks it soon will.
                Ok(Err(Error::NotLeader { leader: None }))
                    if self.leads() && Instant::now() + LEASE_PAUSE < deadline =>
                {
                    tokio::time::sleep(LEASE_PAUSE).await;
                    proposal = proposal.at(self.inner.environment.clock.now_us());
                    permit = self.inner.budget.take(proposal.size())?;
                }
                Ok(answer) => return answer.map(|answer| answer.0),
                Err(_) => return Err(Error::Unconfirmed),
            }
        }
    }

    /// Makes sure that the cluster has settings: proposes this node's own if no command was applied yet.
    ///
    /// # Errors
    ///
    /// Only errors that say that the caller's command was not proposed.
    async fn fix_settings(&self) -> Result<(), Error> {
        // One caller proposes them, and the others wait for it.
        let fixed = self.inner.settings_fixed.get_or_try_init(|| self.propose_settings());
        fixed.await.copied()
    }

    async fn propose_settings(&self) -> Result<(), Error> {
        let inner = &self.inner;
        inner.raft_node.ensure_elected()?;
        let applied = inner.executor.run(|applier| applier.applied().settings).await;
        if applied.map_err(|e| Error::Stopped(e.to_string()))?.is_none() {
            let command = Command::new(Some(Action::Settings(inner.flags.own().clone())));
            let proposal = Proposal::new(command);
            let permit = inner.budget.take(proposal.size())?;
            match inner
                .raft_node
                .propose(proposal, permit, inner.config.apply_timeout)
                .await
            {
                Ok(_) => {}
                // Whether or not the settings were committed, the caller's command was not proposed.
                Err(Error::LeadershipLost) => return Err(Error::NotLeader { leader: self.leader() }),
                Err(error) => return Err(error),
            }
        }
        // The state machine has compared them with this node's flags when it applied them.
        Ok(())
    }
}

/// A write with the bytes that go into the log. It is encoded once, however often it is proposed.
///
/// A write that is proposed again needs a key, or it may take effect twice (D9).
#[derive(Clone, Debug)]
pub struct Prepared(Proposal);

impl Prepared {
    /// Returns the write. Copies it only if consensus still holds it.
    pub fn into_write(self) -> WriteRequest {
        let command = Arc::unwrap_or_clone(self.0.into_command());
        let Some(Action::Write(write)) = command.action else {
            unreachable!("it is made from a write")
        };
        write
    }
}

/// Reads.
impl Node {
    /// Waits until a local read at this level may begin.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`] when the read must be forwarded, [`Error::Stale`], [`Error::ReadTimeout`], …
    pub fn confirm(&self, read: ReadRequest) -> BoxFuture<'_, Result<Confirmed, Error>> {
        Box::pin(async move {
            let began = Instant::now();
            let confirmed = self.confirm_at(&read).await;
            self.metrics().confirmed(read.level, began);
            confirmed
        })
    }

    async fn confirm_at(&self, read: &ReadRequest) -> Result<Confirmed, Error> {
        if self.is_in_quarantine() {
            self.refuse_read(read.level)?;
        }
        let confirmed = self.confirm_level(read).await?;
        // The node may have gone into quarantine while the read waited.
        self.check_quarantine()?;
        Ok(confirmed)
    }

    /// Returns the error with which a node in quarantine answers a read. The error names the leader if the leader
    /// answers reads of this level.
    fn refuse_read(&self, level: ReadLevel) -> Result<(), Error> {
        let me = self.inner.peer.id;
        match (level, self.leader().filter(|leader| leader.id != me)) {
            (ReadLevel::Weak | ReadLevel::Linearizable | ReadLevel::Strong, Some(leader)) => {
                Err(Error::NotLeader { leader: Some(leader) })
            }
            (ReadLevel::None | ReadLevel::Auto, _) | (_, None) => self.check_quarantine(),
        }
    }

    async fn confirm_level(&self, read: &ReadRequest) -> Result<Confirmed, Error> {
        let raft_node = &self.inner.raft_node;
        let level = match read.level {
            ReadLevel::Auto if self.is_voter() => ReadLevel::Weak,
            ReadLevel::Auto => ReadLevel::None,
            level => level,
        };
        fault!(ReadWithoutIndex, let level = if level == ReadLevel::Linearizable { ReadLevel::None } else { level });
        let mut index = 0;
        match level {
            ReadLevel::None | ReadLevel::Auto => self.check_freshness(read)?,
            ReadLevel::Weak => {
                raft_node.ensure_leads()?;
                if !self.is_ready() {
                    self.ready(read.timeout).await?;
                }
            }
            ReadLevel::Linearizable => {
                let bound = tokio::time::timeout(read.timeout, raft_node.read_index_anywhere()).await;
                let at = bound.map_err(|_| Error::Unverified("no majority answered in time".to_owned()))??;
                raft_node.wait_applied(at, read.timeout).await?;
            }
            // Boxed to keep the future of every other read small.
            ReadLevel::Strong => index = Box::pin(self.propose(Command::new(None), read.timeout)).await?.index,
        }
        if read.min_index > 0 {
            raft_node.wait_applied(read.min_index, read.timeout).await?;
        }
        Ok(Confirmed { index })
    }

    /// Checks that the data of a node that does not lead are fresh enough for a read of level none.
    fn check_freshness(&self, read: &ReadRequest) -> Result<(), Error> {
        let Some(limit) = read.freshness else { return Ok(()) };
        if self.inner.raft_node.ensure_leads().is_ok() {
            return Ok(());
        }
        let heard = self.inner.raft_node.last_heard();
        if heard.at.is_none_or(|at| at.elapsed() > limit) {
            return Err(Error::Stale);
        }
        let applied = *self.inner.raft_node.progress.applied.borrow();
        if read.freshness_strict && heard.committed > applied && heard.behind_for(applied) > limit {
            return Err(Error::Stale);
        }
        Ok(())
    }

    /// Waits until this node has applied `index`.
    ///
    /// # Errors
    ///
    /// [`Error::ReadTimeout`], [`Error::Stopped`].
    pub fn wait_applied(&self, index: u64, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move { self.inner.raft_node.wait_applied(index, timeout).await })
    }

    /// Returns the read-only connections of the current database. Their use blocks: run it off the runtime.
    pub fn readers(&self) -> Arc<Readers> {
        self.inner.databases.readers()
    }

    /// Computes the content hash of one snapshot, off the runtime. Takes as long as reading the database.
    ///
    /// # Errors
    ///
    /// [`Error::Quarantined`], since such a node may have an empty database in the place of the damaged one, and
    /// SQLite's failures.
    pub fn content_hash(&self) -> BoxFuture<'_, Result<ContentHash, Error>> {
        Box::pin(async move {
            self.check_quarantine()?;
            let readers = self.readers();
            let hashed = behind(self.inner.environment.runner, move || sqlite::content_hash(&readers)).await?;
            let hashed = hashed?;
            Ok(ContentHash {
                index: hashed.index,
                hash: hashed.hash,
            })
        })
    }

    /// Returns the member that this node's directory belonged to before, at another address. That member has to be gone
    /// before this node takes its place. Returns `None` if this node was a member itself when it started.
    pub fn former(&self) -> Option<&Peer> {
        self.inner.former.as_ref()
    }

    /// Returns the number of this node's cluster; 0 while it is in none.
    pub fn cluster(&self) -> u64 {
        let cluster = |metrics: &Metrics| membership::cluster(metrics.membership_config.membership());
        self.inner.raft_node.with_metrics(cluster)
    }

    /// Returns the numbers of the clusters that this node's cluster was recovered from.
    pub fn former_clusters(&self) -> &[u64] {
        &self.inner.former_clusters
    }
}

/// The requirements of a read.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    /// The level.
    pub level: ReadLevel,
    /// For level none on a follower: maximum time since the leader was last heard.
    pub freshness: Option<Duration>,
    /// Whether `freshness` also limits the age of the applied data.
    pub freshness_strict: bool,
    /// The index that must be applied first (session reads); 0 = none.
    pub min_index: u64,
    /// Maximum time of each wait.
    pub timeout: Duration,
}

/// Permission to read locally now. The snapshot must be taken after it was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Confirmed {
    /// The index of the empty entry of a strong read; 0 otherwise.
    pub index: u64,
}

/// A content hash and the log index at which it was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ContentHash {
    /// The applied index that the hashed transaction saw.
    pub index: u64,
    /// XXH3 over the content; docs/internals/formats.md, "The content hash".
    pub hash: u64,
}

/// The cluster: members and leadership.
impl Node {
    /// Forms a new cluster of exactly these voters; this node is one of them.
    ///
    /// # Errors
    ///
    /// [`Error::Membership`] when it is already part of one.
    pub fn initialize(&self, voters: Vec<Peer>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let cluster = self.inner.environment.random.next().max(1);
            self.inner.raft_node.initialize(voters, cluster).await
        })
    }

    /// Adds a node (leader only): as a learner at once, promoted in the background when `voter`.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::Membership`].
    pub fn add(&self, peer: Peer, voter: bool) -> BoxFuture<'_, Result<Joined, Error>> {
        Box::pin(async move { self.inner.raft_node.add(peer, voter).await })
    }

    /// Removes a node by name (leader only); an unknown name is success.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`]; [`Error::Membership`] for the last voter, and with [`Majority::Keep`] when too few others
    /// answer.
    pub fn remove<'a>(&'a self, name: &'a str, majority: Majority) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.inner.raft_node.remove(name, majority).await })
    }

    /// Hands leadership to the named voter, or to the most up-to-date one, and waits for the hand-over. A voter that
    /// does not stand for election in time is asked again.
    ///
    /// # Errors
    ///
    /// [`Error::NotLeader`], [`Error::UnknownNode`], [`Error::AlreadyLeader`], [`Error::NoPeer`]; [`Error::Membership`]
    /// when another voter than the named one took over, or none did in time.
    pub fn transfer<'a>(&'a self, target: Option<&'a str>, timeout: Duration) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move { self.inner.raft_node.transfer(target, timeout).await })
    }

    /// Returns the members of the cluster, as far as this node has its log.
    pub fn members(&self) -> Vec<Member> {
        let members = |metrics: &Metrics| membership::members(metrics.membership_config.membership());
        self.inner.raft_node.with_metrics(members)
    }

    /// Checks whether a node with `joiner`'s flags may join the cluster.
    ///
    /// # Errors
    ///
    /// [`Error::Membership`] with the way out.
    pub fn check_joiner(&self, joiner: &Settings) -> Result<(), Error> {
        extensions::check_joiner(self.inner.databases.extensions(), joiner)
    }

    /// Returns the leader, if one is known and there was a sign of it a moment ago.
    pub fn leader(&self) -> Option<Peer> {
        self.inner.raft_node.leader()
    }

    /// Returns whether there was a sign of a leader a moment ago. If none is known now, the next one is being elected,
    /// and waiting for it makes sense.
    pub fn expects_leader(&self) -> bool {
        !*self.inner.closing.borrow() && self.inner.raft_node.expects_leader()
    }

    /// Returns whether [`Self::leader`] is this node. Cheap enough to call for every request.
    pub fn leads(&self) -> bool {
        self.inner.raft_node.leads()
    }

    /// Returns whether consensus has this node as the leader, even if no majority has answered it lately.
    pub fn is_leader(&self) -> bool {
        self.inner.raft_node.with_metrics(membership::is_elected)
    }

    fn is_voter(&self) -> bool {
        let me = self.inner.peer.id.0;
        let votes = |metrics: &Metrics| metrics.membership_config.membership().voter_ids().any(|id| id == me);
        self.inner.raft_node.with_metrics(votes)
    }
}

/// The state of this node.
impl Node {
    /// Returns this node's name, address and identity.
    pub fn peer(&self) -> &Peer {
        &self.inner.peer
    }

    /// Returns whether the log holds a membership: the node has been part of a cluster.
    ///
    /// Reads the log itself, whose first entry is always a membership. The metrics of consensus follow a moment later,
    /// and a caller that believed them would found a second cluster.
    pub fn is_initialized(&self) -> bool {
        let log = self.inner.log.state();
        log.last.or(log.purged).is_some()
    }

    /// Returns whether this node has applied everything that it knew to be committed at start, and knows a leader.
    pub fn is_ready(&self) -> bool {
        maintenance::is_ready(&self.inner)
    }

    /// Waits until this node is ready.
    ///
    /// # Errors
    ///
    /// [`Error::NotReady`] after `timeout`.
    pub fn ready(&self, timeout: Duration) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            if self.is_ready() {
                return Ok(());
            }
            // The metrics change with every apply. The result does not matter: readiness is checked again below.
            let ready = self.inner.raft_node.until(|_| self.is_ready().then_some(()));
            let _ = tokio::time::timeout(timeout, ready).await;
            if self.is_ready() { Ok(()) } else { Err(Error::NotReady) }
        })
    }

    /// Returns the last index applied here.
    pub fn applied(&self) -> u64 {
        *self.inner.raft_node.progress.applied.borrow()
    }

    /// Returns the highest log index that this node knows to be committed, which it may not have applied yet.
    pub fn committed(&self) -> u64 {
        self.inner.raft_node.committed()
    }

    /// Returns the settings given by this node's own flags.
    pub fn settings(&self) -> &Settings {
        self.inner.flags.own()
    }

    /// Returns the SQLite extensions of this node that are shared libraries.
    pub fn extensions(&self) -> Vec<sqlite::Extension> {
        self.inner.databases.extensions().libraries()
    }

    /// Returns how many bytes the data directory's disk may still take before writes are refused.
    pub fn room(&self) -> u64 {
        self.inner.disk_space.room()
    }

    /// Checks that this node may serve reads and take writes.
    ///
    /// # Errors
    ///
    /// [`Error::Quarantined`] with the reason.
    pub fn check_quarantine(&self) -> Result<(), Error> {
        match self.inner.raft_node.progress.health.quarantine.reason() {
            Some(reason) => Err(Error::Quarantined(reason)),
            None => Ok(()),
        }
    }

    fn is_in_quarantine(&self) -> bool {
        self.inner.raft_node.progress.health.quarantine.is_on()
    }

    /// Puts this node into quarantine because an operator knows that its database is wrong. The leader re-seeds it.
    ///
    /// # Errors
    ///
    /// [`Error::Membership`] when no other voter that is not in quarantine is known: no node could re-seed this one.
    pub fn distrust(&self) -> Result<(), Error> {
        let health = &self.inner.raft_node.progress.health;
        let members = self.members();
        let mut others = members
            .iter()
            .filter(|member| member.voter && !member.catching_up && member.peer.id != self.inner.peer.id);
        if others.all(|member| health.is_in_quarantine(member.peer.id)) {
            let what = "no other voter has a database to re-seed this node with";
            return Err(Error::Membership(what.to_owned()));
        }
        let generation = self.inner.databases.current().number();
        health
            .quarantine
            .enter(generation, "an operator asked for another database");
        Ok(())
    }

    /// Returns the metrics of this node's store.
    pub fn metrics(&self) -> &Arc<metrics::Metrics> {
        &self.inner.raft_node.progress.metrics
    }

    /// Returns the complete status of this node, without waiting.
    pub fn status(&self) -> Status {
        let inner = &self.inner;
        let metrics = inner.raft_node.metrics();
        let log = inner.log.state();
        let voter = self.is_voter();
        let pair = |at: Option<command::Position>| at.map_or((0, 0), |at| (at.index, at.term));
        let snapshot = *inner.raft_node.progress.last_snapshot.borrow();
        let applied = metrics.last_applied.as_ref().map_or(0, |id| id.leader_id.term);
        Status {
            peer: inner.peer.clone(),
            leader: inner.raft_node.leader(),
            role: inner.raft_node.role(),
            voter,
            ready: self.is_ready(),
            term: metrics.current_term,
            last_log: pair(log.last.or(log.purged)),
            flushed: log.flushed.map_or(0, |at| at.index),
            committed: metrics.cluster_committed.as_ref().map_or(0, |id| id.index),
            applied: (*inner.raft_node.progress.applied.borrow(), applied),
            snapshot: (snapshot.1, snapshot.0).max(inner.snapshot_at_start),
            purged: log.purged.map_or(0, |at| at.index),
            members: membership::members(metrics.membership_config.membership()),
            cluster: membership::cluster(metrics.membership_config.membership()),
            joint: metrics.membership_config.membership().get_joint_config().len() > 1,
            membership_index: metrics.membership_config.log_id().as_ref().map_or(0, |id| id.index),
            last_contact: if self.is_leader() {
                Some(Duration::ZERO)
            } else {
                inner.raft_node.last_heard().at.map(|at| at.elapsed())
            },
            database: inner.databases.path(),
            log_bytes: log.disk_bytes,
            log_flushes: log.flushes,
            applying: inner.skips.running(),
            waiting: inner.raft_node.progress.apply_wait.reason(),
            held: inner.raft_node.progress.apply_wait.held(),
            matched: membership::followers(&metrics, inner.peer.id),
            snapshots: inner.raft_node.progress.snapshots.load(Ordering::Relaxed),
            restores: inner.raft_node.progress.restores.load(Ordering::Relaxed),
            soundness: inner.raft_node.progress.health.soundness(),
            clocks_apart_us: inner.raft_node.progress.shown.clocks.apart_us(),
            known_keys: *inner.raft_node.progress.shown.known_keys.lock(),
            load_check: inner.load_checks.running(),
            extensions: extensions::status(inner),
            enforces_foreign_keys: inner
                .raft_node
                .progress
                .shown
                .enforces_foreign_keys
                .load(Ordering::Relaxed),
        }
    }
}

/// Operation and shutdown.
impl Node {
    /// Serves an incoming stream of a peer until it breaks. Streams of [`Channel::Service`] are served elsewhere.
    pub fn accept(&self, channel: Channel, duplex: Duplex) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut closing = self.inner.closing.subscribe();
            tokio::select! {
                // Polled first: a node that closes must not answer, least of all the process that replaces it.
                biased;
                _ = closing.wait_for(|closing| *closing) => {}
                () = control::serve(self.inner.raft_node.clone(), channel, duplex) => {}
            }
        })
    }

    /// Makes the applied index durable, and purges the log below it except for the latest entries: `trailing` of them,
    /// or as many as the configuration says. Returns false if there was nothing to do.
    ///
    /// # Errors
    ///
    /// Failures of SQLite and of the log.
    pub fn snapshot(&self, trailing: Option<u64>) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async move { maintenance::snapshot(&self.inner, trailing).await })
    }

    /// Resolves with the reason when the node has stopped itself to protect data. The process must then exit.
    pub fn stopped(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            let mut stopped = self.inner.raft_node.progress.stopped.subscribe();
            // Cloned at once, since a future that holds the borrowed value is not `Send`.
            let reason = stopped.wait_for(Option::is_some).await.map(|reason| reason.clone());
            match reason {
                Ok(reason) => reason.unwrap_or_default(),
                Err(_) => std::future::pending().await,
            }
        })
    }

    /// Stops consensus, makes the database durable, and closes everything. On return the directory is free.
    ///
    /// Waits for the batch that is being applied. Writes in progress are answered, or fail with an unknown outcome.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let inner = &self.inner;
            inner.raft_node.shutdown().await;
            inner.databases.forks().give_up_before(u64::MAX);
            // Only now, so that consensus does not see its peers' streams break while it still runs.
            inner.closing.send_replace(true);
            if let Err(error) = inner.executor.make_durable().await {
                warn!(%error, "the database could not be made durable; the log will be replayed");
            }
            inner.executor.close().await;
            inner.log.close();
            let flushing = inner.flushing.lock().take();
            if let Some(flushing) = flushing {
                // The thread finishes the writes that wait. The directory stays locked until then.
                let ended = blocking(inner.environment.runner, move || flushing.join()).await;
                if !matches!(ended, Ok(Ok(()))) {
                    warn!("the flush thread did not end cleanly");
                }
            }
            // The next process builds databases in the same folders.
            inner.databases.until_built().await;
            drop(inner.lock.lock().take());
        })
    }
}
