//! Routes each request to its endpoint, after validating and authorizing it.
//!
//! The checks run in the following order. Below each check is the status of the response if the request stops there.
//!
//! ```text
//!  OPTIONS? ─► cross-site? ─► namespace, query string ─► route? ─► permission ─► method ─► starting? ─► endpoint
//!    200          403                  400                404         401          405         503
//! ```

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use http_guard::body::RequestBody;
use http_guard::connection::{AdmittedRequest, Rejection};
use hyper::header::{ACCESS_CONTROL_REQUEST_METHOD, CONNECTION, HeaderValue};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Request, StatusCode};
use memory::{Reservation, Share};
use net::BoxFuture;
use service::{AccessDenied, Authorization, Caller, CallerIdentity, NonLeaderPolicy, OnRevocation, Permission};

use crate::endpoint::{
    ApiRoute, HandlerResult, PathMatch, READYZ_PATH, RouteHandler, activity, changes, cluster, console, debug, dry_run,
    membership, optimize, readiness, recovery, settings, sql, status, transaction, transfer,
};
use crate::libsql::{self, socket};
use crate::logins::{OpenRequest, RequestLogin};
use crate::request::{ApiRequest, Params};
use crate::response::{ApiResponse, revoked_response};
use crate::route::credentials::parse_credentials;
use crate::route::cross_site::{can_run_sql_or_modify_state, check_cross_site};
use crate::{ApiState, Backend};
use crate::{failure, startup};

mod credentials;
pub(crate) mod cross_site;

/// All route tables. The first matching route wins, so an exact route must come before any prefix route that also
/// matches its path. The tables with the most frequent requests come first, because the search is linear.
static ROUTES: &[&[ApiRoute]] = &[
    transaction::ROUTES,
    sql::ROUTES,
    libsql::ROUTES,
    libsql::ROOT_ROUTES,
    changes::ROUTES,
    libsql::watch::ROUTES,
    console::ROUTES,
    transfer::ROUTES,
    recovery::ROUTES,
    readiness::ROUTES,
    membership::ROUTES,
    cluster::ROUTES,
    settings::ROUTES,
    optimize::ROUTES,
    status::ROUTES,
    debug::ROUTES,
    activity::ROUTES,
];

/// Returns the path of each route.
pub(crate) fn list_paths() -> impl Iterator<Item = &'static str> {
    ROUTES.iter().copied().flatten().map(|route| route.path)
}

impl ApiRoute {
    /// Returns the first route for `path` that accepts `method`. If no route accepts the method, returns the first
    /// route for `path`, so that the caller can respond with status 405.
    fn find(path: &str, method: &Method) -> Option<&'static Self> {
        let path = if path.is_empty() { "/" } else { path };
        let mut matching = ROUTES.iter().copied().flatten().filter(|route| match route.path_match {
            PathMatch::Exactly => path == route.path,
            PathMatch::Prefix => path.starts_with(route.path),
        });
        let first = matching.next()?;
        if !first.rejects_method(method) {
            return Some(first);
        }
        Some(matching.find(|route| !route.rejects_method(method)).unwrap_or(first))
    }

    fn handle<'r>(&self, request: &'r mut ApiRequest, backend: Option<&'r Backend>) -> BoxFuture<'r, HandlerResult> {
        let is_dry_run = dry_run::is_requested(&request.params);
        if !is_dry_run {
            request.state.route_metrics.count_request(self.path);
        }
        match (self.handler, backend) {
            (_, Some(backend)) if is_dry_run => Box::pin(dry_run::handle(request, &backend.service, self.path)),
            (RouteHandler::Always(_), None) if is_dry_run => Box::pin(async { Ok(dry_run::unsupported_response()) }),
            (_, None) if is_dry_run => Box::pin(startup::reject(request, self.path)),
            (RouteHandler::Always(handler), _) => handler(request),
            (RouteHandler::Open(handler), Some(backend)) if self.permission == Permission::Backup => {
                Box::pin(async move {
                    // These routes change nothing, so a revocation can cancel them at any time.
                    let caller = request.caller.clone();
                    let watch = backend.service.watch_permission(&caller, Permission::Backup);
                    let handled = watch.guard(handler(request, backend)).await;
                    let mut response = handled.map_err(revoked_response)??;
                    watch.guard_body(&mut response.payload.0);
                    Ok(response)
                })
            }
            (RouteHandler::Open(handler), Some(backend)) => handler(request, backend),
            (RouteHandler::Open(_), None) => Box::pin(startup::handle(request, self.path)),
        }
    }
}

