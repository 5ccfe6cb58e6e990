"""Applications use a read replica that is 150 ms from its leader.

Python, Go, Java and @libsql/client read without crossing the link, see their own writes, and keep reading after the
replica has restarted offline.

Each program in clients/ takes the replica's address, and responds to each line of its input with the number of rows:

    write         inserts a row, and then counts
    commit        inserts a row in a transaction, and then counts
    read          counts
    transaction   counts in a read-only transaction
"""

import contextlib
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from harness.cluster import ROOT, output, wait_for
from harness.java import JVM_OPTIONS, build_class_path
from harness.relay import Relay
from harness.tools import install_debian_packages

pytestmark = pytest.mark.clients

CLIENTS = pathlib.Path(__file__).parent / "replica_clients"
ROUND_TRIP_S = 0.150


def build_python(_directory):
    return [sys.executable, CLIENTS / "counter.py"]


def build_go(directory):
    install_debian_packages({"go": "golang-go"})
    output("go", "build", "-o", directory / "counter", CLIENTS / "counter.go", cwd=ROOT / "clients/go")
    return [directory / "counter"]


def build_java(_directory):
    return ["java", *JVM_OPTIONS, "--class-path", build_class_path(), CLIENTS / "Counter.java"]


def build_libsql(directory):
    install_debian_packages({"npm": "npm"})
    for name in ("package.json", "package-lock.json"):
        shutil.copy(ROOT / "tests/ecosystem/clients/libsql-js" / name, directory)
    output("npm", "ci", "--ignore-scripts", "--no-audit", cwd=directory)
    return ["node", shutil.copy(CLIENTS / "counter.mjs", directory)]


@contextlib.contextmanager
def run_client(command, replica):
    """Yields a function that sends one line to the program, and returns the number that it prints."""
    command = [*command, f"127.0.0.1:{replica.http_port}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def send(line):
            print(line, file=process.stdin, flush=True)
            response = process.stdout.readline()
            assert response, f"the client failed to run {line!r}"
            return int(response)

        yield send
    assert process.returncode == 0


def count_reads(node, levels):
    """Returns the number of reads on `node` whose level matches the pattern `levels`."""
    metrics = node.request("GET", "/metrics").body.decode()
    return sum(map(int, re.findall(rf'^quorlite_reads_total{{level="(?:{levels})"}} (\d+)', metrics, re.MULTILINE)))


@pytest.mark.parametrize(
    ("build", "flags"),
    [
        pytest.param(build_python, [], id="python"),
        pytest.param(build_go, [], id="go"),
        pytest.param(build_java, [], id="java"),
        # This client cannot send a level.
        pytest.param(build_libsql, ["-default-read-level", "none"], id="libsql"),
    ],
)
def test_client_reads_locally_and_offline(make_cluster, tmp_path, scale, build, flags):
    command = build(tmp_path)
    (leader,) = make_cluster(1).nodes
    (replica,) = make_cluster(1, flags=["-raft-non-voter", *flags]).nodes
    replica.name = "replica"
    with Relay(leader.raft_port) as to_leader, Relay(replica.raft_port) as to_replica:
        to_leader.round_trip_s = to_replica.round_trip_s = ROUND_TRIP_S
        leader.start(["-raft-adv-addr", to_leader.address]).wait_ready()
        leader.execute("CREATE TABLE t(v)")
        replica.flags += ["-raft-adv-addr", to_replica.address, "-join", to_leader.address]
        replica.start().wait_ready()

        def count_remote_reads():
            return count_reads(leader, r"\w+") + count_reads(replica, "weak|linearizable|strong")

        with run_client(command, replica) as send:
            rows = 0
            for line in ["write", "write", "commit"] * scale(20, short=3):
                rows += 1
                assert send(line) == rows, f"the client missed its own {line}"

            local_reads, remote_reads = count_reads(replica, "none"), count_remote_reads()
            assert send("read") == send("transaction") == rows
            assert count_reads(replica, "none") >= local_reads + 2
            assert count_remote_reads() == remote_reads

            # Stopping the leader also keeps the client from failing over to it.
            leader.kill()
            replica.kill()
            replica.start()
            path = "/db/query?level=none&q=SELECT+1"
            wait_for(lambda: (response := replica.try_get(path)) and not response.error, "the restarted replica")
            assert send("transaction") == send("read") == rows

        with run_client(command, replica) as send:
            assert send("read") == send("transaction") == rows
