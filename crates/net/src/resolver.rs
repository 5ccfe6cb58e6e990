//! Resolves the host names of peers, and remembers their last known addresses.
//!
//! Every dial starts a lookup, so that a pod that restarts with a new IP address is found promptly. A slow or
//! unavailable DNS server must not prevent a reconnect, though. If the lookup does not finish almost immediately, the
//! dial uses the last known addresses, and switches only if the lookup returns different addresses in the meantime.
//!
//! Invariants:
//!
//! * At most one lookup per name is in flight. A lookup cannot be canceled, and occupies a thread of the blocking pool.
//! * A lookup updates the cache even if the dial that started it has ended.
//! * A failed lookup never discards an address. The system's resolver does not report whether a failure is permanent.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tracing::{info, warn};

use crate::channel::BoxFuture;

/// How long a lookup may take before dials use the last known addresses. A healthy DNS server responds sooner, so an
/// address that has been reassigned to another machine is normally not dialed.
pub(crate) const LOOKUP_WAIT: Duration = Duration::from_millis(50);

/// Maximum number of cached names. Unauthenticated peers can submit names, e.g. in a join request.
pub(crate) const NAMES_MAX: usize = 1024;

/// Maximum number of concurrent lookups of names that have never been dialed, for the same reason.
pub(crate) const UNDIALED_LOOKUPS_MAX: usize = 64;

/// A lookup that has been in flight for this long counts as failing.
const LOOKUP_TIME_MAX: Duration = Duration::from_secs(10);

type LookupFn = dyn Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync;

/// The addresses of a name, or the reason why the lookup failed.
type LookupResult = Result<Vec<SocketAddr>, String>;

/// A cache of the addresses of `host:port` names. Clones share the cache.
#[derive(Clone)]
pub(crate) struct Resolver {
    look_up: Arc<LookupFn>,
    names: Arc<Mutex<HashMap<String, CachedName>>>,
}

struct CachedName {
    /// The result of the last successful lookup, or empty.
    addresses: Vec<SocketAddr>,
    latest: Lookup,
    is_dialed: bool,
    /// The error of the last completed lookup, if it failed.
    error: Option<String>,
}

#[derive(Clone)]
struct Lookup {
    started_at: Instant,
    result: watch::Receiver<Option<LookupResult>>,
}

impl Lookup {
    fn is_in_flight(&self) -> bool {
        self.result.borrow().is_none() && self.result.has_changed().is_ok()
    }

    async fn wait(&mut self) -> io::Result<Vec<SocketAddr>> {
        let result = self.result.wait_for(Option::is_some).await;
        let result = result.ok().and_then(|result| result.clone());
        let result = result.unwrap_or_else(|| Err("host name lookup was aborted".to_owned()));
        result.map_err(io::Error::other)
    }
}

impl Resolver {
    /// Creates a cache in front of the system's resolver.
    pub fn from_system() -> Self {
        Self::new(|name| Box::pin(async move { Ok(tokio::net::lookup_host(name).await?.collect()) }))
    }

    pub fn new(
        look_up: impl Fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> + Send + Sync + 'static,
    ) -> Self {
        Self {
            look_up: Arc::new(look_up),
            names: Arc::default(),
        }
    }

    /// Checks that an address is known for `name`, or can be looked up.
    pub async fn check_resolvable(&self, name: &str) -> io::Result<()> {
        if name.parse::<SocketAddr>().is_ok() {
            return Ok(());
        }
        let mut lookup = {
            let mut names = self.names.lock();
            let is_undialed_lookup = |cached: &&CachedName| !cached.is_dialed && cached.latest.is_in_flight();
            if !names.contains_key(name) && names.values().filter(is_undialed_lookup).count() >= UNDIALED_LOOKUPS_MAX {
                return Err(io::Error::other("too many host name lookups are in progress"));
            }
            let cached = self.refresh(&mut names, name);
            if !cached.addresses.is_empty() {
                return Ok(());
            }
            cached.latest.clone()
        };
        lookup.wait().await.map(drop)
    }

