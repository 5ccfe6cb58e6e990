"""Writes whose results differ between cluster versions 8 and 9: at least one for each rule that has changed."""

import time
from collections.abc import Iterator

from harness.cluster import ROOT, Node

# The flags and the environment that the writes need.
FLAGS = ["-fk", "-extensions=vec", "-idempotency-age-max=1s"]
ENVIRONMENT = {"TZ": "Asia/Tokyo"}

STATEMENTS = [
    "CREATE TABLE seen(rule TEXT PRIMARY KEY, value)",
    "CREATE TABLE visit(page)",
    """CREATE TRIGGER visited AFTER INSERT ON visit BEGIN
         DELETE FROM seen WHERE rule = 'none';
         REPLACE INTO seen VALUES('changes', changes());
       END""",
    "INSERT INTO visit VALUES(1); INSERT INTO visit VALUES(2)",
    "INSERT INTO seen VALUES('local time', time('12:00', 'localtime'))",
    "CREATE TABLE full(value)",
    "INSERT INTO full(rowid) VALUES(9223372036854775807), (NULL)",
    "INSERT INTO seen SELECT 'largest rowid', count(*) FROM full",
    "INSERT INTO visit(rowid) VALUES(77)",
]
LOADS = [
    b"INSERT INTO seen VALUES('load counters', last_insert_rowid());",
    b"""BEGIN; CREATE VIRTUAL TABLE memo USING fts5(body); DELETE FROM "memo_config";
        INSERT INTO "memo_config" VALUES('version', 4); COMMIT;""",
]
RESULTS = {
    8: {"changes": 1, "local time": "12:00:00", "largest rowid": 0, "load counters": 77, "refill": 0, "key": None},
    9: {
        "changes": 0,
        "local time": "21:00:00",
        "largest rowid": 2,
        "load counters": 0,
        "refill": 1,
        "key": "key_expired",
    },
}


def list_bug_statements() -> Iterator[str]:
    """Yields the writes that store the results of SQLite's bugs."""
    for line in (ROOT / "tests/fixtures/sqlite-bugs.sql").read_text().splitlines():
        if line.endswith(";") and not line.startswith(("--", "SELECT", "PRAGMA")):
            yield line


def send_writes(node: Node) -> dict[str, object]:
    """Sends the writes to a database without tables. Returns the results, for a comparison with `RESULTS`."""
    keyed_write = ("POST", "/db/execute", ["PRAGMA user_version = 1"], {"Idempotency-Key": str(time.time())})
    node.request(*keyed_write)
    for sql in [*list_bug_statements(), *STATEMENTS]:
        assert node.request("POST", "/db/execute", [sql]).status == 200
    for script in LOADS:
        node.request("POST", "/db/load", script)
    node.execute("INSERT INTO seen SELECT 'refill', count(*) FROM sqlite_schema WHERE name = 'memo'")
    time.sleep(1.1)
    code = node.request(*keyed_write).json().get("code")
    return {**dict(node.query("SELECT rule, value FROM seen")), "key": code}


def drop_tables(node: Node) -> None:
    """Drops all tables and views, so that the writes can be sent again."""
    objects = node.query(
        "SELECT iif(type = 'view', 'VIEW', 'TABLE'), name FROM pragma_table_list "
        "WHERE schema = 'main' AND type != 'shadow' AND name NOT LIKE 'sqlite%' ORDER BY type != 'virtual'"
    )
    drops = [f'DROP {kind} IF EXISTS "{name}"' for kind, name in objects]
    node.execute("PRAGMA foreign_keys = OFF", *drops, query="?atomic=false")
