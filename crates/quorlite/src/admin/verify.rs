//! `quorlite verify`, which makes all nodes hash and check their databases, and reports the results.
//!
//! The servers run the verification pass. This command starts the pass, and then polls each node's `/status`. Hashes
//! are comparable only at the same log index, and the nodes repeat a part of the pass if one restarts. A node has
//! therefore finished only if no other node has a newer hash.
//!
//! If intact voters differ, nothing shows which of them is right, so the operator has to choose.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use common::responses::cluster::StartedVerification;
use common::terminal::format_columns;
use serde::Deserialize;
use serde_json::json;

use crate::admin::members::{check_quorlite_leader, fetch_member_status, locate_members};
use crate::client::{ApiClient, Member, OutgoingRequest};
use crate::report::{CommonArguments, Report, StatusLine};

#[cfg(test)]
mod tests;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to wait for a node that has no result, once no node is working on the pass.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The summary if the voters' hashes differ. A node whose file was changed by another program still repairs itself.
const DIFFERENT_NODES_ADVICE: &str = "The nodes have different data; run `quorlite doctor`. If it reports \
    replica_diverged, decide which voter has the correct data, make it the leader with `quorlite node \
    transfer-leadership ID`, and run `quorlite node resync ID` for each node with another hash.";

/// Check that all nodes have identical, intact data.
#[derive(clap::Args)]
#[command(
    after_help = "Each node reads its whole database while writes continue. A corrupt node resyncs automatically.
If intact voters have different data, you choose which of them to resync.
Exit status: 0 on success, 1 on failure, 2 for invalid arguments, 3 if a node differs, is corrupt or
quarantined, or could not be checked."
)]
pub struct VerifyArguments {
    #[command(flatten)]
    common: CommonArguments,
}

/// The section `store.divergence` of `/status`.
#[derive(Clone, Default, Deserialize)]
struct NodeHealth {
    quarantined: bool,
    quarantines: u64,
    last_quarantine: String,
    corruption: String,
    content: Option<ContentHash>,
    /// The result of SQLite's integrity check, or `None` if it did not cover every table.
    intact: Option<bool>,
    verification: PassStatus,
}

#[derive(Clone, PartialEq, Deserialize)]
struct ContentHash {
    index: u64,
    hash: String,
}

#[derive(Clone, Default, Deserialize)]
struct PassStatus {
    /// The log index at which the latest pass began.
    index: u64,
    running: Option<PassProgress>,
    error: String,
}

#[derive(Clone, Deserialize)]
struct PassProgress {
    percent: u64,
}

/// A node's part in the pass. Except in `Hashed`, a string is the reason.
#[derive(Debug, PartialEq)]
enum NodeOutcome {
    Waiting(String),
    Running { percent: u64 },
    Hashed(String),
    Corrupt(String),
    Quarantined(String),
    NotChecked(String),
}

/// Runs `quorlite verify`.
pub fn run_verify_command(arguments: &VerifyArguments) -> anyhow::Result<ExitCode> {
    arguments.common.run(|client| {
        let members = locate_members(client)?;
        check_quorlite_leader(&members)?;
        let before = StatusLine::show_during("waiting for the nodes", || {
            Vec::from_iter(members.iter().map(|member| wait_for_earlier_pass(client, member)))
        });
        let started: StartedVerification = client.fetch(&OutgoingRequest::post("quorlite/verify", None))?.parse()?;
        let outcomes = wait_for_outcomes(client, &members, &before, started.index)?;
        Ok(build_report(&members, &outcomes))
    })
}

fn fetch_health(client: &ApiClient, member: &Member) -> anyhow::Result<NodeHealth> {
    let status = fetch_member_status(client, member)?;
    Ok(NodeHealth::deserialize(&status["store"]["divergence"])?)
}

/// Waits for the end of a pass that is already running, whose result would be mistaken for the result of the new pass.
fn wait_for_earlier_pass(client: &ApiClient, member: &Member) -> anyhow::Result<NodeHealth> {
    let mut health = fetch_health(client, member)?;
    let first_content = health.content.clone();
    while health.verification.running.is_some() && health.content == first_content {
        client.sleep(POLL_INTERVAL)?;
        health = fetch_health(client, member)?;
    }
    Ok(health)
}

