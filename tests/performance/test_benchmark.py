"""The benchmark completes: no request fails, no acknowledged row is missing, and transfers keep the total balance."""

import subprocess

import pytest

from harness.cluster import ROOT
from harness.tools import install_debian_packages, install_python_group

pytestmark = pytest.mark.performance


def test_all_sections(quorlited, loadgen, scale):
    install_debian_packages({"pg_ctlcluster": "postgresql"})
    benchmark = [install_python_group("benchmark") / "python", ROOT / "tests/performance/benchmark.py"]
    size = [f"--rounds={scale(3, short=1)}", f"--seconds={scale(3, short=1)}"]
    subprocess.run([*benchmark, "--bin", quorlited, "--loadgen", loadgen, *size], check=True)
