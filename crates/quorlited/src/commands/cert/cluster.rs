//! `quorlited cert --cluster`, which generates everything that the hosts and clients of a secure cluster need.
//!
//! The directory contains sources, which are created once and then belong to the operator, and outputs, which every run
//! derives from the sources:
//!
//! ```text
//!  sources                                     outputs
//!  cluster.json           hosts and port       hosts/HOST/cluster.conf        flags for the systemd unit
//!  ca.pem, ca.key         the CA               hosts/HOST/node.pem, ca.pem    certificates
//!  hosts/HOST/node.key    private key          hosts/HOST/users.json, …       copies of shared/
//!  shared/users.json, …   files for all hosts  clients/USER.env               settings for the shell
//!  clients/USER.token, …  credentials
//! ```
//!
//! A host that is added later therefore gets the same users and backup settings as the other hosts.
//!
//! One rule repairs and rotates: a missing password, token or host key is generated again, and so is a host certificate
//! that is expiring or unusable. The CA and the backup key are never replaced.
//!
//! Invariants:
//! * No source is replaced, except that hosts are added to `cluster.json`, and new secrets to `shared/users.json`.
//! * An output that the operator has edited is not replaced either, because it may contain the only copy of a secret.
//!   Only `node.pem` is exempt, because a certificate is public.
//! * A host's directory contains only outputs. Any other file is reported instead of deleted, for the same reason.
//! * All outputs are prepared and checked before the first is written, so invalid input changes nothing.
//! * Each file and each new host's directory appears atomically. Repeating an interrupted command completes it.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow, ensure};
use auth::users;
use ring::digest::{SHA256, digest};

use super::authority::{CertificateAuthority, generate_key, load_key};
use super::backup_key::check_backup_keys;
use super::credentials::{ClusterCredentials, USERS_FILE, read_secret, secret_path, write_secret};
use super::files::{
    SECRET_MODE, create_directory_atomically, create_private_directory, list_directory, read_if_exists, staging_path,
    write_atomically,
};
use super::host::{Host, parse_hosts};
use super::renewal::{find_renewal_reason, format_certificate_header, read_authority};
use super::settings::{CLIENT_USERS, ClusterDefinition, SecretKind, format_users_file};
use super::summary::Summary;
use crate::process::file_error;

#[cfg(test)]
mod tests;

pub(super) const DEFINITION_FILE: &str = "cluster.json";

/// Contains the SHA-256 of every output that was ever written. An output with any other content has been edited. Also
/// contains the hash of every token in `clients`, which identifies the token's entry after its file has been deleted.
const CHECKSUMS_FILE: &str = ".checksums";

/// The files that differ between hosts.
const HOST_FILES: [&str; 3] = ["cluster.conf", "node.key", "node.pem"];

/// Names that a file in `shared` must not have, because it would replace a host's own file or publish the CA's key.
const RESERVED_NAMES: [&str; 5] = ["ca.key", "ca.pem", "cluster.conf", "node.key", "node.pem"];

/// Creates or updates the cluster in `dir`, and returns a summary. `hosts` are new hosts, or existing hosts with
/// additional names. `port` is the HTTP port.
pub(super) fn generate_cluster(dir: &Path, hosts: &[String], port: Option<u16>) -> Result<String> {
    let named_hosts = parse_hosts(hosts)?;
    if !dir.exists() {
        // Do not leave an empty directory behind if the hosts are invalid.
        ClusterDefinition::new(port).add_hosts(&named_hosts)?;
        create_private_directory(dir)?;
    }
    let _lock = lock_directory(dir)?;
    let mut definition = read_definition(dir, port)?;
    let old_host_count = definition.hosts.len();
    definition.add_hosts(&named_hosts)?;
    // Once a host may have received the CA and the users, missing files must not be replaced with new ones.
    let is_new = !["hosts", CHECKSUMS_FILE, USERS_FILE]
        .iter()
        .any(|name| dir.join(name).exists());
    if is_new {
        create_sources(dir, &definition)?;
    }
    let mut summary = Summary::default();
    let added_hosts = &definition.hosts[if is_new { 0 } else { old_host_count }..];
    update_files(dir, &definition, added_hosts, &mut summary)?;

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
    if !added_hosts.is_empty() && definition.hosts.len().is_multiple_of(2) {
        summary.add_note("an even number of hosts tolerates no more failures than one host fewer".to_owned());
    }
    // The headline reveals a mistyped directory or host name.
    let size = match definition.hosts.len() {
        1 => "1 host".to_owned(),
        count => format!("{count} hosts"),
    };
    let headline = match Vec::from_iter(added_hosts.iter().map(Host::name)).join(", ") {
        _ if is_new => format!("created a new cluster with {size}"),
        added if !added.is_empty() => format!("added {added}; {size}"),
        _ if summary.has_changes() => format!("updated the cluster; {size}"),
        _ => format!("nothing changed; {size}"),
    };
    Ok(summary.format(headline))
}

