//! Inspects and changes one host, by calling the functions of `remote.sh` through the system's `ssh`.
//!
//! The script and all files travel on standard input, so no secret appears in a process list or in sudo's log.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use common::setup_directory::{HostLayout, REVISION_FILE};

use crate::admin::deploy::directory::LocalFile;

const FUNCTIONS: &str = include_str!("remote.sh");

/// Several connections are opened concurrently, so `ssh` must not prompt. A dead host must not block the others.
const SSH_OPTIONS: [&str; 4] = [
    "-T",
    "-oBatchMode=yes",
    "-oConnectTimeout=20",
    "-oServerAliveInterval=15",
];

/// The exit code with which `ssh` reports its own errors.
const EXIT_SSH_FAILED: i32 = 255;

/// The condition of a host's node. In every state except `Empty`, the node has data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The node has no data directory, or is still waiting to join its first cluster.
    Empty,
    Stopped,
    /// The process has exited with an error.
    Failed,
    /// The process is starting or restarting.
    Starting,
    Running,
}

/// What remains of an upgrade of SQLite after the last restart, in the order of execution.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PendingStep {
    /// `deploy` has paused writes, or is about to.
    Resume,
    Backup,
}

/// What an inspection has found. Times are milliseconds since the Unix epoch, on the host's clock.
pub struct HostFacts {
    pub state: NodeState,
    pub started_at_ms: Option<u64>,
    /// `None` if the program or the cluster's unit is not installed.
    pub program_changed_at_ms: Option<u64>,
    /// The change time of the last `cluster.conf` that did not make a restart necessary.
    pub join_list_copied_at_ms: Option<u64>,
    /// The checksum of the installed package, if `deploy` has installed it.
    pub package: Option<String>,
    /// The SQLite version with which the node starts next. `None` if the program is missing or does not run.
    pub installed_sqlite_version: Option<String>,
    /// The result of [`RemoteHost::find_sqlite_version`].
    package_sqlite_version: Option<String>,
    pub pending_step: Option<PendingStep>,
    /// The files in the settings directory by name.
    pub files: BTreeMap<String, RemoteFile>,
    /// The contents of the environment files, the users file and the backup configurations by name. They contain secrets.
    pub contents: BTreeMap<String, Vec<u8>>,
    /// The digest of the last backup settings that have passed `quorlited backup check`.
    pub checked_backup_digest: Option<String>,
    /// Whether the host has kept its settings from before the last change, because the new settings are untested.
    pub has_previous_files: bool,
    /// The error with which the process has exited, unless it has been started or stopped since.
    pub fatal_line: Option<String>,
    pub neighbors: Vec<Neighbor>,
}

pub struct RemoteFile {
    pub checksum: String,
    pub changed_at_ms: u64,
}

/// Another cluster's node on the same host.
pub struct Neighbor {
    pub unit: String,
    /// The HTTP port, if `quorlited setup` has configured it.
    pub port: Option<u16>,
}

