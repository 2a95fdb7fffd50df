//! Who makes the current write, for the history of the documents.
//!
//! The node that receives a request names its author, which then stays with the task, also through the node's own calls for it.
//! It must never decide access: the request's `Caller` does that.

use std::sync::Arc;

use yunbase_base::audit::record::bounded;
use yunbase_base::call::{Caller, SessionSequence};
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_docdb_core::history::Author;

use crate::Router;

/// Every change stores its origin.
const NAME_BYTES_MAX: usize = 128;

tokio::task_local! {
    static CURRENT: Option<Arc<Author>>;
}

/// The author of the current task's writes.
pub(crate) fn current() -> Option<Arc<Author>> {
    CURRENT.try_with(Option::clone).ok().flatten()
}

/// Makes `author` the current one during `request`.
pub(crate) fn scope<F: Future>(author: Option<Arc<Author>>, request: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(author, request)
}

impl Router {
    /// The author of a write. Requests whose ids agree before a `#` are one operation, as are those of one call of a function, and
    /// the attempts under one exactly-once name.
    pub(crate) fn author_of(
        &self,
        caller: &Caller,
        request_id: &str,
        session: Option<SessionSequence>,
    ) -> Option<Arc<Author>> {
        let shared = request_id.split_once('#').map(|(shared, _)| shared);
        let origin = |kind: &str, name: &str| format!("{kind}:{}", bounded(name, NAME_BYTES_MAX));
        let origin = match caller {
            // The node names its own work at the start of the id, as in `erasure:ID#REQUEST`.
            Caller::System => shared?.split(':').next()?.to_owned(),
            Caller::User(user) => origin("user", &user.uid),
            Caller::Administrator { key_id } if FunctionKeys::is_id(key_id) => {
                let holder = FunctionKeys::of_cluster(self.map.clone()).holder_of(key_id)?;
                let call = holder.call_id.as_deref().unwrap_or(key_id);
                let user = holder.right.user.map(|user| origin("user", &user.uid));
                let on_behalf = user.unwrap_or_default();
                // A client can give two calls the same id.
                let call = format!("{on_behalf} {call} {}", holder.right.until_ms);
                let author = Author::new(origin("function", &holder.function), call.as_bytes());
                let operation = holder.cause.map_or(author.operation, |cause| cause.operation(author.operation));
                return Some(Arc::new(Author { operation, on_behalf, ..author }));
            }
            Caller::Administrator { key_id } => match key_id.strip_prefix("operator:") {
                Some(name) => origin("operator", name),
                None => origin("key", key_id),
            },
        };
        Some(Arc::new(match (shared, session) {
            (Some(shared), _) => Author::new(origin, shared.as_bytes()),
            (None, Some(name)) => {
                let name = [name.session, name.sequence].map(u64::to_be_bytes);
                Author::new(origin, name.as_flattened())
            }
            (None, None) => Author::new(origin, &rand::random::<[u8; 16]>()),
        }))
    }
}
