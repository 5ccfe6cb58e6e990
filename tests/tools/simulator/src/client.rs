//! Runs the mixed workload: each client sends requests in sequence, to any node, and records the outcomes in the
//! history that the checkers validate.
//!
//! A client never receives a response from a crashed process, so a request that was in flight during a crash has an
//! unknown outcome. A write that was reported as definitely rejected is sent again. If the write had actually been
//! applied, its row is inserted twice and the checkers report the duplicate (invariant D9).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use protocol::request::ReadLevel;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, OutcomeKind, RequestKind, Statement, Value, WriteReply};
use store::Error;
use store::node::ReadRequest;
use tokio::task::JoinHandle;

use crate::history::{Effect, LogicalTime, Outcome, RecordedRead, RecordedWrite, WriteId};
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::workload::{self, IdBase};
use crate::world::World;
use crate::{edge_cases, sql};

pub mod api;
mod interactive;
mod interrupted;
mod lists;
mod queue;
mod registers;

/// Maximum time that a client waits for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// Maximum number of attempts per write.
const ATTEMPTS_MAX: u64 = 12;

/// The `(kind, is_atomic)` pair that most writes use: an atomic `/db/execute` request.
const ATOMIC_EXECUTE_MODE: (RequestKind, bool) = (RequestKind::Execute, true);

/// A client of the mixed workload, which is the simulator's default workload. The client uses a separate RNG per
/// feature (e.g. queued writes), so that adding a feature does not change the other random choices that are made for a
/// given seed.
pub struct SimClient {
    world: Arc<World>,
    rng: SeededRng,
    http_rng: SeededRng,
    queue_rng: SeededRng,
    interactive_rng: SeededRng,
    /// Number of interactive transactions started.
    interactive_transactions_started: u64,
    /// The tasks that wait for this client's queued writes.
    queued_write_tasks: Vec<JoinHandle<()>>,
    id: u64,
    sequence: u64,
    /// The machine where the client last found the leader.
    leader_hint: MachineId,
    /// The highest log index that this client has observed.
    seen_index: u64,
    /// Acknowledged writes that had an idempotency key. The client resends some of them later.
    keyed_writes: Vec<RecordedWrite>,
    /// The value that the client last saw in each register.
    register_values: BTreeMap<u64, i64>,
    /// Number of list-append transactions so far.
    list_transaction_count: u64,
    /// Whether the last response came from a leader whose database may be corrupt.
    is_reply_untrusted: bool,
    /// Whether an earlier attempt of the write that is being sent has an unknown outcome.
    is_resending: bool,
}

/// The result of one attempt to send a write.
enum AttemptResult {
    Done(WriteReply),
    /// The write is committed, but the reply may be wrong because the leader's database may be corrupt.
    Untrusted(WriteReply),
    Rejected,
    Unknown,
}

/// The result of all attempts to send one write.
enum RetryResult {
    /// The write received a reply. `is_certain` is true if no earlier attempt had an unknown outcome.
    Done {
        reply: WriteReply,
        is_certain: bool,
    },
    /// The write received a reply that may be wrong, because the leader's database may be corrupt. See
    /// [`AttemptResult::Untrusted`].
    Untrusted(WriteReply),
    Rejected,
    Unknown,
}

impl SimClient {
    /// Creates the client with the given `id`.
    pub fn new(world: Arc<World>, id: u64) -> SimClient {
        let rng = SeededRng::new(world.plan.seed, &format!("client {id}"));
        let http_rng = SeededRng::new(world.plan.seed, &format!("client {id} over HTTP"));
        let queue_rng = SeededRng::new(world.plan.seed, &format!("client {id} queues"));
        let interactive_rng = SeededRng::new(world.plan.seed, &format!("client {id} in sessions"));
        let seen_index = world.schema_index();
        SimClient {
            world,
            rng,
            http_rng,
            queue_rng,
            interactive_rng,
            interactive_transactions_started: 0,
            queued_write_tasks: Vec::new(),
            id,
            sequence: 0,
            leader_hint: 0,
            seen_index,
            keyed_writes: Vec::new(),
            register_values: BTreeMap::new(),
            list_transaction_count: 0,
            is_reply_untrusted: false,
            is_resending: false,
        }
    }

