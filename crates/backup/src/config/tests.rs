//! Tests parsing of configuration files, and the errors for invalid files.

use std::path::Path;
use std::time::Duration;

use common::config_file::{ConfigObject, ConfigResult};

use crate::config::{AnyConfig, AutoBackup, AutoRestore, ConfigSource, read_destination};
use crate::retention::Retention;

const S3_SUB_FIELD: &str = r#""sub": {"region": "eu-north-1", "bucket": "nightly", "path": "db/main.sqlite", "access_key_id": "k",
                    "secret_access_key": "SECRET"}"#;

fn parse_backup(text: &str) -> ConfigResult<AutoBackup> {
    let path = Path::new("config.json");
    AutoBackup::from_fields(&ConfigObject::parse(text)?, ConfigSource { path, text })
}

fn parse_restore(text: &str) -> ConfigResult<AutoRestore> {
    let path = Path::new("config.json");
    AutoRestore::from_fields(&ConfigObject::parse(text)?, ConfigSource { path, text })
}

#[test]
fn backup_config_fields_are_parsed() {
    let text = format!(
        r#"{{"version": 1, "type": "s3", "interval": "10m", "no_compress": true, "else": [], {S3_SUB_FIELD}}}"#
    );
    let config = parse_backup(&text).unwrap();
    assert_eq!(config.interval, Duration::from_secs(600));
    assert!(!config.is_compressed && !config.is_timestamped && !config.is_vacuumed);
    assert_eq!(config.repository.destination.describe(), "s3://nightly/db/main.sqlite");
    assert_eq!(config.repository.name(), "main.sqlite");
    let text = format!(
        r#"{{"type": "s3", "interval": 1000000000, "timestamp": true, "keep_last": 7, "keep_days": 30, {S3_SUB_FIELD}}}"#
    );
    let config = parse_backup(&text).unwrap();
    assert_eq!(config.interval, Duration::from_secs(1));
    assert!(config.is_compressed && config.is_timestamped);
    let retention = Retention {
        last: Some(7),
        days: Some(30),
    };
    assert_eq!(config.retention, retention);
}

