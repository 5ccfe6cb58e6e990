"""Checks that a node with 64 MB of memory and a 200 MB volume keeps accepting writes.

One client overwrites the rows of a small database. Every fourth write has 200 kB, so the Raft log of ten minutes is three
times as large as the volume. The node archives its log to another volume. Fails after any error, if the node exceeds
its memory, or if it discards an entry that it has not archived. Needs root, for a private mount namespace.

The volume is a tmpfs, whose pages a memory cgroup would charge to the node. The test therefore uses -memory-limit, and
measures the node's anonymous memory.
"""

import itertools
import os
import shutil
import time

import pytest

from harness.cluster import output
from harness.operations import wait_until_archived, write_backup_config

pytestmark = pytest.mark.overload


MEMORY_MB = 64
VOLUME_MB = 200
LARGE_ROWS = 5
SMALL_ROWS = 1000
WRITES_PER_S = 20


def make_write(number):
    if number % 4:
        return ["REPLACE INTO small VALUES(?, ?)", number % SMALL_ROWS, list(os.urandom(16))]
    return ["REPLACE INTO large VALUES(?, ?)", number % LARGE_ROWS, f"{number:08}" * 25_000]


def send_writes(node, duration_s, rate):
    """Returns the number of writes, and the peaks of memory and disk usage in MB."""
    connection = node.connection()
    began = time.monotonic()
    memory_mb = disk_mb = 0
    for number in itertools.count():
        elapsed_s = time.monotonic() - began
        if elapsed_s >= duration_s:
            break
        time.sleep(max(0, number / rate - elapsed_s))
        error = connection.request("POST", "/db/execute", [make_write(number)]).error
        assert error is None, f"write {number} failed after {elapsed_s:.0f} s: {error}"
        memory_mb = max(memory_mb, node.resident_kib("RssAnon") * 1024 / 10**6)
        disk_mb = max(disk_mb, shutil.disk_usage(node.data).used / 10**6)
        if number % max(1, int(60 * rate)) == 0:
            print(f"{elapsed_s:4.0f} s: peak memory {memory_mb:.0f} MB, peak disk usage {disk_mb:.0f} MB")
    return number, memory_mb, disk_mb


@pytest.mark.usefixtures("private_mounts")
def test_small_machine(make_cluster, scale):
    cluster = make_cluster(1, flags=[f"-memory-limit={MEMORY_MB}MB"])
    (node,) = cluster.nodes
    node.data.mkdir()
    output("mount", "-t", "tmpfs", "-o", f"size={VOLUME_MB * 10**6}", "tmpfs", node.data)
    key = cluster.directory / "backup.key"
    output(cluster.binary, "backup", "key", key)
    config = write_backup_config(cluster.directory / "backup.json", cluster.directory / "storage", key)
    node.flags += ["-auto-backup", config]
    cluster.start()
    node.execute(*(f"CREATE TABLE {name}(id INTEGER PRIMARY KEY, value)" for name in ("small", "large")))
    count, memory_mb, disk_mb = send_writes(node, scale(600, short=15), WRITES_PER_S)
    print(f"{count} writes, peak memory {memory_mb:.0f} MB, peak disk usage {disk_mb:.0f} MB")
    assert memory_mb < MEMORY_MB, "the node has exceeded its memory limit"
    wait_until_archived(cluster)
    log = node.log.read_text()
    for problem in ("unarchived_log_discarded", "disk_full"):
        assert problem not in log, f"the node has reported the problem {problem}"
