"""`quorlite sync` delivers each row exactly once through crashes, partitions and an expired change feed."""

import contextlib
import http.client
import os
import pathlib
import random
import re
import subprocess
import time

import pytest

from harness.cluster import die_with_parent, output, wait_for
from harness.operations import TIMEOUT_S
from harness.relay import Relay

pytestmark = pytest.mark.replicas

READING = "reading(id INTEGER PRIMARY KEY AUTOINCREMENT, value)"
CENTRAL_SCHEMA = [
    "CREATE TABLE reading(device TEXT, id INTEGER, value, PRIMARY KEY(device, id))",
    "CREATE TABLE quorlite_sync(source, table_name, position, needs_copy, applied_changes, row_count, write_id, "
    "updated_at, PRIMARY KEY(source, table_name))",
]
GRANTS = "reading:insert,quorlite_sync:select,quorlite_sync:insert,quorlite_sync:update"


def insert_rows(table, count, value="random()"):
    return f"WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT {count}) INSERT INTO {table}(value) SELECT {value} FROM c"


class Sync:
    """A process of `quorlite sync`."""

    def __init__(self, shell, log, *arguments, env=None):
        self.command = [shell, "sync", *arguments]
        self.log = log
        self.env = {**os.environ, **(env or {})}
        self.process = None

    def start(self):
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(self.command, env=self.env, stderr=log, preexec_fn=die_with_parent)
        return self

    def kill(self):
        assert self.process.poll() is None, self.log.read_text()
        self.process.kill()
        self.process.wait()

    def wait_for(self, condition, what):
        def holds():
            assert self.process.poll() is None, self.log.read_text()
            return condition()

        wait_for(holds, what, TIMEOUT_S, poll_s=0.1)


class Device:
    """A node, and its sync to the central cluster through a link that can fail."""

    def __init__(self, name, node, central, shell, token):
        self.name, self.node = name, node
        self.link = Relay(*(node.http_port for node in central.nodes))
        self.rows = {}
        options = ["--tables", "reading", "--no-deletes", "--source-column", "device", "--source-name", name]
        urls = [f"http://127.0.0.1:{node.http_port}", self.link.url]
        self.sync = Sync(shell, node.directory / "sync.log", *urls, *options, env={"QUORLITE_TARGET_TOKEN": token})
        node.execute(f"CREATE TABLE {READING}")

    def write(self, count, value="random()"):
        self.rows.update(self.node.execute(insert_rows("reading", count, value) + " RETURNING id, value")[0]["values"])

    def wait_until_delivered(self, central):
        def is_delivered():
            query = f"SELECT id, value FROM reading WHERE device = '{self.name}'"
            return dict(central.leader(TIMEOUT_S).query(query)) == self.rows

        self.sync.wait_for(is_delivered, f"the rows of {self.name}")

    def expire_feed(self, central):
        """Makes the feed drop changes that have not been synced, while the table keeps their rows."""
        self.wait_until_delivered(central)
        self.sync.kill()
        [[position]] = central.leader().query(f"SELECT position FROM quorlite_sync WHERE source = '{self.name}'")

        def write_and_find_gap():
            self.write(40, "hex(randomblob(20000))")
            self.node.request("POST", "/snapshot")
            with contextlib.closing(self.node.connection()) as connection:
                connection.http.request("GET", f"/db/changes?tables=reading&values=false&from={position}")
                return b'"gap"' in next(line for line in connection.http.getresponse() if b'"through"' not in line)

        wait_for(write_and_find_gap, "the position to expire", TIMEOUT_S, poll_s=1)
        self.sync.start()
        self.wait_until_delivered(central)
        assert "no longer has the changes" in self.sync.log.read_text()