    /// Runs operations until the fault phase ends, then waits for the client's queued writes.
    pub async fn run(mut self) {
        while let Some(permit) = self.world.client_permit().await {
            if self.should_queue_write() {
                self.queue_write(permit);
                continue;
            }
            if self.should_run_interactive_transaction() {
                self.run_interactive_transaction().await;
                drop(permit);
                continue;
            }
            match self.rng.weighted(&[
                (50, 0),
                (22, 1),
                (10, 2),
                (5, 3),
                (1, 4),
                (12, 5),
                (6, 6),
                (30, 7),
                (20, 8),
                (4, 9),
            ]) {
                0 => self.run_write().await,
                1 => self.run_read(true).await,
                2 => self.run_read(false).await,
                3 => self.grow_database().await,
                4 => self.run_vacuum().await,
                6 => self.resend_keyed_write().await,
                7 => self.run_register_operation().await,
                8 => self.run_list_transaction().await,
                9 => self.run_interrupted_write().await,
                _ => self.send_edge_case_request().await,
            }
            drop(permit);
            let pause = self.rng.millis(1, self.world.plan.think_time_max_ms);
            self.world.sleep_scaled(pause).await;
        }
        for queued in self.queued_write_tasks {
            if let Err(error) = queued.await {
                self.world.fail(format!("a queued write task failed: {error}"));
            }
        }
    }

    async fn run_write(&mut self) {
        self.sequence += 1;
        let id = WriteId {
            client: self.id,
            sequence: self.sequence,
        };
        let effect = IdBase::default().random_effect(&mut self.rng);
        let key = self.rng.one_in(3).then(|| make_idempotency_key(id));
        let is_keyed = key.is_some();
        let begin = self.world.trace.next_logical_time();
        let outcome = self
            .send_write(workload::write_statements(id, effect), key, effect)
            .await;
        let end = self.world.trace.next_logical_time();
        if let Outcome::Acknowledged { index, .. } = outcome {
            self.seen_index = self.seen_index.max(index);
            self.world.counts.add("acknowledged");
        }
        let summary = match outcome {
            Outcome::Acknowledged {
                index,
                value: Some(value),
            } => format!("acknowledged at {index}, value {value}"),
            Outcome::Acknowledged { index, value: None } => format!("acknowledged at {index}"),
            Outcome::Rejected => "rejected".to_owned(),
            Outcome::Unknown => "unknown".to_owned(),
        };
        let keyed = if is_keyed { " with key" } else { "" };
        let line = format!("write {}-{} {effect:?}{keyed}: {summary}", id.client, id.sequence);
        self.world.trace.record_line(&format!("c{}", self.id), line);
        let write = RecordedWrite {
            id,
            effect,
            begin,
            end,
            outcome,
        };
        if is_keyed && matches!(outcome, Outcome::Acknowledged { .. }) && !self.is_reply_untrusted {
            self.keyed_writes.push(write.clone());
        }
        self.world.history.record_write(write);
    }

    /// Resends an acknowledged write with its idempotency key. The node must return the original reply and must not
    /// apply the write again.
    async fn resend_keyed_write(&mut self) {
        if self.keyed_writes.is_empty() {
            return;
        }
        let RecordedWrite {
            id, effect, outcome, ..
        } = self.rng.pick(&self.keyed_writes).clone();
        let again = self.attempt_write(
            self.leader_hint,
            workload::write_statements(id, effect),
            ATOMIC_EXECUTE_MODE,
            Some(make_idempotency_key(id)),
        );
        let AttemptResult::Done(reply) = again.await else {
            return;
        };
        self.world.counts.add("idempotency keys replayed");
        let value = |outcome| match outcome {
            Outcome::Acknowledged { value, .. } => Some(value),
            Outcome::Rejected | Outcome::Unknown => None,
        };
        let retried = self::outcome_from_reply(&reply, effect, true);
        if value(retried) != value(outcome) {
            self.world.fail(format!(
                "write {}-{} returned {outcome:?}, but a retry with the same key returned {retried:?}",
                id.client, id.sequence
            ));
        }
    }

