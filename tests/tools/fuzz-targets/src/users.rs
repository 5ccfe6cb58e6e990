//! Fuzzes the users file parser, and authenticates as every user that a reference parser finds in the file.

use std::collections::HashMap;

use auth::users::{self, CredentialLookup, Users, find_node_credentials};
use auth::{Credentials, Permissions};
use ring::hmac::{HMAC_SHA256, Key};
use serde_json::Value;

use crate::meter::{Meter, with_memory_limit};

/// An API token whose hash is in [`DICTIONARY`], so that the fuzzer can generate users file entries that match the
/// token.
const TOKEN: &str = "t0ken";

/// Dictionary tokens for the users file. The hexadecimal string is the hash of [`TOKEN`].
pub const DICTIONARY: &[&str] = &[
    "{\"username\":\"ada\",",
    "\"password\":\"s3cret-12345\",",
    "\"password_hash\":\"$argon2id$v=19$m=19456,t=2,p=1$c29tZXNhbHQ$",
    "\"token_hash\":\"",
    "b46c09677343261f0b439a472422225e3a230c9c094d6ab16762e2036b597053",
    "\"expires\":\"2030-12-31\",",
    "\"perms\":[\"all\"]",
    "\"query\"",
    "\"execute\"",
    "\"join-read-only\"",
    "\"tables\":[\"pet\"],",
    "\"*\"",
    "null",
    "},{",
];

/// Parses `data` as a users file.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let key = Key::new(HMAC_SHA256, b"fuzz");
    let parsed = with_memory_limit(meter, data.len(), || Users::parse(data, key));
    let mut lists = serde_json::Deserializer::from_slice(data).into_iter::<Value>();
    let Some(Ok(Value::Array(entries))) = lists.next() else {
        assert!(parsed.is_err(), "accepted a file that is not a JSON array");
        return;
    };
    match parsed {
        // The production parser also accepts an entry that is written as a JSON array. The reference parser does not,
        // so such files are not compared.
        Ok(users) if entries.iter().all(Value::is_object) => check_against_model(&users, &entries, data),
        Ok(_) => {}
        Err(text) => check_no_secrets_leaked(&text, &entries),
    }
}

/// Checks that each user can authenticate with the password from the last entry for that username, and is granted that
/// entry's permissions. Passwords are not verified if the file uses slow password hashes.
fn check_against_model(users: &Users, entries: &[Value], data: &[u8]) {
    let mut named = HashMap::new();
    let mut anonymous = Permissions::default();
    for entry in entries {
        match string_field(entry, "username") {
            "*" => anonymous = entry_permissions(entry),
            _ if entry["token_hash"].is_string() => {}
            name => _ = named.insert(name, entry),
        }
    }
    assert_eq!(users.public_permissions(), anonymous);
    for (name, entry) in named {
        let password = string_field(entry, "password");
        let valid = Credentials::user(name, password);
        assert!(matches!(users.look_up(&valid), CredentialLookup::Unverified), "{entry}");
        let node_login = find_node_credentials(data, name);
        // `find_node_credentials` returns the credentials with which a node authenticates to its peers. It never uses
        // an entry that has no username, so such entries are exempt from the checks of its result.
        let is_nameless = entry["username"].is_null();
        if entry["password_hash"].is_string() {
            assert!(
                node_login.is_err() || is_nameless,
                "a password hash was used as a password"
            );
            continue;
        }
        assert!(node_login == Ok(Some(valid.clone())) || is_nameless, "{entry}");
        // Skip verification if the file uses slow password hashes, which would dominate the fuzzing time.
        if users.uses_slow_hashes() {
            continue;
        }
        let granted = users.verify_password(&valid);
        let grant = granted.unwrap_or_else(|| panic!("{entry}"));
        assert!(grant.tables.is_some() || entry["tables"].is_null(), "{entry}");
        if grant.tables.is_some() {
            let bypasses = [
                auth::Permission::Backup,
                auth::Permission::Load,
                auth::Permission::JoinReadReplica,
            ];
            assert!(!bypasses.into_iter().any(|it| grant.permissions.allows(it)), "{entry}");
        } else {
            assert_eq!(grant.permissions, entry_permissions(entry), "{entry}");
        }
        assert!(matches!(users.look_up(&valid), CredentialLookup::Valid(_)), "{entry}");
        let invalid = Credentials::user(name, format!("{password}."));
        assert!(
            matches!(users.look_up(&invalid), CredentialLookup::Unverified),
            "{entry}"
        );
        assert!(users.verify_password(&invalid).is_none(), "{entry}");
    }
    let hash = users::hash_token(TOKEN);
    let is_listed = |entry: &Value| {
        string_field(entry, "token_hash").eq_ignore_ascii_case(&hash) && string_field(entry, "username") != "*"
    };
    if !entries.iter().any(is_listed) {
        assert!(matches!(
            users.look_up(&Credentials::token(TOKEN)),
            CredentialLookup::Invalid
        ));
    }
}

fn string_field<'e>(entry: &'e Value, field: &str) -> &'e str {
    entry[field].as_str().unwrap_or_default()
}

fn entry_permissions(entry: &Value) -> Permissions {
    let names = entry["perms"].as_array().into_iter().flatten();
    names
        .filter_map(|name| Permissions::from_name(name.as_str()?))
        .fold(Permissions::default(), Permissions::union)
}

/// Checks that an error message does not contain a password or hash from the file. Short or ordinary strings could
/// appear in the message by coincidence, so only secrets with at least five digits are checked.
fn check_no_secrets_leaked(error: &str, entries: &[Value]) {
    let names: Vec<&str> = entries.iter().map(|entry| string_field(entry, "username")).collect();
    for field in ["password", "password_hash", "token_hash"] {
        for secret in entries.iter().map(|entry| string_field(entry, field)) {
            let is_distinctive =
                secret.bytes().filter(u8::is_ascii_digit).count() > 4 && !secret.contains("2030-12-31");
            let is_secret = is_distinctive && !names.iter().any(|name| name.contains(secret));
            assert!(!is_secret || !error.contains(secret), "{error}");
        }
    }
}

/// Returns the seeds: the users files from the documentation, and some invalid files.
pub fn seeds() -> Vec<Vec<u8>> {
    let token = format!(
        r#"[{{"username":"reports","token_hash":"{}","expires":"2090-12-31","perms":["query"]}}]"#,
        users::hash_token(TOKEN)
    );
    let files = [
        r#"[{"username":"ada","password":"s3cret","perms":["all"]},{"username":"robo","password":"hunter3","perms":["query","execute"]},{"username":"*","perms":["ready"]}]"#,
        r#"[{"username":"ada","password":"a"},{"username":"ada","password":"b","perms":["status","unknown"]}] and more"#,
        r#"[{"username":"r","password":"r3port","perms":["query"],"tables":["pet","visit"]}]"#,
        r#"[{"username":"h","password_hash":"$argon2id$v=19$m=19456,t=2,p=1$c29tZXNhbHQ$c29tZWhhc2hzb21laGFzaA","perms":["all"]}]"#,
        r#"[{"username":"h","password_hash":"secret-12345","password":"secret-67890"}]"#,
        r#"[{"username":"*","tables":["pet"]}]"#,
        r#"[{"username":7}]"#,
        r#"[{"username":null,"password":"\u0000\ud83e\udd80"}]"#,
        "[]",
        "null",
        "",
    ];
    files
        .iter()
        .copied()
        .chain([token.as_str()])
        .map(|file| file.as_bytes().to_vec())
        .collect()
}
