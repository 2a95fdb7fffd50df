//! Derives the outcome of a whole call from the failure of one attempt.

use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::bulk::partial_message;

use crate::author;
use crate::group_runtime::Attempt;

/// Something may have happened, and nobody knows.
pub(super) fn unknown(reason: String) -> Failure {
    Failure::new(ErrorCode::ServerTimeout, reason, Retry::SameSequence)
}

/// A failure that a leader reported: unknown outcomes are tried again here, everything else is final.
pub(super) fn settle<T>(failure: Failure) -> Attempt<T> {
    match failure.retry {
        Retry::SameSequence => Attempt::Unknown(failure.message),
        Retry::Never | Retry::Safe => Attempt::Done(Err(failure)),
    }
}

/// The failure of a write of which an earlier attempt may have taken effect, if it is `doubtful`. That this attempt did nothing
/// must then not read as "nothing happened", neither by the advice nor by the code, which is all that the official clients go by.
pub(super) fn doubt(failure: Failure, doubtful: bool) -> Failure {
    // A final failure is the outcome of the write itself: a retry under the same name returns the first outcome.
    if !doubtful || failure.retry != Retry::Safe {
        return failure;
    }
    // The code that compiles the rules depends on this error code, and retries under the same name.
    if failure.code == ErrorCode::AccessChanged {
        return Failure { retry: Retry::SameSequence, ..failure };
    }
    unknown(format!(
        "this write may or may not have been applied, so check before retrying; the last attempt failed with {failure}"
    ))
}

/// The final failure of a write that has changed `count` documents.
pub(super) fn partial(failure: Failure, count: u64) -> Failure {
    if failure.code == ErrorCode::DatabasePartialWrite {
        return failure;
    }
    let message = partial_message(&failure.message, count, author::current().as_deref());
    Failure::new(ErrorCode::DatabasePartialWrite, message, Retry::Never)
}

/// Adds to an unknown outcome that a write to many documents may have been applied in part.
pub(super) fn of_bulk_write(mut failure: Failure) -> Failure {
    if failure.retry == Retry::SameSequence {
        failure.message.push_str("; it may have changed only some of the matching documents");
        if let Some(author) = author::current() {
            failure.message = format!("{}, as operation {:016x}", failure.message, author.operation);
        }
    }
    failure
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attempt_that_did_nothing_does_not_speak_for_the_one_before() {
        for code in [
            "RESOURCE_INSUFFICIENT",
            "EXCEED_CONCURRENT_REQUEST_LIMIT",
            "RESOURCE_NOT_INITIAL",
            "SERVER_TIMEOUT",
            "SESSION_EXPIRED",
        ] {
            let refused = Failure::new(code, "no room", Retry::Safe);
            assert_eq!(doubt(refused.clone(), false), refused);
            let told = doubt(refused, true);
            assert_eq!((told.code.as_ref(), told.retry), ("SERVER_TIMEOUT", Retry::SameSequence));
            assert!(told.message.ends_with(&format!("{code}: no room")), "{told}");
        }
    }

    #[test]
    fn the_outcome_of_the_write_itself_stays() {
        for doubtful in [false, true] {
            let refused = Failure::new("DATABASE_DUPLICATE_WRITE", "there", Retry::Never);
            assert_eq!(doubt(refused.clone(), doubtful), refused);
            let changed = Failure::new("ACCESS_CHANGED", "other rules", Retry::Safe);
            assert_eq!(doubt(changed, doubtful).code, "ACCESS_CHANGED");
        }
    }
}
