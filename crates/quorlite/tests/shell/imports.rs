//! Tests that `.import` reads everything that `.export` writes, from files and from pipes.

use common::text::Encoding;
use launcher::Node;

use crate::node::run_with_stdin;

const FORMATS: [&str; 5] = ["csv", "tsv", "json", "jsonl", "sql"];

/// Number of random tables in the property test.
const SEED_COUNT: usize = 5;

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
        (
            "TABLE \"my table\"(a, b REAL, c INT)",
            "VALUES(1, 9.5, 7), ('4,75', 1, 1), (2, '1,200.50', 2), (3, '4,75', '1,200')",
        ),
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
fn error_names_the_option_for_windows_1252() {
    let node = Node::start();
    // The valid rows are longer than one chunk, whose end splits a character.
    let bytes = ["ab\n".as_bytes(), "é\n".repeat(100_000).as_bytes(), b"M\xfcller\n"].concat();
    let output = run_with_stdin(&mut node.shell_command(&["-e", ".import /dev/stdin t"]), bytes);
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("line 100002: invalid UTF-8"), "{error}");
    assert!(error.contains("--encoding windows-1252"), "{error}");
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

#[test]
fn missing_json_key_gets_the_default() {
    let node = Node::start();
    node.execute("CREATE TABLE t(id, a DEFAULT 'it''s', b DEFAULT new, c DEFAULT (1 + 2), d DEFAULT true, e)");
    let file = node.write_file("rows.json", r#"[{"id":1}, {"id":2,"a":null,"b":0,"c":0,"d":0,"e":0}]"#);
    node.execute(&format!(".import {file} t"));
    let rows = run_script(&node, ".mode quote\nSELECT * FROM t;");
    assert_eq!(rows, "1,'it''s','new',3,1,NULL\n2,NULL,0,0,0,0\n");
}

#[test]
fn markdown_export_escapes_markup() {
    let node = Node::start();
    let file = node.path("rows") + ".md";
    node.execute(&format!(".export {file} SELECT '<b>2*3</b> _a_b_ |' AS user_id"));
    let text = std::fs::read_to_string(file).unwrap();
    assert!(
        text.contains(r"\<b\>2\*3\</b\> \_a_b\_ \|") && text.contains("user_id"),
        "{text}"
    );
}

/// A linear congruential generator, which makes each table a function of its seed.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }

    fn pick<'c>(&mut self, choices: &[&'c str]) -> &'c str {
        choices[self.below(choices.len())]
    }

    /// Returns text whose parts have a meaning in some file format.
    fn text(&mut self) -> String {
        let parts = [
            "", " ", "\t", "\n", "\r", "\r\n", ",", ";", "|", "\"", "'", "\\N", "\\x00", "a", "é", "€", "1", "200",
            ".", "4,75", "1.200", "true", "NA", "-",
        ];
        (0..=self.below(3)).map(|_| self.pick(&parts)).collect()
    }

    fn sql_value(&mut self) -> String {
        match self.below(2) {
            0 => format!("CAST(x'{}' AS TEXT)", hex::encode(self.text())),
            _ => self
                .pick(&[
                    "NULL", "NULL", "0", "-7", "1200", "0.5", "1e21", "9e999", "x''", "x'00ff'",
                ])
                .to_owned(),
        }
    }
}

