//! Parses and validates the host arguments of `quorlited cert` and `quorlited setup`.
//!
//! Names become file names, flags and lines in a shell script. A valid name therefore contains no slash, space, quote or
//! other special character.

use std::net::IpAddr;

use anyhow::{Result, ensure};
use common::setup_directory::SSH_USER_HINT;

/// The longest DNS name and the longest label, in bytes (RFC 1035, §2.3.4).
const DNS_NAME_BYTES_MAX: usize = 253;
const DNS_LABEL_BYTES_MAX: usize = 63;

/// The DNS names and IP addresses of one machine.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    /// Never empty.
    names: Vec<String>,
}

impl Host {
    /// Parses a comma-separated list of names.
    fn parse(text: &str) -> Result<Self> {
        let mut host = Self { names: Vec::new() };
        for name in text.split(',') {
            ensure!(!name.contains('@'), "{name:?} includes a user; {SSH_USER_HINT}");
            let is_valid = match name.parse::<IpAddr>() {
                Ok(address) => !address.is_unspecified(),
                Err(_) => is_dns_name(name),
            };
            ensure!(
                is_valid,
                "{name:?} is neither a host name nor the IP address of a machine"
            );
            host.add_name(name);
        }
        Ok(host)
    }

    /// Returns the first name, which identifies the host.
    pub(crate) fn name(&self) -> &str {
        &self.names[0]
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }

    pub(crate) fn has_name(&self, name: &str) -> bool {
        self.names.iter().any(|own| is_same_name(own, name))
    }

    /// Returns whether both hosts have the same first name.
    pub(crate) fn is_same_host(&self, other: &Self) -> bool {
        is_same_name(self.name(), other.name())
    }

    /// Adds the names of `other` that this host does not have yet.
    pub(crate) fn merge_names(&mut self, other: &Self) {
        for name in &other.names {
            self.add_name(name);
        }
    }

    fn add_name(&mut self, name: &str) {
        if !self.has_name(name) {
            self.names.push(name.to_owned());
        }
    }

    /// Returns `NAME:PORT`, with an IPv6 address in brackets.
    pub(crate) fn address(&self, port: u16) -> String {
        match self.name() {
            name if name.contains(':') => format!("[{name}]:{port}"),
            name => format!("{name}:{port}"),
        }
    }
}

/// Parses one host from each argument.
///
/// # Errors
///
/// Fails if a name is invalid, or if two hosts have the same first name.
pub(crate) fn parse_hosts(arguments: &[String]) -> Result<Vec<Host>> {
    let mut hosts: Vec<Host> = Vec::new();
    for argument in arguments {
        let host = Host::parse(argument)?;
        ensure!(
            !hosts.iter().any(|other| other.is_same_host(&host)),
            "host {} is listed twice",
            host.name()
        );
        hosts.push(host);
    }
    Ok(hosts)
}

/// Compares two names, e.g. `DB1` equals `db1`, and `fd00::1` equals `fd00:0::1`.
fn is_same_name(one: &str, other: &str) -> bool {
    match (one.parse::<IpAddr>(), other.parse::<IpAddr>()) {
        (Ok(one), Ok(other)) => one.to_canonical() == other.to_canonical(),
        _ => one.eq_ignore_ascii_case(other),
    }
}

fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=DNS_LABEL_BYTES_MAX).contains(&label.len())
            && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    // A name that ends in a number is a mistyped IPv4 address, such as 10.0.0.256.
    let last_label = name.rsplit('.').next().unwrap_or(name);
    name.len() <= DNS_NAME_BYTES_MAX && name.split('.').all(is_label) && !last_label.chars().all(|c| c.is_ascii_digit())
}
