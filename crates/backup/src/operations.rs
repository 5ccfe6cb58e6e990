//! The recovery tasks of an operator on a running node: taking, listing, searching, verifying and restoring backups, and
//! retiring histories.
//!
//! Only the leader takes a backup. Every other task runs on the node that received the request. A restore prepares a
//! file on that node, and then imports the file through the log like an upload to `/db/load`, so it is atomic.
//!
//! A task reports its [`Progress`] while it runs. Dropping its future cancels it, unless the final entry of a restore
//! has already been sent to the leader.

use std::fs::File;
use std::io::Read as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use protocol::entry::LoadFormat;
use protocol::request::{ReadLevel, ReplyOutcome, WriteReply};
use service::backup_requests::AUTO_BACKUPS_OFF_MESSAGE;
use service::message::{BackupPurpose, BackupRequest, TakeBackupRequest};
use service::transfer::{BackupOrigin, check_disk_space, describe_user, reserve_backup_memory, stream_backup_of};
use service::{
    Caller, CancelOnDrop, Error, FailureKind, LoadUpload, NonLeaderPolicy, Permission, ResponseBody, Service, audit,
    authorize,
};
use sqlite::QueryCancelToken;
use sqlite::transfer::table_restore::TableRestorePlan;
use store::events::{Event, EventKind};
use store::history::RestoreRecord;
use store::node::ReadRequest;
use store::node::archive::ArchiveReplay;
use store::node::backup::{self, BackupSnapshot};
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, SemaphorePermit};
use tracing::warn;

use crate::config::AutoBackup;
use crate::error::{self, RejectionReason};
use crate::executor::{Reader, RestoreDetails};
use crate::heads::{self, Selector};
use crate::listing::{format_id, summarize_plan};
use crate::local_database::{create_scratch_dir, database_bytes, validate_database_file};
use crate::names::{Backup, BackupKind, Record};
use crate::planner::log::Access;
use crate::planner::{Plan, Planner};
use crate::reports::{
    DrillReport, Listing, PlanSummary, Progress, RestorePoint, RestoreReport, RestoreRequest, SearchReport,
    SearchRequest, Stage,
};
use crate::search::search;
use crate::status::BackupStatus;
use crate::timestamp::now_us;

#[cfg(test)]
mod tests;

/// Maximum number of bytes of a restore that one log entry carries.
const LOAD_CHUNK_BYTES: u64 = 128 * 1024;

/// Estimated peak disk space that a restore needs on a running node, as a multiple of the database size.
const DISK_SPACE_FACTOR: u64 = 3;

/// How long an operation waits for the leader to confirm a read, or to handle a notice.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(3);

/// How long an operation waits for the latest writes to be archived, unless archiving is failing. Without the wait, a
/// search right after an accidental write would not find that write.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(15);

const ARCHIVE_POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The tables to restore, and the point in time.
#[derive(Clone, Debug)]
pub struct TableRestoreRequest {
    /// The names of the tables.
    pub tables: Vec<String>,
    /// If not empty, the tables are left alone, and copies with this suffix are created.
    pub suffix: String,
    /// The past state.
    pub state: RestoreRequest,
    /// Whether to only report what would change.
    pub is_preview: bool,
}

/// The result of a table restore or its preview.
#[derive(Clone, Debug)]
pub struct TableRestoreReport {
    /// The past state.
    pub point: RestorePoint,
    /// What the restore changes.
    pub plan: TableRestorePlan,
    /// The log index of the restore, or `None` for a preview.
    pub index: Option<u64>,
}

/// The backup repository of a running node. Cheap to clone.
#[derive(Clone)]
pub struct Backups {
    service: Service,
    status: BackupStatus,
    config: Option<AutoBackup>,
    /// Allows only one restore at a time, because each needs a CPU core and disk space for the whole database.
    restore_lock: Arc<Semaphore>,
    /// Allows only one search at a time, because each keeps log segments in memory.
    search_lock: Arc<Semaphore>,
}

/// A database rebuilt as of a past point in time.
struct RecoveredDatabase {
    replay: ArchiveReplay,
    /// The database's directory, which is removed when dropped.
    _dir: TempDir,
}