    /// Sends a write with retries, and returns its outcome for the history.
    async fn send_write(&mut self, statements: Vec<Statement>, key: Option<IdempotencyKey>, effect: Effect) -> Outcome {
        match self.send_with_retries(statements, RequestKind::Execute, key).await {
            RetryResult::Done { reply, is_certain } => outcome_from_reply(&reply, effect, is_certain),
            RetryResult::Untrusted(reply) => untrusted_outcome(&reply, effect),
            RetryResult::Rejected => Outcome::Rejected,
            RetryResult::Unknown => Outcome::Unknown,
        }
    }

    /// Retries a write until it receives a reply or `ATTEMPTS_MAX` attempts have been made. After an attempt with an
    /// unknown outcome, the write is retried only if it has an idempotency key.
    async fn send_with_retries(
        &mut self,
        statements: Vec<Statement>,
        kind: RequestKind,
        key: Option<IdempotencyKey>,
    ) -> RetryResult {
        let mut is_certain = true;
        self.is_reply_untrusted = false;
        for attempt in 0..ATTEMPTS_MAX {
            let machine = if attempt == 0 && !self.rng.one_in(10) {
                self.leader_hint
            } else {
                self.pick_machine()
            };
            self.is_resending = !is_certain;
            let sent = self
                .attempt_write(machine, statements.clone(), (kind, true), key.clone())
                .await;
            self.is_resending = false;
            match sent {
                AttemptResult::Done(reply) => return RetryResult::Done { reply, is_certain },
                AttemptResult::Untrusted(reply) => {
                    self.is_reply_untrusted = true;
                    return RetryResult::Untrusted(reply);
                }
                AttemptResult::Rejected => {
                    let pause = self.rng.millis(5, 150);
                    tokio::time::sleep(pause).await;
                }
                AttemptResult::Unknown if key.is_none() => return RetryResult::Unknown,
                // The idempotency key makes a retry safe, whether or not this attempt took effect.
                AttemptResult::Unknown => is_certain = false,
            }
        }
        if is_certain {
            RetryResult::Rejected
        } else {
            RetryResult::Unknown
        }
    }

    async fn attempt_write(
        &mut self,
        machine: MachineId,
        statements: Vec<Statement>,
        (kind, is_atomic): (RequestKind, bool),
        key: Option<IdempotencyKey>,
    ) -> AttemptResult {
        let key = key.map(|key| api::with_body_hash(key, &statements));
        if self.http_rng.one_in(3) {
            return self.attempt_write_over_http(&statements, (kind, is_atomic), key).await;
        }
        let Some(running) = self.world.machines[machine].running() else {
            return AttemptResult::Rejected;
        };
        let RunningNode { process, node, .. } = running;
        self.world.machines[machine].wait_unpaused().await;
        let may_be_corrupt = self.world.machines[machine].may_be_corrupt();
        let mut write = node.stamp(statements, kind, is_atomic);
        write.key = key;
        let result = tokio::select! {
            biased;
            _ = process.crashed() => return AttemptResult::Unknown,
            result = node.write(write, REQUEST_TIMEOUT) => result,
        };
        self.world.machines[machine].wait_unpaused().await;
        if !process.is_alive() {
            return AttemptResult::Unknown;
        }
        match result {
            // A resend over HTTP has failed, and has made sure that no attempt takes effect.
            Ok(reply) if reply.outcome() == protocol::request::ReplyOutcome::Aborted => AttemptResult::Rejected,
            Ok(reply) => {
                self.leader_hint = machine;
                if may_be_corrupt || self.world.machines[machine].may_be_corrupt() {
                    self.world.counts.add("responses from suspect nodes");
                    AttemptResult::Untrusted(reply)
                } else {
                    AttemptResult::Done(reply)
                }
            }
            Err(Error::NotLeader { leader }) => {
                if let Some(leader) = leader {
                    self.leader_hint = self.world.machine_at(&leader.address).unwrap_or(self.leader_hint);
                }
                AttemptResult::Rejected
            }
            Err(error) if is_definite_rejection(&error) => AttemptResult::Rejected,
            Err(_) => AttemptResult::Unknown,
        }
    }

