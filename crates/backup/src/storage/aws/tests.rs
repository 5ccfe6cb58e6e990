//! Tests the standard AWS settings. Every endpoint is on loopback, and instance metadata is disabled.
//!
//! Source: <https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html>.

use std::sync::Arc;

use common::config_file::ConfigObject;
use fake_bucket::{Object, TestBucket};
use object_store::ObjectStoreExt;
use service::testing::TEST_TIMEOUT;
use tempfile::TempDir;

use crate::storage::aws::{Addressing, Environment, S3Clients, choose_addressing, open};
use crate::storage::transport::Transport;

const KEYS: &str = r#""access_key_id": "file", "secret_access_key": "s","#;

const CREDENTIALS: &str = "
[keys] # mine
aws_access_key_id = profile # current
aws_secret_access_key=two=2
[half]
aws_access_key_id = six
";

const CONFIG: &str = "
[profile keys]
region = eu-north-1
[profile process]
credential_process = echo run >>DIR/runs; cat DIR/issued.json
[profile broken]
credential_process = echo SECRET; exit 3
[profile role]
role_arn = arn:aws:iam::1:role/backups
[profile url]
endpoint_url = URL
[profile services]
endpoint_url = http://127.0.0.1:1
services = local
[services local]
sts =
  endpoint_url = http://127.0.0.1:1
s3 =
  endpoint_url = URL
";

struct Fixture {
    bucket: TestBucket,
    dir: TempDir,
}

