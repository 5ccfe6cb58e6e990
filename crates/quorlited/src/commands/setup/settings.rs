//! The content of a cluster's generated files: the list of hosts, the nodes' flags, the users and the clients' settings.

use std::path::Path;

use anyhow::{Context, Result, anyhow, bail, ensure};
use common::setup_directory::{HostLayout, validate_cluster_name};
use serde_json::{Value, json};

use super::host_flags::check_host_flags;
use crate::commands::cert::host::{Host, parse_hosts};
use crate::commands::users_file::SecretKind;

const PORT_DEFAULT: u16 = 4001;

/// The user as which nodes join the cluster. `-join-as` needs this user's password in plaintext.
pub(crate) const NODE_USER: &str = "node";

/// The flags that make a node a read replica. With 3 seconds between attempts, a new replica waits as long as the voters
/// wait for each other (`-bootstrap-expect-timeout`), so all hosts can start together.
const REPLICA_FLAGS: &str = "-raft-non-voter -join-attempts=40";

/// The flags that enable TLS and authentication. The service runs in the directory that contains these files.
const SECURITY_FLAGS: &str = "-http-cert=node.pem -http-key=node.key
  -node-cert=node.pem -node-key=node.key -node-ca-cert=ca.pem -node-verify-client
  -auth=users.json";

/// The users that a new cluster has for its clients.
pub(super) static CLIENT_USERS: [ClientUser; 4] = [
    ClientUser {
        name: "admin",
        secret_kinds: &[SecretKind::Password],
        permissions: &["all"],
        rejects_schema_changes: false,
    },
    ClientUser {
        name: "app",
        secret_kinds: &[SecretKind::Token, SecretKind::Password],
        // The drivers and `quorlite proxy` need `status` to discover hosts through `/nodes`.
        permissions: &["query", "execute", "status"],
        rejects_schema_changes: false,
    },
    ClientUser {
        name: "runtime",
        secret_kinds: &[SecretKind::Token],
        permissions: &["query", "execute", "status"],
        rejects_schema_changes: true,
    },
    ClientUser {
        name: "monitor",
        secret_kinds: &[SecretKind::Token],
        permissions: &["status"],
        rejects_schema_changes: false,
    },
];

/// The name, hosts and ports of a cluster, as stored in `cluster.json`.
pub(super) struct ClusterDefinition {
    pub name: String,
    /// The HTTP port. Raft uses the next port.
    pub port: u16,
    pub voters: Vec<Host>,
    pub replicas: Vec<Host>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Voter,
    Replica,
}

impl Role {
    /// Returns the role in a file from [`ClusterDefinition::format_service_settings`].
    pub(super) fn from_service_settings(text: &str) -> Self {
        if text.split_whitespace().any(|word| word == "-raft-non-voter") {
            Self::Replica
        } else {
            Self::Voter
        }
    }
}

impl ClusterDefinition {
    pub(super) fn new(name: String, port: Option<u16>) -> Self {
        Self {
            name,
            port: port.unwrap_or(PORT_DEFAULT),
            voters: Vec::new(),
            replicas: Vec::new(),
        }
    }

    pub(super) fn from_json(text: &[u8]) -> Result<Self> {
        let json: Value = serde_json::from_slice(text)?;
        let port = serde_json::from_value(json["port"].clone()).ok();
        let port = port.filter(|port| (1..u16::MAX).contains(port));
        let hosts: Vec<String> =
            serde_json::from_value(json["hosts"].clone()).context("\"hosts\" must be a list of strings")?;
        let replicas: Option<Vec<String>> =
            serde_json::from_value(json["replicas"].clone()).context("\"replicas\" must be a list of strings")?;
        // Parsing both lists together rejects a host that has both roles.
        let voter_count = hosts.len();
        let mut voters = parse_hosts(&[hosts, replicas.unwrap_or_default()].concat())?;
        let replicas = voters.split_off(voter_count);
        let port = port.context("\"port\" must be a number from 1 to 65534")?;
        let name: String = serde_json::from_value(json["name"].clone())
            .context("\"name\" must be a string; if the cluster has no name, set up a new one and load a backup")?;
        validate_cluster_name(&name).map_err(anyhow::Error::msg)?;
        Ok(Self {
            name,
            port,
            voters,
            replicas,
        })
    }

    pub(super) fn to_json(&self) -> String {
        let list = |hosts: &[Host]| Vec::from_iter(hosts.iter().map(|host| host.names().join(",")));
        let json = json!({
            "port": self.port,
            "hosts": list(&self.voters),
            "replicas": list(&self.replicas),
            "name": self.name,
        });
        format!("{json:#}\n")
    }

    pub(super) fn layout(&self) -> HostLayout {
        HostLayout::new(&self.name)
    }

    /// Fails if `service_settings`, which an earlier run has generated, have another name. The new name would select an
    /// empty data directory, but keep the cluster's keys and backup location.
    pub(super) fn check_name_is_unchanged(&self, service_settings: &str) -> Result<()> {
        let mut words = service_settings.split_whitespace();
        let remedy = match words.find_map(|word| word.strip_prefix("-cluster-name=")) {
            Some(old) if old == self.name => return Ok(()),
            Some(old) => format!("set \"name\" in cluster.json to \"{old}\""),
            None => "choose a new directory".to_owned(),
        };
        bail!("a cluster cannot be renamed, because its name selects its data directory; {remedy}")
    }

