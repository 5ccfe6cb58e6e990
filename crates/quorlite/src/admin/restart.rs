//! `quorlite rolling-restart`, which restarts all nodes while the cluster stays available.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use common::responses::activity::HealthReport;

use crate::admin::members::{POLL_INTERVAL, fetch_readiness_problem, find_reachable_member};
use crate::arguments::{ConnectionArguments, parse_duration};
use crate::client::{ApiClient, ClientError, Member, OutgoingRequest};
use crate::doctor::fetch_health_report;

#[cfg(test)]
mod tests;

const BLOCKED_ADVICE: &str = "run `quorlite doctor`, and add --force only if the remedy needs a restart";

/// Restart all nodes, one at a time, without downtime.
#[derive(clap::Args)]
#[command(
    after_help = "Example: quorlite rolling-restart --command 'ssh $NODE_HOST sudo systemctl restart quorlited@shop'"
)]
pub struct RestartArguments {
    /// Shell command that restarts one node; it receives the environment variables NODE_ID, NODE_HOST, NODE_URL and
    /// NODE_ADDRESS (inter-node address).
    #[arg(long)]
    command: String,
    /// How long to wait for all nodes to be ready before and after each restart.
    #[arg(short, long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    result_check: ResultCheck,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Holds back restarts while some nodes are missing the result of a write.
///
/// A blocked node has to copy the database of a node that has the result, and restarting either node interrupts that
/// copy. The operator can skip the check, because a restart can also be the remedy, e.g. with a higher memory limit.
#[derive(clap::Args, Clone, Copy)]
pub(super) struct ResultCheck {
    /// Continue although a node is blocked, or reports the problem only_copy or commit_not_reproduced; this can stop
    /// writes, and can lose acknowledged writes.
    #[arg(long)]
    force: bool,
}

impl ResultCheck {
    /// Fails if a leader has replaced the logged result of a write. Waiting would not help, because only an operator
    /// clears that problem.
    pub(super) fn check_report(self, report: &HealthReport) -> anyhow::Result<()> {
        let overrides = report
            .problems
            .iter()
            .filter(|problem| problem.name == "commit_not_reproduced");
        let nodes = Vec::from_iter(overrides.map(|problem| problem.node.as_str()));
        ensure!(
            self.force || nodes.is_empty(),
            "stopped because of the problem commit_not_reproduced on {}; follow the remedy that `quorlite doctor` \
             prints, or add --force",
            nodes.join(", ")
        );
        Ok(())
    }

    /// Returns the reason to wait if only one voter has the result of a write.
    fn find_only_copy(self, report: &HealthReport) -> Option<String> {
        let problem = report.problems.iter().find(|problem| problem.name == "only_copy")?;
        (!self.force).then(|| format!("the problem only_copy: {}; {BLOCKED_ADVICE}", problem.description))
    }

    /// Returns whether the restarts continue without waiting for `member`.
    fn ignores(self, member: &Member) -> bool {
        self.force && member.blocked_index.is_some()
    }
}

/// Runs `quorlite rolling-restart`, which restarts the nodes one at a time while the cluster stays available.
///
/// Each step waits until the cluster is healthy, runs the user's command for one node, and waits until that node
/// reports a new start time. The leader is restarted last, after it has transferred leadership.
///
/// Invariant: a node is restarted only if all nodes are ready, no voter is still catching up, and every node has the
/// leader's committed entries. Offline read replicas are skipped, unless the restart itself has taken them offline.
/// `--force` exempts blocked nodes from this rule.
///
/// # Errors
///
/// Fails if the command line is invalid, if the restart command fails, or if a node does not become ready within the
/// timeout. The remaining nodes are then not restarted.
pub fn run_rolling_restart_command(arguments: &RestartArguments) -> anyhow::Result<ExitCode> {
    let cluster = RollingRestart {
        client: &ApiClient::new(arguments.connection.resolve()?)?,
        timeout: arguments.timeout,
        result_check: arguments.result_check,
    };
    cluster.restart_all_nodes(&arguments.command)?;
    Ok(ExitCode::SUCCESS)
}

/// Runs the user's restart command for one node.
fn run_restart_command(member: &Member, command: &str) -> anyhow::Result<()> {
    let id = &member.id;
    let status = Command::new("sh")
        .args(["-c", command])
        .env("NODE_ID", id)
        .env("NODE_HOST", url_host(&member.api_addr))
        .env("NODE_URL", &member.api_addr)
        .env("NODE_ADDRESS", &member.addr)
        .status()
        .context("could not start sh to run the restart command")?;
    if !status.success() {
        bail!("{id}: the command failed ({status}); the remaining nodes were not restarted");
    }
    Ok(())
}

/// Restarts nodes one at a time. `quorlite deploy` uses it too.
pub(super) struct RollingRestart<'c> {
    pub client: &'c ApiClient,
    /// How long to wait for all nodes to be ready before and after each restart.
    pub timeout: Duration,
    pub result_check: ResultCheck,
}

