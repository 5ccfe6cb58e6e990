//! Validates the command-line flags and converts them into the server's configuration.
//!
//! The rest of the server never reads flags. Each component receives its own part of [`Config`]. Validation stops at
//! the first error. The checks run in the same order as in rqlite, so that both servers report the same error for a
//! command line with several mistakes.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::JoinPolicy;
use common::duration;
use net::tls;
use service::{ReadLevel, queue, read};
use store::config::ReapTimeouts;
use store::foreign_keys_flag::ForeignKeysFlag;
use store::{BuiltIn, LocalExtension};
use telemetry::otlp::OtlpOptions;

use crate::flags::{ALL_FLAGS, Flag, FlagSupport, FlagValue, ParsedArgs, default_value};

mod query_log;
#[cfg(test)]
mod tests;

/// The validated configuration of a server process.
#[derive(Clone, Debug)]
pub struct Config {
    /// Settings for the store, which manages the Raft log and the database.
    pub store: store::config::Config,
    /// Paths of SQLite extensions: shared libraries, or directories and archives that contain them.
    pub extension_paths: Vec<PathBuf>,
    /// Settings for the service layer, which executes client requests on top of the store.
    pub service: service::ServiceOptions,
    /// The path to the users file. `None` disables authentication.
    pub users_file: Option<PathBuf>,
    /// The path to the audit log, if it is enabled.
    pub audit_log: Option<PathBuf>,
    /// HTTP API settings.
    pub http: HttpConfig,
    /// Settings for the inter-node port and for joining or bootstrapping a cluster.
    pub cluster: ClusterConfig,
    /// The `-auto-backup` file, which specifies the backup schedule and destination.
    pub auto_backup: Option<PathBuf>,
    /// The `-auto-restore` file, which specifies the backup to restore at first start.
    pub auto_restore: Option<PathBuf>,
    /// The value of `-cdc-config`. Empty if CDC is disabled.
    pub cdc: String,
    /// Settings for the OTLP export, if it is enabled.
    pub otlp: Option<OtlpOptions>,
    /// The value of `-memory-limit` in bytes, or `None` if the limit is to be detected.
    pub memory_limit: Option<usize>,
    /// Graceful shutdown settings.
    pub shutdown: ShutdownConfig,
    /// The log level: `-raft-log-level` in upper case.
    pub log_level: String,
    /// Whether this is a throwaway node (`-ephemeral`). If so, the caller must create a temporary directory and set
    /// `store.dir`.
    pub is_ephemeral: bool,
    /// `-fk`, which also applies to an existing single node.
    pub foreign_keys_flag: ForeignKeysFlag,
    /// Whether the process runs in a Kubernetes pod.
    pub is_in_kubernetes: bool,
    /// The name that clients display (`-cluster-name`).
    pub cluster_name: Option<String>,
    /// Warnings to log at startup, one for each flag that is set but has no effect.
    pub warnings: Vec<String>,
}

/// Configuration of the HTTP API.
#[derive(Clone, Debug)]
pub struct HttpConfig {
    /// The address to listen on.
    pub bind: String,
    /// The address advertised to clients and other nodes.
    pub advertised: String,
    /// TLS settings. `None` serves plain HTTP.
    pub tls: Option<tls::TlsOptions>,
    /// Comma-separated origins that are allowed to make cross-origin (CORS) requests.
    pub allow_origin: Option<String>,
    /// Whether all statements of a write request run in one transaction by default.
    pub atomic_requests: bool,
    /// The consistency level of the reads and read-only transactions that specify none.
    pub default_read_level: Option<ReadLevel>,
    /// Maximum size of a request body in bytes. Does not apply to loading a SQLite file or SQL dump.
    pub body_bytes_max: usize,
}

/// Configuration of the inter-node port, and of how the node joins or bootstraps a cluster.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The address to listen on.
    pub bind: String,
    /// TLS settings for connections between nodes. `None` disables TLS.
    pub tls: Option<tls::TlsOptions>,
    /// How the certificates of other nodes are verified.
    pub peer_verification: tls::ServerVerification,
    /// Timeout for connecting to another node.
    pub connect_timeout: Duration,
    /// Raft addresses of the nodes to contact when joining.
    pub join: Vec<String>,
    /// Number of join attempts. Each attempt tries every address in `join`.
    pub join_attempts: u32,
    /// Delay between join attempts.
    pub join_interval: Duration,
    /// The path to the file with the pre-shared cluster secret.
    pub secret_file: Option<PathBuf>,
    /// The user from the users file whose credentials the node presents when it joins. Empty to join without
    /// credentials.
    pub join_as: String,
    /// Number of nodes that bootstrap a new cluster together. If this is 0, the node does not wait for other nodes.
    pub bootstrap_expect: u32,
    /// Timeout for bootstrapping the cluster.
    pub bootstrap_expect_timeout: Duration,
    /// Node discovery settings, if discovery is enabled.
    pub discovery: Option<discovery::DiscoveryOptions>,
}

