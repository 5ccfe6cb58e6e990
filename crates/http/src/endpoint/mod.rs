//! The API endpoints. Each endpoint is a handler function plus one line in the `ROUTES` table at the top of its file.
//!
//! When you add a route, also document its path in `openapi.yaml` and docs/reference/http-api.md, and add it to
//! `PERMISSIONS` in `route/tests/route.rs`, which lists the routes in the same order as [`ROUTES`].
//!
//! If a request must run on the leader, its handler passes a [`service::Operation`] to the service, which executes the
//! operation locally or forwards it to the leader.

pub(crate) mod changes;
mod cluster;
pub(crate) mod console;
pub(crate) mod debug;
pub(crate) mod dry_run;
mod metrics;
mod sql;
mod status;
mod transaction;
mod transfer;

use hyper::Method;

use crate::libsql;
use crate::route::ApiRoute;

/// All route tables. The first matching route wins, so an exact route must come before any prefix route that also
/// matches its path.
pub static ROUTES: &[&[ApiRoute]] = &[
    transaction::ROUTES,
    sql::ROUTES,
    libsql::ROOT_ROUTES,
    changes::ROUTES,
    console::ROUTES,
    transfer::ROUTES,
    cluster::ROUTES,
    status::ROUTES,
    metrics::ROUTES,
    debug::ROUTES,
    libsql::ROUTES,
];

/// The path of the readiness check.
pub const READYZ_PATH: &str = "/readyz";

const GET: &[Method] = &[Method::GET];
const POST: &[Method] = &[Method::POST];
const GET_POST: &[Method] = &[Method::GET, Method::POST];

/// The methods used by health checkers that read only the status code, such as `curl -I`, `wget --spider` and HAProxy's
/// `option httpchk`.
const PROBE_METHODS: &[Method] = &[Method::GET, Method::HEAD, Method::OPTIONS];
