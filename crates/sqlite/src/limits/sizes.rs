//! The size limits that are set on SQLite connections, and the stack size of the threads that use them.

use rusqlite::limits::Limit;

/// Stack size of every thread that runs SQLite. The most deeply nested statements that the limits accept fit in half of
/// this size, as `complexity/tests.rs` verifies. Only the part of the stack that is actually used occupies memory.
pub const STACK_BYTES: usize = 16 << 20;

/// Maximum stack usage at which a nested statement, e.g. of a virtual table, may begin in a read or in a write that is
/// not in the log yet. The rest of the stack is left for that statement.
pub(crate) const NESTED_STACK_BYTES_MAX: u64 = 2 << 20;

/// Like [`NESTED_STACK_BYTES_MAX`], but for a committed entry. The margin covers replicas that need more stack than the
/// leader, e.g. because they run on another platform.
pub(crate) const COMMITTED_STACK_BYTES_MAX: u64 = 8 << 20;

/// Maximum length of a LIKE or GLOB pattern in a write, in bytes. In the worst case, matching takes time proportional
/// to the pattern length times the value length, and all other writes wait during that time. A slow read does not delay
/// other requests, so readers keep SQLite's default of 50,000.
const WRITER_PATTERN_BYTES_MAX: i32 = 4096;

/// SQLite's own maximum size for a value, row or statement. A database file that a user loads can contain values this
/// large, and Quorlite must still be able to read, hash, dump and reload them.
pub(crate) const SQLITE_LENGTH_MAX: i32 = 1_000_000_000;

/// Maximum size of a value or row in a statement that runs inline, which bounds the time that each instruction takes.
pub(crate) const INLINE_VALUE_BYTES_MAX: i32 = 8 * 1024;

/// Limits on the statements of a write. A write that exceeds a limit fails, so all nodes must use the same limits
/// (invariant D13).
///
/// The exception is `entry_memory_max`, which depends on the local machine and never becomes a statement's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SqlLimits {
    /// Maximum size of a string, BLOB or row, in bytes.
    pub length_max: i32,
    /// Maximum length of a SQL string, in bytes.
    pub sql_length_max: i32,
    /// Maximum memory, in bytes, that applying a committed entry may use on this node. If an entry needs more, the node
    /// stops applying entries and resyncs. The leader proposes only writes that stay far below this limit.
    pub entry_memory_max: i64,
    /// Maximum size of the rows that a write request may return, in bytes. A request that exceeds it fails.
    pub reply_bytes_max: u64,
}

impl Default for SqlLimits {
    fn default() -> Self {
        Self {
            length_max: 64 << 20,
            sql_length_max: 64 << 20,
            entry_memory_max: i64::MAX,
            reply_bytes_max: 32 << 20,
        }
    }
}

/// Returns the SQLite limits to set on a read connection. Depth limits keep SQLite's defaults on every connection,
/// because they also apply when the stored schema is parsed, so lowering them could make an existing database
/// unreadable.
pub(crate) fn reader_limits(limits: &SqlLimits) -> [(Limit, i32); 4] {
    [
        // A loaded file can contain values up to SQLite's own maximum, and those must stay readable.
        (Limit::SQLITE_LIMIT_LENGTH, SQLITE_LENGTH_MAX),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_ATTACHED, 0),
        // Disable SQLite's worker threads. Memory is accounted for per thread, so their allocations would not be
        // counted.
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}

/// Returns the SQLite limits to set on the write connection, which are the same on every node. The limit on attached
/// databases keeps its default, because VACUUM attaches a temporary database.
pub(crate) fn writer_limits(limits: &SqlLimits) -> [(Limit, i32); 4] {
    [
        (Limit::SQLITE_LIMIT_LENGTH, limits.length_max),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, WRITER_PATTERN_BYTES_MAX),
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}
