//! Tests the plans of table restores, and runs their scripts on a writer that enforces foreign keys.

use std::sync::Arc;
use std::time::{Duration, Instant};

use common::responses::recovery::{TableChange, TableRestorePlan};
use rusqlite::Connection;
use rusqlite::config::DbConfig::SQLITE_DBCONFIG_DEFENSIVE;

use crate::connection::open::DatabaseOptions;
use crate::error::Error;
use crate::read::monitor::QueryCancelToken;
use crate::read::snapshot::SnapshotLimits;
use crate::storage::generations::GenerationStore;
use crate::system_tables;
use crate::system_tables::ReplicaState;
use crate::transfer::table_restore::{TableRestore, TableSelection};
use crate::write::script::ScriptOutcome;
use crate::write::transaction::WriteTransaction;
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
    fn new(encoding: &str, sql: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let generations = GenerationStore::open(dir.path()).unwrap();
        let connection = Connection::open(generations.current().database()).unwrap();
        connection.pragma_update(None, "encoding", encoding).unwrap();
        connection.execute_batch("PRAGMA journal_mode=WAL").unwrap();
        system_tables::create(&connection, &ReplicaState::default()).unwrap();
        connection.execute_batch("PRAGMA foreign_keys=ON").unwrap();
        connection.set_db_config(SQLITE_DBCONFIG_DEFENSIVE, false).unwrap();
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
    excepted: Vec<String>,
}

impl Fixture {
    fn new(setup: &str, later: &str) -> Self {
        Self {
            past: Database::new("UTF-8", setup),
            current: Database::new("UTF-8", &format!("{setup}{later}")),
            excepted: Vec::new(),
        }
    }

    /// Returns the plan and the script.
    fn prepare(&self, names: &[&str]) -> Result<(TableRestorePlan, Vec<u8>), Error> {
        self.prepare_with_suffix(names, "")
    }

    fn prepare_with_suffix(&self, names: &[&str], suffix: &str) -> Result<(TableRestorePlan, Vec<u8>), Error> {
        let selection = TableSelection {
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            suffix: suffix.to_owned(),
            excepted: self.excepted.clone(),
        };
        let limits = SnapshotLimits {
            age_max: Duration::from_secs(60),
            cancel: QueryCancelToken::new(),
        };
        let past = self.past.generations.current().database();
        let current = self.current.generations.current();
        let restore = TableRestore::prepare(current, &options(), Arc::new(Instant::now), limits, &past, &selection)?;
        let mut script = Vec::new();
        restore.write_script(&mut script, &QueryCancelToken::new())?;
        Ok((restore.plan, script))
    }

    /// Runs `script` on the current database, and returns its error message.
    fn run_script(&self, mut script: &[u8]) -> Option<String> {
        let mut writer = DatabaseWriter::open(&self.current.generations.current().database(), &options()).unwrap();
        let mut transaction = WriteTransaction::begin(&mut writer).unwrap();
        let ScriptOutcome::Done(executed) = transaction.run_restore_script(&mut script, 0, 0).unwrap() else {
            panic!("the script was rolled back");
        };
        transaction.commit_and_publish().unwrap().unwrap();
        // The fixture's own connection writes without updating the checksums.
        self.current.generations.current().checksums().stop();
        executed.reply.outcomes[0].error().map(|error| error.message.clone())
    }

    fn restore(&self, names: &[&str]) -> Result<TableRestorePlan, Error> {
        let (plan, script) = self.prepare(names)?;
        assert_eq!(self.run_script(&script), None);
        Ok(plan)
    }

    /// Restores `table`, and checks that there is one warning for each element of `expected`, which it contains.
    #[track_caller]
    fn assert_warnings(&self, table: &str, expected: &[&str]) {
        let warnings = self.restore(&[table]).unwrap().warnings;
        assert_eq!(warnings.len(), expected.len(), "{warnings:#?}");
        for (warning, text) in warnings.iter().zip(expected) {
            assert!(warning.contains(text), "{text}: {warnings:#?}");
        }
    }
}

