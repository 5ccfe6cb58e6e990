//! Recognizes numbers in text, and determines whether SQLite would store them unchanged.

use crate::output::export::INFINITIES;

/// The narrowest type that fits all cells of a column. The variants are ordered from narrowest to widest.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ColumnType {
    /// The column contains no values other than NULL and missing-value markers such as `NA`.
    #[default]
    Empty,
    Integer,
    Real,
    Text,
    Blob,
}

/// Returns whether `text` is unchanged after SQLite stores it as a number and formats it again.
///
/// This is true for `4.25` and `3.0`, but not for `1.10` (a version or an amount) or `557e92` (a hexadecimal color). An
/// exponent is accepted only with an explicit sign, as in `1e+20`, because that is how programs format floating-point
/// numbers. Some programs omit the zero before the decimal point, so `.097` counts as `0.097`.
pub fn text_round_trips(text: &str) -> bool {
    match text.as_bytes() {
        [b'.', ..] | [b'-', b'.', ..] => return text_round_trips(&text.replacen('.', "0.", 1)),
        bytes if bytes.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'-')) => return !matches!(bytes, b"-0"),
        bytes if is_short_decimal(text) => return matches!(bytes, [.., b'.', b'0'] | [.., b'1'..=b'9']),
        _ => {}
    }
    let Ok(number) = text.parse::<f64>() else { return false };
    let Some((mantissa, exponent)) = text.split_once(['e', 'E']) else {
        let written = number.to_string();
        return text == written || text.strip_suffix(".0") == Some(written.as_str());
    };
    let written = format!("{number:e}");
    let Some((written_mantissa, written_exponent)) = written.split_once('e') else {
        return false;
    };
    exponent.starts_with(['+', '-'])
        && mantissa.strip_suffix(".0").unwrap_or(mantissa) == written_mantissa
        && exponent.parse::<i32>().ok() == written_exponent.parse().ok()
}

/// Returns whether all significant digits of the number `text` are preserved when SQLite stores it as INTEGER or REAL.
pub fn value_round_trips(text: &str) -> bool {
    let keeps_digits = |number: f64| significant_digits(text) == significant_digits(&number.to_string());
    is_short_decimal(text)
        || INFINITIES.contains(&text)
        || text.parse::<i64>().is_ok()
        || text.parse().is_ok_and(keeps_digits)
}

/// Returns whether the number `text` has no exponent, and so few digits that a REAL preserves all of them.
fn is_short_decimal(text: &str) -> bool {
    text.len() <= f64::DIGITS as usize && !text.bytes().any(|byte| byte.is_ascii_alphabetic())
}

/// Returns the significant digits of a number.
fn significant_digits(text: &str) -> String {
    let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').to_owned()
}

/// Returns the numeric type of `text`, or `None` if `text` is not a number. A value with leading zeros, such as a
/// postal code, does not count as a number.
pub fn numeric_type(text: &str) -> Option<ColumnType> {
    let ([b'-', digits @ ..] | digits) = text.as_bytes();
    let has_leading_zero = matches!(digits, [b'0', b'0'..=b'9', ..]);
    if has_leading_zero || !matches!(digits, [b'0'..=b'9' | b'.', ..]) {
        return None;
    }
    if digits.iter().all(u8::is_ascii_digit) {
        // An integer that does not fit into an `i64`, such as a 20-digit identifier, is treated as text, because
        // storing it as REAL would lose its last digits.
        return (digits.len() < 19 || text.parse::<i64>().is_ok()).then_some(ColumnType::Integer);
    }
    let lacks_fraction = |pair: &[u8]| matches!(pair, [b'.', b'e' | b'E']);
    let is_decimal = !matches!(digits, [.., b'.']) && !digits.windows(2).any(lacks_fraction);
    (is_decimal && text.parse::<f64>().is_ok_and(f64::is_finite)).then_some(ColumnType::Real)
}
