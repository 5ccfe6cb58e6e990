//! Rejects statements and schemas that SQLite could not parse safely, because they would overflow the stack or need too
//! much memory. The checks depend only on the SQL text, so every node reaches the same result.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Row};
use sql_syntax::is_letter;

#[cfg(test)]
mod tests;

/// Maximum estimated stack usage of a statement. The same limit applies separately to the chain of views that the
/// statement reads.
const NESTING_STACK_BYTES_MAX: u64 = 4 << 20;

/// Maximum number of tokens in a statement, excluding VALUES rows of plain literals. SQLite needs up to 140 bytes of
/// memory per token to parse a statement.
const TOKENS_MAX: u64 = 1_500_000;

/// Maximum total number of tokens in the schema. Every connection keeps the parsed schema in memory.
const SCHEMA_TOKENS_MAX: usize = 1_000_000;

/// Maximum total length of the schema SQL.
const SCHEMA_BYTES_MAX: usize = 32 << 20;

const SCHEMA_TOO_LARGE_MESSAGE: &str =
    "schema is too large: the total size of all definitions is limited to 1,000,000 tokens and 32 MiB";

/// [`check_statement_size`] accepts SQL shorter than this many bytes without estimating its cost. Such a statement has
/// few tokens, and SQLite's parser limits its nesting.
const ESTIMATE_THRESHOLD_BYTES: usize = 16 * 1024;

/// Maximum nesting depth of parentheses, which is the limit of SQLite's parser.
const PARENTHESIS_DEPTH_MAX: usize = 2500;

/// Estimated stack usage per pair of parentheses or view.
const GROUP_STACK_BYTES: u64 = 600;
/// Estimated stack usage per SELECT.
const SELECT_STACK_BYTES: u64 = 800;
/// Estimated stack usage per token of an expression.
const TOKEN_STACK_BYTES: u64 = 50;

/// Maximum number of tokens that add to an expression's depth. This is SQLite's expression depth limit.
const EXPRESSION_TOKENS_MAX: u64 = 1000;
/// Maximum number of terms in a compound SELECT. This is SQLite's limit for UNION, INTERSECT and EXCEPT.
const COMPOUND_SELECT_TERMS_MAX: u64 = 500;

const TOO_DEEP_MESSAGE: &str =
    "statement is nested too deeply; store an intermediate result in a table and query that table";
const TOO_MANY_TOKENS_MESSAGE: &str = "statement is too long; split it, or pass its values as parameters";

/// Stack estimate for one pair of parentheses, or for the top level of a statement.
#[derive(Clone, Copy, Default)]
struct ParenthesisGroup {
    /// The number of tokens in the current part of the group. Commas divide a group into parts, such as the arguments
    /// of a function.
    tokens: u64,
    /// The stack usage of the most deeply nested group in the current part, other than a CTE.
    inner_stack_bytes: u64,
    /// The largest stack usage of any completed part.
    deepest_part_bytes: u64,
    selects: u64,
    /// Total stack usage of the nested groups that follow AS, i.e. of common table expressions (CTEs). Their usage is
    /// summed, because each CTE can read the previous CTE.
    cte_bytes: u64,
    is_cte: bool,
    /// The token count of the whole group, including nested groups.
    total_tokens: u64,
    /// Whether the group contains anything other than literals, parameters and operators.
    has_names: bool,
}

/// The estimated cost of parsing and compiling a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ParseCost {
    stack_bytes: u64,
    tokens: u64,
}

impl ParenthesisGroup {
    fn end_part(&mut self) {
        let part = self.tokens.min(EXPRESSION_TOKENS_MAX) * TOKEN_STACK_BYTES + self.inner_stack_bytes;
        self.deepest_part_bytes = self.deepest_part_bytes.max(part);
        self.tokens = 0;
        self.inner_stack_bytes = 0;
    }

    fn stack_bytes(mut self) -> u64 {
        self.end_part();
        GROUP_STACK_BYTES
            + self.deepest_part_bytes
            + self.cte_bytes
            + self.selects.min(COMPOUND_SELECT_TERMS_MAX) * SELECT_STACK_BYTES
    }
}

