//! Binds a TCP port, and accepts connections on it.

use std::io;
use std::net::{Ipv6Addr, SocketAddr};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// The TCP listen backlog.
const LISTEN_BACKLOG: u32 = 1024;

/// Idle time before the first TCP keepalive probe, and the interval between probes.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// A TCP listener. A wildcard address accepts both IPv4 and IPv6, as it does in Go servers.
#[derive(Debug)]
pub struct BoundPort(TcpListener);

impl BoundPort {
    /// Binds `address` (`host:port`). Both `0.0.0.0` and `[::]` listen on all interfaces, on IPv4 and IPv6 if
    /// available. A host name is bound to its first IPv4 address, if it has one.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be resolved or is in use.
    pub async fn bind(address: &str) -> io::Result<Self> {
        let mut addresses: Vec<SocketAddr> = tokio::net::lookup_host(address).await?.collect();
        addresses.sort_by_key(SocketAddr::is_ipv6);
        if let Some(any) = addresses.first().filter(|address| address.ip().is_unspecified()) {
            match bind_dual_stack(any.port()) {
                // IPv6 is probably unavailable, so fall back to binding the address as given.
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => {}
                bound => return bound.map(Self),
            }
        }
        TcpListener::bind(&*addresses).await.map(Self)
    }

    /// Accepts a connection and returns it with the client's address.
    ///
    /// TCP keepalive is enabled, so that the connection closes if the client's machine disappears. Otherwise the
    /// connection's slot and the memory of its request would never be released.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, peer) = self.0.accept().await?;
        let keepalive = TcpKeepalive::new()
            .with_time(KEEPALIVE_INTERVAL)
            .with_interval(KEEPALIVE_INTERVAL);
        // Setting keepalive fails if the client has already disconnected. Ignore the error, because the first read will
        // report the disconnect.
        SockRef::from(&stream).set_tcp_keepalive(&keepalive).ok();
        // A dual-stack socket reports IPv4 clients as mapped addresses such as `::ffff:127.0.0.1`. Convert these
        // addresses back to IPv4.
        Ok((stream, SocketAddr::new(peer.ip().to_canonical(), peer.port())))
    }

    /// Returns the bound address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Binds one socket for both IPv6 and IPv4.
fn bind_dual_stack(port: u16) -> io::Result<TcpListener> {
    let socket = TcpSocket::new_v6()?;
    SockRef::from(&socket).set_only_v6(false)?;
    socket.set_reuseaddr(true)?;
    socket.bind(SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)))?;
    socket.listen(LISTEN_BACKLOG)
}
