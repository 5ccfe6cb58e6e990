//! Authorizes callers against the current users file. Without a users file, everything is allowed.
//!
//! Password checks are serialized per client address, which slows down brute-force attacks:
//!
//! ```text
//!  anonymous access, a valid token, or a previously accepted password ──► allowed immediately
//!  a password that was recently rejected for this address ──► denied after one second
//!  any other password ──► waits for the address's lock ──┬─ correct: cached from now on
//!                                                        ├─ wrong: denied, holding the lock for one second
//!                                                        └─ no lock within one second: denied without checking
//! ```
//!
//! For example, if a client sends 1,000 wrong passwords concurrently, at most one check per second acquires the lock
//! and the rest time out. A previously accepted password bypasses the lock, unless the same address has just sent a
//! wrong password for the same user. Other users behind the same proxy are therefore not delayed.
//!
//! Repeating a rejected password is not a new guess, so it delays no other request. After a password rotation, a worker
//! with the old password therefore does not lock out the workers with the new one.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};

use common::client_network;
use common::grants::{TableAction, TableGrants};
use jiff::civil::Date;
use parking_lot::{Mutex, RwLock};
use ring::digest::{Digest, SHA256, digest};
use ring::hmac::{HMAC_SHA256, Key};
use ring::rand::SystemRandom;
use tokio::sync::{OwnedMutexGuard, Semaphore};
use tokio::time::{Instant, timeout};
use tracing::{error, info, warn};

use crate::audit::AuditLog;
use crate::credentials::Credentials;
use crate::permission::{Permission, Permissions};
use crate::ticket::{self, Ticket};
use crate::users::{CredentialLookup, Error, FAILED_LOGIN_DELAY, Grant, RngUnavailable, Users, find_node_credentials};

#[cfg(test)]
mod tests;

/// Maximum time that a password check waits for earlier checks from the same client address.
const LOGIN_LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// Minimum interval between reads of the users file. There is no background timer: the file is reread only when the
/// users are looked up, e.g. to authorize a request.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Number of replaced versions of the users file that are kept for [`AccessControl::authorize_queued`].
const REPLACED_VERSIONS_MAX: usize = 4;

/// How much later than this node another node may notice a change of the users file, including the network delay.
const RELOAD_SKEW_MAX: Duration = Duration::from_secs(2);

/// Maximum number of concurrent Argon2id computations. Each uses a CPU core and 19 MiB.
const CONCURRENT_HASHES_MAX: usize = 1;

/// Authenticates and authorizes this node's callers.
pub struct AccessControl {
    /// The users file, or `None` if access control is disabled.
    file: Option<Arc<UsersFile>>,
    audit_log: Option<Arc<AuditLog>>,
    /// Returns the key that signs tickets, or `None` until this node has joined a cluster.
    ticket_key: Box<dyn Fn() -> Option<[u8; 32]> + Send + Sync>,
}

impl AccessControl {
    /// Creates an instance with access control disabled.
    pub fn disabled() -> Self {
        Self {
            file: None,
            audit_log: None,
            ticket_key: Box::new(|| None),
        }
    }

    /// Loads the users file at `path`, using blocking I/O. `node_user` is the username with which this node
    /// authenticates to other nodes (`-join-as`), or an empty string if none is configured.
    pub fn from_file(path: &Path, node_user: &str) -> Result<Self, Error> {
        let key = Key::generate(HMAC_SHA256, &SystemRandom::new());
        let key = key.map_err(|_| unreadable_file_error(path, RngUnavailable.to_string()))?;
        let text = std::fs::read(path).map_err(|error| unreadable_file_error(path, error.to_string()))?;
        let loaded = LoadedUsers::parse(path, text, node_user, &key)?;
        Ok(Self {
            file: Some(Arc::new(UsersFile {
                path: path.to_owned(),
                node_user: node_user.to_owned(),
                loaded: RwLock::new(loaded),
                replaced: Mutex::default(),
                opened_at: Instant::now(),
                last_read_ms: AtomicU64::new(0),
                key,
                hash_permits: Semaphore::new(CONCURRENT_HASHES_MAX),
                login_locks: Mutex::default(),
            })),
            ..Self::disabled()
        })
    }

