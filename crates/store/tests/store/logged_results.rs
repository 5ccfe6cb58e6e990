//! Tests that a node which cannot reproduce the logged result of an entry stops before that entry and copies a node
//! that has the result, and that only an operator gives up a result while there are several voters.
//!
//! Some nodes have a lower limit on the size of a value, so that a write fails there and succeeds on the leader. In
//! production, all nodes have the same limits.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use apply::changes::reader::{ChangeItem, WithoutValues};
use futures_util::future::join_all;
use protocol::request::{OutcomeKind, ReadLevel};
use store::config::Config;
use store::environment::Runner;
use store::error::MembershipError;
use store::health::blocked::BlockCause;
use store::member::{AddMemberOutcome, Leadership, MemberKind, NodeId, Peer, RemovalPolicy};
use store::node::transaction::{BeginOptions, CommitOutcome, TransactionMode};
use store::node::{OutdatedStream, ReadRequest};
use store::problems::ProblemKind;
use store::recovery::check::accept_database;
use store::{Error, Node};
use test_wait::{Wait, wait_until};
use tokio::time::{Instant, sleep, timeout};

use crate::availability::partition;
use crate::changes::read_retained_changes;
use crate::crashes::{copy_dir, restore_old_copy};
use crate::mismatches::{confirm_database, find_problem, modify_database};
use crate::page_checksums::{flip_price, form_cluster_with_price};
use crate::recovery::make_recovery_voters;
use crate::removals::overload_followers;
use crate::support::{
    Cluster, Fault, TIMEOUT, config, execute, execute_ok, installed_snapshots, make_read_request, query,
    remove_member_ok, reopen_with_runner, transfer_leadership_ok, wait_for,
};
use crate::transactions::{begin_transaction, make_commit_key, run_ok};
use crate::verification::wait_for_pass;

const SECOND: Duration = Duration::from_secs(1);

/// Long enough for an election, a transfer, and several rounds of health reports.
const SETTLE_TIME: Duration = Duration::from_secs(12);

const CREATE_TABLE: &str = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)";

/// Fails on a node with [`lower_limit`].
pub const DIFFERING_INSERT: &str = "INSERT INTO t(v) VALUES(length(hex(zeroblob(100000))))";

/// The value that [`DIFFERING_INSERT`] stores.
const DIFFERING_VALUE: &str = "200000";

/// Makes [`DIFFERING_INSERT`] fail on a node.
pub fn lower_limit(config: &mut Config) {
    config.limits.length_max = 100_000;
}

/// A cluster with the table `t` and change capture, whose nodes are addressed by name. Node `a` is the first leader.
struct Fixture {
    cluster: Cluster,
    configs: BTreeMap<String, Config>,
    /// The value of each acknowledged row, by the ID that the leader has assigned. A node that skips a row assigns
    /// other IDs to all later rows.
    acknowledged: BTreeMap<i64, String>,
    /// The last index before the first row.
    start_index: u64,
}

impl Fixture {
    /// Forms a cluster of `voters`, of which those in `differing` have a [lower limit](lower_limit).
    async fn form(voters: &[&str], differing: &[&str]) -> Self {
        Self::form_with(voters, |config| {
            if differing.contains(&config.name.as_str()) {
                lower_limit(config);
            }
        })
        .await
    }

    async fn form_with(voters: &[&str], change: impl Fn(&mut Config)) -> Self {
        let cluster = Cluster::form_with_runner(Runner::Inline, voters, &change).await;
        Self::adopt(cluster, change).await
    }

    /// Takes over `cluster`, whose nodes get the configuration that `change` makes when they restart.
    async fn adopt(cluster: Cluster, change: impl Fn(&mut Config)) -> Self {
        let mut configs = BTreeMap::new();
        for (node, dir) in cluster.nodes.iter().zip(&cluster.dirs) {
            let mut config = config(dir.path(), &node.peer().name, true);
            change(&mut config);
            configs.insert(config.name.clone(), config);
        }
        let leader = &cluster.nodes[0];
        leader.change_capture().enable(TIMEOUT).await.unwrap();
        let start_index = execute_ok(leader, &[CREATE_TABLE]).await.index;
        cluster.assert_converged(start_index).await;
        Self {
            cluster,
            configs,
            acknowledged: BTreeMap::new(),
            start_index,
        }
    }

    fn node(&self, name: &str) -> Node {
        let node = self.cluster.nodes.iter().find(|node| node.peer().name == name);
        node.unwrap().clone()
    }

    fn config_mut(&mut self, name: &str) -> &mut Config {
        self.configs.get_mut(name).unwrap()
    }

    async fn stop(&mut self, name: &str) {
        let node = self.node(name);
        self.cluster.stop(&node).await;
    }

    async fn start(&mut self, name: &str) -> Node {
        let node = reopen_with_runner(Runner::Inline, self.configs[name].clone(), &self.cluster.network).await;
        self.cluster.nodes.push(node.clone());
        node
    }

    async fn restart(&mut self, name: &str) -> Node {
        self.stop(name).await;
        self.start(name).await
    }

