"""The simulator finds no violation with new seeds, and detects each mutation. See docs/internals/simulator.md."""

import subprocess

import pytest

from harness.binaries import TARGET
from harness.cluster import ROOT

# The timeout excludes the build in `debug_simulator`.
pytestmark = pytest.mark.timeout(func_only=True)

DEBUG_TARGETS = ["--locked", "--profile", "simulator", "--package", "quorlite-sim", "--test", "mutations"]


def run(*args):
    subprocess.run(args, cwd=ROOT, check=True)


def simulate(program, first_seed, count, *flags):
    run(program, *flags, "--seeds", f"{first_seed}..{first_seed + count}", "--jobs", "2")


@pytest.fixture(scope="module")
def debug_simulator(pytestconfig):
    """The SQL oracle, debug assertions and mutations exist only in debug builds."""
    if path := pytestconfig.getoption("debug_simulator"):
        return path.resolve()
    run("cargo", "build", *DEBUG_TARGETS, "--bin", "quorlite-sim")
    return TARGET / "simulator/quorlite-sim"


@pytest.mark.simulator
def test_new_seeds(simulator, seed, scale):
    simulate(simulator, seed, scale(500, short=2))


@pytest.mark.simulator_debug
def test_sql_oracle(debug_simulator, seed, scale):
    simulate(debug_simulator, seed, scale(100, short=1), "--oracle")


@pytest.mark.simulator_debug
def test_debug_assertions(debug_simulator, seed, scale):
    simulate(debug_simulator, seed, scale(80, short=1))


@pytest.mark.mutations
@pytest.mark.usefixtures("debug_simulator")
def test_mutations_are_detected():
    run("cargo", "test", *DEBUG_TARGETS)


@pytest.mark.mutations
def test_mutations_of_linearizable_reads_are_detected():
    target = ["--package", "store", "--features", "mutations", "--test", "store"]
    run("cargo", "test", "--locked", *target, "linearizable_reads::mutations")


@pytest.mark.mutations
def test_release_contains_no_mutation(quorlited, debug_simulator):
    run("scripts/nomutations", quorlited.parent, debug_simulator)
