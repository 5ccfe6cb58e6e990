//! Undoes log entries on a running cluster. [`sqlite::undo`] explains the planning.
//!
//! ```text
//!  backup ──► log archive ──► Raft log ──► plan ──► load the script ──► Raft log ──► check
//! ```

use std::collections::BTreeSet;

use common::responses::task::Stage;
use common::responses::undo::{UndoDetail, UndoReport, describe_unchecked, name_entries};
use protocol::entry::UndoRecord;
use protocol::error::SQLITE_FULL;
use protocol::request::ReadLevel;
use service::transfer::reserve_backup_resources;
use service::{Caller, Error, FailureKind, Permission, audit, authorize};
use sqlite::undo::{UndoOptions, advise_manual_repair};
use sqlite::{Interrupt, TemporaryFile};
use store::node::ReadRequest;
use store::node::archive::undo::ReplayedUndo;
use store::node::archive::{ArchiveReplay, NextSegment, RecoveryTarget};
use tokio::sync::{MutexGuard, mpsc};

use crate::catalog::Run;
use crate::error::RejectionReason;
use crate::executor::Reader;
use crate::operations::scratch::{RebuildPurpose, ScratchSpace};
use crate::operations::{ARCHIVING_OFF_MESSAGE, Backups, Upload, fail, reject, to_read_error};
use crate::planner::Planner;
use crate::reports::{Progress, RestoreRequest};
use crate::target::{Selector, Target};
use crate::timestamp::format_rfc3339;

/// Number of bytes that are read from the Raft log at a time.
const LOG_READ_BYTES: usize = 1 << 20;

/// An undo replays every entry up to the present, so neither a later backup nor `--force` gets it past an entry whose
/// result cannot be reproduced.
const MISMATCH_ADVICE: &str = "an undo cannot skip that entry; to repair rows by hand, copy them with quorlite restore \
    tables TABLE --before ENTRY --suffix _old";

/// An undo has no `--force`, unlike the table restore that it suggests instead.
const SUSPECT_REASON: &str =
    "an undo cannot start from a suspect backup, whose database was corrupt, had diverged or was resynced";

const UNCONFIRMED_MESSAGE: &str = "the undo can bring back what later statements were meant to delete or change, because \
    they matched no rows; check them, and confirm the undo with --yes, or with the confirm parameter of the HTTP API";

/// The entries to undo, and how.
#[derive(Clone, Debug)]
pub struct UndoRequest {
    /// Each is `INDEX` or `CLUSTER:INDEX`. Their order and repetitions do not matter.
    pub entries: Vec<String>,
    /// How to treat conflicts.
    pub options: UndoOptions,
    /// Whether to continue despite [`UndoReport::unmatched_statements`].
    pub is_confirmed: bool,
}

/// A private copy that has reached the present, and the plan that was made on it.
struct PlannedUndo<'b> {
    replay: ArchiveReplay,
    report: UndoReport,
    /// `None` if conflicts prevent the undo.
    script: Option<TemporaryFile>,
    scratch: ScratchSpace,
    _guard: MutexGuard<'b, ()>,
}

impl Backups {
    /// Returns what [`Self::undo`] would do, including the conflicts that would prevent it.
    ///
    /// # Errors
    ///
    /// Returns [`FailureKind::Rejected`] if the entries cannot be undone for another reason.
    pub async fn preview_undo(
        &self,
        caller: &Caller,
        request: &UndoRequest,
        progress: &Progress,
    ) -> Result<UndoReport, Error> {
        Ok(self.plan_undo(caller, request, progress).await?.report)
    }

