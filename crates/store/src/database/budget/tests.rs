//! Tests the accounting and the enforcement of the disk budget.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use sqlite::storage::disk::ReadDiskBudget;
use sqlite::{GenerationStore, QueryCancelToken};

use super::{BUDGET_BYTES_MIN, DiskBudget};
use crate::config::Config;
use crate::database::spill::SpillFile;

fn make_budget(dir: &Path, disk_watermark: u64, disk_budget: u64) -> Arc<DiskBudget> {
    let config = Config {
        disk_watermark,
        disk_budget,
        ..Config::new(dir.to_owned(), String::new(), String::new())
    };
    Arc::new(DiskBudget::new(dir, &config))
}

#[test]
fn space_below_the_watermark_is_not_available() {
    let dir = tempfile::tempdir().unwrap();
    let budget = make_budget(dir.path(), u64::MAX, 1 << 40);
    assert_eq!(budget.status().limit_bytes, BUDGET_BYTES_MIN);
}

#[test]
fn only_the_largest_claim_is_revoked() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let grow_wal = |bytes| std::fs::write(generations.current().dir().join("db.sqlite-wal"), vec![0; bytes]).unwrap();
    let budget = make_budget(dir.path(), 0, 1000);
    let tokens = [QueryCancelToken::new(), QueryCancelToken::new()];
    let [old, new] = tokens.clone().map(|token| budget.claim(token));
    grow_wal(5000);
    old.pin_wal(generations.current(), "a test");
    grow_wal(5600);
    new.pin_wal(generations.current(), "a test");
    grow_wal(5900);
    new.set_log_bytes(100);
    budget.enforce();
    assert_eq!(budget.status().used_bytes, 1000, "the claims share the WAL");
    assert!(!budget.was_exceeded_recently());

    grow_wal(5901);
    budget.enforce();
    assert_eq!(tokens.map(|token| token.is_cancelled()), [true, false]);
    assert!(old.is_revoked() && budget.was_exceeded_recently());
    assert_eq!(budget.status().used_bytes, 401);
}

#[test]
fn spill_files_share_part_of_the_budget() {
    let dir = tempfile::tempdir().unwrap();
    let budget = make_budget(dir.path(), 0, 1000);
    let [mut first, mut second] = [(); 2].map(|()| SpillFile::create(budget.claim_irrevocably()).unwrap());
    first.append(&[1; 500]).unwrap();
    second.append(&[2; 250]).unwrap();
    assert_eq!(second.append(&[3]).unwrap_err().kind(), ErrorKind::StorageFull);
    drop(first);
    second.append(&[4]).unwrap();
    assert_eq!(second.read(249, 10).unwrap(), [2, 4]);
    assert_eq!(
        std::fs::read_dir(dir.path()).unwrap().count(),
        0,
        "the files are unlinked"
    );
}

#[test]
fn snapshot_is_spilled_when_the_wal_is_large_or_the_budget_is_running_out() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let claim = make_budget(dir.path(), 0, 1000).claim(QueryCancelToken::new());
    claim.pin_wal(generations.current(), "a test");
    assert!(!claim.should_spill(1), "the WAL has not grown");
    std::fs::write(generations.current().dir().join("db.sqlite-wal"), [0; 100]).unwrap();
    let decisions = [100, 101, 550, 551, 650, 651].map(|bytes| claim.should_spill(bytes));
    assert_eq!(decisions, [true, false, false, true, true, false]);
}

#[test]
fn scan_is_revoked_before_a_larger_transfer() {
    let dir = tempfile::tempdir().unwrap();
    let generations = GenerationStore::open(dir.path()).unwrap();
    let budget = make_budget(dir.path(), 0, 1000);
    let transfer = budget.claim(QueryCancelToken::new());
    let [scan, unpinned_scan] = [(); 2].map(|()| budget.claim_for_scan(QueryCancelToken::new()));
    assert!(transfer.try_add_spill(700));
    scan.pin_wal(generations.current(), "a test");
    std::fs::write(generations.current().dir().join("db.sqlite-wal"), [0; 400]).unwrap();
    budget.enforce();
    assert!(scan.is_revoked());
    assert!(!transfer.is_revoked() && !unpinned_scan.is_revoked());
}

#[test]
fn query_is_revoked_first_and_causes_no_problem() {
    let dir = tempfile::tempdir().unwrap();
    let budget = make_budget(dir.path(), 0, 1000);
    let query = budget.clone().claim_for_read();
    assert!(query.try_grow(300) && !query.try_grow(500));
    let transfer = budget.claim(QueryCancelToken::new());
    transfer.set_log_bytes(800);
    budget.enforce();
    assert!(query.is_revoked() && !transfer.is_revoked());
    assert_eq!(budget.status().used_bytes, 1100, "the files still exist");
    assert!(!budget.was_exceeded_recently());
}

#[test]
fn large_query_that_ends_during_a_write_still_justifies_a_retry() {
    let dir = tempfile::tempdir().unwrap();
    let budget = make_budget(dir.path(), 0, 4 * BUDGET_BYTES_MIN);
    let start_query = |bytes| {
        let query = budget.clone().claim_for_read();
        assert!(query.try_grow(bytes));
        query
    };

    let query = start_query(2 * BUDGET_BYTES_MIN);
    let mark = budget.mark_queries();
    assert!(budget.had_large_queries_since(mark));
    query.shrink(2 * BUDGET_BYTES_MIN);
    assert!(!budget.has_large_queries());
    assert!(budget.had_large_queries_since(mark), "the query has closed its files");

    let mark = budget.mark_queries();
    drop(start_query(BUDGET_BYTES_MIN));
    assert!(!budget.had_large_queries_since(mark), "a small query does not count");
    drop(start_query(2 * BUDGET_BYTES_MIN));
    assert!(budget.had_large_queries_since(mark), "the query has begun and ended");
}
