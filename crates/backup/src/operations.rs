//! The recovery tasks of an operator: taking, listing, verifying and restoring automatic backups, and restoring tables
//! to a point in time.
//!
//! Only the leader takes a backup. Every other task runs on the node that received the request. A restore prepares a
//! file on that node, and then imports the file through the log like an upload to `/db/load`, so it is atomic.
//!
//! A task reports its [`Progress`] while it runs. Dropping its future cancels it, unless the final entry of a restore
//! has already been sent to the leader.

use std::fs::File;
use std::io::Read as _;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use protocol::entry::LoadFormat;
use protocol::request::{ReadLevel, ReplyOutcome, WriteReply};
use service::backup_requests::AUTO_BACKUPS_OFF_MESSAGE;
use service::message::BackupRequest;
use service::transfer::{BackupOrigin, check_disk_space, reserve_backup_memory, stream_backup_of};
use service::{
    Caller, CancelOnDrop, Error, FailureKind, LoadUpload, NonLeaderPolicy, Permission, ResponseBody, Service, audit,
    authorize,
};
use sqlite::QueryCancelToken;
use sqlite::transfer::table_restore::TableRestorePlan;
use store::node::ReadRequest;
use store::node::backup::{BackupKind, BackupSnapshot};
use tokio::runtime::Handle;

use crate::archive::PastStateBuilder;
use crate::catalog::StoredBackups;
use crate::config::AutoBackup;
use crate::local_database::validate_database_file;
use crate::reports::{
    ArchiveFilter, ArchiveListing, ArchiveRehearsal, ListedBackup, Progress, RecoveredDatabase, RecoveryOptions, Stage,
};
use crate::status::BackupStatus;

#[cfg(test)]
mod tests;

/// Maximum number of bytes of a restore that one log entry carries.
const LOAD_CHUNK_BYTES: u64 = 128 * 1024;

/// The tables to restore, and the point in time.
#[derive(Clone, Debug)]
pub struct TableRestoreRequest {
    /// The names of the tables.
    pub tables: Vec<String>,
    /// A timestamp or a log index.
    pub at: String,
    /// Whether to only report what would change.
    pub is_preview: bool,
    /// Which history to follow, and what to trust.
    pub options: RecoveryOptions,
}

/// What a restore drill restores.
#[derive(Clone, Debug)]
pub struct DrillPlan {
    /// The backup, or `None` if only the log archive exists so far.
    pub backup: Option<ListedBackup>,
    /// Whether to replay the log archive too.
    pub replays_archive: bool,
}

/// The result of a restore drill.
#[derive(Clone, Debug, Default)]
pub struct DrillReport {
    /// Why the backup cannot be restored, if it cannot.
    pub backup_problem: Option<String>,
    /// How far the log archive was replayed, or why it cannot be restored. `None` if it was not replayed.
    pub archive: Option<Result<ArchiveRehearsal, String>>,
    /// How long the drill took.
    pub duration: Duration,
}

/// The result of a table restore or its preview.
#[derive(Clone, Debug)]
pub struct TableRestoreReport {
    /// The last log entry that the past state includes.
    pub past_index: u64,
    /// The time of the last write that the past state includes.
    pub past_time: SystemTime,
    /// What the restore changes.
    pub plan: TableRestorePlan,
    /// The log index of the restore, or `None` for a preview.
    pub index: Option<u64>,
}

/// The automatic backups and the log archive of a running node. Cheap to clone.
#[derive(Clone)]
pub struct Backups {
    service: Service,
    status: BackupStatus,
    catalog: Option<Arc<StoredBackups>>,
    log_archive: Option<Arc<PastStateBuilder>>,
}

impl Backups {
    /// Creates the handle for the node of `service`. `config` is `None` if the node has no `-auto-backup` flag, in
    /// which case every task is rejected.
    pub fn new(config: Option<&AutoBackup>, service: Service) -> Self {
        let node = service.node();
        let archived = config.filter(|config| config.archive_delay.is_some());
        Self {
            status: BackupStatus::default(),
            catalog: config.map(|config| Arc::new(StoredBackups::new(config, node.clone()))),
            log_archive: archived.map(|config| Arc::new(PastStateBuilder::new(config, node.clone()))),
            service,
        }
    }

    /// Returns the status that the uploader and the archiver update.
    pub fn status(&self) -> &BackupStatus {
        &self.status
    }

