//! Routes each request to its endpoint, after validating and authorizing it.
//!
//! The checks run in the following order. Below each check is the status of the response if the request stops there.
//!
//! ```text
//!  OPTIONS? ─► cross-site? ─► query string ─► route? ─► permission ─► method ─► starting? ─► endpoint
//!    200          403            400           404         401          405         503
//! ```

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Instant, SystemTime};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http_guard::body::RequestBody;
use http_guard::connection::{AdmittedRequest, Rejection};
use http_guard::host::{PROXY_HOST_HEADER, is_private_name, requested_host, strip_port};
use hyper::header::{
    ACCEPT_LANGUAGE, ACCESS_CONTROL_REQUEST_METHOD, AUTHORIZATION, CONNECTION, CONTENT_TYPE, HeaderName, HeaderValue,
    ORIGIN, REFERER, USER_AGENT,
};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Request, StatusCode};
use memory::{Reservation, Share};
use net::BoxFuture;
use service::{
    AccessDenied, Authorization, Caller, CallerIdentity, Credentials, NonLeaderPolicy, OnRevocation, Permission,
};

use crate::endpoint::{
    ApiRoute, HandlerResult, PathMatch, READYZ_PATH, RouteHandler, activity, changes, cluster, console, debug, dry_run,
    recovery, sql, status, transaction, transfer,
};
use crate::libsql::{self, socket};
use crate::logins::{OpenRequest, RequestLogin};
use crate::request::{ApiRequest, Params};
use crate::response::{ApiResponse, revoked_response};
use crate::{ApiOptions, ApiState, Backend};
use crate::{failure, startup};

#[cfg(test)]
mod tests {
    mod credentials;
    mod route;
    mod site;
}

/// All route tables. The first matching route wins, so an exact route must come before any prefix route that also
/// matches its path. The tables with the most frequent requests come first, because the search is linear.
static ROUTES: &[&[ApiRoute]] = &[
    transaction::ROUTES,
    sql::ROUTES,
    libsql::ROUTES,
    libsql::ROOT_ROUTES,
    changes::ROUTES,
    console::ROUTES,
    transfer::ROUTES,
    recovery::ROUTES,
    cluster::ROUTES,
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

/// A longer `Authorization` header counts as malformed, because a password check can outlive its connection.
const AUTHORIZATION_BYTES_MAX: usize = 16 * 1024;

/// The value of `-http-allow-origin` that allows every origin.
const ANY_ORIGIN: &str = "*";

static SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// The header that the web console adds to its requests.
pub(crate) static CONSOLE_HEADER: HeaderName = HeaderName::from_static("x-quorlite-console");

static SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");

/// The reason for rejecting a request that another website may have initiated. The message is the response body.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum CrossSiteError {
    /// The node listens only on a loopback address, and the `Host` header contains a name that the node does not
    /// recognize.
    #[error(
        "unrecognized host name {0:.255} for a node that listens only on a loopback address; connect to localhost, or \
         start the node with -http-allow-origin https://{0:.255} if a reverse proxy forwards that name"
    )]
    UnrecognizedLoopbackHost(String),
    /// A browser requested a route that needs no password, and the `Host` header contains a name that the node does not
    /// recognize.
    #[error(
        "unrecognized host name {0:.255}, which could be a DNS rebinding attack; connect to the node by its address, or \
         start it with -http-allow-origin https://{0:.255}"
    )]
    UnrecognizedHost(String),
    /// A page from the given origin sent the request, and that origin is not allowed.
    #[error(
        "cross-origin request from {0:.255} is not allowed; to allow it, start the node with -http-allow-origin {0:.255}"
    )]
    Origin(String),
    /// A page from another site sent the request, and the browser did not report its origin.
    #[error(
        "cross-origin request from an unknown origin is not allowed; the browser did not report the origin of the \
         page, so authenticate with a bearer token, or send the request with fetch() from an origin that is listed \
         in -http-allow-origin"
    )]
    UnknownOrigin,
}

