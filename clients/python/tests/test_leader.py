"""Which node receives a request: the leader if the driver may follow it, and otherwise the listed node."""

import contextlib
import socket
import time

import pytest
from harness.cluster import wait_for
from support import run_python

import quorlite
from quorlite import _nodes


def find_relay(relayed, db, sql="INSERT INTO t VALUES (1)"):
    """Runs `sql`, and returns the relay through which it went."""
    with relayed.record() as requests:
        db.execute(sql).fetchall()
    return requests[-1].relay


def wait_for_leader(relayed, db):
    leader = relayed.leader
    wait_for(lambda: find_relay(relayed, db) is leader, "a request to the leader")


def check_stays(relayed, db, relay):
    # A search for the leader would start with the first request, and take milliseconds.
    for _ in range(10):
        assert find_relay(relayed, db) is relay
        time.sleep(0.05)


def test_new_work_follows_the_leader_and_open_transactions_stay(relayed, connect_any):
    follower, next_leader = relayed.followers
    with contextlib.ExitStack() as stack:
        relayed.leader.is_passing.clear()
        stack.callback(relayed.leader.is_passing.set)
        db, in_transaction = (connect_any(follower.url, autocommit=True) for _ in range(2))
        in_transaction.execute("BEGIN CONCURRENT")
    wait_for_leader(relayed, db)
    assert find_relay(relayed, db, "SELECT 1") is relayed.leader
    for sql in ("SELECT 1", "UPDATE t SET n = 1 WHERE 0", "COMMIT"):
        assert find_relay(relayed, in_transaction, sql) is follower
    assert find_relay(relayed, in_transaction) is relayed.leader
    relayed.transfer_leadership(next_leader)
    wait_for_leader(relayed, db)


@pytest.mark.parametrize("begin", ["BEGIN", "begin deferred transaction"])
def test_first_write_after_a_plain_begin_locks_the_current_leader(relayed, connect, begin):
    db = connect(relayed.leader.url, autocommit=True)
    db.execute(begin)
    assert db.in_transaction
    relayed.transfer_leadership(relayed.followers[0])
    db.execute("INSERT INTO t VALUES (1)")
    # This insert would take the transaction's row ID, and make its COMMIT fail.
    with pytest.raises(quorlite.OperationalError, match="database is locked"):
        connect(relayed.leader.url, timeout=0.1).execute("INSERT INTO t VALUES (2)")
    db.execute("COMMIT")


@pytest.mark.parametrize("consistency", ["none", "auto"])
def test_local_reads_stay_on_the_listed_node(relayed, connect, consistency):
    leader, follower = relayed.leader, relayed.followers[0]
    db = connect(follower.url, autocommit=True, consistency=consistency)
    wait_for_leader(relayed, db)
    assert find_relay(relayed, db, "SELECT 1") is follower
    connection_count = leader.connection_count + follower.connection_count
    for _ in range(10):
        assert (find_relay(relayed, db), find_relay(relayed, db, "SELECT 1")) == (leader, follower)
    # Discovery may open a connection in the meantime.
    assert leader.connection_count + follower.connection_count <= connection_count + 2
    with relayed.record() as requests:
        connect(follower.url, consistency=consistency)
    assert [request.relay for request in requests] == [follower]


def test_read_only_transactions_and_pragmas_are_local_reads(relayed, connect):
    follower = relayed.followers[0]
    db = connect(follower.url, autocommit=True, consistency="none", freshness=60)
    wait_for_leader(relayed, db)
    with relayed.record() as requests:
        db.executescript("PRAGMA table_info(t); BEGIN READONLY; SELECT * FROM t; COMMIT")
    targets = {(request.relay, request.path.partition("&")[2]) for request in requests}
    assert targets == {(follower, "level=none&freshness=60000ms&freshness_strict")}


def test_default_level_is_sent(relayed, connect):
    with relayed.record() as requests:
        db = connect(relayed.leader.url, autocommit=True)
        db.create_function("twice", 1, lambda n: 2 * n)
        db.executescript("SELECT 1; PRAGMA table_info(t); BEGIN READONLY; COMMIT")
    assert {request.path.partition("&")[2] for request in requests} == {"level=linearizable"}


def test_local_reads_return_to_the_listed_node(relayed, connect):
    follower = relayed.followers[0]
    db = connect(follower.url, consistency="none")
    follower.is_passing.clear()
    try:
        assert find_relay(relayed, db, "SELECT 1") is not follower
    finally:
        follower.is_passing.set()
    wait_for(lambda: find_relay(relayed, db, "SELECT 1") is follower, "a read on the listed node")