    /// Adds a node with an empty data directory. It is a voter unless `change` makes it a read replica.
    async fn join(&mut self, name: &str, change: impl Fn(&mut Config)) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let mut config = config(dir.path(), name, true);
        change(&mut config);
        let kind = if config.voter {
            MemberKind::Voter
        } else {
            MemberKind::ReadReplica
        };
        self.configs.insert(name.to_owned(), config);
        self.cluster.dirs.push(dir);
        let leader = wait_for("a leader", || self.find_leader()).await;
        let node = self.start(name).await;
        let added = leader.membership().add_member(node.peer().clone(), kind).await;
        added.unwrap();
        node
    }

    async fn add_replica(&mut self, change: impl Fn(&mut Config)) -> Node {
        let configure = |config: &mut Config| {
            config.voter = false;
            change(config);
        };
        let replica = self.join("r", configure).await;
        replica.wait_ready(TIMEOUT).await.unwrap();
        replica
    }

    /// Stops all nodes, and makes the node `name` the sole voter, as `quorlited recover --single-node` does.
    async fn recover_on(&mut self, name: &str) -> Node {
        for node in self.cluster.nodes.clone() {
            self.cluster.stop(&node).await;
        }
        self.config_mut(name).recovery = make_recovery_voters(&[name]);
        let node = self.start(name).await;
        self.config_mut(name).recovery = None;
        node
    }

    /// Waits until the problem `result_differs` on the node `name` contains `advice`.
    async fn wait_for_advice(&self, name: &str, advice: &str) {
        let node = self.node(name);
        let wait = Wait::start();
        while !find_problem(&node, ProblemKind::ResultDiffers).is_some_and(|found| found.description.contains(advice)) {
            wait.pause(format!("{advice}: {}", self.describe())).await;
        }
    }

    /// Keeps the nodes `names` from applying entries for `duration`.
    fn delay_apply(&self, names: &[&str], duration: Duration) {
        let delays = names.iter().map(|name| (name.to_string(), Instant::now() + duration));
        self.cluster.network.conditions.lock().slow_appliers = delays.collect();
    }

    /// Removes the member `name` as an operator's request would, which follows the leader.
    async fn try_remove(&self, name: &str, policy: RemovalPolicy) -> Result<(), Error> {
        loop {
            let leader = wait_for("a leader", || self.find_leader()).await;
            match leader.membership().remove_member(name, policy).await {
                Err(Error::NotLeader { .. }) => {}
                result => return result,
            }
        }
    }

    /// Keeps all nodes from copying node `a`.
    fn prevent_copies(&self) {
        self.cluster.network.set_fault("a:4002", Some(Fault::RejectsTransfers));
    }

    fn allow_copies(&self) {
        self.cluster.network.set_fault("a:4002", None);
    }

    fn find_leader(&self) -> Option<Node> {
        let mut nodes = self.cluster.nodes.iter();
        nodes.find(|node| node.is_leader(Leadership::Active)).cloned()
    }

    /// Inserts a row on the current leader, and returns whether it was acknowledged within a second.
    async fn try_insert(&mut self) -> bool {
        let Some(leader) = self.find_leader() else { return false };
        let value = format!("row {}", self.acknowledged.len());
        let sql = format!("INSERT INTO t(v) VALUES('{value}')");
        let Ok(Ok(reply)) = timeout(SECOND, execute(&leader, &[&sql])).await else {
            return false;
        };
        let Some(OutcomeKind::Changes(counters)) = reply.outcomes[0].kind else {
            panic!("{reply:?}");
        };
        let earlier = self.acknowledged.insert(counters.last_insert_id, value);
        assert_eq!(earlier, None, "ID {} was assigned twice", counters.last_insert_id);
        true
    }

    /// Inserts a row as soon as a leader accepts it.
    async fn insert(&mut self) {
        let wait = Wait::start();
        while !self.try_insert().await {
            wait.pause(format!("a write: {}", self.describe())).await;
        }
    }

    /// Tries to insert four rows per second for `duration`, and returns how many were acknowledged.
    async fn insert_for(&mut self, duration: Duration) -> usize {
        let count_before = self.acknowledged.len();
        let until = Instant::now() + duration;
        while Instant::now() < until {
            self.try_insert().await;
            sleep(SECOND / 4).await;
        }
        self.acknowledged.len() - count_before
    }

    /// Runs [`DIFFERING_INSERT`] on the leader, and returns its index.
    async fn insert_differing_row(&mut self) -> u64 {
        let reply = execute_ok(&self.cluster.leader().await, &[DIFFERING_INSERT]).await;
        let Some(OutcomeKind::Changes(counters)) = reply.outcomes[0].kind else {
            panic!("{reply:?}");
        };
        self.acknowledged
            .insert(counters.last_insert_id, DIFFERING_VALUE.to_owned());
        reply.index
    }

    /// Commits a transaction with an ordinary row and [`DIFFERING_INSERT`] on the leader, and returns its index.
    async fn commit_differing_transaction(&mut self) -> u64 {
        let leader = self.cluster.leader().await;
        let mut transaction = begin_transaction(&leader, TransactionMode::Write).await;
        for (sql, value) in [
            ("INSERT INTO t(v) VALUES('first half')", "first half"),
            (DIFFERING_INSERT, DIFFERING_VALUE),
        ] {
            run_ok(&mut transaction, sql).await;
            self.acknowledged
                .insert(transaction.counters().last_insert_rowid, value.to_owned());
        }
        let key = make_commit_key(&format!("commit {}", self.acknowledged.len()));
        match transaction.commit(key, TIMEOUT).await.unwrap() {
            CommitOutcome::Committed(index) => index,
            outcome => panic!("the commit has failed: {outcome:?}"),
        }
    }

    /// Waits until the nodes `names` are blocked by a different result of the entry `index`.
    async fn wait_until_blocked(&self, names: &[&str], index: u64) {
        for name in names {
            let node = self.node(name);
            let blocked = wait_for("a blocked entry", || node.status().blocked_entry).await;
            assert_eq!((blocked.index, blocked.cause()), (index, BlockCause::DifferentResult));
            assert_eq!(node.applied(), index - 1);
        }
    }

    /// Asserts that the cluster accepts a write, and that all running nodes then have every acknowledged row.
    async fn assert_heals(&mut self) {
        self.insert().await;
        let index = self.cluster.nodes.iter().map(Node::applied).max().unwrap();
        let wait = Wait::start();
        let is_current = |node: &Node| node.is_ready() && node.applied() >= index;
        while !self.cluster.nodes.iter().all(is_current) {
            wait.pause(format!("all nodes: {}", self.describe())).await;
        }
        self.cluster.assert_converged(index).await;
        let rows = BTreeSet::from_iter(read_rows(&self.cluster.nodes[0]).await);
        for (id, value) in &self.acknowledged {
            assert!(rows.contains(&format!("{id}|{value}")), "{id}|{value}: {rows:?}");
        }
    }

    /// Asserts that the cluster [heals](Self::assert_heals) without an override, a quarantine or a reset of the change
    /// feed, and that no backup becomes suspect.
    async fn assert_loses_nothing(&mut self) {
        self.assert_heals().await;
        // A reset would be requested in a later round of reports.
        sleep(5 * SECOND).await;
        let expected_changes = read_retained_changes(&self.cluster.nodes[0], self.start_index);
        assert_eq!(expected_changes.1, []);
        for node in &self.cluster.nodes {
            assert_eq!((count_overrides(node), node.status().health.quarantines), (0, 0));
            assert_eq!(find_problem(node, ProblemKind::CommitNotReproduced), None);
            assert_eq!(read_retained_changes(node, self.start_index), expected_changes);
            assert!(!has_feed_reset(node, self.start_index));
            assert_eq!(node.backups().fetch_revision().await.unwrap().lineage.repairs, []);
        }
    }

    /// Asserts that the sole voter overrides, that all nodes then agree on a database without the differing row, and that
    /// their change feeds are reset. Returns that leader.
    async fn assert_overrides(&mut self, index: u64) -> Node {
        let find_overrider = || self.cluster.nodes.iter().find(|node| count_overrides(node) > 0);
        let leader = wait_for("an override", find_overrider).await.clone();
        wait_until("a reset", || has_feed_reset(&leader, self.start_index)).await;
        self.acknowledged.clear();
        self.assert_heals().await;
        let problem = find_problem(&leader, ProblemKind::CommitNotReproduced).unwrap();
        assert!(problem.description.contains(&format!("entry {index}")), "{problem:?}");
        assert_eq!(self.cluster.nodes.iter().map(count_overrides).sum::<u64>(), 1);
        for node in &self.cluster.nodes {
            let rows = read_rows(node).await;
            let is_lost = |row: &String| row.ends_with(DIFFERING_VALUE) || row.ends_with("first half");
            assert!(!rows.iter().any(is_lost), "{rows:?}");
            wait_until("a reset", || has_feed_reset(node, self.start_index)).await;
        }
        leader
    }

    fn describe(&self) -> String {
        let describe_node = |node: &Node| {
            let status = node.status();
            let problems = node.monitor().list_problems();
            format!(
                "{} is {:?} in term {} at {}, blocked by {:?}, with {problems:?}",
                status.peer.name, status.role, status.term, status.applied.index, status.blocked_entry
            )
        };
        Vec::from_iter(self.cluster.nodes.iter().map(describe_node)).join("\n")
    }
}

