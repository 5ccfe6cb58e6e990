"""A TCP relay that injects network faults between a client and a server, and measures their traffic.

For example, this loses the response to a COMMIT after the node has executed it:

    with Relay(node.http_port) as relay:
        relay.inject("lose", "COMMIT")
        run_client(relay.url)

Uses only the standard library, because the tests of the Python driver import it in their own environment.
"""

import contextlib
import ctypes
import dataclasses
import http.client
import itertools
import queue
import re
import socket
import struct
import threading
import time

from harness.cluster import free_ports

SO_ATTACH_FILTER = 26
CHUNK_BYTES = 1 << 16
# Limits the data in flight in each direction, so that a slow receiver slows down the sender.
QUEUED_CHUNKS_MAX = 256
REQUEST_LINE = re.compile(rb"[A-Z]+ (\S+) HTTP/1.1\r\n")


class Relay:
    """Forwards a free port to `ports`. With several ports, it is a gateway that sends each HTTP request to the next.

    `on_request(relay, path, data)` observes the first chunk of each HTTP request.

    To forge responses, pass `handler` instead of ports. `handler(relay, sock)` serves one connection in its own thread,
    e.g. with `read_request`. Delays, byte counts, `is_passing` and `inject` apply only to forwarded connections.
    """

    def __init__(self, *ports, handler=None, on_request=None):
        # An ephemeral port could be taken by an outgoing connection while the relay is not listening.
        (self.port,) = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://{self.address}"
        # Half of this delay applies in each direction.
        self.round_trip_s = 0
        # While this is clear, the relay holds back all data.
        self.is_passing = threading.Event()
        self.is_passing.set()
        # While this is true, new connections are accepted and then ignored, as by a frozen process.
        self.is_frozen = False
        self.has_withheld = threading.Event()
        # The value of `X-Quorlite-Attempt` in each request that contains the pattern of the latest fault.
        self.marks = []
        self.connection_count = 0
        self.request_bytes = 0
        self.response_bytes = 0
        self._ports = itertools.cycle(ports)
        self._handler = handler or Relay._forward_requests
        self._on_request = on_request
        self._pattern, self._action, self._next_fault = b"", None, None
        self._lock = threading.RLock()
        self._sockets = set()
        self._listener = None
        self.listen()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def inject(self, action, pattern, then=None):
        """Applies a fault to the next request that contains `pattern`, after the server has executed that request.

        `lose` closes the connection instead of responding, and `withhold` keeps it open. `outage` closes all
        connections, and refuses new ones until `listen`. `then` holds the arguments for the next fault.
        """
        assert action in ("lose", "withhold", "outage", None)
        with self._lock:
            self._pattern, self._action, self._next_fault, self.marks = pattern.encode(), action, then, []

    def listen(self):
        """Accepts connections again after `refuse`."""
        with self._lock:
            if self._listener is None:
                self._listener = socket.create_server(("127.0.0.1", self.port))
                self._acceptor = _start_thread(self._accept, self._listener)

    def refuse(self):
        """Refuses new connections. Open connections continue to work."""
        with self._lock:
            if self._listener is not None:
                # Unlike `close`, this wakes the thread in `accept`.
                _shut_down(self._listener)
                self._acceptor.join()
                self._listener.close()
                self._listener = None

    def disconnect_all(self):
        for sock in self._sockets.copy():
            _shut_down(sock)

    def drop_packets(self):
        """Calls `drop_packets` for the open connections. New connections work."""
        with self._lock:
            for sock in self._sockets.copy():
                drop_packets(sock)

    def close(self):
        self.refuse()
        for sock in self._sockets.copy():
            self._release(sock)
        self.is_passing.set()

    def _keep(self, sock):
        self._sockets.add(sock)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock

    def _release(self, sock):
        with self._lock:
            self._sockets.discard(sock)
            _shut_down(sock)
            sock.close()

    def _accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                client = self._keep(listener.accept()[0])
                self.connection_count += 1
                if not self.is_frozen:
                    _start_thread(self._serve, client)

    def _serve(self, client):
        try:
            with contextlib.suppress(OSError, http.client.HTTPException):
                self._handler(self, client)
        finally:
            self._release(client)

    def _forward_requests(self, client):
        faults, to_servers, port = [], {}, None
        with contextlib.ExitStack() as stack:
            to_client = stack.enter_context(self._deliver_to(client))
            while data := client.recv(CHUNK_BYTES):
                line = REQUEST_LINE.match(data)
                if line and self._on_request:
                    self._on_request(self, line[1].decode(), data)
                if line or port is None:
                    port = next(self._ports)
                if port not in to_servers:
                    server = self._keep(socket.create_connection(("127.0.0.1", port)))
                    stack.callback(self._release, server)
                    stack.callback(_start_thread(self._forward_responses, server, to_client, faults).join)
                    to_servers[port] = stack.enter_context(self._deliver_to(server))
                if fault := self._record_request(data):
                    faults.append(fault)
                to_servers[port](data)

    def _record_request(self, data):
        """Counts a chunk from a client, and returns the fault that it triggers, if any."""
        with self._lock:
            self.request_bytes += len(data)
            if not self._pattern or self._pattern not in data:
                return None
            self.marks += [mark.decode() for mark in re.findall(rb"(?i)X-Quorlite-Attempt: (\w+)", data)]
            action, self._action = self._action, None
            if action and self._next_fault:
                self.inject(*self._next_fault)
            return action

    def _forward_responses(self, server, to_client, faults):
        with contextlib.suppress(OSError):
            while (data := server.recv(CHUNK_BYTES)) and "lose" not in faults:
                if "outage" in faults:
                    self.refuse()
                    self.disconnect_all()
                    break
                if "withhold" in faults:
                    self.has_withheld.set()
                    continue
                with self._lock:
                    self.response_bytes += len(data)
                to_client(data)
        to_client(b"")

    @contextlib.contextmanager
    def _deliver_to(self, sock):
        """Yields a function that sends data to `sock` after the delay. Empty data shuts down the connection."""
        chunks = queue.Queue(QUEUED_CHUNKS_MAX)

        def send(data):
            chunks.put((time.monotonic(), data))

        def deliver():
            # Drain the queue even after an error, so that `send` cannot block forever.
            for arrived_at, data in iter(chunks.get, None):
                time.sleep(max(arrived_at + self.round_trip_s / 2 - time.monotonic(), 0))
                self.is_passing.wait()
                with contextlib.suppress(OSError):
                    if data:
                        sock.sendall(data)
                        continue
                _shut_down(sock)

        thread = _start_thread(deliver)
        try:
            yield send
        finally:
            send(b"")
            chunks.put(None)
            thread.join()


@dataclasses.dataclass
class Request:
    """An HTTP request that a handler has received."""

    method: str
    path: str
    headers: http.client.HTTPMessage
    body: bytes


def read_request(stream):
    """Reads an HTTP request from `sock.makefile("rb")`. Returns None if the client has closed the connection."""
    if not (line := stream.readline()):
        return None
    method, path, _ = line.decode().split()
    headers = http.client.parse_headers(stream)
    return Request(method, path, headers, stream.read(int(headers.get("Content-Length", 0))))


def format_response(status, headers, body):
    """Returns the bytes of an HTTP response."""
    lines = "".join(f"{name}: {value}\r\n" for name, value in {"Content-Length": len(body), **headers}.items())
    return f"HTTP/1.1 {status} Relayed\r\n{lines}\r\n".encode() + body


def drop_packets(sock):
    """Makes a connection acknowledge nothing, like a machine without power."""
    # A Linux socket filter with the single instruction "return 0".
    program = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
    sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(program)))


def _start_thread(target, *args):
    thread = threading.Thread(target=target, args=args, daemon=True)
    thread.start()
    return thread


def _shut_down(sock):
    with contextlib.suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)
