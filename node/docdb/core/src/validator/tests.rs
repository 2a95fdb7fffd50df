//! Numbers are stored as the types of the schema, by every kind of write.

use bson::{Bson, Document, doc};

use super::*;
use crate::fixture::{COLLECTION, Fixture, raw};
use crate::op::{FindOp, Op, OpReply, UpdateOp};
use crate::transaction::{Transaction, WrittenDocument};

fn of_type(name: &str) -> Document {
    doc! { "bsonType": name }
}

/// What a field with this schema stores for `value`; `None` if it is refused.
fn stored_as(schema: &Document, value: &Bson) -> Option<Bson> {
    let validator = Validator::new(raw(&doc! { "properties": { "a": schema } }), ValidationLevel::Strict);
    let document = raw(&doc! { "a": value });
    let accepted = validator.unwrap().unwrap().check(COLLECTION, &document).ok()?;
    Document::try_from(&*accepted.converted.unwrap_or(document)).unwrap().remove("a")
}

#[test]
fn a_number_is_converted_only_if_that_keeps_its_value() {
    use Bson::{Double, Int32, Int64};
    const EXACT_MAX: i64 = 1 << 53;
    for (name, value, expected) in [
        ("double", Int32(10), Some(Double(10.0))),
        ("double", Int64(EXACT_MAX), Some(Double(EXACT_MAX as f64))),
        ("double", Int64(EXACT_MAX + 1), None),
        ("double", Int64(i64::MAX), None),
        ("double", "10".into(), None),
        ("long", Int32(5), Some(Int64(5))),
        ("long", Double(1e12), Some(Int64(1_000_000_000_000))),
        ("long", Double(0.5), None),
        ("long", Double(1e19), None),
        ("long", Double(f64::NAN), None),
        ("int", Double(10.0), Some(Int32(10))),
        ("int", Int64(1 << 31), None),
        ("number", Int32(10), Some(Int32(10))),
        ("string", Int32(10), None),
    ] {
        assert_eq!(stored_as(&of_type(name), &value), expected, "{value:?} as {name}");
    }
}

#[test]
fn numbers_are_converted_wherever_a_schema_applies() {
    let (double, long) = (of_type("double"), of_type("long"));
    for (schema, value, expected) in [
        (
            doc! { "items": { "properties": { "price": &double } } },
            bson::bson!([{ "price": 1, "n": 1 }, { "price": 1.5 }]),
            bson::bson!([{ "price": 1.0, "n": 1 }, { "price": 1.5 }]),
        ),
        (doc! { "items": [&double], "additionalItems": &long }, bson::bson!([1, 2]), bson::bson!([1.0, 2_i64])),
        (
            doc! { "properties": { "n": {} }, "patternProperties": { "^p": &double }, "additionalProperties": &long },
            bson::bson!({ "n": 1, "p": 1, "q": 1 }),
            bson::bson!({ "n": 1, "p": 1.0, "q": 1_i64 }),
        ),
        (
            doc! { "dependencies": { "n": { "properties": { "p": &double } } } },
            bson::bson!({ "n": 1, "p": 1 }),
            bson::bson!({ "n": 1, "p": 1.0 }),
        ),
        (doc! { "bsonType": ["null", "double"] }, 1.into(), 1.0.into()),
        (doc! { "allOf": [{ "minimum": 1 }, &long] }, 1.into(), 1_i64.into()),
        (doc! { "oneOf": [{ "bsonType": "long", "minimum": 5 }, &double] }, 1.into(), 1.0.into()),
        (doc! { "anyOf": [&double, of_type("int")] }, 1.into(), 1.into()),
    ] {
        assert_eq!(stored_as(&schema, &value), Some(expected), "{schema}");
    }
}

fn priced(level: u32) -> Fixture {
    let fixture = Fixture::at_level_zero();
    fixture.raise_level_to(level);
    fixture.create(COLLECTION);
    let schema = raw(&doc! { "properties": { "price": { "bsonType": "double", "minimum": 0 } } });
    fixture.write(Op::SetValidator { collection: COLLECTION.into(), schema, level: ValidationLevel::Strict }).unwrap();
    fixture
}

fn insert(fixture: &Fixture, document: &Document) -> Result<OpReply> {
    fixture.write(Op::Insert { collection: COLLECTION.into(), documents: vec![raw(document)] })
}

fn prices(fixture: &Fixture) -> Vec<Bson> {
    let find = Op::Find { collection: COLLECTION.into(), find: FindOp::default() };
    let budget = crate::Budget::new(&|| false);
    let Ok(OpReply::Found { documents, .. }) = fixture.database.read(crate::fixture::ENV, &find, &budget, 0) else {
        panic!("nothing was found");
    };
    documents.iter().map(|one| Document::try_from(&**one).unwrap().remove("price").unwrap()).collect()
}

#[test]
fn every_write_stores_the_type_of_the_schema() {
    let fixture = priced(NUMBER_TYPES_LEVEL);
    let update = |filter: Document, change: Document, options: UpdateOp| {
        let update = UpdateOp { filter: raw(&filter), update: raw(&change), ..options };
        match fixture.write(Op::Update { collection: COLLECTION.into(), update }).unwrap() {
            OpReply::Updated { modified, document, .. } => (modified, document),
            other => panic!("{other:?}"),
        }
    };
    let returning = || UpdateOp { upsert: true, return_document: true, ..UpdateOp::default() };
    insert(&fixture, &doc! { "_id": 1, "price": 10 }).unwrap();
    let upserted = update(doc! { "_id": 2 }, doc! { "$inc": { "price": 3 } }, returning());
    assert_eq!(upserted.1, Some(raw(&doc! { "_id": 2, "price": 3.0 })));
    let replaced = update(doc! { "_id": 2 }, doc! { "price": 4 }, UpdateOp { replace: true, ..returning() });
    assert_eq!(replaced, (1, Some(raw(&doc! { "_id": 2, "price": 4.0 }))));
    let written = WrittenDocument {
        collection: COLLECTION.into(),
        id: raw(&doc! { "": 3 }),
        document: Some(raw(&doc! { "_id": 3, "price": 5 })),
        is_replacement: true,
    };
    fixture.write(Op::Commit(Transaction { reads: Vec::new(), writes: vec![written] }.into())).unwrap();
    assert_eq!(prices(&fixture), [10.0, 4.0, 5.0].map(Bson::Double));

    let all = UpdateOp { multi: true, ..UpdateOp::default() };
    assert_eq!(update(doc! {}, doc! { "$set": { "price": 10 } }, all).0, 2);
    assert_eq!(prices(&fixture), [10.0; 3].map(Bson::Double));
    let last_change = fixture.database.last_change().unwrap();
    assert_eq!(update(doc! { "_id": 1 }, doc! { "$set": { "price": 10 } }, UpdateOp::default()).0, 0);
    assert_eq!(fixture.database.last_change().unwrap(), last_change, "writing the same price back runs no trigger");

    let refusal = insert(&fixture, &doc! { "_id": 4, "price": -1 }).unwrap_err();
    assert!(refusal.message.contains("below the minimum"), "{refusal}");
}

#[test]
fn an_earlier_feature_level_refuses_a_number_of_another_type() {
    let fixture = priced(NUMBER_TYPES_LEVEL - 1);
    assert_eq!(insert(&fixture, &doc! { "_id": 1, "price": 10 }).unwrap_err().code, ErrorCode::RequestFailed);
}
