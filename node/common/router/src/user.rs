//! Calls of end users. Their operations are checked against the current rules, and checked again if the rules change
//! during the call. Denials are recorded for diagnosis.

use std::sync::Arc;
use std::time::Instant;

use bson::{Bson, Document, RawDocument, RawDocumentBuf, doc};
use futures::future::BoxFuture;
use yunbase_base::call::{Call, Caller, EndUser, Failure, ReadLevel, Retry, SessionSequence};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_consensus::GroupId;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_rules::enforce::watch::{Decision, Watcher};
use yunbase_rules::limits::RECOMPILATIONS_MAX;
use yunbase_rules::refusal::DENIED;
use yunbase_rules::{Collections, Denial, Documents, InForce, Principal, Rules, enforce, fill_in, subject_of};

use crate::Router;
use crate::without_rules::in_force;

impl Router {
    pub(super) async fn run_for_user(&self, group: GroupId, call: Call, user: &EndUser) -> Result<OpReply, Failure> {
        let outcome = {
            let request = std::pin::pin!(async {
                subject_of(&call.op)?;
                match call.op.is_read() {
                    true => self.read_held(group, &call, user).await,
                    false => Box::pin(self.run_write(group, &call)).await,
                }
            });
            match self.recorder.traces.admits_note(&call.env) {
                true => self.noted((&call.env, user, &call.op), request).await,
                false => request.await,
            }
        };
        if let Err(failure) = &outcome
            && failure.code == DENIED
        {
            self.denials.record(Denial {
                at_ms: now_ms(),
                operation: subject_of(&call.op).map_or("administration", |(action, _)| action.as_str()),
                collection: call.op.collection().unwrap_or_default().to_owned(),
                request_id: call.request_id,
                env: call.env,
                uid: user.uid.clone(),
                reason: failure.message.clone(),
            });
        }
        outcome
    }

    async fn read_held(&self, group: GroupId, call: &Call, user: &EndUser) -> Result<OpReply, Failure> {
        for attempt in 0..RECOMPILATIONS_MAX {
            let op = self.enforced(group, call, user, attempt > 0).await?;
            match self.read(group, own(call, op, call.read_level)).await {
                Err(failure) if failure.code == ErrorCode::AccessChanged => {}
                outcome => return outcome,
            }
        }
        Err(changed_too_often())
    }

    /// Writes on behalf of any caller. The exactly-once name stays the same when a user's operation has to be compiled
    /// again: some steps of it may be done.
    pub(super) async fn write_held(
        &self,
        group: GroupId,
        call: &Call,
        session: SessionSequence,
    ) -> Result<OpReply, Failure> {
        let Caller::User(user) = &call.caller else {
            return self.write(group, call, session).await;
        };
        let mut may_be_partial = false;
        let refused = |failure: Failure, may_be_partial: bool| match may_be_partial {
            true => {
                let reason = "the access rules changed during the write, which may have changed some of its documents";
                Failure::new(ErrorCode::DatabasePartialWrite, format!("{reason}: {}", failure.message), Retry::Never)
            }
            false => failure,
        };
        for attempt in 0..RECOMPILATIONS_MAX {
            let enforced = self.enforced(group, call, user, attempt > 0).await;
            let held = own(call, enforced.map_err(|failure| refused(failure, may_be_partial))?, call.read_level);
            match self.write(group, &held, session).await {
                Err(failure) if failure.code == ErrorCode::AccessChanged => {
                    may_be_partial |= call.op.is_bulk() && failure.retry == Retry::SameSequence;
                }
                outcome => return outcome,
            }
        }
        Err(refused(changed_too_often(), may_be_partial))
    }

    /// What an end user may see of a collection by a query: a filter, and the version of the rules that say so.
    pub async fn readable(
        &self,
        user: &Arc<EndUser>,
        env: &str,
        collection: &str,
        query: &RawDocument,
        deadline: Instant,
    ) -> Result<(RawDocumentBuf, u64), Failure> {
        let now_ms = now_ms();
        let decided = decide_watch(self, user, (env, collection), query, now_ms, deadline);
        let (decision, version) = decided.await?;
        Ok((decision.restriction(now_ms)?, version))
    }

    /// The operation, held to the rules. A refusal never reaches the database, which would notice outdated rules,
    /// so it is only given by rules that were read for it.
    async fn enforced(&self, group: GroupId, call: &Call, user: &EndUser, afresh: bool) -> Result<Op, Failure> {
        match self.enforced_by(group, call, user, afresh).await {
            Err(refused) if !afresh && refused.code == DENIED => self.enforced_by(group, call, user, true).await,
            outcome => outcome,
        }
    }

    async fn enforced_by(&self, group: GroupId, call: &Call, user: &EndUser, afresh: bool) -> Result<Op, Failure> {
        let (_, collection) = subject_of(&call.op)?;
        let (version, rules) = self.rules_of(group, call, collection, afresh).await?;
        let asker = Principal { user, now_ms: now_ms() };
        let in_force = InForce { rules: &rules, version };
        let documents = GroupDocuments { router: self, group, call, afresh };
        enforce(call.op.clone(), asker, in_force, &documents).await
    }

    /// The rules of a collection: what this node knows of them, or afresh, as of a read that begins now. What it
    /// knows may be out of date.
    pub(super) async fn rules_of(
        &self,
        group: GroupId,
        call: &Call,
        collection: &str,
        afresh: bool,
    ) -> Result<(u64, Arc<Rules>), Failure> {
        let closes = self.closes_without_rules(&call.env, collection);
        self.rules_under(group, call, collection, afresh, closes).await
    }

