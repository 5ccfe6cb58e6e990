//! Parses the users file and verifies credentials against it.
//!
//! ```text
//!  [ {"username": NAME, "password": TEXT, "perms": [NAME, …]},                  plaintext password
//!    {"username": NAME, "password_hash": ARGON2ID, "perms": […]},               hashed password
//!    {"username": NAME, "token_hash": SHA256, "expires": DATE, "perms": […]},   API token
//!    {"username": "*", "perms": […]} ]                                          all callers, including anonymous ones
//! ```
//!
//! Any entry except `"*"` may have `"tables": [NAME, …]`, which restricts `query` and `execute` to those tables, and
//! permissions of the form `TABLE:ACTION`. It may also have `"no_schema_changes": true`, unless the user could bypass
//! that restriction with another permission.
//!
//! An entry with permissions needs a password, a password hash or a token. An empty password must be explicit. Unknown
//! fields and permissions are ignored and logged. However, a field that closely resembles a known field is treated as a
//! typo, and the file is rejected. For example, `"passwrd"` would otherwise leave the password empty, `"table"` would
//! allow all tables, and `"expiry"` would create a token that never expires.
//!
//! If a username is repeated, the last entry replaces the earlier entries, and a warning is logged. Tokens are identified
//! by their hash instead, so one user can have a password and several tokens.
//!
//! These rules are why the file is not read with `common::config_file`, which only warns about typos, accepts repeated
//! fields, and treats an empty string as missing.
//!
//! Passwords are chosen by people and need a slow hash. Tokens are random, so SHA-256 is sufficient.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::hint::black_box;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use common::grants::{TableAction, TableGrants};
use jiff::civil::Date;
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use ring::hmac::{self, Key, Tag};
use ring::rand::{SecureRandom, SystemRandom};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::time::Instant;
use tracing::warn;

use crate::credentials::Credentials;
use crate::permission::{Permission, Permissions};
use crate::tables::Restriction;

#[cfg(test)]
mod tests;

/// The username of the entry whose permissions apply to all callers.
pub const WILDCARD_USER: &str = "*";

/// The known fields of an entry in the users file.
const KNOWN_FIELDS: [&str; 8] = [
    "username",
    "password",
    "password_hash",
    "token_hash",
    "expires",
    "perms",
    "tables",
    "no_schema_changes",
];

/// Delay before a client's invalid credentials are rejected. After a wrong password, other passwords from the same
/// address are not checked until this delay has elapsed, except for the cached passwords of other users.
pub const FAILED_LOGIN_DELAY: Duration = Duration::from_secs(1);

/// Number of rejected passwords that are remembered for each username and client address.
const REJECTED_PASSWORDS_MAX: usize = 4;

/// All rejected passwords are forgotten when more pairs of a username and a client address than this have one.
const REJECTION_SOURCES_MAX: usize = 4096;

/// Minimum time between two log messages about the same expired token.
const EXPIRY_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Number of random bytes in a token.
const TOKEN_BYTES: usize = 32;

/// The parsed users file.
pub struct Users {
    public_permissions: Permissions,
    users: HashMap<String, User>,
    /// The password hash of an arbitrary user, if any user has one. When a username is unknown or has a plaintext
    /// password, the presented password is also checked against this hash and the result is discarded. Every password
    /// check then takes equally long, so timing does not reveal which users exist.
    decoy_hash: Option<String>,
    /// Tokens, keyed by their hash.
    tokens: HashMap<String, Token>,
    /// The HMACs of the most recently rejected passwords, oldest first.
    rejected_passwords: Mutex<HashMap<RejectionSource, VecDeque<Tag>>>,
    /// Permission names in the file that this release does not recognize.
    pub unknown_permissions: Vec<String>,
    /// The permissions that users do not get, by username, because they are restricted to specific tables.
    pub(crate) withheld_permissions: BTreeMap<String, Vec<&'static str>>,
    /// Field names in the file that this release does not recognize.
    pub unknown_fields: BTreeSet<String>,
    /// Users that have permissions and an empty password.
    pub empty_passwords: Vec<String>,
    /// The usernames of entries that have replaced an earlier entry.
    pub duplicate_users: BTreeSet<String>,
    /// The number of the line on which the list ends, if more text follows it. That text is ignored.
    pub trailer_line: Option<usize>,
    key: Key,
}

