"""The release workflow builds and publishes nothing unless every third-party action is pinned."""

import subprocess

import pytest
import yaml

from harness.cluster import ROOT

pytestmark = pytest.mark.quick

SCRIPT = "scripts/check-action-pins"
COMMIT = "0123456789" * 4


@pytest.mark.parametrize(
    ("step", "status"),
    [
        (f"uses: owner/action@{COMMIT} # v4", 0),
        (f'{{ uses: "owner/action/path@{COMMIT}", id: x }}', 0),
        ("run: make # uses: owner/action@v4", 0),
        ("uses: owner/action@v4", 1),
        ("uses:\n    owner/action@v4", 1),
        ("{ uses: 'owner/action@main' }", 1),
        (f"uses: owner/action@{COMMIT[:7]}", 1),
        (f"uses: owner/action@{COMMIT}-branch", 1),
        (f"uses: owner/action@v4 # uses: owner/action@{COMMIT}", 1),
        ("uses: docker://alpine:3", 1),
    ],
)
def test_only_a_full_hash_is_a_pin(tmp_path, step, status):
    (tmp_path / "setup").mkdir()
    (tmp_path / "setup/action.yml").write_text(f"- uses: ./local\n- {step}\n")
    result = subprocess.run([ROOT / SCRIPT, tmp_path], capture_output=True, text=True)
    assert result.returncode == status, result.stderr
    assert result.stderr.count("setup/action.yml:2:") == status


def test_every_release_job_waits_for_the_check():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    assert [name for name, job in jobs.items() if "needs" not in job] == ["check-pins"]
    assert {"run": SCRIPT} in jobs["check-pins"]["steps"]
