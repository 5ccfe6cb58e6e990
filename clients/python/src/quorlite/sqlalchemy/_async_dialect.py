"""The asyncio dialect, `quorlite+aio://`. `create_async_engine` also selects it for `quorlite://`."""

from __future__ import annotations

from typing import Any

from sqlalchemy import URL, pool
from sqlalchemy.connectors.asyncio import AsyncAdapt_dbapi_connection
from sqlalchemy.dialects.sqlite.base import SQLiteExecutionContext
from sqlalchemy.util import await_only

import quorlite
from quorlite.sqlalchemy._dialect import QuorliteDialect, SqliteSchemeDialect


class _AdaptedConnection(AsyncAdapt_dbapi_connection):
    """Presents a `quorlite.aio.Connection` as a DB-API connection."""

    __slots__ = ()

    _connection: Any

    @property
    def autocommit(self) -> Any:
        return self._connection.autocommit

    @autocommit.setter
    def autocommit(self, autocommit: bool) -> None:
        self._connection.autocommit = autocommit

    @property
    def _session(self) -> Any:
        return self._connection._session

    @property
    def closed(self) -> Any:
        return self._connection.closed

    def create_function(self, *args: Any, **kwargs: Any) -> None:
        await_only(self._connection.create_function(*args, **kwargs))

    def create_aggregate(self, *args: Any, **kwargs: Any) -> None:
        await_only(self._connection.create_aggregate(*args, **kwargs))

    def create_window_function(self, *args: Any) -> None:
        await_only(self._connection.create_window_function(*args))

    def create_collation(self, *args: Any) -> None:
        await_only(self._connection.create_collation(*args))


class _AdaptedModule:
    """Presents `quorlite.aio` as a DB-API module."""

    def __getattr__(self, name: str) -> Any:
        return getattr(quorlite, name)

    def connect(self, *args: Any, **options: Any) -> _AdaptedConnection:
        connect = options.pop("async_creator_fn", quorlite.aio.connect)
        return _AdaptedConnection(self, await_only(connect(*args, **options)))


class _ExecutionContext(SQLiteExecutionContext):
    def create_server_side_cursor(self) -> Any:
        return self._dbapi_connection.cursor(server_side=True)


class AsyncQuorliteDialect(QuorliteDialect):
    """`QuorliteDialect` on `quorlite.aio`."""

    driver = "aio"
    is_async = True
    has_terminate = True
    supports_statement_cache = True
    supports_server_side_cursors = True
    execution_ctx_cls = _ExecutionContext

    @classmethod
    def import_dbapi(cls) -> Any:
        return _AdaptedModule()

    @classmethod
    def get_pool_class(cls, url: URL) -> type[pool.Pool]:
        return pool.AsyncAdaptedQueuePool

    def get_driver_connection(self, connection: Any) -> Any:
        return connection._connection

    def do_terminate(self, dbapi_connection: Any) -> None:
        dbapi_connection.driver_connection.terminate()


class AsyncSqliteSchemeDialect(AsyncQuorliteDialect, SqliteSchemeDialect):
    """`SqliteSchemeDialect` on `quorlite.aio`."""

    supports_statement_cache = True
