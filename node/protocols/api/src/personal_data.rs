//! The gRPC service `PersonalData`: exports and erases what an environment has of one end user.

mod mentions;

use std::sync::Arc;
use std::time::Duration;

use bson::{Bson, Document, doc};
use serde::{Deserialize, Serialize};
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_auth::{Auth, Contact, Reason};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, Retry, is_system};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::ejson::to_relaxed;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::ids::document_id;
use yunbase_base::roles::Action;
use yunbase_base::state::{ERASURES, Subject};
use yunbase_base::system_store::{Scope, SystemStore, raw, record};
use yunbase_cluster::personal_data::{Erasure, Holding, Treatment};
use yunbase_functions::record::{CHANGES, ChangeRecord};
use yunbase_insight::Recorder;
use yunbase_insight::peers::InsightPeers;
use yunbase_insight::traces::forget_on_peers;
use yunbase_net::status::status_of;
use yunbase_server_proto as proto;
use yunbase_server_proto::personal_data_server::{PersonalData, PersonalDataServer};

const MESSAGE_BYTES_MAX: usize = 64 << 10;
/// Triggers that a response names.
const TRIGGERS_MAX: usize = 100;
/// Fields of system documents that an export omits, besides hashes and binary ones.
const UNEXPORTED: [&str; 3] = ["password", "content", "address_hashes"];

/// The service.
#[derive(Clone)]
pub struct PersonalDataService {
    /// Finds and disables users.
    pub auth: Arc<Auth>,
    /// The documents of all environments.
    pub documents: SystemStore,
    /// Holds the traces of this node.
    pub recorder: Arc<Recorder>,
    /// The other nodes.
    pub others: Arc<InsightPeers>,
    /// Lists the nodes.
    pub map: SharedMap,
    /// Identifies callers.
    pub authenticator: Authenticator,
    /// The time limit of each step.
    pub timeout: Duration,
}

/// Where an export continues.
#[derive(Default, Serialize, Deserialize)]
struct Cursor {
    collection: String,
    /// In hexadecimal. `None` if the collection is complete.
    after: Option<String>,
    /// Whether it has reached the documents of the collection that only name the person.
    #[serde(default)]
    is_at_mentions: bool,
}

/// A person, and the account that the person has now.
struct Person {
    uid: Option<String>,
    is_disabled: bool,
    erasure: Erasure,
}

fn refusal(code: ErrorCode, message: String) -> Failure {
    Failure::new(code, message, Retry::Never)
}

fn exported(collection: &str, mut document: Document) -> String {
    if is_system(collection) {
        let is_shown = |(name, value): &(String, Bson)| {
            !UNEXPORTED.contains(&name.as_str()) && !name.ends_with("_hash") && !matches!(value, Bson::Binary(_))
        };
        document = document.into_iter().filter(is_shown).collect();
    }
    to_relaxed(Bson::Document(document)).to_string()
}

