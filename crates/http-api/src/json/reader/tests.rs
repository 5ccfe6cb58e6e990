//! Tests the request grammar, parameter values and parse errors.

use protocol::request::{Parameter, RowCondition, Statement, Value};

use super::{ParseError, count_items, count_statement_items, parse_statements};

fn parse_valid_body(body: &str) -> Vec<Statement> {
    parse_statements(body.as_bytes()).unwrap_or_else(|error| panic!("{body}: {error}"))
}

fn parse_error_message(body: &str) -> String {
    match parse_statements(body.as_bytes()) {
        Ok(statements) => panic!("{body}: {statements:?}"),
        Err(error) => error.to_string(),
    }
}

/// Parses `json` as the only parameter of a statement.
fn parse_single_parameter(json: &str) -> Option<Value> {
    let mut statements = parse_valid_body(&format!(r#"[["s",{json}]]"#));
    let statement = statements.remove(0);
    assert_eq!(statement.parameters.len(), 1, "{json}");
    assert_eq!(statement.parameters[0].name, "", "{json}");
    statement.parameters[0].value.clone()
}

fn integer(value: i64) -> Option<Value> {
    Some(Value::Integer(value))
}

fn blob(bytes: &[u8]) -> Option<Value> {
    Some(Value::Blob(bytes.to_vec().into()))
}

fn string(text: &str) -> Option<Value> {
    Some(Value::Text(text.to_owned()))
}

#[test]
fn plain_and_parameterized_statements_can_be_mixed() {
    let body = r#" ["CREATE TABLE pet (id INTEGER PRIMARY KEY)",
        ["INSERT INTO pet(nick, weight) VALUES(?, ?)", "Momo", 4.25],
        ["INSERT INTO pet(nick, weight) VALUES(:n, :w)", {"n": "Rex", "w": null}],
        ["UPDATE pet SET pic=? WHERE nick=?", [137,80,78,71], "Rex"],
        ["SELECT count(*) FROM pet"], ""]"#;
    let expected = vec![
        Statement::new("CREATE TABLE pet (id INTEGER PRIMARY KEY)"),
        Statement {
            sql: "INSERT INTO pet(nick, weight) VALUES(?, ?)".to_owned(),
            parameters: vec![
                Parameter::positional(string("Momo")),
                Parameter::positional(Some(Value::Real(4.25))),
            ],
            ..Statement::default()
        },
        Statement {
            sql: "INSERT INTO pet(nick, weight) VALUES(:n, :w)".to_owned(),
            parameters: vec![Parameter::named("n", string("Rex")), Parameter::named("w", None)],
            ..Statement::default()
        },
        Statement {
            sql: "UPDATE pet SET pic=? WHERE nick=?".to_owned(),
            parameters: vec![
                Parameter::positional(blob(b"\x89PNG")),
                Parameter::positional(string("Rex")),
            ],
            ..Statement::default()
        },
        Statement::new("SELECT count(*) FROM pet"),
        Statement::new(""),
    ];
    assert_eq!(parse_valid_body(body), expected);
}

#[test]
fn only_whitespace_may_follow_the_closing_bracket() {
    assert_eq!(parse_valid_body("[\"a\"] \r\n"), [Statement::new("a")]);
    for body in [
        r#"["a"] garbage"#,
        r#"["a"]]"#,
        r#"["a"], "b"]"#,
        r#"["a"]["b"]"#,
        "[\"a\"]\0",
    ] {
        assert_eq!(
            parse_statements(body.as_bytes()),
            Err(ParseError::TrailingText(4)),
            "{body}"
        );
    }
}

#[test]
fn rejects_invalid_bodies() {
    for (body, text) in [
        ("", "invalid JSON body"),
        ("  ", "invalid JSON body"),
        ("nul", "invalid JSON body"),
        ("\"x", "invalid JSON body"),
        ("]", "invalid JSON body"),
        (",", "invalid JSON body"),
        ("SELECT 1", "invalid JSON body"),
        ("[", "invalid JSON body"),
        ("[\"a\"", "invalid JSON body"),
        ("[\"a\",", "invalid JSON body"),
        ("[\"a\",]", "invalid JSON body"),
        ("[,\"a\"]", "invalid JSON body"),
        ("[\"a\" \"b\"]", "invalid JSON body"),
        ("[[\"a\" 1]]", "invalid JSON body"),
        ("[[\"a\",]]", "invalid JSON body"),
        ("[[\"a\",{\"b\"}]]", "invalid JSON body"),
        ("[[\"a\",{\"b\":1,}]]", "invalid JSON body"),
        ("[[\"a\",{b:1}]]", "invalid JSON body"),
        ("[[\"a\",01]]", "invalid JSON body"),
        ("[[\"a\",1.]]", "invalid JSON body"),
        ("[[\"a\",.5]]", "invalid JSON body"),
        ("[[\"a\",-]]", "invalid JSON body"),
        ("[[\"a\",1e]]", "invalid JSON body"),
        ("[[\"a\",+1]]", "invalid JSON body"),
        ("[[\"a\",tru]]", "invalid JSON body"),
        ("[[\"a\",NaN]]", "invalid JSON body"),
        ("[\"a\nb\"]", "invalid JSON body"),
        ("[\"\\x\"]", "invalid JSON body"),
        ("[\"\\u12\"]", "invalid JSON body"),
        ("[\"\\u12g4\"]", "invalid JSON body"),
        ("[\"\\ud800\\u\"]", "invalid JSON body"),
        ("[\"\\", "invalid JSON body"),
        ("[{\"a\":", "invalid JSON body"),
        ("[[\"a\",[1,2", "invalid JSON body"),
        ("[[\"a\",[\"b\"", "invalid JSON body"),
        ("{}", "invalid request"),
        ("{", "invalid request"),
        ("null", "no statements"),
        ("\"x\"", "invalid request"),
        ("12x", "invalid request"),
        ("true", "invalid request"),
        ("[1]", "invalid request"),
        ("[null]", "invalid request"),
        ("[true]", "invalid request"),
        ("[{\"a\":[1,{}]}]", "invalid request"),
        ("[[]]", "invalid request"),
        ("[[1]]", "invalid request"),
        ("[[null,1]]", "invalid request"),
        ("[]", "no statements"),
        (" [ ] ", "no statements"),
    ] {
        assert_eq!(parse_error_message(body), text, "{body}");
    }
}

#[test]
fn rejects_invalid_parameters() {
    for (json, text) in [
        ("[\"a\"]", "unsupported type string"),
        ("[1,true]", "unsupported type bool"),
        ("[null]", "unsupported type <nil>"),
        ("[[1]]", "unsupported type []interface {}"),
        ("[{}]", "unsupported type map[string]interface {}"),
        ("[300]", "unsupported type 300"),
        ("[256]", "unsupported type 256"),
        ("[-4]", "unsupported type -4"),
        ("[1.5]", "unsupported type 1.5"),
        ("[0,\"first\",-1]", "unsupported type string"),
        ("{\"a\":{\"b\":1}}", "unsupported type map[string]interface {}"),
        ("{\"a\":[\"b\"]}", "unsupported type string"),
        ("1e999", "invalid number 1e999"),
        ("-1e999", "invalid number -1e999"),
        ("{\"a\":1e999}", "invalid number 1e999"),
    ] {
        assert_eq!(parse_error_message(&format!("[[\"s\",{json}]]")), text, "{json}");
    }
}

#[test]
fn number_type_depends_on_the_literal() {
    for (json, expected) in [
        ("0", integer(0)),
        ("-0", integer(0)),
        ("7", integer(7)),
        ("9223372036854775807", integer(i64::MAX)),
        ("-9223372036854775808", integer(i64::MIN)),
        ("9007199254740993", integer(9_007_199_254_740_993)),
        ("9223372036854775808", Some(Value::Real(9_223_372_036_854_775_808.0))),
        ("1.0", Some(Value::Real(1.0))),
        ("2e3", Some(Value::Real(2000.0))),
        ("2E+3", Some(Value::Real(2000.0))),
        ("1e-400", Some(Value::Real(0.0))),
        ("-1.5e-7", Some(Value::Real(-1.5e-7))),
        ("true", integer(1)),
        ("false", integer(0)),
        ("null", None),
    ] {
        assert_eq!(parse_single_parameter(json), expected, "{json}");
    }
}

#[test]
fn hex_literals_and_byte_arrays_become_blobs() {
    for (json, expected) in [
        (r#""x'00ff'""#, blob(b"\x00\xff")),
        (r#""X'aBCd'""#, blob(b"\xab\xcd")),
        (r#""x''""#, blob(b"")),
        (r#"" \tx'41'\n""#, blob(b"A")),
        (r#""x'0'""#, string("x'0'")),
        (r#""x'0g'""#, string("x'0g'")),
        (r#""x'00""#, string("x'00")),
        (r#""x'""#, string("x'")),
        (r#""yx'00'""#, string("yx'00'")),
        (r#"" plain ""#, string(" plain ")),
        ("[]", blob(b"")),
        ("[ 0 , 255 ]", blob(b"\x00\xff")),
    ] {
        assert_eq!(parse_single_parameter(json), expected, "{json}");
    }
}

#[test]
fn strings_are_unescaped() {
    for (json, text) in [
        (r#""a\"b\\c\/d""#, "a\"b\\c/d"),
        (r#""\b\f\n\r\t""#, "\u{8}\u{c}\n\r\t"),
        (r#""\u0041\u00e9\u65e5""#, "Aé日"),
        (r#""\ud83e\udd80""#, "🦀"),
        (r#""\ud83e""#, "\u{fffd}"),
        (r#""\ud83e\u0041""#, "\u{fffd}A"),
        (r#""\udd80x""#, "\u{fffd}x"),
        (r#""\ud83e\ud83e\udd80""#, "\u{fffd}🦀"),
        ("\"grün 🦀\"", "grün 🦀"),
    ] {
        assert_eq!(parse_single_parameter(json), string(text), "{json}");
    }
}

#[test]
fn invalid_utf8_is_rejected() {
    assert_eq!(parse_statements(b"[\"a\xffb\"]"), Err(ParseError::Encoding(3)));
}

#[test]
fn object_members_become_named_parameters_in_order() {
    let statements = parse_valid_body(r#"[["s", 1, {"b": 2, "a": 3}, 4, {}, {"c": [5]}]]"#);
    assert_eq!(
        statements[0].parameters,
        [
            Parameter::positional(integer(1)),
            Parameter::named("b", integer(2)),
            Parameter::named("a", integer(3)),
            Parameter::positional(integer(4)),
            Parameter::named("c", blob(&[5])),
        ]
    );
    let statements = parse_valid_body(r#"[["s", 0, {"a": 1, "b": 2, "a": 3}, {"a": 4}]]"#);
    assert_eq!(
        statements[0].parameters,
        [
            Parameter::positional(integer(0)),
            Parameter::named("b", integer(2)),
            Parameter::named("a", integer(3)),
            Parameter::named("a", integer(4)),
        ]
    );
}

#[test]
fn deeply_nested_json_is_rejected_without_a_stack_overflow() {
    let deep = format!("[[\"s\",{}", "[".repeat(1_000_000));
    assert_eq!(parse_error_message(&deep), "invalid JSON body");
    let nested = format!("[[\"s\",{}{}]]", "[".repeat(5000), "]".repeat(5000));
    assert_eq!(parse_error_message(&nested), "unsupported type []interface {}");
}

#[test]
fn every_truncated_body_is_rejected_without_panicking() {
    let body = r#"["a\u00e9", ["b", 1.5e3, -7, true, null, {"n": "x'00'", "m": [1, 2]}, [3]]]"#;
    for end in (0..body.len()).filter(|end| body.is_char_boundary(*end)) {
        assert_eq!(
            parse_error_message(&body[..end]),
            "invalid JSON body",
            "{}",
            &body[..end]
        );
    }
    assert_eq!(parse_valid_body(body).len(), 2);
}

#[test]
fn statement_object_may_have_a_row_count_condition() {
    let body = r#"[{"sql": "UPDATE t SET a=? WHERE b=:b", "params": [1, {"b": 2}], "rows": 1},
        {"min_rows": 2, "params": {"a": null}, "sql": "DELETE FROM t WHERE a IS :a"}, {"sql": "SELECT 1", "params": []}]"#;
    let mut update = parse_valid_body(r#"[["UPDATE t SET a=? WHERE b=:b", 1, {"b": 2}]]"#).remove(0);
    update.condition = Some(RowCondition { min: 1, max: Some(1) });
    let mut delete = parse_valid_body(r#"[["DELETE FROM t WHERE a IS :a", {"a": null}]]"#).remove(0);
    delete.condition = Some(RowCondition { min: 2, max: None });
    assert_eq!(parse_valid_body(body), [update, delete, Statement::new("SELECT 1")]);
    for body in [
        r#"[{}]"#,
        r#"[{"rows":1}]"#,
        r#"[{"sql":1}]"#,
        r#"[{"sql":"a","rows":-1}]"#,
        r#"[{"sql":"a","rows":1,"min_rows":1}]"#,
        r#"[{"sql":"a","row":1}]"#,
        r#"[{"sql":"a","params":1}]"#,
    ] {
        assert_eq!(parse_statements(body.as_bytes()), Err(ParseError::Object), "{body}");
    }
}

#[test]
fn items_inside_strings_are_not_counted() {
    for (json, count) in [
        (r#"[["a", 1], {"b": 2}]"#, 5),
        (r#"["[,{", 1]"#, 2),
        (r#"["\",\\", 1]"#, 2),
        (r#"["unterminated,"#, 1),
        (r#"["ends with \"#, 1),
    ] {
        assert_eq!(count_items(json.as_bytes()), count, "{json}");
    }
}

#[test]
fn only_the_bytes_of_a_blob_are_not_counted() {
    let count_numbers = |body: &str| {
        let count = |numbers: &str| count_statement_items(body.replace("NUMBERS", numbers).as_bytes());
        count("1, 2,\n255") - count("1")
    };
    for blob in [
        r#"[["SQL", [NUMBERS]]]"#,
        r#"[{"sql": "]]"}, ["SQL", 1, {"a": [NUMBERS]}]]"#,
        r#"[{"sql": "SQL", "params": [[NUMBERS]]}]"#,
        r#"[{"sql": "SQL", "params": {"a": [NUMBERS]}}]"#,
        r#"[{"sql": "SQL", "params": [{"a": [NUMBERS]}]}]"#,
    ] {
        assert_eq!(count_numbers(blob), 0, "{blob}");
    }
    for parameters in [
        r#"[["SQL", NUMBERS]]"#,
        r#"[["[[", [1], NUMBERS]]"#,
        r#"[["SQL"], {"sql": "SQL", "params": [NUMBERS]}]"#,
        r#"[{"sql": "SQL", "params": [[], NUMBERS]}]"#,
    ] {
        assert_eq!(count_numbers(parameters), 2, "{parameters}");
    }
}
