//! Tests which addresses a port listens on.

use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use socket2::SockRef;
use tokio::net::TcpStream;

use crate::port::BoundPort;

#[tokio::test]
async fn wildcard_address_listens_on_ipv4_and_ipv6() {
    let has_ipv6 = tokio::net::TcpListener::bind("[::1]:0").await.is_ok();
    if !has_ipv6 {
        // The test harness would hide the output of `eprintln!`.
        let warning = b"warning: this machine has no IPv6 loopback address, so only IPv4 is tested\n";
        std::io::stderr().write_all(warning).unwrap();
    }
    for address in ["0.0.0.0:0", "[::]:0"] {
        let port = BoundPort::bind(address).await.unwrap();
        let number = port.local_addr().unwrap().port();
        let mut hosts = vec![IpAddr::V4(Ipv4Addr::LOCALHOST)];
        hosts.extend(has_ipv6.then_some(IpAddr::V6(Ipv6Addr::LOCALHOST)));
        for host in hosts {
            let (connected, accepted) = tokio::join!(TcpStream::connect((host, number)), port.accept());
            let (_, peer) = accepted.unwrap();
            assert_eq!(peer, connected.unwrap().local_addr().unwrap(), "{address}");
        }
        let again = BoundPort::bind(&format!("0.0.0.0:{number}")).await;
        assert!(again.is_err(), "binding a port that is in use should fail");
    }
}

#[tokio::test]
async fn host_name_binds_to_ipv4_address() {
    let port = BoundPort::bind("localhost:0").await.unwrap();
    let bound = port.local_addr().unwrap();
    assert_eq!(bound, SocketAddr::from((Ipv4Addr::LOCALHOST, bound.port())));
}

#[tokio::test]
async fn accepted_sockets_use_keepalive() {
    let port = BoundPort::bind("localhost:0").await.unwrap();
    let (_client, accepted) = tokio::join!(TcpStream::connect(port.local_addr().unwrap()), port.accept());
    assert!(SockRef::from(&accepted.unwrap().0).keepalive().unwrap());
}
