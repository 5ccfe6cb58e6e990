"""Tests three widely used extension libraries on a cluster: sqlean, sqlite-vector and SpatiaLite.

Each library is added to three nodes in a rolling restart, and is then used in writes before and after a failover. A node
that joins later and a point-in-time restore must have the same content, and answer the same queries.

Requires PyPI, Debian's package repository and a C compiler.
"""

import hashlib
import pathlib
import re
import struct
import sys
import sysconfig
import tarfile
import tempfile

import pytest

from harness.cluster import ROOT, Node, free_ports, output, wait_for
from harness.operations import check_not_repaired, verify, wait_until_archived, write_backup_config
from harness.tools import TOOLS, install_debian_packages

pytestmark = pytest.mark.api

PIP = [sys.executable, "-m", "pip", "--quiet"]
SQLEAN_VERSION = "3.50.4.5"
VECTOR_VERSION = "1.1.2"
# Without the first variable, sqlean registers nothing. The second variable enables SpatiaLite's file functions.
ENVIRONMENT = {"SQLEAN_ENABLE": "1", "SPATIALITE_SECURITY": "relaxed"}
TIMEOUT_S = 120


def read(node, *statements):
    """Sends the queries in one request, and returns the rows of the last query."""
    response = node.request("POST", "/db/query?level=linearizable", list(statements))
    assert response.error is None, f"query on {node.name}: {response.error}"
    return response.json()["results"][-1].get("values", [])


def check_refused(node, path, sql, message):
    error = node.request("POST", path, [sql]).error
    assert message in str(error), f"{sql}: {error}"


def check_no_file_access(node, calls, modules):
    for call in calls:
        for path in ("/db/query", "/db/execute"):
            check_refused(node, path, f"SELECT {call}", "not authorized to use function")
        sql = f"CREATE TABLE leak(a DEFAULT ({call})); INSERT INTO leak DEFAULT VALUES"
        check_refused(node, "/db/execute", sql, "not authorized to use function")
    for module in modules:
        check_refused(node, "/db/query", f"SELECT * FROM {module}('/etc/passwd')", "no such table")
        check_refused(node, "/db/execute", f"CREATE VIRTUAL TABLE leak USING {module}('/etc/passwd')", "no such module")


def call_in_transaction(node, call):
    """Calls a function in an interactive transaction, and returns its result."""
    token = node.request("POST", "/db/transaction", {"mode": "write"}).json()["transaction"]
    headers = {"X-Quorlite-Transaction": token}
    response = node.request("POST", "/db/request", [f"SELECT {call}"], headers)
    assert response.error is None, f"{call}: {response.error}"
    committed = node.request("POST", "/db/transaction/commit", headers=headers)
    assert committed.status == 200 and b"error" not in committed.body, f"{call}: {committed.body}"
    return response.json()["results"][0]["values"][0][0]


def run_in_transaction(node, mode, statements):
    """Sends each statement in one interactive transaction, rolls it back, and returns the responses."""
    token = node.request("POST", "/db/transaction", {"mode": mode}).json()["transaction"]
    headers = {"X-Quorlite-Transaction": token}
    responses = [node.request("POST", "/db/request", [sql], headers) for sql in statements]
    node.request("POST", "/db/transaction/rollback", headers=headers)
    return responses


