//! Compares one reachable host with its directory, and installs what differs.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, anyhow, bail, ensure};
use common::environment_file::SyntaxError;
use common::setup_directory::{FLAGS_FILE, REVISION_FILE, SERVICE_SETTINGS_FILE};
use ring::digest::{SHA256, digest};

use crate::admin::deploy::directory::{HostDirectory, LocalFile, SetupDirectory};
use crate::admin::deploy::remote::{FileChange, HostFacts, NodeState, RemoteHost};
use crate::admin::deploy::settings::{
    BackupFields, NodeSettings, describe_differences, list_backup_risks, parse_users,
};
use crate::report::print_lines;

/// The files that take effect without a restart.
const CREDENTIAL_FILES: [&str; 5] = [REVISION_FILE, "users.json", "ca.pem", "node.key", "node.pem"];

/// The unit's environment files, in the order in which systemd reads them.
const ENVIRONMENT_FILES: [&str; 2] = [SERVICE_SETTINGS_FILE, FLAGS_FILE];

/// Shows progress. A closed standard output must not interrupt the deployment.
pub fn report_progress(host: &str, text: &str) {
    let _ = print_lines(io::stdout(), [format!("{host}: {text}")]);
}

/// A host, with what it has and what it should have.
pub struct Target<'d> {
    pub directory: &'d SetupDirectory,
    pub host: &'d HostDirectory,
    pub package: Option<&'d LocalFile>,
    /// The cluster version that `package` must support, if a running node has reported it.
    pub cluster_version: Option<u32>,
    /// The SQLite version in `package`, if it is needed and known.
    pub package_sqlite_version: Option<String>,
    pub skips_backup_check: bool,
    pub remote: RemoteHost<'d>,
    pub facts: HostFacts,
    /// The error after which this run makes no more changes to the host.
    pub failure: Option<anyhow::Error>,
}

