//! Proposes the entries with which a leader updates the planner statistics, because the workload's tables are too small
//! for the leader to do so. The statistics are part of the content that the replicas compare. They must not depend on the
//! page layout, and the analysis limit must not affect the workload's own ANALYZE (invariant D3).

use protocol::request::{SessionContext, Statement, WriteRequest};

use super::{REQUEST_TIMEOUT, SimClient, first_error};

const ANALYSIS_ONE_IN: u64 = 80;

/// Like the leader's entries, this also edits the statistics, and is followed by a single reload of the schema.
const ANALYSIS_SQL: &str = "ANALYZE main.sqlite_schema; INSERT INTO main.sqlite_stat1 VALUES('log', NULL, '1000');
    ANALYZE main.log_by_client; DELETE FROM main.sqlite_stat1 WHERE tbl='log' AND idx IS NULL;
    UPDATE main.sqlite_stat1 SET stat='30' || ltrim(stat, '0123456789') WHERE CAST(stat AS INTEGER)<30";

impl SimClient {
    pub(super) async fn analyze_occasionally(&mut self) {
        if !self.analysis_rng.one_in(ANALYSIS_ONE_IN) {
            return;
        }
        let Some((_, leader)) = self.world.leader() else { return };
        let write = WriteRequest {
            statements: vec![Statement::new(ANALYSIS_SQL)],
            analysis_limit: *self.analysis_rng.pick(&[3, 50]),
            session: Some(SessionContext::default()),
            ..WriteRequest::default()
        };
        let result = tokio::select! {
            biased;
            _ = leader.process.crashed() => return,
            result = leader.node.writer().write(write, REQUEST_TIMEOUT) => result,
        };
        if result.is_ok_and(|reply| first_error(&reply).is_none()) {
            self.world.counts.add("indexes analyzed");
        }
    }
}
