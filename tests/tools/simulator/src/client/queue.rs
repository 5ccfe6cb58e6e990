//! Sends queued writes over HTTP in the background, to any node, even a node that has just started.
//!
//! A node's write queue must apply each accepted write exactly once, as long as the node's process stays alive. A
//! dropped write fails the run.

use std::sync::Arc;
use std::time::Duration;

use checkers::json::Envelope;

use super::api::{HttpOutcome, INDEX_HEADER};
use super::{SimClient, api};
use crate::corruption::Trust;
use crate::history::{Effect, Outcome, RecordedWrite, WriteId};
use crate::maintenance::ClientPermit;
use crate::network::MachineId;
use crate::workload;
use crate::world::World;

/// Offset added to the client ID for queued writes. Clients never read the rows that have the resulting IDs, so only
/// the check at the end of the run examines those rows.
const CLIENT_ID_OFFSET: u64 = 1_000;

/// Maximum time that a client waits for a queued write.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(12);

/// The request path for queued writes. The server's timeout is slightly shorter than [`QUEUE_TIMEOUT`], and `noleader`
/// makes the server accept the write even without a leader.
const QUEUED_WRITE_PATH: &str = "/db/execute?queue&wait&noleader&timeout=10s";

/// About one client operation in this many is a queued write.
const QUEUED_ONE_IN: u64 = 12;

impl SimClient {
    /// Decides at random whether the next operation is a queued write.
    pub(super) fn should_queue_write(&mut self) -> bool {
        // Skip queued writes in mutation runs, because they would change which seeds detect each mutation.
        self.world.plan.has_all_safeguards && self.queue_rng.one_in(QUEUED_ONE_IN)
    }

    /// Queues an insert at a random node. [`SimClient::run`] waits for the response before it returns.
    pub(super) fn queue_write(&mut self, permit: ClientPermit) {
        let id = WriteId {
            client: CLIENT_ID_OFFSET + self.id,
            sequence: self.queued_write_tasks.len() as u64 + 1,
        };
        let machine = self.queue_rng.index(self.world.machines.len());
        self.queued_write_tasks
            .push(tokio::spawn(send_queued_write(self.world.clone(), id, machine, permit)));
    }
}

async fn send_queued_write(world: Arc<World>, id: WriteId, machine: MachineId, _permit: ClientPermit) {
    let begin = world.trace.next_logical_time();
    let request = api::make_request(QUEUED_WRITE_PATH, &workload::write_statements(id, Effect::Row));
    let trust = Trust::of_cluster(&world);
    let result = api::send_request(&world, machine, &request, QUEUE_TIMEOUT).await;
    let outcome = outcome_from_response(&world, id, result, trust.min(Trust::of_cluster(&world)));
    let line = format!("queued write {}-{}: {outcome:?}", id.client, id.sequence);
    world.trace.record_line(&world.machines[machine].name, line);
    world.history.record_write(RecordedWrite {
        id,
        effect: Effect::Row,
        begin,
        end: world.trace.next_logical_time(),
        outcome,
    });
}

fn outcome_from_response(world: &World, id: WriteId, result: HttpOutcome, trust: Trust) -> Outcome {
    let response = match result {
        HttpOutcome::Response(response) => response,
        HttpOutcome::NotSent => return Outcome::Rejected,
        HttpOutcome::NoResponse => return Outcome::Unknown,
    };
    match (response.status, Envelope::parse(&response.body)) {
        (503, _) => Outcome::Rejected,
        // After `queued_write_dropped`, this write was applied. The client of the dropped write checks the reason.
        (200, Some(envelope))
            if envelope.error.is_none() || envelope.code.as_deref() == Some("queued_write_dropped") =>
        {
            world.counts.add("queued writes done");
            let index = response.headers.get(INDEX_HEADER);
            Outcome::Acknowledged {
                index: index.and_then(|index| index.parse().ok()).unwrap_or(0),
                value: None,
            }
        }
        // The server could not determine the outcome, because it is shutting down or had no leader for a long time.
        (200, Some(envelope)) if envelope.code.as_deref() == Some("outcome_unknown") => Outcome::Unknown,
        // A resend of the batch has found its key, but no longer its results.
        (200, Some(envelope)) if envelope.code.as_deref() == Some("reply_not_kept") => Outcome::Unknown,
        // By coincidence, two processes were killed while they were executing this write. The cluster then assumes that
        // the write caused the crashes, and rejects it.
        (200, Some(envelope))
            if envelope
                .error
                .as_ref()
                .is_some_and(|error| error.contains("crashed the server twice")) =>
        {
            Outcome::Rejected
        }
        (408, _) => Outcome::Unknown,
        _ if trust != Trust::Full => Outcome::Unknown,
        _ => {
            world.fail(format!(
                "queued write {}-{} was dropped: {response}",
                id.client, id.sequence
            ));
            Outcome::Unknown
        }
    }
}