/// Configuration of graceful shutdown.
#[derive(Clone, Copy, Debug)]
pub struct ShutdownConfig {
    /// Maximum time to wait for in-flight requests and queued writes.
    pub drain_timeout: Duration,
    /// How long the node keeps serving requests after SIGTERM. During this time `/readyz` fails, so that load balancers
    /// can stop routing to the node.
    pub delay: Duration,
    /// Whether a leader transfers leadership before it stops.
    pub transfers_leadership: bool,
    /// Whether the node removes itself from the cluster before it stops.
    pub leaves_cluster: bool,
}

/// An invalid command line. The `Display` output is the complete line for standard error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// There are arguments after the data directory.
    #[error("arguments after data directory (DIR) are not accepted ([{0}])")]
    ExtraArguments(String),
    /// A flag value or a combination of flags is invalid.
    #[error("fatal: {0}")]
    Invalid(String),
}

impl Config {
    /// Returns which new members this node accepts.
    pub fn join_policy(&self) -> JoinPolicy {
        let verifies_clients = |tls: &Option<tls::TlsOptions>| tls.as_ref().is_some_and(|tls| tls.verifies_clients);
        let authenticates_nodes = verifies_clients(&self.cluster.tls) || self.cluster.secret_file.is_some();
        if self
            .cluster
            .tls
            .as_ref()
            .is_some_and(tls::TlsOptions::trusts_public_clients)
        {
            JoinPolicy::Closed
        } else if verifies_clients(&self.http.tls) && !authenticates_nodes {
            JoinPolicy::RequireUser
        } else {
            JoinPolicy::Open
        }
    }

    /// Returns how long an exchange with another node may make no progress; see [`net::progress_timeout`].
    pub fn progress_timeout(&self) -> Duration {
        self.store.progress_timeout()
    }

    /// Lowers the limit on concurrent read-only database connections to `readers_max`. Has no effect if the configured
    /// limit is already lower.
    pub fn limit_readers(&mut self, readers_max: usize) {
        for readers in [&mut self.store.readers_max, &mut self.service.reads.readers_max] {
            *readers = match *readers {
                // A configured limit of 0 means unlimited.
                0 => readers_max,
                configured => configured.min(readers_max),
            };
        }
    }

    /// Replaces port 0 in the configured HTTP and Raft addresses with `http_port` and `raft_port`, the ports that the
    /// operating system assigned to the listeners.
    pub fn use_bound_ports(&mut self, http_port: u16, raft_port: u16) {
        for (address, port) in [
            (&mut self.http.bind, http_port),
            (&mut self.http.advertised, http_port),
            (&mut self.service.api_url, http_port),
            (&mut self.cluster.bind, raft_port),
            (&mut self.store.address, raft_port),
            (&mut self.store.name, raft_port),
        ] {
            if let Some(host) = address.strip_suffix(":0") {
                *address = format!("{host}:{port}");
            }
        }
    }

    /// Validates the flags and builds the configuration. Returns the first validation error, if any.
    pub fn from_args(parsed: &ParsedArgs) -> Result<Self, ConfigError> {
        let dir = validate_flags(parsed)?;
        let identity = NodeIdentity::from_args(parsed);
        Ok(Self {
            store: build_store_config(parsed, &dir, &identity)?,
            extension_paths: parsed.list("extensions-path").into_iter().map(PathBuf::from).collect(),
            service: build_service_options(
                parsed,
                &identity,
                query_log::read_options(parsed).map_err(ConfigError::Invalid)?,
            ),
            users_file: path_flag_value(parsed, "auth"),
            audit_log: path_flag_value(parsed, "audit-log"),
            memory_limit: usize::try_from(parsed.uint("memory-limit"))
                .ok()
                .filter(|bytes| *bytes > 0),
            http: HttpConfig {
                bind: bind_address(parsed.text("http-addr")),
                advertised: identity.http_advertised,
                tls: build_tls_options(parsed, "http"),
                allow_origin: Some(parsed.text("http-allow-origin")).filter(|origin| !origin.is_empty()),
                atomic_requests: parsed.bool("atomic-requests"),
                default_read_level: parse_default_read_level(parsed)?,
                body_bytes_max: usize::try_from(parsed.uint("http-body-bytes-max")).unwrap_or(usize::MAX),
            },
            cluster: ClusterConfig {
                bind: bind_address(parsed.text("raft-addr")),
                tls: build_tls_options(parsed, "node"),
                peer_verification: peer_verification_from_flags(parsed),
                connect_timeout: parsed.duration("cluster-connect-timeout"),
                join: parsed
                    .list("join")
                    .iter()
                    .map(|entry| entry.trim().to_owned())
                    .collect(),
                join_attempts: clamp_to_u32(parsed.int("join-attempts")),
                join_interval: parsed.duration("join-interval"),
                secret_file: path_flag_value(parsed, "cluster-secret-file"),
                join_as: parsed.text("join-as"),
                bootstrap_expect: clamp_to_u32(parsed.int("bootstrap-expect")),
                bootstrap_expect_timeout: parsed.duration("bootstrap-expect-timeout"),
                discovery: build_discovery_options(parsed),
            },
            cdc: parsed.text("cdc-config"),
            otlp: build_otlp_options(parsed),
            auto_backup: path_flag_value(parsed, "auto-backup"),
            auto_restore: path_flag_value(parsed, "auto-restore"),
            shutdown: ShutdownConfig {
                drain_timeout: parsed.duration("drain-timeout"),
                delay: parsed.duration("stop-delay"),
                transfers_leadership: parsed.bool("raft-shutdown-stepdown"),
                leaves_cluster: parsed.bool("raft-cluster-remove-shutdown"),
            },
            log_level: parsed.text("raft-log-level").to_ascii_uppercase(),
            is_ephemeral: parsed.bool("ephemeral"),
            foreign_keys_flag: ForeignKeysFlag(parsed.explicit_value("fk").map(|_| parsed.bool("fk"))),
            cluster_name: parse_cluster_name(parsed)?,
            is_in_kubernetes: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
            warnings: ignored_flag_warnings(parsed),
        })
    }
}

