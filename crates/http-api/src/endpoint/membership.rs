//! The endpoints that change the membership or the leader. They report a failure as JSON.

use std::collections::HashMap;

use hyper::{Method, StatusCode};
use serde::Deserialize;
use service::message::{ChangeRoleRequest, RemoveNodeRequest, StepDownRequest};
use service::{Error, Permission, Served, Service};
use store::member::MemberKind;

use crate::endpoint::PathMatch::Prefix;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::{self, ApiRoute, HandlerResult, POST, plain_route};
use crate::failure;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route("/remove", Prefix, &[Method::DELETE], Permission::Remove, Open(|request, backend| Box::pin(handle_remove(request, &backend.service)))),
    plain_route("/promote", Prefix, POST, Permission::Promote, Open(|request, backend| Box::pin(handle_role_change(request, &backend.service, MemberKind::Voter)))),
    plain_route("/demote", Prefix, POST, Permission::Demote, Open(|request, backend| Box::pin(handle_role_change(request, &backend.service, MemberKind::ReadReplica)))),
];

/// The body of `POST /leader`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StepDownBody {
    id: Option<String>,
}

/// Transfers leadership to the node that the body names, or else to any suitable voter.
pub(super) async fn handle_step_down(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let target: Option<StepDownBody> = match request.read_short_body().await?.trim_ascii() {
        b"" => None,
        body => serde_json::from_slice(body)
            .map_err(|error| ApiResponse::failure(StatusCode::BAD_REQUEST, format!("invalid JSON: {error}")))?,
    };
    let name = target.and_then(|target| target.id).unwrap_or_default();
    let wait = request.params.has_flag("wait");
    let served = service.step_down(&request.caller, StepDownRequest { name, wait }).await;
    respond(request, served, ApiResponse::empty(StatusCode::OK))
}

async fn handle_remove(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    let name = read_node_id(request).await?;
    let response = match unknown_node_notice(service, &name) {
        Some(notice) => ApiResponse::text(StatusCode::OK, notice),
        None => ApiResponse::empty(StatusCode::OK),
    };
    let force = request.params.has_flag("force");
    let served = service
        .remove_node(&request.caller, RemoveNodeRequest { name, force })
        .await;
    respond(request, served, response)
}

async fn handle_role_change(request: &mut ApiRequest, service: &Service, kind: MemberKind) -> HandlerResult {
    let name = read_node_id(request).await?;
    let voter = kind == MemberKind::Voter;
    let served = service
        .change_role(&request.caller, ChangeRoleRequest { name, voter })
        .await;
    respond(request, served, ApiResponse::empty(StatusCode::OK))
}

/// Reads a body of the form `{"id":"…"}`.
async fn read_node_id(request: &mut ApiRequest) -> Result<String, Box<ApiResponse>> {
    let mut fields: HashMap<String, String> =
        serde_json::from_slice(&request.read_short_body().await?).unwrap_or_default();
    let id = fields.remove("id").filter(|_| fields.is_empty());
    id.ok_or_else(|| Box::new(ApiResponse::empty(StatusCode::BAD_REQUEST)))
}

/// Responds with `success`, unless the operation has failed.
fn respond(request: &ApiRequest, served: Result<Served<()>, Error>, success: ApiResponse) -> HandlerResult {
    let served = served.map_err(|error| failure::membership_error(request, &error))?;
    Ok(endpoint::with_served_by(request, success, served.served_by.as_deref()))
}

/// Returns a notice if `name` is not a cluster member. Removing an unknown node still returns status 200, because tools
/// expect that to succeed, but the notice helps an operator to spot a typo.
fn unknown_node_notice(service: &Service, name: &str) -> Option<String> {
    let members = service.node().status().members;
    let mut names: Vec<&str> = members.iter().map(|member| member.peer.name.as_str()).collect();
    if names.contains(&name) {
        return None;
    }
    names.sort_unstable();
    Some(format!(
        "no node has the id \"{name}\", so nothing was removed; current members: {}\n",
        names.join(", ")
    ))
}
