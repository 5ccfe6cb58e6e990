//! Tests query string decoding, validation order and the meaning of each parameter.

use std::time::Duration;

use service::ReadLevel;

use crate::request::{ParamError, Params};

fn parse_valid_query(query: &str) -> Params {
    Params::parse(query).unwrap_or_else(|invalid| panic!("{query}: {invalid}"))
}

#[test]
fn parameters_are_validated_in_order() {
    for (query, text) in [
        ("a=%ZZ", "invalid URL escape \"%ZZ\""),
        ("%Z=1", "invalid URL escape \"%Z\""),
        ("a=%", "invalid URL escape \"%\""),
        ("a=%4", "invalid URL escape \"%4\""),
        ("a=%gé", "invalid URL escape \"%g\u{fffd}\""),
        ("a=1;b=2", "invalid semicolon separator in query"),
        ("freshness_strict", "freshness_strict requires freshness"),
        ("freshness_strict&timeout=x", "freshness_strict requires freshness"),
        ("timeout=5", "timeout is not a valid duration"),
        ("timeout=", "timeout is not a valid duration"),
        ("timeout=1d", "timeout is not a valid duration"),
        ("freshness=x&timeout=x", "timeout is not a valid duration"),
        ("freshness=x", "freshness is not a valid duration"),
        ("db_timeout=x", "db_timeout is not a valid duration"),
        ("linearizable_timeout=x", "linearizable_timeout is not a valid duration"),
        (
            "retries=x&linearizable_timeout=x",
            "linearizable_timeout is not a valid duration",
        ),
        ("retries=1.5", "retries is not a valid integer"),
        ("retries=", "retries is not a valid integer"),
        ("trailing_logs=0x1", "trailing_logs is not a valid integer"),
        ("q", "query parameter not set"),
        ("q=", "query parameter not set"),
        ("q=&retries=x", "retries is not a valid integer"),
        ("min_index=-1", "min_index is not a valid integer"),
        ("min_index=x", "min_index is not a valid integer"),
        ("atomic=maybe", "atomic is not a valid boolean"),
    ] {
        let error = Params::parse(query).map(drop).unwrap_err();
        assert_eq!(error.to_string(), text, "{query}");
    }
}

#[test]
fn flags_are_true_whenever_present() {
    for query in [
        "pretty",
        "pretty=",
        "pretty=0",
        "pretty=false",
        "&&pretty=true",
        "a=1&pretty",
    ] {
        assert!(parse_valid_query(query).has_flag("pretty"), "{query}");
    }
    assert!(!parse_valid_query("Pretty").has_flag("pretty"));
    assert!(!parse_valid_query("").has_flag("pretty"));
}

#[test]
fn first_occurrence_wins_and_unknown_keys_are_ignored() {
    let params = parse_valid_query("level=none&level=strong&q[0]=x&q=SELECT+1%2B2");
    assert_eq!(params.level(), ReadLevel::None);
    assert_eq!(params.text("q").unwrap(), "SELECT 1+2");
}

#[test]
fn level_parameter_is_case_insensitive_and_defaults_to_weak() {
    for (text, level) in [
        ("none", ReadLevel::None),
        ("NONE", ReadLevel::None),
        ("weak", ReadLevel::Weak),
        ("Linearizable", ReadLevel::Linearizable),
        ("strong", ReadLevel::Strong),
        ("auto", ReadLevel::Auto),
        ("", ReadLevel::Weak),
    ] {
        assert_eq!(parse_valid_query(&format!("level={text}")).level(), level, "{text}");
    }
    assert_eq!(parse_valid_query("").level(), ReadLevel::Weak);
    let unknown = Params::parse("level=linearisable").unwrap_err();
    assert_eq!(unknown, ParamError::Level("linearisable".to_owned()));
}

#[test]
fn duration_parameters_are_parsed_and_have_defaults() {
    let none = parse_valid_query("");
    assert_eq!(none.timeout(), Duration::from_secs(30));
    assert_eq!(none.linearizable_timeout(), Duration::from_secs(10));
    assert_eq!(none.freshness(), None);
    assert_eq!(none.db_timeout(), None);
    let some = parse_valid_query("timeout=1m&linearizable_timeout=0&freshness=300ms&db_timeout=-1s");
    assert_eq!(some.timeout(), Duration::from_secs(60));
    assert_eq!(some.linearizable_timeout(), Duration::from_secs(1));
    assert_eq!(some.freshness(), Some(Duration::from_millis(300)));
    assert_eq!(some.db_timeout(), None);
    assert_eq!(
        parse_valid_query("freshness=0&freshness_strict=false").freshness(),
        None
    );
}

#[test]
fn atomic_takes_a_boolean_value() {
    for (query, atomic) in [
        ("", None),
        ("atomic", Some(true)),
        ("atomic=true", Some(true)),
        ("atomic=1", Some(true)),
        ("atomic=false", Some(false)),
        ("atomic=0", Some(false)),
    ] {
        assert_eq!(parse_valid_query(query).atomic(), atomic, "{query}");
    }
}

#[test]
fn min_index_and_trailing_logs_are_parsed_as_integers() {
    assert_eq!(
        parse_valid_query("min_index=18446744073709551615").min_index(),
        u64::MAX
    );
    assert_eq!(parse_valid_query("").min_index(), 0);
    assert_eq!(parse_valid_query("trailing_logs=7").trailing_logs(), Some(7));
    assert_eq!(parse_valid_query("trailing_logs=0").trailing_logs(), None);
    assert_eq!(parse_valid_query("trailing_logs=-7").trailing_logs(), None);
}
