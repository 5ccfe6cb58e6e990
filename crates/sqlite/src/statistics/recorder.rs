//! Keeps the samples of one connection until they are known to be final.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use crate::statistics::normalized::{INVALID_STATEMENT, NormalizedStatement};
use crate::statistics::table::{StatementCounters, StatementStatistics};

/// Maximum number of different statements to keep. A request with more statements publishes them early, so they are
/// counted twice if it has to be executed again.
const PENDING_MAX: usize = 128;

/// The measurements of one execution.
#[derive(Clone, Copy, Default)]
pub(crate) struct Sample {
    pub(crate) elapsed: Duration,
    /// The number of rows that the statement returned or changed.
    pub(crate) rows: u64,
    pub(crate) is_error: bool,
    pub(crate) is_full_scan: bool,
}

impl From<Sample> for StatementCounters {
    fn from(sample: Sample) -> Self {
        let elapsed_ns = u64::try_from(sample.elapsed.as_nanos()).unwrap_or(u64::MAX);
        Self {
            calls: 1,
            total_ns: elapsed_ns,
            max_ns: elapsed_ns,
            max_at_us: i64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_micros()).unwrap_or(0),
            rows: sample.rows,
            errors: sample.is_error.into(),
            full_scans: sample.is_full_scan.into(),
        }
    }
}

/// The samples that a connection has not published yet.
#[derive(Default)]
pub(crate) struct StatementRecorder {
    statistics: StatementStatistics,
    pending: Vec<(Arc<NormalizedStatement>, StatementCounters)>,
    /// The number of elements at the start of `pending` that [`Self::restart_attempt`] keeps.
    kept_count: usize,
    /// The position in `pending` and the sample of the last statement that ran.
    last: Option<(usize, Sample)>,
}

impl StatementRecorder {
    pub(crate) fn new(statistics: StatementStatistics) -> Self {
        Self {
            statistics,
            pending: Vec::new(),
            kept_count: 0,
            last: None,
        }
    }

    /// Records an execution of `statement`, which is `None` for a statement that is not counted.
    pub(crate) fn record(&mut self, statement: Option<&Arc<NormalizedStatement>>, sample: Sample) {
        self.last = None;
        let Some(statement) = statement else { return };
        let same = self.pending[self.kept_count..]
            .iter()
            .rposition(|(known, _)| known.id == statement.id);
        if let Some(position) = same.map(|offset| self.kept_count + offset) {
            self.pending[position].1.add(&sample.into());
            self.last = Some((position, sample));
            return;
        }
        if self.pending.len() >= PENDING_MAX {
            self.publish();
        }
        self.last = Some((self.pending.len(), sample));
        self.pending.push((Arc::clone(statement), sample.into()));
    }

    /// Records a statement that SQLite could not prepare.
    pub(crate) fn record_invalid_statement(&mut self) {
        let sample = Sample {
            is_error: true,
            ..Sample::default()
        };
        self.record(Some(&INVALID_STATEMENT), sample);
    }

    /// Counts the last statement as an error, e.g. because it turned out to violate a deferred foreign key.
    pub(crate) fn mark_last_as_failed(&mut self) {
        if let Some((position, sample)) = self.last.as_mut().filter(|(_, sample)| !sample.is_error) {
            let counters = &mut self.pending[*position].1;
            counters.errors += 1;
            counters.rows = counters.rows.saturating_sub(sample.rows);
            sample.is_error = true;
            sample.rows = 0;
        }
    }

    /// Discards the samples of an attempt to execute a write, because the write starts again.
    pub(crate) fn restart_attempt(&mut self) {
        self.pending.truncate(self.kept_count);
        self.last = None;
    }

    /// Like [`Self::restart_attempt`], but keeps the last sample, because later attempts skip its statement.
    pub(crate) fn restart_attempt_without_last_statement(&mut self) {
        let last = self
            .last
            .map(|(position, sample)| (Arc::clone(&self.pending[position].0), sample.into()));
        self.restart_attempt();
        self.pending.extend(last);
        self.kept_count = self.pending.len();
    }

    /// Adds the samples to the node's statistics.
    pub(crate) fn publish(&mut self) {
        if !self.pending.is_empty() {
            self.statistics.add_all(&self.pending);
            self.discard();
        }
    }

    /// Discards all samples, because their statements will be executed again.
    pub(crate) fn discard(&mut self) {
        self.kept_count = 0;
        self.restart_attempt();
    }
}
