//! Tests reading and writing `raft/peers.json`.

use super::*;

#[test]
fn parses_members_and_reports_invalid_files() {
    let text =
        br#"[{"id":"a","address":"10.9.0.11:4002"},{"id":"b","address":"beta.lan:4002","non_voter":true,"x":1}]"#;
    let members = parse_peers_file(text).unwrap();
    let parsed: Vec<_> = members
        .iter()
        .map(|m| (m.name.as_str(), m.address.as_str(), m.voter))
        .collect();
    assert_eq!(parsed, [("a", "10.9.0.11:4002", true), ("b", "beta.lan:4002", false)]);
    for (text, expected) in [
        ("[", "invalid JSON"),
        ("{}", "a JSON array of nodes"),
        ("[]", "at least one voter"),
        (r#"[{"id":"","address":"a:1"}]"#, "`id` is missing or empty"),
        (r#"[{"id":"a"}]"#, r#"node {"id":"a"}: `address` is missing"#),
        (r#"[{"id":"a","address":"a:1","discard_from":{}}]"#, "is incomplete"),
        (
            r#"[{"id":"a","address":"a:1","discard_from":{"term":1,"index":7}},{"id":"b","address":"b:1"}]"#,
            "requires a single node",
        ),
        (r#"[{"id":"a","address":"http://a:1"}]"#, "must be host:port"),
        (r#"[{"id":"a","address":"a"}]"#, "must be host:port"),
        (r#"[{"id":"a","address":"a:1","non_voter":1}]"#, "must be true or false"),
        (r#"[{"id":"a","address":"a:1","non_voter":true}]"#, "at least one voter"),
        (
            r#"[{"id":"a","address":"a:1"},{"id":"a","address":"b:1"}]"#,
            "the same id or address",
        ),
        (
            r#"[{"id":"a","address":"a:1"},{"id":"b","address":"a:1"}]"#,
            "the same id or address",
        ),
    ] {
        let error = parse_peers_file(text.as_bytes()).unwrap_err();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn peers_file_is_applied_only_once() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(read_peers_file(dir.path()).unwrap(), None);
    let discard_from = Some(Position {
        term: (1 << 60) + 1,
        index: 7,
    });
    write_peers_file(dir.path(), "a", "a:1", discard_from).unwrap();
    let members = read_peers_file(dir.path()).unwrap().unwrap();
    assert_eq!((members.len(), members[0].discard_from), (1, discard_from));
    mark_peers_file_applied(dir.path()).unwrap();
    assert_eq!(read_peers_file(dir.path()).unwrap(), None);
}
