//! Tests for the output modes, and for tables that are wider than the terminal.

use super::*;
use crate::output::text::{CYAN, GRAY};
use crate::results::{CellValue, ResultSummary};

fn render_rows(mode: &OutputMode, screen: Option<TerminalSize>, columns: &[&str], rows: &[&str]) -> String {
    let summary = ResultSummary {
        is_table: true,
        columns: columns.iter().map(|name| (*name).to_owned()).collect(),
        ..ResultSummary::default()
    };
    let mut renderer = mode.create_renderer(screen);
    let mut out = Vec::new();
    renderer.begin_table(&summary, &mut out).unwrap();
    for row in rows {
        let cells: Vec<&serde_json::value::RawValue> = serde_json::from_str(row).unwrap();
        let cells: Vec<CellValue<'_>> = cells.iter().map(|cell| CellValue::parse(cell.get()).unwrap()).collect();
        renderer.write_row(&cells, &mut out).unwrap();
    }
    renderer.end_table(&mut out).unwrap();
    String::from_utf8(out).unwrap()
}

fn render_for_pipe(mode: &str, rows: &[&str]) -> String {
    render_rows(&OutputMode::parse(mode).unwrap(), None, &["id", "a"], rows)
}

#[test]
fn renders_every_mode() {
    let rows = &[r#"[1,"it's, \"x\""]"#, "[20,null]"];
    let table = "\
+----+-----------+
| id | a         |
+----+-----------+
| 1  | it's, \"x\" |
| 20 | NULL      |
+----+-----------+
";
    for (mode, text) in [
        ("column", table),
        ("auto", table),
        ("csv", "id,a\n1,\"it's, \"\"x\"\"\"\n20,NULL\n"),
        ("tsv", "id\ta\n1\t\"it's, \"\"x\"\"\"\n20\tNULL\n"),
        (
            "json",
            "[\n  {\n    \"a\": \"it's, \\\"x\\\"\",\n    \"id\": 1\n  },\n  {\n    \"a\": null,\n    \"id\": 20\n  }\n]\n",
        ),
        (
            "jsonl",
            "{\"id\":1,\"a\":\"it's, \\\"x\\\"\"}\n{\"id\":20,\"a\":null}\n",
        ),
        ("line", "id = 1\n a = it's, \"x\"\n\nid = 20\n a = NULL\n"),
        (
            "insert my pets",
            "INSERT INTO \"my pets\" VALUES(1,'it''s, \"x\"');\nINSERT INTO \"my pets\" VALUES(20,NULL);\n",
        ),
        ("quote", "1,'it''s, \"x\"'\n20,NULL\n"),
        (
            "markdown",
            "| id | a         |\n|----|-----------|\n| 1  | it's, \"x\" |\n| 20 | NULL      |\n",
        ),
    ] {
        assert_eq!(render_for_pipe(mode, rows), text, "{mode}");
        assert!(OUTPUT_MODE_NAMES.contains(&OutputMode::parse(mode).unwrap().name()));
    }
}

#[test]
fn an_empty_result_renders_a_header_or_an_empty_array() {
    assert_eq!(render_for_pipe("column", &[]), "+----+---+\n| id | a |\n+----+---+\n");
    assert_eq!(render_for_pipe("json", &[]), "[]\n");
    assert_eq!(render_for_pipe("csv", &[]), "id,a\n");
    assert_eq!(render_for_pipe("line", &[]), "");
}

#[test]
fn wide_tables_are_truncated_or_printed_one_cell_per_line() {
    let screen = Some(TerminalSize { width: 24, height: 10 });
    let strip_colors = |text: String| text.replace(GRAY, "").replace(CYAN, "").replace("\x1b[0m", "");
    let long = &[r#"[7,"one\ntwo three four five six"]"#];
    let text = strip_colors(render_rows(&OutputMode::Auto, screen, &["id", "text"], long));
    let expected = "\
┌────┬─────────────────┐
│ id │ text            │
├────┼─────────────────┤
│  7 │ one↵two three … │
└────┴─────────────────┘
";
    assert_eq!(text, expected);
    let wide = &[r#"["abcdefghijklmno","abcdefghijklmno"]"#];
    let text = strip_colors(render_rows(&OutputMode::Auto, screen, &["a", "bc"], wide));
    assert_eq!(text, " a = abcdefghijklmno\nbc = abcdefghijklmno\n");
    let text = strip_colors(render_rows(&OutputMode::Box, screen, &["a", "bc"], wide));
    assert!(text.contains("│ abcdefg… │"), "{text}");
}

#[test]
fn json_renames_repeated_column_names() {
    let text = render_rows(&OutputMode::Json, None, &["x", "x"], &["[1,2]"]);
    assert_eq!(text, "[\n  {\n    \"x\": 1,\n    \"x:1\": 2\n  }\n]\n");
    let text = render_rows(&OutputMode::Jsonl, None, &["x", "X", "x:1", "x"], &["[1,2,3,4]"]);
    assert_eq!(text, "{\"x\":1,\"X:2\":2,\"x:1\":3,\"x:3\":4}\n");
}
