"""Fills a database with bulk data, so that measurements run against a large database."""

from harness.cluster import check

BLOB_BYTES = 100_000
BLOBS_PER_REQUEST = 50


def fill(node, gigabytes):
    """Inserts `gigabytes` of random blobs, then takes a snapshot so that they are durable in the database file."""
    node.execute("CREATE TABLE big(k INTEGER PRIMARY KEY, b BLOB)")
    for first in range(0, int(gigabytes * 1e9 / BLOB_BYTES), BLOBS_PER_REQUEST):
        last = first + BLOBS_PER_REQUEST - 1
        node.execute(
            f"WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {last}) "
            f"INSERT INTO big SELECT i, randomblob({BLOB_BYTES}) FROM n",
            timeout_s=120,
        )
    response = node.request("POST", "/snapshot", timeout_s=300)
    check(response.status in (200, 204), f"snapshot: {response.status} {response.body!r}")