/// The node's ID and advertised addresses, with defaults applied.
struct NodeIdentity {
    http_advertised: String,
    raft_advertised: String,
    node_id: String,
}

impl NodeIdentity {
    fn from_args(parsed: &ParsedArgs) -> Self {
        let flag_or_default = |name, default: &str| {
            let text = parsed.text(name);
            if text.is_empty() { default.to_owned() } else { text }
        };
        let raft_advertised = flag_or_default("raft-adv-addr", &parsed.text("raft-addr"));
        Self {
            http_advertised: flag_or_default("http-adv-addr", &parsed.text("http-addr")),
            node_id: flag_or_default("node-id", &raft_advertised),
            raft_advertised,
        }
    }
}

/// Returns the node discovery settings, or `None` if `-disco-mode` is not set.
fn build_discovery_options(parsed: &ParsedArgs) -> Option<discovery::DiscoveryOptions> {
    Some(discovery::DiscoveryOptions {
        mode: discovery::DiscoveryMode::from_name(&parsed.text("disco-mode"))?,
        key: parsed.text("disco-key"),
        config: parsed.text("disco-config"),
        port: split_address(&parsed.text("raft-addr")).and_then(|(_, port)| port.parse().ok())?,
    })
}

/// Returns the TLS settings for one port. `port` is the flag prefix: `http` for the `-http-*` flags, or `node` for the
/// `-node-*` flags. Returns `None` if no certificate is set.
fn build_tls_options(parsed: &ParsedArgs, port: &str) -> Option<tls::TlsOptions> {
    let text = |name| Some(parsed.text(&format!("{port}-{name}"))).filter(|text| !text.is_empty());
    Some(tls::TlsOptions {
        cert: text("cert")?.into(),
        key: text("key")?.into(),
        ca: text("ca-cert").map(PathBuf::from),
        verifies_clients: parsed.bool(&format!("{port}-verify-client")),
        common_name: text("verify-common-name"),
    })
}

fn peer_verification_from_flags(parsed: &ParsedArgs) -> tls::ServerVerification {
    match parsed.text("node-verify-server-name") {
        _ if parsed.bool("node-no-verify") => tls::ServerVerification::Disabled,
        name if name.is_empty() => tls::ServerVerification::DialedHost,
        name => tls::ServerVerification::Name(name),
    }
}

fn parse_default_read_level(parsed: &ParsedArgs) -> Result<Option<ReadLevel>, ConfigError> {
    let name = parsed.text("default-read-level");
    let level = http_api::request::parse_read_level(&name);
    reject_if(
        level.is_none() && !name.is_empty(),
        format!("-default-read-level must be none, weak, linearizable, strong or auto, not {name:?}"),
    )?;
    Ok(level)
}

fn parse_cluster_name(parsed: &ParsedArgs) -> Result<Option<String>, ConfigError> {
    let name = parsed.text("cluster-name");
    if name.is_empty() {
        return Ok(None);
    }
    common::setup_directory::validate_cluster_name(&name).map_err(ConfigError::Invalid)?;
    Ok(Some(name))
}

