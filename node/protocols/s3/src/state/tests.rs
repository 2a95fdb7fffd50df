//! Tests of the operations with the files of one node, without the protocol layer.

use std::cell::Cell;
use std::collections::BTreeSet;

use futures::StreamExt as _;
use md5::{Digest as _, Md5};
use s3s::dto::{
    CompleteMultipartUploadInput, CompletedMultipartUpload, CompletedPart, CopyObjectInput, CopySource,
    CreateMultipartUploadInput, Delete, DeleteObjectsInput, ETag, GetObjectInput, HeadObjectInput, ListObjectsInput,
    ListObjectsV2Input, Metadata, ObjectIdentifier, PutObjectInput, StreamingBlob, UploadPartInput,
};
use yunbase_base::cluster::map::ClusterMap;
use yunbase_base::testing::ENV;
use yunbase_consensus_types::GroupId;
use yunbase_files::cluster_fixture::{Fixture, noise};

use super::*;
use crate::headers::header_map;
use crate::uploads::BodyContext;

struct Stage {
    pub service: S3Service,
    _bed: Fixture,
}

async fn stage() -> Stage {
    let bed = Fixture::new(1).await;
    let map = SharedMap::default();
    let mut known = ClusterMap::default();
    known.environments.insert(ENV.to_owned(), GroupId(1));
    map.set(known);
    let keys = Arc::new(map.clone());
    let service = S3Service::new(bed.nodes[0].files.clone(), keys, map, bed.clock.clone());
    Stage { service, _bed: bed }
}

const REPLACE: (&str, &str) = ("x-amz-metadata-directive", "REPLACE");

fn default_context() -> RequestContext {
    context_with(&[])
}

fn context_with(headers: &[(&str, &str)]) -> RequestContext {
    RequestContext {
        env: None,
        revocable_key: None,
        is_read_only: false,
        request_id: "r".to_owned(),
        headers: Arc::new(header_map(headers)),
    }
}

fn blob(content: &[u8]) -> (Option<StreamingBlob>, Option<i64>) {
    let body = s3s::Body::from(content.to_vec());
    let bytes = i64::try_from(content.len()).expect("small");
    (Some(StreamingBlob::from(body)), Some(bytes))
}

/// A PutObject input with default options.
fn putting(key: &str, content: &[u8]) -> PutObjectInput {
    let (body, content_length) = blob(content);
    PutObjectInput { bucket: ENV.to_owned(), key: key.to_owned(), body, content_length, ..PutObjectInput::default() }
}

impl Stage {
    async fn put(&self, input: PutObjectInput) -> Result<String, String> {
        self.put_with(input, &[]).await
    }

    async fn put_with(&self, input: PutObjectInput, headers: &[(&str, &str)]) -> Result<String, String> {
        let context = context_with(headers);
        let stored = self.service.put(&context, input, BodyContext::default()).await;
        let etag = stored.map_err(|error| error.code().as_str().to_owned())?.0.e_tag;
        Ok(etag.expect("an etag").value().to_owned())
    }

