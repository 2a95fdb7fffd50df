//! Names of the system collections that more than one crate uses, and the rule for environment names.

use crate::call::{Failure, Retry};
use crate::cluster::records::CLUSTER_ENV;
use crate::error_code::ErrorCode;

/// File manifests, by path.
pub const FILES: &str = "_sys.files";
/// Sign-in sessions of end users.
pub const SESSIONS: &str = "_sys.sessions";
/// Function versions. Each references the chunks of its package.
pub const VERSIONS: &str = "_sys.function_versions";
/// The output and outcomes of function calls.
pub const FUNCTION_LOGS: &str = "_sys.function_logs";

/// Longest name of an environment, as the official clients allow it.
const ENV_NAME_BYTES_MAX: usize = 64;

/// Whether an environment may have this name.
pub fn check_env_name(name: &str) -> Result<(), Failure> {
    let well_formed = !name.is_empty()
        && name.len() <= ENV_NAME_BYTES_MAX
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
        && !name.starts_with('_');
    if well_formed && name != CLUSTER_ENV {
        return Ok(());
    }
    Err(Failure::new(
        ErrorCode::InvalidParam,
        format!(
            "invalid environment name `{name}`: use up to {ENV_NAME_BYTES_MAX} letters, digits, `-` and `_`, not beginning with `_`"
        ),
        Retry::Never,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_names_are_checked() {
        for good in ["demo", "prod-1", "a_b"] {
            assert!(check_env_name(good).is_ok(), "{good}");
        }
        for bad in ["", "_cluster", "a.b", "ü", &"x".repeat(65)] {
            assert!(check_env_name(bad).is_err(), "{bad}");
        }
    }
}
