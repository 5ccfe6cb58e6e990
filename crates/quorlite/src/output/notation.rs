//! The ways in which people and spreadsheets write numbers. `.import` converts them, so `.export` must quote such text.

/// The no-break spaces with which some locales group thousands.
const GROUP_SPACES: [char; 2] = ['\u{a0}', '\u{202f}'];

/// The words that declare an integer, real or boolean column. A type's affinity is no guide, because `DATE` and `JSON`
/// have NUMERIC affinity too.
const NUMBER_TYPES: [&str; 14] = [
    "INT",
    "INTEGER",
    "TINYINT",
    "SMALLINT",
    "MEDIUMINT",
    "BIGINT",
    "REAL",
    "DOUBLE",
    "FLOAT",
    "DECIMAL",
    "NUMERIC",
    "NUMBER",
    "BOOL",
    "BOOLEAN",
];

/// The character before the fraction of a number. The other character can group its thousands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    /// `1,200.50`
    Point,
    /// `1.200,50`
    Comma,
}

impl DecimalMark {
    /// Converts `text` to SQLite's notation. Returns `None` if it is not a number with this decimal mark.
    pub fn normalize(self, text: &str) -> Option<String> {
        let (decimal, group) = match self {
            Self::Point => ('.', ','),
            Self::Comma => (',', '.'),
        };
        let is_group_mark = |character: char| character == group || GROUP_SPACES.contains(&character);
        let (whole, fraction) = text.split_once(decimal).unwrap_or((text, ""));
        let mut groups = whole.trim_start_matches(['-', '+']).split(is_group_mark);
        let may_be_grouped = matches!(
            groups.next()?.as_bytes(),
            [b'1'..=b'9'] | [b'1'..=b'9', _] | [b'1'..=b'9', _, _]
        );
        let is_group =
            |digits: &str| may_be_grouped && digits.len() == 3 && digits.bytes().all(|byte| byte.is_ascii_digit());
        if !groups.all(is_group) || fraction.contains(is_group_mark) {
            return None;
        }
        Some(text.replace(is_group_mark, "").replace(decimal, ".")).filter(|number| is_plain_number(number))
    }
}

/// Returns whether a numeric column converts `text` to a number by itself, e.g. `007`, `+5` or `1e3`.
pub fn is_plain_number(text: &str) -> bool {
    text.bytes()
        .all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'+' | b'-' | b'e' | b'E'))
        && text.parse::<f64>().is_ok()
}

/// Returns whether `text` is a number only after [`DecimalMark::normalize`], e.g. `4,75`.
pub fn is_formatted_number(text: &str) -> bool {
    let is_number = |mark: DecimalMark| mark.normalize(text).is_some();
    // The first two checks quickly rule out most text, such as dates.
    matches!(
        text.as_bytes(),
        [b'0'..=b'9' | b'-' | b'+' | b'.' | b',', .., b'0'..=b'9']
    ) && text.bytes().any(|byte| matches!(byte, b',' | b'.' | 0x80..))
        && !is_plain_number(text)
        && (is_number(DecimalMark::Point) || is_number(DecimalMark::Comma))
}

/// Returns whether `sql_type` declares an integer, real or boolean column. `FLOAT[768]` declares a vector.
pub fn is_number_type(sql_type: &str) -> bool {
    let mut words = sql_type.split(|character: char| !character.is_ascii_alphabetic());
    words.any(|word| sql_syntax::is_one_of(word, &NUMBER_TYPES)) && !sql_type.contains('[')
}
