"""The reads of a Django request or a SQLAlchemy transaction share one leadership confirmation."""

import asyncio
import collections
import contextlib
import math
import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from asgiref.sync import sync_to_async
from asgiref.testing import ApplicationCommunicator
from django.core.handlers.asgi import ASGIHandler
from django.db import IntegrityError, connections, transaction
from django.http import HttpResponse, StreamingHttpResponse
from django.test import Client
from django.urls import clear_url_caches, path
from django_site import URLS, run, serve_request
from harness.cluster import Node, free_ports, wait_for
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import create_async_engine
from support import NUMBERS

from quorlite import _page, _session

READ = "SELECT count(*) FROM t"
WRITE = "INSERT INTO t VALUES (1)"


@pytest.fixture(autouse=True)
def slow_down_expiration(monkeypatch):
    """Keeps the clock from hiding a missing confirmation, and a busy machine from adding one."""
    monkeypatch.setattr(_page, "CONFIRMATION_AGE_MAX_S", math.inf)


def list_min_indexes(requests):
    """Returns the `min_index` of each `READ` outside a transaction, or `None` if the read was linearizable."""
    paths = [request.path for request in requests if request.statements == [READ]]
    matches = [
        re.fullmatch(r"/v3/cursor\?plain_rows&level=(?:linearizable|weak&min_index=(\d+))", each) for each in paths
    ]
    return [match[1] and int(match[1]) for match in matches]


def describe_levels(requests):
    """Returns a letter for each `READ`: `L` for linearizable and `w` for weak."""
    return "".join("L" if index is None else "w" for index in list_min_indexes(requests))


def read(connection, count):
    return [run(connection, READ) for _ in range(count)]


def set_view(view):
    URLS.urlpatterns = [path("", view)]
    clear_url_caches()


def test_only_the_first_read_of_a_request_is_linearizable(relayed, add_database):
    db = add_database("db", relayed.leader.url)
    with relayed.record() as requests:
        read(db, 2)
        for _ in range(2):
            with serve_request():
                run(db, WRITE)
                read(db, 3)
        read(db, 2)
    assert describe_levels(requests) == "LL" + "Lww" * 2 + "LL"


@pytest.fixture
def replica(relayed, tmp_path):
    """The relay in front of a read replica of the `relayed` cluster."""
    leader = relayed.cluster.leader()
    flags = ["-raft-non-voter", "-join", leader.raft_addr, "-raft-heartbeat-timeout", "3s"]
    node = Node("replica", tmp_path, leader.binary, free_ports(2), flags).start()
    try:
        node.wait_ready()
        yield relayed.start_relay(node.http_port)
    finally:
        node.kill()
        assert leader.request("DELETE", "/remove", {"id": node.name}).status == 200


def test_a_page_on_a_read_replica_confirms_once(relayed, replica, add_database):
    db, leader = add_database("db", replica.url), relayed.cluster.leader()
    engine = create_engine(replica.url.replace("http", "quorlite"), poolclass=NullPool)
    with relayed.record() as requests:
        with serve_request():
            before = read(db, 5)
            run(db, WRITE)
            assert before[0] not in read(db, 5)
        written_index = leader.applied()
        leader.execute(WRITE)
        with engine.connect() as connection:
            assert [connection.scalar(text(READ)) for _ in range(10)] == [2] * 10
    reads = [request for request in requests if request.statements == [READ]]
    assert {request.relay for request in reads} == {replica}
    assert [re.search(r"level=(\w+)", request.path)[1] for request in reads] == (["linearizable"] + ["auto"] * 9) * 2
    assert reads[5].path.endswith(f"&min_index={written_index}")


def test_weak_reads_carry_the_highest_index_that_was_read_or_written(relayed, add_database):
    db, node = add_database("db", relayed.leader.url), relayed.cluster.leader()
    run(db, "CREATE UNIQUE INDEX large ON t (n) WHERE n > 100")

    def write_in_transaction():
        with transaction.atomic("db"):
            run(db, WRITE)

    def read_other_write_in_transaction():
        node.execute(WRITE)
        with transaction.atomic("db"):
            run(db, "SELECT * FROM t")
            transaction.set_rollback(True, "db")

    def collide_with_other_write():
        node.execute("INSERT INTO t VALUES (101)")
        with pytest.raises(IntegrityError):
            run(db, "INSERT INTO t VALUES (101)")

    def stream_other_write():
        node.execute(WRITE)
        run(db, f"SELECT *, ({READ}) FROM ({NUMBERS.replace('?', '20000')})")

    for action in (
        lambda: run(db, WRITE),
        lambda: (node.execute(WRITE), run(db, "SELECT * FROM t")),
        write_in_transaction,
        read_other_write_in_transaction,
        collide_with_other_write,
        stream_other_write,
    ):
        with serve_request():
            read(db, 1)
            index_before = node.applied()
            action()
            with relayed.record() as requests:
                read(db, 1)
        (min_index,) = list_min_indexes(requests)
        assert min_index is not None, action
        assert index_before < min_index <= node.applied(), action


