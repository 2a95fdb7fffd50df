//! Tests that `request.data` contains all the data of a write, in whatever form it is supplied.

use bson::doc;

use crate::attempts_test::code;
use crate::refusal::DENIED;
use crate::testing::{World, insert, set, update, upsert, user};

#[test]
fn request_data_is_what_a_write_brings() {
    let rule = doc! {
        "create": "request.data.price > 0 && request.data.price == doc.price",
        "update": "request.data.price == null && request.data.size.w != 0",
    };
    let world = World::with("c", &doc! { "mode": "CUSTOM", "rule": rule }, &[doc! { "_id": 1, "price": 5 }]);
    let me = user("me");
    assert_eq!(code(world.run_as(&me, insert("c", &[doc! { "_id": 2, "price": 0 }]))), DENIED);
    world.run_as(&me, insert("c", &[doc! { "_id": 2, "price": 1 }])).expect("created");
    for change in [doc! { "$set": { "price": 1 } }, doc! { "$set": { "size.w": 0 } }] {
        let refused = world.run_as(&me, update("c", doc! { "_id": 1 }, change.clone()));
        assert_eq!(code(refused), DENIED, "{change}");
    }
    let change = doc! { "$set": { "size.w": 3, "size.h": 0 } };
    world.run_as(&me, update("c", doc! { "_id": 1 }, change)).expect("updated");
}

#[test]
fn request_data_hides_nothing_that_a_write_brings_otherwise() {
    let rule = doc! {
        "create": "request.data.role != 'admin' && request.data.items.0.role != 'admin' && get(`database.rooms.${request.data.room}`).open == true",
        "update": "request.data.price == null || doc.owner == auth.openid",
    };
    let world = World::with(
        "c",
        &doc! { "mode": "CUSTOM", "rule": rule },
        &[doc! { "_id": 1, "price": 5, "cost": 1 }, doc! { "_id": 2, "price": 5, "owner": "me" }],
    );
    let room = doc! { "_id": "r", "open": true };
    world.add("rooms", &doc! {}, &[room]);
    let me = user("me");
    // Of a new document: from the query, and from other operators.
    for (query, change) in [
        (doc! { "_id": "new", "role": "admin" }, doc! { "$set": { "room": "r" } }),
        (doc! { "_id": "new" }, doc! { "$set": { "room": "r" }, "$setOnInsert": { "role": "admin" } }),
        (doc! { "_id": "new" }, doc! { "$set": { "room": "r", "items": [{ "role": "admin" }] } }),
        (doc! { "_id": "new" }, doc! { "$set": { "room": "s" } }),
    ] {
        let refused = world.run_as(&me, upsert("c", query.clone(), change.clone()));
        assert_eq!(code(refused), DENIED, "{query} {change}");
    }
    let change = doc! { "$set": { "room": "r" }, "$setOnInsert": { "role": "guest" } };
    world.run_as(&me, upsert("c", doc! { "_id": "new" }, change)).expect("created");
    // Of one that is there.
    for change in
        [doc! { "$inc": { "price": -4 } }, doc! { "$unset": { "price": "" } }, doc! { "$rename": { "cost": "price" } }]
    {
        let refused = world.run_as(&me, update("c", doc! { "_id": 1 }, change.clone()));
        assert_eq!(code(refused), DENIED, "{change}");
    }
    world.run_as(&me, update("c", doc! { "_id": 1 }, doc! { "$inc": { "cost": 1 } })).expect("updated");
    // Where another part of the rule lets it through, it does not matter.
    world.run_as(&me, update("c", doc! { "_id": 2 }, doc! { "$inc": { "price": 1 } })).expect("the owner's");
}

