//! Explains an HTTP response that is not the expected one of a node, with the remedy.

use http::StatusCode;
use tonic::Status;

/// A longer text is a page, not a reason.
pub(super) const REASON_BYTES_MAX: usize = 300;

/// A response that refuses a step of the tunnel.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{message}")]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    message: String,
}

impl Refusal {
    /// `reason` is the body of the response if that is plain text.
    pub(super) fn new(status: StatusCode, reason: &str) -> Self {
        let reason = reason.trim().replace(char::is_control, " ");
        let advice = match status.as_u16() {
            200..=299 => {
                "with a page of its own, such as a login page; check the URL, and let the proxy pass paths that begin with /yunbase.v1. to the node"
            }
            300..=399 => {
                "and redirects to another address; use the https:// URL, or exempt paths that begin with /yunbase.v1. from the proxy's login"
            }
            401 | 403 | 407 => {
                "and denies access; exempt paths that begin with /yunbase.v1. from the proxy's login or firewall"
            }
            404 | 405 => {
                "and does not lead to a node that serves commands over HTTP/1.1; check the URL and proxy_pass, or upgrade the node"
            }
            413 => "because the request is too large; set `client_max_body_size 0;` in nginx",
            429 => "because of a rate limit; exempt paths that begin with /yunbase.v1. from it",
            502 | 503 => {
                "because it cannot reach the node; check that the node is running and that proxy_pass has its HTTP address"
            }
            504 => "because the node did not respond in time; check the node, and raise proxy_read_timeout in nginx",
            _ => "instead of passing the request on; check the URL's scheme and port, and the proxy's error log",
        };
        let is_specific = matches!(status.as_u16(), 400 | 410 | 429 | 503) && !reason.is_empty();
        let message = match is_specific {
            true => format!("the server answered HTTP {status}: {reason}"),
            false => format!("a proxy answered HTTP {status} {advice}"),
        };
        Self { status, message }
    }

    /// Whether the same request may succeed in a moment. During an upgrade, the next node may know the path.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self.status.as_u16(), 404 | 408 | 429 | 500..=599)
    }

    /// A login is final, so that the command fails at once instead of at its deadline.
    pub(super) fn to_status(&self) -> Status {
        match self.status.as_u16() {
            200..=399 | 401 | 403 | 407 => Status::permission_denied(&self.message),
            _ => Status::unavailable(&self.message),
        }
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn each_refusal_names_its_status_and_a_remedy() {
        for (status, reason, code, expected) in [
            (200, "", Code::PermissionDenied, "login page"),
            (302, "", Code::PermissionDenied, "https://"),
            (401, "no", Code::PermissionDenied, "login or firewall"),
            (400, "use\x1bTLS\n", Code::Unavailable, ": use TLS"),
            (413, "", Code::Unavailable, "client_max_body_size"),
            (502, "", Code::Unavailable, "proxy_pass"),
            (504, "", Code::Unavailable, "proxy_read_timeout"),
        ] {
            let refusal = Refusal::new(StatusCode::from_u16(status).unwrap(), reason);
            let text = refusal.to_string();
            assert_eq!(refusal.to_status().code(), code, "{text}");
            assert!(text.contains(&status.to_string()), "{text}");
            assert!(text.contains(expected), "{text}");
        }
    }
}
