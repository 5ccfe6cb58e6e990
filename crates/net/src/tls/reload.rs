//! Rebuilds a rustls configuration when its CA bundle changes.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::{info, warn};

use crate::tls::error::Error;
use crate::tls::files::{FileVersion, file_version};
use crate::tls::trust::TrustStore;

/// The CAs that were loaded at startup.
#[derive(Clone)]
pub(super) struct LoadedAuthorities {
    pub trust_store: Arc<TrustStore>,
    /// The CA bundle, or `None` for the system's CAs.
    pub path: Option<PathBuf>,
    /// The version of the bundle just before it was read.
    pub version: Option<FileVersion>,
}

/// Builds a rustls configuration that trusts the given CAs, or that does not verify peers.
type BuildConfigFn<C> = dyn Fn(Option<Arc<TrustStore>>) -> Result<C, Error> + Send + Sync;

/// A rustls configuration that is rebuilt when its CA bundle changes. Rebuilding also empties the session cache.
pub(super) struct ReloadingConfig<C> {
    ca: Option<PathBuf>,
    build: Box<BuildConfigFn<C>>,
    /// The configuration, and the version of the bundle at the last load attempt, successful or not.
    current: Mutex<(Arc<C>, Option<FileVersion>)>,
}

impl<C> ReloadingConfig<C> {
    pub(super) fn new(
        authorities: Option<LoadedAuthorities>,
        build: impl Fn(Option<Arc<TrustStore>>) -> Result<C, Error> + Send + Sync + 'static,
    ) -> Result<Arc<Self>, Error> {
        let (trust_store, ca, version) = match authorities {
            Some(loaded) => (Some(loaded.trust_store), loaded.path, loaded.version),
            None => (None, None, None),
        };
        Ok(Arc::new(Self {
            ca,
            current: Mutex::new((Arc::new(build(trust_store)?), version)),
            build: Box::new(build),
        }))
    }

    /// Returns the configuration for the next handshake.
    pub(super) fn reload_if_changed(&self) -> Arc<C> {
        let mut current = self.current.lock();
        let (config, version) = &mut *current;
        if let Some(path) = &self.ca
            && let found = file_version(path)
            && std::mem::replace(version, found) != found
        {
            match TrustStore::read(path).and_then(|trust_store| (self.build)(Some(Arc::new(trust_store)))) {
                Ok(rebuilt) => {
                    info!(ca = %path.display(), "reloaded CA bundle");
                    *config = Arc::new(rebuilt);
                }
                Err(error) => warn!(%error, "could not reload CA bundle; keeping the previous bundle"),
            }
        }
        Arc::clone(config)
    }
}

impl<C> fmt::Debug for ReloadingConfig<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReloadingConfig")
            .field("ca", &self.ca)
            .finish_non_exhaustive()
    }
}
