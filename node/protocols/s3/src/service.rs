//! Dispatches each S3 operation to the module that implements it. Only those in `operations` arrive here.

use s3s::dto::*;
use s3s::{S3, S3Request, S3Response, S3Result};

use crate::absent::{self, Setting};
use crate::auth::RequestContext;
use crate::state::S3Service;
use crate::{acl, buckets};

/// Runs an operation that needs only the request's input, and adds the request id to its error.
macro_rules! dispatch {
    ($service:ident.$operation:ident, $request:expr) => {{
        let context = RequestContext::of(&$request.extensions)?;
        context.reply($service.$operation(&context, $request.input).await)
    }};
}

/// Answers that there is no such setting.
macro_rules! is_missing {
    ($setting:expr, $request:expr) => {{
        let context = RequestContext::of(&$request.extensions)?;
        context.reply(Err($setting.missing()))
    }};
}

#[async_trait::async_trait]
impl S3 for S3Service {
    async fn list_buckets(&self, req: S3Request<ListBucketsInput>) -> S3Result<S3Response<ListBucketsOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        context.reply(self.list_buckets_of(&context, req.input))
    }

    async fn head_bucket(&self, req: S3Request<HeadBucketInput>) -> S3Result<S3Response<HeadBucketOutput>> {
        RequestContext::of(&req.extensions)?.reply(Ok(buckets::head()))
    }

    async fn get_bucket_location(
        &self,
        req: S3Request<GetBucketLocationInput>,
    ) -> S3Result<S3Response<GetBucketLocationOutput>> {
        RequestContext::of(&req.extensions)?.reply(Ok(buckets::location()))
    }

    async fn create_bucket(&self, req: S3Request<CreateBucketInput>) -> S3Result<S3Response<CreateBucketOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        let refused = self.creation(&context, &req.input.bucket).await;
        context.reply(Err(refused))
    }

    async fn delete_bucket(&self, req: S3Request<DeleteBucketInput>) -> S3Result<S3Response<DeleteBucketOutput>> {
        RequestContext::of(&req.extensions)?.reply(Err(buckets::deletion()))
    }

    async fn put_object(&self, req: S3Request<PutObjectInput>) -> S3Result<S3Response<PutObjectOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        let body_context = req.extensions.get().cloned().unwrap_or_default();
        context.respond(self.put(&context, req.input, body_context).await)
    }

    async fn get_object(&self, mut req: S3Request<GetObjectInput>) -> S3Result<S3Response<GetObjectOutput>> {
        // `OwnOverrides` has moved it there.
        let input = req.extensions.remove().unwrap_or(req.input);
        let context = RequestContext::of(&req.extensions)?;
        context.respond(self.get(&context, input).await)
    }

    async fn head_object(&self, req: S3Request<HeadObjectInput>) -> S3Result<S3Response<HeadObjectOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        context.respond(self.head(&context, req.input).await)
    }

    async fn get_object_attributes(
        &self,
        req: S3Request<GetObjectAttributesInput>,
    ) -> S3Result<S3Response<GetObjectAttributesOutput>> {
        dispatch!(self.attributes, req)
    }

    async fn copy_object(&self, req: S3Request<CopyObjectInput>) -> S3Result<S3Response<CopyObjectOutput>> {
        dispatch!(self.copy, req)
    }

    async fn delete_object(&self, req: S3Request<DeleteObjectInput>) -> S3Result<S3Response<DeleteObjectOutput>> {
        dispatch!(self.delete, req)
    }

    async fn delete_objects(&self, req: S3Request<DeleteObjectsInput>) -> S3Result<S3Response<DeleteObjectsOutput>> {
        dispatch!(self.delete_many, req)
    }

    async fn list_objects(&self, req: S3Request<ListObjectsInput>) -> S3Result<S3Response<ListObjectsOutput>> {
        dispatch!(self.list_v1, req)
    }

    async fn list_objects_v2(&self, req: S3Request<ListObjectsV2Input>) -> S3Result<S3Response<ListObjectsV2Output>> {
        dispatch!(self.list_v2, req)
    }

    async fn create_multipart_upload(
        &self,
        req: S3Request<CreateMultipartUploadInput>,
    ) -> S3Result<S3Response<CreateMultipartUploadOutput>> {
        dispatch!(self.begin, req)
    }

    async fn upload_part(&self, req: S3Request<UploadPartInput>) -> S3Result<S3Response<UploadPartOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        let body_context = req.extensions.get().cloned().unwrap_or_default();
        context.respond(self.part(&context, req.input, body_context).await)
    }

    async fn upload_part_copy(
        &self,
        req: S3Request<UploadPartCopyInput>,
    ) -> S3Result<S3Response<UploadPartCopyOutput>> {
        dispatch!(self.part_copy, req)
    }

    async fn complete_multipart_upload(
        &self,
        req: S3Request<CompleteMultipartUploadInput>,
    ) -> S3Result<S3Response<CompleteMultipartUploadOutput>> {
        dispatch!(self.complete, req)
    }

    async fn abort_multipart_upload(
        &self,
        req: S3Request<AbortMultipartUploadInput>,
    ) -> S3Result<S3Response<AbortMultipartUploadOutput>> {
        dispatch!(self.abort, req)
    }

    async fn list_parts(&self, req: S3Request<ListPartsInput>) -> S3Result<S3Response<ListPartsOutput>> {
        dispatch!(self.list_parts_of, req)
    }

    async fn list_multipart_uploads(
        &self,
        req: S3Request<ListMultipartUploadsInput>,
    ) -> S3Result<S3Response<ListMultipartUploadsOutput>> {
        dispatch!(self.list_uploads, req)
    }

    async fn get_bucket_acl(&self, req: S3Request<GetBucketAclInput>) -> S3Result<S3Response<GetBucketAclOutput>> {
        RequestContext::of(&req.extensions)?.reply(Ok(acl::bucket_acl(&req.input.bucket)))
    }

    async fn get_object_acl(&self, req: S3Request<GetObjectAclInput>) -> S3Result<S3Response<GetObjectAclOutput>> {
        dispatch!(self.object_acl, req)
    }

    async fn put_bucket_acl(&self, req: S3Request<PutBucketAclInput>) -> S3Result<S3Response<PutBucketAclOutput>> {
        let context = RequestContext::of(&req.extensions)?;
        context.reply(acl::set_bucket_acl(&context, &req.input))
    }

    async fn put_object_acl(&self, req: S3Request<PutObjectAclInput>) -> S3Result<S3Response<PutObjectAclOutput>> {
        dispatch!(self.set_object_acl, req)
    }

    async fn get_object_tagging(
        &self,
        req: S3Request<GetObjectTaggingInput>,
    ) -> S3Result<S3Response<GetObjectTaggingOutput>> {
        dispatch!(self.tags, req)
    }

    async fn put_object_tagging(
        &self,
        req: S3Request<PutObjectTaggingInput>,
    ) -> S3Result<S3Response<PutObjectTaggingOutput>> {
        dispatch!(self.put_tags, req)
    }

    async fn delete_object_tagging(
        &self,
        req: S3Request<DeleteObjectTaggingInput>,
    ) -> S3Result<S3Response<DeleteObjectTaggingOutput>> {
        dispatch!(self.delete_tags, req)
    }

    async fn list_object_versions(
        &self,
        req: S3Request<ListObjectVersionsInput>,
    ) -> S3Result<S3Response<ListObjectVersionsOutput>> {
        dispatch!(self.list_versions, req)
    }

    async fn get_bucket_versioning(
        &self,
        req: S3Request<GetBucketVersioningInput>,
    ) -> S3Result<S3Response<GetBucketVersioningOutput>> {
        RequestContext::of(&req.extensions)?.reply(Ok(absent::versioning()))
    }

    async fn get_bucket_policy(
        &self,
        req: S3Request<GetBucketPolicyInput>,
    ) -> S3Result<S3Response<GetBucketPolicyOutput>> {
        is_missing!(Setting::Policy, req)
    }

    async fn get_bucket_cors(&self, req: S3Request<GetBucketCorsInput>) -> S3Result<S3Response<GetBucketCorsOutput>> {
        is_missing!(Setting::Cors, req)
    }

    async fn get_bucket_lifecycle_configuration(
        &self,
        req: S3Request<GetBucketLifecycleConfigurationInput>,
    ) -> S3Result<S3Response<GetBucketLifecycleConfigurationOutput>> {
        is_missing!(Setting::Lifecycle, req)
    }

    async fn get_bucket_encryption(
        &self,
        req: S3Request<GetBucketEncryptionInput>,
    ) -> S3Result<S3Response<GetBucketEncryptionOutput>> {
        is_missing!(Setting::Encryption, req)
    }

    async fn get_bucket_website(
        &self,
        req: S3Request<GetBucketWebsiteInput>,
    ) -> S3Result<S3Response<GetBucketWebsiteOutput>> {
        is_missing!(Setting::Website, req)
    }

    async fn get_bucket_replication(
        &self,
        req: S3Request<GetBucketReplicationInput>,
    ) -> S3Result<S3Response<GetBucketReplicationOutput>> {
        is_missing!(Setting::Replication, req)
    }

    async fn get_bucket_tagging(
        &self,
        req: S3Request<GetBucketTaggingInput>,
    ) -> S3Result<S3Response<GetBucketTaggingOutput>> {
        is_missing!(Setting::Tags, req)
    }

    async fn get_object_lock_configuration(
        &self,
        req: S3Request<GetObjectLockConfigurationInput>,
    ) -> S3Result<S3Response<GetObjectLockConfigurationOutput>> {
        is_missing!(Setting::ObjectLock, req)
    }

    async fn get_bucket_ownership_controls(
        &self,
        req: S3Request<GetBucketOwnershipControlsInput>,
    ) -> S3Result<S3Response<GetBucketOwnershipControlsOutput>> {
        is_missing!(Setting::Ownership, req)
    }

    async fn get_public_access_block(
        &self,
        req: S3Request<GetPublicAccessBlockInput>,
    ) -> S3Result<S3Response<GetPublicAccessBlockOutput>> {
        is_missing!(Setting::PublicAccessBlock, req)
    }
}
