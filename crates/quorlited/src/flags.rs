//! The server's command-line flags: the flag table, the parser and the help text.
//!
//! The parser follows the syntax of Go's `flag` package, so that scripts written for rqlite keep working. For example,
//! `-node-id n1`, `--node-id n1` and `-node-id=n1` are equivalent, and the first positional argument ends flag parsing.
//!
//! This module knows only the name, type and default of each flag. [`crate::config`] validates combinations of flags.
//! `docs/reference/configuration.md` is generated from [`ALL_FLAGS`].
//!
//! ```text
//!  arguments ──parse──► ParsedArgs: flag values, positional arguments ──► Config
//!      └──────────────► FlagError: a help request or a usage error
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;

use common::duration;
use store::node::is_data_directory;

use self::FlagType::{Bool, Duration, Int, Text, Uint};

#[cfg(test)]
mod tests;

/// A flag's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlagValue {
    /// See [`FlagType::Bool`].
    Bool(bool),
    /// See [`FlagType::Text`].
    Text(String),
    /// See [`FlagType::Int`].
    Int(i64),
    /// See [`FlagType::Uint`].
    Uint(u64),
    /// A duration in nanoseconds; see [`FlagType::Duration`].
    Duration(i64),
}

impl FlagValue {
    /// Returns whether the value is false, zero or empty, which Go calls the zero value of its type.
    pub fn is_zero(&self) -> bool {
        match self {
            Self::Text(text) => text.is_empty(),
            value => matches!(
                value,
                Self::Bool(false) | Self::Int(0) | Self::Uint(0) | Self::Duration(0)
            ),
        }
    }
}

/// A parsed command line.
#[derive(Clone, Debug, Default)]
pub struct ParsedArgs {
    values: BTreeMap<&'static str, FlagValue>,
    /// The first argument that is not a flag, and all arguments after it.
    pub positional: Vec<String>,
}

/// The reason why parsing stopped before the end of the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FlagError {
    /// `-h` was given. The caller prints [`SHORT_HELP`] and exits with status 0.
    ShortHelp,
    /// `-help` was given. The caller prints the full help text and exits with status 0.
    Help,
    /// An invalid flag or value (exit status 2). The first line of the message matches the text of Go's `flag` package,
    /// because scripts written for rqlite depend on that text. An optional second line gives a hint.
    Usage(String),
}

/// Parses the arguments after the program name from left to right, stopping at the first invalid flag or help request.
pub fn parse<I: IntoIterator<Item = String>>(args: I) -> Result<ParsedArgs, FlagError> {
    let mut args = args.into_iter();
    let mut parsed = ParsedArgs::default();
    while let Some(arg) = args.next() {
        if arg == "--" {
            break;
        }
        let Some(body) = arg.strip_prefix('-').filter(|body| !body.is_empty()) else {
            parsed.positional.push(arg);
            break;
        };
        let body = body.strip_prefix('-').unwrap_or(body);
        if body.is_empty() || body.starts_with(['-', '=']) {
            return Err(FlagError::Usage(format!("bad flag syntax: {arg}")));
        }
        let (name, attached) = match body.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (body, None),
        };
        let flag = find_flag(name)?;
        let value = match (flag.kind, attached) {
            (_, Some(value)) => value,
            // A boolean flag never consumes the next argument. For example, in `-fk false`, the word `false` is a
            // positional argument.
            (FlagType::Bool, None) => "true".to_owned(),
            (FlagType::Text | FlagType::Int | FlagType::Uint | FlagType::Duration, None) => args
                .next()
                .ok_or_else(|| FlagError::Usage(format!("flag needs an argument: -{name}")))?,
        };
        parsed.values.insert(flag.name, parse_value(flag, &value)?);
    }
    parsed.positional.extend(args);
    Ok(parsed)
}

impl ParsedArgs {
    /// Resets a flag to its default.
    pub(crate) fn unset(&mut self, name: &str) {
        self.values.remove(name);
    }

    /// Returns the flag's value if the flag was set on the command line. A flag set to an empty string counts as not
    /// set.
    pub fn explicit_value(&self, name: &str) -> Option<&FlagValue> {
        self.values
            .get(name)
            .filter(|value| **value != FlagValue::Text(String::new()))
    }

    /// Returns the value of a string flag, or its default. Like the other typed getters, panics if `name` is not in
    /// [`ALL_FLAGS`] or has a different type.
    pub fn text(&self, name: &str) -> String {
        match self.value(name) {
            FlagValue::Text(text) => text,
            other => unreachable!("-{name} is not a string flag: {other:?}"),
        }
    }

