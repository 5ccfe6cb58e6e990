//! Combines the statements of a [`Script`] with the rows of the journal, in the format of a table restore.

use std::io;
use std::io::{BufWriter, Seek as _, Write as _};
use std::path::Path;

use protocol::rows::CellRef;

use crate::error::Error;
use crate::schema::maintenance::format_rebuild;
use crate::storage::disk::{FloorWriter, TemporaryFile, create_unlinked_file};
use crate::undo::history::History;
use crate::undo::journal::Event;
use crate::undo::row::{Operation, select_cells};
use crate::undo::schema::Table;
use crate::undo::script::{CellRole, KeyEvent, KeyTable, Script, list_staged_columns, name_later_children, name_stage};
use crate::write::script::restore_script::RestoreScriptWriter;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The script runs on the private copy, also checks the history, and leaves the conflicts in its staging tables.
    Rehearsal,
    /// The script omits the skipped rows, and aborts on any conflict.
    Commit,
    /// Like [`Self::Commit`], but the script also skips updated rows that were edited after planning.
    CommitSkippingEdits,
}

/// Writes `script` to a temporary file next to `database`, and rewinds that file.
pub(super) fn write_script(
    script: &Script<'_>,
    history: &History,
    purpose: Purpose,
    database: &Path,
) -> Result<TemporaryFile, Error> {
    let dir = database.parent().unwrap_or(Path::new(""));
    let mut file = create_unlinked_file(dir).map_err(to_error)?;
    let mut buffer = BufWriter::new(FloorWriter::new(dir, &mut *file));
    let output = &mut RestoreScriptWriter::begin(&mut buffer, &script.schema.encoding).map_err(to_error)?;
    write_statements(output, &script.create_stages(&history.guarded))?;
    for target in &script.targets {
        stage_rows(output, history, target.table, purpose)?;
    }
    if purpose == Purpose::CommitSkippingEdits {
        write_statements(output, &script.skip_edited_rows())?;
    }
    write_statements(output, &script.link_parents())?;
    if purpose == Purpose::Rehearsal {
        write_statements(output, &script.create_history_tables())?;
        stage_unstable_keys(output, history, script)?;
        if history.undone.len() > 1 {
            stage_key_events(output, history, script)?;
        }
        stage_later_children(output, history, script)?;
        write_statements(output, &script.check_history())?;
    }
    write_statements(output, &script.revert_rows())?;
    if purpose != Purpose::Rehearsal {
        write_statements(output, &script.abort_on_conflict())?;
        write_statements(
            output,
            &Vec::from_iter(script.rebuilt.iter().map(|name| format_rebuild(name))),
        )?;
    }
    buffer.flush().map_err(to_error)?;
    drop(buffer);
    file.rewind().map_err(to_error)?;
    Ok(file)
}

fn write_statements(output: &mut RestoreScriptWriter<'_>, statements: &[String]) -> Result<(), Error> {
    statements
        .iter()
        .try_for_each(|sql| output.write_statement(sql, &[]))
        .map_err(to_error)
}

fn stage_rows(
    output: &mut RestoreScriptWriter<'_>,
    history: &History,
    table: &Table,
    purpose: Purpose,
) -> Result<(), Error> {
    let mut insert = Insert::new(format!(
        "INSERT INTO {}({})",
        name_stage(table),
        list_staged_columns(table).join(", ")
    ));
    // A rehearsal also examines the history of the referenced keys.
    let key = if purpose == Purpose::Rehearsal {
        Vec::from_iter(table.identity.iter().copied())
    } else {
        table.key_positions()
    };
    history.journal.for_each_row(table, |row| {
        if purpose != Purpose::Rehearsal && row.conflict.is_some() {
            return Ok(());
        }
        let mut mask = vec![CellRole::Reverted as u8; table.columns.len()];
        if row.change.inverse() == Operation::Update {
            mask.fill(CellRole::Ignored as u8);
            for column in row.list_staged_columns(table) {
                let role = if row.change.changes(column) {
                    CellRole::Reverted
                } else {
                    CellRole::Checked
                };
                mask[column] = role as u8;
            }
        }
        let mut values = vec![
            CellRef::Integer(row.number),
            CellRef::Integer(row.change.inverse() as i64),
            CellRef::Blob(&mask),
            row.conflict.map_or(CellRef::Null, |kind| CellRef::Integer(kind as i64)),
            CellRef::Integer(row.has_twin.into()),
            CellRef::Integer(row.is_pinned.into()),
            CellRef::Integer(row.orphan_bits),
            CellRef::Integer(row.first_index as i64),
        ];
        for (column, role) in mask.iter().enumerate() {
            let is_needed = *role != CellRole::Ignored as u8 || key.contains(&column);
            for side in [&row.change.before, &row.change.after] {
                values.push(
                    side.get(column)
                        .filter(|_| is_needed)
                        .map_or(CellRef::Null, CellRef::from),
                );
            }
        }
        insert.write(output, &values)
    })
}

