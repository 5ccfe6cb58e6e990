//! Replaces unpaired surrogates in a JSON message, as the parser of the HTTP API does.
//!
//! A JavaScript string can contain half of a character, e.g. after `slice()` has cut through an emoji. The client sends
//! that half as an escape such as `\ud83d`, which `serde_json` rejects. A local SQLite file would store U+FFFD.

use std::borrow::Cow;

use service::read::run_cpu_bound;

/// The escape for U+FFFD. It is as long as the escape that it replaces, so the positions in syntax errors stay correct.
const REPLACEMENT: &[u8] = br"\ufffd";

const ESCAPE_BYTES: usize = REPLACEMENT.len();

/// Replaces each escape of an unpaired surrogate in `json`, which need not be valid. Copies it only if there is one.
pub(super) fn replace_unpaired_surrogates(json: &[u8]) -> Cow<'_, [u8]> {
    run_cpu_bound(json.len() as u64 / 8, || {
        let mut replaced = Cow::Borrowed(json);
        let mut at = 0;
        while let Some(distance) = json.get(at..).and_then(|rest| memchr::memchr(b'\\', rest)) {
            at += distance;
            match read_code_unit(json, at) {
                Some(0xd800..0xdc00) if matches!(read_code_unit(json, at + ESCAPE_BYTES), Some(0xdc00..0xe000)) => {
                    at += 2 * ESCAPE_BYTES;
                }
                Some(0xd800..0xe000) => {
                    replaced.to_mut()[at..at + ESCAPE_BYTES].copy_from_slice(REPLACEMENT);
                    at += ESCAPE_BYTES;
                }
                // Also skip the escaped character, because it may be another backslash.
                _ => at += 2,
            }
        }
        replaced
    })
}

/// Returns the UTF-16 code unit of the `\u` escape that starts at `at`, if there is one.
fn read_code_unit(json: &[u8], at: usize) -> Option<u16> {
    let digits = json.get(at..at + ESCAPE_BYTES)?.strip_prefix(br"\u")?;
    u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}
