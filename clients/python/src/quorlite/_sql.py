"""Scans SQL text for what the driver must know before it sends a statement: its kind and its parameters.

The kind selects the endpoint and decides whether a transaction begins implicitly. The transaction state itself always
comes from the server.
"""

import enum
import functools
import re
import sqlite3
from collections.abc import Iterator
from dataclasses import dataclass

_NAME = r"[0-9A-Za-z_$\x80-\U0010ffff]"
# SQLite treats a byte order mark as whitespace wherever a token can start, but not inside a name.
_TOKEN = re.compile(
    rf"""
    (?P<ignored> --[^\n]* | /\*.*?(?:\*/|\Z) | \ufeff )
    | '[^']*'? | "[^"]*"? | `[^`]*`? | \[[^\]]*\]?
    | (?P<parameter> \?[0-9]* | [:@$](?:{_NAME}|::)+ )
    | {_NAME}+
    | [^ \t\n\f\r]
    """,
    re.VERBOSE | re.DOTALL,
)

_PARAMETERS_MAX = 32766

# Longer statements usually contain literal data, and would only fill the cache.
_CACHED_SQL_LENGTH_MAX = 10_000


class Kind(enum.Enum):
    """What a statement does."""

    EMPTY = enum.auto()
    QUERY = enum.auto()
    # INSERT, REPLACE, UPDATE or DELETE.
    DML = enum.auto()
    # Any other statement that needs the write lock, such as CREATE TABLE.
    OTHER_WRITE = enum.auto()
    # VACUUM, or a PRAGMA that does not need a transaction and may not work inside one.
    STANDALONE = enum.auto()
    BEGIN = enum.auto()
    COMMIT = enum.auto()
    ROLLBACK = enum.auto()
    SAVEPOINT = enum.auto()
    RELEASE = enum.auto()
    ROLLBACK_TO = enum.auto()


_KINDS = {
    **dict.fromkeys(("SELECT", "VALUES", "EXPLAIN"), Kind.QUERY),
    **dict.fromkeys(("INSERT", "REPLACE", "UPDATE", "DELETE"), Kind.DML),
    **dict.fromkeys(("PRAGMA", "VACUUM"), Kind.STANDALONE),
    **dict.fromkeys(("COMMIT", "END"), Kind.COMMIT),
    "BEGIN": Kind.BEGIN,
    "ROLLBACK": Kind.ROLLBACK,
    "SAVEPOINT": Kind.SAVEPOINT,
    "RELEASE": Kind.RELEASE,
}

_PLAIN_BEGINS = ("BEGIN", "BEGIN TRANSACTION", "BEGIN DEFERRED", "BEGIN DEFERRED TRANSACTION")


@dataclass(frozen=True)
class Statement:
    """One scanned statement."""

    # The text to send, without `FOR UPDATE`.
    sql: str
    kind: Kind
    # The name of each parameter, including its prefix, or `None` for `?`.
    parameters: tuple[str | None, ...]
    # Whether WITH or a byte order mark precedes the verb. `sqlite3` does not recognize such a statement as DML.
    has_prefix: bool
    is_for_update: bool
    # Whether this is BEGIN READONLY or a PRAGMA that needs no transaction. Like a query, it can run on any node.
    can_run_locally: bool = False
    # Whether this is BEGIN without a mode, or BEGIN DEFERRED.
    is_plain_begin: bool = False


def scan_statement(sql: str) -> Statement:
    """Scans one statement. Raises `ProgrammingError` if `sql` contains several."""
    _check_text(sql)
    return _scan_cached(sql) if len(sql) <= _CACHED_SQL_LENGTH_MAX else _scan(sql)


def scan_script(sql: str) -> list[Statement]:
    """Scans any number of statements."""
    _check_text(sql)
    return [_scan_tokens(sql, tokens) for tokens in _split(sql)]


def _check_text(sql: str) -> None:
    if not isinstance(sql, str):
        raise TypeError(f"SQL must be str, not {type(sql).__name__}")
    if "\0" in sql:
        raise sqlite3.ProgrammingError("the query contains a null character")


