"""Compares the number of CPU instructions per request or transaction with a recorded baseline.

Runs crates/quorlited/examples/fixed_work.rs under callgrind: a complete node, from socket to SQLite, in one thread.
Each workload runs with two request counts, and the difference is the cost of the requests without startup. Unlike
timings, instruction counts barely depend on other load on the machine.

Fails if a workload differs from instructions.json by more than 3% in either direction, because a baseline
that is too high would hide regressions. UPDATE=1 updates the baseline. Commit that change separately and explain it.
"""

import concurrent.futures
import json
import os
import re
import subprocess

import pytest

from harness.cluster import ROOT, output
from harness.tools import install_debian_packages

pytestmark = pytest.mark.performance


BASELINE = ROOT / "tests/performance/instructions.json"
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


def count(program, workload, requests):
    args = ["valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null", program, workload, str(requests)]
    completed = subprocess.run(args, capture_output=True, text=True, timeout=TIMEOUT_S)
    collected = re.search(r"Collected : (\d+)", completed.stderr)
    assert completed.returncode == 0 and collected, f"{workload} {requests}: {completed.stderr}"
    return int(collected[1])


def measure(program, workload, rounds):
    short, long, units_per_request = WORKLOADS[workload]
    # Runs can be parallel, because other processes do not affect the counts.
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        counts = list(pool.map(lambda requests: count(program, workload, requests), [short, long] * rounds))
    # Timers can only add instructions, so use the minimum.
    costs = [min(counts[length::2]) for length in (0, 1)]
    return round((costs[1] - costs[0]) / (long - short) / units_per_request)


def record(results):
    known = json.loads(BASELINE.read_text())["instructions"] if BASELINE.exists() else {}
    baseline = {
        "rustc": output("rustc", "--version"),
        "valgrind": output("valgrind", "--version"),
        "instructions": known | results,
    }
    BASELINE.write_text(json.dumps(baseline, indent=2) + "\n")
    print(f"recorded in {BASELINE.relative_to(ROOT)}")


@pytest.mark.parametrize("workload", WORKLOADS)
def test_instruction_count(fixed_work, workload):
    install_debian_packages({"valgrind": "valgrind"})
    if os.environ.get("UPDATE") == "1":
        record({workload: measure(fixed_work, workload, ROUNDS)})
        return
    baseline = json.loads(BASELINE.read_text())
    before = baseline["instructions"][workload]
    expected = pytest.approx(before, rel=TOLERANCE)
    cost = measure(fixed_work, workload, 1)
    if cost != expected:
        cost = measure(fixed_work, workload, ROUNDS)
    print(f"{workload:<18} {before:>9,} -> {cost:>9,} {cost / before - 1:+.1%}")
    rustc = output("rustc", "--version")
    hint = "find the cause, or update the baseline with UPDATE=1 in a separate commit that explains why"
    if rustc != baseline["rustc"]:
        hint += f"; the baseline was recorded with {baseline['rustc']}, this is {rustc}"
    assert cost == expected, hint
