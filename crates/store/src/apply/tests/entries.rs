//! Tests entries that are no plain writes, and the order of all.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use command::entry::{Action, Command, Extension, Settings, SettingsChange, Skip};
use sqlite::Interrupt;

use super::{Body, Entry, Fixture, Position, action, entry, error_of, execute};
use crate::apply::skip::Skips;

fn settle(index: u64, settings: Settings) -> Entry {
    at(
        index,
        Body::Command(Arc::new(Command::new(Some(Action::Settings(settings))))),
    )
}

fn at(index: u64, body: Body) -> Entry {
    Entry {
        position: Position { term: 3, index },
        body,
    }
}

#[test]
fn time_follows_the_clock_of_the_leader() {
    let mut it = Fixture::new();
    let second = 1_000_000;
    let start = 1_700_000_000 * second;
    let mut time_of = |clock_us: i64| {
        let mut write = execute(&["CREATE TABLE IF NOT EXISTS t(a)"]);
        write.clock_us = clock_us;
        it.write(write);
        it.applier().applied().clock_us
    };
    assert_eq!(time_of(start), start);
    // Another's clock is a little behind: every entry still has a time of its own.
    assert_eq!(time_of(start - second), start + 1);
    assert_eq!(time_of(start + 1), start + 2);
    assert_eq!(time_of(start + 5), start + 5);
    // One that was a year ahead does not give its time to the whole year that follows.
    let year = 365 * 24 * 3600 * second;
    assert_eq!(time_of(start + year), start + year);
    assert_eq!(time_of(start + second), start + second);
}

#[test]
fn memberships_and_settings_are_part_of_the_state() {
    let mut it = Fixture::new();
    let settings = Settings {
        foreign_keys: false,
        extensions: vec![Extension {
            name: "uuid".to_owned(),
            hashes: BTreeMap::new(),
        }],
        sqlite: "3.54.0".to_owned(),
        auto_backups_off: false,
        captures_changes: true,
    };
    let membership = Bytes::from_static(b"members");
    let replies = it.applier().apply(&[
        at(0, Body::Membership(membership.clone())),
        at(1, Body::Blank),
        settle(2, settings.clone()),
    ]);
    assert_eq!(
        replies.unwrap().iter().map(|reply| reply.index).collect::<Vec<_>>(),
        [0, 1, 2]
    );
    it.reopen();
    let applied = it.applier().applied();
    assert_eq!(applied.position, Some(Position { term: 3, index: 2 }));
    assert_eq!(applied.membership, Some(membership));
    assert_eq!(applied.membership_at, Some(Position { term: 3, index: 0 }));
    assert_eq!(applied.settings, Some(settings.clone()));

    let newer = Settings {
        sqlite: "3.55.0".to_owned(),
        ..settings.clone()
    };
    let other = Settings {
        foreign_keys: true,
        ..newer.clone()
    };
    let replies = it
        .applier()
        .apply(&[settle(3, newer.clone()), settle(4, other)])
        .unwrap();
    assert_eq!(replies[0].error, None);
    assert_eq!(replies[1].error.as_ref().unwrap().code, "settings_fixed");
    assert_eq!(it.applier().applied().settings, Some(newer));
}

#[test]
fn foreign_keys_follow_the_log_and_not_the_flag() {
    let mut it = Fixture::new();
    let command = |index, action| at(index, Body::Command(Arc::new(Command::new(Some(action)))));
    let change = |index, on| {
        command(
            index,
            Action::Change(SettingsChange {
                foreign_keys: Some(on),
                ..SettingsChange::default()
            }),
        )
    };
    let orphan = |index| command(index, Action::Write(execute(&["INSERT INTO child VALUES(7)"])));
    let schema = execute(&[
        "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
        "CREATE TABLE child(p REFERENCES parent(id))",
    ]);
    let settings = Settings {
        foreign_keys: true,
        ..Settings::default()
    };
    // One batch: each entry has the settings of those before it.
    let batch = [
        settle(1, settings),
        command(2, Action::Write(schema)),
        orphan(3),
        change(4, false),
        orphan(5),
        change(6, true),
        orphan(7),
    ];
    let replies = it.applier().apply(&batch).unwrap();
    let refused: Vec<u64> = replies
        .iter()
        .filter(|it| error_of(it).is_some())
        .map(|it| it.index)
        .collect();
    assert_eq!(refused, [3, 7]);
    // The flag of this node is off.
    it.reopen();
    let replies = it.applier().apply(&[orphan(8)]).unwrap();
    assert!(error_of(&replies[0]).is_some());
    assert!(it.applier().applied().settings.unwrap().foreign_keys);
}

#[test]
fn a_skipped_entry_has_no_effect() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    it.applier()
        .apply(&[action(2, Action::Skip(Skip { index: 4 }))])
        .unwrap();
    it.reopen();
    it.applier().skips().announce(5);
    let insert = |index| entry(index, execute(&["INSERT INTO t VALUES(1)"]));
    let replies = it
        .applier()
        .apply(&[insert(3), insert(4), insert(5), insert(6)])
        .unwrap();
    let codes: Vec<_> = replies
        .iter()
        .map(|reply| reply.error.as_ref().map(|it| it.code.as_str()))
        .collect();
    assert_eq!(codes, [None, Some("skipped"), Some("skipped"), None]);
    assert_eq!(it.ask("SELECT group_concat(a) FROM t"), "1,1");
}

