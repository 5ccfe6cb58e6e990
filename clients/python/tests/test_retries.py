"""Loses the response to one chosen request, and checks what the application sees and what the database contains.

The scenarios that do not depend on this driver's API are in tests/drivers/retry_contract.
"""

import contextlib
import socket
import threading
import time

import pytest
from harness.cluster import Connection, wait_for
from support import NUMBERS, list_numbers, wait_for_free_write_lock

import quorlite
from quorlite import _failover
from quorlite.testing import EphemeralNode


def test_resent_implicit_begin_is_applied_once(connect_any, proxy, observer):
    db = connect_any(proxy.url)
    proxy.inject("lose", "BEGIN")
    cursor = db.execute("INSERT INTO t SELECT count(*) FROM t")
    db.commit()
    assert (cursor.rowcount, cursor.lastrowid) == (1, 1)
    assert (proxy.marks, list_numbers(observer)) == (["first", "resend"], [0])


def test_read_never_has_an_unknown_outcome(connect, proxy):
    db = connect(proxy.url, retry_timeout=0)
    proxy.inject("lose", "SELECT")
    with pytest.raises(quorlite.UnavailableError):
        db.execute("SELECT 1")


def test_second_commit_determines_an_unknown_outcome(connect_any, proxy, observer):
    db = connect_any(proxy.url, retry_timeout=0)
    db.execute("INSERT INTO t SELECT count(*) FROM t")
    proxy.inject("lose", "COMMIT")
    with pytest.raises(quorlite.OutcomeUnknownError):
        db.commit()
    with pytest.raises(quorlite.OperationalError, match="call commit"):
        db.execute("SELECT 1")
    db.commit()
    assert (db.in_transaction, list_numbers(db)) == (False, [0])


@pytest.mark.parametrize(("begin", "commit"), [("BEGIN", "COMMIT"), ("SAVEPOINT s", "RELEASE s")])
def test_commit_after_a_byte_order_mark_can_have_an_unknown_outcome(connect, proxy, observer, begin, commit):
    db = connect(proxy.url, autocommit=True, retry_timeout=0)
    db.execute(begin)
    db.execute("INSERT INTO t VALUES (1)")
    proxy.inject("lose", commit)
    # Any other error would invite the application to repeat a committed transaction.
    with pytest.raises(quorlite.OutcomeUnknownError):
        db.execute(f"\ufeff{commit}")
    assert list_numbers(observer) == [1]


def test_commit_after_a_block_with_an_unknown_outcome_does_not_succeed(connect, proxy, observer):
    db = connect(proxy.url, retry_timeout=0)
    proxy.inject("lose", "COMMIT")
    with pytest.raises(quorlite.OutcomeUnknownError), db:
        db.execute("INSERT INTO t VALUES (1)")
    for _ in range(2):
        with pytest.raises(quorlite.OutcomeUnknownError, match="check the data"):
            db.commit()
    assert list_numbers(db) == [1]
    db.commit()


@pytest.mark.parametrize("has_begun", [False, True])
def test_statement_without_a_response_releases_the_write_lock(connect, proxy, observer, quorlite_url, has_begun):
    db = connect(proxy.url, retry_timeout=0)
    if has_begun:
        db.execute("INSERT INTO t VALUES (1)")
    proxy.inject("lose", "INSERT")
    with pytest.raises(quorlite.UnavailableError):
        db.execute("INSERT INTO t VALUES (2)")
    wait_for_free_write_lock(quorlite_url)
    if has_begun:
        with pytest.raises(quorlite.RetryTransactionError):
            db.commit()
    assert list_numbers(db) == []


def test_interrupted_result_is_not_truncated_silently(connect_any, proxy):
    cursor = connect_any(proxy.url).execute(NUMBERS, (10**9,))
    proxy.disconnect_all()
    with pytest.raises(quorlite.UnavailableError, match="rest of the result"):
        cursor.fetchall()


