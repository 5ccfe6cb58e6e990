"""A DB-API 2.0 driver for Quorlite that behaves like `sqlite3`, and fails over between the nodes of a cluster.

    db = quorlite.connect("http://db1:4001,db2:4001")
    with db:
        db.execute("INSERT INTO users (name) VALUES (?)", ("Ada",))

The exception classes, adapters and converters are those of `sqlite3`. See docs/connecting/python.md in the Quorlite
repository, and the modules `quorlite.aio`, `quorlite.sqlalchemy`, `quorlite.django` and `quorlite.testing`.
"""

from datetime import datetime as Timestamp
from sqlite3 import (
    PARSE_COLNAMES,
    PARSE_DECLTYPES,
    Binary,
    DatabaseError,
    DataError,
    Date,
    DateFromTicks,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    PrepareProtocol,
    ProgrammingError,
    Time,
    TimeFromTicks,
    TimestampFromTicks,
    Warning,
    complete_statement,
    register_adapter,
    register_converter,
)

from quorlite import aio
from quorlite._dbapi import Connection, Cursor, connect, run_transaction
from quorlite._errors import OutcomeUnknownError, ResultLostError, RetryTransactionError, UnavailableError
from quorlite._row import Row
from quorlite._session import LEGACY_TRANSACTION_CONTROL
from quorlite._version import paramstyle, sqlite_version, sqlite_version_info

apilevel = "2.0"
# Threads may share the module and connections, but not cursors.
threadsafety = 2

__all__ = [
    "LEGACY_TRANSACTION_CONTROL",
    "PARSE_COLNAMES",
    "PARSE_DECLTYPES",
    "Binary",
    "Connection",
    "Cursor",
    "DataError",
    "DatabaseError",
    "Date",
    "DateFromTicks",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "InternalError",
    "NotSupportedError",
    "OperationalError",
    "OutcomeUnknownError",
    "PrepareProtocol",
    "ProgrammingError",
    "ResultLostError",
    "RetryTransactionError",
    "Row",
    "Time",
    "TimeFromTicks",
    "Timestamp",
    "TimestampFromTicks",
    "UnavailableError",
    "Warning",
    "aio",
    "apilevel",
    "complete_statement",
    "connect",
    "paramstyle",
    "register_adapter",
    "register_converter",
    "run_transaction",
    "sqlite_version",
    "sqlite_version_info",
    "threadsafety",
]

# Tracebacks show a class by the name under which users import it.
for _class in (Connection, Cursor, Row, OutcomeUnknownError, ResultLostError, RetryTransactionError, UnavailableError):
    _class.__module__ = __name__