impl RollingRestart<'_> {
    /// Restarts the node `id` with `restart`, and returns the members once the cluster is healthy again. `members` must
    /// be the result of the previous call, or of [`Self::wait_until_healthy`].
    pub(super) fn restart_member(
        &self,
        members: &[Member],
        id: &str,
        restart: impl FnOnce(&Member) -> anyhow::Result<()>,
    ) -> anyhow::Result<Vec<Member>> {
        let member = find_reachable_member(members, id)?;
        let can_take_over = |other: &Member| other.voter && other.id != id && other.blocked_index.is_none();
        if member.leader && members.iter().any(can_take_over) {
            self.transfer_leadership(member)?;
        }
        self.restart_node(member, restart)?;
        self.wait_until_healthy(Some(id))
    }

    fn restart_all_nodes(&self, command: &str) -> anyhow::Result<()> {
        let mut members = self.wait_until_healthy(None)?;
        warn_about_downtime(&members)?;
        let mut remaining: BTreeSet<String> = members.iter().map(|member| member.id.clone()).collect();
        while let Some(member) = next_to_restart(&members, &remaining) {
            remaining.remove(&member.id);
            members = self.restart_member(&members, &member.id, |member| run_restart_command(member, command))?;
        }
        let online = members.iter().filter(|member| member.reachable);
        let versions: BTreeSet<&str> = online.map(|member| member.version.as_str()).collect();
        let versions = Vec::from_iter(versions).join(" and ");
        members.retain(|member| remaining.contains(&member.id));
        for Member { id, .. } in &members {
            print_line(&format!(
                "{id}: skipped because this read replica is offline; restart it when it is back"
            ))?;
        }
        let restarted = if members.is_empty() {
            "all nodes"
        } else {
            "all other nodes"
        };
        print_line(&format!("{restarted} restarted, running {versions}"))
    }

    fn transfer_leadership(&self, leader: &Member) -> anyhow::Result<()> {
        let url = format!("{}/leader?wait", leader.api_addr);
        let started = Instant::now();
        let result = self.client.fetch(&OutgoingRequest::post(&url, None)).map(drop);
        result.with_context(|| format!("{}: could not transfer leadership", leader.id))?;
        print_line(&format!(
            "{}: transferred leadership in {:.1?}",
            leader.id,
            started.elapsed()
        ))
    }

    /// Calls `restart`, and waits until the node reports a new process start time.
    fn restart_node(&self, member: &Member, restart: impl FnOnce(&Member) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let id = &member.id;
        let old_start_time = self
            .fetch_start_time(member)
            .with_context(|| format!("{id}: could not fetch the node's start time"))?;
        print_line(&format!("{id}: restarting"))?;
        let started = Instant::now();
        restart(member)?;
        loop {
            match self.fetch_start_time(member) {
                Ok(now) if now != old_start_time => break,
                Err(ClientError::Interrupted) => return Err(ClientError::Interrupted.into()),
                Err(error) if started.elapsed() > self.timeout => {
                    bail!(
                        "{id}: still down {:?} after the restart command was started: {error}; check the node's log",
                        self.timeout
                    )
                }
                Ok(_) if started.elapsed() > self.timeout => {
                    bail!(
                        "{id}: the command did not restart the node; the node's start time is still \
                         {old_start_time}; check the value of --command"
                    )
                }
                Ok(_) | Err(_) => self.client.sleep(POLL_INTERVAL)?,
            }
        }
        print_line(&format!("{id}: restarted after {:.1?}", started.elapsed()))
    }

    fn fetch_start_time(&self, member: &Member) -> Result<String, ClientError> {
        let url = format!("{}/status?key=node.start_time", member.api_addr);
        self.client.fetch(&OutgoingRequest::get(&url))?.text()
    }

    /// Waits until the cluster is healthy enough for one node to be restarted, and returns the cluster's members.
    /// Prints the reason for waiting whenever that reason changes. `restarted` is the node that has just been restarted.
    /// Fails immediately if the cluster is otherwise healthy, but does not pass [`ResultCheck::check_report`].
    pub(super) fn wait_until_healthy(&self, restarted: Option<&str>) -> anyhow::Result<Vec<Member>> {
        let deadline = Instant::now() + self.timeout;
        let mut last_problem = String::new();
        loop {
            let problem = match self.client.fetch_members() {
                Ok(members) => match self.find_restart_blocker(&members, restarted) {
                    None => match fetch_health_report(self.client) {
                        Ok(report) => match self.result_check.find_only_copy(&report) {
                            None => return self.result_check.check_report(&report).map(|()| members),
                            Some(problem) => problem,
                        },
                        Err(error) => format!("could not fetch the cluster's problems: {error}"),
                    },
                    Some(problem) => problem,
                },
                Err(error @ (ClientError::Interrupted | ClientError::Unauthorized(_))) => return Err(error.into()),
                Err(error) => format!("could not fetch the cluster membership: {error}"),
            };
            if Instant::now() > deadline {
                bail!("{problem}; the remaining nodes were not restarted");
            }
            if last_problem != problem {
                print_line(&format!("waiting: {problem}"))?;
                last_problem = problem;
            }
            self.client.sleep(POLL_INTERVAL)?;
        }
    }

    /// Returns the reason why it is unsafe to restart a node now, if any.
    fn find_restart_blocker(&self, members: &[Member], restarted: Option<&str>) -> Option<String> {
        let is_required = |member: &&Member| {
            !self.result_check.ignores(member) && (!is_offline_replica(member) || restarted == Some(&member.id))
        };
        if let Some(problem) = members.iter().filter(is_required).find_map(member_restart_blocker) {
            return Some(problem);
        }
        if !members.iter().any(|member| member.leader) {
            return Some("there is no leader".to_owned());
        }
        members.iter().filter(is_required).find_map(|member| {
            match fetch_readiness_problem(self.client, &member.api_addr) {
                Ok(problem) => problem.map(|problem| format!("{} is not ready: {problem}", member.id)),
                Err(error @ ClientError::Unauthorized(_)) => Some(format!("could not check {}: {error}", member.id)),
                Err(error) => Some(format!("{} is unreachable at {}: {error}", member.id, member.api_addr)),
            }
        })
    }
}

