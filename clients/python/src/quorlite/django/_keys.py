"""Reserves automatic primary keys for concurrent transactions, as a sequence does in PostgreSQL.

SQLite derives a key from the transaction's snapshot. If the last order is 41, two overlapping transactions both insert
order 42, and the second commit has a conflict. The backend therefore advances the table's `AUTOINCREMENT` counter
on a second connection, which commits immediately, and then inserts explicit keys. SQLite never generates a key at or
below that counter, so the keys stay reserved for every other client, even after a failover.

Invariants:

* Only a concurrent transaction reserves keys. In any other mode, the second connection could wait for the first
  connection's write lock.
* Keys are reserved for one statement. A cached key could be in use after a restore, or after the counter was reset.
* A transaction's keys increase, even if a restore or a migration resets the counter between two of its statements.
  Otherwise, it would receive a key twice, and `INSERT OR IGNORE` would drop the second row.
* The second connection cannot see the transaction's changes. SQLite generates the keys if those changes may include the
  schema, or a row of the same table whose key was not reserved.
"""

import contextlib
import re
import sqlite3
from collections.abc import Callable, Iterator

import quorlite
from quorlite._errors import make_retry_error
from quorlite._sql import Kind, scan_statement

# The largest key exceeds the counter after an UPDATE of a key. A trigger that inserts into the table may already have
# used the next keys in this transaction.
_RESERVE = (
    "UPDATE sqlite_sequence SET seq = max(seq, (SELECT coalesce(max(rowid), 0) FROM {table}), ?) + ?"
    " WHERE name = ? COLLATE NOCASE"
    " AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'trigger' AND regexpi(?, sql))"
    " RETURNING seq"
)


class KeyReservations:
    """The reservations of one Django connection. `connect` opens the second connection, in autocommit mode."""

    def __init__(self, connect: Callable[[], quorlite.Connection]) -> None:
        self._connect = connect
        self._connection: quorlite.Connection | None = None
        self._is_enabled = False
        # The tables in which the transaction may have keys that were not reserved, in upper case.
        self._excluded_tables: set[str] = set()
        self._last_keys_by_table: dict[str, int] = {}

    def begin_transaction(self, mode: str) -> None:
        self._is_enabled = mode == "CONCURRENT"
        self._excluded_tables.clear()
        self._last_keys_by_table.clear()

    def disable(self) -> None:
        """Lets SQLite generate all keys until the next transaction begins."""
        self._is_enabled = False

    def exclude_table(self, table: str) -> None:
        """Lets SQLite generate the keys of `table` until the next transaction begins."""
        self._excluded_tables.add(table.strip('"').upper())

    def observe_statement(self, sql: str) -> None:
        """Must be called with each statement of the first connection, including raw SQL."""
        if not self._is_enabled:
            return
        statement = scan_statement(sql)
        changes_schema = statement.kind is Kind.OTHER_WRITE and not statement.sql.upper().startswith("PRAGMA")
        is_control = statement.kind in (Kind.BEGIN, Kind.COMMIT, Kind.ROLLBACK)
        if changes_schema or is_control or "sqlite_sequence" in sql.lower():
            self.disable()
        elif statement.inserted_table:
            self.exclude_table(statement.inserted_table)

    @contextlib.contextmanager
    def reserve(self, table: str, count: int) -> Iterator[range | None]:
        """Yields `count` keys for the INSERT in the block, or `None` if SQLite must generate them."""
        table = table.strip('"')
        can_reserve = self._is_enabled and table.upper() not in self._excluded_tables
        last_key = self._advance_counter(table, count) if can_reserve else None
        if last_key is None:
            yield None
            return
        self._last_keys_by_table[table.upper()] = last_key
        try:
            yield range(last_key - count + 1, last_key + 1)
        finally:
            # `observe_statement` cannot distinguish this INSERT from an INSERT with the application's own keys.
            self._excluded_tables.discard(table.upper())

    def close(self) -> None:
        self.disable()
        connection, self._connection = self._connection, None
        if connection:
            connection.close()

    def _advance_counter(self, table: str, count: int) -> int | None:
        """Returns the new value of the table's counter, or `None` if it has no usable counter."""
        if self._connection is None:
            self._connection = self._connect()
        insert_pattern = rf"\bINTO(\W|--.*\n|/\*(.|\n)*\*/)+{re.sub('[^0-9A-Za-z_]', '.', table)}\W"
        parameters = (self._last_keys_by_table.get(table.upper(), 0), count, table, insert_pattern)
        try:
            cursor = self._connection.execute(_RESERVE.format(table=f'"{table}"'), parameters)
        except (quorlite.OutcomeUnknownError, quorlite.ResultLostError) as error:
            # At worst, the keys have a gap. These errors would tell the application not to repeat its transaction.
            raise make_retry_error(f"could not reserve keys for {table}; run the transaction again") from error
        except sqlite3.OperationalError as error:
            # The statement is invalid if the table has no row IDs, or if no table has AUTOINCREMENT.
            if getattr(error, "sqlite_errorname", None) == "SQLITE_ERROR":
                return None
            raise
        match cursor.fetchall():
            case [(int(last_key),)]:
                return last_key
        return None
