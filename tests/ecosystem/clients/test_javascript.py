"""With the packed npm package, Drizzle, Kysely and Prisma see no errors and store each operation once while nodes fail.

The tests call the web application in clients/js/test/app, which runs in Node.js or in Cloudflare's workerd.
"""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import signal
import socket
import subprocess
import threading

import pytest

from harness.cluster import TOKEN, Connection, free_ports, wait_for
from harness.javascript import prepare_javascript_tests
from harness.relay import Relay

pytestmark = pytest.mark.clients

ORMS = ("drizzle", "kysely", "prisma")
TIMEOUT_S = 120
LABEL_PREFIX = "label-"
# Each operation, and the text of the request whose response is lost.
LOSSES = [("insert", LABEL_PREFIX), ("deposit", "COMMIT"), ("deposit", "BEGIN"), ("deposit", LABEL_PREFIX)]


class Application:
    """Calls the application, and records the operations that it has acknowledged."""

    def __init__(self, port):
        self.port = port
        self.numbers = itertools.count()
        self.labels = {orm: [] for orm in ORMS}

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def run(self, orm, operation):
        label = f"{LABEL_PREFIX}{orm}-{operation}-{next(self.numbers)}"
        with contextlib.closing(Connection(self.port, TIMEOUT_S)) as connection:
            result = connection.request("POST", f"/{orm}/{operation}/{label}").body.decode()
        assert result == "ok", f"{label}: {result}"
        self.labels[orm].append(label)

    @contextlib.contextmanager
    def keep_busy(self):
        """Runs all operations concurrently. Yields a function that waits for more operations of every ORM."""
        should_stop = threading.Event()

        def repeat(orm, operation):
            while not should_stop.is_set():
                self.run(orm, operation)

        def has_reached(goals):
            for worker in workers:
                if worker.done():
                    worker.result()
            return all(len(self.labels[orm]) >= goal for orm, goal in goals.items())

        def wait_for_operations(count):
            goals = {orm: len(self.labels[orm]) + count for orm in ORMS}
            wait_for(lambda: has_reached(goals), f"{count} operations of each ORM", TIMEOUT_S)

        with concurrent.futures.ThreadPoolExecutor(2 * len(ORMS)) as pool:
            workers = [pool.submit(repeat, orm, operation) for orm in ORMS for operation in ("insert", "deposit")]
            try:
                yield wait_for_operations
            finally:
                should_stop.set()
        for worker in workers:
            worker.result()

    def check_stored(self, node, copies=1):
        labels = list(itertools.chain(*self.labels.values()))
        stored = collections.Counter(label for (label,) in node.query("SELECT label FROM entry", "linearizable"))
        assert stored == dict.fromkeys(labels, copies)
        deposits = sum("deposit" in label for label in labels)
        assert node.query("SELECT balance FROM account", "linearizable") == [[deposits]]
        print(f"stored {len(labels)} operations, of which {deposits} are transactions")


class LossyNetwork:
    """A relay in front of each node."""

    def __init__(self, cluster):
        self.relays = [Relay(node.http_port, on_request=self._observe) for node in cluster.nodes]
        self.urls = [relay.url for relay in self.relays]
        self._has_resent = False

    @contextlib.contextmanager
    def lose_response(self, pattern):
        """Loses the response to the next request that contains `pattern`, on whichever node receives it."""
        self._has_resent = False
        for relay in self.relays:
            relay.inject("lose", pattern)
        yield
        assert self._has_resent

    def _observe(self, _relay, _path, data):
        if re.search(rb"(?i)X-Quorlite-Attempt-Number: 1\r", data):
            self._has_resent = True
            for relay in self.relays:
                relay.inject(None, "")


@pytest.fixture
def network(cluster):
    network = LossyNetwork(cluster)
    yield network
    for relay in network.relays:
        relay.close()


@pytest.fixture
def start_application(tmp_path):
    """Creates the tables in a cluster, and starts the application with the URLs of its nodes."""
    directory = prepare_javascript_tests()
    processes = []

    def start(cluster, urls, *, runtime="node", has_keys=True):
        leader = cluster.leader()
        leader.execute((directory / "schema.sql").read_text())
        application = Application(*free_ports(1))
        settings = json.dumps({"urls": urls, "authToken": TOKEN, "hasKeys": has_keys})
        args = ["node", directory / "app" / f"{runtime}.js", str(application.port), settings]
        env = os.environ | ({"NODE_EXTRA_CA_CERTS": str(leader.ca)} if leader.ca else {})
        process = subprocess.Popen(args, cwd=tmp_path, env=env, start_new_session=True)
        processes.append(process)
        wait_for(lambda: process.poll() is not None or application.is_listening(), "the application", TIMEOUT_S)
        assert process.poll() is None
        return application

    yield start
    for process in processes:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.mark.parametrize(("runtime", "operations", "kills", "losses"), [("node", 600, 5, 30), ("workerd", 60, 1, 12)])
def test_faults(runtime, operations, kills, losses, start_application, cluster, network, scale):
    """Each ORM runs `operations` through leader kills, a rolling restart and a frozen leader, after lost responses."""
    application = start_application(cluster, network.urls, runtime=runtime)
    combinations = itertools.cycle(itertools.product(LOSSES, ORMS))
    for (operation, pattern), orm in itertools.islice(combinations, scale(losses, short=12)):
        with network.lose_response(pattern):
            application.run(orm, operation)

    kills = scale(kills, short=1)
    per_phase = scale(operations, short=30) // (kills + len(cluster.nodes) + 2)
    with application.keep_busy() as wait_for_operations:
        wait_for_operations(per_phase)
        for _ in range(kills):
            leader = cluster.leader()
            leader.kill()
            wait_for_operations(per_phase)
            leader.start().wait_ready()
        for node in cluster.nodes:
            assert node.terminate() == 0
            node.start().wait_ready()
            wait_for_operations(per_phase)
        leader = cluster.leader()
        leader.process.send_signal(signal.SIGSTOP)
        wait_for_operations(per_phase)
        # The node now continues with the requests that were resent to other nodes.
        leader.process.send_signal(signal.SIGCONT)
    cluster.check_equal()
    application.check_stored(cluster.leader())


def test_control_without_keys(start_application, cluster, network):
    """Without idempotency keys, the same lost responses store duplicates."""
    application = start_application(cluster, network.urls, has_keys=False)
    for orm in ORMS:
        with network.lose_response(LABEL_PREFIX):
            application.run(orm, "insert")
    application.check_stored(cluster.leader(), copies=2)


@pytest.mark.quick
def test_tls_and_minimal_permissions(start_application, make_cluster):
    """The ORMs survive a leader kill over TLS, with only the permissions `query` and `execute`."""
    cluster = make_cluster()
    cluster.use_tls_and_users()
    users_file = cluster.directory / "users.json"
    administrator, program = json.loads(users_file.read_text())
    users_file.write_text(json.dumps([administrator, program | {"perms": ["query", "execute"]}]))
    application = start_application(cluster.start(), [f"https://127.0.0.1:{node.http_port}" for node in cluster.nodes])
    with application.keep_busy() as wait_for_operations:
        wait_for_operations(10)
        cluster.leader().kill()
        wait_for_operations(10)
    application.check_stored(cluster.leader())
