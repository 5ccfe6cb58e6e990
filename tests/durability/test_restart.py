"""Measures how long a node takes from startup until it serves requests.

A single node with an empty directory must be ready within 0.3 s and use less than 25 MB of memory.

A node with 1 GB of data and 8,000 entries that are not yet durable in its database may take at most 1 s longer than
a restart of an empty node. By then, /readyz must return 200 and a read at level none must return the last
acknowledged row. This is tested after SIGTERM, after SIGKILL, and after a simulated power loss (tests/harness/powerloss).
Only the power loss drops SQLite's unsynced data and forces the node to replay the entries.
"""

import dataclasses
import statistics
import time

import pytest

from harness.ballast import fill
from harness.cluster import Cluster, wait_for
from harness.loadgen import Writers
from harness.powerloss import disk

pytestmark = pytest.mark.durability


EMPTY_READY_MAX_S = 0.3
EMPTY_RESIDENT_MAX_KIB = 25 * 1024
RESTART_MAX_S = 1.0
RUNS = 5


def ready_seconds(node, timeout_s=60.0):
    """Starts the node; returns the time until /readyz is 200."""
    started = time.monotonic()
    node.start()
    wait_for(lambda: node.is_ready() or not node.is_running(), f"/readyz of {node.name}", timeout_s, poll_s=0.002)
    assert node.is_running(), f"{node.name} exited: {node.log_tail()}"
    return time.monotonic() - started


@dataclasses.dataclass
class Startup:
    restart_s: float
    first_start_s: float
    resident_kib: int


@pytest.fixture(scope="module")
def empty_node(quorlited):
    """Starts and restarts an empty node."""
    first, restarts, resident = [], [], []
    for _ in range(RUNS):
        with Cluster(1, quorlited) as cluster:
            node = cluster.nodes[0]
            first.append(ready_seconds(node))
            resident.append(node.resident_kib())
            node.kill()
            restarts.append(ready_seconds(node))
    print(
        f"empty: ready in {statistics.median(first) * 1e3:.0f} ms (worst {max(first) * 1e3:.0f}), restart in "
        f"{statistics.median(restarts) * 1e3:.0f} ms, {max(resident) / 1024:.1f} MB"
    )
    return Startup(statistics.median(restarts), statistics.median(first), max(resident))


def test_empty_node(empty_node):
    assert empty_node.first_start_s <= EMPTY_READY_MAX_S
    assert empty_node.resident_kib < EMPTY_RESIDENT_MAX_KIB


def write_entries(node, writers, count):
    """Writes `count` entries that are durable only in the log, then a marker row. Returns the marker's value."""
    writers.insert(16, count)
    stamp = time.time_ns()
    node.execute("CREATE TABLE IF NOT EXISTS last(stamp INTEGER)", ["INSERT INTO last VALUES(?)", stamp])
    return stamp


def check_restart(node, how, stamp, allowed_s):
    """Starts the node, and checks that it is ready and returns the marker row within `allowed_s`."""
    started = time.monotonic()
    ready = ready_seconds(node)
    rows = node.query("SELECT max(stamp) FROM last")
    visible_s = time.monotonic() - started
    print(f"{how}: ready in {ready:.2f} s, last row visible after {visible_s:.2f} s")
    assert rows == [[stamp]], f"{how}: the last acknowledged row is missing though the node is ready"
    assert visible_s <= allowed_s, f"{how}: the restart takes too long"


def test_large_node(make_cluster, loadgen, empty_node, tmp_path, scale):
    allowed_s = empty_node.restart_s + RESTART_MAX_S
    unapplied = scale(8000, short=200)
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    node_disk = disk.Disk(node.directory, disk.build(tmp_path))
    node.data = node_disk.root / "data"
    node.start().wait_ready()
    writers = Writers(loadgen, cluster)
    fill(node, gigabytes=scale(1.0, short=0.01))
    for how, end in (("SIGTERM", node.terminate), ("kill -9", node.kill)):
        stamp = write_entries(node, writers, unapplied)
        end()
        check_restart(node, how, stamp, allowed_s)
    # Load the power loss library from here on. The directory's current contents count as durable.
    node.kill()
    node.env = node_disk.env
    node.start().wait_ready()
    stamp = write_entries(node, writers, unapplied)
    node.kill()
    lost = node_disk.cut()["lost"]
    node.env = {}
    assert lost > 0, "the power cut lost no data, so there are no entries to replay"
    check_restart(node, f"power cut, {lost} bytes lost", stamp, allowed_s)
