//! Tests backups and restores in buckets that enforce the providers' rules. `fake-bucket` cites the source of each rule.

use fake_bucket::{Object, TestBucket};

use super::{CONTINUOUS, EXPORT, Fixture, HOURLY, caller, write_config};
use crate::reports::Progress;

const TIMESTAMPED: &str = r#""interval": "1h", "timestamp": true,"#;
const OPTIONAL: &str = r#""continue_on_failure": true,"#;

fn make_object() -> Object {
    Object {
        bytes: b"unrelated".to_vec(),
        ..Object::default()
    }
}

async fn check(bucket: &TestBucket, fields: &str) -> Result<String, String> {
    let checked = crate::check(write_config(bucket, fields, EXPORT).path(), None).await;
    checked.map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn write_once_bucket_receives_backups_after_a_restart() {
    let fields = format!(r#"{CONTINUOUS} "timestamp": true,"#);
    let bucket = TestBucket::start().await;
    bucket.rules().make_write_once();
    let mut first = Fixture::start_with(bucket.clone(), &fields).await;
    first.write_and_archive("CREATE TABLE t(v)").await;
    first.back_up().await;
    first.stop().await;
    // Like an election, a restore begins a timeline.
    let second = Fixture::start_with(bucket.clone(), &fields).await;
    second.auto_restore(&bucket, "").await.unwrap();
    second.write_and_archive("INSERT INTO t VALUES(1)").await;
    second.back_up().await;
    second.assert_newest_is_current().await;
    assert_eq!(bucket.rules().rejected_overwrites(), 0);
    assert!(!second.has_problem("backup_deletion_failing"));
}

#[tokio::test(flavor = "multi_thread")]
async fn retained_claims_do_not_keep_expired_backups() {
    let fixture = Fixture::start(&format!(r#"{TIMESTAMPED} "keep_last": 1,"#)).await;
    fixture.bucket.limit_faults_to("-claim-");
    fixture.bucket.deny_deletions(true);
    fixture.write("CREATE TABLE t(v)").await;
    for _ in 0..3 {
        fixture.write("INSERT INTO t VALUES(1)").await;
        fixture.back_up().await;
    }
    assert_eq!(fixture.find_objects("_main.gz").len(), 1);
    assert!(!fixture.has_problem("backup_deletion_failing"));
    fixture.assert_newest_is_current().await;
}

#[tokio::test]
async fn check_reports_whether_the_configuration_needs_overwrites() {
    let bucket = TestBucket::start().await;
    bucket.rules().make_write_once();
    let error = check(&bucket, HOURLY).await.unwrap_err();
    assert!(
        error.contains("write-once") && error.contains(r#""timestamp": true"#),
        "{error}"
    );
    assert!(check(&bucket, TIMESTAMPED).await.unwrap().contains("not removed"));

    let bucket = TestBucket::start().await;
    bucket.deny_deletions(true);
    assert!(check(&bucket, HOURLY).await.unwrap_err().contains("could not remove"));
}

#[tokio::test]
async fn check_must_find_its_objects_in_the_listing() {
    let bucket = TestBucket::start().await;
    bucket.list_nothing();
    let error = check(&bucket, HOURLY).await.unwrap_err();
    assert!(error.contains("missing from the listing"), "{error}");
}

/// Source: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-keys.html>.
#[tokio::test(flavor = "multi_thread")]
async fn other_objects_in_the_folder_do_not_matter() {
    let bucket = TestBucket::start().await;
    for key in [
        "db//notes",
        "db/../notes",
        "db/2026//notes",
        "db/main.gz.old",
        "db/20261201000000_other.gz",
    ] {
        bucket.put(key, make_object());
    }
    check(&bucket, HOURLY).await.unwrap();
    let mut fixture = Fixture::start_with(bucket, HOURLY).await;
    for fields in [HOURLY, TIMESTAMPED] {
        fixture.restart(fields).await;
        fixture
            .write("CREATE TABLE IF NOT EXISTS t(v); INSERT INTO t VALUES(1)")
            .await;
        fixture.back_up().await;
        fixture.assert_newest_is_current().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_file_in_cold_storage_is_kept_and_does_not_block_backups() {
    let bucket = TestBucket::start().await;
    bucket.put(EXPORT, make_object());
    bucket.rules().move_to_cold_storage(EXPORT);
    let mut fixture = Fixture::start_with(bucket.clone(), TIMESTAMPED).await;
    let error = fixture.auto_restore(&bucket, OPTIONAL).await.unwrap_err().to_string();
    assert!(error.contains("archive storage class"), "{error}");
    fixture.write("CREATE TABLE t(v)").await;
    fixture.back_up().await;
    fixture.assert_newest_is_current().await;

    fixture.restart(HOURLY).await;
    fixture.write("INSERT INTO t VALUES(1)").await;
    let error = fixture
        .backups
        .take_backup(&caller(), &Progress::default())
        .await
        .unwrap_err();
    assert!(error.to_string().contains("archive storage class"), "{error}");
    assert_eq!(bucket.object(EXPORT), Some(make_object()));
    fixture.assert_newest_is_current().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn own_export_in_cold_storage_is_replaced() {
    let mut fixture = Fixture::start(HOURLY).await;
    fixture.write("CREATE TABLE t(v)").await;
    fixture.back_up().await;
    let old = fixture.bucket.object(EXPORT).unwrap();
    fixture.bucket.rules().move_to_cold_storage(EXPORT);
    fixture.restart(HOURLY).await;
    fixture.write("INSERT INTO t VALUES(randomblob(1000))").await;
    let taken = fixture.backups.take_backup(&caller(), &Progress::default()).await;
    // A size that a plain SQLite file could have does not identify the export.
    let is_identified = !old.bytes.len().is_multiple_of(512);
    assert_eq!(taken.is_ok(), is_identified);
    assert_eq!(fixture.bucket.object(EXPORT) != Some(old), is_identified);
}

#[tokio::test(flavor = "multi_thread")]
async fn throttled_restore_never_starts_empty() {
    let mut source = Fixture::start(HOURLY).await;
    let (_, content) = source.write("CREATE TABLE t(v)").await;
    source.back_up().await;
    source.stop().await;
    let fixture = Fixture::start(HOURLY).await;
    for status in [429, 503] {
        source.bucket.rules().throttle(usize::MAX, status);
        let impatient = format!(r#"{OPTIONAL} "timeout": "1s","#);
        fixture.auto_restore(&source.bucket, &impatient).await.unwrap_err();
    }
    source.bucket.rules().throttle(4, 503);
    fixture.auto_restore(&source.bucket, OPTIONAL).await.unwrap();
    assert_eq!(fixture.content_hash().await, content);
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_outlasts_broken_connections() {
    let mut source = Fixture::start(HOURLY).await;
    let (_, content) = source.write("CREATE TABLE t(v)").await;
    source.back_up().await;
    source.stop().await;
    source.bucket.truncate_responses(3);
    let fixture = Fixture::start(HOURLY).await;
    fixture.auto_restore(&source.bucket, OPTIONAL).await.unwrap();
    assert_eq!(fixture.content_hash().await, content);
}

#[tokio::test]
async fn check_fails_for_a_directory_that_has_lost_its_backups() {
    let dir = tempfile::tempdir().unwrap();
    let [config, backups] = ["backup.json", "backups"].map(|name| dir.path().join(name));
    let sub = serde_json::json!({"dir": backups, "name": "db"});
    std::fs::write(
        &config,
        format!(r#"{{"type": "file", "interval": "1h", "sub": {sub}}}"#),
    )
    .unwrap();
    crate::check(&config, Some(dir.path())).await.unwrap();
    let node = crate::AutoBackup::read(&config).unwrap();
    node.attach_data_directory(dir.path()).unwrap();
    node.repository.put_marker().await.unwrap();
    node.repository.destination.check_mounted().await.unwrap();
    assert!(!crate::check(&config, None).await.unwrap().contains("no backups"));

    std::fs::remove_dir_all(&backups).unwrap();
    let error = crate::check(&config, Some(dir.path())).await.unwrap_err().to_string();
    assert!(error.contains("has disappeared") && !backups.exists(), "{error}");
    assert!(crate::check(&config, None).await.unwrap().contains("no backups"));
}