/// Checks the sources, generates what is missing or expiring, and writes all outputs.
fn update_files(dir: &Path, definition: &ClusterDefinition, added_hosts: &[Host], summary: &mut Summary) -> Result<()> {
    let host_dirs = definition.hosts.iter().map(|host| host_path(dir, host));
    let host_dirs = Vec::from_iter(host_dirs.filter(|host_dir| host_dir.exists()));
    let mut checksums = read_checksums(dir)?;
    let trusted = read_authority(&dir.join("ca.pem"), &host_dirs, summary)?;
    let credentials = ClusterCredentials::prepare(dir, &checksums, summary)?;
    // A copy of the current users file has not been edited, even if the checksums have been lost.
    checksums.insert(compute_checksum(&OutputFile::read(&dir.join(USERS_FILE))?.content));
    check_backup_keys(&dir.join("shared"), &host_dirs)?;
    let shared_files = read_shared_files(dir, &credentials.users_file)?;
    reject_leftover_files(dir, &host_dirs, &shared_files)?;

    let mut outputs = Vec::new();
    for host in &definition.hosts {
        let name = host.name();
        let mut output = OutputDirectory {
            path: host_path(dir, host),
            purpose: format!("copy to /etc/quorlite on {name}"),
            files: shared_files.clone(),
        };
        output.add_file("cluster.conf", definition.format_service_settings(host));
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
    outputs.push(prepare_clients(dir, definition, &credentials, &mut checksums)?);
    for output in &outputs {
        output.check_and_describe(dir, &mut checksums, summary)?;
    }
    let tokens = credentials
        .secrets
        .iter()
        .filter(|secret| secret.kind == SecretKind::Token);
    checksums.extend(tokens.map(|token| users::hash_token(&token.value)));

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

/// Excludes other runs until the returned file is closed. Two runs could otherwise each create a CA.
fn lock_directory(dir: &Path) -> Result<File> {
    let file = File::open(dir).map_err(file_error("open", dir))?;
    file.lock().map_err(file_error("lock", dir))?;
    Ok(file)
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
    create_private_directory(&dir.join("clients"))?;
    let mut entries = Vec::new();
    for user in &CLIENT_USERS {
        for &kind in user.secret_kinds {
            let path = secret_path(dir, user, kind);
            let secret = read_secret(&path)?.map_or_else(users::generate_token, Ok)?;
            write_secret(&path, &secret)?;
            entries.push(user.build_entry(kind, &secret)?);
        }
    }
    create_private_directory(&dir.join("shared"))?;
    write_atomically(
        &dir.join(USERS_FILE),
        format_users_file(entries)?.as_bytes(),
        SECRET_MODE,
    )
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

/// Prepares the clients' settings. Adds the settings of replaced tokens to `checksums`, so that they can be overwritten.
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
    };
    for secret in &credentials.secrets {
        if let Some(token) = &secret.replaced_token {
            let settings = definition.format_client_settings(secret.user, token, &ca_path);
            checksums.insert(compute_checksum(settings.as_bytes()));
        }
        if secret.kind == secret.user.shell_secret_kind() {
            let settings = definition.format_client_settings(secret.user, &secret.value, &ca_path);
            output.add_file(&format!("{}.env", secret.user.name), settings);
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

fn read_checksums(dir: &Path) -> Result<BTreeSet<String>> {
    let recorded = read_if_exists(&dir.join(CHECKSUMS_FILE))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&recorded).lines().map(str::to_owned).collect())
}

fn compute_checksum(content: &[u8]) -> String {
    let checksum = digest(&SHA256, content);
    hex::encode(checksum)
}

/// The files to write to one directory, in order.
struct OutputDirectory {
    path: PathBuf,
    /// What the operator does with the directory.
    purpose: String,
    files: Vec<OutputFile>,
}

#[derive(Clone)]
struct OutputFile {
    name: OsString,
    content: Vec<u8>,
}

impl OutputFile {
    fn read(source: &Path) -> Result<Self> {
        Ok(Self {
            name: source.file_name().unwrap_or_default().to_owned(),
            content: fs::read(source).map_err(file_error("read", source))?,
        })
    }
}

impl OutputDirectory {
    fn add_file(&mut self, name: &str, content: String) {
        self.files.push(OutputFile {
            name: name.into(),
            content: content.into_bytes(),
        });
    }

    /// Adds the files' checksums to `checksums`, and the files that will change to `summary`.
    ///
    /// # Errors
    ///
    /// Fails if an output would replace an edited file.
    fn check_and_describe(&self, dir: &Path, checksums: &mut BTreeSet<String>, summary: &mut Summary) -> Result<()> {
        let mut changed = Vec::new();
        for file in &self.files {
            checksums.insert(compute_checksum(&file.content));
            let target = self.path.join(&file.name);
            let current = read_if_exists(&target)?;
            let is_edited = current
                .as_ref()
                .is_some_and(|current| !checksums.contains(&compute_checksum(current)));
            ensure!(
                !is_edited || file.name == "node.pem",
                "{} has been edited, and would be overwritten; move the file away and run the command again; put \
                 changes for the hosts in {}",
                target.display(),
                dir.join("shared").display()
            );
            if current.as_ref() != Some(&file.content) {
                changed.push(file.name.to_string_lossy());
            }
        }
        let (path, purpose) = (self.path.display(), &self.purpose);
        let is_first_run = !dir.join(CHECKSUMS_FILE).exists();
        if is_first_run || !self.path.exists() {
            summary.add_change(format!("{path}: {purpose}"));
        } else if !changed.is_empty() {
            summary.add_change(format!("{path}: {purpose} (updated {})", changed.join(", ")));
        }
        Ok(())
    }

    fn write(&self) -> Result<()> {
        let write_files = |dir: &Path| {
            let write_file = |file: &OutputFile| write_atomically(&dir.join(&file.name), &file.content, SECRET_MODE);
            self.files.iter().try_for_each(write_file)
        };
        if self.path.exists() {
            write_files(&self.path)
        } else {
            create_directory_atomically(&self.path, write_files)
        }
    }
}
