//! Accepts client connections on a TCP port or a Unix socket.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::FileTypeExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http_guard::connection::Rejection;
use http_guard::limiter::{ConnectionLimiter, ConnectionSlot};
use http_guard::stream::{MonitoredStream, configure_http1};
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::proxy::forward::Forwarder;
use crate::proxy::request::STALL_TIMEOUT;

/// How long to wait for in-flight requests during shutdown.
const SHUTDOWN_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after a failed accept, e.g. when the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// The memory that is set aside for each client, which covers the buffers of two connections and a small request.
const MEMORY_BYTES_PER_CONNECTION: usize = 512 * 1024;

/// The file descriptors that are set aside for each client: its connection, one to a node, and one for idle connections
/// to other nodes and for health checks.
const FILES_PER_CONNECTION: u64 = 3;

/// The socket that clients connect to.
pub enum Listener {
    Tcp(TcpListener),
    /// A Unix socket listener and the path of its socket file, which is deleted on shutdown.
    Unix(UnixListener, PathBuf),
}

impl Listener {
    /// Binds `HOST:PORT`, or the path of a Unix socket if `address` contains a slash. Replaces a stale socket file left
    /// by a crashed process.
    pub async fn bind(address: &str) -> io::Result<Listener> {
        if !address.contains('/') {
            return TcpListener::bind(address).await.map(Listener::Tcp);
        }
        let path = PathBuf::from(address.trim_start_matches("unix:"));
        // Connecting to a regular file fails with the same error as connecting to a stale socket.
        if path.metadata().is_ok_and(|file| !file.file_type().is_socket()) {
            return Err(io::Error::other(
                "the file exists and is not a socket; choose another path",
            ));
        }
        let probe = UnixStream::connect(&path).await;
        if probe.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
            std::fs::remove_file(&path)?;
        }
        Ok(Listener::Unix(UnixListener::bind(&path)?, path))
    }

    /// Returns the URL or socket path that clients connect to.
    pub fn client_address(&self) -> io::Result<String> {
        match self {
            Listener::Tcp(listener) => Ok(format!("http://{}", listener.local_addr()?)),
            Listener::Unix(_, path) => Ok(path.display().to_string()),
        }
    }

    /// Returns whether this is a loopback TCP port. Only local clients can reach such a port, but local clients include
    /// web browsers, so the proxy must guard against DNS rebinding.
    pub fn is_loopback(&self) -> bool {
        match self {
            Listener::Tcp(listener) => listener
                .local_addr()
                .is_ok_and(|address| address.ip().to_canonical().is_loopback()),
            Listener::Unix(..) => false,
        }
    }

    /// Serves connections until `stopped` completes, then waits up to [`SHUTDOWN_DRAIN_TIMEOUT`] for in-flight
    /// requests.
    pub async fn serve(self, forwarder: Arc<Forwarder>, stopped: impl Future<Output = ()>, log: fn(&str)) {
        let mut connections = JoinSet::new();
        let (stop, stopping) = watch::channel(());
        let mut stopped = std::pin::pin!(stopped);
        let limiter = Arc::new(ConnectionLimiter::new(determine_connections_max(), STALL_TIMEOUT));
        let mut sweeping = std::pin::pin!(Arc::clone(&limiter).sweep_stalled_connections());
        loop {
            let accepted = tokio::select! {
                () = &mut stopped => break,
                Some(_) = connections.join_next() => continue,
                never = &mut sweeping => never,
                accepted = self.accept() => accepted,
            };
            match accepted {
                Ok((mut stream, client)) => {
                    let Some(slot) = limiter.acquire(client) else {
                        let rejection = Rejection::TooManyConnections.to_raw_response();
                        // If the write fails, the client just sees the connection close.
                        let _ = stream.write_all(rejection.as_bytes()).await;
                        continue;
                    };
                    connections.spawn(serve_connection(stream, slot, Arc::clone(&forwarder), stopping.clone()));
                }
                Err(error) => {
                    log(&format!("could not accept a connection: {error}"));
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
        if let Listener::Unix(_, path) = &self {
            let _ = std::fs::remove_file(path);
        }
        drop((self, stop));
        let drained = async { while connections.join_next().await.is_some() {} };
        let _ = tokio::time::timeout(SHUTDOWN_DRAIN_TIMEOUT, drained).await;
    }

    /// Returns the next connection and its client's address.
    async fn accept(&self) -> io::Result<(Box<dyn Stream>, IpAddr)> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, client) = listener.accept().await?;
                stream.set_nodelay(true)?;
                Ok((Box::new(stream), client.ip()))
            }
            Listener::Unix(listener, _) => Ok((Box::new(listener.accept().await?.0), Ipv4Addr::LOCALHOST.into())),
        }
    }
}

/// Raises the open file limit if possible, and returns the number of clients that fit in that limit and in memory.
fn determine_connections_max() -> usize {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    // If this fails, the previous limit applies.
    let _ = setrlimit(Resource::Nofile, limit);
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let memory_bytes = memory::detect_limit().unwrap_or(usize::MAX);
    (memory_bytes / MEMORY_BYTES_PER_CONNECTION)
        .min(usize::try_from(files / FILES_PER_CONNECTION).unwrap_or(usize::MAX))
}

/// A client connection.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Serves one connection until the client closes it. After shutdown has begun, the connection is closed as soon as it
/// is idle. Connection errors are ignored.
async fn serve_connection(
    stream: Box<dyn Stream>,
    slot: ConnectionSlot,
    forwarder: Arc<Forwarder>,
    mut stopping: watch::Receiver<()>,
) {
    let state = slot.state();
    let service = service_fn(move |request| {
        let forwarder = Arc::clone(&forwarder);
        let state = Arc::clone(&state);
        async move { Ok::<_, !>(forwarder.forward(request, &state).await) }
    });
    let mut connection = std::pin::pin!(
        configure_http1()
            .serve_connection(TokioIo::new(MonitoredStream::new(stream, slot)), service)
            .with_upgrades()
    );
    tokio::select! {
        _ = connection.as_mut() => {}
        _ = stopping.changed() => {
            connection.as_mut().graceful_shutdown();
            let _ = connection.await;
        }
    }
}