/// The sender of a rejected password.
#[derive(PartialEq, Eq, Hash)]
struct RejectionSource {
    /// Unknown usernames are included, because the handling of a repeated password would otherwise reveal which users
    /// exist.
    username_hmac: Vec<u8>,
    /// A repeated password is not throttled. If addresses shared their rejections, an attacker could therefore test any
    /// number of guesses against another client's wrong password, which may be a typo of the correct one.
    client: Option<IpAddr>,
}

/// The access rights that an entry in the users file grants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grant {
    /// The granted permissions.
    pub permissions: Permissions,
    /// The tables that may be accessed, or `None` for all tables.
    pub tables: Option<Arc<TableGrants>>,
    /// Whether writes that change the schema are rejected.
    pub rejects_schema_changes: bool,
    /// The entry's username, or `None` for anonymous access.
    pub name: Option<Arc<str>>,
}

struct User {
    secret: StoredPassword,
    /// A hash of the user's `password` or `password_hash` field, which is part of the signed data of a ticket. Unlike
    /// `secret`, this hash is the same on every node.
    secret_hash: String,
    /// The HMAC of the correct password, cached at the first successful login to avoid repeating the slow hash.
    cached_login: OnceLock<Tag>,
    /// Maps each client address that recently sent a wrong password for this user to the time when that address may use
    /// `cached_login` again.
    throttled_until: Mutex<HashMap<IpAddr, Instant>>,
    grant: Grant,
}

/// The stored form of a user's password.
enum StoredPassword {
    /// The HMAC of a password that the users file contains in plaintext.
    Hmac(Tag),
    /// An Argon2id hash, as generated by `quorlited user`.
    Argon2id(String),
}

impl PartialEq for StoredPassword {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Hmac(one), Self::Hmac(other)) => one.as_ref() == other.as_ref(),
            (Self::Argon2id(one), Self::Argon2id(other)) => one == other,
            _ => false,
        }
    }
}

struct Token {
    grant: Grant,
    /// The last day on which the token is valid, in UTC, or `None` if the token never expires.
    last_day: Option<Date>,
    expiry_logged_at: Mutex<Option<Instant>>,
}

impl Token {
    fn is_current(&self) -> bool {
        self.last_day.is_none_or(|last| common::utc::today() <= last)
    }
}

/// The result of the fast credential check, [`Users::look_up`].
pub enum CredentialLookup {
    /// The credentials are valid. Contains the access rights that they grant.
    Valid(Grant),
    /// The token is unknown or has expired.
    Invalid,
    /// The username and password have not been accepted before, and must be checked with [`Users::verify_password`].
    Unverified,
}

impl Users {
    /// Parses a users file. `key` is the HMAC key for passwords. The key never leaves this process.
    ///
    /// # Errors
    ///
    /// Returns a description of the problem that does not quote any secrets from the file.
    pub fn parse(text: &[u8], key: Key) -> Result<Self, String> {
        let (entries, trailer_line) = parse_entries(text)?;
        let mut users = Self {
            public_permissions: Permissions::default(),
            users: HashMap::new(),
            decoy_hash: None,
            tokens: HashMap::new(),
            rejected_passwords: Mutex::default(),
            unknown_permissions: Vec::new(),
            withheld_permissions: BTreeMap::new(),
            unknown_fields: BTreeSet::new(),
            empty_passwords: Vec::new(),
            duplicate_users: BTreeSet::new(),
            trailer_line,
            key,
        };
        let mut entry_keys = BTreeSet::new();
        for mut entry in entries {
            entry.reject_mistyped_fields()?;
            if !entry_keys.insert(entry.key()) {
                users.duplicate_users.insert(entry.name().to_owned());
            }
            if entry.check_password()? {
                users.empty_passwords.push(entry.name().to_owned());
            }
            users
                .unknown_fields
                .extend(std::mem::take(&mut entry.others).into_keys());
            users.add_entry(entry)?;
        }
        users.check_schema_restrictions()?;
        Ok(users)
    }

