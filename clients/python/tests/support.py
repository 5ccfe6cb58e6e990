"""Functions that several test modules use."""

import inspect
import pathlib
import re
import subprocess
import sys

from harness.cluster import wait_for

import quorlite

ROOT = pathlib.Path(__file__).resolve().parents[3]

# A query that returns the numbers from 1 to its parameter, each with 200 bytes of text.
NUMBERS = (
    "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c LIMIT ?) SELECT n, printf('%200d', n) FROM c"
)


class BlockingFacade:
    """Lets a blocking test drive a connection or cursor of `quorlite.aio`."""

    def __init__(self, loop, target):
        self._loop, self._target = loop, target

    def __getattr__(self, name):
        attribute = getattr(self._target, name)
        if not inspect.iscoroutinefunction(inspect.unwrap(attribute)):
            return attribute

        def call(*args):
            result = self._loop.run_until_complete(attribute(*args))
            return BlockingFacade(self._loop, result) if isinstance(result, quorlite.aio.Cursor) else result

        return call


def make_url(*nodes):
    return "http://" + ",".join(f"127.0.0.1:{node.http_port}" for node in nodes)


def list_numbers(db):
    """Returns the contents of the table `t`."""
    return [n for (n,) in db.execute("SELECT n FROM t ORDER BY n").fetchall()]


def is_write_lock_free(url):
    db = quorlite.connect(url, timeout=0)
    try:
        db.execute("BEGIN IMMEDIATE")
    except quorlite.RetryTransactionError:
        return False
    finally:
        db.close()
    return True


def wait_for_free_write_lock(url):
    wait_for(lambda: is_write_lock_free(url), "the release of the write lock")


def read_examples(page):
    """Returns the Python blocks of a page, each with the output that is printed below it."""
    blocks = re.findall(r"^```python\n(.*?)^```\n(?:\n```\n(.*?)^```\n)?", (ROOT / page).read_text(), re.M | re.S)
    assert blocks
    return blocks


def read_example_file(page, name):
    """Returns the Python block that starts with the comment `# name`."""
    (code,) = (code for code, _ in read_examples(page) if code.startswith(f"# {name}\n"))
    return code


def run_python(*args, cwd, env=None, returncode=0):
    """Runs Python, checks its exit code, and returns its output."""
    done = subprocess.run([sys.executable, *args], cwd=cwd, env=env, capture_output=True, text=True, timeout=300)
    assert done.returncode == returncode, done.stdout + done.stderr
    return done.stdout + done.stderr
