//! Limits how many reads run or wait at a time, and how large their results may be.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metrics::{Counter, Registry};
use store::environment::THREADS_MAX;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::caller::Caller;
use crate::error::{Error, FailureKind};
use crate::read::queries::QueryRegistry;
use crate::read::query::{now, read_error};
use crate::read::slow_log::SlowQueryLog;

/// Maximum time that a read waits for a thread and a connection.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A node's reads in progress, and their limits.
#[derive(Debug)]
pub struct Reads {
    /// The configured limits.
    pub limits: ReadLimits,
    /// The reads in progress.
    pub queries: Arc<QueryRegistry>,
    /// Number of reads whose results were spilled to a file for a slow client.
    pub(crate) spilled: Counter,
    pub(crate) slow_queries: SlowQueryLog,
    /// One permit for each reader thread that may run at the same time.
    threads: Arc<Semaphore>,
}

/// Limits on reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadLimits {
    /// Maximum size of an encoded result; 0 means no limit.
    pub result_bytes_max: u64,
    /// Maximum number of running or waiting reads.
    pub count_max: usize,
    /// Maximum number of read connections; 0 means no limit. Additional reads wait without occupying a thread.
    pub readers_max: usize,
    /// How long a client may go without consuming data before its response is aborted. Once a read has waited for its
    /// client for a total of one sixth of this time, it writes the rest of its result to a temporary file, so that it
    /// can release its SQLite snapshot (invariant D10).
    pub stall_timeout: Duration,
}

impl Reads {
    pub(crate) fn new(limits: ReadLimits, slow_queries: SlowQueryLog, registry: &Registry) -> Self {
        let threads = match limits.readers_max {
            0 => THREADS_MAX.reads,
            limit => limit.min(THREADS_MAX.reads),
        };
        let queries = Arc::new(QueryRegistry::new(limits.count_max));
        registry.collect_from(&queries, |queries, scrape| {
            scrape.gauge(
                "quorlite_reads_running",
                "Number of running or waiting reads.",
                queries.count(),
            );
        });
        Self {
            limits,
            slow_queries,
            queries,
            spilled: registry.counter(
                "quorlite_reads_spilled_total",
                "Total number of reads whose results were spilled to disk for a slow client.",
            ),
            threads: Arc::new(Semaphore::new(threads)),
        }
    }

    /// Waits until a thread and a connection are available for a read. The read must keep the returned permit until it
    /// finishes.
    pub(crate) async fn admit(&self, deadline: Option<Instant>) -> Result<OwnedSemaphorePermit, AdmissionError> {
        if memory::is_under_pressure() {
            return Err(AdmissionError::MemoryPressure);
        }
        let (until, failure) = match (deadline, now() + ADMISSION_TIMEOUT) {
            (Some(deadline), longest) if deadline < longest => (deadline, AdmissionError::DeadlineExceeded),
            (_, longest) => (longest, AdmissionError::Busy),
        };
        let permit = tokio::time::timeout_at(until.into(), Arc::clone(&self.threads).acquire_owned()).await;
        // The semaphore is never closed.
        permit.ok().and_then(Result::ok).ok_or(failure)
    }

    /// Returns the result size limit for `caller`, where 0 means no limit. Forwarded reads have no limit here, because
    /// the node that the client is connected to enforces it.
    pub(crate) fn result_bytes_max(&self, caller: &Caller) -> u64 {
        caller.client.map_or(0, |_| self.limits.result_bytes_max)
    }

    /// Returns the size limit for results that are spooled, where 0 means no limit. It also applies to forwarded
    /// statements, because their results are complete before the other node receives them.
    pub(crate) fn spooled_result_bytes_max(&self) -> u64 {
        self.limits.result_bytes_max
    }
}

/// Why a read could not get a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionError {
    /// The read's own deadline expired first.
    DeadlineExceeded,
    /// No thread became available within [`ADMISSION_TIMEOUT`].
    Busy,
    /// The memory use of the process is near its limit.
    MemoryPressure,
}

impl From<AdmissionError> for Error {
    fn from(error: AdmissionError) -> Self {
        match error {
            AdmissionError::DeadlineExceeded => Self::new(FailureKind::Rejected, "context deadline exceeded"),
            AdmissionError::MemoryPressure => {
                Self::new(FailureKind::Busy, "the node is low on memory; try again later")
            }
            AdmissionError::Busy => read_error(sqlite::Error::Busy),
        }
    }
}
