//! The recovery tasks of an operator on a running node: taking, listing, searching, verifying and restoring backups, and
//! retiring histories.
//!
//! Only the leader takes a backup. Every other task runs on the node that received the request. A restore prepares a
//! file on that node, and then imports the file through the log like an upload to `/db/load`, so it is atomic.
//!
//! A task reports its [`Progress`] while it runs. Dropping its future cancels it, unless the final entry of a restore
//! has already been sent to the leader.

mod scratch;
pub(crate) mod undo;

use std::fs::File;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::responses::recovery::{
    DrillReport, Listing, PlanSummary, RestorePoint, RestoreReport, SearchReport, TableRestoreReport,
};
use common::responses::task::Stage;
use common::utc;
use futures_util::TryStreamExt;
use protocol::entry::{LoadFormat, SettingsChange};
use protocol::request::{ReadLevel, ReplyOutcome, WriteReply};
use service::backup_requests::AUTO_BACKUPS_OFF_MESSAGE;
use service::message::{BackupPurpose, BackupRequest, TakeBackupRequest};
use service::transfer::{
    BackupOrigin, check_disk_space, check_vacuum_space, describe_user, reserve_backup_resources, stream_backup_of,
};
use service::{
    Caller, CancelOnDrop, Error, FailureKind, LoadUpload, NonLeaderPolicy, Permission, ResponseBody, Service, audit,
    authorize,
};
use sqlite::QueryCancelToken;
use sqlite::transfer::table_restore::TableSelection;
use store::Node;
use store::events::{Event, EventKind};
use store::history::RestoreRecord;
use store::node::ReadRequest;
use store::node::archive::ArchiveReplay;
use store::node::backup::{self, BackupSnapshot};
use tokio::runtime::Handle;
use tokio::sync::{Mutex, MutexGuard};
use tracing::warn;

use crate::blocking::read_chunks;
use crate::catalog::Catalog;
use crate::config::AutoBackup;
use crate::error::{self, Rejection, RejectionReason};
use crate::executor::{Reader, Restored};
use crate::heads;
use crate::listing::summarize_plan;
use crate::local_database::is_unused;
use crate::log::Access;
use crate::names::{Backup, BackupKind, Record};
use crate::operations::scratch::{RebuildPurpose, ScratchSpace};
use crate::planner::{self, Plan, Planner};
use crate::reports::{Detail, Progress, RestoreRequest, SearchRequest};
use crate::repository::{CHANGES_UNKNOWN_WARNING, Settings};
use crate::search::{find_trailing_gap, search};
use crate::status::{BackupStatus, CompletedBackup};
use crate::target::{Selector, Target};
use crate::timestamp::{format_seconds, now_us};

#[cfg(test)]
mod tests;

/// How long an operation waits for the leader to handle a notice.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(3);

/// How long an operation waits for the latest writes to be archived, unless archiving is failing. Without the wait, a
/// search right after an accidental write would not find that write.
const ARCHIVE_WAIT_MAX: Duration = Duration::from_secs(15);

const ARCHIVE_POLL_INTERVAL: Duration = Duration::from_millis(300);

const ARCHIVING_OFF_MESSAGE: &str = "log archiving is not enabled; start the nodes with -auto-backup and set \
     \"continuous\": true in the backup configuration file";

/// The reasons for which a drill cannot run, as opposed to failing.
const INCONCLUSIVE_REASONS: [RejectionReason; 3] = [
    RejectionReason::Empty,
    RejectionReason::NoMatch,
    RejectionReason::MissingKey,
];

/// The tables to restore, and the point in time.
#[derive(Clone, Debug)]
pub struct TableRestoreRequest {
    /// The tables.
    pub tables: TableSelection,
    /// The past state.
    pub state: RestoreRequest,
    /// Whether to only report what would change.
    pub is_preview: bool,
}

/// The backup repository of a running node. Cheap to clone.
#[derive(Clone)]
pub struct Backups {
    pub(crate) service: Service,
    status: BackupStatus,
    config: Option<AutoBackup>,
    /// Allows only one restore at a time, because each needs a CPU core and disk space for the whole database.
    restore_lock: Arc<Mutex<()>>,
    /// Allows only one search at a time, because each keeps log segments in memory.
    search_lock: Arc<Mutex<()>>,
}

