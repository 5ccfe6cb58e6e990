"""Encodes and decodes version 3 of Hrana, the libSQL protocol.

Queries use `/v3/cursor`, which streams rows. All other statements use `/v3/pipeline`, which reports the transaction
state. Every request contains a batch of steps, each of which runs only if the previous step succeeded. The server
stores nothing for a connection: each response contains a baton with the session's state, for the next request.

The parameter `plain_rows` makes the server send each row as a JSON array, e.g. `[1,2.0,"a",null]`, which the `json`
module decodes without any Python code. Only the values that JSON cannot represent are objects, e.g. `{"blob":"AAE="}`.
"""

import base64
import functools
import json
import math
import re
import sqlite3
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from quorlite._errors import make_retry_error, parse_error
from quorlite._http import Response
from quorlite._journal import Fingerprint
from quorlite._result import Result
from quorlite._settings import Consistency
from quorlite._values import Column, InvalidText, Value

PIPELINE_PATH = "/v3/pipeline?plain_rows"
CURSOR_PATH = "/v3/cursor?plain_rows"

# The server's limit is 32 MiB for the whole request, including the baton.
_STEP_BYTES_MAX = 32 * 1024 * 1024 - 64 * 1024

_IS_IN_TRANSACTION = b'{"type":"not","cond":{"type":"is_autocommit"}}'
_VISIBLE_STEP_FIELDS = ("cols", "rows", "affected_row_count", "last_insert_rowid")
_SKIPPED_MESSAGE = "the transaction was rolled back by an earlier error; run it again"

_encode_string = json.encoder.encode_basestring
_decode_json = json.JSONDecoder().raw_decode

_ROW_START = ord("[")
# A quote inside a string is escaped, so this matches only the objects that stand for values.
_VALUE_OBJECT = re.compile(r'\{"(?:blob|text|real)":')
# The lines around the rows are the same for each execution of a query. A longer line is not worth caching.
_CACHED_LINE_BYTES_MAX = 8192


def add_consistency(path: str, consistency: Consistency | None, freshness_s: float | None = None) -> str:
    """Appends the level, which the server applies to reads outside a transaction and to read-only transactions.

    Even the default level is sent, because the node's `-default-read-level` may be weaker.
    """
    path = f"{path}&level={consistency or 'linearizable'}"
    if freshness_s is None:
        return path
    # To the server, 0 means that there is no limit.
    return f"{path}&freshness={max(round(freshness_s * 1000), 1)}ms&freshness_strict"


def encode_step(sql: str, values: Sequence[Value] = ()) -> bytes:
    """Encodes a statement with its positional arguments. Raises `DataError` if it cannot fit in a request."""
    step = f'{{"sql":{_encode_string(sql)},"args":[{",".join(map(_encode_value, values))}]}}'.encode()
    if len(step) > _STEP_BYTES_MAX:
        raise sqlite3.DataError(
            f"the statement and its parameters need {len(step)} bytes, but a request is limited to 32 MiB; "
            "split the data into smaller values"
        )
    return step


def _encode_value(value: Value) -> str:
    if value is None:
        return '{"type":"null"}'
    if isinstance(value, str):
        return f'{{"type":"text","value":{_encode_string(value)}}}'
    if isinstance(value, int):
        return f'{{"type":"integer","value":"{value}"}}'
    if isinstance(value, float):
        # JSON has no infinity, but this number overflows to it.
        return f'{{"type":"float","value":{repr(value).replace("inf", "9e999") if math.isinf(value) else value}}}'
    return f'{{"type":"blob","base64":"{base64.b64encode(value).decode()}"}}'


def encode_batch(steps: Sequence[bytes], *, requires_transaction: bool) -> bytes:
    """Encodes a batch. With `requires_transaction`, nothing runs if the session's transaction has ended."""
    encoded = [b'{"condition":%s,"stmt":%s}' % (_IS_IN_TRANSACTION if requires_transaction else b"null", steps[0])]
    for previous, step in enumerate(steps[1:]):
        encoded.append(b'{"condition":{"type":"ok","step":%d},"stmt":%s}' % (previous, step))
    return b'{"steps":[%s]}' % b",".join(encoded)


def encode_pipeline(baton: str | None, batch: bytes) -> bytes:
    """Returns the body for `PIPELINE_PATH`."""
    requests = b'[{"type":"batch","batch":%s},{"type":"get_autocommit"}]' % batch
    return b'{"baton":%s,"requests":%s}' % (_encode_baton(baton), requests)


def encode_cursor(baton: str | None, batch: bytes) -> bytes:
    """Returns the body for `/v3/cursor`."""
    return b'{"baton":%s,"batch":%s}' % (_encode_baton(baton), batch)


def _encode_baton(baton: str | None) -> bytes:
    return b"null" if baton is None else _encode_string(baton).encode()


