"""The planner's properties hold for 10,000 random histories. See docs/internals/backups.md#invariants."""

import subprocess

import pytest

from harness.cluster import ROOT

pytestmark = pytest.mark.backup


def test_properties(scale, monkeypatch):
    monkeypatch.setenv("QUORLITE_BACKUP_SEED", f"0..{scale(10_000, short=20)}")
    command = ["cargo", "test", "--locked", "--package", "backup", "--lib", "tests::invariants"]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    print(done.stdout)
    assert done.returncode == 0
    assert "running 0 tests" not in done.stdout
