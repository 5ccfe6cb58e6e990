"""The SQL that differs from Django's SQLite backend."""

import math
from collections.abc import Sequence
from typing import Any

from django.conf import settings
from django.db import DatabaseError, NotSupportedError
from django.db.backends.sqlite3 import operations as sqlite
from django.db.models import Func

from quorlite._values import Value, adapt_value
from quorlite.django import _dates, _time_zones
from quorlite.django._fragment import Fragment, compose

_MISSING_FUNCTIONS = ("MD5", "SHA1", "SHA224", "SHA256", "SHA384", "SHA512", "REVERSE")


class DatabaseOperations(sqlite.DatabaseOperations):
    compiler_module = "quorlite.django.compiler"

    def check_expression_support(self, expression: Any) -> None:
        super().check_expression_support(expression)
        if isinstance(expression, Func) and expression.function in _MISSING_FUNCTIONS:
            raise NotSupportedError(f"Quorlite has no {expression.function} function. Compute the value in Python.")

    def for_update_sql(
        self, nowait: bool = False, skip_locked: bool = False, of: Any = (), no_key: bool = False
    ) -> str:
        return "FOR UPDATE"

    def force_group_by(self) -> list[str]:
        return []

    def date_extract_sql(self, lookup_type: str, sql: str, params: Any) -> Fragment:
        return _dates.extract(lookup_type, self._localize(sql, params, None))

    def datetime_extract_sql(self, lookup_type: str, sql: str, params: Any, tzname: str | None) -> Fragment:
        return _dates.extract(lookup_type, self._localize(sql, params, tzname))

    def time_extract_sql(self, lookup_type: str, sql: str, params: Any) -> Fragment:  # type: ignore[override]
        return _dates.extract(lookup_type, _dates.drop_fraction((sql, params)))

    def date_trunc_sql(self, lookup_type: str, sql: str, params: Any, tzname: str | None = None) -> Fragment:
        return _dates.truncate_to_date(lookup_type, self._localize(sql, params, tzname))

    def datetime_trunc_sql(self, lookup_type: str, sql: str, params: Any, tzname: str | None) -> Fragment:  # type: ignore[override]
        return _dates.truncate_to_datetime(lookup_type, self._localize(sql, params, tzname))

    def time_trunc_sql(self, lookup_type: str, sql: str, params: Any, tzname: str | None = None) -> Fragment:  # type: ignore[override]
        # Only a datetime has a time zone. Without one, the value may be a time.
        value = self._localize(sql, params, tzname) if tzname else _dates.drop_fraction((sql, params))
        return _dates.truncate_to_time(lookup_type, value)

    def datetime_cast_date_sql(self, sql: str, params: Any, tzname: str | None) -> Fragment:
        return _dates.truncate_to_date("day", self._localize(sql, params, tzname))

    def datetime_cast_time_sql(self, sql: str, params: Any, tzname: str | None) -> Fragment:
        local = self._localize(sql, params, tzname)
        return compose("time({local}) || substr({value}, 20)", local=local, value=(sql, params))

    def _localize(self, sql: str, params: Any, tzname: str | None) -> Fragment:
        """Returns a stored date or datetime in the zone `tzname`, without fractional seconds."""
        value = _dates.drop_datetime_fraction((sql, params))
        if not tzname or not settings.USE_TZ:
            return value
        return _time_zones.convert(value, self.connection.timezone_name, tzname)

    def subtract_temporals(self, internal_type: str, lhs: Any, rhs: Any) -> Fragment:
        convert = _dates.time_to_microseconds if internal_type == "TimeField" else _dates.datetime_to_microseconds
        return compose("{lhs} - {rhs}", lhs=convert(lhs), rhs=convert(rhs))

    def combine_duration_expression(self, connector: str, sub_expressions: list[str]) -> str:
        # The compiler has already handled the expressions that involve a date or time.
        if connector not in ("+", "-", "*", "/"):
            raise DatabaseError(f"Invalid connector for timedelta: {connector}.")
        lhs, rhs = sub_expressions
        return f"CAST({lhs} AS REAL) / {rhs}" if connector == "/" else f"{lhs} {connector} {rhs}"

    def _quote_params_for_last_executed_query(self, params: Sequence[Any]) -> tuple[str, ...]:
        # The parent class runs a query for this, which would double the number of requests when DEBUG is set.
        return tuple(_quote(adapt_value(value, number)) for number, value in enumerate(params, 1))


def _quote(value: Value) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, str):
        return "'{}'".format(value.replace("'", "''"))
    if isinstance(value, bytes):
        return f"X'{value.hex().upper()}'"
    return repr(value).replace("inf", "9e999") if math.isinf(value) else repr(value)
