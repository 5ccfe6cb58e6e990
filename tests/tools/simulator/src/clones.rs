//! Simulates a cloned data directory: a second process starts on a copy of a machine's data, on another machine,
//! while the original keeps running or restarts.
//!
//! ```text
//!  directory ──copied while the node is down──► clone starts later ──production join──► rejected or admitted
//!                                                                        └──► stopped once it is not a member
//! ```
//!
//! Two processes must never acknowledge entries under the same identity. If they do, the checkers report lost writes.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::SecretFile;
use metrics::Registry;
use raft_log::testing::MemDisk;
use store::Node;
use store::environment::{Environment, Runner};
use store::member::Leadership;
use tokio::time::timeout;

use crate::clock::ProcessRandom;
use crate::disk::{ProcessDisk, copy_disk};
use crate::files;
use crate::files::{MachineFiles, ProcessFiles};
use crate::front::Frontend;
use crate::machine::{Machine, format_error_chain};
use crate::network::MachineId;
use crate::poison::PoisonTrigger;
use crate::process::{CrashKind, SimProcess};
use crate::release::Release;
use crate::rng::SeededRng;
use crate::world::World;

/// The ID of the extra machine that runs the clones, i.e. the processes that start on a copy of a data directory.
pub const CLONE_MACHINE: MachineId = 1000;

/// The address of [`CLONE_MACHINE`].
pub const CLONE_ADDRESS: &str = "10.0.0.4:4002";

/// Timeout for each step of running a clone: copying the directory, starting, joining, transferring leadership and
/// shutting down.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The address that a clone advertises.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CloneAddress {
    /// [`CLONE_ADDRESS`], so the clone gets a new identity and must join.
    Own,
    /// The address of the original, which must be running. The clone keeps its identity, and must stop.
    Original,
}

/// A copy of a machine's data directory.
pub struct ClonedData {
    /// The copied directory, which contains everything except the Raft log.
    dir: PathBuf,
    /// A copy of the simulated disk that contains the Raft log.
    disk: MemDisk,
    /// The Quorlite release (the current one or the simulated next one) that wrote the data.
    release: Release,
}

/// A request to clone a machine's data directory after its process has crashed and before the next process starts.
#[derive(Default)]
pub struct CloneRequest {
    /// Whether to clone the directory the next time the machine is down.
    pub is_pending: bool,
    /// The finished copy, until a clone starts on it.
    pub cloned: Option<ClonedData>,
}

impl CloneRequest {
    /// Clones the data in `dir` and `log` if a clone was requested.
    pub fn clone_if_pending(&mut self, dir: &Path, log: &MemDisk, release: Release) -> io::Result<()> {
        if !std::mem::take(&mut self.is_pending) {
            return Ok(());
        }
        let copy = dir.with_extension("copy");
        files::copy_dir(dir, &copy, Path::new(""), &BTreeMap::new())?;
        let disk = copy_disk(log);
        self.cloned = Some(ClonedData {
            dir: copy,
            disk,
            release,
        });
        Ok(())
    }
}

