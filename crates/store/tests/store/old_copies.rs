//! Tests that starting nodes from old copies of their data directories never destroys the last copy of a write.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use protocol::request::ReadLevel;
use store::config::Config;
use store::environment::Runner;
use store::error::DataDirError;
use store::member::{Leadership, MemberKind};
use store::recovery::new_membership::preview_recovery;
use store::{Error, Node, StopCause};
use tokio::time::{Instant, sleep, timeout};

use crate::availability::partition;
use crate::crashes::copy_dir;
use crate::recovery::make_recovery_voters;
use crate::support::{
    Cluster, Fault, TIMEOUT, config, execute_ok, installed_snapshots, list_problems, open_with_runner, query, read_ids,
    reopen_with_runner, transfer_leadership_ok, wait_for,
};

const SECOND: Duration = Duration::from_secs(1);

/// The time within which every node stores the floors of a write.
const EVIDENCE_DELAY: Duration = Duration::from_secs(3);

/// The rows that the old copies do not have.
const LOST_IDS: [u64; 5] = [1, 2, 3, 4, 5];

/// A cluster with the table `t`, whose nodes are addressed by name. Node `a` is the first leader.
struct Fixture {
    cluster: Cluster,
    configs: BTreeMap<String, Config>,
}

impl Fixture {
    async fn form(voters: &[&str]) -> Self {
        let cluster = Cluster::form_inline(voters).await;
        let to_config = |(name, dir): (&&str, &tempfile::TempDir)| ((*name).to_owned(), config(dir.path(), name, true));
        let configs = voters.iter().zip(&cluster.dirs).map(to_config).collect();
        let created = execute_ok(&cluster.nodes[0], &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
        cluster.assert_converged(created.index).await;
        Self { cluster, configs }
    }

    async fn add_member(&mut self, name: &str, kind: MemberKind) {
        let voter = kind == MemberKind::Voter;
        let dir = tempfile::tempdir().expect("a temporary directory");
        self.configs.insert(name.to_owned(), config(dir.path(), name, voter));
        self.cluster.dirs.push(dir);
        let member = self.start(name).await;
        let leader = self.cluster.leader().await;
        let added = leader.membership().add_member(member.peer().clone(), kind).await;
        added.expect("added");
        member.wait_ready(TIMEOUT).await.expect("ready");
    }

    fn node(&self, name: &str) -> Node {
        let found = self.cluster.nodes.iter().find(|node| node.peer().name == name);
        found.expect("a running node").clone()
    }

    async fn start(&mut self, name: &str) -> Node {
        let node = reopen_with_runner(Runner::Inline, self.configs[name].clone(), &self.cluster.network).await;
        self.cluster.nodes.push(node.clone());
        node
    }

    async fn stop(&mut self, names: &[&str]) {
        for name in names {
            let node = self.node(name);
            self.cluster.nodes.retain(|other| other.peer() != node.peer());
            self.cluster.network.unregister(&node.peer().address);
            node.shutdown().await;
        }
    }

    /// Copies the node's directory, as a volume snapshot would. The node starts from that copy from now on.
    fn take_copy(&mut self, name: &str) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let config = self.configs.get_mut(name).expect("a known node");
        copy_dir(&config.dir, dir.path());
        config.dir = dir.path().to_owned();
        self.cluster.dirs.push(dir);
    }

    /// Inserts the rows, and waits until all running nodes have applied them.
    async fn insert(&self, ids: impl IntoIterator<Item = u64>) {
        let leader = self.cluster.leader().await;
        for id in ids {
            let reply = execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
            self.cluster.assert_converged(reply.index).await;
        }
    }

    async fn purge_logs(&self) {
        for node in &self.cluster.nodes {
            node.snapshots().take(Some(1)).await.expect("a snapshot");
            let is_purged = || node.status().purged + 2 >= node.applied();
            wait_for("the purge", || is_purged().then_some(())).await;
        }
    }

    async fn assert_no_leader_for(&self, duration: Duration) {
        let until = Instant::now() + duration;
        while Instant::now() < until {
            let mut nodes = self.cluster.nodes.iter();
            assert!(!nodes.any(|node| node.is_leader(Leadership::Elected)));
            sleep(SECOND / 10).await;
        }
    }

