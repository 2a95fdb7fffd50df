//! The `Bulk` service: dry runs of writes, and the records of unfinished imports.

use std::time::Instant;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc;
use yunbase_base::call::{Call, Failure, ReadLevel, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::trigger::TriggerKind;
use yunbase_protocol::proto::request::Op as Wire;
use yunbase_server_proto::bulk_server::{Bulk, BulkServer};
use yunbase_server_proto::check_write_request::Write;
use yunbase_server_proto::{
    BeginImportRequest, BeginImportResponse, BeginMergeRequest, BeginMergeResponse, CheckTriggersRequest,
    CheckTriggersResponse, CheckWriteRequest, CheckWriteResponse, FinishImportRequest, FinishImportResponse,
    FinishMergeRequest, FinishMergeResponse,
};

use super::dependents::{needs_check, rehearse};
use super::triggers::{self, Choice};
use super::{DataService, MESSAGE_BYTES_MAX, wire};

pub(super) fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

impl DataService {
    /// The `Bulk` service as tonic mounts it.
    pub fn bulk_server(&self) -> BulkServer<Self> {
        BulkServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    async fn begin<T>(&self, request: &Request<T>, method: &str, env: &str) -> Result<grpc::Call, Status> {
        let call = self.authenticator.begin(request, method, Action::DataWrite, env).await?;
        let may_read = call.admitted.access.check(Action::DataRead, Place::Environment(env));
        may_read.map_err(|failure| call.status(failure))?;
        Ok(call)
    }

    async fn write_checked(&self, begun: &grpc::Call, write: Option<Write>) -> Result<CheckWriteResponse, Failure> {
        let (op, kind) = match write.ok_or_else(|| invalid("specify `update`, `remove` or `setValidator`"))? {
            Write::Update(update) => (Wire::Update(update), Some(TriggerKind::Update)),
            Write::Remove(remove) => (Wire::Remove(remove), Some(TriggerKind::Remove)),
            Write::SetValidator(set) => (Wire::SetValidator(set), None),
        };
        let wire::DecodedOp::Op(op) = wire::decode_op(op)? else {
            return Err(invalid("specify `update`, `remove` or `setValidator`"));
        };
        let call = Call {
            caller: begun.admitted.caller.clone(),
            env: begun.scope.env.clone(),
            op,
            session: None,
            read_level: ReadLevel::Linearizable,
            deadline: Instant::now() + self.timeout_max,
            request_id: begun.scope.request_id.clone(),
        };
        let Some(kind) = kind else {
            if needs_check(&call.op, Choice::Run) {
                self.dependents.check(&*self.execute, &call, Choice::Run).await?;
            }
            return Ok(CheckWriteResponse::default());
        };
        let records = self.dependents.triggers_of(&call, kind).await?;
        rehearse(&*self.execute, call, records).await
    }

    async fn triggers_checked(
        &self,
        scope: &Scope,
        request: &CheckTriggersRequest,
    ) -> Result<CheckTriggersResponse, Failure> {
        let choice = Choice::parse(&request.triggers)?;
        let triggers = self.dependents.possible_triggers(scope, &request.collection, request.updates).await?;
        match (choice, triggers.first()) {
            (Choice::Ask, Some(trigger)) => Err(triggers::undecided(trigger)),
            _ => Ok(CheckTriggersResponse { triggers }),
        }
    }
}

impl Bulk for DataService {
    async fn check_write(&self, request: Request<CheckWriteRequest>) -> Result<Response<CheckWriteResponse>, Status> {
        let call = self.begin(&request, "Bulk/CheckWrite", &request.get_ref().env).await?;
        let checked = self.write_checked(&call, request.into_inner().write).await;
        checked.map(Response::new).map_err(|failure| call.status(failure))
    }

    async fn check_triggers(
        &self,
        request: Request<CheckTriggersRequest>,
    ) -> Result<Response<CheckTriggersResponse>, Status> {
        let call = self.begin(&request, "Bulk/CheckTriggers", &request.get_ref().env).await?;
        let checked = self.triggers_checked(&call.scope, request.get_ref()).await;
        checked.map(Response::new).map_err(|failure| call.status(failure))
    }

    async fn begin_import(
        &self,
        request: Request<BeginImportRequest>,
    ) -> Result<Response<BeginImportResponse>, Status> {
        let BeginImportRequest { env, collection, key } = request.get_ref();
        let call = self.begin(&request, "Bulk/BeginImport", env).await?;
        let begun = self.imports.begin(&call.scope, collection, key, now_ms()).await;
        begun.map(|id_seed| Response::new(BeginImportResponse { id_seed })).map_err(|failure| call.status(failure))
    }

    async fn finish_import(
        &self,
        request: Request<FinishImportRequest>,
    ) -> Result<Response<FinishImportResponse>, Status> {
        let FinishImportRequest { env, collection, key, id_seed } = request.get_ref();
        let call = self.begin(&request, "Bulk/FinishImport", env).await?;
        let finished = self.imports.finish(&call.scope, collection, key, id_seed).await;
        finished.map(|()| Response::new(FinishImportResponse {})).map_err(|failure| call.status(failure))
    }

    async fn begin_merge(&self, request: Request<BeginMergeRequest>) -> Result<Response<BeginMergeResponse>, Status> {
        let call = self.begin(&request, "Bulk/BeginMerge", &request.get_ref().env).await?;
        let begun = self.merges.begin(&call.scope, request.get_ref()).await;
        begun.map(|()| Response::new(BeginMergeResponse {})).map_err(|failure| call.status(failure))
    }

    async fn finish_merge(
        &self,
        request: Request<FinishMergeRequest>,
    ) -> Result<Response<FinishMergeResponse>, Status> {
        let call = self.begin(&request, "Bulk/FinishMerge", &request.get_ref().env).await?;
        let finished = self.merges.finish(&call.scope, request.get_ref()).await;
        finished.map(|()| Response::new(FinishMergeResponse {})).map_err(|failure| call.status(failure))
    }
}
