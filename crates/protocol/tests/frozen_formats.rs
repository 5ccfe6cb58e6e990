//! Tests commands, replies, row changes and row streams against their fixtures in `tests/fixtures`.

use std::time::Duration;

use protocol::changes::ChangeGroup;
use protocol::entry::Command;
use protocol::error::SqlError;
use protocol::request::WriteReply;
use protocol::rows::{CellRef, Columns, ReadEnd, ResultEnd, RowEncoder, RowSink};
use protocol::version::ClusterVersion;

#[test]
fn frozen_format_of_commands() {
    fixtures::check_message::<Command>("command");
    let mut command = Command::new(None);
    command.stamp_version(ClusterVersion::V8);
    let encodings = [("a command of version 8 without an action", command.to_bytes().to_vec())];
    fixtures::check_encodings("command-version", encodings);
}

#[test]
fn frozen_format_of_write_replies() {
    fixtures::check_message::<WriteReply>("write-reply");
}

#[test]
fn frozen_format_of_row_changes() {
    fixtures::check_message::<ChangeGroup>("change-group");
}

/// Returns the bytes of the events that `emit` produces.
fn encode_events<T>(emit: impl FnOnce(&mut RowEncoder) -> T) -> Vec<u8> {
    let mut encoder = RowEncoder {
        is_timed: true,
        ..RowEncoder::default()
    };
    emit(&mut encoder);
    encoder.bytes
}

#[test]
fn frozen_format_of_row_streams() {
    let columns = Columns {
        names: vec!["name".to_owned()],
        types: vec!["type".to_owned()],
        tables: vec!["table".to_owned()],
    };
    let mut events = vec![(format!("{columns:?}"), encode_events(|rows| rows.columns(&columns)))];
    for cell in [
        CellRef::Null,
        CellRef::Integer(-300),
        CellRef::Real(1.5),
        CellRef::Text(b"text"),
        CellRef::Blob(b"blob"),
    ] {
        events.push((format!("a row with {cell:?}"), encode_events(|rows| rows.row(&[cell]))));
    }
    for (label, end) in [
        ("completed after 1234 ns", ResultEnd::Complete),
        ("failed after 1234 ns", ResultEnd::Failed(SqlError::new("failure"))),
    ] {
        let bytes = encode_events(|rows| rows.end(end, Duration::from_nanos(1234)));
        events.push((label.to_owned(), bytes));
    }
    for error in [None, Some("failure".to_owned())] {
        let end = ReadEnd { error, index: 300 };
        events.push((format!("{end:?}"), encode_events(|rows| rows.encode_read_end(&end))));
    }
    fixtures::check_encodings("row-stream", events);
}

#[test]
fn frozen_formats_include_every_message() {
    fixtures::check_all_messages_have_fixtures();
}
