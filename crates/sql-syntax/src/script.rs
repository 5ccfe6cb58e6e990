//! Checks a script, a dump or a migration for the mistakes that SQLite accepts without an error.
//!
//! For example, a comment whose `*/` is missing hides all later statements, and the script still succeeds. The scanner
//! reads its text in chunks and needs constant memory, because a single value in a dump can exceed a node's memory.

use crate::split::SplitState;

#[cfg(test)]
mod tests;

/// The length to which words are truncated. It exceeds that of every keyword that the scanner looks for.
const WORD_BYTES_MAX: usize = 10;

/// The purpose of SQL text, which determines how it may end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScriptKind {
    /// The input of the shell.
    Script,
    /// The input of a load, which must have an effect.
    Dump,
    /// A migration, which runs in one transaction whatever it contains.
    Migration,
}

/// The reason why a script must not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScriptProblem {
    /// SQLite would ignore the text after the character.
    #[error("a NUL character is not valid in SQL; remove it, or save the file as UTF-8")]
    Nul,
    /// A block comment does not end.
    #[error("the comment has no closing */, so it hides the rest of the file")]
    OpenComment,
    /// A line comment extends to the end of the text, because the lines end with CR.
    #[error("the comment hides the rest of the file, whose lines end with CR; save the file with LF or CR LF")]
    CarriageReturns,
    /// A migration ends inside a transaction.
    #[error("the transaction has no COMMIT, so the file may be truncated")]
    OpenTransaction,
    /// A dump discards its own rows.
    #[error(
        "the dump ends with ROLLBACK, as sqlite3's dump of a corrupt database does; to load the data that it contains, \
         replace that statement with COMMIT"
    )]
    RolledBack,
    /// A dump has nothing but comments.
    #[error(
        "the dump contains only comments, perhaps because its line breaks were removed; to send a file with curl, use \
         --data-binary @FILE"
    )]
    OnlyComments,
}

/// A problem and its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct ScriptError {
    /// The number of the line, starting at 1.
    pub line: usize,
    /// The cause.
    pub problem: ScriptProblem,
}

/// Scans SQL text from its start. Lines that begin with a dot or a backslash are commands of the shell, and are skipped.
#[derive(Default)]
pub struct ScriptScanner {
    context: Context,
    state: SplitState,
    word: Vec<u8>,
    line_breaks: usize,
    has_statements: bool,
    /// The line on which the most recent comment starts.
    comment_line: Option<usize>,
    /// Whether the most recent comment has a semicolon after a carriage return.
    has_hidden_statement: bool,
    /// The line of the BEGIN of the open transaction.
    begin_line: Option<usize>,
    /// The line of a ROLLBACK that only PRAGMAs have followed.
    rollback_line: Option<usize>,
}

impl ScriptScanner {
    /// Scans the next chunk of the text. Fails if it contains a NUL character.
    pub fn push(&mut self, chunk: &[u8]) -> Result<(), ScriptError> {
        for &byte in chunk {
            if byte == 0 {
                return reject(Some(self.line_breaks + 1), ScriptProblem::Nul);
            }
            let is_in_statement = self.is_in_statement();
            self.context = self.context.advance(byte);
            if is_in_statement {
                self.push_statement_byte(byte);
            }
            self.has_hidden_statement |= byte == b';' && self.context == Context::LineCommentAfterReturn;
            self.line_breaks += usize::from(byte == b'\n');
        }
        Ok(())
    }

    /// Returns whether the text so far ends outside of comments and quotes.
    pub fn is_in_statement(&self) -> bool {
        matches!(
            self.context,
            Context::Statement | Context::AfterMinus | Context::AfterSlash
        )
    }