    fn pick_machine(&mut self) -> MachineId {
        if self.rng.one_in(2) {
            self.leader_hint
        } else {
            self.rng.index(self.world.machines.len())
        }
    }

    /// Reads one client's rows from a random node. If `is_linearizable` is true, the rows of a random client are read.
    /// Otherwise, this client reads its own rows and sets `min_index`, so that it must see its own writes (a session
    /// read).
    async fn run_read(&mut self, is_linearizable: bool) {
        let machine = self.rng.index(self.world.machines.len());
        let client = if is_linearizable {
            self.rng.between(1, self.world.plan.clients + 1)
        } else {
            self.id
        };
        let level = match (is_linearizable, self.rng.one_in(5)) {
            (true, true) => ReadLevel::Strong,
            (true, false) => ReadLevel::Linearizable,
            (false, _) => ReadLevel::None,
        };
        if self.http_rng.one_in(3) {
            return self.read_rows_and_totals_over_http(client, level).await;
        }
        let min_index = if is_linearizable { 0 } else { self.seen_index };
        let begin: LogicalTime = self.world.trace.next_logical_time();
        let Some(running) = self.wait_until_readable(machine, level, min_index).await else {
            return;
        };
        match sql::read_client_view(&running.node, client) {
            Ok(_) if self.world.machines[machine].may_be_corrupt() => {
                self.world.counts.add("responses from suspect nodes")
            }
            Ok((rows, counters, sum)) => {
                let end = self.world.trace.next_logical_time();
                self.world.counts.add(if is_linearizable {
                    "linearizable reads"
                } else {
                    "session reads"
                });
                let node = running.process.name.clone();
                self.world.history.record_read(RecordedRead {
                    node,
                    is_linearizable,
                    client,
                    begin,
                    end,
                    rows,
                    counters,
                    balance_sum: sum,
                });
            }
            Err(error) => self.report_read_error(&running, error),
        }
    }

    /// Waits until the node on `machine` can serve a read at `level`, and returns that node. Returns `None` if the node
    /// is down, crashes or rejects the read.
    async fn wait_until_readable(&self, machine: MachineId, level: ReadLevel, min_index: u64) -> Option<RunningNode> {
        let running = self.world.machines[machine].running()?;
        let request = ReadRequest {
            level,
            freshness: None,
            freshness_strict: false,
            min_index,
            timeout: REQUEST_TIMEOUT,
        };
        let confirmation = tokio::select! {
            biased;
            _ = running.process.crashed() => return None,
            confirmation = running.node.confirm_read(request) => confirmation,
        };
        // A process may be paused between confirming the consistency level and executing the read. The read must still
        // be correct afterward.
        self.world.machines[machine].wait_unpaused().await;
        let is_confirmed = confirmation.is_ok() && running.process.is_alive();
        if is_confirmed && level == ReadLevel::Linearizable && !running.node.status().voter {
            self.world.counts.add("linearizable reads on learners");
        }
        is_confirmed.then_some(running)
    }

    /// Returns whether the database of `running` may be corrupt.
    fn may_be_corrupt(&self, running: &RunningNode) -> bool {
        let name = &running.node.peer().name;
        let mut machines = self.world.machines.iter();
        machines.any(|machine| machine.name == *name && machine.may_be_corrupt())
    }

    fn report_read_error(&self, running: &RunningNode, error: String) {
        match error {
            _ if !running.process.is_alive() => {}
            error if self.may_be_corrupt(running) => self.world.trace.record_line("read", error),
            error if running.process.may_stop() => self.world.trace.record_line("read", error),
            error => self
                .world
                .fail(format!("a read on {} failed: {error}", running.process.name)),
        }
    }

    /// Grows the database, so that snapshot transfers and backups take a while.
    async fn grow_database(&mut self) {
        let statements = workload::random_blob_statements(self.rng.between(1_000, 60_000), self.rng.one_in(2));
        self.write_unrecorded(statements).await;
    }

    async fn run_vacuum(&mut self) {
        self.write_unrecorded(vec![Statement::new("VACUUM")]).await;
    }

