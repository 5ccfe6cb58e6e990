//! Compares one reachable host with its directory, and installs what differs.

use std::collections::BTreeSet;
use std::io;

use anyhow::{Result, bail, ensure};
use common::setup_directory::{FLAGS_FILE, REVISION_FILE, SERVICE_SETTINGS_FILE};

use crate::admin::deploy::directory::{HostDirectory, LocalFile, SetupDirectory};
use crate::admin::deploy::remote::{FileChange, HostFacts, NodeState, RemoteHost};
use crate::report::print_lines;

/// The files that take effect without a restart.
const CREDENTIAL_FILES: [&str; 5] = [REVISION_FILE, "users.json", "ca.pem", "node.key", "node.pem"];

/// A host, with what it has and what it should have.
pub struct Target<'d> {
    pub directory: &'d SetupDirectory,
    pub host: &'d HostDirectory,
    pub package: Option<&'d LocalFile>,
    pub remote: RemoteHost<'d>,
    pub facts: HostFacts,
    /// The error after which this run makes no more changes to the host.
    pub failure: Option<anyhow::Error>,
}

impl<'d> Target<'d> {
    /// Shows progress. A closed standard output must not interrupt the deployment.
    pub fn report(&self, text: &str) {
        let _ = print_lines(io::stdout(), [format!("{}: {text}", self.host.name)]);
    }

    /// Returns the files that a deployment would replace, although the setup directory has never generated them.
    pub fn list_unknown_files(&self) -> Vec<&str> {
        let names = self.facts.files.keys().map(String::as_str);
        let replaced = names.filter(|name| *name == REVISION_FILE || self.host.files.contains_key(*name));
        replaced.filter(|name| self.has_unknown_file(name)).collect()
    }

    fn has_unknown_file(&self, name: &str) -> bool {
        let checksum = self.facts.checksum_of(name);
        checksum.is_some_and(|checksum| !self.directory.checksums.contains(checksum))
    }

