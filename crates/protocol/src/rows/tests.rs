//! Tests that encoded rows round-trip, and that truncated or malformed chunks are handled without a panic.

use crate::error::SqlError;
use proptest::prelude::*;

use super::*;

/// Records every event as a string.
#[derive(Default)]
struct RecordingSink(Vec<String>);

impl RowSink for RecordingSink {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.0.push(format!("{columns:?}"));
        ControlFlow::Continue(())
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        // Compare bit patterns, because NaN is not equal to itself.
        let bits = |cell: &CellRef<'_>| match cell {
            CellRef::Real(value) => format!("{:016x}", value.to_bits()),
            cell => format!("{cell:?}"),
        };
        self.0.push(cells.iter().map(bits).collect::<Vec<_>>().join(","));
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.0.push(format!("{end:?} {elapsed:?}"));
        ControlFlow::Continue(())
    }
}

fn emit_sample_results(sink: &mut dyn RowSink) {
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    let columns = Columns {
        names: texts(&["a", "é"]),
        types: texts(&["", "text"]),
        tables: texts(&["t", ""]),
    };
    let _ = sink.columns(&columns);
    let _ = sink.row(&[CellRef::Null, CellRef::Integer(i64::MIN)]);
    let _ = sink.row(&[CellRef::Real(f64::NAN), CellRef::Integer(-1)]);
    let _ = sink.row(&[CellRef::Text(b"\xff no UTF-8 \0"), CellRef::Blob(&[0; 300])]);
    let _ = sink.end(ResultEnd::Complete, Duration::from_nanos(1234));
    let _ = sink.end(ResultEnd::Failed(SqlError::new("no such table: x")), Duration::ZERO);
}

#[test]
fn encoded_events_round_trip() {
    let mut encoder = RowEncoder {
        is_timed: true,
        ..RowEncoder::default()
    };
    let mut expected = RecordingSink::default();
    let mut actual = RecordingSink::default();
    emit_sample_results(&mut encoder);
    emit_sample_results(&mut expected);
    assert_eq!(
        replay(&std::mem::take(&mut encoder.bytes), &mut actual),
        Ok(ReplayProgress::More)
    );
    assert_eq!(actual.0, expected.0);
    for error in [None, Some("connection lost".to_owned())] {
        let end = ReadEnd { error, index: 77 };
        encoder.encode_read_end(&end);
        assert_eq!(
            replay(&std::mem::take(&mut encoder.bytes), &mut actual),
            Ok(ReplayProgress::Ended(end))
        );
    }
}

#[test]
fn result_set_round_trips_and_rejects_incomplete_rows() {
    use crate::request::{Cell, ResultSet, Row};

    let columns = Columns {
        names: vec!["a".to_owned(), "b".to_owned()],
        types: vec![String::new(), "blob".to_owned()],
        tables: Vec::new(),
    };
    let make_row = |cells: &[CellRef<'_>]| Row {
        cells: cells.iter().copied().map(Cell::from).collect(),
    };
    let rows = [
        make_row(&[CellRef::Null, CellRef::Integer(i64::MIN)]),
        make_row(&[CellRef::Text(b"\xff"), CellRef::Blob(&[7; 300])]),
    ];
    let mut result = ResultSet::new(&columns, &rows);
    assert_eq!(result.read().unwrap().0, columns);
    assert_eq!(result.to_rows().unwrap(), rows);
    result.encoded.truncate(result.encoded.len() - 1);
    assert_eq!(result.to_rows(), Err(MalformedRows));

    let short_row = ResultSet::new(&columns, &[make_row(&[CellRef::Null])]);
    assert_eq!(short_row.to_rows(), Err(MalformedRows));
    let omitted = ResultSet {
        omitted_hash: Some(vec![0; 16]),
        ..ResultSet::default()
    };
    assert_eq!(omitted.to_rows(), Err(MalformedRows));
}

#[test]
fn truncated_events_are_rejected() {
    let mut encoder = RowEncoder::default();
    let mut event_ends = vec![0];
    // `event_ends` lists the offsets at which an event ends. A chunk that is truncated at any other offset is
    // malformed.
    for cell in [CellRef::Integer(300), CellRef::Real(1.5), CellRef::Text(b"text")] {
        let _ = encoder.row(&[cell]);
        event_ends.push(encoder.bytes.len());
    }
    for length in 0..encoder.bytes.len() {
        let replayed = replay(&encoder.bytes[..length], &mut RecordingSink::default());
        assert_eq!(replayed.is_ok(), event_ends.contains(&length), "{length}");
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = replay(&bytes, &mut RecordingSink::default());
    }
}

#[test]
fn execution_times_are_not_encoded_by_default() {
    let encode_end = |elapsed| {
        let mut encoder = RowEncoder::default();
        let _ = encoder.end(ResultEnd::Complete, elapsed);
        encoder.bytes
    };
    assert_eq!(encode_end(Duration::from_nanos(1234)), encode_end(Duration::ZERO));
}
