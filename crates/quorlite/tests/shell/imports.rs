//! Tests that `.import` reads everything that `.export` writes, from files and from pipes.

use launcher::Node;

use crate::node::run_with_stdin;

const FORMATS: [&str; 5] = ["csv", "tsv", "json", "jsonl", "sql"];

/// Runs a script, and returns its output. Panics if the script fails.
fn run_script(node: &Node, script: &str) -> String {
    let output = run_with_stdin(&mut node.shell_command(&[]), script);
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Exports `table` in every format, and checks that importing the file restores the rows.
fn check_round_trip(node: &Node, table: &str) {
    let read_rows = || run_script(node, &format!(".mode quote\nSELECT * FROM {table};"));
    let expected = read_rows();
    for format in FORMATS {
        let file = node.path(&format!("rows.{format}"));
        let load = match format {
            "sql" => format!(".read {file}"),
            _ => format!(".import {file} {table}"),
        };
        run_script(node, &format!(".export {file} {table}\nDELETE FROM {table};\n{load}"));
        assert_eq!(read_rows(), expected, "{table} as {format}");
    }
}

#[test]
fn every_kind_of_table_can_be_imported_again() {
    let node = Node::start();
    let two_rows = "VALUES(1, 2), (3, 4)";
    for (definition, rows) in [
        ("TABLE \"my table\"(a, b)", "SELECT 1, 2 WHERE 0"),
        ("TABLE \"my table\"(v AS (a + 1), a, s AS (a * 2) STORED, b)", two_rows),
        (
            "TABLE \"my table\"(a INT PRIMARY KEY, b ANY) WITHOUT ROWID, STRICT",
            two_rows,
        ),
        (
            "VIRTUAL TABLE \"my table\" USING fts5(a, b)",
            "VALUES('x y', '7'), (NULL, 7)",
        ),
        ("VIRTUAL TABLE \"my table\" USING rtree(id, a, b)", "VALUES(1, 0.1, 2)"),
        ("TABLE \"my table\"(\"\")", "VALUES('7'), (NULL), ('')"),
        ("TABLE \"my table\"(a, b)", "VALUES('.5', '-.25')"),
        ("TABLE \"my table\"(\"a;b\")", "VALUES('x;y')"),
        ("TABLE \"my table\"(a, \"b;c;d\")", "VALUES('7', 'x;y;z')"),
        ("TABLE \"my table\"(\"\u{feff}a\", \"b\"\"\n,\t\")", "VALUES('7', 7)"),
        (
            "TABLE \"my table\"(a, b)",
            "VALUES(1, 'x' || char(10) || '2' || char(9) || 'y')",
        ),
        (
            "TABLE \"my table\"(a)",
            "VALUES(CAST(zeroblob(2000) AS TEXT) || '\\0.0;' || char(13))",
        ),
    ] {
        node.execute(&format!("CREATE {definition}; INSERT INTO \"my table\" {rows}"));
        check_round_trip(&node, "\"my table\"");
        node.execute("DROP TABLE \"my table\"");
    }
}

#[test]
fn rows_may_reference_later_rows_of_the_same_import() {
    let node = Node::start_with(&["-fk"]);
    node.execute("CREATE TABLE staff(id INTEGER PRIMARY KEY, boss REFERENCES staff)");
    let rows: String = (1..=1500).map(|id| format!("{id},1500\n")).collect();
    let file = node.write_file("staff.csv", format!("id,boss\n{rows}1501,9999\n"));
    let output = run_with_stdin(&mut node.shell_command(&[]), format!(".import {file} staff"));
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("FOREIGN KEY constraint failed"), "{error}");
    node.write_file("staff.csv", format!("id,boss\n{rows}"));
    node.execute(&format!(".import {file} staff"));
    assert_eq!(node.execute("SELECT count(*) AS n FROM staff"), "n\n1500\n");
}