impl Backups {
    /// Creates the handle for the node of `service`. `config` is `None` if the node has no `-auto-backup` flag, in
    /// which case every task is rejected.
    pub fn new(config: Option<&AutoBackup>, service: Service) -> Self {
        Self {
            service,
            status: BackupStatus::default(),
            config: config.cloned(),
            restore_lock: Arc::new(Semaphore::new(1)),
            search_lock: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns the status that the scheduler updates.
    pub fn status(&self) -> &BackupStatus {
        &self.status
    }

    /// Returns the node's configuration, if `caller` may read backups.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if automatic backups are not configured on this node.
    pub fn check_access(&self, caller: &Caller) -> Result<&AutoBackup, Error> {
        authorize(caller, Permission::Backup)?;
        self.check_enabled()
    }

    /// Like [`Self::check_access`], without the permission check.
    pub fn check_enabled(&self) -> Result<&AutoBackup, Error> {
        let config = self.config.as_ref();
        config.ok_or_else(|| Error::new(FailureKind::Rejected, AUTO_BACKUPS_OFF_MESSAGE))
    }

    /// Reads the catalog together with this node's position. If `history` is empty, `default` selects the history.
    async fn open(&self, caller: &Caller, history: &str, default: Selector) -> Result<Reader<'_>, Error> {
        let config = self.check_access(caller)?;
        let selector = Selector::parse(history, default).map_err(error::Error::Invalid)?;
        let node = self.service.node();
        // Without a quorum, the stored states can still be read. The present is then merely unknown.
        let time_us = now_us();
        let request = ReadRequest::new(ReadLevel::Linearizable, LEADER_WAIT_MAX);
        let confirmed = tokio::time::timeout(LEADER_WAIT_MAX, node.reader().confirm_read(request)).await;
        let confirmed_us = if matches!(confirmed, Ok(Ok(_))) { time_us } else { 0 };
        let mut revision = node.backups().fetch_revision().await?;
        let deadline = Instant::now() + config.archive_delay.map_or(Duration::ZERO, |_| ARCHIVE_WAIT_MAX);
        loop {
            let reader = Reader::open(&config.repository, Some((revision.clone(), confirmed_us)), selector).await?;
            let own = Planner::for_own_history(&reader.catalog, Access::default());
            let is_complete = revision.is_pristine || own.is_some_and(|own| own.has_latest_write());
            let archive = self.status.current_state().and_then(|state| state.archive);
            if is_complete || Instant::now() >= deadline || archive.is_some_and(|archive| archive.error.is_some()) {
                return Ok(reader);
            }
            tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
            // The leader may have begun a timeline in the meantime.
            revision.lineage = node.backups().fetch_revision().await?.lineage;
        }
    }

    /// Waits until no other restore is running, and creates a directory for the next one.
    async fn reserve_dir(&self, plan: &Plan) -> Result<(SemaphorePermit<'_>, TempDir), Error> {
        let node = self.service.node();
        let permit = self.restore_lock.acquire().await.map_err(|_| error::Error::Stopped)?;
        // The size after decompression is unknown, so assume that it is similar to the size of the current database.
        let copies = if plan.legs.is_empty() { 1 } else { DISK_SPACE_FACTOR };
        check_disk_space(node, copies.saturating_mul(database_bytes(node).max(plan.backup.bytes)))?;
        Ok((permit, create_scratch_dir(node)?))
    }

    /// Makes the leader upload an automatic backup now, even if nothing has changed. Returns the backup's log index, or
    /// `None` if the database has never been written to.
    pub async fn take_backup(&self, caller: &Caller, progress: &Progress) -> Result<Option<u64>, Error> {
        self.request_backup(caller, BackupPurpose::Requested, String::new(), progress)
            .await
    }

    async fn request_backup(
        &self,
        caller: &Caller,
        purpose: BackupPurpose,
        reason: String,
        progress: &Progress,
    ) -> Result<Option<u64>, Error> {
        let caller = forward_to_leader(caller);
        let purpose = purpose.into();
        let mut taken = std::pin::pin!(self.service.take_backup(&caller, TakeBackupRequest { purpose, reason }));
        loop {
            let bytes = self.status.current_state().and_then(|state| state.uploaded_bytes);
            progress.set(Stage::Uploading { bytes });
            if let Ok(index) = tokio::time::timeout(Duration::from_secs(1), &mut taken).await {
                return index;
            }
        }
    }

    /// Lists what can be restored.
    pub async fn list(&self, caller: &Caller) -> Result<Listing, Error> {
        Ok(self.open(caller, "", Selector::Only).await?.list())
    }

    /// Retires the history with the ID `history`, so that it is no longer a head.
    pub async fn retire(&self, caller: &Caller, history: &str) -> Result<(), Error> {
        authorize(caller, Permission::Load)?;
        let result = async {
            let reader = self.open(caller, "", Selector::Only).await?;
            let ends = heads::list_ends(&reader.catalog);
            // A cluster ID could select the history that has continued that cluster, so only the exact ID is accepted.
            let Some(end) = ends.iter().find(|end| format_id(end.id) == history) else {
                let reason = format!("there is no history with the ID {history:?}; quorlite backup list shows the IDs");
                return Err(Error::new(FailureKind::Rejected, reason));
            };
            if end.is_own {
                let reason = "this is the cluster's own history; to replace it, restore another history";
                return Err(Error::new(FailureKind::Rejected, reason));
            }
            if end.retired_us.is_none() {
                let time_us = now_us();
                for end in heads::list_retirements(&reader.catalog, &ends, end) {
                    reader
                        .repository
                        .put_record(&Record::Retirement { end, time_us })
                        .await?;
                }
            }
            let event = Event::info(EventKind::Backup, format!("history {history} was retired"));
            self.service
                .node()
                .events()
                .record(event.with_detail(format!("by {}", describe_user(caller))));
            self.notify_leader(caller, BackupPurpose::Refresh, String::new()).await;
            Ok(())
        };
        let result = result.await;
        audit(
            self.service.access(),
            caller,
            &format!("retire history {history}"),
            &result,
        );
        result
    }

    async fn notify_leader(&self, caller: &Caller, purpose: BackupPurpose, reason: String) {
        let backups = self.clone();
        let caller = caller.clone();
        let notice = tokio::spawn(async move {
            if let Err(error) = backups
                .request_backup(&caller, purpose, reason, &Progress::default())
                .await
            {
                warn!(%error, "could not notify the leader's backup scheduler");
            }
        });
        // A leader that is uploading a backup handles the notice afterward.
        tokio::time::timeout(LEADER_WAIT_MAX, notice).await.ok();
    }

    /// Searches the writes in the log archive.
    pub async fn search(
        &self,
        caller: &Caller,
        request: &SearchRequest,
        progress: &Progress,
    ) -> Result<SearchReport, Error> {
        if self.check_access(caller)?.archive_delay.is_none() && request.history.is_empty() {
            let reason = "log archiving is not enabled; start the nodes with -auto-backup and set \"continuous\": true \
                 in the backup configuration file";
            return Err(Error::new(FailureKind::Rejected, reason));
        }
        let _permit = self.search_lock.acquire().await.map_err(|_| error::Error::Stopped)?;
        let mut reader = self.open(caller, &request.history, Selector::Own).await?;
        Ok(search(&mut reader, request, progress).await?)
    }

    /// Rebuilds a past state. The live database is not affected.
    async fn recover(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        progress: &Progress,
    ) -> Result<(RecoveredDatabase, RestoreDetails), Error> {
        let request = &request.resolve_time();
        let mut reader = self.open(caller, &request.history, Selector::Own).await?;
        let plan = reader.plan(request, Selector::Own)?;
        let (_permit, dir) = self.reserve_dir(&plan).await?;
        let extensions = self.service.node().storage().extensions();
        let restored = reader
            .execute(plan, &reader.access(request), dir.path(), extensions, progress)
            .await?;
        let details = restored.details.clone();
        let replay = restored.into_replay().await?;
        Ok((RecoveredDatabase { replay, _dir: dir }, details))
    }

    /// Starts a backup of a past state. Returns as soon as the first bytes are ready.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if that state cannot be restored.
    pub async fn point_in_time_backup(
        &self,
        caller: &Caller,
        backup: BackupRequest,
        request: &RestoreRequest,
    ) -> Result<ResponseBody, Error> {
        let result = async {
            let (past, _) = self.recover(caller, request, &Progress::default()).await?;
            Ok(stream_backup_of(past, &backup).await?.body)
        };
        let result = result.await;
        audit(self.service.access(), caller, "take a point-in-time backup", &result);
        result
    }

    /// Restores the requested state in a temporary directory, and checks the result. If the cluster's own newest state
    /// fails the drill, the leader takes an extra backup.
    ///
    /// # Errors
    ///
    /// Fails if the drill says nothing about the repository, e.g. because this node has no secret key.
    pub async fn run_drill(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        progress: &Progress,
    ) -> Result<DrillReport, Error> {
        let started = Instant::now();
        let mut reader = self.open(caller, &request.history, Selector::Only).await?;
        let selector = Selector::parse(&request.history, Selector::Only).map_err(error::Error::Invalid)?;
        let selected = heads::select(&reader.catalog, &heads::list_ends(&reader.catalog), selector);
        let newest = reader.plan(&RestoreRequest::default(), Selector::Own).ok();
        let is_newest = request.name.is_empty()
            || newest.is_some_and(|newest| reader.catalog.find_backup(&request.name) == Some(&newest.backup));
        let is_own_newest = is_newest && selected.is_ok_and(|end| end.is_own);
        let mut report = DrillReport::default();
        let problem = match reader.plan(request, Selector::Only) {
            Ok(plan) => self.rehearse(&mut reader, request, plan, &mut report, progress).await?,
            Err(error::Error::Rejected(rejection)) => match rejection.reason {
                RejectionReason::Empty | RejectionReason::NoMatch | RejectionReason::MissingKey => {
                    return Err(error::Error::Rejected(rejection).into());
                }
                _ => Some(rejection.message),
            },
            Err(error) => return Err(error.into()),
        };
        let event = match &problem {
            None => Event::info(EventKind::Backup, "restore drill passed"),
            Some(problem) => Event::warning(EventKind::Backup, "restore drill failed").with_detail(problem),
        };
        self.service.node().events().record(event);
        if let Some(problem) = problem.clone().filter(|_| is_own_newest) {
            self.notify_leader(caller, BackupPurpose::Repair, problem).await;
        }
        Ok(DrillReport {
            is_valid: problem.is_none(),
            problem,
            seconds: started.elapsed().as_secs_f64(),
            ..report
        })
    }

    /// Executes `plan`, and runs the checks that precede a load. Returns the reason if the drill has failed.
    async fn rehearse(
        &self,
        reader: &mut Reader<'_>,
        request: &RestoreRequest,
        plan: Plan,
        report: &mut DrillReport,
        progress: &Progress,
    ) -> Result<Option<String>, Error> {
        let node = self.service.node();
        report.history = Some(format_id(plan.history.id));
        let is_archiving =
            self.check_enabled()?.archive_delay.is_some() && plan.history.is_own && request.name.is_empty();
        if is_archiving && !Planner::new(&reader.catalog, plan.history, Access::default()).has_latest_write() {
            return Ok(Some(format!(
                "{} lacks the latest writes; check the archive's status on the leader",
                plan.describe_target()
            )));
        }
        if reader
            .catalog
            .find_backup(&request.name)
            .is_some_and(|named| *named != plan.backup)
        {
            return Ok(Some(format!("{} is missing, corrupt or suspect", request.name)));
        }
        let (_permit, dir) = self.reserve_dir(&plan).await?;
        let rehearsal = async {
            let restored = reader
                .execute(
                    plan,
                    &reader.access(request),
                    dir.path(),
                    node.storage().extensions(),
                    progress,
                )
                .await?;
            let details = restored.details.clone();
            progress.set(Stage::Checking);
            validate_database_file(node, restored.into_file().await?).await?;
            Ok::<_, error::Error>(details)
        };
        match rehearsal.await {
            Ok(details) => {
                report.backup = Some(details.backup);
                report.restore_point = Some(details.point);
                report.matched_hashes = details.matched_hashes;
                Ok(details.warnings.into_iter().next())
            }
            Err(error::Error::Invalid(problem)) => Ok(Some(problem)),
            Err(error) => Err(error.into()),
        }
    }

    /// Plans a restore of the whole database.
    async fn plan_restore(&self, caller: &Caller, request: &RestoreRequest) -> Result<(Reader<'_>, Plan), Error> {
        let request = &request.resolve_time();
        let reader = self.open(caller, &request.history, Selector::Only).await?;
        let plan = reader.plan(request, Selector::Only)?;
        let is_archiving = self.check_enabled()?.archive_delay.is_some() && plan.history.is_own;
        if is_archiving && request.name.is_empty() && request.at.is_empty() {
            let reason = "this cluster is archiving the selected history, so its newest state is the current one, and the \
                 restore needs a target; specify --at, --before or the name of a backup";
            return Err(Error::new(FailureKind::Rejected, reason));
        }
        Ok((reader, plan))
    }

    /// Returns what [`Self::restore_backup`] would restore.
    pub async fn preview_restore(&self, caller: &Caller, request: &RestoreRequest) -> Result<PlanSummary, Error> {
        let (reader, plan) = self.plan_restore(caller, request).await?;
        Ok(summarize_plan(&reader.catalog, &plan))
    }

    /// Replaces the database with the requested state. Unless `expected` is empty, it is the [`PlanSummary::at`] that the
    /// user has confirmed.
    ///
    /// # Errors
    ///
    /// The database is unchanged, unless the error is [`FailureKind::Unknown`].
    pub async fn restore_backup(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        expected: &str,
        progress: &Progress,
    ) -> Result<RestoreReport, Error> {
        authorize(caller, Permission::Load)?;
        let result = self.run_restore(caller, request, expected, progress).await;
        let backup = result.as_ref().map_or(request.name.as_str(), |report| &report.backup);
        audit(
            self.service.access(),
            caller,
            format!("restore backup {backup} {}", request.at).trim_end(),
            &result,
        );
        result
    }

    async fn run_restore(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        expected: &str,
        progress: &Progress,
    ) -> Result<RestoreReport, Error> {
        let node = self.service.node();
        let (mut reader, plan) = self.plan_restore(caller, request).await?;
        if !expected.is_empty() && plan.format_target() != expected {
            let reason = "the selected state was replaced by a newer one after the preview; repeat the restore";
            return Err(Error::new(FailureKind::Rejected, reason));
        }
        let (_permit, dir) = self.reserve_dir(&plan).await?;
        let restored = reader
            .execute(
                plan,
                &reader.access(request),
                dir.path(),
                node.storage().extensions(),
                progress,
            )
            .await?;
        let mut details = restored.details.clone();
        details.check_extensions(|name| node.backups().is_extension_available(name))?;
        let file = File::open(restored.into_file().await?).map_err(to_read_error)?;
        let target = format!("{}, from backup {}", details.plan.describe_target(), details.backup);
        let load = self
            .send_file(caller, file, Some(details.record), target, progress)
            .await?;
        // The transfer takes long and does not block writes, so the current state is stored afterward.
        let undo = match self.store_current_state(caller, &mut reader, progress).await {
            Ok(undo) => undo,
            Err(error) => {
                let problem = format!("could not store the current state, so the restore cannot be undone: {error}");
                if !request.is_forced {
                    return Err(Error::new(
                        FailureKind::Failed,
                        format!("{problem}; to restore anyway, add --force"),
                    ));
                }
                details.warnings.push(problem);
                None
            }
        };
        let clock_us = node.backups().fetch_revision().await?.clock_us;
        let index = finish_load(load, LoadFormat::File, progress).await?;
        if undo.is_some_and(|undo| undo.clock_us != clock_us) {
            let mut warning = "the database was written to after the backup that undoes this restore".to_owned();
            if self.check_enabled()?.archive_delay.is_some() && details.plan.history.is_own {
                warning = format!("{warning}; to include those writes, undo it with --before {index}");
            }
            details.warnings.push(warning);
        }
        let undo_backup = undo.map(|backup| backup.file_name(&reader.catalog.name));
        // Once the restore has been recorded, it survives the loss of the cluster.
        self.notify_leader(caller, BackupPurpose::Refresh, String::new()).await;
        Ok(RestoreReport {
            history: format_id(details.plan.history.id),
            restore_point: details.point,
            backup: details.backup,
            index,
            undo_backup,
            warnings: details.warnings,
        })
    }

    /// Makes the leader store the database before a restore. Returns the backup, unless the database has never been
    /// written to.
    async fn store_current_state(
        &self,
        caller: &Caller,
        reader: &mut Reader<'_>,
        progress: &Progress,
    ) -> Result<Option<Backup>, Error> {
        let Some(index) = self
            .request_backup(caller, BackupPurpose::Undo, String::new(), progress)
            .await?
        else {
            return Ok(None);
        };
        reader.reload().await?;
        let backups = reader.catalog.backups.iter();
        let undo = backups
            .filter(|it| it.kind == BackupKind::Undo && it.point.index == index)
            .max_by_key(|it| it.taken_us);
        Ok(undo.copied())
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
        if request.is_preview {
            return self.run_table_restore(caller, request, progress).await;
        }
        authorize(caller, Permission::Load)?;
        let result = self.run_table_restore(caller, request, progress).await;
        let action = format!("restore tables {} to {}", request.tables.join(", "), request.state.at);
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
        let (past, details) = self.recover(caller, &request.state, progress).await?;
        progress.set(Stage::Comparing);
        let confirmed = node
            .reader()
            .confirm_read(ReadRequest::new(ReadLevel::Linearizable, caller.timeout));
        confirmed.await.map_err(|error| to_failed_error(error.into()))?;
        let memory = reserve_backup_memory()?;
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let token = cancel.0.clone();
        let tables = request.tables.clone();
        let suffix = request.suffix.clone();
        let is_preview = request.is_preview;
        let prepared = run_blocking(move || {
            // Move all of `past`, so that its directory is removed on this thread, and only afterward.
            let past: RecoveredDatabase = past;
            let _memory = memory;
            let restore = node
                .archive()
                .prepare_table_restore(&past.replay, &tables, &suffix, &token)?;
            let script = (!is_preview).then(|| restore.write_script(&past.replay, &token));
            Ok((restore.plan().clone(), script.transpose()?))
        });
        let (plan, script) = prepared.await.map_err(|error| match error.kind() {
            FailureKind::NoSuchTable => {
                let hint = format!(
                    "only ordinary tables that existed at entry {} can be restored",
                    details.point.index
                );
                Error::new(FailureKind::NoSuchTable, format!("{error}; {hint}"))
            }
            _ => to_failed_error(error),
        })?;
        let mut index = None;
        if let Some(script) = script {
            let names = Vec::from_iter(plan.tables.iter().map(|table| table.name.as_str()));
            let target = format!("{} from {}", names.join(", "), details.plan.describe_target());
            let file = script.try_clone().map_err(to_read_error)?;
            let load = self.send_file(caller, file, None, target, progress).await?;
            index = Some(finish_load(load, LoadFormat::Tables, progress).await?);
        }
        let point = details.point;
        Ok(TableRestoreReport { point, plan, index })
    }

    /// Sends `file` to all nodes. `record` is installed with it, and `target` describes it for the event.
    async fn send_file(
        &self,
        caller: &Caller,
        file: File,
        record: Option<RestoreRecord>,
        target: String,
        progress: &Progress,
    ) -> Result<CancelLoadOnDrop, Error> {
        let total_bytes = file.metadata().map_err(to_read_error)?.len();
        check_disk_space(self.service.node(), total_bytes)?;
        let caller = forward_to_leader(caller);
        let file = Arc::new(file);
        let mut bytes = 0;
        let mut guard = CancelLoadOnDrop(None);
        let load = guard.0.insert(self.service.begin_load(&caller).await?);
        load.expected_bytes = total_bytes;
        load.restore = record.map(Box::new);
        load.target = target;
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
        Ok(guard)
    }
}

/// Commits the final entry of a load, and returns its index.
async fn finish_load(mut guard: CancelLoadOnDrop, form: LoadFormat, progress: &Progress) -> Result<u64, Error> {
    progress.set(Stage::Applying);
    let load = guard.0.take().ok_or(FailureKind::Failed)?;
    let timeout = load.default_finish_timeout();
    // Run the final entry in its own task. If it were abandoned during validation, the chunks would stay on every node.
    let finished = tokio::spawn(load.finish(form, None, timeout)).await;
    let reply = finished
        .map_err(|error| Error::new(FailureKind::Unknown, error.to_string()))??
        .response;
    check_load_reply(&reply).map(|()| reply.index)
}

impl BackupOrigin for RecoveredDatabase {
    fn begin(&self, kind: &backup::BackupKind, cancel: &QueryCancelToken) -> Result<BackupSnapshot, sqlite::Error> {
        self.replay.begin_backup(kind, cancel)
    }
}

/// A task has already begun to respond, so it cannot redirect its client, and must follow a leader change itself.
fn forward_to_leader(caller: &Caller) -> Caller {
    Caller {
        non_leader_policy: NonLeaderPolicy::Forward,
        ..caller.clone()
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
