"""Measures the notification latency of live queries and their effect on write throughput.

Runs a single node. Writers update one row at a time at a fixed rate, and store the send time in the row. The test
runs first without subscribers, and then with each subscriber on its own connection. The median change must arrive
within 100 ms, and the writers must reach 90% of their previous rate. Also prints the CPU usage of the clients, which
share the machine with the node.
"""

import multiprocessing
import os
import pathlib
import re
import selectors
import socket
import statistics
import time
import urllib.parse

import pytest

from harness.cluster import format_request, wait_for

pytestmark = pytest.mark.performance


# A forked process starts at once, so its startup does not distort the measurements.
FORK = multiprocessing.get_context("fork")

SUBSCRIBERS = 1000
QUERIES = 20
WRITES_PER_S = 2000
MEDIAN_MAX_MS = 100
RATE_LEFT_MIN = 0.9
ROWS_PER_QUERY = 50
WRITERS = 32
# Only one in this many subscribers measures latency. The others just read their socket, which uses less CPU.
MEASURED_ONE_IN = 10
CHANGED = re.compile(rb"\[\d+,(\d+)\]")


def now_us():
    return time.time_ns() // 1000


def connect(port):
    connection = socket.create_connection(("127.0.0.1", port))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def write(port, duration_s, result):
    """Sends updates at a fixed rate over several connections, with at most one request in flight on each."""
    selector = selectors.DefaultSelector()
    idle = [connect(port) for _ in range(WRITERS)]
    sent_at, latencies, sent = {}, [], 0
    for connection in idle:
        selector.register(connection, selectors.EVENT_READ)
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < duration_s:
        while idle and sent < elapsed * WRITES_PER_S:
            connection = idle.pop()
            row = sent * 7919 % (QUERIES * ROWS_PER_QUERY)
            body = b'[["UPDATE sensor SET at=? WHERE id=?",%d,%d]]' % (now_us(), row)
            connection.sendall(format_request("POST", "/db/execute", body))
            sent_at[connection] = time.monotonic()
            sent += 1
        for key, _ in selector.select(0.0005):
            response = key.fileobj.recv(65536)
            assert b'"rows_affected":1' in response, f"a write failed: {response!r}"
            latencies.append(time.monotonic() - sent_at[key.fileobj])
            idle.append(key.fileobj)
    result.put((len(latencies) / elapsed, statistics.median(latencies) * 1e3, sum(os.times()[:2])))


def watch(port, ready, stop, result):
    """Opens all subscriptions and reads their messages until `stop` is set."""
    selector = selectors.DefaultSelector()
    for number in range(SUBSCRIBERS):
        topic = number % QUERIES
        query = urllib.parse.quote(f"SELECT id, at FROM sensor WHERE topic={topic}")
        connection = connect(port)
        connection.sendall(format_request("GET", f"/db/subscribe?key=id&q={query}"))
        selector.register(connection, selectors.EVENT_READ, number % MEASURED_ONE_IN == 0)
    started, latencies, messages, cpu = set(), [], 0, 0
    while not stop.is_set():
        for key, _ in selector.select(0.1):
            chunk = key.fileobj.recv(1 << 20)
            assert chunk, "the node closed a subscription"
            if not ready.is_set():
                if b'"rows"' in chunk:
                    started.add(key.fd)
                if len(started) == SUBSCRIBERS:
                    cpu = sum(os.times()[:2])
                    ready.set()
                continue
            messages += 1
            if key.data:
                now = now_us()
                latencies.extend(now - int(at) for at in CHANGED.findall(chunk))
    result.put((messages, sorted(latencies), sum(os.times()[:2]) - cpu))


def start(work, *arguments):
    process = FORK.Process(target=work, args=arguments, daemon=True)
    process.start()
    return process


def cpu_s(node):
    """Returns the CPU time that the node has used, in seconds."""
    fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(node, duration_s, what):
    """Runs the writers and returns the rate that they reached."""
    result, before = FORK.Queue(), cpu_s(node)
    start(write, node.http_port, duration_s, result)
    rate, median_ms, writers_s = result.get(timeout=duration_s + 60)

    def share(seconds):
        return 100 * seconds / duration_s / os.cpu_count()

    print(
        f"{what}: {rate:.0f} writes/s, median {median_ms:.1f} ms; of {os.cpu_count()} cores, the node used "
        f"{share(cpu_s(node) - before):.0f} %, the writers {share(writers_s):.0f} %"
    )
    return rate


def test_latency_and_write_rate(node, scale):
    duration_s = scale(10, short=2)
    rows = QUERIES * ROWS_PER_QUERY
    node.execute(
        "CREATE TABLE sensor(id INTEGER PRIMARY KEY, topic INTEGER, at INTEGER)",
        "CREATE INDEX sensor_by_topic ON sensor(topic)",
        f"WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i+1 FROM n WHERE i<{rows - 1}) "
        f"INSERT INTO sensor SELECT i, i % {QUERIES}, 0 FROM n",
    )
    measure(node, duration_s, "warm-up")
    baseline = measure(node, duration_s, "no subscribers")
    node.request("POST", "/quorlite/settings", {"changes": True})
    measure(node, duration_s, "changes are captured")
    ready, stop, result = FORK.Event(), FORK.Event(), FORK.Queue()
    start(watch, node.http_port, ready, stop, result)
    wait_for(ready.is_set, "first results", 60)
    subscribed = measure(node, duration_s, f"{SUBSCRIBERS:,} subscribers of {QUERIES} queries")
    stop.set()
    messages, latencies, readers_s = result.get(timeout=60)
    assert latencies, "no change arrived"
    median_ms, p99_ms = (latencies[int(len(latencies) * part)] / 1e3 for part in (0.5, 0.99))
    print(
        f"{messages / duration_s:.0f} messages/s; a change arrives after {median_ms:.1f} ms (median), {p99_ms:.1f} ms (p99); "
        f"the subscribers used {100 * readers_s / duration_s / os.cpu_count():.0f} % CPU"
    )
    assert median_ms <= MEDIAN_MAX_MS, f"the median is above {MEDIAN_MAX_MS} ms"
    assert subscribed >= baseline * RATE_LEFT_MIN, (
        f"the writers reach {100 * subscribed / baseline:.0f} % of their rate"
    )
