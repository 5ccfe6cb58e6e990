//! Tests of the replacement of variables.

use super::replace;

#[test]
fn names_are_replaced_and_other_dollars_stay() {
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
        assert_eq!(replace(text, |name| format!("<{name}>")), expected, "{text}");
    }
}

#[test]
fn a_line_break_at_the_end_of_a_value_is_left_out() {
    assert_eq!(replace(r#""$KEY""#, |_| "a b\r\n".to_owned()), r#""a b""#);
}
