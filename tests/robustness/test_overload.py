"""Overloads nodes with memory-hungry requests, and then with connections and reads.

Memory (needs root): runs uploads, large reads, transactions, WebSockets and subscriptions against three nodes, each in
a cgroup with 128 MB to 1 GB, for five minutes per limit. No node may be killed, every kind of client must be served
at least once, no acknowledged write may be lost, and each node must serve normally within a second after the load ends.

Connections: opens 10,000 idle connections and 1,000 slow ones to one node, and sends ten times the read load that it
can serve, for 10 seconds.

This part measures how many expensive reads the node serves per second, then requests ten times as many, each on its own
connection. Writers run concurrently, and the slow connections send one byte at a time. The node must stay up,
immediately reject excess requests (503 with Retry-After and a reason), keep serving every writer, stay within its
memory limit, and recover within a second after the load stops.

Readers and writers run in separate processes, so that write latency reflects the node and not the load generator.
The readers have a lower CPU priority. A rejected client retries after the Retry-After delay.
"""

import asyncio
import collections
import concurrent.futures
import contextlib
import http.client
import multiprocessing
import os
import random
import resource
import socket
import ssl
import threading
import time

import anonymous_requests
import pytest

from harness import mixed_load
from harness.cluster import Connection, MemoryCgroups, format_request

pytestmark = pytest.mark.overload

# A read that takes a few milliseconds, so that SQLite dominates its cost rather than the connection.
HEAVY = b'["WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c WHERE x < 50000) SELECT sum(x) FROM c"]'
WRITE = b'[["INSERT INTO o(a) VALUES(?)", 1]]'
RESIDENT_MAX_KIB = 600 * 1024
RECOVERY_S = 1.0
FLOOD_S = 10
# Closed-loop clients for the initial capacity measurement.
MEASURE_CLIENTS = 16
# More than the node allows to run or wait (-http-reads-max).
READERS_MIN = 2000
WRITERS = 64
WRITE_P99_MAX_S = 5.0
# Timeout for one response.
TIMEOUT_S = 30
ANONYMOUS_CONNECTIONS = 1000


async def read_response(reader):
    """Reads a response that has a Content-Length, and returns its status and headers."""
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    status = int(head.split(" ", 2)[1])
    headers = {
        name.lower(): value.strip() for name, _, value in (line.partition(":") for line in head.split("\r\n")[1:])
    }
    await reader.readexactly(int(headers.get("content-length", 0)))
    return status, headers


class RequestStats:
    """The outcomes and latencies of requests."""

    def __init__(self):
        self.statuses = {}
        self.succeeded_s = []
        self.rejected_s = []
        self.errors = []
        self.clients_served = 0
        self.connections = []
        self.ended = None

    def abort_connections(self):
        """Closes all connections, including those with a request in flight."""
        for writer in self.connections:
            writer.transport.abort()
        self.connections = []
        self.ended = time.monotonic()

    def record(self, status, headers, took):
        self.statuses[status] = self.statuses.get(status, 0) + 1
        if status == 200:
            self.succeeded_s.append(took)
        elif status == 503 and "retry-after" in headers:
            self.rejected_s.append(took)
        else:
            self.errors.append(f"status {status}, {headers}")


def percentile(times, fraction):
    """Returns the latency within which `fraction` of the requests completed."""
    return sorted(times)[min(len(times) - 1, int(len(times) * fraction))] if times else float("nan")


async def client(port, path, body, until, stats):
    """Sends requests back to back until `until`. After a rejection, waits for the Retry-After delay with jitter."""
    successes = 0
    try:
        # Stagger the connections, because the listen backlog is bounded.
        await asyncio.sleep(random.random() / 2)
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        stats.connections.append(writer)
        while time.monotonic() < until:
            began = time.monotonic()
            writer.write(format_request("POST", path, body))
            status, headers = await asyncio.wait_for(read_response(reader), TIMEOUT_S)
            stats.record(status, headers, time.monotonic() - began)
            successes += status == 200
            if status == 503:
                await asyncio.sleep(float(headers["retry-after"]) * random.uniform(0.5, 1.5))
    except (OSError, asyncio.IncompleteReadError) as error:
        stats.errors.append(repr(error))
    finally:
        stats.clients_served += successes > 0


