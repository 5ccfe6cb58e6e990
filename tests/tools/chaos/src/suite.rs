//! The state shared by all rounds: the network, the nodes, and the thread that restarts nodes.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use checkers::counts::EventCounts;
use checkers::rng::SeededRng;
use parking_lot::Mutex;

use crate::arguments::{ChaosArguments, WeakenedGuarantee};
use crate::disk::{self, FaultyDisk};
use crate::node::{NodeProcess, ProcessEvent};
use crate::proxy::Proxy;
use crate::sandbox::Sandbox;
use crate::secure::SecuritySettings;
use crate::topology::{NodeIndex, Topology};

/// How often node processes are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(15);

/// A cluster under test and its fault injection infrastructure.
pub struct FaultSuite {
    /// The network.
    pub topology: Arc<Topology>,
    /// The proxy between the nodes.
    pub proxy: Arc<Proxy>,
    /// The cluster's nodes, indexed by `NodeIndex`.
    pub nodes: Vec<NodeProcess>,
    /// Counters for the report, e.g. of injected faults and transaction conflicts.
    pub counts: EventCounts,
    /// TLS and authentication settings, if `--secure` is set.
    pub security: Option<Arc<SecuritySettings>>,
    /// The guarantee that clients deliberately give up, if `--weaken` is set.
    pub weakness: Option<WeakenedGuarantee>,
    started_at: Instant,
    clock: AtomicU64,
    is_monitoring_stopped: AtomicBool,
    failures: Mutex<Vec<String>>,
    /// A human-readable log of all events.
    event_log: Mutex<File>,
}

impl FaultSuite {
    /// Sets up the network and the disks in `dir`, without starting any node.
    pub fn new(arguments: &ChaosArguments, sandbox: Sandbox, dir: &Path, seed: u64) -> Result<Arc<FaultSuite>> {
        let nodes = arguments.nodes;
        let mut rng = SeededRng::new(seed, "topology");
        let topology = Arc::new(Topology::new(nodes, sandbox, &mut rng)?);
        let proxy = Proxy::start(&topology, nodes, seed)?;
        proxy.set_round_trip(arguments.round_trip);
        let library = disk::build_powerloss_library(dir)?;
        let bin = arguments.bin.canonicalize()?;
        let security = if arguments.is_secure {
            Some(Arc::new(SecuritySettings::create(dir, &bin, &topology, nodes)?))
        } else {
            None
        };
        let flags = security.as_ref().map_or(&[][..], |security| &security.flags);
        let node = |id: NodeIndex| {
            let disk = FaultyDisk::new(
                dir,
                &format!("n{}", id + 1),
                &library,
                arguments.ignore_fsync.clone(),
                sandbox,
            )?;
            Ok(NodeProcess::new(id, disk, dir, &topology, nodes, &bin).with_flags(flags))
        };
        Ok(Arc::new(FaultSuite {
            nodes: (0..nodes).map(node).collect::<Result<_>>()?,
            topology,
            security,
            proxy,
            counts: EventCounts::default(),
            weakness: arguments.weakness,
            started_at: Instant::now(),
            clock: AtomicU64::new(1),
            is_monitoring_stopped: AtomicBool::new(false),
            failures: Mutex::default(),
            event_log: Mutex::new(File::create(dir.join("events.log"))?),
        }))
    }

    /// Starts one thread that monitors the nodes, and another that aborts the suite when the outer process exits. The
    /// outer process is the parent that started the suite in its sandbox.
    pub fn start_monitors(self: &Arc<FaultSuite>) -> Result<()> {
        let suite = self.clone();
        std::thread::Builder::new()
            .name("watch".to_owned())
            .spawn(move || suite.monitor_nodes())?;
        let suite = self.clone();
        std::thread::Builder::new().name("leash".to_owned()).spawn(move || {
            // This read returns when the outer process exits and closes the pipe.
            _ = std::io::stdin().read(&mut [0]);
            suite.fail("interrupted".to_owned());
        })?;
        Ok(())
    }

    fn monitor_nodes(&self) {
        while !self.is_monitoring_stopped() {
            for node in &self.nodes {
                match node.poll() {
                    Ok(ProcessEvent::Unchanged) => {}
                    Ok(ProcessEvent::ExitedAsExpected) => {
                        self.counts.add("expected exits");
                        self.log_event(&node.name, "exited as expected");
                    }
                    Ok(ProcessEvent::Violation(message)) => self.fail(message),
                    Err(error) => self.fail(format!("{}: {error:#}", node.name)),
                }
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the next logical timestamp for the history.
    pub fn next_timestamp(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }

    /// Records a violation, which ends the suite.
    pub fn fail(&self, message: String) {
        self.log_event("!!!", &message);
        self.failures.lock().push(message);
    }

    /// Returns whether any violation has been recorded.
    pub fn has_failed(&self) -> bool {
        !self.failures.lock().is_empty()
    }

    /// Returns all violations recorded so far.
    pub fn failures(&self) -> Vec<String> {
        self.failures.lock().clone()
    }

    /// Stops monitoring and restarting the nodes.
    pub fn stop_monitoring(&self) {
        self.is_monitoring_stopped.store(true, Ordering::Relaxed);
    }

    fn is_monitoring_stopped(&self) -> bool {
        self.is_monitoring_stopped.load(Ordering::Relaxed)
    }

    /// Appends a line to the event log.
    pub fn log_event(&self, source: &str, message: &str) {
        let at = self.started_at.elapsed().as_secs_f64();
        // A failure to write the event log should not fail the suite.
        _ = writeln!(self.event_log.lock(), "{at:9.3} {source:4} {message}");
    }
}
