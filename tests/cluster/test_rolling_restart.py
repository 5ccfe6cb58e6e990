"""Checks that no write fails or stalls during a rolling restart under load.

Runs three nodes that are restarted whenever they exit, as a service manager would do. Ordinary clients, with no
idempotency keys or retries, write through `quorlite proxy` while `quorlite rolling-restart` restarts all nodes. The
longest gap between two acknowledged writes may be at most 300 ms.
"""

import socket
import statistics
import subprocess
import threading
import time

import pytest

from harness.cluster import die_with_parent, free_ports, wait_for
from harness.load import TABLE, Load, WriteHistory, wait_for_load

pytestmark = pytest.mark.cluster


GAP_MAX_S = 0.3
WRITERS = 8


class Supervisor(threading.Thread):
    """Restarts a node whenever it exits, and keeps its process ID in a file."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.is_stopped = False
        self.write_pid_file()
        self.start()

    def write_pid_file(self):
        (self.node.directory / "pid").write_text(str(self.node.process.pid))

    def run(self):
        while not self.is_stopped:
            self.node.process.wait()
            if not self.is_stopped:
                self.node.start()
                self.write_pid_file()


class ProgressMonitor(threading.Thread):
    """Polls the number of acknowledged writes every millisecond, and records when it increases."""

    def __init__(self, load):
        super().__init__(daemon=True)
        self.load = load
        self.times = []
        self.is_stopped = False
        self.start()

    def run(self):
        before = 0
        while not self.is_stopped and not self.load.stop.is_set():
            count = self.load.acknowledged_count()
            if count > before:
                before = count
                self.times.append(time.monotonic())
            time.sleep(0.001)

    def longest_gap(self):
        self.is_stopped = True
        self.join()
        return max(later - earlier for earlier, later in zip(self.times, self.times[1:]))


def restart(shell, cluster):
    """Runs `quorlite rolling-restart` and returns its output."""
    command = f"kill $(cat {cluster.directory}/$NODE_ID/pid)"
    args = [shell, "rolling-restart", "-p", str(cluster.nodes[0].http_port), "--command", command]
    done = subprocess.run(args, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, f"rolling-restart: {done.stdout}{done.stderr}"
    return done.stdout


def is_listening(port):
    """Returns whether `port` accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def cluster(make_cluster):
    cluster = make_cluster(flags=["-stop-delay=100ms"]).start()
    supervisors = [Supervisor(node) for node in cluster.nodes]
    yield cluster
    for supervisor in supervisors:
        supervisor.is_stopped = True


@pytest.fixture
def proxy_address(cluster, shell):
    (port,) = free_ports(1)
    command = [shell, "proxy", "-l", f"127.0.0.1:{port}", "-p", str(cluster.nodes[0].http_port)]
    with subprocess.Popen(command, preexec_fn=die_with_parent) as proxy:
        try:
            wait_for(lambda: is_listening(port), "proxy")
            yield "127.0.0.1", port
        finally:
            proxy.kill()


def test_no_write_fails_or_stalls(cluster, shell, proxy_address, scale):
    cluster.leader().execute(TABLE)
    history, gaps = WriteHistory(), []
    for _ in range(scale(5, short=1)):
        with Load(cluster, writers=WRITERS, timeout_s=30.0, resolve_address=lambda: proxy_address) as load:
            monitor = ProgressMonitor(load)
            wait_for_load(load, 200)
            print(restart(shell, cluster))
            gaps.append(monitor.longest_gap())
        writes = load.finish()
        assert not writes.errors
        history.add(writes)
    wait_for(lambda: all(node.is_ready() for node in cluster.nodes), "three nodes")
    cluster.wait_converged()
    history.check(cluster.nodes)
    cluster.check_equal()
    print(f"longest gap: {statistics.median(gaps) * 1000:.0f} ms (median), {max(gaps) * 1000:.0f} ms at worst")
    assert max(gaps) <= GAP_MAX_S