class Sqlean:
    def install(self):
        library = TOOLS / f"sqlean-{SQLEAN_VERSION}" / "sqlean.so"
        if library.exists():
            return library
        library.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=library.parent) as scratch:
            scratch = pathlib.Path(scratch)
            output(*PIP, "download", "--no-deps", "--no-binary=sqlean.py", f"sqlean.py=={SQLEAN_VERSION}", cwd=scratch)
            with tarfile.open(next(scratch.glob("*.tar.gz"))) as archive:
                archive.extractall(scratch)
            source = scratch / f"sqlean_py-{SQLEAN_VERSION}"
            macros = [
                'SQLEAN_VERSION="test"',
                "PCRE2_CODE_UNIT_WIDTH=8",
                "LINK_SIZE=2",
                "HAVE_CONFIG_H",
                "SUPPORT_UNICODE",
            ]
            flags = ["-w", "-fPIC", "-shared", "-Isqlite", *(f"-D{macro}" for macro in macros)]
            output("cc", *flags, "src/sqlean.c", *source.glob("sqlite/sqlean-*.c"), "-lm", "-o", "built.so", cwd=source)
            (source / "built.so").rename(library)
        return library

    def set_up(self, node):
        node.execute(
            "CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, hash TEXT)",
            "CREATE INDEX by_name ON item(name)",
            "CREATE INDEX by_lower ON item(lower(name))",
        )

    def insert(self, node, number):
        node.execute(["INSERT INTO item VALUES(?1, text_reverse(?1 || 'Ä'), hex(crypto_sha256('x' || ?1)))", number])

    def check_rows(self, node, count):
        assert read(node, "SELECT max(id), count(*) FROM item") == [[count, count]]
        for condition in ("name = 'ä2'", "lower(name) = 'ä2'"):
            expected = [["Ä2", hashlib.sha256(b"x2").hexdigest().upper()]]
            assert read(node, f"SELECT name, hash FROM item WHERE {condition}") == expected

    def check_restrictions(self, node):
        for call in ("define('twice', '2 * ?1')", "eval('SELECT 1')"):
            check_refused(node, "/db/execute", f"SELECT {call}", "not authorized to use function")
        for call in ("uuid4()", "time_now()"):
            check_refused(node, "/db/execute", f"SELECT {call}", "is not deterministic")
        check_refused(node, "/db/query", "SELECT define('twice', '2 * ?1')", "not authorized")
        check_refused(node, "/db/query", "SELECT twice(1)", "no such function")
        check_refused(node, "/db/query", "SELECT eval('SELECT 1')", "not authorized to use function: eval")
        path = node.directory / "written"
        calls = [f"{name}('{path}', 'x')" for name in ("writefile", "fileio_write", "fileio_append")]
        calls += [f"{name}('{path}')" for name in ("readfile", "fileio_read", "mkdir", "fileio_mkdir")]
        calls += [f"{name}('/etc/passwd', '{path}')" for name in ("symlink", "fileio_symlink")]
        check_no_file_access(node, calls, ["lsdir", "fileio_ls", "scanfile", "fileio_scan", "vsv"])
        check_refused(node, "/db/query", "SELECT eval('SELECT readfile(''/etc/passwd'')')", "not authorized")
        assert not path.exists()


class Vector:
    SEARCH = (
        "SELECT vector_init('item', 'embedding', 'type=FLOAT32,dimension=2')",
        "SELECT rowid, distance FROM vector_full_scan('item', 'embedding', vector_as_f32('[100, 0]'), 2)",
    )

    def install(self):
        directory = TOOLS / f"sqliteai-vector-{VECTOR_VERSION}"
        if not directory.exists():
            output(*PIP, "install", "--no-deps", "--target", directory, f"sqliteai-vector=={VECTOR_VERSION}")
        return next(directory.rglob("vector.so"))

    def set_up(self, node):
        node.execute(
            "CREATE TABLE _sqliteai_vector(tblname TEXT, colname TEXT, key TEXT, value ANY, "
            "PRIMARY KEY(tblname, colname, key))",
            "CREATE TABLE item(id INTEGER PRIMARY KEY, embedding BLOB)",
        )

    def insert(self, node, number):
        node.execute(["INSERT INTO item VALUES(?, ?)", number, list(struct.pack("<2f", number, 0))])

    def check_rows(self, node, count):
        expected = [[count, 100 - count], [count - 1, 101 - count]]
        assert read(node, *self.SEARCH) == expected
        found = run_in_transaction(node, "read", self.SEARCH)[-1]
        assert found.json()["results"][0].get("values") == expected, found.body

    def check_restrictions(self, node):
        for sql in (
            "SELECT vector_quantize('item', 'embedding')",
            "UPDATE item SET embedding = vector_as_f32('[1, 2]')",
        ):
            check_refused(node, "/db/execute", sql, "is not deterministic")
        # Without a function call, this search reaches the virtual table, which shares its state with vector_init().
        scan = "SELECT rowid FROM vector_full_scan('item', 'embedding', x'0000000000000000', 2)"
        for mode in ("write", "concurrent"):
            initialized, scanned = run_in_transaction(node, mode, [self.SEARCH[0], scan])
            assert "is not deterministic" in str(initialized.error), initialized.body
            assert scanned.status == 200 and scanned.error is not None, scanned.body


