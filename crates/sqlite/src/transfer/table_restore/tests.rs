//! Tests the plans of table restores, and runs their scripts on a writer that enforces foreign keys.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rusqlite::Connection;

use crate::error::Error;
use crate::generations::GenerationStore;
use crate::open::DatabaseOptions;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::system_tables::{self, ReplicaState};
use crate::transfer::dump::Dump;
use crate::transfer::table_restore::{TableChange, TableRestore, TableRestorePlan};
use crate::write::script::ScriptOutcome;
use crate::write::writer::DatabaseWriter;

const SHOP: &str = "
    CREATE TABLE customers(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE NOCASE);
    CREATE TABLE orders(id INTEGER PRIMARY KEY, customer REFERENCES Customers ON DELETE CASCADE);
    CREATE TABLE items(order_id, line, PRIMARY KEY(order_id, line),
                       FOREIGN KEY(order_id) REFERENCES orders(id) ON DELETE CASCADE) WITHOUT ROWID;
    CREATE TABLE notes(customer REFERENCES customers ON DELETE SET NULL);
    CREATE TABLE reviews(customer REFERENCES customers);
    CREATE TABLE audit(event);
    INSERT INTO customers(name) VALUES('ada'), ('bob'), ('eve');
    INSERT INTO orders VALUES(1, 1), (2, '2');
    INSERT INTO items VALUES(1, 1), (1, 2), (2, 1);
    INSERT INTO notes VALUES(1);
    INSERT INTO reviews VALUES(3);
    CREATE TRIGGER added AFTER INSERT ON customers BEGIN INSERT INTO audit VALUES('added'); END;
    CREATE TRIGGER removed AFTER DELETE ON customers BEGIN INSERT INTO audit VALUES('removed'); END;";

const ACCIDENT: &str = "
    DELETE FROM customers WHERE id=1;
    UPDATE customers SET name='BOB' WHERE id=2;
    INSERT INTO customers(name) VALUES('new');
    INSERT INTO orders VALUES(3, 4);";

struct Database {
    _dir: tempfile::TempDir,
    generations: GenerationStore,
    connection: Connection,
}

impl Database {
    fn new(sql: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let connection = Connection::open(generations.current().database()).unwrap();
        connection.execute_batch("PRAGMA journal_mode=WAL").unwrap();
        system_tables::create(&connection, &ReplicaState::default()).unwrap();
        connection.execute_batch("PRAGMA foreign_keys=ON").unwrap();
        connection.execute_batch(sql).unwrap();
        Self {
            _dir: dir,
            generations,
            connection,
        }
    }

    /// Returns the values of a query with one column, separated by spaces.
    fn query(&self, sql: &str) -> String {
        let sql = format!("WITH q(v) AS ({sql}) SELECT ifnull(group_concat(ifnull(v, 'NULL'), ' '), '') FROM q");
        self.connection.query_row(&sql, [], |row| row.get(0)).unwrap()
    }
}

struct Fixture {
    past: Database,
    current: Database,
}

impl Fixture {
    fn new(setup: &str, later: &str) -> Self {
        Self {
            past: Database::new(setup),
            current: Database::new(&format!("{setup}{later}")),
        }
    }

    fn restore(&self, names: &[&str]) -> Result<TableRestorePlan, Error> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: QueryCancelToken::new(),
        };
        let options = DatabaseOptions {
            foreign_keys: true,
            ..DatabaseOptions::default()
        };
        let past = self.past.generations.current();
        let current = self.current.generations.current();
        let clock = Arc::new(Instant::now);
        let restore = TableRestore::prepare(
            current,
            &options,
            clock.clone(),
            limits.clone(),
            &past.database(),
            &names,
        )?;
        let mut script = Vec::new();
        restore.write_script(Dump::pin(past, &options, clock, limits, &names)?, &mut |chunk| {
            script.extend_from_slice(chunk);
            ControlFlow::Continue(())
        })?;
        let mut writer = DatabaseWriter::open(&current.database(), &options).unwrap();
        writer.begin().unwrap();
        let ScriptOutcome::Done(executed) = writer.run_script(&mut script.as_slice(), 0, 0).unwrap() else {
            panic!("the script was rolled back");
        };
        assert_eq!(executed.reply.outcomes[0].error(), None);
        writer.commit().unwrap().unwrap();
        Ok(restore.plan)
    }
}

