//! Tests argument parsing for `quorlited recover`.

use super::super::*;

fn parse_command_line(text: &str) -> Option<RecoverCommand> {
    parse_args(&text.split(' ').map(str::to_owned).collect::<Vec<_>>())
}

#[test]
fn recover_requires_the_single_node_flag_and_one_data_directory() {
    let single_node = |is_confirmed| {
        let dir = "d".to_owned();
        Some(RecoverCommand::SingleNode {
            dir,
            discard_from: None,
            is_confirmed,
        })
    };
    assert_eq!(parse_command_line("recover d --single-node"), single_node(false));
    assert_eq!(parse_command_line("recover --yes -single-node d"), single_node(true));
    assert_eq!(parse_command_line("recover -h"), Some(RecoverCommand::Help));
    for (text, expected) in [
        ("recover d", "requires --single-node"),
        ("recover", "requires a data directory"),
        ("recover --single-node", "requires a data directory"),
        ("recover --single-node a b", "one data directory"),
        ("recover --force d", "unknown flag --force"),
    ] {
        let Some(RecoverCommand::UsageError(line)) = parse_command_line(text) else {
            panic!("{text}")
        };
        assert!(line.contains(expected), "{line}");
    }
}
