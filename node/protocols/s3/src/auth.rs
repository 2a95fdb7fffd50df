//! Authentication and bucket authorization. The secret keys of environments are the S3 keys, and a bucket is an environment.
//!
//! `s3s` verifies signatures (in headers, in presigned URLs and per chunk) with the secret that this module
//! supplies. The remaining checks follow before the request is processed: the session token of a temporary key, the
//! maximum lifetime of a presigned URL, and the bucket.

use std::sync::Arc;
use std::time::Instant;

use axum::http::{Extensions, HeaderMap};
use s3s::auth::S3Auth;
use s3s::validation::NameValidation;
use s3s::{S3Error, S3Response, S3Result, s3_error};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;
use yunbase_base::call::{KeyDirectory, SecretKey};
use yunbase_base::clock::Clock;
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::collections::check_env_name;
use yunbase_base::functions::keys::FunctionKeys;
use yunbase_base::system_store::Scope;
use yunbase_files::error::{StorageError, StorageResult};

use crate::limits::{CATCH_UP_TIMEOUT, PRESIGNED_LIFE_MAX};

/// The request id, added to the request's extensions on arrival.
#[derive(Debug, Clone)]
pub(super) struct RequestId(pub(super) String);

/// A request whose signature has been checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RequestContext {
    /// The environment the key is limited to; `None` = all.
    pub(super) env: Option<String>,
    /// The id of the key; `None` for a temporary key, which cannot be revoked.
    pub(super) revocable_key: Option<String>,
    /// Whether the key can only read.
    pub(super) is_read_only: bool,
    /// Included in logs and in every error.
    pub(super) request_id: String,
    /// The request headers, with the options from the query string or the form.
    pub(super) headers: Arc<HeaderMap>,
}

impl RequestContext {
    /// Reads the context that the gate stored in the extensions.
    pub(super) fn of(extensions: &Extensions) -> S3Result<Self> {
        extensions.get::<Self>().cloned().ok_or_else(|| s3_error!(AccessDenied, "the request was not authenticated"))
    }

    /// Whether the key may access `bucket`, if it exists.
    pub(super) fn can_access(&self, bucket: &str) -> bool {
        self.env.as_deref().is_none_or(|env| env == bucket)
    }

    /// The storage scope of a bucket.
    pub(super) fn scope(&self, bucket: &str) -> Scope {
        Scope { env: bucket.to_owned(), request_id: self.request_id.clone() }
    }

    /// Builds the response; errors get the request id.
    pub(super) fn reply<T>(&self, outcome: S3Result<T>) -> S3Result<S3Response<T>> {
        outcome.map(S3Response::new).map_err(|error| self.add_request_id(error))
    }

    /// Like [`Self::reply`], for an output with additional response headers.
    pub(super) fn respond<T>(&self, outcome: S3Result<(T, HeaderMap)>) -> S3Result<S3Response<T>> {
        outcome
            .map(|(output, headers)| S3Response::with_headers(output, headers))
            .map_err(|error| self.add_request_id(error))
    }

    fn add_request_id(&self, mut error: S3Error) -> S3Error {
        error.set_request_id(self.request_id.clone());
        error
    }
}

/// Looks up the cluster's keys and environments for S3.
#[derive(Clone)]
pub(super) struct Keyring {
    directory: Arc<dyn KeyDirectory>,
    clock: Arc<dyn Clock>,
}

impl Keyring {
    pub(super) fn new(directory: Arc<dyn KeyDirectory>, clock: Arc<dyn Clock>) -> Self {
        Self { directory, clock }
    }

    /// Rejects an unauthorized or missing bucket. A key for one environment gets the same error for all others, whether
    /// or not they exist.
    pub(super) async fn check_bucket(&self, context: &RequestContext, bucket: &str) -> S3Result<()> {
        if !context.can_access(bucket) {
            return Err(s3_error!(
                AccessDenied,
                "access key is not authorized for this bucket; use a key for that environment"
            ));
        }
        if bucket != CLUSTER_ENV {
            if self.directory.has_env(bucket) {
                return Ok(());
            }
            // Perhaps it was made through another node a moment ago.
            let deadline = Instant::now() + CATCH_UP_TIMEOUT;
            self.directory.catch_up(deadline).await;
            if self.directory.has_env(bucket) {
                return Ok(());
            }
        }
        Err(s3_error!(NoSuchBucket, "no environment has this name; create it with `yunbase env create`"))
    }

