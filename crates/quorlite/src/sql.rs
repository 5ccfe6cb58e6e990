//! Splits SQL text into tokens and statements, and finds the place of an error in it.
//!
//! Knows the words of SQL and not its grammar. That is enough to end, split, colour and complete statements.

#[cfg(test)]
mod tests;

/// Words that statements begin with.
const VERBS: &[&str] = &[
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

/// PRAGMAs that change how later statements work.
const SWITCHES: &[&str] = &[
    "case_sensitive_like",
    "foreign_keys",
    "ignore_check_constraints",
    "legacy_alter_table",
    "recursive_triggers",
];

/// A statement that begins or ends a transaction or a savepoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Control<'t> {
    /// `BEGIN`, of whatever kind, or `START TRANSACTION`.
    Begin,
    /// `BEGIN`, `START` or `SAVEPOINT` with a syntax error. The statements behind it were meant to be part of a transaction.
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

/// Returns `name` as SQL takes it: quoted if necessary.
pub fn name(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        && name.starts_with(|c: char| !c.is_ascii_digit())
        && !is_keyword(name);
    if is_plain {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// Returns `text` as a literal. SQL ends at a NUL character, which therefore becomes an expression.
pub fn literal(text: &str) -> String {
    let quoted = format!("'{}'", text.replace('\'', "''"));
    if quoted.contains('\0') {
        return format!("({})", quoted.replace('\0', "'||char(0)||'"));
    }
    quoted
}

/// Splits `text` into its statements, each without its semicolon. Also returns whether the last one has ended.
///
/// Semicolons in the body of a trigger end nothing: a trigger ends with `;` `END` `;`.
pub fn split(text: &str) -> (Vec<&str>, bool) {
    let mut statements = Vec::new();
    let mut words: Vec<&str> = Vec::new();
    let mut start = 0;
    let mut has_ended = true;
    for token in tokens(text) {
        match token.kind {
            Kind::Space | Kind::Comment { is_open: false } => continue,
            Kind::Comment { is_open: true } | Kind::Quoted { is_open: true } => {
                has_ended = false;
                continue;
            }
            _ => {}
        }
        let word = token.text(text);
        let ends = word == ";" && (!is_trigger(&words) || ends_trigger(&words));
        if !ends {
            words.push(word);
            has_ended = false;
            continue;
        }
        if !words.is_empty() {
            statements.push(text[start..token.start].trim());
        }
        words.clear();
        start = token.end;
        has_ended = true;
    }
    if !words.is_empty() {
        statements.push(text[start..].trim());
    }
    (statements, has_ended)
}

/// Returns whether the last statement of `text`, which has no semicolon, visibly goes on in the line `next`: that line
/// does not begin as a statement or dot command does, or a comment is open, or the statement is a trigger without its
/// `END`.
pub fn goes_on(text: &str, next: &str) -> bool {
    if tokens(text)
        .last()
        .is_some_and(|token| token.kind == Kind::Comment { is_open: true })
    {
        return true;
    }
    let (statements, has_ended) = split(text);
    let Some(last) = statements.last().filter(|_| !has_ended) else {
        return false;
    };
    let Some(first) = tokens(next).find(is_word) else {
        return false;
    };
    let words: Vec<&str> = words(last).collect();
    let count = |symbol: &str| words.iter().filter(|word| **word == symbol).count();
    let word = first.text(next);
    match first.kind {
        Kind::Symbol if [".", ";", "\\"].contains(&word) => false,
        _ if is_trigger(&words) && !ends_trigger(&words) => true,
        Kind::Word if is_one_of(word, VERBS) => false,
        Kind::Word => is_keyword(word) || count("(") > count(")"),
        _ => true,
    }
}

/// Returns whether `text` contains only whitespace and comments.
pub fn is_blank(text: &str) -> bool {
    words(text).next().is_none()
}

fn is_word(token: &Token) -> bool {
    !matches!(token.kind, Kind::Space | Kind::Comment { .. })
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    tokens(text).filter(is_word).map(|token| token.text(text))
}

fn is_trigger(words: &[&str]) -> bool {
    let is = |at: usize, word: &str| words.get(at).is_some_and(|found| found.eq_ignore_ascii_case(word));
    is(0, "CREATE") && (is(1, "TRIGGER") || ((is(1, "TEMP") || is(1, "TEMPORARY")) && is(2, "TRIGGER")))
}

fn ends_trigger(words: &[&str]) -> bool {
    matches!(words, [.., ";", end] if end.eq_ignore_ascii_case("END"))
}

/// Words that may follow BEGIN or START. Most are PostgreSQL's, and change nothing here.
const MODES: &[&str] = &[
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

/// Returns the effect of `statement` on the transaction, if it has one. The body of a trigger has none, nor has a COMMIT or
/// ROLLBACK with another statement behind a lost semicolon: SQLite refuses that.
pub fn control(statement: &str) -> Option<Control<'_>> {
    let mut words = words(statement);
    let first = words.next()?.to_ascii_uppercase();
    let rest = |skipped: &[&str]| -> Vec<&str> {
        let mut rest = words.peekable();
        let mut is_after_transaction = false;
        while let Some(word) = rest.next_if(|word| is_one_of(word, skipped)) {
            is_after_transaction = word.eq_ignore_ascii_case("TRANSACTION");
        }
        // SQLite allows a name here, and ignores it.
        rest.next_if(|word| is_after_transaction && !is_keyword(word));
        // No such statement is longer than `TO SAVEPOINT name`.
        rest.take(4).collect()
    };
    match first.as_str() {
        "BEGIN" | "START" => match rest(MODES)[..] {
            [] => Some(Control::Begin),
            _ => Some(Control::InvalidBegin),
        },
        "SAVEPOINT" => match rest(&[])[..] {
            [name] => Some(Control::Savepoint(unquoted(name))),
            _ => Some(Control::InvalidBegin),
        },
        "COMMIT" | "END" => rest(&["TRANSACTION", "WORK"]).is_empty().then_some(Control::Commit),
        "RELEASE" => savepoint(&rest(&[])).map(Control::Release),
        "ROLLBACK" | "ABORT" => match &rest(&["TRANSACTION", "WORK"])[..] {
            [] => Some(Control::Rollback),
            [to, words @ ..] if to.eq_ignore_ascii_case("TO") => savepoint(words).map(Control::RollbackTo),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the name in the words `[SAVEPOINT] name`.
fn savepoint<'t>(words: &[&'t str]) -> Option<&'t str> {
    match words {
        [name] => Some(unquoted(name)),
        [keyword, name] if keyword.eq_ignore_ascii_case("SAVEPOINT") => Some(unquoted(name)),
        _ => None,
    }
}

fn unquoted(name: &str) -> &str {
    name.trim_matches(['"', '\'', '`', '[', ']'])
}

fn is_one_of(word: &str, known: &[&str]) -> bool {
    known.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// Returns whether `statement`, which begins or ends a transaction, is known to PostgreSQL and not to SQLite.
pub fn is_foreign(statement: &str) -> bool {
    begins_with(statement, &["START", "ABORT"])
        || words(statement).any(|word| is_one_of(word, &["WORK", "ISOLATION", "READ"]))
}

/// Returns the mode in which the API begins the transaction of the BEGIN `statement`.
pub fn transaction_mode(statement: &str) -> &'static str {
    let words: Vec<String> = words(statement).map(str::to_ascii_uppercase).collect();
    match words.get(1).map(String::as_str) {
        Some("IMMEDIATE" | "EXCLUSIVE") => "write",
        Some("CONCURRENT") => "concurrent",
        Some("READONLY") => "read",
        // As PostgreSQL has it.
        _ if words.windows(2).any(|pair| pair == ["READ", "ONLY"]) => "read",
        _ => "deferred",
    }
}

/// Returns the name of the PRAGMA that `statement` sets, if that changes how later statements work.
pub fn switch(statement: &str) -> Option<String> {
    let words: Vec<&str> = words(statement).take(5).collect();
    let ([pragma, name, "=" | "(", ..] | [pragma, _, ".", name, "=" | "("]) = words.as_slice() else {
        return None;
    };
    let name = name.to_ascii_lowercase();
    (pragma.eq_ignore_ascii_case("PRAGMA") && SWITCHES.contains(&name.as_str())).then_some(name)
}

/// Returns whether `statement`, which sets a PRAGMA, switches it on.
pub fn is_on(statement: &str) -> bool {
    let value = words(statement).skip_while(|word| !["=", "("].contains(word)).nth(1);
    let value = value.unwrap_or_default().trim_matches(['\'', '"']);
    is_one_of(value, &["ON", "YES", "TRUE"]) || value.parse::<i64>().is_ok_and(|number| number != 0)
}

/// Returns whether `statement` is the PRAGMA after which a dump writes its virtual tables into the schema.
pub fn opens_schema(statement: &str) -> bool {
    let mut words = words(statement);
    let mut next_is = |word: &str| words.next().is_some_and(|found| found.eq_ignore_ascii_case(word));
    next_is("PRAGMA") && next_is("writable_schema")
}

/// Returns whether `statement` is a write whose effect can depend on a PRAGMA that [`switch`] recognizes.
pub fn depends_on_pragmas(statement: &str) -> bool {
    !only_reads(statement) && !begins_with(statement, &["PRAGMA", "VACUUM"])
}

/// Returns whether `statement` changes tables or columns.
pub fn changes_schema(statement: &str) -> bool {
    begins_with(statement, &["CREATE", "DROP", "ALTER"])
}

/// Returns whether each statement of `text` begins as queries do. One that begins with `WITH` may still write.
pub fn may_only_read(text: &str) -> bool {
    const QUERIES: [&str; 5] = ["SELECT", "WITH", "VALUES", "EXPLAIN", "PRAGMA"];
    split(text).0.iter().all(|statement| begins_with(statement, &QUERIES))
}

/// Returns whether `statement` is a query, and not one that begins with `WITH` and writes.
pub fn only_reads(statement: &str) -> bool {
    let changes = |word| is_one_of(word, &["INTO", "UPDATE", "DELETE"]);
    let is_setting = begins_with(statement, &["PRAGMA"]) && words(statement).any(|word| word == "=");
    may_only_read(statement) && !is_setting && !(begins_with(statement, &["WITH"]) && words(statement).any(changes))
}

/// Returns whether the last statement of `text` before its COMMIT can change rows. For other statements the server
/// returns the count of an earlier one.
pub fn changes_rows(text: &str) -> bool {
    const WRITES: [&str; 5] = ["INSERT", "UPDATE", "DELETE", "REPLACE", "WITH"];
    let (statements, _) = split(text);
    let last = statements.iter().rfind(|statement| control(statement).is_none());
    last.is_some_and(|statement| begins_with(statement, &WRITES))
}

fn begins_with(statement: &str, words: &[&str]) -> bool {
    let first = tokens(statement).find(|token| token.kind == Kind::Word);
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

/// The functions that are used most, sorted.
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

/// Returns whether `word` is a keyword, in any case.
pub fn is_keyword(word: &str) -> bool {
    KEYWORDS.binary_search(&word.to_ascii_uppercase().as_str()).is_ok()
}

/// Least similarity of a name to the one that is suggested for it.
const SIMILARITY_MIN: f64 = 0.6;

/// The part of a statement that SQLite's message is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault<'m> {
    /// `near "X": syntax error`
    Syntax(&'m str),
    /// `no such table: X`
    Table(&'m str),
    /// `no such column: X`
    Column(&'m str),
    /// `no such function: X`
    Function(&'m str),
    /// The statement stops too early.
    End,
}

/// Finds the part of a statement that `message` is about, if it names one.
pub fn fault(message: &str) -> Option<Fault<'_>> {
    if message == "incomplete input" {
        return Some(Fault::End);
    }
    if let Some(rest) = message.strip_prefix("near \"") {
        return rest.strip_suffix("\": syntax error").map(Fault::Syntax);
    }
    if let Some(rest) = message.strip_prefix("unrecognized token: \"") {
        return rest.strip_suffix('"').map(Fault::Syntax);
    }
    if let Some((_, column)) = message.split_once(" has no column named ") {
        return Some(Fault::Column(column));
    }
    let (what, name) = message.split_once(": ")?;
    // SQLite adds advice after some names.
    let name = name.split(" - ").next().unwrap_or(name);
    let bare = name.rsplit('.').next().unwrap_or(name);
    match what {
        "no such table" => Some(Fault::Table(bare)),
        "no such column" | "ambiguous column name" => Some(Fault::Column(bare)),
        "no such function" => Some(Fault::Function(bare)),
        _ => None,
    }
}

/// Returns the places in `sql` that `fault` may be about, as ranges of bytes.
pub fn places(sql: &str, fault: Fault<'_>) -> Vec<(usize, usize)> {
    let (Fault::Syntax(name) | Fault::Table(name) | Fault::Column(name) | Fault::Function(name)) = fault else {
        let end = sql.trim_end().len();
        return vec![(end, end + 1)];
    };
    let found = tokens(sql).filter(|token| {
        let text = token.text(sql);
        let bare = text.trim_matches(|c| "\"`[]".contains(c));
        !matches!(token.kind, Kind::Comment { .. })
            && (text.eq_ignore_ascii_case(name) || bare.eq_ignore_ascii_case(name))
    });
    found.map(|token| (token.start, token.end)).collect()
}

/// Returns the candidate that is most like `name`, if one is similar enough.
pub fn nearest<'c>(name: &str, candidates: impl Iterator<Item = &'c str>) -> Option<&'c str> {
    let name = name.to_lowercase();
    let rated = candidates.map(|candidate| {
        (
            strsim::normalized_damerau_levenshtein(&name, &candidate.to_lowercase()),
            candidate,
        )
    });
    let best = rated.max_by(|one, other| one.0.total_cmp(&other.0));
    best.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .map(|(_, candidate)| candidate)
}

/// Returns the line of `sql` that holds `place`, and a line with marks under it.
pub fn marked(sql: &str, place: (usize, usize)) -> String {
    let (from, to) = place;
    let from = from.min(sql.len());
    let line_start = sql[..from].rfind('\n').map_or(0, |at| at + 1);
    let line_end = sql[from..].find('\n').map_or(sql.len(), |at| from + at);
    let before: String = sql[line_start..from]
        .chars()
        .map(|c| if c == '\t' { '\t' } else { ' ' })
        .collect();
    let marks = "^".repeat(
        sql.get(from..to.min(line_end))
            .map_or(1, |text| text.chars().count())
            .max(1),
    );
    format!("  {}\n  {before}{marks}", &sql[line_start..line_end])
}

/// The kind of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Blanks and line ends.
    Space,
    /// `-- …` or `/* … */`.
    Comment {
        /// The end is missing.
        is_open: bool,
    },
    /// A keyword or a bare name.
    Word,
    /// `'…'`, or a name in `"…"`, `` `…` `` or `[…]`.
    Quoted {
        /// The end is missing.
        is_open: bool,
    },
    /// A number.
    Number,
    /// Anything else, one character.
    Symbol,
}

/// A piece of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    /// Kind of the token.
    pub kind: Kind,
    /// Offset of the first byte.
    pub start: usize,
    /// Offset after the last byte.
    pub end: usize,
}

impl Token {
    /// Returns the token's text.
    pub fn text<'t>(&self, text: &'t str) -> &'t str {
        &text[self.start..self.end]
    }
}

