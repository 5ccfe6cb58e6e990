//! Writes the directories for the hosts and the clients, without losing a file that the operator has edited.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use common::setup_directory::{CHECKSUMS_FILE, REVISION_FILE, SOURCES_FILE, digest_sources};
use ring::digest::{SHA256, digest};

use super::summary::Summary;
use crate::commands::files::{
    SECRET_MODE, create_directory_atomically, read_if_exists, remove_durably, write_atomically,
};
use crate::process::file_error;

pub(super) fn read_checksums(dir: &Path) -> Result<BTreeSet<String>> {
    let recorded = read_if_exists(&dir.join(CHECKSUMS_FILE))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&recorded).lines().map(str::to_owned).collect())
}

/// Must precede the outputs, so that the next run may replace whatever an interrupted run has written.
pub(super) fn write_checksums(dir: &Path, checksums: BTreeSet<String>) -> Result<()> {
    let text: String = checksums.into_iter().map(|checksum| checksum + "\n").collect();
    write_atomically(&dir.join(CHECKSUMS_FILE), text.as_bytes(), SECRET_MODE)
}

/// Adds the same revision to all `hosts`. It is new if any of their files will change, or the sources in `dir` have
/// been edited, e.g. to remove a host.
pub(super) fn add_revision(dir: &Path, hosts: &mut [OutputDirectory]) -> Result<()> {
    let mut revisions = BTreeSet::new();
    let sources = digest_sources(dir).map_err(file_error("read", dir))?;
    let mut has_changes = read_if_exists(&dir.join(SOURCES_FILE))? != Some(sources.into_bytes());
    for host in hosts.iter() {
        revisions.insert(read_if_exists(&host.path.join(REVISION_FILE))?);
        has_changes |= host.has_changes()?;
    }
    let content = match revisions.pop_first().flatten() {
        Some(current) if revisions.is_empty() && !has_changes => current,
        Some(_) | None => format!("{}\n", auth::users::generate_token()?).into_bytes(),
    };
    let name = REVISION_FILE.into();
    let revision = OutputFile { name, content };
    for host in hosts {
        // It is written first, so that an interrupted run leaves no new file with the old revision.
        host.files.insert(0, revision.clone());
    }
    Ok(())
}

pub(super) fn compute_checksum(content: &[u8]) -> String {
    let checksum = digest(&SHA256, content);
    hex::encode(checksum)
}

/// The files to write to one directory, in order.
pub(super) struct OutputDirectory {
    pub path: PathBuf,
    /// What the operator does with the directory.
    pub purpose: String,
    pub files: Vec<OutputFile>,
    /// The files that must not be in the directory, e.g. the backup key in a read replica's directory.
    pub withheld_names: Vec<OsString>,
}

#[derive(Clone)]
pub(super) struct OutputFile {
    pub name: OsString,
    pub content: Vec<u8>,
}

impl OutputFile {
    pub(super) fn read(source: &Path) -> Result<Self> {
        Ok(Self {
            name: source.file_name().unwrap_or_default().to_owned(),
            content: fs::read(source).map_err(file_error("read", source))?,
        })
    }
}

impl OutputDirectory {
    pub(super) fn add_file(&mut self, name: &str, content: String) {
        self.files.push(OutputFile {
            name: name.into(),
            content: content.into_bytes(),
        });
    }

    fn has_changes(&self) -> Result<bool> {
        for file in &self.files {
            if read_if_exists(&self.path.join(&file.name))?.as_ref() != Some(&file.content) {
                return Ok(true);
            }
        }
        Ok(self.withheld_names.iter().any(|name| self.path.join(name).exists()))
    }

    /// Adds the files' checksums to `checksums`, and the files that will change to `summary`.
    ///
    /// # Errors
    ///
    /// Fails if an output would replace or delete an edited file.
    pub(super) fn check_and_describe(
        &self,
        dir: &Path,
        settings_dir: &str,
        checksums: &mut BTreeSet<String>,
        summary: &mut Summary,
    ) -> Result<()> {
        let mut changed = Vec::new();
        for file in &self.files {
            checksums.insert(compute_checksum(&file.content));
            let target = self.path.join(&file.name);
            let current = read_if_exists(&target)?;
            let is_edited = current
                .as_ref()
                .is_some_and(|current| !checksums.contains(&compute_checksum(current)));
            ensure!(
                !is_edited || file.name == "node.pem" || file.name == REVISION_FILE,
                "{} has been edited, and would be overwritten; move the file away and run the command again; put \
                 changes for the hosts in {}",
                target.display(),
                dir.join("shared").display()
            );
            if current.as_ref() != Some(&file.content) {
                changed.push(file.name.to_string_lossy());
            }
        }
        for name in &self.withheld_names {
            let target = self.path.join(name);
            let Some(current) = read_if_exists(&target)? else {
                continue;
            };
            let target = target.display();
            ensure!(
                checksums.contains(&compute_checksum(&current)),
                "{target} has been edited, and does not belong on this host; move the file away and run the \
                 command again"
            );
            summary.add_change(format!("deleted {target}, which does not belong on this host"));
            summary.add_warning(format!(
                "unless you use `quorlite deploy`, also delete {settings_dir}/{} on {}",
                name.display(),
                self.path.file_name().unwrap_or_default().display()
            ));
        }
        // The revision accompanies every other change.
        if changed.len() > 1 {
            changed.retain(|name| name != REVISION_FILE);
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

    pub(super) fn write(&self) -> Result<()> {
        let write_files = |dir: &Path| {
            let write_file = |file: &OutputFile| write_atomically(&dir.join(&file.name), &file.content, SECRET_MODE);
            self.files.iter().try_for_each(write_file)
        };
        if self.path.exists() {
            write_files(&self.path)?;
            self.withheld_names
                .iter()
                .try_for_each(|name| remove_durably(&self.path.join(name)))
        } else {
            create_directory_atomically(&self.path, write_files)
        }
    }
}
