//! Byte-exact tests of result encoding, covering rqlite's format and streaming.

use std::ops::ControlFlow;
use std::time::Duration;

use CellRef::{Blob, Integer, Null, Real, Text};
use protocol::error::SqlError;
use protocol::request::{Cell, OutcomeKind, ResultSet, Row, StatementResult, Value, WriteCounters, WriteReply};
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use service::ResultEncoder;

use super::{ElementShape, ErrorMembers, JsonRowEncoder, ResponseStyle, ResponseTail, ResultsWriter};

const PLAIN_STYLE: ResponseStyle = ResponseStyle {
    pretty: false,
    timings: false,
    associative: false,
    blob_array: false,
    qualify_columns: false,
    raft_index: false,
    stored_dates: false,
    stored_values: false,
    lossy_text: false,
    sqlite_code: false,
    errors: ErrorMembers::V1,
};

const ASSOCIATIVE_STYLE: ResponseStyle = ResponseStyle {
    associative: true,
    ..PLAIN_STYLE
};

fn make_columns(named: &[(&str, &str)]) -> Columns {
    Columns {
        names: named.iter().map(|(name, _)| (*name).to_owned()).collect(),
        types: named.iter().map(|(_, kind)| (*kind).to_owned()).collect(),
        tables: Vec::new(),
    }
}

