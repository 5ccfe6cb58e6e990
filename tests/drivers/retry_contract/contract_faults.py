"""Presents one node at two addresses, injects faults, and records the attempts of a request.

A client takes the addresses for two nodes of a cluster. The relay closes every connection after one response, so a
fault never hits a connection that the client has kept from an earlier request. README.md lists the faults.
"""

import collections
import contextlib
import json
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import Cluster, Response, wait_for
from harness.relay import Relay, drop_packets, format_response, read_request

Attempt = collections.namedtuple("Attempt", "port path body key mark number key_since")

CLUSTER_ID_HEADER = "X-Quorlite-Cluster-Id"
HOP_BY_HOP_HEADERS = ("connection", "content-length", "expect", "transfer-encoding")

# With these statuses, a node or a gateway reports that it did not run the request.
STATUSES_WITHOUT_EFFECT = ("node-401", "node-412", "node-503", "gateway-429")
ERROR_CODES = {"node-412": "key_expired", "node-422": "TRANSACTION_UNKNOWN", "node-200": "outcome_unknown"}
# The `X-Quorlite-Next` of each status, for a first attempt and for a resend.
NEXT_STEPS = {
    "node-200": ("resend-here", "resend-here"),
    "node-401": ("done", "unknown"),
    "node-412": ("refresh", "refresh"),
    "node-422": ("unknown", "unknown"),
    "node-502": ("resend-here", "resend-here"),
    "node-503": ("retry", "retry"),
    "node-504": ("resend", "resend"),
}

# The kernel kills a node when the thread that started it ends, so a connection's thread cannot restart the node.
NODE_STARTER = ThreadPoolExecutor(1)


class FaultInjector:
    """Relays two listed ports to `node`, and a third that a client can discover.

    As a context manager, stops listening at the end.
    """

    def __init__(self, node, discovered=None):
        self.node = node
        # What the discovered address pretends to be, or None if the node advertises no other member.
        self.discovered = discovered
        # The paths of the requests with SQL or credentials that reached the discovered address before a matching ID.
        self.leaks = []
        self.identity_checks = 0
        self._has_matched = False
        self._discovered_after_fault = None
        # The requests that contained the SQL of the current step.
        self.attempts = []
        # The `X-Quorlite-Key-Since` of the latest fault `node-412`.
        self.offered_index = None
        self.unused_faults = []
        self._sql = None
        self._planned_outage, self._outage, self._outage_s = None, None, None
        self._frozen_ports = set()
        self._step_ended = threading.Event()
        self._lock = threading.RLock()
        self._is_node_up = threading.Event()
        self._is_node_up.set()
        self._listed = [Relay(handler=self._serve) for _ in range(2)]
        self._unlisted = Relay(handler=self._serve)
        self.ports = [relay.port for relay in self._listed]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for relay in (*self._listed, self._unlisted):
            relay.close()

    @contextlib.contextmanager
    def inject(self, step):
        """Applies the faults and the outage of `step` until the end of the block."""
        with self._lock:
            self._sql, self.attempts, self.unused_faults = step["sql"].encode(), [], list(step.get("faults", []))
            self._planned_outage, self._outage_s = step.get("outage"), step.get("outage_s")
            self._step_ended = threading.Event()
            self._discovered_after_fault = step.get("discovered_after_fault")
            self.discovered = step.get("discovered", self.discovered)
            self._start_outage_if_due()
        try:
            yield
        finally:
            with self._lock:
                self._sql, self._planned_outage = None, None
                self._frozen_ports.clear()
                self._end_outage()
                self._step_ended.set()

    def stay_idle(self, step):
        """Lets the step's idle period pass. The discovered address is down, and then has a new owner."""
        self._unlisted.refuse()
        time.sleep(step["idle_s"])
        self.discovered, self._has_matched = step.get("discovered", self.discovered), False
        self._unlisted.listen()

    def _start_outage_if_due(self):
        if (self.unused_faults and not self._discovered_after_fault) or not self._planned_outage:
            return
        self._outage, self._planned_outage = self._planned_outage, None
        if self._outage == "refuse":
            for relay in self._listed:
                relay.refuse()
        if self._outage_s:
            threading.Timer(self._outage_s, self._end_outage).start()

    def _end_outage(self):
        with self._lock:
            if self._outage == "refuse":
                for relay in self._listed:
                    relay.listen()
            self._outage = None

    def _serve(self, relay, sock):
        with sock.makefile("rb") as stream:
            request = read_request(stream)
        if request is None:
            return
        if relay is self._unlisted and not self._has_matched and (request.body or "Authorization" in request.headers):
            self.leaks.append(request.path)
        step_ended = self._step_ended
        fault, is_outage = self._choose_fault(relay.port, request.path, request.headers, request.body)
        if fault == "blackhole":
            drop_packets(sock)
            self._forward(relay, request)
            step_ended.wait()
            return
        if "Expect" in request.headers and not is_outage:
            sock.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
        sock.sendall(self._apply(fault, request.headers, lambda: None if is_outage else self._forward(relay, request)))

    def _forward(self, relay, request):
        # A client takes a closed connection for another crash, so a slow restart must not be visible to it.
        if request.path.startswith("/readyz") and not self._is_node_up.is_set():
            return self._make_error("node-503", request.headers)
        self._is_node_up.wait()
        headers = drop_hop_by_hop(request.headers)
        response = self.node.request(request.method, request.path, request.body or None, headers)
        if self.discovered and request.path.startswith("/nodes?ver=2"):
            (member,) = response.json()["nodes"]
            members = [{**member, "id": each.address, "api_addr": each.url} for each in (*self._listed, self._unlisted)]
            response.body = json.dumps({"nodes": members}).encode()
        if relay is self._unlisted:
            self._forge_identity(request, response)
        return response

    def _forge_identity(self, request, response):
        """Changes a response of the discovered address according to `self.discovered`."""
        cluster_id = {
            "same cluster": response.headers[CLUSTER_ID_HEADER],
            "other cluster": "0123456789abcdef",
            "no cluster ID": None,
        }[self.discovered]
        # A leader attracts requests even while the listed addresses work.
        del response.headers["X-Quorlite-Leader"], response.headers[CLUSTER_ID_HEADER]
        response.headers["X-Quorlite-Leader"] = self._unlisted.url
        if request.path == "/version":
            self.identity_checks += 1
            self._has_matched |= self.discovered == "same cluster"
            if cluster_id:
                response.headers[CLUSTER_ID_HEADER] = cluster_id

    def _choose_fault(self, port, path, headers, body):
        """Returns the fault for a request, and whether the request must not reach the node because of an outage."""
        with self._lock:
            is_attempt = self._sql is not None and self._sql in body
            if is_attempt:
                names = ("Proxy-Key", "Attempt", "Attempt-Number", "Key-Since")
                self.attempts.append(Attempt(port, path, body, *(headers[f"X-Quorlite-{name}"] for name in names)))
            if (self._outage and port in self.ports) or port in self._frozen_ports:
                return self._outage or "freeze", True
            fault = self.unused_faults.pop(0) if is_attempt and self.unused_faults else "none"
            if fault != "none" and self._discovered_after_fault:
                self.discovered = self._discovered_after_fault
            if fault == "freeze":
                self._frozen_ports.add(port)
            self._start_outage_if_due()
            return fault, False

    def _apply(self, fault, headers, forward):
        """Returns the bytes to send to the client before the connection is closed."""
        step_ended = self._step_ended
        if fault in ("drop", "refuse"):
            return b""
        if fault == "crash":
            self._is_node_up.clear()
            try:
                restart(self.node)
            finally:
                self._is_node_up.set()
            return b""
        if fault == "no-quorum":
            with suspend_quorum(self.node):
                return encode_response(forward())
        response = None if fault in STATUSES_WITHOUT_EFFECT else forward()
        if fault == "freeze":
            step_ended.wait()
        if fault in ("lose", "freeze"):
            return b""
        if fault == "none":
            return encode_response(response)
        if fault.startswith("truncate"):
            return truncate_response(encode_response(response), fault)
        return encode_response(self._make_error(fault, headers))

    def _make_error(self, fault, request_headers):
        sender, status = fault.split("-")
        if sender == "gateway":
            return Response(int(status), {"Content-Type": "text/html"}, b"<h1>injected by the relay</h1>")
        is_resend = request_headers.get("X-Quorlite-Attempt", "first") != "first"
        headers = {"Content-Type": "application/json", "X-Quorlite-Next": NEXT_STEPS[fault][is_resend]}
        if fault == "node-412":
            headers["X-Quorlite-Key-Since"] = self.offered_index = str(self.node.applied())
        message = "injected by the relay"
        body = {"error": message, "message": message, "code": ERROR_CODES.get(fault, "SQLITE_UNKNOWN")}
        return Response(int(status), headers, json.dumps(body).encode())


