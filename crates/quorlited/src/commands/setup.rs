//! `quorlited setup`, which generates everything that the hosts and clients of a secure cluster need.
//!
//! The directory contains sources, which are created once and then belong to the operator, and outputs, which every run
//! derives from the sources:
//!
//! ```text
//!  sources                                     outputs
//!  cluster.json           name, hosts, port    hosts/HOST/cluster.conf        flags for the systemd unit
//!  ca.pem, ca.key         the CA               hosts/HOST/node.pem, ca.pem    certificates
//!  hosts/HOST/node.key    private key          hosts/HOST/users.json, …       copies of shared/
//!  shared/users.json, …   files for all hosts  clients/USER.env               settings for the shell
//!  clients/USER.token, …  credentials          hosts/HOST/revision            changes with any host's files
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
//!   Only `node.pem` and `revision` are exempt, because they are public.
//! * A host's directory contains only outputs. Any other file is reported instead of deleted, for the same reason.
//! * All outputs are prepared and checked before the first is written, so invalid input changes nothing.
//! * Each file and each new host's directory appears atomically. Repeating an interrupted command completes it.

mod backup_key;
mod credentials;
mod host_flags;
mod output;
mod renewal;
mod replica;
mod settings;
mod summary;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use common::setup_directory::{
    CHECKSUMS_FILE, DEFINITION_FILE, FLAGS_FILE, REPLICA_FLAGS_FILE, REVISION_FILE, SERVICE_SETTINGS_FILE,
    SOURCES_FILE, digest_sources, validate_cluster_name,
};

use self::backup_key::check_backup_keys;
pub(super) use self::credentials::USERS_FILE;
use self::credentials::{ClusterCredentials, create_users};
use self::host_flags::check_host_flags;
use self::output::{OutputDirectory, OutputFile, add_revision, compute_checksum, read_checksums, write_checksums};
use self::renewal::{find_renewal_reason, format_certificate_header, read_authority};
use self::replica::{GENERATED_HEADER, ReplicaSettings};
pub(super) use self::settings::NODE_USER;
use self::settings::{ClusterDefinition, Role};
use self::summary::Summary;
use super::cert::authority::{CertificateAuthority, generate_key, load_key};
use super::cert::host::{Host, parse_hosts};
use super::files::{
    SECRET_MODE, create_private_directory, is_setup_directory, list_directory, lock_directory, read_if_exists,
    read_text, staging_path, write_atomically,
};
use super::users_file::UserChange;
use crate::process::file_error;

#[cfg(test)]
mod tests;

/// The files that every host has, and that are not copies.
const HOST_FILES: [&str; 4] = [SERVICE_SETTINGS_FILE, REVISION_FILE, "node.key", "node.pem"];

/// Names that a file in `shared` must not have, because it would replace a host's own file or publish the CA's key.
const RESERVED_NAMES: [&str; 6] = [
    "ca.key",
    "ca.pem",
    REVISION_FILE,
    SERVICE_SETTINGS_FILE,
    "node.key",
    "node.pem",
];

