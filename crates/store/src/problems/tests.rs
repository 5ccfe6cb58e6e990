//! Tests the delays, the watchdog, the events and the redaction of the problem list.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::advance;

use crate::environment::tests::FrozenClock;
use crate::problems::list::{INCIDENT_DURATION, Problem};
use crate::problems::{Finding, ProblemKind, ProblemList};
use crate::state::NodeState;

const KIND: ProblemKind = ProblemKind::ArchiveFailing;
const SECOND: Duration = Duration::from_secs(1);

pub(crate) fn make_list() -> ProblemList {
    ProblemList::new("a", Arc::new(NodeState::new(Arc::new(FrozenClock))))
}

fn list_descriptions(list: &ProblemList) -> Vec<String> {
    list.list().into_iter().map(|problem| problem.description).collect()
}

#[tokio::test(start_paused = true)]
async fn attempt_is_reported_only_while_it_makes_no_progress() {
    let list = make_list();
    let watchdog = list.add_watchdog(KIND, "upload");
    watchdog.start();
    for _ in 0..3 {
        advance(KIND.delay() - SECOND).await;
        assert_eq!(list.list(), []);
        watchdog.record_progress();
    }
    advance(KIND.delay()).await;
    assert_eq!(list_descriptions(&list), ["upload makes no progress"]);
    watchdog.record_progress();
    assert_eq!(list.list(), []);

    let canceled = tokio::time::timeout(SECOND, watchdog.watch(std::future::pending::<Result<(), String>>()));
    assert!(canceled.await.is_err());
    advance(KIND.delay()).await;
    assert_eq!(list.list(), []);
}

#[tokio::test(start_paused = true)]
async fn long_step_extends_the_delay_until_it_ends() {
    let list = make_list();
    let watchdog = list.add_watchdog(KIND, "upload");
    watchdog.start();
    watchdog.begin_step(2 * KIND.delay());
    advance(2 * KIND.delay() - SECOND).await;
    assert_eq!(list.list(), []);
    advance(SECOND).await;
    assert_eq!(list_descriptions(&list), ["upload makes no progress"]);

    watchdog.record_progress();
    advance(KIND.delay()).await;
    assert_eq!(list_descriptions(&list), ["upload makes no progress"]);

    watchdog.begin_step(2 * KIND.delay());
    watchdog.record_failure("403");
    advance(KIND.delay()).await;
    assert_eq!(list_descriptions(&list), ["upload failed: 403"]);
}

#[tokio::test(start_paused = true)]
async fn failures_are_reported_until_an_attempt_succeeds() {
    let list = make_list();
    let watchdog = list.add_watchdog(KIND, "upload");
    for attempt in 0..2 {
        assert_eq!(list.list(), []);
        watchdog.start();
        watchdog.record_progress();
        watchdog.record_failure(attempt);
        advance(KIND.delay() / 2).await;
    }
    watchdog.start();
    assert_eq!(list_descriptions(&list), ["upload failed: 1"]);
    watchdog.watch(async { Ok::<(), String>(()) }).await.unwrap();
    assert_eq!(list.list(), []);
}

#[tokio::test(start_paused = true)]
async fn start_and_end_are_published_once() {
    let state = Arc::new(NodeState::new(Arc::new(FrozenClock)));
    let list = ProblemList::new("a", state.clone());
    let reporter = list.add_reporter();
    for second in 0..2 * KIND.delay().as_secs() {
        reporter.report([Finding::new(KIND, second.to_string())]);
        list.publish_changes();
        advance(SECOND).await;
    }
    drop(reporter);
    list.publish_changes();
    let events = state.events.list().into_iter();
    assert_eq!(
        Vec::from_iter(events.map(|event| format!("{} / {}", event.summary, event.detail))),
        [
            "a: log archiving is failing (archive_failing) / 20",
            "a: problem ended (archive_failing) / "
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn incident_expires_after_its_last_occurrence() {
    let list = make_list();
    for description in ["first", "second"] {
        list.report_incident(Finding::new(ProblemKind::Panic, description));
        advance(INCIDENT_DURATION - SECOND).await;
        assert_eq!(list_descriptions(&list), [description]);
    }
    advance(SECOND).await;
    assert_eq!(list.list(), []);
}

#[test]
fn secrets_in_urls_are_removed() {
    let problem = Problem::new(ProblemKind::Panic, "n1", 0, "GET https://me:pass@host/db?sig=x\nfailed");
    assert_eq!(problem.description, "GET https://[redacted]@host/db?[redacted] failed");
}
