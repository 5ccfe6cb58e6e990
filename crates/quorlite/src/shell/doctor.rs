//! Implements the `.doctor` command and the table that `.nodes` prints. `.doctor` fetches the status of every node,
//! compares the nodes, and prints each problem with a suggested fix. It reports the result of the last verification,
//! but does not start one, because that would make every node read its whole database.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::client::{ApiClient, ClientError, Member, OutgoingRequest, RequestTimeout, StatusCode};
use crate::shell::import;
use crate::shell::query::make_json_body;
use crate::shell::session::Session;

#[cfg(test)]
mod tests;

/// Maximum acceptable difference between the clocks of any two nodes. A larger skew is reported, because it makes
/// `datetime('now')` jump when the leader changes.
const CLOCK_SKEW_MS_MAX: f64 = 1_000.0;
/// A node that is more than this many log entries behind the most up-to-date node is reported as lagging.
const LAG_ENTRIES_MAX: u64 = 10_000;
/// A node's free disk space is reported as low when it is less than this multiple of the node's write threshold (the
/// amount of free space below which the node rejects writes).
const LOW_DISK_WRITE_THRESHOLD_MULTIPLE: u64 = 16;
/// A node is reported if it has not completed a verification for this long. The `QuorliteVerificationOverdue` alert has
/// the same threshold.
const VERIFICATION_AGE_SECONDS_MAX: u64 = 3 * 24 * 3600;

/// The status that a node reports.
#[derive(Debug, Default, Clone, PartialEq)]
struct NodeStatus {
    id: String,
    url: String,
    version: String,
    is_voter: bool,
    is_leader: bool,
    /// Why the node is unreachable, or `None` if it responded.
    error: Option<String>,
    is_ready: bool,
    applied_index: u64,
    data_dir_bytes: u64,
    /// The node's free disk space, and the amount of free space below which the node rejects writes, both in bytes.
    /// `None` if the node does not report them.
    disk: Option<(u64, u64)>,
    quarantine_reason: String,
    /// The corruption that the node's latest verification found, or empty if it found none.
    corruption: String,
    /// Whether a change has gone without an automatic backup for two intervals.
    is_backup_overdue: bool,
    /// The stalls that the node observes, on itself or on other nodes.
    stalls: Vec<Stall>,
    /// Offset of the node's clock from the local clock. The offset is positive if the node's clock is ahead.
    clock_offset_ms: Option<f64>,
    verification: Verification,
}

