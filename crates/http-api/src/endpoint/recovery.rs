//! Endpoints that manage automatic backups, and restore a backup or some tables on a running cluster.
//!
//! | endpoint | purpose |
//! | --- | --- |
//! | `GET /quorlite/backups` | Lists the histories, their backups, and what a restore would choose. |
//! | `POST /quorlite/backups` | Takes an automatic backup now. |
//! | `POST /quorlite/backups/verify` | Runs a restore drill. |
//! | `POST /quorlite/backups/retire` | Retires a history. |
//! | `GET /quorlite/archive` | Searches the writes in the log archive. |
//! | `GET`, `POST /quorlite/restore/backup` | Previews or performs the restore of the whole database. |
//! | `GET`, `POST /quorlite/restore/tables` | Previews or performs the restore of tables to a point in time. |
//! | `GET`, `POST /quorlite/undo` | Previews or performs the undo of log entries. |
//!
//! Most of these tasks can take hours. Their response is therefore a stream of JSON lines: one with the
//! progress every second, which also keeps proxies from closing the connection, and finally the result or the error.

use std::time::Duration;

use backup::reports::{Detail, Progress, SearchRequest};
use backup::{Backups, TableRestoreRequest, TableSelection, UndoOptions, UndoRequest};
use bytes::Bytes;
use common::responses::recovery::{RetiredHistory, TakenBackup};
use common::responses::task::TaskLine;
use common::responses::undo::{UNDO_ENTRIES_MAX, UndoDetail};
use futures_util::stream;
use hyper::StatusCode;
use serde_json::{Value, json};
use service::{Error, FailureKind, OUTCOME_UNKNOWN, Permission, ResponseBody};
use tokio::sync::mpsc;

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::transfer::{parse_restore_request, parse_tables, split_names};
use crate::endpoint::{ApiRoute, GET, HandlerResult, POST, json_route};
use crate::failure;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module. A restore also requires the `backup` permission.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/backups", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(list_backups(request, &backend.backups)))),
    // A backup can replace or expire earlier backups, so the permission to read backups is not enough.
    json_route("/quorlite/backups", Exactly, POST, Permission::Snapshot, Open(|request, backend| Box::pin(take_backup(request, &backend.backups)))),
    json_route("/quorlite/backups/verify", Exactly, POST, Permission::Backup, Open(|request, backend| Box::pin(verify_backup(request, &backend.backups)))),
    json_route("/quorlite/backups/retire", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(retire_history(request, &backend.backups)))),
    json_route("/quorlite/archive", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(search_archive(request, &backend.backups)))),
    json_route("/quorlite/restore/backup", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(preview_restore(request, &backend.backups)))),
    json_route("/quorlite/restore/backup", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(restore_backup(request, &backend.backups)))),
    json_route("/quorlite/restore/tables", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(restore_tables(request, &backend.backups)))),
    json_route("/quorlite/restore/tables", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(restore_tables(request, &backend.backups)))),
    json_route("/quorlite/undo", Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(undo_entries(request, &backend.backups)))),
    json_route("/quorlite/undo", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(undo_entries(request, &backend.backups)))),
];

const JSON_LINES_CONTENT_TYPE: &str = "application/x-ndjson";

/// Maximum number of writes that a search returns.
const SEARCH_ENTRIES_MAX: usize = 500;

/// Maximum number of details that wait for a slow client. Each can contain a whole row.
const QUEUED_DETAILS_MAX: usize = 2;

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

fn respond(request: &ApiRequest, tree: &Value) -> ApiResponse {
    ApiResponse::json_value(tree, request.params.has_flag("pretty"))
}

fn read_text(request: &ApiRequest, name: &str) -> String {
    request.params.text(name).unwrap_or_default().into_owned()
}

async fn list_backups(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let detail = if request.params.has_flag("verbose") {
        Detail::Verbose
    } else {
        Detail::Brief
    };
    let listing = backups.list(&request.caller, detail).await;
    Ok(respond(request, &json!(listing.map_err(reject(request))?)))
}

async fn take_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    backups.check_enabled().map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        let index = backups.take_backup(&caller, &progress).await?;
        Ok(json!(TakenBackup { index }))
    }))
}

async fn verify_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    backups.check_access(&request.caller).map_err(reject(request))?;
    let state = parse_restore_request(&request.params);
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(json!(backups.run_drill(&caller, &state, &progress).await?))
    }))
}

async fn retire_history(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let history = read_text(request, "history");
    let retired = backups.retire(&request.caller, &history).await;
    retired.map_err(reject(request))?;
    Ok(respond(request, &json!(RetiredHistory { history })))
}

async fn search_archive(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    backups.check_access(&request.caller).map_err(reject(request))?;
    let search = SearchRequest {
        since: read_text(request, "since"),
        at: read_text(request, "at"),
        contains: read_text(request, "contains"),
        history: read_text(request, "history"),
        count_max: SEARCH_ENTRIES_MAX,
    };
    let backups = backups.clone();
    let caller = request.caller.clone();
    let run = move |progress: Progress| async move { Ok(json!(backups.search(&caller, &search, &progress).await?)) };
    if request.params.has_flag("progress") {
        return Ok(stream_task(run));
    }
    let Ok(found) = tokio::time::timeout(request.caller.timeout, run(Progress::default())).await else {
        let text = "timed out reading the log archive; narrow the range with the since and at parameters, or add the \
             progress parameter, which removes the timeout";
        return Err(ApiResponse::failure(StatusCode::GATEWAY_TIMEOUT, text).into());
    };
    Ok(respond(request, &found.map_err(reject(request))?))
}

