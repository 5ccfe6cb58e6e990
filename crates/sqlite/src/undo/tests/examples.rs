//! Tests each conflict and refusal, and the traps that the oracle does not generate.

use common::responses::undo::{ConflictKind, UndoDetail};

use crate::undo::UndoOptions;
use crate::undo::row::decode_conflict;
use crate::undo::tests::Database;

const TICKETS: &str = "
    CREATE TABLE t(id INTEGER PRIMARY KEY, name UNIQUE ON CONFLICT REPLACE, low, high, CHECK(low <= high));
    CREATE TABLE c(t REFERENCES t ON DELETE CASCADE, body);
    INSERT INTO t VALUES(1, 'a', 5, 9), (2, 'b', 5, 9), (3, 'c', 5, 9);
    INSERT INTO c VALUES(2, 'of b'), (3, 'of c');
    CREATE VIRTUAL TABLE f USING fts5(name);";
pub(super) const SELECT_COMMENTS: &str = "SELECT id || name || ' ' || body FROM t JOIN c ON t=id ORDER BY id";
pub(super) const DELETE: &str = "DELETE FROM t WHERE id=3";
pub(super) const INSERT: &str = "INSERT INTO t(name) VALUES('new')";

/// Applies `setup` after [`TICKETS`], and then `entries`, of which the first is to be undone.
fn start(setup: &str, entries: &[&str], flags: &str) -> Database {
    start_selected(setup, entries, &[0], flags)
}

/// Like [`start`], but the entries at the positions `selected` are to be undone.
pub(super) fn start_selected(setup: &str, entries: &[&str], selected: &[usize], flags: &str) -> Database {
    let options = UndoOptions {
        assigns_new_ids: flags.contains("--new-ids"),
        skips_conflicts: flags.contains("--skip-conflicts"),
        excepted: flags.split("--except ").skip(1).map(str::to_owned).collect(),
    };
    let mut database = Database::new("UTF-8");
    database.execute(&format!("{TICKETS}{setup}")).unwrap();
    database.select(selected.iter().copied(), options);
    for sql in entries {
        database.execute(sql).unwrap();
    }
    database
}

#[track_caller]
pub(super) fn assert_refused(mut database: Database, text: &str) {
    let reason = database.plan().err().unwrap_or_default();
    assert!(reason.contains(text), "expected {text:?} in {reason:?}");
}

#[track_caller]
pub(super) fn assert_undone(mut database: Database, query: &str, expected: &[&str]) {
    let mut plan = database.plan().unwrap();
    database.commit(&mut plan).unwrap();
    assert_eq!(database.query(query), expected);
}

#[test]
fn every_conflict_code_is_decoded_exactly() {
    let unknown = ConflictKind::Unknown as i64;
    for code in 0..unknown {
        assert_eq!(decode_conflict(code).unwrap() as i64, code);
    }
    assert!(decode_conflict(unknown).is_err());
}

#[test]
fn conflicts_name_the_rows_and_the_flag() {
    let check = |entries: &[&str], text| assert_refused(start("", entries, ""), text);
    let update = "UPDATE t SET low=0 WHERE id=3";
    check(&[DELETE, INSERT], "1 row in t with a reused ID (id=3)");
    check(&[DELETE, INSERT], "add --new-ids");
    check(
        &[update, "UPDATE t SET low=0.0", update],
        "changed since (id=3); to continue, add --skip-conflicts",
    );
    check(&[update, DELETE, "INSERT INTO t VALUES(3, 'c', 0, 9)"], "deleted since");
    check(&[DELETE, "INSERT INTO t VALUES(3, 'c', 5, 9)"], "already put back");
    check(
        &["DELETE FROM c", "INSERT INTO c VALUES(3, 'of c')"],
        "already put back",
    );
    check(&[update, "UPDATE t SET high=1 WHERE id=3"], "violating a constraint");
    check(&[DELETE, "UPDATE t SET name='c' WHERE id=1"], "violating a constraint");
    check(&["DELETE FROM c", DELETE], "missing or replaced parent");
    check(&["DELETE FROM c", DELETE, INSERT], "missing or replaced parent");
    check(&[INSERT, "INSERT INTO c VALUES('4', '')"], "new children");
    check(
        &[INSERT, "CREATE TABLE d(t REFERENCES t); INSERT INTO d VALUES(4)"],
        "new children",
    );
    let leave_orphan = format!("PRAGMA foreign_keys=OFF; INSERT INTO c VALUES(3, 'of new'); {DELETE}");
    check(&[DELETE, INSERT, &leave_orphan], "new children");
}

