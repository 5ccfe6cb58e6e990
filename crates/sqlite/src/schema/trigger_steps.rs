//! Parses the statements in the body of a trigger.

use sql_syntax::{is_one_of, unescape_name};

use crate::schema::objects::SchemaObject;

/// A write statement in the body of a trigger.
pub(crate) struct TriggerStep {
    pub table: String,
    pub effect: StepEffect,
    pub has_query: bool,
    /// Whether it has an inequality or a limit, like a DELETE that prunes an audit log.
    pub has_range: bool,
    /// The tokens of its WHERE clause, unless that clause only looks up the row, as `id = new.id` does.
    pub filter: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepEffect {
    Insert,
    /// REPLACE, ON CONFLICT DO UPDATE, or FTS5's `'rebuild'` command.
    Upsert,
    Update,
    Delete,
}

/// Parses the body of `trigger`. The authorizer does not separate the statements of a trigger, and reports both REPLACE
/// and FTS5's `'delete'` command as an INSERT.
pub(crate) fn list_steps(trigger: &SchemaObject) -> Vec<TriggerStep> {
    let after_event = sql_syntax::tokenize(&trigger.sql).skip_while(|token| !token.eq_ignore_ascii_case("ON"));
    let uppercase = Vec::from_iter(after_event.map(str::to_ascii_uppercase));
    let tokens = Vec::from_iter(uppercase.iter().map(String::as_str));
    tokens.split(|token| *token == ";").filter_map(parse_step).collect()
}

fn parse_step(tokens: &[&str]) -> Option<TriggerStep> {
    // These keywords can neither be names nor occur in the WHEN clause, which precedes the first statement.
    let start = tokens
        .iter()
        .position(|token| is_one_of(token, &["INTO", "UPDATE", "DELETE"]))?;
    let (prefix, statement) = tokens.split_at(start);
    let (effect, table, rest) = match statement {
        ["UPDATE", "OR", _, table, rest @ ..] | ["UPDATE", table, rest @ ..] => (StepEffect::Update, table, rest),
        ["DELETE", "FROM", table, rest @ ..] => (StepEffect::Delete, table, rest),
        ["INTO", table, rest @ ..] if is_command("DELETE", table, rest) => (StepEffect::Delete, table, rest),
        ["INTO", table, rest @ ..] if is_command("REBUILD", table, rest) => (StepEffect::Upsert, table, rest),
        ["INTO", table, rest @ ..] if prefix.ends_with(&["REPLACE"]) || rest.contains(&"UPDATE") => {
            (StepEffect::Upsert, table, rest)
        }
        ["INTO", table, rest @ ..] => (StepEffect::Insert, table, rest),
        _ => return None,
    };
    Some(TriggerStep {
        table: unescape_name(table),
        effect,
        has_query: has_query(rest),
        has_range: rest
            .iter()
            .any(|token| is_one_of(token, &["<", "<=", ">", ">=", "LIMIT"])),
        filter: match rest.splitn(2, |token| *token == "WHERE").nth(1) {
            None | Some([_, "=", "NEW" | "OLD", ".", _] | [_, ".", _, "=", "NEW" | "OLD", ".", _]) => Vec::new(),
            Some(condition) => Vec::from_iter(condition.iter().copied().map(str::to_owned)),
        },
    })
}

/// Returns whether a statement computes its result from a table. Neither `(SELECT unixepoch())` does, nor a subquery in
/// the WHERE clause that only looks up the row to write, e.g. a parent.
fn has_query(tokens: &[&str]) -> bool {
    let summarizes_rows = tokens.windows(2).any(|pair| {
        matches!(
            pair,
            ["NOT", "EXISTS" | "IN"]
                | [")", "IS"]
                | ["ORDER", "BY"]
                | ["COUNT" | "MIN" | "MAX" | "SUM" | "TOTAL" | "AVG", "("]
        )
    });
    let mut depth = 0;
    let mut is_lookup = false;
    for pair in tokens.windows(2) {
        match pair {
            ["(", _] => depth += 1,
            [")", _] => depth -= 1,
            ["WHERE", _] if depth == 0 => is_lookup = !summarizes_rows,
            ["DO", "UPDATE"] => is_lookup = false,
            _ => {}
        }
        if pair[1] == "FROM" && pair[0] != "DISTINCT" && !is_lookup {
            return true;
        }
    }
    false
}

/// Returns whether the `tokens` after `INSERT INTO table` write `command` to the column that is named after the table.
fn is_command(command: &str, table: &str, tokens: &[&str]) -> bool {
    let mut columns = tokens
        .iter()
        .take_while(|token| !is_one_of(token, &["VALUES", "SELECT"]));
    // SQLite also accepts a string in double quotes.
    let has_command = tokens.iter().any(|token| token.trim_matches(['\'', '"']) == command);
    has_command && columns.any(|column| unescape_name(column) == unescape_name(table))
}
