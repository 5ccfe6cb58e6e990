"""The Go driver follows the retry contract when responses are lost, nodes crash and gateways fail."""

import pytest
from contract_clients import Driver, build_go_command
from contract_scenarios import for_each_scenario, run_scenario

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def driver(tmp_path_factory):
    with Driver(build_go_command(tmp_path_factory.mktemp("go"))) as driver:
        yield driver


@for_each_scenario()
def test_scenario(scenario, driver, node):
    run_scenario(scenario, driver, node)
