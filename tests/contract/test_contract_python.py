"""The Python driver follows the retry contract when responses are lost, nodes crash and gateways fail."""

import pathlib
import sys

import pytest
from contract_clients import Driver
from contract_scenarios import for_each_scenario, run_scenario

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module", params=["blocking", "asyncio"])
def driver(request):
    program = pathlib.Path(__file__).with_name("python_contract_client.py")
    with Driver([sys.executable, program, request.param]) as driver:
        yield driver


@for_each_scenario()
def test_scenario(scenario, driver, node):
    run_scenario(scenario, driver, node)
