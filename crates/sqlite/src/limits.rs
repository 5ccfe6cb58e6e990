//! Limits the statements of clients: their functions and virtual tables, the depth of their texts, and their memory.
//!
//! | limit | on | in |
//! | --- | --- | --- |
//! | functions and virtual tables | readers or the writer | [`function`], [`table`] |
//! | lengths and attached databases | readers or the writer | [`reader_limits`], [`writer_limits`] |
//! | depth and number of words | each text, and the views of a database | [`check`], [`deepest_view`] |
//! | size of the schema | each database | [`check_schema_size`] |
//! | memory | each thread that runs SQLite | [`Accounting`], [`count_long_values`] |
//!
//! Readers run the statements of clients with the permission `query`, the writer those of clients with `execute`. The
//! authorizers of `read` and `write` decide on PRAGMAs.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use command::sql;
use rusqlite::limits::Limit;
use rusqlite::{Connection, Row};

use crate::disk::{self, Failure};
use crate::error::Error;
use crate::ffi::connection;
use crate::open::{BYTES_MAX, Limits};
use crate::system_tables;

#[cfg(test)]
mod tests {
    mod allowed;
    mod nesting;
}

/// The connections that have a function or a table.
///
/// | connections | functions | virtual tables |
/// | --- | --- | --- |
/// | both | [`LINEAR_FUNCTIONS`], `OTHER_FUNCTIONS`, those of extensions | `fts3`, `fts4`, `fts5`, `rtree` and their like, those of extensions |
/// | readers, or none | [`RESTRICTED_FUNCTIONS`] | [`RESTRICTED_TABLES`] |
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AllowedOn {
    /// Readers and the writer.
    Both,
    /// Only readers: its results differ between nodes, so that no write may store them.
    Readers,
    /// No connection that runs a client's statement.
    Nobody,
}

/// Functions that not all connections have, each with the reason.
const RESTRICTED_FUNCTIONS: &[(&str, AllowedOn)] = &[
    // Returns an address in this process, and makes SQLite call a pointer from its arguments.
    ("fts3_tokenizer", AllowedOn::Nobody),
    // Change files of this node and start programs there, where an operator has loaded SQLite's `fileio` or `edit`.
    ("edit", AllowedOn::Nobody),
    ("writefile", AllowedOn::Nobody),
    // Runs a file of this node as code: SQLite itself refuses that on all connections. `-extensions-path` does it on all nodes.
    ("load_extension", AllowedOn::Readers),
    // Returns the content of a file of this node.
    ("readfile", AllowedOn::Readers),
    // Returns the place of a row in this node's database file.
    ("sqlite_offset", AllowedOn::Readers),
];

/// Virtual tables that not all connections have, each with the reason.
const RESTRICTED_TABLES: &[(&str, AllowedOn)] = &[
    // Show how this node stores its tables and compiles its statements.
    ("dbstat", AllowedOn::Readers),
    ("bytecode", AllowedOn::Readers),
    ("tables_used", AllowedOn::Readers),
    // Shows whole pages, also those of our own tables, and rows that were deleted.
    ("sqlite_dbpage", AllowedOn::Nobody),
    // Shows the texts of other clients' statements.
    ("sqlite_stmt", AllowedOn::Nobody),
    // The applied index and the counters. Our other tables hold replies to other clients ([`table`]).
    ("sqlite_quorlite", AllowedOn::Readers),
];

/// Functions on both, whose work is linear in their arguments: short queries may use them (`read::inline`).
/// `like` is not linear, nor is SQLite's own `instr`; `randomblob` has no bound but the limit on lengths.
const LINEAR_FUNCTIONS: &str = "\
    -> ->> abs avg ceil ceiling changes char coalesce concat concat_ws count date datetime dense_rank first_value floor \
    group_concat hex ifnull iif json json_array json_array_length json_extract json_group_array json_group_object \
    json_object json_type json_valid julianday lag last_insert_rowid last_value lead length lower max min mod nullif \
    octet_length pow quote random rank round row_number sign sqrt strftime substr substring sum time total typeof \
    unixepoch upper";

/// The other functions on both. The functions of a new SQLite fail the tests until they are in one of these lists.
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

