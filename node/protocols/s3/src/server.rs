//! The S3 port. Connections are handled as on the HTTP port, and requests are passed to `s3s`.

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderName, header};
use futures::future::BoxFuture;
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::S3ServiceBuilder;
use tokio::net::TcpListener;
use tokio::sync::watch;
use yunbase_net::client_address::TrustedProxies;
use yunbase_net::cors;
use yunbase_net::http::{self, HttpLimits};
use yunbase_net::member_origins::MemberOrigins;

use crate::arrival::Timeouts;
use crate::auth::EnvironmentNames;
use crate::front::{Front, answer};
use crate::gate::Gate;
use crate::limits::READ_BYTES_MAX;
use crate::state::S3Service;

/// Serves S3 on `listener` until `stop` says so, then lets requests in progress finish.
pub fn serve(
    listener: TcpListener,
    service: S3Service,
    limits: HttpLimits,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let limits = HttpLimits { header_bytes_max: READ_BYTES_MAX, ..limits };
        // The client's IP address is not used here.
        let proxies = TrustedProxies::default();
        http::serve(listener, router(service), limits, proxies, stop).await;
    })
}

/// The S3 endpoint without CORS.
pub fn router(service: S3Service) -> Router {
    router_with_cors(service, &[])
}

/// The S3 endpoint, which web pages from `cors_origins` may call (all pages if it contains `*`).
pub fn router_with_cors(service: S3Service, cors_origins: &[String]) -> Router {
    let limits = service.files.limits();
    let timeouts = Timeouts { idle: limits.idle_timeout, whole: limits.upload_timeout };
    // Pages may read all response headers, because metadata can have any name.
    let cors = cors::for_apps(cors_origins, MemberOrigins::new(service.map.clone()))
        .expose_headers([header::ETAG, HeaderName::from_static("*")]);
    let front = Arc::new(Front::new(service, timeouts));
    Router::new().fallback(answer).with_state(front).layer(cors)
}

/// The operations of the service that only verifies signatures: the gate takes all its requests.
struct NoOperations;

impl s3s::S3 for NoOperations {}

/// Leaves to this crate the decisions that it makes itself.
fn config() -> S3Config {
    let mut config = S3Config::default();
    // Every upload passes through the gate, which is a custom route. File storage and `xml` limit the sizes.
    config.custom_route_max_body_size = None;
    config.put_object_max_size = None;
    // For presigned URLs only: `front` refuses version 2 in a header.
    config.enable_sig_v2 = true;
    // `auth` limits the lifetime for both versions, and its error names the limit.
    config.presigned_url_max_expires_secs = u32::MAX;
    // The gate identifies an operation by the form of the request, so `s3s` must do the same.
    config.operation_id_routing = false;
    config
}

/// The `s3s` service that verifies signatures, with the gate and the operations behind it.
pub(super) fn protocol(service: S3Service) -> s3s::service::S3Service {
    let keyring = service.keyring.clone();
    let config = Arc::new(StaticConfigProvider::new(Arc::new(config())));
    let mut operations = S3ServiceBuilder::new(service);
    operations.set_config(config.clone());
    operations.set_validation(EnvironmentNames);
    operations.set_access(crate::overrides::OwnOverrides);
    let mut signatures = S3ServiceBuilder::new(NoOperations);
    signatures.set_config(config);
    signatures.set_auth(keyring.clone());
    signatures.set_route(Gate::new(keyring, operations.build()));
    signatures.build()
}

#[cfg(test)]
mod tests;