fn build_service_options(
    parsed: &ParsedArgs,
    identity: &NodeIdentity,
    query_log: read::QueryLogOptions,
) -> service::ServiceOptions {
    let scheme = if parsed.text("http-cert").is_empty() {
        "http"
    } else {
        "https"
    };
    service::ServiceOptions {
        api_url: format!("{scheme}://{}", identity.http_advertised),
        queue: queue::QueueOptions {
            capacity: count_flag_value(parsed, "write-queue-capacity"),
            batch_size: count_flag_value(parsed, "write-queue-batch-size"),
            timeout: parsed.duration("write-queue-timeout"),
            transaction: parsed.bool("write-queue-tx"),
        },
        reads: read::ReadLimits {
            result_bytes_max: parsed.uint("http-result-bytes-max"),
            count_max: count_flag_value(parsed, "http-reads-max"),
            readers_max: count_flag_value(parsed, "db-max-ro-conns"),
            stall_timeout: parsed.duration("http-stall-timeout"),
        },
        transaction_idle_timeout: parsed.duration("txn-idle-timeout"),
        query_log,
        takes_auto_backups: path_flag_value(parsed, "auto-backup").is_some(),
    }
}

/// Number of heartbeats per election timeout if `-raft-heartbeat-timeout` is set but `-raft-commit-timeout` is not.
/// Three consecutive heartbeats can be lost without triggering an election.
const HEARTBEATS_PER_ELECTION_TIMEOUT: u32 = 4;

/// Builds the store's configuration.
///
/// The timing flags keep rqlite's names, which differ from the field names: `-raft-heartbeat-timeout` sets
/// `election_timeout`, and `-raft-commit-timeout` sets `heartbeat_interval`. See docs/operations/troubleshooting.md.
fn build_store_config(
    parsed: &ParsedArgs,
    dir: &Path,
    identity: &NodeIdentity,
) -> Result<store::config::Config, ConfigError> {
    let mut config = store::config::Config::new(
        dir.to_owned(),
        identity.node_id.clone(),
        identity.raft_advertised.clone(),
    );
    if let Some(timeout) = positive_duration_from_ns(parsed.duration_ns("raft-heartbeat-timeout")) {
        config.election_timeout = timeout;
        config.heartbeat_interval = timeout / HEARTBEATS_PER_ELECTION_TIMEOUT;
    }
    if let Some(interval) = positive_duration_from_ns(parsed.duration_ns("raft-commit-timeout")) {
        config.heartbeat_interval = interval;
    }
    if config.heartbeat_interval * 2 > config.election_timeout {
        return Err(ConfigError::Invalid(format!(
            "-raft-commit-timeout ({}) must be at most half of -raft-heartbeat-timeout ({})",
            duration::format_duration(config.heartbeat_interval),
            duration::format_duration(config.election_timeout),
        )));
    }
    config.leader_priority = parsed.int("raft-leader-priority");
    if let entries @ 1.. = parsed.uint("raft-snap")
        && parsed.explicit_value("raft-snap").is_some()
    {
        config.snapshot_entries = entries;
        config.catch_up_bytes_max = 0;
    }
    config.reap_timeouts = ReapTimeouts {
        voter: parsed.duration("raft-reap-node-timeout"),
        replica: parsed.duration("raft-reap-read-only-node-timeout"),
    };
    config.voter = !parsed.bool("raft-non-voter");
    config.time_zone = store::time_zone::read_system_zone();
    config.foreign_keys = parsed.bool("fk");
    config.extensions = parse_built_in_extensions(parsed)?;
    config.readers_max = count_flag_value(parsed, "db-max-ro-conns");
    config.snapshot_wal_bytes = parsed.uint("raft-snap-wal-size");
    config.apply_timeout = parsed.duration("raft-apply-timeout");
    config.read_age_max = parsed.duration("db-read-age-max");
    config.write_timeout = parsed.duration("db-write-timeout");
    config.write_timeout_max = parsed.duration("db-write-timeout-max");
    config.key_age_max = parsed.duration("idempotency-age-max");
    config.key_bytes_max = parsed.uint("idempotency-bytes-max");
    config.changes_age_max = parsed.duration("changes-age-max");
    config.changes_bytes_max = parsed.uint("changes-bytes-max");
    config.discards_undelivered_changes = parsed.explicit_value("changes-bytes-max").is_some();
    config.disk_watermark = parsed.uint("disk-watermark");
    config.disk_budget = parsed.uint("disk-budget");
    config.verify_interval = parsed.duration("content-hash-interval");
    config.transactions.open_max = count_flag_value(parsed, "txn-open-max");
    config.transactions.write_lock_idle_max = parsed.duration("txn-lock-idle-timeout");
    config.transactions.write_lock_hold_max = parsed.duration("txn-lock-timeout");
    config.vacuum_interval = parsed.duration("auto-vacuum-int");
    config.optimize_interval = parsed.duration("auto-optimize-int");
    config.compresses_databases = parsed.bool("compress-snap-transport");
    config.stops_when_removed = parsed.bool("raft-remove-shutdown");
    Ok(config)
}

/// Converts nanoseconds to a duration. Returns `None` for a zero or negative value, in which case the caller keeps its
/// default.
fn positive_duration_from_ns(ns: i64) -> Option<Duration> {
    Some(duration::from_ns(ns)).filter(|duration| !duration.is_zero())
}

