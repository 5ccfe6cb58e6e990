//! Validates the flags together, and derives the configuration from them.
//!
//! No other part reads flags: each gets its part of [`Config`]. The rules of validation are checked in the order of the
//! specification, and the first one that is broken is reported.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::duration;
use net::tls;
use service::{queue, read};
use store::config::SilenceLimits;
use store::environment::Runner;

use crate::extensions;
use crate::flags::{Flag, Parsed, Support, TABLE, Value, default_of};

#[cfg(test)]
mod tests;

/// All settings that a process is given at start.
#[derive(Clone, Debug)]
pub struct Config {
    /// For the store.
    pub store: store::config::Config,
    /// Shared libraries that extend SQLite, and folders and archives of them.
    pub extension_paths: Vec<PathBuf>,
    /// For the service.
    pub service: service::Options,
    /// The file of users; `None` allows everything.
    pub users: Option<PathBuf>,
    /// The file that records who did what.
    pub audit_log: Option<PathBuf>,
    /// For the HTTP API.
    pub http: Http,
    /// For the inter-node port, joining and forming.
    pub cluster: Cluster,
    /// The files of `-auto-backup` and `-auto-restore`.
    pub backups: BackupFiles,
    /// The value of `-cdc-config`; empty without change data capture.
    pub cdc: String,
    /// For the graceful stop.
    pub stop: Stop,
    /// The log level: `-raft-log-level` in upper case.
    pub log_level: String,
    /// The process runs in a Kubernetes pod.
    pub is_in_kubernetes: bool,
    /// Flags that were given and have no effect, with the reason; to be logged.
    pub remarks: Vec<String>,
}

/// Configuration of the HTTP API.
#[derive(Clone, Debug)]
pub struct Http {
    /// The address to listen on.
    pub bind: String,
    /// The address told to nodes and clients.
    pub advertised: String,
    /// HTTPS, if there is any.
    pub tls: Option<tls::Options>,
    /// The web sites whose pages may use the API, separated by commas.
    pub allow_origin: Option<String>,
    /// Write requests are atomic unless they say otherwise.
    pub atomic_requests: bool,
    /// Bytes of one request's body.
    pub body_bytes_max: usize,
}

/// Configuration of the inter-node port, joining and forming.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The address to listen on.
    pub bind: String,
    /// TLS between nodes, if there is any.
    pub tls: Option<tls::Options>,
    /// Requirements for the certificates of other nodes.
    pub demand: tls::Demand,
    /// Longest dial of a peer.
    pub connect_timeout: Duration,
    /// Addresses of the nodes to join through.
    pub join: Vec<String>,
    /// Rounds over the join list.
    pub join_attempts: u32,
    /// Pause between rounds.
    pub join_interval: Duration,
    /// The file with the secret that all nodes share.
    pub secret: Option<PathBuf>,
    /// The user, of the file of users, as whom the node joins; empty for none.
    pub join_as: String,
    /// Nodes that form a new cluster together; 0 = do not wait for others.
    pub bootstrap_expect: u32,
    /// Longest wait for the cluster to form.
    pub bootstrap_expect_timeout: Duration,
    /// The source that is asked for other nodes.
    pub discovery: Option<discovery::Options>,
}

/// The files of `-auto-backup` and `-auto-restore`.
#[derive(Clone, Debug, Default)]
pub struct BackupFiles {
    /// The file that says which backups to make, and where.
    pub backup: Option<PathBuf>,
    /// The file that says what to restore at the first start.
    pub restore: Option<PathBuf>,
}

/// Settings for a stop on request.
#[derive(Clone, Copy, Debug)]
pub struct Stop {
    /// Longest wait for requests in progress.
    pub drain_timeout: Duration,
    /// Time for which `/readyz` says that the node goes away before it does.
    pub delay: Duration,
    /// A leader hands over first.
    pub steps_down: bool,
    /// The node leaves the cluster.
    pub leaves: bool,
}

/// The reason why the process does not start; the whole line for standard error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// Words stand after the data directory.
    #[error("arguments after data directory (DIR) are not accepted ([{0}])")]
    Words(String),
    /// A rule is broken.
    #[error("fatal: {0}")]
    Rule(String),
}

