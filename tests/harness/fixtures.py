"""Fixtures for clusters, test sizes, seeds and privileges. `pytest --fixtures` lists them."""

import os
import random
import subprocess

import pytest

from harness.cluster import Cluster


def pytest_addoption(parser):
    group = parser.getgroup("quorlite")
    group.addoption("--short", action="store_true", help="lower counts and durations; all checks still apply")
    group.addoption("--seed", type=int, help="repeat a randomized test with the seed that it printed")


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


@pytest.fixture
def cluster(make_cluster):
    """A running cluster of three nodes."""
    return make_cluster().start()


@pytest.fixture
def node(make_cluster):
    """A running single node."""
    return make_cluster(1).start().leader()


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
