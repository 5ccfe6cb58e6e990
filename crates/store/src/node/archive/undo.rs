//! Lets an [`Undo`] observe the entries of a replay.

use std::slice;

use apply::{Applier, Entry};
use protocol::entry::{CommandAction, LoadFormat};
use protocol::request::WriteReply;
use sqlite::transfer::undo::{EntryEffect, Undo, UndoOptions};
use sqlite::{DatabaseWriter, Error};

/// Maximum number of characters of the entry's SQL in a preview.
const SQL_CHARACTERS_MAX: usize = 1000;

/// The undo that a replay prepares.
pub(super) struct UndoObserver {
    /// The index of the entry to undo.
    pub index: u64,
    options: UndoOptions,
    sql: String,
    /// `None` until the replay has applied that entry.
    undo: Option<Undo>,
}

/// An undo, and the private copy that it works on.
pub struct ReplayedUndo<'r> {
    /// The undo.
    pub undo: &'r mut Undo,
    /// The replayed database.
    pub writer: &'r mut DatabaseWriter,
    /// The start of the SQL of the entry to undo.
    pub sql: &'r str,
}

impl UndoObserver {
    pub(super) fn new(index: u64, options: UndoOptions) -> Self {
        Self {
            index,
            options,
            sql: String::new(),
            undo: None,
        }
    }

    /// Returns `None` until the entry to undo has been applied.
    pub(super) fn borrow_with<'r>(&'r mut self, writer: &'r mut DatabaseWriter) -> Option<ReplayedUndo<'r>> {
        Some(ReplayedUndo {
            undo: self.undo.as_mut()?,
            writer,
            sql: &self.sql,
        })
    }

    pub(super) fn set_sql(&mut self, sql: String) {
        self.sql = match sql.char_indices().nth(SQL_CHARACTERS_MAX) {
            Some((end, _)) => format!("{}...", &sql[..end]),
            None => sql,
        };
    }

    /// Applies `entry` in its own transaction, so that the undo sees its changes and the schema right after it.
    pub(super) fn apply_entry(&mut self, applier: &mut Applier, entry: &Entry) -> Result<(), Error> {
        self.prepare_entry(applier.writer_mut(), entry)?;
        let replies = applier.apply(slice::from_ref(entry))?;
        self.add_entry(applier.database().writer(), entry, &replies[0])
    }

    fn prepare_entry(&mut self, writer: &mut DatabaseWriter, entry: &Entry) -> Result<(), Error> {
        if let (Some(undo), Some(CommandAction::Load(load))) = (&mut self.undo, entry.action())
            && load.undo.is_some_and(|record| record.undone_index == self.index)
        {
            undo.check_races(writer)?;
        }
        if entry.position.index >= self.index {
            Undo::prepare_entry(writer);
        }
        Ok(())
    }

    fn add_entry(&mut self, writer: &DatabaseWriter, entry: &Entry, reply: &WriteReply) -> Result<(), Error> {
        let index = entry.position.index;
        let effect = find_effect(entry, reply);
        if let Some(undo) = &mut self.undo {
            return undo.add_entry(writer, index, effect);
        }
        if index != self.index {
            return Ok(());
        }
        if let Some(CommandAction::Write(write)) = entry.action()
            && write
                .statements
                .iter()
                .filter(|statement| statement.begins_queued_request)
                .count()
                > 1
        {
            let reason = "it contains several queued requests, which can belong to other clients";
            return Err(Error::UndoRefused(reason.to_owned()));
        }
        self.undo = Some(Undo::begin(writer, index, effect, self.options.clone())?);
        Ok(())
    }
}

fn find_effect(entry: &Entry, reply: &WriteReply) -> EntryEffect {
    match entry.action() {
        _ if reply.has_error() => EntryEffect::Ordinary,
        Some(CommandAction::Write(write)) if DatabaseWriter::runs_outside_transaction(write) => EntryEffect::Vacuum,
        Some(CommandAction::Load(load)) => match (load.form(), load.undo) {
            (LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot, _) => EntryEffect::Replacement,
            (LoadFormat::Tables, Some(record)) => EntryEffect::Undo(record.undone_index),
            (LoadFormat::Tables | LoadFormat::Sql | LoadFormat::Cancel, _) => EntryEffect::Ordinary,
        },
        _ => EntryEffect::Ordinary,
    }
}
