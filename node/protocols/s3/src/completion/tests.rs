//! Tests of multipart uploads that are completed once, twice, or with invalid requests.

use s3s::dto::ETag;
use yunbase_files::record::Content;

use super::*;

const A: &str = "0cc175b9c0f1b6a831c399e269772661";
const B: &str = "92eb5ffee6ae2fec3ad71c777531578f";

fn stored(number: i64, size: i64, etag: &str) -> PartRecord {
    PartRecord {
        id: format!("u/{number}"),
        upload: "u".to_owned(),
        number,
        size,
        etag: etag.to_owned(),
        stored_at: bson::DateTime::from_millis(0),
        content: Content::default(),
    }
}

fn named(parts: &[(Option<i32>, Option<&str>)]) -> Vec<CompletedPart> {
    let part = |(number, etag): &(Option<i32>, Option<&str>)| CompletedPart {
        part_number: *number,
        e_tag: etag.map(|etag| ETag::Strong(etag.to_owned())),
        ..CompletedPart::default()
    };
    parts.iter().map(part).collect()
}

fn code<T>(outcome: S3Result<T>) -> String {
    match outcome {
        Ok(_) => "ok".to_owned(),
        Err(error) => error.code().as_str().to_owned(),
    }
}

#[test]
fn parts_are_listed_in_order() {
    let of = |parts: &[(Option<i32>, Option<&str>)]| code(listed_parts(named(parts)));
    assert_eq!(of(&[(Some(1), Some(A)), (Some(3), Some(B))]), "ok");
    assert_eq!(of(&[(Some(3), Some(A)), (Some(1), Some(B))]), "InvalidPartOrder");
    assert_eq!(of(&[(Some(1), Some(A)), (Some(1), Some(A))]), "InvalidPartOrder");
    for bad in [[(None, Some(A))], [(Some(-1), Some(A))], [(Some(1), None)]] {
        assert_eq!(of(&bad), "MalformedXML");
    }
    assert_eq!(of(&[]), "MalformedXML");
}

#[test]
fn parts_must_be_there_and_large_enough() {
    let least = i64::try_from(PART_BYTES_MIN).expect("small");
    let there = [stored(1, least, A), stored(2, least - 1, B), stored(5, 1, A)].map(|part| (part, None));
    let of = |parts: &[(i32, &str)], size| {
        let parts = parts.iter().map(|(number, etag)| (Some(*number), Some(*etag)));
        let listed = listed_parts(named(&parts.collect::<Vec<_>>()))?;
        let parts = check_parts(&listed, &there, size)?;
        S3Result::Ok(parts.iter().map(|part| part.bytes).collect::<Vec<_>>())
    };
    assert_eq!(of(&[(1, A), (5, A)], Some(least + 1)).ok(), Some(vec![PART_BYTES_MIN, 1]));
    // Some tools send etags in upper case.
    assert_eq!(code(of(&[(1, &A.to_uppercase())], None)), "ok");
    assert_eq!(code(of(&[(1, B)], None)), "InvalidPart");
    assert_eq!(code(of(&[(3, A)], None)), "InvalidPart");
    assert_eq!(code(of(&[(1, A), (2, B)], None)), "ok");
    assert_eq!(code(of(&[(2, B), (5, A)], None)), "EntityTooSmall");
    assert_eq!(code(of(&[(1, A)], Some(least + 1))), "InvalidRequest");
}
