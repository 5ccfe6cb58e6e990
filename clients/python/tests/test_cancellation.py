"""Cancels asyncio calls. The other tests cover asyncio through the fixture `connect_any`."""

import asyncio
import contextlib
import itertools
import random
import time

import pytest
from harness.relay import Relay
from secure_node import TOKEN
from support import NUMBERS, list_numbers, wait_for_free_write_lock

import quorlite
from quorlite import _asyncio
from quorlite._effects import CleanUp, Connect, Spawn


async def cancel_after_execution(proxy, pattern, call):
    """Cancels `call` after the node has executed its request, but before the response arrives."""
    proxy.inject("withhold", pattern)
    task = asyncio.ensure_future(call)
    assert await asyncio.to_thread(proxy.has_withheld.wait, 30)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def repeat_until_success(call, timeout_s):
    """Repeats `call` until it finishes within `timeout_s`, and returns its result."""
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with contextlib.suppress(asyncio.TimeoutError):
            return await asyncio.wait_for(call(), timeout_s)
    pytest.fail("every call timed out")


def run(url, scenario, **options):
    async def main():
        db = await quorlite.aio.connect(url, **options)
        try:
            await scenario(db)
        finally:
            await db.close()

    asyncio.run(main())


@pytest.mark.parametrize("sql", ["INSERT INTO t VALUES (1)", "BEGIN IMMEDIATE", "SELECT * FROM t FOR UPDATE"])
def test_canceled_begin_releases_the_write_lock(proxy, observer, quorlite_url, sql):
    async def scenario(db):
        await cancel_after_execution(proxy, "BEGIN", db.execute(sql))
        assert not db.in_transaction
        async with db:
            await db.execute("INSERT INTO t VALUES (2)")

    run(proxy.url, scenario, timeout=20)
    wait_for_free_write_lock(quorlite_url)
    assert list_numbers(observer) == [2]


def test_canceled_statement_aborts_its_transaction(proxy, observer, quorlite_url):
    async def scenario(db):
        await db.execute("INSERT INTO t VALUES (1)")
        await cancel_after_execution(proxy, "INSERT", db.execute("INSERT INTO t VALUES (2)"))
        wait_for_free_write_lock(quorlite_url)
        with pytest.raises(quorlite.RetryTransactionError):
            await db.execute("INSERT INTO t VALUES (3)")
        with pytest.raises(quorlite.RetryTransactionError):
            await db.commit()
        async with db:
            await db.execute("INSERT INTO t VALUES (4)")

    run(proxy.url, scenario)
    assert list_numbers(observer) == [4]


def test_canceled_commit_can_be_repeated(proxy, observer):
    async def scenario(db):
        await db.execute("INSERT INTO t VALUES (1)")
        await cancel_after_execution(proxy, "COMMIT", db.commit())
        await db.commit()

    run(proxy.url, scenario)
    assert list_numbers(observer) == [1]


def test_canceled_commit_needs_no_rollback(proxy, observer):
    async def scenario(db):
        await db.execute("INSERT INTO t VALUES (1)")
        await cancel_after_execution(proxy, "COMMIT", db.commit())
        assert not db.in_transaction
        await db.execute("INSERT INTO t SELECT max(n) + 1 FROM t")
        await db.commit()

    run(proxy.url, scenario)
    assert list_numbers(observer) == [1, 2]


class Canceler:
    """Cancels the asyncio transport at a chosen point: before each effect, or after it has transferred data."""

    def __init__(self, monkeypatch):
        self._perform, self._points_left = _asyncio._perform, None
        monkeypatch.setattr(_asyncio, "_perform", self._perform_or_cancel)

    async def cancel_at(self, point, call):
        """Awaits `call`. Returns false if it has finished before `point`."""
        self._points_left = point
        try:
            await call
        except asyncio.CancelledError:
            return True
        finally:
            self._points_left = None
        return False

    async def _perform_or_cancel(self, effect):
        if isinstance(effect, Spawn | CleanUp):
            return await self._perform(effect)
        self._pass_point()
        result = await self._perform(effect)
        # A wait that has timed out does not count, so the number of points does not depend on the machine's speed.
        if result is None and self._points_left is not None:
            self._points_left += 1
        elif not isinstance(effect, Connect):
            self._pass_point()
        return result

    def _pass_point(self):
        if self._points_left is not None:
            self._points_left -= 1
            if self._points_left == -1:
                raise asyncio.CancelledError


async def fetch_numbers(db):
    return [n async for (n,) in await db.execute("SELECT n FROM t ORDER BY n")]


async def end_block(db):
    async with db:
        pass


