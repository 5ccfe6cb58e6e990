"""The parts of transaction replay that are specific to this driver.

The other parts are in tests/drivers/retry_contract.
"""

import asyncio
import tracemalloc

import pytest
from support import NUMBERS, list_numbers, wait_for_free_write_lock

import quorlite
from quorlite._journal import JOURNAL_BYTES_MAX


def lose_transaction(db, proxy):
    """Runs a statement whose first response is lost, after which the server reports the transaction as lost."""
    proxy.inject("lose", "SELECT 7")
    assert db.execute("SELECT 7").fetchall() == [(7,)]


def test_implicit_transaction_is_replayed(connect_any, proxy, observer):
    db = connect_any(proxy.url)
    db.execute("SELECT * FROM t FOR UPDATE")
    # The iterator cannot be read again, and needs two requests.
    db.executemany("INSERT INTO t VALUES (?)", ((n,) for n in range(600)))
    cursor = db.execute("SELECT n FROM t ORDER BY n")
    assert cursor.fetchone() == (0,)
    proxy.inject("lose", "INSERT")
    inserted = db.execute("INSERT INTO t VALUES (600)")
    assert (inserted.rowcount, inserted.lastrowid, cursor.fetchone()) == (1, 601, (1,))
    db.commit()
    assert list_numbers(observer) == list(range(601))


@pytest.mark.parametrize(("begin", "commit"), [("BEGIN", "COMMIT"), ("SAVEPOINT s", "RELEASE s")])
def test_failed_commit_is_not_replayed(connect, proxy, observer, monkeypatch, begin, commit):
    observer.execute("CREATE TABLE child (n REFERENCES t (n) DEFERRABLE INITIALLY DEFERRED)")
    db = connect(proxy.url, autocommit=True)
    db.execute(begin)
    db.execute("INSERT INTO child VALUES (1)")
    with pytest.raises(quorlite.IntegrityError):
        db.execute(commit)
    replay = db._session._replay

    def replay_after_another_write(journal):
        observer.execute("INSERT INTO t VALUES (1)")
        return replay(journal)

    monkeypatch.setattr(db._session, "_replay", replay_after_another_write)
    with pytest.raises(quorlite.RetryTransactionError):
        lose_transaction(db, proxy)
    db.rollback()
    assert observer.execute("SELECT * FROM child").fetchall() == []


def test_large_result_is_compared_to_its_end(connect, proxy, observer):
    db = connect(proxy.url, autocommit=False)
    sql = f"SELECT *, iif(n = 10000, (SELECT count(*) FROM t), 0) FROM ({NUMBERS})"
    db.execute(sql, (10_000,)).fetchall()
    lose_transaction(db, proxy)
    db.rollback()
    db.execute(sql, (10_000,)).fetchall()
    observer.execute("INSERT INTO t VALUES (1)")
    with pytest.raises(quorlite.RetryTransactionError):
        lose_transaction(db, proxy)


def test_unfinished_result_prevents_a_replay(connect, proxy):
    db = connect(proxy.url, autocommit=False)
    cursor = db.execute(NUMBERS, (10_000,))
    assert cursor.fetchone()[0] == 1
    with pytest.raises(quorlite.RetryTransactionError):
        lose_transaction(db, proxy)


def test_large_transaction_is_not_kept_in_memory(connect, proxy, observer):
    db = connect(proxy.url)
    tracemalloc.start()
    try:
        for _ in range(12):
            db.execute("INSERT INTO t SELECT count(*) FROM t WHERE ? IS NOT NULL", ("x" * (JOURNAL_BYTES_MAX // 8),))
        assert tracemalloc.get_traced_memory()[0] < JOURNAL_BYTES_MAX // 2
    finally:
        tracemalloc.stop()
    with pytest.raises(quorlite.RetryTransactionError):
        lose_transaction(db, proxy)


def test_canceled_replay_aborts_the_transaction(proxy, observer, quorlite_url):
    async def main():
        db = await quorlite.aio.connect(proxy.url)
        await db.execute("INSERT INTO t VALUES (1)")
        proxy.inject("lose", "SELECT 7", then=("withhold", "INSERT"))
        task = asyncio.ensure_future(db.execute("SELECT 7"))
        assert await asyncio.to_thread(proxy.has_withheld.wait, 30)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        wait_for_free_write_lock(quorlite_url)
        with pytest.raises(quorlite.RetryTransactionError):
            await db.commit()
        await db.close()

    asyncio.run(main())
    assert list_numbers(observer) == []


def test_run_transaction_repeats_a_transaction_that_cannot_be_replayed(connect, proxy, observer):
    def work(db):
        db.execute("SELECT random()")
        db.execute("INSERT INTO t SELECT count(*) FROM t")

    proxy.inject("lose", "INSERT")
    quorlite.run_transaction(connect(proxy.url), work)
    assert (proxy.marks, list_numbers(observer)) == (["first", "resend", "first"], [0])
