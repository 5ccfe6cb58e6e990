//! Generates random DDL that creates and drops tables, indexes, triggers and views.

use protocol::request::Statement;

use crate::oracle::grammar::Grammar;
use crate::oracle::model::{ColumnModel, ColumnType, TableKind, TableModel};

/// Maximum number of triggers. The limit is low because each trigger can fire others.
const TRIGGERS_MAX: usize = 7;
/// Maximum number of indexes.
const INDEXES_MAX: usize = 8;

impl Grammar {
    /// Generates a CREATE or DROP. May update `is_atomic`, the atomicity of the request, if it generates several
    /// statements.
    pub(super) fn generate_ddl(&mut self, is_atomic: &mut bool) -> Vec<Statement> {
        let ordinary = self.model.count_tables(|table| table.is_ordinary());
        if ordinary < 4 {
            return vec![self.create_table()];
        }
        if self.is_schema_full() {
            return vec![self.drop_table_or_index()];
        }
        match self
            .rng
            .weighted(&[(4, 0), (4, 1), (5, 2), (2, 3), (2, 4), (2, 5), (1, 6), (2, 7)])
        {
            0 => vec![self.create_table()],
            1 => vec![self.create_index()],
            2 => vec![self.create_trigger()],
            3 => self.create_view(is_atomic),
            4 if self.has_virtual_tables => vec![self.create_fts_table()],
            5 if self.has_virtual_tables => vec![self.create_rtree_table()],
            4 | 5 => vec![self.create_table()],
            6 => vec![self.create_table_as()],
            _ => vec![self.drop_table_or_index()],
        }
    }

    pub(super) fn create_table(&mut self) -> Statement {
        self.record_kind("create table");
        let name = self.model.new_quoted_name(&mut self.rng, "t");
        let shape = *self.rng.pick(&[
            TableKind::Rowid,
            TableKind::Rowid,
            TableKind::WithoutRowid,
            TableKind::Strict,
            TableKind::NoPrimaryKey,
        ]);
        let mut columns = Vec::new();
        let mut parts = Vec::new();
        let mut constraints = Vec::new();
        if matches!(shape, TableKind::Rowid | TableKind::Strict) {
            let id = *self.rng.pick(&["PRIMARY KEY", "PRIMARY KEY AUTOINCREMENT", "NOT NULL"]);
            parts.push(format!("id INTEGER {id}"));
            constraints.extend((id == "NOT NULL").then(|| "PRIMARY KEY(id)".to_owned()));
            columns.push(make_column("id", ColumnType::Integer));
        }
        for position in 0..self.rng.between(2, 5) {
            let kind = *self.rng.pick(&[
                ColumnType::Integer,
                ColumnType::Integer,
                ColumnType::Text,
                ColumnType::Real,
                ColumnType::Blob,
                ColumnType::Any,
            ]);
            let name = self.model.new_quoted_name(&mut self.rng, "c");
            let is_key = shape == TableKind::WithoutRowid && position < 2;
            parts.push(self.column_definition(&name, kind, shape, is_key));
            columns.push(make_column(&name, kind));
        }
        if self.rng.one_in(3) {
            constraints.push(self.table_constraint(&columns));
        }
        let parent = self.add_foreign_key(shape, &mut parts, &mut columns);
        if self.rng.one_in(2) {
            let how = *self.rng.pick(&["STORED", "VIRTUAL"]);
            let (definition, column) = self.generated_column(shape, &columns, how);
            parts.push(definition);
            columns.push(column);
        }
        parts.append(&mut constraints);
        let tail = match shape {
            TableKind::WithoutRowid => {
                self.record_kind("without rowid");
                parts.push(format!("PRIMARY KEY({}, {})", columns[0].name, columns[1].name));
                " WITHOUT ROWID"
            }
            TableKind::Strict => {
                self.record_kind("strict");
                " STRICT"
            }
            _ => "",
        };
        let sql = format!("CREATE TABLE {name}({}){tail}", parts.join(", "));
        self.add_table(TableModel {
            name,
            kind: shape,
            columns,
            parent,
        });
        Statement::new(sql)
    }

    /// Generates a CREATE TABLE … AS that copies the first rows of another table.
    fn create_table_as(&mut self) -> Statement {
        let Some(source) = self.model.pick_table(&mut self.rng, |table| table.is_ordinary()) else {
            return self.create_table();
        };
        self.record_kind("create table as");
        let name = self.model.new_quoted_name(&mut self.rng, "t");
        let mut columns = Vec::new();
        let mut results = Vec::new();
        for _ in 0..3 {
            let original = self.rng.pick(&source.columns);
            let column = make_column(&self.model.new_name("c"), original.kind);
            results.push(format!("{} AS {}", original.name, column.name));
            columns.push(column);
        }
        let sql = format!(
            "CREATE TABLE {name} AS SELECT {} FROM {} LIMIT 5",
            results.join(", "),
            source.name
        );
        self.add_table(TableModel {
            name,
            kind: TableKind::NoPrimaryKey,
            columns,
            parent: None,
        });
        Statement::new(sql)
    }

