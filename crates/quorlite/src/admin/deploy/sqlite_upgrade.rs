//! Pauses writes while the voters change their version of SQLite.
//!
//! Two versions can compute different results for one write. Every node with another version than the leader's would
//! then block at that write, and would have to copy the database. No write may therefore run while the versions
//! differ:
//!
//! ```text
//!  install packages ─► record `resume` ─► pause ─► restart ─► resume ─► record `backup` ─► back up ─► delete the record
//! ```
//!
//! After the last restart, neither the hosts' files nor the cluster show who has paused writes, or that a backup is due.
//! The hosts therefore record the [`PendingStep`] before the pause. If an operator has already paused writes, the record
//! starts as `backup`, so that no run resumes them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use anyhow::{Context as _, Result, bail, ensure};
use common::responses::cluster::WriteMode;

use crate::admin::deploy::directory::HostDirectory;
use crate::admin::deploy::remote::{NodeState, PendingStep};
use crate::admin::deploy::target::Target;
use crate::admin::restart::RollingRestart;
use crate::admin::settings::{fetch_settings, set_write_mode};
use crate::client::{ApiClient, ClientError, Member, OutgoingRequest, StatusCode};
use crate::recovery::take_backup;
use crate::report::print_lines;

const RESUME_COMMAND: &str = "`quorlite settings set writes=on`";

/// What a running node reports before the deployment.
pub struct RunningNode {
    is_voter: bool,
    sqlite_version: String,
    writes: WriteMode,
}

impl RunningNode {
    pub fn fetch(client: &ApiClient, host: &HostDirectory) -> Result<Self> {
        Ok(Self {
            is_voter: host.is_voter,
            sqlite_version: fetch_sqlite_version(client, &client.url())?,
            writes: fetch_settings(client)?.writes,
        })
    }
}

/// What a deployment knows about its effect on the voters' versions of SQLite.
#[derive(Default)]
pub enum UpgradeState {
    /// No voter receives a new program.
    #[default]
    Unneeded,
    /// A running voter's version is unknown, e.g. because the voter rejected the administrator's new password.
    Provisional(UpgradePlan),
    /// Every running voter has reported its version.
    Planned(UpgradePlan),
}

impl UpgradeState {
    fn plan(&self) -> Option<&UpgradePlan> {
        match self {
            Self::Unneeded => None,
            Self::Provisional(plan) | Self::Planned(plan) => Some(plan),
        }
    }

    /// Returns the plan, which is empty if none was needed.
    pub fn into_plan(self) -> UpgradePlan {
        match self {
            Self::Unneeded => UpgradePlan::default(),
            Self::Provisional(plan) | Self::Planned(plan) => plan,
        }
    }

    /// Returns whether the deployment changes the SQLite of a running voter.
    pub fn changes_sqlite(&self) -> bool {
        self.plan().is_some_and(|plan| plan.changes_sqlite)
    }

    /// Returns what the operator has to confirm.
    pub fn risks(&self) -> &[String] {
        self.plan().map_or(&[], |plan| &plan.risks)
    }

    /// Returns the versions that the voters run before the deployment.
    pub fn running_versions(&self) -> impl Iterator<Item = &str> {
        self.plan()
            .into_iter()
            .flat_map(|plan| &plan.running_versions)
            .map(String::as_str)
    }

    /// Fails if restarting `target` would change a voter's SQLite without a plan. That happens if a version was unknown
    /// at first, e.g. because the package could not be inspected before its installation.
    pub fn check_restart(&self, target: &Target<'_>) -> Result<()> {
        if !self.changes_sqlite()
            && target.host.is_voter
            && let Some(installed) = &target.facts.installed_sqlite_version
        {
            let client = target.directory.connect(target.remote.name)?;
            ensure!(
                fetch_sqlite_version(&client, &client.url())? == *installed,
                "the installed package changes SQLite to {installed}; repeat the command, which then pauses writes"
            );
        }
        Ok(())
    }
}

/// The effect of a deployment on the voters' versions of SQLite.
#[derive(Default)]
pub struct UpgradePlan {
    /// Whether the deployment changes the SQLite of a running voter.
    changes_sqlite: bool,
    /// What the operator has to confirm.
    risks: Vec<String>,
    /// The versions that the voters run before the deployment.
    running_versions: BTreeSet<String>,
}

