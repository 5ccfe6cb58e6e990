//! Runs the oracle workload: clients send generated SQL to any node and record the replies.

use std::sync::Arc;
use std::time::Duration;

use protocol::entry::SettingsChange;
use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, WriteReply};
use store::node::transaction::{BeginOptions, CommitOutcome, RequestOptions, TransactionMode};
use store::{Error, Node};

use crate::client::is_definite_rejection;
use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::oracle::contents::INTEGRITY_SQL;
use crate::oracle::grammar::{GeneratedRequest, Grouping};
use crate::oracle::{ContentSample, DatabaseContents, node_query};
use crate::rng::SeededRng;
use crate::world::World;

/// Maximum time that a client waits for a response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// Maximum number of attempts per request.
const ATTEMPTS_MAX: u64 = 12;

/// The query that reads a node's applied index from its system table.
const APPLIED_INDEX_SQL: &str = "SELECT idx FROM sqlite_quorlite";

/// A client of the oracle workload.
pub struct OracleClient {
    world: Arc<World>,
    rng: SeededRng,
    id: u64,
    sequence: u64,
    /// The machine where the client last found the leader.
    leader_hint: MachineId,
    /// If set, this client disables foreign keys for the whole cluster just before it sends the request with this
    /// sequence number. The client never enables them again, because SQLite's handling of the resulting orphaned rows
    /// depends on what else is in the transaction.
    disable_foreign_keys_at: Option<u64>,
}

/// The result of one attempt to send a request.
enum AttemptResult {
    Done(WriteReply),
    Rejected,
    Unknown,
}

impl OracleClient {
    /// Creates the client with the given `id`.
    pub fn new(world: Arc<World>, id: u64) -> OracleClient {
        let rng = SeededRng::new(world.plan.seed, &format!("oracle's client {id}"));
        let mut settings = SeededRng::new(world.plan.seed, "settings");
        let disables_foreign_keys = id == 1 && world.plan.foreign_keys && settings.one_in(2);
        OracleClient {
            disable_foreign_keys_at: disables_foreign_keys.then(|| settings.between(10, 60)),
            world,
            rng,
            id,
            sequence: 0,
            leader_hint: 0,
        }
    }

    /// Sends requests and samples node contents until the fault phase ends.
    pub async fn run(mut self) {
        while self.world.is_fault_phase() {
            if self.rng.one_in(15) {
                let machine = self.rng.index(self.world.machines.len());
                self.sample_node(machine);
            } else {
                if self.disable_foreign_keys_at == Some(self.sequence + 1) {
                    self.disable_foreign_keys().await;
                }
                self.send_generated_request().await;
            }
            let pause = self.rng.millis(1, self.world.plan.think_time_max_ms);
            tokio::time::sleep(pause).await;
        }
    }

    /// Generates a request and sends it with retries. Some requests carry an idempotency key, and some of these keyed
    /// requests are sent twice.
    async fn send_generated_request(&mut self) {
        self.sequence += 1;
        let request = self.world.oracle.grammar.lock().generate();
        if request.grouping == Grouping::Interactive {
            return self.send_transaction(&request).await;
        }
        let key = self.rng.one_in(6).then(|| self.make_idempotency_key());
        let sends = if key.is_some() && self.rng.one_in(3) { 2 } else { 1 };
        for _ in 0..sends {
            let Some(reply) = self.send_with_retries(&request, key.as_ref()).await else {
                continue;
            };
            self.record_reply(&request, reply);
        }
        if request.kinds.iter().any(|kind| kind.starts_with("alter")) {
            self.sample_node(self.leader_hint);
        }
        if key.is_some() {
            self.world.counts.add("requests with a key");
        }
    }

    /// Runs `request` as an interactive transaction on the leader, without retries.
    async fn send_transaction(&mut self, request: &GeneratedRequest) {
        let Some((machine, RunningNode { process, node, .. })) = self.world.leader() else {
            return;
        };
        self.world.machines[machine].wait_unpaused().await;
        let reply = tokio::select! {
            biased;
            _ = process.crashed() => None,
            reply = run_transaction(&node, request, self.make_idempotency_key()) => reply,
        };
        self.world.machines[machine].wait_unpaused().await;
        if let Some(reply) = reply
            && process.is_alive()
        {
            self.record_reply(request, reply);
        }
    }

    /// Disables foreign keys for the cluster. The response is ignored, because the oracle learns from the Raft log
    /// whether the change took effect.
    async fn disable_foreign_keys(&self) {
        let change = SettingsChange {
            foreign_keys: Some(false),
            ..SettingsChange::default()
        };
        if let Some(RunningNode { process, node, .. }) = self.world.machines[self.leader_hint].running() {
            tokio::select! {
                biased;
                _ = process.crashed() => {}
                _ = node.writer().change_settings(change, REQUEST_TIMEOUT) => {}
            }
        }
    }

    fn make_idempotency_key(&self) -> IdempotencyKey {
        let key = ClientKey {
            key: format!("oracle {}-{}", self.id, self.sequence),
            body_hash: self.sequence,
            ..ClientKey::default()
        };
        IdempotencyKey {
            origin: Some(KeyOrigin::Client(key)),
        }
    }

