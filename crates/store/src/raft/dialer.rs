//! Opens streams to peers, at their current addresses.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use net::{Channel, Duplex};
use parking_lot::RwLock;

use crate::config::Config;
use crate::environment::{Environment, Transport};
use crate::member::{NodeId, Peer};
use crate::raft::log::check::AckedIndexes;
use crate::raft::messages;
use crate::raft::messages::StreamHeader;
use crate::raft::proposal::Membership;
use crate::raft::timeouts::Timeouts;

/// Connects this node to its peers.
#[derive(Clone)]
pub(crate) struct PeerDialer {
    pub me: NodeId,
    /// A random ID for this process. If a data directory was copied, this ID distinguishes the two processes that share
    /// the node identity.
    pub process_id: u64,
    pub transport: Arc<dyn Transport>,
    pub addresses: Arc<AddressBook>,
    /// The index that each peer has acknowledged to this node.
    pub acknowledged: Arc<AckedIndexes>,
    pub timeouts: Timeouts,
}

impl PeerDialer {
    /// Creates the dialer of the node `me`.
    pub(crate) fn new(me: NodeId, config: &Config, environment: &Environment) -> Self {
        Self {
            me,
            process_id: environment.random.next(),
            transport: environment.transport.clone(),
            addresses: Arc::default(),
            acknowledged: Arc::default(),
            timeouts: Timeouts::new(config),
        }
    }

    /// Connects to `peer` and sends the [`StreamHeader`] message that identifies both ends.
    ///
    /// # Errors
    ///
    /// Returns the transport's error, or `HostUnreachable` if the transport has not timed out first.
    pub(crate) async fn dial(&self, peer: &Peer, channel: Channel) -> io::Result<Duplex> {
        let peer = self.addresses.resolve(peer);
        let connecting = self.transport.connect(&peer, channel);
        // A DNS lookup, the TCP connection and the handshakes can each be slow, and none of them reports progress.
        let timeout = 3 * self.timeouts.stall;
        let duplex = tokio::time::timeout(timeout, connecting).await.map_err(|_| {
            // Do not use `TimedOut`, so that openraft backs off as it does when the peer is down.
            let text = format!("could not connect to {} within {timeout:?}", peer.address);
            io::Error::new(io::ErrorKind::HostUnreachable, text)
        })??;
        let header = StreamHeader {
            from: self.me.0,
            to: peer.id.0,
            process_id: self.process_id,
        };
        duplex
            .tx
            .send(messages::encode_frame(&header))
            .await
            .map_err(|_| stream_closed_error())?;
        Ok(duplex)
    }
}

/// Returns the error for a stream that was closed unexpectedly.
pub(crate) fn stream_closed_error() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionReset, "connection to peer closed")
}

/// A task that is aborted when this handle is dropped.
pub(crate) struct AbortOnDrop<T>(pub tokio::task::JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// The current address of each member, by node identity.
///
/// openraft does not recreate its clients when only a member's record changes, so the address is looked up for each
/// connection attempt.
#[derive(Debug, Default)]
pub(crate) struct AddressBook(RwLock<BTreeMap<u64, String>>);

impl AddressBook {
    /// Replaces all addresses with the addresses in `membership`.
    pub(super) fn update(&self, membership: &Membership) {
        let addresses = membership.nodes().map(|(id, record)| (*id, record.address.clone()));
        *self.0.write() = addresses.collect();
    }

    /// Returns `peer` with its current address, or unchanged if it is not a member.
    fn resolve(&self, peer: &Peer) -> Peer {
        let addresses = self.0.read();
        let mut peer = peer.clone();
        if let Some(address) = addresses.get(&peer.id.0) {
            peer.address.clone_from(address);
        }
        peer
    }
}
