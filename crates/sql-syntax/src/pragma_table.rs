//! Lists every PRAGMA, and how Quorlite treats it.
//!
//! Many PRAGMAs configure a local file or connection, which a client of Quorlite does not have. Programs send them
//! anyway, typically right after they connect, and treat an error as fatal. A session therefore accepts a PRAGMA without
//! effect if that is harmless, as for `synchronous=OFF`. It rejects a PRAGMA on which the program may rely, as for
//! `secure_delete=ON`.
//!
//! The sessions, both authorizers and the loader for dumps take their decisions from this table, and
//! `docs/reference/pragmas.md` is generated from it.
//!
//! Source: <https://sqlite.org/pragma.html>

#[cfg(test)]
mod tests;

/// A group of PRAGMAs that Quorlite treats in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PragmaClass {
    /// Reports on the schema or the data. The argument only selects what to report.
    Report,
    /// Like [`Self::Report`], but the result can differ between nodes.
    Check,
    /// Reports a value that can differ between nodes. SQLite ignores an argument.
    Status,
    /// Reads or writes a value in the database header.
    Stored,
    /// `incremental_vacuum`, which moves pages without changing the content.
    IncrementalVacuum,
    /// A [`Setting`](crate::Setting) that SQLite implements.
    Setting,
    /// `query_only`, a [`Setting`](crate::Setting) that Quorlite enforces itself.
    QueryOnly,
    /// `defer_foreign_keys`, which SQLite resets at the end of a transaction.
    DeferForeignKeys,
    /// `busy_timeout`.
    BusyTimeout,
    /// `db_timeout`, which SQLite does not have.
    DbTimeout,
    /// `write_lock`, which SQLite does not have.
    WriteLock,
    /// Tunes a connection without affecting results. Assignments are ignored.
    Tuning,
    /// `trusted_schema`, which is always on. Turning it off keeps a database file from calling the functions of the program
    /// that opens it. A client's functions never run on the server, and the server's functions are the same for every
    /// client. Assignments are ignored.
    TrustedSchema,
    /// Configures the database file or the process. Only a session or a dump may contain an assignment, which is ignored.
    Managed,
    /// `wal_checkpoint`. Only a session or a dump may contain it, and it is ignored.
    Checkpoint,
    /// `optimize`, which SQLite never runs, because its effect differs between nodes. It counts as a write, as
    /// in SQLite, but does nothing.
    Optimize,
    /// Does nothing and returns nothing.
    NoOp,
    /// Changes the results of queries, and can be changed only within a query request. Contains SQLite's default.
    ResultFormat(bool),
    /// Is always off. Contains the reason why it cannot be turned on.
    AlwaysOff(&'static str),
    /// Can be read. Contains the reason why it cannot be set.
    ReadOnly(&'static str),
}

/// The names of all PRAGMAs, by class.
#[rustfmt::skip]
pub const PRAGMAS: &[(PragmaClass, &[&str])] = &[
    (PragmaClass::Report, &[
        "collation_list", "foreign_key_check", "foreign_key_list", "function_list", "index_info", "index_list",
        "index_xinfo", "pragma_list", "table_info", "table_list", "table_xinfo",
    ]),
    // `module_list` includes a `pragma_…` table only after the connection has used that table.
    (PragmaClass::Check, &["integrity_check", "module_list", "quick_check"]),
    (PragmaClass::Status, &["compile_options", "data_version", "database_list", "freelist_count", "page_count"]),
    (PragmaClass::Stored, &["application_id", "user_version"]),
    (PragmaClass::IncrementalVacuum, &["incremental_vacuum"]),
    (PragmaClass::Setting, &[
        "case_sensitive_like", "foreign_keys", "ignore_check_constraints", "legacy_alter_table", "recursive_triggers",
    ]),
    (PragmaClass::QueryOnly, &["query_only"]),
    (PragmaClass::DeferForeignKeys, &["defer_foreign_keys"]),
    (PragmaClass::BusyTimeout, &["busy_timeout"]),
    (PragmaClass::DbTimeout, &["db_timeout"]),
    (PragmaClass::WriteLock, &["write_lock"]),
    (PragmaClass::Tuning, &[
        "analysis_limit", "automatic_index", "cache_size", "cache_spill", "cell_size_check", "checkpoint_fullfsync",
        "default_cache_size", "empty_result_callbacks", "encoding", "fullfsync", "journal_size_limit", "locking_mode",
        "mmap_size", "read_uncommitted", "temp_store", "threads",
    ]),
    (PragmaClass::TrustedSchema, &["trusted_schema"]),
    (PragmaClass::Managed, &[
        "auto_vacuum", "hard_heap_limit", "journal_mode", "page_size", "soft_heap_limit", "synchronous",
        "temp_store_directory", "wal_autocheckpoint",
    ]),
    (PragmaClass::Checkpoint, &["wal_checkpoint"]),
    (PragmaClass::Optimize, &["optimize"]),
    // Apart from `shrink_memory`, these exist only in debug builds, on other platforms or in old versions of SQLite.
    (PragmaClass::NoOp, &[
        "data_store_directory", "legacy_file_format", "lock_proxy_file", "lock_status", "parser_trace", "shrink_memory",
        "sql_trace", "stats", "vdbe_addoptrace", "vdbe_debug", "vdbe_eqp", "vdbe_listing", "vdbe_trace",
    ]),
    (PragmaClass::ResultFormat(false), &["count_changes", "full_column_names", "reverse_unordered_selects"]),
    (PragmaClass::ResultFormat(true), &["short_column_names"]),
    (PragmaClass::AlwaysOff("deleted data remains in the Raft log and in backups"), &["secure_delete"]),
    (PragmaClass::AlwaysOff(
        "an invalid schema would affect every node; to load a dump, use /db/load or `quorlite restore file`",
    ), &["writable_schema"]),
    (PragmaClass::ReadOnly("the size of the database file differs between nodes"), &["max_page_count"]),
    (PragmaClass::ReadOnly("the nodes use the version to detect schema changes"), &["schema_version"]),
];

/// The PRAGMAs of the classes [`PragmaClass::Tuning`] and [`PragmaClass::Managed`] for which SQLite returns a row from an
/// assignment.
const ECHOING_PRAGMAS: [&str; 9] = [
    "analysis_limit",
    "hard_heap_limit",
    "journal_mode",
    "journal_size_limit",
    "locking_mode",
    "mmap_size",
    "soft_heap_limit",
    "threads",
    "wal_autocheckpoint",
];

/// The default of `max_page_count` before SQLite 3.45. A program that sets at least this value wants no limit.
const UNLIMITED_PAGES_MIN: u64 = 1_073_741_823;

/// A statement that does nothing and returns nothing, on any connection.
pub const NO_OP_SQL: &str = "PRAGMA shrink_memory";

/// How a session handles a PRAGMA statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionAction {
    /// The statement runs unchanged.
    Run,
    /// This read runs instead. It returns what SQLite would return.
    Replace(String),
    /// The statement fails for this reason.
    Reject(&'static str),
}

impl PragmaClass {
    /// Returns the class of `PRAGMA name`, ignoring case, or `None` if there is no such PRAGMA.
    pub fn of(name: &str) -> Option<Self> {
        let mut groups = PRAGMAS.iter();
        let group = groups.find(|(_, names)| names.iter().any(|known| name.eq_ignore_ascii_case(known)));
        group.map(|(class, _)| *class)
    }
}

/// Returns whether the unquoted `value` turns a PRAGMA off. `secure_delete=FAST`, for example, does not.
pub fn is_off(value: &str) -> bool {
    let words = ["0", "off", "no", "false", "reset"];
    words.iter().any(|word| value.eq_ignore_ascii_case(word))
}

/// Decides how a session handles the PRAGMA with the lowercase `name` and the unquoted `value`.
pub(crate) fn choose_session_action(name: &str, value: Option<&str>) -> SessionAction {
    let replace = |sql: &str| SessionAction::Replace(sql.to_owned());
    let read_value = || SessionAction::Replace(format!("PRAGMA {name}"));
    let Some(class) = PragmaClass::of(name) else {
        // SQLite ignores an unknown PRAGMA, but the assignment may be meant to protect data, as SQLCipher's `key` is.
        return match value {
            None => replace(NO_OP_SQL),
            Some(_) => SessionAction::Reject("SQLite has no PRAGMA with this name"),
        };
    };
    match (class, value) {
        (PragmaClass::Checkpoint, _) => replace("SELECT 0 AS busy, 0 AS log, 0 AS checkpointed"),
        // SQLite counts even reading the journal mode as a write.
        _ if name == "journal_mode" => replace("SELECT 'wal' AS journal_mode"),
        (_, Some(value))
            if name == "max_page_count" && value.parse().is_ok_and(|pages: u64| pages >= UNLIMITED_PAGES_MIN) =>
        {
            read_value()
        }
        (PragmaClass::Status, Some(_)) => read_value(),
        (PragmaClass::Tuning | PragmaClass::Managed, Some(_)) if ECHOING_PRAGMAS.contains(&name) => read_value(),
        (PragmaClass::Tuning | PragmaClass::TrustedSchema | PragmaClass::Managed, Some(_))
        | (PragmaClass::NoOp | PragmaClass::Optimize, _) => replace(NO_OP_SQL),
        (PragmaClass::ResultFormat(default), Some(value)) if is_off(value) != default => replace(NO_OP_SQL),
        (PragmaClass::ResultFormat(_), Some(_)) => {
            SessionAction::Reject("all sessions share the same connections, so only SQLite's default is available")
        }
        (PragmaClass::AlwaysOff(_), Some(value)) if is_off(value) && name == "secure_delete" => read_value(),
        (PragmaClass::AlwaysOff(_), Some(value)) if is_off(value) => replace(NO_OP_SQL),
        (PragmaClass::AlwaysOff(reason) | PragmaClass::ReadOnly(reason), Some(_)) => SessionAction::Reject(reason),
        _ => SessionAction::Run,
    }
}