    /// Like [`Self::rules_of`], under a policy that `closes` the collections without rules, or does not.
    async fn rules_under(
        &self,
        group: GroupId,
        call: &Call,
        collection: &str,
        afresh: bool,
        closes: bool,
    ) -> Result<(u64, Arc<Rules>), Failure> {
        let env = call.env.as_str();
        let mut identity = self.map.env_identity(env);
        if closes {
            // A change of the policy raises no version, so what was heard before it must not be found.
            identity.push_str("/closed");
        }
        if !afresh {
            let here = self.group(group).and_then(|local| local.database().access(env, collection).ok());
            let heard = self.rules.heard(&identity, collection);
            match (here, heard) {
                // Versions of an environment only grow.
                (Some(here), heard) if heard.as_ref().is_none_or(|(version, _)| *version <= here.version) => {
                    let rules = self.rules.compiled(env, collection, here.version, in_force(&here.document, closes))?;
                    return Ok((here.version, rules));
                }
                (_, Some(heard)) => return Ok(heard),
                (_, None) => {}
            }
        }
        let level = if call.op.is_read() { call.read_level } else { ReadLevel::Linearizable };
        let get = Op::GetAccess { collection: collection.to_owned() };
        let (version, access) = match Box::pin(self.read(group, own(call, get, level))).await? {
            OpReply::Described { documents } => access_of(&documents),
            _ => None,
        }
        .ok_or_else(|| {
            Failure::new(
                ErrorCode::SysErr,
                "unexpected reply from the group: expected an access document",
                Retry::Never,
            )
        })?;
        let rules = self.rules.compiled(env, collection, version, in_force(&access, closes))?;
        self.rules.hear(&identity, collection, version, rules.clone());
        Ok((version, rules))
    }
}

/// Decides about a watch that was first opened at `opened_ms`. Also returns the version of the rules, which are read afresh.
pub fn decide_watch<'a>(
    router: &'a Router,
    user: &'a Arc<EndUser>,
    (env, collection): (&'a str, &'a str),
    query: &'a RawDocument,
    opened_ms: i64,
    deadline: Instant,
) -> BoxFuture<'a, Result<(Decision, u64), Failure>> {
    Box::pin(async move {
        let call = &Call {
            caller: Caller::User(user.clone()),
            env: env.to_owned(),
            op: Op::Find { collection: collection.to_owned(), find: FindOp::default() },
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline,
            request_id: String::new(),
        };
        let group = router.group_of(env)?;
        subject_of(&call.op)?;
        let closes = router.closes_without_rules(env, collection);
        let (version, rules) = router.rules_under(group, call, collection, true, closes).await?;
        let watcher = Watcher {
            user: user.clone(),
            collection: collection.to_owned(),
            may_be_default: !closes && matches!(*rules, Rules::Private),
            rules,
            filter: fill_in(query, user)?,
            opened_ms,
        };
        let documents = GroupDocuments { router, group, call, afresh: true };
        let decided = Decision::new(watcher, now_ms(), &documents).await;
        if router.recorder.traces.admits_note(env) {
            router.note_watch((env, collection), user, query, decided.as_ref().err()).await;
        }
        Ok((decided?, version))
    })
}

/// The node's own call for the sake of a user's, with its deadline.
fn own(call: &Call, op: Op, read_level: ReadLevel) -> Call {
    Call {
        caller: Caller::System,
        env: call.env.clone(),
        op,
        session: None,
        read_level,
        deadline: call.deadline,
        request_id: call.request_id.clone(),
    }
}

pub(crate) fn access_of(documents: &[RawDocumentBuf]) -> Option<(u64, RawDocumentBuf)> {
    let document = documents.first()?;
    let version = u64::try_from(document.get_i64("version").ok()?).ok()?;
    Some((version, document.get_document("access").ok()?.to_owned()))
}

fn changed_too_often() -> Failure {
    Failure::new(
        ErrorCode::DatabaseRequestFailed,
        "the access rules changed repeatedly during the request; retry",
        Retry::Safe,
    )
}

/// Documents of the call's environment, for `get()` in rules.
struct GroupDocuments<'a> {
    router: &'a Router,
    group: GroupId,
    call: &'a Call,
    afresh: bool,
}

impl Collections for GroupDocuments<'_> {
    fn rules<'a>(&'a self, collection: &'a str) -> BoxFuture<'a, Result<(u64, Arc<Rules>), Failure>> {
        Box::pin(self.router.rules_of(self.group, self.call, collection, self.afresh))
    }
}

impl Documents for GroupDocuments<'_> {
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(async move {
            let filter: Document = doc! { "_id": id.clone() };
            let filter = RawDocumentBuf::try_from(&filter)
                .map_err(|error| Failure::new(ErrorCode::InvalidParam, error.to_string(), Retry::Never))?;
            let find = Op::Find { collection: collection.to_owned(), find: FindOp { filter, ..FindOp::default() } };
            let read = self.router.read(self.group, own(self.call, find, ReadLevel::Linearizable));
            match read.await {
                Ok(OpReply::Found { documents, .. }) => Ok(documents.into_iter().next()),
                Ok(_) => Ok(None),
                Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => Ok(None),
                Err(failure) => Err(failure),
            }
        })
    }
}

#[cfg(test)]
pub(crate) mod tests;
