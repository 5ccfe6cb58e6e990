"""Checks that a cluster that loses all its disks under load can be restored from the log archive.

In each round, three nodes under load are killed at a random time and their directories are removed. `quorlited
restore` builds a new directory from the encrypted archive. It must contain every write that was acknowledged before
the reported `recoverable_until` time, which may be at most LOST_MAX_S old, and no row that was never written. The
restored node then accepts and archives more writes, and is lost and restored in the same way.

The documented point-in-time recovery commands must reverse an accidental DELETE of a large table within
UNDO_MAX_S.
"""

import datetime
import json
import random
import shutil
import statistics
import subprocess
import tempfile
import threading
import time

import pytest

from harness.cluster import Cluster, wait_for
from harness.load import TABLE, Load, wait_for_load

pytestmark = pytest.mark.backup


# The archive's upload delay is 1 s. The rest allows for two cores that are saturated by the load.
LOST_MAX_S = 5.0
UNDO_MAX_S = 180.0
ARCHIVE_TIMEOUT_S = 120.0
WRITERS = 8
MORE_S = 4.0
ROW_BYTES = 1000
POLL_S = 0.05


class ArchiveMonitor(threading.Thread):
    """Records when writes were acknowledged, and the latest time up to which the archive is complete."""

    def __init__(self, cluster, load):
        super().__init__(daemon=True)
        self.cluster, self.load = cluster, load
        self.stopping = threading.Event()
        self.seen = []
        self.recoverable_until = 0.0

    def run(self):
        while not self.stopping.wait(POLL_S):
            self.seen.append((time.time(), [len(writer.acknowledged) for writer in self.load.writers]))
            for node in self.cluster.running():
                status = (node.status("auto_backups") or {}).get("archive") or {}
                if status.get("recoverable_until"):
                    self.recoverable_until = max(self.recoverable_until, parse_timestamp(status["recoverable_until"]))

    def guaranteed(self):
        """Returns the keys that a restore must contain: the writes acknowledged before `recoverable_until`."""
        counts = [counts for at, counts in self.seen if at < self.recoverable_until][-1]
        return {key for writer, count in zip(self.load.writers, counts) for key in writer.acknowledged[:count]}


def parse_timestamp(text):
    """Converts a timestamp from /status to Unix time. It may have more fractional digits than Python can parse."""
    head, _, fraction = text.rstrip("Z").partition(".")
    whole = datetime.datetime.fromisoformat(head).replace(tzinfo=datetime.UTC).timestamp()
    return whole + float(f"0.{fraction or 0}")


def lose_disks(cluster):
    """Kills a cluster under load at a random time and removes its disks.

    Returns the write history, the keys that a restore must contain, and how many seconds of writes were lost.
    """
    load = Load(cluster, writers=WRITERS)
    monitor = ArchiveMonitor(cluster, load)
    load.start()
    monitor.start()
    try:
        began = time.time()
        wait_for_load(load, 100)
        # A consistency check adds a content hash to the archive, which the restore then verifies.
        response = cluster.leader().request("POST", "/quorlite/verify")
        assert response.status == 200, f"verify: {response.status} {response.body[:200]!r}"
        wait_for(lambda: monitor.recoverable_until > began, "the archive to cover this load")
        time.sleep(random.random() * MORE_S)
        cluster.kill_all()
        killed = time.time()
    finally:
        monitor.stopping.set()
        monitor.join()
        record = load.finish()
    for node in cluster.nodes:
        shutil.rmtree(node.data)
    return record, monitor.guaranteed(), killed - monitor.recoverable_until


def restore(binary, config, data_dir):
    """Restores the latest state from the archive and returns its content hash."""
    done = subprocess.run([binary, "restore", "--from", config, data_dir], capture_output=True, text=True)
    assert done.returncode == 0, f"restore: {done.stderr}"
    return done.stdout.split("content hash ")[1].split()[0]


def check_restored(node, content, written, guaranteed):
    """Fails unless `node` has the restored content, every guaranteed row, and no row that was never written."""
    assert node.content_hash()[1] == content, "the restored node has a different content hash"
    keys = [row[0] for row in node.query("SELECT k FROM writes")]
    stored = set(keys)
    assert len(keys) == len(stored), "the table has duplicate rows"
    assert guaranteed <= stored, f"{len(guaranteed - stored)} of {len(guaranteed)} guaranteed rows are missing"
    known = set().union(*(record.acknowledged | record.unknown for record in written))
    assert stored <= known, f"{len(stored - known)} rows were never written by a client"


