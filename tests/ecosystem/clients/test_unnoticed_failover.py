"""Checks that applications without a retry loop do not notice a rolling restart, a leader crash or a partition.

Eight clients of the Python driver transfer money while each node is restarted with an idle transaction open, and the
leader is killed five times and cut off from the other nodes twice. They connect directly, through nginx and through
HAProxy, with the configurations in examples/load-balancers. Needs root, for a private network namespace.

    own accounts     The balances are exact. No error may occur during the restart, or on a direct connection. Errors
                     after a kill or a partition behind a gateway are only reported, because a gateway cannot tell a
                     client whether its request caused a crash.
    shared accounts  A replay can find other balances, so a transaction may fail. No update may be lost.
"""

import collections
import contextlib
import random
import re
import shutil
import subprocess
import threading
import time

import pytest

import quorlite
from harness.cluster import (
    ROOT,
    Connection,
    die_with_parent,
    free_ports,
    output,
    wait_for,
)
from harness.operations import Session
from harness.tools import install_debian_packages

pytestmark = pytest.mark.clients


ROUTES = ("direct", "nginx", "haproxy")
CLIENTS = 8
KILLS = 5
PARTITIONS = 2
# A partition must not delay a transfer for longer. The request timeout is 30 seconds.
PARTITION_DELAY_MAX_S = 10
# A stopping node waits this long for an idle transaction, so a restart that lets it stall the clients times out.
FLAGS = ("-drain-timeout", "10m")
# Each node runs in the group with this ID plus its position, by which the firewall recognizes its packets.
FIRST_GROUP_ID = 61000
OPENING_BALANCE = 1_000_000
# Every client must finish this many transfers between two faults, so that no transaction meets two of them.
TRANSFERS_PER_PHASE = 3
# The time that the application spends inside each transaction, which makes a fault likely to hit open transactions.
THINK_S = 0.01
TIMEOUT_S = 120

CONFIGURATIONS = ROOT / "examples" / "load-balancers"


class Client(threading.Thread):
    """Transfers money between two of `accounts` at a time, and never repeats a transaction."""

    def __init__(self, url, number, accounts):
        super().__init__(daemon=True)
        self.url, self.accounts = url, accounts
        self.random = random.Random(number)
        # Half of the clients take the write lock at the start, and the others at their first write.
        self.begin = "BEGIN IMMEDIATE" if number % 2 else "BEGIN"
        self.changes = collections.Counter()
        self.committed, self.finished, self.errors = 0, 0, []
        self.should_stop = False
        self.longest_s = 0.0

    def run(self):
        # With discovery, the driver would bypass a gateway after its first error.
        with contextlib.closing(quorlite.connect(self.url, autocommit=True, discover=False)) as db:
            while not self.should_stop:
                started_at = time.monotonic()
                try:
                    self.transfer(db)
                except quorlite.Error as error:
                    self.errors.append(error)
                    db.rollback()
                self.longest_s = max(self.longest_s, time.monotonic() - started_at)
                self.finished += 1

    def transfer(self, db):
        source, target = self.random.sample(self.accounts, 2)
        amount = self.random.randint(1, 100)
        db.execute(self.begin)
        # The application computes the new balances, so a lost update or a wrong replay would change the result.
        balances = dict(db.execute("SELECT id, balance FROM account WHERE id IN (?, ?)", (source, target)))
        db.execute("UPDATE account SET balance = ? WHERE id = ?", (balances[source] - amount, source))
        time.sleep(THINK_S)
        db.execute("UPDATE account SET balance = ? WHERE id = ?", (balances[target] + amount, target))
        db.commit()
        self.changes[source] -= amount
        self.changes[target] += amount
        self.committed += 1
        db.execute("SELECT balance FROM account WHERE id = ?", (source,)).fetchall()


