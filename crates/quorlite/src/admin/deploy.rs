//! `quorlite deploy`, which makes the hosts match a directory from `quorlited setup`.
//!
//! ```text
//!  inspect all hosts ─► copy users and certificates ─► start empty nodes ─► update and restart the members ─► change roles
//!                       (in parallel, SSH only)        (in parallel)        (one at a time, only while healthy)
//! ```
//!
//! The command derives the remaining work from each host's checksums, and from whether the node's process is older than
//! its files, so an interrupted run can be repeated. Only [`sqlite_upgrade`] stores its progress.
//!
//! Invariants:
//! * Nothing changes if any reachable host, selected or not, shows that the directory is stale.
//! * Data directories are never written, and a stopped node that has data is never started. An operator may have stopped
//!   it for a recovery. A failed node is started only with a package that replaces its own, and that another node runs.
//! * A voter starts with new backup settings only after they have passed a test on its host, which the host records.
//!   If they fail, the host gets its previous settings back, so that an unplanned restart does not use them either.
//! * A member receives new settings only while the cluster is healthy, so an invalid flag stops at most one member.

mod diagnosis;
mod directory;
mod remote;
mod settings;
mod sqlite_upgrade;
mod target;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use std::{io, mem};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use common::responses::activity::{Health, HealthReport};
use common::setup_directory::{REVISION_FILE, SSH_USER_HINT};

use crate::admin::deploy::diagnosis::{USERS_RELOAD_INTERVAL, wait_for_login, watch_start};
use crate::admin::deploy::directory::{LocalFile, SetupDirectory};
use crate::admin::deploy::remote::{HostFacts, NodeState, RemoteHost};
use crate::admin::deploy::sqlite_upgrade::{RunningNode, UpgradePlan, UpgradeRecord, UpgradeState, are_writes_paused};
use crate::admin::deploy::target::{Target, report_progress};
use crate::admin::node::{RoleChange, change_role, wait_until_ready};
use crate::admin::restart::{ResultCheck, RollingRestart, next_to_restart, warn_about_downtime};
use crate::arguments::{UsageError, parse_duration};
use crate::client::{ApiClient, Member, OutgoingRequest};
use crate::doctor::{fetch_health_report, format_health_report};
use crate::report::{EXIT_ATTENTION, print_lines, prompt_for_confirmation};

/// How long a critical problem may outlast its cause, e.g. the differing backup destinations during a rollout.
const PROBLEM_SETTLE_TIMEOUT: Duration = Duration::from_secs(10);
const PROBLEM_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Accompanies every mention of `--overwrite`.
const OVERWRITE_WARNING: &str = "clients can lose access, removed users can return, and backups can become unreadable";

/// Maximum number of concurrent SSH connections, each of which may hold a copy of the package in memory.
const CONNECTIONS_MAX: usize = 16;

/// Make the hosts match a directory from `quorlited setup`.
#[derive(clap::Args)]
#[command(
    after_help = "Copies users and certificates, starts empty nodes, updates and restarts the other nodes one at a time, and changes roles.
It needs SSH, passwordless sudo and the HTTP port of each Debian or Ubuntu host. It never touches a data directory, and is
safe to repeat. If the version of SQLite changes, it pauses writes during the restarts, and then takes a backup.

Example: quorlite deploy shop --package quorlite.deb
Exit status: 0 if every selected host is current and running, 1 otherwise, 2 for invalid arguments, 3 if the hosts are
current but the cluster has a critical problem, or an upgrade leaves writes paused."
)]
pub struct DeployArguments {
    /// A directory from `quorlited setup`.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Change only these hosts (default: all); an empty node of an existing cluster starts only if you name it.
    #[arg(value_name = "HOST")]
    hosts: Vec<String>,
    /// Debian package to install; an older package rolls back an unfinished upgrade.
    #[arg(long, value_name = "FILE")]
    package: Option<PathBuf>,
    /// Only show what would change; exits with 0 if the selected hosts pass all checks.
    #[arg(long)]
    dry_run: bool,
    /// Also replace files that the directory has not generated, and keep them in "replaced" on the host; clients can
    /// lose access if the users or the CA change.
    #[arg(long)]
    overwrite: bool,
    /// Do not prompt before a risky change, e.g. to the backup configuration, authentication or TLS.
    #[arg(short, long)]
    yes: bool,
    /// Start voters without testing their new backup settings.
    #[arg(long)]
    skip_backup_check: bool,
    #[command(flatten)]
    result_check: ResultCheck,
    /// How long to wait for a node to start, and for all nodes to be ready before and after each restart.
    #[arg(short, long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: Duration,
}

