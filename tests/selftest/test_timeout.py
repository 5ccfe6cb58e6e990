"""A timeout fails the test and stops its processes, even a daemon that has left the process tree."""

import fcntl
import subprocess
import sys

import pytest

pytestmark = pytest.mark.quick

# Both sleeping processes inherit the lock. The alarm is the signal of pytest-timeout, sent as soon as they have started.
HANGING_TEST = """
import subprocess

def test_hang():
    script = "exec 9>lock; flock 9; (setsid sleep 600 &); env -i sleep 600 & kill -ALRM $PPID; wait"
    with subprocess.Popen(["sh", "-c", script]) as process:
        process.wait()
"""


@pytest.mark.timeout(120)
def test_timeout_stops_all_descendants(tmp_path):
    (tmp_path / "test_hang.py").write_text(HANGING_TEST)
    command = [sys.executable, "-m", "pytest", "-p", "harness.children", "--timeout=600"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED
    assert "Timeout" in done.stdout
    with open(tmp_path / "lock") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
