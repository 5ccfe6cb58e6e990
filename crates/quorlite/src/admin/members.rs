//! Requests to one specific member of the cluster. They never fail over to another node.

use std::time::Duration;

use anyhow::{anyhow, bail, ensure};
use serde_json::Value;

use crate::client::{ApiClient, ClientError, Member, OutgoingRequest};

/// Time between two requests while a command waits for a node.
pub const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Fetches the members, each with the URL at which to contact it in `api_addr`.
pub fn locate_members(client: &ApiClient) -> Result<Vec<Member>, ClientError> {
    let mut members = client.fetch_members()?;
    // The advertised address may be unusable, e.g. outside a container. With several members, the address that the user
    // specified cannot replace it, because that address may belong to a load balancer.
    if let [only] = &mut members[..] {
        only.api_addr = client.url();
    }
    Ok(members)
}

/// Returns the member `id`. Fails if there is no such member, or if it is unreachable.
pub fn find_reachable_member<'m>(members: &'m [Member], id: &str) -> anyhow::Result<&'m Member> {
    let Some(member) = members.iter().find(|member| member.id == id) else {
        let ids = Vec::from_iter(members.iter().map(|member| member.id.as_str()));
        bail!("no node has the id {id:?}; current members: {}", ids.join(", "));
    };
    ensure!(member.reachable, "{id} is unreachable: {}", member.error);
    Ok(member)
}

/// Fails unless the cluster has a leader that runs Quorlite.
pub fn check_quorlite_leader(members: &[Member]) -> anyhow::Result<()> {
    let Some(leader) = members.iter().find(|member| member.leader) else {
        bail!("there is no leader; run `quorlite doctor`");
    };
    // rqlite does not report this field.
    ensure!(leader.applied_index.is_some(), "rqlite does not support this command");
    Ok(())
}

/// Fetches the `/status` of `member`. Fails if the node is still starting, or if another node responds, e.g. because all
/// nodes advertise `localhost`.
pub fn fetch_member_status(client: &ApiClient, member: &Member) -> anyhow::Result<Value> {
    let Member { id, api_addr, .. } = member;
    ensure!(member.reachable, "{id} is unreachable: {}", member.error);
    let response = client.fetch(&OutgoingRequest::get(&format!("{api_addr}/status")));
    let status = response.and_then(|response| response.json());
    let status = status.map_err(|error| anyhow!("could not fetch the status of {id} from {api_addr}: {error}"))?;
    match status["store"]["node_id"].as_str() {
        Some(responder) if responder == id => Ok(status),
        Some(responder) => bail!("{responder} responded at {api_addr} instead of {id}; check -http-adv-addr"),
        None => bail!("{id} is starting"),
    }
}

/// Returns why the node at `url` is not ready or lacks committed entries, or `None` if it is ready and has caught up.
pub fn fetch_readiness_problem(client: &ApiClient, url: &str) -> Result<Option<String>, ClientError> {
    // The timeout includes a request to the leader, which takes 5 s on a new TLS connection from 1 s away.
    match client.fetch(&OutgoingRequest::get(&format!("{url}/readyz?sync&timeout=7s"))) {
        Ok(_) => Ok(None),
        Err(ClientError::Status { status, body }) => {
            let failed_check = body.lines().last().unwrap_or(status.as_str());
            Ok(Some(failed_check.trim_start_matches("[+]").to_owned()))
        }
        Err(error) => Err(error),
    }
}
