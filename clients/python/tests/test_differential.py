"""Runs the same calls on `sqlite3` and on the driver, and compares everything that an application can observe."""

import array
import contextlib
import enum
import math
import os
import random
import re
import sqlite3

import pytest

import quorlite

SCHEMA = """
    CREATE TABLE t (id INTEGER PRIMARY KEY, u UNIQUE, v CHECK (v IS NOT 13));
    CREATE TABLE child (parent REFERENCES t DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE log (entry TEXT); -- A comment; with a semicolon.
    CREATE TRIGGER log_delete AFTER DELETE ON t BEGIN INSERT INTO log VALUES ('a;b'); SELECT 1; END;
"""


class Color(str, enum.Enum):  # noqa: UP042 - unlike with StrEnum, `str()` differs from the value
    RED = "red"


class Level(enum.IntEnum):
    HIGH = 3


class Point:
    def __conform__(self, protocol):
        return "1;2"


VALUES = [
    *(None, True, 0, -1, 2**63 - 1, -(2**63), Level.HIGH),
    *(0.1, -0.0, 2.0, 5e-324, 1.7976931348623157e308, math.inf, -math.inf, math.nan),
    *("", "x'41'", "a\0b", "'\"\\\n\u2028é😀", '],"values":[', "2024-01-01", Color.RED, Point()),
    *(b"", b"\0", b"\xff\xfe", b"abc", bytearray(b"ab"), memoryview(b"abcd"), array.array("h", [1, 2])),
]


class Pair:
    """A `sqlite3` connection and a Quorlite connection with the same options and schema."""

    def __init__(self, local, remote):
        self.connections = (local, remote)
        self.history = []
        local.execute("PRAGMA foreign_keys=ON")
        self.check("executescript", SCHEMA)

    def check(self, method, *args):
        self.history.append((method, *args))
        expected, actual = (observe(db, method, args) for db in self.connections)
        assert actual == expected, self.history[-20:]


def observe(db, method, args):
    try:
        cursor = getattr(db, method)(*args)
        is_insert = cursor and bool(re.search(r"\b(INSERT|REPLACE)\b", args[0], re.IGNORECASE))
        # `repr` distinguishes 1 from 1.0, and 0.0 from -0.0.
        outcome = cursor and (
            repr(cursor.fetchall()),
            cursor.description,
            cursor.rowcount,
            is_insert and cursor.lastrowid,
        )
    except Exception as error:
        outcome = (
            type(error),
            str(error),
            getattr(error, "sqlite_errorname", None),
            getattr(error, "sqlite_errorcode", None),
        )
    return outcome, db.in_transaction


@pytest.fixture
def make_pair(connect):
    with contextlib.ExitStack() as stack:

        def make(consistency="linearizable", **options):
            local = stack.enter_context(contextlib.closing(sqlite3.connect(":memory:", **options)))
            return Pair(local, connect(consistency=consistency, **options))

        yield make


@pytest.mark.parametrize("consistency", ["linearizable", "none"])
def test_values(make_pair, consistency):
    pair = make_pair(consistency)
    for value in VALUES:
        pair.check("execute", "SELECT ?1, typeof(?1), hex(?1) IS NULL", (value,))
        pair.check("execute", "INSERT INTO t (v) VALUES (?) RETURNING v", (value,))
    pair.check("commit")
    pair.check("execute", 'SELECT v AS "],""values"":[" FROM t')
    pair.check("execute", "SELECT last_insert_rowid(), changes()")
    pair.check("execute", "SELECT * FROM t WHERE 0")
    pair.check("execute", "SELECT * FROM missing")


def test_every_float_and_integer_survives_bit_for_bit(make_pair):
    pair, seed = make_pair(), random.randrange(2**32)
    print(f"seed {seed}")
    generator = random.Random(seed)
    values = [1e15, 1e16, 1e21, 1e22, 1e-7, 2.0**53, 2**53 + 1, 2.0**63, 2.2250738585072014e-308]
    for code in "dq":
        values += array.array(code, generator.randbytes(8 * 300))
    pair.check("executemany", "INSERT INTO t (v) VALUES (?)", [(value,) for value in values])
    pair.check("execute", "UPDATE t SET v = v RETURNING v")
    pair.check("commit")
    pair.check("execute", "SELECT v FROM t")


