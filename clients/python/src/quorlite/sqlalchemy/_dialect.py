"""The dialects `quorlite://` and `sqlite+quorlite://`, and their variants for `create_async_engine`.

The driver runs with `autocommit=False`. The isolation level selects what begins a transaction:

* `READ COMMITTED`, the default: any statement that is not a plain query. Existing applications expect this from
  `sqlite3` and PostgreSQL, and have no retry loop for conflicts. The driver's `sqlite3` mode would not do, because in
  that mode DDL and savepoints survive a rollback.
* `SERIALIZABLE`: also a plain query. The server validates the reads when the transaction takes the write lock, so a
  read-modify-write either sees the latest data or fails.
* `CONCURRENT`: like `SERIALIZABLE`, with `BEGIN CONCURRENT`. The server validates the transaction when it commits.

The reads of one SQLAlchemy transaction form a page, and share one leadership confirmation. SQLAlchemy begins such a
transaction at the first statement after each checkout, commit and rollback, also at the level `AUTOCOMMIT`.

The dialect keeps the name `sqlite`, so that options such as `sqlite_where` and Alembic's SQLite support apply to it.
"""

import contextlib
import functools
from collections.abc import Iterator
from typing import Any, cast
from urllib.parse import urlencode

from sqlalchemy import URL, Connection, Table, exc, pool
from sqlalchemy.dialects.sqlite.base import SQLiteCompiler, SQLiteDialect
from sqlalchemy.sql.compiler import InsertmanyvaluesSentinelOpts

import quorlite
from quorlite._page import Page, find_no_page
from quorlite._settings import make_base_url
from quorlite.sqlalchemy._async_adapter import AdaptedModule
from quorlite.sqlalchemy._inserts import InsertContext


class QuorliteCompiler(SQLiteCompiler):
    """Emits `FOR UPDATE`, which the driver translates to `PRAGMA write_lock`."""

    def for_update_clause(self, select: Any, **kw: Any) -> str:
        return " FOR UPDATE"

    def _get_sentinel_column_for_table(self, table: Table) -> Any:
        columns = super()._get_sentinel_column_for_table(table)
        # Explicit values of an automatic key cannot identify the rows of a batch, because SQLite replaces NULL.
        if columns and columns[0] is table.autoincrement_column and columns[0].key in (self.column_keys or ()):
            return None
        return columns


