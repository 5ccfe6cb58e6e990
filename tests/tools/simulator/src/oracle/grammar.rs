//! Generates random SQL requests against a schema that earlier requests created.
//!
//! ```text
//!  request ─┬─ DDL: tables, views, indexes, triggers, FTS5, R-Tree; DROP            definitions
//!           ├─ every form of ALTER TABLE                                             alterations
//!           ├─ DML: INSERT, UPDATE, DELETE, upsert, RETURNING, CTEs                 changes
//!           ├─ queries: window functions, recursion, JSON, MATCH                    queries
//!           ├─ any statement on any object, also in interactive transactions         objects
//!           ├─ related statements on foreign keys and full-text indexes              scenarios
//!           └─ atomic and non-atomic batches; statements that must fail             this module
//! ```
//!
//! Most statements are valid. Some fail, either deliberately or because the schema model is out of date.

use std::collections::{BTreeSet, VecDeque};

use protocol::request::{Parameter, RequestKind, Statement, Value};

use crate::oracle::model::{ColumnType, SchemaModel};
use crate::oracle::objects::{self, OBJECTS, TEMPLATES, TargetObject};
use crate::oracle::scenarios::SCENARIOS;
use crate::rng::SeededRng;

/// Statements that read the schema, in which the system tables must be hidden on every replica. The last one is also an
/// internal statement of the writer, which must not reuse a client's cached statement.
const SCHEMA_READS: [&str; 4] = [
    "INSERT INTO audit(what, n) SELECT 'objects', count(*) FROM sqlite_schema",
    "INSERT INTO audit(what, n) SELECT 'tables', count(*) FROM pragma_table_list WHERE schema = 'main'",
    "INSERT INTO audit(what, n) SELECT max(a.name), count(*) FROM sqlite_master a JOIN sqlite_master b USING(type)",
    "SELECT name, sql FROM sqlite_schema WHERE type='table'",
];

/// The last statement of every interactive transaction. It sets both `last_insert_rowid()` and `changes()`, so that later
/// requests see the same values as the oracle's only connection.
pub(super) const LAST_TRANSACTION_SQL: &str = "INSERT INTO audit(what) VALUES('end'), ('transaction')";

/// The target number of tables. While the schema has fewer ordinary tables than `start`, every request creates a table.
/// Once the schema has at least `end + 4` tables and views, DDL requests drop a table or view instead of creating
/// anything.
const TABLE_COUNT_TARGET: std::ops::Range<usize> = 4..9;

/// The kinds of statements whose occurrences are counted. The coverage check fails a large range of seeds if one of
/// these kinds never occurs.
pub const STATEMENT_KINDS: &[&str] = &[
    "alter",
    "alter column",
    "alter constraint",
    "any object",
    "atomic",
    "collation",
    "conflict clause",
    "counters",
    "create index",
    "create table",
    "create table as",
    "create trigger",
    "create view",
    "cte",
    "deferred foreign key",
    "delete",
    "drop",
    "non-atomic",
    "expression index",
    "failing",
    "foreign key",
    "fts5",
    "generated column",
    "insert",
    "instead of",
    "interactive transaction",
    "json",
    "maintenance",
    "now",
    "parameters",
    "partial index",
    "pragma",
    "query",
    "raise",
    "random",
    "recursive cte",
    "returning",
    "rtree",
    "setting",
    "multi-statement",
    "stale index",
    "strict",
    "table constraint",
    "transaction",
    "update",
    "upsert",
    "vacuum",
    "view",
    "window function",
    "without rowid",
];

/// How the statements of a request are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    /// In one request, in which each statement succeeds or fails on its own.
    Independent,
    /// In one request, in which the statements succeed or fail together.
    Atomic,
    /// In an interactive transaction.
    Interactive,
}

/// A generated request.
#[derive(Clone, Debug)]
pub struct GeneratedRequest {
    /// The statements of the request.
    pub statements: Vec<Statement>,
    /// How the statements are sent.
    pub grouping: Grouping,
    /// Whether the request follows the rules of `/db/execute` or of `/db/request`.
    pub kind: RequestKind,
    /// The names from [`STATEMENT_KINDS`] that apply to the request's statements, for the coverage check.
    pub kinds: BTreeSet<&'static str>,
    /// The schema objects that the request creates if it succeeds.
    pub created: Vec<String>,
}