/// A database rebuilt as of a past point in time.
struct RecoveredDatabase {
    replay: ArchiveReplay,
    point: RestorePoint,
    description: String,
    /// The database's directory, which is removed when dropped.
    scratch: ScratchSpace,
}

/// What a file that is sent to all nodes contains.
enum Upload {
    /// A whole database, and the record to install with it.
    Database(Box<RestoreRecord>),
    /// The script of an undo or a table restore.
    Script,
}

/// An undo or a table restore that has taken effect.
struct AppliedScript {
    index: u64,
    /// Set if writes are paused, and the pause must be repeated.
    warning: Option<String>,
}

impl Backups {
    /// Creates the handle for the node of `service`. `config` is `None` if the node has no `-auto-backup` flag, in
    /// which case every task is rejected.
    pub fn new(config: Option<&AutoBackup>, service: Service) -> Self {
        Self {
            service,
            status: BackupStatus::default(),
            config: config.cloned(),
            restore_lock: Arc::default(),
            search_lock: Arc::default(),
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
        config.ok_or_else(|| match self.find_voter_with_backups() {
            Some(voter) => reject(format!(
                "this read replica has no backup configuration; connect to a voter instead, e.g. {voter}"
            )),
            None => reject(AUTO_BACKUPS_OFF_MESSAGE),
        })
    }

    /// On a read replica, returns the ID of a voter that has a backup configuration. If no voter has reported its
    /// configuration, e.g. because the replica is offline, returns any voter.
    fn find_voter_with_backups(&self) -> Option<String> {
        let node = self.service.node();
        let mut voters = node.membership().members();
        voters.retain(|member| member.voter);
        if voters.iter().any(|voter| voter.peer.id == node.peer().id) {
            return None;
        }
        let reports = node.backups().peer_reports();
        if reports.is_empty() {
            return voters.first().map(|voter| voter.peer.name.clone());
        }
        let mut reports = reports.into_iter();
        let (voter, _) = reports.find(|(member, report)| member.voter && !report.destination.is_empty())?;
        Some(voter.peer.name)
    }

    /// Returns whether this cluster archives its log.
    fn is_archiving(&self) -> bool {
        self.config.as_ref().is_some_and(|it| it.archive_delay.is_some())
    }

    /// Reads the catalog together with this node's position. If `request` names no history, `default` selects one.
    async fn open(&self, caller: &Caller, request: &RestoreRequest, default: Selector) -> Result<Reader<'_>, Error> {
        let mut reader = Reader::new(&self.check_access(caller)?.repository, request, default)?;
        let node = self.service.node();
        // Without a quorum, the stored states can still be read. The present is then merely unknown.
        reader.confirmed_us = self.catch_up().await;
        let revision = node.backups().fetch_revision().await?;
        let deadline = Instant::now() + ARCHIVE_WAIT_MAX;
        reader.database = (!is_unused(node, &revision).await?).then_some(revision);
        let mut reader = reader.open().await?;
        if reader.confirmed_us.is_some()
            && is_own_history_displaced(&reader.catalog)
            && let Some(revision) = &mut reader.database
        {
            // The leader then stores that its history is still a head, and reports the conflict. It may also just have
            // begun a timeline that this node did not know yet.
            self.notify_leader(caller, BackupPurpose::Refresh, String::new()).await;
            self.catch_up().await;
            revision.lineage = node.backups().fetch_revision().await?.lineage;
            reader.reload().await?;
        }
        while self.is_archiving() && Instant::now() < deadline && reader.database.is_some() {
            let archive = self.status.current_state().and_then(|state| state.archive);
            if has_latest_write(&reader.catalog) || archive.is_some_and(|archive| archive.error.is_some()) {
                break;
            }
            tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
            refresh_reader(node, &mut reader).await?;
        }
        Ok(reader)
    }

    /// Waits until this node has all committed writes, and returns a time at which it had them, unless there is no quorum.
    async fn catch_up(&self) -> Option<i64> {
        let time_us = now_us();
        let node = self.service.node();
        // The wait ends as soon as no leader can be expected. The timeout is the longest time that an election can take.
        let read = ReadRequest::new(ReadLevel::Linearizable, 2 * node.membership().progress_timeout());
        node.reader()
            .confirm_read_on_any_node(read)
            .await
            .is_ok()
            .then_some(time_us)
    }