    /// Fails if a user with `no_schema_changes` could change the schema with a load, or without logging in.
    fn check_schema_restrictions(&self) -> Result<(), String> {
        let passwords = self.users.values().map(|user| &user.grant);
        let grants = passwords.chain(self.tokens.values().map(|token| &token.grant));
        let is_public = |permission| self.public_permissions.allows(permission);
        for grant in grants.filter(|grant| grant.rejects_schema_changes) {
            let name = grant.name.as_deref().unwrap_or_default();
            if grant.permissions.allows(Permission::Load) {
                return Err(format!(
                    "user {name} cannot have both \"no_schema_changes\" and the permission load or all, because a load \
                     can change the schema"
                ));
            }
            if is_public(Permission::Execute) || is_public(Permission::Load) {
                return Err(format!(
                    "user {name} cannot have \"no_schema_changes\" while user \"*\" has the permission execute, load or \
                     all, because every client can then change the schema"
                ));
            }
        }
        Ok(())
    }

    /// Returns an error if permissions have been withheld from the user `name`.
    pub fn check_withheld_permissions(&self, name: &str) -> Result<(), Error> {
        self.withheld_permissions.get(name).map_or(Ok(()), |names| {
            Err(Error::WithheldPermissions {
                user: name.to_owned(),
                names: names.join(", "),
            })
        })
    }

    /// Returns the permissions that all callers have, including anonymous ones.
    pub fn public_permissions(&self) -> Permissions {
        self.public_permissions
    }

    /// Returns a digest of the entries that are in effect, which does not depend on their order or formatting. Without
    /// `key`, the digest cannot be used to guess a password. Nodes of adjacent releases must compute the same value.
    pub(crate) fn compute_digest(&self, key: &Key) -> u64 {
        let describe = |grant: &Grant| {
            let tables = grant.tables.as_deref();
            let mut fields = vec![
                json!(grant.name.as_deref()),
                json!(grant.permissions.bits()),
                json!(tables.map(|tables| Vec::from_iter(tables.names()))),
            ];
            // The digest of a file that does not use these restrictions stays the same.
            fields.extend(
                tables
                    .filter(|tables| tables.allows_writes())
                    .map(|tables| json!(tables.permission_names())),
            );
            fields.extend(grant.rejects_schema_changes.then(|| json!("no_schema_changes")));
            fields
        };
        let mut entries = BTreeSet::from([json!(["public", self.public_permissions.bits()]).to_string()]);
        for user in self.users.values() {
            entries.insert(json!(["password", user.secret_hash, describe(&user.grant)]).to_string());
        }
        for (hash, token) in &self.tokens {
            let last_day = token.last_day.map(|day| day.to_string());
            entries.insert(json!(["token", hash, last_day, describe(&token.grant)]).to_string());
        }
        let tag = hmac::sign(key, String::from_iter(entries).as_bytes());
        let mut prefix = [0; 8];
        prefix.copy_from_slice(&tag.as_ref()[..8]);
        u64::from_be_bytes(prefix)
    }

    /// Returns whether a user with this name exists. Token entries and the `"*"` entry do not count.
    pub fn contains(&self, name: &str) -> bool {
        self.users.contains_key(name)
    }

    /// Checks `credentials` against the tokens and the previously accepted passwords. Takes about a microsecond.
    pub fn look_up(&self, credentials: &Credentials) -> CredentialLookup {
        if !credentials.token.is_empty() {
            return match self.tokens.get(&hash_token(&credentials.token)) {
                Some(token) if token.is_current() => CredentialLookup::Valid(token.grant.clone()),
                Some(_) | None => CredentialLookup::Invalid,
            };
        }
        let user = self.users.get(&credentials.username);
        let accepted = user.and_then(|user| Some((user, user.cached_login.get()?)));
        match accepted {
            Some((user, tag)) if self.matches_hmac(tag, &credentials.password) => {
                CredentialLookup::Valid(user.grant.clone())
            }
            Some(_) | None => CredentialLookup::Unverified,
        }
    }

