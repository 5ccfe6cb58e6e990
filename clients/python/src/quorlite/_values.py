"""Converts between Python objects and SQLite values, by the rules of `sqlite3` and with its adapters and converters."""

import functools
import math
import re
import sqlite3
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, NoReturn

from quorlite._sql import Statement

Value = int | float | str | bytes | None
Parameters = Sequence[Any] | Mapping[str, Any]
TextFactory = Callable[[bytes], Any]
Description = tuple[tuple[str, None, None, None, None, None, None], ...]


class Column(NamedTuple):
    """A result column. `declared_type` is empty for an expression."""

    name: str
    declared_type: str


class InvalidText(bytes):
    """A TEXT value that is not valid UTF-8."""

    def __repr__(self) -> str:
        # The fingerprint of a result must distinguish this from a BLOB.
        return f"InvalidText({bytes(self)!r})"


class WithheldRowId:
    """The `lastrowid` of an insert whose row ID `BEGIN CONCURRENT` has withheld. It cannot be bound or converted.

    Reading the attribute must not raise, because ORMs read it and discard it. `None` could be stored as NULL.
    """

    def _reject(self, *_: object) -> NoReturn:
        raise sqlite3.ProgrammingError(
            "lastrowid is unknown, because BEGIN CONCURRENT withheld the row ID of the last insert; "
            "add RETURNING rowid to the INSERT"
        )

    __conform__ = __index__ = __bool__ = __str__ = __format__ = _reject

    def __repr__(self) -> str:
        return "<withheld row ID>"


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
    """Applies `detect_types` and `text_factory` to rows with the given columns."""

    def __init__(self, columns: Sequence[Column], detect_types: int) -> None:
        self.registered_converters = dict(sqlite3.converters)
        has_type_in_name = detect_types & sqlite3.PARSE_COLNAMES
        names = [re.split(r" ?\[", column.name)[0] if has_type_in_name else column.name for column in columns]
        self.description: Description | None = (
            tuple((name, None, None, None, None, None, None) for name in names) or None
        )
        converters = [_find_converter(column, detect_types) for column in columns]
        self._converted_columns = [(index, converter) for index, converter in enumerate(converters) if converter]
        self._other_columns = [(index, name) for index, name in enumerate(names) if not converters[index]]

    def convert(self, rows: list[list[Any]], text_factory: TextFactory, *, may_have_invalid_text: bool) -> list[Any]:
        """Returns a tuple of Python objects for each of `rows`, which it modifies."""
        text_columns = self._other_columns if may_have_invalid_text or text_factory is not str else ()
        if text_columns or self._converted_columns:
            for row in rows:
                for index, converter in self._converted_columns:
                    row[index] = _apply_converter(converter, row[index])
                for index, name in text_columns:
                    row[index] = _apply_text_factory(text_factory, name, row[index])
        return list(map(tuple, rows))


_make_cached_row_converter = functools.lru_cache(maxsize=512)(RowConverter)


def find_row_converter(columns: tuple[Column, ...], detect_types: int) -> RowConverter:
    """Returns the converter for a result, usually from a cache."""
    converter = _make_cached_row_converter(columns, detect_types)
    if converter.registered_converters == sqlite3.converters:
        return converter
    # The application has called `register_converter`, possibly that of `sqlite3`.
    _make_cached_row_converter.cache_clear()
    return _make_cached_row_converter(columns, detect_types)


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