/// The dangerous schema change that a seed uses. A seed never uses both, because the oracle rebuilds all indexes of a
/// table when it emulates ALTER COLUMN, which would repair a stale index that Quorlite has no reason to rebuild.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SchemaHazard {
    None,
    /// libSQL's `ALTER COLUMN … TO`.
    AlterColumn,
    /// An index on a string in double quotes, which becomes stale when a column with that name is added.
    StaleIndex,
}

/// The random SQL generator. It generates requests, and keeps a model of the schema that they create.
pub struct Grammar {
    pub(super) rng: SeededRng,
    pub(super) model: SchemaModel,
    /// True while DDL is being generated. `changes()` is not generated during that time, because it behaves differently
    /// inside a trigger (docs/reference/compatibility.md).
    pub(super) is_generating_ddl: bool,
    /// Whether this seed uses virtual tables.
    pub(super) has_virtual_tables: bool,
    /// Whether foreign keys are enforced. If so, `total_changes()` is never generated. With foreign keys, the oracle
    /// wraps DROP TABLE in a transaction to detect changes to other tables, and that transaction alters
    /// `total_changes()` if its commit fails.
    pub(super) foreign_keys: bool,
    /// Whether this seed uses VACUUM. If so, `total_changes()` is never generated, because the oracle's emulation of
    /// VACUUM increments that counter.
    pub(super) has_vacuum: bool,
    /// Whether this seed generates `changes()`. The function is left out if the seed uses virtual tables, foreign keys
    /// or VACUUM, because their internal writes alter the connection's counter.
    pub(super) uses_changes_function: bool,
    /// With [`SchemaHazard::AlterColumn`], neither `changes()` nor `total_changes()` is generated, because the oracle's
    /// emulation alters both.
    pub(super) hazard: SchemaHazard,
    /// Whether this seed uses [`objects`] and interactive transactions. If so, neither `changes()` nor `total_changes()`
    /// is generated, because some objects are virtual tables, and each transaction has its own counters.
    pub(super) has_object_requests: bool,
    /// The remaining requests for the current [`TargetObject`] or scenario.
    object_requests: VecDeque<(Grouping, Vec<Statement>)>,
    /// The statement kinds in the request that is being generated.
    pub(super) kinds: BTreeSet<&'static str>,
    pub(super) created: Vec<String>,
}

impl Grammar {
    /// Creates a generator that uses a random subset of SQL features, such as virtual tables and VACUUM.
    pub fn new(mut rng: SeededRng, foreign_keys: bool) -> Grammar {
        let has_virtual_tables = rng.one_in(2);
        let has_vacuum = rng.one_in(2);
        let hazard = rng.weighted(&[
            (1, SchemaHazard::None),
            (2, SchemaHazard::AlterColumn),
            (1, SchemaHazard::StaleIndex),
        ]);
        let has_object_requests = rng.one_in(2);
        Grammar {
            hazard,
            has_object_requests,
            object_requests: VecDeque::new(),
            has_virtual_tables,
            has_vacuum,
            uses_changes_function: !has_virtual_tables
                && !foreign_keys
                && !has_vacuum
                && !has_object_requests
                && hazard != SchemaHazard::AlterColumn,
            rng,
            foreign_keys,
            is_generating_ddl: false,
            model: SchemaModel::default(),
            kinds: BTreeSet::new(),
            created: Vec::new(),
        }
    }

    /// Returns whether the generated SQL can leave an index stale, which every replica then reports as corruption.
    pub fn can_make_index_stale(&self) -> bool {
        self.hazard == SchemaHazard::StaleIndex
    }

