//! Tests variable expansion.

use super::expand_variables_with;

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
