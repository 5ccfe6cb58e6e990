"""Runs the commands of docs/guides/postgresql.md exactly as printed, and checks the schema and every copied value.

The source is a private PostgreSQL server with unusual default settings, and the target is a node with TLS and
authentication. Requires Debian's PostgreSQL.
"""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from harness.benchmark_systems import PostgresInstallation
from harness.cluster import ROOT, TOKEN
from harness.pages import BLOCK, matches
from harness.tools import install_debian_packages

pytestmark = pytest.mark.api


PAGE = ROOT / "docs/guides/postgresql.md"
SCHEMAS = ROOT / "tests/sql/postgresql"
AWKWARD_TEXT = 'it\'s "é😀" \\N \\ 100%s\t\r\n.quit\n\nCOMMIT;\r-- /* '
# Each case has a PostgreSQL type, a Quorlite type, and pairs of PostgreSQL's input and the expected copy.
CASES = [
    ("text", "TEXT", [(text, text) for text in ("", "NULL", "007", "1e3", " ", AWKWARD_TEXT)]),
    ("boolean", "INTEGER", [("true", 1), ("false", 0)]),
    ("flag", "INTEGER", [("true", 1)]),
    ("bigint", "INTEGER", [(str(number), number) for number in (-(2**63), 2**63 - 1, 2**53 + 1)]),
    ("float8", "REAL", [(repr(number), number) for number in (0.1 + 0.2, 1.7976931348623157e308, 5e-324, 3.0)]),
    ("numeric", "NUMERIC", [("-9999999999999.99", -9999999999999.99), ("0.123456789012345", 0.123456789012345)]),
    ("numeric(38, 18)", "NUMERIC", [("999999999999999", 999999999999999), ("12.30", 12.3), ("0", 0)]),
    ("numeric", "TEXT", [(text, text) for text in ("12.30", "12345678901234567890.123456789", "NaN")]),
    (
        "timestamptz",
        "TIMESTAMP",
        [
            ("2026-03-01 14:00:00.25+05:30", "2026-03-01 08:30:00.250000"),
            ("2026-07-01 20:00:00-04", "2026-07-02 00:00:00"),
            ("2026-07-01 00:00:10.100001Z", "2026-07-01 00:00:10.100001"),
            ("infinity", "infinity"),
        ],
    ),
    ("timestamp", "TIMESTAMP", [("2026-03-01 14:00:00.5", "2026-03-01 14:00:00.500000")]),
    ("date", "TEXT", [("2026-03-01", "2026-03-01")]),
    ("bytea", "BLOB", [("\\x00ff27", b"\0\xff'"), ("", b"")]),
    ("jsonb", "TEXT", [(text, text) for text in ('{"a": "it\'s \\"\\n", "b": [1.10, null]}', "null", "1.0")]),
    ("uuid", "TEXT", [("00000000-0000-4000-8000-0000000000E1", "00000000-0000-4000-8000-0000000000e1")]),
    ("text[]", "TEXT", [('{007,NULL,"it\'s"}', '["007",null,"it\'s"]'), ("{}", "[]")]),
    ("inet", "TEXT", [("10.0.0.1", "10.0.0.1")]),
    ("mood", "TEXT", [("ok", "ok")]),
]
# The tables reference each other, so no order of the tables satisfies the foreign keys. The last order is deleted.
SOURCE = """
CREATE DOMAIN flag AS boolean;
CREATE TYPE mood AS ENUM('ok');
CREATE TABLE "Order"(id serial PRIMARY KEY, dropped int, index int, twice int GENERATED ALWAYS AS (id * 2) STORED);
ALTER TABLE "Order" DROP dropped;
CREATE TABLE item(id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "order" int REFERENCES "Order");
INSERT INTO "Order"(index) VALUES(1), (NULL), (NULL);
INSERT INTO item("order") VALUES(2);
ALTER TABLE "Order" ADD FOREIGN KEY(index) REFERENCES item;
DELETE FROM "Order" WHERE id = 3;
CREATE TABLE unused(id serial PRIMARY KEY);
CREATE TABLE event(n int) PARTITION BY RANGE(n);
CREATE TABLE early PARTITION OF event FOR VALUES FROM (0) TO (100);
CREATE TABLE late PARTITION OF event DEFAULT;
INSERT INTO event SELECT generate_series(1, 2500);
CREATE VIEW events AS SELECT * FROM event;
CREATE SEQUENCE "Unowned";
CREATE TABLE payment(id int PRIMARY KEY DEFAULT nextval('"Unowned"'), amount numeric(5, 2));
INSERT INTO payment(amount) VALUES(2.99), (10), (11.99), (0);
DELETE FROM payment WHERE id = 4;
"""
TARGET = [
    'CREATE TABLE "Order"(id INTEGER PRIMARY KEY AUTOINCREMENT, twice AS (id * 2), "index" INTEGER REFERENCES item)',
    'CREATE TABLE item(id INTEGER PRIMARY KEY AUTOINCREMENT, "order" INTEGER REFERENCES "Order")',
    "CREATE TABLE unused(id INTEGER PRIMARY KEY AUTOINCREMENT)",
    "CREATE TABLE event(n INTEGER)",
    "CREATE TABLE payment(id INTEGER PRIMARY KEY AUTOINCREMENT, amount NUMERIC)",
]
SERVER_OPTIONS = (
    "-c listen_addresses= -c fsync=off -c timezone=Asia/Kolkata -c datestyle=German -c extra_float_digits=0"
    " -c bytea_output=escape -c client_encoding=LATIN1"
)


