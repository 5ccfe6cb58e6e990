//! Tests undos of several entries, with other writes in between.

use common::responses::undo::ConflictKind;

use crate::undo::UndoOptions;
use crate::undo::tests::examples::{DELETE, INSERT, SELECT_COMMENTS, assert_refused, assert_undone, start_selected};

const COMMENTS: &[&str] = &["2b of b", "3c of c"];
const DECREMENT: &str = "UPDATE t SET low=low-1";

#[test]
fn write_before_the_first_selected_change_of_a_row_is_restored() {
    let traffic = format!("{INSERT}; INSERT INTO c VALUES(4, 'of new'); UPDATE t SET name='B' WHERE id=2");
    for last in ["DELETE FROM t", "DELETE FROM c"] {
        let database = start_selected("", &["DELETE FROM c", &traffic, last], &[0, 2], "");
        assert_undone(database, SELECT_COMMENTS, &["2B of b", "3c of c", "4new of new"]);
    }
}

#[test]
fn write_between_two_changes_of_a_row_is_never_merged() {
    for traffic in ["UPDATE t SET high=7 WHERE id=1", "UPDATE t SET id=0 WHERE id=1"] {
        let start = |flags| start_selected("", &[DECREMENT, traffic, DECREMENT], &[0, 2], flags);
        assert_refused(start(""), "1 row in t changed by another write in between");
        assert_undone(start("--skip-conflicts"), "SELECT low FROM t", &["3", "5", "5"]);
    }
    let entries = [INSERT, "UPDATE t SET low=1", "DELETE FROM t"];
    assert_refused(start_selected("", &entries, &[0, 2], ""), "in between (id=4)");
}

#[test]
fn referenced_key_that_passes_to_another_row_conflicts() {
    let entries = [DELETE, INSERT, "INSERT INTO c VALUES(3, 'of new')", "DELETE FROM t"];
    for (selected, count) in [(&[0, 3][..], 4), (&[0, 1, 3], 3)] {
        let start = || start_selected("", &entries, selected, "--new-ids --skip-conflicts");
        let kinds = Vec::from_iter(start().plan().unwrap().skipped.iter().map(|row| row.kind));
        assert_eq!(kinds, vec![ConflictKind::ReassignedKey; count]);
        assert_undone(start(), SELECT_COMMENTS, &["2b of b"]);
    }
    assert_undone(
        start_selected("", &entries, &[0, 1, 2, 3], ""),
        SELECT_COMMENTS,
        COMMENTS,
    );
}

#[test]
fn two_deleted_rows_can_have_had_the_same_key() {
    let entries = ["DELETE FROM u", "INSERT INTO u VALUES(1, 'new')", "DELETE FROM u"];
    let start = |options, flags| {
        let setup = format!("CREATE TABLE u(id INTEGER PRIMARY KEY, v) {options}; INSERT INTO u VALUES(1, 'old')");
        start_selected(&setup, &entries, &[0, 2], flags)
    };
    assert_refused(start("", ""), "add --new-ids");
    assert_refused(start("WITHOUT ROWID", "--new-ids"), "1 row in u with a reused ID");
    assert_undone(start("", "--new-ids"), "SELECT id || v FROM u", &["1new", "2old"]);
}

#[test]
fn last_deleted_row_keeps_a_text_key() {
    let setup = "CREATE TABLE u(k TEXT COLLATE NOCASE PRIMARY KEY, v);
        INSERT INTO u VALUES('k', 'old'), (NULL, 'x'), (NULL, 'y')";
    let entries = ["DELETE FROM u", "INSERT INTO u VALUES('K', 'new')", "DELETE FROM u"];
    let database = start_selected(setup, &entries, &[0, 2], "--skip-conflicts");
    assert_undone(database, "SELECT v FROM u ORDER BY v", &["new", "x", "y"]);
}

#[test]
fn row_that_was_put_back_with_its_last_values_is_not_duplicated() {
    let entries = ["UPDATE c SET body=''", "DELETE FROM c", "INSERT INTO c VALUES(3, '')"];
    assert_refused(start_selected("", &entries, &[0, 1], ""), "1 row in c already put back");
}

#[test]
fn child_of_a_row_that_does_not_return_conflicts() {
    let entries = [INSERT, "INSERT INTO c VALUES(4, 'of new')", "DELETE FROM t", INSERT];
    assert_refused(
        start_selected("", &entries, &[0, 2], "--new-ids"),
        "missing or replaced parent",
    );
}

#[test]
fn schema_change_matters_only_between_entries_that_changed_rows() {
    let nothing = "UPDATE t SET low=low";
    for obstacle in ["VACUUM", "CREATE TABLE n(x)", "ALTER TABLE u ADD y"] {
        let start = |entries: &[&str]| start_selected("CREATE TABLE u(x)", entries, &[0, 2], "");
        assert_refused(start(&[DELETE, obstacle, DECREMENT]), "between the selected entries");
        assert_undone(start(&[nothing, obstacle, DELETE]), SELECT_COMMENTS, COMMENTS);
        assert_undone(start(&[DELETE, obstacle, nothing]), SELECT_COMMENTS, COMMENTS);
    }
    let entries = [DELETE, "CREATE TABLE n(x)", "INSERT INTO n VALUES(1)"];
    assert_refused(
        start_selected("", &entries, &[0, 2], ""),
        "between the selected entries",
    );
}

#[test]
fn ddl_without_an_effect_is_invisible() {
    for selected in [&[0, 2][..], &[0, 1, 2]] {
        let mut database = start_selected("", &[DELETE], selected, "");
        database.execute("CREATE TABLE IF NOT EXISTS t(x)").unwrap();
        database.execute("DELETE FROM t").unwrap();
        assert_undone(database, SELECT_COMMENTS, COMMENTS);
    }
}

#[test]
fn each_entry_must_have_maintained_the_virtual_tables() {
    // The selected statement is already in the statement cache.
    let direct = "INSERT INTO f VALUES('x')";
    assert_refused(
        start_selected("", &[DELETE, direct, direct], &[0, 2], ""),
        "add --except f",
    );
    assert_undone(
        start_selected("", &[DELETE, direct, DECREMENT], &[0, 2], ""),
        SELECT_COMMENTS,
        COMMENTS,
    );
    // REPLACE does not run delete triggers.
    let setup = "CREATE TRIGGER i AFTER INSERT ON t BEGIN INSERT INTO f VALUES(new.name); END;
        CREATE TRIGGER d AFTER DELETE ON t BEGIN DELETE FROM f WHERE name=old.name; END";
    let entries = [DELETE, "REPLACE INTO t(id, name) VALUES(1, 'x')"];
    assert_refused(start_selected(setup, &entries, &[0, 1], ""), "would not restore");
}

#[test]
fn undone_set_cancels_out_and_cannot_be_selected_again() {
    let start = |selected: &[usize]| {
        let mut database = start_selected("", &[DECREMENT], selected, "");
        let mut copy = database.replay();
        copy.select([0, 1], UndoOptions::default());
        for sql in [DECREMENT, DELETE] {
            copy.execute(sql).unwrap();
            database.execute(sql).unwrap();
        }
        database.apply(copy.plan().unwrap().entry).unwrap();
        database
    };
    assert_undone(start(&[0]), "SELECT low FROM t", &["5", "5", "5"]);
    assert_refused(start(&[0, 2]), "entry 4 was already undone by entry 5");
}
