//! Tests argument parsing for `quorlited check`.

use super::{CheckCommand, parse_args};

fn parse_command_line(line: &str) -> Option<CheckCommand> {
    let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    parse_args(&args)
}

fn expected_command(dir: &str, is_json: bool) -> Option<CheckCommand> {
    Some(CheckCommand::Check {
        dir: dir.to_owned(),
        is_json,
        should_reindex: false,
    })
}

#[test]
fn check_is_a_subcommand_only_as_the_first_argument() {
    for line in ["", "data", "-fk check data", "data check", "-check data"] {
        assert_eq!(parse_command_line(line), None, "{line}");
    }
}

#[test]
fn parses_check_arguments() {
    assert_eq!(parse_command_line("check data"), expected_command("data", false));
    assert_eq!(parse_command_line("check --json data"), expected_command("data", true));
    assert_eq!(parse_command_line("check data -json"), expected_command("data", true));
    assert_eq!(parse_command_line("check check"), expected_command("check", false));
    let reindex = parse_command_line("check --reindex data");
    assert!(
        matches!(
            reindex,
            Some(CheckCommand::Check {
                should_reindex: true,
                ..
            })
        ),
        "{reindex:?}"
    );
    assert_eq!(parse_command_line("check data --help"), Some(CheckCommand::Help));
    for line in ["check", "check --json", "check a b", "check --jsn a"] {
        assert!(
            matches!(parse_command_line(line), Some(CheckCommand::UsageError(_))),
            "{line}"
        );
    }
}
