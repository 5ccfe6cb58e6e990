//! Buffers the rows of a statement that runs on the write connection or in a fork, e.g. a write with RETURNING.
//!
//! Such rows cannot be streamed, because the client must not see them before the write is committed. They are buffered
//! in their [encoded form](ResultSet), which reserves memory from the node's memory budget before it grows, and releases
//! it when the last copy of the result is dropped (invariant D12). [`RowPolicy`] decides what happens if the rows do
//! not fit.
//!
//! For example, a leader with 128 MB of memory discards a `DELETE … RETURNING` whose rows have 30 MB. A larger leader
//! proposes the same write, and a follower with 128 MB must then apply it. The follower only hashes the rows, so that
//! it computes the same effect hash and the same transaction digests as every other node (invariant D3).
//!
//! A read-only transaction has no reply size limit. It passes the rows of a large result to a [`RowSpool`].

use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use memory::{Exhausted, Reservation, Share};
use protocol::error::SQLITE_NOMEM;
use protocol::request::{OutcomeKind, ResultSet, StatementResult, WriteReply};
use protocol::rows::{CellRef, encode_columns, encode_row};
use rusqlite::ffi::SQLITE_TOOBIG;
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

use crate::ffi::statement::{Execution, SqlError};
use crate::limits::accounting;

/// The first rows of a reply need no reservation, up to this many bytes. Every node therefore has a small reply in
/// full, however little memory is left.
pub const UNRESERVED_ROWS_BYTES_MAX: usize = 64 * 1024;

/// How far a reservation grows beyond the rows that it covers.
const RESERVATION_STEP_BYTES: usize = 64 * 1024;

/// What each value and each column counts toward the reply size limit, in addition to its text or BLOB.
const CELL_OVERHEAD_BYTES: u64 = 40;

const REPLY_TOO_LARGE_MESSAGE: &str =
    "the rows returned by this request exceed the reply size limit; read them with a query instead";

const TRANSACTION_REPLY_TOO_LARGE_MESSAGE: &str = "the rows returned by this statement exceed the reply size limit of a transaction; return fewer rows per \
     statement, or run the query outside the transaction or after BEGIN READONLY";

/// Rows are passed to a [`RowSpool`] whenever this many bytes are buffered.
const SPOOLED_CHUNK_BYTES_MIN: usize = 256 * 1024;

/// Stores the results of a read-only transaction that are too large to keep in memory.
pub trait RowSpool: Send + Sync {
    /// Appends whole events of a [row stream](protocol::rows) to the current result. They count toward
    /// [`Share::Results`] until they are dropped. May block.
    ///
    /// # Errors
    ///
    /// Fails if the results have become too large. The events are stored anyway, and the statement fails after them.
    fn push(&self, events: Bytes) -> Result<(), SqlError>;

    /// Called after each SQL string, whether or not any of its rows were pushed.
    fn end_result(&self);
}

/// How rows beyond [`UNRESERVED_ROWS_BYTES_MAX`] are handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RowPolicy {
    /// The statement is not in the log. If its rows do not fit in [`Share::Results`], its write is discarded, or its
    /// transaction is aborted.
    Require,
    /// The statement is committed, and usually no client waits for it on this node. Its rows are omitted if they do not
    /// fit in [`Share::Apply`].
    KeepIfPossible,
    /// Only the hash of the rows is needed, as in the replay of a transaction.
    Omit,
}

/// How much of a reply the statements so far have used.
pub(super) struct ReplyBudget {
    /// What is left of the reply size limit.
    bytes_left: u64,
    /// The memory that the rows of the finished results use, in bytes.
    rows_bytes: usize,
    has_node_local_result: bool,
}

impl ReplyBudget {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self {
            bytes_left: bytes_max,
            rows_bytes: 0,
            has_node_local_result: false,
        }
    }

    /// Creates the buffer for the rows of the next statement.
    pub(super) fn begin_rows(&self, policy: RowPolicy) -> CollectedRows {
        CollectedRows::new(policy, self.rows_bytes)
    }

    /// Returns what is left of the reply size limit, for [`CollectedRows::append`].
    pub(super) fn bytes_left_mut(&mut self) -> &mut u64 {
        &mut self.bytes_left
    }

    /// Records that `result` stays in memory until the reply is complete.
    pub(super) fn add_result(&mut self, result: &StatementResult) {
        self.rows_bytes += rows_bytes(result);
    }

    /// Returns whether the result of any statement so far can differ between nodes.
    pub(super) fn has_node_local_result(&self) -> bool {
        self.has_node_local_result
    }

    pub(super) fn record_node_local_result(&mut self) {
        self.has_node_local_result = true;
    }
}

