"""Remembers the nodes of a cluster, and selects the node that receives requests.

All connections of a process with the same settings share one `NodePool`. A new connection therefore knows the
discovered nodes even if the listed nodes have failed since. The pool has no lock, so it is safe to use after `fork`.
Every update is a single assignment, and the worst result of a race is a redundant attempt.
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

# How long a discovered node is skipped if there seems to be no route to it, or if it belongs to another cluster.
_SKIP_S = 10.0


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
    # Whether a discovered node has proved, since its last failure, that it belongs to the cluster.
    is_verified: bool = False
    failed_at: float = -math.inf
    skipped_until: float = -math.inf
    health_check: HealthCheck | None = None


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
        self.current = self.listed[0]
        self.cluster_id: str | None = None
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

    def fail_over_from(self, failed: Node) -> None:
        """Selects the node whose last failure is the oldest, unless another node has been selected already."""
        now = failed.failed_at = time.monotonic()
        failed.is_verified = False
        if self.current is failed:
            nodes = (node for node in (*self.listed, *self._voters.values()) if node.skipped_until <= now)
            self.current = min(nodes, key=lambda node: node.failed_at)

    def skip(self, node: Node) -> None:
        """Excludes a discovered node from failover for a while."""
        node.skipped_until = time.monotonic() + _SKIP_S

    def claim_discovery(self) -> bool:
        """Returns whether the caller should refresh the membership now."""
        if not self.can_discover or time.monotonic() < self._next_discovery_at:
            return False
        self._next_discovery_at = time.monotonic() + DISCOVERY_INTERVAL_S
        return True

    def set_members(self, cluster_id: str, members: Sequence[Mapping[str, Any]]) -> None:
        """Replaces the discovered nodes with the voters in `members`, which is the list from `/nodes`."""
        known = {node.address: node for node in (*self._voters.values(), *self.listed)}
        voters = {}
        # The only node of a single-node cluster is already known.
        for member in (member for member in members if member["voter"] and len(members) > 1):
            if address := self._parse_advertised_address(member.get("api_addr", "")):
                voters[member["id"]] = known.get(address) or Node(address, is_listed=False)
            elif member["id"] in self._voters:
                # An unreachable member is listed without a URL.
                voters[member["id"]] = self._voters[member["id"]]
        self.cluster_id, self._voters = cluster_id, voters
        if not self.current.is_listed and self.current not in voters.values():
            self.fail_over_from(self.current)

    def _parse_advertised_address(self, url: str) -> Address | None:
        scheme, _, host = url.partition("://")
        try:
            # Ignore other schemes, so that nothing is sent in plaintext if TLS is configured.
            return parse_address(scheme, host) if scheme == self.settings.scheme else None
        except sqlite3.ProgrammingError:
            return None


@functools.lru_cache(maxsize=64)
def find_pool(settings: ClusterSettings) -> NodePool:
    """Returns the process's pool for `settings`."""
    return NodePool(settings)
