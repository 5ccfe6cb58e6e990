//! The flags of the server: their table, their parser with the grammar of Go's `flag` package, and the usage text.
//!
//! Knows names, kinds and defaults of flags. The rules between flags are in [`crate::config`].
//!
//! ```text
//!  words ──parse──► Parsed: values by name, positional words ──► config ──► Config
//!    └────────────► Misuse: a request for help, or an error with its text
//! ```

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::Path;

use http::duration;
use store::node::is_data_directory;

use self::Kind::{Bool, Duration, Int, Text, Uint};

#[cfg(test)]
mod tests;

/// A flag's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// See [`Kind::Bool`].
    Bool(bool),
    /// See [`Kind::Text`].
    Text(String),
    /// See [`Kind::Int`].
    Int(i64),
    /// See [`Kind::Uint`].
    Uint(u64),
    /// Nanoseconds; see [`Kind::Duration`].
    Duration(i64),
}

/// A parsed command line.
#[derive(Clone, Debug, Default)]
pub struct Parsed {
    given: BTreeMap<&'static str, Value>,
    /// The first word that is no flag, and all that follow it.
    pub positional: Vec<String>,
}

/// The reason why a command line starts nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Misuse {
    /// `-h` or `-help`: usage, exit 0.
    Help,
    /// Wrong flags: this line, which scripts know, and perhaps a second one that helps; exit 2.
    Usage(String),
}

/// Parses the words after the program's name, from left to right.
///
/// # Errors
///
/// [`Misuse`] at the first word that is wrong, or asks for help.
pub fn parse<I: IntoIterator<Item = String>>(words: I) -> Result<Parsed, Misuse> {
    let mut words = words.into_iter();
    let mut parsed = Parsed::default();
    while let Some(word) = words.next() {
        if word == "--" {
            break;
        }
        let Some(body) = word.strip_prefix('-').filter(|body| !body.is_empty()) else {
            parsed.positional.push(word);
            break;
        };
        let body = body.strip_prefix('-').unwrap_or(body);
        if body.is_empty() || body.starts_with(['-', '=']) {
            return Err(Misuse::Usage(format!("bad flag syntax: {word}")));
        }
        let (name, attached) = match body.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (body, None),
        };
        let flag = find(name)?;
        let value = match (flag.kind, attached) {
            (_, Some(value)) => value,
            (Kind::Bool, None) => "true".to_owned(),
            (Kind::Text | Kind::Int | Kind::Uint | Kind::Duration, None) => words
                .next()
                .ok_or_else(|| Misuse::Usage(format!("flag needs an argument: -{name}")))?,
        };
        parsed.given.insert(flag.name, value_of(flag, &value)?);
    }
    parsed.positional.extend(words);
    Ok(parsed)
}

impl Parsed {
    /// Returns the value that was given, if one was. An empty text counts as not given.
    pub fn given(&self, name: &str) -> Option<&Value> {
        self.given
            .get(name)
            .filter(|value| **value != Value::Text(String::new()))
    }

    /// Returns the value of a text flag.
    pub fn text(&self, name: &str) -> String {
        match self.value(name) {
            Value::Text(text) => text,
            other => unreachable!("-{name} is no text flag but {other:?}"),
        }
    }

    /// Returns the value of a boolean flag.
    pub fn bool(&self, name: &str) -> bool {
        match self.value(name) {
            Value::Bool(value) => value,
            other => unreachable!("-{name} is no boolean flag but {other:?}"),
        }
    }

    /// Returns the value of a signed integer flag.
    pub fn int(&self, name: &str) -> i64 {
        match self.value(name) {
            Value::Int(value) => value,
            other => unreachable!("-{name} is no integer flag but {other:?}"),
        }
    }

    /// Returns the value of an unsigned integer flag.
    pub fn uint(&self, name: &str) -> u64 {
        match self.value(name) {
            Value::Uint(value) => value,
            other => unreachable!("-{name} is no unsigned flag but {other:?}"),
        }
    }

    /// Returns the value of a duration flag in nanoseconds.
    pub fn ns(&self, name: &str) -> i64 {
        match self.value(name) {
            Value::Duration(value) => value,
            other => unreachable!("-{name} is no duration flag but {other:?}"),
        }
    }

    /// Returns the entries of a list flag, not trimmed. There are none if the flag is empty.
    pub fn list(&self, name: &str) -> Vec<String> {
        let text = self.text(name);
        if text.is_empty() {
            return Vec::new();
        }
        text.split(',').map(str::to_owned).collect()
    }

