"""Tests automatic backup and restore against third-party object storage emulators.

Uses moto for S3, fake-gcs-server for Google Cloud Storage and Azurite for Azure. Three nodes back up up to 1 GB, the
leader is killed during an upload, and the new leader takes over. Three new nodes then restore from the bucket and
must have the same content hash. An upload may use at most 64 MB of memory, regardless of database size. Restoring
from the log archive must produce the same content. The Google Cloud Storage backup is encrypted, and an independent
`age` implementation must be able to decrypt it.
"""

import base64
import email.utils
import gzip
import hashlib
import hmac
import json
import os
import pathlib
import shutil
import sqlite3
import subprocess
import tempfile
import time

import pytest

from harness.cluster import Cluster, wait_for
from harness.emulators import BUCKET, Server, s3_config
from harness.tools import TOOLS, install_debian_packages, install_python_group

pytestmark = pytest.mark.backup


AZURITE = "azurite@3.38.0"
FAKE_GCS = "github.com/fsouza/fake-gcs-server@v1.56.1"
UPLOAD_TIMEOUT_S = 300.0
MEMORY_MAX_KIB = 64 * 1024
ROW_BYTES = 1_000_000

# Azurite's documented default credentials.
AZURE_ACCOUNT = "devstoreaccount1"
AZURE_KEY = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
AZURE_VERSION = "2021-12-02"


@pytest.fixture
def gcs(tmp_path):
    """A running emulator of Google Cloud Storage, with an empty bucket."""
    program = TOOLS / "fake-gcs-server"
    if not program.exists():
        install_debian_packages({"go": "golang-go"})
        subprocess.run(["go", "install", FAKE_GCS], check=True, env={**os.environ, "GOBIN": str(TOOLS)})
    address = ["-scheme", "http", "-host", "127.0.0.1", "-port", "PORT", "-public-host", "127.0.0.1:PORT"]
    with open(tmp_path / "gcs.log", "wb") as log, Server([program, *address, "-backend", "memory"], log) as server:
        assert server.request("POST", "/storage/v1/b", json.dumps({"name": BUCKET})) == 200
        yield server


@pytest.fixture
def azure(tmp_path, monkeypatch):
    """Runs Azurite with an empty container, and points the nodes at it."""
    program = TOOLS / "azurite/node_modules/.bin/azurite-blob"
    if not program.exists():
        install_debian_packages({"npm": "npm"})
        subprocess.run(["npm", "install", "--silent", "--prefix", TOOLS / "azurite", AZURITE], check=True)
    address = ["--blobHost", "127.0.0.1", "--blobPort", "PORT"]
    command = [program, *address, "--inMemoryPersistence", "--silent", "--disableTelemetry"]
    with open(tmp_path / "azure.log", "wb") as log, Server(command, log) as server:
        create_container(server)
        monkeypatch.setenv("AZURE_STORAGE_USE_EMULATOR", "true")
        monkeypatch.setenv("AZURITE_BLOB_STORAGE_URL", f"http://127.0.0.1:{server.port}")
        yield


def configuration(directory, name, **members):
    path = directory / name
    path.write_text(json.dumps({"version": 1, **members}))
    return path


def backups(cluster):
    return cluster.leader().status("auto_backups") or {}


def upload_counters(cluster):
    return cluster.leader().request("GET", "/debug/vars?key=uploader").json()["uploader"]


def count_skipped_uploads(cluster):
    counters = upload_counters(cluster)
    return counters["num_uploads_skipped"] + counters["num_uploads_skipped_id"]


def wait_backed_up(cluster):
    """Waits until the backup in the bucket covers every applied entry, and has been copied to its configured name."""

    def is_current():
        status = backups(cluster)
        applied = cluster.leader().applied()
        return applied is not None and int(status.get("last_index", 0)) >= applied

    wait_for(is_current, "the backup to catch up", UPLOAD_TIMEOUT_S)
    # The status reports a backup before the copy. The leader's next check follows the copy, and finds nothing to do.
    skipped = count_skipped_uploads(cluster)
    wait_for(lambda: count_skipped_uploads(cluster) > skipped, "the backup to be copied", UPLOAD_TIMEOUT_S)


