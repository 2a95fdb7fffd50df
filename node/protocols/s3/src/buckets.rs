//! Buckets: the environments that the key can access. S3 neither creates nor deletes them.

use s3s::dto::{Bucket, GetBucketLocationOutput, HeadBucketOutput, ListBucketsInput, ListBucketsOutput, Owner};
use s3s::{S3Error, S3ErrorCode, S3Result, s3_error};
use yunbase_base::cluster::map::ClusterMap;

use crate::auth::RequestContext;
use crate::moment;
use crate::state::{REGION, S3Service};

/// Maximum buckets per page, as in S3.
const BUCKETS_MAX: usize = 10_000;

impl S3Service {
    /// ListBuckets: those the key can access.
    pub(super) fn list_buckets_of(
        &self,
        context: &RequestContext,
        input: ListBucketsInput,
    ) -> S3Result<ListBucketsOutput> {
        let wanted = input.max_buckets.map_or(Ok(BUCKETS_MAX), usize::try_from);
        let limit = match wanted {
            Ok(limit @ 1..) => limit.min(BUCKETS_MAX),
            _ => {
                return Err(s3_error!(InvalidArgument, "max-buckets must be at least 1"));
            }
        };
        let prefix = input.prefix.unwrap_or_default();
        let after = input.continuation_token.unwrap_or_default();
        let (buckets, next) = match input.bucket_region.as_deref() {
            None | Some(REGION) => page(&self.map.get(), context, &prefix, &after, limit),
            Some(_) => (Vec::new(), None),
        };
        let owner = context.env.clone().unwrap_or_else(|| "yunbase".to_owned());
        Ok(ListBucketsOutput {
            buckets: Some(buckets),
            continuation_token: next,
            owner: Some(Owner { display_name: Some(owner.clone()), id: Some(owner) }),
            prefix: Some(prefix).filter(|prefix| !prefix.is_empty()),
        })
    }

    /// CreateBucket fails: the bucket exists or must be created as an environment.
    pub(super) async fn creation(&self, context: &RequestContext, bucket: &str) -> S3Error {
        match self.keyring.check_bucket(context, bucket).await {
            Ok(()) => s3_error!(BucketAlreadyOwnedByYou, "the bucket already exists as environment `{bucket}`"),
            Err(error) if *error.code() == S3ErrorCode::NoSuchBucket => {
                s3_error!(MethodNotAllowed, "buckets are environments; use `yunbase env create {bucket}`")
            }
            Err(error) => error,
        }
    }
}

/// HeadBucket. Authorization has already checked that the bucket exists.
pub(super) fn head() -> HeadBucketOutput {
    HeadBucketOutput { bucket_region: Some(REGION.to_owned()), ..HeadBucketOutput::default() }
}

/// GetBucketLocation: the default region, which has no location constraint.
pub(super) fn location() -> GetBucketLocationOutput {
    GetBucketLocationOutput { location_constraint: None }
}

/// DeleteBucket: an environment is more than its files.
pub(super) fn deletion() -> S3Error {
    s3_error!(MethodNotAllowed, "a bucket is an environment and cannot be deleted; delete its objects instead")
}

fn page(
    map: &ClusterMap,
    context: &RequestContext,
    prefix: &str,
    after: &str,
    limit: usize,
) -> (Vec<Bucket>, Option<String>) {
    let mut names = map
        .environments
        .keys()
        .filter(|name| context.can_access(name) && name.starts_with(prefix) && name.as_str() > after);
    let bucket = |name: &String| Bucket {
        bucket_arn: None,
        bucket_region: Some(REGION.to_owned()),
        creation_date: map.environments_made_at_ms.get(name).map(|made| moment::of_ms(*made)),
        name: Some(name.clone()),
    };
    let buckets: Vec<Bucket> = names.by_ref().take(limit).map(bucket).collect();
    let next = names.next().and_then(|_| buckets.last()?.name.clone());
    (buckets, next)
}

#[cfg(test)]
mod tests {
    use yunbase_consensus_types::GroupId;

    use super::*;

    fn names(env: Option<&str>, prefix: &str, after: &str, limit: usize) -> (Vec<String>, Option<String>) {
        let mut map = ClusterMap::default();
        for name in ["demo", "lab", "lab-2"] {
            map.environments.insert(name.to_owned(), GroupId(1));
            map.environments_made_at_ms.insert(name.to_owned(), 1);
        }
        let context = RequestContext {
            env: env.map(str::to_owned),
            revocable_key: None,
            is_read_only: false,
            request_id: "r".to_owned(),
            headers: Default::default(),
        };
        let (buckets, next) = page(&map, &context, prefix, after, limit);
        assert!(buckets.iter().all(|bucket| bucket.creation_date.is_some()));
        let names = buckets.into_iter().filter_map(|bucket| bucket.name);
        (names.collect(), next)
    }

    #[test]
    fn a_key_sees_the_buckets_that_it_opens() {
        let all = names(None, "", "", 10);
        assert_eq!(all, (vec!["demo".into(), "lab".into(), "lab-2".into()], None));
        assert_eq!(names(Some("lab"), "", "", 10), (vec!["lab".into()], None));
        assert_eq!(names(Some("gone"), "", "", 10), (Vec::new(), None));
    }

    #[test]
    fn buckets_come_in_pages() {
        let first = names(None, "", "", 2);
        assert_eq!(first, (vec!["demo".into(), "lab".into()], Some("lab".into())));
        assert_eq!(names(None, "", "lab", 2), (vec!["lab-2".into()], None));
        assert_eq!(names(None, "lab", "", 9), (vec!["lab".into(), "lab-2".into()], None));
    }
}
