//! Access control for the watches of end users. A user can watch the documents that the collection's rules allow the user
//! to read, for as long as those rules and the user's session remain valid.
//!
//! Rules are compiled when a watch opens or resumes, so `now` and `get()` have the values of that moment. When the rules
//! of a collection change, the watches of end users end at that position of the change log, and their clients subscribe
//! again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{RawDocument, RawDocumentBuf};
use futures::future::BoxFuture;
use yunbase_auth::Auth;
use yunbase_auth::lease::{Holder, Lapse, Leases};
use yunbase_base::call::{Caller, Failure};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::request_id;
use yunbase_base::roles::Action;
use yunbase_realtime::access::{Access, Grant, KeysOnly, Standing};
use yunbase_router::Router;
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
        let leases = Leases {
            keys: keys.0.clone(),
            auth: Some(auth),
            operators: None,
        };
        Self {
            keys,
            router,
            leases,
        }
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
        let Caller::User(user) = caller else {
            return self.keys.admit(caller, env, collection, query);
        };
        Box::pin(async move {
            let deadline = Instant::now() + DECISION_TIMEOUT;
            let readable = self.router.readable(user, env, collection, query, deadline);
            match readable.await {
                Ok((restriction, version)) => Ok(Grant {
                    restriction,
                    version,
                }),
                Err(mut failure) => {
                    let (traces, watch) = (
                        &self.router.recorder().traces,
                        ("database.watch", collection),
                    );
                    traces.add_refusal(env, caller, &request_id(), watch, &failure);
                    if failure.code == DENIED {
                        failure.code = ErrorCode::CollectionPermissionDenied.into();
                    }
                    Err(failure)
                }
            }
        })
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

    fn try_standing<'a>(
        &'a self,
        caller: &'a Caller,
        env: &'a str,
    ) -> BoxFuture<'a, Result<Standing, Failure>> {
        let lease = self
            .leases
            .grant(env, Holder::of(caller, None), Action::DataRead);
        Box::pin(async move {
            match lease.check().await {
                Ok(()) => Ok(Standing::Good),
                // The user is still signed in, under another `_openid`.
                Err(Lapse::Ended(failure)) if failure.code == ErrorCode::AccessTokenExpired => {
                    Err(failure)
                }
                Err(Lapse::Ended(_)) => Ok(Standing::Ended),
                Err(Lapse::Unknown(failure)) => Err(failure),
            }
        })
    }
}
