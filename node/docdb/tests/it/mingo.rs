//! Our query language against mingo's: random documents, filters, updates, projections, sorts and pipelines.
//!
//! MongoDB is the authority. Where mingo is known to differ from it, [`DEVIATIONS`] says how and why;
//! every other difference fails. The packages come from `tests/mingo/package.json`.

mod deviations;
mod oracle;

use std::fmt::Write as _;

use bson::{Bson, Document, doc};
use rand::RngExt as _;
use rand::rngs::StdRng;
use yunbase_docdb::Budget;
use yunbase_docdb::expr::Expression;
use yunbase_docdb::filter::{Filter, FilterContext};
use yunbase_docdb::op::{Op, OpReply};
use yunbase_docdb::projection::Projection;
use yunbase_docdb::sort::Sort;
use yunbase_docdb::update::{Update, UpdateContext};

use crate::engine::harness::{Db, memory};
use crate::generate::expressions::{expression, full_document};
use crate::generate::pipelines::{main_documents, other_documents, pipeline};
use crate::generate::requests::{document, filter, plain_projection};
use crate::generate::typed::{scalar_sort, typed_document, typed_update};
use crate::generate::{raw, raw_value, rng};
use deviations::explain;
use oracle::{Answer, ask, plain_json, same};

const SEED: u64 = 7_301;
const FILTERS: usize = 16_000;
const UPDATES: usize = 8_000;
const PROJECTIONS: usize = 4_000;
const SORTS: usize = 4_000;
const EXPRESSIONS: usize = 8_000;
/// Sets of documents, each for some pipelines.
const PIPELINE_SETS: usize = 1_100;
const PIPELINES_A_SET: usize = 20;
/// The table must not hide more than this.
const EXPLAINED_PERCENT_MAX: usize = 6;
/// Differences printed.
const SHOWN: usize = 12;

/// One question with our answer to it.
pub(crate) struct Case {
    pub(crate) question: Document,
    pub(crate) ours: Answer,
}

fn with_id(id: i32, document: Document) -> Document {
    let mut whole = doc! { "_id": id };
    whole.extend(document);
    whole
}

fn filter_case(rng: &mut StdRng) -> Case {
    let documents = [with_id(0, document(rng))];
    let query = filter(rng, 2);
    let ours = Filter::parse(&raw(&query), &FilterContext::default()).and_then(|filter| {
        let matched = documents.iter().map(|document| Ok(Bson::Boolean(filter.matches(&raw(document))?)));
        Ok(Bson::Array(matched.collect::<Result<_, yunbase_docdb::Error>>()?))
    });
    Case { question: doc! { "kind": "filter", "documents": documents.to_vec(), "filter": query }, ours: ours.into() }
}

fn update_case(rng: &mut StdRng) -> Case {
    let document = with_id(0, typed_document(rng));
    let change = typed_update(rng);
    let ours = Update::parse(&raw(&change), &UpdateContext::default())
        .and_then(|update| update.apply(&raw(&document), false))
        .map(|after| match after {
            Some(after) => Bson::Document(Document::try_from(after).unwrap()),
            None => Bson::Document(document.clone()),
        });
    Case { question: doc! { "kind": "update", "document": document, "change": change }, ours: ours.into() }
}

fn projection_case(rng: &mut StdRng) -> Case {
    let document = with_id(0, document(rng));
    let projection = plain_projection(rng);
    let ours = Projection::parse(&raw(&projection))
        .and_then(|projection| projection.apply(&raw(&document)))
        .map(|after| Bson::Document(Document::try_from(after).unwrap()));
    Case { question: doc! { "kind": "projection", "document": document, "projection": projection }, ours: ours.into() }
}

fn sort_case(rng: &mut StdRng) -> Case {
    let documents: Vec<Document> = (0..5).map(|id| with_id(id, typed_document(rng))).collect();
    let order = scalar_sort(rng);
    let ours = Sort::parse(&raw(&order)).and_then(|sort| {
        let mut keyed = Vec::new();
        for document in &documents {
            keyed.push((sort.key(&raw(document))?, document.get("_id").unwrap().clone()));
        }
        keyed.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(Bson::Array(keyed.into_iter().map(|(_, id)| id).collect()))
    });
    Case { question: doc! { "kind": "sort", "documents": documents, "sort": order }, ours: ours.into() }
}

fn expression_case(rng: &mut StdRng) -> Case {
    let document = with_id(0, full_document(rng));
    let expression = expression(rng, 3);
    let ours = Expression::parse(raw_value(&expression).as_raw_bson_ref(), 0)
        .and_then(|expression| expression.evaluate(&raw(&document)))
        .map(|value| value.map_or(Bson::Undefined, |value| Bson::try_from(value).unwrap()));
    Case { question: doc! { "kind": "expression", "document": document, "expression": expression }, ours: ours.into() }
}

