"""Installs the Python driver with the dependencies of its tests."""

import sys

from harness.cluster import ROOT, output

PACKAGE = ROOT / "clients/python"
PINS = (PACKAGE / "tests/requirements.txt").read_text()


def install_package(venv, pins=PINS):
    """Creates the environment `venv` with the package and the requirements `pins`, and returns its Python."""
    uv = [sys.executable, "-m", "uv", "--system-certs"]
    python, requirements = venv / "bin/python", venv / "requirements.txt"
    output(*uv, "venv", "--seed", "--python", sys.executable, venv)
    requirements.write_text(pins)
    output(*uv, "pip", "install", "--python", python, "--requirement", requirements, PACKAGE)
    return python
