//! Names the likely cause of a failure to connect, such as a wrong scheme or port.

const RAFT_PORT_HINT: &str = "check that this is the node's HTTP port (4001 by default) and not its Raft port";

/// What to do after a response with status 401 and no explanation.
pub const CREDENTIALS_HINT: &str = "the credentials are missing or wrong; use --user or --token-file";

/// Part of rustls's message for a server whose certificate has expired.
const EXPIRED_CERTIFICATE: &str = "invalid peer certificate: certificate expired";

/// Parts of error messages, and their hints. reqwest does not expose the types of TLS and protocol errors.
const HINTS: [(&str, &str); 11] = [
    (
        "Connection refused",
        "check that quorlited is running, and that the address is correct",
    ),
    (
        "InvalidContentType",
        "this port does not use TLS; connect with http instead of https",
    ),
    (
        "HTTP request to an HTTPS server",
        "this port uses TLS; connect with https instead of http",
    ),
    (
        "UnknownIssuer",
        "pass the certificate of the server's CA with --ca-cert",
    ),
    (
        "not valid for name",
        "connect with a host name that the server's certificate lists",
    ),
    (
        "CertificateRequired",
        "the server requires mutual TLS; use --client-cert and --client-key",
    ),
    (EXPIRED_CERTIFICATE, "renew the server's certificate"),
    ("CertificateExpired", "renew the certificate that --client-cert names"),
    // The Raft port closes a connection that does not start with its handshake.
    ("Connection reset", RAFT_PORT_HINT),
    ("connection closed before message completed", RAFT_PORT_HINT),
    ("tls handshake eof", RAFT_PORT_HINT),
];

/// Parts of rustls's messages for a handshake that either side has rejected.
const TLS_ERRORS: [&str; 4] = [
    "invalid peer certificate",
    "peer is incompatible",
    "received corrupt message",
    "received fatal alert",
];

/// Returns whether the error message `reason` describes a rejected TLS handshake. The server is then reachable, but its
/// certificate or the client's TLS settings are wrong.
pub fn is_tls_error(reason: &str) -> bool {
    TLS_ERRORS.iter().any(|symptom| reason.contains(symptom))
}

/// Returns whether the error message `reason` reports that the server's certificate has expired.
pub fn is_expired_certificate_error(reason: &str) -> bool {
    reason.contains(EXPIRED_CERTIFICATE)
}

/// Appends the likely cause, if one is known, to the error message `reason`. Use this only for a node that has not
/// responded successfully yet, because a crash also closes connections.
pub fn add_connection_hint(reason: &str) -> String {
    match HINTS.iter().find(|(symptom, _)| reason.contains(symptom)) {
        Some((_, hint)) => format!("{}; {hint}", reason.trim_end_matches(['.', '\n'])),
        None => reason.to_owned(),
    }
}
