"""Tests SQLite extensions on three nodes: semantic search, random writes and SQLite's miscellaneous extensions.

Semantic search: a small model embeds sentences from this repository's documentation. Every node must find the same
nearest neighbors as an exhaustive search, including after a full restart and on a newly joined node.

Random writes: statements that call functions from each built-in extension must leave the same content on all nodes.

Miscellaneous extensions: the libraries that ship with apsw are loaded together from a directory, a zip file and a
tar.gz file, and must not break plain SQL. The nodes switch to them in a rolling restart.
"""

import json
import math
import random
import re
import shutil
import subprocess
import tarfile
import zipfile

import pytest

from harness.cluster import ROOT, Node, free_ports, wait_for
from harness.tools import install_python_group

pytestmark = pytest.mark.api


DIMENSIONS = 384
QUERIES = 50
NEIGHBORS = 10
# These extensions replace the VFS for every database in the process, which is unsuitable for a server.
NOT_FOR_SERVERS = {"appendvfs.so", "cksumvfs.so", "tmstmpvfs.so", "vfsstat.so", "libsqlite3_tool.so"}
BUILT_IN = ["-extensions", "vec,regexp,uuid"]


def sentences(count):
    """Returns up to `count` distinct sentences from the documentation."""
    text = " ".join(
        re.sub(r"```.*?```|[|`*#]", " ", page.read_text(), flags=re.S)
        for page in sorted(ROOT.glob("**/*.md"))
        if not {"target", "node_modules"} & set(page.relative_to(ROOT).parts)
    )
    found = dict.fromkeys(" ".join(part.split()) for part in re.split(r"(?<=[.:;])\s", text))
    found = [sentence for sentence in found if len(sentence) > 30]
    assert len(found) > count // 3, f"only {len(found)} sentences"
    return found[:count]


def embed(texts):
    """Returns a unit vector for each text."""
    command = [install_python_group("extensions") / "python", ROOT / "tests/sql/embed.py"]
    return json.loads(subprocess.check_output(command, input=json.dumps(texts), text=True))


def check_neighbors(node, vectors, queries):
    """Compares the node's nearest neighbors with the exact result by distance, because ties can appear in any order."""
    for query in queries:
        statement = [
            "SELECT rowid, distance FROM sentence WHERE meaning MATCH ? AND k = ? ORDER BY distance",
            json.dumps(query),
            NEIGHBORS,
        ]
        response = node.request("POST", "/db/query?level=none", [statement])
        assert response.error is None, f"query on {node.name}: {response.error}"
        rows = response.json()["results"][0]["values"]
        distances = [math.dist(vector, query) for vector in vectors]
        nearest = sorted(distances)[:NEIGHBORS]
        assert [distances[row - 1] for row, _ in rows] == pytest.approx(nearest, abs=1e-5), node.name
        assert [distance for _, distance in rows] == pytest.approx(nearest, abs=1e-4), node.name


