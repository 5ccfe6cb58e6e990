"""Backups and the log archive keep histories apart, whatever an operator does in whatever order.

Each sequence starts a cluster that backs up and archives to the S3 emulator with the shortest retention. It then takes
random steps: backups, every kind of restore, recoveries from quorum loss, repairs, clones, rolled-back volumes,
accidental empty clusters, retirements, lost objects, key changes, leader kills, copies that write while production is
idle, interrupted restores and slow uploads. After each step:

* A restore gives the acknowledged state of the running cluster. It is refused exactly if another history is a head, and
  must then succeed when the history is named.
* No object has changed, except the exported copy of the latest backup.

At the end, the last state of every cluster that was abandoned on the way must still be restorable. If a node has been
repaired since, the state may depend on a suspect backup, and must then be restorable with `--force`.
"""

import contextlib
import dataclasses
import json
import pathlib
import random
import re
import shutil
import signal
import subprocess
import tempfile
import threading

import pytest

from harness.cluster import Cluster, Node, free_ports, output, wait_for
from harness.emulators import BUCKET, s3_config
from harness.relay import Relay

pytestmark = pytest.mark.backup

STEP_COUNT = 8
TIMEOUT_S = 90.0
# The emulator does not check signatures, but hides objects from anonymous requests.
S3_HEADERS = {"Authorization": "AWS4-HMAC-SHA256 Credential=key/20260101/us-east-1/s3/aws4_request"}
NAME = "db.gz"
LOG_PREFIX = f"{NAME}.archive/log/"
# The number of objects that one step corrupts or removes, one at a time.
CORRUPT_OBJECTS = 6


@dataclasses.dataclass
class Volume:
    """What the test knows about the data of a cluster. It is copied whenever the data directories are."""

    rows: frozenset = frozenset()
    # The last write, as CLUSTER:INDEX.
    position: str = ""


@dataclasses.dataclass
class AbandonedState:
    """The last state of a cluster that no longer runs."""

    position: str
    content: str
    # The restore configuration of that time, which has the keys that the cluster used.
    config: pathlib.Path
    may_be_suspect: bool = False


class BackupGate(Relay):
    """A relay to the bucket that can hold back the files of backups, while all other requests pass."""

    def __init__(self, bucket):
        self.is_open, self.is_holding = threading.Event(), threading.Event()
        self.is_open.set()
        super().__init__(bucket.port, on_request=BackupGate.delay_request)

    def delay_request(self, path, data):
        is_backup = ".archive/data/" in path or path.endswith(f"_{NAME}")
        if is_backup and data.startswith(b"PUT ") and not self.is_open.is_set():
            self.is_holding.set()
            self.is_open.wait()

    def wait_for_upload(self):
        assert self.is_holding.wait(TIMEOUT_S), "no backup was uploaded"

    @contextlib.contextmanager
    def hold_uploads(self):
        self.is_holding.clear()
        self.is_open.clear()
        try:
            yield
        finally:
            self.is_open.set()


