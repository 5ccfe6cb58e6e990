//! `quorlite status`, which shows the cluster on one screen.

use std::process::ExitCode;

use anyhow::anyhow;
use bytesize::ByteSize;
use common::responses::status::AutoBackupSection;
use common::terminal::format_columns;
use serde::{Deserialize as _, Serialize};
use serde_json::{Value, json};

use crate::admin::members::fetch_member_status;
use crate::client::{ApiClient, ClientError, Member, OutgoingRequest};
use crate::doctor::fetch_health_report;
use crate::output::tree::format_key_value_lines;
use crate::report::{CommonArguments, Report, format_time};

/// The problems whose descriptions the overview includes, because they explain why a node is blocked, and which nodes
/// have the result of its entry.
const RESULT_PROBLEMS: [&str; 3] = ["result_differs", "only_copy", "resync_needs_space"];

/// The start of the time that `/status` reports for an event that has not happened.
const ZERO_DATE: &str = "0001-01-01";

/// Show the nodes, the database's size, the last backup and the number of problems.
#[derive(clap::Args)]
#[command(after_help = "LAG is the number of log entries that a node is behind.
Exit status: 0 even if there are problems, 1 on failure, 2 for invalid arguments.")]
pub struct StatusArguments {
    /// Instead, show this part of the connected node's detailed status, e.g. auto_backups or store.raft.state.
    key: Option<String>,
    #[command(flatten)]
    common: CommonArguments,
}

/// Runs `quorlite status`.
pub fn run_status_command(arguments: &StatusArguments) -> anyhow::Result<ExitCode> {
    arguments.common.run(|client| {
        let status = client.fetch(&OutgoingRequest::get("status"))?.json()?;
        let Some(key) = &arguments.key else {
            return summarize_cluster(client, &status);
        };
        let value = select_key(&status, key)?;
        let text = if value.is_object() {
            format_key_value_lines(&json!({ key: value }))
        } else {
            format_key_value_lines(value)
        };
        Ok(Report::from_lines(
            value.clone(),
            text.lines().map(str::to_owned).collect(),
        ))
    })
}

/// Returns the part of `tree` at a dotted path such as `store.raft.state`.
pub fn select_key<'t>(tree: &'t Value, key: &str) -> Result<&'t Value, ClientError> {
    let found = tree
        .get(key)
        .or_else(|| key.split('.').try_fold(tree, |parent, name| parent.get(name)));
    found.ok_or_else(|| ClientError::Usage(format!("no such key: {key}")))
}

/// Builds the overview. `own_status` is the `/status` of the connected node.
fn summarize_cluster(client: &ApiClient, own_status: &Value) -> anyhow::Result<Report> {
    // A node that is still starting knows no members, but can report its problems.
    let members = if own_status["store"]["open"] == false {
        Vec::new()
    } else {
        client.fetch_members()?
    };
    let health = fetch_health_report(client)?;
    let problem_count = health.problems.len();
    let leader = members.iter().find(|member| member.leader);
    // A read replica may have no backup configuration, and then knows nothing about the backups.
    let leader_status = match leader {
        Some(leader) if own_status["store"]["node_id"] == leader.id => Ok(own_status.clone()),
        Some(leader) => fetch_member_status(client, leader),
        None => Err(anyhow!("there is no leader")),
    };
    let status = leader_status.as_ref().unwrap_or(own_status);
    let last_backup = match (LastBackup::from_status(status), &leader_status) {
        (LastBackup::Unknown { .. } | LastBackup::NotConfigured, Err(error)) => LastBackup::Unknown {
            reason: error.to_string(),
        },
        (last_backup, _) => last_backup,
    };
    // Unlike the size of the file, this includes the new pages that are still in the WAL.
    let database_bytes = find_page_bytes(status, "page_count");
    let free_page_bytes = find_page_bytes(status, "freelist_count");
    let size = describe_database_size(database_bytes, free_page_bytes);
    let hint = if problem_count == 0 {
        ""
    } else {
        "; run `quorlite doctor`"
    };

    let nodes = summarize_nodes(&members);
    let header = ["NODE", "ROLE", "STATE", "LAG", "VERSION", "ADDRESS"];
    let mut lines = format_columns(header, nodes.iter().map(NodeSummary::to_cells));
    lines.push(String::new());
    let cluster_name = client.fetch_cluster_name()?;
    if let Some(name) = &cluster_name {
        lines.push(format!("Cluster:     {name}"));
    }
    if leader.is_none() {
        lines.push("Leader:      none, so writes are unavailable".to_owned());
    }
    let upgrade = UnfinishedUpgrade::find(client, status, &members);
    if let Some(upgrade) = &upgrade {
        lines.push(format!("Upgrade:     {}", upgrade.describe()));
    }
    lines.push(format!("Database:    {size}"));
    lines.push(format!("Last backup: {}", last_backup.describe()));
    lines.push(format!("Problems:    {problem_count}{hint}"));
    for problem in &health.problems {
        if RESULT_PROBLEMS.contains(&problem.name.as_str()) {
            lines.push(format!(
                "  {} on {}: {}",
                problem.name, problem.node, problem.description
            ));
        }
    }
    let json = json!({
        "cluster_name": cluster_name,
        "leader": leader.map(|leader| &leader.id),
        "nodes": nodes,
        "upgrade": upgrade,
        "database_bytes": database_bytes,
        "free_page_bytes": free_page_bytes,
        "last_backup": last_backup,
        "problems": problem_count,
    });
    Ok(Report::from_lines(json, lines))
}