/// Returns the value of a path flag, or `None` if it is not set.
fn path_flag_value(parsed: &ParsedArgs, name: &str) -> Option<PathBuf> {
    Some(parsed.text(name))
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}

/// Returns the address to bind to. An empty host, as in `:4001`, means all interfaces.
fn bind_address(address: String) -> String {
    if address.starts_with(':') {
        format!("0.0.0.0{address}")
    } else {
        address
    }
}

/// Returns the value of a signed integer flag as a count. A negative value becomes 0.
fn count_flag_value(parsed: &ParsedArgs, name: &str) -> usize {
    usize::try_from(parsed.int(name).max(0)).unwrap_or(usize::MAX)
}

fn clamp_to_u32(value: i64) -> u32 {
    u32::try_from(value.max(0)).unwrap_or(u32::MAX)
}

/// Returns a warning for each flag that is set but has no effect.
fn ignored_flag_warnings(parsed: &ParsedArgs) -> Vec<String> {
    let no_effect = |flag: &Flag| match flag.support {
        FlagSupport::Ignored(reason) => parsed
            .explicit_value(flag.name)
            .map(|_| format!("-{} has no effect: {reason}", flag.name)),
        FlagSupport::Supported | FlagSupport::Unsupported(_) => None,
    };
    ALL_FLAGS.iter().filter_map(no_effect).collect()
}

const NANOS_PER_MILLI: i64 = 1_000_000;

/// The largest allowed value of `-write-queue-capacity` and `-write-queue-batch-size`. The total size of the queued
/// requests in bytes is limited separately.
const QUEUE_CAPACITY_MAX: i64 = 1_000_000;

type CheckResult = Result<(), ConfigError>;

/// Runs all validation checks in order. Returns the absolute path of the data directory.
fn validate_flags(parsed: &ParsedArgs) -> Result<PathBuf, ConfigError> {
    check_reap_timeouts(parsed)?;
    let dir = parse_data_directory(parsed)?;
    check_extension_paths(parsed)?;
    check_tls_flags(parsed)?;
    check_addresses(parsed)?;
    check_join_flags(parsed)?;
    check_otlp_flags(parsed)?;
    check_discovery_flags(parsed)?;
    check_raft_timing_flags(parsed)?;
    check_flag_ranges(parsed)?;
    check_unsupported_flags(parsed)?;
    Ok(dir)
}

/// Fails with [`ConfigError::Invalid`] and the given `reason` if `is_invalid` is true.
fn reject_if(is_invalid: bool, reason: impl Into<String>) -> CheckResult {
    if is_invalid {
        Err(ConfigError::Invalid(reason.into()))
    } else {
        Ok(())
    }
}

/// Rejects an explicit zero or negative value for the reap timeouts. A reap timeout is how long a node may be
/// unreachable before it is automatically removed from the cluster.
fn check_reap_timeouts(parsed: &ParsedArgs) -> CheckResult {
    for name in ["raft-reap-node-timeout", "raft-reap-read-only-node-timeout"] {
        let is_non_positive = matches!(parsed.explicit_value(name), Some(FlagValue::Duration(ns)) if *ns <= 0);
        reject_if(
            is_non_positive,
            format!("-{name} must be greater than 0; omit the flag to disable automatic removal"),
        )?;
    }
    Ok(())
}

fn parse_data_directory(parsed: &ParsedArgs) -> Result<PathBuf, ConfigError> {
    if parsed.bool("ephemeral") {
        reject_if(
            !parsed.positional.is_empty(),
            "-ephemeral cannot be used with a data directory: the node deletes its data when it stops",
        )?;
        for name in ["join", "bootstrap-expect", "disco-mode"] {
            reject_if(
                parsed.explicit_value(name).is_some(),
                format!("-ephemeral cannot be used with -{name}: a throwaway node must not be part of a cluster"),
            )?;
        }
        return Ok(PathBuf::new());
    }
    if let [_, extra @ ..] = parsed.positional.as_slice()
        && !extra.is_empty()
    {
        return Err(ConfigError::ExtraArguments(extra.join(" ")));
    }
    let arg = parsed.positional.first().map(|arg| arg.trim()).unwrap_or_default();
    reject_if(arg.is_empty(), "data directory path is required")?;
    reject_if(
        Path::new(arg).is_file(),
        format!(
            "{arg} is a file, not a data directory; to import a SQLite database or SQL dump, start a node with a new \
             directory, e.g. `quorlited data`, and then run `quorlite restore file {arg}`"
        ),
    )?;
    std::path::absolute(arg).map_err(|error| ConfigError::Invalid(format!("invalid data directory {arg}: {error}")))
}

fn check_extension_paths(parsed: &ParsedArgs) -> CheckResult {
    for path in parsed.list("extensions-path") {
        reject_if(
            !Path::new(&path).exists(),
            format!("extension path {path} does not exist"),
        )?;
    }
    Ok(())
}