#[test]
fn what_was_run_cannot_be_skipped_any_more() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    let insert = |index| entry(index, execute(&["INSERT INTO t VALUES(1)"]));
    let skip = |index, of| action(index, Action::Skip(Skip { index: of }));
    it.applier().skips().announce(3);
    it.applier()
        .apply(&[insert(2), insert(3), insert(4), skip(5, 3)])
        .unwrap();
    it.reopen();
    it.applier().apply(&[skip(6, 3)]).unwrap();
    assert_eq!(it.ask("SELECT group_concat(a) FROM t"), "1,1");
    assert!(it.applier().skips().hold(7).is_none(), "applied");
    let error = it.applier().apply(&[skip(8, 4)]).unwrap_err();
    assert!(error.to_string().contains("skip entry 4"), "{error}");
}

#[test]
fn a_skip_that_comes_before_the_commit_undoes_the_entry() {
    let skips = Skips::default();
    skips.attach(7, Interrupt::default());
    skips.announce(9);
    assert!(skips.seal(8, |_| false));
    assert!(!skips.seal(10, |_| false), "9 was run");
    assert!(skips.seal(10, |index| index == 9), "9 was passed over");
    let skips = Arc::new(skips);
    let hold = skips.hold(12);
    assert!(skips.seal(11, |_| false));
    assert!(!skips.seal(12, |_| false), "held");
    drop(hold);
    assert!(skips.seal(12, |_| false), "let go");
}

#[test]
#[should_panic(expected = "does not follow")]
fn an_entry_is_never_applied_twice() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    let _ = it.applier().apply(&[at(1, Body::Blank)]);
}

#[test]
#[should_panic(expected = "does not follow")]
fn an_entry_is_never_left_out() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    let _ = it.applier().apply(&[at(3, Body::Blank)]);
}

#[test]
fn vacuum_in_a_batch_is_applied_in_its_place() {
    let mut it = Fixture::new();
    let batch = [
        entry(1, execute(&["CREATE TABLE t(a)"])),
        entry(2, execute(&["INSERT INTO t VALUES(1)"])),
        entry(3, execute(&["VACUUM"])),
        entry(4, execute(&["INSERT INTO t VALUES(2)"])),
        entry(5, execute(&["INSERT INTO t VALUES(3)", "VACUUM"])),
    ];
    let replies = it.applier().apply(&batch).unwrap();
    assert_eq!(error_of(&replies[2]), None);
    assert_eq!(error_of(&replies[4]), Some("cannot VACUUM from within a transaction"));
    assert_eq!(it.ask("SELECT group_concat(a) FROM t"), "1,2");
}

#[test]
fn columns_are_added_where_sqlite_looks_at_the_rows_first() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE s(a INTEGER) STRICT");
    it.execute("INSERT INTO s VALUES(1)");
    for sql in [
        "ALTER TABLE s ADD COLUMN b INTEGER DEFAULT 5",
        "ALTER TABLE s ADD COLUMN c INTEGER CHECK(c IS NULL)",
        "ALTER TABLE s ADD COLUMN d TEXT NOT NULL AS ('x' || a)",
    ] {
        assert_eq!(super::error_of(&it.execute(sql)), None, "{sql}");
    }
    let refused = it.execute("ALTER TABLE s ADD COLUMN e INTEGER DEFAULT 5 CHECK(e > 5)");
    assert_eq!(super::error_of(&refused), Some("CHECK constraint failed"));
    for sql in [
        "SELECT * FROM pragma_quick_check",
        "INSERT INTO s(a) SELECT 1 FROM pragma_quick_check('s')",
    ] {
        let refused = it.execute(sql);
        let text = super::error_of(&refused).unwrap_or_default();
        assert!(text.contains("differs between nodes"), "{sql}: {text}");
    }
}

/// A leader whose clock stands behind may follow one that had a VACUUM applied (oracle, seed 179561492123 at f486fea).
#[test]
fn the_clock_does_not_go_back_behind_a_vacuum() {
    let mut it = Fixture::new();
    let later = 1_700_000_000_500_000;
    let mut vacuum = execute(&["VACUUM"]);
    vacuum.clock_us = later;
    it.write(vacuum);
    assert_eq!(it.applier().applied().clock_us, later);
    assert_eq!(it.ask("SELECT unixepoch('subsec') >= 1700000000.5"), "Integer(1)");
}

#[test]
fn long_replies_are_handed_out_before_further_entries_are_applied() {
    let mut it = Fixture::new();
    it.execute("CREATE TABLE t(a)");
    let long = |index| {
        entry(
            index,
            execute(&["INSERT INTO t VALUES(1) RETURNING zeroblob(10000000)"]),
        )
    };
    let batch: Vec<_> = (2..=6).map(long).collect();
    let mut replies = Vec::new();
    it.applier().apply_some(&batch, &mut replies).unwrap();
    assert_eq!(replies.len(), 2);
    assert_eq!(it.applier().applied().position.map(|at| at.index), Some(3));
    assert_eq!(it.applier().apply(&batch[2..]).unwrap().len(), 3);
}
