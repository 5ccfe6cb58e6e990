//! Limits how many reads run or wait at a time, and how large their results may be.
//!
//! A table-restricted user's token may be on an untrusted device, and some statements cannot be interrupted. Such a
//! user therefore gets only a part of the connections and of the places in the queue, and keeps them until each read
//! has really ended.

use std::sync::Arc;
use std::time::{Duration, Instant};

use auth::CallerIdentity;
use memory::Quota;
use metrics::{Counter, Registry};
use protocol::request::Statement;
use sqlite::QueryCancelToken;
use store::environment::THREADS_MAX;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::body::CancelOnDrop;
use crate::caller::Caller;
use crate::error::{Error, FailureKind};
use crate::per_user::PerUser;
use crate::read::queries::{ChargeOnDrop, QueryRegistration, QueryRegistry};
use crate::read::query::{canceled_error, now, read_error};
use crate::read::query_log::{QueryLog, QueryLogOptions};

/// Maximum time that a read waits for a thread and a connection.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(10);

/// A table-restricted user gets this fraction of the connections and of [`ReadLimits::count_max`], but at least one.
const USER_PART_DIVISOR: usize = 4;

/// A node's reads in progress, and their limits.
#[derive(Debug)]
pub struct Reads {
    /// The configured limits.
    pub limits: ReadLimits,
    /// The reads in progress.
    pub queries: Arc<QueryRegistry>,
    /// Number of reads whose results were spilled to a file for a slow client.
    pub(crate) spilled: Counter,
    pub(crate) query_log: QueryLog,
    /// One permit for each reader thread that may run at the same time.
    threads: Arc<Semaphore>,
    /// Each restricted user's part of `threads`.
    user_threads: UserPermits,
    /// Each restricted user's part of `queries`.
    user_queries: UserPermits,
    request_quotas: Arc<PerUser<Quota>>,
}

/// The same number of permits for each table-restricted user.
#[derive(Debug)]
struct UserPermits {
    count: usize,
    semaphores: PerUser<Semaphore>,
}

/// A read that is listed and may use a thread and a connection.
pub(crate) struct AdmittedRead {
    pub registration: QueryRegistration,
    /// Must be kept until the read's thread has finished.
    pub permit: ReadPermit,
    pub cancel: CancelOnDrop,
    /// Set for a restricted user. Must be kept for as long as the request waits for the read.
    pub charge: Option<ChargeOnDrop>,
}

/// The right to use a thread and a connection.
pub(crate) struct ReadPermit {
    _thread: OwnedSemaphorePermit,
    _user_thread: Option<OwnedSemaphorePermit>,
    _user_query: Option<OwnedSemaphorePermit>,
}

impl UserPermits {
    fn part_of(total: usize) -> Self {
        Self {
            count: (total / USER_PART_DIVISOR).clamp(1, Semaphore::MAX_PERMITS),
            semaphores: PerUser::default(),
        }
    }

    fn find(&self, identity: &CallerIdentity) -> Option<Arc<Semaphore>> {
        let user = identity.restricted_user()?;
        Some(self.semaphores.get_or_create(user, || Semaphore::new(self.count)))
    }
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
    pub(crate) fn new(
        limits: ReadLimits,
        query_log: QueryLogOptions,
        request_quotas: Arc<PerUser<Quota>>,
        registry: &Registry,
    ) -> Self {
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
            query_log: QueryLog::new(query_log, registry),
            queries,
            spilled: registry.counter(
                "quorlite_reads_spilled_total",
                "Total number of reads whose results were spilled to disk for a slow client.",
            ),
            threads: Arc::new(Semaphore::new(threads)),
            user_threads: UserPermits::part_of(threads),
            user_queries: UserPermits::part_of(limits.count_max),
            request_quotas,
        }
    }

    /// Returns whether a read of `identity` would have to wait for the same user's other reads.
    pub fn is_user_at_limit(&self, identity: &CallerIdentity) -> bool {
        let threads = self.user_threads.find(identity);
        threads.is_some_and(|threads| threads.available_permits() == 0)
    }

    /// Lists a read under `id`, and waits until it may run.
    pub(crate) async fn admit_read(
        &self,
        id: u64,
        statements: Vec<Statement>,
        caller: &Caller,
        deadline: Option<Instant>,
    ) -> Result<AdmittedRead, Error> {
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let user_query = self
            .user_queries
            .find(&caller.identity)
            .map(Semaphore::try_acquire_owned);
        let user_query = user_query.transpose().map_err(|_| AdmissionError::UserBusy)?;
        let registration = self.queries.register(id, statements, caller, cancel.0.clone());
        let registration = registration.ok_or(AdmissionError::Busy)?;
        let admitting = async {
            // Wait for the user's own reads first, so that they do not queue in front of other users.
            let user_thread = match self.user_threads.find(&caller.identity) {
                Some(threads) => Some(acquire(threads, deadline, caller.timeout, AdmissionError::UserBusy).await?),
                None => None,
            };
            Ok::<_, AdmissionError>(ReadPermit {
                _thread: self.admit(deadline).await?,
                _user_thread: user_thread,
                _user_query: user_query,
            })
        };
        let permit = tokio::select! {
            biased;
            permit = admitting => permit?,
            () = registration.query.wait_until_canceled() => return Err(canceled_error()),
        };
        let charge = caller.identity.restricted_user().map(|user| ChargeOnDrop {
            query: Arc::downgrade(&registration.query),
            quota: self.request_quotas.get_or_create(user, Quota::default),
        });
        Ok(AdmittedRead {
            charge,
            registration,
            permit,
            cancel,
        })
    }

    /// Waits until a thread and a connection are available.
    pub(super) async fn admit(&self, deadline: Option<Instant>) -> Result<OwnedSemaphorePermit, AdmissionError> {
        if memory::is_under_pressure() {
            return Err(AdmissionError::MemoryPressure);
        }
        acquire(
            Arc::clone(&self.threads),
            deadline,
            ADMISSION_TIMEOUT,
            AdmissionError::Busy,
        )
        .await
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

/// Waits for a permit until the read's `deadline`, or fails with `timeout_error` after `timeout`.
async fn acquire(
    permits: Arc<Semaphore>,
    deadline: Option<Instant>,
    timeout: Duration,
    timeout_error: AdmissionError,
) -> Result<OwnedSemaphorePermit, AdmissionError> {
    let (wait, failure) = match deadline.map(|deadline| deadline.saturating_duration_since(now())) {
        Some(remaining) if remaining < timeout => (remaining, AdmissionError::DeadlineExceeded),
        Some(_) | None => (timeout, timeout_error),
    };
    let permit = tokio::time::timeout(wait, permits.acquire_owned()).await;
    // The semaphore is never closed.
    permit.ok().and_then(Result::ok).ok_or(failure)
}

/// Why a read could not get a thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdmissionError {
    /// The read's own deadline expired first.
    DeadlineExceeded,
    /// Too many reads are waiting, or no thread became available within [`ADMISSION_TIMEOUT`].
    Busy,
    /// The same user's other reads have used up the user's part of the node.
    UserBusy,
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
            AdmissionError::UserBusy => Self::new(FailureKind::Busy, "too many reads of this user in progress"),
            AdmissionError::Busy => read_error(sqlite::Error::Busy),
        }
    }
}