    /// Returns the value of a boolean flag.
    pub fn bool(&self, name: &str) -> bool {
        match self.value(name) {
            FlagValue::Bool(value) => value,
            other => unreachable!("-{name} is not a boolean flag: {other:?}"),
        }
    }

    /// Returns the value of a signed integer flag.
    pub fn int(&self, name: &str) -> i64 {
        match self.value(name) {
            FlagValue::Int(value) => value,
            other => unreachable!("-{name} is not a signed integer flag: {other:?}"),
        }
    }

    /// Returns the value of an unsigned integer flag.
    pub fn uint(&self, name: &str) -> u64 {
        match self.value(name) {
            FlagValue::Uint(value) => value,
            other => unreachable!("-{name} is not an unsigned integer flag: {other:?}"),
        }
    }

    /// Returns the value of a duration flag in nanoseconds.
    pub fn duration_ns(&self, name: &str) -> i64 {
        match self.value(name) {
            FlagValue::Duration(value) => value,
            other => unreachable!("-{name} is not a duration flag: {other:?}"),
        }
    }

    /// Returns the value of a duration flag. A negative value becomes zero.
    pub fn duration(&self, name: &str) -> std::time::Duration {
        duration::from_ns(self.duration_ns(name))
    }

    /// Splits the value of a comma-separated flag into its entries, without trimming them. An empty value has no
    /// entries.
    pub fn list(&self, name: &str) -> Vec<String> {
        let text = self.text(name);
        if text.is_empty() {
            return Vec::new();
        }
        text.split(',').map(str::to_owned).collect()
    }

    fn value(&self, name: &str) -> FlagValue {
        if let Some(value) = self.explicit_value(name) {
            return value.clone();
        }
        match Flag::from_name(name) {
            // Port 0 makes the operating system choose a free port.
            _ if matches!(name, "http-addr" | "raft-addr") && self.bool("ephemeral") => {
                FlagValue::Text("127.0.0.1:0".to_owned())
            }
            Some(flag) => default_value(flag),
            None => unreachable!("-{name} is not in the flag table"),
        }
    }
}

/// Returns the parsed default value of a flag.
pub fn default_value(flag: &Flag) -> FlagValue {
    match parse_value(flag, flag.default) {
        Ok(value) => value,
        Err(error) => unreachable!("invalid default for -{}: {error:?}", flag.name),
    }
}

fn find_flag(name: &str) -> Result<&'static Flag, FlagError> {
    match Flag::from_name(name) {
        Some(flag) => Ok(flag),
        None if name == "h" => Err(FlagError::ShortHelp),
        None if name == "help" => Err(FlagError::Help),
        None => {
            let names = || ALL_FLAGS.iter().map(|flag| flag.name);
            let closest = names()
                .find(|known| has_same_words(known, name))
                .or_else(|| common::closest_match(name, names()));
            let suggestion = closest.map_or(String::new(), |flag| format!("\nDid you mean -{flag}?"));
            Err(FlagError::Usage(format!(
                "flag provided but not defined: -{name}{suggestion}"
            )))
        }
    }
}

/// Returns whether two flag names differ only in their word order or unit, e.g. `max-http-body` and
/// `http-body-bytes-max`. The edit distance between such names is too large for a suggestion.
fn has_same_words(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|name| BTreeSet::from_iter(name.split('-').filter(|word| *word != "bytes")));
    one == other
}

fn parse_value(flag: &Flag, text: &str) -> Result<FlagValue, FlagError> {
    let name = flag.name;
    let invalid = |reason| FlagError::Usage(format!("invalid value \"{text}\" for flag -{name}: {reason}"));
    match flag.kind {
        FlagType::Text => Ok(FlagValue::Text(text.to_owned())),
        FlagType::Bool => match text {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(FlagValue::Bool(true)),
            "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(FlagValue::Bool(false)),
            _ => Err(FlagError::Usage(format!(
                "invalid boolean value \"{text}\" for -{name}: parse error"
            ))),
        },
        FlagType::Int => parse_signed(text).map(FlagValue::Int).map_err(invalid),
        FlagType::Uint if SIZE_FLAGS.contains(&name) => parse_size(text).map(FlagValue::Uint).map_err(invalid),
        FlagType::Uint => parse_unsigned(text).map(FlagValue::Uint).map_err(invalid),
        FlagType::Duration => duration::parse_ns(text)
            .map(FlagValue::Duration)
            .ok_or_else(|| invalid("parse error\nA duration requires a unit, e.g. 10s, 500ms or 1h30m.")),
    }
}