    /// Returns the setup SQL that must run before any generated request. It creates the `audit` table, which triggers
    /// write to.
    pub fn setup_statements() -> Vec<Statement> {
        vec![Statement::new(
            "CREATE TABLE IF NOT EXISTS audit(id INTEGER PRIMARY KEY AUTOINCREMENT, what, n, m, x, \
             at DEFAULT CURRENT_TIMESTAMP)",
        )]
    }

    /// Records that the current request contains a statement of this kind.
    pub(super) fn record_kind(&mut self, kind: &'static str) {
        self.kinds.insert(kind);
    }

    /// Generates the next request.
    pub fn generate(&mut self) -> GeneratedRequest {
        self.kinds.clear();
        self.created.clear();
        let mut kind = if self.rng.one_in(2) {
            RequestKind::Execute
        } else {
            RequestKind::Request
        };
        let (grouping, statements) = if self.has_object_requests && self.rng.one_in(3) {
            self.next_object_request()
        } else {
            self.generate_schema_request(&mut kind)
        };
        GeneratedRequest {
            statements,
            grouping,
            kind,
            kinds: std::mem::take(&mut self.kinds),
            created: std::mem::take(&mut self.created),
        }
    }

    pub(super) fn next_object_request(&mut self) -> (Grouping, Vec<Statement>) {
        let request = match self.object_requests.pop_front() {
            Some(request) => request,
            None if self.rng.one_in(2) => self.begin_scenario(),
            None => self.begin_object(),
        };
        self.record_kind(if request.0 == Grouping::Interactive {
            "interactive transaction"
        } else {
            "any object"
        });
        request
    }

    /// Returns a request that creates the tables of a random scenario, and queues the requests that use them.
    fn begin_scenario(&mut self) -> (Grouping, Vec<Statement>) {
        let scenario = self.rng.pick(SCENARIOS);
        for _ in 0..self.rng.between(6, 12) {
            let grouping = *self.rng.pick(&[Grouping::Independent, Grouping::Interactive]);
            let mut statements = Vec::new();
            for _ in 0..self.rng.between(1, 4) {
                statements.push(scenario.generate_statement(&mut self.rng));
            }
            if grouping == Grouping::Interactive {
                statements.push(Statement::new(LAST_TRANSACTION_SQL));
            }
            self.object_requests.push_back((grouping, statements));
        }
        (Grouping::Independent, scenario.generate_setup(&mut self.rng))
    }

    /// Returns a request that creates a random object, and queues the requests that use it and then drop it.
    fn begin_object(&mut self) -> (Grouping, Vec<Statement>) {
        let object = self.rng.pick(OBJECTS);
        for _ in 0..self.rng.between(6, 16) {
            let request = if self.rng.one_in(3) {
                (Grouping::Interactive, self.generate_interactive_transaction(object))
            } else {
                (
                    Grouping::Independent,
                    object.apply_templates(&[*self.rng.pick(TEMPLATES)]),
                )
            };
            if !request.1.is_empty() {
                self.object_requests.push_back(request);
            }
        }
        self.object_requests
            .push_back((Grouping::Independent, objects::cleanup_statements()));
        self.kinds.clear();
        (Grouping::Independent, object.setup_statements())
    }

    fn generate_interactive_transaction(&mut self, object: &TargetObject) -> Vec<Statement> {
        let mut statements = Vec::new();
        for _ in 0..self.rng.between(2, 10) {
            match self.rng.below(10) {
                0 => statements.push(self.generate_select()),
                1 | 2 => statements.push(self.generate_dml()),
                3 => statements.push(Statement::new("SAVEPOINT mine")),
                4 => statements.push(Statement::new(*self.rng.pick(&["ROLLBACK TO mine", "RELEASE mine"]))),
                _ => statements.extend(object.apply_templates(&[*self.rng.pick(TEMPLATES)])),
            }
        }
        statements.push(Statement::new(LAST_TRANSACTION_SQL));
        statements
    }

