//! Tests that dumps are split at the right statement boundaries, regardless of how the input is chunked.

use std::io;
use std::io::Read;

use proptest::prelude::*;

use crate::write::script::dump_parser::{DumpDirective, DumpParser, DumpReadError};

/// A reader that returns at most `chunk_bytes` per call.
struct ChunkedReader<'t> {
    text: &'t [u8],
    chunk_bytes: usize,
}

impl Read for ChunkedReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.chunk_bytes.min(buffer.len()).min(self.text.len());
        buffer[..length].copy_from_slice(&self.text[..length]);
        self.text = &self.text[length..];
        Ok(length)
    }
}

fn split_statements(text: &[u8], chunk_bytes: usize) -> Result<Vec<String>, DumpReadError> {
    let mut source = ChunkedReader { text, chunk_bytes };
    let mut script = DumpParser::new(&mut source, 1 << 20);
    let mut found = Vec::new();
    while let Some(statement) = script.next_statement()? {
        found.push(statement.trim().to_owned());
    }
    Ok(found)
}

#[test]
fn only_top_level_semicolons_end_statements() {
    let text = "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;;\n\
                INSERT INTO \"a;b\" VALUES('x;''y', [c;d], `e;f`); -- a comment; with one\n\
                /* and ; another */ SELECT 1;\n\
                CREATE TRIGGER t AFTER INSERT ON x BEGIN SELECT 1; SELECT CASE WHEN 1 THEN 2 END; END;\n\
                CREATE TEMP TRIGGER u AFTER INSERT ON x BEGIN DELETE FROM x; END ;\n\
                SELECT 'unfinished";
    let expected = [
        "PRAGMA foreign_keys=OFF;",
        "BEGIN TRANSACTION;",
        "INSERT INTO \"a;b\" VALUES('x;''y', [c;d], `e;f`);",
        "-- a comment; with one\n/* and ; another */ SELECT 1;",
        "CREATE TRIGGER t AFTER INSERT ON x BEGIN SELECT 1; SELECT CASE WHEN 1 THEN 2 END; END;",
        "CREATE TEMP TRIGGER u AFTER INSERT ON x BEGIN DELETE FROM x; END ;",
        "SELECT 'unfinished",
    ];
    assert_eq!(split_statements(text.as_bytes(), usize::MAX).unwrap(), expected);
}

#[test]
fn long_statement_is_not_split() {
    let long = format!("INSERT INTO t VALUES('{}');", "ab;c''d".repeat(100_000));
    let text = format!("{long}{long}SELECT 1");
    assert_eq!(
        split_statements(text.as_bytes(), usize::MAX).unwrap(),
        [&*long, &*long, "SELECT 1"]
    );
}

#[test]
fn invalid_utf8_and_oversized_statements_are_distinct_errors() {
    assert!(matches!(
        split_statements(b"SELECT '\xff';", 3),
        Err(DumpReadError::Encoding)
    ));
    let long = format!("SELECT '{}'", "x".repeat(3 << 20));
    assert!(matches!(
        split_statements(long.as_bytes(), usize::MAX),
        Err(DumpReadError::TooLong)
    ));
}

#[test]
fn trailing_comment_is_a_statement_but_whitespace_is_not() {
    assert_eq!(
        split_statements(b"SELECT 1; -- done", 1).unwrap(),
        ["SELECT 1;", "-- done"]
    );
    assert_eq!(split_statements(b"SELECT 1; \n;\n ", 1).unwrap(), ["SELECT 1;"]);
    assert!(split_statements(b" ;\n;", 1).unwrap().is_empty());
}

#[test]
fn recognizes_dump_directives() {
    for (sql, directive) in [
        ("PRAGMA writable_schema=ON;", DumpDirective::WritableSchema(true)),
        ("PRAGMA writable_schema=RESET", DumpDirective::WritableSchema(false)),
        ("PRAGMA journal_mode = 'wal'", DumpDirective::StorageOnly),
        ("PRAGMA main . wal_checkpoint", DumpDirective::StorageOnly),
        ("vacuum;", DumpDirective::StorageOnly),
        (
            "INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','f','f',0,'x');",
            DumpDirective::SchemaRow("VALUES('table','f','f',0,'x')"),
        ),
        (
            "insert into \"sqlite_master\" (type, name, tbl_name, rootpage, sql) values ('table')",
            DumpDirective::SchemaRow("values ('table')"),
        ),
    ] {
        assert_eq!(DumpDirective::parse(sql), Some(directive), "{sql}");
    }
    for sql in [
        "BEGIN TRANSACTION",
        "ROLLBACK TO x",
        "PRAGMA foreign_keys=ON",
        "CREATE TABLE sqlite_sequence(name,seq,other)",
        "CREATE TABLE sqlite_quorlite(name,seq)",
        "DELETE FROM sqlite_sequence WHERE name='t'",
        "VACUUM INTO 'x'",
        "PRAGMA user_version=3",
        "INSERT INTO t VALUES(1)",
        "INSERT INTO sqlite_schema SELECT 1",
        "INSERT INTO sqlite_schema(type) VALUES(1)",
        "-- nothing",
        "",
    ] {
        assert_eq!(DumpDirective::parse(sql), None, "{sql}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn chunk_size_does_not_affect_statements(text in "[a;'\"/*\\-\n \\[\\]é`]{0,40}(create|trigger|end|begin)?[ ;a]{0,8}", chunk_bytes in 1_usize..6) {
        let whole = split_statements(text.as_bytes(), usize::MAX).unwrap();
        prop_assert_eq!(split_statements(text.as_bytes(), chunk_bytes).unwrap(), whole);
    }
}