/// The messages that Go's `strconv` package uses for invalid numbers.
const PARSE_ERROR: &str = "parse error";
const RANGE_ERROR: &str = "value out of range";

/// The flags whose value is a number of bytes, which may have a unit.
const SIZE_FLAGS: [&str; 8] = [
    "changes-bytes-max",
    "disk-budget",
    "disk-watermark",
    "http-body-bytes-max",
    "http-result-bytes-max",
    "idempotency-bytes-max",
    "memory-limit",
    "raft-snap-wal-size",
];

/// Parses a number of bytes, or a size such as `512MB`. As in PostgreSQL, the units are powers of 1024.
fn parse_size(text: &str) -> Result<u64, &'static str> {
    const INVALID_SIZE: &str = "parse error\nGive a number of bytes, or a whole number with a unit, e.g. 512MB or 2GB.";
    match parse_unsigned(text) {
        Err(PARSE_ERROR) => {}
        result => return result,
    }
    let (digits, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let shift = match unit.to_ascii_lowercase().as_str() {
        "b" => 0,
        "k" | "kb" | "kib" => 10,
        "m" | "mb" | "mib" => 20,
        "g" | "gb" | "gib" => 30,
        "t" | "tb" | "tib" => 40,
        _ => return Err(INVALID_SIZE),
    };
    let count: u64 = digits.parse().map_err(|_| INVALID_SIZE)?;
    count.checked_mul(1 << shift).ok_or(RANGE_ERROR)
}

fn parse_signed(text: &str) -> Result<i64, &'static str> {
    let (negative, body) = match text.strip_prefix('-') {
        Some(body) => (true, body),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let magnitude = parse_unsigned(body)?;
    let value = if negative {
        0i64.checked_sub_unsigned(magnitude)
    } else {
        i64::try_from(magnitude).ok()
    };
    value.ok_or(RANGE_ERROR)
}

/// Parses a decimal number, or a number with the prefix `0x`, `0o`, `0b` or `0` (octal, as in Go). Underscores are
/// allowed between digits and after the prefix.
fn parse_unsigned(text: &str) -> Result<u64, &'static str> {
    let (radix, digits) = match text.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &text[2..]),
        [b'0', b'o' | b'O', ..] => (8, &text[2..]),
        [b'0', b'b' | b'B', ..] => (2, &text[2..]),
        [b'0', _, ..] => (8, &text[1..]),
        _ => (10, text),
    };
    let body = if radix == 10 {
        digits
    } else {
        digits.strip_prefix('_').unwrap_or(digits)
    };
    if body
        .split('_')
        .any(|run| run.is_empty() || !run.chars().all(|c| c.is_digit(radix)))
    {
        return Err(PARSE_ERROR);
    }
    u64::from_str_radix(&body.replace('_', ""), radix).map_err(|_| RANGE_ERROR)
}

/// The definition of a command-line flag.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// The name, without the leading dash.
    pub name: &'static str,
    /// The type of the flag's value.
    pub kind: FlagType,
    /// The default value, in command-line syntax.
    pub default: &'static str,
    /// The description shown in `--help` and in the configuration reference.
    pub help: &'static str,
    /// Whether this release implements the flag.
    pub support: FlagSupport,
}

/// The type of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlagType {
    /// A boolean: `-x`, `-x=true` or `-x=0`.
    Bool,
    /// A string.
    Text,
    /// A signed 64-bit integer.
    Int,
    /// An unsigned 64-bit integer.
    Uint,
    /// A duration in Go's syntax, e.g. `1h30m`.
    Duration,
}

impl FlagType {
    /// Returns the placeholder for the flag's value in the help text. It is empty for a flag that needs no value.
    pub fn value_name(self) -> &'static str {
        match self {
            Bool => "",
            Text => "string",
            Int => "int",
            Uint => "uint",
            Duration => "duration",
        }
    }
}

