"""Confirms leadership once for all reads of a web page, instead of once per read.

A linearizable read costs the leader a round trip to a quorum, which doubles the latency of a page with many queries.
A page needs less: it must see every write that was acknowledged before it began and its own writes, and must never go
back in time. So only its first read is linearizable. Every response states a log index that covers what the request has
read or written, and each later read is `weak`, with the highest such index as its `min_index`:

    SELECT   linearizable          index 70
    SELECT   weak, min_index=70    index 72
    UPDATE                         index 73
    SELECT   weak, min_index=73    index 73

On a read replica, the later reads use the level `auto` instead, and therefore run locally.

The guarantee rests on `min_index` alone, and holds even if the node has been deposed without noticing. Whenever the
page may have seen something whose index is unknown, its next read is linearizable again. The clock only limits how long
a page can miss the writes that other clients make after it began.
"""

import time
from dataclasses import dataclass

from quorlite._http import Response
from quorlite._nodes import Node, NodeBinding, NodePool

CONFIRMATION_AGE_MAX_S = 1.0
# The leader confirms at some time between a request and its response. The age counts from the response, so that a slow
# network does not use it up, but from no later than this long after the request, because the query itself may be slow.
_CONFIRMATION_DELAY_MAX_S = 0.5


@dataclass
class _Confirmation:
    binding: NodeBinding
    level: str
    confirmed_at: float
    index: int


class Page:
    """What one page has seen. Several connections can share a page, but only one thread may use it at a time."""

    def __init__(self) -> None:
        self._confirmations: dict[NodePool, _Confirmation] = {}

    def find_level(self, pool: NodePool, node: Node) -> str | None:
        """Returns the `level` and `min_index` parameters for a read on `node`, or `None` if it must be linearizable."""
        confirmation = self._confirmations.get(pool)
        if not confirmation or confirmation.binding.find_node() is not node:
            return None
        if time.monotonic() - confirmation.confirmed_at >= CONFIRMATION_AGE_MAX_S:
            return None
        return f"level={confirmation.level}&min_index={confirmation.index}"

    def confirm(self, pool: NodePool, response: Response, sent_at: float) -> None:
        """Records a linearizable read that has succeeded."""
        if (level := _choose_level(response)) and (index := response.index) is not None:
            confirmed_at = min(time.monotonic(), sent_at + _CONFIRMATION_DELAY_MAX_S)
            self._confirmations[pool] = _Confirmation(response.node.bind(), level, confirmed_at, index)

    def observe(self, pool: NodePool, response: Response | None) -> None:
        """Records any request of the page. `response` is `None` if an attempt has failed or was interrupted."""
        index = response.index if response and _choose_level(response) else None
        # Two of Django's database aliases can lead to the same cluster, e.g. as different users.
        for other, confirmation in list(self._confirmations.items()):
            if response and index is not None and response.node.address == confirmation.binding.node.address:
                confirmation.index = max(confirmation.index, index)
            elif not (pool.cluster_id and other.cluster_id and pool.cluster_id != other.cluster_id):
                del self._confirmations[other]


def _choose_level(response: Response) -> str | None:
    """Returns the level at which the node of `response` serves reads by itself, or `None` if it is a follower."""
    if response.is_from_leader:
        return "weak"
    # Unlike `none`, `auto` fails over if the replica loses its leader before it has reached `min_index`.
    return "auto" if response.is_from_replica else None


def find_no_page() -> Page | None:
    """The `find_page` of a session that does not belong to a page, all of whose reads are linearizable."""
    return None
