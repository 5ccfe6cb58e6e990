"""The drivers and the proxy hide a pause of writes in which every node restarts, as in an upgrade of SQLite."""

import concurrent.futures
import contextlib
import threading
import time

import contract_clients as clients
import pytest

from harness.cluster import output, wait_for

pytestmark = pytest.mark.clients

PAUSE_S = 10
WRITE_INTERVAL_S = 0.05
# The clients' default.
RETRY_TIMEOUT_S = 30

INSERT = "INSERT INTO t VALUES ('{name}', {number})"
PLAIN = [INSERT]
TRANSACTION = ["BEGIN IMMEDIATE", INSERT, "COMMIT"]
DEFERRED = ["BEGIN DEFERRED", INSERT, "COMMIT"]


class Writer:
    """Inserts consecutive numbers on one connection, and fails at the first error."""

    def __init__(self, name, execute, statements):
        self.name = name
        self.execute = execute
        self.statements = statements
        self.acknowledged = 0

    def run(self, stop):
        while not stop.wait(WRITE_INTERVAL_S):
            for template in self.statements:
                sql = template.format(name=self.name, number=self.acknowledged)
                reply = self.execute(sql, RETRY_TIMEOUT_S + clients.TIMEOUT_S)
                assert reply.outcome == "ok", f"{self.name}: {sql}: {reply}"
            self.acknowledged += 1


@pytest.fixture(scope="module")
def driver_commands(tmp_path_factory):
    return {
        "go": clients.build_go_command(tmp_path_factory.mktemp("go")),
        "java": clients.build_java_command(),
        "javascript": clients.build_javascript_command(),
        "python": clients.build_python_command("blocking"),
        "asyncio": clients.build_python_command("asyncio"),
    }


@pytest.fixture
def writers(driver_commands, shell, cluster):
    """A writer for each client and each kind of write. The drivers have no queued writes."""
    ports = [node.http_port for node in cluster.nodes]
    with contextlib.ExitStack() as stack:

        def connect(name, client, statements):
            return Writer(name, stack.enter_context(client.connect(ports, RETRY_TIMEOUT_S, True)), statements)

        writers = [
            connect("proxy http", clients.HttpThroughProxy(shell), PLAIN),
            connect("proxy queue", clients.HttpThroughProxy(shell, "/db/execute?queue"), PLAIN),
        ]
        for kind, statements in {"plain": PLAIN, "transaction": TRANSACTION}.items():
            writers.append(connect(f"proxy {kind}", clients.LibsqlThroughProxy(shell), statements))
            for name, command in driver_commands.items():
                writers.append(connect(f"{name} {kind}", stack.enter_context(clients.Driver(command)), statements))
        # A deferred transaction stays open, and is lost when its node restarts. Only these drivers replay it.
        for name in ("go", "java", "python"):
            driver = stack.enter_context(clients.Driver(driver_commands[name]))
            writers.append(connect(f"{name} deferred", driver, DEFERRED))
        yield writers


def restart_during_pause(shell, cluster):
    node = cluster.followers()[0]
    output(shell, "settings", "-p", node.http_port, "set", "writes=paused")
    end = time.monotonic() + PAUSE_S
    count = node.query("SELECT count(*) FROM t")
    for restarted in [*cluster.followers(), cluster.leader()]:
        assert restarted.terminate() == 0, restarted.log_tail()
        restarted.start().wait_ready()
    print(f"the restarts took {time.monotonic() - end + PAUSE_S:.1f} s")
    time.sleep(max(0, end - time.monotonic()))
    assert node.query("SELECT count(*) FROM t", level="strong") == count, "a write was applied during the pause"
    output(shell, "settings", "-p", node.http_port, "set", "writes=on")


def wait_for_writes(tasks):
    """Waits until each writer has made progress, and raises the error of a writer that has failed."""
    goals = {writer: writer.acknowledged + 2 for writer in tasks}
    for writer, goal in goals.items():
        task = tasks[writer]
        wait_for(lambda: task.result() if task.done() else writer.acknowledged >= goal, f"writes of {writer.name}")


def test_clients_see_no_error_and_lose_nothing(writers, shell, cluster):
    node = cluster.leader()
    node.execute("CREATE TABLE t (writer, n)")
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool:
        tasks = {writer: pool.submit(writer.run, stop) for writer in writers}
        try:
            wait_for_writes(tasks)
            restart_during_pause(shell, cluster)
            wait_for_writes(tasks)
        finally:
            stop.set()
    for member in cluster.nodes:
        member.execute("DELETE FROM t WHERE false", query="?queue&wait")
    for writer, task in tasks.items():
        task.result()
        rows = node.query(f"SELECT n FROM t WHERE writer = '{writer.name}' ORDER BY n", level="strong")
        assert rows == [[number] for number in range(writer.acknowledged)], writer.name
    cluster.check_equal()