fn write_result(sink: &mut impl RowSink, named: &[(&str, &str)], rows: &[&[CellRef<'_>]]) {
    assert!(sink.columns(&make_columns(named)).is_continue());
    for row in rows {
        if sink.row(row).is_break() {
            return;
        }
    }
    assert!(sink.end(ResultEnd::Complete, Duration::ZERO).is_continue());
}

fn finish_to_string(results: ResultsWriter, tail: &ResponseTail) -> String {
    String::from_utf8(results.finish(tail).to_vec()).unwrap()
}

fn encode_result(style: ResponseStyle, named: &[(&str, &str)], rows: &[&[CellRef<'_>]]) -> String {
    let mut results = ResultsWriter::new(style, ElementShape::Query);
    write_result(&mut results, named, rows);
    finish_to_string(results, &ResponseTail::default())
}

/// Encodes a result with a single cell, and returns the JSON of that cell.
fn encode_cell(style: ResponseStyle, declared: &str, cell: CellRef<'_>) -> String {
    let response = encode_result(style, &[("c", declared)], &[&[cell]]);
    let (_, rest) = response.split_once(r#""values":[["#).unwrap();
    rest.strip_suffix("]]}]}").unwrap().to_owned()
}

const PET_COLUMNS: &[(&str, &str)] = &[("id", "integer"), ("nick", "text"), ("weight", "real"), ("pic", "blob")];

#[test]
fn encodes_a_query_result() {
    let response = encode_result(
        PLAIN_STYLE,
        PET_COLUMNS,
        &[
            &[Integer(1), Text(b"Momo"), Real(4.25), Null],
            &[Integer(2), Text(b"Rex"), Null, Blob(b"\x89PNG")],
        ],
    );
    assert_eq!(
        response,
        r#"{"results":[{"columns":["id","nick","weight","pic"],"types":["integer","text","real","blob"],"values":[[1,"Momo",4.25,null],[2,"Rex",null,"iVBORw=="]]}]}"#
    );
}

#[test]
fn result_without_rows_omits_values() {
    assert_eq!(
        encode_result(PLAIN_STYLE, &PET_COLUMNS[..2], &[]),
        r#"{"results":[{"columns":["id","nick"],"types":["integer","text"]}]}"#
    );
    assert_eq!(
        encode_result(ASSOCIATIVE_STYLE, &PET_COLUMNS[..2], &[]),
        r#"{"results":[{"types":{"id":"integer","nick":"text"},"rows":[]}]}"#
    );
    assert_eq!(encode_result(PLAIN_STYLE, &[], &[]), r#"{"results":[{}]}"#);
    assert_eq!(
        encode_result(ASSOCIATIVE_STYLE, &[], &[]),
        r#"{"results":[{"rows":[]}]}"#
    );
}

#[test]
fn no_statements_produce_an_empty_result_list() {
    assert_eq!(
        finish_to_string(
            ResultsWriter::new(PLAIN_STYLE, ElementShape::Query),
            &ResponseTail::default()
        ),
        r#"{"results":[]}"#
    );
}

#[test]
fn associative_keys_are_sorted_and_the_last_duplicate_wins() {
    assert_eq!(
        encode_result(
            ASSOCIATIVE_STYLE,
            &[("nick", "text"), ("id", "integer")],
            &[&[Text(b"Momo"), Integer(1)], &[Text(b"Rex"), Integer(2)]]
        ),
        r#"{"results":[{"types":{"id":"integer","nick":"text"},"rows":[{"id":1,"nick":"Momo"},{"id":2,"nick":"Rex"}]}]}"#
    );
    assert_eq!(
        encode_result(
            ASSOCIATIVE_STYLE,
            &[("id", "integer"), ("<", ""), ("B", ""), ("id", "real")],
            &[&[Integer(1), Null, Null, Real(2.5)]]
        ),
        r#"{"results":[{"types":{"\u003c":"","B":"","id":"real"},"rows":[{"\u003c":null,"B":null,"id":2.5}]}]}"#
    );
}

#[test]
fn duplicate_column_names_are_kept_in_the_array_format() {
    assert_eq!(
        encode_result(
            PLAIN_STYLE,
            &[("id", "integer"), ("id", "text")],
            &[&[Integer(1), Null]]
        ),
        r#"{"results":[{"columns":["id","id"],"types":["integer","text"],"values":[[1,null]]}]}"#
    );
}

#[test]
fn types_of_expressions_come_from_the_first_row() {
    let response = encode_result(
        PLAIN_STYLE,
        &[("a", ""), ("b", ""), ("c", ""), ("d", ""), ("e", ""), ("f", "foo")],
        &[
            &[Integer(1), Real(1.5), Text(b"x"), Null, Blob(b"AB"), Null],
            &[Text(b"y"), Null, Null, Integer(1), Null, Null],
        ],
    );
    assert!(
        response.contains(r#""types":["integer","real","text","","text","foo"]"#),
        "{response}"
    );
    assert!(encode_result(PLAIN_STYLE, &[("1", "")], &[]).contains(r#""types":[""]"#));
}

#[test]
fn columns_are_qualified_by_their_table() {
    let mut results = ResultsWriter::new(PLAIN_STYLE, ElementShape::Query);
    let mut qualified = make_columns(&[("nm", "text"), ("1", "")]);
    qualified.tables = vec!["own".to_owned(), String::new()];
    assert!(results.columns(&qualified).is_continue());
    assert!(results.end(ResultEnd::Complete, Duration::ZERO).is_continue());
    assert!(finish_to_string(results, &ResponseTail::default()).contains(r#""columns":["own.nm","1"]"#));
}

#[test]
fn declared_type_determines_value_encoding() {
    let bytes = ResponseStyle {
        blob_array: true,
        ..PLAIN_STYLE
    };
    for (style, declared, cell, json) in [
        (PLAIN_STYLE, "integer", Integer(i64::MIN), "-9223372036854775808"),
        (PLAIN_STYLE, "boolean", Integer(2), "true"),
        (PLAIN_STYLE, "boolean", Integer(0), "false"),
        (PLAIN_STYLE, "boolean", Integer(-1), "false"),
        (PLAIN_STYLE, "bool", Integer(1), "1"),
        (PLAIN_STYLE, "tinyint(1)", Integer(1), "1"),
        (PLAIN_STYLE, "boolean", Real(1.0), "1"),
        (PLAIN_STYLE, "boolean", Text(b"yes"), "\"yes\""),
        (PLAIN_STYLE, "date", Integer(1_900_000_000), "\"2030-03-17T17:46:40Z\""),
        (
            PLAIN_STYLE,
            "datetime",
            Integer(1_900_000_000),
            "\"2030-03-17T17:46:40Z\"",
        ),
        (
            PLAIN_STYLE,
            "timestamp",
            Integer(1_900_000_000),
            "\"2030-03-17T17:46:40Z\"",
        ),
        (PLAIN_STYLE, "datetime(6)", Integer(1), "1"),
        (
            PLAIN_STYLE,
            "timestamp with time zone",
            Text(b"2031-05-06"),
            "\"2031-05-06\"",
        ),
        (PLAIN_STYLE, "date", Text(b"2031-05-06"), "\"2031-05-06T00:00:00Z\""),
        (PLAIN_STYLE, "date", Text(b"next tuesday"), "\"next tuesday\""),
        (PLAIN_STYLE, "", Blob(b"\x80\xff"), "\"gP8=\""),
        (PLAIN_STYLE, "text", Text(b"\x81\xfe"), "\"gf4=\""),
        (PLAIN_STYLE, "date", Real(1.5), "1.5"),
        (PLAIN_STYLE, "date", Null, "null"),
        (PLAIN_STYLE, "blob", Text(b"t"), "\"t\""),
        (PLAIN_STYLE, "", Blob(b"SQL"), "\"SQL\""),
        (PLAIN_STYLE, "text", Blob(b"a\xff"), r#""Yf8=""#),
        (PLAIN_STYLE, "json", Blob(b"[]"), "\"[]\""),
        (PLAIN_STYLE, "varchar(36)", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "varying character(9)", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "nchar(9)", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "native character(9)", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "nvarchar(9)", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "clob", Blob(b"v"), "\"v\""),
        (PLAIN_STYLE, "character(9)", Blob(b"v"), "\"dg==\""),
        (PLAIN_STYLE, "char(9)", Blob(b"v"), "\"dg==\""),
        (PLAIN_STYLE, "jsonb", Blob(b"v"), "\"dg==\""),
        (PLAIN_STYLE, "blob", Blob(b""), "\"\""),
        (bytes, "blob", Blob(b"\x00\xff"), "[0,255]"),
        (bytes, "blob", Blob(b""), "[]"),
        (bytes, "text", Blob(b"v"), "\"v\""),
        (bytes, "date", Blob(b"v"), "[118]"),
        (PLAIN_STYLE, "real", Real(3.0), "3"),
        (PLAIN_STYLE, "real", Real(1e21), "1e+21"),
        (PLAIN_STYLE, "real", Real(-0.0), "-0"),
    ] {
        assert_eq!(encode_cell(style, declared, cell), json, "{declared} {cell:?}");
    }
}

#[test]
fn encodes_failed_statements() {
    let encode_failure = |style, shape| {
        let mut results = ResultsWriter::new(style, shape);
        assert!(
            results
                .end(ResultEnd::Failed(SqlError::new("no such table: pets")), Duration::ZERO)
                .is_continue()
        );
        finish_to_string(results, &ResponseTail::default())
    };
    assert_eq!(
        encode_failure(PLAIN_STYLE, ElementShape::Query),
        r#"{"results":[{"error":"no such table: pets"}]}"#
    );
    assert_eq!(
        encode_failure(ASSOCIATIVE_STYLE, ElementShape::Query),
        r#"{"results":[{"rows":[],"error":"no such table: pets"}]}"#
    );
    assert_eq!(
        encode_failure(ASSOCIATIVE_STYLE, ElementShape::Mixed),
        r#"{"results":[{"error":"no such table: pets"}]}"#
    );
}

#[test]
fn failure_before_any_output_is_sent_leaves_only_the_error() {
    for (style, expected) in [
        (
            PLAIN_STYLE,
            r#"{"results":[{"columns":["a"],"types":["integer"],"values":[[1]]},{"error":"broke"}]}"#,
        ),
        (
            ASSOCIATIVE_STYLE,
            r#"{"results":[{"types":{"a":"integer"},"rows":[{"a":1}]},{"rows":[],"error":"broke"}]}"#,
        ),
    ] {
        let mut results = ResultsWriter::new(style, ElementShape::Query);
        write_result(&mut results, &[("a", "")], &[&[Integer(1)]]);
        assert!(results.columns(&make_columns(&[("b", "")])).is_continue());
        assert!(results.row(&[Integer(2)]).is_continue());
        assert!(
            results
                .end(ResultEnd::Failed(SqlError::new("broke")), Duration::ZERO)
                .is_continue()
        );
        assert_eq!(finish_to_string(results, &ResponseTail::default()), expected);
    }
}

#[test]
fn integer_outside_the_range_of_dates_stays_an_integer() {
    let rows: &[&[CellRef<'_>]] = &[&[Integer(1)], &[Integer(1_000_000_000_000)], &[Integer(i64::MIN)]];
    assert_eq!(
        encode_result(PLAIN_STYLE, &[("at", "date")], rows),
        r#"{"results":[{"columns":["at"],"types":["date"],"values":[["1970-01-01T00:00:01Z"],[1000000000000],[-9223372036854775808]]}]}"#
    );
}

#[test]
fn infinity_is_a_string() {
    let rows: &[&[CellRef<'_>]] = &[&[Real(f64::INFINITY)], &[Real(f64::NEG_INFINITY)]];
    assert_eq!(
        encode_result(ASSOCIATIVE_STYLE, &[("x", "")], rows),
        r#"{"results":[{"types":{"x":"real"},"rows":[{"x":"Infinity"},{"x":"-Infinity"}]}]}"#
    );
}

fn make_result(kind: OutcomeKind) -> StatementResult {
    StatementResult::new(kind)
}

fn make_single_cell_result(name: &str, declared_type: &str, value: Option<Value>) -> ResultSet {
    let columns = Columns {
        names: vec![name.to_owned()],
        types: vec![declared_type.to_owned()],
        tables: Vec::new(),
    };
    let cells = vec![Cell { value }];
    ResultSet::new(&columns, &[Row { cells }])
}

fn make_write_result(last_insert_id: i64, rows_affected: i64) -> StatementResult {
    make_result(OutcomeKind::Changes(WriteCounters {
        last_insert_id,
        rows_affected,
        is_rowid_withheld: false,
    }))
}

fn encode_reply(style: ResponseStyle, outcomes: Vec<StatementResult>, tail: &ResponseTail) -> String {
    let mut results = ResultsWriter::new(style, ElementShape::Mixed);
    results
        .write_reply(&WriteReply {
            outcomes,
            ..WriteReply::default()
        })
        .unwrap();
    finish_to_string(results, tail)
}

#[test]
fn zero_counters_are_omitted_from_write_results() {
    let outcomes = vec![
        make_write_result(0, 0),
        make_write_result(1, 1),
        make_write_result(1, 0),
        make_write_result(0, 3),
        make_write_result(-5, 1),
        make_result(OutcomeKind::Error(SqlError::new("UNIQUE constraint failed: pet.id"))),
    ];
    assert_eq!(
        encode_reply(PLAIN_STYLE, outcomes, &ResponseTail::default()),
        r#"{"results":[{},{"last_insert_id":1,"rows_affected":1},{"last_insert_id":1},{"rows_affected":3},{"last_insert_id":-5,"rows_affected":1},{"error":"UNIQUE constraint failed: pet.id"}]}"#
    );
}

#[test]
fn encodes_a_mixed_request_in_associative_form() {
    let rows = make_single_cell_result("nick", "text", Some(Value::Text("Kiki".to_owned())));
    let outcomes = vec![
        make_write_result(3, 1),
        make_result(OutcomeKind::Rows(rows)),
        make_result(OutcomeKind::Error(SqlError::new("no such table: nowhere"))),
    ];
    assert_eq!(
        encode_reply(ASSOCIATIVE_STYLE, outcomes, &ResponseTail::default()),
        r#"{"results":[{"last_insert_id":3,"rows_affected":1,"rows":null},{"types":{"nick":"text"},"rows":[{"nick":"Kiki"}]},{"error":"no such table: nowhere"}]}"#
    );
}

#[test]
fn failed_result_set_in_write_reply_contains_only_the_error() {
    let rows = ResultSet {
        error: Some(SqlError::new("integer overflow")),
        ..make_single_cell_result("a", "", None)
    };
    assert_eq!(
        encode_reply(
            ASSOCIATIVE_STYLE,
            vec![make_result(OutcomeKind::Rows(rows))],
            &ResponseTail::default()
        ),
        r#"{"results":[{"rows":[],"error":"integer overflow"}]}"#
    );
}

#[test]
fn timings_and_raft_index_are_included_when_requested() {
    let style = ResponseStyle {
        timings: true,
        raft_index: true,
        ..PLAIN_STYLE
    };
    let timed = StatementResult {
        elapsed_ns: 310_000,
        ..make_write_result(7, 1)
    };
    let tail = ResponseTail {
        elapsed: Duration::from_micros(4200),
        index: 81,
        ..ResponseTail::default()
    };
    assert_eq!(
        encode_reply(style, vec![timed.clone()], &tail),
        r#"{"results":[{"last_insert_id":7,"rows_affected":1,"time":0.00031}],"time":0.0042,"raft_index":81}"#
    );
    assert_eq!(
        encode_reply(style, vec![make_write_result(7, 1)], &ResponseTail::default()),
        r#"{"results":[{"last_insert_id":7,"rows_affected":1}]}"#
    );
    let associative = ResponseStyle {
        associative: true,
        ..style
    };
    assert_eq!(
        encode_reply(associative, vec![timed], &ResponseTail::default()),
        r#"{"results":[{"last_insert_id":7,"rows_affected":1,"time":0.00031,"rows":null}]}"#
    );
}

#[test]
fn encodes_a_request_level_error() {
    let tail = ResponseTail {
        error: Some("stale read".to_owned()),
        ..ResponseTail::default()
    };
    assert_eq!(
        encode_reply(PLAIN_STYLE, Vec::new(), &tail),
        r#"{"results":[],"error":"stale read"}"#
    );
    let tail = ResponseTail {
        error: Some("leadership lost while committing log".to_owned()),
        code: Some("outcome_unknown".into()),
        ..ResponseTail::default()
    };
    assert_eq!(
        encode_reply(PLAIN_STYLE, Vec::new(), &tail),
        r#"{"results":[],"error":"leadership lost while committing log","code":"outcome_unknown"}"#
    );
}

#[test]
fn pretty_output_is_indented() {
    let pretty = ResponseStyle {
        pretty: true,
        ..PLAIN_STYLE
    };
    assert_eq!(
        encode_result(pretty, &[("id", "integer")], &[&[Integer(1)], &[Null]]),
        r#"{
    "results": [
        {
            "columns": [
                "id"
            ],
            "types": [
                "integer"
            ],
            "values": [
                [
                    1
                ],
                [
                    null
                ]
            ]
        }
    ]
}"#
    );
    assert_eq!(
        encode_reply(pretty, Vec::new(), &ResponseTail::default()),
        "{\n    \"results\": []\n}"
    );
}

/// A sink that takes the output after every row, as if it were sent immediately.
struct EagerSink {
    results: ResultsWriter,
    chunks: Vec<Vec<u8>>,
}

impl RowSink for EagerSink {
    fn columns(&mut self, columns: &Columns) -> ControlFlow<()> {
        self.results.columns(columns)
    }

    fn row(&mut self, cells: &[CellRef<'_>]) -> ControlFlow<()> {
        self.results.row(cells)?;
        self.chunks.push(self.results.take_output().to_vec());
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, elapsed: Duration) -> ControlFlow<()> {
        self.results.end(end, elapsed)?;
        self.chunks.push(self.results.take_output().to_vec());
        ControlFlow::Continue(())
    }
}

fn make_eager_sink(style: ResponseStyle) -> EagerSink {
    EagerSink {
        results: ResultsWriter::new(style, ElementShape::Query),
        chunks: Vec::new(),
    }
}

fn concatenate_chunks(eager: EagerSink) -> String {
    let mut all = eager.chunks.concat();
    all.extend(eager.results.finish(&ResponseTail::default()));
    String::from_utf8(all).unwrap()
}

#[test]
fn chunks_concatenate_to_the_full_response() {
    let mut results = make_eager_sink(PLAIN_STYLE);
    write_result(&mut results, &[("a", "")], &[&[Integer(1)], &[Integer(2)]]);
    write_result(&mut results, &[("b", "")], &[]);
    assert_eq!(
        concatenate_chunks(results),
        r#"{"results":[{"columns":["a"],"types":["integer"],"values":[[1],[2]]},{"columns":["b"],"types":[""]}]}"#
    );
}

#[test]
fn failure_after_rows_are_sent_closes_the_arrays() {
    for (style, expected) in [
        (
            PLAIN_STYLE,
            r#"{"results":[{"columns":["a"],"types":["integer"],"values":[[1]],"error":"broke"}]}"#,
        ),
        (
            ASSOCIATIVE_STYLE,
            r#"{"results":[{"types":{"a":"integer"},"rows":[{"a":1}],"error":"broke"}]}"#,
        ),
    ] {
        let mut results = make_eager_sink(style);
        assert!(results.columns(&make_columns(&[("a", "")])).is_continue());
        assert!(results.row(&[Integer(1)]).is_continue());
        assert!(
            results
                .end(ResultEnd::Failed(SqlError::new("broke")), Duration::ZERO)
                .is_continue()
        );
        assert_eq!(concatenate_chunks(results), expected);
    }
}

#[test]
fn invalid_text_after_rows_are_sent_closes_the_element() {
    let mut results = make_eager_sink(ResponseStyle {
        stored_values: true,
        ..PLAIN_STYLE
    });
    assert!(results.columns(&make_columns(&[("a", "")])).is_continue());
    assert!(results.row(&[Integer(1)]).is_continue());
    assert!(results.row(&[Text(b"\xff")]).is_continue());
    assert!(results.end(ResultEnd::Complete, Duration::ZERO).is_continue());
    assert_eq!(
        concatenate_chunks(results),
        r#"{"results":[{"columns":["a"],"types":["integer"],"values":[[1]],"error":"column a contains text that is not valid UTF-8; cast the column to BLOB, or use a SQL dump"}]}"#
    );
}

#[test]
fn large_row_is_chunked_without_changing_its_json() {
    // A large value is encoded in fixed-size parts. The length of this pattern is odd, so the boundaries between parts
    // fall at every byte position of its multibyte characters.
    let value = ["a<é€😀\u{2028}".as_bytes(), b"\xe2\x80\xff"].concat().repeat(4000);
    let named = [("t", "text"), ("n", ""), ("b", "blob"), ("u", ""), ("e", "blob")];
    let row = [Text(&value), Integer(7), Blob(&value), Blob(&value), Blob(b"")];
    let pretty_arrays = ResponseStyle {
        pretty: true,
        blob_array: true,
        ..ASSOCIATIVE_STYLE
    };
    for style in [PLAIN_STYLE, pretty_arrays] {
        let mut encoder = JsonRowEncoder::new(style, ElementShape::Query, std::time::Instant::now());
        let mut rendered = Vec::new();
        assert!(encoder.columns(&make_columns(&named)).is_continue());
        for _ in 0..2 {
            assert!(encoder.large_row(&row, 3 * value.len()).unwrap().is_continue());
            while encoder.has_full_chunk() {
                let chunk = encoder.take();
                assert!(chunk.len() < 256 * 1024);
                rendered.extend(chunk);
            }
        }
        assert!(encoder.end(ResultEnd::Complete, Duration::ZERO).is_continue());
        rendered.extend(encoder.finish(protocol::rows::ReadEnd::default()).unwrap());
        assert!(rendered == encode_result(style, &named, &[&row, &row]).as_bytes());
    }
}
