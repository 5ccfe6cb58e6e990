"""Discovers the nodes of a cluster, and resends requests as docs/internals/retries.md specifies.

The contract has one rule: send the same bytes with the same key to the next node, and mark the request as a resend.
The server then applies the request's write or COMMIT at most once, and reports the true outcome.

A node states the next step in the header `X-Quorlite-Next`, so the driver classifies only transport errors and the
responses of gateways. Envoy, for example, responds with 503 if the node crashes after it has committed the write.
"""

import contextlib
import json
import logging
import math
import os
import random
import sqlite3
import time
from dataclasses import dataclass, field
from typing import Any

from quorlite._effects import Operation, Sleep, Spawn
from quorlite._errors import OutcomeUnknownError, UnavailableError
from quorlite._http import (
    AttemptError,
    ConnectError,
    ConnectionLostError,
    ConnectTimeoutError,
    HttpClient,
    Response,
    UnresponsiveError,
)
from quorlite._nodes import Node, NodePool

# The first timeout for connecting and for health checks. It doubles each time that it expires for the same request and
# node, so a slow network delays a request but cannot make it fail forever.
NODE_TIMEOUT_S = 3.0
# That timeout is limited to the rest of the retry timeout, but a healthy node needs a chance to pass its health checks.
_LAST_NODE_TIMEOUT_MIN_S = 1.0

_BACKOFF_MIN_S = 0.005
_BACKOFF_MAX_S = 0.2
# The other nodes need a moment to notice that the leader has crashed. Until then, they would forward the resend to the
# crashed leader, and one crash would count twice.
_NODE_FAILURE_BACKOFF_S = 0.1
# After this many node failures, a request is not executed again, because it may be what crashes the nodes.
NODE_FAILURES_MAX = 2
# How long a log index is used for new writes. This is far below any practical retention period of keys.
_INDEX_AGE_MAX_S = 5.0
# An idle client does not notice a failure, after which another cluster can take over the address of a discovered node.
_ADMISSION_IDLE_MAX_S = 5.0

_GATEWAY_FAILURE_STATUSES = (502, 503, 504)

_NEXT_HEADER = b"x-quorlite-next"
# With this header, any response includes a recent log index, and shows whether the node is the leader.
_FIRST_ATTEMPT = "X-Quorlite-Attempt: first\r\n"

_PROBE_PATH = "/readyz?noleader"
_MEMBERS_PATH = "/nodes?ver=2&nonvoters&timeout=2s"

_log = logging.getLogger("quorlite")


def _generate_key() -> str:
    # The key has no timestamp, because the client's clock may be wrong. `X-Quorlite-Key-Since` gives its age instead.
    return os.urandom(16).hex()


@dataclass
class Request:
    """A request, and the history of its attempts."""

    path: str
    body: bytes = field(repr=False)
    # Whether the request can change the database permanently.
    may_commit: bool = False
    # Whether the request can begin a transaction, if none is open.
    may_begin: bool = False
    # How much of a successful response is received while the request can still be resent.
    prefetch_bytes: float = math.inf
    # Whether the request uses a node's local copy, and therefore does not follow the leader.
    is_local: bool = False
    # The parameters that replace `level=linearizable` in the later reads of a page. Cleared if an attempt fails.
    page_level: str | None = None
    key: str = field(default_factory=_generate_key)
    # A log index from before any attempt that may have run. The cluster uses it to detect that the key has expired.
    key_since: int | None = None
    attempts: int = 0
    node_failures: int = 0
    may_have_run: bool = False
    has_failed: bool = False
    has_met_gateway_error: bool = False

    def forbid_execution(self) -> None:
        """Makes further attempts only determine the outcome of the earlier ones, and prevent them from committing."""
        self.may_have_run, self.node_failures = True, NODE_FAILURES_MAX

    def start_attempt(self, recent_index: int) -> str:
        """Returns the headers for the next attempt."""
        if not self.may_have_run or self.key_since is None:
            self.key_since = recent_index
        mark = "resolve" if self.node_failures >= NODE_FAILURES_MAX else "resend" if self.may_have_run else "first"
        self.attempts += 1
        # Unlike `Idempotency-Key`, this key header lets the server cancel the write if the caller is canceled.
        return (
            f"X-Quorlite-Proxy-Key: {self.key}\r\nX-Quorlite-Key-Since: {self.key_since}\r\n"
            f"X-Quorlite-Attempt: {mark}\r\nX-Quorlite-Attempt-Number: {self.attempts - 1}\r\n"
        )

    def make_error(self, reason: str, error_class: type[sqlite3.Error]) -> sqlite3.Error:
        """Returns the error for a request that will not be resent."""
        if self.may_commit and self.may_have_run:
            return OutcomeUnknownError(
                f"could not determine whether the write was committed: {reason}; check the data before you repeat it"
            )
        return error_class(reason)


