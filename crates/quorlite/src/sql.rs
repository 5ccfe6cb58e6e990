//! A SQL tokenizer for the shell.
//!
//! The shell has no SQL parser. Tokens are enough to detect the end of a statement, split a script, highlight and
//! complete input, and locate an error. For example, `SELECT ';' -- ;` is an incomplete statement, because both
//! semicolons are inside other tokens.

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

/// Session PRAGMAs: the PRAGMAs that change the behavior of later statements, and that the shell therefore remembers.
const SESSION_PRAGMAS: &[&str] = &[
    "case_sensitive_like",
    "foreign_keys",
    "ignore_check_constraints",
    "legacy_alter_table",
    "recursive_triggers",
];

/// A statement that begins or ends a transaction or a savepoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionControl<'t> {
    /// Any form of `BEGIN`, or `START TRANSACTION`.
    Begin,
    /// A `BEGIN`, `START` or `SAVEPOINT` statement with a syntax error. The user intended the following statements to
    /// run in a transaction, so the shell must not run them in autocommit mode.
    InvalidBegin,
    /// `COMMIT` or `END`.
    Commit,
    /// `ROLLBACK` of the whole transaction, or `ABORT`.
    Rollback,
    /// `SAVEPOINT name`
    Savepoint(&'t str),
    /// `RELEASE name`
    Release(&'t str),
    /// `ROLLBACK TO name`
    RollbackTo(&'t str),
}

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

/// Formats `text` as a SQL string literal. A NUL character would terminate the SQL text, so a string that contains one
/// is written as a concatenation, e.g. `('a'||char(0)||'b')`.
pub fn quote_literal(text: &str) -> String {
    let quoted = format!("'{}'", text.replace('\'', "''"));
    if quoted.contains('\0') {
        return format!("({})", quoted.replace('\0', "'||char(0)||'"));
    }
    quoted
}

/// Splits `text` into statements without their semicolons. Also returns whether the last statement is complete.
///
/// Semicolons in a trigger body do not end the statement. A trigger ends with `; END;`.
pub fn split_statements(text: &str) -> (Vec<&str>, bool) {
    let mut statements = Vec::new();
    let mut words: Vec<&str> = Vec::new();
    let mut start = 0;
    let mut is_complete = true;
    for token in tokens(text) {
        match token.kind {
            TokenKind::Space | TokenKind::Comment { is_unterminated: false } => continue,
            TokenKind::Comment { is_unterminated: true } | TokenKind::Quoted { is_unterminated: true } => {
                is_complete = false;
                continue;
            }
            _ => {}
        }
        let word = token.text(text);
        let is_terminator = word == ";" && (!is_trigger(&words) || is_trigger_complete(&words));
        if !is_terminator {
            words.push(word);
            is_complete = false;
            continue;
        }
        if !words.is_empty() {
            statements.push(text[start..token.start].trim());
        }
        words.clear();
        start = token.end;
        is_complete = true;
    }
    if !words.is_empty() {
        statements.push(text[start..].trim());
    }
    (statements, is_complete)
}

/// Returns whether the last statement of `text` has no terminator and clearly continues in `next`, the input that
/// follows.
///
/// The statement continues if a block comment is still open, if the statement is a trigger that has not reached its
/// `END`, or if `next` looks like the middle of a statement (e.g. it starts with `WHERE`).
pub fn statement_continues_in(text: &str, next: &str) -> bool {
    if tokens(text)
        .last()
        .is_some_and(|token| token.kind == TokenKind::Comment { is_unterminated: true })
    {
        return true;
    }
    let (statements, is_complete) = split_statements(text);
    let Some(last) = statements.last().filter(|_| !is_complete) else {
        return false;
    };
    let Some(first) = tokens(next).find(is_significant) else {
        return false;
    };
    let words: Vec<&str> = words(last).collect();
    let count = |symbol: &str| words.iter().filter(|word| **word == symbol).count();
    let word = first.text(next);
    match first.kind {
        TokenKind::Symbol if [".", ";", "\\"].contains(&word) => false,
        _ if is_trigger(&words) && !is_trigger_complete(&words) => true,
        TokenKind::Word if is_one_of(word, STATEMENT_KEYWORDS) => false,
        TokenKind::Word => is_keyword(word) || count("(") > count(")"),
        _ => true,
    }
}

/// Returns whether `text` contains only whitespace and comments.
pub fn is_blank(text: &str) -> bool {
    words(text).next().is_none()
}

fn is_significant(token: &Token) -> bool {
    !matches!(token.kind, TokenKind::Space | TokenKind::Comment { .. })
}

/// Returns the text of every token except whitespace and comments.
fn words(text: &str) -> impl Iterator<Item = &str> {
    tokens(text).filter(is_significant).map(|token| token.text(text))
}

fn is_trigger(words: &[&str]) -> bool {
    let is = |at: usize, word: &str| words.get(at).is_some_and(|found| found.eq_ignore_ascii_case(word));
    is(0, "CREATE") && (is(1, "TRIGGER") || ((is(1, "TEMP") || is(1, "TEMPORARY")) && is(2, "TRIGGER")))
}

fn is_trigger_complete(words: &[&str]) -> bool {
    matches!(words, [.., ";", end] if end.eq_ignore_ascii_case("END"))
}

/// Words that may follow BEGIN or START. The list includes PostgreSQL's transaction options, which the shell accepts
/// and ignores, except for `READ ONLY`.
const BEGIN_MODIFIERS: &[&str] = &[
    ",",
    "COMMITTED",
    "CONCURRENT",
    "DEFERRABLE",
    "DEFERRED",
    "EXCLUSIVE",
    "IMMEDIATE",
    "ISOLATION",
    "LEVEL",
    "NOT",
    "ONLY",
    "READ",
    "READONLY",
    "REPEATABLE",
    "SERIALIZABLE",
    "TRANSACTION",
    "UNCOMMITTED",
    "WORK",
    "WRITE",
];

/// Classifies `statement` if it is a transaction control statement.
///
/// Returns `None` for any other statement, including a trigger definition that contains `BEGIN`. Also returns `None`
/// for a COMMIT or ROLLBACK that is followed by extra text, e.g. because the semicolon before the next statement is
/// missing. SQLite rejects such a statement as a syntax error.
pub fn parse_transaction_control(statement: &str) -> Option<TransactionControl<'_>> {
    let mut words = words(statement);
    let first = words.next()?.to_ascii_uppercase();
    let rest = |skipped: &[&str]| -> Vec<&str> {
        let mut rest = words.peekable();
        let mut is_after_transaction = false;
        while let Some(word) = rest.next_if(|word| is_one_of(word, skipped)) {
            is_after_transaction = word.eq_ignore_ascii_case("TRANSACTION");
        }
        // SQLite allows a name after TRANSACTION and ignores it.
        rest.next_if(|word| is_after_transaction && !is_keyword(word));
        // The longest valid remainder of the statement has three words (`TO SAVEPOINT name`), so reading a fourth word
        // is enough to detect extra text.
        rest.take(4).collect()
    };
    match first.as_str() {
        "BEGIN" | "START" => match rest(BEGIN_MODIFIERS)[..] {
            [] => Some(TransactionControl::Begin),
            _ => Some(TransactionControl::InvalidBegin),
        },
        "SAVEPOINT" => match rest(&[])[..] {
            [name] => Some(TransactionControl::Savepoint(unquote(name))),
            _ => Some(TransactionControl::InvalidBegin),
        },
        "COMMIT" | "END" => rest(&["TRANSACTION", "WORK"])
            .is_empty()
            .then_some(TransactionControl::Commit),
        "RELEASE" => parse_savepoint_name(&rest(&[])).map(TransactionControl::Release),
        "ROLLBACK" | "ABORT" => match &rest(&["TRANSACTION", "WORK"])[..] {
            [] => Some(TransactionControl::Rollback),
            [to, words @ ..] if to.eq_ignore_ascii_case("TO") => {
                parse_savepoint_name(words).map(TransactionControl::RollbackTo)
            }
            _ => None,
        },
        _ => None,
    }
}

/// Parses `[SAVEPOINT] name` and returns the name.
fn parse_savepoint_name<'t>(words: &[&'t str]) -> Option<&'t str> {
    match words {
        [name] => Some(unquote(name)),
        [keyword, name] if keyword.eq_ignore_ascii_case("SAVEPOINT") => Some(unquote(name)),
        _ => None,
    }
}

