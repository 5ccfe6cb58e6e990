//! Updates the stored cluster settings without dropping the fields that a newer release has added (invariant D11).
//!
//! prost skips unknown fields. If a node decoded the settings, changed them and encoded them again, as it does at each
//! election, it would lose such a field, and its database would differ from the databases of the upgraded nodes.
//!
//! This module therefore compares the encodings of the known fields before and after the change, and keeps the stored
//! bytes of every field that has not changed. The result is in the order of the tags, like the output of a release that
//! knows all fields.

use bytes::Bytes;
use prost::Message;
use prost::encoding::{self, DecodeContext, WireType};
use protocol::entry::ClusterSettings;

/// The tag of [`ClusterSettings::lineage`]. The lineage is the only nested message that is modified in place; the
/// others are added or removed as a whole.
const LINEAGE_TAG: u32 = 7;

/// Returns the encoding of `settings`, with the unknown fields of the `stored` encoding that it replaces.
pub(super) fn encode_settings(settings: &ClusterSettings, stored: &Bytes) -> Bytes {
    let after = settings.encode_to_vec();
    let merged = ClusterSettings::decode_stored(stored)
        .and_then(|before| merge_message(stored, &before.encode_to_vec(), &after, Some(LINEAGE_TAG)));
    merged.unwrap_or(after).into()
}

/// Applies the difference between `before` and `after` to `stored`. `before` is `stored` without its unknown fields.
/// The field `nested_tag` is merged in the same way. Returns `None` if an encoding is invalid.
fn merge_message(stored: &[u8], before: &[u8], after: &[u8], nested_tag: Option<u32>) -> Option<Vec<u8>> {
    let (stored, before, after) = (split_fields(stored)?, split_fields(before)?, split_fields(after)?);
    let mut merged = Vec::new();
    for field in &after {
        let has_same_tag = |other: &&Field<'_>| other.tag == field.tag;
        let mut originals = before
            .iter()
            .filter(has_same_tag)
            .zip(stored.iter().filter(has_same_tag));
        let is_nested = nested_tag == Some(field.tag);
        let bytes = match originals.find(|(known, _)| is_nested || known.bytes == field.bytes) {
            Some((known, original)) if is_nested => {
                let content = merge_message(original.content()?, known.content()?, field.content()?, None)?;
                let mut bytes = Vec::new();
                encoding::bytes::encode(field.tag, &content, &mut bytes);
                bytes
            }
            Some((_, original)) => original.bytes.to_vec(),
            None => field.bytes.to_vec(),
        };
        merged.push((field.tag, bytes));
    }
    let is_unknown = |field: &&Field<'_>| !before.iter().chain(&after).any(|known| known.tag == field.tag);
    merged.extend(
        stored
            .iter()
            .filter(is_unknown)
            .map(|field| (field.tag, field.bytes.to_vec())),
    );
    // The sort is stable, so the elements of a repeated field keep their order.
    merged.sort_by_key(|(tag, _)| *tag);
    Some(merged.into_iter().flat_map(|(_, bytes)| bytes).collect())
}

/// One field of an encoded message, or one element of a repeated field.
struct Field<'m> {
    tag: u32,
    /// The key and the value.
    bytes: &'m [u8],
}

impl Field<'_> {
    /// Returns the encoding of the message that this field contains.
    fn content(&self) -> Option<&[u8]> {
        let mut rest = self.bytes;
        let (_, wire_type) = encoding::decode_key(&mut rest).ok()?;
        encoding::decode_varint(&mut rest).ok()?;
        (wire_type == WireType::LengthDelimited).then_some(rest)
    }
}

fn split_fields(mut rest: &[u8]) -> Option<Vec<Field<'_>>> {
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let start = rest;
        let (tag, wire_type) = encoding::decode_key(&mut rest).ok()?;
        encoding::skip_field(wire_type, tag, &mut rest, DecodeContext::default()).ok()?;
        let bytes = &start[..start.len() - rest.len()];
        fields.push(Field { tag, bytes });
    }
    Some(fields)
}
