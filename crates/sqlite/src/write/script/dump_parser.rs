//! Splits a SQL dump from any program into statements. Memory use is bounded by the longest statement, and
//! counts toward the memory limit of the write that loads the dump.

use std::io;
use std::io::Read;

use sql_syntax::{Pragma, PragmaClass, SplitState, Tokens};

use crate::error::Error;
use crate::limits::accounting::MemoryCharge;

#[cfg(test)]
mod tests;

/// Minimum number of bytes per read from the source. Reads are larger while a long statement is being parsed.
const READ_BYTES_MIN: usize = 64 * 1024;

/// Number of bytes at the start of a dump that are searched for [`FOREIGN_DUMP_HEADERS`].
const DIALECT_DETECTION_BYTES: usize = 1024;

/// Header comments that identify dumps from other database systems, and the names of those systems.
const FOREIGN_DUMP_HEADERS: [(&str, &str); 4] = [
    ("-- MySQL dump", "MySQL"),
    ("-- MariaDB dump", "MariaDB"),
    ("-- phpMyAdmin SQL Dump", "MySQL"),
    ("-- PostgreSQL database dump", "PostgreSQL"),
];

/// The shell command with which the output of `.recover` begins. It has no semicolon, so it precedes the first statement.
const RECOVER_HEADER: &str = ".dbconfig defensive off";

/// The tables that SQLite normally creates itself, and their columns. A dump may create them explicitly.
const SQLITE_TABLES: [SqliteTable; 3] = [
    SEQUENCE_TABLE,
    SqliteTable {
        name: "sqlite_stat1",
        columns: "tbl,idx,stat",
    },
    SqliteTable {
        name: "sqlite_stat4",
        columns: "tbl,idx,neq,nlt,ndlt,sample",
    },
];

/// The table that contains the AUTOINCREMENT counters.
pub(crate) const SEQUENCE_TABLE: SqliteTable = SqliteTable {
    name: "sqlite_sequence",
    columns: "name,seq",
};

/// One of the [`SQLITE_TABLES`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SqliteTable {
    pub(crate) name: &'static str,
    pub(crate) columns: &'static str,
}

/// Splits a SQL dump of any size into statements.
///
/// Statement boundaries are the same as in SQLite's shell. [`DumpDirective`] recognizes the statements that only a dump
/// may contain, such as storage PRAGMAs and the schema rows that the shell writes for virtual tables. All other
/// statements are left to SQLite.
pub(crate) struct DumpParser<'r> {
    source: &'r mut dyn Read,
    statement_bytes_max: usize,
    buffer: Vec<u8>,
    /// Covers the capacity of `buffer`.
    buffer_memory: MemoryCharge,
    /// Buffer offset where the current statement starts.
    start: usize,
    /// Buffer offset up to which the current statement has been tokenized.
    scanned: usize,
    state: SplitState,
    at_eof: bool,
    /// Number of newlines before `start`.
    newlines: usize,
    /// The 1-based line number of the most recently returned statement.
    line: usize,
    /// The database system that wrote the dump, if it was identified as something other than SQLite.
    dialect: Option<&'static str>,
}

/// Why the next statement of a dump could not be read.
#[derive(Debug)]
pub(crate) enum DumpReadError {
    /// Reading from the source failed.
    Io(io::Error),
    /// The dump is not valid UTF-8.
    Encoding,
    /// The dump contains a NUL character, which SQLite would treat as the end of the SQL.
    Nul,
    /// A statement exceeds the maximum length.
    TooLong,
    /// A statement does not fit in this node's memory limit for a write.
    OutOfMemory(Error),
}

impl<'r> DumpParser<'r> {
    /// Creates a parser that reads from `source` and limits the length of a statement to about `statement_bytes_max`
    /// bytes. The limit is checked only when more input has to be read.
    pub(crate) fn new(source: &'r mut dyn Read, statement_bytes_max: usize) -> Self {
        Self {
            source,
            statement_bytes_max,
            buffer: Vec::new(),
            buffer_memory: MemoryCharge::default(),
            start: 0,
            scanned: 0,
            state: SplitState::Start,
            at_eof: false,
            newlines: 0,
            line: 1,
            dialect: None,
        }
    }

