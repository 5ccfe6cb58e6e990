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
//! Invariants:
//! * No source is replaced, except that hosts are added to `cluster.json`.
//! * An output that the operator has edited is not replaced either, because it may contain the only copy of a secret.
//! * A host's directory contains only outputs. Any other file is reported instead of deleted, for the same reason.
//! * All outputs are prepared and checked before the first is written, so invalid input changes nothing.
//! * Each file and each new host's directory appears atomically. Repeating an interrupted command completes it.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use auth::users;
use ring::digest::{SHA256, digest};

use super::authority::{CertificateAuthority, generate_key, load_key};
use super::files::{
    SECRET_MODE, create_directory_atomically, create_private_directory, read_if_exists, staging_path, write_atomically,
};
use super::host::{Host, parse_hosts};
use super::settings::{
    CLIENT_USERS, ClientUser, ClusterDefinition, SecretKind, format_users_file, validate_users_file,
};
use crate::process::file_error;

#[cfg(test)]
mod tests;

pub(super) const DEFINITION_FILE: &str = "cluster.json";
const USERS_FILE: &str = "shared/users.json";

/// Contains the SHA-256 of every output that was ever written. An output with any other content has been edited.
const CHECKSUMS_FILE: &str = ".checksums";

/// The files that differ between hosts.
const HOST_FILES: [&str; 3] = ["cluster.conf", "node.key", "node.pem"];

/// Names that a file in `shared` must not have, because it would replace a host's own file or publish the CA's key.
const RESERVED_NAMES: [&str; 5] = ["ca.key", "ca.pem", "cluster.conf", "node.key", "node.pem"];

