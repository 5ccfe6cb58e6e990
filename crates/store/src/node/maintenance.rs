//! Runs the periodic work of a node: snapshots, checkpoints, promotions of learners, scheduled statements, and checks
//! of the free disk space.
//!
//! Invariants:
//! * A snapshot makes the applied index durable. It copies nothing, and no write waits for it.
//! * Writes are refused once free disk space is below the watermark, before one can fail: the disks of all replicas
//!   fill up at the same time.

use std::future::Future;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use command::request::{Kind, OutcomeKind, Statement, WriteReply};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::{debug, info, warn};

use crate::apply::{Applier, LastUpkeep};
use crate::config::Config;
use crate::error::{Error, chain};
use crate::node::comparison::Schedule;
use crate::node::{Inner, Node, changes, skip};
use crate::raft::proposal::LogId;
use crate::raft::{Metrics, RaftNode, membership};

#[cfg(test)]
mod tests;

/// Interval of the maintenance loop while entries are applied; 100 ms of virtual time in the simulator.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum interval of the maintenance loop while no entries are applied: other programs may fill the disk, and the
/// leader may be lost.
const IDLE_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// Bytes above the watermark below which the oldest row changes are removed, so that writes go on.
const CHANGES_ROOM: u64 = 64 * 1024 * 1024;

/// Minimum time between two snapshots. At full speed the number of entries alone would cause several a second, each
/// with a flush of everything that SQLite has written.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which the connections for transactions are closed that nobody has needed since.
const FORKS_TRIM_INTERVAL: Duration = Duration::from_secs(10);

/// Factor by which the log may exceed its usual number of entries for a follower that is slow or is being sent the
/// database.
const STREAM_PATIENCE: u64 = 32;

/// Maximum time for one snapshot before the request for it fails. A snapshot takes an fdatasync on a slow disk, at
/// most.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

/// Time after which a snapshot is requested again, since consensus may have dropped the last request.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Runs the maintenance loop until the node is dropped or stops.
///
/// The loop itself waits only for its interval. Work that may take long runs in tasks beside it, one of each kind at a
/// time.
pub(crate) async fn run(inner: Weak<Inner>) {
    let Some(mut applied) = inner
        .upgrade()
        .map(|inner| inner.raft_node.progress.applied.subscribe())
    else {
        return;
    };
    let mut known = Known::default();
    let (mut snapshot_checked, mut forks_trimmed) = (Instant::now(), Instant::now());
    let [mut snapshots, mut membership_changes, mut skips, mut expiries] = <[Slot; 4]>::default();
    loop {
        // Ends at once if entries were applied since the last round.
        if known.is_changing || tokio::time::timeout(IDLE_INTERVAL_MAX, applied.changed()).await.is_ok() {
            tokio::time::sleep(BUSY_INTERVAL).await;
        }
        let Some(inner) = inner.upgrade() else { return };
        if inner.raft_node.progress.stopped.borrow().is_some() || *inner.closing.borrow() {
            return;
        }
        observe_cluster(&inner, &mut known);
        // In each round: at 100 MB/s the disk can pass the watermark and fill up within a second.
        inner.disk_space.update();
        if inner.disk_space.room() < CHANGES_ROOM && inner.changes.make_room() {
            inner.disk_space.update();
        }
        inner.databases.readers().release_snapshot();
        let may_snapshot = snapshot_checked.elapsed() >= SNAPSHOT_INTERVAL;
        if may_snapshot {
            snapshot_checked = Instant::now();
            expiries.run(|| changes::expire(inner.clone()));
        }
        if forks_trimmed.elapsed() >= FORKS_TRIM_INTERVAL {
            forks_trimmed = Instant::now();
            inner.databases.forks().trim();
        }
        snapshots.run(|| checkpoint_and_snapshot(inner.clone(), may_snapshot));
        if let Some(index) = inner.skips.overdue().filter(|_| inner.raft_node.leads()) {
            skips.run(|| skip::skip_overdue(inner.clone(), index));
        }
        if inner.raft_node.has_unfinished(&inner.peer) {
            membership_changes.run(|| finish_membership_changes(inner.clone()));
        } else if let Some(name) = overdue(&inner, &known) {
            membership_changes.run(|| async move { inner.raft_node.reap(&name).await });
        }
    }
}

