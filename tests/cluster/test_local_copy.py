"""examples/changes/local_copy.py keeps a SQLite file exact, over HTTPS and with a table-restricted token.

Every write keeps the sum of all balances at zero, so a reader of the file notices a partial write.
"""

import concurrent.futures
import contextlib
import http.client
import os
import random
import sqlite3
import subprocess
import sys
import threading

import pytest

from harness.cluster import ROOT, Violation, check, die_with_parent, output, wait_for
from harness.operations import TIMEOUT_S
from harness.relay import Relay

pytestmark = pytest.mark.replicas

EXAMPLE = ROOT / "examples/changes/local_copy.py"
ACCOUNTS = 3000
KEYS = {"Account": "id", "bank": "id", "item": "shop,sku", "card": "number"}
SCHEMA = [
    "CREATE TABLE Account(id INTEGER PRIMARY KEY, balance INTEGER, note TEXT)",
    f"WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT {ACCOUNTS}) "
    "INSERT INTO Account SELECT x, 0, printf('%900d', x) FROM c",
    "CREATE TABLE bank(id INTEGER PRIMARY KEY, balance INTEGER, writes INTEGER)",
    "INSERT INTO bank VALUES(1, 0, 0)",
    "CREATE TABLE item(value, amount INTEGER, sku TEXT, shop INT, PRIMARY KEY(shop, sku)) WITHOUT ROWID",
    "CREATE TABLE card(number TEXT PRIMARY KEY, account REFERENCES Account ON DELETE CASCADE ON UPDATE CASCADE, "
    "pin UNIQUE, fee REAL AS (account * 2) STORED)",
    "CREATE TABLE square(id INTEGER PRIMARY KEY, area AS (id * id))",
    "CREATE VIEW overdrawn AS SELECT * FROM Account WHERE balance < 0",
    "CREATE VIRTUAL TABLE search USING fts5(text)",
    "CREATE TABLE secret(value)",
]
# The change feed sends this write in two parts, because it exceeds 4 MiB.
LARGE_WRITE = ["UPDATE Account SET balance = balance + 1", f"UPDATE bank SET balance = balance - {ACCOUNTS}"]
VALUES = ["NULL", "randomblob(9)", "x''", "random()", "random() / 7.0", "3.0", "-0.0", "9e999", "char(233, 0, 128512)"]
CHANGES = [
    *(f"INSERT INTO item VALUES({value}, {value}, 'a', {shop})" for shop, value in enumerate(VALUES)),
    "INSERT INTO card SELECT 'c' || id, id, id FROM Account WHERE id < 50",
    "UPDATE Account SET id = id + 9000 WHERE id < 10",
    "DELETE FROM Account WHERE id BETWEEN 20 AND 30",
    "REPLACE INTO card VALUES('new', 40, 41)",
    "VACUUM",
    "ALTER TABLE card ADD size DEFAULT 5; UPDATE card SET pin = -pin",
    "ALTER TABLE Account DROP note",
    "DELETE FROM item",
    "CREATE TABLE new(id INTEGER PRIMARY KEY, writes); INSERT INTO new VALUES(1, 7); DROP TABLE bank; "
    "ALTER TABLE new RENAME TO bank",
]


def read_file(path, *queries):
    """Runs the queries on one snapshot of a SQLite file."""
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        db.execute("BEGIN")
        return [db.execute(query).fetchall() for query in queries]