    fn value(&self, name: &str) -> Value {
        if let Some(value) = self.given(name) {
            return value.clone();
        }
        match Flag::named(name) {
            Some(flag) => default_of(flag),
            None => unreachable!("-{name} is not in the table"),
        }
    }
}

/// Returns the default of a flag.
pub fn default_of(flag: &Flag) -> Value {
    match value_of(flag, flag.default) {
        Ok(value) => value,
        Err(misuse) => unreachable!("the default of -{}: {misuse:?}", flag.name),
    }
}

fn find(name: &str) -> Result<&'static Flag, Misuse> {
    match TABLE.iter().find(|flag| flag.name == name) {
        Some(flag) => Ok(flag),
        None if name == "h" || name == "help" => Err(Misuse::Help),
        None => {
            let meant = nearest(name).map_or(String::new(), |flag| format!("\nDid you mean -{flag}?"));
            Err(Misuse::Usage(format!("flag provided but not defined: -{name}{meant}")))
        }
    }
}

/// Returns the flag that is most like `name`, if one is similar enough.
fn nearest(name: &str) -> Option<&'static str> {
    const SIMILARITY_MIN: f64 = 0.6;
    let rated = TABLE
        .iter()
        .map(|flag| (strsim::normalized_damerau_levenshtein(name, flag.name), flag.name));
    let best = rated.max_by(|one, other| one.0.total_cmp(&other.0));
    best.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN)
        .map(|(_, flag)| flag)
}

fn value_of(flag: &Flag, text: &str) -> Result<Value, Misuse> {
    let name = flag.name;
    let invalid = |reason| Misuse::Usage(format!("invalid value \"{text}\" for flag -{name}: {reason}"));
    match flag.kind {
        Kind::Text => Ok(Value::Text(text.to_owned())),
        Kind::Bool => match text {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(Value::Bool(true)),
            "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(Value::Bool(false)),
            _ => Err(Misuse::Usage(format!(
                "invalid boolean value \"{text}\" for -{name}: parse error"
            ))),
        },
        Kind::Int => signed(text).map(Value::Int).map_err(invalid),
        Kind::Uint => unsigned(text).map(Value::Uint).map_err(invalid),
        Kind::Duration => duration::parse_ns(text)
            .map(Value::Duration)
            .ok_or_else(|| invalid("parse error\nA duration has a unit, such as 10s, 500ms or 1h30m.")),
    }
}

/// The texts of Go's `strconv` for a number that cannot be parsed.
const PARSE_ERROR: &str = "parse error";
const RANGE_ERROR: &str = "value out of range";

fn signed(text: &str) -> Result<i64, &'static str> {
    let (negative, body) = match text.strip_prefix('-') {
        Some(body) => (true, body),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    let magnitude = unsigned(body)?;
    let value = if negative {
        0i64.checked_sub_unsigned(magnitude)
    } else {
        i64::try_from(magnitude).ok()
    };
    value.ok_or(RANGE_ERROR)
}

/// Parses a number: decimal, or with the prefix `0x`, `0o`, `0b` or Go's bare `0`. `_` may stand between digits and
/// after the prefix.
fn unsigned(text: &str) -> Result<u64, &'static str> {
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

/// A flag of the command line.
#[derive(Clone, Copy, Debug)]
pub struct Flag {
    /// Name without the dash.
    pub name: &'static str,
    /// The form of the flag's value.
    pub kind: Kind,
    /// The default, in the syntax of the command line.
    pub default: &'static str,
    /// A line for the usage text.
    pub help: &'static str,
    /// The support for the flag in this release.
    pub support: Support,
}

/// The form of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `-x`, `-x=true`, `-x=0`.
    Bool,
    /// Any text.
    Text,
    /// A signed 64-bit integer.
    Int,
    /// An unsigned 64-bit integer.
    Uint,
    /// Go's duration text.
    Duration,
}