def restart(node, flags=()):
    """Kills the node, and starts it again with additional `flags`."""
    node.kill()
    NODE_STARTER.submit(node.start, flags).result().wait_ready()


@contextlib.contextmanager
def suspend_quorum(node):
    """Leaves `node` without a leader during the block, by adding a second voter and freezing it."""

    def is_only_member():
        node.request("DELETE", "/remove", {"id": voter.name})
        return len(node.status("store.nodes")) == 1 and node.status("store.raft.state") == "Leader"

    with Cluster(1, node.binary, ("-join", node.raft_addr)) as cluster:
        (voter,) = cluster.nodes
        voter.name = "second"
        cluster.start()
        wait_for(lambda: not any("catching_up" in each for each in node.status("store.nodes")), "a second voter")
        voter.process.send_signal(signal.SIGSTOP)
        wait_for(lambda: node.status("store.raft.state") != "Leader", "the loss of the quorum")
        yield
        voter.process.send_signal(signal.SIGCONT)
        wait_for(is_only_member, "the removal of the second voter", poll_s=0.2)


def drop_hop_by_hop(headers):
    return {name: value for name, value in headers.items() if name.lower() not in HOP_BY_HOP_HEADERS}


def encode_response(response):
    return format_response(response.status, {**drop_hop_by_hop(response.headers), "Connection": "close"}, response.body)


def truncate_response(data, fault):
    status_line = data[: data.index(b"\n") + 1]
    return {
        "truncate": data[:-10],
        "truncate-status": status_line,
        # Without a length, this could pass for a successful response with an empty body.
        "truncate-headers": status_line + b"X-Quorlite-Next: done\r\n",
    }[fault]
