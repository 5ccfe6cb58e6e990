//! Tests parsing the users file, the rights that entries grant, and that errors do not leak secrets.

use std::collections::BTreeSet;

use ring::hmac::{HMAC_SHA256, Key};
use ring::rand::SystemRandom;

use super::{CredentialLookup, Grant, KNOWN_FIELDS, Users};
use crate::{Credentials, Permission, users};

fn parse_users(text: &str) -> Result<Users, String> {
    Users::parse(
        text.as_bytes(),
        Key::generate(HMAC_SHA256, &SystemRandom::new()).unwrap(),
    )
}

fn authenticate(users: &Users, credentials: &Credentials) -> Option<Grant> {
    match users.look_up(credentials) {
        CredentialLookup::Valid(grant) => Some(grant),
        CredentialLookup::Invalid => None,
        CredentialLookup::Unverified => users.verify_password(credentials),
    }
}

#[test]
fn entries_grant_their_permissions() {
    let users = parse_users(
        r#"[{"username":"ada","password":"s3cret","perms":["all"]},
            {"username":"robo","password":"old","perms":["all"]},
            {"username":"robo","password":"hunter3","perms":["query","fly"],"note":"for reports"},
            {"username":"bare"},
            {"username":"*","perms":["status","ready"]}] and more"#,
    )
    .unwrap();
    let is_allowed = |name, password, permission| {
        authenticate(&users, &Credentials::user(name, password)).map(|grant| grant.permissions.allows(permission))
    };
    assert_eq!(is_allowed("ada", "s3cret", Permission::JoinReadReplica), Some(true));
    assert_eq!(is_allowed("ada", "S3cret", Permission::Query), None);
    assert_eq!(is_allowed("Ada", "s3cret", Permission::Query), None);
    assert_eq!(is_allowed("robo", "old", Permission::Query), None);
    assert_eq!(is_allowed("robo", "hunter3", Permission::Query), Some(true));
    // A missing field is not inherited from the previous entry.
    assert_eq!(is_allowed("bare", "hunter3", Permission::Query), None);
    assert_eq!(is_allowed("bare", "", Permission::Query), Some(false));
    assert_eq!(is_allowed("robo", "hunter3", Permission::Request), Some(false));
    assert_eq!(is_allowed("*", "", Permission::Status), None);
    assert!(
        users.public_permissions().allows(Permission::Ready) && !users.public_permissions().allows(Permission::Query)
    );
    assert_eq!(users.unknown_permissions, ["fly"]);
    assert!(users.empty_passwords.is_empty());
    assert!(authenticate(&parse_users("[]").unwrap(), &Credentials::user("ada", "s3cret")).is_none());
}