impl Config {
    /// Lets at most `readers_max` read-only connections to the database be open at a time.
    pub fn limit_readers(&mut self, readers_max: usize) {
        for readers in [&mut self.store.readers_max, &mut self.service.reads.readers_max] {
            *readers = match *readers {
                // Unlimited.
                0 => readers_max,
                fewer => fewer.min(readers_max),
            };
        }
    }

    /// Validates and resolves.
    ///
    /// # Errors
    ///
    /// The first rule that is broken.
    pub fn resolve(parsed: &Parsed) -> Result<Self, Refused> {
        let dir = validate(parsed)?;
        let names = Names::of(parsed);
        Ok(Self {
            store: store_config(parsed, &dir, &names)?,
            extension_paths: parsed.list("extensions-path").into_iter().map(PathBuf::from).collect(),
            service: service_options(parsed, &names),
            users: file(parsed, "auth"),
            audit_log: file(parsed, "audit-log"),
            http: Http {
                bind: listening(parsed.text("http-addr")),
                advertised: names.http_advertised,
                tls: tls_options(parsed, "http"),
                allow_origin: Some(parsed.text("http-allow-origin")).filter(|origin| !origin.is_empty()),
                atomic_requests: parsed.bool("atomic-requests"),
                body_bytes_max: usize::try_from(parsed.uint("http-max-body")).unwrap_or(usize::MAX),
            },
            cluster: Cluster {
                bind: listening(parsed.text("raft-addr")),
                tls: tls_options(parsed, "node"),
                demand: demand(parsed),
                connect_timeout: duration::from_ns(parsed.ns("cluster-connect-timeout")),
                join: parsed
                    .list("join")
                    .iter()
                    .map(|entry| entry.trim().to_owned())
                    .collect(),
                join_attempts: clamp(parsed.int("join-attempts")),
                join_interval: duration::from_ns(parsed.ns("join-interval")),
                secret: file(parsed, "cluster-secret-file"),
                join_as: parsed.text("join-as"),
                bootstrap_expect: clamp(parsed.int("bootstrap-expect")),
                bootstrap_expect_timeout: duration::from_ns(parsed.ns("bootstrap-expect-timeout")),
                discovery: discovery_options(parsed),
            },
            cdc: parsed.text("cdc-config"),
            backups: BackupFiles {
                backup: file(parsed, "auto-backup"),
                restore: file(parsed, "auto-restore"),
            },
            stop: Stop {
                drain_timeout: duration::from_ns(parsed.ns("drain-timeout")),
                delay: duration::from_ns(parsed.ns("stop-delay")),
                steps_down: parsed.bool("raft-shutdown-stepdown"),
                leaves: parsed.bool("raft-cluster-remove-shutdown"),
            },
            log_level: parsed.text("raft-log-level").to_ascii_uppercase(),
            is_in_kubernetes: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
            remarks: remarks(parsed),
        })
    }
}

/// Addresses and the name, with their defaults derived.
struct Names {
    http_advertised: String,
    raft_advertised: String,
    node: String,
}

impl Names {
    fn of(parsed: &Parsed) -> Self {
        let or = |name, default: &str| {
            let text = parsed.text(name);
            if text.is_empty() { default.to_owned() } else { text }
        };
        let raft_advertised = or("raft-adv-addr", &parsed.text("raft-addr"));
        Self {
            http_advertised: or("http-adv-addr", &parsed.text("http-addr")),
            node: or("node-id", &raft_advertised),
            raft_advertised,
        }
    }
}

fn discovery_options(parsed: &Parsed) -> Option<discovery::Options> {
    Some(discovery::Options {
        mode: discovery::Mode::named(&parsed.text("disco-mode"))?,
        key: parsed.text("disco-key"),
        config: parsed.text("disco-config"),
        port: split_address(&parsed.text("raft-addr")).and_then(|(_, port)| port.parse().ok())?,
    })
}

