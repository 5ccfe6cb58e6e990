//! Tests the recovery of row changes after a power loss that keeps the WAL, but not the end of the change log.
#![expect(clippy::unwrap_used, reason = "test helpers may panic")]

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use store::Node;
use store::config::Config;
use store::environment::Runner;

use crate::changes::{read_retained_changes, set_change_capture};
use crate::crashes::{copy_dir, restore_old_copy};
use crate::support::{Cluster, TIMEOUT, execute_ok, list_problems, read_ids, reopen_with_runner, wait_for};

/// Forms a cluster that captures changes. Returns the index of the entry that has created its table.
async fn form_cluster(names: &[&str]) -> (Cluster, u64) {
    let cluster = Cluster::form_inline(names).await;
    let leader = cluster.leader().await;
    leader.change_capture().enable(TIMEOUT).await.unwrap();
    let created = execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    cluster.assert_converged(created.index).await;
    (cluster, created.index)
}

/// Inserts each row in its own entry, and returns the indexes of those entries.
async fn insert_rows(leader: &Node, ids: RangeInclusive<u64>) -> Vec<u64> {
    let mut indexes = Vec::new();
    for id in ids {
        let reply = execute_ok(leader, &[&format!("INSERT INTO t VALUES({id})")]).await;
        indexes.push(reply.index);
    }
    indexes
}

async fn purge_log(node: &Node) {
    let applied = node.applied();
    node.snapshots().take(Some(0)).await.unwrap();
    wait_for("a purged log", || (node.status().purged >= applied).then_some(())).await;
}

fn data_dir(node: &Node) -> PathBuf {
    node.change_capture().log().dir().parent().unwrap().to_owned()
}

/// Saves a copy of the subdirectory `name` for [`restore_old_copy`].
fn save_copy(node: &Node, name: &str) {
    let dir = data_dir(node);
    copy_dir(&dir.join(name), &dir.join(format!("old-{name}")));
}

/// Stops `node`, and returns each of `saved_dirs` to its saved state. The database is left as the running node had
/// written it.
async fn cut_power(cluster: &mut Cluster, node: &Node, saved_dirs: &[&str]) -> Config {
    save_copy(node, "db");
    let config = cluster.stop(node).await;
    for name in ["db"].iter().chain(saved_dirs) {
        restore_old_copy(&config.dir, name);
    }
    config
}

async fn restart(cluster: &mut Cluster, config: Config) -> Node {
    let node = reopen_with_runner(Runner::Inline, config, &cluster.network).await;
    cluster.nodes.push(node.clone());
    node.wait_ready(TIMEOUT).await.unwrap();
    tokio::time::sleep(Duration::from_secs(2)).await;
    node
}

#[tokio::test(start_paused = true)]
async fn single_node_captures_the_lost_changes_again() {
    let (mut cluster, created) = form_cluster(&["a"]).await;
    let node = cluster.leader().await;
    let mut indexes = insert_rows(&node, 1..=5).await;
    purge_log(&node).await;
    indexes.extend(insert_rows(&node, 6..=8).await);
    save_copy(&node, "cdc");
    indexes.extend(insert_rows(&node, 9..=20).await);
    let config = cut_power(&mut cluster, &node, &["cdc"]).await;

    let node = restart(&mut cluster, config).await;
    assert_eq!(read_ids(&node).await, Vec::from_iter(1..=20));
    assert_eq!(read_retained_changes(&node, created), (indexes, Vec::new()));
    assert_eq!(list_problems(&node), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn follower_captures_the_changes_again_even_if_its_log_has_lost_their_entries() {
    let (mut cluster, created) = form_cluster(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    save_copy(&follower, "cdc");
    save_copy(&follower, "log");
    let indexes = insert_rows(&leader, 1..=10).await;
    cluster.assert_converged(leader.applied()).await;
    let config = cut_power(&mut cluster, &follower, &["cdc", "log"]).await;
    // A real power loss cannot remove acknowledged entries, so this leader would stop the follower.
    let leader_config = cluster.stop(&leader).await;
    restart(&mut cluster, leader_config).await;

    let follower = restart(&mut cluster, config).await;
    cluster.assert_converged(cluster.leader().await.applied()).await;
    assert_eq!(read_retained_changes(&follower, created), (indexes, Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn only_voter_keeps_the_entries_that_its_log_has_lost() {
    let (mut cluster, created) = form_cluster(&["a"]).await;
    let node = cluster.leader().await;
    save_copy(&node, "cdc");
    save_copy(&node, "log");
    insert_rows(&node, 1..=10).await;
    let config = cut_power(&mut cluster, &node, &["cdc", "log"]).await;

    let node = restart(&mut cluster, config).await;
    assert_eq!(read_ids(&node).await, Vec::from_iter(1..=10));
    assert_eq!(read_retained_changes(&node, created).1, [(created + 1, created + 10)]);
    assert_eq!(list_problems(&node), ["a: changes_lost"]);
}

/// After a full disk, the change log ends before entries that have been purged from the Raft log.
#[tokio::test(start_paused = true)]
async fn changes_of_purged_entries_become_a_gap() {
    let (mut cluster, created) = form_cluster(&["a"]).await;
    let node = cluster.leader().await;
    save_copy(&node, "cdc");
    let lost = insert_rows(&node, 1..=10).await;
    purge_log(&node).await;
    let recovered = insert_rows(&node, 11..=15).await;
    let config = cut_power(&mut cluster, &node, &["cdc"]).await;

    let node = restart(&mut cluster, config).await;
    assert_eq!(read_ids(&node).await, Vec::from_iter(1..=15));
    assert_eq!(
        read_retained_changes(&node, created),
        (recovered, vec![(lost[0], lost[9])])
    );
    assert_eq!(list_problems(&node), ["a: changes_lost"]);
}

#[tokio::test(start_paused = true)]
async fn database_is_kept_if_capture_was_off_while_the_log_was_purged() {
    for is_enabled_again in [false, true] {
        let (mut cluster, _) = form_cluster(&["a"]).await;
        let node = cluster.leader().await;
        set_change_capture(&node, false).await;
        save_copy(&node, "cdc");
        insert_rows(&node, 1..=10).await;
        purge_log(&node).await;
        insert_rows(&node, 11..=15).await;
        set_change_capture(&node, is_enabled_again).await;
        let config = cut_power(&mut cluster, &node, &["cdc"]).await;

        let node = restart(&mut cluster, config).await;
        assert_eq!(read_ids(&node).await, Vec::from_iter(1..=15));
    }
}

/// Deletes the change log of a stopped node.
pub fn remove_change_log(dir: &Path) {
    fs::remove_dir_all(dir.join("cdc")).unwrap();
}

#[tokio::test(start_paused = true)]
async fn missing_change_log_is_not_the_start_of_capture() {
    let (mut cluster, created) = form_cluster(&["a"]).await;
    let node = cluster.leader().await;
    assert!(node.change_capture().log().first_position() < Some(created));
    assert!(node.change_capture().log().first_position().is_some());
    let config = cluster.stop(&node).await;
    remove_change_log(&config.dir);

    let node = restart(&mut cluster, config).await;
    assert_eq!(list_problems(&node), ["a: changes_lost"]);
    let config = cluster.stop(&node).await;
    let node = restart(&mut cluster, config).await;
    assert_eq!(node.change_capture().log().first_position(), None);
    assert_eq!(read_retained_changes(&node, 0).1, [(1, created)]);
}
