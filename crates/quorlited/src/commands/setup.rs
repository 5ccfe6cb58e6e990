//! `quorlited setup`, which generates everything that the hosts and clients of a secure cluster need.
//!
//! The directory contains sources, which are created once and then belong to the operator, and outputs, which every run
//! derives from the sources:
//!
//! ```text
//!  sources                                     outputs
//!  cluster.json           hosts, roles, port   hosts/HOST/cluster.conf        flags for the systemd unit
//!  ca.pem, ca.key         the CA               hosts/HOST/node.pem, ca.pem    certificates
//!  hosts/HOST/node.key    private key          hosts/HOST/users.json, …       copies of shared/
//!  shared/users.json, …   files for all hosts  clients/USER.env               settings for the shell
//!  clients/USER.token, …  credentials
//! ```
//!
//! A host that is added later therefore gets the same users and backup settings as the other hosts. A read replica gets
//! no backup settings; see `replica`.
//!
//! A missing host key is generated again, and so is a host certificate that is expiring or unusable. The CA and the
//! backup key are never replaced.
//!
//! Invariants:
//! * No source is replaced, except that hosts are recorded in `cluster.json`, and `quorlited user` changes the users.
//! * An output that the operator has edited is not replaced either, because it may contain the only copy of a secret.
//!   Only `node.pem` is exempt, because a certificate is public.
//! * A host's directory contains only outputs. Any other file is reported instead of deleted, for the same reason.
//! * All outputs are prepared and checked before the first is written, so invalid input changes nothing.
//! * Each file and each new host's directory appears atomically. Repeating an interrupted command completes it.

mod backup_key;
mod credentials;
mod output;
mod renewal;
mod replica;
mod settings;
mod summary;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};

use self::backup_key::check_backup_keys;
pub(super) use self::credentials::USERS_FILE;
use self::credentials::{ClusterCredentials, create_users};
use self::output::{CHECKSUMS_FILE, OutputDirectory, OutputFile, compute_checksum, read_checksums};
use self::renewal::{find_renewal_reason, format_certificate_header, read_authority};
use self::replica::{FLAGS_FILE, ReplicaSettings};
pub(super) use self::settings::NODE_USER;
use self::settings::{ClusterDefinition, Role};
use self::summary::Summary;
use super::cert::authority::{CertificateAuthority, generate_key, load_key};
use super::cert::host::{Host, parse_hosts};
use super::files::{
    DEFINITION_FILE, SECRET_MODE, create_private_directory, list_directory, lock_directory, read_if_exists,
    staging_path, write_atomically,
};
use super::users_file::UserChange;
use crate::process::file_error;

#[cfg(test)]
mod tests;

/// The generated environment file for the systemd unit.
pub(super) const SERVICE_SETTINGS_FILE: &str = "cluster.conf";

/// The files that differ between hosts.
const HOST_FILES: [&str; 3] = [SERVICE_SETTINGS_FILE, "node.key", "node.pem"];

/// Names that a file in `shared` must not have, because it would replace a host's own file or publish the CA's key.
const RESERVED_NAMES: [&str; 5] = ["ca.key", "ca.pem", SERVICE_SETTINGS_FILE, "node.key", "node.pem"];

/// The arguments of `quorlited setup`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Run the command again to add hosts or to apply edits. Every run replaces missing host keys, and renews certificates that
are invalid or expire within 90 days. It never replaces the CA, the backup key or a user's secret. See
docs/operations/production.md. The directory contains:
  hosts/HOST/     the files for /etc/quorlite on that host; do not edit them
  shared/         users.json, your flags in quorlited.conf, and any other files for the hosts; a read replica receives
                  only the users, the flags except for backups and CDC, and the files that those flags name
  clients/        the credentials of the users admin, app and monitor, and settings for the shell
  cluster.json    the voters (\"hosts\") and the read replicas (\"replicas\"), which you can edit
  ca.pem, ca.key  the CA; its key is needed only to issue certificates"
)]
pub struct SetupArguments {
    /// Record HOST as a read replica, which receives neither the backup key nor the bucket's credentials; repeat the
    /// option for each replica, after the voters.
    #[arg(long = "replica", value_name = "HOST")]
    replicas: Vec<String>,
    /// HTTP port of a new cluster (default: 4001); Raft uses the next port.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..65535))]
    port: Option<u16>,
    /// Directory for the generated files.
    directory: PathBuf,
    /// A DNS name or an IP address, or a comma-separated list of them for one machine, e.g. db1.lan,10.0.0.1; nodes
    /// connect to the first name.
    hosts: Vec<String>,
}

