"""`BEGIN CONCURRENT` withholds the row IDs of tables without an INTEGER PRIMARY KEY."""

import os
import uuid

import pytest
from support import make_url

import quorlite

INSERT = "INSERT INTO t VALUES (?)"


def test_withheld_row_id_cannot_be_used(connect_any, observer):
    db = connect_any(isolation_level="CONCURRENT")
    row_id = db.execute(INSERT, (1,)).lastrowid
    for use in (int, float, bool, str, "{:d}".format, lambda value: db.execute(INSERT, (value,))):
        with pytest.raises(quorlite.ProgrammingError, match="RETURNING rowid"):
            use(row_id)
    db.commit()
    db.execute("BEGIN IMMEDIATE")
    assert repr(db.execute("INSERT OR IGNORE INTO t VALUES (1)").lastrowid) == "<withheld row ID>"
    assert db.execute(INSERT, (2,)).lastrowid == 2


def test_overlapping_inserts_with_text_keys_do_not_conflict(connect, observer):
    observer.execute("CREATE TABLE tag (name TEXT PRIMARY KEY)")
    clients = [connect(isolation_level="CONCURRENT") for _ in range(8)]
    rounds = int(os.environ.get("QUORLITE_INSERT_ROUNDS", "5"))
    for _ in range(rounds):
        for db in [*clients, observer]:
            db.execute("INSERT INTO tag VALUES (?)", (str(uuid.uuid4()),))
        for db in clients:
            db.commit()
    assert observer.execute("SELECT count(*) FROM tag").fetchall() == [(9 * rounds,)]


def test_replay_after_a_failover_allows_another_hidden_row_id(connect, make_cluster):
    cluster = make_cluster().start()
    leader = cluster.leader()
    leader.execute("CREATE TABLE t (name TEXT PRIMARY KEY)")
    db = connect(make_url(leader, *cluster.followers()), isolation_level="CONCURRENT")
    db.execute(INSERT, ("first",))
    leader.execute("INSERT INTO t VALUES ('other')")
    leader.kill()
    db.execute(INSERT, ("second",))
    db.commit()
    assert db.execute("SELECT name FROM t ORDER BY rowid").fetchall() == [("other",), ("first",), ("second",)]
