"""Bad input produces a clear message and the right exit code, loses no data and leaves the cluster running."""

import os
import pathlib
import random
import shutil
import socket
import sqlite3
import subprocess
import time

import pytest

from harness.cluster import Node, format_request, free_ports, wait_for

pytestmark = pytest.mark.robustness


EXIT_S = 15.0
HOSTILE_S = 60.0
# How long a statement with a timeout of 2 seconds may block other writes.
BLOCKED_S = 5.0
BIG_BODY = 64 * 1024 * 1024


def run(args, timeout_s=EXIT_S):
    """Runs the server until it exits. Returns its exit code and output."""
    try:
        done = subprocess.run(list(map(str, args)), stdin=subprocess.DEVNULL, capture_output=True, timeout=timeout_s)
    except subprocess.TimeoutExpired:
        return None, "still running"
    return done.returncode, (done.stdout + done.stderr).decode(errors="replace")


def expect_exit(what, args, code, *parts):
    """Runs the server, and checks its exit code and that its message contains each of `parts`."""
    found, text = run(args)
    assert found == code, f"{what}: exit {found}, not {code}: {text[-300:]}"
    for part in parts:
        assert part.lower() in text.lower(), f"{what}: the message does not contain {part!r}: {text[-300:]}"
    assert "panicked" not in text, f"{what}: panicked: {text[-300:]}"