async fn preview_restore(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let state = parse_restore_request(&request.params);
    let plan = backups.preview_restore(&request.caller, &state).await;
    Ok(respond(request, &json!(plan.map_err(reject(request))?)))
}

async fn restore_backup(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    backups.check_access(&request.caller).map_err(reject(request))?;
    let state = parse_restore_request(&request.params);
    let expected = read_text(request, "expect");
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(json!(
            backups.restore_backup(&caller, &state, &expected, &progress).await?
        ))
    }))
}

async fn restore_tables(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let restore = TableRestoreRequest {
        tables: TableSelection {
            names: parse_tables(&request.params),
            suffix: read_text(request, "suffix"),
            excepted: split_names(&read_text(request, "except")),
        },
        state: parse_restore_request(&request.params),
        is_preview: GET.contains(&request.method),
    };
    if restore.tables.names.is_empty() || restore.state.at.is_empty() {
        let text = "the tables and at parameters are required, e.g. ?tables=customers,orders&at=48212";
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, text).into());
    }
    backups.check_access(&request.caller).map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    Ok(stream_task(move |progress| async move {
        Ok(json!(backups.restore_tables(&caller, &restore, &progress).await?))
    }))
}

async fn undo_entries(request: &mut ApiRequest, backups: &Backups) -> HandlerResult {
    let undo = UndoRequest {
        entries: split_names(&read_text(request, "entry")),
        options: UndoOptions {
            assigns_new_ids: request.params.has_flag("new_ids"),
            skips_conflicts: request.params.has_flag("skip_conflicts"),
            excepted: split_names(&read_text(request, "except")),
        },
        is_confirmed: request.params.has_flag("confirm"),
    };
    if !(1..=UNDO_ENTRIES_MAX).contains(&undo.entries.len()) {
        let text =
            format!("the entry parameter must list 1 to {UNDO_ENTRIES_MAX} log indexes, e.g. ?entry=48213,48215");
        return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, text).into());
    }
    backups.check_access(&request.caller).map_err(reject(request))?;
    let backups = backups.clone();
    let caller = request.caller.clone();
    if GET.contains(&request.method) {
        return Ok(stream_task(move |progress| async move {
            Ok(json!(backups.preview_undo(&caller, &undo, &progress).await?))
        }));
    }
    Ok(stream_task_with_details(move |progress, details| async move {
        Ok(json!(backups.undo(&caller, &undo, &progress, details).await?))
    }))
}

/// Builds a response that runs a task and streams its progress and its result. The response owns the task, so the task
/// is canceled if the client disconnects.
fn stream_task<F>(start: impl FnOnce(Progress) -> F) -> ApiResponse
where
    F: Future<Output = Result<Value, Error>> + Send + 'static,
{
    stream_task_with_details(|progress, _| start(progress))
}

/// Like [`stream_task`], and also streams the details that the task sends.
fn stream_task_with_details<F>(start: impl FnOnce(Progress, mpsc::Sender<UndoDetail>) -> F) -> ApiResponse
where
    F: Future<Output = Result<Value, Error>> + Send + 'static,
{
    let progress = Progress::default();
    let (sender, details) = mpsc::channel(QUEUED_DETAILS_MAX);
    let task = Box::pin(start(progress.clone(), sender));
    let lines = stream::unfold(Some((task, progress, details)), |state| async move {
        let (mut task, progress, mut details) = state?;
        let format_detail = |detail: UndoDetail| format_line(&TaskLine::Detail { detail: json!(detail) });
        let outcome = tokio::select! {
            biased;
            Some(detail) = details.recv() => {
                return Some((Ok(Bytes::from(format_detail(detail))), Some((task, progress, details))));
            }
            outcome = tokio::time::timeout(PROGRESS_INTERVAL, &mut task) => outcome,
        };
        // The task may have sent details right before it ended.
        let mut last_details = String::new();
        while outcome.is_ok()
            && let Ok(detail) = details.try_recv()
        {
            last_details += &format_detail(detail);
        }
        let (line, state) = match outcome {
            Err(_) => {
                let line = TaskLine::Progress {
                    progress: progress.stage(),
                };
                (line, Some((task, progress, details)))
            }
            Ok(Ok(result)) => (TaskLine::Result { result }, None),
            Ok(Err(error)) => {
                let code = (error.kind() == FailureKind::Unknown).then(|| OUTCOME_UNKNOWN.to_owned());
                let error = error.to_string();
                (TaskLine::Error { error, code }, None)
            }
        };
        Some((Ok(Bytes::from(last_details + &format_line(&line))), state))
    });
    ApiResponse {
        content_type: JSON_LINES_CONTENT_TYPE,
        payload: ResponseBody::Stream(Box::pin(lines)).into(),
        ..ApiResponse::empty(StatusCode::OK)
    }
}

fn format_line(line: &TaskLine) -> String {
    format!("{}\n", json!(line))
}