#[test]
fn uncertain_entries_are_refused_whatever_the_flags() {
    let check = |entries: &[&str], text| assert_refused(start("", entries, "--new-ids --skip-conflicts"), text);
    check(&["DELETE FROM c; ALTER TABLE c ADD x"], "DDL");
    check(&["DROP TABLE c"], "DDL");
    check(&["UPDATE t SET id=9 WHERE id=1"], "referenced key in t");
    check(&["UPDATE t SET low=low"], "changed no rows");
    check(&["DELETE FROM c; INSERT INTO f VALUES('x')"], "add --except f");
    check(&["DELETE FROM c", "ALTER TABLE t ADD x"], "replaced table t");
    check(
        &[DELETE, "CREATE UNIQUE INDEX i ON c(t)", "DROP INDEX i"],
        "replaced table c",
    );
    check(
        &[
            DELETE,
            "DROP TABLE c; CREATE TABLE c(t REFERENCES t ON DELETE CASCADE, body)",
        ],
        "replaced table c",
    );
    check(&["UPDATE c SET body=''", "VACUUM"], "VACUUM");
    assert_refused(start("", &[DELETE], "--except typo"), "names typo");
    assert_refused(
        start("CREATE TABLE g(a, b AS (a) REFERENCES t)", &[DELETE], ""),
        "generated",
    );
}

#[test]
fn unrelated_schema_changes_do_not_count() {
    let entries = [
        DELETE,
        "ANALYZE",
        "CREATE INDEX i ON c(t)",
        "CREATE TABLE t_old AS SELECT * FROM t",
        "DROP TABLE t_old",
        "VACUUM",
    ];
    assert_undone(start("", &entries, ""), SELECT_COMMENTS, &["2b of b", "3c of c"]);
}

#[test]
fn triggers_that_cannot_revert_a_virtual_table_need_an_exception() {
    let mixed = "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO f VALUES(1); INSERT INTO c VALUES(1, ''); END";
    let one_sided = "CREATE TRIGGER g AFTER DELETE ON t BEGIN DELETE FROM f WHERE rowid=old.id; END";
    for (trigger, text) in [(mixed, "writes both c and"), (one_sided, "would not restore")] {
        assert_refused(start(trigger, &[DELETE], ""), text);
        assert_undone(
            start(trigger, &[DELETE], "--except F"),
            SELECT_COMMENTS,
            &["2b of b", "3c of c"],
        );
    }
    let protection = "CREATE TRIGGER g BEFORE INSERT ON c BEGIN SELECT raise(ROLLBACK, 'closed'); END";
    assert_refused(start(protection, &[DELETE], ""), "closed");
}

#[test]
fn running_triggers_keep_their_conflict_clauses() {
    let trigger = "CREATE TRIGGER g AFTER UPDATE ON c BEGIN REPLACE INTO f(rowid, name) VALUES(new.t, new.body); END";
    assert_undone(
        start(trigger, &["UPDATE c SET body=''"], ""),
        "SELECT name FROM f",
        &["of b", "of c"],
    );
}

#[test]
fn new_ids_exceed_skipped_ids_and_the_autoincrement_counter() {
    let entries = ["DELETE FROM t WHERE id>1", "INSERT INTO t(name) VALUES('c')"];
    assert_undone(
        start("", &entries, "--new-ids --skip-conflicts"),
        SELECT_COMMENTS,
        &["4b of b"],
    );
    let setup = "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO a VALUES(1, 1)";
    let entries = [
        "DELETE FROM a",
        "INSERT INTO a VALUES(1, 2); UPDATE sqlite_sequence SET seq=70",
    ];
    assert_undone(start(setup, &entries, "--new-ids"), "SELECT id FROM a", &["1", "71"]);
}

#[test]
fn identical_child_of_another_parent_was_not_put_back() {
    let entries = [DELETE, INSERT, "INSERT INTO c VALUES(3, 'of c')"];
    assert_undone(
        start("", &entries, "--new-ids"),
        SELECT_COMMENTS,
        &["2b of b", "3new of c", "4c of c"],
    );
}

