"""The node behind the relay."""

import pytest

from harness.cluster import Cluster

# The node would otherwise release a leaked write lock after 5 seconds, and hide the leak.
FLAGS = ("-txn-lock-idle-timeout", "5m", "-txn-lock-timeout", "5m")


@pytest.fixture(scope="module")
def node(quorlited, tmp_path_factory):
    """A running single node, which the scenarios of a file share."""
    cluster = Cluster(1, quorlited, FLAGS, directory=tmp_path_factory.mktemp("contract"))
    yield cluster.start().nodes[0]
    cluster.kill_all()