/// Checks whether an OPTIONS request is a load balancer's readiness probe rather than a browser's CORS preflight.
fn is_readiness_probe(head: &Parts) -> bool {
    head.uri.path().starts_with(READYZ_PATH) && !head.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD)
}

/// Returns the permission that a request requires. A WebSocket upgrade always requires the `query` permission, because
/// a WebSocket can run SQL regardless of the path on which it was opened.
fn required_permission(head: &Parts, route: Option<&ApiRoute>) -> Permission {
    if socket::is_upgrade(head) {
        return Permission::Query;
    }
    route.map_or(Permission::Public, |route| route.permission)
}

/// Returns whether a request reaches the database through one of libSQL's endpoints.
fn accesses_libsql_database(head: &Parts, route: Option<&ApiRoute>) -> bool {
    let is_libsql = |route: &ApiRoute| libsql::has_route(route.path) || route.path == transfer::DUMP_PATH;
    socket::is_upgrade(head) || route.is_some_and(|route| route.permission != Permission::Public && is_libsql(route))
}

/// Returns what a follower does with a request that only the leader can run.
fn non_leader_policy(head: &Parts, params: &Params) -> NonLeaderPolicy {
    if params.has_flag("redirect") {
        NonLeaderPolicy::Redirect
    } else if head.headers.contains_key(&crate::request::ATTEMPT_HEADER) {
        NonLeaderPolicy::ForwardWithoutResend
    } else {
        NonLeaderPolicy::Forward
    }
}

/// Checks a request and passes it to its route's handler.
pub async fn dispatch(
    state: Arc<ApiState>,
    request: Request<Option<Box<RequestBody>>>,
    client: Option<SocketAddr>,
    admitted: &AdmittedRequest,
    login: &mut RequestLogin,
) -> ApiResponse {
    let began = Instant::now();
    let (mut head, body) = request.into_parts();
    if head.method == Method::OPTIONS && !is_readiness_probe(&head) {
        return ApiResponse::empty(StatusCode::OK);
    }
    let route = ApiRoute::find(head.uri.path(), &head.method);
    if let Err(error) = check_cross_site(&state, &head, required_permission(&head, route)) {
        return ApiResponse::failure(StatusCode::FORBIDDEN, error);
    }
    if libsql::has_other_namespace(&head.headers) && accesses_libsql_database(&head, route) {
        return libsql::namespace_response();
    }
    let params = Params::parse(head.uri.query().unwrap_or_default());
    let params = match params.map(|params| params.with_default_level(state.options.default_read_level)) {
        Ok(params) if socket::is_upgrade(&head) && dry_run::is_requested(&params) => {
            return dry_run::unsupported_response();
        }
        Ok(params) if socket::is_upgrade(&head) => {
            return match state.startup.backend() {
                Some(backend) => {
                    let transport = socket::Transport {
                        client,
                        busy: admitted.busy().clone(),
                        logins: login.connection.clone(),
                    };
                    socket::accept_upgrade(&state, &backend.service, &mut head, &params, transport)
                }
                None => startup::reject_upgrade(),
            };
        }
        Ok(params) => params,
        Err(invalid) => return ApiResponse::failure(StatusCode::BAD_REQUEST, invalid),
    };
    let Some(route) = route else {
        let path = head.uri.path();
        // Limit the echo, because the response stays in memory until the client reads it.
        let text = format!("unknown path {path:.255}; see /openapi.yaml for the available endpoints\n");
        return ApiResponse::text(StatusCode::NOT_FOUND, text);
    };
    let permission = match head.method {
        Method::OPTIONS => Permission::Public,
        _ => route.permission,
    };
    let caller = Caller {
        client,
        started_at: began,
        timeout: params.timeout(),
        non_leader_policy: non_leader_policy(&head, &params),
        identity: CallerIdentity::default(),
        on_revocation: OnRevocation::End,
    };
    // Build the `ApiRequest` before the first `await`. Otherwise the future would have to store both `head` and the
    // `ApiRequest`, which would make the future larger.
    let mut request = ApiRequest {
        state,
        uri: head.uri,
        method: head.method,
        headers: head.headers,
        params,
        caller,
        permission,
        body,
        memory: Reservation::new(Share::Requests),
    };
    let authorization = match begin_authorization(&request, admitted) {
        Ok(authorization) => authorization,
        Err(rejection) => return rejection.into(),
    };
    let authorized = authorization.await;
    if let Err(response) = finish_authorization(&mut request, route, authorized, admitted, login) {
        return *response;
    }
    let may_write = |_: &&OpenRequest| can_run_sql_or_modify_state(permission);
    let possible_write = login.open_request.as_ref().filter(may_write);
    let _possible_write = possible_write.map(OpenRequest::begin_possible_write);
    if route.rejects_method(&request.method) {
        return route.method_not_allowed_response(&request.method);
    }
    let backend = request.state.startup.backend();
    let handled = route.handle(&mut request, backend.as_deref()).await;
    let mut response = handled.unwrap_or_else(|response| *response);
    if request.headers.contains_key(&crate::request::ATTEMPT_HEADER) {
        response.key_since = backend.map_or(0, |backend| backend.service.node().applied());
    }
    response
}