#[test]
fn parent_with_surviving_children_is_never_renumbered() {
    let accident = format!("PRAGMA foreign_keys=OFF; {DELETE}");
    assert_refused(start("", &[&accident, INSERT], "--new-ids"), "surviving children");
    let mut database = start("", &[&accident], "--new-ids");
    let mut plan = database.plan().unwrap();
    database.execute(INSERT).unwrap();
    assert!(database.commit(&mut plan).unwrap_err().contains("concurrent write"));
}

#[test]
fn descendants_of_a_skipped_row_are_skipped_at_any_depth() {
    let setup = "CREATE TABLE n(id INTEGER PRIMARY KEY, up REFERENCES n ON DELETE CASCADE, v);
        WITH RECURSIVE r(i) AS (SELECT 1 UNION SELECT i+1 FROM r LIMIT 200) INSERT INTO n SELECT i, nullif(i-1, 0), 0 FROM r";
    let mut database = start(
        setup,
        &["DELETE FROM n; DELETE FROM c", "INSERT INTO n(v) VALUES(1)"],
        "--skip-conflicts",
    );
    assert_eq!(database.plan().unwrap().skipped.len(), 200);
}

#[test]
fn later_entry_and_its_undo_cancel_out_unless_ids_change() {
    for (traffic, cancels_out) in [("UPDATE t SET high=10", true), (INSERT, false)] {
        let mut database = start("", &["UPDATE t SET low=0"], "");
        let mut copy = database.replay();
        let options = UndoOptions {
            assigns_new_ids: true,
            ..UndoOptions::default()
        };
        let second = format!("{DELETE}; UPDATE t SET low=1");
        copy.cause_accident(&second, options).unwrap();
        copy.execute(traffic).unwrap();
        database.execute(&second).unwrap();
        database.execute(traffic).unwrap();
        database.apply(copy.plan().unwrap().entry).unwrap();
        if cancels_out {
            assert_undone(database, "SELECT low || '-' || high FROM t", &["5-10", "5-10", "5-9"]);
        } else {
            assert_refused(database, "deleted since");
        }
    }
}

#[test]
fn writes_after_planning_abort_the_script_or_are_reported() {
    let race = |sql: &str| {
        let mut database = start("", &["DELETE FROM c"], "");
        let mut plan = database.plan().unwrap();
        database.execute(sql).unwrap();
        database.commit(&mut plan)
    };
    assert_eq!(race(INSERT), Ok(Vec::new()));
    assert_eq!(race("create /* plain */ index i on c(t)"), Ok(Vec::new()));
    for sql in [DELETE, "ALTER TABLE t ADD x"] {
        assert!(race(sql).unwrap_err().contains("pause writes to t,"), "{sql}");
    }
    let details = race(&format!("{DELETE}; {INSERT}")).unwrap();
    let [UndoDetail::Raced(row)] = &details[..] else {
        panic!("{details:?}")
    };
    assert_eq!(
        (row.kind, row.before["body"].as_str()),
        (ConflictKind::MissingParent, "'of c'")
    );
}

#[test]
fn values_keep_their_types_and_bytes() {
    let setup = r#"CREATE TABLE "a ""b"(v AS (1), k TEXT COLLATE NOCASE, x, r REAL, PRIMARY KEY(k COLLATE BINARY)) WITHOUT ROWID;
        INSERT INTO "a ""b" VALUES('a', CAST(x'd8d84141ffff' AS TEXT), 1), ('A', 'é' || char(0) || 'z', 2), ('b', '', 9e999),
            ('B', x'', NULL), ('c', 9007199254740993, 0), ('C', CAST(x'fffe4141' AS TEXT), 0), ('d', -0.0, 0);
        ALTER TABLE "a ""b" ADD added DEFAULT 'ü'"#;
    let query = r#"SELECT concat_ws(' ', k, typeof(x), hex(x), quote(r), added) FROM "a ""b""#;
    for encoding in ["UTF-8", "UTF-16le", "UTF-16be"] {
        for accident in [
            r#"DELETE FROM "a ""b""#,
            r#"UPDATE "a ""b" SET x='ö', r=3, added=NULL"#,
            r#"INSERT INTO "a ""b" VALUES('D', 'ö', 1, zeroblob(3))"#,
        ] {
            println!("{encoding}: {accident}");
            let mut database = Database::new(encoding);
            database.execute(setup).unwrap();
            let expected = database.query(query);
            database.cause_accident(accident, UndoOptions::default()).unwrap();
            assert_undone(database, query, &Vec::from_iter(expected.iter().map(String::as_str)));
        }
    }
}