/// A task that is started again only after its last run has ended.
#[derive(Default)]
struct Slot(Option<JoinHandle<()>>);

impl Slot {
    fn run<F: Future<Output = ()> + Send + 'static>(&mut self, work: impl FnOnce() -> F) {
        if self.0.as_ref().is_none_or(JoinHandle::is_finished) {
            self.0 = Some(tokio::spawn(work()));
        }
    }
}

/// The state that the maintenance loop saw last.
#[derive(Default)]
struct Known {
    leader: Option<u64>,
    /// Index of the membership.
    membership: Option<LogId>,
    /// The term in which this node leads, and since when it was seen to.
    leads_since: Option<(u64, Instant)>,
    /// Whether this leader has to finish a change of the membership. No entry says when other nodes are ready for it.
    is_changing: bool,
}

/// Reacts to changes of the leader and of the membership.
fn observe_cluster(inner: &Inner, known: &mut Known) {
    announce(inner, &mut known.leader);
    inner.raft_node.note_lead();
    let led = |metrics: &Metrics| membership::is_elected(metrics).then_some(metrics.current_term);
    let has_led = known.leads_since.is_some();
    known.leads_since = leads_since(known.leads_since, inner.raft_node.with_metrics(led));
    if inner.config.stops_when_removed && has_led && inner.raft_node.with_metrics(membership::is_removed) {
        info!("removed while it led: consensus stops on this node");
        let raft_node = inner.raft_node.clone();
        tokio::spawn(async move { raft_node.shutdown().await });
        known.leads_since = None;
    }
    inner.raft_node.with_metrics(|metrics| {
        known.is_changing = membership::is_changing(metrics);
        let config = &metrics.membership_config;
        if *config.log_id() != known.membership {
            known.membership = *config.log_id();
            inner.raft_node.addresses.follow(config.membership());
            // A recovered node may receive entries from before the recovery, with the members of the old cluster.
            if config.membership().get_node(&inner.peer.id.0).is_some() {
                let cluster = membership::cluster(config.membership());
                inner.environment.transport.belong_to(cluster);
            }
        }
    });
}

/// Returns the term in which this node leads, if any, with the time since which it has been seen to lead in it.
///
/// Between two calls the node may have lost leadership and been elected again. Then the time starts anew, since nobody
/// can have been silent towards the new leader for longer.
fn leads_since(before: Option<(u64, Instant)>, term: Option<u64>) -> Option<(u64, Instant)> {
    let term = term?;
    before
        .filter(|(known, _)| *known == term)
        .or_else(|| Some((term, Instant::now())))
}

/// Logs the leader and counts elections, whenever the leader changes.
fn announce(inner: &Inner, known: &mut Option<u64>) {
    let (leader, term) = inner
        .raft_node
        .with_metrics(|metrics| (metrics.current_leader, metrics.current_term));
    if leader == *known {
        return;
    }
    *known = leader;
    if leader.is_some() {
        inner
            .raft_node
            .progress
            .metrics
            .leader_changes
            .fetch_add(1, Ordering::Relaxed);
    }
    match known {
        Some(id) if *id == inner.peer.id.0 => {
            inner
                .raft_node
                .progress
                .metrics
                .elections_won
                .fetch_add(1, Ordering::Relaxed);
            info!(term, "this node leads");
        }
        Some(id) => {
            let leader = inner.raft_node.with_metrics(|metrics| membership::shown(metrics, *id));
            info!(term, leader, "following leader");
        }
        None => info!(term, "no leader known"),
    }
}

