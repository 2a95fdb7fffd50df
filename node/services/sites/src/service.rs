//! The gRPC services `Sites` and `SiteRollbacks`: role checks, audit entries, and conversion to protocol messages.

use std::sync::Arc;

use axum::Router;
use axum::middleware::map_request;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Act;
use yunbase_base::call::{Failure, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::roles::Action;
use yunbase_files::StorageResult;
use yunbase_net::head;
use yunbase_protocol::proto::{self, sites_server};
use yunbase_protocol::status::failed;
use yunbase_server_proto::site_rollbacks_server::{SiteRollbacks, SiteRollbacksServer};
use yunbase_server_proto::{PlanSiteRollbackRequest, RollbackPlan};

use crate::Sites;
use crate::record::{Site, Version};
use crate::url::ClusterOrigin;

/// Room for the paths and chunk lists of the largest site.
const MESSAGE_BYTES_MAX: usize = 16 << 20;
/// Publishing pages is, like deploying functions, a change to the environment's code.
const CHANGE: Action = Action::FunctionChange;

/// The gRPC service.
pub struct SiteService {
    sites: Arc<Sites>,
    authenticator: Authenticator,
}

impl SiteService {
    /// A service for the callers that `authenticator` admits.
    pub fn new(sites: Arc<Sites>, authenticator: Authenticator) -> Self {
        Self { sites, authenticator: authenticator.with_status(status_of) }
    }

    /// The routes of the service.
    pub fn into_routes(self) -> Router {
        let service = Arc::new(self);
        let server = sites_server::SitesServer::from_arc(service.clone());
        Routes::new(server.max_decoding_message_size(MESSAGE_BYTES_MAX))
            .add_service(SiteRollbacksServer::from_arc(service))
            .into_axum_router()
            .layer(map_request(note_origin))
    }

    /// The URL of the site, if the request shows the cluster's host name.
    fn url<T>(&self, request: &Request<T>, env: &str) -> Option<String> {
        let cluster = request.extensions().get::<ClusterOrigin>()?;
        cluster.site_url(env, |name: &str| self.authenticator.keys().has_env(name))
    }
}

/// The audit entry of a change. `detail` describes a success.
fn act<T>(action: &'static str, outcome: &StorageResult<T>, detail: fn(&T) -> String) -> Act {
    Act::new(action, "site").with(outcome.as_ref().map(detail).unwrap_or_default())
}

fn info(site: Option<Site>, url: Option<String>) -> Option<proto::SiteInfo> {
    let (live, versions) = site.map_or((0, Vec::new()), |site| (site.live, site.versions));
    Some(proto::SiteInfo {
        url: url.unwrap_or_default(),
        live: live as u64,
        versions: versions.into_iter().map(version_info).collect(),
    })
}

impl sites_server::Sites for SiteService {
    async fn deploy(
        &self,
        request: Request<proto::DeploySiteRequest>,
    ) -> Result<Response<proto::DeploySiteResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Sites/Deploy", CHANGE, env).await?;
        let url = self.url(&request, env);
        let request = request.into_inner();
        let dry_run = request.dry_run;
        let deploying = self.sites.deploy(&call.scope, request, &call.origin.by);
        let outcome = deploying.await;
        let act = act("site.deploy", &outcome, |deployed| {
            let live = deployed.site.as_ref().map(live_text).unwrap_or_default();
            match deployed.is_unchanged {
                true => format!("{live}, unchanged"),
                false => live,
            }
        });
        let act = (!dry_run).then_some(act);
        let mut deployed = call.finish(act, outcome.map_err(Failure::from)).await?;
        if url.is_none() {
            deployed.warnings.push(format!(
                "the site's URL is unknown; point a host name such as `{}.example.com` at the nodes, and set `public_url`",
                call.scope.env
            ));
        }
        Ok(Response::new(proto::DeploySiteResponse {
            site: info(deployed.site, url),
            unchanged: deployed.is_unchanged,
            added: deployed.difference.added,
            changed: deployed.difference.changed,
            removed: deployed.difference.removed,
            warnings: deployed.warnings,
            digest: deployed.digest,
        }))
    }

    async fn describe(
        &self,
        request: Request<proto::DescribeSiteRequest>,
    ) -> Result<Response<proto::DescribeSiteResponse>, Status> {
        let (action, env) = (Action::SchemaView, &request.get_ref().env);
        let call = self.authenticator.begin(&request, "Sites/Describe", action, env).await?;
        let site = self.sites.site(&call.scope).await;
        let site = site.map_err(|error| call.status(error.into()))?;
        Ok(Response::new(proto::DescribeSiteResponse {
            site: info(site.map(|kept| kept.record), self.url(&request, env)),
        }))
    }

    async fn rollback(
        &self,
        request: Request<proto::RollbackSiteRequest>,
    ) -> Result<Response<proto::RollbackSiteResponse>, Status> {
        let proto::RollbackSiteRequest { env, number } = request.get_ref();
        let call = self.authenticator.begin(&request, "Sites/Rollback", CHANGE, env).await?;
        let to = (*number != 0).then_some(*number);
        let outcome = self.sites.rollback(&call.scope, to).await;
        let act = act("site.rollback", &outcome, live_text);
        let site = call.finish(act, outcome.map_err(Failure::from)).await?;
        Ok(Response::new(proto::RollbackSiteResponse { site: info(Some(site), self.url(&request, env)) }))
    }

    async fn delete(
        &self,
        request: Request<proto::DeleteSiteRequest>,
    ) -> Result<Response<proto::DeleteSiteResponse>, Status> {
        let env = &request.get_ref().env;
        let call = self.authenticator.begin(&request, "Sites/Delete", CHANGE, env).await?;
        let outcome = self.sites.delete(&call.scope).await;
        let act = Act::new("site.delete", "site");
        let existed = call.finish(act, outcome.map_err(Failure::from)).await?;
        Ok(Response::new(proto::DeleteSiteResponse { existed }))
    }
}

