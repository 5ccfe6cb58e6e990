//! End-to-end tests of the server's command line and startup errors.

use std::path::Path;
use std::process::Command;

use http_wire::Request;
use launcher::{Addresses, ServerProcess, Signal, TestServer, is_ready};
use test_wait::poll_until;

use crate::support::server::{run_quorlited, temp_data_dir};

#[test]
fn usage_errors_have_the_expected_exit_code_and_message() {
    for (args, code, text) in [
        (&[][..], 1, "data directory path argument is missing"),
        (&["-fk"], 1, "fatal: data directory path is required\n"),
        (&["-fk", " "], 1, "fatal: data directory path is required\n"),
        (&["-bogus"], 2, "flag provided but not defined: -bogus\n"),
        (&["-version", "-bogus"], 2, "flag provided but not defined: -bogus\n"),
        (
            &["-http-adr=x"],
            2,
            "flag provided but not defined: -http-adr\nDid you mean -http-addr? ",
        ),
        (&["-node-id"], 2, "flag needs an argument: -node-id\n"),
        (
            &["-raft-snap", "x", "d"],
            2,
            "invalid value \"x\" for flag -raft-snap: parse error\n",
        ),
        (
            &["-fk=maybe", "d"],
            2,
            "invalid boolean value \"maybe\" for -fk: parse error\n",
        ),
        (
            &["d", "-version"],
            1,
            "arguments after data directory (DIR) are not accepted ([-version])\n",
        ),
        (&["-join", "x", "d"], 1, "fatal: -join entry \"x\" must be host:port\n"),
        (
            &["-join", "http://host1:4001", "d"],
            1,
            "fatal: -join takes Raft addresses (host:port), not URLs such as http://host1:4001",
        ),
        (&["check"], 2, "required arguments were not provided"),
    ] {
        let (exit, out, err) = run_quorlited(args);
        assert_eq!(exit, Some(code), "{args:?}: {err}");
        assert!(err.contains(text), "{args:?}: {err}");
        assert_eq!(out, "");
        if code == 2 && args != ["check"] {
            assert_eq!(err.lines().count(), 2, "{err}");
            assert!(err.ends_with("Run quorlited --help to list all flags.\n"), "{err}");
        }
    }
}

/// See "Flag names" in `CONTRIBUTING.md`. The unit tests of `flags` check the server's own flags.
#[test]
fn options_of_both_binaries_put_the_kind_of_setting_last() {
    for name in ["quorlite", "quorlited"] {
        let program = launcher::find_program(name);
        let output = Command::new(program).args(["generate", "fish"]).output().unwrap();
        let script = String::from_utf8(output.stdout).unwrap();
        let options = Vec::from_iter(
            script
                .split(" -l ")
                .skip(1)
                .filter_map(|rest| rest.split_whitespace().next()),
        );
        assert!(options.contains(&"json"), "{script}");
        for option in options {
            let mut subject = option.trim_end_matches("-max").rsplit('-').skip(1);
            assert!(
                !subject.any(|word| ["max", "min", "limit", "timeout", "interval", "file"].contains(&word)),
                "{name} --{option}"
            );
        }
    }
}

#[test]
fn generates_man_pages_and_completion_scripts() {
    for (shell, flag) in [
        ("bash", " -http-addr)"),
        ("zsh", "'-http-addr="),
        ("fish", " -o http-addr "),
    ] {
        let (exit, script, err) = run_quorlited(&["generate", shell]);
        assert_eq!(exit, Some(0), "{shell}: {err}");
        assert!(script.contains(flag) && script.contains("drop-old"), "{script}");
    }
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path().join("man1");
    let (exit, _, err) = run_quorlited(&["generate", "man", directory.to_str().unwrap()]);
    assert_eq!(exit, Some(0), "{err}");
    for (page, text) in [
        ("quorlited.1", r"\-\-http\-addr"),
        ("quorlited-recover.1", r"\-\-single\-node"),
        ("quorlited-setup.1", r"\-\-replica"),
        ("quorlited-user-rotate.1", r"\-\-drop\-old"),
        ("quorlited-backup-key.1", "key_file"),
    ] {
        let content = std::fs::read_to_string(directory.join(page)).unwrap();
        assert!(content.contains(text), "{page}: {content}");
    }
    for (args, code, text) in [
        (&["generate", "man"][..], 2, "not provided:\n  <DIRECTORY>"),
        (&["generate", "bash", "d"], 1, "only `generate man` takes a directory"),
        (
            &["generate", "man", "/dev/null/d"],
            1,
            "could not write the man pages to /dev/null/d",
        ),
    ] {
        let (exit, _, err) = run_quorlited(args);
        assert!(exit == Some(code) && err.contains(text), "{args:?}: {err}");
    }
}