#[test]
fn later_update_of_another_cell_warns_about_counters() {
    let setup = "CREATE TABLE sums(high, total); INSERT INTO sums VALUES(9, 15), (10, 0);
        CREATE TRIGGER g AFTER UPDATE ON t BEGIN
            UPDATE sums SET total=total-old.low WHERE high=old.high; UPDATE sums SET total=total+new.low WHERE high=new.high;
        END";
    let entries = ["UPDATE t SET low=0", "UPDATE t SET high=10"];
    assert!(start(setup, &entries, "").plan().unwrap().report.warnings[0].contains("stale"));
    let mut database = start(setup, &entries[..1], "");
    let mut plan = database.plan().unwrap();
    assert!(plan.report.warnings.is_empty());
    database.execute(entries[1]).unwrap();
    database.commit(&mut plan).unwrap();
    assert!(plan.report.warnings[0].contains("stale"));
}

#[test]
fn later_write_warns_about_values_that_triggers_select() {
    let check = |body: &str, expected: usize| {
        let setup = format!("CREATE TABLE s(id PRIMARY KEY, n); CREATE TRIGGER g AFTER INSERT ON t BEGIN {body}; END");
        let entries = ["UPDATE t SET low=0", INSERT];
        let warnings = start(&setup, &entries, "").plan().unwrap().report.warnings;
        assert_eq!(warnings.len(), expected, "{body}");

        let mut database = start(&setup, &entries[..1], "");
        let mut plan = database.plan().unwrap();
        assert!(plan.report.warnings.is_empty(), "{body}");
        database.execute(INSERT).unwrap();
        database.commit(&mut plan).unwrap();
        assert_eq!(plan.report.warnings, warnings, "{body}");
    };
    check("UPDATE s SET n=(SELECT max(low) FROM t)", 1);
    check("update or ignore [S] set n=m from (select max(low) m from t)", 1);
    check("INSERT OR REPLACE INTO s SELECT 1, max(low) FROM t", 1);
    check(
        "INSERT INTO s VALUES(1, 0) ON CONFLICT DO UPDATE SET n=(SELECT max(low) FROM t)",
        1,
    );
    check("DELETE FROM s; INSERT INTO s SELECT 1, max(low) FROM t", 1);
    check("UPDATE s SET n=(SELECT unixepoch()) WHERE id IS DISTINCT FROM 1", 0);
    check("UPDATE s SET n=n+1; INSERT INTO s SELECT id, low FROM t", 0);
    check(
        "INSERT INTO s VALUES(0, 'delete'); INSERT INTO s SELECT id, low FROM t",
        0,
    );
    check("UPDATE f SET name=(SELECT name FROM t WHERE id=new.id)", 0);
    check(
        "UPDATE s SET n=unixepoch() WHERE id IN (SELECT low FROM t WHERE id=new.id)",
        0,
    );
    check("UPDATE s SET n=0 WHERE NOT EXISTS(SELECT 1 FROM t WHERE low)", 1);
    check("UPDATE s SET n=0 WHERE (SELECT 1 FROM t WHERE low) IS NULL", 1);
    check("DELETE FROM s WHERE id=0 AND NOT EXISTS(SELECT 1 FROM t WHERE low)", 1);
    check(
        "DELETE FROM s WHERE id NOT IN (SELECT id FROM s ORDER BY id DESC LIMIT 9)",
        0,
    );
    let append = "INSERT INTO s(n) VALUES((SELECT low FROM t WHERE id=new.id))";
    check(&format!("DELETE FROM s WHERE id<=0; {append}"), 0);
    check(&format!("DELETE FROM s WHERE id=new.id; {append}"), 1);
}

