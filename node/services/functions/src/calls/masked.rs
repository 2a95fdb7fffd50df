//! Keeps a sign-in code out of the errors of the function that sends it, which traces and logs show to operators.

use serde::Deserialize;
use yunbase_base::call::{Caller, Failure};
use yunbase_base::functions::call::FunctionCall;
use yunbase_workers::Level;

use crate::record::LogRecord;

const MASK: &str = "******";
/// How the event of a sender begins.
const EVENT_PREFIX: &[u8] = br#"{"channel":"#;

/// The sign-in code in the event of a call.
#[derive(Clone, Deserialize)]
pub(super) struct Code {
    code: String,
}

impl Code {
    /// The event decides, because the sender's key is not passed to another node, nor to a function that the sender calls.
    pub(super) fn of(call: &FunctionCall) -> Option<Self> {
        if matches!(call.caller, Caller::User(_)) || !call.event.starts_with(EVENT_PREFIX) {
            return None;
        }
        let found: Self = serde_json::from_slice(&call.event).ok()?;
        let is_code = found.code.len() == MASK.len();
        (is_code && found.code.bytes().all(|byte| byte.is_ascii_digit())).then_some(found)
    }

    pub(super) fn mask_failure(&self, failure: &mut Failure) {
        failure.message = failure.message.replace(&self.code, MASK);
    }

    /// Lines below the level of errors stay, so that a sender for development can print the code.
    pub(super) fn mask_record(&self, record: &mut LogRecord) {
        record.message = record.message.replace(&self.code, MASK);
        for line in &mut record.lines {
            if matches!(line.level, Level::Error) {
                line.text = line.text.replace(&self.code, MASK);
            }
        }
    }
}