/// The columns and rows that one statement has returned so far.
pub(crate) struct CollectedRows {
    buffer: RowBuffer,
    /// Whether the columns include their source tables.
    pub(super) qualifies_columns: bool,
    /// Whether the statement belongs to an interactive transaction.
    pub(super) is_in_transaction: bool,
    pub(super) spool: Option<Arc<dyn RowSpool>>,
    has_columns: bool,
    has_rows: bool,
}

impl CollectedRows {
    /// Creates an empty result for a reply that already has `earlier_bytes` bytes of rows.
    pub(crate) fn new(policy: RowPolicy, earlier_bytes: usize) -> Self {
        let share = match policy {
            RowPolicy::Require => Share::Results,
            RowPolicy::KeepIfPossible | RowPolicy::Omit => Share::Apply,
        };
        Self {
            buffer: RowBuffer {
                policy,
                content: Content::Kept(Vec::new()),
                granted_bytes: UNRESERVED_ROWS_BYTES_MAX.saturating_sub(earlier_bytes),
                memory: Reservation::new(share),
            },
            qualifies_columns: false,
            is_in_transaction: false,
            spool: None,
            has_columns: false,
            has_rows: false,
        }
    }

    /// Appends the current row and subtracts its size from `bytes_left`.
    ///
    /// # Errors
    ///
    /// Returns `SQLITE_TOOBIG` if the reply exceeds its size limit. If required rows do not fit in memory, records the
    /// denial for the caller of the statement, so that the returned error never becomes a result (invariant D4).
    pub(crate) fn append(&mut self, execution: &mut Execution<'_>, bytes_left: &mut u64) -> Result<(), SqlError> {
        self.set_columns(execution, bytes_left)?;
        let cells = execution.row()?;
        let value_bytes = cells.iter().map(CellRef::bytes).fold(0, usize::saturating_add);
        self.subtract_from_limit(bytes_left, value_bytes, cells.len())?;
        self.buffer.append(|put| encode_row(cells, put))?;
        self.has_rows = true;
        if let Some(spool) = &self.spool
            && let Some(chunk) = self.buffer.take_full_chunk()
        {
            spool.push(chunk)?;
        }
        Ok(())
    }

    /// Records the column names and types, which are final after the first step, and subtracts their size from
    /// `bytes_left`. Does nothing if they are already recorded. Fails like [`Self::append`].
    pub(crate) fn set_columns(&mut self, execution: &mut Execution<'_>, bytes_left: &mut u64) -> Result<(), SqlError> {
        if self.has_columns {
            return Ok(());
        }
        // Check the length of the names before they are copied.
        self.subtract_from_limit(bytes_left, execution.columns_bytes(), 0)?;
        let columns = if self.qualifies_columns {
            self.subtract_from_limit(bytes_left, execution.source_tables_bytes(), 0)?;
            Arc::new(execution.columns_with_tables())
        } else {
            execution.columns()
        };
        self.subtract_from_limit(bytes_left, 0, columns.names.len())?;
        self.buffer.append(|put| encode_columns(&columns, put))?;
        self.has_columns = true;
        Ok(())
    }

    /// Subtracts `cell_count` values or columns with a total of `bytes` bytes from what is left of the reply size limit.
    fn subtract_from_limit(&self, bytes_left: &mut u64, bytes: usize, cell_count: usize) -> Result<(), SqlError> {
        let message = if self.is_in_transaction {
            TRANSACTION_REPLY_TOO_LARGE_MESSAGE
        } else {
            REPLY_TOO_LARGE_MESSAGE
        };
        let left = bytes_left.checked_sub(bytes as u64 + cell_count as u64 * CELL_OVERHEAD_BYTES);
        *bytes_left = left.ok_or_else(|| SqlError::with_code(SQLITE_TOOBIG, message))?;
        Ok(())
    }

    pub(crate) fn has_rows(&self) -> bool {
        self.has_rows
    }

    /// Converts the buffered rows into a result set. `error` is a failure that occurred after these rows
    /// were returned.
    pub(crate) fn into_result_set(self, error: Option<SqlError>) -> ResultSet {
        let mut result = ResultSet {
            error,
            ..ResultSet::default()
        };
        let mut memory = self.buffer.memory;
        match self.buffer.content {
            Content::Kept(bytes) if memory.bytes() == 0 => result.encoded = bytes.into_boxed_slice().into(),
            Content::Kept(bytes) => {
                memory.resize(bytes.len());
                result.encoded = memory.attach_to(bytes.into_boxed_slice().into());
            }
            Content::Hashed(hash) => result.omitted_hash = Some(hash.digest128().to_le_bytes().into()),
        }
        result
    }
}

