//! Tests that the response checker detects each kind of mismatch.

use http_wire::Response;

use super::check_response_matches;
use super::pattern::Placeholders;
use super::script::Script;

const EXAMPLE_SCRIPT: &str = "\
## Example case
> GET /
< 200
< Content-Type: application/json; charset=utf-8
< !Allow
{\"results\":[{\"last_insert_id\":<int>}]}
";

fn check_response(status: u16, headers: &[(&str, &str)], body: &str) -> Result<(), String> {
    let script = Script::parse(EXAMPLE_SCRIPT).unwrap();
    let mut response = Response::new(status, body);
    for (name, value) in headers {
        response = response.with_header(name, value);
    }
    check_response_matches(&script.cases[0].exchanges[0], &response, &Placeholders::new())
        .map_err(|error| format!("{error:#}"))
}

const JSON_CONTENT_TYPE: (&str, &str) = ("content-type", "application/json; charset=utf-8");
const MATCHING_BODY: &str = r#"{"results":[{"last_insert_id":7}]}"#;

#[test]
fn expected_response_passes() {
    check_response(200, &[JSON_CONTENT_TYPE], MATCHING_BODY).unwrap();
    check_response(200, &[("X-Other", "1"), JSON_CONTENT_TYPE], MATCHING_BODY).unwrap();
}

#[test]
fn mismatch_is_reported_with_its_cause() {
    for (status, headers, body, expected) in [
        (
            201,
            vec![JSON_CONTENT_TYPE],
            MATCHING_BODY,
            "got status 201, expected 200",
        ),
        (200, vec![], MATCHING_BODY, "header Content-Type: got None"),
        (
            200,
            vec![("Content-Type", "application/json")],
            MATCHING_BODY,
            "header Content-Type: got Some",
        ),
        (
            200,
            vec![JSON_CONTENT_TYPE, ("Allow", "GET")],
            MATCHING_BODY,
            "header Allow: got Some",
        ),
        (200, vec![JSON_CONTENT_TYPE], "", "wanted"),
        (
            200,
            vec![JSON_CONTENT_TYPE],
            r#"{"results":[{"last_insert_id":7}]} "#,
            "wanted",
        ),
        (
            200,
            vec![JSON_CONTENT_TYPE],
            r#"{"results":[{"last_insert_id":"7"}]}"#,
            "wanted",
        ),
        (
            200,
            vec![JSON_CONTENT_TYPE],
            r#"{"results":[{"last_insert_id":7,"rows_affected":1}]}"#,
            "wanted",
        ),
    ] {
        let error = check_response(status, &headers, body).unwrap_err();
        assert!(
            error.contains(expected),
            "{status} {headers:?} {body:?} gives {error:?}, not {expected:?}"
        );
    }
}
