//! Fuzzes command-line parsing. Parsed flags must round-trip, and must resolve to a valid configuration or an error
//! message.

use quorlited::config::Config;
use quorlited::flags::{self, ALL_FLAGS, FlagError, FlagValue, ParsedArgs, default_value};

use crate::duration;
use crate::meter::{Meter, with_memory_limit};

/// Parses `data` as a command line with one argument per line.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let text = String::from_utf8_lossy(data);
    let args: Vec<String> = text.split('\n').map(str::to_owned).collect();
    let result = with_memory_limit(meter, text.len(), || flags::parse(args.iter().cloned()));
    match result {
        Ok(parsed) => {
            check_against_model(&parsed, &args);
            check_round_trip(&parsed);
            check_resolved_config(&parsed);
        }
        Err(FlagError::Help | FlagError::ShortHelp) => assert!(
            args.iter().any(|word| word.trim_start_matches('-').starts_with('h')),
            "{args:?}"
        ),
        Err(FlagError::Usage(line)) => assert!(
            !line.is_empty() && args.iter().any(|word| mentions_argument(&line, word)),
            "{line}"
        ),
    }
}

/// Returns whether `line`, an error message, mentions the command-line argument `word` or the name of its flag.
fn mentions_argument(line: &str, word: &str) -> bool {
    let name = word.trim_start_matches('-');
    let name = name.split_once('=').map_or(name, |(name, _)| name);
    line.contains(word) || line.contains(&format!("-{name}"))
}

/// Checks that positional arguments are preserved. If the command line has exactly one flag, in the form `-name=value`,
/// also checks its value against a reference parser.
fn check_against_model(parsed: &ParsedArgs, args: &[String]) {
    assert!(args.ends_with(&parsed.positional), "{args:?}: {parsed:?}");
    let flag_args = &args[..args.len() - parsed.positional.len()];
    for flag in ALL_FLAGS {
        let attached_value = |word: &String| {
            let body = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
            body.strip_prefix(flag.name)?.strip_prefix('=').map(str::to_owned)
        };
        // Check only command lines with a single flag argument. With several, a flag could be overridden by a later
        // one, or be consumed as another flag's value.
        let [word] = flag_args else {
            continue;
        };
        let Some(text) = attached_value(word) else {
            continue;
        };
        match parsed.explicit_value(flag.name) {
            Some(FlagValue::Duration(ns)) => duration::check_against_model(&text, Some(*ns)),
            Some(FlagValue::Int(value)) => {
                assert_eq!(parse_decimal(&text).unwrap_or(i128::from(*value)), i128::from(*value))
            }
            Some(FlagValue::Uint(value)) => {
                assert_eq!(parse_decimal(&text).unwrap_or(i128::from(*value)), i128::from(*value))
            }
            Some(FlagValue::Text(value)) => assert_eq!(*value, text),
            Some(FlagValue::Bool(value)) => assert_eq!(*value, text == "1" || text.to_lowercase().starts_with('t')),
            None => assert!(text.is_empty(), "{word}"),
        }
    }
}

/// Parses a plain decimal integer. Returns `None` for any other syntax, including a leading zero, which may introduce a
/// hexadecimal, octal or binary number.
fn parse_decimal(text: &str) -> Option<i128> {
    let digits = text.trim_start_matches(['-', '+']);
    (!digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok())?
}

/// Checks that formatting the parsed flags and parsing them again gives the same values.
fn check_round_trip(parsed: &ParsedArgs) {
    let mut args = Vec::new();
    for flag in ALL_FLAGS {
        if let Some(value) = parsed.explicit_value(flag.name) {
            args.push(format!("--{}={}", flag.name, format_value(value)));
        }
    }
    args.push("--".to_owned());
    args.extend(parsed.positional.iter().cloned());
    let reparsed = flags::parse(args.iter().cloned()).unwrap_or_else(|error| panic!("{args:?}: {error:?}"));
    assert_eq!(reparsed.positional, parsed.positional, "{args:?}");
    for flag in ALL_FLAGS {
        assert_eq!(
            reparsed.explicit_value(flag.name),
            parsed.explicit_value(flag.name),
            "{args:?}"
        );
    }
}

fn format_value(value: &FlagValue) -> String {
    match value {
        FlagValue::Bool(value) => value.to_string(),
        FlagValue::Text(text) => text.clone(),
        FlagValue::Int(value) => value.to_string(),
        FlagValue::Uint(value) => value.to_string(),
        FlagValue::Duration(ns) => common::duration::format_ns(*ns),
    }
}

/// Checks that a resolved configuration satisfies the invariants that the server relies on.
fn check_resolved_config(parsed: &ParsedArgs) {
    let config = match Config::from_args(parsed) {
        Ok(config) => config,
        Err(error) => {
            assert!(!error.to_string().is_empty());
            return;
        }
    };
    assert!(config.store.heartbeat_interval * 2 <= config.store.election_timeout);
    assert!(!config.store.heartbeat_interval.is_zero());
    assert!(config.store.snapshot_entries > 0);
    assert!(config.is_ephemeral || config.store.dir.is_absolute());
    assert!(config.http.bind != config.cluster.bind || (config.is_ephemeral && config.http.bind.ends_with(":0")));
    assert!(config.service.reads.count_max > 0 && config.http.body_bytes_max > 0);
    assert!(config.service.queue.capacity > 0 && config.service.queue.batch_size > 0);
    assert!(!config.store.name.is_empty() && !config.service.api_url.is_empty());
    for flag in ALL_FLAGS {
        if parsed.explicit_value(flag.name).is_none() {
            let _ = default_value(flag);
        }
    }
}
