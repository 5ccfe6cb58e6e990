//! Endpoints that export and import whole databases.
//!
//! | endpoint | purpose |
//! | --- | --- |
//! | `GET /db/backup` | Downloads the leader's database, or this node's with `noleader`. `at` selects a point in time. |
//! | `GET /dump` | libSQL's name for `/db/backup?fmt=sql`. |
//! | `POST /db/load` | Loads a SQLite file or SQL dump of any size on every node. |
//! | `POST /boot` | Replaces the database of a single-node cluster, bypassing the log. |

use std::fmt::Display;
use std::time::SystemTime;

use backup::reports::RestoreRequest;
use bytes::Bytes;
use common::text::{MalformedText, TextDecoder, UTF_8};
use common::{pg_dump, sqlite_header};
use futures_util::{StreamExt as _, stream};
use hyper::StatusCode;
use hyper::header::{CONTENT_LENGTH, HeaderMap};
use protocol::entry::LoadFormat;
use protocol::request::{IdempotencyKey, WriteReply};
use service::message::{BackupFormat, BackupRequest};
use service::session::SessionState;
use service::transfer::{self, BackupSource};
use service::{BootUpload, Error, FailureKind, LoadUpload, Permission, ResponseBody, Service, is_database};
use sql_syntax::{ScriptKind, ScriptScanner};
use store::events::{Event, EventKind};
use store::member::Leadership;
use xxhash_rust::xxh3::Xxh3;

use crate::endpoint::PathMatch::{Exactly, Prefix};
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::statements::INVALID_UTF8_MESSAGE;
use crate::endpoint::{self, ApiRoute, GET, HandlerResult, POST, json_route, plain_route, sql, transaction};
use crate::failure;
use crate::phase::Backend;
use crate::request::{ApiRequest, ChunkReader, Params, parse_idempotency_key, to_nonzero_micros};
use crate::response::{self, ApiResponse};

#[cfg(test)]
mod tests {
    mod backup;
    mod load;
}

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/db/backup", Prefix, GET, Permission::Backup, Open(|request, backend| Box::pin(handle_backup(request, backend)))),
    plain_route(DUMP_PATH, Exactly, GET, Permission::Backup, Open(|request, backend| Box::pin(handle_backup(request, backend)))),
    json_route("/db/load", Prefix, POST, Permission::Load, Open(|request, backend| Box::pin(handle_load(request, &backend.service)))),
    plain_route("/boot", Exactly, POST, Permission::Load, Open(|request, backend| Box::pin(handle_boot(request, &backend.service)))),
];

/// The path that `.dump` in libSQL's shell requests.
pub const DUMP_PATH: &str = "/dump";

const BINARY_CONTENT_TYPE: &str = "application/octet-stream";
const SQL_CONTENT_TYPE: &str = "application/sql";

/// An invalid set of backup parameters.
#[derive(Debug, thiserror::Error)]
enum BackupParamError {
    /// `vacuum` was combined with `fmt=sql` or `fmt=delete`. Clients depend on the exact message.
    #[error("invalid backup format")]
    VacuumWithFormat,
    /// The `fmt` parameter names an unknown format.
    #[error("unknown fmt \"{0}\"; valid formats are binary, delete and sql")]
    Format(String),
    /// The `tables` parameter was used without `fmt=sql`.
    #[error("the tables parameter requires fmt=sql")]
    Tables,
}

