//! Tests for the shell's flags and environment variables.

use std::time::Duration;

use super::*;
use client::{Endpoints, Scheme};

fn parse_options(line: &str, environment: Option<&str>) -> Result<Options, Error> {
    let args: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    Options::parse_with_rqlite_host(&args, environment)
}

#[test]
fn flags_override_the_environment() {
    let endpoints = |line, environment| parse_options(line, environment).unwrap().client.endpoints;
    assert_eq!(endpoints("", None), Endpoints::new(Scheme::Http, "127.0.0.1", 4001));
    assert_eq!(
        endpoints("", Some("https://db.lan")),
        Endpoints::new(Scheme::Https, "db.lan", 4001)
    );
    assert_eq!(
        endpoints("-p 5001", Some("https://db.lan")),
        Endpoints::new(Scheme::Http, "127.0.0.1", 5001)
    );
    for (line, environment) in [("-H db.lan:5901", None), ("", Some("db.lan:5901"))] {
        assert_eq!(
            endpoints(line, environment),
            Endpoints::new(Scheme::Http, "db.lan", 5901)
        );
    }
    assert_eq!(endpoints("-H a,b:5,c -p 6", None).hosts, ["a:6", "b:5", "c:6"]);
    let endpoints = endpoints("-H::1 -a b:1,c:2 -P /db1/ ignored words", None);
    assert_eq!(
        (endpoints.hosts, endpoints.prefix),
        (vec!["[::1]:4001".into(), "b:1".into(), "c:2".into()], "/db1/".into())
    );
}

#[test]
fn usage_errors_name_the_invalid_option() {
    for (line, environment, text) in [
        ("--x", None, "undefined option --x"),
        ("-s ftp", None, "--scheme"),
        ("-p http", None, "--port"),
        ("-P db", None, "--prefix"),
        ("-u a:b:c", None, "--user"),
        ("-t soon", None, "--http-timeout"),
        ("-m table", None, "--mode"),
        ("", Some("ftp://db.lan"), "RQLITE_HOST"),
        ("-H db:http", None, "invalid port"),
        ("-H db:1 -p 2", None, "--port"),
    ] {
        let error = parse_options(line, environment)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default();
        assert!(error.contains(text), "{line}: {error}");
    }
}

#[test]
fn timeouts_are_seconds_or_durations() {
    for (line, seconds) in [("", 30), ("-t 5", 5), ("-t 2m", 120)] {
        assert_eq!(
            parse_options(line, None).unwrap().client.timeout,
            Duration::from_secs(seconds)
        );
    }
}

#[test]
fn output_modes_have_shortcut_flags() {
    for (line, mode) in [
        ("--csv", Some(OutputMode::Csv)),
        ("--json", Some(OutputMode::Json)),
        ("-m box", Some(OutputMode::Box)),
        ("", None),
    ] {
        assert_eq!(parse_options(line, None).unwrap().mode, mode);
    }
}

#[test]
fn execute_flag_can_be_repeated() {
    let found = parse_options("-e one --csv --execute=two stray", None).unwrap();
    assert_eq!(found.statements, ["one", "two"]);
    assert_eq!(found.positional, ["stray"]);
}