class Sequence:
    """One bucket path, and the clusters that use it."""

    def __init__(self, binary, bucket, gate, directory, seed):
        self.binary, self.bucket, self.gate, self.directory = binary, bucket, gate, directory
        self.random = random.Random(seed)
        self.prefix = f"{seed}/"
        self.location = {"type": "s3", "sub": s3_config(gate, self.prefix + NAME)}
        self.options = {
            "interval": "1h",
            "continuous": True,
            "delay": "200ms",
            "keep_last": 1,
            "timestamp": self.random.random() < 0.5,
        }
        self.config = directory / "backup.json"
        self.config.write_text(json.dumps({**self.location, **self.options}))
        self.flags = ["-auto-backup", self.config, "-stop-delay", "0s"]
        self.cluster = None
        self.volume = Volume()
        self.row_count = 0
        # The newest key first.
        self.keys = []
        # The ETag of every object that was ever stored.
        self.etags = {}
        self.abandoned = []
        self.has_other_heads = False

    def make_directory(self):
        return pathlib.Path(tempfile.mkdtemp(dir=self.directory))

    def write_file(self, text):
        path = self.make_directory() / "file"
        path.write_text(text)
        return path

    def write_config(self, **options):
        """Writes a configuration for restores from the bucket, with the current keys."""
        return self.write_file(json.dumps({**self.location, **options}))

    def make_cluster(self):
        """Returns a single node that has not been started."""
        return Cluster(1, self.binary, self.flags, directory=self.make_directory())

    def start_shell(self, node, *args):
        command = [self.binary.with_name("quorlite"), *args, "--port", str(node.http_port), "--json"]
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def shell(self, node, *args):
        process = self.start_shell(node, *args)
        result, _ = process.communicate()
        return process.returncode, json.loads(result)

    def run_shell(self, node, *args):
        status, result = self.shell(node, *args)
        assert status == 0, f"{' '.join(args)}: {result}"
        return result

    def list_objects(self):
        """Returns the ETag of each object, by its name without the sequence's prefix."""
        listing = self.bucket.fetch("GET", f"/{BUCKET}?list-type=2&prefix={self.prefix}", headers=S3_HEADERS)[1]
        return dict(re.findall(f"<Key>{self.prefix}(.*?)</Key>.*?<ETag>(.*?)</ETag>", listing.decode(), re.DOTALL))

    def list_segments(self):
        """Returns the log segments in the bucket. Their names start with the index of their last entry."""
        return {name for name in self.list_objects() if name.startswith(LOG_PREFIX)}

    def copy_objects(self):
        """Copies the objects into a new directory, without their metadata. Returns None if they changed meanwhile."""
        objects, directory = self.list_objects(), self.make_directory()
        for name in objects:
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_bytes(
                self.bucket.fetch("GET", f"/{BUCKET}/{self.prefix}{name}", None, S3_HEADERS)[1]
            )
        return directory if self.list_objects() == objects else None

    def list_histories(self, cluster):
        return self.shell(cluster.leader(), "backup", "list")[1]["histories"]

    def find_own_history(self, cluster):
        (own,) = (history["id"] for history in self.list_histories(cluster) if history["is_own"])
        return own

    def write(self, cluster, volume):
        """Inserts a row that no other history has. The statement is safe to repeat after an election."""
        self.row_count += 1
        statements = [
            "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY)",
            f"INSERT OR IGNORE INTO t VALUES({self.row_count})",
        ]

        def try_write():
            response = cluster.leader().request("POST", "/db/execute?raft_index", statements)
            return response.error is None and response.json()["raft_index"]

        index = wait_for(try_write, "a write", TIMEOUT_S)
        volume.rows |= {self.row_count}
        volume.position = f"{cluster.leader().status('store.cluster_id')}:{index}"

    def archive(self, cluster, volume):
        """Waits until all writes are archived, and returns the content hash."""
        rows = {row[0] for row in cluster.leader().query("SELECT id FROM t", "linearizable")}
        assert rows == volume.rows, f"the cluster has rows {sorted(rows)}, expected {sorted(volume.rows)}"
        index, content = cluster.leader().content_hash()

        def is_archived():
            status = (cluster.leader().status("auto_backups") or {}).get("archive") or {}
            return status.get("recoverable_until") and int(status["last_index"]) >= index

        wait_for(is_archived, "the log archive to catch up", TIMEOUT_S, poll_s=0.2)
        return content

    def abandon(self, cluster, volume):
        """Kills a cluster for good, and returns the ID of its history."""
        # The first write of a restored cluster can precede its first backup, and then has no restorable position.
        self.write(cluster, volume)
        cluster.wait_converged()
        content = self.archive(cluster, volume)
        history = self.find_own_history(cluster)
        cluster.kill_all()
        self.abandoned.append(AbandonedState(volume.position, content, self.write_config()))
        return history

    def back_up(self, cluster, volume):
        """Writes a row, takes a backup, and returns the backup's position as CLUSTER:INDEX."""
        self.write(cluster, volume)
        index = self.run_shell(cluster.leader(), "backup", "now")["index"]
        return f"{cluster.leader().status('store.cluster_id')}:{index}"

    def try_restore(self, config, *args, data=None):
        """Runs an offline restore. Returns the content hash and an empty error, or None and the error."""
        command = [self.binary, "restore", "--from", config, *args, data or self.make_directory()]
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode in (0, 1), f"restore exited with {done.returncode}: {done.stderr}"
        if done.returncode != 0:
            return None, done.stderr
        return done.stdout.split("content hash ")[1].split()[0], ""

    def select_history(self, history):
        """Returns the arguments that a restore needs to select `history`."""
        return ["--history", history] if self.has_other_heads else []

    def wait_for_conflict(self, cluster, volume):
        """Waits until the cluster reports another head. Only a leader that uploads something looks for one."""

        def is_reported():
            self.write(cluster, volume)
            return "backup retire" in ((cluster.leader().status("auto_backups") or {}).get("last_error") or "")

        wait_for(is_reported, "the conflict to be reported", TIMEOUT_S, poll_s=1.0)

    def ensure_three_nodes(self):
        first = self.cluster.nodes[0]
        while len(self.cluster.nodes) < 3:
            directory = self.make_directory()
            node = Node(directory.name, directory, self.binary, free_ports(2), [*self.flags, "-join", first.raft_addr])
            self.cluster.nodes.append(node.start())
            node.wait_ready(TIMEOUT_S)
            self.write(self.cluster, self.volume)

    def step_backup(self):
        self.back_up(self.cluster, self.volume)
        selection = self.select_history(self.find_own_history(self.cluster))
        self.run_shell(self.cluster.leader(), "backup", "verify", *selection)

    def step_restore_earlier_state(self):
        """Rolls the running cluster back, and sometimes undoes that."""
        # The write's own position has expired if another entry, such as the record of a repair, precedes the backup.
        position = self.back_up(self.cluster, self.volume)
        earlier = dataclasses.replace(self.volume)
        self.write(self.cluster, self.volume)
        selection = self.select_history(self.find_own_history(self.cluster))
        result = self.run_shell(self.cluster.leader(), "restore", "backup", "--at", position, *selection)
        self.archive(self.cluster, earlier)
        if self.random.random() < 0.5:
            self.run_shell(self.cluster.leader(), "restore", "backup", result["undo_backup"])
        else:
            self.volume = earlier

    def step_restore_rebuilt_cluster(self):
        """Restores on a new cluster, to which an application has sometimes written already."""
        history = self.abandon(self.cluster, self.volume)
        self.cluster = self.make_cluster().start(TIMEOUT_S)
        selection = self.select_history(history)
        if self.random.random() < 0.5:
            accident = Volume()
            self.write(self.cluster, accident)
            self.archive(self.cluster, accident)
            status, result = self.shell(self.cluster.leader(), "restore", "backup")
            assert status == 1 and "several histories" in result["error"], f"restore backup: {result}"
            selection = ["--history", history]
        self.run_shell(self.cluster.leader(), "restore", "backup", *selection)

    def step_restore_offline(self):
        selection = self.select_history(self.abandon(self.cluster, self.volume))
        self.cluster = self.make_cluster()
        content, error = self.try_restore(self.config, *selection, data=self.cluster.nodes[0].data)
        assert content, f"restore: {error}"
        self.cluster.start(TIMEOUT_S)

    def start_with_auto_restore(self, cluster, history):
        config = self.write_config(history=history) if self.has_other_heads else self.write_config()
        cluster.nodes[0].start(["-auto-restore", str(config)]).wait_ready(TIMEOUT_S)

    def step_auto_restore(self):
        history = self.abandon(self.cluster, self.volume)
        self.cluster = self.make_cluster()
        self.start_with_auto_restore(self.cluster, history)

    def step_copy_writes_while_idle(self):
        """Rehearses a restore with production's files. In the bucket, the copy looks like production's successor."""
        self.archive(self.cluster, self.volume)
        with self.make_cluster() as copy:
            self.start_with_auto_restore(copy, self.find_own_history(self.cluster))
            volume = dataclasses.replace(self.volume)
            self.back_up(copy, volume)
            self.abandon(copy, volume)
        for target in self.random.sample([[], ["--at", volume.position]], 2):
            status, result = self.shell(self.cluster.leader(), "restore", "backup", *target)
            assert status == 1, result
            assert "several histories" in result["error"]
        self.wait_for_conflict(self.cluster, self.volume)
        self.has_other_heads = True

    def step_interrupt_restore(self):
        """Kills a replacement node at some point before the restore's first backup, and sometimes loses its disk too."""
        restore = ["restore", "backup", *self.select_history(self.abandon(self.cluster, self.volume))]
        self.cluster = self.make_cluster().start(TIMEOUT_S)
        with self.gate.hold_uploads():
            process = self.start_shell(self.cluster.leader(), *restore)
            if self.random.random() < 0.5:
                self.gate.wait_for_upload()
            else:
                self.gate.is_holding.wait(self.random.random())
            self.cluster.kill_all()
        outputs = process.communicate()
        assert process.returncode in (1, 4), f"the restore did not wait for its first backup: {outputs}"
        if self.random.random() < 0.5:
            self.cluster = self.make_cluster()
        self.cluster.start(TIMEOUT_S)
        if not self.cluster.leader().query("SELECT name FROM sqlite_schema", "linearizable"):
            self.run_shell(self.cluster.leader(), *restore)

    def step_slow_upload(self):
        """New writes must become restorable while a backup uploads, even if that backup follows a key rotation."""
        with self.gate.hold_uploads():
            if self.keys:
                self.add_key()
            process = self.start_shell(self.cluster.leader(), "backup", "now")
            self.gate.wait_for_upload()
            self.check_restore()
        outputs = process.communicate()
        assert process.returncode == 0, outputs

    def step_recover(self):
        self.ensure_three_nodes()
        self.abandon(self.cluster, self.volume)
        survivor = self.random.choice(self.cluster.nodes)
        advice = output(self.binary, "recover", "--single-node", "--yes", survivor.data)
        assert "Recommendation: recover" in advice or self.has_other_heads, f"recover: {advice}"
        self.cluster.nodes = [survivor]
        self.cluster.start(TIMEOUT_S)

    def step_repair(self):
        self.ensure_three_nodes()
        node = self.cluster.leader()
        resyncs = node.status("store.divergence.resyncs")
        assert node.request("POST", "/quorlite/resync").status == 200, "could not request a resync"
        wait_for(lambda: node.status("store.divergence.resyncs") > resyncs and node.is_ready(), "the resync", TIMEOUT_S)
        for state in self.abandoned:
            state.may_be_suspect = True
        # The repair may have triggered a backup. This one ends after it.
        self.back_up(self.cluster, self.volume)

    def step_clone(self):
        original = self.cluster.leader()
        self.archive(self.cluster, self.volume)
        with self.make_cluster() as clone:
            node, volume = clone.nodes[0], dataclasses.replace(self.volume)
            node.name = original.name
            original.process.send_signal(signal.SIGSTOP)
            shutil.copytree(original.data, node.data, symlinks=True)
            # The copy of a single node keeps the cluster ID. It stops if it can reach the original, which therefore
            # stays frozen. The copy of one voter of three must be recovered, and then runs next to the original.
            is_concurrent = len(self.cluster.nodes) > 1
            if is_concurrent:
                (node.data / "raft" / "peers.json").write_text(
                    json.dumps([{"id": node.name, "address": node.raft_addr}])
                )
                original.process.send_signal(signal.SIGCONT)
            clone.start(TIMEOUT_S)
            self.back_up(clone, volume)
            if is_concurrent:
                self.write(self.cluster, self.volume)
                self.wait_for_conflict(clone, volume)
            self.abandon(clone, volume)
            original.process.send_signal(signal.SIGCONT)
        self.wait_for_conflict(self.cluster, self.volume)
        self.has_other_heads = True

    def step_roll_back(self):
        self.cluster.kill_all()
        snapshots = [
            shutil.copytree(node.data, self.make_directory() / "data", symlinks=True) for node in self.cluster.nodes
        ]
        volume = dataclasses.replace(self.volume)
        self.cluster.start(TIMEOUT_S)
        self.back_up(self.cluster, self.volume)
        self.abandon(self.cluster, self.volume)
        for node, snapshot in zip(self.cluster.nodes, snapshots):
            shutil.rmtree(node.data)
            snapshot.rename(node.data)
        self.volume, self.has_other_heads = volume, True
        self.cluster.start(TIMEOUT_S)
        self.back_up(self.cluster, self.volume)
        self.wait_for_conflict(self.cluster, self.volume)

    def step_empty_cluster(self):
        """Starts an unrelated cluster at the same location. It is a head only if something writes to it."""
        with self.make_cluster() as accident:
            accident.start(TIMEOUT_S)
            if self.random.random() < 0.25:
                self.run_shell(accident.leader(), "backup", "now")
                return
            volume = Volume()
            # The second backup makes the cluster apply its retention rule.
            for _ in range(2):
                self.back_up(accident, volume)
            self.wait_for_conflict(accident, volume)
            self.abandon(accident, volume)
        self.has_other_heads = True

    def step_retire(self):
        for history in self.list_histories(self.cluster):
            if history["state"] == "head" and not history["is_own"]:
                self.run_shell(self.cluster.leader(), "backup", "retire", history["id"])
        self.has_other_heads = False

    def step_lose_segment(self):
        """Deletes a segment from the middle of the log. After a drill, the cluster must repair the archive itself."""
        before = self.list_segments()
        self.write(self.cluster, self.volume)
        self.archive(self.cluster, self.volume)
        lost = self.list_segments() - before
        self.write(self.cluster, self.volume)
        self.archive(self.cluster, self.volume)
        for name in lost:
            self.bucket.request("DELETE", f"/{BUCKET}/{self.prefix}{name}", headers=S3_HEADERS)
        drill = ["backup", "verify", *self.select_history(self.find_own_history(self.cluster))]
        wait_for(lambda: self.shell(self.cluster.leader(), *drill)[0] == 0, "a successful drill", TIMEOUT_S, poll_s=1.0)

    def step_corrupt_copy(self):
        """Removes or corrupts one object at a time in a copy of the location. No restore may give another state."""
        before = self.list_segments()
        self.write(self.cluster, self.volume)
        content = self.archive(self.cluster, self.volume)
        selection = self.select_history(self.find_own_history(self.cluster))
        copy = wait_for(self.copy_objects, "a consistent copy of the location", TIMEOUT_S)
        config = self.write_config(type="file", sub={"dir": str(copy), "name": NAME})
        restored, error = self.try_restore(config, *selection)
        assert restored == content, f"the copy restores {restored} instead of {content}: {error}"
        # The loss of the newest segment looks like an earlier end, so that segment is only corrupted.
        newest = {copy / name for name in self.list_segments() - before}
        paths = sorted(path for path in copy.rglob("*") if path.is_file())
        # The names differ between runs, so they must not influence the sequence's later steps.
        chooser = random.Random(self.random.random())
        for path in chooser.sample(paths, min(len(paths), CORRUPT_OBJECTS)):
            intact = path.read_bytes()
            if path in newest or chooser.random() < 0.5:
                middle = len(intact) // 2
                path.write_bytes(intact[:middle] + chooser.choice([b"", b"corruption" + intact[middle + 6 :]]))
            else:
                path.unlink()
            restored, _ = self.try_restore(config, *selection)
            assert restored in (None, content), f"without {path.name}, the restore gives another state"
            path.write_bytes(intact)

    def add_key(self):
        """Restarts the cluster with a new first key, and returns the path of that key."""
        key = self.make_directory() / "key"
        output(self.binary, "backup", "key", key)
        self.keys.insert(0, key.read_text())
        self.location["key_file"] = str(self.write_file("".join(self.keys)))
        self.config.write_text(json.dumps({**self.location, **self.options}))
        self.cluster.kill_all()
        self.cluster.start(TIMEOUT_S)
        return key

    def step_change_key(self):
        """Enables encryption or rotates the key. The newest state must become restorable with only the new key."""
        key = self.add_key()
        self.write(self.cluster, self.volume)
        content = self.archive(self.cluster, self.volume)
        config = self.write_config(key_file=str(key))
        selection = self.select_history(self.find_own_history(self.cluster))
        restored = wait_for(
            lambda: self.try_restore(config, *selection)[0], "a restore with the new key", TIMEOUT_S, poll_s=1.0
        )
        assert restored == content, f"the new key restores {restored} instead of {content}"

    def step_kill_leader(self):
        self.write(self.cluster, self.volume)
        leader = self.cluster.leader()
        leader.kill()
        leader.start().wait_ready(TIMEOUT_S)

    def check_restore(self):
        self.write(self.cluster, self.volume)
        content = self.archive(self.cluster, self.volume)
        restored, error = self.try_restore(self.config)
        if self.has_other_heads:
            assert "several histories" in error, f"the restore needs a decision, but gave {restored} {error}"
            restored, error = self.try_restore(self.config, "--history", self.find_own_history(self.cluster))
        assert restored == content, f"restored content {restored}, expected {content}: {error}"

    def check_objects_are_immutable(self):
        for name, etag in self.list_objects().items():
            assert name == NAME or self.etags.setdefault(name, etag) == etag, f"{name} was overwritten"

    def check_abandoned(self, state, histories):
        """Checks that some history contains the state. The IDs of histories change when they branch."""
        results = []
        for history in histories:
            selection = ["--history", history["id"], "--at", state.position]
            restored, error = self.try_restore(state.config, *selection)
            if state.may_be_suspect and "suspect" in error:
                print(f"  {state.position} needs --force", flush=True)
                restored, error = self.try_restore(state.config, *selection, "--force")
            if restored == state.content:
                return
            results.append(restored or error)
        pytest.fail(f"the abandoned state {state.position} with content {state.content} is lost: {results}")

    def choose_steps(self):
        steps = sorted(name.removeprefix("step_") for name in dir(self) if name.startswith("step_"))
        return self.random.choices(steps, k=STEP_COUNT)

    def run(self, steps):
        self.cluster = self.make_cluster()
        try:
            self.cluster.start(TIMEOUT_S)
            self.check_restore()
            for step in steps:
                print(f"  {step}", flush=True)
                getattr(self, f"step_{step}")()
                self.check_restore()
                self.check_objects_are_immutable()
            histories = self.list_histories(self.cluster)
        finally:
            self.cluster.kill_all()
        for state in self.abandoned:
            self.check_abandoned(state, histories)


@pytest.fixture
def gate(s3):
    with BackupGate(s3) as relay:
        yield relay


def test_slow_uploads_interrupted_restores_and_a_copy(quorlited, s3, gate, tmp_path, seed):
    steps = [
        "slow_upload",
        "interrupt_restore",
        "change_key",
        "slow_upload",
        "copy_writes_while_idle",
        "interrupt_restore",
    ]
    Sequence(quorlited, s3, gate, tmp_path, seed).run(steps)


def test_random_sequences(quorlited, s3, gate, tmp_path, seed, scale):
    for sequence_seed in range(seed, seed + scale(30, short=1)):
        print(f"seed {sequence_seed}", flush=True)
        directory = tmp_path / str(sequence_seed)
        directory.mkdir()
        sequence = Sequence(quorlited, s3, gate, directory, sequence_seed)
        sequence.run(sequence.choose_steps())
        shutil.rmtree(directory)