fn options() -> DatabaseOptions {
    DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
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
    let violations = plan.foreign_key_violations.iter();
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
    assert_eq!((plan.foreign_key_violations, plan.child_tables), (vec![], vec![]));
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
fn only_stale_full_text_indexes_are_rebuilt() {
    let fixture = Fixture::new(
        "CREATE TABLE docs(body); CREATE TABLE other(body); CREATE VIEW v AS SELECT rowid, body FROM docs;",
        "CREATE VIRTUAL TABLE direct USING fts5(body, content = 'Docs');
         CREATE VIRTUAL TABLE indirect USING fts5(body, content=v);
         CREATE VIRTUAL TABLE unrelated USING fts5(body, content=other);
         CREATE VIRTUAL TABLE internal USING fts5(content, docs);",
    );
    let plan = fixture.restore(&["docs"]).unwrap();
    let notes = ["direct", "indirect"].map(|name| format!("the restore rebuilds the full-text index {name}"));
    assert_eq!((plan.warnings, plan.notes), (vec![], notes.to_vec()));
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

const VALUES: &str = r"
    CREATE TABLE t(a, b TEXT, c REAL); CREATE INDEX i ON t(b) -- comment
    ;
    WITH v(x) AS (VALUES (NULL), (''), (x''), ('é😀'), (1), ('1'), (NULL), (x'00ff'), (-0.0), (9e999), (5e-324),
                         (0.30000000000000004), (-9223372036854775808), ('a' || char(0) || 'b'), ('\n' || char(10)))
    INSERT INTO t SELECT x, x, x FROM v;";

#[test]
fn values_are_restored_bit_for_bit_in_every_encoding() {
    // In UTF-16, these are byte order marks, unpaired surrogates and a noncharacter. None is valid UTF-8.
    let invalid_text = "WITH v(x) AS (VALUES (x'fffe4141'), (x'feff4141'), (x'd8d84141'), (x'dcdc'), (x'ffff'))
                        INSERT INTO t(a) SELECT CAST(x AS TEXT) FROM v";
    for encoding in ["UTF-8", "UTF-16le", "UTF-16be"] {
        let fixture = Fixture {
            past: Database::new(encoding, VALUES),
            current: Database::new(encoding, ""),
            excepted: Vec::new(),
        };
        fixture.past.connection.execute_batch(invalid_text).unwrap();
        fixture.assert_warnings("t", &[]);
        for column in ["a", "b", "c"] {
            // `atan2` distinguishes -0.0 from 0.0.
            let value = format!("iif(typeof({column})='real', quote({column}) || atan2({column}, -1), hex({column}))");
            let sql = format!("SELECT rowid || typeof({column}) || {value} FROM t ORDER BY rowid");
            assert_eq!(fixture.current.query(&sql), fixture.past.query(&sql), "{encoding}");
        }
    }
}

#[test]
fn built_in_collations_apply_in_a_utf16_database() {
    let setup = "
        CREATE TABLE Users(name COLLATE NOCASE PRIMARY KEY, code COLLATE RTRIM UNIQUE);
        CREATE TABLE logins(name REFERENCES Users, code REFERENCES Users(code));
        CREATE TRIGGER added AFTER INSERT ON users BEGIN SELECT 1; END;
        INSERT INTO users VALUES('a', 'x'), ('B', 'y'), ('c', 'z'); INSERT INTO logins VALUES('A', 'x ');";
    let fixture = Fixture {
        past: Database::new("UTF-16le", setup),
        current: Database::new("UTF-16le", &format!("{setup} DELETE FROM users WHERE name='c'")),
        excepted: Vec::new(),
    };
    let plan = fixture.restore(&["users"]).unwrap();
    let triggers = "SELECT name FROM sqlite_schema WHERE type='trigger'";
    assert_eq!(fixture.current.query(triggers), "added");
    assert_eq!(summarize(&plan.tables), ["Users +1 ~0 -0"]);
    assert_eq!(summarize_violations(&plan), []);
}

#[test]
fn text_is_converted_if_a_load_has_changed_the_encoding() {
    for (past, current) in [("UTF-8", "UTF-16be"), ("UTF-16le", "UTF-8")] {
        let mut fixture = Fixture {
            past: Database::new(past, VALUES),
            current: Database::new(current, &format!("{VALUES} DELETE FROM t WHERE rowid>3")),
            excepted: Vec::new(),
        };
        assert_eq!(summarize(&fixture.restore(&["t"]).unwrap().tables), ["t +12 ~0 -0"]);
        let sql = "SELECT rowid || quote(a) || quote(b) || quote(c) FROM t ORDER BY rowid";
        assert_eq!(fixture.current.query(sql), fixture.past.query(sql));

        let (_, script) = fixture.prepare(&["t"]).unwrap();
        fixture.current = Database::new(past, "");
        assert!(fixture.run_script(&script).unwrap().contains("was replaced"));
    }
}

#[test]
fn restore_that_cannot_be_exact_changes_nothing() {
    let fixture = Fixture::new(
        "CREATE TABLE t(a); INSERT INTO t VALUES(NULL), (1); CREATE TABLE u(a); PRAGMA writable_schema=ON;
         UPDATE sqlite_schema SET sql='CREATE TABLE t(a NOT NULL ON CONFLICT IGNORE)' WHERE name='t';",
        "INSERT INTO u VALUES(1)",
    );
    let (_, script) = fixture.prepare(&["u", "t"]).unwrap();
    assert_eq!(fixture.run_script(&script).unwrap(), "NOT NULL constraint failed: t.a");
    let (_, script) = fixture.prepare(&["u"]).unwrap();
    assert!(
        fixture
            .run_script(&script[..script.len() - 1])
            .unwrap()
            .contains("malformed")
    );
    assert_eq!(fixture.current.query("SELECT a FROM u"), "1");
}

#[test]
fn statements_that_the_restore_breaks_are_reported() {
    let setup = "CREATE TABLE t(a); CREATE TABLE log(a); CREATE VIEW broken AS SELECT missing FROM t;";
    for (later, expected) in [
        ("", &[][..]),
        (
            "CREATE VIEW v AS SELECT b FROM t",
            &["SELECT statements on v fail with \"no such column: b\""],
        ),
        (
            "CREATE VIEW v AS SELECT \"b\" FROM t",
            &["view v treats the name of a missing column as a string"],
        ),
        (
            "CREATE TRIGGER r AFTER UPDATE OF a ON log BEGIN UPDATE t SET b=1; END",
            &["UPDATE statements on log fail"],
        ),
        (
            "CREATE VIEW v AS SELECT a FROM t; CREATE TRIGGER r INSTEAD OF DELETE ON v BEGIN SELECT b FROM t; END",
            &["DELETE statements on v fail"],
        ),
        (
            "CREATE VIRTUAL TABLE f USING fts5(b, content=t)",
            &["SELECT statements on f fail", "'rebuild'"],
        ),
    ] {
        let expected = [expected, &["changes the definition of t"]].concat();
        let mut fixture = Fixture::new(setup, &format!("ALTER TABLE t ADD COLUMN b; {later}"));
        if later.contains("fts5") {
            assert!(matches!(fixture.prepare(&["t"]), Err(Error::RestoreRefused(_))));
            fixture.excepted.push("f".to_owned());
        }
        fixture.assert_warnings("t", &expected);
    }
    let setup = format!("{setup} CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO log VALUES(new.a); END;");
    Fixture::new(&setup, "DROP VIEW broken; ALTER TABLE log RENAME TO events").assert_warnings(
        "t",
        &[
            "INSERT statements on t fail with \"no such table: main.log\"",
            "does not update events, which trigger r maintains; update its rows",
        ],
    );
    Fixture::new(
        "CREATE TABLE p(a UNIQUE); CREATE TABLE t(a REFERENCES p(a));",
        "ALTER TABLE p RENAME TO q",
    )
    .assert_warnings("t", &["without its parent table p", "changes the definition of t"]);
}

#[test]
fn reverting_a_migration_without_its_history_is_reported() {
    let table = "CREATE TABLE t(a, b);";
    let with_history = format!("{table} CREATE TABLE quorlite_migrations(name);");
    let redefine = "ALTER TABLE t DROP COLUMN b;";
    let record = "CREATE TABLE IF NOT EXISTS quorlite_migrations(name); INSERT INTO quorlite_migrations VALUES('2');";
    let named = &["quorlite_migrations must be restored too"][..];
    for (setup, later, expected) in [
        (table, redefine.to_owned(), &["history table must be restored too"][..]),
        (table, format!("{redefine}{record}"), named),
        (&with_history, redefine.to_owned(), named),
        (&with_history, format!("DROP TABLE t; {record}"), named),
        (&with_history, format!("CREATE INDEX i ON t(a); {record}"), named),
        (&with_history, "DROP TABLE t".to_owned(), &[]),
        (&with_history, format!("INSERT INTO t VALUES(1, 1); {record}"), &[]),
    ] {
        Fixture::new(setup, &later).assert_warnings("t", expected);
    }
    let fixture = Fixture::new(&with_history, &format!("{redefine}{record}"));
    assert_eq!(
        fixture.restore(&["t", "quorlite_migrations"]).unwrap().warnings,
        [""; 0]
    );
}

#[test]
fn rows_that_regain_a_column_count_as_updated() {
    let fixture = Fixture::new(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, email); INSERT INTO t VALUES(1, 'a'), (2, 'b'), (3, 'c');
         CREATE TABLE child(t REFERENCES t, extra); INSERT INTO child VALUES(1, 1);",
        "ALTER TABLE t DROP COLUMN email; ALTER TABLE child DROP COLUMN extra; DELETE FROM t WHERE id=3;",
    );
    let plan = fixture.restore(&["t"]).unwrap();
    assert_eq!(summarize(&plan.tables), ["t +1 ~2 -0"]);
    assert_eq!(summarize(&plan.child_tables), ["child +0 ~0 -0"]);
}

#[test]
fn child_table_is_suggested_only_for_missing_rows_changed_references_or_a_changed_definition() {
    let setup = "CREATE TABLE product(id INTEGER PRIMARY KEY); INSERT INTO product VALUES(1), (2);
        CREATE TABLE site(id INTEGER PRIMARY KEY); INSERT INTO site VALUES(1), (2);
        CREATE TABLE stock(id INTEGER PRIMARY KEY, product REFERENCES Product, site REFERENCES site, sold);
        CREATE TABLE sale(stock REFERENCES stock, price);
        INSERT INTO stock VALUES(1, 1, 1, 0), (2, 1, 1, 0); INSERT INTO sale VALUES(1, 5);";
    for (later, expected) in [
        ("UPDATE stock SET sold=1, site=2; UPDATE sale SET price=6", &[][..]),
        (
            "INSERT INTO stock(product) VALUES(2); CREATE INDEX i ON stock(sold)",
            &[],
        ),
        ("DELETE FROM stock WHERE id=2", &["stock +1 ~0 -0"]),
        ("UPDATE stock SET product=NULL WHERE id=2", &["stock +0 ~1 -0"]),
        ("UPDATE sale SET stock=2", &["sale +0 ~1 -0"]),
        ("ALTER TABLE stock DROP COLUMN sold", &["stock +0 ~0 -0"]),
    ] {
        let (plan, _) = Fixture::new(setup, later).prepare(&["product"]).unwrap();
        assert_eq!(summarize(&plan.child_tables), expected, "{later}");
    }
}

#[test]
fn table_with_the_maximum_number_of_columns_is_restored() {
    let columns = Vec::from_iter((0..2000).map(|number| format!("c{number}"))).join(", ");
    let setup = format!("CREATE TABLE t({columns}); INSERT INTO t(c1999) VALUES('a'), ('b');");
    let fixture = Fixture::new(&setup, "DELETE FROM t");
    fixture.restore(&["t"]).unwrap();
    assert_eq!(fixture.current.query("SELECT c1999 FROM t"), "a b");
}

#[test]
fn preview_reports_a_name_that_is_in_use() {
    let fixture = Fixture::new(
        "CREATE TABLE t(a); CREATE INDEX i ON t(a);",
        "ALTER TABLE t RENAME TO u",
    );
    let (plan, script) = fixture.prepare(&["t"]).unwrap();
    let error = fixture.run_script(&script).unwrap();
    assert!(plan.warnings[0].contains(&error), "{error}: {plan:?}");
}

#[test]
fn tables_that_triggers_maintain_are_reported_with_a_remedy() {
    let mut fixture = Fixture::new(
        "CREATE TABLE t(a); CREATE TABLE totals(n); CREATE TABLE indirect(n); CREATE TABLE only_read(n);
         INSERT INTO totals VALUES(1); INSERT INTO indirect VALUES(1);
         CREATE VIRTUAL TABLE internal USING fts5(a); CREATE VIRTUAL TABLE contentless USING fts5(a, content='');
         CREATE VIRTUAL TABLE external USING fts5(a, content=t); CREATE VIRTUAL TABLE boxes USING rtree(id, x, y);
         CREATE TRIGGER counted AFTER DELETE ON t BEGIN UPDATE TOTALS SET n=(SELECT n FROM only_read); END;
         CREATE TRIGGER nested AFTER UPDATE ON totals BEGIN DELETE FROM indirect; END;
         CREATE TRIGGER searched AFTER INSERT ON t BEGIN
           INSERT INTO internal VALUES(new.a); INSERT INTO contentless VALUES(new.a); INSERT INTO external VALUES(new.a);
         END;",
        "UPDATE totals SET n=2;
         DROP TRIGGER counted; CREATE TRIGGER later AFTER UPDATE OF a ON t BEGIN DELETE FROM boxes; END;",
    );
    for name in ["internal", "contentless", "boxes"] {
        let error = fixture.prepare(&["t"]).unwrap_err().to_string();
        assert!(error.ends_with(&format!("add --except {name}")), "{error}");
        fixture.excepted.push(name.to_uppercase());
    }
    fixture.assert_warnings(
        "t",
        &[
            "totals, which trigger counted maintains; restore that table too",
            "indirect, which trigger nested maintains",
            "internal is left alone; if it is an index, update its rows",
            "contentless is left alone; if it is an index, update its rows",
            "boxes is left alone",
        ],
    );
    let plan = fixture.restore(&["totals", "indirect"]).unwrap();
    assert_eq!((plan.warnings, plan.notes), (vec![], vec![]));
    fixture
        .current
        .connection
        .execute_batch("INSERT INTO indirect VALUES(2)")
        .unwrap();
    let plan = fixture.restore(&["totals"]).unwrap();
    assert_eq!(plan.warnings, [""; 0]);
    assert!(plan.notes[0].contains("indirect, which trigger nested"), "{plan:?}");
}

#[test]
fn index_with_external_content_is_rebuilt() {
    let mut fixture = Fixture::new(
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a); CREATE VIEW v AS SELECT * FROM t WHERE id < 9;
         CREATE VIRTUAL TABLE f USING fts5(a, content=t); CREATE VIRTUAL TABLE old USING fts4(a, content=t);
         CREATE VIRTUAL TABLE viewed USING fts5(a, content=v, content_rowid=id);
         CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO f(rowid, a) VALUES(new.id, new.a); END;
         CREATE TRIGGER removed BEFORE DELETE ON t BEGIN DELETE FROM f WHERE rowid=old.id; END;
         INSERT INTO t VALUES(1, 'tea'), (2, 'tea');",
        "DELETE FROM t; INSERT INTO t VALUES(1, 'milk');",
    );
    let plan = fixture.restore(&["t"]).unwrap();
    assert_eq!((plan.warnings.len(), plan.notes.len()), (0, 3), "{plan:?}");
    for index in ["f", "old", "viewed"] {
        let search = |word| {
            fixture
                .current
                .query(&format!("SELECT rowid FROM {index} WHERE {index} MATCH '{word}'"))
        };
        assert_eq!([search("tea"), search("milk")], ["1 2", ""], "{index}");
    }
    fixture.excepted.push("t".to_owned());
    let error = fixture.prepare(&["t"]).unwrap_err().to_string();
    assert_eq!(error, "--except names t, which is not a virtual table");
}