    /// Atomically reverts the row changes of the entries, and sends the rows that need attention to `details`.
    ///
    /// # Errors
    ///
    /// The database is unchanged, unless the error is [`FailureKind::Unknown`]. A failure after the commit is a warning.
    pub async fn undo(
        &self,
        caller: &Caller,
        request: &UndoRequest,
        progress: &Progress,
        details: mpsc::Sender<UndoDetail>,
    ) -> Result<UndoReport, Error> {
        authorize(caller, Permission::Load)?;
        let mut unconfirmed = Vec::new();
        let committing = async {
            let mut planned = self.plan_undo(caller, request, progress).await?;
            if planned.script.is_some() && !request.is_confirmed && !planned.report.unmatched_statements.is_empty() {
                unconfirmed.append(&mut planned.report.unmatched_statements);
                return Err(reject(UNCONFIRMED_MESSAGE));
            }
            self.commit_undo(caller, planned, progress, details.clone()).await
        };
        let result = committing.await;
        audit(
            self.service.access(),
            caller,
            &format!("undo entry {}", request.entries.join(", ")),
            &result,
        );
        if !unconfirmed.is_empty() {
            // The statements can contain secrets, so the audit log omits them.
            return Err(reject(format!("{UNCONFIRMED_MESSAGE}: {}", unconfirmed.join("; "))));
        }
        let (planned, index) = result?;
        let mut report = UndoReport {
            index: Some(index),
            ..planned.report
        };
        for table in &mut report.tables {
            table.samples.clear();
        }
        let mut checked_report = report.clone();
        let checked = async {
            details
                .send(UndoDetail::Applied(checked_report.clone()))
                .await
                .map_err(fail)?;
            self.fetch_present_index(caller).await?;
            let replay = self.replay_through(caller, planned.replay, index, progress).await?;
            let finish = move |copy: ReplayedUndo<'_>| {
                copy.undo
                    .finish(&mut checked_report, &mut |detail| send_detail(&details, detail))?;
                Ok(checked_report)
            };
            run_on_copy(replay, finish).await
        };
        match checked.await {
            Ok((_, checked_report)) => report = checked_report,
            Err(error) => report
                .warnings
                .push(describe_unchecked(planned.scratch.explain_error(error))),
        }
        Ok(report)
    }

    /// Loads the script. Also returns the log index of the undo.
    async fn commit_undo<'b>(
        &self,
        caller: &Caller,
        mut planned: PlannedUndo<'b>,
        progress: &Progress,
        details: mpsc::Sender<UndoDetail>,
    ) -> Result<(PlannedUndo<'b>, u64), Error> {
        let Some(script) = planned.script.take() else {
            return Err(reject(planned.report.describe_refusal().unwrap_or_default()));
        };
        // The skipped rows are sent first, because they cannot be listed again once the entry has been undone.
        let list =
            move |copy: ReplayedUndo<'_>| copy.undo.list_skipped_rows(&mut |detail| send_detail(&details, detail));
        (planned.replay, ()) = run_on_copy(planned.replay, list).await?;
        let file = script.try_clone().map_err(to_read_error)?;
        let undone_indexes = planned.report.list_undone_indexes();
        let target = name_entries(&undone_indexes);
        let first = undone_indexes.first().copied().unwrap_or_default();
        let explain_error = |error: Error| {
            if error.kind() == FailureKind::DiskFull || error.sqlite_code == SQLITE_FULL {
                advise_table_restore(first)
            } else {
                error
            }
        };
        let sent = self.send_file(caller, file, Upload::Script, target, progress).await;
        let mut load = sent.map_err(explain_error)?;
        if let Some(upload) = &mut load.0 {
            upload.undo = Some(UndoRecord {
                undone_indexes,
                planned_index: planned.replay.index(),
            });
        }
        let applied = self
            .finish_script(caller, load, progress)
            .await
            .map_err(explain_error)?;
        planned.report.warnings.extend(applied.warning);
        Ok((planned, applied.index))
    }

    async fn plan_undo(
        &self,
        caller: &Caller,
        request: &UndoRequest,
        progress: &Progress,
    ) -> Result<PlannedUndo<'_>, Error> {
        if self.check_access(caller)?.archive_delay.is_none() {
            return Err(reject(ARCHIVING_OFF_MESSAGE));
        }
        let planned = Box::pin(self.replay_and_plan(caller, request, progress)).await;
        planned.map_err(|error| match error.kind() {
            FailureKind::Rejected => reject(format!("cannot undo {}: {error}", name_entries(&request.entries))),
            _ => fail(error),
        })
    }

    async fn replay_and_plan(
        &self,
        caller: &Caller,
        request: &UndoRequest,
        progress: &Progress,
    ) -> Result<PlannedUndo<'_>, Error> {
        let present = self.fetch_present_index(caller).await?;
        let mut reader = self.open_for_undo(caller).await?;
        // A vacuumed backup has other hidden rowids, and no log position.
        let unusable = reader.catalog.backups.iter().filter(|backup| !backup.is_replayable);
        reader.catalog.lost.extend(unusable);
        let selected = find_indexes(&reader, &request.entries, present)?;
        let first = *selected.first().ok_or_else(|| reject("no entry is selected"))?;
        let plan = {
            let planner = create_planner(&reader)?;
            let log = planner.latest_log();
            let start = log.point(log.last_stored_index().unwrap_or(0).min(first - 1));
            let plan = planner.plan_state(start).map_err(|rejection| match rejection.reason {
                RejectionReason::Suspect => reject(format!("{} --force", advise_manual_repair(SUSPECT_REASON, first))),
                _ => rejection.into(),
            })?;
            if plan.last != start {
                return Err(reject("the log archive has a gap after the preceding restore"));
            }
            plan
        };
        let (guard, scratch, restored) = self
            .rebuild(&reader, &plan, RebuildPurpose::WorkingCopy, progress)
            .await?;
        let _resources = reserve_backup_resources()?;
        let planning = async {
            let mut replay = restored.database.resume_replay().await?;
            if replay.index() != plan.last.index {
                return Err(reject("no earlier backup can be replayed"));
            }
            replay.begin_undo(selected, request.options.clone());
            self.plan_at_present(caller, reader, replay, progress).await
        };
        match planning.await {
            Ok((replay, (report, script))) => Ok(PlannedUndo {
                replay,
                report,
                script,
                scratch,
                _guard: guard,
            }),
            Err(_) if scratch.is_exhausted() => Err(advise_table_restore(first)),
            Err(error) => Err(error),
        }
    }

    /// Continues `replay`, which has begun an undo, to the present. Returns it with the report and the script.
    async fn plan_at_present(
        &self,
        caller: &Caller,
        mut reader: Reader<'_>,
        replay: ArchiveReplay,
        progress: &Progress,
    ) -> Result<(ArchiveReplay, (UndoReport, Option<TemporaryFile>)), Error> {
        // Segments may have been compacted during the download.
        reader.reload().await?;
        let replay = replay_archive(&reader, replay, u64::MAX, progress).await?;
        let present = self.fetch_present_index(caller).await?;
        let replay = self.replay_through(caller, replay, present, progress).await?;
        progress.set(Stage::Comparing);
        let plan = |copy: ReplayedUndo<'_>| {
            let (mut report, script) = copy.undo.plan(copy.writer)?;
            for (entry, label) in report.entries.iter_mut().zip(copy.labels) {
                entry.time = label.time_us.map(format_rfc3339);
                entry.user.clone_from(&label.user);
                entry.sql.clone_from(&label.sql);
            }
            Ok((report, script))
        };
        run_on_copy(replay, plan).await
    }

    async fn open_for_undo(&self, caller: &Caller) -> Result<Reader<'_>, Error> {
        let mut reader = self.open(caller, &RestoreRequest::default(), Selector::Own).await?;
        reader.mismatch_advice = MISMATCH_ADVICE;
        Ok(reader)
    }

    /// Waits until this node has applied every acknowledged write, and returns its applied index.
    async fn fetch_present_index(&self, caller: &Caller) -> Result<u64, Error> {
        let node = self.service.node();
        let read = ReadRequest::new(ReadLevel::Linearizable, caller.timeout);
        node.reader().confirm_read_on_any_node(read).await?;
        Ok(node.backups().fetch_revision().await?.index)
    }

    /// Continues `replay` through the entry `last`, from this node's Raft log, or from the archive if that was purged.
    async fn replay_through(
        &self,
        caller: &Caller,
        mut replay: ArchiveReplay,
        last: u64,
        progress: &Progress,
    ) -> Result<ArchiveReplay, Error> {
        let archive = self.service.node().archive();
        while replay.index() < last {
            let index = replay.index();
            progress.set(Stage::Replaying { index });
            if let NextSegment::Segment(segment) = archive.read_applied_after(index, LOG_READ_BYTES).await? {
                let apply = move || replay.apply(&segment, RecoveryTarget::Index(last)).map(|_| replay);
                replay = tokio::task::spawn_blocking(apply)
                    .await
                    .map_err(fail)?
                    .map_err(convert_error)?;
            } else {
                let reader = self.open_for_undo(caller).await?;
                replay = replay_archive(&reader, replay, last, progress).await?;
            }
            if replay.index() == index {
                return Err(reject(format!(
                    "the log archive has a gap after entry {index}, which this node's log does not fill"
                )));
            }
        }
        Ok(replay)
    }
}

