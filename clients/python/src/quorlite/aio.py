"""The asyncio API. It mirrors the blocking API, but the methods that wait for the network are coroutines.

It also supports the forms of aiosqlite, so most applications can use `import quorlite.aio as aiosqlite`:

    async with quorlite.aio.connect(url) as db, db.execute("SELECT name FROM users") as cursor:
        async for (name,) in cursor:
            ...

Any call can be canceled, and the connection stays usable:

* Inside a transaction, a canceled statement aborts the transaction and releases the write lock. Further statements
  raise `RetryTransactionError` until you call `rollback()`.
* A canceled `commit()`, or a canceled write outside a transaction, is applied either completely or not at all.
* A canceled `commit()` or `rollback()` ends the transaction. Another `commit()` reports the outcome of the first.
"""

import asyncio
import contextlib
import functools
import math
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator, Iterable
from sqlite3 import (
    DatabaseError,
    Error,
    IntegrityError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Warning,
    register_adapter,
    register_converter,
)
from typing import Any, Self, Unpack

from quorlite import _asyncio
from quorlite._base import BaseConnection, BaseCursor
from quorlite._effects import Operation
from quorlite._result import Result
from quorlite._retry import ATTEMPTS_DEFAULT, retry_async
from quorlite._row import Row
from quorlite._session import Session
from quorlite._settings import Options, choose_url, parse_settings
from quorlite._values import Column, Parameters
from quorlite._version import paramstyle, sqlite_version, sqlite_version_info
from quorlite._watch import Watcher

__all__ = [
    "Connection",
    "Cursor",
    "DatabaseError",
    "Error",
    "IntegrityError",
    "NotSupportedError",
    "OperationalError",
    "ProgrammingError",
    "Row",
    "Warning",
    "connect",
    "paramstyle",
    "register_adapter",
    "register_converter",
    "run_transaction",
    "sqlite_version",
    "sqlite_version_info",
]


class _ClosingCoroutine[ResourceT: (Connection, Cursor)](Coroutine[Any, Any, ResourceT]):
    """A coroutine that also works in `async with`, which awaits it and closes its result at the end of the block."""

    def __init__(self, coroutine: Coroutine[Any, Any, ResourceT]) -> None:
        self._coroutine: Coroutine[Any, Any, ResourceT] = coroutine

    def __await__(self) -> Generator[Any, None, ResourceT]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()

    async def __aenter__(self) -> ResourceT:
        self._resource: ResourceT = await self._coroutine
        return self._resource

    async def __aexit__(self, *_: object) -> None:
        await self._resource.close()


def _closing[**P, ResourceT: (Connection, Cursor)](
    function: Callable[P, Coroutine[Any, Any, ResourceT]],
) -> Callable[P, _ClosingCoroutine[ResourceT]]:
    @functools.wraps(function)
    def call(*args: P.args, **kwargs: P.kwargs) -> _ClosingCoroutine[ResourceT]:
        return _ClosingCoroutine(function(*args, **kwargs))

    return call


class _AwaitsToSelf:
    """Makes `await` optional where aiosqlite requires it, e.g. in `await db.cursor()`."""

    def __await__(self) -> Generator[Any, None, Self]:
        yield from ()
        return self


@_closing
async def connect(
    database: str | None = None, *, url: str | None = None, iter_chunk_size: int = 0, **options: Unpack[Options]
) -> Connection:
    """Connects to a cluster. The arguments and errors are those of `quorlite.connect()`.

    `async with connect(url) as db:` closes the connection at the end of the block, and does not commit. aiosqlite's
    `iter_chunk_size` is ignored, because rows are received as they arrive.
    """
    session = Session(parse_settings(choose_url(database, url), options))
    await _asyncio.run(session.open())
    return Connection(session)


async def run_transaction[T](
    connection: Connection,
    work: Callable[[Connection], Awaitable[T]],
    *,
    mode: str = "IMMEDIATE",
    attempts: int = ATTEMPTS_DEFAULT,
) -> T:
    """Like `quorlite.run_transaction()`, for a coroutine function."""

    async def run_once() -> T:
        await connection._run(connection._session.begin_repeatable_transaction(mode))
        async with connection:
            with connection._session.forbid_commit():
                return await work(connection)

    return await retry_async(run_once, attempts)