/// Returns the name of a member that has been silent for too long.
fn overdue(inner: &Inner, known: &Known) -> Option<String> {
    let led_for = known.leads_since?.1.elapsed();
    let overdue = |metrics: &Metrics| membership::overdue(metrics, inner.config.reaping, led_for);
    inner.raft_node.with_metrics(overdue)
}

/// Finishes membership changes that have begun. Waits for a majority.
async fn finish_membership_changes(inner: Arc<Inner>) {
    inner.raft_node.finish(&inner.peer).await;
}

/// Bytes of the log that stay for followers that are a little behind. With larger entries, fewer of them stay.
const NEAR_BYTES: u64 = 256 * 1024 * 1024;

/// Makes checkpoints and snapshots. Both wait for the batch that is being applied.
async fn checkpoint_and_snapshot(inner: Arc<Inner>, may_snapshot: bool) {
    if inner.raft_node.progress.health.quarantine.is_on() {
        // Nothing is applied, and the writer may have stopped in the middle of a transaction.
        return;
    }
    finish_checkpoints(&inner).await;
    give_up_the_slow(&inner);
    if may_snapshot
        && is_snapshot_due(&inner)
        && let Err(error) = snapshot(&inner, None).await
    {
        warn!(%error, "snapshot failed");
    }
}

/// Lets the apply thread finish checkpoints between two batches.
async fn finish_checkpoints(inner: &Inner) {
    match inner.executor.run(Applier::maintain).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            inner.raft_node.progress.stop(format!("checkpoint: {}", chain(&error)));
        }
        // Unless the thread was closed, it has died, and nothing would be applied any more.
        Err(error) if !*inner.closing.borrow() => inner.raft_node.progress.stop(chain(&error)),
        Err(_) => {}
    }
}

/// Returns whether enough entries were applied since the last snapshot.
///
/// While a follower is being sent the database, the log is kept so that the follower can continue from it. It is kept
/// up to a cap only, so that one slow follower does not fill the disk.
fn is_snapshot_due(inner: &Inner) -> bool {
    let progress = &inner.raft_node.progress;
    let (_, last) = *progress.last_snapshot.borrow();
    let entries = progress.applied.borrow().saturating_sub(last);
    let patience = if progress.is_streaming() { STREAM_PATIENCE } else { 1 };
    let bytes_max = (2 * NEAR_BYTES).saturating_add(inner.config.log_bytes_kept);
    // Large entries: the log is shortened before there are many of them.
    let is_long = inner.log.state().disk_bytes > bytes_max.saturating_mul(patience);
    let entries_min = if is_long {
        inner.config.snapshot_entries / 32
    } else {
        inner.config.snapshot_entries
    };
    entries >= entries_min.saturating_mul(patience)
}

/// Stops keeping the log for followers that are too slow. They are sent the database instead.
///
/// Consensus delays a purge while an entry below it is being sent to any follower. One that stays behind would delay it
/// for ever.
fn give_up_the_slow(inner: &Inner) {
    let progress = &inner.raft_node.progress;
    let wanted = progress.purge_through.load(Ordering::Relaxed);
    let purged = inner.log.state().purged.map_or(0, |at| at.index);
    let from = keep_from(wanted, purged, inner.config.snapshot_entries);
    if from > 0 && progress.keep_from() == 0 {
        warn!(
            wanted,
            purged, "a follower is too slow for the log to be purged, it gets the database"
        );
    }
    progress.stop_keeping(from);
}

/// Returns the index below which the log is no longer kept for slow followers; 0 while it may wait for all.
fn keep_from(wanted: u64, purged: u64, snapshot_entries: u64) -> u64 {
    let waits = wanted.saturating_sub(purged);
    if waits > snapshot_entries.saturating_mul(STREAM_PATIENCE) {
        wanted
    } else {
        0
    }
}