fn check_tls_flags(parsed: &ParsedArgs) -> CheckResult {
    let is_set = |name: &str| !parsed.text(name).is_empty();
    for (cert, key) in [("http-cert", "http-key"), ("node-cert", "node-key")] {
        reject_if(
            is_set(cert) != is_set(key),
            format!("-{cert} and -{key} must be given together"),
        )?;
    }
    for (name, verify) in [
        ("http-verify-common-name", "http-verify-client"),
        ("node-verify-common-name", "node-verify-client"),
    ] {
        reject_if(
            is_set(name) && !parsed.bool(verify),
            format!("-{name} requires -{verify}"),
        )?;
    }
    // Without a certificate, TLS is disabled and these flags would have no effect. Reject them, so that the operator
    // does not wrongly assume that the port is protected.
    for (port, suffixes) in [
        ("http", &["ca-cert", "verify-client"][..]),
        ("node", &["ca-cert", "verify-client", "no-verify", "verify-server-name"]),
    ] {
        let is_plain = !is_set(&format!("{port}-cert"));
        for name in suffixes.iter().map(|name| format!("{port}-{name}")) {
            let is_on = parsed
                .explicit_value(&name)
                .is_some_and(|value| *value != FlagValue::Bool(false));
            reject_if(
                is_plain && is_on,
                format!("-{name} requires -{port}-cert and -{port}-key, which enable TLS"),
            )?;
        }
    }
    // The same mistake between nodes is only a problem, because a node that does not start can cost the quorum.
    reject_if(
        build_tls_options(parsed, "http").is_some_and(|tls| tls.trusts_public_clients()),
        "-http-verify-client requires -http-ca-cert or -http-verify-common-name, because anyone can get a certificate \
         from a public CA",
    )
}

fn check_addresses(parsed: &ParsedArgs) -> CheckResult {
    let http = parsed.text("http-addr");
    let raft = parsed.text("raft-addr");
    let identity = NodeIdentity::from_args(parsed);
    let addresses = [
        ("http-addr", &http),
        ("http-adv-addr", &identity.http_advertised),
        ("raft-addr", &raft),
        ("raft-adv-addr", &identity.raft_advertised),
    ];
    // This check comes first, because the other errors quote the address.
    for (name, text) in addresses {
        reject_if(
            text.contains(['@', '?']),
            format!("-{name} must be host:port, not a URL with credentials or parameters"),
        )?;
    }
    let has_free_port = |address: &str| parsed.bool("ephemeral") && address.ends_with(":0");
    reject_if(
        http == raft && !has_free_port(&http),
        format!("-raft-addr and -http-addr must differ, but both are {raft}"),
    )?;
    for (name, text) in [("http-addr", &http), ("http-adv-addr", &identity.http_advertised)] {
        reject_if(
            text.starts_with("http"),
            format!("-{name} must be host:port without a scheme, not {text}"),
        )?;
    }
    for (name, text) in addresses {
        let Some((_, port)) = split_address(text) else {
            return Err(ConfigError::Invalid(format!("-{name} must be host:port, not {text}")));
        };
        let numeric = port.parse::<u16>().is_ok();
        reject_if(
            name.starts_with("raft") && !numeric,
            format!("-{name} must have a port number, not {port}"),
        )?;
    }
    for (name, text) in [
        ("http-adv-addr", &identity.http_advertised),
        ("raft-adv-addr", &identity.raft_advertised),
    ] {
        let host = split_address(text).map_or("", |(host, _)| host);
        reject_if(
            is_unspecified_address(host),
            format!(
                "advertised address {text} is not routable; set -{name} to an address that other machines can reach"
            ),
        )?;
    }
    reject_if(
        identity.http_advertised == identity.raft_advertised && !has_free_port(&identity.http_advertised),
        format!(
            "advertised HTTP and Raft addresses must differ, but both are {}",
            identity.raft_advertised
        ),
    )
}

