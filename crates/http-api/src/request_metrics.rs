//! The metrics that the router and the SQL endpoints update for each request.

use metrics::{Counter, Histogram, Registry};
use store::register_write_stage;

/// Counts the requests that reach each route's handler, and the results of authorization.
pub(crate) struct RouteMetrics {
    /// The path of each route, and its counter. Routes that have the same path share a counter.
    requests: Vec<(&'static str, Counter)>,
    pub allowed: Counter,
    pub denied: Counter,
}

impl RouteMetrics {
    pub(crate) fn register(registry: &Registry, paths: impl Iterator<Item = &'static str>) -> Self {
        let requests = registry.counter_family(
            "quorlite_http_requests_total",
            "Total number of authorized HTTP requests, by the path of their endpoint. Dry runs and WebSockets \
             are not counted.",
        );
        let authorizations = registry.counter_family(
            "quorlite_http_authorizations_total",
            "Total number of HTTP requests that were checked against the -auth file, by outcome.",
        );
        Self {
            requests: paths
                .map(|path| (path, requests.with_labels(&[("path", path)])))
                .collect(),
            allowed: authorizations.with_labels(&[("outcome", "allowed")]),
            denied: authorizations.with_labels(&[("outcome", "denied")]),
        }
    }

    pub(crate) fn count_request(&self, route_path: &str) {
        if let Some((_, requests)) = self.requests.iter().find(|(path, _)| *path == route_path) {
            requests.inc();
        }
    }
}

/// The metrics of the SQL endpoints.
pub(crate) struct SqlMetrics {
    /// Time from a write's first byte until its statements are parsed.
    pub parse: Histogram,
    pub queued_writes: Counter,
    pub leader_not_found: Counter,
    /// The path of each SQL endpoint, and the statements that it has received.
    statements: [(&'static str, Counter); 3],
}

impl SqlMetrics {
    pub(crate) fn register(registry: &Registry) -> Self {
        let statements = registry.counter_family(
            "quorlite_http_statements_total",
            "Total number of SQL strings received, by the path of their endpoint. Queued writes are not counted.",
        );
        let paths = ["/db/execute", "/db/query", "/db/request"];
        Self {
            statements: paths.map(|path| (path, statements.with_labels(&[("path", path)]))),
            parse: register_write_stage(registry, "parse"),
            queued_writes: registry.counter(
                "quorlite_http_queued_writes_total",
                "Total number of requests to /db/execute?queue, including rejected requests.",
            ),
            leader_not_found: registry.counter(
                "quorlite_http_leader_not_found_total",
                "Total number of SQL requests to /db/* that failed because no leader was available.",
            ),
        }
    }

    pub(crate) fn count_statements(&self, request_path: &str, count: usize) {
        if let Some((_, statements)) = self.statements.iter().find(|(path, _)| request_path.starts_with(path)) {
            statements.inc_by(count as u64);
        }
    }
}
