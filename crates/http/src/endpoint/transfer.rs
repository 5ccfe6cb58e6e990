//! Hands out whole databases, and takes them in.
//!
//! | endpoint | database |
//! | --- | --- |
//! | `GET /db/backup` | a copy of the leader's or, with `noleader`, of this node's; with `at`, a past state from the archive |
//! | `GET /quorlite/archive` | lists the entries of the archive |
//! | `POST /db/load` | a SQLite file or SQL text for every node, however long it is |
//! | `POST /boot` | a file in the place of a lone node's database, around the log |

use std::fmt::Display;
use std::time::SystemTime;

use bytes::Bytes;
use command::entry::Form;
use command::request::{Key, WriteReply};
use hyper::StatusCode;
use serde_json::json;
use service::operation::{Backup, BackupForm};
use service::transfer::{ArchivedEntry, Source, WantedEntries};
use service::{Boot, Error, FailureKind, Load, Permission, is_database};
use xxhash_rust::xxh3::Xxh3;

use crate::endpoint::{GET, POST, sql, transaction};
use crate::json::writer;
use crate::request::{ApiRequest, Params, Pieces, Utf8, client_key};
use crate::response::{self, ApiResponse};
use crate::route::Match::{Exactly, Prefix};
use crate::route::{Route, json_route, plain_route};

#[cfg(test)]
mod tests {
    mod backup;
    mod load;
}

/// The endpoints of this file.
#[rustfmt::skip]
pub const ROUTES: &[Route] = &[
    plain_route("/db/backup", Prefix, GET, Permission::Backup, |request| Box::pin(backup(request))),
    json_route("/quorlite/archive", Exactly, GET, Permission::Backup, |request| Box::pin(archive(request))),
    json_route("/db/load", Prefix, POST, Permission::Load, |request| Box::pin(load(request))),
    plain_route("/boot", Exactly, POST, Permission::Load, |request| Box::pin(boot(request))),
];

/// Entries of the archive that are listed at a time.
const ENTRIES_MAX: usize = 500;

const OCTETS: &str = "application/octet-stream";
const SQL: &str = "application/sql";

/// A request for a kind of backup that does not exist.
#[derive(Debug, thiserror::Error)]
enum Invalid {
    /// A combination of forms. Clients know the text.
    #[error("invalid backup format")]
    Combination,
    /// A form.
    #[error("fmt \"{0}\" is not known; there are binary, delete and sql")]
    Format(String),
    /// Some tables of a file.
    #[error("tables selects what a dump holds: it needs fmt=sql")]
    Tables,
}

/// Hands out a backup.
async fn backup(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.backups);
    if let Err(error) = request.service().check_open() {
        return response::operation(request, "", &error);
    }
    let wanted = match wanted(&request.params) {
        Ok(wanted) => wanted,
        Err(invalid @ Invalid::Combination) => return ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, invalid),
        Err(invalid) => return ApiResponse::failure(StatusCode::BAD_REQUEST, invalid),
    };
    let source = if request.params.flag("noleader") {
        Source::Node
    } else {
        Source::Cluster
    };
    let content_type = match wanted.form() {
        BackupForm::Wal | BackupForm::Rollback | BackupForm::Compact => OCTETS,
        BackupForm::Text => SQL,
    };
    let at = request.params.text("at");
    let begun = match &at {
        Some(at) => {
            let past = request.service().past_backup(&request.caller, wanted, at).await;
            past.map(|body| (body, 0))
        }
        None => request.service().backup(&request.caller, wanted, source).await,
    };
    match begun {
        Ok((body, index)) => {
            request.state.backed_up(SystemTime::now());
            ApiResponse {
                content_type,
                index,
                payload: body.into(),
                ..ApiResponse::empty(StatusCode::OK)
            }
        }
        Err(error) if at.is_some() && error.kind() == FailureKind::Refused => {
            ApiResponse::failure(StatusCode::BAD_REQUEST, error)
        }
        Err(error) => response::operation(request, "", &error),
    }
}

/// Lists the entries of the archive, with their times.
async fn archive(request: &mut ApiRequest) -> ApiResponse {
    let text = |name| request.params.text(name).unwrap_or_default();
    let (since, at, contains) = (text("since"), text("at"), text("contains"));
    let wanted = WantedEntries {
        since: &since,
        at: &at,
        contains: &contains,
        count_max: ENTRIES_MAX,
    };
    let listed = request.service().archived_entries(&request.caller, wanted);
    let entries = match tokio::time::timeout(request.caller.timeout, listed).await {
        Ok(Ok(entries)) => entries,
        Ok(Err(error)) if error.kind() == FailureKind::Refused => {
            return ApiResponse::failure(StatusCode::BAD_REQUEST, error);
        }
        Ok(Err(error)) => return response::operation(request, "", &error),
        Err(_) => {
            let text = "the archive has not answered in time: ask for less, with since and at, or set a longer timeout";
            return ApiResponse::failure(StatusCode::GATEWAY_TIMEOUT, text);
        }
    };
    let entry = |entry: &ArchivedEntry| {
        let time = writer::time_text(entry.time);
        json!({"index": entry.index, "time": time, "text": entry.text})
    };
    let tree = json!({
        "entries": entries.iter().map(entry).collect::<Vec<_>>(),
        "has_more": entries.len() == ENTRIES_MAX,
    });
    ApiResponse::tree(&tree, request.params.flag("pretty"))
}

