//! Tests that secrets are redacted from the logged command line and from error messages.

use crate::process::redact_message;

#[test]
fn only_public_parts_of_arguments_are_printed() {
    for (arg, expected) in [
        ("-node-id=n1", "-node-id=n1"),
        ("-node-id=", "-node-id="),
        (
            "https://a.example,https://b.example",
            "https://a.example,https://b.example",
        ),
        ("-cdc-config=https://ada:s3cret@sink:8/in", "-cdc-config=https://sink:8"),
        ("https://s3cret@sink", "https://sink"),
        ("https://sink/s3cret", "https://sink"),
        ("https://sink?token=s3cret", "https://sink"),
        ("sink/in?token=s3cret", "(hidden)"),
        ("htp://ada:s3/cret@sink", "htp://(hidden)"),
        (r#"-disco-config={"tokn":"s3=cret"}"#, "-disco-config=(hidden)"),
        (r#"{"token":"s3=cret"#, "(hidden)"),
    ] {
        assert_eq!(redact_message(arg, [arg]), expected);
    }
}

#[test]
fn error_does_not_quote_inline_json() {
    let message = redact_message(
        r#"could not read {"key":"s3cret"}"#,
        [r#"-auto-backup={"key":"s3cret"}"#],
    );
    assert_eq!(message, "could not read (hidden)");
}
