"""Runs the operations of the protocol core on the calling thread, and releases the GIL while it waits.

The sockets are non-blocking, and all waiting is done in `poll`. With a socket timeout, the `TimeoutError` of a signal
handler would be indistinguishable from the socket's own.
"""

import contextlib
import dataclasses
import errno
import os
import select
import socket
import ssl
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from typing import Any

from quorlite._effects import (
    ChannelError,
    ChannelTimeoutError,
    CleanUp,
    Connect,
    Effect,
    Operation,
    Receive,
    Send,
    Sleep,
    Spawn,
)

RECEIVE_BYTES_MAX = 64 * 1024

# A health check cannot detect that only this connection is dead, e.g. because a Kubernetes Service sends the check to
# another node. These options end a connection whose peer has acknowledged nothing for 10 seconds. Keepalives cover a
# request that is waiting for its response, and the user timeout covers a request that is still being sent.
_DEAD_CONNECTION_OPTIONS = {
    "TCP_KEEPIDLE": 5,
    # The name of TCP_KEEPIDLE on macOS.
    "TCP_KEEPALIVE": 5,
    "TCP_KEEPINTVL": 1,
    "TCP_KEEPCNT": 5,
    "TCP_USER_TIMEOUT": 10_000,
}

_READABLE = getattr(select, "POLLIN", 1)
_WRITABLE = getattr(select, "POLLOUT", 4)

_CLEANUP_THREAD_NAME = "quorlite-cleanup"

# The cleanups for which no thread could be started, e.g. because the interpreter is shutting down.
_deferred_cleanups: list[Operation[None]] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_deferred_cleanups.clear)

# Once this is set, no other thread's operations make progress.
_exiting_thread_id: int | None = None


def run[T](operation: Operation[T]) -> T:
    """Runs `operation` to completion, and returns its result."""
    return _drive(operation, _perform_unless_suspended)


def _drive[T](operation: Operation[T], perform: Callable[[Effect], Any]) -> T:
    try:
        effect = next(operation)
        while True:
            try:
                result = perform(effect)
            except BaseException as error:
                effect = operation.throw(error)
            else:
                effect = operation.send(result)
    except StopIteration as stop:
        value: T = stop.value
        return value


def spawn(operation: Operation[None]) -> None:
    """Runs `operation` on a thread that does not keep the process alive."""
    _start_thread(operation, "quorlite")


def start_cleanup(operation: Operation[None]) -> None:
    """Like `spawn`, but `finish_cleanups` waits for `operation`."""
    if not _start_thread(operation, _CLEANUP_THREAD_NAME):
        _deferred_cleanups.append(operation)


def finish_cleanups(timeout_s: float) -> None:
    """Waits until all cleanups have finished, but no longer than `timeout_s`."""
    deadline = time.monotonic() + timeout_s
    _run_deferred_cleanups(deadline)
    for thread in threading.enumerate():
        if thread.name == _CLEANUP_THREAD_NAME and thread.is_alive():
            thread.join(max(deadline - time.monotonic(), 0))


def _run_deferred_cleanups(deadline: float) -> None:
    # The cleanups take turns, because one of them may wait for the write lock that another one releases.
    turns: deque[tuple[Operation[None], Any]] = deque((operation, None) for operation in _deferred_cleanups)
    _deferred_cleanups.clear()
    while turns and (remaining_s := deadline - time.monotonic()) > 0:
        operation, result = turns.popleft()
        try:
            effect = operation.throw(result) if isinstance(result, ChannelError) else operation.send(result)
        except StopIteration:
            continue
        if isinstance(effect, Connect):
            # The core's other waits are short.
            effect = dataclasses.replace(effect, timeout_s=min(effect.timeout_s, remaining_s))
        try:
            turns.append((operation, _perform(effect)))
        except ChannelError as error:
            turns.append((operation, error))


def suspend_other_threads() -> None:
    """Stops the operations of daemon threads for good, shortly before the exiting interpreter stops these threads.

    Otherwise such a thread could take the write lock again after its transaction was rolled back.
    """
    global _exiting_thread_id
    _exiting_thread_id = threading.get_ident()


def are_other_threads_suspended() -> bool:
    """Returns whether this thread has called `suspend_other_threads`."""
    return _exiting_thread_id == threading.get_ident()


def wait_if_suspended() -> None:
    """Never returns if another thread has called `suspend_other_threads`."""
    while _exiting_thread_id is not None and _exiting_thread_id != threading.get_ident():
        time.sleep(60)


def _start_thread(operation: Operation[None], name: str) -> bool:
    """Returns whether a thread could be started."""
    if sys.is_finalizing():
        return False
    try:
        threading.Thread(target=_drive, args=(operation, _perform), name=name, daemon=True).start()
    except RuntimeError:
        return False
    return True