impl DeployArguments {
    fn selects(&self, host: &str) -> bool {
        self.hosts.is_empty() || self.hosts.iter().any(|named| named.eq_ignore_ascii_case(host))
    }

    /// Prints `risks`, and fails unless the operator accepts them. `outcome` describes the hosts after that failure.
    fn confirm(&self, risks: &[String], outcome: &str) -> Result<()> {
        print_lines(io::stderr(), risks.iter().map(|risk| format!("warning: {risk}")))?;
        if risks.is_empty() || self.dry_run || self.yes {
            return Ok(());
        }
        ensure!(
            io::stdin().is_terminal(),
            "{outcome}, because this needs a confirmation; run the command in a terminal, or add --yes"
        );
        prompt_for_confirmation("Continue?")
    }
}

/// Runs `quorlite deploy`.
///
/// # Errors
///
/// Fails unless every selected host is current afterward.
pub fn run_deploy_command(arguments: &DeployArguments) -> Result<ExitCode> {
    let directory = SetupDirectory::read(&arguments.directory)?;
    let names = Vec::from_iter(directory.hosts.iter().map(|host| host.name.as_str()));
    for named in &arguments.hosts {
        if named.contains('@') {
            bail!(UsageError(format!("{named} includes a user; {SSH_USER_HINT}")));
        }
        if !names.iter().any(|name| name.eq_ignore_ascii_case(named)) {
            bail!(UsageError(format!(
                "{named} is not one of the hosts {}; add it with `quorlited setup`",
                names.join(", ")
            )));
        }
    }
    let package = arguments.package.as_deref().map(read_package).transpose()?;
    // Two runs could restart two voters at the same time.
    let lock = File::open(directory.path.join("hosts"))?;
    if !arguments.dry_run {
        lock.try_lock()
            .context("another deployment of this directory is running")?;
    }

    let mut deployment = Deployment::inspect(arguments, &directory, package.as_ref())?;
    if deployment.has_pending_step() {
        print_lines(io::stdout(), ["an earlier upgrade of SQLite is unfinished"])?;
    }
    deployment.plan_upgrade();
    deployment.confirm_risks(arguments)?;
    if arguments.dry_run {
        deployment.print_plan();
        deployment.conclude(|target| target.failure.as_ref().map(|error| format!("{error:#}")))?;
        return Ok(ExitCode::SUCCESS);
    }
    let had_pending_step = deployment.has_pending_step();
    let result = deployment.apply(arguments).and_then(|()| deployment.finish_upgrade());
    let result = result.and_then(|()| deployment.change_roles());
    let is_upgrade = had_pending_step || deployment.upgrade.changes_sqlite();
    let pause_warning = is_upgrade.then(|| deployment.describe_pause()).flatten();
    let report = deployment.print_problems();
    if let Err(error) = &result {
        print_lines(io::stderr(), [format!("Error: {error:#}")])?;
    }
    print_lines(io::stderr(), &pause_warning)?;
    deployment.conclude(Target::find_deficiency)?;
    if result.is_err() {
        return Ok(ExitCode::FAILURE);
    }
    if pause_warning.is_some() {
        return Ok(ExitCode::from(EXIT_ATTENTION));
    }
    let report = report.context("the hosts are current, but the cluster's health is unknown")?;
    if report.status == Health::Critical {
        print_lines(
            io::stderr(),
            ["Error: the hosts are current, but the cluster has a critical problem"],
        )?;
        return Ok(ExitCode::from(EXIT_ATTENTION));
    }
    if report.problems.is_empty() {
        let _ = print_lines(io::stdout(), [format_health_report(&report)]);
    }
    Ok(ExitCode::SUCCESS)
}

fn read_package(path: &Path) -> Result<LocalFile> {
    let package = LocalFile::read(path)?;
    ensure!(
        package.content.starts_with(b"!<arch>\n"),
        "{} is not a Debian package",
        path.display()
    );
    Ok(package)
}

