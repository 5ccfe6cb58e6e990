//! Tests which parts of arguments and messages are hidden.

use super::hide_secrets;

#[test]
fn only_public_parts_of_arguments_are_printed() {
    for (argument, expected) in [
        (
            "-cdc-config=https://ada:s3cret@sink:8/in",
            "-cdc-config=https://[redacted]@sink:8/[redacted]",
        ),
        ("https://s3cret@sink", "https://[redacted]@sink"),
        ("https://ada:s3 cret@sink\r", "https://[redacted]@sink\r"),
        ("https://sink/s3cret", "https://sink/[redacted]"),
        ("https://sink?token=s3cret", "https://sink?[redacted]"),
        ("https://sink?to=a@b&token=s3cret", "https://[redacted]"),
        ("sink/in?token=s3cret", "sink/[redacted]"),
        ("s3cret@sink:8", "[redacted]@sink:8"),
        ("-pada:s3cret@db1", "-pada:[redacted]@db1"),
        ("htp://ada:s3/cret@sink", "htp://[redacted]"),
        (r#"-disco-config={"tokn": "s3=cret"}"#, "-disco-config=[redacted]"),
        (r#"{"token":"s3=cret"#, "[redacted]"),
        (r#""s3cret","#, "[redacted]"),
    ] {
        assert_eq!(hide_secrets(argument, [argument]), expected);
        assert!(!hide_secrets(&format!("{argument:?}"), [argument]).contains("cret"));
    }
}

#[test]
fn ordinary_arguments_are_printed() {
    for argument in [
        "-node-id=",
        "https://a.example,https://b.example",
        "https://db1:4001/",
        "ann@example.com",
        "/etc/quorlited@shop/users.json",
        r#"SELECT "name" FROM pet WHERE id = ?"#,
    ] {
        assert_eq!(hide_secrets(argument, [argument]), argument);
    }
}

#[test]
fn urls_are_hidden_even_if_they_are_not_arguments() {
    for (text, expected) in [
        (
            "GET (https://me:p@ss@host:1/db?sig=x): failed",
            "GET (https://[redacted]@host:1/db?[redacted]): failed",
        ),
        (
            "etcd at root:secret@host:2379, n2",
            "etcd at root:[redacted]@host:2379, n2",
        ),
        ("is ann@example.com allowed?", "is ann@example.com allowed?"),
        (r#"s3://bucket/db: {"code":7}"#, r#"s3://bucket/db: {"code":7}"#),
    ] {
        assert_eq!(hide_secrets(text, [""; 0]), expected);
    }
}