class KnownCluster:
    """A three-node cluster with known contents, which must survive the bad input."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.rows = 0
        self.leader.execute("CREATE TABLE kept(k INTEGER, v TEXT)")
        self.write(20)

    @property
    def leader(self):
        return self.cluster.leader()

    @property
    def follower(self):
        return self.cluster.followers()[0]

    def write(self, count):
        for _ in range(count):
            self.leader.execute(["INSERT INTO kept VALUES(?, ?)", self.rows, f"marker-{self.rows:06d}-end"])
            self.rows += 1

    def check_alive(self, what):
        """Checks that the cluster accepts a write and that every node has exactly the acknowledged rows."""
        for node in self.cluster.nodes:
            assert node.is_running(), f"{what}: {node.name} exited: {node.log_tail()}"
        self.write(1)
        self.cluster.wait_converged()
        expected = [[k, f"marker-{k:06d}-end"] for k in range(self.rows)]
        for node in self.cluster.nodes:
            found = node.query("SELECT k, v FROM kept ORDER BY k")
            assert found == expected, f"{what}: {node.name} has {len(found)} of {self.rows} rows"
        self.cluster.check_equal()


@pytest.fixture
def known(cluster):
    return KnownCluster(cluster)


def ports():
    http, raft = free_ports(2)
    return ["-http-addr", f"127.0.0.1:{http}", "-raft-addr", f"127.0.0.1:{raft}"]


# ---- the command line


def test_flags(quorlited, tmp_path):
    data = tmp_path / "flags"
    expect_exit("an unknown flag", [quorlited, "-bogus", data], 2, "bogus")
    expect_exit("a missing value", [quorlited, "-node-id"], 2, "flag needs an argument: -node-id")
    expect_exit("a bad number", [quorlited, "-raft-snap", "many", data], 2, 'invalid value "many" for flag -raft-snap')
    expect_exit("a bad boolean", [quorlited, "-fk=maybe", data], 2, 'invalid boolean value "maybe" for -fk')
    expect_exit("no directory", [quorlited, "-node-id", "x"], 1, "data directory path is required")
    expect_exit("arguments after the directory", [quorlited, data, "more"], 1, "are not accepted")
    expect_exit("one address for two ports", [quorlited, "-http-addr", "localhost:4002", data], 1, "4002")
    expect_exit("no backup configuration", [quorlited, "-auto-backup", "x.json", data], 1, "read x.json")
    expect_exit("help", [quorlited, "-h"], 0, "usage")
    expect_exit("version", [quorlited, "-version"], 0, "sqlite")
    assert not data.exists(), "a rejected command line created the data directory"


# ---- directories


def test_unwritable(quorlited, tmp_path):
    file = tmp_path / "file"
    file.write_text("in the way")
    expect_exit("a file in the path", [quorlited, *ports(), file / "data"], 1, str(file))
    expect_exit("a file as directory", [quorlited, *ports(), file], 1, str(file))
    expect_exit("a read-only location", [quorlited, *ports(), "/proc/quorlite"], 1, "/proc/quorlite")


def test_foreign_directory(quorlited, tmp_path):
    rqlite = tmp_path / "rqlite"
    rqlite.mkdir()
    (rqlite / "raft.db").write_bytes(b"\0" * 4096)
    expect_exit("rqlite's directory", [quorlited, *ports(), rqlite], 1, "raft.db")
    assert (rqlite / "raft.db").read_bytes() == b"\0" * 4096, "rqlite's log was changed"
    fine = tmp_path / "fine"
    (fine / "data").mkdir(parents=True)
    (fine / "data" / "notes.txt").write_text("unrelated")
    node = Node("n1", fine, quorlited, free_ports(2)).start()
    try:
        node.wait_ready()
        assert (node.data / "notes.txt").exists(), "an unrelated file is gone"
        database = pathlib.Path(node.status("store.sqlite3.path"))
    finally:
        node.kill()
    for file in database.parent.glob(database.name + "*"):
        file.unlink()
    with sqlite3.connect(database) as db:
        db.execute("CREATE TABLE t(x)")
    db.close()
    expect_exit(
        "a database from another program", [quorlited, *ports(), node.data], 1, database.name, "not created by Quorlite"
    )


@pytest.mark.usefixtures("private_mounts")
def test_full_disk(make_cluster):
    """Writes until the disk is full. Reads must keep working, and a restart must either succeed or report the full
    disk.
    """
    (node,) = make_cluster(1).nodes
    node.data.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", node.data], check=True)
    node.start().wait_ready()
    node.execute("CREATE TABLE t(k INTEGER, b BLOB)")
    done, error = 0, None
    while error is None and done < 2000:
        response = node.request("POST", "/db/execute", [["INSERT INTO t VALUES(?, randomblob(100000))", done]])
        error = response.error
        done += error is None
    assert error is not None, "wrote 200 MB to a 96 MB disk without an error"
    print(f"   full after {done} rows: {error}")
    assert any(word in error.lower() for word in ("space", "full", "disk")), (
        f"the error does not mention disk space: {error}"
    )
    if node.is_running():
        assert node.query("SELECT count(*) FROM t") == [[done]], "a row is missing"
    node.kill()
    node.start()
    wait_for(lambda: node.is_ready() or not node.is_running(), "start on the full disk", HOSTILE_S)
    if node.is_running():
        assert node.query("SELECT count(*) FROM t")[0][0] in (done, done + 1), "a row is missing"
    else:
        assert "space" in node.log_tail(20).lower(), f"exited without mentioning disk space: {node.log_tail()}"


def test_two_processes(quorlited, known):
    node = known.follower
    started = time.monotonic()
    expect_exit("a second process on one directory", [quorlited, *ports(), node.data], 1, str(node.data.name))
    assert time.monotonic() - started < EXIT_S, "the second process blocked instead of exiting"
    known.check_alive("two processes")


def test_port_in_use(quorlited, tmp_path, known):
    taken = known.leader
    http, raft = f"127.0.0.1:{taken.http_port}", f"127.0.0.1:{taken.raft_port}"
    free = f"127.0.0.1:{free_ports(1)[0]}"
    data = tmp_path / "ports"
    expect_exit("an HTTP port in use", [quorlited, "-http-addr", http, "-raft-addr", free, data], 1, http, "in use")
    expect_exit("a Raft port in use", [quorlited, "-http-addr", free, "-raft-addr", raft, data], 1, raft, "in use")


# ---- requests

BAD_BODIES = [
    (b"", "invalid JSON body"),
    (b'["SELECT 1"', "invalid JSON body"),
    (b'[["INSERT INTO kept VALUES(?, ?)", 1, "x', "invalid JSON body"),
    (b'["SELECT 1" "SELECT 2"]', "invalid JSON body"),
    (b"{}", "invalid request"),
    (b"null", "invalid request"),
    (b"[7]", "invalid request"),
    (b"[[]]", "invalid request"),
    (b"[[7]]", "invalid request"),
    (b"[]", "no statements"),
    (b'[["SELECT ?", ["x"]]]', "unsupported type string"),
    (b'[["SELECT ?", [300]]]', "unsupported type 300"),
    (b'[["SELECT ?", 1e999]]', "invalid number 1e999"),
    (b"[" * 100_000, "invalid"),
    (b'["' + b"\xff\xfe" * 100, "invalid JSON body"),
]


def test_json_bodies(known):
    for node in known.cluster.nodes:
        for body, text in BAD_BODIES:
            for path in ("/db/execute", "/db/query", "/db/request"):
                response = node.request("POST", path, body)
                message = response.body.decode(errors="replace")
                assert response.status == 400 and text in message, (
                    f"{path} {body[:40]!r}: {response.status} {message[:200]}"
                )
    known.check_alive("bad JSON")


def test_huge_json(known):
    big = b'[["SELECT ?", "' + b"x" * BIG_BODY + b'"]]'
    for body in (big, big[:-3]):
        response = known.leader.request("POST", "/db/query", body, timeout_s=HOSTILE_S)
        assert response.status in (200, 400, 413), (
            f"{len(body)} bytes of JSON: {response.status} {response.body[:200]!r}"
        )
        assert response.status != 200 or body is big, "a huge truncated body was accepted"
    hang_up_inside_a_body(known.leader)
    known.check_alive("huge JSON")


def hang_up_inside_a_body(node):
    with socket.create_connection(("127.0.0.1", node.http_port)) as peer:
        partial_body = b'[["INSERT INTO kept VALUES(1, 2)"]'
        peer.sendall(format_request("POST", "/db/execute", partial_body, {"Content-Length": 1000}))


ENDLESS = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c)"

HOSTILE = [
    f"{ENDLESS} INSERT INTO kept SELECT x, 'x' FROM c",
    f"{ENDLESS} UPDATE kept SET v = (SELECT count(*) FROM c)",
    f"CREATE TABLE many AS {ENDLESS} SELECT x FROM c",
    "INSERT INTO kept SELECT 1, count(*) FROM kept a, kept b, kept c, kept d, kept e, kept f, kept g",
    "INSERT INTO kept VALUES(1, zeroblob(3000000000))",
    "INSERT INTO kept SELECT 1, replace(hex(zeroblob(500000000)), '0', 'xxxxxxxxxxxxxxxx')",
    "INSERT INTO kept SELECT 1, group_concat(hex(randomblob(1000000))) FROM kept a, kept b, kept c",
    "CREATE TABLE x(a REFERENCES sqlite_quorlite)",
    "ALTER TABLE sqlite_quorlite ADD COLUMN x",
    "INSERT INTO kept SELECT rootpage, name FROM sqlite_schema",
    "CREATE INDEX i ON kept(k) WHERE v LIKE 'a%'; BEGIN; DROP INDEX i; PRAGMA case_sensitive_like=ON; ROLLBACK",
    "UPDATE sqlite_quorlite SET rowid = 7",
    "ATTACH 'other.db' AS other",
    "PRAGMA journal_mode = DELETE",
    "BEGIN",
    f"VACUUM INTO ({ENDLESS} SELECT max(x) FROM c)",
    "INSERT INTO kept SELECT 1, sum(length(hex(zeroblob(1000000 + a.k + b.k))))"
    " FROM kept a, kept b, kept c, kept d, kept e",
]


def test_hostile_statements(known):
    for sql in HOSTILE:
        started = time.monotonic()
        response = known.leader.request("POST", "/db/execute?db_timeout=2s", [sql], timeout_s=HOSTILE_S)
        assert response.has_outcome_in_body and response.error, f"{sql}: {response.status} {response.body[:200]!r}"
        took = time.monotonic() - started
        print(f"   {took:.2f} s {response.error[:60]!r} for {sql[:60]}")
        assert took < BLOCKED_S, f"{sql}: blocked writes for {took:.1f} s"
        known.check_alive(sql)


def test_hostile_reads(known):
    """An endless read must not block writes or outlive its client."""
    sql = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"
    response = known.leader.request("POST", "/db/query?db_timeout=500ms", [sql], timeout_s=HOSTILE_S)
    assert response.error, f"expected an error for the endless read: {response.body[:200]!r}"
    try:
        known.leader.request("POST", "/db/query?level=none", [sql], timeout_s=1.0)
    except OSError:
        pass
    known.check_alive("an endless read")


def test_garbage_peer(known):
    rng = random.Random(1)
    payloads = [b"", b"GET / HTTP/1.1\r\n\r\n", b"\xff" * 64, b"\0" * 4096, rng.randbytes(100_000)]
    payloads += [bytes([first]) + rng.randbytes(200) for first in range(256)]
    for node in known.cluster.nodes:
        for payload in payloads:
            try:
                with socket.create_connection(("127.0.0.1", node.raft_port), timeout=5) as peer:
                    peer.sendall(payload)
            except OSError:
                continue
    known.check_alive("a peer that sends garbage")


# ---- corruption


def find_marker(directory, text):
    """Returns (file, offset) of the last occurrence of `text` in the log files under `directory`."""
    for path in sorted(directory.rglob("*"), key=lambda path: path.stat().st_mtime, reverse=True):
        if path.is_file() and "sqlite" not in path.name:
            at = path.read_bytes().rfind(text.encode())
            if at >= 0:
                return path, at
    raise AssertionError(f"the log does not contain {text}")


def flip_bit(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)
        file.seek(at)
        file.write(bytes([byte[0] ^ 0x40]))


def expect_check(binary, node, code, *parts):
    """Runs `quorlited check` on a stopped node, and checks its exit code and the corruption that it reports."""
    done = subprocess.run([binary, "check", node.data], stdin=subprocess.DEVNULL, capture_output=True, timeout=EXIT_S)
    text = (done.stdout + done.stderr).decode(errors="replace")
    assert done.returncode == code, f"check exited with {done.returncode}, not {code}: {text[-1000:]}"
    corrupt_lines = [line for line in text.splitlines() if line.startswith("CORRUPT")]
    assert bool(corrupt_lines) == (code == 1), f"check exited with {code}: {text[-1000:]}"
    for part in parts:
        assert any(part in line for line in corrupt_lines), f"check does not report {part!r}: {text[-1000:]}"


def test_log_corrupt_in_the_middle(quorlited, tmp_path, known):
    # Write at least two batches after the corrupt one. Corruption in the last batch looks the same as a torn write.
    for _ in range(3):
        known.write(10)
        known.cluster.wait_converged()
    node = known.follower
    node.kill()
    expect_check(quorlited, node, 0)
    backup = tmp_path / "safe"
    shutil.copytree(node.data, backup, symlinks=True)
    path, at = find_marker(node.data, f"marker-{known.rows - 25:06d}-end")
    flip_bit(path, at)
    expect_check(quorlited, node, 1, f"{path.name} at offset ")
    node.start()
    wait_for(lambda: not node.is_running(), f"{node.name} to exit because of its corrupt log", EXIT_S)
    text = node.log_tail(20)
    assert node.process.returncode == 1, f"exit {node.process.returncode} on a corrupt log: {text}"
    assert path.name in text and any(c.isdigit() for c in text), (
        f"the message does not give the file and offset: {text}"
    )
    known.write(1)
    shutil.rmtree(node.data)
    backup.rename(node.data)
    node.start()
    node.wait_ready()
    known.check_alive("a corrupt log")


def test_log_corrupt_at_its_end(quorlited, known):
    known.write(1)
    known.cluster.wait_converged()
    node = known.follower
    node.kill()
    path, at = find_marker(node.data, f"marker-{known.rows - 1:06d}-end")
    flip_bit(path, at)
    expect_check(quorlited, node, 0)
    node.start()
    node.wait_ready()
    known.check_alive("a torn tail")


def purge_log(node):
    """Removes the oldest log entries. With a complete log, a node would rebuild its database instead of resyncing."""
    node.request("POST", "/snapshot?trailing_logs=1", timeout_s=60)
    wait_for(lambda: node.status("store.raft.purged_index"), f"{node.name} to purge its log")


def test_wal_corrupt(quorlited, known):
    """After a checkpoint, a WAL that SQLite would ignore as invalid is detected, and the node resyncs."""
    node = known.follower
    database = pathlib.Path(node.status("store.sqlite3.path"))
    floor = database.with_suffix(".floor")
    purge_log(node)
    for _ in range(60):
        if floor.exists():
            break
        known.write(50)
    known.cluster.wait_converged()
    node.kill()
    assert floor.exists(), "the WAL was never checkpointed"
    path = database.with_name(database.name + "-wal")
    flip_bit(path, 18)
    expect_check(quorlited, node, 1, f"{path.name} at offset 0")
    node.start()
    expect_resync(node, f"{path.name} is corrupt at offset 0")
    known.check_alive("a corrupt WAL")


def expect_resync(node, reason):
    """Checks that a node that started with an unusable database resyncs and reports `reason`."""
    node.wait_ready(HOSTILE_S)
    status = node.status("store.divergence")
    assert reason in str(status), f"{node.name} does not report {reason!r}: {status}"
    assert status["resyncs"] == 1, f"{node.name} did not resync: {status}"


def test_page_corrupt(quorlited, known):
    """A node with a corrupt database resyncs. Until then, it returns errors."""
    node = known.follower
    path = pathlib.Path(node.status("store.sqlite3.path"))
    purge_log(node)
    assert node.terminate() == 0, f"SIGTERM: {node.log_tail()}"
    # Empty the WAL, or SQLite would read intact copies of the pages from it.
    with sqlite3.connect(path) as db:
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    db.close()
    size = path.stat().st_size
    with open(path, "r+b") as file:
        for at in range(4096, size, 4096):
            file.seek(at)
            file.write(os.urandom(2048))
    expect_check(quorlited, node, 1, path.name)
    node.start()
    expect_resync(node, "")
    known.check_alive("a corrupt database page")
