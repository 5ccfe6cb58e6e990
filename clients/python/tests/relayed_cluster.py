"""A cluster whose nodes advertise the addresses of relays, which record requests and can delay all traffic."""

import contextlib
import re
from typing import NamedTuple

from harness.cluster import wait_for
from harness.relay import Relay


class Request(NamedTuple):
    relay: Relay
    path: str
    # The SQL of each step.
    statements: list[str]


def list_statements(request):
    """Returns the SQL of each step in the bytes of a request."""
    return [sql.decode() for sql in re.findall(rb'"sql":"(.*?)","args"', request)]


class RelayedCluster(contextlib.ExitStack):
    """Starts `cluster`. `http` and `raft` map each node to the relay of that port."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster
        self._relays, self._requests = [], []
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
        self._relays.append(self.enter_context(Relay(*ports, on_request=self._record_request)))
        return self._relays[-1]

    def _record_request(self, relay, path, data):
        self._requests.append(Request(relay, path, list_statements(data)))

    def set_round_trip(self, seconds):
        """Delays the traffic of all relays that have been started."""
        for relay in self._relays:
            relay.round_trip_s = seconds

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
        start, recorded = len(self._requests), []
        yield recorded
        recorded += [request for request in self._requests[start:] if request.statements]