/// Estimates the cost of the first statement in `sql`, and calls `on_token` for each of its tokens.
fn estimate_cost<'q>(sql: &'q str, mut on_token: impl FnMut(&'q str)) -> ParseCost {
    let mut groups = vec![ParenthesisGroup::default()];
    let mut tokens = 0;
    let mut deepest = 0;
    let mut has_values = false;
    let mut last = "";
    let is_trigger = is_trigger(sql);
    for token in sql_syntax::tokenize(sql) {
        on_token(token);
        tokens += 1;
        let depth = groups.len();
        let Some(group) = groups.last_mut() else { break };
        match token {
            "(" if depth > PARENTHESIS_DEPTH_MAX => break,
            "(" => groups.push(ParenthesisGroup {
                is_cte: last.eq_ignore_ascii_case("AS") || last.eq_ignore_ascii_case("MATERIALIZED"),
                ..ParenthesisGroup::default()
            }),
            ")" if depth > 1 => {
                let closed = *group;
                groups.pop();
                let Some(parent) = groups.last_mut() else { break };
                let stack = closed.stack_bytes();
                if closed.is_cte {
                    parent.cte_bytes += stack;
                } else {
                    parent.inner_stack_bytes = parent.inner_stack_bytes.max(stack);
                }
                if depth == 2 && has_values && !closed.has_names {
                    // SQLite processes each VALUES row of literals before it parses the next row, so the tokens of such
                    // rows do not accumulate in memory. Exclude them from the count.
                    tokens -= closed.total_tokens;
                } else {
                    parent.total_tokens += closed.total_tokens;
                    parent.has_names = true;
                }
            }
            "," => group.end_part(),
            // A trigger's body contains several statements. Only the most deeply nested statement matters.
            ";" if depth == 1 && is_trigger => {
                deepest = deepest.max(group.stack_bytes());
                *group = ParenthesisGroup::default();
            }
            ";" if depth == 1 => break,
            _ => {
                let is_select = token.eq_ignore_ascii_case("SELECT") || token.eq_ignore_ascii_case("VALUES");
                has_values |= depth == 1 && token.eq_ignore_ascii_case("VALUES");
                group.selects += u64::from(is_select);
                group.tokens += 1;
                group.has_names |= is_name(token);
            }
        }
        if let Some(group) = groups.last_mut() {
            group.total_tokens += 1;
        }
        last = token;
    }
    // Unclosed parentheses are a syntax error, but SQLite only notices after parsing up to the end.
    let open = groups.into_iter().map(ParenthesisGroup::stack_bytes).sum::<u64>();
    ParseCost {
        stack_bytes: deepest.max(open),
        tokens,
    }
}

/// Returns whether `token` is an identifier or keyword, as opposed to a literal, parameter or operator.
fn is_name(token: &str) -> bool {
    let is_literal = token.eq_ignore_ascii_case("NULL") || token.eq_ignore_ascii_case("X");
    let starts_like_name = token.starts_with(|first: char| is_letter(first) || matches!(first, '_' | '"' | '`' | '['));
    starts_like_name && !is_literal
}

/// Returns whether the statement is a CREATE TRIGGER, which contains other statements.
fn is_trigger(sql: &str) -> bool {
    let mut first = sql_syntax::tokenize(sql).take(6);
    first.next().is_some_and(|token| token.eq_ignore_ascii_case("CREATE"))
        && first.any(|token| token.eq_ignore_ascii_case("TRIGGER"))
}

/// Checks that the first statement in `sql` cannot overflow the stack or use excessive memory while it is parsed.
///
/// SQLite separately limits expression depth, parser depth and trigger depth, and uses 3 MiB of stack at those limits.
/// However, SQLite does not limit the combined depth. A subquery in FROM starts a new expression, and a view is
/// expanded in full, so a chain of 60 views was enough to overflow a thread's stack. This function estimates stack
/// usage from the SQL alone. The estimate is conservative and identical on every node. The SQL does not show how deep
/// SQLite substitutes expressions into each other, so `expression-depth.patch` limits that inside SQLite. Nor
/// does it show the statements that virtual tables and functions run, which `accounting::try_use_stack` limits.
///
/// ```text
///  half of a thread's stack ─┬─ SQLite's own limits: LIKE, triggers, expressions
///                            ├─ the statement                        ≤ NESTING_STACK_BYTES_MAX
///                            └─ the deepest chain of views it reads  ≤ NESTING_STACK_BYTES_MAX  (find_too_deep_view)
/// ```
///
/// # Errors
///
/// Returns the message for the client.
pub(crate) fn check_statement_size(sql: &str) -> Result<(), &'static str> {
    if sql.len() < ESTIMATE_THRESHOLD_BYTES {
        return Ok(());
    }
    let estimate = estimate_cost(sql, |_| {});
    if estimate.stack_bytes > NESTING_STACK_BYTES_MAX {
        Err(TOO_DEEP_MESSAGE)
    } else if estimate.tokens > TOKENS_MAX {
        Err(TOO_MANY_TOKENS_MESSAGE)
    } else {
        Ok(())
    }
}

/// Upper bounds on the size of a schema, which are cheap to update for a new definition. The whole schema has to be read
/// only once a bound exceeds its limit.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SchemaCost {
    bytes: usize,
    tokens: usize,
    /// The total stack usage of all views, which no chain of nested views can exceed.
    view_stack_bytes: u64,
}

impl SchemaCost {
    /// Adds the definition `sql` of an object whose type in `sqlite_schema` is `kind`.
    pub(crate) fn add_definition(&mut self, kind: &str, sql: &str) {
        self.bytes += sql.len();
        // A token is at least one byte long.
        self.tokens += sql.len();
        if kind == "view" {
            self.view_stack_bytes += GROUP_STACK_BYTES + estimate_cost(sql, |_| {}).stack_bytes;
        }
    }

