//! Stores the cluster secret in the file `secret` in the data directory, next to the node's identity.
//!
//! A node generates the secret when it forms a single-node cluster or coordinates a bootstrap attempt. Otherwise it
//! receives the secret when it grants a bootstrap reservation or joins a cluster. In each case, the node fsyncs the
//! file before it uses the secret on connections.
//!
//! Nodes use the secret to authenticate each other. The secret never appears in the log, the database, a backup or
//! `/status`.
//!
//! Invariant: a node stores the secret durably before it can become a cluster member.

use std::fmt;
use std::path::{Path, PathBuf};

use common::state_file::{self, StateFileFormat};
use net::{ClusterSecret, NodeSecrets};
use tracing::warn;

use crate::error::Error;

const FILE_NAME: &str = "secret";
pub(crate) const SECRET_FILE_FORMAT: StateFileFormat = StateFileFormat {
    magic: *b"QUORLSCR",
    version: 1,
};

/// The cluster secret as encoded in messages and files.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[prost(skip_debug)]
pub struct SecretRecord {
    /// The raw secret.
    #[prost(bytes = "vec", tag = "1")]
    pub bytes: Vec<u8>,
}

impl fmt::Debug for SecretRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the cluster's secret")
    }
}

impl SecretRecord {
    /// Generates a secret for a new cluster.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Io`] if the system's random number generator fails.
    pub fn generate() -> Result<Self, Error> {
        let secret = ClusterSecret::generate().map_err(|source| Error::Io {
            what: "could not generate cluster secret".to_owned(),
            source,
        })?;
        Ok(Self {
            bytes: secret.bytes().to_vec(),
        })
    }
}

/// The secret file, and the in-memory secrets that this node's connections use.
#[derive(Debug)]
pub struct SecretFile {
    path: PathBuf,
    secrets: NodeSecrets,
}

impl SecretFile {
    /// Loads the secret file from the data directory `dir` into `secrets`. A corrupt file is treated as missing,
    /// because the secret can be fetched from the other nodes.
    ///
    /// # Errors
    ///
    /// Returns [`Error::Corrupt`] if a newer release wrote the file, and [`Error::Io`] if it cannot be read.
    pub fn open(dir: &Path, secrets: NodeSecrets) -> Result<Self, Error> {
        let path = dir.join(FILE_NAME);
        let record: Option<SecretRecord> = match SECRET_FILE_FORMAT.read(&path) {
            Err(state_file::Error::Corrupt { path, what }) => {
                warn!(path = %path.display(), what, "cluster secret file is corrupt; treating it as missing");
                None
            }
            read => read?,
        };
        if let Some(secret) = record.and_then(|record| ClusterSecret::new(&record.bytes)) {
            secrets.set_generated(secret);
        }
        Ok(Self { path, secrets })
    }

    /// Returns the cluster secret, if this node has one.
    pub fn record(&self) -> Option<SecretRecord> {
        let secret = self.secrets.generated()?;
        Some(SecretRecord {
            bytes: secret.bytes().to_vec(),
        })
    }

    /// Durably stores the secret of a cluster that this node is about to form or join, and starts using it. If the
    /// secret differs from the current one, blocks on two fsyncs.
    ///
    /// # Errors
    ///
    /// Returns [`Error::NoSecret`] if `record` does not contain a valid secret, and [`Error::Io`] if the write fails.
    pub fn store(&self, record: &SecretRecord) -> Result<(), Error> {
        let secret = ClusterSecret::new(&record.bytes).ok_or(Error::NoSecret)?;
        if self.record().as_ref() != Some(record) {
            SECRET_FILE_FORMAT.write(&self.path, record)?;
        }
        self.secrets.set_generated(secret);
        Ok(())
    }
}
