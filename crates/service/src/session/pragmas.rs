//! Adapts the PRAGMAs in a session's statements before they run.
//!
//! The connections on which statements run are shared between clients, and reject PRAGMAs such as `journal_mode=WAL`
//! with rqlite's error `disallowed pragma`. A session stands in for a SQLite connection, so it replaces a harmless PRAGMA
//! with a read that returns a plausible result, and explains why it rejects any other. [`sql_syntax::PRAGMAS`] lists them.

use protocol::error::{SQLITE_ERROR, SqlError};
use protocol::request::Statement;
use sql_syntax::{NO_OP_SQL, Pragma, PragmaClass, SessionAction, Setting, StatementKind};

use crate::read::run_cpu_bound;

/// Rewrites the PRAGMAs of one request, in order.
pub(super) struct PragmaAdapter {
    /// The value of `PRAGMA query_only` before the next statement.
    pub is_query_only: bool,
    /// Whether the statements run on a read connection, on which `query_only` is always on.
    pub runs_on_reader: bool,
}

impl PragmaAdapter {
    /// Rewrites `statements`. Fails if any of them contains a PRAGMA that a session rejects.
    pub fn adapt_all(mut self, statements: &mut [Statement]) -> Result<(), SqlError> {
        let bytes: usize = statements.iter().map(|statement| statement.sql.len()).sum();
        run_cpu_bound(bytes as u64, || {
            statements
                .iter_mut()
                .try_for_each(|statement| self.adapt_script(&mut statement.sql))
        })
    }

    fn adapt_script(&mut self, script: &mut String) -> Result<(), SqlError> {
        if !sql_syntax::split_statements(script).any(|text| sql_syntax::begins_with(text, &["PRAGMA"])) {
            return Ok(());
        }
        let mut adapted = String::new();
        let mut has_replacement = false;
        for text in sql_syntax::split_statements(script) {
            let replacement = self.find_replacement(text)?;
            has_replacement |= replacement.is_some();
            // The semicolon needs its own line, because the statement may end with a `--` comment.
            adapted.extend([replacement.as_deref().unwrap_or(text), "\n;"]);
        }
        if has_replacement {
            *script = adapted;
        }
        Ok(())
    }

    /// Returns the SQL that runs instead of the single statement `text`, or `None` if `text` runs unchanged.
    pub fn find_replacement(&mut self, text: &str) -> Result<Option<String>, SqlError> {
        let Some(pragma) = Pragma::parse(text) else {
            return Ok(None);
        };
        match (pragma.kind(), pragma.session_action()) {
            (StatementKind::Get(Setting::QueryOnly), _) => {
                Ok(Some(format!("SELECT {} AS query_only", u8::from(self.is_query_only))))
            }
            (StatementKind::Set(Setting::QueryOnly, is_on), _) => {
                self.is_query_only = is_on;
                Ok(self.runs_on_reader.then(|| NO_OP_SQL.to_owned()))
            }
            // A session that cannot write must not block other writers.
            _ if self.is_query_only && PragmaClass::of(&pragma.name) == Some(PragmaClass::WriteLock) => {
                Ok(Some(NO_OP_SQL.to_owned()))
            }
            (_, SessionAction::Run) => Ok(None),
            (_, SessionAction::Replace(sql)) => Ok(Some(sql)),
            (_, SessionAction::Reject(reason)) => {
                let message = format!("cannot set PRAGMA {}: {reason}", pragma.name);
                Err(SqlError::with_code(SQLITE_ERROR, message))
            }
        }
    }
}
