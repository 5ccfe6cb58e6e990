//! Generates every form of ALTER TABLE, including the dangerous ones in [`SchemaHazard`].

use protocol::request::Statement;

use crate::oracle::definitions::make_column;
use crate::oracle::grammar::{Grammar, SchemaHazard};
use crate::oracle::model::{ColumnModel, ColumnType, TableKind, TableModel};

impl Grammar {
    /// Generates a request that alters a table, sometimes after a PRAGMA that affects it.
    pub(super) fn generate_alteration(&mut self) -> Vec<Statement> {
        self.is_generating_ddl = true;
        let table = self.model.pick_table(&mut self.rng, TableModel::is_ordinary);
        let statements = match (table, self.hazard) {
            (None, _) => vec![self.create_table().sql],
            (Some(table), SchemaHazard::AlterColumn) if !self.rng.one_in(3) => vec![self.redefine_column(&table)],
            (Some(table), SchemaHazard::StaleIndex) if self.rng.one_in(4) => self.make_index_stale(&table),
            (Some(table), _) if self.rng.one_in(5) => vec![self.generate_setting_pragma(), self.alter_table(&table)],
            (Some(table), _) => vec![self.alter_table(&table)],
        };
        self.is_generating_ddl = false;
        statements.into_iter().map(Statement::new).collect()
    }

    /// Generates one of SQLite's own ALTER TABLE statements.
    fn alter_table(&mut self, table: &TableModel) -> String {
        self.record_kind("alter");
        let last = table.columns.last().map(|column| column.name.clone());
        let last = last.unwrap_or_default();
        let change = match self.rng.below(7) {
            0 => {
                let name = self.model.new_quoted_name(&mut self.rng, "t");
                for it in &mut self.model.tables {
                    if it.name == table.name {
                        it.name.clone_from(&name);
                    }
                    if it.parent.as_ref() == Some(&table.name) {
                        it.parent = Some(name.clone());
                    }
                }
                format!("RENAME TO {name}")
            }
            1 if last != "id" => {
                let name = if last.starts_with('p') {
                    self.model.new_name("p")
                } else {
                    self.model.new_quoted_name(&mut self.rng, "c")
                };
                for it in self.model.tables.iter_mut().flat_map(|table| &mut table.columns) {
                    if it.name == last {
                        it.name.clone_from(&name);
                    }
                }
                format!("RENAME COLUMN {last} TO {name}")
            }
            2 if table.columns.len() > 3 => {
                if let Some(it) = self.model.tables.iter_mut().find(|it| it.name == table.name) {
                    if last.starts_with('p') {
                        it.parent = None;
                    }
                    it.columns.pop();
                }
                format!("DROP COLUMN {last}")
            }
            3 | 4 => self.alter_constraint(table),
            _ => self.add_column(table),
        };
        format!("ALTER TABLE {} {change}", table.name)
    }

    fn alter_constraint(&mut self, table: &TableModel) -> String {
        self.record_kind("alter constraint");
        let column = &self.rng.pick(&table.columns).name;
        match self.rng.below(5) {
            0 => format!("ALTER COLUMN {column} SET NOT NULL"),
            1 | 2 => format!("ALTER COLUMN {column} DROP NOT NULL"),
            3 => format!("ADD CONSTRAINT k CHECK({column} IS NOT 13)"),
            _ => "DROP CONSTRAINT k".to_owned(),
        }
    }

    fn add_column(&mut self, table: &TableModel) -> String {
        let (definition, column) = if self.rng.one_in(5) {
            self.generated_column(table.kind, &table.columns, "VIRTUAL")
        } else {
            let name = self.model.new_quoted_name(&mut self.rng, "c");
            let kind = match table.kind {
                TableKind::Strict => "INTEGER",
                _ => *self.rng.pick(&["", "TEXT", "REAL"]),
            };
            let constraint = *self.rng.pick(&[
                "",
                "DEFAULT 5",
                "DEFAULT '07'",
                "DEFAULT NULL",
                "NOT NULL DEFAULT 5",
                "DEFAULT 5 COLLATE NOCASE",
                "DEFAULT 5 CHECK(# IS NOT 13)",
            ]);
            let definition = format!("{name} {kind} {}", constraint.replace('#', &name));
            (definition, make_column(&name, ColumnType::Integer))
        };
        self.add_to_model(table, column);
        format!("ADD COLUMN {definition}")
    }

    fn add_to_model(&mut self, table: &TableModel, column: ColumnModel) {
        if let Some(it) = self.model.tables.iter_mut().find(|it| it.name == table.name) {
            it.columns.push(column);
        }
    }

    /// Generates libSQL's `ALTER COLUMN … TO` for any column but a foreign key, whose new type could orphan rows.
    fn redefine_column(&mut self, table: &TableModel) -> String {
        self.record_kind("alter column");
        let name = &self.rng.pick(&table.columns).name;
        let name = if name.starts_with('p') {
            &table.columns[0].name
        } else {
            name
        };
        let definition = if name == "id" {
            let kind = *self.rng.pick(&["INTEGER", "INT", "BIGINT"]);
            let constraint = *self.rng.pick(&["", "NOT NULL", "PRIMARY KEY", "DEFAULT 3"]);
            format!("id {kind} {constraint}")
        } else {
            let kind = *self.rng.pick(&[
                ColumnType::Integer,
                ColumnType::Text,
                ColumnType::Real,
                ColumnType::Blob,
                ColumnType::Any,
            ]);
            let extra = *self
                .rng
                .pick(&["", "", "", "", " NOT NULL", " CHECK(abs(#) < 20)", " CHECK(json(#))"]);
            self.column_definition(name, kind, table.kind, false) + &extra.replace('#', name)
        };
        format!("ALTER TABLE {} ALTER COLUMN {name} TO {definition}", table.name)
    }

    /// Generates an index that contains a string in double quotes, and then adds a column with that name. SQLite reads
    /// the string as the column from then on, without rebuilding the index.
    fn make_index_stale(&mut self, table: &TableModel) -> Vec<String> {
        self.record_kind("stale index");
        let index = self.model.new_name("i");
        let added = self.model.new_name("c");
        let name = &table.name;
        let column = &self.rng.pick(&table.columns).name;
        let create = if self.rng.one_in(2) {
            format!(r#"CREATE INDEX {index} ON {name}({column}) WHERE {column} = "{added}""#)
        } else {
            format!(r#"CREATE INDEX {index} ON {name}(ifnull({column}, 0) || "{added}")"#)
        };
        self.model.indexes.push(index);
        self.add_to_model(table, make_column(&added, ColumnType::Integer));
        vec![
            create,
            format!("ALTER TABLE {name} ADD COLUMN {added} INTEGER DEFAULT 3"),
        ]
    }
}
