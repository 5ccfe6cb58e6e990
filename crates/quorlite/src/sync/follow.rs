//! Applies the source's change feed to the target.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Result;

use crate::report::{StatusLine, print_notice};
use crate::sync::cluster::{Cluster, Retryable};
use crate::sync::feed::{Event, Feed, Message, Position};
use crate::sync::statements::{Action, Operand, Row};
use crate::sync::tables::Selection;
use crate::sync::target::TargetWriter;

/// How much memory the values of a write's deleted rows may use. They are needed if the write inserts their keys again.
const DELETED_BYTES_MAX: usize = 1 << 20;

/// What the target contains while changes are applied to it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// All earlier changes.
    Current,
    /// Any of the rows. A copy follows, so only the changes of one table matter that the copy would lose: deleted rows,
    /// and updates of the rows that it keeps. The target's position does not advance.
    BeforeCopy { table_index: usize },
}

/// Applies the changes after the target's position, up to the log index `end`. Some may remain unsent.
pub fn follow(
    source: &Cluster,
    selection: &Selection,
    target: &mut TargetWriter<'_>,
    stage: Stage,
    end: Option<u64>,
) -> Result<()> {
    let tables = match stage {
        // A gap in one table's changes would hide those of the others.
        Stage::BeforeCopy { table_index } if selection.tables[table_index].can_be_listed() => {
            selection.tables[table_index].name.clone()
        }
        _ => selection.format_filter(),
    };
    let mut feed = Feed::open(source, &tables, Some(&target.position().id))?;
    let mut reached = target.position().index;
    let mut translator = Translator::new(selection, stage);
    let mut status = StatusLine::new();
    let (mut shown_count, mut committed_at) = (target.sent_count, Duration::ZERO);
    while end.is_none_or(|end| reached < end) {
        if target.time_until_due() == Some(Duration::ZERO) {
            target.send_complete_writes()?;
        }
        if shown_count != target.sent_count {
            shown_count = target.sent_count;
            let lag = UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(committed_at);
            status.show(&format!(
                "synced {shown_count} changes, with a lag of {:.1} s",
                lag.as_secs_f64()
            ));
        }
        // Only a heartbeat shows that the connection still works.
        let Some(message) = feed.read_message(target.time_until_due().filter(|wait| wait.as_secs() == 0))? else {
            continue;
        };
        let position = message.id.map(Position::parse).transpose()?;
        let index = message
            .reset
            .or(position.as_ref().map(|it| it.index))
            .unwrap_or(message.index);
        if let Some(reason) = find_discontinuity(selection, &message) {
            if stage == Stage::Current {
                target.request_copy()?;
                return Err(Retryable::Outdated(format!("{reason}, so the tables must be copied")).into());
            } else if message.gap.is_some() {
                print_notice(&format!(
                    "{reason}; rows that were inserted and deleted in that time are missing"
                ));
            }
        }
        if end.is_some_and(|end| index > end) {
            break;
        }
        committed_at = message.commit_timestamp.map_or(committed_at, Duration::from_millis);
        for (at, event) in message.events.iter().enumerate() {
            translator.apply(target, event, message.events.get(at + 1))?;
        }
        // A heartbeat between the parts of a write repeats the previous position.
        if let Some(position) = position.filter(|position| position.index > reached) {
            reached = position.index;
            translator = Translator::new(selection, stage);
            if stage == Stage::Current {
                target.complete_write(position);
            }
        }
    }
    Ok(())
}

/// Returns why the feed does not describe the new content of the tables, if that is the case.
fn find_discontinuity(selection: &Selection, message: &Message<'_>) -> Option<String> {
    if let Some(gap) = &message.gap {
        return Some(format!(
            "the source no longer has the changes of its log entries {} to {}",
            gap.from, gap.to
        ));
    }
    let has_old_columns = |event: &Event<'_>| {
        let table = selection.find_table(&event.table).map(|index| &selection.tables[index]);
        let row = event.after.as_ref().or(event.before.as_ref());
        table
            .zip(row)
            .is_some_and(|(table, row)| row.keys().any(|column| table.is_outdated(column)))
    };
    if message.reset.is_some() || message.events.iter().any(has_old_columns) {
        return Some("a table of the source was altered or replaced".to_owned());
    }
    let ignored = selection.ignored.as_ref()?;
    let is_new = |event: &&Event<'_>| selection.find_table(&event.table).is_none() && !ignored.contains(&event.table);
    let event = message.events.iter().find(is_new)?;
    Some(format!("the source has the new table {}", event.table))
}

/// A row before its update, or before the delete that an insert of the same key follows.
struct PreviousRow {
    key: Vec<Operand>,
    values: Vec<Operand>,
}

