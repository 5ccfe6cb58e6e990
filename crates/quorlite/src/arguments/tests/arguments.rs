//! Tests for command-line parsing.

use super::super::*;

static TEST_FLAGS: &[CliFlag] = &[
    CliFlag {
        long: "addresses",
        short: Some('a'),
        value: Some("HOST:PORT"),
        help: "nodes",
    },
    CliFlag {
        long: "clients",
        short: Some('c'),
        value: Some("N"),
        help: "clients",
    },
    CliFlag {
        long: "duration",
        short: Some('d'),
        value: Some("D"),
        help: "how long",
    },
    CliFlag {
        long: "json",
        short: Some('j'),
        value: None,
        help: "JSON",
    },
    CliFlag {
        long: "verify",
        short: Some('v'),
        value: None,
        help: "count",
    },
];

fn parse_command_line(line: &str) -> Result<CliArgs, Error> {
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    CliArgs::parse(TEST_FLAGS, &words)
}

#[test]
fn parses_every_value_syntax() {
    for line in ["--clients 8", "--clients=8", "-c 8", "-c8", "-c=8", "-c 3 --clients 8"] {
        let arguments = parse_command_line(line).unwrap();
        assert_eq!(arguments.number::<usize>("clients").unwrap(), Some(8), "{line}");
        assert!(arguments.positional.is_empty(), "{line}");
    }
}

#[test]
fn boolean_flags_can_be_combined_and_set_to_false() {
    let arguments = parse_command_line("write -jv").unwrap();
    assert!(arguments.is_set("json") && arguments.is_set("verify"));
    assert_eq!(arguments.positional, ["write"]);
    assert!(!parse_command_line("--json=false").unwrap().is_set("json"));
    assert!(!parse_command_line("write").unwrap().is_set("json"));
    assert_eq!(parse_command_line("-jc8").unwrap().value("clients"), Some("8"));
}

#[test]
fn two_dashes_end_the_flags() {
    assert_eq!(
        parse_command_line("a -- -c --json").unwrap().positional,
        ["a", "-c", "--json"]
    );
}

#[test]
fn usage_errors_name_the_flag() {
    for (line, text) in [
        ("--nope", "undefined option --nope"),
        ("-x", "undefined option -x"),
        ("-clients", "invalid or out-of-range number"),
        ("--clients", "option --clients requires a value"),
        ("--clients --json", "option --clients requires a value"),
    ] {
        let error = match parse_command_line(line) {
            Ok(arguments) => arguments.number::<usize>("clients").unwrap_err(),
            Err(error) => error,
        };
        assert!(error.to_string().contains(text), "{line}: {error}");
    }
}

#[test]
fn parses_go_durations_and_seconds() {
    for (text, millis) in [
        ("250ms", 250),
        ("1.5s", 1500),
        ("1m30s", 90_000),
        ("2", 2000),
        ("0", 0),
        ("1h", 3_600_000),
    ] {
        assert_eq!(parse_duration(text), Some(Duration::from_millis(millis)), "{text}");
    }
    for text in ["", "1d", "s", "ms5", "-1s", "1.5.2s", "10s5"] {
        assert_eq!(parse_duration(text), None, "{text}");
    }
}

#[test]
fn help_lists_every_flag() {
    let text = format_help(TEST_FLAGS);
    assert_eq!(text.lines().count(), TEST_FLAGS.len());
    assert!(text.contains("-a, --addresses HOST:PORT"));
}
