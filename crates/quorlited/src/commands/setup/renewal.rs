//! Checks the certificates of an existing cluster, and decides which hosts need a new certificate.

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Result, ensure};
use common::certificate_time::format_unix_time;
use net::tls::{self, TrustStore};

use super::summary::Summary;
use crate::commands::cert::host::Host;
use crate::commands::files::read_if_exists;

/// A certificate is renewed this long before it expires. The period starts before the nodes' warnings do, so the command
/// always resolves such a warning.
const RENEWAL_PERIOD: Duration = Duration::from_hours(90 * 24);

/// Returns the first line of `node.pem`. It records the certificate's names, so that a later run can detect a change
/// without parsing X.509. PEM allows text before the certificate (RFC 7468, §5.2).
pub(super) fn format_certificate_header(host: &Host) -> String {
    format!("Issued for {}\n", host.names().join(","))
}

/// Returns why the certificate in `host_dir` must be issued again, or `None` if it can be kept.
pub(super) fn find_renewal_reason(host_dir: &Path, host: &Host, trusted: &TrustStore) -> Result<Option<String>> {
    let (path, key_path) = (host_dir.join("node.pem"), host_dir.join("node.key"));
    if !key_path.exists() {
        return Ok(Some("node.key was missing".to_owned()));
    }
    let Some(text) = read_if_exists(&path)? else {
        return Ok(Some("node.pem was missing".to_owned()));
    };
    let Some(certificate) = tls::read_certificates(&path).unwrap_or_default().into_iter().next() else {
        return Ok(Some("node.pem contained no certificate".to_owned()));
    };
    let reason = if let Some(expiry) = tls::expires_at_s(&certificate).and_then(describe_near_expiry) {
        format!("the old certificate {expiry}")
    } else if tls::read_cert_and_key(&path, &key_path).is_err() {
        "the old certificate did not match node.key".to_owned()
    } else if trusted.verify_for_host(&certificate, host.name()).is_err() {
        "the old certificate could not be verified with ca.pem".to_owned()
    } else if !text.starts_with(format_certificate_header(host).as_bytes()) {
        "the host's names have changed".to_owned()
    } else {
        return Ok(None);
    };
    Ok(Some(reason))
}

/// Reads the cluster's CA certificate at `path`. `host_dirs` contain the copies that the hosts have received.
///
/// # Errors
///
/// Fails if the certificate is missing, has expired, or belongs to another CA than the copies.
pub(super) fn read_authority(path: &Path, host_dirs: &[impl AsRef<Path>], summary: &mut Summary) -> Result<TrustStore> {
    let name = path.display();
    ensure!(
        path.exists(),
        "the CA certificate {name} is missing; restore it, e.g. from ca.pem on one of the hosts"
    );
    let certificates = tls::read_certificates(path)?;
    for copy in host_dirs.iter().map(|host_dir| host_dir.as_ref().join("ca.pem")) {
        // A bundle with both the old and a new CA is a step of a CA rotation, and keeps the cluster connected.
        let copied = tls::read_certificates(&copy).unwrap_or_default();
        ensure!(
            copied.is_empty() || copied.iter().any(|old| certificates.contains(old)),
            "{name} and {} contain different CA certificates, and the CA of a cluster is never replaced; restore \
             the cluster's CA certificate in both files",
            copy.display()
        );
    }
    // A generated CA does not expire, but the operator may have signed its certificate again.
    if let Some(expires_at_s) = certificates.iter().filter_map(tls::expires_at_s).max()
        && let Some(expiry) = describe_near_expiry(expires_at_s)
    {
        let text = format!("the CA certificate {name} {expiry}; see \"CA rotation\" in docs/operations/tls.md");
        ensure!(expires_at_s >= now_s(), text);
        summary.add_warning(text);
    }
    Ok(TrustStore::read(path)?)
}

/// Returns e.g. `expired at 2030-12-31T23:59:59Z`, or `None` if the renewal period has not begun.
fn describe_near_expiry(expires_at_s: u64) -> Option<String> {
    let verb = match expires_at_s.checked_sub(now_s()) {
        Some(left_s) if left_s >= RENEWAL_PERIOD.as_secs() => return None,
        Some(_) => "expires",
        None => "expired",
    };
    Some(format!("{verb} at {}", format_unix_time(expires_at_s)))
}

fn now_s() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