impl<'d> Target<'d> {
    pub fn report(&self, text: &str) {
        report_progress(&self.host.name, text);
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

    fn old_content(&self, name: &str) -> &[u8] {
        self.facts.contents.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns what one of the files in [`HostFacts::contents`] will contain after [`Self::install`].
    fn new_content(&self, name: &str) -> &[u8] {
        match self.list_changes().iter().find(|change| change.name == name) {
            Some(change) => change.new.map_or(&[], |file| file.content.as_slice()),
            None => self.old_content(name),
        }
    }

    fn parse_old_settings(&self) -> Result<NodeSettings, SyntaxError> {
        NodeSettings::parse(ENVIRONMENT_FILES.map(|name| self.old_content(name)))
    }

    fn parse_new_settings(&self) -> Result<NodeSettings, SyntaxError> {
        NodeSettings::parse(ENVIRONMENT_FILES.map(|name| self.new_content(name)))
    }

    /// Returns the name of the file at `path`, if that file is in the settings directory.
    fn find_file_name(&self, path: &str) -> Option<String> {
        let settings_dir = Path::new(&self.directory.layout.settings_dir);
        let path = settings_dir.join(path);
        let name = path.file_name()?.to_str()?;
        (path == settings_dir.join(name)).then(|| name.to_owned())
    }

    fn changes_file(&self, path: &str) -> bool {
        self.find_file_name(path)
            .is_some_and(|name| self.list_changes().iter().any(|change| change.name == name))
    }

    /// Returns the old and the new backup configuration, if both are JSON files in the settings directory.
    fn parse_backup_configs(&self) -> Option<[BackupFields; 2]> {
        let old = self.parse_old_settings().ok()?;
        let new = self.parse_new_settings().ok()?;
        let old_content = self.old_content(&self.find_file_name(old.backup_config()?)?);
        let new_content = self.new_content(&self.find_file_name(new.backup_config()?)?);
        Some([
            old.parse_backup_fields(old_content)?,
            new.parse_backup_fields(new_content)?,
        ])
    }

    /// Prints the names of the settings and users that will change, unless the host has not been set up yet.
    pub fn report_changes(&self) {
        if self.facts.contents.is_empty() {
            return;
        }
        let mut lines = Vec::new();
        match (self.parse_old_settings(), self.parse_new_settings()) {
            (Ok(old), Ok(new)) => {
                lines.extend(describe_differences("flags", &old.flags, &new.flags));
                lines.extend(describe_differences("variables", &old.variables, &new.variables));
            }
            (Err(error), _) | (_, Err(error)) => lines.push(format!("could not compare the host's flags: {error}")),
        }
        if let Some([old, new]) = self.parse_backup_configs() {
            lines.extend(describe_differences("backup settings", &old, &new));
        }
        match [self.old_content("users.json"), self.new_content("users.json")].map(parse_users) {
            [Some(old), Some(new)] => lines.extend(describe_differences("users", &old, &new)),
            _ => lines.push("could not compare the host's users: users.json is missing or invalid".to_owned()),
        }
        for line in lines {
            self.report(&line);
        }
    }

    /// Describes the changes to backups, authentication and TLS that need a confirmation.
    pub fn list_risks(&self) -> Vec<String> {
        let (Ok(old), Ok(new)) = (self.parse_old_settings(), self.parse_new_settings()) else {
            let is_changed = ENVIRONMENT_FILES.iter().any(|name| self.changes_file(name));
            let risk = "replacing flags that could not be parsed can turn off backups, authentication or TLS";
            return Vec::from_iter(is_changed.then(|| risk.to_owned()));
        };
        let mut risks = self.list_backup_risks(&old, &new);
        for flag in old.list_weakened_flags(&new) {
            risks.push(format!("the change to {flag} weakens authentication or TLS"));
        }
        risks
    }

    fn list_backup_risks(&self, old: &NodeSettings, new: &NodeSettings) -> Vec<String> {
        let Some(old_path) = old.backup_config().filter(|_| self.host.is_voter) else {
            return Vec::new();
        };
        let Some(new_path) = new.backup_config() else {
            return vec!["removing -auto-backup turns off backups".to_owned()];
        };
        let Some([old_fields, new_fields]) = self.parse_backup_configs() else {
            let may_differ = old_path != new_path || old.variables != new.variables || self.changes_file(new_path);
            let risk = "a backup configuration that is invalid, or outside the settings directory, may change";
            return Vec::from_iter(may_differ.then(|| risk.to_owned()));
        };
        list_backup_risks(&old_fields, &new_fields)
    }

    /// Lists the users file, the CA and the keys, as far as the host has them with another content.
    pub fn list_replaced_secrets(&self) -> Vec<&'d str> {
        let mut names = Vec::new();
        for FileChange { name, new, .. } in self.list_changes() {
            let is_key = name.ends_with(".key") || new.is_some_and(LocalFile::contains_key);
            if (is_key || matches!(name, "users.json" | "ca.pem")) && self.facts.files.contains_key(name) {
                names.push(name);
            }
        }
        names
    }

    /// Tests a voter's installed backup settings on the host, unless the same settings have passed there before.
    /// If they fail, puts the previous files back.
    pub fn check_backups(&mut self, timeout: Duration) -> Result<()> {
        debug_assert!(self.is_installed(), "the check would test outdated files");
        if self.skips_backup_check || !self.host.is_voter {
            return Ok(());
        }
        let settings = self
            .parse_new_settings()
            .map_err(|error| anyhow!("could not parse {FLAGS_FILE}: {error}"))?;
        let Some(config) = settings.backup_config() else {
            return Ok(());
        };
        // The configuration can refer to any variable, and to any of the operator's files.
        let mut files = Vec::from_iter(
            self.facts
                .files
                .iter()
                .map(|(name, file)| (name.as_str(), &file.checksum)),
        );
        files.retain(|(name, _)| !CREDENTIAL_FILES.contains(name) && !ENVIRONMENT_FILES.contains(name));
        let inputs = serde_json::to_vec(&(config, &settings.variables, files))?;
        let digest = hex::encode(digest(&SHA256, &inputs));
        if self.facts.checked_backup_digest.as_ref() == Some(&digest) {
            return Ok(());
        }
        self.report("checking the backup settings");
        match self.remote.check_backups(config, &digest, timeout) {
            Ok(facts) => self.update_facts(facts),
            Err(error) => {
                let state = self.revert_settings();
                bail!(
                    "`quorlited backup check` did not pass ({error:#}); {state}; correct the settings and deploy again, \
                     or deploy with --skip-backup-check"
                )
            }
        }
    }

    /// Puts the previous settings back if the host has any, and describes with which settings the node would start.
    fn revert_settings(&mut self) -> String {
        const INSTALLED: &str = "the node would start with these settings";
        if !self.facts.has_previous_files {
            return INSTALLED.to_owned();
        }
        let restored = self.remote.restore_previous_files(&self.facts);
        match restored.and_then(|facts| self.update_facts(facts)) {
            Ok(()) => "the host has its previous settings again".to_owned(),
            Err(error) => format!("{INSTALLED}, because the previous files could not be put back ({error:#})"),
        }
    }

    /// Returns whether [`Self::install`] has nothing to do.
    pub fn is_installed(&self) -> bool {
        self.find_missing_package().is_none() && self.list_changes().is_empty()
    }

    /// Returns whether the node's process comes from the package that is being deployed.
    pub fn runs_package(&self) -> bool {
        self.facts.state == NodeState::Running
            && self.find_missing_package().is_none()
            && self.facts.program_changed_at_ms <= self.facts.started_at_ms
    }

    /// Returns whether the node has failed or is still starting, with another package than the deployed package.
    pub fn is_down_with_other_package(&self) -> bool {
        matches!(self.facts.state, NodeState::Failed | NodeState::Starting) && self.find_missing_package().is_some()
    }

    /// Returns the SQLite version with which the node starts after [`Self::install`], if it is known.
    pub fn find_next_sqlite_version(&self) -> Option<&str> {
        match self.find_missing_package() {
            Some(_) => self.package_sqlite_version.as_deref(),
            None => self.facts.installed_sqlite_version.as_deref(),
        }
    }

    /// Returns whether the host's installed flags enable automatic backups.
    pub fn has_backups(&self) -> bool {
        self.parse_old_settings()
            .is_ok_and(|settings| settings.backup_config().is_some())
    }

    pub fn find_missing_package(&self) -> Option<&'d LocalFile> {
        self.package
            .filter(|package| self.facts.package.as_ref() != Some(&package.checksum))
    }

