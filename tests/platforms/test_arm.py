"""Tests that x86-64 and ARM nodes in one cluster compute identical data.

Runs two x86-64 nodes and one ARM node under qemu. Every node executes each write itself, so any difference between
the platforms makes the replicas diverge (invariant D3). The writes use the operations whose results can depend on the
CPU, the compiler or the C library: fused multiply-add, math functions, the bits of a NaN, conversions of out-of-range
numbers, the signedness of `char`, and the word size. Both platforms take turns as the leader, send a snapshot to each
other, and take over after the other has crashed.

The test installs the release toolchain and builds the ARM server in the dev profile, which is much faster to
build. That profile also optimizes SQLite and sqlite-vec, so the compiler could use fused multiply-add in them.

qemu reproduces the arithmetic of ARM, but not its weaker memory ordering or its speed.
"""

import json
import math
import random
import struct
import sys

import pytest

from harness.cluster import wait_for
from harness.platforms import ARM64, ARMV7

pytestmark = pytest.mark.platforms


# An unoptimized server under emulation is slow.
TIMEOUT_S = 120
ROWS_PER_BATCH = 60
DIMENSIONS = 24

# Signed zeros, subnormal numbers, and the limits of float, double and the integer types.
SPECIAL_NUMBERS = [
    0.0,
    -0.0,
    0.5,
    -1.0,
    2.5,
    5e-324,
    1e-40,
    2.0**31,
    -(2.0**31) - 1,
    2.0**53,
    2.0**63,
    -(2.0**63),
    2.0**64,
    1e39,
    -1e39,
    sys.float_info.max,
    -sys.float_info.max,
]
# Zero, both infinities, and quiet and signaling NaNs with different signs and payloads, as the bits of a float.
SPECIAL_FLOATS = [0, 0x7F800000, 0xFF800000, 0x7FC00001, 0xFFC00002, 0x7F800003, 0xFF800004]
WORDS = (
    "running runner replicated replicas leader quorum café CAFÉ naïve Straße ÿ Ångström Ελλάδα кворум 数据库 🦀".split()
)

SCHEMA = [
    "CREATE TABLE input(id INTEGER PRIMARY KEY, x REAL, y REAL, words TEXT, bytes BLOB, v BLOB, w BLOB, shape TEXT)",
    "CREATE INDEX input_words ON input(words COLLATE NOCASE)",
    "CREATE TABLE result(expression TEXT, id INTEGER, value, PRIMARY KEY(expression, id))",
    f"CREATE VIRTUAL TABLE embedding USING vec0(l2 float[{DIMENSIONS}], cosine float[{DIMENSIONS}] distance_metric=cosine,"
    f" quantized int8[{DIMENSIONS}], chunk_size=64)",
    "CREATE VIRTUAL TABLE stemmed USING fts5(words, tokenize='porter unicode61 remove_diacritics 2')",
    "CREATE VIRTUAL TABLE trigrams USING fts5(words, tokenize=trigram)",
    "CREATE VIRTUAL TABLE bytewise USING fts5(words, tokenize='porter ascii')",
    "CREATE VIRTUAL TABLE box USING rtree(id, x0, x1, y0, y1)",
    "CREATE VIRTUAL TABLE grid USING rtree_i32(id, x0, x1)",
    "CREATE VIRTUAL TABLE region USING geopoly()",
]

# Statements that index the input rows from ID ?1 on.
INDEXING = [
    "INSERT INTO embedding(rowid, l2, cosine, quantized) SELECT id, v, w, vec_quantize_int8(v, 'unit') FROM input WHERE id >= ?1",
    "INSERT INTO stemmed(rowid, words) SELECT id, words FROM input WHERE id >= ?1",
    "INSERT INTO trigrams(rowid, words) SELECT id, words FROM input WHERE id >= ?1",
    "INSERT INTO bytewise(rowid, words) SELECT id, words || ' ' || CAST(bytes AS TEXT) FROM input WHERE id >= ?1",
    "INSERT INTO box SELECT id, x, x + abs(y), y, y + abs(x) FROM input WHERE id >= ?1",
    "INSERT INTO grid SELECT id, x, x FROM input WHERE id >= ?1",
    "INSERT INTO region(rowid, _shape) SELECT id, shape FROM input WHERE id >= ?1",
    "DELETE FROM stemmed WHERE rowid = ?1 - 7",
    "DELETE FROM box WHERE id BETWEEN ?1 - 20 AND ?1 - 10",
]