fn summarize(changes: &[TableChange]) -> Vec<String> {
    let format = |it: &TableChange| {
        format!(
            "{} +{} ~{} -{}",
            it.name, it.rows_inserted, it.rows_updated, it.rows_deleted
        )
    };
    changes.iter().map(format).collect()
}

fn summarize_violations(plan: &TableRestorePlan) -> Vec<(&str, &str, u64)> {
    let violations = plan.violations.iter();
    violations
        .map(|it| (it.table.as_str(), it.parent.as_str(), it.rows))
        .collect()
}

#[test]
fn restore_runs_no_cascade_and_no_trigger() {
    let fixture = Fixture::new(SHOP, ACCIDENT);
    let plan = fixture.restore(&["CUSTOMERS", "customers"]).unwrap();
    assert_eq!(summarize(&plan.tables), ["customers +1 ~1 -1"]);
    assert_eq!(plan.tables[0].schema_changes, [""; 0]);
    assert_eq!(
        summarize(&plan.child_tables),
        ["notes +0 ~1 -0", "orders +1 ~0 -1", "items +2 ~0 -0"]
    );
    assert_eq!(summarize_violations(&plan), [("orders", "Customers", 1)]);

    let current = &fixture.current;
    assert_eq!(current.query("SELECT id || name FROM customers"), "1ada 2bob 3eve");
    assert_eq!(current.query("SELECT id FROM orders"), "2 3");
    assert_eq!(current.query("SELECT customer FROM notes"), "NULL");
    assert_eq!(current.query("SELECT event FROM audit"), "removed added");
    assert_eq!(
        current.query("SELECT \"table\" FROM pragma_foreign_key_check"),
        "orders"
    );
    // The triggers work again, and the ID of the discarded row is not reused.
    current
        .connection
        .execute_batch("INSERT INTO customers(name) VALUES('next')")
        .unwrap();
    assert_eq!(current.query("SELECT event FROM audit"), "removed added added");
    assert_eq!(current.query("SELECT name || seq FROM sqlite_sequence"), "customers5");
}

#[test]
fn restoring_a_child_without_its_parent_reports_the_orphans() {
    let fixture = Fixture::new(SHOP, ACCIDENT);
    let plan = fixture.restore(&["items"]).unwrap();
    assert_eq!(summarize_violations(&plan), [("items", "orders", 2)]);
    assert_eq!(plan.warnings, [""; 0]);
    assert_eq!(
        fixture.current.query("SELECT count(*) FROM pragma_foreign_key_check"),
        "2"
    );

    let plan = fixture.restore(&["customers", "orders", "notes"]).unwrap();
    assert_eq!((plan.violations, plan.child_tables), (vec![], vec![]));
    assert_eq!(
        fixture.current.query("SELECT count(*) FROM pragma_foreign_key_check"),
        "0"
    );
}

#[test]
fn restore_reverts_the_schema_and_keeps_rowids_and_statistics() {
    let fixture = Fixture::new(
        r#"CREATE TABLE "it's"(rowid, b, twice AS (b * 2)); CREATE INDEX old ON "it's"(b);
           INSERT INTO "it's"(_rowid_, rowid, b) VALUES(7, x'00', 1.0), (9, 'a', 2);
           CREATE TABLE keyed(k TEXT PRIMARY KEY); INSERT INTO keyed(rowid, k) VALUES(5, 'a');
           CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO gone VALUES(3);"#,
        r#"DROP INDEX old; ALTER TABLE "it's" ADD COLUMN c; CREATE UNIQUE INDEX new ON "it's"(c);
           UPDATE "it's" SET b=1 WHERE b=1.0; DROP TABLE gone; ANALYZE;"#,
    );
    let plan = fixture.restore(&["it's", "keyed", "gone"]).unwrap();
    assert_eq!(
        summarize(&plan.tables),
        ["it's +0 ~1 -0", "keyed +0 ~0 -0", "gone +1 ~0 -0"]
    );
    assert_eq!(
        plan.tables[0].schema_changes,
        [
            "redefine table it's",
            "drop index new",
            "drop column c",
            "create index old"
        ]
    );
    assert_eq!(plan.tables[2].schema_changes, ["create table gone"]);
    for sql in [
        r#"SELECT _rowid_ || quote(rowid) || quote(b) || twice FROM "it's""#,
        "SELECT rowid FROM keyed",
        "SELECT name || seq FROM sqlite_sequence",
    ] {
        assert_eq!(fixture.current.query(sql), fixture.past.query(sql));
    }
    assert_eq!(
        fixture
            .current
            .query("SELECT idx FROM sqlite_stat1 WHERE tbl LIKE 'it%'"),
        "old"
    );
}

