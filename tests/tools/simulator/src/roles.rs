//! Promotes and demotes members as an operator's requests would.
//!
//! Invariant: after a successful request, the leader's committed membership has the new role.

use std::time::Duration;

use store::Error;
use store::member::MemberKind;
use tokio::time::timeout;

use crate::machine::Machine;
use crate::removal::wait_for_active_leader;
use crate::world::World;

/// Timeout for the request to each leader.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns whether the node on `machine` is known to have the role `kind`.
pub async fn change_role(world: &World, machine: &Machine, kind: MemberKind) -> bool {
    // The second request goes to the successor of a leader that is being demoted.
    for _ in 0..2 {
        let Ok(leader) = timeout(REQUEST_TIMEOUT, wait_for_active_leader(world)).await else {
            break;
        };
        let membership = leader.node.membership();
        match timeout(REQUEST_TIMEOUT, membership.change_role(&machine.name, kind)).await {
            _ if !leader.process.is_alive() => break,
            Ok(Ok(())) => {
                let is_voter = kind == MemberKind::Voter;
                let mut members = membership.committed_members().into_iter();
                let member = members.find(|member| member.peer.name == machine.name);
                if member.is_some_and(|member| member.voter != is_voter || member.catching_up) {
                    world.fail(format!("{} is not a {kind:?} after a successful request", machine.name));
                }
                world.counts.add(if is_voter { "promotions" } else { "demotions" });
                world.trace.record_line(&machine.name, format_args!("is a {kind:?}"));
                return true;
            }
            Ok(Err(Error::NotLeader { leader: Some(_) })) => {}
            Ok(Err(_)) | Err(_) => break,
        }
    }
    world
        .trace
        .record_line(&machine.name, format_args!("may or may not have become a {kind:?}"));
    false
}
