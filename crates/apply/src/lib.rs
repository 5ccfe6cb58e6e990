//! Applies committed log entries to SQLite. A batch of entries normally runs as one SQLite transaction, and each entry
//! gets a reply. [`Applier`] is the entry point.
//!
//! On the leader, the entries have usually been executed and committed in SQLite before Raft commits them, and only need
//! to be published; see [`Applier::execute_ahead`] and [`publisher`].
//!
//! This code is synchronous and single-threaded, and does not depend on Raft. The caller drives it, either on a thread
//! or in the simulator.
//!
//! Invariants:
//!
//! * The applied index, the idempotency keys and the data commit together, so each entry takes effect exactly once
//!   (invariant D2).
//! * Replies, the effect hash ([`LastApplied::effect`]) and the database content do not depend on batch boundaries
//!   (invariant D3).
//! * An entry whose result differs from the logged one is never published, unless the caller overrides that result
//!   (invariant D16).
//! * Statements follow the cluster settings stored in the database, never this node's command-line flags (invariant
//!   D3).
//! * A [`sqlite::Error`] is a failure of this node and stops apply. A failed statement is reported in its reply instead
//!   (invariant D4).
//! * Running out of disk space or memory is not fatal. It is not recorded as the statement's result either, because the
//!   entry may have succeeded on other replicas. The batch is rolled back and retried when resources are available.
//! * An interrupt never stops the node. The interrupted transaction is undone (invariant D13).
//! * Before a transaction begins, its index range is recorded in the [`BatchGuard`], which detects entries that crash
//!   the process.

mod applier;
#[cfg(all(debug_assertions, feature = "mutations"))]
mod batch_listener;
pub mod changes;
pub mod checkpoint;
mod entry;
mod hooks;
mod idempotency;
pub mod lineage;
mod participants;
pub mod publisher;
pub mod read_pause;
pub mod recovery_hints;
mod replay;
mod replica;
mod result_check;
mod settings;
pub mod staging;
mod status;
mod transaction;

pub use crate::applier::pipeline::Batching;
pub use crate::applier::{Applier, ApplierParts};
#[cfg(all(debug_assertions, feature = "mutations"))]
pub use crate::batch_listener::set_batch_listener;
pub use crate::entry::{Entry, EntryBody};
pub use crate::hooks::{BatchGuard, ClockObserver};
pub use crate::idempotency::{DEFAULT_KEYS_BYTES_MAX, KnownKeys};
pub use crate::replay::PurgeLimits;
pub use crate::replica::{LastApplied, ReplicaDatabase};
pub use crate::result_check::DifferencePolicy;
pub use crate::staging::{GenerationSwitch, Generations};
pub use crate::status::ApplyStatus;
pub use crate::transaction::leader::LeaderTransaction;
pub use crate::transaction::load::BOOT_FILE_HINT;
