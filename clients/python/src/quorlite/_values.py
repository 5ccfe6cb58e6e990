"""Converts between Python objects and SQLite values, by the rules of `sqlite3` and with its adapters and converters."""

import math
import re
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple

from quorlite._sql import Statement

Value = int | float | str | bytes | None
Parameters = Sequence[Any] | Mapping[str, Any]
TextFactory = Callable[[bytes], Any]


class Column(NamedTuple):
    """A result column. `declared_type` is empty for an expression."""

    name: str
    declared_type: str


class InvalidText(bytes):
    """A TEXT value that is not valid UTF-8."""


def bind_parameters(statement: Statement, parameters: Parameters) -> list[Value]:
    """Returns a value for each parameter of `statement`. The errors and their messages are those of `sqlite3`."""
    if type(parameters) in (tuple, list) and len(parameters) == len(statement.parameters):
        values: Iterable[Any] = parameters
    elif isinstance(parameters, Mapping):
        values = [_look_up(parameters, number, name) for number, name in enumerate(statement.parameters, 1)]
    elif not (hasattr(parameters, "__len__") and hasattr(parameters, "__getitem__")):
        raise sqlite3.ProgrammingError("parameters are of unsupported type")
    elif len(parameters) != len(statement.parameters):
        raise sqlite3.ProgrammingError(
            f"Incorrect number of bindings supplied. The current statement uses {len(statement.parameters)}, "
            f"and there are {len(parameters)} supplied."
        )
    else:
        values = [parameters[index] for index in range(len(parameters))]
    return [adapt_value(value, number) for number, value in enumerate(values, 1)]


def _look_up(parameters: Mapping[str, Any], number: int, name: str | None) -> Any:
    if name is None:
        raise sqlite3.ProgrammingError(
            f"Binding {number} has no name, but you supplied a dictionary (which has only names)."
        )
    try:
        return parameters[name[1:]]
    except LookupError:
        raise sqlite3.ProgrammingError(f"You did not supply a value for binding parameter {name}.") from None


def adapt_value(value: Any, number: int) -> Value:
    """Applies any adapter to the `number`-th parameter, and returns the value that SQLite stores."""
    value = sqlite3.adapt(value, sqlite3.PrepareProtocol, value)
    if value is None:
        return None
    # A subclass such as an enum may override its conversions, so call those of the base class.
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, int):
        if not -(2**63) <= value < 2**63:
            raise OverflowError("Python int too large to convert to SQLite INTEGER")
        return int.__int__(value)
    if isinstance(value, float):
        return None if math.isnan(value) else float.__float__(value)
    try:
        return memoryview(value).tobytes()
    except TypeError:
        raise sqlite3.ProgrammingError(
            f"Error binding parameter {number}: type '{type(value).__name__}' is not supported"
        ) from None


class RowConverter:
    """Applies `detect_types` and `text_factory` to the rows of one result."""

    def __init__(self, columns: Sequence[Column], detect_types: int) -> None:
        has_type_in_name = detect_types & sqlite3.PARSE_COLNAMES
        self.names = [re.split(r" ?\[", column.name)[0] if has_type_in_name else column.name for column in columns]
        self._converters = [_find_converter(column, detect_types) for column in columns] if detect_types else []
        self._has_converters = any(self._converters)

    def convert(self, row: list[Value], text_factory: TextFactory) -> tuple[Any, ...]:
        """Returns the Python objects for `row`."""
        if not self._has_converters and text_factory is str and InvalidText not in map(type, row):
            return tuple(row)
        return tuple(
            _apply_converter(converter, value) if converter else _apply_text_factory(text_factory, name, value)
            for name, converter, value in zip_longest(self.names, self._converters, row)
        )


def _find_converter(column: Column, detect_types: int) -> Callable[[bytes], Any] | None:
    names = []
    if detect_types & sqlite3.PARSE_COLNAMES:
        names += re.findall(r"\[([^\[\]]*)\]", column.name)[:1]
    if detect_types & sqlite3.PARSE_DECLTYPES:
        names += re.split(r"[ (]", column.declared_type)[:1]
    return next(filter(None, (sqlite3.converters.get(name.upper()) for name in names)), None)


def _apply_converter(converter: Callable[[bytes], Any], value: Value) -> Any:
    # `sqlite3` does not distinguish an empty value from NULL here.
    if value is None or value in ("", b""):
        return None
    return converter(bytes(value) if isinstance(value, bytes) else str(value).encode())


def _apply_text_factory(text_factory: TextFactory, name: str, value: Value) -> Any:
    if isinstance(value, InvalidText):
        if text_factory is str:
            raise sqlite3.OperationalError(
                f"Could not decode to UTF-8 column '{name}' with text '{value.decode(errors='replace')}'"
            )
        return text_factory(bytes(value))
    return text_factory(value.encode()) if isinstance(value, str) and text_factory is not str else value
