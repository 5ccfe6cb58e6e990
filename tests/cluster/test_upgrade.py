"""Upgrades a three-node cluster under load from a pinned earlier build to the current build, one node at a time.

The earlier build is the commit in tests/cluster/upgrade-baseline. It is extracted and built under
target/upgrade-baseline, unless --upgrade-from=PATH names a server that is already built.

Writes and interactive transactions run on every node throughout. While the builds differ, each build leads once, sends
its database to a node of the other build, and takes part in a verification. No acknowledged write may be lost, and no
node may be quarantined. One node is downgraded again before the last voter is upgraded. A read replica is offline when
that happens, and returns with the earlier build, which is rejected if the cluster version has been raised. An empty
node then joins. Finally, the current build restores points before, during and after the upgrade from the encrypted log
archive, whose only base backups are from the earlier build.

The transactions also update and delete in FTS5 tables. Two releases of SQLite store those indexes differently, which
must affect neither the hashes nor the change feed. The database also has the 200 tables of an application's schema.
"""

import collections
import contextlib
import dataclasses
import http.client
import io
import json
import pathlib
import random
import shutil
import signal
import subprocess
import tarfile
import threading

import pytest

from harness import changed_rules, full_text
from harness.application_schema import define_all_tables
from harness.binaries import TARGET
from harness.cluster import ROOT, Cluster, Node, free_ports, output, wait_for
from harness.load import RETRY_DELAY_S, TABLE, Load, WriteHistory
from harness.operations import (
    TIMEOUT_S,
    Session,
    check_not_repaired,
    make_leader,
    verify,
    wait_until_archived,
    write_backup_config,
)

pytestmark = pytest.mark.upgrade


BASELINE_FILE = pathlib.Path(__file__).resolve().with_name("upgrade-baseline")
OLD_CLUSTER_VERSION = 8
NEW_CLUSTER_VERSION = 9
RAISES_VERSION = NEW_CLUSTER_VERSION > OLD_CLUSTER_VERSION
# Whether the two builds are known to store different bytes for the same FTS5 index, as SQLite 3.54 and 3.55 do.
CHANGES_FTS5_LAYOUT = False
WRITERS = 6
# Every writer must complete this many writes or transactions after each step.
WRITES_PER_STEP = 10
SCHEMA = [
    TABLE,
    "CREATE TABLE counter(value INTEGER NOT NULL)",
    "INSERT INTO counter VALUES(0)",
    "CREATE TABLE increments(k TEXT NOT NULL, value INTEGER NOT NULL, noise BLOB NOT NULL, at TEXT NOT NULL)",
    *full_text.SCHEMA,
]


