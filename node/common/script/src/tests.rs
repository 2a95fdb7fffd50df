//! Query strings and what they mean.

use serde_json::{Value as Json, json};

use crate::{Action, BYTES_MAX, parse};

fn filter(condition: &str) -> Json {
    parse(&format!("db.collection('c').where({condition}).count()"), 7).unwrap().filter
}

fn action(calls: &str) -> Action {
    parse(&format!("db.collection('c').{calls}"), 7).unwrap().action
}

#[test]
fn literals_are_those_of_javascript() {
    let text = r#"{a: 'it\'s', "b": "\u4e91\ud83d\ude00\u{1F600}\x41\n", 名: `x`, /* c */ n: [-1, +2.5e3, .5, 9007199254740993,], // d
        r: /a\/[/]/i, d: new Date("2026-01-01T08:00:00+08:00"), e: new Date("1970-01-02"), now: new Date().getTime(), z: null, o: {}}"#;
    let expected = json!({
        "a": "it's", "b": "云😀😀A\n", "名": "x", "n": [-1, 2500.0, 0.5, 9_007_199_254_740_993_i64], "r": { "$regex": "a\\/[/]", "$options": "i" },
        "d": { "$date": 1_767_225_600_000_i64 }, "e": { "$date": 86_400_000 }, "now": 7, "z": null, "o": {},
    });
    assert_eq!(filter(text), expected);
}

#[test]
fn dates_are_those_of_node_js_in_utc() {
    for (arguments, ms) in [
        ("'Fri May 01 2020 08:30:00 GMT+0800'", 1_588_293_000_000_i64),
        ("'Fri May 01 2020 08:30:00 GMT+0800 (中国标准时间)'", 1_588_293_000_000),
        ("'Fri, 01 May 2020 00:30:00 GMT'", 1_588_293_000_000),
        ("1588293000000.0", 1_588_293_000_000),
        ("1588293000000.9", 1_588_293_000_000),
        ("'2020-05-01 08:30:00'", 1_588_321_800_000),
        ("'2020-05-01T08:30:00.123456'", 1_588_321_800_123),
        ("'2020-5-1 8:30 -05:00'", 1_588_339_800_000),
        ("'2020/05/01'", 1_588_291_200_000),
        ("'5/1/2020, 8:30:00 PM'", 1_588_365_000_000),
        ("'December 17, 1995 03:24:00'", 819_170_640_000),
        ("2020,4,1", 1_588_291_200_000),
        ("2020,2,0", 1_582_934_400_000),
        ("2020,-1", 1_575_158_400_000),
        ("99,12,1,25,1,2,3", 946_774_862_003),
    ] {
        assert_eq!(filter(&format!("{{a: new Date({arguments})}}")), json!({ "a": { "$date": ms } }), "{arguments}");
    }
    for arguments in [
        "''",
        "'2020-02-30'",
        "'05/01/20'",
        "'2020-05-01 08:30:99'",
        "'2020-05-01 08:30 CST'",
        "'2020/05/01 08:30 +0800x'",
        "1e300",
        "2020,1,1e15",
        "2020,'x'",
    ] {
        let error = parse(&format!("new Date({arguments})"), 0).unwrap_err();
        assert!(error.to_string().contains("`Date` takes"), "{arguments}");
    }
}

#[test]
fn await_and_a_zero_fraction_change_nothing() {
    let text = "const n = 1e1\nawait db.collection('c').skip(0.0).limit(n).get()";
    assert_eq!(parse(text, 0).unwrap().action, action("limit(10).get()"));
}

