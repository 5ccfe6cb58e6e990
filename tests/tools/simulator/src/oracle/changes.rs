//! Generates random INSERT, UPDATE and DELETE statements for every kind of table.

use protocol::request::Statement;

use crate::oracle::grammar::Grammar;
use crate::oracle::model::{ColumnModel, TableKind, TableModel};

impl Grammar {
    /// Generates an INSERT, UPDATE or DELETE.
    pub(super) fn generate_dml(&mut self) -> Statement {
        let is_virtual = |table: &TableModel| matches!(table.kind, TableKind::Fts | TableKind::Rtree);
        if self.rng.one_in(6)
            && let Some(table) = self.model.pick_table(&mut self.rng, is_virtual)
        {
            return match table.kind {
                TableKind::Fts => self.generate_fts_dml(&table.name),
                _ => self.generate_rtree_dml(&table.name),
            };
        }
        let Some(table) = self.model.pick_table(&mut self.rng, TableModel::is_writable) else {
            return Statement::new("INSERT INTO audit(what) VALUES('nothing else')");
        };
        if table.kind == TableKind::WritableView {
            self.record_kind("view");
        }
        let sql = match self.rng.weighted(&[(9, 0), (3, 1), (5, 2), (2, 3), (3, 4)]) {
            0 => self.generate_insert(&table),
            1 => self.generate_insert_select(&table),
            2 => self.generate_update(&table),
            3 => self.generate_delete(&table),
            _ => self.generate_upsert(&table),
        };
        Statement::new(sql)
    }

