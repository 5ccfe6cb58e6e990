//! Finds out why a node cannot be reached, or does not start.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use client::is_tls_error;

use crate::admin::deploy::directory::SetupDirectory;
use crate::admin::deploy::target::{Target, report_progress};
use crate::admin::members::fetch_readiness_problem;
use crate::client::{ClientError, OutgoingRequest};
use crate::doctor::fetch_health_report;

/// A node rereads its users file if a request arrives at least this long after the last read.
pub const USERS_RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// How long a running node may be unreachable, or keep rejecting the directory's credentials.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a starting node's problem is fetched. An ordinary restart is over before the first request.
const PROBLEM_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Waits for at most `timeout` until the node accepts the directory's CA and administrator.
pub fn wait_for_login(target: &Target<'_>, timeout: Duration) -> Result<()> {
    let client = target.directory.connect(&target.host.name)?;
    let deadline = Instant::now() + timeout.min(LOGIN_TIMEOUT);
    let mut has_reported = false;
    while let Err(error) = client.fetch(&OutgoingRequest::get("status?key=node.start_time")) {
        if Instant::now() >= deadline {
            bail!(describe_login_failure(&client.host(), &error));
        }
        if !std::mem::replace(&mut has_reported, true) {
            target.report(&format!("waiting for the HTTP API at {}", client.host()));
        }
        client.sleep(USERS_RELOAD_INTERVAL)?;
    }
    Ok(())
}

fn describe_login_failure(address: &str, error: &ClientError) -> String {
    let remedy = "if the node's flags are the cause, correct them, stop the node, and deploy again";
    match error {
        ClientError::Unauthorized(_) => {
            format!("the node rejected the credentials in clients/admin.password; rotate the user admin; {remedy}")
        }
        ClientError::Connect(reason) | ClientError::ConnectionLost(reason) if is_tls_error(reason) => {
            format!("the TLS handshake with {address}, using ca.pem, failed: {reason}; {remedy}")
        }
        ClientError::Connect(_)
        | ClientError::ConnectionLost(_)
        | ClientError::Timeout(_)
        | ClientError::NoHostAvailable => format!(
            "the node is running, but {address} is unreachable ({error}); the workstation needs the HTTP port in \
             addition to SSH, so open it in the firewall, or deploy from a machine that can reach it"
        ),
        _ => format!("could not fetch the status from {address}: {error}"),
    }
}

/// Runs `start`, which starts or waits for the node. Shows the node's own problem in the meantime, and adds that problem
/// or the node's fatal error to a failure.
pub fn watch_start<'d, T>(target: &mut Target<'d>, start: impl FnOnce(&mut Target<'d>) -> Result<T>) -> Result<T> {
    let directory = target.directory;
    let name = target.remote.name;
    let result = std::thread::scope(|scope| {
        // Dropping the sender stops the thread.
        let (_stop, stopped) = mpsc::channel::<()>();
        scope.spawn(move || {
            let mut reported = String::new();
            while stopped.recv_timeout(PROBLEM_POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                if let Some(problem) = fetch_own_problem(directory, name).filter(|problem| *problem != reported) {
                    report_progress(name, &format!("the node reports: {problem}"));
                    reported = problem;
                }
            }
        });
        start(target)
    });
    result.map_err(|error| {
        let fatal_line = target.remote.inspect().ok().and_then(|facts| facts.fatal_line);
        match fatal_line.or_else(|| fetch_own_problem(directory, name)) {
            Some(cause) => anyhow!("{error:#}; the node reports: {cause}"),
            None => error,
        }
    })
}

/// Returns why the node `name` is not ready, or `None` if it is ready or does not respond.
fn fetch_own_problem(directory: &SetupDirectory, name: &str) -> Option<String> {
    let client = directory.connect(name).ok()?;
    let mut reasons = vec![fetch_readiness_problem(&client, &client.url()).ok()??];
    // A problem can be more specific than the readiness check, but is raised only after a delay.
    for problem in fetch_health_report(&client)
        .into_iter()
        .flat_map(|report| report.parsed.problems)
    {
        let is_own = problem.reported_by.iter().any(|reporter| reporter == name);
        if is_own && !reasons.iter().any(|reason| reason.contains(&problem.description)) {
            reasons.push(problem.description);
        }
    }
    Some(reasons.join("; "))
}
