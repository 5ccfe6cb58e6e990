//! Tests for the shell's flags.

use super::*;

fn parse_options(line: &str) -> Result<ShellArguments, String> {
    let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    ShellArguments::parse_with_command(ShellArguments::command(), &args).map_err(|error| format_usage_error(&error))
}

fn parse_settings(line: &str) -> Result<ClientSettings, String> {
    parse_options(line)?.client_settings().map_err(|error| error.0)
}

#[test]
fn accepts_rqlite_shell_flags() {
    for line in [
        "--port 8",
        "--port=8",
        "-p 8",
        "-p8",
        "-p=8",
        "-p 3 --port 8",
        "-ip8",
        "ignored -p 8 -- -p 9",
    ] {
        assert_eq!(parse_settings(line).unwrap().endpoints.hosts, ["127.0.0.1:8"], "{line}");
    }
    for (line, is_insecure) in [
        ("", false),
        ("-i", true),
        ("-iv", true),
        ("-i false", true),
        ("-i=false", false),
        ("-i --insecure=false", false),
    ] {
        assert_eq!(parse_settings(line).unwrap().tls.is_insecure, is_insecure, "{line}");
    }
    assert_eq!(parse_settings("-P /db1/").unwrap().endpoints.prefix, "/db1/");
}

#[test]
fn usage_errors_name_the_invalid_option_on_one_line() {
    for (line, text) in [
        ("-x", "undefined option -x"),
        ("--hots", "undefined option --hots: did you mean --host?"),
        ("--port", "--port"),
        ("--port --json", "--port"),
        ("-s ftp", "http, https"),
        ("-P db", "--prefix"),
        ("-t soon", "--http-timeout"),
        ("-m grid", "--mode"),
    ] {
        let error = parse_settings(line).unwrap_err();
        assert!(error.contains(text) && !error.contains('\n'), "{line}: {error}");
    }
    assert_eq!(parse_settings("--x").unwrap_err(), "undefined option --x");
}

#[test]
fn timeouts_are_seconds_or_durations() {
    for (line, seconds) in [("", 30), ("-t 5", 5), ("-t 2m", 120)] {
        assert_eq!(parse_settings(line).unwrap().timeout, Duration::from_secs(seconds));
    }
}

#[test]
fn output_modes_have_shortcut_flags() {
    for (line, mode) in [
        ("--csv", Some(OutputMode::Csv)),
        ("--json", Some(OutputMode::Json)),
        ("-m box --csv", Some(OutputMode::Box)),
        ("", None),
    ] {
        assert_eq!(parse_options(line).unwrap().mode, mode);
    }
}

#[test]
fn execute_flag_can_be_repeated() {
    let found = parse_options("-e one --csv --execute=two stray").unwrap();
    assert_eq!(found.statements, ["one", "two"]);
    assert_eq!(found.positional, ["stray"]);
}
