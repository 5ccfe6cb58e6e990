//! Tests for parsing valid and malformed responses.

use super::*;

/// Records the calls that it receives.
#[derive(Default)]
struct RecordingSink(Vec<String>);

impl ResultSink for RecordingSink {
    fn begin_table(&mut self, summary: &ResultSummary) -> io::Result<()> {
        self.0.push(format!("head {:?}", summary.columns));
        Ok(())
    }

    fn push_row(&mut self, cells: &[CellValue<'_>]) -> io::Result<()> {
        if cells.first() == Some(&CellValue::Number("13")) {
            return Err(io::Error::other("thirteen"));
        }
        let cells: Vec<_> = cells.iter().map(|cell| cell.to_text("-")).collect();
        self.0.push(cells.join("|"));
        Ok(())
    }

    fn end_result(&mut self, summary: ResultSummary) -> io::Result<()> {
        self.0.push(match summary.error {
            Some(error) => format!("error {error}"),
            None => format!("end {} {}", summary.is_table, summary.rows_affected),
        });
        Ok(())
    }
}

fn parse_and_record(json: &str) -> (Vec<String>, Result<usize, ClientError>) {
    let mut sink = RecordingSink::default();
    let result = parse_response(json.as_bytes(), &mut sink);
    (sink.0, result)
}

#[test]
fn results_arrive_in_order_and_numbers_keep_their_formatting() {
    let (calls, result) = parse_and_record(
        r#"{"results":[{"columns":["a","b"],"types":["real","text"],"values":[[1e+21,"x\"y"],[9223372036854775807,null]]},
            {"last_insert_id":7,"rows_affected":2,"time":0.1},{"columns":["c"],"types":[""]},{}],"time":1}"#,
    );
    assert_eq!(result.unwrap(), 4);
    let expected = [
        r#"head ["a", "b"]"#,
        r#"1e+21|x"y"#,
        "9223372036854775807|-",
        "end true 0",
        "end false 2",
        r#"head ["c"]"#,
        "end true 0",
        "end false 0",
    ];
    assert_eq!(calls, expected);
}

#[test]
fn an_error_after_rows_belongs_to_the_same_result() {
    let (calls, result) = parse_and_record(r#"{"results":[{"columns":["a"],"values":[[1]],"error":"query timeout"}]}"#);
    assert_eq!(
        (calls.last().map(String::as_str), result.unwrap()),
        (Some("error query timeout"), 1)
    );
}

#[test]
fn result_that_repeats_the_request_error_is_not_a_statement_error() {
    let (calls, result) = parse_and_record(r#"{"results":[{"error":"lost"}],"error":"lost","code":"outcome_unknown"}"#);
    assert!(calls.is_empty(), "{calls:?}");
    assert!(matches!(result, Err(ClientError::OutcomeUnknown(text)) if text == "lost"));
    let (calls, result) = parse_and_record(r#"{"results":[{"error":"first"},{},{"error":"last"}]}"#);
    assert_eq!(calls, ["error first", "end false 0", "error last"]);
    assert_eq!(result.unwrap(), 3);
}

#[test]
fn request_errors_and_malformed_responses_fail() {
    let failure = |json| parse_and_record(json).1.unwrap_err();
    assert!(
        matches!(failure(r#"{"results":[],"error":"stale read"}"#), ClientError::Request(text) if text == "stale read")
    );
    assert!(matches!(
        failure(r#"{"results":[{"columns":["a"],"values":[[1],"#),
        ClientError::Json(_)
    ));
    assert!(matches!(
        failure(r#"{"results":[{"columns":["a"],"values":[[13],[1]]}]}"#),
        ClientError::Output(_)
    ));
}

#[test]
fn formats_cells_as_sql_literals() {
    for (json, sql, expected_json) in [
        ("null", "NULL", "null"),
        ("1.5", "1.5", "1.5"),
        (r#""it's\n""#, "'it''s\n'", r#""it's\n""#),
        ("true", "1", "true"),
        ("[0,255]", "X'00FF'", "[0,255]"),
    ] {
        let cell = CellValue::parse(json).unwrap();
        assert_eq!((cell.to_sql().as_ref(), cell.to_json().as_ref()), (sql, expected_json));
    }
}

#[test]
fn response_may_be_split_anywhere() {
    let json = r#" { "results" : [ {"columns":["é"], "values": [ [-1.5e+21, "a\"\u00e9\ud83d\udc08🐈", [1,255], null, true] , [] ],
        "time": 1.25E-3}, {"rows_affected":1234,"values":[]}, {"other":{"a":[-1.5]}} ], "error": null }"#;
    let (expected, result) = parse_and_record(json);
    assert_eq!(
        (expected[1].as_str(), result.unwrap()),
        ("-1.5e+21|a\"é🐈🐈|[1,255]|-|true", 3)
    );
    for at in 1..json.len() {
        let (head, tail) = json.as_bytes().split_at(at);
        let mut sink = RecordingSink::default();
        assert_eq!(parse_response(head.chain(tail), &mut sink).unwrap(), 3, "{at}");
        assert_eq!(sink.0, expected, "{at}");
        assert!(
            matches!(parse_response(head, &mut sink), Err(ClientError::Json(_))),
            "{at}"
        );
    }
}

#[test]
fn row_may_exceed_the_buffer() {
    let text = "x".repeat(1_000_000);
    let (calls, result) = parse_and_record(&format!(r#"{{"results":[{{"values":[["{text}"],[1]]}}]}}"#));
    assert_eq!((&calls[1], calls[2].as_str(), result.unwrap()), (&text, "1", 1));
}