impl SiteRollbacks for SiteService {
    async fn plan_site_rollback(
        &self,
        request: Request<PlanSiteRollbackRequest>,
    ) -> Result<Response<RollbackPlan>, Status> {
        let PlanSiteRollbackRequest { env, number } = request.get_ref();
        let method = "SiteRollbacks/PlanSiteRollback";
        let begun = self.authenticator.begin(&request, method, Action::SchemaView, env);
        let (call, to) = (begun.await?, (*number != 0).then_some(*number));
        let plan = self.sites.plan_rollback(&call.scope, to).await;
        call.reply(plan.map_err(Failure::from))
    }
}

/// A gRPC handler does not see the request's URI, so the origin is passed as an extension.
async fn note_origin(request: axum::extract::Request) -> axum::extract::Request {
    let (mut parts, body) = request.into_parts();
    let origin =
        head::origin(&parts).map(|(is_secure, authority)| ClusterOrigin { is_secure, authority: authority.to_owned() });
    if let Some(origin) = origin {
        parts.extensions.insert(origin);
    }
    axum::extract::Request::from_parts(parts, body)
}

fn live_text(site: &Site) -> String {
    format!("version {}", site.live)
}

fn version_info(version: Version) -> proto::SiteVersion {
    proto::SiteVersion {
        number: version.number as u64,
        digest: version.digest,
        files: version.files as u32,
        bytes: version.bytes as u64,
        fallback: version.fallback.unwrap_or_default(),
        not_found: version.not_found.unwrap_or_default(),
        created_at_ms: version.created_at_ms,
        created_by: version.created_by,
    }
}

fn status_of(failure: Failure, request_id: &str) -> Status {
    let class = match failure.known_code() {
        Some(ErrorCode::DocumentNotFound) => Code::NotFound,
        Some(ErrorCode::StorageRequestFail) => Code::FailedPrecondition,
        Some(ErrorCode::ResourceUnavailable) => Code::Unavailable,
        _ => return yunbase_net::status::status_of(failure, request_id),
    };
    let retry = match failure.retry {
        Retry::Never => proto::Retry::Never,
        Retry::Safe => proto::Retry::Safe,
        Retry::SameSequence => proto::Retry::SameSequence,
    };
    failed(class, &failure.code, failure.message, retry, request_id)
}
