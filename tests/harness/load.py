"""Generates write load, records the outcome of each write, and verifies the database against that history.

Every write has a unique key that is never reused, even after a failure. Each key is therefore either acknowledged
(must exist exactly once), unknown (may exist once) or rejected (must not exist).
"""

import http.client
import json
import random
import threading
import time

from harness.cluster import Connection, Failed, Violation, check

TABLE = "CREATE TABLE writes(k TEXT NOT NULL, payload TEXT NOT NULL)"
INSERT = "INSERT INTO writes(k, payload) VALUES(?, ?)"

# Errors that guarantee that the write was not applied.
REJECTIONS = ("leader not found",)

RETRY_DELAY_S = 0.02


class Writer(threading.Thread):
    """Inserts rows sequentially over one connection to one node."""

    def __init__(self, name, resolve_address, payload, timeout_s, stop):
        super().__init__(name=name, daemon=True)
        self.resolve_address = resolve_address
        self.payload = payload
        self.timeout_s = timeout_s
        self.stop = stop
        self.acknowledged = []
        self.unknown = []
        self.rejected = []
        self.errors = {}
        self.is_in_flight = False

    def run(self):
        connection, address, number = None, None, 0
        while not self.stop.is_set():
            if connection is None or address != self.resolve_address():
                address = self.resolve_address()
                host, port = address
                connection = Connection(port, self.timeout_s, host=host)
            key = f"{self.name}-{number}"
            number += 1
            if not self.write(connection, key):
                self.stop.wait(RETRY_DELAY_S)
        if connection:
            connection.close()

    def write(self, connection, key):
        """Sends one write and returns whether it was acknowledged."""
        body = json.dumps([[INSERT, key, self.payload]]).encode()
        if not connection.is_connected:
            try:
                connection.connect()
            except OSError as error:
                return self.count(error, self.rejected, key)
        self.is_in_flight = True
        try:
            error = connection.request("POST", "/db/execute", body).error
        except (OSError, http.client.HTTPException) as io_error:
            return self.count(repr(io_error), self.unknown, key)
        finally:
            self.is_in_flight = False
        if error is None:
            self.acknowledged.append(key)
            return True
        certain = error.startswith("503 ") and any(text in error for text in REJECTIONS)
        return self.count(error, self.rejected if certain else self.unknown, key)

    def count(self, error, keys, key):
        keys.append(key)
        text = str(error)[:80]
        self.errors[text] = self.errors.get(text, 0) + 1
        return False


class Load:
    """Writers spread over all nodes of a cluster. They run from start() until finish(), or during a `with` block."""

    rounds = 0

    def __init__(self, cluster, writers=32, payload_bytes=100, timeout_s=5.0, resolve_address=None):
        Load.rounds += 1
        self.stop = threading.Event()
        payload = "x" * payload_bytes
        self.writers = []
        for number in range(writers):
            node = cluster.nodes[number % len(cluster.nodes)]
            address = resolve_address or (lambda node=node: (node.host, node.http_port))
            self.writers.append(Writer(f"r{Load.rounds}w{number}", address, payload, timeout_s, self.stop))

    def start(self):
        for writer in self.writers:
            writer.start()
        return self

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.finish()

    def in_flight(self):
        """Returns the number of writes that are waiting for a response."""
        return sum(writer.is_in_flight for writer in self.writers)

    def acknowledged_count(self):
        return sum(len(writer.acknowledged) for writer in self.writers)

    def finish(self):
        """Stops the writers, waits for them, and returns the history of this round."""
        self.stop.set()
        for writer in self.writers:
            writer.join()
        return WriteHistory.from_writers(self.writers)


class WriteHistory:
    """The outcome of each write, by key."""

    def __init__(self):
        self.acknowledged, self.unknown, self.rejected = set(), set(), set()
        self.errors = {}

    @classmethod
    def from_writers(cls, writers):
        record = cls()
        for writer in writers:
            record.acknowledged.update(writer.acknowledged)
            record.unknown.update(writer.unknown)
            record.rejected.update(writer.rejected)
            for text, count in writer.errors.items():
                record.errors[text] = record.errors.get(text, 0) + count
        return record

    def add(self, other):
        self.acknowledged |= other.acknowledged
        self.unknown |= other.unknown
        self.rejected |= other.rejected

    def find_violations(self, node):
        """Describes how the rows of `node` contradict this history, or returns None if they do not."""
        try:
            keys = [row[0] for row in node.query("SELECT k FROM writes")]
        except Failed as error:
            return str(error)
        stored = set(keys)
        lost = self.acknowledged - stored
        rejected = self.rejected & stored
        unexpected = stored - self.acknowledged - self.unknown - self.rejected
        found = []
        if lost:
            found.append(f"{len(lost)} acknowledged rows are missing, such as {sorted(lost)[:3]}")
        if len(keys) != len(stored):
            found.append(f"{len(keys) - len(stored)} rows are duplicates")
        if rejected:
            found.append(f"{len(rejected)} rejected rows exist, such as {sorted(rejected)[:3]}")
        if unexpected:
            found.append(f"{len(unexpected)} rows were never written by a client")
        return f"{node.name}: " + "; ".join(found) if found else None

    def check(self, nodes):
        """Fails unless every node has each acknowledged row exactly once, each unknown row at most once, and no other
        rows.
        """
        violations = [violation for violation in map(self.find_violations, nodes) if violation]
        check(not violations, " / ".join(violations), Violation)


def wait_for_load(load, acknowledged, random_more_s=0.0, timeout_s=30.0):
    """Waits until `acknowledged` writes have succeeded, then for a random time of up to `random_more_s`."""
    deadline = time.monotonic() + timeout_s
    while load.acknowledged_count() < acknowledged:
        check(time.monotonic() < deadline, f"only {load.acknowledged_count()} writes within {timeout_s:.0f} s")
        time.sleep(0.01)
    time.sleep(random.random() * random_more_s)
