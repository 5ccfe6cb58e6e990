"""Runs a cluster or a single node, to find lost writes and resources that grow while the database does not.

The cluster has three voters and a read replica. Each of the two tests takes 30 minutes, or `SOAK_MINUTES` if that
environment variable is set. Besides the clients' tables, the database has the 200 tables of an application's schema.

Clients on every voter send single writes, both kinds of transaction, and reads. The writes have BLOB parameters, and
the followers forward the reads, so small values arrive in large network buffers. Meanwhile the leader takes encrypted
backups and archives its log, and the test repeats a cycle: verify the replicas, download a backup, and restart a node
with SIGTERM or SIGKILL. The first node is never restarted, because a restart would hide a leak. The transactions
also insert rows with text keys, and update full-text indexes and vectors, which the readers search. CDC delivers all
changes to a webhook, which must receive every increment. Scheduled verifications run between the requested ones, and
retention deletes the old backups. The single node does the same work, but its clients never pause, and it is killed
only at the end.

Fails if an acknowledged write is lost or applied twice, a node exits, is blocked or reports corruption, or the log
archive does not restore the final state. Also fails if the anonymous memory, file descriptors or disk usage of the first
node or the replica grow beyond `GROWTH_MAX` between the second and the last quarter of the run. The first quarter is
the warmup, in which the caches fill. Prints the growth of that memory per million writes, and the kinds of problems
that the nodes have reported. Draws the first node's resources in `target/soak-cluster.svg` or
`target/soak-single_node.svg`. docs/internals/testing.md explains the problems that are expected.
"""

import collections
import contextlib
import http.client
import itertools
import os
import random
import re
import sqlite3
import statistics
import threading
import time
import uuid

import pytest

from harness import full_text
from harness.application_schema import define_all_tables
from harness.cluster import ROOT, Cluster, output, wait_for
from harness.operations import (
    TIMEOUT_S,
    Session,
    check_not_repaired,
    make_leader,
    verify,
    wait_until_archived,
    write_backup_config,
)
from harness.time_series import format_time_series
from harness.webhook import Webhook

MINUTES = int(os.environ.get("SOAK_MINUTES") or 30)

pytestmark = [pytest.mark.soak, pytest.mark.timeout(MINUTES * 70 + 120)]


ACCOUNTS = 20_000
NOTES = 5_000
DOCUMENTS = 500
RECEIPTS_PER_CLIENT = 100
READ_PARAMETER_BYTES_MAX = 30_000
SAMPLE_INTERVAL_S = 2.0
# The time between two restarts.
CYCLE_S = 75
VERIFICATION_INTERVAL_S = 30
# With two backups and their log, the storage fluctuates by about one backup interval. Without retention, it would double
# between the second and the last quarter.
STORAGE_GROWTH_FACTOR_MAX = 1.5
# The clients of the cluster pause between operations, so that its four nodes leave CPU time for other work.
PAUSE_S = 0.05
# These limits make the page caches, the idempotency keys and the change log reach their full size during the warmup.
FLAGS = ["-memory-limit=128MB", "-idempotency-bytes-max=262144", "-changes-bytes-max=33554432", "-extensions=vec"]
# The resident size would include the pages of the binary, whose eviction hides growth.
MEMORY = "anonymous memory MB"
# How much the median of each resource may grow.
GROWTH_MAX = {MEMORY: 10, "descriptors": 12, "other files MB": 5}
# The retained log takes hours to reach its full size, and the WAL grows during each backup, so both have fixed limits.
PEAK_MAX = {"log MB": 400, "WAL MB": 200, "changes MB": 100}
# The problems of a node that is blocked, or whose data is corrupt or differs. A restart never causes them.
DATA_PROBLEMS = {
    "apply_paused",
    "commit_not_reproduced",
    "database_corrupt",
    "only_copy",
    "quarantined",
    "replica_diverged",
    "replica_repaired",
    "result_differs",
}
SCHEMA = [
    "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL, details BLOB NOT NULL)",
    "CREATE INDEX account_balance ON account(balance)",
    f"WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT {ACCOUNTS}) INSERT INTO account SELECT x, 0, randomblob(900) FROM c",
    "CREATE TABLE counter(client TEXT PRIMARY KEY, value INTEGER NOT NULL, token BLOB)",
    # Each increment adds a note and deletes the oldest, so pages are freed and reused.
    "CREATE TABLE note(id INTEGER PRIMARY KEY, data BLOB NOT NULL)",
    f"WITH c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT {NOTES}) INSERT INTO note SELECT x, randomblob(500) FROM c",
    """CREATE TRIGGER rotate AFTER UPDATE ON counter BEGIN
         INSERT INTO note(data) VALUES(randomblob(500));
         DELETE FROM note WHERE id = (SELECT min(id) FROM note);
       END""",
    *full_text.SCHEMA,
    # Concurrent inserts into this table have hidden row IDs.
    "CREATE TABLE receipt(id TEXT PRIMARY KEY, client TEXT NOT NULL, value INTEGER NOT NULL, UNIQUE(client, value))",
    # Each transaction moves its client's vector to [value, 0].
    "CREATE VIRTUAL TABLE position USING vec0(client TEXT PRIMARY KEY, embedding float[2], chunk_size=8)",
]
INCREMENT = "UPDATE counter SET value = value + 1, token = ? WHERE client = ? RETURNING value"
OUTDATED_VECTORS = """SELECT count(*) FROM (SELECT client, distance FROM position WHERE embedding MATCH '[0, 0]' LIMIT 20)
                      JOIN counter USING (client) WHERE round(distance) != value"""