/// See [`crate::node::Node::snapshot`].
pub(crate) async fn snapshot(inner: &Arc<Inner>, trailing: Option<u64>) -> Result<bool, Error> {
    let applied = *inner.raft_node.progress.applied.borrow();
    if applied == 0 || inner.raft_node.progress.last_snapshot.borrow().1 >= applied {
        return Ok(false);
    }
    let index = make_snapshot(inner, applied).await?;
    debug!(index, "snapshot made");
    let kept = trailing.unwrap_or_else(|| entries_kept(&inner.config, &inner.log.state()));
    if index > kept {
        let through = index - kept;
        inner
            .raft_node
            .progress
            .purge_through
            .fetch_max(through, Ordering::Relaxed);
        inner.raft_node.trigger_purge(through).await?;
    }
    Ok(true)
}

/// Returns the number of entries that stay in the log after a snapshot.
fn entries_kept(config: &Config, log: &log::State) -> u64 {
    // A follower that is a little behind can continue from these, and need not be sent the database.
    let usual = config.snapshot_entries.saturating_mul(5) / 4;
    let index = |at: Option<command::Position>| at.map_or(0, |at| at.index);
    let held = u128::from(index(log.last).saturating_sub(index(log.purged)));
    // As many entries as fit, by their average length. A shorter log is kept whole.
    let fitting = |bytes: u64| {
        let entries = held * u128::from(bytes) / u128::from(log.disk_bytes.max(bytes).max(1));
        u64::try_from(entries).unwrap_or(u64::MAX)
    };
    let near = if log.disk_bytes > NEAR_BYTES {
        usual.min(fitting(NEAR_BYTES))
    } else {
        usual
    };
    near.max(fitting(config.log_bytes_kept))
}

/// Purges the log through `index`, without keeping any entries below it.
pub(crate) async fn purge_through(inner: &Arc<Inner>, index: u64) -> Result<(), Error> {
    make_snapshot(inner, index).await?;
    inner.raft_node.trigger_purge(index).await
}

/// Makes a snapshot of `applied` or a later index, and returns its index.
async fn make_snapshot(inner: &Arc<Inner>, applied: u64) -> Result<u64, Error> {
    match tokio::time::timeout(SNAPSHOT_TIMEOUT, request_snapshot(inner, applied)).await {
        Ok(made) => made,
        Err(_) => Err(Error::Stopped(format!(
            "snapshot of index {applied} not done in {SNAPSHOT_TIMEOUT:?}"
        ))),
    }
}

/// Requests snapshots until there is one of `applied` or a later index.
///
/// Consensus drops a request that comes while another snapshot is made, and that one may be older.
async fn request_snapshot(inner: &Arc<Inner>, applied: u64) -> Result<u64, Error> {
    let index = |metrics: &Metrics| metrics.snapshot.as_ref().map_or(0, |at| at.index);
    loop {
        let before = inner.raft_node.with_metrics(index);
        if before >= applied {
            return Ok(before);
        }
        inner.raft_node.trigger_snapshot().await?;
        // Consensus can purge the log only once its own metrics name the snapshot.
        let known = inner.raft_node.until(|metrics| (index(metrics) > before).then_some(()));
        match tokio::time::timeout(SNAPSHOT_RETRY_INTERVAL, known).await {
            Ok(Some(())) | Err(_) => {}
            Ok(None) => return Err(Error::Stopped("consensus has stopped".to_owned())),
        }
    }
}