def run_round(binary, config, directory):
    """Runs one round, and returns the seconds of writes lost in each of its two failures."""
    flags = ["-auto-backup", str(config)]
    with Cluster(3, binary, flags, directory=tempfile.mkdtemp(dir=directory)) as cluster:
        cluster.start()
        cluster.leader().execute(TABLE)
        first, guaranteed, lost_s = lose_disks(cluster)
    with Cluster(1, binary, flags, directory=tempfile.mkdtemp(dir=directory)) as cluster:
        node = cluster.nodes[0]
        content = restore(binary, config, node.data)
        cluster.start()
        check_restored(node, content, [first], guaranteed)
        kept = {row[0] for row in node.query("SELECT k FROM writes")}
        second, guaranteed, again_s = lose_disks(cluster)
        content = restore(binary, config, node.data)
        cluster.start()
        check_restored(node, content, [first, second], guaranteed | kept)
    return lost_s, again_s


@pytest.fixture
def make_config(quorlited, tmp_path):
    """Writes the configuration of an encrypted log archive with the given name."""
    key = tmp_path / "backup.key"
    subprocess.run([quorlited, "backup", "key", key], check=True)

    def make(name):
        path = tmp_path / f"backup-{name}.json"
        sub = {"dir": str(tmp_path / "bucket"), "name": f"{name}.sqlite"}
        path.write_text(
            json.dumps({"type": "file", "interval": "1h", "continuous": True, "key_file": str(key), "sub": sub})
        )
        return path

    return make


def test_restore_after_losing_all_disks(quorlited, make_config, tmp_path, scale):
    losses = []
    for number in range(scale(20, short=1)):
        losses += run_round(quorlited, make_config(number), tmp_path)
        print(f"round {number + 1}: lost the last {losses[-2]:.2f} s, then {losses[-1]:.2f} s")
    print(f"{len(losses)} losses: median {statistics.median(losses):.2f} s, worst {max(losses):.2f} s of writes")
    assert max(losses) <= LOST_MAX_S


def wait_archived(node):
    """Waits until the archive covers every applied entry."""
    applied = node.applied()

    def is_current():
        status = (node.status("auto_backups") or {}).get("archive") or {}
        return status.get("recoverable_until") and int(status["last_index"]) >= applied

    wait_for(is_current, "the log archive to catch up", ARCHIVE_TIMEOUT_S)


def test_undo_large_delete(make_cluster, make_config, shell, scale):
    """Recovers from an accidental DELETE, as docs/operations/backup-and-restore.md describes."""
    node = make_cluster(1, flags=["-auto-backup", make_config("undo")]).start().leader()
    megabytes = scale(100, short=10)
    node.execute("CREATE TABLE customers(id INTEGER PRIMARY KEY, name)", "CREATE TABLE others(v)")
    rows = megabytes * 1_000_000 // ROW_BYTES
    series = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {})"
    batch = series.format(10_000) + f" INSERT INTO customers(name) SELECT hex(randomblob({ROW_BYTES // 2})) FROM n"
    for _ in range(rows // 10_000):
        node.execute(batch)

    def count():
        return node.query("SELECT count(*) FROM customers")[0][0]

    expected, before = count(), node.content_hash()[1]
    node.execute("DELETE FROM customers")
    node.execute("INSERT INTO others VALUES('written since')")
    wait_archived(node)
    began = time.monotonic()
    options = ["--port", str(node.http_port), "--json"]
    listed = subprocess.run(
        [shell, "backup", "search", "DELETE FROM customers", *options], capture_output=True, check=True
    )
    position = json.loads(listed.stdout)["entries"][0]["position"]
    subprocess.run(
        [shell, "restore", "tables", "customers", "--before", position, "--yes", *options],
        capture_output=True,
        check=True,
    )
    took = time.monotonic() - began
    assert count() == expected, "not all rows were recovered"
    node.execute("DELETE FROM others")
    assert node.content_hash()[1] == before, "the recovered table has different content"
    print(f"recovered from an accidental DELETE of {megabytes} MB in {took:.1f} s")
    assert took <= UNDO_MAX_S, f"recovering from an accidental DELETE took {took:.1f} s"
