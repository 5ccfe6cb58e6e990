"""Rolls back the open transactions of a process when it exits.

SQLite and PostgreSQL release the locks of a process that has exited. A Quorlite transaction is not tied to a network
connection, so without a ROLLBACK it would block all other writers until the server's idle timeout.

Finalizers cannot send that ROLLBACK, because Python does not finalize objects that a daemon thread refers to. It is
sent as late as possible instead, because other threads and `atexit` handlers may still commit.
"""

import atexit
import multiprocessing.util
import threading
from collections.abc import Callable

from quorlite import _blocking
from quorlite._session import Session

# How long an unavailable cluster can delay the exit. The server aborts the transactions after its own timeouts.
_TIMEOUT_S = 2.0

# `multiprocessing` runs the finalizer with the lowest priority last. Its own lowest priority is -100.
_LAST_PRIORITY = -1000

# The sessions of all connections that have not been garbage collected.
sessions: set[Session] = set()


def _roll_back_transactions() -> None:
    _blocking.suspend_other_threads()
    for session in sessions.copy():
        if rollback := session.make_rollback():
            # The ROLLBACK would wait for a statement that is still running.
            session.disconnect()
            _blocking.start_cleanup(rollback)
    _blocking.finish_cleanups(_TIMEOUT_S)


class _AfterExitHandlers:
    """Rolls back after the last `atexit` handler, when `atexit` releases the handlers.

    A handler itself would run before all handlers that were registered before this package was imported.
    """

    def __init__(self) -> None:
        # `multiprocessing` releases the inherited handlers without calling them when it starts a process.
        self._is_exiting = False

    def record_exit(self) -> None:
        self._is_exiting = True

    def __del__(self) -> None:
        if self._is_exiting:
            _roll_back_transactions()


def _exit_child_process() -> None:
    if multiprocessing.get_start_method(allow_none=True) == "spawn":
        # This process is not forked, so it exits like any other.
        return
    if _list_other_threads():
        # `multiprocessing` waits for the process's threads only after the finalizers. This thread cannot wait for them
        # now, because some, such as the workers of a thread pool, end only after the main thread.
        threading.Thread(target=_roll_back_after_other_threads, name="quorlite-exit", daemon=False).start()
    else:
        _roll_back_transactions()


def _roll_back_after_other_threads() -> None:
    while threads := _list_other_threads():
        threads[0].join()
    _roll_back_transactions()


def _list_other_threads() -> list[threading.Thread]:
    """Returns the other threads that keep the process alive."""
    others = (thread for thread in threading.enumerate() if thread is not threading.current_thread())
    return [thread for thread in others if thread.is_alive() and not thread.daemon]


def _call_at_child_exit(callback: Callable[[], None]) -> None:
    """A process that `multiprocessing` has forked does not run the `atexit` handlers."""
    multiprocessing.util.Finalize(None, callback, exitpriority=_LAST_PRIORITY)


atexit.register(_AfterExitHandlers().record_exit)
multiprocessing.util.register_after_fork(_exit_child_process, _call_at_child_exit)
if multiprocessing.parent_process():
    _call_at_child_exit(_exit_child_process)