impl HostFacts {
    /// Parses the output of `inspect`. Ignores other lines, which a login script may print.
    fn parse(output: &str) -> Result<Self> {
        let mut lines = output.lines().filter_map(|line| Some(line.split_once("fact ")?.1));
        let state = match lines.next() {
            Some("state empty") => NodeState::Empty,
            Some("state stopped") => NodeState::Stopped,
            Some("state failed") => NodeState::Failed,
            Some("state starting") => NodeState::Starting,
            Some("state running") => NodeState::Running,
            _ => bail!("the node's state is missing"),
        };
        let mut facts = Self {
            state,
            started_at_ms: None,
            program_changed_at_ms: None,
            join_list_copied_at_ms: None,
            package: None,
            installed_sqlite_version: None,
            package_sqlite_version: None,
            pending_step: None,
            files: BTreeMap::new(),
            contents: BTreeMap::new(),
            checked_backup_digest: None,
            has_previous_files: false,
            fatal_line: None,
            neighbors: Vec::new(),
        };
        for line in lines {
            match Vec::from_iter(line.splitn(4, ' '))[..] {
                ["started", time] => facts.started_at_ms = Some(time.parse()?),
                ["program", time] => facts.program_changed_at_ms = Some(time.parse()?),
                ["join-list", time] => facts.join_list_copied_at_ms = Some(time.parse()?),
                ["package", checksum] => facts.package = Some(checksum.to_owned()),
                ["installed-sqlite", version] => facts.installed_sqlite_version = Some(version.to_owned()),
                ["package-sqlite", version] => facts.package_sqlite_version = Some(version.to_owned()),
                ["pending", "resume"] => facts.pending_step = Some(PendingStep::Resume),
                ["pending", "backup"] => facts.pending_step = Some(PendingStep::Backup),
                ["checked", digest] => facts.checked_backup_digest = Some(digest.to_owned()),
                ["previous"] => facts.has_previous_files = true,
                ["fatal", encoded] => {
                    let line = BASE64_STANDARD.decode(encoded)?;
                    facts.fatal_line = Some(String::from_utf8_lossy(&line).trim().to_owned());
                }
                ["content", encoded, ref name @ ..] => {
                    facts.contents.insert(name.join(" "), BASE64_STANDARD.decode(encoded)?);
                }
                ["file", checksum, time, name] => {
                    let file = RemoteFile {
                        checksum: checksum.to_owned(),
                        changed_at_ms: time.parse()?,
                    };
                    facts.files.insert(name.to_owned(), file);
                }
                ["neighbor", unit, ref port @ ..] => facts.neighbors.push(Neighbor {
                    unit: unit.to_owned(),
                    port: port.first().and_then(|port| port.parse().ok()),
                }),
                _ => bail!("unexpected line {line:?}"),
            }
        }
        Ok(facts)
    }

    pub fn checksum_of(&self, name: &str) -> Option<&str> {
        self.files.get(name).map(|file| file.checksum.as_str())
    }
}

/// A change to one file in a host's settings directory.
pub struct FileChange<'d> {
    pub name: &'d str,
    /// `None` removes the file.
    pub new: Option<&'d LocalFile>,
    /// Whether the old file must be kept, because the setup directory does not know it.
    pub keeps_old: bool,
}

/// One cluster's installation on one host. Every operation returns the facts that hold afterward.
#[derive(Clone, Copy)]
pub struct RemoteHost<'d> {
    pub name: &'d str,
    pub layout: &'d HostLayout,
}