#[test]
fn help_and_version_subcommands_print_to_stdout() {
    for args in [&["-h"][..], &["-help"], &["--help"], &["-h", "-bogus"], &["help"]] {
        let (exit, out, err) = run_quorlited(args);
        assert_eq!((exit, err.as_str()), (Some(0), ""), "{args:?}");
        assert!(out.contains("Usage: quorlited [flags] <data directory>\n"), "{out}");
        assert!(out.find("Examples:") < out.find("-node-id"), "{out}");
    }
    let (exit, out, _) = run_quorlited(&["version"]);
    assert_eq!(exit, Some(0));
    assert!(out.starts_with(&format!("quorlited {}", service::VERSION)), "{out}");
}

#[tokio::test]
async fn first_start_in_a_non_empty_directory_is_logged() {
    let (temp_dir, _) = temp_data_dir();
    let dir = temp_dir.path().join("project");
    std::fs::create_dir(&dir).unwrap();
    for name in ["README", "main.py"] {
        std::fs::write(dir.join(name), "mine").unwrap();
    }
    let message = "creating a new node in a non-empty directory";
    let first = TestServer::start(&dir, &[]).await;
    first.wait_for_log(message).await;
    let log = first.log();
    assert!(
        log.lines()
            .any(|line| line.contains(message) && line.contains("others=2")),
        "{log}"
    );
    first.stop().await;
    let second = TestServer::start(&dir, &[]).await;
    assert!(!second.log().contains(message), "{}", second.log());
    second.stop().await;
}

#[tokio::test]
async fn readyz_fails_during_the_stop_delay() {
    let (_temp_dir, dir) = temp_data_dir();
    let mut server = TestServer::start(&dir, &["-stop-delay=30s"]).await;
    server.send_signal("TERM");
    let response = server.wait_for("/readyz", |response| response.status == 503).await;
    assert!(response.body.ends_with("node is stopping"), "{}", response.body);
    assert_eq!(server.get("/readyz?noleader").await.status, 200);
    assert_eq!(
        server.post_text("/db/execute", "[\"CREATE TABLE t(x)\"]").await,
        "{\"results\":[{}]}"
    );
    server.send_signal("KILL");
    server.wait_for_exit().await;
}

#[test]
fn version_flag_prints_one_line_to_stderr() {
    let (exit, out, err) = run_quorlited(&["-version"]);
    assert_eq!((exit, out.as_str()), (Some(0), ""));
    let args: Vec<&str> = err.trim_end().split(' ').collect();
    assert_eq!(args[..2], ["quorlited", service::VERSION]);
    assert!(args[5].starts_with("sqlite3."), "{err}");
    assert_eq!(err.lines().count(), 1);
}

#[tokio::test]
async fn port_in_use_fails_startup() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let free = Addresses::free();
    for (addresses, flag) in [
        (
            Addresses {
                http: taken.local_addr().unwrap().to_string(),
                raft: free.raft.clone(),
            },
            "-http-addr",
        ),
        (
            Addresses {
                http: free.http.clone(),
                raft: taken.local_addr().unwrap().to_string(),
            },
            "-raft-addr",
        ),
    ] {
        let (_temp_dir, dir) = temp_data_dir();
        let mut server = TestServer::spawn(&dir, &addresses, &[]);
        assert_eq!(server.wait_for_exit().await.code(), Some(1));
        assert!(!dir.exists(), "nothing should be written before the ports are bound");
        let text = format!("({flag}): Address already in use");
        assert!(server.log().contains(&text), "{}", server.log());
        assert_eq!(server.log().matches("in use").count(), 1, "{}", server.log());
    }
}

