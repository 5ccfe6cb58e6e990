"""The state of one connection: its baton, its transaction, and the rules for beginning transactions implicitly.

Invariants:

* Once a transaction has been lost, every statement fails until the application ends the transaction. Otherwise the
  remaining statements would be committed without the earlier ones.
* `commit` returns only if the transaction has committed. `rollback` always ends the transaction.
* A request that is interrupted does not leave a transaction holding the write lock.
* An interrupted `commit` ends the transaction. A statement that follows it first waits for the outcome, so that the
  transaction cannot commit after that statement has run.
* A transaction belongs to the process that began it. In a forked child, it counts as aborted.
* A transaction whose node was lost is replayed at most once, and continues only if the application cannot tell the
  difference. The replayed statements never commit. See `_journal`.
* A deferred BEGIN is sent with the next statement. If that request fails and leaves no transaction open, the
  transaction counts as lost, so no statement runs outside it. As in SQLite, INSERT OR ROLLBACK ends it instead.
* Every request that can read or write data is reported to the session's page, if it has one. See `_page`.
"""

import contextlib
import copy
import enum
import json
import logging
import os
import sqlite3
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, cast

from quorlite import _hrana
from quorlite._effects import CleanUp, Operation
from quorlite._errors import (
    OutcomeUnknownError,
    ResultLostError,
    RetryTransactionError,
    UnavailableError,
    is_transaction_lost,
    make_retry_error,
)
from quorlite._failover import FailoverClient, Request
from quorlite._functions import Registry
from quorlite._http import AttemptError, Response
from quorlite._journal import Batch, BatchKind, Fingerprint, Journal
from quorlite._nodes import Node, NodeBinding, NodePool, find_pool
from quorlite._page import Page, find_no_page
from quorlite._result import PREFETCH_BYTES, Result, RowStream
from quorlite._settings import Settings
from quorlite._sql import Kind, Statement, scan_script, scan_statement
from quorlite._values import Parameters, WithheldRowId, bind_parameters
from quorlite._writes import PendingWrites

LEGACY_TRANSACTION_CONTROL = -1

TRANSACTION_MODES = ("DEFERRED", "IMMEDIATE", "EXCLUSIVE", "CONCURRENT")

# A transaction that never receives its ROLLBACK is aborted by the server, so there is no need to try for long.
_ROLLBACK_RETRY_TIMEOUT_S = 1.0

_BEGIN = _hrana.encode_step("BEGIN")
_BEGIN_DEFERRED = _hrana.encode_step("BEGIN DEFERRED")
_BEGIN_IMMEDIATE = _hrana.encode_step("BEGIN IMMEDIATE")
_BEGIN_CONCURRENT = _hrana.encode_step("BEGIN CONCURRENT")
_WRITE_LOCK = _hrana.encode_step("PRAGMA write_lock")
_COMMIT = _hrana.encode_step("COMMIT")
_ROLLBACK = _hrana.encode_step("ROLLBACK")

_WRITES = (Kind.DML, Kind.OTHER_WRITE)

_log = logging.getLogger("quorlite")


class _State(enum.Enum):
    IDLE = enum.auto()
    OPEN = enum.auto()
    # The transaction can no longer commit, but the application has not ended it yet.
    ABORTED = enum.auto()
    # COMMIT was sent, and its outcome is unknown.
    IN_DOUBT = enum.auto()


