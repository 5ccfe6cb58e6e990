//! The context of the running statement that the engine passes to the authorizer, and what the authorizer reports back.
//!
//! SQLite calls the authorizer without any context. For example, it reports a write to a shadow table in the same way
//! whether a client or FTS5 itself has sent the statement. The engine therefore sets the mode and the phase before it
//! prepares a statement, and reads the statement's flags afterward.

use std::mem;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU8, AtomicU32};

use parking_lot::Mutex;

use crate::connection::allowlist::AllowedOn;
use crate::write::engine::properties::StatementFlags;
use crate::write::engine::settings::EnabledSettings;

/// Whether a write can still be discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finality {
    /// The write is not in the log: it runs in a fork, or on the leader before it is proposed. It can therefore fail
    /// for a reason that other replicas might not reproduce, such as corruption.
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

    /// Returns the role of the connection in [`crate::connection::allowlist`].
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

/// The input and the output of the authorizer.
pub(crate) struct AuthorizerState {
    mode: Mutex<WriterMode>,
    phase: Mutex<StatementPhase>,
    /// The flags of the statement being prepared.
    flags: AtomicU32,
    /// Why the authorizer denied the statement. Replaces SQLite's generic `not authorized` message.
    denial_reason: Mutex<Option<&'static str>>,
    requested_settings: AtomicU8,
}

impl AuthorizerState {
    pub(crate) fn new(mode: WriterMode, settings: EnabledSettings) -> Self {
        Self {
            mode: Mutex::new(mode),
            phase: Mutex::new(StatementPhase::Running),
            flags: AtomicU32::new(0),
            denial_reason: Mutex::new(None),
            requested_settings: AtomicU8::new(settings.0),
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

    /// Records the settings as they will be after the PRAGMA being prepared has taken effect.
    pub(crate) fn request_settings(&self, wanted: EnabledSettings) {
        self.requested_settings.store(wanted.0, Relaxed);
    }

    /// Returns the settings requested by the last PRAGMA with [`StatementFlags::CHANGES_SETTING`].
    pub(crate) fn requested_settings(&self) -> EnabledSettings {
        EnabledSettings(self.requested_settings.load(Relaxed))
    }

    /// Calls `prepare`, which prepares a user statement. Returns its result and the flags that the authorizer
    /// collected.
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
}

/// Stores `value` in `slot` while `work` runs.
fn run_with_value<V, T>(slot: &Mutex<V>, value: V, work: impl FnOnce() -> T) -> T {
    let previous = mem::replace(&mut *slot.lock(), value);
    let result = work();
    *slot.lock() = previous;
    result
}