/// Bytes of a LIKE or GLOB pattern in a write. To compare it with a value takes `pattern × value` steps at worst, which delays all
/// writes. A read only delays itself, and has SQLite's default of 50,000.
const WRITER_PATTERN_BYTES_MAX: i32 = 4096;

/// Returns the connections that have the function `name`.
pub(crate) fn function(name: &str) -> AllowedOn {
    find(RESTRICTED_FUNCTIONS, name).unwrap_or(AllowedOn::Both)
}

/// Returns the connections that have the table, view or module `name`.
pub(crate) fn table(name: &str) -> AllowedOn {
    match find(RESTRICTED_TABLES, name) {
        Some(allowed) => allowed,
        None if system_tables::is_own_table(name) => AllowedOn::Nobody,
        None => AllowedOn::Both,
    }
}

/// Checks whether the work of the function `name` is linear in its arguments.
pub(crate) fn is_linear(name: &str) -> bool {
    LINEAR_FUNCTIONS
        .split(' ')
        .any(|linear| name.eq_ignore_ascii_case(linear))
}

/// Returns the limits of a reader. All others are SQLite's defaults. Those on depth are the defaults on every connection, since
/// the stored schema is parsed under them.
pub(crate) fn reader_limits(limits: &Limits) -> [(Limit, i32); 4] {
    [
        // A file that was loaded may hold values as long as SQLite allows: they can be read.
        (Limit::SQLITE_LIMIT_LENGTH, BYTES_MAX),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_ATTACHED, 0),
        // SQLite's own threads would not be counted.
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}

/// Returns the limits of the writer, which are the same on every node. VACUUM needs to attach a database.
pub(crate) fn writer_limits(limits: &Limits) -> [(Limit, i32); 4] {
    [
        (Limit::SQLITE_LIMIT_LENGTH, limits.length_max),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, limits.sql_length_max),
        (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, WRITER_PATTERN_BYTES_MAX),
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ]
}

fn find(rules: &[(&str, AllowedOn)], name: &str) -> Option<AllowedOn> {
    let rule = rules.iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
    rule.map(|(_, allowed)| *allowed)
}

/// Bytes of stack of every thread that runs SQLite: twice what the deepest statement takes (`tests`). Only what is used of it is
/// memory.
pub const STACK_BYTES: usize = 16 << 20;

/// Greatest estimated stack of a statement, and again of the views that it reads.
const NESTED_BYTES_MAX: u64 = 4 << 20;

/// Greatest number of words of a text, without rows of plain values: SQLite takes up to 140 bytes for each.
const WORDS_MAX: u64 = 1_500_000;

/// Greatest number of words of all definitions in a schema. Each connection holds them in memory, parsed.
const SCHEMA_WORDS_MAX: usize = 1_000_000;

/// Greatest length of all definitions in a schema.
const SCHEMA_BYTES_MAX: usize = 32 << 20;

const SCHEMA_TOO_LARGE: &str =
    "the schema is too large: all definitions together may have a million words and signs, and 32 MiB";

/// Shorter texts are not estimated: they have few words, and SQLite's parser limits their parentheses.
const TEXT_BYTES_MIN: usize = 16 * 1024;

/// Greatest depth of parentheses: SQLite's parser goes no deeper.
const GROUPS_MAX: usize = 2500;

/// Stack for a pair of parentheses or a view, for a SELECT, and for a word beside others in an expression.
const GROUP_BYTES: u64 = 600;
const SELECT_BYTES: u64 = 800;
const WORD_BYTES: u64 = 50;

/// Words of one expression that can nest: SQLite's limit on its depth.
const EXPRESSION_WORDS_MAX: u64 = 1000;
/// SELECTs side by side: SQLite's limit on UNION, INTERSECT and EXCEPT.
const SELECTS_MAX: u64 = 500;

const TOO_DEEP: &str = "statement nests too deeply: store a part of it in a table, and read that";
const TOO_MANY_WORDS: &str = "statement is too long: send it in parts, or its values as parameters";

/// The content of a pair of parentheses, or the text around all of them.
#[derive(Clone, Copy, Default)]
struct Group {
    /// Words since the last comma, and the deepest group among them.
    words: u64,
    inner: u64,
    /// The deepest part that ended with a comma.
    worst: u64,
    selects: u64,
    /// Groups after AS: each common table expression may read the one before it.
    common: u64,
    is_common: bool,
    /// Number of all words, and whether there are others than literals, parameters and signs.
    total_words: u64,
    has_names: bool,
}

