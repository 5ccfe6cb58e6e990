//! Tests the audit log's content and the rate limit on failed logins.

use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use super::{AuditLog, FAILED_LOGINS_PER_SECOND_MAX};

#[test]
fn actions_are_logged_as_json_lines_and_failed_logins_are_rate_limited() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit");
    let log = AuditLog::open(&path).unwrap();
    log.log_action(
        Some("ada"),
        Some(([192, 0, 2, 7], 5).into()),
        "remove node \"n3\"",
        Ok(()),
    );
    log.log_action(None, None, "remove node 7", Err("leader not found".to_owned()));
    for _ in 0..100 * FAILED_LOGINS_PER_SECOND_MAX {
        log.log_failed_login(Some("ada"), None);
    }
    // Reopening the log appends to it.
    AuditLog::open(&path).unwrap().log_action(None, None, "boot", Ok(()));
    let text = std::fs::read_to_string(&path).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines[0]["action"], "remove node \"n3\"");
    assert_eq!(
        (&lines[0]["user"], &lines[0]["client"]),
        (&"ada".into(), &"192.0.2.7:5".into())
    );
    assert_eq!(
        (&lines[1]["user"], &lines[1]["outcome"]),
        (&Value::Null, &"leader not found".into())
    );
    assert_eq!(lines[2]["action"], "login");
    assert_eq!(lines.last().unwrap()["action"], "boot");
    let time = lines[0]["time"].as_str().unwrap();
    assert!(
        time.starts_with("20") && time.len() == 20 && time.ends_with('Z'),
        "{time}"
    );
    // The loop of failed logins took a few seconds at most, so the rate limit must have suppressed most of them.
    assert!(
        lines.len() < 50 * FAILED_LOGINS_PER_SECOND_MAX as usize,
        "{}",
        lines.len()
    );
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
}
