"""The exceptions that Quorlite adds to those of `sqlite3`, and the translation of the server's errors."""

import sqlite3
from collections.abc import Mapping
from typing import Any


class RetryTransactionError(sqlite3.OperationalError):
    """The transaction had no effect. Roll it back and run it again, e.g. with `run_transaction()`.

    The cause is a conflict with a concurrent write, a timeout while waiting for the write lock, or a node failure.
    """


class OutcomeUnknownError(sqlite3.OperationalError):
    """A write or `COMMIT` may or may not have been applied. Running it again could apply it twice."""


class UnavailableError(sqlite3.OperationalError):
    """No node could handle the request within `retry_timeout`. The request committed nothing."""


class ResultLostError(sqlite3.OperationalError):
    """A write was executed, but its `RETURNING` rows are not available. Do not run the statement again."""


# The classes that `sqlite3` raises for SQLite's primary result codes. The default is `OperationalError`.
_CLASSES: dict[str, type[sqlite3.Error]] = {
    "AUTH": sqlite3.DatabaseError,
    "CONSTRAINT": sqlite3.IntegrityError,
    "CORRUPT": sqlite3.DatabaseError,
    "INTERNAL": sqlite3.InternalError,
    "MISMATCH": sqlite3.IntegrityError,
    "MISUSE": sqlite3.InterfaceError,
    "NOTADB": sqlite3.DatabaseError,
    "RANGE": sqlite3.InterfaceError,
    "TOOBIG": sqlite3.DataError,
}

_RETRY_CODE = "SQLITE_BUSY_SNAPSHOT"


def make_error(name: str, message: str) -> sqlite3.Error:
    """Returns the exception for the extended result code `name`, e.g. `SQLITE_CONSTRAINT_UNIQUE`."""
    primary = name.removeprefix("SQLITE_").partition("_")[0]
    error = (RetryTransactionError if name == _RETRY_CODE else _CLASSES.get(primary, sqlite3.OperationalError))(message)
    # `sqlite3` has no constant for a code that only the server defines.
    vars(error).update(sqlite_errorname=name, sqlite_errorcode=getattr(sqlite3, name, None))
    return error


def make_retry_error(message: str) -> sqlite3.Error:
    """Returns a `RetryTransactionError` with the same result code as those that the server reports."""
    return make_error(_RETRY_CODE, message)


def parse_error(error: Mapping[str, Any]) -> sqlite3.Error:
    """Returns the exception for an error object of the libSQL protocol."""
    message = error["message"].removeprefix("SQLite error: ").removeprefix("SQL input error: ")
    if error["code"] == "TRANSACTION_UNKNOWN":
        return OutcomeUnknownError(message)
    if error.get("reason_code") == "LEADER_LOST":
        return UnavailableError(message)
    if error["code"] == "RESPONSE_TOO_LARGE":
        return make_error("SQLITE_TOOBIG", message)
    parsed = make_error(error.get("extended_code") or error["code"], message)
    vars(parsed)["_reason_code"] = error.get("reason_code")
    return parsed


def is_transaction_lost(error: sqlite3.Error) -> bool:
    """Returns whether the server has reported that a transaction will never commit because its node was lost."""
    return vars(error).get("_reason_code") == "TRANSACTION_LOST"
