//! Connects static sites to the node.

use std::sync::Arc;

use yunbase_auth::grpc::Authenticator;
use yunbase_base::clock::SystemClock;
use yunbase_base::signed_token::TokenSigner;
use yunbase_files::links::Links;
use yunbase_files::transfer::{Thumbnails, TransferState};
use yunbase_files::{FileService, StorageAccess};
use yunbase_sites::{SiteServer, SiteService, Sites};

use super::replication::Replication;
use super::services::Services;

/// The server of static sites, and their gRPC service.
pub(super) fn start(
    node: &Replication,
    services: &Services,
    authenticator: Authenticator,
    thumbnails: Arc<Thumbnails>,
) -> (Arc<SiteServer>, axum::Router) {
    let Replication { map, execute, .. } = node;
    let clock = Arc::new(SystemClock);
    let signer = TokenSigner::of_cluster(map.clone());
    let sites = Sites::new(execute.clone(), &services.files, signer, clock.clone());
    // Sites have their own limit on concurrent downloads, so visitors cannot use up that of apps.
    let access = StorageAccess::new(execute.clone(), node.config.request_timeout);
    let links = Links::of_cluster(map.clone());
    let files = FileService::new(services.files.clone(), links, access);
    let transfers = TransferState::new(files, services.keys.clone(), clock).with_thumbnails(thumbnails);
    (
        SiteServer::new(sites.clone(), transfers, Arc::new(map.clone())),
        SiteService::new(sites, authenticator).into_routes(),
    )
}
