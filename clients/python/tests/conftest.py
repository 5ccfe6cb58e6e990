"""Fixtures for clusters and connections. The `quorlite_*` fixtures come from the package under test."""

import asyncio
import contextlib
import os
import shutil

import django_site
import pytest
from harness.cluster import Cluster
from harness.relay import Relay
from relayed_cluster import RelayedCluster
from secure_node import start_secure_node
from support import BlockingFacade

import quorlite
from quorlite._nodes import find_pool


@pytest.fixture(scope="session")
def quorlite_flags():
    # The server would otherwise release a leaked write lock after 5 seconds, and hide the leak.
    return ("-txn-lock-idle-timeout", "5m", "-txn-lock-timeout", "5m")


@pytest.fixture(autouse=True)
def forget_nodes():
    """Makes each test start like a new process."""
    find_pool.cache_clear()


@pytest.fixture
def make_cluster(tmp_path_factory):
    """Creates clusters that have not been started yet."""
    binary = shutil.which(os.environ.get("QUORLITED", "quorlited"))
    with contextlib.ExitStack() as stack:
        yield lambda size=3, flags=(): stack.enter_context(
            Cluster(size, binary, flags, directory=tmp_path_factory.mktemp("cluster"))
        )


@pytest.fixture(scope="module")
def shared_relayed_cluster(tmp_path_factory):
    binary = shutil.which(os.environ.get("QUORLITED", "quorlited"))
    with (
        Cluster(3, binary, directory=tmp_path_factory.mktemp("cluster")) as cluster,
        RelayedCluster(cluster) as relayed,
    ):
        yield relayed


@pytest.fixture
def relayed(shared_relayed_cluster):
    """A healthy `RelayedCluster` without a delay, which has the empty table `t`."""
    shared_relayed_cluster.set_round_trip(0)
    shared_relayed_cluster.wait_healthy()
    shared_relayed_cluster.cluster.leader().execute("DROP TABLE IF EXISTS t", "CREATE TABLE t (n)")
    return shared_relayed_cluster


@pytest.fixture
def add_database(quorlite_url):
    """Adds a database to Django's settings until the end of the test, and returns its connection."""
    with contextlib.ExitStack() as stack:
        yield lambda *args, **options: stack.enter_context(django_site.add_database(*args, **options))


@pytest.fixture(scope="session")
def secure_node(tmp_path_factory):
    with start_secure_node(tmp_path_factory.mktemp("secure")) as node:
        yield node


@pytest.fixture
def tls(secure_node):
    certificates = secure_node.directory / "certs"
    return {
        "ca_cert": certificates / "ca.pem",
        "client_cert": certificates / "app.pem",
        "client_key": certificates / "app.key",
    }


@pytest.fixture
def proxy(quorlite_url):
    with Relay(int(quorlite_url.rpartition(":")[2])) as proxy:
        yield proxy


@pytest.fixture
def connect(quorlite_url):
    """Opens blocking connections, by default to the shared node, and closes them after the test."""
    with contextlib.ExitStack() as stack:
        yield lambda url=quorlite_url, **options: stack.enter_context(
            contextlib.closing(quorlite.connect(url, **options))
        )


@pytest.fixture(params=["blocking", "asyncio"])
def connect_any(request, connect, quorlite_url):
    """Like `connect`, but runs the test once with each transport."""
    if request.param == "blocking":
        yield connect
        return
    with contextlib.closing(asyncio.new_event_loop()) as loop, contextlib.ExitStack() as stack:
        stack.callback(lambda: loop.run_until_complete(loop.shutdown_default_executor()))

        def connect_async(url=quorlite_url, **options):
            db = BlockingFacade(loop, loop.run_until_complete(quorlite.aio.connect(url, **options)))
            return stack.enter_context(contextlib.closing(db))

        yield connect_async


@pytest.fixture
def observer(connect):
    """An autocommit connection to the shared node, which has the table `t`."""
    db = connect(autocommit=True)
    db.execute("CREATE TABLE t (n UNIQUE)")
    return db