async fn read_rows(node: &Node) -> Vec<String> {
    query(node, "SELECT id, v FROM t", ReadLevel::None).await.unwrap()
}

fn count_overrides(node: &Node) -> u64 {
    node.metrics().value("quorlite_overrides_total", &[]).unwrap()
}

/// Returns whether the change feed of `node` has a reset after the entry `index`.
pub fn has_feed_reset(node: &Node, index: u64) -> bool {
    let mut reader = node.change_capture().log().read_after(index);
    while let Some(item) = reader.read_next(&WithoutValues).unwrap() {
        if matches!(item, ChangeItem::Group(group) if group.is_reset) {
            return true;
        }
    }
    false
}

#[track_caller]
fn assert_keeps_database<T: std::fmt::Debug>(result: Result<T, Error>) {
    assert!(
        matches!(&result, Err(Error::Membership(MembershipError::Rejected(text))) if text.contains("the only copy")),
        "{result:?}"
    );
}

const RECOVER_ON: &str = "`quorlited recover --single-node DATA_DIR` on";

/// Forms a cluster in which only node `a` can compute [`DIFFERING_INSERT`], and commits such a transaction under load.
async fn commit_under_load(voters: &[&str]) -> Fixture {
    let mut fixture = Fixture::form(voters, &voters[1..]).await;
    fixture.add_replica(lower_limit).await;
    fixture.insert_for(SECOND).await;
    fixture.commit_differing_transaction().await;
    fixture
}

