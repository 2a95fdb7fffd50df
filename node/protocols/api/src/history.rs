//! The gRPC service `History`: lists who changed a collection's documents, and undoes changes.

mod undo;
mod unlinks;

use bson::RawDocument;
use tonic::{Request, Response, Status};
use yunbase_auth::grpc::{Authenticator, Call};
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, Retry, is_system};
use yunbase_base::cluster::map::SharedMap;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::{Scope, SystemStore};
use yunbase_docdb_core::ErrorKind;
use yunbase_docdb_core::history::{self, DocumentChange, DocumentChanges, Kind, Operations, Order, Search};
use yunbase_docdb_core::op::OpReply;
use yunbase_docdb_core::transaction::id_key;
use yunbase_server_proto as proto;
use yunbase_server_proto::history_server::{History, HistoryServer};

const MESSAGE_BYTES_MAX: usize = 1 << 20;
const LIMIT_DEFAULT: u32 = 20;
const LIMIT_MAX: u32 = 1000;

/// The service.
#[derive(Clone)]
pub struct HistoryService {
    /// The documents of all environments.
    pub documents: SystemStore,
    /// This node's view of the cluster.
    pub map: SharedMap,
    /// Identifies callers.
    pub authenticator: Authenticator,
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

fn shown(operation: u64) -> String {
    format!("{operation:016x}")
}

fn limit_of(limit: u32) -> Result<u32, Failure> {
    match limit {
        0 => Ok(LIMIT_DEFAULT),
        1..=LIMIT_MAX => Ok(limit),
        _ => {
            Err(invalid(format!("the limit is {limit}, but at most {LIMIT_MAX} entries are listed at once; lower it")))
        }
    }
}

/// Refuses a misspelled origin, which would select nothing without a word.
fn check_origin(origin: &str) -> Result<(), Failure> {
    let kind = origin.split(':').next().unwrap_or_default();
    let is_named = ["operator", "key", "function", "user"].contains(&kind);
    if is_named || ["", "ttl", "erasure", "undo", "system"].contains(&origin) {
        return Ok(());
    }
    Err(invalid(format!(
        "`{origin:.64}` is not an origin; use operator, key, function or user, alone or with a name as in `function:pay`, or ttl, undo or system"
    )))
}

impl HistoryService {
    /// The routes of the service.
    pub fn into_routes(self) -> axum::Router {
        let server = HistoryServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX);
        tonic::service::Routes::new(server).into_axum_router().reset_fallback()
    }

    async fn begin<T>(
        &self,
        request: &Request<T>,
        method: &str,
        action: Action,
        (env, collection): (&str, &str),
    ) -> Result<Call, Status> {
        let call = self.authenticator.begin(request, method, action, env);
        let call = call.await?;
        let may_read = call.admitted.access.check(Action::DataRead, Place::Environment(env));
        may_read.map_err(|failure| call.status(failure))?;
        if is_system(collection) {
            let message = format!("`{collection:.100}` is a system collection, which has no history");
            return Err(call.status(invalid(message)));
        }
        Ok(call)
    }

    async fn read<T: TryFrom<OpReply, Error = yunbase_docdb_core::Error>>(
        &self,
        scope: &Scope,
        collection: &str,
        request: history::Request,
    ) -> Result<T, Failure> {
        match self.documents.run(scope, request.into_op(collection)).await {
            Ok(reply) => Ok(reply.try_into()?),
            Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => Err(Failure {
                message: format!(
                    "collection `{collection:.100}` does not exist; if it was dropped, `yunbase db collection restore` brings it back with its history"
                ),
                ..failure
            }),
            Err(failure) => match failure.database_kind() {
                // A page is bounded, so only the wait for other work can use up its time.
                Some(ErrorKind::ScanLimit { problem, is_time: true }) => {
                    let message = format!(
                        "the node was too busy to read the history in time ({problem}); run the command again, which repeats no finished part of an undo"
                    );
                    Err(Failure::new(failure.code, message, failure.retry))
                }
                _ => Err(failure),
            },
        }
    }

