//! Copies one snapshot of the source's tables into the target, which may already have some of the rows.
//!
//! A copy overwrites or deletes a row of the target only if that row must have come from this source, and if the target
//! is meant to mirror the source. Otherwise, it only adds rows, unless the user has passed `--overwrite`.

use std::fs::File;
use std::io::{self, Seek as _};

use anyhow::Result;

use crate::output::text::format_row_count;
use crate::report::{StatusLine, print_notice};
use crate::results::{CellValue, ResultSink, ResultSummary, parse_response};
use crate::sync::cluster::Cluster;
use crate::sync::feed::Feed;
use crate::sync::follow::{Stage, follow};
use crate::sync::statements::{Action, Operand, Row, join_names};
use crate::sync::tables::Selection;
use crate::sync::target::TargetWriter;
use crate::syntax::{quote_identifier, quote_literal};

/// Copies the tables, and advances the target's position to the snapshot. Returns whether the target has kept rows that
/// may differ from the source's.
pub fn copy_tables(source: &Cluster, selection: &Selection, target: &mut TargetWriter<'_>) -> Result<bool> {
    let names = Vec::from_iter(selection.tables.iter().map(|table| quote_identifier(&table.name)));
    let queries = Vec::from_iter(names.iter().map(|name| format!("SELECT * FROM {name}")));
    let (mut snapshot, index) = StatusLine::show_during("reading the source", || source.download(&queries))?;
    let position = Feed::open(source, &selection.format_filter(), Some(&index.to_string()))?.start;
    // This fails if the source has been replaced in the meantime.
    Feed::open(source, &selection.format_filter(), Some(&target.position().id))?;

    let mut is_own = vec![false; names.len()];
    for (table_index, is_own) in is_own.iter_mut().enumerate() {
        if !selection.keeps_deleted_rows {
            *is_own = claim_table(selection, target, table_index)?;
        } else if target.has_history(table_index) {
            let stage = Stage::BeforeCopy { table_index };
            follow(source, selection, target, stage, Some(index))?;
        }
    }
    let stored_keys = delete_stale_rows(selection, target, &mut snapshot, &is_own)?;
    let mut status = StatusLine::new();
    let mut row_counts = vec![0; names.len()];
    for_each_row(&mut snapshot, selection, &mut |index, row| {
        row_counts[index] += 1;
        if row_counts[index] % 10_000 == 0 {
            status.show(&format!("copied {} rows of {}", row_counts[index], names[index]));
        }
        let action = match stored_keys.binary_search(&row.hash_key(index)) {
            _ if !is_own[index] => Action::for_copy(selection),
            Ok(_) => Action::Upsert,
            Err(_) => Action::Insert,
        };
        target.push(index, action, row, &[])
    })?;
    target.finish_copy(position, &row_counts)?;
    for ((name, count), kept_count) in names.iter().zip(row_counts).zip(&target.kept_counts) {
        let rows = format_row_count(count.cast_unsigned());
        print_notice(&match kept_count {
            0 => format!("copied {rows} of {name}"),
            _ => format!(
                "copied {rows} of {name}, but kept {kept_count} rows of the target that have the same keys; if their \
                 values differ, the source's values are missing"
            ),
        });
    }
    let is_shared = !selection.keeps_deleted_rows && is_own.contains(&false);
    Ok(is_shared || target.kept_counts.iter().any(|count| *count > 0))
}

/// Returns whether a table that mirrors the source has fewer rows than the sync has stored, e.g. after its restore.
pub fn has_lost_rows(selection: &Selection, target: &mut TargetWriter<'_>) -> Result<bool> {
    for index in (0..selection.tables.len()).filter(|_| !selection.keeps_deleted_rows) {
        if count_rows(selection, target, index)? < target.table(index).row_count {
            let name = &selection.tables[index].name;
            print_notice(&format!("the target's table {name} has lost rows"));
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the clauses that select this source's rows in the target.
fn format_rows(selection: &Selection, index: usize) -> String {
    let filter = match &selection.source_column {
        Some((column, name)) => format!("{} = {}", quote_identifier(column), quote_literal(name)),
        None => "1".to_owned(),
    };
    let name = quote_identifier(&selection.tables[index].name);
    format!("FROM {name} WHERE {filter}")
}

fn count_rows(selection: &Selection, target: &TargetWriter<'_>, index: usize) -> Result<i64> {
    let sql = format!("SELECT count(*) {}", format_rows(selection, index));
    Ok(target.cluster.query(&sql)?[0][0].as_i64().unwrap_or(0))
}

/// Returns whether the copy may change and delete all of [`format_rows`].
fn claim_table(selection: &Selection, target: &mut TargetWriter<'_>, index: usize) -> Result<bool> {
    let count = count_rows(selection, target, index)?;
    let stored = target.table(index);
    let is_own = selection.overwrites || selection.source_column.is_some() || count == 0 || count == stored.row_count;
    if is_own {
        (stored.row_count, stored.has_kept_rows) = (count, false);
    } else {
        print_notice(&format!(
            "someone else has written the target's table {}, so the copy changes and deletes no rows; rows that the source \
             has deleted may remain; to make the table identical, run once with --copy --overwrite",
            selection.tables[index].name
        ));
    }
    Ok(is_own)
}

/// Deletes the rows of the claimed tables that are not in `snapshot`. Returns the sorted hashes of the other rows' keys.
fn delete_stale_rows(
    selection: &Selection,
    target: &mut TargetWriter<'_>,
    snapshot: &mut File,
    is_own: &[bool],
) -> Result<Vec<u64>> {
    let mut keys = Vec::new();
    if !(0..is_own.len()).any(|index| is_own[index] && target.table(index).row_count > 0) {
        return Ok(keys);
    }
    for_each_row(snapshot, selection, &mut |index, row| {
        keys.push(row.hash_key(index));
        Ok(())
    })?;
    keys.sort_unstable();
    let queries = Vec::from_iter(selection.tables.iter().enumerate().map(|(index, table)| {
        let key = join_names(table.key.iter().map(String::as_str));
        format!("SELECT {key} {} AND {}", format_rows(selection, index), is_own[index])
    }));
    let (mut stored, _) = target.cluster.download(&queries)?;
    let mut is_stored = vec![false; keys.len()];
    for_each_row(&mut stored, selection, &mut |index, row| {
        let Ok(at) = keys.binary_search(&row.hash_key(index)) else {
            return target.push(index, Action::Delete, row, &[]);
        };
        is_stored[at] = true;
        Ok(())
    })?;
    let mut is_stored = is_stored.into_iter();
    keys.retain(|_| is_stored.next() == Some(true));
    Ok(keys)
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
            let columns = self.columns.iter().map(String::as_str);
            let values = columns.zip(cells.iter().map(Operand::from));
            let row = Row::new(&self.selection.tables[self.index], values);
            self.outcome = row.and_then(|row| (self.visit)(self.index, &row));
            self.outcome.is_ok().ok_or(io::ErrorKind::Other.into())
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
