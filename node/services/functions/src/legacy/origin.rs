//! Who wrote the event of a call. The calling function's worker says so with white space before the last brace (`js/legacy/authored.js`).

use yunbase_base::functions::call::FunctionCall;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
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
    pub(super) fn of(call: &FunctionCall) -> Self {
        match (call.depth, &call.event[..]) {
            (1.., [.., b'\r', b'}']) => Self::Authored,
            (1.., [.., b'\t', b'\n', b'}']) => Self::Routed,
            (1.., [.., before, b'}']) if *before != b'\n' => Self::Unmarked,
            _ => Self::Caller,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_function_can_mark_an_event_as_its_own() {
        for (depth, event, expected) in
            [(0, "{\r}", Origin::Caller), (1, "{}", Origin::Unmarked), (1, "{\r}", Origin::Authored)]
        {
            let mut call = crate::runs::tests::call("r1");
            (call.depth, call.event) = (depth, event.into());
            assert_eq!(Origin::of(&call), expected);
        }
    }
}
