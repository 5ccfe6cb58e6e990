"""Remembers the nodes of a cluster, and selects the node that receives requests.

All connections of a process with the same settings share one `NodePool`. A new connection therefore knows the
discovered nodes even if the listed nodes have failed since. The pool has no lock, so it is safe to use after `fork`.
Every update is a single assignment, and the worst result of a race is a redundant attempt.

A follower forwards writes to the leader, which costs a round trip per statement. New work therefore goes to the leader,
once a response has proved that the leader is reachable at its advertised address. Until then, requests go to the
current node, which is the first listed node until that node fails. It returns from a discovered node to a listed node
that has recovered.

Reads of a node's local copy go to the local node, which is the first listed node that serves them. If that is a read
replica, the same connections also write through it. See "Local reads" in docs/internals/retries.md.
"""

import functools
import math
import os
import sqlite3
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from quorlite._settings import Address, ClusterSettings, parse_address

DISCOVERY_INTERVAL_S = 10.0

# How long a discovered node is skipped if there seems to be no route to it.
_SKIP_S = 10.0

# The time between two searches for the leader. It doubles with each search, up to the discovery interval.
_LEADER_SEARCH_INTERVAL_MIN_S = 0.5
# How often the listed nodes are checked while other nodes replace them.
_RECOVERY_CHECK_INTERVAL_S = 2.0


@dataclass
class HealthCheck:
    """One request to `/readyz`. All requests that are waiting for the node share its result."""

    timeout_s: float
    finished_at: float | None = None
    has_failed: bool = False
    process_id: int = field(default_factory=os.getpid)


@dataclass(eq=False)
class Node:
    """A node. Times are values of `time.monotonic()`."""

    address: Address
    is_listed: bool
    # The cluster ID that a discovered node has reported since its last failure.
    cluster_id: bytes | None = None
    responded_at: float = -math.inf
    failed_at: float = -math.inf
    skipped_until: float = -math.inf
    health_check: HealthCheck | None = None
    # Whether the node has responded as a voter since its last failure.
    is_known_voter: bool = False
    # Whether the node has failed, and has not passed a readiness check since. It may still serve local reads.
    awaits_recovery: bool = False

    def bind(self) -> NodeBinding:
        return NodeBinding(self, self.failed_at)


class NodeBinding(NamedTuple):
    """A reference to a node that lasts until any request of the process finds that the node has failed."""

    node: Node
    failed_at: float

    def find_node(self) -> Node | None:
        return self.node if self.node.failed_at == self.failed_at else None


class BuiltIn(NamedTuple):
    """A function or collation of the server, including its extensions."""

    namespace: str
    # In lower case.
    name: str
    # Negative if the number of arguments is variable.
    argument_count: int


