//! Connects the workload clients (`checkers::client`) to the nodes over HTTP. Each client has its own thread, and sends
//! one request at a time.
//!
//! With `--weaken`, this transport deliberately breaks a guarantee that the workload relies on.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use checkers::client::{ClientOperation, WorkloadClient};
use checkers::counts::EventCounts;
use checkers::history::{HistoryRecorder, LogicalTime, Outcome};
use checkers::json::{self, Envelope};
use checkers::rng::SeededRng;
use checkers::transport::{
    AttemptResult, ReadConsistency, ReadResults, StatementResults, TransactionKind, Transport, WriteAttempt,
};
use http_wire::Request;
use protocol::request::{RequestKind, Statement};

use self::connections::{HttpTransport, RESPONSE_TIMEOUT, SERVER_TIMEOUT};
use self::transactions::OpenTransaction;
use crate::arguments::WeakenedGuarantee;
use crate::round::Round;

mod connections;
mod transactions;

const OPERATION_WEIGHTS: &[(u64, ClientOperation)] = &[
    (50, ClientOperation::Write),
    (20, ClientOperation::LinearizableRead),
    (12, ClientOperation::SessionRead),
    (3, ClientOperation::InsertBlob { bytes_max: 200_000 }),
    (1, ClientOperation::Vacuum),
    (10, ClientOperation::EdgeCase),
    (6, ClientOperation::Replay),
    (40, ClientOperation::Register),
    (30, ClientOperation::ListTransaction),
    (25, ClientOperation::InteractiveTransaction),
];

/// Runs random operations as the client `id` until the fault phase ends. The round's initial rows must exist at the log
/// index `initial_index`.
pub fn run(round: &Arc<Round>, id: u64, initial_index: u64) {
    let transport = HttpTransport::new(round.clone(), id);
    let mut client = WorkloadClient::new(
        transport,
        round.seed,
        id,
        round.id_base(),
        round.plan.clients,
        initial_index,
    );
    let mut rng = SeededRng::new(round.seed, &format!("client {id}"));
    while round.is_injecting_faults() {
        let operation = pin!(client.run(rng.weighted(OPERATION_WEIGHTS)));
        let polled = operation.poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_ready(), "the transport must block instead of suspending");
        std::thread::sleep(rng.millis(1, round.plan.think_time_ms_max));
    }
}

impl Transport for HttpTransport {
    type Transaction = OpenTransaction;

    fn history(&self) -> &HistoryRecorder {
        &self.round.history
    }

    fn counts(&self) -> &EventCounts {
        &self.round.suite.counts
    }

    fn next_logical_time(&self) -> LogicalTime {
        self.round.suite.next_timestamp()
    }

    fn log_event(&self, message: &str) {
        self.round.suite.log_event(&format!("c{}", self.id), message);
    }

    fn fail(&self, message: String) {
        self.round.suite.fail(message);
    }

    async fn sleep(&mut self, duration: Duration) {
        std::thread::sleep(duration);
    }

    async fn write(&mut self, attempt: WriteAttempt<'_>) -> AttemptResult {
        match self.round.suite.weakness {
            Some(WeakenedGuarantee::Batches) if attempt.kind == RequestKind::Request => {
                self.send_statements_separately(attempt)
            }
            Some(WeakenedGuarantee::Keys) => self.send_write(WriteAttempt {
                key: None,
                is_resend: false,
                ..attempt
            }),
            Some(WeakenedGuarantee::Batches | WeakenedGuarantee::Reads) | None => self.send_write(attempt),
        }
    }

    async fn read(&mut self, statements: &[Statement], mut consistency: ReadConsistency) -> Option<ReadResults> {
        let is_session_read = matches!(consistency, ReadConsistency::Session { .. });
        if self.round.suite.weakness == Some(WeakenedGuarantee::Reads) && !is_session_read {
            consistency = ReadConsistency::Session { min_index: 0 };
        }
        let node = self.random_node();
        let target = consistency.http_target(SERVER_TIMEOUT);
        let request = Request::post(&target, json::encode_request_body(statements));
        let response = self.connections[node].send(request, RESPONSE_TIMEOUT).ok()?;
        let envelope = Envelope::parse(&response.body).filter(|it| response.status == 200 && it.error.is_none())?;
        let node = self.round.suite.nodes[node].name.clone();
        if let Some(error) = envelope.statement_error() {
            // A statement error is not a violation, because the last result contains an error if the node crashes
            // during a read.
            self.log_event(&format!("a read on {node} failed: {error}"));
            self.counts().add("failed reads");
            return None;
        }
        let rows = envelope.rows();
        Some(ReadResults { node, rows })
    }

    async fn begin(&mut self, kind: TransactionKind, _: u64) -> Option<OpenTransaction> {
        self.begin_transaction(kind)
    }

    async fn execute(
        &mut self,
        open: &mut OpenTransaction,
        statements: Vec<Statement>,
        kind: RequestKind,
    ) -> Option<StatementResults> {
        self.execute_in_transaction(open, &statements, kind)
    }

    async fn commit(&mut self, open: OpenTransaction) -> Outcome {
        self.commit_with_retry(&open)
    }

    async fn abandon(&mut self, open: OpenTransaction) {
        self.abandon_transaction(&open);
    }
}