def wait_archived(cluster):
    """Waits until the log archive covers every applied entry."""

    def is_current():
        status = backups(cluster).get("archive") or {}
        applied = cluster.leader().applied()
        return applied is not None and status.get("recoverable_until") and int(status["last_index"]) >= applied

    wait_for(is_current, "the log archive to catch up", UPLOAD_TIMEOUT_S)


def restore_archive(binary, config, directory):
    """Restores the latest state from the log archive, and returns the command's output."""
    data_dir = pathlib.Path(tempfile.mkdtemp(dir=directory)) / "data"
    began = time.monotonic()
    done = subprocess.run([binary, "restore", "--from", config, data_dir], capture_output=True, text=True)
    assert done.returncode == 0, f"restore: {done.stderr}"
    print(f"restored from the log archive in {time.monotonic() - began:.1f} s: {done.stdout.splitlines()[0]}")
    shutil.rmtree(data_dir)
    return done.stdout


def restart_all(cluster):
    """Restarts all nodes to reset their memory usage, and checks that the unchanged backup is not uploaded again."""
    for node in cluster.nodes:
        assert node.terminate() == 0, f"{node.name} did not exit cleanly: {node.log_tail()}"
    cluster.start()
    wait_for(lambda: upload_counters(cluster)["num_uploads_skipped_id"] > 0, "the uploader to check the bucket")
    assert upload_counters(cluster)["num_uploads_ok"] == 0, "an unchanged backup was uploaded again after a restart"


def restored_cluster(binary, config, size, directory):
    """Returns a new cluster that restores the backup described by `config` when it first starts."""
    return Cluster(size, binary, ["-auto-restore", str(config)], directory=tempfile.mkdtemp(dir=directory))


def has_tables(node):
    response = node.try_get("/db/query?level=none&q=SELECT+name+FROM+sqlite_schema+WHERE+name%3D%27t%27")
    return response is not None and b'[["t"]]' in response.body


