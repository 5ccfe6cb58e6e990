//! Test harness: clusters on an in-process network, in temporary directories, and helpers that wait for conditions.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use metrics::Registry;
use parking_lot::Mutex;
use protocol::request::{OutcomeKind, ReadLevel, RequestKind, Statement, WriteReply};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use sqlite::{QueryCancelToken, QueryOptions};
use store::config::Config;
use store::environment::{
    BoxFuture, Channel, Clock, Duplex, Environment, HostMachine, QUEUED_FRAMES_MAX, Random, Runner, Transport,
};
use store::error::{DataDirError, MembershipError};
use store::member::{Leadership, Peer, RemovalPolicy};
use store::node::ReadRequest;
use store::{Error, Node};
use tempfile::TempDir;
use test_wait::Wait;
use tokio::sync::mpsc;

use crate::conditions::{Conditions, delay, relay_frames};
use crate::disk_stalls::{Stall, StallingDisk};

pub use test_wait::{TEST_TIMEOUT as TIMEOUT, wait_for};

/// An election timeout that a healthy node does not reach, even on a saturated machine.
const LONG_ELECTION_TIMEOUT: Duration = Duration::from_secs(20);

/// A network fault that affects connections to one address.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Connection attempts never complete.
    Hangs,
    /// Connections succeed, but the peer never reads or responds, like a paused process.
    Unresponsive,
    /// Connections for database transfers are rejected. Other connections succeed.
    RejectsTransfers,
    /// Connections for control requests, such as a change feed reset, are rejected. Other connections succeed.
    RejectsControl,
    /// Connections for log entries are rejected. Other connections succeed.
    RejectsAppends,
    /// Connecting takes this long.
    Slow(Duration),
}

/// An in-process network that routes connections by address.
#[derive(Default)]
pub struct TestNetwork {
    nodes: Mutex<HashMap<String, Node>>,
    faults: Mutex<HashMap<String, Fault>>,
    /// Overrides the election timeout of every node, including nodes that join or restart later.
    election_timeout: Option<Duration>,
    /// Stalls the log fsyncs of all nodes.
    pub stall: Arc<Stall>,
    /// Delay between applying a batch and reporting it to Raft.
    pub apply_delay: Mutex<Duration>,
    /// The network and the disks of nodes that run inline.
    pub conditions: Arc<Mutex<Conditions>>,
    /// The names of the dialing node and its peer, for every connection attempt so far.
    pub dialed: Mutex<BTreeSet<[String; 2]>>,
    /// Set by a test that corrupts a database. Any other test fails if a page does not match its checksum.
    pub expects_corruption: AtomicBool,
}

/// Removes all nodes from a network when it is dropped.
struct UnregisterOnDrop(Arc<TestNetwork>);

impl Drop for UnregisterOnDrop {
    fn drop(&mut self) {
        // Release the lock before the nodes are dropped.
        let _nodes = std::mem::take(&mut *self.0.nodes.lock());
    }
}

impl TestNetwork {
    pub fn register(self: &Arc<Self>, node: &Node) {
        // The network and its nodes refer to each other. Break that cycle when the test's runtime shuts down.
        let guard = UnregisterOnDrop(self.clone());
        tokio::spawn(async move {
            let _guard = guard;
            std::future::pending::<()>().await;
        });
        self.nodes.lock().insert(node.peer().address.clone(), node.clone());
    }

    /// Removes the node at `address`.
    pub fn unregister(&self, address: &str) {
        let node = self.nodes.lock().remove(address);
        node.inspect(|node| self.assert_no_false_alarm(node));
    }

    fn assert_no_false_alarm(&self, node: &Node) {
        if !self.expects_corruption.load(Ordering::Relaxed) && !std::thread::panicking() {
            let health = node.status().health;
            assert_eq!(health.checksums.mismatch_count, 0, "{:?}", health.corruption);
        }
    }

    /// Sets the fault for new connections to `address`. Open connections are not affected.
    pub fn set_fault(&self, address: &str, fault: Option<Fault>) {
        let mut faults = self.faults.lock();
        match fault {
            Some(fault) => faults.insert(address.to_owned(), fault),
            None => faults.remove(address),
        };
    }
}

/// The transport and the clock of one node.
struct TestHost {
    network: Arc<TestNetwork>,
    name: String,
    runner: Runner,
    started_at: tokio::time::Instant,
}

