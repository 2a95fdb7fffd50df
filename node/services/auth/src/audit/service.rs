//! The `Audit` gRPC service: reads the logs and records summaries of operations that span many requests.

use tonic::{Request, Response, Status};
use yunbase_base::audit::record::{Act, AuditRecord};
use yunbase_base::call::Failure;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::{Action, Place};
use yunbase_protocol::proto;
use yunbase_protocol::proto::audit_server::{Audit as AuditRpc, AuditServer};
use yunbase_protocol::proto::note_movement_request::Movement;

use super::OK;
use super::read::AuditQuery;
use crate::grpc::Authenticator;

/// Largest request: none holds more than a few names.
const MESSAGE_BYTES_MAX: usize = 16 << 10;

/// The service.
pub struct AuditService {
    authenticator: Authenticator,
}

impl AuditService {
    /// A service that lets in who `authenticator` does.
    pub fn new(authenticator: Authenticator) -> Self {
        Self { authenticator }
    }

    /// The service as tonic mounts it.
    pub fn into_server(self) -> AuditServer<Self> {
        AuditServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    fn require_env(&self, env: &str) -> Result<(), Status> {
        if env == CLUSTER_ENV || !self.authenticator.keys().has_env(env) {
            let message = format!("environment `{env}` does not exist");
            return Err(Status::not_found(message));
        }
        Ok(())
    }
}

#[allow(clippy::needless_pass_by_value)] // The shape that `map_err` wants.
fn status_of(failure: Failure) -> Status {
    let text = failure.to_string();
    match failure.known_code() {
        Some(ErrorCode::ServerTimeout | ErrorCode::ResourceNotInitial | ErrorCode::ResourceInsufficient) => {
            Status::unavailable(text)
        }
        Some(ErrorCode::ExceedRequestLimit) => Status::resource_exhausted(text),
        _ => Status::internal(text),
    }
}

fn shown(record: AuditRecord) -> proto::AuditEntry {
    proto::AuditEntry {
        id: record.id,
        at_ms: record.at_ms,
        by: record.by,
        from: record.from,
        action: record.action,
        target: record.target,
        outcome: record.outcome,
        request_id: record.request_id,
        detail: record.detail,
    }
}

impl AuditRpc for AuditService {
    async fn read_audit(
        &self,
        request: Request<proto::ReadAuditRequest>,
    ) -> Result<Response<proto::ReadAuditResponse>, Status> {
        let env = request.get_ref().env.clone();
        let (action, place) = if env.is_empty() {
            (Action::ClusterAuditView, Place::Cluster)
        } else {
            (Action::AuditView, Place::Environment(&env))
        };
        let method = "/yunbase.v1.Audit/ReadAudit";
        self.authenticator.authorize(&request, method, action, place).await?;
        let asked = request.into_inner();
        let env = if env.is_empty() {
            CLUSTER_ENV
        } else {
            self.require_env(&env)?;
            &env
        };
        let query = AuditQuery {
            since_ms: asked.since_ms,
            until_ms: asked.until_ms,
            by: asked.by,
            action: asked.action,
            limit: asked.limit,
        };
        let audit = self.authenticator.operators().audit();
        let entries = audit.read(env, &query).await.map_err(status_of)?;
        Ok(Response::new(proto::ReadAuditResponse { entries: entries.into_iter().map(shown).collect() }))
    }

    async fn note_movement(
        &self,
        request: Request<proto::NoteMovementRequest>,
    ) -> Result<Response<proto::NoteMovementResponse>, Status> {
        let asked = request.get_ref();
        let (action, needs) = match asked.movement() {
            Movement::Import => ("data.import", Action::DataWrite),
            Movement::Export => ("data.export", Action::DataRead),
            Movement::Delete => ("data.delete", Action::DataWrite),
            Movement::Unknown => {
                return Err(Status::invalid_argument("`movement` is missing"));
            }
        };
        let method = "/yunbase.v1.Audit/NoteMovement";
        let place = Place::Environment(&asked.env);
        let (_, origin) = self.authenticator.authorize(&request, method, needs, place).await?;
        let asked = request.into_inner();
        self.require_env(&asked.env)?;
        let detail = if asked.begins {
            "started (reported by the client)".to_owned()
        } else {
            format!("{} documents (reported by the client)", asked.documents)
        };
        let act = Act::new(action, asked.collection).with(detail);
        let audit = self.authenticator.operators().audit();
        audit.record(&asked.env, &origin, act, OK).await;
        Ok(Response::new(proto::NoteMovementResponse {}))
    }
}
