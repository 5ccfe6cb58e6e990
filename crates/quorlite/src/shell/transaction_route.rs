//! Decides how the shell sends SQL that may contain a transaction. Every route gives the same result as `sqlite3`.
//!
//! | Route | Example |
//! | --- | --- |
//! | [`Route::AsEntered`] | `BEGIN; DELETE FROM t; COMMIT` on one line |
//! | [`Route::Request`] | The same statements on three lines of a script |
//! | [`Route::Load`] | A dump of 100 MB |
//! | [`Route::Interactive`] | A user types `BEGIN`, or a script uses a savepoint |

use sql_syntax::{BeginMode, Control, Pragma, StatementKind};

use crate::client::WRITE_BYTES_MAX;
use crate::syntax;

#[cfg(test)]
mod tests;

/// A script's transaction on a single line of this size is buffered like any other, because it may need a load.
const DUMP_LINE_BYTES_MIN: usize = 128 * 1024;

/// A transaction that is larger than this, or that has more than [`LOAD_THRESHOLD_STATEMENTS`] statements, probably
/// exceeds the server's limits for one write. A smaller transaction becomes a load after status 413.
const LOAD_THRESHOLD_BYTES: usize = 32 << 20;
const LOAD_THRESHOLD_STATEMENTS: usize = 100_000;

/// The suffix of one shadow table of FTS5, of FTS3 and FTS4, of R*Tree and Geopoly, and of sqlite-vec.
const SHADOW_TABLE_SUFFIXES: [&str; 4] = ["_config", "_segdir", "_node", "_chunks"];

/// The start of the statement with which our dumps check the encoding. They drop this table again.
const ENCODING_CHECK: &str = "CREATE TEMP TABLE quorlite_encoding(";

/// Where the statements come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A user has entered them outside a transaction.
    Terminal,
    /// They are the next input of a script, outside a transaction.
    Script,
    /// They are a script's transaction, from BEGIN to its next transaction control statement.
    Buffer,
    /// Like [`Self::Buffer`], after the server has rejected their request as too large.
    RejectedRequest,
}

/// How the statements reach the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// In one atomic request, without any change.
    AsEntered,
    /// Not yet, because the rest of the transaction determines the route.
    Buffer,
    /// In one atomic request with a plain BEGIN.
    Request,
    /// Through `/db/load`, which has no size limit, and accepts the statements that restore virtual tables.
    Load,
    /// In one request per statement.
    Interactive,
    /// Not at all, because they need both a load and a feature that a load does not have.
    TooLarge,
}

/// Chooses the route of `statements`.
pub fn choose_route(statements: &[&str], origin: Origin) -> Route {
    let kinds = Vec::from_iter(statements.iter().map(|statement| sql_syntax::classify(statement)));
    let bytes: usize = statements.iter().map(|statement| statement.len()).sum();
    let is_long_transaction = || bytes > DUMP_LINE_BYTES_MIN && is_one_transaction(&kinds);
    match origin {
        Origin::Terminal if is_self_contained(statements, &kinds) => Route::AsEntered,
        Origin::Terminal => Route::Interactive,
        Origin::Script if is_self_contained(statements, &kinds) && !is_long_transaction() => Route::AsEntered,
        // A request begins with a plain BEGIN, which would not reject writes.
        Origin::Script if kinds == [StatementKind::Control(Control::Begin(BeginMode::ReadOnly))] => Route::Interactive,
        Origin::Script => Route::Buffer,
        Origin::Buffer if kinds.last() != Some(&StatementKind::Control(Control::Commit)) => Route::Interactive,
        Origin::Buffer | Origin::RejectedRequest => {
            let does_not_fit = origin == Origin::RejectedRequest || bytes > WRITE_BYTES_MAX;
            let is_large = does_not_fit || bytes > LOAD_THRESHOLD_BYTES || statements.len() > LOAD_THRESHOLD_STATEMENTS;
            let is_load = (is_large || refills_shadow_table(statements)) && !returns_rows(statements, &kinds)
                || writes_schema_table(statements);
            // A load does not reject a TEMP table that would be lost at its end.
            let is_temp = |(statement, kind): (&&str, _)| {
                kind == &StatementKind::CreateTemp && !statement.starts_with(ENCODING_CHECK)
            };
            if is_load && !statements.iter().zip(&kinds).any(is_temp) {
                Route::Load
            } else if does_not_fit {
                Route::TooLarge
            } else {
                Route::Request
            }
        }
    }
}

/// Returns whether `statements` leave no transaction open, and use no savepoints or special transaction modes.
fn is_self_contained(statements: &[&str], kinds: &[StatementKind]) -> bool {
    let mut is_open = false;
    for (statement, kind) in statements.iter().zip(kinds) {
        match kind {
            StatementKind::Control(Control::Begin(BeginMode::Deferred | BeginMode::Immediate)) => is_open = true,
            StatementKind::Control(Control::Commit | Control::Rollback) => is_open = false,
            StatementKind::Control(_) => return false,
            _ if syntax::looks_like_begin(statement) => return false,
            _ => {}
        }
    }
    !is_open
}

/// Returns whether statements of these `kinds` are a single transaction, apart from session settings such as `PRAGMA
/// foreign_keys`. Only then do they remain atomic if they are not sent in one request.
fn is_one_transaction(kinds: &[StatementKind]) -> bool {
    let kinds = Vec::from_iter(
        kinds
            .iter()
            .filter(|kind| !matches!(kind, StatementKind::Set(..) | StatementKind::Timeout(_))),
    );
    match &kinds[..] {
        [
            StatementKind::Control(Control::Begin(_)),
            body @ ..,
            StatementKind::Control(Control::Commit),
        ] => !body.iter().any(|kind| matches!(kind, StatementKind::Control(_))),
        _ => false,
    }
}

fn returns_rows(statements: &[&str], kinds: &[StatementKind]) -> bool {
    kinds.contains(&StatementKind::Query)
        || statements
            .iter()
            .any(|statement| sql_syntax::contains_word(statement, "RETURNING"))
}

/// Returns whether `statements` restore a virtual table as a dump from `sqlite3` does, which only a load may do.
fn writes_schema_table(statements: &[&str]) -> bool {
    let mut pragmas = statements.iter().filter_map(|statement| Pragma::parse(statement));
    pragmas.any(|pragma| pragma.name == "writable_schema")
}

/// Like [`writes_schema_table`], for a dump from rqlite, which creates a virtual table and empties its shadow tables.
fn refills_shadow_table(statements: &[&str]) -> bool {
    let mut deletions = Vec::new();
    statements.iter().any(|statement| {
        let mut words = sql_syntax::tokenize(statement);
        if words.accept_keyword("CREATE") && words.accept_keyword("VIRTUAL") {
            let name = words.take_while(|word| !word.eq_ignore_ascii_case("USING")).last();
            let name = sql_syntax::unescape_name(name.unwrap_or_default()).replace('"', "\"\"");
            deletions.extend(SHADOW_TABLE_SUFFIXES.map(|suffix| format!("DELETE FROM \"{name}{suffix}\"")));
        }
        deletions
            .iter()
            .any(|deletion| statement.trim_end_matches(';') == deletion)
    })
}
