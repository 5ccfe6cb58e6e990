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

/// The current owner's epoch, and the `HOST:PORT` of its application. The address is empty if there is no owner.
type Target = (i64, String);

/// Forwards a local port to the application. Dropping the forwarder closes the port and all connections.
pub struct Forwarder {
    runtime: Handle,
    target: watch::Sender<Target>,
    task: JoinHandle<()>,
}

impl Forwarder {
    /// Starts listening on `port` on all interfaces.
    pub fn start(runtime: &Handle, port: u16) -> Forwarder {
        let (target, targets) = watch::channel(Target::default());
        Forwarder {
            runtime: runtime.clone(),
            target,
            task: runtime.spawn(accept_connections(port, targets)),
        }
    }

    /// Sets the destination of new connections, and closes all connections to owners with another epoch.
    pub fn set_target(&self, new: Target) {
        self.target
            .send_if_modified(|target| std::mem::replace(target, new) != *target);
    }
}

impl Drop for Forwarder {
    /// Blocks until the port is free, so that the application can bind it.
    fn drop(&mut self) {
        self.task.abort();
        // Joining an aborted task returns a cancellation error, which is expected.
        let _ = self.runtime.block_on(&mut self.task);
    }
}

async fn accept_connections(port: u16, targets: watch::Receiver<Target>) {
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
        let ipv6 = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let addresses = [ipv6, SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))];
        match TcpListener::bind(addresses.as_slice()).await {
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

async fn forward_connection(mut client: TcpStream, mut targets: watch::Receiver<Target>) {
    let connected = timeout(OWNER_WAIT_TIMEOUT, async {
        loop {
            let (epoch, target) = targets.borrow_and_update().clone();
            if !target.is_empty()
                && let Ok(Ok(server)) = timeout(CONNECT_TIMEOUT, TcpStream::connect(&target)).await
            {
                return (epoch, server);
            }
            // The application is not reachable, e.g. because it is still starting or a failover is in progress. Retry
            // after a delay, or as soon as the target address changes.
            let _ = timeout(RETRY_DELAY, targets.changed()).await;
        }
    });
    if let Ok((epoch, mut server)) = connected.await {
        let _ = server.set_nodelay(true);
        let _ = client.set_nodelay(true);
        // A machine that has lost power never closes its connections, so an idle client would wait forever.
        tokio::select! {
            _ = copy_bidirectional(&mut client, &mut server) => {}
            _ = targets.wait_for(|(current, _)| *current != epoch) => {}
        }
    }
}
