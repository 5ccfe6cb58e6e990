//! Decides what to do with each path in the data directory before the application starts.
//!
//! Three versions of a path are compared by content: the local version, the cluster's version, and the [`Baseline`],
//! which is the version that this machine last synchronized. A local version that equals one of the other two is
//! replaced with the cluster's version. Any other local version is data that the cluster does not have:
//!
//! | Baseline | Local change | Action |
//! | --- | --- | --- |
//! | clean stop | ordinary file, unchanged in the cluster | adopt it |
//! | clean stop | ordinary file, also changed in the cluster | move it to `.quorlite/kept-TIME` |
//! | clean stop | database or deletion | fail |
//! | crash or `--discard` | any file | move it to `.quorlite/kept-TIME` |
//! | none | any file | fail |
//!
//! `--import` adopts the whole directory, including the absence of files. After a clean stop, it fails instead if that
//! would revert a change in the cluster to a path that the operator has not touched.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use crate::copy::LocalCopy;
use crate::database::{has_database_header, has_wal, hash_database, is_auxiliary_file, strip_auxiliary_suffix};
use crate::local::Baseline;
use crate::manifest::{DataDir, Entry, EntryKind, Manifest, has_parent, is_same_content};

/// The changes that make the data directory ready for the application.
#[derive(Debug, Default)]
pub struct Plan {
    /// What the directory contains afterward.
    pub target: Manifest,
    /// Paths whose local version, or local absence, replaces the cluster's version.
    pub adopted: BTreeSet<PathBuf>,
    /// Local files to move to `.quorlite/kept-TIME`.
    pub kept: Vec<PathBuf>,
    /// Paths that need a decision by the operator. The plan must not be executed unless this is empty.
    pub blocked: Vec<PathBuf>,
}

/// Combines the cluster's manifest and databases into the tree that a new owner would install. Databases have no chunks
/// in the result.
pub fn build_cluster_tree(dir: &DataDir, manifest: &Manifest, copy: &LocalCopy) -> Manifest {
    let databases = copy.live_files();
    let is_database = |path: &Path| path.to_str().is_some_and(|path| databases.contains_key(path));
    let mut tree = manifest.clone();
    tree.retain(|path, entry| {
        let has_content = !matches!(entry.kind, EntryKind::Database | EntryKind::Pending);
        has_content && !is_auxiliary_file(path, &is_database)
    });
    // A rename changes the manifest and the databases in separate requests. After a crash between the two, a database
    // and its directory can be missing from the manifest. Use default metadata for such paths.
    let (user, group) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
    let default_entry = |mode| Entry {
        access: (mode, user, group),
        ..Entry::default()
    };
    for path in databases.keys().map(PathBuf::from) {
        let found = manifest.get(&path).filter(|entry| !entry.is_dir()).cloned();
        let mut entry = found.unwrap_or_else(|| default_entry(0o600));
        (entry.kind, entry.chunks, entry.link_group) = (EntryKind::Database, Vec::new(), None);
        tree.insert(path, entry);
    }
    for path in Vec::from_iter(tree.keys().cloned()) {
        for parent in path.ancestors().skip(1) {
            if !tree.get(parent).is_some_and(Entry::is_dir) {
                tree.insert(parent.to_owned(), default_entry(0o700));
            }
        }
    }
    tree.retain(|path, _| !dir.is_excluded(path));
    tree
}

/// Returns a manifest of the data directory, including chunk hashes. A database that `is_database` accepts is hashed
/// together with its WAL, and its auxiliary files are omitted. Files that are unchanged since the scan `previous` are
/// not read.
pub fn scan_local_tree(
    dir: &DataDir,
    previous: &Manifest,
    is_database: &dyn Fn(&Path) -> bool,
) -> io::Result<Manifest> {
    let found = dir.walk()?;
    let is_database = |path: &Path| {
        is_database(path) && found.get(path).is_some_and(Entry::is_file) && has_database_header(&dir.root.join(path))
    };
    let mut tree = Manifest::new();
    for (path, entry) in found.iter().filter(|(path, _)| !is_auxiliary_file(path, &is_database)) {
        let (location, mut entry) = (dir.root.join(path), entry.clone());
        if is_database(path) {
            entry.kind = EntryKind::Database;
        }
        match previous.get(path) {
            Some(old) if old.stamp == entry.stamp && old.kind == entry.kind && !has_wal(&location) => {
                entry = old.clone()
            }
            _ if entry.kind == EntryKind::Database => entry.chunks = hash_database(&location)?,
            _ if entry.is_file() => entry = Entry::read(&location, |_, _| io::Result::Ok(()))?.unwrap_or(entry),
            _ => {}
        }
        tree.insert(path.clone(), entry);
    }
    Ok(tree)
}