/// Rejects `--replica r1 r2`, which looks like two replicas, but would make `r2` a voter and give it the backup key.
pub(super) fn check_argument_order(matches: &clap::ArgMatches) -> Result<(), clap::Error> {
    let last_host = matches.indices_of("hosts").and_then(Iterator::max);
    match (matches.index_of("replicas"), last_host) {
        (Some(first_replica), Some(last_host)) if last_host > first_replica => Err(clap::Error::raw(
            clap::error::ErrorKind::ArgumentConflict,
            "--replica takes one host; list the voters first, and repeat --replica for each read replica\n",
        )),
        _ => Ok(()),
    }
}

/// Creates or updates the setup directory, and returns a summary.
pub(super) fn run(arguments: &SetupArguments) -> Result<String> {
    let (dir, port) = (arguments.directory.as_path(), arguments.port);
    let named_hosts = parse_hosts(&arguments.hosts)?;
    let named_replicas = parse_hosts(&arguments.replicas)?;
    if !dir.exists() {
        // Do not leave an empty directory behind if the hosts are invalid.
        ClusterDefinition::new(port).add_hosts(&named_hosts, &named_replicas)?;
        create_private_directory(dir)?;
    }
    let _lock = lock_directory(dir)?;
    let mut definition = read_definition(dir, port)?;
    let mut added_hosts = definition.add_hosts(&named_hosts, &named_replicas)?;
    // Once a host may have received the CA and the users, missing files must not be replaced with new ones.
    let is_new = !["hosts", CHECKSUMS_FILE, USERS_FILE]
        .iter()
        .any(|name| dir.join(name).exists());
    if is_new {
        create_sources(dir, &definition)?;
        added_hosts = definition.hosts().cloned().collect();
    }
    let mut summary = Summary::default();
    update_files(
        dir,
        &definition,
        &ClusterCredentials::read(dir)?,
        &added_hosts,
        &mut summary,
    )?;

    let ca_key = dir.join("ca.key");
    if is_new {
        summary.add_change(format!(
            "{}: CA private key; do not copy it to any host",
            ca_key.display()
        ));
    } else if !ca_key.exists() {
        summary.add_note(format!(
            "{} is missing; you will need it to issue certificates",
            ca_key.display()
        ));
    }
    let has_new_voter = added_hosts.iter().any(|host| definition.role_of(host) == Role::Voter);
    if has_new_voter && definition.voters.len().is_multiple_of(2) {
        summary.add_note("an even number of voters tolerates no more failures than one voter fewer".to_owned());
    }
    // The headline reveals a mistyped directory or host name.
    let size = definition.describe_size();
    let headline = match Vec::from_iter(added_hosts.iter().map(Host::name)).join(", ") {
        _ if is_new => format!("created a new cluster with {size}"),
        added if !added.is_empty() => format!("added {added}; {size}"),
        _ if summary.has_changes() => format!("updated the cluster; {size}"),
        _ => format!("nothing changed; {size}"),
    };
    Ok(summary.format(headline))
}

/// Stores `users_file`, which is the result of `change` to user `name`, and updates all outputs. The caller must have
/// locked `dir` before it read the users.
pub(super) fn apply_user_change(dir: &Path, users_file: String, name: &str, change: &UserChange) -> Result<Summary> {
    let definition = read_definition(dir, None)?;
    definition.validate()?;
    let mut summary = Summary::default();
    let mut credentials = ClusterCredentials::read(dir)?;
    credentials.apply_change(users_file, name, change, &mut summary)?;
    update_files(dir, &definition, &credentials, &[], &mut summary)?;
    Ok(summary)
}