#[tokio::test(start_paused = true)]
async fn differing_transaction_under_load_loses_nothing() {
    for voters in [&["a", "b", "c"][..], &["a", "b", "c", "d", "e"]] {
        let mut fixture = commit_under_load(voters).await;
        fixture.insert_for(6 * SECOND).await;
        fixture.assert_loses_nothing().await;
        for node in &fixture.cluster.nodes {
            assert_eq!(node.status().health.resyncs, u64::from(node.peer().name != "a"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn differing_transaction_survives_an_immediate_election() {
    for voters in test_size::sample(2, [&["a", "b", "c"][..], &["a", "b", "c", "d", "e"]]) {
        let mut fixture = commit_under_load(voters).await;
        let holder = fixture.node("a");
        partition(&fixture.cluster, &[&holder]);
        let is_successor = |node: &Node| node.is_leader(Leadership::Elected) && node.peer() != holder.peer();
        wait_until("an election", || fixture.cluster.nodes.iter().any(is_successor)).await;
        partition(&fixture.cluster, &[]);
        fixture.insert_for(6 * SECOND).await;
        fixture.assert_loses_nothing().await;
    }
}

#[tokio::test(start_paused = true)]
async fn differing_transaction_survives_an_immediate_transfer() {
    let mut fixture = commit_under_load(&["a", "b", "c"]).await;
    // No report shows yet that node b is blocked.
    transfer_leadership_ok(&fixture.node("a"), &fixture.node("b")).await;
    fixture.insert_for(6 * SECOND).await;
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn differing_transaction_survives_an_immediate_restart_of_the_leader() {
    for voters in test_size::sample(2, [&["a", "b", "c"][..], &["a", "b", "c", "d", "e"]]) {
        let mut fixture = commit_under_load(voters).await;
        // The holder has the result in its database, and need not be able to compute it again.
        lower_limit(fixture.config_mut("a"));
        fixture.restart("a").await;
        fixture.insert_for(6 * SECOND).await;
        fixture.assert_loses_nothing().await;
    }
}

#[tokio::test(start_paused = true)]
async fn new_voters_that_cannot_replay_an_entry_keep_its_result() {
    let mut fixture = Fixture::form(&["a"], &[]).await;
    fixture.commit_differing_transaction().await;
    fixture.insert().await;
    for name in ["b", "c"] {
        fixture.join(name, lower_limit).await;
    }
    for node in &fixture.cluster.nodes {
        wait_until("a promotion", || node.status().voter).await;
    }
    let index = fixture.node("a").integrity().verify(TIMEOUT).await.unwrap().index;
    wait_for_pass(&fixture.cluster, index).await;
    fixture.stop("a").await;
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn blocked_node_publishes_nothing_of_the_entry_and_does_not_make_reads_wait() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    fixture.prevent_copies();
    // Node c applies all three entries in one batch.
    fixture.cluster.network.conditions.lock().slow_appliers = [("c".to_owned(), Instant::now() + SECOND)].into();
    fixture.insert().await;
    let index = fixture.commit_differing_transaction().await;
    fixture.insert().await;
    fixture.wait_until_blocked(&["b", "c"], index).await;

    let node = fixture.node("c");
    assert_eq!(read_rows(&node).await, ["1|row 0"]);
    assert_eq!(read_retained_changes(&node, fixture.start_index).0.len(), 1);
    let started_at = Instant::now();
    for level in [ReadLevel::Weak, ReadLevel::Linearizable, ReadLevel::Strong] {
        let result = node.reader().confirm_read(make_read_request(level)).await;
        assert!(
            matches!(result, Err(Error::NotLeader { leader: Some(_) })),
            "{level:?}: {result:?}"
        );
    }
    let local = make_read_request(ReadLevel::None);
    let fresh = ReadRequest {
        freshness: Some(TIMEOUT),
        ..local
    };
    let after_entry = ReadRequest {
        min_index: index,
        ..local
    };
    for read in [fresh, after_entry] {
        let result = node.reader().confirm_read(read).await;
        assert!(matches!(result, Err(Error::Blocked { .. })), "{read:?}: {result:?}");
    }
    assert_eq!(node.reader().check_stream(&fresh), Err(OutdatedStream::Blocked));
    let transactions = node.transactions();
    let begun = transactions.begin(TransactionMode::Concurrent, BeginOptions::default(), TIMEOUT);
    assert!(matches!(begun.await.err(), Some(Error::Blocked { .. })));
    assert_eq!(started_at.elapsed(), Duration::ZERO);

    let rows = query(&fixture.node("a"), "SELECT count(*) FROM t", ReadLevel::Linearizable).await;
    assert_eq!(rows.unwrap(), ["4"]);
    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn waiting_read_returns_when_its_node_becomes_blocked() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.prevent_copies();
    let resumes_at = Instant::now() + SECOND / 2;
    fixture.cluster.network.conditions.lock().slow_appliers = [("c".to_owned(), resumes_at)].into();
    let after_entry = ReadRequest {
        min_index: fixture.insert_differing_row().await,
        ..make_read_request(ReadLevel::None)
    };
    let node = fixture.node("c");
    let reader = node.reader();
    let (linearizable, local) = tokio::join!(
        reader.confirm_read(make_read_request(ReadLevel::Linearizable)),
        reader.confirm_read(after_entry)
    );
    assert!(
        matches!(linearizable, Err(Error::NotLeader { leader: Some(_) })),
        "{linearizable:?}"
    );
    assert!(matches!(local, Err(Error::Blocked { .. })), "{local:?}");
    assert!((resumes_at..resumes_at + SECOND).contains(&Instant::now()));
}

#[tokio::test(start_paused = true)]
async fn restart_tries_a_blocked_entry_again() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["c"], index).await;
    fixture.restart("c").await;
    fixture.wait_until_blocked(&["c"], index).await;
    fixture.config_mut("c").limits = sqlite::SqlLimits::default();
    let node = fixture.restart("c").await;
    fixture.assert_loses_nothing().await;
    assert_eq!(installed_snapshots(&node), 0);
}

#[tokio::test(start_paused = true)]
async fn verification_while_voters_are_blocked_finds_no_difference() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    let leader = fixture.node("a");
    let verify = async || leader.integrity().verify(TIMEOUT).await.unwrap().index;
    wait_for_pass(&fixture.cluster, verify().await).await;
    fixture.prevent_copies();
    fixture.insert_differing_row().await;
    let index = verify().await;
    let has_verified = || leader.status().health.content.is_some_and(|hash| hash.index >= index);
    wait_until("the leader's verification", has_verified).await;
    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
    let events = fixture.cluster.nodes.iter().flat_map(|node| node.events().list());
    let differences = events.filter(|event| event.summary.contains("replica_diverged"));
    assert_eq!(Vec::from_iter(differences), []);
    wait_for_pass(&fixture.cluster, verify().await).await;
}

#[tokio::test(start_paused = true)]
async fn blocked_node_accepts_a_snapshot() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["c"], index).await;
    fixture.stop("c").await;
    fixture.insert().await;
    let leader = fixture.node("a");
    leader.snapshots().take(Some(0)).await.unwrap();
    wait_until("a purge", || leader.status().purged > index).await;
    fixture.start("c").await;
    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
}

/// Forms a cluster whose only holder of the returned entry has stopped.
async fn lose_only_holder(change: impl Fn(&mut Config)) -> (Fixture, u64) {
    let mut fixture = Fixture::form_with(&["a", "b", "c"], |config| {
        change(config);
        if config.name != "a" {
            lower_limit(config);
        }
    })
    .await;
    fixture.insert().await;
    let index = fixture.commit_differing_transaction().await;
    fixture.stop("a").await;
    fixture.wait_until_blocked(&["b", "c"], index).await;
    (fixture, index)
}

#[tokio::test(start_paused = true)]
async fn writes_stop_until_the_only_holder_returns_and_it_is_not_reaped() {
    let (mut fixture, _) = lose_only_holder(|config| config.reap_timeouts.voter = 5 * SECOND).await;
    let term = wait_for("a leader", || fixture.find_leader()).await.status().term;
    assert_eq!(fixture.insert_for(2 * SETTLE_TIME).await, 0);
    for node in &fixture.cluster.nodes {
        assert_eq!(node.membership().members().len(), 3);
        assert_eq!(node.status().term, term, "equal voters do not pass leadership around");
        for level in [ReadLevel::Weak, ReadLevel::Linearizable, ReadLevel::Strong] {
            let read = timeout(SECOND, node.reader().confirm_read(make_read_request(level))).await;
            assert!(matches!(read, Ok(Err(_))), "{level:?}: {read:?}");
        }
    }
    // A node that restarts with `-join` repeats its join request.
    let leader = fixture.find_leader().unwrap();
    let holder = fixture.start("a").await;
    let joined = leader
        .membership()
        .add_member(holder.peer().clone(), MemberKind::Voter)
        .await;
    assert_eq!(joined.unwrap(), AddMemberOutcome::Unchanged);
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn lost_holder_is_neither_removed_nor_replaced_and_a_recovery_resumes_writes() {
    let (mut fixture, index) = lose_only_holder(|_| {}).await;
    for policy in [RemovalPolicy::PreserveQuorum, RemovalPolicy::Force] {
        assert_keeps_database(fixture.try_remove("a", policy).await);
    }
    let replacement = Peer {
        id: NodeId(7),
        name: "a".to_owned(),
        address: "a:4002".to_owned(),
    };
    let leader = fixture.find_leader().unwrap();
    assert_keeps_database(leader.membership().add_member(replacement, MemberKind::Voter).await);
    assert_eq!(fixture.insert_for(SETTLE_TIME).await, 0);

    fixture.wait_for_advice("b", "start a").await;
    let description = find_problem(&fixture.node("b"), ProblemKind::ResultDiffers)
        .unwrap()
        .description;
    let (_, rest) = description.split_once(RECOVER_ON).unwrap();
    let name = rest.trim_start().split(',').next().unwrap();
    fixture.wait_for_advice("c", &format!("{RECOVER_ON} {name},")).await;
    fixture.recover_on(name).await;
    // The other nodes may already be waiting to join.
    for other in ["a", "b", "c"].into_iter().filter(|other| *other != name) {
        fixture.join(other, lower_limit).await;
    }
    let survivor = fixture.assert_overrides(index).await;
    assert_eq!(read_rows(&survivor).await[0], "1|row 0");
}

#[tokio::test(start_paused = true)]
async fn holder_returns_at_a_new_address() {
    let (mut fixture, _) = lose_only_holder(|_| {}).await;
    let leader = wait_for("a leader", || fixture.find_leader()).await;
    fixture.config_mut("a").address = "elsewhere:4002".to_owned();
    let holder = fixture.start("a").await;
    let peer = holder.peer().clone();
    let former = holder.membership().former_member().map(|former| former.id);
    let as_replica = leader
        .membership()
        .add_returning_member(peer.clone(), MemberKind::ReadReplica, former);
    let rejection = as_replica.await.unwrap_err().to_string();
    assert!(rejection.contains("a is a voter"), "{rejection}");
    let joined = leader
        .membership()
        .add_returning_member(peer, MemberKind::Voter, former)
        .await;
    assert_eq!(joined.unwrap(), AddMemberOutcome::Replaced);
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn joining_voter_that_computes_the_logged_result_resumes_writes() {
    let (mut fixture, _) = lose_only_holder(|_| {}).await;
    sleep(SETTLE_TIME).await;
    fixture.join("d", |_| {}).await;
    fixture.assert_heals().await;
    assert_eq!(fixture.cluster.nodes.iter().map(count_overrides).sum::<u64>(), 0);
}

#[tokio::test(start_paused = true)]
async fn recovery_applies_the_later_writes_and_leaves_a_lasting_problem() {
    let mut fixture = Fixture::form(&["a", "b"], &["b"]).await;
    fixture.prevent_copies();
    let index = fixture.commit_differing_transaction().await;
    fixture.insert().await;
    fixture.wait_until_blocked(&["b"], index).await;
    fixture.stop("a").await;
    fixture.wait_for_advice("b", &format!("{RECOVER_ON} b,")).await;
    fixture.recover_on("b").await;
    let survivor = fixture.assert_overrides(index).await;
    assert_eq!(read_rows(&survivor).await[0], "1|row 2");

    let joiner = fixture.join("c", lower_limit).await;
    wait_until("a promotion", || joiner.status().voter).await;
    let pass_index = survivor.integrity().verify(TIMEOUT).await;
    wait_for_pass(&fixture.cluster, pass_index.unwrap().index).await;
    // Not even a new database ends the problem.
    survivor.integrity().request_resync().await.unwrap();
    wait_until("a resync", || survivor.status().health.resyncs == 1).await;
    drop(survivor);
    fixture.restart("b").await;
    fixture.assert_heals().await;
    sleep(5 * SECOND).await;
    assert!(find_problem(&fixture.node("b"), ProblemKind::CommitNotReproduced).is_some());
}

#[tokio::test(start_paused = true)]
async fn slow_voter_that_computes_the_logged_result_replaces_a_lost_holder() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b"]).await;
    fixture.delay_apply(&["c"], SETTLE_TIME);
    // Only node b has a log with which it can win the election.
    fixture.cluster.network.conditions.lock().partitioned = ["c".to_owned()].into();
    let index = fixture.insert_differing_row().await;
    fixture.stop("a").await;
    partition(&fixture.cluster, &[]);
    fixture.wait_until_blocked(&["b"], index).await;
    assert_keeps_database(fixture.try_remove("a", RemovalPolicy::Force).await);
    fixture.assert_loses_nothing().await;
    fixture.try_remove("a", RemovalPolicy::PreserveQuorum).await.unwrap();
}

/// Commits a differing transaction on node `a`, which then loses its WAL and cannot compute the result either. Returns
/// the index of the transaction.
async fn lose_result_in_power_loss(fixture: &mut Fixture) -> u64 {
    fixture.insert().await;
    save_database(fixture);
    let index = fixture.commit_differing_transaction().await;
    fixture.insert().await;
    restart_from_old_database(fixture).await;
    index
}

/// Copies the database of node `a` for [`restart_from_old_database`].
fn save_database(fixture: &Fixture) {
    let dir = &fixture.configs["a"].dir;
    for name in ["db", "cdc"] {
        copy_dir(&dir.join(name), &dir.join(format!("old-{name}")));
    }
}

/// Restarts node `a` with its saved database and a [lower limit](lower_limit).
async fn restart_from_old_database(fixture: &mut Fixture) {
    fixture.stop("a").await;
    for name in ["db", "cdc"] {
        restore_old_copy(&fixture.configs["a"].dir, name);
    }
    lower_limit(fixture.config_mut("a"));
    fixture.start("a").await;
}

#[tokio::test(start_paused = true)]
async fn sole_voter_overrides_unaided_if_it_loses_the_result() {
    let mut fixture = Fixture::form(&["a"], &[]).await;
    let index = lose_result_in_power_loss(&mut fixture).await;
    let leader = fixture.assert_overrides(index).await;
    // The write after the transaction is kept, under another ID.
    assert_eq!(read_rows(&leader).await[..2], ["1|row 0", "2|row 3"]);
}

#[tokio::test(start_paused = true)]
async fn several_voters_wait_for_an_operator_even_if_none_has_the_result() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut fixture = Fixture::form(voters, &voters[1..]).await;
        let index = lose_result_in_power_loss(&mut fixture).await;
        fixture.wait_until_blocked(voters, index).await;
        assert_eq!(fixture.insert_for(SETTLE_TIME).await, 0);
        // Otherwise, removing the other voters would cause the override.
        for name in voters {
            assert_keeps_database(fixture.try_remove(name, RemovalPolicy::Force).await);
            fixture
                .wait_for_advice(name, "no node can copy the logged result; to give up")
                .await;
        }
        assert_eq!(fixture.cluster.nodes.iter().map(count_overrides).sum::<u64>(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn blocked_leader_sends_a_snapshot_to_a_voter_that_the_quorum_needs() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b"]).await;
    fixture.stop("c").await;
    fixture.insert_for(SECOND).await;
    let last = fixture.node("a").applied();
    fixture.cluster.assert_converged(last).await;
    let successor = fixture.node("b");
    successor.snapshots().take(Some(0)).await.unwrap();
    wait_until("a purge", || successor.status().purged >= last).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["b"], index).await;
    fixture.stop("a").await;
    // Node c can compute the result, but only node b can be elected.
    fixture.start("c").await;
    fixture.assert_heals().await;
    assert_eq!(fixture.cluster.nodes.iter().map(count_overrides).sum::<u64>(), 0);
}

#[tokio::test(start_paused = true)]
async fn differing_write_races_with_the_removal_of_the_leader() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        for hands_over_first in [false, true] {
            let mut fixture = Fixture::form(voters, &voters[1..]).await;
            fixture.prevent_copies();
            fixture.delay_apply(&voters[1..], 3 * SECOND);
            fixture.insert().await;
            let holder = fixture.node("a");
            let write = async {
                // The removal is already waiting for the followers.
                sleep(SECOND * u32::from(!hands_over_first)).await;
                execute_ok(&holder, &[DIFFERING_INSERT]).await;
                if hands_over_first {
                    transfer_leadership_ok(&holder, &fixture.node("b")).await;
                }
            };
            let removal = async {
                sleep(SECOND * u32::from(hands_over_first)).await;
                fixture.try_remove("a", RemovalPolicy::Force).await
            };
            let ((), result) = tokio::join!(write, removal);
            assert_keeps_database(result);
            fixture.acknowledged.insert(2, DIFFERING_VALUE.to_owned());
            fixture.allow_copies();
            fixture.assert_loses_nothing().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn differing_write_races_with_a_resync_of_every_voter() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut fixture = Fixture::form(voters, &voters[1..]).await;
        fixture.prevent_copies();
        fixture.delay_apply(&voters[1..], SECOND);
        fixture.insert_differing_row().await;
        let requests = fixture
            .cluster
            .nodes
            .iter()
            .map(|node| node.integrity().request_resync());
        let mut results = join_all(requests).await.into_iter();
        assert_keeps_database(results.next().unwrap());
        assert!(results.all(|result| result.is_ok()));
        fixture.allow_copies();
        fixture.assert_heals().await;
    }
}

#[tokio::test(start_paused = true)]
async fn simultaneous_resyncs_of_healthy_voters_leave_a_database_to_copy() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut fixture = Fixture::form(voters, &[]).await;
        fixture.insert().await;
        let requests = fixture
            .cluster
            .nodes
            .iter()
            .map(|node| node.integrity().request_resync());
        let results = join_all(requests).await;
        assert!(
            results.iter().any(Result::is_ok) && results.iter().any(Result::is_err),
            "{results:?}"
        );
        fixture.assert_heals().await;
    }
}