    /// Sets the audit log, which records failed logins.
    pub fn with_audit_log(self, audit_log: Option<AuditLog>) -> Self {
        let audit_log = audit_log.map(Arc::new);
        Self { audit_log, ..self }
    }

    /// Sets the source of the key that signs tickets. The key must be the same on all nodes.
    pub fn with_ticket_key(self, key: impl Fn() -> Option<[u8; 32]> + Send + Sync + 'static) -> Self {
        let ticket_key = Box::new(key);
        Self { ticket_key, ..self }
    }

    /// Returns the audit log, if there is one.
    pub fn audit_log(&self) -> Option<&AuditLog> {
        self.audit_log.as_deref()
    }

    /// Returns whether access control is enabled.
    pub fn is_enabled(&self) -> bool {
        self.file.is_some()
    }

    /// Returns whether callers have `permission` without presenting credentials.
    pub fn allows_anonymous(&self, permission: Permission) -> bool {
        let file = self.file.as_ref();
        file.is_none_or(|file| file.current_users().public_permissions().allows(permission))
    }

    /// Returns whether `credentials` contain a valid token. Always false if there is no users file.
    pub fn is_valid_token(&self, credentials: &Credentials) -> bool {
        if credentials.token.is_empty() {
            return false;
        }
        self.file
            .as_ref()
            .is_some_and(|file| matches!(file.current_users().look_up(credentials), CredentialLookup::Valid(_)))
    }

    /// Returns the error from the most recent reload of the users file, if it failed. The last valid version of the
    /// file then remains active.
    pub fn reload_error(&self) -> Option<Error> {
        let file = self.file.as_ref()?;
        // Called only for its side effect: it reloads the file if `RELOAD_INTERVAL` has elapsed.
        file.current_users();
        file.with_loaded(|loaded| loaded.error.clone())
    }

    /// Returns a digest of the loaded users, or 0 if access control is disabled. It is equal on all nodes that have the
    /// same users and the same `key`. May block to reload the users file.
    pub fn digest_users(&self, key: &[u8]) -> u64 {
        let Some(file) = &self.file else { return 0 };
        file.current_users().compute_digest(&Key::new(HMAC_SHA256, key))
    }

    /// Returns this node's own identity. It has all permissions locally, and presents the `-join-as` credentials to
    /// other nodes.
    pub fn node_identity(&self) -> CallerIdentity {
        let file = self.file.as_ref();
        CallerIdentity::trusted(file.and_then(|file| file.with_loaded(|loaded| loaded.node_credentials.clone())))
    }

    /// Authenticates a caller and checks that it has `permission`. `from` is the client's address, which is used to
    /// throttle failed logins. Pass `None` if the credentials have already passed the login throttle, i.e. if another
    /// node forwarded the request or the caller of an open stream is being reauthorized. Failures are then not delayed.
    ///
    /// # Errors
    ///
    /// The future resolves to [`AccessDenied`] on failure. If a client's credentials are invalid, the error is delayed
    /// by [`FAILED_LOGIN_DELAY`].
    pub fn authorize(
        &self,
        credentials: Option<Credentials>,
        permission: Permission,
        from: Option<SocketAddr>,
    ) -> Authorization {
        let Some(file) = &self.file else {
            return Authorization::Decided(Ok(CallerIdentity::trusted(credentials)));
        };
        file.authorize(
            file.current_users(),
            credentials,
            permission,
            from,
            self.audit_log.as_ref(),
        )
    }

    /// Returns whether a decision that was made at `decided_at` must be repeated with [`Self::reauthorize`]. This check
    /// is much cheaper than a decision.
    pub fn is_outdated(&self, decided_at: std::time::Instant) -> bool {
        self.file.as_ref().is_some_and(|file| {
            decided_at.elapsed() >= RELOAD_INTERVAL || file.with_loaded(|loaded| loaded.loaded_at > decided_at)
        })
    }

    /// Returns the current revision of the users, or `None` if access control is disabled. May block to reload the
    /// users file.
    pub fn users_revision(&self) -> Option<UsersRevision> {
        let file = self.file.as_ref()?;
        // Called only for its side effect: it reloads the file if `RELOAD_INTERVAL` has elapsed.
        file.current_users();
        Some(UsersRevision {
            loaded_at: file.with_loaded(|loaded| loaded.loaded_at),
            day: common::utc::today(),
        })
    }