def test_confirmation_expires_after_one_second(relayed, add_database, monkeypatch):
    monkeypatch.undo()
    clock = type("Clock", (), {"now": 0, "monotonic": lambda self: self.now})()
    for module in (_page, _session):
        monkeypatch.setattr(module, "time", clock)
    db = add_database("db", relayed.leader.url)
    with relayed.record() as requests, serve_request():
        for clock.now in (0, 0.5, 0.99, 1, 1.5, 2):
            read(db, 1)
    assert describe_levels(requests) == "LwwLwL"


def test_slow_first_read_does_not_extend_the_confirmation(relayed, add_database, monkeypatch):
    monkeypatch.undo()
    db = add_database("db", relayed.leader.url)
    with relayed.record() as requests, serve_request():
        relayed.leader.is_passing.clear()
        threading.Timer(1.6, relayed.leader.is_passing.set).start()
        read(db, 2)
    assert describe_levels(requests) == "LL"


@pytest.mark.parametrize("case", ["explicit level", "follower", "gateway to the leader"])
def test_every_read_stays_linearizable(relayed, add_database, case):
    if case == "explicit level":
        db = add_database("db", relayed.leader.url, consistency="linearizable")
    elif case == "follower":
        db = add_database("db", relayed.followers[0].url, discover=False)
    else:
        db = add_database("db", relayed.start_relay(relayed.cluster.leader().http_port).url)
    with relayed.record() as requests, serve_request():
        read(db, 3)
    assert describe_levels(requests) == "LLL"


def test_plain_driver_stays_linearizable(relayed, connect):
    db = connect(relayed.leader.url)
    with relayed.record() as requests, serve_request():
        for _ in range(3):
            db.execute(READ)
    assert describe_levels(requests) == "LLL"


def test_request_confirms_again_after_a_leader_change(relayed, add_database):
    old, new = relayed.leader, relayed.followers[0]
    db = add_database("db", old.url)

    def find_next_relay():
        # The record omits the driver's search for the leader, which reaches the new leader before any read does.
        with relayed.record() as sent:
            read(db, 1)
        return sent[-1].relay

    with serve_request():
        read(db, 2)
        relayed.transfer_leadership(new)
        with relayed.record() as requests:
            wait_for(lambda: find_next_relay() is new, "the new leader")
            read(db, 2)
    # The old leader forwards the first read, and its response shows that it was deposed.
    assert re.fullmatch("wL+w+", describe_levels(requests))
    assert describe_levels([request for request in requests if request.relay is new]).startswith("L")


def test_resent_read_is_linearizable(relayed, add_database):
    leader = relayed.leader
    db = add_database("db", leader.url)
    with relayed.record() as requests, serve_request():
        read(db, 1)
        leader.is_passing.clear()
        try:
            read(db, 1)
        finally:
            leader.is_passing.set()
    assert describe_levels(requests) == "LwL"


def test_page_sees_its_writes_through_other_aliases(relayed, add_database, quorlite_url, observer):
    node = relayed.cluster.leader()
    db = add_database("db", relayed.leader.url)
    direct = add_database("direct", relayed.leader.url, discover=False, consistency="linearizable")
    forwarding = add_database("forwarding", relayed.followers[0].url, discover=False)
    other_cluster = add_database("other_cluster", quorlite_url)
    with relayed.record() as requests, serve_request():
        read(db, 1)
        for writer in (other_cluster, direct, forwarding):
            index = node.applied()
            run(writer, WRITE)
            read(db, 1)
    assert describe_levels(requests) == "LwwL"
    assert list_min_indexes(requests)[1] < list_min_indexes(requests)[2] == index


def test_other_threads_do_not_belong_to_the_request(relayed, add_database):
    db = add_database("db", relayed.leader.url)

    def read_in_thread():
        with contextlib.closing(connections["db"]) as connection:
            read(connection, 2)

    with relayed.record() as requests, serve_request(), ThreadPoolExecutor(1) as thread:
        read(db, 1)
        thread.submit(read_in_thread).result()
        read(db, 1)
    assert describe_levels(requests) == "LLLw"


def test_streaming_response_belongs_to_its_request(relayed, add_database):
    db = add_database("db", relayed.leader.url)
    set_view(lambda _: StreamingHttpResponse(str(read(db, 1)) for _ in range(3)))
    with relayed.record() as requests:
        for _ in range(2):
            Client().get("/").getvalue()
        read(db, 1)
    assert describe_levels(requests) == "LwwLwwL"


def test_concurrent_async_requests_confirm_separately(relayed, add_database):
    add_database("db", relayed.leader.url)

    async def main():
        has_read = [asyncio.Event(), asyncio.Event()]

        async def view(request):
            number = int(request.GET["number"])
            if number:
                await has_read[0].wait()
            await sync_to_async(lambda: read(connections["db"], 1))()
            has_read[number].set()
            await has_read[1].wait()
            await sync_to_async(lambda: (read(connections["db"], 1), connections["db"].close()))()
            return HttpResponse()

        async def get(number):
            scope = {"type": "http", "method": "GET", "path": "/", "query_string": f"number={number}".encode()}
            client = ApplicationCommunicator(ASGIHandler(), scope)
            await client.send_input({"type": "http.request"})
            assert (await client.receive_output(30))["status"] == 200
            await client.wait(30)

        set_view(view)
        await asyncio.gather(get(0), get(1))

    with relayed.record() as requests:
        asyncio.run(main())
    assert describe_levels(requests) == "LLww"