class Session:
    """The protocol core of a connection. Its operations must not overlap."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.isolation_level = check_isolation_level(settings.isolation_level)
        self.autocommit = check_autocommit(settings.autocommit)
        # With `autocommit=False`, whether a plain query begins a transaction, and whether transactions are concurrent.
        # The SQLAlchemy dialect implements its isolation levels with these.
        self.begins_on_query = True
        self.is_concurrent = False
        # Until the next commit or rollback, makes a plain query begin a transaction too, and selects its mode, unless
        # this is empty.
        self.next_mode: str | None = None
        # Returns the page to which the session's current statement belongs.
        self.find_page: Callable[[], Page | None] = find_no_page
        self.last_insert_rowid = 0
        # Unlike `total_changes()`, this needs no request, but does not include the changes of triggers.
        self.changed_rows = 0
        self.is_closed = False
        self._reads_locally = settings.reads_locally
        self._client = FailoverClient(find_pool(settings.cluster), reads_locally=self._reads_locally)
        self.registry = Registry(self._client, settings)
        self._cursor_path = _hrana.add_consistency(_hrana.CURSOR_PATH, settings.consistency, settings.freshness)
        self._pipeline_path = _hrana.add_consistency(_hrana.PIPELINE_PATH, settings.consistency, settings.freshness)
        self._state = _State.IDLE
        # The BEGIN of a transaction that has had no statement yet. The state is still `IDLE`.
        self._deferred_begin: bytes | None = None
        # The node that sent the last response, on which an open transaction continues.
        self._last_node: NodeBinding | None = None
        # Whether a local read began the open transaction, which then needs no leader.
        self._is_transaction_local = False
        self._baton: str | None = None
        # The last baton without a transaction, from which the session continues if it cannot send ROLLBACK.
        self._idle_baton: str | None = None
        # `None` unless a transaction is open and can be replayed.
        self._journal: Journal | None = None
        # Whether SAVEPOINT began the transaction, so that RELEASE may commit it.
        self._began_with_savepoint = False
        # Whether the previous call was a commit that ended its transaction without effect. With `sqlite3`, applications
        # repeat a commit that failed with "database is locked". That must not look like a success here.
        self._has_commit_failed = False
        # Whether the previous call, e.g. the end of a `with` block, discarded a transaction that was in doubt. Another
        # commit cannot determine its outcome, and must not look like a success either.
        self._is_outcome_lost = False
        # The COMMIT of the previous call, if that call was interrupted after the request may have been sent.
        self._interrupted_commit: Request | None = None
        # The request that is in flight, or whose failure has interrupted the transaction.
        self._unanswered_request: Request | None = None
        # The state of a running `executemany`.
        self._writes: PendingWrites | None = None
        self._is_commit_forbidden = False
        self._process_id = os.getpid()

    @property
    def in_transaction(self) -> bool:
        """Whether a transaction has begun on the server, and the application has not ended it."""
        return self._state is not _State.IDLE

    @property
    def has_transaction(self) -> bool:
        """Like `in_transaction`, but also true if the transaction's BEGIN is still deferred."""
        return self.in_transaction or self._deferred_begin is not None

    @property
    def shows_transaction(self) -> bool:
        """Like `has_transaction`, as the iterator of a running `executemany` would see it in `sqlite3`."""
        if not self._writes:
            return self.has_transaction
        if self._writes.is_autocommit:
            return self.has_transaction and not self._writes.has_begun
        return self.has_transaction or bool(self._writes.steps)

    def check_open(self) -> None:
        """Raises `ProgrammingError` if the session is closed."""
        if self.is_closed:
            raise sqlite3.ProgrammingError("Cannot operate on a closed database.")

    def open(self) -> Operation[None]:
        """Checks the credentials and applies the settings. The first session of a process also discovers the nodes."""
        pool, settings = self._client.pool, self.settings
        try:
            if not pool.is_initialized:
                yield from self._client.find_first_node(settings.retry_timeout)
            foreign_keys = settings.foreign_keys
            if foreign_keys is None:
                foreign_keys = yield from _fetch_foreign_keys_setting(self._client, settings)
            pragmas = [f"PRAGMA foreign_keys={foreign_keys:d}"]
            if settings.timeout is not None:
                pragmas.append(f"PRAGMA busy_timeout={min(round(settings.timeout * 1000), 2**31 - 1)}")
            steps = [_hrana.encode_step(pragma) for pragma in pragmas]
            yield from self._send_batch(Batch(steps, BatchKind.UNCOMMITTED, is_local=self._reads_locally))
            if not pool.is_initialized and pool.can_discover:
                yield from self._client.discover()
            pool.is_initialized = True
        except BaseException:
            self._client.close()
            raise

    def close(self) -> Operation[None]:
        """Rolls back any transaction, and closes the network connections."""
        try:
            yield from self._roll_back_if_open()
        finally:
            self.is_closed = True
            self._client.close()

    def abandon(self) -> Operation[None] | None:
        """Closes the session without I/O. Returns the operation that rolls back its transaction, if there is one."""
        rollback = self.make_rollback()
        self.is_closed = True
        self._forget_transaction()
        self._client.close()
        return rollback

    def disconnect(self) -> None:
        """Closes the network connections, which makes the server cancel a running statement."""
        self._client.close()

    def make_rollback(self) -> Operation[None] | None:
        """Returns the operation that rolls back the open transaction, or one that a request in flight may begin.

        This does not change the session, so it may be called while another thread is in the middle of an operation.
        """
        if self._process_id != os.getpid():
            return None
        if self.in_transaction:
            return _roll_back_in_background(self._client.pool, self._baton)
        request = self._unanswered_request
        if request and request.may_have_run and request.may_begin:
            return _resolve_in_background(self._client.pool, copy.copy(request))
        return None

    def execute(self, sql: str, parameters: Parameters) -> Operation[Result]:
        """Runs one statement, after an implicit BEGIN if the transaction mode requires one."""
        self.check_open()
        if self._writes:
            yield from self._send_writes()
        statement = scan_statement(sql)
        return (yield from self._execute(statement, parameters, self._choose_begin(statement)))

    def execute_many(self, sql: str, parameter_sets: Iterable[Parameters]) -> Operation[Result]:
        """Runs a DML statement for each set of parameters. Without a transaction, applies all of them or none."""
        yield from self._send_writes()
        yield from self._prepare_for_statement()
        statement = scan_statement(sql)
        if statement.kind is not Kind.DML:
            raise sqlite3.ProgrammingError("executemany() can only execute DML statements.")
        steps = (_hrana.encode_step(statement.sql, bind_parameters(statement, each)) for each in parameter_sets)
        if self.in_transaction or self._choose_begin(statement):
            writes = PendingWrites(self._choose_begin(statement), self._deferred_begin)
            return Result(changes=(yield from self._run_writes(steps, writes)))
        writes = PendingWrites([_BEGIN_IMMEDIATE], is_autocommit=True)
        try:
            changes = yield from self._run_writes(steps, writes)
            if not self.in_transaction:
                writes.check_may_end()
            if writes.has_begun:
                yield from self.commit()
        except BaseException as error:
            if writes.has_begun:
                yield from self._roll_back_after(error)
            raise
        return Result(changes=changes)

    def execute_script(self, sql: str) -> Operation[Result]:
        """Runs statements in order, and stops at the first error."""
        self.check_open()
        yield from self._send_writes()
        statements = scan_script(sql)
        if self.autocommit == LEGACY_TRANSACTION_CONTROL and self.has_transaction:
            yield from self.commit()
        start = 0
        while start < len(statements):
            end = start
            while self._state is _State.OPEN and end < len(statements) and statements[end].kind in _WRITES:
                end += 1
            if end > start:
                # Inside a transaction, consecutive writes can share a request.
                steps = (_hrana.encode_step(each.sql) for each in statements[start:end])
                yield from self._run_writes(steps, PendingWrites([]))
            else:
                begin = (
                    self._choose_begin(statements[start]) if self.autocommit is False or self._deferred_begin else []
                )
                result = yield from self._execute(statements[start], (), begin)
                yield from result.skip_rows()
            start = max(end, start + 1)
        return Result()

    def begin_repeatable_transaction(self, mode: str) -> Operation[None]:
        """Begins the transaction of `run_transaction`, which must not include statements that it cannot repeat."""
        yield from self._send_writes()
        if self.has_transaction:
            raise sqlite3.ProgrammingError("cannot call run_transaction() in a transaction; commit or roll back first")
        yield from self.execute(f"BEGIN {check_transaction_mode(mode)}", ())

    def defer_begin(self, mode: str) -> Operation[None]:
        """Begins a transaction whose BEGIN is sent with its first statement, or never if it has no statement."""
        yield from self._prepare_for_statement()
        if self.has_transaction:
            raise sqlite3.OperationalError("cannot start a transaction within a transaction")
        self._deferred_begin = _hrana.encode_step(f"BEGIN {mode}")

    def defer_begin_for_write(self) -> bool:
        """Makes the next statement begin the transaction that a write would begin. Returns whether there is one."""
        self._disown_inherited_transaction()
        if begin := self._choose_begin(scan_statement("INSERT")):
            [self._deferred_begin] = begin
        return self.has_transaction

    @contextlib.contextmanager
    def forbid_commit(self) -> Iterator[None]:
        """Makes `commit()` fail inside the block, because a retry of the block would repeat committed writes."""
        self._is_commit_forbidden = True
        try:
            yield
        finally:
            self._is_commit_forbidden = False

    def commit(self) -> Operation[None]:
        """Commits any transaction. After `OutcomeUnknownError` or an interruption, another call reports the outcome."""
        self.check_open()
        self._disown_inherited_transaction()
        if self._is_commit_forbidden:
            raise sqlite3.ProgrammingError(
                "cannot commit inside run_transaction(); do not use commit(), executescript() or `with connection:`"
            )
        yield from self._send_writes()
        self.next_mode = self._deferred_begin = None
        if self._is_outcome_lost:
            raise OutcomeUnknownError(
                "could not determine whether the previous transaction was committed; "
                "check the data before you repeat it"
            )
        if self._interrupted_commit:
            self._has_commit_failed = not (yield from self._resolve_commit(self._interrupted_commit))
        if self._state is _State.ABORTED or self._has_commit_failed:
            yield from self.rollback()
            self._has_commit_failed = True
            raise make_retry_error("could not commit, because the transaction was aborted earlier; run it again")
        try:
            if self.in_transaction:
                yield from self._run_with_replay(self._send_batch, Batch([_COMMIT], BatchKind.MAY_COMMIT))
        except sqlite3.Error:
            self._has_commit_failed = not self.in_transaction
            raise
        except BaseException:
            self._end_interrupted_commit()
            raise

    def rollback(self) -> Operation[None]:
        """Ends any transaction. It cannot commit without a COMMIT, so a failure of the request is not an error."""
        self.check_open()
        self._disown_inherited_transaction()
        self._forget_previous_commit()
        if self._writes:
            self._writes.roll_back()
        self.next_mode = self._deferred_begin = None
        if self._state is _State.IDLE:
            return
        baton, node = self._baton, self._find_transaction_node()
        self._forget_transaction()
        try:
            self._baton = self._idle_baton = (yield from _roll_back(self._client, baton, node)) or self._idle_baton
        except BaseException:
            yield CleanUp(_roll_back_in_background(self._client.pool, baton))
            raise

    def end_block(self, error_class: type[BaseException] | None) -> Operation[None]:
        """Ends the transaction of a `with` block that raised `error_class`, or that succeeded if it is `None`."""
        # A block without statements must not report the outcome of an earlier block.
        self._is_outcome_lost = False
        try:
            if error_class is None:
                yield from self.commit()
        except BaseException as error:
            # The transaction is still open after some errors, e.g. the violation of a deferred foreign key.
            yield from self._roll_back_after(error)
            raise
        yield from self._roll_back_if_open()

    def count_total_changes(self) -> Operation[int]:
        """Returns the value of `total_changes()`, without beginning a transaction."""
        result = yield from self._execute(scan_statement("SELECT total_changes()"), (), [])
        return cast(int, result.rows[0][0])

    def _roll_back_after(self, error: BaseException) -> Operation[None]:
        if not self.in_transaction and not isinstance(error, sqlite3.Error):
            # An interrupted commit has ended the transaction, and another commit can still report its outcome.
            return
        was_in_doubt = self._state is _State.IN_DOUBT
        if isinstance(error, Exception):
            yield from self._roll_back_if_open()
        else:
            # The caller was interrupted, and must not wait.
            rollback = self.make_rollback()
            self._forget_transaction()
            if rollback:
                yield CleanUp(rollback)
        self._is_outcome_lost = was_in_doubt

    def _roll_back_if_open(self) -> Operation[None]:
        if not self.is_closed:
            yield from self.rollback()

    def _forget_transaction(self) -> None:
        self._state, self._baton, self._journal = _State.IDLE, self._idle_baton, None
        self._unanswered_request = self._deferred_begin = None

    def _find_transaction_node(self) -> Node | None:
        return self._last_node.find_node() if self.in_transaction and self._last_node else None

    def _disown_inherited_transaction(self) -> None:
        """Drops the parent's baton in a forked child, whose `close()` or `with` block would end the transaction."""
        if self._process_id == os.getpid():
            return
        was_in_transaction = self.has_transaction
        self._forget_transaction()
        self._process_id, self._interrupted_commit = os.getpid(), None
        if was_in_transaction:
            self._state = _State.ABORTED

    def _forget_previous_commit(self) -> None:
        self._has_commit_failed = self._is_outcome_lost = False
        self._interrupted_commit = None

    def _end_interrupted_commit(self) -> None:
        # `_send` or `_replay` has already started the rollback, which has no effect if the COMMIT arrives first.
        if self._state is _State.IN_DOUBT and self._unanswered_request:
            self._interrupted_commit = self._unanswered_request
            self._forget_transaction()
        elif self._state is _State.ABORTED:
            self._has_commit_failed = True
            self._forget_transaction()

    def _resolve_commit(self, request: Request) -> Operation[bool]:
        """Returns whether an interrupted COMMIT was applied, and prevents it from being applied later.

        Raises `OutcomeUnknownError` if the cluster is unavailable, or no longer knows the outcome.
        """
        request.forbid_execution()
        if page := self.find_page():
            page.observe(self._client.pool, None)
        response = _hrana.parse_pipeline((yield from self._client.send(request, self.settings.retry_timeout)).body)
        if isinstance(response.error, OutcomeUnknownError):
            raise response.error
        self._interrupted_commit = None
        if response.is_autocommit:
            self._baton = self._idle_baton = response.baton
        return response.error is None

    def _prepare_for_statement(self) -> Operation[None]:
        self.check_open()
        self._disown_inherited_transaction()
        if self._interrupted_commit:
            try:
                yield from self._resolve_commit(self._interrupted_commit)
            except OutcomeUnknownError as error:
                # The application did not wait for the outcome, and this error would seem to be about its statement.
                _log.info("could not resolve an interrupted commit: %s", error)
        self._forget_previous_commit()
        if self._state is _State.ABORTED:
            raise make_retry_error("the transaction was aborted and had no effect; roll it back and run it again")
        if self._state is _State.IN_DOUBT:
            raise sqlite3.OperationalError(
                "the outcome of the previous commit is unknown; call commit() again to determine it, or rollback() "
                "to continue without knowing it"
            )

    def _choose_begin(self, statement: Statement) -> list[bytes]:
        """Returns the step that begins a transaction implicitly for `statement`, or an empty list."""
        if self._deferred_begin == _BEGIN_DEFERRED and statement.kind is Kind.DML:
            # The write would wait for the lock anyway. If the leader changes during that wait, BEGIN IMMEDIATE moves to
            # the new leader, whereas a deferred transaction continues without the lock, and can conflict at COMMIT.
            return [_BEGIN_IMMEDIATE]
        if self._deferred_begin:
            return [self._deferred_begin]
        if self.in_transaction or self.autocommit is True:
            return []
        needs_lock = statement.kind in _WRITES or statement.is_for_update
        if self.autocommit is False:
            is_isolated_query = statement.kind is Kind.QUERY and (self.begins_on_query or self.next_mode is not None)
            should_begin = needs_lock or is_isolated_query or statement.kind is Kind.SAVEPOINT
        else:
            # `sqlite3` does not recognize DML after a prefix such as WITH, so it commits the statement immediately.
            is_dml = statement.kind is Kind.DML and not statement.has_prefix
            should_begin = self.isolation_level is not None and (is_dml or statement.is_for_update)
        if not should_begin:
            return []
        mode = self.next_mode or ("CONCURRENT" if self.is_concurrent else self.isolation_level)
        if mode == "CONCURRENT":
            return [_BEGIN_CONCURRENT]
        return [_BEGIN_IMMEDIATE if needs_lock or mode in ("IMMEDIATE", "EXCLUSIVE") else _BEGIN]

    def _execute(self, statement: Statement, parameters: Parameters, begin: list[bytes]) -> Operation[Result]:
        values, kind = bind_parameters(statement, parameters), statement.kind
        if kind is Kind.EMPTY:
            return Result()
        if self.has_transaction and kind in (Kind.COMMIT, Kind.ROLLBACK):
            yield from self.commit() if kind is Kind.COMMIT else self.rollback()
            return Result()
        if statement.is_plain_begin and not self.has_transaction:
            yield from self.defer_begin("DEFERRED")
            return Result()
        yield from self._prepare_for_statement()
        is_autocommit = not self.in_transaction and not begin
        if not self.in_transaction:
            self._began_with_savepoint = is_autocommit and kind is Kind.SAVEPOINT
        lock = [_WRITE_LOCK] if statement.is_for_update and self.has_transaction else []
        steps = [*begin, *lock, _hrana.encode_step(statement.sql, values)]
        if kind is Kind.QUERY:
            query = Batch(steps, BatchKind.QUERY)
            return (
                yield from self._send_query(query) if is_autocommit else self._run_with_replay(self._send_query, query)
            )
        if is_autocommit:
            may_commit = kind in (*_WRITES, Kind.STANDALONE)
        else:
            may_commit = kind is Kind.RELEASE and self._began_with_savepoint
        batch = Batch(steps, BatchKind.MAY_COMMIT if may_commit else BatchKind.UNCOMMITTED)
        batch.is_local = is_autocommit and statement.can_run_locally and self._reads_locally
        step = (yield from self._run_with_replay(self._send_batch, batch))[-1]
        result = _hrana.parse_step_result(step)
        result.changes = step["affected_row_count"] if kind is Kind.DML else -1
        self.changed_rows += max(result.changes, 0)
        return result

    def _run_writes(self, steps: Iterable[bytes], writes: PendingWrites) -> Operation[int]:
        """Runs `steps` in the open transaction, or in one that `writes` begins. Returns the number of changed rows."""
        outer, self._writes = self._writes, writes
        try:
            for step in steps:
                if writes.error or not writes.has_room_for(step):
                    yield from self._send_writes()
                writes.add(step)
        except Exception:
            # If the iterator fails, `sqlite3` has already run the earlier steps.
            yield from self._send_writes()
            raise
        else:
            yield from self._send_writes()
        finally:
            self._writes = outer
        self.changed_rows += writes.changes
        return writes.changes

    def _send_writes(self) -> Operation[None]:
        """Sends the rows that `executemany` has read so far. Its iterator may be about to use the connection."""
        writes = self._writes
        if writes and writes.error:
            raise writes.error
        if not (writes and writes.steps):
            return
        batch = writes.take_steps()
        try:
            yield from self._prepare_for_statement()
            if not self.in_transaction:
                batch, self._began_with_savepoint = [*writes.choose_begin(self._deferred_begin), *batch], False
            results = yield from self._run_with_replay(self._send_batch, Batch(batch, BatchKind.UNCOMMITTED))
        except Exception as error:
            # The iterator may catch this error, but `executemany` must fail too.
            writes.error = error
            raise
        writes.changes += sum(result["affected_row_count"] for result in results)

    def _run_with_replay[T](self, send: Callable[[Batch], Operation[T]], batch: Batch) -> Operation[T]:
        """Calls `send(batch)`. If that reports the loss of the transaction, replays it and calls `send` again."""
        has_deferred_begin, self._deferred_begin = self._deferred_begin is not None, None
        try:
            return (yield from self._send_or_replay(send, batch))
        except sqlite3.IntegrityError:
            # BEGIN has succeeded. If the transaction has ended, a statement such as INSERT OR ROLLBACK has ended it.
            raise
        except BaseException:
            if has_deferred_begin and self._state is _State.IDLE:
                self._state = _State.ABORTED
            raise

    def _send_or_replay[T](self, send: Callable[[Batch], Operation[T]], batch: Batch) -> Operation[T]:
        if self.settings.replay and not self.in_transaction and batch.kind is not BatchKind.MAY_COMMIT:
            self._journal = Journal(self._baton)
        if self._journal and not self._journal.append(batch):
            self._journal = None
        try:
            return (yield from send(batch))
        except RetryTransactionError as error:
            journal, self._journal = self._journal, None
            if not (journal and is_transaction_lost(error) and journal.can_replay()):
                raise
            if not (yield from self._replay(journal)):
                _log.info("could not replay a lost transaction with the same results")
                raise
        except sqlite3.Error:
            # A COMMIT that has failed, e.g. on a deferred foreign key, could succeed in a replay.
            if batch.kind is BatchKind.MAY_COMMIT:
                self._journal = None
            raise
        finally:
            if self._state is not _State.OPEN:
                self._journal = None
        _log.info("replayed a lost transaction")
        # The batch may have crashed the lost node.
        return (yield from send(Batch(batch.steps, batch.kind, batch.is_local, node_failures=1)))

    def _replay(self, journal: Journal) -> Operation[bool]:
        """Runs all but the last batch of `journal` in a new transaction. Rolls it back unless all results match."""
        # If the replay fails, the session continues from here, with the PRAGMAs that the transaction has set.
        lost_state = self._state
        lost_session = self._baton, self._idle_baton, self.last_insert_rowid
        self._idle_baton = journal.baton
        self._forget_transaction()
        try:
            for batch in journal.batches[:-1]:
                if not (yield from self._repeat(batch)):
                    yield from self.rollback()
                    self._state = lost_state
                    self._baton, self._idle_baton, self.last_insert_rowid = lost_session
                    return False
        except BaseException:
            # Without an open transaction, a later commit() would report success.
            was_open, self._state = self._state is _State.OPEN, _State.ABORTED
            replay_baton = self._baton
            self._baton, self._idle_baton, self.last_insert_rowid = lost_session
            if was_open:
                yield CleanUp(_roll_back_in_background(self._client.pool, replay_baton))
            raise
        return True

    def _repeat(self, original: Batch) -> Operation[bool]:
        """Sends the steps of `original` again. Returns whether the results are the same."""
        fingerprint = Fingerprint()
        # An error is part of the fingerprint, and a request without a response leaves the fingerprint incomplete.
        with contextlib.suppress(sqlite3.Error):
            if original.kind is BatchKind.QUERY:
                result = yield from self._send_query(Batch(original.steps, original.kind, fingerprint=fingerprint))
                yield from result.skip_rows()
            else:
                # A RELEASE in the journal has succeeded without committing, so its savepoint is an inner one.
                batch = Batch(original.steps, BatchKind.UNCOMMITTED, original.is_local, fingerprint=fingerprint)
                yield from self._send_batch(batch)
        return self._state is _State.OPEN and fingerprint.matches(original.fingerprint)

    def _send_query(self, batch: Batch) -> Operation[Result]:
        # Outside a transaction, only BEGIN can precede the query.
        begins_transaction = not self.in_transaction and len(batch.steps) > 1
        body = _hrana.encode_cursor(
            self._baton, _hrana.encode_batch(batch.steps, requires_transaction=self.in_transaction)
        )
        request = Request(self._cursor_path, body, may_begin=begins_transaction, prefetch_bytes=PREFETCH_BYTES)
        is_autocommit = not self.in_transaction and not begins_transaction
        request.is_local = is_autocommit and self._reads_locally
        pool, node, sent_at = self._client.pool, None, time.monotonic()
        page = self.find_page() if is_autocommit and self.settings.consistency is None else None
        if page:
            node = pool.choose_node()
            request.page_level = page.find_level(pool, node)
        response = yield from self._send(request, batch, node)
        self._baton = _hrana.parse_baton(response)
        if begins_transaction:
            self._state = _State.OPEN
        parser = _hrana.CursorParser(len(batch.steps), batch.fingerprint)
        try:
            result = yield from RowStream(response, parser.parse, self._translate_read_error).start()
        except sqlite3.Error:
            if begins_transaction and not parser.completed_steps:
                # BEGIN itself has failed.
                self._forget_transaction()
            raise
        if page and request.page_level is None:
            page.confirm(pool, response, sent_at)
        return result

    def _translate_read_error(self, error: Exception) -> Exception:
        if isinstance(error, AttemptError):
            message = f"could not receive the rest of the result from {error}"
            if not self.in_transaction:
                return UnavailableError(f"{message}; run the query again")
            error = make_retry_error(f"{message}; run the transaction again")
        if isinstance(error, RetryTransactionError) and self._state is _State.OPEN:
            self._state = _State.ABORTED
        return error

    def _send_batch(self, batch: Batch) -> Operation[list[Mapping[str, Any]]]:
        """Runs the steps until one fails, and updates the state. Returns their raw results."""
        may_commit = batch.kind is BatchKind.MAY_COMMIT
        # An unconditional COMMIT is what lets the server look up the outcome of an earlier COMMIT.
        steps = _hrana.encode_batch(batch.steps, requires_transaction=self.in_transaction and not may_commit)
        body = _hrana.encode_pipeline(self._baton, steps)
        request = Request(
            self._pipeline_path, body, may_commit=may_commit, may_begin=not may_commit, is_local=batch.is_local
        )
        request.may_have_run = self._state is _State.IN_DOUBT
        response = _hrana.parse_pipeline((yield from self._send(request, batch)).body)
        if batch.fingerprint:
            response.add_to(batch.fingerprint)
        for step in response.steps:
            if step["last_insert_rowid"] is not None:
                self.last_insert_rowid = int(step["last_insert_rowid"])
            elif step.get("row_id_withheld"):
                # `lastrowid` keeps the type annotation that it has in `sqlite3`.
                self.last_insert_rowid = cast(int, WithheldRowId())
        self._update_state(response, may_commit=may_commit)
        if response.is_result_lost:
            raise ResultLostError(f"{response.error}; do not run the statement again")
        if response.error:
            raise response.error
        return response.steps

    def _update_state(self, response: _hrana.PipelineResponse, *, may_commit: bool) -> None:
        error, was_in_transaction = response.error, self.in_transaction
        if isinstance(error, OutcomeUnknownError) and was_in_transaction and may_commit:
            # Keep the old baton, with which COMMIT can be repeated.
            self._state = _State.IN_DOUBT
            return
        self._baton = response.baton
        # A write outside a transaction cannot begin one, even if the server could not report the state.
        is_autocommit = response.is_autocommit or (may_commit and not was_in_transaction)
        if is_autocommit:
            self._idle_baton = response.baton
        is_lost = isinstance(error, RetryTransactionError | OutcomeUnknownError)
        if is_autocommit:
            # If the server has ended the transaction, the application still has to.
            self._state = _State.ABORTED if is_lost and was_in_transaction and not may_commit else _State.IDLE
        else:
            self._state = _State.ABORTED if is_lost or response.is_autocommit is None else _State.OPEN

    def _send(self, request: Request, batch: Batch, node: Node | None = None) -> Operation[Response]:
        """Sends `request`. Without a response, aborts the transaction, because its baton is then out of date."""
        request.node_failures = batch.node_failures
        if self.in_transaction:
            request.is_local = self._is_transaction_local
        else:
            self._is_transaction_local = request.is_local
        self._unanswered_request = request
        pool, page = self._client.pool, None if request.is_local else self.find_page()
        node = node or self._find_transaction_node()
        try:
            response = yield from self._client.send(request, self.settings.retry_timeout, node)
        except BaseException as error:
            if page:
                page.observe(pool, None)
            if not self.in_transaction:
                self._unanswered_request = None
                if request.may_have_run and (request.may_begin or request.may_commit):
                    yield CleanUp(_resolve_in_background(pool, request))
                raise
            self._state = _State.IN_DOUBT if request.may_commit and request.may_have_run else _State.ABORTED
            # After a timeout, leave a transaction in doubt alone, so that another COMMIT can still succeed.
            if not isinstance(error, OutcomeUnknownError):
                yield CleanUp(_roll_back_in_background(pool, self._baton))
            raise
        self._unanswered_request = None
        self._last_node = response.node.bind()
        if page:
            page.observe(pool, None if request.has_failed else response)
        batch.node_failures = request.node_failures
        return response


