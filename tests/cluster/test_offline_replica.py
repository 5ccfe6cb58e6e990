"""An offline read replica blocks no maintenance, and rejoins by itself only if the leader has reaped it."""

import signal
import subprocess
import time

import pytest

from harness.cluster import output, wait_for

pytestmark = pytest.mark.replicas

REAP_TIMEOUT_S = 3


def start_pair(make_cluster, leader_flags=()):
    leader = make_cluster(1, flags=leader_flags).start().leader()
    leader.execute("CREATE TABLE t(v)")
    (replica,) = make_cluster(1, flags=["-raft-non-voter", "-join", leader.raft_addr]).nodes
    replica.name = "kiosk"
    replica.start().wait_ready()
    return leader, replica


def has_replica(leader):
    return len(leader.status("store.nodes")) == 2


def remove_replica(leader):
    assert leader.request("DELETE", "/remove", {"id": "kiosk"}).status == 200


def test_reaped_replica_rejoins_but_a_removed_one_stays_out(make_cluster):
    leader, replica = start_pair(make_cluster, ["-raft-reap-read-only-node-timeout", f"{REAP_TIMEOUT_S}s"])
    for rows in (1, 2):
        replica.process.send_signal(signal.SIGSTOP)
        wait_for(lambda: not has_replica(leader), "the removal")
        leader.execute("INSERT INTO t VALUES (1)")
        replica.process.send_signal(signal.SIGCONT)
        wait_for(lambda: replica.query("SELECT count(*) FROM t") == [[rows]], "the replica's return")

    remove_replica(leader)
    time.sleep(3 * REAP_TIMEOUT_S)
    assert not has_replica(leader)


def test_removed_replica_stays_out_if_the_leader_reaps_none(make_cluster):
    leader, replica = start_pair(make_cluster)
    replica.process.send_signal(signal.SIGSTOP)
    remove_replica(leader)
    time.sleep(REAP_TIMEOUT_S)
    replica.process.send_signal(signal.SIGCONT)
    wait_for(lambda: b"was removed" in replica.request("GET", "/readyz").body, "the diagnosis")
    assert not has_replica(leader)


def test_rolling_restart_skips_and_names_an_offline_replica(make_cluster, shell):
    leader, replica = start_pair(make_cluster)
    replica.kill()
    command = [shell, "rolling-restart", "-p", str(leader.http_port), "--timeout", "30s"]
    command += ["--command", f'test "$NODE_ID" = {leader.name} && kill -9 {leader.process.pid}']
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as restart:
        wait_for(lambda: not leader.is_running(), "the restart command")
        leader.start()
        printed, _ = restart.communicate()
    assert restart.returncode == 0
    assert "kiosk: skipped because this read replica is offline" in printed


@pytest.mark.parametrize("catch_up", ["log", "snapshot"])
def test_replica_that_returns_without_a_new_extension_stops_applying(make_cluster, tmp_path, catch_up):
    (tmp_path / "pricing.c").write_text("int sqlite3_extension_init(void *db, char **error, void *api) { return 0; }")
    output("cc", "-shared", "-fPIC", "-o", "pricing.so", "pricing.c", cwd=tmp_path)
    flags = ["-extensions-path", tmp_path / "pricing.so"]
    leader, replica = start_pair(make_cluster)
    replica.kill()
    leader.kill()
    leader.start(flags).wait_ready()
    wait_for(lambda: "skipped=kiosk" in leader.log.read_text().replace('"', ""), "the extension change")
    leader.execute("INSERT INTO t VALUES (1)")
    if catch_up == "snapshot":
        assert leader.request("POST", "/snapshot?trailing_logs=1").status == 200

    def is_paused():
        leader.execute("INSERT INTO t VALUES (2)")
        problems = leader.request("GET", "/quorlite/problems").json()["problems"]
        return any(each["name"] == "apply_paused" and "pricing.so" in each["description"] for each in problems)

    replica.start()
    wait_for(is_paused, "the replica's problem", poll_s=0.5)
    count = "SELECT count(*) FROM t"
    assert replica.query(count) < leader.query(count)
    replica.kill()
    replica.start(flags).wait_ready()
    assert replica.query(count, "linearizable") == leader.query(count)
