"""The Django database backend. Set `ENGINE` to `"quorlite.django"`, and either `NAME` to a URL, or `HOST` and `PORT`.

It extends Django's SQLite backend. That backend registers Python functions with SQLite, which cannot run on a server,
so `compiler`, `_dates` and `_time_zones` replace them with plain SQL.
"""

import contextlib
import enum
from collections.abc import Callable
from typing import Any

from django.db import Error, transaction

from quorlite._errors import OutcomeUnknownError, ResultLostError
from quorlite._retry import ATTEMPTS_DEFAULT, retry
from quorlite._session import check_transaction_mode
from quorlite.django._attempt import Attempt

__all__ = ["run_transaction"]


class _Phase(enum.Enum):
    RUNNING = enum.auto()
    COMMITTING = enum.auto()
    COMMITTED = enum.auto()


def run_transaction[T](
    work: Callable[[], T], *, using: str | None = None, mode: str | None = None, attempts: int = ATTEMPTS_DEFAULT
) -> T:
    """Calls `work` in `atomic()`, and returns its result.

    After `quorlite.RetryTransactionError`, runs the transaction again, up to `attempts` times in total. Inside another
    `atomic()` block, `work` runs only once, because only the outermost transaction can be repeated.

    After a rollback, the objects that `work` has inserted lose their generated keys, so that they are inserted again.

    `mode`, e.g. `"CONCURRENT"`, overrides the option `transaction_mode` for this transaction. It has no effect inside
    another `atomic()` block.
    """
    mode = None if mode is None else check_transaction_mode(mode)
    if not transaction.get_autocommit(using):
        with transaction.atomic(using):
            return work()
    connection = transaction.get_connection(using)
    phase = _Phase.RUNNING
    may_retry = False

    def record_commit() -> None:
        nonlocal phase
        phase = _Phase.COMMITTED

    def run_once() -> T:
        nonlocal phase, may_retry
        phase = _Phase.RUNNING
        attempt = Attempt(connection)
        try:
            with _begin(connection, mode), attempt.record():
                transaction.on_commit(record_commit, using)
                result = work()
                phase = _Phase.COMMITTING
        except BaseException as error:
            may_retry = _was_rolled_back(phase, error) and attempt.reset_objects()
            raise
        # After `set_rollback(True)`, the block ends without a commit or an exception.
        if phase is _Phase.COMMITTING:
            attempt.reset_objects()
        return result

    return retry(run_once, attempts, may_retry=lambda: may_retry)


def _begin(connection: Any, mode: str | None) -> contextlib.AbstractContextManager[Any]:
    """Enters `atomic()`, and returns a context manager that exits it."""
    block = contextlib.ExitStack()
    connection.next_transaction_mode = mode
    try:
        block.enter_context(transaction.atomic(connection.alias))
    finally:
        connection.next_transaction_mode = None
    return block


def _was_rolled_back(phase: _Phase, error: BaseException) -> bool:
    if phase is _Phase.COMMITTING:
        return isinstance(error, Error) and not isinstance(error.__cause__, (OutcomeUnknownError, ResultLostError))
    # `atomic()` also raises the errors of `on_commit` callbacks, which must not repeat the committed transaction.
    return phase is _Phase.RUNNING
