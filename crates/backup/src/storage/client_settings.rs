//! The limits and the configuration handling that are the same for S3, Azure and Google Cloud Storage.

use std::time::Duration;

/// Minimum part size of a multipart upload. Parts are buffered in memory, and S3 rejects parts smaller than 5 MiB.
pub(crate) const PART_BYTES_MIN: u64 = 8 * 1024 * 1024;

/// Maximum number of retries after a transient request failure. If an upload still fails, the whole backup is attempted
/// again later.
pub(crate) const REQUEST_RETRIES_MAX: usize = 3;

/// Timeout for connecting to a bucket.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Prepends `https://` to a non-empty endpoint that has no scheme.
pub(crate) fn with_default_scheme(endpoint: &str) -> String {
    if endpoint.is_empty() || endpoint.contains("://") {
        endpoint.to_owned()
    } else {
        format!("https://{endpoint}")
    }
}

pub(crate) fn invalid_config_message(error: object_store::Error) -> String {
    // Include the whole chain of source errors, because the root cause shows what to fix, e.g. missing system CA
    // certificates.
    format!("invalid `sub` configuration: {}", store::error::error_chain(&error))
}
