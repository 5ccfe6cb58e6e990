//! Writes the directories for the hosts and the clients, without losing a file that the operator has edited.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use ring::digest::{SHA256, digest};

use super::summary::Summary;
use crate::commands::files::{
    SECRET_MODE, create_directory_atomically, read_if_exists, remove_durably, write_atomically,
};
use crate::process::file_error;

/// Contains the SHA-256 of every output that was ever written. An output with any other content has been edited.
pub(super) const CHECKSUMS_FILE: &str = ".checksums";

pub(super) fn read_checksums(dir: &Path) -> Result<BTreeSet<String>> {
    let recorded = read_if_exists(&dir.join(CHECKSUMS_FILE))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&recorded).lines().map(str::to_owned).collect())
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
    /// The shared files that must not be in the directory, because it belongs to a read replica.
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

    /// Adds the files' checksums to `checksums`, and the files that will change to `summary`.
    ///
    /// # Errors
    ///
    /// Fails if an output would replace or delete an edited file.
    pub(super) fn check_and_describe(
        &self,
        dir: &Path,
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
        for name in &self.withheld_names {
            let target = self.path.join(name);
            let Some(current) = read_if_exists(&target)? else {
                continue;
            };
            let target = target.display();
            ensure!(
                checksums.contains(&compute_checksum(&current)),
                "{target} has been edited, and does not belong on a read replica; move the file away and run the \
                 command again"
            );
            summary.add_change(format!("deleted {target}, which does not belong on a read replica"));
            summary.add_warning(format!(
                "copying does not delete files; also delete /etc/quorlite/{} on {}",
                name.display(),
                self.path.file_name().unwrap_or_default().display()
            ));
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
