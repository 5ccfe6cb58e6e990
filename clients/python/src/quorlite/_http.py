"""Sends one HTTP request to one node, and detects a frozen node while it waits.

A request has no deadline, because it may be waiting for the write lock or running a long statement. Instead, a request
that makes no progress starts health checks on another connection, and is abandoned when a health check fails.

A canceled request also starts a health check. Otherwise an application whose deadlines are shorter than a health check,
e.g. `asyncio.wait_for(query, 0.3)`, would never leave a frozen node.
"""

import contextlib
import os
import time
import weakref
from typing import Any

from quorlite._effects import Channel, ChannelError, ChannelTimeoutError, Connect, Operation, Receive, Send, Spawn
from quorlite._nodes import HealthCheck, Node, NodePool
from quorlite._parser import ParseError, ResponseParser
from quorlite._settings import HTTPS_PORT, Address

# The time without progress before a health check starts, and the time between two health checks.
HEALTH_CHECK_INTERVAL_S = 0.5
# How often a waiting request looks at the result of the health check.
_POLL_S = 0.1


class AttemptError(Exception):
    """A request received no complete response. The message starts with the node's address."""

    def __init__(self, node: Node, reason: object) -> None:
        super().__init__(f"{node.address}: {str(reason) or type(reason).__name__}")


class ConnectError(AttemptError):
    """The request was not sent."""


class ConnectTimeoutError(ConnectError):
    """The request was not sent, because the connection could not be established in time."""


class UnresponsiveError(AttemptError):
    """The node failed a health check. The request may have taken effect."""


class ConnectionLostError(AttemptError):
    """The connection was lost. The request may have taken effect."""


class _HttpConnection:
    def __init__(self, node: Node, channel: Channel) -> None:
        self.node = node
        self.channel = channel
        self.parser = ResponseParser()
        self._process_id = os.getpid()

    @property
    def peer_address(self) -> Address:
        """The address for health checks. It needs no DNS lookup, and reaches the same node if the name has several."""
        return Address(self.channel.peer_ip, self.node.address.port)

    def is_reusable(self) -> bool:
        # After `fork`, two processes would receive each other's responses.
        return self._process_id == os.getpid() and self.channel.is_reusable()

    def __del__(self) -> None:
        self.channel.close()


class HttpClient:
    """Sends requests, and keeps idle connections to the `node_count` nodes that it used last. Not thread-safe."""

    def __init__(self, pool: NodePool, node_count: int) -> None:
        self.pool = pool
        self._node_count = node_count
        self._idle: dict[Node, _HttpConnection] = {}
        self._connections: weakref.WeakSet[_HttpConnection] = weakref.WeakSet()

    def request(
        self,
        node: Node,
        timeout_s: float,
        path: str,
        body: bytes | None = None,
        headers: str = "",
    ) -> Operation[Response]:
        """Sends a POST request, or a GET request if there is no `body`. Returns once the status has arrived.

        `headers` consists of complete lines. `timeout_s` applies to each step of connecting and of the health checks.
        Raises `AttemptError`.
        """
        self.discard_lost_connection(node)
        connection = self._idle.pop(node, None)
        try:
            if not connection:
                connection = yield from _connect(self.pool, node, node.address, timeout_s)
                self._connections.add(connection)
            response = Response(self, connection, timeout_s)
            yield from response.start(_encode_request(self.pool, node, path, body, headers))
        except AttemptError, GeneratorExit:
            raise
        except BaseException:
            address = connection.peer_address if connection else node.address
            yield from _HealthMonitor(self.pool, node, address, timeout_s).check_in_background()
            raise
        return response

    def discard_lost_connection(self, node: Node) -> bool:
        """Closes the idle connection to `node` if it has become unusable, and returns whether it had."""
        connection = self._idle.get(node)
        if not connection or connection.is_reusable():
            return False
        self._idle.pop(node, None)
        connection.channel.close()
        return True

    def release(self, connection: _HttpConnection) -> None:
        """Keeps a connection whose response is complete, for the next request."""
        if connection.node in self._idle or len(self._idle) == self._node_count:
            replaced = connection.node if connection.node in self._idle else next(iter(self._idle))
            # The traceback of an earlier error can refer to the connection, so dropping it may not close it.
            self._idle.pop(replaced).channel.close()
        self._idle[connection.node] = connection

    def close(self) -> None:
        """Closes all connections, including those of unfinished responses."""
        self._idle.clear()
        for connection in list(self._connections):
            connection.channel.close()


