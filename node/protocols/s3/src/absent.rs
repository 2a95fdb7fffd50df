//! Handles queries for bucket and object features that this server lacks, with the responses that S3 returns for a bucket
//! without them. Tools send these queries before their real work and rely on the responses.

use axum::http::StatusCode;
use s3s::dto::GetBucketVersioningOutput;
use s3s::{S3Error, s3_error};

use crate::error::custom;

/// GetBucketVersioning: never enabled.
pub(super) fn versioning() -> GetBucketVersioningOutput {
    GetBucketVersioningOutput::default()
}

/// An optional S3 bucket setting.
#[derive(Debug, Clone, Copy)]
pub(super) enum Setting {
    Policy,
    Cors,
    Lifecycle,
    Encryption,
    Website,
    Replication,
    Tags,
    ObjectLock,
    Ownership,
    PublicAccessBlock,
}

impl Setting {
    /// Its 404 error.
    pub(super) fn missing(self) -> S3Error {
        let mut error = self.to_s3_error();
        // `s3s` maps one of these codes to another status.
        error.set_status_code(StatusCode::NOT_FOUND);
        error
    }

    fn to_s3_error(self) -> S3Error {
        match self {
            Self::Policy => s3_error!(NoSuchBucketPolicy, "the bucket has no policy"),
            Self::Cors => s3_error!(
                NoSuchCORSConfiguration,
                "the bucket has no CORS configuration; the node setting cors_origins applies"
            ),
            Self::Lifecycle => s3_error!(NoSuchLifecycleConfiguration, "the bucket has no lifecycle configuration"),
            Self::Encryption => {
                s3_error!(ServerSideEncryptionConfigurationNotFoundError, "the bucket has no encryption configuration")
            }
            Self::Website => s3_error!(NoSuchWebsiteConfiguration, "the bucket has no website configuration"),
            Self::Replication => {
                s3_error!(ReplicationConfigurationNotFoundError, "the bucket has no replication configuration")
            }
            Self::Tags => s3_error!(NoSuchTagSet, "the bucket has no tags"),
            Self::ObjectLock => s3_error!(ObjectLockConfigurationNotFoundError, "the bucket has no object lock"),
            Self::Ownership => s3_error!(OwnershipControlsNotFoundError, "the bucket has no ownership controls"),
            Self::PublicAccessBlock => {
                let code = custom("NoSuchPublicAccessBlockConfiguration");
                S3Error::with_message(
                    code,
                    "the bucket has no public access block configuration; the storage rules decide what is public",
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_there_is_not_found() {
        for setting in [
            Setting::Policy,
            Setting::Cors,
            Setting::Lifecycle,
            Setting::Encryption,
            Setting::Website,
            Setting::Replication,
            Setting::Tags,
            Setting::ObjectLock,
            Setting::Ownership,
            Setting::PublicAccessBlock,
        ] {
            let status = setting.missing().status_code().map(|status| status.as_u16());
            assert_eq!(status, Some(404), "{setting:?}");
        }
    }
}