/// The estimated size of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Estimate {
    stack_bytes: u64,
    words: u64,
}

impl Group {
    fn end_part(&mut self) {
        let part = self.words.min(EXPRESSION_WORDS_MAX) * WORD_BYTES + self.inner;
        self.worst = self.worst.max(part);
        (self.words, self.inner) = (0, 0);
    }

    fn stack_bytes(mut self) -> u64 {
        self.end_part();
        GROUP_BYTES + self.worst + self.common + self.selects.min(SELECTS_MAX) * SELECT_BYTES
    }
}

/// Estimates the first statement of `sql`, and passes each of its words to `see`.
fn estimate<'q>(sql: &'q str, mut see: impl FnMut(&'q str)) -> Estimate {
    let mut groups = vec![Group::default()];
    let mut words = 0;
    let mut worst = 0;
    let mut has_values = false;
    let mut last = "";
    let is_trigger = is_trigger(sql);
    for word in sql::words(sql) {
        see(word);
        words += 1;
        let depth = groups.len();
        let Some(group) = groups.last_mut() else { break };
        match word {
            "(" if depth > GROUPS_MAX => break,
            "(" => groups.push(Group {
                is_common: last.eq_ignore_ascii_case("AS") || last.eq_ignore_ascii_case("MATERIALIZED"),
                ..Group::default()
            }),
            ")" if depth > 1 => {
                let ended = *group;
                groups.pop();
                let Some(around) = groups.last_mut() else { break };
                let stack = ended.stack_bytes();
                around.inner = around.inner.max(stack);
                around.common += if ended.is_common { stack } else { 0 };
                if depth == 2 && has_values && !ended.has_names {
                    // SQLite writes such a row before it reads the next.
                    words -= ended.total_words;
                } else {
                    around.total_words += ended.total_words;
                    around.has_names = true;
                }
            }
            "," => group.end_part(),
            ";" if depth == 1 && is_trigger => {
                worst = worst.max(group.stack_bytes());
                *group = Group::default();
            }
            ";" if depth == 1 => break,
            _ => {
                let is_select = word.eq_ignore_ascii_case("SELECT") || word.eq_ignore_ascii_case("VALUES");
                has_values |= depth == 1 && word.eq_ignore_ascii_case("VALUES");
                group.selects += u64::from(is_select);
                group.words += 1;
                group.has_names |= is_name(word);
            }
        }
        if let Some(group) = groups.last_mut() {
            group.total_words += 1;
        }
        last = word;
    }
    // A text that ends within parentheses is invalid, but SQLite parses it up to there.
    let open = groups.into_iter().map(Group::stack_bytes).sum::<u64>();
    Estimate {
        stack_bytes: worst.max(open),
        words,
    }
}

/// Checks whether `word` is neither a literal nor a parameter nor a sign.
fn is_name(word: &str) -> bool {
    let is_literal = word.eq_ignore_ascii_case("NULL") || word.eq_ignore_ascii_case("X");
    let begins = word.starts_with(|first: char| first.is_alphabetic() || matches!(first, '_' | '"' | '`' | '['));
    begins && !is_literal
}

/// Checks whether the statement is a trigger, which contains others.
fn is_trigger(sql: &str) -> bool {
    let mut first = sql::words(sql).take(6);
    first.next().is_some_and(|word| word.eq_ignore_ascii_case("CREATE"))
        && first.any(|word| word.eq_ignore_ascii_case("TRIGGER"))
}

