"""Tests the limits that only a 32-bit server has, and the ARMv7 packages. `test_arm.py` compares the results of SQL.

qemu offers more address space than a device, so these tests count threads instead of waiting for a crash.
"""

import concurrent.futures
import contextlib
import io
import json
import re
import shutil
import socket
import struct
import subprocess
import tarfile

import psutil
import pytest

from harness import packages
from harness.cluster import ROOT, format_request, output, wait_for
from harness.platforms import ARMV7, GLIBC_MIN, zigbuild
from harness.tools import install_debian_packages

pytestmark = pytest.mark.platforms


# An unoptimized server under emulation is slow.
TIMEOUT_S = 120
THREADS_MAX = 110
ENDLESS_QUERY = json.dumps(
    ["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"]
).encode()


@pytest.fixture
def arm(make_cluster, emulate):
    """A running single node on ARMv7, with the table `item`."""
    cluster = make_cluster(1)
    emulate(cluster.nodes[0], ARMV7)
    node = cluster.start(TIMEOUT_S).leader(TIMEOUT_S)
    node.execute("CREATE TABLE item(value)")
    return node


@pytest.fixture
def send(arm):
    """Sends bytes on a new connection, and returns its socket, which stays open until the test ends."""
    with contextlib.ExitStack() as sockets:

        def connect_and_send(data):
            stream = sockets.enter_context(socket.create_connection((arm.host, arm.http_port), TIMEOUT_S))
            stream.sendall(data)
            return stream

        yield connect_and_send


def begin_transaction(node, sql):
    begun = node.request("POST", "/db/transaction", {"mode": "concurrent"})
    headers = {"X-Quorlite-Transaction": begun.json()["transaction"]}
    assert node.request("POST", "/db/request", [sql], headers).error is None
    return headers


def test_slow_reads_and_transactions(arm, send):
    process = psutil.Process(arm.process.pid)
    committing, *others = [begin_transaction(arm, "INSERT INTO item VALUES('transaction')") for _ in range(100)]
    reads = [send(format_request("POST", "/db/query", ENDLESS_QUERY)) for _ in range(300)]
    wait_for(lambda: process.num_threads() > 30, "the reads to start", TIMEOUT_S)
    assert arm.request("POST", "/db/request", ["INSERT INTO item VALUES('late')"], committing, TIMEOUT_S).error is None
    statements = [send(format_request("POST", "/db/request", ENDLESS_QUERY, headers)) for headers in others]

    def write_and_wait_for_rejection():
        committed = arm.request("POST", "/db/transaction/commit", b"", committing, TIMEOUT_S)
        assert committed.status == 200, committed.body
        arm.execute("INSERT INTO item VALUES('write')", timeout_s=TIMEOUT_S)
        assert reads[-1].recv(12) == b"HTTP/1.1 503"

    peak = 0
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write_and_wait_for_rejection)
        while concurrent.futures.wait([writing], timeout=0.02).not_done:
            peak = max(peak, process.num_threads())
        writing.result()
    print(f"peak: {peak} threads")
    assert 0 < peak <= THREADS_MAX
    for stream in [*reads, *statements]:
        stream.close()
    assert arm.query("SELECT value FROM item", timeout_s=TIMEOUT_S) == [["transaction"], ["late"], ["write"]]


def test_stalled_backups_leave_threads_for_other_work(arm, send):
    arm.execute("INSERT INTO item VALUES(zeroblob(16 << 20))", timeout_s=TIMEOUT_S)
    statuses = [send(format_request("GET", "/db/backup")).recv(12) for _ in range(40)]
    assert set(statuses) == {b"HTTP/1.1 200", b"HTTP/1.1 503"}
    assert arm.request("GET", "/status").status == 200


def test_declared_lengths_do_not_exhaust_the_address_space(arm, send):
    upload = format_request("POST", "/db/execute", headers={"Content-Length": 100 << 20})
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "a2V5"}
    for _ in range(60):
        send(upload + b" " * 100_000)
    for _ in range(300):
        stream = send(format_request("GET", "/", headers=upgrade))
        assert stream.recv(4096).startswith(b"HTTP/1.1 101")
        stream.sendall(struct.pack("!BBQI", 0x81, 0xFF, 16 << 20, 0))
    arm.execute("INSERT INTO item VALUES(1)", timeout_s=TIMEOUT_S)

    # An authenticated client can still send a large frame, even together with its first message.
    stream = send(format_request("GET", "/", headers=upgrade))
    stream.recv(4096)
    request = {"type": "request", "request_id": 1, "request": {"type": "open_stream", "stream_id": 1}}
    texts = [b'{"type": "hello"}', json.dumps(request).encode() + b" " * 100_000]
    stream.sendall(b"".join(struct.pack("!BBQI", 0x81, 0xFF, len(text), 0) + text for text in texts))
    with stream.makefile("rb") as responses:
        for expected in ("hello_ok", "response_ok"):
            _, length = responses.read(2)
            assert json.loads(responses.read(length))["type"] == expected


def test_upload_length_has_64_bits(send):
    upload = format_request("POST", "/db/load", headers={"Content-Length": 1 << 50})
    assert send(upload).recv(12) == b"HTTP/1.1 507"