#[test]
fn index_that_omits_rows_is_not_rebuilt() {
    let add = "INSERT INTO f(rowid, a) SELECT new.rowid, new.a";
    let remove = "DELETE FROM f WHERE rowid=old.rowid";
    for (trigger, is_rebuilt) in [
        (format!("INSERT ON t WHEN NOT new.hidden BEGIN {add}"), false),
        (format!("INSERT ON t BEGIN {add} WHERE NOT new.hidden"), false),
        (format!("UPDATE OF hidden ON t BEGIN {remove}"), false),
        (format!("UPDATE ON t BEGIN {remove}; {add} WHERE NOT new.hidden"), false),
        (format!("UPDATE ON t WHEN old.a <> new.a BEGIN {remove}; {add}"), true),
        (
            format!("INSERT ON t BEGIN {add} FROM t WHERE t.rowid = new.rowid"),
            true,
        ),
    ] {
        let setup = format!(
            "CREATE TABLE t(a, hidden); CREATE VIRTUAL TABLE f USING fts5(a, content=t);
             CREATE TRIGGER g AFTER {trigger}; END;"
        );
        let is_refused = matches!(Fixture::new(&setup, "").prepare(&["t"]), Err(Error::RestoreRefused(_)));
        assert_eq!(is_refused, !is_rebuilt, "{trigger}");
    }
}

