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
    /// Any of the rows. A copy follows, so only the changes matter that the copy would lose: deleted rows, and updates
    /// of the rows that it keeps.
    BeforeCopy,
}

/// Applies the changes after the target's position, up to the log index `end`. Some may remain unsent.
pub fn follow(
    source: &Cluster,
    selection: &Selection,
    target: &mut TargetWriter<'_>,
    stage: Stage,
    end: Option<u64>,
) -> Result<()> {
    let mut feed = Feed::open(source, selection, Some(&target.position().id))?;
    let mut write = SourceWrite::new(selection, stage);
    let mut status = StatusLine::new();
    let (mut shown_count, mut committed_at) = (target.sent_count, Duration::ZERO);
    while end.is_none_or(|end| target.position().index < end) {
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
        for event in &message.events {
            write.apply(target, event)?;
        }
        // A heartbeat between the parts of a write repeats the previous position.
        if let Some(position) = position.filter(|position| position.index > target.position().index) {
            target.complete_write(position);
            write = SourceWrite::new(selection, stage);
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
    if message.reset.is_some() {
        return Some("a table of the source was altered or replaced".to_owned());
    }
    let ignored = selection.ignored.as_ref()?;
    let is_new = |event: &&Event<'_>| selection.find_table(&event.table).is_none() && !ignored.contains(&event.table);
    let event = message.events.iter().find(is_new)?;
    Some(format!("the source has the new table {}", event.table))
}

/// The part of one of the source's writes that has been read.
struct SourceWrite<'s> {
    selection: &'s Selection,
    stage: Stage,
    /// The number of changes to each table.
    change_counts: Vec<u64>,
    /// The rows that the target keeps although the write has deleted them.
    deleted_keys: HashSet<u64>,
}

impl<'s> SourceWrite<'s> {
    fn new(selection: &'s Selection, stage: Stage) -> Self {
        Self {
            selection,
            stage,
            change_counts: vec![0; selection.tables.len()],
            deleted_keys: HashSet::new(),
        }
    }

    fn apply(&mut self, target: &mut TargetWriter<'_>, event: &Event<'_>) -> Result<()> {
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
        let is_current = self.stage == Stage::Current;
        let action = match (&before, &after) {
            (Some(before), Some(after)) if before.key == after.key => Some(Action::Upsert),
            (Some(_), Some(_)) => is_current.then_some(Action::Move),
            (None, Some(after)) if self.deleted_keys.remove(&after.hash_key(index)) => Some(Action::Upsert),
            (None, Some(_)) => is_current.then_some(Action::Insert),
            (Some(before), None) if self.selection.keeps_deleted_rows => {
                self.deleted_keys.insert(before.hash_key(index));
                (!is_current).then_some(Action::InsertIfMissing)
            }
            (_, None) => Some(Action::Delete),
        };
        self.change_counts[index] += 1;
        let is_applied = is_current && self.change_counts[index] <= target.table(index).applied_changes;
        let (Some(action), Some(row), false) = (action, after.as_ref().or(before.as_ref()), is_applied) else {
            return Ok(());
        };
        target.push(index, action, row, &before.as_ref().unwrap_or(row).key)?;
        let progress = target.table(index);
        progress.applied_changes = self.change_counts[index];
        if let Some(count) = &mut progress.row_count {
            *count += i64::from(action == Action::Insert) - i64::from(action == Action::Delete);
        }
        Ok(())
    }
}