def test_rejected_write_does_not_move_local_reads(relayed, connect, monkeypatch):
    first, second = relayed.followers
    db = connect(f"{first.url},{second.url}", autocommit=True, consistency="none", discover=False, retry_timeout=0)
    client = db._session._client
    exchange = client._exchange

    def request_retry(*args):
        response = yield from exchange(*args)
        response.headers[b"x-quorlite-next"] = b"retry"
        return response

    with monkeypatch.context() as patch:
        patch.setattr(client, "_exchange", request_retry)
        with pytest.raises(quorlite.UnavailableError):
            db.execute("DELETE FROM t")
    assert (find_relay(relayed, db), find_relay(relayed, db, "SELECT 1")) == (second, first)


def test_search_sends_no_credentials_to_an_unverified_address(relayed, connect):
    follower = relayed.followers[0]
    db = connect(follower.url, token="secret")
    pool = db._session._client.pool
    with socket.create_server(("127.0.0.1", 0)) as stranger, contextlib.ExitStack() as stack:
        stranger.settimeout(30)
        urls = (follower.url, f"http://127.0.0.1:{stranger.getsockname()[1]}")
        pool.set_members([{"id": url, "voter": True, "api_addr": url} for url in urls])
        db.execute("SELECT 1")
        # The second request is the health check for the first.
        for path in (b"/version", b"/readyz"):
            request = stack.enter_context(stranger.accept()[0]).recv(1 << 16)
            assert (request.split()[1], b"secret" in request) == (path, False)


def test_listed_node_is_kept_without_discovery(relayed, connect):
    follower = relayed.followers[0]
    check_stays(relayed, connect(f"{follower.url},{relayed.leader.address}", autocommit=True, discover=False), follower)


@pytest.mark.parametrize("target", ["leader", "follower"])
def test_gateway_is_not_bypassed(relayed, connect, target):
    node = relayed.cluster.leader() if target == "leader" else relayed.cluster.followers()[0]
    gateway = relayed.start_relay(node.http_port)
    check_stays(relayed, connect(gateway.url, autocommit=True), gateway)


def test_unreachable_leader_delays_no_request(relayed, connect):
    leader, follower = relayed.leader, relayed.followers[0]
    leader.is_passing.clear()
    try:
        with relayed.record() as requests:
            check_stays(relayed, db := connect(follower.url, autocommit=True), follower)
        assert {request.relay for request in requests} == {follower}
    finally:
        leader.is_passing.set()
    wait_for_leader(relayed, db)
    leader.is_passing.clear()
    try:
        assert find_relay(relayed, db) is follower
    finally:
        leader.is_passing.set()


def test_leader_with_another_scheme_or_cluster_is_not_followed(connect, relayed):
    follower, leader = relayed.followers[0], relayed.leader
    db = connect(follower.url, autocommit=True)
    pool = db._session._client.pool
    for cluster_id, url in ((pool.cluster_id, leader.url.replace("http", "https")), (b"another", leader.url)):
        pool.cluster_id = cluster_id
        pool.set_members([])
        pool.set_members([{"id": each, "voter": True, "api_addr": each} for each in (follower.url, url)])
        pool._leader_searched_at = -_nodes.DISCOVERY_INTERVAL_S
        check_stays(relayed, db, follower)


SEARCH_PROGRAM = """
import sys
if sys.argv[2] == "gevent":
    from gevent import monkey
    monkey.patch_all()
import faulthandler, os, time, warnings, quorlite

faulthandler.dump_traceback_later(60, exit=True)
warnings.simplefilter("ignore", DeprecationWarning)
db = quorlite.connect(sys.argv[1])
# This starts the search, which is still running during the fork.
db.execute("SELECT 1")
if child := os.fork():
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
while not db._session._client.pool.leader:
    db.execute("SELECT 1")
    time.sleep(0.05)
print("following", flush=True)
os._exit(0)
"""


@pytest.mark.parametrize("threads", ["native", "gevent"])
def test_child_that_is_forked_during_a_search_finds_the_leader(relayed, tmp_path, threads):
    listed, frozen = relayed.followers
    frozen.is_passing.clear()
    relayed.set_round_trip(0.05)
    try:
        assert run_python("-c", SEARCH_PROGRAM, listed.url, threads, cwd=tmp_path) == "following\n"
    finally:
        frozen.is_passing.set()