/// Returns the TLS settings of the port whose flags begin with `port`.
fn tls_options(parsed: &Parsed, port: &str) -> Option<tls::Options> {
    let text = |name| Some(parsed.text(&format!("{port}-{name}"))).filter(|text| !text.is_empty());
    Some(tls::Options {
        cert: text("cert")?.into(),
        key: text("key")?.into(),
        ca: text("ca-cert").map(PathBuf::from),
        verifies_clients: parsed.bool(&format!("{port}-verify-client")),
        common_name: text("verify-common-name"),
    })
}

fn demand(parsed: &Parsed) -> tls::Demand {
    match parsed.text("node-verify-server-name") {
        _ if parsed.bool("node-no-verify") => tls::Demand::Nothing,
        name if name.is_empty() => tls::Demand::DialledHost,
        name => tls::Demand::Name(name),
    }
}

fn service_options(parsed: &Parsed, names: &Names) -> service::Options {
    let scheme = if parsed.text("http-cert").is_empty() {
        "http"
    } else {
        "https"
    };
    service::Options {
        api_url: format!("{scheme}://{}", names.http_advertised),
        queue: queue::Options {
            capacity: count(parsed, "write-queue-capacity"),
            batch_size: count(parsed, "write-queue-batch-size"),
            timeout: duration::from_ns(parsed.ns("write-queue-timeout")),
            transaction: parsed.bool("write-queue-tx"),
        },
        reads: read::Limits {
            result_bytes_max: parsed.uint("http-max-result"),
            count_max: count(parsed, "http-max-reads"),
            readers_max: usize::try_from(parsed.int("db-max-ro-conns")).unwrap_or(0),
            stall_max: duration::from_ns(parsed.ns("http-stall-timeout")),
            runner: Runner::Threads,
        },
        transaction_idle_max: duration::from_ns(parsed.ns("txn-idle-timeout")),
        slow: duration::from_ns(parsed.ns("slow-query-threshold")),
    }
}

/// Number of heartbeats in an election timeout, if only that is given: three may be lost before an election.
const HEARTBEATS_PER_TIMEOUT: u32 = 4;

/// Returns the configuration of the store.
///
/// rqlite's names of the timings differ from ours: `-raft-heartbeat-timeout` sets `election_timeout`, and
/// `-raft-commit-timeout` sets `heartbeat_interval`; see docs/operations/troubleshooting.md, "Timings".
fn store_config(parsed: &Parsed, dir: &Path, names: &Names) -> Result<store::config::Config, Refused> {
    let mut config = store::config::Config::new(dir.to_owned(), names.node.clone(), names.raft_advertised.clone());
    if let Some(timeout) = positive(parsed.ns("raft-heartbeat-timeout")) {
        config.election_timeout = timeout;
        config.heartbeat_interval = timeout / HEARTBEATS_PER_TIMEOUT;
    }
    if let Some(interval) = positive(parsed.ns("raft-commit-timeout")) {
        config.heartbeat_interval = interval;
    }
    if config.heartbeat_interval * 2 > config.election_timeout {
        return Err(Refused::Rule(format!(
            "-raft-commit-timeout ({}) must be at most half of -raft-heartbeat-timeout ({})",
            duration::text(config.heartbeat_interval),
            duration::text(config.election_timeout),
        )));
    }
    if let entries @ 1.. = parsed.uint("raft-snap") {
        config.snapshot_entries = entries;
    }
    config.reaping = SilenceLimits {
        voter: duration::from_ns(parsed.ns("raft-reap-node-timeout")),
        replica: duration::from_ns(parsed.ns("raft-reap-read-only-node-timeout")),
    };
    config.voter = !parsed.bool("raft-non-voter");
    config.foreign_keys = parsed.bool("fk");
    config.extensions = extensions::built_in(parsed)?;
    config.readers_max = usize::try_from(parsed.int("db-max-ro-conns")).unwrap_or(0);
    config.snapshot_wal_bytes = parsed.uint("raft-snap-wal-size");
    config.apply_timeout = duration::from_ns(parsed.ns("raft-apply-timeout"));
    config.read_age_max = duration::from_ns(parsed.ns("db-read-age-max"));
    config.write_timeout_max = duration::from_ns(parsed.ns("db-write-timeout-max"));
    config.key_age_max = duration::from_ns(parsed.ns("idempotency-age-max"));
    config.key_bytes_max = parsed.uint("idempotency-bytes-max");
    config.changes_age_max = duration::from_ns(parsed.ns("changes-age-max"));
    config.changes_bytes_max = parsed.uint("changes-bytes-max");
    config.disk_watermark = parsed.uint("disk-watermark");
    config.verify_interval = duration::from_ns(parsed.ns("content-hash-interval"));
    config.transactions.open_max = count(parsed, "txn-max-open");
    config.transactions.turn_idle_max = duration::from_ns(parsed.ns("txn-turn-idle-timeout"));
    config.transactions.turn_max = duration::from_ns(parsed.ns("txn-turn-timeout"));
    config.transactions.write_wait_max = duration::from_ns(parsed.ns("txn-write-wait"));
    config.vacuum_interval = duration::from_ns(parsed.ns("auto-vacuum-int"));
    config.analyze_interval = duration::from_ns(parsed.ns("auto-optimize-int"));
    config.compresses_databases = parsed.bool("compress-snap-transport");
    config.stops_when_removed = parsed.bool("raft-remove-shutdown");
    Ok(config)
}