/// Returns the size of the database's pages that `pragma` counts.
fn find_page_bytes(status: &Value, pragma: &str) -> Option<u64> {
    let sizes = &status["store"]["sqlite3"]["mem_stats"];
    // A node that cannot read its database reports zeros.
    let page_bytes = sizes["page_size"].as_u64().filter(|bytes| *bytes > 0)?;
    sizes[pragma].as_u64()?.checked_mul(page_bytes)
}

fn describe_database_size(database_bytes: Option<u64>, free_page_bytes: Option<u64>) -> String {
    let format_size = |bytes| ByteSize(bytes).display().si().to_string();
    match (database_bytes, free_page_bytes) {
        (None, _) => "unknown".to_owned(),
        (Some(bytes), None | Some(0)) => format_size(bytes),
        (Some(bytes), Some(free_bytes)) => format!(
            "{}, including {} of free pages, which writes reuse",
            format_size(bytes),
            format_size(free_bytes)
        ),
    }
}

/// An upgrade whose cluster version has not been raised yet.
#[derive(Serialize)]
struct UnfinishedUpgrade {
    /// The members that are unreachable, or still run the previous release.
    waits_for: Vec<String>,
}

impl UnfinishedUpgrade {
    /// Reads the upgrade from the leader's `status`. Only upgraded nodes know about it, so if the leader reports none,
    /// this also tries the members that run another release.
    fn find(client: &ApiClient, status: &Value, members: &[Member]) -> Option<Self> {
        let leader = members.iter().find(|member| member.leader)?;
        let mut others = members
            .iter()
            .filter(|member| member.reachable && member.version != leader.version);
        Self::from_status(status)
            .or_else(|| others.find_map(|member| Self::from_status(&fetch_member_status(client, member).ok()?)))
    }

    fn from_status(status: &Value) -> Option<Self> {
        let waits_for = serde_json::from_value(status["store"]["upgrade_waits_for"].clone()).ok()?;
        Some(Self { waits_for })
    }

    fn describe(&self) -> String {
        if self.waits_for.is_empty() {
            return "unfinished; the leader is raising the cluster version".to_owned();
        }
        format!("unfinished; waiting for {}", self.waits_for.join(", "))
    }
}

/// What is known about the latest automatic backup.
#[derive(Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
enum LastBackup {
    Stored {
        time: String,
    },
    /// No scheduled backup has been taken yet, but the log archive can restore the state at `time`.
    Archived {
        time: String,
    },
    NotConfigured,
    Unknown {
        reason: String,
    },
}

impl LastBackup {
    fn from_status(status: &Value) -> Self {
        let backups = match status.get("auto_backups").map(AutoBackupSection::deserialize) {
            None => return Self::NotConfigured,
            Some(Err(error)) => {
                let reason = format!("invalid response from the server: {error}");
                return Self::Unknown { reason };
            }
            Some(Ok(backups)) => backups,
        };
        if !backups.last_upload_time.starts_with(ZERO_DATE) {
            let time = format_time(&backups.last_upload_time);
            return Self::Stored { time };
        }
        match backups.archive.and_then(|archive| archive.recoverable_until) {
            // Backups may exist anyway. The status omits extra and suspect backups, and is empty until a new leader has
            // listed the storage.
            None => Self::Unknown {
                reason: "there may be none; run `quorlite backup list`".to_owned(),
            },
            Some(time) => Self::Archived {
                time: format_time(&time),
            },
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Stored { time } => time.clone(),
            Self::Archived { time } => format!("{time} (log archive)"),
            Self::NotConfigured => "not configured".to_owned(),
            Self::Unknown { reason } => format!("unknown ({reason})"),
        }
    }
}

/// One row of the table of nodes.
#[derive(Serialize)]
pub struct NodeSummary<'m> {
    id: &'m str,
    role: &'static str,
    state: &'static str,
    /// Number of log entries that another node has applied, but this node has not.
    lag: Option<u64>,
    version: &'m str,
    address: &'m str,
}

impl NodeSummary<'_> {
    /// Returns the ID, role, state, lag, version and address. An unknown value is empty.
    pub fn to_cells(&self) -> [String; 6] {
        let lag = self.lag.map_or(String::new(), |lag| lag.to_string());
        [self.id, self.role, self.state, &lag, self.version, self.address].map(str::to_owned)
    }
}

/// Describes the role and the state of each of `members`.
pub fn summarize_nodes(members: &[Member]) -> Vec<NodeSummary<'_>> {
    let newest = members
        .iter()
        .filter_map(|member| member.applied_index)
        .max()
        .unwrap_or(0);
    let mut nodes = Vec::new();
    for member in members {
        let role = if member.leader {
            "leader"
        } else if member.voter || member.catching_up {
            "follower"
        } else {
            "read replica"
        };
        let state = if !member.reachable {
            "unreachable"
        } else if !member.quarantine.is_empty() {
            "quarantined"
        } else if member.blocked_index.is_some() {
            "blocked"
        } else if member.catching_up {
            "catching up"
        } else {
            "up"
        };
        let address = if member.api_addr.is_empty() {
            &member.addr
        } else {
            &member.api_addr
        };
        nodes.push(NodeSummary {
            id: &member.id,
            role,
            state,
            lag: member.applied_index.map(|index| newest - index),
            version: &member.version,
            address,
        });
    }
    nodes
}