/// Forms a cluster whose leader, node `a`, has just failed an integrity check that the other voters have passed. Those
/// voters apply no further entry for six seconds.
async fn fail_verification_of_leader(voters: &[&str]) -> Fixture {
    let mut fixture = Fixture::form(voters, &voters[1..]).await;
    let schema = [
        "CREATE TABLE customer(score, rank)",
        "CREATE INDEX by_score ON customer(score)",
        "INSERT INTO customer VALUES(10, 1)",
    ];
    let index = execute_ok(&fixture.node("a"), &schema).await.index;
    fixture.cluster.assert_converged(index).await;
    fixture.stop("a").await;
    let edit = "PRAGMA writable_schema = ON; \
                UPDATE sqlite_schema SET sql = 'CREATE INDEX by_score ON customer(rank)' WHERE name = 'by_score'";
    modify_database(&fixture.configs["a"].dir, edit);
    confirm_database(&fixture.configs["a"].dir);
    let node = fixture.start("a").await;
    sleep(5 * SECOND).await;
    let leader = fixture.cluster.leader().await;
    if leader.peer() != node.peer() {
        transfer_leadership_ok(&leader, &node).await;
    }
    wait_until("the takeover", || node.is_leader(Leadership::Current)).await;
    let index = node.integrity().verify(TIMEOUT).await.unwrap().index;
    for node in &fixture.cluster.nodes {
        node.wait_applied(index, TIMEOUT).await.unwrap();
    }
    fixture.delay_apply(&voters[1..], 6 * SECOND);
    fixture
}

