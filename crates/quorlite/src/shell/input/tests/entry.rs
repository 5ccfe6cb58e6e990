//! Tests for detecting the end of a typed statement.

use super::super::*;

#[test]
fn typed_statement_is_complete_only_after_a_semicolon() {
    let mut pending = PendingInput::default();
    assert_eq!(pending.prompt("db:4001"), "db:4001> ");
    for line in ["DELETE FROM pet", "", "  "] {
        assert_eq!(pending.add_line(line), Ok(None), "{line:?}");
        assert_eq!(pending.prompt("db:4001"), "    ...> ");
    }
    assert_eq!(pending.add_line(".tables"), Err(INCOMPLETE_STATEMENT_MESSAGE));
    assert_eq!(pending.add_line("quit;"), Err(INCOMPLETE_STATEMENT_MESSAGE));
    let whole = "DELETE FROM pet\n\n  \nWHERE nick = 'rex';";
    assert_eq!(pending.add_line("WHERE nick = 'rex';"), Ok(Some(whole.to_owned())));
    assert_eq!(pending.text, "");
}

#[test]
fn commands_and_mistyped_commands_need_no_semicolon() {
    for line in ["", ".tables", ".tables;", ".tabels", "quit", "exit;", "help", "\\d"] {
        assert_eq!(
            PendingInput::default().add_line(line),
            Ok(Some(line.to_owned())),
            "{line}"
        );
    }
}
