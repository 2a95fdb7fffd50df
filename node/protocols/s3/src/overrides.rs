//! Keeps the `response-*` parameters of `GetObject` from `s3s`, which refuses a file name that is not ASCII.

use s3s::access::S3Access;
use s3s::dto::GetObjectInput;
use s3s::{S3Request, S3Result};

/// Moves the input into the request's extensions, after `s3s` has parsed it and before it reads those parameters.
pub(crate) struct OwnOverrides;

#[async_trait::async_trait]
impl S3Access for OwnOverrides {
    async fn get_object(&self, request: &mut S3Request<GetObjectInput>) -> S3Result<()> {
        request.extensions.insert(std::mem::take(&mut request.input));
        Ok(())
    }
}