impl UpgradePlan {
    /// Compares the nodes that are `running`, by name, with the selected hosts, and prints the result.
    pub fn announce(targets: &[&Target<'_>], running: &BTreeMap<&str, RunningNode>) -> Self {
        let voters = running.iter().filter(|(_, node)| node.is_voter);
        let before = BTreeMap::from_iter(voters.map(|(name, node)| (*name, node.sqlite_version.as_str())));
        let mut plan = Self {
            running_versions: before.values().map(|version| (*version).to_owned()).collect(),
            ..Self::default()
        };
        let is_paused = running.values().any(|node| node.writes == WriteMode::Paused);
        let mut after = before.clone();
        for target in targets.iter().filter(|target| target.host.is_voter) {
            let name = target.remote.name;
            let Some(next) = target.find_next_sqlite_version() else {
                continue;
            };
            after.entry(name).and_modify(|version| *version = next);
            // A pause needs every voter, so it cannot protect a voter that starts first.
            if target.facts.state != NodeState::Running && !is_paused && before.values().any(|old| *old != next) {
                plan.risks.push(format!(
                    "{name} would start with SQLite {next}, unlike other voters, which can lose writes; start it with \
                     their package, and then upgrade all hosts"
                ));
            }
        }
        if after == before {
            return plan;
        }
        for (name, next) in after.iter().filter(|(name, next)| before[*name] != **next) {
            report(&format!("{name}: SQLite changes from {} to {next}", before[name]));
        }
        plan.changes_sqlite = true;
        report("writes will be paused until all voters run the same version of SQLite");
        if BTreeSet::from_iter(after.values()).len() > 1 {
            let risk = "only some voters receive this version of SQLite, so writes must stay paused until you deploy \
                        the other voters";
            plan.risks.push(risk.to_owned());
        }
        plan
    }
}

/// Shows progress. A closed standard output must not leave writes paused.
fn report(text: &str) {
    let _ = print_lines(io::stdout(), [text]);
}

fn fetch_sqlite_version(client: &ApiClient, node_url: &str) -> Result<String, ClientError> {
    let url = format!("{node_url}/status?key=store.sqlite3.version");
    client.fetch(&OutgoingRequest::get(&url))?.parse()
}

/// Returns whether writes are paused, as far as the client's node has applied the log.
pub fn are_writes_paused(client: &ApiClient) -> Result<bool> {
    Ok(fetch_settings(client)?.writes == WriteMode::Paused)
}

/// The record of an unfinished upgrade. Every reachable host has a copy, so it survives the loss of a machine.
pub struct UpgradeRecord<'t, 'd> {
    pub hosts: Vec<&'t mut Target<'d>>,
}

impl UpgradeRecord<'_, '_> {
    /// Returns the next step. An interrupted update can leave different copies, but only while writes are on.
    pub fn find_pending_step(&self) -> Option<PendingStep> {
        self.hosts.iter().filter_map(|host| host.facts.pending_step).min()
    }

    fn store(&mut self, step: Option<PendingStep>) -> Result<()> {
        for host in &mut self.hosts {
            let keeps_copy = host.facts.state == NodeState::Running || host.facts.pending_step.is_some();
            if keeps_copy && host.facts.pending_step != step {
                let facts = host.remote.record_pending_step(step);
                host.update_facts(
                    facts.with_context(|| format!("could not record the upgrade on {}", host.remote.name))?,
                )?;
            }
        }
        Ok(())
    }

    /// Records the upgrade, and pauses writes. The cluster must be healthy.
    pub fn begin_upgrade(&mut self, client: &ApiClient) -> Result<()> {
        let earlier_step = self.find_pending_step();
        let was_paused = are_writes_paused(client)?;
        if was_paused && earlier_step != Some(PendingStep::Resume) {
            self.store(Some(PendingStep::Backup))?;
            report("writes are already paused, and will stay paused");
        } else {
            self.store(Some(PendingStep::Resume))?;
            report("pausing writes; if this command is interrupted, repeat it to resume them");
        }
        // An earlier pause is repeated, because it may have been interrupted before the voters had purged their logs.
        let result = set_write_mode(client, WriteMode::Paused);
        if !was_paused
            && matches!(
                result,
                Err(ClientError::Status {
                    status: StatusCode::CONFLICT,
                    ..
                })
            )
        {
            // The setting is unchanged, so the next pause may be an operator's.
            self.store(earlier_step.and(Some(PendingStep::Backup)))?;
        }
        if let Err(error) = result {
            bail!(
                "could not begin the upgrade of SQLite: {error}; if the log archive needs new backup settings, deploy \
                 them first, with the running release as --package"
            );
        }
        report("writes are paused");
        Ok(())
    }

    /// Resumes writes and takes a backup, unless the voters still run different versions of SQLite.
    pub fn finish_upgrade(&mut self, cluster: &RollingRestart<'_>) -> Result<()> {
        let client = cluster.client;
        let members = cluster.wait_until_healthy(None)?;
        if !are_writes_paused(client)? {
            self.store(Some(PendingStep::Backup))?;
        }
        if fetch_voter_versions(client, &members)?.len() > 1 {
            report("the voters run different versions of SQLite; deploy the same package to all hosts");
            return Ok(());
        }
        if self.find_pending_step() == Some(PendingStep::Resume) {
            set_write_mode(client, WriteMode::On).context("could not resume writes")?;
            report("resumed writes");
            self.store(Some(PendingStep::Backup))?;
        }
        // A restore from an earlier backup would replay the old version's writes with the new version.
        if self.hosts.iter().any(|host| host.has_backups()) && fetch_settings(client)?.auto_backups {
            report("taking a backup");
            let taken = take_backup(client).context("could not take a backup; correct the cause, and deploy again")?;
            print_lines(io::stdout(), taken.lines)?;
        } else {
            report("automatic backups are off; take a backup now, e.g. with `quorlite backup download FILE`");
        }
        self.store(None)
    }

    /// Explains how to end a pause that outlasts the deployment.
    pub fn describe_resumption(&self) -> String {
        match self.find_pending_step() {
            Some(PendingStep::Resume) => "deploy all hosts again to finish the upgrade and resume them".to_owned(),
            Some(PendingStep::Backup) => format!("deploy all hosts again, and then run {RESUME_COMMAND}"),
            None => format!("deploy did not pause them, so resume them with {RESUME_COMMAND}"),
        }
    }
}

fn fetch_voter_versions(client: &ApiClient, members: &[Member]) -> Result<BTreeSet<String>> {
    let mut versions = BTreeSet::new();
    for Member { id, api_addr, .. } in members.iter().filter(|member| member.voter) {
        let version = fetch_sqlite_version(client, api_addr);
        versions.insert(version.with_context(|| format!("could not fetch the SQLite version of {id}"))?);
    }
    Ok(versions)
}
