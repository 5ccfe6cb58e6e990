//! Implements the `.doctor` command and the table that `.nodes` prints. Both contact only the connected node, because the
//! addresses that the other nodes advertise may be unusable from the client, e.g. behind `kubectl port-forward`.

use std::time::Duration;

use common::duration::format_duration;
use common::responses::activity::Health;

use crate::admin::status::summarize_nodes;
use crate::client::{ApiClient, ClientError, Member, OutgoingRequest, RequestTimeout};
use crate::doctor::statistics::list_statistics_notes;
use crate::doctor::{fetch_health_report, format_health_report};
use crate::shell::import;
use crate::shell::session::Session;

/// Prints the nodes and their problems. Counts as a failed command if there is a problem.
pub fn check_cluster_health(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let report = fetch_health_report(&session.client)?;
    // The rest is supplementary, and is unavailable on a node that is still starting.
    match session.client.fetch_members() {
        Err(ClientError::Interrupted) => return Err(ClientError::Interrupted),
        Ok(members) if !members.is_empty() => print_node_table(session, &members)?,
        Ok(_) | Err(_) => {}
    }
    if let Some(line) = describe_verification(&session.client) {
        session.print(&line)?;
    }
    for table in import::fetch_staging_tables(session, RequestTimeout::Short).unwrap_or_default() {
        session.print(&import::staging_table_cleanup_hint(&table))?;
    }
    if report.status != Health::Healthy {
        session.record_error();
    }
    session.print(&format_health_report(&report))?;
    let notes = list_statistics_notes(&session.client);
    notes.iter().try_for_each(|note| session.print(note))
}

/// Prints the role and the state of each of `members` as a table.
pub fn print_node_table(session: &mut Session, members: &[Member]) -> Result<(), ClientError> {
    let rows = Vec::from_iter(summarize_nodes(members).iter().map(|node| {
        let [id, role, state, lag, version, address] = node.to_cells();
        vec![id, role, state, address, version, lag]
    }));
    session.print_table(&["id", "role", "state", "address", "version", "entries behind"], &rows)
}

/// Describes the connected node's last comparison of the data, and the one that is running. Returns `None` if the node
/// does not report them.
fn describe_verification(client: &ApiClient) -> Option<String> {
    let request = OutgoingRequest::get("status?key=store.divergence.verification").with_timeout(RequestTimeout::Short);
    let verification = client.fetch(&request).ok()?.json().ok()?;
    let age = format_duration(Duration::from_secs(verification["age_seconds"].as_u64()?));
    let last = match verification["last"]["index"].as_u64() {
        Some(index) => format!("Last comparison of the data: {age} ago, at log index {index}."),
        None => "The data has not been compared yet. To start a comparison, run `quorlite verify`.".to_owned(),
    };
    Some(match verification["running"]["percent"].as_u64() {
        Some(percent) => format!("{last}\nA comparison is running: {percent}% done."),
        None => last,
    })
}
