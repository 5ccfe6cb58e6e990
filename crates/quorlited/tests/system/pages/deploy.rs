//! Tests `quorlite deploy` on the simulated machines of `production.sh`.

use std::fs;

use super::{SESSION_PRELUDE, run_shell_session};

const HELPERS: &str = r#"
. "$ROOT/crates/quorlited/tests/system/pages/production.sh"

# fails_with TEXT ARG…: checks that `quorlite deploy ARG…` fails with TEXT.
fails_with() {
  if quorlite deploy "${@:2}" </dev/null 2>errors; then exit 1; fi
  cat errors
  grep -qF -- "$1" errors
}

# hosts_with TEXT FILE: lists the hosts on which FILE contains TEXT.
hosts_with() {
  (cd "$PAGE/machines" && grep -ls "$1" */etc/quorlite-clusters/shop/"$2" | cut -d / -f 1 | xargs)
}

# Prints a value that changes if a node restarts, or its program or settings are written.
snapshot() {
  find "$PAGE"/machines/*/{etc,usr,pid} -printf '%p %C@\n' | sha256sum
}
exec 2>&1
trap 'echo "failed: $BASH_COMMAND"' ERR
"#;

fn run_script(script: &str) {
    run_script_on_hosts("db1.lan db2.lan db3.lan", script);
}

fn run_script_on_hosts(hosts: &str, script: &str) {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("home")).unwrap();
    let session = format!("{SESSION_PRELUDE}INITIAL_HOSTS='{hosts}'\n{HELPERS}{script}");
    let output = run_shell_session(dir.path(), &session);
    let printed = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&printed));
}

#[test]
fn only_the_latest_directory_replaces_files() {
    run_script(include_str!("deploy_files.sh"));
}

#[test]
fn added_node_must_be_named_and_an_invalid_flag_reaches_one_node() {
    run_script(include_str!("deploy_nodes.sh"));
}

/// An interrupted run leaves a process that is older than its files. A restart would add a removed node again.
#[test]
fn only_outdated_members_are_restarted() {
    run_script(
        r#"
        touch "$PAGE"/machines/db{2,3}.lan/etc/quorlite-clusters/shop/cluster.conf
        quorlite node transfer-leadership db1.lan
        quorlite node remove db3.lan
        fails_with 'db3.lan: the node is not a member' cluster | tee output
        grep 'not current: db3.lan$' output
        [ "$(grep restarting output)" = 'db2.lan: restarting' ]
        "#,
    );
}

#[test]
fn weakening_backups_or_authentication_needs_a_confirmation() {
    run_script_on_hosts("db1.lan", include_str!("deploy_confirmation.sh"));
}

#[test]
fn failed_backup_check_stops_every_run() {
    run_script_on_hosts("db1.lan db2.lan", include_str!("deploy_backups.sh"));
}

#[test]
fn unreachable_port_is_distinguished_from_rejected_credentials() {
    run_script(
        r#"
        if unshare --net quorlite deploy cluster db1.lan --timeout 1s 2>errors; then exit 1; fi
        grep 'db1.lan:4001 is unreachable.*needs the HTTP port' errors
        echo wrong >cluster/clients/admin.password
        fails_with 'rejected the credentials in clients/admin.password' cluster db1.lan --timeout 1s
        "#,
    );
}
