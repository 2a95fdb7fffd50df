//! The gRPC service `Certificates`: the state of the TLS certificate, and renewal on request.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::call::{Failure, Retry};
use yunbase_base::clock::now_ms;
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_base::system_store::Changes;
use yunbase_https::acme::{Records, State};
use yunbase_https::{Details, Https};
use yunbase_net::status::status_of;
use yunbase_server_proto::certificates_server::{Certificates, CertificatesServer};
use yunbase_server_proto::{CertificateStatus, GetCertificateStatusRequest, RenewCertificateRequest};

/// The service.
pub struct CertificateService {
    https: Option<Arc<Https>>,
    store: ClusterStore,
    authenticator: Authenticator,
}

impl CertificateService {
    /// `https` is `None` on a node that serves plain HTTP.
    pub fn new(https: Option<Arc<Https>>, store: ClusterStore, authenticator: Authenticator) -> Self {
        Self { https, store, authenticator }
    }

    pub(crate) fn into_server(self) -> CertificatesServer<Self> {
        CertificatesServer::new(self)
    }

    async fn status(&self) -> Result<CertificateStatus, Failure> {
        let Some(https) = &self.https else {
            return Ok(describe("none", None));
        };
        Ok(match https.acme() {
            Some(records) => describe_acme(&records.state().await?),
            None => describe("files", https.details().as_ref()),
        })
    }

    async fn renew(
        &self,
        records: &Records,
        origin: &Origin,
        request: RenewCertificateRequest,
    ) -> Result<CertificateStatus, Failure> {
        let mut state = records.state().await?;
        if let Some(until_ms) = state.retry_after_ms(now_ms()).filter(|_| !request.force) {
            let (until, error) = (bson::DateTime::from_millis(until_ms), state.last_error());
            let message = format!(
                "the authority has asked to wait until {until} ({error}); wait for the next attempt, or use --force"
            );
            return Err(Failure::new(ErrorCode::ExceedRatelimit, message, Retry::Never));
        }
        if !request.dry_run {
            let mut changes = Changes::default();
            state.request_renewal(&mut changes)?;
            let act = Act::new("cluster.renew_certificate", state.domains.join(","));
            changes.tell(self.authenticator.operators().audit().entry(origin, &act)?);
            if !self.store.commit(changes).await? {
                let message = "the certificate is being modified concurrently; retry";
                return Err(Failure::new(ErrorCode::ServerTimeout, message, Retry::Safe));
            }
        }
        Ok(describe_acme(&state))
    }
}

fn describe(source: &str, certificate: Option<&Details>) -> CertificateStatus {
    let status = certificate.map(|certificate| CertificateStatus {
        names: certificate.names.clone(),
        serial: certificate.serial.clone(),
        valid_from_ms: certificate.validity.from_s * 1000,
        expires_at_ms: certificate.validity.until_s * 1000,
        ..CertificateStatus::default()
    });
    CertificateStatus { source: source.to_owned(), ..status.unwrap_or_default() }
}

fn describe_acme(state: &State) -> CertificateStatus {
    let now_ms = now_ms();
    CertificateStatus {
        left_out: state.left_out(),
        next_attempt_at_ms: state.next_attempt_ms().max(now_ms),
        last_attempt_at_ms: state.last_attempt_ms(),
        last_error: state.last_error().to_owned(),
        retry_after_ms: state.retry_after_ms(now_ms).unwrap_or(0),
        renewal_requested: state.is_requested,
        ..describe("acme", state.certificate.as_ref())
    }
}

impl Certificates for CertificateService {
    async fn get_certificate_status(
        &self,
        request: Request<GetCertificateStatusRequest>,
    ) -> Result<Response<CertificateStatus>, Status> {
        let method = "Certificates/GetCertificateStatus";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::ClusterView).await?;
        let status = self.status().await.map(Response::new);
        status.map_err(|failure| status_of(failure, &origin.request_id))
    }

    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> Result<Response<CertificateStatus>, Status> {
        let method = "Certificates/RenewCertificate";
        let origin = self.authenticator.authorize_on_cluster(&request, method, Action::ClusterChange).await?;
        let Some(records) = self.https.as_deref().and_then(Https::acme) else {
            return Err(Status::failed_precondition(
                "this node does not use ACME; set acme_domains, or replace tls_cert_file and tls_key_file",
            ));
        };
        let status = self.renew(records, &origin, request.into_inner()).await.map(Response::new);
        status.map_err(|failure| status_of(failure, &origin.request_id))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tonic::Code;
    use yunbase_auth::operators::testing::{grant, node};
    use yunbase_base::roles::Role;
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;

    fn signed<T: Default>(token: &str) -> Request<T> {
        let mut request = Request::new(T::default());
        let value = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", value);
        request
    }

    #[tokio::test]
    async fn cluster_roles_see_the_certificate_and_only_owners_renew_it() {
        let fixture = Fixture::new();
        let operators = node(&fixture);
        let authenticator = Authenticator::new(Arc::new(fixture.map()), operators.clone());
        let store = ClusterStore::new(fixture.clone(), Duration::from_secs(5));
        let service = CertificateService::new(None, store, authenticator);
        let denied = Code::PermissionDenied;
        for (role, env, viewing, renewing) in [
            (Role::Owner, None, None, Code::FailedPrecondition),
            (Role::Developer, None, None, denied),
            (Role::Viewer, None, None, denied),
            (Role::Developer, Some(ENV), Some(denied), denied),
        ] {
            let name = format!("{}-{}", role.as_str(), env.unwrap_or("all"));
            operators.newcomer(&fixture, &name, vec![grant(role, env)]).await;
            let token = operators.enter(&name).await.access_token;
            let status = service.get_certificate_status(signed(&token)).await;
            assert_eq!(status.err().map(|error| error.code()), viewing, "{name}");
            let renewal = service.renew_certificate(signed(&token)).await;
            assert_eq!(renewal.unwrap_err().code(), renewing, "{name}");
        }
    }
}
