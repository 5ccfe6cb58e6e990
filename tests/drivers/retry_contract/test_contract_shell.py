"""The shell reports unknown outcomes, and fails over only within its cluster.

It does not resend requests, so it shares the faults of the retry contract, but not the scenarios.
"""

import subprocess

import pytest
from contract_clients import CREDENTIALS
from contract_faults import FaultInjector

pytestmark = pytest.mark.quick

INSERT = "INSERT INTO t VALUES (7)"
WARNING = "may still have taken effect"


@pytest.fixture
def run_shell(shell, node, tmp_path):
    """Runs commands in one shell, which lists the relay's addresses. The node has the empty table `t`."""
    node.execute("DROP TABLE IF EXISTS t", "CREATE TABLE t (n)")

    def run(relay, *commands):
        hosts = ",".join(f"127.0.0.1:{port}" for port in relay.ports)
        args = [shell, "-H", hosts, "-u", CREDENTIALS, *(arg for command in commands for arg in ("-e", command))]
        return subprocess.run(args, cwd=tmp_path, capture_output=True, text=True)

    return run


@pytest.mark.parametrize("kind", ["statement", "transaction", "import"])
@pytest.mark.parametrize(
    "fault",
    ["lose", "truncate-status", "truncate-headers", "node-200", "node-502", "node-504", "gateway-503", "node-503"],
)
def test_warning_appears_exactly_if_a_failed_write_was_applied(run_shell, node, tmp_path, kind, fault):
    (tmp_path / "rows.csv").write_text("n\n7\n")
    command = {"statement": INSERT, "transaction": f"BEGIN; {INSERT}; COMMIT;", "import": ".import rows.csv t"}[kind]
    # A syntax check precedes the user's own SQL.
    faults = [fault] if kind == "import" else ["none", fault]
    with FaultInjector(node) as relay, relay.inject({"sql": "INSERT INTO", "faults": faults}):
        done = run_shell(relay, command)
    is_applied = fault != "node-503"
    assert node.query("SELECT count(*) FROM t") == [[is_applied]]
    assert (done.returncode, WARNING in done.stderr) == (1, is_applied), done.stderr


@pytest.mark.parametrize(("discovered", "count"), [("same cluster", 1), ("other cluster", 0), ("no cluster ID", 0)])
def test_discovered_address_must_have_the_cluster_id(run_shell, node, discovered, count):
    # `.sysdump` discovers the members, and contacts each. The listed addresses fail after the query.
    step = {"sql": "SELECT 7", "faults": ["none"], "outage": "refuse"}
    with FaultInjector(node, discovered) as relay, relay.inject(step):
        done = run_shell(relay, ".sysdump report.txt", step["sql"], INSERT)
    assert relay.identity_checks > 0
    assert relay.leaks == []
    assert (done.returncode, node.query("SELECT count(*) FROM t")) == (1 - count, [[count]]), done.stderr
