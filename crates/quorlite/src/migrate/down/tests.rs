//! Tests the spellings of down migrations, and ordinary names and comments that resemble them.

use super::{Direction, classify_name, has_down_extension, starts_down_section};

#[test]
fn down_files_are_recognized_by_extension_or_by_their_counterpart() {
    for name in ["2_a.down.sql", "2_a.DOWN.sql", "2_a.rollback.sql", "002.undo.a.sql"] {
        assert!(has_down_extension(name), "{name}");
    }
    for (name, other, expected) in [
        ("2_tags_down", "2_tags", Direction::Down),
        ("2-tags-down", "2-tags-up", Direction::Down),
        ("2_rollback_tags", "2_tags", Direction::Down),
        ("2_undo", "2_tags", Direction::Unclear),
        ("3_scale_down", "2_tags", Direction::Up),
        ("3_revert_tags", "2_tags", Direction::Up),
        ("2_add_rollback_reason", "2_tags", Direction::Up),
    ] {
        assert!(!has_down_extension(&format!("{name}.sql")), "{name}");
        let names = [name, other].map(str::to_owned);
        assert_eq!(classify_name(name, &names), expected, "{name}");
        assert_eq!(classify_name(other, &names), Direction::Up, "{other}");
    }
}

#[test]
fn down_sections_are_recognized_by_their_heading() {
    for comment in [
        "-- Down",
        "--+goose Down",
        "-- migrate:down transaction:false",
        "-- +migrate Down notransaction",
        "-- Down Migration",
        "-- //@UNDO",
        "-- !Downs",
        "/* ==== ROLLBACK ==== */",
        "---- create above / drop below ----",
        "-- Down\n-- DROP TABLE a;",
    ] {
        assert!(starts_down_section(comment, 1), "{comment}");
    }
    for comment in [
        "-- Up",
        "-- Round the prices down",
        "--rollback DROP TABLE t;",
        "-- Down payments",
        "-- Script",
    ] {
        assert!(!starts_down_section(comment, 1), "{comment}");
    }
    assert!(!starts_down_section("-- Rollback:\n-- DROP TABLE t;", 0));
}