class Device:
    """Runs the example, which reaches the cluster through a load balancer."""

    def __init__(self, cluster, token):
        self.cluster = cluster
        self.relay = Relay(*(node.http_port for node in cluster.nodes))
        self.environment = {**os.environ, "QUORLITE_TOKEN": token, "SSL_CERT_FILE": str(cluster.nodes[0].ca)}
        self.path = cluster.directory / "copy.db"
        self.log = cluster.directory / "device.log"
        self.process = None
        self.writes_seen = 0

    def start(self, keys=KEYS, program=EXAMPLE):
        url = f"https://localhost:{self.relay.port}"
        command = [sys.executable, program, url, self.path, *map(":".join, keys.items())]
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(command, env=self.environment, stderr=log, preexec_fn=die_with_parent)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def check_state(self):
        """Fails if the file is unreadable, contains part of a write, or is older than before."""
        [[(total, writes)]] = read_file(
            self.path, "SELECT balance + (SELECT sum(balance) FROM Account), writes FROM bank"
        )
        check(total == 0, "the copy contains part of a write", Violation)
        check(writes >= self.writes_seen, "the copy has lost a write", Violation)
        self.writes_seen = writes

    def wait_for_progress(self):
        [[writes]] = self.cluster.leader(TIMEOUT_S).query("SELECT writes FROM bank")
        wait_for(lambda: self.writes_seen > writes, "a new write in the copy", TIMEOUT_S)

    def wait_for_log(self, text):
        wait_for(lambda: text in self.log.read_text(), f"the device to log {text!r}", TIMEOUT_S)

    def wait_until_exact(self, keys=KEYS):
        """Compares all values and their types with a backup, and returns that backup."""
        backup = self.cluster.directory / "backup.db"
        backup.write_bytes(self.cluster.leader().request("GET", "/db/backup").body)
        queries = [f"SELECT * FROM {table} ORDER BY {key}" for table, key in keys.items()]
        expected = repr(read_file(backup, *queries))

        def is_exact():
            assert self.process.poll() is None, self.log.read_text()
            # The tables do not exist until they have been loaded.
            with contextlib.suppress(sqlite3.OperationalError):
                return repr(read_file(self.path, *queries)) == expected

        wait_for(is_exact, "an exact copy", TIMEOUT_S, poll_s=0.1)
        return backup.read_bytes()


@pytest.fixture
def make_device(make_cluster, quorlited, request):
    def make(size, *flags):
        cluster = make_cluster(size, flags=["-fk", *flags])
        cluster.use_tls_and_users()
        tables = ",".join([*KEYS, "square", "overdrawn", "search", "search_config", "search_content"])
        users = cluster.directory / "users.json"
        token = output(quorlited, "user", "add", users, "kiosk", "--perms", "query", "--tables", tables, "--token")
        leader = cluster.start(TIMEOUT_S).leader()
        leader.execute(*SCHEMA)
        assert leader.request("POST", "/quorlite/settings", {"changes": True}).status == 200
        device = Device(cluster, token)
        request.addfinalizer(device.relay.close)
        request.addfinalizer(device.kill)
        return device

    return make


@contextlib.contextmanager
def repeat_in_background(action):
    stop = threading.Event()

    def repeat():
        while not stop.wait(0.05):
            action()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        repeating = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            repeating.result()


def try_small_write(cluster):
    statements = [
        f"UPDATE Account SET balance = balance - 7 WHERE id = {random.randint(1, ACCOUNTS)}",
        "UPDATE bank SET balance = balance + 7, writes = writes + 1",
        "INSERT INTO secret VALUES(1)",
    ]
    with contextlib.suppress(OSError, http.client.HTTPException):
        random.choice(cluster.nodes).request("POST", "/db/execute?transaction", statements)


def test_copy_survives_killed_leaders_and_devices(make_device, scale):
    device = make_device(3)
    cluster = device.cluster
    device.start()
    device.wait_until_exact()
    with repeat_in_background(device.check_state), repeat_in_background(lambda: try_small_write(cluster)):
        for _ in range(scale(3, short=1)):
            received = device.relay.response_bytes
            cluster.leader().execute(*LARGE_WRITE, query="?transaction")
            wait_for(lambda: device.relay.response_bytes > received + 5 * 10**6, "the first part", TIMEOUT_S)
            device.kill()
            device.start()
            device.wait_for_progress()

            leader = cluster.leader()
            leader.kill()
            device.wait_for_progress()
            leader.start().wait_ready(TIMEOUT_S)
            assert "reloading" not in device.log.read_text()

        cluster.leader().execute("ALTER TABLE card ADD holder")
        device.wait_for_log("reloading")
        device.wait_for_progress()
    device.wait_until_exact()