def check_isolation_level(level: object) -> str | None:
    """Returns the normalized `isolation_level`, or raises `ValueError`."""
    if level is None:
        return None
    if not isinstance(level, str) or level.upper() not in ("", *TRANSACTION_MODES):
        raise ValueError("isolation_level must be None, '', 'DEFERRED', 'IMMEDIATE', 'EXCLUSIVE' or 'CONCURRENT'")
    return level.upper()


def check_transaction_mode(mode: object) -> str:
    """Returns the normalized `mode` of a `run_transaction` function, or raises `ValueError`."""
    if not isinstance(mode, str) or mode.upper() not in TRANSACTION_MODES:
        raise ValueError("mode must be 'DEFERRED', 'IMMEDIATE', 'EXCLUSIVE' or 'CONCURRENT'")
    return mode.upper()


def check_autocommit(autocommit: object) -> bool | int:
    """Returns `autocommit`, or raises `ValueError`."""
    if isinstance(autocommit, bool):
        return autocommit
    if autocommit != LEGACY_TRANSACTION_CONTROL:
        raise ValueError("autocommit must be True, False or quorlite.LEGACY_TRANSACTION_CONTROL")
    return LEGACY_TRANSACTION_CONTROL


def _fetch_foreign_keys_setting(client: FailoverClient, settings: Settings) -> Operation[bool]:
    """Returns the cluster's setting. A libSQL stream cannot report it, because it starts with foreign keys on."""
    # A strong read would append a log entry for each connection.
    level = "linearizable" if settings.consistency == "strong" else settings.consistency
    path = _hrana.add_consistency("/db/query?skip_statistics&sqlite_code", level)
    request = Request(path, b'["PRAGMA foreign_keys"]', is_local=settings.reads_locally)
    response = yield from client.send(request, settings.retry_timeout)
    match json.loads(response.body):
        case {"results": [{"values": [[value]]}]}:
            return bool(value)
        case {"results": [{"sqlite_code": "SQLITE_AUTH"}]}:
            # A user who is restricted to some tables cannot read the setting, so keep the safe value.
            return True
        case {"error": reason} | {"results": [{"error": reason}]} | reason:
            raise sqlite3.OperationalError(f"could not read the cluster's foreign_keys setting: {reason}")