impl RemoteHost<'_> {
    pub fn inspect(self) -> Result<HostFacts> {
        self.run("").context("could not inspect the host")
    }

    /// Returns the SQLite version in `package`. This needs a host, because the workstation may have another platform.
    pub fn find_sqlite_version(self, package: &LocalFile) -> Result<String> {
        let facts = self.run(&format_upload("inspect_package", "", package))?;
        facts.package_sqlite_version.context("its `quorlited -version` failed")
    }

    pub fn record_pending_step(self, step: Option<PendingStep>) -> Result<HostFacts> {
        self.run(match step {
            Some(PendingStep::Resume) => "record_pending_step resume",
            Some(PendingStep::Backup) => "record_pending_step backup",
            None => "record_pending_step",
        })
    }

    /// Fails without a change if the package is known to be too old, e.g. for `cluster_version`.
    pub fn install_package(self, package: &LocalFile, cluster_version: Option<u32>) -> Result<HostFacts> {
        let function = format!("install_package {}", cluster_version.unwrap_or(0));
        let command = format_upload(&function, &package.checksum, package);
        self.run(&command).context("could not install the package")
    }

    /// Replaces each file atomically. Fails if the host no longer has the revision in `facts`. The host first
    /// saves the files in `revertible` for [`Self::restore_previous_files`].
    pub fn change_files(self, facts: &HostFacts, changes: &[FileChange<'_>], revertible: &[&str]) -> Result<HostFacts> {
        let revision = facts.checksum_of(REVISION_FILE).unwrap_or_default();
        let mut commands = format!("begin_files {}\n", quote(revision));
        if !revertible.is_empty() {
            let names = Vec::from_iter(revertible.iter().copied().map(quote));
            commands += &format!("save_previous_files {}\n", names.join(" "));
        }
        for change in changes {
            if change.keeps_old {
                commands += &format!("keep_file {}\n", quote(change.name));
            }
            commands += &match change.new {
                Some(file) => format_upload("stage_file", change.name, file),
                None => format!("remove_file {}\n", quote(change.name)),
            };
        }
        commands += "commit_files";
        self.run(&commands).context("could not copy the files")
    }

    /// Puts back the files that [`Self::change_files`] has saved. Fails if the host no longer has the revision in
    /// `facts`.
    pub fn restore_previous_files(self, facts: &HostFacts) -> Result<HostFacts> {
        let revision = facts.checksum_of(REVISION_FILE).unwrap_or_default();
        self.run(&format!("restore_previous_files {}", quote(revision)))
    }

    /// Sets [`HostFacts::join_list_copied_at_ms`].
    pub fn record_join_list_copy(self) -> Result<HostFacts> {
        self.run("record_join_list_copy")
    }

    /// Deletes the files that [`Self::change_files`] has saved.
    pub fn discard_previous_files(self) -> Result<HostFacts> {
        self.run("discard_previous_files")
    }

    /// Runs `quorlited backup check` for the file `config`, and records `digest` if it passes.
    pub fn check_backups(self, config: &str, digest: &str, timeout: Duration) -> Result<HostFacts> {
        let seconds = timeout.as_secs().max(1);
        self.run(&format!("check_backups {seconds} {} {digest}", quote(config)))
    }

    /// Restarts a node that has failed or is still starting, unless it has been stopped in the meantime.
    pub fn restart_broken_node(self, timeout: Duration) -> Result<HostFacts> {
        self.run_until_started("restart_broken_node", timeout)
    }

    pub fn start_empty_node(self, timeout: Duration) -> Result<HostFacts> {
        self.run_until_started("start_empty_node", timeout)
    }

    /// Restarts the node, unless it has been stopped in the meantime.
    pub fn restart_node(self, timeout: Duration) -> Result<HostFacts> {
        self.run_until_started("restart_node", timeout)
    }

    pub fn wait_for_node(self, timeout: Duration) -> Result<HostFacts> {
        self.run_until_started("wait_for_node", timeout)
    }

    fn run_until_started(self, function: &str, timeout: Duration) -> Result<HostFacts> {
        // For timeout(1), zero means no timeout.
        let seconds = timeout.as_secs().max(1);
        self.run(&format!("{function} {seconds}"))
            .context("the node did not start")
    }

    fn run(self, commands: &str) -> Result<HostFacts> {
        // The shell reads up to the closing brace before it runs a command, so a truncated script does nothing.
        let script = format!(
            "{{\nunit={} settings={} data={}\n{FUNCTIONS}\n{commands}\ninspect\n}} </dev/null\n",
            quote(&self.layout.unit),
            quote(&self.layout.settings_dir),
            quote(&self.layout.data_dir),
        );
        let mut ssh = Command::new("ssh")
            .args(SSH_OPTIONS)
            .args(["--", self.name, "sudo -n sh -s"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("could not run ssh")?;
        let mut stdin = ssh.stdin.take().context("ssh has no standard input")?;
        let output = std::thread::scope(|scope| {
            // If the write fails, the exit status and the messages explain why.
            scope.spawn(move || stdin.write_all(script.as_bytes()));
            ssh.wait_with_output()
        })?;
        let messages = Vec::from_iter(String::from_utf8_lossy(&output.stderr).split_whitespace()).join(" ");
        match output.status.code() {
            Some(0) => HostFacts::parse(&String::from_utf8_lossy(&output.stdout)).context("invalid output from ssh"),
            Some(EXIT_SSH_FAILED) => bail!(
                "{messages}; check that `ssh {}` works without a prompt, e.g. with a `User` in ~/.ssh/config",
                self.name
            ),
            _ if messages.is_empty() => bail!("ssh failed ({})", output.status),
            _ => bail!(messages),
        }
    }
}

/// Returns a call of `function` that has `file` as its standard input.
fn format_upload(function: &str, argument: &str, file: &LocalFile) -> String {
    let encoded = BASE64_STANDARD.encode(&file.content);
    format!(
        "{function} {} <<'END_OF_FILE'\n{encoded}\nEND_OF_FILE\n",
        quote(argument)
    )
}

fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
