//! Derives each row's value from its key. The load generator (`quorlite bench`) computes the same values to validate
//! the read server's responses, so the two implementations must match.

#[cfg(test)]
mod tests;

/// Length of a row's value in bytes.
pub const VALUE_BYTES: usize = 40;

/// Returns the value for `key` as hex digits.
pub fn value_for_key(key: u64) -> HexValue {
    let mut text = [0; VALUE_BYTES];
    for (block, digits) in text.chunks_mut(16).enumerate() {
        let mut bits = splitmix64(key.wrapping_add((block as u64) << 56));
        for digit in digits {
            *digit = b"0123456789abcdef"[(bits & 15) as usize];
            bits >>= 4;
        }
    }
    HexValue(text)
}

/// A row's value as hex digits, which SQLite stores as text.
pub struct HexValue([u8; VALUE_BYTES]);

impl std::ops::Deref for HexValue {
    type Target = str;

    fn deref(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl rusqlite::ToSql for HexValue {
    fn to_sql(&self) -> rusqlite::Result<rusqlite::types::ToSqlOutput<'_>> {
        (**self).to_sql().map(|_| rusqlite::types::ToSqlOutput::from(&**self))
    }
}

/// Hashes `key` with the SplitMix64 finalizer. Source: Steele, Lea, Flood, "Fast splittable pseudorandom number
/// generators".
pub fn splitmix64(key: u64) -> u64 {
    let mut bits = key.wrapping_add(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