class SpatiaLite:
    def install(self):
        library = pathlib.Path("/usr/lib", sysconfig.get_config_var("MULTIARCH"), "mod_spatialite.so")
        install_debian_packages({str(library): "libsqlite3-mod-spatialite"})
        return library

    def set_up(self, node):
        node.execute("SELECT InitSpatialMetadata(1)", timeout_s=TIMEOUT_S)
        node.execute(
            "CREATE TABLE item(id INTEGER PRIMARY KEY)",
            "SELECT AddGeometryColumn('item', 'place', 4326, 'POINT', 'XY')",
            "SELECT CreateSpatialIndex('item', 'place')",
            "CREATE TABLE road(id INTEGER PRIMARY KEY)",
            "CREATE TABLE obsolete(id INTEGER PRIMARY KEY)",
        )
        assert call_in_transaction(node, "AddGeometryColumn('road', 'path', 4326, 'LINESTRING', 'XY')") == 1
        assert call_in_transaction(node, "CreateSpatialIndex('road', 'path')") == 1
        assert call_in_transaction(node, "DropTable(NULL, 'obsolete')") == 1

    def insert(self, node, number):
        node.execute(["INSERT INTO item VALUES(?1, MakePoint(?1, ?1, 4326))", number])

    def check_rows(self, node, count):
        indexed = "SELECT f_table_name FROM geometry_columns WHERE spatial_index_enabled ORDER BY 1"
        assert read(node, indexed) == [["item"], ["road"]]
        assert read(node, "SELECT name FROM sqlite_schema WHERE name = 'obsolete'") == []
        search = """SELECT AsText(place) FROM item WHERE id IN (
            SELECT rowid FROM SpatialIndex WHERE f_table_name = 'item' AND search_frame = BuildMbr(1.5, 1.5, 50, 50))"""
        assert read(node, search) == [[f"POINT({number} {number})"] for number in range(2, count + 1)]

    def check_restrictions(self, node):
        check_refused(node, "/db/execute", "INSERT INTO item VALUES(99, MakePoint(1, 1, 3857))", "Geometry constraint")
        check_refused(node, "/db/execute", "SELECT CreateUUID()", "is not deterministic")
        for call in ("SetDecimalPrecision(1)", "EnableTinyPoint()", "BufferOptions_SetJoinStyle('MITRE')"):
            check_refused(node, "/db/query", f"SELECT {call}", "not authorized to use function")
            check_refused(node, "/db/execute", f"SELECT {call}", "not authorized to use function")
        for call in ("eval('SELECT 1')", "SqlProc_Execute(x'00')", "StoredProc_ExecuteLoop('name')"):
            check_refused(node, "/db/query", f"SELECT {call}", "not authorized to use function")
        nearest = "SELECT fid FROM KNN WHERE f_table_name = 'item' AND ref_geometry = MakePoint(9, 1, 4326)"
        for path in ("/db/query", "/db/execute"):
            check_refused(node, path, nearest, "KNN tables are not supported")
            for call in (
                "CreateMbrCache('road', 'path')",
                "GeomFromTWKB(MakePoint(1, 1, 4326))",
                "GetSpatialIndexExtent('main', 'item', 'place')",
                "MD5TotalChecksum(NULL)",
                "ST_Subdivide(MakePoint(1, 1, 4326), 1)",
            ):
                check_refused(node, path, f"SELECT {call}", "not authorized to use function")
        path = node.directory / "written"
        calls = ["BlobFromFile('/etc/passwd')", f"BlobToFile(x'00', '{path}')", "XB_LoadXML('/etc/passwd')"]
        calls += [f"ExportGeoJSON2('item', 'place', '{path}')", f"ImportDBF('{path}', 'leak', 'UTF-8')"]
        calls += ["XB_Create(CAST('<a/>' AS BLOB), 1, '/etc/passwd')", "XB_SchemaValidate(x'00', '/etc/passwd')"]
        check_no_file_access(node, calls, ["VirtualText", "VirtualShape", "VirtualDbf", "VirtualXL", "VirtualGeoJSON"])
        assert not path.exists()