def check_backup_and_restore(binary, directory, store, megabytes):
    """Backs up a three-node cluster through a leader failure, then restores a new cluster from the backup."""
    archive = {"continuous": True, "delay": "200ms"}
    backup = configuration(directory, "backup.json", interval="200ms", no_compress=True, **archive, **store)
    restore = configuration(directory, "restore.json", timeout="5m", **store)
    checked = subprocess.run([binary, "backup", "check", backup], capture_output=True, text=True)
    assert checked.returncode == 0, f"backup check: {checked.stderr}"
    print(checked.stdout.strip())
    with Cluster(3, binary, ["-auto-backup", str(backup)], directory=tempfile.mkdtemp(dir=directory)) as cluster:
        cluster.start()
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)")
        wait_backed_up(cluster)
        for _ in range(megabytes * 1_000_000 // ROW_BYTES):
            cluster.leader().execute(f"INSERT INTO t(v) VALUES(randomblob({ROW_BYTES}))")
        wait_backed_up(cluster)
        restart_all(cluster)
        leader = cluster.leader()
        pathlib.Path(f"/proc/{leader.process.pid}/clear_refs").write_text("5")
        before = leader.resident_kib()
        leader.execute("INSERT INTO t(v) VALUES('one more')")
        wait_backed_up(cluster)
        grown = leader.resident_kib("VmHWM") - before
        print(f"a backup of {megabytes} MB took {backups(cluster)['last_upload_duration']} and {grown} KiB of memory")
        assert grown <= MEMORY_MAX_KIB, f"the backup used {grown} KiB of additional memory"

        leader.execute("INSERT INTO t(v) VALUES('the last word')")
        wait_for(
            lambda: backups(cluster).get("uploaded_bytes", 0) > 0, "an upload to start", UPLOAD_TIMEOUT_S, poll_s=0.001
        )
        leader.kill()
        wait_backed_up(cluster)
        content = cluster.check_equal().split()[2]
        wait_archived(cluster)
    assert content in restore_archive(binary, backup, directory), "the log archive restored different content"
    with restored_cluster(binary, restore, 3, directory) as cluster:
        cluster.start(UPLOAD_TIMEOUT_S)
        # Only the leader's /readyz waits for the restore, and the leader may change while the nodes are polled.
        for node in cluster.nodes:
            wait_for(lambda: has_tables(node), f"{node.name} to apply the restore", UPLOAD_TIMEOUT_S)
        again = cluster.check_equal().split()[2]
        assert again == content, f"restored content hash {again}, expected {content}"
        print(f"three new nodes have the same content hash: {content}")


def create_container(server):
    """Creates a container in Azurite, which requires a signed request."""
    path = f"/{AZURE_ACCOUNT}/{BUCKET}"
    headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": AZURE_VERSION}
    signed = "PUT" + "\n" * 12 + "".join(f"{name}:{value}\n" for name, value in headers.items())
    signed += f"/{AZURE_ACCOUNT}{path}\nrestype:container"
    digest = hmac.new(base64.b64decode(AZURE_KEY), signed.encode(), hashlib.sha256).digest()
    headers["Authorization"] = f"SharedKey {AZURE_ACCOUNT}:{base64.b64encode(digest).decode()}"
    status, body = server.fetch("PUT", f"{path}?restype=container", b"", headers)
    assert status == 201, f"could not create the container: {status} {body[:300]!r}"


def check_independent_decryption(python, key, server):
    """Decrypts the Google Cloud Storage backup with an independent implementation, and checks that it is a database."""
    status, encrypted = server.fetch("GET", f"/storage/v1/b/{BUCKET}/o/db%2Fmain.sqlite?alt=media")
    assert status == 200 and encrypted.startswith(b"age-encryption.org/v1\n"), f"the backup is not encrypted: {status}"
    program = (
        "import pathlib, pyrage, sys; text = pathlib.Path(sys.argv[1]).read_text().split()[-1]; "
        "key = pyrage.x25519.Identity.from_str(text); "
        "sys.stdout.buffer.write(pyrage.decrypt(sys.stdin.buffer.read(), [key]))"
    )
    done = subprocess.run([python, "-c", program, key], input=encrypted, capture_output=True)
    assert done.stdout.startswith(b"SQLite format 3\0"), (
        f"the decrypted backup is not a database: {done.stderr[-300:]!r}"
    )
    print("an independent age implementation decrypted the backup")


def test_s3(quorlited, tmp_path, s3, scale):
    store = {"type": "s3", "sub": s3_config(s3, "db/main.sqlite")}
    check_backup_and_restore(quorlited, tmp_path, store, scale(1000, short=20))


def test_google_cloud_storage_with_encryption(quorlited, tmp_path, gcs, scale):
    credentials = tmp_path / "credentials.json"
    credentials.write_text(json.dumps({"client_email": "", "private_key": "", "disable_oauth": True}))
    sub = {
        "endpoint": f"http://127.0.0.1:{gcs.port}",
        "bucket": BUCKET,
        "name": "db/main.sqlite",
        "credentials_path": str(credentials),
    }
    key = tmp_path / "backup.key"
    subprocess.run([quorlited, "backup", "key", key], check=True)
    store = {"type": "gcs", "key_file": str(key), "sub": sub}
    check_backup_and_restore(quorlited, tmp_path, store, scale(100, short=20))
    check_independent_decryption(install_python_group("moto") / "python", key, gcs)


@pytest.mark.usefixtures("azure")
def test_azure(quorlited, tmp_path, scale):
    sub = {"account": AZURE_ACCOUNT, "container": BUCKET, "path": "db/main.sqlite"}
    check_backup_and_restore(quorlited, tmp_path, {"type": "azure", "sub": sub}, scale(100, short=20))


def test_rqlite_backup(quorlited, tmp_path, s3):
    """Restores a backup in the format that rqlite uploads."""
    path = tmp_path / "theirs.sqlite"
    with sqlite3.connect(path) as database:
        database.execute("PRAGMA journal_mode=WAL")
        database.execute("CREATE TABLE pet(name)")
        database.execute("INSERT INTO pet VALUES('Rex')")
    database.close()
    status = s3.request("PUT", f"/{BUCKET}/theirs.gz", gzip.compress(path.read_bytes()))
    assert status == 200, f"PUT: {status}"
    config = configuration(tmp_path, "theirs.json", type="s3", sub=s3_config(s3, "theirs.gz"))
    with restored_cluster(quorlited, config, 1, tmp_path) as cluster:
        cluster.start()
        assert cluster.nodes[0].query("SELECT name FROM pet") == [["Rex"]], "the row from rqlite's backup is missing"