/// Checks that SQLite does not recurse too deeply for the first statement of `sql`, and takes no more memory than there is.
///
/// SQLite limits the depth of an expression, of its parser and of triggers: at those limits it takes 3 MiB of stack. It has no
/// limit on their sum. A subquery in FROM begins a new expression, and a view is parsed with its whole text, so that sixty views
/// took more than a thread had. This function estimates the stack from the texts alone. The estimate is the same on every node,
/// and higher than what SQLite takes.
///
/// ```text
///  half of a thread's stack ─┬─ SQLite's own limits: LIKE, triggers, expressions
///                            ├─ the text of the statement            ≤ NESTED_BYTES_MAX
///                            └─ the longest chain of views below it  ≤ NESTED_BYTES_MAX    (deepest_view)
/// ```
///
/// # Errors
///
/// The message for the client.
pub(crate) fn check(sql: &str) -> Result<(), &'static str> {
    if sql.len() < TEXT_BYTES_MIN {
        return Ok(());
    }
    let estimate = estimate(sql, |_| {});
    if estimate.stack_bytes > NESTED_BYTES_MAX {
        Err(TOO_DEEP)
    } else if estimate.words > WORDS_MAX {
        Err(TOO_MANY_WORDS)
    } else {
        Ok(())
    }
}

/// Checks the number of words and the length of all definitions; [`admit_schema`] checks their memory.
/// The inner error is the message for the client.
///
/// # Errors
///
/// The error of SQLite when it cannot read the schema.
pub(crate) fn check_schema_size(connection: &Connection) -> rusqlite::Result<Result<(), &'static str>> {
    let sum = "SELECT ifnull(sum(octet_length(sql)), 0) FROM sqlite_schema";
    let bytes = connection.query_row(sum, [], |row| row.get::<_, i64>(0))? as usize;
    let mut words = 0;
    // A word has a byte at least.
    if (SCHEMA_WORDS_MAX..=SCHEMA_BYTES_MAX).contains(&bytes) {
        let mut statement = connection.prepare("SELECT sql FROM sqlite_schema WHERE sql NOT NULL")?;
        for text in statement.query_map([], |row| text(row, 0))? {
            words += sql::words(&text?).count();
        }
    }
    Ok(match bytes <= SCHEMA_BYTES_MAX && words <= SCHEMA_WORDS_MAX {
        true => Ok(()),
        false => Err(SCHEMA_TOO_LARGE),
    })
}

/// Returns the name of a view that reads others through too many levels, if the database has one.
///
/// # Errors
///
/// The error of SQLite when it cannot read the schema.
pub(crate) fn deepest_view(connection: &Connection) -> rusqlite::Result<Option<String>> {
    let mut statement = connection.prepare("SELECT lower(name), sql FROM sqlite_schema WHERE type='view'")?;
    let rows = statement.query_map([], |row| Ok((text(row, 0)?, text(row, 1)?)))?;
    let texts: BTreeMap<String, String> = rows.collect::<rusqlite::Result<_>>()?;
    let mut views = Views {
        texts: &texts,
        known: BTreeMap::new(),
    };
    for name in texts.keys() {
        if views.stack_bytes(name, 0).is_none() {
            return Ok(Some(name.clone()));
        }
    }
    Ok(None)
}

fn text(row: &Row<'_>, column: usize) -> rusqlite::Result<String> {
    let bytes = row.get_ref(column)?.as_bytes()?;
    Ok(String::from_utf8_lossy(bytes).into_owned())
}

/// The views of a schema, and those whose stack is known.
struct Views<'v> {
    texts: &'v BTreeMap<String, String>,
    known: BTreeMap<&'v str, u64>,
}

impl<'v> Views<'v> {
    /// Estimates the stack for the view `name` and all views that it reads, if those above it take `above` bytes. `None` when that
    /// is too much. The search ends there, so that its own depth is bounded too.
    fn stack_bytes(&mut self, name: &'v str, above: u64) -> Option<u64> {
        if let Some(known) = self.known.get(name) {
            return (above + known <= NESTED_BYTES_MAX).then_some(*known);
        }
        // SQLite refuses to read a view that reads itself.
        self.known.insert(name, 0);
        let (texts, mut read) = (self.texts, BTreeSet::new());
        let own = estimate(texts.get(name)?, |word| {
            let word = sql::unquoted(word).to_ascii_lowercase();
            read.extend(texts.get_key_value(&word).map(|(view, _)| view.as_str()));
        });
        let own = GROUP_BYTES + own.stack_bytes;
        if above + own > NESTED_BYTES_MAX {
            return None;
        }
        let mut below = 0;
        for view in read {
            below = below.max(self.stack_bytes(view, above + own)?);
        }
        self.known.insert(name, own + below);
        Some(own + below)
    }
}

/// Bytes that a read may take before it needs a share of the memory for reads, and the size of each share.
const READ_STEP_BYTES: i64 = 1 << 20;