    /// Lists the files that differ. It removes only generated files that would do harm: obsolete flags, and the shared
    /// files that a read replica must not have. Any other file could be the last copy of a key.
    fn list_changes(&self) -> Vec<FileChange<'d>> {
        let names = self.host.files.keys().chain(self.directory.shared.keys());
        let mut changes = Vec::new();
        for name in BTreeSet::from_iter(names.map(String::as_str).chain([FLAGS_FILE])) {
            let new = self.host.files.get(name);
            let keeps_old = self.has_unknown_file(name);
            let differs = self.facts.checksum_of(name) != new.map(|file| file.checksum.as_str());
            if differs && (new.is_some() || !keeps_old) {
                changes.push(FileChange { name, new, keeps_old });
            }
        }
        changes
    }

    fn find_missing_package(&self) -> Option<&'d LocalFile> {
        self.package
            .filter(|package| self.facts.package.as_ref() != Some(&package.checksum))
    }

    /// Returns whether the process predates its program or settings, or will do so after [`Self::install`].
    pub fn needs_restart(&self) -> bool {
        let is_setting = |name: &str| !CREDENTIAL_FILES.contains(&name);
        let names = self.host.files.keys().filter(|name| is_setting(name));
        let change_times = names.filter_map(|name| Some(self.facts.files.get(name)?.changed_at_ms));
        change_times.chain(self.facts.program_changed_at_ms).max() > self.facts.started_at_ms
            || self.find_missing_package().is_some()
            || self.list_changes().iter().any(|change| is_setting(change.name))
    }

    /// Describes what is left to install and restart, e.g. `["copy users.json"]`.
    pub fn list_pending_work(&self) -> Vec<String> {
        let mut work = Vec::from_iter(self.find_missing_package().map(|_| "install the package".to_owned()));
        for change in self.list_changes() {
            let verb = if change.new.is_some() { "copy" } else { "remove" };
            work.push(format!("{verb} {}", change.name));
        }
        if matches!(self.facts.state, NodeState::Running | NodeState::Starting) && self.needs_restart() {
            work.push("restart the node".to_owned());
        }
        work
    }

    /// Fails if the node could not run with the directory's files.
    pub fn check_requirements(&self) -> Result<()> {
        let unit = &self.directory.layout.unit;
        ensure!(
            self.package.is_some() || self.facts.program_changed_at_ms.is_some(),
            "the unit {unit} is not installed; pass the Debian package with --package"
        );
        let has_key_pair = self.facts.files.contains_key("node.key")
            && !self.list_changes().iter().any(|change| change.name == "node.pem");
        ensure!(
            has_key_pair || self.host.files.contains_key("node.key"),
            "the directory has no node.key for this host; run `quorlited setup {}`",
            self.directory.path.display()
        );
        if self.facts.state == NodeState::Running {
            ensure!(
                self.facts
                    .files
                    .keys()
                    .any(|name| name == SERVICE_SETTINGS_FILE || name == REVISION_FILE),
                "{unit} is running without this cluster's settings; stop it, and move any unrelated data away"
            );
            return Ok(());
        }
        for neighbor in &self.facts.neighbors {
            if let Some(port) = neighbor.port.filter(|port| port.abs_diff(self.directory.port) <= 1) {
                bail!(
                    "{} uses port {port} and the next port; change \"port\" in cluster.json, and run `quorlited setup {}`",
                    neighbor.unit,
                    self.directory.path.display()
                );
            }
        }
        Ok(())
    }

    /// Prints what the operator may not expect of this deployment.
    pub fn report_warnings(&self) {
        if self.find_missing_package().is_some() && !self.facts.neighbors.is_empty() {
            let units = Vec::from_iter(self.facts.neighbors.iter().map(|neighbor| neighbor.unit.as_str()));
            self.report(&format!(
                "warning: the package also upgrades {} at the next restart; deploy those clusters next",
                units.join(", ")
            ));
        }
        if self.has_unknown_file(FLAGS_FILE) && !self.host.files.contains_key(FLAGS_FILE) {
            self.report(&format!(
                "warning: keeping the host's own {FLAGS_FILE}, because the directory has none"
            ));
        }
        if !self.host.files.contains_key("node.key") {
            self.report("keeping the host's node.key, because the directory has none");
        }
    }

    /// Copies the users and certificates, unless the host has not been set up yet.
    pub fn copy_credentials(&mut self) -> Result<()> {
        if !CREDENTIAL_FILES.iter().any(|name| self.facts.files.contains_key(*name)) {
            return Ok(());
        }
        let mut changes = self.list_changes();
        changes.retain(|change| CREDENTIAL_FILES.contains(&change.name));
        self.apply_changes(&changes)
    }

    /// Installs the package, and then all files.
    pub fn install(&mut self) -> Result<()> {
        if let Some(package) = self.find_missing_package() {
            self.report("installing the package");
            self.update_facts(self.remote.install_package(package)?)?;
            ensure!(
                self.facts.program_changed_at_ms.is_some(),
                "the package did not install quorlited and its systemd unit; pass Quorlite's current package"
            );
        }
        self.apply_changes(&self.list_changes())
    }

    /// Stores the result of an operation that does not change the revision, and fails if another deployment has done so.
    pub fn update_facts(&mut self, facts: HostFacts) -> Result<()> {
        ensure!(
            facts.checksum_of(REVISION_FILE) == self.facts.checksum_of(REVISION_FILE),
            "another deployment has changed this host"
        );
        self.facts = facts;
        Ok(())
    }

    fn apply_changes(&mut self, changes: &[FileChange<'_>]) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        self.facts = self.remote.change_files(&self.facts, changes)?;
        let names = Vec::from_iter(changes.iter().map(|change| change.name));
        self.report(&format!("updated {}", names.join(", ")));
        if changes.iter().any(|change| change.keeps_old) {
            self.report(&format!(
                "kept the unknown files in {}/replaced",
                self.directory.layout.settings_dir
            ));
        }
        Ok(())
    }

    /// Returns why the host is not current, with the remedy, or `None` if it is current.
    pub fn find_deficiency(&self) -> Option<String> {
        if let Some(error) = &self.failure {
            return Some(format!("{error:#}"));
        }
        let name = &self.host.name;
        let unit = &self.directory.layout.unit;
        let start = format!("to start it, run `ssh {name} sudo systemctl enable --now {unit}`");
        let work = self.list_pending_work();
        match self.facts.state {
            NodeState::Empty => Some(format!(
                "the node has no data, and was not started; to start it, repeat the command with {name} after the directory"
            )),
            _ if !work.is_empty() => Some(format!("still to do: {}", work.join(", "))),
            NodeState::Stopped => Some(format!("the node is stopped; {start}")),
            NodeState::Failed => Some(format!("the node has failed; see `journalctl -u {unit}`; {start}")),
            NodeState::Starting => Some(format!("the node is still starting; see `journalctl -u {unit}`")),
            NodeState::Running => None,
        }
    }
}
