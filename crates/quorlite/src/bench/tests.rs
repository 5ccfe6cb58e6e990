//! Tests command-line parsing.

use clap::Parser as _;

use super::*;
use crate::bench::options::{ConsistencyLevel, RunLength};

fn parse_options(line: &str) -> anyhow::Result<BenchOptions> {
    let options = BenchOptions::try_parse_from(["bench"].into_iter().chain(line.split_whitespace()))?;
    options.validate()?;
    options.client_settings()?;
    Ok(options)
}

#[test]
fn workload_without_flags_uses_defaults() {
    let options = parse_options("write").unwrap();
    assert_eq!((options.kind, options.clients), (BenchWorkload::Write, 1));
    assert_eq!(
        (options.length(), options.warmup),
        (RunLength::Time(Duration::from_secs(5)), Duration::from_millis(500))
    );
    assert!(options.rate.is_none() && options.setup && !options.keep_going && !options.json);
}

#[test]
fn flags_override_defaults() {
    let options =
        parse_options("read -a h1:1,h2:2 -c 64 -d 2s -r 500.5 --warmup 1s -l strong --keys 77 --json").unwrap();
    assert_eq!(options.client_settings().unwrap().endpoints.hosts, ["h1:1", "h2:2"]);
    assert_eq!(
        (options.clients, options.rate, options.level),
        (64, Some(500.5), ConsistencyLevel::Strong)
    );
    assert_eq!(
        (options.length(), options.warmup),
        (RunLength::Time(Duration::from_secs(2)), Duration::from_secs(1))
    );
    assert_eq!((options.keys, options.json), (77, true));
}

#[test]
fn request_count_disables_default_warmup() {
    let options = parse_options("bulk -n 10 -b 500").unwrap();
    assert_eq!(
        (options.length(), options.warmup, options.batch),
        (RunLength::Requests(10), Duration::ZERO, 500)
    );
    assert_eq!(
        parse_options("bulk -n 10 -w 1s").unwrap().warmup,
        Duration::from_secs(1)
    );
}

#[test]
fn failover_trace_implies_keep_going_and_short_timeout() {
    let options = parse_options("write --failover-trace").unwrap();
    assert!(options.keep_going);
    assert_eq!(options.timeout, Duration::from_millis(500));
}

#[test]
fn invalid_arguments_are_rejected_with_a_reason() {
    for (line, text) in [
        ("", "<WORKLOAD>"),
        ("write read", "unexpected argument 'read'"),
        ("wrote", "write, bulk"),
        ("write -c 0", "--clients"),
        ("write -c many", "'many' for '--clients"),
        ("write -d 5x", "'5x' for '--duration"),
        ("write -n 5 -d 5s", "cannot be used with"),
        ("write -r 0", "--rate"),
        ("write -n 0", "--requests"),
        ("write -a localhost:http", "--addresses"),
        ("read -l sure", "--level"),
        ("read --verify", "require a workload that writes"),
        ("write --verify --no-setup", "--verify"),
        ("read --failover-trace", "--failover-trace"),
        ("mixed --reads 101", "--reads"),
        ("write --nope", "unexpected argument '--nope'"),
    ] {
        let error = parse_options(line).err().unwrap();
        assert!(error.to_string().contains(text), "{line:?}: {error}");
    }
}