# The value of each expression is stored for each input row.
EXPRESSIONS = [
    *(f"{function}(x)" for function in "sin cos tan atan sinh cosh tanh asinh acosh exp ln log2 log10 sqrt".split()),
    *(f"{function}(x)" for function in "ceil floor trunc round radians degrees sign quote json_quote".split()),
    "asin(sin(x))",
    "acos(cos(x))",
    "atanh(tanh(x))",
    "pow(abs(x), y)",
    "atan2(x, y)",
    "log(abs(x), abs(y))",
    "mod(x, y)",
    "x * y + x",
    "x / y - y",
    "x * 9e999 - y * 9e999",
    "round(x, 3)",
    "CAST(x AS INTEGER)",
    "x % y",
    "x << 3",
    "CAST(x AS TEXT)",
    "CAST(CAST(x AS TEXT) || '7' AS REAL)",
    "printf('%.20e %!.25g %.3f %d', x, x, y, x)",
    "substr(words, x, y)",
    "char(x)",
    "julianday(x)",
    "strftime('%J %f', x, 'unixepoch')",
    "datetime(2460000.5, x || ' days', 'subsec')",
    *(f"{function}(x) OVER (ORDER BY id ROWS 5 PRECEDING)" for function in ("sum", "avg", "total")),
    "percentile(atan(x), 37.3) OVER (ORDER BY id ROWS 9 PRECEDING)",
    "random()",
    "randomblob(9)",
    "upper(words)",
    "soundex(words)",
    "unicode(words)",
    "words LIKE '%É%'",
    "words GLOB '*[à-ÿ]*'",
    "jsonb_array(words, x)",
    "unicode(CAST(bytes AS TEXT))",
    "length(CAST(bytes AS TEXT))",
    "CAST(bytes AS REAL)",
    "lower(CAST(bytes AS TEXT))",
    "CAST(bytes AS TEXT) < words COLLATE NOCASE",
    "json_valid(bytes, 15)",
    *(f"vec_distance_{metric}(v, w)" for metric in ("l1", "l2", "cosine")),
    *(f"vec_distance_{metric}(vec_int8(v), vec_int8(w))" for metric in ("l1", "l2", "cosine")),
    "vec_distance_hamming(vec_bit(v), vec_bit(w))",
    "vec_add(v, w)",
    "vec_sub(v, w)",
    "vec_sub(v, v)",
    "vec_normalize(v)",
    "vec_quantize_int8(v, 'unit')",
    "vec_quantize_binary(v)",
    "vec_to_json(w)",
    "vec_f32(json_array(atan(x), y / 7))",
    "geopoly_area(shape)",
    "geopoly_regular(x, y, 1.7, 7)",
    "geopoly_contains_point(shape, x, y)",
    "geopoly_xform(shape, x, y, y, x, 0.1, 0.3)",
    "geopoly_xform(shape, x * 9e999, 9e999, 0, 1, 0, 0)",
    *(
        f"(SELECT group_concat(rowid || ':' || quote(distance)) FROM embedding WHERE {column} MATCH input.w AND k = 3)"
        for column in ("l2", "cosine")
    ),
    "(SELECT count(*) FROM stemmed WHERE stemmed MATCH '\"' || substr(input.words, 1, 4) || '\"*')",
    "(SELECT sum(rowid) FROM trigrams WHERE trigrams MATCH '\"' || substr(input.words, 2, 5) || '\"')",
    "(SELECT group_concat(id) FROM box WHERE x0 <= input.x AND x1 >= input.x AND y1 >= input.y)",
    "(SELECT count(*) FROM region WHERE geopoly_overlap(_shape, input.shape) AND rowid > input.id - 20)",
]

