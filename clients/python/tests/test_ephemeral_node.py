"""Kills a test run that has started a node."""

import os
import signal
import subprocess
import sys

import pytest
from harness.cluster import wait_for

TEST_RUN = """
from quorlite.testing import EphemeralNode
node = EphemeralNode()
print(node.url, flush=True)
input()
"""


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_the_node_of_a_killed_test_run_stops_and_deletes_its_data(tmp_path, kill):
    with subprocess.Popen(
        [sys.executable, "-c", TEST_RUN],
        env={**os.environ, "TMPDIR": str(tmp_path)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as run:
        assert run.stdout.readline().startswith(b"http://")
        assert any(tmp_path.iterdir())
        kill(run.pid, signal.SIGKILL)
        run.wait()
    wait_for(lambda: not any(tmp_path.iterdir()), "the node to delete its data")
