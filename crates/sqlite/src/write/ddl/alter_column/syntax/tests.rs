//! Tests parsing ALTER COLUMN and replacing a column definition in a table's SQL.

use super::{AlterColumn, ColumnText};

const TABLE_SQL: &str = "CREATE TABLE \"a (b\" /* ( */ (id INTEGER PRIMARY KEY, `name` TEXT DEFAULT (max(1, 2)) -- ,\n, [a b] NUMERIC(3, 4), UNIQUE(name)) STRICT";

#[test]
fn only_the_altered_column_definition_changes() {
    for (position, old) in [(1, "`name` TEXT DEFAULT (max(1, 2))"), (2, "[a b] NUMERIC(3, 4)")] {
        let column = ColumnText::find(TABLE_SQL, position).unwrap();
        assert_eq!(column.definition, old);
        assert_eq!(column.replace("x INT"), TABLE_SQL.replace(old, "x INT"));
    }
}

#[test]
fn quoted_names_are_parsed_as_in_sqlite() {
    let text = r#"ALTER TABLE [main]."[t]" ALTER "a""b" to `a"b` text CHECK(c <> ','); SELECT 1"#;
    let (change, rest) = AlterColumn::parse(text).unwrap();
    let expected = AlterColumn {
        schema: Some("main".to_owned()),
        table: "[t]".to_owned(),
        column: r#"a"b"#.to_owned(),
        definition: r#"`a"b` text CHECK(c <> ',')"#,
    };
    assert_eq!((&change, rest), (&expected, " SELECT 1"));
    assert!(!change.renames_column());
}

#[test]
fn parse_returns_none_for_malformed_and_unrelated_statements() {
    for text in [
        "ALTER TABLE t RENAME COLUMN a TO b",
        "ALTER TABLE t ALTER COLUMN a SET NOT NULL",
        "ALTER TABLE t ALTER COLUMN a TO a, b",
        "ALTER TABLE t ALTER COLUMN a TO a) WITHOUT ROWID",
        "ALTER TABLE t ALTER COLUMN a TO a (",
        "ALTER TABLE t ALTER COLUMN a TO a) DROP TABLE t",
        "ALTER TABLE t ALTER COLUMN a TO",
    ] {
        assert_eq!(AlterColumn::parse(text), None, "{text}");
    }
}
