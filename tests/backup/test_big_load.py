"""Checks that loading and backing up a large database barely affects concurrent writes.

Three nodes run an open-loop write workload at 20% of their maximum rate. A 1 GB SQLite file is loaded through a
follower, then backed up through it. No node's resident memory may grow by 64 MB, and the write p99 may not double,
compared with the same workload running alone for the same time. The first load only determines that duration; the
second load is measured. Every measurement starts with an idle disk. Unmeasured writes follow the first load, so that
its leftover work does not count toward the baseline.

On two cores, any download on the same machine delays the nodes, because the scheduler lets it run for milliseconds
at a time. For reference, the test also downloads the same file from a plain file server. That result does not
change the limits.

The backup is written once to memory and once to the nodes' own disk, where it delays their fsyncs in the file system
journal. The same limits apply to both. They are checked against the median of several rounds, because a single
measurement on a shared disk is noisy. Each round writes a new file and removes the previous one between
measurements: truncating or removing a file of this size stalls every fsync on the disk.
"""

import contextlib
import http.client
import os
import pathlib
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time

import pytest

from harness.cluster import Response, die_with_parent, free_ports, wait_for
from harness.loadgen import Writers
from harness.peak import PeakMemory

pytestmark = pytest.mark.large_data


LOAD_SHARE = 0.2
CLIENTS = 64
MAXIMUM_S = 5
WARMUP_S = 3
GROWTH_MAX_KIB = 64 * 1024
TIMEOUT_S = 1800.0
BLOCK_BYTES = 1 << 20
IDLE_S, IDLE_TIMEOUT_S, IDLE_BYTES_MAX = 3, 60, 1 << 20
MEMORY_DIR = "/dev/shm"

# Include the load generator's table in the file, or its writes would fail after the load replaces the database.
SCHEMA = """
PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF;
CREATE TABLE bench_write (k INTEGER PRIMARY KEY, v TEXT NOT NULL);
CREATE TABLE ballast (id INTEGER PRIMARY KEY, name TEXT, bytes BLOB);
"""
FILL = """
WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?)
INSERT INTO ballast SELECT i, 'row ' || i, randomblob(950) FROM n
"""
ROWS_PER_MB = 1000


def make_file(path, megabytes):
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.executescript(SCHEMA)
        database.execute(FILL, [megabytes * ROWS_PER_MB])
        database.execute("CREATE INDEX ballast_by_name ON ballast(name)")
        database.commit()


def wait_disk_idle(directory):
    """Waits until the disk that contains `directory` has been almost idle for a few seconds."""
    number = os.stat(directory).st_dev
    name = f"{os.major(number)} {os.minor(number)}".split()

    def bytes_written():
        rows = [line.split() for line in pathlib.Path("/proc/diskstats").read_text().splitlines()]
        return sum(int(row[9]) * 512 for row in rows if row[:2] == name)

    os.sync()
    deadline, idle_s = time.monotonic() + IDLE_TIMEOUT_S, 0
    while idle_s < IDLE_S and time.monotonic() < deadline:
        before = bytes_written()
        time.sleep(1)
        idle_s = idle_s + 1 if bytes_written() - before < IDLE_BYTES_MAX else 0


def fingerprint(path):
    """Returns aggregates that must match between the file and its backup."""
    with contextlib.closing(sqlite3.connect(path)) as database:
        return database.execute(
            "SELECT count(*), sum(length(bytes)), max(name), min(hex(substr(bytes, 1, 8))) FROM ballast"
        ).fetchone()


def load(node, path):
    """Streams the file into /db/load."""
    connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=TIMEOUT_S, blocksize=BLOCK_BYTES)
    with open(path, "rb") as file, contextlib.closing(connection):
        connection.request("POST", "/db/load", file, {"Content-Length": str(path.stat().st_size)})
        raw = connection.getresponse()
        response = Response(raw.status, raw.headers, raw.read())
    assert response.error is None, f"load into {node.name}: {response.error} {node.log_tail()}"


def fetch(port, url_path, path):
    """Streams the response to a GET request into the file at `path`."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
    with open(path, "wb") as file, contextlib.closing(connection):
        connection.request("GET", url_path)
        response = connection.getresponse()
        assert response.status == 200, f"{url_path}: {response.status}"
        while chunk := response.read(BLOCK_BYTES):
            file.write(chunk)


@contextlib.contextmanager
def plain_server(directory):
    """Runs a plain HTTP file server for `directory` and yields its port."""
    (port,) = free_ports(1)
    line = [sys.executable, "-m", "http.server", str(port), "--bind", "127.0.0.1", "--directory", str(directory)]
    server = subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
    try:
        wait_for(lambda: is_listening(port), "the plain file server")
        yield port
    finally:
        server.kill()
        server.wait()


def is_listening(port):
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.connect()
        return True
    return False


class Measurement:
    """Runs the open-loop workload, optionally during `work`, and records the write p99 and each node's peak memory."""

    def __init__(self, cluster, writers, rate, seconds, work=None):
        wait_disk_idle(cluster.leader().directory)
        loop = writers.start(CLIENTS, max(5, round(seconds)), rate)
        peak = PeakMemory(cluster.nodes)
        peak.start()
        started = time.monotonic()
        if work:
            work()
        self.seconds = time.monotonic() - started
        report = loop.report()
        peak.end()
        self.p99_ms = report["p99_ms"]
        self.kib = peak.kib

    def memory(self):
        return ", ".join(f"{name} {kib / 1024:.0f} MB" for name, kib in self.kib.items())


