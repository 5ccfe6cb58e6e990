//! Tests that the content of a forbidden table never affects a query's result or error.
//!
//! The tests generate every combination of a join form and a way to name a table, and run each query on two databases
//! that differ only in the forbidden tables.

use std::sync::Arc;

use common::grants::TableGrants;
use protocol::request::Statement;

use super::reader::{Fixture, run_query};
use crate::read::reader::QueryOptions;

/// Tables that no client may read.
const INTERNAL_TABLES: [&str; 2] = ["sqlite_quorlite_keys", "sqlite_quorlite_replies"];
/// Ordinary, indexed, WITHOUT ROWID and virtual tables that the restricted user may not read.
const UNLISTED_TABLES: [&str; 4] = ["staff", "indexed_staff", "keyed_staff", "text_staff"];

/// Templates for referring to a table in a FROM clause. `#` is replaced by the table name. For each table, the database
/// has the views `over_#` and `joined_#`.
const SOURCES: [&str; 6] = [
    "#",
    "main.# AS pet2",
    "(#)",
    "over_#",
    "joined_#",
    "(SELECT v FROM pet JOIN # USING(v))",
];

/// Templates for joining the allowed table `pet` with another table. `@` is replaced by one of the [`SOURCES`].
const JOINS: [&str; 13] = [
    "pet JOIN @ USING(v)",
    "pet LEFT JOIN @ USING(v)",
    "pet RIGHT JOIN @ USING(v)",
    "pet FULL JOIN @ USING(v)",
    "pet CROSS JOIN @ USING(v)",
    "@ JOIN pet USING(v)",
    "pet NATURAL JOIN @",
    "pet NATURAL LEFT JOIN @",
    "@ NATURAL FULL JOIN pet",
    "pet, @",
    "pet WHERE EXISTS (SELECT 1 FROM (SELECT pet.v) JOIN @ USING(v))",
    "pet WHERE v IN (SELECT * FROM @)",
    "(SELECT value AS v FROM json_each('[1,2]')) AS pet JOIN @ USING(v)",
];

/// Templates for complete queries. `$` is replaced by one of the [`JOINS`].
const QUERIES: [&str; 5] = [
    "SELECT pet.v FROM $",
    "SELECT count(*) FROM $",
    "WITH c AS MATERIALIZED (SELECT pet.v FROM $) SELECT * FROM c",
    "SELECT abs(-9223372036854775807 - pet.v) FROM $",
    "SELECT 0 UNION ALL SELECT (SELECT max(pet.v) FROM $)",
];

/// Creates a database in which the forbidden tables contain `values`.
fn create_database(values: &str) -> Fixture {
    let fixture = Fixture::new();
    let run = |sql: &str| fixture.writer.execute_batch(sql).unwrap();
    run("DROP TABLE pet; CREATE TABLE pet(v); INSERT INTO pet VALUES(1), (2);
         CREATE TABLE toy(v); INSERT INTO toy VALUES(2);
         CREATE TABLE staff(v); CREATE TABLE indexed_staff(v UNIQUE);
         CREATE TABLE keyed_staff(v PRIMARY KEY) WITHOUT ROWID; CREATE VIRTUAL TABLE text_staff USING fts4(v);
         PRAGMA writable_schema=ON; CREATE TABLE sqlite_quorlite_keys(v);
         CREATE TABLE sqlite_quorlite_replies(v); PRAGMA writable_schema=OFF");
    for table in forbidden_tables() {
        run(&format!("INSERT INTO {table} VALUES {values}"));
    }
    for table in forbidden_tables().chain(["toy"]) {
        run(&format!(
            "CREATE VIEW over_{table} AS SELECT v FROM {table};
             CREATE VIEW joined_{table} AS SELECT pet.v FROM pet NATURAL JOIN {table}"
        ));
    }
    fixture
}

fn forbidden_tables() -> impl Iterator<Item = &'static str> {
    INTERNAL_TABLES.into_iter().chain(UNLISTED_TABLES)
}

fn has_error(lines: &[String]) -> bool {
    lines.iter().any(|line| line.starts_with('!'))
}

fn generate_queries(table: &str) -> Vec<Statement> {
    let joins = JOINS
        .iter()
        .flat_map(|join| SOURCES.map(|source| join.replace('@', source)));
    let queries = joins.flat_map(|join| QUERIES.map(|query| query.replace('$', &join).replace('#', table)));
    queries.map(Statement::new).collect()
}

