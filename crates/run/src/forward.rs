//! A TCP proxy that forwards connections on the application's port to the owner, the machine that runs the application.
//! The proxy runs on the standbys, which are the machines that wait to take over from the owner.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::cluster::log_message;

/// Timeout for one connection attempt to the owner.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client's connection may wait for the application to become reachable, e.g. during a failover.
const OWNER_WAIT_TIMEOUT: Duration = Duration::from_secs(20);
/// Delay before retrying to bind, accept or connect.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Forwards a local port to the application, until [`Forwarder::stop`] closes the port and all connections.
pub struct Forwarder {
    target: watch::Sender<String>,
    task: JoinHandle<()>,
}

impl Forwarder {
    /// Starts listening on `port` on all interfaces.
    pub fn start(runtime: &Handle, port: u16) -> Forwarder {
        let (target, targets) = watch::channel(String::new());
        let task = runtime.spawn(accept_connections(port, targets));
        Forwarder { target, task }
    }

    /// Sets the `HOST:PORT` to forward connections to. Pass an empty string while no machine is running the
    /// application.
    pub fn set_target(&self, address: &str) {
        self.target.send_if_modified(|target| {
            let is_new = target != address;
            address.clone_into(target);
            is_new
        });
    }

    /// Closes the listener and all connections. Blocks until the port is free, so that the application can bind it.
    pub fn stop(self, runtime: &Handle) {
        self.task.abort();
        // Joining an aborted task returns a cancellation error, which is expected.
        let _ = runtime.block_on(self.task);
    }
}

async fn accept_connections(port: u16, targets: watch::Receiver<String>) {
    let listener = bind_with_retry(port).await;
    let mut connections = tokio::task::JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((client, _)) => {
                    connections.spawn(forward_connection(client, targets.clone()));
                }
                // The process has probably run out of file descriptors. Wait for some connections to close.
                Err(_) => sleep(RETRY_DELAY).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn bind_with_retry(port: u16) -> TcpListener {
    let mut is_logged = false;
    loop {
        // Try IPv6 first, because by default an IPv6 socket also accepts IPv4 connections.
        let all = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let bound = match TcpListener::bind(all).await {
            Ok(listener) => Ok(listener),
            Err(_) => TcpListener::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))).await,
        };
        match bound {
            Ok(listener) => return listener,
            Err(error) if !is_logged => {
                log_message(&format!(
                    "could not listen on port {port} to forward connections to the application; retrying: {error}"
                ));
                is_logged = true;
            }
            Err(_) => {}
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn forward_connection(mut client: TcpStream, mut targets: watch::Receiver<String>) {
    let connected = timeout(OWNER_WAIT_TIMEOUT, async {
        loop {
            let target = targets.borrow_and_update().clone();
            if !target.is_empty()
                && let Ok(Ok(server)) = timeout(CONNECT_TIMEOUT, TcpStream::connect(&target)).await
            {
                return server;
            }
            // The application is not reachable, e.g. because it is still starting or a failover is in progress. Retry
            // after a delay, or as soon as the target address changes.
            let _ = timeout(RETRY_DELAY, targets.changed()).await;
        }
    });
    if let Ok(mut server) = connected.await {
        let _ = server.set_nodelay(true);
        let _ = client.set_nodelay(true);
        let _ = copy_bidirectional(&mut client, &mut server).await;
    }
}
