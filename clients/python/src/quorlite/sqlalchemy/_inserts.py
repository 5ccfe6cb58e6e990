"""Inserts many objects with automatic keys in few statements.

The ORM must know which key belongs to which object. SQLite does not guarantee that, so SQLAlchemy's own dialect sends
one INSERT per object, and each would hold the write lock for a round trip. In practice, the rows of one INSERT receive
consecutive keys in order. The dialect therefore inserts them under a savepoint, and checks that. If keys are missing or
irregular, e.g. because of a trigger, it rolls back to the savepoint and inserts one row at a time.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from sqlalchemy.dialects.sqlite.base import SQLiteExecutionContext

from quorlite._writes import BATCH_BYTES_MAX

_SAVEPOINT = "batched_insert"
# With fewer rows, the savepoint would cost the round trips that it saves.
_BATCHED_ROWS_MIN = 4
_VALUE_OVERHEAD_BYTES = 40


class InsertContext(SQLiteExecutionContext):
    """The execution of one statement, which checks the keys of a batched INSERT."""

    # The keys that the batches have returned, for as long as they are consecutive. `None` unless they are checked.
    _keys: list[int] | None = None

    def fetchall_for_returning(self, cursor: Any) -> Any:
        rows = cursor.fetchall()
        if self._keys is None:
            return rows
        for *_, key in rows:
            if not isinstance(key, int) or (self._keys and key != self._keys[-1] + 1):
                # SQLAlchemy sorts the rows by their keys, which may be NULL.
                return []
            self._keys.append(key)
        return rows

    def plan_inserts(self, rows: Sequence[Sequence[Any]], plan_batches: Callable[[], Iterator[Any]]) -> Iterator[Any]:
        """Yields the statements that insert `rows`. `plan_batches` divides them by the context's page size."""
        connection, dialect = self.root_connection, self.dialect
        page_size = self._choose_page_size(rows)
        is_batched = page_size > 1 and self._dbapi_connection._session.defer_begin_for_write()
        if is_batched:
            dialect.do_savepoint(connection, _SAVEPOINT)
            self._keys = []
            self._set_page_size(page_size)
            yield from plan_batches()
            has_all_keys, self._keys = len(self._keys) == len(rows), None
            if not has_all_keys:
                dialect.do_rollback_to_savepoint(connection, _SAVEPOINT)
            dialect.do_release_savepoint(connection, _SAVEPOINT)
            if has_all_keys:
                return
        self._set_page_size(1)
        for batch in plan_batches():
            # `rowcount` must not count a row twice.
            yield batch._replace(current_batch_size=0) if is_batched else batch

    def _choose_page_size(self, rows: Sequence[Sequence[Any]]) -> int:
        insert = self.compiled._insertmanyvalues  # type: ignore[union-attr]
        # In a batch, a subquery would not see the previous rows.
        has_subquery = "SELECT" in insert.single_values_expr.upper()
        if len(rows) < _BATCHED_ROWS_MIN or has_subquery or insert.includes_upsert_behaviors:
            return 1
        page_size = self.execution_options.get("insertmanyvalues_page_size", self.dialect.insertmanyvalues_page_size)
        return min(int(page_size), BATCH_BYTES_MAX // max(map(_estimate_bytes, rows)))

    def _set_page_size(self, page_size: int) -> None:
        self.execution_options = self.execution_options.union({"insertmanyvalues_page_size": page_size})


def _estimate_bytes(row: Sequence[Any]) -> int:
    lengths = (len(value) for value in row if isinstance(value, str | bytes | bytearray | memoryview))
    return (len(row) + 1) * _VALUE_OVERHEAD_BYTES + sum(lengths)