#[test]
fn insert_and_delete_triggers_must_revert_each_other() {
    let add = "INSERT INTO f(rowid, name) VALUES(new.id, new.name)";
    let remove = "DELETE FROM f WHERE rowid=old.id";
    let update = "UPDATE f SET name=''";
    let rebuild = "INSERT INTO f(f) VALUES('rebuild')";
    let quoted_rebuild = r#"INSERT INTO f(f) VALUES("rebuild")"#;
    let replace = format!("DELETE FROM f WHERE rowid=new.id; {add}");
    for entry in [INSERT, DELETE] {
        let start_with = |on_insert: &str, on_delete: &str| {
            let triggers = format!(
                "CREATE TRIGGER g AFTER INSERT ON t BEGIN {on_insert}; END;
                 CREATE TRIGGER h AFTER DELETE ON t BEGIN {on_delete}; END"
            );
            start(&triggers, &[entry], "")
        };
        assert_refused(start_with(update, remove), "add --except f");
        assert_refused(start_with(add, update), "add --except f");
        assert_refused(start_with(&replace, update), "add --except f");
        for (on_insert, on_delete) in [
            (add, remove),
            (replace.as_str(), remove),
            (update, update),
            (rebuild, quoted_rebuild),
        ] {
            start_with(on_insert, on_delete).plan().unwrap();
        }
    }
}

#[test]
fn trigger_with_an_unrelated_condition_does_not_revert_a_soft_delete() {
    for add in ["REPLACE", "DELETE FROM f WHERE rowid=old.t; INSERT"] {
        let start_with = |condition: &str| {
            let triggers = format!(
                "CREATE TRIGGER g AFTER UPDATE ON c WHEN new.body='' BEGIN DELETE FROM f WHERE rowid=old.t; END;
                 CREATE TRIGGER h AFTER UPDATE ON c {condition}
                 BEGIN {add} INTO f(rowid, name) VALUES(new.t, new.body); END"
            );
            start(&triggers, &["UPDATE c SET body=''"], "")
        };
        for condition in ["WHEN old.t<>new.t", "WHEN new.body<>'' AND old.t<>new.t"] {
            assert_refused(start_with(condition), "would not restore");
        }
        for condition in ["", "WHEN OLD.[Body]=''"] {
            start_with(condition).plan().unwrap();
        }
    }
}

#[test]
fn update_triggers_must_both_remove_and_add_rows_of_a_virtual_table() {
    let start_with = |body: &str| {
        start(
            &format!("CREATE TRIGGER g AFTER UPDATE ON t BEGIN {body} END"),
            &["UPDATE t SET low=0"],
            "",
        )
    };
    let remove = "DELETE FROM f WHERE rowid=old.id;";
    let add = "INSERT INTO f(rowid, name) VALUES(new.id, new.low);";
    assert_refused(start_with(remove), "add --except f");
    assert_refused(start_with(add), "add --except f");
    let update = "UPDATE f SET name=new.name WHERE rowid=new.id;";
    let next_trigger = "END; CREATE TRIGGER h AFTER UPDATE ON t BEGIN ";
    for body in [
        [remove, "", update],
        [remove, next_trigger, update],
        [update, next_trigger, add],
    ] {
        assert_refused(start_with(&body.concat()), "add --except f");
    }
    let add_missing = "INSERT INTO f(rowid) SELECT new.id WHERE NOT EXISTS(SELECT 1 FROM f WHERE rowid=new.id);";
    for body in [update, &[remove, add, update].concat(), &[update, add_missing].concat()] {
        assert!(start_with(body).plan().unwrap().report.warnings.is_empty(), "{body}");
    }
    let replace = "CREATE TRIGGER g AFTER UPDATE ON c BEGIN REPLACE INTO f(rowid, name) VALUES(new.t, new.body); END";
    assert_undone(
        start(replace, &["UPDATE c SET body=''"], ""),
        "SELECT name FROM f",
        &["of b", "of c"],
    );
    let report = start_with(&format!("{remove}{add}")).plan().unwrap().report;
    assert!(report.notes[0].contains("virtual table f"), "{report:?}");
}

#[test]
fn replacement_remains_if_the_replaced_row_is_skipped() {
    let entries = [
        "REPLACE INTO t(id, name) VALUES(1, 'x'); DELETE FROM c",
        "UPDATE t SET name='a' WHERE id=2",
    ];
    assert_undone(
        start("", &entries, "--skip-conflicts"),
        "SELECT name FROM t ORDER BY id",
        &["x", "a", "c"],
    );
    let entries = ["PRAGMA foreign_keys=OFF; REPLACE INTO t(id, name) VALUES(2, 'x')"];
    assert_refused(start("", &entries, ""), "add --skip-conflicts");
}

