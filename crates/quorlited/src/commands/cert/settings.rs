//! The content of a cluster's generated files: the list of hosts, the nodes' flags, the users and the clients' settings.

use std::path::Path;

use anyhow::{Context, Result, anyhow, bail, ensure};
use auth::users::{self, Users};
use ring::hmac::{HMAC_SHA256, Key};
use serde_json::{Value, json};

use super::host::{Host, parse_hosts};
use crate::config::Config;
use crate::flags;

const PORT_DEFAULT: u16 = 4001;

/// The user as which nodes join the cluster. `-join-as` needs this user's password in plaintext.
pub(super) const NODE_USER: &str = "node";

/// The flags that enable TLS and authentication. The service runs in the directory that contains these files.
const SECURITY_FLAGS: &str = "-http-cert=node.pem -http-key=node.key
  -node-cert=node.pem -node-key=node.key -node-ca-cert=ca.pem -node-verify-client
  -auth=users.json";

/// The users that a new cluster has for its clients.
pub(super) static CLIENT_USERS: [ClientUser; 3] = [
    ClientUser {
        name: "admin",
        secret_kinds: &[SecretKind::Password],
        permissions: &["all"],
    },
    ClientUser {
        name: "app",
        secret_kinds: &[SecretKind::Token, SecretKind::Password],
        // The drivers and `quorlite proxy` need `status` to discover hosts through `/nodes`.
        permissions: &["query", "execute", "status"],
    },
    ClientUser {
        name: "monitor",
        secret_kinds: &[SecretKind::Token],
        permissions: &["status"],
    },
];

/// The hosts and ports of a cluster, as stored in `cluster.json`.
pub(super) struct ClusterDefinition {
    /// The HTTP port. Raft uses the next port.
    pub port: u16,
    pub hosts: Vec<Host>,
}

impl ClusterDefinition {
    pub(super) fn new(port: Option<u16>) -> Self {
        Self {
            port: port.unwrap_or(PORT_DEFAULT),
            hosts: Vec::new(),
        }
    }

    pub(super) fn from_json(text: &[u8]) -> Result<Self> {
        let json: Value = serde_json::from_slice(text)?;
        let port = serde_json::from_value(json["port"].clone()).ok();
        let port = port.filter(|port| (1..u16::MAX).contains(port));
        let hosts: Vec<String> =
            serde_json::from_value(json["hosts"].clone()).context("\"hosts\" must be a list of strings")?;
        Ok(Self {
            port: port.context("\"port\" must be a number from 1 to 65534")?,
            hosts: parse_hosts(&hosts)?,
        })
    }

    pub(super) fn to_json(&self) -> String {
        let hosts = Vec::from_iter(self.hosts.iter().map(|host| host.names().join(",")));
        format!("{:#}\n", json!({"port": self.port, "hosts": hosts}))
    }

    /// Adds new hosts, and adds new names to existing hosts.
    ///
    /// # Errors
    ///
    /// Fails unless the result is a cluster whose nodes can start.
    pub(super) fn add_hosts(&mut self, hosts: &[Host]) -> Result<()> {
        for host in hosts {
            match self.hosts.iter_mut().find(|existing| existing.is_same_host(host)) {
                Some(existing) => existing.merge_names(host),
                None => self.hosts.push(host.clone()),
            }
        }
        ensure!(
            !self.hosts.is_empty(),
            "the cluster has no hosts; list them after the directory, e.g. db1.lan db2.lan db3.lan"
        );
        self.hosts.iter().try_for_each(|host| self.validate_host(host))
    }

    fn validate_host(&self, host: &Host) -> Result<()> {
        let name = host.name();
        // Hosts may share their other names, such as the name of a load balancer.
        let mut others = self.hosts.iter().filter(|other| !other.is_same_host(host));
        if let Some(other) = others.find(|other| other.has_name(name)) {
            bail!("{name} is also a name of host {}; list each machine once", other.name());
        }
        let command_line = format!("{} data", self.format_flags(host));
        let parsed = flags::parse(command_line.split_whitespace().map(str::to_owned))
            .map_err(|error| anyhow!("generated invalid flags for host {name}: {error:?}"))?;
        Config::from_args(&parsed).map_err(|error| anyhow!("a node could not start on host {name}: {error}"))?;
        Ok(())
    }

    /// Returns the flags of the node on `host`.
    ///
    /// Every node lists and expects all hosts, also after the cluster has grown. A node with an empty data directory then
    /// joins the existing cluster, and a new cluster forms only if all nodes are empty. If the first host of a cluster kept
    /// `-bootstrap-expect=1` instead, it would form a second cluster after losing its disk.
    fn format_flags(&self, host: &Host) -> String {
        let http_port = self.port;
        let raft_port = self.port + 1;
        let join = Vec::from_iter(self.hosts.iter().map(|host| host.address(raft_port))).join(",");
        format!(
            "-node-id={name}
  -http-addr=0.0.0.0:{http_port} -http-adv-addr={http_address}
  -raft-addr=0.0.0.0:{raft_port} -raft-adv-addr={raft_address}
  -bootstrap-expect={count} -join={join}
  {SECURITY_FLAGS} -join-as={NODE_USER}",
            name = host.name(),
            http_address = host.address(http_port),
            raft_address = host.address(raft_port),
            count = self.hosts.len(),
        )
    }

