"""Runs programs that exit or fork in a transaction."""

import os
import textwrap

import pytest
from support import is_write_lock_free, list_numbers, make_url, run_python

PRELUDE = """
import asyncio, atexit, multiprocessing, os, signal, sys, threading, time

url = sys.argv[1]

def begin(n=1, **options):
    import quorlite
    db = quorlite.connect(url, **options)
    db.execute("INSERT INTO t VALUES (?)", (n,))
    return db

async def begin_async():
    import quorlite
    db = await quorlite.aio.connect(url)
    await db.execute("INSERT INTO t VALUES (1)")
    return db

def run_child(target):
    child = multiprocessing.get_context("fork").Process(target=target)
    child.start()
    child.join()
"""

# Python cannot start a thread late in its shutdown.
WITHOUT_THREADS = """
def fail(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")
atexit.register(setattr, threading.Thread, "start", fail)
"""

ENDLESS_QUERY = "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n FROM c) SELECT count(*) FROM c"

PROGRAMS = {
    "end of the program": "db = begin()",
    "sys.exit": "db = begin(); sys.exit()",
    "garbage collection": "begin()",
    "atexit handler": "import quorlite; atexit.register(lambda: globals().update(db=begin()))",
    "interrupted statement": f"""
        signal.signal(signal.SIGALRM, lambda *_: sys.exit())
        db = begin()
        signal.setitimer(signal.ITIMER_REAL, 0.2)
        db.execute("{ENDLESS_QUERY}")
    """,
    "idle daemon thread": """
        has_begun = threading.Event()
        threading.Thread(target=lambda: (begin(), has_begun.set(), time.sleep(600)), daemon=True).start()
        has_begun.wait()
    """,
    "statement in a daemon thread": f"""
        db = begin()
        threading.Thread(target=db.execute, args=["{ENDLESS_QUERY}"], daemon=True).start()
        time.sleep(0.2)
    """,
    "daemon threads that wait for the lock": """
        db = begin()
        for _ in range(4):
            threading.Thread(target=lambda: (begin(), time.sleep(600)), daemon=True).start()
        time.sleep(0.2)
    """,
    "busy daemon threads": """
        begun = threading.Semaphore(0)
        def work():
            while True:
                db = begin()
                begun.release()
                db.execute("INSERT INTO t VALUES (2)")
                db.close()
        for _ in range(3):
            threading.Thread(target=work, daemon=True).start()
        for _ in range(10):
            begun.acquire()
    """,
    "asyncio": "db = asyncio.run(begin_async())",
    "pending task": f"""
        loop = asyncio.new_event_loop()
        loop.set_exception_handler(lambda *_: None)
        db = loop.run_until_complete(begin_async())
        task = loop.create_task(db.execute("{ENDLESS_QUERY}"))
        loop.run_until_complete(asyncio.wait([task], timeout=0.2))
    """,
    "gevent": "from gevent import monkey; monkey.patch_all(ssl=False); db = begin()",
    "multiprocessing": "import quorlite; run_child(lambda: globals().update(db=begin()))",
    "multiprocessing with a late import": "run_child(begin)",
    "multiprocessing with an executor": """
        from concurrent.futures import ThreadPoolExecutor
        executor = ThreadPoolExecutor()
        run_child(lambda: globals().update(db=executor.submit(begin).result()))
    """,
    "inherited connection": """
        db = begin()
        db.rollback()
        if os.fork():
            os.wait()
        else:
            db.execute("INSERT INTO t VALUES (1)")
    """,
    "SQLAlchemy": """
        import sqlalchemy
        connection = sqlalchemy.create_engine(url.replace("http", "quorlite")).connect()
        connection.exec_driver_sql("INSERT INTO t VALUES (1)")
    """,
    "Django": """
        import django
        from django.conf import settings
        from django.db import connection, transaction
        settings.configure(DATABASES={"default": {"ENGINE": "quorlite.django", "NAME": url}})
        django.setup()
        transaction.set_autocommit(False)
        connection.cursor().execute("INSERT INTO t VALUES (1)")
    """,
}


