//! Tests variable expansion.

use super::{ConfigObject, expand_variables_with, name_invalid_variables};

#[test]
fn variables_are_expanded_and_other_dollar_signs_are_kept() {
    for (text, expected) in [
        (r#"{"token": "$TOKEN"}"#, r#"{"token": "<TOKEN>"}"#),
        ("${A_1}b$c-d", "<A_1>b<c>-d"),
        ("$$, $ and ${", "$, $ and ${"),
        ("${}", "${}"),
        ("${not a name}", "${not a name}"),
        ("pa$$word 5$ é$é", "pa$word 5$ é$é"),
        ("$$NAME $$$NAME", "$NAME $<NAME>"),
        ("", ""),
    ] {
        assert_eq!(
            expand_variables_with(text, |name| format!("<{name}>")),
            expected,
            "{text}"
        );
    }
}

#[test]
fn trailing_line_break_is_trimmed() {
    assert_eq!(expand_variables_with(r#""$KEY""#, |_| "a b\r\n".to_owned()), r#""a b""#);
}

#[test]
fn error_names_the_variable_that_has_caused_it() {
    let look_up = |name: &str| if name == "QUOTE" { "s3\"cret" } else { "soon" }.to_owned();
    for (text, ending) in [
        (r#"{"a": "$PLAIN", "b": "$QUOTE"}"#, "environment variable QUOTE"),
        (r#"{"a": "$OTHER", "interval": "$PLAIN"}"#, "environment variable PLAIN"),
        (r#"{"a" "$PLAIN"}"#, "column 6"),
    ] {
        let parsed = ConfigObject::parse(&expand_variables_with(text, look_up));
        let error = parsed.and_then(|fields| fields.duration("interval")).unwrap_err();
        let error = name_invalid_variables(error, text, look_up);
        assert!(error.ends_with(ending) && !error.contains("cret"), "{error}");
    }
}
