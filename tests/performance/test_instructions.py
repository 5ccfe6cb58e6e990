"""Compares the number of CPU instructions per request or transaction with a recorded baseline.

Runs crates/quorlited/examples/fixed_work.rs under callgrind: a complete node, from socket to SQLite, in one thread.
Each workload runs with two request counts, and the difference is the cost of the requests without startup. Unlike
timings, instruction counts barely depend on other load on the machine.

Fails if a workload differs from instructions.json by more than 3% in either direction, because a baseline
that is too high would hide regressions. UPDATE=1 updates the baseline. Commit that change separately and explain it.

Small updates add up, so a workload also fails at more than 10% above its count in 0.3.0, even with UPDATE=1. Only
UPDATE=release records those counts, together with the baseline. Do not use it after 0.3.0 has been tagged.

The workloads on an application's schema have no recorded baseline. Their cost with 200 tables is compared with their
cost with only their own tables, which works with any build.
"""

import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import tempfile

import pytest

from harness.application_schema import define_all_tables, define_core_tables
from harness.cluster import ROOT, output
from harness.tools import install_debian_packages

pytestmark = pytest.mark.performance


BASELINE = ROOT / "tests/performance/instructions.json"
RELEASE_COUNTS = ROOT / "tests/performance/instructions-0.3.0.json"
RELEASE_COST_RATIO_MAX = 1.1
# The rounds for a new baseline, and for measuring a deviating workload again.
ROUNDS = 2
TOLERANCE = 0.03
TIMEOUT_S = 300
# Operations in the short run, operations in the long run, and units of work (e.g. rows) per operation. An operation is
# one request, or a transfer in five requests.
WORKLOADS = {
    "write": (200, 1200, 1),
    "writes": (640, 6400, 1),
    "bulk": (4, 24, 500),
    "read-none": (200, 1200, 1),
    "read-weak": (200, 1200, 1),
    "read-linearizable": (200, 1200, 1),
    "scan": (20, 120, 500),
    "libsql-read": (200, 1200, 1),
    "transfer-immediate": (100, 400, 1),
    "transfer-concurrent": (100, 400, 1),
}
APPLICATION_WORKLOADS = {
    "app-read": (50, 550, 1),
    "app-join": (50, 550, 1),
    "app-write": (50, 250, 1),
    "app-transaction": (20, 100, 1),
}
SCHEMA_COST_RATIO_MAX = 1.1
MIGRATION = ["ALTER TABLE category ADD COLUMN description TEXT"]


def count(program, workload, requests, data, flags):
    """If `data` is a data directory, the node restarts on a copy of it."""
    args = ["valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null", program, workload, str(requests)]
    with tempfile.TemporaryDirectory() as directory:
        if data:
            args += ["--data", shutil.copytree(data, f"{directory}/data", symlinks=True)]
        completed = subprocess.run([*args, *flags], capture_output=True, text=True, timeout=TIMEOUT_S)
    collected = re.search(r"Collected : (\d+)", completed.stderr)
    assert completed.returncode == 0 and collected, f"{workload} {requests}: {completed.stderr}"
    return int(collected[1])


def measure(program, workload, rounds, data=None, flags=()):
    short, long, units_per_request = (WORKLOADS | APPLICATION_WORKLOADS)[workload]
    # Runs can be parallel, because other processes do not affect the counts.
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        lengths = [short, long] * rounds
        counts = list(pool.map(lambda requests: count(program, workload, requests, data, flags), lengths))
    # Timers can only add instructions, so use the minimum.
    costs = [min(counts[length::2]) for length in (0, 1)]
    return round((costs[1] - costs[0]) / (long - short) / units_per_request)


def record(path, results):
    known = json.loads(path.read_text())["instructions"] if path.exists() else {}
    baseline = {
        "rustc": output("rustc", "--version"),
        "valgrind": output("valgrind", "--version"),
        "instructions": known | results,
    }
    path.write_text(json.dumps(baseline, indent=2) + "\n")
    print(f"recorded in {path.relative_to(ROOT)}")


def check_release_limit(workload, cost):
    release = json.loads(RELEASE_COUNTS.read_text())
    ratio = cost / release["instructions"][workload]
    assert ratio <= RELEASE_COST_RATIO_MAX, (
        f"{workload} costs {ratio - 1:.1%} more than in {RELEASE_COUNTS.name} ({release['rustc']}); reduce its cost"
    )


@pytest.mark.quick
def test_baseline_is_within_the_release_limit():
    for workload, cost in json.loads(BASELINE.read_text())["instructions"].items():
        check_release_limit(workload, cost)


@pytest.mark.parametrize("workload", WORKLOADS)
def test_instruction_count(fixed_work, workload):
    install_debian_packages({"valgrind": "valgrind"})
    update = os.environ.get("UPDATE")
    if update in ("1", "release"):
        cost = measure(fixed_work, workload, ROUNDS)
        if update == "release":
            record(RELEASE_COUNTS, {workload: cost})
        check_release_limit(workload, cost)
        record(BASELINE, {workload: cost})
        return
    baseline = json.loads(BASELINE.read_text())
    before = baseline["instructions"][workload]
    expected = pytest.approx(before, rel=TOLERANCE)
    cost = measure(fixed_work, workload, 1)
    if cost != expected:
        cost = measure(fixed_work, workload, ROUNDS)
    print(f"{workload:<18} {before:>9,} -> {cost:>9,} {cost / before - 1:+.1%}")
    check_release_limit(workload, cost)
    rustc = output("rustc", "--version")
    hint = "find the cause, or update the baseline with UPDATE=1 in a separate commit that explains why"
    if rustc != baseline["rustc"]:
        hint += f"; the baseline was recorded with {baseline['rustc']}, this is {rustc}"
    assert cost == expected, hint


def create_data_directory(program, directory, statements):
    script, data = directory / "schema.json", directory / "data"
    # The baseline was recorded without STAT4 samples.
    script.write_text(json.dumps(["; ".join(statements), "ANALYZE", "DELETE FROM sqlite_stat4"]))
    data.mkdir()
    output(program, "app-read", 0, "--data", data, "--load", script)
    return data


@pytest.fixture(scope="module")
def core_data(fixed_work, tmp_path_factory):
    return create_data_directory(fixed_work, tmp_path_factory.mktemp("core"), define_core_tables())


@pytest.fixture(scope="module")
def full_data(fixed_work, tmp_path_factory):
    return create_data_directory(fixed_work, tmp_path_factory.mktemp("full"), define_all_tables())


@pytest.mark.parametrize("workload", APPLICATION_WORKLOADS)
def test_cost_does_not_depend_on_the_size_of_the_schema(fixed_work, core_data, full_data, workload):
    install_debian_packages({"valgrind": "valgrind"})
    reference = measure(fixed_work, workload, 1, core_data)
    for event, flags in (("restart", []), ("migration", ["--migration", json.dumps(MIGRATION)])):
        cost = measure(fixed_work, workload, 1, full_data, flags)
        print(f"{workload:<18} {reference:>9,} -> {cost:>9,} {cost / reference - 1:+.1%} after a {event}")
        assert cost <= SCHEMA_COST_RATIO_MAX * reference, f"200 tables cost too much after a {event}"