    /// Logs the user whose token is in `credentials`, if it has expired. The response does not reveal that reason.
    pub(crate) fn log_expired_token(&self, credentials: &Credentials) {
        let token = self.tokens.get(&hash_token(&credentials.token));
        let Some(token) = token.filter(|token| !token.is_current()) else {
            return;
        };
        let mut logged_at = token.expiry_logged_at.lock();
        if logged_at.is_none_or(|at| at.elapsed() >= EXPIRY_LOG_INTERVAL) {
            *logged_at = Some(Instant::now());
            let user = token.grant.name.as_deref();
            warn!(
                user,
                "this user's token has expired; replace it with `quorlited user rotate PATH NAME --token --expires DATE`"
            );
        }
    }

    /// Like [`Self::look_up`], but does not accept a cached password if `client` has sent a wrong password for the same
    /// user within [`FAILED_LOGIN_DELAY`]. Otherwise a client could send many guesses at once, and recognize the
    /// correct guess by its immediate response. A repeat of the client's rejected password is not a guess.
    pub(crate) fn look_up_throttled(&self, credentials: &Credentials, client: IpAddr) -> CredentialLookup {
        let is_cached = |user: &&User| credentials.token.is_empty() && user.cached_login.get().is_some();
        let Some(user) = self.users.get(&credentials.username).filter(is_cached) else {
            return self.look_up(credentials);
        };
        let found = self.look_up(credentials);
        let is_guess = matches!(found, CredentialLookup::Unverified) && !self.was_rejected(credentials, Some(client));
        let mut throttled_until = user.throttled_until.lock();
        if is_guess {
            let now = Instant::now();
            throttled_until.retain(|_, until| *until > now);
            throttled_until.insert(client, now + FAILED_LOGIN_DELAY);
        }
        match throttled_until.get(&client) {
            Some(until) if *until > Instant::now() => CredentialLookup::Unverified,
            Some(_) | None => found,
        }
    }

    /// Verifies a password and, if it is correct, caches it for [`Self::look_up`]. The check takes as long for an
    /// unknown username as for a known one. Blocks for about 20 ms if any user has an Argon2id hash (see
    /// [`Self::uses_slow_hashes`]).
    pub fn verify_password(&self, credentials: &Credentials) -> Option<Grant> {
        let user = self.users.get(&credentials.username);
        let is_correct = match user.map(|user| &user.secret) {
            Some(StoredPassword::Argon2id(hash)) => verify_argon2id_hash(&credentials.password, hash),
            secret => {
                if let Some(hash) = &self.decoy_hash {
                    black_box(verify_argon2id_hash(&credentials.password, hash));
                }
                matches!(secret, Some(StoredPassword::Hmac(tag)) if self.matches_hmac(tag, &credentials.password))
            }
        };
        if !is_correct {
            return None;
        }
        let user = user?;
        // A concurrent request may already have cached the password.
        user.cached_login
            .get_or_init(|| self.password_hmac(&credentials.password));
        Some(user.grant.clone())
    }

    /// Remembers a password that [`Self::verify_password`] has rejected. `client` is the client's network, or `None` for
    /// a forwarded request.
    pub(crate) fn record_rejection(&self, credentials: &Credentials, client: Option<IpAddr>) {
        let source = self.rejection_source(credentials, client);
        let mut rejected = self.rejected_passwords.lock();
        if rejected.len() == REJECTION_SOURCES_MAX && !rejected.contains_key(&source) {
            rejected.clear();
        }
        let passwords = rejected.entry(source).or_default();
        if passwords.len() == REJECTED_PASSWORDS_MAX {
            passwords.pop_front();
        }
        passwords.push_back(self.password_hmac(&credentials.password));
    }

    /// Returns whether [`Self::record_rejection`] was recently called with the same arguments.
    pub(crate) fn was_rejected(&self, credentials: &Credentials, client: Option<IpAddr>) -> bool {
        let source = self.rejection_source(credentials, client);
        let rejected = self.rejected_passwords.lock();
        let mut passwords = rejected.get(&source).into_iter().flatten();
        passwords.any(|tag| self.matches_hmac(tag, &credentials.password))
    }