/// Streams a backup.
async fn handle_backup(request: &mut ApiRequest, backend: &Backend) -> HandlerResult {
    let format = match request.uri.path() {
        DUMP_PATH => "sql".to_owned(),
        _ => request.params.text("fmt").unwrap_or_default().to_lowercase(),
    };
    let options = match parse_backup_options(format, &request.params) {
        Ok(options) => options,
        Err(invalid @ BackupParamError::VacuumWithFormat) => {
            return Err(ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, invalid).into());
        }
        Err(invalid) => return Err(ApiResponse::failure(StatusCode::BAD_REQUEST, invalid).into()),
    };
    let source = if request.params.has_flag("noleader") {
        BackupSource::Node
    } else {
        BackupSource::Cluster
    };
    let content_type = match options.form() {
        BackupFormat::Wal | BackupFormat::Rollback | BackupFormat::Compact => BINARY_CONTENT_TYPE,
        BackupFormat::Sql => SQL_CONTENT_TYPE,
    };
    let at = request.params.text("at");
    let started = match &at {
        Some(_) => {
            let state = parse_restore_request(&request.params);
            let past = backend
                .backups
                .point_in_time_backup(&request.caller, options, &state)
                .await;
            past.map(|body| (body, 0))
        }
        None => backend.service.backup(&request.caller, options, source).await,
    };
    match started {
        Ok((body, index)) => {
            request.state.record_backup(SystemTime::now());
            let event = Event::info(EventKind::Backup, "a client started to download a backup");
            backend.service.node().events().record(event);
            Ok(ApiResponse {
                content_type,
                index,
                ..make_backup_response(body).await
            })
        }
        Err(error) if at.is_some() && error.kind() == FailureKind::Rejected => {
            Err(ApiResponse::failure(StatusCode::BAD_REQUEST, error).into())
        }
        Err(error) => Err(failure::operation_error(request, "", &error).into()),
    }
}

/// Builds a response that has a `Content-Length` if `body` is a SQLite file. Any HTTP client can then detect a truncated
/// download, even through a proxy that uses HTTP/1.0. The length of other formats is not known in advance.
async fn make_backup_response(mut body: ResponseBody) -> ApiResponse {
    let mut headers = HeaderMap::new();
    if let ResponseBody::Stream(mut chunks) = body {
        let first = chunks.next().await;
        if let Some(Ok(chunk)) = &first
            && is_database(chunk)
            && let Some(bytes) = chunk.first_chunk().and_then(sqlite_header::declared_bytes)
        {
            headers.insert(CONTENT_LENGTH, bytes.into());
        }
        body = ResponseBody::Stream(Box::pin(stream::iter(first).chain(chunks)));
    }
    let response = ApiResponse {
        payload: body.into(),
        ..ApiResponse::empty(StatusCode::OK)
    };
    response.with_headers(headers)
}

/// Parses the parameters that select a stored state.
pub(super) fn parse_restore_request(params: &Params) -> RestoreRequest {
    let read_text = |name| params.text(name).unwrap_or_default().into_owned();
    RestoreRequest {
        name: read_text("name"),
        at: read_text("at"),
        history: read_text("history"),
        is_forced: params.has_flag("force"),
    }
}

/// Parses the options of a backup in `format` from the query string.
fn parse_backup_options(format: String, params: &Params) -> Result<BackupRequest, BackupParamError> {
    let form = match (format.as_str(), params.has_flag("vacuum")) {
        ("sql" | "delete", true) => return Err(BackupParamError::VacuumWithFormat),
        ("sql", false) => BackupFormat::Sql,
        ("delete", false) => BackupFormat::Rollback,
        ("" | "binary", true) => BackupFormat::Compact,
        ("" | "binary", false) => BackupFormat::Wal,
        (_, _) => return Err(BackupParamError::Format(format)),
    };
    let tables = parse_tables(params);
    if form != BackupFormat::Sql && !tables.is_empty() {
        return Err(BackupParamError::Tables);
    }
    Ok(BackupRequest {
        form: form.into(),
        tables,
        compress: params.has_flag("compress"),
    })
}

pub(super) fn parse_tables(params: &Params) -> Vec<String> {
    split_names(&params.text("tables").unwrap_or_default())
}

/// Splits a comma-separated list of table names.
pub(super) fn split_names(text: &str) -> Vec<String> {
    let names = text.split(',').map(|name| name.trim().to_owned());
    names.filter(|name| !name.is_empty()).collect()
}

