//! Tests that an event stream resumes at the correct position after it is interrupted at any byte.

use super::*;

/// Truncates the stream of `events` at every possible byte offset, and checks which events are forwarded and where the
/// feed resumes. Each event is paired with the ID from which the feed resumes after that event, or with `None` if the
/// feed cannot be resumed there.
fn check_truncation_at_every_byte(content_type: &'static str, events: &[(&str, Option<&str>)]) {
    let text: String = events.iter().map(|(event, _)| *event).collect();
    let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static(content_type))]);
    for (cut, chunk_bytes) in (0..=text.len()).flat_map(|cut| [(cut, 1), (cut, 7), (cut, 1000)]) {
        let mut splitter = EventSplitter::for_response(&headers).unwrap();
        let chunks = text.as_bytes()[..cut].chunks(chunk_bytes);
        let passed_on: Vec<u8> = chunks.flat_map(|chunk| splitter.push(chunk)).collect();
        let mut expected = String::new();
        let mut expected_id = Some("");
        for (event, id) in events {
            if expected.len() + event.len() > cut {
                break;
            }
            expected.push_str(event);
            expected_id = *id;
        }
        let (mut request, ()) = hyper::Request::get("/db/changes").body(()).unwrap().into_parts();
        let can_resume = splitter.prepare_to_resume(&mut request);
        let id = request
            .headers
            .get("last-event-id")
            .map_or("", |id| id.to_str().unwrap());
        assert_eq!(String::from_utf8(passed_on).unwrap(), expected, "cut at {cut}");
        assert_eq!(
            can_resume.then_some(id),
            expected_id,
            "cut at {cut}, chunks of {chunk_bytes}"
        );
        assert!(splitter.partial.is_empty());
    }
}

#[test]
fn server_sent_events_resume_after_the_last_complete_write() {
    check_truncation_at_every_byte(
        "text/event-stream",
        &[
            ("retry: 1000\nid: a-1\n\n", Some("a-1")),
            ("id: a-2\ndata: {\"index\":2}\n\n", Some("a-2")),
            ("data: {\"index\":3,\"part\":1}\n\n", None),
            ("id: a-3\ndata: {\"index\":3,\"part\":2}\n\n", Some("a-3")),
            ("retry: 1000\n\n", Some("a-3")),
        ],
    );
}

#[test]
fn json_lines_resume_after_the_last_complete_write() {
    check_truncation_at_every_byte(
        "application/jsonl",
        &[
            ("{\"id\":\"a-1\",\"through\":1}\n", Some("a-1")),
            ("{\"index\":2,\"part\":1,\"changes\":[{\"id\":\"row\"}]}\n", None),
            ("{\"index\":2,\"part\":2,\"id\":\"a-2\"}\n", Some("a-2")),
            ("\n", Some("a-2")),
        ],
    );
}
