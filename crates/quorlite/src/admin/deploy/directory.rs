//! Reads a directory from `quorlited setup`, and checks that the hosts' files reflect its latest edits.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use client::{ClientSettings, ClientTlsOptions, Credentials, Endpoints, Scheme};
use common::setup_directory::{
    CHECKSUMS_FILE, DEFINITION_FILE, FLAGS_FILE, HostLayout, REPLICA_FLAGS_FILE, REVISION_FILE, SERVICE_SETTINGS_FILE,
    SOURCES_FILE, digest_sources, validate_cluster_name,
};
use ring::digest::{SHA256, digest};
use serde::Deserialize;

use crate::client::ApiClient;

const HTTP_TIMEOUT: Duration = Duration::from_secs(30);

/// The files of a host that are not copies of shared files.
const GENERATED_FILES: [&str; 4] = [SERVICE_SETTINGS_FILE, REVISION_FILE, "node.key", "node.pem"];

/// The files without which no node can start, except for `node.key`, which need not be kept on the workstation.
const REQUIRED_FILES: [&str; 4] = [SERVICE_SETTINGS_FILE, "node.pem", "ca.pem", "users.json"];

/// The content of `cluster.json`. Each host is a comma-separated list of names.
#[derive(Deserialize)]
struct Definition {
    name: String,
    port: u16,
    hosts: Vec<String>,
    replicas: Option<Vec<String>>,
}

#[derive(PartialEq, Eq)]
pub struct LocalFile {
    pub content: Vec<u8>,
    /// The SHA-256, in hexadecimal.
    pub checksum: String,
}

impl LocalFile {
    pub fn read(path: &Path) -> Result<Self> {
        let mut content = fs::read(path);
        // `quorlited setup` converts this file for systemd when it copies the file to the hosts.
        if path.ends_with(Path::new("shared").join(FLAGS_FILE)) {
            content = content
                .and_then(|bytes| common::environment_file::decode(&bytes))
                .map(String::into_bytes);
        }
        let content = content.with_context(|| format!("could not read {}", path.display()))?;
        let checksum = hex::encode(digest(&SHA256, &content));
        Ok(Self { content, checksum })
    }

    /// Returns whether the file contains a private key in PEM format, or a backup key.
    pub fn contains_key(&self) -> bool {
        let is_key = |line: &str| {
            line.starts_with("AGE-SECRET-KEY-") || line.starts_with("age1") || line.ends_with("PRIVATE KEY-----")
        };
        common::text::decode(&self.content).is_ok_and(|text| text.lines().any(is_key))
    }
}

/// The content of `hosts/HOST`.
pub struct HostDirectory {
    /// The SSH destination, which is also the node's ID.
    pub name: String,
    pub is_voter: bool,
    pub files: BTreeMap<String, LocalFile>,
}

/// A consistent copy of a setup directory, which later `setup` and `user` commands do not affect.
pub struct SetupDirectory {
    pub path: PathBuf,
    pub layout: HostLayout,
    /// The HTTP port. Raft uses the next port.
    pub port: u16,
    /// The voters, followed by the read replicas.
    pub hosts: Vec<HostDirectory>,
    /// The files that every voter receives.
    pub shared: BTreeMap<String, LocalFile>,
    /// The checksums of all files that this directory has ever generated.
    pub checksums: BTreeSet<String>,
    admin_password: Option<String>,
}