@pytest.fixture
def run(quorlite_url, observer, tmp_path):
    """Runs a program, and returns its output."""

    def run(program, url=quorlite_url, returncode=0):
        code = PRELUDE + textwrap.dedent(program)
        env = {**os.environ, "PYTHONWARNINGS": "ignore::DeprecationWarning"}
        return run_python("-c", code, url, cwd=tmp_path, env=env, returncode=returncode)

    return run


@pytest.mark.parametrize("name", PROGRAMS)
def test_exit_releases_the_write_lock(run, observer, quorlite_url, name):
    assert run(PROGRAMS[name]) == ""
    assert (is_write_lock_free(quorlite_url), list_numbers(observer)) == (True, [])


@pytest.mark.parametrize("name", [name for name in PROGRAMS if "thread" in name or "task" in name])
def test_exit_needs_no_new_thread(run, observer, quorlite_url, name):
    assert run(WITHOUT_THREADS + textwrap.dedent(PROGRAMS[name])) == ""
    assert (is_write_lock_free(quorlite_url), list_numbers(observer)) == (True, [])


def test_uncaught_exception_releases_the_write_lock(run, quorlite_url):
    assert run("db = begin(); raise ValueError('a bug')", returncode=1).endswith("ValueError: a bug\n")
    assert is_write_lock_free(quorlite_url)


def test_exit_releases_the_write_lock_of_an_unanswered_begin(run, proxy, quorlite_url):
    proxy.inject("withhold", "INSERT")
    program = f"""
        import quorlite
        threading.Thread(target=begin, daemon=True).start()
        other = quorlite.connect("{quorlite_url}", timeout=0)
        try:
            while True:
                other.executescript("BEGIN IMMEDIATE; ROLLBACK")
        except quorlite.RetryTransactionError:
            pass
    """
    assert run(program, proxy.url) == ""
    assert is_write_lock_free(quorlite_url)


@pytest.mark.parametrize(
    "program",
    [
        # The handler is registered before the driver is imported.
        "atexit.register(lambda: db.commit()); db = begin()",
        "db = begin(); threading.Thread(target=lambda: (threading.main_thread().join(), db.commit())).start()",
        """
        def work():
            db = begin()
            threading.Thread(target=lambda: (threading.main_thread().join(), db.commit())).start()
        run_child(work)
        """,
    ],
    ids=["atexit handler", "thread", "thread in multiprocessing"],
)
def test_transaction_can_commit_after_the_main_program(run, observer, program):
    assert (run(program), list_numbers(observer)) == ("", [1])


def test_finalizer_does_not_wait_for_a_daemon_thread(run):
    program = f"""
        import quorlite
        class Store:
            db = begin()
            def __del__(self):
                try:
                    self.db.commit()
                except quorlite.OperationalError:
                    self.db.rollback()
                    self.db.close()
                    print(self.db.closed)
        store = Store()
        threading.Thread(target=store.db.execute, args=["{ENDLESS_QUERY}"], daemon=True).start()
        time.sleep(0.2)
        signal.alarm(20)
    """
    assert run(program) == "True\n"


@pytest.mark.parametrize("setup", ["", WITHOUT_THREADS], ids=["threads", "no threads"])
def test_frozen_node_does_not_block_the_exit(run, make_cluster, setup):
    (node,) = make_cluster(1).start().nodes
    program = f"""
        import quorlite
        connections = [quorlite.connect(url) for _ in range(200)]
        for db in connections:
            db.execute("BEGIN")
        os.kill({node.process.pid}, signal.SIGSTOP)
    """
    assert run(setup + textwrap.dedent(program), make_url(node)) == ""


@pytest.mark.parametrize(
    "child",
    [
        "pass",
        "del db",
        "db.close()",
        "db.rollback(); db.execute('SELECT 1')",
        "with db: sys.exit()",
        "with raises(RetryTransactionError): db.commit()",
        "with raises(RetryTransactionError): db.execute('INSERT INTO t VALUES (3)')",
    ],
)
def test_forked_child_leaves_the_transaction_alone(run, observer, child):
    program = f"""
        from pytest import raises
        from quorlite import RetryTransactionError
        db = begin(replay=False)
        if os.fork() == 0:
            {child}
            sys.exit()
        assert os.wait()[1] == 0
        db.execute("INSERT INTO t VALUES (2)")
        db.commit()
    """
    assert (run(program), list_numbers(observer)) == ("", [1, 2])
