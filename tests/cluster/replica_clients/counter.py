"""Counts rows with the Python driver; see test_distant_replica.py."""

import sys

import quorlite

db = quorlite.connect(f"http://{sys.argv[1]}", consistency="none", autocommit=True)
for line in sys.stdin:
    match line.strip():
        case "write":
            db.execute("INSERT INTO t VALUES (1)")
        case "commit":
            db.execute("BEGIN IMMEDIATE")
            db.execute("INSERT INTO t VALUES (1)")
            db.execute("COMMIT")
        case "transaction":
            db.execute("BEGIN READONLY")
    [(count,)] = db.execute("SELECT count(*) FROM t")
    if db.in_transaction:
        db.execute("COMMIT")
    assert db.execute("PRAGMA table_info(t)").fetchall()
    print(count, flush=True)
db.close()
