//! Ends upload tickets and view tokens with the credential that they were issued for.
//!
//! This crate knows no keys or sessions. The gateway, which issues both kinds of token, supplies the check.

use std::sync::Arc;

use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use yunbase_base::call::EndUser;

use crate::error::{StorageError, StorageResult};
use crate::file_service::FileService;
use crate::links::UploadTicket;

/// The credential behind a token.
#[derive(Clone, Copy)]
pub enum Issuer<'a> {
    /// The session of the user of a view token.
    Viewer(&'a EndUser),
    /// What was given to [`issue_upload`].
    Uploader(&'a Value),
}

/// Checks credentials.
pub trait Issuers: Send + Sync + 'static {
    /// Fails with [`StorageError::Denied`] if the credential has ended, and retryably if that cannot be determined.
    fn check<'a>(&'a self, env: &'a str, issuer: Issuer<'a>) -> BoxFuture<'a, StorageResult<()>>;
}

/// The payload of an upload token.
#[derive(Serialize, Deserialize)]
pub(crate) struct IssuedTicket {
    #[serde(flatten)]
    pub(crate) ticket: UploadTicket,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) issuer: Option<Value>,
}

/// Makes `service` check its tokens with `issuers`. Only the first call has an effect.
pub fn check_with(service: &FileService, issuers: Arc<dyn Issuers>) {
    service.access.issuers.get_or_init(|| issuers);
}

/// An upload token that is valid only as long as `issuer` is; `None` until the node knows its cluster.
pub fn issue_upload(service: &FileService, env: &str, ticket: UploadTicket, issuer: &impl Serialize) -> Option<String> {
    let issuer = Some(serde_json::to_value(issuer).ok()?);
    let issued = IssuedTicket { ticket, issuer };
    service.links.seal_upload(env, &issued)
}

/// The end user in the member `user` of an issuer. Tickets of release 0.5.0 and earlier lack the login type, and give `None`.
pub(crate) fn user_of(issuer: &Value) -> Option<EndUser> {
    EndUser::deserialize(issuer.get("user")?).ok()
}

pub(crate) async fn check(service: &FileService, env: &str, issuer: Issuer<'_>) -> StorageResult<()> {
    let issuers = service.access.issuers.get().ok_or_else(|| {
        let message = "this node serves no gateway, so it cannot verify the token; use another node";
        StorageError::Unavailable(message.to_owned())
    })?;
    issuers.check(env, issuer).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::TicketCondition;

    #[test]
    fn tickets_with_and_without_an_issuer_open_in_both_releases() {
        let ticket = UploadTicket {
            path: "a".into(),
            until_s: 5,
            owner: None,
            content_type: None,
            bytes_max: u64::MAX,
            condition: TicketCondition::Version("v".into()),
        };
        let old = serde_json::to_vec(&ticket).unwrap();
        let mut issued: IssuedTicket = serde_json::from_slice(&old).unwrap();
        assert_eq!((&issued.ticket, &issued.issuer), (&ticket, &None));
        issued.issuer = Some("key".into());
        let new = serde_json::to_vec(&issued).unwrap();
        assert_eq!(serde_json::from_slice::<UploadTicket>(&new).unwrap(), ticket);
    }
}