    /// Checks that the credentials or the ticket of an authorized caller still grant `permission`, and returns the
    /// caller's current identity.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::authorize`] or [`Self::authorize_ticket`], without a delay.
    pub async fn reauthorize(
        &self,
        identity: &CallerIdentity,
        permission: Permission,
    ) -> Result<CallerIdentity, AccessDenied> {
        let Some(file) = &self.file else {
            return Ok(identity.clone());
        };
        if let Some(ticket) = identity.details.as_ref().and_then(|details| details.ticket.as_ref()) {
            return self.authorize_ticket(ticket, SystemTime::now());
        }
        // Credentials that were never needed have not passed the login throttle, so check them only as a last resort.
        let is_needed = identity.name().is_some() || !self.allows_anonymous(permission);
        let credentials = identity.credentials().filter(|_| is_needed).cloned();
        // A denial is not a failed login, so it is not audited.
        file.authorize(file.current_users(), credentials, permission, None, None)
            .await
    }

    /// Authorizes a queued write that another node has acknowledged `age` ago. The write must complete even if its
    /// credentials have been revoked since then, so the versions of the users file from that time count too.
    ///
    /// # Errors
    ///
    /// Fails if none of those versions grants `permission`.
    pub async fn authorize_queued(
        &self,
        credentials: Option<Credentials>,
        permission: Permission,
        age: Duration,
    ) -> Result<CallerIdentity, AccessDenied> {
        let current = self.authorize(credentials.clone(), permission, None).await;
        let (Err(_), Some(file)) = (&current, &self.file) else {
            return current;
        };
        for users in file.list_replaced_within(age.saturating_add(RELOAD_SKEW_MAX)) {
            let earlier = file.authorize(users, credentials.clone(), permission, None, None);
            if let Ok(identity) = earlier.await {
                return Ok(identity);
            }
        }
        current
    }

    /// Returns the [`CallerIdentity::restricted_user`] of `credentials`, if they can be verified without a delay.
    pub fn find_restricted_user(&self, credentials: &Credentials) -> Option<Arc<str>> {
        let users = self.file.as_ref()?.current_users();
        let CredentialLookup::Valid(grant) = users.look_up(credentials) else {
            return None;
        };
        let is_restricted = grant.tables.is_some() && !users.public_permissions().allows(Permission::Query);
        grant.name.filter(|_| is_restricted)
    }

    /// Returns a ticket that lets `identity`, an authorized caller, access `scope` (e.g. one live query) until
    /// `expires`. If access control is disabled or the caller is anonymous, returns the placeholder `anonymous`.
    ///
    /// # Errors
    ///
    /// Returns [`AccessDenied::NoTicketKey`] if this node has not joined a cluster yet, or
    /// [`AccessDenied::Unauthorized`] if the user no longer exists.
    pub fn issue_ticket(
        &self,
        identity: &CallerIdentity,
        scope: &str,
        expires: SystemTime,
    ) -> Result<String, AccessDenied> {
        let (Some(file), Some(_), Some(credentials)) = (&self.file, identity.name(), identity.credentials()) else {
            return Ok("anonymous".to_owned());
        };
        let ticket = ticket::sign(&file.current_users(), &self.ticket_key()?, credentials, scope, expires);
        ticket.ok_or(AccessDenied::Unauthorized)
    }

    /// Authenticates a caller by `ticket`. The identity has only the `query` permission, and no credentials with which
    /// requests could be forwarded.
    ///
    /// # Errors
    ///
    /// Returns [`AccessDenied::InvalidTicket`], [`AccessDenied::MissingPermission`] or [`AccessDenied::NoTicketKey`].
    pub fn authorize_ticket(&self, ticket: &Ticket, now: SystemTime) -> Result<CallerIdentity, AccessDenied> {
        let mut identity = CallerIdentity {
            permissions: Permission::Query.to_set(),
            details: None,
        };
        if let Some(file) = self.file.as_ref()
            && !self.allows_anonymous(Permission::Query)
        {
            let grant = ticket::verify(&file.current_users(), &self.ticket_key()?, ticket, now);
            let grant = grant.ok_or(AccessDenied::InvalidTicket)?;
            grant.permissions.require(Permission::Query)?;
            identity.details = Some(Arc::new(IdentityDetails {
                ticket: Some(Box::new(ticket.clone())),
                grant,
                ..IdentityDetails::default()
            }));
        }
        Ok(identity)
    }