def read_configuration(gateway, port, cluster):
    """Returns the example configuration for `gateway`, with the ports of this test."""
    text = (CONFIGURATIONS / f"{gateway}.conf").read_text()
    ports = dict(zip(("4000", "4001", "4011", "4021"), (port, *(node.http_port for node in cluster.nodes))))
    return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda match: str(ports[match[0]]), text)


@contextlib.contextmanager
def open_route(route, cluster):
    """Yields the URL for `route`, while its gateway runs."""
    if route == "direct":
        leader = cluster.leader()
        yield "http://" + ",".join(f"127.0.0.1:{node.http_port}" for node in (leader, *cluster.followers()))
        return
    program = shutil.which(route) or shutil.which(route, path="/usr/sbin")
    assert program, f"{route} is not installed"
    (port,) = free_ports(1)
    text, path = read_configuration(route, port, cluster), cluster.directory / f"{route}.conf"
    if route == "nginx":
        directories = "".join(
            f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        )
        text = f"daemon off; master_process off; pid nginx.pid; events {{}} http {{ access_log off; {directories}\n{text}}}"
        args = [program, "-p", cluster.directory, "-e", "stderr", "-c", path]
    else:
        args = [program, "-db", "-f", path]
    path.write_text(text)
    log = cluster.directory / f"{route}.log"
    with log.open("w") as stderr:
        process = subprocess.Popen(args, stderr=stderr, preexec_fn=die_with_parent)

    def is_ready():
        assert process.poll() is None, f"{route} did not start: {log.read_text()}"
        with contextlib.suppress(OSError), contextlib.closing(Connection(port)) as connection:
            return connection.request("GET", "/readyz").status == 200

    try:
        wait_for(is_ready, route)
        yield f"http://127.0.0.1:{port}"
    finally:
        process.kill()
        process.wait()


def wait_for_transfers(clients):
    goals = [client.finished + TRANSFERS_PER_PHASE for client in clients]
    for client, goal in zip(clients, goals):
        wait_for(lambda: client.finished >= goal or not client.is_alive(), "transfers by each client", TIMEOUT_S)
        assert client.is_alive(), "a client has crashed"


def take_errors(clients):
    errors = []
    for client in clients:
        while client.errors:
            errors.append(client.errors.pop(0))
    return errors


def assign_groups(cluster):
    for position, node in enumerate(cluster.nodes):
        wrapper = ["setpriv", f"--regid={FIRST_GROUP_ID + position}", "--clear-groups", "--pdeathsig=keep"]
        node.launch = lambda args, launch=node.launch, wrapper=wrapper: launch([*wrapper, *args])
    return cluster


@contextlib.contextmanager
def isolate(cluster, node):
    """Drops the packets between `node` and the other nodes. Clients can still reach it."""
    group_id = FIRST_GROUP_ID + cluster.nodes.index(node)
    raft_ports = ", ".join(str(each.raft_port) for each in cluster.nodes)
    rules = f"""table ip partition {{
        chain output {{
            type filter hook output priority 0
            tcp sport {node.raft_port} drop
            tcp dport {node.raft_port} drop
            meta skgid {group_id} tcp dport {{ {raft_ports} }} drop
        }}
    }}"""
    subprocess.run(["nft", "-f", "-"], input=rules + "\n", text=True, check=True)
    try:
        yield
    finally:
        output("nft", "delete", "table", "ip", "partition")


def stop_with_idle_transaction(cluster, node, clients):
    """Stops `node`. The clients must continue before the idle transaction ends, and that transaction must survive."""
    idle = Session(node)
    idle.send("BEGIN")
    idle.send("SELECT count(*) FROM account")
    node.process.terminate()
    others = [each for each in cluster.nodes if each is not node]
    wait_for(lambda: any(each.status("store.raft.state") == "Leader" for each in others), "another leader")
    wait_for_transfers(clients)
    idle.send("COMMIT")
    assert node.process.wait(TIMEOUT_S) == 0, f"{node.name} did not stop cleanly: {node.log_tail()}"