    /// Returns the username of the entry that `credentials` refer to, and the hash of that entry's secret.
    pub(crate) fn find_secret_hash(&self, credentials: &Credentials) -> Option<(&str, &str)> {
        if credentials.token.is_empty() {
            let (name, user) = self.users.get_key_value(&credentials.username)?;
            return Some((name, &user.secret_hash));
        }
        let (hash, token) = self.tokens.get_key_value(&hash_token(&credentials.token))?;
        Some((token.grant.name.as_deref()?, hash))
    }

    /// Returns a pair for each unexpired entry with this username: the hash of the entry's password or token, and the
    /// entry's access rights.
    pub(crate) fn find_entries_by_name<'u>(&'u self, name: &'u str) -> impl Iterator<Item = (&'u str, &'u Grant)> {
        let user = self
            .users
            .get(name)
            .map(|user| (user.secret_hash.as_str(), &user.grant));
        let tokens = self
            .tokens
            .iter()
            .filter(move |(_, token)| token.grant.name.as_deref() == Some(name) && token.is_current());
        user.into_iter()
            .chain(tokens.map(|(hash, token)| (hash.as_str(), &token.grant)))
    }

    /// Returns whether [`Self::verify_password`] computes an Argon2id hash.
    pub fn uses_slow_hashes(&self) -> bool {
        self.decoy_hash.is_some()
    }

    /// Copies the cached logins from `old` for users whose password has not changed.
    pub fn inherit_cached_logins(&mut self, old: &Self) {
        for (name, user) in &mut self.users {
            let old = old.users.get(name).filter(|old| old.secret == user.secret);
            if let Some(tag) = old.and_then(|old| old.cached_login.get()) {
                user.cached_login = (*tag).into();
            }
        }
    }

    fn rejection_source(&self, credentials: &Credentials, client: Option<IpAddr>) -> RejectionSource {
        let username_hmac = self.password_hmac(&credentials.username).as_ref().to_vec();
        RejectionSource { username_hmac, client }
    }

    fn password_hmac(&self, password: &str) -> Tag {
        hmac::sign(&self.key, password.as_bytes())
    }

    fn matches_hmac(&self, tag: &Tag, password: &str) -> bool {
        hmac::verify(&self.key, password.as_bytes(), tag.as_ref()).is_ok()
    }

    fn add_token(&mut self, name: &str, hash: &str, expires: Option<String>, grant: Grant) -> Result<(), String> {
        if hash.len() != 64 || !hash.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(format!(
                "invalid token_hash for user {name}; delete the entry, and run `quorlited user add` with --token"
            ));
        }
        let last_day = expires.map(|date| {
            date.parse()
                .ok()
                .filter(|day: &Date| day.to_string() == date)
                .ok_or_else(|| format!("\"expires\" for user {name} must be a date such as 2030-12-31"))
        });
        let last_day = last_day.transpose()?;
        let token = Token {
            grant,
            last_day,
            expiry_logged_at: Mutex::default(),
        };
        self.tokens.insert(hash.to_ascii_lowercase(), token);
        Ok(())
    }

    fn add_entry(&mut self, entry: Entry) -> Result<(), String> {
        let name = entry.username.unwrap_or_default();
        let mut permissions = Permissions::default();
        let mut grants = TableGrants::default();
        for permission in entry.perms.unwrap_or_default() {
            if let Some(named) = Permissions::from_name(&permission) {
                permissions = permissions.union(named);
            } else if let Some((table, action)) = TableAction::parse_grant(&permission) {
                grants.add(table, &[action]);
            } else {
                self.unknown_permissions.push(permission);
            }
        }
        let mut tables = None;
        if entry.tables.is_some() || grants != TableGrants::default() {
            let restriction = Restriction::new(permissions, entry.tables.as_deref(), grants);
            permissions = restriction.permissions;
            tables = Some(Arc::new(restriction.grants));
            if !restriction.withheld.is_empty() {
                self.withheld_permissions.insert(name.clone(), restriction.withheld);
            }
        }
        let rejects_schema_changes = entry.no_schema_changes.unwrap_or_default();
        if name == WILDCARD_USER {
            if rejects_schema_changes {
                return Err(
                    "\"no_schema_changes\" is not allowed for user \"*\"; only named users can be restricted"
                        .to_owned(),
                );
            }
            if tables.is_some() {
                return Err(
                    "\"tables\" and grants are not allowed for user \"*\"; only named users can be restricted to tables"
                        .to_owned(),
                );
            }
            self.public_permissions = permissions;
            return Ok(());
        }
        let grant = Grant {
            permissions,
            tables,
            rejects_schema_changes,
            name: Some(name.as_str().into()),
        };
        if let Some(hash) = entry.token_hash {
            return self.add_token(&name, &hash, entry.expires, grant);
        }
        if entry.expires.is_some() {
            return Err(format!(
                "user {name} has \"expires\" but no \"token_hash\"; only tokens can expire"
            ));
        }
        let secret_hash = hash_token(
            entry
                .password_hash
                .as_deref()
                .or(entry.password.as_deref())
                .unwrap_or_default(),
        );
        let secret = match entry.password_hash {
            Some(hash) if !is_argon2id_hash(&hash) => {
                return Err(format!(
                    "invalid password_hash for user {name}; set a new password with `quorlited user rotate`"
                ));
            }
            Some(_) if entry.password.is_some() => {
                return Err(format!(
                    "user {name} has both a password and a password_hash; remove one of the two fields"
                ));
            }
            Some(hash) => {
                self.decoy_hash = Some(hash.clone());
                StoredPassword::Argon2id(hash)
            }
            None => StoredPassword::Hmac(self.password_hmac(&entry.password.unwrap_or_default())),
        };
        let cached_login = OnceLock::new();
        self.users.insert(
            name,
            User {
                secret,
                secret_hash,
                cached_login,
                throttled_until: Mutex::default(),
                grant,
            },
        );
        Ok(())
    }
}

