//! The static site of an environment.
//!
//! A deploy sends only the chunks that the cluster does not have. A request that changes the site is not repeated once
//! it may have arrived; [`is_unknown`](crate::Error::is_unknown) is then true of the error.

mod upload;

use std::path::PathBuf;

use bytes::Bytes;
use tonic::transport::Channel;

use crate::call::Call;
use crate::client::Client;
use crate::error::{Error, Result};
use crate::limits::{FILE_TRANSFER_DEADLINE_MIN, MESSAGE_BYTES_MAX};
use crate::proto;
use crate::proto::sites_client::SitesClient;

pub use crate::proto::{DeploySiteResponse, SiteCacheRule, SiteInfo, SiteSettings, SiteVersion};
pub use yunbase_protocol::sites::{FILE_BYTES_MAX, FILES_MAX, SITE_BYTES_MAX, is_hidden};

/// Name of the service in the protocol.
const SERVICE: &str = "Sites";

/// A file to publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalFile {
    /// Its path in the site, separated by `/`.
    pub path: String,
    /// Where to read it.
    pub source: PathBuf,
}

/// The outcome of a deploy.
#[derive(Debug, Clone, PartialEq)]
pub struct Deployed {
    /// The site, and how it changed.
    pub response: DeploySiteResponse,
    /// Bytes that the cluster did not have. A dry run counts them without sending them.
    pub sent_bytes: u64,
}

/// The site of one environment. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Sites {
    client: Client,
}

impl Client {
    /// The static site of the environment.
    pub fn sites(&self) -> Sites {
        Sites { client: self.clone() }
    }
}

impl Sites {
    /// Makes `files` the live version. With `dry_run`, only reports what would change.
    pub async fn deploy(&self, files: Vec<LocalFile>, settings: SiteSettings, dry_run: bool) -> Result<Deployed> {
        let id = Bytes::copy_from_slice(&rand::random::<[u8; 16]>());
        let without_content =
            files.iter().map(|file| proto::SiteFile { path: file.path.clone(), pieces: Bytes::new() });
        let mut request = proto::DeploySiteRequest {
            env: self.client.env().to_owned(),
            upload: id.clone(),
            files: without_content.collect(),
            settings: Some(settings),
            dry_run: true,
        };
        // A wrong path or setting is reported before a long upload.
        self.send_deploy(request.clone()).await?;
        let uploaded = upload::upload(&self.client, id, files, dry_run).await?;
        for (file, pieces) in request.files.iter_mut().zip(uploaded.pieces) {
            file.pieces = pieces;
        }
        request.dry_run = dry_run;
        Ok(Deployed { response: self.send_deploy(request).await?, sent_bytes: uploaded.sent_bytes })
    }

    /// The site's URL and versions.
    pub async fn describe(&self) -> Result<SiteInfo> {
        let call = Call::repeatable(SERVICE, "Describe", self.client.deadline());
        let env = self.client.env().to_owned();
        let send = |channel, request| async move { service(channel).describe(request).await };
        let message = proto::DescribeSiteRequest { env };
        required(self.client.call(call, message, send).await?.site)
    }

    /// Makes version `number` live, or else the version that the live one replaced.
    pub async fn rollback(&self, number: Option<u64>) -> Result<SiteInfo> {
        let call = Call::once(SERVICE, "Rollback", self.client.deadline());
        let message = proto::RollbackSiteRequest { env: self.client.env().to_owned(), number: number.unwrap_or(0) };
        let send = |channel, request| async move { service(channel).rollback(request).await };
        required(self.client.call(call, message, send).await?.site)
    }

    /// Deletes the site with all its versions. Returns whether it existed.
    pub async fn delete(&self) -> Result<bool> {
        let call = Call::once(SERVICE, "Delete", self.client.deadline());
        let env = self.client.env().to_owned();
        let send = |channel, request| async move { service(channel).delete(request).await };
        let message = proto::DeleteSiteRequest { env };
        Ok(self.client.call(call, message, send).await?.existed)
    }

    async fn send_deploy(&self, message: proto::DeploySiteRequest) -> Result<DeploySiteResponse> {
        let deadline = self.client.deadline();
        let call = match message.dry_run {
            true => Call::repeatable(SERVICE, "Deploy", deadline),
            false => Call::once(SERVICE, "Deploy", deadline).within(FILE_TRANSFER_DEADLINE_MIN),
        };
        let send = |channel, request| async move { service(channel).deploy(request).await };
        self.client.call(call, message, send).await
    }
}

fn service(channel: Channel) -> SitesClient<Channel> {
    SitesClient::new(channel).max_encoding_message_size(MESSAGE_BYTES_MAX)
}

fn required(site: Option<SiteInfo>) -> Result<SiteInfo> {
    site.ok_or_else(|| Error::malformed("the node's response does not include the site"))
}
