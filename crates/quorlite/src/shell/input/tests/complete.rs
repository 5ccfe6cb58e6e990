//! Tests for tab completion.

use super::super::*;

fn sample_schema() -> SchemaNames {
    let table = |name: &str, columns: [&str; 2]| (name.to_owned(), columns.map(str::to_owned).to_vec());
    SchemaNames(vec![table("pet", ["id", "nick"]), table("owner", ["id", "full name"])])
}

/// Returns the completion candidates for `line`, in which `|` marks the cursor position.
fn complete_at_cursor(line: &str) -> Vec<String> {
    let position = line.find('|').unwrap();
    complete_sql(&line.replace('|', ""), position, &sample_schema()).1
}

#[test]
fn completes_tables_after_table_keywords() {
    assert_eq!(complete_at_cursor("SELECT * FROM |"), ["pet", "owner"]);
    assert_eq!(complete_at_cursor("select * from p|"), ["pet"]);
    assert_eq!(complete_at_cursor("INSERT INTO ow| VALUES(1)"), ["owner"]);
}

#[test]
fn completes_columns_of_the_tables_in_the_statement() {
    assert_eq!(complete_at_cursor("SELECT | FROM pet"), ["id", "nick"]);
    assert_eq!(complete_at_cursor("SELECT n| FROM pet")[0], "nick");
    assert_eq!(
        complete_at_cursor("SELECT o.| FROM pet p JOIN owner AS o"),
        ["id", "\"full name\""]
    );
    assert_eq!(complete_at_cursor("SELECT p.n| FROM pet p JOIN owner AS o"), ["nick"]);
}

#[test]
fn keywords_match_the_typed_case() {
    assert_eq!(complete_at_cursor("sel|"), ["select"]);
    assert_eq!(complete_at_cursor("SEL|"), ["SELECT"]);
    assert!(complete_at_cursor("SELECT cou|").contains(&"count(".to_owned()));
    assert_eq!(complete_at_cursor("SELECT 'sel|"), Vec::<String>::new());
}
