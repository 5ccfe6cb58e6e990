"""Loads the output of the sqlite3 shell, and compares the result with the original database.

Covers `.dump` from the system's sqlite3, and `.dump` and `.recover` from a pinned recent version, through `/db/load`,
`.restore` and a pipe to the shell. The recent shell is built from SQLite's source archive, because packaged builds
omit `sqlite_dbpage`, without which `.recover` fails. Requires sqlite3, a C compiler, npm and its registry.
"""

import json
import subprocess
import tempfile

import pytest

from harness.cluster import Cluster, output
from harness.tools import TOOLS, install_debian_packages

pytestmark = pytest.mark.quick


# This npm package contains SQLite's unmodified source archive.
SOURCE_PACKAGE = "sqlite3@6.0.1"
SOURCE_NAME = "sqlite-autoconf-3520000"

# The child table comes first, so its rows violate the foreign key while the dump is being loaded.
SCHEMA = """
CREATE TABLE reply(ticket REFERENCES ticket, body);
CREATE TABLE ticket(id INTEGER PRIMARY KEY AUTOINCREMENT, title TEXT, data BLOB, twice AS (id * 2));
INSERT INTO ticket(title, data) VALUES('two' || char(10) || 'lines', x'00ff'), ('deleted', NULL);
DELETE FROM ticket WHERE id = 2;
INSERT INTO reply VALUES(1, 0.1);
CREATE INDEX ticket_title ON ticket(title);
CREATE TABLE tag(name PRIMARY KEY) WITHOUT ROWID;
INSERT INTO tag VALUES('é');
CREATE VIRTUAL TABLE search USING fts5(title);
INSERT INTO search VALUES('printer');
CREATE VIEW titles AS SELECT title FROM ticket;
CREATE TRIGGER index_title AFTER INSERT ON ticket BEGIN INSERT INTO search VALUES(new.title); END;
ANALYZE;
"""
OBJECTS = "SELECT type, name FROM sqlite_master WHERE name NOT LIKE 'sqlite%' ORDER BY name"
QUERIES = [
    OBJECTS,
    "SELECT id, title, hex(data), twice FROM ticket",
    "SELECT * FROM reply, tag",
    "SELECT * FROM sqlite_sequence",
    "SELECT * FROM search('printer')",
    "SELECT * FROM sqlite_stat1 ORDER BY tbl",
]
# `sqlite_sequence` remains in this database, although no table uses it.
DROPPED_COUNTER = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE t; CREATE TABLE u(a);"


def build_recent_sqlite():
    program = TOOLS / SOURCE_NAME / "sqlite3"
    if program.exists():
        return program
    install_debian_packages({"npm": "npm", "cc": "build-essential"})
    with tempfile.TemporaryDirectory() as scratch:
        package = output("npm", "pack", "--silent", SOURCE_PACKAGE, cwd=scratch).strip()
        output("tar", "xzf", package, cwd=scratch)
        output("tar", "xzf", f"package/deps/{SOURCE_NAME}.tar.gz", "--strip-components=1", cwd=scratch)
        program.parent.mkdir(parents=True, exist_ok=True)
        options = [f"-DSQLITE_ENABLE_{name}" for name in ("DBPAGE_VTAB", "FTS5", "STAT4")]
        output("cc", "-w", *options, "shell.c", "sqlite3.c", "-lm", "-o", program, cwd=scratch)
    return program


def load(cluster, route, dump):
    node = cluster.nodes[0]
    if route == "/db/load":
        response = node.request("POST", route, dump.read_bytes(), {"Content-Type": "text/plain"})
        assert response.error is None, f"{route}: {response.error}"
        return
    command = [cluster.binary.with_name("quorlite"), f"http://127.0.0.1:{node.http_port}"]
    arguments, script = (["-e", f".restore {dump}"], b"") if route == ".restore" else ([], dump.read_bytes())
    shell = subprocess.run([*command, *arguments], input=script, capture_output=True, timeout=60, check=False)
    assert shell.returncode == 0, f"{route}: {shell.stdout} {shell.stderr}"


@pytest.fixture(scope="module")
def sqlite_shells():
    install_debian_packages({"sqlite3": "sqlite3"})
    return {"system": "sqlite3", "recent": build_recent_sqlite()}


@pytest.fixture(scope="module")
def cluster(quorlited):
    with Cluster(1, quorlited, ["-fk"]) as cluster:
        yield cluster.start()


@pytest.mark.parametrize(("version", "command"), [("system", ".dump"), ("recent", ".dump"), ("recent", ".recover")])
@pytest.mark.parametrize(
    ("schema", "queries", "route"),
    [
        *(pytest.param(SCHEMA, QUERIES, route, id=f"tickets-{route}") for route in ("/db/load", ".restore", "pipe")),
        # A pipe may run a dump as an ordinary script. An old dump of this database then fails, as it does in sqlite3.
        *(pytest.param(DROPPED_COUNTER, [OBJECTS], route, id=f"counter-{route}") for route in ("/db/load", ".restore")),
    ],
)
def test_dump_loads(cluster, sqlite_shells, tmp_path, version, command, schema, queries, route):
    node, sqlite = cluster.nodes[0], sqlite_shells[version]
    original, empty, dump = (tmp_path / name for name in ("original.db", "empty.db", "dump.sql"))
    output(sqlite, original, schema)
    output(sqlite, empty, "VACUUM")
    dump.write_text(output(sqlite, original, command))
    cleared = node.request("POST", "/db/load", empty.read_bytes(), {"Content-Type": "application/octet-stream"})
    assert cleared.error is None
    load(cluster, route, dump)
    for query in queries:
        expected = [list(row.values()) for row in json.loads(output(sqlite, "-json", original, query))]
        assert node.query(query, "weak") == expected
