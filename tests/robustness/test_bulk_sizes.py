"""Sends ordinary bulk data through the shell and the change feed, in sizes on both sides of each threshold.

The shell and the server each choose a method by size, and a size between two thresholds must not fall into a gap. For
example, a file can be too large for one write on a small node, and too small for the shell to expect that. Every test
runs with 128 MB and with the default memory limit, beside the schema of a realistic application.
"""

import concurrent.futures
import http.client
import json
import subprocess
import time

import pytest

from harness.application_schema import define_all_tables
from harness.loadgen import NUMBERS

pytestmark = pytest.mark.overload


TIMEOUT_S = 600
MIB = 1 << 20
# The largest write and request body of a node with 128 MB.
SMALL_NODE_THRESHOLDS = [4.4 * MIB, 5.5 * MIB]
# A batch for the staging table, and the largest write and request body of any node.
IMPORT_THRESHOLDS = [*SMALL_NODE_THRESHOLDS, 8 * MIB, 64 * MIB, 128 * MIB]
# The shell loads a dump without trying a write first above 32 MiB, or above 100,000 statements.
DUMP_THRESHOLDS = [*SMALL_NODE_THRESHOLDS, 32 * MIB, 64 * MIB, 128 * MIB]
DUMP_STATEMENTS_THRESHOLD = 100_000
# The change feed decodes 256 KiB at a time. A stored part ends after 4 MiB, or after 200,000 values.
FEED_THRESHOLDS = [MIB / 4, 4 * MIB, 8 * MIB]
FEED_SMALL_ROWS_THRESHOLDS = [400, 20_000, 130_000]
EMBEDDING_BYTES = 3072
CONSUMERS = 10
CONSUMER_BYTES_PER_S = 5_000_000
BODY = "the order was shipped on a weekday and arrived in good condition " * 5
CREATE_ORDERS = "CREATE TABLE orders(id INTEGER PRIMARY KEY, author_id REFERENCES author, body)"


@pytest.fixture(params=[["-memory-limit=128MB"], []], ids=["128MB", "default"])
def node(request, make_cluster):
    cluster = make_cluster(1, flags=["-fk", *request.param])
    cluster.start()
    cluster.leader().execute(*define_all_tables(), timeout_s=TIMEOUT_S)
    return cluster.leader()


def choose_row_counts(thresholds, row_bytes=1):
    """Returns the numbers of rows that are 10% below and above each threshold."""
    return [int(threshold * factor / row_bytes) for threshold in thresholds for factor in (0.9, 1.1)]


