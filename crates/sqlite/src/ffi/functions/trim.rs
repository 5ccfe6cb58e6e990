//! The algorithm of `trim(X, Y)`, `ltrim(X, Y)` and `rtrim(X, Y)`.
//!
//! SQLite compares each character of X with every character of Y. This module sorts the characters of Y instead, so the
//! time is linear in the length of the arguments, apart from a binary search for characters outside ASCII.
//!
//! The results equal SQLite's even for invalid UTF-8. A *character* is a lead byte with any number of continuation
//! bytes, or any other single byte. One character can therefore be the beginning or the end of another, and the
//! character that comes first in Y is removed.

use std::iter;

/// The position of a character in the text of a [`CharacterSet`]. SQLite's strings are shorter than 2 GiB.
#[derive(Clone, Copy)]
pub(super) struct Span {
    start: u32,
    length: u32,
}

/// The characters to remove.
pub(super) struct CharacterSet<'s> {
    text: &'s [u8],
    /// The first occurrence of each byte that is a character on its own, or [`ABSENT`].
    byte_starts: [u32; LEAD_BYTE_MIN as usize],
    /// The characters that have a lead byte, sorted by their bytes and then by their position.
    sequences: &'s [Span],
}

const LEAD_BYTE_MIN: u8 = 0xc0;
const ABSENT: u32 = u32::MAX;

/// Returns whether `byte` is a UTF-8 continuation byte.
pub(super) fn is_continuation_byte(byte: u8) -> bool {
    byte & 0xc0 == 0x80
}

/// Returns the number of [`Span`]s that [`CharacterSet::new`] needs for `text`.
pub(super) fn count_sequences(text: &[u8]) -> usize {
    text.iter().filter(|byte| **byte >= LEAD_BYTE_MIN).count()
}

/// Splits `text` into characters.
pub(super) fn split_characters(text: &[u8]) -> impl Iterator<Item = Span> {
    let mut end = 0;
    iter::from_fn(move || {
        let start = end;
        let has_lead_byte = *text.get(start)? >= LEAD_BYTE_MIN;
        end += 1;
        while has_lead_byte && text.get(end).is_some_and(|byte| is_continuation_byte(*byte)) {
            end += 1;
        }
        Some(Span {
            start: start as u32,
            length: (end - start) as u32,
        })
    })
}

impl Span {
    fn bytes(self, text: &[u8]) -> &[u8] {
        &text[self.start as usize..][..self.length as usize]
    }
}

impl<'s> CharacterSet<'s> {
    /// Indexes the characters of `text`. The length of `sequences` must be [`count_sequences`].
    pub(super) fn new(text: &'s [u8], sequences: &'s mut [Span]) -> Self {
        debug_assert_eq!(sequences.len(), count_sequences(text));
        let mut byte_starts = [ABSENT; LEAD_BYTE_MIN as usize];
        let mut count = 0;
        for span in split_characters(text) {
            if let Some(start) = byte_starts.get_mut(usize::from(text[span.start as usize])) {
                *start = span.start.min(*start);
            } else {
                sequences[count] = span;
                count += 1;
            }
        }
        sequences.sort_unstable_by_key(|span| (span.bytes(text), span.start));
        Self {
            text,
            byte_starts,
            sequences,
        }
    }

    pub(super) fn trim_start<'v>(&self, mut value: &'v [u8]) -> &'v [u8] {
        while let Some(first) = value.first() {
            let found = self.find_byte(*first);
            let found = found.or_else(|| self.find_prefixes(value).min_by_key(|span| span.start));
            let Some(found) = found else { break };
            value = &value[found.length as usize..];
        }
        value
    }

    pub(super) fn trim_end<'v>(&self, mut value: &'v [u8]) -> &'v [u8] {
        let mut prefixes = Vec::new();
        while !value.is_empty() {
            // A matching sequence can only start at the last lead byte. Search once for all the continuation bytes that
            // follow it, because they may be removed one at a time.
            let start = value.iter().rposition(|byte| !is_continuation_byte(*byte));
            let start = start.unwrap_or(0);
            prefixes.clear();
            prefixes.extend(self.find_prefixes(&value[start..]));
            while let Some(last) = value[start..].last() {
                let sequence = prefixes.pop_if(|span| start + span.length as usize == value.len());
                let candidates = sequence.into_iter().chain(self.find_byte(*last));
                let Some(found) = candidates.min_by_key(|span| span.start) else {
                    return value;
                };
                value = &value[..value.len() - found.length as usize];
            }
        }
        value
    }

    fn find_byte(&self, byte: u8) -> Option<Span> {
        let start = *self.byte_starts.get(usize::from(byte))?;
        (start != ABSENT).then_some(Span { start, length: 1 })
    }

    /// Returns the first occurrence of each sequence that `value` starts with, shortest first.
    fn find_prefixes(&self, value: &[u8]) -> impl Iterator<Item = Span> {
        let mut candidates = self.sequences;
        let mut length = 0;
        iter::from_fn(move || {
            loop {
                let wanted = Some(value.get(length)?);
                let next_byte = |span: &Span| span.bytes(self.text).get(length);
                candidates = &candidates[candidates.partition_point(|span| next_byte(span) < wanted)..];
                candidates = &candidates[..candidates.partition_point(|span| next_byte(span) == wanted)];
                length += 1;
                let shortest = *candidates.first()?;
                if shortest.length as usize == length {
                    return Some(shortest);
                }
            }
        })
    }
}
