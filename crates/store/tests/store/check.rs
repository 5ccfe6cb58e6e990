//! Tests that the offline check of a data directory reports the problems that would prevent startup, and reports no
//! problems for a healthy node.
#![expect(clippy::expect_used, reason = "test helpers may panic")]

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use store::Error;
use store::error::DataDirError;
use store::recovery::check::{CheckFinding, CheckListener, CheckSeverity, CheckedComponent, check};

use crate::support::{Cluster, execute_ok};

#[derive(Default)]
struct FindingCollector(Mutex<Vec<CheckFinding>>);

impl CheckListener for FindingCollector {
    fn on_finding(&self, finding: CheckFinding) {
        self.0.lock().push(finding);
    }

    fn on_progress(&self, _what: &str) {}
}

/// Checks `dir` and returns all findings.
pub fn run_check(dir: &Path) -> Result<Vec<CheckFinding>, Error> {
    let collector = Arc::new(FindingCollector::default());
    let listener: Arc<dyn CheckListener> = Arc::<FindingCollector>::clone(&collector);
    check(dir, listener)?;
    let findings = std::mem::take(&mut *collector.0.lock());
    Ok(findings)
}

/// Returns the corruption found in `dir`, and asserts that each finding has a remedy.
pub fn find_corruption(dir: &Path) -> Vec<CheckFinding> {
    let mut findings = run_check(dir).expect("checkable");
    findings.retain(|finding| finding.severity == CheckSeverity::Corrupt);
    assert!(findings.iter().all(|finding| finding.remedy.is_some()), "{findings:?}");
    findings
}

/// Forms a cluster with some rows and stops a follower. Returns the remaining cluster and the follower's directory.
async fn form_cluster_and_stop_follower() -> (Cluster, PathBuf) {
    let mut cluster = Cluster::form(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    execute_ok(&leader, &["CREATE TABLE t(id INTEGER PRIMARY KEY)"]).await;
    let index = execute_ok(&leader, &["INSERT INTO t VALUES(1), (2), (3)"]).await.index;
    cluster.assert_converged(index).await;
    let dir = cluster.stop_a_follower(&leader).await.dir;
    (cluster, dir)
}

/// Returns the contents and modification time of every file, by path.
fn read_all_files(dir: &Path) -> BTreeMap<PathBuf, (Vec<u8>, SystemTime)> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).expect("readable") {
        let path = entry.expect("readable").path();
        if path.is_dir() {
            all.extend(read_all_files(&path));
        } else {
            let modified = fs::metadata(&path).and_then(|it| it.modified()).expect("readable");
            all.insert(path.clone(), (fs::read(&path).expect("readable"), modified));
        }
    }
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn check_passes_after_clean_shutdown_and_modifies_nothing() {
    let (_cluster, dir) = form_cluster_and_stop_follower().await;
    let before = read_all_files(&dir);
    let found = run_check(&dir).expect("checkable");
    assert!(read_all_files(&dir) == before, "a check changed a file");
    let bad: Vec<_> = found.iter().filter(|it| it.severity != CheckSeverity::Intact).collect();
    assert!(bad.is_empty(), "{bad:?}");
    for part in [
        CheckedComponent::Identity,
        CheckedComponent::Log,
        CheckedComponent::Pointer,
        CheckedComponent::Wal,
        CheckedComponent::Database,
        CheckedComponent::Consistency,
    ] {
        assert!(
            found.iter().any(|it| it.component == part),
            "{part:?} was not checked: {found:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn running_node_cannot_be_checked() {
    let cluster = Cluster::form(&["a"]).await;
    let rejected = run_check(cluster.dirs[0].path());
    assert!(
        matches!(rejected, Err(Error::DataDir(DataDirError::Locked(_)))),
        "{rejected:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn check_rejects_non_data_directory() {
    let empty = tempfile::tempdir().expect("a temporary directory");
    for dir in [empty.path().to_owned(), empty.path().join("nowhere")] {
        let rejected = run_check(&dir);
        assert!(
            matches!(rejected, Err(Error::DataDir(DataDirError::Invalid { .. }))),
            "{rejected:?}"
        );
    }
    assert_eq!(fs::read_dir(empty.path()).expect("readable").count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_quarantine_file_is_reported_as_corrupt() {
    let (_cluster, dir) = form_cluster_and_stop_follower().await;
    fs::write(dir.join("quarantine"), b"nonsense").expect("writable");
    let found = find_corruption(&dir);
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(found[0].component, CheckedComponent::Quarantine);
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_the_corrupt_file_and_offset() {
    let (_cluster, dir) = form_cluster_and_stop_follower().await;
    let database = dir.join("db/1/db.sqlite");
    let cases = [
        ("identity", 12, CheckedComponent::Identity, Some(0), "checksum"),
        ("db/current", 20, CheckedComponent::Pointer, None, "checksum"),
        ("log/0000000000000001.seg", 100_000, CheckedComponent::Log, None, ""),
        (
            "log/0000000000000001.seg",
            20,
            CheckedComponent::Log,
            Some(0),
            "segment head",
        ),
        ("log/0000000000000001.seg", 4200, CheckedComponent::Log, Some(4096), ""),
    ];
    for (name, at, part, offset, text) in cases {
        let path = dir.join(name);
        let bytes = fs::read(&path).expect("readable");
        let mut flipped = bytes.clone();
        flipped[at] ^= 4;
        fs::write(&path, &flipped).expect("writable");
        let found = find_corruption(&dir);
        fs::write(&path, &bytes).expect("writable");
        if bytes[at] == 0 && part == CheckedComponent::Log && offset.is_none() {
            // The flipped byte is in the unused space after the log's last record, so the check must find nothing.
            assert_eq!(found, [], "{name} at {at}");
            continue;
        }
        let hit = found.iter().find(|it| it.component == part && it.text.contains(text));
        let hit = hit.unwrap_or_else(|| panic!("{name} at {at}: {found:?}"));
        assert_eq!(hit.file.as_deref(), path.to_str(), "{hit:?}");
        assert_eq!(hit.offset, offset, "{hit:?}");
    }
    assert_eq!(find_corruption(&dir), [], "intact again");

    fs::rename(&database, dir.join("aside")).expect("renamable");
    let found = run_check(&dir).expect("checkable");
    // A missing database is not corruption, because the log still contains every entry and can rebuild it.
    assert!(found.iter().any(|it| it.text == "the database is empty"), "{found:?}");
    assert!(
        found.iter().all(|it| it.severity != CheckSeverity::Corrupt),
        "{found:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn log_of_another_node_is_reported() {
    let (mut cluster, dir) = form_cluster_and_stop_follower().await;
    let leader = cluster.leader().await;
    let other = cluster.stop_a_follower(&leader).await.dir;
    fs::rename(dir.join("log"), dir.join("own")).expect("renamable");
    fs::rename(other.join("log"), dir.join("log")).expect("renamable");
    let found = find_corruption(&dir);
    assert!(found.iter().any(|it| it.text.contains("written by node")), "{found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_log_is_reported() {
    let (_cluster, dir) = form_cluster_and_stop_follower().await;
    fs::remove_dir_all(dir.join("log")).expect("removable");
    let found = find_corruption(&dir);
    assert!(
        found
            .iter()
            .any(|it| it.component == CheckedComponent::Consistency && it.text.contains("a log at term 0")),
        "{found:?}"
    );
}
