//! Tests the parser for conformance scripts.

use super::{Scenario, Script};

const VALID_SCRIPT: &str = "\
# Comment.
flags -fk -http-allow-origin http://a.example

## INSERT returns the rowid
# differs: nothing
@follower
@applied
> POST /db/execute?pretty
> Content-Type: application/json
[\"INSERT\",
 \"twice\"]
< 200
< Content-Type: application/json; charset=utf-8
< !Allow
{
    \"results\": []
}
> GET /nodes
< 503

## Setup: prepare data
> OPTIONS *
< 200
";

#[test]
fn valid_script_is_parsed() {
    let script = Script::parse(VALID_SCRIPT).unwrap();
    assert_eq!(script.flags, ["-fk", "-http-allow-origin", "http://a.example"]);
    assert_eq!(script.cases.len(), 2);
    let case = &script.cases[0];
    assert_eq!((case.line, case.title.as_str()), (4, "INSERT returns the rowid"));
    assert_eq!(case.only, Some(Scenario::Follower));
    assert!(case.waits_for_apply);
    assert!(case.runs_in(Scenario::Follower) && !case.runs_in(Scenario::SingleNode));
    let [first, second] = case.exchanges.as_slice() else {
        panic!("{:?}", case.exchanges)
    };
    assert_eq!(
        (first.method.as_str(), first.target.as_str()),
        ("POST", "/db/execute?pretty")
    );
    assert_eq!(
        first.headers,
        [("Content-Type".to_owned(), "application/json".to_owned())]
    );
    assert_eq!(first.body, "[\"INSERT\",\n \"twice\"]");
    assert_eq!(first.expected.status, 200);
    let kind = "application/json; charset=utf-8".to_owned();
    assert_eq!(
        first.expected.headers,
        [("Content-Type".to_owned(), Some(kind)), ("Allow".to_owned(), None)]
    );
    assert_eq!(first.expected.body, "{\n    \"results\": []\n}");
    assert_eq!(
        (
            second.method.as_str(),
            second.body.as_str(),
            second.expected.body.as_str()
        ),
        ("GET", "", "")
    );
    assert_eq!(script.cases[1].title, "Setup: prepare data");
    assert!(script.cases[1].runs_in(Scenario::SingleNode) && !script.cases[1].runs_in(Scenario::Leaderless));
}

#[test]
fn malformed_script_is_rejected() {
    for (text, expected) in [
        ("", "no test cases"),
        ("# only a comment\n", "no test cases"),
        (
            "flag -fk\n## t\n> GET /\n< 200\n",
            "expected a comment, flags or a test case: flag -fk",
        ),
        ("## \n> GET /\n< 200\n", "a case needs a title"),
        ("## t\n", "a case needs at least one request"),
        (
            "## t\n@leader\n> GET /\n< 200\n",
            "expected a directive or a request: @leader",
        ),
        ("## t\n< 200\n", "expected a directive or a request: < 200"),
        ("## t\n> GET /\n", "a request has no expected response"),
        ("## t\n> GET /\n< 200\n> GET /\n", "a request has no expected response"),
        ("## t\n> GET\n< 200\n", "a request line must be METHOD PATH"),
        ("## t\n> GET db\n< 200\n", "a path must begin with `/`: db"),
        ("## t\n> GET /\n> Content-Type\n< 200\n", "invalid header: Content-Type"),
        ("## t\n> GET /\n< OK\n", "invalid status: OK"),
        ("## t\n> GET /\n< 200\n< Location\n", "invalid header: Location"),
    ] {
        let error = format!("{:#}", Script::parse(text).unwrap_err());
        assert!(error.contains(expected), "{text:?} gives {error:?}, not {expected:?}");
    }
}