/// Percentages of this machine's memory for all reads together, and for an entry that is applied.
const READS_PERCENT: u64 = 20;
const ENTRY_PERCENT: u64 = 50;

/// Least memory for reads, and for apply, on a small machine.
const SHARE_BYTES_MIN: u64 = 64 << 20;

static READS_MAX: AtomicI64 = AtomicI64::new(i64::MAX);
static READS_TAKEN: AtomicI64 = AtomicI64::new(0);

thread_local! {
    static ACCOUNT: Account = const {
        Account {
            used: Cell::new(0),
            peak: Cell::new(0),
            granted: Cell::new(i64::MAX),
            is_read: Cell::new(false),
            is_exceeded: Cell::new(false),
            is_refused: Cell::new(false),
            long_bytes: Cell::new(usize::MAX),
            held: Cell::new(0),
        }
    };
    static LONG_VALUES: RefCell<LongValues> = const { RefCell::new(LongValues { held: Vec::new(), bytes: 0, max: 0 }) };
}

/// Divides the memory of this machine, or of its container, between reads and apply. Without this call reads have no limit. Returns
/// [`Limits::entry_memory_max`].
pub fn share_memory(bytes: u64) -> i64 {
    let part = |percent: u64| {
        let part = (bytes / 100 * percent).max(SHARE_BYTES_MIN);
        i64::try_from(part).unwrap_or(i64::MAX)
    };
    READS_MAX.store(part(READS_PERCENT), Relaxed);
    part(ENTRY_PERCENT)
}

/// Limits the memory that SQLite takes on this thread, until this is dropped: measured for reads, computed for writes.
///
/// ```text
///  read    more than its share of this node's memory for reads              ──► the read fails
///  write   the long values that a statement holds at once, by their length  ──► the statement fails, on every node (D13)
///          more than this node's memory for a write, for whatever purpose   ──► apply waits, until the leader skips it (D4)
/// ```
///
/// Measured memory never decides the result of a write: caches and batches differ between nodes (D3). Allocations for values do
/// not differ, if they are longer than all others of a running statement ([`count_long_values`]).
///
/// SQLite runs a statement on one thread, so all counters belong to the thread, but for the sum of all reads.
pub(crate) struct Accounting(());

impl Accounting {
    /// Begins a read, which fails when it takes more memory than is left for reads.
    pub(crate) fn read() -> Self {
        Self::begin(true, READ_STEP_BYTES)
    }

    /// Begins a write, which has to wait when it takes more than `bytes_max` of memory.
    pub(crate) fn write(bytes_max: i64) -> Self {
        Self::begin(false, bytes_max)
    }

    fn begin(is_read: bool, granted: i64) -> Self {
        ACCOUNT.with(|account| {
            account.used.set(0);
            account.peak.set(0);
            account.granted.set(granted);
            account.is_read.set(is_read);
            account.is_refused.set(false);
        });
        Self(())
    }

    /// Returns the bytes that were taken since the beginning, less those that were given back.
    pub(crate) fn used(&self) -> i64 {
        ACCOUNT.with(|account| account.used.get())
    }
}

/// Returns [`Error::Busy`] if the running read was refused memory, and `error` otherwise. For a connection that fails to open.
pub(crate) fn busy_if_refused(error: Error) -> Error {
    memory_refusal().map_or(error, |_| Error::Busy)
}

/// Checks whether the running write may leave a schema that takes `bytes` of memory. Otherwise notes a shortage, so that the write waits.
///
/// [`check_schema_size`] counts words, but an index of a few words may hold thousands of columns. The schema may take a third of the
/// memory for a write, since checks, backups and readers need copies of it.
pub(crate) fn admit_schema(bytes: usize) -> bool {
    let bytes_max = ACCOUNT.with(|account| (!account.is_read.get()).then(|| account.granted.get() / 3));
    let Some(bytes_max) = bytes_max.filter(|bytes_max| bytes as i64 > *bytes_max) else {
        return true;
    };
    disk::note(Failure {
        operation: disk::HOLD,
        path: None,
        message: format!(
            "its schema takes more than {} MB of memory, which is all that this node has for one",
            bytes_max >> 20
        ),
        is_shortage: true,
    });
    false
}

