//! Tests that flag parsing matches the syntax of Go's `flag` package.

use super::{
    ALL_FLAGS, FlagError, FlagSupport, FlagType, FlagValue, ParsedArgs, SHORT_HELP, default_value, format_help_text,
    parse,
};

fn split_args(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

fn parse_valid_args(text: &str) -> ParsedArgs {
    parse(split_args(text)).unwrap_or_else(|error| panic!("{text}: {error:?}"))
}

fn parse_invalid_args(text: &str) -> FlagError {
    parse(split_args(text)).expect_err(text)
}

#[test]
fn single_and_double_dash_are_equivalent() {
    for text in ["-node-id=a d", "--node-id=a d", "-node-id a d", "--node-id a d"] {
        let parsed = parse_valid_args(text);
        assert_eq!(parsed.text("node-id"), "a", "{text}");
        assert_eq!(parsed.positional, ["d"], "{text}");
    }
}

#[test]
fn boolean_values_require_an_equals_sign() {
    for (text, value) in [
        ("-fk", true),
        ("-fk=1", true),
        ("-fk=t", true),
        ("-fk=T", true),
        ("-fk=true", true),
        ("-fk=TRUE", true),
        ("-fk=True", true),
        ("-fk=0", false),
        ("-fk=f", false),
        ("-fk=F", false),
        ("-fk=false", false),
        ("-fk=FALSE", false),
        ("-fk=False", false),
    ] {
        assert_eq!(parse_valid_args(text).bool("fk"), value, "{text}");
    }
    assert_eq!(parse_valid_args("-fk false DIR").positional, ["false", "DIR"]);
}

#[test]
fn first_positional_argument_ends_flag_parsing() {
    assert_eq!(parse_valid_args("DIR -version").positional, ["DIR", "-version"]);
    assert_eq!(parse_valid_args("-- -fk").positional, ["-fk"]);
    assert_eq!(parse_valid_args("-fk -- DIR").positional, ["DIR"]);
    assert_eq!(parse_valid_args("- DIR").positional, ["-", "DIR"]);
}

#[test]
fn repeated_flag_uses_the_last_value() {
    assert_eq!(parse_valid_args("-raft-snap 1 -raft-snap=2 d").uint("raft-snap"), 2);
}

#[test]
fn empty_string_counts_as_unset() {
    let parsed = parse_valid_args("-node-id= -raft-addr= d");
    assert!(parsed.explicit_value("node-id").is_none());
    assert_eq!(parsed.text("raft-addr"), "localhost:4002");
}

#[test]
fn integers_accept_radix_prefixes_and_underscores() {
    for (text, value) in [
        ("7", 7),
        ("-7", -7),
        ("+7", 7),
        ("0x1F", 31),
        ("0X1f", 31),
        ("0o17", 15),
        ("017", 15),
        ("0b101", 5),
        ("1_000", 1000),
        ("0x_1f", 31),
        ("0", 0),
        ("-9223372036854775808", i64::MIN),
    ] {
        assert_eq!(
            parse_valid_args(&format!("-join-attempts={text} d")).int("join-attempts"),
            value,
            "{text}"
        );
    }
    for (text, reason) in [
        ("", "parse error"),
        ("x", "parse error"),
        ("1_", "parse error"),
        ("_1", "parse error"),
        ("1__0", "parse error"),
        ("09", "parse error"),
        ("1.5", "parse error"),
        ("--1", "parse error"),
        ("9223372036854775808", "value out of range"),
        ("99999999999999999999", "value out of range"),
    ] {
        assert_eq!(
            parse_invalid_args(&format!("-join-attempts={text} d")),
            FlagError::Usage(format!("invalid value \"{text}\" for flag -join-attempts: {reason}"))
        );
    }
    assert_eq!(
        parse_invalid_args("-raft-snap -1 d"),
        FlagError::Usage("invalid value \"-1\" for flag -raft-snap: parse error".to_owned())
    );
}

#[test]
fn durations_use_go_syntax() {
    assert_eq!(
        parse_valid_args("-join-interval 1m30s d").duration_ns("join-interval"),
        90_000_000_000
    );
    for text in ["5", "1d", "x"] {
        assert_eq!(
            parse_invalid_args(&format!("-join-interval {text} d")),
            FlagError::Usage(format!(
                "invalid value \"{text}\" for flag -join-interval: parse error\n\
                 A duration requires a unit, e.g. 10s, 500ms or 1h30m."
            ))
        );
    }
}

#[test]
fn lists_are_split_and_not_trimmed() {
    let parsed = parse(vec!["-join".to_owned(), "a:1, b:2,".to_owned()]).unwrap();
    assert_eq!(parsed.list("join"), ["a:1", " b:2", ""]);
}

#[test]
fn usage_errors_have_exact_messages() {
    for (text, expected) in [
        ("-bogus", "flag provided but not defined: -bogus"),
        ("--bogus=1 d", "flag provided but not defined: -bogus"),
        (
            "-http-adr x d",
            "flag provided but not defined: -http-adr\nDid you mean -http-addr?",
        ),
        ("-node-id", "flag needs an argument: -node-id"),
        ("-fk=maybe d", "invalid boolean value \"maybe\" for -fk: parse error"),
        ("---fk d", "bad flag syntax: ---fk"),
        ("-=1 d", "bad flag syntax: -=1"),
        ("-version -bogus", "flag provided but not defined: -bogus"),
    ] {
        assert_eq!(
            parse_invalid_args(text),
            FlagError::Usage(expected.to_owned()),
            "{text}"
        );
    }
}

#[test]
fn help_flag_stops_parsing() {
    for text in ["-help", "--help", "-help -bogus", "-fk -help"] {
        assert_eq!(parse_invalid_args(text), FlagError::Help, "{text}");
    }
    assert_eq!(parse_invalid_args("-h -bogus"), FlagError::ShortHelp);
}

#[test]
fn short_help_fits_on_a_screen_and_lists_existing_flags() {
    assert!(SHORT_HELP.lines().count() < 24 && SHORT_HELP.lines().all(|line| line.len() <= 80));
    for line in SHORT_HELP.lines().filter_map(|line| line.strip_prefix("  -")) {
        assert!(
            ALL_FLAGS
                .iter()
                .any(|flag| line.starts_with(&format!("{} ", flag.name))),
            "{line}"
        );
    }
}

#[test]
fn every_size_flag_accepts_units() {
    let names = ALL_FLAGS.iter().filter(|flag| flag.help.contains("in bytes"));
    for name in names.map(|flag| flag.name) {
        for (text, bytes) in [
            ("512MB", 512 << 20),
            ("2GiB", 2 << 30),
            ("1k", 1024),
            ("0x1b", 27),
            ("7", 7),
        ] {
            assert_eq!(
                parse_valid_args(&format!("-{name} {text}")).uint(name),
                bytes,
                "{name} {text}"
            );
        }
        for text in ["MB", "1.5GB", "-1MB", "5XB", "99999999TB"] {
            parse_invalid_args(&format!("-{name} {text}"));
        }
    }
}

#[test]
fn every_default_matches_its_type() {
    for flag in ALL_FLAGS {
        let value = default_value(flag);
        let matches = matches!(
            (flag.kind, value),
            (FlagType::Bool, FlagValue::Bool(_))
                | (FlagType::Text, FlagValue::Text(_))
                | (FlagType::Int, FlagValue::Int(_))
                | (FlagType::Uint, FlagValue::Uint(_))
                | (FlagType::Duration, FlagValue::Duration(_))
        );
        assert!(matches, "-{}", flag.name);
    }
}

#[test]
fn flag_names_are_unique() {
    let mut names: Vec<&str> = ALL_FLAGS.iter().map(|flag| flag.name).collect();
    names.sort_unstable();
    let count = names.len();
    names.dedup();
    assert_eq!(names.len(), count);
}

/// Every flag that rqlite accepts.
const RQLITE_FLAGS: &str = "version node-id http-addr http-adv-addr http-allow-origin auth http-cert http-key \
    http-ca-cert http-verify-client http-verify-common-name node-cert node-key node-ca-cert node-no-verify \
    node-verify-client node-verify-server-name node-verify-common-name raft-addr raft-adv-addr join join-attempts \
    join-interval join-as bootstrap-expect bootstrap-expect-timeout disco-mode disco-key disco-config raft-non-voter \
    raft-remove-shutdown raft-cluster-remove-shutdown raft-shutdown-stepdown raft-reap-node-timeout \
    raft-reap-read-only-node-timeout cluster-connect-timeout raft-log-level raft-heartbeat-timeout \
    raft-election-timeout raft-commit-timeout raft-leader-lease-timeout raft-apply-timeout raft-snap \
    raft-snap-wal-size raft-snap-int compress-snap-transport fk db-max-ro-conns auto-vacuum-int auto-optimize-int \
    extensions-path write-queue-capacity write-queue-batch-size write-queue-timeout write-queue-tx auto-backup \
    auto-restore cdc-config otlp-endpoint otlp-interval otlp-insecure otlp-no-verify otlp-ca-cert otlp-cert otlp-key \
    cpu-profile mem-profile trace-profile otlp-metrics-interval query-log write-queue-retry node-max-request-size \
    cdc-as http-pprof";

#[test]
fn every_rqlite_flag_is_defined() {
    for name in split_args(RQLITE_FLAGS) {
        assert!(ALL_FLAGS.iter().any(|flag| flag.name == name), "-{name}");
    }
}

/// See "Flag names" in `CONTRIBUTING.md`.
#[test]
fn own_flags_put_the_subject_first_and_the_kind_last() {
    let kinds = split_args("max timeout interval delay threshold limit budget watermark priority level file log name");
    let is_kind = |word: &str| kinds.iter().any(|kind| kind == word);
    for flag in ALL_FLAGS
        .iter()
        .filter(|flag| !RQLITE_FLAGS.split(' ').any(|name| name == flag.name))
    {
        let name = flag.name;
        let Some((subject, kind)) = name.rsplit_once('-') else {
            continue;
        };
        assert!(
            flag.kind == FlagType::Bool || is_kind(kind),
            "-{name} must end in one of {kinds:?}"
        );
        // A timeout can itself have a maximum.
        assert!(
            !subject.trim_end_matches("-timeout").split('-').any(is_kind),
            "-{name} must start with its subject"
        );
        if kind == "max" && flag.help.contains("in bytes") {
            assert!(subject.ends_with("-bytes"), "-{name} must name its unit");
        }
    }
}

#[test]
fn former_flag_names_fail_and_suggest_the_new_names() {
    for (old, new) in [
        ("http-max-body", "http-body-bytes-max"),
        ("http-max-result", "http-result-bytes-max"),
        ("http-max-reads", "http-reads-max"),
        ("txn-max-open", "txn-open-max"),
    ] {
        let message = format!("flag provided but not defined: -{old}\nDid you mean -{new}?");
        assert_eq!(parse_invalid_args(&format!("-{old}=1 d")), FlagError::Usage(message));
    }
}

#[test]
fn usage_lists_all_flags_with_defaults() {
    let text = format_help_text();
    let listed: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix("  -"))
        .map(|line| line.split(' ').next().unwrap())
        .collect();
    for flag in ALL_FLAGS {
        assert_eq!(
            listed.contains(&flag.name),
            flag.support == FlagSupport::Supported,
            "-{}",
            flag.name
        );
        let label = match flag.support {
            FlagSupport::Supported => continue,
            FlagSupport::Ignored(_) => "  no effect:",
            FlagSupport::Unsupported(_) => "  not supported:",
        };
        let line = text.lines().find(|line| line.starts_with(label)).unwrap();
        assert!(line.split(" -").any(|name| name == flag.name), "-{}", flag.name);
    }
    assert!(text.contains("Usage: quorlited [flags] <data directory>\n"));
    assert!(text.contains("  -http-addr string\n    \tHTTP API bind address (default: \"localhost:4001\")\n"));
    assert!(text.contains("  -raft-snap uint\n"));
    assert!(text.contains(
        "  -fk\n    \tenforce foreign key constraints; applies when this node creates a cluster, or when you add \
             the flag on a single node (otherwise use quorlite settings)\n"
    ));
    assert!(text.contains("(default: 8192)"));
}