/// Whether this release implements a flag. Some flags exist only for compatibility with rqlite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlagSupport {
    /// The flag is implemented.
    Supported,
    /// The flag is accepted and validated but has no effect, for the given reason. Setting the flag logs a warning at
    /// startup.
    Ignored(&'static str),
    /// The flag enables a feature that is not implemented, and the string names that feature. Startup fails unless the
    /// flag's value is the default, false, zero or empty.
    Unsupported(&'static str),
}

const PROFILING_UNSUPPORTED: FlagSupport = FlagSupport::Unsupported("profiling");

/// Defines a flag that this release implements.
const fn supported_flag(name: &'static str, kind: FlagType, default: &'static str, help: &'static str) -> Flag {
    flag_with_support(name, kind, default, help, FlagSupport::Supported)
}

/// Defines a flag with an explicit support level.
const fn flag_with_support(
    name: &'static str,
    kind: FlagType,
    default: &'static str,
    help: &'static str,
    support: FlagSupport,
) -> Flag {
    Flag {
        name,
        kind,
        default,
        help,
        support,
    }
}

/// The sections of the help text. Each pair contains the name of the section's first flag and the section's heading.
pub const HELP_SECTIONS: &[(&str, &str)] = &[
    ("version", "Node, HTTP API and security"),
    ("raft-addr", "Cluster"),
    ("raft-log-level", "Consensus and database"),
    ("auto-backup", "Backups, change data capture and observability"),
];

/// All flags, in the order of the help text.
#[rustfmt::skip]
pub const ALL_FLAGS: &[Flag] = &[
    // General, HTTP and security.
    supported_flag("version", Bool, "false", "print the version and exit"),
    supported_flag("ephemeral", Bool, "false", "run a throwaway node for tests: use a temporary data directory and free ports, print the URL when the node is \
         ready, and delete all data on SIGTERM or SIGINT (see docs/guides/testing.md)"),
    supported_flag("node-id", Text, "", "unique, permanent ID of this node; defaults to the advertised Raft address"),
    supported_flag("cluster-name", Text, "", "name of the cluster, which the console and the shell display; visible without authentication"),
    supported_flag("http-addr", Text, "localhost:4001", "HTTP API bind address"),
    supported_flag("http-adv-addr", Text, "", "HTTP API address that this node advertises to clients and other nodes; defaults to -http-addr"),
    supported_flag("http-allow-origin", Text, "", "comma-separated origins allowed to use the API from a browser (CORS), e.g. https://app.example, or * for \
         any origin (unsafe); the host names of these origins are also accepted in the Host header, e.g. from a \
         reverse proxy"),
    supported_flag("auth", Text, "", "path to the JSON file of users and permissions; if not set, authentication is disabled and every request \
         is allowed"),
    supported_flag("http-cert", Text, "", "path to the TLS certificate for the HTTP API; enables HTTPS; the certificate is reloaded when the file \
         changes"),
    supported_flag("http-key", Text, "", "path to the private key for -http-cert"),
    supported_flag("http-ca-cert", Text, "", "path to the CA certificates used to verify HTTP client certificates; defaults to the system trust store"),
    supported_flag("http-verify-client", Bool, "false", "require HTTP clients to present a valid certificate (mutual TLS); requires -http-ca-cert or -http-verify-common-name"),
    supported_flag("http-verify-common-name", Text, "", "common name (CN) that HTTP client certificates must have; requires -http-verify-client"),
    supported_flag("node-cert", Text, "", "path to this node's TLS certificate; enables TLS between nodes; the certificate is reloaded when the file \
         changes"),
    supported_flag("node-key", Text, "", "path to the private key for -node-cert"),
    supported_flag("node-ca-cert", Text, "", "path to the CA certificates used to verify other nodes' certificates; defaults to the system trust store"),
    supported_flag("node-no-verify", Bool, "false", "skip certificate verification when connecting to other nodes (insecure)"),
    supported_flag("node-verify-client", Bool, "false", "require connecting nodes to present a valid certificate (mutual TLS)"),
    supported_flag("node-verify-server-name", Text, "", "host name that other nodes' certificates must be valid for; defaults to the host that this node connects to"),
    supported_flag("node-verify-common-name", Text, "", "common name (CN) that the certificates of connecting nodes must have; requires -node-verify-client"),
    supported_flag("audit-log", Text, "", "path to the audit log, which records one line per administrative action; disabled if not set"),
    supported_flag("atomic-requests", Bool, "true", "run all statements of a write request in one transaction, unless the request sets atomic=false"),
    supported_flag("default-read-level", Text, "", "consistency level (none, weak, linearizable, strong or auto) of the reads and read-only transactions that this \
         node receives without a level; if not set, weak for queries in the HTTP API, and otherwise linearizable"),
    supported_flag("http-body-bytes-max", Uint, "134217728", "maximum size of a request body in bytes; does not apply to loading a SQLite file or SQL dump"),
    supported_flag("http-result-bytes-max", Uint, "0", "maximum size of a query result in bytes; 0 means unlimited"),
    supported_flag("http-reads-max", Int, "1024", "maximum number of running and waiting reads; additional reads are rejected with status 503"),
    supported_flag("http-stall-timeout", Duration, "30s", "disconnect a client that makes no progress for this long while sending its request or receiving the response"),
    supported_flag("slow-query-threshold", Duration, "0s", "log statements that run for at least this long; 0 disables the slow query log"),
    supported_flag("query-log", Text, "", "log statements with their parameter values: stderr for every statement, or the path to a JSON file with \
         min_duration and no_expanded_sql (see docs/operations/monitoring.md)"),
    supported_flag("drain-timeout", Duration, "5s", "maximum time to wait for open transactions, in-flight requests and queued writes during graceful shutdown"),
    supported_flag("stop-delay", Duration, "1s", "time to keep serving requests after SIGTERM while /readyz returns 503, so that load balancers can stop \
         routing to this node"),
    flag_with_support("http-pprof", Bool, "false", "serve Go profiles at /debug/pprof", FlagSupport::Ignored("Quorlite has no Go runtime; use perf to profile this process")),
    // Clustering.
    supported_flag("raft-addr", Text, "localhost:4002", "bind address for Raft and all other traffic between nodes"),
    supported_flag("raft-adv-addr", Text, "", "Raft address that this node advertises to other nodes; defaults to -raft-addr"),
    supported_flag("join", Text, "", "comma-separated Raft addresses (host:port) of the nodes to contact when joining or bootstrapping a cluster"),
    supported_flag("join-attempts", Int, "5", "number of attempts to join the cluster before a new node exits; each attempt tries every -join address"),
    supported_flag("join-interval", Duration, "3s", "delay between join attempts"),
    supported_flag("cluster-secret-file", Text, "", "path to a file with a pre-shared secret that a node must have in order to join the cluster; separate from \
         the internal secret that every cluster generates"),
    supported_flag("join-as", Text, "", "user from the -auth file whose credentials this node uses to join and leave the cluster"),
    supported_flag("bootstrap-expect", Int, "0", "number of nodes that must find each other before they bootstrap a new cluster together; 0 disables waiting \
         for other nodes"),
    supported_flag("bootstrap-expect-timeout", Duration, "120s", "exit if this node has not bootstrapped or joined a cluster within this time"),
    supported_flag("disco-mode", Text, "", "node discovery method: consul-kv, etcd-kv, dns or dns-srv; disabled if not set"),
    supported_flag("disco-key", Text, "rqlite", "key prefix for discovery in Consul or etcd; use a different prefix for each cluster"),
    supported_flag("disco-config", Text, "", "discovery configuration, as inline JSON or the path to a JSON file"),
    supported_flag("raft-non-voter", Bool, "false", "run as a read replica, which receives all writes but does not vote or become the leader"),
    supported_flag("raft-remove-shutdown", Bool, "false", "stop Raft on this node if the node is removed from the cluster while it is the leader; the process keeps \
         running"),
    supported_flag("raft-cluster-remove-shutdown", Bool, "false", "remove this node from the cluster during graceful shutdown"),
    supported_flag("raft-shutdown-stepdown", Bool, "true", "transfer leadership to another voter during graceful shutdown"),
    supported_flag("raft-reap-node-timeout", Duration, "0s", "automatically remove a voter that has been unreachable for this long; disabled if not set"),
    supported_flag("raft-reap-read-only-node-timeout", Duration, "0s", "automatically remove a read replica that has been unreachable for this long; disabled if not set"),
    supported_flag("cluster-connect-timeout", Duration, "30s", "timeout for connecting to another node"),
    flag_with_support("node-max-request-size", Int, "1073741824", "maximum size of a request from another node; negative means unlimited", FlagSupport::Ignored("loads of any size are streamed between nodes")),
    // Raft and database tuning.
    supported_flag("raft-log-level", Text, "WARN", "log level: ERROR, WARN, INFO or DEBUG; informational messages such as leader changes are logged at every \
         level except ERROR"),
    supported_flag("raft-heartbeat-timeout", Duration, "0s", "leader failure timeout: a follower starts an election if it receives no heartbeat for 1.5 to 2 times this \
         duration, plus the round-trip time; the other timeouts between nodes scale with it; 0 means 500ms"),
    flag_with_support("raft-election-timeout", Duration, "0s", "election timeout for candidates; must be at least -raft-heartbeat-timeout", FlagSupport::Ignored("candidates use the same timeout as followers; set -raft-heartbeat-timeout instead")),
    supported_flag("raft-commit-timeout", Duration, "0s", "interval between the leader's heartbeats, at most half of -raft-heartbeat-timeout; 0 means a quarter of \
         -raft-heartbeat-timeout if that is set, and otherwise 100ms"),
    supported_flag("raft-leader-priority", Int, "0", "preference for this node as the leader; a voter that has been healthy for a minute takes over from a leader \
         with a lower priority; may be negative"),
    flag_with_support("raft-leader-lease-timeout", Duration, "0s", "leader lease duration; must be at most -raft-heartbeat-timeout", FlagSupport::Ignored("the leader lease is derived from -raft-heartbeat-timeout")),
    supported_flag("raft-apply-timeout", Duration, "10s", "maximum time that a write waits to be appended to the Raft log"),
    supported_flag("raft-snap", Uint, "8192", "number of new Raft log entries that triggers a snapshot and log compaction; setting it also stops the node from \
         retaining additional entries for members that are offline"),
    supported_flag("raft-snap-wal-size", Uint, "4194304", "size of the SQLite WAL in bytes that triggers a checkpoint (four times as much on a busy leader); 0 means 8 MiB"),
    flag_with_support("raft-snap-int", Duration, "5s", "interval between checks of the snapshot thresholds; must be 0 or at least 5ms", FlagSupport::Ignored("the snapshot and checkpoint thresholds are checked after every batch of entries")),
    supported_flag("compress-snap-transport", Bool, "false", "compress the database snapshots that this node sends to other nodes"),
    supported_flag("fk", Bool, "false", "enforce foreign key constraints; applies when this node creates a cluster, or when you add \
         the flag on a single node (otherwise use quorlite settings)"),
    supported_flag("disk-watermark", Uint, "67108864", "minimum free disk space in bytes; writes that grow the database are rejected when less is available"),
    supported_flag("disk-budget", Uint, "0", "maximum disk space in bytes for the WAL, log entries and temporary files that transfers, backups and reads \
         retain; they never use more than half of the free space above -disk-watermark; 0 means no other limit"),
    supported_flag("content-hash-interval", Duration, "24h0m0s", "interval between consistency checks, in which all nodes verify their databases and compare content hashes; \
         0 disables scheduled checks"),
    supported_flag("db-read-age-max", Duration, "1m0s", "maximum duration of a read; longer reads are canceled so that they do not block WAL checkpoints"),
    supported_flag("db-write-timeout", Duration, "1m0s", "default limit on the execution time of a write request; does not apply to loads or to a single statement such as CREATE INDEX, ALTER, DROP or VACUUM; 0 means no limit"),
    supported_flag("db-write-timeout-max", Duration, "0s", "upper limit on the execution time of every write request except VACUUM and loads, even if the request sets \
         a higher db_timeout; 0 means no limit"),
    supported_flag("idempotency-age-max", Duration, "24h0m0s", "retention period for idempotency keys"),
    supported_flag("idempotency-bytes-max", Uint, "268435456", "maximum size in bytes of the idempotency keys and responses stored in the database; the oldest keys are \
         removed first"),
    supported_flag("txn-idle-timeout", Duration, "10m0s", "abort an interactive transaction that receives no request for this long"),
    supported_flag("txn-open-max", Int, "256", "maximum number of open interactive transactions on this node; an additional transaction aborts one that \
         has been idle for 10 seconds, or is rejected with status 503"),
    supported_flag("txn-lock-idle-timeout", Duration, "5s", "maximum time that an idle interactive transaction keeps the write lock while other writers are \
         waiting for the lock"),
    supported_flag("txn-lock-timeout", Duration, "30s", "maximum total time that an interactive transaction keeps the write lock while other writers are \
         waiting for the lock"),
    supported_flag("db-max-ro-conns", Int, "256", "maximum number of concurrent read-only SQLite connections; 0 means unlimited"),
    supported_flag("auto-vacuum-int", Duration, "0s", "interval at which the leader runs VACUUM on all nodes; 0 disables automatic VACUUM"),
    supported_flag("auto-optimize-int", Duration, "0s", "interval at which the leader runs ANALYZE on the tables whose planner statistics are outdated, like POST /db/optimize; \
         0 disables it"),
    supported_flag("extensions", Text, "", "comma-separated built-in SQLite extensions to load: uuid, vec (see docs/guides/extensions.md)"),
    supported_flag("extensions-path", Text, "", "comma-separated paths of SQLite extensions to load; each path is a shared library, or a directory, .zip or \
         .tar.gz archive of shared libraries (see docs/guides/extensions.md)"),
    supported_flag("write-queue-capacity", Int, "1024", "maximum number of requests that can wait in the write queue (/db/execute?queue)"),
    supported_flag("write-queue-batch-size", Int, "128", "maximum number of queued write requests that are combined into one batch"),
    supported_flag("write-queue-timeout", Duration, "50ms", "maximum time to wait for more queued writes before a partial batch is submitted"),
    supported_flag("write-queue-tx", Bool, "false", "run each batch of queued writes in one transaction"),
    flag_with_support("write-queue-retry", Int, "1", "number of retries of a failed batch of queued writes", FlagSupport::Ignored("a batch is retried until it succeeds, and is never applied twice")),
    // Data protection, streaming, observability.
    supported_flag("auto-backup", Text, "", "path to the configuration file for automatic backups and log archiving (see \
         docs/operations/backup-and-restore.md)"),
    supported_flag("auto-restore", Text, "", "path to a configuration file that specifies the backup to restore when a new node first starts"),
    supported_flag("cdc-config", Text, "", "destination for change data capture (CDC): a webhook URL, stdout, or the path to a configuration file (see \
         docs/guides/change-data-capture.md)"),
    flag_with_support("cdc-as", Text, "", "user whose credentials accompany the CDC high-water mark", FlagSupport::Ignored("the members of a cluster authenticate each other with the cluster secret")),
    supported_flag("changes-age-max", Duration, "24h0m0s", "retention period for row changes in the change feed (/db/changes); changes that CDC has not yet delivered \
         are kept longer"),
    supported_flag("changes-bytes-max", Uint, "1073741824", "maximum disk space in bytes for captured row changes; the oldest changes are deleted first, but changes \
         that CDC has not yet delivered are deleted only if you set this flag; 0 means unlimited"),
    supported_flag("otlp-endpoint", Text, "", "address (host:port) of an OpenTelemetry Collector to export metrics to over gRPC; disabled if not set"),
    supported_flag("otlp-metrics-interval", Duration, "30s", "interval between OTLP metric exports"),
    supported_flag("otlp-interval", Duration, "30s", "alias for -otlp-metrics-interval"),
    supported_flag("otlp-insecure", Bool, "false", "connect to the OpenTelemetry Collector without TLS"),
    supported_flag("otlp-no-verify", Bool, "false", "skip verification of the OpenTelemetry Collector's certificate (insecure)"),
    supported_flag("otlp-ca-cert", Text, "", "path to the CA certificates used to verify the OpenTelemetry Collector; defaults to the system trust store"),
    supported_flag("otlp-cert", Text, "", "path to the client certificate for the OpenTelemetry Collector"),
    supported_flag("otlp-key", Text, "", "path to the private key for -otlp-cert"),
    flag_with_support("cpu-profile", Text, "", "path to write a CPU profile to", PROFILING_UNSUPPORTED),
    flag_with_support("mem-profile", Text, "", "path to write a memory profile to", PROFILING_UNSUPPORTED),
    supported_flag("memory-limit", Uint, "0", "maximum memory in bytes that this node may use; 0 uses the cgroup limit or the machine's memory, whichever \
         is lower"),
    flag_with_support("trace-profile", Text, "", "path to write an execution trace to", PROFILING_UNSUPPORTED),
];

impl Flag {
    /// Looks up a flag by name.
    pub fn from_name(name: &str) -> Option<&'static Flag> {
        ALL_FLAGS.iter().find(|flag| flag.name == name)
    }
}