def test_imported_mbr_cache_is_replaced_as_documented(make_cluster, shell, tmp_path):
    path = SpatiaLite().install()
    install_debian_packages({"/usr/bin/sqlite3": "sqlite3"})
    setup = """SELECT InitSpatialMetadata(1, 'WGS84'); CREATE TABLE place(id INTEGER PRIMARY KEY);
        SELECT AddGeometryColumn('place', 'geom', 4326, 'POINT', 'XY'); SELECT CreateMbrCache('place', 'geom');
        INSERT INTO place VALUES(1, MakePoint(1, 1, 4326)), (2, MakePoint(2, 2, 4326));"""
    output("sqlite3", "-bail", tmp_path / "old.sqlite", f".load {path}", "PRAGMA trusted_schema=ON", setup)
    node = make_cluster(1, flags=["-extensions-path", path]).start(TIMEOUT_S).leader()
    output(shell, "restore", "file", tmp_path / "old.sqlite", "--port", node.http_port)
    node.execute("INSERT INTO place VALUES(3, MakePoint(3, 3, 4326))")

    guide = (ROOT / "docs/guides/extensions.md").read_text()
    (script,) = re.findall(r"```sql\n(BEGIN;\nSELECT DisableSpatialIndex.*?)```", guide, re.DOTALL)
    output(shell, "--port", node.http_port, "-e", script)
    node.execute("DELETE FROM place WHERE id = 1")
    assert read(node, "SELECT name FROM sqlite_schema WHERE sql LIKE '%cache_place_geom%'") == []
    assert read(node, "SELECT pkid FROM idx_place_geom ORDER BY 1") == [[2], [3]]


def add_library(cluster, path):
    for node in cluster.nodes:
        node.terminate()
        node.flags += ["-extensions-path", path]
        node.start().wait_ready(TIMEOUT_S)
    for node in cluster.nodes:
        wait_for(lambda: node.status("store.sqlite3.extensions") == [path.name], f"{path.name} on {node.name}")


def join_node(cluster, path):
    """Adds a node that receives a snapshot."""
    leader = cluster.leader()
    leader.request("POST", "/snapshot?trailing_logs=0")
    flags = ["-extensions-path", path, "-auto-backup", cluster.directory / "backup.json", "-join", leader.raft_addr]
    node = Node("n4", cluster.directory / "n4", cluster.binary, free_ports(2), flags)
    cluster.nodes.append(node)
    node.start().wait_ready(TIMEOUT_S)


@pytest.mark.parametrize("library", [Sqlean(), Vector(), SpatiaLite()], ids=lambda library: type(library).__name__)
def test_library(library, make_cluster, quorlited, shell, monkeypatch):
    path = library.install()
    for name, value in ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    cluster = make_cluster()
    key = cluster.directory / "backup.key"
    output(quorlited, "backup", "key", key)
    config = write_backup_config(cluster.directory / "backup.json", cluster.directory / "storage", key)
    for node in cluster.nodes:
        node.flags += ["-auto-backup", config]
    cluster.start(TIMEOUT_S)
    cluster.leader().execute("CREATE TABLE earlier(a)")
    add_library(cluster, path)
    assert read(cluster.leader(), "SELECT name FROM sqlite_schema") == [["earlier"]]
    # The restore starts from this backup, so it replays every use of the library.
    output(shell, "backup", "now", "--port", cluster.leader().http_port)

    library.set_up(cluster.followers()[0])
    for number, node in enumerate(cluster.nodes, start=1):
        library.insert(node, number)
    library.check_restrictions(cluster.leader())

    failed = cluster.leader()
    failed.kill()
    library.insert(cluster.leader(), 4)
    index, content_hash = cluster.leader().content_hash()
    failed.start().wait_ready(TIMEOUT_S)
    wait_until_archived(cluster)
    join_node(cluster, path)
    library.insert(cluster.nodes[-1], 5)
    verify(cluster)
    cluster.check_equal()
    for node in cluster.nodes:
        library.check_rows(node, 5)
        check_not_repaired(node)

    wait_until_archived(cluster)
    restored = make_cluster(1, flags=["-extensions-path", path])
    (node,) = restored.nodes
    output(quorlited, "restore", "--from", config, "--at", index, "--extensions-path", path, node.data)
    restored.start(TIMEOUT_S)
    assert node.content_hash()[1] == content_hash, "the restore has another content hash"
    library.check_rows(node, 4)
