//! `quorlite node`, which removes, promotes, demotes, resyncs or waits for one node, or transfers leadership.

use std::io;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use clap::builder::NonEmptyStringValueParser;
use common::duration::format_duration;
use serde_json::json;

use crate::admin::members::{
    POLL_INTERVAL, check_quorlite_leader, fetch_member_status, fetch_readiness_problem, find_reachable_member,
    locate_members,
};
use crate::arguments::parse_duration;
use crate::client::{ApiClient, ClientError, Member, Method, OutgoingRequest, RequestTimeout, Upload};
use crate::doctor::fetch_health_report;
use crate::report::{CommonArguments, Report, StatusLine, print_lines};

/// `resync` stops waiting for a node that has been unreachable or idle for this long.
const RESYNC_STALL_TIMEOUT: Duration = Duration::from_secs(300);

/// The response to a transfer whose target is the leader. The text is rqlite's, and has no error code.
const ALREADY_LEADER_MESSAGE: &str = "cannot step down to the current Leader";

/// Remove, promote, demote, resync or wait for a node, or transfer leadership.
#[derive(clap::Args)]
#[command(after_help = "quorlite status lists the node IDs.
Exit status: 0 on success, 1 on failure, 2 for invalid arguments.")]
pub struct NodeArguments {
    #[command(subcommand)]
    command: NodeCommand,
}

#[derive(clap::Subcommand)]
enum NodeCommand {
    /// Remove a node from the cluster.
    #[command(
        after_help = "A voter is removed only while another node is the leader and has applied all writes, even with --force. To remove
the leader, the command first waits until another voter is up to date, and transfers leadership. It fails if the voter
may have the only copy of a write; `quorlite doctor` then names the next step. Removing the leader also fails if the
other voters cannot keep up with the writes."
    )]
    Remove {
        /// The node's ID.
        id: String,
        /// Remove the node even if the remaining reachable voters would not form a quorum.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Make a read replica a voter, once it has caught up.
    #[command(after_help = "The replica must be reachable, and needs the voters' -auto-backup and -cdc-config.")]
    Promote {
        /// The node's ID.
        id: String,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Make a voter a read replica.
    #[command(
        after_help = "The command has the same checks as `quorlite node remove`. A leader first transfers leadership."
    )]
    Demote {
        /// The node's ID.
        id: String,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Make another voter the leader, and wait until it has taken over.
    TransferLeadership {
        /// The ID of the new leader (default: chosen by the current leader).
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        id: Option<String>,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Replace a node's database with a copy of the leader's, and wait until it is installed.
    #[command(
        after_help = "Use this command to choose between voters with different data (the problem replica_diverged).
A node resyncs only while another node is the leader and has applied all writes, so a leader first transfers
leadership. The command fails if the node may have the only copy of a write, or if it is the leader and the other
voters cannot keep up with the writes.

Even if the node is intact, the backups that it has taken as the leader become suspect. Restoring from them then
needs --force, and `quorlite undo` cannot use them. Undo any mistaken writes first."
    )]
    Resync {
        /// The node's ID.
        id: String,
        #[command(flatten)]
        common: CommonArguments,
    },
    /// Wait until a node is ready and has caught up with the leader.
    Wait {
        /// The node's ID (default: the first node that the connection options name).
        id: Option<String>,
        /// How long to keep trying.
        #[arg(short, long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
        timeout: Duration,
        #[command(flatten)]
        common: CommonArguments,
    },
}