#[tokio::test(start_paused = true)]
async fn leader_that_fails_a_verification_serves_until_a_voter_is_up_to_date() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut fixture = fail_verification_of_leader(voters).await;
        let node = fixture.node("a");
        assert_eq!(fixture.insert_for(5 * SECOND).await, 20);
        assert!(node.status().health.corruption.is_some());
        assert!(node.is_leader(Leadership::Current));
        wait_until("a resync", || node.status().health.resyncs == 1).await;
        fixture.assert_heals().await;
    }
}

#[tokio::test(start_paused = true)]
async fn leader_that_fails_a_verification_hands_over_even_if_its_voters_stay_far_behind() {
    let fixture = fail_verification_of_leader(&["a", "b", "c"]).await;
    let node = fixture.node("a");
    tokio::select! {
        () = wait_until("a resync", || node.status().health.resyncs == 1) => {}
        () = overload_followers(&fixture.cluster, 6 * SECOND) => unreachable!("the load never ends"),
    }
}

#[tokio::test(start_paused = true)]
async fn differing_write_races_with_a_failed_verification_of_its_holder() {
    for voters in [&["a", "b"][..], &["a", "b", "c"]] {
        let mut fixture = fail_verification_of_leader(voters).await;
        fixture.insert_differing_row().await;
        fixture.insert_for(2 * SETTLE_TIME).await;
        let holder = fixture.node("a");
        assert!(holder.is_leader(Leadership::Current));
        assert_eq!(holder.status().health.quarantines, 0);
        assert_eq!(read_rows(&holder).await.len(), fixture.acknowledged.len());
        // The followers copy the stale index together with the result.
        fixture.assert_heals().await;
        assert_eq!(fixture.cluster.nodes.iter().map(count_overrides).sum::<u64>(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn holder_is_not_resynced_while_the_other_voters_are_down() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    fixture.prevent_copies();
    fixture.insert_differing_row().await;
    for name in ["b", "c"] {
        fixture.stop(name).await;
    }
    assert_keeps_database(fixture.node("a").integrity().request_resync().await);
    fixture.allow_copies();
    for name in ["b", "c"] {
        fixture.start(name).await;
    }
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn accepting_a_quarantined_holder_keeps_the_result() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.node("b").wait_applied(index, TIMEOUT).await.unwrap();
    fixture.node("b").integrity().request_resync().await.unwrap();
    fixture.stop("a").await;
    assert_eq!(fixture.insert_for(SETTLE_TIME).await, 0);
    fixture
        .wait_for_advice("c", "`quorlited check --accept DATA_DIR` on b,")
        .await;
    assert_keeps_database(fixture.try_remove("b", RemovalPolicy::Force).await);

    fixture.stop("b").await;
    accept_database(&fixture.configs["b"].dir).unwrap();
    fixture.start("b").await;
    fixture.assert_heals().await;
    fixture.try_remove("a", RemovalPolicy::PreserveQuorum).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn other_copies_are_replaced_even_if_the_leader_restarts_during_its_override() {
    let (mut fixture, _, replica) = lose_result_except_on_a_replica().await;
    let find_overrider = || fixture.cluster.nodes.iter().find(|node| count_overrides(node) > 0);
    let name = wait_for("an override", find_overrider).await.peer().name.clone();
    assert!(!has_feed_reset(&fixture.node(&name), fixture.start_index));
    let restarted = fixture.restart(&name).await;
    wait_until("a resync", || replica.status().health.resyncs == 1).await;
    wait_until("a reset", || has_feed_reset(&replica, fixture.start_index)).await;
    assert!(find_problem(&restarted, ProblemKind::CommitNotReproduced).is_some());
    fixture.acknowledged.clear();
    fixture.assert_heals().await;
}

#[tokio::test(start_paused = true)]
async fn override_does_not_cover_later_entries() {
    let (mut fixture, index) = lose_only_holder(|_| {}).await;
    fixture.recover_on("b").await;
    let overrider = fixture.assert_overrides(index).await;
    let holder = fixture.join("d", |_| {}).await;
    // The new node replays the log with the logged results, until it reaches the first entry after the override.
    wait_until("a resync", || holder.status().health.resyncs == 1).await;
    fixture.insert_for(5 * SECOND).await;
    transfer_leadership_ok(&fixture.cluster.leader().await, &holder).await;
    fixture.insert_differing_row().await;
    fixture.assert_heals().await;
    assert_eq!(count_overrides(&overrider), 1);
}

#[tokio::test(start_paused = true)]
async fn joining_voter_is_not_promoted_with_a_result_that_was_given_up() {
    let (mut fixture, _, _replica) = lose_result_except_on_a_replica().await;
    let overrider = fixture.node("a");
    wait_until("an override", || count_overrides(&overrider) == 1).await;
    assert!(!has_feed_reset(&overrider, fixture.start_index));
    let joiner = fixture.join("d", |_| {}).await;
    wait_until("a promotion", || joiner.status().voter).await;
    assert_eq!(read_rows(&joiner).await, [""; 0]);
}

/// Forms a cluster whose sole voter has lost the result of the returned entry. The returned read replica has the result.
async fn lose_result_except_on_a_replica() -> (Fixture, u64, Node) {
    let mut fixture = Fixture::form(&["a"], &[]).await;
    let replica = fixture.add_replica(|_| {}).await;
    save_database(&fixture);
    let index = fixture.insert_differing_row().await;
    replica.wait_applied(index, TIMEOUT).await.unwrap();
    assert_eq!(read_rows(&replica).await.len(), 1);
    restart_from_old_database(&mut fixture).await;
    (fixture, index, replica)
}

#[tokio::test(start_paused = true)]
async fn read_replica_with_the_logged_result_copies_the_leader_after_an_override() {
    let (mut fixture, index, replica) = lose_result_except_on_a_replica().await;
    // No client writes, so only the entry that resets the change feed can reveal the difference.
    wait_until("a resync", || replica.status().health.resyncs == 1).await;
    assert_eq!(read_rows(&replica).await, [""; 0]);
    fixture.assert_overrides(index).await;
}

#[tokio::test(start_paused = true)]
async fn blocked_leader_hands_over_to_a_voter_that_is_blocked_later() {
    let mut fixture = Fixture::form_with(&["a", "b", "c"], |config| match config.name.as_str() {
        "b" => lower_limit(config),
        "c" => config.limits.length_max = 300_000,
        _ => {}
    })
    .await;
    fixture.prevent_copies();
    let first = fixture.insert_differing_row().await;
    fixture.cluster.network.conditions.lock().partitioned = ["c".to_owned()].into();
    let larger = "INSERT INTO t(v) VALUES(length(hex(zeroblob(200000))))";
    let second = execute_ok(&fixture.node("a"), &[larger]).await.index;
    fixture.stop("a").await;
    // Node b wins the election with its longer log.
    partition(&fixture.cluster, &[]);
    fixture.wait_until_blocked(&["b"], first).await;
    fixture.wait_until_blocked(&["c"], second).await;
    let further = fixture.node("c");
    wait_until("a transfer", || further.is_leader(Leadership::Active)).await;

    fixture.wait_for_advice("c", &format!("{RECOVER_ON} c,")).await;
    drop(further);
    let further = fixture.recover_on("c").await;
    wait_until("an override", || count_overrides(&further) == 1).await;
    fixture.assert_heals().await;
    let problem = find_problem(&further, ProblemKind::CommitNotReproduced).unwrap();
    assert!(problem.description.contains(&format!("entry {second}")), "{problem:?}");
}

#[tokio::test(start_paused = true)]
async fn recovery_is_recommended_on_a_confirmed_voter() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    fixture.stop("c").await;
    let index = fixture.insert_differing_row().await;
    for name in ["a", "b"] {
        fixture.stop(name).await;
    }
    let generations = sqlite::GenerationStore::open(&fixture.configs["b"].dir).unwrap();
    let database = generations.current().database();
    drop(generations);
    let connection = rusqlite::Connection::open(database).unwrap();
    connection.execute_batch("INSERT INTO t VALUES(100, 'edited')").unwrap();
    drop(connection);

    // Node b wins the election with its longer log.
    let edited = fixture.start("b").await;
    assert!(edited.status().health.checksums.is_unconfirmed);
    let confirmed = fixture.start("c").await;
    fixture.wait_until_blocked(&["b", "c"], index).await;
    wait_until("a transfer", || confirmed.is_leader(Leadership::Active)).await;
    for name in ["b", "c"] {
        fixture.wait_for_advice(name, &format!("{RECOVER_ON} c,")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn only_holder_is_neither_resynced_nor_removed() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["b", "c"], index).await;
    // The periodic reports do not show the blocked voters yet.
    let holder = fixture.node("a");
    assert_keeps_database(holder.integrity().request_resync().await);
    for policy in [RemovalPolicy::PreserveQuorum, RemovalPolicy::Force] {
        assert_keeps_database(holder.membership().remove_member("a", policy).await);
    }
    wait_until("a backup request", || {
        holder.backups().unreproduced_index() == Some(index)
    })
    .await;

    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
    holder.integrity().request_resync().await.unwrap();
    wait_until("a resync", || holder.status().health.resyncs == 1).await;
    fixture.assert_heals().await;
}

#[tokio::test(start_paused = true)]
async fn corrupt_holder_serves_reads_but_no_writes_while_the_other_voters_are_blocked() {
    let mut fixture = Fixture::adopt(form_cluster_with_price(&["a", "b", "c"]).await, |config| {
        if config.name != "a" {
            lower_limit(config);
        }
    })
    .await;
    for name in ["b", "c"] {
        fixture.restart(name).await.wait_ready(TIMEOUT).await.unwrap();
    }
    let index = fixture.insert_differing_row().await;
    fixture.stop("a").await;
    let dir = fixture.configs["a"].dir.clone();
    flip_price(&dir);
    let holder = fixture.start("a").await;

    // The first copy finds the corrupt page.
    wait_until("the corruption", || holder.status().health.corruption.is_some()).await;
    fixture
        .wait_for_advice("b", "`quorlited check --accept DATA_DIR` on a,")
        .await;
    assert_eq!(fixture.insert_for(2 * SETTLE_TIME).await, 0);
    assert!(holder.is_leader(Leadership::Active));
    assert_eq!(holder.status().health.quarantines, 0);
    assert_eq!(read_rows(&holder).await.len(), fixture.acknowledged.len());
    fixture.wait_until_blocked(&["b", "c"], index).await;

    drop(holder);
    fixture.stop("a").await;
    accept_database(&dir).unwrap();
    fixture.start("a").await;
    fixture.assert_heals().await;
}

#[tokio::test(start_paused = true)]
async fn read_replica_waits_until_the_blocked_voters_have_their_copies() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    let replica = fixture.add_replica(lower_limit).await;
    execute_ok(
        &fixture.node("a"),
        &["CREATE TABLE filler AS SELECT randomblob(90000) FROM (VALUES(1), (2), (3))"],
    )
    .await;
    fixture.cluster.network.conditions.lock().large_frame_time = 3 * SECOND;
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["c", "r"], index).await;
    let voter = fixture.node("c");
    let wait = Wait::start();
    while voter.status().health.resyncs == 0 {
        assert!(replica.status().jobs.is_empty(), "{}", fixture.describe());
        wait.pause("the voter's copy").await;
    }
    fixture.cluster.network.conditions.lock().large_frame_time = Duration::ZERO;
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn differences_during_a_copy_cause_further_copies_until_they_stop() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.cluster.network.conditions.lock().large_frame_time = SECOND;
    let follower = fixture.node("c");
    let wait = Wait::start();
    while follower.status().health.resyncs < 3 {
        fixture.insert_differing_row().await;
        fixture.insert_for(SECOND / 2).await;
        wait.pause("three copies").await;
    }
    let problem = wait_for("the problem", || find_problem(&follower, ProblemKind::ResultDiffers)).await;
    assert!(problem.description.contains("writes=paused"), "{problem:?}");
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn blocked_node_keeps_its_newest_former_database_until_the_disk_is_full() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    let node = fixture.node("c");
    for count in 1..=2 {
        fixture.insert().await;
        fixture.insert_differing_row().await;
        wait_until("a resync", || node.status().health.resyncs == count).await;
    }
    let names_file = || {
        let problem = find_problem(&node, ProblemKind::ReplicaRepaired);
        problem.is_some_and(|problem| problem.description.contains("corrupt-2/db.sqlite"))
    };
    wait_until("the incident", names_file).await;
    let dir = fixture.configs["c"].dir.join("db");
    assert!(!dir.join("corrupt-1").exists());
    let kept = rusqlite::Connection::open(dir.join("corrupt-2/db.sqlite")).unwrap();
    let count = kept.query_row("SELECT count(*) FROM t", [], |row| row.get::<_, i64>(0));
    assert_eq!(count, Ok(3));
    drop(kept);

    fixture.cluster.network.conditions.lock().log_capacities = [("c".to_owned(), 64 << 20)].into();
    wait_until("the deletion", || !dir.join("corrupt-2").exists()).await;
}

#[tokio::test(start_paused = true)]
async fn writes_continue_while_a_minority_is_blocked_unless_the_quorum_needs_it() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["c"], index).await;
    assert_eq!(fixture.insert_for(6 * SECOND).await, 24);

    fixture.stop("b").await;
    sleep(5 * SECOND).await;
    assert_eq!(fixture.insert_for(SECOND).await, 0);
    fixture.start("b").await;
    fixture.insert().await;
    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn writes_are_rejected_while_a_majority_is_blocked() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    // A read replica that has the result does not count.
    fixture.add_replica(|_| {}).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["b", "c"], index).await;
    sleep(3 * SECOND).await;
    let leader = fixture.node("a");
    let result = execute(&leader, &["INSERT INTO t(v) VALUES('rejected')"]).await;
    assert!(matches!(result, Err(Error::QuorumBlocked)), "{result:?}");

    // Membership changes still commit, so that the voters can be replaced one at a time.
    fixture.wait_for_advice("b", "`quorlite node remove b`").await;
    remove_member_ok(&leader, "b").await;
    fixture.stop("b").await;
    assert_eq!(fixture.insert_for(SECOND).await, 0);
    let rejoined = fixture.join("b", |_| {}).await;
    wait_until("a promotion", || rejoined.status().voter).await;
    fixture.insert().await;
    fixture.wait_until_blocked(&["c"], index).await;
    fixture.allow_copies();
    fixture.assert_loses_nothing().await;
}

