//! Recognizes the host names that are safe from DNS rebinding.
//!
//! In this attack, a website makes its own name resolve to the victim's server, so that the browser considers the site's
//! requests same-origin. Only the name in `Host` reveals the attack.

use std::borrow::Cow;
use std::net::IpAddr;

use hyper::header::{HOST, HeaderName};
use hyper::http::request::Parts;

/// The header in which `quorlite proxy` passes on the `Host` of its client. Only a node can check that name, because the
/// check depends on the users file and on `-http-allow-origin`. Each proxy in a chain appends a value.
pub static PROXY_HOST_HEADER: HeaderName = HeaderName::from_static("x-quorlite-proxy-host");

/// Top-level domains that resolve only on private networks, so that no public website can use them. `local` also covers
/// Kubernetes names that end in `.cluster.local`.
const PRIVATE_DOMAINS: [&str; 4] = ["local", "internal", "lan", "svc"];

/// Returns the `host:port` that a request is addressed to, or an empty string if the request names no host.
pub fn requested_host(head: &Parts) -> Cow<'_, str> {
    match (head.uri.authority(), head.headers.get(HOST)) {
        (Some(authority), _) => authority.as_str().into(),
        (None, Some(host)) => String::from_utf8_lossy(host.as_bytes()),
        (None, None) => "".into(),
    }
}

/// Checks whether `name` is an IP address, or a name that no public website can have. The empty name, which non-browser
/// clients may send, is also accepted.
pub fn is_private_name(name: &str) -> bool {
    let name = name.trim_end_matches('.');
    let last_label = name.rsplit_once('.').map(|(_, label)| label);
    let is_private = |label: &str| PRIVATE_DOMAINS.iter().any(|domain| domain.eq_ignore_ascii_case(label));
    last_label.is_none_or(is_private) || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// Strips the port, if any, from `host:port`.
pub fn strip_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        Some(_) | None => authority,
    }
}
