//! The limits and the error messages that are the same for S3, Azure and Google Cloud Storage.
//!
//! A failed request is an [`io::Error`]. Its kind is [`ErrorKind::Other`] exactly if a retry may succeed.

use std::io::{self, ErrorKind};

/// Minimum part size of a multipart upload. Parts are buffered in memory, and S3 rejects parts smaller than 5 MiB.
pub(super) const PART_BYTES_MIN: usize = 8 * 1024 * 1024;

/// The kind of the error for an object that must be restored from an archive storage class before it can be read.
pub(crate) const COLD_KIND: ErrorKind = ErrorKind::Unsupported;

/// Parts of the URLs at which `object_store` requests the machine's credentials if it finds no others.
const METADATA_SERVICES: [&str; 4] = [
    "169.254.169.254",
    "/latest/api/token",
    "/latest/meta-data/",
    "/computeMetadata/",
];

/// Prepends `https://` to a non-empty endpoint that has no scheme.
pub(super) fn with_default_scheme(endpoint: &str) -> String {
    if endpoint.is_empty() || endpoint.contains("://") {
        endpoint.to_owned()
    } else {
        format!("https://{endpoint}")
    }
}

/// Includes the chain of source errors, because the root cause shows what to fix, e.g. missing system CA certificates.
pub(super) fn invalid_config_message(error: impl std::error::Error + 'static) -> String {
    format!("invalid `sub` configuration: {}", common::error_chain(&error))
}

/// Returns the error for a response with the HTTP status `status`, or 0 if the status is unknown.
pub(super) fn response_error(status: u16, message: &str) -> io::Error {
    let (kind, hint) = match status {
        _ if message.contains("InvalidObjectState") || message.contains("BlobArchived") => (
            COLD_KIND,
            "the object is in an archive storage class; restore it to another class with your provider's tools",
        ),
        401 | 403 => (
            ErrorKind::PermissionDenied,
            "access denied; check the credentials and their permissions on this bucket",
        ),
        404 => (ErrorKind::NotFound, "not found; check the bucket and object names"),
        _ if message.to_lowercase().contains("content-md5") => (
            ErrorKind::InvalidInput,
            "bucket has object lock enabled, which requires checksums; add \"checksum\": true to the `sub` object of \
             the configuration file",
        ),
        0 | 408 | 429 | 500.. => return io::Error::other(message),
        _ => return io::Error::new(ErrorKind::InvalidInput, message),
    };
    io::Error::new(kind, format!("{hint} ({message})"))
}

/// Converts an error of `object_store` to a one-line message with a hint.
pub(super) fn client_error(error: object_store::Error) -> io::Error {
    let text = error.to_string();
    if METADATA_SERVICES.iter().any(|host| text.contains(host)) {
        return io::Error::other(
            "no credentials were found; set them in the `sub` object of the configuration file, in the environment, \
             or with an instance role",
        );
    }
    let status = match &error {
        object_store::Error::Unauthenticated { .. } => 401,
        object_store::Error::PermissionDenied { .. } => 403,
        object_store::Error::NotFound { .. } => 404,
        object_store::Error::AlreadyExists { .. } => 409,
        // A failed listing is always a generic error, and `object_store` does not export the type that has its status.
        _ if text.contains("status code: 401") => 401,
        _ if text.contains("status code: 403") => 403,
        _ if text.contains("status code: 404") => 404,
        _ => 0,
    };
    let find_element = |name| Some(text.split_once(&format!("<{name}>"))?.1.split_once('<')?.0.trim());
    match Vec::from_iter(["Code", "Message"].into_iter().filter_map(find_element))[..] {
        [] if status == 0 => io::Error::other(common::root_cause(&error)),
        [] => response_error(status, &format!("status {status}")),
        ref elements => response_error(status, &elements.join(": ")),
    }
}
