//! The state that the engine shares with the authorizer: the kind of write that is running, the connection's settings, a
//! summary of the schema, and the properties of the statement being prepared.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32};

use parking_lot::Mutex;
use protocol::request::SessionContext;
use sql_syntax::Setting;

use crate::allowlist::AllowedOn;
use crate::callback_state::CallbackState;
use crate::disk::ReadDiskBudget;
use crate::fts5_layout::{Fts5Tables, find_module_name};
use crate::interrupt::Interrupt;
use crate::open::DatabaseOptions;
use crate::opened_tables::TableNames;
use crate::row_hash::is_unhashed_shadow_table;
use crate::statistics::recorder::StatementRecorder;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::schema_summary::SchemaSummary;

/// The table-valued functions for the PRAGMAs that SQLite and its virtual table modules run internally while a
/// statement executes. A user statement must not read these functions.
pub(crate) const MODULE_PRAGMA_TABLES: [&str; 3] = ["pragma_data_version", "pragma_page_size", "pragma_quick_check"];

/// A bit set of enabled [`Setting`]s.
///
/// SQLite keeps these settings per connection, across transactions. In Quorlite, an override lasts from the start of
/// the log entry or from its PRAGMA until the end of the entry, even if the SQL string that contains the PRAGMA is
/// rolled back. Every entry starts with the cluster-wide settings, so that apply is deterministic
/// (invariant D3). See [`Engine::apply_settings`](crate::write::engine::Engine::apply_settings).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct EnabledSettings(pub(crate) u8);

impl EnabledSettings {
    /// Returns whether `setting` is enabled.
    pub(crate) fn has(self, setting: Setting) -> bool {
        self.0 & 1 << setting as u8 != 0
    }

    /// Returns a copy in which each setting that `session` has overridden has the session's value.
    pub(crate) fn overridden_by(self, session: &SessionContext) -> Self {
        Setting::ALL.into_iter().fold(self, |settings, setting| {
            session
                .setting(setting.bit())
                .map_or(settings, |on| settings.with(setting, on))
        })
    }

    /// Returns a copy with `setting` enabled or disabled.
    pub(crate) fn with(self, setting: Setting, on: bool) -> Self {
        let bit = 1 << setting as u8;
        Self(if on { self.0 | bit } else { self.0 & !bit })
    }
}

/// The table-valued functions that internal queries use. These names are reserved, because a user table with the same
/// name would hide the function.
const INTERNAL_PRAGMA_TABLES: [&str; 3] = ["pragma_foreign_key_list", "pragma_table_list", "pragma_table_xinfo"];

/// Returns whether `name` is reserved, so that a user statement may not use it for a table, view or index.
pub(crate) fn is_reserved_name(name: &str) -> bool {
    let mut reserved = INTERNAL_PRAGMA_TABLES.iter().chain(&MODULE_PRAGMA_TABLES);
    reserved.any(|table| name.eq_ignore_ascii_case(table))
}

/// The virtual tables in the schema. All names and definitions are lowercase, except in `shadow_candidates`.
#[derive(Default)]
pub(crate) struct VirtualTables {
    /// `CREATE VIRTUAL TABLE` statements by table name.
    pub(crate) definitions: BTreeMap<String, String>,
    /// Tables whose names suggest that they are shadow tables, e.g. `notes_data` for `notes`.
    pub(crate) shadow_candidates: BTreeSet<String>,
    /// Tables that SQLite confirms to be shadow tables.
    pub(crate) shadow_tables: BTreeSet<String>,
    pub(crate) fts5_tables: Fts5Tables,
}

impl VirtualTables {
    /// Returns whether `table` starts with the name of a virtual table followed by an underscore.
    pub(crate) fn may_be_shadow_table(&self, table: &str) -> bool {
        let mut prefixes = table.match_indices('_').map(|(end, _)| &table[..end]);
        prefixes.any(|name| self.definitions.contains_key(name))
    }

    /// Returns the names of the tables that the row hash leaves out.
    pub(crate) fn list_unhashed_tables(&self) -> BTreeSet<Vec<u8>> {
        let is_unhashed = |table: &str| {
            table.match_indices('_').any(|(end, _)| {
                let definition = self.definitions.get(&table[..end]);
                definition.is_some_and(|sql| is_unhashed_shadow_table(find_module_name(sql), &table[end + 1..]))
            })
        };
        let candidates = self.shadow_candidates.iter();
        candidates
            .filter(|table| is_unhashed(&table.to_ascii_lowercase()))
            .map(|table| table.clone().into_bytes())
            .collect()
    }

    /// Returns whether `other` has the same virtual tables and shadow table candidates. If so, its shadow tables are
    /// the same too, and the slow query for them can be skipped.
    pub(crate) fn has_same_shadow_candidates(&self, other: &Self) -> bool {
        self.definitions == other.definitions && self.shadow_candidates == other.shadow_candidates
    }
}

