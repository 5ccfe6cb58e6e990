//! A reference parser for durations in Go's syntax, such as `1h2m3.5s`. It uses floating-point arithmetic.

/// Unit suffixes and their lengths in nanoseconds. `ms` is listed before `m` so that the longer suffix matches first.
const UNITS: [(&str, f64); 8] = [
    ("ns", 1.0),
    ("us", 1e3),
    ("\u{b5}s", 1e3),
    ("\u{3bc}s", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 60e9),
    ("h", 3600e9),
];

/// If a duration is within this many nanoseconds of `i64::MAX`, floating-point arithmetic is too imprecise to decide
/// whether it overflows, so the comparison is skipped.
const OVERFLOW_MARGIN_NS: f64 = 1e12;

/// Asserts that `parsed` matches the reference parser's result for `text`. `parsed` is the production parser's result,
/// in nanoseconds.
pub fn check_against_model(text: &str, parsed: Option<i64>) {
    let model = parse_nanoseconds(text);
    if let Some(model) = model
        && (model.abs() - i64::MAX as f64).abs() < OVERFLOW_MARGIN_NS
    {
        return;
    }
    match (parsed, model.filter(|ns| ns.abs() < i64::MAX as f64)) {
        (None, None) => {}
        (Some(parsed), Some(model)) => {
            let error = (parsed as f64 - model).abs();
            assert!(
                error <= 1.0 + estimate_component_count(text) as f64 + model.abs() * 1e-12,
                "{text}: parsed as {parsed} ns, expected {model} ns"
            );
            let written = common::duration::format_ns(parsed);
            assert_eq!(
                common::duration::parse_ns(&written),
                Some(parsed),
                "{text} was formatted as {written}"
            );
        }
        (parsed, model) => panic!("{text}: parsed as {parsed:?}, expected {model:?}"),
    }
}

/// Returns an upper bound on the number of components in `text`, e.g. `1h` and `2m` in `1h2m`. The production parser
/// truncates each component to whole nanoseconds, so each component can add 1 ns of error.
fn estimate_component_count(text: &str) -> usize {
    text.chars().filter(|letter| letter.is_alphabetic()).count()
}

fn parse_nanoseconds(text: &str) -> Option<f64> {
    let (sign, mut rest) = match text.strip_prefix('-') {
        Some(rest) => (-1.0, rest),
        None => (1.0, text.strip_prefix('+').unwrap_or(text)),
    };
    if rest == "0" {
        return Some(0.0);
    }
    if rest.is_empty() {
        return None;
    }
    let mut total = 0.0;
    while !rest.is_empty() {
        let end = rest.find(|letter: char| letter != '.' && !letter.is_ascii_digit())?;
        let (number, tail) = rest.split_at(end);
        let has_digit = number.bytes().any(|byte| byte.is_ascii_digit());
        if !has_digit || number.matches('.').count() > 1 {
            return None;
        }
        let (unit, ns) = UNITS.iter().find(|(unit, _)| {
            tail.strip_prefix(unit)
                .is_some_and(|tail| !tail.starts_with(char::is_alphabetic))
        })?;
        total += number.parse::<f64>().ok()? * ns;
        rest = &tail[unit.len()..];
    }
    Some(sign * total)
}
