"""Stops the processes that tests started, after a timeout and at the end of each test file.

pytest-timeout only raises an exception in the test. That would leave the children of its subprocesses running, and the
test could hang again while it waits for a subprocess in a `with` or `finally` block.

A fixture that owns a process must therefore have at most module scope.
"""

import contextlib
import os
import signal
import uuid

import psutil
import pytest

# Every process inherits this environment variable, which identifies it even after its parent has exited. The name is
# unique, so that a nested pytest adds its own variable instead of replacing this one.
SESSION_VAR = f"PYTEST_SESSION_{uuid.uuid4().hex}"


def kill_children():
    """Kills all descendants of this process, including orphans."""
    children = set(psutil.Process().children(recursive=True))
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error, OSError):
            if process.pid != os.getpid() and SESSION_VAR in process.environ():
                children.update([process, *process.children(recursive=True)])
    for process in children:
        with contextlib.suppress(psutil.NoSuchProcess):
            process.kill()


def pytest_sessionstart():
    os.environ[SESSION_VAR] = "1"
    # Tear down the fixtures, as after Ctrl-C.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)


@pytest.hookimpl(wrapper=True, optionalhook=True)
def pytest_timeout_set_timer():
    result = yield
    fail_test = signal.getsignal(signal.SIGALRM)

    def handle_timeout(number, frame):
        __tracebackhide__ = True
        try:
            fail_test(number, frame)
        except pytest.fail.Exception:
            kill_children()
            raise

    if callable(fail_test):
        signal.signal(signal.SIGALRM, handle_timeout)
    return result


@pytest.fixture(scope="module", autouse=True)
def _kill_remaining_children():
    yield
    kill_children()
