//! Detects that another cluster still counts this node's address as a member.
//!
//! A cluster's first node has no `-join`. If it restarts while its disk is not mounted, it finds an empty directory and
//! founds a second cluster, whose writes would disappear below the mount point. The only sign is that the old cluster
//! keeps calling the node, i.e. opening Raft connections to it.
//!
//! These calls are not authenticated, because the two clusters share no secret. They therefore stop writes only if they
//! have begun within ten minutes of the founding, and the node has never had another member. All other calls only report
//! a problem. The file `founding` carries this state across restarts.

use std::path::{Path, PathBuf};
use std::time::Duration;

use common::state_file::{self, StateFileFormat};
use store::Node;
use store::problems::{Finding, ProblemKind};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::warn;

use crate::error::Error;

#[cfg(test)]
mod tests;

const FILE_NAME: &str = "founding";
pub(crate) const FOUNDING_FILE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLFND",
    version: 1,
};

/// How long after the founding a first call can stop writes.
const EARLY_PERIOD_US: u64 = 10 * 60 * 1_000_000;

/// How often to check whether the calls have ended.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum time between two checks, which limits the work that a stranger can cause.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(50);

/// The contents of the `founding` file.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct FoundingRecord {
    /// When the node last started without a cluster, in microseconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    founded_us: i64,
    /// The ID of the cluster that has called in the early period, or 0.
    #[prost(fixed64, tag = "2")]
    early_caller: u64,
    /// Whether that cluster is still calling.
    #[prost(bool, tag = "3")]
    is_called: bool,
}

/// A cluster that is calling this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Caller {
    /// The cluster with this ID has begun to call in the early period.
    Early(u64),
    Late(u64),
}

/// The calls that this node has received.
struct CallHistory {
    /// `None` if the founding is unknown, e.g. after `quorlited restore`.
    founding: Option<FoundingRecord>,
    /// The calls count as ended after this time without one.
    silence_min: Duration,
    /// The last call of the early caller.
    early_call_at: Instant,
    last_call: Option<(u64, Instant)>,
}

impl CallHistory {
    /// Calls that the previous process was receiving count as continuing, so a restart lets no write through.
    fn new(founding: Option<FoundingRecord>, silence_min: Duration, now: Instant) -> Self {
        Self {
            founding,
            silence_min,
            early_call_at: now,
            last_call: None,
        }
    }

    fn record_call(&mut self, cluster: u64, now: Instant, now_us: i64) {
        self.last_call = Some((cluster, now));
        let Some(founding) = &mut self.founding else { return };
        if !founding.is_called && now_us.abs_diff(founding.founded_us) < EARLY_PERIOD_US {
            founding.early_caller = cluster;
        }
        if founding.early_caller == cluster {
            founding.is_called = true;
            self.early_call_at = now;
        }
    }

    /// Forgets the calls that have ended, and returns the cluster that is still calling.
    fn update_caller(&mut self, now: Instant) -> Option<Caller> {
        if let Some(founding) = &mut self.founding {
            founding.is_called &= now - self.early_call_at < self.silence_min;
            if founding.is_called {
                return Some(Caller::Early(founding.early_caller));
            }
        }
        let (cluster, called_at) = self.last_call?;
        (now - called_at < self.silence_min).then_some(Caller::Late(cluster))
    }
}

/// Reports the calls of other clusters, and makes a node that has probably lost its data directory reject writes.
pub struct CallWatch {
    node: Node,
    path: PathBuf,
    calls: watch::Receiver<u64>,
    history: CallHistory,
    stored: Option<FoundingRecord>,
}

impl CallWatch {
    /// Reads the `founding` file in the data directory `dir`. `calls` comes from [`net::ClusterId::watch_callers`]. Call
    /// this before the node founds a cluster or serves clients.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Corrupt`] if a newer release wrote the file, and [`Error::Io`] if it cannot be read.
    pub fn open(dir: &Path, node: Node, calls: watch::Receiver<u64>) -> Result<Self, Error> {
        let path = dir.join(FILE_NAME);
        let stored = match FOUNDING_FILE_FORMAT.read(&path) {
            Err(error @ state_file::Error::Corrupt { .. }) => {
                warn!(%error, "ignoring the record of the cluster's founding");
                None
            }
            read => read?,
        };
        let founding = if node.membership().is_initialized() {
            stored
        } else {
            Some(FoundingRecord {
                founded_us: node.monitor().problems().now_us(),
                ..FoundingRecord::default()
            })
        };
        let history = CallHistory::new(founding, node.membership().progress_timeout(), Instant::now());
        let mut watch = Self {
            node,
            path,
            calls,
            history,
            stored,
        };
        watch.check();
        Ok(watch)
    }

    /// Runs until it is dropped.
    pub async fn run(mut self) {
        let reporter = self.node.monitor().problems().add_reporter();
        loop {
            reporter.report(self.check());
            self.store_founding().await;
            tokio::time::sleep(CHECK_INTERVAL_MIN).await;
            if let Ok(Ok(())) = tokio::time::timeout(CHECK_INTERVAL, self.calls.changed()).await {
                let cluster = *self.calls.borrow_and_update();
                let now_us = self.node.monitor().problems().now_us();
                self.history.record_call(cluster, Instant::now(), now_us);
            }
        }
    }

    /// Stops or resumes writes, and returns the problem.
    fn check(&mut self) -> Option<Finding> {
        let membership = self.node.membership();
        // A joining node is called before it knows its cluster, and a recovered node by the members that it has left behind.
        let is_foreign = |(Caller::Early(cluster) | Caller::Late(cluster)): &Caller| {
            *cluster != membership.cluster_id() && !membership.former_cluster_ids().contains(cluster)
        };
        let caller = self.history.update_caller(Instant::now()).filter(is_foreign);
        let stops_writes = matches!(caller, Some(Caller::Early(_))) && !self.has_had_other_members();
        let description = caller.map(|(Caller::Early(cluster) | Caller::Late(cluster))| {
            let address = &self.node.peer().address;
            let cause = format!("cluster {cluster:016x} has a member at this node's address, {address}");
            if !stops_writes {
                return cause;
            }
            format!(
                "this node has founded a new cluster, but {cause}, so it rejects writes; if its data disk is not \
                 mounted, stop the node and mount the disk; otherwise remove the node from that cluster"
            )
        });
        membership.set_sole_member_refusal(description.clone().filter(|_| stops_writes));
        let description = description.filter(|_| membership.cluster_id() != 0)?;
        Some(Finding::new(ProblemKind::CalledByOtherCluster, description))
    }

    /// The founding membership is the entry at index 0, and every join adds a later one.
    fn has_had_other_members(&self) -> bool {
        let status = self.node.status();
        status.membership_index > 0 || status.members.len() > 1
    }

    async fn store_founding(&mut self) {
        let Some(founding) = self.history.founding.filter(|founding| self.stored != Some(*founding)) else {
            return;
        };
        self.stored = Some(founding);
        let path = self.path.clone();
        let writing = tokio::task::spawn_blocking(move || FOUNDING_FILE_FORMAT.write(&path, &founding));
        if let Ok(Err(error)) = writing.await {
            warn!(
                error = common::error_chain(&error),
                "could not record the cluster's founding"
            );
        }
    }
}
