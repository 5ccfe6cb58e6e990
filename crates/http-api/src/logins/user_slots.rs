//! Limits each table-restricted user to half of a port's connections, so that other users can always connect.
//!
//! As at the port's own limit, a new connection replaces an idle one. Many devices that share a token therefore do not
//! lock each other out with their keep-alive connections.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use http_guard::connection::{ConnectionState, Rejection};
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::warn;

/// Minimum interval between two warnings about the same user.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The connections of each restricted user.
pub(super) struct UserSlots {
    per_user_max: usize,
    by_user: Mutex<HashMap<String, UserConnections>>,
}

#[derive(Default)]
struct UserConnections {
    connections: Vec<Arc<ConnectionState>>,
    warned_at: Option<Instant>,
}

/// Counts a connection toward its user's limit until it is dropped.
pub(super) struct UserSlot {
    slots: Arc<UserSlots>,
    user: String,
    connection: Arc<ConnectionState>,
}

impl UserSlots {
    /// Creates the limits for a port with `connections_max` connections.
    pub(super) fn new(connections_max: usize) -> Arc<Self> {
        Arc::new(Self {
            per_user_max: (connections_max / 2).max(1),
            by_user: Mutex::default(),
        })
    }

    /// Counts `connection` toward the limit of `user`. Fails if the user has reached it, and has no idle connection.
    pub(super) fn acquire(
        self: &Arc<Self>,
        user: &str,
        connection: &Arc<ConnectionState>,
    ) -> Result<UserSlot, Rejection> {
        let mut by_user = self.by_user.lock();
        let held = by_user.entry(user.to_owned()).or_default();
        if held.connections.len() >= self.per_user_max {
            if held.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
                held.warned_at = Some(Instant::now());
                warn!(
                    user,
                    limit = self.per_user_max,
                    "restricted user has reached its connection limit"
                );
            }
            if !held.evict_idle() {
                return Err(Rejection::TooManyUserConnections);
            }
        }
        held.connections.push(Arc::clone(connection));
        Ok(UserSlot {
            slots: Arc::clone(self),
            user: user.to_owned(),
            connection: Arc::clone(connection),
        })
    }
}

impl UserConnections {
    /// Evicts the connection that has been idle for the longest time, and returns whether that was possible.
    fn evict_idle(&mut self) -> bool {
        let idle = self.connections.iter().filter(|connection| connection.is_idle());
        let longest_idle = idle.min_by_key(|connection| connection.idle_since_s());
        let Some(evicted) = longest_idle.filter(|connection| connection.try_evict()).cloned() else {
            return false;
        };
        self.remove(&evicted);
        true
    }

    fn remove(&mut self, connection: &Arc<ConnectionState>) {
        if let Some(position) = self.connections.iter().position(|held| Arc::ptr_eq(held, connection)) {
            self.connections.remove(position);
        }
    }
}

impl Drop for UserSlot {
    fn drop(&mut self) {
        let mut by_user = self.slots.by_user.lock();
        let Some(held) = by_user.get_mut(&self.user) else {
            return;
        };
        held.remove(&self.connection);
        if held.connections.is_empty() {
            by_user.remove(&self.user);
        }
    }
}
