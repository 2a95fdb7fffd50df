//! Writes to many documents, which take several commands and so are not atomic.
//!
//! The leader checks every match before the first command (`check`), so a write that cannot succeed changes nothing. Other writes
//! can still make a later command fail. That failure has its own code, and says what was written. `rehearsal` runs the same check
//! as a read, and `steps` plans the commands.

mod check;
mod rehearsal;
mod steps;
#[cfg(test)]
mod tests;

pub(crate) use self::check::Checks;
pub(crate) use self::rehearsal::rehearse;
pub use self::rehearsal::{Rehearsal, Rehearsed};
pub(crate) use self::steps::ManyProgress;
use crate::error::{Error, ErrorCode, ErrorKind};
use crate::guard::Guard;
use crate::history::Author;
use crate::value::decode_value;

/// The feature level from which a partial write is stored as such.
pub(crate) const LEVEL: u32 = 6;

/// Names the document with the encoded `id` in its error.
pub(crate) fn at_document(error: Error, id: &[u8], guard: Option<&Guard>) -> Error {
    let Some(id) = shown_id(id, guard) else { return error };
    Error { message: format!("cannot change the document with _id {id}: {}", error.message), ..error }
}

/// Adds to `cause` that a write has come as far as the encoded `id`.
pub(crate) fn after_document(cause: String, id: &[u8], guard: Option<&Guard>) -> String {
    let Some(id) = shown_id(id, guard) else { return cause };
    format!("the documents after _id {id} remain, and `$gt` selects those with that type of _id: {cause}")
}

/// An end user is not shown an `_id`, because she may not be allowed to read its document.
fn shown_id(id: &[u8], guard: Option<&Guard>) -> Option<String> {
    let (id, _) = decode_value(id, false).ok().filter(|_| guard.is_none())?;
    Some(id.to_string().chars().take(200).collect())
}

/// The message of a write that fails for `cause` after it has changed `count` documents.
pub fn partial_message(cause: &str, count: u64, author: Option<&Author>) -> String {
    match author {
        Some(author) => {
            let operation = format!("{:016x}", author.operation);
            format!(
                "the write stopped after changing {count} documents; remove the cause and repeat it only for the remaining documents; operation {operation} can be undone only while the history lists it, and a full disk can delete the history: {cause}"
            )
        }
        None => format!("the write stopped after changing {count} documents: {cause}"),
    }
}

/// The outcome of a write whose step is refused after earlier steps have changed `count` documents up to the encoded `done_to`.
pub(crate) fn after_steps(
    error: Error,
    count: u64,
    done_to: &[u8],
    guard: Option<&Guard>,
    author: Option<&Author>,
) -> Error {
    // These are not the outcome of the write, which this attempt or another continues.
    let is_passing = matches!(error.code, ErrorCode::Replan | ErrorCode::AccessChanged)
        || error.kind.as_deref() == Some(&ErrorKind::Superseded);
    if count == 0 || is_passing {
        return error;
    }
    let cause = after_document(error.message, done_to, guard);
    Error::new(ErrorCode::PartialWrite, partial_message(&cause, count, author))
}
