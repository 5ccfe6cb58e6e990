//! Tests entries other than plain writes, and entry ordering.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use protocol::entry::{ClusterSettings, Command, CommandAction, ExtensionId, SettingsChange};
use protocol::history::{Lineage, Timeline};
use sqlite::WriteTransaction;

use super::{Entry, EntryBody, Fixture, Position, first_statement_error, make_execute_request, make_write_entry};

fn settings_entry(index: u64, settings: ClusterSettings) -> Entry {
    entry_at(
        index,
        EntryBody::Command(Arc::new(Command::new(Some(CommandAction::Settings(settings))))),
    )
}

fn entry_at(index: u64, body: EntryBody) -> Entry {
    Entry {
        position: Position { term: 3, index },
        body,
    }
}

#[test]
fn entry_timestamps_follow_the_leader_clock() {
    let mut fixture = Fixture::new();
    let second = 1_000_000;
    let start = 1_700_000_000 * second;
    let mut time_of = |clock_us: i64| {
        let mut write = make_execute_request(&["CREATE TABLE IF NOT EXISTS t(a)"]);
        write.clock_us = clock_us;
        fixture.apply_write(write);
        fixture.applier().applied().clock_us
    };
    assert_eq!(time_of(start), start);
    // A new leader's clock is slightly behind. Each entry still gets a distinct timestamp.
    assert_eq!(time_of(start - second), start + 1);
    assert_eq!(time_of(start + 1), start + 2);
    assert_eq!(time_of(start + 5), start + 5);
    // A leader's clock was a year ahead. The next leader's timestamps move the database clock back, so that it is not
    // stuck in the future for a year.
    let year = 365 * 24 * 3600 * second;
    assert_eq!(time_of(start + year), start + year);
    assert_eq!(time_of(start + second), start + second);
}

#[test]
fn membership_and_settings_are_stored_and_survive_a_restart() {
    let mut fixture = Fixture::new();
    let settings = ClusterSettings {
        foreign_keys: false,
        extensions: vec![ExtensionId {
            name: "uuid".to_owned(),
            hashes: BTreeMap::new(),
        }],
        auto_backups_off: false,
        captures_changes: true,
        lineage: None,
        last_load_index: 0,
        pauses_writes: false,
        time_zone: None,
        captured_tables: None,
    };
    let membership = Bytes::from_static(b"members");
    let replies = fixture.applier().apply(&[
        entry_at(0, EntryBody::Membership(membership.clone())),
        entry_at(1, EntryBody::Blank),
        settings_entry(2, settings.clone()),
    ]);
    assert_eq!(
        replies.unwrap().iter().map(|reply| reply.index).collect::<Vec<_>>(),
        [0, 1, 2]
    );
    fixture.reopen();
    let applied = fixture.applier().applied();
    assert_eq!(applied.position, Some(Position { term: 3, index: 2 }));
    assert_eq!(applied.membership, Some(membership));
    assert_eq!(applied.membership_at, Some(Position { term: 3, index: 0 }));
    assert_eq!(applied.settings, Some(settings.clone()));

    // Only the first `Settings` entry has an effect.
    let other = ClusterSettings {
        foreign_keys: true,
        ..settings.clone()
    };
    fixture.applier().apply(&[settings_entry(3, other)]).unwrap();
    assert_eq!(fixture.applier().applied().settings, Some(settings));
}

/// Encodes settings as a release would that has a new field in the settings, in the lineage and in each timeline.
fn encode_with_unknown_fields(foreign_keys: bool, end_index: Option<u64>) -> Bytes {
    const UNKNOWN_FIELD: [u8; 3] = [0xc0, 0x3e, 0x01];
    let extend = |known: Vec<u8>| [&known[..], &UNKNOWN_FIELD].concat();
    let timeline = Timeline {
        id: 7,
        term: 2,
        ..Timeline::default()
    };
    let mut lineage = Vec::new();
    prost::encoding::bytes::encode(1, &extend(timeline.encode_to_vec()), &mut lineage);
    let end = Lineage {
        end_index,
        ..Lineage::default()
    };
    lineage.extend(end.encode_to_vec());
    let known = ClusterSettings {
        foreign_keys,
        ..ClusterSettings::default()
    };
    let mut settings = known.encode_to_vec();
    prost::encoding::bytes::encode(7, &extend(lineage), &mut settings);
    extend(settings).into()
}

#[test]
fn unknown_settings_survive_elections_and_changes() {
    let mut fixture = Fixture::new();
    let writer = &mut fixture.applier().database.writer;
    let mut transaction = WriteTransaction::begin(writer).unwrap();
    transaction.state_mut().settings = encode_with_unknown_fields(false, None);
    transaction.commit_and_publish().unwrap().unwrap();
    fixture.reopen();

    let change = CommandAction::ChangeSettings(SettingsChange {
        foreign_keys: Some(true),
        ..SettingsChange::default()
    });
    for (entry, expected) in [
        (
            entry_at(1, EntryBody::Blank),
            encode_with_unknown_fields(false, Some(0)),
        ),
        (
            entry_at(2, EntryBody::Command(Arc::new(Command::new(Some(change))))),
            encode_with_unknown_fields(true, Some(0)),
        ),
    ] {
        fixture.applier().apply(&[entry]).unwrap();
        assert_eq!(fixture.applier().database.writer.committed().settings, expected);
    }
}