#[tokio::test(start_paused = true)]
async fn blocked_leader_reports_its_entry_if_no_other_leader_could_accept_the_write() {
    let mut fixture = Fixture::form(&["a", "b", "c"], &["b", "c"]).await;
    fixture.prevent_copies();
    let index = fixture.insert_differing_row().await;
    fixture.wait_until_blocked(&["b", "c"], index).await;
    fixture.stop("a").await;
    sleep(SETTLE_TIME).await;
    let leader = fixture.find_leader().unwrap();
    let result = execute(&leader, &["INSERT INTO t(v) VALUES(1)"]).await;
    assert!(matches!(result, Err(Error::ApplyPaused(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn leader_keeps_its_database_while_its_only_successor_is_unconfirmed() {
    let mut fixture = Fixture::form(&["a", "b"], &[]).await;
    fixture.insert().await;
    let leader = fixture.node("a");
    fixture.cluster.assert_converged(leader.applied()).await;
    fixture.stop("b").await;
    modify_database(&fixture.configs["b"].dir, "UPDATE t SET v = 'edited'");
    // This keeps the node from applying the verification that would reveal the edit.
    fixture.delay_apply(&["b"], 2 * SECOND);
    let edited = fixture.start("b").await;
    wait_until("the leader", || leader.is_leader(Leadership::Current)).await;
    assert!(edited.status().health.checksums.is_unconfirmed);
    let result = leader.integrity().request_resync().await;
    assert!(
        matches!(result, Err(Error::Membership(MembershipError::Rejected(_)))),
        "{result:?}"
    );
    wait_until("a resync", || edited.status().health.resyncs == 1).await;
    fixture.assert_heals().await;
}
