"""Follows a live query across nodes, as "Live queries" in docs/internals/retries.md specifies."""

import logging
from collections import deque

from quorlite import _hrana
from quorlite._effects import Operation, Sleep
from quorlite._failover import FailoverClient, Request
from quorlite._http import AttemptError, Response
from quorlite._nodes import find_pool
from quorlite._result import Result
from quorlite._session import Session
from quorlite._sql import scan_statement
from quorlite._values import Column, Parameters, bind_parameters

# A node sends a heartbeat every 2 seconds.
_SILENCE_MAX_S = 6.0
_RECONNECT_DELAY_S = 0.1

_log = logging.getLogger("quorlite")


class Watcher:
    """One live query. It has its own network connection, so the session can run other statements meanwhile."""

    def __init__(self, session: Session, sql: str, parameters: Parameters) -> None:
        statement = scan_statement(sql)
        self._body = b'{"stmt":%s}' % _hrana.encode_step(statement.sql, bind_parameters(statement, parameters))
        self._session = session
        self._client = FailoverClient(find_pool(session.settings.cluster), reads_locally=session.settings.reads_locally)
        self._response: Response | None = None
        # The cluster ID and the index of the latest message.
        self._position = "0"
        # The encoded columns and rows of the latest result.
        self._content = b""

    def close(self) -> None:
        self._client.close()

    def receive_result(self) -> Operation[Result]:
        """Waits for a result that differs from the previous result."""
        while True:
            line = yield from self._receive_line()
            message = _hrana.decode_with_rows(line.decode())
            if "error" in message:
                # If the error persists, the node rejects the next subscription.
                yield from self._disconnect()
                continue
            self._position = f"{message['cluster_id']}-{message['index']}"
            previous, self._content = self._content, line.partition(b'"columns":')[2]
            if self._content != previous:
                columns = tuple(map(Column, message["columns"], message["types"], strict=True))
                return Result(columns, deque(message["rows"]), may_have_invalid_text=True)

    def _receive_line(self) -> Operation[bytes]:
        """Returns the next message that is not a heartbeat."""
        while True:
            self._session.check_open()
            response = self._response = self._response or (yield from self._subscribe())
            if (end := response.body.find(b"\n")) >= 0:
                line = bytes(response.body[:end])
                del response.body[: end + 1]
                if line:
                    return line
            elif response.is_complete:
                yield from self._disconnect()
            else:
                try:
                    yield from response.receive_within(_SILENCE_MAX_S)
                except AttemptError as error:
                    _log.info("live query interrupted: %s", error)
                    self._client.pool.fail_over_from(response.node)
                    yield from self._disconnect()

    def _subscribe(self) -> Operation[Response]:
        settings = self._session.settings
        path = _hrana.add_consistency(f"/db/watch?after={self._position}", settings.consistency, settings.freshness)
        # A stream starts with a heartbeat of one byte. The retry timeout runs until the first result begins.
        request = Request(path, self._body, prefetch_bytes=2, is_local=settings.reads_locally)
        return self._client.send(request, settings.retry_timeout)

    def _disconnect(self) -> Operation[None]:
        self._response = None
        self._client.close()
        yield Sleep(_RECONNECT_DELAY_S)
