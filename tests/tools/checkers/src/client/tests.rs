//! Tests how the client retries writes and records their outcomes, with a transport that returns scripted results.

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use protocol::request::{RequestKind, Statement};
use serde_json::json;

use super::{ClientOperation, WorkloadClient};
use crate::counts::EventCounts;
use crate::history::{Effect, HistoryRecorder, Outcome};
use crate::identifiers::LogicalTime;
use crate::linearizability::RegisterAction;
use crate::lists::{ListStep, ObservedOutcome};
use crate::transport::AttemptResult::{self, Rejected, Unknown};
use crate::transport::{ReadConsistency, ReadResults, StatementResults, TransactionKind, Transport, WriteAttempt};
use crate::workload::IdBase;

const UNTRUSTED: AttemptResult = AttemptResult::Untrusted {
    index: 7,
    has_error: false,
};

/// Returns the scripted results in order, and then rejects every write. Reads return no results, and every statement of
/// a transaction fails.
#[derive(Default)]
struct ScriptedTransport {
    script: VecDeque<AttemptResult>,
    /// Whether each attempt was marked as a resend.
    resends: Vec<bool>,
    history: HistoryRecorder,
    counts: EventCounts,
    failures: Mutex<Vec<String>>,
}

impl Transport for ScriptedTransport {
    type Transaction = ();

    fn history(&self) -> &HistoryRecorder {
        &self.history
    }

    fn counts(&self) -> &EventCounts {
        &self.counts
    }

    fn next_logical_time(&self) -> LogicalTime {
        0
    }

    fn log_event(&self, _: &str) {}

    fn fail(&self, message: String) {
        self.failures.lock().push(message);
    }

    async fn sleep(&mut self, _: Duration) {}

    async fn write(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        self.resends.push(attempt.is_resend);
        self.script.pop_front().unwrap_or(Rejected)
    }

    async fn read(&mut self, _: &[Statement], _: ReadConsistency) -> Option<ReadResults> {
        Some(ReadResults {
            node: "n1".to_owned(),
            rows: Vec::new(),
        })
    }

    async fn begin(&mut self, _: TransactionKind, _: u64) -> Option<()> {
        Some(())
    }

    async fn execute(&mut self, (): &mut (), _: Vec<Statement>, _: RequestKind) -> Option<StatementResults> {
        Some(error_results())
    }

    async fn commit(&mut self, (): ()) -> Outcome {
        unreachable!("a transaction must not commit after an error")
    }

    async fn abandon(&mut self, (): ()) {}
}

fn make_client(script: &[AttemptResult]) -> WorkloadClient<ScriptedTransport> {
    let transport = ScriptedTransport {
        script: script.iter().cloned().collect(),
        ..ScriptedTransport::default()
    };
    WorkloadClient::new(transport, 1, 1, IdBase::default(), 1, 0)
}

fn complete<R>(future: impl Future<Output = R>) -> R {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        std::task::Poll::Ready(result) => result,
        std::task::Poll::Pending => unreachable!("the transport never waits"),
    }
}

fn error_results() -> StatementResults {
    StatementResults {
        rows: Vec::new(),
        error: Some("failed".to_owned()),
    }
}

fn failed() -> AttemptResult {
    AttemptResult::Completed {
        index: 7,
        results: error_results(),
    }
}

fn returned(values: &[i64]) -> AttemptResult {
    let rows = vec![values.iter().map(|value| vec![json!(value)]).collect()];
    AttemptResult::Completed {
        index: 7,
        results: StatementResults { rows, error: None },
    }
}

#[test]
fn outcome_is_unknown_only_if_an_attempt_may_have_taken_effect() {
    let acknowledged = |value| Outcome::Acknowledged { index: 7, value };
    for (key, effect, script, expected) in [
        (None, Effect::Row, vec![Rejected, returned(&[3])], acknowledged(Some(3))),
        (None, Effect::Row, vec![Rejected], Outcome::Rejected),
        (None, Effect::Row, vec![failed(), returned(&[3])], Outcome::Rejected),
        (None, Effect::Row, vec![Unknown, returned(&[3])], Outcome::Unknown),
        (
            Some("k"),
            Effect::Row,
            vec![Unknown, returned(&[3])],
            acknowledged(Some(3)),
        ),
        (Some("k"), Effect::Row, vec![Unknown, Rejected], Outcome::Unknown),
        (Some("k"), Effect::Row, vec![Unknown, failed()], Outcome::Unknown),
        (Some("k"), Effect::Failing, vec![Unknown, failed()], Outcome::Rejected),
        (None, Effect::Row, vec![UNTRUSTED], acknowledged(None)),
        (None, Effect::Failing, vec![UNTRUSTED], Outcome::Unknown),
    ] {
        let sent = complete(make_client(&script).send_with_retries(&[], RequestKind::Execute, key));
        assert_eq!(sent.outcome(effect), expected, "{key:?} {effect:?} {script:?}");
    }
}

#[test]
fn every_attempt_after_an_unknown_outcome_is_a_resend() {
    let mut client = make_client(&[Rejected, Unknown, Rejected, returned(&[])]);
    complete(client.send_with_retries(&[], RequestKind::Execute, Some("k")));
    assert_eq!(client.transport.resends, [false, false, true, true]);
}

#[test]
fn replay_must_return_the_original_value() {
    for (result, violations) in [(returned(&[3]), 0), (Unknown, 0), (returned(&[4]), 1), (failed(), 1)] {
        let mut client = make_client(&[result]);
        let id = client.next_write_id();
        client
            .keyed_writes
            .push((id, Effect::Increment { counter: 1 }, Some(3)));
        complete(client.run(ClientOperation::Replay));
        assert_eq!(client.transport.failures.lock().len(), violations);
    }
}

#[test]
fn compare_and_set_has_a_result_only_if_the_response_is_trusted() {
    let action = |succeeded| RegisterAction::CompareAndSet {
        from: 0,
        to: 1,
        succeeded,
    };
    for (result, expected) in [
        (returned(&[1]), Some((action(Some(true)), true))),
        (returned(&[]), Some((action(Some(false)), true))),
        (UNTRUSTED, Some((action(None), false))),
        (failed(), None),
    ] {
        let mut client = make_client(&[result]);
        let id = client.next_write_id();
        complete(client.write_register(id, 1, action(None)));
        let recorded = client.transport.history.snapshot().operations.pop();
        assert_eq!(recorded.map(|it| (it.action, it.end.is_some())), expected);
    }
}

#[test]
fn missing_result_of_a_committed_list_read_is_recorded_as_an_invalid_list() {
    let read = |seen| ListStep::Read { list: 1, seen };
    for (result, outcome, seen) in [
        (returned(&[]), ObservedOutcome::Committed, Some(vec![i64::MIN])),
        (UNTRUSTED, ObservedOutcome::Unknown, None),
        (failed(), ObservedOutcome::Rejected, None),
    ] {
        let mut client = make_client(&[result]);
        complete(client.write_lists(vec![ListStep::Append { list: 1, value: 1 }, read(None)]));
        let recorded = &client.transport.history.snapshot().transactions[0];
        assert_eq!((recorded.outcome, &recorded.steps[1]), (outcome, &read(seen)));
    }
}

#[test]
fn missing_read_results_and_unexpected_errors_are_violations() {
    for operation in [
        ClientOperation::SessionRead,
        ClientOperation::InteractiveTransaction,
        ClientOperation::Vacuum,
    ] {
        let mut client = make_client(&[failed()]);
        complete(client.run(operation));
        assert!(!client.transport.failures.lock().is_empty(), "{operation:?}");
    }
}