    fn ticket_key(&self) -> Result<Key, AccessDenied> {
        let key = (self.ticket_key)().ok_or(AccessDenied::NoTicketKey)?;
        Ok(Key::new(HMAC_SHA256, &key))
    }
}

impl fmt::Debug for AccessControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.file {
            Some(file) => write!(f, "access control with users file {}", file.path.display()),
            None => f.write_str("access control disabled"),
        }
    }
}

/// Changes whenever a password or token may have lost a permission: after a change of the users file, and at midnight
/// in UTC, when tokens expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UsersRevision {
    loaded_at: std::time::Instant,
    day: Date,
}

/// The reason why a request was denied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessDenied {
    /// The credentials are missing or invalid.
    #[error("unauthorized")]
    Unauthorized,
    /// The credentials are valid, but do not grant this permission.
    #[error("permission denied: this request requires the \"{}\" permission", .0.name())]
    MissingPermission(Permission),
    /// The user is restricted to specific tables, and the operation would bypass that restriction.
    #[error("users restricted to specific tables cannot {0}")]
    Restricted(&'static str),
    /// The ticket is malformed, forged, revoked or expired, or has a different scope.
    #[error("the ticket has expired or is not valid for this request; get a new one from /db/ticket")]
    InvalidTicket,
    /// This node does not have the cluster secret, from which the key for tickets is derived.
    #[error("this node cannot issue or check tickets until it has joined a cluster; try again later")]
    NoTicketKey,
    /// The password was not checked because the client's address is throttled.
    #[error("too many failed login attempts from this address, so the password was not checked; try again later")]
    Throttled,
}

impl Permissions {
    fn require(self, permission: Permission) -> Result<(), AccessDenied> {
        match permission {
            Permission::Request => self.require(Permission::Query).and(self.require(Permission::Execute)),
            _ if self.allows(permission) => Ok(()),
            _ => Err(AccessDenied::MissingPermission(permission)),
        }
    }
}

/// A caller's permissions and the credentials that it presented, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallerIdentity {
    permissions: Permissions,
    /// The caller's credentials and access rights. They are stored in an `Arc` to keep the identity small, because the
    /// identity is moved with every request.
    details: Option<Arc<IdentityDetails>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct IdentityDetails {
    credentials: Option<Credentials>,
    ticket: Option<Box<Ticket>>,
    grant: Grant,
    /// See [`CallerIdentity::write_grants`].
    write_grants: Option<Arc<TableGrants>>,
    /// See [`CallerIdentity::with_all_tables`].
    reads_all_tables: bool,
}

impl CallerIdentity {
    /// An identity with all permissions on this node, and no credentials for other nodes.
    pub const TRUSTED: Self = Self {
        permissions: Permissions::ALL,
        details: None,
    };

    /// Creates an identity with all permissions on this node, which presents `credentials` to other nodes.
    fn trusted(credentials: Option<Credentials>) -> Self {
        let details = credentials.map(|credentials| {
            Arc::new(IdentityDetails {
                credentials: Some(credentials),
                ..IdentityDetails::default()
            })
        });
        Self {
            details,
            ..Self::TRUSTED
        }
    }

    /// Returns whether the caller has `permission`.
    pub fn has_permission(&self, permission: Permission) -> bool {
        self.permissions.allows(permission)
    }

    /// Fails with [`AccessDenied::MissingPermission`] unless the caller has `permission`.
    pub fn require(&self, permission: Permission) -> Result<(), AccessDenied> {
        self.permissions.require(permission)
    }

    /// Returns the caller's username in the users file, if any.
    pub fn name(&self) -> Option<&str> {
        self.details.as_ref()?.grant.name.as_deref()
    }

    /// Returns the grants that restrict the caller's queries, or `None` if it may query all tables.
    pub fn tables(&self) -> Option<&Arc<TableGrants>> {
        let details = self.details.as_ref()?;
        details.grant.tables.as_ref().filter(|_| !details.reads_all_tables)
    }