impl Fixture {
    async fn start() -> Self {
        #[expect(deprecated, reason = "`ring` is the only provider in the build")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let fixture = Self {
            bucket: TestBucket::start().await,
            dir: tempfile::tempdir().unwrap(),
        };
        for (name, text) in [("credentials", CREDENTIALS), ("config", CONFIG), ("token", "file\n")] {
            std::fs::write(fixture.dir.path().join(name), fixture.fill(text)).unwrap();
        }
        fixture.issue("issued", "2999-01-01T00:00:00Z");
        fixture
    }

    fn fill(&self, text: &str) -> String {
        text.replace("DIR", self.dir.path().to_str().unwrap())
            .replace("URL", &self.bucket.url)
    }

    /// Sets what the process and the container's endpoint return.
    fn issue(&self, key: &str, expiration: &str) {
        let json = format!(
            r#"{{"Version": 1, "AccessKeyId": "{key}", "SecretAccessKey": "s", "Expiration": "{expiration}"}}"#
        );
        std::fs::write(self.dir.path().join("issued.json"), &json).unwrap();
        let object = Object {
            bytes: json.into(),
            ..Object::default()
        };
        self.bucket.put("issued", object);
    }

    /// `variables` has the form `NAME=value NAME=value`, without the prefix `AWS_`.
    fn open(&self, fields: &str, variables: &str) -> Result<S3Clients, String> {
        let fixed = "SHARED_CREDENTIALS_FILE=DIR/credentials CONFIG_FILE=DIR/config EC2_METADATA_DISABLED=true";
        let pairs = fixed.split(' ').chain(variables.split_whitespace());
        let pairs = pairs.map(|pair| pair.split_once('=').unwrap());
        let mut environment = Environment(
            pairs
                .map(|(name, value)| (format!("AWS_{name}"), self.fill(value)))
                .collect(),
        );
        environment.locate_shared_files(self.dir.path());
        let sub = ConfigObject::parse(&self.fill(&format!(r#"{{{fields} "bucket": "nightly"}}"#))).unwrap();
        let transport = Transport {
            timeout: TEST_TIMEOUT,
            was_throttled: Arc::default(),
        };
        open(&sub, &environment, &transport)
    }

    /// Stores an object, and returns the access key ID and the region with which the request was signed.
    async fn upload(&self, clients: &S3Clients) -> String {
        assert_eq!(clients.location, format!("{}/nightly", self.bucket.url));
        self.bucket.remove("db/main");
        clients.store.put(&"db/main".into(), "x".into()).await.unwrap();
        assert!(
            self.bucket.object("db/main").is_some(),
            "{:?}",
            self.bucket.object_names()
        );
        let header = self.bucket.rules().last_authorization();
        let scope = Vec::from_iter(header.split_once("Credential=").unwrap().1.split('/'));
        format!("{} {}", scope[0], scope[2])
    }
}

/// Source: <https://docs.aws.amazon.com/sdkref/latest/guide/feature-ss-endpoints.html>.
#[tokio::test]
async fn endpoint_names_the_service_and_not_the_bucket() {
    let fixture = Fixture::start().await;
    for (fields, variables) in [
        ("", "ENDPOINT_URL=URL/"),
        ("", "ENDPOINT_URL_S3=URL ENDPOINT_URL=http://127.0.0.1:1"),
        (r#""endpoint": "URL","#, "ENDPOINT_URL_S3=http://127.0.0.1:1"),
        ("", "PROFILE=url"),
        ("", "PROFILE=services"),
    ] {
        fixture
            .upload(&fixture.open(&format!("{KEYS}{fields}"), variables).unwrap())
            .await;
    }
    let ignored = fixture.open(KEYS, "ENDPOINT_URL=URL IGNORE_CONFIGURED_ENDPOINT_URLS=true");
    assert_eq!(ignored.unwrap().location, "s3://nightly");
}

/// Source: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/VirtualHosting.html>.
#[test]
fn path_style_is_used_if_the_bucket_cannot_be_a_subdomain() {
    for (endpoint, bucket, expected) in [
        ("", "nightly-1", Addressing::VirtualHost),
        ("https://fly.storage.tigris.dev", "nightly", Addressing::VirtualHost),
        ("", "backups.example.com", Addressing::Path),
        ("", "Old_Bucket", Addressing::Path),
        ("http://minio:9000", "nightly", Addressing::Path),
        ("http://10.0.0.1:9000", "nightly", Addressing::Path),
        ("http://[::1]:9000", "nightly", Addressing::Path),
    ] {
        assert_eq!(choose_addressing(endpoint, bucket), expected, "{endpoint} {bucket}");
    }
}

#[tokio::test]
async fn credentials_and_region_come_from_the_first_place_that_has_them() {
    let fixture = Fixture::start().await;
    for (fields, variables, expected) in [
        (KEYS, "", "file us-east-1"),
        (
            KEYS,
            "REGION=a DEFAULT_REGION=b PROFILE=keys ACCESS_KEY_ID=variable",
            "file a",
        ),
        (KEYS, "PROFILE=role", "file us-east-1"),
        (
            r#""region": "c","#,
            "REGION=a PROFILE=keys ACCESS_KEY_ID=variable SECRET_ACCESS_KEY=s",
            "variable c",
        ),
        ("", "PROFILE=keys", "profile eu-north-1"),
        ("", "DEFAULT_PROFILE=keys", "profile eu-north-1"),
        ("", "PROFILE=keys CONFIG_FILE=~/config", "profile eu-north-1"),
        ("", "PROFILE=process DEFAULT_PROFILE=keys", "issued us-east-1"),
        (
            "",
            "CONTAINER_CREDENTIALS_FULL_URI=URL/nightly/issued",
            "issued us-east-1",
        ),
    ] {
        let clients = fixture.open(fields, &format!("ENDPOINT_URL=URL {variables}")).unwrap();
        assert_eq!(fixture.upload(&clients).await, expected, "{fields} {variables}");
    }
}

/// Source: <https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html>.
#[tokio::test]
async fn container_endpoint_receives_its_token() {
    let fixture = Fixture::start().await;
    let container = "CONTAINER_CREDENTIALS_FULL_URI=URL/nightly/issued CONTAINER_AUTHORIZATION_TOKEN=variable";
    for (variables, expected) in [
        ("", "variable"),
        ("CONTAINER_AUTHORIZATION_TOKEN_FILE=DIR/token", "file"),
    ] {
        let clients = fixture.open("", &format!("{container} {variables}")).unwrap();
        clients.store.credentials().get_credential().await.unwrap();
        assert_eq!(fixture.bucket.rules().last_authorization(), expected);
    }
}

/// Source: <https://docs.aws.amazon.com/sdkref/latest/guide/feature-process-credentials.html>.
#[tokio::test]
async fn process_runs_again_only_before_its_credentials_expire() {
    let fixture = Fixture::start().await;
    let clients = fixture.open("", "ENDPOINT_URL=URL PROFILE=process").unwrap();
    fixture.issue(
        "old",
        &(jiff::Timestamp::now() + jiff::SignedDuration::from_mins(4)).to_string(),
    );
    assert_eq!(fixture.upload(&clients).await, "old us-east-1");
    // A failed renewal does not matter yet.
    fixture.issue("new", "soon");
    assert_eq!(fixture.upload(&clients).await, "old us-east-1");
    fixture.issue("new", "2999-01-01T00:00:00Z");
    for _ in 0..2 {
        assert_eq!(fixture.upload(&clients).await, "new us-east-1");
    }
    let runs = std::fs::read_to_string(fixture.dir.path().join("runs")).unwrap();
    assert_eq!(runs.lines().count(), 3);
}

#[tokio::test]
async fn unusable_credentials_are_not_replaced_by_others() {
    let fixture = Fixture::start().await;
    let fallback = "ENDPOINT_URL=URL CONTAINER_CREDENTIALS_FULL_URI=URL/nightly/issued";
    for (fields, variables, expected) in [
        (r#""access_key_id": "k","#, "", "`sub` must provide both"),
        ("", "SECRET_ACCESS_KEY=s", "the environment must provide both"),
        ("", "PROFILE=half", "profile half must provide both"),
        ("", "PROFILE=nobody", "does not exist"),
        (
            "",
            "PROFILE=role",
            "`role_arn` in the AWS profile role is not supported",
        ),
        ("", "WEB_IDENTITY_TOKEN_FILE=DIR/token", "role ARN is missing"),
    ] {
        let error = fixture.open(fields, &format!("{fallback} {variables}")).err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
    let clients = fixture.open("", &format!("{fallback} PROFILE=broken")).unwrap();
    let error = clients
        .store
        .credentials()
        .get_credential()
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("exit status: 3") && !error.contains("SECRET"), "{error}");
}