/// Prints a warning if the cluster is too small to stay available during a restart.
pub(super) fn warn_about_downtime(members: &[Member]) -> anyhow::Result<()> {
    let voters = members.iter().filter(|member| member.voter).count();
    if voters < 3 {
        print_line(&format!(
            "warning: with only {voters} voter(s), the cluster loses quorum and cannot accept writes while a voter \
             restarts"
        ))?;
    }
    Ok(())
}

/// Returns the problem that `/nodes` reports for `member`, if that problem makes it unsafe to restart any other node.
fn member_restart_blocker(member: &Member) -> Option<String> {
    let id = &member.id;
    if !member.reachable {
        Some(format!(
            "{id} is unreachable; start it, or run `quorlite node remove {id}` if it is permanently lost"
        ))
    } else if !member.quarantine.is_empty() {
        Some(format!("{id} is quarantined: {}", member.quarantine))
    } else if let Some(index) = member.blocked_index {
        Some(format!("{id} is blocked at entry {index}; {BLOCKED_ADVICE}"))
    } else if member.catching_up {
        Some(format!("{id} is still catching up and is not a voter yet"))
    } else {
        None
    }
}

fn is_offline_replica(member: &Member) -> bool {
    !member.reachable && !member.voter && !member.catching_up
}

/// Picks the next node to restart: read replicas first, then followers, and the leader last.
pub(super) fn next_to_restart<'m>(members: &'m [Member], remaining: &BTreeSet<String>) -> Option<&'m Member> {
    let candidates = members
        .iter()
        .filter(|member| remaining.contains(&member.id) && !is_offline_replica(member));
    candidates.min_by_key(|member| (member.leader, member.voter))
}

/// Returns the host part of a URL of the form `http://host:port`, without the brackets around an IPv6 address.
fn url_host(url: &str) -> &str {
    let authority = url.split_once("://").map_or(url, |(_, authority)| authority);
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

fn print_line(text: &str) -> anyhow::Result<()> {
    Ok(writeln!(std::io::stdout(), "{text}")?)
}
