"""Registers functions and collations, which the server cannot call. pytest turns any other warning into an error."""

import pytest
from support import list_numbers

import quorlite


@pytest.mark.parametrize(
    ("method", "arguments", "sql"),
    [
        ("create_function", ("Twice", 1), "SELECT TWICE(1)"),
        ("create_function", ("twice", -1), "INSERT INTO t VALUES (twice(1))"),
        ("create_function", ("twice", 1), "CREATE TABLE u (n CHECK (twice(n)))"),
        ("create_function", ("lower", 2), "SELECT lower('I', 'tr')"),
        ("create_function", ("nocase", 1), "SELECT nocase('a')"),
        ("create_aggregate", ("product", 1), "SELECT product(n) FROM t"),
        ("create_window_function", ("product", 1), "SELECT product(n) OVER () FROM t"),
        ("create_collation", ("reversed",), "SELECT n FROM t ORDER BY n COLLATE reversed"),
        ("create_collation", ("reversed",), "CREATE INDEX i ON t (n COLLATE reversed)"),
    ],
)
def test_only_a_statement_that_uses_a_registration_fails(connect_any, observer, method, arguments, sql):
    db = connect_any()
    db.execute("INSERT INTO t VALUES (1)")
    getattr(db, method)(*arguments, object)
    with pytest.raises(quorlite.OperationalError, match="as an extension"):
        db.execute(sql)
    db.commit()
    assert list_numbers(observer) == [1]


def test_other_names_have_no_hint(connect):
    db = connect()
    db.create_function("twice", 1, object)
    db.create_function("removed", 1, object)
    db.create_function("removed", 1, None)
    for name in ("twice_more", "removed"):
        with pytest.raises(quorlite.OperationalError, match=f"^no such function: {name}$"):
            db.execute(f"SELECT {name}(1)")


@pytest.mark.parametrize(
    ("method", "arguments"),
    [
        ("create_function", ("LOWER", 1)),
        ("create_function", ("lower", -1)),
        ("create_function", ("coalesce", 3)),
        ("create_function", ("regexp", 2)),
        ("create_aggregate", ("median", 1)),
        ("create_window_function", ("sum", 1)),
        ("create_collation", ("NoCase",)),
    ],
)
def test_replacing_a_built_in_causes_a_warning(connect_any, method, arguments):
    db = connect_any()
    with pytest.warns(RuntimeWarning, match=f"built-in .* {arguments[0].lower()} "):
        getattr(db, method)(*arguments, object)
    assert db.execute("SELECT lower('A')").fetchone() == ("a",)


def test_registration_succeeds_without_a_node(make_cluster, connect, caplog):
    (node,) = make_cluster(1).start().nodes
    db = connect(f"http://127.0.0.1:{node.http_port}")
    node.kill()
    db.create_function("lower", 1, object)
    assert "could not check" in caplog.text