    /// Waits until no other restore is running, and executes `plan`. The result is in the returned directory.
    async fn rebuild(
        &self,
        reader: &Reader<'_>,
        plan: &Plan,
        purpose: RebuildPurpose,
        progress: &Progress,
    ) -> Result<(MutexGuard<'_, ()>, ScratchSpace, Restored), Error> {
        let node = self.service.node();
        let guard = self.restore_lock.lock().await;
        let scratch = ScratchSpace::create(node, plan, purpose)?;
        let extensions = node.storage().extensions();
        let restored = reader.execute(plan, scratch.path(), &extensions, progress).await;
        let restored = restored.map_err(|error| scratch.explain_error(error))?;
        Ok((guard, scratch, restored))
    }

    /// Makes the leader upload an automatic backup now, even if nothing has changed. Returns the backup's log index, or
    /// `None` if the database has never been written to.
    pub async fn take_backup(&self, caller: &Caller, progress: &Progress) -> Result<Option<u64>, Error> {
        self.request_backup(caller, BackupPurpose::Requested, progress).await
    }

    async fn request_backup(
        &self,
        caller: &Caller,
        purpose: BackupPurpose,
        progress: &Progress,
    ) -> Result<Option<u64>, Error> {
        let mut taken = std::pin::pin!(send_to_scheduler(&self.service, caller, purpose, String::new()));
        loop {
            let bytes = self.status.current_state().and_then(|state| state.uploaded_bytes);
            progress.set(Stage::Uploading { bytes });
            if let Ok(index) = tokio::time::timeout(Duration::from_secs(1), &mut taken).await {
                return index;
            }
        }
    }

    /// Lists what can be restored.
    pub async fn list(&self, caller: &Caller, detail: Detail) -> Result<Listing, Error> {
        let reader = self.open(caller, &RestoreRequest::default(), Selector::Only).await?;
        Ok(reader.list(detail))
    }

    /// Retires the history with the ID `history`, so that it is no longer a head.
    pub async fn retire(&self, caller: &Caller, history: &str) -> Result<(), Error> {
        authorize(caller, Permission::Load)?;
        let result = self.store_retirement(caller, history).await;
        let action = format!("retire history {history}");
        audit(self.service.access(), caller, &action, &result);
        result
    }

    async fn store_retirement(&self, caller: &Caller, history: &str) -> Result<(), Error> {
        let Reader {
            repository, catalog, ..
        } = self.open(caller, &RestoreRequest::default(), Selector::Only).await?;
        let histories = heads::list_live_histories(&catalog);
        // A cluster ID could select the history that has continued that cluster, so only the exact ID is accepted.
        let Some(selected) = histories.iter().find(|listed| listed.id.to_string() == history) else {
            let reason = format!("there is no history with the ID {history:?}; quorlite backup list shows the IDs");
            return Err(reject(reason));
        };
        if selected.is_own {
            return Err(reject(
                "this is the cluster's own history; to replace it, restore another history",
            ));
        }
        if selected.is_head() {
            let time_us = now_us();
            for end in heads::list_retirements(&catalog, &histories, selected) {
                repository.put_record(&Record::Retirement { end, time_us }).await?;
            }
        }
        let event = Event::info(EventKind::Backup, format!("history {history} was retired"));
        let event = event.with_detail(format!("by {}", describe_user(caller)));
        self.service.node().events().record(event);
        self.notify_leader(caller, BackupPurpose::Refresh, String::new()).await;
        Ok(())
    }

