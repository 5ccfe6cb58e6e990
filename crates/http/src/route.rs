//! Finds the endpoint that answers a request, and checks the request before it does.
//!
//! ```text
//!  OPTIONS? ─► other site? ─► query string ─► route? ─► permission ─► method ─► endpoint
//!    200          403            400           404         401          405
//! ```

use std::borrow::Cow;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::header::{
    ACCEPT_LANGUAGE, ACCESS_CONTROL_REQUEST_METHOD, ALLOW, AUTHORIZATION, HOST, HeaderName, HeaderValue, ORIGIN,
    REFERER,
};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Method, Request, StatusCode};
use net::BoxFuture;
use service::{Caller, Credentials, Denied, Identity, Permission, UnlessLeader};

use crate::endpoint::{READYZ, ROUTES};
use crate::libsql::socket;
use crate::request::{ApiRequest, Body, Params};
use crate::response::{self, ApiResponse};
use crate::{ApiState, Options};

#[cfg(test)]
mod tests {
    mod credentials;
    mod route;
    mod site;
}

/// The methods of a route that answers all of them.
pub const ANY: &[Method] = &[];

/// A function that answers a request.
pub type Endpoint = for<'c> fn(&'c mut ApiRequest) -> BoxFuture<'c, ApiResponse>;

/// A path, with its methods, the permission that it needs, and its endpoint.
pub struct Route {
    path: &'static str,
    matched: Match,
    methods: &'static [Method],
    permission: Permission,
    announces: Announces,
    endpoint: Endpoint,
}

/// The way in which the path of a request is compared with the route's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Match {
    /// The path is the route's.
    Exactly,
    /// The path begins with the route's.
    Prefix,
}

/// The content type that an empty 401 announces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Announces {
    Json,
    Nothing,
}

/// Creates a route whose empty 401 announces JSON.
pub const fn json_route(
    path: &'static str,
    matched: Match,
    methods: &'static [Method],
    permission: Permission,
    endpoint: Endpoint,
) -> Route {
    Route {
        path,
        matched,
        methods,
        permission,
        announces: Announces::Json,
        endpoint,
    }
}

/// Creates a route whose empty 401 announces no content type.
pub const fn plain_route(
    path: &'static str,
    matched: Match,
    methods: &'static [Method],
    permission: Permission,
    endpoint: Endpoint,
) -> Route {
    Route {
        announces: Announces::Nothing,
        ..json_route(path, matched, methods, permission, endpoint)
    }
}

impl Route {
    /// Returns the first route of `path` that takes `method`, or that refuses it if none does.
    fn find(path: &str, method: &Method) -> Option<&'static Self> {
        let path = if path.is_empty() { "/" } else { path };
        let mut matching = ROUTES.iter().copied().flatten().filter(|route| match route.matched {
            Match::Exactly => path == route.path,
            Match::Prefix => path.starts_with(route.path),
        });
        let first = matching.next()?;
        if !first.refuses(method) {
            return Some(first);
        }
        Some(matching.find(|route| !route.refuses(method)).unwrap_or(first))
    }

    fn refuses(&self, method: &Method) -> bool {
        !self.methods.is_empty() && !self.methods.contains(method)
    }

    /// Answers a request with a wrong method. Names the right ones.
    fn wrong_method(&self, method: &Method) -> ApiResponse {
        let names: Vec<&str> = self.methods.iter().map(Method::as_str).collect();
        let text = format!("{method} is not allowed for {}: use {}", self.path, names.join(" or "));
        let mut response = ApiResponse::failure(StatusCode::METHOD_NOT_ALLOWED, text);
        if let Ok(allow) = HeaderValue::from_str(&names.join(", ")) {
            response.headers.get_or_insert_default().insert(ALLOW, allow);
        }
        response
    }

    fn bare(&self, status: StatusCode) -> ApiResponse {
        let response = ApiResponse::empty(status);
        match self.announces {
            Announces::Json => response.announce_json(),
            Announces::Nothing => response,
        }
    }
}

