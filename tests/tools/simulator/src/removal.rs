//! Removes a member as an operator's request would, which follows the leader when it hands over to be removed.

use std::time::Duration;

use store::Error;
use store::member::{Leadership, RemovalPolicy};
use tokio::time::{sleep, timeout};

use crate::machine::RunningNode;
use crate::world::World;

/// Timeout for the request to each leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Returns whether the removal of the member `name` is known to be committed.
pub async fn remove_member(world: &World, name: &str) -> bool {
    // A successor that returns the leadership ends the request.
    for _ in 0..2 {
        let Ok(leader) = timeout(REQUEST_TIMEOUT, wait_for_active_leader(world)).await else {
            break;
        };
        let membership = leader.node.membership();
        let result = timeout(
            REQUEST_TIMEOUT,
            membership.remove_member(name, RemovalPolicy::PreserveQuorum),
        )
        .await;
        match result {
            _ if !leader.process.is_alive() => break,
            Ok(Ok(())) => {
                world.trace.record_line("ops", format_args!("{name} is removed"));
                return true;
            }
            Ok(Err(Error::NotLeader { leader: Some(_) })) => {}
            Ok(Err(_)) | Err(_) => break,
        }
    }
    world
        .trace
        .record_line("ops", format_args!("removal of {name} has an unknown outcome"));
    false
}

/// Waits as a node does before it forwards a request, because a leader rejects requests right after its election.
pub async fn wait_for_active_leader(world: &World) -> RunningNode {
    loop {
        if let Some((_, leader)) = world.leader()
            && leader.node.is_leader(Leadership::Active)
        {
            return leader;
        }
        sleep(POLL_INTERVAL).await;
    }
}
