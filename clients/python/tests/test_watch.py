"""Live queries, including node failures and a read replica that is cut off."""

import asyncio
import contextlib
import math
import os
import re
import shlex
import signal
import sqlite3
import subprocess
import sys

import pytest
from harness.relay import Relay
from support import ROOT, list_numbers, make_url, read_example_file

import quorlite
import quorlite.aio

QUERY = "SELECT n FROM t ORDER BY n"
FLAGS_PAGE = "docs/guides/feature-flags.md"


@pytest.fixture
def replicated(make_cluster):
    """A voter with the table `t`, a read replica, and a function that cuts the replica off from the voter."""
    voter, replica = make_cluster(2).nodes
    with Relay(replica.raft_port) as relay:
        voter.flags = []
        replica.flags = ["-join", voter.raft_addr, "-raft-non-voter", "-raft-adv-addr", relay.address]
        voter.start().wait_ready()
        voter.execute("CREATE TABLE t (n)")
        replica.start().wait_ready()

        def cut_off():
            relay.refuse()
            relay.disconnect_all()

        yield voter, replica, cut_off


def test_yields_each_result_in_the_order_of_the_query(connect):
    db = connect(autocommit=True)
    db.executescript("CREATE TABLE t (n, position); INSERT INTO t VALUES (1, 1), (2, 2), (9, 0)")
    db.row_factory = quorlite.Row
    with contextlib.closing(db.watch("SELECT n FROM t WHERE n < :limit ORDER BY position", {"limit": 5})) as results:
        assert [row["n"] for row in next(results)] == [1, 2]
        db.execute("UPDATE t SET position = -position")
        assert [row["n"] for row in next(results)] == [2, 1]
        db.execute("DELETE FROM t")
        assert next(results) == []
        db.execute("DROP TABLE t")
        with pytest.raises(sqlite3.OperationalError, match="no such table: t"):
            next(results)


def test_values_are_exact(connect):
    values = (None, 2**63 - 1, 1.0, -math.inf, "x'41'", "a\nb", b"\0\xff")
    with contextlib.closing(connect().watch("SELECT ?, ?, ?, ?, ?, ?, ?", values)) as results:
        assert repr(next(results)) == repr([values])


def test_write_is_rejected(observer):
    with pytest.raises(sqlite3.OperationalError):
        next(observer.watch("INSERT INTO t VALUES (1) RETURNING n"))
    assert list_numbers(observer) == []


def test_asyncio(observer, quorlite_url):
    async def collect():
        async with quorlite.aio.connect(quorlite_url, autocommit=True) as db:
            async with contextlib.aclosing(db.watch(QUERY)) as results:
                assert await anext(results) == []
                await db.execute("INSERT INTO t VALUES (1)")
                assert await anext(results) == [(1,)]
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(anext(results), 0.1)
            assert await db.execute_fetchall(QUERY) == [(1,)]

    asyncio.run(collect())


def test_continues_after_the_leader_is_killed(make_cluster, connect):
    cluster = make_cluster().start()
    leader = cluster.leader()
    db = connect(make_url(leader, *cluster.followers()), autocommit=True)
    db.execute("CREATE TABLE t (n)")
    with contextlib.closing(db.watch(QUERY)) as results:
        assert next(results) == []
        leader.kill()
        db.execute("INSERT INTO t VALUES (1)")
        assert next(results) == [(1,)]


@pytest.mark.parametrize("fault", ["cut off", "frozen"])
def test_leaves_a_replica_that_is_not_current(replicated, connect, fault):
    voter, replica, cut_off = replicated
    db = connect(make_url(replica, voter), consistency="none", freshness=2)
    with contextlib.closing(db.watch(QUERY)) as results:
        assert next(results) == []
        cut_off() if fault == "cut off" else replica.process.send_signal(signal.SIGSTOP)
        voter.execute("INSERT INTO t VALUES (1)")
        assert next(results) == [(1,)]


def test_never_returns_to_an_older_result(replicated, connect):
    voter, replica, cut_off = replicated
    with contextlib.closing(connect(make_url(replica)).watch(QUERY)) as results:
        assert next(results) == []
    cut_off()
    voter.execute("INSERT INTO t VALUES (1)")
    db = connect(make_url(voter, replica), consistency="none", retry_timeout=1)
    results = db.watch(QUERY)
    assert next(results) == [(1,)]
    voter.kill()
    with pytest.raises(quorlite.UnavailableError, match="behind the previous result"):
        next(results)


def test_feature_flags_page(make_cluster, tmp_path):
    """Runs the page's commands as printed, except for their ports."""
    cluster = make_cluster(2)
    voter, replica = cluster.nodes
    ports = {"4001": voter.http_port, "4002": voter.raft_port, "4011": replica.http_port, "4012": replica.raft_port}

    def relocate(text):
        return re.sub(r"localhost:(\d+)", lambda match: f"127.0.0.1:{ports[match[1]]}", text)

    page = relocate((ROOT / FLAGS_PAGE).read_text())
    create, join, run_app, enable, schedule = re.findall(r"^```sh,ignore\n(.*?)^```", page, re.M | re.S)
    (tmp_path / "app.py").write_text(relocate(read_example_file(FLAGS_PAGE, "app.py")))
    path = os.pathsep.join([*map(os.path.dirname, (voter.binary, sys.executable)), os.environ["PATH"]])
    env = {**os.environ, "PATH": path, "PYTHONUNBUFFERED": "1", "QUORLITE_URL": make_url(voter)}
    with contextlib.ExitStack() as stack:

        def start(command, **options):
            arguments = shlex.split(command.replace("\\\n", ""))
            process = stack.enter_context(subprocess.Popen(arguments, cwd=tmp_path, env=env, text=True, **options))
            stack.callback(process.kill)
            return process

        voter.flags = []
        voter.start().wait_ready()
        assert start(create).wait() == 0
        replica.process = start(join)
        replica.wait_ready()
        output = start(run_app, stdout=subprocess.PIPE).stdout
        printed = output.readline()
        for command in (enable, schedule):
            assert start(command).wait() == 0
            printed += output.readline()
        assert f"```\n{printed}```" in page