/// Protects against cross-site request forgery (CSRF) and DNS rebinding. `permission` is the permission that the
/// request's route requires.
///
/// A browser sends form submissions, plain text bodies and image requests to any address without a CORS preflight, and
/// attaches its saved password for that address. The `Origin` and `Sec-Fetch-Site` headers, which the browser adds,
/// identify the site that initiated the request, or at least reveal that another site did.
/// [`may_be_from_another_site`] handles a request with neither header, and [`http_guard::host`] explains DNS rebinding.
///
/// ```text
///  /readyz ───────────────────────────────────────────────────────────────────► allowed
///  unrecognized Host ───┬─ the node listens only on loopback ─────────────────► rejected
///                       └─ sent by a browser, and no password is required ────► rejected
///  cross-site request ──┬─ listed in -http-allow-origin, or a valid token ────► allowed
///                       ├─ may modify state, runs SQL, or has a password ─────► rejected
///                       └─ plain read ──► allowed: the browser hides the response from the site
/// ```
fn check_cross_site(state: &ApiState, head: &Parts, permission: Permission) -> Result<(), CrossSiteError> {
    if head.uri.path().starts_with(READYZ_PATH) && !socket::is_upgrade(head) {
        return Ok(());
    }
    check_host_names(state, head, permission)?;
    let request_host = header_text(&head.headers, &PROXY_HOST_HEADER).unwrap_or_else(|| requested_host(head));
    let options = &state.options;
    let fetch_site = header_text(&head.headers, &SEC_FETCH_SITE);
    let fetch_site = fetch_site.as_deref();
    // Ignore `Origin` for a same-origin request. If a reverse proxy has rewritten `Host`, the two headers differ, but
    // `Sec-Fetch-Site` still identifies the request as same-origin.
    let origin = header_text(&head.headers, &ORIGIN)
        .filter(|origin| fetch_site != Some("same-origin") && !is_same_origin(origin, &request_host));
    let is_cross_site = match fetch_site {
        Some(site) => !matches!(site, "same-origin" | "none"),
        None if head.headers.contains_key(ORIGIN) => origin.is_some() && has_page_headers(&head.headers),
        None => may_be_from_another_site(&head.headers, &request_host),
    };
    let has_password = head.headers.contains_key(AUTHORIZATION);
    let is_harmless = match (&origin, is_cross_site) {
        (None, false) => return Ok(()),
        // A cross-site WebSocket is never harmless, because browsers let any page open a WebSocket and read its
        // messages.
        _ if socket::is_upgrade(head) => false,
        (_, true) if can_run_sql_or_modify_state(permission) => false,
        (Some(_), _) => head.method.is_safe() && !has_password,
        (None, true) => head.method.is_safe(),
    };
    if is_harmless || has_valid_token(state, &head.headers) {
        return Ok(());
    }
    let site = match origin {
        Some(origin) => Some(origin),
        None => header_text(&head.headers, &REFERER).map(|page| origin_of(&page).to_owned().into()),
    };
    if allowed_origins(options)
        .any(|allowed| allowed == ANY_ORIGIN || site.as_deref().is_some_and(|site| allowed.eq_ignore_ascii_case(site)))
    {
        return Ok(());
    }
    Err(match site {
        Some(site) if site.contains("://") => CrossSiteError::Origin(site.into_owned()),
        Some(_) | None => CrossSiteError::UnknownOrigin,
    })
}

