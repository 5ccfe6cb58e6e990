"""Fixtures for the programs under test.

If QUORLITED names a server, the tests use it and the programs in its directory. Otherwise, Cargo first builds the
programs that the selected tests need, in the release profile.
"""

import os
import pathlib
import subprocess

import pytest

from harness.cluster import ROOT

TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
SERVER = pathlib.Path(os.environ.get("QUORLITED") or TARGET / "release/quorlited").resolve()

# The arguments with which Cargo builds the programs of each fixture.
CARGO_TARGETS = {
    "quorlited": "--package quorlited --bin quorlited --package quorlite --bin quorlite",
    "loadgen": "--package loadgen --bin loadgen",
    "chaos": "--package quorlite-chaos --bin quorlite-chaos",
    "simulator": "--package quorlite-sim --bin quorlite-sim",
    "fixed_work": "--package quorlited --example fixed_work",
}


def pytest_report_header():
    return f"server: {SERVER}"


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session):
    """Builds before the first test, so that Cargo's progress is visible and does not count toward a timeout."""
    if os.environ.get("QUORLITED") or session.config.option.collectonly or session.testsfailed:
        return
    used = {name for item in session.items for name in item.fixturenames}
    targets = " ".join(arguments for name, arguments in CARGO_TARGETS.items() if name in used).split()
    if targets and subprocess.run(["cargo", "build", "--locked", "--release", *targets], cwd=ROOT).returncode != 0:
        pytest.exit("could not build the programs under test", returncode=1)


def find_program(name):
    path = SERVER.parent / name
    if not path.exists():
        pytest.fail(f"{path} does not exist; build it, or unset QUORLITED", pytrace=False)
    return path


@pytest.fixture(scope="session")
def quorlited():
    """The path of the server."""
    return find_program(SERVER.name)


@pytest.fixture(scope="session")
def shell(quorlited):
    """The path of the shell, `quorlite`."""
    return find_program("quorlite")


@pytest.fixture(scope="session")
def loadgen():
    """The path of the load generator."""
    return find_program("loadgen")


@pytest.fixture(scope="session")
def chaos():
    """The path of `quorlite-chaos`."""
    return find_program("quorlite-chaos")


@pytest.fixture(scope="session")
def simulator():
    """The path of `quorlite-sim`."""
    return find_program("quorlite-sim")


@pytest.fixture(scope="session")
def fixed_work():
    """The path of the server's example that executes a fixed number of requests."""
    return find_program("examples/fixed_work")