/// Returns whether this node has applied what it knew to be committed at start, and knows a leader.
///
/// The leader is ready with the first entry of its own term. A follower is ready with the entries that the leader first
/// reported as committed and, if it is to vote, once it does. A node that was ready loses this only with the leader,
/// not by falling behind.
pub(crate) fn is_ready(inner: &Inner) -> bool {
    let leader = inner.raft_node.with_metrics(|metrics| {
        let is_of_term = |id: &LogId| id.leader_id.term == metrics.current_term;
        let known = membership::is_elected(metrics)
            || metrics.current_leader.is_some_and(|id| id != metrics.id) && inner.raft_node.hears_leader();
        known.then(|| {
            (
                metrics.current_leader,
                metrics.last_applied.as_ref().is_some_and(is_of_term),
            )
        })
    });
    let Some((leader, has_applied_of_term)) = leader else {
        return false;
    };
    if inner.ready.load(Ordering::Acquire) {
        return true;
    }
    let applied = *inner.raft_node.progress.applied.borrow();
    let caught_up = if leader == Some(inner.peer.id.0) {
        has_applied_of_term
    } else {
        let heard = inner.raft_node.last_heard();
        heard.committed > 0 && applied >= heard.first_committed
    };
    let has_joined = || inner.raft_node.with_metrics(membership::has_joined);
    let ready = caught_up && applied >= inner.committed_at_start && has_joined();
    if ready {
        inner.ready.store(true, Ordering::Release);
    }
    ready
}

/// Stands for election at once if this node is the only voter, which need not wait for the silence of others.
pub(crate) async fn elect_if_alone(inner: &Inner) {
    let metrics = inner.raft_node.metrics();
    let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
    if voters != [inner.peer.id.0] {
        return;
    }
    if let Err(error) = inner.raft_node.trigger_election().await {
        warn!(%error, "could not stand for election");
    }
    let led = inner.raft_node.until(|metrics| metrics.current_leader);
    // No error if it takes longer: the election timer continues.
    let _ = tokio::time::timeout(Duration::from_secs(1), led).await;
}

/// Stops the node as soon as consensus has stopped by itself.
pub(crate) async fn guard(raft_node: Arc<RaftNode>) {
    if let Some(reason) = raft_node.ended().await {
        // openraft must know of its end before `stop` makes other tasks give up their calls.
        raft_node.shutdown().await;
        raft_node.progress.stop(reason);
    }
}

/// The free space on the disk of the data directory, as the maintenance loop last saw it.
pub(crate) struct DiskSpace {
    dir: PathBuf,
    watermark: u64,
    free: AtomicU64,
}

impl DiskSpace {
    pub(crate) fn new(dir: &Path, watermark: u64) -> Self {
        let disk_space = Self {
            dir: dir.to_owned(),
            watermark,
            free: AtomicU64::new(u64::MAX),
        };
        disk_space.update();
        disk_space
    }

    /// Checks that there is room for writes.
    ///
    /// # Errors
    ///
    /// [`Error::DiskFull`] below the watermark.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let free = self.free.load(Ordering::Relaxed);
        if free >= self.watermark {
            Ok(())
        } else {
            Err(Error::DiskFull {
                free,
                watermark: self.watermark,
            })
        }
    }

    /// Returns how many bytes the disk may still take before writes are refused.
    pub(crate) fn room(&self) -> u64 {
        self.free.load(Ordering::Relaxed).saturating_sub(self.watermark)
    }

    fn update(&self) {
        let Ok(stat) = rustix::fs::statvfs(&self.dir) else {
            return;
        };
        let free = stat.f_bavail.saturating_mul(stat.f_frsize);
        let before = self.free.swap(free, Ordering::Relaxed);
        match (before >= self.watermark, free >= self.watermark) {
            (true, false) => warn!(free, watermark = self.watermark, "disk nearly full, refusing writes"),
            (false, true) => info!(free, "disk has room again, taking writes"),
            (true, true) | (false, false) => {}
        }
    }
}

impl Inner {
    /// Checks that this node can take a write.
    ///
    /// # Errors
    ///
    /// [`Error::DiskFull`] below the watermark; [`Error::Waiting`] while apply waits; [`Error::Transferring`] when
    /// another voter is about to take over leadership because of that.
    pub(crate) fn check_room(&self) -> Result<(), Error> {
        self.disk_space.check()?;
        match self.raft_node.progress.apply_wait.reason() {
            Some(_) if self.should_yield() => Err(Error::Transferring),
            Some(reason) => Err(Error::Waiting(reason)),
            None => Ok(()),
        }
    }

