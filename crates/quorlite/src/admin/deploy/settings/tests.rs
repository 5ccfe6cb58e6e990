//! Tests how changes to flags, variables and users are described.

use super::{NodeSettings, describe_differences, parse_users};

fn parse(text: &str) -> NodeSettings {
    NodeSettings::parse([b"QUORLITED_CLUSTER_FLAGS=-fk -node-id=a", text.as_bytes()]).unwrap()
}

#[test]
fn only_effective_changes_are_named() {
    let old = parse("KEY=old\nQUORLITED_FLAGS=--auto-backup b.json -raft-leader-priority -1 -cdc-config 'a -secret'");
    let new = parse("KEY=new\nQUORLITED_FLAGS=-fk=true -node-id b -raft-leader-priority=-1 -auto-backup=b.json");
    assert_eq!(
        describe_differences("flags", &old.flags, &new.flags).unwrap(),
        "flags: remove -cdc-config, change -node-id"
    );
    assert_eq!(
        describe_differences("variables", &old.variables, &new.variables).unwrap(),
        "variables: change KEY"
    );
}

#[test]
fn later_value_can_turn_backups_off() {
    let enabled = "QUORLITED_FLAGS=-auto-backup b.json";
    assert_eq!(parse(enabled).backup_config(), Some("b.json"));
    for addition in [" -auto-backup=", "\nQUORLITED_FLAGS=-fk"] {
        assert_eq!(parse(&format!("{enabled}{addition}")).backup_config(), None);
    }
}

#[test]
fn every_entry_of_a_user_is_compared() {
    let old = parse_users(br#"[{"username": "app", "token_hash": "1"}, {"username": "app", "token_hash": "2"}]"#);
    let new = parse_users(br#"[{"username": "app", "token_hash": "2"}, {"username": "bob"}]"#);
    assert_eq!(
        describe_differences("users", &old.unwrap(), &new.unwrap()).unwrap(),
        "users: change app, add bob"
    );
}