/// An error while loading the users file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The file cannot be read.
    #[error("could not read users file {path}: {cause}")]
    Unreadable {
        /// The path of the users file.
        path: String,
        /// The underlying error message.
        cause: String,
    },
    /// The file's content is invalid.
    #[error("invalid users file {path}: {what}")]
    Malformed {
        /// The path of the users file.
        path: String,
        /// A description of the problem, including the affected user or the position in the file where available.
        what: String,
    },
    /// Text follows the list of users. The list is used anyway, so that a node does not stop because of it.
    #[error(
        "users file {path}: the text after the closing bracket on line {line} is ignored; remove the bracket or the text"
    )]
    TrailingText {
        /// The path of the users file.
        path: String,
        /// The line on which the list ends.
        line: usize,
    },
    /// A user has permissions that contradict its table restriction. The file is used without those permissions.
    #[error(
        "user {user} is restricted to specific tables, and therefore cannot have these permissions: {names}; to let it \
         read or write a table, grant TABLE:select, TABLE:insert, TABLE:update or TABLE:delete"
    )]
    WithheldPermissions {
        /// The username.
        user: String,
        /// The names of the permissions.
        names: String,
    },
    /// The `-join-as` user has only a password hash, so this node cannot authenticate as that user.
    #[error(
        "-join-as user {0} has only a password_hash, but this node needs the plaintext \"password\" to authenticate \
         to other nodes"
    )]
    HashedNodePassword(String),
}

/// The system's random number generator failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("system random number generator is unavailable")]
pub struct RngUnavailable;

/// An entry in the users file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    username: Option<String>,
    password: Option<String>,
    password_hash: Option<String>,
    token_hash: Option<String>,
    expires: Option<String>,
    perms: Option<Vec<String>>,
    tables: Option<Vec<String>>,
    no_schema_changes: Option<bool>,
    #[serde(flatten)]
    others: BTreeMap<String, IgnoredAny>,
}

/// Identifies an entry. A later entry with the same key replaces it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum EntryKey {
    Username(String),
    TokenHash(String),
}

impl Entry {
    fn key(&self) -> EntryKey {
        match &self.token_hash {
            Some(hash) if self.name() != WILDCARD_USER => EntryKey::TokenHash(hash.to_ascii_lowercase()),
            Some(_) | None => EntryKey::Username(self.name().to_owned()),
        }
    }

    fn name(&self) -> &str {
        self.username.as_deref().unwrap_or_default()
    }