fn stage_unstable_keys(
    output: &mut RestoreScriptWriter<'_>,
    history: &History,
    script: &Script<'_>,
) -> Result<(), Error> {
    for key in script.list_related_keys() {
        let mut insert = Insert::new(format!("REPLACE INTO {}", KeyTable::Unstable.name(key)));
        let last = history.last_relevant_index;
        history.journal.for_each_event(script.parent(key), last, |event| {
            let change = &event.change;
            for side in [&change.before, &change.after] {
                if !event.is_selected && !side.is_empty() && change.changes_any(&key.parent_columns) {
                    let mut values = select_cells(side, key.parent_columns.iter().copied());
                    values.push(CellRef::Integer(event.index as i64));
                    insert.write(output, &values)?;
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

fn stage_key_events(output: &mut RestoreScriptWriter<'_>, history: &History, script: &Script<'_>) -> Result<(), Error> {
    let last = history.last_undone_index();
    for key in script.list_related_keys() {
        let mut insert = Insert::new(format!("INSERT INTO {}", KeyTable::Events.name(key)));
        let mut stage = |event: &Event, kind: KeyEvent| {
            let (cells, columns) = match kind {
                KeyEvent::Released => (&event.change.before, &key.parent_columns),
                KeyEvent::Taken => (&event.change.after, &key.parent_columns),
                KeyEvent::Referenced => (&event.change.after, &key.child_columns),
            };
            if cells.is_empty() || !event.change.changes_any(columns) {
                return Ok(());
            }
            let mut values = select_cells(cells, columns.iter().copied());
            values.extend([event.index as i64, kind as i64, event.is_selected.into()].map(CellRef::Integer));
            insert.write(output, &values)
        };
        history.journal.for_each_event(script.parent(key), last, |event| {
            stage(&event, KeyEvent::Released)?;
            stage(&event, KeyEvent::Taken)
        })?;
        // A child table that was redefined since has other columns, and gets no reference back.
        if history.tracked.contains(&script.child(key).name) {
            history.journal.for_each_event(script.child(key), last, |event| {
                if event.is_selected {
                    Ok(())
                } else {
                    stage(&event, KeyEvent::Referenced)
                }
            })?;
        }
    }
    Ok(())
}

/// A child that is not staged here counts as having outlived its parent, which prevents a new ID.
fn stage_later_children(
    output: &mut RestoreScriptWriter<'_>,
    history: &History,
    script: &Script<'_>,
) -> Result<(), Error> {
    for key in script.list_movable_keys() {
        let child = script.child(key);
        if !history.can_locate_later_rows(child) {
            continue;
        }
        let row_key = child.key_positions();
        let mut insert = Insert::new(format!("REPLACE INTO {}", name_later_children(key)));
        // A reference that was set before the last selected entry can mean the deleted parent.
        let index = history.last_undone_index() - 1;
        history.journal.for_each_later_change(child, index, |change| {
            let sets_reference = change.changes_any(&key.child_columns);
            for (side, is_later) in [(&change.before, false), (&change.after, sets_reference)] {
                if !side.is_empty() && (sets_reference || change.changes_any(&row_key)) {
                    let mut values = select_cells(side, row_key.iter().copied());
                    values.push(CellRef::Integer(is_later.into()));
                    insert.write(output, &values)?;
                }
            }
            Ok(())
        })?;
    }
    Ok(())
}

/// Writes one INSERT per row. The format sends text as a BLOB, so the SQL changes when other columns contain text.
struct Insert {
    /// The SQL before VALUES.
    head: String,
    /// The columns whose last value, not counting NULL, was text.
    is_text: Vec<bool>,
    sql: String,
}

impl Insert {
    fn new(head: String) -> Self {
        Self {
            head,
            is_text: Vec::new(),
            sql: String::new(),
        }
    }

    fn write(&mut self, output: &mut RestoreScriptWriter<'_>, values: &[CellRef<'_>]) -> Result<(), Error> {
        self.is_text.resize(values.len(), false);
        for (is_text, value) in self.is_text.iter_mut().zip(values) {
            if *value != CellRef::Null && *is_text != matches!(value, CellRef::Text(_)) {
                *is_text = !*is_text;
                self.sql.clear();
            }
        }
        if self.sql.is_empty() {
            let parameters = self
                .is_text
                .iter()
                .map(|is_text| if *is_text { "CAST(? AS TEXT)" } else { "?" });
            self.sql = format!("{} VALUES({})", self.head, Vec::from_iter(parameters).join(","));
        }
        output.write_statement(&self.sql, values).map_err(to_error)
    }
}

fn to_error(error: io::Error) -> Error {
    Error::io("write the script of the undo")(error)
}
