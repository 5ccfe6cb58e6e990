//! Implements `quorlite doctor`, which prints the problems that the servers report.
//!
//! The connected node collects the lists of all members, so the client needs only one address. The client has no health
//! rules of its own. It adds a problem only if there is no list to print: if the node does not respond, or if the server is
//! rqlite. After the problems, it prints notes about [outdated planner statistics](statistics).

use std::io::{self, Write as _};
use std::process::ExitCode;

use client::{is_expired_certificate_error, is_tls_error};
use common::responses::activity::{Health, HealthReport, Problem};
use common::secrets::hide_secrets;

use crate::arguments::ConnectionArguments;
use crate::client::{ApiClient, ClientError, Member, OutgoingRequest, StatusCode};
use crate::doctor::statistics::list_statistics_notes;
use crate::output::text::replace_control_chars;
use crate::report::Received;

pub mod statistics;
#[cfg(test)]
mod tests;

/// The exit code if the health is unknown, e.g. because the credentials are wrong. The codes are the same as for Nagios
/// plugins.
pub const EXIT_UNKNOWN: u8 = 3;

/// List the current problems of all nodes, each with a remedy.
#[derive(clap::Args)]
#[command(after_help = "Exit codes: 0 healthy, 1 warning, 2 critical or the node does not respond, 3 any other error")]
pub struct DoctorArguments {
    /// Print the problems as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs `quorlite doctor`. `args` is the command line, whose secrets must not appear in an error.
pub fn main(arguments: &DoctorArguments, args: &[String]) -> ExitCode {
    match fetch_and_print_report(arguments) {
        Ok(health) => ExitCode::from(health as u8),
        Err(error) => {
            let _ = writeln!(io::stderr(), "Error: {}", hide_secrets(&format!("{error:#}"), args));
            ExitCode::from(EXIT_UNKNOWN)
        }
    }
}

fn fetch_and_print_report(arguments: &DoctorArguments) -> anyhow::Result<Health> {
    let client = ApiClient::new(arguments.connection.resolve()?)?;
    let fetched = fetch_health_report(&client);
    let is_reachable = fetched.is_ok();
    let report = match fetched {
        // The node cannot report this problem itself, because no connection to it succeeds.
        Err(ClientError::Connect(reason)) if is_expired_certificate_error(&reason) => {
            HealthReport::from_problems(vec![describe_expired_certificate(client.host(), reason)]).into()
        }
        Err(ClientError::Connect(reason) | ClientError::ConnectionLost(reason)) if is_tls_error(&reason) => {
            anyhow::bail!("TLS handshake failed: {reason}")
        }
        Err(
            error @ (ClientError::NoHostAvailable
            | ClientError::Connect(_)
            | ClientError::ConnectionLost(_)
            | ClientError::Timeout(_)),
        ) => HealthReport::from_problems(vec![Problem {
            severity: Health::Critical,
            ..describe_unreachable_node(client.host(), error.to_string())
        }])
        .into(),
        fetched => fetched?,
    };
    let text = if arguments.json {
        serde_json::to_string_pretty(&report.json)?
    } else {
        format_health_report(&report)
    };
    writeln!(io::stdout(), "{text}")?;
    if is_reachable && !arguments.json {
        for note in list_statistics_notes(&client) {
            // A note never changes the exit status.
            let _ = writeln!(io::stdout(), "\n{note}");
        }
    }
    Ok(report.status)
}

/// Fetches the problems of all members through the connected node.
pub fn fetch_health_report(client: &ApiClient) -> Result<Received<HealthReport>, ClientError> {
    let response = client.send(&OutgoingRequest::get("quorlite/problems"))?;
    if response.status() == StatusCode::NOT_FOUND {
        drop(response);
        return Ok(diagnose_members(&client.fetch_members()?).into());
    }
    response.error_for_status()?.parse()
}

/// Builds the report for an rqlite cluster, which has no list of problems.
fn diagnose_members(members: &[Member]) -> HealthReport {
    let mut problems = Vec::new();
    if !members.iter().any(|member| member.leader) {
        problems.push(Problem {
            name: "no_leader".to_owned(),
            severity: Health::Critical,
            node: "all nodes".to_owned(),
            summary: "no leader, so writes are unavailable".to_owned(),
            description: "no member is the leader".to_owned(),
            remedy: "start the unreachable voters; see docs/operations/troubleshooting.md#no-leader".to_owned(),
            ..Problem::default()
        });
    }
    for member in members.iter().filter(|member| !member.reachable) {
        let description = format!("could not reach {}: {}", member.addr, member.error);
        problems.push(describe_unreachable_node(member.id.clone(), description));
    }
    HealthReport::from_problems(problems)
}

/// Formats the report for a person, with one paragraph per problem.
pub fn format_health_report(report: &HealthReport) -> String {
    if report.problems.is_empty() {
        return "No problems found.".to_owned();
    }
    Vec::from_iter(report.problems.iter().map(format_problem)).join("\n\n")
}

fn describe_expired_certificate(node: String, description: String) -> Problem {
    Problem {
        name: "certificate_expired".to_owned(),
        severity: Health::Critical,
        node,
        summary: "TLS certificate has expired".to_owned(),
        description,
        remedy: "replace the certificate; no restart is needed; see docs/operations/tls.md#certificate-rotation"
            .to_owned(),
        ..Problem::default()
    }
}

fn describe_unreachable_node(node: String, description: String) -> Problem {
    Problem {
        name: "node_unreachable".to_owned(),
        severity: Health::Warning,
        node,
        summary: "node is unreachable".to_owned(),
        description,
        remedy: "start the node, or replace it if it is lost; see docs/operations/disaster-recovery.md#replace-a-node"
            .to_owned(),
        ..Problem::default()
    }
}

fn format_problem(problem: &Problem) -> String {
    let severity = if problem.severity == Health::Critical {
        "CRITICAL"
    } else {
        "WARNING"
    };
    let mut lines = vec![
        format!("{severity} {}: {} ({})", problem.node, problem.summary, problem.name),
        format!("  Detail: {}", problem.description),
    ];
    if let Some(since) = &problem.since {
        let whole_seconds = since.split(['.', 'Z']).next().unwrap_or(since).replace('T', " ");
        let reporters = problem.reported_by.join(", ");
        lines.push(format!("  Since:  {whole_seconds} UTC, reported by {reporters}"));
    }
    lines.push(format!("  Remedy: {}", problem.remedy));
    Vec::from_iter(lines.iter().map(|line| replace_control_chars(line))).join("\n")
}
