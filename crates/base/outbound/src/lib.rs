//! The cryptography provider for all TLS connections, and what TLS clients share: the verification of servers against
//! an operator's certificates, and advice when a handshake fails.

mod advice;
mod trusted_certificates;

pub use advice::explain_handshake_failure;
pub use trusted_certificates::TrustedCertificates;

use rustls::crypto::{CryptoProvider, ring};
use std::sync::{Arc, LazyLock};

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    // Fails only if another provider was installed before, which then stays in use.
    let _ = ring::default_provider().install_default();
    CryptoProvider::get_default().cloned().unwrap_or_else(|| Arc::new(ring::default_provider()))
});

/// The provider to use in TLS configurations.
pub fn provider() -> Arc<CryptoProvider> {
    PROVIDER.clone()
}

/// Installs the provider as the default of this process. Call this before HTTP clients are built.
pub fn install() {
    LazyLock::force(&PROVIDER);
}