/// Returns a duration, or `None` for the built-in choice, which zero and less mean.
fn positive(ns: i64) -> Option<Duration> {
    Some(duration::from_ns(ns)).filter(|duration| !duration.is_zero())
}

/// Returns the file of a flag, if one was given.
fn file(parsed: &Parsed, name: &str) -> Option<PathBuf> {
    Some(parsed.text(name))
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
}

/// Returns an address to listen on. No host means every interface.
fn listening(address: String) -> String {
    if address.starts_with(':') {
        format!("0.0.0.0{address}")
    } else {
        address
    }
}

fn count(parsed: &Parsed, name: &str) -> usize {
    usize::try_from(parsed.int(name)).unwrap_or(0)
}

fn clamp(value: i64) -> u32 {
    u32::try_from(value.max(0)).unwrap_or(u32::MAX)
}

/// Lists the flags that were given and have no effect.
fn remarks(parsed: &Parsed) -> Vec<String> {
    let no_effect = |flag: &Flag| match flag.support {
        Support::NoEffect(reason) => parsed
            .given(flag.name)
            .map(|_| format!("-{} has no effect: {reason}", flag.name)),
        Support::Works | Support::Later(_) => None,
    };
    TABLE.iter().filter_map(no_effect).collect()
}

/// Nanoseconds of a millisecond.
const MILLISECOND: i64 = 1_000_000;

/// Largest number of requests in the queue of writes. Their bytes have another limit.
const QUEUE_MAX: i64 = 1_000_000;

/// The result of a rule.
type Checked = Result<(), Refused>;

/// Checks all rules, in the order in which they are reported. Returns the absolute path of the data directory.
fn validate(parsed: &Parsed) -> Result<PathBuf, Refused> {
    check_reap_timeouts(parsed)?;
    let dir = data_directory(parsed)?;
    check_extensions(parsed)?;
    check_certificates(parsed)?;
    check_addresses(parsed)?;
    check_joining(parsed)?;
    refuse_if(
        !parsed.text("cdc-config").is_empty() && parsed.bool("raft-non-voter"),
        "-cdc-config cannot be used with -raft-non-voter: a read replica streams no changes",
    )?;
    check_export(parsed)?;
    check_discovery(parsed)?;
    check_timings(parsed)?;
    check_counts(parsed)?;
    check_support(parsed)?;
    Ok(dir)
}

fn refuse_if(broken: bool, reason: impl Into<String>) -> Checked {
    if broken {
        Err(Refused::Rule(reason.into()))
    } else {
        Ok(())
    }
}

