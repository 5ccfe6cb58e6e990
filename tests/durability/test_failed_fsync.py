"""Makes each fsync of an operation fail in turn, and checks how the node stops and restarts (invariant D5)."""

import contextlib
import errno
import http.client
import itertools
import pathlib
import re
import sqlite3

import pytest

from harness.cluster import wait_for
from harness.powerloss import disk

pytestmark = pytest.mark.quick

# A write makes a voter fsync its log. In the background, it then fsyncs a new `evidence` file and the data directory.
FSYNCED_PATHS = {"log/0000000000000001.seg", "evidence.new", "."}
# The fsyncs that remain from a restart can change which one fails.
ATTEMPTS_MAX = 30
EXIT_S = 10


def find_failed_paths(node):
    paths = re.findall(r"injected an fsync failure for (.*)\n", node.log.read_text(errors="replace"))
    return [str(pathlib.Path(path).relative_to(node.data.resolve())) for path in paths]


def fail_fsync_of_write(cluster, node, node_disk, number):
    """Makes the fsync `number` of a follower fail, and returns its path."""
    earlier = len(find_failed_paths(node))
    leader = cluster.leader()
    node_disk.fail_fsync(number)
    leader.execute("INSERT INTO t DEFAULT VALUES")
    return wait_for(lambda: find_failed_paths(node)[earlier:], "the failed fsync")[0]


def attach_disks(cluster):
    """Gives each node a disk with fault injection, and returns the disks by the names of their nodes."""
    library = disk.build(cluster.directory)
    disks = {}
    for node in cluster.nodes:
        disks[node.name] = disk.Disk(node.directory, library)
        node.data = disks[node.name].root / "data"
        node.env = disks[node.name].env
    return disks


def test_node_exits_after_a_failed_fsync(make_cluster):
    cluster = make_cluster()
    disks = attach_disks(cluster)
    cluster.start().leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")

    remaining = set(FSYNCED_PATHS)
    numbers = itertools.cycle(range(1, len(FSYNCED_PATHS) + 1))
    for write_count, number in enumerate(itertools.islice(numbers, ATTEMPTS_MAX), 1):
        cluster.wait_converged()
        node = cluster.followers()[0]
        path = fail_fsync_of_write(cluster, node, disks[node.name], number)
        wait_for(lambda node=node: not node.is_running(), f"the exit after a failed fsync of {path}", EXIT_S)
        assert node.process.returncode == 1
        disks[node.name].cut()
        node.start().wait_ready()
        cluster.wait_converged()
        assert node.query("SELECT count(*) FROM t") == [[write_count]]
        remaining.discard(path)
        if not remaining:
            break
    assert not remaining, "some fsyncs have never failed"


def try_load(node, value):
    """Loads a database that contains only `value`. Returns whether the node has acknowledged the load."""
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.execute(f"CREATE TABLE t AS SELECT {value} AS value")
        content = database.serialize()
    try:
        response = node.request("POST", "/db/load", content, {"Content-Type": "application/octet-stream"})
    except OSError, http.client.HTTPException:
        return False
    return response.error is None


@pytest.mark.parametrize("error", [errno.EIO, errno.ENOSPC], ids=errno.errorcode.get)
def test_node_restarts_after_a_failed_fsync_of_a_load(make_cluster, error):
    """There is no power loss, which would undo the last renames."""
    cluster = make_cluster(1)
    [node_disk] = attach_disks(cluster).values()
    node = cluster.start().leader()
    stored = 0
    assert try_load(node, stored)
    for number in itertools.count(1):
        node_disk.fail_fsync(number, error)
        is_acknowledged = try_load(node, number)
        node_disk.fail_fsync(0)
        if len(find_failed_paths(node)) < number:
            break
        if error == errno.ENOSPC and find_failed_paths(node)[-1] == "db/current.new":
            # The file is not in use yet, so the node can write it again.
            wait_for(
                lambda number=number: node.query("SELECT value FROM t", level="none") == [[number]], "the load's retry"
            )
        node.terminate()
        node.start().wait_ready()
        [[value]] = node.query("SELECT value FROM t", level="strong")
        assert value == number or (value == stored and not is_acknowledged)
        stored = value
    assert is_acknowledged
    assert "db/current.new" in find_failed_paths(node), "the load has not switched the database"


def test_stop_exits_with_an_error_after_a_failed_fsync(make_cluster):
    cluster = make_cluster(1, flags=["-stop-delay", "0s"])
    [node_disk] = attach_disks(cluster).values()
    node = cluster.start().leader()
    node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY)")
    for number in itertools.count(1):
        node.execute("INSERT INTO t DEFAULT VALUES")
        node_disk.fail_fsync(number)
        code = node.terminate()
        node_disk.fail_fsync(0)
        failed_paths = find_failed_paths(node)
        if len(failed_paths) < number:
            break
        assert code == 1, failed_paths[-1]
        node_disk.cut()
        node.start().wait_ready()
        assert node.query("SELECT count(*) FROM t", level="strong") == [[number]]
    assert code == 0
    assert "db/1/db.sqlite-wal" in failed_paths, "the stop has not fsynced the WAL"