/// Returns the options of a user who may read `pet`, `toy`, `json_each` and all views.
fn restricted_options() -> QueryOptions {
    let views = forbidden_tables()
        .chain(["toy"])
        .flat_map(|table| [format!("over_{table}"), format!("joined_{table}")]);
    let tables = Arc::new(TableGrants::for_reading(
        views.chain(["pet", "toy", "json_each"].map(String::from)),
    ));
    QueryOptions {
        tables: Some(tables),
        ..QueryOptions::default()
    }
}

#[test]
fn forbidden_content_never_changes_a_result() {
    let databases = ["(1)", "(2), (3)"].map(create_database);
    let unrestricted = INTERNAL_TABLES.map(|table| (table, QueryOptions::default()));
    for (table, options) in forbidden_tables()
        .map(|table| (table, restricted_options()))
        .chain(unrestricted)
    {
        let mut readers = databases.each_ref().map(Fixture::open_reader);
        for query in test_size::sample(5, generate_queries(table)) {
            let [first, second] = readers
                .each_mut()
                .map(|reader| run_query(reader, std::slice::from_ref(&query), &options));
            assert_eq!(first, second, "{}", query.sql);
        }
    }
}

#[test]
fn allowed_tables_can_be_joined_in_every_form() {
    let database = create_database("(1)");
    let queries = generate_queries("toy");
    let expected = run_query(&mut database.open_reader(), &queries, &QueryOptions::default());
    assert!(
        !expected
            .iter()
            .any(|line| line.starts_with('!') && line != "! integer overflow"),
        "{expected:?}"
    );
    assert_eq!(
        run_query(&mut database.open_reader(), &queries, &restricted_options()),
        expected
    );
}

#[test]
fn cached_statement_is_authorized_again_after_its_view_changes() {
    let database = create_database("(1)");
    let mut reader = database.open_reader();
    let mut query = |sql: &str| run_query(&mut reader, &[Statement::new(sql)], &QueryOptions::default());
    assert_eq!(query("SELECT * FROM joined_toy")[1], "2");
    let redefine =
        "DROP VIEW joined_toy; CREATE VIEW joined_toy AS SELECT pet.v FROM pet NATURAL JOIN sqlite_quorlite_keys";
    database.writer.execute_batch(redefine).unwrap();
    assert_eq!(
        query("SELECT * FROM joined_toy"),
        ["! not authorized to read table sqlite_quorlite_keys"]
    );
    assert_eq!(
        query("SELECT 1 FROM (SELECT 1 AS pgno) NATURAL JOIN sqlite_dbpage"),
        ["! no such table: sqlite_dbpage"]
    );
}

#[test]
fn implicit_join_is_checked_in_a_schema_without_views() {
    let fixture = Fixture::new();
    fixture
        .writer
        .execute_batch("PRAGMA writable_schema=ON; CREATE TABLE sqlite_quorlite_keys(id); PRAGMA writable_schema=OFF")
        .unwrap();
    for sql in [
        "SELECT 1 FROM pet NaTuRaL JOIN sqlite_quorlite_keys",
        "SELECT 1 FROM pet JOIN sqlite_quorlite_keys/**/UsInG(id)",
    ] {
        let lines = run_query(
            &mut fixture.open_reader(),
            &[Statement::new(sql)],
            &QueryOptions::default(),
        );
        assert_eq!(lines, ["! not authorized to read table sqlite_quorlite_keys"], "{sql}");
        let control = [Statement::new(sql.replace("sqlite_quorlite_keys", "pet AS other"))];
        let lines = run_query(&mut fixture.open_reader(), &control, &QueryOptions::default());
        assert!(!has_error(&lines), "{sql}: {lines:?}");
    }
}

