//! The entry point of the container image: which flags the environment makes (docs/operations/docker.md).

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

/// Runs the entry point where `quorlited` prints its words, one a line.
fn enter(environment: &[(&str, &str)], words: &[&str]) -> Output {
    let bin = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("quorlited", "printf '%s\\n' \"$@\""),
        ("hostname", "[ \"$1\" = -f ] && echo db1.lan || echo db1"),
        ("sleep", "echo \"sleeps $1\""),
    ] {
        let path = bin.path().join(name);
        std::fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/image/docker-entrypoint.sh");
    Command::new("/bin/sh")
        .arg(script)
        .args(words)
        .env_clear()
        .env("PATH", format!("{}:/usr/bin:/bin", bin.path().display()))
        .envs(environment.iter().copied())
        .output()
        .unwrap()
}

fn says(environment: &[(&str, &str)], words: &[&str]) -> Vec<String> {
    let output = enter(environment, words);
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::to_owned).collect()
}

const DEFAULTS: [&str; 5] = [
    "-node-id=db1",
    "-http-addr=0.0.0.0:4001",
    "-http-adv-addr=db1.lan:4001",
    "-raft-addr=0.0.0.0:4002",
    "-raft-adv-addr=db1.lan:4002",
];

#[test]
fn flags_come_from_the_environment_then_from_the_words() {
    let data = "/rqlite/file/data";
    assert_eq!(says(&[], &["run"]), [&DEFAULTS[..], &[data]].concat());
    assert_eq!(
        says(&[], &["-disco-config={\"name\": \"x y\"}", "-fk"]),
        [&DEFAULTS[..], &["-disco-config={\"name\": \"x y\"}", "-fk", data]].concat()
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
    assert_eq!(says(&all, &["run"]), named.split('|').collect::<Vec<_>>());
}

#[test]
fn other_words_are_commands() {
    assert_eq!(says(&[("NODE_ID", "x")], &["echo", "a  b"]), ["a  b"]);
}

#[test]
fn pods_wait_for_their_name() {
    let pod = ("KUBERNETES_SERVICE_HOST", "10.0.0.1");
    assert_eq!(says(&[pod], &["run"])[0], "sleeps 5");
    assert_eq!(says(&[pod, ("START_DELAY", "2")], &["run"])[0], "sleeps 2");
}

#[test]
fn extensions_have_the_names_of_rqlites_image() {
    let words = says(&[("SQLITE_EXTENSIONS", "sqlite-vec,misc percentile")], &["run"]);
    assert_eq!(words[5], "-extensions=vec,regexp,uuid,percentile");
    let refused = |environment: &[(&str, &str)], words: &[&str]| {
        let output = enter(environment, words);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let missing = refused(&[("SQLITE_EXTENSIONS", "misc,icu")], &["run"]);
    assert!(missing.contains("there is no icu here"), "{missing}");
    let both = refused(
        &[("CUSTOM_SQLITE_EXTENSIONS_PATH", "/x.so")],
        &["-extensions-path=/y.so"],
    );
    assert!(both.contains("not by both"), "{both}");
}