def configure_socket(sock: socket.socket) -> None:
    """Makes `sock` non-blocking, disables Nagle's algorithm, and makes the kernel detect a dead connection."""
    sock.setblocking(False)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in _DEAD_CONNECTION_OPTIONS.items():
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class _SocketChannel:
    def __init__(self, effect: Connect) -> None:
        self.socket = _connect_socket(effect)
        try:
            self.peer_ip: str = _call(self.socket.getpeername)[0]
            if effect.tls:
                self._start_tls(effect.tls, effect)
        except BaseException:
            self.socket.close()
            raise

    def _start_tls(self, context: ssl.SSLContext, effect: Connect) -> None:
        self.socket = sock = _call(
            lambda: context.wrap_socket(self.socket, server_hostname=effect.server_name, do_handshake_on_connect=False)
        )

        def shake_hands() -> bool:
            sock.do_handshake()
            return True

        if not self._call_when_ready(shake_hands, _READABLE, effect.timeout_s):
            raise ChannelTimeoutError

    def send(self, data: memoryview, timeout_s: float) -> int | None:
        def send_some() -> int:
            # When it is full, gevent's TLS socket returns 0 instead of raising an exception.
            if sent_bytes := self.socket.send(data):
                return sent_bytes
            raise BlockingIOError

        return self._call_when_ready(send_some, _WRITABLE, timeout_s)

    def receive(self, timeout_s: float) -> bytes | None:
        return self._call_when_ready(lambda: self.socket.recv(RECEIVE_BYTES_MAX), _READABLE, timeout_s)

    def is_reusable(self) -> bool:
        try:
            return self.receive(0) is None
        except ChannelError:
            return False

    def close(self) -> None:
        self.socket.close()

    def _call_when_ready[T](self, call: Callable[[], T], event: int, timeout_s: float) -> T | None:
        """Repeats `call` while it would block. Returns `None` if the socket is not ready within `timeout_s`."""
        while True:
            try:
                return call()
            except BlockingIOError:
                pass
            except ssl.SSLWantReadError:
                event = _READABLE
            except ssl.SSLWantWriteError:
                event = _WRITABLE
            except OSError as error:
                raise _translate(error) from None
            if not timeout_s or not _poll(self.socket, event, timeout_s):
                return None


def _connect_socket(effect: Connect) -> socket.socket:
    failure = ChannelError("the host has no IP address")
    for candidate in _call(lambda: socket.getaddrinfo(*effect.address, type=socket.SOCK_STREAM)):
        try:
            return _connect_to_ip(candidate[0], candidate[4], effect.timeout_s)
        except ChannelError as error:
            failure = error
    raise failure


def _connect_to_ip(family: socket.AddressFamily, address: Any, timeout_s: float) -> socket.socket:
    with contextlib.ExitStack() as cleanup:
        sock = cleanup.enter_context(_call(lambda: socket.socket(family)))
        _call(lambda: configure_socket(sock))
        code = sock.connect_ex(address)
        if code in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            is_finished = _poll(sock, _WRITABLE, timeout_s)
            code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) if is_finished else errno.ETIMEDOUT
        if code:
            raise ChannelTimeoutError if code == errno.ETIMEDOUT else ChannelError(os.strerror(code))
        cleanup.pop_all()
        return sock


def _poll(sock: socket.socket, event: int, timeout_s: float) -> bool:
    """Returns whether `event` or an error has occurred within `timeout_s`."""
    descriptor = sock.fileno()
    if descriptor < 0:
        # Another thread has closed the socket.
        return True
    if not hasattr(select, "poll"):
        # Windows has only `select`, which elsewhere is limited to the first 1,024 descriptors.
        readers, writers = ([descriptor], []) if event == _READABLE else ([], [descriptor])
        return any(select.select(readers, writers, [descriptor], timeout_s))
    poller = select.poll()
    poller.register(descriptor, event)
    return bool(poller.poll(timeout_s * 1000))


def _call[T](call: Callable[[], T]) -> T:
    """Makes a system call, and reports its failure as `ChannelError`."""
    try:
        return call()
    except OSError as error:
        raise _translate(error) from None


def _translate(error: OSError) -> Exception:
    # Without an error number, the exception comes from a signal handler and not from the kernel or OpenSSL.
    return error if error.errno is None else ChannelError(error)


def _perform_unless_suspended(effect: Effect) -> Any:
    wait_if_suspended()
    try:
        return _perform(effect)
    finally:
        wait_if_suspended()


def _perform(effect: Effect) -> Any:
    match effect:
        case Send():
            return effect.channel.send(effect.data, effect.timeout_s)
        case Receive():
            return effect.channel.receive(effect.timeout_s)
        case Connect():
            return _SocketChannel(effect)
        case Sleep():
            return time.sleep(effect.seconds)
        case Spawn():
            return spawn(effect.operation)
        case CleanUp():
            return start_cleanup(effect.operation)
