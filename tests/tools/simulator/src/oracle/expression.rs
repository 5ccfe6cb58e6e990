//! Generates random SQL expressions: typed values, and conditions on columns.

use crate::oracle::grammar::{Grammar, SchemaHazard};
use crate::oracle::model::{ColumnModel, ColumnType};

const TIME_EXPRESSIONS: &[&str] = &[
    "CURRENT_TIMESTAMP",
    "CURRENT_DATE",
    "CURRENT_TIME",
    "datetime('now')",
    "datetime('now', 'localtime')",
    "date('now', '-1 month')",
    "strftime('%Y-%m-%d %H:%M:%f', 'now')",
    "time('now', 'subsec')",
];

const JSON_EXPRESSIONS: &[&str] = &[
    "json_object('k', 3, 'l', json_array(1, 'x', NULL))",
    "json_set('{\"a\":{\"b\":1}}', '$.a.c', 7)",
    "json_extract('[1,{\"x\":\"y\"}]', '$[1].x')",
    "'{\"a\":[10,20]}' ->> '$.a[1]'",
    "json_patch('{\"a\":1}', '{\"b\":2}')",
    "(SELECT json_group_array(value * 2) FROM json_each('[1,2,3]'))",
];

impl Grammar {
    /// Generates an expression for a column of type `kind`. Its value depends only on the log entry and the database
    /// content, so every replica must compute the same value.
    pub fn generate_value(&mut self, kind: ColumnType) -> String {
        if self.rng.one_in(14) {
            return "NULL".to_owned();
        }
        match kind {
            ColumnType::Integer => self.generate_integer(),
            ColumnType::Text => self.generate_text(),
            ColumnType::Real => self.generate_real(),
            ColumnType::Blob => self.generate_blob(),
            ColumnType::Any => match self.rng.below(5) {
                0 | 1 => self.generate_integer(),
                2 => self.generate_text(),
                3 => self.generate_real(),
                _ => self.generate_blob(),
            },
        }
    }

    /// Picks a small positive integer.
    pub fn pick_small_integer(&mut self) -> u64 {
        self.rng.between(1, 24)
    }

    fn generate_integer(&mut self) -> String {
        let small = self.pick_small_integer();
        match self
            .rng
            .weighted(&[(18, 0), (4, 1), (2, 2), (1, 3), (2, 4), (1, 5), (1, 6)])
        {
            0 => small.to_string(),
            1 => {
                self.record_kind("random");
                format!("abs(random() % {small})")
            }
            2 => {
                self.record_kind("counters");
                let changes = self.changes_expression();
                let total_changes = self.total_changes_expression();
                let counter = *self.rng.pick(&["last_insert_rowid()", changes, total_changes]);
                format!("{counter} % 1000")
            }
            3 => {
                self.record_kind("now");
                "unixepoch('now') % 100".to_owned()
            }
            4 => format!("-{small}"),
            5 => match self.model.pick_table(&mut self.rng, |table| table.is_ordinary()) {
                Some(table) => format!("(SELECT count(*) FROM {})", table.name),
                None => small.to_string(),
            },
            _ => {
                self.record_kind("json");
                format!("json_array_length('[1,[2],{small}]')")
            }
        }
    }

