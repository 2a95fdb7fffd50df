//! The `Rules` gRPC service: evaluates rules against hypothetical requests, so that their authors can test them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bson::{Bson, RawDocument, RawDocumentBuf, doc, rawdoc};
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout_at;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::call::{Call, Caller, EndUser, Execute, Failure, LoginType, ReadLevel, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{self, Place};
use yunbase_base::scan_threads::ScanThreads;
use yunbase_docdb_core::op::{FindOp, Op, OpReply};
use yunbase_docdb_core::value::check_document;
use yunbase_net::status::status_of;
use yunbase_protocol::proto::rules_server::{Rules as RulesRpc, RulesServer};
use yunbase_protocol::proto::{RulePart, TrialUser, TryRulesRequest, TryRulesResponse};
use yunbase_rules::access::{Permission, Rules, is_system};
use yunbase_rules::limits::{TRIALS_MAX, TRIED_DOCUMENT_BYTES_MAX};
use yunbase_rules::refusal::DENIED;
use yunbase_rules::trial::{Part, Requirement, Trial, Verdict, explain, test, updated};
use yunbase_rules::{Action, Documents, Principal};

use crate::data_service::document;

const TRY: &str = "/yunbase.v1.Rules/Try";
/// Largest request: several test documents of maximum size.
const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// The service.
pub struct RulesService {
    execute: Arc<dyn Execute>,
    authenticator: Authenticator,
    scan_threads: ScanThreads,
    trials: Arc<Semaphore>,
    timeout: Duration,
}

impl RulesService {
    /// A service that reads by `execute` and evaluates on `scan_threads`; each trial takes at most `timeout`.
    pub fn new(
        execute: Arc<dyn Execute>,
        authenticator: Authenticator,
        scan_threads: ScanThreads,
        timeout: Duration,
    ) -> Self {
        Self { execute, authenticator, scan_threads, trials: Arc::new(Semaphore::new(TRIALS_MAX)), timeout }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> RulesServer<Self> {
        RulesServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn tried(&self, args: TryRulesRequest, reader: Reader) -> Result<TryRulesResponse, Failure> {
        let place = self.trials.clone().try_acquire_owned().map_err(|_| {
            let message = "too many concurrent rule tests on this node; retry later";
            Failure::new(ErrorCode::ExceedConcurrentRequestLimit, message, Retry::Safe)
        })?;
        if is_system(&args.collection) && args.collection != FILES {
            return Ok(refused("the collection is reserved for the system"));
        }
        let Some(user) = user_of(args.user.unwrap_or_default())? else {
            return Ok(refused(
                "callers who are not signed in, at least anonymously, are denied before any rule is evaluated",
            ));
        };
        let action = Action::ALL
            .into_iter()
            .find(|action| action.as_str() == args.action)
            .ok_or_else(|| invalid("`action` must be read, create, update or delete"))?;
        let rules = match given("access", args.access)? {
            Some(access) => Rules::parse_new(&access),
            None => Rules::parse(&reader.access(&args.collection).await?),
        };
        let rules = rules.map_err(|error| invalid(error.to_string()))?;
        let before = if args.before_id.is_empty() {
            given("before", args.before)?
        } else {
            let id = document("before_id", args.before_id)?;
            Some(reader.before(&args.collection, &id).await?)
        };
        let data = given("data", args.data)?;
        let after = match given("after", args.after)? {
            None => updated(action, before.as_deref(), data.as_deref())?,
            stated => stated,
        };
        let runtime = Handle::current();
        let trying = self.scan_threads.run(move || {
            // The thread keeps running, and keeps its slot, if the caller stops waiting.
            let _place = place;
            let asker = Principal { user: &user, now_ms: now_ms() };
            let trial = Trial { action, before: before.as_deref(), after: after.as_deref(), data: data.as_deref() };
            let judging = judged(&rules, asker, trial, &reader);
            runtime.block_on(async {
                let judged = timeout_at(reader.deadline.into(), judging).await;
                judged.unwrap_or_else(|_| Err(too_slow()))
            })
        });
        trying.await?
    }
}

async fn judged(
    rules: &Rules,
    asker: Principal<'_>,
    trial: Trial<'_>,
    documents: &dyn Documents,
) -> Result<TryRulesResponse, Failure> {
    let verdict = match test(rules, asker, trial, documents).await {
        // A rule that cannot be evaluated also denies access.
        Err(failure) if failure.code == DENIED => return Ok(refused(&failure.message)),
        verdict => verdict?,
    };
    let mut parts = Vec::new();
    for Requirement { subject, document, permission, .. } in trial.requirements(rules)? {
        if let Permission::When(expression) = permission {
            let explained = explain(expression, asker, trial, document, documents).await?;
            parts.extend(explained.into_iter().map(|part| shown(subject, part)));
        }
    }
    let Verdict { allowed, reason } = verdict;
    Ok(TryRulesResponse { allowed, reason, parts })
}

fn refused(reason: &str) -> TryRulesResponse {
    TryRulesResponse { allowed: false, reason: reason.to_owned(), parts: Vec::new() }
}

fn shown(subject: &str, part: Part) -> RulePart {
    let (value, problem) = match part.value {
        Ok(Bson::Undefined) => (None, "nothing exists at this path".to_owned()),
        Ok(value) => match RawDocumentBuf::try_from(&doc! { "": value }) {
            Ok(value) => (Some(value), String::new()),
            Err(error) => (None, error.to_string()),
        },
        Err(reason) => (None, reason),
    };
    RulePart {
        subject: subject.to_owned(),
        depth: u32::try_from(part.depth).unwrap_or(u32::MAX),
        text: part.text,
        value: value.map_or_else(Bytes::new, |value| value.into_bytes().into()),
        problem,
    }
}

fn too_slow() -> Failure {
    let message = "the rule test exceeded the request timeout; use smaller documents";
    Failure::new(ErrorCode::ServerTimeout, message, Retry::Never)
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

/// The simulated end user; `None` if not signed in.
fn user_of(args: TrialUser) -> Result<Option<EndUser>, Failure> {
    let TrialUser { uid, openid, login_type } = args;
    if uid.is_empty() && openid.is_empty() && login_type.is_empty() {
        return Ok(None);
    }
    let login_type = match login_type.as_str() {
        "" => LoginType::Username,
        name => LoginType::ALL
            .into_iter()
            .find(|known| known.as_str() == name)
            .ok_or_else(|| invalid("`login_type` must be ANONYMOUS, USERNAME, EMAIL, PHONE, CUSTOM or WECHAT"))?,
    };
    let or = |one: &String, other: &String| if one.is_empty() { other } else { one }.clone();
    Ok(Some(EndUser { uid: or(&uid, &openid), openid: or(&openid, &uid), login_type, session: String::new() }))
}

/// A document of the request; `None` where it was left out.
fn given(member: &str, bytes: Bytes) -> Result<Option<RawDocumentBuf>, Failure> {
    if bytes.is_empty() {
        return Ok(None);
    }
    checked(member, document(member, bytes)?).map(Some)
}

/// Rejects a malformed or oversized test document.
fn checked(name: &str, document: RawDocumentBuf) -> Result<RawDocumentBuf, Failure> {
    if document.as_bytes().len() > TRIED_DOCUMENT_BYTES_MAX {
        return Err(Failure::new(
            ErrorCode::ExceedRequestSizeLimit,
            format!("`{name}` is larger than {TRIED_DOCUMENT_BYTES_MAX} bytes; test rules with smaller documents"),
            Retry::Never,
        ));
    }
    check_document(&document)?;
    Ok(document)
}

/// Reads the documents that rules request, each once, with the permissions of the caller that tests the rules.
struct Reader {
    execute: Arc<dyn Execute>,
    caller: Caller,
    env: String,
    deadline: Instant,
    request_id: String,
    known: Mutex<HashMap<(String, String), Option<RawDocumentBuf>>>,
}

impl Reader {
    async fn run(&self, op: Op) -> Result<OpReply, Failure> {
        let call = Call {
            caller: self.caller.clone(),
            env: self.env.clone(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: self.deadline,
            request_id: self.request_id.clone(),
        };
        self.execute.execute(call).await
    }

    /// The current access document.
    async fn access(&self, collection: &str) -> Result<RawDocumentBuf, Failure> {
        let op = Op::GetAccess { collection: collection.to_owned() };
        let described = match self.run(op).await {
            Ok(OpReply::Described { documents }) => documents.into_iter().next(),
            // Files have rules even before the first upload creates their collection.
            Err(failure) if collection == FILES && failure.code == ErrorCode::DatabaseCollectionNotExist => None,
            Err(failure) => return Err(failure),
            Ok(_) => None,
        };
        let access = described.as_ref().and_then(|one| one.get_document("access").ok());
        Ok(match access {
            Some(access) if !access.is_empty() => access.to_owned(),
            _ if collection == FILES => rawdoc! { "mode": "READONLY" },
            _ => RawDocumentBuf::new(),
        })
    }

    /// The document of the collection whose `_id` is that of `{"": _id}`.
    async fn before(&self, collection: &str, id: &RawDocument) -> Result<RawDocumentBuf, Failure> {
        let id = id.get("").ok().flatten();
        let id = id.ok_or_else(|| invalid("`before_id` must have the form `{\"\": _id}`"))?;
        let filter = rawdoc! { "_id": { "$eq": bson::RawBson::from(id) } };
        let found = self.find(collection, filter).await?;
        found.ok_or_else(|| invalid("there is no document with the `_id` of `before_id`"))
    }

    async fn find(&self, collection: &str, filter: RawDocumentBuf) -> Result<Option<RawDocumentBuf>, Failure> {
        let find = FindOp { filter, limit: Some(1), ..FindOp::default() };
        let op = Op::Find { collection: collection.to_owned(), find };
        match self.run(op).await? {
            OpReply::Found { documents, .. } => {
                let found = documents.into_iter().next();
                found.map(|found| checked("document", found)).transpose()
            }
            _ => Err(Failure::new(ErrorCode::SysErr, "unexpected reply type from the database", Retry::Never)),
        }
    }
}

impl Documents for Reader {
    fn document<'a>(
        &'a self,
        collection: &'a str,
        id: &'a Bson,
    ) -> BoxFuture<'a, Result<Option<RawDocumentBuf>, Failure>> {
        Box::pin(async move {
            let mut known = self.known.lock().await;
            let key = (collection.to_owned(), id.to_string());
            if let Some(found) = known.get(&key) {
                return Ok(found.clone());
            }
            let filter = RawDocumentBuf::try_from(&doc! { "_id": id.clone() });
            let filter = filter.map_err(|error| invalid(error.to_string()))?;
            let found = match self.find(collection, filter).await {
                // Not found, as in real requests.
                Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => None,
                found => found?,
            };
            known.insert(key, found.clone());
            Ok(found)
        })
    }
}

impl RulesRpc for RulesService {
    async fn r#try(&self, request: Request<TryRulesRequest>) -> Result<Response<TryRulesResponse>, Status> {
        let place = Place::Environment(&request.get_ref().env);
        let reads = roles::Action::DataRead;
        let (admitted, origin) = self.authenticator.authorize(&request, TRY, reads, place).await?;
        let request_id = origin.request_id;
        let status = |failure| status_of(failure, &request_id);
        admitted.access.check(roles::Action::UserView, place).map_err(status)?;
        let args = request.into_inner();
        admitted.check_env(&**self.authenticator.keys(), &args.env).map_err(status)?;
        let reader = Reader {
            execute: self.execute.clone(),
            caller: admitted.caller,
            env: args.env.clone(),
            deadline: Instant::now() + self.timeout,
            request_id: request_id.clone(),
            known: Mutex::default(),
        };
        let answer = self.tried(args, reader).await.map_err(status)?;
        Ok(Response::new(answer))
    }
}

#[cfg(test)]
mod tests;