/// Checks the sources, generates what is missing or expiring, and writes all outputs.
fn update_files(
    dir: &Path,
    definition: &ClusterDefinition,
    credentials: &ClusterCredentials,
    added_hosts: &[Host],
    summary: &mut Summary,
) -> Result<()> {
    let host_dirs = definition.hosts().map(|host| host_path(dir, host));
    let host_dirs = Vec::from_iter(host_dirs.filter(|host_dir| host_dir.exists()));
    let mut checksums = read_checksums(dir)?;
    let trusted = read_authority(&dir.join("ca.pem"), &host_dirs, summary)?;
    credentials.check(summary)?;
    // A copy of the current users file has not been edited, even if the checksums have been lost.
    checksums.insert(compute_checksum(&OutputFile::read(&dir.join(USERS_FILE))?.content));
    check_backup_keys(&dir.join("shared"), &host_dirs)?;
    let shared_files = read_shared_files(dir, &credentials.users_file)?;
    reject_leftover_files(dir, &host_dirs, &shared_files)?;

    let mut outputs = Vec::new();
    for host in definition.hosts() {
        let name = host.name();
        let mut output = OutputDirectory {
            path: host_path(dir, host),
            purpose: format!("copy to /etc/quorlite on {name}"),
            files: shared_files.clone(),
            withheld_names: Vec::new(),
        };
        let role = definition.role_of(host);
        if role == Role::Replica {
            restrict_to_replica(&mut output, dir)?;
        }
        report_role_change(&output, name, role, summary)?;
        output.add_file(SERVICE_SETTINGS_FILE, definition.format_service_settings(host));
        if let Some(reason) = find_renewal_reason(&output.path, host, &trusted)? {
            let added = add_certificate(&mut output, dir, host);
            if added_hosts.iter().any(|added| added.is_same_host(host)) {
                added?;
            } else {
                added.map_err(|error| anyhow!("{name} needs a new certificate, because {reason}: {error}"))?;
                summary.add_change(format!("issued a new certificate for {name}, because {reason}"));
            }
        }
        outputs.push(output);
    }
    outputs.push(prepare_clients(dir, definition, credentials, &mut checksums)?);
    for output in &outputs {
        output.check_and_describe(dir, &mut checksums, summary)?;
    }

    // The checksums come first, so that the next run may replace whatever an interrupted run has written.
    let text: String = checksums.into_iter().map(|checksum| checksum + "\n").collect();
    write_atomically(&dir.join(CHECKSUMS_FILE), text.as_bytes(), SECRET_MODE)?;
    write_definition(dir, definition)?;
    credentials.write(dir)?;
    create_private_directory(&dir.join("hosts"))?;
    outputs.iter().try_for_each(OutputDirectory::write)
}

fn host_path(dir: &Path, host: &Host) -> PathBuf {
    dir.join("hosts").join(host.name())
}

/// Reduces the shared files in `output` to the files that a read replica needs.
fn restrict_to_replica(output: &mut OutputDirectory, dir: &Path) -> Result<()> {
    let source = output.files.iter().find(|file| file.name == FLAGS_FILE);
    let text = source
        .map(|file| String::from_utf8_lossy(&file.content))
        .unwrap_or_default();
    let settings = ReplicaSettings::parse(&text).map_err(file_error("parse", &dir.join("shared").join(FLAGS_FILE)))?;
    for file in std::mem::take(&mut output.files) {
        if file.name == FLAGS_FILE {
            output.add_file(FLAGS_FILE, settings.format());
        } else if file.name == "ca.pem" || file.name == "users.json" || settings.needs_file(&file.name) {
            output.files.push(file);
        } else {
            output.withheld_names.push(file.name);
        }
    }
    Ok(())
}

/// Adds a note if the host's directory was written for the other role, because flags do not change a member's role.
fn report_role_change(output: &OutputDirectory, name: &str, role: Role, summary: &mut Summary) -> Result<()> {
    let old_settings = read_if_exists(&output.path.join(SERVICE_SETTINGS_FILE))?;
    if old_settings.is_some_and(|text| Role::from_service_settings(&String::from_utf8_lossy(&text)) != role) {
        summary.add_note(format!(
            "the role of {name} has changed; if `quorlite status` shows the old role, copy the files, run \
             `quorlite node remove {name}`, and restart that node"
        ));
    }
    Ok(())
}

/// Reads `cluster.json`. Returns a cluster without hosts if `dir` is empty.
fn read_definition(dir: &Path, port: Option<u16>) -> Result<ClusterDefinition> {
    let path = dir.join(DEFINITION_FILE);
    let Some(text) = read_if_exists(&path)? else {
        ensure!(
            list_directory(dir)?.iter().all(|entry| *entry == staging_path(&path)),
            "{} is not empty and contains no {DEFINITION_FILE}; restore that file, or choose a new directory",
            dir.display()
        );
        return Ok(ClusterDefinition::new(port));
    };
    let definition = ClusterDefinition::from_json(&text).map_err(file_error("parse", &path))?;
    ensure!(
        port.is_none_or(|port| port == definition.port),
        "the cluster in {} uses port {}; omit --port, or choose a new directory for another cluster",
        dir.display(),
        definition.port
    );
    Ok(definition)
}