/// The encoded part of a [`ResultSet`] while it grows.
struct RowBuffer {
    policy: RowPolicy,
    content: Content,
    /// The length that the content can reach without a larger reservation.
    granted_bytes: usize,
    memory: Reservation,
}

enum Content {
    Kept(Vec<u8>),
    Hashed(Box<Xxh3Default>),
}

impl RowBuffer {
    /// Appends the bytes that `encode` passes to its argument. Calls `encode` twice, first to measure them.
    fn append(&mut self, encode: impl Fn(&mut dyn FnMut(&[u8]))) -> Result<(), SqlError> {
        if let Content::Kept(bytes) = &self.content {
            let mut length = bytes.len();
            encode(&mut |part| length += part.len());
            self.make_room(length).map_err(|denial| {
                accounting::record_result_denial(denial);
                SqlError::with_code(SQLITE_NOMEM, denial.to_string())
            })?;
        }
        match &mut self.content {
            Content::Kept(bytes) => encode(&mut |part| bytes.extend_from_slice(part)),
            Content::Hashed(hash) => encode(&mut |part| hash.update(part)),
        }
        Ok(())
    }

    /// Removes the content together with its reservation, if it has reached [`SPOOLED_CHUNK_BYTES_MIN`].
    fn take_full_chunk(&mut self) -> Option<Bytes> {
        match &mut self.content {
            Content::Kept(bytes) if bytes.len() >= SPOOLED_CHUNK_BYTES_MIN => {
                self.granted_bytes = 0;
                let memory = mem::replace(&mut self.memory, Reservation::new(Share::Results));
                Some(memory.into_bytes(mem::take(bytes)))
            }
            Content::Kept(_) | Content::Hashed(_) => None,
        }
    }

    /// Reserves memory for `length` bytes of content, or else replaces the content with its hash if that is allowed.
    fn make_room(&mut self, length: usize) -> Result<(), Exhausted> {
        let Content::Kept(bytes) = &mut self.content else {
            return Ok(());
        };
        if length > self.granted_bytes {
            self.granted_bytes = length + RESERVATION_STEP_BYTES;
            let is_reserved = match self.policy {
                RowPolicy::Require => self.memory.try_resize(self.granted_bytes).map(|()| true)?,
                RowPolicy::KeepIfPossible => self.memory.try_resize(self.granted_bytes).is_ok(),
                RowPolicy::Omit => false,
            };
            if !is_reserved {
                let mut hash = Box::new(Xxh3Default::new());
                hash.update(bytes);
                self.content = Content::Hashed(hash);
                self.memory.resize(0);
                return Ok(());
            }
        }
        bytes.reserve(length - bytes.len());
        Ok(())
    }
}

/// Passes the hash of the columns and rows of `result` to `put`. The hash is the same whether or not they are omitted.
pub(crate) fn put_rows_hash(result: &ResultSet, put: impl FnOnce(&[u8])) {
    match &result.omitted_hash {
        Some(hash) => put(hash),
        None => put(&xxh3_128(&result.encoded).to_le_bytes()),
    }
}

/// Returns the memory used by the rows, columns and error messages of `reply`, in bytes.
pub fn reply_bytes(reply: &WriteReply) -> usize {
    let result_bytes = |result| rows_bytes(result) + message_bytes(result);
    reply.outcomes.iter().map(result_bytes).sum()
}

/// Returns the memory that a statement's result from a fork uses without having reserved it, in bytes. Code that keeps
/// many such results must reserve this memory.
pub fn unreserved_result_bytes(result: &StatementResult) -> usize {
    let unreserved = Some(rows_bytes(result)).filter(|bytes| *bytes <= UNRESERVED_ROWS_BYTES_MAX);
    unreserved.unwrap_or(0) + message_bytes(result)
}

/// Returns the memory used by the columns and rows of `result`, in bytes.
pub(crate) fn rows_bytes(result: &StatementResult) -> usize {
    match &result.kind {
        Some(OutcomeKind::Rows(rows)) => rows.encoded.len(),
        Some(OutcomeKind::Error(_) | OutcomeKind::Changes(_)) | None => 0,
    }
}

fn message_bytes(result: &StatementResult) -> usize {
    result.error().map_or(0, |error| error.message.len())
}
