//! A failure as 0.6.0 sends it.

use serde::{Deserialize, Serialize};
use yunbase_base::call::{Failure, Retry};

#[derive(Serialize, Deserialize)]
pub(super) struct WireFailure {
    code: String,
    message: String,
    retry: u8,
}

impl From<Failure> for WireFailure {
    fn from(failure: Failure) -> Self {
        let retry = match failure.retry {
            Retry::Never => 0,
            Retry::Safe => 1,
            Retry::SameSequence => 2,
        };
        Self { code: failure.code.into_owned(), message: failure.message, retry }
    }
}

impl From<WireFailure> for Failure {
    fn from(wire: WireFailure) -> Self {
        let retry = match wire.retry {
            0 => Retry::Never,
            1 => Retry::Safe,
            _ => Retry::SameSequence,
        };
        Self::new(wire.code, wire.message, retry)
    }
}