def test_closed_idle_connection_does_not_abort_a_transaction(connect_any, proxy, observer):
    db = connect_any(proxy.url)
    db.execute("INSERT INTO t VALUES (1)")
    proxy.disconnect_all()
    db.execute("INSERT INTO t VALUES (2)")
    db.commit()
    assert list_numbers(observer) == [1, 2]


def test_dead_connection_is_abandoned_although_health_checks_pass(connect, proxy):
    db = connect(proxy.url)
    proxy.drop_packets()
    # Without the driver's socket options, the kernel would retransmit for 15 minutes.
    rescue = threading.Timer(30, proxy.disconnect_all)
    rescue.start()
    assert db.execute("SELECT 1").fetchall() == [(1,)]
    assert rescue.is_alive()
    rescue.cancel()


def test_idle_client_with_a_wrong_clock_can_write(connect, monkeypatch):
    with EphemeralNode(["-idempotency-age-max", "1s"]) as node:
        # With different settings, the connections do not share their most recent log index.
        idle, busy = (connect(node.url, autocommit=True, retry_timeout=0, discover=flag) for flag in (False, True))
        idle.execute("CREATE TABLE t (n)")
        idle_index = fetch_status(node.url, "store.raft.applied_index")

        def has_expired_keys():
            busy.execute("INSERT INTO t VALUES (1)")
            return fetch_status(node.url, "store.idempotency_keys")["known_since_index"] > idle_index

        wait_for(has_expired_keys, "the expiration of a key", poll_s=0.2)
        monkeypatch.setattr(time, "time_ns", lambda: 0)
        assert idle.execute("INSERT INTO t VALUES (2)").rowcount == 1


def fetch_status(url, key):
    with contextlib.closing(Connection(int(url.rpartition(":")[2]))) as connection:
        return connection.request("GET", f"/status?key={key}").json()


def test_frozen_node_does_not_hold_a_request_beyond_the_retry_timeout(connect, proxy, monkeypatch):
    # Without a limit, the last health check would start just before the retry timeout and take 3.2 seconds.
    monkeypatch.setattr(_failover, "NODE_TIMEOUT_S", 0.8)
    db, timeouts = connect(proxy.url, retry_timeout=2.6), []
    request = db._session._client._http.request
    monkeypatch.setattr(db._session._client._http, "request", lambda *args: timeouts.append(args[1]) or request(*args))
    proxy.inject("withhold", "SELECT")
    proxy.is_frozen = True
    with pytest.raises(quorlite.UnavailableError, match="health check"):
        db.execute("SELECT 1")
    assert 1 < max(timeouts) <= 1.6


def test_waiting_for_the_write_lock_is_not_a_failure(connect_any, proxy, observer):
    db = connect_any(proxy.url, autocommit=True, retry_timeout=0)
    observer.execute("BEGIN IMMEDIATE")
    observer.execute("INSERT INTO t VALUES (1)")
    holder = threading.Timer(_failover.NODE_TIMEOUT_S + 1.5, observer.commit)
    holder.start()
    db.execute("INSERT INTO t SELECT max(n) + 1 FROM t")
    holder.join()
    assert list_numbers(observer) == [1, 2]


def test_timeouts_adapt_to_a_slow_network(connect_any, proxy, observer, monkeypatch):
    # With these numbers, a DNS lookup and a round trip both take longer than the first timeouts.
    monkeypatch.setattr(_failover, "NODE_TIMEOUT_S", 0.2)
    db = connect_any(proxy.url.replace("127.0.0.1", "localhost"), autocommit=True)
    look_up = socket.getaddrinfo

    def look_up_slowly(host, *args, **kwargs):
        time.sleep(0.5 if host == "localhost" else 0)
        return look_up(host, *args, **kwargs)

    monkeypatch.setattr(socket, "getaddrinfo", look_up_slowly)
    proxy.round_trip_s = 1.5
    db.execute("INSERT INTO t SELECT count(*) FROM t")
    assert list_numbers(observer) == [0]