@pytest.mark.parametrize(
    "options", [{}, {"pool_reset_on_return": None}, {"isolation_level": "AUTOCOMMIT", "skip_autocommit_rollback": True}]
)
def test_sqlalchemy_confirms_after_each_checkout_commit_and_rollback(relayed, options):
    def read_twice(connection):
        for _ in range(2):
            connection.execute(text(READ))

    def use(connection):
        for end in (connection.commit, connection.rollback, connection.close):
            read_twice(connection)
            end()

    async def use_async():
        engine = create_async_engine(url, **options)
        for _ in range(2):
            async with engine.connect() as connection:
                await connection.run_sync(use)
        await engine.dispose()

    url = relayed.leader.url.replace("http", "quorlite")
    engine = create_engine(url, **options)
    with relayed.record() as requests:
        for _ in range(2):
            use(engine.connect())
        asyncio.run(use_async())
        with contextlib.closing(engine.raw_connection()) as raw:
            raw.execute(READ)
        with create_engine(f"{url}?consistency=linearizable", poolclass=NullPool).connect() as connection:
            read_twice(connection)
    engine.dispose()
    assert describe_levels(requests) == "Lw" * 12 + "L" + "LL"


@pytest.mark.parametrize("first", ["leader", "follower"])
def test_page_takes_at_most_twelve_and_a_half_round_trips(relayed, add_database, monkeypatch, first):
    monkeypatch.undo()
    relays = [relayed.leader, *relayed.followers][:: 1 if first == "leader" else -1]
    db = add_database("db", ",".join(relay.url for relay in relays))

    def time_page(is_writing):
        began = time.monotonic()
        with serve_request():
            read(db, 10)
            if is_writing:
                with transaction.atomic("db"):
                    run(db, WRITE)
                    run(db, "UPDATE t SET n = 2")
        return time.monotonic() - began

    def time_average_page(round_trip_s):
        # A busy machine can only make a page slower, so the fastest page of each kind counts.
        relayed.set_round_trip(round_trip_s)
        for is_writing in (False, True):
            fastest_s[round_trip_s, is_writing] = min(fastest_s[round_trip_s, is_writing], time_page(is_writing))
        return (4 * fastest_s[round_trip_s, False] + fastest_s[round_trip_s, True]) / 5

    fastest_s, deadline = collections.defaultdict(lambda: math.inf), time.monotonic() + 60
    for _ in range(5):
        time_average_page(0)
    # The difference excludes the CPU time of a debug build.
    while (round_trips := (time_average_page(0.1) - time_average_page(0)) / 0.1) > 12.5:
        assert time.monotonic() < deadline, f"a page takes {round_trips:.2f} round trips"
    print(f"{round_trips:.2f} round trips")


@pytest.mark.parametrize("case", ["write before the request", "own write"])
def test_paused_leader_serves_no_stale_page(relayed, add_database, case):
    old, others = relayed.cluster.leader(), relayed.cluster.followers()
    db = add_database("db", relayed.leader.url)
    writer = add_database("writer", relayed.followers[0].url, discover=False)

    def resume():
        # The old leader receives the read before it can learn about the election, and gets time to serve it.
        old.process.send_signal(signal.SIGCONT)
        time.sleep(0.3)
        for relay in relayed.raft.values():
            relay.is_passing.set()

    with contextlib.ExitStack() as request:
        request.enter_context(serve_request())
        assert read(db, 2) == [0, 0]
        if case == "write before the request":
            request.close()
        relayed.raft[old].is_passing.clear()
        old.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: any(node.status("store.raft.state") == "Leader" for node in others), "an election")
            run(writer, WRITE)
            for relay in relayed.raft.values():
                relay.is_passing.clear()
        finally:
            resumption = threading.Timer(0.1, resume)
            resumption.start()
        if case == "write before the request":
            request.enter_context(serve_request())
        with relayed.record() as requests:
            counts = read(db, 3)
    resumption.join()
    assert (counts, requests[0].relay, describe_levels(requests)[0]) == ([1, 1, 1], relayed.http[old], "L")


def test_round_robin_gateway_serves_no_stale_page(relayed, add_database):
    leader = relayed.cluster.leader()
    db = add_database("db", relayed.start_relay(*(node.http_port for node in relayed.cluster.nodes)).url)
    # The followers learn of each commit late.
    relayed.set_round_trip(0.02)
    with relayed.record() as requests:
        for count in range(0, 12, 2):
            leader.execute(WRITE)
            with serve_request():
                assert read(db, 3) == [count + 1] * 3
                run(db, WRITE)
                assert read(db, 3) == [count + 2] * 3
    assert describe_levels(requests) == "L" * 36
