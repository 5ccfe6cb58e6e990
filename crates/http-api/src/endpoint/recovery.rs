//! Endpoints that manage automatic backups, and restore a backup or some tables on a running cluster.
//!
//! | endpoint | purpose |
//! | --- | --- |
//! | `GET /quorlite/backups` | Lists the automatic backups. |
//! | `POST /quorlite/backups` | Takes an automatic backup now. |
//! | `POST /quorlite/backups/verify` | Checks that a backup and the log archive can be restored. |
//! | `POST /quorlite/restore/backup` | Replaces the database with a backup. |
//! | `GET`, `POST /quorlite/restore/tables` | Previews or performs the restore of tables to a point in time. |
//!
//! Except for the listing, these tasks can take hours. Their response is therefore a stream of JSON lines: one with the
//! progress every second, which also keeps proxies from closing the connection, and finally the result or the error.

use std::time::Duration;

use backup::reports::{ListedBackup, Progress, Stage};
use backup::{Backups, DrillPlan, DrillReport, TableChange, TableRestoreReport, TableRestoreRequest};
use bytes::Bytes;
use futures_util::stream;
use hyper::StatusCode;
use serde_json::{Value, json};
use service::{Error, FailureKind, OUTCOME_UNKNOWN, Permission, ResponseBody, authorize};
use store::history::Relation;

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::transfer::{parse_recovery_options, parse_tables};
use crate::endpoint::{ApiRoute, GET, HandlerResult, POST, json_route};
use crate::failure;
use crate::json::writer::format_time;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module. A restore also requires the `backup` permission.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/backups", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(list_backups(request, &backend.backups)))),
    // A backup can replace or expire earlier backups, so the permission to read backups is not enough.
    json_route("/quorlite/backups", Exactly, POST, Permission::Snapshot, Open(|request, backend| Box::pin(take_backup(request, &backend.backups)))),
    json_route("/quorlite/backups/verify", Exactly, POST, Permission::Backup, Open(|request, backend| Box::pin(verify_backup(request, &backend.backups)))),
    json_route("/quorlite/restore/backup", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(restore_backup(request, &backend.backups)))),
    json_route("/quorlite/restore/tables", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(restore_tables(request, &backend.backups)))),
    json_route("/quorlite/restore/tables", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(restore_tables(request, &backend.backups)))),
];

const JSON_LINES_CONTENT_TYPE: &str = "application/x-ndjson";

/// Time between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Returns a `map_err` callback that builds the response for an error.
fn reject(request: &ApiRequest) -> impl FnOnce(Error) -> Box<ApiResponse> {
    move |error| {
        Box::new(match error.kind() {
            FailureKind::Rejected => ApiResponse::failure(StatusCode::BAD_REQUEST, error),
            _ => failure::operation_error(request, "", &error),
        })
    }
}

async fn list_backups(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let catalog = backups.catalog().map_err(reject(request))?;
    let listing = catalog.list().await.map_err(Error::from).map_err(reject(request))?;
    let tree = json!({
        "destination": catalog.describe(),
        "backups": Value::from_iter(listing.backups.iter().map(format_backup)),
        "default": listing.default.as_ref().ok(),
        "no_default_reason": listing.default.as_ref().err(),
    });
    Ok(ApiResponse::json_value(&tree, request.params.has_flag("pretty")))
}

async fn take_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    backups.catalog().map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(json!({"index": backups.take_backup(&caller, &progress).await?}))
    }))
}

async fn verify_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let name = request.params.text("name");
    let plan = backups.plan_drill(&request.caller, name.as_deref()).await;
    let plan = plan.map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(format_drill(
            &plan,
            &backups.run_drill(&caller, &plan, &progress).await?,
        ))
    }))
}

async fn restore_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let backup = find_backup(request, backups).await?;
    if request
        .params
        .text("time")
        .is_some_and(|time| time != format_time(backup.time))
    {
        return Err(reject(request)(backup.to_replaced_error()));
    }
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        let index = backups.restore_backup(&caller, &backup, &progress).await?;
        Ok(json!({"backup": format_backup(&backup), "index": index}))
    }))
}

/// Returns the backup that the `name` parameter selects. The default is the latest backup of this database.
async fn find_backup(request: &mut ApiRequest, backups: &Backups) -> Result<ListedBackup, Box<ApiResponse>> {
    let name = request.params.text("name");
    let found = backups.find_backup(&request.caller, name.as_deref()).await;
    found.map_err(reject(request))
}

