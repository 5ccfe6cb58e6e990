//! Tests statement boundaries.

use super::{is_complete, split_statements, trim_after_last_statement};

#[test]
fn statements_end_at_their_semicolons() {
    let trigger = "CREATE TEMP TRIGGER t AFTER DELETE ON a BEGIN DELETE FROM b; SELECT CASE WHEN 1 THEN 2 END; END";
    let explained = format!("EXPLAIN QUERY PLAN {trigger}");
    let script = format!("{trigger}; {explained}; SELECT 1;");
    for (text, statements, is_terminated) in [
        ("SELECT 1", vec!["SELECT 1"], false),
        ("; SELECT 1", vec!["SELECT 1"], false),
        (
            "SELECT 1; /* a */ SELECT 2 ",
            vec!["SELECT 1", "/* a */ SELECT 2"],
            false,
        ),
        ("SELECT 1;", vec!["SELECT 1"], true),
        (
            " ;; SELECT ';' ; ;\n SELECT 2; -- done",
            vec!["SELECT ';'", "SELECT 2"],
            true,
        ),
        ("-- ;\nSELECT $a(;);", vec!["-- ;\nSELECT $a(;)"], true),
        ("SELECT 'a;", vec!["SELECT 'a;"], false),
        ("SELECT 1; /* open", vec!["SELECT 1"], false),
        ("SELECT \"a\"\";\" -- ;", vec!["SELECT \"a\"\";\" -- ;"], false),
        (&script, vec![trigger, &explained, "SELECT 1"], true),
        ("", vec![], true),
        (" /* nothing */ ; -- nothing", vec![], true),
    ] {
        assert_eq!(split_statements(text).collect::<Vec<_>>(), statements, "{text}");
        assert_eq!(is_complete(text), is_terminated, "{text}");
    }
}

#[test]
fn only_text_after_the_last_semicolon_is_trimmed() {
    for (text, expected) in [
        ("DELETE FROM t; -- all", "DELETE FROM t;"),
        ("DELETE FROM t /* a */; /* b */ ;\n; /* c", "DELETE FROM t /* a */;"),
        ("SELECT 1; -- a\nSELECT 2; -- b;", "SELECT 1; -- a\nSELECT 2;"),
        (
            "SELECT 1; CREATE VIEW v AS SELECT 1 -- stored",
            "SELECT 1; CREATE VIEW v AS SELECT 1 -- stored",
        ),
        ("SELECT '; -- a'", "SELECT '; -- a'"),
        ("-- a; b", "-- a; b"),
    ] {
        assert_eq!(trim_after_last_statement(text), expected);
    }
}
