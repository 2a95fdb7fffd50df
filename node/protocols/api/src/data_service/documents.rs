//! The `Documents` service: transactions, bulk writes and distinct values.

use std::pin::Pin;
use std::time::Instant;

use futures::{Stream, StreamExt as _};
use tonic::{Request, Response, Status, Streaming};
use yunbase_auth::grpc::Admitted;
use yunbase_base::call::{Failure, Retry, SessionSequence};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::identity::random_id;
use yunbase_base::transact::{Step, Transact as _, TransactionCall};
use yunbase_docdb_core::limits::READ_RESULT_DOCUMENTS_MAX;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_net::multiplex::serve;
use yunbase_net::status::status_of;
use yunbase_protocol::proto::documents_server::{Documents, DocumentsServer};
use yunbase_protocol::proto::request::Op as Wire;
use yunbase_protocol::proto::{
    self, DocumentsRequest, DocumentsRequestFrame, DocumentsResponse, DocumentsResponseFrame, documents_request,
    transaction_step,
};

use super::bulk::invalid;
use super::{Choice, Context, DataService, MESSAGE_BYTES_MAX, Way, distinct, wire};

const CALL: &str = "/yunbase.v1.Documents/Call";
const EXECUTE: &str = "/yunbase.v1.Documents/Execute";

impl DataService {
    /// The `Documents` service as tonic mounts it.
    pub fn documents_server(&self) -> DocumentsServer<Self> {
        let server = DocumentsServer::new(self.clone());
        server.max_decoding_message_size(MESSAGE_BYTES_MAX).max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn respond(self, admitted: Admitted, mut request: DocumentsRequest, way: Way) -> DocumentsResponse {
        let began = Instant::now();
        let meter = self.recorder.meter(&request.env);
        if request.request_id.is_empty() {
            request.request_id = random_id();
        }
        let (env, request_id) = (request.env.clone(), request.request_id.clone());
        let mut response = DocumentsResponse { id: request.id, ..DocumentsResponse::default() };
        let outcome = Box::pin(self.dispatch(admitted, request, way, &mut response.transaction)).await;
        meter.request_ended(began.elapsed(), outcome.is_err());
        match outcome {
            Ok(results) => {
                let numbered = |(id, result)| proto::Response { id, result: Some(result), leader: String::new() };
                response.results = (0..).zip(results).map(numbered).collect();
            }
            Err(failure) => response.failure = Some(wire::encode_failure(failure, request_id)),
        }
        response.leader = self.leaders.leader_elsewhere(&env).unwrap_or_default();
        response
    }

    /// Runs a request. If it begins a transaction, `begun` receives the id.
    async fn dispatch(
        &self,
        admitted: Admitted,
        request: DocumentsRequest,
        way: Way,
        begun: &mut String,
    ) -> Result<Vec<proto::response::Result>, Failure> {
        let read_level = wire::read_level(request.read_level());
        let DocumentsRequest { env, session, deadline_ms, request_id, has_other_nodes, op, .. } = request;
        let context = self.enter(admitted, env, deadline_ms, has_other_nodes, way).await?;
        let reply = match op.ok_or_else(wire::no_operation)? {
            documents_request::Op::BulkWrite(bulk) => {
                return Box::pin(self.write_bulk(context, session, bulk.items, &request_id)).await;
            }
            documents_request::Op::Distinct(wanted) => {
                let op = distinct::aggregation(wanted)?;
                distinct::values(Box::pin(self.run_op(&context, op, None, read_level, request_id)).await?)?
            }
            documents_request::Op::Step(step) => self.run_step(&context, step, request_id, begun).await?,
            documents_request::Op::Commit(commit) => {
                let session = wire::session(session, commit.sequence);
                self.transact(&context, commit.transaction, Step::Commit, session, request_id).await?
            }
            documents_request::Op::Abort(abort) => {
                self.transact(&context, abort.transaction, Step::Abort, None, request_id).await?
            }
        };
        Ok(vec![wire::replied(reply)])
    }

    async fn run_step(
        &self,
        context: &Context,
        step: proto::TransactionStep,
        request_id: String,
        begun: &mut String,
    ) -> Result<OpReply, Failure> {
        let op = match step.op.ok_or_else(wire::no_operation)? {
            transaction_step::Op::Find(find) => Wire::Find(find),
            transaction_step::Op::Insert(insert) => Wire::Insert(insert),
            transaction_step::Op::Update(update) => Wire::Update(update),
            transaction_step::Op::Remove(remove) => Wire::Remove(remove),
        };
        let mut op = wire::decode_part(op, context.way.is_single)?;
        let mut is_unlimited = false;
        if let Op::Find { find, .. } = &mut op {
            if !find.after.is_empty() {
                return Err(invalid("a query in a transaction has no pages; omit `after`"));
            }
            find.limit = find.limit.filter(|limit| *limit <= READ_RESULT_DOCUMENTS_MAX);
            is_unlimited = find.limit.is_none();
        } else if context.way.triggers == Choice::Skip {
            return Err(invalid("a transaction cannot skip change triggers; let them run, or write outside it"));
        }
        let mut id = step.transaction;
        if id.is_empty() {
            id = self.gate(&context.admitted, self.execute.clone()).begin(&context.env, &context.admitted.caller)?;
            begun.clone_from(&id);
        }
        match self.transact(context, id, Step::Run(op), None, request_id).await? {
            // A full result may have been cut, and has no position to continue from.
            OpReply::Found { documents, .. } if is_unlimited && documents.len() as u64 >= READ_RESULT_DOCUMENTS_MAX => {
                let message = format!(
                    "the query matches {READ_RESULT_DOCUMENTS_MAX} documents or more, too many for a transaction; narrow it, or set a limit of at most {READ_RESULT_DOCUMENTS_MAX}"
                );
                Err(Failure::new(ErrorCode::ExceedRequestLimit, message, Retry::Never))
            }
            reply => Ok(reply),
        }
    }

    async fn transact(
        &self,
        context: &Context,
        id: String,
        step: Step,
        session: Option<SessionSequence>,
        request_id: String,
    ) -> Result<OpReply, Failure> {
        let needs_majority = !matches!(step, Step::Abort);
        let (caller, env) = (context.admitted.caller.clone(), context.env.clone());
        let call = TransactionCall { id, step, caller, env, session, deadline: context.deadline, request_id };
        let gate = self.gate(&context.admitted, self.execute.clone());
        let step = || gate.step(call);
        match &context.contact {
            Some(contact) if needs_majority => contact.unless_lost(Retry::SameSequence, step).await,
            _ => step().await,
        }
    }
}

/// Approximate wire size of a response, for bounding a frame.
fn response_bytes(response: &DocumentsResponse) -> usize {
    prost::Message::encoded_len(response)
}

impl Documents for DataService {
    type CallStream = Pin<Box<dyn Stream<Item = Result<DocumentsResponseFrame, Status>> + Send>>;

