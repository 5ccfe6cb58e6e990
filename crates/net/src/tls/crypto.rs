//! The cryptography provider and its limits.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

/// Returns the cryptography provider for all connections.
#[expect(
    deprecated,
    reason = "rustls prefers a post-quantum provider, whose C code takes minutes to build"
)]
pub(super) fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Returns whether a DER-encoded key or certificate uses the P-521 curve, which the `ring` provider does not support.
pub(super) fn uses_p521_curve(der: &[u8]) -> bool {
    /// The OID 1.3.132.0.35, including its tag and length.
    const P521_CURVE_OID: &[u8] = &[0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];
    der.windows(P521_CURVE_OID.len()).any(|window| window == P521_CURVE_OID)
}
