"""Composes SQL that uses an argument several times, and therefore must repeat the argument's parameters."""

import string
from collections.abc import Iterable
from typing import Any

# SQL with `%s` placeholders, and its parameters.
Fragment = tuple[str, tuple[Any, ...]]


def compose(template: str, **arguments: tuple[str, Iterable[Any]]) -> Fragment:
    """Replaces each `{name}` in `template` with an argument. A `%` in the template is an ordinary character."""
    sql: list[str] = []
    parameters: list[Any] = []
    for text, name, _, _ in string.Formatter().parse(template):
        sql.append(text.replace("%", "%%"))
        if name:
            sql.append(f"({arguments[name][0]})")
            parameters += arguments[name][1]
    return f"({''.join(sql)})", tuple(parameters)