    /// Returns the stored backups.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if automatic backups are not configured on this node.
    pub fn catalog(&self) -> Result<&StoredBackups, Error> {
        let catalog = self.catalog.as_deref();
        catalog.ok_or_else(|| Error::new(FailureKind::Rejected, AUTO_BACKUPS_OFF_MESSAGE))
    }

    /// Returns the log archive, or fails with [`FailureKind::Rejected`] if archiving is not enabled.
    pub fn log_archive(&self) -> Result<&PastStateBuilder, Error> {
        let reason = "log archiving is not enabled; start the nodes with -auto-backup and set \"continuous\": true in \
             the backup configuration file";
        let archive = self.log_archive.as_deref();
        archive.ok_or_else(|| Error::new(FailureKind::Rejected, reason))
    }

    /// Makes the leader upload an automatic backup now, even if nothing has changed. Returns the backup's log index, or
    /// `None` if the database has never been written to.
    pub async fn take_backup(&self, caller: &Caller, progress: &Progress) -> Result<Option<u64>, Error> {
        let mut taken = std::pin::pin!(self.service.take_backup(caller));
        loop {
            let bytes = self.status.current_state().and_then(|state| state.uploaded_bytes);
            progress.set(Stage::Uploading { bytes });
            if let Ok(index) = tokio::time::timeout(Duration::from_secs(1), &mut taken).await {
                return index;
            }
        }
    }

    /// Starts a point-in-time backup. `at` is a timestamp or a log index. Returns as soon as the first bytes are ready.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if there is no log archive, or if the archive does not go back as far as `at`.
    pub async fn point_in_time_backup(
        &self,
        caller: &Caller,
        backup: BackupRequest,
        at: &str,
        options: &RecoveryOptions,
    ) -> Result<ResponseBody, Error> {
        authorize(caller, Permission::Backup)?;
        let result = async {
            let state = self.log_archive()?.build(at, options, &Progress::default()).await?;
            Ok(stream_backup_of(state, &backup).await?.body)
        };
        let result = result.await;
        audit(self.service.access(), caller, "take a point-in-time backup", &result);
        result
    }

    /// Lists entries in the log archive, with their statements and timestamps. Returns the same errors as
    /// [`Self::point_in_time_backup`].
    pub async fn list_archived_entries(
        &self,
        caller: &Caller,
        filter: ArchiveFilter<'_>,
    ) -> Result<ArchiveListing, Error> {
        authorize(caller, Permission::Backup)?;
        self.log_archive()?.list(filter).await
    }

    /// Returns the backup called `name`, or the default backup if `name` is `None`.
    pub async fn find_backup(&self, caller: &Caller, name: Option<&str>) -> Result<ListedBackup, Error> {
        authorize(caller, Permission::Backup)?;
        let catalog = self.catalog()?;
        let listing = catalog.list().await?;
        let reject = |reason| Error::new(FailureKind::Rejected, reason);
        let name = match name {
            Some(name) => name.to_owned(),
            None => listing.default.map_err(reject)?,
        };
        let found = listing.backups.into_iter().find(|backup| backup.name == name);
        found.ok_or_else(|| reject(format!("there is no backup called {name:?} at {}", catalog.describe())))
    }

    /// Plans a restore drill of the backup called `name`. Without a name, the drill covers the latest backup of this
    /// database and the log archive.
    pub async fn plan_drill(&self, caller: &Caller, name: Option<&str>) -> Result<DrillPlan, Error> {
        authorize(caller, Permission::Backup)?;
        let mut plan = DrillPlan {
            backup: None,
            replays_archive: false,
        };
        if name.is_none() {
            let backups = self.catalog()?.list().await?.backups;
            plan.backup = backups.into_iter().rfind(ListedBackup::is_trusted_ancestor);
            plan.replays_archive =
                self.log_archive().is_ok() && !self.service.node().backups().fetch_revision().await?.is_pristine;
        }
        if plan.backup.is_none() && !plan.replays_archive {
            plan.backup = Some(self.find_backup(caller, name).await?);
        }
        Ok(plan)
    }

    /// Restores what `plan` lists in a temporary directory, and checks the results.
    pub async fn run_drill(
        &self,
        caller: &Caller,
        plan: &DrillPlan,
        progress: &Progress,
    ) -> Result<DrillReport, Error> {
        authorize(caller, Permission::Backup)?;
        let started = Instant::now();
        let mut report = DrillReport::default();
        if let Some(backup) = &plan.backup {
            report.backup_problem = self.verify_backup(backup, progress).await?;
        }
        if plan.replays_archive {
            report.archive = match self.log_archive()?.rehearse(progress).await {
                Ok(rehearsal) => Some(Ok(rehearsal)),
                Err(error) if error.kind() == FailureKind::InvalidDatabase => Some(Err(error.message)),
                Err(error) => return Err(to_failed_error(error)),
            };
        }
        report.duration = started.elapsed();
        Ok(report)
    }