def clients(port, path, body, count, until, niceness=0, slow_count=0):
    """Runs `count` normal clients and `slow_count` slow clients until `until`, and returns their statistics."""

    async def run():
        stats = RequestStats()
        tasks = [asyncio.create_task(client(port, path, body, until, stats)) for _ in range(count)]
        tasks += [asyncio.create_task(slow(port, until, stats)) for _ in range(slow_count)]
        await asyncio.sleep(until - time.monotonic())
        for task in tasks:
            task.cancel()
        await asyncio.sleep(0)
        stats.abort_connections()
        await asyncio.gather(*tasks, return_exceptions=True)
        return stats

    os.nice(niceness)
    return asyncio.run(run())


def start_clients(pool, *args, **kwargs):
    return pool.apply_async(clients, args, kwargs)


async def slow(port, until, stats):
    """Sends a request one byte at a time."""
    _, writer = await asyncio.open_connection("127.0.0.1", port)
    stats.connections.append(writer)
    for byte in format_request("POST", "/db/query", HEAVY):
        if time.monotonic() > until:
            break
        writer.write(bytes([byte]))
        await asyncio.sleep(0.5)


async def open_idle(port, count):
    """Opens `count` idle sockets. Half of them complete one request first."""
    sockets = []
    for number in range(count):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        if number % 2:
            writer.write(format_request("GET", "/readyz"))
            status, _ = await read_response(reader)
            assert status == 200, f"idle connection {number}: {status}"
        sockets.append(writer.get_extra_info("socket").dup())
        writer.transport.abort()
    return sockets


def load(node, pool, idle_count, slow_count):
    port = node.http_port
    measured = clients(port, "/db/query", HEAVY, MEASURE_CLIENTS, time.monotonic() + 3)
    rate = measured.statuses.get(200, 0) / 3
    # A rejected client retries after a second, so this many clients offer ten times the measured rate.
    count = max(READERS_MIN, int(rate * 10))
    print(f"{rate:.0f} heavy reads per second; {count} concurrent clients")
    idle = asyncio.run(open_idle(port, idle_count))
    print(f"{len(idle)} idle connections, {node.resident_kib() // 1024} MB resident")
    until = time.monotonic() + FLOOD_S
    reads = start_clients(pool, port, "/db/query", HEAVY, count, until, niceness=10, slow_count=slow_count)
    writes = start_clients(pool, port, "/db/execute", WRITE, WRITERS, until)
    peak = 0
    while time.monotonic() < until:
        peak = max(peak, node.resident_kib())
        assert node.is_running(), "the node exited under load"
        time.sleep(0.1)
    return reads, writes, peak, idle


def wait_recovered(node):
    """Waits until a read and a write complete quickly again, and returns that time."""
    began = time.monotonic()
    while True:
        connection = Connection(node.http_port, timeout_s=10)
        sent_at = time.monotonic()
        for path, body in (("/db/query", HEAVY), ("/db/execute", WRITE)):
            response = connection.request("POST", path, body)
            if response.error:
                break
        took = time.monotonic() - sent_at
        connection.close()
        if response.error is None and took < 0.5:
            return sent_at + took
        assert time.monotonic() - began < 30, f"the node did not recover: {response.error}, {took:.1f} s"


def raise_open_file_limit(needed):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    assert hard == resource.RLIM_INFINITY or hard >= needed, f"the test needs {needed} file descriptors"
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def test_connections(node, scale):
    idle_count, slow_count = scale(10_000, short=1_000), scale(1_000, short=100)
    raise_open_file_limit(idle_count + slow_count + 8000)
    with multiprocessing.get_context("fork").Pool(2) as pool:
        response = Connection(node.http_port).request("POST", "/db/execute", b'["CREATE TABLE o (a)"]')
        assert response.error is None, f"create: {response.error}"
        reads, writes, peak, idle = load(node, pool, idle_count, slow_count)
        recovered = wait_recovered(node)
        reads, writes = reads.get(60), writes.get(60)
        # The load generator itself needs some time to close thousands of connections.
        took = max(0.0, recovered - max(reads.ended, writes.ended))
        report(reads, writes, peak, took)
        assert not reads.errors and not writes.errors, f"errors: {(reads.errors + writes.errors)[:5]}"
        assert reads.statuses.get(200, 0) > 0, "no read succeeded under load"
        assert reads.rejected_s, "no request was rejected, so the node was not overloaded"
        assert writes.clients_served == WRITERS, f"{WRITERS - writes.clients_served} writers were never served"
        assert percentile(writes.succeeded_s, 0.99) < WRITE_P99_MAX_S, "the write p99 exceeded the limit"
        assert peak < RESIDENT_MAX_KIB, f"{peak // 1024} MB resident"
        assert took < RECOVERY_S, f"recovered only after {took:.1f} s"
        del idle


