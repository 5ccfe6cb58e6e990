"""Runs the same code with aiosqlite and with `quorlite.aio`, and compares the results."""

import asyncio

import aiosqlite
import pytest

import quorlite.aio


async def use_blocks(module, database):
    async with module.connect(database, iter_chunk_size=2, cached_statements=0, uri=False) as db:
        async with db.executescript("CREATE TABLE t (n); CREATE TABLE u (n)") as cursor:
            yield cursor.description
        async with db.executemany("INSERT INTO t VALUES (?)", [(1,), (2,), (3,)]) as cursor:
            yield cursor.rowcount
        await db.commit()
        async with db.execute("SELECT n FROM t WHERE n > ?", (1,)) as cursor:
            yield [row async for row in cursor]
        with pytest.raises(module.ProgrammingError, match="closed cursor"):
            await cursor.fetchone()
        async with db.cursor() as cursor:
            await cursor.execute("INSERT INTO t VALUES (4)")
            yield cursor.lastrowid
    # The block has closed the connection without a commit.
    async with module.connect(database, timeout=0) as db:
        yield (await db.execute("DELETE FROM t")).rowcount


async def use_await(module, database):
    db = await module.connect(database)
    try:
        cursor = await db.cursor()
        await cursor.executescript(sql_script="CREATE TABLE t (n)")
        await cursor.executemany(sql="INSERT INTO t VALUES (?)", parameters=[(1,), (2,)])
        cursor = await asyncio.create_task(db.execute("SELECT n FROM t", None))
        yield await cursor.fetchmany(size=1), await cursor.fetchall()
        await cursor.close()
        cursors = await asyncio.gather(*(db.execute(sql="SELECT ?", parameters=[n]) for n in range(2)))
        yield [await cursor.fetchone() for cursor in cursors]
    finally:
        await db.close()


async def use_helpers(module, database):
    async with module.connect(database) as db:
        await db.create_function("twice", 1, lambda n: 2 * n, True)
        await db.executescript("CREATE TABLE t (n UNIQUE); INSERT INTO t VALUES (1)")
        yield await db.execute_insert("INSERT INTO t VALUES (?)", (7,))
        yield await db.execute_fetchall("SELECT n FROM t")
        with pytest.raises(module.IntegrityError):
            await db.execute("INSERT INTO t VALUES (7)")
        db.row_factory = module.Row
        yield dict(await db.execute_insert("INSERT INTO t VALUES (8)"))
        yield [dict(row) for row in await db.execute_fetchall("SELECT n FROM t WHERE n > :n", {"n": 1})]
        await db.executemany("UPDATE t SET n = -n WHERE n > ?", [(7,), (1,)])
        yield db.total_changes, db.in_transaction
        await db.executescript("BEGIN; DELETE FROM t; CREATE TABLE u (n); COMMIT")
        yield db.total_changes


@pytest.mark.parametrize("scenario", [use_blocks, use_await, use_helpers])
def test_same_results(scenario, quorlite_url, tmp_path):
    async def collect(module, database):
        return [result async for result in scenario(module, database)]

    assert asyncio.run(collect(quorlite.aio, quorlite_url)) == asyncio.run(collect(aiosqlite, tmp_path / "db"))


def test_open_connection_can_be_awaited(quorlite_url):
    # LangGraph awaits a connection unless it finds that aiosqlite's thread is running.
    async def main():
        async with quorlite.aio.connect(quorlite_url) as db:
            assert await db is db

    asyncio.run(main())


def test_module_has_the_same_names():
    assert set(aiosqlite.__all__) - set(quorlite.aio.__all__) == {"__version__"}