def test_text_that_looks_like_an_encoded_value(make_pair):
    pair = make_pair()
    for text in ('{"blob":"AA=="}', '{"real":"Infinity"}', '{"text":"/w=="}', '{"baton":1}', "[1]", "\r", "\x85"):
        pair.check("execute", 'SELECT ? AS "blob", x\'00\' AS "text"', (text,))
        pair.check("execute", "INSERT INTO t (v) VALUES (?) RETURNING v AS real, 9e999", (text,))
    pair.check("execute", "INSERT INTO t (v) VALUES (CAST(x'ff' AS TEXT)) RETURNING typeof(v)")
    for db in pair.connections:
        db.text_factory = lambda data: ("text", data)
    pair.check("execute", "UPDATE t SET v = v RETURNING v, x'ff'")
    pair.check("execute", "SELECT v, x'ff' FROM t")


def test_converter_that_is_registered_after_the_first_query(make_pair, monkeypatch):
    pair = make_pair(detect_types=sqlite3.PARSE_COLNAMES)
    for converter in (None, len, bytes.upper):
        if converter:
            monkeypatch.setitem(sqlite3.converters, "LATE", converter)
        pair.check("execute", """SELECT 'abc' AS "v [late]", 1""")


def test_statements_and_errors(make_pair):
    pair = make_pair()
    for sql, *parameters in [
        ("",),
        (" -- Nothing.\n;;",),
        ("SELECT 1; -- Done.",),
        ("SELECT 1; SELECT 2",),
        ("SELECT 'a\0'",),
        ("SELEC 1",),
        ("SELECT 'unterminated",),
        ("SELECT abs(-9223372036854775807 - 1)",),
        ("SELECT CAST(x'ff' AS TEXT) AS bad",),
        ("SELECT ?, '?', \"id\" /* ? */, [u] FROM t", (1,)),
        ("SELECT ?, ?", (1,)),
        ("SELECT ?", (1, 2)),
        ("SELECT ?3, ?, ?1", (1, 2, 3, 4)),
        ("SELECT :a, @b, $c, :a", {"a": 1, "b": 2, "c": 3, "unused": object()}),
        ("SELECT :a", {}),
        ("SELECT ?", {"a": 1}),
        ("SELECT ?", 1),
        ("SELECT ?", (object(),)),
        ("SELECT ?", (2**63,)),
        ('SELECT 1 AS a, 2 AS a, 3 AS "b [c]"',),
        ("INSERT INTO t VALUES ('text', 1, 1)",),
        ("COMMIT nonsense",),
        ("END TRANSACTION",),
        ("SAVEPOINT 'a''b'",),
        ("ROLLBACK TO 'a''b'",),
        ("COMMIT TRANSACTION 'a''b'",),
        ("COMMIT",),
        ("ROLLBACK",),
        ("RELEASE missing",),
        ("PRAGMA user_version = 7",),
        ("PRAGMA user_version",),
        ("PRAGMA table_info(t)",),
        ("VACUUM",),
    ]:
        pair.check("execute", sql, *parameters)
    pair.check("executemany", "SELECT ?", [(1,)])
    pair.check("executemany", "INSERT INTO t (u) VALUES (?)", [(1,), (2,), (3, 4), (5,)])
    pair.check("executemany", "INSERT INTO t (u) VALUES (:u)", [{"u": n} for n in [*range(10, 620), 10, 9]])
    pair.check("executescript", "BEGIN; DELETE FROM t WHERE u > 20; INSERT INTO t (v) VALUES (13); COMMIT")
    pair.check("execute", "SELECT *, (SELECT count(*) FROM log) FROM t")


def test_byte_order_marks(make_pair):
    pair = make_pair()
    for sql in [
        "\ufeff",
        "\ufeffSELECT 1 AS a\ufeff, '\ufeff'",
        "\ufeffBEGIN",
        "COMMIT\ufeff",
        "\ufeffROLLBACK",
        "\ufeffCREATE \ufeffTRIGGER noop AFTER INSERT ON t BEGIN SELECT 1; \ufeffEND;",
    ]:
        pair.check("execute", sql)
    for db in pair.connections:
        db.execute("\ufeffINSERT INTO t (u) VALUES (1)")
        assert not db.in_transaction
    pair.check("executescript", "\ufeffBEGIN; DELETE FROM t;\ufeffCOMMIT;\ufeff")
    pair.check("execute", "SELECT * FROM log")


def test_first_statement_after_begin_rolls_back(make_pair):
    pair = make_pair(isolation_level=None)
    for sql in ["INSERT INTO t (u) VALUES (1)", "BEGIN", "INSERT OR ROLLBACK INTO t (u) VALUES (1)", "SELECT u FROM t"]:
        pair.check("execute", sql)


def test_parameters_of_executemany_begin_the_next_transaction(make_pair):
    def generate_rows(db):
        for number in range(1200):
            if number == 1010:
                db.execute("COMMIT")
                db.execute("BEGIN")
            yield (number,)

    pair = make_pair(isolation_level=None)
    for db in pair.connections:
        db.execute("BEGIN")
        db.executemany("INSERT INTO t (u) VALUES (?)", generate_rows(db))
    pair.check("commit")
    pair.check("execute", "SELECT count(*) FROM t")