/// The start of the help text: what the program does, its subcommands, and examples.
pub const HELP_INTRO: &str = "\
quorlited is the Quorlite server. It replicates a SQLite database across a cluster and serves it over HTTP.
The commands of quorlited act on files. To act on a running cluster, use quorlite.

Usage: quorlited [flags] <data directory>
       quorlited <command> [--help]

Set up a cluster:
  setup DIR HOST... [--replica HOST]   generate the certificates, users and settings of a secure cluster
  user add|list|remove|rotate PATH     manage the users in a users file or a setup directory
  cert DIR HOST...                     generate only TLS certificates

Prepare backups:
  backup key FILE                      generate a key for encrypted backups
  backup check FILE [DIR]              test an -auto-backup or -auto-restore configuration

Check and recover data:
  check DIR                            check a stopped node's files for corruption
  recover --single-node DIR            recover from quorum loss with this node as the only member
  restore --from FILE [--at TIME] DIR  restore a backup or a point in time into a new data directory

Install:
  generate man|bash|zsh|fish [DIR]     write the man pages, or print a tab completion script

If the data directory has the same name as a subcommand, write it as a path, e.g. ./check.

Examples:
  quorlited data                                     start a single node on http://localhost:4001
  quorlited -ephemeral                               start a throwaway node for tests, and print its URL
  quorlited -node-id n2 -http-addr host2:4001 -raft-addr host2:4002 -join host1:4002 data
                                                     add a node to the cluster that host1 belongs to
