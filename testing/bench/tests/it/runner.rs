//! Tests the runner, using shell scripts in place of the load generator and the server.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const VALID_REPORT_SCRIPT: &str = r#"echo '{"valid":true,"rows_per_s":1234.0,"acknowledged":100,"failures":{},
    "latency_us":{"p50":1500.0,"p99":2500.0,"max":3500.0}}'"#;

fn write_script(dir: &Path, name: &str, text: &str) -> PathBuf {
    let path = dir.join(name);
    std::fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
    std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)).unwrap();
    path
}

fn run_bench(dir: &Path, args: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorlite-bench"));
    command
        .args(["--rounds", "2", "--seconds", "0.1", "--only", "durable writes", "--dir"])
        .arg(dir);
    command.args(args).output().unwrap()
}

#[test]
fn baselines_are_measured_without_a_server() {
    let dir = tempfile::tempdir().unwrap();
    let quorlite = write_script(dir.path(), "quorlite", VALID_REPORT_SCRIPT);
    let json = dir.path().join("figures.json");
    let output = run_bench(
        dir.path(),
        &[
            "--quorlite",
            quorlite.to_str().unwrap(),
            "--json",
            json.to_str().unwrap(),
        ],
    );
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(
        text.contains("| bare write server, 64 clients | 1,234 | 1.500 | 2.500 |"),
        "{text}"
    );
    assert!(text.contains("| raw disk, fsyncs of a 256-byte record |"), "{text}");
    let json = std::fs::read_to_string(json).unwrap();
    assert!(json.contains(r#""samples":[[1234.0,null],[1234.0,null]]"#), "{json}");
    // The runner must remove its temporary directories, which leaves only the script and the JSON results.
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 2);
}

#[test]
fn server_startup_failure_is_reported_without_aborting() {
    let dir = tempfile::tempdir().unwrap();
    let quorlite = write_script(dir.path(), "quorlite", VALID_REPORT_SCRIPT);
    let quorlited = write_script(dir.path(), "quorlited", "echo 'flag not known' >&2; exit 2");
    let args = [
        "--quorlite",
        quorlite.to_str().unwrap(),
        "--quorlited",
        quorlited.to_str().unwrap(),
    ];
    let output = run_bench(dir.path(), &args);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}");
    let reason = "n/a: the server exited with exit status: 2: flag not known";
    assert!(
        text.contains(&format!("| durable writes, 8 clients | 5,467 | {reason} |")),
        "{text}"
    );
    assert!(
        text.contains(&format!("| durable writes, 3 nodes, 8 clients | 1,437 | {reason} |")),
        "{text}"
    );
    assert!(
        text.contains(&format!("| start to ready, empty | 1,200–2,000 ms | {reason} |")),
        "{text}"
    );
}

#[test]
fn baseline_failure_aborts_the_run() {
    let dir = tempfile::tempdir().unwrap();
    let quorlite = write_script(dir.path(), "quorlite", "echo 'quorlite: unknown workload' >&2; exit 2");
    let output = run_bench(dir.path(), &["--quorlite", quorlite.to_str().unwrap()]);
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("unknown workload"));
    let output = run_bench(dir.path(), &["--quorlite", "/nowhere/quorlite"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("could not find /nowhere/quorlite"));
}
