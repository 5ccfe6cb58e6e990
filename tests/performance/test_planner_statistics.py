"""Checks that a growing table gets planner statistics on every node, and measures how long that delays writes."""

import time

import pytest

from harness.cluster import NO_STATISTICS, wait_for
from harness.operations import verify

pytestmark = pytest.mark.performance

NUMBERS = "WITH n(i) AS (SELECT ? UNION ALL SELECT i + 1 FROM n LIMIT ?) "
BATCH_ROWS = 20_000
DEFAULT_INTERVAL_S = 300
WRITE_DELAY_MAX_S = 4


def insert_rows(node, count, insert):
    for first in range(0, count, BATCH_ROWS):
        node.execute([NUMBERS + insert, first, BATCH_ROWS], timeout_s=120)


def uses_selective_index(node):
    return "by_owner" in node.query("EXPLAIN QUERY PLAN SELECT * FROM job WHERE owner = 7 AND tenant = 1")[0][3]


def test_growing_table_gets_the_selective_index_with_default_flags(cluster, scale):
    leader = cluster.leader()
    leader.execute(
        "CREATE TABLE job(id INTEGER PRIMARY KEY, owner INT, tenant INT)",
        "CREATE INDEX by_owner ON job(owner)",
        "CREATE INDEX by_tenant ON job(tenant)",
    )
    assert not uses_selective_index(leader)
    insert_rows(leader, scale(1_000_000, short=BATCH_ROWS), "INSERT INTO job SELECT i, i / 10, i % 3 FROM n")
    wait_for(lambda: all(map(uses_selective_index, cluster.nodes)), "the new plan", DEFAULT_INTERVAL_S + 60, poll_s=1)
    verify(cluster)


def test_write_delay_while_an_index_of_one_gb_is_analyzed(make_cluster, scale):
    cluster = make_cluster(1, flags=[NO_STATISTICS])
    cluster.start()
    (node,) = cluster.nodes
    # This is the worst case, because the whole database is one index.
    node.execute("CREATE TABLE large(k TEXT PRIMARY KEY) WITHOUT ROWID", "CREATE TABLE probe(v)")
    insert_rows(node, scale(2_000_000, short=BATCH_ROWS), "INSERT INTO large SELECT printf('%0440d', i) FROM n")
    node.terminate()
    node.flags.remove(NO_STATISTICS)
    cluster.start()
    delays_s = []

    def write_and_check():
        began = time.monotonic()
        node.execute("INSERT INTO probe VALUES(1)")
        delays_s.append(time.monotonic() - began)
        has_statistics = node.query("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_stat1'")
        return has_statistics and node.query("SELECT 1 FROM sqlite_stat1 WHERE idx = 'large'")

    wait_for(write_and_check, "the statistics", 300, poll_s=0.01)
    megabytes = node.query("PRAGMA page_count")[0][0] * 4096 // 10**6
    print(f"{megabytes} MB: the longest of {len(delays_s)} writes took {max(delays_s):.2f} s")
    assert max(delays_s) < WRITE_DELAY_MAX_S