fn check_reap_timeouts(parsed: &Parsed) -> Checked {
    for name in ["raft-reap-node-timeout", "raft-reap-read-only-node-timeout"] {
        let given = matches!(parsed.given(name), Some(Value::Duration(ns)) if *ns <= 0);
        refuse_if(
            given,
            format!("-{name} must be greater than 0; leave it out to switch reaping off"),
        )?;
    }
    Ok(())
}

fn data_directory(parsed: &Parsed) -> Result<PathBuf, Refused> {
    if let [_, surplus @ ..] = parsed.positional.as_slice()
        && !surplus.is_empty()
    {
        return Err(Refused::Words(surplus.join(" ")));
    }
    let word = parsed.positional.first().map(|word| word.trim()).unwrap_or_default();
    refuse_if(word.is_empty(), "data directory path is required")?;
    std::path::absolute(word).map_err(|error| Refused::Rule(format!("data directory {word}: {error}")))
}

fn check_extensions(parsed: &Parsed) -> Checked {
    for path in parsed.list("extensions-path") {
        refuse_if(
            !Path::new(&path).exists(),
            format!("extension path {path} does not exist"),
        )?;
    }
    Ok(())
}

fn check_certificates(parsed: &Parsed) -> Checked {
    let set = |name: &str| !parsed.text(name).is_empty();
    for (cert, key) in [("http-cert", "http-key"), ("node-cert", "node-key")] {
        refuse_if(
            set(cert) != set(key),
            format!("-{cert} and -{key} must be given together"),
        )?;
    }
    for (name, verify) in [
        ("http-verify-common-name", "http-verify-client"),
        ("node-verify-common-name", "node-verify-client"),
    ] {
        refuse_if(set(name) && !parsed.bool(verify), format!("-{name} needs -{verify}"))?;
    }
    // A user who gives one of these takes the port for protected.
    for (port, names) in [
        ("http", &["ca-cert", "verify-client"][..]),
        ("node", &["ca-cert", "verify-client", "no-verify", "verify-server-name"]),
    ] {
        let is_plain = !set(&format!("{port}-cert"));
        for name in names.iter().map(|name| format!("{port}-{name}")) {
            let is_on = parsed.given(&name).is_some_and(|value| *value != Value::Bool(false));
            refuse_if(
                is_plain && is_on,
                format!("-{name} needs -{port}-cert and -{port}-key: without them there is no TLS"),
            )?;
        }
    }
    Ok(())
}

fn check_addresses(parsed: &Parsed) -> Checked {
    let (http, raft) = (parsed.text("http-addr"), parsed.text("raft-addr"));
    let names = Names::of(parsed);
    refuse_if(
        http == raft,
        format!("-raft-addr and -http-addr must differ, both are {raft}"),
    )?;
    for (name, text) in [("http-addr", &http), ("http-adv-addr", &names.http_advertised)] {
        refuse_if(
            text.starts_with("http"),
            format!("-{name} must be host:port without a scheme, not {text}"),
        )?;
    }
    for (name, text) in [
        ("http-addr", &http),
        ("http-adv-addr", &names.http_advertised),
        ("raft-addr", &raft),
        ("raft-adv-addr", &names.raft_advertised),
    ] {
        let Some((_, port)) = split_address(text) else {
            return Err(Refused::Rule(format!("-{name} must be host:port, not {text}")));
        };
        let numeric = port.parse::<u16>().is_ok();
        refuse_if(
            name.starts_with("raft") && !numeric,
            format!("-{name} must have a port number, not {port}"),
        )?;
    }
    for (name, text) in [
        ("http-adv-addr", &names.http_advertised),
        ("raft-adv-addr", &names.raft_advertised),
    ] {
        let host = split_address(text).map_or("", |(host, _)| host);
        refuse_if(
            is_unspecified(host),
            format!("advertised address {text} cannot be reached by others: set -{name} to one that can"),
        )?;
    }
    refuse_if(
        names.http_advertised == names.raft_advertised,
        format!(
            "advertised HTTP and Raft addresses must differ, both are {}",
            names.raft_advertised
        ),
    )
}