def execute_in_postgres(sql):
    done = subprocess.run(
        ["psql", "-Xq", "-v", "ON_ERROR_STOP=1"], input=f"\\encoding UTF8\n{sql}".encode(), capture_output=True
    )
    assert done.returncode == 0, f"psql failed: {done.stderr.decode()}"


def create_source_values():
    for number, (source_type, _, pairs) in enumerate(CASES):
        rows = "".join(f", ({row}, $text${text}$text$)" for row, (text, _) in enumerate(pairs))
        execute_in_postgres(
            f"CREATE TABLE t{number}(id int, v {source_type}); INSERT INTO t{number} VALUES(-1, NULL){rows};"
        )


def create_tables(node):
    execute_in_postgres(SOURCE)
    create_source_values()
    node.execute(*TARGET)
    for number, (_, target_type, _) in enumerate(CASES):
        options = "" if target_type in ("NUMERIC", "TIMESTAMP") else "STRICT"
        node.execute(f"CREATE TABLE t{number}(id INTEGER, v {target_type}) {options}")


def run_commands(commands, directory, **env):
    return subprocess.run(
        ["bash", "-c", commands],
        cwd=directory,
        env={**os.environ, **env},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=120,
    )


def run_blocks(blocks, directory, **env):
    for commands, expected in blocks:
        done = run_commands(commands, directory, **env)
        assert done.returncode == 0 and (not expected or matches(expected, done.stdout)), (
            f"{commands}exited with {done.returncode}:\n{done.stdout}{done.stderr}"
        )


def check_query(node, sql, expected):
    rows = node.query(sql, "weak")
    assert rows == expected, f"{sql} returned {rows} instead of {expected}"


def check_failed_copy(node, commands, directory, message, **env):
    done = run_commands(commands, directory, **env)
    assert done.returncode != 0 and message in done.stderr, f"expected {message!r}: {done.stdout}{done.stderr}"
    check_query(node, 'SELECT count(*) FROM (SELECT 1 FROM event UNION ALL SELECT 1 FROM "Order")', [[0]])


def check_failed_copies(node, commands, directory):
    """Checks that nothing is loaded if the export would omit rows, or if the load rejects a value."""
    execute_in_postgres("CREATE USER reader IN ROLE pg_read_all_data; ALTER TABLE t0 ENABLE ROW LEVEL SECURITY;")
    check_failed_copy(node, commands, directory, "row-level security", PGUSER="reader")
    execute_in_postgres("CREATE TABLE weight(v float8); INSERT INTO weight VALUES('NaN');")
    node.execute("CREATE TABLE weight(v REAL) STRICT")
    check_failed_copy(node, commands, directory, "cannot store TEXT value in REAL column")
    execute_in_postgres("DROP TABLE weight;")


def check_values(node):
    for number, (_, _, pairs) in enumerate(CASES):
        values = [None, *(value for _, value in pairs)]
        check_query(
            node,
            f"SELECT iif(typeof(v) = 'blob', hex(v), v) FROM t{number} ORDER BY id",
            [[value.hex().upper() if isinstance(value, bytes) else value] for value in values],
        )