def test_fleet_delivers_every_row_exactly_once(make_cluster, quorlited, shell, seed, scale, request):
    choices = random.Random(seed)
    central = make_cluster(3)
    central.use_users()
    users = central.directory / "users.json"
    token = output(quorlited, "user", "add", users, "device", "--grant", GRANTS, "--token").strip()
    central.start(TIMEOUT_S).leader().execute(*CENTRAL_SCHEMA)
    devices = []
    for number in range(scale(20, short=3)):
        flags = ["-changes-bytes-max=1000000"] if number == 0 else []
        device = Device(f"d{number}", make_cluster(1, flags=flags).start(TIMEOUT_S).leader(), central, shell, token)
        request.addfinalizer(device.link.close)
        device.write(choices.randint(1, 3000))
        device.sync.start()
        request.addfinalizer(lambda device=device: device.sync.process.kill())
        devices.append(device)
    for device in devices:
        device.wait_until_delivered(central)

    for step in range(scale(300, short=40)):
        # The first device's feed is too short for its retention.
        device = choices.choice(devices[1:])
        device.write(choices.choice([1, 1, 10, 300, 30_000 if step % 10 == 0 else 2]))
        time.sleep(choices.random() / 5)
        match choices.randrange(8):
            case 0:
                device.sync.kill()
                device.sync.start()
            case 1:
                device.node.kill()
                device.node.start().wait_ready(TIMEOUT_S)
            case 2:
                device.link.inject("lose", "INSERT INTO reading")
            case 3:
                device.link.disconnect_all()
            case 4:
                device.node.execute("DELETE FROM reading")
            case 5 if step % 4 == 0:
                leader = central.leader(TIMEOUT_S)
                leader.kill()
                leader.start().wait_ready(TIMEOUT_S)
    devices[0].expire_feed(central)
    for device in devices:
        device.wait_until_delivered(central)


def test_mirror_shows_only_whole_writes_through_failovers(make_cluster, node, quorlited, shell, scale, request):
    central = make_cluster(3)
    central.use_tls_and_users()
    users = central.directory / "users.json"
    token = output(quorlited, "user", "add", users, "kiosk", "--perms", "query", "--tables", "account", "--token")
    leader = central.start(TIMEOUT_S).leader()
    leader.execute("CREATE TABLE account(id INTEGER PRIMARY KEY, value)", insert_rows("account", 2000, "0"))
    assert leader.request("POST", "/quorlite/settings", {"changes": True}).status == 200
    source = ",".join(f"https://localhost:{member.http_port}" for member in central.nodes)
    arguments = [source, f"http://127.0.0.1:{node.http_port}", "--tables", "account", "--ca-cert", leader.ca]
    sync = Sync(shell, node.directory / "sync.log", *arguments, env={"QUORLITE_SOURCE_TOKEN": token}).start()
    request.addfinalizer(lambda: sync.process.kill())
    sync.wait_for(lambda: "copied 2000 rows" in sync.log.read_text(), "the copy")

    def has_caught_up():
        [[total, first]] = node.query("SELECT sum(value), sum(value) FILTER (WHERE id = 1) FROM account")
        assert total == 0, "the mirror contains a part of a write"
        return [[first]] == central.leader(TIMEOUT_S).query("SELECT value FROM account WHERE id = 1")

    for _ in range(scale(4, short=1)):
        for _ in range(10):
            with contextlib.suppress(OSError, http.client.HTTPException):
                transfer = [
                    "UPDATE account SET value = value + 1",
                    "UPDATE account SET value = value - 2000 WHERE id = 1",
                ]
                central.leader(TIMEOUT_S).request("POST", "/db/execute", transfer)
            has_caught_up()
        leader = central.leader(TIMEOUT_S)
        leader.kill()
        sync.wait_for(has_caught_up, "the last write")
        leader.start().wait_ready(TIMEOUT_S)
    assert sync.log.read_text().count("copied") == 1


def test_large_backlog_needs_little_memory(make_cluster, node, shell, scale, request):
    source = make_cluster(1).start().leader()
    row_count = scale(1_000_000, short=100_000)
    source.execute(f"CREATE TABLE {READING}", insert_rows("reading", row_count))
    urls = [f"http://127.0.0.1:{member.http_port}" for member in (source, node)]
    sync = Sync(shell, node.directory / "sync.log", *urls).start()
    request.addfinalizer(lambda: sync.process.kill())
    sync.wait_for(lambda: f"copied {row_count} rows of reading\n" in sync.log.read_text(), "the copy")
    source.execute(insert_rows("reading", row_count), timeout_s=TIMEOUT_S)
    sync.wait_for(lambda: node.query("SELECT max(id) FROM reading") == [[2 * row_count]], "the backlog")
    status = pathlib.Path(f"/proc/{sync.process.pid}/status").read_text()
    assert int(re.search(r"RssAnon:\s*(\d+)", status)[1]) < 20_000
