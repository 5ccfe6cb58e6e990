//! Emulates libSQL's `ALTER COLUMN … TO` by copying the rows out of the table and inserting them again.
//!
//! Quorlite converts as few values as possible in place. Here, SQLite converts every value and rebuilds every index, so
//! a later comparison finds any value that Quorlite lost or did not convert.

use protocol::request::WriteRequest;
use rusqlite::config::DbConfig;

use super::{ReferenceDatabase, error_message};
use crate::oracle::model::unquote;

/// Returns whether `write` consists of one generated `ALTER COLUMN … TO`.
pub(super) fn is_alter_column(write: &WriteRequest) -> bool {
    matches!(&write.statements[..], [only] if parse(&only.sql).is_some())
}

/// Returns the table, the column and the new definition. Generated names contain no spaces.
fn parse(sql: &str) -> Option<(&str, &str, &str)> {
    let (table, rest) = sql.strip_prefix("ALTER TABLE ")?.split_once(" ALTER COLUMN ")?;
    let (column, rest) = rest.split_once(' ')?;
    Some((unquote(table), unquote(column), rest.strip_prefix("TO ")?))
}

impl ReferenceDatabase {
    /// Carries out an ALTER COLUMN that succeeded in Quorlite.
    ///
    /// # Errors
    ///
    /// Fails if the statement should not have succeeded: the rows do not fit the new definition, or the table passed
    /// `integrity_check` only before the change.
    pub fn alter_column(&self, write: &WriteRequest) -> Result<(), String> {
        let sql = &write.statements[0].sql;
        let (table, column, definition) = parse(sql).ok_or("not an ALTER COLUMN")?;
        let check = format!("SELECT * FROM pragma_integrity_check('{table}') WHERE integrity_check <> 'ok'");
        let was_intact = self.query(&check) == Ok(Vec::new());
        let rebuilt = self.rebuild_table(table, column, definition).map_err(error_message);
        match rebuilt.and_then(|()| if was_intact { self.query(&check) } else { Ok(Vec::new()) }) {
            Ok(problems) if problems.is_empty() => Ok(()),
            failure => Err(format!(
                "`{sql}` succeeded, which differs from plain SQLite: {failure:?}"
            )),
        }
    }

    fn rebuild_table(&self, table: &str, column: &str, definition: &str) -> rusqlite::Result<()> {
        let connection = &self.connection;
        let (old_sql, position, columns, count): (String, u32, String, u32) = connection.query_row(
            "SELECT sql, (SELECT cid FROM pragma_table_xinfo(?1) WHERE name = ?2),
                 (SELECT iif(wr, '', 'rowid, ') FROM pragma_table_list(?1) WHERE schema = 'main')
                     || (SELECT group_concat('[' || name || ']') FROM pragma_table_info(?1)),
                 (SELECT count(*) + (SELECT NOT wr FROM pragma_table_list(?1) WHERE schema = 'main')
                     FROM pragma_table_info(?1))
             FROM sqlite_schema WHERE name = ?1",
            [table, column],
            |row| row.try_into(),
        )?;
        let untyped_columns: Vec<String> = (0..count).map(|number| format!("c{number}")).collect();
        let last_rowid = connection.last_insert_rowid();
        self.set_safeguards(false)?;
        connection.execute_batch(&format!(
            "CREATE TEMP TABLE saved({}); INSERT INTO temp.saved SELECT {columns} FROM [{table}];
             DELETE FROM [{table}]; PRAGMA writable_schema=ON",
            untyped_columns.join(", ")
        ))?;
        let has_rows = connection.query_row("SELECT EXISTS (SELECT 1 FROM temp.saved)", [], |row| row.get(0))?;
        let new_sql = replace_list_item(&old_sql, position, definition);
        connection.execute("UPDATE sqlite_schema SET sql = ?2 WHERE name = ?1", [table, &new_sql])?;
        connection.execute_batch("PRAGMA writable_schema=RESET; PRAGMA ignore_check_constraints=ON")?;
        if has_rows {
            self.execute_preserving_sequences(&format!(
                "INSERT OR ABORT INTO [{table}]({columns}) SELECT * FROM temp.saved"
            ))?;
        }
        connection.execute_batch("DROP TABLE temp.saved; PRAGMA ignore_check_constraints=OFF")?;
        self.set_safeguards(true)?;
        self.set_last_insert_rowid(last_rowid)
    }

    /// Runs `insert` without changing `sqlite_sequence`, as an ALTER COLUMN does. Inserting the rows again would add a
    /// missing counter, and raise a counter that is below the largest row ID, e.g. after a partial `INSERT OR FAIL`.
    fn execute_preserving_sequences(&self, insert: &str) -> rusqlite::Result<()> {
        if !self.connection.table_exists(None, "sqlite_sequence")? {
            return self.connection.execute_batch(insert);
        }
        self.connection.execute_batch(&format!(
            "CREATE TEMP TABLE counters AS SELECT rowid AS id, name, seq FROM main.sqlite_sequence;
             {insert};
             DELETE FROM main.sqlite_sequence;
             INSERT INTO main.sqlite_sequence(rowid, name, seq) SELECT * FROM temp.counters;
             DROP TABLE temp.counters"
        ))
    }

    /// Enables or disables triggers, the protection of the schema table, and the cluster's foreign keys.
    fn set_safeguards(&self, on: bool) -> rusqlite::Result<()> {
        self.enforce_foreign_keys(on && self.foreign_keys);
        for setting in [
            DbConfig::SQLITE_DBCONFIG_ENABLE_TRIGGER,
            DbConfig::SQLITE_DBCONFIG_DEFENSIVE,
        ] {
            self.connection.set_db_config(setting, on)?;
        }
        Ok(())
    }
}

/// Replaces the item at `position` in the parenthesized list of a generated CREATE TABLE, keeping the spaces around it.
fn replace_list_item(sql: &str, position: u32, item: &str) -> String {
    let mut depth = 0;
    let mut closing_quote = None;
    let mut separators = Vec::new();
    for (offset, character) in sql.char_indices() {
        match (closing_quote, character) {
            (Some(quote), _) => closing_quote = (character != quote).then_some(quote),
            (None, '[') => closing_quote = Some(']'),
            (None, '\'' | '"' | '`') => closing_quote = Some(character),
            (None, '(' | ')' | ',') => {
                depth += i32::from(character == '(');
                separators.extend((depth == 1).then_some(offset));
                depth -= i32::from(character == ')');
            }
            (None, _) => {}
        }
    }
    let start = separators[position as usize] + 1;
    let end = separators[position as usize + 1];
    let old = &sql[start..end];
    format!(
        "{}{}{}",
        &sql[..start],
        old.replacen(old.trim(), item.trim(), 1),
        &sql[end..]
    )
}
