//! Tests parsing ALTER COLUMN and replacing a column definition in a table's SQL.

use super::{AlterColumn, RENAME_UNSUPPORTED_MESSAGE, UNSUPPORTED_COLUMN_MESSAGE, parse_collation};

const TABLE_SQL: &str = "CREATE TABLE \"a (b\"(id INTEGER PRIMARY KEY, `name` TEXT DEFAULT (max(1, 2)) -- ,\n, [a b] NUMERIC(3, 4), UNIQUE(name)) STRICT";

/// Parses `ALTER COLUMN {definition}` and returns [`TABLE_SQL`] with the column's definition replaced.
fn altered_table_sql(definition: &str) -> Result<String, String> {
    let text = format!("ALTER TABLE main.`a (b` ALTER COLUMN {definition};\n");
    let (change, _) = AlterColumn::parse(&text).unwrap();
    change.replace_definition(TABLE_SQL).map(|(trial, replaced)| {
        assert_eq!(trial.replacen("quorlite_altered", "\"a (b\"", 1), replaced);
        replaced
    })
}

#[test]
fn only_the_altered_column_definition_changes() {
    let expected = TABLE_SQL.replace(
        "`name` TEXT DEFAULT (max(1, 2))",
        "\"name\" text NOT NULL CHECK(name <> ',')",
    );
    assert_eq!(
        altered_table_sql("\"name\" TO \"name\" text NOT NULL CHECK(name <> ',')"),
        Ok(expected)
    );
    assert_eq!(
        altered_table_sql("\"a b\" to [a b]"),
        Ok(TABLE_SQL.replace("[a b] NUMERIC(3, 4)", "[a b]"))
    );
}

#[test]
fn unsupported_column_changes_are_rejected() {
    assert_eq!(
        altered_table_sql("id TO id TEXT"),
        Err(UNSUPPORTED_COLUMN_MESSAGE.to_owned())
    );
    assert_eq!(
        altered_table_sql("name TO name UNIQUE"),
        Err(UNSUPPORTED_COLUMN_MESSAGE.to_owned())
    );
    assert_eq!(
        altered_table_sql("name TO name AS (1)"),
        Err(UNSUPPORTED_COLUMN_MESSAGE.to_owned())
    );
    assert_eq!(
        altered_table_sql("name TO other"),
        Err(RENAME_UNSUPPORTED_MESSAGE.to_owned())
    );
    assert_eq!(
        altered_table_sql("missing TO missing"),
        Err("no such column: \"missing\"".to_owned())
    );
}

#[test]
fn parse_returns_none_for_malformed_and_unrelated_statements() {
    for text in [
        "ALTER TABLE t RENAME COLUMN a TO b",
        "ALTER TABLE t ALTER COLUMN a TO a, b",
        "ALTER TABLE t ALTER COLUMN a TO a) WITHOUT ROWID",
        "ALTER TABLE t ALTER COLUMN a TO a (",
        "ALTER TABLE t ALTER COLUMN a TO a) DROP TABLE t",
        "ALTER TABLE t ALTER COLUMN a TO",
    ] {
        assert_eq!(AlterColumn::parse(text), None, "{text}");
    }
}

#[test]
fn collation_is_read_from_the_column_definition() {
    assert_eq!(
        parse_collation("a TEXT DEFAULT ('x' COLLATE rtrim) collate \"NoCase\" NOT NULL"),
        "NOCASE"
    );
    assert_eq!(parse_collation("collate TEXT"), "BINARY");
}