/// Whether a write can still be discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finality {
    /// The write is not in the log: it runs in a fork, or on the leader before it is proposed. It can therefore fail for
    /// a reason that other replicas might not reproduce, such as corruption.
    Tentative,
    /// Raft has committed the write, so it must have the same effect on every node.
    Committed,
}

/// The kind of write that a connection is running, which determines what user statements may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriterMode {
    /// An ordinary write, a dump or a dry run.
    Request(Finality),
    /// An interactive transaction that can write, or its replay.
    Transaction(Finality),
    /// A read-only transaction. It never reaches the log, so it may read values that differ between nodes. A connection
    /// never enters or leaves this mode, because its cached statements and virtual table modules depend on it.
    ReadOnlyTransaction,
    /// VACUUM, whose nested statements attach a database and copy the system tables. VACUUM is never tentative.
    Vacuum,
}

impl WriterMode {
    pub(crate) fn finality(self) -> Finality {
        match self {
            Self::Request(finality) | Self::Transaction(finality) => finality,
            Self::ReadOnlyTransaction => Finality::Tentative,
            Self::Vacuum => Finality::Committed,
        }
    }

    /// Returns whether statements belong to an interactive transaction. Only such statements can use savepoints.
    pub(crate) fn is_interactive(self) -> bool {
        matches!(self, Self::Transaction(_) | Self::ReadOnlyTransaction)
    }

    /// Returns the role of the connection in [`crate::allowlist`].
    pub(crate) fn role(self) -> AllowedOn {
        match self {
            Self::ReadOnlyTransaction => AllowedOn::Readers,
            Self::Request(_) | Self::Transaction(_) | Self::Vacuum => AllowedOn::Both,
        }
    }
}

/// Why SQLite is calling the authorizer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementPhase {
    /// A user statement is being prepared.
    Preparing,
    /// A user statement is running, and SQLite or a virtual table is preparing a nested statement.
    Running,
    /// An internal statement is being prepared or is running. The authorizer allows everything.
    Internal,
}

