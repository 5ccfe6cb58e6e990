//! Tests that transfers follow the providers' rules. `fake-bucket` cites the source of each rule.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use fake_bucket::{Object, TestBucket};
use futures_util::TryStreamExt;
use service::testing::TEST_TIMEOUT;

use crate::storage::Destination;
use crate::storage::object::single_chunk;
use crate::storage::tests::bucket::{open_google_with_fields, run_clock_without_stalls, try_open_destination};

fn open_s3(server: &TestBucket, fields: &str, timeout: Duration) -> Destination {
    let sub = server
        .s3_sub_config("db/main.sqlite")
        .replacen('{', &format!("{{{fields}"), 1);
    try_open_destination("s3", &sub, timeout).unwrap()
}

#[tokio::test]
async fn uploads_and_copies_on_the_server_name_the_encryption_key() {
    const GOOGLE_KEY: &str = "projects/p/locations/l/keyRings/r/cryptoKeys/k";
    let server = TestBucket::start().await;
    server.enable_copies();
    let amazon = r#""server_side_encryption": "aws:kms", "sse_kms_key_id": "alias/pets","#;
    let google = format!(r#""kms_key_name": "{GOOGLE_KEY}","#);
    for (bucket, encryption) in [
        (open_s3(&server, amazon, TEST_TIMEOUT), "aws:kms alias/pets"),
        (
            open_s3(&server, r#""server_side_encryption": "AES256","#, TEST_TIMEOUT),
            "AES256",
        ),
        (open_google_with_fields(&server, &google, TEST_TIMEOUT), GOOGLE_KEY),
    ] {
        server.rules().require_encryption(encryption);
        for bytes in [1, 9 << 20] {
            bucket.put("original", single_chunk(vec![7; bytes]), 0).await.unwrap();
            bucket
                .copy("original", "copy", bytes as u64, |body| body)
                .await
                .unwrap();
            assert_eq!(server.object("db/copy").unwrap().bytes.len(), bytes);
        }
        assert_eq!(bucket.received_bytes.load(Relaxed), 0);
    }
}

#[test]
fn invalid_encryption_settings_fail_only_a_backup_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let account = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(account.path(), r#"{"disable_oauth": true}"#).unwrap();
    let location = format!(
        r#""bucket": "b", "path": "p", "name": "p", "access_key_id": "k", "secret_access_key": "s", "credentials_path": "{}""#,
        account.path().display()
    );
    for (kind, fields, is_valid) in [
        ("s3", r#""server_side_encryption": "aws:kms:dsse""#, true),
        ("s3", r#""server_side_encryption": "", "sse_kms_key_id": """#, true),
        ("s3", r#""server_side_encryption": "aes256""#, false),
        (
            "s3",
            r#""server_side_encryption": "AES256", "sse_kms_key_id": "k""#,
            false,
        ),
        ("s3", r#""sse_kms_key_id": "k""#, false),
        (
            "gcs",
            r#""kms_key_name": "projects/p/locations/l/keyRings/r/cryptoKeys/k""#,
            true,
        ),
        (
            "gcs",
            r#""kms_key_name": "projects//locations/l/keyRings/r/cryptoKeys/k""#,
            false,
        ),
        (
            "gcs",
            r#""kms_key_name": "projects/p/locations/l/keyRings/r/cryptoKeys/k/cryptoKeyVersions/1""#,
            false,
        ),
    ] {
        let text = format!(r#"{{"type": "{kind}", "interval": "1h", "sub": {{{location}, {fields}}}}}"#);
        std::fs::write(file.path(), text).unwrap();
        assert_eq!(crate::AutoBackup::read(file.path()).is_ok(), is_valid, "{fields}");
        crate::AutoRestore::read(file.path()).unwrap();
    }
}

#[test]
fn names_of_rqlites_own_files_are_rejected_in_any_case() {
    for name in ["metadata.JSON", "METADATA.json.tmp", ".Touch"] {
        let sub = format!(r#"{{"dir": "/backups", "name": "{name}"}}"#);
        let error = try_open_destination("file", &sub, TEST_TIMEOUT).unwrap_err();
        assert!(error.contains("must not be one of"), "{error}");
    }
}

#[tokio::test]
async fn upload_to_google_continues_after_the_persisted_bytes() {
    let server = TestBucket::start().await;
    let bucket = open_google_with_fields(&server, "", TEST_TIMEOUT);
    let content = Vec::from_iter((0..2_500_000_u32).flat_map(u32::to_le_bytes));
    server.rules().persist_parts_partly(&[0, 1000, 4 << 20, 256 << 10]);
    bucket
        .put("main.sqlite", single_chunk(content.clone()), 0)
        .await
        .unwrap();
    assert!(server.object("db/main.sqlite").unwrap().bytes == content);
}

#[tokio::test]
async fn throttled_requests_are_retried() {
    let retry = async |status| {
        let server = TestBucket::start().await;
        let bucket = match status {
            400 | 503 => open_s3(&server, "", TEST_TIMEOUT),
            _ => open_google_with_fields(&server, "", TEST_TIMEOUT),
        };
        server.rules().throttle(4, status);
        bucket.put_text("main.sqlite", "bytes").await.unwrap();
        assert!(bucket.was_throttled());
    };
    tokio::join!(retry(400), retry(503), retry(429));
}

#[tokio::test(start_paused = true)]
async fn slow_upload_does_not_time_out_while_bytes_leave() {
    let server = TestBucket::start().await;
    let link = server.behind_slow_uplink(40_000, Duration::from_millis(9));
    let timeout = Duration::from_millis(1500);
    let upload = async |bucket: Destination, name| bucket.put(name, single_chunk(vec![7; 8_000_000]), 0).await.unwrap();
    let started = tokio::time::Instant::now();
    let uploading = async {
        tokio::join!(
            upload(open_s3(&link, "", timeout), "amazon"),
            upload(open_google_with_fields(&link, "", timeout), "google")
        )
    };
    tokio::select! {
        _ = uploading => {}
        never = run_clock_without_stalls() => never,
    }
    assert!(started.elapsed() > timeout);
    assert_eq!(server.request_count(), 2);
}

#[tokio::test]
async fn upload_to_a_write_once_bucket_survives_a_lost_response() {
    let server = TestBucket::start().await;
    server.rules().make_write_once();
    let bucket = open_s3(&server, "", TEST_TIMEOUT);
    server.rules().lose_response("segment");
    bucket.put("segment", single_chunk("bytes"), 0).await.unwrap();
    assert_eq!(server.rules().rejected_overwrites(), 1);
    bucket.put("segment", single_chunk("other bytes"), 0).await.unwrap_err();
}

/// Source: <https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html>.
#[tokio::test]
async fn listing_reads_one_page_at_a_time() {
    let server = TestBucket::start().await;
    for number in 0..1001 {
        server.put(&format!("db/2-{number}"), Object::default());
    }
    let bucket = open_s3(&server, "", TEST_TIMEOUT);
    let mut objects = bucket.list("2", "");
    objects.try_next().await.unwrap();
    assert_eq!(server.request_count(), 1);
    assert_eq!(objects.try_collect::<Vec<_>>().await.unwrap().len(), 1000);
}
