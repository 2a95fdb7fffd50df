//! TLS settings for `https` endpoints.

use tonic::transport::{Certificate, ClientTlsConfig};

/// Trusts only the authorities in `ca_certificate_pem` if it is given, and otherwise those of the system.
pub fn config(ca_certificate_pem: Option<&str>) -> ClientTlsConfig {
    match ca_certificate_pem {
        Some(pem) => ClientTlsConfig::new().ca_certificate(Certificate::from_pem(pem)),
        None => ClientTlsConfig::new().with_native_roots(),
    }
}

/// Describes a connection error with its causes. The error itself says only "transport error".
pub fn causes(error: &tonic::transport::Error) -> String {
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(inner) = cause {
        let reason = inner.to_string();
        if !text.ends_with(&reason) {
            text = format!("{text}: {reason}");
        }
        cause = inner.source();
    }
    text
}
