"""Django's `atomic()` sends BEGIN with its first statement, and each API can select the mode of one transaction."""

import asyncio
import os
import random
import uuid
import warnings

import pytest
from django.db import IntegrityError, OperationalError, transaction
from django.test.utils import CaptureQueriesContext
from django_site import run
from harness.relay import Relay
from relayed_cluster import list_statements
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import sessionmaker
from support import is_write_lock_free, list_numbers, wait_for_free_write_lock

import quorlite
import quorlite.django
import quorlite.sqlalchemy

INSERT = "INSERT INTO t VALUES (1)"


class Recorder(Relay):
    def __init__(self, url):
        self._requests = []
        super().__init__(
            int(url.rpartition(":")[2]), on_request=lambda _relay, _path, data: self._requests.append(data)
        )

    def take_statements(self):
        """Returns the statements of each request since the last call."""
        requests, self._requests = self._requests, []
        return [statements for request in requests if (statements := list_statements(request))]

    def take_begins(self):
        return [sql for statements in self.take_statements() for sql in statements if sql.startswith("BEGIN")]


@pytest.fixture
def recorder(quorlite_url):
    with Recorder(quorlite_url) as recorder:
        yield recorder


@pytest.fixture
def db(add_database, recorder, observer):
    connection = add_database("db", recorder.url, timeout=0.05)
    recorder.take_statements()
    return connection


@pytest.mark.parametrize(
    "sql", [INSERT, "SELECT * FROM t", "CREATE TABLE u (n)", "PRAGMA table_info(t)", "SAVEPOINT s"]
)
def test_begin_is_sent_with_the_first_statement(db, recorder, quorlite_url, sql):
    with CaptureQueriesContext(db) as log, transaction.atomic("db"):
        assert db.connection.in_transaction
        assert is_write_lock_free(quorlite_url)
        run(db, sql)
        assert not is_write_lock_free(quorlite_url)
        run(db, "SELECT 2")
    assert recorder.take_statements() == [["BEGIN IMMEDIATE", sql], ["SELECT 2"], ["COMMIT"]]
    assert [query["sql"] for query in log] == ["BEGIN IMMEDIATE", sql, "SELECT 2", "COMMIT"]


def test_explicit_begin_is_sent_at_once(db, quorlite_url):
    run(db, "BEGIN IMMEDIATE")
    assert not is_write_lock_free(quorlite_url)
    with pytest.raises(OperationalError, match="within a transaction"), transaction.atomic("db"):
        pass


def test_block_without_statements_sends_nothing(db, recorder, observer):
    calls = []
    with transaction.atomic("db"):
        transaction.on_commit(lambda: calls.append("committed"), "db")
        db.cursor().executemany("INSERT INTO t VALUES (%s)", [])
    with pytest.raises(KeyError), transaction.atomic("db"):
        raise KeyError
    run(db, INSERT)
    assert (calls, recorder.take_statements(), list_numbers(observer)) == (["committed"], [[INSERT]], [1])


@pytest.mark.parametrize("first", [INSERT, "SELECT * FROM t", "SAVEPOINT s"])
def test_lock_timeout_fails_the_first_statement_and_the_rest_of_the_block(db, observer, first):
    observer.execute("BEGIN IMMEDIATE")
    with pytest.raises(OperationalError) as explicit:
        run(db, "BEGIN IMMEDIATE")
    calls = []

    @transaction.atomic("db")
    def ignore_errors():
        transaction.on_commit(lambda: calls.append("committed"), "db")
        with pytest.raises(OperationalError) as deferred:
            run(db, first)
        calls.append((type(deferred.value.__cause__), str(deferred.value)))
        observer.rollback()
        with pytest.raises(OperationalError, match="aborted"):
            run(db, INSERT)

    with pytest.raises(OperationalError, match="could not commit"):
        ignore_errors()
    assert calls == [(quorlite.RetryTransactionError, str(explicit.value))]
    with transaction.atomic("db"):
        run(db, "INSERT INTO t VALUES (2)")
    assert list_numbers(observer) == [2]


