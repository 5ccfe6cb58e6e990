"""The Next.js example builds with the packed npm package, and stores each submission once through a leader kill."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess

import pytest

from harness.cluster import ROOT, free_ports, output, wait_for
from harness.javascript import prepare_javascript_tests
from harness.relay import Relay
from harness.tools import install_debian_packages

pytestmark = pytest.mark.clients

MESSAGES = ["first", "second", "during-the-crash", "fourth", "fifth"]
START_TIMEOUT_S = 180


@contextlib.contextmanager
def run_in_background(*args, **options):
    with subprocess.Popen(args, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture
def example(tmp_path):
    """A copy of the example, with the packed package where its README expects it."""
    (archive,) = prepare_javascript_tests().glob("node_modules/quorlite/*.tgz")
    (tmp_path / "clients/js").mkdir(parents=True)
    shutil.copy(archive, tmp_path / "clients/js")
    ignore = shutil.ignore_patterns("node_modules", ".next")
    return shutil.copytree(ROOT / "examples/nextjs", tmp_path / "examples/nextjs", ignore=ignore)


@pytest.fixture
def visitor(tmp_path_factory):
    """The program that submits the form in a browser."""
    install_debian_packages({"chromium": "chromium", "npm": "npm"})
    directory = tmp_path_factory.mktemp("visitor")
    output("npm", "install", "--prefix", directory, "--ignore-scripts", "--no-audit", "playwright-core@1.66.1")
    return shutil.copy(ROOT / "tests/ecosystem/clients/guestbook.mjs", directory)


def test_form_survives_a_leader_kill(example, visitor, cluster, shell):
    *setup, start = re.search(r"```sh,ignore\n(.*?)```", (example / "README.md").read_text(), re.DOTALL)[1].splitlines()
    (port,) = free_ports(1)
    with contextlib.ExitStack() as stack:
        relays = [stack.enter_context(Relay(node.http_port)) for node in cluster.nodes]
        env = os.environ | {
            "QUORLITE_URL": ",".join(relay.url for relay in relays),
            "PORT": str(port),
            "PATH": f"{os.path.dirname(shell)}:{os.environ['PATH']}",
            "NEXT_TELEMETRY_DISABLED": "1",
        }
        subprocess.run(["sh", "-ec", "\n".join(setup)], cwd=example, env=env, check=True)
        stack.enter_context(run_in_background("sh", "-c", start, cwd=example, env=env))
        wait_for(lambda: is_listening(port), "the application", START_TIMEOUT_S)

        # The leader dies after it has committed this submission, and before the application has the response.
        for relay in relays:
            relay.inject("withhold", "during-the-crash")
        browser = stack.enter_context(run_in_background("node", visitor, f"http://127.0.0.1:{port}", *MESSAGES))
        wait_for(lambda: any(relay.has_withheld.is_set() for relay in relays), "the submission", START_TIMEOUT_S)
        for relay in relays:
            relay.inject(None, "")
        cluster.leader().kill()
        for relay in relays:
            if relay.has_withheld.is_set():
                relay.disconnect_all()
        assert browser.wait() == 0

    stored = cluster.leader().query("SELECT message FROM entry ORDER BY id", "linearizable")
    assert [message for (message,) in stored] == MESSAGES