/// The arguments of `quorlited setup`.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Run the command again to add hosts or to apply edits. Every run replaces missing host keys, and renews certificates that
are invalid or expire within 90 days. It never replaces the CA, the backup key or a user's secret. See
docs/operations/production.md. The directory contains:
  hosts/HOST/     the files that `quorlite deploy` installs on that host; do not edit them
  shared/         users.json, your flags in quorlited.conf, and any other files for the hosts; a read replica receives
                  only the users, the flags except for backups and CDC, the flags in replica.conf, and the files
                  that those flags name
  clients/        the credentials of the users admin, app, runtime and monitor, and settings for the shell
  cluster.json    the voters (\"hosts\") and the read replicas (\"replicas\"), which you can edit
  ca.pem, ca.key  the CA; its key is needed only to issue certificates"
)]
pub struct SetupArguments {
    /// Record HOST as a read replica, which receives neither the backup key nor the bucket's credentials; repeat the
    /// option for each replica, after the voters.
    #[arg(long = "replica", value_name = "HOST")]
    replicas: Vec<String>,
    /// Name of a new cluster, which selects its systemd unit and its directories on the hosts (default: the
    /// directory's name).
    #[arg(long)]
    name: Option<String>,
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
    let dir = arguments.directory.as_path();
    let named_hosts = parse_hosts(&arguments.hosts)?;
    let named_replicas = parse_hosts(&arguments.replicas)?;
    if !dir.exists() {
        // Do not leave an empty directory behind if the hosts are invalid.
        define_new_cluster(arguments)?.add_hosts(&named_hosts, &named_replicas)?;
        create_private_directory(dir)?;
    }
    let _lock = lock_directory(dir)?;
    let mut definition = read_or_define_cluster(arguments)?;
    // A copy from an archive or a secrets manager may have lost its mode.
    create_private_directory(dir)?;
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

/// Stores `users_file`, which is the result of `change` to user `name`, and updates its copies and that user's files in
/// `clients`. No other file is needed, so a missing key or an unfinished edit cannot delay a revocation. The caller must
/// have locked `dir` before it read the users.
pub(super) fn apply_user_change(dir: &Path, users_file: String, name: &str, change: &UserChange) -> Result<Summary> {
    let definition = read_definition(dir)?;
    let mut summary = Summary::default();
    let mut credentials = ClusterCredentials::read(dir)?;
    let mut checksums = read_checksums(dir)?;
    checksums.insert(compute_checksum(credentials.users_file.as_bytes()));
    credentials.apply_change(users_file, name, change, &mut summary)?;
    credentials.check(&mut summary)?;

    let mut outputs = Vec::new();
    for host in definition.hosts().filter(|host| host_path(dir, host).exists()) {
        let mut output = make_host_output(dir, &definition, host);
        output.add_file("users.json", credentials.users_file.clone());
        outputs.push(output);
    }
    add_revision(dir, &mut outputs)?;
    let mut clients = prepare_clients(dir, &definition, &credentials, &mut checksums)?;
    clients.files.retain(|file| file.name == *format!("{name}.env"));
    outputs.push(clients);
    for output in &outputs {
        output.check_and_describe(dir, &definition.layout().settings_dir, &mut checksums, &mut summary)?;
    }

    write_checksums(dir, checksums)?;
    credentials.write(dir)?;
    outputs.iter().try_for_each(OutputDirectory::write)?;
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
    let settings_dir = definition.layout().settings_dir;
    check_backup_keys(&dir.join("shared"), &host_dirs, &settings_dir)?;
    let replica_additions = read_replica_additions(dir)?;
    let shared_files = read_shared_files(dir)?;
    reject_leftover_files(dir, &host_dirs, &shared_files)?;

    let mut outputs = Vec::new();
    for host in definition.hosts() {
        let name = host.name();
        let mut output = make_host_output(dir, definition, host);
        output.files.clone_from(&shared_files);
        if definition.role_of(host) == Role::Replica {
            restrict_to_replica(&mut output, dir, &replica_additions)?;
        }
        match output.files.iter().find(|file| file.name == FLAGS_FILE) {
            Some(file) => check_flags_file(dir, definition, host, file)?,
            None => output.withheld_names.push(FLAGS_FILE.into()),
        }
        compare_old_settings(&output, definition, host, &checksums, summary)?;
        record_key_pair(&output.path, &mut checksums)?;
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
    add_revision(dir, &mut outputs)?;
    outputs.push(prepare_clients(dir, definition, credentials, &mut checksums)?);
    for output in &outputs {
        output.check_and_describe(dir, &settings_dir, &mut checksums, summary)?;
    }
    write_checksums(dir, checksums)?;
    write_outputs(dir, definition, &outputs, summary)
}

/// Fails if the node on `host` would reject `file`, which is its [`FLAGS_FILE`], or would ignore a part of it.
fn check_flags_file(dir: &Path, definition: &ClusterDefinition, host: &Host, file: &OutputFile) -> Result<()> {
    let shared_path = dir.join("shared").join(FLAGS_FILE);
    let sources = match definition.role_of(host) {
        Role::Voter => shared_path.display().to_string(),
        Role::Replica => format!("{} or {REPLICA_FLAGS_FILE}", shared_path.display()),
    };
    check_host_flags(
        &definition.format_service_settings(host),
        &String::from_utf8_lossy(&file.content),
    )
    .map_err(|error| anyhow!("invalid settings for {} in {sources}: {error}", host.name()))
}

/// Writes the outputs in such a way that `quorlite deploy` rejects the result of an interrupted run.
fn write_outputs(
    dir: &Path,
    definition: &ClusterDefinition,
    outputs: &[OutputDirectory],
    summary: &Summary,
) -> Result<()> {
    let sources_path = dir.join(SOURCES_FILE);
    if summary.has_changes() {
        write_atomically(&sources_path, b"incomplete\n", SECRET_MODE)?;
    }
    write_definition(dir, definition)?;
    create_private_directory(&dir.join("hosts"))?;
    outputs.iter().try_for_each(OutputDirectory::write)?;
    let digest = digest_sources(dir).map_err(file_error("read", dir))?;
    write_atomically(&sources_path, digest.as_bytes(), SECRET_MODE)
}

fn make_host_output(dir: &Path, definition: &ClusterDefinition, host: &Host) -> OutputDirectory {
    OutputDirectory {
        path: host_path(dir, host),
        purpose: format!(
            "deploy or copy to {} on {}",
            definition.layout().settings_dir,
            host.name()
        ),
        files: Vec::new(),
        withheld_names: Vec::new(),
    }
}

/// Adds a key or certificate that the operator has supplied to `checksums`, so that it can be deployed and replaced.
fn record_key_pair(host_dir: &Path, checksums: &mut BTreeSet<String>) -> Result<()> {
    for name in ["node.key", "node.pem"] {
        checksums.extend(read_if_exists(&host_dir.join(name))?.as_deref().map(compute_checksum));
    }
    Ok(())
}

fn host_path(dir: &Path, host: &Host) -> PathBuf {
    dir.join("hosts").join(host.name())
}

fn read_replica_additions(dir: &Path) -> Result<ReplicaSettings> {
    let path = dir.join("shared").join(REPLICA_FLAGS_FILE);
    let content = read_if_exists(&path)?.unwrap_or_default();
    let text = common::environment_file::decode(&content).map_err(file_error("read", &path))?;
    ReplicaSettings::parse_additions(&text).map_err(file_error("parse", &path))
}

/// Reduces the shared files in `output` to the files that a read replica needs.
fn restrict_to_replica(output: &mut OutputDirectory, dir: &Path, additions: &ReplicaSettings) -> Result<()> {
    let source = output.files.iter().find(|file| file.name == FLAGS_FILE);
    let text = source
        .map(|file| String::from_utf8_lossy(&file.content))
        .unwrap_or_default();
    let settings = ReplicaSettings::parse_shared(&text, additions)
        .map_err(file_error("parse", &dir.join("shared").join(FLAGS_FILE)))?;
    if source.is_none() && !additions.is_empty() {
        output.add_file(FLAGS_FILE, String::new());
    }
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

/// Fails if the cluster has been renamed. Adds a note if the host's directory was written for the other role, because
/// flags do not change a member's role.
fn compare_old_settings(
    output: &OutputDirectory,
    definition: &ClusterDefinition,
    host: &Host,
    checksums: &BTreeSet<String>,
    summary: &mut Summary,
) -> Result<()> {
    let old_settings = read_if_exists(&output.path.join(SERVICE_SETTINGS_FILE))?;
    // An edited file is reported later.
    let Some(old_settings) = old_settings.filter(|content| checksums.contains(&compute_checksum(content))) else {
        return Ok(());
    };
    let old_settings = String::from_utf8_lossy(&old_settings);
    definition.check_name_is_unchanged(&old_settings)?;
    if Role::from_service_settings(&old_settings) != definition.role_of(host) {
        summary.add_note(format!(
            "the role of {} has changed; `quorlite deploy` applies that, or else restart the node with its new files, and \
             run `quorlite node promote` or `demote`", host.name()
        ));
    }
    Ok(())
}

fn define_new_cluster(arguments: &SetupArguments) -> Result<ClusterDefinition> {
    let dir = &arguments.directory;
    let name = match (&arguments.name, dir.file_name()) {
        (Some(name), _) => name.clone(),
        (None, Some(name)) => name.to_string_lossy().into_owned(),
        (None, None) => {
            let resolved = fs::canonicalize(dir).map_err(file_error("resolve", dir))?;
            resolved.file_name().unwrap_or_default().to_string_lossy().into_owned()
        }
    };
    validate_cluster_name(&name).map_err(|error| anyhow!("{error}; choose a name with --name"))?;
    Ok(ClusterDefinition::new(name, arguments.port))
}

fn read_definition(dir: &Path) -> Result<ClusterDefinition> {
    let path = dir.join(DEFINITION_FILE);
    ClusterDefinition::from_json(read_text(&path)?.as_bytes()).map_err(file_error("parse", &path))
}

/// Reads `cluster.json`. Returns a cluster without hosts if the directory is empty.
fn read_or_define_cluster(arguments: &SetupArguments) -> Result<ClusterDefinition> {
    let dir = &arguments.directory;
    if !is_setup_directory(dir) {
        let path = dir.join(DEFINITION_FILE);
        ensure!(
            list_directory(dir)?.iter().all(|entry| *entry == staging_path(&path)),
            "{} is not empty and contains no {DEFINITION_FILE}; restore that file, or choose a new directory",
            dir.display()
        );
        return define_new_cluster(arguments);
    }
    let definition = read_definition(dir)?;
    ensure!(
        arguments.name.as_ref().is_none_or(|name| *name == definition.name),
        "the cluster in {} cannot be renamed; omit --name, or choose a new directory for another cluster",
        dir.display()
    );
    ensure!(
        arguments.port.is_none_or(|port| port == definition.port),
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
    write_definition(dir, definition)?;
    let ignore_rules = b"# This directory contains secrets.\n*\n";
    write_atomically(&dir.join(".gitignore"), ignore_rules, SECRET_MODE)?;
    CertificateAuthority::load_or_create(dir)?;
    create_users(dir)
}

/// Returns the files that are the same on every host: the CA's certificate, and the visible files in `shared`.
fn read_shared_files(dir: &Path) -> Result<Vec<OutputFile>> {
    let mut files = vec![OutputFile::read(&dir.join("ca.pem"))?];
    for path in list_directory(&dir.join("shared"))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        ensure!(
            !RESERVED_NAMES.contains(&&*name),
            "could not copy {} to the hosts, because the name is reserved; rename or remove the file",
            path.display()
        );
        if !name.starts_with('.') && name != REPLICA_FLAGS_FILE {
            let mut file = OutputFile::read(&path)?;
            if name == FLAGS_FILE {
                file.content = common::environment_file::decode(&file.content)
                    .map_err(file_error("read", &path))?
                    .into();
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
            let has_replica_flags = name == FLAGS_FILE
                && OutputFile::read(&path)?
                    .content
                    .starts_with(GENERATED_HEADER.as_bytes());
            if !is_output && !has_replica_flags && !name.starts_with('.') {
                leftovers.insert(path.display().to_string());
            }
        }
    }
    ensure!(
        leftovers.is_empty(),
        "found files that are not in {}: {}; either put each file in that directory, or delete it from the listed \
         paths and from the hosts; then run the command again",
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
        purpose: "credentials and settings for admin, app, runtime and monitor".to_owned(),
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