/// Returns the backup that the query string asks for.
fn wanted(params: &Params) -> Result<Backup, Invalid> {
    let format = params.text("fmt").unwrap_or_default().to_lowercase();
    let form = match (format.as_str(), params.flag("vacuum")) {
        ("sql" | "delete", true) => return Err(Invalid::Combination),
        ("sql", false) => BackupForm::Text,
        ("delete", false) => BackupForm::Rollback,
        ("" | "binary", true) => BackupForm::Compact,
        ("" | "binary", false) => BackupForm::Wal,
        (_, _) => return Err(Invalid::Format(format)),
    };
    let tables = tables(params);
    if form != BackupForm::Text && !tables.is_empty() {
        return Err(Invalid::Tables);
    }
    Ok(Backup {
        form: form.into(),
        tables,
        compress: params.flag("compress"),
    })
}

fn tables(params: &Params) -> Vec<String> {
    let text = params.text("tables").unwrap_or_default();
    let names = text.split(',').map(|name| name.trim().to_owned());
    names.filter(|name| !name.is_empty()).collect()
}

/// Minimum length of a file for `/boot`.
const BOOT_BYTES_MIN: usize = 32;

/// The first bytes of a gzip file (RFC 1952).
const GZIP: &[u8] = &[0x1f, 0x8b];

const NOTHING_SENT: &str = "the body is empty, so nothing was loaded; curl sends a file with --data-binary @FILE";

const COMPRESSED: &str = "the body is compressed with gzip; send what gunzip makes of it: \
                          gunzip -c FILE | curl --data-binary @- URL";

/// The byte order marks that a text in UTF-16 may begin with.
const UTF_16: [&[u8]; 2] = [&[0xff, 0xfe], &[0xfe, 0xff]];

const IN_UTF_16: &str = "the text is in UTF-16, as PowerShell writes it by >; send it in UTF-8: \
                         iconv -f UTF-16 -t UTF-8 FILE | curl --data-binary @- URL";

/// The prefix of the leader's errors about a file, on a node that forwarded the file.
const REMOTE: &str = "remote node failed to load: ";

/// Loads a database on every node.
async fn load(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.loads);
    if !matches!(transaction::of(request), Ok(None)) {
        let text = "a load cannot be part of a transaction: it takes effect by itself";
        return ApiResponse::failure(StatusCode::BAD_REQUEST, text);
    }
    let mut pieces = Pieces::new(request.body.take());
    let response = take(request, &mut pieces).await.unwrap_or_else(|response| *response);
    if !response.status.is_redirection() && response.status != StatusCode::INSUFFICIENT_STORAGE {
        pieces.drain().await;
    }
    response
}

/// Sends the pieces of a body to all nodes, and has them loaded.
async fn take(request: &ApiRequest, pieces: &mut Pieces) -> Result<ApiResponse, Box<ApiResponse>> {
    let operation = |error| Box::new(response::operation(request, "", &error));
    let mut load = request.service().begin_load(&request.caller).await.map_err(operation)?;
    check_room(request)?;
    let Some(first) = pieces.next().await? else {
        return Err(refuse(NOTHING_SENT));
    };
    if first.starts_with(GZIP) {
        return Err(refuse(COMPRESSED));
    }
    if UTF_16.iter().any(|begin| first.starts_with(begin)) {
        return Err(refuse(IN_UTF_16));
    }
    let form = match is_database(&first) {
        true => Form::File,
        false => Form::Text,
    };
    if form == Form::File {
        check_applications(request).await?;
    }
    match append_chunk(request, &mut load, first, pieces, form).await {
        Ok(key) => {
            let timeout = match request.params.flag("timeout") {
                true => request.caller.timeout,
                false => load.end_time_max(),
            };
            load.timings = request.params.flag("timings");
            let finished = load.finish(form, key, timeout).await;
            Ok(match finished {
                Ok(served) => loaded(request, form, &served.answer, served.by.as_deref()),
                Err(error) => failed(request, form, &error),
            })
        }
        Err(response) => {
            load.give_up().await;
            Err(response)
        }
    }
}

/// The refusal of a file that would replace those of applications.
const HOLDS_APPLICATIONS: &str = "this cluster holds the files of applications under `quorlite run`, which would be replaced too: stop them, and send the file with ?force";

/// Refuses a body that is too long for the disk, before the client sends it.
fn check_room(request: &ApiRequest) -> Result<(), Box<ApiResponse>> {
    let checked = request.service().check_room_for(request.length().unwrap_or(0) as u64);
    checked.map_err(|error| Box::new(ApiResponse::failure(StatusCode::INSUFFICIENT_STORAGE, error)))
}