impl PersonalDataService {
    /// The routes of the service.
    pub fn into_routes(self) -> axum::Router {
        let server = PersonalDataServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX);
        tonic::service::Routes::new(server).into_axum_router().reset_fallback()
    }

    fn auth_scope(&self, scope: &Scope) -> Result<yunbase_auth::Scope, Failure> {
        Ok(self.auth.scope(&scope.env, &scope.request_id, self.timeout, None)?)
    }

    /// Documents outlive their user, and migrated ones may never have had one, so `id` need not be that of an account.
    async fn person(&self, scope: &Scope, id: &str) -> Result<Person, Failure> {
        if id.is_empty() {
            let message = "the user is empty; give a user id, an address or an openid".to_owned();
            return Err(refusal(ErrorCode::InvalidParam, message));
        }
        let (auth, within) = (&self.auth, self.auth_scope(scope)?);
        let resolved = auth.resolve_user(&within, id).await;
        let is_disabled = resolved.as_ref().is_ok_and(|user| user.disabled);
        let (uid, subject) = match resolved {
            Ok(user) => (Some(user.uid.clone()), auth.subject_of(&within, &user).await?),
            Err(error) if error.reason == Reason::UserNotFound => {
                let named = Subject::new(Vec::new(), vec![id.to_owned()]);
                let subject = auth.with_removed(&within, named).await?;
                for owner in &subject.owners {
                    match auth.resolve_user(&within, owner).await {
                        Ok(user) => {
                            let message = format!(
                                "user `{id:.64}` was deleted, and the documents now belong to user {0}; name {0} instead",
                                user.uid
                            );
                            return Err(refusal(ErrorCode::InvalidParam, message));
                        }
                        Err(error) if error.reason == Reason::UserNotFound => {}
                        Err(error) => return Err(error.into()),
                    }
                }
                (None, subject)
            }
            Err(error) => return Err(error.into()),
        };
        let mut unfinished = subject.by_owner("subject.owners");
        unfinished.insert("is_done", false);
        let earlier = self.documents.page::<Erasure>(scope, ERASURES, unfinished, &[], Vec::new(), 1);
        let mut erasure = earlier.await?.records.pop().unwrap_or_default();
        let unionids = Box::pin(auth.unionids_of(&within, &subject)).await?;
        // An unfinished erasure has ids whose records it has already removed.
        for (known, found) in [
            (&mut erasure.subject.uids, subject.uids),
            (&mut erasure.subject.owners, subject.owners),
            (&mut erasure.unionids, unionids),
        ] {
            known.extend(found);
            known.sort_unstable();
            known.dedup();
        }
        let addresses = match &uid {
            Some(uid) => auth.addresses_of(&within, uid).await?,
            None => Vec::from_iter(Contact::parse(id).ok()),
        };
        erasure.add_addresses(&addresses);
        Ok(Person { uid, is_disabled, erasure })
    }

    /// The collections that have documents of the person, with their number, and the other documents that name the
    /// person. Fails if nothing is known of the person. An erasure `counts_history`, which an export leaves out.
    /// The collections that the request has `named` must exist.
    async fn survey(
        &self,
        scope: &Scope,
        id: &str,
        person: &Person,
        named: &[String],
        counts_history: bool,
    ) -> Result<(Vec<(Holding, u64)>, Vec<proto::UserMentions>), Status> {
        let failed = |failure| status_of(failure, &scope.request_id);
        let (erasure, mut found) = (&person.erasure, Vec::new());
        let holdings = erasure.holdings(&self.documents, scope).await.map_err(failed)?;
        let is_known = |name: &&String| holdings.iter().any(|one| one.name == **name && !is_system(name));
        if let Some(name) = named.iter().find(|name| !is_known(name)) {
            return Err(Status::invalid_argument(format!(
                "there is no collection `{name:.100}`; see `yunbase db collection list`"
            )));
        }
        let mentions = mentions::count(&self.documents, erasure, &holdings);
        let mentions = mentions.await.map_err(failed)?;
        for holding in &holdings {
            let count = holding.count(&self.documents).await.map_err(failed)?;
            found.extend((count > 0).then(|| (holding.clone(), count)));
        }
        let is_retained = |(holding, _): &(Holding, u64)| matches!(holding.treatment, Treatment::Retain(_));
        let is_mentioned = mentions.iter().any(|one| one.documents > 0);
        if erasure.id.is_empty() && found.iter().all(is_retained) && !is_mentioned {
            for holding in holdings.iter().filter(|_| counts_history) {
                let is_known = erasure.is_in_history(&self.documents, holding).await;
                if is_known.map_err(failed)? {
                    return Ok((found, mentions));
                }
            }
            return Err(Status::not_found(format!(
                "no user, document or file has the id `{id:.64}`; see `yunbase user list`"
            )));
        }
        Ok((found, mentions))
    }

    async fn export(
        &self,
        scope: &Scope,
        person: Person,
        include: &[String],
        cursor: Cursor,
    ) -> Result<proto::ExportUserResponse, Failure> {
        let mut holdings = person.erasure.holdings(&self.documents, scope).await?;
        holdings.retain(|one| {
            let is_continued = one.name == cursor.collection && cursor.after.is_some();
            one.is_exported && (one.name > cursor.collection || is_continued)
        });
        holdings.sort_by(|a, b| a.name.cmp(&b.name));
        let mut response = proto::ExportUserResponse { uid: person.uid.unwrap_or_default(), ..Default::default() };
        for holding in holdings {
            let is_continued = holding.name == cursor.collection;
            let after = cursor.after.as_ref().filter(|_| is_continued);
            let after = after.and_then(|after| hex::decode(after).ok()).unwrap_or_default();
            let is_at_mentions = is_continued && cursor.is_at_mentions;
            let (documents, next) = if is_at_mentions {
                let (mentions, next) = person.erasure.mentions(&self.documents, &holding, after).await?;
                (mentions.iter().map(|one| record(&one.document)).collect::<Result<Vec<Document>, _>>()?, next)
            } else {
                holding.page(&self.documents, &doc! {}, after).await?
            };
            let begins_mentions =
                next.is_empty() && !is_at_mentions && include.contains(&holding.name) && !is_system(&holding.name);
            let after = (!next.is_empty() || begins_mentions).then(|| hex::encode(next));
            if documents.is_empty() && after.is_none() {
                continue;
            }
            let cursor = Cursor { collection: holding.name, after, is_at_mentions: is_at_mentions || begins_mentions };
            response.documents = documents.into_iter().map(|one| exported(&cursor.collection, one)).collect();
            response.next = raw(&cursor)?.into_bytes().into();
            response.collection = cursor.collection;
            break;
        }
        Ok(response)
    }

    /// Returns the nodes that may still have traces.
    async fn erase(&self, scope: &Scope, Person { uid, mut erasure, .. }: Person) -> Result<Vec<u64>, Failure> {
        let store = &self.documents;
        if erasure.id.is_empty() {
            erasure.erased_at_ms = now_ms();
            erasure.id = document_id(erasure.erased_at_ms);
        }
        if !erasure.keep.is_empty() {
            let others = erasure.holdings(store, scope).await?.into_iter();
            let others = others.filter(|one| one.treatment == Treatment::Remove && !is_system(&one.name));
            erasure.others = others.map(|one| one.name).collect();
        }
        if let Some(uid) = &uid {
            self.auth.close_account(&self.auth_scope(scope)?, uid).await?;
        }
        // From here on, a restore completes the erasure.
        let save = async |erasure: &Erasure| {
            let filter = doc! { "_id": &erasure.id };
            store.replace(scope, ERASURES, &erasure.id, filter, erasure, true).await
        };
        save(&erasure).await?;
        // The history names the origin of these writes by the start of the id.
        let named = Scope { request_id: format!("erasure:{}#{}", erasure.id, scope.request_id), ..scope.clone() };
        for holding in erasure.holdings(store, &named).await? {
            erasure.apply_with_history(store, &holding).await?;
        }
        Box::pin(yunbase_realtime::withdraw_changes(store, scope)).await?;
        erasure.is_done = true;
        erasure.forget_search();
        save(&erasure).await?;

        let uids = &erasure.subject.uids;
        self.recorder.traces.forget(&scope.env, uids);
        let done = forget_on_peers(&self.others, &scope.env, uids).await;
        let mut silent: Vec<u64> = self.map.get().nodes.keys().copied().collect();
        silent.retain(|node| *node != self.recorder.node() && !done.contains(node));
        Ok(silent)
    }

    async fn notified_functions(&self, scope: &Scope) -> Result<Vec<String>, Failure> {
        let filter = doc! { "trigger.collection": ERASURES };
        let found = self.documents.page::<ChangeRecord>(scope, CHANGES, filter, &[], Vec::new(), TRIGGERS_MAX);
        Ok(found.await?.records.into_iter().map(|one| one.function).collect())
    }
}

