//! Finds the tables whose foreign keys a migration can violate, so that the others need not be checked.
//!
//! The names come from the file, and the request then adds what only the current schema can tell: the table of a dropped
//! index, the tables that triggers write, and the children of all of these. Each step may select too many tables.

use std::collections::BTreeSet;

use crate::syntax::{list_changed_names, quote_literal};

/// A query for the foreign key violations of the tables in `quorlite_affected`, and of their children.
pub const SELECT_VIOLATIONS: &str = "WITH checked AS MATERIALIZED (SELECT name FROM main.sqlite_schema t \
    WHERE type = 'table' AND instr(lower(sql), 'references') AND (name COLLATE NOCASE IN quorlite_affected OR \
    EXISTS(SELECT 1 FROM pragma_foreign_key_list(t.name, 'main') WHERE [table] COLLATE NOCASE IN quorlite_affected))) \
    SELECT k.* FROM checked, pragma_foreign_key_check(checked.name, 'main') k";

/// Returns a WITH clause that defines `quorlite_affected` as the tables that `statements` may create, change or drop.
pub fn define<'s>(statements: impl IntoIterator<Item = &'s str>) -> String {
    let mut names = BTreeSet::from(["''".to_owned()]);
    let mut is_in_doubt = false;
    for sql in statements {
        // A query in a migration exists for the side effects of its functions.
        is_in_doubt |= sql_syntax::begins_with(sql, &["SELECT", "VALUES"]);
        names.extend(list_changed_names(sql).iter().map(|name| quote_literal(name)));
    }
    let names = Vec::from_iter(names).join("), (");
    // A name with quotes is spelled differently in a trigger. A virtual table can write any table.
    format!(
        r#"WITH RECURSIVE named(name) AS (VALUES ({names})), quorlite_affected(name) AS (SELECT name FROM named
          UNION SELECT tbl_name FROM main.sqlite_schema WHERE {is_in_doubt} OR name COLLATE NOCASE IN named
          UNION SELECT other.name FROM quorlite_affected affected
            JOIN main.sqlite_schema own ON own.tbl_name = affected.name COLLATE NOCASE
              AND (own.type = 'trigger' OR own.sql LIKE 'CREATE VIRTUAL%')
            JOIN main.sqlite_schema other ON other.type IN ('table', 'view')
              AND (own.type = 'table' OR instr(lower(own.sql), lower(other.name)) OR other.name GLOB '*["''`]*'))"#
    )
}