    /// Rejects unknown fields that look like typos.
    fn reject_mistyped_fields(&self) -> Result<(), String> {
        for field in self.others.keys() {
            if let Some(known) = common::closest_match(field, KNOWN_FIELDS) {
                return Err(format!(
                    "user \"{}\" has unknown field \"{field}\"; did you mean \"{known}\"?",
                    self.name()
                ));
            }
        }
        Ok(())
    }

    /// Rejects an entry that has permissions but no password, hash or token. Returns whether the entry has permissions
    /// and an empty password.
    fn check_password(&self) -> Result<bool, String> {
        let has_permissions = self.perms.as_ref().is_some_and(|perms| !perms.is_empty());
        if !has_permissions || self.name() == WILDCARD_USER || self.password_hash.is_some() || self.token_hash.is_some()
        {
            return Ok(false);
        }
        match &self.password {
            Some(password) => Ok(password.is_empty()),
            None => Err(format!(
                "user \"{}\" has permissions but no \"password\"; to allow logging in without a password, set \
                 \"password\": \"\"",
                self.name()
            )),
        }
    }
}

/// Looks up user `name` in `text`, the content of the users file. Returns the credentials with which a node
/// authenticates as that user, or `None` if there is no such user.
///
/// # Errors
///
/// Returns [`Error::HashedNodePassword`] if the file contains only a hash of the password.
pub fn find_node_credentials(text: &[u8], name: &str) -> Result<Option<Credentials>, Error> {
    let (entries, _) = parse_entries(text).unwrap_or_default();
    let mut named = entries.into_iter().rev();
    match named.find(|entry| entry.username.as_deref() == Some(name) && entry.token_hash.is_none()) {
        Some(user) if user.password_hash.is_some() => Err(Error::HashedNodePassword(name.to_owned())),
        Some(user) => Ok(Some(Credentials::user(name, user.password.unwrap_or_default()))),
        None => Ok(None),
    }
}

/// Parses the JSON array of entries at the start of `bytes`. Also returns its last line if more text follows it.
fn parse_entries(bytes: &[u8]) -> Result<(Vec<Entry>, Option<usize>), String> {
    let text = common::text::decode(bytes).map_err(|error| error.to_string())?;
    let mut lists = serde_json::Deserializer::from_str(&text).into_iter::<Option<Vec<Entry>>>();
    match lists.next() {
        Some(Ok(Some(entries))) => {
            let (list, trailer) = text.split_at(lists.byte_offset());
            Ok((entries, (!trailer.trim().is_empty()).then(|| list.lines().count())))
        }
        Some(Ok(None)) => Err("expected a list of users, found null".to_owned()),
        None => Err("file is empty".to_owned()),
        // Do not use serde's message, because it may quote a password.
        Some(Err(error)) => {
            let what = if error.is_data() {
                "unexpected JSON type"
            } else {
                "invalid JSON"
            };
            Err(format!("{what} at line {}, column {}", error.line(), error.column()))
        }
    }
}

/// Hashes a password with Argon2id and a random salt. Takes about 20 ms and 19 MiB.
pub fn hash_password(password: &str) -> Result<String, RngUnavailable> {
    let hashed = Argon2::default().hash_password(password.as_bytes());
    hashed.map(|hash| hash.to_string()).map_err(|_| RngUnavailable)
}

/// Returns whether `text` is a well-formed Argon2id hash.
fn is_argon2id_hash(text: &str) -> bool {
    text.starts_with("$argon2id$") && PasswordHash::new(text).is_ok()
}

/// Returns whether `password` matches `hash`. This is as slow as hashing.
fn verify_argon2id_hash(password: &str, hash: &str) -> bool {
    PasswordHash::new(hash).is_ok_and(|hash| Argon2::default().verify_password(password.as_bytes(), &hash).is_ok())
}

/// Generates a random token.
pub fn generate_token() -> Result<String, RngUnavailable> {
    let mut bytes = [0; TOKEN_BYTES];
    SystemRandom::new().fill(&mut bytes).map_err(|_| RngUnavailable)?;
    Ok(hex::encode(bytes))
}

/// Returns the hash of a token, as stored in the users file.
pub fn hash_token(token: &str) -> String {
    hex::encode(digest(&SHA256, token.as_bytes()).as_ref())
}
