//! Tests parsing and reloading of credentials files.

use crate::storage::credentials::{BucketAccess, S3Credentials, parse_profile};

const AWS_CREDENTIALS_TEXT: &str = "
# mine
[default]
aws_access_key_id = one
aws_secret_access_key=two=2

[work]
aws_access_key_id = three
aws_secret_access_key = four
aws_session_token = five
[half]
aws_access_key_id = six
";

#[test]
fn each_profile_has_its_own_credentials() {
    let key = |id: &str, secret: &str, token: &str| {
        Some(S3Credentials {
            id: id.to_owned(),
            secret: secret.to_owned(),
            token: token.to_owned(),
        })
    };
    assert_eq!(parse_profile(AWS_CREDENTIALS_TEXT, "default"), key("one", "two=2", ""));
    assert_eq!(
        parse_profile(AWS_CREDENTIALS_TEXT, "work"),
        key("three", "four", "five")
    );
    assert_eq!(parse_profile(AWS_CREDENTIALS_TEXT, "half"), None);
    assert_eq!(parse_profile(AWS_CREDENTIALS_TEXT, "nobody"), None);
}

#[test]
fn changed_credentials_file_is_reloaded_only_when_valid() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("credentials");
    let mut written = std::time::SystemTime::now();
    let mut write = |text: &str| {
        std::fs::write(&path, text).unwrap();
        written += std::time::Duration::from_secs(1);
        let file = std::fs::File::options().write(true).open(&path).unwrap();
        file.set_modified(written).unwrap();
    };
    write(AWS_CREDENTIALS_TEXT);
    let read = |path: &std::path::Path| {
        let key = parse_profile(&std::fs::read_to_string(path).unwrap(), "work");
        key.map(|key| key.id).ok_or_else(|| "no key".to_owned())
    };
    let access = BucketAccess::from_file(path.clone(), read).unwrap();
    assert_eq!(access.current(), "three");
    for (text, expected) in [
        ("[work]\naws_access_key_id = seven\n", "three"),
        (
            "[work]\naws_access_key_id = seven\naws_secret_access_key = eight\n",
            "seven",
        ),
    ] {
        write(text);
        assert_eq!(access.current(), expected);
    }
}