    /// Checks how the text ends.
    pub fn finish(&mut self, kind: ScriptKind) -> Result<(), ScriptError> {
        self.end_word();
        match (self.context, kind) {
            (Context::BlockComment | Context::BlockCommentAfterStar, _) => {
                reject(self.comment_line, ScriptProblem::OpenComment)
            }
            (Context::LineCommentAfterReturn, _) if self.has_hidden_statement => {
                reject(self.comment_line, ScriptProblem::CarriageReturns)
            }
            (_, ScriptKind::Script) => Ok(()),
            (_, ScriptKind::Migration) => reject(self.begin_line, ScriptProblem::OpenTransaction),
            (_, ScriptKind::Dump) if self.has_statements => reject(self.rollback_line, ScriptProblem::RolledBack),
            (_, ScriptKind::Dump) => reject(self.comment_line, ScriptProblem::OnlyComments),
        }
    }

    fn push_statement_byte(&mut self, byte: u8) {
        if byte.is_ascii_alphanumeric() || byte == b'_' {
            if self.word.len() < WORD_BYTES_MAX {
                self.word.push(byte);
            }
            return;
        }
        self.end_word();
        match (byte, self.context) {
            (b';', _) => self.state = self.state.after(b";"),
            (b'.' | b'\\', _) if self.state == SplitState::Start => self.context = Context::Until(b'\n'),
            (_, Context::LineComment | Context::BlockComment) => {
                self.comment_line = Some(self.line_breaks + 1);
                self.has_hidden_statement = false;
            }
            _ => {}
        }
    }

    fn end_word(&mut self) {
        // This shortcut covers nearly all words of a dump.
        if self.word.is_empty() || self.state == SplitState::Normal && self.rollback_line.is_none() {
            return self.word.clear();
        }
        let is = |keyword: &str| self.word.eq_ignore_ascii_case(keyword.as_bytes());
        let line = self.line_breaks + 1;
        if self.state == SplitState::Start && !is("PRAGMA") {
            self.rollback_line = is("ROLLBACK").then_some(line);
            if is("BEGIN") || is("COMMIT") || is("END") || is("ROLLBACK") {
                self.begin_line = is("BEGIN").then_some(line);
            }
        } else if is("TO") {
            // A rollback to a savepoint keeps the earlier statements.
            self.rollback_line = None;
        }
        self.has_statements = true;
        self.state = self.state.after(&self.word);
        self.word.clear();
    }
}

/// Fails with `problem` if it has a `line`.
fn reject(line: Option<usize>, problem: ScriptProblem) -> Result<(), ScriptError> {
    line.map_or(Ok(()), |line| Err(ScriptError { line, problem }))
}

/// The lexical context of a position in SQL text.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Context {
    #[default]
    Statement,
    AfterMinus,
    AfterSlash,
    /// In a string, a quoted identifier or a shell command, which ends with the given byte. A doubled quote ends one
    /// string and starts another.
    Until(u8),
    LineComment,
    /// In a line comment that contains a carriage return.
    LineCommentAfterReturn,
    BlockComment,
    BlockCommentAfterStar,
}

impl Context {
    fn advance(self, byte: u8) -> Self {
        match (self, byte) {
            (Self::Until(end), _) if byte == end => Self::Statement,
            (Self::Until(_), _) => self,
            (Self::BlockCommentAfterStar, b'/') => Self::Statement,
            (Self::BlockComment | Self::BlockCommentAfterStar, b'*') => Self::BlockCommentAfterStar,
            (Self::BlockComment | Self::BlockCommentAfterStar, _) | (Self::AfterSlash, b'*') => Self::BlockComment,
            (Self::LineComment | Self::LineCommentAfterReturn, b'\n') => Self::Statement,
            (Self::LineComment, b'\r') | (Self::LineCommentAfterReturn, _) => Self::LineCommentAfterReturn,
            (Self::LineComment, _) | (Self::AfterMinus, b'-') => Self::LineComment,
            (_, b'-') => Self::AfterMinus,
            (_, b'/') => Self::AfterSlash,
            (_, b'\'' | b'"' | b'`') => Self::Until(byte),
            (_, b'[') => Self::Until(b']'),
            _ => Self::Statement,
        }
    }
}