def check_copy(node):
    check_values(node)
    check_query(node, "SELECT count(*), count(DISTINCT n) FROM event", [[2500, 2500]])
    node.execute('INSERT INTO "Order" DEFAULT VALUES', "INSERT INTO item DEFAULT VALUES")
    check_query(node, 'SELECT * FROM "Order"', [[1, 2, 1], [2, 4, None], [4, 8, None]])
    check_query(node, "SELECT * FROM item", [[1, 2], [2, None]])


def check_payments(node):
    """Checks that amounts compare as numbers, and that IDs continue a sequence that no column owns."""
    check_query(node, "SELECT max(amount), sum(amount > 10) FROM payment", [[11.99, 1]])
    check_query(node, "SELECT amount / 4, amount / 4.0 FROM payment WHERE id = 2", [[2, 2.5]])
    node.execute("INSERT INTO payment DEFAULT VALUES")
    check_query(node, "SELECT max(id) FROM payment", [[5]])


def check_decimal_query(commands, directory):
    """Checks that the query lists exactly the columns that NUMERIC may not preserve."""
    execute_in_postgres("""
        CREATE DOMAIN price AS numeric;
        CREATE TABLE "Wide"("Cents" price, fraction numeric, whole numeric, nan numeric, fits price);
        INSERT INTO "Wide" VALUES(1, 1, 1, 1, 1), (-99999999999999.99, 0.1234567890123456, 1e15 + 1, 'NaN', 1);
    """)
    expected = ["Wide.Cents", "Wide.fraction", "Wide.whole", "Wide.nan"]
    expected += [f"t{number}.v" for number, case in enumerate(CASES) if case[:2] == ("numeric", "TEXT")]
    done = run_commands(commands, directory)
    assert sorted(done.stdout.split()) == sorted(expected), done.stderr
    execute_in_postgres('DROP TABLE "Wide";')


def check_conversions(node):
    """Checks that the guide's expressions produce the formats that docs/guides/types.md lists."""
    times = ["2026-03-01 08:30:00", "2026-03-01 08:30:00.250000"]
    conversions = {
        "Django, SQLAlchemy": (["3dcea842-f7a4-4195-975e-cae822424100"], ["3dcea842f7a44195975ecae822424100"]),
        "SQLAlchemy": (times, ["2026-03-01 08:30:00.000000", "2026-03-01 08:30:00.250000"]),
        "Prisma": (times, ["2026-03-01T08:30:00.000+00:00", "2026-03-01T08:30:00.250+00:00"]),
        "Drizzle (`timestamp_ms`), Kysely": (times, [1772353800000, 1772353800250]),
    }
    expressions = dict(re.findall(r"^\| (.+) \| (?:UUID|Time) \| `(.+)` \|$", PAGE.read_text(), re.MULTILINE))
    assert expressions.keys() == conversions.keys()
    for orm, (copies, results) in conversions.items():
        for copied, expected in zip(copies, results):
            check_query(node, f"SELECT {expressions[orm]} FROM (SELECT '{copied}' AS c)", [[expected]])


def check_generated_tables(node):
    """Checks that the defaults and keys of source.sql work in Quorlite."""
    check_query(node, 'SELECT * FROM "it\'s ""é"" 100%s"', [[1, "one", "two"]])
    check_query(node, "SELECT * FROM event", [[1, 2]])
    node.execute("INSERT INTO customer(email) VALUES('grace')")
    check_query(
        node,
        "SELECT id, is_active, credit, ratio, note, abs(unixepoch() - unixepoch(joined)) < 1800 FROM customer ORDER BY id",
        [[key, 1, -1, 0.5, "it's a\\b::text", 1] for key in (1, 3)],
    )
    for sql, constraint in [
        ("INSERT INTO customer(email) VALUES('ada')", "UNIQUE"),
        ("INSERT INTO customer DEFAULT VALUES", "NOT NULL"),
        ('UPDATE "Group" SET x = 2', "FOREIGN KEY"),
    ]:
        assert f"{constraint} constraint failed" in node.request("POST", "/db/execute", [sql]).error
    check_query(node, 'SELECT * FROM "Group"', [[1, "ada", 1, "one"]])
    node.execute("DELETE FROM customer")
    check_query(node, 'SELECT * FROM "Group"', [])


