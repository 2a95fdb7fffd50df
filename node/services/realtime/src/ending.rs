//! Changes that end the watches of end users: new access rules and ended sessions, as read from the change log. A watch
//! receives no events after such a change.

use yunbase_base::call::{EndUser, Failure, Retry};
use yunbase_base::collections::SESSIONS;
use yunbase_base::error_code::ErrorCode;
use yunbase_docdb_core::change_log::{Change, ChangeKind};

use crate::query::WatchQuery;

/// A change that ends watches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The access rules of a collection were set.
    Rules { env: String, collection: String },
    /// A sign-in was ended.
    Session { env: String, id: String },
}

impl Ending {
    /// What `change` ends, if anything.
    pub(crate) fn of(change: &Change) -> Option<Self> {
        let env = || change.env.clone();
        match change.kind {
            ChangeKind::SetAccess => Some(Self::Rules { env: env(), collection: change.collection.clone() }),
            ChangeKind::Remove if change.collection == SESSIONS => {
                Some(Self::Session { env: env(), id: change.id()?.as_str()?.to_owned() })
            }
            _ => None,
        }
    }

    /// Why a watch of `query` by `user` ends; `None` when it does not.
    pub(crate) fn ends(&self, query: &WatchQuery, user: &EndUser) -> Option<Failure> {
        match self {
            Self::Rules { env, collection } => (query.env == *env && query.collection == *collection).then(|| {
                let message = "the caller's read permissions have changed; reopen the watch";
                Failure::new(ErrorCode::QueryidInvalidError, message, Retry::Never)
            }),
            Self::Session { env, id } => (query.env == *env && user.session == *id).then(|| {
                let message = "the session has ended; sign in again";
                Failure::new(ErrorCode::CollectionPermissionDenied, message, Retry::Never)
            }),
        }
    }
}