TOTALS = "SELECT (SELECT sum(balance) FROM account), (SELECT count(*) FROM note)"


class Client(threading.Thread):
    """Repeats one kind of operation on one node, and counts the outcomes."""

    def __init__(self, node, kind, stop, pause_s, level=None):
        super().__init__(name=f"{node.name}-{kind}", daemon=True)
        self.session = Session(node, level)
        self.stop = stop
        self.pause_s = pause_s
        self.completed = 0
        self.failed = 0
        self.violation = None

    def run(self):
        while not self.stop.wait(self.pause_s):
            try:
                self.run_operation()
                self.completed += 1
            except OSError, http.client.HTTPException:
                self.failed += 1
                self.session.reset()
            except AssertionError as violation:
                self.violation = violation
                return


class Reader(Client):
    """Checks that no read sees part of a transaction."""

    def run_operation(self):
        if self.completed % 20:
            # The default level is `weak`, so a follower forwards this read and its long parameter to the leader.
            padding = "x" * random.randint(0, READ_PARAMETER_BYTES_MAX)
            self.session.send(["SELECT *, length(?) FROM account WHERE id = ?", padding, random.randint(1, ACCOUNTS)])
        else:
            check_totals(self.name, self.session.send(TOTALS)["values"])
            assert self.session.send(OUTDATED_VECTORS)["values"] == [[0]], f"{self.name}: a vector is outdated"
            full_text.check_search(self.name, lambda sql: self.session.send(sql)["values"])


class Writer(Client):
    """Increments its own counter in every write, so each acknowledged value proves that the earlier writes exist."""

    def __init__(self, node, kind, stop, pause_s):
        super().__init__(node, kind, stop, pause_s)
        self.kind = kind
        self.value = 0
        # The writes that were sent since `value` was acknowledged. Each may have been applied once.
        self.unresolved = 0

    def run_operation(self):
        if self.kind == "autocommit":
            self.unresolved += 1
            value = self.increment()
        else:
            self.session.send(f"BEGIN {self.kind}")
            for amount in (-7, 7):
                self.session.send(
                    [
                        "UPDATE account SET balance = balance + ?, details = randomblob(900) WHERE id = ?",
                        amount,
                        random.randint(1, ACCOUNTS),
                    ]
                )
            value = self.increment()
            self.add_receipt(value)
            self.move_vector(value)
            for statement in full_text.make_changes(f"document-{random.randrange(DOCUMENTS)}"):
                self.session.send(statement)
            self.unresolved += 1
            self.session.send("COMMIT")
        self.check_value(value, self.value + 1)
        self.value = value
        self.unresolved = 0

    def add_receipt(self, value):
        """Inserts a row with a text key. The oldest row must still exist when it is deleted."""
        self.session.send(["INSERT INTO receipt VALUES(?, ?, ?)", str(uuid.uuid4()), self.name, value])
        if (oldest := value - RECEIPTS_PER_CLIENT) > 0:
            deleted = self.session.send(["DELETE FROM receipt WHERE client = ? AND value = ?", self.name, oldest])
            assert deleted.get("rows_affected") == 1, f"receipt {oldest} of {self.name} is missing"

    def move_vector(self, value):
        """Inserts into a vector table generate a row ID, so concurrent transactions would nearly always conflict."""
        vector = f"[{value}, 0]"
        if self.kind == "CONCURRENT":
            changed = self.session.send(["UPDATE position SET embedding = ? WHERE client = ?", vector, self.name])
        else:
            changed = self.session.send(["DELETE FROM position WHERE client = ?", self.name])
            self.session.send(["INSERT INTO position VALUES(?, ?)", self.name, vector])
        assert changed.get("rows_affected") == 1, f"the vector of {self.name} is missing"

    def increment(self):
        return self.session.send([INCREMENT, list(os.urandom(16)), self.name])["values"][0][0]

    def check_value(self, value, lowest):
        highest = self.value + self.unresolved
        assert lowest <= value <= highest, f"the counter of {self.name} is {value}, not {lowest} to {highest}"


