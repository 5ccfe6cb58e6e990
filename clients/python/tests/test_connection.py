"""The behavior of a connection that `sqlite3` has no equivalent for."""

import asyncio
import contextlib
import errno
import gc
import os
import signal
import socket
import traceback
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import NUMBERS, is_write_lock_free, list_numbers, wait_for_free_write_lock

import quorlite
from quorlite._settings import parse_settings


def test_large_result_is_streamed(connect_any):
    db = connect_any()
    tracemalloc.start()
    try:
        # The result has 200 GB.
        cursor = db.execute(NUMBERS, (10**9,))
        for first in range(1, 30_000, 1000):
            assert [n for n, _ in cursor.fetchmany(1000)] == list(range(first, first + 1000))
            assert db.execute("SELECT ?", (first,)).fetchone() == (first,)
        assert tracemalloc.get_traced_memory()[1] < 10_000_000
    finally:
        tracemalloc.stop()


def test_error_late_in_a_result_is_raised(connect):
    sql = f"SELECT *, iif(n = 10000, json('{{'), 0) FROM ({NUMBERS})"
    cursor = connect().execute(sql, (20_000,))
    with pytest.raises(quorlite.OperationalError, match="malformed JSON"):
        cursor.fetchall()
    with pytest.raises(quorlite.OperationalError, match="incomplete"):
        cursor.fetchall()


def test_large_values(connect_any):
    db = connect_any()
    for size in (20_000, 100_000, 300_000):
        values = (os.urandom(size), "é😀" * size)
        assert db.execute("SELECT ?, ?", values).fetchall() == [values]


def test_oversized_statement_leaves_the_transaction_usable(connect, observer):
    db = connect()
    db.execute("INSERT INTO t VALUES (1)")
    with pytest.raises(quorlite.DataError, match="32 MiB"):
        db.execute("INSERT INTO t VALUES (?)", (bytes(25 << 20),))
    db.commit()
    assert list_numbers(observer) == [1]


def test_oversized_value_has_the_same_error_in_a_transaction(connect):
    db = connect()
    db.execute("BEGIN")
    with pytest.raises(quorlite.DataError, match=r"^string or blob too big$"):
        db.execute("SELECT zeroblob(2000000000)")


def test_executemany_without_a_transaction_is_atomic(connect_any, observer):
    db = connect_any(autocommit=True)
    with pytest.raises(quorlite.IntegrityError):
        db.executemany("INSERT INTO t VALUES (?)", [(n % 600,) for n in range(601)])
    assert (db.in_transaction, list_numbers(observer)) == (False, [])
    assert db.executemany("INSERT INTO t VALUES (?)", [(n,) for n in range(600)]).rowcount == 600
    assert list_numbers(observer) == list(range(600))


def test_executemany_can_read_from_its_own_connection(connect, observer):
    with connect() as db:
        db.executemany("INSERT INTO t VALUES (?)", (db.execute("SELECT ?", (n,)).fetchone() for n in range(3)))
    assert list_numbers(observer) == [0, 1, 2]


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_executemany_fails_if_its_parameters_end_the_transaction(connect, observer, end):
    def generate_rows():
        yield (1,)
        db.execute(end)
        yield (2,)

    db = connect(isolation_level=None)
    db.execute("BEGIN")
    with pytest.raises(quorlite.ProgrammingError, match="the transaction ended"):
        db.executemany("INSERT INTO t VALUES (?)", generate_rows())
    assert (db.in_transaction, list_numbers(observer)) == (False, [1] if end == "COMMIT" else [])


def test_parameters_of_executemany_see_the_earlier_rows(connect, observer):
    with connect() as db:
        db.executemany("INSERT INTO t VALUES (?)", (db.execute("SELECT count(*) FROM t").fetchone() for _ in range(3)))
    assert list_numbers(observer) == [0, 1, 2]


@pytest.mark.parametrize(("end", "stored"), [("commit", [1, 2]), ("rollback", [2])])
def test_parameters_of_executemany_end_the_implicit_transaction(connect, observer, end, stored):
    def generate_rows():
        yield (1,)
        assert db.in_transaction
        getattr(db, end)()
        yield (2,)

    with connect() as db:
        db.executemany("INSERT INTO t VALUES (?)", generate_rows())
    assert list_numbers(observer) == stored


@pytest.mark.parametrize("count", [3, 520])
def test_autocommit_executemany_fails_if_its_parameters_roll_back(connect, observer, count):
    def generate_rows():
        yield from [(number,) for number in range(count)]
        assert not db.in_transaction
        db.rollback()
        yield (count,)

    db = connect(autocommit=True)
    with pytest.raises(quorlite.ProgrammingError, match="the transaction ended"):
        db.executemany("INSERT INTO t VALUES (?)", generate_rows())
    assert list_numbers(observer) == []