    /// Returns whether the process predates its program or settings, or will do so after [`Self::install`].
    pub fn needs_restart(&self) -> bool {
        let is_setting = |name: &str| !CREDENTIAL_FILES.contains(&name);
        let names = self.host.files.keys().filter(|name| is_setting(name));
        let change_times = names.filter_map(|name| {
            let changed_at_ms = self.facts.files.get(name)?.changed_at_ms;
            (name != SERVICE_SETTINGS_FILE || self.facts.join_list_copied_at_ms != Some(changed_at_ms))
                .then_some(changed_at_ms)
        });
        let needs_reload =
            |name: &str| is_setting(name) && (name != SERVICE_SETTINGS_FILE || !self.changes_only_join_list());
        change_times.chain(self.facts.program_changed_at_ms).max() > self.facts.started_at_ms
            || self.find_missing_package().is_some()
            || self.list_changes().iter().any(|change| needs_reload(change.name))
    }

    /// Returns whether the new `cluster.conf` differs only in the list of voters, which a node uses only to start.
    fn changes_only_join_list(&self) -> bool {
        let parse = |content| {
            let mut settings = NodeSettings::parse([content, b""]).ok()?;
            settings
                .flags
                .retain(|name, _| name != "-join" && name != "-bootstrap-expect");
            Some((settings.flags, settings.variables))
        };
        let old = parse(self.old_content(SERVICE_SETTINGS_FILE));
        old.is_some() && old == parse(self.new_content(SERVICE_SETTINGS_FILE))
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
                "warning: the package also applies to {} at the next restart; deploy those clusters next",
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
        self.apply_changes(&changes, &[])
    }

