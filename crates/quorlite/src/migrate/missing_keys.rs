//! Identifies foreign key violations by the parent keys that are missing.
//!
//! Suppose that a migration rebuilds `pet` without an old orphan of owner 99, and also deletes owner 1. There is one
//! violation before and after, and the rebuild has changed the row IDs. Only the keys show that the violation is new.
//!
//! `PRAGMA foreign_key_check` does not report keys, and a query for them needs the column names after the migration. A
//! first attempt of the migration therefore returns those names, from which the queries of the second attempt are built.

use serde_json::Value;

use crate::syntax::{quote_identifier, quote_literal};

/// A state of the database. The value is the weight `n` of its violations in `temp.quorlite_violations`.
#[derive(Clone, Copy)]
pub enum Side {
    Before = -1,
    After = 1,
}

/// Returns a query for the column pairs of the foreign keys that `side` violates. Its columns are the key's number, the
/// child table, the parent table, the child column, and the parent column, which is NULL if the parent table is missing.
pub fn select_violated_keys(side: Side) -> String {
    format!(
        "SELECT k.id, v.child, v.parent, k.[from], (SELECT name FROM pragma_table_xinfo(v.parent, 'main') \
         WHERE iif(k.[to] IS NULL, pk = k.seq + 1, name = k.[to] COLLATE NOCASE)) \
         FROM (SELECT DISTINCT child, parent FROM temp.quorlite_violations WHERE n = {}) v, \
         pragma_foreign_key_list(v.child, 'main') k WHERE v.parent = k.[table] ORDER BY v.child, k.id, k.seq",
        side as i8
    )
}

/// Returns the statements that record the missing keys. `pairs` is the result of [`select_violated_keys`].
pub fn record(side: Side, pairs: &[Vec<Value>]) -> String {
    let foreign_keys = pairs.chunk_by(|one, other| one.get(..2) == other.get(..2));
    Vec::from_iter(foreign_keys.map(|pairs| record_foreign_key(side, pairs))).join("; ")
}

fn record_foreign_key(side: Side, pairs: &[Vec<Value>]) -> String {
    let mut values = Vec::new();
    let mut conditions = Vec::new();
    let mut matches = Vec::new();
    for pair in pairs {
        let from = quote_identifier(read_name(pair, 3).unwrap_or_default());
        // Unlike `quote`, `hex` has the same result if the migration converts 99 to '99'.
        values.push(format!("hex(c.{from})"));
        conditions.push(format!("c.{from} NOT NULL"));
        // As in a foreign key, the parent column determines the collation and the affinity.
        matches.extend(read_name(pair, 4).map(|to| format!("p.{} = +c.{from}", quote_identifier(to))));
    }
    let [child, parent] = [1, 2].map(|at| read_name(&pairs[0], at).unwrap_or_default());
    if !matches.is_empty() {
        let parent = quote_identifier(parent);
        conditions.push(format!(
            "NOT EXISTS(SELECT 1 FROM main.{parent} p WHERE {})",
            matches.join(" AND ")
        ));
    }
    format!(
        "INSERT INTO temp.quorlite_violations SELECT {}, {}, NULL, {}, {} FROM main.{} c WHERE {}",
        quote_literal(child),
        quote_literal(parent),
        values.join(" || ',' || "),
        side as i8,
        quote_identifier(child),
        conditions.join(" AND ")
    )
}

fn read_name(row: &[Value], at: usize) -> Option<&str> {
    row.get(at)?.as_str()
}