/// A database with collections `main` and `other`, and what is in them.
fn pipeline_set(rng: &mut StdRng) -> (Db, Vec<Document>, Vec<Document>) {
    let (documents, other) = (main_documents(rng), other_documents(rng));
    let db = memory();
    for (name, documents) in [("main", &documents), ("other", &other)] {
        db.create(name);
        if !documents.is_empty() {
            db.insert(name, documents).unwrap();
        }
    }
    // Whether there are indexes must make no difference.
    if rng.random() {
        db.index("main", &[("n", false)], false).unwrap();
        db.index("other", &[("k", false)], false).unwrap();
        db.index("other", &[("m", true)], false).unwrap();
        db.finish_builds();
    }
    (db, documents, other)
}

fn aggregation(pipeline: &[Document]) -> Op {
    Op::Aggregate { collection: "main".into(), pipeline: pipeline.iter().map(raw).collect(), seed: 1 }
}

fn documents_of(reply: OpReply) -> Bson {
    let OpReply::Found { documents, .. } = reply else { panic!("{reply:?}") };
    let documents = documents.into_iter();
    Bson::Array(documents.map(|document| Bson::Document(Document::try_from(document).unwrap())).collect())
}

fn pipeline_cases(rng: &mut StdRng, cases: &mut Vec<Case>) {
    let (db, documents, other) = pipeline_set(rng);
    for _ in 0..PIPELINES_A_SET {
        let pipeline = pipeline(rng);
        let ours = db.read(&aggregation(&pipeline)).map(documents_of);
        cases.push(Case {
            question: doc! { "kind": "pipeline", "documents": documents.clone(), "other": other.clone(), "pipeline": pipeline },
            ours: ours.into(),
        });
    }
}

fn describe(case: &Case, theirs: &Answer) -> String {
    let mut text = String::new();
    for (name, value) in case.question.iter().filter(|(name, _)| *name != "kind") {
        let _ = writeln!(text, "{name:>10} {}", plain_json(value));
    }
    format!("{text}      ours {}\n    theirs {}\n", show(&case.ours), show(theirs))
}

fn show(answer: &Answer) -> String {
    match answer {
        Answer::Value(value) => plain_json(value).to_string(),
        Answer::Refused(why) => format!("refused: {why}"),
    }
}

fn compare_with_mingo(cases: &[Case]) {
    let theirs = ask(cases);
    let mut explained = std::collections::BTreeMap::new();
    let mut differences = Vec::new();
    for (case, theirs) in cases.iter().zip(&theirs) {
        if same(&case.ours, theirs) {
            continue;
        }
        match explain(case, theirs) {
            Some(deviation) => *explained.entry(deviation).or_insert(0_usize) += 1,
            None => differences.push(describe(case, theirs)),
        }
    }
    let listed: usize = explained.values().sum();
    assert!(
        differences.is_empty() && listed * 100 <= cases.len() * EXPLAINED_PERCENT_MAX,
        "seed {SEED}: {} of {} cases differ without a listed reason (listed: {explained:#?}):\n{}",
        differences.len(),
        cases.len(),
        differences[..differences.len().min(SHOWN)].join("\n")
    );
}

#[test]
fn filters_match_what_mingo_matches() {
    let mut rng = rng(SEED);
    let cases: Vec<Case> = (0..FILTERS).map(|_| filter_case(&mut rng)).collect();
    compare_with_mingo(&cases);
}

#[test]
fn updates_change_what_mingo_changes() {
    let mut rng = rng(SEED + 1);
    let cases: Vec<Case> = (0..UPDATES).map(|_| update_case(&mut rng)).collect();
    compare_with_mingo(&cases);
}

#[test]
fn projections_keep_what_mingo_keeps() {
    let mut rng = rng(SEED + 2);
    let cases: Vec<Case> = (0..PROJECTIONS).map(|_| projection_case(&mut rng)).collect();
    compare_with_mingo(&cases);
}

#[test]
fn sorts_order_as_mingo_does() {
    let mut rng = rng(SEED + 3);
    let cases: Vec<Case> = (0..SORTS).map(|_| sort_case(&mut rng)).collect();
    compare_with_mingo(&cases);
}

#[test]
fn expressions_compute_what_mingo_computes() {
    let mut rng = rng(SEED + 4);
    let cases: Vec<Case> = (0..EXPRESSIONS).map(|_| expression_case(&mut rng)).collect();
    compare_with_mingo(&cases);
}

#[test]
fn pipelines_give_what_mingo_gives() {
    let mut rng = rng(SEED + 5);
    let mut cases = Vec::new();
    for _ in 0..PIPELINE_SETS {
        pipeline_cases(&mut rng, &mut cases);
    }
    compare_with_mingo(&cases);
}

#[test]
fn rearranged_pipelines_give_the_same() {
    let mut rng = rng(SEED + 6);
    for _ in 0..PIPELINE_SETS / 2 {
        let (db, ..) = pipeline_set(&mut rng);
        for _ in 0..PIPELINES_A_SET {
            let pipeline = pipeline(&mut rng);
            let as_sent = Budget { optimize: false, ..Budget::new(&|| false) };
            let op = aggregation(&pipeline);
            let plain = db.database.read(crate::engine::harness::ENV, &op, &as_sent, db.now());
            // What only documents that are filtered out would have refused may succeed.
            if let Ok(plain) = plain {
                assert_eq!(db.read(&op).unwrap(), plain, "seed {SEED}: {pipeline:?}");
            }
        }
    }
}
