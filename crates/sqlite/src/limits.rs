//! Limits on client statements: which functions and virtual tables they can use, how deeply they can nest, and how much
//! memory they can allocate.
//!
//! | Limit | Scope | Implemented by |
//! | --- | --- | --- |
//! | functions and virtual tables | readers or the writer | [`function_allowed_on`], [`table_allowed_on`] |
//! | lengths and attached databases | readers or the writer | [`reader_limits`], [`writer_limits`] |
//! | nesting depth and token count | each statement, and the views of a database | [`check_statement_size`], [`find_too_deep_view`] |
//! | schema size | each database | [`check_schema_size`] |
//! | memory | each thread that runs SQLite | [`MemoryScope`] |
//!
//! Readers run statements for clients with the `query` permission, and the writer for clients with `execute`. PRAGMAs
//! are restricted separately, by the authorizers in `read` and `write`.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use rusqlite::limits::Limit;
use rusqlite::{Connection, Row};

use crate::disk::{self, LocalFailure};
use crate::error::Error;
use crate::ffi::connection;
use crate::identifier;
use crate::open::{SQLITE_LENGTH_MAX, SqlLimits};

#[cfg(test)]
mod tests {
    mod allowed;
    mod nesting;
}

/// The connections on which a function or table can be used.
///
/// | Connections | Functions | Virtual tables |
/// | --- | --- | --- |
/// | both | [`LINEAR_FUNCTIONS`], `OTHER_FUNCTIONS`, extension functions | `fts3`, `fts4`, `fts5`, `rtree` and similar, extension tables |
/// | readers or neither | [`RESTRICTED_FUNCTIONS`] | [`RESTRICTED_TABLES`] |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AllowedOn {
    /// Readers and the writer.
    Both,
    /// Readers only. The results differ between nodes, so a write must not store them.
    Readers,
    /// No connection that runs client statements.
    Neither,
}

const RESTRICTED_FUNCTIONS: &[(&str, AllowedOn)] = &[
    // Leaks a memory address, and makes SQLite call a function pointer taken from its arguments.
    ("fts3_tokenizer", AllowedOn::Neither),
    // These functions modify local files and start programs. They exist only if an operator has loaded SQLite's
    // `fileio` or `edit` extension.
    ("edit", AllowedOn::Neither),
    ("writefile", AllowedOn::Neither),
    // Executes a local file as code. `AllowedOn::Neither` is not needed here, because SQLite itself rejects this
    // function on all connections. Operators use `-extensions-path` to load a library on all nodes.
    ("load_extension", AllowedOn::Readers),
    // Returns the content of a local file.
    ("readfile", AllowedOn::Readers),
    // Returns a row's offset in the local database file.
    ("sqlite_offset", AllowedOn::Readers),
];

const RESTRICTED_TABLES: &[(&str, AllowedOn)] = &[
    // These expose how this node stores tables and compiles statements.
    ("dbstat", AllowedOn::Readers),
    ("bytecode", AllowedOn::Readers),
    ("tables_used", AllowedOn::Readers),
    // Exposes raw pages, including system tables and deleted rows.
    ("sqlite_dbpage", AllowedOn::Neither),
    // Exposes the SQL of other clients' statements.
    ("sqlite_stmt", AllowedOn::Neither),
    // Contains only the replica state, such as the applied index and counters, so readers may query it.
    // `table_allowed_on` blocks all other system tables, because some of them contain replies to other clients.
    ("sqlite_quorlite", AllowedOn::Readers),
];

/// Unrestricted functions whose cost is linear in the size of their arguments, so queries that run inline may use them
/// (see `read::inline`). `like` and SQLite's built-in `instr` are omitted because they are not linear, and `randomblob`
/// is omitted because only the length limit bounds its cost.
const LINEAR_FUNCTIONS: &str = "\
    -> ->> abs avg ceil ceiling changes char coalesce concat concat_ws count date datetime dense_rank first_value floor \
    group_concat hex ifnull iif json json_array json_array_length json_extract json_group_array json_group_object \
    json_object json_type json_valid julianday lag last_insert_rowid last_value lead length lower max min mod nullif \
    octet_length pow quote random rank round row_number sign sqrt strftime substr substring sum time total typeof \
    unixepoch upper";