fn write_definition(dir: &Path, definition: &ClusterDefinition) -> Result<()> {
    write_atomically(&dir.join(DEFINITION_FILE), definition.to_json().as_bytes(), SECRET_MODE)
}

/// Creates the CA and the users of a new cluster. Keeps the files that an interrupted run has already created.
fn create_sources(dir: &Path, definition: &ClusterDefinition) -> Result<()> {
    create_private_directory(dir)?;
    write_definition(dir, definition)?;
    CertificateAuthority::load_or_create(dir)?;
    create_users(dir)
}

/// Returns the files that are the same on every host: the CA's certificate, and the visible files in `shared`.
/// `users_file` is the new content of the users file.
fn read_shared_files(dir: &Path, users_file: &str) -> Result<Vec<OutputFile>> {
    let mut files = vec![OutputFile::read(&dir.join("ca.pem"))?];
    for path in list_directory(&dir.join("shared"))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        ensure!(
            !RESERVED_NAMES.contains(&&*name),
            "could not copy {} to the hosts, because the name is reserved; rename or remove the file",
            path.display()
        );
        if !name.starts_with('.') {
            let mut file = OutputFile::read(&path)?;
            if path == dir.join(USERS_FILE) {
                file.content = users_file.into();
            }
            files.push(file);
        }
    }
    Ok(files)
}

/// Fails if a host's directory contains a file that no run would write, such as a file that was deleted from `shared`.
/// The existing hosts would keep receiving that file, but a new host would not.
fn reject_leftover_files(dir: &Path, host_dirs: &[PathBuf], shared_files: &[OutputFile]) -> Result<()> {
    let mut leftovers = BTreeSet::new();
    for host_dir in host_dirs {
        for path in list_directory(host_dir)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_output = HOST_FILES.contains(&&*name) || shared_files.iter().any(|file| file.name == *name);
            if !is_output && !name.starts_with('.') {
                leftovers.insert(path.display().to_string());
            }
        }
    }
    ensure!(
        leftovers.is_empty(),
        "found files that are not in {}: {}; either put each file in that directory, or delete it from the listed \
         paths and from /etc/quorlite on the hosts; then run the command again",
        dir.join("shared").display(),
        Vec::from_iter(leftovers).join(", ")
    );
    Ok(())
}

/// Prepares the clients' settings. Adds the settings of replaced secrets to `checksums`, so that they can be overwritten.
fn prepare_clients(
    dir: &Path,
    definition: &ClusterDefinition,
    credentials: &ClusterCredentials,
    checksums: &mut BTreeSet<String>,
) -> Result<OutputDirectory> {
    let ca_path = fs::canonicalize(dir)
        .map_err(file_error("resolve", dir))?
        .join("ca.pem");
    let mut output = OutputDirectory {
        path: dir.join("clients"),
        purpose: "credentials and settings for admin, app and monitor".to_owned(),
        files: Vec::new(),
        withheld_names: Vec::new(),
    };
    for secret in credentials
        .secrets
        .iter()
        .filter(|secret| secret.kind == secret.user.shell_secret_kind())
    {
        let format_settings = |value| definition.format_client_settings(secret.user, value, &ca_path);
        if let Some(stored) = secret.stored.as_deref() {
            checksums.insert(compute_checksum(format_settings(stored).as_bytes()));
        }
        if let Some(value) = secret.value() {
            output.add_file(&format!("{}.env", secret.user.name), format_settings(value));
        }
    }
    Ok(output)
}

/// Adds a new certificate to a host's files, and a private key if the host has none.
fn add_certificate(output: &mut OutputDirectory, dir: &Path, host: &Host) -> Result<()> {
    let authority = CertificateAuthority::load_or_create(dir)?;
    let header = format_certificate_header(host);
    let key_path = output.path.join("node.key");
    let key = if key_path.exists() {
        load_key(&key_path)?
    } else {
        let key = generate_key()?;
        output.add_file("node.key", key.serialize_pem());
        key
    };
    output.add_file("node.pem", header + &authority.issue_certificate(host, &key)?);
    Ok(())
}