/// Decides what the changes of one of the source's writes mean for the target.
///
/// A key usually identifies the same row in both clusters. But a copy can keep a row of the target whose ID the source has
/// reused. From then on, a change applies only to a row that has all of the source's previous values.
struct Translator<'s> {
    selection: &'s Selection,
    stage: Stage,
    /// The number of changes to each table.
    change_counts: Vec<u64>,
    /// The rows that the target keeps although the write has deleted them.
    deleted_keys: BTreeSet<u64>,
    /// The latest of these rows by table and folded key, if their keys do not suffice to replace them, and their size.
    deleted_rows: BTreeMap<(usize, Vec<String>), PreviousRow>,
    deleted_bytes: usize,
}

impl<'s> Translator<'s> {
    fn new(selection: &'s Selection, stage: Stage) -> Self {
        Self {
            selection,
            stage,
            change_counts: vec![0; selection.tables.len()],
            deleted_keys: BTreeSet::new(),
            deleted_rows: BTreeMap::new(),
            deleted_bytes: 0,
        }
    }

    fn apply(&mut self, target: &mut TargetWriter<'_>, event: &Event<'_>, next: Option<&Event<'_>>) -> Result<()> {
        let is_followed =
            |&table_index: &usize| [Stage::Current, Stage::BeforeCopy { table_index }].contains(&self.stage);
        let Some(index) = self.selection.find_table(&event.table).filter(is_followed) else {
            return Ok(());
        };
        let table = &self.selection.tables[index];
        let is_current = self.stage == Stage::Current;
        let trusts_keys = is_current && !target.table(index).has_kept_rows;
        self.change_counts[index] += 1;
        let mut push = |action, row: &Row<'_>, previous: &[Operand]| {
            if !is_current || self.change_counts[index] > target.table(index).applied_changes {
                target.push(index, action, row, previous)?;
                target.table(index).applied_changes = self.change_counts[index];
            }
            Ok(())
        };
        let before = Row::from_feed(table, event.before.as_ref())?;
        let Some(row) = Row::from_feed(table, event.after.as_ref())? else {
            let Some(row) = before else { return Ok(()) };
            // REPLACE is reported as a delete and an insert. A delete would run the target's foreign key actions.
            let insert = next.filter(|next| next.before.is_none() && next.table == event.table);
            let inserted = Row::from_feed(table, insert.and_then(|insert| insert.after.as_ref()))?;
            let is_replaced = inserted.is_some_and(|inserted| inserted.key == row.key);
            if !is_replaced && !self.selection.keeps_deleted_rows {
                let action = if trusts_keys {
                    Action::Delete
                } else {
                    Action::DeleteExact
                };
                return push(action, &row, &[]);
            } else if !is_replaced && !is_current {
                push(Action::for_copy(self.selection), &row, &[])?;
            }
            self.deleted_keys.insert(row.hash_key(index));
            if !trusts_keys || !table.nocase_key.is_empty() {
                self.remember_values(index, row);
            }
            return Ok(());
        };
        let is_inserted_again = before.is_none() && self.deleted_keys.remove(&row.hash_key(index));
        let previous = match before {
            Some(Row { key, values, .. }) => Some(PreviousRow { key, values }),
            None => self.deleted_rows.remove(&(index, row.fold_key(table))),
        };
        match previous {
            Some(PreviousRow { key, .. }) if key == row.key && trusts_keys => push(Action::Upsert, &row, &[]),
            Some(PreviousRow { values, .. }) if is_current => push(Action::UpdateExact, &row, &values),
            Some(PreviousRow { key, values }) if key == row.key && !self.selection.overwrites => {
                push(Action::UpdateIfExact, &row, &values)
            }
            None if is_inserted_again && trusts_keys => push(Action::Upsert, &row, &[]),
            None if is_current => push(Action::Insert, &row, &[]),
            // The copy, or the delete that precedes it, stores the row.
            Some(_) | None => Ok(()),
        }
    }

    fn remember_values(&mut self, index: usize, row: Row<'_>) {
        if self.deleted_bytes > DELETED_BYTES_MAX {
            (self.deleted_rows, self.deleted_bytes) = (BTreeMap::new(), 0);
        }
        let sizes = row.values.iter().map(|value| size_of_val(value) + value.as_str().len());
        self.deleted_bytes += size_of::<PreviousRow>() + sizes.sum::<usize>();
        let identity = (index, row.fold_key(&self.selection.tables[index]));
        let Row { key, values, .. } = row;
        self.deleted_rows.insert(identity, PreviousRow { key, values });
    }
}
