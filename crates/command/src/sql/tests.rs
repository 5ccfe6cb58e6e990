//! Tests that the tokenizer follows SQLite's rules for whitespace, comments and quotes.

use proptest::prelude::*;

use super::{begins_with, contains_word, tokenize, unquoted};

#[test]
fn comments_and_whitespace_are_skipped() {
    for sql in [
        "PRAGMA main.[a b]='x;''y'",
        ";; /* ; */ PRAGMA\tmain . [a b] -- x\n = 'x;''y'",
        "\u{feff}--;\r\nPRAGMA/**/main/**/.[a b]= 'x;' 'y' /* open",
    ] {
        let found: Vec<&str> = tokenize(sql).collect();
        assert_eq!(found, ["PRAGMA", "main", ".", "[a b]", "=", "'x;'", "'y'"], "{sql}");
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

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn tokenizer_terminates_on_any_input(sql in "[a;'\"/*\\-\n \\[\\]é`\u{feff}]{0,40}") {
        let found: Vec<&str> = tokenize(&sql).collect();
        prop_assert!(found.iter().all(|word| !word.is_empty()));
        prop_assert!(found.iter().map(|word| word.len()).sum::<usize>() <= sql.len());
    }
}
