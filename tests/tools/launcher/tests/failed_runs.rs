//! Checks what a failed or killed test run leaves behind. Each test runs itself again, in the role of that run.

use std::env;
use std::io::{self, Read as _};
use std::process::{Command, Output, Stdio};

use launcher::{ServerProcess, Signal};
use rustix::process::{getpid, kill_process};
use test_wait::poll_until;

const INNER_RUN: &str = "LAUNCHER_INNER_RUN";

fn run_again(test: &str, argument: &str) -> io::Result<Output> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["--exact", test]).env(INNER_RUN, argument);
    command.env_remove("RUST_TEST_NOCAPTURE").stdin(Stdio::null()).output()
}

/// Starts a process that opens `file` for writing, logs a line, and keeps running.
fn start_server(file: &str) -> io::Result<ServerProcess> {
    let mut command = Command::new("sh");
    command.args(["-c", r#"exec >"$0"; echo "ready to serve" >&2; exec sleep 600"#, file]);
    let server = ServerProcess::spawn_for_test(command)?;
    poll_until("the log line", || server.log().contains("ready").then_some(()))?;
    Ok(server)
}

#[test]
fn failed_test_prints_the_log() {
    if let Ok(file) = env::var(INNER_RUN) {
        let _server = start_server(&file).unwrap();
        panic!("deliberate failure");
    }
    let output = run_again("failed_test_prints_the_log", "/dev/null").unwrap();
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("ready to serve"),
        "{output:?}"
    );
}

#[test]
fn killed_run_leaves_no_server() {
    if let Ok(file) = env::var(INNER_RUN) {
        let _server = start_server(&file).unwrap();
        kill_process(getpid(), Signal::KILL).unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("pipe").to_str().unwrap().to_owned();
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    // The pipe ends when the server exits, even if no process reaps it.
    let path = pipe.clone();
    let reader = std::thread::spawn(move || std::fs::File::open(path).unwrap().read(&mut [0]).unwrap());
    let output = run_again("killed_run_leaves_no_server", &pipe).unwrap();
    assert_eq!(output.status.code(), None, "{output:?}");
    poll_until("the server to exit", || reader.is_finished().then_some(())).unwrap();
}
