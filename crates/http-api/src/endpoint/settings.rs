//! `/quorlite/settings`, which shows and changes the cluster settings.

use common::responses::cluster::{CurrentSettings, WriteMode};
use hyper::{Method, StatusCode};
use protocol::capture::CapturedTables;
use protocol::entry::SettingsChange;
use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;
use serde::Deserialize;
use serde_json::json;
use service::{Permission, Service};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::cluster::{json_response, respond_from_leader};
use crate::endpoint::{ApiRoute, GET_POST, HandlerResult, json_route};
use crate::failure;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/quorlite/settings", Exactly, GET_POST, Permission::Load, Open(|request, backend| Box::pin(handle_settings(request, &backend.service)))),
];

const FOREIGN_KEYS_NOTICE: &str = "the setting takes effect on every node for all writes after the returned log index, but open connections \
     of drivers keep their setting; existing rows are not checked for foreign key violations";
const AUTO_BACKUPS_NOTICE: &str = "the setting takes effect on the leader from the next backup interval";
const CHANGES_NOTICE: &str = "the setting takes effect on every node for all writes after the returned log index; using -cdc-config or \
     /db/changes enables change capture automatically";
const TIME_ZONE_NOTICE: &str =
    "'localtime' uses this zone on every node after the returned log index; stored times do not change";
const TIME_ZONE_UNSUPPORTED_MESSAGE: &str = "time_zone cannot be set until every node runs Quorlite 0.4.0 or later";
const TABLES_UNSUPPORTED_MESSAGE: &str =
    "changes cannot name tables until every node runs Quorlite 0.4.0 or later; use changes=on";
const PAUSED_NOTICE: &str = "every voter has applied all writes, and has purged them from its log";
const RESUMED_NOTICE: &str = "the cluster accepts writes";

/// The body of a request that changes cluster settings.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct SettingsBody {
    foreign_keys: Option<bool>,
    auto_backups: Option<bool>,
    changes: Option<bool>,
    /// Turns `changes` on for exactly these tables.
    changes_tables: Option<Vec<String>>,
    /// Turns `changes` on for these tables too.
    add_changes_tables: Option<Vec<String>>,
    time_zone: Option<String>,
    writes: Option<WriteMode>,
}

/// Returns the cluster settings (GET), or changes them (POST).
async fn handle_settings(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    if request.method == Method::POST {
        return change_settings(request, service).await;
    }
    let node = service.node();
    let stored = node.writer().cluster_settings().await;
    let stored = stored.map_err(|error| failure::operation_error(request, "", &error.into()))?;
    // Until the cluster has stored its settings, report the settings from this node's flags.
    let settings = stored.as_ref().unwrap_or_else(|| node.writer().initial_settings());
    Ok(json_response(&json!(CurrentSettings {
        foreign_keys: settings.foreign_keys,
        auto_backups: !settings.auto_backups_off,
        changes: settings.captures_changes,
        changes_tables: settings.captured_tables.as_ref().and_then(format_captured_tables),
        time_zone: settings.time_zone.as_ref().map(|zone| zone.name.clone()),
        writes: if settings.pauses_writes {
            WriteMode::Paused
        } else {
            WriteMode::On
        },
    })))
}

fn format_captured_tables(tables: &CapturedTables) -> Option<Vec<String>> {
    let names = tables.names()?.into_iter().map(str::to_owned);
    let patterns = tables.patterns().iter().map(|pattern| format!("/{pattern}/"));
    Some(names.chain(patterns).collect())
}

async fn change_settings(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let body = request.read_short_body().await?;
    let mut requested: SettingsBody =
        serde_json::from_slice(&body).map_err(|error| invalid_settings_response(&error.to_string()))?;
    let captured_tables = read_captured_tables(service, &requested)?;
    if captured_tables.is_some() {
        requested.changes = Some(true);
    }
    let notices = [
        requested.foreign_keys.map(|_| FOREIGN_KEYS_NOTICE),
        requested.auto_backups.map(|_| AUTO_BACKUPS_NOTICE),
        requested.changes.map(|_| CHANGES_NOTICE),
        requested.time_zone.as_ref().map(|_| TIME_ZONE_NOTICE),
    ];
    let notice = match (notices.into_iter().flatten().next(), requested.writes) {
        (Some(notice), None) => notice,
        (None, Some(mode)) => return change_write_mode(request, service, mode).await,
        (Some(_), Some(_)) => {
            return Err(invalid_settings_response("writes cannot be changed together with another setting").into());
        }
        (None, None) => return Err(invalid_settings_response("no setting specified").into()),
    };
    let time_zone = requested
        .time_zone
        .map(|name| read_time_zone(service, &name))
        .transpose()?;
    let zone_name = time_zone.as_ref().map(|zone| zone.name.clone());
    let change = SettingsChange {
        foreign_keys: requested.foreign_keys,
        auto_backups: requested.auto_backups,
        captures_changes: requested.changes,
        captured_tables,
        adds_captured_tables: requested.add_changes_tables.is_some(),
        time_zone,
        ..SettingsChange::default()
    };
    let served = service.change_settings(&request.caller, change).await;
    respond_from_leader(request, served, |reply| {
        let mut changed = json!({ "index": reply.index, "message": notice });
        let settings = [
            ("foreign_keys", requested.foreign_keys),
            ("auto_backups", requested.auto_backups),
            ("changes", requested.changes),
        ];
        for (name, value) in settings.into_iter().filter(|(_, value)| value.is_some()) {
            changed[name] = json!(value);
        }
        if let Some(name) = zone_name {
            changed["time_zone"] = json!(name);
        }
        changed
    })
}

fn read_captured_tables(service: &Service, body: &SettingsBody) -> Result<Option<CapturedTables>, Box<ApiResponse>> {
    let names = match (&body.changes_tables, &body.add_changes_tables, body.changes) {
        (None, None, _) => return Ok(None),
        (Some(names), None, None | Some(true)) | (None, Some(names), None | Some(true)) => names,
        _ => return Err(invalid_settings_response("the values for changes contradict each other").into()),
    };
    if service.node().cluster_version() < ClusterVersion::V9 {
        return Err(ApiResponse::failure(StatusCode::CONFLICT, TABLES_UNSUPPORTED_MESSAGE).into());
    }
    Ok(Some(CapturedTables::from_names(names)))
}

/// Reads the rules of the zone `name` from this node's files.
fn read_time_zone(service: &Service, name: &str) -> Result<TimeZone, Box<ApiResponse>> {
    // The version never decreases, so the leader supports the setting if this node's database does.
    if service.node().cluster_version() < ClusterVersion::V9 {
        return Err(ApiResponse::failure(StatusCode::CONFLICT, TIME_ZONE_UNSUPPORTED_MESSAGE).into());
    }
    store::time_zone::read_named_zone(name).map_err(|error| ApiResponse::failure(StatusCode::BAD_REQUEST, error).into())
}

async fn change_write_mode(request: &mut ApiRequest, service: &Service, mode: WriteMode) -> HandlerResult {
    let served = service.set_write_mode(&request.caller, mode).await;
    let notice = match mode {
        WriteMode::On => RESUMED_NOTICE,
        WriteMode::Paused => PAUSED_NOTICE,
    };
    respond_from_leader(
        request,
        served,
        |index| json!({ "index": index, "message": notice, "writes": mode }),
    )
}

fn invalid_settings_response(reason: &str) -> ApiResponse {
    let text = format!(
        "invalid settings: {reason}; expected an object such as {{\"foreign_keys\": true}} or {{\"auto_backups\": \
         true}}"
    );
    ApiResponse::failure(StatusCode::BAD_REQUEST, text)
}