/// The support for a flag in this release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// The flag works.
    Works,
    /// The flag is checked and then has no effect, for this reason; giving it is logged.
    NoEffect(&'static str),
    /// The feature is still to come: only the default, zero and empty are taken.
    Later(&'static str),
}

const OTLP: Support = Support::NoEffect(
    "nothing is exported; /metrics has the figures, and a Collector reads them with its prometheus receiver",
);
const PROFILE: Support = Support::Later("profiling");

const fn works(name: &'static str, kind: Kind, default: &'static str, help: &'static str) -> Flag {
    flag(name, kind, default, help, Support::Works)
}

const fn flag(name: &'static str, kind: Kind, default: &'static str, help: &'static str, support: Support) -> Flag {
    Flag {
        name,
        kind,
        default,
        help,
        support,
    }
}

/// The headings of the usage text, by the first flag of each group.
pub const GROUPS: &[(&str, &str)] = &[
    ("version", "Node, HTTP API and security"),
    ("raft-addr", "Cluster"),
    ("raft-log-level", "Consensus and database"),
    ("auto-backup", "Backup, change streams and observation"),
];

/// All flags, in the order of the usage text.
#[rustfmt::skip]
pub const TABLE: &[Flag] = &[
    // General, HTTP and security.
    works("version", Bool, "false", "print the version and exit"),
    works("node-id", Text, "", "unique, permanent name of this node; if empty, the advertised Raft address"),
    works("http-addr", Text, "localhost:4001", "HTTP API bind address"),
    works("http-adv-addr", Text, "", "HTTP address told to nodes and clients; if empty, the bind address"),
    works("http-allow-origin", Text, "", "comma-separated web sites whose pages may use the API, such as https://app.example, or * for all (unsafe); also names by which a reverse proxy asks this node"),
    works("auth", Text, "", "file of users and permissions; if empty, everything is allowed"),
    works("http-cert", Text, "", "certificate of the HTTP API, which is HTTPS then; read again when it changes"),
    works("http-key", Text, "", "key of the HTTP API's certificate"),
    works("http-ca-cert", Text, "", "CA bundle that checks HTTP client certificates; if empty, that of the system"),
    works("http-verify-client", Bool, "false", "demand and verify HTTP client certificates"),
    works("http-verify-common-name", Text, "", "common name demanded of HTTP client certificates"),
    works("node-cert", Text, "", "certificate of this node for other nodes, which makes TLS of all connections between them; read again when it changes"),
    works("node-key", Text, "", "key of the inter-node port's certificate"),
    works("node-ca-cert", Text, "", "CA bundle that checks other nodes' certificates; if empty, that of the system"),
    works("node-no-verify", Bool, "false", "accept any certificate of other nodes"),
    works("node-verify-client", Bool, "false", "demand and verify certificates of connecting nodes"),
    works("node-verify-server-name", Text, "", "host name demanded of other nodes' certificates; if empty, the host that is dialled"),
    works("node-verify-common-name", Text, "", "common name demanded of connecting nodes"),
    works("audit-log", Text, "", "file to which a line is added for each administrative action; if empty, none is"),
    works("atomic-requests", Bool, "true", "all statements of a write request succeed or fail together, unless the request says otherwise"),
    works("http-max-body", Uint, "134217728", "longest request body, in bytes, but for loads"),
    works("http-max-result", Uint, "0", "longest result of a read, in bytes; 0 = unlimited"),
    works("http-max-reads", Int, "1024", "reads that run or wait at a time; beyond them 503"),
    works("http-stall-timeout", Duration, "30s", "a client that for longer takes nothing of its result, or sends nothing of its request, is cut"),
    works("slow-query-threshold", Duration, "0s", "log statements that take at least this long; 0 = none"),
    works("drain-timeout", Duration, "10s", "longest wait for requests in progress at graceful shutdown"),
    works("stop-delay", Duration, "1s", "after SIGTERM, /readyz answers 503 for this long while everything else is still served, so that load balancers move away"),
    // Clustering.
    works("raft-addr", Text, "localhost:4002", "inter-node bind address"),
    works("raft-adv-addr", Text, "", "inter-node address told to other nodes; if empty, the bind address"),
    works("join", Text, "", "comma-separated inter-node addresses of nodes to join through"),
    works("join-attempts", Int, "5", "rounds over the join list"),
    works("join-interval", Duration, "3s", "pause between rounds"),
    works("cluster-secret-file", Text, "", "file with a secret that nodes need to join, beside the one that every cluster draws for itself"),
    works("join-as", Text, "", "user of the -auth file as whom this node joins and leaves"),
    works("bootstrap-expect", Int, "0", "nodes that must announce themselves before a new cluster is formed"),
    works("bootstrap-expect-timeout", Duration, "120s", "give up if not in a cluster by then"),
    works("disco-mode", Text, "", "consul-kv, etcd-kv, dns or dns-srv; if empty, no discovery"),
    works("disco-key", Text, "rqlite", "key prefix in Consul or etcd"),
    works("disco-config", Text, "", "discovery configuration: a file, or JSON"),
    works("raft-non-voter", Bool, "false", "run as a read replica"),
    works("raft-remove-shutdown", Bool, "false", "stop Raft when this node is removed while it leads"),
    works("raft-cluster-remove-shutdown", Bool, "false", "leave the cluster at graceful shutdown"),
    works("raft-shutdown-stepdown", Bool, "true", "hand leadership over at graceful shutdown"),
    works("raft-reap-node-timeout", Duration, "0s", "remove a voter that is unreachable for longer; 0 = never"),
    works("raft-reap-read-only-node-timeout", Duration, "0s", "remove a read replica that is unreachable for longer; 0 = never"),
    works("cluster-connect-timeout", Duration, "30s", "dial timeout towards other nodes"),
    // Raft and database tuning.
    works("raft-log-level", Text, "WARN", "ERROR, WARN, INFO or DEBUG"),
    works("raft-heartbeat-timeout", Duration, "0s", "silence of the leader after which an election is due: it begins after 1.5 to 2 times this; 0 = the built-in choice"),
    flag("raft-election-timeout", Duration, "0s", "at least -raft-heartbeat-timeout", Support::NoEffect("a candidate waits as long as a follower does: see -raft-heartbeat-timeout")),
    works("raft-commit-timeout", Duration, "0s", "the leader is heard at least this often; 0 = the built-in choice, or a quarter of -raft-heartbeat-timeout"),
    flag("raft-leader-lease-timeout", Duration, "0s", "at most -raft-heartbeat-timeout", Support::NoEffect("the lease follows from -raft-heartbeat-timeout")),
    works("raft-apply-timeout", Duration, "10s", "longest wait of a write to be taken into the log"),
    works("raft-snap", Uint, "8192", "log entries since the last snapshot that trigger one"),
    works("raft-snap-wal-size", Uint, "4194304", "WAL bytes at which a checkpoint begins; 0 = 8 MiB"),
    flag("raft-snap-int", Duration, "10s", "0, or at least 5ms", Support::NoEffect("both triggers are checked after every batch of entries")),
    works("compress-snap-transport", Bool, "false", "compress databases that this node sends to others"),
    works("fk", Bool, "false", "enforce foreign keys, in a cluster that this node forms; later: quorlite settings"),
    works("disk-watermark", Uint, "67108864", "below this many free bytes of disk, writes are refused"),
    works("content-hash-interval", Duration, "24h0m0s", "all nodes hash and check their content, and compare it, this often; 0 = only when asked"),
    works("db-read-age-max", Duration, "1m0s", "a read that runs longer is cut, so that checkpoints can go on"),
    works("db-write-timeout-max", Duration, "1m0s", "longest db_timeout of a write; a longer one is cut to this"),
    works("idempotency-age-max", Duration, "24h0m0s", "how long idempotency keys are remembered"),
    works("idempotency-bytes-max", Uint, "268435456", "bytes that idempotency keys and their replies may take in the database"),
    works("txn-idle-timeout", Duration, "10m0s", "a transaction over several requests is aborted after this long without one"),
    works("txn-max-open", Int, "256", "transactions over several requests that are open on this node at a time; beyond them 503"),
    works("txn-turn-idle-timeout", Duration, "5s", "one that writes lets others write after this long without a request, if they wait"),
    works("txn-turn-timeout", Duration, "30s", "one that writes lets others write after this long in any case, if they wait"),
    works("txn-write-wait", Duration, "1s", "longest wait of an ordinary write for a transaction that writes"),
    works("db-max-ro-conns", Int, "256", "most concurrent read-only connections; 0 = unlimited"),
    works("auto-vacuum-int", Duration, "0s", "the leader has all nodes run VACUUM this often; 0 = never"),
    works("auto-optimize-int", Duration, "0s", "the leader has all nodes run ANALYZE this often; 0 = never"),
    works("extensions", Text, "", "comma-separated built-in SQLite extensions: regexp, uuid, vec (docs/guides/extensions.md)"),
    works("extensions-path", Text, "", "comma-separated SQLite extensions to load: shared libraries, folders of them, .zip or .tar.gz (docs/guides/extensions.md)"),
    works("write-queue-capacity", Int, "1024", "queued writes: length of the queue"),
    works("write-queue-batch-size", Int, "128", "queued writes: requests merged into one"),
    works("write-queue-timeout", Duration, "50ms", "queued writes: longest wait for a batch to fill"),
    works("write-queue-tx", Bool, "false", "queued writes: one transaction per batch"),
    // Data protection, streaming, observability.
    works("auto-backup", Text, "", "make backups as this file says (docs/operations/backup-and-restore.md)"),
    works("auto-restore", Text, "", "restore the backup that this file names, if the node is new"),
    works("cdc-config", Text, "", "send row changes: URL of a webhook, stdout, or a file that says more (docs/guides/change-data-capture.md)"),
    works("changes-age-max", Duration, "24h0m0s", "how long captured row changes are kept for /db/changes; what -cdc-config has not delivered stays longer"),
    works("changes-bytes-max", Uint, "0", "bytes that captured row changes may take on the disk, the oldest go first; 0 = unlimited"),
    flag("otlp-endpoint", Text, "", "OpenTelemetry Collector, host:port", OTLP),
    flag("otlp-interval", Duration, "30s", "export period", OTLP),
    flag("otlp-metrics-interval", Duration, "30s", "another name of -otlp-interval", OTLP),
    flag("otlp-insecure", Bool, "false", "export without TLS", OTLP),
    flag("otlp-no-verify", Bool, "false", "do not check the Collector's certificate", OTLP),
    flag("otlp-ca-cert", Text, "", "CA that checks the Collector", OTLP),
    flag("otlp-cert", Text, "", "client certificate for the Collector", OTLP),
    flag("otlp-key", Text, "", "key of the client certificate for the Collector", OTLP),
    flag("cpu-profile", Text, "", "file for a CPU profile", PROFILE),
    flag("mem-profile", Text, "", "file for a memory profile", PROFILE),
    flag("trace-profile", Text, "", "file for a trace", PROFILE),
];

impl Flag {
    /// Returns the flag of that name.
    pub fn named(name: &str) -> Option<&'static Flag> {
        TABLE.iter().find(|flag| flag.name == name)
    }
}