def report(reads, writes, peak, took):
    def ms(times, fraction):
        return f"{percentile(times, fraction) * 1e3:.0f} ms"

    print(
        f"reads {reads.statuses}: served in {ms(reads.succeeded_s, 0.5)} (median), rejected in {ms(reads.rejected_s, 0.5)}"
    )
    print(f"writes {writes.statuses}: {ms(writes.succeeded_s, 0.5)} (median), {ms(writes.succeeded_s, 0.99)} (p99)")
    print(f"peak {peak // 1024} MB resident; recovered after {took:.2f} s")


class MixedLoad:
    """Runs the clients of `mixed_load` on threads, and counts how their operations end."""

    def __init__(self, nodes, limit):
        self.nodes, self.limit = nodes, limit
        self.outcomes = collections.defaultdict(collections.Counter)
        self.failures = []
        self.end = threading.Event()
        kinds = [kind for kind, count in mixed_load.CLIENTS.items() for _ in range(count)]
        self.threads = [
            threading.Thread(target=self.run_client, args=(kind, seed), daemon=True) for seed, kind in enumerate(kinds)
        ]
        self.lock = threading.Lock()

    def run_client(self, kind, seed):
        rng = random.Random(seed)
        while not self.end.is_set():
            try:
                outcome = "served" if kind(rng.choice(self.nodes), rng, self.limit) else "rejected"
            except http.client.IncompleteRead:
                # A response that has begun can only be cut off if a later part of it does not fit in memory.
                outcome = "truncated"
            except Exception as error:
                self.failures.append(f"{kind.__name__}: {error!r}")
                return
            with self.lock:
                self.outcomes[kind.__name__][outcome] += 1
            if outcome != "served":
                self.end.wait(rng.uniform(0, 0.5))

    def run(self, seconds):
        """Runs the load, and returns the peak of each node's anonymous memory in bytes."""
        for thread in self.threads:
            thread.start()
        peaks, until = collections.Counter(), time.monotonic() + seconds
        while time.monotonic() < until or any(thread.is_alive() for thread in self.threads):
            if time.monotonic() >= until:
                self.end.set()
            for node in self.nodes:
                assert node.is_running(), f"{node.name} exited with {node.process.poll()}: {node.log_tail()}"
                peaks[node.name] = max(peaks[node.name], node.resident_kib("RssAnon") << 10)
            time.sleep(0.02)
        return peaks


def wait_until_serving(node, ended):
    """Returns how long after `ended` the node began to serve an upload, a large read and a transaction."""

    def execute(sql):
        return {"type": "execute", "stmt": {"sql": sql}}

    requests = [
        ("/db/execute", [["REPLACE INTO photo VALUES(-1, ?)", "p" * 200_000]]),
        ("/db/query", ["SELECT * FROM photo WHERE id = -1"]),
        (
            "/v2/pipeline",
            {"requests": [execute(sql) for sql in ("BEGIN", "DELETE FROM photo WHERE id = -1", "COMMIT")]},
        ),
    ]
    while not all(mixed_load.is_served(node.request("POST", path, body)) for path, body in requests):
        assert time.monotonic() - ended < 30, f"{node.name} did not recover: {node.status('memory')}"
    return time.monotonic() - ended


@pytest.fixture
def start_in_cgroups():
    """Starts a cluster with each node in its own memory cgroup."""
    if os.geteuid() != 0:
        pytest.skip("requires root")
    with contextlib.ExitStack() as cleanup:

        def start(cluster, megabytes):
            cgroups = MemoryCgroups(megabytes)
            cleanup.callback(cgroups.remove)
            cleanup.callback(cluster.kill_all)
            for node in cluster.nodes:
                cgroups.assign(node)
            cluster.start()
            limits = {node.status("memory.limit") for node in cluster.nodes}
            assert limits == {megabytes << 20}, "could not limit the memory of the nodes"
            return cluster

        yield start


