//! Unit tests for the Raft module, including openraft's storage test suite.

use std::sync::Arc;

use protocol::entry::Command;
use tokio::time::Instant;

use crate::raft::proposal::Proposal;

mod encoding;
mod entry_cache;
mod feed_reset;
mod log_check;
mod members;
mod pipeline;
mod reads;
mod settings;
mod snapshot;
mod suite;
mod terms;

fn make_proposal(command: Command) -> Proposal {
    Proposal::new(Arc::new(command), Instant::now())
}
