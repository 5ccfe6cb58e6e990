//! Tests the order in which name servers are queried. Source: <https://man7.org/linux/man-pages/man5/resolv.conf.5.html>.

use std::net::SocketAddr;
use std::time::Duration;

use hickory_resolver::config::{ResolverConfig, ResolverOpts};
use tokio::net::UdpSocket;

use crate::dns::{configure_name_server, query_in_order, resolve_host};

#[derive(Clone, Copy, Debug)]
enum Reply {
    /// The address 10.0.0.N.
    Address(u8),
    NoSuchName,
    Refused,
    Nothing,
}

/// Starts a name server that responds to every query with `reply`, after `delay`.
async fn start_name_server(reply: Reply, delay: Duration) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut query = [0; 512];
        loop {
            let (_, client) = socket.recv_from(&mut query).await.unwrap();
            let (code, answer) = match reply {
                Reply::Address(host) => (0, vec![0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 10, 0, 0, host]),
                Reply::NoSuchName => (3, Vec::new()),
                Reply::Refused => (5, Vec::new()),
                Reply::Nothing => continue,
            };
            let name_bytes = query[12..].iter().position(|byte| *byte == 0).unwrap() + 1;
            let header = [0x81, 0x80 | code, 0, 1, 0, u8::from(!answer.is_empty()), 0, 0, 0, 0];
            let response = [&query[..2], &header, &query[12..12 + name_bytes + 4], &answer].concat();
            tokio::time::sleep(delay).await;
            socket.send_to(&response, client).await.unwrap();
        }
    });
    address
}

#[tokio::test]
async fn second_name_server_is_used_only_if_the_first_fails() {
    for (first, second, expected) in [
        (Reply::Address(1), Reply::NoSuchName, Some("10.0.0.1:4002")),
        (Reply::Address(1), Reply::Address(2), Some("10.0.0.1:4002")),
        (Reply::NoSuchName, Reply::Address(2), None),
        (Reply::Refused, Reply::Address(2), Some("10.0.0.2:4002")),
        (Reply::Nothing, Reply::Address(2), Some("10.0.0.2:4002")),
    ] {
        let servers = [
            start_name_server(first, Duration::from_millis(20)).await,
            start_name_server(second, Duration::ZERO).await,
        ];
        let config = ResolverConfig::from_name_servers(servers.map(configure_name_server).into());
        let mut options = ResolverOpts::default();
        options.timeout = match first {
            Reply::Nothing => Duration::from_millis(100),
            _ => Duration::from_secs(60),
        };
        let query = |resolver| async move { resolve_host(&resolver, "nodes.corp.test.", 4002).await };
        let found = query_in_order((config, options), query).await.ok();
        let found = found.map(|addresses| addresses[0].to_string());
        assert_eq!(found.as_deref(), expected, "{first:?}, {second:?}");
    }
}