/// Returns the bytes of memory that all reads together may take.
pub fn read_memory_max() -> u64 {
    READS_MAX.load(Relaxed).unsigned_abs()
}

/// Returns whether more than half of the memory for reads is taken.
pub(crate) fn is_read_memory_scarce() -> bool {
    READS_TAKEN.load(Relaxed) > READS_MAX.load(Relaxed) / 2
}

impl Drop for Accounting {
    fn drop(&mut self) {
        ACCOUNT.with(|account| {
            let granted = account.granted.replace(i64::MAX);
            if account.is_read.get() && granted > READ_STEP_BYTES {
                READS_TAKEN.fetch_sub(granted - READ_STEP_BYTES, Relaxed);
            }
            if account.peak.get() - account.used.get() > i64::from(connection::KEPT_FREE_BYTES) {
                connection::release_free_memory();
            }
        });
    }
}

/// The memory that this thread has taken since the accounting began.
struct Account {
    used: Cell<i64>,
    /// The highest value that `used` has had.
    peak: Cell<i64>,
    /// Bytes that the thread may take; unlimited while nothing is accounted for.
    granted: Cell<i64>,
    is_read: Cell<bool>,
    /// Set once the running statement needed too much memory for long values.
    is_exceeded: Cell<bool>,
    /// Set once a read needed more memory than is left for reads.
    is_refused: Cell<bool>,
    /// Length from which a value counts as long; `usize::MAX` if none does.
    long_bytes: Cell<usize>,
    /// Number of entries in [`LongValues::held`].
    held: Cell<usize>,
}

impl Account {
    /// Requests more than was granted: `used` bytes in all.
    #[cold]
    fn request(&self, used: i64) -> bool {
        if !self.is_read.get() {
            disk::note(Failure {
                operation: disk::HOLD,
                path: None,
                message: format!(
                    "it takes more than {} MB of memory, which is all that this node has for a write",
                    self.granted.get() >> 20
                ),
                is_shortage: true,
            });
            return false;
        }
        let more = (used - self.granted.get()).div_euclid(READ_STEP_BYTES) + 1;
        let more = more * READ_STEP_BYTES;
        if READS_TAKEN.fetch_add(more, Relaxed) + more > READS_MAX.load(Relaxed) {
            READS_TAKEN.fetch_sub(more, Relaxed);
            self.is_refused.set(true);
            return false;
        }
        self.granted.set(self.granted.get() + more);
        true
    }
}

/// Returns the message for a read that was refused memory since [`Accounting::read`], once.
pub(crate) fn memory_refusal() -> Option<String> {
    let is_exceeded = ACCOUNT.with(|account| account.is_read.get() && account.is_refused.replace(false));
    is_exceeded.then(refusal_message)
}

fn refusal_message() -> String {
    let max = READS_MAX.load(Relaxed) >> 20;
    format!(
        "query stopped: it takes more memory than this node has left for reads, {max} MB in all: read less at a time"
    )
}

/// Counts `bytes` of rows that are collected outside of SQLite. Returns false if they belong to a read that may not have them.
pub(crate) fn take_result_memory(bytes: u64) -> bool {
    let is_read = ACCOUNT.with(|account| account.is_read.get());
    !is_read || without_counting(|| take_memory(bytes as usize))
}

/// Memory that a client's results or statements take outside of SQLite. Counts among the memory for reads until it is dropped.
#[derive(Debug, Default)]
pub struct HeldMemory {
    /// Bytes that are part of [`READS_TAKEN`].
    counted: i64,
}

impl HeldMemory {
    /// Bytes that are counted at a time. So many are always allowed: small requests go on while large ones take all memory.
    pub const STEP_BYTES: usize = 128 * 1024;

    /// Returns whether nothing is counted.
    pub(crate) fn is_empty(&self) -> bool {
        self.counted == 0
    }

    /// Counts `bytes` in all from now on, even beyond the limit: for what is in memory already, and cannot be given up.
    pub fn set(&mut self, bytes: usize) {
        let counted = i64::try_from(bytes - bytes % Self::STEP_BYTES).unwrap_or(i64::MAX / 2);
        if counted != self.counted {
            READS_TAKEN.fetch_add(counted - self.counted, Relaxed);
            self.counted = counted;
        }
    }