/// Checks whether an OPTIONS request asks for readiness, as load balancers do, and is no preflight of a browser.
fn is_probe(head: &Parts) -> bool {
    head.uri.path().starts_with(READYZ) && !head.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD)
}

/// Returns the permission that a request needs. A WebSocket runs SQL, whatever its path.
fn needed(head: &Parts, route: Option<&Route>) -> Permission {
    if socket::is_upgrade(head) {
        return Permission::Query;
    }
    route.map_or(Permission::Public, |route| route.permission)
}

/// Answers one request.
pub async fn answer(
    state: Arc<ApiState>,
    request: Request<Option<Box<Body>>>,
    client: Option<SocketAddr>,
) -> ApiResponse {
    let began = Instant::now();
    let (mut head, body) = request.into_parts();
    if head.method == Method::OPTIONS && !is_probe(&head) {
        return ApiResponse::empty(StatusCode::OK);
    }
    let route = Route::find(head.uri.path(), &head.method);
    if let Err(foreign) = check(&state, &head, needed(&head, route)) {
        return ApiResponse::failure(StatusCode::FORBIDDEN, foreign);
    }
    if socket::is_upgrade(&head) {
        return socket::accept(&state, &mut head, client);
    }
    let params = match Params::parse(head.uri.query().unwrap_or_default()) {
        Ok(params) => params,
        Err(invalid) => return ApiResponse::failure(StatusCode::BAD_REQUEST, invalid),
    };
    let Some(route) = route else {
        let path = head.uri.path();
        let text = format!("there is no {path} here: see /openapi.yaml for what there is\n");
        return ApiResponse::text(StatusCode::NOT_FOUND, text);
    };
    let permission = match head.method {
        Method::OPTIONS => Permission::Public,
        _ => route.permission,
    };
    let shown = shown(&head.headers);
    let admission = state.service.access().admit(shown, permission, client);
    let caller = Caller {
        client,
        began,
        timeout: params.timeout(),
        unless_leader: if params.flag("redirect") {
            UnlessLeader::Redirect
        } else {
            UnlessLeader::Forward
        },
        identity: Identity::default(),
    };
    // Built before the first `await`, so that the future does not store its parts twice.
    let mut request = ApiRequest {
        state,
        uri: head.uri,
        method: head.method,
        headers: head.headers,
        params,
        caller,
        body,
        room: None,
    };
    let admitted = admission.await;
    if request.service().access().is_controlled() {
        request.count(|requests| match admitted {
            Ok(_) => &requests.auth_ok,
            Err(_) => &requests.auth_fail,
        });
    }
    let identity = match admitted {
        Ok(identity) => identity,
        Err(Denied::Unauthorized) => return route.bare(StatusCode::UNAUTHORIZED),
        Err(crowded @ Denied::Crowded) => return response::retry_later(crowded),
    };
    request.caller.identity = identity;
    if route.refuses(&request.method) {
        return route.wrong_method(&request.method);
    }
    (route.endpoint)(&mut request).await
}

/// The value of `-http-allow-origin` that allows every site.
const ANY_SITE: &str = "*";

/// Last labels of names that only a private network resolves, so that no site can have one. `.cluster.local` is among them.
const PRIVATE_DOMAINS: [&str; 4] = ["local", "internal", "lan", "svc"];

static SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

static SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");

/// A request that another site may have made. Its text is the answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Foreign {
    /// The node listens on this machine only, and `Host` is none of its names.
    #[error(
        "this node listens on this machine only and does not go by the name {0}: ask it as localhost; if a reverse proxy \
         passes that name on, start the node with -http-allow-origin https://{0}"
    )]
    LocalHost(String),
    /// A browser asks without a password, and `Host` is none of the node's names.
    #[error(
        "this node does not know that it goes by the name {0}, and a web site could have sent this request under a name of its \
         own: ask the node by its address, or start it with -http-allow-origin https://{0}"
    )]
    Host(String),
    /// A page of this site sent it.
    #[error(
        "a web page of {0} sent this request, which this node does not allow; to allow it, start the node with \
         -http-allow-origin {0}"
    )]
    Origin(String),
    /// A page sent it whose site the browser does not name.
    #[error(
        "a web page of another site sent this request, which this node does not allow; to allow it, start the node with \
         -http-allow-origin and the address of that site, such as https://app.example"
    )]
    UnnamedOrigin,
}