    /// Returns the voters, followed by the read replicas.
    pub(super) fn hosts(&self) -> impl Iterator<Item = &Host> {
        self.voters.iter().chain(&self.replicas)
    }

    pub(super) fn role_of(&self, host: &Host) -> Role {
        if self.replicas.iter().any(|replica| replica.is_same_host(host)) {
            Role::Replica
        } else {
            Role::Voter
        }
    }

    /// Returns e.g. `4 hosts, including 1 read replica`.
    pub(super) fn describe_size(&self) -> String {
        match (self.hosts().count(), self.replicas.len()) {
            (1, _) => "1 host".to_owned(),
            (count, 0) => format!("{count} hosts"),
            (count, 1) => format!("{count} hosts, including 1 read replica"),
            (count, replicas) => format!("{count} hosts, including {replicas} read replicas"),
        }
    }

    /// Adds new hosts, and adds new names to existing hosts. Each of `replicas` becomes a read replica, and all other
    /// existing hosts keep their roles. Returns the new hosts.
    ///
    /// # Errors
    ///
    /// Fails unless the result is a cluster whose nodes can start.
    pub(super) fn add_hosts(&mut self, hosts: &[Host], replicas: &[Host]) -> Result<Vec<Host>> {
        let mut added = Vec::new();
        for host in hosts.iter().chain(replicas) {
            let mut all = self.voters.iter_mut().chain(&mut self.replicas);
            if let Some(existing) = all.find(|existing| existing.is_same_host(host)) {
                existing.merge_names(host);
            } else {
                self.voters.push(host.clone());
                added.push(host.clone());
            }
        }
        for replica in replicas {
            self.replicas
                .extend(self.voters.extract_if(.., |voter| voter.is_same_host(replica)));
        }
        self.validate()?;
        Ok(added)
    }

    /// Fails unless all nodes can start.
    fn validate(&self) -> Result<()> {
        ensure!(
            !self.voters.is_empty(),
            "the cluster has no hosts that vote; list them after the directory, e.g. db1.lan db2.lan db3.lan"
        );
        self.hosts().try_for_each(|host| self.validate_host(host))
    }

    fn validate_host(&self, host: &Host) -> Result<()> {
        let name = host.name();
        // Hosts may share their other names, such as the name of a load balancer.
        let mut others = self.hosts().filter(|other| !other.is_same_host(host));
        if let Some(other) = others.find(|other| other.has_name(name)) {
            bail!("{name} is also a name of host {}; list each machine once", other.name());
        }
        check_host_flags(&self.format_service_settings(host), "")
            .map_err(|error| anyhow!("a node could not start on host {name}: {error}"))
    }

    /// Returns the flags of the node on `host`.
    ///
    /// Every voter lists and expects all voters, also after the cluster has grown. A node with an empty data directory then
    /// joins the existing cluster, and a new cluster forms only if all nodes are empty. If the first host of a cluster kept
    /// `-bootstrap-expect=1` instead, it would form a second cluster after losing its disk.
    fn format_flags(&self, host: &Host) -> String {
        let http_port = self.port;
        let raft_port = self.port + 1;
        let join = Vec::from_iter(self.voters.iter().map(|host| host.address(raft_port))).join(",");
        let role_flags = match self.role_of(host) {
            Role::Voter => format!("-bootstrap-expect={}", self.voters.len()),
            Role::Replica => REPLICA_FLAGS.to_owned(),
        };
        format!(
            "-node-id={name} -cluster-name={cluster_name} -fk
  -http-addr=0.0.0.0:{http_port} -http-adv-addr={http_address}
  -raft-addr=0.0.0.0:{raft_port} -raft-adv-addr={raft_address}
  {role_flags} -join={join}
  {SECURITY_FLAGS} -join-as={NODE_USER}",
            name = host.name(),
            cluster_name = self.name,
            http_address = host.address(http_port),
            raft_address = host.address(raft_port),
        )
    }

    /// Returns the content of `cluster.conf`, an environment file of the systemd unit.
    pub(super) fn format_service_settings(&self, host: &Host) -> String {
        format!(
            "# Generated by `quorlited setup`. Do not edit the files on this host, because the next copy\n\
             # overwrites them. Add your own flags to shared/quorlited.conf in the directory that the command created.\n\
             QUORLITED_CLUSTER_FLAGS=\"\n  {}\n\"\n",
            self.format_flags(host)
        )
    }

    /// Returns a shell script that makes `quorlite` connect as `user`. It lists only voters, because backup commands
    /// fail on a read replica.
    pub(super) fn format_client_settings(&self, user: &ClientUser, secret: &str, ca_path: &Path) -> String {
        let urls = Vec::from_iter(
            self.voters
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
            "# Generated by `quorlited setup`. Load this file with the shell's `.` command.\n\
             export QUORLITE_URL={}\nexport QUORLITE_CA_CERT={}\n{credentials}={}\n",
            quote_for_shell(&urls.join(",")),
            quote_for_shell(&ca_path.to_string_lossy()),
            quote_for_shell(secret),
        )
    }
}

fn quote_for_shell(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// A user that the command creates for clients.
pub(super) struct ClientUser {
    pub name: &'static str,
    /// Never empty. Each secret has its own entry in the users file.
    pub secret_kinds: &'static [SecretKind],
    pub permissions: &'static [&'static str],
    pub rejects_schema_changes: bool,
}

impl ClientUser {
    /// Returns the kind of secret in the user's settings for the shell.
    pub(super) fn shell_secret_kind(&self) -> SecretKind {
        self.secret_kinds[0]
    }
}