#[test]
fn join_with_equal_column_names_keeps_every_column() {
    let node = Node::start();
    for format in &FORMATS[..4] {
        let file = node.path(&format!("rows.{format}"));
        let query = "SELECT 1 AS id, 'Ada' AS by, 77 AS id";
        run_script(&node, &format!(".export {file} {query}\n.import {file} {format}"));
        let rows = node.execute(&format!("SELECT * FROM {format}"));
        assert_eq!(rows, "id,by,id:1\n1,Ada,77\n", "{format}");
    }
}

#[test]
fn pipes_are_imported_in_every_format_and_unicode_encoding() {
    let node = Node::start();
    for text in [
        "name,total\r\nZoë 🐈,135.20\r\n",
        "name\ttotal\nZoë 🐈\t135.20\n",
        "[\n  {\"name\": \"Zoë 🐈\", \"total\": 135.20}\n]",
        "{\"name\":\"Zoë 🐈\",\"total\":135.20}\n",
    ] {
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ] {
            let output = run_with_stdin(&mut node.shell_command(&["-e", ".import /dev/stdin t"]), &bytes);
            assert!(output.status.success(), "{bytes:?}: {output:?}");
            let rows = node.execute("SELECT * FROM t; DROP TABLE t");
            assert_eq!(rows, "name,total\nZoë 🐈,135.2\n0 rows affected\n", "{bytes:?}");
        }
    }
}

#[test]
fn error_explains_how_to_convert_windows_1252() {
    let node = Node::start();
    // The valid rows are longer than one chunk, whose end splits a character.
    let bytes = ["ab\n".as_bytes(), "é\n".repeat(100_000).as_bytes(), b"M\xfcller\n"].concat();
    let output = run_with_stdin(&mut node.shell_command(&["-e", ".import /dev/stdin t"]), bytes);
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("line 100002: invalid UTF-8"), "{error}");
    assert!(error.contains("iconv -f WINDOWS-1252 -t UTF-8"), "{error}");
}

#[test]
fn import_and_restore_respect_the_pragmas_of_the_session() {
    let node = Node::start();
    node.execute("CREATE TABLE parent(id INTEGER PRIMARY KEY); CREATE TABLE child(id REFERENCES parent)");
    let rows = node.write_file("rows.csv", "id\n5\n");
    let dump = node.write_file("dump.sql", "INSERT INTO child VALUES(5);\n");
    for command in [format!(".import {rows} child"), format!(".restore {dump}")] {
        for (pragma, expected) in [
            ("query_only", "attempt to write a readonly database"),
            ("foreign_keys", "FOREIGN KEY constraint failed"),
        ] {
            let script = format!("PRAGMA {pragma}=ON;\n{command}\n");
            let output = run_with_stdin(&mut node.shell_command(&[]), &script);
            assert!(!output.status.success(), "{script}: {output:?}");
            let error = String::from_utf8(output.stderr).unwrap();
            assert!(error.contains(expected), "{script}: {error}");
            assert_eq!(node.execute("SELECT count(*) AS n FROM child"), "n\n0\n", "{script}");
        }
    }
}

#[test]
fn export_respects_the_pragmas_of_the_session() {
    let node = Node::start();
    let file = node.path("rows.csv");
    let script = format!("PRAGMA case_sensitive_like=ON;\n.export {file} SELECT 'a' LIKE 'A' AS n\n");
    run_script(&node, &script);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "n\n0\n");
}

#[test]
fn rejected_upload_that_exceeds_the_socket_buffers_reports_the_cause() {
    let node = Node::start();
    let file = node.write_file("large.db", format!("SQLite format 3\0{}", "x".repeat(50_000_000)));
    for command in [".restore", ".boot"] {
        let script = format!("PRAGMA query_only=ON;\n{command} {file}\n");
        let output = run_with_stdin(&mut node.shell_command(&[]), &script);
        assert!(!output.status.success(), "{script}: {output:?}");
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.contains("run PRAGMA query_only=OFF"), "{script}: {error}");
    }
}