#[test]
fn copies_have_the_past_rows_and_no_triggers_or_foreign_keys() {
    let fixture = Fixture::new(
        "CREATE TABLE p(id INTEGER PRIMARY KEY, name VARCHAR(9) UNIQUE, twice AS (id * 2));
         CREATE TABLE c(p ANY REFERENCES p ON DELETE CASCADE, v ANY) STRICT;
         CREATE TABLE w(k INTEGER PRIMARY KEY) WITHOUT ROWID;
         CREATE TRIGGER t AFTER INSERT ON p BEGIN INSERT INTO c VALUES(new.id, '007'); END;
         INSERT INTO p VALUES(5, 'a'); INSERT INTO w VALUES('text');",
        "DELETE FROM p; INSERT INTO p VALUES(6, 'b');",
    );
    let (plan, script) = fixture.prepare_with_suffix(&["p", "c", "w"], "_old").unwrap();
    assert_eq!(
        (plan.tables[0].name.as_str(), plan.tables[0].rows_inserted),
        ("p_old", 1)
    );
    assert_eq!(fixture.run_script(&script), None);
    let current = &fixture.current;
    assert_eq!(
        current.query("SELECT type FROM sqlite_schema WHERE tbl_name GLOB '*_old'"),
        "table table table"
    );
    assert_eq!(
        current.query("SELECT count(*) FROM pragma_foreign_key_list('c_old')"),
        "0"
    );
    assert_eq!(
        current.query("SELECT quote(v) FROM c_old UNION ALL SELECT k FROM w_old"),
        "'007' text"
    );
    let undo = "INSERT INTO p SELECT * FROM p_old WHERE id NOT IN (SELECT id FROM p)";
    current.connection.execute_batch(undo).unwrap();
    assert_eq!(current.query("SELECT id || name FROM p ORDER BY id"), "5a 6b");
    let error = fixture.prepare_with_suffix(&["p"], "_OLD").unwrap_err().to_string();
    assert!(error.contains("p_OLD already exists"), "{error}");
}
