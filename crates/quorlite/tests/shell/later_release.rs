//! Runs the administration commands against a fake server whose responses are from a later release.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;

use serde_json::{Value, json};

/// Runs `quorlite LINE --json` against a server that sends `body` in every response. Returns the exit code and the output.
fn run_against(line: &str, body: &impl ToString) -> (i32, Value) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let body = body.to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut lines = BufReader::new(&client).lines().map_while(Result::ok);
            lines.find(String::is_empty);
            // The shell may close a connection without reading the response.
            let _ = write!(client, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}");
        }
    });
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite"));
    command
        .args(line.split(' '))
        .args(["--json", "-H", "127.0.0.1", "-p", &port]);
    let output = command.current_dir(&dir).output().unwrap();
    let printed = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {output:?}"));
    (output.status.code().unwrap(), printed)
}

/// Returns the newest sample of a response, with an additional field.
fn read_extended_sample(name: &str) -> Value {
    let path = format!("{}/../../tests/fixtures/json/{name}.jsonl", env!("CARGO_MANIFEST_DIR"));
    let samples = std::fs::read_to_string(path).unwrap();
    let mut sample: Value = serde_json::from_str(samples.lines().last().unwrap()).unwrap();
    sample["added_later"] = json!([1]);
    sample
}

#[test]
fn json_output_keeps_unknown_fields() {
    for (line, name) in [
        ("settings", "settings"),
        ("backup list", "listing"),
        ("backup retire ab", "retired-history"),
        ("restore backup --at 7 --dry-run", "restore-plan"),
    ] {
        let sample = read_extended_sample(name);
        assert_eq!(run_against(line, &sample).1, sample, "{line}");
    }
    for (line, name) in [
        ("backup now", "taken-backup"),
        ("backup verify", "drill"),
        ("backup search", "search"),
        ("restore backup --at 7", "restore"),
        ("restore tables t --at 7", "table-restore"),
    ] {
        let sample = read_extended_sample(name);
        assert_eq!(run_against(line, &json!({"result": sample})).1, sample, "{line}");
    }
}

#[test]
fn unknown_severity_is_critical() {
    let mut report = read_extended_sample("problems");
    report["status"] = json!("emergency");
    report["problems"][0]["severity"] = json!("emergency");
    assert_eq!(run_against("doctor", &report), (2, report));
}

#[test]
fn undo_completes_despite_unknown_conflicts_and_details() {
    let mut report = read_extended_sample("undo");
    report["required_flag"] = Value::Null;
    report["conflicts"][0]["kind"] = json!("locked");
    assert_eq!(run_against("undo 7 --dry-run", &json!({"result": report})).1, report);

    report["index"] = json!(9);
    let body = format!(
        "{}\n{}",
        json!({"detail": {"moved": {"rows": 1}}}),
        json!({"result": report})
    );
    let (code, printed) = run_against("undo 7 --yes", &body);
    assert_eq!(code, 3, "{printed}");
    assert_eq!(printed["conflicts"], report["conflicts"]);
    assert_eq!(printed["added_later"], report["added_later"]);
}

#[test]
fn missing_field_does_not_mean_that_backups_are_not_configured() {
    let mut body = json!({
        "store": {"node_id": "n1"},
        "nodes": [{"id": "n1", "addr": "n1:4002", "voter": true, "reachable": true, "leader": true}],
        "status": "healthy",
        "problems": [],
    });
    let last_backup = |body: &Value| run_against("status", body).1["last_backup"].clone();
    assert_eq!(last_backup(&body)["state"], "not_configured");
    body["auto_backups"] = read_extended_sample("auto-backups");
    assert_eq!(last_backup(&body)["state"], "stored");
    body["auto_backups"].as_object_mut().unwrap().remove("last_upload_time");
    let reason = "invalid response from the server: missing field `last_upload_time`";
    assert_eq!(last_backup(&body), json!({"state": "unknown", "reason": reason}));
}