#[test]
fn undo_that_skips_every_row_is_refused() {
    assert_refused(
        start("", &[DELETE, INSERT], "--skip-conflicts"),
        "every row would be skipped",
    );
}

#[test]
fn rows_that_are_edited_after_planning_are_skipped_inside_the_write() {
    let edits = format!("UPDATE t SET high=7 WHERE id=2; {DELETE}");
    let mut database = start("", &["UPDATE t SET low=0, high=1"], "--skip-conflicts");
    let mut plan = database.plan().unwrap();
    database.execute(&edits).unwrap();
    let details = database.commit(&mut plan).unwrap();
    let [UndoDetail::Skipped(edited), UndoDetail::Skipped(deleted)] = &details[..] else {
        panic!("{details:?}")
    };
    assert!(edited.kept_columns.is_empty());
    assert_eq!(deleted.kind, ConflictKind::DeletedSince);
    assert_eq!(database.query("SELECT low || high FROM t"), ["59", "07"]);
    assert_eq!(
        (plan.report.tables[0].rows_updated, plan.report.conflicts.len()),
        (1, 2)
    );
    assert_eq!(plan.report.warnings, ["the conflicts are skipped"]);

    for (accident, flags, race, table) in [
        ("UPDATE t SET low=0, high=1", "", edits.as_str(), "t"),
        (
            "UPDATE c SET t=1, body=''",
            "--skip-conflicts",
            "UPDATE c SET body='x'",
            "c",
        ),
        (INSERT, "--skip-conflicts", "INSERT INTO c VALUES(4, '')", "c"),
    ] {
        let mut database = start("", &[accident], flags);
        let mut plan = database.plan().unwrap();
        database.execute(race).unwrap();
        let error = database.commit(&mut plan).unwrap_err();
        assert!(error.contains(&format!("pause writes to {table},")), "{error}");
    }
}

#[test]
fn orphan_returns_unless_a_row_has_taken_its_key() {
    let setup = "PRAGMA foreign_keys=OFF; INSERT INTO c VALUES(4, 'orphan')";
    for accident in ["DELETE FROM c", "UPDATE c SET t=1"] {
        assert_undone(start(setup, &[accident], ""), "SELECT t FROM c", &["2", "3", "4"]);
    }
    let conflict = "1 row in c with a missing or replaced parent";
    assert_refused(start(setup, &["DELETE FROM c", INSERT], ""), conflict);
    let entries = ["DELETE FROM c", INSERT, "DELETE FROM t WHERE id=4"];
    assert_refused(start_selected(setup, &entries, &[0, 2], ""), conflict);
    // The new ID of ticket 3 is 4.
    let accident = format!("DELETE FROM c; {DELETE}");
    assert_refused(start(setup, &[&accident, INSERT], "--new-ids"), conflict);
    let mut database = start(setup, &["DELETE FROM c"], "");
    let mut plan = database.plan().unwrap();
    database.execute(INSERT).unwrap();
    assert!(database.commit(&mut plan).unwrap_err().contains("concurrent write"));
}

#[test]
fn data_migration_remains_recorded() {
    let record = "CREATE TABLE IF NOT EXISTS quorlite_migrations(name); INSERT INTO quorlite_migrations VALUES(1)";
    let migration = format!("{record}; UPDATE t SET low=0");
    let query = "SELECT min(low) FROM t UNION ALL SELECT count(*) FROM quorlite_migrations";
    for (setup, count) in [("", "1"), (record, "2")] {
        let report = start(setup, &[&migration], "").plan().unwrap().report;
        assert!(report.notes[0].contains("quorlite_migrations is left alone"));
        assert_undone(start(setup, &[&migration], ""), query, &["5", count]);
    }
    assert_undone(
        start(record, &["DELETE FROM quorlite_migrations"], ""),
        query,
        &["5", "1"],
    );
    assert_refused(
        start("", &[&format!("{migration}; CREATE TABLE IF NOT EXISTS n(x)")], ""),
        "DDL",
    );
}

