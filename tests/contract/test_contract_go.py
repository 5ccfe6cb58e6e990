"""The Go driver follows the retry contract when responses are lost, nodes crash and gateways fail."""

import pytest
from contract_clients import Driver
from contract_scenarios import for_each_scenario, run_scenario

from harness.cluster import output
from harness.tools import install_debian_packages

pytestmark = pytest.mark.quick


@pytest.fixture(scope="module")
def driver(tmp_path_factory):
    install_debian_packages({"go": "golang-go", "cc": "build-essential"})
    program = tmp_path_factory.mktemp("go") / "contract"
    output("go", "build", "-C", "clients/go/tests", "-race", "-buildvcs=false", "-o", program, "./contract")
    with Driver(["env", "GORACE=halt_on_error=1", program]) as driver:
        yield driver


@for_each_scenario()
def test_scenario(scenario, driver, node):
    run_scenario(scenario, driver, node)