    /// Returns the SQL expression `changes()`, or a constant if the oracle cannot predict that function's value.
    pub(super) fn changes_expression(&self) -> &'static str {
        if self.uses_changes_function && !self.is_generating_ddl {
            "changes()"
        } else {
            "1"
        }
    }

    /// Returns the SQL expression `total_changes()`, or a constant if the oracle cannot predict that function's value.
    pub(super) fn total_changes_expression(&self) -> &'static str {
        if self.has_vacuum || self.has_object_requests || self.foreign_keys || self.hazard == SchemaHazard::AlterColumn
        {
            "2"
        } else {
            "total_changes()"
        }
    }

    fn generate_text(&mut self) -> String {
        let small = self.pick_small_integer();
        match self.rng.weighted(&[(12, 0), (3, 1), (3, 2), (3, 3), (1, 4), (1, 5)]) {
            0 => format!("'word{}'", small % 8),
            1 => {
                self.record_kind("random");
                format!("hex(randomblob({}))", small % 9)
            }
            2 => {
                self.record_kind("now");
                (*self.rng.pick(TIME_EXPRESSIONS)).to_owned()
            }
            3 => {
                self.record_kind("json");
                (*self.rng.pick(JSON_EXPRESSIONS)).to_owned()
            }
            4 => format!("printf('%05d|%s', {small}, quote('x'))"),
            _ => format!("replace(upper('abcab'), 'B', '{small}') || char({})", 64 + small),
        }
    }

    fn generate_real(&mut self) -> String {
        let small = self.pick_small_integer();
        match self.rng.weighted(&[(6, 0), (2, 1), (1, 2), (1, 3)]) {
            0 => format!("{small}.25"),
            1 => {
                self.record_kind("now");
                "julianday('now')".to_owned()
            }
            2 => format!("sqrt({small})"),
            _ => {
                self.record_kind("random");
                format!("round(abs(random() % 1000) / {small}.0, 3)")
            }
        }
    }

    fn generate_blob(&mut self) -> String {
        let small = self.pick_small_integer();
        match self.rng.below(3) {
            0 => format!("x'{small:02x}ff'"),
            1 => {
                self.record_kind("random");
                format!("randomblob({small})")
            }
            _ => format!("zeroblob({})", small % 5),
        }
    }

    /// Generates an expression of type `kind` that may refer to one of `columns`. `prefix`, e.g. `new.`, is prepended
    /// to the column name.
    pub fn generate_expression(&mut self, columns: &[ColumnModel], prefix: &str, kind: ColumnType) -> String {
        if columns.is_empty() || self.rng.one_in(3) {
            return self.generate_value(kind);
        }
        let name = format!("{prefix}{}", self.rng.pick(columns).name);
        let small = self.pick_small_integer();
        match kind {
            ColumnType::Integer => match self.rng.below(5) {
                0 => format!("length({name})"),
                1 => format!("CAST({name} AS INTEGER) + {small}"),
                2 => format!("CASE WHEN {name} > {small} THEN 1 ELSE {small} END"),
                3 => format!("coalesce(CAST({name} AS INTEGER) % 50, {small})"),
                _ => format!("instr(coalesce({name}, ''), 'w') + {small}"),
            },
            ColumnType::Text => match self.rng.below(4) {
                0 => format!("CAST(coalesce({name}, '') || '-' || {small} AS TEXT)"),
                1 => format!("typeof({name})"),
                2 => format!("substr(quote({name}), 1, {small})"),
                _ => format!("lower(CAST({name} AS TEXT))"),
            },
            ColumnType::Real => format!("CAST(CAST({name} AS REAL) / {small} AS REAL)"),
            ColumnType::Blob => format!("CAST(substr(CAST({name} AS TEXT), 1, {small}) AS BLOB)"),
            ColumnType::Any => format!("iif({name} IS NULL, {small}, {name})"),
        }
    }

    /// Generates a condition that may refer to any of `columns`. `prefix`, e.g. `new.`, is prepended to their names.
    pub fn generate_condition(&mut self, columns: &[ColumnModel], prefix: &str) -> String {
        if columns.is_empty() {
            return "1".to_owned();
        }
        let name = format!("{prefix}{}", self.rng.pick(columns).name);
        let small = self.pick_small_integer();
        match self.rng.below(9) {
            0 => format!("{name} = {small}"),
            1 => format!("{name} > {small}"),
            2 => format!("{name} BETWEEN {small} AND {}", small + 6),
            3 => format!("{name} IN ({small}, {}, 'word{}')", small + 3, small % 8),
            4 => format!("{name} LIKE '%{}%'", small % 10),
            5 => format!("{name} IS NOT NULL AND {}", self.generate_condition(columns, prefix)),
            6 => format!("length({name}) % 3 = {}", small % 3),
            7 => match self.model.pick_table(&mut self.rng, |table| table.is_ordinary()) {
                Some(other) => {
                    let column = self.rng.pick(&other.columns).name.clone();
                    format!("EXISTS (SELECT 1 FROM {} o WHERE o.{column} = {name})", other.name)
                }
                None => format!("{name} < {small}"),
            },
            _ => {
                self.record_kind("random");
                "random() % 3 = 0".to_owned()
            }
        }
    }
}
