//! Defines the benchmark scenarios. Each has a workload, a target node, a baseline and a reference result from rqlite
//! v10.3.

#[cfg(test)]
mod tests;

/// The node that receives a scenario's requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TargetNode {
    /// A single node.
    Single,
    /// The leader of a three-node cluster on this machine.
    Leader,
    /// A follower in the same cluster.
    Follower,
}

/// The baseline that a scenario is compared with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Baseline {
    /// The minimal write server (`servers::write`), with the same workload.
    Write,
    /// The minimal write server with two followers (`servers::replicated`), with the same workload.
    Replicated,
    /// The minimal read server (`servers::read`), with the same number of clients.
    Read,
    /// The no-op server, with the same number of clients.
    Noop,
    /// The raw disk or raw SQLite baseline with this title.
    Raw(&'static str),
}

/// A benchmark scenario, which is one row in the results table.
#[derive(Debug, Clone, Copy)]
pub struct BenchScenario {
    /// The scenario's name in the results table.
    pub name: &'static str,
    /// The node that receives the requests.
    pub target: TargetNode,
    /// Arguments for the load generator.
    pub workload: &'static str,
    /// Number of concurrent clients.
    pub clients: u32,
    /// The baseline to compare with.
    pub baseline: Baseline,
    /// Rows per second that rqlite v10.3 achieved in this scenario. This is a fixed reference value from an earlier
    /// measurement, and the benchmark does not run rqlite.
    pub rqlite_rows_per_s: f64,
}

/// Title of the disk baseline.
pub const RAW_FSYNCS_TITLE: &str = "raw disk, fsyncs of a 256-byte record";
/// Title of the SQLite baseline that bulk writes are compared with.
pub const RAW_INSERTS_TITLE: &str = "raw SQLite, inserts, 64 per transaction";
/// Title of the SQLite baseline that queries with large results are compared with.
pub const RAW_SCANS_TITLE: &str = "raw SQLite, scans of 10,000 x 5";

const fn scenario(
    name: &'static str,
    target: TargetNode,
    workload: &'static str,
    clients: u32,
    baseline: Baseline,
    rqlite_rows_per_s: f64,
) -> BenchScenario {
    BenchScenario {
        name,
        target,
        workload,
        clients,
        baseline,
        rqlite_rows_per_s,
    }
}

use Baseline::{Noop, Raw, Read, Replicated, Write};
use TargetNode::{Follower, Leader, Single};

/// All scenarios in execution order. For both the single node and the cluster, reads run first, so that the write
/// scenarios do not affect what is cached.
#[rustfmt::skip]
pub const SCENARIOS: &[BenchScenario] = &[
    scenario("point reads, level none", Single, "read -l none", 64, Read, 17_564.0),
    scenario("point reads, level weak", Single, "read -l weak", 64, Read, 18_026.0),
    scenario("point reads, level linearizable", Single, "read -l linearizable", 64, Read, 16_049.0),
    scenario("point reads, level strong", Single, "read -l strong", 64, Read, 9_685.0),
    scenario("10,000 rows x 5 columns", Single, "big -l none", 1, Raw(RAW_SCANS_TITLE), 14.0 * 10_000.0),
    scenario("durable writes", Single, "write", 1, Write, 1_754.0),
    scenario("durable writes", Single, "write", 8, Write, 5_467.0),
    scenario("durable writes", Single, "write", 64, Write, 10_971.0),
    scenario("durable writes", Single, "write", 256, Write, 12_720.0),
    scenario("queued writes, applied", Single, "queued", 1, Noop, 10_672.0),
    scenario("queued writes, applied", Single, "queued", 64, Noop, 27_252.0),
    scenario("bulk writes, 1,000 rows per request", Single, "bulk", 1, Raw(RAW_INSERTS_TITLE), 87_035.0),
    scenario("bulk writes, 1,000 rows per request", Single, "bulk", 8, Raw(RAW_INSERTS_TITLE), 143_648.0),
    scenario("linearizable reads, 3 nodes", Leader, "read -l linearizable", 1, Read, 2_554.0),
    scenario("linearizable reads, 3 nodes", Leader, "read -l linearizable", 64, Read, 11_781.0),
    scenario("durable writes, 3 nodes", Leader, "write", 1, Replicated, 488.0),
    scenario("durable writes, 3 nodes", Leader, "write", 8, Replicated, 1_437.0),
    scenario("durable writes, 3 nodes", Leader, "write", 64, Replicated, 4_205.0),
    scenario("durable writes, 3 nodes", Leader, "write", 256, Replicated, 6_885.0),
    scenario("durable writes, 3 nodes, via a follower", Follower, "write", 1, Replicated, 432.0),
    scenario("durable writes, 3 nodes, via a follower", Follower, "write", 64, Replicated, 3_363.0),
];

impl BenchScenario {
    /// Returns the name followed by the number of clients.
    pub fn title(&self) -> String {
        let plural = if self.clients == 1 { "" } else { "s" };
        format!("{}, {} client{plural}", self.name, self.clients)
    }

    /// Returns whether the report includes fsyncs and bytes written per row for this scenario. This is true only for
    /// durable single-row writes on a single node.
    pub fn tracks_io(&self) -> bool {
        self.workload == "write" && self.target == TargetNode::Single
    }
}

/// The rows of the startup and memory table: title, unit and the result for rqlite v10.3.
pub const STARTUP_AND_MEMORY_ROWS: &[(&str, &str, &str)] = &[
    (EMPTY_START_TITLE, "ms", "1,200–2,000"),
    (RESTART_TITLE, "ms", "1,800–2,300"),
    (IDLE_MEMORY_TITLE, "MB", "24"),
    (FINAL_MEMORY_TITLE, "MB", "135"),
];

/// Title of the measurement of startup time with an empty data directory.
pub const EMPTY_START_TITLE: &str = "start to ready, empty";
/// Title of the measurement of restart time after `kill -9`.
pub const RESTART_TITLE: &str = "restart to ready after kill -9, 120,000 rows";
/// Title of the measurement of resident memory immediately after startup.
pub const IDLE_MEMORY_TITLE: &str = "memory, idle";
/// Title of the measurement of resident memory after all single-node scenarios of a round.
pub const FINAL_MEMORY_TITLE: &str = "memory, after the single-node scenarios";
