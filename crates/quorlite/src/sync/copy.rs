//! Copies one snapshot of the source's tables into the target, which may already have some of the rows.
//!
//! A copy overwrites or deletes a row of the target only if that row must have come from this source, and if the target
//! is meant to mirror the source. Otherwise, it only adds rows.

use std::fs::File;
use std::io::{self, Seek as _};

use anyhow::Result;

use crate::report::{StatusLine, print_notice};
use crate::results::{CellValue, ResultSink, ResultSummary, parse_response};
use crate::sync::cluster::Cluster;
use crate::sync::feed::Feed;
use crate::sync::follow::{Stage, follow};
use crate::sync::statements::{Action, Operand, Row, join_names};
use crate::sync::tables::Selection;
use crate::sync::target::TargetWriter;
use crate::syntax::{quote_identifier, quote_literal};

/// Copies the tables, and advances the target's position to the snapshot.
pub fn copy_tables(source: &Cluster, selection: &Selection, target: &mut TargetWriter<'_>) -> Result<()> {
    let names = Vec::from_iter(selection.tables.iter().map(|table| quote_identifier(&table.name)));
    let queries = Vec::from_iter(names.iter().map(|name| format!("SELECT * FROM {name}")));
    let (mut snapshot, index) = StatusLine::show_during("reading the source", || source.download(&queries))?;
    let position = Feed::open(source, selection, Some(&index.to_string()))?.start;
    // Opening the feed also shows that the source has not been replaced in the meantime.
    let end = if selection.keeps_deleted_rows { index } else { 0 };
    follow(source, selection, target, Stage::BeforeCopy, Some(end))?;
    // The rows of the snapshot must not share a request with a position from the feed.
    target.send_complete_writes()?;

    let mut actions = vec![Action::InsertIfMissing; names.len()];
    if !selection.keeps_deleted_rows {
        delete_stale_rows(selection, target, &mut snapshot, &mut actions)?;
    }
    let mut status = StatusLine::new();
    let mut row_counts = vec![0; names.len()];
    for_each_row(&mut snapshot, selection, &mut |index, row| {
        row_counts[index] += 1;
        if row_counts[index] % 10_000 == 0 {
            status.show(&format!("copied {} rows of {}", row_counts[index], names[index]));
        }
        target.push(index, actions[index], row, &[])
    })?;
    for (index, count) in row_counts.iter().enumerate() {
        target.table(index).row_count = Some(*count);
    }
    target.finish_copy(position)?;
    for ((name, count), kept_count) in names.iter().zip(row_counts).zip(&target.kept_counts) {
        print_notice(&match kept_count {
            0 => format!("copied {count} rows of {name}"),
            _ => format!(
                "copied {count} rows of {name}, but kept {kept_count} rows of the target that have the same keys; if their \
                 values differ, the source's values are missing"
            ),
        });
    }
    Ok(())
}

/// Deletes the rows that the sync has stored and that are not in `snapshot`. Sets the action of a table to
/// [`Action::Upsert`] if all of its rows are known to be from this source.
fn delete_stale_rows(
    selection: &Selection,
    target: &mut TargetWriter<'_>,
    snapshot: &mut File,
    actions: &mut [Action],
) -> Result<()> {
    let filter = match &selection.source_column {
        Some((column, name)) => format!("{} = {}", quote_identifier(column), quote_literal(name)),
        None => "1".to_owned(),
    };
    let mut queries = Vec::new();
    let mut has_rows = false;
    for (index, table) in selection.tables.iter().enumerate() {
        let rows = format!("FROM {} WHERE {filter}", quote_identifier(&table.name));
        let count = target.cluster.require_rows(&format!("SELECT count(*) {rows}"))?[0][0].as_i64();
        let stored_count = &mut target.table(index).row_count;
        let is_own =
            selection.source_column.is_some() || count == Some(0) || stored_count.is_none() || *stored_count == count;
        if is_own {
            *stored_count = None;
            actions[index] = Action::Upsert;
            has_rows |= count != Some(0);
        } else {
            print_notice(&format!(
                "the target's table {} has rows that this source may not have written, so the copy changes and deletes \
                 none; rows that the source has deleted may remain",
                table.name
            ));
        }
        let key = join_names(table.key.iter().map(String::as_str));
        queries.push(format!("SELECT {key} {rows} AND {is_own}"));
    }
    if !has_rows {
        return Ok(());
    }
    let mut keys = Vec::new();
    for_each_row(snapshot, selection, &mut |index, row| {
        keys.push(row.hash_key(index));
        Ok(())
    })?;
    keys.sort_unstable();
    let (mut stored, _) = target.cluster.download(&queries)?;
    for_each_row(
        &mut stored,
        selection,
        &mut |index, row| match keys.binary_search(&row.hash_key(index)) {
            Ok(_) => Ok(()),
            Err(_) => target.push(index, Action::Delete, row, &row.key),
        },
    )
}

type RowVisitor<'v> = dyn FnMut(usize, &Row<'_>) -> Result<()> + 'v;

/// Calls `visit` with each row in `response`, which has a result for each table, and the index of its table.
fn for_each_row(response: &mut File, selection: &Selection, visit: &mut RowVisitor<'_>) -> Result<()> {
    struct Sink<'a, 'v> {
        selection: &'a Selection,
        visit: &'a mut RowVisitor<'v>,
        index: usize,
        columns: Vec<String>,
        outcome: Result<()>,
    }
    impl ResultSink for Sink<'_, '_> {
        fn begin_table(&mut self, summary: &ResultSummary) -> io::Result<()> {
            self.columns.clone_from(&summary.columns);
            Ok(())
        }

        fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()> {
            let values = self
                .columns
                .iter()
                .map(String::as_str)
                .zip(cells.iter().map(Operand::from));
            let row = Row::new(&self.selection.tables[self.index], values);
            self.outcome = row.and_then(|row| (self.visit)(self.index, &row));
            self.outcome
                .as_ref()
                .map_or(Err(io::ErrorKind::Other.into()), |()| Ok(()))
        }

        fn end_result(&mut self, _: ResultSummary) -> io::Result<()> {
            self.index += 1;
            Ok(())
        }
    }
    response.rewind()?;
    let mut sink = Sink {
        selection,
        visit,
        index: 0,
        columns: Vec::new(),
        outcome: Ok(()),
    };
    let parsed = parse_response(response, &mut sink);
    sink.outcome?;
    parsed?;
    Ok(())
}