@dataclass
class PipelineResponse:
    """The outcome of a batch."""

    baton: str
    # `None` if the server ran out of memory for the response before it could report the state.
    is_autocommit: bool | None
    # The raw results of the steps that succeeded.
    steps: list[Mapping[str, Any]]
    error: sqlite3.Error | None = None
    # Whether the step that failed was executed, and only its rows are missing.
    is_result_lost: bool = False

    def add_to(self, fingerprint: Fingerprint) -> None:
        """Completes `fingerprint` with this response."""
        for step in self.steps:
            fingerprint.add(repr([step[name] for name in _VISIBLE_STEP_FIELDS]).encode())
        fingerprint.finish(self.error)


def parse_pipeline(body: bytes | bytearray) -> PipelineResponse:
    """Parses a response from `PIPELINE_PATH`. Raises `ValueError` or `LookupError` if it is malformed."""
    message = decode_with_rows(body.decode())
    batch, state = message["results"]
    response = PipelineResponse(message["baton"], state.get("response", {}).get("is_autocommit"), [])
    if batch["type"] == "error":
        response.error = parse_error(batch["error"])
        return response
    outcomes = batch["response"]["result"]
    for step, error in zip(outcomes["step_results"], outcomes["step_errors"], strict=True):
        if step is None:
            response.error = parse_error(error) if error else make_retry_error(_SKIPPED_MESSAGE)
            response.is_result_lost = bool(error) and error["code"] == "RESPONSE_TOO_LARGE"
            break
        response.steps.append(step)
    return response


def parse_step_result(step: Mapping[str, Any]) -> Result:
    """Returns the columns and rows of an element of `PipelineResponse.steps`."""
    return Result(_parse_columns(step["cols"]), deque(step["rows"]), may_have_invalid_text=True)


def parse_baton(response: Response) -> str:
    """Returns the baton in a response from either endpoint. It is always on the first line."""
    baton: str = _decode_json(response.body.partition(b"\n")[0].decode())[0]["baton"]
    return baton


class CursorParser:
    """Parses a response from `/v3/cursor`, which has one row or event per line. The query is the last step."""

    def __init__(self, step_count: int, fingerprint: Fingerprint | None) -> None:
        self.completed_steps = 0
        self._step_count = step_count
        self._fingerprint = fingerprint

    def parse(self, body: bytearray, result: Result) -> bool:
        """Moves the columns and all complete rows from `body` to `result`. Returns whether the result has ended."""
        end = body.rfind(b"\n") + 1
        lines = bytes(body[:end]).splitlines()
        del body[:end]
        if rows := [line for line in lines if line[0] == _ROW_START]:
            text = (b"[%s]" % b",".join(rows)).decode()
            result.rows.extend(decode_with_rows(text))
            result.may_have_invalid_text |= '{"text":' in text
        # The first line contains the baton, which differs in a replay.
        for line in lines if self._fingerprint else [line for line in lines if line[0] != _ROW_START]:
            is_visible = line[0] == _ROW_START or (
                not line.startswith(b'{"baton"') and self._handle_event(line, result)
            )
            if is_visible and self._fingerprint:
                self._fingerprint.add(line)
        is_finished = self.completed_steps == self._step_count
        if is_finished and self._fingerprint:
            self._fingerprint.finish(None)
        return is_finished

    def _handle_event(self, line: bytes, result: Result) -> bool:
        """Returns whether the event is part of what the application sees."""
        kind, content = _parse_cached_event(line) if len(line) <= _CACHED_LINE_BYTES_MAX else _parse_event(line)
        match kind:
            case "step_begin":
                result.columns = content
            case "step_end":
                self.completed_steps += 1
            case "step_error" | "error":
                error = parse_error(content)
                if self._fingerprint:
                    self._fingerprint.finish(error)
                raise error
            case "replication_index" if self.completed_steps < self._step_count:
                raise make_retry_error(_SKIPPED_MESSAGE)
            case _:
                return False
        return True


def _parse_event(line: bytes) -> tuple[str | None, Any]:
    """Returns the type of an event, and its columns or its error."""
    event = _decode_json(line.decode())[0]
    return event.get("type"), _parse_columns(event["cols"]) if "cols" in event else event.get("error")


_parse_cached_event = functools.lru_cache(maxsize=512)(_parse_event)


def _parse_columns(columns: Sequence[Mapping[str, Any]]) -> tuple[Column, ...]:
    return tuple(Column(column["name"], column["decltype"] or "") for column in columns)


def _parse_object(fields: dict[str, Any]) -> Any:
    match fields:
        case {"blob": data}:
            return base64.b64decode(data)
        case {"text": data}:
            return InvalidText(base64.b64decode(data))
        case {"real": number}:
            return float(number)
    return fields


_decode_json_with_objects = json.JSONDecoder(object_hook=_parse_object).raw_decode


def decode_with_rows(text: str) -> Any:
    return (_decode_json_with_objects if _VALUE_OBJECT.search(text) else _decode_json)(text)[0]