    async fn notify_leader(&self, caller: &Caller, purpose: BackupPurpose, reason: String) {
        let (service, caller) = (self.service.clone(), caller.clone());
        let notice = tokio::spawn(async move {
            if let Err(error) = send_to_scheduler(&service, &caller, purpose, reason).await {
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
            return Err(reject(ARCHIVING_OFF_MESSAGE));
        }
        let _guard = self.search_lock.lock().await;
        let deadline = Instant::now() + ARCHIVE_WAIT_MAX;
        let mut reader = self.open(caller, &request.to_end_state(), Selector::Own).await?;
        if self.is_archiving() {
            wait_for_segments(self.service.node(), &self.status, &mut reader, deadline).await?;
        }
        Ok(search(reader, request, progress).await?)
    }

    /// Rebuilds a past state. The live database is not affected.
    async fn recover(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        progress: &Progress,
    ) -> Result<RecoveredDatabase, Error> {
        let reader = self.open(caller, request, Selector::Own).await?;
        let plan = reader.plan()?;
        let (_guard, scratch, restored) = self
            .rebuild(&reader, &plan, RebuildPurpose::WorkingCopy, progress)
            .await?;
        let replay = restored.database.into_replay().await;
        Ok(RecoveredDatabase {
            replay: replay.map_err(|error| scratch.explain_error(error))?,
            point: restored.point,
            description: plan.describe_target(),
            scratch,
        })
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
            let past = self.recover(caller, request, &Progress::default()).await?;
            // The current database stands in for the past state, as it does in the estimate for the rebuild.
            check_vacuum_space(self.service.node(), &backup).await?;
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
    /// Fails if the drill shows nothing about the repository, e.g. because this node has no secret key.
    pub async fn run_drill(
        &self,
        caller: &Caller,
        request: &RestoreRequest,
        progress: &Progress,
    ) -> Result<DrillReport, Error> {
        let started = Instant::now();
        // The catalog is read afterward, so it must contain this backup or a newer one.
        let last_backup = self.status.current_state().and_then(|state| state.last);
        let reader = self.open(caller, request, Selector::Only).await?;
        let mut report = DrillReport::default();
        let missing = last_backup.filter(|last| lacks_backup(&reader, last));
        let planned = match missing {
            Some(last) => Err(reject_missing_backup(&reader.catalog, &last)),
            None => reader.plan(),
        };
        let rehearsed = match planned {
            Ok(plan) => self.rehearse(&reader, &plan, &mut report, progress).await,
            Err(rejection) if INCONCLUSIVE_REASONS.contains(&rejection.reason) => return Err(rejection.into()),
            Err(rejection) => Err(rejection.into()),
        };
        let event = match rehearsed {
            Ok(()) => Event::info(EventKind::Backup, "restore drill passed"),
            Err(error) if error.kind() == FailureKind::Rejected => {
                let problem = report.problem.insert(error.message);
                Event::warning(EventKind::Backup, "restore drill failed").with_detail(&*problem)
            }
            Err(error) => return Err(error),
        };
        self.service.node().events().record(event);
        if let Some(problem) = report.problem.clone()
            && (missing.is_some() || selects_own_newest_state(&reader))
        {
            self.notify_leader(caller, BackupPurpose::Repair, problem).await;
        }
        report.is_valid = report.problem.is_none();
        report.seconds = started.elapsed().as_secs_f64();
        Ok(report)
    }

    /// Executes `plan`, and runs the checks that precede a load. [`FailureKind::Rejected`] means a failed drill.
    async fn rehearse(
        &self,
        reader: &Reader<'_>,
        plan: &Plan,
        report: &mut DrillReport,
        progress: &Progress,
    ) -> Result<(), Error> {
        report.history = Some(plan.history.id.to_string());
        if let Target::Backup(name) = &reader.target {
            if reader.catalog.find_backup(name) != Ok(&plan.backup) {
                return Err(reject(format!("{name} is missing, corrupt or suspect")));
            }
        } else if self.is_archiving() && plan.history.is_own && !has_latest_write(&reader.catalog) {
            let state = plan.describe_target();
            return Err(reject(format!(
                "{state} is missing the latest writes; check the archive's status on the leader"
            )));
        }
        let (_guard, scratch, restored) = self
            .rebuild(reader, plan, RebuildPurpose::WorkingCopy, progress)
            .await?;
        progress.set(Stage::Checking);
        let path = restored.database.into_file_in_place().await;
        let path = path.map_err(|error| scratch.explain_error(error))?;
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let loader = self.service.node().loader();
        let validated = loader.validate_database_file(path, cancel.0.clone()).await;
        let validated = validated.map_err(|error| scratch.explain_error(error::Error::from(error)))?;
        report.backup = Some(restored.backup);
        report.restore_point = Some(restored.point);
        report.matched_hashes = restored.matched_hashes;
        let problem = validated.full_text_corruption.as_ref().or(restored.warnings.first());
        problem.map_or(Ok(()), |problem| Err(reject(problem)))
    }

    /// Plans a restore of the whole database.
    async fn plan_restore(&self, caller: &Caller, request: &RestoreRequest) -> Result<(Reader<'_>, Plan), Error> {
        let reader = self.open(caller, request, Selector::Only).await?;
        check_has_target(&reader)?;
        let plan = reader.plan()?;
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
        let action = format!("restore backup {backup} {}", request.at);
        audit(self.service.access(), caller, action.trim_end(), &result);
        let mut report = result?;
        progress.set(Stage::Archiving);
        report
            .warnings
            .extend(self.store_restore(caller, report.index).await.err());
        Ok(report)
    }

    /// Makes the leader record the restore at `index`, so that it survives the loss of the cluster. With `continuous`, also
    /// waits for its first backup, or returns a warning.
    pub(crate) async fn store_restore(&self, caller: &Caller, index: u64) -> Result<(), String> {
        if self.config.is_some() {
            self.notify_leader(caller, BackupPurpose::Refresh, String::new()).await;
        }
        if self.is_archiving() {
            self.status.wait_for_first_backup(index).await?;
        }
        Ok(())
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
            return Err(reject(reason));
        }
        let (_guard, scratch, restored) = self
            .rebuild(&reader, &plan, RebuildPurpose::WholeRestore, progress)
            .await?;
        if let Some(settings) = &restored.settings {
            settings.check_extensions(|name| node.backups().is_extension_available(name))?;
        }
        let path = restored.database.into_file().await;
        let file = File::open(path.map_err(|error| scratch.explain_error(error))?).map_err(to_read_error)?;
        // The open file stays readable, and the staged load needs the disk space of the replayed database.
        drop(scratch);
        let target = format!("{}, from backup {}", plan.describe_target(), restored.backup);
        let record = Box::new(restored.record);
        let load = self
            .send_file(caller, file, Upload::Database(record), target, progress)
            .await?;
        let mut warnings = restored.warnings;
        // The transfer takes long and does not block writes, so the current state is stored afterward.
        let undo = match self.store_current_state(caller, &mut reader, progress).await {
            Ok(undo) => undo,
            Err(error) => {
                let problem = format!("could not store the current state, so the restore cannot be undone: {error}");
                if !request.is_forced {
                    return Err(fail(format!("{problem}; to restore anyway, add --force")));
                }
                warnings.push(problem);
                None
            }
        };
        let clock_us = node.backups().fetch_revision().await?.clock_us;
        let index = finish_load(load, LoadFormat::File, progress).await?;
        if let Some(settings) = &restored.settings
            && let Err(warning) = self.restore_change_capture(caller, settings).await
        {
            warnings.push(warning);
        }
        if undo.is_some_and(|undo| undo.clock_us != clock_us) {
            let mut warning = "the database was written to after the backup that undoes this restore".to_owned();
            if self.is_archiving() && plan.history.is_own {
                warning = format!("{warning}; to include those writes, undo it with --before {index}");
            }
            warnings.push(warning);
        }
        Ok(RestoreReport {
            history: plan.history.id.to_string(),
            restore_point: restored.point,
            backup: restored.backup,
            index,
            undo_backup: undo.map(|backup| backup.file_name(&reader.catalog.name)),
            warnings,
        })
    }

    /// Restores the `changes` setting, or returns a warning. The entry that installs the data does not carry it.
    async fn restore_change_capture(&self, caller: &Caller, settings: &Settings) -> Result<(), String> {
        let node = self.service.node();
        let is_on = settings.changes.ok_or(CHANGES_UNKNOWN_WARNING)?;
        if is_on == node.change_capture().is_enabled() {
            return Ok(());
        }
        if !is_on && node.writer().initial_settings().captures_changes {
            return Err("the setting changes=off was not restored, because this node delivers CDC events".to_owned());
        }
        let change = SettingsChange {
            captures_changes: Some(is_on),
            ..SettingsChange::default()
        };
        let changed = self.service.change_settings(&forward_to_leader(caller), change).await;
        changed.map(drop).map_err(|error| {
            let setting = if is_on { "changes=on" } else { "changes=off" };
            format!("could not restore the setting {setting}: {error}; run: quorlite settings set {setting}")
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
        let Some(index) = self.request_backup(caller, BackupPurpose::Undo, progress).await? else {
            return Ok(None);
        };
        reader.reload().await?;
        let backups = reader.catalog.backups.iter().copied();
        let undos = backups.filter(|it| it.kind == BackupKind::Undo && it.point.index == index);
        Ok(undos.max_by_key(|it| it.taken_us))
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
        let action = format!(
            "restore tables {} to {}",
            request.tables.names.join(", "),
            request.state.at
        );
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
        let past = self.recover(caller, &request.state, progress).await?;
        let (point, source) = (past.point.clone(), past.description.clone());
        progress.set(Stage::Comparing);
        let read = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
        let confirmed = node.reader().confirm_read_on_any_node(read).await;
        confirmed.map_err(Error::from).map_err(fail)?;
        let resources = reserve_backup_resources()?;
        let cancel = CancelOnDrop(QueryCancelToken::new());
        let (token, request) = (cancel.0.clone(), request.clone());
        let prepared = tokio::task::spawn_blocking(move || {
            // Move all of `past`, so that its directory is removed on this thread, and only afterward.
            let past: RecoveredDatabase = past;
            let _resources = resources;
            let archive = node.archive();
            let restore = archive.prepare_table_restore(&past.replay, &request.tables, &token)?;
            let script = (!request.is_preview).then(|| restore.write_script(&past.replay, &token));
            let script = script.transpose().map_err(|error| past.scratch.explain_error(error))?;
            Ok::<_, Error>((restore.plan().clone(), script))
        });
        let (mut plan, script) = prepared.await.map_err(fail)?.map_err(|error| {
            let hint = format!(
                "only ordinary tables that existed at entry {} can be restored",
                point.index
            );
            match error.kind() {
                FailureKind::NoSuchTable => Error::new(FailureKind::NoSuchTable, format!("{error}; {hint}")),
                _ => fail(error),
            }
        })?;
        let mut index = None;
        if let Some(script) = script {
            let names = Vec::from_iter(plan.tables.iter().map(|table| table.name.as_str()));
            let target = format!("{} from {source}", names.join(", "));
            let file = script.try_clone().map_err(to_read_error)?;
            let load = self.send_file(caller, file, Upload::Script, target, progress).await?;
            let applied = self.finish_script(caller, load, progress).await?;
            plan.warnings.extend(applied.warning);
            index = Some(applied.index);
        }
        Ok(TableRestoreReport {
            restore_point: point,
            plan,
            index,
        })
    }

    /// Commits the script of an undo or a table restore, and then repeats the pause if writes are paused.
    async fn finish_script(
        &self,
        caller: &Caller,
        load: CancelLoadOnDrop,
        progress: &Progress,
    ) -> Result<AppliedScript, Error> {
        let service = self.service.clone();
        let caller = forward_to_leader(caller);
        let progress = progress.clone();
        // The task completes the pause even if the client disconnects.
        let finishing = tokio::spawn(async move {
            let finished = finish_load(load, LoadFormat::Tables, &progress).await;
            // The script can be in the log even if it has failed.
            let repeated = service.repeat_pause(&caller).await;
            let index = finished?;
            let warning = repeated.err().map(|cause| {
                format!(
                    "the change was applied, but could not be archived and purged from the voters' logs: {cause}; \
                     repeat the pause with `quorlite settings set writes=paused` before you upgrade a node"
                )
            });
            Ok::<_, Error>(AppliedScript { index, warning })
        });
        finishing
            .await
            .map_err(|error| Error::new(FailureKind::Unknown, error.to_string()))?
    }

    /// Sends `file` to all nodes. `target` describes it for the event.
    async fn send_file(
        &self,
        caller: &Caller,
        file: File,
        upload: Upload,
        target: String,
        progress: &Progress,
    ) -> Result<CancelLoadOnDrop, Error> {
        let total_bytes = file.metadata().map_err(to_read_error)?.len();
        check_disk_space(self.service.node(), total_bytes)?;
        let caller = forward_to_leader(caller);
        let mut chunks = read_chunks(file);
        let mut bytes = 0;
        let mut guard = CancelLoadOnDrop(None);
        let load = guard.0.insert(self.service.begin_load(&caller).await?);
        load.expected_bytes = total_bytes;
        match upload {
            Upload::Database(record) => load.restore = Some(record),
            Upload::Script => load.is_table_script = true,
        }
        load.target = target;
        while let Some(chunk) = chunks.try_next().await.map_err(to_read_error)? {
            progress.set(Stage::Replicating { bytes, total_bytes });
            bytes += chunk.len() as u64;
            load.append_chunk(chunk).await.map_err(fail)?;
        }
        Ok(guard)
    }
}

/// Reads the catalog again, and the lineage too, because the leader may have begun a timeline in the meantime.
async fn refresh_reader(node: &Node, reader: &mut Reader<'_>) -> Result<(), Error> {
    if let Some(revision) = &mut reader.database {
        revision.lineage = node.backups().fetch_revision().await?.lineage;
    }
    Ok(reader.reload().await?)
}

/// Waits until the log archive has reached the newest backup. A restore can use that backup, but a search cannot.
async fn wait_for_segments(
    node: &Node,
    status: &BackupStatus,
    reader: &mut Reader<'_>,
    deadline: Instant,
) -> Result<(), Error> {
    while Instant::now() < deadline
        && let Some(index) = find_trailing_gap(&reader.catalog)
    {
        tokio::time::sleep(ARCHIVE_POLL_INTERVAL).await;
        // Read the status first. If the leader has passed the gap and the catalog still has it, it is permanent.
        let archive = status.current_state().and_then(|state| state.archive);
        refresh_reader(node, reader).await?;
        if archive.is_some_and(|archive| archive.error.is_some() || archive.index >= index) {
            break;
        }
    }
    Ok(())
}

/// Returns whether all writes of the running node's database are stored.
fn has_latest_write(catalog: &Catalog) -> bool {
    Planner::for_own_history(catalog, Access::default()).is_some_and(|own| own.has_latest_write())
}

/// Returns whether the location shows the history of the running node's database as continued or retired.
fn is_own_history_displaced(catalog: &Catalog) -> bool {
    let histories = heads::list_histories(catalog);
    let is_head = histories.iter().any(|history| history.is_own && history.is_head());
    catalog.database_end().is_some() && !histories.is_empty() && !is_head
}

/// Returns whether `reader` requests neither a particular state nor a history other than the cluster's own.
fn is_unspecific(reader: &Reader<'_>) -> bool {
    if reader.target != Target::Newest {
        return false;
    }
    let Selector::Named(_) = reader.selector else {
        return true;
    };
    let histories = heads::list_live_histories(&reader.catalog);
    heads::select(&reader.catalog, &histories, reader.selector).is_ok_and(|history| history.is_own)
}

/// Rejects a restore without a target if the cluster has a history. The newest stored state may then contain the accident
/// that the user wants to undo, or belong to a test copy.
fn check_has_target(reader: &Reader<'_>) -> Result<(), Error> {
    const COMMAND: &str = "quorlite restore backup";
    let catalog = &reader.catalog;
    let mut histories = heads::list_live_histories(catalog);
    let Some(own) = heads::find_own(catalog, &histories).filter(|_| is_unspecific(reader)) else {
        return Ok(());
    };
    histories.retain(|history| history.is_head() && !history.is_own);
    let planner = Planner::new(catalog, own, reader.access.clone());
    let log = planner.latest_log();
    let mut commands = Vec::new();
    if let Some(latest) = log.backups.iter().rfind(|backup| backup.kind.is_regular()) {
        let time = format_seconds(latest.taken_us);
        let name = if catalog.find_backup(&time).is_ok() {
            time
        } else {
            latest.file_name(&catalog.name)
        };
        commands.push(format!(
            "{COMMAND} {name} (the latest backup of this cluster in the location)"
        ));
    } else {
        commands.push(format!("{COMMAND} NAME (see quorlite backup list)"));
    }
    if !log.runs.is_empty() {
        let selection = if histories.is_empty() {
            String::new()
        } else {
            format!(" --history {}", own.id)
        };
        commands.push(format!("{COMMAND}{selection} --at \"10m ago\""));
        commands.push(format!(
            "{COMMAND}{selection} --before INDEX (see quorlite backup search)"
        ));
    }
    let mut reason = "this cluster has stored a history".to_owned();
    if !histories.is_empty() {
        reason = format!("{reason}, and {} contains several histories", catalog.location);
        commands.push(heads::format_choices(
            catalog,
            &format!("{COMMAND} --history"),
            &histories,
        ));
    }
    Err(reject(format!(
        "the restore needs a target (a backup, --at, --before, or another --history), because {reason}; run {}",
        commands.join(" or ")
    )))
}

/// Returns whether `reader` requests the cluster's newest state, and finds neither the backup `last` nor a newer one.
fn lacks_backup(reader: &Reader<'_>, last: &CompletedBackup) -> bool {
    let Some(planner) = Planner::for_own_history(&reader.catalog, Access::default()) else {
        return false;
    };
    let log = planner.latest_log();
    // Right after a restore, the status can still describe the replaced history.
    let is_outdated = log
        .initial_restore()
        .is_some_and(|restore| last.index < restore.first_index);
    if is_outdated || !is_unspecific(reader) {
        return false;
    }
    let latest = log.backups.iter().rfind(|backup| backup.kind.is_regular());
    latest.is_none_or(|latest| latest.point.index < last.index || reader.catalog.lost.contains(latest))
}

fn reject_missing_backup(catalog: &Catalog, last: &CompletedBackup) -> Rejection {
    let time = utc::format(utc::from_system_time(last.time), 0);
    RejectionReason::Unrestorable.reject(format!(
        "the cluster's last backup, from {time}, is missing or corrupt at {}; check that all nodes use the same storage, \
         and that nothing else deletes from it",
catalog.location))
}

/// Returns whether `reader` requests the cluster's own history, and no backup other than the start of its newest state.
fn selects_own_newest_state(reader: &Reader<'_>) -> bool {
    let catalog = &reader.catalog;
    let is_own =
        heads::select(catalog, &heads::list_live_histories(catalog), reader.selector).is_ok_and(|end| end.is_own);
    let Target::Backup(name) = &reader.target else {
        return is_own;
    };
    let newest = planner::plan(catalog, Selector::Own, &Target::Newest, &reader.access);
    is_own && newest.is_ok_and(|newest| catalog.find_backup(name) == Ok(&newest.backup))
}

/// Sends a request to the leader's scheduler, and returns the index of the resulting backup, if there is one.
async fn send_to_scheduler(
    service: &Service,
    caller: &Caller,
    purpose: BackupPurpose,
    reason: String,
) -> Result<Option<u64>, Error> {
    let purpose = purpose.into();
    let request = TakeBackupRequest { purpose, reason };
    service.take_backup(&forward_to_leader(caller), request).await
}

/// Commits the final entry of a load, and returns its index.
async fn finish_load(mut guard: CancelLoadOnDrop, form: LoadFormat, progress: &Progress) -> Result<u64, Error> {
    progress.set(Stage::Applying);
    let load = guard.0.take().ok_or(FailureKind::Failed)?;
    let timeout = load.default_finish_timeout();
    // Run the final entry in its own task. If it were abandoned during validation, the chunks would stay on every node.
    let finished = tokio::spawn(load.finish(form, None, timeout)).await;
    let served = finished.map_err(|error| Error::new(FailureKind::Unknown, error.to_string()))??;
    check_load_reply(&served.response).map(|()| served.response.index)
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
        (Some(failure), ReplyOutcome::Summarized) => failure.summary.as_ref().and_then(|it| it.first_error.as_ref()),
        // This reply describes a retry. An earlier attempt may have been committed.
        (Some(failure), ReplyOutcome::Evicted | ReplyOutcome::KeyExpired) => {
            return Err(Error::new(FailureKind::Unknown, &failure.message));
        }
        (Some(failure), ReplyOutcome::Complete | ReplyOutcome::Aborted | ReplyOutcome::KeyReused) => {
            return Err(reject(&failure.message));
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

fn reject(reason: impl Into<String>) -> Error {
    Error::new(FailureKind::Rejected, reason)
}

/// Marks an error that precedes the final entry of a restore, so that it is not reported as an unknown outcome.
fn fail(error: impl ToString) -> Error {
    Error::new(FailureKind::Failed, error.to_string())
}

fn to_read_error(error: std::io::Error) -> Error {
    fail(format!("could not read the data to restore: {error}"))
}
