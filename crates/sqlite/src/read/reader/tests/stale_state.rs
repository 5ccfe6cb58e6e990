//! Tests that a reused reader never returns stale information that it cached before the database changed.

use protocol::request::Statement;

use super::reader::{Fixture, run_query};
use crate::read::authorizer::SqlClass;
use crate::read::reader::{QueryOptions, Reader};

fn query(reader: &mut Reader, sql: &str) -> String {
    run_query(reader, &[Statement::new(sql)], &QueryOptions::default())[1..].join("|")
}

#[test]
fn description_classification_and_pragmas_use_the_current_schema() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let change = |sql| fixture.writer.execute_batch(sql).unwrap();
    assert_eq!(reader.describe("SELECT * FROM pet").unwrap().names.len(), 4);
    change("ALTER TABLE pet DROP COLUMN nick");
    let names = reader.describe("SELECT * FROM pet").unwrap().names;
    assert_eq!(names, ["id", "weight", "pic"]);
    change("CREATE TABLE t(a); CREATE INDEX i ON t(a)");
    assert_eq!(query(&mut reader, "PRAGMA index_list(t)"), "0 i 0 c 0|.");
    change("CREATE VIEW v AS SELECT 1");
    assert_eq!(reader.classify("DROP VIEW IF EXISTS v"), SqlClass::Write);
}

#[test]
fn description_and_classification_use_triggers() {
    let fixture = Fixture::new();
    let reader = fixture.open_reader();
    let schema = "CREATE VIEW v AS SELECT nick FROM pet;
                  CREATE TRIGGER add_pet INSTEAD OF INSERT ON v BEGIN INSERT INTO pet(nick) VALUES(new.nick); END";
    fixture.writer.execute_batch(schema).unwrap();
    let class = reader.classify("SELECT 1; DROP TRIGGER IF EXISTS add_pet");
    assert_eq!(class, SqlClass::Write);
    reader.describe("INSERT INTO v VALUES(?)").unwrap();
}

#[test]
fn integrity_check_passes_after_a_write_to_a_full_text_table() {
    let fixture = Fixture::new();
    let mut reader = fixture.open_reader();
    let change = |sql| fixture.writer.execute_batch(sql).unwrap();
    change("CREATE VIRTUAL TABLE ft USING fts5(body); INSERT INTO ft VALUES('one')");
    for check in [
        "PRAGMA integrity_check",
        "SELECT * FROM pragma_integrity_check",
        "PRAGMA quick_check",
    ]
    .repeat(2)
    {
        assert_eq!(query(&mut reader, "SELECT body FROM ft('one')"), "one|.");
        change("INSERT INTO ft VALUES('two'); INSERT INTO ft(ft) VALUES('optimize')");
        assert_eq!(query(&mut reader, check), "ok|.", "{check}");
    }
}

#[test]
fn integrity_check_tests_check_constraints() {
    let fixture = Fixture::new();
    let sql = "CREATE TABLE stock(n CHECK(n >= 0)); PRAGMA ignore_check_constraints=ON; INSERT INTO stock VALUES(-5)";
    fixture.writer.execute_batch(sql).unwrap();
    for check in [
        "PRAGMA integrity_check",
        "PRAGMA quick_check(stock)",
        "SELECT * FROM pragma_integrity_check",
    ] {
        let mut reader = fixture.open_reader();
        assert_eq!(query(&mut reader, "SELECT n FROM stock"), "-5|.");
        assert_eq!(query(&mut reader, check), "CHECK constraint failed in stock|.");
        let statements = ["PRAGMA ignore_check_constraints=ON", check].map(Statement::new);
        let lines = run_query(&mut reader, &statements, &QueryOptions::default());
        assert_eq!(lines[3], "ok", "{check}");
    }
}

#[test]
fn connection_setting_applies_to_the_rest_of_the_query() {
    let fixture = Fixture::new();
    let statements = ["PRAGMA foreign_keys=ON", "PRAGMA foreign_keys"].map(Statement::new);
    let lines = run_query(&mut fixture.open_reader(), &statements, &QueryOptions::default());
    assert_eq!(lines[3], "1");
}
