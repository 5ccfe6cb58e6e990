"""Records a transaction, so that it can be replayed on another node if its node is lost.

Most applications have no retry loop, and the driver cannot run their code again. It can run their statements again,
though. If every statement returns what it returned before, the application would have sent the same statements, so it
can continue as if the transaction had begun on the new node. For example:

    SELECT balance FROM account     100
    UPDATE account SET balance = 90 1 row
    (the node is lost)

If the SELECT returns 100 again, the transaction continues. If another client has changed the balance in the meantime,
writing 90 would lose that update, so the transaction fails. Oracle calls this technique Application Continuity.

The journal keeps the statements, but only a hash of their results.
"""

import enum
import hashlib
import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass, field

from quorlite._failover import NODE_FAILURES_MAX

# A larger transaction is not replayed. Each connection that is in a transaction can use this much memory.
JOURNAL_BYTES_MAX = 4 * 1024 * 1024

# Approximately what Python needs for a batch and its hash, and for a step apart from its text.
_BATCH_OVERHEAD_BYTES = 512
_STEP_OVERHEAD_BYTES = 48


class Fingerprint:
    """A hash of everything that the application can learn from one response: rows, counts, row IDs and errors."""

    def __init__(self) -> None:
        self._hash = hashlib.sha256()
        self.is_complete = False

    def add(self, data: bytes | bytearray) -> None:
        self._hash.update(data)

    def finish(self, error: sqlite3.Error | None) -> None:
        """Ends the response. It stays incomplete if a statement was canceled or timed out."""
        code = getattr(error, "sqlite_errorname", None)
        self.add(repr((code, error)).encode())
        self.is_complete = code != "SQLITE_INTERRUPT"

    def matches(self, other: Fingerprint | None) -> bool:
        return (
            other is not None and self.is_complete and other.is_complete and self._hash.digest() == other._hash.digest()
        )


class BatchKind(enum.Enum):
    """How a batch is sent."""

    # The last step is a query, whose rows are streamed.
    QUERY = enum.auto()
    # The batch cannot change the database permanently.
    UNCOMMITTED = enum.auto()
    # The batch is a write outside a transaction, a COMMIT, or a RELEASE that may commit.
    MAY_COMMIT = enum.auto()


@dataclass
class Batch:
    """The steps of one request."""

    steps: Sequence[bytes] = field(repr=False)
    kind: BatchKind
    # Whether the batch goes to the node for local reads, instead of the leader.
    is_local: bool = False
    # How many nodes have failed while they were handling these steps.
    node_failures: int = 0
    # If set, receives the results.
    fingerprint: Fingerprint | None = None


class Journal:
    """The batches of one transaction, starting with the batch that began it."""

    def __init__(self, baton: str | None) -> None:
        # The session's state before the transaction.
        self.baton = baton
        self.batches: list[Batch] = []
        self._size_bytes = 0

    def append(self, batch: Batch) -> bool:
        """Adds a batch that is about to be sent. Returns false if the journal is now too large to keep."""
        batch.fingerprint = Fingerprint()
        self.batches.append(batch)
        self._size_bytes += _BATCH_OVERHEAD_BYTES + sum(len(step) + _STEP_OVERHEAD_BYTES for step in batch.steps)
        return self._size_bytes <= JOURNAL_BYTES_MAX

    def can_replay(self) -> bool:
        """Returns whether the transaction may be replayed, after its last batch has reported that it was lost."""
        *finished, failed = self.batches
        # The failed batch may be what crashes nodes, and must not stop more than two. A resend executes the first batch
        # of a transaction again, so there the loss is a further failure. Otherwise the loss is the same failure.
        if failed.node_failures + (not finished) >= NODE_FAILURES_MAX:
            return False
        # A result is incomplete if it is large, and the application has not read all of it.
        return all(batch.fingerprint and batch.fingerprint.is_complete for batch in finished)
