"""Failover between real nodes."""

import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import wait_for
from support import list_numbers, make_url

import quorlite


def test_each_write_is_applied_once_while_leaders_are_killed(make_cluster, connect):
    cluster = make_cluster().start()
    url = make_url(*cluster.nodes)
    # No key prevents a duplicate.
    connect(url).executescript("CREATE TABLE t (n); CREATE TABLE total (n); INSERT INTO total VALUES (0)")
    acknowledged = [[] for _ in range(8)]
    should_stop = threading.Event()

    def insert_and_count(db, number):
        (total,) = db.execute("SELECT n FROM total").fetchone()
        db.execute("INSERT INTO t VALUES (?)", (number,))
        db.execute("UPDATE total SET n = ?", (total + 1,))

    def write(thread):
        db = connect(url, autocommit=True)
        while not should_stop.is_set():
            number = thread + 8 * len(acknowledged[thread])
            if thread % 2:
                quorlite.run_transaction(db, lambda db, number=number: insert_and_count(db, number))
            else:
                db.execute("INSERT INTO t VALUES (?)", (number,))
            acknowledged[thread].append(number)

    def wait_for_progress(writers):
        # A request that is still in progress at the next kill would count two node failures, and not be executed.
        counts = [len(numbers) + 1 for numbers in acknowledged]
        wait_for(
            lambda: (
                any(writer.done() for writer in writers)
                or all(map(int.__lt__, counts, map(len, acknowledged), strict=True))
            ),
            "a write by each thread",
            timeout_s=60,
        )

    with ThreadPoolExecutor(8) as threads:
        writers = [threads.submit(write, thread) for thread in range(8)]
        try:
            for _ in range(10):
                wait_for_progress(writers)
                leader = cluster.leader()
                leader.kill()
                wait_for_progress(writers)
                leader.start().wait_ready()
        finally:
            should_stop.set()
    for writer in writers:
        writer.result()
    db = connect(url)
    assert list_numbers(db) == sorted(number for numbers in acknowledged for number in numbers)
    assert db.execute("SELECT n FROM total").fetchone() == (sum(map(len, acknowledged[1::2])),)
    print(f"{sum(map(len, acknowledged))} writes")


def start_with_all_members(cluster):
    cluster.start()
    for node in cluster.nodes:
        wait_for(
            lambda node=node: (
                [each["reachable"] for each in node.request("GET", "/nodes?ver=2").json()["nodes"]] == [True] * 3
            ),
            "three reachable members",
        )
    return cluster


def test_discovered_nodes_replace_a_frozen_leader(make_cluster, connect):
    cluster = start_with_all_members(make_cluster())
    leader = cluster.leader()
    db = connect(make_url(leader), autocommit=True)
    undiscovered = connect(make_url(leader), discover=False, retry_timeout=0)
    db.execute("CREATE TABLE t (n)")
    leader.process.send_signal(signal.SIGSTOP)
    db.execute("INSERT INTO t VALUES (1)")
    with pytest.raises(quorlite.UnavailableError, match="health check"):
        list_numbers(undiscovered)
    assert list_numbers(connect(make_url(leader))) == [1]
    # The first attempt is still in the leader's socket buffer.
    leader.process.send_signal(signal.SIGCONT)
    cluster.wait_converged()
    assert list_numbers(connect(make_url(leader), discover=False)) == [1]


def test_advertised_address_of_another_cluster_is_not_used(make_cluster, connect, observer, quorlite_url):
    flags = ("-http-adv-addr", quorlite_url.removeprefix("http://"))
    cluster = start_with_all_members(make_cluster(flags=flags))
    first, second = cluster.followers()
    only_first = connect(make_url(first), autocommit=True, retry_timeout=2)
    both = connect(make_url(first, second), autocommit=True)
    both.execute("CREATE TABLE t (n)")
    first.kill()
    with pytest.raises(quorlite.UnavailableError, match="another cluster"):
        only_first.execute("INSERT INTO t VALUES (1)")
    both.execute("INSERT INTO t VALUES (2)")
    assert (list_numbers(both), list_numbers(observer)) == ([2], [])


def test_level_none_reads_without_a_quorum(make_cluster, connect):
    cluster = make_cluster().start()
    survivor = cluster.followers()[0]
    connect(make_url(survivor)).executescript("CREATE TABLE t (n); INSERT INTO t VALUES (1)")
    cluster.wait_converged()
    for node in cluster.nodes:
        if node is not survivor:
            node.kill()
    assert list_numbers(connect(make_url(survivor), consistency="none")) == [1]
    bounded = connect(make_url(survivor), consistency="none", freshness=0.001, retry_timeout=0)
    with pytest.raises(quorlite.OperationalError, match="stale"):
        list_numbers(bounded)