    /// Downloads `backup`, and runs the checks that precede a restore. Returns the reason if it cannot be restored.
    async fn verify_backup(&self, backup: &ListedBackup, progress: &Progress) -> Result<Option<String>, Error> {
        let result = async {
            let downloaded = self.catalog()?.download(backup, progress).await?;
            progress.set(Stage::Checking);
            Ok::<(), Error>(validate_database_file(self.service.node(), downloaded.path.clone()).await?)
        };
        match result.await {
            Ok(()) => Ok(None),
            Err(error) if error.kind() == FailureKind::InvalidDatabase => Ok(Some(error.message)),
            Err(error) => Err(to_failed_error(error)),
        }
    }

    /// Replaces the database with `backup`, and returns the log index of the restore.
    ///
    /// # Errors
    ///
    /// The database is unchanged, unless the error is [`FailureKind::Unknown`].
    pub async fn restore_backup(
        &self,
        caller: &Caller,
        backup: &ListedBackup,
        progress: &Progress,
    ) -> Result<u64, Error> {
        authorize(caller, Permission::Backup)?;
        authorize(caller, Permission::Load)?;
        let result = async {
            let downloaded = self.catalog()?.download(backup, progress).await?;
            // Without timestamps in the names, a new backup may have replaced this backup since it was listed.
            if !self
                .find_backup(caller, Some(&backup.name))
                .await?
                .is_same_object(backup)
            {
                return Err(backup.to_replaced_error());
            }
            let file = File::open(&downloaded.path).map_err(to_read_error)?;
            self.load_file(caller, file, LoadFormat::File, progress).await
        };
        let result = result.await;
        audit(
            self.service.access(),
            caller,
            &format!("restore backup {}", backup.name),
            &result,
        );
        result
    }

    /// Restores tables to their state at a point in time, or previews that restore. See
    /// [`sqlite::transfer::table_restore`] for the guarantees.
    ///
    /// # Errors
    ///
    /// The database is unchanged, unless the error is [`FailureKind::Unknown`].
    pub async fn restore_tables(
        &self,
        caller: &Caller,
        request: &TableRestoreRequest,
        progress: &Progress,
    ) -> Result<TableRestoreReport, Error> {
        authorize(caller, Permission::Backup)?;
        if request.is_preview {
            return self.run_table_restore(caller, request, progress).await;
        }
        authorize(caller, Permission::Load)?;
        let result = self.run_table_restore(caller, request, progress).await;
        let action = format!("restore tables {} to {}", request.tables.join(", "), request.at);
        audit(self.service.access(), caller, &action, &result);
        result
    }

    async fn run_table_restore(
        &self,
        caller: &Caller,
        request: &TableRestoreRequest,
        progress: &Progress,
    ) -> Result<TableRestoreReport, Error> {
        let node = self.service.node().clone();
        let archive = self.log_archive()?;
        let past = archive.build(&request.at, &request.options, progress).await?;
        let revision = past.replay.revision();
        progress.set(Stage::Comparing);
        let confirmed = node
            .reader()
            .confirm_read(ReadRequest::new(ReadLevel::Linearizable, caller.timeout));
        confirmed.await.map_err(|error| to_failed_error(error.into()))?;
        let memory = reserve_backup_memory()?;
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let token = cancel.0.clone();
        let tables = request.tables.clone();
        let is_preview = request.is_preview;
        let prepared = run_blocking(move || {
            // Move all of `past`, so that its directory is removed on this thread, and only afterward.
            let past: RecoveredDatabase = past;
            let _memory = memory;
            let restore = node.archive().prepare_table_restore(&past.replay, &tables, &token)?;
            let script = (!is_preview).then(|| restore.write_script(&past.replay, &token));
            Ok((restore.plan().clone(), script.transpose()?))
        });
        let (plan, script) = prepared.await.map_err(|error| match error.kind() {
            FailureKind::NoSuchTable => {
                let hint = format!(
                    "only ordinary tables that existed at entry {} can be restored",
                    revision.index
                );
                Error::new(FailureKind::NoSuchTable, format!("{error}; {hint}"))
            }
            _ => to_failed_error(error),
        })?;
        let index = match script {
            Some(script) => {
                let file = script.try_clone().map_err(to_read_error)?;
                Some(self.load_file(caller, file, LoadFormat::Tables, progress).await?)
            }
            None => None,
        };
        Ok(TableRestoreReport {
            past_index: revision.index,
            past_time: SystemTime::UNIX_EPOCH + Duration::from_micros(revision.clock_us.max(0).unsigned_abs()),
            plan,
            index,
        })
    }