def run_shell(shell, node, *args, script=""):
    command = [shell, *args, "-p", str(node.http_port)]
    return subprocess.run(command, input=script, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def make_inserts(rows, body):
    return "".join(f"INSERT INTO orders VALUES({row},1,'{body}');\n" for row in range(1, rows + 1))


def check_and_drop_orders(node, done, rows, body):
    assert done.returncode == 0, f"{rows} rows: {done.stderr}"
    found = node.query("SELECT count(*), sum(id), sum(length(body)) FROM orders", timeout_s=TIMEOUT_S)
    assert found == [[rows, rows * (rows + 1) // 2, rows * len(body)]]
    assert not node.query("SELECT name FROM sqlite_schema WHERE name LIKE '%unfinished import%'")
    node.execute("DROP TABLE orders", timeout_s=TIMEOUT_S)


def test_import(shell, node, tmp_path, scale):
    path = tmp_path / "orders.csv"
    for rows in choose_row_counts(scale(IMPORT_THRESHOLDS, short=SMALL_NODE_THRESHOLDS), len(BODY) + 12):
        path.write_text("id,author_id,body\n" + "".join(f"{row},1,{BODY}\n" for row in range(1, rows + 1)))
        for setup in ("", f"{CREATE_ORDERS};\n"):
            done = run_shell(shell, node, script=f"{setup}.import {path} orders\n")
            check_and_drop_orders(node, done, rows, BODY)


def test_piped_dump(shell, node, scale):
    large_rows = choose_row_counts(scale(DUMP_THRESHOLDS, short=SMALL_NODE_THRESHOLDS), len(BODY) + 38)
    small_rows = choose_row_counts([scale(DUMP_STATEMENTS_THRESHOLD, short=20_000)])
    for counts, body in ((large_rows, BODY), (small_rows, "new")):
        for rows in counts:
            dump = f"PRAGMA foreign_keys=OFF;\nBEGIN;\n{CREATE_ORDERS};\n{make_inserts(rows, body)}COMMIT;\n"
            check_and_drop_orders(node, run_shell(shell, node, script=dump), rows, body)


def test_migration(shell, node, tmp_path, scale):
    """A migration cannot be split, so it is either applied, or rejected with advice that can be followed."""
    directory = tmp_path / "migrations"
    directory.mkdir()
    thresholds = scale([MIB, *SMALL_NODE_THRESHOLDS, 64 * MIB, 128 * MIB], short=[MIB, *SMALL_NODE_THRESHOLDS])
    for rows in choose_row_counts(thresholds, len(BODY) + 38):
        path = directory / f"{rows}_orders.sql"
        path.write_text(f"{CREATE_ORDERS};\n{make_inserts(rows, BODY)}")
        done = run_shell(shell, node, "migrate", str(directory))
        if done.returncode == 0 or path.stat().st_size < 2 * MIB:
            check_and_drop_orders(node, done, rows, BODY)
        else:
            assert "was not applied" in done.stderr, f"{rows} rows: {done.stderr}"
            assert "split the file" in done.stderr, f"{rows} rows: {done.stderr}"
            assert not node.query("SELECT name FROM sqlite_schema WHERE name = 'orders'")
        path.unlink()


def read_one_write(feed):
    """Reads the parts of one write at the speed of a slow link, and returns the IDs of its rows."""
    row_ids = []
    for line in feed:
        message = json.loads(line)
        assert "error" not in message, f"after {len(row_ids)} rows: {message}"
        row_ids += [event["new_row_id"] for event in message.get("events", ())]
        if "events" in message and "id" in message:
            break
        time.sleep(len(line) / CONSUMER_BYTES_PER_S)
    return row_ids


def check_consumers_receive(node, sql, rows):
    connections = [http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=TIMEOUT_S) for _ in range(CONSUMERS)]
    for number, connection in enumerate(connections):
        connection.request("GET", "/db/changes?stored_values" if number % 2 else "/db/changes")
    feeds = [connection.getresponse() for connection in connections]
    node.execute(sql, timeout_s=TIMEOUT_S)
    with concurrent.futures.ThreadPoolExecutor(CONSUMERS) as pool:
        for row_ids in pool.map(read_one_write, feeds):
            assert row_ids == list(range(1, rows + 1))
    for connection in connections:
        connection.close()


def test_change_feed(node, scale):
    for rows in choose_row_counts(scale(FEED_THRESHOLDS, short=FEED_THRESHOLDS[:2]), EMBEDDING_BYTES):
        node.execute("DROP TABLE IF EXISTS orders", CREATE_ORDERS)
        insert = f"INSERT INTO orders {NUMBERS.format(rows)} SELECT k, 1, randomblob({EMBEDDING_BYTES}) FROM number"
        check_consumers_receive(node, insert, rows)
    for rows in choose_row_counts(scale(FEED_SMALL_ROWS_THRESHOLDS, short=FEED_SMALL_ROWS_THRESHOLDS[:2])):
        insert = f"INSERT INTO orders {NUMBERS.format(rows)} SELECT k, 1, k || '@example.com' FROM number"
        node.execute("DROP TABLE orders", CREATE_ORDERS, insert, timeout_s=TIMEOUT_S)
        check_consumers_receive(node, "UPDATE orders SET body = upper(body)", rows)