impl SetupDirectory {
    /// Reads the directory. Fails if `quorlited setup` has not run since an edit.
    pub fn read(path: &Path) -> Result<Self> {
        let shown = path.display();
        let lock = File::open(path).with_context(|| format!("could not open {shown}"))?;
        lock.lock_shared().with_context(|| format!("could not lock {shown}"))?;
        let Some(definition) = read_optional_text(&path.join(DEFINITION_FILE))? else {
            bail!("{shown} contains no {DEFINITION_FILE}; name a directory from `quorlited setup`");
        };
        let definition: Definition =
            serde_json::from_str(&definition).with_context(|| format!("could not parse {shown}/{DEFINITION_FILE}"))?;
        validate_cluster_name(&definition.name).map_err(anyhow::Error::msg)?;
        let mut hosts = Vec::new();
        for names in definition.hosts.iter().chain(definition.replicas.iter().flatten()) {
            let name = names.split(',').next().unwrap_or(names);
            hosts.push(HostDirectory {
                name: name.to_owned(),
                is_voter: definition.hosts.contains(names),
                files: read_visible_files(&path.join("hosts").join(name))?,
            });
        }
        let mut shared = read_visible_files(&path.join("shared"))?;
        shared.remove(REPLICA_FLAGS_FILE);
        shared.insert("ca.pem".to_owned(), LocalFile::read(&path.join("ca.pem"))?);
        let checksums = read_optional_text(&path.join(CHECKSUMS_FILE))?.unwrap_or_default();
        let directory = Self {
            path: path.to_owned(),
            layout: HostLayout::new(&definition.name),
            port: definition.port,
            hosts,
            shared,
            checksums: checksums.lines().map(str::to_owned).collect(),
            admin_password: read_optional_text(&path.join("clients/admin.password"))?,
        };
        let hint = format!("run `quorlited setup {shown}` first");
        ensure!(
            read_optional_text(&path.join(SOURCES_FILE))? == Some(digest_sources(path)?),
            "{shown} has been edited, or the last setup was interrupted; {hint}"
        );
        for host in &directory.hosts {
            if let Some(name) = directory.find_outdated_file(host) {
                bail!(
                    "{shown}/hosts/{}/{name} is outdated, missing or edited; {hint}",
                    host.name
                );
            }
        }
        Ok(directory)
    }

    /// Returns the name of a file of `host` that `quorlited setup` would write or reject.
    fn find_outdated_file<'d>(&'d self, host: &'d HostDirectory) -> Option<&'d str> {
        let names = host.files.keys().chain(self.shared.keys()).map(String::as_str);
        names
            .chain(REQUIRED_FILES)
            .chain([REVISION_FILE])
            .find(|name| match host.files.get(*name) {
                Some(file) if !self.checksums.contains(&file.checksum) => true,
                file if *name == REVISION_FILE => self.hosts.iter().any(|other| other.files.get(*name) != file),
                None => host.is_voter || REQUIRED_FILES.contains(name),
                Some(_) if GENERATED_FILES.contains(name) => false,
                // A read replica has its own flags.
                Some(_) if !host.is_voter && *name == FLAGS_FILE => false,
                file => self.shared.get(*name) != file,
            })
    }

    /// Returns a client that connects to `host` as the administrator, regardless of the `QUORLITE_*` variables.
    pub fn connect(&self, host: &str) -> Result<ApiClient> {
        let Some(password) = &self.admin_password else {
            bail!(
                "{}/clients/admin.password is missing; restore it, or add or rotate the user admin with `quorlited user`",
                self.path.display()
            );
        };
        Ok(ApiClient::new(ClientSettings {
            endpoints: Endpoints::new(Scheme::Https, host, self.port),
            credentials: Some(Credentials::Password {
                user: "admin".to_owned(),
                password: password.trim_end_matches(['\r', '\n']).to_owned(),
            }),
            timeout: HTTP_TIMEOUT,
            tls: ClientTlsOptions {
                ca_cert: Some(self.path.join("ca.pem")),
                ..ClientTlsOptions::default()
            },
        })?)
    }
}

fn read_optional_text(path: &Path) -> Result<Option<String>> {
    match common::text::read_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        text => text
            .map(Some)
            .with_context(|| format!("could not read {}", path.display())),
    }
}

/// Returns the files in `dir` by name, or no files if `dir` does not exist.
fn read_visible_files(dir: &Path) -> Result<BTreeMap<String, LocalFile>> {
    let mut files = BTreeMap::new();
    if !dir.exists() {
        return Ok(files);
    }
    for entry in fs::read_dir(dir).with_context(|| format!("could not list {}", dir.display()))? {
        let entry = entry?;
        match entry.file_name().into_string() {
            Ok(name) if name.starts_with('.') => {}
            Ok(name) if !name.contains(char::is_control) => {
                files.insert(name, LocalFile::read(&entry.path())?);
            }
            _ => bail!("the name of {:?} is not printable text; rename the file", entry.path()),
        }
    }
    Ok(files)
}