    /// Sends SQL that is hard to replicate deterministically. The request may succeed or fail, as long as all replicas
    /// agree.
    async fn send_edge_case_request(&mut self) {
        let (statements, is_atomic) = edge_cases::random_request(&mut self.rng);
        let text: Vec<String> = statements.iter().map(|statement| statement.sql.clone()).collect();
        if let AttemptResult::Done(reply) = self
            .attempt_write(self.leader_hint, statements, (RequestKind::Execute, is_atomic), None)
            .await
        {
            self.world.counts.add("edge case requests");
            let summary = first_error(&reply).unwrap_or_else(|| "done".to_owned());
            let line = format!("edge case {text:?} at {}: {summary}", reply.index);
            self.world.trace.record_line(&format!("c{}", self.id), line);
        }
    }

    /// Sends a write that must not produce a SQL error, without recording it in the history.
    async fn write_unrecorded(&mut self, statements: Vec<Statement>) {
        let machine = self.leader_hint;
        if let AttemptResult::Done(reply) = self
            .attempt_write(machine, statements.clone(), ATOMIC_EXECUTE_MODE, None)
            .await
            && let Some(error) = first_error(&reply)
        {
            self.world.fail(format!("{:?} failed: {error}", statements[0].sql));
        }
    }
}

/// Returns whether any database may be corrupt, in which case the leader's responses cannot be trusted.
fn is_any_database_corrupt(world: &World) -> bool {
    world.machines.iter().any(|machine| machine.may_be_corrupt())
}

/// Returns whether `error` guarantees that the write was not appended to the Raft log, and therefore had no effect.
pub fn is_definite_rejection(error: &Error) -> bool {
    error.is_discarded_write()
        || matches!(
            error,
            Error::NotLeader { .. }
                | Error::EnqueueTimeout
                | Error::TransferInProgress
                | Error::Overloaded(_)
                | Error::DiskFull { .. }
                | Error::ApplyPaused(_)
                | Error::NotOpen
                | Error::NotReady
                | Error::TooLarge { .. }
        )
}

fn make_idempotency_key(id: WriteId) -> IdempotencyKey {
    let key = ClientKey {
        key: format!("{}-{}", id.client, id.sequence),
        body_hash: id.sequence,
        ..ClientKey::default()
    };
    IdempotencyKey {
        origin: Some(KeyOrigin::Client(key)),
    }
}

/// Converts a reply to an outcome for the history. `is_certain` is true if no earlier attempt had an unknown outcome.
fn outcome_from_reply(reply: &WriteReply, effect: Effect, is_certain: bool) -> Outcome {
    if first_error(reply).is_some() {
        // An error in the reply proves that this attempt had no effect. However, an earlier attempt with an unknown
        // outcome may have taken effect, unless the write is designed to always fail.
        return if is_certain || effect == Effect::Failing {
            Outcome::Rejected
        } else {
            Outcome::Unknown
        };
    }
    let returned = reply.outcomes.iter().find_map(|outcome| match &outcome.kind {
        Some(OutcomeKind::Rows(rows)) => rows.rows.first()?.cells.first()?.value.clone(),
        Some(OutcomeKind::Changes(_) | OutcomeKind::Error(_)) | None => None,
    });
    let value = match returned {
        Some(Value::Integer(value)) => Some(value),
        Some(Value::Real(_) | Value::Text(_) | Value::InvalidText(_) | Value::Blob(_)) | None => None,
    };
    Outcome::Acknowledged {
        index: reply.index,
        value,
    }
}

/// Returns the outcome that can be inferred from the reply of a leader whose database may be corrupt. The entry is
/// committed, so a write that cannot fail has taken effect on the other nodes. Any value in the reply is ignored,
/// because it may be wrong.
fn untrusted_outcome(reply: &WriteReply, effect: Effect) -> Outcome {
    if first_error(reply).is_some() || effect == Effect::Failing {
        return Outcome::Unknown;
    }
    Outcome::Acknowledged {
        index: reply.index,
        value: None,
    }
}

/// Returns the first error in a reply, if there is one.
pub fn first_error(reply: &WriteReply) -> Option<String> {
    if let Some(error) = &reply.error {
        return Some(error.message.clone());
    }
    reply
        .outcomes
        .iter()
        .find_map(|outcome| Some(outcome.error()?.message.clone()))
}