class MeasurementSummary:
    """Combines several measurements: the median of their times and the maximum of their memory."""

    def __init__(self, measurements):
        self.seconds = statistics.median(sample.seconds for sample in measurements)
        self.p99_ms = statistics.median(sample.p99_ms for sample in measurements)
        self.kib = {name: max(sample.kib[name] for sample in measurements) for name in measurements[0].kib}

    memory = Measurement.memory


def compare(what, concurrent, baseline, megabytes):
    grown = {name: kib - baseline.kib[name] for name, kib in concurrent.kib.items()}
    print(
        f"during a {what} of {megabytes:.0f} MB in {concurrent.seconds:.1f} s ({megabytes / concurrent.seconds:.0f} MB/s): "
        f"p99 {concurrent.p99_ms:.1f} ms, baseline {baseline.p99_ms:.1f} ms; memory {concurrent.memory()}, baseline {baseline.memory()}"
    )
    failures = []
    if max(grown.values()) >= GROWTH_MAX_KIB:
        failures.append(f"memory grew by {max(grown.values()) / 1024:.0f} MB during a {what}")
    if concurrent.p99_ms >= 2 * baseline.p99_ms:
        failures.append(f"the write p99 doubled during a {what}")
    return failures


@pytest.fixture
def memory_path():
    """A temporary directory that is not on a disk."""
    with tempfile.TemporaryDirectory(prefix="quorlite-big-load-", dir=MEMORY_DIR) as directory:
        yield pathlib.Path(directory)


def test_load_and_backup_during_writes(cluster, loadgen, tmp_path, memory_path, scale):
    file = tmp_path / "big.sqlite"
    make_file(file, scale(1024, short=16))
    megabytes, expected = file.stat().st_size / 1e6, fingerprint(file)
    follower = cluster.followers()[0]
    writers = Writers(loadgen, cluster)
    maximum = writers.start(CLIENTS, MAXIMUM_S).report()["per_s"]
    rate = max(1, int(maximum * LOAD_SHARE))
    baseline = Measurement(cluster, writers, rate, WARMUP_S)
    first = Measurement(cluster, writers, rate, WARMUP_S, lambda: load(follower, file))
    print(f"maximum {maximum:.0f} writes/s, using {rate}/s; the first load took {first.seconds:.1f} s")
    Measurement(cluster, writers, rate, WARMUP_S)
    before = Measurement(cluster, writers, rate, first.seconds)
    loading = Measurement(cluster, writers, rate, first.seconds, lambda: load(follower, file))
    # Compare with memory usage before any load, so that memory retained by the first load also counts.
    before.kib = baseline.kib
    failures = compare("load", loading, before, megabytes)
    assert cluster_fingerprint(cluster) == expected[:2], "the nodes do not contain the loaded data"

    with plain_server(tmp_path) as plain:
        for place, parent in (("memory", memory_path), ("the nodes' disk", tmp_path)):
            back = parent / "back.sqlite"
            workloads = {
                "baseline": None,
                "backup": lambda to=back: fetch(follower.http_port, "/db/backup", to),
                "plain": lambda to=back: fetch(plain, f"/{file.name}", to),
            }

            def measure(work, old=back):
                old.unlink(missing_ok=True)
                return Measurement(cluster, writers, rate, 0, work)

            Measurement(cluster, writers, rate, WARMUP_S)
            rounds = [{name: measure(work) for name, work in workloads.items()} for _ in range(scale(3, short=1))]
            baseline, saving, downloading = (
                MeasurementSummary([results[name] for results in rounds]) for name in workloads
            )
            failures += compare(f"backup into {place}", saving, baseline, megabytes)
            print(
                f"  download from a plain file server: {downloading.seconds:.1f} s, p99 {downloading.p99_ms:.1f} ms; rounds: "
                + ", ".join("/".join(f"{results[name].p99_ms:.1f}" for name in workloads) for results in rounds)
            )
            workloads["backup"]()
            assert fingerprint(back) == expected, "the backup differs from what was loaded"
    print(cluster.check_equal())
    assert not failures, "; ".join(failures)


def cluster_fingerprint(cluster):
    ((count, length),) = cluster.leader().query("SELECT count(*), sum(length(bytes)) FROM ballast", "weak", TIMEOUT_S)
    return count, length