    async fn call(
        &self,
        request: Request<Streaming<DocumentsRequestFrame>>,
    ) -> Result<Response<Self::CallStream>, Status> {
        let admitted = self.authenticator.admit(&request, CALL).await?;
        let triggers = Choice::of(request.metadata(), Choice::Run).map_err(|failure| status_of(failure, ""))?;
        let way = Way { is_single: false, triggers, expected: None };
        let frames = request
            .into_inner()
            .take_while(|frame| std::future::ready(frame.is_ok()))
            .filter_map(|frame| std::future::ready(frame.ok().map(|frame| frame.requests)));
        let service = self.clone();
        let answers = serve(frames, self.limits, response_bytes, self.stopped(), move |request| {
            service.clone().respond(admitted.clone(), request, way)
        });
        // As in `Data/Call`, an empty frame makes proxies send the response headers.
        let frames = futures::stream::iter([Vec::new()]).chain(answers);
        Ok(Response::new(Box::pin(frames.map(|responses| Ok(DocumentsResponseFrame { responses })))))
    }

    async fn execute(&self, request: Request<DocumentsRequest>) -> Result<Response<DocumentsResponse>, Status> {
        let admitted = self.authenticator.admit(&request, EXECUTE).await?;
        let triggers = Choice::of(request.metadata(), Choice::Ask).map_err(|failure| status_of(failure, ""))?;
        let way = Way { is_single: true, triggers, expected: None };
        Ok(Response::new(self.clone().respond(admitted, request.into_inner(), way).await))
    }
}