    /// Counts `bytes` in all from now on.
    ///
    /// # Errors
    ///
    /// The message for the client, if these are more than before and more than is left. The count stays as it was.
    pub fn try_set(&mut self, bytes: usize) -> Result<(), String> {
        let before = self.counted;
        self.set(bytes);
        if self.counted > before && READS_TAKEN.load(Relaxed) > READS_MAX.load(Relaxed) {
            self.set(before as usize);
            return Err(refusal_message());
        }
        Ok(())
    }
}

impl Drop for HeldMemory {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// Converts `bytes`, and counts them among the memory for reads for as long as they exist.
pub fn held(bytes: Vec<u8>) -> Bytes {
    if bytes.len() < HeldMemory::STEP_BYTES {
        return bytes.into();
    }
    let mut memory = HeldMemory::default();
    memory.set(bytes.len());
    Bytes::from_owner(HeldBytes { bytes, _memory: memory })
}

/// Bytes of an answer, which count among the memory for reads until the client has taken them.
struct HeldBytes {
    bytes: Vec<u8>,
    _memory: HeldMemory,
}

impl AsRef<[u8]> for HeldBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The long values that the running statement of a write holds. There are few.
struct LongValues {
    /// Address and length of each.
    held: Vec<(usize, usize)>,
    bytes: usize,
    max: usize,
}

impl LongValues {
    fn has_room(&self, bytes: usize) -> bool {
        self.bytes.saturating_add(bytes) <= self.max
    }
}

/// Counts values of at least `long_bytes` from now on: the running statement may hold `max` bytes of them at once.
pub(crate) fn count_long_values(long_bytes: usize, max: u64) {
    LONG_VALUES.with_borrow_mut(|values| {
        values.held.clear();
        values.bytes = 0;
        values.max = usize::try_from(max).unwrap_or(usize::MAX);
    });
    ACCOUNT.with(|account| {
        account.held.set(0);
        account.is_exceeded.set(false);
        account.long_bytes.set(long_bytes);
    });
}

/// Ends [`count_long_values`]. Returns whether the statement tried to hold more than it may.
pub(crate) fn end_long_values() -> bool {
    ACCOUNT.with(|account| {
        account.long_bytes.set(usize::MAX);
        account.held.set(0);
        account.is_exceeded.replace(false)
    })
}

/// Runs `act`, whose allocations do not count as values, since they may differ between replicas.
pub(crate) fn without_counting<T>(act: impl FnOnce() -> T) -> T {
    let before = ACCOUNT.with(|account| account.long_bytes.replace(usize::MAX));
    let result = act();
    ACCOUNT.with(|account| account.long_bytes.set(before));
    result
}

/// Checks whether this thread may allocate `bytes`, and counts them as taken.
pub(crate) fn take_memory(bytes: usize) -> bool {
    ACCOUNT.with(|account| {
        if bytes >= account.long_bytes.get() && !LONG_VALUES.with_borrow(|values| values.has_room(bytes)) {
            account.is_exceeded.set(true);
            return false;
        }
        let used = account.used.get().wrapping_add(bytes as i64);
        if used > account.granted.get() && !account.request(used) {
            return false;
        }
        account.used.set(used);
        account.peak.set(used.max(account.peak.get()));
        true
    })
}

/// Records the address of the memory that [`take_memory`] allowed.
pub(crate) fn memory_taken(address: usize, bytes: usize) {
    ACCOUNT.with(|account| {
        if bytes >= account.long_bytes.get() {
            LONG_VALUES.with_borrow_mut(|values| {
                values.held.push((address, bytes));
                values.bytes += bytes;
                account.held.set(values.held.len());
            });
        }
    });
}

/// Counts the memory at `address` as free again.
pub(crate) fn memory_given_back(address: usize, bytes: usize) {
    ACCOUNT.with(|account| {
        account.used.set(account.used.get().wrapping_sub(bytes as i64));
        if account.held.get() > 0 {
            LONG_VALUES.with_borrow_mut(|values| {
                if let Some(place) = values.held.iter().position(|(held, _)| *held == address) {
                    values.bytes -= values.held.swap_remove(place).1;
                    account.held.set(values.held.len());
                }
            });
        }
    });
}
