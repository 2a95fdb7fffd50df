//! Access control for the watches of end users. A user can watch the documents that the collection's rules allow the user
//! to read, for as long as those rules and the user's session remain valid.
//!
//! When the rules of a collection change, the watches of end users end at that position of the change log, and their clients
//! subscribe again. A decision that depends on `get()`, `now` or the policy stays with its watch, which renews it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawDocument, RawDocumentBuf};
use futures::future::BoxFuture;
use yunbase_auth::Auth;
use yunbase_auth::lease::{Holder, Lapse, Leases};
use yunbase_base::call::{Caller, Failure};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::request_id;
use yunbase_base::roles::Action;
use yunbase_realtime::access::{Access, Grant, KeysOnly, Standing};
use yunbase_realtime::query::WatchQuery;
use yunbase_router::{Router, decide_watch};
use yunbase_rules::enforce::watch::Decision;
use yunbase_rules::fill_in;
use yunbase_rules::refusal::DENIED;

/// Longest that a decision may take.
const DECISION_TIMEOUT: Duration = Duration::from_secs(5);

/// Administrators by their key, end users by rules and session.
pub struct ByRules {
    keys: KeysOnly,
    router: Arc<Router>,
    leases: Leases,
}

impl ByRules {
    /// Decides by `keys`, the rules that `router` knows, and the sessions of `auth`.
    pub fn new(keys: KeysOnly, router: Arc<Router>, auth: Arc<Auth>) -> Self {
        let leases = Leases { keys: keys.0.clone(), auth: Some(auth), operators: None };
        Self { keys, router, leases }
    }

    /// The restriction of the grant is as of `opened_ms`, so that a watch has the same one when it resumes.
    async fn decide_at(
        &self,
        caller: &Caller,
        place @ (env, collection): (&str, &str),
        query: &RawDocument,
        opened_ms: i64,
    ) -> Result<(Grant, Option<Decision>), Failure> {
        let Caller::User(user) = caller else {
            return Ok((self.keys.admit(caller, env, collection, query).await?, None));
        };
        let deadline = Instant::now() + DECISION_TIMEOUT;
        let decided = decide_watch(&self.router, user, place, query, opened_ms, deadline);
        let (decision, version) = decided.await.map_err(|mut failure| {
            let traces = &self.router.recorder().traces;
            let watch = ("database.watch", collection);
            traces.add_refusal(env, caller, &request_id(), watch, &failure);
            if failure.code == DENIED {
                failure.code = ErrorCode::CollectionPermissionDenied.into();
            }
            failure
        })?;
        let grant = Grant { restriction: decision.restriction(opened_ms)?, version };
        Ok((grant, (!decision.is_constant()).then_some(decision)))
    }
}

impl Access for ByRules {
    fn admit<'a>(
        &'a self,
        caller: &'a Caller,
        env: &'a str,
        collection: &'a str,
        query: &'a RawDocument,
    ) -> BoxFuture<'a, Result<Grant, Failure>> {
        let decided = self.decide_at(caller, (env, collection), query, now_ms());
        Box::pin(async { Ok(decided.await?.0) })
    }

    fn decide<'a>(
        &'a self,
        query: &'a WatchQuery,
        filter: &'a RawDocument,
    ) -> BoxFuture<'a, Result<(Grant, Option<Decision>), Failure>> {
        let place = (query.env.as_str(), query.collection.as_str());
        Box::pin(self.decide_at(&query.opened_by, place, filter, query.now_ms))
    }

    fn fill(&self, caller: &Caller, query: RawDocumentBuf) -> Result<RawDocumentBuf, Failure> {
        match caller {
            Caller::User(user) => fill_in(&query, user),
            Caller::Administrator { .. } | Caller::System => Ok(query),
        }
    }

    fn standing<'a>(&'a self, caller: &'a Caller, env: &'a str) -> BoxFuture<'a, Standing> {
        Box::pin(async move {
            let standing = self.try_standing(caller, env).await;
            standing.unwrap_or(Standing::Good)
        })
    }

    fn try_standing<'a>(&'a self, caller: &'a Caller, env: &'a str) -> BoxFuture<'a, Result<Standing, Failure>> {
        let lease = self.leases.grant(env, Holder::of(caller, None), Action::DataRead);
        Box::pin(async move {
            match lease.check().await {
                Ok(()) => Ok(Standing::Good),
                // The user is still signed in, under another `_openid`.
                Err(Lapse::Ended(failure)) if failure.code == ErrorCode::AccessTokenExpired => Err(failure),
                Err(Lapse::Ended(_)) => Ok(Standing::Ended),
                Err(Lapse::Unknown(failure)) => Err(failure),
            }
        })
    }
}
