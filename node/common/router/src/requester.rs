//! The end user that the current request runs for, directly or through a function. Wasted scans are attributed to her.
//!
//! It must never decide access: the request's `Caller` does that.

use std::sync::Arc;

use yunbase_base::call::{Caller, EndUser, LoginType};
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_insight::waste::ANONYMOUS;
use yunbase_realtime::query::WatchQuery;

use crate::Router;

tokio::task_local! {
    static CURRENT: Requester;
}

/// Who a request runs for. Few requests waste work, so the id is computed on demand.
#[derive(Clone)]
pub(crate) enum Requester {
    /// The owner, a timer or the node.
    App,
    User(Arc<EndUser>),
    /// The key of a function's call, which names its user.
    Function(Arc<Router>, Arc<str>),
    /// The [`id`](Self::id) that another node has sent.
    Forwarded(u64),
}

/// The requester of the current task.
pub(crate) fn current() -> Requester {
    CURRENT.try_with(Requester::clone).unwrap_or(Requester::App)
}

impl Requester {
    pub(crate) fn of(router: &Arc<Router>, caller: &Caller) -> Self {
        match caller {
            Caller::User(user) => Self::User(user.clone()),
            Caller::Administrator { key_id } if FunctionKeys::is_id(key_id) => {
                Self::Function(router.clone(), key_id.as_str().into())
            }
            Caller::Administrator { .. } | Caller::System => Self::App,
        }
    }

    pub(crate) fn of_watch(query: &WatchQuery) -> Self {
        match &query.opened_by {
            Caller::User(user) => Self::User(user.clone()),
            Caller::Administrator { .. } | Caller::System => Self::App,
        }
    }

    /// Makes this the current requester during `request`.
    pub(crate) fn scope<F: Future>(self, request: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, request)
    }

    /// A hash of the user that is the same on all nodes, or `None` for the app.
    pub(crate) fn id(&self) -> Option<u64> {
        match self {
            Self::App => None,
            Self::User(user) => Some(hash(user)),
            Self::Function(router, key_id) => {
                let right = FunctionKeys::of_cluster(router.map.clone()).right_of(key_id)?;
                right.user.as_ref().map(hash)
            }
            Self::Forwarded(id) => Some(*id),
        }
    }
}

/// Has 48 bits, so that a JSON number holds it.
fn hash(user: &EndUser) -> u64 {
    if user.login_type == LoginType::Anonymous || user.is_visitor() {
        return ANONYMOUS;
    }
    let digest = blake3::hash(user.openid.as_bytes());
    digest.as_bytes().iter().take(6).fold(0, |id, byte| (id << 8) | u64::from(*byte))
}
