//! Finds free ports for servers started by tests.

use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU16, Ordering};

/// The first port of the range that tests use. The range lies below the kernel's ephemeral ports, because an outgoing
/// connection could otherwise take a port before the server binds it. The Python tests use higher ports.
const FIRST: u16 = 10_000;

/// Number of ports to choose from.
const PORTS: u16 = 8192;

/// The addresses on which a node listens, as `host:port`.
pub struct Addresses {
    /// The address of the HTTP API.
    pub http: String,
    /// The address for connections from other nodes.
    pub raft: String,
}

impl Addresses {
    /// Returns two loopback addresses that are currently unused.
    pub fn free() -> Self {
        let address = || format!("127.0.0.1:{}", free_port());
        Self {
            http: address(),
            raft: address(),
        }
    }
}

/// Returns a loopback port that is currently unused. Calls cycle through the range, so this process does not return a
/// port again until it has tried all the others.
pub fn free_port() -> u16 {
    static CALLS: AtomicU16 = AtomicU16::new(0);
    // Start at an offset derived from the process ID, to avoid collisions with concurrent test processes.
    let [low, high, ..] = std::process::id().wrapping_mul(101).to_le_bytes();
    loop {
        let number = u16::from_le_bytes([low, high]).wrapping_add(CALLS.fetch_add(1, Ordering::Relaxed));
        let port = FIRST + number % PORTS;
        if let Ok(listener) = TcpListener::bind(("127.0.0.1", port)) {
            // Closing the socket may not free the port: a process that another thread is spawning has a copy of the
            // descriptor until it calls exec. On Linux, a shutdown stops all copies from listening.
            let _ = TcpStream::from(OwnedFd::from(listener)).shutdown(Shutdown::Both);
            return port;
        }
    }
}