    fn conflict_clause(&mut self, table: &TableModel) -> &'static str {
        if table.kind == TableKind::WritableView || !self.rng.one_in(3) {
            return "";
        }
        self.record_kind("conflict clause");
        self.rng
            .pick::<&str>(&["OR ROLLBACK ", "OR ABORT ", "OR FAIL ", "OR IGNORE ", "OR REPLACE "])
    }

    fn generate_insert(&mut self, table: &TableModel) -> String {
        self.record_kind("insert");
        let conflict = self.conflict_clause(table);
        let sql = self.generate_plain_insert(table, conflict);
        sql + &self.returning_clause(table)
    }

    /// Generates `INSERT … VALUES …` with one to three rows.
    pub(super) fn generate_plain_insert(&mut self, table: &TableModel, conflict: &str) -> String {
        let mut columns = table.settable_columns();
        if table.has_id_column() && self.rng.one_in(4) {
            columns.insert(0, table.columns[0].clone());
        }
        let rows = self.rng.between(1, 4);
        let rows: Vec<String> = (0..rows).map(|_| self.row_values(table, &columns)).collect();
        format!(
            "INSERT {conflict}INTO {}({}) VALUES {}",
            table.name,
            join_column_names(&columns),
            rows.join(", ")
        )
    }

    fn row_values(&mut self, table: &TableModel, columns: &[ColumnModel]) -> String {
        let values: Vec<String> = columns.iter().map(|column| self.column_value(table, column)).collect();
        format!("({})", values.join(", "))
    }

    fn column_value(&mut self, table: &TableModel, column: &ColumnModel) -> String {
        let is_key = table.columns.iter().take(2).any(|key| key.name == column.name);
        if column.name == "id" || table.kind == TableKind::WithoutRowid && is_key {
            return self.rng.between(1, 60).to_string();
        }
        match &table.parent {
            Some(parent) if column.name.starts_with('p') => match self.rng.below(8) {
                0 => self.pick_small_integer().to_string(),
                1 => "NULL".to_owned(),
                nth => format!("(SELECT id FROM {parent} ORDER BY id LIMIT 1 OFFSET {nth})"),
            },
            _ => self.generate_value(column.kind),
        }
    }

    /// Generates `INSERT … SELECT` from another table, a recursive CTE or JSON.
    fn generate_insert_select(&mut self, table: &TableModel) -> String {
        self.record_kind("insert");
        let columns = table.settable_columns();
        let conflict = self.conflict_clause(table);
        let conflict = if table.kind == TableKind::WithoutRowid {
            "OR REPLACE "
        } else {
            conflict
        };
        let head = format!("INSERT {conflict}INTO {}({})", table.name, join_column_names(&columns));
        let small = self.pick_small_integer();
        let (with, source_columns, from) = match self.rng.below(3) {
            0 => {
                self.record_kind("recursive cte");
                let with =
                    format!("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {small}) ");
                (with, vec![untyped_column("i")], "n".to_owned())
            }
            1 => {
                self.record_kind("json");
                (
                    String::new(),
                    vec![untyped_column("value"), untyped_column("key")],
                    "json_each('[3, \"x\", 4.5]')".to_owned(),
                )
            }
            _ => match self.model.pick_table(&mut self.rng, TableModel::is_ordinary) {
                Some(other) => {
                    self.record_kind("cte");
                    let with = format!("WITH few AS (SELECT * FROM {} LIMIT {}) ", other.name, small % 7);
                    (with, other.columns, "few".to_owned())
                }
                None => (String::new(), Vec::new(), "(SELECT 1)".to_owned()),
            },
        };
        let values: Vec<String> = columns
            .iter()
            .map(|column| {
                let is_key = column.name.starts_with('p') || table.kind == TableKind::WithoutRowid;
                if is_key {
                    self.column_value(table, column)
                } else {
                    self.generate_expression(&source_columns, "", column.kind)
                }
            })
            .collect();
        format!(
            "{with}{head} SELECT {} FROM {from} LIMIT 12{}",
            values.join(", "),
            self.returning_clause(table)
        )
    }

    fn generate_upsert(&mut self, table: &TableModel) -> String {
        if !table.is_ordinary() || table.kind == TableKind::NoPrimaryKey {
            return self.generate_insert(table);
        }
        self.record_kind("upsert");
        let mut columns = table.settable_columns();
        let target = if table.has_id_column() {
            columns.insert(0, table.columns[0].clone());
            "id".to_owned()
        } else {
            join_column_names(&table.columns[..2])
        };
        let row = self.row_values(table, &columns);
        let Some(set) = columns.last() else {
            return self.generate_insert(table);
        };
        let action = match self.rng.below(4) {
            0 => "NOTHING".to_owned(),
            1 => format!("UPDATE SET {0} = excluded.{0} WHERE {0} IS NOT excluded.{0}", set.name),
            _ => format!("UPDATE SET {0} = coalesce(excluded.{0}, {0})", set.name),
        };
        format!(
            "INSERT INTO {}({}) VALUES {row} ON CONFLICT({target}) DO {action}{}",
            table.name,
            join_column_names(&columns),
            self.returning_clause(table)
        )
    }

    fn generate_update(&mut self, table: &TableModel) -> String {
        self.record_kind("update");
        let conflict = self.conflict_clause(table);
        let condition = self.generate_condition(&table.columns, "");
        if self.rng.one_in(6)
            && let Some(other) = self.model.pick_table(&mut self.rng, TableModel::is_ordinary)
            && other.name != table.name
        {
            self.record_kind("cte");
            let set = self.generate_assignment(table, &other.columns, "few.");
            return format!(
                "WITH few AS (SELECT * FROM {} LIMIT 3) UPDATE {conflict}{} SET {set} FROM few",
                other.name, table.name
            );
        }
        let set = self.generate_assignment(table, &table.columns, "");
        format!(
            "UPDATE {conflict}{} SET {set} WHERE {condition}{}",
            table.name,
            self.returning_clause(table)
        )
    }

    /// Generates `column = value` for a column of `table`.
    pub(super) fn generate_assignment(
        &mut self,
        table: &TableModel,
        source_columns: &[ColumnModel],
        prefix: &str,
    ) -> String {
        let columns = table.settable_columns();
        if columns.is_empty() {
            return format!("{0} = {0}", table.columns[0].name);
        }
        let column = self.rng.pick(&columns).clone();
        let is_key = table.columns.iter().take(2).any(|key| key.name == column.name);
        let value = if column.name.starts_with('p') || table.kind == TableKind::WithoutRowid && is_key {
            self.column_value(table, &column)
        } else {
            self.generate_expression(source_columns, prefix, column.kind)
        };
        format!("{} = {value}", column.name)
    }

    fn generate_delete(&mut self, table: &TableModel) -> String {
        self.record_kind("delete");
        let condition = self.generate_condition(&table.columns, "");
        format!(
            "DELETE FROM {} WHERE {condition}{}",
            table.name,
            self.returning_clause(table)
        )
    }

    fn returning_clause(&mut self, table: &TableModel) -> String {
        if !table.is_ordinary() || !self.rng.one_in(3) {
            return String::new();
        }
        self.record_kind("returning");
        let column = self.rng.pick(&table.columns).clone();
        match self.rng.below(3) {
            0 => " RETURNING *".to_owned(),
            1 => format!(" RETURNING {0}, typeof({0}) AS kind", column.name),
            _ => format!(" RETURNING {}, {}", column.name, self.generate_value(column.kind)),
        }
    }

    fn generate_fts_dml(&mut self, name: &str) -> Statement {
        self.record_kind("fts5");
        let small = self.pick_small_integer();
        let word = small % 8;
        Statement::new(match self.rng.below(12) {
            0..4 => format!(
                "INSERT INTO {name}(body, title) VALUES('word{word} and ' || {}, 'title {small}'), ('more {small}', {})",
                self.generate_value(crate::oracle::model::ColumnType::Text),
                self.generate_value(crate::oracle::model::ColumnType::Integer)
            ),
            4 => format!("INSERT OR REPLACE INTO {name}(rowid, body) VALUES({small}, 'again word{word}')"),
            5 => format!(
                "UPDATE {name} SET body = body || ' word{word}' WHERE rowid % 5 = {}",
                small % 5
            ),
            6 => format!("DELETE FROM {name} WHERE {name} MATCH 'word{word}'"),
            7 => format!("DELETE FROM {name} WHERE rowid = {small}"),
            8 => format!("INSERT INTO {name}({name}) VALUES('optimize')"),
            9 => format!("INSERT INTO {name}({name}, rank) VALUES('merge', {small})"),
            10 => format!("INSERT INTO {name}({name}) VALUES('no such command')"),
            _ => format!("INSERT INTO {name}({name}) VALUES('rebuild')"),
        })
    }

    fn generate_rtree_dml(&mut self, name: &str) -> Statement {
        self.record_kind("rtree");
        let small = self.pick_small_integer();
        Statement::new(match self.rng.below(7) {
            0..3 => format!(
                "INSERT OR REPLACE INTO {name}(id, x0, x1, y0, y1) VALUES({small}, {small}, {small} + 3, random() % 50, 60)"
            ),
            3 => format!("INSERT INTO {name}(x0, x1, y0, y1) VALUES({small}, 99, 1.5, 2.5), (1, {small}, 0, 0)"),
            4 => format!("UPDATE {name} SET x1 = x1 + {small} WHERE id % 4 = {}", small % 4),
            5 => format!("DELETE FROM {name} WHERE x0 > {small} AND y1 < 60"),
            _ => format!("INSERT INTO {name}(id, x0, x1, y0, y1) VALUES({small}, 9, 1, 0, 0)"),
        })
    }
}

fn join_column_names(columns: &[ColumnModel]) -> String {
    let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
    names.join(", ")
}

fn untyped_column(name: &str) -> ColumnModel {
    ColumnModel {
        name: name.to_owned(),
        kind: crate::oracle::model::ColumnType::Any,
        is_generated: false,
    }
}
