//! Limits the number of HTTP connections, shares them fairly among client addresses, and closes connections that stall.
//!
//! Each connection occupies a slot. When all slots are in use, a new connection evicts one from the address that has the
//! most connections. For example, a client that leaks keep-alive connections loses its own idle connections and cannot
//! lock out other clients.
//!
//! ```text
//!  accept ──► acquire ──┬─ a slot is free ─────────────────────────────────► ConnectionSlot
//!                       ├─ an anonymous or idle connection can be evicted ─► ConnectionSlot
//!                       └─ every connection is busy ───────────────────────► rejected
//! ```
//!
//! Once per second, a background task aborts the connections that have missed a deadline.
//!
//! Invariant: a [trusted](crate::connection::BusyGuard::trust) connection is evicted only between requests.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use common::client_network;
use parking_lot::Mutex;
use tokio::time::{Instant, interval};
use tracing::warn;

use crate::connection::{ConnectionState, PortState};

#[cfg(test)]
mod tests;

/// Limits a single client address to all but `1 / RESERVED_SLOTS_DIVISOR` of the connection slots, i.e. to seven
/// eighths. Otherwise a client whose connections are all busy could lock out all other clients.
const RESERVED_SLOTS_DIVISOR: usize = 8;

/// At most `1 / ANONYMOUS_HTTP2_DIVISOR` of the slots can be anonymous HTTP/2 connections. Counting their bytes is not
/// enough, because header compression lets a few kilobytes expand to about 400 KiB before the request is complete.
const ANONYMOUS_HTTP2_DIVISOR: usize = 16;

/// If anonymous connections occupy more than `1 / ANONYMOUS_FLOOD_DIVISOR` of the slots, they can be evicted even where
/// they are a minority. Otherwise, a user who is limited to half of the slots could fill the rest without logging in.
const ANONYMOUS_FLOOD_DIVISOR: usize = 4;

/// Minimum interval between warnings about rejected connections.
const WARNING_INTERVAL_S: u32 = 60;

/// Manages the connection slots of one port.
pub struct ConnectionLimiter {
    count_max: usize,
    shared: Arc<PortState>,
    occupied: Mutex<OccupiedSlots>,
    /// The HTTP/2 connections that were anonymous when the latest one was opened.
    anonymous_http2: Mutex<OccupiedSlots>,
    opened_at: Instant,
    /// Number of connections rejected since the last warning.
    rejected: AtomicUsize,
    last_warning_s: AtomicU32,
}

#[derive(Default)]
struct OccupiedSlots {
    count: usize,
    /// The connections of each address, oldest first.
    by_address: HashMap<IpAddr, Vec<Arc<ConnectionState>>>,
}

/// A connection's slot, which is released on drop.
#[derive(Default)]
pub struct ConnectionSlot {
    /// The limiter and the client's address, or `None` for a connection that is not subject to a limiter.
    owner: Option<(Arc<ConnectionLimiter>, IpAddr)>,
    state: Arc<ConnectionState>,
}

impl ConnectionLimiter {
    /// Creates a limiter with `count_max` slots. `stall_max` is how long a client may stall while it sends a request.
    pub fn new(count_max: usize, stall_max: Duration) -> Self {
        Self {
            count_max,
            shared: Arc::new(PortState::new(stall_max)),
            anonymous_http2: Mutex::default(),
            occupied: Mutex::default(),
            opened_at: Instant::now(),
            rejected: 0.into(),
            last_warning_s: 0.into(),
        }
    }

    /// Acquires a slot for a connection from `client`, evicting another connection if necessary. Returns `None` if no
    /// slot is available to this client and no connection can be evicted.
    pub fn acquire(self: &Arc<Self>, client: IpAddr) -> Option<ConnectionSlot> {
        let address = client_network(client);
        let mut occupied = self.occupied.lock();
        let address_connections = occupied.by_address.get(&address).map_or(0, Vec::len);
        // An address that has reached the per-address limit may only replace one of its own connections.
        let has_slot = if address_connections >= self.count_max - self.count_max / RESERVED_SLOTS_DIVISOR {
            occupied.evict_from(address)
        } else {
            occupied.count < self.count_max || occupied.evict_any() || occupied.evict_from_anonymous_flood()
        };
        if !has_slot {
            self.rejected.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        let state = Arc::new(ConnectionState::new(Arc::clone(&self.shared)));
        occupied.insert(address, &state);
        Some(ConnectionSlot {
            owner: Some((Arc::clone(self), address)),
            state,
        })
    }

    /// Aborts stalled connections once per second, and never returns. This task also advances the clock that connection
    /// deadlines use, and logs a periodic warning if connections have been rejected.
    pub async fn sweep_stalled_connections(self: Arc<Self>) -> ! {
        let mut seconds = interval(Duration::from_secs(1));
        loop {
            seconds.tick().await;
            let now_s = u32::try_from(self.opened_at.elapsed().as_secs()).unwrap_or(u32::MAX - 1) + 1;
            self.shared.now_s.store(now_s, Ordering::Relaxed);
            self.occupied
                .lock()
                .by_address
                .values()
                .flatten()
                .filter(|state| state.is_overdue(now_s))
                .for_each(|state| state.abort());
            let is_due = now_s >= self.last_warning_s.load(Ordering::Relaxed) + WARNING_INTERVAL_S;
            if is_due && self.rejected.load(Ordering::Relaxed) > 0 {
                self.last_warning_s.store(now_s, Ordering::Relaxed);
                let rejected = self.rejected.swap(0, Ordering::Relaxed);
                warn!(
                    rejected,
                    slots = self.count_max,
                    "rejected new HTTP connections because the connection limit was reached and no idle connection \
                     could be closed"
                );
            }
        }
    }
}

impl OccupiedSlots {
    fn insert(&mut self, address: IpAddr, state: &Arc<ConnectionState>) {
        self.count += 1;
        self.by_address.entry(address).or_default().push(Arc::clone(state));
    }

