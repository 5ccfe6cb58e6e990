//! Tests parsing and reloading of credentials files.

use object_store::aws::AmazonS3ConfigKey::{AccessKeyId, SecretAccessKey, Token};

use crate::storage::credentials::{BucketAccess, parse_profile};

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
    let default = [(AccessKeyId, "one"), (SecretAccessKey, "two=2")];
    assert_eq!(parse_profile(AWS_CREDENTIALS_TEXT, "default"), Some(default.into()));
    let work = [(AccessKeyId, "three"), (SecretAccessKey, "four"), (Token, "five")];
    assert_eq!(parse_profile(AWS_CREDENTIALS_TEXT, "work"), Some(work.into()));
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
    let file = path.clone();
    let read = move || {
        let text = std::fs::read_to_string(&file).unwrap();
        Ok(parse_profile(&text, "work").ok_or("no key")?[&AccessKeyId].to_owned())
    };
    let access = BucketAccess::new(Some(path.clone()), read).unwrap();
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
