"""Real nodes keep their guarantees under random faults. See docs/internals/simulator.md#chaos-tests."""

import subprocess

import pytest

from harness.cluster import ROOT


@pytest.mark.chaos
@pytest.mark.parametrize(
    ("flags", "rounds"),
    [
        pytest.param(["--nodes", "3"], 50, id="three-nodes"),
        pytest.param(["--nodes", "5"], 25, id="five-nodes"),
        pytest.param(["--secure", "--seconds", "5"], 20, id="tls"),
    ],
)
def test_no_violation(chaos, quorlited, scale, flags, rounds):
    subprocess.run([chaos, "--bin", quorlited, "--rounds", str(scale(rounds, short=1)), *flags], cwd=ROOT, check=True)


@pytest.mark.selftest
@pytest.mark.parametrize("bug", ["--ignore-fsync=*.seg", "--weaken=reads", "--weaken=batches", "--weaken=keys"])
def test_planted_bug_is_detected(chaos, quorlited, bug):
    """With these options, the program succeeds only if it finds a violation."""
    subprocess.run([chaos, "--bin", quorlited, "--rounds", "20", "--seconds", "4", bug], cwd=ROOT, check=True)