#[tokio::test]
async fn second_process_on_a_data_directory_fails() {
    let (_temp_dir, dir) = temp_data_dir();
    let first = TestServer::start(&dir, &[]).await;
    let mut second = TestServer::spawn(&dir, &Addresses::free(), &[]);
    assert_eq!(second.wait_for_exit().await.code(), Some(1));
    assert!(second.log().contains("is used by another process"), "{}", second.log());
    assert_eq!(first.get("/readyz").await.status, 200);
    first.stop().await;
}

#[tokio::test]
async fn unusable_data_directory_fails_startup() {
    let (temp_dir, _) = temp_data_dir();
    let file = temp_dir.path().join("file");
    std::fs::write(&file, "no directory").unwrap();
    let foreign = temp_dir.path().join("foreign");
    std::fs::create_dir(&foreign).unwrap();
    std::fs::write(foreign.join("raft.db"), "another's").unwrap();
    for (dir, text) in [
        (file.join("below"), "create data directory"),
        (file, "quorlite restore file"),
        (foreign, "raft.db"),
    ] {
        let mut server = TestServer::spawn(&dir, &Addresses::free(), &[]);
        assert_eq!(server.wait_for_exit().await.code(), Some(1), "{dir:?}");
        assert!(server.log().contains(text), "{}", server.log());
        assert!(server.log().contains("fatal: "), "{}", server.log());
    }
}

#[tokio::test]
async fn non_utf8_paths_and_arguments_are_tolerated() {
    let (temp_dir, _) = temp_data_dir();
    let place = format!("\"$(printf '{}/d\\351')\"", temp_dir.path().display());
    let setup = format!("mkdir {place}; cd {place}; set -- -node-id \"$(printf 'n\\351')\" \"$@\"");
    let server = TestServer::start_in_shell(&setup, &[], Path::new("data"), &[]).await;
    assert_eq!(server.get("/status?key=extensions.names").await.body, "[]");
    assert!(server.get("/status?key=store.node_id").await.body.contains("n\u{fffd}"));
    server.stop().await;
}

/// Starts `quorlited -ephemeral` with `temp_dir` as the system's temporary directory. Returns the process and the first
/// line of its standard output, which is empty if the process exits first.
fn start_ephemeral_node(temp_dir: &Path, args: &[&str]) -> (ServerProcess, String) {
    let output = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "exec \"$@\" >\"$0\""]).arg(output.path());
    command
        .args([env!("CARGO_BIN_EXE_quorlited"), "-ephemeral"])
        .args(args)
        .env("TMPDIR", temp_dir);
    let mut node = ServerProcess::spawn_for_test(command).unwrap();
    let line = poll_until("the URL", || {
        let text = std::fs::read_to_string(output.path()).unwrap();
        (text.ends_with('\n') || node.try_wait().unwrap().is_some()).then_some(text)
    });
    (node, line.unwrap())
}

#[test]
fn ephemeral_nodes_print_their_urls_when_ready_and_clean_up() {
    let temp_dir = tempfile::tempdir().unwrap();
    let count_directories = || std::fs::read_dir(temp_dir.path()).unwrap().count();
    // An `-ephemeral` node must ignore `-stop-delay`. If it applied the one-hour delay, the test would time out.
    let start = |signal| (start_ephemeral_node(temp_dir.path(), &["-stop-delay=1h"]), signal);
    let nodes = [Signal::TERM, Signal::INT].map(start);
    assert_eq!(count_directories(), 2);
    for ((mut node, line), signal) in nodes {
        let address = line
            .trim_end()
            .strip_prefix("http://")
            .unwrap_or_else(|| panic!("{}", node.log()));
        assert!(is_ready(address));
        let members = String::from_utf8(Request::get("/nodes").send(address).unwrap().body).unwrap();
        assert!(
            members.contains(address) && !members.contains("127.0.0.1:0"),
            "{members}"
        );
        node.send_signal(signal).unwrap();
        let status = poll_until("the exit", || node.try_wait().unwrap()).unwrap();
        assert!(status.success(), "{}", node.log());
    }
    assert_eq!(count_directories(), 0);
    let (failed, line) = start_ephemeral_node(temp_dir.path(), &["-auth", "/no/such/file"]);
    assert_eq!((line.as_str(), count_directories()), ("", 0), "{}", failed.log());
}