impl Person {
    /// Names the person in the audit log, which must hold neither an address nor an openid.
    fn act(&self, action: &'static str) -> Act {
        let uid = self.uid.as_ref().or(self.erasure.subject.uids.first());
        Act::new(action, uid.map_or("no account", String::as_str))
    }
}

fn described((holding, documents): (Holding, u64)) -> proto::ErasedCollection {
    let (action, reason) = match holding.treatment {
        Treatment::Detach => ("detach", ""),
        Treatment::Retain(reason) => ("retain", reason),
        _ => ("remove", ""),
    };
    proto::ErasedCollection {
        collection: holding.name,
        is_dropped: holding.is_dropped,
        documents,
        action: action.to_owned(),
        reason: reason.to_owned(),
    }
}

impl PersonalData for PersonalDataService {
    async fn export_user(
        &self,
        request: Request<proto::ExportUserRequest>,
    ) -> Result<Response<proto::ExportUserResponse>, Status> {
        let proto::ExportUserRequest { env, user, after, include } = request.get_ref();
        // The roles with this permission also have it on documents.
        let call = self.authenticator.begin(&request, "PersonalData/ExportUser", Action::UserView, env).await?;
        let failed = |failure| call.status(failure);
        let mut person = self.person(&call.scope, user).await.map_err(failed)?;
        let (mut cursor, mut mentions) = (Cursor::default(), Vec::new());
        if after.is_empty() {
            // An export has the documents that an unfinished erasure would keep, too.
            person.erasure.keep.clear();
            person.erasure.remove.clear();
            (_, mentions) = self.survey(&call.scope, user, &person, include, false).await?;
            mentions.retain(|one| !one.is_dropped && !include.contains(&one.collection));
            call.audit(person.act("user.export")).await;
        } else {
            cursor = bson::deserialize_from_slice(after)
                .map_err(|_| Status::invalid_argument("`after` is not the `next` of an earlier page"))?;
        }
        self.export(&call.scope, person, include, cursor)
            .await
            .map(|page| Response::new(proto::ExportUserResponse { mentions, ..page }))
            .map_err(failed)
    }