def test_semantic_search(make_cluster, quorlited, scale):
    texts = sentences(scale(3000, short=100))
    vectors = embed(texts)
    queries = [[value + 0.01 for value in vector] for vector in vectors[:: max(1, len(vectors) // QUERIES)]]
    print(f"embedded {len(texts)} sentences")
    cluster = make_cluster(flags=BUILT_IN)
    cluster.start()
    cluster.nodes[1].execute(f"CREATE VIRTUAL TABLE sentence USING vec0(meaning float[{DIMENSIONS}], +words TEXT)")
    insert = "INSERT INTO sentence(rowid, meaning, words) VALUES(?, ?, ?)"
    rows = [[insert, number + 1, json.dumps(vector), text] for number, (vector, text) in enumerate(zip(vectors, texts))]
    for first in range(0, len(rows), 100):
        cluster.nodes[first // 100 % 3].execute(*rows[first : first + 100])
    cluster.check_equal()
    for node in cluster.nodes:
        check_neighbors(node, vectors, queries)
    cluster.kill_all()
    cluster.start()
    cluster.nodes[0].request("POST", "/snapshot?trailing_logs=0")
    joiner = Node(
        "n4", cluster.directory / "n4", quorlited, free_ports(2), [*BUILT_IN, "-join", cluster.nodes[0].raft_addr]
    )
    joiner.start()
    cluster.nodes.append(joiner)
    joiner.wait_ready()
    cluster.check_equal()
    for node in cluster.nodes:
        check_neighbors(node, vectors, queries[:10])


def random_write(rng):
    """Returns a random write that uses a built-in extension."""
    number = rng.randrange(200)
    vector = json.dumps([round(rng.uniform(-9, 9), rng.randrange(9)) for _ in range(4)])
    return rng.choice(
        [
            ["INSERT INTO t(id, x) VALUES(uuid(), ?)", vector],
            [
                "INSERT INTO t(id, x) SELECT uuid_blob(uuid()), vec_normalize(vec_add(?, vec_f32(x))) FROM t WHERE typeof(x) = 'text' LIMIT 2",
                vector,
            ],
            ["UPDATE t SET x = ? WHERE id REGEXP ?", vector, f"^{number % 16:x}{number // 16:x}"],
            [
                "UPDATE t SET x = (SELECT median(vec_distance_cosine(x, ?)) FROM t WHERE typeof(x) = 'text') WHERE rowid = ?",
                vector,
                number,
            ],
            ["DELETE FROM t WHERE rowid % 200 = ?", number],
            ["INSERT INTO v(at) VALUES(?), (vec_normalize(?))", vector, vector],
            ["DELETE FROM v WHERE rowid IN (SELECT rowid FROM v WHERE at MATCH ? AND k = 1)", vector],
            ["UPDATE v SET at = vec_quantize_int8(?, 'unit') WHERE rowid = ?", vector, number],
            ["UPDATE v SET at = ? WHERE rowid = ?", vector, number],
        ]
    )


def test_random_writes(make_cluster, seed, scale):
    count = scale(10_000, short=300)
    rng = random.Random(seed)
    cluster = make_cluster(flags=BUILT_IN)
    cluster.start()
    cluster.nodes[0].execute("CREATE TABLE t(id, x)", "CREATE VIRTUAL TABLE v USING vec0(at float[4])")
    connections = [node.connection() for node in cluster.nodes]
    failed = 0
    for _ in range(count):
        response = rng.choice(connections).request("POST", "/db/execute", [random_write(rng)])
        assert response.status == 200, f"{response.status} {response.body!r}"
        failed += response.error is not None
    assert failed < count // 2, f"{failed} of {count} writes failed"
    cluster.check_equal()
    rows = [cluster.nodes[0].query(f"SELECT count(*) FROM {table}")[0][0] for table in ("t", "v")]
    assert all(rows), f"a table is empty after {count} writes: {rows}"
    print(f"{count} writes ({failed} failed) left the same content on three nodes; rows: {rows}")


def package_misc(directory):
    """Packages the miscellaneous extensions as a directory, a zip and a tar.gz. Returns their names and the three
    paths.
    """
    libraries = [
        path
        for path in install_python_group("extensions").parent.glob(
            "lib/*/site-packages/apsw/sqlite_extra_binaries/*.so"
        )
        if path.name not in NOT_FOR_SERVERS
    ]
    assert len(libraries) > 25, f"only {len(libraries)} libraries"
    bundles = [directory / "misc", directory / "misc.zip", directory / "misc.tar.gz"]
    bundles[0].mkdir()
    with zipfile.ZipFile(bundles[1], "w", zipfile.ZIP_DEFLATED) as archive, tarfile.open(bundles[2], "w:gz") as tar:
        for path in libraries:
            shutil.copy(path, bundles[0])
            archive.write(path, path.name)
            tar.add(path, path.name)
    return sorted(path.name for path in libraries), bundles


def check_misc(cluster):
    """Checks that some of the extensions work, and that plain SQL still does."""
    cluster.nodes[0].execute(
        "DROP TABLE IF EXISTS m",
        "CREATE TABLE m(a)",
        "INSERT INTO m VALUES(rot13('Uryyb')), (sha1('x')), (decimal_add('0.1', '0.2'))",
    )
    cluster.check_equal()
    for node in cluster.nodes:
        assert node.query("SELECT a FROM m") == [["Hello"], ["11f6ad8ec52a2984abaafd7c3b516503785c2072"], ["0.3"]], (
            "extension functions returned the wrong values"
        )
        assert node.query("SELECT count(*) FROM prefixes('abc')") == [[4]], (
            "a table-valued function returned the wrong rows"
        )
        assert node.query("SELECT sum(value), upper('a') FROM json_each('[1, 2]')") == [[3, "A"]], (
            "plain SQL returned the wrong values"
        )


def test_miscellaneous_extensions(make_cluster):
    cluster = make_cluster()
    names, bundles = package_misc(cluster.directory)
    cluster.start()
    cluster.nodes[0].execute("CREATE TABLE t(a)")
    for bundle in bundles:
        for node in cluster.nodes:
            node.terminate()
            node.flags[:] = [flag for flag in node.flags if "misc" not in str(flag) and flag != "-extensions-path"]
            node.flags += ["-extensions-path", bundle]
            node.start()
            node.wait_ready()
            # During the rolling restart, the cluster keeps using the previously enabled extensions.
            cluster.nodes[0].execute("INSERT INTO t VALUES(1)")
        for node in cluster.nodes:
            wait_for(
                lambda: sorted(node.status("store.sqlite3.extensions")) == names,
                f"{bundle.name} to be enabled on {node.name}",
            )
        check_misc(cluster)
        print(f"{len(names)} extensions from {bundle.name} are enabled on three nodes")
