"""The benchmark completes: no request fails, no acknowledged row is missing, and transfers keep the total balance.

The documentation shows exactly the results of the recorded run.
"""

import collections
import json
import re
import runpy
import subprocess
import sys

import pytest

from harness.benchmark_drivers import BUILDERS, DRIVER_SIZES, SHELL_SIZES, read_cpu_s
from harness.benchmark_report import RESULTS, render_documents
from harness.cluster import ROOT, output
from harness.tools import install_debian_packages, install_python_group

pytestmark = pytest.mark.performance

BENCHMARK = ROOT / "tests/performance/benchmark.py"


def test_all_sections(quorlited, loadgen, scale):
    install_debian_packages({"pg_ctlcluster": "postgresql"})
    benchmark = [install_python_group("benchmark") / "python", BENCHMARK]
    size = [f"--rounds={scale(3, short=1)}", f"--seconds={scale(3, short=1)}"]
    sections = [name for name in runpy.run_path(BENCHMARK)["SECTIONS"] if name not in ("drivers", "optimized")]
    subprocess.run([*benchmark, "--bin", quorlited, "--loadgen", loadgen, *size, *sections], check=True)


def test_drivers_section(quorlited, shell, scale):
    """Every workload returns the right rows through every interface, and is compared at two sizes."""
    install_debian_packages(
        {
            "pg_ctlcluster": "postgresql",
            "sqlite3": "sqlite3",
            "npm": "npm",
            "go": "golang-go",
            "javac": "default-jdk-headless",
            "mvn": "maven",
        }
    )
    benchmark = [install_python_group("benchmark") / "python", BENCHMARK, "--bin", quorlited]
    printed = output(*benchmark, "--rounds=1", f"--scale={scale(0.2, short=0.02)}", "drivers")

    sizes = collections.defaultdict(list)
    for line in printed.splitlines():
        if row := re.fullmatch(r"\| (\w+) \| (.+) \| ([\d,]+) \w+ \| .+ \| .+ \(([\d.]+)\) \| .+ \|", line):
            assert float(row[4]) > 0, line
            sizes[row[1], row[2]].append(int(row[3].replace(",", "")))
    assert len(sizes) == len(BUILDERS) * len(DRIVER_SIZES) + len(SHELL_SIZES)
    assert all(larger == 10 * smaller for smaller, larger in sizes.values())


@pytest.mark.quick
def test_cpu_time_includes_children_that_have_exited():
    """PostgreSQL runs each session in a child process."""
    work = [sys.executable, "-c", "import time\nwhile time.process_time() < 0.2: pass"]
    script = '"$@"; echo; read -r _'
    with subprocess.Popen(["sh", "-c", script, "sh", *work], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as parent:
        parent.stdout.readline()
        assert 0.17 < read_cpu_s(parent.pid) < 0.39


@pytest.mark.quick
def test_documents_show_the_recorded_run():
    for path, text in render_documents(json.loads(RESULTS.read_text())).items():
        assert path.read_text() == text, f"{path.name} does not match {RESULTS.name}; run benchmark.py --write"


@pytest.mark.quick
@pytest.mark.parametrize("argument", ["writes", "flush", "--without=postgresql", "--interface=go"])
def test_partial_run_is_not_published(argument):
    done = subprocess.run([sys.executable, BENCHMARK, "--write", argument], capture_output=True, text=True)
    assert done.returncode == 2
    assert "--write cannot be combined" in done.stderr