def test_database_larger_than_4_gib(make_cluster, emulate):
    node = make_cluster(1).start().leader()
    node.execute("CREATE TABLE ballast(value)")
    for _ in range(129):
        node.execute("INSERT INTO ballast VALUES(zeroblob(32 << 20))", query="?timeout=2m", timeout_s=TIMEOUT_S)
    node.execute("CREATE TABLE item(value)", "INSERT INTO item VALUES('from x86-64')")
    ((offset,),) = node.query(
        "SELECT (rootpage - 1) * page_size FROM sqlite_schema, pragma_page_size WHERE name = 'item'"
    )
    assert offset > 1 << 32
    assert node.terminate(TIMEOUT_S) == 0

    emulate(node, ARMV7)
    node.start().wait_ready(TIMEOUT_S)
    node.execute("INSERT INTO item VALUES('from ARMv7')", timeout_s=TIMEOUT_S)
    # This write fills the WAL, which triggers a checkpoint.
    node.execute("INSERT INTO ballast VALUES(zeroblob(32 << 20))", query="?timeout=2m", timeout_s=TIMEOUT_S)
    (database,) = node.data.glob("db/*/db.sqlite")

    def is_row_in_database_file():
        with open(database, "rb") as file:
            file.seek(offset)
            return b"from ARMv7" in file.read(4096)

    wait_for(is_row_in_database_file, "a checkpoint", TIMEOUT_S)
    # Let the WAL restart.
    node.execute("INSERT INTO ballast VALUES(1)", timeout_s=TIMEOUT_S)
    node.kill()
    node.start().wait_ready(TIMEOUT_S)
    assert node.query("SELECT value FROM item") == [["from x86-64"], ["from ARMv7"]]


def test_year_2040(build_programs, make_cluster):
    """Checks the behavior that docs/getting-started/installation.md describes for glibc 2.34 or later."""
    faketime = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"
    # The library changes the clock of qemu, which must therefore be linked dynamically.
    install_debian_packages({faketime: "libfaketime", "qemu-arm": "qemu-user"})
    qemu = ["qemu-arm", "-U", "LD_PRELOAD", *ARMV7.install_runner()[1:]]
    (node,) = make_cluster(1, binary=build_programs(ARMV7) / "quorlited").nodes
    node.env = {"LD_PRELOAD": faketime, "FAKETIME": "@2040-06-01 12:00:00", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
    launch = node.launch
    node.launch = lambda args: launch([*qemu, *args])
    node.start().wait_ready(TIMEOUT_S)
    node.execute("CREATE TABLE item AS SELECT strftime('%Y') AS year")
    ((written, read),) = node.query("SELECT year, strftime('%Y') FROM item")
    assert written == "2040"
    assert read != "2040", "reads now have the correct time; update the documentation"


def test_frozen_formats(namespaces, tmp_path):
    # Some tests start the server, so the kernel must know qemu. Since Linux 6.7, a user namespace has its own registry.
    qemu, _, libraries, *_ = ARMV7.install_runner()
    rule = rf":armv7:M:18:\x{ARMV7.elf_machine:02x}\x00::{shutil.which(qemu)}:"
    register = 'mount -t binfmt_misc none "$0" && printf %s "$1" >"$0/register" && shift && exec "$@"'
    runner = ["unshare", "--map-root-user", "--mount", "sh", "-c", register, tmp_path, rule]
    runner += ["env", f"QEMU_LD_PREFIX={libraries}"]
    messages = zigbuild(ARMV7.rust_target, "--tests", "--message-format", "json-render-diagnostics")
    passed_count = 0
    for message in map(json.loads, messages.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            crate = message["manifest_path"].removesuffix("Cargo.toml")
            command = [*runner, message["executable"], "frozen_format"]
            done = subprocess.run(command, cwd=crate, stdout=subprocess.PIPE, text=True)
            assert done.returncode == 0, done.stdout
            # The filter also selects the other tests of a module that is named `frozen_formats`.
            passed_count += len(re.findall(r"\bfrozen_format\w* \.\.\. ok\n", done.stdout))
    assert passed_count == len(output("git", "grep", "fn frozen_format", "crates").splitlines())


def test_packages(build_programs, namespaces, tmp_path):
    out, root = tmp_path / "out", tmp_path / "root"
    output(ROOT / "scripts/package", "--bin-dir", build_programs(ARMV7), "--out", out)
    packages.check_packages(out)
    (deb,) = out.glob("*_armhf.deb")
    assert output("dpkg-deb", "--field", deb, "Architecture") == "armhf"
    assert f"libc6 (>= {GLIBC_MIN})" in output("dpkg-deb", "--field", deb, "Depends")

    (image,) = out.glob("*-image-armv7.tar")
    files = packages.read_tar(image.read_bytes())
    (manifest,) = json.loads(files["manifest.json"])
    config = json.loads(files[manifest["Config"]])
    assert (config["architecture"], config["variant"]) == ("arm", "v7")
    for layer in manifest["Layers"]:
        with tarfile.open(fileobj=io.BytesIO(files[layer])) as tar:
            # The default filter rejects absolute symbolic links.
            tar.extractall(root, filter="fully_trusted")
    # The programs must find all their libraries in the image.
    shutil.copy(shutil.which(ARMV7.install_runner()[0]), root / "qemu")
    for command in (["/bin/quorlited", "-version"], ["/bin/quorlite", "--version"], ["/bin/sh", "-c", "true"]):
        output("chroot", root, "/qemu", *command)
