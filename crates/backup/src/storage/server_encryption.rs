//! The settings with which a bucket encrypts the objects that it receives. Downloads do not need them.
//!
//! Sources: <https://docs.aws.amazon.com/AmazonS3/latest/userguide/specifying-kms-encryption.html> and
//! <https://cloud.google.com/storage/docs/encryption/using-customer-managed-keys>.

use common::config_file::{ConfigObject, ConfigResult};

/// The fields of `sub` for S3. `object_store` has settings with the same names.
pub(super) const S3_ALGORITHM_FIELD: &str = "server_side_encryption";
pub(super) const S3_KEY_FIELD: &str = "sse_kms_key_id";

pub(super) const GOOGLE_KEY_FIELD: &str = "kms_key_name";

/// The fields of all providers.
pub(crate) const FIELDS: [&str; 3] = [S3_ALGORITHM_FIELD, S3_KEY_FIELD, GOOGLE_KEY_FIELD];

/// Fails if the `sub` object of an `-auto-backup` file whose `type` is `kind` has settings that cannot be applied.
pub(crate) fn check(kind: &str, sub: &ConfigObject) -> ConfigResult<()> {
    match kind {
        "s3" => check_s3(&sub.string(S3_ALGORITHM_FIELD)?, &sub.string(S3_KEY_FIELD)?),
        "gcs" => check_google(&sub.string(GOOGLE_KEY_FIELD)?),
        _ => Ok(()),
    }
}

pub(super) fn check_s3(algorithm: &str, key: &str) -> ConfigResult<()> {
    match (algorithm, key) {
        ("" | "AES256", "") | ("aws:kms" | "aws:kms:dsse", _) => Ok(()),
        _ => Err(format!(
            "`{S3_ALGORITHM_FIELD}` must be \"aws:kms\" or \"aws:kms:dsse\", or \"AES256\" without `{S3_KEY_FIELD}`"
        )),
    }
}

fn check_google(key: &str) -> ConfigResult<()> {
    let parts = Vec::from_iter(key.split('/'));
    match parts[..] {
        [""] => Ok(()),
        ["projects", _, "locations", _, "keyRings", _, "cryptoKeys", _] if !parts.contains(&"") => Ok(()),
        _ => Err(format!(
            "`{GOOGLE_KEY_FIELD}` must have the form projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY"
        )),
    }
}