/// State shared between a writer and the authorizer on the writer's connection, such as the connection's settings and
/// the flags of the statement being prepared.
///
/// All access happens on the writer's thread. The fields are synchronized only because SQLite's callbacks must be `Send`.
pub(crate) struct WriterContext {
    mode: Mutex<WriterMode>,
    phase: Mutex<StatementPhase>,
    /// The settings that are active on the connection.
    settings: AtomicU8,
    /// The settings as they will be after the PRAGMA being prepared has taken effect.
    requested_settings: AtomicU8,
    /// Set when SQLite has reported corruption on this connection.
    pub(crate) has_seen_corruption: AtomicBool,
    /// Set once the current transaction has changed the schema.
    pub(crate) schema_changed: AtomicBool,
    /// Set once the connection has enabled `case_sensitive_like`. Even after that setting is disabled again, SQLite
    /// rejects LIKE in a new index, so the connection must not be used for another entry (invariant D3).
    pub(crate) has_replaced_like: AtomicBool,
    /// Set once a statement may have been compiled under `PRAGMA defer_foreign_keys`. ROLLBACK ends that setting, but does
    /// not expire the statement.
    pub(crate) has_deferring_statements: AtomicBool,
    /// Set once a write to an FTS3 or FTS4 table may have been rolled back to a savepoint. The table then keeps an
    /// `automerge` setting that the database does not have.
    pub(crate) has_rolled_back_fts3: AtomicBool,
    /// Flags of the statement being prepared.
    flags: AtomicU32,
    /// Why the authorizer denied the statement. Replaces SQLite's generic `not authorized` message.
    denial_reason: Mutex<Option<&'static str>>,
    pub(crate) schema: Mutex<SchemaSummary>,
    /// How often the schema has been reloaded. The count wraps around.
    pub(crate) reload_count: AtomicU32,
    /// Whether foreign key enforcement was switched on at any point during the writer's current transaction, e.g. by a
    /// PRAGMA.
    pub(crate) has_enforced_foreign_keys: AtomicBool,
    pub(crate) virtual_tables: Mutex<VirtualTables>,
    /// The tables to which a user statement may be denied access. Used to recognize these tables in a statement's
    /// bytecode.
    pub(crate) restricted_tables: Mutex<TableNames>,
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
            mode: Mutex::new(mode),
            phase: Mutex::new(StatementPhase::Running),
            settings: AtomicU8::new(settings.0),
            requested_settings: AtomicU8::new(settings.0),
            has_seen_corruption: AtomicBool::new(false),
            schema_changed: AtomicBool::new(false),
            has_replaced_like: AtomicBool::new(false),
            has_deferring_statements: AtomicBool::new(false),
            has_rolled_back_fts3: AtomicBool::new(false),
            flags: AtomicU32::new(0),
            denial_reason: Mutex::new(None),
            schema: Mutex::default(),
            reload_count: AtomicU32::new(0),
            has_enforced_foreign_keys: AtomicBool::new(false),
            virtual_tables: Mutex::default(),
            restricted_tables: Mutex::default(),
            interrupt: Interrupt::default(),
            callbacks: Arc::new(CallbackState::new()),
            read_disk_budget: None,
            recorder: Mutex::new(StatementRecorder::new(options.statistics.clone())),
        }
    }

    pub(crate) fn mode(&self) -> WriterMode {
        *self.mode.lock()
    }

    pub(crate) fn set_mode(&self, mode: WriterMode) {
        debug_assert!(
            ![self.mode(), mode].contains(&WriterMode::ReadOnlyTransaction),
            "cached statements depend on whether the connection is read-only"
        );
        *self.mode.lock() = mode;
    }

    /// Calls `work` in `mode`, and then restores the previous mode.
    pub(crate) fn run_in_mode<T>(&self, mode: WriterMode, work: impl FnOnce() -> T) -> T {
        run_with_value(&self.mode, mode, work)
    }

    pub(crate) fn phase(&self) -> StatementPhase {
        *self.phase.lock()
    }

    /// Calls `work` in `phase`, and then restores the previous phase.
    pub(crate) fn run_in_phase<T>(&self, phase: StatementPhase, work: impl FnOnce() -> T) -> T {
        run_with_value(&self.phase, phase, work)
    }

    /// Returns whether the entry that just ran must be the last in its transaction. This is the case if the schema has
    /// FTS3 or FTS4 tables, or has deferred foreign keys that were enforced in this transaction.
    ///
    /// If the database already contains orphaned rows, SQLite's count of deferred foreign key violations can become
    /// negative. A negative count would cancel out a violation in the next entry. That entry would then succeed on this
    /// replica, but fail on a replica that applies it in a separate transaction.
    pub(crate) fn needs_own_transaction(&self) -> bool {
        let schema = self.schema.lock();
        schema.has_fts3_or_fts4_tables
            || self.has_enforced_foreign_keys.load(Relaxed) && schema.has_deferred_foreign_keys
    }

    /// Returns the settings that are active on the connection.
    pub(crate) fn settings(&self) -> EnabledSettings {
        EnabledSettings(self.settings.load(Relaxed))
    }

    pub(crate) fn set_settings(&self, settings: EnabledSettings) {
        self.settings.store(settings.0, Relaxed);
    }

    /// Records that the PRAGMA being prepared turns `setting` on or off.
    pub(crate) fn request_setting(&self, setting: Setting, on: bool) {
        let wanted = self.settings().with(setting, on);
        self.requested_settings.store(wanted.0, Relaxed);
    }

    /// Returns the settings requested by the last PRAGMA with [`StatementFlags::CHANGES_SETTING`].
    pub(crate) fn requested_settings(&self) -> EnabledSettings {
        EnabledSettings(self.requested_settings.load(Relaxed))
    }

    /// Calls `prepare`, which prepares a user statement. Returns its result and the flags that the authorizer collected.
    pub(crate) fn collect_flags<T>(&self, prepare: impl FnOnce() -> T) -> (T, StatementFlags) {
        debug_assert!(
            self.phase() != StatementPhase::Preparing,
            "another statement is collecting its flags"
        );
        self.flags.store(0, Relaxed);
        *self.denial_reason.lock() = None;
        let prepared = self.run_in_phase(StatementPhase::Preparing, prepare);
        (prepared, StatementFlags::from_bits_retain(self.flags.load(Relaxed)))
    }

    /// Sets `flags` for the statement being prepared.
    pub(crate) fn add_flags(&self, flags: StatementFlags) {
        self.flags.fetch_or(flags.bits(), Relaxed);
    }

    /// Returns whether `flags` are set for the statement being prepared.
    pub(crate) fn has_flags(&self, flags: StatementFlags) -> bool {
        StatementFlags::from_bits_retain(self.flags.load(Relaxed)).contains(flags)
    }

    pub(crate) fn set_denial_reason(&self, reason: &'static str) {
        *self.denial_reason.lock() = Some(reason);
    }

    /// Returns and clears the reason why the authorizer denied the statement. Returns `None` if no reason was recorded.
    pub(crate) fn take_denial_reason(&self) -> Option<&'static str> {
        self.denial_reason.lock().take()
    }

    pub(crate) fn is_virtual_table(&self, table: &str) -> bool {
        let names = &self.virtual_tables.lock().definitions;
        !names.is_empty() && names.contains_key(&table.to_ascii_lowercase())
    }

    /// Returns whether `table` stores the layout of an FTS5 index.
    pub(crate) fn is_layout_table(&self, table: &str) -> bool {
        self.virtual_tables.lock().fts5_tables.is_layout_table(table)
    }

    /// Returns whether `table` is a shadow table, in which a virtual table stores its data.
    pub(crate) fn is_shadow_table(&self, table: &str) -> bool {
        let names = &self.virtual_tables.lock().shadow_tables;
        !names.is_empty() && names.contains(&table.to_ascii_lowercase())
    }
}

/// Stores `value` in `slot` while `work` runs.
fn run_with_value<V, T>(slot: &Mutex<V>, value: V, work: impl FnOnce() -> T) -> T {
    let previous = mem::replace(&mut *slot.lock(), value);
    let result = work();
    *slot.lock() = previous;
    result
}