fn check_join_flags(parsed: &ParsedArgs) -> CheckResult {
    let is_bootstrap = parsed.int("bootstrap-expect") > 0;
    reject_if(
        is_bootstrap && parsed.bool("raft-non-voter"),
        "-bootstrap-expect cannot be used with -raft-non-voter: a read replica cannot bootstrap a cluster",
    )?;
    let join = parsed.list("join");
    for entry in &join {
        // Such an entry must appear neither in an error nor in the log.
        reject_if(
            entry.contains(['@', '?']),
            "-join takes Raft addresses (host:port), not URLs with credentials or parameters",
        )?;
        reject_if(
            entry.trim().starts_with("http://") || entry.trim().starts_with("https://"),
            format!(
                "-join takes Raft addresses (host:port), not URLs such as {entry}; use the port of the other node's \
                 -raft-addr, 4002 by default"
            ),
        )?;
        // Require only text on both sides of the last colon. The host and port are not validated any further.
        let parts = entry.trim().rsplit_once(':');
        reject_if(
            parts.is_none_or(|(host, port)| host.is_empty() || port.is_empty()),
            format!("-join entry \"{entry}\" must be host:port"),
        )?;
    }
    // Reject a `-join` list that contains this node's own address, unless `-bootstrap-expect` is set. With that flag,
    // all nodes typically share one list, which then includes this node.
    let own_addresses = [
        parsed.text("raft-addr"),
        NodeIdentity::from_args(parsed).raft_advertised,
    ];
    let self_entry = join
        .iter()
        .find(|entry| own_addresses.iter().any(|address| address == entry.trim()));
    if let Some(entry) = self_entry
        && !is_bootstrap
    {
        return Err(ConfigError::Invalid(format!(
            "-join contains this node's own address ({entry}): a node cannot join itself"
        )));
    }
    reject_if(
        !join.is_empty() && !is_bootstrap && !parsed.text("auto-restore").is_empty(),
        "-join cannot be used with -auto-restore: a joining node gets its data from the cluster",
    )?;
    reject_if(
        !join.is_empty() && !parsed.text("disco-mode").is_empty(),
        "-join cannot be used with -disco-mode: choose one way to find the cluster",
    )
}

/// Returns the settings of the OTLP export, or `None` if `-otlp-endpoint` is not set.
fn build_otlp_options(parsed: &ParsedArgs) -> Option<OtlpOptions> {
    let alias = parsed.explicit_value("otlp-interval").map(|_| "otlp-interval");
    Some(OtlpOptions {
        endpoint: Some(parsed.text("otlp-endpoint")).filter(|endpoint| !endpoint.is_empty())?,
        interval: parsed.duration(alias.unwrap_or("otlp-metrics-interval")),
        is_insecure: parsed.bool("otlp-insecure"),
        skips_verification: parsed.bool("otlp-no-verify"),
        ca: path_flag_value(parsed, "otlp-ca-cert"),
        cert_and_key: path_flag_value(parsed, "otlp-cert").zip(path_flag_value(parsed, "otlp-key")),
    })
}

fn check_otlp_flags(parsed: &ParsedArgs) -> CheckResult {
    let is_set = |name: &str| !parsed.text(name).is_empty();
    reject_if(
        is_set("otlp-cert") != is_set("otlp-key"),
        "-otlp-cert and -otlp-key must be given together",
    )?;
    let endpoint = parsed.text("otlp-endpoint");
    // This check precedes the errors that quote the address.
    reject_if(
        endpoint.contains(['@', '?']),
        "-otlp-endpoint must be host:port; put credentials in OTEL_EXPORTER_OTLP_HEADERS",
    )?;
    let insecure = parsed.bool("otlp-insecure");
    let secure = parsed.bool("otlp-no-verify") || is_set("otlp-ca-cert") || is_set("otlp-cert");
    reject_if(
        endpoint.is_empty() && (insecure || secure),
        "OTLP TLS flags require -otlp-endpoint",
    )?;
    let is_address = endpoint.is_empty() || (!endpoint.contains("://") && split_address(&endpoint).is_some());
    reject_if(
        !is_address,
        format!("-otlp-endpoint must be host:port without a scheme, not {endpoint}"),
    )?;
    let interval_ok = parsed.duration_ns("otlp-interval") > 0 && parsed.duration_ns("otlp-metrics-interval") > 0;
    reject_if(!interval_ok, "-otlp-metrics-interval must be greater than 0")?;
    reject_if(
        insecure && secure,
        "-otlp-insecure cannot be used with other OTLP TLS flags (-otlp-no-verify, -otlp-ca-cert or -otlp-cert)",
    )?;
    for path in ["otlp-ca-cert", "otlp-cert", "otlp-key"].map(|name| parsed.text(name)) {
        reject_if(
            !path.is_empty() && !Path::new(&path).exists(),
            format!("{path} does not exist"),
        )?;
    }
    Ok(())
}

fn check_discovery_flags(parsed: &ParsedArgs) -> CheckResult {
    let mode = parsed.text("disco-mode");
    let is_bootstrap = parsed.int("bootstrap-expect") > 0;
    match mode.as_str() {
        "" => Ok(()),
        "consul-kv" | "etcd-kv" => reject_if(
            is_bootstrap,
            format!("-bootstrap-expect cannot be used with -disco-mode {mode}"),
        ),
        "dns" | "dns-srv" => reject_if(
            !is_bootstrap && !parsed.bool("raft-non-voter"),
            format!("-disco-mode {mode} requires -bootstrap-expect"),
        ),
        _ => Err(ConfigError::Invalid(format!(
            "-disco-mode must be consul-kv, etcd-kv, dns or dns-srv, not {mode}"
        ))),
    }
}