fn unquote(name: &str) -> &str {
    name.trim_matches(['"', '\'', '`', '[', ']'])
}

fn is_one_of(word: &str, known: &[&str]) -> bool {
    known.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Returns whether the transaction control `statement` uses PostgreSQL syntax that SQLite does not support.
pub fn uses_postgres_only_syntax(statement: &str) -> bool {
    starts_with_keyword(statement, &["START", "ABORT"])
        || words(statement).any(|word| is_one_of(word, &["WORK", "ISOLATION", "READ"]))
}

/// Returns the `mode` to send to `/db/transaction` for the BEGIN `statement`, e.g. `write` for `BEGIN IMMEDIATE`.
pub fn transaction_mode(statement: &str) -> &'static str {
    let words: Vec<String> = words(statement).map(str::to_ascii_uppercase).collect();
    match words.get(1).map(String::as_str) {
        Some("IMMEDIATE" | "EXCLUSIVE") => "write",
        Some("CONCURRENT") => "concurrent",
        Some("READONLY") => "read",
        // `BEGIN READ ONLY` is PostgreSQL's syntax for a read-only transaction.
        _ if words.windows(2).any(|pair| pair == ["READ", "ONLY"]) => "read",
        _ => "deferred",
    }
}

/// If `statement` sets one of the `SESSION_PRAGMAS`, returns the PRAGMA's name in lower case.
pub fn session_pragma_name(statement: &str) -> Option<String> {
    let words: Vec<&str> = words(statement).take(5).collect();
    let ([pragma, name, "=" | "(", ..] | [pragma, _, ".", name, "=" | "("]) = words.as_slice() else {
        return None;
    };
    let name = unquote(name).to_ascii_lowercase();
    (pragma.eq_ignore_ascii_case("PRAGMA") && SESSION_PRAGMAS.contains(&name.as_str())).then_some(name)
}

