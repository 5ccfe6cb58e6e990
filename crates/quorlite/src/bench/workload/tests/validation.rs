//! Tests response validation.

use super::super::*;

fn validate_body(expected: ExpectedResponse, body: &str) -> Result<(), BenchFailure> {
    validate_response(expected, 200, body.as_bytes())
}

fn point_read_response(key: u64) -> String {
    let value = String::from_utf8(value_for_key(key).to_vec()).unwrap();
    format!(r#"{{"results":[{{"columns":["v"],"types":["text"],"values":[["{value}"]]}}],"time":0.1}}"#)
}

fn table_scan_response(ids: &[u64]) -> String {
    let row = |id: &u64| {
        format!(
            r#"[{id},"{}",1.25,17,"x"]"#,
            std::str::from_utf8(&value_for_key(*id)[..16]).unwrap()
        )
    };
    let rows: Vec<String> = ids.iter().map(row).collect();
    format!(r#"{{"results":[{{"columns":["id"],"values":[{}]}}]}}"#, rows.join(","))
}

#[test]
fn correct_responses_are_accepted() {
    let one = r#"{"results":[{"last_insert_id":7,"rows_affected":1}],"raft_index":9}"#;
    let two = r#"{"results":[{"rows_affected":1},{"last_insert_id":8,"rows_affected":1}]}"#;
    assert_eq!(validate_body(ExpectedResponse::Written { rows: 1 }, one), Ok(()));
    assert_eq!(validate_body(ExpectedResponse::Written { rows: 2 }, two), Ok(()));
    assert_eq!(
        validate_body(
            ExpectedResponse::Queued,
            r#"{"results":[],"sequence_number":1653314298877648934}"#
        ),
        Ok(())
    );
    assert_eq!(
        validate_body(ExpectedResponse::ValueOf { key: 5 }, &point_read_response(5)),
        Ok(())
    );
    assert_eq!(
        validate_body(ExpectedResponse::BigRows { rows: 3 }, &table_scan_response(&[1, 2, 3])),
        Ok(())
    );
    assert_eq!(validate_body(ExpectedResponse::Success, r#"{"results":[{}]}"#), Ok(()));
}

#[test]
fn success_responses_with_incorrect_content_are_rejected() {
    for (expected, body) in [
        (ExpectedResponse::Written { rows: 1 }, r#"{"results":[]}"#.to_owned()),
        (ExpectedResponse::Written { rows: 1 }, r#"{"results":[{}]}"#.to_owned()),
        (
            ExpectedResponse::Written { rows: 2 },
            r#"{"results":[{"rows_affected":1}]}"#.to_owned(),
        ),
        (
            ExpectedResponse::Written { rows: 1 },
            r#"{"results":[{"rows_affected":2}]}"#.to_owned(),
        ),
        (ExpectedResponse::Written { rows: 1 }, "OK".to_owned()),
        (ExpectedResponse::Queued, r#"{"results":[]}"#.to_owned()),
        (ExpectedResponse::ValueOf { key: 5 }, point_read_response(6)),
        (
            ExpectedResponse::ValueOf { key: 5 },
            r#"{"results":[{"columns":["v"],"types":["text"]}]}"#.to_owned(),
        ),
        (ExpectedResponse::BigRows { rows: 3 }, table_scan_response(&[1, 2])),
        (ExpectedResponse::BigRows { rows: 3 }, table_scan_response(&[1, 3, 2])),
        (
            ExpectedResponse::BigRows { rows: 3 },
            table_scan_response(&[1, 2, 3]).replace("1.25,17,", "1.25,"),
        ),
        (ExpectedResponse::Success, String::new()),
    ] {
        let result = validate_body(expected, &body);
        assert!(
            matches!(result, Err(BenchFailure::Incorrect(_))),
            "{expected:?} {body}: {result:?}"
        );
    }
}

#[test]
fn server_errors_are_distinct_from_incorrect_responses() {
    let expected = ExpectedResponse::Written { rows: 1 };
    let statement = validate_body(expected, r#"{"results":[{"error":"no such table: t"}]}"#);
    assert_eq!(statement, Err(BenchFailure::Statement("no such table: t".to_owned())));
    let request = validate_body(expected, r#"{"results":[],"error":"leadership lost"}"#);
    assert_eq!(request, Err(BenchFailure::Request("leadership lost".to_owned())));
    let status = validate_response(expected, 503, b"leader not found\n");
    assert_eq!(
        status,
        Err(BenchFailure::Status {
            status: 503,
            text: "leader not found".to_owned()
        })
    );
    let read = validate_body(
        ExpectedResponse::ValueOf { key: 1 },
        r#"{"results":[{"error":"interrupted"}]}"#,
    );
    assert_eq!(read, Err(BenchFailure::Statement("interrupted".to_owned())));
}

#[test]
fn each_count_must_be_a_single_integer() {
    let body = br#"{"results":[{"columns":["count(*)"],"types":["integer"],"values":[[12]]},{"values":[[0]]}]}"#;
    assert_eq!(parse_counts(200, body), Ok(vec![12, 0]));
    assert!(matches!(
        parse_counts(200, br#"{"results":[{"values":[[1],[2]]}]}"#),
        Err(BenchFailure::Incorrect(_))
    ));
    assert!(matches!(
        parse_counts(200, br#"{"results":[{"columns":["x"]}]}"#),
        Err(BenchFailure::Incorrect(_))
    ));
    assert!(matches!(
        parse_counts(401, b""),
        Err(BenchFailure::Status { status: 401, .. })
    ));
}