    /// Copies a new list of voters to a node that needs no restart, and records that it still needs none.
    pub fn copy_join_list(&mut self) -> Result<()> {
        let mut changes = self.list_changes();
        changes.retain(|change| change.name == SERVICE_SETTINGS_FILE);
        if changes.is_empty() || self.needs_restart() {
            return Ok(());
        }
        self.apply_changes(&changes, &[])?;
        self.update_facts(self.remote.record_join_list_copy()?)
    }

    /// Installs the package, and then all files.
    pub fn install(&mut self) -> Result<()> {
        self.install_package()?;
        if self.facts.has_previous_files {
            // Putting them back later would combine old and new files.
            self.update_facts(self.remote.discard_previous_files()?)?;
        }
        self.apply_changes(&self.list_changes(), &[])
    }

    /// Like [`Self::install`], but lets a failure of [`Self::check_backups`] revert the settings. The test needs the
    /// installed files, because they can refer to each other by any path.
    pub fn install_for_check(&mut self) -> Result<()> {
        self.install_package()?;
        let changes = self.list_changes();
        let mut revertible = Vec::from_iter(changes.iter().map(|change| change.name));
        // A host that has not been set up has no settings to return to.
        let is_set_up = self.facts.files.contains_key(SERVICE_SETTINGS_FILE);
        revertible.retain(|name| is_set_up && !CREDENTIAL_FILES.contains(name));
        self.apply_changes(&changes, &revertible)
    }

    pub fn install_package(&mut self) -> Result<()> {
        if let Some(package) = self.find_missing_package() {
            self.report("installing the package");
            self.update_facts(self.remote.install_package(package, self.cluster_version)?)?;
            ensure!(
                self.facts.program_changed_at_ms.is_some(),
                "the package did not install quorlited and its systemd unit; pass Quorlite's current package"
            );
        }
        Ok(())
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

    fn apply_changes(&mut self, changes: &[FileChange<'_>], revertible: &[&str]) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        self.facts = self.remote.change_files(&self.facts, changes, revertible)?;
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

    /// Describes the failure of a node that has exited.
    pub fn describe_exit(&self) -> String {
        match &self.facts.fatal_line {
            Some(line) => format!("the node has failed ({line})"),
            None => "the node has failed".to_owned(),
        }
    }

    /// Returns why the host is not current, with the remedy, or `None` if it is current.
    pub fn find_deficiency(&self) -> Option<String> {
        if let Some(error) = &self.failure {
            return Some(format!("{error:#}"));
        }
        let name = &self.host.name;
        let unit = &self.directory.layout.unit;
        let start = format!("to start it, run `ssh {name} sudo systemctl enable --now {unit}`");
        let failure = self.describe_exit();
        let work = self.list_pending_work();
        match self.facts.state {
            NodeState::Empty => Some(format!(
                "the node has no data, and was not started; to start it, repeat the command with {name} after the directory"
            )),
            NodeState::Failed if !work.is_empty() => Some(format!("{failure}; still to do: {}", work.join(", "))),
            _ if !work.is_empty() => Some(format!("still to do: {}", work.join(", "))),
            NodeState::Stopped => Some(format!("the node is stopped; {start}")),
            NodeState::Failed => Some(format!("{failure}; see `journalctl -u {unit}`; {start}")),
            NodeState::Starting => Some(format!("the node is still starting; see `journalctl -u {unit}`")),
            NodeState::Running => None,
        }
    }
}