    /// Imports `file` through the log, and returns the index of the final entry.
    async fn load_file(
        &self,
        caller: &Caller,
        file: File,
        form: LoadFormat,
        progress: &Progress,
    ) -> Result<u64, Error> {
        let total_bytes = file.metadata().map_err(to_read_error)?.len();
        check_disk_space(self.service.node(), total_bytes)?;
        // The client does not resend a restore, so this node must follow a leader change itself.
        let caller = Caller {
            non_leader_policy: NonLeaderPolicy::Forward,
            ..caller.clone()
        };
        let file = Arc::new(file);
        let mut bytes = 0;
        let mut guard = CancelLoadOnDrop(None);
        let load = guard.0.insert(self.service.begin_load(&caller).await?);
        load.expected_bytes = total_bytes;
        while bytes < total_bytes {
            progress.set(Stage::Replicating { bytes, total_bytes });
            let file = Arc::clone(&file);
            let length = LOAD_CHUNK_BYTES.min(total_bytes - bytes);
            let chunk = run_blocking(move || {
                let mut chunk = vec![0; length as usize];
                (&*file).read_exact(&mut chunk).map(|()| chunk).map_err(to_read_error)
            });
            load.append_chunk(chunk.await?.into()).await.map_err(to_failed_error)?;
            bytes += length;
        }
        progress.set(Stage::Applying);
        let timeout = load.default_finish_timeout();
        let load = guard.0.take().ok_or(FailureKind::Failed)?;
        // Run the final entry in its own task. If it were abandoned during validation, the chunks would stay on every
        // node.
        let finished = tokio::spawn(load.finish(form, None, timeout)).await;
        let reply = finished
            .map_err(|error| Error::new(FailureKind::Unknown, error.to_string()))??
            .response;
        check_load_reply(&reply).map(|()| reply.index)
    }
}

impl BackupOrigin for RecoveredDatabase {
    fn begin(&self, kind: &BackupKind, cancel: &QueryCancelToken) -> Result<BackupSnapshot, sqlite::Error> {
        self.replay.begin_backup(kind, cancel)
    }
}

/// Returns an error unless `reply` shows that a load took effect.
fn check_load_reply(reply: &WriteReply) -> Result<(), Error> {
    let statement_error = match (&reply.error, reply.outcome()) {
        (None, _) => reply.outcomes.iter().find_map(|outcome| outcome.error()),
        (Some(failure), ReplyOutcome::Summarized) => failure
            .summary
            .as_ref()
            .and_then(|summary| summary.first_error.as_ref()),
        // This reply describes a retry. An earlier attempt may have been committed.
        (Some(failure), ReplyOutcome::Evicted | ReplyOutcome::KeyExpired) => {
            return Err(Error::new(FailureKind::Unknown, &failure.message));
        }
        (Some(failure), ReplyOutcome::Complete | ReplyOutcome::Aborted | ReplyOutcome::KeyReused) => {
            return Err(Error::new(FailureKind::Rejected, &failure.message));
        }
    };
    statement_error.map_or(Ok(()), |error| Err(error.clone().into()))
}

/// Discards the chunks of an unfinished load, which would otherwise use disk space and block base backups.
struct CancelLoadOnDrop(Option<LoadUpload>);

impl Drop for CancelLoadOnDrop {
    fn drop(&mut self) {
        if let (Some(load), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(load.cancel());
        }
    }
}

async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    let result = tokio::task::spawn_blocking(work).await;
    result.map_err(|error| Error::new(FailureKind::Failed, error.to_string()))?
}

/// Marks an error that precedes the final entry of a restore, so that it is not reported as an unknown outcome.
fn to_failed_error(error: Error) -> Error {
    Error::new(FailureKind::Failed, error.to_string())
}

fn to_read_error(error: std::io::Error) -> Error {
    Error::new(
        FailureKind::Failed,
        format!("could not read the data to restore: {error}"),
    )
}
