"""The retry policy that the `run_transaction` functions of all APIs share."""

import asyncio
import random
import time
from collections.abc import Awaitable, Callable

from quorlite._errors import RetryTransactionError

ATTEMPTS_DEFAULT = 10


def retry[T](run_once: Callable[[], T], attempts: int, may_retry: Callable[[], bool] = lambda: True) -> T:
    """Calls `run_once` up to `attempts` times, while it raises `RetryTransactionError` and `may_retry()` is true."""
    for failures in range(_check_attempts(attempts) - 1):
        try:
            return run_once()
        except Exception as error:
            if not (_is_retryable(error) and may_retry()):
                raise
        time.sleep(_choose_delay_s(failures))
    return run_once()


async def retry_async[T](run_once: Callable[[], Awaitable[T]], attempts: int) -> T:
    """Like `retry`, for a coroutine function."""
    for failures in range(_check_attempts(attempts) - 1):
        try:
            return await run_once()
        except Exception as error:
            if not _is_retryable(error):
                raise
        await asyncio.sleep(_choose_delay_s(failures))
    return await run_once()


def _check_attempts(attempts: int) -> int:
    if attempts < 1:
        raise ValueError("attempts must be at least 1")
    return attempts


def _is_retryable(error: Exception) -> bool:
    # SQLAlchemy and Django raise their own exceptions, with the driver's exception as the cause.
    return isinstance(error, RetryTransactionError) or isinstance(error.__cause__, RetryTransactionError)


def _choose_delay_s(failures: int) -> float:
    return random.uniform(0, min(0.01 * 2.0 ** min(failures, 10), 1.0))
