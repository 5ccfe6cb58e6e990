//! Tests the validation of flags, and the configuration that is derived from valid flags.

use std::time::Duration;

use net::tls::{ServerVerification, TlsOptions};

use crate::config::{Config, ConfigError};
use crate::flags;

fn parse_config(text: &str) -> Result<Config, ConfigError> {
    let args = text.split_whitespace().map(str::to_owned);
    Config::from_args(&flags::parse(args).unwrap_or_else(|error| panic!("{text}: {error:?}")))
}

fn parse_valid_config(text: &str) -> Config {
    parse_config(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn parse_config_error(text: &str) -> String {
    match parse_config(text) {
        Ok(_) => panic!("{text}: accepted"),
        Err(error) => error.to_string(),
    }
}

/// Invalid command lines, each with a substring of the expected error.
const INVALID_COMMAND_LINES: &[(&str, &str)] = &[
    (
        "-raft-reap-node-timeout=0h d",
        "-raft-reap-node-timeout must be greater than 0",
    ),
    (
        "-raft-reap-read-only-node-timeout=-1s d",
        "-raft-reap-read-only-node-timeout must be greater than 0",
    ),
    ("-fk", "data directory path is required"),
    ("-ephemeral d", "-ephemeral cannot be used with a data directory"),
    ("-ephemeral -join a:1", "-ephemeral cannot be used with -join"),
    (
        "-extensions-path /nowhere/at/all d",
        "extension path /nowhere/at/all does not exist",
    ),
    ("-http-cert c d", "-http-cert and -http-key must be given together"),
    ("-http-key c d", "-http-cert and -http-key must be given together"),
    ("-node-cert c d", "-node-cert and -node-key must be given together"),
    (
        "-http-verify-common-name n d",
        "-http-verify-common-name requires -http-verify-client",
    ),
    (
        "-node-verify-common-name n d",
        "-node-verify-common-name requires -node-verify-client",
    ),
    ("-http-ca-cert c d", "-http-ca-cert requires -http-cert and -http-key"),
    (
        "-http-verify-client d",
        "-http-verify-client requires -http-cert and -http-key",
    ),
    (
        "-http-cert c -http-key k -http-verify-client d",
        "-http-verify-client requires -http-ca-cert or -http-verify-common-name, because anyone can get a certificate from a public CA",
    ),
    ("-node-ca-cert c d", "-node-ca-cert requires -node-cert and -node-key"),
    ("-node-no-verify d", "-node-no-verify requires -node-cert and -node-key"),
    (
        "-node-verify-client d",
        "-node-verify-client requires -node-cert and -node-key",
    ),
    (
        "-node-verify-server-name n d",
        "-node-verify-server-name requires -node-cert and -node-key",
    ),
    ("-http-addr h:1 -raft-addr h:1 d", "must differ"),
    (
        "-http-addr http://h:1 d",
        "-http-addr must be host:port without a scheme",
    ),
    (
        "-http-adv-addr https://h:1 d",
        "-http-adv-addr must be host:port without a scheme",
    ),
    ("-http-addr h d", "-http-addr must be host:port, not h"),
    ("-http-adv-addr h d", "-http-adv-addr must be host:port, not h"),
    ("-raft-addr h d", "-raft-addr must be host:port, not h"),
    ("-raft-adv-addr ::1 d", "-raft-adv-addr must be host:port, not ::1"),
    ("-raft-addr h:p d", "-raft-addr must have a port number"),
    ("-http-addr https://:token@h:1 d", "not a URL with credentials"),
    ("-http-adv-addr h:1?authToken=token d", "not a URL with credentials"),
    ("-raft-adv-addr h:1?authToken=token d", "not a URL with credentials"),
    ("-raft-adv-addr h:99999 d", "-raft-adv-addr must have a port number"),
    ("-http-addr 0.0.0.0:4001 d", "set -http-adv-addr"),
    ("-http-addr [::]:4001 d", "set -http-adv-addr"),
    ("-raft-addr 0.0.0.0:4002 d", "set -raft-adv-addr"),
    (
        "-http-adv-addr h:1 -raft-adv-addr h:1 d",
        "advertised HTTP and Raft addresses must differ",
    ),
    (
        "-bootstrap-expect 3 -raft-non-voter d",
        "-bootstrap-expect cannot be used with -raft-non-voter",
    ),
    ("-join h d", "-join entry \"h\" must be host:port"),
    ("-join a:1, d", "-join entry \"\" must be host:port"),
    ("-join https://:token@a:1,b:1 d", "not URLs with credentials"),
    ("-join a:1,user:password@b:1 d", "not URLs with credentials"),
    ("-join a:1?authToken=token d", "not URLs with credentials"),
    ("-join localhost:4002 d", "a node cannot join itself"),
    ("-raft-adv-addr me:1 -join me:1 d", "a node cannot join itself"),
    ("-join a:1 -auto-restore f d", "-join cannot be used with -auto-restore"),
    ("-join a:1 -disco-mode dns d", "-join cannot be used with -disco-mode"),
    ("-otlp-cert c d", "-otlp-cert and -otlp-key must be given together"),
    ("-otlp-insecure d", "OTLP TLS flags require -otlp-endpoint"),
    ("-otlp-no-verify d", "OTLP TLS flags require -otlp-endpoint"),
    ("-otlp-ca-cert c d", "OTLP TLS flags require -otlp-endpoint"),
    ("-otlp-cert c -otlp-key k d", "OTLP TLS flags require -otlp-endpoint"),
    (
        "-otlp-endpoint http://h:1 d",
        "-otlp-endpoint must be host:port without a scheme",
    ),
    ("-otlp-endpoint h d", "-otlp-endpoint must be host:port"),
    (
        "-otlp-endpoint h:1 -otlp-metrics-interval 0 d",
        "-otlp-metrics-interval must be greater than 0",
    ),
    (
        "-otlp-endpoint user:key@h:1 d",
        "-otlp-endpoint must be host:port; put credentials",
    ),
    (
        "-otlp-endpoint h:1 -otlp-ca-cert missing.pem d",
        "missing.pem does not exist",
    ),
    (
        "-query-log missing.json d",
        "could not read -query-log file missing.json",
    ),
    (
        "-otlp-endpoint h:1 -otlp-insecure -otlp-no-verify d",
        "-otlp-insecure cannot be used with other",
    ),
    (
        "-disco-mode consul-kv -bootstrap-expect 3 d",
        "-bootstrap-expect cannot be used with -disco-mode consul-kv",
    ),
    (
        "-disco-mode etcd-kv -bootstrap-expect 3 d",
        "-bootstrap-expect cannot be used with -disco-mode etcd-kv",
    ),
    ("-disco-mode dns d", "-disco-mode dns requires -bootstrap-expect"),
    (
        "-disco-mode dns-srv d",
        "-disco-mode dns-srv requires -bootstrap-expect",
    ),
    ("-disco-mode mdns d", "-disco-mode must be"),
    (
        "-raft-heartbeat-timeout 4ms d",
        "-raft-heartbeat-timeout must be at least 5ms",
    ),
    (
        "-raft-election-timeout 4ms d",
        "-raft-election-timeout must be at least 5ms",
    ),
    (
        "-raft-leader-lease-timeout 4ms d",
        "-raft-leader-lease-timeout must be at least 5ms",
    ),
    (
        "-raft-commit-timeout 10us d",
        "-raft-commit-timeout must be at least 1ms",
    ),
    ("-raft-snap-int 4ms d", "-raft-snap-int must be at least 5ms"),
    (
        "-raft-heartbeat-timeout -1s d",
        "-raft-heartbeat-timeout must be at least 5ms",
    ),
    (
        "-raft-heartbeat-timeout 1s -raft-leader-lease-timeout 2s d",
        "-raft-leader-lease-timeout (2s) must be at most",
    ),
    (
        "-raft-heartbeat-timeout 2s -raft-election-timeout 1s d",
        "-raft-election-timeout (1s) must be at least",
    ),
    (
        "-raft-commit-timeout 10s d",
        "-raft-commit-timeout (10s) must be at most half",
    ),
    ("-raft-apply-timeout 0 d", "-raft-apply-timeout must be greater than 0"),
    ("-db-max-ro-conns -1 d", "-db-max-ro-conns must not be negative"),
];

#[test]
fn invalid_command_lines_are_rejected() {
    for (text, part) in INVALID_COMMAND_LINES {
        let text = parse_config_error(text);
        assert!(
            text.starts_with("fatal: ") && text.contains(part),
            "{text}\ndoes not contain\n{part}"
        );
    }
}

#[test]
fn blank_data_directory_is_rejected() {
    let parsed = flags::parse(vec!["-fk".to_owned(), "  ".to_owned()]).unwrap();
    assert_eq!(
        Config::from_args(&parsed).unwrap_err().to_string(),
        "fatal: data directory path is required"
    );
}

#[test]
fn extra_arguments_are_rejected_without_fatal_prefix() {
    assert_eq!(
        parse_config_error("d -version x"),
        "arguments after data directory (DIR) are not accepted ([-version x])"
    );
    assert_eq!(
        parse_config_error("-fk false DIR"),
        "arguments after data directory (DIR) are not accepted ([DIR])"
    );
}

#[test]
fn validation_reports_the_first_error() {
    assert!(parse_config_error("-raft-reap-node-timeout=0 a b").contains("reap"));
    assert!(parse_config_error("-http-cert c a b").contains("arguments after"));
    assert!(parse_config_error("-http-cert c -http-addr http://x d").contains("-http-key"));
    assert!(parse_config_error("-join a:1, -disco-mode nonsense d").contains("-join entry"));
    assert!(parse_config_error("-auth f -disco-mode nonsense d").contains("-disco-mode must be"));
}

#[test]
fn unsupported_flag_is_rejected_by_name() {
    let text = parse_config_error("-cpu-profile f d");
    assert!(text.starts_with("fatal: -cpu-profile is not supported yet: "), "{text}");
    assert!(text.ends_with(" is not implemented"), "{text}");
}

#[test]
fn zero_empty_and_default_values_are_accepted() {
    for text in [
        "-auto-vacuum-int=0 d",
        "-auto-optimize-int=24h d",
        "-auto-optimize-int 0s d",
        "-auth= d",
        "-node-no-verify=false d",
        "-disco-key rqlite d",
        "-compress-snap-transport=false d",
        "-otlp-interval 30s d",
        "-raft-snap-int 0 d",
    ] {
        parse_valid_config(text);
    }
}

#[test]
fn unusual_valid_command_lines_are_accepted() {
    for text in [
        "-join localhost:4002 -bootstrap-expect 3 d",
        "-http-addr :4001 -raft-addr :4002 d",
        "-http-addr h:p d",
        "-bootstrap-expect -3 -raft-non-voter -join a:1 d",
        "-raft-heartbeat-timeout 2s -raft-election-timeout 2s -raft-leader-lease-timeout 500ms d",
        "-raft-log-level nonsense d",
    ] {
        parse_valid_config(text);
    }
}

#[test]
fn advertised_addresses_and_node_id_have_defaults() {
    let config = parse_valid_config("d");
    assert_eq!(config.http.bind, "localhost:4001");
    assert_eq!(config.http.advertised, "localhost:4001");
    assert_eq!(config.cluster.bind, "localhost:4002");
    assert_eq!(config.store.address, "localhost:4002");
    assert_eq!(config.store.name, "localhost:4002");
    assert_eq!(config.service.api_url, "http://localhost:4001");
    assert!(config.store.dir.is_absolute());
    assert!(
        config.store.voter
            && config.http.atomic_requests
            && config.shutdown.transfers_leadership
            && !config.shutdown.leaves_cluster
    );

    let config =
        parse_valid_config("-http-addr 0.0.0.0:1 -http-adv-addr a:1 -raft-addr 0.0.0.0:2 -raft-adv-addr b:2 d");
    assert_eq!(config.http.advertised, "a:1");
    assert_eq!(config.store.address, "b:2");
    assert_eq!(config.store.name, "b:2");
    assert_eq!(parse_valid_config("-node-id n1 d").store.name, "n1");

    let config = parse_valid_config("-http-addr :4001 -raft-addr :4002 d");
    assert_eq!(
        (config.http.bind.as_str(), config.http.advertised.as_str()),
        ("0.0.0.0:4001", ":4001")
    );
    assert_eq!(
        (config.cluster.bind.as_str(), config.store.address.as_str()),
        ("0.0.0.0:4002", ":4002")
    );
}

#[test]
fn tls_flags_map_to_tls_options() {
    let config = parse_valid_config("-http-cert= -node-no-verify=false d");
    assert_eq!((config.http.tls, config.cluster.tls), (None, None));
    assert_eq!(config.cluster.peer_verification, ServerVerification::DialedHost);

    let config = parse_valid_config("-http-cert c -http-key k -http-verify-client -http-verify-common-name n d");
    assert_eq!(config.service.api_url, "https://localhost:4001");
    let expected = TlsOptions {
        cert: "c".into(),
        key: "k".into(),
        ca: None,
        verifies_clients: true,
        common_name: Some("n".to_owned()),
    };
    assert_eq!(config.http.tls, Some(expected));

    let node = "-node-cert c -node-key k -node-ca-cert a -node-verify-server-name n";
    let config = parse_valid_config(&format!("{node} d"));
    assert_eq!(
        config.cluster.peer_verification,
        ServerVerification::Name("n".to_owned())
    );
    assert_eq!(config.cluster.tls.and_then(|tls| tls.ca), Some("a".into()));
    assert_eq!(
        parse_valid_config(&format!("{node} -node-no-verify d"))
            .cluster
            .peer_verification,
        ServerVerification::Disabled
    );
}

#[test]
fn raft_timing_and_snapshot_flags_map_to_store_config() {
    let config = parse_valid_config("d").store;
    let built_in = store::config::Config::new("d".into(), String::new(), String::new());
    assert_eq!(config.election_timeout, built_in.election_timeout);
    assert_eq!(config.heartbeat_interval, built_in.heartbeat_interval);
    let config = parse_valid_config("-raft-heartbeat-timeout 1200ms d").store;
    assert_eq!(config.election_timeout, Duration::from_millis(1200));
    assert_eq!(config.heartbeat_interval, Duration::from_millis(300));
    let config = parse_valid_config("-raft-heartbeat-timeout 1s -raft-commit-timeout 50ms d").store;
    assert_eq!(config.heartbeat_interval, Duration::from_millis(50));
    assert_eq!(parse_valid_config("-raft-snap 0 d").store.snapshot_entries, 8192);
    assert_eq!(parse_valid_config("-raft-snap 0x10 d").store.snapshot_entries, 16);
    assert_eq!(parse_valid_config("-raft-snap 8192 d").store.catch_up_bytes_max, 0);
    assert_eq!(parse_valid_config("d").store.catch_up_bytes_max, 256 << 20);
}

#[test]
fn query_log_file_sets_the_threshold_and_hides_values() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let args = format!("-query-log {} d", file.path().display());
    for (text, threshold_ms, shows_values) in [
        (r#"{"unknown": 1}"#, 1000, true),
        (r#"{"min_duration": 0, "no_expanded_sql": true}"#, 0, false),
        (r#"{"min_duration": 250000000}"#, 250, true),
        (r#"{"min_duration": "250ms", "no_expanded_sql": false}"#, 250, true),
    ] {
        std::fs::write(&file, text).unwrap();
        let options = parse_valid_config(&args).service.query_log;
        assert_eq!(options.statement_threshold, Some(Duration::from_millis(threshold_ms)));
        assert_eq!(options.shows_values, shows_values, "{text}");
    }
    for text in [
        "",
        r#"{"min_duration": -1}"#,
        r#"{"min_duration": "soon"}"#,
        r#"{"no_expanded_sql": "yes"}"#,
    ] {
        std::fs::write(&file, text).unwrap();
        assert!(
            parse_config_error(&args).starts_with("fatal: could not read -query-log file"),
            "{text}"
        );
    }
}

#[test]
fn ignored_flags_produce_warnings() {
    assert!(parse_valid_config("d").warnings.is_empty());
    let warnings = parse_valid_config("-raft-snap-int 1s -http-pprof -write-queue-retry -1 d").warnings;
    assert_eq!(warnings.len(), 3);
    assert!(warnings[2].contains("never applied twice"), "{warnings:?}");
    assert!(warnings.iter().all(|warning| warning.contains("has no effect: ")));
}

#[test]
fn only_an_explicit_changes_limit_discards_undelivered_changes() {
    let limit = |text| {
        let store = parse_valid_config(text).store;
        (store.changes_bytes_max, store.discards_undelivered_changes)
    };
    assert_eq!(limit("d"), (1 << 30, false));
    assert_eq!(limit("-changes-bytes-max=1073741824 d"), (1 << 30, true));
    assert_eq!(limit("-changes-bytes-max=0 d").0, 0);
}