    /// Returns the content of `cluster.conf`, an environment file of the systemd unit.
    pub(super) fn format_service_settings(&self, host: &Host) -> String {
        format!(
            "# Generated by `quorlited cert --cluster`. Do not edit the files on this host, because the next copy\n\
             # overwrites them. Add your own flags to shared/quorlited.conf in the directory that the command created.\n\
             QUORLITED_CLUSTER_FLAGS=\"\n  {}\n\"\n",
            self.format_flags(host)
        )
    }

    /// Returns a shell script that makes `quorlite` connect as `user`.
    pub(super) fn format_client_settings(&self, user: &ClientUser, secret: &str, ca_path: &Path) -> String {
        let urls = Vec::from_iter(
            self.hosts
                .iter()
                .map(|host| format!("https://{}", host.address(self.port))),
        );
        // Unset the other kind of credentials, so that one shell can switch between users.
        let credentials = match user.shell_secret_kind() {
            SecretKind::Password => format!(
                "unset QUORLITE_TOKEN\nexport QUORLITE_USER={}\nexport QUORLITE_PASSWORD",
                user.name
            ),
            SecretKind::Token => "unset QUORLITE_USER QUORLITE_PASSWORD\nexport QUORLITE_TOKEN".to_owned(),
        };
        format!(
            "# Generated by `quorlited cert --cluster`. Load this file with the shell's `.` command.\n\
             export QUORLITE_URL={}\nexport QUORLITE_CA_CERT={}\n{credentials}={}\n",
            quote_for_shell(&urls.join(",")),
            quote_for_shell(&ca_path.to_string_lossy()),
            quote_for_shell(secret),
        )
    }
}

/// Returns the token in a script from [`ClusterDefinition::format_client_settings`].
pub(super) fn parse_client_token(settings: &str) -> Option<String> {
    let quoted = settings
        .lines()
        .find_map(|line| line.strip_prefix("export QUORLITE_TOKEN="))?;
    Some(quoted.trim_matches('\'').to_owned())
}

fn quote_for_shell(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// A user that the command creates for clients.
pub(super) struct ClientUser {
    pub name: &'static str,
    /// Never empty. Each secret has its own entry in the users file.
    pub secret_kinds: &'static [SecretKind],
    permissions: &'static [&'static str],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SecretKind {
    /// Many of rqlite's client libraries cannot send a token.
    Password,
    /// libSQL's drivers cannot send a password.
    Token,
}

impl SecretKind {
    /// Returns the word for this kind in messages, which is also the extension of the secret's file.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::Token => "token",
        }
    }

    /// Returns the field of the users file that contains the result of [`Self::hash`].
    pub(super) fn hash_field(self) -> &'static str {
        match self {
            Self::Password => "password_hash",
            Self::Token => "token_hash",
        }
    }

    pub(super) fn hash(self, secret: &str) -> Result<String> {
        match self {
            Self::Password => Ok(users::hash_password(secret)?),
            Self::Token => Ok(users::hash_token(secret)),
        }
    }
}

impl ClientUser {
    /// Returns the kind of secret in the user's settings for the shell.
    pub(super) fn shell_secret_kind(&self) -> SecretKind {
        self.secret_kinds[0]
    }

    /// Returns an entry for the users file, which contains only a hash of `secret`.
    pub(super) fn build_entry(&self, kind: SecretKind, secret: &str) -> Result<Value> {
        let mut entry = json!({"username": self.name, "perms": self.permissions});
        entry[kind.hash_field()] = kind.hash(secret)?.into();
        Ok(entry)
    }
}

/// Returns a users file with the clients' `entries`, a user for the nodes, and anonymous health checks.
pub(super) fn format_users_file(mut entries: Vec<Value>) -> Result<String> {
    let password = users::generate_token()?;
    entries.push(json!({"username": NODE_USER, "password": password, "perms": ["join", "join-read-replica"]}));
    entries.push(json!({"username": "*", "perms": ["ready"]}));
    let lines = Vec::from_iter(entries.iter().map(Value::to_string));
    Ok(format!("[\n  {}\n]\n", lines.join(",\n  ")))
}

/// Parses a users file that the operator may have edited, and checks that nodes can start and join with it.
pub(super) fn parse_users_file(text: &[u8]) -> Result<Users> {
    // The parsed users check only the operator's own secrets, so the key does not matter.
    let parsed = Users::parse(text, Key::new(HMAC_SHA256, &[])).map_err(anyhow::Error::msg)?;
    ensure!(
        users::find_node_credentials(text, NODE_USER)?.is_some(),
        "user \"{NODE_USER}\" is missing; nodes need this user to join the cluster"
    );
    Ok(parsed)
}