class Response:
    """A response whose body may still be arriving. Its methods raise `AttemptError`."""

    def __init__(self, client: HttpClient, connection: _HttpConnection, timeout_s: float) -> None:
        self._message = connection.parser.expect_response()
        # The names are in lower case.
        self.headers = self._message.headers
        # The part of the body that has been received. A reader deletes what it has consumed.
        self.body = self._message.body
        self.node = connection.node
        self._client = client
        self._connection = connection
        self._timeout_s = timeout_s
        self._is_request_sent = False

    @property
    def status(self) -> int:
        return self._message.status

    @property
    def is_complete(self) -> bool:
        return self._message.is_complete

    @property
    def is_from_node(self) -> bool:
        """Whether a node has sent the response, and not a gateway such as nginx."""
        return b"x-quorlite-next" in self.headers

    @property
    def is_from_leader(self) -> bool:
        """Whether the request went directly to a node that considers itself the leader, and not through a gateway."""
        url = self.headers.get(b"x-quorlite-leader")
        return url is not None and self._client.pool.is_advertised_url(self.node, url.decode("latin-1"))

    @property
    def cluster_id(self) -> bytes | None:
        """The cluster ID in a response to `/version`, unless the node is starting."""
        return self.headers.get(b"x-quorlite-cluster-id")

    @property
    def is_from_replica(self) -> bool:
        return b"x-quorlite-replica" in self.headers

    @property
    def index(self) -> int | None:
        """A log index that covers everything that the request has read or written, if the node has reported one."""
        index = self.headers.get(b"x-quorlite-index", b"")
        return int(index) if index.isdigit() else None

    def start(self, request: bytes) -> Operation[None]:
        """Sends the request and waits for the status."""
        try:
            yield from self._send(memoryview(request))
            while not self._message.status:
                yield from self._receive_more()
        except BaseException:
            self.close()
            raise

    def receive(self, size: float) -> Operation[None]:
        """Waits until `body` has `size` bytes or the response is complete."""
        try:
            while len(self.body) < size and not self._message.is_complete:
                yield from self._receive_more()
        except BaseException:
            self.close()
            raise

    def receive_within(self, timeout_s: float) -> Operation[None]:
        """Waits for more of a body that has heartbeats, and therefore needs no health checks."""
        return self._receive_more(timeout_s)

    def close(self) -> None:
        """Discards the rest of the response."""
        if not self._message.is_complete:
            self._connection.channel.close()

    def _send(self, data: memoryview) -> Operation[None]:
        try:
            while data:
                effect = Send(self._connection.channel, data, _POLL_S)
                data = data[(yield effect) or (yield from self._wait(effect)) :]
        except ChannelError:
            # A node can reject a request before it has read the body, so there may still be a response.
            return
        self._is_request_sent = True

    def _receive_more(self, timeout_s: float | None = None) -> Operation[None]:
        connection, message = self._connection, self._message
        effect = Receive(connection.channel, timeout_s or _POLL_S)
        try:
            data = yield effect
            if data is None and timeout_s:
                raise UnresponsiveError(self.node, f"the node sent nothing for {timeout_s:g} s")
            connection.parser.feed((yield from self._wait(effect)) if data is None else data)
        except (ChannelError, ParseError) as error:
            raise ConnectionLostError(connection.node, error) from error
        if not message.is_complete:
            return
        if message.allows_reuse and self._is_request_sent:
            self._client.release(connection)
        else:
            connection.channel.close()

    def _wait(self, effect: Send | Receive) -> Operation[Any]:
        connection = self._connection
        return _HealthMonitor(self._client.pool, connection.node, connection.peer_address, self._timeout_s).wait(effect)