/// Creates or updates the cluster in `dir`, and returns a summary. Issues new certificates for `hosts`, which may be new
/// or existing hosts, and for hosts whose names in `cluster.json` have changed. `port` is the HTTP port.
pub(super) fn generate_cluster(dir: &Path, hosts: &[String], port: Option<u16>) -> Result<String> {
    let named_hosts = parse_hosts(hosts)?;
    if !dir.exists() {
        // Do not leave an empty directory behind if the hosts are invalid.
        ClusterDefinition::new(port).add_hosts(&named_hosts)?;
        create_private_directory(dir)?;
    }
    let _lock = lock_directory(dir)?;
    let mut definition = read_definition(dir, port)?;
    definition.add_hosts(&named_hosts)?;
    let headline = format_headline(dir, &definition);
    // Once a host may have received the CA and the users, missing files must not be replaced with new ones.
    if !dir.join("hosts").exists() {
        create_sources(dir, &definition)?;
    }

    let shared_files = read_shared_files(dir)?;
    reject_leftover_files(dir, &definition, &shared_files)?;
    let mut outputs = vec![prepare_clients(dir, &definition)?];
    for host in &definition.hosts {
        let mut output = OutputDirectory {
            path: host_path(dir, host),
            files: shared_files.clone(),
        };
        output.add_file("cluster.conf", definition.format_service_settings(host));
        let is_named = named_hosts.iter().any(|named| named.is_same_host(host));
        if is_named || !has_matching_certificate(&output.path, host)? {
            add_certificate(&mut output, dir, host)?;
        }
        outputs.push(output);
    }

    record_checksums(dir, &outputs)?;
    write_definition(dir, &definition)?;
    create_private_directory(&dir.join("hosts"))?;
    outputs.iter().try_for_each(OutputDirectory::write)?;
    Ok(format_summary(headline, dir, &definition))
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
            "{} is not empty and contains no {DEFINITION_FILE}; choose a new directory",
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

fn list_directory(dir: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    entries.map_err(file_error("list", dir))
}

/// Creates the CA and the users of a new cluster. Keeps the files that an interrupted run has already created.
fn create_sources(dir: &Path, definition: &ClusterDefinition) -> Result<()> {
    create_private_directory(dir)?;
    write_definition(dir, definition)?;
    CertificateAuthority::load_or_create(dir)?;
    if dir.join(USERS_FILE).exists() {
        return Ok(());
    }
    create_private_directory(&dir.join("clients"))?;
    let mut entries = Vec::new();
    for user in &CLIENT_USERS {
        for &kind in user.secret_kinds {
            let path = secret_path(dir, user, kind);
            let secret = match read_secret(&path)? {
                Some(secret) => secret,
                None => create_secret(&path)?,
            };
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

fn secret_path(dir: &Path, user: &ClientUser, kind: SecretKind) -> PathBuf {
    dir.join("clients").join(user.secret_file(kind))
}

fn read_secret(path: &Path) -> Result<Option<String>> {
    let content = read_if_exists(path)?;
    Ok(content.map(|bytes| {
        String::from_utf8_lossy(&bytes)
            .trim_end_matches(['\r', '\n'])
            .to_owned()
    }))
}

fn create_secret(path: &Path) -> Result<String> {
    let secret = users::generate_token()?;
    write_atomically(path, format!("{secret}\n").as_bytes(), SECRET_MODE)?;
    Ok(secret)
}

/// Returns the files that are the same on every host: the CA's certificate, and the visible files in `shared`.
fn read_shared_files(dir: &Path) -> Result<Vec<OutputFile>> {
    let users_path = dir.join(USERS_FILE);
    let users = fs::read(&users_path).map_err(file_error("read", &users_path))?;
    validate_users_file(&users).map_err(file_error("use", &users_path))?;

    let mut files = vec![OutputFile::read(&dir.join("ca.pem"))?];
    for path in list_directory(&dir.join("shared"))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        ensure!(
            !RESERVED_NAMES.contains(&&*name),
            "could not copy {} to the hosts, because the name is reserved; rename or remove the file",
            path.display()
        );
        if !name.starts_with('.') {
            files.push(OutputFile::read(&path)?);
        }
    }
    Ok(files)
}

/// Fails if a host's directory contains a file that no run would write, such as a file that was deleted from `shared`.
/// The existing hosts would keep receiving that file, but a new host would not.
fn reject_leftover_files(dir: &Path, definition: &ClusterDefinition, shared_files: &[OutputFile]) -> Result<()> {
    let mut leftovers = BTreeSet::new();
    let host_dirs = definition.hosts.iter().map(|host| host_path(dir, host));
    for host_dir in host_dirs.filter(|host_dir| host_dir.exists()) {
        for path in list_directory(&host_dir)? {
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

/// Prepares the clients' settings. Skips a user whose secret the operator has moved elsewhere.
fn prepare_clients(dir: &Path, definition: &ClusterDefinition) -> Result<OutputDirectory> {
    let ca_path = fs::canonicalize(dir)
        .map_err(file_error("resolve", dir))?
        .join("ca.pem");
    let mut output = OutputDirectory {
        path: dir.join("clients"),
        files: Vec::new(),
    };
    for user in &CLIENT_USERS {
        if let Some(secret) = read_secret(&secret_path(dir, user, user.shell_secret_kind()))? {
            let settings = definition.format_client_settings(user, &secret, &ca_path);
            output.add_file(&format!("{}.env", user.name), settings);
        }
    }
    Ok(output)
}

/// Returns the first line of `node.pem`. It records the certificate's names, so that a later run can detect a change
/// without parsing X.509. PEM allows text before the certificate (RFC 7468, §5.2).
fn format_certificate_header(host: &Host) -> String {
    format!("Issued for {}\n", host.names().join(","))
}

/// Returns whether `host_dir` contains a key, and a certificate for exactly the names of `host`.
fn has_matching_certificate(host_dir: &Path, host: &Host) -> Result<bool> {
    let certificate = read_if_exists(&host_dir.join("node.pem"))?.unwrap_or_default();
    Ok(certificate.starts_with(format_certificate_header(host).as_bytes()) && host_dir.join("node.key").exists())
}

/// Adds a new certificate to a host's files, and a private key if the host has none.
fn add_certificate(output: &mut OutputDirectory, dir: &Path, host: &Host) -> Result<()> {
    let authority = CertificateAuthority::load_or_create(dir)?;
    let header = format_certificate_header(host);
    let key_path = output.path.join("node.key");
    if key_path.exists() {
        output.add_file(
            "node.pem",
            header + &authority.issue_certificate(host, &load_key(&key_path)?)?,
        );
        return Ok(());
    }
    let key = generate_key()?;
    // Write the key last. In the opposite order, an interruption could leave a new key next to an old certificate, and
    // the next run would keep both.
    output.add_file("node.pem", header + &authority.issue_certificate(host, &key)?);
    output.add_file("node.key", key.serialize_pem());
    Ok(())
}

/// Records the checksums of `outputs` before they are written, so that the next run may replace them.
///
/// # Errors
///
/// Fails without writing anything if an output would replace an edited file.
fn record_checksums(dir: &Path, outputs: &[OutputDirectory]) -> Result<()> {
    let path = dir.join(CHECKSUMS_FILE);
    let recorded = read_if_exists(&path)?.unwrap_or_default();
    let mut checksums: BTreeSet<String> = String::from_utf8_lossy(&recorded).lines().map(str::to_owned).collect();
    for output in outputs {
        for file in &output.files {
            checksums.insert(compute_checksum(&file.content));
            let target = output.path.join(&file.name);
            ensure!(
                read_if_exists(&target)?.is_none_or(|current| checksums.contains(&compute_checksum(&current))),
                "{} has been edited, and would be overwritten; move the file away and run the command again; put \
                 changes for the hosts in {}",
                target.display(),
                dir.join("shared").display()
            );
        }
    }
    let text: String = checksums.into_iter().map(|checksum| checksum + "\n").collect();
    write_atomically(&path, text.as_bytes(), SECRET_MODE)
}

fn compute_checksum(content: &[u8]) -> String {
    let checksum = digest(&SHA256, content);
    Vec::from_iter(checksum.as_ref().iter().map(|byte| format!("{byte:02x}"))).concat()
}

/// The files to write to one directory, in order.
struct OutputDirectory {
    path: PathBuf,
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

/// Returns the first line of the summary, which reveals a mistyped directory or host name. Must be called before the
/// hosts' directories are written.
fn format_headline(dir: &Path, definition: &ClusterDefinition) -> String {
    let size = match definition.hosts.len() {
        1 => "1 host".to_owned(),
        count => format!("{count} hosts"),
    };
    if !dir.join("hosts").exists() {
        return format!("created a new cluster with {size}");
    }
    let added = definition.hosts.iter().filter(|host| !host_path(dir, host).exists());
    let added = Vec::from_iter(added.map(Host::name));
    if added.is_empty() {
        format!("updated the cluster; {size}")
    } else {
        format!("added {}; {size}", added.join(", "))
    }
}

fn format_summary(headline: String, dir: &Path, definition: &ClusterDefinition) -> String {
    let mut lines = vec![headline];
    let mut describe = |path: &str, purpose: &str| lines.push(format!("{}: {purpose}", dir.join(path).display()));
    for name in definition.hosts.iter().map(Host::name) {
        describe(&format!("hosts/{name}"), &format!("copy to /etc/quorlite on {name}"));
    }
    describe("clients", "credentials and settings for admin, app and monitor");
    describe("ca.key", "CA private key; do not copy it to any host");
    if definition.hosts.len().is_multiple_of(2) {
        lines.push("note: an even number of hosts tolerates no more failures than one host fewer".to_owned());
    }
    lines.join("\n")
}
