//! The `Bulk` service, and the checks that `Data` makes before a bulk update, a rename or a drop.

use std::time::Instant;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc;
use yunbase_base::call::{Call, Failure, ReadLevel, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_base::system_store::Scope;
use yunbase_docdb_core::bulk::{self, Rehearsal, Rehearsed};
use yunbase_docdb_core::op::Op;
use yunbase_docdb_core::trigger::TriggerKind;
use yunbase_functions::record::ChangeRecord;
use yunbase_protocol::proto::request::Op as Wire;
use yunbase_server_proto::bulk_server::{Bulk, BulkServer};
use yunbase_server_proto::check_write_request::Write;
use yunbase_server_proto::{CheckTriggersRequest, CheckTriggersResponse, CheckWriteRequest, CheckWriteResponse};

use super::triggers::{self, Choice};
use super::{DataService, MESSAGE_BYTES_MAX, wire};
use crate::forms;

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::InvalidParam, message, Retry::Never)
}

fn in_use(message: String) -> Failure {
    Failure::new(ErrorCode::DatabaseCollectionInUse, message, Retry::Never)
}

fn scope_of(call: &Call) -> Scope {
    Scope { env: call.env.clone(), request_id: call.request_id.clone() }
}

/// Whether an operation must wait for a look at the triggers or the form of its collection.
pub(super) fn needs_check(op: &Op, choice: Choice) -> bool {
    match op {
        Op::RenameCollection { .. } | Op::DropCollection { .. } => true,
        Op::Update { update, .. } => update.multi && choice == Choice::Ask,
        _ => false,
    }
}

impl DataService {
    /// The `Bulk` service as tonic mounts it.
    pub fn bulk_server(&self) -> BulkServer<Self> {
        BulkServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Refuses a call for which [`needs_check`] holds, if it would run or stop a trigger unasked, or leave a form behind.
    pub(super) async fn check_dependents(&self, call: &Call) -> Result<(), Failure> {
        match &call.op {
            Op::RenameCollection { collection, .. } => {
                self.check_no_trigger(call, collection).await?;
                return self.check_no_form(call, collection).await;
            }
            Op::DropCollection { collection } => return self.check_no_form(call, collection).await,
            _ => {}
        }
        let records = self.triggers_of(call, TriggerKind::Update).await?;
        if records.is_empty() {
            return Ok(());
        }
        let checked = self.rehearse(call.clone(), records).await?;
        checked.triggers.first().map_or(Ok(()), |trigger| Err(triggers::undecided(trigger)))
    }

    /// A trigger follows a name, and would miss the changes under the new one.
    async fn check_no_trigger(&self, call: &Call, collection: &str) -> Result<(), Failure> {
        let records = triggers::of_collection(&self.dependents.documents, &scope_of(call), collection).await?;
        let Some(ChangeRecord { function, trigger, .. }) = records.first() else {
            return Ok(());
        };
        let name = &trigger.name;
        Err(in_use(format!(
            "collection `{collection}` cannot be renamed, because trigger `{name}` of function `{function}` follows it; first deploy the trigger with the new name, or remove it"
        )))
    }

    /// A form that is left behind would open the next collection of this name to its editors.
    async fn check_no_form(&self, call: &Call, collection: &str) -> Result<(), Failure> {
        match forms::exists(&self.dependents.store, &self.dependents.map, &call.env, collection).await? {
            true => Err(in_use(format!(
                "collection `{collection}` cannot be renamed or dropped, because it has a form; remove the form first"
            ))),
            false => Ok(()),
        }
    }

    /// The triggers that can run for changes of this kind in the collection of `call`.
    async fn triggers_of(&self, call: &Call, kind: TriggerKind) -> Result<Vec<ChangeRecord>, Failure> {
        let collection = call.op.collection().unwrap_or_default();
        let mut records = triggers::of_collection(&self.dependents.documents, &scope_of(call), collection).await?;
        records.retain(|record| triggers::follows(record, kind));
        Ok(records)
    }

    /// What the write of `call` would do, and how often it would run these triggers.
    async fn rehearse(&self, call: Call, records: Vec<ChangeRecord>) -> Result<CheckWriteResponse, Failure> {
        let counted = records.iter().map(|record| record.trigger.counted().map_err(invalid));
        let rehearsal = Rehearsal { write: call.op, triggers: counted.collect::<Result<_, _>>()?, name: call.session };
        let op = Op::Rehearse(Box::new(rehearsal));
        let read = Call { op, session: None, read_level: ReadLevel::Linearizable, ..call };
        let Rehearsed { matched, modified, trigger_runs } = self.execute.execute(read).await?.try_into()?;
        let running = records.into_iter().zip(trigger_runs).filter(|(_, runs)| *runs > 0);
        let triggers = running.map(|(record, runs)| triggers::described(record, runs)).collect();
        Ok(CheckWriteResponse { matched, modified, triggers })
    }

    async fn begin<T>(&self, request: &Request<T>, method: &str, env: &str) -> Result<grpc::Call, Status> {
        let call = self.authenticator.begin(request, method, Action::DataWrite, env).await?;
        let may_read = call.admitted.access.check(Action::DataRead, Place::Environment(env));
        may_read.map_err(|failure| call.status(failure))?;
        Ok(call)
    }

    async fn write_checked(&self, begun: &grpc::Call, write: Option<Write>) -> Result<CheckWriteResponse, Failure> {
        let (op, kind) = match write.ok_or_else(|| invalid("specify `update` or `remove`"))? {
            Write::Update(update) => (Wire::Update(update), TriggerKind::Update),
            Write::Remove(remove) => (Wire::Remove(remove), TriggerKind::Remove),
        };
        let wire::DecodedOp::Op(op) = wire::decode_op(op)? else {
            return Err(invalid("specify `update` or `remove`"));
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
        let records = self.triggers_of(&call, kind).await?;
        self.rehearse(call, records).await
    }

    async fn triggers_checked(
        &self,
        scope: &Scope,
        request: &CheckTriggersRequest,
    ) -> Result<CheckTriggersResponse, Failure> {
        let choice = Choice::parse(&request.triggers)?;
        let mut records = triggers::of_collection(&self.dependents.documents, scope, &request.collection).await?;
        records.retain(|record| {
            triggers::follows(record, TriggerKind::Insert)
                || (request.updates && triggers::follows(record, TriggerKind::Update))
        });
        let triggers: Vec<_> = records.into_iter().map(|record| triggers::described(record, 0)).collect();
        match (choice, triggers.first()) {
            (Choice::Ask, Some(trigger)) => Err(triggers::undecided(trigger)),
            // A node of the previous release would ignore the header.
            (Choice::Skip, Some(_)) if self.dependents.map.lifecycle().level() < bulk::LEVEL => {
                Err(bulk::cannot_skip_triggers().into())
            }
            _ => Ok(CheckTriggersResponse { triggers }),
        }
    }
}

#[tonic::async_trait]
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
}
