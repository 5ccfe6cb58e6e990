//! Tests how changes to flags, variables and users are described.

use super::{NodeSettings, describe_differences, list_backup_risks, parse_users};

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

#[test]
fn removed_emptied_and_disabled_security_flags_are_found() {
    let secure = "QUORLITED_FLAGS=-auth=users.json -node-verify-client";
    let list = |new: &str| parse(secure).list_weakened_flags(&parse(new)).join(" ");
    assert_eq!(list(""), "-auth -node-verify-client");
    for (addition, expected) in [
        ("--auth=", "-auth"),
        ("-auth ''", "-auth"),
        ("-node-verify-client=0", "-node-verify-client"),
        ("-node-no-verify", "-node-no-verify"),
        ("-auth=other.json -node-verify-client=T -http-verify-client", ""),
    ] {
        assert_eq!(list(&format!("{secure} {addition}")), expected, "{addition}");
    }
}

#[test]
fn only_routine_backup_changes_need_no_confirmation() {
    let config = br#"{"interval": "$INTERVAL", "key_file": "$KEY", "continuous": $LOG, "keep_days": $DAYS,
        "sub": {"bucket": "$BUCKET", "secret_access_key": "$SECRET"}}"#;
    let parse_fields = |variable: &str| {
        parse(&format!("LOG=false\nDAYS=null\n{variable}"))
            .parse_backup_fields(config)
            .unwrap()
    };
    for (old, new, risk_count) in [
        ("INTERVAL=1h", "INTERVAL=2h", 0),
        ("SECRET=a", "SECRET=b", 0),
        ("AWS_ACCESS_KEY_ID=a", "AWS_ACCESS_KEY_ID=b", 0),
        ("", "KEY=a", 0),
        ("", "LOG=true", 0),
        ("KEY=a", "", 1),
        ("KEY=a", "KEY=b", 1),
        ("LOG=true", "", 1),
        ("", "DAYS=1", 1),
        ("BUCKET=a", "BUCKET=b", 1),
        ("", "AWS_ENDPOINT_URL=b", 1),
    ] {
        let risks = list_backup_risks(&parse_fields(old), &parse_fields(new));
        assert_eq!(risks.len(), risk_count, "from {old:?} to {new:?}: {risks:?}");
    }
}