struct Deployment<'d> {
    directory: &'d SetupDirectory,
    timeout: Duration,
    result_check: ResultCheck,
    upgrade: UpgradeState,
    /// The selected hosts that are reachable.
    targets: Vec<Target<'d>>,
    /// The other reachable hosts, which are not changed.
    unselected: Vec<Target<'d>>,
    /// The error of each selected host that could not be inspected.
    unreachable: BTreeMap<&'d str, String>,
    /// False if an empty node may have lost its data, e.g. to a missing volume, and the operator has not named it.
    starts_empty_nodes: bool,
}

impl<'d> Deployment<'d> {
    /// Inspects all hosts, and changes nothing. Fails if the directory is stale.
    fn inspect(
        arguments: &DeployArguments,
        directory: &'d SetupDirectory,
        package: Option<&'d LocalFile>,
    ) -> Result<Self> {
        let layout = &directory.layout;
        print_lines(io::stdout(), [format!("checking the hosts of {}", layout.unit)])?;
        let remotes = Vec::from_iter(directory.hosts.iter().map(|host| RemoteHost {
            name: &host.name,
            layout,
        }));
        let results = run_in_parallel(remotes.clone(), RemoteHost::inspect);
        let is_new_cluster = results
            .iter()
            .all(|result| matches!(result, Ok(facts) if facts.state == NodeState::Empty));
        let mut reachable = Vec::new();
        let mut unreachable = BTreeMap::new();
        for ((host, remote), result) in directory.hosts.iter().zip(remotes).zip(results) {
            match result {
                Ok(facts) => reachable.push(Target {
                    directory,
                    host,
                    package,
                    cluster_version: None,
                    package_sqlite_version: None,
                    skips_backup_check: arguments.skip_backup_check,
                    remote,
                    facts,
                    failure: None,
                }),
                Err(error) => {
                    print_lines(io::stdout(), [format!("{}: unreachable", host.name)])?;
                    unreachable.insert(remote.name, format!("{error:#}"));
                }
            }
        }
        if arguments.overwrite {
            // Without a revision of its own, the directory would leave the hosts' unknown revision in place.
            ensure!(
                directory
                    .hosts
                    .iter()
                    .all(|host| host.files.contains_key(REVISION_FILE)),
                "run `quorlited setup {}` before you use --overwrite, with which {OVERWRITE_WARNING}",
                directory.path.display()
            );
        } else {
            reject_unknown_files(directory, &reachable)?;
        }
        unreachable.retain(|name, _| arguments.selects(name));
        let (mut targets, unselected): (Vec<_>, Vec<_>) = reachable
            .into_iter()
            .partition(|target| arguments.selects(&target.host.name));
        for target in &mut targets {
            target.failure = target.check_requirements().err();
            target.report_changes();
            target.report_warnings();
        }
        Ok(Self {
            directory,
            timeout: arguments.timeout,
            result_check: arguments.result_check,
            upgrade: UpgradeState::Unneeded,
            targets,
            unselected,
            unreachable,
            starts_empty_nodes: is_new_cluster || !arguments.hosts.is_empty(),
        })
    }

    /// Finds out whether a voter's version of SQLite changes, and announces that. Changes nothing.
    fn plan_upgrade(&mut self) {
        // A new program can also come from an interrupted run, or from another cluster on the same hosts.
        if self
            .targets
            .iter()
            .all(|target| !target.host.is_voter || target.runs_package())
        {
            return;
        }
        let directory = self.directory;
        let reports = run_in_parallel(Vec::from_iter(&directory.hosts), |host| -> Result<_> {
            Ok((
                host.name.as_str(),
                RunningNode::fetch(&directory.connect(&host.name)?, host)?,
            ))
        });
        let running = BTreeMap::from_iter(reports.into_iter().flatten());
        let is_incomplete = self.targets.iter().chain(&self.unselected).any(|target| {
            target.host.is_voter
                && target.facts.state == NodeState::Running
                && !running.contains_key(target.remote.name)
        });
        let plan = if running.is_empty() {
            mem::take(&mut self.upgrade).into_plan()
        } else {
            self.announce_upgrade(&running)
        };
        self.upgrade = if is_incomplete {
            UpgradeState::Provisional(plan)
        } else {
            UpgradeState::Planned(plan)
        };
    }

