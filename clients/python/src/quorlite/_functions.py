"""Tracks the functions and collations that an application registers, which the server cannot call.

Many libraries register functions on every connection and seldom use them. For example, peewee registers `date_part`.
A registration therefore succeeds, and only a statement that uses the name fails. That statement does not fail if the
server has a built-in of the same name, so such a registration causes a warning.
"""

import enum
import logging
import re
import sqlite3
import warnings
from collections.abc import Sequence
from typing import Any

from quorlite import _hrana
from quorlite._effects import Operation
from quorlite._failover import FailoverClient, Request
from quorlite._nodes import BuiltIn
from quorlite._settings import Settings

# The list is needed only for a warning, so an unavailable cluster should not delay the registration for long.
_LIST_RETRY_TIMEOUT_S = 1.0

_LIST_BUILT_INS = _hrana.encode_step(
    "SELECT 'function', lower(name), narg FROM pragma_function_list"
    " UNION SELECT 'collation', lower(name), -1 FROM pragma_collation_list"
)

_log = logging.getLogger("quorlite")


class Namespace(enum.Enum):
    """Scalar, aggregate and window functions share their names."""

    FUNCTION = "function"
    COLLATION = "collation"


# SQLite has no result code for these errors, and reports the name only in the message.
_UNKNOWN_NAME_MESSAGES = {
    Namespace.FUNCTION: "no such function: |unknown function: |wrong number of arguments to function ",
    Namespace.COLLATION: "no such collation sequence: ",
}


class Registry:
    """The registrations of one connection."""

    def __init__(self, client: FailoverClient, settings: Settings) -> None:
        self._client = client
        self._settings = settings
        self._names: set[tuple[Namespace, str, int]] = set()

    def register(self, namespace: Namespace, name: str, argument_count: int, callback: object) -> Operation[None]:
        """Records a registration, or removes it if `callback` is `None`. A negative count matches any count."""
        name = name.lower()
        key = (namespace, name, argument_count)
        if callback is None:
            self._names.discard(key)
            return
        self._names.add(key)
        built_ins = yield from self._list_built_ins()
        counts = [each.argument_count for each in built_ins if (each.namespace, each.name) == (namespace.value, name)]
        if any(count == argument_count or count < 0 or argument_count < 0 for count in counts):
            warnings.warn(
                f"SQL runs on the server, so it uses the built-in {namespace.value} {name} and not the Python code "
                "that was registered with this name",
                RuntimeWarning,
                stacklevel=1,
            )

    def add_hint(self, error: sqlite3.Error) -> None:
        """Extends the message of `error` if a statement has failed because it uses a registered name."""
        for namespace, name, _ in self._names:
            if re.search(rf"(?:{_UNKNOWN_NAME_MESSAGES[namespace]}){re.escape(name)}(?!\w)", str(error).lower()):
                error.args = (
                    f"{error}; SQL runs on the server, which cannot call a {namespace.value} that is registered in "
                    "Python, so load it there as an extension with -extensions-path",
                )
                return

    def _list_built_ins(self) -> Operation[Sequence[BuiltIn]]:
        """Requests the list once per cluster. The request has no baton, so it does not affect an open transaction."""
        pool = self._client.pool
        if pool.built_ins:
            return pool.built_ins
        body = _hrana.encode_pipeline(None, _hrana.encode_batch([_LIST_BUILT_INS], requires_transaction=False))
        path = _hrana.add_consistency(_hrana.PIPELINE_PATH, self._settings.consistency)
        request = Request(path, body, is_local=self._settings.reads_locally)
        try:
            received = yield from self._client.send(request, _LIST_RETRY_TIMEOUT_S)
            response = _hrana.parse_pipeline(received.body)
            if response.error:
                raise response.error
        except sqlite3.Error as error:
            _log.warning("could not check whether a registered name is built into the server: %s", error)
            return ()
        rows: Sequence[Any] = _hrana.parse_step_result(response.steps[0]).rows
        pool.built_ins = [BuiltIn(*row) for row in rows]
        return pool.built_ins