# Reads that must return the same rows on every node. quote() shows every bit of a number or a blob. The shadow tables
# show whether the indexes have the same structure, not only the same content.
QUERIES = [
    "SELECT expression, id, iif(typeof(value) = 'text', 'text ' || hex(value), quote(value)) FROM result WHERE id >= {first} ORDER BY 1, 2",
    "SELECT nodeno, hex(data) FROM box_node",
    "SELECT nodeno, hex(data) FROM grid_node",
    "SELECT nodeno, hex(data) FROM region_node",
    *(f"SELECT id, hex(block) FROM {table}_data" for table in ("stemmed", "trigrams", "bytewise")),
    "SELECT id, length(block) FROM bulk_fts5_data",
    "SELECT blockid, length(block) FROM bulk_fts4_segments",
    "SELECT rowid, tbl, idx, stat FROM sqlite_stat1 ORDER BY rowid",
    "SELECT rowid, quote(distance) FROM embedding WHERE quantized MATCH vec_int8(zeroblob(24)) AND k = 20",
    # bm25() calls the C library's log(), whose last bit can differ. This is why writes cannot use it.
    "SELECT rowid, printf('%.9g', rank), highlight(stemmed, 0, '[', ']') FROM stemmed('run OR cafe OR кворум') ORDER BY rowid",
]

# Enough distinct words to fill the buffers of the full-text indexes several times in one statement.
BULK_WRITES = [
    "CREATE TABLE document AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30000)"
    " SELECT printf('order %d of customer c%d', i, i * i % 4999) AS words FROM n",
    *(f"CREATE VIRTUAL TABLE bulk_{module} USING {module}(words)" for module in ("fts4", "fts5")),
    *(f"INSERT INTO bulk_{module} SELECT words FROM document" for module in ("fts4", "fts5")),
    # The order of equal keys in a sort that does not fit in memory.
    "CREATE TABLE sorted AS SELECT id FROM"
    " (SELECT rowid AS id FROM document ORDER BY printf('%150d', rowid * 7919 % 13) LIMIT -1)",
    # ANALYZE numbers its rows in the order of a hash table, whose size could differ from about 30 tables on.
    *(f"CREATE TABLE analyzed{number} AS SELECT {number} AS a" for number in range(40)),
    "ANALYZE",
]

# Statements with arguments that exceed 32 bits or a limit. Most fail, and the error message must be the same.
OVERSIZED_STATEMENTS = [
    *(
        f"CREATE TABLE oversized AS SELECT {expression}"
        for expression in (
            "randomblob(4294967297)",
            "zeroblob(4294967297)",
            "substr('abc', 4294967297)",
            "replace(hex(zeroblob(32768)), '0', hex(zeroblob(32768)))",
            "printf('%.*c', 4294967297, 'x')",
            "'[1, 2]' ->> 4294967297",
            "datetime(4294967297, 'unixepoch', 'localtime')",
            "'a' REGEXP 'a{200000}'",
            r"'a' REGEXP '\w{83}'",
            r"'a' REGEXP '\w{84}'",
            "vec_int8('[4294967297]')",
            "vec_slice('[1, 2, 3]', 0, 4294967298)",
            "rowid FROM embedding WHERE l2 MATCH zeroblob(96) AND k = 4294967297",
        )
    ),
    *(
        f"CREATE VIRTUAL TABLE oversized USING vec0({columns})"
        for columns in ("v float[4294967298]", "v float[100000]", "v float[2], chunk_size=4294967304")
    ),
]


