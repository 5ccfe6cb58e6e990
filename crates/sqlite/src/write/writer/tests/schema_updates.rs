//! Tests that schema statements rarely reload the schema, and still leave the connection like a new one (invariant D3).

use super::Fixture;
use crate::write::inspection;
use crate::write::script::ScriptOutcome;
use crate::write::transaction::WriteTransaction;

/// Queries that reveal the parsed schema: the order of SQLite's hash tables, the planner's estimates, the columns of
/// views, and the tables that the authorizer protects.
const PROBES: &[&str] = &[
    "SELECT name, type, ncol FROM pragma_table_list",
    "SELECT name FROM pragma_index_list('t')",
    "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a=1",
    "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a IN (1, 2, 3) AND b>1",
    "EXPLAIN QUERY PLAN SELECT * FROM t WHERE b=1",
    "EXPLAIN QUERY PLAN SELECT * FROM t",
    "SELECT * FROM v",
    "SELECT * FROM f",
];

/// Statements whose effect on the parsed schema differs from loading their definitions, and some for which it does not.
const SCENARIOS: &[&[&str]] = &[
    &[
        "CREATE TABLE t(a UNIQUE, b, c REFERENCES t(a), UNIQUE(b, c) ON CONFLICT REPLACE)",
        "CREATE INDEX tb ON t(b) WHERE b>0",
        "CREATE VIEW v AS SELECT * FROM t, later",
        "CREATE TABLE later AS SELECT 1 AS x",
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END",
        "CREATE TABLE IF NOT EXISTS t(z)",
    ],
    &["CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, b)"],
    &["CREATE TABLE customer(a INTEGER PRIMARY KEY AUTOINCREMENT)"],
    &["CREATE TABLE t(a, b, PRIMARY KEY(a, a)) WITHOUT ROWID"],
    &[
        "ANALYZE sqlite_schema",
        "INSERT INTO sqlite_stat1 VALUES('T', NULL, '50'), (CAST(x'740078' AS TEXT), 'tb', '9000 3000')",
        "CREATE TABLE t(a, b)",
        "CREATE INDEX tb ON t(b)",
    ],
    &[
        "CREATE TABLE t(a, b); CREATE TABLE other(a); ANALYZE sqlite_schema",
        "INSERT INTO sqlite_stat1 VALUES('other', 'tb', '9000 3000')",
        "CREATE INDEX tb ON t(b)",
    ],
    &[
        "CREATE TABLE t(a, b); INSERT INTO t VALUES(1, 2); ANALYZE",
        "CREATE INDEX tb ON t(b) INCLUDE (a)",
    ],
    &[
        "CREATE TABLE t(a, b); CREATE VIEW v AS SELECT DISTINCT a FROM t LIMIT 5",
        "SELECT * FROM t LEFT JOIN v USING(a)",
    ],
    &[
        "CREATE TABLE v(a, b); CREATE INDEX tb ON v(b); INSERT INTO v VALUES(1, 2), (3, 2); ANALYZE",
        "ALTER TABLE v RENAME TO t",
        "CREATE VIEW v AS SELECT * FROM t",
    ],
    &["CREATE VIEW v AS SELECT * FROM json_each", "CREATE TABLE json_each(x)"],
    &[
        "CREATE VIEW v AS SELECT * FROM fts3tokenize",
        "CREATE TABLE fts3tokenize(x)",
    ],
    &["CREATE VIEW v AS SELECT 1 FROM (SELECT 1 AS idx) JOIN sqlite_quorlite_replies USING(idx)"],
    &["CREATE VIRTUAL TABLE f USING fts4(content=t)", "CREATE TABLE t(a, b)"],
    &[
        "CREATE VIRTUAL TABLE f USING fts3(a)",
        "CREATE TABLE f_stat(id INTEGER PRIMARY KEY, value)",
    ],
];

impl Fixture {
    fn probe_schema(&mut self) -> Vec<String> {
        let estimates = format!("{:?}", inspection::describe_estimates(&self.writer));
        let results = PROBES.iter().map(|sql| self.request(sql));
        [estimates].into_iter().chain(results).collect()
    }

    fn reload_count(&self) -> u32 {
        self.writer.engine().context.schema.reload_count()
    }

