"""Runs the operations of the protocol core on blocking sockets, which release the GIL while they wait."""

import contextlib
import socket
import ssl
import sys
import threading
import time
from typing import Any

from quorlite._effects import Connect, Operation, Receive, Send, Sleep, Spawn, T

RECEIVE_BYTES_MAX = 64 * 1024


def run(operation: Operation[T]) -> T:
    """Runs `operation` to completion, and returns its result."""
    try:
        effect = next(operation)
        while True:
            try:
                result = _perform(effect)
            except BaseException as error:
                effect = operation.throw(error)
            else:
                effect = operation.send(result)
    except StopIteration as stop:
        value: T = stop.value
        return value


def spawn(operation: Operation[None]) -> None:
    """Runs `operation` on a thread that does not keep the process alive."""
    # No thread can start during shutdown. The server then cleans up through its timeouts.
    if not sys.is_finalizing():
        with contextlib.suppress(RuntimeError):
            threading.Thread(target=run, args=(operation,), name="quorlite", daemon=True).start()


def configure_socket(sock: socket.socket) -> None:
    """Disables Nagle's algorithm and enables TCP keepalive."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    # A health check cannot detect that only this connection is dead, e.g. because a NAT gateway has dropped it.
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (("TCP_KEEPIDLE", 15), ("TCP_KEEPINTVL", 5), ("TCP_KEEPCNT", 4)):
        if hasattr(socket, name):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


class _SocketChannel:
    def __init__(self, effect: Connect) -> None:
        self.socket = socket.create_connection(effect.address, effect.timeout_s)
        try:
            configure_socket(self.socket)
            self.peer_ip: str = self.socket.getpeername()[0]
            if effect.tls:
                self.socket = effect.tls.wrap_socket(self.socket, server_hostname=effect.server_name)
        except BaseException:
            self.socket.close()
            raise

    def is_reusable(self) -> bool:
        try:
            self.socket.settimeout(0)
            self.socket.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
        return False

    def close(self) -> None:
        self.socket.close()


def _perform(effect: Connect | Send | Receive | Sleep | Spawn) -> Any:
    match effect:
        case Send() | Receive():
            sock = effect.channel.socket
            sock.settimeout(effect.timeout_s)
            try:
                return sock.send(effect.data) if isinstance(effect, Send) else sock.recv(RECEIVE_BYTES_MAX)
            except TimeoutError as error:
                # An error number means that the kernel has given up on the connection.
                if error.errno is not None:
                    raise
                return None
        case Connect():
            return _SocketChannel(effect)
        case Sleep():
            return time.sleep(effect.seconds)
        case Spawn():
            return spawn(effect.operation)