class Workload:
    """Writes batches of random input rows, and everything that is computed from them."""

    def __init__(self, seed):
        self.rng = random.Random(seed)
        self.row_count = 0

    def generate_number(self):
        if self.rng.random() < 0.2:
            return self.rng.choice(SPECIAL_NUMBERS)
        return math.ldexp(self.rng.uniform(-1, 1), self.rng.choice([0, 2, 5, 8, 20, self.rng.randrange(-1000, 1000)]))

    def generate_vector(self):
        """Returns a vector as a list of bytes. A few vectors are zero, or contain infinities and NaNs."""
        parts = [struct.pack("<f", self.rng.uniform(-1.2, 1.2)) for _ in range(DIMENSIONS)]
        kind = self.rng.random()
        if kind < 0.05:
            parts = [bytes(4)] * DIMENSIONS
        elif kind < 0.3:
            parts[:2] = [struct.pack("<I", self.rng.choice(SPECIAL_FLOATS)) for _ in range(2)]
        return list(b"".join(parts))

    def generate_insert(self, row_id):
        corners = [[self.rng.uniform(-9, 9), self.rng.uniform(-9, 9)] for _ in range(3)]
        return [
            "INSERT INTO input VALUES(?, ?, ?, ?, ?, ?, ?, ?)",
            row_id,
            self.generate_number(),
            self.generate_number(),
            " ".join(self.rng.choices(WORDS, k=6)),
            list(self.rng.randbytes(8)),
            self.generate_vector(),
            self.generate_vector(),
            json.dumps([*corners, corners[0]]),
        ]

    def write_batch(self, node):
        first = self.row_count + 1
        node.execute(*map(self.generate_insert, range(first, first + ROWS_PER_BATCH)), timeout_s=TIMEOUT_S)
        self.row_count += ROWS_PER_BATCH
        node.execute(*([sql, first] for sql in INDEXING), timeout_s=TIMEOUT_S)
        for expression in EXPRESSIONS:
            insert = f"INSERT INTO result SELECT ?, id, {expression} FROM input WHERE id >= ?"
            node.execute([insert, expression, first], timeout_s=TIMEOUT_S)


def check_no_divergence(node):
    """Fails if the cluster's own checks have found a difference. A resync would otherwise hide it from this test."""
    health = wait_for(lambda: node.status("store.divergence"), f"the status of {node.name}", TIMEOUT_S)
    is_repaired = health["quarantines"] > 0 or health["resyncs"] > 0
    has_diverged = is_repaired or "replica_diverged" in node.log.read_text(errors="replace")
    assert not has_diverged, f"{node.name} reports a divergence: {health}"


def compare_nodes(cluster, workload, step):
    """Checks that all nodes have every acknowledged row, return the same results and have the same content hash."""
    cluster.wait_converged(TIMEOUT_S)
    reference, *others = cluster.nodes
    for query in QUERIES:
        # No step writes more than two batches. The content hash covers the older rows.
        sql = query.format(first=workload.row_count - 2 * ROWS_PER_BATCH + 1)
        expected = reference.query(sql)
        assert expected, f"no rows for {sql}"
        for node in others:
            rows = node.query(sql, timeout_s=TIMEOUT_S)
            different = {pair[0][0]: pair for pair in zip(expected, rows) if pair[0] != pair[1]}
            details = "".join(
                f"\n  {str(one)[:300]}\n  {str(other)[:300]}" for one, other in list(different.values())[:10]
            )
            assert rows == expected, f"{reference.name} and {node.name} differ in {sql}{details}"
    for node in cluster.nodes:
        ((count,),) = node.query("SELECT count(*) FROM result")
        assert count == workload.row_count * len(EXPRESSIONS), (
            f"{node.name} has {count} results for {workload.row_count} rows"
        )
        check_no_divergence(node)
    print(f"{step}: {count} identical results, {cluster.check_equal()}")


def transfer_leadership(cluster, node):
    def is_leader_or_request_transfer():
        leader = cluster.leader(TIMEOUT_S)
        if leader is not node:
            leader.request("POST", "/leader?wait", {"id": node.name})
        return leader is node

    wait_for(is_leader_or_request_transfer, f"{node.name} to become the leader", TIMEOUT_S, poll_s=0.5)


def read_metric(node, name):
    lines = node.request("GET", "/metrics").body.decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(f"{name} "))


def restart(node):
    node.start()
    node.wait_ready(TIMEOUT_S)


def transfer_snapshot(cluster, workload, sender, receiver):
    """Lets `receiver` fall behind the log of `sender`, and then continue from the database file that `sender` wrote."""
    (third,) = [node for node in cluster.nodes if node not in (sender, receiver)]
    # The sender compacts its log as a follower, because a leader retains the entries that it is trying to replicate.
    transfer_leadership(cluster, third)
    assert receiver.terminate(TIMEOUT_S) == 0, f"{receiver.name} did not exit cleanly: {receiver.log_tail()}"
    workload.write_batch(third)
    index = cluster.wait_converged(TIMEOUT_S)
    response = sender.request("POST", "/snapshot?trailing_logs=1", timeout_s=TIMEOUT_S)
    assert response.status == 200, f"snapshot on {sender.name}: {response.status} {response.body!r}"
    wait_for(
        lambda: read_metric(sender, "quorlite_raft_purged_index") >= index - 1,
        f"{sender.name} to compact its log",
        TIMEOUT_S,
    )
    transfer_leadership(cluster, sender)
    term = sender.status("store.raft.term")
    restart(receiver)
    cluster.wait_converged(TIMEOUT_S)
    assert read_metric(receiver, "quorlite_snapshots_installed_total") > 0, (
        f"{receiver.name} did not install a snapshot"
    )
    assert term and sender.status("store.raft.term") == term, (
        f"{sender.name} did not remain the leader, so it may not have sent the snapshot"
    )
    workload.write_batch(receiver)