@pytest.fixture(scope="module")
def baseline(pytestconfig):
    """The path of the earlier server."""
    if path := pytestconfig.getoption("upgrade_from"):
        return path.resolve()
    commit = BASELINE_FILE.read_text().strip()
    directory = TARGET / "upgrade-baseline" / commit
    source = directory / "source"
    if not source.exists():
        found = subprocess.run(
            ["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, capture_output=True, text=True
        )
        assert found.returncode == 0, (
            f"could not find the baseline commit {commit} ({found.stderr.strip()}); in a shallow "
            "clone, run `git fetch --unshallow`; without a clone, pass --upgrade-from=PATH"
        )
        packed = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
        # An interrupted extraction must not look complete to the next run.
        partial = directory / "partial"
        shutil.rmtree(partial, ignore_errors=True)
        with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
            archive.extractall(partial)
        partial.rename(source)
    build = ["cargo", "build", "--locked", "--release", "--package", "quorlited", "--bin", "quorlited"]
    subprocess.run([*build, "--target-dir", directory / "target"], cwd=source, check=True)
    return directory / "target/release/quorlited"


class Incrementer(threading.Thread):
    """Increments a counter in interactive transactions on one node, and records each new value under a unique key."""

    def __init__(self, node, name, stop):
        super().__init__(name=name, daemon=True)
        self.session = Session(node)
        self.stop = stop
        self.acknowledged = []

    def run(self):
        number = 0
        while not self.stop.is_set():
            number += 1
            key = f"{self.name}-{number}"
            try:
                # IMMEDIATE runs on the leader. CONCURRENT runs on this node, and only its COMMIT is forwarded.
                self.increment(key, "CONCURRENT" if number % 2 else "IMMEDIATE")
                self.acknowledged.append(key)
            except OSError, http.client.HTTPException:
                self.session.reset()
                self.stop.wait(RETRY_DELAY_S)

    def increment(self, key, mode):
        self.session.send(f"BEGIN {mode}")
        value = self.session.send("SELECT value FROM counter")["values"][0][0] + 1
        self.session.send(["UPDATE counter SET value = ?", value])
        self.session.send(["INSERT INTO increments VALUES(?, ?, randomblob(8), datetime('subsec'))", key, value])
        for statement in full_text.make_changes(f"document-{random.randrange(30)}"):
            self.session.send(statement)
        self.session.send("COMMIT")


class Workload:
    """Single writes and transactions on every node."""

    def __init__(self, cluster):
        self.load = Load(cluster, writers=WRITERS).start()
        self.incrementers = [Incrementer(node, f"r{Load.rounds}{node.name}", self.load.stop) for node in cluster.nodes]
        for incrementer in self.incrementers:
            incrementer.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.load.stop.set()

    def wait_for_progress(self, step):
        """Fails unless every node accepts more writes and transactions."""
        targets = [
            (client, len(client.acknowledged) + WRITES_PER_STEP) for client in self.load.writers + self.incrementers
        ]
        for client, target in targets:
            wait_for(lambda: len(client.acknowledged) >= target, f"progress of {client.name} after: {step}", TIMEOUT_S)
        print(step)

    def finish(self):
        """Stops the clients. Returns the history of the writes, and the keys of the acknowledged transactions."""
        writes = self.load.finish()
        for incrementer in self.incrementers:
            incrementer.join()
        return writes, {key for incrementer in self.incrementers for key in incrementer.acknowledged}


def check_content(nodes, writes, transactions):
    """Fails unless every node has every acknowledged write and transaction exactly once, and no update was lost."""
    writes.check(nodes)
    for node in nodes:
        rows = node.query("SELECT k, value FROM increments ORDER BY value")
        counts = collections.Counter(key for key, _ in rows)
        wrong = sorted(key for key in transactions if counts[key] != 1)
        assert not wrong, f"{node.name}: {len(wrong)} transactions are missing or duplicated, such as {wrong[:3]}"
        counter = node.query("SELECT value FROM counter")[0][0]
        assert [value for _, value in rows] == list(range(1, counter + 1)), f"{node.name}: an increment was lost"
        full_text.check_indexes(node)


def restart(node, binary):
    """Restarts `node` gracefully with the server `binary`."""
    check_not_repaired(node)
    code = node.terminate()
    assert code == 0, f"{node.name} exited with {code} on SIGTERM: {node.log_tail()}"
    node.binary = str(binary)
    node.start().wait_ready(TIMEOUT_S)


def transfer_database(cluster, sender, receiver):
    """Kills `receiver` and compacts the log of `sender`, so that only a snapshot can bring `receiver` up to date."""
    (third,) = [node for node in cluster.nodes if node not in (sender, receiver)]
    # The sender compacts its log as a follower, because a leader retains the entries that it is trying to replicate.
    make_leader(cluster, third)
    check_not_repaired(receiver)
    receiver.kill()
    compact_log(sender, third.status("store.raft.last_log_index"))
    # The sender cannot archive what it has discarded, so it would start again from a new base backup.
    wait_until_archived(cluster, sender.applied())
    make_leader(cluster, sender)
    term = sender.status("store.raft.term")
    receiver.start().wait_ready(TIMEOUT_S)
    wait_for(lambda: has_installed_snapshot(receiver), f"{receiver.name} to install a snapshot", TIMEOUT_S, poll_s=0.1)
    assert sender.status("store.raft.term") == term, (
        f"{sender.name} did not remain the leader, so it may not have sent the snapshot"
    )
    wait_until_archived(cluster, receiver.applied())


def compact_log(node, index):
    """Makes `node` purge its log beyond `index`."""

    def is_compacted():
        node.request("POST", "/snapshot?trailing_logs=1", timeout_s=TIMEOUT_S)
        return node.status("store.raft.purged_index") > index

    wait_for(is_compacted, f"{node.name} to compact its log", TIMEOUT_S, poll_s=0.5)


def has_installed_snapshot(node):
    lines = node.request("GET", "/metrics").body.decode().splitlines()
    return any(line.startswith("quorlite_snapshots_installed_total ") and float(line.split()[1]) > 0 for line in lines)


@dataclasses.dataclass
class State:
    """The state of an idle cluster, with everything that it has acknowledged."""

    index: int
    content_hash: str
    writes: WriteHistory
    transactions: set[str]


def finish_workload(cluster, workload, earlier=None):
    writes, transactions = workload.finish()
    if earlier:
        writes.add(earlier.writes)
        transactions |= earlier.transactions
    wait_until_archived(cluster)
    print(f"{len(writes.acknowledged)} writes and {len(transactions)} transactions; {cluster.check_equal()}")
    return State(*cluster.leader().content_hash(), writes, transactions)


def check_restore(binary, config, state, *options):
    """Restores the archive in `config` with the server `binary`. The result must be `state`."""
    with Cluster(1, binary) as restored:
        (node,) = restored.nodes
        output(binary, "restore", "--from", config, *options, node.data)
        restored.start(TIMEOUT_S)
        assert node.content_hash()[1] == state.content_hash, f"entry {state.index} has another content hash"
        check_content([node], state.writes, state.transactions)


def read_changes(node, after, last):
    """Returns the change feed's messages for the entries that follow `after` and precede the schema change `last`."""
    with contextlib.closing(node.connection()) as connection:
        connection.http.request("GET", f"/db/changes?stored_values&from={after}")
        messages = []
        for message in map(json.loads, connection.http.getresponse()):
            assert not message.keys() & {"gap", "reset", "error"}, f"{node.name}: {message}"
            if message.get("sql") == last:
                return messages
            if "through" not in message:
                messages.append(message)
    raise AssertionError(f"the change feed of {node.name} ended early")


def check_mixed_full_text(cluster, first_index):
    """Checks that the layout of the FTS5 indexes is the only difference between the builds. The cluster is idle."""
    leader = cluster.leader()
    layouts_differ = False
    # Merges occur after 16 writes, and later merges can make the layouts equal again.
    for number in range(40):
        leader.execute(*full_text.make_changes(f"document-{number % 3}"))
        cluster.wait_converged()
        layouts = {str(node.query("SELECT id, hex(block) FROM ordinary_data")) for node in cluster.nodes}
        if len(layouts) > 1 and not layouts_differ:
            layouts_differ = True
            cluster.check_equal()
            verify(cluster)
    assert layouts_differ or not CHANGES_FTS5_LAYOUT, "the test did not produce different layouts"

    # The `origin` of a new contentless row depends on whether a merge has dropped the last segment.
    leader.execute("DELETE FROM document")
    leader.execute(*(f"INSERT INTO {index}({index}, rank) VALUES('merge', -500)" for index in full_text.INDEXES))
    last = "CREATE TABLE end_of_feed(unused)"
    leader.execute("INSERT INTO document(name, text) VALUES('first', 'w1 w2')", last)
    feeds = [read_changes(node, first_index, last) for node in cluster.nodes]
    assert feeds[0] and all(feed == feeds[0] for feed in feeds), "the change feeds differ"
    verify(cluster)


def check_commands(shell, cluster):
    """Runs the current administration commands, as a workstation that is upgraded before the cluster would."""
    follower = cluster.followers()[0]

    def run(*args):
        return json.loads(output(shell, *args, "--json", "--port", str(follower.http_port)))

    assert [node["state"] for node in run("status")["nodes"]] == ["up"] * len(cluster.nodes)
    assert run("verify")["is_verified"]
    assert run("settings")["auto_backups"]
    index = str(run("backup", "now")["index"])
    assert run("backup", "list")["backups"]
    assert run("backup", "verify")["is_valid"]
    assert run("backup", "search", "counter", "--until", index)["entries"]
    assert run("restore", "backup", "--at", index, "--dry-run")["is_own"]
    assert run("restore", "tables", "counter", "--at", index, "--dry-run")["index"] is None
    for command in (".queries", ".statements", ".events"):
        output(shell, "--port", follower.http_port, "-e", command)
    run("node", "wait", follower.name)
    run("node", "transfer-leadership", follower.name)
    assert cluster.leader() is follower


def start_replica(cluster, binary, name):
    flags = ["-raft-non-voter", "-join", ",".join(node.raft_addr for node in cluster.nodes)]
    replica = Node(name, cluster.directory / name, binary, free_ports(2), flags)
    replica.start().wait_ready(TIMEOUT_S)
    return replica


def wait_for_log(node, text):
    wait_for(lambda: text in node.log.read_text(), f"{node.name} to log {text!r}", TIMEOUT_S, poll_s=0.2)


def check_replica_is_rejected(cluster, replica, new_index):
    """Starts `replica` with the earlier build after the cluster version has been raised."""
    replica.start()
    wait_for_log(replica, "does not support cluster version")
    wait_for_log(replica, "makes no progress")
    assert replica.applied() < new_index

    # Only this leader would send a snapshot. The replica rejects another leader's entries without reporting its index.
    replica.kill()
    compact_log(cluster.leader(), new_index)
    replica.start()
    wait_for_log(cluster.leader(), "which was written by a newer release")
    assert replica.applied() < new_index


def check_outdated_replica(cluster, replica, current, new_index):
    """Starts `replica` with the earlier build after all voters have been upgraded, and then upgrades it."""
    if RAISES_VERSION:
        check_replica_is_rejected(cluster, replica, new_index)
    else:
        replica.start().wait_ready(TIMEOUT_S)
        wait_for(lambda: replica.applied() >= new_index, f"{replica.name} to catch up", TIMEOUT_S)
        check_not_repaired(replica)
    replica.kill()
    replica.binary = str(current)
    replica.start().wait_ready(TIMEOUT_S)
    assert replica.status("store.cluster_version") == NEW_CLUSTER_VERSION


def finish_upgrade(cluster, replica, current, shell):
    """Upgrades the last voter while `replica` is offline."""
    last = cluster.nodes[-1]

    def show_status():
        return output(shell, "status", "--port", str(cluster.leader().http_port))

    assert cluster.leader().status("store.cluster_version") == OLD_CLUSTER_VERSION
    if RAISES_VERSION:
        # The status comes from periodic reports, so it can still list a node that was upgraded a moment ago.
        expected = f"unfinished; waiting for {last.name}, {replica.name}\n"
        wait_for(lambda: expected in show_status(), "the status to list the outdated members", TIMEOUT_S, poll_s=0.2)
    replica.kill()
    restart(last, current)
    for node in cluster.nodes:
        wait_for(lambda: node.status("store.cluster_version") == NEW_CLUSTER_VERSION, "the new version", TIMEOUT_S)
    assert "unfinished" not in show_status()


def upgrade_two_nodes(cluster, baseline, current, workload):
    first, second, third = cluster.nodes
    make_leader(cluster, third)
    restart(first, current)
    workload.wait_for_progress(f"upgraded {first.name}")
    # Verify before each transfer, which would replace a database that has diverged.
    verify(cluster)
    transfer_database(cluster, third, first)
    workload.wait_for_progress(f"the baseline leads, and has sent its database to {first.name}")
    restart(second, current)
    make_leader(cluster, second)
    workload.wait_for_progress(f"upgraded {second.name}, which leads")
    verify(cluster)
    transfer_database(cluster, second, third)
    workload.wait_for_progress(f"the current build has sent its database to {third.name}")
    verify(cluster)
    restart(first, baseline)
    workload.wait_for_progress(f"downgraded {first.name}")
    restart(first, current)
    verify(cluster)


def list_backups(cluster):
    manifests = set(cluster.directory.glob("storage/*.archive/backups/*"))
    assert manifests
    return manifests


def test_rolling_upgrade(make_cluster, baseline, quorlited, shell, request):
    cluster = make_cluster(binary=baseline)
    key = cluster.directory / "backup.key"
    output(baseline, "backup", "key", key)
    config = write_backup_config(cluster.directory / "backup.json", cluster.directory / "storage", key)
    for node in cluster.nodes:
        node.flags += ["-auto-backup", config]
    cluster.start(TIMEOUT_S)
    cluster.leader().execute(*SCHEMA, *define_all_tables(), timeout_s=TIMEOUT_S)
    assert cluster.leader().request("POST", "/quorlite/settings", {"changes": True}).status == 200

    with Workload(cluster) as workload:
        workload.wait_for_progress("the baseline runs on all nodes")
        verify(cluster)
        check_commands(shell, cluster)
    before = finish_workload(cluster, workload)
    old_backups = list_backups(cluster)
    old_storage = shutil.copytree(cluster.directory / "storage", cluster.directory / "old-storage")
    old_config = write_backup_config(cluster.directory / "old-backup.json", old_storage, key)

    replica = start_replica(cluster, baseline, "replica")
    request.addfinalizer(replica.kill)
    with Workload(cluster) as workload:
        upgrade_two_nodes(cluster, baseline, quorlited, workload)
    during = finish_workload(cluster, workload, before)
    check_mixed_full_text(cluster, before.index)

    with Workload(cluster) as workload:
        finish_upgrade(cluster, replica, quorlited, shell)
        new_index = cluster.leader().applied()
        workload.wait_for_progress("upgraded all voters")
        verify(cluster)
    upgraded = finish_workload(cluster, workload, during)
    # This forces a purge of the leader's log, which would leave a gap in the archive under load.
    check_outdated_replica(cluster, replica, quorlited, new_index)

    with Workload(cluster) as workload:
        workload.wait_for_progress(f"upgraded {replica.name}")
        newcomer = start_replica(cluster, quorlited, "newcomer")
        request.addfinalizer(newcomer.kill)
    cluster.nodes += [replica, newcomer]
    after = finish_workload(cluster, workload, upgraded)
    check_content(cluster.nodes, after.writes, after.transactions)
    for node in cluster.nodes:
        check_not_repaired(node)

    check_restore(quorlited, old_config, before)
    cluster.kill_all()
    # A new release takes a base backup of its own. Without it, each restore replays the entries of both builds.
    for manifest in list_backups(cluster) - old_backups:
        manifest.unlink()
    for state in (before, during, after):
        check_restore(quorlited, config, state, "--at", state.index)
    print("restored points before, during and after the upgrade")


def test_entries_keep_the_results_of_their_version(make_cluster, baseline, quorlited):
    """The earlier build crashes with unapplied writes for every rule that has changed. The current build applies them,
    sends them again, and restores both from one log archive."""
    cluster = make_cluster(
        1, binary=baseline, flags=changed_rules.FLAGS, env_for_node=lambda _: changed_rules.ENVIRONMENT
    )
    (node,) = cluster.nodes
    key = cluster.directory / "backup.key"
    output(baseline, "backup", "key", key)
    config = write_backup_config(cluster.directory / "backup.json", cluster.directory / "storage", key)
    node.flags += ["-auto-backup", config]
    cluster.start(TIMEOUT_S)
    node.execute("PRAGMA user_version = 1")
    wait_until_archived(cluster)
    old_backups = list_backups(cluster)
    node.process.send_signal(signal.SIGSTOP)
    database_before_writes = shutil.copytree(node.data / "db", cluster.directory / "db")
    node.process.send_signal(signal.SIGCONT)

    assert changed_rules.send_writes(node) == changed_rules.RESULTS[OLD_CLUSTER_VERSION]
    wait_until_archived(cluster)
    old_state = node.content_hash()
    node.kill()
    shutil.rmtree(node.data / "db")
    database_before_writes.rename(node.data / "db")

    node.binary = str(quorlited)
    cluster.start(TIMEOUT_S)
    assert node.content_hash()[1] == old_state[1]
    assert node.status("store.cluster_version") == NEW_CLUSTER_VERSION
    changed_rules.drop_tables(node)
    assert changed_rules.send_writes(node) == changed_rules.RESULTS[NEW_CLUSTER_VERSION]
    verify(cluster)
    check_not_repaired(node)
    wait_until_archived(cluster)
    new_state = node.content_hash()
    node.kill()

    for manifest in list_backups(cluster) - old_backups:
        manifest.unlink()
    # These restores run in another time zone than the cluster's.
    for index, content_hash in (old_state, new_state):
        restored = make_cluster(1, flags=changed_rules.FLAGS)
        output(quorlited, "restore", "--from", config, "--at", index, restored.nodes[0].data)
        restored.start(TIMEOUT_S)
        assert restored.nodes[0].content_hash()[1] == content_hash
    assert restored.nodes[0].query("SELECT time('12:00', 'localtime')") == [["21:00:00"]]