    pub(super) async fn find(&self, id: &str) -> S3Result<SecretKey> {
        let mut key = self.directory.find(id);
        if key.is_none() {
            let deadline = Instant::now() + CATCH_UP_TIMEOUT;
            self.directory.catch_up(deadline).await;
            key = self.directory.find(id);
        }
        let key = key.ok_or_else(|| {
            s3_error!(InvalidAccessKeyId, "the access key does not exist; run `yunbase key list` to list the keys")
        })?;
        if key.in_force(self.clock.now_unix_ms()) {
            return Ok(key);
        }
        Err(s3_error!(ExpiredToken, "the temporary key has expired; request a new one"))
    }

    /// Refuses a request whose key was revoked while its body arrived.
    pub(super) fn confirm(&self, context: &RequestContext) -> StorageResult<()> {
        match &context.revocable_key {
            Some(id) if self.directory.find(id).is_none() => {
                Err(StorageError::Denied("the access key was revoked during the request; use another key".to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// Runs the checks that follow signature verification.
    pub(super) async fn admit(&self, claim: &Claim) -> S3Result<RequestContext> {
        let key = self.find(&claim.key_id).await?;
        check_session_token(&key, claim.session_token.as_deref())?;
        check_lifetime(claim.presigned_life.as_deref())?;
        if key.is_read_only && !claim.is_read {
            return Err(s3_error!(AccessDenied, "the access key is read-only; use a key with full rights"));
        }
        let context = RequestContext {
            env: key.env,
            revocable_key: (!FunctionKeys::is_id(&key.id)).then_some(key.id),
            is_read_only: key.is_read_only,
            request_id: claim.request_id.clone(),
            headers: Arc::default(),
        };
        if let Some(bucket) = &claim.bucket {
            if claim.creates_bucket {
                // CreateBucket handles a missing bucket itself.
                return Ok(context);
            }
            self.check_bucket(&context, bucket).await?;
            if claim.owner.as_ref().is_some_and(|owner| owner != bucket) {
                return Err(s3_error!(
                    AccessDenied,
                    "x-amz-expected-bucket-owner does not match the owner, which is the bucket name; omit the header"
                ));
            }
        }
        Ok(context)
    }
}

#[async_trait::async_trait]
impl S3Auth for Keyring {
    async fn get_secret_key(&self, access_key: &str) -> S3Result<s3s::auth::SecretKey> {
        let key = self.find(access_key).await?;
        Ok(s3s::auth::SecretKey::from(key.secret))
    }
}

/// The request fields needed for authorization.
pub(super) struct Claim {
    pub(super) key_id: String,
    pub(super) session_token: Option<String>,
    /// The lifetime of a presigned URL, in seconds.
    pub(super) presigned_life: Option<String>,
    pub(super) bucket: Option<String>,
    pub(super) owner: Option<String>,
    pub(super) creates_bucket: bool,
    /// Whether the operation changes nothing.
    pub(super) is_read: bool,
    pub(super) request_id: String,
}

/// A temporary key requires its own session token; a permanent key must have none.
fn check_session_token(key: &SecretKey, given: Option<&str>) -> S3Result<()> {
    let own = key.session_token.as_deref();
    let fits = match (own, given) {
        (None, None) => true,
        (Some(own), Some(given)) => Sha256::digest(given).ct_eq(&Sha256::digest(own)).into(),
        _ => false,
    };
    if fits {
        return Ok(());
    }
    Err(match own {
        Some(_) => s3_error!(
            InvalidToken,
            "a temporary key requires a session token; configure the client with the token issued with the key"
        ),
        None => s3_error!(InvalidToken, "the session token does not belong to this key; remove it"),
    })
}

/// Rejects a presigned URL whose lifetime is too long.
fn check_lifetime(presigned: Option<&str>) -> S3Result<()> {
    let Some(text) = presigned else {
        return Ok(());
    };
    let seconds_max = PRESIGNED_LIFE_MAX.as_secs();
    if text.parse::<u64>().is_ok_and(|life| life <= seconds_max) {
        return Ok(());
    }
    Err(s3_error!(AuthorizationQueryParametersError, "a presigned URL must expire within {seconds_max} seconds"))
}

/// Validates bucket names as environment names, some of which AWS would reject.
pub(super) struct EnvironmentNames;

impl NameValidation for EnvironmentNames {
    fn validate_bucket_name(&self, name: &str) -> bool {
        check_env_name(name).is_ok()
    }
}

#[cfg(test)]
mod tests;
