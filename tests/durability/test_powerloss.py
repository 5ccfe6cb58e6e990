"""Simulates simultaneous power loss on all nodes of a real cluster under load.

In each round, all nodes are killed at a random time, and disk.py rewrites each data directory to its state after a
power loss. The rounds take turns in keeping whole files, dropping all unsynced data, and keeping a random part.
`quorlited check` must find no corruption. After a restart, every row acknowledged in any round must exist exactly once
on every node, and all nodes must have the same content. The CDC endpoint is down during the load, and must then receive
an event for every row. No node may doubt its page checksums.
"""

import random
import subprocess

import pytest

from harness.cluster import Failed, Violation, check, wait_for
from harness.load import TABLE, Load, WriteHistory, wait_for_load
from harness.powerloss import disk
from harness.webhook import Webhook

ROUNDS = 20
ACKNOWLEDGED_MIN = 50
READY_S = 60.0
MODES = ("files", "drop", "mix")


@pytest.fixture
def webhook():
    with Webhook(lambda event: (event["new_row_id"], event["after"]["k"])) as server:
        yield server
        server.shutdown()


class PowerLossCluster:
    """A cluster whose nodes run on disks with simulated power loss."""

    def __init__(self, cluster, webhook, seed, *, writers=33, strict=False, ignore_fsync=None):
        self.cluster, self.writers, self.ignore_fsync = cluster, writers, ignore_fsync
        self.webhook = webhook
        self.rng = random.Random(seed)
        library = disk.build(cluster.directory)
        self.disks = {}
        for node in self.cluster.nodes:
            node_disk = disk.Disk(node.directory, library, ignore_fsync=ignore_fsync, strict=strict)
            self.disks[node.name] = node_disk
            node.data = node_disk.root / "data"
            node.env = node_disk.env
            node.flags += ["-cdc-config", f"http://127.0.0.1:{webhook.server_port}/"]
        self.record = WriteHistory()

    def cut(self, number):
        """Kills all nodes and cuts the power. Returns the mode, the bytes lost and the unsynced bytes kept."""
        self.cluster.kill_all()
        mode = MODES[number % len(MODES)]
        seeds = [self.rng.randrange(2**32) for _ in self.disks]
        counts = [node_disk.cut(mode, seed) for node_disk, seed in zip(self.disks.values(), seeds)]
        return mode, sum(t["lost"] for t in counts), sum(t["kept"] for t in counts)

    def check_directories(self):
        """Checks that `quorlited check` finds no corruption after the power loss."""
        for node in self.cluster.nodes:
            args = [self.cluster.binary, "check", node.data]
            done = subprocess.run(args, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=READY_S)
            check(done.returncode == 0, f"check of {node.name}: {done.stdout[-1000:]}{done.stderr[-1000:]}", Violation)

    def restart(self):
        """Restarts all nodes. Failing to recover from the disk's contents is also a violation."""
        try:
            self.cluster.start(READY_S)
        except Failed as error:
            raise Violation(f"a node failed to restart: {error}") from error

    def check_events(self):
        """Checks that CDC has delivered exactly the stored rows, and that any other leader could have done the same."""
        rows = {tuple(row) for row in self.cluster.leader().query("SELECT rowid, k FROM writes")}
        try:
            wait_for(lambda: self.webhook.gaps or len(self.webhook.events) >= len(rows), "CDC delivery", READY_S)
        except Failed as error:
            raise Violation(f"CDC delivered {len(self.webhook.events)} of {len(rows)} rows") from error
        check(not self.webhook.gaps, f"CDC reported the gaps {self.webhook.gaps}", Violation)
        check(self.webhook.events == rows, "the CDC events differ from the rows", Violation)
        for node in self.cluster.nodes:
            check("will have a gap" not in node.log.read_text(), f"{node.name} has lost row changes", Violation)

    def check_checksums(self):
        """Checks that no node has found a corrupt page, or has had to accept a file without its checksums."""
        self.cluster.check_no_alarm()
        for node in self.cluster.nodes:
            check("unconfirmed" not in node.log.read_text(), f"{node.name} has rebuilt its checksums", Violation)

    def round(self, number):
        """Cuts the power under load once, and verifies the recovered cluster."""
        self.webhook.is_online = False
        load = Load(self.cluster, self.writers).start()
        try:
            wait_for_load(load, ACKNOWLEDGED_MIN, random_more_s=2.0)
            in_flight = load.in_flight()
            self.cluster.kill_all()
        finally:
            record = load.finish()
        self.record.add(record)
        mode, lost, kept = self.cut(number)
        print(
            f"round {number}: {in_flight} in flight, {len(record.acknowledged)} acknowledged, {len(record.unknown)} "
            f"unknown; {mode}: {lost} bytes lost, {kept} unsynced bytes kept"
        )
        if not self.ignore_fsync:
            self.check_directories()
        self.webhook.is_online = True
        self.restart()
        summary = self.cluster.check_equal()
        self.record.check(self.cluster.nodes)
        self.check_events()
        self.check_checksums()
        print(
            f"round {number}: {len(self.record.acknowledged)} rows in total exist exactly once on every node; {summary}"
        )

    def run(self, rounds):
        self.cluster.start().leader().execute(TABLE)
        for number in range(rounds):
            self.round(number)


@pytest.mark.durability
@pytest.mark.parametrize(
    ("nodes", "writers", "strict"),
    [
        pytest.param(3, 33, False, id="three-nodes"),
        pytest.param(3, 33, True, id="strict"),
        pytest.param(1, 1, False, id="single-node"),
    ],
)
def test_acknowledged_writes_survive(make_cluster, webhook, seed, scale, nodes, writers, strict):
    PowerLossCluster(make_cluster(nodes), webhook, seed, writers=writers, strict=strict).run(scale(ROUNDS, short=3))


@pytest.mark.durability
def test_acknowledged_writes_survive_during_checkpoints(make_cluster, webhook, seed, scale):
    cluster = make_cluster(flags=["-raft-snap-wal-size=65536"])
    PowerLossCluster(cluster, webhook, seed).run(scale(2 * ROUNDS, short=3))


@pytest.mark.selftest
@pytest.mark.parametrize(
    ("files", "flags"),
    [
        pytest.param("*.seg", [], id="raft-log"),
        pytest.param("*-wal", ["-raft-snap=200", "-raft-snap-int=200ms"], id="wal"),
        pytest.param("*.changes", ["-raft-snap=200", "-raft-snap-int=200ms"], id="change-log"),
    ],
)
def test_missing_fsync_is_detected(make_cluster, webhook, seed, files, flags):
    """If fsync reports success for some files without doing anything, the test must find a violation."""
    cluster = make_cluster(flags=flags)
    cluster.expects_alarms = True
    with pytest.raises(Violation) as detected:
        PowerLossCluster(cluster, webhook, seed, ignore_fsync=files).run(ROUNDS)
    print(detected.value)
