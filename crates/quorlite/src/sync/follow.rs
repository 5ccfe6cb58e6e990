//! Applies the source's change feed to the target.

use std::collections::HashSet;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Result;

use crate::report::{StatusLine, print_notice};
use crate::sync::cluster::{Cluster, Retryable};
use crate::sync::feed::{Event, Feed, Message, Position};
use crate::sync::statements::{Action, Row};
use crate::sync::tables::Selection;
use crate::sync::target::TargetWriter;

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
        Stage::Current => selection.format_filter(),
        // A gap in one table's changes would hide those of the others.
        Stage::BeforeCopy { table_index } => selection.tables[table_index].name.clone(),
    };
    let mut feed = Feed::open(source, &tables, Some(&target.position().id))?;
    let mut reached = target.position().index;
    let mut translator = Translator {
        selection,
        stage,
        change_counts: vec![0; selection.tables.len()],
        deleted_keys: HashSet::new(),
        inserted_keys: Some(HashSet::new()),
    };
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
                translator.inserted_keys = None;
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
            translator.change_counts.fill(0);
            translator.deleted_keys = HashSet::new();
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

/// Decides what each change of the source means for the target.
struct Translator<'s> {
    selection: &'s Selection,
    stage: Stage,
    /// The number of changes to each table in the current write.
    change_counts: Vec<u64>,
    /// The rows that the target keeps although the current write has deleted them.
    deleted_keys: HashSet<u64>,
    /// Before a copy, the rows that were inserted after the target's position, or `None` after a gap. A row of the target
    /// with such a key is an earlier one, and must not be overwritten.
    inserted_keys: Option<HashSet<u64>>,
}

impl Translator<'_> {
    fn apply(&mut self, target: &mut TargetWriter<'_>, event: &Event<'_>, next: Option<&Event<'_>>) -> Result<()> {
        let Some(index) = self.selection.find_table(&event.table) else {
            return Ok(());
        };
        let table = &self.selection.tables[index];
        let before = event
            .before
            .as_ref()
            .map(|values| Row::from_feed(table, values))
            .transpose()?;
        let after = event
            .after
            .as_ref()
            .map(|values| Row::from_feed(table, values))
            .transpose()?;
        let Some(row) = after.as_ref().or(before.as_ref()) else {
            return Ok(());
        };
        let key = row.hash_key(index);
        // REPLACE is reported as a delete and an insert. A delete would run the target's foreign key actions.
        let inserted = next.filter(|next| after.is_none() && next.before.is_none() && next.table == event.table);
        let inserted = inserted
            .and_then(|next| next.after.as_ref())
            .map(|values| Row::from_feed(table, values));
        let is_replaced = inserted.transpose()?.is_some_and(|inserted| inserted.key == row.key);
        let action = match (&before, &after) {
            (Some(before), Some(after)) if before.key != after.key => Some(Action::Move),
            (Some(_), Some(_)) => Some(Action::Upsert),
            (None, _) if self.deleted_keys.remove(&key) => Some(Action::Upsert),
            (None, _) => Some(Action::Insert),
            (Some(_), None) if is_replaced || self.selection.keeps_deleted_rows => {
                self.deleted_keys.insert(key);
                (!is_replaced && self.stage != Stage::Current).then_some(Action::InsertIfMissing)
            }
            (Some(_), None) => Some(Action::Delete),
        };
        self.change_counts[index] += 1;
        let action = action.filter(|action| match (self.stage, action, &mut self.inserted_keys) {
            (Stage::Current, ..) => self.change_counts[index] > target.table(index).applied_changes,
            (_, Action::Insert | Action::Move, Some(keys)) => {
                keys.insert(key);
                false
            }
            (_, Action::Upsert, Some(keys)) => !keys.contains(&key),
            (_, action, _) => *action == Action::InsertIfMissing,
        });
        let Some(action) = action else { return Ok(()) };
        target.push(index, action, row, &before.as_ref().unwrap_or(row).key)?;
        target.table(index).applied_changes = self.change_counts[index];
        Ok(())
    }
}