    async fn erase_user(
        &self,
        request: Request<proto::EraseUserRequest>,
    ) -> Result<Response<proto::EraseUserResponse>, Status> {
        let proto::EraseUserRequest { env, user, keep, dry_run, remove } = request.get_ref();
        // The roles with this permission also have it on documents.
        let call = self.authenticator.begin(&request, "PersonalData/EraseUser", Action::UserChange, env).await?;
        let failed = |failure| call.status(failure);
        let mut person = self.person(&call.scope, user).await.map_err(failed)?;
        if let Some(name) = remove.iter().find(|name| keep.contains(name)) {
            let message = format!("collection `{name:.100}` is named both to keep and to remove; choose one");
            return Err(Status::invalid_argument(message));
        }
        person.erasure.keep.clone_from(keep);
        // Restores must also repeat what an unfinished erasure has removed.
        person.erasure.remove.retain(|name| !keep.contains(name) && !remove.contains(name));
        person.erasure.remove.extend_from_slice(remove);
        let named = [&keep[..], &remove[..]].concat();
        let (collections, mentions) = self.survey(&call.scope, user, &person, &named, true).await?;
        let mut response = proto::EraseUserResponse {
            uid: person.uid.clone().unwrap_or_default(),
            owners: person.erasure.subject.owners.clone(),
            collections: collections.into_iter().map(described).collect(),
            functions: self.notified_functions(&call.scope).await.map_err(failed)?,
            silent_nodes: Vec::new(),
            mentions,
            was_disabled: person.is_disabled,
        };
        if !dry_run {
            mentions::require_decisions(&response.mentions)?;
            // In a task of its own, so that it ends even if the caller stops waiting.
            let service = self.clone();
            let erased = tokio::spawn(async move {
                let act = person.act("user.erase");
                let outcome = call.outside_restore(service.erase(&call.scope, person)).await;
                call.finish(act, outcome).await
            });
            response.silent_nodes = erased.await.map_err(|error| Status::internal(error.to_string()))??;
        }
        Ok(Response::new(response))
    }
}
