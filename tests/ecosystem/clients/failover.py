"""Runs client libraries through `quorlite proxy` while nodes are killed and frozen.

All connections run at the same time, each on its own table, and use the commands of checklist.py. A connection inserts
consecutive numbers, and counts its rows after each write. What it may observe depends on its kind:

    HTTP, outside a transaction    no error; the write is applied exactly once
    HTTP, in a transaction         success, or a retryable error after which none of the writes are applied
    WebSocket                      any error, because the connection ends with its node; nothing is applied twice
"""

import collections
import re
import signal
import subprocess
import threading
import time

from checklist import ClientError, Connection
from harness.cluster import USER, Failed, Violation, check, die_with_parent, free_ports, wait_for
from harness.cluster import Connection as HttpConnection

# Each fault hits the node that the proxy uses, or the leader behind it. `uses_leader` selects the role of the former.
Fault = collections.namedtuple("Fault", "action victim uses_leader")
FAULTS = [
    Fault(action, victim, uses_leader)
    for victim, uses_leader in [("node in use", True), ("node in use", False), ("leader", False)]
    for action in ("kill", "freeze")
]

# How one connection is driven. `transactions` is "explicit", "implicit" (the driver wraps each write in one) or None.
Client = collections.namedtuple("Client", "name args env transactions is_websocket")

RETRYABLE_ERROR = re.compile("TRANSACTION_TIMEOUT|transaction has ended|SQLITE_BUSY|database is locked")

# Every connection must complete this many writes before and after each fault.
WRITES_PER_PHASE = 6
TRANSACTION_INTERVAL = 5

# A connection that has completed its writes continues with this pause, which leaves the CPU to slower connections.
PAUSE_S = 0.5
PROGRESS_TIMEOUT_S = 120


class Workload(threading.Thread):
    """Writes through one connection until it is stopped or fails."""

    def __init__(self, client, url):
        super().__init__(daemon=True)
        self.client, self.url = client, url
        self.table = re.sub(r"\W", "_", client.name)
        self.acknowledged, self.unknown = set(), set()
        self.writes = self.writes_wanted = self.errors = self.number = 0
        self.should_stop, self.failure, self.has_work = False, None, threading.Event()

    def run(self):
        try:
            while not self.should_stop:
                with Connection([*self.client.args, self.url], self.client.env) as connection:
                    try:
                        self.write_until_stopped(connection)
                    except (ClientError, Failed) as error:
                        if isinstance(error, Violation) or not self.client.is_websocket:
                            raise
                        self.errors += 1
        except Exception as error:
            self.failure = f"after {self.writes} writes: {error}"

    def write_until_stopped(self, connection):
        while not self.should_stop:
            if self.writes >= self.writes_wanted:
                self.has_work.clear()
                self.has_work.wait(PAUSE_S)
            is_explicit = self.client.transactions == "explicit" and self.number % TRANSACTION_INTERVAL == 1
            numbers = range(self.number, self.number + (2 if is_explicit else 1))
            self.number = numbers.stop
            inserts = [(f"INSERT INTO {self.table} VALUES({number})",) for number in numbers]
            self.unknown.update(numbers)
            try:
                connection.transaction(*inserts) if is_explicit else connection.run(*inserts[0])
                self.acknowledged.update(numbers)
                self.writes += 1
            except ClientError as error:
                is_transaction = is_explicit or self.client.transactions == "implicit"
                if self.client.is_websocket or not is_transaction or not RETRYABLE_ERROR.search(str(error)):
                    raise
                self.errors += 1
                if connection.needs_rollback or not is_explicit:
                    connection.needs_rollback = False
                    try:
                        connection.send(rollback=True)
                    except ClientError:
                        pass  # Some libraries have already rolled back.
            self.unknown.difference_update(numbers)
            extra_rows = connection.count(self.table) - len(self.acknowledged)
            check(0 <= extra_rows <= len(self.unknown), f"the row count is off by {extra_rows}", Violation)

    def verify(self, node):
        """Compares the table with the acknowledged writes."""
        rows = [number for (number,) in node.query(f"SELECT n FROM {self.table}", level="linearizable")]
        check(len(rows) == len(set(rows)), "a write was applied twice", Violation)
        check(self.acknowledged <= set(rows), "an acknowledged write is missing", Violation)
        check(set(rows) <= self.acknowledged | self.unknown, "a write that failed was applied", Violation)