/// The unrestricted functions that are not in [`LINEAR_FUNCTIONS`]. When a SQLite upgrade adds a function, a test fails
/// until that function is added to this list, [`LINEAR_FUNCTIONS`] or [`RESTRICTED_FUNCTIONS`].
#[cfg(test)]
const OTHER_FUNCTIONS: &str = "\
    acos acosh asin asinh atan atan2 atanh bm25 cos cosh cume_dist current_date current_time current_timestamp degrees \
    exp format fts5 fts5_get_locale fts5_insttoken fts5_locale fts5_source_id geopoly_area geopoly_bbox geopoly_blob \
    geopoly_ccw geopoly_contains_point geopoly_debug geopoly_group_bbox geopoly_json geopoly_overlap geopoly_regular \
    geopoly_svg geopoly_within geopoly_xform glob highlight if instr json_array_insert json_error_position json_insert \
    json_patch json_pretty json_quote json_remove json_replace json_set jsonb jsonb_array jsonb_array_insert \
    jsonb_extract jsonb_group_array jsonb_group_object jsonb_insert jsonb_object jsonb_patch jsonb_remove jsonb_replace \
    jsonb_set like likelihood likely ln log log10 log2 ltrim match matchinfo median nth_value ntile offsets optimize \
    percent_rank percentile percentile_cont percentile_disc pi power printf radians randomblob replace rtreecheck \
    rtreedepth rtreenode rtrim sin sinh snippet soundex sqlite_compileoption_get sqlite_compileoption_used sqlite_log \
    sqlite_source_id sqlite_version string_agg subtype tan tanh timediff total_changes trim trunc unhex unicode unistr \
    unistr_quote unlikely zeroblob";

/// Maximum length of a LIKE or GLOB pattern in a write, in bytes. In the worst case, matching takes time proportional
/// to the pattern length times the value length, and all other writes wait during that time. A slow read does not delay
/// other requests, so readers keep SQLite's default of 50,000.
const WRITER_PATTERN_BYTES_MAX: i32 = 4096;

/// Returns the connections on which the function `name` can be used.
pub(crate) fn function_allowed_on(name: &str) -> AllowedOn {
    find_rule(RESTRICTED_FUNCTIONS, name).unwrap_or(AllowedOn::Both)
}

/// Returns the connections on which the table, view or module `name` can be used.
pub(crate) fn table_allowed_on(name: &str) -> AllowedOn {
    match find_rule(RESTRICTED_TABLES, name) {
        Some(allowed) => allowed,
        None if identifier::is_system_table(name) => AllowedOn::Neither,
        None => AllowedOn::Both,
    }
}

/// Unregisters the virtual tables that are not allowed on `connection`, so that no statement can reach them. `role` is
/// [`AllowedOn::Readers`] for a reader and [`AllowedOn::Both`] for a connection that writes.
pub(crate) fn remove_forbidden_modules(connection: &Connection, role: AllowedOn) {
    for (name, allowed) in RESTRICTED_TABLES {
        if *allowed != role {
            connection::remove_module(connection, name);
        }
    }
}

/// Returns whether the cost of the function `name` is linear in the size of its arguments.
pub(crate) fn is_linear_function(name: &str) -> bool {
    LINEAR_FUNCTIONS
        .split(' ')
        .any(|linear| name.eq_ignore_ascii_case(linear))
}

/// Returns the SQLite limits to set on a read connection. Depth limits keep SQLite's defaults on every connection,
/// because they also apply when the stored schema is parsed, so lowering them could make an existing database
/// unreadable.
pub(crate) fn reader_limits(limits: &SqlLimits) -> [(Limit, i32); 4] {
    [
        // A loaded file can contain values up to SQLite's own maximum, and those must stay readable.
        (Limit::SQLITE_LIMIT_LENGTH, SQLITE_LENGTH_MAX),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_ATTACHED, 0),
        // Memory accounting is per thread and would miss SQLite's worker threads.
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}