@pytest.fixture
def postgres(monkeypatch):
    """Runs a private PostgreSQL server, and makes it the default of `psql`."""
    install_debian_packages({"pg_ctlcluster": "postgresql"})
    for name in [name for name in os.environ if name.startswith(("PG", "QUORLITE_"))]:
        monkeypatch.delenv(name)
    # The server runs as another user, who cannot enter `tmp_path`.
    with tempfile.TemporaryDirectory() as directory:
        installation = PostgresInstallation(None, pathlib.Path(directory))
        data = installation.template
        monkeypatch.setenv("PATH", str(installation.programs), prepend=os.pathsep)
        monkeypatch.setenv("PGHOST", str(data))
        monkeypatch.setenv("PGUSER", "postgres")
        monkeypatch.setenv("PGDATABASE", "postgres")
        installation.run("pg_ctl", "start", "-D", data, "-l", data / "log", "-o", f"-k {data} {SERVER_OPTIONS}")
        yield
        installation.run("pg_ctl", "stop", "-D", data, "-m", "immediate")


@pytest.fixture
def node(postgres, make_cluster, shell, monkeypatch):
    """Runs the target node, and makes it the default of `quorlite`."""
    # The copy must also work if the cluster already enforces foreign keys.
    cluster = make_cluster(1, flags=["-fk"])
    cluster.use_tls_and_users()
    (node,) = cluster.start().nodes
    monkeypatch.setenv("PATH", str(shell.parent), prepend=os.pathsep)
    monkeypatch.setenv("QUORLITE_URL", f"https://localhost:{node.http_port}")
    monkeypatch.setenv("QUORLITE_CA_CERT", str(node.ca))
    monkeypatch.setenv("QUORLITE_TOKEN", TOKEN)
    return node


@pytest.fixture
def blocks(tmp_path):
    """The commands of the page and their output. They run in `tmp_path`."""
    shutil.copy(ROOT / "examples/postgresql/generate_schema.sql", tmp_path)
    blocks = BLOCK.findall(PAGE.read_text())
    assert len(blocks) == PAGE.read_text().count("```sh"), "could not extract all commands from the page"
    return blocks


def test_generated_schema(node, blocks, tmp_path):
    generate, *remaining = blocks
    schema = tmp_path / "schema.sql"
    execute_in_postgres((SCHEMAS / "source.sql").read_text())
    execute_in_postgres("CREATE USER guest; ALTER USER guest SET default_transaction_read_only = on;")
    run_blocks([generate], tmp_path, PGUSER="guest")
    assert schema.read_text() == (SCHEMAS / "expected.sql").read_text()

    create_source_values()
    run_blocks([generate], tmp_path, PGTZ="UTC")
    assert '"added" TIMESTAMP DEFAULT CURRENT_TIMESTAMP' in schema.read_text()
    # The page requires this edit for a decimal with more than 15 digits.
    wide = [case[:2] for case in CASES].index(("numeric", "TEXT"))
    schema.write_text(re.sub(rf'(CREATE TABLE "t{wide}"[^;]*)NUMERIC', r"\1TEXT", schema.read_text()))
    run_blocks(remaining, tmp_path)
    for number, (_, target_type, _) in enumerate(CASES):
        check_query(node, f"SELECT type FROM pragma_table_info('t{number}') WHERE name = 'v'", [[target_type]])
    check_values(node)
    check_generated_tables(node)


def test_names_that_differ_only_in_case(node, blocks, tmp_path):
    (generate, _), _, (load, _), *_ = blocks
    execute_in_postgres('CREATE TABLE pet(id int); CREATE TABLE "Pet"(id int);')
    done = run_commands(generate + load, tmp_path)
    assert done.returncode != 0 and "already exists" in done.stderr, done.stderr
    check_query(node, "SELECT name FROM sqlite_schema WHERE name LIKE 'pet'", [])


def test_existing_schema(node, blocks, tmp_path):
    """Copies the data to tables that were not generated, as with an ORM's migrations."""
    _, decimals, _, copy, *remaining = blocks
    create_tables(node)
    check_decimal_query(decimals[0], tmp_path)
    check_failed_copies(node, copy[0], tmp_path)
    run_blocks([decimals, copy, *remaining], tmp_path)
    check_copy(node)
    check_payments(node)
    check_conversions(node)