def test_copy_is_reloaded_after_the_retention_of_the_feed(make_device):
    device = make_device(1, "-changes-bytes-max=1000000")
    leader = device.cluster.leader()
    device.start()
    device.wait_until_exact()
    with repeat_in_background(device.check_state):
        device.relay.refuse()
        device.relay.disconnect_all()
        device.wait_for_log("retrying")
        [[(position,)]] = read_file(device.path, "SELECT id FROM _position")

        def write_and_find_gap():
            leader.execute(*LARGE_WRITE, query="?transaction")
            leader.request("POST", "/snapshot")
            with contextlib.closing(leader.connection()) as connection:
                connection.http.request("GET", f"/db/changes?from={position}", headers=connection.headers)
                return b'"gap"' in next(line for line in connection.http.getresponse() if b'"through"' not in line)

        wait_for(write_and_find_gap, "the device's position to expire", TIMEOUT_S, poll_s=1)
        device.relay.listen()
        device.wait_for_log("gap")
        device.wait_until_exact()


def test_copy_follows_migrations_and_restores_until_it_is_revoked(make_device, quorlited):
    device = make_device(1)
    leader = device.cluster.leader()
    device.start()
    backup = device.wait_until_exact()
    for sql in CHANGES:
        leader.execute(sql)
        device.wait_until_exact()
    assert leader.request("POST", "/db/load", backup).status == 200
    device.wait_until_exact()

    output(quorlited, "user", "remove", device.cluster.directory / "users.json", "kiosk")
    device.wait_for_log("401")
    device.check_state()


def test_invalid_text_is_replaced(make_device):
    device = make_device(1)
    device.start()
    device.wait_until_exact()
    device.kill()
    device.cluster.leader().execute("UPDATE bank SET writes = CAST(x'61ff' AS TEXT)")
    # Selecting other tables forces a reload.
    device.start({"bank": "id"})
    wait_for(lambda: read_file(device.path, "SELECT writes FROM bank") == [[("a\ufffd",)]], "the reload", TIMEOUT_S)


def test_unsupported_tables_are_errors(make_device):
    device = make_device(1)
    device.start({"square": "id"})
    device.wait_until_exact({"square": "id"})
    device.cluster.leader().execute("INSERT INTO square VALUES(3)")
    device.wait_for_log("square.area is a virtual generated column")
    assert device.process.wait(TIMEOUT_S) == 1

    for keys, message in [
        ({"overdrawn": "id"}, "is a view or a virtual table"),
        ({"search": "text"}, "is a view or a virtual table"),
        ({"Account": "balance"}, "must be unique"),
        ({"Account": "name"}, "must be among its columns"),
        ({" bank": "id"}, "is not supported"),
        ({"bank,card": "id"}, "is not supported"),
        ({"_position": "id"}, "is not supported"),
    ]:
        device.start(keys)
        assert device.process.wait(TIMEOUT_S) == 1
        assert message in device.log.read_text()


def test_client_that_commits_partial_writes_is_caught(make_device):
    device = make_device(1)
    comment = "# A large write arrives in several parts"
    commit_and_crash = "if 'part' in message: copy.db.commit(); os._exit(9)  #"
    faulty = device.cluster.directory / "faulty.py"
    faulty.write_text(EXAMPLE.read_text().replace(comment, commit_and_crash))
    device.start(program=faulty)
    device.wait_until_exact()
    device.cluster.leader().execute(*LARGE_WRITE, query="?transaction")
    assert device.process.wait(TIMEOUT_S) == 9
    with pytest.raises(Violation, match="part of a write"):
        device.check_state()
