//! Tests which spellings of a statement a search finds.

use crate::text_filter::TextFilter;

#[test]
fn every_spelling_of_a_name_finds_every_other() {
    let spellings = [
        "DELETE FROM customers WHERE customers.id = 1",
        "delete from \"customers\" where \"customers\".\"id\"=1",
        "DELETE FROM `main`.`customers` WHERE `main`.`customers`.`id` = 1",
        "DELETE /* batch */ FROM[MAIN] . [customers]\n  WHERE main.customers.id = 1",
    ];
    for text in spellings {
        for sql in spellings {
            assert!(TextFilter::new(text).matches(sql), "{text} in {sql}");
        }
    }
}

#[test]
fn other_text_is_matched_literally() {
    let sql = "UPDATE domain SET url='https://main.example' WHERE domain.id=1 -- ticket 7";
    for text in ["", "ain.exam", "-- Ticket 7", "url = 'https:", "UPDATE main.dom"] {
        assert!(TextFilter::new(text).matches(sql), "{text}");
    }
    for text in ["-- ticket 8", "WHERE id", "WHERE doid", "UPDATE other.domain", "temp."] {
        assert!(!TextFilter::new(text).matches(sql), "{text}");
    }
}

#[test]
fn result_shows_the_matching_statement_without_long_lists() {
    let list = vec!["?"; 500].join(", ");
    let sql = format!("DELETE FROM log WHERE id IN ({list}); DELETE FROM user WHERE id IN ({list}); COMMIT");
    let format = |sql: &str| TextFilter::new("user").format_match(sql);
    assert_eq!(
        format(&sql),
        "(after 1 statement) DELETE FROM user WHERE id IN (?, ... 499 more); COMMIT"
    );
    assert_eq!(
        format("INSERT INTO user VALUES($1,$2), ($3,$4), ($5,$6)"),
        "INSERT INTO user VALUES($1, ... 5 more)"
    );
    let short = "BEGIN; UPDATE user SET a=?, b='?,?,?,?,?' WHERE id IN (?, ?)";
    assert_eq!(format(short), short);
    assert_eq!(format(&"é".repeat(5000)), "é".repeat(1000) + "...");
}