def check_totals(source, rows):
    assert [list(row) for row in rows] == [[0, NOTES]], f"{source}: the total balance and note count are {rows}"


def check_counters(node, writers):
    values = dict(node.query("SELECT client, value FROM counter"))
    for writer in writers:
        writer.check_value(values[writer.name], writer.value)
    check_totals(node.name, node.query(TOTALS))
    full_text.check_indexes(node)
    assert node.query(OUTDATED_VECTORS) == [[0]], f"{node.name}: a vector is outdated"


def summarize_event(event):
    return (event["after"]["client"], event["after"]["value"]) if event["table"] == "counter" else None


def check_delivery(webhook, writers):
    expected = {(writer.name, value) for writer in writers for value in range(1, writer.value + 1)}
    wait_for(lambda: webhook.gaps or expected <= webhook.events, "the delivery of every increment", TIMEOUT_S)
    assert not webhook.gaps, f"CDC reported the gaps {webhook.gaps}"


def check_backup(cluster, writers):
    """Downloads a backup, which must be intact and contain every write that was acknowledged before the request."""
    acknowledged = {writer.name: writer.value for writer in writers}
    response = cluster.leader().request("GET", "/db/backup", timeout_s=TIMEOUT_S)
    assert response.status == 200, f"backup: {response.status} {response.body[:200]!r}"
    path = cluster.directory / "downloaded.sqlite"
    path.write_bytes(response.body)
    with contextlib.closing(sqlite3.connect(path)) as backup:
        assert backup.execute("PRAGMA integrity_check").fetchall() == [("ok",)], "the backup is corrupt"
        check_totals("the backup", backup.execute(TOTALS).fetchall())
        for name, value in backup.execute("SELECT client, value FROM counter"):
            assert value >= acknowledged[name], f"the backup is missing writes of {name}"


def disk_usage(paths):
    """Returns the bytes that the files at `paths` occupy."""
    total = 0
    for path in paths:
        with contextlib.suppress(FileNotFoundError):
            total += path.lstat().st_blocks * 512
    return total