#[test]
fn positional_and_pipeline_updates_do_not_bypass_request_data() {
    let rule = doc! { "update": "request.data.items.0.price == null && request.data.role == null" };
    let stored = doc! { "_id": 1, "items": [{ "price": 5, "n": 1 }] };
    let world = World::with("c", &doc! { "mode": "CUSTOM", "rule": rule }, &[stored]);
    let me = user("me");
    let filter = doc! { "_id": 1, "items.price": 5 };
    for change in [
        doc! { "$set": { "items.$.price": 0 } },
        doc! { "$set": { "items.$": { "price": 0 } } },
        doc! { "$set": { "items.$[].price": 0 } },
        doc! { "$set": { "items.$[i].price": 0 }, "$arrayFilters": [{ "i.n": 1 }] },
        doc! { "$pipeline": [{ "$set": { "role": "admin" } }] },
    ] {
        let refused = world.run_as(&me, update("c", &filter, &change));
        assert_eq!(code(refused), DENIED, "{change}");
        let refused = world.run_as(&me, upsert("c", &filter, &change));
        assert_eq!(code(refused), DENIED, "{change}");
    }
    let change = doc! { "$set": { "items.$.n": 2 } };
    world.run_as(&me, update("c", &filter, change)).expect("updated");
    let expected = doc! { "_id": 1, "items": [{ "price": 5, "n": 2 }] };
    assert_eq!(world.all("c"), [expected]);
}

#[test]
fn the_result_of_a_positional_update_must_satisfy_the_rule() {
    let rule = doc! { "update": "auth.openid in doc.members" };
    let stored = doc! { "_id": 1, "members": ["you", "me"] };
    let world = World::with("c", &doc! { "mode": "CUSTOM", "rule": rule }, &[stored]);
    let replace = |member: &str| {
        let filter = doc! { "_id": 1, "members": member };
        let change = doc! { "$set": { "members.$": "other" } };
        world.run_as(&user("me"), update("c", filter, change))
    };
    assert_eq!(code(replace("me")), DENIED);
    replace("you").expect("updated");
    let expected = doc! { "_id": 1, "members": ["other", "me"] };
    assert_eq!(world.all("c"), [expected]);
}

#[test]
fn a_field_that_must_be_undefined_cannot_be_erased() {
    for rule in [
        "request.data.bill.fee == undefined",
        "undefined == request.data.bill.fee",
        "!(request.data.bill.fee != undefined)",
        "request.data.bill.fee in [undefined, 7]",
        "doc.bill.fee == request.data.bill.fee || request.data.bill.fee == undefined",
    ] {
        let stored = [doc! { "_id": 1, "bill": { "fee": 5 } }, doc! { "_id": 2 }];
        let world = World::with("c", &doc! { "mode": "CUSTOM", "rule": { "update": rule } }, &stored);
        let me = user("me");
        let erasures = |id: i32| {
            [
                update("c", doc! { "_id": id }, doc! { "$set": { "bill.fee": null } }),
                update("c", doc! { "_id": id }, doc! { "$set": { "bill": { "note": "x" } } }),
                upsert("c", doc! { "_id": id }, doc! { "$set": { "bill": null } }),
                set("c", doc! { "_id": id }, doc! { "state": "x" }),
            ]
        };
        for (erasing, harmless) in erasures(1).into_iter().zip(erasures(2)) {
            assert_eq!(code(world.run_as(&me, erasing)), DENIED, "{rule}");
            world.run_as(&me, harmless).expect("it has no fee");
        }
        world.run_as(&me, update("c", doc! { "_id": 1 }, doc! { "$set": { "bill.note": "x" } })).expect("updated");
        assert_eq!(world.all("c")[0], doc! { "_id": 1, "bill": { "fee": 5, "note": "x" } }, "{rule}");
    }
}

#[test]
fn null_permits_only_a_write_of_null() {
    let rule = doc! { "update": "request.data.helper == null" };
    let world = World::with("c", &doc! { "mode": "CUSTOM", "rule": rule }, &[doc! { "_id": 1, "helper": "you" }]);
    let me = user("me");
    assert_eq!(code(world.run_as(&me, set("c", doc! { "_id": 1 }, doc! { "state": "x" }))), DENIED);
    world.run_as(&me, update("c", doc! { "_id": 1 }, doc! { "$set": { "helper": null } })).expect("cleared");
}
