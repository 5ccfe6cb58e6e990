"""Converts datetimes between time zones in plain SQL, because SQLite has no time zone database.

The SQL contains the zone's rules as tables with one entry per year. For Europe/Berlin in 2024, the offset starts at
3600 seconds, changes by +3600 on day 91 at 01:00, and by -3600 on day 301 at 01:00:

    offset = start[year] + (moment >= time1[year]) * change1[year] + (moment >= time2[year]) * change2[year]

Each table is a string of fixed-width numbers. Unlike a CASE with one branch per transition, this form repeats the
converted expression only a few times. Unlike a subquery, it is allowed in indexes and around aggregates.
"""

import functools
import zoneinfo
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timedelta

from django.db.backends.utils import split_tzname_delta  # type: ignore[attr-defined]

from quorlite.django._fragment import Fragment, compose

# Earlier and later dates use the rules of the nearest of these years.
FIRST_YEAR = 1900
LAST_YEAR = 2100

# `zoneinfo` does not expose transitions, so they are found by sampling. No zone reverts a transition within this time.
_SAMPLE_INTERVAL = timedelta(days=4)
_SECOND = timedelta(seconds=1)


def convert(value: Fragment, source: str, target: str) -> Fragment:
    """Converts a datetime without fractional seconds from the zone `source` to `target`."""
    return value if source == target else compose(_make_template(source, target), value=value)


@functools.lru_cache(maxsize=128)
def _make_template(source: str, target: str) -> str:
    years = _list_years(source, target)
    # Omit the years before the first and after the last change of the rules.
    first = FIRST_YEAR
    while len(years) > 1 and years[-1] == years[-2]:
        years.pop()
    while len(years) > 1 and years[0] == years[1]:
        years.pop(0)
        first += 1
    index = f"min(max(substr({{value}}, 1, 4) - {first}, 0), {len(years) - 1})"
    moment = "CAST(strftime('%j%H%M%S', {value}) AS INTEGER)"
    width = max(map(len, years))
    start, *columns = (
        _look_up(column, index) for column in zip(*(y + [0] * (width - len(y)) for y in years), strict=True)
    )
    changes = (f" + ({moment} >= {time}) * {change}" for time, change in zip(columns[::2], columns[1::2], strict=True))
    return f"datetime({{value}}, ({start}{''.join(changes)}) || ' seconds')"


def _look_up(numbers: Sequence[int], index: str) -> str:
    if len(set(numbers)) == 1:
        return f"({numbers[0]})"
    width = max(len(str(number)) for number in numbers)
    table = "".join(f"{number:0{width}}" for number in numbers)
    return f"CAST(substr('{table}', {index} * {width} + 1, {width}) AS INTEGER)"


def _list_years(source: str, target: str) -> list[list[int]]:
    """Returns `[start, time1, change1, time2, change2, …]` for each year."""
    # Django names a fixed offset like "UTC+05:30".
    name, sign, offset = split_tzname_delta(target)
    hours, _, minutes = (offset or "0").partition(":")
    extra_s = (int(hours) * 3600 + int(minutes or 0) * 60) * (-1 if sign == "-" else 1)
    source_zone, target_zone = zoneinfo.ZoneInfo(source), zoneinfo.ZoneInfo(name or source)

    def find_offsets(moment: datetime) -> tuple[int, int]:
        aware = moment.replace(tzinfo=source_zone)
        return _find_offset_s(aware), _find_offset_s(aware.astimezone(target_zone)) + extra_s

    def find_shift_s(moment: datetime) -> int:
        source_s, target_s = find_offsets(moment)
        return target_s - source_s

    years = []
    for year in range(FIRST_YEAR, LAST_YEAR + 1):
        start = datetime(year, 1, 1)
        years.append([find_shift_s(start)])
        for moment in _find_changes(find_offsets, start, datetime(year + 1, 1, 1) - _SECOND):
            years[-1] += [int(moment.strftime("%j%H%M%S")), find_shift_s(moment) - find_shift_s(moment - _SECOND)]
    return years


def _find_offset_s(moment: datetime) -> int:
    return (moment.utcoffset() or timedelta()) // _SECOND


def _find_changes(function: Callable[[datetime], object], start: datetime, end: datetime) -> Iterator[datetime]:
    """Yields each second up to `end` at which the value of `function` changes."""
    value = function(start)
    while start < end:
        stop = min(start + _SAMPLE_INTERVAL, end)
        if function(stop) != value:
            while stop - start > _SECOND:
                middle = start + (stop - start) // _SECOND // 2 * _SECOND
                start, stop = (middle, stop) if function(middle) == value else (start, middle)
            value = function(stop)
            yield stop
        start = stop
