//! Checks that the directory `shared` still contains the cluster's backup key.
//!
//! The key is never generated again, because a new key cannot decrypt the existing backups. An operator who has lost the
//! key may generate a new one by hand, and the next run would then overwrite the last copies in the hosts' directories.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::commands::files::{list_directory, read_if_exists};

/// The beginning of a secret key in the format of `age`.
const SECRET_KEY_PREFIX: &str = "AGE-SECRET-KEY-";

/// Fails if a key is missing from `shared_dir` although a backup configuration names it, or a host has a copy of it.
/// `settings_dir` is where the hosts keep the files of `shared_dir`.
pub(super) fn check_backup_keys(shared_dir: &Path, host_dirs: &[PathBuf], settings_dir: &str) -> Result<()> {
    let mut shared_keys = BTreeSet::new();
    for (path, text) in read_files(shared_dir)? {
        shared_keys.extend(find_secret_keys(&text));
        if let Some(key_path) = find_key_file(&text, settings_dir).map(|name| shared_dir.join(name)) {
            ensure!(
                read_if_exists(&key_path)?.is_some_and(|key| !key.trim_ascii().is_empty()),
                "the backup key {}, which {} needs, is missing; restore it from one of the hosts or from your own \
                 copy, because a new key cannot decrypt existing backups",
                key_path.display(),
                path.display()
            );
        }
    }
    let mut last_copies = Vec::new();
    for host_dir in host_dirs {
        let mut files = read_files(host_dir)?;
        files.retain(|(_, text)| !find_secret_keys(text).is_subset(&shared_keys));
        last_copies.extend(files.iter().map(|(path, _)| path.display().to_string()));
    }
    ensure!(
        last_copies.is_empty(),
        "{} is missing the backup key that is in {}; restore the key from there, or delete those copies if no backup \
         needs the key anymore",
        shared_dir.display(),
        last_copies.join(", ")
    );
    Ok(())
}

/// Returns the path and the text of each visible file in `dir`.
fn read_files(dir: &Path) -> Result<Vec<(PathBuf, String)>> {
    let mut files = Vec::new();
    for path in list_directory(dir)? {
        let is_hidden = path.file_name().unwrap_or_default().to_string_lossy().starts_with('.');
        if !is_hidden && path.is_file() {
            let content = read_if_exists(&path)?.unwrap_or_default();
            // A binary file, such as an extension, is neither a configuration nor a key.
            files.push((path, common::text::decode(&content).unwrap_or_default()));
        }
    }
    Ok(files)
}

fn find_secret_keys(text: &str) -> BTreeSet<String> {
    let keys = text
        .lines()
        .map(str::trim)
        .filter(|line| line.starts_with(SECRET_KEY_PREFIX));
    keys.map(str::to_owned).collect()
}

/// Returns the `key_file` of a backup configuration. Returns `None` for any other file, and for a key that the hosts get
/// from elsewhere, e.g. `/run/secrets/backup.key` or `$KEY_FILE`.
fn find_key_file(text: &str, settings_dir: &str) -> Option<String> {
    let config: Value = serde_json::from_str(text).ok()?;
    let path = config["key_file"].as_str()?;
    let name = path
        .strip_prefix(&format!("{settings_dir}/"))
        .or(path.strip_prefix("./"))
        .unwrap_or(path);
    (!name.is_empty() && !name.contains(['/', '$'])).then(|| name.to_owned())
}
