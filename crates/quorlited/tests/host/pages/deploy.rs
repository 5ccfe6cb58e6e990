//! Tests `quorlite deploy` on the simulated machines of `production.sh`.

use std::fs;

use super::{SESSION_PRELUDE, run_shell_session};

const HELPERS: &str = r#"
. "$ROOT/crates/quorlited/tests/host/pages/production.sh"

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

mkdir killer
cat >killer/ssh <<'END'
#!/bin/bash
script=$(cat)
if grep -q "$KILL_PATTERN" <<<"$script"; then kill -9 $PPID; else exec "$PAGE/bin/ssh" "$@" <<<"$script"; fi
END
chmod +x killer/ssh

# kill_deploy_before PATTERN ARG…: kills `quorlite deploy ARG…` when it sends a matching command to a host.
kill_deploy_before() {
  local status=0
  KILL_PATTERN=$1 PATH=$PWD/killer:$PATH quorlite deploy "${@:2}" || status=$?
  [ $status = 137 ]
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

fn run_upgrade_script(hosts: &str, script: &str) {
    run_script_on_hosts(hosts, &format!("{}{script}", include_str!("deploy_upgrade.sh")));
}

#[test]
fn sqlite_upgrade_continues_after_deploy_and_the_leader_are_killed() {
    run_upgrade_script(
        "db1.lan db2.lan db3.lan",
        r#"
        before=$(snapshot)
        quorlite deploy cluster --package next.deb --dry-run | grep 'writes will be paused'
        fails_with 'only some voters' cluster db3.lan --package next.deb
        [ "$(snapshot)" = "$before" ]

        kill_deploy_before '^restart_node ' cluster --package next.deb
        [ "$(grep -l next-server "$PAGE"/machines/*/usr/bin/quorlited | wc -l)" = 3 ]
        writes_are paused
        quorlite node transfer-leadership db3.lan
        kill -9 "$(cat "$PAGE/machines/db3.lan/pid")"
        fails_with 'writes are still paused' cluster --package next.deb
        ssh db3.lan sudo systemctl start quorlited@shop
        ends_paused cluster db2.lan --package next.deb --yes

        # The installed program suffices, as it must for a second cluster on these hosts.
        quorlite deploy cluster
        check_upgraded
        "#,
    );
}

#[test]
fn sqlite_upgrade_resumes_and_takes_a_backup_after_the_last_restart() {
    run_upgrade_script(
        "db1.lan",
        r#"
        echo '{"type": "file", "interval": "24h", "continuous": true, "sub": {"dir": "'$PWD'/b", "name": "db"}}' \
          >cluster/shared/backup.json
        echo QUORLITED_FLAGS=-auto-backup=backup.json >cluster/shared/quorlited.conf
        quorlited setup cluster
        quorlite deploy cluster >output
        if grep paus output; then exit 1; fi

        kill_deploy_before '^restart_node ' cluster --package next.deb
        ssh db1.lan sudo systemctl restart quorlited@shop
        writes_are paused
        kill_deploy_before '^record_pending_step backup' cluster --package next.deb
        writes_are on
        quorlite deploy cluster --package next.deb | grep 'stored a backup'
        check_upgraded
        "#,
    );
}

#[test]
fn sqlite_upgrade_keeps_the_pause_of_an_operator() {
    run_upgrade_script(
        "db1.lan",
        r"
        quorlite settings set writes=paused
        kill_deploy_before '^restart_node ' cluster --package next.deb
        ends_paused cluster --package next.deb
        quorlite settings set writes=on
        check_upgraded
        ",
    );
}

#[test]
fn sqlite_upgrade_that_breaks_a_node_can_be_rolled_back() {
    run_upgrade_script(
        "db1.lan db2.lan db3.lan",
        r#"
        mv next-server working-server
        printf '#!/bin/sh\n[ "$1" = -version ] && exec %s -version\n' "$PWD/working-server" >next-server
        chmod +x next-server
        fails_with 'writes are still paused' cluster --package next.deb
        quorlite deploy cluster --package quorlite.deb
        writes_are on
        "#,
    );
}

/// The node rejects the new password at first, so its version is unknown when the upgrade is first planned.
#[test]
fn sqlite_upgrade_is_planned_again_with_new_credentials() {
    run_upgrade_script(
        "db1.lan",
        r#"
        quorlited setup cluster db2.lan db3.lan
        quorlited user rotate cluster admin >/dev/null
        . cluster/clients/admin.env
        fails_with 'no running voter reports its version' cluster db2.lan db3.lan --package next.deb
        fails_with 'db2.lan would start with SQLite' cluster db1.lan db2.lan db3.lan --package next.deb
        [ ! -e "$PAGE/machines/db2.lan/pid" ]

        # Empty nodes that are not named do not start, so they need no confirmation.
        quorlited user rotate cluster admin >/dev/null
        . cluster/clients/admin.env
        fails_with 'not current: db2.lan, db3.lan' cluster --package next.deb | grep 'resumed writes'
        check_upgraded
        "#,
    );
}

#[test]
fn sqlite_upgrade_with_broken_backups_leaves_writes_on() {
    run_upgrade_script(
        "db1.lan",
        r#"
        back_up_to() {
          echo '{"type": "file", "interval": "24h", "continuous": true, "sub": {"dir": "'$1'", "name": "db"}}' \
            >cluster/shared/backup.json
          quorlited setup cluster
        }
        echo QUORLITED_FLAGS=-auto-backup=backup.json >cluster/shared/quorlited.conf
        back_up_to /proc/missing
        fails_with 'did not pass' cluster --package next.deb
        writes_are on
        back_up_to "$PWD/first"
        quorlite deploy cluster --package next.deb --yes

        mv first moved
        touch first
        check_upgraded
        back_up_to "$PWD/second"
        fails_with 'deploy them first, with the running release' cluster --package quorlite.deb --yes
        writes_are on
        quorlite deploy cluster --package next.deb --yes
        quorlite deploy cluster --package quorlite.deb | grep 'resumed writes'
        "#,
    );
}

/// The server fails when it first runs, so the package's version is unknown when the upgrade is planned.
#[test]
fn sqlite_upgrade_that_was_not_planned_restarts_no_voter() {
    run_upgrade_script(
        "db1.lan",
        r#"
        mv next-server working-server
        printf '#!/bin/sh\nmv %s/working-server %s/next-server\nexit 1\n' "$PWD" "$PWD" >next-server
        chmod +x next-server
        fails_with 'repeat the command, which then pauses writes' cluster --package next.deb
        quorlite deploy cluster --package next.deb | grep 'resumed writes'
        check_upgraded
        "#,
    );
}

#[test]
fn unreproduced_commit_stops_restarts_unless_forced() {
    run_script_on_hosts(
        "db1.lan",
        r#"
        restart='ssh db1.lan sudo systemctl restart quorlited@shop'
        echo unreadable >"$PAGE/machines/db1.lan/var/lib/quorlite-clusters/shop/data/unreproduced"
        $restart
        until quorlite doctor | grep 'no voter had the logged result'; do sleep 0.1; done
        printf '!<arch>\nVersion: 1000.0\n' >next.deb
        before=$(snapshot)
        fails_with 'commit_not_reproduced on db1.lan' cluster --package next.deb --yes
        if quorlite rolling-restart --command "$restart" 2>errors; then exit 1; fi
        grep 'commit_not_reproduced on db1.lan' errors
        [ "$(snapshot)" = "$before" ]
        quorlite rolling-restart --command "$restart" --force
        grep --max-count=1 restarted <(quorlite deploy cluster --package next.deb --force)
        "#,
    );
}

#[test]
fn only_the_latest_directory_replaces_files() {
    run_script(include_str!("deploy_files.sh"));
}

/// The service user owns the settings directory, so a compromised node can put symbolic links there.
#[test]
fn root_does_not_write_through_links_in_the_settings_directory() {
    run_upgrade_script(
        "db1.lan",
        r#"
        settings=$PAGE/machines/db1.lan/etc/quorlite-clusters/shop
        mkdir protected
        echo secret >protected/file
        for name in .sqlite-upgrade.new .sqlite-upgrade .backup-checked; do ln -s "$PWD/protected/file" "$settings/$name"; done
        echo '{"type": "file", "interval": "24h", "continuous": true, "sub": {"dir": "'$PWD'/b", "name": "db"}}' \
          >cluster/shared/backup.json
        echo QUORLITED_FLAGS=-auto-backup=backup.json >cluster/shared/quorlited.conf
        quorlited setup cluster
        quorlite deploy cluster
        quorlite deploy cluster --package next.deb | grep 'resumed writes'
        check_upgraded
        [ "$(stat --format %a "$PAGE/machines/db1.lan/etc/quorlite-deploy/quorlited@shop")" = 700 ]

        ln -s "$PWD/protected" "$settings/replaced"
        echo edited >>"$settings/users.json"
        fails_with 'replaced is a symbolic link' cluster --overwrite --yes
        [ "$(ls protected)" = file ]
        [ "$(cat protected/file)" = secret ]
        "#,
    );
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
fn stopped_voter_keeps_its_settings_if_the_backup_check_fails() {
    run_script_on_hosts(
        "db1.lan",
        r#"
        ssh db1.lan sudo systemctl stop quorlited@shop
        echo QUORLITED_FLAGS=-auto-backup=backup.json >cluster/shared/quorlited.conf
        echo '{"type": "file", "interval": "24h", "sub": {"dir": "/proc/missing", "name": "db"}}' >cluster/shared/backup.json
        quorlited setup cluster
        fails_with 'the host has its previous settings again' cluster
        [ -z "$(hosts_with auto-backup quorlited.conf)" ]
        "#,
    );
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
