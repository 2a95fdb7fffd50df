//! The interface that authorizes watches.

use std::sync::Arc;

use bson::{RawDocument, RawDocumentBuf};
use futures::future::BoxFuture;
use yunbase_base::call::{Caller, Failure, KeyDirectory, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_rules::enforce::watch::Decision;

use crate::query::WatchQuery;

/// Collections whose names begin so belong to the system.
const SYSTEM_PREFIXES: [&str; 2] = ["_sys.", "_cluster."];

/// What a caller may see of a collection.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Grant {
    /// Readable are the documents that match this filter; empty = all. Watches of callers with equal restrictions
    /// share one evaluation.
    pub restriction: RawDocumentBuf,
    /// Changes with the rules that say so.
    pub version: u64,
}

/// Whether a caller may continue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// As before.
    Good,
    /// The session or key has ended: its sockets close.
    Ended,
}

/// Decides what callers may watch. Asked when a watch opens or resumes, and once more when its first answer has been
/// read; from then on the change log supplies the changes that end it.
pub trait Access: Send + Sync + 'static {
    /// What `caller` may read of `collection` by `query`, or a refusal with `COLLECTION_PERMISSION_DENIED`.
    fn admit<'a>(
        &'a self,
        caller: &'a Caller,
        env: &'a str,
        collection: &'a str,
        query: &'a RawDocument,
    ) -> BoxFuture<'a, Result<Grant, Failure>>;

    /// Like [`Self::admit`] for the caller of `query`, whose filter is `filter`. Also returns the decision behind the grant, if
    /// `get()`, `now` or the policy can change it.
    fn decide<'a>(
        &'a self,
        query: &'a WatchQuery,
        filter: &'a RawDocument,
    ) -> BoxFuture<'a, Result<(Grant, Option<Decision>), Failure>> {
        let grant = self.admit(&query.opened_by, &query.env, &query.collection, filter);
        Box::pin(async { Ok((grant.await?, None)) })
    }

    /// A query with the caller's own placeholders filled in.
    fn fill(&self, caller: &Caller, query: RawDocumentBuf) -> Result<RawDocumentBuf, Failure> {
        let _ = caller;
        Ok(query)
    }

    /// Whether the caller's session or key still opens anything. Asked every few seconds too, because sessions and keys
    /// also end by the clock.
    fn standing<'a>(&'a self, caller: &'a Caller, env: &'a str) -> BoxFuture<'a, Standing>;

    /// Like [`Self::standing`], but fails retryably if the answer cannot be determined, as without a quorum. No watch opens
    /// then, and none ends.
    fn try_standing<'a>(&'a self, caller: &'a Caller, env: &'a str) -> BoxFuture<'a, Result<Standing, Failure>> {
        Box::pin(async move { Ok(self.standing(caller, env).await) })
    }
}

/// Administrators see everything as long as their key is valid; end users nothing.
pub struct KeysOnly(pub Arc<dyn KeyDirectory>);

impl Access for KeysOnly {
    fn admit<'a>(
        &'a self,
        caller: &'a Caller,
        _env: &'a str,
        collection: &'a str,
        _query: &'a RawDocument,
    ) -> BoxFuture<'a, Result<Grant, Failure>> {
        let system = SYSTEM_PREFIXES.iter().any(|prefix| collection.starts_with(prefix));
        let outcome = match caller {
            Caller::User(_) => Err(denied("this version has no access rules: end users may not watch")),
            Caller::Administrator { .. } if system => {
                Err(denied("collections whose names begin with `_sys.` or `_cluster.` are reserved for the system"))
            }
            Caller::Administrator { .. } | Caller::System => Ok(Grant::default()),
        };
        Box::pin(std::future::ready(outcome))
    }

    fn standing<'a>(&'a self, caller: &'a Caller, env: &'a str) -> BoxFuture<'a, Standing> {
        let good = match caller {
            Caller::Administrator { key_id } => self
                .0
                .find(key_id)
                .is_some_and(|key| key.in_force(now_ms()) && key.env.as_deref().is_none_or(|own| own == env)),
            Caller::User(_) => false,
            Caller::System => true,
        };
        let standing = if good { Standing::Good } else { Standing::Ended };
        Box::pin(std::future::ready(standing))
    }
}

fn denied(message: &str) -> Failure {
    Failure::new(ErrorCode::CollectionPermissionDenied, message, Retry::Never)
}