/// Refuses to replace the files of applications under `quorlite run`, unless the client insists.
async fn check_applications(request: &ApiRequest) -> Result<(), Box<ApiResponse>> {
    if request.params.flag("force") {
        return Ok(());
    }
    match request.service().holds_applications().await {
        Ok(true) => Err(refuse(HOLDS_APPLICATIONS)),
        Err(error) if error.kind() == FailureKind::Busy => {
            Err(Box::new(ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, error)))
        }
        // A database that cannot be read may be replaced.
        Ok(false) | Err(_) => Ok(()),
    }
}

fn refuse(text: &str) -> Box<ApiResponse> {
    Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, text))
}

/// Sends all pieces to the nodes. Returns the client's key, whose hash covers the whole body.
async fn append_chunk(
    request: &ApiRequest,
    load: &mut Load,
    first: Bytes,
    pieces: &mut Pieces,
    form: Form,
) -> Result<Option<Key>, Box<ApiResponse>> {
    let invalid_text = |utf8: &Utf8| {
        let text = match utf8.line() {
            1 => sql::INVALID_TEXT.to_owned(),
            line => format!("{} (line {line})", sql::INVALID_TEXT),
        };
        Box::new(response::request_failed(request.params.style(), &text, None))
    };
    let mut hasher = Xxh3::new();
    let mut utf8 = Utf8::default();
    let mut next = Some(first);
    while let Some(piece) = next {
        if form == Form::Text && !utf8.takes(&piece) {
            return Err(invalid_text(&utf8));
        }
        hasher.update(&piece);
        let gathered = load.append_chunk(piece).await;
        gathered.map_err(|error| Box::new(response::operation(request, "", &error)))?;
        next = pieces.next().await?;
    }
    if form == Form::Text && !utf8.is_whole() {
        return Err(invalid_text(&utf8));
    }
    client_key(&request.headers, || hasher.digest())
}

fn loaded(request: &ApiRequest, form: Form, reply: &WriteReply, leader: Option<&str>) -> ApiResponse {
    match &reply.error {
        Some(failure) if form == Form::File => {
            let prefix = leader.map_or("", |_| REMOTE);
            let text = format!("{prefix}error swapping databases: {}", failure.message);
            ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, text)
        }
        Some(_) | None => {
            let results = sql::results(request.params.style(), reply, request.caller.began, Vec::new());
            sql::served_by(request, results, leader)
        }
    }
}

/// Answers a failed load: for a file with one line of text, for SQL text like a request.
fn failed(request: &ApiRequest, form: Form, error: &Error) -> ApiResponse {
    match form {
        Form::File | Form::Restore | Form::Boot if request.service().leads() => response::operation(request, "", error),
        Form::File | Form::Restore | Form::Boot => response::operation(request, REMOTE, error),
        Form::Text | Form::Nothing => response::sql(request, error),
    }
}

/// Replaces the database of a lone node.
async fn boot(request: &mut ApiRequest) -> ApiResponse {
    request.count(|requests| &requests.boot);
    let mut pieces = Pieces::new(request.body.take());
    match receive(request, &mut pieces).await {
        Ok(()) => ApiResponse::empty(StatusCode::OK),
        Err(response) if response.status == StatusCode::INSUFFICIENT_STORAGE => *response,
        Err(response) => {
            pieces.drain().await;
            *response
        }
    }
}

async fn receive(request: &ApiRequest, pieces: &mut Pieces) -> Result<(), Box<ApiResponse>> {
    let refused = |error| Box::new(refused(&error));
    if request.service().leads() {
        check_room(request)?;
    }
    let first = pieces.next().await?.unwrap_or_default();
    check_applications(request).await?;
    let mut boot = begin_boot(request, &first)?;
    let mut next = Some(first);
    while let Some(piece) = next {
        boot = boot.write(piece).await.map_err(refused)?;
        next = pieces.next().await?;
    }
    boot.finish().await.map_err(refused)
}

/// Begins a boot. First checks the size and kind of the file by its first bytes, and whether this node may be booted at
/// all.
fn begin_boot(request: &ApiRequest, first: &[u8]) -> Result<Boot, Box<ApiResponse>> {
    if first.len() < BOOT_BYTES_MIN {
        return Err(Box::new(unavailable("EOF")));
    }
    if first.starts_with(GZIP) {
        return Err(refuse(COMPRESSED));
    }
    if !is_database(first) {
        return Err(refuse("invalid SQLite data"));
    }
    let boot = request.service().begin_boot(&request.caller);
    boot.map_err(|error| Box::new(refused(&error)))
}

fn refused(error: &Error) -> ApiResponse {
    match error.kind() {
        FailureKind::NoLeader => unavailable("not leader"),
        FailureKind::Unfit => ApiResponse::failure(StatusCode::BAD_REQUEST, error),
        _ => unavailable(error),
    }
}

fn unavailable(text: impl Display) -> ApiResponse {
    ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, text)
}
