//! Aggregation pipelines of end users: substitutes their placeholders and finds the other collections that they read.

use std::collections::BTreeSet;

use bson::{Bson, Document, RawDocumentBuf};
use yunbase_base::call::{EndUser, Failure, malformed};
use yunbase_base::joins::joined_by;

use crate::limits::JOINED_COLLECTIONS_MAX;
use crate::owner::{fill_in, fill_in_document, mentions_owner};
use crate::refusal::never_allowed;

/// A pipeline as an end user may send it.
pub(super) struct Pipeline {
    pub(super) stages: Vec<RawDocumentBuf>,
    /// The collections that it joins. The database refuses any other.
    pub(super) joined: BTreeSet<String>,
}

/// Reads a pipeline.
pub(super) fn read(pipeline: Vec<RawDocumentBuf>, user: &EndUser) -> Result<Pipeline, Failure> {
    let joined = joined_by(&pipeline)?;
    if joined.len() > JOINED_COLLECTIONS_MAX {
        return Err(never_allowed(format!(
            "a pipeline joins more than {JOINED_COLLECTIONS_MAX} collections; join fewer"
        )));
    }
    let stages = pipeline.into_iter().map(|stage| filled(stage, user));
    Ok(Pipeline { stages: stages.collect::<Result<_, _>>()?, joined })
}

/// A stage with the placeholders of its conditions filled in.
fn filled(stage: RawDocumentBuf, user: &EndUser) -> Result<RawDocumentBuf, Failure> {
    if !mentions_owner(&stage) {
        return Ok(stage);
    }
    if stage.iter_elements().count() == 1 {
        for name in [bson::cstr!("$match"), bson::cstr!("$geoNear")] {
            if let Ok(spec) = stage.get_document(name) {
                let mut filled = RawDocumentBuf::new();
                filled.append(name, fill_in(spec, user)?);
                return Ok(filled);
            }
        }
    }
    let mut stage = Document::try_from(&*stage).map_err(malformed)?;
    fill_in_stage(&mut stage, user);
    RawDocumentBuf::try_from(&stage).map_err(malformed)
}

/// The same of a stage with pipelines inside.
fn fill_in_stage(stage: &mut Document, user: &EndUser) {
    for (name, spec) in stage.iter_mut() {
        match (name.as_str(), spec) {
            ("$match" | "$geoNear", Bson::Document(filter)) => fill_in_document(filter, user),
            ("$lookup" | "$unionWith", Bson::Document(spec)) => {
                if let Some(pipeline) = spec.get_mut("pipeline") {
                    fill_in_pipeline(pipeline, user);
                }
            }
            ("$graphLookup", Bson::Document(spec)) => {
                if let Some(Bson::Document(filter)) = spec.get_mut("restrictSearchWithMatch") {
                    fill_in_document(filter, user);
                }
            }
            ("$facet", Bson::Document(facets)) => {
                for (_, pipeline) in facets.iter_mut() {
                    fill_in_pipeline(pipeline, user);
                }
            }
            _ => {}
        }
    }
}

fn fill_in_pipeline(pipeline: &mut Bson, user: &EndUser) {
    let Bson::Array(stages) = pipeline else {
        return;
    };
    for stage in stages {
        if let Bson::Document(stage) = stage {
            fill_in_stage(stage, user);
        }
    }
}

#[cfg(test)]
mod tests {
    use bson::rawdoc;

    use super::*;
    use crate::testing::user;

    #[test]
    fn joins_are_found_wherever_they_are() {
        let mut twice = rawdoc! { "from": "a" };
        twice.append(bson::cstr!("from"), "b");
        let pipeline = vec![
            rawdoc! { "$lookup": twice },
            rawdoc! { "$facet": { "x": [{ "$unionWith": "c" }, { "$unionWith": { "coll": "d", "pipeline": [
                { "$lookup": { "from": "e", "pipeline": [{ "$graphLookup": { "from": "f" } }] } },
            ] } }] } },
            rawdoc! { "$project": { "from": 1 } },
        ];
        let read = read(pipeline.clone(), &user("me")).expect("read");
        assert_eq!(Vec::from_iter(&read.joined), ["a", "b", "c", "d", "e", "f"]);
        assert_eq!(read.stages, pipeline);
        let many = (0..=JOINED_COLLECTIONS_MAX).map(|n| rawdoc! { "$unionWith": format!("c{n}") });
        assert!(super::read(many.collect(), &user("me")).is_err());
    }

    #[test]
    fn placeholders_are_filled_in_in_conditions_only() {
        let pipeline = vec![
            rawdoc! { "$match": { "a": "{openid}" } },
            rawdoc! { "$geoNear": { "query": { "a": "{openid}" } } },
            rawdoc! { "$lookup": { "from": "c", "as": "{openid}", "pipeline": [{ "$match": { "a": "{openid}" } }] } },
            rawdoc! { "$graphLookup": { "from": "c", "restrictSearchWithMatch": { "a": "{openid}" } } },
            rawdoc! { "$facet": { "x": [{ "$match": { "a": "{openid}" } }] } },
            rawdoc! { "$addFields": { "a": "{openid}" } },
        ];
        let read = read(pipeline, &user("me")).expect("read");
        assert_eq!(
            read.stages,
            [
                rawdoc! { "$match": { "a": "me" } },
                rawdoc! { "$geoNear": { "query": { "a": "me" } } },
                rawdoc! { "$lookup": { "from": "c", "as": "{openid}", "pipeline": [{ "$match": { "a": "me" } }] } },
                rawdoc! { "$graphLookup": { "from": "c", "restrictSearchWithMatch": { "a": "me" } } },
                rawdoc! { "$facet": { "x": [{ "$match": { "a": "me" } }] } },
                rawdoc! { "$addFields": { "a": "{openid}" } },
            ]
        );
    }
}
