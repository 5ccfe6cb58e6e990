"""The blocking API, which follows PEP 249 and the `sqlite3` module."""

import contextlib
import math
import sqlite3
import threading
from collections.abc import Callable, Generator, Iterable
from typing import Any, Self, Unpack, overload

from quorlite import _blocking
from quorlite._base import BaseConnection, BaseCursor
from quorlite._effects import Operation
from quorlite._retry import ATTEMPTS_DEFAULT, retry
from quorlite._session import Session
from quorlite._settings import Options, choose_url, parse_settings
from quorlite._values import Parameters
from quorlite._watch import Watcher


def connect(database: str | None = None, *, url: str | None = None, **options: Unpack[Options]) -> Connection:
    """Connects to a cluster, e.g. `connect("http://db1:4001,db2:4001", token=token)`.

    `database` is the cluster's URL. The parameter has the same name as in `sqlite3`, and `url` is an alias.

    Raises `ProgrammingError` for an invalid URL or option, `UnavailableError` if no node can be reached, and
    `OperationalError` if the credentials are rejected.
    """
    session = Session(parse_settings(choose_url(database, url), options))
    _blocking.run(session.open())
    return Connection(session)


def run_transaction[T](
    connection: Connection,
    work: Callable[[Connection], T],
    *,
    mode: str = "IMMEDIATE",
    attempts: int = ATTEMPTS_DEFAULT,
) -> T:
    """Calls `work(connection)` in a transaction, commits, and returns the result of `work`.

    The default `mode` takes the write lock at the start. `"DEFERRED"` takes it at the first write, and `"CONCURRENT"`
    never.

    After `RetryTransactionError`, runs the transaction again, up to `attempts` times in total. After any other
    exception, rolls back and raises it. `work` must not commit, and should have no effects outside the database.
    """

    def run_once() -> T:
        connection._run(connection._session.begin_repeatable_transaction(mode))
        with connection, connection._session.forbid_commit():
            return work(connection)

    return retry(run_once, attempts)


