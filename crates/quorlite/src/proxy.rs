//! `quorlite proxy` gives an application a single address that keeps working when any one node of a fault-tolerant
//! cluster fails.
//!
//! The proxy forwards each HTTP request to one node, and prefers the leader for SQL. If that attempt fails and a retry
//! is safe, the proxy retries the request on another node. For example, suppose that the leader crashes after
//! committing an INSERT but before responding. Because the proxy attached an idempotency key to the request, it can
//! resend the request to the next node, which returns the stored result instead of inserting the row twice.
//!
//! ```text
//!  client ──► listener ──► request ──► forward ──► a node of the NodePool ───────┬─► response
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

use client::{ConnectionTimeouts, NodePool};
use tokio::signal::unix::{SignalKind, signal};

use crate::arguments::{ConnectionArguments, parse_duration};
use crate::proxy::forward::Forwarder;
use crate::proxy::listener::Listener;

/// When the connect timeout expires, the proxy tries the next node, and allows the slow node more time later.
const TIMEOUTS: ConnectionTimeouts = ConnectionTimeouts {
    connect: Duration::from_secs(2),
    dead_peer: Duration::from_secs(10),
};

/// Forward HTTP requests to an available node, with automatic failover.
#[derive(clap::Args)]
pub struct ProxyArguments {
    /// Address to listen on: HOST:PORT or the path of a Unix socket.
    #[arg(short, long, value_name = "ADDRESS", default_value = "127.0.0.1:4000")]
    listen: String,
    /// How long to retry a request before returning an error to the client.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_duration)]
    retry_timeout: Duration,
    #[command(flatten)]
    connection: ConnectionArguments,
}

/// Runs `quorlite proxy` until it receives SIGTERM or SIGINT.
///
/// # Errors
///
/// Fails if an option or a certificate is invalid, or if the listen address cannot be bound.
pub fn main(arguments: &ProxyArguments) -> anyhow::Result<ExitCode> {
    let settings = arguments.connection.resolve()?;
    let listen = &arguments.listen;
    let nodes = Arc::new(NodePool::new(settings.clone(), TIMEOUTS)?);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let listener = Listener::bind(listen)
            .await
            .map_err(|error| anyhow::anyhow!("could not listen on {listen}: {error}"))?;
        let forwarder = Forwarder::new(Arc::clone(&nodes), arguments.retry_timeout, listener.is_loopback())?;
        let mut terminated = signal(SignalKind::terminate())?;
        let stopped = async move {
            tokio::select! {
                _ = terminated.recv() => {}
                _ = tokio::signal::ctrl_c() => {}
            }
        };
        let serving = async {
            // Accept no connections until the first round of health checks and discovery has finished. Discovery
            // finds out whether the servers support idempotency keys, without which writes cannot be retried safely.
            nodes.wait_until_initialized().await;
            let address = listener.client_address()?;
            let hosts = settings.endpoints.hosts.join(", ");
            log(&format!("listening on {address}, configured nodes: {hosts}"));
            listener.serve(Arc::new(forwarder), stopped, log).await;
            Ok(ExitCode::SUCCESS)
        };
        tokio::select! {
            never = nodes.monitor(log) => never,
            served = serving => served,
        }
    })
}

/// Logs a line to standard error.
fn log(text: &str) {
    let _ = writeln!(io::stderr(), "[proxy] {text}");
}
