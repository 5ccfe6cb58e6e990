"""Checks that the clients in examples/retry write each row exactly once when the leader is killed."""

import subprocess

import pytest

from harness.cluster import ROOT, die_with_parent, wait_for
from harness.tools import install_debian_packages

pytestmark = pytest.mark.clients


ROWS = 300
ROWS_BEFORE_KILL = 50
CLIENTS = [["python3", "client.py"], ["node", "client.mjs"], ["go", "run", "client.go"]]
TIMEOUT_S = 180.0


@pytest.mark.parametrize("args", CLIENTS, ids=lambda args: args[-1])
def test_client(cluster, args):
    """Runs one client against a new three-node cluster, and kills the leader partway through."""
    install_debian_packages({"go": "golang-go", "node": "nodejs"})
    leader = cluster.leader()
    leader.execute("CREATE TABLE visits(who INTEGER)")
    # List the leader first, so that the client is connected to the node that fails.
    nodes = [leader, *cluster.followers()]
    urls = [f"http://127.0.0.1:{node.http_port}" for node in nodes]
    client = subprocess.Popen([*args, str(ROWS), *urls], cwd=ROOT / "examples" / "retry", preexec_fn=die_with_parent)
    wait_for(lambda: leader.query("SELECT count(*) FROM visits")[0][0] >= ROWS_BEFORE_KILL, "rows", TIMEOUT_S)
    leader.kill()
    assert client.wait(TIMEOUT_S) == 0, f"{args[-1]} exited with {client.returncode}"
    counted = nodes[1].query("SELECT count(*), count(DISTINCT who) FROM visits", level="linearizable")
    assert counted == [[ROWS, ROWS]], f"{args[-1]}: unexpected total and distinct row counts: {counted}"