    fn table_constraint(&mut self, columns: &[ColumnModel]) -> String {
        self.record_kind("table constraint");
        let one = &self.rng.pick(columns).name;
        let other = &self.rng.pick(columns).name;
        match self.rng.below(4) {
            0 => format!("UNIQUE({one}, {other} DESC)"),
            1 => format!("UNIQUE({one} COLLATE NOCASE, {other}) ON CONFLICT REPLACE"),
            2 => format!("CONSTRAINT k CHECK({one} IS NOT {other} + 7)"),
            _ => format!("CHECK({one} IS NOT '13' OR {other} < 20)"),
        }
    }

    /// Generates a column whose value depends on the type and the collation of one of `columns`. `how` is STORED or
    /// VIRTUAL.
    pub(super) fn generated_column(
        &mut self,
        shape: TableKind,
        columns: &[ColumnModel],
        how: &str,
    ) -> (String, ColumnModel) {
        self.record_kind("generated column");
        let name = self.model.new_name("g");
        let of = &self.rng.pick(columns).name;
        let kind = if shape == TableKind::Strict { "TEXT" } else { "" };
        let definition = format!("{name} {kind} AS (typeof({of}) || length({of}) || ({of} > 9) || ({of} < 'X')) {how}");
        let column = ColumnModel {
            is_generated: true,
            ..make_column(&name, ColumnType::Text)
        };
        (definition, column)
    }

    pub(super) fn column_definition(&mut self, name: &str, kind: ColumnType, shape: TableKind, is_key: bool) -> String {
        let declared = match (kind, shape) {
            (ColumnType::Integer, _) => "INTEGER",
            (ColumnType::Text, TableKind::Strict) => "TEXT",
            (ColumnType::Text, _) => *self.rng.pick(&["TEXT", "VARCHAR(20)", "datetime"]),
            (ColumnType::Real, _) => "REAL",
            (ColumnType::Blob, _) => "BLOB",
            (ColumnType::Any, TableKind::Strict) => "ANY",
            (ColumnType::Any, _) => *self.rng.pick(&["", "NUMERIC", "boolean"]),
        };
        let mut definition = format!("{name} {declared}");
        if is_key {
            return definition;
        }
        if self.rng.one_in(3) {
            let value = self.default_value(kind);
            definition += &format!(" DEFAULT ({value})");
        }
        match self.rng.below(16) {
            0 => definition += " UNIQUE",
            1 => definition += &format!(" CHECK({name} IS NULL OR length({name}) < 40)"),
            2 | 5 | 6 => {
                self.record_kind("collation");
                definition += *self.rng.pick(&[" COLLATE NOCASE", " COLLATE RTRIM"]);
            }
            3 => definition += " UNIQUE ON CONFLICT REPLACE",
            4 => {
                definition += &format!(
                    " NOT NULL ON CONFLICT REPLACE DEFAULT {}",
                    if kind == ColumnType::Text { "'x'" } else { "7" }
                )
            }
            _ => {}
        }
        if kind == ColumnType::Blob && definition.contains("DEFAULT 7") {
            definition = definition.replace("DEFAULT 7", "DEFAULT x'07'");
        }
        definition
    }

    /// Generates a value without a subquery, because SQLite does not allow subqueries in a column default.
    fn default_value(&mut self, kind: ColumnType) -> String {
        loop {
            let value = self.generate_value(kind);
            if !value.contains("SELECT") {
                return value;
            }
        }
    }

    /// Sometimes adds a foreign key column to the table that is being defined. Returns the name of the parent table, or
    /// `None` if no column was added.
    fn add_foreign_key(
        &mut self,
        shape: TableKind,
        parts: &mut Vec<String>,
        columns: &mut Vec<ColumnModel>,
    ) -> Option<String> {
        if shape == TableKind::WithoutRowid || !self.rng.one_in(2) {
            return None;
        }
        let parent = self
            .model
            .pick_table(&mut self.rng, |table| table.has_id_column())?
            .name;
        self.record_kind("foreign key");
        let name = self.model.new_name("p");
        let action = *self.rng.pick(&[
            "",
            " ON DELETE CASCADE",
            " ON DELETE SET NULL",
            " ON UPDATE CASCADE",
            " ON DELETE RESTRICT",
        ]);
        let deferred = *self
            .rng
            .pick(&["", " DEFERRABLE INITIALLY DEFERRED", " DEFERRABLE INITIALLY DEFERRED"]);
        parts.push(format!("{name} INTEGER REFERENCES {parent}(id){action}{deferred}"));
        columns.push(make_column(&name, ColumnType::Integer));
        Some(parent)
    }