    /// Returns the grants that restrict the caller's writes, or `None` if it may write all tables.
    pub fn write_grants(&self) -> Option<&Arc<TableGrants>> {
        self.details.as_ref()?.write_grants.as_ref()
    }

    /// Fails if the caller's writes are restricted to specific tables. `feature` is a verb phrase for the message.
    pub fn require_unrestricted_writes(&self, feature: &'static str) -> Result<(), AccessDenied> {
        self.write_grants()
            .map_or(Ok(()), |_| Err(AccessDenied::Restricted(feature)))
    }

    /// Returns whether the caller may query every table that `other` may query.
    pub fn covers_reads(&self, other: &Self) -> bool {
        covers_actions(self.tables(), other.tables(), &[TableAction::Select])
    }

    /// Returns whether the caller has presented a ticket, which can expire within one [`UsersRevision`].
    pub fn has_ticket(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.ticket.is_some())
    }

    /// Returns whether the caller's writes may change the schema.
    pub fn can_change_schema(&self) -> bool {
        self.details
            .as_ref()
            .is_none_or(|details| !details.grant.rejects_schema_changes && details.write_grants.is_none())
    }

    /// Returns whether the restrictions of this identity allow everything that `earlier` could do with `permission`.
    pub fn covers(&self, earlier: &Self, permission: Permission) -> bool {
        let reads_tables = matches!(permission, Permission::Query | Permission::Request);
        let writes = matches!(permission, Permission::Execute | Permission::Request);
        let has_lost_tables = reads_tables && !self.covers_reads(earlier);
        let has_lost_writes = writes && !covers_actions(self.write_grants(), earlier.write_grants(), &TableAction::ALL);
        let has_lost_schema = writes && earlier.can_change_schema() && !self.can_change_schema();
        !has_lost_tables && !has_lost_writes && !has_lost_schema
    }

    /// Returns the username if the user is restricted to specific tables. Such a user may use only a part of a node's
    /// resources.
    pub fn restricted_user(&self) -> Option<&str> {
        let grant = &self.details.as_ref()?.grant;
        grant.tables.as_ref().and(grant.name.as_deref())
    }

    /// Returns an identity that may query all tables, but still uses the resources of [`Self::restricted_user`]. It is
    /// for a query that the node runs for the caller, and whose result the caller never receives.
    #[must_use]
    pub fn with_all_tables(&self) -> Self {
        let mut identity = self.clone();
        if let Some(details) = &mut identity.details {
            Arc::make_mut(details).reads_all_tables = true;
        }
        identity
    }

    /// Returns the credentials of this identity, if it has any.
    pub fn credentials(&self) -> Option<&Credentials> {
        self.details.as_ref()?.credentials.as_ref()
    }
}

/// Returns whether `grants` allow `actions` wherever `other` does. `None` allows everything.
fn covers_actions(
    grants: Option<&Arc<TableGrants>>,
    other: Option<&Arc<TableGrants>>,
    actions: &[TableAction],
) -> bool {
    grants.is_none_or(|grants| other.is_some_and(|other| actions.iter().all(|action| grants.covers(other, *action))))
}

/// A caller that has not been authorized yet, and the permission that its request requires.
struct PendingCaller {
    public_permissions: Permissions,
    permission: Permission,
    credentials: Option<Credentials>,
}

impl PendingCaller {
    /// Authorizes the caller as if it had presented no credentials.
    fn authorize_anonymously(self) -> Result<CallerIdentity, AccessDenied> {
        Self {
            credentials: None,
            ..self
        }
        .authorize(Grant::default())
    }

    /// Authorizes the caller if `grant`, combined with the public permissions, includes the required permission.
    fn authorize(self, mut grant: Grant) -> Result<CallerIdentity, AccessDenied> {
        // Logging in must not take away what anonymous callers can do.
        let write_grants = grant
            .tables
            .clone()
            .filter(|_| !self.public_permissions.allows(Permission::Execute));
        grant
            .tables
            .take_if(|_| self.public_permissions.allows(Permission::Query));
        let permissions = grant.permissions.union(self.public_permissions);
        if let Err(denied) = permissions.require(self.permission) {
            return Err(grant.name.map_or(AccessDenied::Unauthorized, |_| denied));
        }
        let details = self.credentials.map(|credentials| {
            Arc::new(IdentityDetails {
                credentials: Some(credentials),
                grant,
                write_grants,
                ..IdentityDetails::default()
            })
        });
        Ok(CallerIdentity { permissions, details })
    }
}