/// Polls `members` until the pass that starts at `index` has ended. `before` is each member's state before the pass.
fn wait_for_outcomes(
    client: &ApiClient,
    members: &[Member],
    before: &[anyhow::Result<NodeHealth>],
    mut index: u64,
) -> anyhow::Result<Vec<NodeOutcome>> {
    let mut status = StatusLine::new();
    let mut active_at = Instant::now();
    loop {
        let current = Vec::from_iter(members.iter().map(|member| fetch_health(client, member)));
        for content in current.iter().flatten().filter_map(|health| health.content.as_ref()) {
            index = index.max(content.index);
        }
        let outcomes = Vec::from_iter(before.iter().zip(&current).map(|states| match states {
            (Ok(before), Ok(current)) => determine_outcome(before, current, index),
            (Err(error), _) | (_, Err(error)) => NodeOutcome::NotChecked(error.to_string()),
        }));
        let percents = outcomes.iter().filter_map(|outcome| match outcome {
            NodeOutcome::Running { percent } => Some(*percent),
            _ => None,
        });
        let is_waiting = outcomes
            .iter()
            .any(|outcome| matches!(outcome, NodeOutcome::Waiting(_)));
        match percents.min() {
            Some(percent) => {
                active_at = Instant::now();
                status.show(&format!("verifying: {percent}%"));
            }
            None if is_waiting && active_at.elapsed() < STALL_TIMEOUT => status.show("waiting for the nodes"),
            None => return Ok(outcomes),
        }
        client.sleep(POLL_INTERVAL)?;
    }
}

/// Determines how far a node has got toward a hash at `index`.
fn determine_outcome(before: &NodeHealth, current: &NodeHealth, index: u64) -> NodeOutcome {
    // A small database can be quarantined and repaired between two polls.
    if current.quarantined || current.quarantines > before.quarantines {
        return NodeOutcome::Quarantined(current.last_quarantine.clone());
    }
    let content = current.content.as_ref().filter(|content| content.index == index);
    let error = &current.verification.error;
    let is_earlier_error =
        current.verification.index == before.verification.index && *error == before.verification.error;
    match (content, &current.verification.running) {
        (None, Some(progress)) => NodeOutcome::Running {
            percent: progress.percent,
        },
        (None, None) if error.is_empty() => {
            NodeOutcome::Waiting("the node did not complete the verification".to_owned())
        }
        (None, None) if is_earlier_error => NodeOutcome::Waiting(error.clone()),
        _ if !current.corruption.is_empty() => NodeOutcome::Corrupt(current.corruption.clone()),
        (None, None) => NodeOutcome::NotChecked(error.clone()),
        (Some(_), _) if current.intact.is_none() => {
            NodeOutcome::NotChecked("SQLite could not check every table; see the node's log".to_owned())
        }
        (Some(content), _) => NodeOutcome::Hashed(content.hash.clone()),
    }
}

/// Returns the different hashes that the voters have reported, or the read replicas' hashes if no voter has one.
fn collect_reference_hashes<'o>(members: &[Member], outcomes: &'o [NodeOutcome]) -> BTreeSet<&'o String> {
    let mut voter_hashes = BTreeSet::new();
    let mut all_hashes = BTreeSet::new();
    for (member, outcome) in members.iter().zip(outcomes) {
        if let NodeOutcome::Hashed(hash) = outcome {
            all_hashes.insert(hash);
            if member.voter {
                voter_hashes.insert(hash);
            }
        }
    }
    if voter_hashes.is_empty() {
        all_hashes
    } else {
        voter_hashes
    }
}

fn build_report(members: &[Member], outcomes: &[NodeOutcome]) -> Report {
    let mut nodes = Vec::new();
    let mut rows = Vec::new();
    let mut is_verified = true;
    let references = collect_reference_hashes(members, outcomes);
    let is_disputed = references.len() > 1;
    for (member, outcome) in members.iter().zip(outcomes) {
        let (result, hash, reason) = match outcome {
            NodeOutcome::Hashed(hash) if !is_disputed && references.contains(hash) => ("ok", Some(hash), None),
            NodeOutcome::Hashed(hash) => ("differs", Some(hash), None),
            NodeOutcome::Corrupt(reason) => ("corrupt", None, Some(reason)),
            NodeOutcome::Quarantined(reason) => ("quarantined", None, Some(reason)),
            NodeOutcome::Waiting(reason) | NodeOutcome::NotChecked(reason) => ("not checked", None, Some(reason)),
            NodeOutcome::Running { .. } => ("not checked", None, None),
        };
        is_verified &= result == "ok";
        nodes.push(json!({"id": member.id, "hash": hash, "result": result, "reason": reason}));
        let text = reason.map_or(result.to_owned(), |reason| format!("{result}: {reason}"));
        rows.push([member.id.clone(), hash.cloned().unwrap_or_default(), text]);
    }
    let summary = if is_verified {
        "All nodes have identical data."
    } else if is_disputed {
        DIFFERENT_NODES_ADVICE
    } else {
        "Not all nodes passed the verification; run `quorlite doctor`."
    };
    let mut lines = format_columns(["NODE", "HASH", "RESULT"], rows);
    lines.push(summary.to_owned());
    Report {
        json: json!({"is_verified": is_verified, "nodes": nodes}),
        lines,
        needs_attention: !is_verified,
    }
}
