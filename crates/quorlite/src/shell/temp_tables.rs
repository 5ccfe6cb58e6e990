//! Stops a script that may rely on a TEMP table after the table's transaction has ended.
//!
//! The server drops TEMP tables at COMMIT, but `sqlite3` keeps them. A script that copies a table to a TEMP table,
//! commits, and then drops the original would therefore lose both copies.

use sql::{Control, StatementKind};

use crate::client::ClientError;

/// The names of the TEMP tables that a script has created and not dropped, in lowercase.
#[derive(Debug, Default)]
pub struct TempTables(Vec<String>);

impl TempTables {
    /// Records the effect of `statement`.
    pub fn record(&mut self, statement: &str) {
        match sql::classify(statement) {
            StatementKind::CreateTemp => self.0.extend(table_name(statement, "CREATE")),
            StatementKind::Control(Control::Rollback) => self.0.clear(),
            StatementKind::Other if !self.0.is_empty() => {
                let dropped = table_name(statement, "DROP");
                self.0.retain(|name| Some(name) != dropped.as_ref());
            }
            _ => {}
        }
    }

    /// Checks `statement`, which is about to run outside a transaction.
    ///
    /// # Errors
    ///
    /// Fails if the statement can lead to a write, and an earlier transaction left a TEMP table behind.
    pub fn check(&mut self, statement: &str) -> Result<(), ClientError> {
        let Some(name) = self.0.first().cloned() else {
            return Ok(());
        };
        if matches!(
            sql::classify(statement),
            StatementKind::Query | StatementKind::Get(_) | StatementKind::Set(..) | StatementKind::Timeout(_)
        ) {
            return Ok(());
        }
        self.0.clear();
        Err(ClientError::Usage(format!(
            "statement not run because TEMP table {name} was dropped when its transaction ended; move COMMIT after \
             the last use of the table, and drop the table before COMMIT"
        )))
    }
}

/// Returns the table's name if `statement` is `CREATE TABLE` or `DROP TABLE`, as selected by `verb`, and may refer to
/// the `temp` schema.
fn table_name(statement: &str, verb: &str) -> Option<String> {
    let mut words = sql::tokenize(statement);
    if !words.accept_keyword(verb) {
        return None;
    }
    words.accept_if(|word| sql::is_one_of(word, &["TEMP", "TEMPORARY"]));
    if !words.accept_keyword("TABLE") {
        return None;
    }
    while words.accept_if(|word| sql::is_one_of(word, &["IF", "NOT", "EXISTS"])) {}
    let first = sql::unquoted(words.next()?).to_ascii_lowercase();
    if !words.accept_keyword(".") {
        return Some(first);
    }
    let name = sql::unquoted(words.next()?).to_ascii_lowercase();
    (first == "temp").then_some(name)
}