/// The future returned by [`AccessControl::authorize`]. It is embedded in every request's future and is usually ready
/// immediately, so the slow path is boxed to keep this type small.
pub enum Authorization {
    /// The result is already known, and the first poll returns it.
    Decided(Result<CallerIdentity, AccessDenied>),
    /// The result depends on a slow check, because the caller presented an invalid token or a password that is not
    /// cached.
    Pending(Pin<Box<dyn Future<Output = Result<CallerIdentity, AccessDenied>> + Send>>),
}

impl Future for Authorization {
    type Output = Result<CallerIdentity, AccessDenied>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.get_mut() {
            Self::Decided(result) => Poll::Ready(std::mem::replace(result, Err(AccessDenied::Unauthorized))),
            Self::Pending(pending) => pending.as_mut().poll(context),
        }
    }
}

struct UsersFile {
    path: PathBuf,
    /// The user that this node authenticates as (`-join-as`); may be empty.
    node_user: String,
    loaded: RwLock<LoadedUsers>,
    /// The previous versions, newest first.
    replaced: Mutex<VecDeque<ReplacedUsers>>,
    opened_at: Instant,
    /// When the file was last read, in milliseconds since `opened_at`.
    last_read_ms: AtomicU64,
    key: Key,
    hash_permits: Semaphore,
    /// One lock per client address, so that password guessing from one address does not delay logins from other
    /// addresses.
    login_locks: Mutex<HashMap<Option<IpAddr>, LoginLock>>,
}

/// Serializes the password checks of one client address. It is held during a check and during the delay after a wrong
/// password.
type LoginLock = Arc<tokio::sync::Mutex<()>>;

struct ReplacedUsers {
    users: Arc<Users>,
    replaced_at: Instant,
}

/// The last valid version of the users file, and whether the version that is now on disk could be loaded.
struct LoadedUsers {
    users: Arc<Users>,
    loaded_at: std::time::Instant,
    node_credentials: Option<Credentials>,
    /// The hash of the file's content at the last read, or of the error message if that read failed. The file is parsed
    /// again only when this hash changes.
    digest: Digest,
    /// The error from loading the version that is now on disk, or `None` if all of that version is in use.
    error: Option<Error>,
}

impl UsersFile {
    /// Implements [`AccessControl::authorize`] with the given version of the users.
    fn authorize(
        self: &Arc<Self>,
        users: Arc<Users>,
        credentials: Option<Credentials>,
        permission: Permission,
        from: Option<SocketAddr>,
        audit_log: Option<&Arc<AuditLog>>,
    ) -> Authorization {
        let credentials =
            credentials.filter(|presented| !(presented.username.is_empty() && presented.token.is_empty()));
        let caller = PendingCaller {
            public_permissions: users.public_permissions(),
            permission,
            credentials,
        };
        // If anonymous callers have the required permission, the credentials do not need to be checked. `query` is the
        // exception: a request with that permission can open a libSQL stream or a transaction, whose later statements
        // may need the user's other permissions, e.g. `execute`.
        let is_public = caller.public_permissions.allows(permission);
        let credentials = match &caller.credentials {
            Some(credentials) if !is_public || permission == Permission::Query => credentials,
            _ => return Authorization::Decided(caller.authorize(Grant::default())),
        };
        let found = match from {
            Some(from) => users.look_up_throttled(credentials, client_network(from.ip())),
            None => users.look_up(credentials),
        };
        if matches!(found, CredentialLookup::Invalid) {
            users.log_expired_token(credentials);
        }
        match found {
            CredentialLookup::Valid(grant) => Authorization::Decided(caller.authorize(grant)),
            CredentialLookup::Invalid if is_public => Authorization::Decided(caller.authorize_anonymously()),
            CredentialLookup::Invalid | CredentialLookup::Unverified => {
                let file = Arc::clone(self);
                let audit_log = audit_log.cloned();
                Authorization::Pending(Box::pin(async move {
                    let credentials = caller.credentials.clone().unwrap_or_default();
                    // Log the name only if the user exists, because an unknown name may be a password that was typed in
                    // the wrong field.
                    let name = Some(credentials.username.clone()).filter(|name| users.contains(name));
                    let grant = file.authenticate(users, credentials, from.map(|from| from.ip())).await;
                    if let (Err(AccessDenied::Unauthorized), Some(audit_log)) = (&grant, audit_log) {
                        audit_log.log_failed_login(name.as_deref(), from);
                    }
                    match grant {
                        Err(_) if is_public => caller.authorize_anonymously(),
                        grant => caller.authorize(grant?),
                    }
                }))
            }
        }
    }

