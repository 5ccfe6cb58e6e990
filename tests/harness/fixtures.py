"""Fixtures for clusters, storage, test sizes, seeds and privileges. `pytest --fixtures` lists them."""

import contextlib
import os
import pathlib
import random
import subprocess

import pytest

from harness.cluster import LIBC, Cluster, Node, output
from harness.emulators import BUCKET, Server
from harness.tools import install_python_group

CLONE_FS = 0x200
CLONE_NEWNS = 0x20000
CLONE_NEWNET = 0x40000000


def pytest_addoption(parser):
    group = parser.getgroup("quorlite")
    group.addoption("--short", action="store_true", help="lower counts and durations; all checks still apply")
    group.addoption("--debug-simulator", type=pathlib.Path, help="a debug build of quorlite-sim; skips its build")
    group.addoption("--seed", type=int, help="repeat a randomized test with the seed that it printed")
    group.addoption(
        "--upgrade-from", type=pathlib.Path, help="the earlier server for the upgrade test; skips its build"
    )


@pytest.fixture(scope="session")
def scale(pytestconfig):
    """Selects a count or a duration, e.g. `scale(20, short=2)` is 20, or 2 with --short."""

    def select(full, *, short):
        assert short <= full, "--short may only lower a count or a duration"
        return short if pytestconfig.getoption("short") else full

    return select


@pytest.fixture
def seed(pytestconfig):
    """A new random seed, or the value of --seed."""
    value = pytestconfig.getoption("seed")
    if value is None:
        value = random.SystemRandom().randrange(1 << 32)
    print(f"repeat with --seed={value}")
    return value


@pytest.fixture(scope="session", autouse=True)
def _keep_failed_clusters(tmp_path_factory):
    Cluster.scratch_dir = tmp_path_factory.getbasetemp()


@pytest.fixture
def make_cluster(quorlited, tmp_path):
    """Creates a `Cluster` without starting it, e.g. `make_cluster(5, flags=["-fk"])`.

    Its nodes are killed after the test. If the test fails, their directories and logs remain in `tmp_path`.
    """
    clusters = []

    def make(size=3, *, binary=quorlited, **options):
        clusters.append(Cluster(size, binary, directory=tmp_path / f"cluster{len(clusters) + 1}", **options))
        return clusters[-1]

    yield make
    for cluster in clusters:
        cluster.kill_all()
    for cluster in clusters:
        cluster.check_no_alarm()


@pytest.fixture
def cluster(make_cluster):
    """A running cluster of three nodes."""
    return make_cluster().start()


@pytest.fixture
def node(make_cluster):
    """A running single node."""
    return make_cluster(1).start().leader()


@pytest.fixture
def s3(tmp_path):
    """A running S3 emulator with the empty bucket `emulators.BUCKET`."""
    command = [install_python_group("moto") / "moto_server", "-H", "127.0.0.1", "-p", "PORT"]
    with open(tmp_path / "s3.log", "wb") as log, Server(command, log) as server:
        assert server.request("PUT", f"/{BUCKET}") == 200
        yield server


@pytest.fixture(scope="session")
def namespaces():
    """Skips the test unless it runs as root and may create namespaces and mounts."""
    if os.geteuid() != 0:
        pytest.skip("requires root")
    probe = subprocess.run(
        ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "true"], capture_output=True, text=True
    )
    if probe.returncode != 0:
        pytest.skip(f"requires namespaces: {probe.stderr.strip()}")


@contextlib.contextmanager
def enter_namespace(name, flag):
    """Moves this thread, and the threads and processes that it starts, into a new namespace during the block."""
    # Returning to a mount namespace resets the working directory.
    with open(f"/proc/thread-self/ns/{name}") as original, contextlib.chdir("."):
        assert LIBC.unshare(flag) == 0
        try:
            yield
        finally:
            # The kernel refuses to return while another thread shares the working directory.
            assert LIBC.unshare(CLONE_FS) == 0
            assert LIBC.setns(original.fileno(), flag) == 0


@pytest.fixture
def private_mounts(namespaces):
    """Runs the test in its own mount namespace, so that its mounts disappear afterward."""
    with enter_namespace("mnt", CLONE_NEWNS):
        output("mount", "--make-rprivate", "/")
        yield


@pytest.fixture
def private_network(namespaces):
    """Runs the test in its own network namespace, which has only a loopback interface. Install tools before."""
    with enter_namespace("net", CLONE_NEWNET):
        output("ip", "link", "set", "lo", "up")
        yield


@pytest.fixture
def start_production_node(request, namespaces, quorlited, shell, tmp_path, monkeypatch):
    """Runs `quorlited setup cluster db1.lan` in `tmp_path`, and returns a function that starts the node.

    The function enters private namespaces, where the addresses in the documentation work. Install tools before.
    """
    for program in (quorlited, shell):
        monkeypatch.setenv("PATH", str(program.parent), prepend=os.pathsep)
    output(quorlited, "setup", "cluster", "--name", "shop", "db1.lan", cwd=tmp_path)
    node = Node("db1.lan", tmp_path / "db1.lan", quorlited, (4001, 4002))
    node.host = "db1.lan"
    node.ca = tmp_path / "cluster/ca.pem"
    node.user = ("admin", (tmp_path / "cluster/clients/admin.password").read_text().strip())

    def start():
        request.getfixturevalue("private_mounts")
        request.getfixturevalue("private_network")
        (tmp_path / "hosts").write_text("127.0.0.1 localhost db1.lan\n")
        output("mount", "--bind", tmp_path / "hosts", "/etc/hosts")
        service = 'cd "$1" && . ./cluster.conf && exec "$0" $QUORLITED_CLUSTER_FLAGS "$2"'
        node.launch(["sh", "-c", service, quorlited, tmp_path / "cluster/hosts/db1.lan", node.data]).wait_ready()
        return node

    yield start
    node.kill()