#[test]
fn changed_ids_that_no_foreign_key_follows_are_reported() {
    let setup = "CREATE TABLE u(id INTEGER PRIMARY KEY, v); INSERT INTO u VALUES(1, 1)";
    let entries = [
        "DELETE FROM u; DELETE FROM c",
        "INSERT INTO u VALUES(1, 2); INSERT INTO c VALUES(1, '')",
    ];
    let preview = start(setup, &entries, "--new-ids").plan().unwrap().report;
    let mut database = start(setup, &entries[..1], "--new-ids");
    let mut plan = database.plan().unwrap();
    assert!(plan.report.warnings.is_empty());
    database.execute(entries[1]).unwrap();
    database.commit(&mut plan).unwrap();
    for report in [preview, plan.report] {
        assert!(report.warnings[0].contains("no foreign key references the IDs of u"));
        assert!(report.notes.concat().contains("rows in c get new hidden row IDs"));
    }
    assert!(
        start("", &[DELETE, INSERT], "--new-ids")
            .plan()
            .unwrap()
            .report
            .warnings
            .is_empty()
    );
}

#[test]
fn copy_is_advised_only_if_it_helps() {
    for (sql, flags, helps) in [
        ("DELETE FROM c; ALTER TABLE c ADD x", "", true),
        ("DELETE FROM c WHERE 0", "", false),
        (DELETE, "--except typo", false),
    ] {
        let reason = start("", &[sql], flags).plan().err().unwrap();
        assert_eq!(reason.contains("--before 2 --suffix"), helps, "{reason}");
    }
}

#[test]
fn preview_shows_three_rows_with_short_values() {
    let setup = "INSERT INTO t VALUES(4, 'd', 5, 9)";
    let report = start(setup, &["UPDATE t SET high=printf('%.99c', 'é')"], "")
        .plan()
        .unwrap()
        .report;
    let expected = [1, 2, 3].map(|id| format!("update id={id}: high='{}... -> 9", "é".repeat(36)));
    assert_eq!(report.tables[0].samples, expected);
}

#[test]
fn rows_that_are_renumbered_after_planning_are_not_skipped() {
    let setup = "CREATE TABLE u(name, v); INSERT INTO u(rowid, name, v) VALUES(2, 'a', 1), (3, 'b', 2), (4, 'c', 3)";
    let run_race = |sql| {
        let mut database = start(setup, &["UPDATE u SET v=0"], "--skip-conflicts");
        let plan = database.plan().unwrap();
        database.execute(sql).unwrap();
        let error = database.apply(plan.entry).err().unwrap_or_default();
        (database.query("SELECT name || v FROM u"), error)
    };
    let (rows, error) = run_race("VACUUM");
    assert_eq!(rows, ["a0", "b0", "c0"]);
    assert!(error.contains("pause writes to u"), "{error}");
    let (rows, error) = run_race("DELETE FROM u WHERE name='b'; INSERT INTO u VALUES('d', 0)");
    assert_eq!(rows, ["a1", "c3", "d0"], "{error}");
}

#[test]
fn copy_is_not_advised_for_an_entry_that_only_added_something() {
    let advises_copy = |entries: &[&str]| start("", entries, "").plan().err().unwrap().contains("--suffix");
    assert!(!advises_copy(&["CREATE INDEX i ON c(t)"]));
    assert!(!advises_copy(&[INSERT, "ALTER TABLE t ADD x"]));
    assert!(advises_copy(&["CREATE INDEX i ON c(t); DELETE FROM c"]));
    assert!(advises_copy(&["ALTER TABLE c DROP body"]));
}

#[test]
fn rebuild_is_advised_only_for_an_index_with_external_content() {
    let setup = "CREATE VIRTUAL TABLE e USING fts5(name, content=t, content_rowid=id)";
    for (table, advice) in [
        ("e", "VALUES('rebuild')"),
        ("f", "docs/operations/undo.md#repair-a-full-text-index"),
    ] {
        let notes = start(setup, &[DELETE], &format!("--except {table}"))
            .plan()
            .unwrap()
            .report
            .notes;
        assert!(notes.last().unwrap().contains(advice), "{notes:?}");
    }
}

