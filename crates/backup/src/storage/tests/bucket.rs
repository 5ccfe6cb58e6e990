//! Tests the S3 and Google Cloud Storage clients against the test bucket.

use std::io;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use common::config_file::ConfigObject;
use fake_bucket::{BUCKET_NAME, Fault, Object, TestBucket};
use futures_util::{StreamExt, TryStreamExt, stream};
use service::testing::TEST_TIMEOUT;

use crate::storage::Destination;
use crate::storage::bucket::client_error;
use crate::storage::object::Chunks;

pub(super) fn try_open_destination(kind: &str, sub: &str, timeout: Duration) -> Result<Destination, String> {
    Destination::new(kind, &ConfigObject::parse(sub).unwrap(), Vec::new(), timeout)
}

fn open_destination(kind: &str, sub: &str) -> Destination {
    try_open_destination(kind, sub, TEST_TIMEOUT).unwrap()
}

/// Returns a body that consists of `chunks`, each of which is either bytes or the message of an error.
fn make_upload(chunks: Vec<Result<Bytes, &'static str>>) -> Chunks<'static> {
    stream::iter(chunks).map_err(io::Error::other).boxed()
}

#[tokio::test]
async fn pause_of_an_upload_is_limited_by_the_bytes_in_flight() {
    let bucket = TestBucket::start().await;
    let destination = open_destination("s3", &bucket.s3_sub_config("main.sqlite"));
    let pause_s = |bytes| destination.upload_pause_max(bytes).as_secs();
    assert!(pause_s(7_000_000) > 7_000_000 / 250_000);
    assert!(pause_s(5_000_000) < 30);
    assert_eq!(pause_s(100_000_000_000), 125);
}

/// Returns a destination that accesses `server` through the Google Cloud Storage API, with the backup name
/// `db/main.sqlite`.
fn open_google_destination(server: &TestBucket, timeout: Duration) -> Destination {
    open_google_with_fields(server, "", timeout)
}

pub(super) fn open_google_with_fields(server: &TestBucket, fields: &str, timeout: Duration) -> Destination {
    let key = tempfile::NamedTempFile::new().unwrap();
    let account = r#"{"client_email": "", "private_key": "", "disable_oauth": true}"#;
    std::fs::write(key.path(), account).unwrap();
    let sub = format!(
        r#"{{{fields} "endpoint": "{}", "bucket": "{BUCKET_NAME}", "name": "db/main.sqlite", "credentials_path": "{}"}}"#,
        server.url,
        key.path().display()
    );
    try_open_destination("gcs", &sub, timeout).unwrap()
}

async fn list_names(bucket: &Destination, dir: &str, offset: &str) -> Vec<String> {
    let names = bucket.list(dir, offset).map_ok(|object| object.name);
    names.try_collect().await.unwrap()
}

/// Checks paginated listing. Leaves three objects in `db/more/`.
async fn assert_paginated_listing(server: &TestBucket, bucket: &Destination) {
    assert_eq!(list_names(bucket, "more/", "").await, [""; 0]);
    for name in ["1.gz", "2.gz", "3.gz"] {
        server.put(&format!("db/more/{name}"), Object::default());
    }
    assert_eq!(list_names(bucket, "more/", "").await, ["1.gz", "2.gz", "3.gz"]);
    assert_eq!(list_names(bucket, "more/", "2").await, ["2.gz", "3.gz"]);
    assert_eq!(list_names(bucket, "more/", "4").await, [""; 0]);
}

#[test]
fn destination_description_includes_custom_endpoint() {
    let sub = |more: &str| {
        format!(r#"{{"bucket": "b", "path": "d/x.db", "access_key_id": "k", "secret_access_key": "s"{more}}}"#)
    };
    let text = |more: &str| open_destination("s3", &sub(more)).describe();
    assert_eq!(text(""), "s3://b/d/x.db");
    assert_eq!(text(r#", "endpoint": "s3.eu-north-1.amazonaws.com""#), "s3://b/d/x.db");
    assert_eq!(
        text(r#", "endpoint": "http://minio:9000""#),
        "http://minio:9000/b/d/x.db"
    );
    assert_eq!(text(r#", "endpoint": "minio:9000""#), "https://minio:9000/b/d/x.db");
}

#[tokio::test]
async fn credentials_are_trimmed_and_invalid_characters_rejected() {
    let server = TestBucket::start().await;
    let sub = server.s3_sub_config("main.sqlite");
    let sub_with_newlines = sub
        .replace(r#""k""#, r#""k\n""#)
        .replace(r#""s""#, r#""s\r\n""#)
        .replace(r#""here""#, r#""here\n""#);
    let with_newlines = open_destination("s3", &sub_with_newlines);
    with_newlines.put_text("main.sqlite", "bytes").await.unwrap();
    assert_eq!(server.object_names(), ["main.sqlite"]);
    for wrong in [r#""k\nk""#, r#""k\u0000""#, r#""k k""#, r#""ké""#] {
        let error = try_open_destination("s3", &sub.replace(r#""k""#, wrong), TEST_TIMEOUT).unwrap_err();
        assert!(
            error.contains("invalid characters") || error.contains("control character"),
            "{error}"
        );
        assert!(!error.contains('é'), "{error}");
    }
}

#[tokio::test]
async fn object_lock_requires_the_checksum_option() {
    let server = TestBucket::start().await;
    server.enable_object_lock();
    let sub = server.s3_sub_config("main.sqlite");
    let without = open_destination("s3", &sub).put_text("main.sqlite", "bytes").await;
    let error = without.unwrap_err().to_string();
    assert!(error.contains(r#"add "checksum": true"#), "{error}");
    let with = open_destination("s3", &sub.replacen('{', r#"{"checksum": true, "#, 1));
    let bytes = Bytes::from(vec![7; 20_000_000]);
    for bytes in [bytes, "bytes".into()] {
        with.put("main.sqlite", make_upload(vec![Ok(bytes.clone())]), 0)
            .await
            .unwrap();
        assert!(server.object("main.sqlite").unwrap().bytes == bytes);
    }
}

#[tokio::test]
async fn path_with_leading_slash_reads_both_rqlite_and_quorlite_backups() {
    let server = TestBucket::start().await;
    let bucket = open_destination("s3", &server.s3_sub_config("/db/main.sqlite"));
    let read = async || -> Vec<u8> {
        let chunks: Vec<Bytes> = bucket.get("main.sqlite").await.unwrap().try_collect().await.unwrap();
        chunks.concat()
    };
    let rqlite_backup = Object {
        bytes: b"theirs".to_vec(),
        metadata: Vec::new(),
    };
    server.put("/db/main.sqlite", rqlite_backup);
    assert_eq!(read().await, b"theirs");
    bucket.put_text("main.sqlite", "ours").await.unwrap();
    assert!(server.object("db/main.sqlite").is_some(), "{:?}", server.object_names());
    assert_eq!(read().await, b"ours");
    assert_eq!(list_names(&bucket, "", "").await, ["main.sqlite"]);
}

#[tokio::test]
async fn backup_round_trip() {
    let server = TestBucket::start().await;
    let bucket = open_destination("s3", &server.s3_sub_config("db/main.sqlite"));
    let chunks = vec![Ok(Bytes::from_static(b"one ")), Ok(Bytes::from_static(b"two"))];
    assert_eq!(bucket.put("main.sqlite", make_upload(chunks), 0).await.unwrap().0, 7);
    let object = server.object("db/main.sqlite").unwrap();
    assert_eq!(object.bytes, b"one two");
    let read: Vec<Bytes> = bucket.get("main.sqlite").await.unwrap().try_collect().await.unwrap();
    assert_eq!(read.concat(), b"one two");
    assert_paginated_listing(&server, &bucket).await;
    server.put("else", Object::default());
    assert_eq!(list_names(&bucket, "", "").await, ["main.sqlite"]);
    bucket.remove("main.sqlite").await.unwrap();
    assert_eq!(server.object("db/main.sqlite"), None);
}

#[tokio::test]
async fn google_backups_of_any_size_round_trip() {
    let server = TestBucket::start().await;
    let bucket = open_google_destination(&server, TEST_TIMEOUT);
    assert_eq!(bucket.describe(), "gs://nightly/db/main.sqlite");
    let chunk = |number: u8| Ok(Bytes::from(vec![number; 1024 * 1024]));
    // Test a single part, a full last part, and a short last part.
    for (length, started) in [(1, 0), (16, 1), (19, 2)] {
        let chunks: Vec<_> = (0..length).map(chunk).collect();
        let whole: Vec<Bytes> = chunks.iter().map(|chunk| chunk.clone().unwrap()).collect();
        let sent = bucket.put("main.sqlite", make_upload(chunks), 0).await.unwrap();
        assert_eq!(sent.0, u64::from(length) << 20);
        assert!(server.object("db/main.sqlite").unwrap().bytes == whole.concat());
        assert_eq!((server.uploads_started(), server.incomplete_uploads()), (started, 0));
        let read: Vec<Bytes> = bucket.get("main.sqlite").await.unwrap().try_collect().await.unwrap();
        assert!(read.concat() == whole.concat());
    }
    assert_paginated_listing(&server, &bucket).await;
    ["1.gz", "2.gz", "3.gz"]
        .iter()
        .for_each(|name| server.remove(&format!("db/more/{name}")));

    let failing = (0..20).map(chunk).chain([Err("gone")]).collect();
    bucket.put("main.sqlite", make_upload(failing), 0).await.unwrap_err();
    assert_eq!(server.incomplete_uploads(), 0);
    // Simulate a server that has lost a part and expects more data.
    server.fail_uploads(Some(Fault::Status(308)), 0);
    let whole = (0..19).map(chunk).collect();
    bucket.put("main.sqlite", make_upload(whole), 0).await.unwrap_err();
    server.fail_uploads(None, 0);
    assert_eq!(list_names(&bucket, "", "").await, ["main.sqlite"]);
    bucket.remove("main.sqlite").await.unwrap();
    assert_eq!(server.object_names(), Vec::<String>::new());
}

#[tokio::test]
async fn failed_multipart_upload_leaves_no_parts() {
    let server = TestBucket::start().await;
    let bucket = open_destination("s3", &server.s3_sub_config("main.sqlite"));
    let chunk = |number: u8| Ok(Bytes::from(vec![number; 1024 * 1024]));
    let whole: Vec<_> = (0..30).map(chunk).collect();
    assert_eq!(
        bucket
            .put("main.sqlite", make_upload(whole.clone()), 0)
            .await
            .unwrap()
            .0,
        30 << 20
    );
    let before = server.object("main.sqlite");
    assert!(
        before
            .as_ref()
            .unwrap()
            .bytes
            .chunks(1024 * 1024)
            .zip(0..)
            .all(|(chunk, number)| chunk == vec![number; 1 << 20])
    );
    assert_eq!((server.uploads_started(), server.incomplete_uploads()), (1, 0));

    let failing = (0..20).map(chunk).chain([Err("gone")]).collect();
    let error = bucket.put("main.sqlite", make_upload(failing), 0).await.unwrap_err();
    assert!(error.to_string().contains("gone"), "{error}");
    server.fail_uploads(Some(Fault::Status(403)), 1);
    let error = bucket
        .put("main.sqlite", make_upload(whole), 0)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("access denied") && error.contains("as the test wants it"),
        "{error}"
    );
    assert_eq!((server.uploads_started(), server.incomplete_uploads()), (3, 0));
    assert!(server.object("main.sqlite") == before);
}

#[tokio::test]
async fn large_download_arrives_in_several_chunks() {
    let server = TestBucket::start().await;
    let object = Object {
        bytes: vec![7; 3 << 20],
        metadata: Vec::new(),
    };
    server.put("main.sqlite", object);
    let bucket = open_destination("s3", &server.s3_sub_config("main.sqlite"));
    let chunks = bucket.get("main.sqlite").await.unwrap();
    let lengths: Vec<usize> = chunks.map(|chunk| chunk.unwrap().len()).collect().await;
    assert!(lengths.len() > 1 && lengths.iter().sum::<usize>() == 3 << 20);
}

/// Advances Tokio's paused clock no faster than real time, and lets the runtime handle I/O between steps. If the
/// process stalls, the clock stalls too, so a timeout expires only if the peer really sends nothing.
pub(super) async fn run_clock_without_stalls() -> ! {
    let step = Duration::from_millis(10);
    loop {
        // Tokio does not advance a paused clock automatically while a blocking task is running.
        let waiting = tokio::task::spawn_blocking(move || std::thread::sleep(step));
        waiting.await.unwrap();
        tokio::time::advance(step).await;
    }
}

#[tokio::test(start_paused = true)]
async fn slow_download_does_not_time_out_while_bytes_arrive() {
    let server = TestBucket::start().await;
    let object = Object {
        bytes: vec![7; 1 << 20],
        metadata: Vec::new(),
    };
    server.put("db/main.sqlite", object.clone());
    let timeout = Duration::from_secs(1);
    server.slow_down_responses(timeout.mul_f64(1.5));
    let amazon = try_open_destination("s3", &server.s3_sub_config("db/main.sqlite"), timeout).unwrap();
    let read = async |bucket: Destination| -> Vec<Bytes> {
        bucket.get("main.sqlite").await.unwrap().try_collect().await.unwrap()
    };
    let reading = async { tokio::join!(read(amazon), read(open_google_destination(&server, timeout))) };
    let (amazon, google) = tokio::select! {
        downloads = reading => downloads,
        never = run_clock_without_stalls() => never,
    };
    assert!(amazon.concat() == object.bytes && google.concat() == object.bytes);
}

#[tokio::test]
async fn ip_address_endpoint_uses_path_style_requests() {
    let server = TestBucket::start().await;
    server.put("db/main.sqlite", Object::default());
    let sub = server
        .s3_sub_config("db/main.sqlite")
        .replace(r#""force_path_style": true, "#, "");
    assert_eq!(list_names(&open_destination("s3", &sub), "", "").await, ["main.sqlite"]);
}

#[tokio::test]
async fn download_resumes_for_as_long_as_it_advances() {
    let server = TestBucket::start().await;
    let amazon = open_destination("s3", &server.s3_sub_config("db/main.sqlite"));
    let google = open_google_destination(&server, TEST_TIMEOUT);
    let object = Object {
        bytes: (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect(),
        metadata: Vec::new(),
    };
    server.put("db/main.sqlite", object.clone());
    for bucket in [amazon, google] {
        server.truncate_responses(5);
        let chunks: Vec<_> = bucket.get("main.sqlite").await.unwrap().try_collect().await.unwrap();
        assert!(chunks.concat() == object.bytes);

        // Half of one byte is nothing, so this download never advances.
        bucket.put_text("byte", "x").await.unwrap();
        server.truncate_responses(usize::MAX);
        bucket.hash("byte").await.unwrap_err();
    }
}

#[tokio::test]
async fn object_is_copied_whether_or_not_the_service_can_copy() {
    for can_copy in [false, true] {
        let server = TestBucket::start().await;
        if can_copy {
            server.enable_copies();
        }
        let bucket = open_destination("s3", &server.s3_sub_config("db/main.sqlite"));
        bucket.put_text("original", "content").await.unwrap();
        bucket.copy("original", "main.sqlite", 7, |body| body).await.unwrap();
        assert_eq!(server.object("db/main.sqlite").unwrap().bytes, b"content");
        assert_eq!(
            (server.object_names().len(), bucket.received_bytes.load(Relaxed)),
            (2, if can_copy { 0 } else { 7 })
        );
    }
}

#[test]
fn missing_credentials_are_not_reported_as_a_network_error() {
    let source = "Error performing PUT http://169.254.169.254/latest/api/token: Network is unreachable".into();
    let message = client_error(object_store::Error::Generic { store: "S3", source }).to_string();
    assert!(
        message.contains("no credentials were found") && !message.contains("unreachable"),
        "{message}"
    );
}

/// `object_store` has the status of a failed listing only in the text of its error, which a new release may change.
#[tokio::test]
async fn denied_listing_is_recognized() {
    let server = TestBucket::start().await;
    server.allow_only("db/main.sqlite");
    let bucket = open_destination("s3", &server.s3_sub_config("db/main.sqlite"));
    for dir in ["", "more/"] {
        let error = bucket.list(dir, "").try_next().await.unwrap_err().to_string();
        assert!(error.contains("access denied"), "{error}");
    }
}
