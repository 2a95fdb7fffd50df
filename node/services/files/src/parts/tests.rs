//! Tests that a multipart upload ends exactly once, despite concurrent requests and crashes.

use std::sync::Arc;

use yunbase_base::call::{Call, CallFuture, Execute, Failure, Retry};
use yunbase_base::testing::Fixture as Documents;
use yunbase_docdb_core::op::Op;

use super::*;
use crate::StorageLimits;
use crate::cluster_fixture::{Fixture, GRACE, new_file, read, scope};

/// An upload to `path` with these parts; its id, and the parts as they are named to complete it.
async fn begun(files: &Files, path: &str, parts: &[(u32, &str)]) -> (String, Vec<(u32, String)>) {
    let here = scope();
    let upload = files.begin_upload(&here, new_file(path)).await;
    let upload = upload.expect("begun").id;
    let mut named = Vec::new();
    for (number, content) in parts {
        let body = content.as_bytes();
        let stored = files.put_part(&here, &upload, *number, body, None, u64::MAX);
        named.push((*number, stored.await.expect("stored").etag));
    }
    (upload, named)
}

async fn content(files: &Files, path: &FilePath) -> Option<String> {
    let record = files.stat(&scope(), path).await.expect("known")?;
    let content = read(files, &record).await.expect("readable");
    Some(String::from_utf8(content).expect("text"))
}

#[test]
fn parts_are_in_the_order_of_their_numbers() {
    let ids: Vec<String> = [1, 2, 10, 9999, PARTS_MAX].map(|n| part_id("u", n)).into();
    assert!(ids.is_sorted());
    assert!(check_number(0).is_err() && check_number(PARTS_MAX + 1).is_err());
    assert!(check_number(1).is_ok() && check_number(PARTS_MAX).is_ok());
}

#[test]
fn the_etag_of_parts_is_that_of_s3() {
    // Of parts `a` and `b`: printf a | md5sum, printf b | md5sum, and the md5sum of both in binary.
    let etags = ["0cc175b9c0f1b6a831c399e269772661", "92eb5ffee6ae2fec3ad71c777531578f"];
    let parts = [(1, etags[0].to_owned()), (2, etags[1].to_owned())];
    assert_eq!(etag_of_parts(&parts), "96e024ba2074fe77e8e965ba43a704be-2");
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_are_joined_whatever_their_number() {
    let bed = Fixture::new(1).await;
    let files = &bed.nodes[0].files;
    let texts: Vec<String> = (0..3 * PAGE).map(|part| format!("part {part}, ")).collect();
    let numbers = (1..).step_by(3);
    let parts: Vec<(u32, &str)> = numbers.zip(texts.iter().map(String::as_str)).collect();
    let (upload, mut named) = begun(files, "f", &parts).await;
    // Not every part need be used.
    named.remove(PAGE);
    let file = files.complete_upload(&scope(), &upload, &named, Condition::None).await.expect("completed");
    let mut wanted = texts.clone();
    wanted.remove(PAGE);
    let path = file.file_path().expect("good");
    assert_eq!(content(files, &path).await, Some(wanted.concat()));
}

/// A database in which nothing is removed by what it looks like: as if the node died each time before it came to that.
struct Dying(Arc<Documents>);

impl Execute for Dying {
    fn execute(&self, call: Call) -> CallFuture {
        if matches!(call.op, Op::Remove { .. }) {
            let died = Failure::new("SERVER_TIMEOUT", "the node died", Retry::Safe);
            return Box::pin(std::future::ready(Err(died)));
        }
        self.0.execute(call)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_ends_in_the_instant_in_which_its_file_comes_to_be() {
    let bed = Fixture::new(1).await;
    let documents = Documents::new();
    let files = Files::new(
        Arc::new(Dying(documents.clone())),
        bed.nodes[0].files.blobs().clone(),
        documents.map(),
        bed.clock.clone(),
        StorageLimits::default(),
        GRACE,
    );
    let path = FilePath::parse("f").expect("good");
    let (upload, named) = begun(&files, "f", &[(1, "old")]).await;
    let made = files.complete_upload(&scope(), &upload, &named, Condition::Absent).await.expect("completed");
    // A caller that lost the response learns that the upload was completed.
    let told = files.completed(&scope(), &path, &upload).await;
    assert_eq!(told, Ok(Some(made)));
    // It is not done again over what came after it.
    let newer = files.put(&scope(), new_file("f"), &b"new"[..]).await;
    newer.expect("stored");
    let again = files.complete_upload(&scope(), &upload, &named, Condition::None).await;
    assert_eq!(again, Err(StorageError::NoSuchUpload(upload.clone())));
    assert_eq!(content(&files, &path).await.as_deref(), Some("new"));
    let told = files.completed(&scope(), &path, &upload).await;
    assert_eq!(told, Ok(None));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_is_completed_or_given_up_but_not_both() {
    let bed = Fixture::new(1).await;
    let files = &bed.nodes[0].files;
    let here = scope();
    for round in 0..8 {
        let path = FilePath::parse(&format!("f{round}")).expect("good");
        let (upload, named) = begun(files, path.as_str(), &[(1, "a"), (2, "b")]).await;
        let (completed, given_up) = tokio::join!(
            files.complete_upload(&here, &upload, &named, Condition::None),
            files.abort_upload(&here, &upload),
        );
        let is_there = content(files, &path).await.is_some();
        assert_eq!(completed.is_ok(), is_there, "{completed:?}");
        assert_eq!(given_up.is_ok(), !is_there, "{given_up:?}");
        let left = files.parts(&here, &upload, 0, 10).await;
        assert_eq!(left, Ok(Vec::new()));
    }
}