    /// Generates a request for the objects in the schema model. Changes `kind` if the request needs its rows.
    fn generate_schema_request(&mut self, kind: &mut RequestKind) -> (Grouping, Vec<Statement>) {
        let mut is_atomic = self.rng.one_in(2);
        let request_type = self.pick_request_type();
        let statements = match request_type {
            0 => vec![self.generate_dml()],
            1 => {
                *kind = RequestKind::Request;
                vec![self.generate_select()]
            }
            2 => self.generate_batch(&mut is_atomic),
            3 => {
                self.is_generating_ddl = true;
                let statements = self.generate_ddl(&mut is_atomic);
                self.is_generating_ddl = false;
                statements
            }
            4 if self.rng.one_in(3) => vec![self.generate_transaction()],
            4 => vec![self.generate_multi_statement()],
            5 => vec![self.generate_maintenance_statement()],
            6 => self.generate_failing_request(),
            7 => self.generate_child_first_inserts(&mut is_atomic),
            9 => self.generate_alteration(),
            _ => vec![self.generate_parameterized_statement()],
        };
        // As in the service, a single statement is atomic only if it is an INSERT, UPDATE or DELETE.
        let grouping = if is_atomic && (statements.len() > 1 || request_type == 0) {
            Grouping::Atomic
        } else {
            Grouping::Independent
        };
        (grouping, statements)
    }

    fn pick_request_type(&mut self) -> u64 {
        let ordinary = self.model.count_tables(|table| table.is_ordinary());
        if ordinary < TABLE_COUNT_TARGET.start {
            return 3;
        }
        self.rng.weighted(&[
            (44, 0),
            (10, 1),
            (18, 2),
            (9, 3),
            (5, 4),
            (3, 5),
            (4, 6),
            (4, 7),
            (6, 8),
            (if self.hazard == SchemaHazard::None { 4 } else { 12 }, 9),
        ])
    }

    /// Updates the schema model if `request` returned errors. Removes the objects that the request would have created,
    /// and any objects that the errors report as missing.
    pub fn record_errors(&mut self, request: &GeneratedRequest, errors: &[String]) {
        if errors.is_empty() {
            return;
        }
        for name in &request.created {
            self.model.remove_object(name);
        }
        for error in errors {
            self.model.remove_missing_object(error);
        }
    }

    /// Returns whether the schema has reached its maximum number of tables.
    pub(super) fn is_schema_full(&self) -> bool {
        self.model.tables.len() >= TABLE_COUNT_TARGET.end + 4
    }

    fn generate_batch(&mut self, is_atomic: &mut bool) -> Vec<Statement> {
        self.record_kind(if *is_atomic { "atomic" } else { "non-atomic" });
        let count = self.rng.between(2, 6);
        let mut statements = Vec::new();
        for _ in 0..count {
            statements.push(match self.rng.below(9) {
                0 => self.generate_select(),
                1 => self.generate_parameterized_statement(),
                _ => self.generate_dml(),
            });
        }
        if self.rng.one_in(5) {
            let position = self.rng.index(statements.len());
            statements[position] = self.generate_failing_statement();
        }
        if self.rng.one_in(6) {
            let position = self.rng.index(statements.len());
            statements.insert(position, Statement::new(self.generate_setting_pragma()));
        }
        statements
    }

    /// Generates a PRAGMA that affects the statements after it.
    ///
    /// The PRAGMA never allows orphaned rows, i.e. rows that violate a foreign key, because SQLite's later handling of
    /// such rows depends on what else is in the transaction. It also never enables recursive triggers, because plain
    /// SQLite has no timeout to stop infinite recursion.
    pub(super) fn generate_setting_pragma(&mut self) -> String {
        self.record_kind("setting");
        let on = *self.rng.pick(&["ON", "OFF"]);
        let name = *self
            .rng
            .pick(&["case_sensitive_like", "ignore_check_constraints", "legacy_alter_table"]);
        format!("PRAGMA {name}={on}")
    }

    /// Generates one SQL string that starts with BEGIN, and commits, rolls back or leaves the transaction open.
    fn generate_transaction(&mut self) -> Statement {
        self.record_kind("transaction");
        let count = self.rng.between(1, 4);
        let texts: Vec<String> = (0..count).map(|_| self.generate_dml().sql).collect();
        let end = *self.rng.pick(&["COMMIT", "COMMIT", "END", "ROLLBACK", "SELECT 1"]);
        Statement::new(format!("BEGIN; {}; {end}", texts.join("; ")))
    }

