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
    if text.starts_with('.') || text.starts_with("-.") {
        return text_round_trips(&text.replacen('.', "0.", 1));
    }
    if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
        return text != "-0";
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
    let Ok(number) = text.parse::<f64>() else { return false };
    INFINITIES.contains(&text)
        || text.parse::<i64>().is_ok()
        || significant_digits(text) == significant_digits(&number.to_string())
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
    let digits = text.strip_prefix('-').unwrap_or(text);
    if !matches!(digits.as_bytes(), [b'0'..=b'9' | b'.', ..]) {
        return None;
    }
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0') && digits.as_bytes()[1].is_ascii_digit();
    if has_leading_zero {
        return None;
    }
    if digits.bytes().all(|byte| byte.is_ascii_digit()) {
        // An integer that does not fit into an `i64`, such as a 20-digit identifier, is treated as text, because
        // storing it as REAL would lose its last digits.
        return (digits.len() < 19 || text.parse::<i64>().is_ok()).then_some(ColumnType::Integer);
    }
    let is_decimal = digits
        .bytes()
        .all(|byte| byte.is_ascii_digit() || b".eE+-".contains(&byte))
        && !digits.ends_with('.')
        && !digits.contains(".e")
        && !digits.contains(".E");
    (is_decimal && text.parse::<f64>().is_ok_and(f64::is_finite)).then_some(ColumnType::Real)
}
