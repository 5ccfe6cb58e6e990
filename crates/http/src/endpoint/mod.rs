//! Endpoints: each is one function, and one line in the table `ROUTES` at the top of its file.
//!
//! A new route also needs its path in `openapi.yaml` and in docs/reference/http-api.md, and a line in `PERMISSIONS`
//! (`route/tests/route.rs`) at the same place in the order.
//!
//! An endpoint hands work for the leader to `service` as a [`service::Operation`], which is run here or forwarded.

pub(crate) mod changes;
mod cluster;
pub(crate) mod console;
pub(crate) mod debug;
mod metrics;
mod sql;
mod status;
mod transaction;
mod transfer;

use hyper::Method;

use crate::libsql;
use crate::route::Route;

/// The tables of all files. A request goes to the first route that matches its path, so an exact route stands before a
/// prefix route that matches it as well.
pub static ROUTES: &[&[Route]] = &[
    transaction::ROUTES,
    sql::ROUTES,
    libsql::ROOT,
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
pub const READYZ: &str = "/readyz";

const GET: &[Method] = &[Method::GET];
const POST: &[Method] = &[Method::POST];
const GET_POST: &[Method] = &[Method::GET, Method::POST];

/// Methods of clients that only read the status: `curl -I`, `wget --spider`, HAProxy's `option httpchk`.
const PROBE: &[Method] = &[Method::GET, Method::HEAD, Method::OPTIONS];