/// Splits `text` into tokens, by the rules of <https://sqlite.org/lang_expr.html>. Each byte belongs to exactly one.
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

fn next_token(rest: &str) -> Option<(Kind, usize)> {
    let first = rest.chars().next()?;
    let run = |is_part: fn(char) -> bool| rest.find(|c| !is_part(c)).unwrap_or(rest.len());
    Some(match first {
        c if c.is_ascii_whitespace() => (Kind::Space, run(|c| c.is_ascii_whitespace())),
        '-' if rest.starts_with("--") => {
            let end = rest.find('\n').unwrap_or(rest.len());
            (Kind::Comment { is_open: false }, end)
        }
        '/' if rest.starts_with("/*") => {
            let end = rest[2..].find("*/");
            let is_open = end.is_none();
            (Kind::Comment { is_open }, end.map_or(rest.len(), |end| end + 4))
        }
        '\'' | '"' | '`' => quoted(rest, first),
        '[' => quoted(rest, ']'),
        c if c.is_ascii_digit() => (Kind::Number, run(|c| c.is_ascii_alphanumeric() || c == '.' || c == '_')),
        c if is_word_character(c) => (Kind::Word, run(|c| is_word_character(c) || c.is_ascii_digit())),
        c => (Kind::Symbol, c.len_utf8()),
    })
}

fn is_word_character(c: char) -> bool {
    c.is_ascii_alphabetic() || c == '_' || c == '$' || !c.is_ascii()
}

/// Reads a quoted token up to `end`. A doubled `end` is part of the text, except in brackets.
fn quoted(rest: &str, end: char) -> (Kind, usize) {
    let mut at = 1;
    while let Some(found) = rest[at..].find(end) {
        at += found + 1;
        if end == ']' || !rest[at..].starts_with(end) {
            return (Kind::Quoted { is_open: false }, at);
        }
        at += 1;
    }
    (Kind::Quoted { is_open: true }, rest.len())
}