    /// Calls `connect` with the addresses of `name`. If the addresses change while it runs, starts over with the new
    /// addresses.
    pub async fn connect<T, F>(&self, name: &str, connect: impl Fn(Vec<SocketAddr>) -> F) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>>,
    {
        if let Ok(address) = name.parse() {
            return connect(vec![address]).await;
        }
        let (known, mut lookup) = {
            let mut names = self.names.lock();
            let cached = self.refresh(&mut names, name);
            cached.is_dialed = true;
            (cached.addresses.clone(), cached.latest.clone())
        };
        if known.is_empty() {
            return connect(lookup.wait().await?).await;
        }
        if let Ok(result) = timeout_at(lookup.started_at + LOOKUP_WAIT, lookup.wait()).await {
            return connect(result.unwrap_or(known)).await;
        }
        // A failure is returned without waiting for the lookup. Otherwise a slow DNS server would delay both the
        // detection of a stopped peer and the reconnect after its restart.
        let mut connecting = pin!(connect(known.clone()));
        let found = tokio::select! {
            biased;
            connected = &mut connecting => return connected,
            found = lookup.wait() => found,
        };
        match found {
            Ok(found) if !is_same_set(&found, &known) => connect(found).await,
            Ok(_) | Err(_) => connecting.await,
        }
    }

    /// See [`crate::TcpTransport::retry_failing_lookups`].
    pub fn retry_failing_lookups(&self, is_needed: impl Fn(&str) -> bool) -> Vec<(String, String)> {
        let mut names = self.names.lock();
        let mut failing = Vec::new();
        for (name, cached) in names
            .iter()
            .filter(|(name, cached)| cached.is_dialed && is_needed(name))
        {
            let is_hanging = cached.latest.is_in_flight() && cached.latest.started_at.elapsed() >= LOOKUP_TIME_MAX;
            let error = cached
                .error
                .clone()
                .or_else(|| is_hanging.then(|| "the lookup does not return".to_owned()));
            failing.extend(error.map(|error| (name.clone(), error)));
        }
        for (name, _) in &failing {
            self.refresh(&mut names, name);
        }
        failing
    }

    /// Returns the cache entry for `name`, after starting a lookup unless one is in flight.
    fn refresh<'n>(&self, names: &'n mut HashMap<String, CachedName>, name: &str) -> &'n mut CachedName {
        if names.len() >= NAMES_MAX && !names.contains_key(name) {
            let idle = names.iter().filter(|(_, cached)| !cached.latest.is_in_flight());
            let victim = idle.min_by_key(|(_, cached)| (cached.is_dialed, cached.latest.started_at));
            if let Some(victim) = victim.map(|(name, _)| name.clone()) {
                names.remove(&victim);
            }
        }
        let entry = names.entry(name.to_owned()).and_modify(|cached| {
            if !cached.latest.is_in_flight() {
                cached.latest = self.start_lookup(name);
            }
        });
        entry.or_insert_with(|| CachedName {
            addresses: Vec::new(),
            latest: self.start_lookup(name),
            is_dialed: false,
            error: None,
        })
    }

    fn start_lookup(&self, name: &str) -> Lookup {
        let (sender, result) = watch::channel(None);
        let resolver = self.clone();
        let name = name.to_owned();
        tokio::spawn(async move {
            let result = match (resolver.look_up)(name.clone()).await {
                Ok(found) if found.is_empty() => Err("no addresses found".to_owned()),
                result => result.map_err(|error| error.to_string()),
            };
            resolver.record_result(&name, &result);
            sender.send_replace(Some(result));
        });
        let started_at = Instant::now();
        Lookup { started_at, result }
    }

    fn record_result(&self, name: &str, result: &LookupResult) {
        let mut names = self.names.lock();
        let Some(cached) = names.get_mut(name) else { return };
        let was_failing = std::mem::replace(&mut cached.error, result.as_ref().err().cloned()).is_some();
        let is_in_use = cached.is_dialed && !cached.addresses.is_empty();
        match result {
            Ok(found) => {
                if is_in_use && (was_failing || !is_same_set(found, &cached.addresses)) {
                    info!(peer = name, addresses = ?found, "resolved host name");
                }
                cached.addresses.clone_from(found);
            }
            Err(error) if is_in_use && !was_failing => {
                warn!(peer = name, %error, addresses = ?cached.addresses, "could not resolve host name; using the last known addresses");
            }
            Err(_) => {}
        }
    }
}

/// Compares two lists of addresses regardless of their order, which DNS servers rotate.
fn is_same_set(one: &[SocketAddr], other: &[SocketAddr]) -> bool {
    one.iter().all(|address| other.contains(address)) && other.iter().all(|address| one.contains(address))
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Resolver")
    }
}