impl Transport for TestHost {
    fn connect(&self, peer: &Peer, channel: Channel) -> BoxFuture<'static, io::Result<Duplex>> {
        let node = self.network.nodes.lock().get(&peer.address).cloned();
        let fault = self.network.faults.lock().get(&peer.address).copied();
        let conditions = (self.runner == Runner::Inline).then(|| self.network.conditions.clone());
        let names = [self.name.clone(), peer.name.clone()];
        self.network.dialed.lock().insert(names.clone());
        Box::pin(async move {
            let (to, from_here) = mpsc::channel(QUEUED_FRAMES_MAX);
            let (from_there, back) = mpsc::channel(QUEUED_FRAMES_MAX);
            match fault {
                Some(Fault::Hangs) => std::future::pending().await,
                Some(Fault::Slow(duration)) => delay(duration).await,
                Some(Fault::Unresponsive) => {
                    // Keep the peer's ends of the channels open, without reading from them, until the connecting node
                    // drops its ends.
                    tokio::spawn(async move {
                        let _unread = from_here;
                        from_there.closed().await;
                    });
                    return Ok(Duplex::new(to, back));
                }
                Some(Fault::RejectsTransfers) if matches!(channel, Channel::Bulk) => {
                    return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
                }
                Some(Fault::RejectsControl) if matches!(channel, Channel::Control) => {
                    return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
                }
                Some(Fault::RejectsAppends) if matches!(channel, Channel::Append) => {
                    return Err(io::Error::from(io::ErrorKind::ConnectionRefused));
                }
                Some(Fault::RejectsTransfers | Fault::RejectsControl | Fault::RejectsAppends) | None => {}
            }
            let node = node.ok_or_else(|| io::Error::from(io::ErrorKind::ConnectionRefused))?;
            let remote = Duplex::new(from_there, from_here);
            tokio::spawn(async move { node.serve_peer_stream(channel, remote).await });
            match conditions {
                Some(conditions) => relay_frames(conditions, names, Duplex::new(to, back)).await,
                None => Ok(Duplex::new(to, back)),
            }
        })
    }
}

impl Clock for TestHost {
    fn now_us(&self) -> i64 {
        let offset = self.network.conditions.lock().clock_offsets.get(&self.name).copied();
        let since = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970") + offset.unwrap_or_default();
        i64::try_from(since.as_micros()).expect("before the year 294,000")
    }

    fn now_including_suspend_us(&self) -> i64 {
        let offset = self.network.conditions.lock().clock_offsets.get(&self.name).copied();
        let elapsed = self.started_at.elapsed() + offset.unwrap_or_default();
        i64::try_from(elapsed.as_micros()).expect("less than 292,000 years")
    }

    fn simulated_apply_delay(&self) -> Duration {
        *self.network.apply_delay.lock()
    }

    fn simulated_apply_lag(&self) -> Duration {
        let until = self.network.conditions.lock().slow_appliers.get(&self.name).copied();
        until.map_or(Duration::ZERO, |until| {
            until.duration_since(tokio::time::Instant::now())
        })
    }

    fn simulated_flush_delay(&self, _random: u64) -> Duration {
        self.network.conditions.lock().flush_delay(&self.name)
    }

    fn simulates_slow_request(&self, random: u64) -> bool {
        random.is_multiple_of(16)
    }
}

struct CounterRandom(AtomicU64);

impl Random for CounterRandom {
    fn next(&self) -> u64 {
        self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed)
    }
}

/// Returns the seed for a node that is being opened. It differs for every node and every restart within a test, but is
/// the same in every run of that test, so that the random election delays are reproducible.
fn next_seed() -> u64 {
    // The test harness names each thread after its test.
    static OPENED_BY_THREAD: Mutex<BTreeMap<String, u64>> = Mutex::new(BTreeMap::new());
    let name = std::thread::current().name().unwrap_or_default().to_owned();
    let mut opened_by_thread = OPENED_BY_THREAD.lock();
    let opened = opened_by_thread.entry(name.clone()).or_default();
    *opened += 1;
    BuildHasherDefault::<DefaultHasher>::new().hash_one((name, *opened))
}

/// Returns the default configuration for the node `name`.
pub fn config(dir: &Path, name: &str, voter: bool) -> Config {
    Config {
        voter,
        ..Config::new(dir.to_owned(), name.to_owned(), format!("{name}:4002"))
    }
}

pub async fn open(config: Config, network: &Arc<TestNetwork>) -> Result<Node, Error> {
    open_with_runner(Runner::Threads, config, network).await
}