/// The versions of the data directory that a [`Plan`] is made from.
pub struct DataDirVersions<'v> {
    /// The data directory.
    pub root: &'v Path,
    /// The result of [`scan_local_tree`].
    pub local: &'v Manifest,
    /// The files that this machine last synchronized with the cluster.
    pub baseline: &'v Baseline,
    /// The result of [`build_cluster_tree`].
    pub cluster: Manifest,
    /// Whether local changes take precedence over the cluster.
    pub is_import: bool,
}

/// What to do with one path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PathAction {
    Replace,
    Adopt,
    Keep,
    Block,
}

impl DataDirVersions<'_> {
    /// Compares the versions and decides what to do with each path. `copy` contains the cluster's databases.
    pub fn plan(mut self, copy: &LocalCopy) -> io::Result<Plan> {
        for (path, id) in copy.live_files() {
            // Reading a database delays the takeover, so hash the cluster's version only if the local version has
            // changed or is being imported.
            let path = Path::new(&path);
            let is_changed = !is_same_content(self.local.get(path), self.baseline.get(path));
            if let Some(entry) = self.cluster.get_mut(path)
                && self.local.contains_key(path)
                && (is_changed || self.is_import)
            {
                entry.chunks = hash_database(&copy.local_path(id))?;
            }
        }
        let mut plan = Plan::default();
        let paths: BTreeSet<&PathBuf> = self.local.keys().chain(self.cluster.keys()).collect();
        for path in paths {
            let (local, mut action) = (self.local.get(path), self.choose_action(path));
            let is_installed_database = |database: &Path| {
                let entry = plan.target.get(database).filter(|_| !plan.adopted.contains(database));
                entry.is_some_and(|entry| entry.kind == EntryKind::Database)
            };
            // A file cannot be part of the target if its directory is being removed, or if it is a journal or WAL that
            // SQLite would apply to the database installed from the cluster.
            let fits = has_parent(&plan.target, path) && !is_auxiliary_file(path, &is_installed_database);
            if action == PathAction::Adopt && local.is_some() && !fits {
                action = PathAction::Keep;
            }
            match action {
                PathAction::Adopt => drop(plan.adopted.insert(path.clone())),
                PathAction::Keep if local.is_some_and(|entry| !entry.is_dir()) => plan.kept.push(path.clone()),
                PathAction::Block => plan.blocked.push(path.clone()),
                PathAction::Keep | PathAction::Replace => {}
            }
            let source = if action == PathAction::Adopt {
                local
            } else {
                self.cluster.get(path)
            };
            if let Some(mut entry) = source.filter(|_| fits).cloned() {
                let old = self
                    .baseline
                    .get(path)
                    .filter(|_| matches!(self.baseline, Baseline::Clean(_)));
                match local {
                    Some(local) if self.is_import => (entry.access, entry.modified) = (local.access, local.modified),
                    Some(local) if local.kind == entry.kind && old.is_some_and(|old| old.access != local.access) => {
                        entry.access = local.access;
                    }
                    _ => {}
                }
                plan.target.insert(path.clone(), entry);
            }
        }
        Ok(plan)
    }

    fn choose_action(&self, path: &Path) -> PathAction {
        let (local, old, cluster) = (self.local.get(path), self.baseline.get(path), self.cluster.get(path));
        let is_clean = matches!(self.baseline, Baseline::Clean(_));
        let is_local_file = local.is_some_and(|entry| !entry.is_dir());
        if is_same_content(local, cluster) {
            PathAction::Replace
        } else if self.is_import && is_clean && is_same_content(local, old) {
            // The cluster's version has changed, but the local version has not. The local file is either outdated or a
            // deliberately restored backup, and only the operator knows which.
            PathAction::Block
        } else if self.is_import || path.parent().is_none() {
            PathAction::Adopt
        } else if is_same_content(local, old) || !is_clean && !is_local_file {
            PathAction::Replace
        } else if matches!(self.baseline, Baseline::Unclean(_)) {
            PathAction::Keep
        } else if !is_clean || self.is_deletion_or_database(path) {
            PathAction::Block
        } else if is_same_content(old, cluster) {
            PathAction::Adopt
        } else {
            PathAction::Keep
        }
    }

    fn is_deletion_or_database(&self, path: &Path) -> bool {
        let Some(local) = self.local.get(path) else { return true };
        let destroys = |old: &Entry| old.kind == EntryKind::Database || old.is_dir() && !local.is_dir();
        let database = strip_auxiliary_suffix(path).unwrap_or(path);
        self.baseline.get(path).is_some_and(destroys) || has_database_header(&self.root.join(database))
    }
}