/// Returns whether the PRAGMA assignment `statement` turns its setting on, as in `PRAGMA foreign_keys=ON`.
pub fn pragma_enables_setting(statement: &str) -> bool {
    let value = words(statement).skip_while(|word| !["=", "("].contains(word)).nth(1);
    let value = value.unwrap_or_default().trim_matches(['\'', '"']);
    is_one_of(value, &["ON", "YES", "TRUE"]) || value.parse::<i64>().is_ok_and(|number| number != 0)
}

/// Returns whether `statement` is `PRAGMA writable_schema`. SQL dumps use this PRAGMA to insert the definitions of
/// virtual tables directly into `sqlite_schema`.
pub fn is_writable_schema_pragma(statement: &str) -> bool {
    let mut words = words(statement);
    let mut next_is = |word: &str| words.next().is_some_and(|found| found.eq_ignore_ascii_case(word));
    next_is("PRAGMA") && next_is("writable_schema")
}

/// Returns whether the effect of `statement` can depend on one of the `SESSION_PRAGMAS`. This is assumed for every
/// write except PRAGMA and VACUUM.
pub fn depends_on_pragmas(statement: &str) -> bool {
    !is_read_only(statement) && !starts_with_keyword(statement, &["PRAGMA", "VACUUM"])
}

/// Returns whether `statement` starts with CREATE, DROP or ALTER, and therefore may change the schema.
pub fn changes_schema(statement: &str) -> bool {
    starts_with_keyword(statement, &["CREATE", "DROP", "ALTER"])
}

/// Returns whether every statement in `text` starts with SELECT, WITH, VALUES, EXPLAIN or PRAGMA. Such a statement may
/// still write, e.g. `WITH … DELETE`; [`is_read_only`] is the stricter check.
pub fn looks_like_query(text: &str) -> bool {
    const QUERY_KEYWORDS: [&str; 5] = ["SELECT", "WITH", "VALUES", "EXPLAIN", "PRAGMA"];
    split_statements(text)
        .0
        .iter()
        .all(|statement| starts_with_keyword(statement, &QUERY_KEYWORDS))
}

/// Returns whether `statement` appears to be read-only, based on its tokens. Unlike [`looks_like_query`], returns false
/// for a PRAGMA that contains `=` and for a `WITH` statement that writes.
pub fn is_read_only(statement: &str) -> bool {
    let changes = |word| is_one_of(word, &["INTO", "UPDATE", "DELETE"]);
    let is_setting = starts_with_keyword(statement, &["PRAGMA"]) && words(statement).any(|word| word == "=");
    looks_like_query(statement)
        && !is_setting
        && !(starts_with_keyword(statement, &["WITH"]) && words(statement).any(changes))
}

/// Returns whether the last statement in `text`, ignoring transaction control, can change rows. For other statements,
/// `rows_affected` in the response is left over from an earlier write, so the shell must not display it.
pub fn changes_rows(text: &str) -> bool {
    const WRITE_KEYWORDS: [&str; 5] = ["INSERT", "UPDATE", "DELETE", "REPLACE", "WITH"];
    let (statements, _) = split_statements(text);
    let last = statements
        .iter()
        .rfind(|statement| parse_transaction_control(statement).is_none());
    last.is_some_and(|statement| starts_with_keyword(statement, &WRITE_KEYWORDS))
}