#[test]
fn foreign_key_enforcement_follows_cluster_settings_not_node_flag() {
    let mut fixture = Fixture::new();
    let command = |index, action| entry_at(index, EntryBody::Command(Arc::new(Command::new(Some(action)))));
    let change = |index, on| {
        command(
            index,
            CommandAction::ChangeSettings(SettingsChange {
                foreign_keys: Some(on),
                ..SettingsChange::default()
            }),
        )
    };
    let orphan = |index| {
        command(
            index,
            CommandAction::Write(make_execute_request(&["INSERT INTO child VALUES(7)"])),
        )
    };
    let schema = make_execute_request(&[
        "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
        "CREATE TABLE child(p REFERENCES parent(id))",
    ]);
    let settings = ClusterSettings {
        foreign_keys: true,
        ..ClusterSettings::default()
    };
    // Within one batch, each entry sees the settings of the entries before it.
    let batch = [
        settings_entry(1, settings),
        command(2, CommandAction::Write(schema)),
        orphan(3),
        change(4, false),
        orphan(5),
        change(6, true),
        orphan(7),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    let rejected: Vec<u64> = replies
        .iter()
        .filter(|reply| first_statement_error(reply).is_some())
        .map(|reply| reply.index)
        .collect();
    assert_eq!(rejected, [3, 7]);
    // The stored setting survives a restart, even though this node's own `foreign_keys` option is off.
    fixture.reopen();
    let replies = fixture.applier().apply(&[orphan(8)]).unwrap();
    assert!(first_statement_error(&replies[0]).is_some());
    assert!(fixture.applier().applied().settings.unwrap().foreign_keys);
}

#[test]
#[should_panic(expected = "does not follow")]
fn applying_an_entry_twice_panics() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let _ = fixture.applier().apply(&[entry_at(1, EntryBody::Blank)]);
}

#[test]
#[should_panic(expected = "does not follow")]
fn gap_in_the_entries_panics() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let _ = fixture.applier().apply(&[entry_at(3, EntryBody::Blank)]);
}

#[test]
fn vacuum_in_a_batch_is_applied_in_order() {
    let mut fixture = Fixture::new();
    let batch = [
        make_write_entry(1, make_execute_request(&["CREATE TABLE t(a)"])),
        make_write_entry(2, make_execute_request(&["INSERT INTO t VALUES(1)"])),
        make_write_entry(3, make_execute_request(&["VACUUM"])),
        make_write_entry(4, make_execute_request(&["INSERT INTO t VALUES(2)"])),
        make_write_entry(5, make_execute_request(&["INSERT INTO t VALUES(3)", "VACUUM"])),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    assert_eq!(first_statement_error(&replies[2]), None);
    assert_eq!(
        first_statement_error(&replies[4]),
        Some("cannot VACUUM from within a transaction")
    );
    assert_eq!(fixture.query_value("SELECT group_concat(a) FROM t"), "1,2");
}

/// VACUUM runs outside of the transaction that stores its index, so that transaction must also store its timestamp.
#[test]
fn vacuum_advances_the_stored_clock() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let mut vacuum = make_execute_request(&["VACUUM"]);
    vacuum.clock_us += 5_000_000;
    let clock_us = vacuum.clock_us;
    fixture.apply_write(vacuum);
    fixture.reopen();
    assert_eq!(fixture.applier().applied().clock_us, clock_us);
}

#[test]
fn add_column_can_validate_existing_rows() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE s(a INTEGER) STRICT");
    fixture.execute("INSERT INTO s VALUES(1)");
    for sql in [
        "ALTER TABLE s ADD COLUMN b INTEGER DEFAULT 5",
        "ALTER TABLE s ADD COLUMN c INTEGER CHECK(c IS NULL)",
        "ALTER TABLE s ADD COLUMN d TEXT NOT NULL AS ('x' || a)",
    ] {
        assert_eq!(super::first_statement_error(&fixture.execute(sql)), None, "{sql}");
    }
    let rejected = fixture.execute("ALTER TABLE s ADD COLUMN e INTEGER DEFAULT 5 CHECK(e > 5)");
    assert_eq!(super::first_statement_error(&rejected), Some("CHECK constraint failed"));
    for sql in [
        "SELECT * FROM pragma_quick_check",
        "INSERT INTO s(a) SELECT 1 FROM pragma_quick_check('s')",
    ] {
        let rejected = fixture.execute(sql);
        let text = super::first_statement_error(&rejected).unwrap_or_default();
        assert!(text.contains("differs between nodes"), "{sql}: {text}");
    }
}

/// A VACUUM must advance the database clock, because the next leader's clock may be behind.
#[test]
fn clock_does_not_go_backward_after_a_vacuum() {
    let mut fixture = Fixture::new();
    let later = 1_700_000_000_500_000;
    let mut vacuum = make_execute_request(&["VACUUM"]);
    vacuum.clock_us = later;
    fixture.apply_write(vacuum);
    assert_eq!(fixture.applier().applied().clock_us, later);
    assert_eq!(
        fixture.query_value("SELECT unixepoch('subsec') >= 1700000000.5"),
        "Integer(1)"
    );
}

#[test]
fn large_replies_end_the_batch_early() {
    let mut fixture = Fixture::new();
    fixture.execute("CREATE TABLE t(a)");
    let long = |index| {
        make_write_entry(
            index,
            make_execute_request(&["INSERT INTO t VALUES(1) RETURNING zeroblob(10000000)"]),
        )
    };
    let batch: Vec<_> = (2..=6).map(long).collect();
    let mut replies = Vec::new();
    fixture.applier().apply_prefix(&batch, &mut replies).unwrap();
    assert_eq!(replies.len(), 2);
    assert_eq!(
        fixture.applier().applied().position.map(|position| position.index),
        Some(3)
    );
    assert_eq!(fixture.applier().apply(&batch[2..]).unwrap().len(), 3);
}
