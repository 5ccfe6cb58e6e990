//! Lets an [`Undo`] observe the entries of a replay.

use std::collections::BTreeSet;
use std::slice;

use apply::{Applier, Entry};
use protocol::entry::{CommandAction, LoadFormat};
use protocol::request::{WriteReply, WriteRequest};
use sqlite::undo::{EntryEffect, Undo, UndoOptions};
use sqlite::write::vacuum;
use sqlite::{DatabaseWriter, Error};

/// What lets an operator recognize a selected entry.
pub struct EntryLabel {
    /// When the entry was proposed, in microseconds since the Unix epoch, or `None` if it is not a write.
    pub time_us: Option<i64>,
    /// The start of the entry's SQL.
    pub sql: String,
    /// The name of the user who sent the entry, if the entry records one.
    pub user: Option<String>,
}

/// The undo that a replay prepares.
pub(super) struct UndoObserver {
    /// The indexes of the entries to undo.
    pub selected: BTreeSet<u64>,
    pub labels: Vec<EntryLabel>,
    options: UndoOptions,
    /// `None` until the replay has reached the first selected entry.
    undo: Option<Undo>,
}

/// An undo, and the private copy that it works on.
pub struct ReplayedUndo<'r> {
    /// The undo.
    pub undo: &'r mut Undo,
    /// The replayed database.
    pub writer: &'r mut DatabaseWriter,
    /// One label for each selected entry, oldest first.
    pub labels: &'r [EntryLabel],
}

impl UndoObserver {
    pub(super) fn new(selected: BTreeSet<u64>, options: UndoOptions) -> Self {
        Self {
            selected,
            labels: Vec::new(),
            options,
            undo: None,
        }
    }

    /// Returns `None` until the first selected entry has been applied.
    pub(super) fn borrow_with<'r>(&'r mut self, writer: &'r mut DatabaseWriter) -> Option<ReplayedUndo<'r>> {
        Some(ReplayedUndo {
            undo: self.undo.as_mut()?,
            writer,
            labels: &self.labels,
        })
    }

    /// Applies `entry` in its own transaction, so that the undo sees its changes and the schema right after it.
    pub(super) fn apply_entry(&mut self, applier: &mut Applier, entry: &Entry) -> Result<(), Error> {
        let index = entry.position.index;
        if self.selected.first() == Some(&index) {
            self.undo = Some(Undo::new(
                applier.writer_mut(),
                self.selected.clone(),
                self.options.clone(),
            )?);
        }
        let Some(undo) = &mut self.undo else {
            return applier.apply(slice::from_ref(entry)).map(drop);
        };
        if let Some(CommandAction::Load(load)) = entry.action()
            && let Some(record) = &load.undo
            && undo.reverts(&record.undone_indexes)
        {
            undo.check_races(applier.writer_mut())?;
        }
        undo.prepare_entry(applier.writer_mut(), index)?;
        let replies = applier.apply(slice::from_ref(entry))?;
        undo.add_entry(applier.database().writer(), index, &find_effect(entry, &replies[0]))
    }
}

fn count_queued_requests(write: &WriteRequest) -> usize {
    let statements = write.statements.iter();
    statements.filter(|statement| statement.begins_queued_request).count()
}

fn find_effect(entry: &Entry, reply: &WriteReply) -> EntryEffect {
    match entry.action() {
        Some(CommandAction::Write(write)) if vacuum::is_vacuum(write) && !reply.has_error() => EntryEffect::Vacuum,
        Some(CommandAction::Write(write)) if count_queued_requests(write) > 1 => EntryEffect::QueuedBatch,
        _ if reply.has_error() => EntryEffect::Ordinary,
        Some(CommandAction::Load(load)) => match (load.form(), &load.undo) {
            (LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot, _) => EntryEffect::Replacement,
            (LoadFormat::Tables, Some(record)) => EntryEffect::Undo(record.undone_indexes.clone()),
            (LoadFormat::Tables | LoadFormat::Sql | LoadFormat::Cancel, _) => EntryEffect::Ordinary,
        },
        _ => EntryEffect::Ordinary,
    }
}