/// The introduction to the usage text: the purpose of the program, and how to start it.
pub const INTRO: &str = "quorlited keeps a SQLite database the same on several machines and serves it over HTTP.

Usage: quorlited [flags] <data directory>
       quorlited check [--json] <data directory>    looks at the files of a node that does not run
       quorlited backup check FILE                  tries the file of -auto-backup or -auto-restore
       quorlited backup key FILE                    makes a key for encrypted backups
       quorlited restore --from FILE [--at TIME] <data directory>
                                                    builds a data directory as of a past moment, from an archive
       quorlited recover --only-me <data directory>  lets the last node of a cluster go on alone
       quorlited cert <directory> <host>...          makes certificates for encryption
       quorlited password                           reads a password, prints its hash for the -auth file
       quorlited token                              makes a token for a program, and its hash for the -auth file
A data directory that is called as one of these is written ./check.

Examples:
  quorlited data                                    a node of its own, on http://localhost:4001
  quorlited -node-id n2 -http-addr host2:4001 -raft-addr host2:4002 -join host1:4002 data
                                                    a further node of the cluster that host1 is in
";

/// The last line of a refusal.
pub const SEE_HELP: &str = "quorlited -h lists all flags.";

/// Returns the text for the words `help` and `version`, which users try instead of flags. A node whose data directory
/// has such a name is still started by it.
pub fn asked(positional: &[String]) -> Option<String> {
    match positional {
        [word] if is_data_directory(Path::new(word)) => None,
        [word] if word == "version" => Some(version_line()),
        [word] if word == "help" => Some(usage()),
        _ => None,
    }
}

