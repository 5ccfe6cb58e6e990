//! Tests the writer's pragma allowlist.

use super::{PragmaDecision, PragmaForm, Setting, decide_pragma};

#[test]
fn introspection_and_content_pragmas_are_allowed_as_statements_and_functions() {
    for form in [PragmaForm::Statement, PragmaForm::Table] {
        for name in ["table_info", "INDEX_LIST", "foreign_key_check"] {
            assert_eq!(decide_pragma(name, Some("x"), form), PragmaDecision::Allow, "{name}");
        }
        assert_eq!(decide_pragma("user_version", None, form), PragmaDecision::Allow);
    }
}

#[test]
fn pragmas_denied_by_rqlite_can_still_be_read() {
    for name in ["journal_mode", "synchronous", "wal_autocheckpoint"] {
        assert_eq!(decide_pragma(name, None, PragmaForm::Statement), PragmaDecision::Allow);
        assert_eq!(
            decide_pragma(name, Some("0"), PragmaForm::Statement),
            PragmaDecision::Deny("disallowed pragma")
        );
    }
    let checkpoint = decide_pragma("wal_checkpoint", None, PragmaForm::Statement);
    assert_eq!(checkpoint, PragmaDecision::Deny("disallowed pragma"));
}

#[test]
fn settings_can_be_read_and_changed() {
    assert_eq!(
        decide_pragma("foreign_keys", None, PragmaForm::Statement),
        PragmaDecision::Allow
    );
    // SQLite removes any quotes before it passes the value to the authorizer.
    for (value, on) in [("ON", true), ("yes", true), ("1", true), ("off", false), ("0", false)] {
        assert_eq!(
            decide_pragma("Foreign_Keys", Some(value), PragmaForm::Statement),
            PragmaDecision::Set(Setting::ForeignKeys, on),
            "{value}"
        );
    }
    assert_eq!(
        decide_pragma("optimize", None, PragmaForm::Statement),
        PragmaDecision::Ignore
    );
    assert_eq!(
        decide_pragma("optimize", Some("0x10002"), PragmaForm::Statement),
        PragmaDecision::Ignore
    );
}

#[test]
fn node_local_pragmas_are_denied_as_table_valued_functions() {
    for name in ["page_count", "database_list", "schema_version", "cache_size"] {
        assert_eq!(
            decide_pragma(name, None, PragmaForm::Statement),
            PragmaDecision::Allow,
            "{name}"
        );
        assert!(
            matches!(decide_pragma(name, None, PragmaForm::Table), PragmaDecision::Deny(_)),
            "{name}"
        );
    }
}

#[test]
fn unlisted_pragmas_are_denied() {
    for name in ["writable_schema", "reverse_unordered_selects", "nonesuch"] {
        assert!(
            matches!(
                decide_pragma(name, Some("1"), PragmaForm::Statement),
                PragmaDecision::Deny(_)
            ),
            "{name}"
        );
    }
}
