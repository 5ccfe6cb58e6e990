"""The connection class, which Django loads from this module."""

import functools
import re
import sqlite3
import warnings
from collections.abc import Iterable, Mapping
from itertools import chain, islice
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.sqlite3 import base as sqlite
from django.db.backends.utils import debug_transaction  # type: ignore[attr-defined]
from django.utils.asyncio import async_unsafe

import quorlite
from quorlite._session import TRANSACTION_MODES
from quorlite.django._options import make_driver_options, make_url
from quorlite.django._requests import find_page
from quorlite.django.client import DatabaseClient
from quorlite.django.creation import DatabaseCreation, check_not_testing
from quorlite.django.features import DatabaseFeatures
from quorlite.django.introspection import DatabaseIntrospection
from quorlite.django.operations import DatabaseOperations

# Longer statements usually contain literal data, and would only fill the cache.
_CACHED_SQL_LENGTH_MAX = 10_000


class DatabaseWrapper(sqlite.DatabaseWrapper):
    """A connection to Quorlite. Its `vendor` stays `sqlite`, so that expressions use their `as_sqlite` methods."""

    display_name = "Quorlite"
    Database = quorlite
    # The parent's versions of these two classes work on local files, so ours do not extend them.
    client_class = DatabaseClient  # type: ignore[assignment]
    creation_class = DatabaseCreation  # type: ignore[assignment]
    features_class = DatabaseFeatures
    introspection_class = DatabaseIntrospection
    ops_class = DatabaseOperations
    # While `run_transaction` enters its `atomic()` block, this overrides `transaction_mode`.
    next_transaction_mode: str | None = None

    def get_connection_params(self) -> dict[str, Any]:
        settings = self.settings_dict
        self.transaction_mode = (settings["OPTIONS"].get("transaction_mode", "IMMEDIATE") or "DEFERRED").upper()
        if self.transaction_mode not in TRANSACTION_MODES:
            raise ImproperlyConfigured(
                f"settings.DATABASES[{self.alias!r}]['OPTIONS']['transaction_mode'] must be one of "
                f"{', '.join(TRANSACTION_MODES)}."
            )
        if settings["OPTIONS"].get("factory", sqlite3.Connection) is not sqlite3.Connection:
            message = f"settings.DATABASES[{self.alias!r}]['OPTIONS']['factory'] is ignored by Quorlite."
            warnings.warn(message, RuntimeWarning, stacklevel=1)
        detect_types = quorlite.PARSE_DECLTYPES | quorlite.PARSE_COLNAMES
        return {"url": make_url(settings), "detect_types": detect_types, **make_driver_options(settings)}

    @async_unsafe
    def get_new_connection(self, conn_params: dict[str, Any]) -> quorlite.Connection:
        check_not_testing(self)
        connection = quorlite.connect(**conn_params)
        connection._session.find_page = find_page
        connection.executescript(self.settings_dict["OPTIONS"].get("init_command", ""))
        return connection

    def get_database_version(self) -> tuple[int, ...]:
        return quorlite.sqlite_version_info

    def create_cursor(self, name: str | None = None) -> Any:
        return self.connection.cursor(_FormatCursor)

    def _start_transaction_under_autocommit(self) -> None:
        mode = self.next_transaction_mode or self.transaction_mode
        self.validate_thread_sharing()
        with debug_transaction(self, f"BEGIN {mode}"), self.wrap_database_errors:
            self.connection._run(self.connection._session.defer_begin(mode))

    def is_usable(self) -> bool:
        # The driver reconnects automatically.
        return not self.connection.closed


class _FormatCursor(quorlite.Cursor):
    """Accepts the placeholders that Django uses, `%s` and `%(name)s`."""

    def execute(self, sql: str, parameters: Any = None, /) -> Any:
        if parameters is not None:
            sql = _convert_placeholders(sql, parameters)
        return super().execute(sql, () if parameters is None else parameters)

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Any:
        rest = iter(parameters)
        first = list(islice(rest, 1))
        sql = _convert_placeholders(sql, first[0] if first else ())
        return super().executemany(sql, chain(first, rest))


def _convert_placeholders(sql: str, parameters: Any) -> str:
    if isinstance(parameters, Mapping):
        return sql % {name: f":{name}" for name in parameters}
    return _convert_cached(sql) if len(sql) <= _CACHED_SQL_LENGTH_MAX else _convert_positional(sql)


def _convert_positional(sql: str) -> str:
    return re.sub("%[s%]", lambda match: "?" if match[0] == "%s" else "%", sql)


_convert_cached = functools.lru_cache(maxsize=512)(_convert_positional)
