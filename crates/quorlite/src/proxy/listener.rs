//! Accepts client connections on a TCP port or a Unix socket.

use std::convert::Infallible;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::proxy::forward::Forwarder;

/// How long to wait for in-flight requests during shutdown.
const SHUTDOWN_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after a failed accept, e.g. when the process is out of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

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
            Listener::Tcp(listener) => listener.local_addr().is_ok_and(|address| address.ip().is_loopback()),
            Listener::Unix(..) => false,
        }
    }

    /// Serves connections until `stopped` completes, then waits up to [`SHUTDOWN_DRAIN_TIMEOUT`] for in-flight
    /// requests.
    pub async fn serve(self, forwarder: Arc<Forwarder>, stopped: impl Future<Output = ()>, log: fn(&str)) {
        let mut connections = JoinSet::new();
        let (stop, stopping) = watch::channel(());
        let mut stopped = std::pin::pin!(stopped);
        loop {
            let accepted = tokio::select! {
                () = &mut stopped => break,
                Some(_) = connections.join_next() => continue,
                accepted = self.accept() => accepted,
            };
            match accepted {
                Ok(stream) => {
                    connections.spawn(serve_connection(stream, Arc::clone(&forwarder), stopping.clone()));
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

    async fn accept(&self) -> io::Result<Box<dyn Stream>> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
            Listener::Unix(listener, _) => Ok(Box::new(listener.accept().await?.0)),
        }
    }
}

/// A client connection.
trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// Serves one connection until the client closes it. After shutdown has begun, the connection is closed as soon as it
/// is idle. Connection errors are ignored.
async fn serve_connection(stream: Box<dyn Stream>, forwarder: Arc<Forwarder>, mut stopping: watch::Receiver<()>) {
    let service = service_fn(move |request| {
        let forwarder = Arc::clone(&forwarder);
        async move { Ok::<_, Infallible>(forwarder.forward(request).await) }
    });
    let mut connection = std::pin::pin!(
        http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(None)
            .title_case_headers(true)
            .serve_connection(TokioIo::new(stream), service)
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