    /// Asserts that the node stops itself with the rows [`LOST_IDS`], and does not start again.
    async fn assert_keeps_last_copy(&mut self, name: &str) {
        let cause = timeout(TIMEOUT, self.node(name).wait_stopped()).await;
        assert!(matches!(cause, Ok(StopCause::LastCopy(_))), "{cause:?}");
        assert_eq!(read_ids(&self.node(name)).await, LOST_IDS);
        self.stop(&[name]).await;
        self.assert_start_fails(self.configs[name].clone()).await;
    }

    /// Does what `quorlited recover --single-node` does, and asserts that the node then leads with the rows [`LOST_IDS`].
    async fn assert_recovers_alone(&mut self, name: &str) {
        let config = self.configs.get_mut(name).expect("a known node");
        let preview = preview_recovery(&config.dir, None).expect("a stopped node");
        config.recovery = make_recovery_voters(&[&preview.node.name]);
        let node = self.start(name).await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        assert_eq!(read_ids(&node).await, LOST_IDS);
        execute_ok(&node, &["DELETE FROM t"]).await;
    }

    async fn assert_start_fails(&self, config: Config) {
        let opened = open_with_runner(Runner::Inline, config, &self.cluster.network).await;
        let error = opened.err();
        assert!(
            matches!(error, Some(Error::DataDir(DataDirError::LastCopy(_)))),
            "{error:?}"
        );
    }
}

/// Returns a cluster in which `a` and `b` have the rows [`LOST_IDS`]. The copy of `b` and the stopped `c` have no evidence of
/// those rows.
async fn write_without_witness() -> Fixture {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.stop(&["c"]).await;
    fixture.take_copy("b");
    fixture.insert(LOST_IDS).await;
    fixture
}

/// Replaces `a` and `b` with the old copy of `b` and with `c`, which write the rows `ids`.
async fn continue_without_a(fixture: &mut Fixture, ids: impl IntoIterator<Item = u64>) {
    fixture.stop(&["a", "b"]).await;
    fixture.start("b").await;
    fixture.start("c").await;
    fixture.insert(ids).await;
}