class _Retry:
    """The timers of one request. The retry timeout starts at the first failure."""

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._deadline: float | None = None
        self._backoff_s = _BACKOFF_MIN_S
        self._timeouts: dict[Node, int] = {}
        self._reasons: dict[Node, str] = {}

    def node_timeout_s(self, node: Node) -> float:
        if self._deadline is None:
            return NODE_TIMEOUT_S
        remaining_s = max(self._deadline - time.monotonic(), _LAST_NODE_TIMEOUT_MIN_S)
        return min(NODE_TIMEOUT_S * 2.0 ** self._timeouts.get(node, 0), remaining_s)

    def record_failure(self, node: Node, error: AttemptError) -> None:
        _log.info("attempt failed: %s", error)
        self._reasons[node] = str(error)
        if isinstance(error, ConnectTimeoutError | UnresponsiveError):
            self._timeouts[node] = self._timeouts.get(node, 0) + 1

    def describe_failures(self) -> str:
        return "; ".join(self._reasons.values())

    def wait(self, delay_min_s: float = 0) -> Operation[bool]:
        """Waits before the next attempt. Returns false if the retry timeout does not allow another one."""
        now = time.monotonic()
        self._deadline = self._deadline or now + self._timeout_s
        delay_s = max(self._backoff_s * random.uniform(0.5, 1), delay_min_s)
        self._backoff_s = min(2 * self._backoff_s, _BACKOFF_MAX_S)
        if now + delay_s >= self._deadline:
            return False
        yield Sleep(delay_s)
        return True


class _StatusError(AttemptError):
    """A node or a gateway responded, but could not handle the request."""


class _NodeStatusError(_StatusError):
    """The response came from a node."""


class _LeaderFailedError(_NodeStatusError):
    """The node that responded is healthy, but the leader behind it has failed."""