pub async fn open_with_runner(runner: Runner, mut config: Config, network: &Arc<TestNetwork>) -> Result<Node, Error> {
    if let Some(timeout) = network.election_timeout {
        config.election_timeout = timeout;
    }
    let host = Arc::new(TestHost {
        network: network.clone(),
        name: config.name.clone(),
        runner,
        started_at: tokio::time::Instant::now(),
    });
    let (conditions, name) = (network.conditions.clone(), config.name.clone());
    let environment = Environment {
        transport: host.clone(),
        disk: Arc::new(StallingDisk {
            disk: raft_log::FsDisk::new(config.dir.join("log")).expect("a log directory"),
            stall: network.stall.clone(),
            capacity: Box::new(move || conditions.lock().log_capacities.get(&name).copied()),
        }),
        clock: host,
        random: Arc::new(CounterRandom(AtomicU64::new(next_seed()))),
        runner,
        machine: HostMachine::default(),
        crash_guard: Arc::default(),
        metrics: Registry::default(),
    };
    let node = Node::open(config, environment).await?;
    network.register(&node);
    Ok(node)
}

/// A cluster of voters, each with its own temporary directory.
pub struct Cluster {
    pub network: Arc<TestNetwork>,
    pub nodes: Vec<Node>,
    pub dirs: Vec<TempDir>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for node in &self.nodes {
            self.network.assert_no_false_alarm(node);
        }
    }
}

impl Cluster {
    /// Forms a cluster in real time, whose leader changes only if the test transfers leadership.
    pub async fn form(names: &[&str]) -> Self {
        Self::form_with(names, |_| {}).await
    }

    /// Forms a cluster whose nodes do their blocking work inline instead of on separate threads, so that Tokio's
    /// virtual time does not advance during that work.
    pub async fn form_inline(names: &[&str]) -> Self {
        Self::form_with_runner(Runner::Inline, names, |_| {}).await
    }

    /// Like [`Self::form`], but applies `change` to each node's configuration.
    pub async fn form_with(names: &[&str], change: impl Fn(&mut Config)) -> Self {
        let network = TestNetwork {
            election_timeout: Some(LONG_ELECTION_TIMEOUT),
            ..TestNetwork::default()
        };
        Self::form_on_network(network, Runner::Threads, names, change).await
    }

    /// Forms a cluster in real time with the default timeouts, for a test of elections or failure detection. On a busy
    /// machine, its leader can change at any time.
    pub async fn form_with_elections(names: &[&str]) -> Self {
        Self::form_with_runner(Runner::Threads, names, |_| {}).await
    }

    /// Forms a cluster with the default timeouts. `runner` determines where the nodes do their blocking work.
    pub async fn form_with_runner(runner: Runner, names: &[&str], change: impl Fn(&mut Config)) -> Self {
        Self::form_on_network(TestNetwork::default(), runner, names, change).await
    }

    async fn form_on_network(
        network: TestNetwork,
        runner: Runner,
        names: &[&str],
        change: impl Fn(&mut Config),
    ) -> Self {
        let network = Arc::new(network);
        let mut nodes = Vec::new();
        let mut dirs = Vec::new();
        for name in names {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let mut config = config(dir.path(), name, true);
            change(&mut config);
            nodes.push(open_with_runner(runner, config, &network).await.expect("a new node"));
            dirs.push(dir);
        }
        let voters = nodes.iter().map(|node| node.peer().clone()).collect();
        nodes[0].membership().initialize(voters).await.expect("a new cluster");
        assert!(
            nodes[0].membership().is_initialized(),
            "initialized immediately after bootstrap"
        );
        let cluster = Self { network, nodes, dirs };
        cluster.leader().await;
        cluster
    }

    /// Waits for a leader that is ready and in contact with a quorum, and returns it.
    pub async fn leader(&self) -> Node {
        wait_for("a leader", || {
            self.nodes
                .iter()
                .find(|node| node.is_leader(Leadership::Active) && node.is_ready())
                .cloned()
        })
        .await
    }

    pub async fn follower(&self) -> Node {
        let leader = self.leader().await;
        self.nodes
            .iter()
            .find(|node| node.peer() != leader.peer())
            .cloned()
            .expect("a second node")
    }

    /// Stops a follower and returns its configuration. The follower's directory moves to the end of `dirs`. To keep
    /// `nodes` and `dirs` in the same order, a test that reopens the follower must push it to the end of `nodes`.
    pub async fn stop_a_follower(&mut self, leader: &Node) -> Config {
        let follower = self.nodes.iter().find(|node| node.peer() != leader.peer());
        let follower = follower.expect("a follower").clone();
        self.stop(&follower).await
    }