/// Returns the SQLite limits to set on the write connection, which are the same on every node. The limit on attached
/// databases keeps its default, because VACUUM attaches a temporary database.
pub(crate) fn writer_limits(limits: &SqlLimits) -> [(Limit, i32); 4] {
    [
        (Limit::SQLITE_LIMIT_LENGTH, limits.length_max),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, WRITER_PATTERN_BYTES_MAX),
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}

fn find_rule(rules: &[(&str, AllowedOn)], name: &str) -> Option<AllowedOn> {
    let rule = rules.iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
    rule.map(|(_, allowed)| *allowed)
}

/// Stack size of every thread that runs SQLite. The most deeply nested statements that the limits accept fit in half of
/// this size, as `limits/tests/nesting.rs` verifies. Only the part of the stack that is actually used occupies memory.
pub const STACK_BYTES: usize = 16 << 20;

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
    "schema is too large: all definitions together are limited to 1,000,000 tokens and 32 MiB";

/// [`check_statement_size`] accepts SQL shorter than this many bytes without estimating its cost. Such a statement has
/// few tokens, and SQLite's parser limits its nesting.
const ESTIMATE_SQL_BYTES_MIN: usize = 16 * 1024;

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
    /// The stack usage of the most deeply nested group in the current part.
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
        (self.tokens, self.inner_stack_bytes) = (0, 0);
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
    for token in sql::tokenize(sql) {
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
                parent.inner_stack_bytes = parent.inner_stack_bytes.max(stack);
                parent.cte_bytes += if closed.is_cte { stack } else { 0 };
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
    let starts_like_name =
        token.starts_with(|first: char| first.is_alphabetic() || matches!(first, '_' | '"' | '`' | '['));
    starts_like_name && !is_literal
}

/// Returns whether the statement is a CREATE TRIGGER, which contains other statements.
fn is_trigger(sql: &str) -> bool {
    let mut first = sql::tokenize(sql).take(6);
    first.next().is_some_and(|token| token.eq_ignore_ascii_case("CREATE"))
        && first.any(|token| token.eq_ignore_ascii_case("TRIGGER"))
}