fn check_joining(parsed: &Parsed) -> Checked {
    let expects = parsed.int("bootstrap-expect") > 0;
    refuse_if(
        expects && parsed.bool("raft-non-voter"),
        "-bootstrap-expect cannot be used with -raft-non-voter: a read replica forms no cluster",
    )?;
    let join = parsed.list("join");
    for entry in &join {
        refuse_if(
            entry.trim().starts_with("http://") || entry.trim().starts_with("https://"),
            format!(
                "-join takes inter-node addresses, host:port, and not URLs such as {entry}: the port is that of the other \
                 node's -raft-addr, 4002 by default"
            ),
        )?;
        refuse_if(
            split_lexically(entry).is_none(),
            format!("-join entry \"{entry}\" must be host:port"),
        )?;
    }
    let own = [parsed.text("raft-addr"), Names::of(parsed).raft_advertised];
    let names_itself = join
        .iter()
        .find(|entry| own.iter().any(|address| address == entry.trim()));
    if let (Some(entry), false) = (names_itself, expects) {
        return Err(Refused::Rule(format!(
            "-join names this node itself ({entry}): a node cannot join itself"
        )));
    }
    refuse_if(
        !join.is_empty() && !expects && !parsed.text("auto-restore").is_empty(),
        "-join cannot be used with -auto-restore: a joining node gets its data from the cluster",
    )?;
    refuse_if(
        !join.is_empty() && !parsed.text("disco-mode").is_empty(),
        "-join cannot be used with -disco-mode: choose one way to find the cluster",
    )
}

fn check_export(parsed: &Parsed) -> Checked {
    let set = |name: &str| !parsed.text(name).is_empty();
    refuse_if(
        set("otlp-cert") != set("otlp-key"),
        "-otlp-cert and -otlp-key must be given together",
    )?;
    let endpoint = parsed.text("otlp-endpoint");
    let insecure = parsed.bool("otlp-insecure");
    let secure = parsed.bool("otlp-no-verify") || set("otlp-ca-cert") || set("otlp-cert");
    refuse_if(
        endpoint.is_empty() && (insecure || secure),
        "OTLP TLS flags need -otlp-endpoint",
    )?;
    let is_address = endpoint.is_empty() || (!endpoint.contains("://") && split_address(&endpoint).is_some());
    refuse_if(
        !is_address,
        format!("-otlp-endpoint must be host:port without a scheme, not {endpoint}"),
    )?;
    let interval_ok = parsed.ns("otlp-interval") > 0 && parsed.ns("otlp-metrics-interval") > 0;
    refuse_if(!interval_ok, "-otlp-interval must be greater than 0")?;
    refuse_if(
        insecure && secure,
        "-otlp-insecure cannot be used with other OTLP TLS flags",
    )
}

fn check_discovery(parsed: &Parsed) -> Checked {
    let mode = parsed.text("disco-mode");
    let expects = parsed.int("bootstrap-expect") > 0;
    match mode.as_str() {
        "" => Ok(()),
        "consul-kv" | "etcd-kv" => refuse_if(
            expects,
            format!("-bootstrap-expect cannot be used with -disco-mode {mode}"),
        ),
        "dns" | "dns-srv" => refuse_if(
            !expects && !parsed.bool("raft-non-voter"),
            format!("-disco-mode {mode} needs -bootstrap-expect"),
        ),
        _ => Err(Refused::Rule(format!(
            "-disco-mode must be consul-kv, etcd-kv, dns or dns-srv, not {mode}"
        ))),
    }
}

/// Checks the timings of consensus. Zero is always allowed.
fn check_timings(parsed: &Parsed) -> Checked {
    for (name, least_ms) in [
        ("raft-heartbeat-timeout", 5),
        ("raft-election-timeout", 5),
        ("raft-leader-lease-timeout", 5),
        ("raft-commit-timeout", 1),
        ("raft-snap-int", 5),
    ] {
        let ns = parsed.ns(name);
        refuse_if(
            ns != 0 && ns < least_ms * MILLISECOND,
            format!("-{name} must be at least {least_ms}ms"),
        )?;
    }
    let (heartbeat, election) = (parsed.ns("raft-heartbeat-timeout"), parsed.ns("raft-election-timeout"));
    let lease = parsed.ns("raft-leader-lease-timeout");
    refuse_if(
        heartbeat != 0 && lease > heartbeat,
        format!(
            "-raft-leader-lease-timeout ({}) must be at most -raft-heartbeat-timeout ({})",
            duration::text_ns(lease),
            duration::text_ns(heartbeat)
        ),
    )?;
    refuse_if(
        election != 0 && election < heartbeat,
        format!(
            "-raft-election-timeout ({}) must be at least -raft-heartbeat-timeout ({})",
            duration::text_ns(election),
            duration::text_ns(heartbeat)
        ),
    )
}