    /// Stops `node` and returns its configuration. See [`Self::stop_a_follower`] for how to reopen it.
    pub async fn stop(&mut self, node: &Node) -> Config {
        let is_target = |other: &Node| other.peer() == node.peer();
        let nth = self.nodes.iter().position(is_target).expect("a node of the cluster");
        let node = self.nodes.remove(nth);
        let dir = self.dirs.remove(nth);
        let config = config(dir.path(), &node.peer().name, true);
        self.dirs.push(dir);
        self.network.unregister(&node.peer().address);
        node.shutdown().await;
        config
    }

    /// Removes `leader`, which hands over first, and returns the new leader.
    pub async fn remove_leader(&self, leader: &Node) -> Node {
        let name = &leader.peer().name;
        let request = || leader.membership().remove_member(name, RemovalPolicy::PreserveQuorum);
        let result = retry_while_peers_are_slow(request).await;
        assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
        let is_leader = |node: &&Node| node.is_leader(Leadership::Active) && node.peer() != leader.peer();
        let successor = wait_for("a successor", || self.nodes.iter().find(is_leader)).await;
        remove_member_ok(successor, name).await;
        successor.clone()
    }

    /// Waits until every node has applied `index`, and asserts that their content is identical.
    pub async fn assert_converged(&self, index: u64) {
        let mut hashes = Vec::new();
        for node in &self.nodes {
            node.wait_applied(index, TIMEOUT).await.expect("applied in time");
            hashes.push(node.integrity().content_hash().await.expect("hashable").hash);
        }
        assert!(
            hashes.windows(2).all(|pair| pair[0] == pair[1]),
            "content differs: {hashes:x?}"
        );
    }
}

pub async fn execute(node: &Node, statements: &[&str]) -> Result<WriteReply, Error> {
    let is_atomic = statements.len() > 1;
    let statements = statements.iter().map(|sql| Statement::new(*sql)).collect();
    let write = node.writer().stamp(statements, RequestKind::Execute, is_atomic);
    node.writer().write(write, TIMEOUT).await
}

/// Executes `statements` and asserts that none of them fails.
pub async fn execute_ok(node: &Node, statements: &[&str]) -> WriteReply {
    let wait = Wait::start();
    let reply = loop {
        match execute(node, statements).await {
            // The leader lost contact with its quorum on a busy machine. The write was definitely not appended, so it is safe to
            // retry.
            Err(Error::NotLeader { leader: None }) => wait.pause("a lease").await,
            result => break result.expect("write accepted"),
        }
    };
    assert_eq!(reply.error, None);
    for outcome in &reply.outcomes {
        assert!(!matches!(outcome.kind, Some(OutcomeKind::Error(_))), "{outcome:?}");
    }
    reply
}

/// Transfers leadership to `successor`, and asserts that it takes over.
pub async fn transfer_leadership_ok(leader: &Node, successor: &Node) {
    wait_for("a settled membership", || {
        (!leader.status().is_changing_membership).then_some(())
    })
    .await;
    let transferred = retry_while_peers_are_slow(|| {
        leader
            .handover()
            .transfer_leadership(Some(&successor.peer().name), TIMEOUT)
    });
    transferred.await.expect("leadership transferred");
}

/// Removes the member `name`, and asserts that the leader accepts the removal without force.
pub async fn remove_member_ok(leader: &Node, name: &str) {
    let removed = retry_while_peers_are_slow(|| leader.membership().remove_member(name, RemovalPolicy::PreserveQuorum));
    removed.await.expect("removed");
}

/// Repeats `request` while the leader rejects it because a peer did not respond in time, which happens to
/// healthy peers on a busy machine.
async fn retry_while_peers_are_slow<F: Future<Output = Result<(), Error>>>(
    request: impl Fn() -> F,
) -> Result<(), Error> {
    let wait = Wait::start();
    loop {
        let result = request().await;
        let is_peer_slow = matches!(
            &result,
            Err(Error::Membership(MembershipError::Rejected(message))) if message.contains("not respond")
        );
        if !is_peer_slow {
            return result;
        }
        wait.pause(format!("responsive peers: {result:?}")).await;
    }
}

pub fn make_read_request(level: ReadLevel) -> ReadRequest {
    ReadRequest {
        level,
        freshness: None,
        freshness_strict: false,
        min_index: 0,
        timeout: TIMEOUT,
    }
}

