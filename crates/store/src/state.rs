//! [`NodeState`] reports how far this node has applied the log, and whether it has paused or stopped.
//!
//! Raft's state machine writes the indexes and pauses apply, and only the applier can write [`ApplyStatus`]. Any task
//! can stop the node or record an event. A value that one task owns does not belong here.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use apply::ApplyStatus;
use common::state_file;
use protocol::Position;
use tokio::sync::{Notify, watch};
use tracing::error;

use crate::environment::{Clock, ClockMonitor};
use crate::events::EventLog;
use crate::running_upload::RunningUpload;
use crate::state::apply_wait::ApplyWait;

pub(crate) mod apply_wait;

/// The state that the tasks of one node share.
pub(crate) struct NodeState {
    /// The last applied index, published after the SQLite commit.
    pub applied: watch::Sender<u64>,
    /// Ends a delay in which a follower collects entries for its next batch, or the leader for its next proposal.
    pub apply_request: Notify,
    /// Index of the last entry that Raft has delivered to the state machine. This index keeps advancing during a
    /// quarantine, while `applied` does not.
    pub received_index: AtomicU64,
    /// What the applier is doing, and the settings of its database.
    pub applier: Arc<ApplyStatus>,
    /// Whether this node has paused applying entries, and why.
    pub apply_wait: ApplyWait,
    /// Why the node stopped applying entries. Set at most once.
    pub stopped: watch::Sender<Option<StopCause>>,
    /// The position of the last snapshot taken or installed.
    pub last_snapshot: watch::Sender<Position>,
    /// The index through which the log archive is known to have stored the log, or 0.
    pub archived_index: AtomicU64,
    /// Asks the log archive to upload now, e.g. because the node needs the space of the entries.
    pub archive_upload: Notify,
    /// The log archive's upload that is in progress on this node.
    pub running_upload: RunningUpload,
    /// The wall clock of this node.
    pub clock: Arc<dyn Clock>,
    /// Monitors clock skew between nodes. The applier notifies the monitor when write timestamps go backward.
    pub clocks: Arc<ClockMonitor>,
    pub events: EventLog,
}

impl NodeState {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            applied: watch::Sender::new(0),
            apply_request: Notify::new(),
            received_index: AtomicU64::new(0),
            applier: Arc::default(),
            apply_wait: ApplyWait::default(),
            stopped: watch::Sender::new(None),
            last_snapshot: watch::Sender::new(Position::default()),
            archived_index: AtomicU64::new(0),
            archive_upload: Notify::new(),
            running_upload: RunningUpload::default(),
            clock: clock.clone(),
            clocks: Arc::new(ClockMonitor::new(clock.clone())),
            events: EventLog::new(clock),
        }
    }

    /// Records that a snapshot was taken or installed, which makes the database durable through `at`.
    pub(crate) fn record_snapshot(&self, at: Option<Position>) {
        let Some(at) = at else { return };
        self.last_snapshot.send_if_modified(|last| {
            // Keep only the highest index, because a local snapshot can be reported after a newer snapshot from the
            // leader was installed.
            let newer = last.index < at.index;
            if newer {
                *last = at;
            }
            newer
        });
    }

    /// Stops the node because of a [failure](StopCause::Failure).
    pub(crate) fn stop(&self, reason: String) {
        self.stop_with_cause(StopCause::Failure(reason));
    }

    /// Stops the node if the fsync of a state file in its data directory `dir` has failed (invariant D5).
    pub(crate) fn stop_after_failed_fsync(&self, dir: &Path) {
        if let Some(reason) = state_file::take_fsync_failure(dir) {
            self.stop(reason);
        }
    }

    /// Records why the node must stop, and notifies the tasks that watch `stopped`. Only the first reason is kept.
    pub(crate) fn stop_with_cause(&self, reason: StopCause) {
        self.stopped.send_if_modified(|stopped| {
            if stopped.is_some() {
                return false;
            }
            error!(%reason, "stopping node to protect data");
            *stopped = Some(reason);
            true
        });
    }
}

/// Why a node has stopped itself. Each variant contains the message for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopCause {
    /// A failure after which the node may be restarted, e.g. a failed flush.
    Failure(String),
    /// The node may have the last copy of acknowledged writes. A restart fails with
    /// [`DataDirError::LastCopy`](crate::error::DataDirError::LastCopy).
    LastCopy(String),
}

impl fmt::Display for StopCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Failure(message) | Self::LastCopy(message)) = self;
        f.write_str(message)
    }
}
