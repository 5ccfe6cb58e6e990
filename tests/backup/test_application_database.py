"""Every operation on a whole database works with an application's schema: 200 tables, and full-text and vector indexes.

The other tests of these operations use a few tables, with which SQLite never reports progress while it compiles. The
schema also has a view that no longer compiles, which must neither fail an operation nor be lost by one.
"""

import json

import pytest

from harness import full_text
from harness.application_schema import define_all_tables
from harness.cluster import output, wait_for

pytestmark = pytest.mark.quick

TIMEOUT_S = 120
FLAGS = ["-fk", "-extensions=vec"]
VIRTUAL_TABLES = [
    *full_text.SCHEMA,
    "INSERT INTO document SELECT 'article' || id, title FROM article LIMIT 100",
    "CREATE VIRTUAL TABLE embedding USING vec0(value float[2])",
    "INSERT INTO embedding(rowid, value) SELECT id, json_array(id, 0) FROM author",
]
BROKEN_VIEW = [
    "CREATE TABLE old_order(total)",
    "CREATE VIEW old_report AS SELECT sum(total) FROM old_order",
    "DROP TABLE old_order",
]


def count_installed_snapshots(node):
    lines = node.request("GET", "/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith("quorlite_snapshots_installed_total"))


def test_operations_keep_the_content(make_cluster, quorlited, shell, tmp_path):
    config = tmp_path / "backup.json"
    location = {"dir": str(tmp_path / "bucket"), "name": "shop.sqlite"}
    config.write_text(json.dumps({"type": "file", "interval": "1h", "continuous": True, "sub": location}))
    cluster = make_cluster(flags=[*FLAGS, "-auto-backup", config]).start()
    cluster.leader().execute(*define_all_tables(), *VIRTUAL_TABLES, *BROKEN_VIEW, timeout_s=TIMEOUT_S)
    expected = cluster.leader().content_hash()[1]

    def run(*arguments):
        return output(shell, *arguments, "--port", cluster.leader().http_port)

    def check_content():
        cluster.check_equal()
        assert cluster.leader().content_hash()[1] == expected

    def delete_articles():
        leader = cluster.leader()
        response = leader.request("POST", "/db/execute?raft_index", ["DELETE FROM article WHERE id > 4000"])
        index = response.json()["raft_index"]
        assert leader.content_hash()[1] != expected
        wait_for(lambda: int(leader.status("auto_backups")["archive"].get("last_index", 0)) >= index, "the log archive")
        return index

    def purge_log():
        """A purge can wait for a follower that has just stopped, which could then still catch up from the log."""
        for node in cluster.running():
            node.request("POST", "/snapshot?trailing_logs=1")
        return all(node.status("store.raft.purged_index") > stopped_at for node in cluster.running())

    follower = cluster.followers()[0]
    cluster.wait_converged()
    follower.kill()
    stopped_at = cluster.leader().applied()
    for _ in range(5):
        cluster.leader().execute("UPDATE author SET name = name WHERE id = 1")
    wait_for(purge_log, "a purge", TIMEOUT_S, poll_s=0.5)
    follower.start().wait_ready(TIMEOUT_S)
    wait_for(lambda: count_installed_snapshots(follower), "a snapshot", TIMEOUT_S, poll_s=0.2)
    check_content()

    run("node", "resync", cluster.followers()[0].name)
    run("verify")
    check_content()

    for command in (["undo"], ["restore", "tables", "article", "--before"], ["restore", "backup", "--before"]):
        run(*command, delete_articles(), "--yes")
        check_content()
    run("backup", "verify")

    run("backup", "download", tmp_path / "copy.sqlite")
    delete_articles()
    run("restore", "file", tmp_path / "copy.sqlite", "--yes")
    check_content()
    run("backup", "download", "--sql", tmp_path / "dump.sql")

    survivor = cluster.leader()
    for node in (*cluster.followers(), survivor):
        assert node.terminate() == 0
    output(quorlited, "check", survivor.data)
    output(quorlited, "recover", "--single-node", "--yes", survivor.data)
    survivor.start().wait_ready(TIMEOUT_S)
    check_content()
    survivor.kill()

    cluster = make_cluster(1, flags=FLAGS)
    output(quorlited, "restore", "--from", config, cluster.nodes[0].data)
    cluster.start(TIMEOUT_S)
    check_content()
    cluster.kill_all()

    cluster = make_cluster(1, flags=FLAGS).start()
    run("restore", "file", tmp_path / "dump.sql", "--yes")
    check_content()
