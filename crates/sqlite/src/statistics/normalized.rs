//! Computes the text and the ID under which a statement is counted.
//!
//! Only SQLite knows whether `"nick"` is a column or a string. It reports each column that a statement uses to the
//! authorizer, so the authorizers pass these names to [`observe_action`] while the statement is prepared.

use std::cell::RefCell;
use std::sync::{Arc, LazyLock};

use rusqlite::hooks::AuthAction;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum length of a normalized statement. ORMs list every column, so their queries often take several kilobytes.
pub(super) const SQL_BYTES_MAX: usize = 8 * 1024;

/// Maximum number of column references to remember. More than this many do not fit in [`SQL_BYTES_MAX`].
const COLUMNS_MAX: usize = 2048;

thread_local! {
    /// The hashes of the column names that SQLite has reported since [`ColumnNames::begin_prepare`].
    static PREPARED_COLUMNS: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

/// Stands for all statements that SQLite could not prepare. Their text cannot be normalized safely: in `'O'Brien'`, for
/// example, a part of the value looks like a name.
pub(super) static INVALID_STATEMENT: LazyLock<Arc<NormalizedStatement>> =
    LazyLock::new(|| NormalizedStatement::from_normalized("(invalid statements)".to_owned()));

/// A statement without its values and comments.
#[derive(Debug)]
pub(crate) struct NormalizedStatement {
    /// A hash of `sql` that ignores case and whitespace. It is the same on every node.
    pub(super) id: u64,
    pub(super) sql: String,
}

impl NormalizedStatement {
    /// Normalizes `sql`, which SQLite has prepared successfully, and which uses `columns`.
    pub(crate) fn new(sql: &str, columns: &ColumnNames) -> Arc<Self> {
        let is_column = |name: &str| columns.0.contains(&hash_name(name));
        Self::from_normalized(sql_syntax::normalize(sql, SQL_BYTES_MAX, is_column))
    }

    fn from_normalized(sql: String) -> Arc<Self> {
        let mut canonical = Vec::with_capacity(2 * sql.len());
        for token in sql_syntax::lex(&sql).filter(|token| !token.kind.is_blank()) {
            canonical.extend_from_slice(token.text.as_bytes());
            canonical.push(b' ');
        }
        canonical.make_ascii_lowercase();
        let id = xxh3_64(&canonical);
        Arc::new(Self { id, sql })
    }
}

/// The names of the columns that a prepared statement uses.
#[derive(Default)]
pub(crate) struct ColumnNames(Box<[u64]>);

impl ColumnNames {
    /// Starts to collect the columns of a statement that this thread is about to prepare.
    pub(crate) fn begin_prepare() {
        PREPARED_COLUMNS.with_borrow_mut(Vec::clear);
    }

    /// Returns the columns of `sql`, which this thread has just prepared. They are needed only if `sql` contains double
    /// quotes.
    pub(crate) fn end_prepare(sql: &str) -> Self {
        if sql.contains('"') {
            PREPARED_COLUMNS.with_borrow(|columns| Self(columns.as_slice().into()))
        } else {
            Self::default()
        }
    }
}

/// Remembers the column that SQLite reports to an authorizer in `action`, if any.
pub(crate) fn observe_action(action: &AuthAction<'_>) {
    if let AuthAction::Read { column_name, .. } | AuthAction::Update { column_name, .. } = action {
        PREPARED_COLUMNS.with_borrow_mut(|columns| {
            if columns.len() < COLUMNS_MAX && !column_name.is_empty() {
                columns.push(hash_name(column_name));
            }
        });
    }
}

/// Hashes a name with FNV-1a, ignoring case as SQLite does.
fn hash_name(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte.to_ascii_lowercase())).wrapping_mul(0x0100_0000_01b3)
    })
}