def _scan(sql: str) -> Statement:
    statements = list(_split(sql))
    if len(statements) > 1:
        raise sqlite3.ProgrammingError("You can only execute one statement at a time.")
    if not statements:
        return Statement("", Kind.EMPTY, (), has_prefix=False, is_for_update=False)
    return _scan_tokens(sql, statements[0])


_scan_cached = functools.lru_cache(maxsize=512)(_scan)


def _split(sql: str) -> Iterator[list[re.Match[str]]]:
    """Yields the tokens of each statement, without comments and the final semicolon."""
    tokens: list[re.Match[str]] = []
    for token in _TOKEN.finditer(sql):
        if token.lastgroup == "ignored" or (token[0] == ";" and not tokens):
            continue
        # A semicolon in the body of a trigger does not end the statement. Pass only the tokens, because this function
        # would read a byte order mark as part of the next keyword.
        if token[0] == ";" and sqlite3.complete_statement(" ".join(each[0] for each in (*tokens, token))):
            yield tokens
            tokens = []
        else:
            tokens.append(token)
    if tokens:
        yield tokens


def _scan_tokens(sql: str, tokens: list[re.Match[str]]) -> Statement:
    words = [token[0].upper() for token in tokens]
    kind = _classify(words)
    pieces, start = [], tokens[0].start()
    if kind in (Kind.QUERY, Kind.DML) and "FOR" in words:
        for index in range(len(words) - 1):
            if words[index : index + 2] == ["FOR", "UPDATE"]:
                pieces.append(sql[start : tokens[index].start()])
                start = tokens[index + 1].end()
    return Statement(
        sql="".join([*pieces, sql[start : tokens[-1].end()]]),
        kind=kind,
        parameters=_list_parameters(token[0] for token in tokens if token.lastgroup == "parameter"),
        has_prefix=words[0] == "WITH" or sql.startswith("\ufeff"),
        is_for_update=bool(pieces),
        can_run_locally=_can_run_locally(kind, words),
        is_plain_begin=kind is Kind.BEGIN and " ".join(words) in _PLAIN_BEGINS,
    )


def _classify(words: list[str]) -> Kind:
    verb = _find_verb_after_ctes(words) if words[0] == "WITH" else words[0]
    if verb == "ROLLBACK" and "TO" in words:
        return Kind.ROLLBACK_TO
    if verb == "PRAGMA":
        name, *argument = (words[3:] if words[2:3] == ["."] else words[1:]) or [""]
        if name == "WRITE_LOCK" or (argument and name in ("USER_VERSION", "APPLICATION_ID", "DEFER_FOREIGN_KEYS")):
            return Kind.OTHER_WRITE
    kind = _KINDS.get(verb, Kind.OTHER_WRITE)
    if kind in (Kind.COMMIT, Kind.ROLLBACK) and words[1:2] not in ([], ["TRANSACTION"]):
        # Send the text unchanged, so that the server reports the syntax error.
        return Kind.STANDALONE
    return kind


def _can_run_locally(kind: Kind, words: list[str]) -> bool:
    if kind is Kind.BEGIN:
        return "READONLY" in words
    return kind is Kind.STANDALONE and words[0] == "PRAGMA"


def _find_verb_after_ctes(words: list[str]) -> str:
    depth, previous = 0, ""
    for word in words:
        if depth == 0 and previous == ")" and word not in (",", "AS"):
            return word
        depth += (word == "(") - (word == ")")
        previous = word
    return ""


def _list_parameters(tokens: Iterator[str]) -> tuple[str | None, ...]:
    """Numbers the parameters as SQLite does. See https://sqlite.org/lang_expr.html#varparam."""
    names: list[str | None] = []
    seen = set()
    for token in tokens:
        if token == "?":
            names.append(None)
        elif token[0] == "?":
            number = int(token[1:])
            if not 1 <= number <= _PARAMETERS_MAX:
                raise sqlite3.OperationalError(f"variable number must be between ?1 and ?{_PARAMETERS_MAX}")
            names.extend([None] * (number - len(names)))
            names[number - 1] = names[number - 1] or token
        elif token not in seen:
            seen.add(token)
            names.append(token)
    return tuple(names)
