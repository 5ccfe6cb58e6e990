//! Fuzzes the query string parser against `form_urlencoded`, and checks round trips.

use std::collections::BTreeMap;

use common::duration::parse_ns;
use http_api::request::{PARAMS_MAX, ParamError, Params};

use crate::duration;
use crate::meter::{Meter, with_memory_limit};

const DURATION_PARAMS: [&str; 4] = ["timeout", "freshness", "db_timeout", "linearizable_timeout"];

/// Parses `data` as a query string, without the leading `?`.
pub fn run(data: &[u8], meter: &dyn Meter) {
    let query = String::from_utf8_lossy(data);
    let parsed = with_memory_limit(meter, query.len(), || Params::parse(&query));
    let mut model: BTreeMap<String, String> = BTreeMap::new();
    for (key, value) in form_urlencoded::parse(query.as_bytes()) {
        model.entry(key.into_owned()).or_insert_with(|| value.into_owned());
    }
    if let Some(expected) = expected_syntax_error(&query) {
        assert_eq!(parsed.err(), Some(expected), "{query}");
        return;
    }
    for name in DURATION_PARAMS {
        if let Some(text) = model.get(name) {
            duration::check_against_model(text, parse_ns(text));
        }
    }
    match parsed {
        Ok(params) => {
            check_against_model(&params, &model);
            check_accessors(&params);
        }
        Err(error) => assert!(is_expected_error(&error, &model), "{query}: {error}"),
    }
    check_round_trip(&model);
}

/// Returns the expected error for the first excess parameter, semicolon or invalid percent escape, if there is one.
fn expected_syntax_error(query: &str) -> Option<ParamError> {
    for (index, pair) in query.split('&').filter(|pair| !pair.is_empty()).enumerate() {
        if index == PARAMS_MAX {
            return Some(ParamError::TooMany);
        }
        if pair.contains(';') {
            return Some(ParamError::Semicolon);
        }
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        let escapes = [key, value].into_iter().flat_map(|part| {
            let bytes = part.as_bytes();
            part.match_indices('%')
                .map(move |(at, _)| &bytes[at..bytes.len().min(at + 3)])
        });
        for escape in escapes {
            let escape = String::from_utf8_lossy(escape).into_owned();
            if escape.len() != 3 || !escape[1..].bytes().all(|byte| byte.is_ascii_hexdigit()) {
                return Some(ParamError::Escape(escape));
            }
        }
    }
    None
}

fn check_against_model(params: &Params, model: &BTreeMap<String, String>) {
    for (key, value) in model {
        assert_eq!(params.text(key).as_deref(), Some(value.as_str()), "{key}");
        let is_false = value == "0" || value.starts_with(['f', 'F']);
        assert!(params.has_flag(key) || is_false, "{key}");
    }
    for name in DURATION_PARAMS {
        assert_eq!(params.has_flag(name), model.contains_key(name), "{name}");
    }
    assert!(!params.has_flag("freshness_strict") || params.has_flag("freshness"));
    assert!(params.bytes("q").is_none_or(|q| !q.is_empty()));
    let style = params.style();
    for (name, is_set) in [
        ("pretty", style.pretty),
        ("timings", style.timings),
        ("associative", style.associative),
        ("blob_array", style.blob_array),
        ("qualify_columns", style.qualify_columns),
        ("raft_index", style.raft_index),
    ] {
        assert_eq!(model.contains_key(name), is_set, "{name}");
    }
    let min_index = model.get("min_index").map_or(Ok(0), |text| text.parse());
    assert_eq!(min_index, Ok(params.min_index()));
}

fn check_accessors(params: &Params) {
    assert!(params.timeout() <= std::time::Duration::from_nanos(i64::MAX as u64));
    assert!(params.db_timeout().is_none_or(|timeout| !timeout.is_zero()));
    assert!(!params.linearizable_timeout().is_zero());
    assert!(params.freshness().is_none_or(|freshness| !freshness.is_zero()));
    assert!(params.trailing_logs().is_none_or(|count| count > 0));
    let _ = (params.level(), params.atomic());
}

/// Returns whether the parameters in `model` really have the problem that `error` reports.
fn is_expected_error(error: &ParamError, model: &BTreeMap<String, String>) -> bool {
    let text = |name: &str| model.get(name).map(String::as_str);
    match error {
        ParamError::Escape(_) | ParamError::Semicolon | ParamError::TooMany => false,
        ParamError::StrictWithoutFreshness => text("freshness_strict").is_some() && text("freshness").is_none(),
        ParamError::Duration(name) => text(name).is_some_and(|text| parse_ns(text).is_none()),
        ParamError::Integer("min_index") => text("min_index").is_some_and(|text| text.parse::<u64>().is_err()),
        ParamError::Integer(name) => text(name).is_some_and(|text| text.parse::<i64>().is_err()),
        ParamError::EmptyQuery => text("q") == Some(""),
        ParamError::Level(level) => {
            !["", "none", "weak", "linearizable", "strong", "auto"].contains(&level.to_lowercase().as_str())
        }
        ParamError::Boolean(name) => text(name).is_some_and(|text| {
            !["", "0", "1", "t", "f", "true", "false"].contains(&text.to_lowercase().as_str()) || text.len() > 1
        }),
    }
}

/// Checks that a query string written by `form_urlencoded` is parsed correctly. Each key is prefixed with `x` so that
/// it never names a known parameter. Otherwise, the parser would validate the value and might reject it.
fn check_round_trip(model: &BTreeMap<String, String>) {
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (key, value) in model {
        query.append_pair(&format!("x{key}"), value);
    }
    let query = query.finish();
    let params = Params::parse(&query).unwrap_or_else(|error| panic!("{query}: {error}"));
    for (key, value) in model {
        assert_eq!(
            params.text(&format!("x{key}")).as_deref(),
            Some(value.as_str()),
            "{query}"
        );
    }
}