def partition_leader(cluster, clients):
    """Cuts off the leader until the clients have continued. Returns the duration of the slowest transfer in seconds."""
    leader = cluster.leader()
    for client in clients:
        client.longest_s = 0.0
    with isolate(cluster, leader):
        wait_for(lambda: leader.status("store.raft.state") != "Leader", "the leader to step down")
        wait_for_transfers(clients)
    leader.wait_ready(TIMEOUT_S)
    wait_for_transfers(clients)
    return max(client.longest_s for client in clients)


def inject_faults(cluster, clients, scale):
    """Restarts all nodes, and then kills and partitions leaders. Returns the errors of each of the two phases."""

    def restart(node, stop):
        stop()
        wait_for_transfers(clients)
        node.start().wait_ready(TIMEOUT_S)
        wait_for_transfers(clients)

    wait_for_transfers(clients)
    for node in (cluster.leader(), *cluster.followers()):
        restart(node, lambda: stop_with_idle_transaction(cluster, node, clients))
    restart_errors = take_errors(clients)
    for _ in range(scale(KILLS, short=1)):
        leader = cluster.leader()
        restart(leader, leader.kill)
    longest_s = max(partition_leader(cluster, clients) for _ in range(scale(PARTITIONS, short=1)))
    print(f"  the slowest transfer during a partition took {longest_s:.1f} s")
    assert longest_s < PARTITION_DELAY_MAX_S, "a partitioned leader has held up a client"
    return restart_errors, take_errors(clients)


@pytest.fixture(scope="module", autouse=True)
def _install_tools(namespaces):
    install_debian_packages({"nginx": "nginx-light", "haproxy": "haproxy", "nft": "nftables", "ip": "iproute2"})


@pytest.mark.usefixtures("private_network")
@pytest.mark.parametrize("accounts", ["own", "shared"])
@pytest.mark.parametrize("route", ROUTES)
def test_route(make_cluster, scale, route, accounts):
    """Runs the clients on "own" or "shared" accounts, and checks the balances and the errors."""
    ids = range(2 * CLIENTS if accounts == "own" else 4)
    cluster = make_cluster(flags=FLAGS)
    with open_route(route, assign_groups(cluster).start()) as url:
        cluster.leader().execute(
            "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER)",
            *(f"INSERT INTO account VALUES ({each}, {OPENING_BALANCE})" for each in ids),
        )
        clients = [Client(url, n, ids[2 * n : 2 * n + 2] if accounts == "own" else ids) for n in range(CLIENTS)]
        for client in clients:
            client.start()
        try:
            restart_errors, kill_errors = inject_faults(cluster, clients, scale)
        finally:
            for client in clients:
                client.should_stop = True
        for client in clients:
            client.join()
        kill_errors += take_errors(clients)
        balances = dict(cluster.leader().query("SELECT id, balance FROM account", level="linearizable"))
    print(
        f"  {route}, {accounts} accounts: {sum(client.committed for client in clients)} transfers, "
        f"{len(restart_errors)} errors during the restart, {len(kill_errors)} errors after kills and partitions"
    )
    for text, count in collections.Counter(
        f"{type(error).__name__}: {error}" for error in restart_errors + kill_errors
    ).most_common(5):
        print(f"    {count} × {text}")
    unknown = [error for error in restart_errors + kill_errors if isinstance(error, quorlite.OutcomeUnknownError)]
    assert not unknown, "the outcome of a commit is unknown, so the balances cannot be checked"
    expected = {each: OPENING_BALANCE + sum(client.changes[each] for client in clients) for each in ids}
    assert balances == expected, f"the balances are {balances}, but should be {expected}"
    if accounts == "own":
        assert not restart_errors, f"{route}: the clients noticed the rolling restart"
        assert route != "direct" or not kill_errors, "the clients noticed a leader failure on a direct connection"
