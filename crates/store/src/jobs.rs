//! Tracks the progress of *jobs*: work whose duration grows with the size of the database, such as a transfer or a
//! backup.
//!
//! A job passes through phases. The time left is estimated for the current phase, from its average speed so far. For
//! example, a transfer that has copied 20 of 100 GB in 5 minutes has 20 minutes of copying left.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::info;

#[cfg(test)]
mod tests;

/// How often a running job logs its progress.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// A transfer makes progress if it has taken a step within this time, and at least this long after it began. Short attempts
/// that keep failing therefore do not count.
const PROGRESS_WINDOW: Duration = Duration::from_secs(5);

/// A transfer has stalled if it takes no step for this long. This is generous, because an fsync and the installation
/// report no progress.
pub(crate) const STEP_TIME_MAX: Duration = Duration::from_secs(10 * 60);

/// The purpose of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobKind {
    /// Sends this node's database to another node.
    SendDatabase,
    /// Receives and installs another node's database.
    ReceiveDatabase,
    /// Takes a backup in SQLite's file format.
    Backup,
    /// Writes a SQL dump.
    Dump,
    /// Imports a backup or a dump.
    Restore,
}

impl JobKind {
    /// Returns the identifier that is used in the log and in JSON, e.g. `send_database`.
    pub fn name(self) -> &'static str {
        match self {
            Self::SendDatabase => "send_database",
            Self::ReceiveDatabase => "receive_database",
            Self::Backup => "backup",
            Self::Dump => "dump",
            Self::Restore => "restore",
        }
    }
}

/// What a job is currently doing. The numbers are sent to other nodes, and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobPhase {
    /// The job has not begun to copy data.
    Preparing = 0,
    /// The job is reading the data that an interrupted attempt has received.
    Resuming = 1,
    /// The job is copying the database.
    Copying = 2,
    /// The job is checking the integrity of the copy.
    Checking = 3,
    /// The job is replacing the current database.
    Installing = 4,
    /// The job is sending a copy that it has spilled to disk.
    Sending = 5,
    /// The job is downloading a backup.
    Downloading = 6,
}

impl JobPhase {
    /// Returns the identifier that is used in the log and in JSON, e.g. `copying`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Preparing => "preparing",
            Self::Resuming => "resuming",
            Self::Copying => "copying",
            Self::Checking => "checking",
            Self::Installing => "installing",
            Self::Sending => "sending",
            Self::Downloading => "downloading",
        }
    }

    /// Returns the phase of a database transfer that has the given number.
    pub(crate) fn of_transfer(number: u32) -> Option<Self> {
        let phases = [
            Self::Preparing,
            Self::Resuming,
            Self::Copying,
            Self::Checking,
            Self::Installing,
        ];
        phases.into_iter().find(|phase| *phase as u32 == number)
    }
}

/// The progress of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobStatus {
    /// The purpose of the job.
    pub kind: JobKind,
    /// The name of the other node of a transfer.
    pub peer: Option<String>,
    /// What the job is doing.
    pub phase: JobPhase,
    /// The part of the phase that is complete.
    pub done_bytes: u64,
    /// The size of the phase, or 0 if it is unknown.
    pub total_bytes: u64,
    /// The time since the job began.
    pub elapsed: Duration,
    /// The estimated time until the phase ends, if it is known.
    pub time_left: Option<Duration>,
}

/// The running jobs of one node.
#[derive(Default)]
pub(crate) struct Jobs(Mutex<Vec<Weak<Mutex<JobState>>>>);

/// A handle through which a job reports its progress. The job ends when the last clone is dropped.
#[derive(Clone)]
pub struct Job(Arc<Mutex<JobState>>);

struct JobState {
    kind: JobKind,
    peer: Option<String>,
    phase: JobPhase,
    done_bytes: u64,
    total_bytes: u64,
    /// See [`Job::steps`].
    steps: u64,
    started_at: Instant,
    /// When the phase began, and how many bytes were already complete, e.g. in a resumed transfer.
    phase_start: (Instant, u64),
    progressed_at: Instant,
    logged_at: Instant,
}

