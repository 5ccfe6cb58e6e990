"""The workloads of tests/harness/benchmark_drivers.py, for our Python driver and psycopg."""

import contextlib
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

import psycopg

import quorlite

BLOB = os.urandom(64 * 1024)

system, address = sys.argv[1:]
if system == "postgresql":
    db: Any = psycopg.connect(f"postgresql://postgres@{address}/postgres?sslmode=disable", autocommit=True)
    mark = "%s"
else:
    db = quorlite.connect(f"http://{address}", isolation_level=None)
    mark = "?"


@contextlib.contextmanager
def open_transaction() -> Iterator[None]:
    if system == "postgresql":
        with db.transaction():
            yield
    else:
        # As by default, the first write begins the transaction.
        db.isolation_level = "IMMEDIATE"
        with db:
            yield
        db.isolation_level = None


def query_points(count: int) -> int:
    sql = f"SELECT id, name, price, note FROM item WHERE id = {mark}"
    return sum(db.execute(sql, (key,)).fetchone()[0] for key in range(1, count + 1))


def run_transactions(count: int) -> int:
    total = 0
    for key in range(1, count + 1):
        with open_transaction():
            db.execute(f"UPDATE account SET balance = balance - 1 WHERE id = {mark}", (key,))
            db.execute(f"UPDATE account SET balance = balance + 1 WHERE id = {mark}", (key + 1,))
            total += db.execute(f"SELECT id, balance FROM account WHERE id = {mark}", (key,)).fetchone()[0]
    return total


def insert_rows(count: int) -> int:
    rows = [(key, f"item {key}", key + 0.5, "a note of about forty characters in all") for key in range(1, count + 1)]
    with open_transaction():
        db.cursor().executemany(f"INSERT INTO new_item VALUES ({mark}, {mark}, {mark}, {mark})", rows)
    return db.execute("SELECT sum(id) FROM new_item").fetchone()[0]


def read_rows(count: int) -> int:
    rows = db.execute(f"SELECT id, name, price, note FROM item WHERE id <= {mark}", (count,)).fetchall()
    return sum(row[0] for row in rows)


def copy_blobs(count: int) -> int:
    total = 0
    for key in range(1, count + 1):
        db.execute(f"INSERT INTO file VALUES ({mark}, {mark})", (key, BLOB))
        if db.execute(f"SELECT content FROM file WHERE id = {mark}", (key,)).fetchone()[0] == BLOB:
            total += key
    return total


WORKLOADS: dict[str, Callable[[int], int]] = {
    "point": query_points,
    "transaction": run_transactions,
    "insert": insert_rows,
    "rows": read_rows,
    "blobs": copy_blobs,
}

for line in sys.stdin:
    name, size = line.split()
    print(WORKLOADS[name](int(size)), flush=True)
