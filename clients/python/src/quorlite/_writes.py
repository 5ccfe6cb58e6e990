"""Collects the statements of `executemany` or `executescript` into requests.

The iterator of `executemany` belongs to the application, and may use the connection, e.g. to look up a key or to commit
every 1,000 rows. The session first sends the collected statements, so that the iterator sees their rows.
"""

import dataclasses
import sqlite3

# The limits for one request. The size fits the smallest nodes.
_BATCH_STEPS_MAX = 500
BATCH_BYTES_MAX = 512 * 1024

_ENDED_MESSAGE = "the transaction ended while executemany() was reading its parameters"


@dataclasses.dataclass(slots=True)
class PendingWrites:
    """The unsent statements of one call, and the results of its earlier requests."""

    # The step that begins a transaction for the call, or an empty list if the call must not begin one.
    begin: list[bytes]
    # The application's BEGIN that was still unsent at the start of the call, and that `begin` replaces.
    deferred_begin: bytes | None = None
    # Whether the call uses a transaction only to apply all of its statements or none.
    is_autocommit: bool = False
    steps: list[bytes] = dataclasses.field(default_factory=list)
    step_bytes: int = 0
    changes: int = 0
    # Whether the call has begun a transaction of its own.
    has_begun: bool = False
    error: Exception | None = None

    def has_room_for(self, step: bytes) -> bool:
        """Returns whether `step` fits in the current request."""
        return len(self.steps) < _BATCH_STEPS_MAX and self.step_bytes + len(step) <= BATCH_BYTES_MAX

    def add(self, step: bytes) -> None:
        """Adds `step` to the current request."""
        self.steps.append(step)
        self.step_bytes += len(step)

    def take_steps(self) -> list[bytes]:
        """Returns the current request, and starts the next one."""
        steps, self.steps, self.step_bytes = self.steps, [], 0
        return steps

    def roll_back(self) -> None:
        """Discards the current request. An application in autocommit mode expects no loss, so the call then fails."""
        has_rows = bool(self.take_steps()) or self.has_begun
        if self.is_autocommit and has_rows:
            self.error = sqlite3.ProgrammingError(_ENDED_MESSAGE)

    def check_may_end(self) -> None:
        """Fails if the end of the transaction may have discarded some rows of an autocommit call, but not all."""
        if self.is_autocommit and self.has_begun:
            raise sqlite3.ProgrammingError(_ENDED_MESSAGE)

    def choose_begin(self, deferred_begin: bytes | None) -> list[bytes]:
        """Returns the first step for a request while no transaction is open, given the session's unsent BEGIN."""
        self.check_may_end()
        if deferred_begin:
            return self.begin if deferred_begin == self.deferred_begin else [deferred_begin]
        if self.deferred_begin or not self.begin:
            raise sqlite3.ProgrammingError(_ENDED_MESSAGE)
        self.has_begun = True
        return self.begin
