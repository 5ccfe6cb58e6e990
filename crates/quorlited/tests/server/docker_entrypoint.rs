//! Tests how the container image's entry point converts environment variables to flags (docs/operations/docker.md).

use std::path::Path;
use std::process::{Command, Output};

/// Runs the entry point with a fake `quorlited` that prints its arguments, one per line.
fn run_entrypoint(environment: &[(&str, &str)], args: &[&str]) -> Output {
    let bin = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("quorlited", "printf '%s\\n' \"$@\""),
        ("hostname", "[ \"$1\" = -f ] && echo db1.lan || echo db1"),
        ("sleep", "echo \"sleeps $1\""),
    ] {
        // Write the file in a child process. If this process opened it, a process that another test is spawning could
        // inherit the descriptor, and executing the file would fail with "Text file busy".
        let mut install = Command::new("/bin/sh");
        install.args(["-c", r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#]);
        assert!(install.arg(bin.path().join(name)).arg(text).status().unwrap().success());
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/image/docker-entrypoint.sh");
    Command::new("/bin/sh")
        .arg(script)
        .args(args)
        .env_clear()
        .env("PATH", format!("{}:/usr/bin:/bin", bin.path().display()))
        .envs(environment.iter().copied())
        .output()
        .unwrap()
}

fn run_entrypoint_for_lines(environment: &[(&str, &str)], args: &[&str]) -> Vec<String> {
    let output = run_entrypoint(environment, args);
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

#[test]
fn dockerfile_provides_the_commands_of_the_packaged_image() {
    let list_commands = |text: &'static str, start| {
        let (_, rest) = text.split_once(start).unwrap();
        let (list, _) = rest.split_once('"').unwrap();
        Vec::from_iter(list.split_whitespace().filter(|word| *word != "\\"))
    };
    let built = list_commands(
        include_str!("../../../../deploy/image/Dockerfile"),
        "BUSYBOX_COMMANDS=\"",
    );
    let packaged = list_commands(include_str!("../../../../scripts/lib/image.py"), "COMMANDS = \"\"\"");
    assert_eq!(built, packaged);
    assert!(built.contains(&"wget"), "rqlite's health checks use wget");
}

const DEFAULT_FLAGS: [&str; 5] = [
    "-node-id=db1",
    "-http-addr=0.0.0.0:4001",
    "-http-adv-addr=db1.lan:4001",
    "-raft-addr=0.0.0.0:4002",
    "-raft-adv-addr=db1.lan:4002",
];

#[test]
fn flags_come_from_the_environment_and_then_the_arguments() {
    let data = "/rqlite/file/data";
    assert_eq!(
        run_entrypoint_for_lines(&[], &["run"]),
        [&DEFAULT_FLAGS[..], &[data]].concat()
    );
    assert_eq!(
        run_entrypoint_for_lines(&[], &["-disco-config={\"name\": \"x y\"}", "-fk"]),
        [&DEFAULT_FLAGS[..], &["-disco-config={\"name\": \"x y\"}", "-fk", data]].concat()
    );
    let all = [
        ("NODE_ID", "a b*"),
        ("HTTP_ADDR", "h:1"),
        ("HTTP_ADV_ADDR", "h:2"),
        ("RAFT_ADDR", "r:1"),
        ("RAFT_ADV_ADDR", "r:2"),
        ("DATA_DIR", "/my data"),
        ("ENABLE_FK", "no"),
        ("CUSTOM_SQLITE_EXTENSIONS_PATH", "/x.so"),
    ];
    let named = "-node-id=a b*|-http-addr=h:1|-http-adv-addr=h:2|-raft-addr=r:1|-raft-adv-addr=r:2|-fk|-extensions-path=/x.so|/my data";
    assert_eq!(
        run_entrypoint_for_lines(&all, &["run"]),
        named.split('|').collect::<Vec<_>>()
    );
}

#[test]
fn ephemeral_node_gets_no_default_data_directory() {
    for args in [&["-ephemeral", "-fk"], &["-fk", "--ephemeral=true"]] {
        assert_eq!(run_entrypoint_for_lines(&[], args), [&DEFAULT_FLAGS[..], args].concat());
    }
    let disabled = run_entrypoint_for_lines(&[], &["-ephemeral", "-ephemeral=false"]);
    assert_eq!(disabled.last().unwrap(), "/rqlite/file/data");
    // The server rejects this combination, so nobody expects the data to be in that directory.
    let explicit = run_entrypoint_for_lines(&[("DATA_DIR", "/data")], &["-ephemeral"]);
    assert_eq!(explicit.last().unwrap(), "/data");
}

#[test]
fn non_flag_arguments_are_executed_as_a_command() {
    assert_eq!(
        run_entrypoint_for_lines(&[("NODE_ID", "x")], &["echo", "a  b"]),
        ["a  b"]
    );
}

#[test]
fn kubernetes_pods_delay_startup() {
    let pod = ("KUBERNETES_SERVICE_HOST", "10.0.0.1");
    assert_eq!(run_entrypoint_for_lines(&[pod], &["run"])[0], "sleeps 5");
    assert_eq!(
        run_entrypoint_for_lines(&[pod, ("START_DELAY", "2")], &["run"])[0],
        "sleeps 2"
    );
}

#[test]
fn extension_names_from_the_rqlite_image_are_translated() {
    let args = run_entrypoint_for_lines(&[("SQLITE_EXTENSIONS", "sqlite-vec,misc percentile")], &["run"]);
    assert_eq!(args[5], "-extensions=vec,regexp,uuid,percentile");
    let rejected = |environment: &[(&str, &str)], args: &[&str]| {
        let output = run_entrypoint(environment, args);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let missing = rejected(&[("SQLITE_EXTENSIONS", "misc,icu")], &["run"]);
    assert!(missing.contains("unknown extension icu"), "{missing}");
    let both = rejected(
        &[("CUSTOM_SQLITE_EXTENSIONS_PATH", "/x.so")],
        &["-extensions-path=/y.so"],
    );
    assert!(both.contains("cannot be combined"), "{both}");
}
