//! Tests that the tokenizer follows SQLite's rules for whitespace, comments and quotes.

use patched_sqlite as _;
use proptest::prelude::*;

use super::{begins_with, contains_word, lex, parameter_names, tokenize, unquoted};

#[test]
fn comments_and_whitespace_are_skipped() {
    for sql in [
        "PRAGMA main.[a b]='x;''y'",
        ";; /* ; */ PRAGMA\tmain . [a b] -- x\n = 'x;''y'",
        "\u{feff}--;\r\nPRAGMA/**/main/**/.[a b]= 'x;''y' /* open",
    ] {
        let found: Vec<&str> = tokenize(sql).collect();
        assert_eq!(found, ["PRAGMA", "main", ".", "[a b]", "=", "'x;''y'"], "{sql}");
    }
    for sql in ["", " ; ", "-- x", "/* x"] {
        assert_eq!(tokenize(sql).next(), None, "{sql}");
    }
}

#[test]
fn keyword_matching_ignores_comments_and_strings() {
    let sql = "/* UPDATE */ insert into t values('a RETURNING b') -- returning\n";
    assert!(begins_with(sql, &["UPDATE", "INSERT"]));
    assert!(!begins_with(sql, &["UPDATE"]) && !begins_with("insert_into", &["INSERT"]));
    assert!(!contains_word(sql, "returning"));
    assert!(contains_word(&format!("{sql}Returning *"), "returning"));
}

#[test]
fn accept_matches_quoted_and_unquoted_tokens() {
    let mut tokens = tokenize("insert INTO \"sqlite_master\" (type)");
    assert!(tokens.accept("insert") && !tokens.accept("sqlite_master"));
    assert!(tokens.accept("into") && tokens.accept("sqlite_master"));
    assert_eq!(tokens.rest(), "(type)");
    assert_eq!(["`a`", "[a]", "'a'", "a"].map(unquoted), ["a"; 4]);
}

#[test]
fn parameters_are_numbered_as_in_sqlite() {
    let connection = rusqlite::Connection::open_in_memory().unwrap();
    for sql in [
        "SELECT ?, :a, @a, $c, ':d', :a, ? AS x, ?5, ?9, ?",
        "SELECT ?3, ?1, :_id, $1, ?04 -- :no",
        "SELECT $a::b, $a(';), @é$, a$b FROM (SELECT 1 AS a$b)",
    ] {
        let statement = connection.prepare(sql).unwrap();
        let numbers = 1..=statement.parameter_count();
        let names = numbers.map(|number| statement.parameter_name(number).unwrap_or_default());
        assert_eq!(parameter_names(sql), Some(names.collect()), "{sql}");
    }
    for sql in ["?0", "?32767", "?99999999999999999999", &"?,".repeat(40_000)] {
        assert_eq!(parameter_names(sql), None);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn tokens_cover_each_byte_once(sql in "[a1.;'\"/*\\-\n \\[\\]é`\u{feff}?:$()]{0,40}") {
        prop_assert!(lex(&sql).all(|token| !token.text.is_empty()));
        prop_assert_eq!(lex(&sql).map(|token| token.text).collect::<String>(), sql.clone());
    }
}