class QuorliteDialect(SQLiteDialect):
    """SQLAlchemy's SQLite dialect, on a Quorlite connection."""

    driver = "blocking"
    supports_statement_cache = True
    returns_native_bytes = True
    statement_compiler = QuorliteCompiler
    execution_ctx_cls = InsertContext
    insertmanyvalues_implicit_sentinel = InsertmanyvaluesSentinelOpts.ANY_AUTOINCREMENT

    @classmethod
    def import_dbapi(cls) -> Any:
        return quorlite

    @classmethod
    def get_pool_class(cls, url: URL) -> type[pool.Pool]:
        return pool.QueuePool

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type[QuorliteDialect]:
        return AsyncQuorliteDialect

    def create_connect_args(self, url: URL) -> tuple[list[str], dict[str, Any]]:
        query = dict(url.normalized_query)
        # Some tools, such as dlt, require a database name. Any name but SQLite's own would suggest a separate database.
        if not (url.host or "host" in query) or url.database not in (None, "", "main"):
            raise exc.ArgumentError(
                "invalid Quorlite URL; expected a host, and either no database name or main, such as "
                "quorlite://host1:4001/main?host=host2:4001"
            )
        base_url = make_base_url(
            url.host or "",
            url.port,
            other_hosts=query.pop("host", ()),
            tls=query.pop("tls", ["false"])[-1],
            prefix=query.pop("prefix", [""])[-1],
        )
        if levels := query.pop("isolation_level", None):
            # An argument of `create_engine()` takes precedence. SQLAlchemy validates and applies the value.
            self._on_connect_isolation_level = self._on_connect_isolation_level or cast(Any, levels[-1])
        options: dict[str, Any] = {"autocommit": False}
        if url.username:
            options.update(user=url.username, password=url.password)
        elif url.password:
            options.update(token=url.password)
        return [f"{base_url}?{urlencode(query, doseq=True)}"], options

    def connect(self, *args: Any, **options: Any) -> Any:
        dbapi_connection: Any = super().connect(*args, **options)
        dbapi_connection._session.begins_on_query = False
        return dbapi_connection

    def _get_server_version_info(self, connection: Connection) -> tuple[int, ...]:
        version = connection.exec_driver_sql("SELECT sqlite_version()").scalar_one()
        return tuple(map(int, version.split(".")))

    def get_isolation_level_values(self, dbapi_connection: Any) -> Any:
        return ["READ COMMITTED", "SERIALIZABLE", "CONCURRENT", "AUTOCOMMIT"]

    def get_isolation_level(self, dbapi_connection: Any) -> Any:
        if dbapi_connection._session.is_concurrent:
            return "CONCURRENT"
        return "SERIALIZABLE" if dbapi_connection._session.begins_on_query else "READ COMMITTED"

    def set_isolation_level(self, dbapi_connection: Any, level: str) -> None:
        dbapi_connection.autocommit = level == "AUTOCOMMIT"
        if level != "AUTOCOMMIT":
            dbapi_connection._session.begins_on_query = level != "READ COMMITTED"
            dbapi_connection._session.is_concurrent = level == "CONCURRENT"

    def detect_autocommit_setting(self, dbapi_conn: Any) -> bool:
        return dbapi_conn.autocommit is True

    def _deliver_insertmanyvalues_batches(self, *args: Any) -> Iterator[Any]:
        *_, rows, _, context = args
        plan_batches = functools.partial(super()._deliver_insertmanyvalues_batches, *args)
        has_automatic_keys = context.compiled._insertmanyvalues.implicit_sentinel
        yield from context.plan_inserts(rows, plan_batches) if has_automatic_keys else plan_batches()

    def do_begin(self, dbapi_connection: Any) -> None:
        page = Page()
        dbapi_connection._session.find_page = lambda: page

    def do_rollback(self, dbapi_connection: Any) -> None:
        dbapi_connection._session.find_page = find_no_page
        super().do_rollback(dbapi_connection)

    def do_commit(self, dbapi_connection: Any) -> None:
        dbapi_connection._session.find_page = find_no_page
        try:
            dbapi_connection.commit()
        except quorlite.Error:
            # SQLAlchemy assumes that a failed COMMIT ends the transaction, and may return the connection to the pool.
            with contextlib.suppress(quorlite.Error):
                dbapi_connection.rollback()
            raise

    def do_ping(self, dbapi_connection: Any) -> bool:
        # The driver reconnects automatically, so a query could only add a round trip.
        return not dbapi_connection.closed

    def is_disconnect(self, e: Exception, connection: Any, cursor: Any) -> bool:
        return isinstance(e, quorlite.ProgrammingError) and "closed database" in str(e)


class SqliteSchemeDialect(QuorliteDialect):
    """`sqlite+quorlite://`, for applications that check the scheme. It adopts the cluster's `foreign_keys`."""

    driver = "quorlite"
    supports_statement_cache = True

    @classmethod
    def get_async_dialect_cls(cls, url: URL) -> type[QuorliteDialect]:
        return AsyncSqliteSchemeDialect

    def create_connect_args(self, url: URL) -> tuple[list[str], dict[str, Any]]:
        arguments, options = super().create_connect_args(url)
        if "foreign_keys" not in url.query:
            options["foreign_keys"] = None
        return arguments, options


class _AsyncExecutionContext(InsertContext):
    def create_server_side_cursor(self) -> Any:
        return self._dbapi_connection.cursor(server_side=True)


class AsyncQuorliteDialect(QuorliteDialect):
    """`QuorliteDialect` on `quorlite.aio`."""

    driver = "aio"
    is_async = True
    has_terminate = True
    supports_statement_cache = True
    supports_server_side_cursors = True
    execution_ctx_cls = _AsyncExecutionContext

    @classmethod
    def import_dbapi(cls) -> Any:
        return AdaptedModule()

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