    fn create_index(&mut self) -> Statement {
        if self.model.indexes.len() >= INDEXES_MAX {
            return self.drop_table_or_index();
        }
        let Some(table) = self.model.pick_table(&mut self.rng, |table| table.is_ordinary()) else {
            return self.create_table();
        };
        self.record_kind("create index");
        let name = self.model.new_name("i");
        let unique = if self.rng.one_in(8) { "UNIQUE " } else { "" };
        let one = self.rng.pick(&table.columns).name.clone();
        let other = self.rng.pick(&table.columns).name.clone();
        let collation = *self.rng.pick(&["", "", "", " COLLATE NOCASE"]);
        let mut sql = format!("CREATE {unique}INDEX {name} ON {}({one}{collation}", table.name);
        if self.rng.one_in(3) {
            self.record_kind("expression index");
            sql += &format!(", length({other}) + 1, lower({one}), {other} > 9");
        } else if one != other {
            sql += &format!(", {other} DESC");
        }
        sql += ")";
        if self.rng.one_in(3) {
            self.record_kind("partial index");
            sql += &format!(" WHERE {other} IS NOT NULL AND {one} > {}", self.pick_small_integer());
        }
        self.model.indexes.push(name.clone());
        self.created.push(name);
        Statement::new(sql)
    }

    fn create_trigger(&mut self) -> Statement {
        if self.model.triggers.len() >= TRIGGERS_MAX {
            return self.drop_trigger();
        }
        let Some(table) = self.model.pick_table(&mut self.rng, |table| table.is_ordinary()) else {
            return self.create_table();
        };
        self.record_kind("create trigger");
        let name = self.model.new_name("tr");
        let timing = *self.rng.pick(&["BEFORE", "AFTER"]);
        let event = *self.rng.pick(&["INSERT", "UPDATE", "DELETE"]);
        let prefix = if event == "DELETE" { "old." } else { "new." };
        let mut sql = format!("CREATE TRIGGER {name} {timing} {event} ON {}", table.name);
        if self.rng.one_in(2) {
            sql += &format!(" WHEN {}", self.generate_condition(&table.columns, prefix));
        }
        sql += " BEGIN ";
        for _ in 0..self.rng.between(1, 4) {
            sql += &self.generate_trigger_step(&name, &table, prefix);
            sql += "; ";
        }
        sql += "END";
        self.model.triggers.push(name.clone());
        self.created.push(name);
        Statement::new(sql)
    }

    fn generate_trigger_step(&mut self, name: &str, table: &TableModel, prefix: &str) -> String {
        let other = self
            .model
            .pick_table(&mut self.rng, |other| other.is_ordinary() && other.name != table.name);
        let column = format!("{prefix}{}", self.rng.pick(&table.columns).name);
        let small = self.pick_small_integer();
        match (self.rng.below(7), other) {
            (0, _) => {
                self.record_kind("raise");
                let how = *self.rng.pick(&["ROLLBACK, ", "ABORT, ", "FAIL, "]);
                format!("SELECT RAISE({how}'{name} says no') WHERE {column} = {small}")
            }
            (1, _) => {
                self.record_kind("raise");
                format!("SELECT RAISE(IGNORE) WHERE {column} = {small}")
            }
            (2, Some(other)) => {
                let set = self.generate_assignment(&other, &table.columns, prefix);
                let condition = self.generate_condition(&other.columns, "");
                format!("UPDATE {} SET {set} WHERE {condition}", other.name)
            }
            (3, Some(other)) => {
                let key = self.rng.pick(&other.columns).name.clone();
                format!("DELETE FROM {} WHERE {key} = {column}", other.name)
            }
            (4, Some(other)) if other.parent.is_none() => self.generate_plain_insert(&other, "OR IGNORE "),
            _ => {
                self.record_kind("counters");
                self.record_kind("now");
                format!(
                    "INSERT INTO audit(what, n, m, x) VALUES('{name} ' || quote({column}), {}, \
                     last_insert_rowid(), {})",
                    self.changes_expression(),
                    self.total_changes_expression()
                )
            }
        }
    }