class Connection(BaseConnection):
    """A connection that behaves like `sqlite3.Connection`. Create it with `connect()`.

    Threads can share a connection, but then also share its transaction. As a context manager, a connection commits or
    rolls back at the end of the block, and stays open.
    """

    def __init__(self, session: Session) -> None:
        super().__init__(session)
        # Reentrant, because the iterator of `executemany()` may use the connection.
        self._lock = threading.RLock()

    @overload
    def cursor(self) -> Cursor: ...

    @overload
    def cursor[CursorT: Cursor](self, factory: Callable[[Connection], CursorT]) -> CursorT: ...

    def cursor(self, factory: Callable[[Connection], Cursor] | None = None) -> Cursor:
        """Returns a new cursor. `factory` is usually a subclass of `Cursor`."""
        return (factory or Cursor)(self)

    def execute(self, sql: str, parameters: Parameters = (), /) -> Cursor:
        """Calls `Cursor.execute` on a new cursor."""
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> Cursor:
        """Calls `Cursor.executemany` on a new cursor."""
        return self.cursor().executemany(sql, parameters)

    def executescript(self, script: str, /) -> Cursor:
        """Calls `Cursor.executescript` on a new cursor."""
        return self.cursor().executescript(script)

    def watch(self, sql: str, parameters: Parameters = (), /) -> Generator[list[Any]]:
        """Yields all rows of a query, and then all rows again whenever they change. Sees only committed data.

        After a node failure, continues on another node, and never yields an older result. Raises `UnavailableError`
        after the retry timeout, and `OperationalError` if the query is rejected.
        """
        cursor = self.cursor()
        with contextlib.closing(Watcher(self._session, sql, parameters)) as watcher:
            while True:
                cursor._load_result(_blocking.run(watcher.receive_result()))
                yield cursor.fetchall()

    def commit(self) -> None:
        """Commits the open transaction, if there is one.

        Raises `RetryTransactionError` if the transaction had no effect. After `OutcomeUnknownError`, you can call this
        method again to determine the outcome.
        """
        self._run(self._session.commit())

    def rollback(self) -> None:
        """Rolls back the open transaction, if there is one. Succeeds even if no node is available."""
        if not self._is_locked_by_suspended_thread():
            self._run(self._session.rollback())

    def close(self) -> None:
        """Rolls back any transaction, and closes the connection."""
        if self._is_locked_by_suspended_thread():
            self.terminate()
        else:
            self._run(self._session.close())

    def create_function(self, name: str, narg: int, func: object, *, deterministic: bool = False) -> None:
        """Accepts a function that the server cannot call, so a statement that uses it raises `OperationalError`.

        If the server has a function of that name, statements use it, and this method issues a `RuntimeWarning`.
        """
        self._run(self._register_function(name, narg, func))

    def create_aggregate(self, name: str, n_arg: int, aggregate_class: object) -> None:
        """Like `create_function`, for an aggregate."""
        self._run(self._register_function(name, n_arg, aggregate_class))

    def create_window_function(self, name: str, num_params: int, aggregate_class: object, /) -> None:
        """Like `create_function`, for a window function."""
        self._run(self._register_function(name, num_params, aggregate_class))

    def create_collation(self, name: str, callback: object, /) -> None:
        """Like `create_function`, for a collation."""
        self._run(self._register_collation(name, callback))

    @property
    def total_changes(self) -> int:
        """The number of rows that this connection has inserted, updated or deleted."""
        return self._run(self._session.count_total_changes())

    def __enter__(self) -> Self:
        self._session.check_open()
        return self

    def __exit__(self, error_class: type[BaseException] | None, *_: object) -> None:
        self._run(self._session.end_block(error_class))

    def _commit_before_autocommit(self) -> None:
        self.commit()

    def _is_locked_by_suspended_thread(self) -> bool:
        """Returns whether the exit of the process has stopped a daemon thread in a call, and rolled back for it."""
        # The exiting thread keeps the lock, so that no daemon thread can take it after this check.
        return _blocking.are_other_threads_suspended() and not self._lock.acquire(blocking=False)

    def _run[T](self, operation: Operation[T]) -> T:
        if self._is_locked_by_suspended_thread():
            raise sqlite3.OperationalError(
                "cannot use the connection, because a daemon thread was using it when the process began to exit"
            )
        with self._lock:
            return _blocking.run(operation)


class Cursor(BaseCursor):
    """A cursor that behaves like `sqlite3.Cursor`. As a context manager, it is closed at the end of the block."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self.connection = connection

    def execute(self, sql: str, parameters: Parameters = (), /) -> Self:
        """Runs one statement. The rows of a large result are received as you fetch them."""
        self.connection._run(self._execute(sql, parameters))
        return self

    def executemany(self, sql: str, parameters: Iterable[Parameters], /) -> Self:
        """Runs an INSERT, UPDATE or DELETE for each item of `parameters`, in one transaction."""
        self.connection._run(self._replace_result(self._session.execute_many(sql, parameters)))
        return self

    def executescript(self, script: str, /) -> Self:
        """Runs statements that are separated by semicolons. Unless `autocommit` is set, commits first."""
        self.connection._run(self._replace_result(self._session.execute_script(script)))
        return self

    def fetchone(self) -> Any:
        """Returns the next row, or `None`."""
        rows = self._fetch(1)
        return rows[0] if rows else None

    def fetchmany(self, size: int | None = None) -> list[Any]:
        """Returns up to `size` rows, by default `arraysize`."""
        return self._fetch(self._choose_count(size))

    def fetchall(self) -> list[Any]:
        """Returns all remaining rows."""
        return self._fetch(math.inf)

    def close(self) -> None:
        """Discards the remaining rows, and closes the cursor."""
        self._close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        if rows := self._fetch(1):
            return rows[0]
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _fetch(self, count: float) -> list[Any]:
        if self._needs_rows(count):
            self.connection._run(self._result.receive_rows(count))
        return self._take_rows(count)