    /// Checks credentials that [`Users::look_up`] did not accept: an invalid token, or a password that is not cached.
    async fn authenticate(
        self: Arc<Self>,
        users: Arc<Users>,
        credentials: Credentials,
        from: Option<IpAddr>,
    ) -> Result<Grant, AccessDenied> {
        let client = from.map(client_network);
        let delay = rejection_delay(client);
        if !credentials.token.is_empty() || users.was_rejected(&credentials, client) {
            // The credentials are already known to be invalid. The login lock exists to limit guessing, but tokens are
            // too long to guess, and a repeated password is not a guess. Delay the rejection without taking the lock.
            // Even an empty sleep takes a millisecond, and each statement of a revoked request gets here.
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            return Err(AccessDenied::Unauthorized);
        }
        let lock = self.login_lock(client).lock_owned();
        let lock = match from {
            Some(_) => timeout(LOGIN_LOCK_TIMEOUT, lock)
                .await
                .map_err(|_| AccessDenied::Throttled)?,
            None => lock.await,
        };
        // Use a separate task, so that a client cannot release the lock early by disconnecting.
        let checking = tokio::spawn(async move { self.check_password(lock, client, users, credentials).await });
        checking.await.unwrap_or(Err(AccessDenied::Unauthorized))
    }

    /// Checks a password, unless a concurrent request has already done so. If the password is a new wrong guess, the
    /// login lock is held until the [`rejection_delay`] has elapsed.
    async fn check_password(
        &self,
        guard: OwnedMutexGuard<()>,
        client: Option<IpAddr>,
        users: Arc<Users>,
        credentials: Credentials,
    ) -> Result<Grant, AccessDenied> {
        let start = Instant::now();
        let delay = rejection_delay(client);
        if let CredentialLookup::Valid(grant) = users.look_up(&credentials) {
            return Ok(grant);
        }
        if users.was_rejected(&credentials, client) {
            drop(guard);
            tokio::time::sleep(delay).await;
            return Err(AccessDenied::Unauthorized);
        }
        let uses_slow_hashes = users.uses_slow_hashes();
        let verify = move || {
            let granted = users.verify_password(&credentials);
            if granted.is_none() {
                users.record_rejection(&credentials, client);
            }
            granted
        };
        let granted = if uses_slow_hashes {
            // Ignoring the result is safe: `acquire` fails only if the semaphore is closed, which never happens.
            let _permit = self.hash_permits.acquire().await;
            tokio::task::spawn_blocking(verify).await.unwrap_or(None)
        } else {
            verify()
        };
        if granted.is_none() {
            tokio::time::sleep_until(start + delay).await;
        }
        granted.ok_or(AccessDenied::Unauthorized)
    }

    fn login_lock(&self, client: Option<IpAddr>) -> LoginLock {
        let mut login_locks = self.login_locks.lock();
        // Drop the locks that are no longer in use, so that the map does not grow without bound.
        login_locks.retain(|_, lock| Arc::strong_count(lock) > 1);
        Arc::clone(login_locks.entry(client).or_default())
    }

    fn list_replaced_within(&self, age: Duration) -> Vec<Arc<Users>> {
        let replaced = self.replaced.lock();
        let recent = replaced.iter().filter(|version| version.replaced_at.elapsed() <= age);
        recent.map(|version| Arc::clone(&version.users)).collect()
    }

    fn with_loaded<T>(&self, f: impl FnOnce(&LoadedUsers) -> T) -> T {
        f(&self.loaded.read())
    }