class Proxy:
    """A `quorlite proxy` process in front of a cluster. It is killed at the end of the `with` block."""

    def __init__(self, cluster):
        self.cluster, (self.port,) = cluster, free_ports(1)
        first = cluster.nodes[0]
        args = [
            cluster.binary.with_name("quorlite"),
            "proxy",
            "-l",
            f"127.0.0.1:{self.port}",
            "-H",
            f"127.0.0.1:{first.http_port}",
        ]
        if first.ca:
            args += ["-s", "https", "-c", first.ca, "-u", ":".join(USER)]
        self.process = subprocess.Popen(args, stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        log = ""
        while "listening on" not in log or not re.search("known nodes: .*,.*,", log):
            line = self.process.stderr.readline()
            check(line, f"the proxy did not start: {log}")
            log += line
        threading.Thread(target=self.process.stderr.read, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def node_in_use(self):
        connection = HttpConnection(self.port, user=self.cluster.nodes[0].user)
        name = connection.request("GET", "/status?key=store.node_id").json()
        connection.close()
        return next(node for node in self.cluster.nodes if node.name == name)


def inject(fault, proxy, wait_for_progress):
    """Injects a fault, waits until every connection has continued without the victim, and brings the victim back."""
    cluster = proxy.cluster

    def has_role():
        in_use, leader = proxy.node_in_use(), cluster.leader()
        if (in_use is leader) != fault.uses_leader:
            leader.request("POST", "/leader?wait", {"id": in_use.name} if fault.uses_leader else None)
        return (in_use is leader) == fault.uses_leader

    wait_for(has_role, "a leadership transfer", PROGRESS_TIMEOUT_S, poll_s=0.5)
    victim = cluster.leader() if fault.victim == "leader" else proxy.node_in_use()
    began = time.monotonic()
    wait_for_progress(victim.kill if fault.action == "kill" else lambda: victim.process.send_signal(signal.SIGSTOP))
    role = "the leader" if fault.uses_leader else "a follower"
    print(
        f"  {fault.action} the {fault.victim}, using {role}: all continued within {time.monotonic() - began:.1f} s",
        flush=True,
    )
    # A frozen node now continues with the requests that the proxy has resent to other nodes.
    victim.start() if fault.action == "kill" else victim.process.send_signal(signal.SIGCONT)
    victim.wait_ready(PROGRESS_TIMEOUT_S)


def run_failover_test(cluster, clients):
    """Runs `clients` through all faults. Returns the name of each client, and its failure or None."""
    with Proxy(cluster) as proxy:
        workloads = [Workload(client, f"http://127.0.0.1:{proxy.port}") for client in clients]
        cluster.leader().execute(*(f"CREATE TABLE {workload.table}(n INTEGER)" for workload in workloads))

        def wait_for_progress(fault=lambda: None):
            """Makes all connections write without a pause, calls `fault`, and waits for the writes that follow it."""
            for step in (fault, lambda: None):
                for workload in workloads:
                    workload.writes_wanted = workload.writes + WRITES_PER_PHASE
                    workload.has_work.set()
                wait_for(
                    lambda: any(
                        each.failure or each.writes > each.writes_wanted - WRITES_PER_PHASE for each in workloads
                    ),
                    "a write",
                    PROGRESS_TIMEOUT_S,
                    poll_s=0.002,
                )
                step()
            for workload in workloads:
                wait_for(
                    lambda: workload.failure or workload.writes >= workload.writes_wanted,
                    workload.client.name,
                    PROGRESS_TIMEOUT_S,
                )

        # Start one at a time, because several runtimes that start at once can exceed the timeout of their first command.
        for workload in workloads:
            workload.start()
            wait_for(lambda: workload.failure or workload.writes, workload.client.name, PROGRESS_TIMEOUT_S)
        try:
            wait_for_progress()
            for fault in FAULTS:
                inject(fault, proxy, wait_for_progress)
            wait_for_progress()
        finally:
            for workload in workloads:
                workload.should_stop = True
        for workload in workloads:
            workload.join()
            try:
                workload.verify(cluster.leader())
            except Violation as violation:
                workload.failure = f"{violation}; {workload.failure}" if workload.failure else str(violation)
            print(f"  {workload.client.name}: {workload.writes} writes, {workload.errors} permitted errors", flush=True)
    return [(workload.client.name, workload.failure) for workload in workloads]