/// Runs `quorlite node`.
pub fn run_node_command(arguments: &NodeArguments) -> anyhow::Result<ExitCode> {
    match &arguments.command {
        NodeCommand::Remove { id, force, common } => common.run(|client| {
            let policy = if *force {
                RemovalPolicy::Force
            } else {
                RemovalPolicy::PreserveQuorum
            };
            match remove_node(client, id, policy)? {
                RemovalOutcome::Removed(message) => Ok(Report::new(json!({"removed": id}), message)),
                RemovalOutcome::NotMember(message) => bail!(message),
            }
        }),
        NodeCommand::Promote { id, common } => common.run(|client| {
            Ok(Report::new(
                json!({"promoted": id}),
                change_role(client, id, RoleChange::Promote)?,
            ))
        }),
        NodeCommand::Demote { id, common } => common.run(|client| {
            Ok(Report::new(
                json!({"demoted": id}),
                change_role(client, id, RoleChange::Demote)?,
            ))
        }),
        NodeCommand::TransferLeadership { id, common } => common.run(|client| ensure_leadership(client, id.as_deref())),
        NodeCommand::Resync { id, common } => common.run(|client| resync_node(client, id)),
        NodeCommand::Wait { id, timeout, common } => {
            common.run(|client| wait_until_ready(client, id.as_deref(), *timeout))
        }
    }
}

/// Whether a removal may leave the cluster without a reachable quorum.
#[derive(Clone, Copy)]
pub enum RemovalPolicy {
    PreserveQuorum,
    Force,
}

/// The outcome of a removal, with a message for the user.
pub enum RemovalOutcome {
    Removed(String),
    NotMember(String),
}

/// Removes the node `id` from the cluster.
pub fn remove_node(client: &ApiClient, id: &str, policy: RemovalPolicy) -> Result<RemovalOutcome, ClientError> {
    let path = match policy {
        RemovalPolicy::PreserveQuorum => "remove",
        RemovalPolicy::Force => "remove?force",
    };
    let request = OutgoingRequest {
        method: Method::DELETE,
        // A leader waits for its successor, for as long as that makes progress.
        timeout: RequestTimeout::None,
        ..OutgoingRequest::post(path, Upload::json(json!({ "id": id }).to_string()))
    };
    let response = StatusLine::show_during(&format!("removing {id}"), || client.fetch(&request))?;
    // A successful response has a body only if the node was not a member of the cluster.
    Ok(match response.text()?.trim() {
        "" => RemovalOutcome::Removed(format!(
            "{id} was removed from the cluster. If its process is still running, stop it."
        )),
        notice => RemovalOutcome::NotMember(notice.to_owned()),
    })
}

/// A change between the roles of a voter and a read replica. Promotions sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoleChange {
    Promote,
    Demote,
}

impl RoleChange {
    /// Returns the verb, which is also the path of the endpoint.
    pub fn verb(self) -> &'static str {
        match self {
            Self::Promote => "promote",
            Self::Demote => "demote",
        }
    }
}

/// Changes the role of the node `id`, and returns a message for the user.
pub fn change_role(client: &ApiClient, id: &str, change: RoleChange) -> Result<String, ClientError> {
    let (activity, role) = match change {
        RoleChange::Promote => ("promoting", "voter"),
        RoleChange::Demote => ("demoting", "read replica"),
    };
    // The leader waits for the node or for its successor, for as long as that makes progress.
    let request = OutgoingRequest::post(change.verb(), Upload::json(json!({ "id": id }).to_string()));
    let request = request.with_timeout(RequestTimeout::None);
    StatusLine::show_during(&format!("{activity} {id}"), || client.fetch(&request))?;
    Ok(format!("{id} is a {role}."))
}

/// Transfers leadership to the node `id` or to any other voter, and returns a message for the user.
pub fn transfer_leadership(client: &ApiClient, id: Option<&str>) -> Result<&'static str, ClientError> {
    let upload = id.map(|id| Upload::json(json!({ "id": id }).to_string()));
    client.fetch(&OutgoingRequest::post("leader?wait=true", upload))?;
    Ok("Leadership transferred.")
}

/// Like [`transfer_leadership`], but also succeeds if `id` is already the leader.
fn ensure_leadership(client: &ApiClient, id: Option<&str>) -> anyhow::Result<Report> {
    match (transfer_leadership(client, id), id) {
        (Ok(message), _) => Ok(Report::new(json!({"is_transferred": true}), message.to_owned())),
        (Err(ClientError::Status { body, .. }), Some(id)) if body.contains(ALREADY_LEADER_MESSAGE) => Ok(Report::new(
            json!({"is_transferred": false}),
            format!("{id} is already the leader."),
        )),
        (Err(error), _) => Err(error.into()),
    }
}