#[tokio::test(start_paused = true)]
async fn stop_that_protects_the_last_copy_survives_restarts_until_a_recovery() {
    let mut fixture = write_without_witness().await;
    continue_without_a(&mut fixture, [100]).await;
    fixture.start("a").await;
    fixture.assert_keeps_last_copy("a").await;
    let config = fixture.configs["a"].clone();
    let recover_with = |names: &[&str]| Config {
        recovery: make_recovery_voters(names),
        ..config.clone()
    };
    // A recovery that changes nothing would leave the node in the same cluster.
    fixture.assert_start_fails(recover_with(&["a", "b", "c"])).await;
    // Another voter would win the election, and replace the writes.
    fixture.assert_start_fails(recover_with(&["a", "b"])).await;

    fixture.stop(&["b", "c"]).await;
    for config in [recover_with(&["a"]), config.clone()] {
        fixture.configs.insert("a".to_owned(), config);
        let node = fixture.start("a").await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        assert_eq!(read_ids(&node).await, LOST_IDS);
        fixture.stop(&["a"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn node_also_stops_if_it_has_purged_the_lost_entries() {
    let mut fixture = write_without_witness().await;
    fixture.purge_logs().await;
    continue_without_a(&mut fixture, [100]).await;
    fixture.start("a").await;
    fixture.assert_keeps_last_copy("a").await;
}

#[tokio::test(start_paused = true)]
async fn snapshot_does_not_replace_the_last_copy() {
    let mut fixture = write_without_witness().await;
    continue_without_a(&mut fixture, 100..120).await;
    // After another election, the current term no longer begins among the lost entries.
    let leader = fixture.cluster.leader().await;
    transfer_leadership_ok(&leader, &fixture.cluster.follower().await).await;
    fixture.insert(120..125).await;
    fixture.purge_logs().await;
    fixture.start("a").await;
    fixture.assert_keeps_last_copy("a").await;
}

#[tokio::test(start_paused = true)]
async fn hashes_of_another_history_are_not_compared_with_the_last_copy() {
    let mut fixture = write_without_witness().await;
    let holder = fixture.node("a");
    let verified_at = holder.integrity().verify(TIMEOUT).await.expect("a leader").index;
    wait_for("a verification", || holder.status().health.content).await;
    partition(&fixture.cluster, &[&holder]);
    fixture.cluster.nodes.retain(|node| node.peer() != holder.peer());
    fixture.stop(&["b"]).await;
    fixture.cluster.network.set_fault("a:4002", Some(Fault::Hangs));
    fixture.start("b").await;
    fixture.start("c").await;
    // The other history has a verification at the same index.
    let leader = fixture.cluster.leader().await;
    while leader.applied() + 1 < verified_at {
        fixture.insert([100 + leader.applied()]).await;
    }
    let verification = leader.integrity().verify(TIMEOUT).await.expect("a leader");
    assert_eq!(verification.index, verified_at);
    // The holder can now fetch the hashes of the majority, but their leader cannot reach it.
    partition(&fixture.cluster, &[]);
    sleep(20 * SECOND).await;
    assert_eq!(read_ids(&holder).await, LOST_IDS);
    assert!(!list_problems(&holder).iter().any(|name| name.ends_with("diverged")));

    fixture.cluster.network.set_fault("a:4002", None);
    fixture.cluster.nodes.push(holder);
    fixture.assert_keeps_last_copy("a").await;
}

#[tokio::test(start_paused = true)]
async fn quarantine_neither_replaces_the_last_copy_nor_prevents_its_recovery() {
    let mut fixture = write_without_witness().await;
    continue_without_a(&mut fixture, 100..120).await;
    // After another election, a heartbeat no longer reveals the conflict. Without appends, only the resync can.
    let leader = fixture.cluster.leader().await;
    transfer_leadership_ok(&leader, &fixture.cluster.follower().await).await;
    fixture.insert([120]).await;
    fixture.cluster.network.set_fault("a:4002", Some(Fault::RejectsAppends));
    let holder = fixture.start("a").await;
    assert!(timeout(5 * SECOND, holder.wait_stopped()).await.is_err());
    let requested = holder.integrity().request_resync().await;
    assert!(requested.is_err(), "the leader has another history");
    drop(holder);
    fixture.stop(&["a"]).await;
    // A node with an unreadable quarantine file starts in quarantine.
    std::fs::write(fixture.configs["a"].dir.join("quarantine"), "corrupt").expect("a file");
    let holder = fixture.start("a").await;
    let cause = timeout(TIMEOUT, holder.wait_stopped()).await;
    assert!(matches!(cause, Ok(StopCause::LastCopy(_))), "{cause:?}");
    drop(holder);
    fixture.stop(&["a", "b", "c"]).await;

    let config = fixture.configs["a"].clone();
    fixture.assert_start_fails(config.clone()).await;
    let recovering = Config {
        recovery: make_recovery_voters(&["a"]),
        ..config.clone()
    };
    for config in [recovering, config] {
        fixture.configs.insert("a".to_owned(), config);
        let node = fixture.start("a").await;
        node.wait_ready(TIMEOUT).await.expect("ready");
        assert_eq!(read_ids(&node).await, LOST_IDS);
        fixture.stop(&["a"]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn node_catches_up_after_more_elections_than_a_history_lists() {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.insert([1]).await;
    fixture.stop(&["c"]).await;
    for _ in 0..70 {
        let leader = fixture.cluster.leader().await;
        transfer_leadership_ok(&leader, &fixture.cluster.follower().await).await;
    }
    fixture.insert([2]).await;
    fixture.purge_logs().await;
    let behind = fixture.start("c").await;
    fixture.insert([3]).await;
    assert_eq!(installed_snapshots(&behind), 1);
}

#[tokio::test(start_paused = true)]
async fn old_copy_does_not_complete_a_quorum_with_a_voter_that_saw_it_get_further() {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.take_copy("b");
    fixture.insert([1, 2]).await;
    sleep(EVIDENCE_DELAY).await;
    // The copy shows that the floors are stored without a graceful shutdown.
    fixture.take_copy("c");
    fixture.stop(&["c"]).await;
    fixture.insert([3, 4, 5]).await;
    fixture.stop(&["a", "b"]).await;
    let copied = fixture.start("b").await;
    let witness = fixture.start("c").await;
    fixture.assert_no_leader_for(30 * SECOND).await;
    assert!(list_problems(&copied).contains(&"b: data_directory_outdated".to_owned()));
    let problems = witness.monitor().list_problems();
    let mut descriptions = problems.iter().map(|problem| &problem.description);
    assert!(
        descriptions.any(|text| text.ends_with("old copies of their data directories: b at b:4002")),
        "{problems:?}"
    );

    fixture.start("a").await;
    fixture.insert([6]).await;
    assert_eq!(read_ids(&copied).await, [1, 2, 3, 4, 5, 6]);
    sleep(30 * SECOND).await;
    assert_eq!(copied.monitor().list_problems(), []);
    // The node that has caught up counts again.
    fixture.stop(&["a"]).await;
    fixture.insert([7]).await;
}

#[tokio::test(start_paused = true)]
async fn floors_of_a_read_replica_keep_old_copies_from_forming_a_quorum() {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.add_member("r", MemberKind::ReadReplica).await;
    fixture.take_copy("b");
    fixture.take_copy("c");
    fixture.insert(LOST_IDS).await;
    sleep(EVIDENCE_DELAY).await;
    fixture.stop(&["a", "b", "c"]).await;
    fixture.start("b").await;
    fixture.start("c").await;
    fixture.assert_no_leader_for(30 * SECOND).await;
    fixture.start("a").await;
    fixture.insert([6]).await;
    assert_eq!(read_ids(&fixture.node("b")).await, [1, 2, 3, 4, 5, 6]);
}

#[tokio::test(start_paused = true)]
async fn replica_catches_up_after_starting_from_an_old_copy() {
    for is_log_purged in [false, true] {
        let mut fixture = Fixture::form(&["a"]).await;
        fixture.add_member("r", MemberKind::ReadReplica).await;
        fixture.take_copy("r");
        fixture.insert(LOST_IDS).await;
        sleep(SECOND).await;
        fixture.stop(&["r"]).await;
        if is_log_purged {
            fixture.purge_logs().await;
        }
        let replica = fixture.start("r").await;
        fixture.cluster.assert_converged(fixture.node("a").applied()).await;
        fixture.insert([6]).await;
        assert_eq!(installed_snapshots(&replica), u64::from(is_log_purged));
    }
}

#[tokio::test(start_paused = true)]
async fn replica_stops_if_its_restored_voter_reuses_a_term() {
    // After one restart, the copy leads the replica's term again. After more, it begins in an earlier term.
    for restarts in [1, 3] {
        let mut fixture = abandon_rows_on_replica(restarts).await;
        fixture.start("a").await;
        fixture.assert_keeps_last_copy("r").await;
    }
}

#[tokio::test(start_paused = true)]
async fn replica_serves_no_abandoned_rows_before_its_restored_voter_has_contacted_it() {
    // The copy leads the replica's term, an earlier term, or a later term that continues the reused one.
    for (restarts, copy_restarts) in [(1, 0), (3, 0), (1, 1)] {
        let mut fixture = abandon_rows_on_replica(restarts).await;
        fixture.cluster.network.set_fault("r:4002", Some(Fault::Hangs));
        fixture.start("a").await;
        for _ in 0..copy_restarts {
            let leader = fixture.cluster.leader().await;
            for id in 100..110 {
                execute_ok(&leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
            }
            fixture.stop(&["a"]).await;
            fixture.start("a").await;
        }
        fixture.cluster.leader().await;
        let read = query(&fixture.node("r"), "SELECT id FROM t", ReadLevel::Linearizable).await;
        assert!(read.is_err(), "{restarts} and {copy_restarts} restarts: {read:?}");
        if restarts > copy_restarts + 1 {
            // The history of an earlier term's leader proves nothing, so the replica only ignores its read index.
            fixture.cluster.network.set_fault("r:4002", None);
        }
        fixture.assert_keeps_last_copy("r").await;
    }
}

/// Returns a cluster in which only the read replica `r` has the rows [`LOST_IDS`]. The only voter `a` is stopped, and will
/// start from a copy that was taken `restarts` terms before those rows were written.
async fn abandon_rows_on_replica(restarts: usize) -> Fixture {
    let mut fixture = Fixture::form(&["a"]).await;
    fixture.add_member("r", MemberKind::ReadReplica).await;
    let original = fixture.configs["a"].clone();
    fixture.take_copy("a");
    let copy = fixture.configs.insert("a".to_owned(), original).expect("the copy");
    for _ in 0..restarts {
        fixture.stop(&["a"]).await;
        fixture.start("a").await;
    }
    fixture.insert(LOST_IDS).await;
    fixture.stop(&["a"]).await;
    fixture.configs.insert("a".to_owned(), copy);
    fixture
}

/// Copies `a`, `b` and `c` under load with `interval` between them, starts the copies half a second apart in each
/// possible order, and asserts that they continue from the copy of `c`. Returns the number of elections that needed the
/// votes of old copies.
async fn start_copies_in_every_order(interval: Duration) -> usize {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    let mut rows = 0;
    for name in ["a", "b", "c"] {
        for _ in 0..5 {
            sleep(interval / 5).await;
            rows += 1;
            fixture.insert([rows]).await;
        }
        fixture.take_copy(name);
    }
    fixture.insert([rows + 1]).await;
    fixture.stop(&["a", "b", "c"]).await;
    let copies = fixture.configs.clone();
    let mut events = Vec::new();
    for order in ["abc", "acb", "bac", "bca", "cab", "cba"] {
        fixture.configs.clone_from(&copies);
        for name in order.chars().map(String::from) {
            fixture.take_copy(&name);
            fixture.start(&name).await;
            sleep(SECOND / 2).await;
        }
        fixture.insert([100]).await;
        let expected = Vec::from_iter((1..=rows).chain([100]));
        assert_eq!(read_ids(&fixture.node("a")).await, expected, "{order}");
        events.extend(fixture.node("c").events().list());
        fixture.stop(&["a", "b", "c"]).await;
    }
    events.retain(|event| event.summary.contains("most up-to-date log"));
    events.len()
}

#[tokio::test(start_paused = true)]
async fn copies_that_were_taken_seconds_apart_start_from_the_newest_in_every_order() {
    assert_eq!(start_copies_in_every_order(5 * SECOND).await, 6);
}

#[tokio::test(start_paused = true)]
async fn copies_without_distinguishing_floors_start_from_the_newest_in_every_order() {
    start_copies_in_every_order(SECOND / 10).await;
}

#[tokio::test(start_paused = true)]
async fn starting_voter_waits_for_every_voter_before_it_supports_a_running_one() {
    let mut fixture = write_without_witness().await;
    fixture.stop(&["a", "b"]).await;
    fixture.start("c").await;
    // Let the startup wait of `c` expire.
    sleep(15 * SECOND).await;
    fixture.start("b").await;
    sleep(2 * SECOND).await;
    fixture.start("a").await;
    fixture.insert([6]).await;
    assert_eq!(read_ids(&fixture.node("c")).await, [1, 2, 3, 4, 5, 6]);
}

#[tokio::test(start_paused = true)]
async fn copy_from_before_the_other_voters_joined_yields_to_a_candidate_with_more_entries() {
    let mut fixture = Fixture::form(&["a"]).await;
    fixture.take_copy("a");
    fixture.add_member("b", MemberKind::Voter).await;
    fixture.add_member("c", MemberKind::Voter).await;
    fixture.insert(LOST_IDS).await;
    fixture.stop(&["a", "c"]).await;
    fixture.configs.get_mut("a").expect("a node").waits_to_lead_alone = true;
    let copy = fixture.start("a").await;
    sleep(2 * SECOND).await;
    copy.membership().allow_leading_alone().await;
    fixture.assert_no_leader_for(SECOND / 2).await;
    fixture.start("c").await;
    fixture.insert([6]).await;
    assert_eq!(read_ids(&copy).await, [1, 2, 3, 4, 5, 6]);
}

#[tokio::test(start_paused = true)]
async fn only_a_starting_node_waits_for_a_missing_voter() {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.stop(&["a", "b", "c"]).await;
    for name in ["a", "b", "c"] {
        fixture.start(name).await;
    }
    let leader = timeout(2 * SECOND, fixture.cluster.leader()).await.expect("no wait");
    fixture.insert([1]).await;
    let failed = leader.peer().name.clone();
    fixture.stop(&[&failed]).await;
    timeout(2 * SECOND, fixture.cluster.leader()).await.expect("no wait");

    for name in ["a", "b", "c"].into_iter().filter(|name| *name != failed) {
        fixture.stop(&[name]).await;
        fixture.start(name).await;
    }
    fixture.assert_no_leader_for(2 * SECOND).await;
    let elected = timeout(3 * SECOND, fixture.cluster.leader()).await;
    elected.expect("a bounded wait");
}

#[tokio::test(start_paused = true)]
async fn idle_cluster_does_not_rewrite_its_floors() {
    let fixture = Fixture::form(&["a", "b", "c"]).await;
    let identify_files = || {
        let files = fixture.configs.values().map(|config| config.dir.join("evidence"));
        let files = files.map(|path| path.metadata().expect("an evidence file"));
        Vec::from_iter(files.map(|file| (file.ino(), file.mtime(), file.mtime_nsec())))
    };
    sleep(10 * SECOND).await;
    let before = identify_files();
    sleep(30 * SECOND).await;
    assert_eq!(identify_files(), before);
}

#[tokio::test(start_paused = true)]
async fn clone_of_the_only_voter_stops_before_it_leads() {
    let mut fixture = Fixture::form(&["a"]).await;
    fixture.add_member("r", MemberKind::ReadReplica).await;
    fixture.take_copy("a");
    fixture.insert(LOST_IDS).await;
    let network = &fixture.cluster.network;
    // The response takes longer than the election timeout.
    network.set_fault("a:4002", Some(Fault::Slow(SECOND * 3 / 2)));
    let clone = reopen_with_runner(Runner::Inline, fixture.configs["a"].clone(), network).await;
    // The address still leads to the original.
    network.register(&fixture.node("a"));
    let cause = timeout(TIMEOUT, clone.wait_stopped()).await.expect("a stop");
    assert!(cause.to_string().contains("with this node's identity"), "{cause}");
    assert!(timeout(5 * SECOND, fixture.node("r").wait_stopped()).await.is_err());
    fixture.insert([6]).await;
}

#[tokio::test(start_paused = true)]
async fn only_voter_waits_at_most_two_seconds_for_its_identity_check() {
    let mut fixture = Fixture::form(&["a"]).await;
    fixture.add_member("r", MemberKind::ReadReplica).await;
    for (fault, seconds) in [(None, 0), (Some(Fault::Hangs), 2)] {
        fixture.stop(&["a"]).await;
        fixture.cluster.network.set_fault("a:4002", fault);
        let started_at = Instant::now();
        fixture.start("a").await;
        fixture.cluster.leader().await;
        assert_eq!(started_at.elapsed().as_secs(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn old_copy_recognizes_a_committed_position_that_it_lacks() {
    // The position is from an earlier term than the copy's, from a reused term, or from a later term.
    for restarts in [0, 1, 3] {
        let mut fixture = abandon_rows_on_replica(restarts).await;
        let lost = fixture.node("r").membership().committed_position().expect("a position");
        fixture.stop(&["r"]).await;
        let copy = fixture.start("a").await;
        let shared = copy.membership().committed_position().expect("a position");
        for ids in [100..101, 101..120] {
            fixture.insert(ids).await;
            fixture.purge_logs().await;
            assert!(copy.membership().leads_without(&lost), "{restarts} restarts");
            assert!(!copy.membership().leads_without(&shared), "{restarts} restarts");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn recovery_ends_the_stop_of_a_node_that_is_the_only_member_in_its_log() {
    let mut fixture = Fixture::form(&["a"]).await;
    fixture.take_copy("a");
    fixture.add_member("b", MemberKind::Voter).await;
    fixture.add_member("c", MemberKind::Voter).await;
    sleep(EVIDENCE_DELAY).await;
    fixture.stop(&["a", "b", "c"]).await;
    fixture.start("a").await;
    fixture.insert(LOST_IDS).await;
    fixture.start("b").await;
    fixture.start("c").await;
    fixture.assert_keeps_last_copy("a").await;
    fixture.assert_recovers_alone("a").await;
}

#[tokio::test(start_paused = true)]
async fn recovery_ends_the_stop_of_a_removed_node() {
    let mut fixture = Fixture::form(&["a", "b", "c"]).await;
    fixture.take_copy("b");
    fixture.take_copy("c");
    fixture.insert(LOST_IDS).await;
    let successor = fixture.cluster.remove_leader(&fixture.node("a")).await;
    sleep(EVIDENCE_DELAY).await;
    assert_eq!(successor.membership().members().len(), 2);
    fixture.stop(&["c"]).await;
    continue_without_a(&mut fixture, [100]).await;
    fixture.start("a").await;
    fixture.assert_keeps_last_copy("a").await;
    fixture.assert_recovers_alone("a").await;
}
