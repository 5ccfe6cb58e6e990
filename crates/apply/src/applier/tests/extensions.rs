//! Tests that each entry runs with the extensions enabled by the entries before it (invariant D3).

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;

use protocol::entry::{ClusterSettings, CommandAction, ExtensionId, ExtensionSet, SettingsChange};
use protocol::request::{ClientKey, KeyOrigin};

use super::{Fixture, command_entry, first_statement_error, make_execute_request, make_write_entry, with_key};

const INSERT_UUID: &str = "INSERT INTO t VALUES(uuid())";

fn built_in_extension(name: &str) -> ExtensionId {
    ExtensionId {
        name: name.to_owned(),
        hashes: BTreeMap::new(),
    }
}

fn initial_settings_action() -> CommandAction {
    CommandAction::Settings(ClusterSettings::default())
}

fn set_extensions_action(extensions: Vec<ExtensionId>) -> CommandAction {
    CommandAction::ChangeSettings(SettingsChange {
        extensions: Some(ExtensionSet { extensions }),
        ..SettingsChange::default()
    })
}

#[test]
fn entry_uses_the_extensions_enabled_before_it() {
    let mut fixture = Fixture::new();
    // All entries are in one batch.
    let batch = [
        command_entry(1, initial_settings_action()),
        make_write_entry(2, make_execute_request(&["CREATE TABLE t(a)"])),
        make_write_entry(3, make_execute_request(&[INSERT_UUID])),
        command_entry(
            4,
            set_extensions_action(vec![built_in_extension("uuid"), built_in_extension("vec")]),
        ),
        make_write_entry(5, make_execute_request(&[INSERT_UUID])),
        make_write_entry(
            6,
            make_execute_request(&[
                "CREATE VIRTUAL TABLE v USING vec0(a float[2])",
                "INSERT INTO v(a) VALUES('[1, 2]')",
            ]),
        ),
        command_entry(7, set_extensions_action(vec![])),
        make_write_entry(8, make_execute_request(&[INSERT_UUID])),
        make_write_entry(9, make_execute_request(&["DELETE FROM v"])),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    let errors: Vec<_> = replies.iter().map(first_statement_error).collect();
    let no_uuid = Some("no such function: uuid");
    assert_eq!(
        errors,
        [
            None,
            None,
            no_uuid,
            None,
            None,
            None,
            None,
            no_uuid,
            Some("no such module: vec0")
        ]
    );
    fixture.reopen();
    let replies = fixture.applier().apply(&[
        command_entry(10, set_extensions_action(vec![built_in_extension("vec")])),
        make_write_entry(11, make_execute_request(&["DELETE FROM v"])),
        make_write_entry(12, make_execute_request(&[INSERT_UUID])),
    ]);
    let errors: Vec<_> = replies
        .unwrap()
        .iter()
        .map(|reply| first_statement_error(reply).map(str::to_owned))
        .collect();
    assert_eq!(errors, [None, None, no_uuid.map(str::to_owned)]);
    fixture.reopen();
    assert_eq!(
        fixture.applier().applied().settings.unwrap().extensions,
        [built_in_extension("vec")]
    );
}

#[test]
fn missing_extension_pauses_apply() {
    let mut fixture = Fixture::new();
    let library = ExtensionId {
        name: "rot13.so".to_owned(),
        hashes: BTreeMap::from([(sqlite::connection::extensions::platform(), "0f".to_owned())]),
    };
    let batch = [
        command_entry(1, initial_settings_action()),
        make_write_entry(2, make_execute_request(&["CREATE TABLE t(a)"])),
        command_entry(3, set_extensions_action(vec![library])),
        make_write_entry(4, make_execute_request(&["INSERT INTO t VALUES(1)"])),
    ];
    let mut replies = Vec::new();
    let error = fixture.applier().apply_prefix(&batch, &mut replies).unwrap_err();
    assert!(
        error.is_retryable() && error.to_string().contains("rot13.so"),
        "{error}"
    );
    assert_eq!((replies.len(), fixture.next_index()), (3, 4));
    fixture.reopen();
    let write = make_write_entry(4, make_execute_request(&["INSERT INTO t VALUES(1)"]));
    assert!(
        fixture
            .applier()
            .apply(&[write])
            .is_err_and(|error| error.is_retryable())
    );
    // If the extension is permanently lost, an operator can still change the enabled set.
    let batch = [
        command_entry(4, set_extensions_action(vec![])),
        make_write_entry(5, make_execute_request(&["INSERT INTO t VALUES(1)"])),
    ];
    let replies = fixture.applier().apply(&batch).unwrap();
    assert_eq!(first_statement_error(&replies[1]), None);
}

/// A power loss can destroy one WAL frame and leave the later frames intact. Reapplying the entry writes an identical
/// frame, so SQLite would treat the stale frames after it as committed when the process reopens the database.
#[test]
fn stale_wal_frames_after_a_lost_frame_are_discarded() {
    let mut fixture = Fixture::new();
    let batches = [
        command_entry(1, initial_settings_action()),
        make_write_entry(2, make_execute_request(&["CREATE TABLE t(a)"])),
        make_write_entry(3, make_execute_request(&["INSERT INTO t VALUES(1)"])),
        command_entry(4, set_extensions_action(vec![built_in_extension("uuid")])),
        make_write_entry(5, make_execute_request(&["INSERT INTO t VALUES(2)"])),
        make_write_entry(6, make_execute_request(&["INSERT INTO t VALUES(3)"])),
    ];
    let apply = |fixture: &mut Fixture, from: usize| {
        for batch in &batches[from..] {
            fixture.applier().apply(std::slice::from_ref(batch)).unwrap();
        }
    };
    fixture.applier().apply(&batches[..2]).unwrap();
    let lost_at = fixture.wal_bytes();
    apply(&mut fixture, 2);
    let content = fixture.content_hash();

    fixture.applier = None;
    let wal = fixture.generations.current().database().with_extension("sqlite-wal");
    let wal = OpenOptions::new().write(true).open(wal).unwrap();
    wal.write_all_at(&[0; 64], lost_at).unwrap();
    fixture.reopen();
    assert_eq!(fixture.next_index(), 3);
    apply(&mut fixture, 2);

    assert_eq!((fixture.next_index(), fixture.content_hash()), (7, content));
}

/// The node then enters quarantine. A stopped applier could not install the database from a resync.
#[test]
fn change_of_extensions_that_reads_a_corrupt_page_does_not_stop_the_applier() {
    for corrupt_text in ["CREATE TABLE price", "key-body"] {
        let mut fixture = Fixture::new();
        let key = KeyOrigin::Client(ClientKey {
            key: "k".to_owned(),
            // SQLite stores this integer as the same eight bytes.
            body_hash: u64::from_be_bytes(*b"key-body"),
            ..ClientKey::default()
        });
        let batch = [
            command_entry(1, initial_settings_action()),
            make_write_entry(2, with_key(make_execute_request(&["CREATE TABLE price(value)"]), key)),
        ];
        fixture.applier().apply(&batch).unwrap();
        fixture.flip_text_in_wal(corrupt_text);

        let change = command_entry(3, set_extensions_action(vec![built_in_extension("uuid")]));
        let error = fixture.applier().apply(&[change]).unwrap_err();
        assert!(error.is_corrupt_page(), "{corrupt_text}: {error}");
        assert!(!fixture.applier().is_stopped(), "{corrupt_text}");
    }
}