/// Validates the Raft timing flags. Zero is always allowed, because it selects the default.
fn check_raft_timing_flags(parsed: &ParsedArgs) -> CheckResult {
    for (name, min_ms) in [
        ("raft-heartbeat-timeout", 5),
        ("raft-election-timeout", 5),
        ("raft-leader-lease-timeout", 5),
        ("raft-commit-timeout", 1),
        ("raft-snap-int", 5),
    ] {
        let ns = parsed.duration_ns(name);
        reject_if(
            ns != 0 && ns < min_ms * NANOS_PER_MILLI,
            format!("-{name} must be at least {min_ms}ms"),
        )?;
    }
    let heartbeat = parsed.duration_ns("raft-heartbeat-timeout");
    let election = parsed.duration_ns("raft-election-timeout");
    let lease = parsed.duration_ns("raft-leader-lease-timeout");
    reject_if(
        heartbeat != 0 && lease > heartbeat,
        format!(
            "-raft-leader-lease-timeout ({}) must be at most -raft-heartbeat-timeout ({})",
            duration::format_ns(lease),
            duration::format_ns(heartbeat)
        ),
    )?;
    reject_if(
        election != 0 && election < heartbeat,
        format!(
            "-raft-election-timeout ({}) must be at least -raft-heartbeat-timeout ({})",
            duration::format_ns(election),
            duration::format_ns(heartbeat)
        ),
    )
}

/// Checks that the remaining duration and count flags are within their allowed ranges.
fn check_flag_ranges(parsed: &ParsedArgs) -> CheckResult {
    for name in [
        "raft-apply-timeout",
        "cluster-connect-timeout",
        "db-read-age-max",
        "idempotency-age-max",
        "http-stall-timeout",
        "txn-idle-timeout",
    ] {
        reject_if(parsed.duration_ns(name) <= 0, format!("-{name} must be greater than 0"))?;
    }
    for name in [
        "join-interval",
        "bootstrap-expect-timeout",
        "drain-timeout",
        "stop-delay",
        "write-queue-timeout",
        "slow-query-threshold",
        "content-hash-interval",
        "auto-vacuum-int",
        "auto-optimize-int",
        "txn-lock-idle-timeout",
        "txn-lock-timeout",
    ] {
        reject_if(parsed.duration_ns(name) < 0, format!("-{name} must not be negative"))?;
    }

    for name in ["http-reads-max", "txn-open-max"] {
        reject_if(parsed.int(name) < 1, format!("-{name} must be greater than 0"))?;
    }
    reject_if(
        parsed.uint("http-body-bytes-max") == 0,
        "-http-body-bytes-max must be greater than 0",
    )?;
    reject_if(
        (1..64 << 20).contains(&parsed.uint("memory-limit")),
        "-memory-limit is in bytes and must be 0 or at least 67108864 (64 MiB)",
    )?;
    for name in ["write-queue-capacity", "write-queue-batch-size"] {
        let allowed = 1..=QUEUE_CAPACITY_MAX;
        reject_if(
            !allowed.contains(&parsed.int(name)),
            format!("-{name} must be between 1 and {QUEUE_CAPACITY_MAX}"),
        )?;
    }
    for name in ["join-attempts", "db-max-ro-conns"] {
        reject_if(parsed.int(name) < 0, format!("-{name} must not be negative"))?;
    }
    Ok(())
}

/// Rejects flags that would enable an unimplemented feature.
fn check_unsupported_flags(parsed: &ParsedArgs) -> CheckResult {
    for flag in ALL_FLAGS {
        let FlagSupport::Unsupported(feature) = flag.support else {
            continue;
        };
        // The feature stays disabled if the value is the default, false, zero or empty.
        let is_enabled = parsed
            .explicit_value(flag.name)
            .is_some_and(|value| !value.is_zero() && *value != default_value(flag));
        reject_if(
            is_enabled,
            format!("-{} is not supported yet: {feature} is not implemented", flag.name),
        )?;
    }
    Ok(())
}

/// Splits `host:port` like Go's `net.SplitHostPort`, removing any brackets around the host. Returns `None` for an
/// invalid address.
///
/// The host may be empty, an IPv6 address requires brackets, and the port may be any string without a colon.
pub fn split_address(text: &str) -> Option<(&str, &str)> {
    let (host, port) = text.rsplit_once(':')?;
    if let Some(inner) = host.strip_prefix('[') {
        let inner = inner.strip_suffix(']')?;
        return (!inner.contains(['[', ']'])).then_some((inner, port));
    }
    (!host.contains([':', '[', ']'])).then_some((host, port))
}

/// Returns whether `host` is `0.0.0.0` or `::`, which other machines cannot connect to.
fn is_unspecified_address(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
}

/// Returns the built-in extensions listed in `-extensions`, or an error for an unknown name.
fn parse_built_in_extensions(parsed: &ParsedArgs) -> Result<Vec<LocalExtension>, ConfigError> {
    let named = BuiltIn::parse(&parsed.list("extensions"));
    let named = named.map_err(|text| ConfigError::Invalid(format!("-extensions: {text}")))?;
    Ok(named.into_iter().map(LocalExtension::BuiltIn).collect())
}
