//! Tracks the position in a change feed or live query, so that the stream can continue on another node.
//!
//! Only complete events are forwarded to the client. A change feed resumes after the last event ID, which the proxy
//! sends in the `Last-Event-ID` header. A live query has no position. The proxy subscribes to it again, and the first
//! result of the new subscription replaces the rows that the client already has.

use bytes::{Bytes, BytesMut};
use hyper::HeaderMap;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use serde::Deserialize;

#[cfg(test)]
mod tests;

/// Splits a stream of Server-Sent Events or JSON Lines at event boundaries.
pub struct EventSplitter {
    is_json_lines: bool,
    /// The beginning of an incomplete event.
    partial: BytesMut,
    last_id: Option<HeaderValue>,
    /// Whether the client has received a message after the event with ID `last_id`, e.g. the first part of a large
    /// write. Resuming from `last_id` would then deliver that message twice.
    is_past_last_id: bool,
}

impl EventSplitter {
    /// Returns a splitter if a response with these headers is an event stream.
    pub fn for_response(headers: &HeaderMap) -> Option<EventSplitter> {
        let is_json_lines = match headers.get(CONTENT_TYPE)?.as_bytes() {
            b"text/event-stream" => false,
            b"application/jsonl" => true,
            _ => return None,
        };
        Some(EventSplitter {
            is_json_lines,
            partial: BytesMut::new(),
            last_id: None,
            is_past_last_id: false,
        })
    }

    /// Adds the next chunk from the node, and returns the events that are now complete.
    pub fn push(&mut self, chunk: &[u8]) -> Bytes {
        let terminator: &[u8] = if self.is_json_lines { b"\n" } else { b"\n\n" };
        // Search only the new bytes for a terminator. Start slightly before them, in case the terminator spans two
        // chunks.
        let searched = self.partial.len().saturating_sub(terminator.len() - 1);
        self.partial.extend_from_slice(chunk);
        let last = self.partial[searched..]
            .windows(terminator.len())
            .rposition(|bytes| bytes == terminator);
        let length = last.map_or(0, |last| searched + last + terminator.len());
        let events = self.partial.split_to(length).freeze();
        self.record_position(&events);
        events
    }

    /// Updates `last_id` to the last event ID in `events`, and records whether a message follows that event.
    fn record_position(&mut self, events: &[u8]) {
        #[derive(Deserialize)]
        struct Message<'a> {
            id: &'a str,
        }
        // Scan the lines backward. In Server-Sent Events, the ID comes before the data of its event, so a data line
        // belongs to a later event only if an empty line, which ends an event, separates it from the ID.
        let mut has_later_message = false;
        let mut has_data = false;
        for line in events.rsplit(|byte| *byte == b'\n') {
            let id = if self.is_json_lines {
                serde_json::from_slice(line).ok().map(|Message { id }| id.as_bytes())
            } else {
                line.strip_prefix(b"id: ")
            };
            if let Some(id) = id.and_then(|id| HeaderValue::from_bytes(id).ok()) {
                // A heartbeat that is sent between two parts of a large write repeats the previous ID. The client has
                // then still received a message after that ID.
                let is_repeated = self.last_id.replace(id.clone()) == Some(id);
                self.is_past_last_id = has_later_message || (is_repeated && self.is_past_last_id);
                return;
            }
            has_data |= line.starts_with(b"data:") || line.starts_with(b"{");
            has_later_message |= has_data && (self.is_json_lines || line.is_empty());
        }
        self.is_past_last_id |= has_data;
    }

    /// Discards any incomplete event, and changes `request` so that it continues the stream. Returns false if resuming
    /// would deliver a message to the client twice. The proxy must then end the stream, and the client has to
    /// reconnect.
    pub fn prepare_to_resume(&mut self, request: &mut Parts) -> bool {
        self.partial.clear();
        if request.uri.path() != "/db/changes" {
            return true;
        }
        if let Some(id) = &self.last_id {
            request.headers.insert("last-event-id", id.clone());
        }
        !self.is_past_last_id
    }
}
