"""The parts of connections and cursors that are the same with and without asyncio."""

import math
import sqlite3
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from quorlite import _blocking, _exit
from quorlite._effects import Operation
from quorlite._functions import Namespace
from quorlite._result import Result
from quorlite._row import Row
from quorlite._session import Session, check_autocommit, check_isolation_level
from quorlite._values import Description, RowConverter, TextFactory, find_row_converter

RowFactory = Callable[[Any, Any], Any]

_NO_COLUMNS = RowConverter((), 0)

_LOAD_EXTENSION = "SQL runs on the server, so load an extension there with -extensions-path"
_NO_CALLBACKS = "SQL runs on the server, which cannot call Python code"
_USE_BACKUP_API = "use the .backup, .dump and .restore commands of the quorlite shell"


def _unsupported(name: str, hint: str) -> Callable[..., NoReturn]:
    def method(*_args: object, **_kwargs: object) -> NoReturn:
        raise sqlite3.NotSupportedError(f"{name}() is not supported; {hint}")

    method.__doc__ = "Raises `NotSupportedError`."
    return method


class BaseConnection:
    """The attributes and the unsupported methods of a connection."""

    Warning = sqlite3.Warning
    Error = sqlite3.Error
    InterfaceError = sqlite3.InterfaceError
    DatabaseError = sqlite3.DatabaseError
    DataError = sqlite3.DataError
    OperationalError = sqlite3.OperationalError
    IntegrityError = sqlite3.IntegrityError
    InternalError = sqlite3.InternalError
    ProgrammingError = sqlite3.ProgrammingError
    NotSupportedError = sqlite3.NotSupportedError

    def __init__(self, session: Session) -> None:
        self._session = session
        self.row_factory: RowFactory | None = None
        self.text_factory: TextFactory = str
        _exit.sessions.add(session)

    @property
    def closed(self) -> bool:
        """Whether the connection has been closed."""
        return self._session.is_closed

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction has begun, and has not been ended with `commit()` or `rollback()`."""
        self._session.check_open()
        return self._session.shows_transaction

    @property
    def isolation_level(self) -> str | None:
        """The mode of implicit transactions, or `None` to commit each statement immediately."""
        return self._session.isolation_level

    @isolation_level.setter
    def isolation_level(self, level: str | None) -> None:
        level = check_isolation_level(level)
        if level is None and self.in_transaction:
            self._commit_before_autocommit()
        self._session.isolation_level = level

    @property
    def autocommit(self) -> bool | int:
        """`True`, `False` or `LEGACY_TRANSACTION_CONTROL`, as in `sqlite3`."""
        return self._session.autocommit

    @autocommit.setter
    def autocommit(self, autocommit: bool | int) -> None:
        autocommit = check_autocommit(autocommit)
        if autocommit is True and self.in_transaction:
            self._commit_before_autocommit()
        self._session.autocommit = autocommit

    def _commit_before_autocommit(self) -> None:
        raise sqlite3.ProgrammingError("cannot enable autocommit in a transaction; commit or roll back first")

    def terminate(self) -> None:
        """Closes the connection without waiting. Any transaction is rolled back in the background."""
        if rollback := self._session.abandon():
            _blocking.start_cleanup(rollback)

    def __del__(self) -> None:
        # During finalization, the transaction has already been rolled back, and modules may be unusable.
        if not sys.is_finalizing():
            self.terminate()
            _exit.sessions.discard(self._session)

    def __repr__(self) -> str:
        cluster = self._session.settings.cluster
        url = f"{cluster.scheme}://{','.join(map(str, cluster.addresses))}{cluster.prefix}"
        return f"<{type(self).__module__}.{type(self).__name__} {url}>"

    def _register_function(self, name: str, argument_count: int, callback: object) -> Operation[None]:
        self._session.check_open()
        return self._session.registry.register(Namespace.FUNCTION, name, argument_count, callback)

    def _register_collation(self, name: str, callback: object) -> Operation[None]:
        self._session.check_open()
        return self._session.registry.register(Namespace.COLLATION, name, -1, callback)

    enable_load_extension = _unsupported("enable_load_extension", _LOAD_EXTENSION)
    load_extension = _unsupported("load_extension", _LOAD_EXTENSION)
    set_authorizer = _unsupported("set_authorizer", _NO_CALLBACKS)
    set_progress_handler = _unsupported("set_progress_handler", _NO_CALLBACKS)
    set_trace_callback = _unsupported("set_trace_callback", _NO_CALLBACKS)
    backup = _unsupported("backup", _USE_BACKUP_API)
    iterdump = _unsupported("iterdump", _USE_BACKUP_API)
    serialize = _unsupported("serialize", _USE_BACKUP_API)
    deserialize = _unsupported("deserialize", _USE_BACKUP_API)
    blobopen = _unsupported("blobopen", "read a part of a BLOB with substr()")
    interrupt = _unsupported("interrupt", "limit the duration of statements with PRAGMA db_timeout")
    getlimit = _unsupported("getlimit", "the server sets the limits")
    setlimit = _unsupported("setlimit", "the server sets the limits")
    getconfig = _unsupported("getconfig", "use a PRAGMA")
    setconfig = _unsupported("setconfig", "use a PRAGMA")


class BaseCursor:
    """The attributes of a cursor, and the operations behind its methods."""

    def __init__(self, connection: BaseConnection) -> None:
        connection._session.check_open()
        self.arraysize = 1
        self.row_factory = connection.row_factory
        self.description: Description | None = None
        self.rowcount = -1
        self.lastrowid: int | None = None
        self._owner = connection
        self._session = connection._session
        self._result = Result()
        self._converter = _NO_COLUMNS
        self._is_closed = False

    def setinputsizes(self, sizes: object, /) -> None:
        """Does nothing, as in `sqlite3`."""

    def setoutputsize(self, size: object, column: object = None, /) -> None:
        """Does nothing, as in `sqlite3`."""

    def _close(self) -> None:
        self._is_closed = True
        self._result.close()

    def _check_open(self) -> None:
        if self._is_closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed cursor.")
        self._session.check_open()

    def _replace_result(self, statement: Operation[Result]) -> Operation[None]:
        self._check_open()
        self._result.close()
        self.description, self.rowcount = None, -1
        try:
            self._load_result((yield from statement))
        except sqlite3.Error as error:
            self._session.registry.add_hint(error)
            raise

    def _load_result(self, result: Result) -> None:
        self._result = result
        self._converter = find_row_converter(result.columns, self._session.settings.detect_types)
        self.description = self._converter.description
        self.rowcount = self._result.changes

    def _execute(self, sql: str, parameters: Any) -> Operation[None]:
        yield from self._replace_result(self._session.execute(sql, parameters))
        self.lastrowid = self._session.last_insert_rowid

    def _needs_rows(self, count: float) -> bool:
        """Returns whether rows must be received before `count` rows can be taken."""
        self._check_open()
        return self._result.stream is not None and len(self._result.rows) < count

    def _choose_count(self, size: int | None) -> float:
        count = self.arraysize if size is None else size
        return math.inf if count < 0 else count

    def _take_rows(self, count: float) -> list[Any]:
        result = self._result
        if not result.rows:
            return []
        rows = [result.rows.popleft() for _ in range(int(min(count, len(result.rows))))]
        taken = self._converter.convert(
            rows, self._owner.text_factory, may_have_invalid_text=result.may_have_invalid_text
        )
        if self.row_factory is None:
            return taken
        factory: RowFactory = Row if self.row_factory is sqlite3.Row else self.row_factory
        return [factory(self, row) for row in taken]