#[test]
fn table_with_the_maximum_number_of_columns_is_compared() {
    let columns: Vec<String> = (1..2000).map(|number| format!("c{number}")).collect();
    let setup = format!(
        "CREATE TABLE wide(id INTEGER PRIMARY KEY, {}); INSERT INTO wide(id) VALUES(1);",
        columns.join(",")
    );
    let plan = Fixture::new(&setup, "UPDATE wide SET c1999=1")
        .restore(&["wide"])
        .unwrap();
    assert_eq!(summarize(&plan.tables), ["wide +0 ~1 -0"]);
}

#[test]
fn only_ordinary_tables_can_be_restored() {
    let fixture = Fixture::new(
        "CREATE TABLE t(a); CREATE TABLE replaced(a); CREATE VIEW v AS SELECT 1; CREATE VIRTUAL TABLE f USING fts5(a);",
        "CREATE TABLE later(a); DROP TABLE replaced; CREATE VIRTUAL TABLE replaced USING fts5(a);",
    );
    for name in [
        "later",
        "replaced",
        "v",
        "f",
        "f_data",
        "sqlite_quorlite",
        "sqlite_schema",
    ] {
        let error = fixture.restore(&["t", name]).unwrap_err();
        assert!(
            matches!(&error, Error::NoSuchTable { missing, available } if missing == name && available == &["t"]),
            "{error}"
        );
    }
}

#[test]
fn stale_full_text_indexes_are_reported() {
    let fixture = Fixture::new(
        "CREATE TABLE docs(body); CREATE TABLE other(body); CREATE VIEW v AS SELECT rowid, body FROM docs;",
        "CREATE VIRTUAL TABLE direct USING fts5(body, content = 'Docs');
         CREATE VIRTUAL TABLE indirect USING fts5(body, content=v);
         CREATE VIRTUAL TABLE unrelated USING fts5(body, content=other);
         CREATE VIRTUAL TABLE internal USING fts5(content, docs);",
    );
    let warnings = fixture.restore(&["docs"]).unwrap().warnings;
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(warnings[0].contains("index direct;") && warnings[1].contains("index indirect;"));
}

#[test]
fn parent_key_that_is_not_unique_in_the_past_is_reported() {
    for (parent, count) in [
        ("p(k)", 1),
        ("p(k, b, PRIMARY KEY(k, b))", 1),
        ("p(k); CREATE UNIQUE INDEX old ON p(k) WHERE k>0", 1),
        ("p(k); CREATE UNIQUE INDEX old ON p(k COLLATE NOCASE)", 1),
        ("p(k COLLATE NOCASE UNIQUE)", 0),
        ("p(k INTEGER PRIMARY KEY)", 0),
        ("p(k INTEGER PRIMARY KEY) WITHOUT ROWID", 0),
    ] {
        let later = "CREATE UNIQUE INDEX later ON p(k); CREATE TABLE c(a REFERENCES p(K));";
        let fixture = Fixture::new(&format!("CREATE TABLE {parent};"), later);
        let warnings = fixture.restore(&["p"]).unwrap().warnings;
        assert_eq!(warnings.len(), count, "{parent}: {warnings:?}");
    }
}