    /// Returns a suffix for error messages that contains the line number of the last statement. If the dump is from
    /// another database system, such as MySQL, the suffix also contains a hint.
    pub(crate) fn error_suffix(&self) -> String {
        match (self.line, self.dialect) {
            (1, None) => String::new(),
            (line, None) => format!(" (line {line})"),
            (line, Some(dialect)) => {
                format!(
                    " (line {line}; this is a dump of {dialect}, whose SQL dialect differs from SQLite's; convert \
                     the dump to SQLite syntax first)"
                )
            }
        }
    }

    /// Returns the next statement, including any comments before it, or `None` at the end of the dump. Trailing
    /// whitespace is skipped, but a trailing comment is returned as a statement.
    pub(crate) fn next_statement(&mut self) -> Result<Option<&str>, DumpReadError> {
        let end = loop {
            if let Some(end) = self.find_statement_end() {
                break end;
            }
            if self.at_eof {
                break self.buffer.len();
            }
            self.read_more()?;
        };
        let begin = std::mem::replace(&mut self.start, end);
        self.scanned = end;
        self.state = SplitState::Start;
        let bytes = &self.buffer[begin..end];
        self.line = 1 + self.newlines;
        self.newlines += count_newlines(bytes);
        let text = str::from_utf8(bytes).map_err(|_| DumpReadError::Encoding)?;
        let before = text.len() - sql_syntax::tokenize(text).rest().len();
        self.line += count_newlines(&bytes[..before]);
        if text.contains('\0') {
            return Err(DumpReadError::Nul);
        }
        let unmarked = text.trim_start_matches('\u{feff}').trim_start();
        let text = unmarked.strip_prefix(RECOVER_HEADER).unwrap_or(text);
        let is_blank = |character: char| character.is_whitespace() || character == ';';
        Ok((!text.trim_matches(is_blank).is_empty()).then_some(text))
    }

    fn read_more(&mut self) -> Result<(), DumpReadError> {
        self.buffer.drain(..self.start);
        self.scanned -= self.start;
        self.start = 0;
        if self.buffer.len() > self.statement_bytes_max {
            return Err(DumpReadError::TooLong);
        }
        // An incomplete token is rescanned from its start after each read. Each read therefore grows the buffered
        // data by half, which keeps the total scanning time linear in the length of the token.
        let read_bytes = (self.buffer.len() / 2).max(READ_BYTES_MIN);
        let missing_bytes = (self.buffer.len() + read_bytes).saturating_sub(self.buffer.capacity());
        self.buffer_memory
            .grow(missing_bytes)
            .map_err(DumpReadError::OutOfMemory)?;
        self.buffer.reserve_exact(read_bytes);
        let read = (&mut *self.source)
            .take(read_bytes as u64)
            .read_to_end(&mut self.buffer)
            .map_err(DumpReadError::Io)?;
        self.at_eof = read == 0;
        if self.newlines == 0 && self.dialect.is_none() {
            let head = String::from_utf8_lossy(&self.buffer[..self.buffer.len().min(DIALECT_DETECTION_BYTES)]);
            let found = FOREIGN_DUMP_HEADERS.iter().find(|(begin, _)| head.contains(begin));
            self.dialect = found.map(|(_, dialect)| *dialect);
        }
        Ok(())
    }

    /// Returns the offset after the semicolon that ends the current statement, or `None` if it is not in the buffer
    /// yet.
    fn find_statement_end(&mut self) -> Option<usize> {
        loop {
            let rest = &self.buffer[self.scanned..];
            // A token at the end of the buffer may continue in input that has not been read yet.
            let (kind, length) =
                sql_syntax::scan_token(rest).filter(|(_, length)| *length < rest.len() || self.at_eof)?;
            self.scanned += length;
            if kind.is_blank() {
                continue;
            }
            let was_empty = self.state == SplitState::Start;
            self.state = self.state.after(&rest[..length]);
            match self.state {
                SplitState::Start if was_empty => self.skip_empty_statement(),
                SplitState::Start => return Some(self.scanned),
                _ => {}
            }
        }
    }

