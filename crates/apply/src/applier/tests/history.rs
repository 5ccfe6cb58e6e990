//! Tests that results do not depend on a connection's history. Most tests apply the same entries twice: once on a
//! single connection, and once with a restart in between.

use protocol::request::{RequestKind, WriteRequest};
use sqlite::DatabaseOptions;

use super::{Entry, Fixture, make_execute_request, make_write_entry, make_write_request, without_timings};

/// Applies `before` and then `after`, optionally restarting in between. Returns the replies to `after` and the effect
/// hash.
fn apply_and_summarize(
    options: &DatabaseOptions,
    before: &[WriteRequest],
    after: &[WriteRequest],
    restart: bool,
) -> String {
    let mut fixture = Fixture::with_options(options.clone());
    for write in before {
        fixture.apply_write(write.clone());
    }
    if restart {
        fixture.reopen();
    }
    let replies: Vec<_> = after
        .iter()
        .map(|write| without_timings(fixture.apply_write(write.clone())))
        .collect();
    let effect = fixture.applier().applied().effect;
    format!("{replies:?} {effect}")
}

fn assert_same_after_restart(options: &DatabaseOptions, before: &[WriteRequest], after: &[WriteRequest]) {
    let uninterrupted = apply_and_summarize(options, before, after, false);
    assert_eq!(uninterrupted, apply_and_summarize(options, before, after, true));
}

#[test]
fn manually_edited_statistics_take_effect_immediately() {
    let before = [
        make_execute_request(&["CREATE TABLE t(a, b)"]),
        make_execute_request(&["CREATE INDEX ta ON t(a)"]),
        make_execute_request(&["CREATE INDEX tb ON t(b)"]),
        make_execute_request(&[
            "INSERT INTO t SELECT value%7, value FROM json_each('[1,2,3,4,5,6,7,8,9,10,11,12,13,14]')",
        ]),
        make_execute_request(&["ANALYZE"]),
        make_execute_request(&["DELETE FROM sqlite_stat4"]),
        make_execute_request(&[
            "UPDATE sqlite_stat1 SET stat = CASE idx WHEN 'ta' THEN '1000000 1' ELSE '1000000 500000' END",
        ]),
    ];
    let after = [make_write_request(
        RequestKind::Request,
        &["EXPLAIN QUERY PLAN SELECT * FROM t WHERE a=3 AND b=4"],
    )];
    assert_same_after_restart(&DatabaseOptions::default(), &before, &after);
    let rolled_back = [
        before[..6].to_vec(),
        vec![make_execute_request(&[
            "UPDATE sqlite_stat1 SET stat = CASE idx WHEN 'ta' THEN '1000000 1' ELSE '1000000 500000' END",
            "INSERT INTO nowhere VALUES(1)",
        ])],
    ];
    assert_same_after_restart(&DatabaseOptions::default(), &rolled_back.concat(), &after);
}

#[test]
fn statistics_are_the_same_after_a_schema_change_and_a_restart() {
    let analyzed = [
        make_execute_request(&["CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE, b UNIQUE)"]),
        make_execute_request(&["CREATE INDEX part ON t(id, b) WHERE id > 7"]),
        make_execute_request(&["INSERT INTO t(a, b) VALUES(1, 2), (3, 4), (5, 6), (7, 8)"]),
        make_execute_request(&["CREATE TABLE other(a)"]),
        make_execute_request(&["ANALYZE"]),
    ];
    let after = [make_write_request(
        RequestKind::Request,
        &["EXPLAIN QUERY PLAN SELECT * FROM t WHERE a IN (1, 2, 3)"],
    )];
    for change in [
        "ALTER TABLE other RENAME TO another",
        "ALTER TABLE other RENAME COLUMN a TO b",
        "DROP INDEX part",
        "DROP TABLE other",
        "CREATE INDEX more ON t(b, a)",
        "CREATE TABLE more(a)",
    ] {
        let before = [&analyzed[..], &[make_execute_request(&[change])]].concat();
        assert_same_after_restart(&DatabaseOptions::default(), &before, &after);
    }
}

#[test]
fn defer_foreign_keys_is_scoped_to_its_request() {
    let options = DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    };
    let before = [
        make_execute_request(&["CREATE TABLE p(id INTEGER PRIMARY KEY)"]),
        make_execute_request(&["CREATE TABLE c(p REFERENCES p(id))"]),
    ];
    let child_first = &["INSERT INTO c VALUES(1); INSERT INTO p VALUES(1)"];
    let mut fixture = Fixture::with_options(options);
    for write in before {
        fixture.apply_write(write);
    }
    let index = fixture.next_index();
    let mut non_atomic = make_execute_request(&["PRAGMA defer_foreign_keys=ON", child_first[0]]);
    non_atomic.atomic = false;
    let batch = [
        make_write_entry(index, make_execute_request(&["PRAGMA defer_foreign_keys=ON"])),
        make_write_entry(index + 1, make_execute_request(child_first)),
        make_write_entry(index + 2, non_atomic),
        make_write_entry(
            index + 3,
            make_execute_request(&[
                "PRAGMA defer_foreign_keys=ON",
                "INSERT INTO c VALUES(1)",
                "INSERT INTO p VALUES(1)",
            ]),
        ),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    let errors: Vec<_> = replies.iter().map(super::first_statement_error).collect();
    let violated = Some("FOREIGN KEY constraint failed");
    assert_eq!(errors, [None, violated, violated, None]);
}