@pytest.mark.parametrize("first", ["INSERT INTO t VALUES (0)", "SELECT * FROM missing", "SELECT ?", "INSERT INTO"])
def test_transaction_continues_after_an_error_in_its_first_statement(db, observer, first):
    observer.execute("INSERT INTO t VALUES (0)")
    for should_roll_back, numbers in ((True, [0]), (False, [0, 1])):
        with transaction.atomic("db"):
            with pytest.raises(quorlite.Error):
                db.connection.execute(first)
            run(db, INSERT)
            transaction.set_rollback(should_roll_back, "db")
        assert list_numbers(observer) == numbers


def test_nested_block_as_the_first_statement_does_not_commit(db, observer):
    with transaction.atomic("db"):
        with transaction.atomic("db"):
            run(db, INSERT)
        with pytest.raises(IntegrityError), transaction.atomic("db"):
            run(db, INSERT)
        assert (run(db, "SELECT count(*) FROM t"), list_numbers(observer)) == (1, [])
        transaction.set_rollback(True, "db")
    assert list_numbers(observer) == []


def test_executemany_as_the_first_statement_is_rolled_back(db, observer):
    with transaction.atomic("db"):
        db.cursor().executemany("INSERT INTO t VALUES (%s)", ([n] for n in range(600)))
        transaction.set_rollback(True, "db")
    assert list_numbers(observer) == []


def test_executescript_commits_first_as_in_sqlite(db, recorder):
    with transaction.atomic("db"):
        db.connection.executescript(INSERT)
    assert recorder.take_statements() == [[INSERT]]


def test_foreign_keys_cannot_be_disabled_by_the_first_statement(db):
    with transaction.atomic("db"):
        assert not db.disable_constraint_checking()


def test_locking_read_as_the_first_statement_takes_the_lock(add_database, quorlite_url, observer):
    db = add_database("db", quorlite_url, transaction_mode="DEFERRED")
    with transaction.atomic("db"):
        run(db, "SELECT * FROM t FOR UPDATE")
        assert not is_write_lock_free(quorlite_url)


@pytest.mark.parametrize("lost", ["BEGIN", "SELECT 7"])
def test_block_is_applied_once_after_a_lost_response(add_database, proxy, observer, lost):
    db = add_database("db", proxy.url)
    proxy.inject("lose", lost)
    with transaction.atomic("db"):
        run(db, "INSERT INTO t SELECT count(*) FROM t")
        run(db, "SELECT 7")
    assert (proxy.marks[:2], list_numbers(observer)) == (["first", "resend"], [0])


def test_first_statement_without_a_response_aborts_the_block(add_database, proxy, observer, quorlite_url):
    db = add_database("db", proxy.url, retry_timeout=0)
    proxy.inject("lose", "BEGIN")
    with transaction.atomic("db"):
        for message in ("no node was available", "aborted"):
            with pytest.raises(OperationalError, match=message):
                run(db, INSERT)
        transaction.set_rollback(True, "db")
    wait_for_free_write_lock(quorlite_url)
    assert list_numbers(observer) == []


def test_forked_child_cannot_continue_a_block_without_statements(db):
    with transaction.atomic("db"), warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        if not (child := os.fork()):
            try:
                run(db, INSERT)
            except OperationalError as error:
                os._exit(0 if "aborted" in str(error) else 1)
            finally:
                os._exit(1)
    assert os.waitpid(child, 0)[1] == 0


def test_django_selects_the_mode_of_one_transaction(db, recorder):
    def write_in_default_mode():
        with transaction.atomic("db"):
            run(db, "DELETE FROM t")

    def work():
        transaction.on_commit(write_in_default_mode, "db")
        run(db, "SELECT * FROM t FOR UPDATE")
        quorlite.django.run_transaction(lambda: run(db, INSERT), using="db", mode="DEFERRED")

    quorlite.django.run_transaction(work, using="db", mode="concurrent")
    quorlite.django.run_transaction(write_in_default_mode, using="db")
    assert recorder.take_begins() == ["BEGIN CONCURRENT", "BEGIN IMMEDIATE", "BEGIN IMMEDIATE"]
    with pytest.raises(ValueError, match="CONCURRENT"):
        quorlite.django.run_transaction(work, using="db", mode="; DROP TABLE t")


