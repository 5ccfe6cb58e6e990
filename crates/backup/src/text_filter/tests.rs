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
