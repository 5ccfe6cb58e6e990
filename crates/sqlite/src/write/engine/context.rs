//! The state that the engine shares with SQLite's callbacks, such as the authorizer and the row hooks.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8};

use common::grants::TableGrants;
use parking_lot::Mutex;
use sql_syntax::Setting;

use crate::callbacks::state::CallbackState;
use crate::connection::open::DatabaseOptions;
use crate::limits::interrupt::Interrupt;
use crate::statistics::recorder::StatementRecorder;
use crate::storage::disk::ReadDiskBudget;
use crate::write::engine::authorizer_state::{AuthorizerState, WriterMode};
use crate::write::engine::history::ConnectionHistory;
use crate::write::engine::schema_cache::SchemaCache;
use crate::write::engine::settings::EnabledSettings;

/// The table-valued functions for the PRAGMAs that SQLite and its virtual table modules run internally while a
/// statement executes. A user statement must not read these functions.
pub(crate) const MODULE_PRAGMA_TABLES: [&str; 3] = ["pragma_data_version", "pragma_page_size", "pragma_quick_check"];

/// The table-valued functions that internal queries use. These names are reserved, because a user table with the same
/// name would hide the function.
const INTERNAL_PRAGMA_TABLES: [&str; 3] = ["pragma_foreign_key_list", "pragma_table_list", "pragma_table_xinfo"];

/// Returns whether `name` is reserved, so that a user statement may not use it for a table, view or index.
pub(crate) fn is_reserved_name(name: &str) -> bool {
    let mut reserved = INTERNAL_PRAGMA_TABLES.iter().chain(&MODULE_PRAGMA_TABLES);
    reserved.any(|table| name.eq_ignore_ascii_case(table))
}

/// The state that a write connection shares with SQLite's callbacks.
///
/// All access happens on the writer's thread. The fields are synchronized only because SQLite's callbacks must be
/// `Send`.
pub(crate) struct WriterContext {
    pub(crate) authorizer: AuthorizerState,
    pub(crate) schema: SchemaCache,
    pub(crate) history: ConnectionHistory,
    /// The settings that are active on the connection.
    settings: AtomicU8,
    /// The memory that the running write may use, in bytes.
    pub(in crate::write) memory_bytes_max: AtomicI64,
    /// The tables to which the running write is restricted, if any.
    pub(in crate::write) grants: Mutex<Option<Arc<TableGrants>>>,
    /// Set when SQLite has reported corruption on this connection.
    pub(crate) has_seen_corruption: AtomicBool,
    pub(crate) interrupt: Interrupt,
    pub(crate) callbacks: Arc<CallbackState>,
    pub(crate) recorder: Mutex<StatementRecorder>,
    /// Limits the temporary files of read-only statements. Set only in a fork.
    pub(crate) read_disk_budget: Option<Arc<dyn ReadDiskBudget>>,
}

impl WriterContext {
    pub(crate) fn new(options: &DatabaseOptions, mode: WriterMode) -> Self {
        let settings = EnabledSettings::default().with(Setting::ForeignKeys, options.foreign_keys);
        Self {
            authorizer: AuthorizerState::new(mode, settings),
            schema: SchemaCache::default(),
            history: ConnectionHistory::default(),
            settings: AtomicU8::new(settings.0),
            memory_bytes_max: AtomicI64::new(options.limits.entry_memory_max),
            grants: Mutex::default(),
            has_seen_corruption: AtomicBool::new(false),
            interrupt: Interrupt::default(),
            callbacks: Arc::new(CallbackState::new()),
            recorder: Mutex::new(StatementRecorder::new(options.statistics.clone())),
            read_disk_budget: None,
        }
    }

    /// Returns whether the entry that just ran must be the last in its transaction. This is the case if the schema has
    /// FTS3 or FTS4 tables, or has deferred foreign keys that were enforced in this transaction.
    ///
    /// If the database already contains orphaned rows, SQLite's count of deferred foreign key violations can become
    /// negative. A negative count would cancel out a violation in the next entry. That entry would then succeed on this
    /// replica, but fail on a replica that applies it in a separate transaction.
    pub(crate) fn needs_own_transaction(&self) -> bool {
        let schema = self.schema.summary();
        schema.has_fts3_or_fts4_tables || self.history.has_enforced_foreign_keys() && schema.has_deferred_foreign_keys
    }

    /// Returns the settings that are active on the connection.
    pub(crate) fn settings(&self) -> EnabledSettings {
        EnabledSettings(self.settings.load(Relaxed))
    }

    pub(crate) fn set_settings(&self, settings: EnabledSettings) {
        self.settings.store(settings.0, Relaxed);
    }
}