/// Checks that no other web site had a visitor's browser send the request with this head, whose route needs `permission`.
///
/// A browser sends forms, texts and requests for images to any address without asking, with the password that it knows for
/// that address. `Origin` and `Sec-Fetch-Site`, which the browser adds, name the site or say that there is one. A site that
/// has its own name resolved to this node (DNS rebinding) counts as this node for the browser; only the name in `Host` gives
/// it away.
///
/// ```text
///  /readyz ────────────────────────────────────────────────────────────────────► goes on
///  Host is no name of this node ──┬─ the node listens on this machine only ─────► refused
///                                 └─ a browser asks, and needs no password ─────► refused
///  another site asks ──┬─ -http-allow-origin names it, or a valid token ────────► goes on
///                      ├─ may change something, runs SQL, or has a password ────► refused
///                      └─ a plain read ──► goes on: the browser keeps the answer from the site
/// ```
///
/// # Errors
///
/// [`Foreign`]
fn check(state: &ApiState, head: &Parts, permission: Permission) -> Result<(), Foreign> {
    if head.uri.path().starts_with(READYZ) && !socket::is_upgrade(head) {
        return Ok(());
    }
    let asked = match head.uri.authority() {
        Some(authority) => authority.as_str().into(),
        None => text(&head.headers, &HOST).unwrap_or_default(),
    };
    let options = &state.options;
    let is_checked = options.is_loopback || is_browser(&head.headers) && is_open(state, permission);
    if is_checked && !is_own_name(state, host(&asked)) {
        let name = host(&asked).to_owned();
        return Err(if options.is_loopback {
            Foreign::LocalHost(name)
        } else {
            Foreign::Host(name)
        });
    }
    let fetch_site = text(&head.headers, &SEC_FETCH_SITE);
    let fetch_site = fetch_site.as_deref();
    // A reverse proxy may have replaced the name in Host; the browser still knows that the page and the address belong together.
    let origin =
        text(&head.headers, &ORIGIN).filter(|origin| fetch_site != Some("same-origin") && !is_same(origin, &asked));
    let is_cross_site = fetch_site == Some("cross-site");
    let has_password = head.headers.contains_key(AUTHORIZATION);
    let is_harmless = match (&origin, is_cross_site) {
        (None, false) => return Ok(()),
        // Browsers let every page open one, and read what comes.
        _ if socket::is_upgrade(head) => false,
        (_, true) if runs_sql(permission) => false,
        (Some(_), _) => head.method.is_safe() && !has_password,
        (None, true) => head.method.is_safe(),
    };
    if is_harmless || has_valid_token(state, &head.headers) {
        return Ok(());
    }
    let site = match origin {
        Some(origin) => Some(origin),
        None => text(&head.headers, &REFERER).map(|page| site(&page).to_owned().into()),
    };
    if allowed_origins(options)
        .any(|allowed| allowed == ANY_SITE || site.as_deref().is_some_and(|site| allowed.eq_ignore_ascii_case(site)))
    {
        return Ok(());
    }
    Err(match site {
        Some(site) if site.contains("://") => Foreign::Origin(site.into_owned()),
        Some(_) | None => Foreign::UnnamedOrigin,
    })
}

/// Returns the value of `Access-Control-Allow-Origin`: the only site that may use this API, or that one of several which asks.
pub fn allow_origin(options: &Options, asking: Option<&HeaderValue>) -> Option<HeaderValue> {
    let configured = options.allow_origin.as_deref()?;
    if !configured.contains(',') {
        return HeaderValue::from_str(configured).ok();
    }
    let asking = asking?;
    let is_allowed = |allowed: &str| allowed == ANY_SITE || allowed.as_bytes().eq_ignore_ascii_case(asking.as_bytes());
    allowed_origins(options).any(is_allowed).then(|| asking.clone())
}

