"""The benchmark completes: no request fails, no acknowledged row is missing, and transfers keep the total balance.

The documentation shows exactly the results of the recorded run.
"""

import json
import subprocess
import sys

import pytest

from harness.benchmark_report import PAGE, RESULTS, render_documents
from harness.cluster import ROOT
from harness.tools import install_debian_packages, install_python_group

pytestmark = pytest.mark.performance

BENCHMARK = ROOT / "tests/performance/benchmark.py"


def test_all_sections(quorlited, loadgen, scale):
    install_debian_packages({"pg_ctlcluster": "postgresql"})
    benchmark = [install_python_group("benchmark") / "python", BENCHMARK]
    size = [f"--rounds={scale(3, short=1)}", f"--seconds={scale(3, short=1)}"]
    subprocess.run([*benchmark, "--bin", quorlited, "--loadgen", loadgen, *size], check=True)


@pytest.mark.quick
def test_documents_show_the_recorded_run():
    for path, text in render_documents(json.loads(RESULTS.read_text())).items():
        assert path.read_text() == text, f"{path.name} does not match {RESULTS.name}; run benchmark.py --write"


@pytest.mark.quick
def test_flush_delay_is_shown_with_its_own_machine():
    results = json.loads(RESULTS.read_text())
    runs = {name: [{"per_s": rate, "p99_ms": 9}] for name, rate in (("quorlite", 321), ("postgresql", 123))}
    results["sections"]["flush"] = {
        "rounds": 1,
        "seconds": 1,
        "environment": {**results["environment"], "CPU": "another CPU"},
        "cases": [
            {"title": title, "clients": clients, "runs": runs}
            for title in ("3 nodes", "3 nodes, 1 ms added")
            for clients in (1, 8, 64)
        ],
    }
    page = render_documents(results)[PAGE]
    assert "| Durable writes, 1 ms added to each flush | 1 | 321 (9.00) | 123 (9.00) |" in page
    assert page.count("(another CPU)") == 1


@pytest.mark.quick
@pytest.mark.parametrize("argument", ["writes", "--without=postgresql"])
def test_partial_run_is_not_published(argument):
    done = subprocess.run([sys.executable, BENCHMARK, "--write", argument], capture_output=True, text=True)
    assert done.returncode == 2
    assert "--write cannot be combined" in done.stderr