def test_driver_selects_the_mode_of_one_transaction(recorder, connect):
    async def run_async(**options):
        async with quorlite.aio.connect(recorder.url) as db:
            await quorlite.aio.run_transaction(db, lambda db: db.execute("SELECT 1"), **options)

    db = connect(recorder.url)
    for options in ({"mode": "CONCURRENT"}, {}):
        quorlite.run_transaction(db, lambda db: db.execute("SELECT 1"), **options)
        asyncio.run(run_async(**options))
    assert recorder.take_begins() == ["BEGIN CONCURRENT"] * 2 + ["BEGIN IMMEDIATE"] * 2
    with pytest.raises(ValueError, match="CONCURRENT"):
        quorlite.run_transaction(db, print, mode="SNAPSHOT")


def test_sqlalchemy_selects_the_mode_of_one_transaction(recorder, observer):
    def work(session):
        session.execute(text("SELECT * FROM t"))
        session.execute(text("DELETE FROM t"))

    url = recorder.url.replace("http", "quorlite")
    engine = create_engine(url, pool_size=1)
    sessions = sessionmaker(engine)
    with sessions.begin() as session:
        assert (
            session.connection(execution_options={"isolation_level": "CONCURRENT"}).get_isolation_level()
            == "CONCURRENT"
        )
        work(session)
    assert recorder.take_statements()[-3:] == [["BEGIN CONCURRENT", "SELECT * FROM t"], ["DELETE FROM t"], ["COMMIT"]]
    quorlite.sqlalchemy.run_transaction(sessions, work, mode="CONCURRENT")
    assert recorder.take_statements() == [["BEGIN CONCURRENT", "SELECT * FROM t"], ["DELETE FROM t"], ["COMMIT"]]
    with sessions.begin() as session:
        work(session)
    assert recorder.take_statements() == [["SELECT * FROM t"], ["BEGIN IMMEDIATE", "DELETE FROM t"], ["COMMIT"]]
    engine.dispose()
    async_sessions = async_sessionmaker(create_async_engine(url, poolclass=NullPool))
    for mode in ("CONCURRENT", "DEFERRED", "IMMEDIATE"):
        asyncio.run(quorlite.sqlalchemy.run_async_transaction(async_sessions, lambda s: s.run_sync(work), mode=mode))
    assert recorder.take_begins() == ["BEGIN CONCURRENT", "BEGIN", "BEGIN IMMEDIATE"]
    concurrent = sessionmaker(create_engine(url, poolclass=NullPool, isolation_level="CONCURRENT"))
    for options in ({}, {"lock": False}, {"mode": "IMMEDIATE"}):
        quorlite.sqlalchemy.run_transaction(concurrent, work, **options)
    assert recorder.take_begins()[-3:] == ["BEGIN CONCURRENT", "BEGIN CONCURRENT", "BEGIN IMMEDIATE"]


@pytest.mark.parametrize(
    ("definition", "make_key", "conflicts"),
    [
        ("(id INTEGER PRIMARY KEY)", lambda: None, True),
        ("(id TEXT PRIMARY KEY)", lambda: uuid.uuid4().hex, False),
        ("(id BIGINT PRIMARY KEY)", lambda: random.getrandbits(62), False),
        ("(id INTEGER PRIMARY KEY)", lambda: random.getrandbits(62), False),
        ("(id INTEGER PRIMARY KEY AUTOINCREMENT)", lambda: random.getrandbits(62), False),
        ("(id TEXT PRIMARY KEY) WITHOUT ROWID", lambda: uuid.uuid4().hex, False),
    ],
)
def test_documented_keys_avoid_conflicts(connect, observer, definition, make_key, conflicts):
    observer.execute(f"CREATE TABLE item {definition}")
    db, keys = connect(), []

    def insert(db):
        keys.append(make_key())
        db.execute("INSERT INTO item VALUES (?)", keys[-1:])
        if len(keys) == 1:
            observer.execute("INSERT INTO item VALUES (?)", (make_key(),))

    quorlite.run_transaction(db, insert, mode="CONCURRENT")
    assert len(keys) == 1 + conflicts