/// Returns the sites that `-http-allow-origin` names.
fn allowed_origins(options: &Options) -> impl Iterator<Item = &str> {
    let configured = options.allow_origin.as_deref().unwrap_or_default();
    configured
        .split(',')
        .map(str::trim)
        .filter(|allowed| !allowed.is_empty())
}

/// Checks whether a browser may have sent these headers. A page under a rebound name sends neither `Origin` nor
/// `Sec-Fetch-Site` with a GET over plain HTTP, but a language always. `User-Agent` proves nothing: a page can set it.
fn is_browser(headers: &HeaderMap) -> bool {
    if headers.contains_key(&SEC_FETCH_SITE) {
        return true;
    }
    // Browsers send both or none; Node.js sends this one alone, with a language.
    let is_node_js = headers.contains_key(&SEC_FETCH_MODE);
    !is_node_js
        && [ORIGIN, REFERER, ACCEPT_LANGUAGE]
            .iter()
            .any(|name| headers.contains_key(name))
}

/// Checks whether everybody may use a route that needs a permission. Elsewhere a page under a rebound name has no
/// access: the browser knows no password for that name.
fn is_open(state: &ApiState, permission: Permission) -> bool {
    permission != Permission::Public && state.service.access().allows_everybody(permission)
}

/// Checks whether a route runs SQL or changes something, also with GET.
fn runs_sql(permission: Permission) -> bool {
    use Permission::{LeaderOps, Public, Ready, Status, Ui};
    !matches!(permission, Public | Ui | Status | Ready | LeaderOps)
}

/// Checks whether the request has a token from the file of users. No browser adds one by itself.
fn has_valid_token(state: &ApiState, headers: &HeaderMap) -> bool {
    shown(headers).is_some_and(|shown| state.service.access().has_token(&shown))
}

/// Checks whether `name` is one of the node's, or one that no site can have. Programs may send no name at all.
fn is_own_name(state: &ApiState, name: &str) -> bool {
    let name = name.trim_end_matches('.');
    let last_label = name.rsplit_once('.').map(|(_, label)| label);
    let is_private = |label: &str| PRIVATE_DOMAINS.iter().any(|domain| domain.eq_ignore_ascii_case(label));
    if last_label.is_none_or(is_private) || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok() {
        return true;
    }
    let is_named = |address: &str| host(address).eq_ignore_ascii_case(name);
    let options = &state.options;
    is_named(&options.bind)
        || is_named(&options.advertised)
        || allowed_origins(options).any(|allowed| allowed == ANY_SITE || is_named(authority(allowed)))
        || state
            .service
            .members()
            .iter()
            .any(|member| is_named(&member.peer.address))
}

/// Returns a header's value as text.
fn text<'h>(headers: &'h HeaderMap, name: &HeaderName) -> Option<Cow<'h, str>> {
    headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()))
}

/// Returns `scheme://host:port` of a page's address.
fn site(page: &str) -> &str {
    let start = page.find("://").map_or(0, |end| end + 3);
    let length = page[start..].find('/').unwrap_or(page.len() - start);
    &page[..start + length]
}

/// Returns an origin without its scheme.
fn authority(origin: &str) -> &str {
    origin.split_once("://").map_or(origin, |(_, authority)| authority)
}

/// Returns `host:port` or `host` without its port.
fn host(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => authority,
    }
}

/// Checks whether the origin has the host and port of the request. Schemes may differ: a proxy in between may speak
/// TLS.
fn is_same(origin: &str, asked: &str) -> bool {
    let Some((scheme, authority)) = origin.split_once("://") else {
        return false;
    };
    let default_port = if scheme == "https" { ":443" } else { ":80" };
    let plain = |authority: &str| {
        let authority = authority.strip_suffix(default_port).unwrap_or(authority);
        authority.to_ascii_lowercase()
    };
    plain(authority) == plain(asked)
}

/// Returns the credentials in `Authorization`, if they can be read: a user's name and password, or a program's token.
/// Clients without a token may send an empty one, or the word `None`.
fn shown(headers: &HeaderMap) -> Option<Credentials> {
    let (scheme, value) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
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