    /// Generates one SQL string with several statements.
    fn generate_multi_statement(&mut self) -> Statement {
        self.record_kind("multi-statement");
        let count = self.rng.between(2, 4);
        let mut texts: Vec<String> = (0..count).map(|_| self.generate_dml().sql).collect();
        if self.rng.one_in(5) {
            texts.push("INSERT INTO nowhere VALUES(1)".to_owned());
        }
        let mut text = texts.join("; ");
        text += *self.rng.pick(&["", ";", "; -- a remark"]);
        Statement::new(text)
    }

    fn generate_parameterized_statement(&mut self) -> Statement {
        self.record_kind("parameters");
        let Some(table) = self
            .model
            .pick_table(&mut self.rng, |table| table.is_ordinary() && table.parent.is_none())
        else {
            return self.generate_select();
        };
        let columns = table.settable_columns();
        let Some(column) = columns.last() else {
            return self.generate_select();
        };
        let key = table.columns[0].name.clone();
        let sql = if self.rng.one_in(2) {
            format!("UPDATE {} SET {} = :v WHERE {key} > :k", table.name, column.name)
        } else {
            format!("UPDATE {} SET {} = ? WHERE {key} > ?", table.name, column.name)
        };
        let is_named = sql.contains(":v");
        let value = self.parameter_value(column.kind);
        let key = Value::Integer(self.pick_small_integer().cast_signed());
        let mut parameters = if is_named {
            vec![Parameter::named("k", key), Parameter::named("v", value)]
        } else {
            vec![Parameter::positional(value), Parameter::positional(key)]
        };
        if self.rng.one_in(12) {
            parameters.pop();
        }
        Statement {
            sql,
            parameters,
            ..Statement::default()
        }
    }

    fn parameter_value(&mut self, kind: ColumnType) -> Value {
        let small = self.pick_small_integer();
        match kind {
            ColumnType::Integer => Value::Integer(small.cast_signed() - 3),
            ColumnType::Text => Value::Text(format!("bound{small}")),
            ColumnType::Real => Value::Real(small as f64 / 8.0),
            ColumnType::Blob => Value::Blob(vec![small as u8; 3].into()),
            ColumnType::Any => Value::Text(format!("any{small}")),
        }
    }

    fn generate_maintenance_statement(&mut self) -> Statement {
        let small = self.pick_small_integer();
        let table = self.model.pick_table(&mut self.rng, |table| table.is_ordinary());
        let table = table.map_or("audit".to_owned(), |table| table.name);
        match self.rng.below(14) {
            0 | 1 if self.has_vacuum => {
                self.record_kind("vacuum");
                Statement::new("VACUUM")
            }
            2 => {
                self.record_kind("maintenance");
                let target = self.model.pick_table(&mut self.rng, |_| small.is_multiple_of(2));
                Statement::new(format!(
                    "ANALYZE {}",
                    target.map(|table| table.name).unwrap_or_default()
                ))
            }
            3 => {
                self.record_kind("maintenance");
                Statement::new(format!("REINDEX {table}"))
            }
            4 => {
                self.record_kind("pragma");
                Statement::new(format!("PRAGMA user_version = {small}"))
            }
            5 => {
                self.record_kind("pragma");
                Statement::new(format!("PRAGMA application_id = {small}"))
            }
            6 => {
                self.record_kind("pragma");
                let pragma = *self.rng.pick(&["table_info", "table_xinfo", "index_list"]);
                Statement::new(format!("PRAGMA {pragma}({table})"))
            }
            7 => {
                self.record_kind("pragma");
                Statement::new(format!("PRAGMA foreign_key_list({table})"))
            }
            8 => Statement::new(self.generate_setting_pragma()),
            9 if self.foreign_keys => self.generate_drop_with_foreign_keys_off(),
            10 | 11 => {
                self.record_kind("maintenance");
                Statement::new(*self.rng.pick(&SCHEMA_READS))
            }
            _ => {
                self.record_kind("maintenance");
                Statement::new("DELETE FROM audit WHERE id < (SELECT max(id) FROM audit) - 40")
            }
        }
    }