/// Rejects DNS rebinding, whether the attacker's name resolves to this node or to a proxy in front of it.
fn check_host_names(state: &ApiState, head: &Parts, permission: Permission) -> Result<(), CrossSiteError> {
    let own_host = requested_host(head);
    if state.options.is_loopback && !is_trusted_host_name(state, strip_port(&own_host)) {
        return Err(CrossSiteError::UnrecognizedLoopbackHost(
            strip_port(&own_host).to_owned(),
        ));
    }
    if !is_browser(&head.headers) || !allows_anonymous(state, permission) {
        return Ok(());
    }
    let proxy_hosts = head.headers.get_all(&PROXY_HOST_HEADER).iter();
    let proxy_hosts = proxy_hosts.map(|value| String::from_utf8_lossy(value.as_bytes()));
    for hosts in proxy_hosts.chain([own_host]) {
        // A gateway may have combined several values into a list.
        let mut names = hosts.split(',').map(|host| strip_port(host.trim()));
        if let Some(name) = names.find(|name| !is_trusted_host_name(state, name)) {
            return Err(CrossSiteError::UnrecognizedHost(name.to_owned()));
        }
    }
    Ok(())
}

/// Returns the value of `Access-Control-Allow-Origin`. If `-http-allow-origin` lists one origin, returns that origin.
/// If the flag lists several, returns the request's origin if it is among them, and `None` otherwise.
pub fn allow_origin_header(options: &ApiOptions, request_origin: Option<&HeaderValue>) -> Option<HeaderValue> {
    let configured = options.allow_origin.as_deref()?;
    if !configured.contains(',') {
        return HeaderValue::from_str(configured).ok();
    }
    let request_origin = request_origin?;
    let is_allowed =
        |allowed: &str| allowed == ANY_ORIGIN || allowed.as_bytes().eq_ignore_ascii_case(request_origin.as_bytes());
    allowed_origins(options).any(is_allowed).then(|| request_origin.clone())
}

/// Returns the origins listed in `-http-allow-origin`.
fn allowed_origins(options: &ApiOptions) -> impl Iterator<Item = &str> {
    let configured = options.allow_origin.as_deref().unwrap_or_default();
    configured
        .split(',')
        .map(str::trim)
        .filter(|allowed| !allowed.is_empty())
}

/// Checks whether a browser may have sent these headers.
///
/// After DNS rebinding, a page's GET request over plain HTTP has neither `Origin` nor `Sec-Fetch-Site`, but it always
/// has `Accept-Language`. `User-Agent` is not reliable, because a page can override that header.
fn is_browser(headers: &HeaderMap) -> bool {
    if headers.contains_key(&SEC_FETCH_SITE) {
        return true;
    }
    // Browsers send either both `Sec-Fetch-Site` and `Sec-Fetch-Mode` or neither. Node.js sends only `Sec-Fetch-Mode`,
    // and must be excluded because it also sends `Accept-Language`.
    let is_node_js = headers.contains_key(&SEC_FETCH_MODE);
    !is_node_js && (headers.contains_key(ORIGIN) || has_page_headers(headers))
}

/// Checks for the headers that a browser sends with the requests of a page, and that programs such as curl do not send.
fn has_page_headers(headers: &HeaderMap) -> bool {
    // Every browser claims to be "Gecko" or "like Gecko". Some programs, such as PowerShell, claim to be "Mozilla".
    headers.contains_key(ACCEPT_LANGUAGE)
        || headers.contains_key(REFERER)
        || header_text(headers, &USER_AGENT).is_some_and(|agent| agent.contains("Gecko"))
}

/// Checks whether a page of another site may have sent a request that has neither `Sec-Fetch-Site` nor `Origin`.
///
/// A browser omits both for an image from a plain HTTP address such as `http://192.168.1.5:4001`. The page cannot see the
/// response, but it can read data by timing its queries. A browser's request must therefore prove that it is same-origin.
fn may_be_from_another_site(headers: &HeaderMap, request_host: &str) -> bool {
    // Another site can set these headers only in a CORS request, which has `Origin`.
    let is_json = |kind: &HeaderValue| kind == "application/json";
    if !is_browser(headers) || headers.contains_key(&CONSOLE_HEADER) || headers.get(CONTENT_TYPE).is_some_and(is_json) {
        return false;
    }
    match header_text(headers, &REFERER) {
        Some(page) => !is_same_origin(origin_of(&page), request_host),
        // Deno and Apple's URLSession send `Accept-Language` too. Without CORS, another site cannot set `User-Agent`.
        None => header_text(headers, &USER_AGENT).is_none_or(|agent| agent.starts_with("Mozilla/")),
    }
}