#[test]
fn commands_become_filters() {
    for (condition, expected) in [
        (
            "{a: {b: 1, c: _.neq(2)}, d: _.eq({e: 1})}",
            json!({ "a.b": 1, "a.c": { "$ne": 2 }, "d": { "$eq": { "e": 1 } } }),
        ),
        ("{n: _.gt(1).lt(5)}", json!({ "$and": [{ "n": { "$gt": 1 } }, { "n": { "$lt": 5 } }] })),
        (
            "{n: db.command.eq(1).or(_.in([2, 3]))}",
            json!({ "$or": [{ "n": { "$eq": 1 } }, { "n": { "$in": [2, 3] } }] }),
        ),
        (
            "_.or([{a: 1}, {b: _.not(_.exists(true))}])",
            json!({ "$or": [{ "a": 1 }, { "$nor": [{ "b": { "$exists": true } }] }] }),
        ),
        ("{l: _.elemMatch({n: _.gte(2)})}", json!({ "l": { "$elemMatch": { "n": { "$gte": 2 } } } })),
        (r#"{"n": {"$gt": 1}}"#, json!({ "n": { "$gt": 1 } })),
        (
            "{at: _.geoNear({geometry: new db.Geo.Point(120, 30), maxDistance: 5})}",
            json!({ "at": { "$nearSphere": { "$geometry": { "type": "Point", "coordinates": [120, 30] }, "$maxDistance": 5 } } }),
        ),
    ] {
        assert_eq!(filter(condition), expected, "{condition}");
    }
}

#[test]
fn chains_become_actions() {
    let get = Action::Get { field: json!({ "a.b": 1 }), order: json!({ "n": -1, "m": 1 }), skip: 2, limit: Some(3) };
    assert_eq!(action("field({a: {b: true}}).orderBy('n', 'desc').orderBy('m', 'asc').skip(2).limit(3).get();"), get);
    let update = json!({ "$inc": { "a.n": 1 }, "$unset": { "b": "" }, "$push": { "c": { "$each": [1] } }, "$set": { "d": { "$date": { "offset": 0 } } } });
    assert_eq!(
        action("doc(1).update({data: {a: {n: _.inc(1)}, b: _.remove(), c: _.push(1), d: db.serverDate()}})"),
        Action::Update(update)
    );
    assert_eq!(action("add({data: [{a: 1}, {a: 2}]})"), Action::Add(vec![json!({ "a": 1 }), json!({ "a": 2 })]));
    let text = "const {sum, pipeline: inner} = db.command.aggregate; const limit = 2
        db.collection('c').aggregate().group({_id: '$k', n: sum(1)}).lookup({pipeline: inner().match({limit}).done()}).end()";
    let stages = vec![
        json!({ "$group": { "_id": "$k", "n": { "$sum": 1 } } }),
        json!({ "$lookup": { "pipeline": [{ "$match": { "limit": 2 } }] } }),
    ];
    assert_eq!(parse(text, 0).unwrap().action, Action::Aggregate(stages));
}

#[test]
fn code_and_dangerous_mistakes_are_refused_with_their_place() {
    for (calls, why) in [
        ("where({\n  a: 1 + 1}).get()", "line 2, column 8: expected `}`, found `+`"),
        ("where({a: undefined}).remove()", "`undefined` is not defined"),
        ("where({a: require('fs')}).get()", "`require` is not defined"),
        ("where({a: db.constructor('x')}).get()", "`db.constructor` is not supported"),
        ("where({a: 1, a: 2}).remove()", "appears twice"),
        ("where(_.and([])).remove()", "at least one"),
        ("where({a: `${1}`}).get()", "not supported in a string"),
        ("skip(0.5).get()", "whole number"),
        ("limit(-1.0).get()", "whole number"),
        ("where({a: 010}).get()", "not a decimal number"),
        ("where({}).limit(1).remove()", "cannot follow"),
        ("remove()", "must follow"),
        ("doc('a').update({a: 1})", "takes {data"),
        ("get(); db.collection('c').where({}).remove()", "expected the end"),
        ("aggregate().out('x').end()", "only reads"),
    ] {
        let error = parse(&format!("db.collection('c').{calls}"), 0).unwrap_err().to_string();
        assert!(error.contains(why), "{calls}: {error}");
    }
}

#[test]
fn size_and_nesting_are_limited_however_they_arise() {
    for (text, why) in [
        ("[".repeat(100_000), "nested"),
        (format!("_.eq(1){}", ".or(1)".repeat(10_000)), "nested"),
        (format!("let a = 1; {} a", "let a = [a];".repeat(1000)), "nested"),
        (format!("let a = 'text'; {} a", "let a = [a, a];".repeat(30)), "constants add"),
        (format!("db.collection('c'){}", ".skip(1)".repeat(1000)), "calls in a row"),
        (" ".repeat(BYTES_MAX + 1), "the limit is"),
    ] {
        assert!(parse(&text, 0).unwrap_err().to_string().contains(why), "{why}");
    }
}