    /// Evicts a connection, and returns whether that was possible. Starts with the address that has the most connections.
    fn evict_any(&mut self) -> bool {
        let mut addresses: Vec<IpAddr> = self.by_address.keys().copied().collect();
        addresses.sort_by_cached_key(|address| Reverse(self.by_address[address].len()));
        addresses.into_iter().any(|address| self.evict_from(address))
    }

    /// Evicts a connection of `address`, and returns whether that was possible.
    fn evict_from(&mut self, address: IpAddr) -> bool {
        let connections = self.by_address.get(&address).map_or(&[][..], Vec::as_slice);
        let anonymous = connections.iter().filter(|state| !state.is_trusted());
        // A few anonymous connections are probably new ones that are about to authenticate. A majority is a flood, which
        // must not displace the users who share its address, e.g. behind a load balancer.
        let evicted = if anonymous.clone().count() > connections.len() / 2 {
            let least_active = anonymous.min_by_key(|state| state.idle_since_s());
            least_active.inspect(|state| state.abort())
        } else {
            let idle = connections.iter().filter(|state| state.is_idle());
            let longest_idle = idle.min_by_key(|state| state.idle_since_s());
            longest_idle.filter(|state| state.try_evict())
        };
        evicted.cloned().is_some_and(|state| self.remove(address, &state))
    }

    /// Evicts the least active anonymous connection if there are many, and returns whether it has done so.
    fn evict_from_anonymous_flood(&mut self) -> bool {
        let mut anonymous = Vec::new();
        for (address, connections) in &self.by_address {
            let untrusted = connections.iter().filter(|state| !state.is_trusted());
            anonymous.extend(untrusted.map(|state| (*address, Arc::clone(state))));
        }
        if anonymous.len() <= self.count / ANONYMOUS_FLOOD_DIVISOR {
            return false;
        }
        let least_active = anonymous.into_iter().min_by_key(|(_, state)| state.idle_since_s());
        least_active.is_some_and(|(address, state)| {
            state.abort();
            self.remove(address, &state)
        })
    }

    fn retain_anonymous(&mut self) {
        self.by_address.retain(|_, connections| {
            connections.retain(|state| !state.is_trusted());
            !connections.is_empty()
        });
        self.count = self.by_address.values().map(Vec::len).sum();
    }

    /// Removes a connection and frees its slot. Returns false if the connection was already removed, e.g. by eviction.
    fn remove(&mut self, address: IpAddr, state: &Arc<ConnectionState>) -> bool {
        let Some(connections) = self.by_address.get_mut(&address) else {
            return false;
        };
        let Some(index) = connections.iter().position(|other| Arc::ptr_eq(other, state)) else {
            return false;
        };
        connections.remove(index);
        if connections.is_empty() {
            self.by_address.remove(&address);
        }
        self.count -= 1;
        true
    }
}

impl ConnectionSlot {
    /// Returns the state of the connection in this slot.
    pub fn state(&self) -> Arc<ConnectionState> {
        Arc::clone(&self.state)
    }

    /// Records that the connection uses HTTP/2, and evicts another anonymous HTTP/2 connection if there are too many.
    pub fn switch_to_http2(&self) {
        self.state.switch_to_http2();
        let Some((limiter, address)) = &self.owner else { return };
        let mut anonymous = limiter.anonymous_http2.lock();
        anonymous.retain_anonymous();
        if anonymous.count >= limiter.count_max.div_ceil(ANONYMOUS_HTTP2_DIVISOR) {
            anonymous.evict_any();
        }
        anonymous.insert(*address, &self.state);
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        if let Some((limiter, address)) = &self.owner {
            limiter.occupied.lock().remove(*address, &self.state);
            limiter.anonymous_http2.lock().remove(*address, &self.state);
        }
    }
}