/// Returns the error for an undo whose rows do not fit on the disk. `first` is the first of its entries.
fn advise_table_restore(first: u64) -> Error {
    fail(format!(
        "not enough disk space for this undo, so nothing was changed; undoing many rows needs up to eight times their \
         size; free some disk space, or run `quorlite restore tables TABLE --before {first}`, which needs less, but \
         discards the table's later changes unless you add `--suffix _old`"
    ))
}

/// Returns the indexes of `entries`, which must be in the cluster's current log. That log ends at the index `present`.
fn find_indexes(reader: &Reader<'_>, entries: &[String], present: u64) -> Result<BTreeSet<u64>, Error> {
    let planner = create_planner(reader)?;
    let mut indexes = BTreeSet::new();
    for entry in entries {
        let Ok(Target::Index {
            writer,
            index: index @ 1..,
        }) = Target::parse(entry)
        else {
            return Err(fail("each entry must be a log index of at least 1, or CLUSTER:INDEX"));
        };
        if index > present && writer.is_none() {
            return Err(reject(format!("the cluster's log has no such entry: {index}")));
        }
        if planner.find_log(writer, index)?.number != planner.latest_log().number {
            let reason = "a restore has replaced the whole database since";
            return Err(reject(advise_manual_repair(reason, entry)));
        }
        indexes.insert(index);
    }
    Ok(indexes)
}