class FailoverClient:
    """Sends requests to whichever node of a cluster is available. Not thread-safe."""

    def __init__(self, pool: NodePool, *, reads_locally: bool = False) -> None:
        """`reads_locally` is whether the caller's consistency level is `none` or `auto`."""
        self.pool = pool
        self._reads_locally = reads_locally
        # With local reads, the caller can alternate between the local node and the leader.
        self._http = HttpClient(pool, node_count=2 if reads_locally else 1)

    def close(self) -> None:
        """Closes all network connections."""
        self._http.close()

    def find_first_node(self, timeout_s: float) -> Operation[None]:
        """Selects a listed node that runs Quorlite. Other servers would ignore the keys and apply a write twice.

        Unlike `send`, this fails at once if every node rejects the connection, which usually means a wrong URL.
        """
        retry = _Retry(timeout_s)
        while True:
            may_recover = False
            # An earlier call may have been canceled while it was waiting for a frozen node.
            for node in sorted(self.pool.listed, key=lambda node: node.failed_at):
                try:
                    response = yield from self._get(node, retry.node_timeout_s(node), "/version")
                    if not response.body.startswith(b"Quorlite "):
                        may_recover |= response.status in _GATEWAY_FAILURE_STATUSES
                        raise _StatusError(node, f"not a Quorlite node, or not ready: {_describe(response)}")
                    if not response.is_from_node:
                        raise _StatusError(node, "a gateway has removed the response header X-Quorlite-Next")
                except AttemptError as error:
                    may_recover |= isinstance(error, ConnectTimeoutError | UnresponsiveError)
                    retry.record_failure(node, error)
                    self.pool.fail_over_from(node)
                else:
                    self.pool.current = self.pool.local = node
                    return
            if not may_recover or not (yield from retry.wait()):
                raise UnavailableError(
                    f"could not connect to any node: {retry.describe_failures()}; check that the nodes are running, "
                    "and that the URL and the TLS options match their configuration"
                )

    def discover(self) -> Operation[None]:
        """Refreshes the discovered nodes. Keeps the known nodes after any failure, such as a missing permission."""
        node = self.pool.choose_node()
        with contextlib.suppress(AttemptError):
            if not node.is_listed:
                yield from self._admit(node, NODE_TIMEOUT_S)
            elif cluster_id := (yield from self._get(node, NODE_TIMEOUT_S, "/version")).cluster_id:
                self.pool.cluster_id = cluster_id
            if members := (yield from self._get_json(node, NODE_TIMEOUT_S, _MEMBERS_PATH)):
                self.pool.set_members(members["nodes"])

    def check_leadership(self, node: Node) -> Operation[None]:
        """Makes the pool follow `node`, if it is the leader of the pool's cluster."""
        self._revoke_stale_admission(node)
        with contextlib.suppress(AttemptError):
            if (yield from self._get(node, NODE_TIMEOUT_S, "/version", _FIRST_ATTEMPT)).is_from_leader:
                yield from self._admit(node, NODE_TIMEOUT_S)
                self.pool.record_role(node, is_leader=True)

    def check_recovery(self, listed: Node) -> Operation[None]:
        """Makes the pool return to a listed node, if it is ready."""
        with contextlib.suppress(AttemptError):
            response = yield from self._get(listed, NODE_TIMEOUT_S, "/readyz")
            # A user without the `ready` permission learns only that the node is running.
            if response.is_from_node and response.status < 500:
                self.pool.return_to(listed)

    def send(self, request: Request, timeout_s: float, node: Node | None = None) -> Operation[Response]:
        """Sends `request` until a node responds with status 200, or until `timeout_s` after the first failure.

        The first attempt goes to `node`, if one is given. Raises `OutcomeUnknownError` if the request may have
        committed, `UnavailableError` after the timeout, and another `DatabaseError` if a node rejects the request.
        """
        pool = self.pool
        if pool.is_initialized and pool.claim_discovery():
            yield Spawn(_discover_in_background(pool))
        if pool.is_initialized and not request.is_local:
            # The checks run concurrently, so that a frozen node does not delay the others.
            for candidate in pool.claim_leader_search():
                yield Spawn(_check_leadership_in_background(pool, candidate))
        for listed in pool.claim_recovery_check(reads_locally=self._reads_locally):
            yield Spawn(_check_recovery_in_background(pool, listed))
        retry = _Retry(timeout_s)
        while True:
            node = node or self._choose_node(request)
            node_failures = request.node_failures
            try:
                return (yield from self._attempt(request, node, retry.node_timeout_s(node)))
            except AttemptError as error:
                retry.record_failure(node, error)
                request.has_failed, request.page_level = True, None
                if not isinstance(error, _LeaderFailedError):
                    # A node that could not reach the leader, e.g. during an election, can still read its local copy.
                    is_running = isinstance(error, _NodeStatusError)
                    pool.fail_over_from(node, keeps_local_reads=is_running and not request.is_local)
                    node = None
            has_node_failed = request.node_failures > node_failures
            if not (yield from retry.wait(_NODE_FAILURE_BACKOFF_S if has_node_failed else 0)):
                reason = f"no node was available for {timeout_s:g} s ({retry.describe_failures()})"
                raise request.make_error(reason, UnavailableError)

    def _choose_node(self, request: Request) -> Node:
        if request.is_local:
            return self.pool.local
        # A read replica responds to a write after it has applied the write, so the next local read sees it.
        replica = self.pool.find_local_replica() if self._reads_locally else None
        return replica or self.pool.choose_node()

    def _attempt(self, request: Request, node: Node, timeout_s: float) -> Operation[Response]:
        """Returns a response with results. Raises `AttemptError` if there should be another attempt."""
        if not node.is_listed:
            yield from self._admit(node, timeout_s)
        if request.has_met_gateway_error:
            yield from self._probe(node, timeout_s)
        if request.may_commit and not request.may_have_run:
            yield from self._refresh_index(node, timeout_s)
        had_run = request.may_have_run
        response = yield from self._exchange(request, node, timeout_s)
        if response.headers.get(_NEXT_HEADER) == b"refresh":
            # This is normal for a read after a long idle period. The response has supplied a recent index.
            request.may_have_run = had_run
            response = yield from self._exchange(request, node, timeout_s)
        match response.headers.get(_NEXT_HEADER):
            case b"done" if response.status == 200:
                return response
            case b"done":
                request.may_have_run = False
            case b"retry" | b"refresh":
                request.may_have_run = had_run
                raise _NodeStatusError(node, _describe(response))
            case b"resend":
                raise _NodeStatusError(node, _describe(response))
            case b"resend-here":
                request.node_failures += 1
                raise _LeaderFailedError(node, _describe(response))
            case None if response.status in _GATEWAY_FAILURE_STATUSES:
                # The gateway may have lost its connection because the request crashed the node.
                request.node_failures += 1
                request.has_met_gateway_error = True
                raise _StatusError(node, _describe(response))
            case None if 300 <= response.status < 500:
                request.may_have_run = had_run
        # After any other response, including the step `unknown`, the request may have run.
        raise _make_rejection_error(request, response)

    def _exchange(self, request: Request, node: Node, timeout_s: float) -> Operation[Response]:
        """Sends `request` once. It then counts as having run, unless the connection could not be established."""
        headers = request.start_attempt(self.pool.recent_index)
        path = request.path
        if request.page_level:
            path = path.replace("level=linearizable", request.page_level)
        # Set this in advance, so that it is also correct if the caller is canceled.
        had_run, request.may_have_run = request.may_have_run, True
        try:
            response = yield from self._http.request(node, timeout_s, path, request.body, headers)
            if not response.is_complete:
                yield from response.receive(request.prefetch_bytes if response.status == 200 else math.inf)
        except AttemptError as error:
            request.may_have_run = had_run or not isinstance(error, ConnectError)
            request.node_failures += isinstance(error, ConnectionLostError)
            raise
        node.responded_at = time.monotonic()
        self._record_index(response)
        self.pool.record_role(node, is_leader=response.is_from_leader)
        # A rejection, e.g. by a gateway, may have no role header.
        if response.status == 200:
            node.is_known_voter = not response.is_from_replica
        return response

    def _record_index(self, response: Response) -> None:
        if (index := response.headers.get(b"x-quorlite-key-since", b"")).isdigit():
            self.pool.recent_index = int(index)
            self.pool.index_received_at = time.monotonic()

    def _refresh_index(self, node: Node, timeout_s: float) -> Operation[None]:
        """Requests a log index, unless the pool's index is recent. Raises `AttemptError` if no node can be reached.

        A resend cannot change its index, so an outdated index would turn a lost response into an unknown outcome.
        """
        if time.monotonic() - self.pool.index_received_at < _INDEX_AGE_MAX_S:
            return
        response = yield from self._get(node, timeout_s, "/version", _FIRST_ATTEMPT)
        if response.status in _GATEWAY_FAILURE_STATUSES and not response.is_from_node:
            raise ConnectError(node, f"the gateway could not reach a node: {_describe(response)}")
        self._record_index(response)

    def _probe(self, node: Node, timeout_s: float) -> Operation[None]:
        """Raises `ConnectError` unless a node responds at the address of `node`.

        A gateway reports a node that is down like a node that has just crashed. If the request itself were used to
        find out, one restart would count as any number of node failures.
        """
        try:
            response = yield from self._get(node, timeout_s, _PROBE_PATH)
        except UnresponsiveError as error:
            raise ConnectTimeoutError(node, "the gateway did not respond") from error
        except ConnectionLostError as error:
            raise ConnectError(node, "the gateway closed the connection") from error
        if not response.is_from_node:
            raise ConnectError(node, f"the gateway could not reach a node: {_describe(response)}")

    def _admit(self, node: Node, timeout_s: float) -> Operation[None]:
        """Raises `ConnectError` unless `node` is listed, or belongs to the same cluster as the listed nodes.

        An advertised address such as `localhost:4001` can lead to a different cluster from the client's machine.
        """
        self._revoke_stale_admission(node)
        if self.pool.is_admitted(node):
            return
        try:
            response = yield from self._get(node, timeout_s, "/version", _FIRST_ATTEMPT)
        except (ConnectTimeoutError, UnresponsiveError) as error:
            self.pool.skip(node)
            raise ConnectTimeoutError(node, "the discovered node did not respond") from error
        except ConnectionLostError as error:
            raise ConnectError(node, "the discovered node closed the connection") from error
        node.cluster_id, node.responded_at = response.cluster_id, time.monotonic()
        # Another thread may already have revoked the admission again.
        if response.cluster_id is None or response.cluster_id != self.pool.cluster_id:
            raise ConnectError(node, "the discovered node reports no cluster ID, or belongs to another cluster")
        self._record_index(response)

    def _revoke_stale_admission(self, node: Node) -> None:
        """Withholds SQL and credentials, also in health checks, if another program may have taken over the address."""
        if time.monotonic() - node.responded_at > _ADMISSION_IDLE_MAX_S or self._http.discard_lost_connection(node):
            node.cluster_id = None

    def _get(self, node: Node, timeout_s: float, path: str, headers: str = "") -> Operation[Response]:
        response = yield from self._http.request(node, timeout_s, path, None, headers)
        yield from response.receive(math.inf)
        return response

    def _get_json(self, node: Node, timeout_s: float, path: str) -> Operation[Any]:
        """Returns the parsed response, or `None` if the node did not respond with status 200 and JSON."""
        response = yield from self._get(node, timeout_s, path)
        with contextlib.suppress(ValueError):
            return json.loads(response.body) if response.status == 200 else None
        return None


def _discover_in_background(pool: NodePool) -> Operation[None]:
    with contextlib.closing(FailoverClient(pool)) as client:
        yield from client.discover()


def _check_leadership_in_background(pool: NodePool, node: Node) -> Operation[None]:
    with contextlib.closing(FailoverClient(pool)) as client:
        yield from client.check_leadership(node)


def _check_recovery_in_background(pool: NodePool, listed: Node) -> Operation[None]:
    with contextlib.closing(FailoverClient(pool)) as client:
        yield from client.check_recovery(listed)


def _make_rejection_error(request: Request, response: Response) -> sqlite3.Error:
    hint = "; check the user and password, or the token" if response.status == 401 else ""
    sender = response.node.address if response.is_from_node else f"a gateway at {response.node.address}"
    reason = f"{sender} rejected the request: {_describe(response)}{hint}"
    return request.make_error(reason, sqlite3.DataError if response.status == 413 else sqlite3.OperationalError)


def _describe(response: Response) -> str:
    message = response.body.decode(errors="replace").strip()
    with contextlib.suppress(ValueError, LookupError, TypeError):
        message = str(json.loads(message)["error"])
    return f"{message:.500} (status {response.status})".lstrip()