@pytest.mark.parametrize("megabytes", [128, 256, 1024])
def test_memory(make_cluster, start_in_cgroups, scale, megabytes):
    cluster = start_in_cgroups(make_cluster(), megabytes)
    cluster.leader().execute(*mixed_load.SCHEMA, query="?db_timeout=60s")
    load = MixedLoad(cluster.nodes, megabytes << 20)
    peaks = load.run(scale(300, short=20))
    ended = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        took = max(pool.map(lambda node: wait_until_serving(node, ended), cluster.nodes))
    print(f"{megabytes} MB: peaks of {[peak >> 20 for peak in peaks.values()]} MB; recovered after {took:.2f} s")
    for kind, outcomes in sorted(load.outcomes.items()):
        print(f"  {kind}: {dict(outcomes)}", flush=True)
    for message, count in mixed_load.REJECTIONS.most_common(10):
        print(f"  {count:6} x {message}", flush=True)
    mixed_load.REJECTIONS.clear()
    assert not load.failures, f"{len(load.failures)} clients failed: {load.failures[:3]}"
    assert all(outcomes["served"] for outcomes in load.outcomes.values()), "one kind of client was never served"
    assert load.outcomes["upload"]["rejected"], "no upload was rejected, so the nodes were not overloaded"
    ((count,),) = cluster.leader().query("SELECT n FROM counter", level="linearizable")
    assert count >= load.outcomes["small_write"]["served"], "an acknowledged write was lost"
    assert took < RECOVERY_S, f"recovered only after {took:.1f} s"


def clear_openssl_errors():
    """Empties this thread's OpenSSL error queue, as Python does whenever it rejects a cipher list.

    Python leaves the error of a failed TLS write in that queue, and raises it again for the next TLS socket that would
    block, although that socket is intact. See https://github.com/python/cpython/issues/148594.
    """
    with contextlib.suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("invalid")


class AnonymousFlood:
    """Connections that each send `payload`, and then neither read nor close."""

    def __init__(self, node, protocol, payload):
        self.node, self.payload = node, memoryview(payload)
        self.unsent = {}
        self.tls = ssl.create_default_context(cafile=node.ca) if protocol in ("https", "h2") else None
        self.alpn = "h2" if protocol == "h2" else "http/1.1"
        if self.tls:
            self.tls.set_alpn_protocols([self.alpn])

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.node.http_port), TIMEOUT_S)
        if self.tls:
            connection = self.tls.wrap_socket(connection, server_hostname="localhost")
            assert connection.selected_alpn_protocol() == self.alpn
        connection.setblocking(False)
        self.unsent[connection] = self.payload
        self.send(connection)

    def send(self, connection):
        """Sends as much as the node accepts."""
        try:
            while unsent := self.unsent[connection]:
                self.unsent[connection] = unsent[connection.send(unsent) :]
        except BlockingIOError, ssl.SSLWantWriteError:
            pass
        except OSError:
            # The node may close an anonymous connection at any time.
            self.unsent[connection] = b""
            clear_openssl_errors()

    def resume(self):
        for connection in self.unsent:
            self.send(connection)

    def close(self):
        for connection in self.unsent:
            connection.close()


@pytest.mark.parametrize(
    ("protocol", "shape"),
    [(protocol, shape) for protocol, shapes in anonymous_requests.SHAPES.items() for shape in shapes],
)
def test_anonymous_connections(make_cluster, scale, protocol, shape):
    """1,000 anonymous connections cannot put a 128 MB node under memory pressure, or keep it from serving a user who has
    the same address, on an old or a new connection.
    """
    raise_open_file_limit(4 * ANONYMOUS_CONNECTIONS)
    cluster = make_cluster(1, flags=["-memory-limit=128MB"])
    if protocol == "http":
        cluster.use_users()
    else:
        cluster.use_tls_and_users()
    node = cluster.start().leader()
    node.execute("CREATE TABLE o (a)")
    user = node.connection()
    flood = AnonymousFlood(node, protocol, anonymous_requests.SHAPES[protocol][shape])
    used_kib = []

    def check_user_is_served():
        flood.resume()
        assert user.request("POST", "/db/execute", WRITE).error is None
        used_kib.append(node.resident_kib("RssAnon"))
        assert node.query("SELECT count(*) FROM o ORDER BY 1", level="weak") == [[len(used_kib)]]

    with contextlib.closing(flood), contextlib.closing(user):
        for number in range(ANONYMOUS_CONNECTIONS):
            if number % 100 == 0:
                check_user_is_served()
            flood.connect()
        # The memory that matters is what the connections retain while they stay open.
        for _ in range(scale(12, short=2)):
            time.sleep(0.25)
            check_user_is_served()
    print(f"peak of {max(used_kib) >> 10} MB")
    assert max(used_kib) << 10 < 128_000_000
    assert "memory use is near the limit" not in node.log.read_text()
