"""Runs queries at a consistency level other than `linearizable`.

Reads in the libSQL protocol are always linearizable, so these queries use `/db/query`. A query that this endpoint
cannot represent exactly uses the libSQL protocol instead. That is always correct, because no level is stronger.
"""

import base64
import json
import math
import re
from collections.abc import Sequence
from typing import Any

from quorlite._errors import make_error
from quorlite._failover import Request
from quorlite._result import PREFETCH_BYTES, Result, RowStream
from quorlite._settings import Settings
from quorlite._values import Column, Value

# The endpoint binds text of this form as a BLOB.
_BLOB_LITERAL = re.compile(r"\s*[xX]'[0-9A-Fa-f]*'\s*")

# Quotes inside JSON strings are escaped, so this cannot match a column name.
_ROWS_START = b',"values":['

_decode_json_at = json.JSONDecoder().raw_decode


def make_request(settings: Settings, baton: str | None, sql: str, values: Sequence[Value]) -> Request | None:
    """Returns the request for a query outside a transaction, or `None` if the query needs the libSQL protocol."""
    if settings.consistency == "linearizable" or not all(map(_is_representable, values)):
        return None
    try:
        # The baton wraps the state that `/db/query` accepts, including PRAGMAs and `last_insert_rowid()`.
        session = json.loads(base64.urlsafe_b64decode(f"{baton}=="))["s"]
    except (ValueError, LookupError, TypeError):
        return None
    path = f"/db/query?stored_values&blob_array&sqlite_code&level={settings.consistency}"
    if settings.freshness is not None:
        # To the server, 0 means that there is no limit.
        path += f"&freshness={max(round(settings.freshness * 1000), 1)}ms"
    statement = [sql, *(list(value) if isinstance(value, bytes) else value for value in values)]
    body = json.dumps([statement], ensure_ascii=False).encode()
    return Request(path, body, prefetch_bytes=PREFETCH_BYTES, headers=f"X-Quorlite-Session: {session}\r\n")


def _is_representable(value: Value) -> bool:
    if isinstance(value, str):
        return not _BLOB_LITERAL.fullmatch(value)
    return not (isinstance(value, float) and math.isinf(value))


class QueryStream(RowStream):
    """Parses `{"results":[{"columns":[…],"types":[…],"values":[ROW,ROW,…],"error":…}],"error":…}`."""

    def parse(self, body: bytearray, result: Result) -> bool:
        if not result.columns:
            start = body.find(_ROWS_START)
            if start < 0 and not self.response.is_complete:
                return False
            element = _parse_element(body if start < 0 else body[:start] + b"}]}")
            result.columns = [Column(*pair) for pair in zip(element["columns"], element["types"], strict=True)]
            if start < 0:
                return True
            del body[: start + len(_ROWS_START)]
        _parse_rows(body, result)
        if not self.response.is_complete:
            return False
        _parse_element(b'{"results":[{"values":[' + body)
        return True


def _parse_rows(body: bytearray, result: Result) -> None:
    # The body may end in the middle of a character. This error handler restores those bytes when encoding.
    text, position = body.decode(errors="surrogateescape"), 0
    while True:
        try:
            row, position = _decode_json_at(text, position + text.startswith(",", position))
        except ValueError:
            break
        result.rows.append([bytes(value) if isinstance(value, list) else value for value in row])
    body[:] = text[position:].encode(errors="surrogateescape")


def _parse_element(document: bytes | bytearray) -> Any:
    """Returns the only element of `results`, or raises the error in the document."""
    message = json.loads(document)
    for part in (message, *message["results"]):
        if "error" in part:
            raise make_error(part.get("sqlite_code", "SQLITE_ERROR"), part["error"])
    return message["results"][0]