@pytest.mark.parametrize("later_rows", [[], [(2,)]])
def test_autocommit_executemany_fails_if_a_conflict_rolls_it_back(connect, observer, later_rows):
    def generate_rows():
        yield (1,)
        with pytest.raises(quorlite.IntegrityError):
            db.execute("INSERT OR ROLLBACK INTO t VALUES (1)")
        yield from later_rows

    db = connect(autocommit=True)
    with pytest.raises(quorlite.ProgrammingError, match="the transaction ended"):
        db.executemany("INSERT INTO t VALUES (?)", generate_rows())
    assert list_numbers(observer) == []


def test_executemany_does_not_commit_the_transaction_of_its_parameters(connect, observer):
    def generate_rows():
        db.execute("BEGIN")
        yield (1,)

    db = connect(autocommit=True)
    db.executemany("INSERT INTO t VALUES (?)", generate_rows())
    db.execute("ROLLBACK")
    assert list_numbers(observer) == []


@pytest.mark.usefixtures("observer")
def test_parameters_of_executemany_cannot_hide_its_error(connect):
    def generate_rows():
        yield from [(1,), (1,)]
        with pytest.raises(quorlite.IntegrityError):
            db.execute("SELECT 1")
        yield (2,)

    with connect() as db, pytest.raises(quorlite.IntegrityError):
        db.executemany("INSERT INTO t VALUES (?)", generate_rows())


def test_lost_transaction_cannot_commit_its_remaining_statements(connect_any, observer):
    db = connect_any(autocommit=False)
    assert list_numbers(db) == []
    observer.execute("INSERT INTO t VALUES (1)")
    for sql in ("INSERT INTO t VALUES (2)", "INSERT INTO t VALUES (3)", "SELECT 1", "COMMIT"):
        with pytest.raises(quorlite.RetryTransactionError):
            db.execute(sql)
    assert list_numbers(db) == [1]


def test_repeating_a_failed_commit_does_not_report_success(connect, observer):
    db = connect(isolation_level="CONCURRENT")
    db.execute("INSERT INTO t VALUES (1)")
    observer.execute("INSERT INTO t VALUES (1)")
    for _ in range(3):
        with pytest.raises(quorlite.RetryTransactionError):
            db.commit()
    with db:
        db.execute("INSERT INTO t VALUES (2)")
    assert list_numbers(observer) == [1, 2]


@pytest.mark.parametrize("options", [{}, {"autocommit": False}])
@pytest.mark.parametrize("has_begun", [False, True])
def test_only_a_locking_read_takes_the_write_lock(connect, observer, quorlite_url, options, has_begun):
    db = connect(**options)
    if has_begun:
        db.execute("BEGIN")
        db.execute("SELECT 'FOR UPDATE' FROM t")
    assert is_write_lock_free(quorlite_url)
    db.execute("SELECT * FROM t LIMIT ? for update", (1,))
    assert not is_write_lock_free(quorlite_url)
    blocked = connect(timeout=0, **options)
    with pytest.raises(quorlite.RetryTransactionError, match="database is locked"):
        blocked.execute("SELECT * FROM t FOR UPDATE")
    assert not blocked.in_transaction


def test_run_transaction_loses_no_update(connect, observer):
    observer.execute("INSERT INTO t VALUES (0)")

    def increment(db):
        db.execute("UPDATE t SET n = ?", (list_numbers(db)[0] + 1,))

    with ThreadPoolExecutor(4) as threads:
        list(
            threads.map(
                lambda db: [quorlite.run_transaction(db, increment) for _ in range(10)], [connect() for _ in range(4)]
            )
        )
    assert list_numbers(observer) == [40]


@pytest.mark.parametrize(
    ("error", "calls"), [(quorlite.RetryTransactionError, 3), (quorlite.OutcomeUnknownError, 1), (KeyError, 1)]
)
def test_run_transaction_retries_only_transactions_without_effect(connect, observer, error, calls):
    db, attempts = connect(), []

    def work(db):
        attempts.append(db.execute("INSERT INTO t VALUES (1)"))
        raise error

    with pytest.raises(error):
        quorlite.run_transaction(db, work, attempts=3)
    assert (len(attempts), db.in_transaction, list_numbers(observer)) == (calls, False, [])


def test_run_transaction_rejects_an_implicit_commit(connect, observer):
    def work(db):
        db.execute("INSERT INTO t VALUES (1)")
        db.executescript("INSERT INTO t VALUES (2)")

    with pytest.raises(quorlite.ProgrammingError, match="cannot commit"):
        quorlite.run_transaction(connect(), work)
    assert list_numbers(observer) == []


def test_run_transaction_leaves_an_open_transaction_alone(connect, observer):
    db = connect()
    db.execute("INSERT INTO t VALUES (1)")
    with pytest.raises(quorlite.ProgrammingError, match="in a transaction"):
        quorlite.run_transaction(db, list_numbers)
    assert list_numbers(db) == [1]


def test_dropped_connection_releases_the_write_lock(observer, quorlite_url):
    quorlite.connect(quorlite_url).execute("INSERT INTO t VALUES (1)")
    gc.collect()
    wait_for_free_write_lock(quorlite_url)
    assert list_numbers(observer) == []


