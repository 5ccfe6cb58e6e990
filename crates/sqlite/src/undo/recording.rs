//! Records exactly what entries change in a private copy of the database, for an undo.
//!
//! Recording differs from the capture for the change feed in four ways: text keeps its stored bytes, the changes
//! remain available after the commit, they include the statements that matched no rows, and the authorizer notes which
//! tables each statement and trigger writes.

use std::collections::BTreeSet;
use std::io;
use std::io::Read as _;

use bytes::Bytes;
use prost::Message as _;
use protocol::changes::{Change, ChangeGroup};
use sql_syntax::Setting;

use crate::callbacks::row_changes::{RowChanges, TableWrite, read_unmatched_table};
use crate::error::Error;
use crate::ffi::statement::SqlError;
use crate::write::writer::DatabaseWriter;

/// Starts or continues recording. Call this before every entry, because a change of the cluster settings can reset
/// the capture or replace the connection.
pub(crate) fn record_changes(writer: &mut DatabaseWriter) {
    if !row_changes(writer).is_recording() {
        restart_recording(writer);
    }
}

/// Starts recording, such that [`take_recorded_writes`] returns exactly the writes of the following statements.
pub(super) fn restart_recording(writer: &mut DatabaseWriter) {
    take_recorded_writes(writer);
    // Even if capture is on, the statement cache must be cleared, so that the authorizer sees every statement.
    writer.set_change_capture(false);
    writer.set_change_capture(true);
    row_changes(writer).start_recording();
}

/// Passes each change that was committed since the last call to `visit`, with the name of its table.
pub(super) fn take_recorded_changes(
    writer: &DatabaseWriter,
    visit: impl FnMut(&str, Change) -> Result<(), Error>,
) -> Result<(), Error> {
    take_recording(writer, |_, _| {}, visit)
}

/// Like [`take_recorded_changes`], and passes the table and the SQL of each DELETE or UPDATE that matched no rows to
/// `visit_unmatched`.
pub(super) fn take_recording(
    writer: &DatabaseWriter,
    mut visit_unmatched: impl FnMut(&str, &str),
    mut visit: impl FnMut(&str, Change) -> Result<(), Error>,
) -> Result<(), Error> {
    let drained = row_changes(writer).drain_recorded(|mut encoded| {
        let mut bytes = Vec::with_capacity(encoded.limit() as usize);
        encoded.read_to_end(&mut bytes)?;
        let group = ChangeGroup::decode(Bytes::from(bytes)).map_err(io::Error::other)?;
        for change in group.changes {
            if let Some(table) = read_unmatched_table(&change) {
                visit_unmatched(&table, &change.sql);
                continue;
            }
            let table = group.tables.get(change.table as usize);
            visit(table.map_or("", |table| &table.name), change).map_err(io::Error::other)?;
        }
        Ok(())
    });
    drained.map_err(|error| error.downcast().unwrap_or_else(Error::io("read the captured changes")))
}

/// Returns the writes in the statements that were compiled since the last call.
pub(super) fn take_recorded_writes(writer: &DatabaseWriter) -> BTreeSet<TableWrite> {
    row_changes(writer).take_writes()
}

/// Compiles `sql` without foreign key actions, and returns its writes. The inner error is the statement's.
pub(super) fn list_writes(
    writer: &mut DatabaseWriter,
    sql: &str,
) -> Result<Result<BTreeSet<TableWrite>, SqlError>, Error> {
    record_changes(writer);
    take_recorded_writes(writer);
    let engine = writer.engine();
    engine.apply_settings(writer.settings().with(Setting::ForeignKeys, false))?;
    engine.cached_connection.clear_cache();
    Ok(engine.prepare(sql).map(|_| take_recorded_writes(writer)))
}

fn row_changes(writer: &DatabaseWriter) -> &RowChanges {
    &writer.engine().context.callbacks.row_changes
}
