//! Checks that a healthy cluster stays available in the run's conditions. Each seed runs one scenario.
//!
//! The checks after the faults only show that the cluster recovers eventually. These scenarios start from a converged
//! cluster, so they can expect more: no election without a reason, and a prompt failover when there is one.

use std::sync::Arc;
use std::time::Duration;

use protocol::request::{ReadLevel, RequestKind, Statement};
use store::member::Leadership;
use store::node::ReadRequest;
use store::node::transaction::{BeginOptions, RequestOptions, TransactionMode};
use store::problems::ProblemKind;
use tokio::time::{Instant, sleep, timeout};

use super::{POLL_INTERVAL_MS, World, make_filler_write};
use crate::machine::{REAP_TIMEOUT, RunningNode};
use crate::network::MachineId;
use crate::process::CrashKind;
use crate::rng::SeededRng;

/// The server's default timeout for a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum time from the failure of a leader until a write is acknowledged.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a leader waits for an fsync before it gives way.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Much shorter than the time for which an isolated leader outlasts the election of its successor.
const ELECTION_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How long a healthy cluster is observed.
const STEADY_DURATION: Duration = Duration::from_secs(10);

/// The size of a write that takes longer than [`REQUEST_TIMEOUT`] to replicate at the lowest bandwidth.
const LARGE_WRITE_BYTES: usize = 1_100_000;

#[derive(Clone, Copy, Debug)]
enum Scenario {
    /// The leader serves writes, reads and snapshots without an error or an election.
    Steady,
    /// The leader commits a large write without an election.
    LargeWrite,
    /// All nodes are paused for longer than the reap timeout, and all remain members.
    ClusterPause,
    /// Another voter takes over after the leader loses power.
    Failover,
    /// Another voter takes over after the leader's disk hangs.
    HungDisk,
    /// Another voter takes over while the leader stalls, and the stalled leader then serves no outdated data.
    Stall,
}

impl World {
    /// Runs the seed's scenario. Returns the index of the last write, or `None` after a failure.
    pub(super) async fn check_availability(self: &Arc<Self>) -> Option<u64> {
        let bandwidth = self.plan.conditions.bytes_per_second;
        self.network
            .update_all_routes(|route| route.bytes_per_second = bandwidth);
        let scenarios = [
            Scenario::Steady,
            Scenario::LargeWrite,
            Scenario::ClusterPause,
            Scenario::Failover,
            Scenario::HungDisk,
            Scenario::Stall,
        ];
        // A failover needs a quorum without the leader.
        let possible = &scenarios[..if self.plan.voters > 2 { scenarios.len() } else { 3 }];
        let picked = *SeededRng::new(self.plan.seed, "availability").pick(possible);
        let scenario = if self.plan.targets_stall {
            Scenario::Stall
        } else {
            picked
        };
        self.trace
            .record_line("sim", format_args!("checking availability: {scenario:?}"));
        let result = self.run_scenario(scenario).await;
        let describe = |error| format!("availability ({scenario:?}): {error}: {}", self.describe_nodes());
        result.map_err(|error| self.fail(describe(error))).ok()
    }

    async fn run_scenario(self: &Arc<Self>, scenario: Scenario) -> Result<u64, String> {
        let settled = timeout(REQUEST_TIMEOUT, self.wait_until_settled()).await;
        let (machine, leader) = settled.map_err(|_| "the nodes do not become ready and healthy")?;
        let term = leader.node.status().term;
        let index = match scenario {
            Scenario::Steady => self.serve_steadily(&leader).await?,
            Scenario::LargeWrite => {
                let sql = format!("{} -- {}", make_filler_write().sql, "x".repeat(LARGE_WRITE_BYTES));
                write_once(&leader, Statement::new(sql)).await?
            }
            Scenario::ClusterPause => return self.survive_pause().await,
            Scenario::Failover => {
                self.network
                    .update_all_routes_of(machine, |route| route.is_partitioned = true);
                leader.process.crash_now(CrashKind::PowerLoss);
                let written = self.write_after_failover(term, FAILOVER_TIMEOUT).await;
                self.network
                    .update_all_routes_of(machine, |route| route.is_partitioned = false);
                return written;
            }
            Scenario::HungDisk => {
                let time_max = STALL_TIMEOUT + FAILOVER_TIMEOUT;
                self.machines[machine].clock.stall_syncs(time_max);
                return self.write_after_failover(term, time_max).await;
            }
            Scenario::Stall => return self.read_from_stalled_leader(machine, &leader).await,
        };
        if leader.node.status().term == term && leader.node.is_leader(Leadership::Elected) {
            Ok(index)
        } else {
            Err("a healthy cluster lost its leader".to_owned())
        }
    }

