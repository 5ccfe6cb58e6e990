//! SQL helpers that only the shell needs, in addition to the `sql-syntax` crate: quoting, keywords for highlighting and
//! completion, and finding the position of an error in a statement.

use std::collections::HashSet;

use sql_syntax::{
    SplitState, StatementKind, TokenKind, begins_with, classify, is_one_of, lex, split_statements, tokenize,
};

#[cfg(test)]
mod tests;

/// Keywords that can start a statement.
const STATEMENT_KEYWORDS: &[&str] = &[
    "ALTER",
    "ANALYZE",
    "ATTACH",
    "BEGIN",
    "COMMIT",
    "CREATE",
    "DELETE",
    "DETACH",
    "DROP",
    "END",
    "EXPLAIN",
    "INSERT",
    "PRAGMA",
    "REINDEX",
    "RELEASE",
    "REPLACE",
    "ROLLBACK",
    "SAVEPOINT",
    "SELECT",
    "UPDATE",
    "VACUUM",
    "VALUES",
    "WITH",
];

/// Quotes the identifier `name` if necessary.
pub fn quote_identifier(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && name.starts_with(|c: char| !c.is_ascii_digit())
        && !is_keyword(name);
    if is_plain {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// Formats `text` as a SQL string literal.
///
/// A NUL character would terminate the SQL text, and the `sqlite3` shell would read CR LF as LF. These characters are
/// therefore written with a placeholder, e.g. `replace('a\0.0;b','\0.0;',char(0))`. Unlike a concatenation, this does
/// not reach SQLite's limit on the depth of an expression, and unlike a cast from a BLOB, it also works in UTF-16.
pub fn quote_literal(text: &str) -> String {
    quote_literal_without(text, b"\r\0")
}

/// Like [`quote_literal`], but also writes line feeds with a placeholder.
pub fn quote_literal_on_one_line(text: &str) -> String {
    quote_literal_without(text, b"\n\r\0")
}

/// Returns the tables and indexes that the statement or trigger `sql` creates, alters, drops or writes. The list can also
/// contain words that are no such names, e.g. `SET` for an upsert.
pub fn list_changed_names(sql: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut tokens = tokenize(sql);
    while let Some(token) = tokens.next() {
        let is_delete = token.eq_ignore_ascii_case("DELETE") && tokens.accept_keyword("FROM");
        if !is_delete && !is_one_of(token, &["INDEX", "INTO", "TABLE", "TO", "UPDATE"]) {
            continue;
        }
        // The name can follow `OR REPLACE`, `IF NOT EXISTS` and a schema.
        let skipped_count = usize::from(tokens.accept_keyword("OR"));
        let mut name = tokens.nth(skipped_count);
        tokens.accept_keyword("NOT");
        while tokens.accept_keyword("EXISTS") || tokens.accept_keyword(".") {
            name = tokens.next();
        }
        let name = name.unwrap_or_default();
        // Only the outer brackets are quotes.
        let bracketed = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        names.push(bracketed.map_or_else(|| sql_syntax::unescape_name(name), str::to_owned));
    }
    names
}

fn quote_literal_without(text: &str, codes: &[u8]) -> String {
    let mut quoted = format!("'{}'", text.replace('\'', "''"));
    for &code in codes {
        if !text.as_bytes().contains(&code) {
            continue;
        }
        let mut placeholders = (0..=text.len()).map(|number| format!("\\{code}.{number};"));
        let placeholder = placeholders.find(|it| !text.contains(it)).unwrap_or_default();
        let escaped = quoted.replace(char::from(code), &placeholder);
        quoted = format!("replace({escaped},'{placeholder}',char({code}))");
    }
    quoted
}

/// Renames each column name that repeats an earlier name, as SQLite does in a subquery: `id`, `id:1`, `id:2`. As in
/// SQLite, the comparison ignores the case of ASCII letters. Other names never change.
pub fn make_names_unique(names: &mut [String]) {
    let mut used = HashSet::new();
    let repeated: Vec<&mut String> = names
        .iter_mut()
        .filter(|name| !used.insert(name.to_ascii_lowercase()))
        .collect();
    for name in repeated {
        let mut number = 1;
        while !used.insert(format!("{name}:{number}").to_ascii_lowercase()) {
            number += 1;
        }
        *name = format!("{name}:{number}");
    }
}

/// Returns whether the last statement of `text` has no terminator and clearly continues in `next`, the input that
/// follows.
///
/// The statement continues if a block comment is still open, if the statement is a trigger that has not reached its
/// `END`, or if `next` looks like the middle of a statement (e.g. it starts with `WHERE`).
pub fn statement_continues_in(text: &str, next: &str) -> bool {
    if lex(text).any(|token| token.kind == TokenKind::Comment { is_unterminated: true }) {
        return true;
    }
    if sql_syntax::is_complete(text) {
        return false;
    }
    let last = split_statements(text).last();
    let (Some(last), Some(first)) = (last, lex(next).find(|token| !token.kind.is_blank())) else {
        return false;
    };
    let state = tokenize(last).fold(SplitState::Start, |state, word| state.after(word.as_bytes()));
    let count = |symbol: &str| tokenize(last).filter(|word| *word == symbol).count();
    match first.kind {
        TokenKind::Symbol if [".", ";", "\\"].contains(&first.text) => false,
        _ if matches!(state, SplitState::Trigger | SplitState::TriggerSemicolon) => true,
        TokenKind::Word if is_one_of(first.text, STATEMENT_KEYWORDS) => false,
        TokenKind::Word => is_keyword(first.text) || count("(") > count(")"),
        _ => true,
    }
}

/// Returns whether `text` contains only whitespace and comments.
pub fn is_blank(text: &str) -> bool {
    lex(text).all(|token| token.kind.is_blank())
}

/// The tokens that PostgreSQL allows after BEGIN or START, e.g. in `BEGIN ISOLATION LEVEL SERIALIZABLE`. The shell
/// accepts and ignores them, except for `READ ONLY`, which begins a read-only transaction.
#[rustfmt::skip]
const POSTGRESQL_BEGIN_WORDS: &[&str] = &[
    ",", "COMMITTED", "DEFERRABLE", "ISOLATION", "LEVEL", "NOT", "ONLY", "READ", "REPEATABLE", "SERIALIZABLE",
    "TRANSACTION", "UNCOMMITTED", "WORK", "WRITE",
];

/// Translates a PostgreSQL transaction control statement, such as `START TRANSACTION` or `COMMIT WORK`, to SQLite
/// syntax. Returns any other statement unchanged.
pub fn to_sqlite_syntax(statement: &str) -> &str {
    let rest_is_in = |known: &[&str]| tokenize(statement).skip(1).all(|word| is_one_of(word, known));
    let verb = tokenize(statement).next().unwrap_or_default();
    match verb.to_ascii_uppercase().as_str() {
        "BEGIN" | "START" if rest_is_in(POSTGRESQL_BEGIN_WORDS) => {
            if sql_syntax::contains_word(statement, "ONLY") {
                "BEGIN READONLY"
            } else {
                "BEGIN"
            }
        }
        "COMMIT" | "END" if rest_is_in(&["WORK"]) => "COMMIT",
        "ROLLBACK" | "ABORT" if rest_is_in(&["WORK", "TRANSACTION"]) => "ROLLBACK",
        _ => statement,
    }
}

/// Returns whether `statement` is meant to begin a transaction or a savepoint, even if it has a syntax error.
pub fn looks_like_begin(statement: &str) -> bool {
    begins_with(statement, &["BEGIN", "START", "SAVEPOINT"])
}

/// Returns whether `statement` begins or ends a transaction or a savepoint.
pub fn is_control(statement: &str) -> bool {
    matches!(classify(statement), StatementKind::Control(_))
}

/// Returns whether `statement` starts with EXPLAIN QUERY PLAN.
pub fn is_explain_query_plan(statement: &str) -> bool {
    let mut words = tokenize(statement);
    ["EXPLAIN", "QUERY", "PLAN"]
        .iter()
        .all(|word| words.accept_keyword(word))
}

/// Returns whether `statement` starts with CREATE, DROP or ALTER, and therefore may change the schema.
pub fn changes_schema(statement: &str) -> bool {
    begins_with(statement, &["CREATE", "DROP", "ALTER"])
}

/// Returns whether every statement in `text` appears to be a query, or to read or change a session setting. A read-only
/// user can be expected to have permission to run such statements.
pub fn looks_like_query(text: &str) -> bool {
    split_statements(text).all(|statement| {
        matches!(
            classify(statement),
            StatementKind::Query | StatementKind::Get(_) | StatementKind::Set(..) | StatementKind::Timeout(_)
        )
    })
}

/// Returns whether `text` is a single SELECT, VALUES or EXPLAIN statement.
pub fn is_select(text: &str) -> bool {
    classify(text) == StatementKind::Query && !begins_with(text, &["PRAGMA"]) && split_statements(text).count() == 1
}

/// Returns whether `text` contains an `ALTER TABLE … ALTER COLUMN`. The server supports libSQL's form of that statement,
/// which SQLite's parser rejects.
pub fn alters_column(text: &str) -> bool {
    tokenize(text).filter(|word| word.eq_ignore_ascii_case("ALTER")).count() > 1
}

/// Returns whether the last statement in `text` can change rows. For a `DROP TABLE` that enforces foreign keys,
/// `rows_affected` in the response is left over from an earlier write, so the shell must not display it.
pub fn changes_rows(text: &str) -> bool {
    let last = split_statements(text).last().map(classify);
    matches!(last, Some(StatementKind::Insert | StatementKind::UpdateOrDelete))
}

/// All keywords of SQLite, sorted. Source: <https://sqlite.org/lang_keywords.html>.
#[rustfmt::skip]
pub const KEYWORDS: &[&str] = &[
    "ABORT", "ACTION", "ADD", "AFTER", "ALL", "ALTER", "ALWAYS", "ANALYZE", "AND", "AS", "ASC", "ATTACH",
    "AUTOINCREMENT", "BEFORE", "BEGIN", "BETWEEN", "BY", "CASCADE", "CASE", "CAST", "CHECK", "COLLATE", "COLUMN",
    "COMMIT", "CONFLICT", "CONSTRAINT", "CREATE", "CROSS", "CURRENT", "CURRENT_DATE", "CURRENT_TIME",
    "CURRENT_TIMESTAMP", "DATABASE", "DEFAULT", "DEFERRABLE", "DEFERRED", "DELETE", "DESC", "DETACH", "DISTINCT",
    "DO", "DROP", "EACH", "ELSE", "END", "ESCAPE", "EXCEPT", "EXCLUDE", "EXCLUSIVE", "EXISTS", "EXPLAIN", "FAIL",
    "FILTER", "FIRST", "FOLLOWING", "FOR", "FOREIGN", "FROM", "FULL", "GENERATED", "GLOB", "GROUP", "GROUPS",
    "HAVING", "IF", "IGNORE", "IMMEDIATE", "IN", "INDEX", "INDEXED", "INITIALLY", "INNER", "INSERT", "INSTEAD",
    "INTERSECT", "INTO", "IS", "ISNULL", "JOIN", "KEY", "LAST", "LEFT", "LIKE", "LIMIT", "MATCH", "MATERIALIZED",
    "NATURAL", "NO", "NOT", "NOTHING", "NOTNULL", "NULL", "NULLS", "OF", "OFFSET", "ON", "OR", "ORDER", "OTHERS",
    "OUTER", "OVER", "PARTITION", "PLAN", "PRAGMA", "PRECEDING", "PRIMARY", "QUERY", "RAISE", "RANGE", "RECURSIVE",
    "REFERENCES", "REGEXP", "REINDEX", "RELEASE", "RENAME", "REPLACE", "RESTRICT", "RETURNING", "RIGHT", "ROLLBACK",
    "ROW", "ROWS", "SAVEPOINT", "SELECT", "SET", "TABLE", "TEMP", "TEMPORARY", "THEN", "TIES", "TO", "TRANSACTION",
    "TRIGGER", "UNBOUNDED", "UNION", "UNIQUE", "UPDATE", "USING", "VACUUM", "VALUES", "VIEW", "VIRTUAL", "WHEN",
    "WHERE", "WINDOW", "WITH", "WITHOUT",
];

/// Commonly used SQL functions, sorted.
#[rustfmt::skip]
pub const FUNCTIONS: &[&str] = &[
    "abs", "avg", "ceil", "char", "coalesce", "concat", "concat_ws", "count", "date", "datetime", "dense_rank", "exp",
    "first_value", "floor", "format", "glob", "group_concat", "hex", "if", "ifnull", "iif", "instr", "json",
    "json_array", "json_array_length", "json_each", "json_extract", "json_group_array", "json_group_object",
    "json_insert", "json_object", "json_patch", "json_remove", "json_replace", "json_set", "json_tree", "json_type",
    "json_valid", "julianday", "lag", "last_insert_rowid", "last_value", "lead", "length", "like", "ln", "log",
    "lower", "ltrim", "max", "min", "mod", "nth_value", "ntile", "nullif", "percent_rank", "pi", "pow", "printf",
    "quote", "random", "randomblob", "rank", "replace", "round", "row_number", "rtrim", "sign", "sin", "soundex",
    "sqrt", "strftime", "string_agg", "substr", "sum", "time", "timediff", "total", "trim", "trunc", "typeof",
    "unhex", "unicode", "unixepoch", "upper", "zeroblob",
];

/// Returns whether `word` is a keyword, ignoring case.
pub fn is_keyword(word: &str) -> bool {
    KEYWORDS.binary_search(&word.to_ascii_uppercase().as_str()).is_ok()
}

/// The part of a statement that a SQLite error message refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorSubject<'m> {
    /// `near "X": syntax error`
    Syntax(&'m str),
    /// `no such table: X`
    Table(&'m str),
    /// `no such column: X`
    Column(&'m str),
    /// `no such function: X`
    Function(&'m str),
    /// `incomplete input`
    EndOfInput,
}

/// Extracts the token or name that the SQLite error `message` refers to, if any.
pub fn parse_error_subject(message: &str) -> Option<ErrorSubject<'_>> {
    if message == "incomplete input" {
        return Some(ErrorSubject::EndOfInput);
    }
    if let Some(rest) = message.strip_prefix("near \"") {
        return rest.strip_suffix("\": syntax error").map(ErrorSubject::Syntax);
    }
    if let Some(rest) = message.strip_prefix("unrecognized token: \"") {
        return rest.strip_suffix('"').map(ErrorSubject::Syntax);
    }
    if let Some((_, column)) = message.split_once(" has no column named ") {
        return Some(ErrorSubject::Column(column));
    }
    let (what, name) = message.split_once(": ")?;
    // SQLite sometimes appends ` - ` and a hint to the name. Remove the hint.
    let name = name.split(" - ").next().unwrap_or(name);
    let bare = name.rsplit('.').next().unwrap_or(name);
    match what {
        "no such table" => Some(ErrorSubject::Table(bare)),
        "no such column" | "ambiguous column name" => Some(ErrorSubject::Column(bare)),
        "no such function" => Some(ErrorSubject::Function(bare)),
        _ => None,
    }
}

/// Returns the byte ranges in `sql` that may have caused the error.
pub fn find_error_spans(sql: &str, subject: ErrorSubject<'_>) -> Vec<(usize, usize)> {
    let (ErrorSubject::Syntax(name)
    | ErrorSubject::Table(name)
    | ErrorSubject::Column(name)
    | ErrorSubject::Function(name)) = subject
    else {
        let end = sql.trim_end().len();
        return vec![(end, end + 1)];
    };
    let found = lex(sql).filter(|token| {
        let bare = token.text.trim_matches(|c| "\"`[]".contains(c));
        !token.kind.is_blank() && (token.text.eq_ignore_ascii_case(name) || bare.eq_ignore_ascii_case(name))
    });
    found.map(|token| (token.start, token.end())).collect()
}

/// Returns the line of `sql` that contains `span`, followed by a line of carets under the span.
pub fn underline_span(sql: &str, span: (usize, usize)) -> String {
    let (from, to) = span;
    let from = from.min(sql.len());
    let line_start = sql[..from].rfind('\n').map_or(0, |at| at + 1);
    let line_end = sql[from..].find('\n').map_or(sql.len(), |at| from + at);
    let before: String = sql[line_start..from]
        .chars()
        .map(|c| if c == '\t' { '\t' } else { ' ' })
        .collect();
    let carets = "^".repeat(
        sql.get(from..to.min(line_end))
            .map_or(1, |text| text.chars().count())
            .max(1),
    );
    format!("  {}\n  {before}{carets}", &sql[line_start..line_end])
}