/// Checks that the first statement in `sql` cannot overflow the stack or use excessive memory while it is parsed.
///
/// SQLite separately limits expression depth, parser depth and trigger depth, and uses 3 MiB of stack at those limits.
/// However, SQLite does not limit the combined depth. A subquery in FROM starts a new expression, and a view is
/// expanded in full, so a chain of 60 views was enough to overflow a thread's stack. This function estimates stack
/// usage from the SQL alone. The estimate is conservative and identical on every node.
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
    if sql.len() < ESTIMATE_SQL_BYTES_MIN {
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

/// Checks the schema against [`SCHEMA_TOKENS_MAX`] and [`SCHEMA_BYTES_MAX`]. The schema's memory usage is checked
/// separately, by [`check_schema_memory`].
///
/// # Errors
///
/// The outer error means that the schema could not be read. The inner error means that the schema is too large, and
/// contains the message for the client.
pub(crate) fn check_schema_size(connection: &Connection) -> rusqlite::Result<Result<(), &'static str>> {
    let sum = "SELECT ifnull(sum(octet_length(sql)), 0) FROM sqlite_schema";
    let bytes = connection.query_row(sum, [], |row| row.get::<_, i64>(0))? as usize;
    let mut tokens = 0;
    // A token is at least one byte long, so a schema of fewer than `SCHEMA_TOKENS_MAX` bytes cannot exceed the token
    // limit and does not need to be tokenized.
    if (SCHEMA_TOKENS_MAX..=SCHEMA_BYTES_MAX).contains(&bytes) {
        let mut statement = connection.prepare("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")?;
        for text in statement.query_map([], |row| column_text(row, 0))? {
            tokens += sql::tokenize(&text?).count();
        }
    }
    Ok(match bytes <= SCHEMA_BYTES_MAX && tokens <= SCHEMA_TOKENS_MAX {
        true => Ok(()),
        false => Err(SCHEMA_TOO_LARGE_MESSAGE),
    })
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
        let (definitions, mut referenced_views) = (self.definitions, BTreeSet::new());
        let own = estimate_cost(definitions.get(name)?, |token| {
            let token = sql::unquoted(token).to_ascii_lowercase();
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

/// Memory that each read may use without counting against the shared limit for all reads. A read that needs more memory
/// reserves it in increments of this size.
const READ_INCREMENT_BYTES: i64 = 1 << 20;

/// Percentage of the machine's memory that all reads combined may use.
const READ_MEMORY_PERCENT: u64 = 20;
/// Percentage of the machine's memory that the entry being applied may use.
const ENTRY_MEMORY_PERCENT: u64 = 50;

/// Lower bound, in bytes, for both the memory limit for all reads and the memory limit for applying an entry. This
/// matters on small machines.
const MEMORY_SHARE_BYTES_MIN: u64 = 64 << 20;

/// The *read memory*: the number of bytes that all reads on this node may use together.
static READ_MEMORY_MAX: AtomicI64 = AtomicI64::new(i64::MAX);
/// Bytes of the read memory that are currently reserved.
static READ_MEMORY_USED: AtomicI64 = AtomicI64::new(0);

thread_local! {
    static MEMORY_ACCOUNT: MemoryAccount = const {
        MemoryAccount {
            used: Cell::new(0),
            peak: Cell::new(0),
            granted_bytes: Cell::new(i64::MAX),
            is_read: Cell::new(false),
            is_read_memory_denied: Cell::new(false),
        }
    };
}

/// Derives two memory limits from `bytes`, the total memory of the machine or container. Sets the limit for all reads
/// combined, and returns the limit for applying one log entry, to be used as [`SqlLimits::entry_memory_max`]. Reads are
/// unlimited until this is called.
pub fn configure_memory(bytes: u64) -> i64 {
    let part = |percent: u64| {
        let part = (bytes / 100 * percent).max(MEMORY_SHARE_BYTES_MIN);
        i64::try_from(part).unwrap_or(i64::MAX)
    };
    READ_MEMORY_MAX.store(part(READ_MEMORY_PERCENT), Relaxed);
    part(ENTRY_MEMORY_PERCENT)
}

/// Limits the memory that SQLite allocates on this thread until the scope is dropped.
///
/// | Statement | Condition | Consequence |
/// | --- | --- | --- |
/// | read | needs more memory than the node has left for reads | the read fails |
/// | write | exceeds [`SqlLimits::entry_memory_max`] | the leader discards the write; a follower pauses applying entries (invariant D4) |
///
/// Total memory usage never determines the result of a write, because caches and batches differ between nodes
/// (invariant D3).
///
/// SQLite runs a statement on a single thread, so all counters are thread-local except for the total of all reads.
pub(crate) struct MemoryScope(());

impl MemoryScope {
    /// Starts tracking the memory of a read. The read fails if it needs more memory than the node has left for reads.
    pub(crate) fn for_read() -> Self {
        Self::begin(true, READ_INCREMENT_BYTES)
    }

    /// Starts tracking the memory of a write. If the write needs more than `bytes_max` bytes, resource exhaustion is
    /// recorded.
    pub(crate) fn for_write(bytes_max: i64) -> Self {
        Self::begin(false, bytes_max)
    }

    fn begin(is_read: bool, granted_bytes: i64) -> Self {
        MEMORY_ACCOUNT.with(|account| {
            account.used.set(0);
            account.peak.set(0);
            account.granted_bytes.set(granted_bytes);
            account.is_read.set(is_read);
            account.is_read_memory_denied.set(false);
        });
        Self(())
    }

    /// Returns the bytes allocated minus the bytes freed in this scope.
    pub(crate) fn used(&self) -> i64 {
        MEMORY_ACCOUNT.with(|account| account.used.get())
    }
}

/// Returns [`Error::Busy`] if the current read hit the memory limit, and `error` otherwise. Use this when a connection
/// fails to open.
pub(crate) fn busy_if_out_of_memory(error: Error) -> Error {
    take_memory_error().map_or(error, |_| Error::Busy)
}

/// Returns whether this node has enough memory for a schema that occupies `bytes` after the current write. If not,
/// records resource exhaustion.
///
/// The token limit in [`check_schema_size`] is not enough, because a short index definition can cover thousands of
/// columns. The schema may use only a third of the memory limit for a write, because integrity checks, backups and
/// readers need their own copies.
pub(crate) fn check_schema_memory(bytes: usize) -> bool {
    let bytes_max = MEMORY_ACCOUNT.with(|account| (!account.is_read.get()).then(|| account.granted_bytes.get() / 3));
    let Some(bytes_max) = bytes_max.filter(|bytes_max| bytes as i64 > *bytes_max) else {
        return true;
    };
    disk::record_failure(LocalFailure {
        operation: disk::MEMORY_LIMIT_OPERATION,
        path: None,
        message: format!(
            "the new schema needs more than {} MB of memory, which is this node's limit for a schema",
            bytes_max >> 20
        ),
        is_resource_exhausted: true,
    });
    false
}

/// Returns the memory limit for all reads combined, in bytes.
pub fn read_memory_max() -> u64 {
    READ_MEMORY_MAX.load(Relaxed).unsigned_abs()
}

/// Returns whether more than half of the memory for reads is in use.
pub(crate) fn is_read_memory_scarce() -> bool {
    READ_MEMORY_USED.load(Relaxed) > READ_MEMORY_MAX.load(Relaxed) / 2
}

impl Drop for MemoryScope {
    fn drop(&mut self) {
        MEMORY_ACCOUNT.with(|account| {
            let granted_bytes = account.granted_bytes.replace(i64::MAX);
            if account.is_read.get() && granted_bytes > READ_INCREMENT_BYTES {
                READ_MEMORY_USED.fetch_sub(granted_bytes - READ_INCREMENT_BYTES, Relaxed);
            }
            if account.peak.get() - account.used.get() > i64::from(connection::ARENA_FREE_BYTES_MAX) {
                connection::release_free_memory();
            }
        });
    }
}

/// This thread's memory usage in the current [`MemoryScope`].
struct MemoryAccount {
    used: Cell<i64>,
    /// The maximum of `used` in this scope.
    peak: Cell<i64>,
    /// Bytes that the thread may use. Unlimited outside a scope.
    granted_bytes: Cell<i64>,
    is_read: Cell<bool>,
    /// Whether the current read needed more memory than the node had left for reads.
    is_read_memory_denied: Cell<bool>,
}

impl MemoryAccount {
    /// Tries to raise `granted_bytes` so that it covers `used` bytes. Only a read can get more memory. For a write,
    /// this records resource exhaustion and returns false.
    #[cold]
    fn request_more_memory(&self, used: i64) -> bool {
        if !self.is_read.get() {
            disk::record_failure(LocalFailure {
                operation: disk::MEMORY_LIMIT_OPERATION,
                path: None,
                message: format!(
                    "the write needs more than {} MB of memory, which is the limit for a write",
                    self.granted_bytes.get() >> 20
                ),
                is_resource_exhausted: true,
            });
            return false;
        }
        let more = (used - self.granted_bytes.get()).div_euclid(READ_INCREMENT_BYTES) + 1;
        let more = more * READ_INCREMENT_BYTES;
        if READ_MEMORY_USED.fetch_add(more, Relaxed) + more > READ_MEMORY_MAX.load(Relaxed) {
            READ_MEMORY_USED.fetch_sub(more, Relaxed);
            self.is_read_memory_denied.set(true);
            return false;
        }
        self.granted_bytes.set(self.granted_bytes.get() + more);
        true
    }
}

/// Returns the error message if the current read hit the memory limit, and resets that flag.
pub(crate) fn take_memory_error() -> Option<String> {
    let is_exceeded =
        MEMORY_ACCOUNT.with(|account| account.is_read.get() && account.is_read_memory_denied.replace(false));
    is_exceeded.then(out_of_memory_message)
}

fn out_of_memory_message() -> String {
    let max = READ_MEMORY_MAX.load(Relaxed) >> 20;
    format!(
        "query canceled: it needs more memory than this node has left for reads ({max} MB in total); read less data \
         at a time"
    )
}

/// Charges `bytes` bytes of result rows, which are buffered outside SQLite, to the current read. Returns false if the
/// node has no memory left for reads. For a write, this does nothing and returns true.
pub(crate) fn try_charge_result_memory(bytes: u64) -> bool {
    let is_read = MEMORY_ACCOUNT.with(|account| account.is_read.get());
    !is_read || try_charge_memory(bytes as usize)
}

/// A reservation of part of the node's memory limit for reads. It covers memory that a [`MemoryScope`] does not track,
/// such as results or statements that are buffered for a client. The reservation is released on drop.
#[derive(Debug, Default)]
pub struct MemoryReservation {
    /// Bytes included in [`READ_MEMORY_USED`].
    reserved_bytes: i64,
}

impl MemoryReservation {
    /// Reservations are rounded down to a multiple of this size. A reservation smaller than this size is therefore not
    /// counted, so small requests keep working even when large requests have reserved all memory.
    pub const STEP_BYTES: usize = 128 * 1024;

    /// Returns whether no memory is reserved.
    pub(crate) fn is_empty(&self) -> bool {
        self.reserved_bytes == 0
    }

    /// Resizes the reservation to `bytes`, even if that exceeds the limit. Use this for data that is already in memory
    /// and cannot be discarded.
    pub fn set(&mut self, bytes: usize) {
        let reserved_bytes = i64::try_from(bytes - bytes % Self::STEP_BYTES).unwrap_or(i64::MAX / 2);
        if reserved_bytes != self.reserved_bytes {
            READ_MEMORY_USED.fetch_add(reserved_bytes - self.reserved_bytes, Relaxed);
            self.reserved_bytes = reserved_bytes;
        }
    }

    /// Resizes the reservation to `bytes`.
    ///
    /// # Errors
    ///
    /// Returns the message for the client if the reservation would grow beyond the remaining memory. The reservation is
    /// then unchanged.
    pub fn try_set(&mut self, bytes: usize) -> Result<(), String> {
        let before = self.reserved_bytes;
        self.set(bytes);
        if self.reserved_bytes > before && READ_MEMORY_USED.load(Relaxed) > READ_MEMORY_MAX.load(Relaxed) {
            self.set(before as usize);
            return Err(out_of_memory_message());
        }
        Ok(())
    }
}

impl Drop for MemoryReservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Converts `bytes` to a [`Bytes`] that counts against the node's memory limit for reads until it is dropped. A buffer
/// smaller than [`MemoryReservation::STEP_BYTES`] is not counted.
pub fn into_reserved_bytes(bytes: Vec<u8>) -> Bytes {
    if bytes.len() < MemoryReservation::STEP_BYTES {
        return bytes.into();
    }
    let mut memory = MemoryReservation::default();
    memory.set(bytes.len());
    Bytes::from_owner(ReservedBytes { bytes, _memory: memory })
}

/// Part of a response, which counts against the node's memory limit for reads until it has been sent to the client and
/// dropped.
struct ReservedBytes {
    bytes: Vec<u8>,
    _memory: MemoryReservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Accounts for an allocation of `bytes`, or returns false if it would exceed this thread's limit.
pub(crate) fn try_charge_memory(bytes: usize) -> bool {
    MEMORY_ACCOUNT.with(|account| {
        let used = account.used.get().wrapping_add(bytes as i64);
        if used > account.granted_bytes.get() && !account.request_more_memory(used) {
            return false;
        }
        account.used.set(used);
        account.peak.set(used.max(account.peak.get()));
        true
    })
}

/// Records that an allocation of `bytes` was freed.
pub(crate) fn record_free(bytes: usize) {
    MEMORY_ACCOUNT.with(|account| account.used.set(account.used.get().wrapping_sub(bytes as i64)));
}
