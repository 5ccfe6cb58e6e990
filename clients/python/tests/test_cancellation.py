"""Cancels asyncio calls. The other tests cover asyncio through the fixture `connect_any`."""

import asyncio
import contextlib
import random
import time

import pytest
from fault_proxy import FaultProxy
from secure_node import TOKEN
from support import NUMBERS, list_numbers, wait_for_free_write_lock

import quorlite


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

    with FaultProxy(secure_node.port) as proxy:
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