    async fn get(&self, key: &str, range: Option<&str>) -> Result<Vec<u8>, String> {
        let input = GetObjectInput { bucket: ENV.to_owned(), key: key.to_owned(), ..GetObjectInput::default() };
        let context = context_with(range.map(|range| ("range", range)).as_slice());
        let got = self.service.get(&context, input).await;
        let mut body = got.map_err(|error| error.code().as_str().to_owned())?.0.body.expect("a body");
        let mut content = Vec::new();
        while let Some(piece) = body.next().await {
            content.extend_from_slice(&piece.map_err(|error| error.to_string())?);
        }
        Ok(content)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_are_files_with_their_md5_for_an_etag() {
    let stage = stage().await;
    for bytes in [0, 1, 100_000, 3_000_000] {
        let content = noise(bytes, bytes as u64);
        let key = format!("a/{bytes}");
        let etag = stage.put(putting(&key, &content)).await.expect("stored");
        assert_eq!(etag.len(), 32);
        assert_eq!(stage.get(&key, None).await, Ok(content));
    }
    let part = stage.get("a/3000000", Some("bytes=1000000-1999999")).await;
    assert_eq!(part.as_deref(), Ok(&noise(3_000_000, 3_000_000)[1_000_000..2_000_000]));
    assert_eq!(stage.get("a/0", Some("bytes=0-")).await, Err("InvalidRange".into()));
    assert_eq!(stage.get("a/2", None).await, Err("NoSuchKey".into()));
    assert_eq!(stage.get("a//2", None).await, Err("NoSuchKey".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_etag_of_a_large_object_is_its_md5() {
    let stage = stage().await;
    let content = vec![0; 17 << 20];
    let md5 = hex::encode(Md5::digest(&content));
    assert_eq!(stage.put(putting("a", &content)).await, Ok(md5));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_wrong_with_a_put_leaves_what_was_there() {
    let stage = stage().await;
    let old = stage.put(putting("a", b"123456789")).await.expect("stored");
    for (name, value, code) in [
        ("if-none-match", "*", "PreconditionFailed"),
        ("if-none-match", old.as_str(), "PreconditionFailed"),
        ("if-match", "\"0\"", "PreconditionFailed"),
        ("x-amz-checksum-crc32", "y/Q5Jg==", "BadDigest"),
        ("x-amz-checksum-sha512", "AAAA", "BadDigest"),
        ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==", "BadDigest"),
        ("content-length", "8", "IncompleteBody"),
        ("content-length", "6", "IncompleteBody"),
        ("x-amz-tagging", "a=b&a=c", "InvalidTag"),
        ("x-amz-storage-class", "GLACIER", "InvalidStorageClass"),
        ("x-amz-acl", "public-read-write", "AccessControlListNotSupported"),
        ("x-amz-grant-read", "id=x", "AccessControlListNotSupported"),
    ] {
        let refused = stage.put_with(putting("a", b"another"), &[(name, value)]).await;
        assert_eq!(refused, Err(code.to_owned()), "{name}");
    }
    let escaping = stage.put(putting("a/../b", b"")).await;
    assert_eq!(escaping, Err("InvalidArgument".to_owned()));
    assert_eq!(stage.get("a", None).await, Ok(b"123456789".to_vec()));
    let if_same = [("if-match", old.as_str())];
    let missing = stage.put_with(putting("b", b"new"), &if_same).await;
    assert_eq!(missing, Err("NoSuchKey".to_owned()));
    assert!(stage.put_with(putting("a", b"new"), &if_same).await.is_ok());
    assert_eq!(stage.get("a", None).await, Ok(b"new".to_vec()));
}

#[tokio::test(flavor = "multi_thread")]
async fn both_listings_tell_everything_once_whatever_the_size_of_pages() {
    let stage = stage().await;
    let keys = ["a", "a b", "b/", "b/1", "b/2", "b/c/3", "c", "d/1", "é", "图/片"];
    for key in keys {
        stage.put(putting(key, b"")).await.expect("stored");
    }
    let folders: BTreeSet<String> = ["a", "a b", "b/", "c", "d/", "é", "图/"].map(String::from).into();
    for page in [1, 2, 3, 1000] {
        let (mut first, mut second, mut all) = (Vec::new(), Vec::new(), Vec::new());
        let mut marker = None;
        loop {
            let input = ListObjectsInput {
                bucket: ENV.to_owned(),
                delimiter: Some("/".to_owned()),
                max_keys: Some(page),
                marker: marker.take(),
                ..ListObjectsInput::default()
            };
            let listed = stage.service.list_v1(&default_context(), input).await.expect("listed");
            let objects = listed.contents.unwrap_or_default().into_iter();
            first.extend(objects.filter_map(|object| object.key));
            let prefixes = listed.common_prefixes.unwrap_or_default().into_iter();
            first.extend(prefixes.filter_map(|prefix| prefix.prefix));
            if listed.is_truncated != Some(true) {
                break;
            }
            marker = listed.next_marker;
        }
        for (delimiter, into) in [(Some("/"), &mut second), (None, &mut all)] {
            let mut token = None;
            loop {
                let input = ListObjectsV2Input {
                    bucket: ENV.to_owned(),
                    delimiter: delimiter.map(str::to_owned),
                    max_keys: Some(page),
                    continuation_token: token.take(),
                    ..ListObjectsV2Input::default()
                };
                let listed = stage.service.list_v2(&default_context(), input).await.expect("listed");
                assert!(listed.key_count <= Some(page));
                let objects = listed.contents.unwrap_or_default().into_iter();
                into.extend(objects.filter_map(|object| object.key));
                let prefixes = listed.common_prefixes.unwrap_or_default().into_iter();
                into.extend(prefixes.filter_map(|prefix| prefix.prefix));
                token = listed.next_continuation_token;
                if token.is_none() {
                    break;
                }
            }
        }
        for returned in [&first, &second] {
            assert_eq!(returned.len(), folders.len(), "pages of {page}: {returned:?}");
            assert_eq!(returned.iter().cloned().collect::<BTreeSet<_>>(), folders);
        }
        assert_eq!(all, keys, "pages of {page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_and_deletes() {
    let stage = stage().await;
    let mut input = putting("from", b"content");
    input.metadata = Some(Metadata::from([("k".to_owned(), "v".to_owned())]));
    let etag = stage.put_with(input, &[("content-type", "a/b")]).await.expect("stored");
    let copied = stage.service.copy(&default_context(), copy_of("to")).await.expect("copied");
    let returned = copied.copy_object_result.and_then(|result| result.e_tag);
    assert_eq!(returned.map(ETag::into_value), Some(etag));
    assert_eq!(stage.get("to", None).await, Ok(b"content".to_vec()));
    let head =
        |key: &str| HeadObjectInput { bucket: ENV.to_owned(), key: key.to_owned(), ..HeadObjectInput::default() };
    let (to, headers) = stage.service.head(&default_context(), head("to")).await.expect("there");
    assert_eq!(headers["content-type"], "a/b");
    assert_eq!(to.metadata.map(|metadata| metadata.len()), Some(1));
    assert!(stage.service.copy(&default_context(), copy_of("from")).await.is_err());
    stage.service.copy(&context_with(&[REPLACE]), copy_of("from")).await.expect("copied");
    let (from, _) = stage.service.head(&default_context(), head("from")).await.expect("there");
    assert_eq!((from.metadata, from.content_length), (None, Some(7)));

    let objects =
        ["from", "never", "a//b"].map(|key| ObjectIdentifier { key: key.to_owned(), ..ObjectIdentifier::default() });
    let delete = DeleteObjectsInput {
        bucket: ENV.to_owned(),
        bypass_governance_retention: None,
        checksum_algorithm: None,
        delete: Delete { objects: objects.into(), quiet: None },
        expected_bucket_owner: None,
        mfa: None,
        request_payer: None,
    };
    let returned = stage.service.delete_many(&default_context(), delete).await.expect("deleted");
    assert_eq!(returned.deleted.map(|deleted| deleted.len()), Some(3));
    assert!(returned.errors.is_none());
    assert_eq!(stage.get("from", None).await, Err("NoSuchKey".into()));
    assert_eq!(stage.get("to", None).await, Ok(b"content".to_vec()));
}

/// A copy of `from` to a key.
fn copy_of(key: &str) -> CopyObjectInput {
    let source = CopySource::Bucket { bucket: ENV.into(), key: "from".into(), version_id: None };
    let mut builder = CopyObjectInput::builder();
    builder.set_bucket(ENV.to_owned());
    builder.set_key(key.to_owned());
    builder.set_copy_source(source);
    builder.build().expect("complete")
}

#[tokio::test(flavor = "multi_thread")]
async fn new_metadata_leaves_the_newest_content() {
    let stage = stage().await;
    stage.put(putting("from", b"first")).await.expect("stored");
    for round in 0..8 {
        let content = format!("content {round}").into_bytes();
        let is_stored = Cell::new(false);
        let store = async {
            let stored = stage.put(putting("from", &content)).await;
            stored.expect("stored");
            is_stored.set(true);
        };
        // One copy at least is under way when the content changes.
        let describe = async {
            while !is_stored.get() {
                let copied = stage.service.copy(&context_with(&[REPLACE]), copy_of("from")).await;
                copied.expect("copied");
                tokio::task::yield_now().await;
            }
        };
        tokio::join!(describe, store);
        assert_eq!(stage.get("from", None).await, Ok(content));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_become_an_object_once() {
    let stage = stage().await;
    let begin = CreateMultipartUploadInput {
        bucket: ENV.to_owned(),
        key: "big".to_owned(),
        ..CreateMultipartUploadInput::default()
    };
    let begun = stage.service.begin(&default_context(), begin).await.expect("begun");
    let upload = begun.upload_id.expect("an id");
    let contents = [noise(5 << 20, 1), noise(1_000, 2)];
    let mut parts = Vec::new();
    for (index, content) in contents.iter().enumerate() {
        let (body, content_length) = blob(content);
        let number = i32::try_from(index + 1).expect("small");
        let input = UploadPartInput {
            bucket: ENV.to_owned(),
            key: "big".to_owned(),
            upload_id: upload.clone(),
            part_number: number,
            body,
            content_length,
            ..UploadPartInput::default()
        };
        let stored = stage.service.part(&default_context(), input, BodyContext::default()).await.expect("stored");
        parts.push(CompletedPart { e_tag: stored.0.e_tag, part_number: Some(number), ..CompletedPart::default() });
    }
    let complete = |key: &str| CompleteMultipartUploadInput {
        bucket: ENV.to_owned(),
        key: key.to_owned(),
        upload_id: upload.clone(),
        multipart_upload: Some(CompletedMultipartUpload { parts: Some(parts.clone()) }),
        ..CompleteMultipartUploadInput::default()
    };
    let other = stage.service.complete(&default_context(), complete("other")).await;
    assert_eq!(other.err().map(|error| error.code().as_str().to_owned()).as_deref(), Some("NoSuchUpload"));
    // A client that has timed out retries, either while the first request is still running or after it has finished.
    let conditional = context_with(&[("if-none-match", "*")]);
    let (first, second) = tokio::join!(
        stage.service.complete(&conditional, complete("big")),
        stage.service.complete(&conditional, complete("big")),
    );
    let first = first.expect("completed");
    assert_eq!(first.e_tag, second.expect("told too").e_tag);
    let again = stage.service.complete(&conditional, complete("big")).await.expect("told again");
    assert_eq!(first.e_tag, again.e_tag);
    assert!(first.e_tag.is_some_and(|etag| etag.value().ends_with("-2")));
    assert_eq!(stage.get("big", None).await, Ok(contents.concat()));
    // The retry fails once the object is replaced.
    stage.put(putting("big", b"another")).await.expect("stored");
    assert!(stage.service.complete(&default_context(), complete("big")).await.is_err());
}