    /// Compares the package's version of SQLite with the nodes that are `running`, and prints the result.
    fn announce_upgrade(&mut self, running: &BTreeMap<&str, RunningNode>) -> UpgradePlan {
        let version = self.targets.iter().find_map(|target| {
            let version = target.remote.find_sqlite_version(target.find_missing_package()?);
            version
                .inspect_err(|error| target.report(&format!("warning: could not inspect the package: {error:#}")))
                .ok()
        });
        for target in &mut self.targets {
            target.package_sqlite_version.clone_from(&version);
        }
        let mut changed = Vec::from_iter(&self.targets);
        changed.retain(|target| self.starts_empty_nodes || target.facts.state != NodeState::Empty);
        UpgradePlan::announce(&changed, running)
    }

    /// Plans again once the nodes have the new credentials, and fails unless the operator accepts any new risks.
    fn complete_plan(&mut self, arguments: &DeployArguments) -> Result<()> {
        let accepted = self.upgrade.risks().to_vec();
        self.plan_upgrade();
        let mut risks = self.upgrade.risks().to_vec();
        risks.retain(|risk| !accepted.contains(risk));
        let is_new_voter = |target: &Target<'_>| target.host.is_voter && target.facts.state == NodeState::Empty;
        if self.upgrade.running_versions().next().is_none()
            && self.starts_empty_nodes
            && self.targets.iter().any(is_new_voter)
        {
            let risk = "no running voter reports its version of SQLite, and a new voter with another version can lose \
                        writes; deploy the running hosts first";
            risks.push(risk.to_owned());
        }
        arguments.confirm(&risks, "no node was started or restarted")
    }

    fn has_pending_step(&self) -> bool {
        self.targets
            .iter()
            .chain(&self.unselected)
            .any(|target| target.facts.pending_step.is_some())
    }

    fn open_upgrade_record(&mut self) -> UpgradeRecord<'_, 'd> {
        let hosts = self.targets.iter_mut().chain(&mut self.unselected).collect();
        UpgradeRecord { hosts }
    }

    /// Tests the backup settings on the voter that restarts first, so that a mistake in them does not leave writes paused.
    fn check_first_voter(&mut self, members: &[Member], outdated: &BTreeSet<String>) -> Result<()> {
        let mut voters = outdated.clone();
        voters.retain(|id| members.iter().any(|member| member.voter && member.id == *id));
        if let Some(Member { id, .. }) = next_to_restart(members, &voters)
            && let Some(target) = self.targets.iter_mut().find(|target| target.host.name == *id)
            && let Err(error) = target
                .install_for_check()
                .and_then(|()| target.check_backups(self.timeout))
        {
            target.failure = Some(error);
            bail!("stopped at {id}");
        }
        Ok(())
    }

    /// Installs the packages, and only then pauses writes, because clients retry for a limited time.
    fn begin_upgrade(&mut self, cluster: &RollingRestart<'_>) -> Result<()> {
        self.run_step(|state| state == NodeState::Running, Target::install_package);
        let mut outdated = self
            .targets
            .iter()
            .filter(|target| target.facts.state == NodeState::Running);
        if let Some(target) = outdated.find(|target| target.find_missing_package().is_some()) {
            bail!("could not install the package on {}", target.host.name);
        }
        cluster.wait_until_healthy(None)?;
        self.open_upgrade_record().begin_upgrade(cluster.client)
    }

    fn finish_upgrade(&mut self) -> Result<()> {
        if !self.has_pending_step() {
            return Ok(());
        }
        let client = self.connect()?;
        let cluster = self.prepare_restarts(&client);
        self.open_upgrade_record().finish_upgrade(&cluster)
    }

    /// Returns a warning unless writes are known to be on.
    fn describe_pause(&mut self) -> Option<String> {
        let state = match self.connect().and_then(|client| are_writes_paused(&client)) {
            Ok(false) => return None,
            Ok(true) => "are still",
            Err(_) => "may still be",
        };
        Some(format!(
            "warning: writes {state} paused; {}",
            self.open_upgrade_record().describe_resumption()
        ))
    }

