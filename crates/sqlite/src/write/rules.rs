//! Makes a connection follow the rules of a cluster version, and the cluster's time zone.
//!
//! The rules change only between transactions, because a virtual table can still write during the commit. An entry that
//! changes them therefore ends its transaction.

use std::mem;
use std::sync::Arc;

use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;

use crate::error::Error;
use crate::ffi::connection;
use crate::write::ddl::reload::reload_schema;
use crate::write::engine::Engine;
use crate::write::engine::properties::StatementFlags;

/// Applies the rules for the next transaction. Without a `time_zone`, local time is UTC.
///
/// A change discards what the connection has compiled under the previous rules, because it would otherwise differ from
/// the connection of a replica that has restarted (invariant D3).
pub(crate) fn apply_rules(
    engine: Engine<'_>,
    version: ClusterVersion,
    time_zone: Option<&Arc<TimeZone>>,
) -> Result<(), Error> {
    let callbacks = &engine.context.callbacks;
    // The query planner evaluates date functions in order to look up their results in the statistics.
    if callbacks.time_zone.replace(time_zone) {
        engine.cached_connection.clear_cache();
    }
    if mem::replace(&mut *callbacks.version.lock(), version) != version {
        connection::set_bug_fixes(engine.connection(), version);
        reload_schema(engine, StatementFlags::SCHEMA)?;
    }
    Ok(())
}