/// Waits until the data directory of machine `source` has been cloned, then runs a process on the copy.
pub async fn run_clone(world: Arc<World>, source: MachineId, mut rng: SeededRng) {
    world.active_clones.fetch_add(1, Ordering::Relaxed);
    let machine = &world.machines[source];
    let cloned = timeout(STEP_TIMEOUT, async {
        loop {
            let cloned = machine.clone_request.lock().cloned.take();
            if let Some(cloned) = cloned {
                return cloned;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    });
    if let Ok(cloned) = cloned.await {
        // Vary the delay, so that some clones are far out of date.
        let longest = *rng.pick(&[100, 1_000, 8_000]);
        let pause = rng.millis(0, longest);
        tokio::time::sleep(pause).await;
        run_clone_process(&world, machine, cloned, CloneAddress::Own, &mut rng).await;
    }
    world.active_clones.fetch_sub(1, Ordering::Relaxed);
}

/// Runs a process on `cloned`, which is a copy of `machine`'s data, and returns when that process has exited.
pub async fn run_clone_process(
    world: &World,
    machine: &Machine,
    cloned: ClonedData,
    address: CloneAddress,
    rng: &mut SeededRng,
) {
    let name = format!("{}.copy", machine.name);
    let process = Arc::new(SimProcess::new(name.clone(), world.write_budget.clone()));
    process.set_release(cloned.release);
    let dir = cloned.dir.clone();
    let poison = PoisonTrigger {
        poison: world.poison.clone(),
        machine: CLONE_MACHINE,
        crash_guard: Arc::default(),
    };
    let files = ProcessFiles::new(
        MachineFiles::default(),
        dir.clone(),
        process.clone(),
        world.trace.clone(),
        poison,
    );
    sqlite::storage::disk::install_faults(dir.clone(), Arc::new(files));
    world.network.listen(CLONE_MACHINE, process.clone(), None);
    match open_clone_node(world, machine, &process, cloned, address, rng).await {
        Ok((node, front)) => {
            world
                .trace
                .record_line(&name, format_args!("is serving as node {}", node.peer().id));
            world
                .network
                .listen(CLONE_MACHINE, process.clone(), Some(front.clone()));
            match address {
                CloneAddress::Own => join_and_run_while_member(world, &name, &node, &front, rng).await,
                CloneAddress::Original => expect_identity_stop(world, &name, &node).await,
            }
            process.crash_now(CrashKind::Kill);
            world.network.disconnect(CLONE_MACHINE, CrashKind::Kill);
            // The process has crashed, so any I/O during shutdown fails and the result can be ignored.
            let _ = timeout(STEP_TIMEOUT, node.shutdown()).await;
        }
        Err(error) => {
            world.trace.record_line(&name, format_args!("could not start: {error}"));
            process.crash_now(CrashKind::Kill);
            world.network.disconnect(CLONE_MACHINE, CrashKind::Kill);
        }
    }
    world.trace.record_line(&name, "has exited");
    sqlite::storage::disk::remove_faults(&dir);
    // Removal can fail, because a task of the crashed process may still be writing to `dir`. Any remaining files are
    // removed at the end of the run.
    std::fs::remove_dir_all(&dir).ok();
}

async fn open_clone_node(
    world: &World,
    machine: &Machine,
    process: &Arc<SimProcess>,
    cloned: ClonedData,
    address: CloneAddress,
    rng: &mut SeededRng,
) -> Result<(Node, Frontend), String> {
    let transport = world.network.transport(CLONE_MACHINE, process.clone());
    let environment = Environment {
        transport: Arc::new(transport.clone()),
        disk: Arc::new(ProcessDisk::new(cloned.disk, process.clone(), world.trace.clone())),
        clock: machine.clock.clone(),
        random: Arc::new(ProcessRandom::new(SeededRng::new(rng.next_u64(), &process.name))),
        runner: Runner::Inline,
        machine: store::environment::HostMachine {
            boot_id: "copy".to_owned(),
        },
        crash_guard: Arc::default(),
        metrics: Registry::default(),
    };
    let mut config = machine.config(world, cloned.dir);
    if address == CloneAddress::Own {
        CLONE_ADDRESS.clone_into(&mut config.address);
    }
    let secret =
        SecretFile::open(&config.dir, process.secrets().clone()).map_err(|error| format_error_chain(&error))?;
    let opened = timeout(STEP_TIMEOUT, Node::open(config.clone(), environment)).await;
    let node = opened
        .map_err(|_| "startup timed out".to_owned())?
        .map_err(|error| format_error_chain(&error))?;
    let front =
        Frontend::new(&node, &config, transport, secret, rng.next_u64()).map_err(|error| format_error_chain(&error))?;
    Ok((node, front))
}

/// Fails the run unless the clone stops because it has found the original.
async fn expect_identity_stop(world: &World, name: &str, node: &Node) {
    match timeout(STEP_TIMEOUT, node.wait_stopped()).await {
        Ok(cause) if cause.to_string().contains("with this node's identity") => world.counts.add("clones stopped"),
        Ok(cause) => world.fail(format!("{name} stopped for an unexpected reason: {cause}")),
        Err(_) => world.fail(format!("{name} keeps running with the identity of a live node")),
    }
}

/// Tries to join the cluster, then keeps the clone running for a while. A clone that is admitted runs until the
/// simulated operator (the task that restores the cluster's membership) has replaced it with the original node.
async fn join_and_run_while_member(world: &World, name: &str, node: &Node, front: &Frontend, rng: &mut SeededRng) {
    let targets = world.machines.iter().map(|machine| machine.address.clone()).collect();
    let summary = match timeout(STEP_TIMEOUT, front.join(targets)).await {
        Ok(Ok(())) => {
            world.counts.add("clones accepted");
            "joined".to_owned()
        }
        Ok(Err(error)) => {
            world.counts.add("clones rejected");
            error.to_string()
        }
        Err(_) => "timed out".to_owned(),
    };
    world.trace.record_line(name, format_args!("join: {summary}"));
    tokio::time::sleep(rng.millis(100, 6_000)).await;
    while is_member(world, node).await {
        if node.is_leader(Leadership::Elected) {
            // Transfer leadership away, because the simulated operator only contacts leaders on the regular machines.
            let _ = timeout(
                STEP_TIMEOUT,
                node.handover().transfer_leadership(None, Duration::from_secs(5)),
            )
            .await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns whether the clone is a cluster member. Also returns true if that cannot be determined.
async fn is_member(world: &World, node: &Node) -> bool {
    let Some((_, leader)) = world.leader() else { return true };
    let members = leader.node.membership().members();
    let index = leader.node.status().last_log.index;
    let is_committed = leader.node.wait_applied(index, Duration::from_secs(1)).await.is_ok();
    !is_committed || members.iter().any(|member| member.peer == *node.peer())
}