def test_closed_and_unsupported_operations(connect):
    db = connect()
    with pytest.raises(quorlite.NotSupportedError, match="extension"):
        db.load_extension("twice")
    cursor = db.execute("SELECT 1")
    db.close()
    for call in (cursor.fetchone, db.cursor, db.commit, db.rollback):
        with pytest.raises(quorlite.ProgrammingError, match="closed database"):
            call()


@pytest.mark.parametrize(
    ("url", "options", "message"),
    [
        ("app.db", {}, "invalid URL"),
        ("http://a:99999", {}, "invalid URL"),
        ("http://a,,b", {}, "invalid URL"),
        ("https://a,http://b", {}, "invalid URL"),
        ("http://ada:hunter2/x@a", {}, "invalid URL"),
        ("http://ada:hunter2#@a", {}, "invalid URL"),
        ("http://a?password=hunter2", {}, "unknown parameter"),
        ("http://a", {"token": "hunter2\r\nHost: b"}, "invalid token"),
        ("http://ada:hunter2@a", {"token": "hunter2"}, "only one"),
        ("http://a", {"password": "hunter2"}, "requires a user"),
        ("http://a", {"ca_cert": "ca.pem"}, "https://"),
        ("http://a", {"auth_token": "hunter2"}, "unknown option 'auth_token'"),
        ("http://a?consistency=eventual", {}, "linearizable"),
        ("http://a?freshness=5", {}, "requires consistency"),
        ("http://a?retry_timeout=-1", {}, "number of seconds"),
        ("http://a?discover=maybe", {}, "true or false"),
    ],
)
def test_invalid_settings(url, options, message):
    with pytest.raises(quorlite.ProgrammingError, match=message) as raised:
        quorlite.connect(url, **options)
    assert "hunter2" not in "".join(traceback.format_exception(raised.value))


def test_default_ports():
    for url, ports in (("http://a,b:80", [4001, 80]), ("https://a,[::1],b:4001/db", [443, 443, 4001])):
        assert [address.port for address in parse_settings(url, {}).cluster.addresses] == ports


def test_first_connect_skips_dead_nodes_and_fails_at_once_without_any(connect_any, quorlite_url):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        dead = f"http://127.0.0.1:{unused.getsockname()[1]}"
        with pytest.raises(quorlite.UnavailableError, match=f"could not connect to any node: {dead[7:]}"):
            connect_any(dead, retry_timeout=3600)
        assert connect_any(f"{dead},{quorlite_url}").execute("SELECT 1").fetchone() == (1,)


def test_other_servers_are_rejected(quorlite_url):
    with pytest.raises(quorlite.UnavailableError, match="not a Quorlite node"):
        quorlite.connect(f"{quorlite_url}/other")


@contextlib.contextmanager
def expect_alarm(error):
    """Checks that the block raises `error`, which a signal handler raises after 0.3 seconds."""

    def expire(*_):
        raise error

    previous = signal.signal(signal.SIGALRM, expire)
    signal.setitimer(signal.ITIMER_REAL, 0.3)
    try:
        with pytest.raises(type(error)) as raised:
            yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)
    assert raised.value is error


@pytest.mark.parametrize("error", [TimeoutError(), TimeoutError(errno.ETIMEDOUT, "too slow"), ValueError()])
def test_exception_from_a_signal_handler_reaches_the_caller(connect, observer, error):
    db = connect(timeout=5)
    observer.executescript("BEGIN IMMEDIATE; INSERT INTO t VALUES (0)")
    with expect_alarm(error):
        db.execute("INSERT INTO t VALUES (1)")
    observer.rollback()
    with db:
        db.execute("INSERT INTO t VALUES (2)")
    assert list_numbers(observer) == [2]
    with socket.create_server(("127.0.0.1", 0)) as silent, expect_alarm(error):
        quorlite.connect(f"http://127.0.0.1:{silent.getsockname()[1]}", retry_timeout=0)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_forked_process_uses_its_own_socket(connect):
    db = connect()
    child = os.fork()
    try:
        is_correct = all(db.execute("SELECT ?", (child + n,)).fetchone() == (child + n,) for n in range(50))
    except Exception:
        is_correct = False
    if child == 0:
        os._exit(0 if is_correct else 1)
    assert (is_correct, os.waitpid(child, 0)[1]) == (True, 0)


@pytest.mark.parametrize("keyword", ["database", "url"])
def test_url_can_be_a_keyword_argument(quorlite_url, keyword):
    async def query_async():
        async with quorlite.aio.connect(**{keyword: quorlite_url}) as db:
            return await (await db.execute("SELECT 1")).fetchall()

    with contextlib.closing(quorlite.connect(**{keyword: quorlite_url})) as db:
        assert db.execute("SELECT 1").fetchall() == asyncio.run(query_async()) == [(1,)]
    with pytest.raises(quorlite.ProgrammingError, match="only once"):
        quorlite.connect(quorlite_url, url=quorlite_url)
