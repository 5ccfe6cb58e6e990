"""Checks that short, overlapping transactions never fail, and that the WAL stays bounded.

Each thread is a worker of a web application, with its own libSQL connection to one node with default flags. A
transaction takes two requests: one begins it and reads the thread's own row, and the other updates that row and
commits. The transactions therefore overlap but never conflict, and none is retried.
"""

import concurrent.futures
import time

import pytest

pytestmark = pytest.mark.overload


THREADS = 16
WAL_BYTES_MAX = 128 << 20


def run_statements(connection, baton, *statements):
    """Runs statements on a libSQL stream, and returns its next baton."""
    requests = [{"type": "execute", "stmt": {"sql": sql}} for sql in statements]
    response = connection.request("POST", "/v3/pipeline", {"baton": baton, "requests": requests})
    assert response.status == 200, f"status {response.status}: {response.body!r}"
    body = response.json()
    assert all(result["type"] == "ok" for result in body["results"]), f"{statements}: {body['results']}"
    return body["baton"]


def run_worker(node, row, count, begin):
    connection, baton = node.connection(), None
    read, write = f"SELECT n FROM counter WHERE id = {row}", f"UPDATE counter SET n = n + 1 WHERE id = {row}"
    for _ in range(count):
        baton = run_statements(connection, baton, begin, read)
        baton = run_statements(connection, baton, write, "COMMIT")


@pytest.mark.parametrize("mode", ["DEFERRED", "CONCURRENT"])
def test_overlapping_transactions(node, scale, mode):
    rows, count = range(THREADS), scale(50_000, short=800) // THREADS
    inserts = [f"INSERT INTO counter VALUES({row}, 0)" for row in rows]
    node.execute("CREATE TABLE counter(id INTEGER PRIMARY KEY, n)", *inserts)
    (wal,) = node.data.glob("db/*/db.sqlite-wal")
    started, wal_bytes = time.monotonic(), 0
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        workers = [pool.submit(run_worker, node, row, count, f"BEGIN {mode}") for row in rows]
        while concurrent.futures.wait(workers, timeout=0.01).not_done:
            wal_bytes = max(wal_bytes, wal.stat().st_size)
    for worker in workers:
        worker.result()
    total = count * THREADS
    print(f"{total} transactions in {time.monotonic() - started:.0f} s, peak WAL size {wal_bytes / 2**20:.0f} MiB")
    committed = node.query("SELECT sum(n) FROM counter")
    assert committed == [[total]]
    assert wal_bytes <= WAL_BYTES_MAX