#[test]
fn mistyped_field_is_rejected_with_suggestion() {
    for (field, suggestion) in [
        (r#""passwrd":"s3cret""#, "password"),
        (r#""Password":"s3cret""#, "password"),
        (r#""password":"s3cret","table":["pet"]"#, "tables"),
        (r#""password":"s3cret","permissions":["all"]"#, "perms"),
        (r#""token_hash":"s3cret","expiry":"2030-12-31""#, "expires"),
    ] {
        let Err(error) = parse_users(&format!(r#"[{{"username":"ada",{field},"perms":["query"]}}]"#)) else {
            panic!("{field}: unexpectedly accepted")
        };
        assert!(
            error.contains(&format!("did you mean \"{suggestion}\"?")),
            "{field}: {error}"
        );
        assert!(!error.contains("s3cret"), "{error}");
    }
    let users =
        parse_users(r#"[{"username":"ada","password":"x","perms":["all"],"note":"","email":"","team":"a","type":1}]"#);
    assert!(
        users
            .unwrap()
            .unknown_fields
            .iter()
            .eq(["email", "note", "team", "type"])
    );
}

#[test]
fn empty_password_must_be_explicit() {
    let Err(error) = parse_users(r#"[{"username":"ada","perms":["all"]}]"#) else {
        panic!("unexpectedly accepted")
    };
    assert!(error.contains(r#""ada" has permissions but no "password""#), "{error}");
    let users = parse_users(r#"[{"username":"ada","password":"","perms":["all"]},{"username":"*","perms":["ready"]}]"#);
    assert_eq!(users.unwrap().empty_passwords, ["ada"]);
}

#[test]
fn malformed_file_is_rejected() {
    let argon = users::hash_password("s3cret").unwrap();
    let both = format!(r#"[{{"username":"a","password":"s3cret","password_hash":"{argon}"}}]"#);
    for (text, what) in [
        ("", "empty"),
        ("null", "null"),
        ("{", "unexpected JSON type"),
        (r#"[{"username":"a","#, "invalid JSON"),
        (r#"{"username":"a"}"#, "unexpected JSON type at line 1"),
        (
            r#"[{"username":"a","password":"x","perms":"s3cret"}]"#,
            "unexpected JSON type at line 1",
        ),
        (
            r#"[{"username":"a","password_hash":"$2b$10$s3cret"}]"#,
            "quorlited user rotate",
        ),
        (r#"[{"username":"a","token_hash":"s3cret"}]"#, "quorlited user add"),
        (
            r#"[{"username":"a","password":"s3cret","expires":"2030-01-01"}]"#,
            "only tokens",
        ),
        (&both, "both"),
    ] {
        let Err(error) = parse_users(text) else {
            panic!("{text}: unexpectedly accepted")
        };
        assert!(error.contains(what) && !error.contains("s3cret"), "{text}: {error}");
    }
}

#[test]
fn accepted_password_is_cached() {
    let hash = users::hash_password("s3cret").unwrap();
    assert!(users::verify_argon2id_hash("s3cret", &hash) && !users::verify_argon2id_hash("secret", &hash));
    for secret in [
        format!(r#""password_hash":"{hash}""#),
        r#""password":"s3cret""#.to_owned(),
    ] {
        let file = format!(r#"[{{"username":"ada",{secret},"perms":["query"]}}]"#);
        let key = Key::generate(HMAC_SHA256, &SystemRandom::new()).unwrap();
        let users = Users::parse(file.as_bytes(), key.clone()).unwrap();
        let ada = Credentials::user("ada", "s3cret");
        let wrong = Credentials::user("ada", "secret");
        let is_cached = |users: &Users| matches!(users.look_up(&ada), CredentialLookup::Valid(_));
        assert!(!is_cached(&users));
        assert!(users.verify_password(&wrong).is_none() && !is_cached(&users));
        assert!(users.verify_password(&ada).is_some() && is_cached(&users));
        assert!(
            matches!(users.look_up(&wrong), CredentialLookup::Unverified) && users.verify_password(&wrong).is_none()
        );
        // The cached login survives a reload only if the password is unchanged.
        let mut reloaded = Users::parse(file.as_bytes(), key.clone()).unwrap();
        reloaded.inherit_cached_logins(&users);
        assert!(is_cached(&reloaded));
        let other = r#"[{"username":"ada","password":"n3w","perms":["query"]}]"#;
        let mut other = Users::parse(other.as_bytes(), key).unwrap();
        other.inherit_cached_logins(&users);
        assert!(!is_cached(&other) && other.verify_password(&ada).is_none());
    }
}

#[test]
fn token_is_valid_through_expiry_date() {
    let token = users::generate_token().unwrap();
    let hash = users::hash_token(&token);
    for (expires, is_valid) in [
        ("", true),
        (r#","expires":"2999-12-31""#, true),
        (r#","expires":"2020-02-29""#, false),
    ] {
        let text = format!(r#"[{{"username":"robo","token_hash":"{hash}","perms":["query"]{expires}}}]"#);
        let users = parse_users(&text).unwrap();
        assert_eq!(
            authenticate(&users, &Credentials::token(token.as_str())).is_some(),
            is_valid,
            "{expires}"
        );
        // A token entry does not allow password logins, and its hash is not a valid token.
        assert!(authenticate(&users, &Credentials::user("robo", "")).is_none());
        assert!(authenticate(&users, &Credentials::token(hash.as_str())).is_none());
    }
    for date in [
        "2025-02-29",
        "2025-13-01",
        "2025-1-01",
        "2025-01-00",
        "tomorrow",
        "2025-01-01-",
    ] {
        let text = format!(r#"[{{"username":"robo","token_hash":"{hash}","perms":["query"],"expires":"{date}"}}]"#);
        let error = parse_users(&text).err();
        assert!(error.is_some_and(|error| error.contains("must be a date")), "{date}");
    }
}

#[test]
fn debug_output_omits_secrets() {
    let texts = [
        format!("{:?}", Credentials::user("ada", "s3cret")),
        format!("{:?}", Credentials::token("s3cret")),
    ];
    assert!(texts.iter().all(|text| !text.contains("s3cret")), "{texts:?}");
}

#[test]
fn digest_depends_only_on_the_key_and_the_effective_entries() {
    let digest = |text: &str, key: &[u8]| parse_users(text).unwrap().compute_digest(&Key::new(HMAC_SHA256, key));
    let token = format!(
        r#"{{"username":"app","token_hash":"{}","expires":"2030-01-01"}}"#,
        "0".repeat(64)
    );
    let original = format!(
        r#"[{{"username":"ada","password":"one","perms":["query","ui"],"tables":["t1","t2"]}},
            {{"username":"*","perms":["ready"]}},{token}]"#
    );
    let reordered = format!(
        r#"[{token}, {{"perms": ["ready"], "username": "*"}}, {{"username": "ada", "password": "replaced"}},
            {{"tables": ["t2", "t1"], "perms": ["ui", "query"], "password": "one", "username": "ada"}}]"#
    );
    let expected = digest(&original, b"key");
    assert_eq!(
        expected, 0x1b90_9730_991e_1674,
        "nodes of adjacent releases compare this value"
    );
    assert_eq!(digest(&reordered, b"key"), expected);
    assert_ne!(digest(&original, b"other key"), expected);
    for (old, new) in [
        ("ada", "bob"),
        ("one", "two"),
        ("ui", "load"),
        ("t2", "t3"),
        ("ready", "all"),
        ("0000", "1111"),
        ("2030", "2031"),
    ] {
        assert_ne!(digest(&original.replace(old, new), b"key"), expected, "{old}");
    }
}

#[test]
fn schema_restriction_that_could_be_bypassed_is_rejected() {
    let parse = |perms: &str, public: &str| {
        parse_users(&format!(
            r#"[{{"username":"app","password":"pw","perms":["execute","{perms}"],"no_schema_changes":true}},
                {{"username":"*","perms":["{public}"]}}]"#
        ))
    };
    let users = parse("backup", "query").unwrap();
    assert!(
        authenticate(&users, &Credentials::user("app", "pw"))
            .unwrap()
            .rejects_schema_changes
    );
    for (perms, public) in [
        ("load", "ready"),
        ("all", "ready"),
        ("query", "execute"),
        ("query", "load"),
        ("query", "all"),
    ] {
        let error = parse(perms, public).err().unwrap();
        assert!(error.contains("user app cannot have"), "{error}");
    }
    for text in [
        r#"[{"username":"*","perms":["query"],"no_schema_changes":true}]"#,
        r#"[{"username":"app","password":"pw","no_schema_change":true}]"#,
        r#"[{"username":"app","password":"pw","no-schema-changes":true}]"#,
    ] {
        let error = parse_users(text).err().unwrap();
        assert!(error.contains("\"no_schema_changes\""), "{error}");
    }
}

#[test]
fn digest_covers_the_schema_restriction() {
    let [restricted, unrestricted] = [true, false].map(|value| {
        let text = format!(r#"[{{"username":"app","password":"pw","no_schema_changes":{value}}}]"#);
        parse_users(&text)
            .unwrap()
            .compute_digest(&Key::new(HMAC_SHA256, b"key"))
    });
    assert_ne!(restricted, unrestricted);
}

#[test]
fn helm_chart_accepts_exactly_the_known_fields() {
    let schema = include_str!("../../../../deploy/helm/quorlite/values.schema.json");
    let schema: serde_json::Value = serde_json::from_str(schema).unwrap();
    let fields = schema["properties"]["users"]["items"]["properties"]
        .as_object()
        .unwrap();
    let fields = BTreeSet::from_iter(fields.keys().map(String::as_str));
    assert_eq!(fields, BTreeSet::from(KNOWN_FIELDS));
}

#[test]
fn query_permission_beside_a_grant_suggests_select() {
    let users = parse_users(r#"[{"username":"pump","password":"x","perms":["query","reading:insert"]}]"#).unwrap();
    let message = users.check_withheld_permissions("pump").unwrap_err().to_string();
    assert!(message.contains("grant TABLE:select"), "{message}");
}
