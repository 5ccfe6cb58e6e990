"""A cluster whose nodes advertise the addresses of relays, which record requests and can delay all traffic."""

import contextlib
import itertools
import queue
import re
import socket
import threading
import time
from typing import NamedTuple

from harness.cluster import wait_for

_REQUEST_LINE = re.compile(rb"(?:GET|POST) (\S+) HTTP/1.1\r\n")


class Network:
    """The state that all relays share."""

    def __init__(self):
        self.round_trip_s = 0
        self.requests = []


class Request(NamedTuple):
    relay: "Relay"
    path: str
    # The SQL of each step.
    statements: list[str]


class Relay:
    """Forwards a free port to `ports`. With several ports, it is a gateway that sends each request to the next one."""

    def __init__(self, network, *ports):
        self._network, self._ports = network, itertools.cycle(ports)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = []
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.url = f"http://{self.address}"
        self.connection_count = 0
        # While this is clear, the relay holds back all data.
        self.is_passing = threading.Event()
        self.is_passing.set()
        self._acceptor = _start_thread(self._accept)

    def close(self):
        self.is_passing.set()
        _shut_down(self._listener)
        self._acceptor.join()
        for sock in (self._listener, *self._sockets):
            _shut_down(sock)
            sock.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self._keep(self._listener.accept()[0])
                self.connection_count += 1
                _start_thread(self._forward_requests, client)

    def _keep(self, sock):
        self._sockets.append(sock)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock

    def _forward_requests(self, client):
        responses, targets, port = self._start_delivery(client), {}, None
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 16):
                if line := _REQUEST_LINE.match(data):
                    statements = [sql.decode() for sql in re.findall(rb'"sql":"(.*?)","args"', data)]
                    self._network.requests.append(Request(self, line[1].decode(), statements))
                if line or port is None:
                    port = next(self._ports)
                if port not in targets:
                    server = self._keep(socket.create_connection(("127.0.0.1", port)))
                    targets[port] = self._start_delivery(server)
                    _start_thread(self._forward_responses, server, responses)
                targets[port].put((time.monotonic(), data))
        for target in (responses, *targets.values()):
            target.put((time.monotonic(), b""))

    def _forward_responses(self, server, responses):
        with contextlib.suppress(OSError):
            while data := server.recv(1 << 16):
                responses.put((time.monotonic(), data))
        responses.put((time.monotonic(), b""))

    def _start_delivery(self, sock):
        """Returns a queue for the data to `sock`, with its time of arrival. Empty data closes the connection."""
        chunks = queue.SimpleQueue()

        def deliver():
            with contextlib.suppress(OSError):
                for arrived_at, data in iter(chunks.get, None):
                    time.sleep(max(arrived_at + self._network.round_trip_s / 2 - time.monotonic(), 0))
                    self.is_passing.wait()
                    if not data:
                        break
                    sock.sendall(data)
            _shut_down(sock)

        _start_thread(deliver)
        return chunks


def _start_thread(target, *args):
    thread = threading.Thread(target=target, args=args, daemon=True)
    thread.start()
    return thread


def _shut_down(sock):
    with contextlib.suppress(OSError):
        sock.shutdown(socket.SHUT_RDWR)


class RelayedCluster(contextlib.ExitStack):
    """Starts `cluster`. `http` and `raft` map each node to the relay of that port."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.network = cluster, Network()
        self.http = {node: self.start_relay(node.http_port) for node in cluster.nodes}
        self.raft = {node: self.start_relay(node.raft_port) for node in cluster.nodes}
        join = ",".join(relay.address for relay in self.raft.values())
        for node in cluster.nodes:
            node.flags = ["-http-adv-addr", self.http[node].address, "-raft-adv-addr", self.raft[node].address]
            node.flags += ["-bootstrap-expect", len(cluster.nodes), "-join", join]
            # The tests must not see an election that they did not cause, even on a busy machine.
            node.flags += ["-raft-heartbeat-timeout", "3s"]
        cluster.start(timeout_s=60)
        self.wait_healthy()

    def start_relay(self, *ports):
        return self.enter_context(contextlib.closing(Relay(self.network, *ports)))

    def wait_healthy(self):
        """Waits until every node can reach all members, and they agree on the leader."""

        def is_healthy():
            views = [node.request("GET", "/nodes?ver=2").json()["nodes"] for node in self.cluster.nodes]
            leaders = [[member["id"] for member in view if member["leader"]] for view in views]
            is_reachable = all(len(view) == len(views) and all(each["reachable"] for each in view) for view in views)
            return is_reachable and len(leaders[0]) == 1 and all(each == leaders[0] for each in leaders)

        wait_for(is_healthy, "a healthy cluster", poll_s=0.1)

    @property
    def leader(self):
        return self.http[self.cluster.leader()]

    @property
    def followers(self):
        return [self.http[node] for node in self.cluster.followers()]

    def transfer_leadership(self, relay):
        (node,) = (node for node, each in self.http.items() if each is relay)
        assert self.cluster.leader().request("POST", "/leader?wait", {"id": node.name}).status == 200
        self.wait_healthy()

    @contextlib.contextmanager
    def record(self):
        """Yields a list that receives the block's requests with SQL statements when the block ends."""
        start, recorded = len(self.network.requests), []
        yield recorded
        recorded += [request for request in self.network.requests[start:] if request.statements]
