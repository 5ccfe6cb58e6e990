"""Rebuilds a 1 GB table with `quorlite migrate` on three nodes, and pipes a 100 MB dump into the shell.

The rebuilt table is the parent of a foreign key with ON DELETE CASCADE, and is rehearsed with --dry-run first. A second
dry run directly follows the rebuild, while the WAL is still as large as the table.
"""

import json
import sqlite3
import subprocess
import time

import pytest

pytestmark = pytest.mark.large_data


ROWS_PER_MB = 1000
ROWS_PER_WRITE = 50_000

REBUILD = """
CREATE TABLE new_document(id INTEGER PRIMARY KEY, body BLOB NOT NULL, is_archived BOOLEAN NOT NULL DEFAULT false);
INSERT INTO new_document(id, body) SELECT id, body FROM document;
DROP TABLE document;
ALTER TABLE new_document RENAME TO document;
"""


def run_quorlite(cluster, label, *args, stdin=subprocess.DEVNULL):
    """Runs the command-line tool against a follower, prints how long it took, and returns its output."""
    command = [cluster.binary.with_name("quorlite"), *args, "-p", str(cluster.followers()[0].http_port)]
    began = time.monotonic()
    done = subprocess.run(command, stdin=stdin, capture_output=True, text=True)
    assert done.returncode == 0, f"{label} exited with {done.returncode}: {done.stderr.strip()}"
    print(f"{label}: {time.monotonic() - began:.1f} s")
    return done.stdout


def check_on_every_node(cluster, query, expected):
    cluster.wait_converged(timeout_s=600)
    for node in cluster.nodes:
        rows = node.query(query, level="linearizable", timeout_s=600)
        assert rows == [expected], f"{node.name} returned {rows} instead of {expected} for {query}"


def rebuild_table(cluster, megabytes):
    leader, rows = cluster.leader(), megabytes * ROWS_PER_MB
    leader.execute(
        "CREATE TABLE document(id INTEGER PRIMARY KEY, body BLOB)",
        "CREATE TABLE comment(id INTEGER PRIMARY KEY, document_id REFERENCES document ON DELETE CASCADE)",
    )
    for first in range(1, rows + 1, ROWS_PER_WRITE):
        ids = f"WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {min(first + ROWS_PER_WRITE - 1, rows)})"
        leader.execute(
            f"{ids} INSERT INTO document SELECT i, zeroblob(1000) FROM n",
            query="?timeout=10m&db_timeout=10m",
            timeout_s=600,
        )
    leader.execute(
        "INSERT INTO comment SELECT id, id FROM document WHERE id % 100 = 0",
        query="?timeout=10m&db_timeout=10m",
        timeout_s=600,
    )

    migrations = cluster.directory / "migrations"
    migrations.mkdir()
    (migrations / "1_rebuild.sql").write_text(REBUILD)
    report = json.loads(run_quorlite(cluster, "dry run", "migrate", "--dry-run", "--json", migrations))
    assert {"name": "document", "before": rows, "after": rows} in report["rows"], f"unexpected dry run report: {report}"
    run_quorlite(cluster, f"rebuild of {megabytes} MB", "migrate", migrations)
    (migrations / "2_index.sql").write_text("CREATE INDEX document_archived ON document(is_archived);")
    run_quorlite(cluster, "dry run after the rebuild", "migrate", "--dry-run", migrations)

    counts = "SELECT count(*), sum(length(body)), sum(is_archived), (SELECT count(*) FROM comment) FROM document"
    check_on_every_node(cluster, counts, [rows, rows * 1000, 0, rows // 100])


def pipe_dump(cluster, megabytes):
    source = sqlite3.connect(":memory:")
    source.execute("CREATE TABLE line(id INTEGER PRIMARY KEY, body TEXT)")
    source.executemany(
        "INSERT INTO line VALUES(?, ?)", ((i, f"{i};\n".ljust(500, "x")) for i in range(megabytes * 2000))
    )
    dump = cluster.directory / "dump.sql"
    with dump.open("w") as file:
        file.writelines(f"{statement}\n" for statement in source.iterdump())
    with dump.open() as file:
        run_quorlite(cluster, f"piped dump of {dump.stat().st_size // 10**6} MB", stdin=file)
    totals = "SELECT count(*), sum(id), sum(length(body)), sum(instr(body, char(10))) FROM line"
    check_on_every_node(cluster, totals, list(source.execute(totals).fetchone()))


def test_rebuild_and_piped_dump(make_cluster, scale):
    cluster = make_cluster(flags=["-fk"]).start()
    rebuild_table(cluster, megabytes=scale(1000, short=10))
    pipe_dump(cluster, megabytes=scale(100, short=2))