#[test]
fn forbidden_table_cannot_be_read_indirectly() {
    let databases = ["(1)", "(2), (3)"].map(create_database);
    // `toy` is the control, which shows that the queries fail only because of the table.
    for table in forbidden_tables().chain(["toy"]) {
        let mut options = restricted_options();
        let index_tables = ["", "_data", "_idx", "_docsize", "_config"].map(|suffix| format!("search{suffix}"));
        let listed = options
            .tables
            .iter()
            .flat_map(|tables| tables.names().map(String::from));
        options.tables =
            Some(TableGrants::for_reading(listed.chain(index_tables).chain(["content".to_owned()])).into());
        let setup = format!(
            "DROP TABLE IF EXISTS search; DROP VIEW IF EXISTS content;
             CREATE VIEW content AS SELECT pet.v AS rowid, pet.v FROM pet JOIN {table} USING(v);
             CREATE VIRTUAL TABLE search USING fts5(v, content=content)"
        );
        for database in &databases {
            database.writer.execute_batch(&setup).unwrap();
        }
        for template in [
            "SELECT v FROM search",
            "SELECT value FROM json_each((SELECT json_group_array(pet.v) FROM pet NATURAL JOIN #))",
            "WITH RECURSIVE pet(v) AS (SELECT 1 UNION SELECT pet.v + 1 FROM pet JOIN # USING(v)) SELECT v FROM pet",
            "SELECT v FROM pet WHERE v IN #",
            "SELECT v FROM pet LIMIT (SELECT count(*) FROM #)",
            "SELECT pet.v FROM pet JOIN # ON 1",
        ] {
            let query = [Statement::new(template.replace('#', table))];
            let [first, second] = databases
                .each_ref()
                .map(|db| run_query(&mut db.open_reader(), &query, &options));
            assert_eq!(first, second, "{}", query[0].sql);
            assert_eq!(has_error(&first), table != "toy", "{}: {first:?}", query[0].sql);
        }
    }
}

#[test]
fn explain_and_statistics_reveal_nothing_about_unlisted_tables() {
    let fixture = Fixture::new();
    let setup = "CREATE TABLE staff(name UNIQUE, pin DEFAULT 'hidden' CHECK(pin <> 'hidden check'));
         INSERT INTO staff VALUES('hidden key', 1);
         CREATE TRIGGER g AFTER INSERT ON staff BEGIN SELECT 'hidden trigger'; END;
         CREATE TABLE toy(name); CREATE TRIGGER h AFTER INSERT ON toy BEGIN INSERT INTO staff(name) VALUES(1); END;
         ANALYZE";
    fixture.writer.execute_batch(setup).unwrap();
    let options = QueryOptions {
        tables: Some(TableGrants::for_reading(["toy", "sqlite_stat4"]).into()),
        ..QueryOptions::default()
    };
    let query = |sql: &str| run_query(&mut fixture.open_reader(), &[Statement::new(sql)], &options);
    for sql in [
        "EXPLAIN INSERT INTO staff(name) VALUES(1)",
        "EXPLAIN QUERY PLAN INSERT INTO staff(name) VALUES(1)",
        "EXPLAIN INSERT INTO toy VALUES(1)",
        "EXPLAIN UPDATE staff SET pin = 1",
        "EXPLAIN DELETE FROM staff",
        "EXPLAIN REINDEX",
        "EXPLAIN ANALYZE",
        "SELECT 1; EXPLAIN INSERT INTO staff(name) VALUES(1)",
        "EXPLAIN SELECT 1 FROM (SELECT 1 AS pin) JOIN staff USING(pin)",
        "SELECT CAST(sample AS TEXT) FROM sqlite_stat4",
        "SELECT 1 FROM (SELECT x'00' AS sample) JOIN sqlite_stat4 USING(sample)",
    ] {
        let lines = query(sql);
        assert!(
            matches!(&lines[..], [error] if error.starts_with('!')),
            "{sql}: {lines:?}"
        );
        let control = run_query(
            &mut fixture.open_reader(),
            &[Statement::new(sql)],
            &QueryOptions::default(),
        );
        assert!(!has_error(&control), "{sql}: {control:?}");
    }
    for sql in ["EXPLAIN SELECT * FROM toy", "EXPLAIN QUERY PLAN SELECT * FROM toy"] {
        assert!(!query(sql).iter().any(|line| line.starts_with('!')), "{sql}");
    }
}

