"""Scans both TLS ports with sslyze and checks them against Mozilla's server guidelines.

Uses the intermediate profile, except for certificate lifetime: certificates from `quorlited cert` are valid for 10
years, because they come from a private CA that browsers do not trust. Installs sslyze from PyPI.
"""

import json
import subprocess

import pytest

from harness.tools import install_python_group

pytestmark = pytest.mark.robustness


CERTIFICATE_LIFETIME_DAYS = 3660


@pytest.fixture(scope="module")
def sslyze():
    return install_python_group("sslyze") / "sslyze"


@pytest.fixture
def guidelines(sslyze, tmp_path):
    """The path of sslyze's copy of the Mozilla profile, with the longer certificate lifetime."""
    [path] = sslyze.parents[1].glob("lib/python3*/site-packages/sslyze/tls_config_checker/*.json")
    found = json.loads(path.read_text())["configurations"]["intermediate"]
    profile = tmp_path / "guidelines.json"
    profile.write_text(json.dumps({**found, "maximum_certificate_lifespan": CERTIFICATE_LIFETIME_DAYS}))
    return profile


@pytest.mark.timeout(600, func_only=True)
@pytest.mark.parametrize("port", ["http_port", "raft_port"])
def test_port_complies(make_cluster, sslyze, guidelines, port):
    cluster = make_cluster(1)
    cluster.use_tls_and_users()
    (node,) = cluster.start().nodes
    profile = ["--custom_tls_config", guidelines, "--certinfo_ca_file", node.ca]
    identity = ["--cert", node.ca.with_name("localhost.pem"), "--key", node.ca.with_name("localhost.key")]
    subprocess.run([sslyze, *profile, *identity, f"localhost:{getattr(node, port)}"], check=True)
