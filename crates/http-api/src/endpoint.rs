//! The API endpoints. Each endpoint is a handler function plus one line in the `ROUTES` table at the top of its file.
//!
//! When you add a route, also document its path in `openapi.yaml` and docs/reference/http-api.md, and add it to
//! `PERMISSIONS` in `route/tests/route.rs`, which lists the routes in the same order as `route::ROUTES`.
//!
//! If a request must run on the leader, the service executes it locally or forwards it to the leader.

pub(crate) mod activity;
pub(crate) mod changes;
pub(crate) mod cluster;
pub(crate) mod console;
pub(crate) mod debug;
pub(crate) mod dry_run;
pub(crate) mod lone_pragmas;
pub(crate) mod membership;
pub(crate) mod optimize;
pub(crate) mod queued;
pub(crate) mod readiness;
pub(crate) mod recovery;
pub(crate) mod settings;
pub(crate) mod sql;
pub(crate) mod statements;
pub(crate) mod status;
pub(crate) mod transaction;
pub(crate) mod transfer;

use hyper::header::{ALLOW, HeaderValue};
use hyper::{Method, StatusCode};
use net::BoxFuture;
use service::Permission;

use crate::phase::Backend;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The path of the readiness check.
pub const READYZ_PATH: &str = "/readyz";

pub(crate) const GET: &[Method] = &[Method::GET];
pub(crate) const POST: &[Method] = &[Method::POST];
const GET_POST: &[Method] = &[Method::GET, Method::POST];

/// The methods used by health checkers that read only the status code, such as `curl -I`, `wget --spider` and HAProxy's
/// `option httpchk`.
const PROBE_METHODS: &[Method] = &[Method::GET, Method::HEAD, Method::OPTIONS];

/// The method list of a route that accepts every method.
pub const ANY_METHOD: &[Method] = &[];

/// The result of a handler. The client receives the response in either case; `Err` lets a handler use `?` to stop at
/// the first failure. The error is boxed because an `ApiResponse` is large.
pub type HandlerResult = Result<ApiResponse, Box<ApiResponse>>;

/// The function that handles a route's requests.
#[derive(Clone, Copy)]
pub enum RouteHandler {
    /// Handles requests from the start of the process, e.g. for the console's files.
    Always(for<'c> fn(&'c mut ApiRequest) -> BoxFuture<'c, HandlerResult>),
    /// Needs an open store. Until the node is serving, `startup` responds instead.
    Open(for<'c> fn(&'c mut ApiRequest, &'c Backend) -> BoxFuture<'c, HandlerResult>),
}

/// A path, with its allowed methods, its required permission and its handler.
pub struct ApiRoute {
    pub(crate) path: &'static str,
    pub(crate) path_match: PathMatch,
    pub(crate) methods: &'static [Method],
    pub(crate) permission: Permission,
    empty_content_type: EmptyBodyContentType,
    pub(crate) handler: RouteHandler,
}

/// How a request's path is matched against a route's path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathMatch {
    /// The paths are equal.
    Exactly,
    /// The request's path starts with the route's path.
    Prefix,
}

/// The `Content-Type` that a route sets on a response without a body, such as a 401 response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EmptyBodyContentType {
    Json,
    Nothing,
}

/// Creates a route that sets the JSON content type even on a response without a body, such as a 401 response.
pub const fn json_route(
    path: &'static str,
    path_match: PathMatch,
    methods: &'static [Method],
    permission: Permission,
    handler: RouteHandler,
) -> ApiRoute {
    ApiRoute {
        path,
        path_match,
        methods,
        permission,
        empty_content_type: EmptyBodyContentType::Json,
        handler,
    }
}

/// Creates a route that sets no content type on a response without a body, such as a 401 response.
pub const fn plain_route(
    path: &'static str,
    path_match: PathMatch,
    methods: &'static [Method],
    permission: Permission,
    handler: RouteHandler,
) -> ApiRoute {
    ApiRoute {
        empty_content_type: EmptyBodyContentType::Nothing,
        ..json_route(path, path_match, methods, permission, handler)
    }
}

impl ApiRoute {
    pub(crate) fn rejects_method(&self, method: &Method) -> bool {
        !self.methods.is_empty() && !self.methods.contains(method)
    }

    /// Builds a 405 response that lists the allowed methods.
    pub(crate) fn method_not_allowed_response(&self, method: &Method) -> ApiResponse {
        let names: Vec<&str> = self.methods.iter().map(Method::as_str).collect();
        let text = format!("{method} is not allowed for {}: use {}", self.path, names.join(" or "));
        let mut response = ApiResponse::failure(StatusCode::METHOD_NOT_ALLOWED, text);
        if let Ok(allow) = HeaderValue::from_str(&names.join(", ")) {
            response.headers.get_or_insert_default().insert(ALLOW, allow);
        }
        response
    }

    pub(crate) fn empty_response(&self, status: StatusCode) -> ApiResponse {
        let response = ApiResponse::empty(status);
        match self.empty_content_type {
            EmptyBodyContentType::Json => response.with_json_content_type(),
            EmptyBodyContentType::Nothing => response,
        }
    }
}

/// Adds the address of the node that executed the request to a successful response. `leader` is the leader's address if
/// the request was forwarded, or `None` if this node executed it.
fn with_served_by(request: &ApiRequest, response: ApiResponse, leader: Option<&str>) -> ApiResponse {
    if response.status != StatusCode::OK {
        return response;
    }
    response.with_served_by(leader.unwrap_or(&request.state.options.advertised))
}
