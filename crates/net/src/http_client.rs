//! Configures the HTTP clients with which the server connects to other systems: a CDC webhook, Consul or etcd.

use std::error::Error as _;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Certificate, Client, ClientBuilder, Identity, Url};

/// TLS settings for connections to one server. Certificates and keys are PEM-encoded.
#[derive(Default)]
pub struct TlsSettings {
    /// The name that the server's certificate must contain, if it differs from the host in the URL.
    pub server_name: Option<String>,
    /// Bundles of trusted CA certificates, or empty to use the system's CAs.
    pub authorities: Vec<Vec<u8>>,
    /// The client certificate for mutual TLS.
    pub certificate: Option<Vec<u8>>,
    /// The private key of `certificate`.
    pub key: Option<Vec<u8>>,
    /// Disables certificate verification.
    pub is_insecure: bool,
}

impl TlsSettings {
    /// Returns a builder for a client that connects to `url` without a proxy, and the URL to send requests to.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if a certificate, the key or the server name is invalid.
    #[expect(
        deprecated,
        reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
    )]
    pub fn configure_client(&self, mut url: Url) -> Result<(ClientBuilder, Url), String> {
        // Installing the cryptography provider fails only if one is already installed, so the error can be ignored.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = Client::builder().no_proxy();
        match (&self.certificate, &self.key) {
            (Some(certificate), Some(key)) => {
                let identity = Identity::from_pem(&[certificate, &b"\n"[..], key].concat());
                builder = builder.identity(identity.map_err(invalid_setting_error("client certificate or key"))?);
            }
            (None, None) => {}
            _ => return Err("a client certificate and its key must be given together".to_owned()),
        }
        if url.scheme() != "https" {
            // Avoid loading the system's CA certificates, which takes milliseconds.
            return Ok((builder.tls_certs_only([]), url));
        }
        if let (Some(name), Some(host)) = (&self.server_name, url.host_str()) {
            builder = builder.dns_resolver(FixedHostResolver(host.to_owned()));
            url.set_host(Some(name))
                .map_err(|_| format!("invalid TLS server name {name:?}"))?;
        }
        if !self.authorities.is_empty() {
            let authorities = Certificate::from_pem_bundle(&self.authorities.join(&b'\n'));
            builder = builder.tls_certs_only(authorities.map_err(invalid_setting_error("CA certificate"))?);
        }
        Ok((builder.tls_danger_accept_invalid_certs(self.is_insecure), url))
    }
}

fn invalid_setting_error(what: &str) -> impl FnOnce(reqwest::Error) -> String {
    move |error| format!("invalid {what}: {}", error.source().unwrap_or(&error))
}

/// A DNS resolver that ignores the requested name and resolves the configured host instead. This lets the URL carry the
/// TLS server name while the client connects to the real host.
struct FixedHostResolver(String);

impl Resolve for FixedHostResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let host = self.0.clone();
        Box::pin(async move {
            let found: Vec<_> = tokio::net::lookup_host((host, 0)).await?.collect();
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}
