//! Byte-exact tests of JSON output.

use crate::json::writer::{JsonWriter, Pretty, push_string};

fn encode_string(text: &[u8]) -> String {
    let mut out = memory::OutputBuffer::default();
    push_string(&mut out, text);
    String::from_utf8(out.to_vec()).unwrap()
}

#[test]
fn strings_are_escaped_as_in_go() {
    for (text, json) in [
        (&b""[..], r#""""#),
        (b"plain", r#""plain""#),
        (b"a\"b\\c", r#""a\"b\\c""#),
        (b"\n\r\t\x08\x0c", r#""\n\r\t\b\f""#),
        (b"\x00\x1f\x7f", "\"\\u0000\\u001f\x7f\""),
        (b"<b>&", r#""\u003cb\u003e\u0026""#),
        ("grün 日本 🦀".as_bytes(), "\"grün 日本 🦀\""),
        ("a\u{2028}b\u{2029}".as_bytes(), r#""a\u2028b\u2029""#),
        (b"a\xffb", r#""a\ufffdb""#),
        (b"\xf0\x9f\xa6", r#""\ufffd\ufffd\ufffd""#),
        (b"\xc3\xa9\xff\xc3\xa9", "\"é\\ufffdé\""),
        (b"\xed\xa0\x80", r#""\ufffd\ufffd\ufffd""#),
    ] {
        assert_eq!(encode_string(text), json, "{text:?}");
    }
}

fn write_sample_document(pretty: Pretty) -> String {
    let mut json = JsonWriter::new(pretty);
    json.begin_object();
    json.key("a");
    json.begin_array();
    json.integer(1);
    json.begin_array();
    json.end_array();
    json.begin_object();
    json.end_object();
    json.string("x");
    json.end_array();
    json.key("b");
    json.begin_object();
    json.key("c");
    json.null();
    json.key("d");
    json.boolean(true);
    json.end_object();
    json.end_object();
    String::from_utf8(json.out.to_vec()).unwrap()
}

#[test]
fn compact_output_has_no_whitespace() {
    assert_eq!(
        write_sample_document(Pretty::No),
        r#"{"a":[1,[],{},"x"],"b":{"c":null,"d":true}}"#
    );
}

#[test]
fn pretty_output_is_indented_by_four_spaces() {
    let expected = r#"{
    "a": [
        1,
        [],
        {},
        "x"
    ],
    "b": {
        "c": null,
        "d": true
    }
}"#;
    assert_eq!(write_sample_document(Pretty::Yes), expected);
}

#[test]
fn rewind_discards_output_written_since_the_mark() {
    let mut json = JsonWriter::new(Pretty::No);
    json.begin_array();
    let mark = json.mark();
    json.begin_object();
    json.key("half");
    json.rewind(mark);
    json.integer(1);
    let mark = json.mark();
    json.begin_array();
    json.rewind(mark);
    json.integer(2);
    json.end_array();
    assert_eq!(&json.out[..], b"[1,2]");
}

#[test]
fn serde_json_objects_are_written_in_key_order() {
    let mut json = JsonWriter::new(Pretty::No);
    json.tree(&serde_json::json!({"b": 1.0, "a": [null, true, "<"], "c": 18446744073709551615u64, "d": -1}));
    assert_eq!(
        String::from_utf8(json.out.to_vec()).unwrap(),
        r#"{"a":[null,true,"\u003c"],"b":1,"c":18446744073709551615,"d":-1}"#
    );
}