    /// Like [`check_schema_size`], but reads the schema only if necessary, and then tightens the bounds.
    pub(crate) fn check_size(&mut self, connection: &Connection) -> rusqlite::Result<Result<(), &'static str>> {
        if self.check_bounds().is_err() {
            self.measure_size(connection)?;
        }
        Ok(self.check_bounds())
    }

    /// Like [`find_too_deep_view`], but reads the schema only if necessary.
    pub(crate) fn find_too_deep_view(&self, connection: &Connection) -> rusqlite::Result<Option<String>> {
        if self.view_stack_bytes <= NESTING_STACK_BYTES_MAX {
            Ok(None)
        } else {
            find_too_deep_view(connection)
        }
    }

    fn check_bounds(&self) -> Result<(), &'static str> {
        if self.bytes <= SCHEMA_BYTES_MAX && self.tokens <= SCHEMA_TOKENS_MAX {
            Ok(())
        } else {
            Err(SCHEMA_TOO_LARGE_MESSAGE)
        }
    }

    fn measure_size(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        let sum = "SELECT ifnull(sum(octet_length(sql)), 0) FROM sqlite_schema";
        let bytes = connection.query_row(sum, [], |row| row.get::<_, i64>(0))?;
        let bytes = usize::try_from(bytes).unwrap_or(usize::MAX);
        let mut tokens = bytes;
        if (SCHEMA_TOKENS_MAX..=SCHEMA_BYTES_MAX).contains(&bytes) {
            tokens = 0;
            let mut statement = connection.prepare("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")?;
            for text in statement.query_map([], |row| column_text(row, 0))? {
                tokens += sql_syntax::tokenize(&text?).count();
            }
        }
        self.bytes = bytes;
        self.tokens = tokens;
        Ok(())
    }
}

/// Checks the schema against [`SCHEMA_TOKENS_MAX`] and [`SCHEMA_BYTES_MAX`]. The schema's memory usage is checked
/// separately, by `accounting::check_schema_memory`.
///
/// # Errors
///
/// The outer error means that the schema could not be read. The inner error means that the schema is too large, and
/// contains the message for the client.
pub(crate) fn check_schema_size(connection: &Connection) -> rusqlite::Result<Result<(), &'static str>> {
    let mut cost = SchemaCost::default();
    cost.measure_size(connection)?;
    Ok(cost.check_bounds())
}

/// Returns the name of a view whose chain of nested views is too deep, if there is one.
pub(crate) fn find_too_deep_view(connection: &Connection) -> rusqlite::Result<Option<String>> {
    let mut statement = connection.prepare("SELECT lower(name), sql FROM sqlite_schema WHERE type='view'")?;
    let rows = statement.query_map([], |row| Ok((column_text(row, 0)?, column_text(row, 1)?)))?;
    let definitions: BTreeMap<String, String> = rows.collect::<rusqlite::Result<_>>()?;
    let mut views = ViewStackEstimator {
        definitions: &definitions,
        estimates: BTreeMap::new(),
    };
    for name in definitions.keys() {
        if views.estimate_stack_bytes(name, 0).is_none() {
            return Ok(Some(name.clone()));
        }
    }
    Ok(None)
}

fn column_text(row: &Row<'_>, column: usize) -> rusqlite::Result<String> {
    let bytes = row.get_ref(column)?.as_bytes()?;
    Ok(String::from_utf8_lossy(bytes).into_owned())
}

/// The SQL of each view, with memoized stack estimates.
struct ViewStackEstimator<'v> {
    definitions: &'v BTreeMap<String, String>,
    estimates: BTreeMap<&'v str, u64>,
}

impl<'v> ViewStackEstimator<'v> {
    /// Estimates the stack usage of the view `name` and all views that it reads, given that the enclosing views use
    /// `enclosing_bytes`. Returns `None` as soon as the total exceeds the limit, which also bounds this function's own
    /// recursion.
    fn estimate_stack_bytes(&mut self, name: &'v str, enclosing_bytes: u64) -> Option<u64> {
        if let Some(known) = self.estimates.get(name) {
            return (enclosing_bytes + known <= NESTING_STACK_BYTES_MAX).then_some(*known);
        }
        // Insert a placeholder, which ends the recursion if views refer to each other in a cycle. SQLite rejects
        // circular views anyway.
        self.estimates.insert(name, 0);
        let definitions = self.definitions;
        let mut referenced_views = BTreeSet::new();
        let own = estimate_cost(definitions.get(name)?, |token| {
            let token = sql_syntax::unquoted(token).to_ascii_lowercase();
            referenced_views.extend(definitions.get_key_value(&token).map(|(view, _)| view.as_str()));
        });
        let own = GROUP_STACK_BYTES + own.stack_bytes;
        if enclosing_bytes + own > NESTING_STACK_BYTES_MAX {
            return None;
        }
        let mut nested_bytes = 0;
        for view in referenced_views {
            nested_bytes = nested_bytes.max(self.estimate_stack_bytes(view, enclosing_bytes + own)?);
        }
        self.estimates.insert(name, own + nested_bytes);
        Some(own + nested_bytes)
    }
}