impl Jobs {
    pub(crate) fn begin(&self, kind: JobKind, peer: Option<&str>) -> Job {
        let now = Instant::now();
        let state = Arc::new(Mutex::new(JobState {
            kind,
            peer: peer.map(str::to_owned),
            phase: JobPhase::Preparing,
            done_bytes: 0,
            total_bytes: 0,
            steps: 0,
            started_at: now,
            phase_start: (now, 0),
            progressed_at: now,
            logged_at: now,
        }));
        self.0.lock().push(Arc::downgrade(&state));
        Job(state)
    }

    fn running(&self) -> Vec<Job> {
        let mut jobs = self.0.lock();
        jobs.retain(|job| job.strong_count() > 0);
        jobs.iter().filter_map(Weak::upgrade).map(Job).collect()
    }

    /// Returns the running jobs, oldest first.
    pub(crate) fn list(&self) -> Vec<JobStatus> {
        self.running().iter().map(Job::status).collect()
    }

    /// Returns whether a transfer to this node is running and makes progress.
    pub(crate) fn is_receiving_database(&self) -> bool {
        self.running().iter().any(|job| {
            let state = job.0.lock();
            state.kind == JobKind::ReceiveDatabase
                && state.progressed_at.elapsed() < PROGRESS_WINDOW
                && state.progressed_at - state.started_at >= PROGRESS_WINDOW
        })
    }

    /// Returns whether a transfer to this node is running, and has taken a step within [`STEP_TIME_MAX`].
    pub(crate) fn has_incoming_transfer(&self) -> bool {
        self.running().iter().any(|job| {
            let state = job.0.lock();
            state.kind == JobKind::ReceiveDatabase && state.progressed_at.elapsed() < STEP_TIME_MAX
        })
    }

    /// Returns whether this node has received all pages of a database, and is checking or installing it.
    pub(crate) fn is_installing_database(&self) -> bool {
        self.running().iter().any(|job| {
            let state = job.0.lock();
            state.kind == JobKind::ReceiveDatabase && matches!(state.phase, JobPhase::Checking | JobPhase::Installing)
        })
    }

    /// Logs the progress of each job that has not been logged for [`LOG_INTERVAL`]. Called several times per second.
    pub(crate) fn log_progress(&self) {
        for job in self.running() {
            if job.0.lock().logged_at.elapsed() < LOG_INTERVAL {
                continue;
            }
            job.0.lock().logged_at = Instant::now();
            let status = job.status();
            info!(
                kind = status.kind.name(),
                peer = status.peer,
                phase = status.phase.name(),
                done_bytes = status.done_bytes,
                total_bytes = status.total_bytes,
                seconds_left = status.time_left.map(|time| time.as_secs()),
                "job in progress"
            );
        }
    }
}

impl Job {
    /// Records that the job has completed `done_bytes` of `phase`. `total_bytes` is the size of the phase, or 0 if it
    /// is unknown.
    pub fn set_progress(&self, phase: JobPhase, done_bytes: u64, total_bytes: u64) {
        let mut state = self.0.lock();
        if state.phase != phase {
            state.phase_start = (Instant::now(), done_bytes);
        }
        state.phase = phase;
        state.done_bytes = done_bytes;
        state.total_bytes = total_bytes;
        state.steps += 1;
        state.progressed_at = Instant::now();
    }

    /// Returns the number of calls to [`Self::set_progress`]. It also advances during work that `done_bytes` does not
    /// cover, e.g. while an integrity check reads more pages than estimated.
    pub(crate) fn steps(&self) -> u64 {
        self.0.lock().steps
    }

    pub(crate) fn status(&self) -> JobStatus {
        let state = self.0.lock();
        JobStatus {
            kind: state.kind,
            peer: state.peer.clone(),
            phase: state.phase,
            done_bytes: state.done_bytes,
            total_bytes: state.total_bytes,
            elapsed: state.started_at.elapsed(),
            time_left: state.estimate_time_left(),
        }
    }
}

impl JobState {
    fn estimate_time_left(&self) -> Option<Duration> {
        let (started_at, start_bytes) = self.phase_start;
        let left_bytes = u128::from(self.total_bytes.checked_sub(self.done_bytes)?);
        let completed_bytes = u128::from(self.done_bytes.saturating_sub(start_bytes));
        let left_ms = (started_at.elapsed().as_millis() * left_bytes).checked_div(completed_bytes)?;
        Some(Duration::from_millis(u64::try_from(left_ms).ok()?))
    }
}