/// Returns the usage text: introduction, examples, and all flags by their groups.
pub fn usage() -> String {
    let mut text = INTRO.to_owned();
    for flag in TABLE {
        // Writing to a String cannot fail.
        if let Some((_, title)) = GROUPS.iter().find(|(first, _)| *first == flag.name) {
            let _ = writeln!(text, "\n{title}:");
        }
        let kind = match flag.kind {
            Kind::Bool => "",
            Kind::Text => " string",
            Kind::Int => " int",
            Kind::Uint => " uint",
            Kind::Duration => " duration",
        };
        let later = match flag.support {
            Support::Works => String::new(),
            Support::NoEffect(reason) => format!(" (no effect: {reason})"),
            Support::Later(_) => " (still to come)".to_owned(),
        };
        let _ = writeln!(
            text,
            "  -{}{kind}\n    \t{}{later}{}",
            flag.name,
            flag.help,
            default_text(flag)
        );
    }
    text
}

/// Returns the line that `-version` prints.
pub fn version_line() -> String {
    format!(
        "quorlited {} {} {} rust sqlite{} (commit {}, compiler rustc)",
        service::VERSION,
        std::env::consts::OS,
        std::env::consts::ARCH,
        service::node::sqlite_version(),
        option_env!("QUORLITE_COMMIT").unwrap_or("unknown"),
    )
}

fn default_text(flag: &Flag) -> String {
    match default_of(flag) {
        Value::Bool(false) | Value::Int(0) | Value::Uint(0) | Value::Duration(0) => String::new(),
        Value::Text(text) if text.is_empty() => String::new(),
        Value::Text(text) => format!(" (default \"{text}\")"),
        Value::Bool(_) | Value::Int(_) | Value::Uint(_) | Value::Duration(_) => format!(" (default {})", flag.default),
    }
}