fn create_planner<'r>(reader: &'r Reader<'_>) -> Result<Planner<'r>, Error> {
    let planner = Planner::for_own_history(&reader.catalog, reader.access.clone());
    planner.ok_or_else(|| reject("this cluster has not stored a backup yet"))
}

/// Continues `replay` through the entry `last`, or to the end of the archive if that comes first.
async fn replay_archive(
    reader: &Reader<'_>,
    replay: ArchiveReplay,
    last: u64,
    progress: &Progress,
) -> Result<ArchiveReplay, Error> {
    let runs: Vec<Run> = create_planner(reader)?
        .latest_log()
        .readable_runs(&reader.access)
        .copied()
        .collect();
    let mut end = replay.index();
    for run in runs.iter().filter(|run| run.start() < last) {
        if run.start() > end {
            return Err(reject(format!("the log archive has a gap after entry {end}")));
        }
        end = end.max(run.last().min(last));
    }
    Ok(reader
        .replay_log(&runs, end, RecoveryTarget::Index(end), replay, progress)
        .await?)
}

/// Runs `work` on a blocking thread. Dropping the future interrupts it.
async fn run_on_copy<T: Send + 'static>(
    mut replay: ArchiveReplay,
    work: impl FnOnce(ReplayedUndo<'_>) -> Result<T, sqlite::Error> + Send + 'static,
) -> Result<(ArchiveReplay, T), Error> {
    let mut guard = InterruptOnDrop(Some(replay.undo().map_err(convert_error)?.writer.interrupt_handle()));
    let result = tokio::task::spawn_blocking(move || replay.undo().and_then(work).map(|output| (replay, output))).await;
    guard.0 = None;
    result.map_err(fail)?.map_err(convert_error)
}

struct InterruptOnDrop(Option<Interrupt>);

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        if let Some(interrupt) = &self.0 {
            interrupt.request();
        }
    }
}

fn send_detail(details: &mpsc::Sender<UndoDetail>, detail: UndoDetail) -> Result<(), sqlite::Error> {
    details.blocking_send(detail).map_err(|_| sqlite::Error::Interrupted)
}

fn convert_error(error: impl Into<store::Error>) -> Error {
    match error.into() {
        store::Error::Sqlite(sqlite::Error::UndoRefused(reason)) => reject(reason),
        error @ store::Error::ArchiveMismatch(_) => reject(format!("{error}; {MISMATCH_ADVICE}")),
        error => fail(common::error_chain(&error)),
    }
}