    /// Loads `dump`, and returns the formatted result.
    fn load(&mut self, dump: &str) -> String {
        let mut transaction = WriteTransaction::begin(&mut self.writer).unwrap();
        let ScriptOutcome::Done(executed) = transaction
            .run_script(&mut dump.as_bytes(), 1, 7, Default::default())
            .unwrap()
        else {
            panic!("the transaction was rolled back");
        };
        transaction.commit_and_publish().unwrap().unwrap();
        super::format_reply(&executed.reply)
    }
}

fn make_definitions(number: usize) -> [String; 4] {
    [
        format!(
            "CREATE TABLE t{number}(id INTEGER PRIMARY KEY, likes UNIQUE, p REFERENCES t0 DEFERRABLE INITIALLY DEFERRED)"
        ),
        format!("CREATE INDEX i{number} ON t{number}(p)"),
        format!("CREATE VIEW v{number} AS SELECT * FROM t{number}"),
        format!("CREATE TRIGGER g{number} AFTER DELETE ON t{number} BEGIN SELECT 1; END"),
    ]
}

#[test]
fn connection_is_like_a_new_one_after_each_statement() {
    let mut differences = Vec::new();
    for statements in SCENARIOS {
        let mut running = Fixture::new();
        let mut restarted = Fixture::new();
        for sql in *statements {
            let result = running.execute(sql);
            assert_eq!(result, restarted.execute(sql));
            restarted = restarted.reopen();
            let probes = running.probe_schema().into_iter().zip(restarted.probe_schema());
            differences.extend(probes.filter(|(one, other)| one != other).map(|pair| (sql, pair)));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn connection_is_like_a_new_one_after_a_dump() {
    for statements in SCENARIOS {
        let mut db = Fixture::new();
        let tables: String = (0..30).map(|number| format!("CREATE TABLE x{number}(a);")).collect();
        let drops: String = (0..27).map(|number| format!("DROP TABLE x{number};")).collect();
        db.load(&format!("{tables}{drops}{};", statements.join(";\n")));
        assert_eq!(db.probe_schema(), db.reopen().probe_schema(), "{statements:?}");
    }
}

#[test]
fn create_statements_do_not_reload_the_schema() {
    let mut db = Fixture::new();
    db.execute("CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1); ANALYZE");
    let before = db.reload_count();
    for sql in (0..40).flat_map(make_definitions) {
        assert!(!db.execute(&sql).starts_with('!'), "{sql}");
    }
    assert_eq!(db.reload_count(), before);
    assert_eq!(db.probe_schema(), db.reopen().probe_schema());
}

#[test]
fn number_of_reloads_does_not_depend_on_the_size_of_a_dump() {
    let count_reloads = |tables: usize| {
        let mut dump = "BEGIN; ANALYZE sqlite_schema;\n".to_owned();
        for n in 0..tables {
            dump += &format!(
                "DROP VIEW IF EXISTS v{n}; DROP TABLE IF EXISTS t{n}; DROP TABLE IF EXISTS w{n};
                 CREATE TABLE w{n}(a PRIMARY KEY) WITHOUT ROWID;
                 INSERT INTO sqlite_stat1 VALUES('t{n}', 'i{n}', '1000 10');
                 {}; INSERT INTO t{n}(likes) VALUES(1);\n",
                make_definitions(n).join(";\n")
            );
        }
        dump += "COMMIT;";
        let mut db = Fixture::new();
        for _ in 0..2 {
            let result = db.load(&dump);
            assert!(!result.starts_with('!'), "{result}");
        }
        db.reload_count()
    };
    assert_eq!(count_reloads(30), count_reloads(2));
}

#[test]
fn temp_statements_of_a_client_always_reload_the_schema() {
    let create_tables = |count: usize| -> String {
        let define = |n| format!("CREATE TEMP TABLE t{n}(a); CREATE INDEX temp.i{n} ON t{n}(a);");
        (0..count).map(define).collect()
    };
    for run in [Fixture::execute, Fixture::load] {
        let [few, many] = [1, 6].map(|count| {
            let mut db = Fixture::new();
            run(&mut db, &create_tables(count));
            db.reload_count()
        });
        assert!(many >= few + 10, "{few} and {many} reloads");
    }
}

#[test]
fn definitions_that_replace_dropped_ones_are_checked() {
    let mut db = Fixture::new();
    let result = db.load("CREATE TABLE a(x); DROP TABLE a; CREATE TABLE b(x REFERENCES sqlite_quorlite);");
    assert!(result.contains("foreign key"), "{result}");
}
