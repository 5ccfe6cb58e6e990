"""The npm package follows the retry contract when responses are lost, nodes crash and gateways fail."""

import pytest
from contract_clients import Driver, build_javascript_command
from contract_scenarios import for_each_scenario, run_scenario

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def driver():
    with Driver(build_javascript_command()) as driver:
        yield driver


@for_each_scenario(features=("sessions", "no replay", "local reads"))
def test_scenario(scenario, driver, node):
    run_scenario(scenario, driver, node)
