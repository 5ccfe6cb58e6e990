//! Checks the eviction of idempotency keys under the limit that a leader with a full disk sets.
//!
//! The workload's clients retry without `X-Quorlite-Key-Since`, so the nodes lower their limit only after those clients
//! have finished. The final verification then compares the remaining keys, and the log archive replays their eviction.

use std::time::Duration;

use protocol::request::{ClientKey, IdempotencyKey, KeyOrigin, ReplyOutcome, RequestKind, WriteReply};
use tokio::time::sleep;

use super::{POLL_INTERVAL_MS, World, make_filler_write};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The nodes evict a limited number of keys per write. This many writes evict all keys of the workload.
const EVICTING_WRITES: u32 = 3;

impl World {
    /// Checks that a retry is rejected after all keys but the newest have been evicted.
    pub(super) async fn check_key_eviction(&self) {
        let first = self.write_with_key(0, 0).await;
        for number in 1..=EVICTING_WRITES {
            self.write_with_key(number, 0).await;
        }
        let retried = self.write_with_key(0, first.index - 1).await;
        if retried.outcome() == ReplyOutcome::KeyExpired {
            self.counts.add("evicted keys retried");
        } else if !self.was_corrupted() {
            self.fail(format!(
                "the retry of a write whose key was evicted returned {retried:?}"
            ));
        }
    }

    async fn write_with_key(&self, number: u32, since_index: u64) -> WriteReply {
        loop {
            if let Some((_, leader)) = self.leader() {
                let writer = leader.node.writer();
                let mut write = writer.stamp(vec![make_filler_write()], RequestKind::Execute, true);
                let key = ClientKey {
                    key: format!("eviction-{number}"),
                    since_index,
                    ..ClientKey::default()
                };
                write.key = Some(IdempotencyKey {
                    origin: Some(KeyOrigin::Client(key)),
                });
                if let Ok(reply) = writer.write(write, REQUEST_TIMEOUT).await
                    && leader.process.is_alive()
                {
                    return reply;
                }
            }
            sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
        }
    }
}
