//! Where a repository is: a folder, or a prefix in an S3 bucket.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::local::LocalFileSystem;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig};
use serde::{Deserialize, Serialize};
use yunbase_server_proto::FindObjectRequest;

use crate::cluster::{Cluster, Retrying};
use crate::error::{Error, Result};
use crate::format::encode;
use crate::http::Http;

const RETRIES_MAX: usize = 6;
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);

/// The key of an S3 service. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3Key {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The session token of a temporary key.
    pub token: Option<String>,
}

/// The address of a repository, and the key for it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Location {
    /// A folder, or `s3://BUCKET/PREFIX?endpoint=URL&region=REGION`.
    pub address: String,
    /// Required for S3. There is no fallback to a metadata service.
    pub s3_key: Option<S3Key>,
}

impl Location {
    pub(crate) fn open(&self, creates: bool) -> Result<Arc<dyn ObjectStore>> {
        let address = &self.address;
        match address.split_once("://") {
            Some(("s3", rest)) => self.open_s3(rest),
            Some((scheme, _)) => Err(Error::Invalid(format!(
                "repositories at `{scheme}://` are not supported; use a folder or an s3:// URL"
            ))),
            None => {
                if creates {
                    std::fs::create_dir_all(address)
                        .map_err(|error| Error::Invalid(format!("cannot create the folder `{address}`: {error}")))?;
                } else if !Path::new(address).is_dir() {
                    return Err(self.missing());
                }
                let folder = LocalFileSystem::new_with_prefix(address)?;
                Ok(Arc::new(folder.with_fsync(true).with_automatic_cleanup(true)))
            }
        }
    }

    /// Fails if `cluster` itself stores this location. Host names prove nothing behind a proxy, so it writes an object and
    /// looks for it in the cluster.
    pub async fn check_outside(&self, cluster: Arc<dyn Cluster>) -> Result<()> {
        let Some((bucket, prefix, _)) = self.address.strip_prefix("s3://").map(split) else {
            return Ok(());
        };
        let name = format!("probe-{:016x}", rand::random::<u64>());
        let request = FindObjectRequest {
            bucket: bucket.to_owned(),
            key: object_store::path::Path::from(format!("{prefix}/{name}")).into(),
        };
        let cluster = Retrying(cluster);
        if !cluster.find_object(request.clone()).await?.has_bucket {
            return Ok(());
        }
        let (store, probe) = (self.open(true)?, name.into());
        store.put(&probe, PutPayload::new()).await?;
        let found = cluster.find_object(request).await;
        // A key that may not delete leaves an empty object behind.
        drop(store.delete(&probe).await);
        match found?.has_object {
            false => Ok(()),
            true => Err(Error::Unsafe(format!(
                "the repository is in environment `{bucket}` of the cluster that it backs up, and would be lost with it; use a folder or a bucket outside the cluster"
            ))),
        }
    }

    /// Changes with the address, with the S3 key, and with the [fingerprint](crate::Repository::fingerprint) of the repository.
    pub fn digest(&self, fingerprint: &str) -> String {
        let key = self.s3_key.as_ref().filter(|_| self.address.starts_with("s3://"));
        let content = encode(&(fingerprint, self.address.trim_end_matches('/'), key));
        blake3::hash(&content).to_hex().to_string()
    }

    pub(crate) fn missing(&self) -> Error {
        let address = &self.address;
        Error::NotFound(format!("there is no backup repository at `{address}`: it has no file `config`"))
    }

    fn open_s3(&self, rest: &str) -> Result<Arc<dyn ObjectStore>> {
        let invalid = |reason: &str| Error::Invalid(format!("invalid S3 repository: {reason}"));
        let (bucket, prefix, query) = split(rest);
        if bucket.is_empty() || bucket.contains(['@', ':']) {
            return Err(invalid("expected s3://BUCKET/PREFIX, without a key"));
        }
        let no_key = || {
            invalid("it needs an S3 key, which the command line takes from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
        };
        let key = self.s3_key.as_ref().ok_or_else(no_key)?;
        let retry = RetryConfig { max_retries: RETRIES_MAX, retry_timeout: RETRY_TIMEOUT, ..RetryConfig::default() };
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_access_key_id(&key.id)
            .with_secret_access_key(&key.secret)
            .with_retry(retry)
            .with_allow_http(true)
            // Services differ in the checksums that they demand for a bulk delete.
            .with_disable_bulk_delete(true)
            .with_http_connector(Http::new().map_err(|error| invalid(&error.to_string()))?);
        if let Some(token) = &key.token {
            builder = builder.with_token(token);
        }
        for (name, value) in form_urlencoded::parse(query.as_bytes()) {
            builder = match (&*name, &*value) {
                ("endpoint", url) if is_http_url(url) => builder.with_endpoint(url),
                ("endpoint", _) => return Err(invalid("`endpoint` must be an http(s):// URL")),
                ("region", region) if is_word(region) => builder.with_region(region),
                ("addressing", "virtual") => builder.with_virtual_hosted_style_request(true),
                _ => {
                    return Err(invalid(&format!(
                        "unsupported parameter `{name}` or value; use endpoint, region or addressing=virtual"
                    )));
                }
            };
        }
        Ok(Arc::new(PrefixStore::new(builder.build()?, prefix)))
    }
}

/// The bucket, the prefix and the query of an address after `s3://`.
fn split(rest: &str) -> (&str, &str, &str) {
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
    (bucket, prefix, query)
}

fn is_word(text: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    !text.is_empty() && text.bytes().all(is_plain)
}

fn is_http_url(text: &str) -> bool {
    text.parse::<tonic::transport::Uri>().is_ok_and(|url| {
        let has_host = url.authority().is_some_and(|host| !host.as_str().contains('@'));
        has_host && matches!(url.scheme_str(), Some("http" | "https"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unusable_address_is_refused_with_the_reason() {
        let key = S3Key { id: "id".to_owned(), secret: "secret".to_owned(), token: None };
        for (address, has_key, reason) in [
            ("gs://bucket", true, "`gs://` are not supported"),
            ("s3://bucket/a", false, "AWS_ACCESS_KEY_ID"),
            ("s3://id:hunter2@bucket", true, "without a key"),
            ("s3://bucket?endpoint=localhost:9", true, "http(s)://"),
            ("s3://bucket?regoin=a", true, "`regoin`"),
        ] {
            let location = Location { address: address.to_owned(), s3_key: has_key.then(|| key.clone()) };
            let error = location.open(false).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
