//! Runs administrative operations under faults: backups, SQL loads, database file loads and pauses of all writes.
//!
//! ```text
//!  backup    ─► recorded as a linearizable read of the whole database ─► checkers
//!  file load ─► a backup with a marker row replaces the database ──┬─ the final check looks for the rows
//!  SQL load  ─► inserts rows with a unique load number ────────────┘
//! ```

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use protocol::request::WriteReply;
use store::Error;

use crate::machine::RunningNode;
use crate::network::MachineId;
use crate::rng::SeededRng;
use crate::takeover;
use crate::world::World;

pub mod backup;
pub mod load;
pub mod write_pause;

/// Maximum time to wait for a response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// A kind of administrative operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdminOperation {
    /// Takes a backup from a random node.
    Backup,
    /// Takes a backup from a new leader that is still applying its log.
    BackupAfterTransfer,
    /// Loads SQL text atomically on every node.
    LoadText,
    /// Replaces every node's database with a file.
    LoadFile,
    /// Pauses all writes, and resumes them.
    PauseWrites,
}

/// The base weight of each operation. Each run adjusts these weights at random, based on its seed.
pub const OPERATION_WEIGHTS: &[(u64, AdminOperation)] = &[
    (4, AdminOperation::Backup),
    (3, AdminOperation::LoadText),
    (3, AdminOperation::LoadFile),
];

/// A simulated administrator, who takes backups and runs loads during the fault phase.
pub struct Administrator {
    world: Arc<World>,
    rng: SeededRng,
    /// Number of backups so far.
    backups: u64,
}

impl Administrator {
    /// Creates the administrator for `world`.
    pub fn new(world: Arc<World>) -> Administrator {
        let rng = SeededRng::new(world.plan.seed, "administrator");
        Administrator { world, rng, backups: 0 }
    }

    /// Runs operations until the fault phase ends. An operation in progress is allowed to finish.
    pub async fn run(mut self) {
        while self.world.is_fault_phase() && !self.world.plan.operations.is_empty() {
            let pause = self.rng.millis(50, 2_500);
            self.world.sleep_scaled(pause).await;
            match self.rng.weighted(&self.world.plan.operations) {
                AdminOperation::Backup => {
                    let Some(_permit) = self.world.client_permit().await else {
                        break;
                    };
                    let machine = self.rng.index(self.world.machines.len());
                    self.take_and_check_backup(machine).await;
                }
                AdminOperation::BackupAfterTransfer => {
                    let Some(_permit) = self.world.client_permit().await else {
                        break;
                    };
                    if let Some(takeover) = takeover::transfer_to_slow_follower(&self.world, &mut self.rng).await {
                        takeover::check_backup_start(&self.world, &takeover).await;
                        self.take_and_check_backup(takeover.machine).await;
                    }
                }
                AdminOperation::LoadText => {
                    let Some(_permit) = self.world.client_permit().await else {
                        break;
                    };
                    load::load_sql_text(&self.world, &mut self.rng).await;
                }
                AdminOperation::PauseWrites => write_pause::pause_and_resume(&self.world, &mut self.rng).await,
                AdminOperation::LoadFile => load::load_file(&self.world, &mut self.rng).await,
            }
        }
    }
}

/// Waits for `response` from `running`. If the process is paused, also waits until it resumes. Returns `None` if the
/// process crashes before the response is received.
pub async fn await_response<T>(
    world: &World,
    machine: MachineId,
    running: &RunningNode,
    response: impl Future<Output = T>,
) -> Option<T> {
    world.machines[machine].wait_unpaused().await;
    let response = tokio::select! {
        biased;
        _ = running.process.crashed() => return None,
        response = response => response,
    };
    world.machines[machine].wait_unpaused().await;
    running.process.is_alive().then_some(response)
}

/// Waits until the node on `machine` can take a backup, and returns that node. Returns `None` if the node is down,
/// crashes or rejects the backup.
async fn wait_until_readable(world: &World, machine: MachineId) -> Option<RunningNode> {
    let running = world.machines[machine].running()?;
    let response = await_response(
        world,
        machine,
        &running,
        running.node.reader().confirm_backup(REQUEST_TIMEOUT),
    )
    .await?;
    response.is_ok().then_some(running)
}

/// Describes the response to a load, for the trace.
fn describe_response(response: &Option<Result<WriteReply, Error>>) -> String {
    match response {
        None => "no response".to_owned(),
        Some(Err(error)) => error.to_string(),
        Some(Ok(reply)) => crate::client::first_error(reply).unwrap_or_else(|| "done".to_owned()),
    }
}
