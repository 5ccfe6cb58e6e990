"""The Django database backend. Set `ENGINE` to `"quorlite.django"`, and either `NAME` to a URL, or `HOST` and `PORT`.

It extends Django's SQLite backend. That backend registers Python functions with SQLite, which cannot run on a server,
so `compiler`, `_dates` and `_time_zones` replace them with plain SQL.
"""

import contextlib
from collections.abc import Callable
from typing import Any, TypeVar

from django.db import transaction

from quorlite._retry import ATTEMPTS_DEFAULT, retry
from quorlite._session import check_transaction_mode

__all__ = ["run_transaction"]

T = TypeVar("T")


def run_transaction(
    work: Callable[[], T], *, using: str | None = None, mode: str | None = None, attempts: int = ATTEMPTS_DEFAULT
) -> T:
    """Calls `work` in `atomic()`, and returns its result.

    After `quorlite.RetryTransactionError`, runs the transaction again, up to `attempts` times in total. Inside another
    `atomic()` block, `work` runs only once, because only the outermost transaction can be repeated.

    `mode`, e.g. `"CONCURRENT"`, overrides the option `transaction_mode` for this transaction. It has no effect inside
    another `atomic()` block.
    """
    mode = None if mode is None else check_transaction_mode(mode)
    if not transaction.get_autocommit(using):
        with transaction.atomic(using):
            return work()
    has_committed = False

    def record_commit() -> None:
        nonlocal has_committed
        has_committed = True

    def run_once() -> T:
        connection: Any = transaction.get_connection(using)
        with contextlib.ExitStack() as block:
            connection.next_transaction_mode = mode
            try:
                block.enter_context(transaction.atomic(using))
            finally:
                connection.next_transaction_mode = None
            transaction.on_commit(record_commit, using)
            return work()

    # An `on_commit` callback runs inside `atomic()`, and its failure must not repeat the committed transaction.
    return retry(run_once, attempts, may_retry=lambda: not has_committed)
