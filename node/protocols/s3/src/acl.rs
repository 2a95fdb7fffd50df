//! Access control lists. An object is either private or governed by the storage rules of its environment.
//!
//! An object stored without an ACL is governed by the rules, like a file stored through any other API. GetObjectAcl reports
//! it as `public-read` while those rules let everyone read. An ACL never grants more than the rules do.

use s3s::dto::{
    AccessControlPolicy, GetBucketAclOutput, GetObjectAclInput, GetObjectAclOutput, Grant, Grantee, Permission,
    PutBucketAclInput, PutBucketAclOutput, PutObjectAclInput, PutObjectAclOutput, Type,
};
use s3s::{S3Error, S3Result, s3_error};
use yunbase_files::metadata::{ACL, Metadata, PRIVATE};

use crate::auth::RequestContext;
use crate::error;
use crate::headers::text;
use crate::listing::owner;
use crate::state::S3Service;

const ALL_USERS: &str = "http://acs.amazonaws.com/groups/global/AllUsers";

/// The ACLs that a request can set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Acl {
    Private,
    PublicRead,
}

impl S3Service {
    /// Applies the ACL in the request headers, if there is one, to the metadata of a new object.
    pub(super) async fn apply_acl(
        &self,
        context: &RequestContext,
        bucket: &str,
        metadata: &mut Metadata,
    ) -> S3Result<()> {
        match canned(context)? {
            None => {}
            Some(Acl::Private) => {
                metadata.insert(ACL.to_owned(), PRIVATE.to_owned());
            }
            Some(Acl::PublicRead) if self.is_public(context, bucket).await? => {
                metadata.remove(ACL);
            }
            Some(Acl::PublicRead) => return Err(self.not_public(context, bucket)),
        }
        Ok(())
    }

    /// GetObjectAcl.
    pub(super) async fn object_acl(
        &self,
        context: &RequestContext,
        input: GetObjectAclInput,
    ) -> S3Result<GetObjectAclOutput> {
        let (bucket, version) = (&input.bucket, input.version_id.as_deref());
        let record = self.object(context, bucket, &input.key, version).await?;
        let mut grants = vec![owner_grant(bucket)];
        if !record.is_private() && self.is_public(context, bucket).await? {
            grants.push(public_grant());
        }
        Ok(GetObjectAclOutput { grants: Some(grants), owner: Some(owner(bucket)), request_charged: None })
    }

    /// PutObjectAcl.
    pub(super) async fn set_object_acl(
        &self,
        context: &RequestContext,
        input: PutObjectAclInput,
    ) -> S3Result<PutObjectAclOutput> {
        let (bucket, version) = (&input.bucket, input.version_id.as_deref());
        self.object(context, bucket, &input.key, version).await?;
        let policy = input.access_control_policy.as_ref();
        let acl = requested(context, bucket, policy)?;
        let value = match (acl, self.is_public(context, bucket).await?) {
            // Tools write back the document that they read, which must change nothing.
            (Acl::Private, false) if policy.is_some() => return Ok(PutObjectAclOutput::default()),
            (Acl::Private, _) => Some(PRIVATE),
            (Acl::PublicRead, true) => None,
            (Acl::PublicRead, false) => return Err(self.not_public(context, bucket)),
        };
        let (scope, path) = (context.scope(bucket), error::existing_path(&input.key)?);
        let set = self.files.set_system_entry(&scope, &path, ACL, value);
        set.await.map_err(error::to_s3_error)?;
        Ok(PutObjectAclOutput::default())
    }

    fn not_public(&self, context: &RequestContext, bucket: &str) -> S3Error {
        let message = "public-read needs storage rules that let everyone read, and the policy setting `unsigned_file_urls`; change those, or use presigned URLs";
        s3_error!(AccessControlListNotSupported, "{}", self.files.unsigned_refusal(&context.scope(bucket).env, message))
    }

    async fn is_public(&self, context: &RequestContext, bucket: &str) -> S3Result<bool> {
        let scope = context.scope(bucket);
        self.files.is_public(&scope).await.map_err(error::to_s3_error)
    }
}

/// GetBucketAcl. The ACL of a bucket is about listing and writing, which always need a key.
pub(super) fn bucket_acl(bucket: &str) -> GetBucketAclOutput {
    GetBucketAclOutput { grants: Some(vec![owner_grant(bucket)]), owner: Some(owner(bucket)) }
}

/// PutBucketAcl, which accepts only the ACL that every bucket has.
pub(super) fn set_bucket_acl(context: &RequestContext, input: &PutBucketAclInput) -> S3Result<PutBucketAclOutput> {
    match requested(context, &input.bucket, input.access_control_policy.as_ref())? {
        Acl::Private => Ok(PutBucketAclOutput::default()),
        Acl::PublicRead => Err(unsupported("a public bucket")),
    }
}

/// The ACL in the headers of a request.
fn canned(context: &RequestContext) -> S3Result<Option<Acl>> {
    let mut names = context.headers.keys().map(|name| name.as_str());
    if let Some(name) = names.find(|name| name.starts_with("x-amz-grant-")) {
        return Err(unsupported(name));
    }
    match text(&context.headers, "x-amz-acl") {
        None => Ok(None),
        Some("private" | "bucket-owner-full-control" | "bucket-owner-read") => Ok(Some(Acl::Private)),
        Some("public-read") => Ok(Some(Acl::PublicRead)),
        Some(other) => Err(unsupported(&format!("the ACL {other:?}"))),
    }
}

/// The ACL in the headers or the body of PutObjectAcl or PutBucketAcl.
fn requested(context: &RequestContext, bucket: &str, policy: Option<&AccessControlPolicy>) -> S3Result<Acl> {
    let grants = match (canned(context)?, policy) {
        (Some(acl), None) => return Ok(acl),
        (None, Some(policy)) => policy.grants.as_deref().unwrap_or_default(),
        _ => {
            return Err(s3_error!(InvalidRequest, "specify the ACL either in x-amz-acl or in the body"));
        }
    };
    let identity = |grant: &Grant| {
        let grantee = grant.grantee.clone().map(|to| (to.id, to.uri));
        (grantee, grant.permission.clone())
    };
    let mut acl = Acl::Private;
    for grant in grants.iter().map(identity) {
        if grant == identity(&public_grant()) {
            acl = Acl::PublicRead;
        } else if grant != identity(&owner_grant(bucket)) {
            return Err(unsupported("a grant to another user or group"));
        }
    }
    Ok(acl)
}

fn owner_grant(bucket: &str) -> Grant {
    Grant {
        grantee: Some(Grantee {
            display_name: Some(bucket.to_owned()),
            email_address: None,
            id: Some(bucket.to_owned()),
            type_: Type::from_static(Type::CANONICAL_USER),
            uri: None,
        }),
        permission: Some(Permission::from_static(Permission::FULL_CONTROL)),
    }
}

fn public_grant() -> Grant {
    Grant {
        grantee: Some(Grantee {
            display_name: None,
            email_address: None,
            id: None,
            type_: Type::from_static(Type::GROUP),
            uri: Some(ALL_USERS.to_owned()),
        }),
        permission: Some(Permission::from_static(Permission::READ)),
    }
}

fn unsupported(what: &str) -> S3Error {
    s3_error!(
        AccessControlListNotSupported,
        "{what} is not supported; use presigned URLs, or grant access in the storage rules of the environment"
    )
}
