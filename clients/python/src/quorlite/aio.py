"""The asyncio API. It mirrors the blocking API, but the methods that wait for the network are coroutines.

Any call can be canceled, and the connection stays usable:

* Inside a transaction, a canceled statement aborts the transaction and releases the write lock. Further statements
  raise `RetryTransactionError` until you call `rollback()`.
* A canceled `commit()`, or a canceled write outside a transaction, is applied either completely or not at all.
* A canceled `commit()` or `rollback()` ends the transaction. Another `commit()` reports the outcome of the first.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, Any, TypeVar

from quorlite import _asyncio
from quorlite._base import BaseConnection, BaseCursor
from quorlite._effects import Operation
from quorlite._retry import ATTEMPTS_DEFAULT, retry_async
from quorlite._session import Session
from quorlite._settings import Options, parse_settings
from quorlite._values import Parameters

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

__all__ = ["Connection", "Cursor", "connect", "run_transaction"]

T = TypeVar("T")


async def connect(url: str, **options: Unpack[Options]) -> Connection:
    """Connects to a cluster. The arguments and errors are those of `quorlite.connect()`."""
    session = Session(parse_settings(url, options))
    await _asyncio.run(session.open())
    return Connection(session)


async def run_transaction(
    connection: Connection, work: Callable[[Connection], Awaitable[T]], *, attempts: int = ATTEMPTS_DEFAULT
) -> T:
    """Like `quorlite.run_transaction()`, for a coroutine function."""

    async def run_once() -> T:
        await connection._run(connection._session.begin_write_transaction())
        async with connection:
            with connection._session.forbid_commit():
                return await work(connection)

    return await retry_async(run_once, attempts)


class Connection(BaseConnection):
    """Like `quorlite.Connection`. Tasks can share a connection, but then also share its transaction."""

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self._lock = asyncio.Lock()

    def cursor(self) -> Cursor:
        """Returns a new cursor."""
        return Cursor(self)

    async def execute(self, sql: str, parameters: Parameters = (), /) -> Cursor:
        """Calls `Cursor.execute` on a new cursor."""
        return await self.cursor().execute(sql, parameters)

    async def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> Cursor:
        """Calls `Cursor.executemany` on a new cursor."""
        return await self.cursor().executemany(sql, parameters)

    async def executescript(self, script: str, /) -> Cursor:
        """Calls `Cursor.executescript` on a new cursor."""
        return await self.cursor().executescript(script)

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

    async def _run(self, operation: Operation[T]) -> T:
        async with self._lock:
            return await _asyncio.run(operation)


class Cursor(BaseCursor):
    """Like `quorlite.Cursor`. Iterate over it with `async for`."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self.connection = connection

    async def execute(self, sql: str, parameters: Parameters = (), /) -> Self:
        """Runs one statement. The rows of a large result are received as you fetch them."""
        await self.connection._run(self._execute(sql, parameters))
        return self

    async def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> Self:
        """Runs an INSERT, UPDATE or DELETE for each item of `parameters`, in one transaction."""
        await self.connection._run(self._replace_result(self._session.execute_many(sql, parameters)))
        return self

    async def executescript(self, script: str, /) -> Self:
        """Runs statements that are separated by semicolons. Unless `autocommit` is set, commits first."""
        await self.connection._run(self._replace_result(self._session.execute_script(script)))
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