/// Checks whether anonymous clients have `permission`; always false for `Permission::Public`. Only routes that
/// anonymous clients may use are exposed to DNS rebinding, because the browser has no saved password for the attacker's
/// host name.
fn allows_anonymous(state: &ApiState, permission: Permission) -> bool {
    permission != Permission::Public && state.ingress.access.allows_anonymous(permission)
}

/// Checks whether routes that require `permission` can run SQL or modify state, even when they are requested with GET.
fn can_run_sql_or_modify_state(permission: Permission) -> bool {
    use Permission::{LeaderOps, Public, Ready, Status, Ui};
    !matches!(permission, Public | Ui | Status | Ready | LeaderOps)
}

/// Checks whether the request has a bearer token from the users file. Browsers never attach a token automatically.
fn has_valid_token(state: &ApiState, headers: &HeaderMap) -> bool {
    parse_credentials(headers).is_some_and(|credentials| state.ingress.access.is_valid_token(&credentials))
}

/// Checks whether `name` is safe from DNS rebinding: a configured host name of this node or cluster, an IP address, or
/// a name that no public website can have. The empty name, which non-browser clients may send, is also accepted.
fn is_trusted_host_name(state: &ApiState, name: &str) -> bool {
    if is_private_name(name) {
        return true;
    }
    let name = name.trim_end_matches('.');
    let is_named = |address: &str| strip_port(address).eq_ignore_ascii_case(name);
    let options = &state.options;
    is_named(&options.bind)
        || is_named(&options.advertised)
        || allowed_origins(options).any(|allowed| allowed == ANY_ORIGIN || is_named(strip_scheme(allowed)))
        || state.startup.backend().is_some_and(|backend| {
            let members = backend.service.node().membership().members();
            members.iter().any(|member| is_named(&member.peer.address))
        })
}

/// Returns a header's value as text.
fn header_text<'h>(headers: &'h HeaderMap, name: &HeaderName) -> Option<Cow<'h, str>> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()))
}

/// Returns the `scheme://host:port` part of a URL.
fn origin_of(page: &str) -> &str {
    let start = page.find("://").map_or(0, |end| end + 3);
    let length = page[start..].find('/').unwrap_or(page.len() - start);
    &page[..start + length]
}

/// Returns an origin without its scheme.
fn strip_scheme(origin: &str) -> &str {
    origin.split_once("://").map_or(origin, |(_, authority)| authority)
}

/// Checks whether `origin` has the same host and port as the request. The schemes may differ, because a proxy may
/// terminate TLS.
fn is_same_origin(origin: &str, request_host: &str) -> bool {
    let Some((scheme, authority)) = origin.split_once("://") else {
        return false;
    };
    let default_port = if scheme == "https" { ":443" } else { ":80" };
    let normalize = |authority: &str| {
        let authority = authority.strip_suffix(default_port).unwrap_or(authority);
        authority.to_ascii_lowercase()
    };
    normalize(authority) == normalize(request_host)
}

/// Parses the `Authorization` header into a username and password or a bearer token. Returns `None` if the header is
/// missing or malformed. An empty token and `Bearer None` also yield `None`, because some clients send them when no
/// token is configured.
fn parse_credentials(headers: &HeaderMap) -> Option<Credentials> {
    let header = headers
        .get(AUTHORIZATION)
        .filter(|header| header.len() <= AUTHORIZATION_BYTES_MAX)?;
    let (scheme, value) = header.to_str().ok()?.split_once(' ')?;
    let value = value.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return (!matches!(value, "" | "None")).then(|| Credentials::token(value));
    }
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let text = String::from_utf8(STANDARD.decode(value).ok()?).ok()?;
    let (username, password) = text.split_once(':')?;
    Some(Credentials::user(username, password))
}
