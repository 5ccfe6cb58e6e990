"""Compiles the expressions for which Django's SQLite backend calls Python functions. Django loads the five compilers.

Most replacements use an argument more than once. That is possible only here, where its parameters are available too.
"""

import contextlib
import copy
from typing import Any

import django
from django.core.exceptions import FieldError, FullResultSet
from django.db.models import Aggregate, Func
from django.db.models.expressions import Combinable, CombinedExpression, DurationExpression
from django.db.models.functions import Random
from django.db.models.sql import compiler

from quorlite.django import _dates
from quorlite.django._attempt import find_attempt
from quorlite.django._fragment import Fragment, compose

# The last 19 digits of a UUID, after its version: 12 random bits, the variant and 62 random bits (RFC 9562).
_UUID_END = "substr(hex(randomblob(2)), 2) || substr('89ab', 1 + (random() & 3), 1) || substr(hex(randomblob(8)), 2)"
_UUID_TIME = "printf('%012x', CAST(unixepoch('subsec') * 1000 AS INTEGER))"

# The arguments are named `a`, `b` and `c`.
_PADDING = "substr(replace(hex(zeroblob({b})), '00', {c}), 1, max({b} - length({a}), 0))"
_FUNCTIONS = {
    "COT": "1 / tan({a})",
    "LPAD": f"{_PADDING} || substr({{a}}, 1, {{b}})",
    "RPAD": f"substr({{a}}, 1, {{b}}) || {_PADDING}",
    "REPEAT": "iif({b} IS NULL, NULL, replace(hex(zeroblob({b})), '00', {a}))",
    "UUIDV4": f"lower(hex(randomblob(6)) || '4' || {_UUID_END})",
    "UUIDV7": f"lower({_UUID_TIME} || '7' || {_UUID_END})",
}

# This is the two-pass algorithm. The formula avg(x * x) - avg(x) * avg(x) loses all precision if the mean is large.
_VARIANCE = (
    "(SELECT sum((item.value - mean.value) * (item.value - mean.value)) / (count(item.value) - {correction})"
    " FROM json_each(json_array(avg({a}) {filter})) AS mean, json_each(json_group_array({a}) {filter}) AS item)"
)
_POPULATION, _SAMPLE = (_VARIANCE.replace("{correction}", correction) for correction in "01")
# Computes each of the 64 bits with an ordinary aggregate, and adds them up.
_BITWISE = (
    "(SELECT sum(({aggregate}((item.value >> bit.key) & 1) & 1) << bit.key) OVER ()"
    f" FROM json_each(json_group_array({{a}}) {{filter}}) AS item, json_each('{[0] * 64}') AS bit"
    " GROUP BY bit.key LIMIT 1)"
)
_AGGREGATES = {
    "ANY_VALUE": "min({a}) {filter}",
    "BIT_AND": _BITWISE.replace("{aggregate}", "min"),
    "BIT_OR": _BITWISE.replace("{aggregate}", "max"),
    "BIT_XOR": _BITWISE.replace("{aggregate}", "sum"),
    "VAR_POP": _POPULATION,
    "VAR_SAMP": _SAMPLE,
    "STDDEV_POP": f"sqrt({_POPULATION})",
    "STDDEV_SAMP": f"sqrt({_SAMPLE})",
}

_DATE_FUNCTIONS = {"DateField": "date", "TimeField": "time", "DateTimeField": "datetime"}
_DAY_US = 86_400_000_000