";

/// The output of `-h`, which fits on a screen of 80 by 24 characters.
pub const SHORT_HELP: &str = "\
quorlited is the Quorlite server. It replicates SQLite across a cluster.
Its commands act on files. To act on a running cluster, use quorlite.

Usage: quorlited [flags] <data directory>
       quorlited setup|user|cert|backup|check|recover|restore|generate ...

Examples:
  quorlited data          start a single node on http://localhost:4001
  quorlited -ephemeral    start a throwaway node for tests, and print its URL

Common flags:
  -node-id ID             unique name of this node
  -http-addr HOST:PORT    address for clients (default: localhost:4001)
  -raft-addr HOST:PORT    address for other nodes (default: localhost:4002)
  -join HOST:PORT,...     Raft addresses of the cluster to join
  -bootstrap-expect N     number of voters that form a new cluster
  -auth FILE              users and their permissions
  -http-cert FILE         TLS certificate for clients; also set -http-key
  -auto-backup FILE       configuration of automatic backups
  -memory-limit SIZE      maximum memory, e.g. 512MB

Run quorlited --help to list all flags and subcommands.
";

/// The hint that is printed after a usage error.
pub const HELP_HINT: &str = "Run quorlited --help to list all flags.";

/// Returns the output for `quorlited help` or `quorlited version`, which users often try instead of `-h` and
/// `-version`. Returns `None` for any other arguments. Also returns `None` if a data directory named `help` or
/// `version` exists, so that the node stored there still starts.
pub fn help_or_version_text(positional: &[String]) -> Option<String> {
    match positional {
        [arg] if is_data_directory(Path::new(arg)) => None,
        [arg] if arg == "version" => Some(version_line()),
        [arg] if arg == "help" => Some(format_help_text()),
        _ => None,
    }
}

