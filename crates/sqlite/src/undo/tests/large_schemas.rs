//! Tests undos in databases with many tables, or with wide tables.

use std::time::{Duration, Instant};

use crate::undo::UndoOptions;
use crate::undo::schema::Schema;
use crate::undo::tests::Database;
use crate::undo::tests::examples::{assert_refused, assert_undone, start_selected};
use crate::write::inspection;
use crate::write::writer::DatabaseWriter;

/// The widest table without foreign keys whose rows fit in a staging table.
const COLUMNS_MAX: usize = 996;

fn define_children(count: usize) -> String {
    let children = (0..count).map(|number| {
        format!(
            "CREATE TABLE child{number}(id INTEGER PRIMARY KEY, t REFERENCES t ON DELETE CASCADE);
             INSERT INTO child{number} VALUES(1, 3);"
        )
    });
    Vec::from_iter(children).concat()
}

fn define_wide_table(columns: usize) -> String {
    let others = Vec::from_iter((1..columns).map(|number| format!("c{number}")));
    format!(
        "CREATE TABLE wide(id INTEGER PRIMARY KEY, {}); INSERT INTO wide(id, c1) VALUES(1, 2);",
        others.join(", ")
    )
}

#[test]
fn number_of_reloads_does_not_depend_on_the_number_of_foreign_keys() {
    let count_reloads = |children: usize, entry: &str| {
        let mut database = start_selected(&define_children(children), &[entry], &[0], "");
        let before = database.writer.engine().context.schema.reload_count();
        let mut plan = database.plan().unwrap();
        database.commit(&mut plan).unwrap();
        assert_eq!(database.query("SELECT name FROM t JOIN child1 ON t=t.id"), ["c"]);
        database.writer.engine().context.schema.reload_count() - before
    };
    for entry in ["DELETE FROM t WHERE id=3", "INSERT INTO t(name) VALUES('new')"] {
        assert_eq!(count_reloads(20, entry), count_reloads(2, entry), "{entry}");
    }
}

#[test]
fn connection_is_like_a_new_one_after_an_undo() {
    let setup = format!("{} ANALYZE", define_children(20));
    let mut database = start_selected(&setup, &["DELETE FROM t WHERE id=3"], &[0], "");
    let mut plan = database.plan().unwrap();
    database.commit(&mut plan).unwrap();
    let describe = |writer: &DatabaseWriter| format!("{:?}", inspection::describe_estimates(writer));
    let running = describe(&database.writer);
    let (path, options) = (database.writer.path().to_owned(), database.writer.options().clone());
    drop(database.writer);
    assert_eq!(running, describe(&DatabaseWriter::open(&path, &options).unwrap()));
}

#[test]
fn wide_table_is_undone() {
    let all_columns = Vec::from_iter((1..COLUMNS_MAX).map(|number| format!("c{number}=7")));
    let update = format!("UPDATE wide SET {}", all_columns.join(", "));
    let setup = define_wide_table(COLUMNS_MAX);
    for entry in ["DELETE FROM wide", &update, "INSERT INTO wide(id) VALUES(2)"] {
        let database = start_selected(&setup, &[entry], &[0], "--skip-conflicts");
        assert_undone(database, "SELECT id || c1 || ifnull(c995, '') FROM wide", &["12"]);
    }
}

#[test]
fn too_wide_table_is_named() {
    for columns in [COLUMNS_MAX + 1, 2000] {
        let setup = define_wide_table(columns);
        let entry = "DELETE FROM wide; DELETE FROM c";
        let database = start_selected(&setup, &[entry], &[0], "");
        assert_refused(database, "table wide has too many columns");
        let database = start_selected(&setup, &[entry], &[0], "--except wide");
        assert_undone(database, "SELECT count(*) FROM c", &["2"]);
    }
}

#[test]
fn broken_view_does_not_multiply_the_time_to_read_the_schema() {
    let mut database = Database::new("UTF-8");
    let tables = Vec::from_iter((0..600).map(|number| format!("CREATE TABLE t{number}(a);")));
    database.execute(&tables.concat()).unwrap();
    let measure = |database: &Database| -> Duration {
        let durations = (0..3).map(|_| {
            let started = Instant::now();
            database.writer.without_authorizer(Schema::read).unwrap();
            started.elapsed()
        });
        durations.min().unwrap()
    };
    let before = measure(&database);
    database.execute("CREATE VIEW report AS SELECT * FROM dropped").unwrap();
    let after = measure(&database);
    assert!(after < 10 * before, "{before:?} without the view, {after:?} with it");
    database
        .cause_accident("INSERT INTO t0 VALUES(1)", UndoOptions::default())
        .unwrap();
    assert_undone(database, "SELECT count(*) FROM t0", &["0"]);
}
