"""Checks that the WAL stays bounded, and that no request fails, while queries overlap without a gap.

Three clients repeat a query that takes about 300 ms, while a fourth client sends small writes one at a time.
"""

import concurrent.futures
import statistics
import time

import pytest

pytestmark = pytest.mark.overload

READERS = 3
QUERY_TIME_S = 0.3
WAL_BYTES_MAX = 128 << 20
QUERY = "WITH c(x) AS (SELECT max(id) FROM sample UNION ALL SELECT x + 1 FROM c LIMIT ?) SELECT avg(x) FROM c"


def send(connection, path, statement):
    response = connection.request("POST", path, [statement])
    assert response.error is None, response.error
    return response.json()["results"][0]


def write_samples(node, count):
    connection = node.connection()
    for number in range(count):
        send(connection, "/db/execute", ["INSERT INTO sample(value) VALUES(?)", number])


def repeat_query(node, writer):
    """Repeats the query until `writer` is done, and returns the execution times."""
    connection, rows, times = node.connection(), 10_000, []
    while not writer.done():
        times.append(send(connection, "/db/query?timings", [QUERY, rows])["time"])
        # Adapt the work to the speed and the load of the machine.
        rows = max(1000, int(rows * min(1.5, QUERY_TIME_S / times[-1])))
    return times


def test_overlapping_queries(node, scale):
    node.execute("CREATE TABLE sample(id INTEGER PRIMARY KEY, value UNIQUE)")
    (wal,) = node.data.glob("db/*/db.sqlite-wal")
    count, wal_bytes = scale(30_000, short=3000), 0
    with concurrent.futures.ThreadPoolExecutor(READERS + 1) as pool:
        writer = pool.submit(write_samples, node, count)
        readers = [pool.submit(repeat_query, node, writer) for _ in range(READERS)]
        while not writer.done():
            wal_bytes = max(wal_bytes, wal.stat().st_size)
            time.sleep(0.01)
    writer.result()
    times = [seconds for reader in readers for seconds in reader.result()]
    print(f"{len(times)} queries, median {statistics.median(times):.2f} s, peak WAL size {wal_bytes >> 20} MiB")
    assert node.query("SELECT count(*) FROM sample") == [[count]]
    assert wal_bytes < WAL_BYTES_MAX
