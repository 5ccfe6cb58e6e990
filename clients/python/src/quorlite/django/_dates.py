"""Date and time functions in plain SQL.

Django stores a datetime as `YYYY-MM-DD HH:MM:SS[.ffffff]`, and a duration as microseconds. SQLite's functions round to
milliseconds, which can change the date, so they only ever receive whole seconds.
"""

from collections.abc import Mapping

from django.db import OperationalError

from quorlite.django._fragment import Fragment, compose

# The seconds from 0001-01-01 to 1970-01-01. Counting from the year 1 avoids dividing negative numbers.
_EPOCH_S = 62135596800

_EXTRACT_FORMATS = {
    "year": "%Y",
    "iso_year": "%G",
    "month": "%m",
    "week": "%V",
    "day": "%d",
    "iso_week_day": "%u",
    "hour": "%H",
    "minute": "%M",
    "second": "%S",
}
_EXTRACTIONS = {
    **{name: f"CAST(strftime('{code}', {{value}}) AS INTEGER)" for name, code in _EXTRACT_FORMATS.items()},
    "week_day": "strftime('%w', {value}) + 1",
    "quarter": "(strftime('%m', {value}) + 2) / 3",
}
_DATE_TRUNCATIONS = {
    "year": "date({value}, 'start of year')",
    "quarter": "date({value}, 'start of month', -((strftime('%m', {value}) - 1) % 3) || ' months')",
    "month": "date({value}, 'start of month')",
    "week": "date({value}, '-6 days', 'weekday 1')",
    "day": "date({value})",
}
_TIME_FORMATS = {"hour": "%H:00:00", "minute": "%H:%M:00", "second": "%H:%M:%S"}
_TIME_TRUNCATIONS = {name: f"strftime('{code}', {{value}})" for name, code in _TIME_FORMATS.items()}
_DATETIME_TRUNCATIONS = {
    **{name: f"{template} || ' 00:00:00'" for name, template in _DATE_TRUNCATIONS.items()},
    **{name: f"strftime('%Y-%m-%d {code}', {{value}})" for name, code in _TIME_FORMATS.items()},
}


def drop_datetime_fraction(value: Fragment) -> Fragment:
    """Returns a date or datetime without fractional seconds."""
    return compose("substr({value}, 1, 19)", value=value)


def drop_fraction(value: Fragment) -> Fragment:
    """Like `drop_datetime_fraction`, but also accepts a time."""
    return compose("substr({value}, 1, instr({value} || '.', '.') - 1)", value=value)


def extract(part: str, value: Fragment) -> Fragment:
    """Returns a part, such as `month`, of a value without fractional seconds."""
    return _apply(_EXTRACTIONS, part, value)


def truncate_to_date(unit: str, value: Fragment) -> Fragment:
    """Returns the first day of the `unit`, such as `month`, that contains a value without fractional seconds."""
    return _apply(_DATE_TRUNCATIONS, unit, value)


def truncate_to_time(unit: str, value: Fragment) -> Fragment:
    """Like `truncate_to_date`, but returns a time."""
    return _apply(_TIME_TRUNCATIONS, unit, value)


def truncate_to_datetime(unit: str, value: Fragment) -> Fragment:
    """Like `truncate_to_date`, but returns a datetime."""
    return _apply(_DATETIME_TRUNCATIONS, unit, value)


def _apply(templates: Mapping[str, str], lookup_type: str, value: Fragment) -> Fragment:
    if lookup_type.lower() not in templates:
        # This is the class that the SQLite backend raises.
        raise OperationalError(f"Unsupported lookup type {lookup_type!r}. Use one of {', '.join(templates)}.")
    return compose(templates[lookup_type.lower()], value=value)


def datetime_to_microseconds(value: Fragment) -> Fragment:
    """Converts a date or datetime to the microseconds since the year 1."""
    return compose(
        f"(unixepoch(substr({{value}}, 1, 19)) + {_EPOCH_S}) * 1000000 + {_read_fraction(21)}",
        value=value,
    )


def time_to_microseconds(value: Fragment) -> Fragment:
    """Converts a time to the microseconds from the year 1 to that time on 2000-01-01."""
    return compose(f"(unixepoch(substr({{value}}, 1, 8)) + {_EPOCH_S}) * 1000000 + {_read_fraction(10)}", value=value)


def _read_fraction(position: int) -> str:
    return f"CAST(substr(substr({{value}}, {position}) || '000000', 1, 6) AS INTEGER)"


def format_microseconds(function: str, value: Fragment) -> Fragment:
    """Converts the microseconds since the year 1 to text. `function` is `date`, `time` or `datetime`."""
    template = f"{function}({{value}} / 1000000 - {_EPOCH_S}, 'unixepoch')"
    if function != "date":
        template += " || replace(printf('.%06d', {value} % 1000000), '.000000', '')"
    return compose(template, value=value)
