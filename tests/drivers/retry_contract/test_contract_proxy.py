"""`quorlite proxy` follows the retry contract when responses are lost, nodes crash and gateways fail."""

import pytest
from contract_clients import HttpThroughProxy, LibsqlThroughProxy
from contract_scenarios import for_each_scenario, run_scenario

pytestmark = pytest.mark.quick


@for_each_scenario(["sessions", "no replay", "discovery", "sockets"])
def test_libsql_client(scenario, shell, node):
    run_scenario(scenario, LibsqlThroughProxy(shell), node)


@for_each_scenario(["discovery", "sockets"])
def test_http_client(scenario, shell, node):
    run_scenario(scenario, HttpThroughProxy(shell), node)