#[test]
fn index_with_external_content_is_rebuilt_if_its_triggers_would_not_restore_it() {
    let index = "CREATE VIRTUAL TABLE e USING fts5(name, content=t, content_rowid=id);
        INSERT INTO e(e) VALUES('rebuild');";
    let add = "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO e(rowid, name) VALUES(new.id, new.name);";
    let remove = "CREATE TRIGGER h BEFORE DELETE ON t BEGIN DELETE FROM e WHERE rowid=old.id; END;";
    let direct = format!("DELETE FROM e WHERE rowid=3; {DELETE}");
    for (triggers, entries, is_rebuilt) in [
        (format!("{add} END; {remove}"), &[DELETE][..], false),
        (format!("{add} UPDATE c SET body=body; END; {remove}"), &[DELETE], true),
        (remove.to_owned(), &[DELETE], true),
        (format!("{add} END"), &[&direct], true),
        (String::new(), &[DELETE, "INSERT INTO e(e) VALUES('rebuild')"], true),
        (
            String::new(),
            &["UPDATE t SET name='x' WHERE id=3", "INSERT INTO e(e) VALUES('rebuild')"],
            true,
        ),
        (String::new(), &["UPDATE t SET low=0"], false),
    ] {
        let mut database = start(&format!("{index}{triggers}"), entries, "");
        let mut plan = database.plan().unwrap();
        let note = "the undo rebuilds the full-text index e".to_owned();
        assert_eq!(plan.report.notes.contains(&note), is_rebuilt, "{triggers} {entries:?}");
        database.commit(&mut plan).unwrap();
        assert_eq!(
            database.query("SELECT rowid FROM e('c')"),
            ["3"],
            "{triggers} {entries:?}"
        );
        database
            .execute("INSERT INTO e(e, rank) VALUES('integrity-check', 1)")
            .unwrap();
    }
}

#[test]
fn row_that_a_trigger_had_removed_from_an_index_is_not_indexed_again() {
    for content in ["", ", content=t, content_rowid=id"] {
        let start_with = |condition: &str, flags| {
            let setup = format!(
                "CREATE VIRTUAL TABLE e USING fts5(name{content}); INSERT INTO e(rowid, name) SELECT id, name FROM t;
                 CREATE TRIGGER g AFTER INSERT ON t {condition}
                 BEGIN INSERT INTO e(rowid, name) VALUES(new.id, new.name); END;
                 CREATE TRIGGER h BEFORE DELETE ON t WHEN old.low BEGIN DELETE FROM e WHERE rowid=old.id; END;
                 CREATE TRIGGER hide AFTER UPDATE ON t WHEN NOT new.low BEGIN DELETE FROM e WHERE rowid=old.id; END;
                 UPDATE t SET low=0 WHERE id=3"
            );
            start(&setup, &["DELETE FROM t WHERE id>1"], flags)
        };
        for condition in ["", "WHEN new.name NOT NULL"] {
            assert_refused(
                start_with(condition, ""),
                "rows that trigger hide had removed from the virtual table e",
            );
        }
        let search = "SELECT rowid FROM e('a OR b OR c')";
        assert_undone(start_with("", "--except e"), search, &["1"]);
        assert_undone(start_with("WHEN new.low", ""), search, &["1", "2"]);
    }
}

#[test]
fn later_statements_that_matched_no_rows_are_listed() {
    let listed = [
        "DELETE FROM t WHERE name='c'",
        "DELETE FROM t WHERE name='c'",
        "update or ignore main.\"T\" SET low=0 WHERE id=3",
        "WITH q AS (SELECT 3) DELETE FROM c WHERE t IN q RETURNING body",
    ];
    let others = [
        "UPDATE t SET low=low WHERE id=1",
        "DELETE FROM f WHERE rowid=3",
        "INSERT INTO t SELECT * FROM t WHERE id=3",
        "BEGIN; DELETE FROM t WHERE id=3; ROLLBACK",
    ];
    let mut database = start("", &[&[DELETE][..], &listed, &others].concat(), "");
    let mut plan = database.plan().unwrap();
    let expected = Vec::from_iter((3..).zip(listed).map(|(index, sql)| format!("entry {index}: {sql}")));
    assert_eq!(plan.report.unmatched_statements, expected);

    for _ in 0..98 {
        database.execute(DELETE).unwrap();
    }
    database.commit(&mut plan).unwrap();
    assert_eq!(
        plan.report.unmatched_statements[100..],
        ["2 more statements in later entries"]
    );
    assert_eq!(plan.report.warnings.len(), 1, "{:?}", plan.report.warnings);
}