class SQLCompiler(compiler.SQLCompiler):
    def as_sql(self, *args: Any, **kwargs: Any) -> Any:
        if self.query.select_for_update:
            # The SQLite backend ignores `select_for_update()`, so no use of it may fail here. The lock covers the whole
            # database, so there are no tables to choose and no rows to skip. Without a transaction, it has no purpose.
            query = self.query = copy.copy(self.query)
            query.select_for_update = not self.connection.get_autocommit()
            query.select_for_update_nowait = query.select_for_update_skip_locked = False
            query.select_for_update_of = ()
        return super().as_sql(*args, **kwargs)

    def compile(self, node: Any) -> Any:
        if isinstance(node, Func):
            replacement = self._compile_function(node)
        elif _is_date_arithmetic(node):
            function, microseconds = self._compile_to_microseconds(node)
            return _dates.format_microseconds(function, microseconds)
        elif isinstance(node, CombinedExpression) and node.connector == Combinable.BITXOR:
            replacement = compose("({a} | {b}) - ({a} & {b})", a=self.compile(node.lhs), b=self.compile(node.rhs))
        else:
            replacement = None
        if replacement is None:
            return super().compile(node)
        # Decimal parameters are bound as text, which equals a number only if the other side has numeric affinity.
        if _find_type(node) == "DecimalField":
            replacement = compose("CAST({value} AS NUMERIC)", value=replacement)
        # Django concatenates the parameters of expressions, which are lists before version 6.0 and tuples since.
        sql, parameters = replacement
        return sql, tuple(parameters) if django.VERSION >= (6, 0) else list(parameters)

    def _compile_function(self, node: Func) -> Fragment | None:
        if isinstance(node, Random):
            return compose(f"(random() & {2**53 - 1}) / {2**53}.0")
        function = str(node.extra.get("function", node.function)).upper()
        if function not in _FUNCTIONS and function not in _AGGREGATES:
            return None
        if function == "UUIDV7" and node.source_expressions:
            # Django reports that the argument `shift` is not supported.
            return None
        self.connection.ops.check_expression_support(node)
        arguments = {name: self.compile(each) for name, each in zip("abc", node.source_expressions, strict=False)}
        if function in _FUNCTIONS:
            return compose(_FUNCTIONS[function], **arguments)
        clause = ""
        if isinstance(node, Aggregate) and node.filter:
            with contextlib.suppress(FullResultSet):
                # Since Django 6.0, the filter is an expression around the condition.
                arguments["condition"] = self.compile(getattr(node.filter, "condition", node.filter))
                clause = "FILTER (WHERE {condition})"
        return compose(_AGGREGATES[function].replace("{filter}", clause), **arguments)

    def _compile_to_microseconds(self, node: Any) -> tuple[str, Fragment]:
        """Returns the SQL function that formats a date, time or datetime, and its microseconds since the year 1.

        Nested arithmetic stays in microseconds. Formatting each intermediate result would make the SQL exponential.
        """
        if not _is_date_arithmetic(node):
            function = _DATE_FUNCTIONS.get(_find_type(node), "datetime")
            convert = _dates.time_to_microseconds if function == "time" else _dates.datetime_to_microseconds
            return function, convert(self.compile(node))
        moment, duration = (node.rhs, node.lhs) if _find_type(node.lhs) == "DurationField" else (node.lhs, node.rhs)
        function, start = self._compile_to_microseconds(moment)
        template = "CAST({duration} AS INTEGER)"
        if function == "date":
            # As in Python, a date changes only by the whole days of a duration.
            template = f"CAST(floor({{duration}} / {_DAY_US}.0) AS INTEGER) * {_DAY_US}"
        return function, compose(f"{{start}} {node.connector} {template}", start=start, duration=self.compile(duration))


def _find_type(node: Any) -> str:
    try:
        return str(node.output_field.get_internal_type())
    except AttributeError, FieldError:
        return ""


def _is_date_arithmetic(node: Any) -> bool:
    if not isinstance(node, DurationExpression) or node.connector not in (Combinable.ADD, Combinable.SUB):
        return False
    # An operand of unknown type is assumed to be a datetime.
    operands = (node.lhs, node.rhs) if node.connector == Combinable.ADD else (node.lhs,)
    return any(_find_type(operand) in ("", *_DATE_FUNCTIONS) for operand in operands)


class SQLInsertCompiler(compiler.SQLInsertCompiler, SQLCompiler):
    def execute_sql(self, returning_fields: Any = None) -> Any:  # type: ignore[override]
        rows = super().execute_sql(returning_fields)
        if attempt := find_attempt(self.connection):
            attempt.record_insert(self.query, returning_fields or (), rows)
        return rows


class SQLDeleteCompiler(compiler.SQLDeleteCompiler, SQLCompiler):
    pass


class SQLUpdateCompiler(compiler.SQLUpdateCompiler, SQLCompiler):
    pass


class SQLAggregateCompiler(compiler.SQLAggregateCompiler, SQLCompiler):
    pass