/// Starts to check the client's permission. Fails if the check is slow, and the request is too large to wait.
fn begin_authorization(request: &ApiRequest, admitted: &AdmittedRequest) -> Result<Authorization, Rejection> {
    let access = &request.state.ingress.access;
    let authorization = match changes::parse_ticket(request) {
        Some(ticket) => Authorization::Decided(access.authorize_ticket(&ticket, SystemTime::now())),
        None => access.authorize(
            parse_credentials(&request.headers),
            request.permission,
            request.caller.client,
        ),
    };
    let Authorization::Pending(login) = authorization else {
        return Ok(authorization);
    };
    let memory = admitted.reserve_for_login()?;
    Ok(Authorization::Pending(Box::pin(async move {
        let _memory = memory;
        login.await
    })))
}

/// Stores the client's identity in `request`, or converts a denial to its response. If the client is entitled to use
/// the node's resources, replaces the limits for anonymous connections with the limits for its user.
fn finish_authorization(
    request: &mut ApiRequest,
    route: &ApiRoute,
    authorized: Result<CallerIdentity, AccessDenied>,
    admitted: &AdmittedRequest,
    login: &mut RequestLogin,
) -> Result<(), Box<ApiResponse>> {
    let access = &request.state.ingress.access;
    if access.is_enabled() {
        let metrics = &request.state.route_metrics;
        match authorized {
            Ok(_) => metrics.allowed.inc(),
            Err(_) => metrics.denied.inc(),
        };
    }
    let identity = authorized.map_err(|denied| match denied {
        AccessDenied::Unauthorized => route.empty_response(StatusCode::UNAUTHORIZED),
        AccessDenied::NoTicketKey if changes::accepts_event_stream(request) => changes::make_reconnect_response(),
        denied => failure::access_denied(denied),
    })?;
    // A route such as `/readyz` is often open to everyone, so being allowed to use it proves nothing.
    if !access.is_enabled() || identity.name().is_some() || can_run_sql_or_modify_state(route.permission) {
        let quota = request.state.ingress.find_request_quota(identity.restricted_user());
        let moved = admitted.move_head_to(|| Reservation::with_quota(Share::Requests, quota.clone()));
        if quota.is_some() {
            // A trusted connection could keep its head in the small share for headers indefinitely.
            moved.map_err(ApiResponse::from)?;
            request.memory.set_quota(quota);
        }
        if let Some(connection) = &login.connection {
            let opened = connection.open_request(&identity, request.permission);
            login.open_request = Some(opened.map_err(reject_and_close)?);
        }
        admitted.busy().trust();
    }
    request.caller.identity = identity;
    Ok(())
}

/// Returns the response to a request whose user may not keep the connection. HTTP/2 omits the `Connection` header.
fn reject_and_close(rejection: Rejection) -> ApiResponse {
    let headers = HeaderMap::from_iter([(CONNECTION, HeaderValue::from_static("close"))]);
    ApiResponse::from(rejection).with_headers(headers)
}

#[cfg(test)]
mod tests {
    mod credentials;
    mod route;
    mod site;
}
