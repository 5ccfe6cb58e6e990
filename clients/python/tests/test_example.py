"""Runs the application in examples/fastapi, with the commands of its README."""

import collections
import contextlib
import itertools
import os
import re
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from harness.cluster import die_with_parent, free_ports, wait_for
from support import ROOT, make_url

REQUESTS, START, TEST = re.findall(r"```sh\n(.*?)```", (ROOT / "examples/fastapi/README.md").read_text(), re.S)


@pytest.fixture
def shell(tmp_path):
    """The arguments for `subprocess` that run a command in a copy of the example."""
    directory = shutil.copytree(ROOT / "examples/fastapi", tmp_path / "example")
    path = os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]])
    return {"shell": True, "cwd": directory, "env": {**os.environ, "PATH": path}, "text": True}


@contextlib.contextmanager
def start_application(shell, nodes):
    (port,) = free_ports(1)
    hosts = "&".join(f"host=127.0.0.1:{node.http_port}" for node in nodes[1:])
    shell["env"] |= {"DATABASE_URL": f"quorlite://127.0.0.1:{nodes[0].http_port}?{hosts}", "UVICORN_PORT": str(port)}
    migrate, serve = START.splitlines()
    subprocess.run(migrate, check=True, **shell)
    server = subprocess.Popen(f"exec {serve}", stdout=subprocess.DEVNULL, preexec_fn=die_with_parent, **shell)
    with server, httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=90, trust_env=False) as client:

        def is_ready():
            assert server.poll() is None
            with contextlib.suppress(httpx.ConnectError):
                return client.get("/accounts/nobody").status_code == 404

        try:
            wait_for(is_ready, "the application", timeout_s=90)
            yield client
        finally:
            server.kill()


def test_own_tests(shell):
    subprocess.run(TEST, check=True, **shell)


def test_no_request_fails_while_the_leader_is_killed(shell, make_cluster, connect):
    cluster = make_cluster().start()
    leader = cluster.leader()
    with start_application(shell, [leader, *cluster.followers()]) as client:
        requests = REQUESTS.replace("localhost:8000", client.base_url.netloc.decode())
        assert subprocess.check_output(requests, **shell).endswith('{"name":"bob","balance":30}')
        client.post("/accounts", json={"name": "bank", "balance": 10**6})
        numbers, statuses, should_stop = itertools.count(), [], threading.Event()

        def send_transfers():
            while not should_stop.is_set():
                body = {"id": str(next(numbers)), "source": "bank", "target": "bob", "amount": 1}
                statuses.append(
                    (client.post("/transfers", json=body).status_code, client.get("/accounts/bob").status_code)
                )

        with ThreadPoolExecutor(4) as threads:
            senders = [threads.submit(send_transfers) for _ in range(4)]
            try:
                wait_for(lambda: len(statuses) >= 40, "40 transfers", timeout_s=60)
                leader.kill()
                goal = len(statuses) + 40
                wait_for(lambda: len(statuses) >= goal, "40 transfers after the failover", timeout_s=90)
            finally:
                should_stop.set()
        for sender in senders:
            sender.result()
    count = len(statuses)
    assert collections.Counter(statuses) == {(201, 200): count}
    db = connect(make_url(*cluster.running()))
    assert dict(db.execute("SELECT * FROM account")) == {"ada": 70, "bob": 30 + count, "bank": 10**6 - count}
    assert db.execute("SELECT count(*) FROM transfer").fetchone() == (count + 1,)