    /// Returns the users, reloading the file if it was last read at least [`RELOAD_INTERVAL`] ago.
    fn current_users(&self) -> Arc<Users> {
        let now = u64::try_from(self.opened_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let last_read = self.last_read_ms.load(Ordering::Relaxed);
        let is_due = now.saturating_sub(last_read) >= RELOAD_INTERVAL.as_millis() as u64;
        let order = Ordering::Relaxed;
        if is_due && self.last_read_ms.compare_exchange(last_read, now, order, order).is_ok() {
            self.reload();
        }
        self.with_loaded(|loaded| Arc::clone(&loaded.users))
    }

    /// Rereads the users file and, if it has changed and is valid, starts using the new users. Blocking is acceptable
    /// because the file is small and at most one request per second reads it.
    fn reload(&self) {
        let text = std::fs::read(&self.path).map_err(|error| error.to_string());
        let digest = hash_content_or_error(&text);
        if self.with_loaded(|loaded| loaded.digest.as_ref() == digest.as_ref()) {
            return;
        }
        let read = text.map_err(|cause| unreadable_file_error(&self.path, cause));
        let read = read.and_then(|text| LoadedUsers::parse(&self.path, text, &self.node_user, &self.key));
        let mut loaded = self.loaded.write();
        match read {
            Ok(mut read) => {
                info!(path = %self.path.display(), "reloaded users file");
                // `Arc::get_mut` always succeeds, because the `Arc` has not been shared yet.
                if let Some(users) = Arc::get_mut(&mut read.users) {
                    users.inherit_cached_logins(&loaded.users);
                }
                let mut replaced = self.replaced.lock();
                replaced.truncate(REPLACED_VERSIONS_MAX - 1);
                replaced.push_front(ReplacedUsers {
                    users: std::mem::replace(&mut *loaded, read).users,
                    replaced_at: Instant::now(),
                });
            }
            Err(error) => {
                error!(%error, "could not reload users file; keeping the previous users");
                loaded.digest = digest;
                loaded.error = Some(error);
            }
        }
    }
}

impl LoadedUsers {
    fn parse(path: &Path, text: Vec<u8>, node_user: &str, key: &Key) -> Result<Self, Error> {
        let users = Users::parse(&text, key.clone()).map_err(|what| Error::Malformed {
            path: path.display().to_string(),
            what,
        })?;
        let path = path.display();
        if !users.unknown_permissions.is_empty() {
            let names = users.unknown_permissions.join(", ");
            warn!(%path, names, "ignoring unknown permissions in users file");
        }
        if !users.unknown_fields.is_empty() {
            let names = Vec::from_iter(users.unknown_fields.iter().map(String::as_str)).join(", ");
            warn!(%path, names, "ignoring unknown fields in users file");
        }
        if !users.empty_passwords.is_empty() {
            let names = users.empty_passwords.join(", ");
            warn!(%path, names, "some users have an empty password; anyone can log in as these users");
        }
        if !users.duplicate_users.is_empty() {
            let names = Vec::from_iter(users.duplicate_users.iter().map(String::as_str)).join(", ");
            warn!(%path, names, "duplicate users in users file; only the last entry for each user or token takes effect");
        }
        let trailing_text = users.trailer_line.map(|line| Error::TrailingText {
            path: path.to_string(),
            line,
        });
        let withheld = users.withheld_permissions.keys();
        let mut errors = Vec::from_iter(trailing_text);
        errors.extend(withheld.filter_map(|name| users.check_withheld_permissions(name).err()));
        for error in &errors {
            warn!(%error, "possible mistake in users file");
        }
        let node = match node_user {
            "" => None,
            name => find_node_credentials(&text, name)?,
        };
        Ok(Self {
            users: Arc::new(users),
            loaded_at: std::time::Instant::now(),
            node_credentials: node,
            digest: hash_content_or_error(&Ok(text)),
            error: errors.pop(),
        })
    }
}

/// Returns how long a failed login is delayed. A request without a client address has already passed the login throttle.
fn rejection_delay(client: Option<IpAddr>) -> Duration {
    client.map_or(Duration::ZERO, |_| FAILED_LOGIN_DELAY)
}

fn hash_content_or_error(text: &Result<Vec<u8>, String>) -> Digest {
    digest(
        &SHA256,
        text.as_ref().map_or_else(|error| error.as_bytes(), Vec::as_slice),
    )
}

fn unreadable_file_error(path: &Path, cause: String) -> Error {
    Error::Unreadable {
        path: path.display().to_string(),
        cause,
    }
}
