"""Writes resume quickly after the leader fails or shuts down, and load alone causes no elections."""

import http.client
import itertools
import statistics
import threading
import time

import pytest

from harness.cluster import Connection, wait_for
from harness.load import INSERT, TABLE, Load, WriteHistory, wait_for_load

pytestmark = pytest.mark.cluster


MEDIAN_MAX_S = 1.0
WORST_MAX_S = 2.0
HANDOVER_MAX_S = 0.2
PROBE_TIMEOUT_S = 5.0
PROBE_PAUSE_S = 0.005
SETTLE_S = 1.0


class Probe(threading.Thread):
    """Continuously writes to one node, and records when each successful write was sent and acknowledged."""

    def __init__(self, node, number):
        super().__init__(daemon=True)
        self.node = node
        self.number = number
        self.stopping = threading.Event()
        self.acknowledged = []
        self.unknown = []
        self.sent = []

    def run(self):
        connection, count = Connection(self.node.http_port, PROBE_TIMEOUT_S), 0
        while not self.stopping.is_set():
            key, count = f"probe{self.number}-{self.node.name}-{count}", count + 1
            sent = time.monotonic()
            try:
                error = connection.request("POST", "/db/execute", [[INSERT, key, ""]]).error
            except (OSError, http.client.HTTPException) as io_error:
                error = io_error
            if error is None:
                self.acknowledged.append(key)
                self.sent.append((sent, time.monotonic()))
            else:
                self.unknown.append(key)
                self.stopping.wait(PROBE_PAUSE_S)
        connection.close()

    def end(self):
        self.stopping.set()
        self.join()


class Probes:
    """One probe for each follower."""

    count = 0

    def __init__(self, nodes):
        Probes.count += 1
        self.all = [Probe(node, Probes.count) for node in nodes]
        for probe in self.all:
            probe.start()

    def wait_started(self):
        wait_for(lambda: all(len(probe.sent) > 10 for probe in self.all), "the probes to start")

    def end(self, history):
        for probe in self.all:
            probe.end()
            history.acknowledged.update(probe.acknowledged)
            history.unknown.update(probe.unknown)

    def first_after(self, moment):
        """Returns the earliest acknowledgment time of a write sent after `moment`, or None."""
        done = [done for probe in self.all for sent, done in probe.sent if sent >= moment]
        return min(done, default=None)

    def longest_gap(self, since):
        """Returns the longest time between two acknowledgments from any nodes."""
        times = sorted(done for probe in self.all for _, done in probe.sent if done >= since - SETTLE_S)
        return max(later - earlier for earlier, later in itertools.pairwise(times))


@pytest.fixture
def history(cluster):
    """An empty history of the writes to `cluster`."""
    cluster.leader().execute(TABLE)
    return WriteHistory()


def check_no_write_lost(cluster, history):
    cluster.check_equal()
    history.check(cluster.nodes)


def stop_leader(cluster, history, end):
    """Stops the leader under load by calling `end`, then restarts it. Returns that node, the probes and the stop time."""
    leader = cluster.leader()
    load = Load(cluster, writers=16).start()
    probes = Probes([node for node in cluster.nodes if node is not leader])
    try:
        wait_for_load(load, 200, random_more_s=0.3)
        probes.wait_started()
        moment = time.monotonic()
        end(leader)
        wait_for(lambda: probes.first_after(moment), "a write after the leader stopped")
        time.sleep(SETTLE_S)
    finally:
        history.add(load.finish())
        probes.end(history)
    leader.kill()
    leader.start()
    leader.wait_ready()
    return leader, probes, moment


def test_leader_crash(cluster, history, scale):
    """After SIGKILL, a write to another node is acknowledged within 1 s (median) and 2 s (worst case)."""
    count = scale(20, short=3)
    times = []
    for number in range(count):
        leader, probes, moment = stop_leader(cluster, history, lambda node: node.kill())
        times.append(probes.first_after(moment) - moment)
        print(f"kill {number}: {leader.name}, {times[-1] * 1e3:.0f} ms")
    median, worst = statistics.median(times), max(times)
    print(f"kill -9: median {median * 1e3:.0f} ms, worst {worst * 1e3:.0f} ms of {count}")
    check_no_write_lost(cluster, history)
    assert median <= MEDIAN_MAX_S
    assert worst <= WORST_MAX_S


def test_leader_shutdown(cluster, history, scale):
    """After SIGTERM, the other nodes go at most 200 ms without acknowledging a write."""
    count = scale(5, short=1)
    gaps = []
    for number in range(count):
        leader, probes, moment = stop_leader(cluster, history, lambda node: node.process.terminate())
        gaps.append(probes.longest_gap(moment))
        print(f"handover {number}: {leader.name}, gap {gaps[-1] * 1e3:.0f} ms")
    print(f"SIGTERM: median gap {statistics.median(gaps) * 1e3:.0f} ms, worst {max(gaps) * 1e3:.0f} ms")
    check_no_write_lost(cluster, history)
    assert max(gaps) <= HANDOVER_MAX_S


def terms(cluster):
    return {node.status("store.raft.term") for node in cluster.nodes}


def test_full_load_causes_no_election(cluster, history, scale):
    seconds = scale(600, short=5)
    before = terms(cluster)
    deadline = time.monotonic() + seconds
    with Load(cluster, writers=64) as load:
        while time.monotonic() < deadline:
            time.sleep(1.0)
            assert terms(cluster) - {None} <= before, "unexpected election under load"
    history.add(load.finish())
    print(f"{seconds} s of full load, {len(history.acknowledged)} writes")
    check_no_write_lost(cluster, history)
