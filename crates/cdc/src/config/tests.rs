//! Tests parsing of `-cdc-config`.

use std::time::Duration;

use super::Config;

fn read_config(json: &str) -> Result<Config, String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("cdc.json");
    std::fs::write(&path, json).unwrap();
    Config::read(path.to_str().unwrap()).map_err(|error| error.to_string())
}

#[test]
fn stdout_or_url_as_flag_value_uses_default_settings() {
    let mut config = Config::read("stdout").unwrap();
    assert_eq!(config.endpoint.origin(), "stdout");
    assert_eq!(
        (config.batch_groups_max, config.batch_delay_max),
        (10, Duration::from_millis(200))
    );
    assert_eq!(
        (config.retries_max, config.backoff.next_delay()),
        (None, Duration::from_secs(1))
    );
    let config = Config::read("http://me:secret@sink.lan/ingest").unwrap();
    assert_eq!(config.endpoint.origin(), "http://sink.lan");
}

#[test]
fn durations_and_policies_accept_numbers_or_strings() {
    let mut config = read_config(
        r#"{"endpoint": "http://sink.lan", "max_batch_delay": 500000000, "transmit_min_backoff": "250ms",
            "transmit_retry_policy": "ExponentialRetryPolicy", "max_batch_size": 50, "transmit_max_retries": -1,
            "table_filter": "^(orders|items)$", "high_watermark_interval": "2s"}"#,
    )
    .unwrap();
    assert_eq!(config.batch_delay_max, Duration::from_millis(500));
    assert_eq!([(); 2].map(|()| config.backoff.next_delay().as_millis()), [500, 1000]);
    assert_eq!(config.watermark_interval, Duration::from_secs(2));
    assert_eq!((config.batch_groups_max, config.retries_max), (50, None));
    assert!(!config.table_filter.unwrap().is_match("old_orders"));
}

#[test]
fn error_identifies_invalid_field() {
    for (json, part) in [
        ("{}", "endpoint is neither"),
        (r#"{"endpoint": "ftp://x"}"#, "endpoint is neither"),
        (r#"{"endpoint": "stdout", "table_filter": "("}"#, "table_filter"),
        (
            r#"{"endpoint": "stdout", "max_batch_delay": "soon"}"#,
            "`max_batch_delay` must be a duration",
        ),
        (
            r#"{"endpoint": "stdout", "transmit_retry_policy": "Never"}"#,
            "transmit_retry_policy",
        ),
        ("{", "invalid JSON at line 1, column 1"),
    ] {
        let error = read_config(json).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
    let error = Config::read("/no/such/file").unwrap_err().to_string();
    assert!(
        error.starts_with("-cdc-config: could not read /no/such/file: "),
        "{error}"
    );
}

#[test]
fn password_of_invalid_url_is_not_echoed() {
    for url in [
        "https://ada:s3cret@host:port/",
        "htps://ada:s3cret@host/",
        "http://ada:s3cret/x@host",
    ] {
        let error = Config::read(url).unwrap_err().to_string();
        assert!(
            error.contains("endpoint is neither") && !error.contains("s3cret"),
            "{error}"
        );
    }
}
