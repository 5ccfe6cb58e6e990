"""Runs Hermitage's anomaly schedules in every combination of transaction modes, and checks serializability.

A schedule interleaves the statements of two or three transactions on a three-node cluster. The transactions that
commit must have read, and must leave, exactly what some serial order of them produces on plain SQLite.

Source: Martin Kleppmann, "Hermitage: Testing the 'I' in ACID", 2014.
"""

import functools
import itertools
import operator
import sqlite3

import pytest

pytestmark = pytest.mark.api


CREATE = [
    "CREATE TABLE test(id INTEGER PRIMARY KEY, value)",
    "CREATE TABLE note(name TEXT PRIMARY KEY)",
    "CREATE VIRTUAL TABLE search USING fts5(name)",
    "CREATE TRIGGER copy AFTER INSERT ON note BEGIN INSERT INTO search(rowid, name) VALUES(new.rowid, new.name); END",
]
RESET = ["DELETE FROM note", "DELETE FROM search", "DELETE FROM test", "INSERT INTO test VALUES(1, 10), (2, 20)"]
CONTENT = "SELECT * FROM test UNION ALL SELECT rowid, * FROM note UNION ALL SELECT rowid, * FROM search ORDER BY 1, 2"
ALL = "SELECT * FROM test ORDER BY id"
MULTIPLES_OF_3 = "SELECT * FROM test WHERE value % 3 = 0"


def get(row):
    return f"SELECT * FROM test WHERE id = {row}"


def put(row, value):
    return f"REPLACE INTO test VALUES({row}, {value})"


def add(name):
    return f"INSERT INTO note VALUES('{name}')"


# The second transaction takes the hidden row ID that the first has chosen.
OVERTAKE = [(1, add("b")), (1, "commit")]
UNREAD_ID = [(0, add("a")), (0, put(1, "last_insert_rowid()")), *OVERTAKE]

# Each step is a transaction's number and its statement. Transactions that are still open afterward commit in order.
SCHEDULES = {
    "G0, write cycle": [(0, put(1, 11)), (1, put(1, 12)), (0, put(2, 21)), (0, "commit"), (1, put(2, 22))],
    "G1a, aborted read": [(0, put(1, 101)), (1, ALL), (0, "rollback"), (1, ALL)],
    "G1b, intermediate read": [(0, put(1, 101)), (1, ALL), (0, put(1, 11)), (0, "commit"), (1, ALL)],
    "G1c, circular information flow": [(0, put(1, 11)), (1, put(2, 22)), (0, get(2)), (1, get(1))],
    "OTV, observed transaction vanishes": [
        *[(0, put(1, 11)), (0, put(2, 19)), (1, put(1, 12)), (0, "commit"), (2, get(1))],
        *[(1, put(2, 18)), (2, get(2)), (1, "commit"), (2, get(2)), (2, get(1))],
    ],
    "PMP, predicate-many-preceders": [(0, MULTIPLES_OF_3), (1, put(3, 30)), (1, "commit"), (0, MULTIPLES_OF_3)],
    "P4, lost update": [(0, get(1)), (1, get(1)), (0, put(1, 11)), (1, put(1, 11))],
    "G-single, read skew": [(0, get(1)), (1, put(1, 12)), (1, put(2, 18)), (1, "commit"), (0, get(2))],
    "G2-item, write skew": [(0, ALL), (1, ALL), (0, put(1, 11)), (1, put(2, 21))],
    "G2, anti-dependency cycle": [(0, MULTIPLES_OF_3), (1, MULTIPLES_OF_3), (0, put(3, 30)), (1, put(4, 42))],
    "hidden ID, stored": UNREAD_ID,
    "hidden ID, returned": [(0, add("a") + " RETURNING rowid"), *OVERTAKE],
    "hidden ID, read by the function": [(0, add("a")), (0, "SELECT last_insert_rowid()"), *OVERTAKE],
    "hidden ID, read from FTS5": [(0, add("a")), (0, "SELECT rowid FROM search('a')"), *OVERTAKE],
    "hidden ID, read from a copy": [(0, add("a")), (0, put(1, "last_insert_rowid()")), (0, get(1)), *OVERTAKE],
}


def run_schedule(nodes, modes, steps):
    """Returns the statements and rows of each transaction that commits."""
    headers, histories, committed = {}, {}, []
    for number, node in enumerate(nodes[: len(modes)]):
        token = node.request("POST", "/db/transaction", {"mode": modes[number]}).json()["transaction"]
        headers[number], histories[number] = {"X-Quorlite-Transaction": token}, []
    for number, sql in steps + [(number, "commit") for number in range(len(modes))]:
        if number not in headers:
            continue
        is_end = sql in ("commit", "rollback")
        path, body = (f"/db/transaction/{sql}", None) if is_end else ("/db/request", [sql])
        response = nodes[number].request("POST", path, body, headers[number])
        error = response.json().get("error") if is_end and response.status == 200 else response.error
        if error:
            assert response.json().get("code") == "transaction_conflict", f"{sql}: {response.body!r}"
        elif sql == "commit":
            committed.append(histories[number])
        elif not is_end:
            histories[number].append((sql, response.json()["results"][0].get("values", [])))
        if error or is_end:
            del headers[number]
    return committed


def is_valid_order(histories, final_rows):
    plain = sqlite3.connect(":memory:")
    steps = (
        [(sql, []) for sql in [*CREATE, *RESET]]
        + functools.reduce(operator.iadd, histories, [])
        + [(CONTENT, final_rows)]
    )
    return all([list(row) for row in plain.execute(sql)] == rows for sql, rows in steps)


@pytest.mark.parametrize("steps", SCHEDULES.values(), ids=SCHEDULES)
def test_schedule_is_serializable(make_cluster, steps):
    # One thread runs all transactions, so a transaction that waits for the write lock must be able to take it over.
    cluster = make_cluster(flags=["-txn-lock-idle-timeout", "20ms"]).start()
    leader = cluster.leader()
    leader.execute(*CREATE)
    count = 1 + max(number for number, _ in steps)
    for modes in itertools.product(["deferred", "write", "concurrent"], repeat=count):
        leader.execute(*RESET)
        committed = run_schedule([leader, *cluster.followers()], modes, steps)
        final_rows = leader.query(CONTENT, "linearizable")
        assert committed, f"{modes}: no transaction committed"
        if steps is UNREAD_ID and modes[0] == "concurrent":
            assert len(committed) == 2, f"{modes}: conflict over a hidden row ID"
        is_serializable = any(is_valid_order(order, final_rows) for order in itertools.permutations(committed))
        assert is_serializable, f"{modes}: not serializable: {committed}, {final_rows}"