/// Returns `text` in each encoding, with the options that `.import` needs for it.
fn encode_in_every_way(text: &str) -> [(Vec<u8>, &'static str); 5] {
    let marked = format!("\u{feff}{text}");
    let windows_1252 = Encoding::for_label(b"windows-1252").unwrap();
    [
        (text.into(), ""),
        (marked.clone().into(), ""),
        (marked.encode_utf16().flat_map(u16::to_le_bytes).collect(), ""),
        (marked.encode_utf16().flat_map(u16::to_be_bytes).collect(), ""),
        (windows_1252.encode(text).0.into(), "--encoding windows-1252"),
    ]
}

/// Exports the table `t` in each format, with each separator and line end. Returns the extensions and the contents.
fn export_in_every_way(node: &Node) -> Vec<(&'static str, String)> {
    let mut script = String::new();
    let mut paths = Vec::new();
    for (extension, separator) in [("csv", ","), ("csv", ";"), ("csv", "|"), ("txt", "\\t"), ("tsv", "\\t")] {
        for line_end in ["\\n", "\\r\\n", "\\r"] {
            let path = node.path(&format!("export-{}", paths.len()));
            script +=
                &format!(".mode csv\n.separator \"{separator}\" \"{line_end}\"\n.once {path}\nSELECT * FROM t;\n");
            paths.push((extension, path));
        }
    }
    for extension in ["json", "jsonl", "sql"] {
        script += &format!(".export {} t\n", node.path(&format!("export.{extension}")));
    }
    run_script(node, &script);
    let read = |path: &str| std::fs::read_to_string(path).unwrap();
    let mut exports = Vec::from_iter(paths.iter().map(|(extension, path)| (*extension, read(path))));
    for extension in ["json", "jsonl", "sql"] {
        let text = read(&node.path(&format!("export.{extension}")));
        exports.extend([(extension, text.replace('\n', "\r\n")), (extension, text)]);
    }
    exports
}

#[test]
fn random_tables_survive_every_format_separator_line_end_and_encoding() {
    let node = Node::start();
    for seed in 0..SEED_COUNT {
        let mut random = Random(seed as u64);
        let columns = Vec::from_iter((0..=random.below(3)).map(|at| {
            let name = format!("{}c{at}{}", random.text(), random.text()).replace('"', "\"\"");
            format!(
                "\"{name}\" {}",
                random.pick(&["", "INTEGER", "REAL", "TEXT", "BOOLEAN", "DATE", "BLOB"])
            )
        }));
        let rows = Vec::from_iter(
            (0..=random.below(6)).map(|_| Vec::from_iter(columns.iter().map(|_| random.sql_value())).join(",")),
        );
        let definition = format!(
            "CREATE TABLE t({}); INSERT INTO t VALUES({});",
            columns.join(","),
            rows.join("),(")
        );
        node.execute(&format!("DROP TABLE IF EXISTS t; {definition}"));
        let expected = run_script(&node, ".mode quote\nSELECT * FROM t;");
        let mut script = ".mode quote\n".to_owned();
        let exports = export_in_every_way(&node);
        for (number, (extension, text)) in exports.iter().enumerate() {
            // Five consecutive seeds combine each export with each encoding. A script has no legacy encodings.
            let (bytes, options) =
                &encode_in_every_way(text)[(seed + number) % if *extension == "sql" { 4 } else { 5 }];
            let file = node.write_file(&format!("rows-{number}.{extension}"), bytes);
            let load = match *extension {
                "sql" => format!(".read {file}"),
                _ => format!(".import {options} {file} t"),
            };
            script += &format!(
                "DELETE FROM t;\n{load}\n.once {}\nSELECT * FROM t;\n",
                node.path(&format!("result-{number}"))
            );
        }
        let output = run_with_stdin(&mut node.shell_command(&[]), &script);
        assert!(
            output.status.success(),
            "seed {seed}: {definition:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        for (number, export) in exports.iter().enumerate() {
            let rows = std::fs::read_to_string(node.path(&format!("result-{number}"))).unwrap();
            assert_eq!(rows, expected, "seed {seed}: {definition:?}: {export:?}");
        }
    }
}

#[test]
fn restore_loads_children_before_their_parents_but_no_orphans() {
    let node = Node::start_with(&["-fk"]);
    node.execute("PRAGMA foreign_keys=OFF; CREATE TABLE old(id REFERENCES gone); INSERT INTO old VALUES(1)");
    let restore = |artist: u32| {
        let dump = format!(
            "BEGIN;\nCREATE TABLE album(artist REFERENCES artist(id));\nINSERT INTO album VALUES(7);\n\
             CREATE TABLE artist(id);\nINSERT INTO artist VALUES({artist});\nCREATE UNIQUE INDEX i ON artist(id);\nCOMMIT;\n"
        );
        let file = node.write_file("dump.sql", dump);
        run_with_stdin(&mut node.shell_command(&[]), format!(".restore {file}"))
    };
    let error = String::from_utf8(restore(8).stderr).unwrap();
    assert!(error.contains("rows without a parent row"), "{error}");
    let output = restore(7);
    assert!(output.status.success(), "{output:?}");
    assert_eq!(node.execute("SELECT * FROM album"), "artist\n7\n");
}

#[test]
fn malformed_file_runs_no_statement() {
    let node = Node::start();
    for (command, ending, message) in [
        (".read", &b"SELECT 1\0 WHERE 0;"[..], "a NUL character"),
        (".read", b"/* a *\nSELECT 1;", ":2: the comment has no closing"),
        (".read", b"SELECT 'M\xfcller';", ":2: invalid UTF-8"),
        (
            ".restore",
            b"BEGIN; ROLLBACK; -- due to errors\n",
            "line 2: the dump ends with ROLLBACK",
        ),
    ] {
        let file = node.write_file("script.sql", [b"CREATE TABLE t(a);\n", ending].concat());
        let output = run_with_stdin(&mut node.shell_command(&[]), format!("{command} {file}"));
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && error.contains(message), "{error}");
        assert_eq!(node.execute(".tables"), "name\n");
    }
}

#[test]
fn dot_command_does_not_quote_a_secret() {
    let node = Node::start();
    let output = run_with_stdin(&mut node.shell_command(&[]), ".read https://ada:s3 cret@db1/x");
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(error.contains("[redacted]@db1") && !error.contains("s3"), "{error}");
}

#[test]
fn spreadsheet_numbers_are_imported_with_the_types_of_the_table() {
    let node = Node::start();
    node.execute("CREATE TABLE t(id BIGINT, price DECIMAL(9,2), note)");
    let file = node.write_file("rows.csv", "id,price,note\r\n1,\"1,200.50\",a\r\n2,999.00,b\r\n");
    let printed = run_script(&node, &format!(".import {file} t"));
    assert!(
        printed.contains("existing table t(id BIGINT, price DECIMAL(9,2), note)"),
        "{printed}"
    );
    assert_eq!(node.execute("SELECT sum(price) AS n FROM t"), "n\n2199.5\n");
}