@pytest.mark.parametrize("sql", ["PRAGMA defer_foreign_keys=1", "SELEC 1"])
def test_first_statement_after_begin_takes_no_lock_unless_it_writes(make_pair, connect, sql):
    pair = make_pair(isolation_level=None)
    pair.check("execute", "BEGIN")
    pair.check("execute", sql)
    connect(autocommit=True, timeout=0.1).execute("INSERT INTO log VALUES ('not blocked')")


def choose_call(rng):
    key, value = rng.randrange(6), rng.choice([*VALUES, 13, 13, 13])
    return rng.choice(
        [
            ("execute", "INSERT INTO t (u, v) VALUES (?, ?)", (key, value)),
            ("execute", "insert or rollback into t (u) values (:u)", {"u": key}),
            ("execute", "/* Upsert. */ REPLACE INTO t (u, v) VALUES (?, ?) RETURNING *", (key, value)),
            ("execute", "UPDATE t SET v = ? WHERE u >= ?", (value, key)),
            ("execute", "DELETE FROM t WHERE u = ?", (key,)),
            ("execute", "INSERT INTO child VALUES (?)", (key,)),
            ("execute", "DELETE FROM child"),
            ("execute", "SELECT * FROM t ORDER BY id"),
            ("execute", "SELECT count(*), last_insert_rowid() FROM log"),
            ("execute", "CREATE TABLE IF NOT EXISTS extra (x)"),
            ("execute", "DROP TABLE extra"),
            ("execute", rng.choice(["BEGIN", "BEGIN IMMEDIATE", "COMMIT", "ROLLBACK"])),
            ("execute", rng.choice(["SAVEPOINT s", "RELEASE s", "ROLLBACK TO s"])),
            ("executemany", "INSERT OR IGNORE INTO t (u) VALUES (?)", [(key,), (key + 1,)]),
            ("executescript", f"DELETE FROM child; UPDATE t SET v = {key}; SELECT 1"),
            ("commit",),
            ("rollback",),
        ]
    )


@pytest.mark.parametrize("isolation_level", ["", None, "IMMEDIATE"])
def test_random_sessions(make_pair, isolation_level):
    seed = int(os.environ.get("SEED", "1"))
    print(f"SEED={seed}")
    rng = random.Random(f"{seed} {isolation_level}")
    pair = make_pair(isolation_level=isolation_level)
    for _ in range(300):
        pair.check(*choose_call(rng))
    pair.check("execute", "SELECT * FROM t ORDER BY id")


def test_adapters_converters_and_text_factory(make_pair, monkeypatch):
    monkeypatch.setitem(sqlite3.converters, "POINT", None)
    monkeypatch.setitem(sqlite3.adapters, (complex, sqlite3.PrepareProtocol), None)
    quorlite.register_converter("point", lambda data: ("point", data))
    quorlite.register_adapter(complex, lambda number: f"{number.real};{number.imag}")
    pair = make_pair(detect_types=quorlite.PARSE_DECLTYPES | quorlite.PARSE_COLNAMES)
    pair.check("execute", "CREATE TABLE shape (p Point(2), q)")
    pair.check("executemany", "INSERT INTO shape VALUES (?1, ?1)", [(1 + 2j,), (None,), (7,), (b"\xff",), ("",)])
    pair.check("execute", 'SELECT p, q, q AS "r [point]", q AS "s [unknown]" FROM shape')
    for db in pair.connections:
        db.text_factory = bytes
    pair.check("execute", "SELECT 'é', CAST(x'ff' AS TEXT), x'ff', 1")


@pytest.mark.parametrize("factory", [quorlite.Row, sqlite3.Row])
def test_rows_and_fetching(make_pair, factory):
    def describe(db, factory):
        db.row_factory = factory
        cursor = db.execute("SELECT column1 AS Id, 'x' AS name FROM (VALUES (1), (1), (2), (3), (4), (5))")
        row, same = cursor.fetchone(), next(cursor)
        with pytest.raises(IndexError):
            row["missing"]
        cursor.arraysize = 2
        pages = [[tuple(each) for each in page] for page in (cursor.fetchmany(), cursor.fetchmany(1), list(cursor))]
        return row.keys(), row["ID"], row[-1], row[:1], dict(row), len(row), {row} == {same}, pages, cursor.fetchone()

    local, remote = make_pair().connections
    assert describe(remote, factory) == describe(local, sqlite3.Row)