    async fn operations(
        &self,
        scope: &Scope,
        request: &proto::ListOperationsRequest,
    ) -> Result<proto::ListOperationsResponse, Failure> {
        check_origin(&request.origin)?;
        let mut search = Search {
            origin: request.origin.clone(),
            field: request.field.clone(),
            since_ms: (request.since_ms != 0).then_some(request.since_ms),
            until_ms: (request.until_ms != 0).then_some(request.until_ms),
            order: match request.largest {
                true => Order::Largest,
                false => Order::Newest,
            },
            limit: limit_of(request.limit)?,
            from: 0,
        };
        let mut found = Vec::new();
        let reach_ms = loop {
            let read = history::Request::Operations(search.clone());
            let page: Operations = self.read(scope, &request.collection, read).await?;
            found.extend(page.operations);
            search.keep_first(&mut found);
            match page.next {
                Some(next) => search.from = next,
                None => break page.since_ms,
            }
        };
        let operations = found.into_iter().map(|one| proto::HistoryOperation {
            id: shown(one.id),
            origin: one.origin,
            on_behalf: one.on_behalf,
            first_ms: one.first_ms,
            last_ms: one.last_ms,
            inserted: one.counts[Kind::Insert as usize],
            updated: one.counts[Kind::Update as usize],
            removed: one.counts[Kind::Remove as usize],
            fields: one.fields,
            is_partial: one.is_partial,
        });
        Ok(proto::ListOperationsResponse { operations: operations.collect(), reach_ms })
    }

    async fn changes(
        &self,
        scope: &Scope,
        request: &proto::ListDocumentChangesRequest,
    ) -> Result<proto::ListDocumentChangesResponse, Failure> {
        let document = RawDocument::from_bytes(&request.document).ok();
        let id = document.and_then(|document| document.get("_id").ok().flatten());
        let id = id.ok_or_else(|| invalid("`document` must be an object with an `_id`"))?;
        let wrapped: bson::RawDocumentBuf = [(bson::cstr!(""), id)].into_iter().collect();
        let before = match request.after.as_str() {
            "" => u64::MAX,
            after => after.parse().map_err(|_| invalid("`after` is not the `next` of an earlier page"))?,
        };
        let read = history::Request::Document { id: id_key(&wrapped)?.into(), before, limit: limit_of(request.limit)? };
        let mut page: DocumentChanges = self.read(scope, &request.collection, read).await?;
        let cuts: Vec<Vec<String>> = page.changes.iter_mut().map(DocumentChange::cut).collect::<Result<_, _>>()?;
        let last = page.changes.last().filter(|_| page.has_more);
        let next = last.map(|last| last.number.to_string());
        let changes = page.changes.into_iter().zip(cuts).map(|(one, cut_fields)| proto::HistoryChange {
            operation: shown(one.author.operation),
            origin: one.author.origin,
            on_behalf: one.author.on_behalf,
            at_ms: one.at_ms,
            kind: match one.kind {
                Kind::Insert => "insert",
                Kind::Update => "update",
                Kind::Remove => "remove",
            }
            .to_owned(),
            before: one.before.into_bytes().into(),
            after: one.after.into_bytes().into(),
            is_undone: one.is_undone,
            cut_fields,
            partial_arrays: one.partial_arrays,
        });
        Ok(proto::ListDocumentChangesResponse {
            changes: changes.collect(),
            next: next.unwrap_or_default(),
            reach_ms: page.since_ms,
        })
    }
}

impl History for HistoryService {
    async fn list_operations(
        &self,
        request: Request<proto::ListOperationsRequest>,
    ) -> Result<Response<proto::ListOperationsResponse>, Status> {
        let asked = request.get_ref();
        let place = (&*asked.env, &*asked.collection);
        let call = self.begin(&request, "History/ListOperations", Action::DataRead, place).await?;
        call.reply(self.operations(&call.scope, asked).await)
    }

    async fn list_document_changes(
        &self,
        request: Request<proto::ListDocumentChangesRequest>,
    ) -> Result<Response<proto::ListDocumentChangesResponse>, Status> {
        let asked = request.get_ref();
        let place = (&*asked.env, &*asked.collection);
        let call = self.begin(&request, "History/ListDocumentChanges", Action::DataRead, place).await?;
        call.reply(self.changes(&call.scope, asked).await)
    }

    async fn undo(&self, request: Request<proto::UndoRequest>) -> Result<Response<proto::UndoResponse>, Status> {
        let asked = request.get_ref();
        let place = (&*asked.env, &*asked.collection);
        let call = self.begin(&request, "History/Undo", Action::DataWrite, place).await?;
        let outcome = undo::run(self, &call, asked).await;
        let act = (!asked.dry_run).then(|| {
            let detail = undo::audit_detail(asked, outcome.as_ref().ok());
            Act::new("data.undo", &asked.collection).with(detail)
        });
        call.finish(act, outcome).await.map(Response::new)
    }
}
