//! Tests which command lines select a subcommand, and how their arguments are parsed.

use clap::CommandFactory as _;

use super::Command;
use crate::flags::{HELP_INTRO, SHORT_HELP};

/// Returns the `Debug` output of the parsed command, or the error message.
fn parse(line: &str) -> Option<Result<String, String>> {
    let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    let parsed = Command::from_args(&args)?;
    Some(
        parsed
            .map(|command| format!("{command:?}"))
            .map_err(|error| error.to_string()),
    )
}

#[test]
fn only_the_first_argument_selects_a_subcommand() {
    for line in [
        "",
        "data",
        "./token",
        "help",
        "-fk check data",
        "data check",
        "-check data",
        "-fk backup check",
        "data cert x",
    ] {
        assert_eq!(parse(line), None, "{line}");
    }
}

#[test]
fn options_take_one_or_two_dashes_and_appear_anywhere() {
    for (line, expected) in [
        (
            "check check",
            r#"directory: "check", json: false, accept: false, reindex: false"#,
        ),
        (
            "check --reindex d -json",
            r#"directory: "d", json: true, accept: false, reindex: true"#,
        ),
        ("check -- -json", r#"directory: "-json", json: false"#),
        (
            "recover d --single-node",
            "discard_from: None, auto_backup: None, yes: false",
        ),
        ("recover --discard-from 7 --single-node d", "discard_from: Some(7)"),
        ("recover --yes -single-node d", "yes: true"),
        ("restore d --from f --at 7", r#"at: Some("7")"#),
        ("restore d --from f --before 7", r#"before: Some("6")"#),
        (
            "restore --from f --at 1970-01-01T00:00:01 d",
            r#"at: Some("1970-01-01T00:00:01")"#,
        ),
        (
            "restore --list --history c0ffee --from f",
            r#"list: true, since: None, history: Some("c0ffee")"#,
        ),
        ("backup check f", r#"Check { file: "f", data_dir: None }"#),
        ("cert d a b,c", r#"hosts: ["a", "b,c"]"#),
    ] {
        let parsed = parse(line).unwrap().unwrap();
        assert!(parsed.contains(expected), "{line}: {parsed}");
    }
}

#[test]
fn usage_errors_name_the_problem() {
    for (line, expected) in [
        ("check --json", "not provided:\n  <DIRECTORY>"),
        ("check a b", "unexpected argument 'b'"),
        ("check --jsn a", "a similar argument exists: '--json'"),
        ("check d -help", "Usage: quorlited check"),
        ("cert d", "not provided:\n  <HOSTS>"),
        ("cert d -x", "unexpected argument '-x'"),
        ("recover d", "not provided:\n  --single-node"),
        ("recover --single-node a b", "unexpected argument 'b'"),
        ("restore d", "not provided:\n  --from"),
        ("restore --from f", "not provided"),
        ("restore --from f --at noon d", "invalid timestamp"),
        ("restore --from f --before x d", "invalid value 'x'"),
        ("restore --from f --before 1 --at 2026-01-01 d", "cannot be used with"),
        ("restore --from f --list d", "cannot be used with"),
        ("restore --from f --since 2026-01-01 d", "cannot be used with"),
        ("token", "use `quorlited user add` with --token"),
        ("password", "use `quorlited user add`"),
        ("cert --cluster d a", "use `quorlited setup`"),
        ("restore d -from f -index=7", "use --at"),
    ] {
        let error = parse(line).unwrap().unwrap_err();
        assert!(error.contains(expected), "{line}: {error}");
    }
}

#[test]
fn help_states_the_rule_and_lists_every_subcommand() {
    for help in [HELP_INTRO, SHORT_HELP] {
        assert!(help.contains("act on files. To act on a running cluster, use quorlite."));
    }
    for name in Command::command().get_subcommands().map(clap::Command::get_name) {
        assert!(HELP_INTRO.contains(&format!("\n  {name} ")), "{name}");
    }
}
