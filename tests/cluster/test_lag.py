"""Checks that a follower that fell behind the compacted log catches up without slowing down the leader.

Stops one of three nodes, then runs 200,000 writes and three snapshots. With the follower still down, measures the
maximum write rate, and the p99 of an open-loop workload at 20% of that rate. The follower then restarts under the
same workload. While it catches up, the p99 may not double, and neither the leader nor the follower may use more than
150 MB of memory.
"""

import time

import pytest

from harness.cluster import wait_for
from harness.loadgen import Writers
from harness.peak import PeakMemory

pytestmark = pytest.mark.cluster


# The message that a node logs after it installs a snapshot from the leader.
INSTALLED = "database installed"
RESIDENT_MAX_KIB = 150 * 1024
SNAPSHOTS = 3
LOAD_SHARE = 0.2
CLIENTS = 64


def fall_behind(leader, follower, writers, writes):
    """Stops the follower and compacts the log past its position. Returns the write rate."""
    assert follower.terminate() == 0, f"{follower.name} did not exit cleanly: {follower.log_tail()}"
    for number in range(SNAPSHOTS):
        report = writers.insert(CLIENTS, writes // SNAPSHOTS)
        response = leader.request("POST", "/snapshot?trailing_logs=100", timeout_s=120)
        assert response.status in (200, 204), f"snapshot: {response.status} {response.body!r}"
        print(f"{report['completed']} writes at {report['per_s']:.0f}/s, snapshot {number + 1}")
    return report["per_s"]


def catch_up(leader, follower, writers, rate, seconds):
    """Starts the follower under load. Returns the workload's report, the catch-up time and the peak memory of both
    nodes.
    """
    load = writers.start(CLIENTS, seconds, rate)
    peak = PeakMemory([leader, follower])
    peak.start()
    started = time.monotonic()
    target = leader.applied()
    follower.start()
    wait_for(lambda: (follower.applied() or 0) >= target, f"{follower.name} at index {target}", 120)
    took = time.monotonic() - started
    assert load.is_running(), f"{follower.name} caught up after the workload finished"
    report = load.report()
    peak.end()
    return report, took, peak.kib


def latency(report):
    return f"p99 {report['p99_ms']:.1f} ms, longest {report['max_ms']:.1f} ms"


def test_catch_up_from_snapshot(cluster, loadgen, scale):
    seconds = scale(10, short=5)
    leader, follower = cluster.leader(), cluster.followers()[0]
    writers = Writers(loadgen, cluster)
    rate_max = fall_behind(leader, follower, writers, scale(200_000, short=6_000))
    rate = max(1, int(rate_max * LOAD_SHARE))
    baseline = writers.start(CLIENTS, seconds, rate).report()
    print(f"open loop at {rate}/s without {follower.name}: {latency(baseline)}")
    catching_up, took, peak = catch_up(leader, follower, writers, rate, seconds)
    restores = follower.log.read_text().count(INSTALLED)
    print(f"{follower.name} caught up in {took:.2f} s ({restores} snapshot transfers), write {latency(catching_up)}")
    memory = ", ".join(f"{name} {kib / 1024:.0f} MB" for name, kib in peak.items())
    print(f"peak memory: {memory}")
    print(f"{cluster.check_equal()}")
    caught_up = writers.start(CLIENTS, seconds, rate).report()
    print(f"with all three nodes caught up: {latency(caught_up)}")
    assert restores > 0, "the follower did not need a snapshot, so the test is inconclusive"
    assert catching_up["p99_ms"] < 2 * baseline["p99_ms"], "the write p99 doubled"
    assert max(peak.values()) <= RESIDENT_MAX_KIB, "memory usage exceeded the limit"
