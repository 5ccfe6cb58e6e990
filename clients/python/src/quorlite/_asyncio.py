"""Runs the operations of the protocol core on the running asyncio event loop."""

import asyncio
import contextlib
import os
import socket
import threading
from typing import Any, cast

from quorlite._blocking import RECEIVE_BYTES_MAX, configure_socket, spawn, start_cleanup, wait_if_suspended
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


async def run[T](operation: Operation[T]) -> T:
    """Runs `operation` to completion, and returns its result."""
    try:
        effect = next(operation)
        while True:
            try:
                result = await _perform_unless_suspended(effect)
            except GeneratorExit:
                _cancel(operation)
                raise
            except BaseException as error:
                effect = operation.throw(error)
            else:
                effect = operation.send(result)
    except StopIteration as stop:
        value: T = stop.value
        return value


def _cancel(operation: Operation[Any]) -> None:
    """Cancels the operation of a task that is destroyed while it waits, e.g. because its event loop was closed."""
    # A generator that receives `GeneratorExit` could not yield its cleanup.
    with contextlib.suppress(asyncio.CancelledError):
        effect = operation.throw(asyncio.CancelledError())
        while isinstance(effect, Spawn | CleanUp):
            if isinstance(effect, CleanUp):
                start_cleanup(effect.operation)
            else:
                spawn(effect.operation)
            effect = next(operation)


async def _wait(future: asyncio.Future[Any], timeout_s: float) -> bool:
    """Returns whether `future` finished in time. Unlike `asyncio.wait_for`, does not cancel it."""
    done, _ = await asyncio.wait([future], timeout=timeout_s)
    return bool(done)


class _LoopChannel(asyncio.Protocol):
    def __init__(self, sock: socket.socket) -> None:
        self.peer_ip: str = sock.getpeername()[0]
        self._socket = sock
        self._loop = asyncio.get_running_loop()
        self._process_id, self._thread_id = os.getpid(), threading.get_ident()
        self._received = bytearray()
        self._is_closed = False
        self._error: Exception | None = None
        self._waiter: asyncio.Future[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._received += data
        if len(self._received) >= RECEIVE_BYTES_MAX:
            self._transport.pause_reading()
        self._wake()

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_closed, self._error = True, exc
        self._wake()

    def _wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)

    def send(self, data: memoryview) -> int:
        if self._is_closed:
            raise ChannelError(self._error or "the node closed the connection")
        self._transport.write(data)
        return len(data)

    async def receive(self, timeout_s: float) -> bytes | None:
        if not self._received and not self._is_closed:
            self._waiter = self._loop.create_future()
            timer = self._loop.call_later(timeout_s, self._wake)
            try:
                await self._waiter
            finally:
                timer.cancel()
            if not self._received and not self._is_closed:
                return None
        if not self._received and self._error:
            raise ChannelError(self._error)
        data = bytes(self._received)
        self._received.clear()
        if len(data) >= RECEIVE_BYTES_MAX and not self._is_closed:
            self._transport.resume_reading()
        return data

    def is_reusable(self) -> bool:
        return not self._is_closed and not self._received and self._loop is asyncio.get_running_loop()

    def close(self) -> None:
        self._is_closed = True
        if os.getpid() != self._process_id:
            # A forked child shares the loop's selector with its parent, which still uses this socket.
            return
        # The transport closes the socket only if the loop runs again. Until then, a canceled statement would continue.
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
        # If the loop is closed, the garbage collector closes the socket.
        with contextlib.suppress(RuntimeError):
            if threading.get_ident() == self._thread_id:
                self._transport.abort()
            else:
                self._loop.call_soon_threadsafe(self._transport.abort)


async def _connect_socket(effect: Connect) -> socket.socket:
    loop = asyncio.get_running_loop()
    failure = OSError("the host has no IP address")
    for family, kind, protocol, _, address in await loop.getaddrinfo(*effect.address, type=socket.SOCK_STREAM):
        try:
            with contextlib.ExitStack() as cleanup:
                sock = cleanup.enter_context(socket.socket(family, kind, protocol))
                configure_socket(sock)
                await _connect_within(sock, address, effect.timeout_s)
                cleanup.pop_all()
                return sock
        except OSError as error:
            failure = error
    raise failure


async def _connect_within(sock: socket.socket, address: Any, timeout_s: float) -> None:
    connecting = asyncio.ensure_future(asyncio.get_running_loop().sock_connect(sock, address))
    try:
        if not await _wait(connecting, timeout_s):
            raise TimeoutError("timed out")
        connecting.result()
    finally:
        # The loop must stop watching the socket before it is closed, because its descriptor can be reused at once.
        connecting.cancel()
        await asyncio.gather(connecting, return_exceptions=True)


async def _connect(effect: Connect) -> _LoopChannel:
    sock = await _connect_socket(effect)
    try:
        channel = _LoopChannel(sock)
    except OSError:
        sock.close()
        raise
    tls: dict[str, Any] = {}
    if effect.tls:
        tls = {"ssl": effect.tls, "server_hostname": effect.server_name, "ssl_handshake_timeout": effect.timeout_s}
    try:
        await asyncio.get_running_loop().create_connection(lambda: channel, sock=sock, **tls)
    except ConnectionAbortedError as error:
        # This is how asyncio reports a handshake timeout.
        raise TimeoutError("the TLS handshake timed out") from error
    return channel


async def _perform_unless_suspended(effect: Effect) -> Any:
    wait_if_suspended()
    try:
        return await _perform(effect)
    finally:
        wait_if_suspended()


async def _perform(effect: Effect) -> Any:
    match effect:
        case Send():
            return effect.channel.send(effect.data)
        case Receive():
            return await effect.channel.receive(effect.timeout_s)
        case Connect():
            try:
                return await _connect(effect)
            except OSError as error:
                raise ChannelTimeoutError if isinstance(error, TimeoutError) else ChannelError(error) from None
        case Sleep():
            return await asyncio.sleep(effect.seconds)
        case Spawn():
            # Unlike a task, a thread also finishes its work if the event loop stops.
            return spawn(effect.operation)
        case CleanUp():
            return start_cleanup(effect.operation)