    /// Returns whether this node holds an entry while another voter applies all of its own, and so should lead instead.
    pub(crate) fn should_yield(&self) -> bool {
        if self.raft_node.progress.apply_wait.held().is_none() {
            return false;
        }
        let voters = self.raft_node.other_voters().into_iter().map(|peer| peer.id);
        self.raft_node.progress.health.any_applies(voters)
    }
}

/// Interval at which the schedules are checked.
const SCHEDULE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum time that the leader waits for a scheduled statement. The statement continues after that.
const STATEMENT_WAIT_MAX: Duration = Duration::from_secs(3600);

/// Has all nodes run VACUUM and ANALYZE on a schedule (`-auto-vacuum-int`, `-auto-optimize-int`), until the node is
/// dropped or stops. Ends at once if nothing is scheduled.
///
/// The leader proposes them like a client's write. Every node notes in its data directory when it has applied one,
/// whoever requested it. So the next leader continues the schedule, and a restart does not delay it.
pub(crate) async fn run_scheduled_statements(inner: Weak<Inner>) {
    let mut jobs = inner.upgrade().map_or_else(Vec::new, |inner| jobs(&inner));
    while !jobs.is_empty() {
        tokio::time::sleep(SCHEDULE_CHECK_INTERVAL).await;
        let Some(inner) = inner.upgrade() else { return };
        if inner.raft_node.progress.stopped.borrow().is_some() || *inner.closing.borrow() {
            return;
        }
        for job in &mut jobs {
            job.run_if_due(&inner).await;
        }
    }
}

/// A statement that runs on a schedule, on all nodes.
struct Job {
    statement: &'static str,
    schedule: Schedule,
    /// Returns when this process last applied the statement.
    last: fn(&LastUpkeep) -> Option<Instant>,
}

fn jobs(inner: &Inner) -> Vec<Job> {
    let (now, now_us) = (Instant::now(), inner.environment.clock.now_us());
    let config = &inner.config;
    let job = |statement, file, interval, last| Job {
        statement,
        schedule: Schedule::open(&config.dir, file, interval, now, now_us),
        last,
    };
    let mut jobs = Vec::new();
    if !config.vacuum_interval.is_zero() {
        jobs.push(job("VACUUM", "vacuumed", config.vacuum_interval, |last| last.vacuum));
    }
    if !config.analyze_interval.is_zero() {
        jobs.push(job("ANALYZE", "analyzed", config.analyze_interval, |last| last.analyze));
    }
    jobs
}

impl Job {
    /// Proposes the statement if this node leads and it is due.
    async fn run_if_due(&mut self, inner: &Arc<Inner>) {
        let last = (self.last)(&inner.raft_node.progress.shown.last_upkeep.lock());
        self.schedule.note(last, inner.environment.clock.now_us());
        if !inner.raft_node.leads() || !self.schedule.is_due(Instant::now()) {
            return;
        }
        info!(statement = self.statement, "due on all nodes");
        let node = Node { inner: inner.clone() };
        let write = node.stamp(vec![Statement::new(self.statement)], Kind::Execute, true);
        let failure = match node.write(write, STATEMENT_WAIT_MAX).await {
            Ok(reply) => failure(reply),
            Err(error) => Some(error.to_string()),
        };
        if let Some(error) = failure {
            warn!(
                statement = self.statement,
                error, "scheduled statement failed, and is tried again after its interval"
            );
            self.schedule
                .note(Some(Instant::now()), inner.environment.clock.now_us());
        }
    }
}

/// Returns the reason why the only statement of a write had no effect; `None` if it had an effect.
fn failure(reply: WriteReply) -> Option<String> {
    let outcome = reply.outcomes.into_iter().next().and_then(|outcome| outcome.kind);
    match (reply.error, outcome) {
        (Some(failure), _) => Some(failure.message),
        (None, Some(OutcomeKind::Error(message))) => Some(message),
        (None, _) => None,
    }
}
