//! Reads from the vendor: WeChat's HTTP API, Tencent Cloud's API, and the environment's bucket.
//!
//! No request changes the environment. Credentials and signed URLs stay in memory and never appear in an error.

mod bucket;
mod http;
mod tencent;
mod wechat;

use std::io;
use std::time::{Duration, Instant};

use object_store::aws::AwsCredential;
use tokio::sync::Mutex;
use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;

pub(crate) use self::bucket::Bucket;
pub(crate) use self::http::BaseUrl;
use self::http::Http;
pub(crate) use self::tencent::Service;
pub(crate) use self::wechat::{EXPORT_FOLDER, FILE_IDS_MAX};

/// The pauses between the attempts of one request.
const RETRY_DELAYS: [Duration; 4] =
    [Duration::from_millis(250), Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// The pause after the quota of a minute is used up.
const QUOTA_DELAY: Duration = Duration::from_secs(60);
/// The live app shares the quota, and may use up that of the next minute too.
const QUOTA_WAITS_MAX: usize = 3;

/// Why a request has no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum VendorError {
    /// The same request would fail again.
    #[error("{0}")]
    Refused(String),
    /// The vendor is overloaded, or the response broke off.
    #[error("{0}")]
    Transient(String),
    /// The quota of this minute is used up.
    #[error("{0}")]
    OverQuota(String),
    #[error("{0}")]
    Unreachable(String),
    #[error(transparent)]
    Local(#[from] io::Error),
}

impl VendorError {
    /// The reason if only this request is affected; otherwise the error that ends the pull.
    pub(crate) fn refusal(self) -> Result<String, CliError> {
        match self {
            Self::Refused(reason) | Self::Transient(reason) | Self::OverQuota(reason) => Ok(reason),
            Self::Unreachable(reason) => {
                Err(CliError::new(Exit::Unavailable, format!("{reason}; run the command again to continue")))
            }
            Self::Local(error) => Err(crate::local(error)),
        }
    }
}

/// Repeats `attempt` while its failure may pass.
async fn retrying<T>(attempt: impl AsyncFn() -> Result<T, VendorError>) -> Result<T, VendorError> {
    let mut delays = RETRY_DELAYS.into_iter();
    let mut quota_delays = std::iter::repeat_n(QUOTA_DELAY, QUOTA_WAITS_MAX);
    loop {
        let result = attempt().await;
        let delay = match &result {
            Err(VendorError::Transient(_) | VendorError::Unreachable(_)) => delays.next(),
            Err(VendorError::OverQuota(_)) => quota_delays.next().inspect(|delay| {
                eprintln!("waiting {delay:?} for WeChat's quota of calls");
            }),
            _ => None,
        };
        match delay {
            Some(delay) => tokio::time::sleep(delay).await,
            None => return result,
        }
    }
}

/// A credential and the time at which it must be renewed, if ever.
type Cached<T> = Mutex<Option<(T, Option<Instant>)>>;

/// The cached credential, unless it is due for renewal.
fn current<T: Clone>(cached: Option<&(T, Option<Instant>)>) -> Option<T> {
    let (credential, until) = cached?;
    let is_current = until.is_none_or(|until| Instant::now() < until);
    is_current.then(|| credential.clone())
}

/// One environment at the vendor.
pub(crate) struct Vendor {
    pub(crate) env: String,
    appid: String,
    secret: String,
    http: Http,
    access_token: Cached<String>,
    key: Cached<std::sync::Arc<AwsCredential>>,
}

impl Vendor {
    /// Without `key`, a SecretId and its SecretKey, WeChat is asked for a temporary one.
    pub(crate) fn new(
        env: String,
        (appid, secret): (String, String),
        key: Option<(String, String)>,
        base_url: Option<BaseUrl>,
    ) -> Result<Self, CliError> {
        let key = key.map(|(key_id, secret_key)| AwsCredential { key_id, secret_key, token: None });
        let failed = |error| CliError::failed(format!("cannot set up TLS: {error}"));
        Ok(Self {
            env,
            appid,
            secret,
            http: Http::new(base_url).map_err(failed)?,
            access_token: Mutex::default(),
            key: Mutex::new(key.map(|key| (key.into(), None))),
        })
    }
}
