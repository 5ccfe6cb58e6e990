"""The result of one statement, whose rows may still be arriving."""

import math
import sqlite3
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from quorlite._effects import Operation
from quorlite._http import AttemptError, Response
from quorlite._values import Column, Value

# A result of up to this size is received completely before `execute()` returns, so a node failure cannot interrupt it.
PREFETCH_BYTES = 1024 * 1024


@dataclass
class Result:
    """The columns, the rows that have been received but not fetched, and the number of changed rows."""

    columns: tuple[Column, ...] = ()
    rows: deque[list[Value]] = field(default_factory=deque)
    changes: int = -1
    # Unless this is set, no row contains an `InvalidText`.
    may_have_invalid_text: bool = False
    # The source of further rows, or `None` if `rows` contains all remaining rows.
    stream: RowStream | None = None

    def receive_rows(self, count: float) -> Operation[None]:
        """Waits until `rows` has `count` rows or the result is complete."""
        while self.stream and len(self.rows) < count:
            yield from self.stream.receive_into(self)

    def skip_rows(self) -> Operation[None]:
        """Receives the rest of the result without keeping its rows."""
        while self.stream:
            self.rows.clear()
            yield from self.stream.receive_into(self)

    def close(self) -> None:
        """Discards the remaining rows."""
        if self.stream:
            self.stream.response.close()
        self.stream = None
        self.rows.clear()


class RowStream:
    """Receives a response incrementally.

    `parse` moves rows from the body to the result, and returns whether the result has ended. `translate_error` receives
    each error, and returns the exception to raise.
    """

    def __init__(
        self,
        response: Response,
        parse: Callable[[bytearray, Result], bool],
        translate_error: Callable[[Exception], Exception],
    ) -> None:
        self.response = response
        self._parse = parse
        self._translate_error = translate_error
        self._has_failed = False

    def start(self) -> Operation[Result]:
        """Parses the part of the response that has arrived, and returns the result once its columns are known."""
        result = Result(stream=self)
        yield from self._advance(result, 0)
        while result.stream and not result.columns:
            yield from self.receive_into(result)
        return result

    def receive_into(self, result: Result) -> Operation[None]:
        """Receives more of the response, and adds any complete rows to `result`."""
        # Doubling the size keeps the work linear if a row is much larger than a network packet.
        return self._advance(result, 2 * len(self.response.body) + 1)

    def _advance(self, result: Result, size: int) -> Operation[None]:
        if self._has_failed:
            raise sqlite3.OperationalError("the result is incomplete because of an earlier error; run the query again")
        try:
            yield from self.response.receive(size)
            is_finished = self._parse(self.response.body, result)
            if is_finished:
                # Read the end of the response, so that the connection can be reused.
                yield from self.response.receive(math.inf)
                result.stream = None
            elif self.response.is_complete:
                raise sqlite3.InterfaceError("the node sent an incomplete result")
        except BaseException as error:
            self._has_failed = True
            self.response.close()
            if isinstance(error, AttemptError | sqlite3.Error):
                raise self._translate_error(error) from None
            raise
