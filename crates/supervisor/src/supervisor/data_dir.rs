//! Synchronizes the data directory with the cluster before the application starts and after it has exited.
//!
//! The [`Baseline`] on disk is clean only between the end of a handover and the start of the next installation. If this
//! process is killed at any other time, the next start keeps every local file that differs from the cluster's version.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{CLUSTER_BEHIND_MESSAGE, LocalChangePolicy, REPORT_INTERVAL, Supervisor};
use crate::Error;
use crate::chunks::{ChunkCache, fetch_manifest, list_chunks};
use crate::cluster::{ClusterClient, log_message};
use crate::copy::{LocalCopy, first_log_key};
use crate::database::{has_database_header, has_hot_journal, hash_database};
use crate::files::FileReconciler;
use crate::install::{Installer, format_paths, log_pending_files};
use crate::local::{Baseline, find_process_using_databases};
use crate::manifest::{Entry, EntryKind, Manifest};
use crate::owner::Owner;
use crate::plan::{DataDirVersions, Plan, build_cluster_tree, scan_local_tree};
use crate::replicator::{ReconcileScope, Replicator};
use crate::tracker::{Tracker, TrackerError};

impl Supervisor<'_> {
    fn chunk_cache(&self) -> ChunkCache {
        ChunkCache {
            dir: self.state_dir.join("chunks"),
            app: self.app,
        }
    }

    /// Keeps the chunk cache up to date in the background, until the returned value is dropped.
    pub(super) fn start_chunk_prefetch(&self) -> Result<Arc<()>, Error> {
        let (cluster, cache, handle) = (ClusterClient::new(self.nodes)?, self.chunk_cache(), Arc::new(()));
        let weak = Arc::downgrade(&handle);
        std::thread::spawn(move || {
            let is_needed = || weak.strong_count() > 0;
            // Wait before the first download. A machine that takes over immediately needs only the chunks of the files
            // that it is missing, so prefetching all chunks would be wasted work.
            std::thread::sleep(REPORT_INTERVAL);
            while is_needed() {
                if let Err(error) = cache.refresh(&cluster, is_needed) {
                    log_message(&format!(
                        "could not prefetch the application's files from the cluster: {error}"
                    ));
                }
                std::thread::sleep(REPORT_INTERVAL);
            }
        });
        Ok(handle)
    }

    /// Loads the state and baseline that the previous supervisor saved, unless they belong to another application or to
    /// commits that the cluster has lost.
    pub(super) fn load_saved_state(&mut self) -> Result<(), Error> {
        let state = self
            .state_dir
            .read_state()
            .filter(|state| state.name == self.options.name);
        if let Some(state) = state {
            self.is_cluster_behind = self.is_cluster_behind(state.app, state.last_row)?;
            if self.is_cluster_behind {
                log_message(CLUSTER_BEHIND_MESSAGE);
            } else {
                self.previous_state = Some(state);
                self.baseline = self.state_dir.read_baseline().map_err(Error::file(&self.dir.root))?;
            }
        }
        if self.options.local_changes == LocalChangePolicy::Discard {
            self.save_baseline(self.baseline.to_unclean())?;
            if self.previous_state.is_none() {
                self.save_standby_state((first_log_key(self.app), 0));
                self.sync_state();
            }
        }
        Ok(())
    }

    pub(super) fn save_baseline(&mut self, baseline: Baseline) -> Result<(), Error> {
        self.baseline = baseline;
        self.state_dir
            .write_baseline(&self.baseline)
            .map_err(Error::file(&self.dir.root))
    }

    /// Fails if this machine could not take over with the current content of its data directory. Returns whether
    /// `--import` would replace files in the cluster.
    pub(super) fn check_data_dir(&mut self, copy: &LocalCopy) -> Result<bool, Error> {
        let (plan, _) = self.plan_takeover(copy)?;
        let root = &self.dir.root;
        let locations = self.local.keys().map(|path| root.join(path));
        let databases: Vec<PathBuf> = locations.filter(|location| has_database_header(location)).collect();
        let is_outside = |location: &&PathBuf| location.canonicalize().is_ok_and(|target| !target.starts_with(root));
        if let Some(link) = databases.iter().find(is_outside) {
            return Err(Error::Precondition(format!(
                "{} is a symbolic link, so commits to that database would not be replicated; move the database into \
                 the data directory, or skip it with --exclude",
                link.display()
            )));
        }
        if let Some(process) = find_process_using_databases(&databases) {
            return Err(Error::Precondition(format!(
                "{process} has a database in {} open, and its writes would not be replicated; stop that process first",
                root.display()
            )));
        }
        if matches!(self.baseline, Baseline::Unknown) {
            // Delete any baseline that `load_saved_state` ignored, before a new state file makes it look valid.
            self.save_baseline(Baseline::Unknown)?;
        }
        Ok(self.options.local_changes == LocalChangePolicy::Import && !plan.adopted.is_empty())
    }

    /// Compares the data directory with the cluster. Returns the plan for a takeover and the cluster's manifest, or
    /// fails if an operator must decide what to do with local changes.
    fn plan_takeover(&mut self, copy: &LocalCopy) -> Result<(Plan, Manifest), Error> {
        let (root, manifest) = (&self.dir.root, fetch_manifest(&self.cluster, self.app)?);
        let cluster = build_cluster_tree(&self.dir, &manifest, copy);
        let is_cluster_empty = cluster.len() <= 1;
        let is_first_start = is_cluster_empty && matches!(self.baseline, Baseline::Unknown) && !self.is_cluster_behind;
        let is_import = is_first_start || self.options.local_changes == LocalChangePolicy::Import;
        let is_database = |path: &Path| {
            let mut entries = cluster.get(path).into_iter().chain(self.baseline.get(path));
            is_import && path.to_str().is_some() || entries.any(|entry| entry.kind == EntryKind::Database)
        };
        self.local = scan_local_tree(&self.dir, &self.local, &is_database).map_err(Error::file(root))?;
        let versions = DataDirVersions {
            root,
            local: &self.local,
            baseline: &self.baseline,
            cluster,
            is_import,
        };
        let plan = versions.plan(copy).map_err(Error::file(root))?;
        let mut adopted = plan.adopted.iter().map(|path| root.join(path));
        let problem = if is_import && !plan.blocked.is_empty() {
            format!(
                "--import would revert files that another machine has changed since this machine stopped:{}\nto import \
                 the whole directory anyway, delete {}",
                format_paths(&plan.blocked),
                self.state_dir.join("manifest").display()
            )
        } else if !plan.blocked.is_empty() {
            format!(
                "{} has changed or deleted files that the cluster does not have:{}\nuse --import to replace the \
                 cluster's files with the local files, or --discard to move the local files into .quorlite and use the \
                 cluster's files",
                root.display(),
                format_paths(&plan.blocked)
            )
        } else if is_import && !is_cluster_empty && self.local.len() <= 1 {
            format!(
                "--import would delete all of the application's files, because {} is empty; check that the directory \
                 is mounted, or use `quorlite run remove`",
                root.display()
            )
        } else if let Some(database) = adopted.find(|location| has_hot_journal(location)) {
            format!(
                "{path} was not closed cleanly and has a hot journal; run `sqlite3 {path} .tables` to roll it back, \
                 or start the application once without `quorlite run`",
                path = database.display()
            )
        } else {
            return Ok((plan, manifest));
        };
        Err(Error::Precondition(problem))
    }

    /// Installs the cluster's files in the data directory, and stores the adopted local changes in the cluster.
    pub(super) fn synchronize_data_dir(&mut self, copy: LocalCopy) -> Result<Replicator, Error> {
        let (mut plan, mut manifest) = self.plan_takeover(&copy)?;
        let root = self.dir.root.clone();
        // Mark the baseline as unclean, so that an interrupted installation is treated like a crash. The initial import
        // skips this step, because it installs no files from the cluster.
        let is_first_run = matches!(self.baseline, Baseline::Unknown);
        if !is_first_run || plan.adopted.is_empty() {
            self.save_baseline(self.baseline.to_unclean())?;
            self.save_state(copy.last_row(), self.epoch);
            self.sync_state();
        }
        let installer = Installer {
            root: &root,
            cluster: &self.cluster,
            cache: &self.chunk_cache(),
            copy: &copy,
        };
        installer.install(&std::mem::take(&mut self.local), &mut plan)?;
        log_pending_files(&manifest, &plan.target);
        for (path, entry) in &mut manifest {
            if let Some(installed) = plan
                .target
                .get(path)
                .filter(|installed| installed.chunks == entry.chunks)
            {
                // Record the installed file's stamp, so that the first sync does not read the file again.
                entry.stamp = installed.stamp;
            }
        }
        let files = FileReconciler::new(self.dir.clone(), manifest, list_chunks(&self.cluster, self.app)?);
        let owner = Owner::new(ClusterClient::new(self.nodes)?, self.app, self.epoch, copy);
        let mut tracker = Tracker::new(owner, files.map_err(Error::file(&root))?);
        let adopted = Vec::from_iter(plan.adopted.iter().filter(|path| path.parent().is_some()));
        if !adopted.is_empty() && (is_first_run || self.options.local_changes == LocalChangePolicy::Import) {
            tracker.owner.set_importing(true).map_err(TrackerError::from)?;
        }
        tracker.reconcile_databases(
            plan.adopted
                .iter()
                .filter_map(|path| path.to_str())
                .map(Into::into)
                .collect(),
        )?;
        let replicator = Replicator::new(self.dir.clone(), tracker, ClusterClient::new(self.nodes)?);
        replicator.reconcile(ReconcileScope::Stopped)?;
        replicator.with_tracker(|tracker| Ok(tracker.owner.set_importing(false)?))?;
        if !adopted.is_empty() {
            log_message(&format!(
                "imported local changes into the cluster:{}",
                format_paths(&adopted)
            ));
        }
        let (last_key, entries) = replicator.snapshot()?;
        self.save_baseline(Baseline::Unclean(entries))?;
        self.save_state((last_key, self.epoch), self.epoch);
        self.sync_state();
        Ok(replicator)
    }

    /// Stores the stopped application's remaining changes in the cluster, and then releases ownership so that another
    /// machine can take over.
    pub(super) fn hand_over(&mut self, replicator: &Replicator) -> Result<(), Error> {
        let root = self.dir.root.clone();
        // This also stores changes that another program made to a database after the application's last commit.
        replicator.with_tracker(|tracker| {
            let databases = tracker
                .stored_databases()
                .filter(|path| !has_hot_journal(&root.join(path)));
            tracker.reconcile_databases(databases.cloned().collect())
        })?;
        replicator.reconcile(ReconcileScope::Stopped)?;
        let (last_key, mut entries) = replicator.snapshot()?;
        self.release_ownership();
        self.save_state((last_key, self.epoch), self.epoch);
        self.sync_state();
        entries.retain(|path, _| !self.dir.is_excluded(path));
        for (path, Entry { kind, chunks, .. }) in &mut entries {
            if *kind == EntryKind::Database {
                *chunks = hash_database(&root.join(path)).map_err(Error::file(&root.join(path)))?;
            }
        }
        self.save_baseline(Baseline::Clean(entries))
    }
}