#[test]
fn listed_virtual_tables_can_be_searched() {
    let fixture = Fixture::new();
    let setup = "CREATE VIRTUAL TABLE docs USING fts5(body); INSERT INTO docs VALUES('hello world');
         CREATE VIRTUAL TABLE words USING fts5vocab(docs, row);
         CREATE VIRTUAL TABLE notes USING fts4(body); INSERT INTO notes VALUES('hello');
         CREATE VIRTUAL TABLE boxes USING rtree(id, low, high); INSERT INTO boxes VALUES(7, 1, 3)";
    fixture.writer.execute_batch(setup).unwrap();
    let query = |sql: &str, tables: &str| {
        let options = QueryOptions {
            tables: Some(TableGrants::for_reading(tables.split_whitespace()).into()),
            ..QueryOptions::default()
        };
        run_query(&mut fixture.open_reader(), &[Statement::new(sql)], &options)
    };
    let listed = "docs docs_data docs_idx docs_content docs_docsize docs_config words
         notes notes_content notes_segments notes_segdir notes_docsize notes_stat
         boxes boxes_node boxes_rowid boxes_parent";
    for (sql, row) in [
        ("SELECT body FROM docs WHERE docs MATCH 'hello'", "hello world"),
        (
            "SELECT highlight(docs, 0, '[', ']') FROM docs('wor*') ORDER BY rank",
            "hello [world]",
        ),
        ("SELECT min(term) FROM words", "hello"),
        ("SELECT body FROM notes WHERE notes MATCH 'hello'", "hello"),
        ("SELECT id FROM boxes WHERE low < 2", "7"),
    ] {
        let lines = query(sql, listed);
        assert_eq!(lines[1..], [row, "."], "{sql}: {lines:?}");
        assert!(has_error(&query(sql, "pet")), "{sql}");
    }
    assert_eq!(query("PRAGMA data_version", listed), ["! disallowed pragma"]);
}

#[test]
fn visible_index_query_grants_no_access_to_any_table() {
    let fixture = create_database("(1)");
    let setup = "PRAGMA writable_schema=ON; CREATE TABLE sqlite_quorlite(idx); PRAGMA writable_schema=OFF;
         INSERT INTO sqlite_quorlite VALUES(42)";
    fixture.writer.execute_batch(setup).unwrap();
    let options = QueryOptions {
        transaction: true,
        tables: Some(TableGrants::for_reading(["pet"]).into()),
        ..QueryOptions::default()
    };
    let statements = [
        Statement::visible_index_query(),
        Statement {
            sql: "SELECT v FROM staff".to_owned(),
            ..Statement::visible_index_query()
        },
        Statement::new(Statement::VISIBLE_INDEX_SQL),
    ];
    let lines = run_query(&mut fixture.open_reader(), &statements, &options);
    assert_eq!([&lines[1], &lines[4]], ["42", "42"], "{lines:?}");
    assert!(
        matches!(&lines[6..], [error] if error.contains("sqlite_quorlite")),
        "{lines:?}"
    );
}

#[test]
fn restricted_reader_counts_ctes_without_gaining_tables() {
    let database = create_database("(1)");
    let views = "CREATE VIEW constants AS SELECT 1 UNION SELECT 2; CREATE VIEW kinds AS SELECT v FROM pet GROUP BY v";
    database.writer.execute_batch(views).unwrap();
    let mut reader = database.open_reader();
    let mut run = |sql: &str| run_query(&mut reader, &[Statement::new(sql)], &restricted_options());
    let expected = run("SELECT count(*) FROM pet");
    assert!(!has_error(&expected), "{expected:?}");
    for sql in [
        "WITH c AS (SELECT v FROM pet GROUP BY v) SELECT count(*) FROM c",
        "WITH c AS MATERIALIZED (SELECT v FROM toy) SELECT count(*) FROM c, c d, pet",
        "WITH staff AS (SELECT v FROM pet GROUP BY v) SELECT count(*) FROM staff",
        "WITH RECURSIVE c(n) AS (SELECT 1 UNION SELECT 2 FROM c) SELECT count(*) FROM c",
    ] {
        assert_eq!(run(sql), expected, "{sql}");
    }
    for table in forbidden_tables().chain(["constants", "kinds", "sqlite_schema", "dbstat", "pragma_table_list"]) {
        for template in [
            "SELECT count(*) FROM #",
            "WITH c AS (SELECT 1 FROM # GROUP BY 1) SELECT count(*) FROM c",
            "WITH # AS (SELECT v FROM pet GROUP BY v) SELECT count(*) FROM #, main.#",
            "SELECT (WITH # AS (SELECT v FROM pet GROUP BY v) SELECT count(*) FROM #), count(*) FROM #",
        ] {
            let sql = template.replace('#', table);
            assert!(has_error(&run(&sql)), "{sql}");
        }
    }
}
