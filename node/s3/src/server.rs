//! The S3 port. Connections are handled as on the HTTP port, and requests are passed to `s3s`.

use std::sync::Arc;

use axum::Router;
use futures::future::BoxFuture;
use s3s::config::{S3Config, StaticConfigProvider};
use s3s::service::S3ServiceBuilder;
use tokio::net::TcpListener;
use tokio::sync::watch;
use yunbase_net::client_address::TrustedProxies;
use yunbase_net::http::{self, HttpLimits};

use crate::arrival::Timeouts;
use crate::auth::EnvironmentNames;
use crate::front::{Front, answer};
use crate::limits::{READ_BYTES_MAX, XML_BODY_BYTES_MAX};
use crate::state::S3Service;
use crate::xml::Admission;

/// Serves S3 on `listener` until `stop` says so, then lets requests in progress finish.
pub fn serve(
    listener: TcpListener,
    door: S3Service,
    limits: HttpLimits,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let limits = HttpLimits {
            header_bytes_max: READ_BYTES_MAX,
            ..limits
        };
        // Where requests come from decides nothing here.
        let proxies = TrustedProxies::default();
        http::serve(listener, router(door), limits, proxies, stop).await;
    })
}

/// Everything that is behind the port.
pub fn router(door: S3Service) -> Router {
    let limits = door.files.limits();
    let patience = Timeouts {
        idle: limits.idle_timeout,
        whole: limits.upload_timeout,
    };
    let front = Arc::new(Front::new(service(door), patience));
    Router::new().fallback(answer).with_state(front)
}

fn service(door: S3Service) -> s3s::service::S3Service {
    let keyring = door.keyring.clone();
    let mut config = S3Config::default();
    config.xml_max_body_size = XML_BODY_BYTES_MAX;
    let mut builder = S3ServiceBuilder::new(door);
    builder.set_config(Arc::new(StaticConfigProvider::new(Arc::new(config))));
    builder.set_auth(keyring.clone());
    builder.set_access(Admission::new(keyring));
    builder.set_validation(EnvironmentNames);
    builder.build()
}

#[cfg(test)]
mod tests;