/// Returns whether the first word of `statement` is one of `words`, ignoring case.
fn starts_with_keyword(statement: &str, words: &[&str]) -> bool {
    let first = tokens(statement).find(|token| token.kind == TokenKind::Word);
    let first = first.map_or("", |token| token.text(statement));
    words.iter().any(|word| first.eq_ignore_ascii_case(word))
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

/// Minimum similarity, from 0 to 1, for a "did you mean" suggestion.
const SIMILARITY_MIN: f64 = 0.6;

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
    let found = tokens(sql).filter(|token| {
        let text = token.text(sql);
        let bare = text.trim_matches(|c| "\"`[]".contains(c));
        !matches!(token.kind, TokenKind::Comment { .. })
            && (text.eq_ignore_ascii_case(name) || bare.eq_ignore_ascii_case(name))
    });
    found.map(|token| (token.start, token.end)).collect()
}

/// Returns the candidate that is most similar to `name`, if any is similar enough.
pub fn closest_match<'c>(name: &str, candidates: impl Iterator<Item = &'c str>) -> Option<&'c str> {
    let name = name.to_lowercase();
    let scored = candidates.map(|candidate| {
        (
            strsim::normalized_damerau_levenshtein(&name, &candidate.to_lowercase()),
            candidate,
        )
    });
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0));
    best.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .map(|(_, candidate)| candidate)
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

/// The kind of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenKind {
    /// Whitespace, including newlines.
    Space,
    /// `-- …` or `/* … */`.
    Comment {
        /// Whether the closing `*/` is missing.
        is_unterminated: bool,
    },
    /// A keyword or an unquoted identifier.
    Word,
    /// A string literal, or an identifier in `"…"`, `` `…` `` or `[…]`.
    Quoted {
        /// Whether the closing quote is missing.
        is_unterminated: bool,
    },
    /// A number.
    Number,
    /// Any other single character.
    Symbol,
}

/// A token and its byte range in the SQL text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    /// Kind of the token.
    pub kind: TokenKind,
    /// Offset of the first byte.
    pub start: usize,
    /// Offset after the last byte.
    pub end: usize,
}

impl Token {
    /// Returns the part of `text` that this token covers. `text` must be the string that was tokenized.
    pub fn text<'t>(&self, text: &'t str) -> &'t str {
        &text[self.start..self.end]
    }
}

/// Splits `text` into tokens, following <https://sqlite.org/lang_expr.html>. Every byte belongs to exactly one token.
pub fn tokens(text: &str) -> impl Iterator<Item = Token> + '_ {
    let mut start = 0;
    std::iter::from_fn(move || {
        let rest = &text[start..];
        let (kind, length) = next_token(rest)?;
        let token = Token {
            kind,
            start,
            end: start + length,
        };
        start = token.end;
        Some(token)
    })
}

/// Returns the kind and the length in bytes of the first token in `rest`, or `None` if `rest` is empty.
fn next_token(rest: &str) -> Option<(TokenKind, usize)> {
    let first = rest.chars().next()?;
    let scan_while = |is_part: fn(char) -> bool| rest.find(|c| !is_part(c)).unwrap_or(rest.len());
    Some(match first {
        c if c.is_ascii_whitespace() => (TokenKind::Space, scan_while(|c| c.is_ascii_whitespace())),
        '-' if rest.starts_with("--") => {
            let end = rest.find('\n').unwrap_or(rest.len());
            (TokenKind::Comment { is_unterminated: false }, end)
        }
        '/' if rest.starts_with("/*") => {
            let end = rest[2..].find("*/");
            let is_unterminated = end.is_none();
            (
                TokenKind::Comment { is_unterminated },
                end.map_or(rest.len(), |end| end + 4),
            )
        }
        '\'' | '"' | '`' => scan_quoted(rest, first),
        '[' => scan_quoted(rest, ']'),
        c if c.is_ascii_digit() => (
            TokenKind::Number,
            scan_while(|c| c.is_ascii_alphanumeric() || c == '.' || c == '_'),
        ),
        c if is_word_character(c) => (
            TokenKind::Word,
            scan_while(|c| is_word_character(c) || c.is_ascii_digit()),
        ),
        c => (TokenKind::Symbol, c.len_utf8()),
    })
}

fn is_word_character(c: char) -> bool {
    c.is_ascii_alphabetic() || c == '_' || c == '$' || !c.is_ascii()
}

/// Scans the quoted token at the start of `rest` up to its closing character `end`, and returns the token's kind and
/// length in bytes. Two consecutive `end` characters are an escape for one, except inside `[…]`.
fn scan_quoted(rest: &str, end: char) -> (TokenKind, usize) {
    let mut at = 1;
    while let Some(found) = rest[at..].find(end) {
        at += found + 1;
        if end == ']' || !rest[at..].starts_with(end) {
            return (TokenKind::Quoted { is_unterminated: false }, at);
        }
        at += 1;
    }
    (TokenKind::Quoted { is_unterminated: true }, rest.len())
}