    /// Stalls the `leader` until its successor has acknowledged a write, and then reads from it, before it has received
    /// any of the messages that were waiting.
    async fn read_from_stalled_leader(&self, machine: MachineId, leader: &RunningNode) -> Result<u64, String> {
        let node = &leader.node;
        let term = node.status().term;
        self.set_routes_paused(machine, true);
        // A write that is sent to the stalled leader would wait until that leader has stepped down.
        let elected = async {
            while self.leader().is_none_or(|(elected, _)| elected == machine) {
                sleep(ELECTION_POLL_INTERVAL).await;
            }
        };
        timeout(FAILOVER_TIMEOUT, elected).await.ok();
        let written = self.write_after_failover(term, FAILOVER_TIMEOUT).await;
        self.set_routes_paused(machine, false);
        let index = written?;
        let read = async {
            let request = ReadRequest::new(ReadLevel::Weak, REQUEST_TIMEOUT);
            node.reader().confirm_read(request).await.ok()?;
            Some(node.applied())
        };
        let transact = async {
            let begun = node
                .transactions()
                .begin(TransactionMode::Write, BeginOptions::default(), REQUEST_TIMEOUT);
            let options = RequestOptions::new(RequestKind::Request, REQUEST_TIMEOUT);
            begun
                .await
                .ok()?
                .run(vec![Statement::new("SELECT 1")], options)
                .await
                .ok()?;
            Some(node.applied())
        };
        let (read_at, transacted_at) = tokio::join!(biased; read, transact);
        for (operation, applied) in [("weak read", read_at), ("transaction", transacted_at)] {
            if applied.is_some_and(|applied| applied < index) {
                return Err(format!(
                    "a {operation} on the stalled leader missed the acknowledged entry {index}"
                ));
            }
        }
        Ok(index)
    }

    async fn survive_pause(self: &Arc<Self>) -> Result<u64, String> {
        let mut rng = SeededRng::new(self.plan.seed, "long pause");
        self.pause_all(2 * REAP_TIMEOUT, &mut rng).await;
        sleep(STEADY_DURATION).await;
        let written = timeout(FAILOVER_TIMEOUT, self.write_until_success(vec![make_filler_write()])).await;
        let index = written.map_err(|_| "no node acknowledged a write after the pause")?;
        self.has_all_members()
            .then_some(index)
            .ok_or_else(|| "a member was removed after the pause".to_owned())
    }

    /// Waits until every node is ready and the leader reports no problem with a member, and returns the leader.
    pub(super) async fn wait_until_settled(&self) -> (MachineId, RunningNode) {
        loop {
            let mut nodes = self.machines.iter().map(|machine| machine.running());
            let is_ready = nodes.all(|running| running.is_some_and(|running| running.node.is_ready()));
            if let Some(leader) = self
                .leader()
                .filter(|(_, leader)| is_ready && !has_member_problem(&leader.node))
            {
                return leader;
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }

    /// Writes, takes snapshots and reads linearizably on every node for [`STEADY_DURATION`].
    async fn serve_steadily(&self, leader: &RunningNode) -> Result<u64, String> {
        let until = Instant::now() + STEADY_DURATION;
        loop {
            let index = write_once(leader, make_filler_write()).await?;
            for running in self.machines.iter().filter_map(|machine| machine.running()) {
                let read = ReadRequest::new(ReadLevel::Linearizable, REQUEST_TIMEOUT);
                let confirmed = running.node.reader().confirm_read(read).await;
                confirmed.map_err(|error| format!("read on {} failed: {error}", running.process.name))?;
            }
            // A purge blocks openraft for two fsyncs, during which it sends no heartbeats.
            let purged = leader.node.snapshots().take(Some(1)).await;
            purged.map_err(|error| format!("snapshot failed: {error}"))?;
            if Instant::now() >= until {
                return Ok(index);
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }

    /// Writes until the leader of a term after `term` acknowledges a write.
    async fn write_after_failover(&self, term: u64, time_max: Duration) -> Result<u64, String> {
        let writing = async {
            loop {
                let index = self.write_until_success(vec![make_filler_write()]).await;
                if self
                    .leader()
                    .is_some_and(|(_, leader)| leader.node.status().term > term)
                {
                    return index;
                }
                sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
            }
        };
        let written = timeout(time_max, writing).await;
        written.map_err(|_| format!("no other node acknowledged a write within {time_max:?}"))
    }
}

async fn write_once(leader: &RunningNode, statement: Statement) -> Result<u64, String> {
    let write = leader.node.writer().stamp(vec![statement], RequestKind::Execute, true);
    let reply = leader.node.writer().write(write, REQUEST_TIMEOUT).await;
    reply
        .map(|reply| reply.index)
        .map_err(|error| format!("write failed: {error}"))
}

/// Returns whether `node` reports a member that is unreachable, or whose replication or disk makes no progress.
fn has_member_problem(node: &store::Node) -> bool {
    let kinds = [
        ProblemKind::NodeUnreachable,
        ProblemKind::ReplicationStalled,
        ProblemKind::SlowFsync,
        ProblemKind::DiskFull,
    ];
    let mut problems = node.monitor().list_problems().into_iter();
    problems.any(|problem| kinds.iter().any(|kind| kind.name() == problem.name))
}
