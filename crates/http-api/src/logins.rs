//! Tracks who uses each connection, so that revoking a credential frees its connections, and so that a
//! restricted user cannot take all of them ([`user_slots`]).
//!
//! A revocation ends the user's requests (`service::revocation`), but their connections could stay open, e.g. as an
//! idle WebSocket, or because the client does not read its response. A stolen token could then keep every connection
//! slot.
//!
//! A *login* is one credential's use of one connection. A gateway sends the requests of many users over one connection,
//! so a login lasts only while it has an open request, or is the connection's latest login.
//!
//! ```text
//!  Open ──a login is revoked──► Draining ──nothing to wait for during GRACE_PERIOD──► Closed
//! ```
//!
//! A draining HTTP connection accepts no further request, and closes after its last response. Before the server closes
//! it by force, it waits for:
//!
//! * a running request that may write, so that its response reports the outcome (invariant D9)
//! * the open requests of valid logins
//!
//! It does not wait for a request that needs no login, such as `/readyz`, because the revoked client can send those
//! too.

use std::future::pending;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::time::Duration;

use http_guard::connection::{ConnectionState, Rejection};
use parking_lot::Mutex;
use service::{AccessControl, CallerIdentity, Permission, UsersRevision};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use self::user_slots::{UserSlot, UserSlots};

#[cfg(test)]
mod tests;
mod user_slots;

/// How often the logins are checked. Reloading the users file can take another second.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// How long a draining connection has to send its last responses. They include the errors of the revoked requests,
/// which take up to a second to notice the revocation.
const GRACE_PERIOD: Duration = Duration::from_secs(2);

/// How far a connection is on its way to being closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Open,
    Draining,
    Closed,
}

/// The logins of all connections of one port.
pub(crate) struct PortLogins {
    access: Arc<AccessControl>,
    /// The connections that have had a login. The periodic check removes closed connections.
    connections: Mutex<Vec<Weak<ConnectionLogins>>>,
    user_slots: Arc<UserSlots>,
}

/// The logins of one connection.
pub struct ConnectionLogins {
    port: Arc<PortLogins>,
    state: Arc<ConnectionState>,
    list: Mutex<LoginList>,
    stage: watch::Sender<Stage>,
}

#[derive(Default)]
struct LoginList {
    all: Vec<Weak<Login>>,
    latest: Option<Arc<Login>>,
    /// When the connection will be closed, if it has a revoked login.
    close_at: Option<Instant>,
}

struct Login {
    identity: CallerIdentity,
    /// The permission that the login's requests require.
    permission: Permission,
    last_check: Mutex<Option<LoginCheck>>,
    /// The number of [`OpenRequest`]s.
    open_requests: AtomicUsize,
    /// The number of [`PossibleWrite`]s.
    possible_writes: AtomicUsize,
    /// Set for a restricted user. Its logins on one connection share the slot.
    user_slot: Option<Arc<UserSlot>>,
}

#[derive(Clone, Copy)]
struct LoginCheck {
    revision: Option<UsersRevision>,
    is_revoked: bool,
}

/// An authorized request, until its response has been sent, or an authenticated WebSocket.
pub(crate) struct OpenRequest(Arc<Login>);

/// A running request that may write. Its connection stays open until it has a response, even after a revocation.
pub(crate) struct PossibleWrite(Arc<Login>);

/// The login of one HTTP request, which the router records and the response body keeps.
pub struct RequestLogin {
    /// `None` if access control is disabled.
    pub(crate) connection: Option<Arc<ConnectionLogins>>,
    pub(crate) open_request: Option<OpenRequest>,
}

impl PortLogins {
    /// Creates the logins of a port with `connections_max` connections.
    pub(crate) fn new(access: Arc<AccessControl>, connections_max: usize) -> Arc<Self> {
        Arc::new(Self {
            access,
            connections: Mutex::default(),
            user_slots: UserSlots::new(connections_max),
        })
    }

    /// Returns the logins of a new connection, or `None` if access control is disabled.
    pub(crate) fn track_connection(self: &Arc<Self>, state: Arc<ConnectionState>) -> Option<Arc<ConnectionLogins>> {
        self.access.is_enabled().then(|| {
            Arc::new(ConnectionLogins {
                port: Arc::clone(self),
                state,
                list: Mutex::default(),
                stage: watch::Sender::new(Stage::Open),
            })
        })
    }

    /// Drains and closes the connections of revoked logins, and never returns.
    pub(crate) async fn close_revoked_connections(self: Arc<Self>) -> ! {
        if !self.access.is_enabled() {
            pending::<!>().await;
        }
        loop {
            sleep(CHECK_INTERVAL).await;
            let connections = list_live(&mut self.connections.lock());
            if connections.is_empty() {
                continue;
            }
            let revision = self.access.users_revision();
            for connection in connections {
                let logins = list_live(&mut connection.list.lock().all);
                for login in logins {
                    login.check(&self.access, revision).await;
                }
                connection.advance_stage();
            }
        }
    }
}