/// Minimum size in bytes of a database file that is uploaded to `/boot`.
const BOOT_BYTES_MIN: usize = 32;

/// The magic bytes of a gzip file (RFC 1952).
const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];

const EMPTY_BODY_MESSAGE: &str =
    "the body is empty, so nothing was loaded; to send a file with curl, use --data-binary @FILE";

const GZIP_BODY_MESSAGE: &str =
    "the body is compressed with gzip; decompress it first: gunzip -c FILE | curl --data-binary @- URL";

/// The prefix that a follower adds to the leader's error message when a forwarded load of a SQLite file fails.
const REMOTE_ERROR_PREFIX: &str = "remote node failed to load: ";

/// Fails if `session` does not allow the import at `path`, because it is in a transaction or has set `query_only`.
fn check_session_allows_import(session: &SessionState, path: &str) -> Result<(), Box<ApiResponse>> {
    if session.transaction().is_some() {
        return Err(bad_request(&format!(
            "a load cannot be part of a transaction; commit or roll back the open transaction before calling {path}"
        )));
    }
    if session.is_query_only() {
        return Err(bad_request(&format!(
            "attempt to write a readonly database; run PRAGMA query_only=OFF in this session before calling {path}"
        )));
    }
    Ok(())
}

/// Handles `/db/load`, which imports a SQLite file or SQL dump on every node.
async fn handle_load(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let mut session = transaction::parse_session(request)?;
    let mut chunks = ChunkReader::new(request);
    let outcome = match check_session_allows_import(&session, "/db/load") {
        Ok(()) => load_from_body(request, service, &mut chunks, &mut session).await,
        Err(rejection) => Err(rejection),
    };
    let response = outcome.unwrap_or_else(|response| *response);
    // Read and discard the rest of the body, so that a client that is still sending receives the response. Skip this if
    // the request was redirected or the upload does not fit on disk, because receiving the whole body would waste time.
    if !response.status.is_redirection() && response.status != StatusCode::INSUFFICIENT_STORAGE {
        chunks.drain().await;
    }
    if transaction::has_session(request) {
        return Ok(transaction::with_session_headers(response, &session));
    }
    Ok(response)
}

/// Replicates the request body to all nodes in chunks, and then makes every node load the uploaded data.
/// A SQL dump runs with the settings and the counters of `session`, and updates those counters.
async fn load_from_body(
    request: &ApiRequest,
    service: &Service,
    chunks: &mut ChunkReader,
    session: &mut SessionState,
) -> Result<ApiResponse, Box<ApiResponse>> {
    let to_response = |error| Box::new(failure::operation_error(request, "", &error));
    let mut load = service.begin_load(&request.caller).await.map_err(to_response)?;
    check_disk_space(request, service)?;
    load.expected_bytes = request.content_length().unwrap_or(0);
    let Some(first) = chunks.next().await? else {
        return Err(bad_request(EMPTY_BODY_MESSAGE));
    };
    if pg_dump::is_dump(&first) {
        return Err(bad_request(pg_dump::REJECTION_MESSAGE));
    }
    if first.starts_with(GZIP_MAGIC) {
        return Err(bad_request(GZIP_BODY_MESSAGE));
    }
    let form = if is_database(&first) {
        LoadFormat::File
    } else {
        LoadFormat::Sql
    };
    let dump = (form == LoadFormat::Sql).then(|| DumpDecoder::new(session.pragmas().concat()));
    match append_chunks(request, &mut load, first, chunks, dump).await {
        Ok(key) => {
            let timeout = if request.params.has_flag("timeout") {
                request.caller.timeout
            } else {
                load.default_finish_timeout()
            };
            load.timings = request.params.has_flag("timings");
            if form == LoadFormat::Sql {
                load.db_timeout_us = request.params.db_timeout().map_or(0, to_nonzero_micros);
                load.counters = session.counters();
            }
            let finished = load.finish(form, key, timeout).await;
            Ok(match finished {
                Ok(served) => {
                    session.record_counters(&served.response);
                    make_load_response(request, form, &served.response, served.served_by.as_deref())
                }
                Err(error) => make_load_error_response(request, service, form, &error),
            })
        }
        Err(response) => {
            load.cancel().await;
            Err(response)
        }
    }
}

