//! The error of a SQL statement, with SQLite's result code.
//!
//! The result code is sent to the client together with the message, so no layer has to parse the message to classify
//! the error. For example, `RAISE(ABORT, 'no such account')` has the code `SQLITE_CONSTRAINT_TRIGGER`, although its
//! message resembles the error for a missing table.
//!
//! Source: <https://sqlite.org/rescode.html>

use std::fmt;

/// A generic error, e.g. a syntax error.
pub const SQLITE_ERROR: i32 = 1;
/// The statement belongs to a transaction that was rolled back.
pub const SQLITE_ABORT: i32 = 4;
/// The statement conflicts with another transaction, and can be retried.
pub const SQLITE_BUSY: i32 = 5;
/// There is not enough memory for the statement.
pub const SQLITE_NOMEM: i32 = 7;
/// The statement attempted to write where only reads are allowed.
pub const SQLITE_READONLY: i32 = 8;
/// The statement was canceled, or ran out of time.
pub const SQLITE_INTERRUPT: i32 = 9;
/// The database is corrupt.
pub const SQLITE_CORRUPT: i32 = 11;
/// The disk is full.
pub const SQLITE_FULL: i32 = 13;
/// A value, a request or a transaction exceeds a size limit.
pub const SQLITE_TOOBIG: i32 = 18;
/// A commit was rejected, because it would drop a TEMP table that the session may still need.
pub const SQLITE_MISUSE: i32 = 21;
/// The user is not allowed to run the statement.
pub const SQLITE_AUTH: i32 = 23;
/// The values do not match the statement's parameters.
pub const SQLITE_RANGE: i32 = 25;

/// The names of the primary result codes, indexed by code.
const PRIMARY_CODE_NAMES: [&str; 27] = [
    "SQLITE_OK",
    "SQLITE_ERROR",
    "SQLITE_INTERNAL",
    "SQLITE_PERM",
    "SQLITE_ABORT",
    "SQLITE_BUSY",
    "SQLITE_LOCKED",
    "SQLITE_NOMEM",
    "SQLITE_READONLY",
    "SQLITE_INTERRUPT",
    "SQLITE_IOERR",
    "SQLITE_CORRUPT",
    "SQLITE_NOTFOUND",
    "SQLITE_FULL",
    "SQLITE_CANTOPEN",
    "SQLITE_PROTOCOL",
    "SQLITE_EMPTY",
    "SQLITE_SCHEMA",
    "SQLITE_TOOBIG",
    "SQLITE_CONSTRAINT",
    "SQLITE_MISMATCH",
    "SQLITE_MISUSE",
    "SQLITE_NOLFS",
    "SQLITE_AUTH",
    "SQLITE_FORMAT",
    "SQLITE_RANGE",
    "SQLITE_NOTADB",
];

/// The extended result codes that a statement can cause. The remaining extended codes describe failures of a node's
/// files and locks.
const EXTENDED_CODE_NAMES: [(i32, &str); 18] = [
    (257, "SQLITE_ERROR_MISSING_COLLSEQ"),
    (516, "SQLITE_ABORT_ROLLBACK"),
    (518, "SQLITE_LOCKED_VTAB"),
    (267, "SQLITE_CORRUPT_VTAB"),
    (523, "SQLITE_CORRUPT_SEQUENCE"),
    (779, "SQLITE_CORRUPT_INDEX"),
    (275, "SQLITE_CONSTRAINT_CHECK"),
    (531, "SQLITE_CONSTRAINT_COMMITHOOK"),
    (787, "SQLITE_CONSTRAINT_FOREIGNKEY"),
    (1043, "SQLITE_CONSTRAINT_FUNCTION"),
    (1299, "SQLITE_CONSTRAINT_NOTNULL"),
    (1555, "SQLITE_CONSTRAINT_PRIMARYKEY"),
    (1811, "SQLITE_CONSTRAINT_TRIGGER"),
    (2067, "SQLITE_CONSTRAINT_UNIQUE"),
    (2323, "SQLITE_CONSTRAINT_VTAB"),
    (2579, "SQLITE_CONSTRAINT_ROWID"),
    (2835, "SQLITE_CONSTRAINT_PINNED"),
    (3091, "SQLITE_CONSTRAINT_DATATYPE"),
];

/// A statement's error. Unlike a node failure, this error is an ordinary result that is returned to the client.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct SqlError {
    /// SQLite's extended result code.
    #[prost(int32, tag = "1")]
    pub code: i32,
    /// SQLite's error message.
    #[prost(string, tag = "2")]
    pub message: String,
    /// Whether SQLite rejected the text of the statement before running it, e.g. because of a syntax error or a missing
    /// table.
    #[prost(bool, tag = "3")]
    pub is_prepare_error: bool,
    /// Whether SQLite attributes the error to a position in the statement's text (`sqlite3_error_offset()`). It does
    /// for a syntax error or a missing column, but not for a missing table.
    #[prost(bool, tag = "4")]
    pub has_position: bool,
}

impl SqlError {
    /// Creates an error with the generic code, [`SQLITE_ERROR`].
    pub fn new(message: impl Into<String>) -> Self {
        Self::with_code(SQLITE_ERROR, message)
    }

    /// Creates an error with a primary or extended result code.
    pub fn with_code(code: i32, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            is_prepare_error: false,
            has_position: false,
        }
    }

    /// Returns the primary result code, such as [`SQLITE_READONLY`].
    pub fn primary_code(&self) -> i32 {
        self.code & 0xff
    }

    /// Truncates a message that is longer than `bytes_max`, and appends `...`.
    #[must_use]
    pub fn truncated(mut self, bytes_max: usize) -> Self {
        if self.message.len() > bytes_max {
            let end = (0..=bytes_max).rfind(|end| self.message.is_char_boundary(*end));
            self.message = format!("{}...", &self.message[..end.unwrap_or(0)]);
        }
        self
    }

    /// Returns the error for another statement of the transaction that this error has rolled back.
    #[must_use]
    pub fn for_rolled_back_statement(&self) -> Self {
        const CAUSE_BYTES_MAX: usize = 200;
        let mut error = self.clone().truncated(CAUSE_BYTES_MAX);
        error.message += "; another statement has this error, so this statement had no effect";
        error
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for SqlError {}

/// Returns the name of a result code, such as `SQLITE_CONSTRAINT_UNIQUE`. For an extended code that is not in
/// `EXTENDED_CODE_NAMES`, returns the name of its primary code. For an unknown code, returns `SQLITE_ERROR`.
pub fn code_name(code: i32) -> &'static str {
    let extended = EXTENDED_CODE_NAMES.iter().find(|(known, _)| *known == code);
    let primary = PRIMARY_CODE_NAMES.get((code & 0xff) as usize);
    extended.map(|(_, name)| name).or(primary).unwrap_or(&"SQLITE_ERROR")
}
