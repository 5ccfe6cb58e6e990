//! Tests for detecting multi-line statements in line mode (piped input when the shell is invoked as `rqlite`).

use std::io::Write as _;

use super::*;

/// Returns the number of the first line in `text` whose statement appears to continue on the next line.
fn first_continued_line(text: &str) -> Option<usize> {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(text.as_bytes()).unwrap();
    file.rewind().unwrap();
    let mut reader = LineReader::new(file, "script");
    while let Some(line) = reader.next_line().unwrap() {
        if reader.continues_on_next_line(&line).unwrap() {
            return Some(reader.location().line);
        }
    }
    None
}

#[test]
fn statement_that_continues_on_the_next_line_is_detected() {
    for text in [
        "DELETE FROM d\nWHERE a = 1;",
        "DELETE FROM d\n\n-- only one\nWHERE a = 1",
        "DELETE FROM d\n/* only\nSELECT one */\nWHERE a = 1",
        "CREATE TABLE t(\n  a INTEGER,\n  b TEXT\n);",
        "CREATE TRIGGER t AFTER DELETE ON d\nBEGIN\n  DELETE FROM log;\nEND;",
        "CREATE TEMP TRIGGER t AFTER DELETE ON d BEGIN\nUPDATE d SET a = 1;\nEND",
        "/* not now:\nDELETE FROM d;\n*/",
        "DELETE FROM d /* but\nnot all */ WHERE a = 1;",
        "INSERT INTO d VALUES\n(1),\n(2)",
    ] {
        assert_eq!(first_continued_line(&format!("SELECT 1\n{text}")), Some(2), "{text}");
    }
}

#[test]
fn complete_lines_run_without_semicolons() {
    for text in [
        "DELETE FROM d\nSELECT 1\nselect 2\n.tables\n.unknown\nquit",
        "DELETE FROM d;\nWHERE a = 1",
        "DELETE FROM d\nnonsense\n;\nDELETE FROM d\n",
        "INSERT INTO d VALUES('it's')\nINSERT INTO d VALUES(1)",
        "CREATE TRIGGER t AFTER DELETE ON d BEGIN DELETE FROM log; END\nDELETE FROM d",
        "\n\nSELECT 1\n\n-- done",
    ] {
        assert_eq!(first_continued_line(text), None, "{text}");
    }
}