/// Removes the dropped values from `values`, and returns the others.
fn list_live<T>(values: &mut Vec<Weak<T>>) -> Vec<Arc<T>> {
    values.retain(|value| value.strong_count() > 0);
    values.iter().filter_map(Weak::upgrade).collect()
}

impl ConnectionLogins {
    /// Records a request of `identity`, which has just been granted `permission`.
    ///
    /// # Errors
    ///
    /// Fails if the connection is being closed, or if it would exceed the user's limit.
    pub(crate) fn open_request(
        self: &Arc<Self>,
        identity: &CallerIdentity,
        permission: Permission,
    ) -> Result<OpenRequest, Rejection> {
        let mut list = self.list.lock();
        if list.close_at.is_some() && *self.stage.borrow() == Stage::Closed {
            return Err(Rejection::Evicted);
        }
        match &list.latest {
            Some(latest) if latest.permission == permission && latest.identity == *identity => {
                return Ok(OpenRequest::new(latest));
            }
            Some(_) | None => {}
        }
        let login = Arc::new(Login {
            identity: identity.clone(),
            permission,
            last_check: Mutex::default(),
            open_requests: AtomicUsize::new(0),
            possible_writes: AtomicUsize::new(0),
            user_slot: self.find_or_acquire_slot(&list_live(&mut list.all), identity)?,
        });
        list.all.push(Arc::downgrade(&login));
        if list.latest.replace(Arc::clone(&login)).is_none() {
            self.port.connections.lock().push(Arc::downgrade(self));
        }
        Ok(OpenRequest::new(&login))
    }

    /// Returns the connection's slot for `identity`, or `None` if that user is not restricted.
    fn find_or_acquire_slot(
        &self,
        logins: &[Arc<Login>],
        identity: &CallerIdentity,
    ) -> Result<Option<Arc<UserSlot>>, Rejection> {
        let Some(user) = identity.restricted_user() else {
            return Ok(None);
        };
        match logins
            .iter()
            .find(|login| login.identity.restricted_user() == Some(user))
        {
            Some(login) => Ok(login.user_slot.clone()),
            None => Ok(Some(Arc::new(self.port.user_slots.acquire(user, &self.state)?))),
        }
    }

    fn advance_stage(&self) {
        let mut list = self.list.lock();
        if *self.stage.borrow() == Stage::Closed {
            return;
        }
        let logins = list_live(&mut list.all);
        if !logins.iter().any(|login| login.is_revoked()) {
            // For example, a WebSocket has authenticated again with a new token.
            list.close_at = None;
            return;
        }
        let now = Instant::now();
        match list.close_at {
            None => {
                list.close_at = Some(now + GRACE_PERIOD);
                self.stage.send_replace(Stage::Draining);
            }
            Some(_) if logins.iter().any(|login| login.delays_close()) => list.close_at = Some(now + GRACE_PERIOD),
            Some(close_at) if close_at <= now => {
                self.stage.send_replace(Stage::Closed);
            }
            Some(_) => {}
        }
    }
}

/// Waits until a connection has reached `stage`. That never happens if it has no `logins`.
pub(crate) async fn wait_for_stage(logins: Option<&ConnectionLogins>, stage: Stage) {
    let Some(logins) = logins else { return pending().await };
    // This cannot fail, because `logins` owns the sender.
    logins
        .stage
        .subscribe()
        .wait_for(|current| *current >= stage)
        .await
        .ok();
}

impl Login {
    /// Authorizes the login again, unless that has been done for this `revision` of the users and nothing can have
    /// expired.
    async fn check(&self, access: &AccessControl, revision: Option<UsersRevision>) {
        let last_check = *self.last_check.lock();
        if self.identity.has_ticket() || last_check.is_none_or(|check| check.revision != revision) {
            let current = access.reauthorize(&self.identity, self.permission).await;
            let is_revoked = !current.is_ok_and(|current| current.covers(&self.identity, self.permission));
            *self.last_check.lock() = Some(LoginCheck { revision, is_revoked });
        }
    }

    fn is_revoked(&self) -> bool {
        self.last_check.lock().is_some_and(|check| check.is_revoked)
    }

    fn delays_close(&self) -> bool {
        self.possible_writes.load(Relaxed) > 0 || !self.is_revoked() && self.open_requests.load(Relaxed) > 0
    }
}

impl OpenRequest {
    fn new(login: &Arc<Login>) -> Self {
        login.open_requests.fetch_add(1, Relaxed);
        Self(Arc::clone(login))
    }

    /// Keeps the connection open until the returned guard is dropped. The work that it covers must end after a
    /// revocation, unless it has already taken effect.
    pub(crate) fn begin_possible_write(&self) -> PossibleWrite {
        self.0.possible_writes.fetch_add(1, Relaxed);
        PossibleWrite(Arc::clone(&self.0))
    }
}

impl Clone for OpenRequest {
    fn clone(&self) -> Self {
        Self::new(&self.0)
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.open_requests.fetch_sub(1, Relaxed);
    }
}

impl Drop for PossibleWrite {
    fn drop(&mut self) {
        self.0.possible_writes.fetch_sub(1, Relaxed);
    }
}