class _HealthMonitor:
    def __init__(self, pool: NodePool, node: Node, address: Address, timeout_s: float) -> None:
        self._pool = pool
        self._node = node
        self._address = address
        self._timeout_s = timeout_s

    def wait(self, effect: Send | Receive) -> Operation[Any]:
        """Repeats `effect` until it makes progress, for as long as the node passes its health checks."""
        check: HealthCheck | None = None
        alive_at = time.monotonic()
        while (result := (yield effect)) is None:
            if check and check.has_failed:
                raise UnresponsiveError(self._node, "the node did not respond to a health check")
            if check and check.finished_at is not None:
                alive_at, check = check.finished_at, None
            if not check and time.monotonic() - alive_at >= HEALTH_CHECK_INTERVAL_S:
                check = yield from self._join_or_start_check(alive_at)
        return result

    def check_in_background(self) -> Operation[None]:
        """Starts a health check, unless one is running or has just finished."""
        yield from self._join_or_start_check(time.monotonic() - HEALTH_CHECK_INTERVAL_S)

    def _join_or_start_check(self, alive_at: float) -> Operation[HealthCheck]:
        check = self._node.health_check
        is_comparable = check and check.timeout_s == self._timeout_s and check.process_id == os.getpid()
        if not check or not is_comparable or (check.finished_at is not None and check.finished_at <= alive_at):
            check = self._node.health_check = HealthCheck(self._timeout_s)
            yield Spawn(self._run_check(check))
        return check

    def _run_check(self, check: HealthCheck) -> Operation[None]:
        # Any response shows that the node is running, even an error status.
        response = None
        with contextlib.suppress(ChannelError, AttemptError):
            connection = yield from _connect(self._pool, self._node, self._address, check.timeout_s)
            with contextlib.closing(connection.channel) as channel:
                request = _encode_request(self._pool, self._node, "/readyz", None, "")
                yield Send(channel, memoryview(request), check.timeout_s)
                response = yield Receive(channel, check.timeout_s)
        if not response:
            # There may be no request left that waits for the result.
            self._pool.fail_over_from(self._node)
        check.has_failed = not response
        check.finished_at = time.monotonic()


def _connect(pool: NodePool, node: Node, address: Address, timeout_s: float) -> Operation[_HttpConnection]:
    try:
        channel = yield Connect(address, pool.tls, node.address.host, timeout_s)
    except ChannelTimeoutError as error:
        raise ConnectTimeoutError(node, f"could not connect within {timeout_s:g} s") from error
    except ChannelError as error:
        raise ConnectError(node, error) from error
    return _HttpConnection(node, channel)


def _encode_request(pool: NodePool, node: Node, path: str, body: bytes | None, headers: str) -> bytes:
    # `parse_settings` has checked that none of these values can contain a line break.
    settings = pool.settings
    # Some gateways compare the header with a host name that has no port.
    host = str(node.address).removesuffix(f":{HTTPS_PORT}" if settings.tls else ":80")
    head = f"{settings.prefix}{path} HTTP/1.1\r\nHost: {host}\r\n{headers}"
    # An advertised address such as localhost:4003 can lead to an unrelated server, which must not see the credentials.
    # Only these two requests can precede its admission.
    is_anonymous = (path == "/version" and not node.is_listed) or (path == "/readyz" and not pool.is_admitted(node))
    if settings.authorization and not is_anonymous:
        head += f"Authorization: {settings.authorization}\r\n"
    if body is None:
        return f"GET {head}\r\n".encode()
    return f"POST {head}Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body
