//! Discovers cluster nodes through DNS, Consul or etcd (`-disco-mode`).
//!
//! This crate only queries the discovery service, and `cluster` decides what to do with the results. The latest result
//! is published through [`Service::cluster_search`] for `/status`.
//!
//! ```text
//!  dns, dns-srv        ──► dns ────────► node addresses ──► cluster::search
//!  consul-kv, etcd-kv  ──► key_value ──► leader record ───► cluster::registry
//! ```

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use cluster::registry::Registry;
use cluster::search::TargetSource;
use serde::de::DeserializeOwned;
use service::Service;

mod dns;
mod key_value;
#[cfg(test)]
mod tests;

/// The discovery settings from the command line.
#[derive(Clone, Debug)]
pub struct DiscoveryOptions {
    /// The service to query.
    pub mode: DiscoveryMode,
    /// `-disco-key`: the prefix of this cluster's keys in Consul or etcd.
    pub key: String,
    /// `-disco-config`: the path of a JSON file, or inline JSON. May be empty.
    pub config: String,
    /// This node's inter-node port. Other nodes are assumed to use the same port unless the configuration specifies
    /// one.
    pub port: u16,
}

/// The type of discovery service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoveryMode {
    /// DNS A and AAAA records.
    Dns,
    /// DNS SRV records.
    DnsSrv,
    /// A key in Consul.
    Consul,
    /// A key in etcd.
    Etcd,
}

/// A configured discovery backend.
pub enum DiscoveryBackend {
    /// Provides the addresses of potential cluster members.
    Targets(Arc<dyn TargetSource>),
    /// Provides a key that identifies the leader.
    Registry(Arc<dyn Registry>),
}

/// An error in the discovery configuration.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A configuration file, or a file that it refers to, cannot be read.
    #[error("-disco-config: could not read {}: {source}", path.display())]
    File {
        /// The path of the file that could not be read.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The configuration is invalid.
    #[error("-disco-config: {0}")]
    Config(String),
}

impl DiscoveryMode {
    /// Parses the value of `-disco-mode`.
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "dns" => Some(Self::Dns),
            "dns-srv" => Some(Self::DnsSrv),
            "consul-kv" => Some(Self::Consul),
            "etcd-kv" => Some(Self::Etcd),
            _ => None,
        }
    }
}

/// Reads the configuration and creates the backend. No queries are sent yet.
pub fn open(options: &DiscoveryOptions, service: &Service) -> Result<DiscoveryBackend, Error> {
    let text = read_config(&options.config)?;
    let text = configfile::expand(&text);
    match options.mode {
        DiscoveryMode::Dns => {
            let hosts = env_var("RQLITE_DISCO_DNS_HOSTS");
            let dns = dns::Dns::from_address_records(parse_config(&text)?, options.port, &hosts, service);
            Ok(DiscoveryBackend::Targets(Arc::new(dns?)))
        }
        DiscoveryMode::DnsSrv => Ok(DiscoveryBackend::Targets(Arc::new(dns::Dns::from_srv_records(
            parse_config(&text)?,
            service,
        )?))),
        DiscoveryMode::Consul => {
            let consul = key_value::Consul::new(parse_config(&text)?, env_var)?;
            Ok(key_value::open(consul, &options.key, service))
        }
        DiscoveryMode::Etcd => {
            let config = Some(&text).filter(|text| !text.trim().is_empty());
            let etcd = key_value::Etcd::new(config.map(|text| parse_config(text)).transpose()?)?;
            Ok(key_value::open(etcd, &options.key, service))
        }
    }
}

/// Returns the content of the file `config`, or `config` itself if it is inline JSON or empty.
fn read_config(config: &str) -> Result<String, Error> {
    match std::fs::read_to_string(config) {
        Ok(text) => Ok(text),
        Err(_) if config.trim().is_empty() || config.trim_start().starts_with('{') => Ok(config.to_owned()),
        Err(source) => Err(Error::File {
            path: config.into(),
            source,
        }),
    }
}

/// Parses the JSON configuration. An empty string yields the defaults.
fn parse_config<T: DeserializeOwned + Default>(text: &str) -> Result<T, Error> {
    if text.trim().is_empty() {
        return Ok(T::default());
    }
    serde_json::from_str(text).map_err(|error| {
        let text = error.to_string();
        // In serde's message, the part before "expected" quotes the invalid value, which may be a secret. Omit that
        // part.
        let expected = text
            .rsplit_once(", expected ")
            .map(|(_, rest)| format!("expected {rest}"));
        Error::Config(format!("invalid configuration: {}", expected.unwrap_or(text)))
    })
}

fn env_var(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}
