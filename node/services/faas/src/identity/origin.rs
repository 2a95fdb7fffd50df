//! Who wrote the event of a call. The calling function's worker says so with white space before the last brace (`js/authored.js`).

use yunbase_base::functions::call::FunctionCall;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The first caller, directly or through a function that passes it on.
    Caller,
    /// The same, and that caller has also chosen the called function.
    Routed,
    /// The calling function.
    Authored,
    /// It has no sensitive members, or comes from an HTTP function or a bundled SDK.
    Unmarked,
}

impl Origin {
    pub(crate) fn of(call: &FunctionCall) -> Self {
        match (call.depth, &call.event[..]) {
            (1.., [.., b'\r', b'}']) => Self::Authored,
            (1.., [.., b'\t', b'\n', b'}']) => Self::Routed,
            (1.., [.., before, b'}']) if *before != b'\n' => Self::Unmarked,
            _ => Self::Caller,
        }
    }
}