/// `store.divergence.verification` in a node's status.
#[derive(Debug, Default, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(default)]
struct Verification {
    running: Option<VerificationProgress>,
    error: String,
    last: Option<CompletedVerification>,
    age_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
struct VerificationProgress {
    percent: u64,
    seconds_left: Option<u64>,
}

/// Hashes are comparable only if they have the same log index.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
struct CompletedVerification {
    index: u64,
    hash: String,
}

/// An element of `store.stalls` in a node's status.
#[derive(Debug, Default, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(default)]
struct Stall {
    node_id: String,
    cause: String,
    description: String,
    hint: String,
}

/// Checks the health of the cluster and prints all problems.
pub fn check_cluster_health(session: &mut Session, _argument: &str) -> Result<(), ClientError> {
    let mut nodes = fetch_statuses(&session.client, session.client.fetch_members()?)?;
    for node in nodes.iter_mut().filter(|node| node.error.is_none()) {
        node.clock_offset_ms = measure_clock_offset(&session.client, &node.url);
    }
    print_node_table(session, &nodes)?;
    for line in describe_verification(&nodes) {
        session.print(&line)?;
    }
    let mut findings = diagnose_cluster(&nodes);
    // Also report tables left behind by an unfinished `.import`. Ignore errors from this query: it fails if there is no
    // leader, and `diagnose_cluster` has already reported that problem.
    findings.extend(
        import::fetch_staging_tables(session)
            .unwrap_or_default()
            .iter()
            .map(|table| import::staging_table_cleanup_hint(table)),
    );
    if findings.is_empty() {
        return session.print("No problems found.");
    }
    findings
        .iter()
        .try_for_each(|finding| session.print(&format!("* {finding}")))
}

/// Fetches the status of each of `members`, and prints the statuses as a table.
pub fn fetch_and_print_node_table(session: &mut Session, members: Vec<Member>) -> Result<(), ClientError> {
    let nodes = fetch_statuses(&session.client, members)?;
    print_node_table(session, &nodes)
}

fn print_node_table(session: &mut Session, nodes: &[NodeStatus]) -> Result<(), ClientError> {
    let newest = nodes.iter().map(|node| node.applied_index).max().unwrap_or(0);
    let rows = nodes.iter().map(|node| {
        let role = match (node.is_leader, node.is_voter) {
            (true, _) => "leader",
            (false, true) => "follower",
            (false, false) => "read replica",
        };
        let health = match &node.error {
            Some(_) => "unreachable",
            None if !node.quarantine_reason.is_empty() => "quarantined",
            None if !node.corruption.is_empty() => "corrupt",
            None if node.is_ready => "ready",
            None => "not ready",
        };
        let (lag, size) = match node.error {
            Some(_) => (String::new(), String::new()),
            None => (
                (newest - node.applied_index).to_string(),
                format!("{:.1} MB", node.data_dir_bytes as f64 / 1e6),
            ),
        };
        vec![
            node.id.clone(),
            role.to_owned(),
            health.to_owned(),
            node.url.clone(),
            node.version.clone(),
            lag,
            size,
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    session.print_table(
        &[
            "id",
            "role",
            "health",
            "address",
            "version",
            "entries behind",
            "on disk",
        ],
        &rows,
    )
}

/// Fetches the status of every member.
fn fetch_statuses(client: &ApiClient, members: Vec<Member>) -> Result<Vec<NodeStatus>, ClientError> {
    let mut nodes = Vec::new();
    for member in members {
        let mut node = NodeStatus {
            id: member.id,
            url: Some(member.api_addr)
                .filter(|url| !url.is_empty())
                .unwrap_or(member.addr),
            version: member.version,
            is_voter: member.voter,
            is_leader: member.leader,
            error: (!member.reachable).then_some(member.error),
            ..NodeStatus::default()
        };
        if node.error.is_none() {
            match fetch_status(client, &mut node) {
                Err(ClientError::Interrupted) => return Err(ClientError::Interrupted),
                Err(error) => node.error = Some(error.to_string()),
                Ok(()) => {}
            }
        }
        nodes.push(node);
    }
    Ok(nodes)
}

fn fetch_status(client: &ApiClient, node: &mut NodeStatus) -> Result<(), ClientError> {
    let url = format!("{}/status?key=store", node.url);
    let store = client.fetch(&OutgoingRequest::get(&url))?.json()?;
    node.applied_index = store["raft"]["applied_index"].as_u64().unwrap_or(0);
    node.data_dir_bytes = store["dir_size"].as_u64().unwrap_or(0);
    let disk = &store["disk"];
    node.disk = disk["free"].as_u64().zip(disk["write_threshold"].as_u64());
    node.stalls = serde_json::from_value(store["stalls"].clone()).unwrap_or_default();
    let divergence = &store["divergence"];
    if divergence["quarantined"] == true {
        divergence["reason"]
            .as_str()
            .unwrap_or("unknown reason")
            .clone_into(&mut node.quarantine_reason);
    }
    divergence["corruption"]
        .as_str()
        .unwrap_or_default()
        .clone_into(&mut node.corruption);
    node.verification = serde_json::from_value(divergence["verification"].clone()).unwrap_or_default();
    if node.is_leader {
        let url = format!("{}/status?key=auto_backups", node.url);
        node.is_backup_overdue = client.fetch(&OutgoingRequest::get(&url))?.json()?["overdue"] == true;
    }
    let url = format!("{}/readyz", node.url);
    node.is_ready = client.send(&OutgoingRequest::get(&url))?.status() == StatusCode::OK;
    Ok(())
}

/// Estimates how many milliseconds a node's clock is ahead of the local clock, assuming that the node reads its clock
/// halfway through the request. Returns `None` if the request fails.
fn measure_clock_offset(client: &ApiClient, url: &str) -> Option<f64> {
    let now = || {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0.0, |time| time.as_secs_f64())
    };
    let url = format!("{url}/db/query?level=none");
    let request = OutgoingRequest::post(&url, make_json_body(&["SELECT unixepoch('subsec')"]))
        .with_timeout(RequestTimeout::Short);
    let before = now();
    let response = client.fetch(&request).ok()?.json().ok()?;
    let middle = f64::midpoint(before, now());
    Some((response["results"][0]["values"][0][0].as_f64()? - middle) * 1e3)
}

/// Describes the last comparison of the nodes' data, and the one that is running.
fn describe_verification(nodes: &[NodeStatus]) -> Vec<String> {
    let completed = nodes
        .iter()
        .filter_map(|node| Some((node, node.verification.last.as_ref()?)));
    let mut lines = vec![match completed.clone().max_by_key(|(_, last)| last.index) {
        Some((node, latest)) => format!(
            "Last comparison of the data: {} ago, at log index {}. {} of {} nodes completed it.",
            format_seconds(node.verification.age_seconds),
            latest.index,
            completed.filter(|(_, last)| last.index == latest.index).count(),
            nodes.len()
        ),
        None => "The data has not been compared yet. To start a comparison, send a POST request to /quorlite/verify."
            .to_owned(),
    }];
    let running = nodes.iter().filter_map(|node| node.verification.running.as_ref());
    lines.extend(running.min_by_key(|progress| progress.percent).map(|progress| {
        let left = progress
            .seconds_left
            .map(|left| format!(", about {} left", format_seconds(left)));
        format!(
            "A comparison is running: {}% done{}.",
            progress.percent,
            left.unwrap_or_default()
        )
    }));
    lines
}

fn format_seconds(seconds: u64) -> String {
    common::duration::format_duration(Duration::from_secs(seconds))
}

/// Returns a finding if the node's last verification failed or is too old.
fn check_verification(node: &NodeStatus) -> Option<String> {
    let id = &node.id;
    let verification = &node.verification;
    let problem = if !verification.error.is_empty() {
        format!(
            "Node {id} did not complete its last verification: {}",
            verification.error
        )
    } else if verification.age_seconds > VERIFICATION_AGE_SECONDS_MAX && verification.running.is_none() {
        let days = verification.age_seconds / (24 * 3600);
        format!("Node {id} has not completed a verification for {days} days")
    } else {
        return None;
    };
    Some(format!(
        "{problem}. Check its log, and send a POST request to /quorlite/verify."
    ))
}

/// Returns a description of each problem in the cluster, together with a suggested fix.
fn diagnose_cluster(nodes: &[NodeStatus]) -> Vec<String> {
    let mut found = Vec::new();
    let newest = nodes.iter().map(|node| node.applied_index).max().unwrap_or(0);
    let has_leader = nodes.iter().any(|node| node.is_leader);
    if !has_leader {
        found.push(
            "There is no leader, so writes are unavailable. Start nodes until a majority of voters is running."
                .to_owned(),
        );
    }
    for node in nodes {
        let id = &node.id;
        let lag = newest - node.applied_index;
        if let Some(error) = &node.error {
            found.push(format!(
                "Node {id} is unreachable: {error}. Check that quorlited is running and that the network allows \
                 connections."
            ));
        } else if !node.quarantine_reason.is_empty() {
            found.push(format!(
                "Node {id} is quarantined: {}. The node will resync from the leader automatically; use .nodes to \
                 check its state.",
                node.quarantine_reason
            ));
        } else if !node.corruption.is_empty() {
            found.push(format!(
                "Node {id} has a corrupt database: {}. Download a backup with .backup, then run REINDEX or DROP INDEX \
                 if an index is affected.",
                node.corruption
            ));
        } else if !node.is_ready && has_leader {
            found.push(format!(
                "Node {id} is not ready. It may still be catching up; run `.status` on that node for details."
            ));
        } else if lag > LAG_ENTRIES_MAX {
            found.push(format!(
                "Node {id} is {lag} entries behind the most up-to-date node. Check whether the lagging node's disk \
                 or network is slow."
            ));
        }
    }
    if nodes.iter().any(|node| node.is_backup_overdue) {
        found.push(
            "Changes have gone without an automatic backup for two intervals. Run `.status auto_backups` on the \
             leader to see the last error."
                .to_owned(),
        );
    }
    found.extend(describe_stalls(nodes));
    found.extend(nodes.iter().filter_map(check_disk_space));
    found.extend(nodes.iter().filter_map(check_verification));
    found.extend(check_fault_tolerance(nodes));
    found.extend(find_differences_between_nodes(nodes));
    found
}

/// Describes each stall once, except those that the status of the affected node already shows.
fn describe_stalls(nodes: &[NodeStatus]) -> Vec<String> {
    let mut reporters: BTreeMap<(&str, &str), (&Stall, Vec<&str>)> = BTreeMap::new();
    for (node, stall) in nodes
        .iter()
        .flat_map(|node| node.stalls.iter().map(move |stall| (node, stall)))
    {
        let is_down = nodes
            .iter()
            .any(|node| node.id == stall.node_id && node.error.is_some());
        let is_shown = match stall.cause.as_str() {
            "unreachable" => is_down,
            "disk_full" => !is_down,
            _ => false,
        };
        if !is_shown {
            let (_, names) = reporters
                .entry((&stall.node_id, &stall.cause))
                .or_insert((stall, Vec::new()));
            names.push(&node.id);
        }
    }
    let describe = |(stall, names): (&Stall, Vec<&str>)| {
        let id = &stall.node_id;
        let names = names.join(", ");
        format!(
            "Node {id} is stalled: {} (reported by {names}). Hint: {}.",
            stall.description, stall.hint
        )
    };
    reporters.into_values().map(describe).collect()
}

fn check_disk_space(node: &NodeStatus) -> Option<String> {
    let (free, threshold) = node.disk?;
    let mb = |bytes: u64| bytes / 1_000_000;
    let consequence = if free < threshold {
        "it is rejecting writes that grow the database".to_owned()
    } else {
        format!("it will reject writes below {} MB", mb(threshold))
    };
    (free < threshold.saturating_mul(LOW_DISK_WRITE_THRESHOLD_MULTIPLE)).then(|| {
        format!(
            "Node {} has {} MB of disk space left; {consequence}. Free some space or enlarge the volume.",
            node.id,
            mb(free)
        )
    })
}

/// Returns a warning if the cluster has at least three voters and the failure of one more voter would make it lose its
/// quorum.
fn check_fault_tolerance(nodes: &[NodeStatus]) -> Option<String> {
    let voters = nodes.iter().filter(|node| node.is_voter).count();
    let running = nodes
        .iter()
        .filter(|node| node.is_voter && node.error.is_none())
        .count();
    let quorum = voters / 2 + 1;
    (voters > 2 && running == quorum)
        .then(|| format!("Only {running} of {voters} voters are running. If one more fails, the cluster loses quorum."))
}

/// Returns a finding for each way in which the reachable nodes disagree: version, clock or data.
fn find_differences_between_nodes(nodes: &[NodeStatus]) -> Vec<String> {
    let mut found = Vec::new();
    let alive: Vec<&NodeStatus> = nodes.iter().filter(|node| node.error.is_none()).collect();
    if alive.windows(2).any(|pair| pair[0].version != pair[1].version) {
        let versions: Vec<String> = alive
            .iter()
            .map(|node| format!("{} on {}", node.version, node.id))
            .collect();
        found.push(format!(
            "The nodes run different versions ({}). Upgrade all nodes to the same version.",
            versions.join(", ")
        ));
    }
    let clocks: Vec<f64> = alive.iter().filter_map(|node| node.clock_offset_ms).collect();
    let skew = clocks.iter().copied().fold(f64::MIN, f64::max) - clocks.iter().copied().fold(f64::MAX, f64::min);
    if skew > CLOCK_SKEW_MS_MAX {
        found.push(format!(
            "The nodes' clocks differ by {:.1} s. Run NTP on all machines.",
            skew / 1e3
        ));
    }
    let completed = alive.iter().filter_map(|node| node.verification.last.as_ref());
    let mut hashes: Vec<(u64, &str)> = completed.map(|last| (last.index, last.hash.as_str())).collect();
    hashes.sort_unstable();
    if let Some(pair) = hashes
        .windows(2)
        .rfind(|pair| pair[0].0 == pair[1].0 && pair[0].1 != pair[1].1)
    {
        found.push(format!(
            "The nodes had different data at log index {}. Run `.status store.divergence` to see the last alarm.",
            pair[0].0
        ));
    }
    found
}
