//! `quorlite proxy` gives an application a single address that keeps working when any one node of a fault-tolerant
//! cluster fails.
//!
//! The proxy forwards each HTTP request to one node. If that attempt fails and a retry is safe, the proxy retries the
//! request on another node. For example, suppose that the leader crashes after committing an INSERT but before
//! responding. Because the proxy attached an idempotency key to the request, it can resend the request to the next
//! node, which returns the stored result instead of inserting the row twice.
//!
//! ```text
//!  client ──► listener ──► request ──► forward ──► current node of the NodePool ─┬─► response
//!                                         ▲                    │                 ├─► WebSocket tunnel
//!                                         └─────── retry ◄─────┘                 └─► events: resumed on another node
//! ```
//!
//! `client::Retry` decides which retries are safe. Once the client has received part of a response, the request is
//! never retried. Only a change feed or a live query continues on another node.

mod events;
mod forward;
mod listener;
mod request;

use std::io::{self, Write as _};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use client::{ClientSettings, NodePool};
use tokio::signal::unix::{SignalKind, signal};

use crate::Error;
use crate::arguments::{CliArgs, CliFlag, format_help};
use crate::client::options::{
    ALTERNATIVES_FLAG, CA_CERT_FLAG, CLIENT_CERT_FLAG, CLIENT_KEY_FLAG, HOST_FLAG, INSECURE_FLAG, PASSWORD_FILE_FLAG,
    PORT_FLAG, SCHEME_FLAG, USER_FLAG, flag, parse_client_settings, parse_endpoints,
};
use crate::proxy::forward::Forwarder;
use crate::proxy::listener::Listener;

/// Connect timeout. When it expires, the proxy tries the next node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

const FLAGS: &[CliFlag] = &[
    flag("help", Some('h'), None, "show this help"),
    flag(
        "listen",
        Some('l'),
        Some("ADDRESS"),
        "address to listen on: HOST:PORT or the path of a Unix socket (default: 127.0.0.1:4000)",
    ),
    HOST_FLAG,
    PORT_FLAG,
    ALTERNATIVES_FLAG,
    flag(
        "retry-timeout",
        None,
        Some("DURATION"),
        "how long to retry a request before returning an error to the client (default: 30s)",
    ),
    USER_FLAG,
    PASSWORD_FILE_FLAG,
    SCHEME_FLAG,
    INSECURE_FLAG,
    CA_CERT_FLAG,
    CLIENT_CERT_FLAG,
    CLIENT_KEY_FLAG,
];

const DEFAULT_LISTEN_ADDRESS: &str = "127.0.0.1:4000";

/// Default time limit for retrying a request.
const DEFAULT_RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `quorlite proxy` with the given command-line arguments until it receives SIGTERM or SIGINT.
///
/// # Errors
///
/// Fails if the command line is invalid ([`Error::Usage`]), if a certificate is invalid, or if the listen address
/// cannot be bound.
pub fn main(args: &[String]) -> anyhow::Result<ExitCode> {
    let arguments = CliArgs::parse(FLAGS, args)?;
    arguments.reject_duplicates()?;
    if arguments.is_set("help") {
        let usage = format!(
            "usage: quorlite proxy [options]\n\n\
             Forwards HTTP requests to an available node, with automatic failover.\n\n\
             {}",
            format_help(FLAGS)
        );
        io::stdout().write_all(usage.as_bytes())?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(word) = arguments.positional.first() {
        return Err(Error::Usage(format!(
            "proxy: unexpected argument {word:?}; specify the nodes with --host and --alternatives"
        ))
        .into());
    }
    let target = parse_endpoints(&arguments, std::env::var("RQLITE_HOST").ok().as_deref())?;
    let address = arguments.value("listen").unwrap_or(DEFAULT_LISTEN_ADDRESS);
    let retry_timeout = arguments.duration("retry-timeout")?.unwrap_or(DEFAULT_RETRY_TIMEOUT);
    let settings = parse_client_settings(&arguments, target)?;
    serve(&settings, address, retry_timeout)
}

/// Forwards requests from the address `listen` until the process receives SIGTERM or SIGINT.
fn serve(settings: &ClientSettings, listen: &str, retry_timeout: Duration) -> anyhow::Result<ExitCode> {
    let nodes = Arc::new(NodePool::new(settings.clone(), CONNECT_TIMEOUT)?);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = Listener::bind(listen)
            .await
            .map_err(|error| anyhow::anyhow!("could not listen on {listen}: {error}"))?;
        let forwarder = Forwarder::new(Arc::clone(&nodes), retry_timeout, listener.is_loopback())?;
        let mut terminated = signal(SignalKind::terminate())?;
        let stopped = async move {
            tokio::select! {
                _ = terminated.recv() => {}
                _ = tokio::signal::ctrl_c() => {}
            }
        };
        let serving = async {
            // Accept no connections until the first round of health checks and discovery has finished. Discovery
            // fetches the log index that the proxy sends with each idempotency key, and without that index, writes
            // cannot be retried safely.
            nodes.wait_until_initialized().await;
            let (address, hosts) = (listener.client_address()?, settings.endpoints.hosts.join(", "));
            log(&format!("listening on {address}, configured nodes: {hosts}"));
            listener.serve(Arc::new(forwarder), stopped, log).await;
            Ok(ExitCode::SUCCESS)
        };
        tokio::select! {
            never = nodes.monitor(log) => match never {},
            served = serving => served,
        }
    })
}

/// Logs a line to standard error.
fn log(text: &str) {
    let _ = writeln!(io::stderr(), "[proxy] {text}");
}