/// Inserts rows with consecutive IDs, starting at `first`, until `stop` is set or a write has an unknown outcome.
pub async fn insert_until_stopped(node: Node, first: u64, stop: Arc<AtomicBool>) -> InsertOutcomes {
    let mut inserted = InsertOutcomes::default();
    let mut backoff = tokio::time::interval(Duration::from_millis(5));
    let mut id = first;
    while !stop.load(Ordering::Relaxed) {
        match execute(&node, &[&format!("INSERT INTO t(id) VALUES({id})")]).await {
            Ok(reply) => {
                assert_eq!(reply.error, None);
                inserted.acknowledged.push(id);
                inserted.index = reply.index;
            }
            Err(
                Error::NotLeader { .. }
                | Error::TransferInProgress
                | Error::EnqueueTimeout
                | Error::Overloaded(_)
                | Error::NotReady,
            ) => {
                inserted.rejected.push(id);
                backoff.tick().await;
            }
            Err(Error::LeadershipLost | Error::ApplyTimeout | Error::Stopped(_)) => {
                inserted.unknown.push(id);
                return inserted;
            }
            Err(error) => panic!("insert {id}: {error}"),
        }
        id += 1;
    }
    inserted
}

/// The row IDs of one writer's inserts, by outcome.
#[derive(Debug, Default)]
pub struct InsertOutcomes {
    pub acknowledged: Vec<u64>,
    pub unknown: Vec<u64>,
    pub rejected: Vec<u64>,
    /// The log index of the last acknowledged insert.
    pub index: u64,
}

/// Returns the IDs in table `t`, read at level `none`.
pub async fn read_ids(node: &Node) -> Vec<u64> {
    let rows = query(node, "SELECT id FROM t ORDER BY id", ReadLevel::None)
        .await
        .expect("readable");
    rows.iter().map(|row| row.parse().expect("a number")).collect()
}

/// Runs a query at `level` and returns each row as a string with `|` between cells.
pub async fn query(node: &Node, sql: &str, level: ReadLevel) -> Result<Vec<String>, Error> {
    node.reader().confirm_read(make_read_request(level)).await?;
    let mut sink = TextSink::default();
    let statements = [Statement::new(sql)];
    let readers = node.reader().pool();
    let mut reader = readers.check_out(TIMEOUT).expect("a reader");
    reader.query(
        &statements,
        &QueryOptions::default(),
        &mut sink,
        &QueryCancelToken::new(),
    )?;
    Ok(sink.0)
}

#[derive(Default)]
struct TextSink(Vec<String>);

impl RowSink for TextSink {
    fn columns(&mut self, _columns: &Columns) -> std::ops::ControlFlow<()> {
        std::ops::ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> std::ops::ControlFlow<()> {
        let cells: Vec<String> = cells
            .iter()
            .map(|cell| match cell {
                CellRef::Null => "NULL".to_owned(),
                CellRef::Integer(value) => value.to_string(),
                CellRef::Real(value) => value.to_string(),
                CellRef::Text(bytes) | CellRef::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            })
            .collect();
        self.0.push(cells.join("|"));
        std::ops::ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _elapsed: Duration) -> std::ops::ControlFlow<()> {
        if let ResultEnd::Failed(text) = end {
            self.0.push(format!("error: {text}"));
        }
        std::ops::ControlFlow::Continue(())
    }
}

/// Reopens a data directory as soon as the previous node has unlocked it.
pub async fn reopen(config: Config, network: &Arc<TestNetwork>) -> Node {
    reopen_with_runner(Runner::Threads, config, network).await
}

/// Like [`reopen`], but `runner` determines where the node does its blocking work.
pub async fn reopen_with_runner(runner: Runner, config: Config, network: &Arc<TestNetwork>) -> Node {
    let wait = Wait::start();
    loop {
        match open_with_runner(runner, config.clone(), network).await {
            Ok(node) => return node,
            Err(Error::DataDir(DataDirError::Locked(_))) => wait.pause("the directory's lock").await,
            Err(error) => panic!("reopen: {error:?}"),
        }
    }
}

/// Returns the number of databases from other nodes that `node` has installed since it was opened.
pub fn installed_snapshots(node: &Node) -> u64 {
    node.metrics()
        .value("quorlite_snapshots_installed_total", &[])
        .expect("a registered counter")
}

/// Returns the affected node and the name of each problem that `node` lists.
pub fn list_problems(node: &Node) -> Vec<String> {
    let problems = node.monitor().list_problems().into_iter();
    let mut names = Vec::from_iter(problems.map(|problem| format!("{}: {}", problem.node, problem.name)));
    names.sort();
    names
}