class Quarter:
    """Samples of each node's resource usage."""

    def __init__(self):
        self.samples = collections.defaultdict(lambda: collections.defaultdict(list))
        self.storage_bytes = []
        self.write_counts = []

    def sample(self, node):
        assert node.is_running(), f"{node.name} exited with {node.process.poll()}: {node.log_tail()}"
        samples = self.samples[node.name]
        samples[MEMORY].append(round(node.resident_kib("RssAnon") * 1024 / 10**6, 1))
        samples["descriptors"].append(len(os.listdir(f"/proc/{node.process.pid}/fd")))
        with contextlib.suppress(FileNotFoundError):
            log = set(node.data.glob("log/*"))
            wal = set(node.data.glob("db/*/db.sqlite-wal"))
            changes = set(node.data.glob("cdc/*"))
            others = set(node.data.rglob("*")) - log - wal - changes
            for what, paths in {"log MB": log, "WAL MB": wal, "changes MB": changes, "other files MB": others}.items():
                samples[what].append(disk_usage(paths) // 10**6)

    def print(self):
        for name, samples in self.samples.items():
            cells = [
                f"{what} {sorted(values)[len(values) // 2]} (peak {max(values)})" for what, values in samples.items()
            ]
            print(f"  {name}: median {', '.join(cells)}")


def print_memory_growth(node, quarters):
    """Prints how much the median memory of `node` has grown between the second and the last quarter."""
    second, last = quarters[1], quarters[-1]
    before_mb, after_mb = (statistics.median(quarter.samples[node.name][MEMORY]) for quarter in (second, last))
    growth_mb = after_mb - before_mb
    writes = statistics.median(last.write_counts) - statistics.median(second.write_counts)
    print(
        f"{node.name}: anonymous memory grew by {growth_mb:.1f} MB during {writes:,.0f} writes, "
        f"or by {growth_mb / writes * 10**6:.1f} MB per million writes"
    )


def check_resources(node, quarters):
    """Fails if a resource of `node` has grown after the warmup, or has exceeded its fixed limit."""
    samples = [quarter.samples[node.name] for quarter in quarters]
    excesses = []
    for what, limit in GROWTH_MAX.items():
        growth = statistics.median(samples[-1][what]) - statistics.median(samples[1][what])
        if growth > limit:
            excesses.append(f"{what} grew by {growth:g}, but the limit is {limit}")
    for what, limit in PEAK_MAX.items():
        peak = max(value for quarter in samples for value in quarter[what])
        if peak > limit:
            excesses.append(f"{what} reached {peak}, but the limit is {limit}")
    assert not excesses, f"{node.name}: {'; '.join(excesses)}"


def check_retention(quarters):
    """Fails if the backups have kept growing."""
    second, last = (statistics.median(quarters[number].storage_bytes) for number in (1, -1))
    assert last <= STORAGE_GROWTH_FACTOR_MAX * second, f"the backups grew from {second} to {last} bytes"


def draw_resources(node, quarters, minutes, path):
    """Draws the samples of `node`. They are evenly spaced, apart from the pauses for the restarts."""
    names = quarters[0].samples[node.name]
    series = {name: [value for quarter in quarters for value in quarter.samples[node.name][name]] for name in names}
    path.parent.mkdir(exist_ok=True)
    path.write_text(format_time_series("The resources of a node that is never restarted", series, minutes))


def restart(cluster, cycle):
    """Restarts the second or third node, as the leader or as a follower, with SIGTERM or SIGKILL."""
    node = cluster.nodes[1 + cycle % 2]
    leader = node if cycle % 3 else cluster.nodes[0]
    make_leader(cluster, leader)
    check_not_repaired(node)
    if cycle % 4 < 2:
        code = node.terminate()
        assert code == 0, f"{node.name} exited with {code} on SIGTERM: {node.log_tail()}"
    else:
        node.kill()
    cluster.leader(TIMEOUT_S)
    node.start().wait_ready(TIMEOUT_S)


def check_progress(clients):
    """Fails if a client has found a violation, or cannot complete another operation."""
    for client, completed in [(client, client.completed) for client in clients]:
        wait_for(lambda: client.violation or client.completed > completed, f"progress of {client.name}", TIMEOUT_S)
        if client.violation:
            raise client.violation


def print_log_summary(nodes):
    """Prints how often each warning and error was logged, without its fields, and each failed backup in full."""
    events = collections.Counter()
    for node in nodes:
        lines = node.log.read_text(errors="replace")
        events.update(re.findall(r"\b((?:WARN|ERROR) .*?)(?: [\w.]+=.*)?$", lines, re.MULTILINE))
        for line in re.findall(r"^.*automatic backup failed.*$", lines, re.MULTILINE):
            print(f"{node.name}: {line}")
    for event, count in events.most_common():
        print(f"{count:6}  {event}")


def check_problems(nodes):
    """Prints how often each kind of problem has started, and fails if a kind is in `DATA_PROBLEMS`."""
    counts = collections.Counter()
    for node in nodes:
        counts.update(re.findall(r"problem started name=(\w+)", node.log.read_text(errors="replace")))
    print(f"problems: {dict(counts.most_common())}")
    assert not DATA_PROBLEMS & counts.keys(), f"the nodes reported {sorted(DATA_PROBLEMS & counts.keys())}"


def check_restore(cluster, config, writers):
    # Entries that change nothing, such as verifications, are archived only together with the next write.
    leader = cluster.leader()
    response = leader.request("POST", "/db/execute?raft_index", ["CREATE TABLE last_write(id INTEGER PRIMARY KEY)"])
    assert response.error is None, f"the last write: {response.error}"
    index = response.json()["raft_index"]
    _, content_hash = leader.content_hash()
    wait_until_archived(cluster, index)
    with Cluster(1, cluster.binary, ["-extensions=vec"]) as restored:
        (node,) = restored.nodes
        output(cluster.binary, "restore", "--from", config, "--at", index, node.data)
        restored.start(TIMEOUT_S)
        assert node.content_hash()[1] == content_hash, "the restore has another content hash"
        check_counters(node, writers)


@pytest.mark.parametrize("topology", ["cluster", "single_node"])
def test_soak(topology, make_cluster, quorlited, scale, request):
    is_cluster = topology == "cluster"
    duration_s = scale(MINUTES * 60, short=10)
    cycles_per_quarter = max(1, duration_s // CYCLE_S // 4)
    flags = [*FLAGS, f"-content-hash-interval={scale(VERIFICATION_INTERVAL_S, short=2)}s"]
    cluster = make_cluster(3 if is_cluster else 1, flags=flags)
    key = cluster.directory / "backup.key"
    storage = cluster.directory / "storage"
    output(quorlited, "backup", "key", key)
    config = write_backup_config(
        cluster.directory / "backup.json", storage, key, interval=f"{scale(120, short=1)}s", keep_last=2
    )
    webhook = Webhook(summarize_event)
    webhook.is_online = True
    request.addfinalizer(webhook.server_close)
    request.addfinalizer(webhook.shutdown)
    for node in cluster.nodes:
        node.flags += ["-auto-backup", config, "-cdc-config", f"http://127.0.0.1:{webhook.server_port}/"]
    cluster.start(TIMEOUT_S)
    voters = list(cluster.nodes)
    replicas = []
    if is_cluster:
        (replica,) = make_cluster(1, flags=[*flags, "-raft-non-voter", "-join", voters[0].raft_addr]).nodes
        replica.name = "replica"
        cluster.nodes.append(replica.start())
        replica.wait_ready(TIMEOUT_S)
        replicas.append(replica)
    never_restarted = [voters[0], *replicas]

    stop = threading.Event()
    request.addfinalizer(stop.set)
    kinds = ("autocommit", "IMMEDIATE", "CONCURRENT")
    pause_s = PAUSE_S if is_cluster else 0
    writers = [Writer(node, kind, stop, pause_s) for node in voters for kind in kinds]
    clients = [
        *writers,
        *(Reader(node, "reads", stop, pause_s) for node in voters),
        *(Reader(node, "reads", stop, pause_s, "none") for node in replicas),
    ]
    cluster.leader().execute(*define_all_tables(), timeout_s=TIMEOUT_S)
    cluster.leader().execute(*SCHEMA, *(["INSERT INTO counter VALUES(?, 0, NULL)", writer.name] for writer in writers))
    cluster.leader().execute(
        "INSERT INTO position SELECT client, '[0, 0]' FROM counter WHERE client NOT LIKE '%autocommit'"
    )
    cluster.wait_converged()
    # The setup almost fills the change log, so further writes could displace changes that CDC has not delivered yet.
    wait_for(lambda: (writers[-1].name, 0) in webhook.events, "the delivery of the setup", TIMEOUT_S)
    for client in clients:
        client.start()

    began = time.monotonic()
    cycles = itertools.count(1)
    quarters = [Quarter() for _ in range(4)]
    verified_indexes = set()
    for number, quarter in enumerate(quarters, 1):
        for cycle in itertools.islice(cycles, cycles_per_quarter):
            verify(cluster)
            check_backup(cluster, writers)
            if is_cluster:
                restart(cluster, cycle)
            check_progress(clients)
            cycle_end = began + duration_s * cycle / (4 * cycles_per_quarter)
            while True:
                for node in cluster.nodes:
                    quarter.sample(node)
                quarter.storage_bytes.append(disk_usage(storage.rglob("*")))
                quarter.write_counts.append(sum(writer.completed for writer in writers))
                verified_indexes.add(never_restarted[-1].status("store.divergence.verification.index"))
                if time.monotonic() >= cycle_end:
                    break
                time.sleep(SAMPLE_INTERVAL_S)
        print(
            f"quarter {number}: {sum(writer.completed for writer in writers)} writes so far, "
            f"backup storage {quarter.storage_bytes[-1] // 10**6} MB"
        )
        quarter.print()

    check_progress(clients)
    stop.set()
    for client in clients:
        client.join()
        if client.violation:
            raise client.violation
        print(f"{client.name}: {client.completed} completed, {client.failed} failed")
    print_log_summary(cluster.nodes)
    draw_resources(voters[0], quarters, duration_s / 60, ROOT / "target" / f"soak-{topology}.svg")
    for node in never_restarted:
        print_memory_growth(node, quarters)
    check_problems(cluster.nodes)
    print(cluster.check_equal())
    for node in cluster.nodes:
        check_counters(node, writers)
        check_not_repaired(node)
    check_delivery(webhook, writers)
    check_restore(cluster, config, writers)
    if not is_cluster:
        voters[0].kill()
        voters[0].start().wait_ready(TIMEOUT_S)
        check_counters(voters[0], writers)
    for node in never_restarted:
        check_resources(node, quarters)
    # A short run consists of little else than its restarts.
    if duration_s >= 4 * CYCLE_S:
        assert len(verified_indexes) > 4 * cycles_per_quarter, "no scheduled verification has run"
    if duration_s >= 30 * 60:
        check_retention(quarters)
