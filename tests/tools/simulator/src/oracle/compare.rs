//! Compares the recorded replies and content samples with a replay on plain SQLite.

use std::collections::BTreeMap;

use protocol::request::{OutcomeKind, ResultSet, Row, WriteReply};
use protocol::rows::{Columns, MalformedRows};

use crate::counts::EventCounts;
use crate::oracle::contents;
use crate::oracle::operation::Operation;
use crate::oracle::record::{ReceivedReply, Recording};
use crate::oracle::reference::{EntryResult, REJECTED_PLACEHOLDER, ReferenceDatabase};
use crate::oracle::shrink;

/// The number of writes at the start of a run after each of which the whole content is compared. The cost is quadratic,
/// because the schema grows with the run. Later content is compared only in the samples and at the end.
const STEPWISE_WRITES_MAX: usize = 500;

/// Replays `recording` on plain SQLite, and returns at most one mismatch. Later mismatches are not reported, because
/// they usually follow from the first.
pub fn check_recording(recording: &Recording, foreign_keys: bool, counts: &EventCounts) -> Vec<String> {
    if let Some(contradiction) = recording.contradictions.first() {
        return vec![contradiction.clone()];
    }
    let mut writes = Vec::new();
    // A standalone applier cannot follow a change of the foreign key setting.
    let keeps_settings = recording.entries.values().all(|entry| entry.foreign_keys.is_none());
    let replayed = replay_and_compare(recording, foreign_keys, &mut writes, counts);
    let stepwise = &writes[..writes.len().min(STEPWISE_WRITES_MAX)];
    match replayed {
        // The samples cover only some entries, so also compare the content after every request, without a cluster.
        Ok(()) if keeps_settings && shrink::find_mismatch(stepwise, foreign_keys, 1).is_some() => vec![format!(
            "a standalone applier differs from plain SQLite\n{}",
            shrink::shrink_and_format_report(stepwise, foreign_keys)
        )],
        Ok(()) => shrink::check_batch_independence(&writes, foreign_keys)
            .into_iter()
            .collect(),
        Err(difference) => vec![format!(
            "{difference}\n{}",
            shrink::shrink_and_format_report(&writes, foreign_keys)
        )],
    }
}

/// Replays all entries on plain SQLite and stops at the first mismatch. Collects the executed writes in `writes`.
fn replay_and_compare(
    recording: &Recording,
    foreign_keys: bool,
    writes: &mut Vec<Operation>,
    counts: &EventCounts,
) -> Result<(), String> {
    let mut reference = ReferenceDatabase::new(foreign_keys)?;
    let mut replies: BTreeMap<u64, Vec<&ReceivedReply>> = BTreeMap::new();
    for received in &recording.replies {
        replies.entry(received.reply.index).or_default().push(received);
    }
    let last = recording.entries.keys().next_back().copied().unwrap_or(0);
    for index in 1..=last {
        let entry = recording.entries.get(&index);
        let entry = entry
            .ok_or_else(|| format!("no node applied entry {index}, although the later entry {last} was applied"))?;
        if let Some((on, clock_us)) = entry.foreign_keys {
            counts.add("settings changes");
            reference.set_foreign_keys(on, clock_us);
        }
        if let Some(Operation::Transaction(conflicting)) = &entry.write
            && entry.has_error
        {
            reference.advance_clock(conflicting.clock_us);
        } else if let Some(write) = &entry.write {
            match reference.run(write) {
                EntryResult::Duplicate => {}
                EntryResult::AlterColumn(request) => {
                    writes.push(write.clone());
                    if !entry.has_error {
                        counts.add("columns altered");
                        reference.alter_column(request)?;
                    }
                }
                EntryResult::Executed(reply) => {
                    writes.push(write.clone());
                    for received in replies.get(&index).into_iter().flatten() {
                        counts.add("replies compared");
                        compare_reply(index, write, received, &reply)?;
                    }
                }
            }
        }
        for sample in recording.samples.iter().filter(|sample| sample.index == index) {
            counts.add("contents compared");
            let expected = reference.read_contents()?;
            if let Some(difference) = sample.contents.describe_difference(&expected) {
                return Err(format!(
                    "{} at entry {index} differs from plain SQLite: {difference}",
                    sample.node
                ));
            }
        }
    }
    Ok(())
}

fn compare_reply(index: u64, write: &Operation, received: &ReceivedReply, expected: &WriteReply) -> Result<(), String> {
    if write.statements() != received.request.statements {
        return Err(format!(
            "entry {index} contains {:?}, but its index was returned to a client that sent {:?}",
            write.statements(),
            received.request.statements
        ));
    }
    match describe_difference(&received.reply, expected) {
        None => Ok(()),
        Some(difference) => Err(format!(
            "the reply to entry {index} differs from plain SQLite's: {difference}"
        )),
    }
}

/// Describes how `reply` differs from `expected`, if it does.
pub fn describe_difference(reply: &WriteReply, expected: &WriteReply) -> Option<String> {
    let error = |reply: &WriteReply| reply.error.as_ref().map(|failure| failure.message.clone());
    if error(reply) != error(expected) {
        return Some(format!(
            "the request error is {:?}, but plain SQLite returned {:?}",
            error(reply),
            error(expected)
        ));
    }
    for position in 0..reply.outcomes.len().max(expected.outcomes.len()) {
        let actual_kind = reply.outcomes.get(position).and_then(|outcome| outcome.kind.as_ref());
        let expected_kind = expected
            .outcomes
            .get(position)
            .and_then(|outcome| outcome.kind.as_ref());
        let is_same = match (actual_kind, expected_kind) {
            (Some(OutcomeKind::Error(_)), Some(OutcomeKind::Error(error))) if error.message == REJECTED_PLACEHOLDER => {
                true
            }
            // Compare only the error code and message, because the reference database does not record whether an error
            // occurred while preparing or while running the statement.
            (Some(OutcomeKind::Error(actual)), Some(OutcomeKind::Error(expected))) => {
                (actual.code, &actual.message) == (expected.code, &expected.message)
            }
            (Some(OutcomeKind::Rows(actual)), Some(OutcomeKind::Rows(expected))) => {
                decode_result(actual) == decode_result(expected) && actual.error == expected.error
            }
            // The reference database marks every result that may withhold its rowid. A reported rowid must be correct.
            (Some(OutcomeKind::Changes(actual)), Some(OutcomeKind::Changes(expected)))
                if expected.is_rowid_withheld =>
            {
                let rowid = if actual.is_rowid_withheld {
                    0
                } else {
                    expected.last_insert_id
                };
                (actual.last_insert_id, actual.rows_affected) == (rowid, expected.rows_affected)
            }
            _ => actual_kind == expected_kind,
        };
        if !is_same {
            return Some(format!(
                "statement result {position} is {}, but plain SQLite returned {}",
                format_outcome(actual_kind),
                format_outcome(expected_kind)
            ));
        }
    }
    None
}

fn decode_result(result: &ResultSet) -> Result<(Columns, Vec<Row>), MalformedRows> {
    Ok((result.read()?.0, result.to_rows()?))
}

fn format_outcome(outcome: Option<&OutcomeKind>) -> String {
    match outcome {
        None => "missing".to_owned(),
        Some(OutcomeKind::Rows(result)) => match decode_result(result) {
            Ok((Columns { names, types, .. }, rows)) => {
                let formatted: Vec<String> = rows.iter().map(contents::format_row).collect();
                format!("{names:?} {types:?} {} error {:?}", formatted.join(" "), result.error)
            }
            Err(malformed) => malformed.to_string(),
        },
        Some(other) => format!("{other:?}"),
    }
}