#[test]
fn relative_key_file_is_next_to_the_configuration_file_even_if_that_is_a_link() {
    let dir = tempfile::tempdir().unwrap();
    let (target, settings) = (dir.path().join("target.json"), dir.path().join("settings"));
    let text = format!(r#"{{"type": "s3", "interval": "1h", "key_file": "backup.key", {S3_SUB_FIELD}}}"#);
    std::fs::write(&target, text).unwrap();
    std::fs::create_dir(&settings).unwrap();
    crate::create_key_file(&settings.join("backup.key")).unwrap();
    let link = settings.join("backup.json");
    std::os::unix::fs::symlink(&target, &link).unwrap();

    AutoBackup::read(&link).unwrap();
    AutoRestore::read(&link).unwrap();
    AnyConfig::read(&link).unwrap();
    read_destination(&link).unwrap();
    let error = AutoBackup::read(&target).unwrap_err().to_string();
    let missing = dir.path().join("backup.key");
    assert!(error.contains(missing.to_str().unwrap()), "{error}");
}

#[test]
fn errors_name_the_field_and_omit_secrets() {
    for (head, expected) in [
        (r#""type": "s3""#, "`interval` is missing"),
        (
            r#""type": "s3", "interval": "0s""#,
            "`interval` must be a duration greater than 0",
        ),
        (
            r#""type": "s3", "interval": "soon""#,
            "`interval` must be a duration greater than 0",
        ),
        (
            r#""type": "s3", "interval": "5""#,
            "has no unit: write \"5s\" for seconds",
        ),
        (r#""type": "ftp", "interval": "1m""#, "`type` must be"),
        (r#""interval": "1m""#, "`type` must be"),
        (r#""type": "s3", "interval": "1m", "version": 2"#, "`version` must be 1"),
        (
            r#""type": "s3", "interval": "1m", "vacuum": "yes""#,
            "`vacuum` must be true or false",
        ),
        (
            r#""type": "s3", "interval": "1m", "timestamp": true, "keep_last": 0"#,
            "at least 1",
        ),
        (
            r#""type": "s3", "interval": "1m" "vacuum": true"#,
            "invalid JSON at line 1",
        ),
        (r#""type": "gcs", "interval": "1m""#, "`name` is missing"),
    ] {
        let error = parse_backup(&format!("{{{head}, {S3_SUB_FIELD}}}")).unwrap_err();
        assert!(error.contains(expected) && !error.contains("SECRET"), "{error}");
    }
    assert!(
        parse_backup(r#"{"type": "s3", "interval": "1m"}"#)
            .unwrap_err()
            .contains("`sub`")
    );
    assert!(parse_backup("[]").unwrap_err().contains("a single JSON object"));
}

#[test]
fn restore_config_has_no_default_deadline_and_writes_nothing() {
    let config = parse_restore(&format!(r#"{{"type": "s3", {S3_SUB_FIELD}}}"#)).unwrap();
    assert_eq!(config.timeout, None);
    assert!(!config.continue_on_failure);
    let config = parse_restore(&format!(
        r#"{{"type": "s3", "timeout": "5m", "continue_on_failure": true, {S3_SUB_FIELD}}}"#
    ))
    .unwrap();
    assert_eq!(config.timeout, Some(Duration::from_secs(300)));
    assert!(config.continue_on_failure);
    let error = parse_restore(&format!(r#"{{"type": "s3", "cluster": "1", {S3_SUB_FIELD}}}"#)).unwrap_err();
    assert!(error.contains("\"history\""), "{error}");
    // The directory may be read-only.
    let config =
        parse_restore(r#"{"type": "file", "sub": {"dir": "/proc/backups", "name": "20261201101500_db"}}"#).unwrap();
    assert_eq!(
        (config.file.as_str(), config.repository.name()),
        ("20261201101500_db", "db")
    );
}

#[test]
fn check_rejects_mistakes_that_startup_only_logs() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let check = |text: &str| {
        std::fs::write(file.path(), text).unwrap();
        AnyConfig::read(file.path()).err().map(|error| error.to_string())
    };
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().display();
    let sub = format!(r#""sub": {{"dir": "{dir}", "name": "db"}}"#);
    for (text, expected) in [
        (
            format!(r#"{{"type": "file", "interval": "1m", "timestamp": true, "keepDay": 3, {sub}}}"#),
            "unknown field `keepDay`; did you mean `keep_days`?",
        ),
        (
            format!(
                r#"{{"type": "file", "interval": "1m", "a": "$PATH $$SECRET ${{SECRET-}} $$${{UNSET_B}}$UNSET_A.", {sub}}}"#
            ),
            ": environment variable UNSET_A is not set; environment variable UNSET_B is not set; write $$",
        ),
        (
            format!(r#"{{"type": "file", "interval": "1m", "colour": 3, {sub}}}"#),
            "unknown field `colour`",
        ),
        (
            format!(r#"{{"type": "s3", "intervall": "1m", {S3_SUB_FIELD}}}"#),
            "unknown field `intervall`; did you mean `interval`?",
        ),
        (
            format!(r#"{{"type": "s3", "vacuum": true, {S3_SUB_FIELD}}}"#),
            "`interval` is missing",
        ),
        (
            format!(r#"{{"type": "file", "interval": 5, {sub}}}"#),
            "`interval` has no unit, so it means 5 nanoseconds; write \"5s\"",
        ),
        (
            r#"{"type": "s3", "sub": {"bucket": "b", "path": "p", "region": "r", "secret_key": "SECRET"}}"#.to_owned(),
            "unknown field `sub.secret_key`; did you mean `secret_access_key`?",
        ),
    ] {
        let error = check(&text).unwrap();
        assert!(error.contains(expected) && !error.contains("SECRET"), "{error}");
        // Server startup accepts the file, as rqlite does.
        if text.contains("interval\"") {
            assert!(AutoBackup::read(file.path()).is_ok(), "{text}");
        }
    }
    let valid = format!(
        r#"{{"version": 1, "type": "s3", "interval": "1m", "continuous": true, "delay": "2s", {S3_SUB_FIELD}}}"#
    );
    assert_eq!(check(&valid), None);
}

#[tokio::test]
async fn nothing_is_stored_if_a_mistake_has_turned_off_encryption() {
    let dir = tempfile::tempdir().unwrap();
    let [path, backups] = ["backup.json", "backups"].map(|name| dir.path().join(name));
    crate::create_key_file(&dir.path().join("backup.key")).unwrap();
    for (fields, sub_fields, is_refused) in [
        (r#""keyfile": "backup.key","#, "", true),
        (r#""kye_file": "backup.key","#, "", true),
        (r#""EncryptionKey": "backup.key","#, "", true),
        ("", r#""key_file": "backup.key","#, true),
        (r#""key_file": "$UNSET_KEY_PATH","#, "", true),
        (r#""key_file": "", "note": "$UNSET_NOTE","#, "", false),
        (r#""keepDay": 3, "keep_lst": 1,"#, r#""secret_key": "SECRET","#, false),
        (r#""key_file": "backup.key", "keyfile": "old.key","#, "", false),
    ] {
        let sub = format!(r#"{{{sub_fields} "dir": "{}", "name": "db"}}"#, backups.display());
        std::fs::write(
            &path,
            format!(r#"{{"type": "file", "interval": "1h", {fields} "sub": {sub}}}"#),
        )
        .unwrap();
        let config = AutoBackup::read(&path).unwrap();
        let stored = config.repository.put_marker().await;
        assert_eq!(
            (stored.is_err(), backups.exists()),
            (is_refused, !is_refused),
            "{fields}{sub_fields}"
        );
    }
}

fn parse_with_variables(kind: &str, sub: &str) -> AutoBackup {
    let text = format!(r#"{{"type": "{kind}", "interval": "1h", {sub}}}"#);
    let fields = ConfigObject::parse(&common::config_file::expand(&text)).unwrap();
    let path = Path::new("config.json");
    AutoBackup::from_fields(&fields, ConfigSource { path, text: &text }).unwrap()
}

#[test]
fn fallback_to_default_credentials_is_reported() {
    let describe = |key: &str| {
        let sub = format!(r#""sub": {{"account": "a", "container": "c", "path": "p", "access_key": "{key}"}}"#);
        parse_with_variables("azure", &sub).ignored_fields.join("; ")
    };
    assert_eq!(describe(""), "");
    assert_eq!(describe("c2VjcmV0"), "");
    assert_eq!(
        describe("$QUORLITE_TEST_UNSET"),
        "the environment variable in `sub.access_key` is unset or empty, so backups use the machine's default credentials"
    );
}

#[test]
fn mistake_in_the_providers_encryption_stops_uploads() {
    let check = |settings: &str| {
        let sub = S3_SUB_FIELD.replace(r#""region""#, &format!(r#"{settings}, "region""#));
        parse_with_variables("s3", &sub).repository.destination.check_key()
    };
    for (settings, meant) in [
        (r#""server_side_encrypton": "AES256""#, "server_side_encryption"),
        (
            r#""server_side_encryption": "aws:kms", "sse_kms_keyid": "k""#,
            "sse_kms_key_id",
        ),
    ] {
        let error = check(settings).unwrap_err().to_string();
        assert!(error.contains(&format!("rename it to `{meant}`")), "{error}");
    }
    check(r#""server_side_encryption": """#).unwrap();
    check(r#""server_side_encryption": "aws:kms""#).unwrap();
    for settings in [
        r#""server_side_encryption": "$QUORLITE_TEST_UNSET""#,
        r#""server_side_encryption": "aws:kms", "sse_kms_key_id": "$QUORLITE_TEST_UNSET""#,
    ] {
        let error = check(settings).unwrap_err().to_string();
        assert!(error.contains("is unset or empty"), "{error}");
    }
}