fn resync_node(client: &ApiClient, id: &str) -> anyhow::Result<Report> {
    let members = locate_members(client)?;
    let member = find_reachable_member(&members, id)?;
    // Without a leader, the node would stop serving reads and could not download anything.
    check_quorlite_leader(&members)?;
    // Confirm that the address belongs to this node, because the request discards the database of its recipient.
    let status = fetch_member_status(client, member)?;
    if member.leader || status["store"]["raft"]["state"] == "Leader" {
        // The leader's successor may be any of the voters that differ.
        let report = fetch_health_report(client)?;
        ensure!(
            report.problems.iter().all(|problem| problem.name != "replica_diverged"),
            "{id} is the leader, and the voters have different data; first make a node with correct data the leader \
             with `quorlite node transfer-leadership ID`"
        );
    }
    let url = format!("{}/quorlite/resync", member.api_addr);
    let request = OutgoingRequest::post(&url, None).with_timeout(RequestTimeout::None);
    StatusLine::show_during("waiting for an up-to-date leader", || client.fetch(&request))?;
    StatusLine::show_during("resyncing", || wait_until_quarantine_ends(client, member))?;
    let warning = format!(
        "warning: any backups that {id} has taken as the leader are now suspect; restoring from them needs --force, and \
         `quorlite undo` cannot use them"
    );
    let lines = vec![format!("{id} has resynced."), warning];
    Ok(Report::from_lines(json!({"resynced": id}), lines))
}

fn wait_until_quarantine_ends(client: &ApiClient, member: &Member) -> anyhow::Result<()> {
    let mut active_at = Instant::now();
    loop {
        // The quarantine survives a restart, so a node that does not respond may still complete the resync.
        let status = fetch_member_status(client, member).unwrap_or_default();
        if status["store"]["divergence"]["quarantined"] == false {
            return Ok(());
        }
        if status["store"]["jobs"].as_array().is_some_and(|jobs| !jobs.is_empty()) {
            active_at = Instant::now();
        }
        ensure!(
            active_at.elapsed() < RESYNC_STALL_TIMEOUT,
            "the resync of {} makes no progress; the node stays quarantined and keeps trying; run `quorlite doctor`",
            member.id
        );
        client.sleep(POLL_INTERVAL)?;
    }
}

/// Waits until the member `id`, or else the connected node, is ready and has caught up.
pub(super) fn wait_until_ready(client: &ApiClient, id: Option<&str>, timeout: Duration) -> anyhow::Result<Report> {
    let name = id.map_or_else(|| client.host(), str::to_owned);
    let started = Instant::now();
    let mut last_problem = String::new();
    loop {
        let problem = match find_readiness_problem(client, id) {
            Ok(None) => return Ok(Report::new(json!({"ready": name}), format!("{name} is ready."))),
            Ok(Some(problem)) => problem,
            Err(error @ (ClientError::Unauthorized(_) | ClientError::Plaintext(_))) => return Err(error.into()),
            Err(error) => error.to_string(),
        };
        if started.elapsed() >= timeout {
            bail!("{name} is not ready after {}: {problem}", format_duration(timeout));
        }
        if last_problem != problem {
            print_lines(io::stderr(), [format!("waiting: {problem}")])?;
            last_problem = problem;
        }
        client.sleep(POLL_INTERVAL)?;
    }
}

fn find_readiness_problem(client: &ApiClient, id: Option<&str>) -> Result<Option<String>, ClientError> {
    let Some(id) = id else {
        return fetch_readiness_problem(client, &client.url());
    };
    match find_reachable_member(&locate_members(client)?, id) {
        Ok(member) if member.catching_up => Ok(Some(format!("{id} is still catching up and is not a voter yet"))),
        // Confirm that the address belongs to this node, because `/readyz` does not identify the responder.
        Ok(member) => match fetch_member_status(client, member) {
            Ok(_) => fetch_readiness_problem(client, &member.api_addr),
            Err(error) => Ok(Some(error.to_string())),
        },
        Err(error) => Ok(Some(error.to_string())),
    }
}