def _roll_back(client: FailoverClient, baton: str | None, node: Node | None = None) -> Operation[str | None]:
    """Sends ROLLBACK. Returns the next baton, or `None` if the session cannot continue from the response."""
    body = _hrana.encode_pipeline(baton, _hrana.encode_batch([_ROLLBACK], requires_transaction=True))
    try:
        response = yield from client.send(Request(_hrana.PIPELINE_PATH, body), _ROLLBACK_RETRY_TIMEOUT_S, node)
    except sqlite3.Error:
        return None
    outcome = _hrana.parse_pipeline(response.body)
    return outcome.baton if outcome.is_autocommit else None


def _roll_back_in_background(pool: NodePool, baton: str | None) -> Operation[None]:
    with contextlib.closing(FailoverClient(pool)) as client:
        yield from _roll_back(client, baton)


def _resolve_in_background(pool: NodePool, request: Request) -> Operation[None]:
    """Cleans up after a request without a response, which may have begun a transaction whose baton is unknown.

    A resend aborts that transaction, and prevents a write that has not been applied yet from being applied later.
    """
    request.forbid_execution()
    with contextlib.closing(FailoverClient(pool)) as client, contextlib.suppress(sqlite3.Error):
        response = yield from client.send(request, _ROLLBACK_RETRY_TIMEOUT_S)
        response.close()
        yield from _roll_back(client, _hrana.parse_baton(response))
