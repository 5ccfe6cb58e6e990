//! Tests that secrets are redacted from the logged command line.

use crate::process::redact_argument;

#[test]
fn only_secrets_are_redacted() {
    for (arg, expected) in [
        ("-node-id=n1", "-node-id=n1"),
        (
            "-cdc-config=https://ada:s3cret@sink/in",
            "-cdc-config=https://(hidden)@sink/in",
        ),
        ("htp://ada:s3/c@r{et@sink", "htp://(hidden)@sink"),
        (
            r#"-disco-config={"address":"consul:8500","token":"s3cret"}"#,
            r#"-disco-config={"address":"consul:8500","token":"(hidden)"}"#,
        ),
        (
            r#"{"basic_auth":{"username":"ada","password":"s3cret"}}"#,
            r#"{"basic_auth":{"password":"(hidden)","username":"ada"}}"#,
        ),
        (r#"{"token":"$CONSUL_TOKEN"}"#, r#"{"token":"$CONSUL_TOKEN"}"#),
        (
            r#"{"endpoints":["ada:s3cret@etcd:2379","https://ada:s3cret@etcd"]}"#,
            r#"{"endpoints":["(hidden)@etcd:2379","https://(hidden)@etcd"]}"#,
        ),
        (r#"{"token":"s3cret"#, "(hidden)"),
    ] {
        assert_eq!(redact_argument(arg.to_owned()), expected);
    }
}
