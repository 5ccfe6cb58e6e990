//! The framing of a log entry's body: a kind byte, followed by a protobuf message.

use bytes::Bytes;
use prost::Message;
use protocol::entry::Command;

pub(super) const KIND_BLANK: u8 = 0;
pub(super) const KIND_MEMBERSHIP: u8 = 1;
pub(super) const KIND_COMMAND: u8 = 2;

/// Encodes a command as the body of a log record.
pub(crate) fn encode_command(command: &Command) -> Bytes {
    encode_body(KIND_COMMAND, command)
}

pub(super) fn encode_body(kind: u8, message: &impl Message) -> Bytes {
    let mut bytes = Vec::with_capacity(1 + message.encoded_len());
    bytes.push(kind);
    message
        .encode(&mut bytes)
        .unwrap_or_else(|_| unreachable!("encoding into a Vec cannot fail"));
    bytes.into()
}