    /// Skips an empty statement by moving `start` to the scan position, unless that would drop a comment.
    fn skip_empty_statement(&mut self) {
        let before = &self.buffer[self.start..self.scanned];
        if before.iter().all(|byte| byte.is_ascii_whitespace() || *byte == b';') {
            self.newlines += count_newlines(before);
            self.start = self.scanned;
        }
    }
}

/// Counts the line breaks in `text`.
fn count_newlines(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte == b'\n').count()
}

/// A statement that needs special handling when a dump is loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DumpDirective<'q> {
    /// `PRAGMA writable_schema=…`.
    WritableSchema(bool),
    /// VACUUM, or a PRAGMA for a storage setting that the cluster manages. Neither changes the content.
    StorageOnly,
    /// The `VALUES(…)` clause of an insert into `sqlite_schema`.
    SchemaRow(&'q str),
    /// CREATE TABLE for one of SQLite's own tables.
    CreateSqliteTable(SqliteTable),
    /// `DELETE FROM sqlite_sequence`. Old versions of the shell write it even if no table in the dump has AUTOINCREMENT.
    ClearSequences,
    /// `PRAGMA foreign_keys=OFF`.
    ForeignKeysOff,
}

impl<'q> DumpDirective<'q> {
    /// Parses the single statement `sql`. Returns `None` if it needs no special handling.
    pub(crate) fn parse(sql: &'q str) -> Option<Self> {
        let mut words = sql_syntax::tokenize(sql.trim_end_matches(|end: char| end.is_whitespace() || end == ';'));
        match words.next()?.to_ascii_lowercase().as_str() {
            // VACUUM INTO writes to another file, so it cannot be ignored like a plain VACUUM.
            "vacuum" => (!words.any(|word| word.eq_ignore_ascii_case("into"))).then_some(Self::StorageOnly),
            "pragma" => Self::parse_pragma(&Pragma::parse(sql)?),
            "insert" => Self::parse_schema_row(words),
            "create" => Self::parse_sqlite_table(words),
            "delete" => (words.accept("from") && words.accept(SEQUENCE_TABLE.name) && words.next().is_none())
                .then_some(Self::ClearSequences),
            _ => None,
        }
    }

    fn parse_pragma(pragma: &Pragma<'_>) -> Option<Self> {
        match (pragma.name.as_str(), PragmaClass::of(&pragma.name)?) {
            (_, PragmaClass::Managed | PragmaClass::Checkpoint) => Some(Self::StorageOnly),
            ("writable_schema", _) => Some(Self::WritableSchema(sql_syntax::parse_bool(pragma.value?))),
            ("foreign_keys", _) if pragma.is_exact => sql_syntax::is_off(pragma.value?).then_some(Self::ForeignKeysOff),
            _ => None,
        }
    }

    /// Recognizes the definition of one of SQLite's own tables, but only with the columns that SQLite gives it.
    fn parse_sqlite_table(mut words: Tokens<'q>) -> Option<Self> {
        if !words.accept("table") || words.accept("if") && !(words.accept("not") && words.accept("exists")) {
            return None;
        }
        let table = SQLITE_TABLES.into_iter().find(|table| words.accept(table.name))?;
        let columns: String = words.collect();
        let is_same = columns.eq_ignore_ascii_case(&format!("({})", table.columns));
        is_same.then_some(Self::CreateSqliteTable(table))
    }

    /// Recognizes a virtual table's schema row, but only in the exact forms that `.dump` and `.recover` write.
    fn parse_schema_row(mut words: Tokens<'q>) -> Option<Self> {
        if !words.accept("into") || !(words.accept("sqlite_schema") || words.accept("sqlite_master")) {
            return None;
        }
        let columns = ["type", ",", "name", ",", "tbl_name", ",", "rootpage", ",", "sql", ")"];
        if words.accept("(") && !columns.into_iter().all(|word| words.accept(word)) {
            return None;
        }
        let values = words.rest();
        words.accept("values").then_some(Self::SchemaRow(values))
    }
}