class NodePool:
    """The listed nodes of one cluster, followed by the discovered voters."""

    def __init__(self, settings: ClusterSettings) -> None:
        self.settings = settings
        self.tls = settings.tls.create_context() if settings.tls else None
        self.listed = tuple(Node(address, is_listed=True) for address in settings.addresses)
        self.current = self.local = self.listed[0]
        self.leader: Node | None = None
        # The cluster ID that a listed node has reported.
        self.cluster_id: bytes | None = None
        # The latest `X-Quorlite-Key-Since` that a node has sent. It can decrease, e.g. after a cluster is replaced.
        self.recent_index = 1
        self.index_received_at = -math.inf
        # Empty until the application registers a function or collation.
        self.built_ins: Sequence[BuiltIn] = ()
        # Whether a connection has ever been established.
        self.is_initialized = False
        # Behind a path prefix, a reverse proxy selects the node.
        self.can_discover = settings.discover and not settings.prefix
        self._next_discovery_at = time.monotonic() + DISCOVERY_INTERVAL_S
        self._voters: Mapping[str, Node] = {}
        # The nodes that the pool follows when they are the leader.
        self._followed = self.listed if self.can_discover else ()
        self._leader_searched_at = self._recovery_checked_at = -math.inf
        self._leader_search_interval_s = _LEADER_SEARCH_INTERVAL_MIN_S

    def choose_node(self) -> Node:
        """Returns the node for new work."""
        return self.leader or self.current

    def find_local_replica(self) -> Node | None:
        """Returns the local node, if it may be a read replica that can forward writes."""
        node = self.local
        return node if node.is_listed and not node.is_known_voter and not node.awaits_recovery else None

    def is_admitted(self, node: Node) -> bool:
        """Returns whether `node` may receive SQL and credentials."""
        return node.is_listed or (self.cluster_id is not None and node.cluster_id == self.cluster_id)

    def is_advertised_url(self, node: Node, url: str) -> bool:
        """Returns whether requests to `node` go directly to the node that advertises `url`."""
        address = _parse_advertised_address(self.settings.scheme, url)
        return address == (node.address.host.lower(), node.address.port) and not self.settings.prefix

    def record_role(self, node: Node, *, is_leader: bool) -> None:
        """Starts or stops following `node`, which has just responded."""
        if is_leader and node in self._followed:
            self.leader, self._leader_search_interval_s = node, _LEADER_SEARCH_INTERVAL_MIN_S
        elif self.leader is node:
            self.leader = None

    def claim_leader_search(self) -> Sequence[Node]:
        """Returns the nodes that the caller should check for leadership now."""
        if self.leader or (now := time.monotonic()) < self._leader_searched_at + self._leader_search_interval_s:
            return ()
        self._leader_searched_at = now
        self._leader_search_interval_s = min(2 * self._leader_search_interval_s, DISCOVERY_INTERVAL_S)
        # The current node reports its role with each response.
        return [node for node in self._followed if node is not self.current and node.skipped_until <= now]

    def claim_recovery_check(self, *, reads_locally: bool) -> Sequence[Node]:
        """Returns the listed nodes that the caller should check for readiness now."""
        if not self.current.is_listed:
            candidates = self.listed
        elif reads_locally:
            candidates = self._list_better_local_nodes()
        else:
            return ()
        if not candidates or (now := time.monotonic()) < self._recovery_checked_at + _RECOVERY_CHECK_INTERVAL_S:
            return ()
        self._recovery_checked_at = now
        return candidates

    def return_to(self, listed: Node) -> None:
        """Moves requests back to a listed node that is ready, unless they already use a better node."""
        listed.awaits_recovery = False
        if not self.current.is_listed:
            self.current = listed
        if listed in self._list_better_local_nodes():
            self.local = listed

    def _list_better_local_nodes(self) -> tuple[Node, ...]:
        """Returns the listed nodes that precede the local node, and that node itself if it awaits recovery."""
        local = self.local
        if not local.is_listed:
            return self.listed
        preceding = self.listed[: self.listed.index(local)]
        return (*preceding, local) if local.awaits_recovery else preceding

    def fail_over_from(self, failed: Node, *, keeps_local_reads: bool = False) -> None:
        """Selects the node whose last failure is the oldest, unless another node has been selected already."""
        now = failed.failed_at = time.monotonic()
        failed.cluster_id = None
        failed.is_known_voter, failed.awaits_recovery = False, True
        if self.leader is failed:
            self.leader = None
        nodes = (node for node in (*self.listed, *self._voters.values()) if node.skipped_until <= now)
        replacement = min(nodes, key=lambda node: node.failed_at)
        if self.current is failed:
            self.current = replacement
        if self.local is failed and not keeps_local_reads:
            self.local = replacement

    def skip(self, node: Node) -> None:
        """Excludes a discovered node from failover for a while."""
        node.skipped_until = time.monotonic() + _SKIP_S

    def claim_discovery(self) -> bool:
        """Returns whether the caller should refresh the membership now."""
        if not self.can_discover or time.monotonic() < self._next_discovery_at:
            return False
        self._next_discovery_at = time.monotonic() + DISCOVERY_INTERVAL_S
        return True

    def set_members(self, members: Sequence[Mapping[str, Any]]) -> None:
        """Replaces the discovered nodes with the voters in `members`, which is the list from `/nodes`."""
        nodes = (*self._voters.values(), *self.listed)
        known = {Address(node.address.host.lower(), node.address.port): node for node in nodes}
        voters = {}
        # The only node of a single-node cluster is already known.
        for member in (member for member in members if member["voter"] and len(members) > 1):
            if address := _parse_advertised_address(self.settings.scheme, member.get("api_addr", "")):
                voters[member["id"]] = known.get(address) or Node(address, is_listed=False)
            elif member["id"] in self._voters:
                # An unreachable member is listed without a URL.
                voters[member["id"]] = self._voters[member["id"]]
        self._voters = voters
        discovered = tuple(node for node in voters.values() if not node.is_listed)
        # If no listed address belongs to a voter, the user may have chosen a gateway or a read replica on purpose.
        self._followed = self.listed + discovered if len(discovered) < len(voters) else self.listed
        if self.leader not in self._followed:
            self.leader = None
        for node in (self.current, self.local):
            if not node.is_listed and node not in voters.values():
                self.fail_over_from(node)


@functools.lru_cache(maxsize=64)
def _parse_advertised_address(scheme: str, url: str) -> Address | None:
    """Returns the address in `url`, in lower case."""
    advertised_scheme, _, host = url.lower().partition("://")
    try:
        # Ignore other schemes, so that nothing is sent in plaintext if TLS is configured.
        return parse_address(scheme, host) if advertised_scheme == scheme else None
    except sqlite3.ProgrammingError:
        return None


@functools.lru_cache(maxsize=64)
def find_pool(settings: ClusterSettings) -> NodePool:
    """Returns the process's pool for `settings`."""
    return NodePool(settings)