@pytest.mark.parametrize("is_replayed", [False, True])
@pytest.mark.parametrize(
    ("call", "outcomes", "needs_rollback"),
    [
        pytest.param(lambda db: db.commit(), ([], [1]), False, id="commit"),
        pytest.param(lambda db: db.execute("COMMIT"), ([], [1]), False, id="COMMIT"),
        pytest.param(end_block, ([], [1]), False, id="block"),
        pytest.param(lambda db: db.executescript("SELECT 1"), ([], [1]), False, id="script"),
        pytest.param(lambda db: db.rollback(), ([],), False, id="rollback"),
        pytest.param(lambda db: db.execute("INSERT INTO t VALUES (2)"), ([],), True, id="write"),
        pytest.param(lambda db: db.execute("SELECT 2"), ([],), True, id="query"),
    ],
)
def test_cancellation_at_every_point(proxy, observer, monkeypatch, call, outcomes, needs_rollback, is_replayed):
    canceler = Canceler(monkeypatch)

    async def scenario(db):
        for point in itertools.count():
            await db.execute("INSERT INTO t VALUES (1)")
            if is_replayed:
                proxy.inject("lose", "baton")
            if not await canceler.cancel_at(point, call(db)):
                assert point >= 4
                return
            proxy.inject(None, "")
            assert db.in_transaction == needs_rollback
            if needs_rollback:
                await db.rollback()
            numbers = await fetch_numbers(db)
            assert numbers in outcomes
            # The write lock is released, and the transaction does not commit after the query.
            assert observer.execute("DELETE FROM t").rowcount == len(numbers)

    run(proxy.url, scenario)


def test_second_commit_reports_the_outcome_of_a_canceled_commit(observer, quorlite_url, monkeypatch):
    canceler, outcomes = Canceler(monkeypatch), set()

    async def scenario(db):
        for point in itertools.count():
            await db.execute("INSERT INTO t VALUES (1)")
            if not await canceler.cancel_at(point, db.commit()):
                return
            # Let the rollback in the background finish, so that a COMMIT that was not sent has no effect.
            wait_for_free_write_lock(quorlite_url)
            # A second cancellation does not lose the outcome.
            with contextlib.suppress(quorlite.RetryTransactionError):
                assert await canceler.cancel_at(0, db.commit())
            has_committed = False
            with contextlib.suppress(quorlite.RetryTransactionError):
                await db.commit()
                has_committed = True
            assert observer.execute("DELETE FROM t").rowcount == has_committed
            outcomes.add(has_committed)

    run(quorlite_url, scenario)
    assert outcomes == {False, True}


def test_canceled_commit_ends_its_block(proxy, observer):
    async def scenario(db):
        await cancel_after_execution(
            proxy, "COMMIT", quorlite.aio.run_transaction(db, lambda db: db.execute("INSERT INTO t VALUES (1)"))
        )
        assert not db.in_transaction

    run(proxy.url, scenario)
    assert list_numbers(observer) == [1]


def test_canceled_fetch_does_not_truncate_the_result(quorlite_url):
    async def scenario(db):
        cursor = await db.execute(NUMBERS, (10**9,))
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(cursor.fetchall(), 0.05)
        with pytest.raises(quorlite.OperationalError, match="incomplete"):
            await cursor.fetchall()
        assert await (await db.execute("SELECT 1")).fetchall() == [(1,)]

    run(quorlite_url, scenario)


def test_reads_with_short_deadlines_leave_a_frozen_node(proxy, quorlite_url):
    async def scenario(db):
        proxy.is_frozen = True
        proxy.inject("withhold", "SELECT")
        # The deadline expires before a waiting request would start a health check.
        cursor = await repeat_until_success(lambda: db.execute("SELECT 1"), 0.3)
        assert await cursor.fetchall() == [(1,)]

    run(f"{proxy.url},{quorlite_url.removeprefix('http://')}", scenario)


def test_connects_with_short_deadlines_leave_a_frozen_node(secure_node, tls):
    async def main(url):
        db = await repeat_until_success(lambda: quorlite.aio.connect(url, token=TOKEN, **tls), 1.5)
        await db.close()

    with Relay(secure_node.port) as proxy:
        # Each call is canceled in the TLS handshake, before it has a connection.
        proxy.is_frozen = True
        asyncio.run(main(f"https://localhost:{proxy.port},{secure_node.address}"))


def test_transactions_stay_atomic_under_random_cancellation(observer, quorlite_url):
    acknowledged, rng = [], random.Random(1)

    async def scenario(db):
        for n in range(1, 61):

            async def insert_pair(db, n=n):
                await db.execute("INSERT INTO t VALUES (?)", (n,))
                await db.executemany("INSERT INTO t VALUES (?)", [(-n,)])

            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(
                    quorlite.aio.run_transaction(db, insert_pair), rng.choice([0.001, 0.003, 0.01, None])
                )
                acknowledged.append(n)

    run(quorlite_url, scenario)
    wait_for_free_write_lock(quorlite_url)
    numbers = set(list_numbers(observer))
    assert numbers == {-n for n in numbers}
    assert numbers >= set(acknowledged)


def test_tasks_can_share_a_connection(observer, quorlite_url):
    async def scenario(db):
        cursors = await asyncio.gather(*(db.execute("INSERT INTO t VALUES (?) RETURNING n", (n,)) for n in range(20)))
        assert [await cursor.fetchone() for cursor in cursors] == [(n,) for n in range(20)]

    run(quorlite_url, scenario, autocommit=True)