    fn create_view(&mut self, is_atomic: &mut bool) -> Vec<Statement> {
        let Some(table) = self
            .model
            .pick_table(&mut self.rng, |table| table.is_ordinary() && table.parent.is_none())
        else {
            return vec![self.create_table()];
        };
        self.record_kind("create view");
        *is_atomic = true;
        let name = self.model.new_name("v");
        let columns: Vec<ColumnModel> = table.settable_columns().into_iter().take(3).collect();
        let names: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
        let condition = self.generate_condition(&table.columns, "");
        let view = format!(
            "CREATE VIEW {name} AS SELECT {} FROM {} WHERE {condition}",
            names.join(", "),
            table.name
        );
        let mut statements = vec![Statement::new(view)];
        let mut shape = TableKind::View;
        if self.rng.one_in(2) && !columns.is_empty() {
            self.record_kind("instead of");
            shape = TableKind::WritableView;
            let new: Vec<String> = names.iter().map(|name| format!("new.{name}")).collect();
            let first = names[0];
            let last = names[names.len() - 1];
            for (event, body) in [
                (
                    "INSERT",
                    format!(
                        "INSERT OR REPLACE INTO {}({}) VALUES({})",
                        table.name,
                        names.join(", "),
                        new.join(", ")
                    ),
                ),
                (
                    "UPDATE",
                    format!(
                        "UPDATE {} SET {last} = new.{last} WHERE {first} IS old.{first}",
                        table.name
                    ),
                ),
                (
                    "DELETE",
                    format!("DELETE FROM {} WHERE {first} IS old.{first}", table.name),
                ),
            ] {
                let trigger = self.model.new_name("tv");
                statements.push(Statement::new(format!(
                    "CREATE TRIGGER {trigger} INSTEAD OF {event} ON {name} BEGIN {body}; END"
                )));
            }
        }
        self.add_table(TableModel {
            name,
            kind: shape,
            columns,
            parent: None,
        });
        statements
    }

    fn create_fts_table(&mut self) -> Statement {
        self.record_kind("fts5");
        let name = self.model.new_name("f");
        let options = *self.rng.pick(&[
            "",
            ", prefix='2 3'",
            ", tokenize='porter'",
            ", detail=column",
            ", columnsize=0",
        ]);
        let columns = vec![
            make_column("body", ColumnType::Text),
            make_column("title", ColumnType::Text),
        ];
        let sql = format!("CREATE VIRTUAL TABLE {name} USING fts5(body, title{options})");
        self.add_table(TableModel {
            name,
            kind: TableKind::Fts,
            columns,
            parent: None,
        });
        Statement::new(sql)
    }

    fn create_rtree_table(&mut self) -> Statement {
        self.record_kind("rtree");
        let name = self.model.new_name("r");
        let extra = *self.rng.pick(&["", ", +label TEXT"]);
        let sql = format!("CREATE VIRTUAL TABLE {name} USING rtree(id, x0, x1, y0, y1{extra})");
        let columns = ["id", "x0", "x1", "y0", "y1"].map(|name| make_column(name, ColumnType::Integer));
        self.add_table(TableModel {
            name,
            kind: TableKind::Rtree,
            columns: columns.to_vec(),
            parent: None,
        });
        Statement::new(sql)
    }

    fn drop_table_or_index(&mut self) -> Statement {
        self.record_kind("drop");
        let is_table = self.is_schema_full() || self.rng.one_in(3);
        if !is_table && !self.model.indexes.is_empty() {
            let name = self.rng.pick(&self.model.indexes).clone();
            self.model.remove_object(&name);
            return Statement::new(format!("DROP INDEX IF EXISTS {name}"));
        }
        let Some(table) = self.model.pick_table(&mut self.rng, |_| true) else {
            return self.create_table();
        };
        self.model.remove_object(&table.name);
        let what = match table.kind {
            TableKind::View | TableKind::WritableView => "VIEW",
            _ => "TABLE",
        };
        Statement::new(format!("DROP {what} IF EXISTS {}", table.name))
    }

    fn drop_trigger(&mut self) -> Statement {
        self.record_kind("drop");
        let name = self.rng.pick(&self.model.triggers).clone();
        self.model.remove_object(&name);
        Statement::new(format!("DROP TRIGGER IF EXISTS {name}"))
    }

    fn add_table(&mut self, table: TableModel) {
        self.created.push(table.name.clone());
        self.model.tables.push(table);
    }
}

pub(super) fn make_column(name: &str, kind: ColumnType) -> ColumnModel {
    ColumnModel {
        name: name.to_owned(),
        kind,
        is_generated: false,
    }
}