/// Rejects an upload whose `Content-Length` exceeds the available disk space, before any of the body is read.
fn check_disk_space(request: &ApiRequest, service: &Service) -> Result<(), Box<ApiResponse>> {
    let checked = transfer::check_disk_space(service.node(), request.content_length().unwrap_or(0));
    checked.map_err(|error| Box::new(ApiResponse::failure(StatusCode::INSUFFICIENT_STORAGE, error)))
}

fn bad_request(text: &str) -> Box<ApiResponse> {
    Box::new(ApiResponse::failure(StatusCode::BAD_REQUEST, text))
}

/// Replicates the chunk `first` and the remaining `chunks` through the Raft log. SQL text passes through `dump`. If the
/// client sent an idempotency key, returns that key together with a hash of the whole body.
async fn append_chunks(
    request: &ApiRequest,
    load: &mut LoadUpload,
    first: Bytes,
    chunks: &mut ChunkReader,
    mut dump: Option<DumpDecoder>,
) -> Result<Option<IdempotencyKey>, Box<ApiResponse>> {
    let invalid_text = |text: String| Box::new(response::request_failed(request.params.style(), &text, None));
    let mut hasher = Xxh3::new();
    let mut next = Some(first);
    while let Some(mut chunk) = next {
        if let Some(dump) = &mut dump {
            chunk = dump.decode(&chunk).map_err(invalid_text)?;
        }
        hasher.update(&chunk);
        let appended = load.append_chunk(chunk).await;
        appended.map_err(|error| Box::new(failure::operation_error(request, "", &error)))?;
        next = chunks.next().await?;
    }
    dump.map(DumpDecoder::finish).transpose().map_err(invalid_text)?;
    parse_idempotency_key(&request.headers, request.caller.identity.name(), || hasher.digest())
}

/// Converts an uploaded dump to UTF-8, and checks it before the load is logged. The rules of the code that executes a load
/// cannot become stricter, because that code also replays log archives.
struct DumpDecoder {
    decoder: TextDecoder,
    scanner: ScriptScanner,
    /// The session's PRAGMA statements, until they are prepended to the first chunk. They contain no line break, so that
    /// the line numbers in errors match the client's file.
    pragmas: String,
}

impl DumpDecoder {
    fn new(pragmas: String) -> Self {
        Self {
            decoder: TextDecoder::new(UTF_8),
            scanner: ScriptScanner::default(),
            pragmas,
        }
    }

    fn decode(&mut self, chunk: &[u8]) -> Result<Bytes, String> {
        let mut text = std::mem::take(&mut self.pragmas);
        let start = text.len();
        self.decoder.decode(chunk, &mut text).map_err(|error| match error {
            MalformedText { encoding, .. } if encoding != UTF_8 => error.to_string(),
            MalformedText { line: 1, .. } => INVALID_UTF8_MESSAGE.to_owned(),
            MalformedText { line, .. } => format!("{INVALID_UTF8_MESSAGE} (line {line})"),
        })?;
        self.scanner
            .push(&text.as_bytes()[start..])
            .map_err(|error| error.to_string())?;
        // The decoder reserves three times the size of the chunk.
        text.shrink_to_fit();
        Ok(text.into())
    }

    fn finish(mut self) -> Result<(), String> {
        self.decode(&[])?;
        self.scanner.finish(ScriptKind::Dump).map_err(|error| error.to_string())
    }
}