async fn restore_tables(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    authorize(&request.caller, Permission::Backup).map_err(reject(request))?;
    let restore = TableRestoreRequest {
        tables: parse_tables(&request.params),
        at: request.params.text("at").unwrap_or_default().into_owned(),
        is_preview: GET.contains(&request.method),
        options: parse_recovery_options(&request.params),
    };
    if restore.tables.is_empty() || restore.at.is_empty() {
        let text = "the tables and at parameters are required, e.g. ?tables=customers,orders&at=48212";
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, text).into());
    }
    backups.log_archive().map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(format_report(
            &backups.restore_tables(&caller, &restore, &progress).await?,
        ))
    }))
}

/// Builds a response that runs a task and streams its progress and its result. The response owns the task, so the task
/// is canceled if the client disconnects.
fn stream_task<F>(start: impl FnOnce(Progress) -> F) -> ApiResponse
where
    F: Future<Output = Result<Value, Error>> + Send + 'static,
{
    let progress = Progress::default();
    let task = Box::pin(start(progress.clone()));
    let lines = stream::unfold(Some((task, progress)), |state| async move {
        let (mut task, progress) = state?;
        let (line, state) = match tokio::time::timeout(PROGRESS_INTERVAL, &mut task).await {
            Err(_) => (
                json!({"progress": format_stage(progress.stage())}),
                Some((task, progress)),
            ),
            Ok(Ok(result)) => (json!({"result": result}), None),
            Ok(Err(error)) if error.kind() == FailureKind::Unknown => {
                (json!({"error": error.to_string(), "code": OUTCOME_UNKNOWN}), None)
            }
            Ok(Err(error)) => (json!({"error": error.to_string()}), None),
        };
        Some((Ok(Bytes::from(format!("{line}\n"))), state))
    });
    ApiResponse {
        content_type: JSON_LINES_CONTENT_TYPE,
        payload: ResponseBody::Stream(Box::pin(lines)).into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

fn format_stage(stage: Stage) -> Value {
    match stage {
        Stage::Waiting => json!({"stage": "waiting"}),
        Stage::Uploading { bytes: None } => json!({"stage": "uploading"}),
        Stage::Uploading { bytes: Some(bytes) } => json!({"stage": "uploading", "bytes": bytes}),
        Stage::Downloading { bytes, total_bytes } => {
            json!({"stage": "downloading", "bytes": bytes, "total_bytes": total_bytes})
        }
        Stage::Checking => json!({"stage": "checking"}),
        Stage::Replaying { index } => json!({"stage": "replaying", "index": index}),
        Stage::Comparing => json!({"stage": "comparing"}),
        Stage::Replicating { bytes, total_bytes } => {
            json!({"stage": "replicating", "bytes": bytes, "total_bytes": total_bytes})
        }
        Stage::Applying => json!({"stage": "applying"}),
    }
}

fn format_backup(backup: &ListedBackup) -> Value {
    let relation = match backup.relation {
        Relation::Own => "own",
        Relation::Ancestor => "ancestor",
        Relation::Branch => "branch",
        Relation::Foreign => "foreign",
    };
    json!({
        "name": backup.name,
        "time": format_time(backup.time),
        "bytes": backup.bytes,
        "is_regular": backup.is_regular,
        "cluster_id": backup.cluster_id.map(|id| format!("{id:016x}")),
        "relation": relation,
        "is_suspect": backup.is_suspect,
    })
}

fn format_drill(plan: &DrillPlan, report: &DrillReport) -> Value {
    let archive = report.archive.as_ref().map(|archive| match archive {
        Ok(reached) => json!({
            "index": reached.index,
            "time": format_time(reached.time),
            "matched_hashes": reached.matched_hashes,
        }),
        Err(problem) => json!({"problem": problem}),
    });
    json!({
        "backup": plan.backup.as_ref().map(format_backup),
        "is_valid": report.backup_problem.is_none() && !matches!(report.archive, Some(Err(_))),
        "problem": report.backup_problem,
        "archive": archive,
        "seconds": report.duration.as_secs_f64(),
    })
}

fn format_report(report: &TableRestoreReport) -> Value {
    let format_change = |change: &TableChange| {
        json!({
            "name": change.name,
            "rows_inserted": change.rows_inserted,
            "rows_updated": change.rows_updated,
            "rows_deleted": change.rows_deleted,
            "schema_changes": change.schema_changes,
        })
    };
    let plan = &report.plan;
    let violations = plan.violations.iter();
    let violations = violations.map(|it| json!({"table": it.table, "parent": it.parent, "rows": it.rows}));
    json!({
        "restore_point": {"index": report.past_index, "time": format_time(report.past_time)},
        "tables": Value::from_iter(plan.tables.iter().map(format_change)),
        "foreign_key_violations": Value::from_iter(violations),
        "child_tables": Value::from_iter(plan.child_tables.iter().map(format_change)),
        "warnings": plan.warnings,
        "notes": plan.notes,
        "index": report.index,
    })
}