class Connection(BaseConnection, _AwaitsToSelf):
    """Like `quorlite.Connection`. Tasks can share a connection, but then also share its transaction."""

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self._lock = asyncio.Lock()

    def cursor(self) -> Cursor:
        """Returns a new cursor."""
        return Cursor(self)

    @_closing
    async def execute(self, sql: str, parameters: Parameters | None = None) -> Cursor:
        """Calls `Cursor.execute` on a new cursor."""
        return await self.cursor().execute(sql, parameters)

    @_closing
    async def executemany(self, sql: str, parameters: Iterable[Parameters]) -> Cursor:
        """Calls `Cursor.executemany` on a new cursor."""
        return await self.cursor().executemany(sql, parameters)

    @_closing
    async def executescript(self, sql_script: str) -> Cursor:
        """Calls `Cursor.executescript` on a new cursor."""
        return await self.cursor().executescript(sql_script)

    async def execute_fetchall(self, sql: str, parameters: Parameters | None = None) -> list[Any]:
        """Runs one statement, and returns all of its rows."""
        async with self.execute(sql, parameters) as cursor:
            return await cursor.fetchall()

    async def execute_insert(self, sql: str, parameters: Parameters | None = None) -> Any:
        """Runs one statement, and returns a row whose only column is `last_insert_rowid()`."""
        async with self.execute(sql, parameters) as cursor:
            # A query could begin a transaction, or see the insert of another task.
            cursor._load_result(Result((Column("last_insert_rowid()", ""),), deque([[cursor.lastrowid]])))
            return await cursor.fetchone()

    async def watch(self, sql: str, parameters: Parameters = ()) -> AsyncGenerator[list[Any]]:
        """Like `quorlite.Connection.watch`. Iterate over it with `async for`."""
        cursor = self.cursor()
        with contextlib.closing(Watcher(self._session, sql, parameters)) as watcher:
            while True:
                cursor._load_result(await _asyncio.run(watcher.receive_result()))
                yield await cursor.fetchall()

    @property
    def total_changes(self) -> int:
        """The number of rows that this connection's statements have changed directly, i.e. not through triggers."""
        self._session.check_open()
        return self._session.changed_rows

    async def commit(self) -> None:
        """Like `quorlite.Connection.commit`."""
        await self._run(self._session.commit())

    async def rollback(self) -> None:
        """Like `quorlite.Connection.rollback`."""
        await self._run(self._session.rollback())

    async def close(self) -> None:
        """Rolls back any transaction, and closes the connection."""
        await self._run(self._session.close())

    async def create_function(self, name: str, num_params: int, func: object, deterministic: bool = False) -> None:
        """Like `quorlite.Connection.create_function`."""
        await self._run(self._register_function(name, num_params, func))

    async def create_aggregate(self, name: str, n_arg: int, aggregate_class: object) -> None:
        """Like `create_function`, for an aggregate."""
        await self._run(self._register_function(name, n_arg, aggregate_class))

    async def create_window_function(self, name: str, num_params: int, aggregate_class: object, /) -> None:
        """Like `create_function`, for a window function."""
        await self._run(self._register_function(name, num_params, aggregate_class))

    async def create_collation(self, name: str, callback: object, /) -> None:
        """Like `create_function`, for a collation."""
        await self._run(self._register_collation(name, callback))

    async def __aenter__(self) -> Self:
        self._session.check_open()
        return self

    async def __aexit__(self, error_class: type[BaseException] | None, *_: object) -> None:
        await self._run(self._session.end_block(error_class))

    async def _run[T](self, operation: Operation[T]) -> T:
        async with self._lock:
            return await _asyncio.run(operation)


class Cursor(BaseCursor, _AwaitsToSelf):
    """Like `quorlite.Cursor`. Iterate over it with `async for`."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self.connection = connection

    async def execute(self, sql: str, parameters: Parameters | None = None) -> Self:
        """Runs one statement. The rows of a large result are received as you fetch them."""
        await self.connection._run(self._execute(sql, () if parameters is None else parameters))
        return self

    async def executemany(self, sql: str, parameters: Iterable[Parameters]) -> Self:
        """Runs an INSERT, UPDATE or DELETE for each item of `parameters`, in one transaction."""
        await self.connection._run(self._replace_result(self._session.execute_many(sql, parameters)))
        return self

    async def executescript(self, sql_script: str) -> Self:
        """Runs statements that are separated by semicolons. Unless `autocommit` is set, commits first."""
        await self.connection._run(self._replace_result(self._session.execute_script(sql_script)))
        return self

    async def fetchone(self) -> Any:
        """Returns the next row, or `None`."""
        rows = await self._fetch(1)
        return rows[0] if rows else None

    async def fetchmany(self, size: int | None = None) -> list[Any]:
        """Returns up to `size` rows, by default `arraysize`."""
        return await self._fetch(self._choose_count(size))

    async def fetchall(self) -> list[Any]:
        """Returns all remaining rows."""
        return await self._fetch(math.inf)

    async def close(self) -> None:
        """Discards the remaining rows, and closes the cursor."""
        self._close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Any:
        if rows := await self._fetch(1):
            return rows[0]
        raise StopAsyncIteration

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._close()

    async def _fetch(self, count: float) -> list[Any]:
        if self._needs_rows(count):
            await self.connection._run(self._result.receive_rows(count))
        return self._take_rows(count)