fn make_load_response(request: &ApiRequest, form: LoadFormat, reply: &WriteReply, leader: Option<&str>) -> ApiResponse {
    match &reply.error {
        Some(failure) if form == LoadFormat::File => {
            let prefix = leader.map_or("", |_| REMOTE_ERROR_PREFIX);
            let text = format!("{prefix}error swapping databases: {}", failure.message);
            ApiResponse::failure(StatusCode::INTERNAL_SERVER_ERROR, text)
        }
        Some(_) | None => {
            let style = request.params.style();
            let began = request.caller.started_at;
            let results = sql::make_write_response(style, reply, sql::WriteEffect::Committed, began, None);
            endpoint::with_served_by(request, results, leader)
        }
    }
}

/// Builds the error response for a failed load: one line of text for a SQLite file, or a JSON error for SQL text.
fn make_load_error_response(request: &ApiRequest, service: &Service, form: LoadFormat, error: &Error) -> ApiResponse {
    match form {
        LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot if service.node().is_leader(Leadership::Active) => {
            failure::operation_error(request, "", error)
        }
        LoadFormat::File | LoadFormat::Restore | LoadFormat::Boot => {
            failure::operation_error(request, REMOTE_ERROR_PREFIX, error)
        }
        LoadFormat::Sql | LoadFormat::Tables | LoadFormat::Cancel => failure::sql_error(request, error),
    }
}

/// Replaces the database of a single-node cluster.
async fn handle_boot(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let mut chunks = ChunkReader::new(request);
    match boot_from_body(request, service, &mut chunks).await {
        Ok(()) => Ok(ApiResponse::empty(StatusCode::OK)),
        Err(response) if response.status == StatusCode::INSUFFICIENT_STORAGE => Err(response),
        Err(response) => {
            chunks.drain().await;
            Err(response)
        }
    }
}

async fn boot_from_body(
    request: &ApiRequest,
    service: &Service,
    chunks: &mut ChunkReader,
) -> Result<(), Box<ApiResponse>> {
    check_session_allows_import(&transaction::parse_session(request)?, "/boot")?;
    let to_response = |error| Box::new(boot_error_response(&error));
    if service.node().is_leader(Leadership::Active) {
        check_disk_space(request, service)?;
    }
    let first = chunks.next().await?.unwrap_or_default();
    let mut boot = begin_boot(request, service, &first)?;
    boot.expected_bytes = request.content_length().unwrap_or(0);
    let mut next = Some(first);
    while let Some(chunk) = next {
        boot = boot.write(chunk).await.map_err(to_response)?;
        next = chunks.next().await?;
    }
    boot.finish().await.map_err(to_response)
}

/// Starts a `/boot` import. Fails if `first`, the first chunk of the body, is not the start of a SQLite database, or if
/// this node is not the leader of a single-node cluster.
fn begin_boot(request: &ApiRequest, service: &Service, first: &[u8]) -> Result<BootUpload, Box<ApiResponse>> {
    if first.len() < BOOT_BYTES_MIN {
        return Err(Box::new(unavailable_response("EOF")));
    }
    if pg_dump::is_dump(first) {
        return Err(bad_request(pg_dump::REJECTION_MESSAGE));
    }
    if first.starts_with(GZIP_MAGIC) {
        return Err(bad_request(GZIP_BODY_MESSAGE));
    }
    if !is_database(first) {
        return Err(bad_request("invalid SQLite data"));
    }
    let boot = service.begin_boot(&request.caller);
    boot.map_err(|error| Box::new(boot_error_response(&error)))
}

fn boot_error_response(error: &Error) -> ApiResponse {
    match error.kind() {
        FailureKind::NoLeader => unavailable_response("not leader"),
        FailureKind::Unauthorized => ApiResponse::failure(StatusCode::UNAUTHORIZED, error),
        FailureKind::InvalidDatabase => ApiResponse::failure(StatusCode::BAD_REQUEST, error),
        _ => unavailable_response(error),
    }
}

fn unavailable_response(text: impl Display) -> ApiResponse {
    ApiResponse::failure(StatusCode::SERVICE_UNAVAILABLE, text)
}