    fn record_reply(&mut self, request: &GeneratedRequest, reply: WriteReply) {
        let counts = &self.world.counts;
        counts.add("acknowledged");
        counts.add_amount("statements", request.statements.len() as u64);
        for kind in &request.kinds {
            counts.add(kind);
        }
        let errors = reply_errors(&reply);
        counts.add_amount("failed statements", errors.len() as u64);
        self.world.oracle.grammar.lock().record_errors(request, &errors);
        let text: Vec<&str> = request
            .statements
            .iter()
            .map(|statement| statement.sql.as_str())
            .collect();
        let line = format!("{text:?} at {}: {errors:?}", reply.index);
        self.world.trace.record_line(&format!("c{}", self.id), line);
        self.world.oracle.record_reply(request.clone(), reply);
    }

    async fn send_with_retries(
        &mut self,
        request: &GeneratedRequest,
        key: Option<&IdempotencyKey>,
    ) -> Option<WriteReply> {
        for attempt in 0..ATTEMPTS_MAX {
            let machine = if attempt == 0 {
                self.leader_hint
            } else {
                self.rng.index(self.world.machines.len())
            };
            match self.attempt_request(machine, request, key).await {
                AttemptResult::Done(reply) => return Some(reply),
                AttemptResult::Rejected => {
                    let pause = self.rng.millis(5, 150);
                    tokio::time::sleep(pause).await;
                }
                AttemptResult::Unknown if key.is_none() => {
                    self.world.counts.add("outcomes unknown");
                    return None;
                }
                AttemptResult::Unknown => {}
            }
        }
        None
    }

    async fn attempt_request(
        &mut self,
        machine: MachineId,
        request: &GeneratedRequest,
        key: Option<&IdempotencyKey>,
    ) -> AttemptResult {
        let Some(RunningNode { process, node, .. }) = self.world.machines[machine].running() else {
            return AttemptResult::Rejected;
        };
        self.world.machines[machine].wait_unpaused().await;
        let mut write = node.writer().stamp(
            request.statements.clone(),
            request.kind,
            request.grouping == Grouping::Atomic,
        );
        write.key = key.cloned();
        let result = tokio::select! {
            biased;
            _ = process.crashed() => return AttemptResult::Unknown,
            result = node.writer().write(write, REQUEST_TIMEOUT) => result,
        };
        self.world.machines[machine].wait_unpaused().await;
        if !process.is_alive() {
            return AttemptResult::Unknown;
        }
        match result {
            Ok(reply) => {
                self.leader_hint = machine;
                AttemptResult::Done(reply)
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

    /// Records the full content of a node's database, for the later comparison with plain SQLite.
    fn sample_node(&self, machine: MachineId) {
        let Some(running) = self.world.machines[machine].running() else {
            return;
        };
        // A quarantined node has an empty placeholder database and serves no queries.
        if running.node.integrity().check_quarantine().is_err() {
            return;
        }
        match read_database_contents(&running) {
            Ok(Some(sample)) if running.process.is_alive() => self.world.oracle.record_hash_sample(sample),
            Err(error) if running.process.is_alive() && !running.process.may_stop() => {
                self.world.fail(format!(
                    "could not read the content of {}: {error}",
                    running.process.name
                ));
            }
            Ok(_) | Err(_) => {}
        }
    }
}

/// Returns the results of the statements and the index of their entry, if the transaction is known to have committed.
async fn run_transaction(node: &Node, request: &GeneratedRequest, key: IdempotencyKey) -> Option<WriteReply> {
    // Without the write lock, other writes can change the transaction's hidden rowids before it commits.
    let mode = if request.statements.len().is_multiple_of(2) {
        TransactionMode::Concurrent
    } else {
        TransactionMode::Write
    };
    let begun = node
        .transactions()
        .begin(mode, BeginOptions::default(), REQUEST_TIMEOUT)
        .await;
    let mut transaction = begun.ok()?;
    let outcomes = transaction
        .run(
            request.statements.clone(),
            RequestOptions::new(request.kind, REQUEST_TIMEOUT),
        )
        .await
        .ok()?;
    match transaction.commit(key, REQUEST_TIMEOUT).await {
        Ok(CommitOutcome::Committed(index)) => Some(WriteReply {
            index,
            outcomes,
            ..WriteReply::default()
        }),
        Ok(_) | Err(_) => None,
    }
}

/// Returns the node's full content, or `None` if it has not applied any entry.
pub fn read_database_contents(running: &RunningNode) -> Result<Option<ContentSample>, String> {
    // All of these queries see the same state, because log entries are applied on this same thread and the queries
    // never yield.
    let mut run_query = |query: &str| match query {
        // The reference database ignores CHECK constraints too.
        INTEGRITY_SQL => node_query::query_rows(&running.node, &format!("PRAGMA ignore_check_constraints=ON; {query}")),
        _ => node_query::query_rows(&running.node, query),
    };
    let index = run_query(APPLIED_INDEX_SQL)?;
    let contents = DatabaseContents::read(&mut run_query)?;
    let value = index.first().and_then(|row| row.cells.first()?.value.clone());
    let Some(protocol::request::Value::Integer(index)) = value else {
        return Ok(None);
    };
    Ok(Some(ContentSample {
        node: running.process.name.clone(),
        index: index.cast_unsigned(),
        contents,
    }))
}

/// Returns all errors in the reply to a request.
pub fn reply_errors(reply: &WriteReply) -> Vec<String> {
    let of_statements = reply
        .outcomes
        .iter()
        .filter_map(|outcome| Some(outcome.error()?.message.clone()));
    let of_request = reply.error.iter().map(|failure| failure.message.clone());
    of_statements.chain(of_request).collect()
}
