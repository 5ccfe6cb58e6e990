//! `/readyz`, which reports whether this node is ready to serve clients.

use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use hyper::StatusCode;
use protocol::request::Statement;
use protocol::rows::{CellRef, Columns, ResultEnd, RowSink};
use service::peers::NodeDescription;
use service::{Permission, Service, query_local};
use store::Node;

use crate::endpoint::PathMatch::Prefix;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::{ApiRoute, HandlerResult, PROBE_METHODS, READYZ_PATH, plain_route};
use crate::phase::Backend;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    plain_route(READYZ_PATH, Prefix, PROBE_METHODS, Permission::Ready, Open(|request, backend| Box::pin(handle_readyz(request, Some(backend))))),
];

/// How often `/readyz` polls the leader's identity or this node's status while it waits.
const READINESS_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// How long `/readyz` waits on a LAN for a node that knows a leader to finish its first catch-up or its promotion.
const CATCH_UP_WAIT_MIN: Duration = Duration::from_secs(2);

/// The wait is extended by this many round trips to the leader, up to [`CATCH_UP_WAIT_MAX`].
const CATCH_UP_ROUND_TRIPS: u32 = 8;

const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(6);

const NO_LEADER_LINE: &str = "[+]leader does not exist";

/// Reports whether this node is ready to serve clients, with one line per check. `backend` is `None` while the node is
/// starting.
pub async fn handle_readyz(request: &mut ApiRequest, backend: Option<&Backend>) -> HandlerResult {
    let mut lines = vec!["[+]node ok".to_owned()];
    if request.params.has_flag("noleader") {
        return Ok(readiness_response(StatusCode::OK, &lines));
    }
    if request.state.is_stopping() {
        lines.push("[+]node is stopping".to_owned());
        return Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines));
    }
    let Some(backend) = backend else {
        lines.push(NO_LEADER_LINE.to_owned());
        return Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines));
    };
    match check_readiness(request, &backend.service, &mut lines).await {
        Ok(()) => Ok(readiness_response(StatusCode::OK, &lines)),
        Err(line) => {
            lines.push(line);
            let waiting = backend.search_status.waiting_reason();
            lines.extend(waiting.map(|reason| format!("[+]waiting for a cluster: {reason}")));
            Ok(readiness_response(StatusCode::SERVICE_UNAVAILABLE, &lines))
        }
    }
}

/// Runs the readiness checks, and adds a line for each check that passes.
///
/// # Errors
///
/// Returns the line for the first check that fails.
async fn check_readiness(request: &ApiRequest, service: &Service, lines: &mut Vec<String>) -> Result<(), String> {
    let timeout = request.params.timeout();
    let started = Instant::now();
    let leader = describe_leader(service, timeout).await?;
    lines.push("[+]leader ok".to_owned());
    let wait = CATCH_UP_WAIT_MAX.min(CATCH_UP_WAIT_MIN + CATCH_UP_ROUND_TRIPS * started.elapsed());
    wait_for_store(service.node(), leader.restore_index, wait.min(timeout)).await?;
    lines.push("[+]store ok".to_owned());
    let has_synced = &request.state.has_synced;
    if request.params.has_flag("sync") {
        wait_until_applied(service.node(), leader.commit_index, timeout).await?;
        has_synced.store(true, Ordering::Relaxed);
        lines.push("[+]sync ok".to_owned());
    } else if request.params.has_flag("synced_once") && !has_synced.load(Ordering::Relaxed) {
        // A probe is repeated, so it fails early instead of waiting for a long catch-up.
        wait_until_applied(service.node(), leader.commit_index, wait.min(timeout)).await?;
        has_synced.store(true, Ordering::Relaxed);
    }
    probe_database(service.node().clone(), timeout)
        .await
        .map_err(|error| format!("[+]db not ok: ({error})"))?;
    lines.push("[+]db ok".to_owned());
    Ok(())
}

/// Checks that the store is ready and has applied the leader's `restore_index`, or returns the line that `/readyz`
/// reports.
///
/// Waits up to `timeout` if the node is only catching up. Scripts that were written for rqlite expect a node to be
/// ready as soon as its `/status` names a leader.
async fn wait_for_store(node: &Node, restore_index: u64, timeout: Duration) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    loop {
        let status = node.status();
        if let Some(reason) = status.health.quarantine {
            return Err(format!("[+]store in quarantine: {reason}"));
        }
        if let Some(reason) = status.apply_wait_reason {
            return Err(format!("[+]store is waiting: {reason}"));
        }
        if status.ready && status.applied.index >= restore_index {
            return Ok(());
        }
        // While the leader has a restore from backup pending, every database is empty and about to be replaced.
        let is_restoring = restore_index == u64::MAX;
        if is_restoring || status.leader.is_none() || tokio::time::Instant::now() >= deadline {
            return Err("[+]store not ready".to_owned());
        }
        tokio::time::sleep(READINESS_POLL_INTERVAL).await;
    }
}

/// Contacts the leader and returns its description, or the line that `/readyz` reports on failure.
///
/// Starts over if the leader changes in the meantime. Otherwise a frozen leader would block the health checks of all
/// nodes until `timeout`, and the whole cluster would appear to be down even after the election.
async fn describe_leader(service: &Service, timeout: Duration) -> Result<NodeDescription, String> {
    loop {
        let leader = service.node().leader().ok_or(NO_LEADER_LINE)?;
        let leader_changed = async {
            while service.node().leader().is_some_and(|current| current.id == leader.id) {
                tokio::time::sleep(READINESS_POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            described = service.directory().describe_peer(&leader.address, timeout) => {
                return described.map_err(|error| format!("[+]leader not contactable: {error}"));
            }
            () = leader_changed => {}
        }
    }
}

/// Waits until this node has applied the entry at `index`. If `timeout` elapses first, returns the line that `/readyz`
/// reports.
async fn wait_until_applied(node: &Node, index: u64, timeout: Duration) -> Result<(), String> {
    let deadline = tokio::time::Instant::now() + timeout;
    while node.status().applied.index < index {
        if tokio::time::Instant::now() >= deadline {
            return Err(format!("[+]sync timeout waiting for index {index}"));
        }
        tokio::time::sleep(READINESS_POLL_INTERVAL).await;
    }
    Ok(())
}

/// Checks that the database can be read.
async fn probe_database(node: Node, timeout: Duration) -> Result<(), String> {
    let read = tokio::task::spawn_blocking(move || {
        let mut failure = ErrorOnlySink(None);
        query_local(&node, &[Statement::new("SELECT 1")], Some(timeout), &mut failure)
            .map_err(|error| error.to_string())?;
        failure.0.map_or(Ok(()), Err)
    });
    read.await.unwrap_or_else(|error| Err(error.to_string()))
}

/// A row sink that records only the error of a failed read.
struct ErrorOnlySink(Option<String>);

impl RowSink for ErrorOnlySink {
    fn columns(&mut self, _columns: &Columns) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn row(&mut self, _cells: &[CellRef<'_>]) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn end(&mut self, end: ResultEnd, _elapsed: Duration) -> ControlFlow<()> {
        self.0 = match end {
            ResultEnd::Complete => None,
            ResultEnd::Failed(error) => Some(error.message),
        };
        ControlFlow::Continue(())
    }
}

fn readiness_response(status: StatusCode, lines: &[String]) -> ApiResponse {
    ApiResponse::text(status, lines.join("\n"))
}
