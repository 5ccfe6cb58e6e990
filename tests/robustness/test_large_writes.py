"""Checks that very large writes succeed through `@libsql/client`, and that an endless write can be canceled.

On three nodes, updates every row of a large table in one statement, and rebuilds a large FTS5 index. Neither may
cause an election or a resync. Then cancels an endless INSERT, which must free the writer within 100 ms plus one flush
of the same disk, and leave no log entry. Requires Node.js, npm and about 10 GB of disk space.
"""

import json
import os
import shutil
import statistics
import subprocess
import tempfile
import time

import pytest

from harness.cluster import ROOT, output, wait_for
from harness.tools import install_debian_packages

pytestmark = pytest.mark.large_data


PACKAGE_DIR = ROOT / "tests" / "ecosystem" / "clients" / "libsql-js"
TIMEOUT_S = 1800
CANCELLATIONS = 5
CANCEL_MS_MAX = 100
# The fsync of the next write can wait for the pages that the canceled INSERT has written, which is about this much.
FLUSH_BYTES = 32 * 1024 * 1024
COUNTER = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)"
# Each document has about this many bytes, in 100 words from a vocabulary of 50,000.
DOCUMENT_BYTES = 1000
DOCUMENT = (
    "printf('" + " ".join(["word%05d"] * 100) + "', " + ", ".join(f"x * {2 * i + 1} % 50000" for i in range(100)) + ")"
)

# Runs SQL on a new connection, and prints the error, if any.
CLIENT = """
const [url, sql] = process.argv.slice(1)
const client = require('@libsql/client').createClient({ url })
client.executeMultiple(sql).catch((error) => console.log(error.message)).finally(() => client.close())
"""


class LibsqlClient:
    """Runs statements through `@libsql/client`, in the version that the client tests pin."""

    def __init__(self, directory):
        for name in ("package.json", "package-lock.json"):
            shutil.copy(PACKAGE_DIR / name, directory)
        output("npm", "ci", "--no-audit", "--no-fund", cwd=directory)
        self.env = {**os.environ, "NODE_PATH": str(directory / "node_modules")}

    def start(self, node, sql):
        """Sends `sql` with a long timeout, and returns the client's process."""
        script = f"PRAGMA db_timeout = {TIMEOUT_S * 1000}; {sql}"
        # Over HTTP, Node.js stops waiting for a response after five minutes.
        args = ["node", "-e", CLIENT, f"ws://127.0.0.1:{node.http_port}", script]
        return subprocess.Popen(args, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run(self, node, sql):
        started = time.monotonic()
        error = self.start(node, sql).communicate(timeout=TIMEOUT_S)[0]
        assert not error, f"{sql[:60]} failed after {time.monotonic() - started:.0f} s: {error}"
        print(f"   {time.monotonic() - started:6.1f} s  {sql[:80]}")


def check_replicas(cluster, sql, expected):
    """Waits until the followers have applied the last write, and runs a query on every node."""
    cluster.wait_converged(TIMEOUT_S)
    for node in cluster.nodes:
        found = node.query(sql, timeout_s=TIMEOUT_S)
        assert found == [[expected]], f"{sql} returned {found} on {node.name}, not {expected}"


def update_all_rows(cluster, client, rows):
    follower = cluster.followers()[0]
    client.run(follower, "CREATE TABLE accounts(id INTEGER PRIMARY KEY, balance)")
    client.run(follower, f"INSERT INTO accounts {COUNTER} SELECT x, 1 FROM c LIMIT {rows}")
    client.run(follower, "UPDATE accounts SET balance = balance + 1")
    check_replicas(cluster, "SELECT sum(balance) FROM accounts", 2 * rows)


def rebuild_index(cluster, client, megabytes):
    follower, count = cluster.followers()[0], megabytes * 1_000_000 // DOCUMENT_BYTES
    client.run(
        follower, "CREATE TABLE documents(body); CREATE VIRTUAL TABLE search USING fts5(body, content=documents)"
    )
    client.run(follower, f"INSERT INTO documents {COUNTER} SELECT {DOCUMENT} FROM c LIMIT {count}")
    client.run(follower, "INSERT INTO search(search) VALUES('rebuild')")
    expected = sum(any(x * (2 * i + 1) % 50000 == 1 for i in range(100)) for x in range(1, min(count, 50000) + 1))
    check_replicas(cluster, "SELECT count(*) FROM search WHERE search MATCH 'word00001' AND rowid <= 50000", expected)


def cancel_endless_insert(cluster, client):
    """Returns the milliseconds from the cancellation until the next write has been acknowledged."""
    leader = cluster.leader()
    last_index = leader.status("store.raft.last_log_index")
    endless = client.start(cluster.followers()[0], f"INSERT INTO accounts(balance) {COUNTER} SELECT x FROM c")

    def find_write():
        queries = leader.request("GET", "/quorlite/queries").json()["queries"]
        return next((query for query in queries if query["kind"] == "write" and query["age"] > 1), None)

    write = wait_for(find_write, "the endless INSERT to run for a second")
    started = time.monotonic()
    assert leader.request("DELETE", f"/quorlite/queries?id={write['id']}").status == 200, "the write is not listed"
    response = leader.request("POST", "/db/execute?raft_index", ["UPDATE accounts SET balance = balance WHERE id = 1"])
    elapsed_ms = (time.monotonic() - started) * 1000
    error = endless.communicate(timeout=TIMEOUT_S)[0]
    assert "canceled" in error, f"the canceled INSERT returned {error!r}"
    assert response.error is None, f"the next write failed: {response.error}"
    index = json.loads(response.body)["raft_index"]
    assert index == last_index + 1, f"the log ended at {last_index}, but the next write has index {index}"
    return elapsed_ms


def measure_flush_ms(directory):
    """Returns how long the disk of `directory` takes to flush FLUSH_BYTES."""
    with tempfile.TemporaryFile(dir=directory) as file:
        file.write(os.urandom(FLUSH_BYTES))
        file.flush()
        started = time.monotonic()
        os.fsync(file.fileno())
        return (time.monotonic() - started) * 1000


def test_large_and_endless_writes(cluster, scale):
    install_debian_packages({"npm": "npm"})
    rows = scale(20_000_000, short=100_000)
    client = LibsqlClient(cluster.directory)
    term = cluster.leader().status("store.raft.term")
    update_all_rows(cluster, client, rows)
    times_ms = [cancel_endless_insert(cluster, client) for _ in range(CANCELLATIONS)]
    print(f"   the next write finished {', '.join(f'{ms:.0f}' for ms in times_ms)} ms after a cancellation")
    flush_ms = statistics.median(measure_flush_ms(cluster.directory) for _ in range(CANCELLATIONS))
    print(f"   a flush took {flush_ms:.0f} ms")
    check_replicas(cluster, "SELECT max(id) FROM accounts", rows)
    rebuild_index(cluster, client, megabytes=scale(500, short=2))
    for node in cluster.nodes:
        assert node.status("store.raft.term") == term, f"there was an election: {node.log_tail(10)}"
        assert node.status("store.divergence.resyncs") == 0, f"{node.name} resynced: {node.log_tail(10)}"
    median_ms = statistics.median(times_ms)
    assert median_ms <= CANCEL_MS_MAX + flush_ms, f"a cancellation took {median_ms:.0f} ms to free the writer"