/// Returns the help text: the introduction, followed by all flags grouped into sections. Flags that are not
/// implemented are listed only by name.
pub fn format_help_text() -> String {
    let mut text = HELP_INTRO.to_owned();
    let mut ignored = String::new();
    let mut unsupported = String::new();
    for flag in ALL_FLAGS {
        // Writing to a String cannot fail.
        if let Some((_, title)) = HELP_SECTIONS.iter().find(|(first, _)| *first == flag.name) {
            let _ = writeln!(text, "\n{title}:");
        }
        let usage = format!("-{} {}", flag.name, flag.kind.value_name());
        let _ = match flag.support {
            FlagSupport::Supported => writeln!(text, "  {}\n    \t{}", usage.trim_end(), describe_flag(flag)),
            FlagSupport::Ignored(_) => write!(ignored, " -{}", flag.name),
            FlagSupport::Unsupported(_) => write!(unsupported, " -{}", flag.name),
        };
    }
    format!(
        "{text}\nOther rqlite flags (see docs/reference/configuration.md):\n  no effect:{ignored}\n  not supported:{unsupported}\n"
    )
}

/// Returns the description of a flag for the help text and the man page, including its default.
pub fn describe_flag(flag: &Flag) -> String {
    let note = match flag.support {
        FlagSupport::Supported => String::new(),
        FlagSupport::Ignored(reason) => format!(" (no effect: {reason})"),
        FlagSupport::Unsupported(_) => " (not supported yet)".to_owned(),
    };
    format!("{}{note}{}", flag.help, format_default(flag))
}

/// Returns the line that `-version` prints.
pub fn version_line() -> String {
    format!(
        "quorlited {} {} {} rust sqlite{} (commit {}, compiler rustc)",
        service::VERSION,
        std::env::consts::OS,
        std::env::consts::ARCH,
        service::sqlite_version(),
        option_env!("QUORLITE_COMMIT").unwrap_or("unknown"),
    )
}

/// Formats the ` (default: …)` suffix for the help text. As in Go, the suffix is omitted if the default is false, zero
/// or empty.
fn format_default(flag: &Flag) -> String {
    match default_value(flag) {
        value if value.is_zero() => String::new(),
        FlagValue::Text(text) => format!(" (default: \"{text}\")"),
        FlagValue::Bool(_) | FlagValue::Int(_) | FlagValue::Uint(_) | FlagValue::Duration(_) => {
            format!(" (default: {})", flag.default)
        }
    }
}
