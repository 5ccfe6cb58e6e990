"""Three nodes accept writes through a leader failure and restart, and end with the same content."""

import pytest

from harness.cluster import wait_for

pytestmark = pytest.mark.quick

ROWS = 50


def insert(node, first):
    """Inserts ROWS rows with keys starting at `first`, one per request."""
    for k in range(first, first + ROWS):
        node.execute(["INSERT INTO smoke(k, v) VALUES(?, ?)", k, f"value {k}"])


def accepts_writes(node):
    return node.request("POST", "/db/execute", ["UPDATE smoke SET v = v WHERE k = 0"]).error is None


def test_leader_failure_with_tls_and_authentication(make_cluster):
    cluster = make_cluster()
    cluster.use_tls_and_users()
    leader = cluster.start().leader()
    leader.execute("CREATE TABLE smoke(k INTEGER PRIMARY KEY, v TEXT NOT NULL)")
    for number, node in enumerate(cluster.nodes):
        insert(node, number * ROWS)
    assert len(leader.query("SELECT k FROM smoke", level="linearizable")) == 3 * ROWS

    leader.kill()
    survivor = cluster.running()[0]
    wait_for(lambda: accepts_writes(survivor), "a write after the leader was killed")
    insert(survivor, 3 * ROWS)

    leader.start().wait_ready()
    cluster.wait_converged()
    for node in cluster.nodes:
        assert node.query("SELECT k, v FROM smoke ORDER BY k") == [[k, f"value {k}"] for k in range(4 * ROWS)]
    cluster.check_equal()
    for node in cluster.nodes:
        assert node.terminate() == 0, node.log_tail()
