"""Adapts `quorlite.aio` to the blocking DB-API that SQLAlchemy's asyncio dialects call."""

from typing import Any

from sqlalchemy.connectors.asyncio import AsyncAdapt_dbapi_connection
from sqlalchemy.util import await_only

import quorlite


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


class AdaptedModule:
    """Presents `quorlite.aio` as a DB-API module."""

    def __getattr__(self, name: str) -> Any:
        return getattr(quorlite, name)

    def connect(self, *args: Any, **options: Any) -> _AdaptedConnection:
        connect = options.pop("async_creator_fn", quorlite.aio.connect)
        return _AdaptedConnection(self, await_only(connect(*args, **options)))
