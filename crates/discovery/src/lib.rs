//! Discovers cluster nodes through DNS, Consul or etcd (`-disco-mode`).
//!
//! This crate only queries the discovery service, and `cluster` decides what to do with the results. The latest result
//! is published through [`ClusterSearchStatus`] for `/status`.
//!
//! ```text
//!  dns, dns-srv        ──► dns ────────► node addresses ──► cluster::search
//!  consul-kv, etcd-kv  ──► key_value ──► leader record ───► cluster::registry
//! ```

use std::sync::Arc;

use cluster::registry::Registry;
use cluster::search::TargetSource;
use cluster::search_status::ClusterSearchStatus;
use common::config_file::{self, ConfigObject, ConfigResult};

use crate::dns::Dns;
use crate::key_value::{Consul, Etcd};

mod dns;
mod key_value;
#[cfg(test)]
mod tests;

/// The discovery settings from the command line.
#[derive(Clone, Debug)]
pub struct DiscoveryOptions {
    /// The type of discovery service to query (`-disco-mode`).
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
    /// A backend that lists the addresses of potential cluster members (DNS).
    Targets(Arc<dyn TargetSource>),
    /// A backend that stores a record of the current leader under a shared key (Consul or etcd).
    Registry(Arc<dyn Registry>),
}

/// The discovery configuration is invalid, or a file that it refers to cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("-disco-config: {0}")]
pub struct Error(String);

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
pub fn open(options: &DiscoveryOptions, status: &ClusterSearchStatus) -> Result<DiscoveryBackend, Error> {
    let text = read_config(&options.config).map_err(Error)?;
    let look_up = |name: &str| std::env::var(name).unwrap_or_default();
    open_backend(&config_file::expand(&text), options, status)
        .map_err(|error| Error(config_file::name_invalid_variables(error, &text, look_up)))
}

fn open_backend(
    text: &str,
    options: &DiscoveryOptions,
    status: &ClusterSearchStatus,
) -> ConfigResult<DiscoveryBackend> {
    let config = (!text.trim().is_empty())
        .then(|| ConfigObject::parse(text))
        .transpose()?;
    let empty = ConfigObject::default();
    let fields = config.as_ref().unwrap_or(&empty);
    let backend = match options.mode {
        DiscoveryMode::Dns => {
            let hosts = std::env::var("RQLITE_DISCO_DNS_HOSTS").unwrap_or_default();
            DiscoveryBackend::Targets(Arc::new(Dns::from_address_records(
                fields,
                options.port,
                &hosts,
                status,
            )?))
        }
        DiscoveryMode::DnsSrv => DiscoveryBackend::Targets(Arc::new(Dns::from_srv_records(fields, status)?)),
        DiscoveryMode::Consul => {
            DiscoveryBackend::Registry(key_value::open(Consul::new(fields)?, &options.key, status))
        }
        DiscoveryMode::Etcd => {
            DiscoveryBackend::Registry(key_value::open(Etcd::new(config.as_ref())?, &options.key, status))
        }
    };
    fields.log_warnings("-disco-config");
    Ok(backend)
}

/// Returns the configuration text for the `-disco-config` value `config`. Inline JSON and an empty string are returned
/// unchanged; any other value is the path of a file to read.
fn read_config(config: &str) -> ConfigResult<String> {
    match common::text::read_file(config) {
        Ok(text) => Ok(text),
        Err(_) if config.trim().is_empty() || config.trim_start().starts_with('{') => Ok(config.to_owned()),
        Err(error) => Err(format!("could not read {config}: {error}")),
    }
}
