//! Checks that write timestamps follow the leader's clock after the faults end, despite earlier clock errors.

use std::time::Duration;

use protocol::request::{OutcomeKind, RequestKind, Statement, Value, WriteReply};
use store::environment::Clock;
use tokio::time::sleep;

use super::{POLL_INTERVAL_MS, World};

/// How far a write's timestamp may be ahead of the leader's clock, in milliseconds. Some slack is needed because the
/// previous write may have been stamped by a different leader, whose clock was ahead.
const TIMESTAMP_AHEAD_MAX_MS: i64 = 1_000;

const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

const CURRENT_TIME_MS_SQL: &str = "SELECT CAST(unixepoch('subsec') * 1000 AS INTEGER)";

impl World {
    /// Waits for a leader, sends a write that selects the current time, and checks that time against the leader's
    /// clock.
    pub(super) async fn check_write_timestamp(&self) {
        loop {
            if let Some((machine, leader)) = self.leader() {
                let clock = &self.machines[machine].clock;
                let write =
                    leader
                        .node
                        .writer()
                        .stamp(vec![Statement::new(CURRENT_TIME_MS_SQL)], RequestKind::Request, true);
                // A write that has to wait for a quorum gets a new timestamp, so accept any timestamp between the start
                // and the end of the `write` call.
                let before = clock.now_us() / 1000;
                let reply = leader.node.writer().write(write, WRITE_TIMEOUT).await;
                let after = clock.now_us() / 1000;
                if let Some(time) = reply.ok().as_ref().and_then(parse_time_ms) {
                    if !(before - 1..=after + TIMESTAMP_AHEAD_MAX_MS).contains(&time) {
                        self.fail(format!(
                            "a write has timestamp {time}, but the leader's clock read {before} before the write \
                             and {after} after it (Unix time in milliseconds)"
                        ));
                    }
                    return;
                }
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }
}

fn parse_time_ms(reply: &WriteReply) -> Option<i64> {
    let Some(OutcomeKind::Rows(rows)) = &reply.outcomes.first()?.kind else {
        return None;
    };
    match rows.to_rows().ok()?.first()?.cells.first()?.value {
        Some(Value::Integer(time)) => Some(time),
        Some(Value::Real(_) | Value::Text(_) | Value::InvalidText(_) | Value::Blob(_)) | None => None,
    }
}