    fn prepare_restarts<'c>(&self, client: &'c ApiClient) -> RollingRestart<'c> {
        RollingRestart {
            client,
            timeout: self.timeout,
            result_check: self.result_check,
        }
    }

    /// Warns about the changes that can endanger data or lock out clients, and fails unless the operator accepts them.
    fn confirm_risks(&self, arguments: &DeployArguments) -> Result<()> {
        let mut risks = self.upgrade.risks().to_vec();
        let mut replaced = BTreeSet::new();
        let mut hosts_by_risk = BTreeMap::<String, Vec<&str>>::new();
        for target in self.targets.iter().filter(|target| target.failure.is_none()) {
            replaced.extend(target.list_replaced_secrets());
            for risk in target.list_risks() {
                hosts_by_risk.entry(risk).or_default().push(target.remote.name);
            }
        }
        for (risk, hosts) in hosts_by_risk {
            risks.push(format!("{risk} on {}", hosts.join(", ")));
        }
        if arguments.overwrite && !replaced.is_empty() {
            let names = Vec::from_iter(replaced).join(", ");
            risks.push(format!("--overwrite replaces {names}, so {OVERWRITE_WARNING}"));
        }
        arguments.confirm(&risks, "nothing was changed")
    }

    /// Lists the running members whose role differs from the directory. Promotions come first, so that the cluster does not
    /// shrink while two hosts trade their roles.
    fn list_role_changes(&self) -> Vec<(RoleChange, &'d str)> {
        // A cluster that does not respond is reported at the end.
        let members = self
            .connect()
            .and_then(|client| Ok(client.fetch_members()?))
            .unwrap_or_default();
        let mut changes = Vec::new();
        for target in self
            .targets
            .iter()
            .filter(|target| target.failure.is_none() && target.facts.state == NodeState::Running)
        {
            let member = members.iter().find(|member| member.id == target.host.name);
            match member.map(|member| member.voter || member.catching_up) {
                Some(false) if target.host.is_voter => changes.push((RoleChange::Promote, target.remote.name)),
                Some(true) if !target.host.is_voter => changes.push((RoleChange::Demote, target.remote.name)),
                Some(_) | None => {}
            }
        }
        changes.sort();
        changes
    }

    /// Runs after the restarts, because a replica needs the voters' backup settings before it can be promoted.
    fn change_roles(&self) -> Result<()> {
        for (change, name) in self.list_role_changes() {
            let changed = change_role(&self.connect()?, name, change);
            report_progress(
                name,
                &changed.with_context(|| format!("could not {} {name}", change.verb()))?,
            );
        }
        Ok(())
    }

    fn print_plan(&self) {
        let role_changes = self.list_role_changes();
        for target in self.targets.iter().filter(|target| target.failure.is_none()) {
            let mut work = target.list_pending_work();
            match target.facts.state {
                NodeState::Failed if target.is_down_with_other_package() && self.is_package_proven() => {
                    work.push("start the node".to_owned());
                }
                NodeState::Empty if self.starts_empty_nodes => work.push("start the node".to_owned()),
                NodeState::Empty => work = vec!["not start this empty node unless you name it".to_owned()],
                NodeState::Stopped | NodeState::Failed => work.push("leave the node stopped".to_owned()),
                NodeState::Starting | NodeState::Running => {}
            }
            let own_changes = role_changes.iter().filter(|(_, name)| *name == target.remote.name);
            work.extend(own_changes.map(|(change, _)| format!("{} the node", change.verb())));
            if work.is_empty() {
                target.report("current");
            } else {
                target.report(&format!("would {}", work.join(", ")));
            }
        }
    }

    fn apply(&mut self, arguments: &DeployArguments) -> Result<()> {
        self.run_step(|_| true, Target::copy_credentials);
        self.run_step(|state| state == NodeState::Running, Target::copy_join_list);
        let timeout = self.timeout;
        self.run_step(
            |state| state == NodeState::Running,
            |target| {
                // The delay precedes the first request, because the old users may accept the administrator too.
                std::thread::sleep(USERS_RELOAD_INTERVAL);
                watch_start(target, |target| wait_for_login(target, timeout))
            },
        );
        if matches!(self.upgrade, UpgradeState::Provisional(_)) {
            self.complete_plan(arguments)?;
        }
        // A cluster that cannot report its problems must remain repairable. Every restart repeats this check.
        if self.targets.iter().any(|target| target.find_deficiency().is_some())
            && let Ok(client) = self.connect()
            && let Ok(report) = fetch_health_report(&client)
        {
            self.result_check.check_report(&report)?;
        }
        if self.targets.iter().any(|target| target.package.is_some()) {
            self.fetch_cluster_version();
            self.replace_broken_packages();
        }
        self.start_nodes()?;
        let outdated = self.find_members_to_restart();
        if let Ok(outdated) = &outdated {
            self.restart_members(outdated.clone())?;
        }
        // Stopped nodes come last, so that they do not receive settings that have just stopped a member. They are
        // updated even if no member can restart, because the new settings may be the repair.
        for target in &mut self.targets {
            if target.failure.is_none() && matches!(target.facts.state, NodeState::Stopped | NodeState::Failed) {
                let installed = target.install_for_check();
                target.failure = installed.and_then(|()| target.check_backups(timeout)).err();
            }
        }
        outdated.map(drop)
    }

    /// Stores the highest cluster version that a running node reports, so that no host receives a package that is too old.
    fn fetch_cluster_version(&mut self) {
        let directory = self.directory;
        let mut running = Vec::from_iter(self.targets.iter().chain(&self.unselected));
        running.retain(|target| matches!(target.facts.state, NodeState::Running | NodeState::Starting));
        let versions = run_in_parallel(running, |target| -> Result<u32> {
            let client = directory.connect(&target.host.name)?;
            Ok(client
                .fetch(&OutgoingRequest::get("status?key=store.cluster_version"))?
                .parse()?)
        });
        // A node that does not respond must not prevent its own rollback.
        let highest = versions.into_iter().flatten().max();
        for target in &mut self.targets {
            target.cluster_version = highest;
        }
    }

    fn is_package_proven(&self) -> bool {
        // An upgrade of SQLite replaces all packages first, so only the version shows that a node still runs the old one.
        let mut versions = self.targets.iter().filter_map(Target::find_next_sqlite_version);
        self.targets.iter().chain(&self.unselected).any(Target::runs_package)
            || (self.has_pending_step()
                && versions.any(|version| self.upgrade.running_versions().any(|old| old == version)))
    }

    /// Rolls back the nodes that an upgrade has broken. They cannot wait for a healthy cluster, as the members do.
    fn replace_broken_packages(&mut self) {
        if !self.is_package_proven() {
            return;
        }
        for target in &mut self.targets {
            if target.failure.is_none() && target.is_down_with_other_package() {
                target.failure = repair_node(target, self.timeout).err();
            }
        }
    }

    /// Runs `step` in parallel on the hosts whose state `is_included`, unless an earlier step has failed there.
    fn run_step(
        &mut self,
        is_included: impl Fn(NodeState) -> bool,
        step: impl Fn(&mut Target<'d>) -> Result<()> + Sync,
    ) {
        let mut targets = Vec::from_iter(&mut self.targets);
        targets.retain(|target| target.failure.is_none() && is_included(target.facts.state));
        run_in_parallel(targets, |target| target.failure = step(target).err());
    }

    /// Sets up and starts the empty nodes. Also waits for the nodes that an interrupted run has left starting.
    fn start_nodes(&mut self) -> Result<()> {
        let timeout = self.timeout;
        if self.starts_empty_nodes {
            self.run_step(
                |state| state == NodeState::Empty,
                |target| {
                    target.install_for_check()?;
                    target.check_backups(timeout)
                },
            );
            // A new cluster forms only with all of its voters.
            let mut failed = self.targets.iter().filter(|target| target.failure.is_some());
            if let Some(target) = failed.find(|target| target.facts.state == NodeState::Empty) {
                bail!("no node was started, because {} could not be set up", target.host.name);
            }
            self.run_step(
                |state| state == NodeState::Empty,
                |target| start_node(target, timeout, RemoteHost::start_empty_node),
            );
        }
        self.run_step(
            |state| state == NodeState::Starting,
            |target| {
                target.report("waiting for the node to start");
                watch_start(target, |target| {
                    target.update_facts(target.remote.wait_for_node(timeout)?)
                })
            },
        );
        Ok(())
    }

    /// Returns the running members that are outdated. Fails if it is already clear that restarting them is unsafe.
    fn find_members_to_restart(&mut self) -> Result<BTreeSet<String>> {
        let is_running = |target: &Target<'_>| target.failure.is_none() && target.facts.state == NodeState::Running;
        let mut outdated = BTreeSet::new();
        if !self.targets.iter().any(is_running) {
            return Ok(outdated);
        }
        let members = self.connect()?.fetch_members()?;
        // The new settings may have stopped a host in an earlier run, even if this run does not select it.
        let failed = self
            .unselected
            .iter()
            .filter(|target| target.facts.state == NodeState::Failed);
        let mut blockers = Vec::new();
        for target in failed {
            target.report(&target.describe_exit());
            blockers.push(target.host.name.as_str());
        }
        for target in &mut self.targets {
            let host = target.host;
            let member = members.iter().find(|member| member.id == host.name);
            // A read replica does not count toward the quorum, but the new settings may be why it is down.
            let is_down = member.is_some_and(|member| {
                !member.reachable && (member.voter || (is_running(target) && !target.needs_restart()))
            });
            if is_down || target.failure.is_some() || target.facts.state == NodeState::Failed {
                blockers.push(host.name.as_str());
            }
            if is_running(target) && member.is_none() {
                target.failure = update_removed_node(target).err();
            } else if is_running(target) && target.needs_restart() {
                outdated.insert(host.name.clone());
            }
        }
        let lost_voters = members.iter().filter(|member| member.voter && !member.reachable);
        blockers.extend(
            lost_voters
                .map(|member| member.id.as_str())
                .filter(|id| self.unreachable.contains_key(id)),
        );
        ensure!(
            outdated.is_empty() || blockers.is_empty(),
            "no member was restarted; first repair or start {}, and then deploy again",
            blockers.join(", ")
        );
        Ok(outdated)
    }

    /// Updates and restarts the members in `remaining`, and stops at the first that does not return.
    fn restart_members(&mut self, mut remaining: BTreeSet<String>) -> Result<()> {
        if remaining.is_empty() {
            return Ok(());
        }
        // Settings that an earlier run has installed without passing the check must not reach another host.
        for target in &mut self.targets {
            if remaining.contains(&target.host.name)
                && target.is_installed()
                && let Err(error) = target.check_backups(self.timeout)
            {
                target.failure = Some(error);
                bail!("stopped at {}; correct the cause, and deploy again", target.host.name);
            }
        }
        let client = self.connect()?;
        let cluster = self.prepare_restarts(&client);
        let mut members = cluster.wait_until_healthy(None)?;
        warn_about_downtime(&members)?;
        if self.upgrade.changes_sqlite() {
            let advice =
                "a node that restarts now may change its version of SQLite, so correct the cause and deploy again";
            self.check_first_voter(&members, &remaining)
                .and_then(|()| self.begin_upgrade(&cluster))
                .map_err(|error| anyhow!("{error:#}; {advice}"))?;
        }
        while let Some(id) = next_to_restart(&members, &remaining).map(|member| member.id.clone())
            && let Some(target) = self.targets.iter_mut().find(|target| target.host.name == id)
        {
            remaining.remove(&id);
            match update_member(target, &cluster, &self.upgrade) {
                Ok(current) => members = current,
                Err(error) => {
                    target.failure = Some(error);
                    bail!("stopped at {id}; correct the cause, and deploy again");
                }
            }
        }
        for target in self
            .targets
            .iter()
            .filter(|target| remaining.contains(&target.host.name))
        {
            target.report("skipped because this read replica is offline");
        }
        Ok(())
    }

    /// Connects to a running node. Prefers a member that has a leader, because a removed node's view is outdated.
    fn connect(&self) -> Result<ApiClient> {
        let mut fallback = Err(anyhow!("no node is running"));
        for target in self.targets.iter().chain(&self.unselected) {
            if !matches!(target.facts.state, NodeState::Running | NodeState::Starting) {
                continue;
            }
            let client = self.directory.connect(&target.host.name)?;
            let is_self = |member: &Member| member.id == target.host.name;
            match client.fetch_members() {
                Ok(members) if members.iter().any(is_self) && members.iter().any(|member| member.leader) => {
                    return Ok(client);
                }
                Ok(_) => fallback = Ok(client),
                Err(error) => fallback = fallback.or(Err(error.into())),
            }
        }
        fallback
    }

    /// Prints the cluster's problems, and returns its report if there is one. Does not announce a healthy cluster,
    /// because the deployment may have failed nevertheless.
    fn print_problems(&self) -> Option<HealthReport> {
        for target in self.targets.iter().filter(|target| target.find_deficiency().is_none()) {
            target.report("current");
        }
        let report = self.fetch_settled_report();
        let text = match &report {
            Ok(report) if report.problems.is_empty() => String::new(),
            Ok(report) => format_health_report(report),
            Err(error) => format!("could not fetch the cluster's problems: {error}"),
        };
        let _ = print_lines(io::stdout(), text.lines());
        report.ok()
    }

    /// Fetches the cluster's problems. If they decide the exit status, gives critical problems some time to end.
    fn fetch_settled_report(&self) -> Result<HealthReport> {
        let is_current =
            self.unreachable.is_empty() && self.targets.iter().all(|target| target.find_deficiency().is_none());
        let client = self.connect()?;
        let deadline = Instant::now() + PROBLEM_SETTLE_TIMEOUT.min(self.timeout);
        loop {
            let report = fetch_health_report(&client)?;
            if report.status != Health::Critical || !is_current || Instant::now() >= deadline {
                return Ok(report.parsed);
            }
            client.sleep(PROBLEM_POLL_INTERVAL)?;
        }
    }

    /// Fails with the names of the hosts that are unreachable, or for which `find_deficiency` returns a reason.
    fn conclude(self, find_deficiency: impl Fn(&Target<'d>) -> Option<String>) -> Result<()> {
        let mut reasons = self.unreachable;
        for target in &self.targets {
            reasons.extend(find_deficiency(target).map(|reason| (target.remote.name, reason)));
        }
        print_lines(
            io::stderr(),
            reasons.iter().map(|(name, reason)| format!("{name}: {reason}")),
        )?;
        ensure!(
            reasons.is_empty(),
            "these hosts are not current: {}",
            Vec::from_iter(reasons.into_keys()).join(", ")
        );
        Ok(())
    }
}

fn reject_unknown_files(directory: &SetupDirectory, hosts: &[Target<'_>]) -> Result<()> {
    let mut findings = Vec::new();
    for target in hosts {
        let names = target.list_unknown_files();
        if !names.is_empty() {
            findings.push(format!("  {}: {}", target.host.name, names.join(", ")));
        }
    }
    ensure!(
        findings.is_empty(),
        "nothing was changed, because {} has not generated these files in {}:\n{}\nThe directory is stale or belongs to \
         another cluster, or the files were edited on the hosts. Use the cluster's latest directory. If it is lost, \
         follow \"Rebuild a lost setup directory\" in docs/operations/rare-failures.md. --overwrite replaces the \
         files, but {OVERWRITE_WARNING}.",
        directory.path.display(),
        directory.layout.settings_dir,
        findings.join("\n")
    );
    Ok(())
}

/// Starts a node that is not running with `start`, and waits until it is ready.
fn start_node<'d>(
    target: &mut Target<'d>,
    timeout: Duration,
    start: fn(RemoteHost<'d>, Duration) -> Result<HostFacts>,
) -> Result<()> {
    target.report("starting");
    watch_start(target, |target| {
        target.update_facts(start(target.remote, timeout)?)?;
        wait_for_login(target, timeout)?;
        let name = &target.host.name;
        wait_until_ready(&target.directory.connect(name)?, Some(name), timeout)
    })?;
    target.report("started");
    Ok(())
}

fn repair_node(target: &mut Target<'_>, timeout: Duration) -> Result<()> {
    target.install_for_check()?;
    target.check_backups(timeout)?;
    start_node(target, timeout, RemoteHost::restart_broken_node)
}

/// Installs and restarts one member, and returns the members once the cluster is healthy again.
fn update_member(target: &mut Target<'_>, cluster: &RollingRestart<'_>, upgrade: &UpgradeState) -> Result<Vec<Member>> {
    target.install_for_check()?;
    target.check_backups(cluster.timeout)?;
    upgrade.check_restart(target)?;
    // Another node may have failed during the installation.
    let members = cluster.wait_until_healthy(None)?;
    let remote = target.remote;
    watch_start(target, |target| {
        cluster.restart_member(&members, remote.name, |_| {
            target.update_facts(remote.restart_node(cluster.timeout)?)
        })
    })
}

/// Installs the files of a running node that is not a member. Always fails, because only the operator may decide on the
/// restart, which adds the node to the cluster again.
fn update_removed_node(target: &mut Target<'_>) -> Result<()> {
    target.install()?;
    bail!(
        "the node is not a member; retire the host, or add it again with `ssh {} sudo systemctl restart {}`",
        target.host.name,
        target.directory.layout.unit
    )
}

/// Calls `work` for each item, in groups of [`CONNECTIONS_MAX`], and returns the results in the same order.
fn run_in_parallel<T: Send, R: Send>(mut items: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    let mut results = Vec::new();
    while !items.is_empty() {
        let group = items.drain(..items.len().min(CONNECTIONS_MAX));
        std::thread::scope(|scope| {
            for thread in Vec::from_iter(group.map(|item| scope.spawn(|| work(item)))) {
                results.push(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            }
        });
    }
    results
}