def fail_over(cluster, workload, leader, successor):
    """Kills `leader`. Only `successor` can win the election, because the third node has missed the last batch."""
    (third,) = [node for node in cluster.nodes if node not in (leader, successor)]
    transfer_leadership(cluster, leader)
    third.kill()
    workload.write_batch(leader)
    check_no_divergence(leader)
    leader.kill()
    restart(third)
    assert cluster.leader(TIMEOUT_S) is successor, f"{successor.name} did not become the leader"
    workload.write_batch(third)
    restart(leader)


def verify(cluster):
    """Runs the cluster's own verification, which includes SQLite's integrity check on every node."""
    response = cluster.leader().request("POST", "/quorlite/verify")
    assert response.status == 200, f"verify: {response.status} {response.body!r}"

    def common_result():
        results = [node.status("store.divergence.verification.last") for node in cluster.nodes]
        is_done = all(result and result["index"] >= response.json()["index"] for result in results)
        return results if is_done and len({result["index"] for result in results}) == 1 else None

    results = wait_for(common_result, "every node to complete the verification", TIMEOUT_S, poll_s=0.5)
    assert len({result["hash"] for result in results}) == 1, f"the verification found different hashes: {results}"
    for node in cluster.nodes:
        assert node.status("store.divergence.intact") is True, f"{node.name} failed the integrity check"
        check_no_divergence(node)
    print(f"verification: hash {results[0]['hash']} on every node")


def run_oversized_statements(leader):
    """Returns the error or the stored rows of each statement."""
    outcomes = {}
    for sql in OVERSIZED_STATEMENTS:
        error = leader.request("POST", "/db/execute", [sql], timeout_s=TIMEOUT_S).error
        outcomes[sql] = error or leader.query("SELECT * FROM oversized")
        leader.execute("DROP TABLE IF EXISTS oversized", timeout_s=TIMEOUT_S)
    return outcomes


@pytest.mark.parametrize("architecture", [ARM64, ARMV7], ids=lambda architecture: architecture.name)
def test_mixed_cluster(make_cluster, emulate, seed, architecture):
    workload = Workload(seed)
    cluster = make_cluster(flags=["-extensions", "vec"])
    x86, _, arm = cluster.nodes
    emulate(arm, architecture)
    cluster.start(TIMEOUT_S)
    architectures = [node.status("runtime.GOARCH") for node in cluster.nodes]
    assert architectures == ["amd64", "amd64", architecture.goarch], f"the nodes run on {architectures}"
    x86.execute(*SCHEMA, timeout_s=TIMEOUT_S)
    transfer_leadership(cluster, x86)
    for sql in BULK_WRITES:
        x86.execute(sql, timeout_s=TIMEOUT_S)
    cluster.wait_converged(TIMEOUT_S)
    outcomes = {}
    directions = [(x86, arm, "x86-64 to ARM"), (arm, x86, "ARM to x86-64")]
    for leader, follower, direction in directions:
        transfer_leadership(cluster, leader)
        outcomes[leader] = run_oversized_statements(leader)
        workload.write_batch(follower)
        compare_nodes(cluster, workload, f"replication from {direction}")
    assert outcomes[arm] == outcomes[x86]
    for sender, receiver, direction in directions:
        transfer_snapshot(cluster, workload, sender, receiver)
        compare_nodes(cluster, workload, f"snapshot from {direction}")
    for leader, successor, direction in directions:
        fail_over(cluster, workload, leader, successor)
        compare_nodes(cluster, workload, f"failover from {direction}")
    verify(cluster)
