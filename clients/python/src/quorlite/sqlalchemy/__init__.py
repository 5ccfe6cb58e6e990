"""SQLAlchemy support. The dialects are registered on installation, so `create_engine("quorlite://host:4001")` works
without importing this module.
"""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable, Iterator
from typing import TYPE_CHECKING

from sqlalchemy import Connection, event, exc, text
from sqlalchemy.orm import Session, SessionTransaction

import quorlite
from quorlite._retry import ATTEMPTS_DEFAULT, retry, retry_async
from quorlite._session import check_transaction_mode
from quorlite.sqlalchemy._dialect import QuorliteDialect

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncSession

__all__ = ["migration_transaction", "run_async_transaction", "run_transaction"]


_WRITE_LOCK = text("PRAGMA write_lock")


def run_transaction[T](
    make_session: Callable[[], Session],
    work: Callable[[Session], T],
    *,
    mode: str | None = None,
    lock: bool = True,
    attempts: int = ATTEMPTS_DEFAULT,
) -> T:
    """Calls `work` with a new session, commits, and returns the result of `work`.

    `make_session` is usually a `sessionmaker`. After `quorlite.RetryTransactionError`, runs the transaction again in
    a new session, up to `attempts` times in total. `work` must not commit.

    The transaction is serializable, also at the default isolation level. It takes the write lock at its start, which
    avoids conflicts. Pass `lock=False` if `work` only reads. A `mode` such as `"CONCURRENT"` overrides `lock` and the
    isolation level `CONCURRENT`. Raises `InvalidRequestError` at the level `AUTOCOMMIT`.
    """
    begin_mode, lock = _choose_mode(mode, lock=lock)

    def run_once() -> T:
        with make_session() as session, _serializable(session, begin_mode), session.begin():
            if lock:
                session.execute(_WRITE_LOCK)
            return work(session)

    return retry(run_once, attempts)


async def run_async_transaction[T](
    make_session: Callable[[], AsyncSession],
    work: Callable[[AsyncSession], Awaitable[T]],
    *,
    mode: str | None = None,
    lock: bool = True,
    attempts: int = ATTEMPTS_DEFAULT,
) -> T:
    """Like `run_transaction`, for an `async_sessionmaker` and a coroutine function."""
    begin_mode, lock = _choose_mode(mode, lock=lock)

    async def run_once() -> T:
        async with make_session() as session:
            # The commit flushes the session, which may be the first use of a connection.
            with _serializable(session.sync_session, begin_mode):
                async with session.begin():
                    if lock:
                        await session.execute(_WRITE_LOCK)
                    return await work(session)

    return await retry_async(run_once, attempts)


def _choose_mode(mode: str | None, *, lock: bool) -> tuple[str, bool]:
    """Returns the mode of BEGIN, which is empty for the connection's own mode, and whether to take the write lock."""
    if mode is None:
        return "", lock
    mode = check_transaction_mode(mode)
    # Only the session's default connection is locked, and `PRAGMA write_lock` makes its BEGIN an immediate one.
    return ("DEFERRED", True) if mode in ("IMMEDIATE", "EXCLUSIVE") else (mode, False)


@contextlib.contextmanager
def _serializable(session: Session, mode: str) -> Iterator[None]:
    """Makes the first query on each connection of `session` begin a transaction."""

    def isolate(_session: Session, _transaction: SessionTransaction, connection: Connection) -> None:
        if not isinstance(connection.dialect, QuorliteDialect):
            return
        if connection.connection._session.autocommit is True:
            raise exc.InvalidRequestError(
                "cannot run a transaction at the isolation level AUTOCOMMIT; "
                "bind the session to an engine with another isolation level"
            )
        connection.connection._session.next_mode = mode

    event.listen(session, "after_begin", isolate)
    try:
        yield
    finally:
        event.remove(session, "after_begin", isolate)


@contextlib.contextmanager
def migration_transaction(connection: Connection) -> Iterator[None]:
    """Runs a block in a transaction in which referenced tables can be rebuilt, e.g. by Alembic's batch mode.

    Foreign keys are not enforced in the block, but are checked at its end. If one is violated, the transaction is
    rolled back and `IntegrityError` is raised. See https://sqlite.org/lang_altertable.html#otheralter.
    """
    with connection.begin():
        was_enforced = connection.exec_driver_sql("PRAGMA foreign_keys").scalar_one()
        connection.exec_driver_sql("PRAGMA foreign_keys=OFF")
    try:
        with connection.begin():
            connection.execute(_WRITE_LOCK)
            yield
            if violation := connection.exec_driver_sql("PRAGMA foreign_key_check").first():
                table, rowid, parent, _ = violation
                message = f"FOREIGN KEY constraint failed: row {rowid} of {table} refers to a missing row of {parent}"
                raise exc.IntegrityError(None, None, quorlite.IntegrityError(message))
    finally:
        with connection.begin():
            connection.exec_driver_sql(f"PRAGMA foreign_keys={was_enforced:d}")
