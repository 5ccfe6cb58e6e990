"""With each driver and with Prisma, eight clients commit 2,000 inserts with text keys without a conflict.

These are the drivers' own tests, which run only a few rounds unless `QUORLITE_INSERT_ROUNDS` is set.
"""

import pytest

from harness.cluster import ROOT, output
from harness.java import run_maven
from harness.javascript import prepare_javascript_tests
from harness.python_driver import PACKAGE, install_package
from harness.tools import install_debian_packages

pytestmark = pytest.mark.clients


@pytest.fixture(autouse=True)
def configure_drivers(monkeypatch, quorlited, scale):
    monkeypatch.setenv("QUORLITED", str(quorlited))
    monkeypatch.setenv("QUORLITE_INSERT_ROUNDS", str(scale(250, short=10)))


def test_go():
    install_debian_packages({"go": "golang-go"})
    name = "TestOverlappingInsertsWithTextKeysDoNotConflict"
    assert f"PASS: {name}" in output("go", "test", "-count=1", "-v", "-run", name, cwd=ROOT / "clients/go")


def test_java():
    run_maven("verify", "-Pintegration", "-Dit.test=WithheldRowIdTest")


def test_javascript():
    pattern = "clients insert text keys"
    tests = prepare_javascript_tests() / "orms.test.js"
    assert pattern in output("node", "--test", f"--test-name-pattern={pattern}", tests)


def test_python(tmp_path):
    python = install_package(tmp_path / "venv")
    output(python, "-m", "pytest", "tests/test_row_ids.py", "-k", "overlapping", cwd=PACKAGE)
