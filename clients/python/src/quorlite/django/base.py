"""The connection class, which Django loads from this module."""

import re
import sqlite3
import warnings
from collections.abc import Iterable, Mapping
from itertools import chain, islice
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.sqlite3 import base as sqlite
from django.utils.asyncio import async_unsafe

import quorlite
from quorlite.django._options import make_driver_options, make_url
from quorlite.django.client import DatabaseClient
from quorlite.django.creation import DatabaseCreation, check_not_testing
from quorlite.django.features import DatabaseFeatures
from quorlite.django.introspection import DatabaseIntrospection
from quorlite.django.operations import DatabaseOperations

_TRANSACTION_MODES = ("DEFERRED", "IMMEDIATE", "EXCLUSIVE", "CONCURRENT")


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

    def get_connection_params(self) -> dict[str, Any]:
        settings = self.settings_dict
        self.transaction_mode = (settings["OPTIONS"].get("transaction_mode", "IMMEDIATE") or "DEFERRED").upper()
        if self.transaction_mode not in _TRANSACTION_MODES:
            raise ImproperlyConfigured(
                f"settings.DATABASES[{self.alias!r}]['OPTIONS']['transaction_mode'] must be one of "
                f"{', '.join(_TRANSACTION_MODES)}."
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
        connection.executescript(self.settings_dict["OPTIONS"].get("init_command", ""))
        return connection

    def get_database_version(self) -> tuple[int, ...]:
        return quorlite.sqlite_version_info

    def create_cursor(self, name: str | None = None) -> Any:
        return self.connection.cursor(_FormatCursor)

    def is_usable(self) -> bool:
        # The driver reconnects automatically.
        return not self.connection.closed


class _FormatCursor(quorlite.Cursor):
    """Accepts the placeholders that Django uses, `%s` and `%(name)s`."""

    def execute(self, sql: str, parameters: Any = None, /) -> Any:
        if parameters is None:
            return super().execute(sql)
        return super().execute(_convert_placeholders(sql, parameters), parameters)

    def executemany(self, sql: str, parameters: Iterable[Any], /) -> Any:
        rest = iter(parameters)
        first = list(islice(rest, 1))
        return super().executemany(_convert_placeholders(sql, first[0] if first else ()), chain(first, rest))


def _convert_placeholders(sql: str, parameters: Any) -> str:
    if isinstance(parameters, Mapping):
        return sql % {name: f":{name}" for name in parameters}
    return re.sub("%[s%]", lambda match: "?" if match[0] == "%s" else "%", sql)