/// Returns writes that create and drop many tables. SQLite's internal order of tables depends on how many tables the
/// connection has seen.
fn make_table_churn_writes() -> Vec<WriteRequest> {
    let created = (0..60).map(|n| format!("CREATE TABLE t{n}(a UNIQUE, b REFERENCES nobody(a))"));
    let filled = (0..60).map(|n| format!("INSERT INTO t{n} VALUES(1, 2)"));
    let dropped = (0..60).filter(|n| n % 4 != 0).map(|n| format!("DROP TABLE t{n}"));
    let statements = created.chain(filled).chain(dropped);
    let mut before: Vec<WriteRequest> = statements.map(|sql| make_execute_request(&[&sql])).collect();
    before.push(make_execute_request(&["CREATE TABLE seen(name)"]));
    before
}

#[test]
fn internal_table_order_is_not_observable() {
    for after in [
        "ANALYZE",
        "INSERT INTO seen SELECT name FROM pragma_table_list",
        "INSERT INTO seen SELECT \"table\" FROM pragma_foreign_key_check",
    ] {
        let after = [
            make_execute_request(&[after]),
            make_write_request(RequestKind::Request, &["SELECT rowid, name FROM seen ORDER BY rowid"]),
            make_execute_request(&["CREATE TABLE IF NOT EXISTS sqlite_stat1(tbl, idx, stat)"]),
            make_write_request(
                RequestKind::Request,
                &["SELECT rowid, tbl FROM sqlite_stat1 ORDER BY rowid"],
            ),
        ];
        assert_same_after_restart(&DatabaseOptions::default(), &make_table_churn_writes(), &after);
    }
}

#[test]
fn previously_used_virtual_table_modules_are_not_observable() {
    let before = [
        make_execute_request(&["CREATE TABLE seen(name)"]),
        make_write_request(
            RequestKind::Request,
            &["SELECT count(*) FROM pragma_table_info('seen')"],
        ),
    ];
    let after = [
        make_execute_request(&["INSERT INTO seen SELECT name FROM pragma_module_list ORDER BY name"]),
        make_write_request(RequestKind::Request, &["SELECT name FROM seen"]),
    ];
    assert_same_after_restart(&DatabaseOptions::default(), &before, &after);
}

#[test]
fn rows_rejected_by_foreign_key_do_not_count_as_changes() {
    let options = DatabaseOptions {
        foreign_keys: true,
        ..DatabaseOptions::default()
    };
    let mut fixture = Fixture::with_options(options);
    fixture.execute("CREATE TABLE p(id INTEGER PRIMARY KEY)");
    fixture.execute("CREATE TABLE c(id INTEGER PRIMARY KEY, p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)");
    fixture.execute("INSERT INTO p VALUES(1), (2)");
    let failed = fixture.execute("INSERT INTO c(p) VALUES(7), (8), (9)");
    assert_eq!(
        super::first_statement_error(&failed),
        Some("FOREIGN KEY constraint failed")
    );
    assert_eq!(fixture.query_value("SELECT changes() || ' ' || total_changes()"), "0 2");
    // In autocommit mode, the error from the commit takes precedence over the statement's own error.
    let failed = fixture.execute("INSERT OR FAIL INTO c(id, p) VALUES(1, 7), (1, 8)");
    assert_eq!(
        super::first_statement_error(&failed),
        Some("FOREIGN KEY constraint failed")
    );
    assert_eq!(fixture.query_value("SELECT count(*) FROM c"), "Integer(0)");
    assert_eq!(fixture.query_value("SELECT changes() || ' ' || total_changes()"), "0 2");
}

#[test]
fn fixing_foreign_key_violation_does_not_mask_violation_in_next_entry() {
    let apply = |batches: &[usize]| {
        let mut fixture = Fixture::new();
        for sql in [
            "CREATE TABLE p(id INTEGER PRIMARY KEY)",
            "CREATE TABLE c(p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)",
            "CREATE TABLE d(p REFERENCES p(id) DEFERRABLE INITIALLY DEFERRED)",
            "CREATE TRIGGER t AFTER INSERT ON c BEGIN INSERT OR IGNORE INTO p VALUES(new.p); END",
            "INSERT INTO d VALUES(4)",
        ] {
            fixture.execute(sql);
        }
        // The trigger fixes the existing violation, which makes SQLite's deferred violation counter -1.
        let writes = ["INSERT INTO c VALUES(4)", "INSERT INTO d VALUES(99)"];
        let first = fixture.next_index();
        let entries = (first..).zip(writes.map(|sql| make_execute_request(&["PRAGMA foreign_keys=ON", sql])));
        let entries: Vec<Entry> = entries.map(|(index, write)| make_write_entry(index, write)).collect();
        let mut rest = entries.as_slice();
        for count in batches {
            fixture.applier().apply(&rest[..*count]).unwrap();
            rest = &rest[*count..];
        }
        (fixture.content_hash(), fixture.query_value("SELECT count(*) FROM d"))
    };
    let batched = apply(&[2]);
    assert_eq!(batched, apply(&[1, 1]));
    assert!(batched.1.contains('1'), "{batched:?}");
}