    /// Generates SQL that disables foreign keys, and then drops a parent table followed by its child tables.
    fn generate_drop_with_foreign_keys_off(&mut self) -> Statement {
        self.record_kind("setting");
        let Some(parent) = self.model.pick_table(&mut self.rng, |table| table.has_id_column()) else {
            return Statement::new(self.generate_setting_pragma());
        };
        let mut dropped = vec![parent.name];
        while let Some(child) = self.model.tables.iter().find(|table| {
            let refers = table.parent.as_ref().is_some_and(|parent| dropped.contains(parent));
            refers && !dropped.contains(&table.name)
        }) {
            dropped.push(child.name.clone());
        }
        let drops: Vec<String> = dropped
            .iter()
            .map(|name| format!("DROP TABLE IF EXISTS {name}"))
            .collect();
        for name in &dropped {
            self.model.remove_object(name);
        }
        Statement::new(format!("PRAGMA foreign_keys=OFF; {}", drops.join("; ")))
    }

    fn generate_failing_request(&mut self) -> Vec<Statement> {
        vec![self.generate_failing_statement()]
    }

    /// Returns a statement that is meant to fail, e.g. because of a syntax error, a missing table or a constraint
    /// violation.
    fn generate_failing_statement(&mut self) -> Statement {
        self.record_kind("failing");
        let small = self.pick_small_integer();
        let table = self.model.pick_table(&mut self.rng, |table| table.is_ordinary());
        let table = table.map_or("audit".to_owned(), |table| table.name);
        Statement::new(match self.rng.below(12) {
            0 => "INSERT INTO nowhere VALUES(1)".to_owned(),
            1 => format!("UPDATE {table} SET no_column = {small}"),
            2 => "this is no statement".to_owned(),
            3 => "CREATE TEMP VIEW passing AS SELECT 1".to_owned(),
            4 => "BEGIN".to_owned(),
            5 => "SAVEPOINT mine".to_owned(),
            6 => "ATTACH ':memory:' AS other".to_owned(),
            7 => format!("INSERT INTO {table} DEFAULT VALUES RETURNING nothing"),
            8 => format!("INSERT INTO audit(id, what) VALUES({small}, 1), (NULL, 2), ({small}, 3)"),
            9 => "INSERT INTO audit(what) SELECT abs(-9223372036854775808)".to_owned(),
            10 => "INSERT INTO audit(what) SELECT json_extract('{no json', '$')".to_owned(),
            _ => format!("CREATE TABLE {table}(again)"),
        })
    }

    /// Generates statements that insert a child row before its parent row. Sometimes the parent row is not inserted at
    /// all.
    fn generate_child_first_inserts(&mut self, is_atomic: &mut bool) -> Vec<Statement> {
        let parent = self.model.pick_table(&mut self.rng, |table| table.parent.is_some());
        let Some(child) = parent else {
            return vec![self.generate_dml()];
        };
        self.record_kind("deferred foreign key");
        *is_atomic = !self.rng.one_in(3);
        let parent = child.parent.clone().unwrap_or_default();
        let column = child.columns.iter().find(|column| column.name.starts_with('p'));
        let column = column.map_or("p".to_owned(), |column| column.name.clone());
        let id = 1000 + self.pick_small_integer();
        let mut statements = Vec::new();
        if self.rng.one_in(2) {
            statements.push(Statement::new("PRAGMA defer_foreign_keys = ON"));
        }
        statements.push(Statement::new(format!(
            "INSERT INTO {}({column}) VALUES({id})",
            child.name
        )));
        if self.rng.one_in(2) {
            statements.push(Statement::new(
                "INSERT INTO audit(what) VALUES('between child and parent')",
            ));
        }
        if !self.rng.one_in(3) {
            statements.push(Statement::new(format!(
                "INSERT OR IGNORE INTO {parent}(id) VALUES({id})"
            )));
        }
        statements
    }
}