fn check_counts(parsed: &Parsed) -> Checked {
    for name in [
        "raft-apply-timeout",
        "cluster-connect-timeout",
        "db-read-age-max",
        "db-write-timeout-max",
        "idempotency-age-max",
        "http-stall-timeout",
    ] {
        refuse_if(parsed.ns(name) <= 0, format!("-{name} must be greater than 0"))?;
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
        "txn-turn-idle-timeout",
        "txn-turn-timeout",
        "txn-write-wait",
    ] {
        refuse_if(parsed.ns(name) < 0, format!("-{name} must not be negative"))?;
    }
    refuse_if(
        parsed.ns("txn-idle-timeout") <= 0,
        "-txn-idle-timeout must be greater than 0",
    )?;
    for name in ["http-max-reads", "txn-max-open"] {
        refuse_if(parsed.int(name) < 1, format!("-{name} must be greater than 0"))?;
    }
    refuse_if(
        parsed.uint("http-max-body") == 0,
        "-http-max-body must be greater than 0",
    )?;
    for name in ["write-queue-capacity", "write-queue-batch-size"] {
        let allowed = 1..=QUEUE_MAX;
        refuse_if(
            !allowed.contains(&parsed.int(name)),
            format!("-{name} must be from 1 to {QUEUE_MAX}"),
        )?;
    }
    for name in ["join-attempts", "db-max-ro-conns"] {
        refuse_if(parsed.int(name) < 0, format!("-{name} must not be negative"))?;
    }
    Ok(())
}

/// Refuses flags of features that are still to come, unless their value leaves the feature off.
fn check_support(parsed: &Parsed) -> Checked {
    for flag in TABLE {
        let Support::Later(feature) = flag.support else {
            continue;
        };
        let on = parsed.given(flag.name).is_some_and(|value| !leaves_off(flag, value));
        refuse_if(
            on,
            format!("-{} is not supported yet: {feature} is still to come", flag.name),
        )?;
    }
    Ok(())
}

/// Returns whether a feature stays off with this value: the default, zero or empty.
fn leaves_off(flag: &Flag, value: &Value) -> bool {
    let nothing = match value {
        Value::Bool(value) => !value,
        Value::Text(text) => text.is_empty(),
        Value::Int(0) | Value::Uint(0) | Value::Duration(0) => true,
        Value::Int(_) | Value::Uint(_) | Value::Duration(_) => false,
    };
    nothing || *value == default_of(flag)
}

/// Splits `host:port` as Go does, and removes brackets from the host. Returns `None` if the text is something else.
///
/// The host may be empty, an IPv6 address needs brackets, the port may be any text without a colon.
pub fn split_address(text: &str) -> Option<(&str, &str)> {
    let (host, port) = text.rsplit_once(':')?;
    if let Some(inner) = host.strip_prefix('[') {
        let inner = inner.strip_suffix(']')?;
        return (!inner.contains(['[', ']'])).then_some((inner, port));
    }
    (!host.contains([':', '[', ']'])).then_some((host, port))
}

/// Splits a text at its last colon, also if it is no address: `http://nonsense` is host `http`, port `//nonsense`.
fn split_lexically(text: &str) -> Option<(&str, &str)> {
    let text = text.trim();
    text.rsplit_once(':')
        .filter(|(host, port)| !host.is_empty() && !port.is_empty())
}

/// Returns whether `host` is `0.0.0.0` or `::`, at which no other machine can reach this one.
fn is_unspecified(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
}
