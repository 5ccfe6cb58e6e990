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
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use auth::Permission;
use protocol::entry::LoadFormat;
use protocol::request::{ReadLevel, ReplyOutcome, WriteReply};
use sqlite::QueryCancelToken;
use store::Node;
use store::node::ReadRequest;
use tokio::runtime::Handle;

pub use sqlite::transfer::table_restore::{ForeignKeyViolations, TableChange, TableRestorePlan};

use crate::backup_storage::{
    ArchiveRehearsal, BackupCatalog, BackupRequests, ListedBackup, Progress, RecoveredDatabase, RecoveryOptions, Stage,
};
use crate::body::CancelOnDrop;
use crate::caller::{Caller, NonLeaderPolicy, authorize};
use crate::error::{Error, FailureKind, RouteError};
use crate::message::{OperationMessage, TakeBackupRequest};
use crate::operation::{Operation, Policy, Resend};
use crate::service::{Backend, Service};
use crate::transfer::{LoadUpload, reserve_backup_memory};

#[cfg(test)]
mod tests;

/// Maximum number of bytes of a restore that one log entry carries.
const LOAD_CHUNK_BYTES: u64 = 128 * 1024;

/// Stands for "no timeout" while a follower waits for the leader's backup, whose duration depends on the size of the
/// database. The upload has its own timeouts, and the follower notices if the leader fails.
const BACKUP_WAIT_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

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

impl Service {
    /// Sets the catalog through which this service accesses automatic backups. Later calls are ignored.
    pub fn set_backup_catalog(&self, catalog: Box<dyn BackupCatalog>) {
        self.0.backup_catalog.set(catalog).ok();
    }

    /// Returns the requests that [`Self::take_backup`] submits to the uploader.
    pub fn backup_requests(&self) -> &BackupRequests {
        &self.0.backup_requests
    }

    /// Returns the stored backups.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if automatic backups are not configured on this node.
    pub fn backup_catalog(&self) -> Result<&dyn BackupCatalog, Error> {
        let reason = "automatic backups are not enabled; start the nodes with -auto-backup";
        let catalog = self.0.backup_catalog.get();
        Ok(&**catalog.ok_or_else(|| Error::new(FailureKind::Rejected, reason))?)
    }

    /// Makes the leader upload an automatic backup now, even if nothing has changed. Returns the backup's log index, or
    /// `None` if the database has never been written to.
    pub async fn take_backup(&self, caller: &Caller, progress: &Progress) -> Result<Option<u64>, Error> {
        self.wait_and_check_leadership(caller).await?;
        let caller = Caller {
            timeout: BACKUP_WAIT_MAX,
            ..caller.clone()
        };
        let mut taken = std::pin::pin!(self.authorize_and_run(&caller, TakeBackupRequest {}));
        loop {
            let bytes = self
                .auto_backup()
                .current_state()
                .and_then(|state| state.uploaded_bytes);
            progress.set(Stage::Uploading { bytes });
            if let Ok(served) = tokio::time::timeout(Duration::from_secs(1), &mut taken).await {
                return Ok(Some(served?.response).filter(|index| *index > 0));
            }
        }
    }

    /// Returns the backup called `name`, or the default backup if `name` is `None`.
    pub async fn find_backup(&self, caller: &Caller, name: Option<&str>) -> Result<ListedBackup, Error> {
        authorize(caller, Permission::Backup)?;
        let catalog = self.backup_catalog()?;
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
            let backups = self.backup_catalog()?.list().await?.backups;
            plan.backup = backups.into_iter().rfind(ListedBackup::is_trusted_ancestor);
            plan.replays_archive = self.require_log_archive().is_ok() && !self.revision().await?.is_pristine;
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
            report.archive = match self.require_log_archive()?.rehearse(progress).await {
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
            let downloaded = self.backup_catalog()?.download(backup, progress).await?;
            progress.set(Stage::Checking);
            Ok::<(), Error>(validate_database_file(&self.backend()?.node, downloaded.path.clone()).await?)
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
            let downloaded = self.backup_catalog()?.download(backup, progress).await?;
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
        self.audit(caller, &format!("restore backup {}", backup.name), &result);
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
        self.audit(caller, &action, &result);
        result
    }

    async fn run_table_restore(
        &self,
        caller: &Caller,
        request: &TableRestoreRequest,
        progress: &Progress,
    ) -> Result<TableRestoreReport, Error> {
        let node = self.backend()?.node.clone();
        let archive = self.require_log_archive()?;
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
        self.check_disk_space(total_bytes)?;
        // The client does not resend a restore, so this node must follow a leader change itself.
        let caller = Caller {
            non_leader_policy: NonLeaderPolicy::Forward,
            ..caller.clone()
        };
        let file = Arc::new(file);
        let mut bytes = 0;
        let mut guard = CancelLoadOnDrop(None);
        let load = guard.0.insert(self.begin_load(&caller).await?);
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

impl Operation for TakeBackupRequest {
    type Response = u64;

    fn policy(&self) -> Policy {
        Policy {
            is_read: true,
            ..Policy::new("backup", Permission::Snapshot, Resend::Always)
        }
    }

    async fn run(&mut self, service: &Service, backend: &Backend, caller: &Caller) -> Result<u64, RouteError> {
        let node = backend.require_leader()?;
        service.backup_catalog()?;
        // A new leader may not have applied all acknowledged writes yet.
        let confirmed = node
            .reader()
            .confirm_read(ReadRequest::new(ReadLevel::Linearizable, caller.timeout));
        confirmed.await.map_err(Error::from)?;
        Ok(service.backup_requests().submit().await?)
    }

    fn take_message(&mut self) -> OperationMessage {
        OperationMessage::TakeBackup(*self)
    }

    fn audit_description(&self) -> Option<String> {
        Some("take an automatic backup".to_owned())
    }
}

/// Runs the checks that precede a load on the SQLite file at `path`. Dropping the future cancels them.
pub async fn validate_database_file(node: &Node, path: PathBuf) -> Result<(), store::Error> {
    let cancel = CancelOnDrop(QueryCancelToken::new());
    node.loader().validate_database_file(path, cancel.0.clone()).await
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
